//! The largest lags of followers and consumers, from copies of all logs.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::{Offset, StintId};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Change, Event, Evidence, Interest, Observer, PartitionIndex, RecordEvent};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, PartitionAction};
use isrlab_sim::summary::RunSummary;
use proptest::prelude::*;

#[derive(Default)]
struct Partition {
    replicas: BTreeSet<i32>,
    /// By broker: the stint of each record, as an index into [`NaiveLags::stints`].
    logs: BTreeMap<i32, Vec<usize>>,
    high_watermarks: BTreeMap<i32, Offset>,
    /// The broker that began the highest epoch.
    leader: i32,
    epoch: i32,
    /// Its high watermark when it resigned.
    final_high_watermark: Option<Offset>,
    /// Its log at that time.
    final_log: Option<Vec<usize>>,
    /// By consumer: the end of its latest read.
    positions: BTreeMap<u32, Offset>,
    /// No leader has deleted a record at or above this offset.
    deleted: Offset,
    is_reassigning: bool,
    /// By broker: its largest lag during a reassignment. The events do not show when a removed replica stops being
    /// one, so its entry is dropped when the reassignment ends.
    lags_while_reassigning: BTreeMap<i32, Offset>,
    has_changed: bool,
}

impl Partition {
    fn high_watermark(&self) -> Offset {
        let own = self.high_watermarks.get(&self.leader).copied();
        self.final_high_watermark.or(own).unwrap_or(0)
    }

    fn follower_lag(&self, broker: i32) -> Offset {
        let log = |broker| self.logs.get(&broker).map_or(&[][..], |records| records);
        let leader = self.final_log.as_deref().unwrap_or(log(self.leader));
        let follower = log(broker);
        let shared = if broker == self.leader {
            leader.len()
        } else if leader.starts_with(follower) {
            follower.len()
        } else {
            let pairs = follower.iter().zip(leader);
            pairs
                .take_while(|(copy, original)| copy == original)
                .count()
        };
        leader.len() as Offset - (shared as Offset).max(self.deleted)
    }

    fn consumer_lag(&self) -> Offset {
        let slowest = self.positions.values().min();
        slowest.map_or(0, |&position| {
            self.high_watermark() - position.max(self.deleted)
        })
    }
}

pub(crate) struct NaiveLags {
    partitions: Vec<Partition>,
    stints: Vec<StintId>,
    faults: Vec<FaultEffect>,
    has_reassignment: bool,
    end_of_load: SimTime,
    follower_max: Offset,
    consumer_max: Offset,
}

impl NaiveLags {
    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let mut partitions = Vec::new();
        for (index, topic) in spec.topics.iter().enumerate() {
            let consumers = (0..)
                .zip(&spec.consumers)
                .filter(|consumer| consumer.1.topic == index);
            partitions.extend(topic.partitions.iter().map(|partition| Partition {
                replicas: partition.replicas.iter().copied().collect(),
                leader: partition.replicas[0],
                positions: consumers.clone().map(|consumer| (consumer.0, 0)).collect(),
                ..Partition::default()
            }));
        }
        NaiveLags {
            partitions,
            stints: Vec::new(),
            faults: spec
                .faults
                .iter()
                .map(|fault| fault.effect.clone())
                .collect(),
            has_reassignment: false,
            end_of_load: spec.end_of_load(),
            follower_max: 0,
            consumer_max: 0,
        }
    }

    /// Returns whether the lags had to be equal. The events show neither each replica's log start offset,
    /// nor when a replica is added or removed, or a consumer moves back. Then they give only lower bounds.
    pub(crate) fn compare(mut self, found: &RunSummary) -> Result<bool, TestCaseError> {
        self.measure();
        let follower_max = self
            .partitions
            .iter()
            .flat_map(|partition| partition.lags_while_reassigning.values().copied())
            .fold(self.follower_max, Ord::max);

        let is_whole = self
            .partitions
            .iter()
            .all(|partition| partition.deleted == 0);
        let only_advances = is_whole && found.consumers.rewinds == 0;
        for (who, lag, naive, is_exact) in [
            (
                "follower",
                found.lag_messages_max,
                follower_max,
                is_whole && !self.has_reassignment,
            ),
            (
                "consumer",
                found.consumers.lag_max,
                self.consumer_max,
                only_advances,
            ),
        ] {
            prop_assert!(
                lag == naive || lag > naive && !is_exact,
                "the {who} lag is {lag}, but {naive} in the trace"
            );
        }
        Ok(only_advances && !self.has_reassignment)
    }

    fn measure(&mut self) {
        for partition in self
            .partitions
            .iter_mut()
            .filter(|partition| partition.has_changed)
        {
            partition.has_changed = false;
            for &broker in &partition.replicas {
                let lag = partition.follower_lag(broker);
                let largest = if partition.is_reassigning {
                    partition.lags_while_reassigning.entry(broker).or_default()
                } else {
                    &mut self.follower_max
                };
                *largest = lag.max(*largest);
            }
            self.consumer_max = self.consumer_max.max(partition.consumer_lag());
        }
    }

    fn partition(&mut self, index: PartitionIndex) -> &mut Partition {
        self.partitions[index].has_changed = true;
        &mut self.partitions[index]
    }

    fn log(&mut self, partition: PartitionIndex, broker: i32) -> &mut Vec<usize> {
        self.partition(partition).logs.entry(broker).or_default()
    }

    fn on_record(&mut self, event: RecordEvent) {
        match event {
            RecordEvent::Appended { replica, span, .. }
            | RecordEvent::Replicated { replica, span } => {
                if !self.stints.contains(&span.stint) {
                    self.stints.push(span.stint);
                }
                let stint = self
                    .stints
                    .iter()
                    .position(|&known| known == span.stint)
                    .unwrap();
                self.log(replica.partition, replica.broker)
                    .resize(span.end as usize, stint);
            }
            RecordEvent::HighWatermark {
                replica, offset, ..
            } => {
                self.partition(replica.partition)
                    .high_watermarks
                    .insert(replica.broker, offset);
            }
            RecordEvent::Read {
                consumer,
                partition,
                span,
            } => {
                let positions = &mut self.partition(partition).positions;
                positions
                    .entry(consumer)
                    .and_modify(|position| *position = span.end);
            }
            RecordEvent::Expired { partition, span } => {
                let partition = self.partition(partition);
                partition.deleted = partition.deleted.max(span.end);
            }
            _ => {}
        }
    }

    fn on_change(&mut self, change: &Change) {
        match change {
            Change::Truncation(truncation) => self
                .log(truncation.partition, truncation.broker)
                .truncate(truncation.to as usize),
            &Change::LogDeleted {
                partition, broker, ..
            } => {
                self.log(partition, broker).clear();
                self.partition(partition).high_watermarks.remove(&broker);
            }
            Change::Reassigned {
                partition,
                added,
                removed,
            } => {
                let replicas = &mut self.partition(*partition).replicas;
                replicas.extend(added.iter());
                replicas.retain(|broker| !removed.contains(broker));
            }
            &Change::FaultStarted { fault, .. }
                if matches!(
                    self.faults[fault],
                    FaultEffect::Partition(_, PartitionAction::DeleteRecords)
                ) =>
            {
                for partition in &mut self.partitions {
                    partition.deleted = partition
                        .high_watermarks
                        .values()
                        .copied()
                        .fold(partition.deleted, Ord::max);
                }
            }
            Change::Role(role) => {
                let partition = self.partition(role.partition);
                if role.leads && role.leader_epoch >= partition.epoch {
                    (
                        partition.leader,
                        partition.epoch,
                        partition.final_high_watermark,
                    ) = (role.broker, role.leader_epoch, None);
                    partition.final_log = None;
                } else if !role.leads && role.broker == partition.leader {
                    partition.final_high_watermark = Some(partition.high_watermark());
                    partition.final_log = Some(
                        partition
                            .logs
                            .get(&partition.leader)
                            .cloned()
                            .unwrap_or_default(),
                    );
                }
            }
            _ => {}
        }
    }
}

impl Observer for NaiveLags {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            scheduler: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        // A reassignment can end after the load, although it removed its replicas before.
        if let Event::Change(Change::Reassigned {
            partition, removed, ..
        }) = event
        {
            let lags = &mut self.partitions[*partition].lags_while_reassigning;
            lags.retain(|broker, _| !removed.contains(broker));
        }

        match event {
            _ if at > self.end_of_load => {}
            Event::Scheduled { .. } => self.measure(),
            Event::Record(event) => self.on_record(*event),
            Event::Evidence(Evidence::StatusChanged {
                partition, status, ..
            }) => {
                let is_reassigning = status.reassignment_backlog.is_some();
                self.partitions[*partition].is_reassigning = is_reassigning;
                self.has_reassignment |= is_reassigning;
            }
            Event::Change(change) => self.on_change(change),
            _ => {}
        }
    }
}
