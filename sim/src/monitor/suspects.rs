//! Whether a partition must survive a lost disk or a power loss.
//!
//! From Kafka 4.0 on, the controller notices every restart, and elects an *intact* replica if there is one.
//! That is a member of the ISR that has not stopped uncleanly. With ELR it can also have left an ISR that is
//! still below `min.insync.replicas` (KIP-966). This module does not read the controller's ELR, which may be wrong.

use super::{Monitor, Reporter};
use crate::event::Evidence;
use crate::protocol::ReplicaSet;
use crate::protocol::controller::kraft::RestartRule;
use crate::protocol::controller::{BrokerId, ControllerRules, PartitionIndex};
use crate::protocol::profile::Defect;

impl Monitor {
    /// Handles an unclean stop of a broker, or the registration that follows it.
    pub(super) fn set_unclean(
        &mut self,
        broker: BrokerId,
        is_unclean: bool,
        out: &mut Reporter<'_>,
    ) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            let record = &mut self.partitions[partition];
            match config.slot_of(broker) {
                Some(slot) if is_unclean => {
                    record.unclean.insert(slot);
                    self.update_intact(partition, self.partitions[partition].isr, out);
                }
                Some(slot) => record.unclean.remove(slot),
                None => {}
            }
        }
    }

    /// Updates the intact replicas for the controller's `isr`, and reports whether one is left.
    pub(super) fn update_intact(
        &mut self,
        partition: PartitionIndex,
        isr: ReplicaSet,
        out: &mut Reporter<'_>,
    ) {
        let profile = &out.config.profile;
        let ControllerRules::Kraft(rules) = profile.controller else {
            return;
        };
        let has_elr = rules.eligible_leader_replicas;
        // That switch breaks the rule, but the version still promises it.
        let is_broken = has_elr && profile.defects.contains(Defect::NoUncleanCheck);
        if rules.restart != RestartRule::ByPreviousEpoch && !is_broken {
            return;
        }
        let min_isr = self.min_insync_replicas(out.config, partition);
        let record = &mut self.partitions[partition];
        // A single member may have been elected as the last resort.
        if isr.len() > 1 {
            record.intact = record.intact.union(isr);
        }
        let keeps_former = has_elr && (isr.len() as u32) < min_isr;
        let eligible = if keeps_former {
            record.replicas.without(record.capped_elr)
        } else {
            isr
        };
        record.intact = record.intact.intersection(eligible).without(record.unclean);
        let exists = !record.intact.is_empty();
        if std::mem::replace(&mut record.has_intact, exists) != exists {
            out.emit(Evidence::IntactReplica { partition, exists });
        }
    }
}
