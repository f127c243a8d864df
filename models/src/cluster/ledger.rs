//! The facts about the past that the properties need, such as which records were acknowledged.
//!
//! A record is *guaranteed* while Kafka's settings promise to keep it. With `min.insync.replicas` 2, it is still
//! guaranteed after one disk has lost it. After a second disk has lost it, its loss is *allowed*.

use isrlab_protocol::ReplicaSet;
use isrlab_protocol::properties::partition::{PartitionView, RecordId};
use smallvec::SmallVec;

use super::bounds::BoundedFault;
use super::nodes::Nodes;
use super::step::ClusterStep;

/// The history of a record that a leader has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LedgerRecord {
    pub id: RecordId,
    pub is_acknowledged: bool,
    /// The record has been below the high watermark of a serving leader, so a consumer may have read it.
    pub is_committed: bool,
    /// The copies that Kafka promises: the lowest `min.insync.replicas` since the record was written.
    copies: u8,
    /// The brokers that lost it with their disks.
    destroyed: ReplicaSet,
}

impl LedgerRecord {
    /// Whether Kafka must keep it: faults have destroyed fewer than `min.insync.replicas` copies.
    pub(crate) fn is_guaranteed(&self) -> bool {
        self.destroyed.len() < self.copies.into()
    }
}

/// The facts about a run that no node stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Ledger {
    /// All records, in the order of their appends.
    pub records: SmallVec<[LedgerRecord; 2]>,
    /// The controller's `min.insync.replicas`.
    pub min_isr: u8,
    /// The brokers that have ever crashed, with or without their disks.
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

    /// Notes a new record. `min_isr` is the leader's value, which may be stale.
    pub(crate) fn append(&mut self, id: RecordId, min_isr: u8) {
        self.records.push(LedgerRecord {
            id,
            is_acknowledged: false,
            is_committed: false,
            copies: min_isr.min(self.min_isr),
            destroyed: ReplicaSet::EMPTY,
        });
    }

    /// Notes how a step changes Kafka's promises. `nodes` must still have the logs from before the step.
    pub(crate) fn before_step(&mut self, step: ClusterStep, nodes: &Nodes) {
        self.is_reconfigured |= matches!(
            step.fault(),
            Some(BoundedFault::Reassignment | BoundedFault::MinIsrChange)
        );

        match step {
            ClusterStep::MinIsr(value) => {
                self.min_isr = value;
                for record in &mut self.records {
                    record.copies = record.copies.min(value);
                }
            }
            ClusterStep::Crash(id) => self.crashed.insert(id.index()),
            ClusterStep::LoseDisk(id) => {
                self.crashed.insert(id.index());
                self.note_disk_loss(id.index(), nodes);
            }
            _ => {}
        }
    }

    /// Counts a destroyed copy of each record in the log of the broker with this index.
    fn note_disk_loss(&mut self, broker: usize, nodes: &Nodes) {
        let view = nodes.view();
        let partition = nodes.partition();

        // A partition with fewer replicas than `min.insync.replicas` promises fewer copies.
        let replicas = (partition.replicas.len() - partition.adding.len()) as u8;
        for record in &mut self.records {
            if view.has(broker, record.id) {
                record.destroyed.insert(broker);
                record.copies = record.copies.min(replicas);
            }
        }
    }

    /// Whether logs can differ, and must not. After an allowed loss they may, because a new record can take an
    /// offset that another replica still has.
    pub(crate) fn logs_must_agree(&self) -> bool {
        self.records.len() > 1 && self.records.iter().all(LedgerRecord::is_guaranteed)
    }

    pub(crate) fn guaranteed(&self) -> impl Iterator<Item = &LedgerRecord> {
        self.records.iter().filter(|record| record.is_guaranteed())
    }

    /// Marks the records that are acknowledged or readable now as committed, for the rest of the run.
    pub(crate) fn note_commits(&mut self, view: &PartitionView<'_>) {
        for record in &mut self.records {
            let (stint, offset) = record.id;
            let is_readable = || {
                view.readable()
                    .any(|(log, end)| view.history.contains(log, end, stint, offset))
            };
            record.is_committed = record.is_committed || record.is_acknowledged || is_readable();
        }
    }
}
