//! The safety properties of the replication model.

use isrlab_checker::PropertyInfo;

use super::story::{explain_divergence, explain_lost_record, explain_missing_record};
use super::view::{ReplicaView, View};
use crate::bit_set::indexes;

pub(super) struct Property {
    pub info: PropertyInfo,
    /// Returns whether the premise is true, and whether the property is violated.
    pub evaluate: fn(&View<'_>) -> (bool, bool),
    pub explain: fn(&[View<'_>]) -> Option<Vec<String>>,
}

/// The last one needs history.
pub(super) const PROPERTIES: [Property; 4] = [
    Property {
        info: PropertyInfo::guarantee(
            "weak-isr",
            "every member of a leader's own ISR has all records below its high watermark",
            "a replica believes itself leader, has a high watermark above 0, and another replica in its own ISR",
        ),
        evaluate: |view| check_isrs(view, |leader| leader.isr),
        explain: |views| explain_missing_record(views, true),
    },
    Property {
        info: PropertyInfo::guarantee(
            "strong-isr",
            "every member of the controller's ISR has all records below any leader's high watermark",
            "a replica believes itself leader, has a high watermark above 0, and another replica is in the quorum's ISR",
        ),
        evaluate: |view| check_isrs(view, |_| view.quorum_isr),
        explain: |views| explain_missing_record(views, false),
    },
    Property {
        info: PropertyInfo::guarantee(
            "no-divergence",
            "two replicas agree on all records that both consider committed",
            "two replicas have high watermarks above 0",
        ),
        evaluate: |view| {
            let all = view.replicas();
            let pairs = (1..all.len()).flat_map(|at| all[..at].iter().map(move |a| (a, &all[at])));
            pairs.fold((false, false), |(premise, violated), (a, b)| {
                let end = a.high_watermark.min(b.high_watermark);
                (premise || end > 0, violated || diverge(view, a, b, end))
            })
        },
        explain: explain_divergence,
    },
    Property {
        info: PropertyInfo::guarantee(
            "committed-is-forever",
            "if the current leader commits a record, every later leader has it",
            "there is a true leader, and a record at or above its high watermark was committed by an earlier one",
        ),
        evaluate: |view| {
            let Some(leader) = view.true_leader().filter(|_| view.committed != 0) else {
                return (false, false);
            };
            let lacks_below = |offset| view.committed & !view.records_below(leader, offset) != 0;
            let log = view.replica(leader);
            (lacks_below(log.high_watermark), lacks_below(log.end_offset))
        },
        explain: explain_lost_record,
    },
];

/// Checks for each presumed leader that every member of `isr` has its records below its high watermark.
fn check_isrs(view: &View<'_>, isr: impl Fn(&ReplicaView) -> u32) -> (bool, bool) {
    let (mut premise, mut violated) = (false, false);
    for (index, leader) in view.replicas().iter().enumerate() {
        if leader.high_watermark > 0 && view.presumes_leadership(index) {
            let committed = |log| view.layout.first_records(log, leader.high_watermark);
            for member in indexes(isr(leader) & !(1 << index)) {
                premise = true;
                violated |= committed(view.replica(member).log) != committed(leader.log);
            }
        }
    }
    (premise, violated)
}

/// Whether two logs hold different records at some offset below `offset`.
#[inline]
fn diverge(view: &View<'_>, a: &ReplicaView, b: &ReplicaView, offset: u32) -> bool {
    let common_end = offset.min(a.end_offset).min(b.end_offset);
    view.layout.first_records(a.log ^ b.log, common_end) != 0
}
