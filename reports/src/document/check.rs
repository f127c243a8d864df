//! The document of `isrlab check`. It has the same form for every model.
//!
//! This crate does not depend on the models: it reads their results from JSON.
//!
//! A violated *guarantee* can fail the check; a *probe* does not affect the exit code. A property's
//! *premise* is true in the states that test it. A *bound* is the size limit of a model, but an
//! *exact bound* is a value that the search computed for a property.

use std::collections::BTreeMap;

use isrlab_runner::RunError;
use isrlab_runner::folder::{CheckManifest, Source};
use itertools::Itertools;
use serde::Deserialize;
use serde_json::Value;

use super::counterexample::{Counterexample, Detail, unquoted};
use super::property_table::{PropertyTable, Sentence, status};
use super::{
    Block, Cell, Document, Item, Section, Status, TableBuilder, Verdict, non_empty, sections,
};
use crate::ci::{Case, Outcome};
use crate::human::{count, counted};

/// The maximum number of changed results that the terminal lists.
const LIST_MAX: usize = 6;

/// The results of `isrlab check`, read from their JSON form.
#[derive(Deserialize)]
pub struct CheckResults {
    check: String,
    about: String,
    exit_code: u8,
    strict: bool,
    lacks_required: bool,
    /// Whether all rules ran because the user selected none. Documented violations then do not fail.
    survey: bool,
    summary: Vec<String>,
    sentences: Vec<Sentence>,
    /// A line about each searched bound.
    searched: Vec<String>,
    counterexample_command: Option<String>,
    origins: BTreeMap<String, String>,
    /// One result for each property of each model.
    matrix: Vec<PropertyResult>,
    /// Indices in `matrix`, with the most important result first.
    selected: Vec<usize>,
    reports: Vec<ModelReport>,
    /// Actions and premises that some search never reached.
    unexercised: Vec<String>,
    /// Actions and premises that no search reached.
    untested: Vec<String>,
}

/// Selects the details that the terminal shows after the summary.
#[derive(Default)]
pub struct CheckView {
    /// Show each single result and each search.
    pub full: bool,
    /// Show the first counterexample to each of these properties.
    pub properties: Vec<String>,
    /// Show all counterexamples at this level of detail; only those to `properties` if any are given.
    pub counterexamples: Option<Detail>,
}

/// The result for one property of one model.
#[derive(Deserialize)]
struct PropertyResult {
    rule: String,
    /// The name of the assumptions that the model was checked under, such as its allowed faults.
    condition: Option<String>,
    /// An index in `CheckResults::reports`.
    report: usize,
    model: String,
    property: String,
    /// `guarantee` or `probe`.
    kind: String,
    /// `holds` or `violated`. Any other value is shown as inconclusive.
    verdict: String,
    /// Whether this result makes the check fail.
    fails: bool,
    /// The exact bound that the search computed, if the property has one.
    value: Option<String>,
    unit: Option<String>,
    counterexample_states: Option<u64>,
    /// The comparison with the documented result, in words.
    comparison: String,
    as_expected: bool,
}

#[derive(Deserialize)]
struct ModelReport {
    model: String,
    engine: String,
    distinct_states: u64,
    transitions: u64,
    depth: Option<u64>,
    /// Why the search ended early; `None` if it is complete.
    stopped: Option<Value>,
    /// An upper limit on the probability that two states had the same hash.
    collision_chance: Option<f64>,
    actions: Vec<ActionCount>,
    properties: Vec<PropertyReport>,
}

#[derive(Deserialize)]
struct ActionCount {
    kind: String,
    taken: u64,
}

#[derive(Deserialize)]
struct PropertyReport {
    name: String,
    statement: String,
    premise: String,
    premise_states: u64,
    violating_states: u64,
    counterexample: Option<Counterexample>,
}

/// Renders the HTML page of a check's result folder.
pub fn page(source: &Source) -> Result<String, RunError> {
    let manifest: CheckManifest = source.manifest()?;
    let missing = || {
        let problem = "is missing; run the command in manifest.json again";
        RunError::input(&source.file(CheckResults::FILE), None, problem)
    };
    let results: CheckResults = source.json(CheckResults::FILE)?.ok_or_else(missing)?;
    let mut document = results.document(&CheckView::default());
    let scenarios = manifest
        .files
        .iter()
        .filter(|file| file.file.ends_with(".toml"));
    let commands = scenarios
        .map(|file| Block::Preformatted(super::play_command(&source.file(&file.file))))
        .collect_vec();
    if !commands.is_empty() {
        let commands = Block::collapsed("A command for each counterexample", commands);
        let section = Section::new("play", "Watch in the browser", [commands]);
        document.sections.push(section);
    }
    document.sections.push(reproduce(&manifest));
    Ok(document.page())
}

impl CheckResults {
    /// The name of their file in a result folder.
    pub const FILE: &str = "answers.json";

    pub fn document(&self, view: &CheckView) -> Document {
        let sections = [
            Section::new("properties", "Properties", overview(self, view)),
            Section::new(
                "counterexamples",
                "Counterexamples",
                counterexample_diagrams(self),
            )
            .html_only(),
            Section {
                in_text: view.full,
                ..Section::new("results", "Single results", [result_table(self, view)])
            },
            Section {
                in_text: view.full,
                ..Section::new("searched", "Searches", searches(self, view))
            },
        ];
        let stories = counterexample_texts(self, view)
            .into_iter()
            .map(|story| Section::new("", "", [story]).text_only());
        Document {
            kind: "check",
            name: format!("check {}", self.check),
            title: String::new(),
            scope: self.about.clone(),
            verdict: verdict(self),
            sections: non_empty(sections.into_iter().chain(stories)),
            data: Value::Null,
        }
    }

    /// Returns a test case for each result. With `--strict`, everything that was never tested is a skipped case.
    pub fn cases(&self) -> Vec<Case> {
        let results = self.matrix.iter().map(|result| {
            let outcome = if result.fails {
                let violated = format!(
                    "violated: {}",
                    self.property(result).map_or("", |it| &it.statement)
                );
                Outcome::Failed {
                    message: if result.as_expected || !self.survey {
                        violated
                    } else {
                        result.comparison.clone()
                    },
                    details: self
                        .counterexample(result)
                        .map(|counterexample| counterexample.text(Detail::Story))
                        .unwrap_or_default(),
                }
            } else {
                match status(&result.verdict) {
                    Status::Inconclusive => Outcome::Skipped(result.verdict.clone()),
                    _ => Outcome::Passed,
                }
            };
            let expected = match result.is_violated() && !result.fails {
                false => "",
                true if self.survey => " is violated as documented",
                true if result.kind == "probe" => " is violated, but a probe",
                true => " is violated, but allowed",
            };
            Case::new(
                &result.rule,
                format!("{}{expected} [{}]", result.property, result.model),
                outcome,
            )
        });
        let untested = self
            .untested
            .iter()
            .filter(|_| self.strict || self.lacks_required);
        results
            .chain(
                untested
                    .map(|name| Case::new("strict", name, Outcome::Skipped("not-tested".into()))),
            )
            .collect()
    }

    /// Returns `results.csv`, with one row for each property of each model.
    pub fn csv(&self) -> Vec<u8> {
        let mut writer = csv::WriterBuilder::new()
            .terminator(csv::Terminator::CRLF)
            .from_writer(Vec::new());
        let header = [
            "check",
            "rule",
            "condition",
            "model",
            "property",
            "kind",
            "verdict",
            "fails",
            "exact_bound",
            "unit",
            "counterexample_steps",
            "premise_states",
            "distinct_states",
            "engine",
        ];
        writer
            .write_record(header)
            .expect("writing to a Vec cannot fail");
        for result in &self.matrix {
            let PropertyResult {
                rule,
                condition,
                model,
                property,
                kind,
                verdict,
                fails,
                value,
                unit,
                ..
            } = result;
            let steps = result
                .counterexample_states
                .map(|states| states.saturating_sub(1));
            let premise_states = self
                .property(result)
                .map(|property| property.premise_states);
            let (states, engine) = self
                .report(result)
                .map(|report| (report.distinct_states, &report.engine))
                .unzip();
            let row = (
                &self.check,
                rule,
                condition,
                model,
                property,
                kind,
                verdict,
                fails,
                value,
                unit,
                steps,
                premise_states,
                states,
                engine,
            );
            writer
                .serialize(row)
                .expect("a row has as many fields as the header");
        }
        writer.into_inner().expect("writing to a Vec cannot fail")
    }

    fn report(&self, result: &PropertyResult) -> Option<&ModelReport> {
        self.reports.get(result.report)
    }

    fn property(&self, result: &PropertyResult) -> Option<&PropertyReport> {
        self.report(result)?
            .properties
            .iter()
            .find(|property| property.name == result.property)
    }

    fn counterexample(&self, result: &PropertyResult) -> Option<&Counterexample> {
        self.property(result)?.counterexample.as_ref()
    }
}

impl PropertyResult {
    fn is_violated(&self) -> bool {
        self.verdict == "violated"
    }

    fn describe(&self) -> String {
        match (&self.value, self.counterexample_states) {
            (Some(value), _) if value == "unbounded" => format!("{}: no limit", self.verdict),
            (Some(value), _) => format!(
                "{}: {value} {}",
                self.verdict,
                self.unit.as_deref().unwrap_or_default()
            ),
            (None, Some(states)) => format!("violated after {} steps", states.saturating_sub(1)),
            (None, None) => self.verdict.replace('-', " "),
        }
    }
}

/// Keeps the first lines of a long list.
fn shortened(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LIST_MAX {
        let more = lines.split_off(LIST_MAX - 1).len();
        lines.push(format!("--full shows {more} more."));
    }
    lines
}

fn verdict(check: &CheckResults) -> Verdict {
    let mut lines = Vec::new();
    let changed = check
        .matrix
        .iter()
        .filter(|result| check.survey && !result.as_expected);
    let changed: Vec<String> = changed
        .map(|result| {
            format!(
                "{}, {}: {}",
                result.model, result.property, result.comparison
            )
        })
        .collect();
    if !changed.is_empty() {
        lines.push(format!(
            "{} of {} results are not as documented.",
            changed.len(),
            check.matrix.len()
        ));
        lines.extend(shortened(changed));
    }
    let stopped = check
        .reports
        .iter()
        .find_map(|report| report.stopped.as_ref());
    let stopped =
        stopped.map(|reason| format!("Incomplete: a search was stopped ({}).", unquoted(reason)));
    let untested = (!check.untested.is_empty() && stopped.is_none())
        .then(|| format!("Never tested: {}.", check.untested.join(", ")));
    let caveat = stopped.or(untested);
    let is_unsure = caveat.is_some();
    lines.extend(check.summary.iter().cloned());
    if let Some(caveat) = caveat {
        lines.insert(if check.exit_code == 3 { 0 } else { lines.len() }, caveat);
    }
    let violates = (check.matrix.iter()).any(|it| it.is_violated() && it.kind == "guarantee");
    let status = match check.exit_code {
        1 => Status::Failed,
        0 if violates || is_unsure => Status::Warning,
        0 => Status::Ok,
        _ => Status::Inconclusive,
    };
    let headline = if lines.is_empty() {
        "No guarantee had to hold.".to_owned()
    } else {
        lines.remove(0)
    };
    Verdict {
        status,
        headline,
        findings: lines,
    }
}

/// Returns the table of properties, and below it what was searched.
fn overview(check: &CheckResults, view: &CheckView) -> Vec<Block> {
    let has_counterexample = |index: usize| {
        (check.matrix.get(index)).is_some_and(|it| check.counterexample(it).is_some())
    };
    let table = PropertyTable::new(&check.sentences, &check.origins, &has_counterexample);
    let states: u64 = check.reports.iter().map(|it| it.distinct_states).sum();
    let mut extent = format!(
        "Searched {} in {} ({}).",
        counted(states, "state"),
        counted(check.reports.len(), "model"),
        check
            .reports
            .iter()
            .map(|it| &it.engine)
            .unique()
            .join(", ")
    );
    if check.survey && check.exit_code == 0 {
        extent += " With --rule, a violated guarantee exits with 1.";
    }
    let shows_none = view.properties.is_empty() && view.counterexamples.is_none();
    let command = (check.counterexample_command.iter().filter(|_| shows_none))
        .map(|command| Block::Preformatted(format!("{command}  # example")));
    let notes = check.searched.iter().chain([&extent]).map(Block::note);
    [Block::Properties(table)]
        .into_iter()
        .chain(notes)
        .chain(command)
        .collect()
}

/// Lists the result of each property in each model.
fn result_table(check: &CheckResults, view: &CheckView) -> Block {
    let table = TableBuilder::new("Single results", &check.matrix)
        .text("model", |result| result.model.clone())
        .text("property", |result| result.property.clone())
        .text("result", |result| {
            let mut text = result.describe();
            if !result.as_expected {
                text += &format!("; {}", result.comparison);
            }
            Cell {
                status: Some(status(&result.verdict)),
                ..text.into()
            }
        })
        .build();
    if view.full {
        table
    } else {
        Block::collapsed("Each property in each model", [table])
    }
}

/// Shows the requested counterexamples.
fn counterexample_texts(check: &CheckResults, view: &CheckView) -> Vec<Block> {
    let selected = || {
        check
            .selected
            .iter()
            .filter_map(|&index| check.matrix.get(index))
    };
    let block = |result| {
        Some(Block::Counterexample(Box::new(Counterexample {
            detail: view.counterexamples.unwrap_or_default(),
            ..check.counterexample(result)?.clone()
        })))
    };
    if view.counterexamples.is_some() {
        return selected().filter_map(block).collect();
    }
    let first = |name: &String| {
        let found = selected().filter(|it| it.property == *name).find_map(block);
        found.unwrap_or(Block::Note(format!(
            "The search gave no counterexample to {name}."
        )))
    };
    view.properties.iter().map(first).collect()
}

/// Shows the counterexample of each rule to each property under each condition.
fn counterexample_diagrams(check: &CheckResults) -> Vec<Block> {
    let diagram = |index: usize| {
        let result = check.matrix.get(index)?;
        Some(Block::Counterexample(Box::new(Counterexample {
            id: format!("trace-{index}"),
            title: format!("{}: {}", result.property, result.model),
            ..check.counterexample(result)?.clone()
        })))
    };
    check
        .sentences
        .iter()
        .flat_map(Sentence::cells)
        .filter_map(diagram)
        .collect()
}

fn searches(check: &CheckResults, view: &CheckView) -> [Block; 3] {
    let unexercised = check.unexercised.iter().map(|name| {
        Item::new(
            Status::Inconclusive,
            format!("Never tested: {name}"),
            Vec::new(),
        )
    });
    let table = TableBuilder::new("State spaces", &check.reports)
        .text("model", |report| report.model.clone())
        .number("distinct states", |report| {
            Cell::count(report.distinct_states)
        })
        .number("transitions", |report| Cell::count(report.transitions))
        .number("depth", |report| {
            Cell::number(report.depth.map(|depth| depth as f64), count)
        })
        .help("States on the longest of the shortest paths")
        .text("search", |report| match &report.stopped {
            None => Cell::from("complete"),
            Some(reason) => Cell {
                status: Some(Status::Inconclusive),
                ..format!("stopped: {}", unquoted(reason)).into()
            },
        })
        .build();
    let counts = Block::definitions(check.reports.iter().map(|report| {
        let actions = report
            .actions
            .iter()
            .map(|action| format!("{} {}", action.kind, count(action.taken)));
        let properties = report
            .properties
            .iter()
            .filter(|it| it.premise_states > 0)
            .map(|property| {
                let (tested, violating) = (
                    count(property.premise_states),
                    count(property.violating_states),
                );
                format!(
                    "{} tested in {tested} states ({}), false in {violating}",
                    property.name, property.premise
                )
            });
        let collision = report
            .collision_chance
            .map(|chance| format!("chance of a hash collision below {chance:.1e}"));
        (
            &report.model,
            actions.chain(properties).chain(collision).join("; "),
        )
    }));
    let counts = if view.full {
        counts
    } else {
        Block::collapsed("Actions taken and states tested", [counts])
    };
    [Block::items(unexercised), table, counts]
}

fn reproduce(manifest: &CheckManifest) -> Section {
    let command = Block::Command {
        label: "The whole check:",
        command: manifest.command.clone(),
    };
    let definitions = Block::definitions([
        ("isrlab", format!("version {}", manifest.version)),
        ("exit code", manifest.exit_code.to_string()),
        ("files", sections::file_list(&manifest.files)),
    ]);
    Section::new("reproduce", "Reproduce", [command, definitions]).html_only()
}
