//! Decides whether a rule can be affected by a follower that restarts with a shorter log, or by a late removal.
//!
//! Such restarts multiply the states of a search. To most rules, a follower that has lost records looks like a slow one
//! that never had them. The loss itself matters in two ways:
//!
//! - The rule *sees* it, because it reads `previous_offset`. That can affect every property.
//! - The rule *trusts the past*: it can add a follower that Kafka would refuse, or commit without a member. Whether that
//!   is safe can depend on what the follower once had.
//!
//! The safety of a rule that trusts the past can also depend on how soon a removal takes effect. Any other rule waits for
//! a member however long it stays, so it needs no search with [`Setting::delays_removals`].

use isrlab_protocol::expression::{Expression, Operator};
use isrlab_protocol::membership::{Clause, JoinRule, RuleQuantity};

use crate::isr::setting::{PropertyGroup, Setting};

/// Whether a restart with a shorter log can change the results of the user's rule in this setting.
pub(crate) fn is_affected(setting: &Setting) -> bool {
    let sees_loss = setting
        .custom
        .as_deref()
        .is_some_and(|custom| custom.reads(RuleQuantity::PreviousOffset.name()));
    sees_loss || (setting.focus == PropertyGroup::Safety && trusts_the_past(setting))
}

/// Whether the form of the user's rule leaves open that each join is at the high watermark, and each member is awaited.
pub(crate) fn trusts_the_past(setting: &Setting) -> bool {
    let Some(rule) = setting.own_rule() else {
        return false;
    };

    let base_tests_offset = setting.isr_profile.rules().join != JoinRule::CaughtUp;
    let joins_need_base = rule
        .clause(Clause::Joins)
        .is_none_or(|joins| has_operand(joins, Operator::And, RuleQuantity::Base));

    let awaits_members = rule.clause(Clause::HighWatermarkWaits).is_none_or(|waits| {
        has_operand(waits, Operator::Or, RuleQuantity::Base)
            || has_operand(waits, Operator::Or, RuleQuantity::InIsr)
    });
    !(base_tests_offset && joins_need_base && awaits_members)
}

/// Whether the expression is `wanted`, or a chain of `operator` that has it as an operand.
fn has_operand(
    expression: &Expression<RuleQuantity>,
    operator: Operator,
    wanted: RuleQuantity,
) -> bool {
    match expression {
        Expression::Quantity(quantity) => *quantity == wanted,
        Expression::Binary(used, operands) if *used == operator => operands
            .iter()
            .any(|operand| has_operand(operand, operator, wanted)),
        _ => false,
    }
}
