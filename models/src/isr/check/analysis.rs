//! Decides the properties of one setting.
//!
//! Each property is a counter, and its *bound* is the counter's largest value in any run. The analysis builds the graph
//! of reachable states in rounds, and computes the bounds after each. Every path of an incomplete graph is a run, so a
//! violation there already counts. But only the complete graph shows that a property holds. A search by stateright then
//! confirms its bounds.

use std::sync::Arc;

use isrlab_checker::{Report, StopReason, Verdict};
use isrlab_sim::spec::invariant::StateQuantity;

use super::finding::Finding;
use crate::check::budget::SearchBudget;
use crate::isr::bounds::graph::Graph;
use crate::isr::bounds::verify::{Mismatch, counterexample, verify};
use crate::isr::bounds::{Bound, exact_bound};
use crate::isr::counter::Counter;
use crate::isr::custom::coverage::RuleCoverage;
use crate::isr::custom::invariant::OWN_FOR_BROKER_3;
use crate::isr::setting::Setting;

/// An incomplete graph grows by this factor between two analyses. Together they then cost twice as much as the last.
const GROWTH: usize = 2;

/// One search of one setting.
pub(super) struct Analysis<'a> {
    pub setting: &'a Setting,
    pub counters: &'a [&'static Counter],
    /// Records which comparisons of the user's rules the search tests.
    pub coverage: &'a [Arc<RuleCoverage>],
    /// The size at which an incomplete graph is first analysed.
    pub first_states: usize,
    /// The size at which the search gives up.
    pub max_states: usize,
    /// Whether the search may stop with these findings.
    pub is_enough: &'a dyn Fn(&[Finding]) -> bool,
}

/// The reason why an analysis has no exact bounds.
enum Stop {
    /// The search has reached a limit, or has found enough violations.
    Early(StopReason),
    /// The graph analysis was not confirmed, which indicates a bug.
    Mismatch(Mismatch),
}

impl Analysis<'_> {
    /// Returns the report, and a finding for each counter. A search that stops early keeps its violations.
    pub(super) fn run(
        &self,
        budget: &SearchBudget<'_>,
    ) -> Result<(Report, Vec<Finding>), Mismatch> {
        let undecided = |&counter| Finding::undecided(self.setting, counter);
        let mut findings: Vec<_> = self.counters.iter().map(undecided).collect();

        let mut graph_depth = None;
        let mut report = match self.explore(&mut findings, &mut graph_depth, budget) {
            Ok(bounds) => self.confirm(bounds, &mut findings, budget)?,
            Err(Stop::Mismatch(mismatch)) => return Err(mismatch),
            Err(Stop::Early(reason)) => Report {
                stopped: Some(reason),
                ..Report::default()
            },
        };

        report.model = self.setting.to_string();
        if !report.is_complete() {
            report.distinct_states = budget.visited();
            report.depth = report.depth.max(graph_depth);
        }
        Ok((report, findings))
    }

    /// Grows the graph until it is complete, and returns its bounds. Adds the violations on the way to `findings`,
    /// and stores the `depth` of each round.
    fn explore(
        &self,
        findings: &mut [Finding],
        depth: &mut Option<u32>,
        budget: &SearchBudget<'_>,
    ) -> Result<Vec<(&'static Counter, Bound)>, Stop> {
        let max_states = self.max_states.min(budget.max_states());
        let mut graph = Graph::start(self.setting, max_states, budget).map_err(Stop::Early)?;
        let mut size = self.first_states;
        loop {
            let grown = graph.grow(size.min(max_states), budget);
            *depth = Some(graph.depth());
            grown.map_err(Stop::Early)?;
            let bounds = self.bounds(&graph, budget).map_err(Stop::Early)?;
            self.add_violations(&bounds, findings, budget)
                .map_err(Stop::Mismatch)?;

            if graph.is_complete() {
                for rule in self.coverage {
                    rule.add(&graph, budget).map_err(Stop::Early)?;
                }
                return Ok(bounds);
            }
            if (self.is_enough)(findings) {
                return Err(Stop::Early(StopReason::Found));
            }
            if size >= max_states {
                return Err(Stop::Early(StopReason::MaxStates));
            }
            size = size.saturating_mul(GROWTH);
        }
    }

    /// Returns the bound of each counter. For the user's invariant, it is that of the follower with the largest one.
    fn bounds(
        &self,
        graph: &Graph,
        budget: &SearchBudget<'_>,
    ) -> Result<Vec<(&'static Counter, Bound)>, StopReason> {
        let mut bounds = Vec::new();
        for &counter in self.counters {
            let of_broker_2 = exact_bound(graph, counter, budget)?;

            let invariant = counter.invariant(self.setting);
            if self.setting.followers == 2
                && invariant.is_some_and(|own| own.reads(StateQuantity::is_of_follower))
            {
                let of_broker_3 = exact_bound(graph, OWN_FOR_BROKER_3, budget)?;
                if of_broker_3.size() > of_broker_2.size() {
                    bounds.push((OWN_FOR_BROKER_3, of_broker_3));
                    continue;
                }
            }
            bounds.push((counter, of_broker_2));
        }
        Ok(bounds)
    }

    /// Finds a counterexample for each bound that is too large. The violation stays even if the search stops early.
    fn add_violations(
        &self,
        bounds: &[(&'static Counter, Bound)],
        findings: &mut [Finding],
        budget: &SearchBudget<'_>,
    ) -> Result<(), Mismatch> {
        for ((counter, bound), finding) in bounds.iter().zip(findings) {
            let is_violated = bound.verdict(counter.limit_in(self.setting)) == Verdict::Violated;
            if is_violated
                && finding.witness.is_none()
                && let Some(witness) = counterexample(self.setting, counter, bound, budget)?
            {
                *finding = Finding::new(self.setting, counter, bound.clone(), Some(witness));
                // A finite bound may still grow.
                if matches!(bound, Bound::Exactly(_)) {
                    finding.bound = None;
                }
            }
        }
        Ok(())
    }

    /// Confirms the bounds of the complete graph with stateright, and stores them in `findings`.
    fn confirm(
        &self,
        bounds: Vec<(&'static Counter, Bound)>,
        findings: &mut [Finding],
        budget: &SearchBudget<'_>,
    ) -> Result<Report, Mismatch> {
        let (report, witnesses) = verify(self.setting, &bounds, budget)?;
        if report.is_complete() {
            for (finding, (counter, bound), worst_case) in
                itertools::izip!(findings, bounds, witnesses)
            {
                let witness = worst_case.or(finding.witness.take());
                *finding = Finding::new(self.setting, counter, bound, witness);
            }
        }
        Ok(report)
    }
}
