//! `isrlab check isr`: finds exact bounds by graph analysis, confirms them with stateright, and compares them with the
//! documented ones.
//!
//! [`search_all`] connects its parts:
//!
//! 1. `selection.rs` turns the options into settings, one for each search.
//! 2. `plan.rs` orders the searches, and `analysis.rs` runs one of them.
//! 3. `finding.rs` has the result for one property in one setting. It becomes a *cell* of the results.
//! 4. `table.rs` and `summary.rs` combine the findings into rows and sentences. `gap.rs` adds a hint.

mod analysis;
mod finding;
mod gap;
mod plan;
pub(super) mod selection;
mod summary;
mod table;

use std::sync::Arc;

use itertools::{Itertools, chain};

use self::finding::Finding;
use self::plan::{SearchPlan, Task};
use self::selection::settings;
use self::table::Table;
use super::counter::Counter;
use super::custom::coverage::RuleCoverage;
use super::custom::invariant::OWN_FOR_BROKER_2;
use super::options::IsrOptions;
use super::properties;
use super::setting::Setting;
use crate::check::{CheckRequest, ModelFamily, SearchResults, SearchRunner};
use crate::error::CheckError;

/// The most states in one search of the user's own rule or invariant, without `--timeout` and `--max-states`.
/// Such a search takes about a minute and 2 GB. A limit on the time would give another verdict on a busy machine.
const OWN_STATES_MAX: usize = 10_000_000;

/// The check of this model.
pub static CHECK: ModelFamily = ModelFamily {
    name: "isr",
    has_scenarios: true,
    about: "Does the leader keep the right followers in the ISR? (KAFKA-4485)",
    summarize: summary::summarize,
};

/// Runs all searches that the options select, and fills in `results`.
pub(crate) fn search_all(
    options: &IsrOptions,
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let request = search.request;
    let limits = &request.limits;
    let settings = settings(options)?;

    // Reject an unknown property name before any search starts.
    let invariants = settings
        .iter()
        .filter_map(Setting::own_invariant)
        .map(|own| (&*own.invariant.name, &*own.invariant.text))
        .unique()
        .collect_vec();
    let names = chain!(
        invariants.iter().map(|&(name, _)| name),
        properties::ALL.map(|counter| counter.info.name)
    );
    request.validate(names.unique().collect(), [])?;

    let counters = selected_counters(request, options);
    let coverage: Vec<_> = options
        .definitions
        .rules
        .iter()
        .map(|(_, own)| Arc::new(RuleCoverage::new(own)))
        .collect();
    let has_limit = limits.timeout.is_some() || limits.max_states.is_some();
    let own_states_max = (!has_limit).then_some(OWN_STATES_MAX);
    let mut plan = SearchPlan::new(
        request,
        options,
        &settings,
        &counters,
        &coverage,
        own_states_max,
    );
    plan.run(search)?;
    plan.drop_settled();

    add_untested_comparisons(&coverage, &plan.tasks, results);
    // A rule can be sound at one lag time, and harmful at the other.
    let skipped = settings.iter().filter_map(|setting| {
        let (subject, _) = setting.custom.as_deref()?.skipped_lag_time.as_ref()?;
        Some(subject.clone())
    });
    results.untested.extend(skipped.unique());

    if !request.stops_at_counterexample {
        results.warnings = gap::hints(&plan.tasks, request, &search.remaining_budget());
        results
            .warnings
            .extend(summary::warnings(&plan.tasks, own_states_max));
        summary::describe_settings(&settings, options, results);
    }
    let built_in = settings
        .iter()
        .filter(|setting| setting.own_rule().is_none());
    results.origins = built_in
        .map(|setting| (setting.base_name, summary::origin(setting)))
        .collect();

    results.has_short_gap = settings.iter().any(|setting| setting.gap < setting.lag / 2);

    let findings = add_cells(plan.tasks, request, results);
    let table = Table {
        request,
        settings: &settings,
        findings: &findings,
    };
    let own_rows = invariants
        .iter()
        .map(|(name, text)| table.row(OWN_FOR_BROKER_2, name, text));
    let rows = counters
        .iter()
        .map(|counter| table.row(counter, counter.info.name, counter.info.statement));
    results.sentences = chain!(own_rows, rows)
        .filter(|row| !row.results.is_empty())
        .collect();
    Ok(())
}

/// Lists the comparisons of the user's rules that never had both results. Only complete searches can show that.
fn add_untested_comparisons(
    coverage: &[Arc<RuleCoverage>],
    tasks: &[Task],
    results: &mut SearchResults,
) {
    for rule in coverage {
        let is_partial = tasks
            .iter()
            .filter(|task| rule.is_tested_in(&task.setting))
            .any(Task::is_partial);
        if !is_partial {
            results.untested.extend(rule.untested());
        }
    }
}

/// Returns the built-in properties. An optional one needs `--all`, or an option that names it.
fn selected_counters(request: &CheckRequest, options: &IsrOptions) -> Vec<&'static Counter> {
    let mut counters = properties::ALL.to_vec();
    counters.retain(|counter| {
        let name = counter.info.name;
        let is_named =
            request.gate.requires(name) || request.properties.iter().any(|named| named == name);
        !counter.is_optional || is_named || options.all
    });
    counters
}

/// Adds the report and the cells of each task that has run. Returns the finding of each cell.
fn add_cells(
    tasks: Vec<Task>,
    request: &CheckRequest,
    results: &mut SearchResults,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for task in tasks {
        let Some(mut report) = task.report else {
            continue;
        };

        // stateright's properties only confirm the bounds. The user's results are the findings.
        report.properties = task
            .findings
            .iter()
            .map(|finding| finding.property(&report, request))
            .collect();
        for (finding, property) in task.findings.iter().zip(&report.properties) {
            results
                .matrix
                .push(finding.cell(property, request, results.reports.len()));
        }
        results.reports.push(report);
        findings.extend(task.findings);
    }
    findings
}
