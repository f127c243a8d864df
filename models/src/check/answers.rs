//! The results of a check: one structure for every model. `--format json` prints it, and reports are made from it.

use std::collections::BTreeSet;
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::args::CheckArgs;
use super::expected::{Comparison, compare, table};
use super::search::Search;
use super::summary::{Sentence, distinct, sentences};
use super::{Model, exit};
use crate::checker::{PropertyKind, PropertyReport, Report, Verdict};
use crate::trace::Trace;

#[derive(Default, Serialize)]
pub struct Answers {
    pub check: &'static str,
    pub about: &'static str,
    pub exit_code: u8,
    pub strict: bool,
    /// Whether no variant, rule or bound was selected. Only a survey expects the documented violations.
    pub survey: bool,
    /// The result in a few sentences, the most important first.
    pub summary: Vec<String>,
    pub sentences: Vec<Sentence>,
    /// The engine and the bounds, in sentences.
    pub searched: Vec<String>,
    /// The command that shows the most important counterexample.
    pub counterexample_command: Option<String>,
    /// Whether the single results were asked for, and not only the sentences.
    pub detailed: bool,
    pub tables: Tables,
    /// The single results, in the order to show them.
    pub matrix: Vec<Cell>,
    /// One for each state space that was searched.
    pub reports: Vec<Report>,
    /// Actions that were never taken and premises that were never true, one sentence each.
    pub unexercised: Vec<String>,
    /// The properties and actions that no search has tested. With `--strict` the exit code is then 3.
    pub untested: Vec<String>,
}

/// The layout of the results on a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tables {
    /// A table for each condition: properties by variants.
    #[default]
    Condition,
    /// A table for each property: variants by conditions.
    Claim,
}

/// The result for one property of one model.
#[derive(Serialize)]
pub struct Cell {
    pub variant: String,
    pub condition: Option<String>,
    /// [`Report::model`] of its search.
    pub model: String,
    /// The name of the property.
    pub claim: &'static str,
    pub kind: PropertyKind,
    pub verdict: Verdict,
    /// Whether the exit code is 1 because of this result.
    pub fails: bool,
    /// The exact bound, for properties that are about one: a number, `unbounded` or `never`.
    pub value: Option<String>,
    pub counterexample_states: Option<usize>,
    pub comparison: Comparison,
    pub as_expected: bool,
    pub formula: Option<&'static str>,
    pub why: Option<&'static str>,
    /// The cross-check of an exact bound.
    pub evidence: Option<String>,
    /// The circumstances of the search as a phrase, such as "after a task restart". May be empty.
    #[serde(skip)]
    pub when: String,
    /// Indices into [`Answers::reports`] and [`Report::claims`].
    #[serde(skip)]
    pub place: (usize, usize),
    #[serde(skip)]
    pub scenario: Scenario,
}

/// Converts the counterexample into a scenario; `None` if there is no counterexample. An error says why the
/// simulator cannot replay it.
pub type Scenario = Box<dyn Fn(Option<&Trace>) -> Result<Option<String>, String>>;

impl Cell {
    fn is_failure(&self, survey: bool) -> bool {
        let violated = self.kind == PropertyKind::Guarantee && self.verdict == Verdict::Violated;
        if survey {
            !self.as_expected || violated && self.comparison == Comparison::NotInTable
        } else {
            // An exact bound is a guarantee, too.
            violated || self.value.is_some() && !self.as_expected
        }
    }
}

/// Runs a check. It stops when `interrupt` is set, and writes its progress and notes to `progress`.
///
/// # Errors
/// If the options are not accepted, or a saved search cannot be used.
pub fn answer(
    args: &CheckArgs,
    interrupt: Option<Arc<AtomicBool>>,
    progress: &mut dyn Write,
) -> Result<Answers, String> {
    let (check, values) = (args.check, args.values());
    let search = &mut Search::new(&args.common, check.engine, interrupt, progress);
    let mut answers = Answers {
        check: check.name,
        about: check.about,
        strict: args.common.strict,
        survey: check.settings.iter().all(|setting| !setting.selects || !values.is_given(setting.name)),
        ..Answers::default()
    };
    match check.own {
        Some(_) if args.common.resume.is_some() => {
            return Err(format!("--resume: `check {}` cannot be resumed; all other checks can", check.name));
        }
        Some(own) => own(&values, search, &mut answers)?,
        None => {
            let models = (check.models)(&values)?;
            for note in values.notes.take() {
                let _ = writeln!(search.ticker.out, "note: {note}");
            }
            search.expect_claims(&distinct(
                models.iter().flat_map(|model| model.checker.model().property_names()),
            ))?;
            let reports = search.run(&models)?;
            answers.add(models, reports);
        }
    }
    answers.matrix.iter_mut().for_each(|cell| cell.fails = cell.is_failure(answers.survey));
    answers.untested = answers.untested();
    answers.exit_code = answers.exit_code();
    answers.summary = (check.summarize)(&answers);
    answers.counterexample_command = answers.counterexample_command(args);
    Ok(answers)
}

impl Answers {
    /// Adds the results of the models, compared with the table of expected ones.
    fn add(&mut self, models: Vec<Model>, reports: Vec<Report>) {
        let table = table();
        let mut seen = BTreeSet::new();
        for (Model { variant, condition, when, checker }, report) in models.into_iter().zip(reports) {
            let checker = Rc::new(checker);
            for (index, property) in report.claims.iter().enumerate() {
                // A model may come twice, the second time with a history in its states, for one more property.
                if !seen.insert((variant.clone(), report.bound.clone(), property.name)) {
                    continue;
                }
                let (comparison, checker) = (compare(&table, &report, property), Rc::clone(&checker));
                self.matrix.push(Cell {
                    variant: variant.clone(),
                    condition: condition.map(str::to_owned),
                    model: report.model.clone(),
                    claim: property.name,
                    kind: property.kind,
                    verdict: property.verdict,
                    fails: false,
                    value: None,
                    counterexample_states: property.counterexample_states(),
                    as_expected: !matches!(comparison, Comparison::Changed(_)),
                    comparison,
                    formula: None,
                    why: None,
                    evidence: None,
                    when: when.clone(),
                    place: (self.reports.len(), index),
                    scenario: Box::new(move |trace| {
                        trace.map(|trace| checker.model().to_scenario(trace)).transpose()
                    }),
                });
            }
            self.unexercised
                .extend(report.unexercised().into_iter().map(|what| format!("{}: {what}", report.model)));
            self.reports.push(report);
        }
        self.sentences = sentences(self);
        self.searched = distinct(self.reports.iter().map(|report| format!("{}.", report.bound)));
    }

    /// Returns the property that a result is about.
    pub fn claim(&self, cell: &Cell) -> &PropertyReport {
        &self.reports[cell.place.0].claims[cell.place.1]
    }

    pub fn trace(&self, cell: &Cell) -> Option<&Trace> {
        self.claim(cell).counterexample.as_ref()
    }

    /// Returns the results for these properties, or for all if there are none. Violations come first.
    fn asked(&self, properties: &[String]) -> Vec<&Cell> {
        let is_asked =
            |cell: &&Cell| properties.is_empty() || properties.iter().any(|name| name == cell.claim);
        let mut cells: Vec<&Cell> = self.matrix.iter().filter(is_asked).collect();
        cells.sort_by_key(|cell| (!cell.fails, cell.verdict != Verdict::Violated));
        cells
    }

    /// Returns the counterexamples to these properties, each with a distinct name for its files.
    pub fn counterexamples(&self, properties: &[String]) -> Vec<(String, &Cell, &Trace)> {
        let mut names = BTreeSet::new();
        let named = |cell| {
            let trace = self.trace(cell)?;
            let words = [Some(cell.variant.as_str()), cell.condition.as_deref(), Some(cell.claim)];
            let name = words.into_iter().flatten().collect::<Vec<_>>().join("-").replace([' ', '='], "-");
            let mut candidates =
                [name.clone()].into_iter().chain((2..).map(|number| format!("{name}-{number}")));
            Some((candidates.find(|name| names.insert(name.clone()))?, cell, trace))
        };
        self.asked(properties).into_iter().filter_map(named).collect()
    }

    /// Returns the first counterexample to these properties as a scenario.
    ///
    /// # Errors
    /// If there is none, or the simulator cannot replay it.
    pub fn first_scenario(&self, properties: &[String]) -> Result<String, String> {
        let mut scenarios = self
            .asked(properties)
            .into_iter()
            .filter_map(|cell| (cell.scenario)(self.trace(cell)).transpose());
        scenarios
            .next()
            .unwrap_or_else(|| Err("there is no counterexample to the properties asked about".to_owned()))
    }

    /// Keeps one counterexample for each property, variant and verdict where there are hundreds of conditions.
    pub fn drop_similar_counterexamples(&mut self) {
        let mut seen = BTreeSet::new();
        for cell in self.matrix.iter().filter(|_| self.detailed) {
            let counterexample = &mut self.reports[cell.place.0].claims[cell.place.1].counterexample;
            counterexample.take_if(|_| !seen.insert((cell.claim, &cell.variant, cell.verdict)));
        }
    }

    fn counterexample_command(&self, args: &CheckArgs) -> Option<String> {
        let mut sentences: Vec<&Sentence> = self.sentences.iter().collect();
        sentences.sort_by_key(|sentence| sentence.kind == PropertyKind::Probe);
        let (property, variant) = sentences.into_iter().find_map(|sentence| {
            Some((sentence.claim, *sentence.variants_with(Verdict::Violated).first()?))
        })?;
        let cell = self.matrix.iter().find(|cell| {
            (cell.claim, cell.variant.as_str(), cell.verdict) == (property, variant, Verdict::Violated)
        });
        let mut options = Vec::new();
        for (index, setting) in args.check.settings.iter().enumerate() {
            match cell.and_then(|cell| cell.condition.as_deref()).filter(|_| setting.name == "condition") {
                _ if index == 0 => options.push(format!("--{} {variant}", setting.name)),
                Some(condition) => options.push(format!("--condition {condition}")),
                None => options.extend(args.values().given(setting)),
            }
        }
        Some(format!("isrlab check {} {} --property {property}", self.check, options.join(" ")))
    }

    fn exit_code(&self) -> u8 {
        if self.matrix.iter().any(|cell| cell.fails) {
            exit::VIOLATED
        } else if self.reports.iter().any(|report| !report.is_whole()) {
            exit::INCONCLUSIVE
        } else if self.matrix.is_empty() {
            exit::NOTHING
        } else if self.strict && !self.untested.is_empty() {
            exit::INCONCLUSIVE
        } else {
            exit::OK
        }
    }

    fn untested(&self) -> Vec<String> {
        let properties = distinct(self.matrix.iter().map(|cell| cell.claim)).into_iter().filter(|name| {
            self.matrix.iter().all(|cell| cell.claim != *name || cell.verdict == Verdict::NotTested)
        });
        let guarantees = self.sentences.iter().filter(|sentence| {
            sentence.kind == PropertyKind::Guarantee
                && sentence.results.iter().all(|result| result.verdict == Verdict::NotTested)
        });
        let properties = distinct(properties.chain(guarantees.map(|sentence| sentence.claim))).into_iter();
        let counts = || self.reports.iter().flat_map(|report| &report.actions);
        let actions = distinct(counts().map(|count| &count.kind)).into_iter();
        let actions = actions.filter(|kind| counts().all(|count| count.kind != **kind || count.taken == 0));
        let properties = properties.map(|name| format!("property \"{name}\""));
        properties.chain(actions.map(|kind| format!("action \"{kind}\""))).collect()
    }
}
