//! The pipeline that all checks share.
//!
//! A *check* is one subcommand of `isrlab check`. [`ModelRequest::run`](crate::ModelRequest::run) builds the models that its options
//! describe, searches each, compares the results with the tables in `models/expected`, and returns [`ModelCheckResults`].
//!
//! A *profile* is a version of the protocol, and a *condition* is a named set of faults. A violated *guarantee* fails
//! the check, and a *probe* only answers a question. The user changes that with the *gate*: `--require` and `--allow`.

pub(crate) mod budget;
mod excuses;
pub(crate) mod expected;
mod judged;
mod results;
mod search;
mod search_results;
pub(crate) mod summary;

use std::sync::Arc;

pub(crate) use excuses::Situation;
pub use expected::{ExpectedResult, SnapshotComparison, compare, table};
use isrlab_checker::{Checker, Describe, Limits, PropertyKind};
use isrlab_scenarios::CheckNames;
use isrlab_verdicts::{Gate, Observed, Policy, Source, Strictness, judge};
use itertools::Itertools;
pub use judged::Judged;
pub(crate) use results::CellSource;
pub use results::{Glossary, ModelCell, ModelCheckResults, ProfileNoun, ProfileResult, Sentence};
pub use search::SearchProgress;
pub(crate) use search::SearchRunner;
pub(crate) use search_results::SearchResults;

use crate::definitions::Definitions;
use crate::error::CheckError;
use crate::replay::{ReplayError, ScenarioWriter};

/// A family of models with common options: one variant of [`ModelOptions`](crate::ModelOptions).
#[derive(Debug)]
pub struct ModelFamily {
    /// The subcommand of `isrlab check`.
    pub name: &'static str,
    /// Whether its counterexamples can become scenarios for the simulator.
    pub has_scenarios: bool,
    /// The question that the check answers. It may end with a ticket in parentheses.
    pub about: &'static str,
    /// Sets [`ModelCheckResults::summary`]. It may also reword the other texts.
    pub(crate) summarize: fn(&mut ModelCheckResults),
}

/// The part of a check that all models share: the limits of the searches, and how to judge their results.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    /// Whether no option selects a profile, a rule, a condition or a bound.
    pub(crate) is_survey: bool,
    /// The user's rules, formulas and invariants; `None` if the model takes none.
    pub(crate) definitions: Option<Definitions>,
    /// The number of threads for all searches together; `None` uses all cores. A search that ends does not depend on it.
    pub threads: Option<usize>,
    /// The limit on states applies to each search, and the others to all together.
    pub limits: Limits,
    /// The properties whose counterexamples are wanted: see [`ModelCheckResults::selected`]. A violation of such a
    /// guarantee fails, even if it is stored or excused. Unless all of them are probes, only these properties and the
    /// required ones are [`Judged`], and a search stops once they are all violated.
    pub properties: Vec<String>,
    /// `--require` and `--allow`. A required probe becomes a guarantee.
    pub gate: Gate,
    /// Whether the check has `--strict`. It can be [a test](Self::strictness) without that.
    pub strict: bool,
    /// Whether to skip the remaining searches once one has a wanted counterexample. The results then cover only
    /// the searches so far, and have no summary.
    pub stops_at_counterexample: bool,
}

impl CheckRequest {
    /// Returns how much the check demands.
    pub fn strictness(&self) -> Strictness {
        Strictness::of(self.strict, &self.gate, self.is_about_own_work())
    }

    /// Whether the user has given a rule, a formula or an invariant.
    fn is_about_own_work(&self) -> bool {
        let definitions = self.definitions.as_ref();
        definitions.is_some_and(|definitions| definitions.has_own_work)
    }

    /// Returns the policy that judges the results of the searches.
    pub fn policy(&self) -> Policy {
        Policy {
            gate: self.gate.clone(),
            strictness: self.strictness(),
            source: Source::Model,
        }
    }

    /// Checks the request's property names. `searched` are the properties of the selected models. The gate may also
    /// name `others`, which the check has only under other profiles or conditions.
    pub(crate) fn validate<'a>(
        &self,
        searched: Vec<&'a str>,
        others: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), CheckError> {
        if let Some(name) = self
            .properties
            .iter()
            .find(|name| !searched.contains(&name.as_str()))
        {
            return Err(CheckError::Invalid(format!(
                "--property {name}: the selected models have no such property; accepted are {}",
                searched.join(", ")
            )));
        }

        let names = CheckNames::of_model(searched.into_iter().chain(others));
        self.gate
            .validate(&names)
            .map_err(|error| CheckError::Invalid(error.to_string()))
    }

    /// Checks the request's names against the properties of `spaces`, and those that `table` has for this `check`.
    fn validate_for(
        &self,
        check: &str,
        spaces: &[StateSpace],
        table: &[ExpectedResult],
    ) -> Result<(), CheckError> {
        let properties = spaces.iter().flat_map(|space| &space.checker.properties);
        let rows = table.iter().filter(|row| row.model.starts_with(check));
        self.validate(
            properties.map(|info| info.name).unique().collect(),
            rows.map(|row| row.property.as_str()),
        )
    }

    /// Whether `--property` or `--require` names the property.
    pub(crate) fn names(&self, property: &str) -> bool {
        self.gate.requires(property) || self.properties.iter().any(|named| named == property)
    }

    /// Returns why a violation of `property` is excused in this situation. A property that the user names has no excuse.
    pub(crate) fn excuse(&self, situation: Situation<'_>, property: &str) -> Option<&'static str> {
        if self.names(property) {
            return None;
        }
        excuses::reason(situation, property)
    }

    /// Whether a violation of `property` passes, because a survey has found it as it is stored.
    pub(crate) fn expects(&self, property: &str, comparison: &SnapshotComparison) -> bool {
        let is_as_stored = matches!(
            comparison,
            SnapshotComparison::AsExpected | SnapshotComparison::Unfinished
        );
        self.is_survey && is_as_stored && !self.names(property)
    }

    /// Whether the user asks for a counterexample to this property: by its name, or else because it is a guarantee.
    pub(crate) fn wants_counterexample(&self, name: &str, kind: PropertyKind) -> bool {
        if !self.properties.is_empty() {
            self.properties.iter().any(|named| named == name)
        } else if !self.gate.require.is_empty() {
            self.gate.requires(name)
        } else {
            self.fails_on(name, kind, false)
        }
    }

    /// Whether a violation of a property fails the command. `is_listed` says that a table expects or excuses it.
    pub(crate) fn fails_on(&self, property: &str, kind: PropertyKind, is_listed: bool) -> bool {
        fails_under(&self.policy(), property, kind, is_listed)
    }

    /// Returns the kind as which a property is shown and searched: a guarantee if [`judge`] fails on its violation,
    /// `--allow` aside. Its observations keep the model's own `kind`.
    pub(crate) fn kind_of(&self, property: &str, kind: PropertyKind) -> PropertyKind {
        let mut policy = self.policy();
        policy.gate.allow.clear();
        if fails_under(&policy, property, kind, false) {
            PropertyKind::Guarantee
        } else {
            kind
        }
    }

    /// Runs the searches of a `family` with `search_all`, and completes their results.
    pub(crate) fn run(
        &self,
        family: &ModelFamily,
        on_progress: &mut dyn FnMut(SearchProgress),
        search_all: impl FnOnce(&mut SearchRunner<'_>, &mut SearchResults) -> Result<(), CheckError>,
    ) -> Result<ModelCheckResults, CheckError> {
        let search = &mut SearchRunner::new(self, on_progress);
        let mut searched = SearchResults {
            check: family.name,
            ..SearchResults::default()
        };

        search_all(search, &mut searched)?;
        search.finish(&searched.reports);

        let mut results = searched.finish(family.question(self), self);
        if !self.stops_at_counterexample {
            family.write_summary(self, &mut results);
        }
        Ok(results)
    }
}

/// Like [`CheckRequest::fails_on`], under any `policy`.
fn fails_under(policy: &Policy, property: &str, kind: PropertyKind, is_listed: bool) -> bool {
    let result = Observed::Violated(results::foreseen(is_listed));
    let violation = results::observe(property, kind, result, "");
    judge(&violation, policy).outcome.is_failure()
}

/// Searches the models, and adds their cells and sentences to `results`. Fails if the request names an unknown property.
pub(crate) fn search_spaces(
    spaces: &[StateSpace],
    search: &mut SearchRunner<'_>,
    results: &mut SearchResults,
) -> Result<(), CheckError> {
    let request = search.request;
    let table = table();
    request.validate_for(results.check, spaces, &table)?;

    results.add(spaces, search.run(spaces, &table), request);
    results.sentences = summary::sentences(results, request);
    Ok(())
}

impl ModelFamily {
    /// Returns the question. The ticket at its end is left out if the check is about the user's own work.
    fn question(&self, request: &CheckRequest) -> &'static str {
        match self.about.split_once(" (") {
            Some((question, _ticket)) if request.is_about_own_work() => question,
            _ => self.about,
        }
    }

    /// Completes [`ModelCheckResults::summary`], which so far has only the warnings of the searches.
    fn write_summary(&self, request: &CheckRequest, results: &mut ModelCheckResults) {
        let warnings = results.summary.clone();
        (self.summarize)(results);
        summary::lead_with_unexpected(results);

        // A user who names properties gets a summary of those instead.
        if !request.properties.is_empty() {
            results.summary = summary::of_properties(results, &request.properties);
            results.summary.extend(warnings);
        }
        results.terms.retain(|term| !results.summary.contains(term));
    }
}

/// One model of a check, with the labels of its results.
pub(crate) struct StateSpace {
    pub(crate) checker: Arc<Checker>,
    /// The name of the profile, such as `kip-320`; in the survey of `check cluster`, the name of the search.
    pub(crate) profile: String,
    /// The profile in a summary, with the user's changes to it.
    pub(crate) subject: String,
    /// The definition of the profile.
    pub(crate) about: Option<String>,
    /// The name of the condition.
    pub(crate) condition: Option<String>,
    /// The condition as a phrase, such as "after a task restart". May be empty.
    pub(crate) when: String,
    /// Whether the search stops once it has found all its violations in `models/expected`. Without any, it is complete.
    pub(crate) stops_at_documented: bool,
    /// Whether this is the next state space [without its history](Describe::without_history), so that one search
    /// covers both.
    pub(crate) is_within_next: bool,
    /// Converts a counterexample into a scenario for the simulator.
    pub(crate) replay: Arc<ScenarioWriter>,
}

impl StateSpace {
    /// Returns a state space whose counterexamples cannot be replayed.
    pub(crate) fn new(profile: &str, model: impl Describe) -> Self {
        const NO_REPLAY: &str = "the simulator cannot replay this model; use --out DIR to write its counterexamples as text";
        Self {
            checker: Arc::new(Checker::described(model)),
            profile: profile.to_owned(),
            subject: profile.to_owned(),
            about: None,
            condition: None,
            when: String::new(),
            stops_at_documented: false,
            is_within_next: false,
            replay: Arc::new(|_| Err(ReplayError::Unsupported(NO_REPLAY))),
        }
    }

    /// Returns a state space for each condition and profile. `build` gets the profile and the condition's faults.
    pub(crate) fn matrix<P: Copy, C: Copy>(
        conditions: &[FaultCondition<C>],
        profiles: &[P],
        build: impl Fn(P, C) -> Self,
    ) -> Vec<Self> {
        let pairs = conditions.iter().cartesian_product(profiles);
        pairs
            .map(|(condition, &profile)| Self {
                condition: Some(condition.name.to_owned()),
                when: condition.when.to_owned(),
                ..build(profile, condition.faults)
            })
            .collect()
    }
}

/// A named set of faults under which each profile of a model is searched.
#[derive(Clone, Copy)]
pub(crate) struct FaultCondition<Constants> {
    pub name: &'static str,
    /// The condition as a phrase for the summary, such as "after a restart".
    pub when: &'static str,
    /// The model's constants, apart from its size.
    pub faults: Constants,
}

/// Returns the `named` items once each, in the order of `all`. If none is named, it returns all.
pub(crate) fn chosen<T: Copy + PartialEq>(all: &[T], named: &[T]) -> Vec<T> {
    let is_chosen = |item: &T| named.is_empty() || named.contains(item);
    all.iter().copied().filter(is_chosen).collect()
}
