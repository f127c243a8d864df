//! The safety properties of the replication model.
//!
//! A *presumed leader* believes that it leads. The *true leader* is the presumed leader in the current epoch of the
//! *quorum* (ZooKeeper). A replica considers the records below its high watermark *committed*.

use isrlab_checker::{PropertyInfo, StateEvaluation};

use super::story::{IsrOwner, explain_divergence, explain_lost_record, explain_missing_record};
use super::view::{ReplicaView, View};
use crate::bit_set::indexes;

/// A property of single states.
pub(super) struct Property {
    pub info: PropertyInfo,
    pub evaluate: fn(&View<'_>) -> StateEvaluation,
    /// Concludes a counterexample, given all of its states.
    pub explain: fn(&[View<'_>]) -> Option<Vec<String>>,
}

/// All properties. The last one applies only to a model with history.
pub(super) const PROPERTIES: [Property; 4] = [
    Property {
        info: PropertyInfo::guarantee(
            "weak-isr",
            "every member of a leader's own ISR has all records below its high watermark",
            "a replica believes itself leader, has a high watermark above 0, and another replica in its own ISR",
        ),
        evaluate: |view| check_isrs(view, |leader| leader.isr),
        explain: |views| explain_missing_record(views, IsrOwner::Leader),
    },
    Property {
        info: PropertyInfo::guarantee(
            "strong-isr",
            "every member of the controller's ISR has all records below any leader's high watermark",
            "a replica believes itself leader, has a high watermark above 0, and another replica \
             is in the quorum's ISR",
        ),
        evaluate: |view| check_isrs(view, |_| view.quorum_isr),
        explain: |views| explain_missing_record(views, IsrOwner::Quorum),
    },
    Property {
        info: PropertyInfo::guarantee(
            "no-divergence",
            "two replicas agree on all records that both consider committed",
            "two replicas have high watermarks above 0",
        ),
        evaluate: check_divergence,
        explain: explain_divergence,
    },
    Property {
        info: PropertyInfo::guarantee(
            "committed-is-forever",
            "if the current leader commits a record, every later leader has it",
            "there is a true leader, and a record at or above its high watermark was committed by an earlier one",
        ),
        evaluate: check_committed,
        explain: explain_lost_record,
    },
];

/// Checks for each presumed leader that every member of `isr` has its records below its high watermark.
fn check_isrs(view: &View<'_>, isr: impl Fn(&ReplicaView) -> u32) -> StateEvaluation {
    let mut evaluation = StateEvaluation::default();
    for (index, leader) in view.replicas().iter().enumerate() {
        if leader.high_watermark > 0 && view.presumes_leadership(index) {
            let committed = |log| view.layout.first_records(log, leader.high_watermark);
            let followers = isr(leader) & !(1 << index);
            for member in indexes(followers) {
                evaluation.is_tested = true;
                evaluation.is_violated |=
                    committed(view.replica(member).log) != committed(leader.log);
            }
        }
    }
    evaluation
}

/// Checks that each pair of replicas has the same records below both high watermarks.
#[inline]
fn check_divergence(view: &View<'_>) -> StateEvaluation {
    let replicas = view.replicas();
    let mut evaluation = StateEvaluation::default();
    for (index, second) in replicas.iter().enumerate() {
        for first in &replicas[..index] {
            let end = first.high_watermark.min(second.high_watermark);
            evaluation.is_tested |= end > 0;
            evaluation.is_violated = evaluation.is_violated || diverge(view, first, second, end);
        }
    }
    evaluation
}

/// Checks that the true leader has every record that a true leader ever committed.
#[inline]
fn check_committed(view: &View<'_>) -> StateEvaluation {
    if view.committed == 0 {
        return StateEvaluation::default();
    }
    let Some(leader) = view.true_leader() else {
        return StateEvaluation::default();
    };

    // The leader has the records below its own high watermark anyway, so only other records test the property.
    let lacks_below = |offset| view.committed & !view.records_below(leader, offset) != 0;
    let log = view.replica(leader);
    StateEvaluation {
        is_tested: lacks_below(log.high_watermark),
        is_violated: lacks_below(log.end_offset),
    }
}

/// Whether two logs hold different records at some offset below `offset`.
#[inline]
fn diverge(view: &View<'_>, a: &ReplicaView, b: &ReplicaView, offset: u32) -> bool {
    let common_end = offset.min(a.end_offset).min(b.end_offset);
    // The XOR of two packed logs is 0 wherever their records are equal.
    view.layout.first_records(a.log ^ b.log, common_end) != 0
}
