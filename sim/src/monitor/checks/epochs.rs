//! The property `one-leader-per-epoch`: no two replicas of a partition lead in the same leader epoch.

use crate::event::Evaluations;
use crate::monitor::report::Reporter;
use crate::monitor::tracker::Tracker;
use isrlab_protocol::node::Replica;
use isrlab_protocol::properties::Property;

/// Checks a replica that has begun to lead.
pub(crate) fn check(
    tracker: &Tracker,
    leader: &Replica,
    reported: &mut Evaluations,
    out: &mut Reporter<'_>,
) {
    let partition = leader.partition();
    let is_shared = (0..)
        .zip(tracker.partitions[partition].epochs)
        .any(|(slot, epoch)| epoch == leader.leader_epoch() && slot != leader.slot());
    out.judge(reported, partition)
        .record(Property::OneLeaderPerEpoch, (!is_shared).into());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;
    use crate::monitor::fixture::{Fixture, PARTITION};

    #[test]
    fn only_the_same_replica_may_lead_in_an_epoch_again() {
        let fixture = Fixture::new();
        let tracker = fixture.tracker();
        let first = tracker.partitions[PARTITION].leader_epoch;
        for (slot, epoch, holds) in [(0, first, true), (1, first + 1, true), (1, first, false)] {
            let leader = fixture.leader(slot, epoch, &[0, 1, 2], 0);
            let results = fixture.results(SimTime::ZERO, |reported, out| {
                check(&tracker, &leader, reported, out)
            });
            assert_eq!(results, [(Property::OneLeaderPerEpoch, holds.into())]);
        }
    }
}
