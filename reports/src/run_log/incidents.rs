//! Incidents: the periods in which clients were affected or leaders changed, with the reasons.
//!
//! The history checker finds waits and losses. The brokers report the reasons.
//!
//! An *episode* is a period in which one partition affected clients or changed its leader. An
//! *incident* is a group of episodes that are close in time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind::{
    Fenced, Paused, Resumed, ShutdownTimedOut, ShuttingDown, Stopped, Unfenced,
};
use isrlab_sim::event::{
    BrokerChange, BrokerChangeKind, Change, IsrCause, IsrChangeKind, PartitionIndex, QuorumState,
    Resource, Scope, Unavailability,
};
use isrlab_sim::protocol::ProduceError;
use isrlab_sim::protocol::client::Shortage;
use isrlab_sim::protocol::quota::ThrottleSide;
use isrlab_sim::spec::{ClusterSpec, Node};
use isrlab_sim::summary::{RunSummary, WaitEnd};
use itertools::{Itertools, izip};

use super::log::{BURST_GAP, RunLog};
use super::partition::{Occurrence, PartitionHistory};

/// Episodes that are closer together than this form one incident.
const INCIDENT_GAP_NS: u64 = 10_000_000_000;
/// Events of a partition that are closer together than this form one episode.
const EPISODE_GAP_NS: u64 = BURST_GAP.as_nanos();
/// Broker events up to this long before an incident belong to it, because a session may take that long to expire.
const LOOKBACK_NS: u64 = 30_000_000_000;

/// Why clients were affected.
#[derive(Clone, PartialEq, strum::Display)]
pub(crate) enum Reason {
    #[strum(to_string = "{0}")]
    Obstacle(Unavailability),
    #[strum(to_string = "during fault {0}")]
    DuringFault(String),
    #[strum(to_string = "after fault {0}")]
    AfterFault(String),
    #[strum(to_string = "while {0}")]
    Full(String),
    #[strum(to_string = "only partly while {0}")]
    BrieflyFull(String),
    #[strum(to_string = "buffer.memory full")]
    BufferFull,
    #[strum(to_string = "producer waited for metadata")]
    NoMetadata,
    #[strum(to_string = "follower {0} fell behind")]
    SlowFollower(i32),
    #[strum(to_string = "probably the follower throttle of broker {0}")]
    Throttle(i32),
    #[strum(to_string = "a record exceeds replica.fetch.max.bytes")]
    RecordTooLarge,
    #[strum(to_string = "{0} expired")]
    Timeout(&'static str),
    #[strum(to_string = "active controller lost")]
    ControllerLost,
    #[strum(to_string = "no controller without a majority of voters")]
    NoMajority,
    #[strum(to_string = "unclean election")]
    UncleanElection,
    #[strum(to_string = "event limit reached")]
    EventLimit,
    #[strum(to_string = "records waited for the old leader")]
    OldLeader,
    #[strum(to_string = "another partition of its leader was blocked")]
    OtherPartition,
    #[strum(to_string = "batches exceeded max.message.bytes")]
    BatchTooLarge,
    #[strum(to_string = "producer waited for a connection")]
    SlowConnect,
    #[strum(to_string = "a consumer got no records")]
    ConsumerWaits,
    #[strum(to_string = "reason unknown")]
    Unknown,
}

/// A [`BrokerChange`] with its time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BrokerEvent {
    pub at_ns: u64,
    pub broker: i32,
    pub kind: BrokerChangeKind,
}

/// Episodes that follow each other closely.
#[derive(Default)]
pub(crate) struct Incident {
    /// The broker events that may have caused it, and the recovery of those brokers.
    pub events: Vec<BrokerEvent>,
    /// Sorted by start time; never empty.
    pub episodes: Vec<Episode>,
}

/// A period in which one partition had waits, errors, losses, duplicates, outages or elections. A
/// gap of more than one second ends it.
pub(crate) struct Episode {
    pub partition: String,
    /// The leader at the start, then each new one; `None` for no leader.
    pub leaders: Vec<Option<i32>>,
    pub impact: Impact,
}

/// The effect of one or more episodes on clients. Times are nanoseconds.
#[derive(Clone, Default)]
pub(crate) struct Impact {
    pub time: Range<u64>,
    /// The longest outage of one partition.
    pub unavailable_ns: u64,
    /// An outage had not ended when the run did.
    pub is_open: bool,
    /// The longest uninterrupted time for which the brokers' state explains a wait.
    explained_ns: u64,
    /// The longest wait of a record; 0 if none was delayed.
    pub wait_ns: u64,
    /// The reasons for the unavailability and the waits, in the order in which they began.
    pub reasons: Vec<Reason>,
    /// Failed attempts to send a batch, by Kafka's name for the error.
    pub errors: BTreeMap<&'static str, u64>,
    /// The number of lost acknowledged records, by the name of the cause.
    pub lost: BTreeMap<&'static str, u64>,
    /// The number of records that were appended twice.
    pub duplicated: u64,
}

impl Impact {
    fn during(from: SimTime, until: SimTime) -> Self {
        Impact {
            time: from.as_nanos()..until.as_nanos(),
            ..Impact::default()
        }
    }

    fn add(&mut self, other: &Impact) {
        self.time = self.time.start.min(other.time.start)..self.time.end.max(other.time.end);
        self.unavailable_ns = self.unavailable_ns.max(other.unavailable_ns);
        self.explained_ns = self.explained_ns.max(other.explained_ns);
        self.wait_ns = self.wait_ns.max(other.wait_ns);
        for reason in &other.reasons {
            self.add_reason(reason.clone());
        }
        for (name, count) in &other.errors {
            *self.errors.entry(name).or_default() += count;
        }
        for (cause, count) in &other.lost {
            *self.lost.entry(cause).or_default() += count;
        }
        self.duplicated += other.duplicated;
        self.is_open |= other.is_open;
    }

    fn add_reason(&mut self, reason: Reason) {
        if !self.reasons.contains(&reason) {
            self.reasons.push(reason);
        }
    }

    /// Combines the impacts of episodes.
    pub(crate) fn of<'a>(episodes: impl IntoIterator<Item = &'a Episode>) -> Impact {
        let mut impacts = episodes.into_iter().map(|episode| &episode.impact);
        let mut sum = impacts.next().cloned().unwrap_or_default();
        impacts.for_each(|impact| sum.add(impact));
        sum
    }
}

impl RunLog {
    /// Returns the events of each broker, from its first failure on.
    pub(crate) fn broker_events(&self) -> Vec<BrokerEvent> {
        let (mut failed, mut events) = (BTreeSet::new(), Vec::new());
        for (at, change) in &self.changes {
            if let &Change::Broker(BrokerChange { broker, kind }) = change {
                if matches!(
                    kind,
                    Fenced | Paused | ShuttingDown | ShutdownTimedOut | Stopped
                ) {
                    failed.insert(broker);
                }
                if failed.contains(&broker) {
                    events.push(BrokerEvent {
                        at_ns: at.as_nanos(),
                        broker,
                        kind,
                    });
                }
            }
        }
        events
    }

    /// Returns the periods up to `end_ns` in which the voters had no active controller, in nanoseconds.
    pub fn quorum_outages(&self, end_ns: u64) -> Vec<((u64, u64), QuorumState)> {
        let states = self.changes.iter().filter_map(|(at, change)| match change {
            Change::Controller { state, .. } => Some((at.as_nanos().min(end_ns), *state)),
            _ => None,
        });
        states
            .chain([(end_ns, QuorumState::Active)])
            .tuple_windows()
            .map(|((from, state), (until, _))| ((from, until), state))
            .filter(|&((from, until), state)| from < until && state != QuorumState::Active)
            .collect()
    }

    /// Returns the produce errors, waits, losses and duplicates of each partition.
    fn impacts(&self, summary: &RunSummary) -> Vec<Vec<Impact>> {
        let findings = &summary.history;
        let mut impacts = vec![Vec::new(); self.layout.partitions.len()];
        for burst in &self.bursts {
            impacts[burst.partition].extend(burst.error.map(|error| Impact {
                errors: [(error, burst.count)].into(),
                ..Impact::during(burst.from, burst.until)
            }));
        }
        for (partition, outage) in findings.outages.observed.iter() {
            let reasons = outage
                .blocked_by
                .map(|shortage| match shortage {
                    Shortage::Metadata => Reason::NoMetadata,
                    Shortage::Memory => Reason::BufferFull,
                })
                .into_iter()
                .collect();
            let wait_ns = outage.wait_max.as_nanos();
            impacts[partition].push(Impact {
                unavailable_ns: outage.length().as_nanos(),
                wait_ns,
                reasons,
                ..Impact::during(outage.from, outage.until)
            });
        }
        for loss in &findings.losses {
            let lost = [(loss.cause.name(), loss.records)].into();
            impacts[loss.partition].push(Impact {
                lost,
                ..Impact::during(loss.at, loss.at)
            });
        }
        for duplicate in &findings.duplicates {
            impacts[duplicate.partition].push(Impact {
                duplicated: duplicate.records,
                ..Impact::during(duplicate.at, duplicate.at)
            });
        }
        impacts
    }

    /// Returns, by partition, the time and the broker of each removal from the ISR that a leader asked for.
    fn removals_by_leaders(&self) -> Vec<Vec<(u64, i32)>> {
        let mut removals = vec![Vec::new(); self.layout.partitions.len()];
        for (at, change) in &self.changes {
            if let Change::Isr(change) = change
                && change.kind == IsrChangeKind::Shrink
            {
                let slow = change
                    .replicas
                    .iter()
                    .filter(|it| it.cause != IsrCause::Controller);
                removals[change.partition].extend(slow.map(|it| (at.as_nanos(), it.broker)));
            }
        }
        removals
    }

    /// Combines the log of a finished run with the history checker's findings.
    pub(crate) fn incidents(&self, spec: &ClusterSpec, summary: &RunSummary) -> Vec<Incident> {
        let occurrences = self.occurrences(spec.faults.len(), summary.duration_ns);
        let faults = &izip!(spec.faults.iter().map(|it| &it.name), occurrences).collect_vec();
        let partitions = &self.partitions(summary);
        let names = &self.layout.partitions;
        let by_partition = izip!(self.impacts(summary), partitions, names)
            .map(|(impacts, history, name)| episodes_of(&name.to_string(), history, impacts))
            .collect_vec();
        // By topic and leader: the periods in which records waited for an outage.
        let blocked = izip!(&by_partition, names)
            .flat_map(|(episodes, name)| {
                let waits = episodes.iter().filter(|it| {
                    it.impact.wait_ns.min(it.impact.explained_ns)
                        >= spec.outage_threshold.as_nanos()
                });
                waits.map(|it| ((&name.topic, it.leaders[0]), it.impact.time.clone()))
            })
            .into_group_map();
        let mut episodes = Vec::new();
        let oversized = oversized_topics(spec, summary);
        let removals = self.removals_by_leaders();
        let events = self.broker_events();
        let quorum_outages = self.quorum_outages(u64::MAX);
        for (index, mut own, history, name) in
            izip!((0..).map(PartitionIndex), by_partition, partitions, names)
        {
            let last_harm = own
                .iter_mut()
                .map(|it| &mut it.impact)
                .rfind(|it| it.unavailable_ns > 0 || !it.errors.is_empty() || !it.lost.is_empty());
            if let Some(impact) = last_harm {
                impact.is_open = summary.history.open_outages.contains(&index);
            }
            let is_other = |node: &Node| match node {
                Node::Broker(id) => !name.brokers.contains(id),
                Node::Client(client) => !spec
                    .producers
                    .iter()
                    .any(|it| it.name == *client && spec.topics[it.topic].name == name.topic),
                Node::Controller | Node::Voter(_) => false,
            };
            for impact in consumer_waits(summary, index, &own) {
                let mut episode = Episode::new(&name.to_string(), history, impact);
                let is_other = |node: &Node| matches!(node, Node::Broker(_)) && is_other(node);
                let during = faults_during(&episode.impact.time, faults, |it| {
                    it.affects_partition(index, is_other)
                });
                episode.impact.reasons.extend(during);
                episodes.push(episode);
            }
            for mut episode in own {
                let restart = mirror_fault(&episode.impact, index, faults);
                let blocked = blocked.get(&(&name.topic, episode.leaders[0]));
                explain(
                    &mut episode,
                    index,
                    &is_other,
                    oversized.contains(&name.topic),
                    summary,
                    faults,
                    blocked.map_or(&[], Vec::as_slice),
                );
                if episode.impact.reasons.is_empty() {
                    episode.impact.reasons.extend(restart);
                }
                name_link_faults(&mut episode.impact, faults, &events, |it| {
                    it.affects_partition(index, is_other)
                });
                name_slow_followers(
                    &mut episode.impact,
                    history,
                    &removals[index],
                    spec.outage_threshold.as_nanos(),
                );
                name_quorum_outages(&mut episode.impact, &quorum_outages);
                let time = episode.impact.time.start..=episode.impact.time.end;
                if history.unclean_elections.iter().any(|at| time.contains(at)) {
                    episode.impact.add_reason(Reason::UncleanElection);
                }
                episodes.push(episode);
            }
        }
        episodes.sort_by_key(|episode| episode.impact.time.start);
        if let Some(last) = episodes
            .last_mut()
            .filter(|_| self.changes_cut_at.is_some())
        {
            last.impact.add_reason(Reason::EventLimit);
        }
        let (mut incidents, mut until): (Vec<Incident>, u64) = (Vec::new(), 0);
        for episode in episodes {
            let is_new = episode.impact.time.start > until + INCIDENT_GAP_NS;
            if is_new || incidents.is_empty() {
                incidents.push(Incident::default());
            }
            until = until.max(episode.impact.time.end);
            incidents
                .last_mut()
                .expect("there is one now")
                .episodes
                .push(episode);
        }
        let mut previous_end_ns = 0;
        for incident in &mut incidents {
            let time = Impact::of(&incident.episodes).time;
            incident.events = events_of(&events, &time, previous_end_ns);
            previous_end_ns = time.end;
        }
        add_recoveries(&mut incidents, &events);
        incidents
    }
}

/// Says why no controller could end the outage of a partition.
fn name_quorum_outages(impact: &mut Impact, outages: &[((u64, u64), QuorumState)]) {
    for &((from, until), state) in outages {
        if impact.unavailable_ns > 0 && from < impact.time.end && impact.time.start < until {
            impact.add_reason(match state {
                QuorumState::NoMajority => Reason::NoMajority,
                _ => Reason::ControllerLost,
            });
        }
    }
}

/// Names the faults that overlap `time`, and whose scope `is_wanted`.
fn faults_during(
    time: &Range<u64>,
    faults: &[(&String, Vec<Occurrence>)],
    is_wanted: impl Fn(&Scope) -> bool,
) -> Vec<Reason> {
    let applies = |it: &Occurrence| {
        it.period.0 <= time.end && time.start <= it.period.1 && is_wanted(&it.scope)
    };
    let found = faults
        .iter()
        .filter(|(_, occurrences)| occurrences.iter().any(applies));
    found.map(|it| Reason::DuringFault(it.0.clone())).collect()
}

/// Returns the periods in which a consumer of `partition` got no records, unless one of its `episodes` explains that.
fn consumer_waits(
    summary: &RunSummary,
    partition: PartitionIndex,
    episodes: &[Episode],
) -> Vec<Impact> {
    let slack = 2 * EPISODE_GAP_NS;
    let gaps = summary.consumer_gaps.iter().filter(|it| it.0 == partition);
    let waits = gaps.map(|(_, time)| Impact {
        reasons: vec![Reason::ConsumerWaits],
        ..Impact::during(time.start, time.end)
    });
    let is_explained = |wait: &Range<u64>| {
        let mut times = episodes.iter().map(|it| &it.impact.time);
        times.any(|it| it.start <= wait.start + slack && wait.end <= it.end + slack)
    };
    waits.filter(|it| !is_explained(&it.time)).collect()
}

/// A leader also waits for a healthy follower if the network is at fault. This names such faults, and keeps only
/// the followers that failed or that a fault was aimed at.
fn name_link_faults(
    impact: &mut Impact,
    faults: &[(&String, Vec<Occurrence>)],
    events: &[BrokerEvent],
    affects_partition: impl Fn(&Scope) -> bool,
) {
    let follower = |reason: &Reason| match reason {
        Reason::Obstacle(Unavailability::WaitsForFollower(id)) => Some(*id),
        _ => None,
    };
    let time = &impact.time;
    let links = faults_during(time, faults, |it| {
        matches!(it, Scope::Links { .. }) && affects_partition(it)
    });
    let is_cut_off = impact
        .reasons
        .contains(&Reason::Obstacle(Unavailability::LeaderCutOff));
    if links.is_empty() || !(is_cut_off || impact.reasons.iter().any(|it| follower(it).is_some())) {
        return;
    }
    let is_suspect = |id| {
        let last = events
            .iter()
            .rfind(|it| it.broker == id && it.at_ns <= time.end);
        let has_failed =
            last.is_some_and(|it| it.at_ns >= time.start || !matches!(it.kind, Unfenced | Resumed));
        let is_aimed_at =
            |it: &Scope| it.affects_broker(id) && !matches!(it, Scope::Links { from: None, .. });
        has_failed || !faults_during(time, faults, is_aimed_at).is_empty()
    };
    impact
        .reasons
        .retain(|it| !links.contains(it) && follower(it).is_none_or(is_suspect));
    impact.reasons.splice(..0, links);
}

/// A follower that fetches too slowly is no obstacle in the brokers' state. It shows when its leader removes it,
/// in an outage that has had no other reason for `threshold_ns`.
fn name_slow_followers(
    impact: &mut Impact,
    history: &PartitionHistory,
    removals: &[(u64, i32)],
    threshold_ns: u64,
) {
    let time = impact.time.start..=impact.time.end;
    for &(at, broker) in removals.iter().filter(|it| time.contains(&it.0)) {
        let outage = history
            .outages
            .get(history.outages.partition_point(|it| it.until_ns < at));
        if outage
            .is_some_and(|it| it.reason.is_none() && at.saturating_sub(it.from_ns) > threshold_ns)
        {
            impact.reasons.retain(|it| *it != Reason::Unknown);
            impact.add_reason(Reason::SlowFollower(broker));
        }
    }
}

/// Names the latest fault of a mirror that writes to `partition`, if it overlaps `impact` or precedes its duplicates.
fn mirror_fault(
    impact: &Impact,
    partition: PartitionIndex,
    faults: &[(&String, Vec<Occurrence>)],
) -> Option<Reason> {
    let starts = faults.iter().filter_map(|(name, occurrences)| {
        let last = occurrences
            .iter()
            .rfind(|it| it.period.0 <= impact.time.end)?;
        let is_near = impact.time.start <= last.period.1 || impact.duplicated > 0;
        let writes = matches!(&last.scope, Scope::Reader(targets) if targets.contains(&partition));
        (is_near && writes).then_some((last.period.0, *name))
    });
    Some(Reason::AfterFault(starts.max()?.1.clone()))
}

/// Follows each broker of an incident beyond its end, until the broker is unfenced or fails again.
fn add_recoveries(incidents: &mut [Incident], all: &[BrokerEvent]) {
    let listed = incidents
        .iter()
        .enumerate()
        .flat_map(|(index, incident)| incident.events.iter().map(move |&event| (event, index)));
    let listed = BTreeMap::from_iter(listed);
    let mut followed = BTreeMap::new();
    for &event @ BrokerEvent { broker, kind, .. } in all {
        if let Some(&index) = listed.get(&event) {
            followed.insert(broker, index);
        } else if let Some(&index) = followed.get(&broker) {
            let events = &mut incidents[index].events;
            if !events
                .iter()
                .any(|it| (it.broker, it.kind) == (broker, kind))
            {
                events.push(event);
            } else if matches!(kind, Stopped | Paused) {
                followed.remove(&broker);
            }
        }
        if kind == Unfenced {
            followed.remove(&broker);
        }
    }
}

/// Returns the first event of each kind for each broker involved in the incident during `time`.
/// Events from before the end of the previous incident are ignored.
fn events_of(all: &[BrokerEvent], time: &Range<u64>, previous_end_ns: u64) -> Vec<BrokerEvent> {
    let begin = time.start.saturating_sub(LOOKBACK_NS).max(previous_end_ns);
    let mut events: Vec<BrokerEvent> = Vec::new();
    for &event in all
        .iter()
        .filter(|it| (begin..=time.end).contains(&it.at_ns))
    {
        let BrokerEvent { broker, kind, .. } = event;
        // A broker that recovered before the incident is not involved.
        if event.at_ns < time.start && matches!(kind, Unfenced | Resumed) {
            events.retain(|other| other.broker != broker);
        } else if !events
            .iter()
            .any(|other| (other.broker, other.kind) == (broker, kind))
        {
            events.push(event);
        }
    }
    events
}

/// Merges the impacts on one partition with its elections, and with the obstacles that explain them.
fn episodes_of(name: &str, history: &PartitionHistory, mut impacts: Vec<Impact>) -> Vec<Episode> {
    impacts.extend(history.leaders[1..].iter().map(|&(at, _)| Impact {
        time: at..at,
        ..Impact::default()
    }));
    let observed = impacts.len();
    for obstacles in (history.obstacles).chunk_by(|one, next| one.until_ns == next.from_ns) {
        let time = obstacles[0].from_ns..obstacles[obstacles.len() - 1].until_ns;
        let is_near =
            |it: &Impact| it.time.start <= time.end + EPISODE_GAP_NS && time.start <= it.time.end;
        if !impacts[..observed].iter().any(is_near) {
            continue;
        }
        let explained_ns = time.end - time.start;
        // Ignore reasons that lasted less than 1 % of the time, such as a new leader learning of its election.
        let reasons = obstacles
            .iter()
            .filter(|it| (it.until_ns - it.from_ns) * 100 >= explained_ns)
            .filter_map(|it| it.reason);
        impacts.push(Impact {
            time,
            explained_ns,
            reasons: reasons.unique().map(Reason::Obstacle).collect(),
            ..Impact::default()
        });
    }
    impacts.sort_by_key(|impact| (impact.time.start, impact.wait_ns));
    impacts.dedup_by(|next, impact| {
        let is_close = next.time.start <= impact.time.end + EPISODE_GAP_NS;
        if is_close {
            impact.add(next);
        }
        is_close
    });
    impacts
        .into_iter()
        .map(|it| Episode::new(name, history, it))
        .collect()
}

impl Episode {
    fn new(name: &str, history: &PartitionHistory, impact: Impact) -> Self {
        let first = history
            .leaders
            .partition_point(|(at, _)| *at < impact.time.start)
            .max(1)
            - 1;
        let leaders = history.leaders[first..]
            .iter()
            .take_while(|(at, _)| *at <= impact.time.end);
        Episode {
            partition: name.into(),
            leaders: leaders.map(|it| it.1).collect(),
            impact,
        }
    }
}

/// Adds a reason for a loss, and for a wait that is longer than the brokers' state explains.
///
/// `faults` has the name and the occurrences of each fault. `blocked` has the outages of the topic's
/// partitions with the same leader. `is_oversized` is whether the topic is in [`oversized_topics`].
/// `is_other` is as in [`Scope::affects_partition`].
fn explain(
    episode: &mut Episode,
    partition: PartitionIndex,
    is_other: &dyn Fn(&Node) -> bool,
    is_oversized: bool,
    summary: &RunSummary,
    faults: &[(&String, Vec<Occurrence>)],
    blocked: &[Range<u64>],
) {
    let impact = &mut episode.impact;
    let threshold = summary.history.outages.threshold.as_nanos();
    let has_long_wait = impact.wait_ns > impact.explained_ns.saturating_add(threshold);
    let has_only_loss =
        !impact.lost.is_empty() && impact.wait_ns.max(impact.explained_ns) < threshold;
    let [from, until] = [impact.time.start + impact.explained_ns, impact.time.end + 1]
        .map(|at| (partition, at, WaitEnd::SlowConnect));
    let ends = summary.wait_ends.range(from..until).map(|it| it.2);
    let ends = BTreeSet::from_iter(ends.take_while(|_| has_long_wait));
    if has_long_wait && episode.leaders.len() > 1 {
        impact.add_reason(Reason::OldLeader);
    } else if has_only_loss
        || has_long_wait
            && impact
                .reasons
                .iter()
                .all(|it| matches!(it, Reason::BufferFull | Reason::NoMetadata))
    {
        let overlaps =
            |&(from, until): &(u64, u64)| from <= impact.time.end && impact.time.start <= until;
        let full = summary.resources.iter().filter(|it| {
            let time = it.first_full.zip(it.last_full);
            has_long_wait && time.is_some_and(|it| overlaps(&(it.0.as_nanos(), it.1.as_nanos())))
        });
        // All partitions of a producer share its `buffer.memory`.
        let is_blocked = impact.reasons.contains(&Reason::BufferFull);
        let full = full
            .map(|it| (can_delay(&it.resource, &episode.leaders), it))
            .filter(|&(is_direct, _)| is_direct || is_blocked)
            .rev()
            .max_by_key(|&(is_direct, it)| (is_direct, it.full_ns))
            .map(|(_, it)| {
                let is_brief = it.full_ns < (impact.time.end - impact.time.start) / 4;
                let state = match &it.resource {
                    disk @ Resource::Disk(_) => format!("{disk} was saturated"),
                    other => format!("{other} was full"),
                };
                if is_brief {
                    Reason::BrieflyFull(state)
                } else {
                    Reason::Full(state)
                }
            });
        // A blocked follower fills its connection with the same bytes again and again.
        let full = (has_long_wait && is_oversized)
            .then_some(Reason::RecordTooLarge)
            .or(full);
        // A fault elsewhere can fill a resource or a buffer that partitions share.
        let is_shared = full.is_some() || is_blocked;
        let faults = faults_during(&impact.time, faults, |it| {
            is_shared || it.affects_partition(partition, is_other)
        });
        // A broker handles the requests of a connection one by one.
        if has_long_wait && blocked.iter().any(|it| overlaps(&(it.start, it.end))) {
            impact.add_reason(Reason::OtherPartition);
        }
        if has_long_wait
            && impact
                .errors
                .contains_key(ProduceError::MessageTooLarge.name())
        {
            impact.add_reason(Reason::BatchTooLarge);
        }
        // A full buffer or a brief election is an effect of the fault, so name only the fault.
        if has_only_loss && !faults.is_empty() {
            impact.reasons.clear();
        }
        impact.reasons.splice(0..0, full.into_iter().chain(faults));
        if has_long_wait && ends.is_empty() && impact.reasons.is_empty() {
            impact.reasons.push(likely_reason(summary, is_other));
        }
    }
    for end in ends {
        impact.add_reason(match end {
            WaitEnd::SlowConnect => Reason::SlowConnect,
            WaitEnd::Timeout(setting) => Reason::Timeout(setting),
        });
    }
}

/// A socket buffer delays only the writes that it carries to a leader, or from there to a follower.
fn can_delay(resource: &Resource, leaders: &[Option<i32>]) -> bool {
    let Resource::SocketBuffer { from, to, .. } = resource else {
        return true;
    };
    match (from, to) {
        (Node::Client(_), Node::Broker(id)) | (Node::Broker(id), Node::Broker(_)) => {
            leaders.contains(&Some(*id))
        }
        _ => false,
    }
}

/// A new leader epoch makes a follower forget its lag, so its throttle applies even in the ISR.
/// The summary does not have the times of a throttle.
fn likely_reason(summary: &RunSummary, is_other: &dyn Fn(&Node) -> bool) -> Reason {
    let throttles = summary.throttled.iter();
    let throttles = throttles
        .filter(|it| it.side == ThrottleSide::Follower && !is_other(&Node::Broker(it.broker)));
    match throttles.max_by_key(|it| it.limited_ns) {
        Some(it) => Reason::Throttle(it.broker),
        None => Reason::Unknown,
    }
}

/// Returns the topics with records that no follower can fetch; none if a size limit may have kept those out of the logs.
pub(crate) fn oversized_topics(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    (0..spec.topics.len())
        .filter(|&it| summary.too_large.is_empty() && spec.blocks_followers(it))
        .map(|it| &spec.topics[it])
        .filter(|topic| topic.partitions.iter().any(|it| it.replicas.len() > 1))
        .map(|topic| topic.name.clone())
        .collect()
}
