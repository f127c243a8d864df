//! The decisions of a rule in one step of a run, with the values that its clauses read.
//!
//! A story takes them from the leader itself, and does not infer them from its states. So it cannot contradict the rule.

use std::sync::{Arc, Mutex};

use isrlab_protocol::expression::{Quantity, Unit};
use isrlab_protocol::membership::{
    CaughtUp, Clause, ClauseRule, ExpressionRule, FollowerView, RuleQuantity,
};
use isrlab_protocol::{Offset, UNKNOWN_OFFSET};
use itertools::Itertools;

use super::comparisons::Comparisons;
use crate::isr::setting::Setting;
use crate::isr::state::{Expanded, NOW};
use crate::isr::step::{Action, advance_with};
use crate::text::{broker, seconds};

/// The decisions of the leader in one step.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Decisions {
    /// Whether a fetch counted as caught up; `No` if the step is no fetch.
    pub caught_up: CaughtUp,
    /// The slots of the followers outside the ISR that lack records, and that the high watermark waited for.
    pub awaited_outside: Vec<usize>,
    /// A sentence without a full stop for each clause of the user that explains the step.
    pub explanations: Vec<String>,
    /// The comparison behind `caught_up`; `None` if a clause of the user has a part in it.
    pub caught_up_reason: Option<String>,
    /// The comparison by which the built-in rule let a follower outside the ISR join, or kept it out.
    pub join_reason: Option<String>,
    /// The slot of each member that the built-in rule removed, with the values that it compared.
    pub removals: Vec<(usize, Comparisons)>,
}

impl Decisions {
    /// Repeats the step from `before` to `after`. The sentences count offsets from `log_start`.
    pub(super) fn of(
        setting: &Setting,
        action: Action,
        before: &Expanded,
        after: &Expanded,
        log_start: Offset,
    ) -> Self {
        let decisions = record(setting, action, before, after);
        let is_true = |clause| {
            decisions
                .iter()
                .filter(|(_, made)| made.clause == clause)
                .any(|(_, made)| made.result)
        };
        let caught_up = if is_true(Clause::CaughtUpNow) {
            CaughtUp::Now
        } else if is_true(Clause::CaughtUpAtPreviousFetch) {
            CaughtUp::AtPreviousFetch
        } else {
            CaughtUp::No
        };

        let mut step = Decisions {
            caught_up,
            awaited_outside: Vec::new(),
            explanations: Vec::new(),
            caught_up_reason: None,
            join_reason: None,
            removals: Vec::new(),
        };
        let is_built_in = |clause| {
            let own_rule = setting.own_rule();
            own_rule.is_none_or(|rule| rule.clause(clause).is_none())
        };
        for (slot, decision) in decisions {
            let view = decision.view;
            let is_awaited = decision.clause == Clause::HighWatermarkWaits && decision.result;
            if is_awaited && !view.in_isr && view.offset < view.leo {
                step.awaited_outside.push(slot);
            }
            if decision.is_notable() {
                let explanation = decision.explain(setting, slot, before, log_start);
                step.explanations.extend(explanation);
            }

            // A clause of the user has its explanation above. The others need the values of the built-in rule.
            if !is_built_in(decision.clause) {
                continue;
            }
            let comparisons = Comparisons {
                profile: setting.isr_profile,
                follower: view,
                log_start,
            };
            match decision.clause {
                Clause::CaughtUpNow if is_built_in(Clause::CaughtUpAtPreviousFetch) => {
                    step.caught_up_reason = comparisons.caught_up(caught_up);
                }
                Clause::Joins => step.join_reason = comparisons.join(decision.result),
                Clause::Leaves if decision.result => step.removals.push((slot, comparisons)),
                _ => {}
            }
        }
        step
    }
}

/// One evaluation of a clause.
#[derive(Clone, Copy, Debug)]
struct Decision {
    clause: Clause,
    view: FollowerView,
    /// The result of the built-in rule.
    base: bool,
    result: bool,
}

impl Decision {
    /// Whether a story shows the decision. It omits those that only leave things as the built-in rule would.
    fn is_notable(&self) -> bool {
        match self.clause {
            Clause::CaughtUpNow | Clause::CaughtUpAtPreviousFetch | Clause::Joins => true,
            Clause::Leaves => self.result || self.base,
            Clause::TimerRestarts | Clause::HighWatermarkWaits | Clause::CheckPeriod => {
                self.result != self.base
            }
        }
    }

    /// States the result and the values that the clause reads; `None` unless the user has written that clause.
    fn explain(
        &self,
        setting: &Setting,
        slot: usize,
        before: &Expanded,
        log_start: Offset,
    ) -> Option<String> {
        let expression = setting.own_rule()?.clause(self.clause)?;
        let mut quantities = expression.quantities().collect_vec();

        // If the built-in rule keeps a follower out, the reader needs the values that it read.
        let is_refused = self.clause == Clause::Joins && !self.result && !self.base;
        if is_refused && quantities.contains(&RuleQuantity::Base) {
            quantities.extend([RuleQuantity::Offset, RuleQuantity::HighWatermark]);
            if self.view.offset < self.view.epoch_start {
                quantities.push(RuleQuantity::EpochStart);
            }
        }

        let values = quantities.into_iter().unique().map(|quantity| {
            let value = self.format(quantity, setting, before, log_start);
            format!("{quantity} = {value}")
        });

        let values = values.collect_vec();
        let separator = if values.is_empty() { "" } else { ": " };
        Some(format!(
            "For {}, {} is {}{separator}{}",
            broker(slot),
            self.clause,
            self.result,
            values.join(", ")
        ))
    }

    /// Formats the value of a quantity as the user would write it.
    fn format(
        &self,
        quantity: RuleQuantity,
        setting: &Setting,
        before: &Expanded,
        log_start: Offset,
    ) -> String {
        // An age that began at its cap stands for any larger age.
        let elapsed_ms = before.now.as_millis() - NOW * setting.tick_ms;
        let very_long_ms = elapsed_ms + i64::from(setting.caught_up_cap()) * setting.tick_ms;

        let value = quantity.value(&self.view, self.base);
        match (quantity, quantity.unit()) {
            // The epoch of an established leader began with its log.
            (RuleQuantity::EpochStart, _) if value == UNKNOWN_OFFSET => "0".to_owned(),
            (RuleQuantity::Lag, _) if self.view.offset == UNKNOWN_OFFSET => {
                (value - log_start).to_string()
            }
            (_, Unit::Offset) if value != UNKNOWN_OFFSET => (value - log_start).to_string(),
            (_, Unit::Time) if value >= very_long_ms => "very long".to_owned(),
            (_, Unit::Time) => seconds(value),
            (_, Unit::Condition) => (value != 0).to_string(),
            _ => value.to_string(),
        }
    }
}

/// Decides as a rule does, and stores each decision.
#[derive(Debug)]
struct Recorder {
    rule: Arc<ExpressionRule>,
    decisions: Mutex<Vec<Decision>>,
}

impl ClauseRule for Recorder {
    fn rule(&self) -> &ExpressionRule {
        &self.rule
    }

    fn decide(&self, clause: Clause, follower: &FollowerView, base: bool) -> bool {
        let result = self.rule.decide(clause, follower, base);
        let mut decisions = self.decisions.lock().expect("no rule panics");
        decisions.push(Decision {
            clause,
            view: *follower,
            base,
            result,
        });
        result
    }
}

/// Repeats a step, and returns each decision after the slot of its follower.
fn record(
    setting: &Setting,
    action: Action,
    before: &Expanded,
    after: &Expanded,
) -> Vec<(usize, Decision)> {
    // A rule without clauses leaves every decision to the built-in rule.
    let built_in = || ExpressionRule::new(String::new(), None, Default::default());
    let recorder = Arc::new(Recorder {
        rule: setting
            .own_rule()
            .map_or_else(|| Arc::new(built_in()), Arc::clone),
        decisions: Mutex::default(),
    });

    // No decision depends on where a read or a shorter log ends. An empty append shows what allowed a commit.
    let action = match action {
        Action::Commit(_) => Action::Append(0),
        _ => action,
    };
    let end = after.leader.log_end_offset();
    advance_with(setting, Some(&recorder), before, action, end);

    // The leader decides on its followers in the order of their slots.
    let mut members = before.leader.isr_followers();
    let mut followers = (1..=usize::from(setting.followers)).cycle();
    let decisions = recorder.decisions.lock().expect("no rule panics");
    let with_slots = decisions.iter().map(|&decision| {
        let slot = match decision.clause {
            Clause::Leaves => members.next(),
            Clause::HighWatermarkWaits => followers.next(),
            _ => action.fetcher().map(usize::from),
        };
        (slot.expect("each decision is about a follower"), decision)
    });
    with_slots.collect()
}
