//! Incidents: the periods in which clients were affected or leaders changed, with the reasons.
//!
//! The history checker finds waits and losses. The brokers report the reasons.
//!
//! An *episode* is a period in which one partition affected clients or changed its leader. An
//! *incident* is a group of episodes that are close in time.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_runner::layout::{Layout, PartitionName};
use isrlab_sim::cluster::{
    BrokerChangeKind, Change, ClusterSpec, Event, Interest, Observer, Resource, ResourceUsage,
    Unavailability,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{DELAY_THRESHOLD, Findings, RecordEvent};

/// Episodes that are closer together than this form one incident.
const INCIDENT_GAP_NS: u64 = 10_000_000_000;
/// Events of a partition that are closer together than this form one episode.
const EPISODE_GAP_NS: u64 = 1_000_000_000;
/// Broker events up to this long before an incident belong to it, because a session may take that long to expire.
const LOOKBACK_NS: u64 = 30_000_000_000;
/// The maximum number of recorded broker events.
const EVENTS_MAX: usize = 2_000;
/// The maximum number of incidents. The last one includes all later episodes, so totals are right.
const INCIDENTS_MAX: usize = 20;
const BUFFER_FULL: &str = "buffer.memory full";
/// The start of a reason that ends with the name of a fault.
pub const DURING_FAULT: &str = "during fault ";

/// Time in nanoseconds, broker id, and the name of a [`BrokerChangeKind`].
pub type BrokerEvent = (u64, i32, &'static str);

/// Episodes that follow each other closely.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Incident {
    /// The broker events that may have caused it.
    pub events: Vec<BrokerEvent>,
    /// Sorted by start time; never empty.
    pub episodes: Vec<Episode>,
}

/// A period in which one partition had waits, errors, losses, duplicates, outages or elections. A
/// gap of more than one second ends it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Episode {
    pub partition: String,
    /// The leader at the start, then each new one; `None` for no leader.
    pub leaders: Vec<Option<i32>>,
    pub impact: Impact,
}

/// The effect of one or more episodes on clients. Times are nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Impact {
    pub time: Range<u64>,
    /// The longest uninterrupted time in which one partition could not commit.
    pub unavailable_ns: u64,
    /// The longest wait of a record; 0 if none was delayed.
    pub wait_ns: u64,
    /// The reasons for the unavailability and the waits, in the order in which they began.
    pub reasons: Vec<String>,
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
        self.wait_ns = self.wait_ns.max(other.wait_ns);
        other
            .reasons
            .iter()
            .for_each(|reason| self.add_reason(reason));
        other
            .errors
            .iter()
            .for_each(|(name, count)| *self.errors.entry(name).or_default() += count);
        other
            .lost
            .iter()
            .for_each(|(cause, count)| *self.lost.entry(cause).or_default() += count);
        self.duplicated += other.duplicated;
    }

    fn add_reason(&mut self, reason: &str) {
        if !self.reasons.iter().any(|other| other == reason) {
            self.reasons.push(reason.to_owned());
        }
    }

    /// Combines the impacts of episodes.
    pub fn of<'a>(episodes: impl IntoIterator<Item = &'a Episode>) -> Impact {
        let mut impacts = episodes.into_iter().map(|episode| &episode.impact);
        let mut sum = impacts.next().cloned().unwrap_or_default();
        impacts.for_each(|impact| sum.add(impact));
        sum
    }
}

/// The leaders of one partition, and the times in which it could not commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionTimeline {
    /// Each leader, with the time in nanoseconds from which it led; `None` for no leader.
    pub leaders: Vec<(u64, Option<i32>)>,
    /// Start and end in nanoseconds, and the reason. Sorted by time.
    pub unwritable: Vec<(u64, u64, Unavailability)>,
}

/// The output of an [`IncidentRecorder`].
#[derive(Default)]
pub struct Incidents {
    /// By partition.
    pub timelines: Vec<PartitionTimeline>,
    pub incidents: Vec<Incident>,
    /// The events of each broker, from its first failure on.
    pub broker_events: Vec<BrokerEvent>,
}

/// An observer that collects the incidents of a run.
pub struct IncidentRecorder {
    timelines: Vec<PartitionTimeline>,
    /// Bursts of produce errors, by partition.
    errors: Vec<Vec<Impact>>,
    events: Vec<BrokerEvent>,
    /// The name of each fault, and its active periods in nanoseconds. A period ends at `u64::MAX`
    /// while the fault is active.
    faults: Vec<(String, Vec<Range<u64>>)>,
    /// The resources that were full, the longest first: each as a reason, with its first and last such time in nanoseconds.
    full: Vec<(String, Range<u64>)>,
}

impl Observer for IncidentRecorder {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Election(change)) => {
                let at = at.as_nanos();
                let leaders = &mut self.timelines[change.partition].leaders;
                match leaders.last_mut() {
                    // The first election of a run is not a change.
                    Some(last)
                        if last.0 == at
                            || change.from.is_none() && last.0 == 0 && last.1 == change.to =>
                    {
                        last.1 = change.to
                    }
                    _ => leaders.push((at, change.to)),
                }
            }
            Event::Change(Change::Unavailable(time)) => {
                self.timelines[time.partition].unwritable.push((
                    time.from.as_nanos(),
                    time.until.as_nanos(),
                    time.reason,
                ));
            }
            &Event::Record(RecordEvent::AttemptFailed {
                batch,
                error: Some(error),
                ..
            }) => {
                let (partition, kind) = (batch.stream.partition as usize, error.name());
                let bursts = &mut self.errors[partition];
                if bursts
                    .last()
                    .is_none_or(|last| at.as_nanos() > last.time.end + EPISODE_GAP_NS)
                {
                    bursts.push(Impact::during(at, at));
                }
                let last = bursts.last_mut().expect("there is one now");
                last.time.end = at.as_nanos();
                *last.errors.entry(kind).or_default() += 1;
            }
            Event::Change(Change::Broker(change)) => {
                use BrokerChangeKind::{Fenced, Paused, ShuttingDown, Stopped};
                let is_trouble = matches!(change.kind, Fenced | Paused | ShuttingDown | Stopped);
                // A broker's first start is not part of an incident.
                let is_relevant = is_trouble
                    || self
                        .events
                        .iter()
                        .any(|(_, broker, _)| *broker == change.broker);
                if is_relevant && self.events.len() < EVENTS_MAX {
                    self.events
                        .push((at.as_nanos(), change.broker, change.kind.name()));
                }
            }
            &Event::Change(Change::FaultStarted { fault, .. }) => {
                self.faults[fault].1.push(at.as_nanos()..u64::MAX)
            }
            &Event::Change(Change::FaultEnded { fault }) => {
                if let Some(last) = self.faults[fault].1.last_mut() {
                    last.end = at.as_nanos();
                }
            }
            _ => {}
        }
    }
}

impl IncidentRecorder {
    pub fn new(spec: &ClusterSpec, layout: &Layout) -> Self {
        let timeline = |name: &PartitionName| PartitionTimeline {
            leaders: vec![(0, name.brokers.first().copied())],
            ..PartitionTimeline::default()
        };
        IncidentRecorder {
            timelines: layout.partitions.iter().map(timeline).collect(),
            errors: vec![Vec::new(); layout.partitions.len()],
            events: Vec::new(),
            full: Vec::new(),
            faults: spec
                .faults
                .iter()
                .map(|fault| (fault.name.clone(), Vec::new()))
                .collect(),
        }
    }

    /// Lets full resources explain waits. Call it before [`Self::finish`].
    pub fn set_resources(&mut self, resources: &[ResourceUsage]) {
        let mut resources = Vec::from_iter(resources);
        resources.sort_by_key(|usage| std::cmp::Reverse(usage.full_ns));
        let period = |usage: &ResourceUsage| {
            let time = usage.first_full?.as_nanos()..usage.last_full?.as_nanos();
            let state = match usage.resource {
                Resource::Disk(_) => "saturated",
                _ => "full",
            };
            Some((format!("while {} was {state}", usage.resource), time))
        };
        self.full = resources.into_iter().filter_map(period).collect();
    }

    /// Combines the recorded events with the history checker's findings.
    pub fn finish(mut self, layout: &Layout, findings: &Findings) -> Incidents {
        let mut impacts = std::mem::take(&mut self.errors);
        for stall in &findings.stalls {
            let reasons = stall
                .was_blocked
                .then(|| BUFFER_FULL.to_owned())
                .into_iter()
                .collect();
            let wait_ns = stall.wait_max.as_nanos();
            impacts[stall.partition].push(Impact {
                wait_ns,
                reasons,
                ..Impact::during(stall.from, stall.until)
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
        let partitions = impacts
            .into_iter()
            .zip(&self.timelines)
            .zip(&layout.partitions);
        let mut episodes: Vec<Episode> = partitions
            .flat_map(|((impacts, timeline), name)| self.episodes(name, timeline, impacts))
            .collect();
        episodes.sort_by_key(|episode| episode.impact.time.start);
        let (mut incidents, mut until): (Vec<Incident>, u64) = (Vec::new(), 0);
        for episode in episodes {
            let is_new = episode.impact.time.start > until + INCIDENT_GAP_NS
                && incidents.len() < INCIDENTS_MAX;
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
            incident.events = self.events_of(&time, previous_end_ns);
            previous_end_ns = time.end;
        }
        Incidents {
            timelines: self.timelines,
            incidents,
            broker_events: self.events,
        }
    }

    /// Returns the first event of each kind for each broker involved in the incident during `time`.
    /// Events from before the end of the previous incident are ignored.
    fn events_of(&self, time: &Range<u64>, previous_end_ns: u64) -> Vec<BrokerEvent> {
        let begin = time.start.saturating_sub(LOOKBACK_NS).max(previous_end_ns);
        let mut events: Vec<BrokerEvent> = Vec::new();
        for &(at, broker, change) in self
            .events
            .iter()
            .filter(|(at, ..)| (begin..=time.end).contains(at))
        {
            // A broker that recovered before the incident is not involved.
            if at < time.start && matches!(change, "unfenced" | "resumed") {
                events.retain(|other| other.1 != broker);
            } else if !events
                .iter()
                .any(|other| (other.1, other.2) == (broker, change))
            {
                events.push((at, broker, change));
            }
        }
        events
    }

    /// Merges the impacts on one partition with its outages and elections.
    fn episodes(
        &self,
        name: &PartitionName,
        timeline: &PartitionTimeline,
        mut impacts: Vec<Impact>,
    ) -> Vec<Episode> {
        for outage in timeline.unwritable.chunk_by(|one, next| one.1 == next.0) {
            let time = outage[0].0..outage[outage.len() - 1].1;
            let unavailable_ns = time.end - time.start;
            // Ignore reasons that lasted less than 1 % of the outage, such as a new leader learning of its election.
            let significant = outage
                .iter()
                .filter(|(from, to, _)| (to - from) * 100 >= unavailable_ns);
            let mut impact = Impact {
                time,
                unavailable_ns,
                ..Impact::default()
            };
            significant.for_each(|(.., reason)| impact.add_reason(&reason.to_string()));
            impacts.push(impact);
        }
        impacts.extend(timeline.leaders[1..].iter().map(|&(at, _)| Impact {
            time: at..at,
            ..Impact::default()
        }));
        impacts.sort_by_key(|impact| (impact.time.start, impact.wait_ns));
        impacts.dedup_by(|next, impact| {
            let is_close = next.time.start <= impact.time.end + EPISODE_GAP_NS;
            if is_close {
                impact.add(next);
            }
            is_close
        });
        let episode = |mut impact: Impact| {
            let first = timeline
                .leaders
                .partition_point(|(at, _)| *at < impact.time.start)
                .max(1)
                - 1;
            let leaders = timeline.leaders[first..]
                .iter()
                .take_while(|(at, _)| *at <= impact.time.end);
            let mut leaders: Vec<_> = leaders.map(|(_, leader)| *leader).collect();
            leaders.dedup();
            self.explain(&mut impact, leaders.len() > 1);
            Episode {
                partition: name.to_string(),
                leaders,
                impact,
            }
        };
        impacts.into_iter().map(episode).collect()
    }

    /// Adds a reason for a loss, and for a wait that is longer than the partition was unavailable.
    fn explain(&self, impact: &mut Impact, has_new_leader: bool) {
        let threshold = DELAY_THRESHOLD.as_nanos();
        let has_long_wait = impact.wait_ns > impact.unavailable_ns + threshold;
        let has_only_loss =
            !impact.lost.is_empty() && impact.wait_ns.max(impact.unavailable_ns) < threshold;
        if has_long_wait && has_new_leader {
            impact.add_reason("producer waited for the old leader");
        } else if has_only_loss
            || has_long_wait && impact.reasons.iter().all(|reason| reason == BUFFER_FULL)
        {
            let overlaps = |window: &Range<u64>| {
                window.start <= impact.time.end && impact.time.start <= window.end
            };
            let faults = self
                .faults
                .iter()
                .filter(|(_, windows)| windows.iter().any(overlaps));
            let faults: Vec<_> = faults
                .map(|(name, _)| format!("{DURING_FAULT}{name}"))
                .collect();
            let full = (self.full.iter()).find(|(_, time)| has_long_wait && overlaps(time));
            let full = full.map(|(reason, _)| reason.clone());
            // A full buffer or a brief election is an effect of the fault, so name only the fault.
            if has_only_loss && !faults.is_empty() {
                impact.reasons.clear();
            }
            impact.reasons.splice(0..0, full.into_iter().chain(faults));
            impact.reasons.extend(
                (has_long_wait && impact.reasons.is_empty()).then(|| "reason unknown".to_owned()),
            );
        }
    }
}
