//! The safety properties of the replication model.

use isrlab_checker::{PropertyInfo, PropertyResults};

use super::view::{ReplicaView, View};
use crate::bit_set::indexes;

/// Name of the property about a leader's own ISR.
pub const WEAK_ISR: &str = "weak-isr";
/// Name of the property about the quorum's ISR.
pub const STRONG_ISR: &str = "strong-isr";

/// The properties, in the order of their result bits. The last one needs history.
pub(super) const PROPERTIES: [PropertyInfo; 4] = [
    PropertyInfo::guarantee(
        WEAK_ISR,
        "every member of a leader's own ISR has all records below its high watermark",
        "a replica believes itself leader, has a high watermark above 0, and another replica in its own ISR",
    ),
    PropertyInfo::guarantee(
        STRONG_ISR,
        "every member of the controller's ISR has all records below any leader's high watermark",
        "a replica believes itself leader, has a high watermark above 0, and another replica is in the quorum's ISR",
    ),
    PropertyInfo::guarantee(
        "no-divergence",
        "no two replicas hold different records at the same offset below both their high watermarks",
        "two replicas have high watermarks above 0",
    ),
    PropertyInfo::guarantee(
        "committed-is-forever",
        "a record that was once below the high watermark of a true leader is in the log of every later true leader",
        "there is a true leader, and a record at or above its high watermark was committed by an earlier one",
    ),
];

#[inline]
pub(super) fn evaluate(view: &View<'_>) -> PropertyResults {
    let [weak_isr, strong_isr, no_divergence, committed_is_forever] = [0, 1, 2, 3];
    let mut results = PropertyResults::default();
    // `property` indexes `PROPERTIES`. `premise` is true if the state gives it something to test.
    let mut mark = |property: u32, premise: bool, violated: bool| {
        results.premises |= u32::from(premise) << property;
        results.violated |= u32::from(violated) << property;
    };
    for (replica, leader) in view.replicas().iter().enumerate() {
        if leader.high_watermark == 0 {
            continue;
        }
        if view.presumes_leadership(replica) {
            for (property, isr) in [(weak_isr, leader.isr), (strong_isr, view.quorum_isr)] {
                let premise = isr & !(1 << replica) != 0;
                mark(property, premise, !committed_on_all(view, leader, isr));
            }
        }
        for other in &view.replicas()[replica + 1..] {
            let common_high_watermark = leader.high_watermark.min(other.high_watermark);
            mark(
                no_divergence,
                common_high_watermark > 0,
                diverge(view, leader, other, common_high_watermark),
            );
        }
    }
    if view.committed != 0
        && let Some(leader) = view.true_leader()
    {
        let committed_by_earlier_leader =
            view.committed & !view.records_below(leader, view.replica(leader).high_watermark);
        let lost = view.committed & !view.records_below(leader, view.replica(leader).end_offset);
        mark(
            committed_is_forever,
            committed_by_earlier_leader != 0,
            lost != 0,
        );
    }
    results
}

/// Whether every member of `isr` has the leader's records below its high watermark.
#[inline]
fn committed_on_all(view: &View<'_>, leader: &ReplicaView, isr: u32) -> bool {
    let committed = |log| view.layout.first_records(log, leader.high_watermark);
    indexes(isr).all(|member| committed(view.replica(member).log) == committed(leader.log))
}

/// Whether two logs hold different records at some offset below `offset`.
#[inline]
fn diverge(view: &View<'_>, a: &ReplicaView, b: &ReplicaView, offset: u32) -> bool {
    let common_end = offset.min(a.end_offset).min(b.end_offset);
    view.layout.first_records(a.log ^ b.log, common_end) != 0
}
