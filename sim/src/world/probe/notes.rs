//! Remembers the facts of a run that no node stores, from its events.

use crate::engine::{SimDuration, SimTime};
use crate::event::{
    Batch, BrokerChangeKind, Cause, Change, Event, Evidence, IsrChange, LeaderChange, Observer,
    PartitionIndex, QuorumState, RecordEvent, Scope, Stream,
};
use crate::hardware::network::ActiveFault;
use crate::spec::{FaultEffect, Node};
use crate::suspects::{Clue, suspected_cause};
use crate::world::Cluster;
use isrlab_protocol::ProduceError;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::profile::Defect;
use std::collections::{BTreeMap, BTreeSet};

/// A broker that loses its controller within this time after a fault has stopped it does so because of that fault.
const SHUTDOWN_TIME: SimDuration = SimDuration::from_secs(10);

/// The latest occurrence of a fault.
#[derive(Clone)]
pub(super) struct Occurrence {
    pub scope: Scope,
    pub start: SimTime,
    /// [`SimTime::MAX`] while it lasts.
    pub end: SimTime,
}

/// An event that can end a span.
#[derive(Clone)]
pub(super) enum Ending {
    FaultEnded(usize),
    Election(LeaderChange),
    Isr(IsrChange),
    /// An [`Evidence::TimedOut`].
    TimedOut(Evidence),
    AttemptFailed(Stream, ProduceError),
}

/// The facts about one partition.
#[derive(Clone, Default)]
pub(super) struct PartitionNotes {
    /// The leader in the controller's latest decision that has taken effect.
    pub leader: Option<i32>,
    /// When an ISR change was last refused, unless the ISR or the leader has changed since.
    pub refused_at: Option<SimTime>,
    /// The bug that has stalled the partition under this leader.
    pub stalled_by: Option<Cause>,
    /// When a follower last copied records, or the high watermark last rose.
    pub progress_at: SimTime,
}

/// The outcomes of the attempts of a stream's oldest failing batch. A leader can accept later batches meanwhile.
#[derive(Clone, Copy)]
pub(super) struct Failures {
    /// The number of its first record.
    first: u64,
    pub error: ProduceError,
    /// Whether the attempt before had the same error.
    pub is_repeated: bool,
}

#[derive(Clone, Default)]
pub(super) struct Notes {
    /// Whether an event since the last reading is likely to have changed a cause.
    pub is_notable: bool,
    /// The partitions with such an event that concerns no other partition.
    pub notable_partitions: BTreeSet<PartitionIndex>,
    /// The events since the last reading that can end a span.
    pub endings: Vec<Ending>,
    pub partitions: Vec<PartitionNotes>,
    /// By the index of the fault.
    pub occurrences: BTreeMap<usize, Occurrence>,
    /// The latest occurrence of each fault of links, by its name.
    pub link_faults: BTreeMap<String, ActiveFault>,
    /// The index of the fault that last stopped each broker.
    pub stopped_by: BTreeMap<i32, usize>,
    /// Why no voter or host is the active controller, and the index of the fault behind that.
    pub lost_controller: Option<(QuorumState, Option<usize>)>,
    /// The leaders whose ISR changes wait for an old controller.
    pub awaiting_old_controller: BTreeSet<i32>,
    /// The brokers whose registration the controller has refused since their start.
    pub unregistered: BTreeSet<i32>,
    pub failures: BTreeMap<Stream, Failures>,
    /// The number after the last record of each stream that its producer has given up.
    failed_until: BTreeMap<Stream, u64>,
    /// The streams of which a leader has appended a batch without its predecessors (KAFKA-14359).
    pub unchecked: BTreeSet<Stream>,
    /// When each producer last got an acknowledgement, and each consumer records.
    pub acknowledged_at: Vec<SimTime>,
    pub read_at: Vec<SimTime>,
    /// When the controller last heard from each broker, as of the last reading.
    pub contacts: Vec<SimTime>,
    /// The indices of the faults that can stop brokers.
    stopping_faults: BTreeSet<usize>,
    has_new_fault: bool,
}

impl Notes {
    pub(super) fn new(cluster: &Cluster) -> Self {
        let spec = &cluster.spec;
        let partition = |index: PartitionIndex| {
            let leader = cluster
                .controller
                .state()
                .partition(index)
                .and_then(|state| state.leader);
            PartitionNotes {
                leader: leader.map(|broker| spec.brokers[broker].id),
                ..PartitionNotes::default()
            }
        };
        let stops = |effect: &FaultEffect| {
            effect.stop().is_some() || matches!(effect, FaultEffect::Restarts(..))
        };
        let faults = 0..spec.faults.len();

        Notes {
            partitions: (0..cluster.config.partitions.len() as u32)
                .map(PartitionIndex)
                .map(partition)
                .collect(),
            acknowledged_at: vec![SimTime::ZERO; spec.producers.len()],
            read_at: vec![SimTime::ZERO; spec.consumers.len()],
            contacts: vec![SimTime::ZERO; spec.brokers.len()],
            stopping_faults: faults
                .filter(|&index| stops(&spec.faults[index].effect))
                .collect(),
            ..Notes::default()
        }
    }

    /// Copies the faults that the network has just started. It forgets them when they end.
    pub(super) fn after_step(&mut self, cluster: &Cluster) {
        if std::mem::take(&mut self.has_new_fault) {
            let active = cluster.environment.network.active_faults().iter();
            self.link_faults
                .extend(active.map(|fault| (fault.name.clone(), fault.clone())));
        }
    }

    pub(super) fn after_reading(&mut self, cluster: &Cluster) {
        self.is_notable = false;
        self.notable_partitions.clear();
        self.endings.clear();

        // A fencing can erase the time of the last contact.
        for (broker, contact) in (0..).map(BrokerIndex).zip(&mut self.contacts) {
            if let Some(at) = cluster.controller.state().last_contact_ms(broker) {
                *contact = SimTime::ZERO + at.to_duration();
            }
        }
    }

    /// Returns the index of the fault that began last, among those that `is_wanted` selects.
    pub(super) fn latest(&self, is_wanted: impl Fn(usize, &Occurrence) -> bool) -> Option<usize> {
        let wanted = self
            .occurrences
            .iter()
            .filter(|&(&fault, occurrence)| is_wanted(fault, occurrence));
        wanted
            .max_by_key(|(_, occurrence)| occurrence.start)
            .map(|(&fault, _)| fault)
    }

    /// Returns the bug behind a stream's sequence errors, if the run showed one.
    pub(super) fn sequence_bug(&self, stream: Stream) -> Option<Cause> {
        let unchecked = self
            .unchecked
            .contains(&stream)
            .then_some(Cause::Defect(Defect::Kafka14359));
        let missed_gap = suspected_cause(Clue::MissedSequenceGap);
        unchecked.or(self.partitions[stream.partition]
            .stalled_by
            .filter(|&bug| bug == missed_gap))
    }

    fn on_change(&mut self, at: SimTime, change: &Change) {
        self.is_notable = true;
        match change {
            Change::Election(election) => {
                self.partitions[election.partition] = PartitionNotes {
                    leader: election.to,
                    progress_at: at,
                    ..PartitionNotes::default()
                };
                self.endings.push(Ending::Election(*election));
            }
            Change::Isr(change) => {
                self.partitions[change.partition].refused_at = None;
                self.endings.push(Ending::Isr(change.clone()));
            }
            Change::IsrRefused { partition, .. } => {
                self.partitions[*partition].refused_at = Some(at)
            }

            Change::FaultStarted { fault, scope, .. } => {
                let (scope, start, end) = (scope.clone(), at, SimTime::MAX);
                self.occurrences
                    .insert(*fault, Occurrence { scope, start, end });
                self.has_new_fault = true;
            }
            Change::FaultEnded { fault } => {
                self.occurrences
                    .entry(*fault)
                    .and_modify(|occurrence| occurrence.end = at);
                self.endings.push(Ending::FaultEnded(*fault));
            }
            Change::Broker(change) => match change.kind {
                // The broker stops for a reason of its own.
                BrokerChangeKind::Halted | BrokerChangeKind::RaftFailed => {
                    _ = self.stopped_by.remove(&change.broker)
                }
                // An active fault has made it unresponsive, or else it still recovers from the one that stopped it.
                BrokerChangeKind::KilledByProbe => {
                    let fault = self.latest(|_, occurrence| {
                        occurrence.end == SimTime::MAX
                            && occurrence.scope.affects_broker(change.broker)
                    });
                    self.stopped_by
                        .extend(fault.map(|fault| (change.broker, fault)));
                }
                BrokerChangeKind::RegistrationRefused => {
                    _ = self.unregistered.insert(change.broker)
                }
                BrokerChangeKind::Started | BrokerChangeKind::Registered => {
                    _ = self.unregistered.remove(&change.broker)
                }
                _ => {}
            },

            Change::Controller {
                state: QuorumState::Active,
                ..
            } => self.lost_controller = None,
            Change::Controller { state, voter } => {
                // A shutdown takes the controller away some time after its fault began.
                let is_voter = |id: i32| Node::Broker(id).to_string() == *voter;
                let stop = self.stopped_by.iter().find(|&(&id, &fault)| {
                    is_voter(id) && at - self.occurrences[&fault].start < SHUTDOWN_TIME
                });
                let earlier = self.lost_controller.and_then(|(_, fault)| fault);
                let fault = self.latest(|_, occurrence| occurrence.start == at);
                self.lost_controller =
                    Some((*state, fault.or(earlier).or(stop.map(|(_, &fault)| fault))));
            }
            Change::OldController {
                broker,
                waits: true,
                ..
            } => {
                self.awaiting_old_controller.insert(*broker);
            }
            Change::OldController { broker, .. } => {
                self.awaiting_old_controller.remove(broker);
            }
            _ => {}
        }
    }

    /// Whether no older batch of its stream is still failing.
    fn is_oldest(&self, batch: Batch) -> bool {
        let failed_until = self.failed_until.get(&batch.stream).copied().unwrap_or(0);
        let failures = self.failures.get(&batch.stream);
        failures.is_none_or(|older| !(failed_until..batch.first).contains(&older.first))
    }

    fn on_record(&mut self, at: SimTime, record: &RecordEvent) {
        match *record {
            RecordEvent::AttemptFailed {
                batch,
                error: Some(error),
                ..
            } => {
                if self.is_oldest(batch) {
                    let previous = self.failures.get(&batch.stream);
                    let is_repeated = previous.is_some_and(|previous| previous.error == error);
                    let first = batch.first;
                    self.failures.insert(
                        batch.stream,
                        Failures {
                            first,
                            error,
                            is_repeated,
                        },
                    );
                }
                self.endings
                    .push(Ending::AttemptFailed(batch.stream, error));
                self.notable_partitions.insert(batch.stream.partition);
            }
            RecordEvent::Acknowledged { batch, .. } => {
                if self.is_oldest(batch) {
                    self.failures.remove(&batch.stream);
                }
                self.acknowledged_at[batch.stream.producer as usize] = at;
            }
            RecordEvent::Failed { batch, .. } => {
                let end = self.failed_until.entry(batch.stream).or_default();
                *end = batch.numbers().end.max(*end);
            }
            RecordEvent::Read { consumer, .. } => self.read_at[consumer as usize] = at,
            RecordEvent::Replicated { replica, .. } => {
                self.partitions[replica.partition].progress_at = at
            }
            RecordEvent::HighWatermark {
                replica,
                from,
                offset,
                ..
            } if from != Some(offset) => {
                self.partitions[replica.partition].progress_at = at;
            }
            _ => {}
        }
    }

    fn on_evidence(&mut self, evidence: &Evidence) {
        match *evidence {
            Evidence::TimedOut { partition, .. } => {
                self.endings.push(Ending::TimedOut(*evidence));
                self.notable_partitions.insert(partition);
            }
            Evidence::StoppedByFault { broker } => {
                let fault = self.latest(|fault, occurrence| {
                    self.stopping_faults.contains(&fault)
                        && occurrence.end == SimTime::MAX
                        && occurrence.scope.affects_broker(broker)
                });
                self.stopped_by.extend(fault.map(|fault| (broker, fault)));
            }
            Evidence::Stalled { partition, cause } => {
                self.partitions[partition].stalled_by = Some(cause)
            }
            Evidence::SequenceUnchecked { batch } => {
                self.unchecked.insert(batch.stream);
            }
            _ => {}
        }
    }
}

impl Observer for Notes {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(change) => self.on_change(at, change),
            Event::Record(record) => self.on_record(at, record),
            Event::Evidence(evidence) => self.on_evidence(evidence),
            _ => {}
        }
    }
}
