//! `isrlab check isr`: finds exact bounds by graph analysis, confirms them with stateright, and compares them with the
//! documented ones.
//!
//! This file has the command's options, and [`search_all`] connects its parts:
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
use std::time::Duration;

use isrlab_protocol::IsrProfile;
use itertools::{Itertools, chain};

use self::finding::Finding;
use self::plan::{SearchPlan, Task};
use self::selection::settings;
use self::table::Table;
use super::counter::Counter;
use super::custom::coverage::RuleCoverage;
use super::custom::invariant::OWN_FOR_BROKER_2;
use super::properties;
use super::setting::{Behaviour, InitialStates, Setting};
use crate::check::{CheckRequest, ModelFamily, Models, SearchResults, SearchRunner};
use crate::error::CheckError;
use crate::parameter::ModelParameter;

/// The time for the user's own rules and invariants, without `--timeout` and `--max-states`.
const OWN_TIMEOUT: Duration = Duration::from_secs(60);

// The longer help texts of the options below.

const PROFILE: &str = "\
Check only this profile, or the ISR rule and replica.lag.time.max.ms of a release such as kafka-3.9.1; repeatable \
[default: pre-4485, proposed-4485, post-4485 and equal-leo; equal-leo with --invariants]";

const RULE: &str = "\
Check your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable. It runs on top of each --profile, \
unless one of them names a rule";

const INVARIANTS: &str = "\
Also check the invariants in this file, as guarantees; repeatable. `faults` is the number of followers that may stop or be slow";

const SET: &str = "\
Change replica.lag.time.max.ms (default 10s, or that of the release; both 10s and 30s for a rule with durations of its own). For your own rule or invariants also rule.PARAMETER, rule.NAME.PARAMETER or \
min.insync.replicas (default: each value for a rule, and 2 for an invariant); repeatable";

const BEHAVIOUR: &str = "\
How broker 2 fetches; repeatable. diligent: it keeps up. any: it may stop or be slow. returning: it may do that, and then keep up. \
The other followers may always stop or be slow [default: diligent and returning]";

/// The parameters and the searches of `isrlab check isr`.
pub static CHECK: ModelFamily = ModelFamily {
    name: "isr",
    has_scenarios: true,
    alias: Some("kafka-4485"),
    about: "Does the leader keep the right followers in the ISR? (KAFKA-4485)",
    parameters: &[
        ModelParameter::names("profile", || IsrProfile::NAMES.to_vec(), PROFILE)
            .covering(|profile| Some(profile.base_name())),
        ModelParameter::names("rule", Vec::new, RULE)
            .any_text("FILE"),
        ModelParameter::names("invariants", Vec::new, INVARIANTS).any_text("FILE"),
        ModelParameter::names("set", Vec::new, SET).any_text("KEY=VALUE"),
        ModelParameter::flag(
            "all",
            "Add three probes and, without --profile or --rule, the other profiles. Finish large searches even if their rule has failed",
        )
        .keeps_survey(),
        ModelParameter::names("behaviour", || Behaviour::NAMES.to_vec(), BEHAVIOUR),
        ModelParameter::names(
            "start",
            || InitialStates::NAMES.to_vec(),
            "How a run starts. established: all followers are in sync. election: the leader is new [default: both]",
        ),
        ModelParameter::optional(
            "followers",
            "Search exactly 1 or 2 followers; 2 takes much longer [default: any number, or 1 to 4 if your rule counts replicas]",
        ),
        ModelParameter::optional(
            "lag",
            "Time passes in ticks, and N ticks make replica.lag.time.max.ms. If N does not divide that setting's default, a tick is 1 s [default: 4, or what your own durations need]",
        ),
        ModelParameter::optional(
            "period",
            "The leader looks for slow followers every N ticks [default: as in the profile]",
        ),
        ModelParameter::time(
            "gap",
            "The longest time between two fetches of a follower that keeps up: N ticks, or a duration such as 1s [default: half of replica.lag.time.max.ms]",
        ),
        ModelParameter::optional(
            "writes",
            "Maximum records appended per tick, or batches if your own expressions count records. A value above all of the rule's constants is no limit [default: 1 for max-messages, otherwise no limit]",
        ),
        ModelParameter::flag("steady", "Append in every tick. If --writes is a limit, each append has exactly that size"),
        ModelParameter::number(
            "messages",
            4,
            "replica.lag.max.messages for the profile max-messages; 4000 for your own expressions unless given",
        ),
    ],
    models: Models::Derived(search_all),
    summarize: summary::summarize,
};

/// Runs all searches that the request selects, and fills in `results`.
fn search_all(
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let request = search.request;
    let CheckRequest { values, limits, .. } = request;
    let settings = settings(values).map_err(|error| values.restore_argument(error))?;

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

    let counters = selected_counters(request);
    let coverage: Vec<_> = values
        .definitions
        .rules
        .iter()
        .map(|(_, own)| Arc::new(RuleCoverage::new(own)))
        .collect();
    let has_limit = limits.timeout.is_some() || limits.max_states.is_some();
    let own_timeout = if has_limit { None } else { Some(OWN_TIMEOUT) };
    let mut plan = SearchPlan::new(request, &settings, &counters, &coverage, own_timeout);
    plan.run(search)?;
    plan.drop_settled();

    add_untested_comparisons(&coverage, &plan.tasks, results);

    if !request.stops_at_counterexample {
        results.warnings = gap::hints(&plan.tasks, request, &search.remaining_budget());
        results
            .warnings
            .extend(summary::warnings(&plan.tasks, own_timeout));
        summary::describe_settings(&settings, values, results);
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
fn selected_counters(request: &CheckRequest) -> Vec<&'static Counter> {
    let mut counters = properties::ALL.to_vec();
    counters.retain(|counter| {
        let name = counter.info.name;
        let is_named =
            request.gate.requires(name) || request.properties.iter().any(|named| named == name);
        !counter.is_optional || is_named || request.values.is_given("all")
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
