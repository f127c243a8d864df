//! The results of a check, in one structure for all models.
//!
//! A *cell* is the result for one property of one model. A *profile* is a version of the protocol, and
//! a *condition* is a named set of faults or other parameters. A *guarantee* is a property that
//! must hold.
//!
//! [`ModelCheckResults::matrix`] has all cells. A [`Sentence`] is one row of the table that the user sees: a property, with
//! its worst cell under each profile and condition. [`ModelCheckResults::checks`] turns cells into the checks that decide
//! the exit code. The *gate* applies `--require` and `--allow` to them.
//!
//! # When a violation passes
//!
//! All models have one rule. A violated guarantee fails, unless a row of this table applies:
//!
//! | the violation is | meaning                                          | mark |
//! |------------------|--------------------------------------------------|------|
//! | *expected*       | a survey finds it as `models/expected` stores it | ✗    |
//! | *excused*        | it is listed as known: see `excuses.rs`          | !    |
//! | *allowed*        | the settings or `--allow` permit it              | !    |
//!
//! A *survey* is a check without a selection. For example, `weak-isr` has a stored violation under `truncate-to-hw`.
//! So `isrlab check replication` passes, but fails if the user selects that profile, or another bound.
//! A guarantee that `--property` or `--require` names is neither expected nor excused.
//! With `--property`, the other guarantees are not [`Judged`], and have no checks.
//!
//! # Life cycle
//!
//! [`CheckRequest::run`] builds the results in three steps:
//!
//! 1. The check searches its models, and collects their reports, cells and sentences in `SearchResults`.
//! 2. `SearchResults::finish` judges those by the user's request, and returns [`ModelCheckResults`].
//! 3. The check writes the summary from the judged results.

use std::collections::BTreeMap;
use std::sync::Arc;

use isrlab_checker::trace::Trace;
use isrlab_checker::{Checker, PropertyKind, PropertyReport, Report, StopReason, Verdict};
use isrlab_verdicts::{
    CheckId, CheckKind, CheckTotal, Fact, Foreseen, Gap, Observation, Observed, Policy, judge,
};
use itertools::Itertools;
use serde::Serialize;

use super::expected::SnapshotComparison;
use super::{CheckRequest, Judged};
use crate::replay::ReplayError;

/// The evidence of a cell with [`ModelCell::is_unconfirmed`].
const UNCONFIRMED: &str = "a possible violation is not confirmed";

/// What a check calls its profiles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProfileNoun {
    /// Versions of the protocol.
    #[default]
    Profile,
    /// Formulas for a lag.
    Formula,
    /// Searches of the cluster model.
    Search,
}

impl ProfileNoun {
    /// Returns the noun as the heading of a column.
    pub fn heading(self) -> &'static str {
        match self {
            ProfileNoun::Profile => "profile",
            ProfileNoun::Formula => "formula",
            ProfileNoun::Search => "search",
        }
    }
}

/// The output of [`ModelRequest::run`](crate::ModelRequest::run). It contains nothing that depends on the clock.
#[derive(Default, Serialize)]
pub struct ModelCheckResults {
    /// The name of the check.
    pub check: &'static str,
    /// The question of the check. It names no ticket if the user has given a rule or an invariant.
    pub about: &'static str,
    /// Whether the user selected no profile, rule, condition or bound. Such a check is called a survey. It
    /// fails if any result differs from `models/expected`.
    pub survey: bool,
    /// The result in a few sentences, the most important first.
    pub summary: Vec<String>,
    /// The names that the summary and the table use.
    pub glossaries: Vec<Glossary>,
    /// Sentences that define the terms of the summary. May be empty.
    pub terms: Vec<String>,
    /// The heading of a column of profiles.
    #[serde(skip)]
    pub profile_noun: ProfileNoun,
    /// The properties that are beside the check's question. The terminal omits them unless they fail.
    #[serde(skip)]
    pub secondary: &'static [&'static str],
    /// Each property as a sentence, with its result under each profile.
    pub sentences: Vec<Sentence>,
    /// A note beside a profile in the table, such as "since 2.1", by profile name. Only `check isr` has them.
    pub origins: BTreeMap<&'static str, &'static str>,
    /// What the summary calls a profile, with the user's changes to it, by profile name. The default is that name.
    #[serde(skip)]
    pub names_in_summary: BTreeMap<String, String>,
    /// Entries for a [`Glossary`]: the name and the definition of each profile that has one, in display order.
    #[serde(skip)]
    pub profile_definitions: Vec<(String, String)>,
    /// Whether `check isr` has demanded more frequent fetches of a follower that keeps up than a simulation does.
    #[serde(skip)]
    pub has_short_gap: bool,
    /// The bounds of the search, in sentences. The first has the main ones, and should fit on one line.
    pub searched: Vec<String>,
    /// The individual results, in display order.
    pub matrix: Vec<ModelCell>,
    /// The indices in `matrix` for [`CheckRequest::properties`], or all if that is empty. The most important comes
    /// first.
    pub selected: Vec<usize>,
    /// The report of each search.
    pub reports: Vec<Report>,
    /// Actions that were never taken and premises that were never true, one sentence each.
    pub unexercised: Vec<String>,
    /// The judged properties, the actions, and the comparisons of the user's rules that no search has tested.
    pub untested: Vec<String>,
    /// The user's `--require`, `--allow` and `--strict`.
    #[serde(skip)]
    pub policy: Policy,
    /// The properties that decide the verdict.
    #[serde(skip)]
    pub judged: Judged,
}

/// A list of definitions.
#[derive(Serialize)]
pub struct Glossary {
    /// The kind of the names, such as "Faults".
    pub title: &'static str,
    /// Each name with its meaning.
    pub entries: Vec<(String, String)>,
}

/// The result for one property of one model.
#[derive(Serialize)]
pub struct ModelCell {
    /// The name of the profile, such as `kip-320`; in the survey of `check cluster`, the name of the search.
    pub profile: String,
    /// The name of the condition; `None` if the check has no `--condition`.
    pub condition: Option<String>,
    /// [`Report::model`] of its search.
    pub model: String,
    /// The name that `--property` takes.
    pub property: String,
    /// The kind under the policy of the check.
    pub kind: PropertyKind,
    /// The result of the search, whether or not it was expected.
    pub verdict: Verdict,
    /// Whether the search found a violation that a real cluster may not have, or a bound that it may exceed.
    /// The verdict is then `Inconclusive`.
    #[serde(rename = "unconfirmed")]
    pub is_unconfirmed: bool,
    /// The number of replicas in the search, if the user's rule reads that number.
    #[serde(skip)]
    pub(crate) counted_replicas: Option<u8>,
    /// The exact bound, for properties that are about one: a number or `unbounded`.
    pub value: Option<String>,
    /// The unit of a finite `value`: `ms` or `removals`.
    pub unit: Option<&'static str>,
    /// See [`PropertyReport::counterexample_states`].
    pub counterexample_states: Option<usize>,
    /// How the result compares with the expected one.
    pub comparison: SnapshotComparison,
    /// The listed reason for this violation, if it is excused.
    pub excuse: Option<&'static str>,
    /// Whether a survey expects this violation.
    #[serde(skip)]
    pub(crate) is_expected: bool,
    /// The circumstances of the search as a phrase, such as "after a task restart". May be empty.
    #[serde(skip)]
    pub(crate) when: String,
    /// An index into [`ModelCheckResults::reports`].
    pub(crate) report: usize,
    /// A model that has the property, for stateright's Explorer.
    #[serde(skip)]
    pub checker: Arc<Checker>,
    #[serde(skip)]
    pub(crate) scenario: ToScenario,
}

/// Implements [`ModelCheckResults::scenario`], given the cell's counterexample.
pub(super) type ToScenario = Box<dyn Fn(Option<&Trace>) -> Result<Option<String>, ReplayError>>;

/// The search that a cell comes from. Each field becomes the field of [`ModelCell`] with the same name.
pub(crate) struct CellSource {
    pub(crate) profile: String,
    pub(crate) condition: Option<String>,
    pub(crate) model: String,
    pub(crate) report: usize,
}

impl ModelCell {
    /// Returns a cell without an excuse or an exact bound.
    pub(crate) fn new(
        request: &CheckRequest,
        source: CellSource,
        property: &PropertyReport,
        comparison: SnapshotComparison,
        checker: Arc<Checker>,
        scenario: ToScenario,
    ) -> Self {
        Self {
            profile: source.profile,
            condition: source.condition,
            model: source.model,
            property: property.name.clone(),
            kind: request.kind_of(&property.name, property.kind),
            verdict: property.verdict,
            is_unconfirmed: false,
            counted_replicas: None,
            excuse: None,
            is_expected: request.expects(&property.name, &comparison),
            value: None,
            counterexample_states: property.counterexample_states(),
            comparison,
            unit: None,
            checker,
            when: String::new(),
            report: source.report,
            scenario,
        }
    }
}

/// Says whether a violation was known before the search. `is_listed` says that a table expects or excuses it.
pub(super) fn foreseen(is_listed: bool) -> Foreseen {
    if is_listed {
        Foreseen::Expected
    } else {
        Foreseen::No
    }
}

/// Observes the `result` for a property of a model.
pub(super) fn observe(
    property: &str,
    kind: PropertyKind,
    result: Observed,
    evidence: &str,
) -> Observation {
    Observation {
        kind: match kind {
            PropertyKind::Guarantee => CheckKind::Guarantee,
            PropertyKind::AllowedLoss => CheckKind::AllowedLoss,
            PropertyKind::Probe => CheckKind::Probe,
        },
        ..Observation::new(CheckId::Model(property.to_owned()), result, evidence)
    }
}

/// A property as a sentence, with its result under each profile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Sentence {
    /// A full sentence, or the text of the user's invariant.
    pub sentence: String,
    /// The name that `--property` takes.
    pub property: String,
    /// The kind under the policy of the check.
    pub kind: PropertyKind,
    /// Whether it is an allowed loss, or a guarantee that `--allow` covers.
    pub allowed: bool,
    /// What a violation means, as a clause such as "the leader can stop commits forever".
    #[serde(skip)]
    pub(crate) violation: Option<String>,
    /// The worst result for each profile and condition, in display order.
    pub results: Vec<ProfileResult>,
}

/// The worst result of one profile over all its searches under one condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ProfileResult {
    /// See [`ModelCell::profile`].
    pub profile: String,
    /// See [`ModelCell::condition`].
    pub condition: Option<String>,
    /// The index of the worst cell in [`ModelCheckResults::matrix`]; `None` if no model has the property.
    pub cell: Option<usize>,
    /// The verdict of the worst cell; [`Verdict::NotTested`] if no model has the property.
    pub verdict: Verdict,
    /// A few words beside the mark, such as the exact bound. May be empty.
    pub detail: String,
    /// If a property of `check isr` holds: the clusters that the result covers, such as `any number of followers`.
    pub covers: Option<String>,
    /// See [`ModelCell::excuse`].
    pub excuse: Option<&'static str>,
}

impl Sentence {
    /// Returns a row without results. `kind` is the model's own, before the policy of the check.
    pub(crate) fn new(
        request: &CheckRequest,
        property: &str,
        kind: PropertyKind,
        sentence: String,
    ) -> Self {
        let kind = request.kind_of(property, kind);
        Sentence {
            sentence,
            property: property.to_owned(),
            kind,
            allowed: kind == PropertyKind::AllowedLoss
                || (kind == PropertyKind::Guarantee && request.gate.allows_in_model(property)),
            violation: None,
            results: Vec::new(),
        }
    }

    /// Whether no search of this profile has tested the property, under any condition.
    fn is_untested_under(&self, profile: &str) -> bool {
        self.results
            .iter()
            .filter(|result| result.profile == profile)
            .all(|result| result.verdict == Verdict::NotTested)
    }

    /// As [`Sentence::profiles_with`], without the results that are excused.
    pub(crate) fn promising_profiles_with(&self, verdict: Verdict) -> Vec<&str> {
        let results = self
            .results
            .iter()
            .filter(|result| result.verdict == verdict && result.excuse.is_none());
        results
            .map(|result| result.profile.as_str())
            .unique()
            .collect()
    }

    /// Returns the profiles that have this verdict under some condition.
    pub(crate) fn profiles_with(&self, verdict: Verdict) -> Vec<&str> {
        self.results
            .iter()
            .filter(|result| result.verdict == verdict)
            .map(|result| result.profile.as_str())
            .unique()
            .collect()
    }
}

impl ModelCheckResults {
    /// Whether a property counts as untested. A guarantee must be tested under each profile, and any other property
    /// under at least one.
    ///
    /// In a survey, one profile is always enough: its table says which searches test what, and any difference fails.
    pub(super) fn is_untested(&self, sentence: &Sentence) -> bool {
        let needs_each_profile =
            sentence.kind == PropertyKind::Guarantee && !sentence.allowed && !self.survey;
        let mut profiles = sentence.results.iter().map(|result| &result.profile);
        if needs_each_profile {
            profiles.any(|profile| sentence.is_untested_under(profile))
        } else {
            profiles.all(|profile| sentence.is_untested_under(profile))
        }
    }

    /// Adds a glossary of names and their meanings, unless there are none.
    pub(crate) fn define(
        &mut self,
        title: &'static str,
        entries: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) {
        let entries = entries
            .into_iter()
            .map(|(name, meaning)| (name.into(), meaning.into()))
            .collect_vec();
        if !entries.is_empty() {
            self.glossaries.push(Glossary { title, entries });
        }
    }

    /// Completes [`ModelCheckResults::untested`] and [`ModelCheckResults::unexercised`].
    pub(super) fn record_gaps(&mut self) {
        // These go before the untested parts of the user's rules, which the searches have already added.
        self.untested
            .splice(..0, self.untested_properties_and_actions());
        for report in &self.reports {
            self.unexercised.extend(
                report
                    .unexercised()
                    .iter()
                    .map(|gap| format!("{}: {gap}", report.model)),
            );
        }
    }

    /// Returns the names of the guarantees that were not judged, because `--property` names others.
    ///
    /// They are in the order of [`ModelCheckResults::sentences`], whatever their results. The list is empty without
    /// `--property`, and if that option names only probes.
    pub fn unjudged(&self) -> Vec<&str> {
        self.sentences
            .iter()
            .filter(|sentence| sentence.kind == PropertyKind::Guarantee)
            .map(|sentence| sentence.property.as_str())
            .filter(|property| !self.judged.contains(property))
            .collect()
    }

    /// Returns the rows of the properties that are judged.
    fn judged_sentences(&self) -> impl Iterator<Item = &Sentence> {
        self.sentences
            .iter()
            .filter(|sentence| self.judged.contains(&sentence.property))
    }

    /// Returns the checks that decide the exit code. `story` renders the counterexample of a failure.
    pub fn checks(&self, story: impl Fn(&Trace) -> String) -> Vec<CheckTotal> {
        let mut totals = Vec::new();
        for cell in &self.matrix {
            if !self.judged.contains(&cell.property) {
                continue;
            }

            let trace = self.trace(cell).filter(|_| self.is_failure(cell));
            let observation = self.observation(cell, trace.map(&story));
            totals.push(CheckTotal {
                profile: cell.profile.clone(),
                settings: cell.model.clone(),
                ..CheckTotal::new(observation, &self.policy)
            });
        }

        totals.extend(self.untested_requirements());
        for question in self.open_questions(story) {
            totals.push(CheckTotal::new(question, &self.policy));
        }
        totals
    }

    /// Returns checks for what the searches leave open: untested parts, unconfirmed violations, and an early stop.
    fn open_questions(&self, story: impl Fn(&Trace) -> String) -> Vec<Observation> {
        let mut checks = Vec::new();
        if !self.matrix.is_empty() {
            checks.extend(self.untested.iter().map(|name| Observation {
                kind: CheckKind::Premise,
                ..Observation::not_tested(CheckId::Model(name.clone()), "never tested")
            }));
        }

        for cell in self.unconfirmed() {
            let id = CheckId::Unconfirmed(cell.property.clone(), cell.profile.clone());
            let steps = self.trace(cell).map_or(UNCONFIRMED.to_owned(), &story);
            checks.push(Observation::not_tested(id, steps));
        }

        if let Some(reason) = self.reached_limit() {
            let evidence = format!("stopped by {reason}");
            checks.push(Observation::not_tested(Fact::SearchesComplete, evidence));
        }
        checks
    }

    /// Returns the unconfirmed violations of the judged guarantees: one for each guarantee and profile.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &ModelCell> {
        let guarantees = self
            .judged_sentences()
            .filter(|sentence| sentence.kind == PropertyKind::Guarantee);
        let worst = guarantees
            .flat_map(|sentence| &sentence.results)
            .filter_map(|result| result.cell);
        worst
            .map(|index| &self.matrix[index])
            .filter(|cell| cell.is_unconfirmed && cell.excuse.is_none())
    }

    /// Returns the first limit that stopped a search before it had its answer. The check is then incomplete.
    pub fn reached_limit(&self) -> Option<StopReason> {
        self.reports
            .iter()
            .filter_map(|report| report.stopped)
            .find(|&reason| reason != StopReason::Found)
    }

    /// Returns a check for each required property and each profile under which no search has decided it.
    pub fn untested_requirements(&self) -> Vec<CheckTotal> {
        let mut totals = Vec::new();
        for profile in self.matrix.iter().map(|cell| &cell.profile).unique() {
            let checks = self
                .matrix
                .iter()
                .filter(|cell| cell.profile == *profile && !self.is_overruled_by_unconfirmed(cell))
                .map(|cell| self.observation(cell, None))
                .collect_vec();

            for gap in self.policy.gate.untested(checks.iter()) {
                totals.push(CheckTotal {
                    profile: profile.clone(),
                    ..CheckTotal::new(gap, &self.policy)
                });
            }
        }
        totals
    }

    /// Whether an unconfirmed violation in another search of the same profile counts instead of this cell.
    /// The property is then undecided, even if it holds here.
    fn is_overruled_by_unconfirmed(&self, cell: &ModelCell) -> bool {
        !cell.is_unconfirmed
            && self.matrix.iter().any(|other| {
                other.is_unconfirmed
                    && other.profile == cell.profile
                    && other.property == cell.property
            })
    }

    /// Returns what the search of a cell has shown. The `story` of its counterexample ends the evidence.
    fn observation(&self, cell: &ModelCell, story: Option<String>) -> Observation {
        let told = |evidence: String| [evidence].into_iter().chain(story).join("\n");
        let property = cell.property.clone();
        if self.survey && cell.comparison.is_changed() {
            let evidence = told(cell.comparison.to_string());
            return Observation::violated(CheckId::Stored(property), evidence);
        }

        let PropertyReport {
            statement, kind, ..
        } = self.property(cell);
        let foreseen = foreseen(cell.is_expected || cell.excuse.is_some());
        let violated = match cell.excuse {
            Some(reason) => format!("{statement} (known violation: {reason})"),
            None => statement.clone(),
        };
        let untested = Observed::NotTested(Gap::Premise);
        let (result, evidence) = match cell.verdict {
            Verdict::Violated => (Observed::Violated(foreseen), &*told(violated)),
            Verdict::Holds => (Observed::Held, ""),
            Verdict::NotTested => (untested, ""),
            Verdict::Inconclusive if cell.is_unconfirmed => (untested, UNCONFIRMED),
            Verdict::Inconclusive => (untested, "the search ended early"),
        };
        observe(&property, *kind, result, evidence)
    }

    /// Whether the settings or `--allow` permit a violation of this property.
    fn allows(&self, property: &str) -> bool {
        self.sentences
            .iter()
            .any(|row| row.allowed && row.property == property)
    }

    /// Whether a cell has a violation that is excused or allowed, and so has the mark `!`.
    pub fn is_warning(&self, cell: &ModelCell) -> bool {
        let is_permitted = cell.excuse.is_some() || self.allows(&cell.property);
        cell.verdict == Verdict::Violated && is_permitted && !self.is_failure(cell)
    }

    /// Whether a cell fails the check.
    pub fn is_failure(&self, cell: &ModelCell) -> bool {
        self.judged.contains(&cell.property)
            && judge(&self.observation(cell, None), &self.policy)
                .outcome
                .is_failure()
    }

    /// Whether any cell fails the check.
    pub fn fails(&self) -> bool {
        self.matrix.iter().any(|cell| self.is_failure(cell))
    }

    /// Returns a key that sorts failures first, then unconfirmed guarantees, other violations and other guarantees.
    pub fn rank(&self, cell: &ModelCell) -> impl Ord + use<> {
        let is_guarantee = cell.kind == PropertyKind::Guarantee;
        // `false` sorts first.
        (
            !self.is_failure(cell),
            !(cell.is_unconfirmed && is_guarantee),
            cell.verdict != Verdict::Violated,
            !is_guarantee,
        )
    }

    /// Returns the report of the search that a cell comes from.
    ///
    /// # Panics
    /// May panic if the cell is from other results.
    pub fn report(&self, cell: &ModelCell) -> &Report {
        &self.reports[cell.report]
    }

    /// Returns the details of a cell.
    ///
    /// # Panics
    /// May panic if the cell is from other results.
    pub fn property(&self, cell: &ModelCell) -> &PropertyReport {
        self.report(cell)
            .property(&cell.property)
            .expect("the cell was made from this report")
    }

    /// Returns the counterexample of a cell.
    pub fn trace(&self, cell: &ModelCell) -> Option<&Trace> {
        self.property(cell).counterexample.as_ref()
    }

    /// Returns the counterexample of a cell as the text of a scenario file, or `None` if there is no counterexample.
    ///
    /// # Errors
    /// If the simulator cannot replay it.
    pub fn scenario(&self, cell: &ModelCell) -> Result<Option<String>, ReplayError> {
        (cell.scenario)(self.trace(cell))
    }

    /// Returns the indices of the cells of these properties, or of all if none is named, most important first.
    pub(super) fn select(&self, properties: &[String]) -> Vec<usize> {
        // Of equally important cells, those that the table shows come first.
        let worst = self
            .sentences
            .iter()
            .flat_map(|sentence| &sentence.results)
            .filter_map(|result| result.cell);
        let indices = worst.chain(0..self.matrix.len()).unique().filter(|&index| {
            properties.is_empty() || properties.contains(&self.matrix[index].property)
        });

        indices
            .sorted_by_cached_key(|&index| self.rank(&self.matrix[index]))
            .collect()
    }

    /// Returns the cells of [`ModelCheckResults::selected`].
    pub fn selected_cells(&self) -> impl Iterator<Item = &ModelCell> {
        self.selected.iter().map(|&index| &self.matrix[index])
    }

    /// Names the untested properties that are judged, and the kinds of action that no search has taken.
    fn untested_properties_and_actions(&self) -> Vec<String> {
        let properties = self
            .judged_sentences()
            .filter(|sentence| self.is_untested(sentence))
            .map(|sentence| &*sentence.property);

        let counts = || self.reports.iter().flat_map(|report| &report.actions);
        let is_missed = |kind: &&String| {
            self.reports.iter().all(|report| {
                let mut counts = report.actions.iter();
                counts.all(|count| count.kind != **kind || report.has_missed(count))
            })
        };
        let actions = counts().map(|count| &count.kind).unique().filter(is_missed);

        let properties = properties.map(|name| format!("property \"{name}\""));
        properties
            .chain(actions.map(|kind| format!("action \"{kind}\"")))
            .collect()
    }
}

/// Puts the bound of a model, such as `3 records`, into a sentence.
pub(super) fn limits(bound: &str) -> String {
    format!("The model has these limits: {bound}.")
}
