//! The facts of a finished run that the rules in `reasons.rs` read. Times are nanoseconds.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;
use std::ops::Range;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind::{
    Fenced, Paused, Registered, Resumed, ShutdownTimedOut, ShuttingDown, Started, Stopped, Unfenced,
};
use isrlab_sim::event::{BrokerChange, Cause, Change, PartitionIndex, QuorumState, Scope};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, Node, ProducerSpec};
use isrlab_sim::summary::{EndedWait, HwPause, RunSummary, WaitEnd};
use itertools::{Itertools, chain, izip};

use super::episode::{BrokerEvent, Impact, Reason};
use super::log::{ErrorBurst, RunLog};
use super::partition::{Occurrence, PartitionHistory};
use super::periods::Periods;

/// The facts of a run.
pub(super) struct RunFacts<'a> {
    pub log: &'a RunLog,
    pub spec: &'a ClusterSpec,
    pub summary: &'a RunSummary,
    /// The scenario's `outage.threshold`.
    pub threshold_ns: u64,
    /// The name and the occurrences of each fault.
    pub faults: Vec<(&'a String, Vec<Occurrence>)>,
    /// The events of each broker from its first failure on, in order of time.
    pub events: Vec<BrokerEvent>,
    /// The periods in which a running broker was fenced, with its id.
    pub fencings: Vec<(i32, Range<u64>)>,
    /// The start and the end of each period without an active controller, and why there was none.
    pub quorum_outages: Vec<((u64, u64), QuorumState)>,
    /// The periods in which a leader's ISR changes waited for an old controller, with the leader's id.
    pub old_controller_waits: Vec<(i32, Range<u64>)>,
    /// The topics with records that no follower can fetch.
    pub oversized_topics: BTreeSet<String>,
    /// The `min.insync.replicas` of each partition at time 0.
    first_min_isrs: Vec<u32>,
    /// See [`PartitionFacts::isr_changes`].
    isr_changes: HashMap<PartitionIndex, Vec<&'a (SimTime, Change)>>,
    stuck_isrs: HashMap<PartitionIndex, Vec<(SimTime, Cause)>>,
    bursts: HashMap<PartitionIndex, Vec<&'a ErrorBurst>>,
    /// The periods in which a leader had uncommitted records, and its high watermark stood still.
    stalls: HashMap<PartitionIndex, Periods>,
    /// The stalls of all partitions of a topic under one leader, by the topic's name and the leader's id.
    leader_stalls: HashMap<(&'a str, i32), Periods>,
}

/// Returns the periods of the pauses that have the same `key`.
fn stalls_by<K: Eq + Hash>(pauses: &[HwPause], key: impl Fn(&HwPause) -> K) -> HashMap<K, Periods> {
    let time = |pause: &HwPause| pause.time.start.as_nanos()..pause.time.end.as_nanos();
    let groups = pauses.iter().into_group_map_by(|pause| key(pause));
    groups
        .into_iter()
        .map(|(key, own)| (key, own.into_iter().map(time).collect()))
        .collect()
}

/// Returns the partition of a change that concerns an ISR or `min.insync.replicas`.
fn isr_partition(change: &Change) -> Option<PartitionIndex> {
    match change {
        Change::Isr(isr) => Some(isr.partition),
        Change::IsrProposed { partition, .. }
        | Change::IsrRefused { partition, .. }
        | Change::MinIsr { partition, .. } => Some(*partition),
        _ => None,
    }
}

impl<'a> RunFacts<'a> {
    pub(super) fn new(log: &'a RunLog, spec: &'a ClusterSpec, summary: &'a RunSummary) -> Self {
        let topic_and_leader = |pause: &HwPause| {
            let partition = &log.layout.partitions[pause.partition];
            (partition.topic.as_str(), partition.brokers[pause.slot])
        };
        let names = spec.faults.iter().map(|fault| &fault.name);
        let occurrences = log.occurrences(spec.faults.len(), summary.duration_ns);
        let isr_changes = log
            .changes
            .iter()
            .filter_map(|entry @ (_, change)| Some((isr_partition(change)?, entry)));
        let stuck_isrs = log
            .stuck_isrs
            .iter()
            .map(|&(at, partition, bug)| (partition, (at, bug)));
        let first_min_isrs = spec
            .partitions()
            .map(|partition| partition.min_isr(&spec.replication));

        RunFacts {
            log,
            spec,
            summary,
            threshold_ns: spec.outage_threshold.as_nanos(),
            faults: names.zip(occurrences).collect(),
            events: log.broker_events(),
            fencings: log.fencings_of_running_brokers(),
            quorum_outages: log.quorum_outages(u64::MAX),
            old_controller_waits: log.old_controller_waits(),
            oversized_topics: oversized_topics(spec, summary),
            first_min_isrs: first_min_isrs.collect(),
            isr_changes: isr_changes.into_group_map(),
            stuck_isrs: stuck_isrs.into_group_map(),
            bursts: log.bursts.iter().into_group_map_by(|burst| burst.partition),
            stalls: stalls_by(&summary.hw_pauses, |pause| pause.partition),
            leader_stalls: stalls_by(&summary.hw_pauses, topic_and_leader),
        }
    }

    /// Names the faults that overlap `time`, and whose scope `is_wanted`.
    pub(super) fn faults_during(
        &self,
        time: &Range<u64>,
        is_wanted: impl Fn(&Scope) -> bool,
    ) -> Vec<Reason> {
        let applies = |fault: &Occurrence| touches(time, fault.period) && is_wanted(&fault.scope);
        self.faults
            .iter()
            .filter(|(_, occurrences)| occurrences.iter().any(applies))
            .map(|&(name, _)| Reason::DuringFault(name.clone()))
            .collect()
    }

    /// Returns each occurrence of a fault that lets no message pass its links, with the name of that fault.
    pub(super) fn cuts(&self) -> impl Iterator<Item = (&str, &Occurrence)> {
        izip!(&self.spec.faults, &self.faults)
            .filter(
                |(fault, _)| matches!(fault.effect, FaultEffect::Links { how, .. } if how.is_cut()),
            )
            .flat_map(|(fault, (_, cuts))| cuts.iter().map(|cut| (fault.name.as_str(), cut)))
    }

    /// Returns the periods in which the broker with this id was stopped, paused or still starting.
    fn downtime(&self, id: i32) -> Periods {
        let broker = self.spec.brokers.iter().find(|broker| broker.id == id);
        let startup_ns = broker.map_or(0, |broker| broker.startup_time.likely_max().as_nanos());

        let mut periods = Vec::new();
        let mut down_since = None;
        for event in self.events.iter().filter(|event| event.broker == id) {
            let until_ns = match event.kind {
                Stopped | Paused => {
                    down_since.get_or_insert(event.at_ns);
                    continue;
                }
                Started => event.at_ns.saturating_add(startup_ns),
                Resumed => event.at_ns,
                _ => continue,
            };
            periods.extend(down_since.take().map(|since_ns| since_ns..until_ns));
        }
        periods.extend(down_since.map(|since_ns| since_ns..u64::MAX));
        periods.into_iter().collect()
    }
}

/// The facts of a run, as seen from one partition.
pub(super) struct PartitionFacts<'a> {
    pub run: &'a RunFacts<'a>,
    pub index: PartitionIndex,
    pub history: &'a PartitionHistory,
}

impl PartitionFacts<'_> {
    /// Returns the producers of the partition's topic.
    pub(super) fn producers(&self) -> impl Iterator<Item = &ProducerSpec> {
        let spec = self.run.spec;
        spec.producers
            .iter()
            .filter(|producer| spec.topics[producer.topic].name == self.topic())
    }

    pub(super) fn topic(&self) -> &str {
        &self.run.log.layout.partitions[self.index].topic
    }

    pub(super) fn brokers(&self) -> &[i32] {
        &self.run.log.layout.partitions[self.index].brokers
    }

    /// Returns the periods in which the broker in `slot` had no replica, was down, or was cut off.
    fn absence(&self, slot: usize) -> Periods {
        let id = self.brokers()[slot];
        let downtime = self.run.downtime(id);

        let changes = self.history.isr[slot].iter().copied();
        let unassigned = changes
            .chain([(u64::MAX, None)])
            .tuple_windows()
            .filter(|((_, is_in_isr), _)| is_in_isr.is_none())
            .map(|((from_ns, _), (until_ns, _))| from_ns..until_ns);

        let cuts = self.run.cuts();
        let cut_off = cuts
            .filter(|(_, cut)| cut.scope.affects_broker(id))
            .map(|(_, cut)| cut.start_ns()..cut.end_ns());

        chain!(downtime.iter().cloned(), unassigned, cut_off).collect()
    }

    /// Returns the parts of `time` in which fewer than `min.insync.replicas` replicas could have been in sync.
    pub(super) fn too_few_replicas(&self, time: &Range<u64>) -> Periods {
        let brokers = self.brokers();
        let absences = (0..brokers.len()).map(|slot| self.absence(slot).within(time));
        let absences = absences.collect_vec();
        let periods = || absences.iter().flat_map(Periods::iter);
        if periods().next().is_none() {
            return Periods::from(0..0);
        }

        // The periods of one broker do not overlap, so each period that contains a time is another broker.
        let spare = brokers.len().saturating_sub(self.min_isr_at(time.start));
        let absent_at = |at| periods().filter(|period| period.contains(&at)).count();
        let bounds = periods().flat_map(|period| [period.start, period.end]);
        let parts = bounds.sorted().tuple_windows();
        parts
            .filter(|&(start, _)| absent_at(start) > spare)
            .map(|(start, end)| start..end)
            .collect()
    }

    fn min_isr_at(&self, at_ns: u64) -> usize {
        let earlier = self
            .isr_changes()
            .take_while(|(at, _)| at.as_nanos() <= at_ns);
        let values = earlier.filter_map(|(_, change)| match *change {
            Change::MinIsr { value, .. } => Some(value),
            _ => None,
        });
        let initial = self.run.first_min_isrs.get(self.index.index()).copied();
        values.last().or(initial).unwrap_or(1) as usize
    }

    /// Returns the partition's proposed, refused and made ISR changes, and its changes of `min.insync.replicas`.
    pub(super) fn isr_changes(&self) -> impl Iterator<Item = &(SimTime, Change)> {
        let own = self.run.isr_changes.get(&self.index);
        own.into_iter().flatten().copied()
    }

    /// Returns each report that a bug keeps the leader from changing the ISR.
    pub(super) fn stuck_isrs(&self) -> &[(SimTime, Cause)] {
        self.run
            .stuck_isrs
            .get(&self.index)
            .map_or(&[], Vec::as_slice)
    }

    /// Returns whether writes to this partition do not need the node.
    pub(super) fn is_unrelated(&self, node: &Node) -> bool {
        match node {
            Node::Broker(id) => !self.brokers().contains(id),
            Node::Client(client) => !self.producers().any(|producer| producer.name == *client),
            Node::Controller | Node::Voter(_) => false,
        }
    }

    pub(super) fn is_affected_by(&self, scope: &Scope) -> bool {
        scope.affects_partition(self.index, |node: &Node| self.is_unrelated(node))
    }

    /// Returns the parts of `time` in which the partition had a stall.
    pub(super) fn stalls(&self, time: &Range<u64>) -> Periods {
        let stalls = self.run.stalls.get(&self.index);
        stalls.map(|stalls| stalls.within(time)).unwrap_or_default()
    }

    /// Returns the parts of `time` in which the leader at its start had a stall in any partition of the topic.
    /// A broker handles the requests of a connection one by one, so such a stall can delay all of them.
    pub(super) fn leader_stalls(&self, time: &Range<u64>) -> Periods {
        let (_, leader) = self.history.leadership_at(time.start);
        let stalls = leader.and_then(|id| self.run.leader_stalls.get(&(self.topic(), id)));
        stalls.map(|stalls| stalls.within(time)).unwrap_or_default()
    }

    /// Returns the bursts that touch `time`.
    pub(super) fn bursts(&self, time: &Range<u64>) -> impl Iterator<Item = &ErrorBurst> {
        let own = self.run.bursts.get(&self.index);
        own.into_iter()
            .flatten()
            .copied()
            .filter(|burst| touches(time, (burst.from.as_nanos(), burst.until.as_nanos())))
    }

    /// Returns whether the producer with this index waited at least half as long as the worst one.
    pub(super) fn has_waited(&self, producer: usize, impact: &Impact) -> bool {
        let found = self.run.summary.history.producers.get(producer);
        let Some(timeline) = found.and_then(|found| found.waits.in_partition(self.index)) else {
            return false;
        };
        timeline.listed().iter().any(|outage| {
            impact.time.contains(&outage.from.as_nanos())
                && outage.wait_max.as_nanos() >= impact.wait_ns / 2
        })
    }

    /// Returns the events that ended a wait in a producer during `time`, including its end.
    pub(super) fn wait_ends(&self, time: &Range<u64>) -> impl Iterator<Item = (u64, WaitEnd)> {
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
pub(super) fn touches(time: &Range<u64>, (from, until): (u64, u64)) -> bool {
    from <= time.end && time.start <= until
}

/// Returns the topics with records that no follower can fetch.
/// Returns none if a size limit may have kept those records out of the logs.
pub(crate) fn oversized_topics(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    (0..spec.topics.len())
        .filter(|&index| summary.too_large.is_empty() && spec.blocks_followers(index))
        .map(|index| &spec.topics[index])
        .filter(|topic| topic.partitions.iter().any(|own| own.replicas.len() > 1))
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

    /// Returns each period in which a broker was fenced although its process ran, with the broker's id.
    pub(crate) fn fencings_of_running_brokers(&self) -> Vec<(i32, Range<u64>)> {
        let mut events = self.broker_events();
        events.sort_by_key(|event| event.broker);

        let mut fencings = Vec::new();
        for own in events.chunk_by(|one, next| one.broker == next.broker) {
            for (index, event) in own.iter().enumerate() {
                let previous = own[..index].last();
                let next = own.get(index + 1);
                let was_running = previous.is_none_or(|previous| previous.kind == Unfenced);
                // A broker is also fenced at the end of its controlled shutdown.
                let stays = next.is_none_or(|next| matches!(next.kind, Registered | Unfenced));
                if event.kind == Fenced && was_running && stays {
                    let until_ns = next.map_or(u64::MAX, |next| next.at_ns);
                    fencings.push((event.broker, event.at_ns..until_ns));
                }
            }
        }
        fencings
    }

    /// Returns the periods in which a leader's ISR changes waited for an old controller, with the leader's id.
    fn old_controller_waits(&self) -> Vec<(i32, Range<u64>)> {
        let mut open = BTreeMap::new();
        let mut periods = Vec::new();
        for (at, change) in &self.changes {
            let Change::OldController { broker, waits, .. } = *change else {
                continue;
            };
            if waits {
                open.insert(broker, at.as_nanos());
            } else if let Some(from_ns) = open.remove(&broker) {
                periods.push((broker, from_ns..at.as_nanos()));
            }
        }
        let unfinished = open.into_iter();
        periods.extend(unfinished.map(|(broker, from_ns)| (broker, from_ns..u64::MAX)));
        periods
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
