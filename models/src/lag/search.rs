//! Searches each selected formula under each *condition*, which is the set of faults in one search.

use isrlab_checker::Report;
use itertools::Itertools;

use super::selection::{Case, Selection};
use super::{LagModel, LagOptions, coverage};
use crate::check::{SearchResults, SearchRunner, search_spaces};
use crate::error::CheckError;

/// Searches each formula under each condition. Fails if an option is invalid.
///
/// `size` gets the name of a condition, and returns the bound for its search, still without its faults.
pub(crate) fn search_all<M: LagModel>(
    options: &LagOptions,
    size: impl Fn(&str) -> Result<M::Constants, CheckError>,
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let request = search.request;
    let selection = Selection::<M>::new(options, size)?;
    search_spaces(&selection.state_spaces(), search, results)?;

    if results.reports.iter().all(Report::is_complete) && !request.stops_at_counterexample {
        add_untested_parts(&selection, search, results);
    }
    Ok(())
}

/// Lists the parts of the user's formulas that behave differently outside the searched models.
fn add_untested_parts<M: LagModel>(
    selection: &Selection<M>,
    search: &SearchRunner<'_>,
    results: &mut SearchResults,
) {
    let budget = search.remaining_budget();
    for formula in &selection.formulas {
        // If a search has excused a wrong lag, that excuse would also hide a wrong part.
        let cases = selection
            .cases
            .iter()
            .filter(|case| !excuses_wrong_lag(results, &formula.name, case));
        let models = cases.map(|case| case.model_of(formula)).collect_vec();

        match coverage::untested(formula, &models, &budget) {
            Ok(parts) => results.untested.extend(parts),
            Err(reason) => {
                // The check is incomplete, as if the limit had stopped this formula's search.
                let cell = results
                    .matrix
                    .iter()
                    .find(|cell| cell.profile == formula.name);
                let report = cell.expect("each formula was searched").report;
                results.reports[report].stopped = Some(reason);
            }
        }
    }
}

/// Whether `formula` has an excused violation of [`LagModel::EXACTNESS`] in the search of `case`.
fn excuses_wrong_lag<M: LagModel>(results: &SearchResults, formula: &str, case: &Case<M>) -> bool {
    results
        .matrix
        .iter()
        .filter(|cell| cell.profile == formula && cell.condition.as_ref() == Some(&case.name))
        .filter(|cell| cell.excuse.is_some())
        .any(|cell| {
            M::EXACTNESS
                .iter()
                .any(|property| property.name() == cell.property)
        })
}
