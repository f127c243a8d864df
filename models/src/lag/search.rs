//! Searches the selected formulas, and compares them with the recommended one.
//!
//! Some faults make even the recommended formula wrong. A violation that it shares is *excused*, so it does not fail
//! the check of another formula. A *condition* is the set of faults in one search, and a *cell* is the result for one
//! property in one search.

use isrlab_checker::{Report, Verdict};
use itertools::Itertools;

use super::selection::{Case, Selection};
use super::{LagModel, coverage};
use crate::check::expected::is_documented;
use crate::check::summary::sentences;
use crate::check::{ExpectedResult, Results, Search, table};
use crate::error::CheckError;

/// Searches each formula under each condition. Fails if an argument is invalid.
pub(crate) fn search_all<M: LagModel>(
    search: &mut Search<'_>,
    results: &mut Results,
) -> Result<(), CheckError> {
    let request = search.request;
    let selection = Selection::<M>::new(&request.values)?;
    let table = table();
    let mut spaces = selection.state_spaces();
    request.validate_for(results.check, &spaces, &table)?;

    // Unless it is selected too, the recommended formula gets no cells. So `--require` ignores it.
    let selected_count = spaces.len();
    let with_faults = || selection.cases.iter().filter(|case| case.has_faults());
    if !selection.profiles.contains(&M::RECOMMENDED) && !request.stops_at_counterexample {
        spaces.extend(with_faults().map(|case| case.built_in(M::RECOMMENDED)));
    }

    let mut reports = search.run(&spaces, &table);
    // With `stops_at_counterexample`, there can be fewer reports than selected models.
    let references = reports.split_off(selected_count.min(reports.len()));
    results.add(&spaces[..selected_count], reports);
    results.reports.extend(references);
    results.sentences = sentences(results);

    // Without faults, the recommended formula keeps every guarantee, so nothing is excused.
    if !results.expects_documented {
        for case in with_faults() {
            excuse_shared_violations(case, &table, results);
        }
    }

    if results.reports.iter().all(Report::is_complete) && !request.stops_at_counterexample {
        add_untested_parts(&selection, search, results);
    }
    Ok(())
}

/// Excuses each property that the recommended formula violates under the same condition.
fn excuse_shared_violations<M: LagModel>(
    case: &Case<M>,
    table: &[ExpectedResult],
    results: &mut Results,
) {
    let title = M::build(M::RECOMMENDED, None, case.constants).title();
    let reference = results.reports.iter().find(|report| report.model == title);

    for cell in &mut results.matrix {
        if cell.condition.as_ref() != Some(&case.name) {
            continue;
        }
        let property = reference.and_then(|report| report.property(&cell.property));
        cell.is_excused = match property.map(|property| property.verdict) {
            Some(Verdict::Violated) => true,
            Some(Verdict::Holds | Verdict::NotTested) => false,
            // A search that ended early must not turn a known violation into a failure.
            Some(Verdict::Inconclusive) | None => is_documented(table, &title, &cell.property),
        };
    }
}

/// Lists the parts of the user's formulas that behave differently outside the searched models.
fn add_untested_parts<M: LagModel>(
    selection: &Selection<M>,
    search: &Search<'_>,
    results: &mut Results,
) {
    let budget = search.remaining_budget();
    for formula in &selection.formulas {
        let models = selection.cases.iter().map(|case| case.model_of(formula));
        match coverage::untested(formula, &models.collect_vec(), &budget) {
            Ok(parts) => results.untested.extend(parts),
            Err(reason) => {
                // The check is incomplete, as if the limit had stopped this formula's search.
                let mut cells = results.matrix.iter();
                let cell = cells.find(|cell| cell.profile == formula.name);
                let report = cell.expect("each formula was searched").report;
                results.reports[report].stopped = Some(reason);
            }
        }
    }
}
