//! Hidden followers: any number of followers beside broker 2, without a state of their own.
//!
//! A rule decides on one follower at a time. The others affect that decision in only two ways: they hold the high
//! watermark back, and they change the size of the ISR. Hidden followers can do both at any time. So a setting with
//! hidden followers has every run that broker 2 has in a real cluster, and a property that holds there holds for each
//! follower of any cluster.
//!
//! The setting also has runs that no cluster has. For example, hidden followers can block commits forever. So a
//! violation counts only if real followers confirm it.
//!
//! Broker 2 is the follower that the properties are about. The *counts* are the quantities `isr_size`, `min_isr` and
//! `replicas`. This file finds out whether a rule reads them, and adds the hidden followers to them.

use std::collections::BTreeSet;
use std::sync::Arc;

use isrlab_protocol::LeaderSettings;
use isrlab_protocol::expression::{Expression, Unit};
use isrlab_protocol::membership::{Clause, ClauseRule, ExpressionRule, FollowerView, RuleQuantity};

use super::setting::Setting;

/// Whether a quantity depends on the number of replicas or of ISR members.
///
/// The match lists every quantity, because the argument above must be checked again for a new one.
fn is_count(quantity: RuleQuantity) -> bool {
    use RuleQuantity::*;
    match quantity {
        IsrSize | MinIsr | Replicas => true,
        // Other followers affect these through the high watermark, which hidden followers hold back.
        HighWatermark | Base => false,
        // These belong to the follower itself.
        Offset | PreviousOffset | PendingOffset | PreviousLeo | Lag | SinceCaughtUp
        | SinceFetch | SinceIsrChange | Timer | CaughtUp | InIsr => false,
        // No follower affects these.
        Leo | EpochStart | LagTimeMax | LagMessagesMax => false,
    }
}

/// Returns the expression of each clause that a rule defines.
pub(super) fn clauses(rule: &ExpressionRule) -> impl Iterator<Item = &Expression<RuleQuantity>> {
    Clause::ALL
        .into_iter()
        .filter_map(|clause| rule.clause(clause))
}

/// Whether a rule can tell clusters of different sizes apart.
pub(super) fn counts_replicas(rule: &ExpressionRule) -> bool {
    clauses(rule).flat_map(Expression::quantities).any(is_count)
}

/// Returns all that the rule and the properties can learn about the counts in a setting with hidden followers.
///
/// There is an entry for each number of hidden members. It has the result of each condition on counts, without and
/// with broker 2 in the ISR. If a setting's entries are among those of another, so are its runs.
pub(super) fn visible_counts(setting: &Setting) -> BTreeSet<Vec<bool>> {
    let conditions: Vec<_> = setting
        .own_rule()
        .into_iter()
        .flat_map(|rule| clauses(rule))
        .flat_map(Expression::parts)
        .filter(|part| part.unit() == Some(Unit::Condition) && part.quantities().all(is_count))
        .collect();

    let entry = |hidden_members: u32| {
        let mut results = Vec::new();
        // The leader is always a member.
        let without_broker_2 = hidden_members + 1;
        for isr_size in [without_broker_2, without_broker_2 + 1] {
            let value = |quantity| match quantity {
                RuleQuantity::IsrSize => isr_size.into(),
                RuleQuantity::MinIsr => setting.min_isr.into(),
                RuleQuantity::Replicas => setting.replicas().into(),
                _ => unreachable!("{quantity:?} is not a count"),
            };
            results.extend(conditions.iter().map(|condition| condition.holds(&value)));
            results.push(isr_size >= setting.members_to_commit());
        }
        results
    };
    (0..=setting.hidden.into()).map(entry).collect()
}

/// Calls `run` with the settings of a leader whose `rule` also counts the hidden followers.
#[inline]
pub(super) fn with_counts<T>(
    setting: &Setting,
    rule: Option<&Arc<impl ClauseRule>>,
    hidden_members: u8,
    run: impl FnOnce(&LeaderSettings<'_>) -> T,
) -> T {
    let mut settings = setting.leader();
    let counting;
    settings.rules.custom = match rule {
        Some(rule) if setting.has_hidden_followers() && setting.counts_replicas() => {
            counting = CountingRule {
                rule: Arc::clone(rule),
                hidden_members: hidden_members.into(),
                replicas: setting.replicas().into(),
                min_isr: setting.min_isr as usize,
            };
            Some(&counting)
        }
        Some(rule) => Some(&**rule),
        None => None,
    };
    run(&settings)
}

/// Shows a rule the counts of the whole cluster. The model's leader knows only the real followers.
#[derive(Debug)]
struct CountingRule<R> {
    rule: Arc<R>,
    hidden_members: usize,
    replicas: usize,
    min_isr: usize,
}

impl<R: ClauseRule> ClauseRule for CountingRule<R> {
    fn rule(&self) -> &ExpressionRule {
        self.rule.rule()
    }

    fn decide(&self, clause: Clause, follower: &FollowerView, base: bool) -> bool {
        let view = FollowerView {
            isr_size: follower.isr_size + self.hidden_members,
            replicas: self.replicas,
            min_isr: self.min_isr,
            ..*follower
        };
        self.rule.decide(clause, &view, base)
    }
}
