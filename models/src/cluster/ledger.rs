//! The facts about the past that the properties need.

use isrlab_sim::protocol::ReplicaSet;
use isrlab_sim::protocol::properties::partition::{PartitionView, RecordId};
use smallvec::SmallVec;

use super::bounds::Fault;
use super::nodes::Nodes;
use super::step::Step;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Record {
    pub id: RecordId,
    pub is_acknowledged: bool,
    /// It has been below the high watermark of a serving leader, so a consumer may have read it.
    pub is_committed: bool,
    /// The lowest `min.insync.replicas` since it was written.
    copies: u8,
    /// The brokers that lost it with their disks.
    destroyed: ReplicaSet,
}

impl Record {
    /// Whether Kafka must keep it: faults have destroyed fewer than `min.insync.replicas` copies.
    pub(crate) fn is_guaranteed(&self) -> bool {
        self.destroyed.len() < self.copies.into()
    }
}

/// The facts about a run that no node stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Ledger {
    /// In the order of their appends.
    pub records: SmallVec<[Record; 2]>,
    /// The controller's `min.insync.replicas`.
    pub min_isr: u8,
    pub crashed: ReplicaSet,
    /// An operator has changed the replicas or `min.insync.replicas`.
    pub is_reconfigured: bool,
}

impl Ledger {
    pub(crate) fn new(min_isr: u8) -> Self {
        Ledger {
            min_isr,
            ..Ledger::default()
        }
    }

    /// `min_isr` is the leader's value, which may be stale.
    pub(crate) fn append(&mut self, id: RecordId, min_isr: u8) {
        self.records.push(Record {
            id,
            is_acknowledged: false,
            is_committed: false,
            copies: min_isr.min(self.min_isr),
            destroyed: ReplicaSet::EMPTY,
        });
    }

    pub(crate) fn before_step(&mut self, step: Step, nodes: &Nodes) {
        self.is_reconfigured |= matches!(
            step.fault(),
            Some(Fault::Reassignment | Fault::MinIsrChange)
        );
        match step {
            Step::MinIsr(value) => {
                self.min_isr = value;
                self.records
                    .iter_mut()
                    .for_each(|it| it.copies = it.copies.min(value));
            }
            Step::Crash(id) => self.crashed.insert(id.index()),
            Step::LoseDisk(id) => {
                self.crashed.insert(id.index());
                let (view, partition) = (nodes.view(), nodes.partition());
                // A partition with fewer replicas than `min.insync.replicas` promises fewer copies.
                let replicas = (partition.replicas.len() - partition.adding.len()) as u8;
                for record in self
                    .records
                    .iter_mut()
                    .filter(|it| view.has(id.index(), it.id))
                {
                    record.destroyed.insert(id.index());
                    record.copies = record.copies.min(replicas);
                }
            }
            _ => {}
        }
    }

    /// After an allowed loss, a new record can take an offset that another replica still has.
    pub(crate) fn logs_must_agree(&self) -> bool {
        self.records.len() > 1 && self.records.iter().all(Record::is_guaranteed)
    }

    pub(crate) fn guaranteed(&self) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(|it| it.is_guaranteed())
    }

    pub(crate) fn note_commits(&mut self, view: &PartitionView<'_>) {
        for record in &mut self.records {
            let (term, offset) = record.id;
            let is_readable = || {
                view.readable()
                    .any(|(log, end)| view.history.contains(log, end, term, offset))
            };
            record.is_committed = record.is_committed || record.is_acknowledged || is_readable();
        }
    }
}
