//! Searches each selected formula under each *condition*, which is the set of faults in one search.

use isrlab_checker::{PropertyKind, Report, Verdict};
use itertools::Itertools;

use super::coverage::{self, Demand};
use super::selection::{Case, Selection};
use super::{LagModel, LagOptions};
use crate::check::{CheckRequest, Judged, SearchResults, SearchRunner, search_spaces};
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
        add_untested_parts(&selection, request, results);
    }
    Ok(())
}

/// Lists the parts of the user's formulas that behave differently outside the searched models.
fn add_untested_parts<M: LagModel>(
    selection: &Selection<M>,
    request: &CheckRequest,
    results: &mut SearchResults,
) {
    let properties = results
        .matrix
        .iter()
        .map(|cell| (&*cell.property, cell.kind));
    let judged = Judged::of(request, properties);

    for (index, formula) in selection.formulas.iter().enumerate() {
        // The strictest searches come first, because they usually test every part.
        let searches = selection
            .cases
            .iter()
            .map(|case| {
                (
                    demand(request, results, &judged, &formula.name, case),
                    &*case.formulas[index],
                )
            })
            .sorted_by_key(|(demand, _)| *demand)
            .collect_vec();

        let parts = coverage::untested(formula, M::READER, &searches);
        results.untested.extend(parts);
    }
}

/// Returns what the search of `case` has demanded of the lag of `formula`.
fn demand<M: LagModel>(
    request: &CheckRequest,
    results: &SearchResults,
    judged: &Judged,
    formula: &str,
    case: &Case<M>,
) -> Demand {
    let cells = results.matrix.iter().filter(|cell| {
        cell.profile == formula
            && cell.condition.as_ref() == Some(&case.name)
            && judged.contains(&cell.property)
    });
    let has_failed = cells.clone().any(|cell| {
        cell.kind == PropertyKind::Guarantee
            && cell.verdict == Verdict::Violated
            && cell.excuse.is_none()
            && !request.gate.allows_in_model(&cell.property)
    });
    let exactness = cells
        .filter(|cell| {
            M::EXACTNESS
                .iter()
                .any(|property| property.name() == cell.property)
        })
        .collect_vec();

    if has_failed || exactness.is_empty() {
        Demand::Other
    } else if exactness.iter().any(|cell| cell.excuse.is_some()) {
        Demand::NoWorse
    } else {
        Demand::Exact
    }
}
