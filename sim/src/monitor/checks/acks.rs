//! The property `acked-by-isr`: a leader acknowledges `acks=all` only with at least `min.insync.replicas` members.

use crate::event::Evaluations;
use crate::monitor::report::Reporter;
use isrlab_protocol::node::Replica;
use isrlab_protocol::properties::Property;

/// Checks a leader that acknowledges a batch although it [`has_few_members`].
///
/// From 3.7 on, the minimum is at most the number of replicas (`Partition.effectiveMinIsr`).
pub(crate) fn check(leader: &Replica, reported: &mut Evaluations, out: &mut Reporter<'_>) {
    let is_capped = leader.settings(out.config).min_isr_capped_by_replicas;
    let holds = is_capped && awaited_members(leader) >= leader.state().replicas().len();
    out.judge(reported, leader.partition())
        .record(Property::AckedByIsr, holds.into());
}

/// Whether a leader's ISR is smaller than `min.insync.replicas`. Proposed members count, because the high watermark
/// waits for them (KIP-497).
#[inline(always)]
pub(crate) fn has_few_members(leader: &Replica) -> bool {
    awaited_members(leader) < leader.min_insync_replicas() as usize
}

/// Counts the members of a leader's ISR and of its proposal. It avoids the leader's own `maximal_isr`, which it judges.
#[inline(always)]
fn awaited_members(leader: &Replica) -> usize {
    let state = leader.state();
    let proposed = state.proposed_isr().unwrap_or(state.isr());
    state.isr().union(proposed).len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;
    use crate::monitor::fixture::Fixture;

    #[test]
    fn a_leader_must_not_acknowledge_below_min_isr() {
        let fixture = Fixture::new();
        assert!(!has_few_members(&fixture.leader(0, 0, &[0, 1], 0)));

        let alone = fixture.leader(0, 0, &[0], 0);
        assert!(has_few_members(&alone));
        let results = fixture.results(SimTime::ZERO, |reported, out| check(&alone, reported, out));
        assert_eq!(results, [(Property::AckedByIsr, false.into())]);
    }
}
