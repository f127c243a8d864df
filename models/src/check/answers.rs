//! The answers of a check: one structure for every model, which is also what `--format json` prints.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::args::{CheckArgs, Common};
use super::expected::{Comparison, compare, table};
use super::progress::Ticker;
use super::text::distinct;
use super::{Model, exit};
use crate::checker::fast::SavedSearches;
use crate::checker::{ClaimReport, Engine, Limits, Options, Report, Verdict};
use crate::trace::Trace;

/// Everything that a check found.
#[derive(Serialize)]
pub struct Answers {
    pub check: &'static str,
    pub about: &'static str,
    pub exit_code: u8,
    pub strict: bool,
    pub tables: Tables,
    /// The answers, in the order to show them.
    pub matrix: Vec<Cell>,
    /// One for each state space that was searched.
    pub reports: Vec<Report>,
    pub sentences: Vec<Sentence>,
    /// What was never exercised, one sentence each.
    pub unexercised: Vec<String>,
}

/// How the answers are laid out for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tables {
    /// A table for each condition: claims by variants.
    Condition,
    /// A table for each claim: variants by conditions.
    Claim,
}

/// The answer to one claim of one model.
#[derive(Serialize)]
pub struct Cell {
    pub variant: String,
    pub condition: Option<String>,
    /// [`Report::model`] of its search.
    pub model: String,
    pub claim: &'static str,
    pub verdict: Verdict,
    /// The exact bound, for claims that are about one: a number, `unbounded` or `never`.
    pub value: Option<String>,
    pub counterexample_states: Option<usize>,
    pub comparison: Comparison,
    pub as_expected: bool,
    pub formula: Option<&'static str>,
    pub why: Option<&'static str>,
    /// What confirms the answer, beside the search.
    pub evidence: Option<String>,
    /// Where the claim is in [`Answers::reports`].
    #[serde(skip)]
    pub place: (usize, usize),
    #[serde(skip)]
    pub scenario: Scenario,
}

/// Makes a scenario of the counterexample; `None` if there is no counterexample. An error says why the
/// simulator cannot replay it.
pub type Scenario = Box<dyn Fn(Option<&Trace>) -> Result<Option<String>, String>>;

/// A sentence of an issue, and what the answers make of it under each variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Sentence {
    pub sentence: &'static str,
    pub reading: &'static str,
    pub verdicts: Vec<(&'static str, String)>,
}

impl Cell {
    /// Whether the exit code is 1 because of this answer.
    pub fn fails(&self) -> bool {
        let violated = self.verdict == Verdict::Violated && self.value.is_none();
        !self.as_expected || self.comparison == Comparison::NotInTable && violated
    }

    /// The answer in a word or three.
    pub fn answer(&self) -> String {
        let mark = if self.as_expected { "" } else { " (!)" };
        let answer = match (&self.value, self.counterexample_states) {
            (Some(value), _) => value.clone(),
            (None, Some(states)) => format!("violated ({})", states - 1),
            (None, None) => self.verdict.name().to_owned(),
        };
        answer + mark
    }
}

/// What a search needs from the command line.
pub struct Search<'a> {
    pub common: &'a Common,
    pub ticker: Ticker<'a>,
    interrupt: Option<Arc<AtomicBool>>,
    started: Instant,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        common: &'a Common,
        interrupt: Option<Arc<AtomicBool>>,
        progress: &'a mut dyn Write,
    ) -> Self {
        let (quiet, terminal) = (common.quiet, common.terminal);
        let ticker = Ticker { out: progress, quiet, terminal, last: None, written: Duration::ZERO };
        Search { common, ticker, interrupt, started: Instant::now() }
    }

    pub fn threads(&self) -> usize {
        let all = || std::thread::available_parallelism().map_or(1, usize::from);
        self.common.threads.map_or_else(all, usize::from)
    }

    /// The limits of a search that starts now; the time is for all searches together.
    pub fn limits(&self) -> Limits {
        let timeout = self.common.timeout.map(|all| all.saturating_sub(self.started.elapsed()));
        Limits { timeout, interrupt: self.interrupt.clone(), ..self.common.limits() }
    }

    /// # Errors
    /// If `--claim` names none of `known`.
    pub fn expect_claims(&self, known: &[&str]) -> Result<(), String> {
        match self.common.claims.iter().find(|claim| !known.contains(&claim.as_str())) {
            Some(claim) => Err(format!("--claim {claim}: accepted are {}", known.join(", "))),
            None => Ok(()),
        }
    }

    fn one(
        &mut self,
        name: &str,
        model: &dyn super::AnyModel,
        options: &Options,
        mut saved: Option<&mut SavedSearches>,
    ) -> Result<Report, String> {
        let mut tick = |progress: &_| self.ticker.tick(name, progress);
        let report = match &mut saved {
            Some(saved) => model.resume(options, saved, &mut tick)?,
            None => model.search(options, &mut tick),
        };
        self.ticker.end(name, report.distinct_states, report.stopped);
        for note in saved.into_iter().flat_map(|saved| saved.notes.drain(..)) {
            let _ = writeln!(self.ticker.out, "{note}");
        }
        Ok(report)
    }

    /// Searches each model and compares its answers with the table of expected ones.
    fn each(&mut self, models: Vec<Model>, answers: &mut Answers) -> Result<(), String> {
        let known = distinct(models.iter().flat_map(|model| model.model.claim_names()));
        self.expect_claims(&known)?;
        let engine = self.common.engine.unwrap_or(Engine::Fast);
        // stateright reports another depth with several threads, and only counts are exact.
        let threads = if engine == Engine::Fast { self.threads() } else { 1 };
        let mut saved = self.common.resume.as_deref().map(SavedSearches::open).transpose()?;
        let table = table();
        let total = models.len();
        for (number, Model { variant, condition, model }) in (1..).zip(models) {
            let name = model.name();
            let condition_in_words = condition.map_or(String::new(), |condition| format!(", {condition}"));
            let search = format!("{variant}{condition_in_words} ({number} of {total})");
            let options = Options {
                engine,
                threads,
                limits: self.limits(),
                symmetry: self.common.symmetry,
                ..Options::default()
            };
            let report = self.one(&search, &*model, &options, saved.as_mut())?;
            let model: std::rc::Rc<dyn super::AnyModel> = model.into();
            for (number, claim) in report.claims.iter().enumerate() {
                let answered = |cell: &Cell| {
                    cell.claim == claim.name
                        && cell.variant == variant
                        && cell.condition.as_deref() == condition
                };
                // A model may come twice, the second time with states that remember more, for one more claim.
                if answers.matrix.iter().any(answered) {
                    continue;
                }
                let comparison = compare(&table, &report, claim);
                let model = std::rc::Rc::clone(&model);
                answers.matrix.push(Cell {
                    variant: variant.clone(),
                    condition: condition.map(str::to_owned),
                    model: name.clone(),
                    claim: claim.name,
                    verdict: claim.verdict,
                    value: None,
                    counterexample_states: claim.counterexample_states(),
                    as_expected: !matches!(comparison, Comparison::Changed(_)),
                    comparison,
                    formula: None,
                    why: None,
                    evidence: None,
                    place: (answers.reports.len(), number),
                    scenario: Box::new(move |trace| trace.map(|trace| model.as_scenario(trace)).transpose()),
                });
            }
            let unexercised = report.unexercised().into_iter().map(|what| format!("{name}: {what}"));
            answers.unexercised.extend(unexercised);
            answers.reports.push(report);
        }
        Ok(())
    }
}

/// Runs the check that the command line asks for.
pub(super) fn answer(args: &CheckArgs, search: &mut Search<'_>) -> Result<Answers, String> {
    let mut answers = Answers {
        check: args.check.name,
        about: args.check.about,
        exit_code: exit::OK,
        strict: args.common.strict,
        tables: Tables::Condition,
        matrix: Vec::new(),
        reports: Vec::new(),
        sentences: Vec::new(),
        unexercised: Vec::new(),
    };
    if args.common.resume.is_some() {
        if args.check.own.is_some() {
            return Err(format!(
                "--resume: `check {}` cannot be resumed; all other checks can",
                args.check.name
            ));
        }
        if args.common.engine == Some(Engine::Stateright) {
            return Err("--resume: stateright cannot save a search; accepted is --engine fast".to_owned());
        }
    }
    let values = args.values();
    match args.check.own {
        Some(own) => own(&values, search, &mut answers)?,
        None => {
            let models = (args.check.models)(&values)?;
            for note in values.notes.take() {
                let _ = writeln!(search.ticker.out, "note: {note}");
            }
            search.each(models, &mut answers)?;
        }
    }
    answers.exit_code = answers.exit_code();
    Ok(answers)
}

impl Answers {
    /// The claim that an answer is about.
    pub fn claim(&self, cell: &Cell) -> &ClaimReport {
        &self.reports[cell.place.0].claims[cell.place.1]
    }

    pub fn trace(&self, cell: &Cell) -> Option<&Trace> {
        self.claim(cell).counterexample.as_ref()
    }

    fn exit_code(&self) -> u8 {
        if self.matrix.iter().any(Cell::fails) {
            exit::VIOLATED
        } else if self.reports.iter().any(|report| !report.is_whole()) {
            exit::INCONCLUSIVE
        } else if self.matrix.is_empty() {
            exit::NOTHING
        } else if self.strict && !self.unexercised.is_empty() {
            exit::INCONCLUSIVE
        } else {
            exit::OK
        }
    }
}
