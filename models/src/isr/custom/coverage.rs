//! Finds the comparisons of the user's rule that had only one value in all searches.
//!
//! The results say nothing about the other value. For example, `isr_size <= 5` is never false,
//! because no search has more replicas.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use isrlab_checker::StopReason;
use isrlab_protocol::membership::{Clause, ClauseRule, ExpressionRule, FollowerView, IsrRule};
use isrlab_scenarios::OwnRule;
use itertools::Itertools;

use crate::check::budget::SearchBudget;
use crate::isr::bounds::graph::Graph;
use crate::isr::setting::Setting;
use crate::isr::step::{advance_with, prepare};

/// Decides as the user's rule does. At each decision it records all comparisons of the clause.
#[derive(Debug)]
pub(crate) struct RuleCoverage {
    own: OwnRule,
    /// The results so far of each of [`OwnRule::comparisons`].
    seen: Vec<SeenResults>,
}

/// The results that one comparison has had. Parallel searches share them.
#[derive(Debug, Default)]
struct SeenResults {
    was_false: AtomicBool,
    was_true: AtomicBool,
}

impl SeenResults {
    fn record(&self, result: bool) {
        let flag = if result {
            &self.was_true
        } else {
            &self.was_false
        };
        flag.store(true, Relaxed);
    }

    fn has_both(&self) -> bool {
        self.was_false.load(Relaxed) && self.was_true.load(Relaxed)
    }
}

impl RuleCoverage {
    pub(crate) fn new(own: &OwnRule) -> Self {
        RuleCoverage {
            own: own.clone(),
            seen: own
                .comparisons
                .iter()
                .map(|_| SeenResults::default())
                .collect(),
        }
    }

    /// Whether the search of a setting checks the guarantees of this rule.
    pub(crate) fn is_tested_in(&self, setting: &Setting) -> bool {
        setting
            .own_rule()
            .is_some_and(|rule| rule.name() == self.name())
            && setting.own_invariant().is_none()
    }

    /// Records the comparisons in all steps of a graph, if the graph tests this rule.
    pub(crate) fn add(
        self: &Arc<Self>,
        graph: &Graph,
        budget: &SearchBudget<'_>,
    ) -> Result<(), StopReason> {
        let setting = &graph.setting;
        if !self.is_tested_in(setting) {
            return Ok(());
        }

        for (step, (from, edge)) in graph.all_edges().enumerate() {
            if self.seen.iter().all(SeenResults::has_both) {
                break;
            }
            budget.poll(step)?;

            // Repeat the step with `self` as the rule, so that the leader calls `decide` below.
            let (before, end) = prepare(setting, &graph.states[from], edge.action);
            advance_with(setting, Some(self), &before, edge.action, end);
        }
        Ok(())
    }

    /// Names each comparison that has not had both values.
    pub(crate) fn untested(&self) -> impl Iterator<Item = String> {
        let comparisons = self.own.comparisons.iter().zip(&self.seen);
        let names = comparisons.filter_map(|((clause, comparison), seen)| {
            let reason = match (seen.was_false.load(Relaxed), seen.was_true.load(Relaxed)) {
                (true, true) => return None,
                (true, false) => "always false",
                (false, true) => "always true",
                (false, false) => "never evaluated",
            };
            let text = &comparison.text;
            let rule = self.name();
            Some(format!(
                "comparison \"{text}\" in {clause} of {rule} ({reason})"
            ))
        });
        names.unique()
    }
}

impl ClauseRule for RuleCoverage {
    fn rule(&self) -> &ExpressionRule {
        &self.own.rule
    }

    fn decide(&self, clause: Clause, follower: &FollowerView, base: bool) -> bool {
        for ((written_in, comparison), seen) in self.own.comparisons.iter().zip(&self.seen) {
            if *written_in == clause {
                let holds = comparison
                    .expression
                    .holds(&|quantity| quantity.value(follower, base));
                seen.record(holds);
            }
        }
        self.own.rule.decide(clause, follower, base)
    }
}
