//! Finds the reasons for an episode. Each function in [`RULES`] is one rule. Times are nanoseconds.
//!
//! - An *episode* is a period in which one partition affected clients.
//! - An *obstacle* is a state of the brokers that blocks commits, such as a stopped leader.
//! - A *phase* is a part of an outage with one obstacle, or with none.
//! - The *threshold* is the scenario's `outage.threshold`.
//!
//! An episode arrives here with its obstacles as reasons. Most rules explain the time that those leave over.
//! For example, the leader is down for 9 s and is then replaced, but a record waits for 30 s. `old_leader` adds that
//! the record waited for the old leader, and `producer_waits` names the producer's timeout that expired meanwhile.
//!
//! The rules are heuristics. Their limits trade missed reasons against naming a coincidence.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use isrlab_protocol::{Acks, ProduceError};
use isrlab_sim::event::BrokerChangeKind::{
    Fenced, Paused, Resumed, ShutdownTimedOut, ShuttingDown, Stopped, Unfenced,
};
use isrlab_sim::event::{
    BrokerChange, Change, IsrCause, IsrChangeKind, PartitionIndex, QuorumState, Resource, Scope,
    Unavailability,
};
use isrlab_sim::spec::{ClusterSpec, Effect, Node, ProducerSpec};
use isrlab_sim::summary::{EndedWait, RunSummary, WaitEnd};
use itertools::{Itertools, izip};

use super::episode::{BrokerEvent, Episode, Impact, Reason, Role};
use super::log::RunLog;
use super::partition::{Occurrence, Outage, PartitionHistory};

use crate::human::{counted, listed};

/// The maximum number of producers that a reason names.
const NAMES_MAX: usize = 3;
/// A resource explains an episode only partly if it was full for less than the episode's length divided by this.
const BRIEFLY_FULL_DIVISOR: u64 = 4;

/// The rules run in this order. Each sees the reasons that the earlier ones have found.
const RULES: &[fn(&PartitionFacts<'_>, &mut Episode)] = &[
    old_leader,
    faults_and_limits,
    other_partition,
    producer_waits,
    round_trips,
    unexplained_wait,
    mirror_fault,
    link_faults,
    slow_followers,
    missing_controller,
    unclean_election,
    producer_cut_off,
    time_of_each_wait,
    follower_outside_isr,
    some_producers,
];

/// The facts of a run that the rules read.
pub(super) struct RunFacts<'a> {
    log: &'a RunLog,
    spec: &'a ClusterSpec,
    summary: &'a RunSummary,
    /// The scenario's `outage.threshold`.
    threshold_ns: u64,
    /// The name and the occurrences of each fault.
    faults: Vec<(&'a String, Vec<Occurrence>)>,
    /// The events of each broker from its first failure on, in order of time.
    pub events: Vec<BrokerEvent>,
    /// The start and the end of each period without an active controller, and why there was none.
    quorum_outages: Vec<((u64, u64), QuorumState)>,
    /// The topics with records that no follower can fetch.
    oversized_topics: BTreeSet<String>,
    /// The replicas that left the ISR of each partition, in order of time.
    removals: Vec<Vec<Removal>>,
    /// The long phases that have an obstacle, with their partition, by topic and leader.
    blocked: HashMap<TopicLeader<'a>, Vec<(PartitionIndex, Outage)>>,
}

/// The name of a topic, and the `broker.id` of a leader of its partitions.
type TopicLeader<'a> = (&'a str, Option<i32>);

/// A replica left the ISR.
#[derive(Clone)]
struct Removal {
    at_ns: u64,
    broker: i32,
    cause: IsrCause,
}

impl<'a> RunFacts<'a> {
    /// Collects the facts of a finished run.
    pub(super) fn new(
        log: &'a RunLog,
        spec: &'a ClusterSpec,
        summary: &'a RunSummary,
        histories: &[PartitionHistory],
    ) -> Self {
        let threshold_ns = spec.outage_threshold.as_nanos();
        let mut blocked = HashMap::<_, Vec<_>>::new();
        for (index, history, name) in
            izip!((0..).map(PartitionIndex), histories, &log.layout.partitions)
        {
            for &phase in &history.outages {
                if phase.has_obstacle() && phase.length_ns() >= threshold_ns {
                    let latest = history.leaders.iter().rfind(|(at, _)| *at <= phase.from_ns);
                    let key = (name.topic.as_str(), latest.and_then(|&(_, leader)| leader));
                    blocked.entry(key).or_default().push((index, phase));
                }
            }
        }

        let mut removals = vec![Vec::new(); histories.len()];
        for (at, change) in &log.changes {
            if let Change::Isr(change) = change
                && change.kind == IsrChangeKind::Shrink
            {
                removals[change.partition].extend(change.replicas.iter().map(|replica| Removal {
                    at_ns: at.as_nanos(),
                    broker: replica.broker,
                    cause: replica.cause,
                }));
            }
        }

        let names = spec.faults.iter().map(|fault| &fault.name);
        let occurrences = log.occurrences(spec.faults.len(), summary.duration_ns);
        RunFacts {
            log,
            spec,
            summary,
            threshold_ns,
            faults: names.zip(occurrences).collect(),
            events: log.broker_events(),
            quorum_outages: log.quorum_outages(u64::MAX),
            oversized_topics: oversized_topics(spec, summary),
            removals,
            blocked,
        }
    }

    /// Names the faults that overlap `time`, and whose scope `is_wanted`.
    fn faults_during(&self, time: &Range<u64>, is_wanted: impl Fn(&Scope) -> bool) -> Vec<Reason> {
        let applies = |fault: &Occurrence| touches(time, fault.period) && is_wanted(&fault.scope);
        self.faults
            .iter()
            .filter(|(_, occurrences)| occurrences.iter().any(applies))
            .map(|&(name, _)| Reason::DuringFault(name.clone()))
            .collect()
    }

    /// Returns whether a part of a wait is long enough for a reason of its own: more than half the threshold.
    fn is_notable(&self, wait_ns: u64) -> bool {
        wait_ns > self.threshold_ns / 2
    }

    /// Returns whether a record waited clearly longer than the brokers' state explains.
    fn has_unexplained_wait(&self, impact: &Impact) -> bool {
        impact.wait_ns > impact.explained_ns.saturating_add(self.threshold_ns)
    }
}

/// The facts of a run, as seen from one partition.
pub(super) struct PartitionFacts<'a> {
    pub run: &'a RunFacts<'a>,
    pub index: PartitionIndex,
    pub history: &'a PartitionHistory,
}

impl PartitionFacts<'_> {
    /// Applies all rules to an episode of this partition.
    pub(super) fn explain(&self, episode: &mut Episode) {
        for rule in RULES {
            rule(self, episode);
        }
        episode.impact.sort_reasons();
    }

    /// Names the faults that can have kept records from a consumer.
    pub(super) fn explain_consumer_wait(&self, impact: &mut Impact) {
        let is_other = |node: &Node| matches!(node, Node::Broker(_)) && self.is_unrelated(node);
        let faults = self.run.faults_during(&impact.time, |scope| {
            scope.affects_partition(self.index, is_other)
        });
        impact.reasons.extend(faults);
        impact.sort_reasons();
    }

    fn topic(&self) -> &str {
        &self.run.log.layout.partitions[self.index].topic
    }

    fn brokers(&self) -> &[i32] {
        &self.run.log.layout.partitions[self.index].brokers
    }

    /// Returns whether writes to this partition do not need the node.
    fn is_unrelated(&self, node: &Node) -> bool {
        let spec = self.run.spec;
        match node {
            Node::Broker(id) => !self.brokers().contains(id),
            Node::Client(client) => !spec.producers.iter().any(|producer| {
                producer.name == *client && spec.topics[producer.topic].name == self.topic()
            }),
            Node::Controller | Node::Voter(_) => false,
        }
    }

    fn is_affected_by(&self, scope: &Scope) -> bool {
        scope.affects_partition(self.index, |node: &Node| self.is_unrelated(node))
    }

    /// Returns the other partitions of the topic that had an obstacle under `leader`, each with that phase.
    fn blocked_neighbours(
        &self,
        leader: Option<i32>,
    ) -> impl Iterator<Item = &(PartitionIndex, Outage)> {
        let blocked = self.run.blocked.get(&(self.topic(), leader));
        blocked
            .into_iter()
            .flatten()
            .filter(|(index, _)| *index != self.index)
    }

    /// Returns whether the producer with this index waited at least half as long as the worst one.
    fn has_waited(&self, producer: usize, impact: &Impact) -> bool {
        let Some(found) = self.run.summary.history.producers.get(producer) else {
            return false;
        };

        let Some(timeline) = found.waits.in_partition(self.index) else {
            return false;
        };
        timeline.listed().iter().any(|outage| {
            impact.time.contains(&outage.from.as_nanos())
                && outage.wait_max.as_nanos() >= impact.wait_ns / 2
        })
    }

    /// Returns for how long `cut` separated a producer from the leader, in the phases of `time` without an obstacle.
    /// It is 0 if an election ended the separation: then the producer waited for the old leader.
    fn cut_off_ns(&self, producer: &str, cut: &Occurrence, time: &Range<u64>) -> u64 {
        // Go back from the end of the cut, for as long as the leaders were on its other side.
        let until = cut.end_ns().min(time.end);
        let leaders = self
            .history
            .leaders
            .iter()
            .rev()
            .skip_while(|(at, _)| *at >= until);
        let unreachable = leaders
            .take_while(|(_, leader)| leader.is_some_and(|id| separates(&cut.scope, producer, id)));
        let Some(&(elected, _)) = unreachable.last() else {
            return 0;
        };

        let phases = self.history.phases(time).iter();
        phases
            .filter(|phase| !phase.has_obstacle())
            .map(|phase| phase.overlap_ns(elected.max(cut.start_ns()), until))
            .sum()
    }

    /// Returns the events that ended a wait in a producer during `time`, including its end.
    fn wait_ends(&self, time: Range<u64>) -> impl Iterator<Item = (u64, WaitEnd)> {
        // The set is ordered by partition, time and kind, and `SlowConnect` is the first kind.
        let first_at = |at_ns| EndedWait {
            partition: self.index,
            at_ns,
            end: WaitEnd::SlowConnect,
        };
        let ends = &self.run.summary.wait_ends;
        ends.range(first_at(time.start)..first_at(time.end + 1))
            .map(|wait| (wait.at_ns, wait.end))
    }
}

/// Returns whether two periods overlap or touch.
fn touches(time: &Range<u64>, (from, until): (u64, u64)) -> bool {
    from <= time.end && time.start <= until
}

/// A producer can keep waiting for a leader that has been replaced.
fn old_leader(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    if facts.run.has_unexplained_wait(&episode.impact) && episode.has_leader_change() {
        episode.impact.add_reason(Reason::OldLeader);
    }
}

/// Names faults and exhausted limits for a wait or a loss that the brokers' state does not explain.
fn faults_and_limits(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let run = facts.run;
    let is_shortage = |reason: &Reason| matches!(reason, Reason::BufferFull | Reason::NoMetadata);

    let has_only_loss =
        !impact.lost.is_empty() && impact.wait_ns.max(impact.explained_ns) < run.threshold_ns;
    let has_hidden_wait =
        run.has_unexplained_wait(impact) && impact.reasons.iter().all(is_shortage);
    if !has_only_loss && !has_hidden_wait {
        return;
    }

    let mut limit = None;
    if has_hidden_wait {
        limit = exhausted_limit(facts, impact, &episode.leaders);

        if impact
            .errors
            .contains_key(ProduceError::MessageTooLarge.name())
        {
            impact.add_reason(Reason::BatchTooLarge);
        }
    }

    // A fault elsewhere can fill a resource or a buffer that partitions share.
    let is_shared = limit.is_some() || impact.reasons.contains(&Reason::BufferFull);
    let faults = run.faults_during(&impact.time, |scope| {
        is_shared || facts.is_affected_by(scope)
    });

    // A full buffer or a brief election is an effect of the fault, so name only the fault.
    if has_only_loss && !faults.is_empty() {
        impact.reasons.clear();
    }
    impact.reasons.splice(..0, limit.into_iter().chain(faults));
}

/// Returns the size limit or the full resource that most likely delayed the writes.
fn exhausted_limit(
    facts: &PartitionFacts<'_>,
    impact: &Impact,
    leaders: &[Option<i32>],
) -> Option<Reason> {
    // A blocked follower fills its connection with the same bytes again and again.
    if facts.run.oversized_topics.contains(facts.topic()) {
        return Some(Reason::RecordTooLarge);
    }

    // All partitions of a producer share its `buffer.memory`.
    let is_blocked = impact.reasons.contains(&Reason::BufferFull);
    let full = facts.run.summary.resources.iter().filter(|usage| {
        let time = usage.first_full.zip(usage.last_full);
        time.is_some_and(|(first, last)| touches(&impact.time, (first.as_nanos(), last.as_nanos())))
    });
    // Prefer a resource on the path of the writes, then the one that was full longest, then the first.
    let usage = full
        .filter(|usage| is_blocked || can_delay(&usage.resource, leaders))
        .rev()
        .max_by_key(|usage| (can_delay(&usage.resource, leaders), usage.full_ns))?;

    let state = match &usage.resource {
        disk @ Resource::Disk(_) => format!("{disk} was saturated"),
        other => format!("{other} was full"),
    };
    if usage.full_ns < (impact.time.end - impact.time.start) / BRIEFLY_FULL_DIVISOR {
        Some(Reason::BrieflyFull(state))
    } else {
        Some(Reason::Full(state))
    }
}

/// Returns whether a full resource can delay the writes to one of these leaders.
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

/// A broker handles the requests of a connection one by one, so a blocked partition delays the others of its leader.
fn other_partition(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    if !facts.run.has_unexplained_wait(&episode.impact) || episode.has_leader_change() {
        return;
    }
    let leader = episode.first_leader();
    let impact = &mut episode.impact;

    let phases = facts.history.phases(&impact.time);
    for phase in phases.iter().filter(|phase| !phase.has_obstacle()) {
        let neighbours = facts.blocked_neighbours(leader);
        let overlaps = neighbours.map(|(_, other)| phase.overlap_ns(other.from_ns, other.until_ns));
        if let Some(ns) = overlaps.max()
            && facts.run.is_notable(ns)
        {
            impact.add_wait(Reason::OtherPartition, ns);
        }
    }
}

/// Names the connections and timeouts that a producer waited for after the obstacles.
fn producer_waits(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    if !facts.run.has_unexplained_wait(impact) {
        return;
    }

    let ends = facts.wait_ends(impact.time.start + impact.explained_ns..impact.time.end);
    for end in BTreeSet::from_iter(ends.map(|(_, end)| end)) {
        impact.add_reason(match end {
            WaitEnd::SlowConnect => Reason::SlowConnect,
            WaitEnd::Timeout(setting) => Reason::Timeout(setting.name()),
            WaitEnd::MissedGap => Reason::MissedGap,
        });
    }
}

/// A broker handles the requests of a connection one by one. With `acks=all`, each takes a round trip to the farthest
/// follower. So the batches queue if a producer fills them faster than that.
fn round_trips(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let leader = episode.first_leader();
    let impact = &mut episode.impact;
    let spec = facts.run.spec;
    let is_shortage = |reason: &Reason| matches!(reason, Reason::BufferFull | Reason::Timeout(_));
    if !facts.run.has_unexplained_wait(impact) || !impact.reasons.iter().all(is_shortage) {
        return;
    }

    let Some(leader) = leader else { return };
    let followers = facts.brokers().iter().filter(|&&id| id != leader);
    let round_trips = followers.map(|&id| (spec.fetch_round_trip(id, leader), id));
    let Some((round_trip, follower)) = round_trips.max() else {
        return;
    };

    let round_trip_s = round_trip.as_nanos() as f64 / 1e9;
    let is_too_fast = |(index, producer): (usize, &ProducerSpec)| {
        let partitions = facts.run.summary.history.producers[index].partitions.len();
        let batches_per_s = full_batches_per_s(producer) / partitions as f64;
        producer.settings.acks == Acks::All
            && batches_per_s * round_trip_s > 1.0
            && facts.has_waited(index, impact)
    };
    if spec.producers.iter().enumerate().any(is_too_fast) {
        impact.add_reason(Reason::RoundTrips(follower));
    }
}

/// Returns the batches per second that a producer needs if it fills each of them.
fn full_batches_per_s(producer: &ProducerSpec) -> f64 {
    let sends_per_s = producer.arrivals.rate();
    if producer.settings.arrival_is_request {
        return sends_per_s;
    }

    let records_per_batch = (producer.settings.batch_size / producer.record_bytes).max(1);
    sends_per_s * f64::from(producer.records_per_arrival) / f64::from(records_per_batch)
}

/// Says so if no earlier rule explains a long wait.
fn unexplained_wait(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    if facts.run.has_unexplained_wait(impact) && impact.reasons.is_empty() {
        impact.add_reason(Reason::Unknown);
    }
}

/// Names the latest fault of a mirror that writes to the partition, if it overlaps the episode or precedes its
/// duplicates.
fn mirror_fault(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    if !impact.reasons.is_empty() {
        return;
    }

    let starts = facts.run.faults.iter().filter_map(|(name, occurrences)| {
        let last = occurrences
            .iter()
            .rfind(|fault| fault.start_ns() <= impact.time.end)?;
        let is_near = impact.time.start <= last.end_ns() || impact.duplicated > 0;
        let writes =
            matches!(&last.scope, Scope::Reader(targets) if targets.contains(&facts.index));
        (is_near && writes).then_some((last.start_ns(), *name))
    });
    if let Some((_, name)) = starts.max() {
        impact.add_reason(Reason::AfterFault(name.clone()));
    }
}

/// A leader also waits for a healthy follower if the network is at fault. This names such faults, and keeps only
/// the followers that failed or that a fault was aimed at.
fn link_faults(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let time = &impact.time;
    let links = facts.run.faults_during(time, |scope| {
        matches!(scope, Scope::Links { .. }) && facts.is_affected_by(scope)
    });
    let may_be_network = |reason: &Reason| {
        *reason == Reason::Obstacle(Unavailability::LeaderCutOff) || reason.follower().is_some()
    };
    if links.is_empty() || !impact.reasons.iter().any(may_be_network) {
        return;
    }

    let is_suspect = |id| {
        let mut events = facts.run.events.iter();
        let last = events.rfind(|event| event.broker == id && event.at_ns <= time.end);
        let has_failed = last.is_some_and(|event| {
            event.at_ns >= time.start || !matches!(event.kind, Unfenced | Resumed)
        });
        // A fault on the links from all nodes singles out no follower.
        let is_aimed_at = |scope: &Scope| {
            scope.affects_broker(id) && !matches!(scope, Scope::Links { from: None, .. })
        };
        has_failed || !facts.run.faults_during(time, is_aimed_at).is_empty()
    };
    impact
        .reasons
        .retain(|reason| !links.contains(reason) && reason.follower().is_none_or(is_suspect));
    impact.reasons.splice(..0, links);
}

/// A follower that fetches too slowly is no obstacle in the brokers' state. It shows when its leader removes it,
/// in an outage that has had no other reason for longer than the threshold.
fn slow_followers(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let phases = &facts.history.outages;

    for removal in &facts.run.removals[facts.index] {
        let at = removal.at_ns;
        if removal.cause == IsrCause::Controller || !touches(&impact.time, (at, at)) {
            continue;
        }

        if let Some(phase) = phases.get(phases.partition_point(|phase| phase.until_ns < at))
            && !phase.has_obstacle()
            && at.saturating_sub(phase.from_ns) > facts.run.threshold_ns
        {
            impact.reasons.retain(|reason| *reason != Reason::Unknown);
            impact.add_reason(Reason::SlowFollower(removal.broker));
        }
    }
}

/// Says why no controller could end an outage.
fn missing_controller(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    for &((from, until), state) in &facts.run.quorum_outages {
        if impact.unavailable_ns > 0 && from < impact.time.end && impact.time.start < until {
            let reason = match state {
                QuorumState::NoMajority => Reason::NoMajority,
                _ => Reason::ControllerLost,
            };
            let phases = facts.history.phases(&impact.time).iter();
            impact.add_wait(
                reason,
                phases.map(|phase| phase.overlap_ns(from, until)).sum(),
            );
        }
    }
}

/// Names the election of a replica from outside the ISR.
fn unclean_election(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let mut elections = facts.history.unclean_elections.iter();
    if elections.any(|&at| touches(&impact.time, (at, at))) {
        impact.add_reason(Reason::UncleanElection);
    }
}

/// Returns whether `scope` has the messages between a producer and a broker, in either direction.
fn separates(scope: &Scope, producer: &str, broker: i32) -> bool {
    let Scope::Links { from, to, .. } = scope else {
        return false;
    };

    // A side of `None` matches any node, except as the receiver of responses.
    let has_producer = |side: &Vec<Node>| {
        side.iter()
            .any(|node| matches!(node, Node::Client(name) if name == producer))
    };
    let has_broker = |side: &Vec<Node>| side.contains(&Node::Broker(broker));
    let cuts_requests =
        from.as_ref().is_none_or(has_producer) && to.as_ref().is_none_or(has_broker);
    let cuts_responses =
        from.as_ref().is_none_or(has_broker) && to.as_ref().is_some_and(has_producer);
    cuts_requests || cuts_responses
}

/// A cut is no obstacle in the brokers' state while other producers reach the leader. This names its fault.
/// No timeout helps a producer during a cut, so none is named if the cut took most of the time.
fn producer_cut_off(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let run = facts.run;

    for (fault, (_, occurrences)) in izip!(&run.spec.faults, &run.faults) {
        if !matches!(fault.effect, Effect::Links { how: impairment, .. } if impairment.is_cut()) {
            continue;
        }

        let producers = run.spec.producers.iter().enumerate();
        let times = producers
            .filter(|&(index, _)| facts.has_waited(index, impact))
            .map(|(_, producer)| {
                let cuts = occurrences
                    .iter()
                    .filter(|cut| touches(&impact.time, cut.period));
                cuts.map(|cut| facts.cut_off_ns(&producer.name, cut, &impact.time))
                    .sum::<u64>()
            });
        let Some(ns) = times.max().filter(|&ns| run.is_notable(ns)) else {
            continue;
        };

        impact.add_wait(Reason::ProducerCutOff(fault.name.clone()), ns);
        let unexplained_ns = impact.unavailable_ns.saturating_sub(impact.explained_ns);
        if ns > unexplained_ns / 2 {
            impact
                .reasons
                .retain(|reason| !matches!(reason, Reason::Timeout(_) | Reason::Unknown));
        }
    }
}

/// Gives each reason the time that records waited for it, so that the longest can be named first.
///
/// An obstacle took the time of its phases. Any other wait that has no time yet gets that of the phases without an
/// obstacle, less the time for which a producer was cut off.
fn time_of_each_wait(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let phases = facts.history.phases(&impact.time);

    let cuts = impact
        .wait_ns_by_reason
        .iter()
        .filter(|(reason, _)| matches!(reason, Reason::ProducerCutOff(_)));
    let cut_ns = cuts.map(|(_, &ns)| ns).max().unwrap_or(0);

    for reason in impact
        .reasons
        .iter()
        .filter(|reason| reason.role() == Role::Wait)
    {
        let (obstacle, taken_ns) = match reason {
            Reason::Obstacle(obstacle) => (Some(*obstacle), 0),
            _ => (None, cut_ns),
        };
        let own = phases.iter().filter(|phase| phase.reason == obstacle);
        let own_ns: u64 = own.map(Outage::length_ns).sum();
        impact
            .wait_ns_by_reason
            .entry(reason.clone())
            .or_insert(own_ns.saturating_sub(taken_ns));
    }
}

/// The high watermark also waits for a follower outside the ISR that was caught up recently (KAFKA-4485).
/// This gives that part of a wait its own reason.
fn follower_outside_isr(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    let phases = facts.history.phases(&impact.time);

    for (slot, &id) in facts.brokers().iter().enumerate() {
        let obstacle = Unavailability::WaitsForFollower(id);
        let inside = Reason::Obstacle(obstacle);
        let Some(inside_ns) = impact.wait_ns_by_reason.get_mut(&inside) else {
            continue;
        };

        // A leader always needs a moment to learn of a removal.
        let waits = phases.iter().filter(|phase| phase.reason == Some(obstacle));
        let outside_ns: u64 = waits
            .map(|phase| facts.history.outside_isr_ns(slot, phase))
            .sum();
        if !facts.run.is_notable(outside_ns) {
            continue;
        }

        *inside_ns -= outside_ns;
        if *inside_ns == 0 {
            impact.reasons.retain(|reason| *reason != inside);
        }
        impact.add_wait(Reason::OutsideIsr(id), outside_ns);
    }
}

/// Names the producers that waited at least half as long as the worst one, if the partition has others.
fn some_producers(facts: &PartitionFacts<'_>, episode: &mut Episode) {
    let impact = &mut episode.impact;
    if impact.wait_ns == 0 {
        return;
    }

    let mut names = Vec::new();
    let mut has_others = false;
    for (index, producer, found) in izip!(
        0..,
        &facts.run.spec.producers,
        &facts.run.summary.history.producers
    ) {
        if facts.has_waited(index, impact) {
            names.push(match &producer.host.rack {
                Some(rack) => format!("{} in rack {rack}", producer.name),
                None => producer.name.clone(),
            });
        } else {
            has_others |= found.waits.is_measured && found.partitions.contains(&facts.index.0);
        }
    }
    if names.is_empty() || !has_others {
        return;
    }

    let noun = if names.len() == 1 {
        "producer"
    } else {
        "producers"
    };
    let more = (names.len() > NAMES_MAX).then(|| counted(names.len() - NAMES_MAX, "other"));
    let names = listed(names.into_iter().take(NAMES_MAX).chain(more));
    impact.add_reason(Reason::Only(format!("{noun} {names}")));
}

/// Returns the topics with records that no follower can fetch.
/// Returns none if a size limit may have kept those records out of the logs.
pub(crate) fn oversized_topics(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    (0..spec.topics.len())
        .filter(|&index| summary.too_large.is_empty() && spec.blocks_followers(index))
        .map(|index| &spec.topics[index])
        .filter(|topic| {
            topic
                .partitions
                .iter()
                .any(|partition| partition.replicas.len() > 1)
        })
        .map(|topic| topic.name.clone())
        .collect()
}

impl RunLog {
    /// Returns the events of each broker, from its first failure on.
    pub(crate) fn broker_events(&self) -> Vec<BrokerEvent> {
        let mut failed = BTreeSet::new();
        let mut events = Vec::new();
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
        // Each state lasts until the next. The extra one only gives the last its end.
        states
            .chain([(end_ns, QuorumState::Active)])
            .tuple_windows()
            .map(|((from, state), (until, _))| ((from, until), state))
            .filter(|&((from, until), state)| from < until && state != QuorumState::Active)
            .collect()
    }
}
