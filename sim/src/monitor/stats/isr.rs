//! Counts the ISR changes, and follows the replicas that have left an ISR.

use super::REJOIN_TIME;
use crate::engine::SimTime;
use crate::event::IsrAuthor;
use crate::monitor::tracker::IsrUpdate;
use crate::summary::RunSummary;
use isrlab_protocol::node::REPLICAS_MAX;
use isrlab_protocol::{ReplicaSet, ReplicaSlot};

/// The replicas that have left the ISR of one partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Departures {
    /// The partition's current replicas. Only those are expected back.
    pub assigned: ReplicaSet,
    /// Replicas that have left the ISR and have not come back.
    removed: ReplicaSet,
    /// By slot: when that replica last left the ISR.
    removed_at: [SimTime; REPLICAS_MAX],
}

impl Departures {
    pub(super) fn new(assigned: ReplicaSet) -> Self {
        Departures {
            assigned,
            ..Departures::default()
        }
    }

    pub(super) fn count(&mut self, update: IsrUpdate, totals: &mut RunSummary, now: SimTime) {
        totals.last_isr_change = Some(now);

        let joined = update.new_isr.without(update.old_isr);
        let left = update.old_isr.without(update.new_isr);
        totals.flaps += joined.intersection(self.removed).len() as u64;
        self.removed = self.removed.union(left).without(joined);

        // Kafka's meters count only the changes that leaders request. So an elected leader does not expand its ISR.
        if update.by == IsrAuthor::Leader {
            totals.isr_expands += joined.len() as u64;
            totals.isr_shrinks_by_leader += u64::from(!left.is_empty());
        }

        totals.isr_shrinks += left.len() as u64;
        for slot in left.iter() {
            totals.first_shrink.get_or_insert(now);
            self.removed_at[slot] = now;
        }
    }

    /// Handles a replica that a reassignment has deleted. It is not expected back in the ISR.
    pub(super) fn forget(&mut self, slot: ReplicaSlot) {
        self.removed.remove(slot);
    }

    /// Counts the assigned replicas that have left the ISR, and are not back at the `end` of the run.
    pub(super) fn add_open(&self, totals: &mut RunSummary, end: SimTime) {
        for slot in self.removed.intersection(self.assigned).iter() {
            if end - self.removed_at[slot] < REJOIN_TIME {
                totals.replicas_left_at_end += 1;
            } else {
                totals.replicas_stayed_out += 1;
            }
        }
    }
}
