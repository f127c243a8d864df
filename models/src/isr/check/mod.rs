//! `isrlab check isr`: finds exact bounds by graph analysis, confirms them with stateright, and compares them with the
//! documented ones.

pub(super) mod selection;
mod summary;

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use isrlab_checker::{Checker, PropertyReport, Report, StopReason, Verdict};
use isrlab_sim::protocol::IsrProfile;
use isrlab_sim::spec::invariant::StateQuantity;
use itertools::Itertools;

use self::selection::settings;
use super::bounds::graph::Graph;
use super::bounds::verify::{Mismatch, verify};
use super::bounds::{Bound, exact_bound};
use super::counter::{Counter, Limit};
use super::custom::coverage::RuleCoverage;
use super::custom::invariant::OWN;
use super::model::{IsrModel, Monitor};
use super::properties::{self, G1, G1_STRICT, HAS_COMMITTED, NEW_LEADER};
use super::setting::{Behaviour, Setting, Start};
use super::witness::Witness;
use super::witness::scenario::scenario;
use crate::check::budget::Budget;
use crate::check::expected::rows;
use crate::check::{
    Cell, Check, Comparison, Models, ProfileResult, Request, Results, Search, Sentence,
};
use crate::error::CheckError;
use crate::parameter::Parameter;
use crate::text::capitalize;

/// The time for the user's own rules and invariants, without `--timeout` and `--max-states`.
const OWN_TIMEOUT: Duration = Duration::from_secs(60);

/// The documented results: a row for each cell of `check isr --all`.
static EXPECTED: LazyLock<Vec<ExpectedBound>> =
    LazyLock::new(|| rows(include_str!("../../../expected/isr.csv")));

#[derive(serde::Deserialize)]
struct ExpectedBound {
    model: String,
    property: String,
    verdict: Verdict,
    /// Such as `15000 ms` or `unbounded`; empty if the counter has no unit.
    bound: String,
}

const PROFILE: &str = "\
Check only this profile, or the ISR rule and replica.lag.time.max.ms of a release such as kafka-3.9.1; repeatable \
[default: pre-4485, proposed-4485, post-4485 and equal-leo; equal-leo with --invariants]";

const RULE: &str = "\
Check your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable. It runs on top of each --profile, \
unless one of them names a rule";

const INVARIANTS: &str = "\
Also check the invariants in this file, as guarantees; repeatable. `faults` is the number of followers that may stop fetching";

const SET: &str = "\
Change replica.lag.time.max.ms (default 10s, or that of the release). For your own rule or invariants also rule.PARAMETER, rule.NAME.PARAMETER or \
min.insync.replicas (default 2 if an expression reads it); repeatable";

const BEHAVIOUR: &str = "\
How broker 2 fetches; repeatable. diligent: it keeps up. any: it may stop. returning: it may stop, and then keep up. \
Broker 3 may stop, or with --reads behaves like broker 2 [default: diligent and returning]";

/// The parameters and the searches of `isrlab check isr`.
pub static CHECK: Check = Check {
    name: "isr",
    alias: Some("kafka-4485"),
    about: "Does the leader keep the right followers in the ISR? (KAFKA-4485)",
    parameters: &[
        Parameter::names("profile", || IsrProfile::NAMES.to_vec(), PROFILE)
            .covering(|profile| Some(profile.base_name())),
        Parameter::names("rule", Vec::new, RULE)
            .any_text("FILE")
            .selects_subject(),
        Parameter::names("invariants", Vec::new, INVARIANTS).any_text("FILE"),
        Parameter::names("set", Vec::new, SET).any_text("KEY=VALUE"),
        Parameter::flag(
            "all",
            "Add three probes and, without --profile or --rule, the other profiles",
        )
        .keeps_survey(),
        Parameter::names("behaviour", || Behaviour::NAMES.to_vec(), BEHAVIOUR),
        Parameter::names(
            "start",
            || Start::NAMES.to_vec(),
            "How a run starts. established: all followers are in sync. election: the leader is new [default: both]",
        ),
        Parameter::optional(
            "followers",
            "1 or 2 [default: both; 1 with --reads, and for your own expressions unless they count replicas]",
        ),
        Parameter::optional(
            "lag",
            "Time passes in ticks, and N ticks make replica.lag.time.max.ms. If N does not divide that setting's default, a tick is 1 s [default: 4, or what your own durations need]",
        ),
        Parameter::optional(
            "period",
            "The leader looks for slow followers every N ticks [default: as in the profile]",
        ),
        Parameter::optional(
            "gap",
            "Maximum ticks between two fetches of a follower that keeps up [default: half of --lag]",
        ),
        Parameter::optional(
            "writes",
            "Maximum records appended per tick; batches if your own expressions count records [default: 1; any number of batches]",
        ),
        Parameter::flag("steady", "Append exactly --writes records in every tick"),
        Parameter::optional(
            "reads",
            "Maximum records per fetch response [default: no limit]",
        ),
        Parameter::number(
            "backlog",
            8,
            "With --reads: pause the producer while a follower is N or more records behind",
        ),
        Parameter::number(
            "messages",
            4,
            "replica.lag.max.messages for the profile max-messages; 4000 for your own expressions unless given",
        ),
    ],
    models: Models::Derived(search_all),
    summarize: summary::summarize,
};

/// The result for one counter in one setting.
struct Finding {
    setting: Setting,
    counter: &'static Counter,
    verdict: Verdict,
    /// `None` if the graph analysis ended early.
    bound: Option<Bound>,
    witness: Option<Witness>,
}

fn search_all(search: &mut Search<'_>, results: &mut Results) -> Result<(), CheckError> {
    let request @ Request { values, limits, .. } = search.request;
    let mut settings = settings(values).map_err(|error| values.restore_argument(error))?;
    // With one follower this probe holds under rules that violate it with two.
    if request.gate.requires(NEW_LEADER.info.name) && !values.is_given("followers") {
        let of_rules = settings.iter().filter(|it| it.own_invariant().is_none());
        let with_two = of_rules.map(|it| Setting {
            followers: 2,
            ..it.clone()
        });
        settings = settings.iter().cloned().chain(with_two).unique().collect();
    }
    let own = || {
        settings
            .iter()
            .filter_map(Setting::own_invariant)
            .map(|own| &own.invariant)
    };
    let names = own()
        .map(|it| &*it.name)
        .chain(properties::ALL.map(|it| it.info.name));
    request.validate(names.unique().collect(), [])?;
    let mut counters = properties::ALL.to_vec();
    let has_reads = values.is_given("reads");
    counters.retain(|&it| {
        let is_default =
            (!it.is_optional || values.is_given("all")) && !(has_reads && it == G1_STRICT);
        is_default
            || request.gate.requires(it.info.name)
            || request.properties.iter().any(|name| name == it.info.name)
    });
    let own_timeout =
        (limits.timeout.is_none() && limits.max_states.is_none()).then_some(OWN_TIMEOUT);
    let rules = values.definitions.rules.iter();
    let coverage = Vec::from_iter(rules.map(|(_, own)| RuleCoverage::new(own)));
    let started = Instant::now();
    // The user's own searches come first, and the small ones among them, so that no other uses up their time.
    let mut order = Vec::from_iter(settings.iter().enumerate());
    order.sort_by_key(|(_, it)| {
        (
            it.custom.is_none(),
            it.followers,
            it.writes,
            it.lag,
            it.start == Start::Election,
        )
    });
    let mut searches = search.in_parallel(
        &order,
        |&(index, setting), limits, states| {
            let mut counters = match setting.own_invariant() {
                Some(_) => vec![OWN[0]],
                // This setting was only added to test safety.
                None if setting.reads.is_some() && !has_reads => vec![HAS_COMMITTED, G1],
                None => counters.clone(),
            };
            counters.retain(|it| it.applies_to(setting));
            let mut limits = limits.clone();
            if let Some(timeout) = setting.custom.as_deref().and(own_timeout) {
                limits.timeout = Some(timeout.saturating_sub(started.elapsed()));
            }
            let budget = Budget::new(&limits, Some(states));
            let mut searched = analyse(setting, &counters, &coverage, &budget);
            if let Ok((report, found)) = &mut searched {
                report.model = setting.to_string();
                report.properties = found
                    .iter()
                    .map(|it| it.property(report, request))
                    .collect();
            }
            (index, searched)
        },
        |(_, searched)| searched.as_ref().ok().map(|(report, _)| report),
    );
    searches.sort_by_key(|(index, _)| *index);
    let mut findings = Vec::new();
    for (index, searched) in searches {
        let setting = &settings[index];
        let (report, found) =
            searched.map_err(|error| CheckError::Contradiction(format!("{setting}: {error}")))?;
        for (finding, property) in found.iter().zip(&report.properties) {
            results.matrix.push(finding.cell(property, results));
        }
        results.reports.push(report);
        findings.extend(found);
    }
    let own = own().map(|it| (OWN[0], &*it.name, &*it.text));
    let built_in = counters
        .iter()
        .map(|&it| (it, it.info.name, it.info.statement));
    results.sentences = own
        .unique_by(|&(_, name, text)| (name, text))
        .chain(built_in)
        .map(|(counter, name, statement)| sentence(counter, name, statement, &findings))
        .filter(|it| !it.results.is_empty())
        .collect();
    let built_in = settings.iter().filter(|it| it.own_rule().is_none());
    results.origins = built_in
        .map(|it| (it.base_name, summary::origin(it)))
        .collect();
    if results.reports.iter().all(Report::is_complete) {
        results
            .untested
            .extend(coverage.iter().flat_map(RuleCoverage::untested));
    }
    if !request.stops_at_counterexample {
        results.summary = summary::warnings(&settings, results, own_timeout);
        summary::describe_settings(&settings, results);
    }
    Ok(())
}

/// Whether the documented results have a violation of the property under the profile, in any setting.
fn is_documented(profile: &str, property: &str) -> bool {
    let start = format!("{profile}, ");
    let mut rows = EXPECTED.iter().filter(|it| it.model.starts_with(&start));
    rows.any(|it| it.property == property && it.verdict == Verdict::Violated)
}

/// Returns the bound of each counter, for the follower with the largest one. Adds the search to `coverage`.
fn bounds(
    setting: &Setting,
    counters: &[&'static Counter],
    coverage: &[RuleCoverage],
    budget: &Budget<'_>,
) -> Result<Vec<(&'static Counter, Bound)>, StopReason> {
    let graph = Graph::explore(setting, budget)?;
    for rule in coverage {
        rule.add(&graph, budget)?;
    }
    let bound = |counter: &&'static Counter| {
        let of_followers = match counter.invariant(setting) {
            Some(own) if own.reads(StateQuantity::is_of_follower) => {
                &OWN[..setting.followers.into()]
            }
            _ => &[*counter],
        };
        let bounds = of_followers
            .iter()
            .rev()
            .map(|&counter| Ok((counter, exact_bound(&graph, counter, budget)?)));
        let largest = bounds.process_results(|bounds| bounds.max_by_key(|(_, it)| it.size()));
        largest.map(|largest| largest.expect("there is a follower"))
    };
    counters.iter().map(bound).collect()
}

/// Finds the bounds in one setting, and confirms them.
fn analyse(
    setting: &Setting,
    counters: &[&'static Counter],
    coverage: &[RuleCoverage],
    budget: &Budget<'_>,
) -> Result<(Report, Vec<Finding>), Mismatch> {
    let unknown = |counter| Finding {
        setting: setting.clone(),
        counter,
        verdict: Verdict::Inconclusive,
        bound: None,
        witness: None,
    };
    let bounds = match bounds(setting, counters, coverage, budget) {
        Ok(bounds) => bounds,
        Err(reason) => {
            let report = Report {
                stopped: Some(reason),
                distinct_states: budget.visited(),
                ..Report::default()
            };
            return Ok((report, counters.iter().copied().map(unknown).collect()));
        }
    };
    let (mut report, witnesses) = verify(setting, &bounds, budget)?;
    if !report.is_complete() {
        report.distinct_states = report.distinct_states.max(budget.visited());
    }
    let findings = bounds
        .into_iter()
        .zip(witnesses)
        .map(
            |((counter, bound), witness)| match bound.verdict(counter.limit_in(setting)) {
                Verdict::Holds | Verdict::NotTested if !report.is_complete() => unknown(counter),
                verdict => Finding {
                    verdict,
                    bound: Some(bound),
                    witness,
                    ..unknown(counter)
                },
            },
        );
    let findings = findings.collect();
    Ok((report, findings))
}

impl Finding {
    fn name_and_statement(&self) -> (&str, &str) {
        let counter = self.counter;
        let setting = &self.setting;
        (counter.name_in(setting), counter.statement_in(setting))
    }

    /// `search` is the report of stateright, whose properties are about the exact bounds. A property that holds gets
    /// its worst case instead of a counterexample, if the request names it.
    fn property(&self, search: &Report, request: &Request) -> PropertyReport {
        let info = self.counter.info;
        let (name, statement) = self.name_and_statement();
        let is_named = request.properties.iter().any(|it| it == name);
        let searched = search.property(info.name);
        PropertyReport {
            name: name.to_owned(),
            statement: statement.to_owned(),
            premise: info.premise,
            kind: info.kind,
            verdict: self.verdict,
            premise_states: searched.map_or(0, |it| it.premise_states),
            violating_states: searched
                .filter(|_| self.verdict == Verdict::Violated)
                .map_or(0, |it| it.violating_states),
            counterexample: self
                .witness
                .as_ref()
                .filter(|it| it.violates() || is_named)
                .map(Witness::trace),
        }
    }

    /// Returns its entry of [`Results::matrix`]. Its report must be the next one in `results`.
    fn cell(&self, property: &PropertyReport, results: &Results) -> Cell {
        let setting = &self.setting;
        let counter = self.counter;
        let unit = match counter.limit {
            Limit::FiniteRemovals => Some(("removals", 1)),
            _ => counter
                .is_duration(setting)
                .then_some(("ms", setting.tick_ms)),
        };
        let value = unit.and_then(|(_, factor)| match self.bound.as_ref()? {
            Bound::Never => None,
            Bound::Exactly(value) => Some((i64::from(*value) * factor).to_string()),
            Bound::Unbounded(_) => Some("unbounded".to_owned()),
        });
        let is_finite = matches!(self.bound, Some(Bound::Exactly(_)));
        let unit = unit.filter(|_| is_finite).map(|(name, _)| name);
        let title = setting.to_string();
        let bound = value.iter().map(String::as_str).chain(unit).join(" ");
        let expected = EXPECTED
            .iter()
            .find(|it| it.model == title && it.property == property.name);
        let comparison = match expected {
            _ if self.verdict == Verdict::Inconclusive => Comparison::Unfinished,
            _ if !results.survey => Comparison::NotInTable,
            None => Comparison::Changed("there is no documented result".to_owned()),
            Some(it) if it.verdict == self.verdict && it.bound == bound => Comparison::AsExpected,
            Some(it) => {
                let [expected, actual] = [
                    [it.verdict.name(), &it.bound],
                    [self.verdict.name(), &bound],
                ]
                .map(|parts| parts.iter().filter(|it| !it.is_empty()).join(": "));
                Comparison::Changed(format!("expected {expected}, got {actual}"))
            }
        };
        // Where any bound would do, the Explorer tests the exact one, or one that the cycle exceeds.
        let reached = self
            .witness
            .as_ref()
            .map(|it| it.value - u16::from(it.violates()));
        let model = IsrModel {
            setting: setting.clone(),
            seen_premises: None,
            monitors: vec![Monitor {
                counter,
                max: counter.limit_in(setting).or(reached).unwrap_or(0),
                exact: None,
            }],
        };
        let witness = self.witness.clone();
        Cell {
            profile: setting.profile_name().to_owned(),
            model: title,
            is_documented: is_documented(setting.profile_name(), &property.name),
            value,
            unit,
            report: results.reports.len(),
            ..Cell::new(
                property,
                comparison,
                Arc::new(Checker::described(model)),
                Box::new(move |trace| trace.and(witness.as_ref()).map(scenario).transpose()),
            )
        }
    }

    /// Returns its bound in a few words; empty if the counter has no unit.
    fn detail(&self) -> String {
        match (&self.bound, self.counter.limit) {
            (Some(Bound::Unbounded(_)), _) => "no limit".to_owned(),
            (Some(Bound::Exactly(0)), _) if self.counter == G1 => "always".to_owned(),
            (Some(Bound::Exactly(0)), Limit::FiniteRemovals) => "never".to_owned(),
            (Some(Bound::Exactly(1)), Limit::FiniteRemovals) => "once".to_owned(),
            (Some(Bound::Exactly(count)), Limit::FiniteRemovals) => format!("{count} times"),
            (Some(Bound::Exactly(ticks)), _) if self.counter.is_duration(&self.setting) => {
                self.setting.time(*ticks)
            }
            _ => String::new(),
        }
    }
}

/// Returns the worst result of each rule for a property. `findings` are in the order of [`Results::matrix`].
fn sentence(counter: &Counter, name: &str, statement: &str, findings: &[Finding]) -> Sentence {
    let info = counter.info;
    let is_own = OWN.contains(&counter);
    let result = |profile: &str| {
        let of_rule = findings.iter().enumerate().filter(|(_, it)| {
            it.setting.profile_name() == profile && it.name_and_statement() == (name, statement)
        });
        // Of equally bad results, the first has the simplest setting.
        let worst = of_rule
            .clone()
            .rev()
            .max_by_key(|(_, it)| (it.verdict, it.bound.as_ref().and_then(Bound::size)));
        let verdict = worst.map_or(Verdict::NotTested, |(_, it)| it.verdict);
        let has_two = of_rule.clone().any(|(_, it)| it.setting.followers == 2);
        let with_one = of_rule
            .filter(|(_, it)| it.setting.followers == 1)
            .map(|(_, it)| it.verdict)
            .max();
        let mut detail = worst.map_or(String::new(), |(_, it)| it.detail());
        if (verdict, with_one) == (Verdict::Violated, Some(Verdict::Holds)) {
            detail += " with 2 followers";
        } else if (counter, verdict) == (NEW_LEADER, Verdict::Holds) && !has_two {
            // No built-in rule keeps it with two.
            detail += "with 1 follower";
        }
        // An invariant in one rule's file does not apply to the others.
        let is_expected = !is_own
            && findings.iter().any(|it| {
                it.setting.profile_name() == profile && (counter.is_promised)(&it.setting)
            });
        (worst.is_some() || is_expected).then(|| ProfileResult {
            profile: profile.to_owned(),
            condition: None,
            cell: worst.map(|(index, _)| index),
            verdict,
            detail: detail.trim_start().to_owned(),
        })
    };
    let profiles = findings.iter().map(|it| it.setting.profile_name()).unique();
    Sentence {
        sentence: if is_own {
            statement.to_owned()
        } else {
            capitalize(statement) + "."
        },
        property: name.to_owned(),
        kind: info.kind,
        allowed: false,
        violation: counter.harm.map(|harm| format!("the leader can {harm}")),
        results: profiles.filter_map(result).collect(),
    }
}
