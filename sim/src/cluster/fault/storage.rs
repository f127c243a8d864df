//! Lost checkpoints, and the one part of tiered storage that is simulated: where a local log starts.

use crate::cluster::Cluster;
use crate::cluster::node::replica::UNKNOWN_EPOCH;
use crate::cluster::spec::PartitionRef;
use crate::protocol::profile::Defect;
use crate::protocol::{Offset, ReplicaSlot};

impl Cluster {
    /// Moves the start of each local log to its checkpoint. Returns whether any of them moved.
    pub(super) fn offload_records(&mut self, partition: PartitionRef) -> bool {
        let partition = self.partition_index(partition);
        let mut moved = false;
        for slot in 0..self.replicas_of(partition).len() {
            let replica = self.replica(partition, slot);
            let start = replica.checkpoint.min(self.log_of(partition, slot).high_watermark);
            let serves = self.brokers[replica.broker as usize].serves;
            let starts = &mut self.partitions[partition].local_start_offsets;
            starts.resize(self.replicas_each, 0);
            if serves && start > starts[slot] {
                (starts[slot], moved) = (start, true);
            }
        }
        moved
    }

    /// Returns whether any checkpoint was above 0.
    pub(super) fn delete_checkpoints(&mut self, broker: u32) -> bool {
        let mut deleted = false;
        for &index in &self.brokers[broker as usize].replicas {
            let replica = &mut self.replicas[index as usize];
            deleted |= std::mem::take(&mut replica.checkpoint) > 0;
            // A process reads the checkpoint when it gets its first role.
            if replica.leader_epoch == UNKNOWN_EPOCH {
                replica.log.high_watermark = 0;
            }
        }
        deleted
    }

    /// A log that is cut below its local start begins again at `end`.
    pub(crate) fn limit_local_start(&mut self, partition: usize, slot: ReplicaSlot, end: Offset) {
        if let Some(start) = self.partitions[partition].local_start_offsets.get_mut(slot) {
            *start = end.min(*start);
        }
    }

    /// Whether a new leader fails because its high watermark is not in its local log (KAFKA-16452).
    pub(crate) fn fails_to_lead(&self, partition: usize, slot: ReplicaSlot) -> bool {
        let books = &self.partitions[partition];
        let high_watermark = self.log_of(partition, slot).high_watermark.max(books.log_start_offset);
        self.spec.profile.defects.contains(Defect::Kafka16452)
            && books.local_start_offsets.get(slot).is_some_and(|&start| high_watermark < start)
    }
}
