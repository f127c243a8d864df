//! Adds up the campaigns of a search.

use std::collections::BTreeSet;

use isrlab_sim::event::{AbstractState, Condition};
use isrlab_sim::properties::Property;
use serde::Serialize;

use super::campaign::{Campaign, Example, FAILS, THIN, THIN_FINDING, generator};
use crate::{CellResult, Check, CheckKind, CheckTotal, Finding, Plan, Results, RunError, Status};

/// The results that only a search has.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Search {
    /// The number of runs with the full load and all partitions. Only these decide properties and expectations.
    pub runs_as_written: u64,
    /// The number of the other runs.
    pub runs_thin: u64,
    /// The number of different combinations of conditions that runs reached.
    pub states: usize,
    /// The name of each [`Condition`] that was false in all runs.
    pub conditions_never_reached: Vec<&'static str>,
    /// For each finding, the runs with the lowest seeds. The most serious finding comes first.
    pub examples: Vec<Example>,
}

/// `campaigns` are in order, each with the number of its cell.
pub(crate) fn results(
    plan: &Plan,
    campaigns: impl Iterator<Item = Result<(usize, Campaign), RunError>>,
) -> Result<Results, RunError> {
    let mut cells = vec![(CellResult::default(), Vec::new()); plan.cells()];
    let (mut examples, mut states) = (Vec::new(), BTreeSet::new());
    for campaign in campaigns {
        let (number, campaign) = campaign?;
        let (cell, totals) = &mut cells[number];
        cell.cell = number;
        cell.runs += campaign.runs as u64;
        cell.runs_failed += campaign.runs_failed;
        states.extend(campaign.states().map(AbstractState));
        campaign
            .checks
            .into_iter()
            .for_each(|total| total.add_to(totals));
        campaign
            .examples
            .into_iter()
            .for_each(|example| example.add_to(&mut examples));
    }
    let mut results = Results::new(plan);
    for (mut cell, mut totals) in cells {
        let worst = totals
            .iter()
            .min_by_key(|total| std::cmp::Reverse(total.outcome));
        cell.worst_seed = worst
            .and_then(|total| total.seed)
            .unwrap_or(plan.seeds.first);
        for check in gaps(plan, cell.cell, &totals) {
            CheckTotal::new(check, plan.strict).add_to(&mut totals);
        }
        results.add_cell(cell, totals);
    }
    let never_reached = Condition::ALL
        .iter()
        .filter(|&&condition| !states.iter().any(|state| state.contains(condition)));
    let thin = results
        .checks
        .iter()
        .filter(|it| it.check.kind == CheckKind::Premise && it.check.name == THIN);
    let runs_thin = thin.map(|it| it.runs).sum();
    results.search = Some(Search {
        runs_as_written: results.runs_finished - runs_thin,
        runs_thin,
        states: states.len(),
        conditions_never_reached: never_reached.map(|condition| condition.name()).collect(),
        examples,
    });
    Ok(results.finish())
}

/// Returns a check with the status `NotTested` for everything that the runs of a cell should have reached.
fn gaps(plan: &Plan, cell: usize, totals: &[CheckTotal]) -> Vec<Check> {
    let tested = || {
        totals
            .iter()
            .map(|total| &total.check)
            .filter(|check| check.status > Status::NotTested)
    };
    let lacks = |property: Property| !tested().any(|check| check.name == property.name());
    let gap = |kind, name: &str, reason| Check::new(kind, name, Status::NotTested, reason);
    let mut gaps = Vec::from_iter(
        generator(plan, cell)
            .kinds()
            .iter()
            .map(|kind| gap(CheckKind::Probe, &kind.name(), "it never had an effect")),
    );
    for invariant in plan.scenario.invariants_under(plan.profile(cell)) {
        gaps.push(gap(
            CheckKind::Invariant,
            &invariant.name,
            "it names a fault that random faults have replaced",
        ));
    }
    if lacks(Property::AcknowledgedIsKept) {
        gaps.push(gap(
            CheckKind::Completion,
            "no record was acknowledged",
            "the cluster needs a [[producer]] that can write",
        ));
    }
    if !tested().any(|check| check.kind == CheckKind::Probe) {
        gaps.push(gap(CheckKind::Completion, "no fault had an effect", ""));
    }
    if lacks(Property::Recovers) {
        gaps.push(gap(CheckKind::Premise, "no run tested recovery", ""));
    }
    gaps.extend(plan.gate.untested(totals.iter().map(|total| &total.check)));
    let confirmed = Vec::from_iter(tested().filter_map(Finding::of).map(|it| it.to_string()));
    if tested()
        .any(|it| it.name == THIN_FINDING && it.evidence == FAILS && !confirmed.contains(&it.cause))
    {
        gaps.push(gap(
            CheckKind::Completion,
            "a failure of thin runs was not confirmed",
            "try more seeds, or --set fuzz.thin=false",
        ));
    }
    gaps
}
