//! Incidents: the times in which clients were harmed or leaders changed, with the reasons.
//!
//! The history checker finds waits and losses. The reasons come from inside the brokers.

use crate::layout::{Layout, PartitionName};
use isrlab_sim::cluster::{
    BrokerChange, BrokerChangeKind, ClusterSpec, LeaderChange, Observer, Unavailability, Unavailable,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{DELAY_THRESHOLD, Findings};
use std::collections::BTreeMap;
use std::ops::Range;

/// Episodes closer together than this are one incident, nanoseconds.
const INCIDENT_GAP_NS: u64 = 10_000_000_000;
/// Events of a partition closer together than this are one episode, nanoseconds.
const EPISODE_GAP_NS: u64 = 1_000_000_000;
/// Broker events this long before an incident belong to it: a session may take that long to end.
const CAUSE_NS: u64 = 30_000_000_000;
const EVENTS_MAX: usize = 2_000;
/// The last incident takes all later episodes, so that the totals are complete.
const INCIDENTS_MAX: usize = 20;
const BUFFER_FULL: &str = "buffer.memory full";

/// Time in nanoseconds, broker id, and the name of a [`BrokerChangeKind`].
pub type BrokerEvent = (u64, i32, &'static str);

/// Episodes that follow each other closely.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Incident {
    pub events: Vec<BrokerEvent>,
    /// In order of their begin; at least one.
    pub episodes: Vec<Episode>,
}

/// The time in which one partition had trouble without a break.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Episode {
    pub partition: String,
    /// The leader before it, then each new one; `None` for no leader.
    pub leaders: Vec<Option<i32>>,
    pub impact: Impact,
}

/// The effect of one or more episodes on clients. Times are nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Impact {
    pub time: Range<u64>,
    /// The longest time without a break in which one partition could not commit.
    pub unavailable_ns: u64,
    /// The longest wait of a record; 0 if none was delayed.
    pub wait_ns: u64,
    /// The reasons for both, in the order in which they began.
    pub reasons: Vec<String>,
    /// Failed attempts to send a batch, by Kafka's name for the error.
    pub errors: BTreeMap<&'static str, u64>,
    /// Acknowledged records, by the name of the cause.
    pub lost: BTreeMap<&'static str, u64>,
    pub duplicated: u64,
}

impl Impact {
    fn during(from: SimTime, until: SimTime) -> Self {
        Impact { time: from.as_nanos()..until.as_nanos(), ..Impact::default() }
    }

    fn add(&mut self, other: &Impact) {
        self.time = self.time.start.min(other.time.start)..self.time.end.max(other.time.end);
        self.unavailable_ns = self.unavailable_ns.max(other.unavailable_ns);
        self.wait_ns = self.wait_ns.max(other.wait_ns);
        other.reasons.iter().for_each(|reason| self.add_reason(reason));
        other.errors.iter().for_each(|(name, count)| *self.errors.entry(name).or_default() += count);
        other.lost.iter().for_each(|(cause, count)| *self.lost.entry(cause).or_default() += count);
        self.duplicated += other.duplicated;
    }

    fn add_reason(&mut self, reason: &str) {
        if !self.reasons.iter().any(|known| known == reason) {
            self.reasons.push(reason.to_owned());
        }
    }

    /// The combined impact of some episodes.
    pub fn of<'a>(episodes: impl IntoIterator<Item = &'a Episode>) -> Impact {
        let mut impacts = episodes.into_iter().map(|episode| &episode.impact);
        let mut sum = impacts.next().cloned().unwrap_or_default();
        impacts.for_each(|impact| sum.add(impact));
        sum
    }
}

/// The leaders of one partition, and the times in which it could not commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Story {
    /// Each leader, with the time from which it led; `None` for no leader.
    pub leaders: Vec<(u64, Option<i32>)>,
    /// Begin, end and reason, in order.
    pub unwritable: Vec<(u64, u64, Unavailability)>,
}

/// The output of an [`IncidentRecorder`].
#[derive(Default)]
pub struct Incidents {
    /// By partition.
    pub stories: Vec<Story>,
    pub incidents: Vec<Incident>,
    /// From the first failure of each broker on.
    pub broker_events: Vec<BrokerEvent>,
}

pub struct IncidentRecorder {
    stories: Vec<Story>,
    /// Bursts of produce errors, by partition.
    errors: Vec<Vec<Impact>>,
    events: Vec<BrokerEvent>,
    /// The name of each fault, and the times in which it lasted.
    faults: Vec<(String, Vec<Range<u64>>)>,
}

impl Observer for IncidentRecorder {
    fn leader_changed(&mut self, change: &LeaderChange) {
        let at = change.at.as_nanos();
        let leaders = &mut self.stories[change.partition].leaders;
        match leaders.last_mut() {
            // The first leader of a run is no change.
            Some(last) if last.0 == at || change.from.is_none() && last.0 == 0 && last.1 == change.to => {
                last.1 = change.to
            }
            _ => leaders.push((at, change.to)),
        }
    }

    fn unavailable(&mut self, time: &Unavailable) {
        self.stories[time.partition].unwritable.push((
            time.from.as_nanos(),
            time.until.as_nanos(),
            time.reason,
        ));
    }

    fn produce_error(&mut self, at: SimTime, partition: usize, kind: &'static str, _: u64) {
        let bursts = &mut self.errors[partition];
        if bursts.last().is_none_or(|last| at.as_nanos() > last.time.end + EPISODE_GAP_NS) {
            bursts.push(Impact::during(at, at));
        }
        let last = bursts.last_mut().expect("there is one now");
        last.time.end = at.as_nanos();
        *last.errors.entry(kind).or_default() += 1;
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
        use BrokerChangeKind::{Fenced, Paused, ShuttingDown, Stopped};
        let is_trouble = matches!(change.kind, Fenced | Paused | ShuttingDown | Stopped);
        // The start of a broker at the beginning of a run is no part of an incident.
        let is_relevant = is_trouble || self.events.iter().any(|(_, broker, _)| *broker == change.broker);
        if is_relevant && self.events.len() < EVENTS_MAX {
            self.events.push((change.at.as_nanos(), change.broker, change.kind.name()));
        }
    }

    fn fault(&mut self, at: SimTime, fault: usize, started: bool) {
        let windows = &mut self.faults[fault].1;
        match windows.last_mut() {
            Some(last) if !started => last.end = at.as_nanos(),
            _ => windows.push(at.as_nanos()..u64::MAX),
        }
    }
}

impl IncidentRecorder {
    pub fn new(spec: &ClusterSpec, layout: &Layout) -> Self {
        let story = |name: &PartitionName| Story {
            leaders: vec![(0, name.brokers.first().copied())],
            ..Story::default()
        };
        IncidentRecorder {
            stories: layout.partitions.iter().map(story).collect(),
            errors: vec![Vec::new(); layout.partitions.len()],
            events: Vec::new(),
            faults: spec.faults.iter().map(|fault| (fault.name.clone(), Vec::new())).collect(),
        }
    }

    pub fn finish(mut self, layout: &Layout, findings: &Findings) -> Incidents {
        let mut impacts = std::mem::take(&mut self.errors);
        for stall in &findings.stalls {
            let reasons = stall.was_blocked.then(|| BUFFER_FULL.to_owned()).into_iter().collect();
            let wait_ns = stall.wait_max.as_nanos();
            impacts[stall.partition].push(Impact {
                wait_ns,
                reasons,
                ..Impact::during(stall.from, stall.until)
            });
        }
        for loss in &findings.losses {
            let lost = [(loss.cause.name(), loss.records)].into();
            impacts[loss.partition].push(Impact { lost, ..Impact::during(loss.at, loss.at) });
        }
        for found in &findings.duplicates {
            impacts[found.partition]
                .push(Impact { duplicated: found.records, ..Impact::during(found.at, found.at) });
        }
        let partitions = impacts.into_iter().zip(&self.stories).zip(&layout.partitions);
        let mut episodes: Vec<Episode> =
            partitions.flat_map(|((impacts, story), name)| self.episodes(name, story, impacts)).collect();
        episodes.sort_by_key(|episode| episode.impact.time.start);
        let (mut incidents, mut until): (Vec<Incident>, u64) = (Vec::new(), 0);
        for episode in episodes {
            let is_new =
                episode.impact.time.start > until + INCIDENT_GAP_NS && incidents.len() < INCIDENTS_MAX;
            if is_new || incidents.is_empty() {
                incidents.push(Incident::default());
            }
            until = until.max(episode.impact.time.end);
            incidents.last_mut().expect("there is one now").episodes.push(episode);
        }
        let mut after = 0;
        for incident in &mut incidents {
            let time = Impact::of(&incident.episodes).time;
            incident.events = self.events_of(&time, after);
            after = time.end;
        }
        Incidents { stories: self.stories, incidents, broker_events: self.events }
    }

    /// The first event of each kind for each broker that has a part in an incident. The one before ended at `after`.
    fn events_of(&self, time: &Range<u64>, after: u64) -> Vec<BrokerEvent> {
        let begin = time.start.saturating_sub(CAUSE_NS).max(after);
        let mut events: Vec<BrokerEvent> = Vec::new();
        for &(at, broker, what) in self.events.iter().filter(|(at, ..)| (begin..=time.end).contains(at)) {
            // A broker that was back before has no part in it.
            if at < time.start && matches!(what, "unfenced" | "resumed") {
                events.retain(|known| known.1 != broker);
            } else if !events.iter().any(|known| (known.1, known.2) == (broker, what)) {
                events.push((at, broker, what));
            }
        }
        events
    }

    /// Merges the impacts on one partition with its outages and elections.
    fn episodes(&self, name: &PartitionName, story: &Story, mut impacts: Vec<Impact>) -> Vec<Episode> {
        for outage in story.unwritable.chunk_by(|one, next| one.1 == next.0) {
            let time = outage[0].0..outage[outage.len() - 1].1;
            let unavailable_ns = time.end - time.start;
            // Not the milliseconds in which a new leader learns that it leads.
            let long = outage.iter().filter(|(from, to, _)| (to - from) * 100 >= unavailable_ns);
            let mut impact = Impact { time, unavailable_ns, ..Impact::default() };
            long.for_each(|(.., reason)| impact.add_reason(&reason.to_string()));
            impacts.push(impact);
        }
        impacts
            .extend(story.leaders[1..].iter().map(|&(at, _)| Impact { time: at..at, ..Impact::default() }));
        impacts.sort_by_key(|impact| (impact.time.start, impact.wait_ns));
        impacts.dedup_by(|next, impact| {
            let is_close = next.time.start <= impact.time.end + EPISODE_GAP_NS;
            if is_close {
                impact.add(next);
            }
            is_close
        });
        let episode = |mut impact: Impact| {
            let first = story.leaders.partition_point(|(at, _)| *at < impact.time.start).max(1) - 1;
            let leaders = story.leaders[first..].iter().take_while(|(at, _)| *at <= impact.time.end);
            let mut leaders: Vec<_> = leaders.map(|(_, leader)| *leader).collect();
            leaders.dedup();
            self.explain(&mut impact, leaders.len() > 1);
            Episode { partition: name.to_string(), leaders, impact }
        };
        impacts.into_iter().map(episode).collect()
    }

    /// Adds a reason for a loss, and for a wait that is longer than the partition was unavailable.
    fn explain(&self, impact: &mut Impact, has_new_leader: bool) {
        let threshold = DELAY_THRESHOLD.as_nanos();
        let has_long_wait = impact.wait_ns > impact.unavailable_ns + threshold;
        let has_only_loss = !impact.lost.is_empty() && impact.wait_ns.max(impact.unavailable_ns) < threshold;
        if has_long_wait && has_new_leader {
            impact.add_reason("producer waited for the old leader");
        } else if has_only_loss || has_long_wait && impact.reasons.iter().all(|reason| reason == BUFFER_FULL)
        {
            let overlaps =
                |window: &Range<u64>| window.start <= impact.time.end && impact.time.start <= window.end;
            let faults = self.faults.iter().filter(|(_, windows)| windows.iter().any(overlaps));
            let faults: Vec<_> = faults.map(|(name, _)| format!("during fault {name}")).collect();
            // A full buffer is a consequence, and so are the milliseconds of an election.
            if has_only_loss && !faults.is_empty() {
                impact.reasons.clear();
            }
            impact.reasons.splice(0..0, faults);
            impact
                .reasons
                .extend((has_long_wait && impact.reasons.is_empty()).then(|| "reason unknown".to_owned()));
        }
    }
}
