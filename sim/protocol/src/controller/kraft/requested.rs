//! Checks `reassigned-to-target`: a reassignment ends with the replicas that were last requested, its *target*.
//! A cancellation makes the original replicas the target (KIP-455).
//!
//! With KRaft, a cancellation may also keep a replica that one request has added and a later request has dropped.
//! KRaft lists such a replica as a removed one, just like an original replica. Kafka's own
//! `ReplicationControlManagerTest` requires that.
//!
//! The expected replicas come from the operator's requests alone. The controller's lists of added and removed replicas
//! only say when a reassignment has ended. The ZooKeeper controller uses this check too.

use std::collections::BTreeMap;

use super::partition::{BrokerList, PartitionState, without};
use crate::controller::{BrokerIndex, PartitionIndex};

/// The unfinished requests for one partition. The lists are sorted, because a preferred election can reorder replicas.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Unfinished {
    /// The replicas before the first request.
    original: BrokerList,
    /// The replicas that the partition must have at the end.
    target: BrokerList,
    /// The replicas that a request has added, and that a later request has dropped.
    dropped: BrokerList,
    /// The replicas in `dropped` may remain at the end.
    keeps_dropped: bool,
    /// A request arrived before an earlier one had ended.
    was_replaced: bool,
}

/// A reassignment that has completed or was cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Ended {
    pub partition: PartitionIndex,
    /// The partition ended with exactly the requested replicas, so the property holds.
    pub has_target: bool,
    /// One of its requests replaced another. This only serves to name a cause.
    pub was_replaced: bool,
}

/// The reassignments that a controller has accepted. No rule reads them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RequestedReplicas {
    unfinished: BTreeMap<PartitionIndex, Unfinished>,
    /// The results that the node has not reported yet. Empty between two handlers.
    ended: Vec<Ended>,
}

impl RequestedReplicas {
    /// Records an accepted request. `current` has the replicas from before it.
    pub(crate) fn on_request(
        &mut self,
        partition: PartitionIndex,
        current: &[BrokerIndex],
        target: &[BrokerIndex],
    ) {
        let replaced = self.unfinished.remove(&partition);
        let mut request = Unfinished {
            original: sorted(current),
            target: sorted(target),
            dropped: BrokerList::new(),
            keeps_dropped: false,
            was_replaced: replaced.is_some(),
        };

        if let Some(mut earlier) = replaced {
            let added = without(&earlier.target, &earlier.original);
            earlier.dropped.extend(without(&added, target));
            request.dropped = sorted(&earlier.dropped);
            request.dropped.dedup();
            request.original = earlier.original;
        }
        self.unfinished.insert(partition, request);
    }

    /// Records an accepted cancellation. `keeps_dropped` says whether the controller may keep a dropped replica.
    pub(crate) fn on_cancellation(&mut self, partition: PartitionIndex, keeps_dropped: bool) {
        if let Some(request) = self.unfinished.get_mut(&partition) {
            request.target.clone_from(&request.original);
            request.keeps_dropped = keeps_dropped;
        }
    }

    /// Whether the partition has an accepted request that has not ended yet.
    pub(crate) fn is_unfinished(&self, partition: PartitionIndex) -> bool {
        self.unfinished.contains_key(&partition)
    }

    /// Judges the partition's reassignment, if it has ended in this state.
    pub(crate) fn on_state(&mut self, partition: PartitionIndex, state: &PartitionState) {
        // With ZooKeeper, a removed replica stays listed until it has also left the ISR.
        let is_removing = state
            .removing
            .iter()
            .any(|broker| state.replicas.contains(broker));
        if is_removing || !state.adding.is_empty() {
            return;
        }

        if let Some(request) = self.unfinished.remove(&partition) {
            let may_stay = if request.keeps_dropped {
                &request.dropped[..]
            } else {
                &[]
            };
            let replicas = without(&state.replicas, may_stay);
            self.ended.push(Ended {
                partition,
                has_target: sorted(&replicas) == request.target,
                was_replaced: request.was_replaced,
            });
        }
    }

    /// Returns the results since the last call.
    pub(crate) fn take_ended(&mut self) -> Vec<Ended> {
        std::mem::take(&mut self.ended)
    }

    /// Clears `was_replaced`. It only names a cause, and would multiply the states of a search.
    pub(crate) fn normalise(&mut self) {
        for request in self.unfinished.values_mut() {
            request.was_replaced = false;
        }
    }
}

fn sorted(brokers: &[BrokerIndex]) -> BrokerList {
    let mut list = BrokerList::from(brokers);
    list.sort_unstable();
    list
}
