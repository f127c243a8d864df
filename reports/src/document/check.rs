//! The document of `isrlab check`. It has the same form for every model.
//!
//! This crate does not depend on the models: it reads their results from JSON, where a property is called a `claim`.
//!
//! A violated *guarantee* can fail the check; a *probe* does not affect the exit code. A property's
//! *premise* is true in the states that test it. A *bound* is the size limit of a model, but an
//! *exact bound* is a value that the search computed for a property.

use std::collections::BTreeSet;

use isrlab_kafka::group::grouped;
use isrlab_runner::RunError;
use isrlab_runner::folder::{CheckManifest, Source};
use itertools::Itertools;
use serde::Deserialize;
use serde_json::Value;

use super::counterexample::{Counterexample, Detail, unquoted};
use super::{
    Action, Block, Cell, Document, Item, Section, Status, TableBuilder, Verdict, non_empty,
    sections,
};
use crate::ci::{Case, Outcome};
use crate::human::{count, counted};

/// The maximum number of failures, and of bounds, that the terminal lists.
const LIST_MAX: usize = 6;

/// The results of `isrlab check`, read from their JSON form.
#[derive(Deserialize)]
pub struct CheckResults {
    check: String,
    about: String,
    exit_code: u8,
    strict: bool,
    /// Whether all variants ran because the user selected none. Documented violations then do not fail.
    survey: bool,
    summary: Vec<String>,
    sentences: Vec<Sentence>,
    /// A line about each searched bound.
    searched: Vec<String>,
    counterexample_command: Option<String>,
    /// Whether the terminal lists each result even without `--full`.
    detailed: bool,
    /// `claim` for one table per property; anything else for one per bound.
    tables: String,
    /// One result for each property of each model.
    matrix: Vec<PropertyResult>,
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
    variant: String,
    /// The name of the assumptions that the model was checked under, such as its allowed faults.
    condition: Option<String>,
    /// The `model` of the matching entry in `CheckResults::reports`.
    model: String,
    #[serde(rename = "claim")]
    property: String,
    /// `guarantee` or `probe`.
    kind: String,
    /// `holds` or `violated`. Any other value is shown as inconclusive.
    verdict: String,
    /// Whether this result makes the check fail.
    fails: bool,
    /// The exact bound that the search computed, if the property has one.
    value: Option<String>,
    counterexample_states: Option<u64>,
    /// The comparison with the documented result, in words.
    comparison: String,
    as_expected: bool,
    /// The documented formula for the exact bound.
    formula: Option<String>,
    why: Option<String>,
    evidence: Option<String>,
}

#[derive(Deserialize)]
struct ModelReport {
    model: String,
    bound: String,
    engine: String,
    distinct_states: u64,
    transitions: u64,
    depth: Option<u64>,
    /// Why the search ended early; `None` if it is complete.
    stopped: Option<Value>,
    /// An upper limit on the probability that two states had the same hash.
    collision_chance: Option<f64>,
    actions: Vec<ActionCount>,
    #[serde(rename = "claims")]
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

/// A property as a sentence, with its result under each variant.
#[derive(Deserialize)]
struct Sentence {
    sentence: String,
    #[serde(rename = "claim")]
    property: String,
    kind: String,
    results: Vec<VariantResult>,
}

#[derive(Deserialize)]
struct VariantResult {
    variant: String,
    verdict: String,
    detail: String,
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
            Section::new("results", "Single results", result_list(self, view)).text_only(),
            Section::new("guarantee", "Guarantees", sentences(self, "guarantee")),
            Section::new(
                "probe",
                "Probes: questions that do not affect the exit code",
                sentences(self, "probe"),
            ),
            Section::new("claims", "Single results", result_tables(self)).html_only(),
            Section::new(
                "counterexamples",
                "Counterexamples",
                counterexample_diagrams(self),
            )
            .html_only(),
            Section::new("meaning", "Properties", [statements(self)]).html_only(),
            search_summary(self),
            Section {
                in_text: view.full,
                ..Section::new("searched", "Searches", searches(self, view))
            },
            counterexample_texts(self, view).text_only(),
        ];
        Document {
            kind: "check",
            name: format!("check {}", self.check),
            title: String::new(),
            scope: self.about.clone(),
            verdict: verdict(self),
            sections: non_empty(sections),
            data: Value::Null,
        }
    }

    /// Returns a test case for each result. With `--strict`, everything that was never tested is a skipped case.
    pub fn cases(&self) -> Vec<Case> {
        let results = self.matrix.iter().map(|result| {
            let outcome = if result.fails {
                let violated = format!("violated: {}", self.statement(&result.property));
                Outcome::Failed {
                    message: if result.as_expected {
                        violated
                    } else {
                        result.comparison.clone()
                    },
                    details: self
                        .counterexample(result)
                        .map(|counterexample| counterexample.text(Detail::Changes))
                        .unwrap_or_default(),
                }
            } else {
                match status(&result.verdict) {
                    Status::Inconclusive => Outcome::Skipped(result.verdict.clone()),
                    Status::Failed if !self.survey => {
                        Outcome::Skipped("violated, but a probe".into())
                    }
                    _ => Outcome::Passed,
                }
            };
            let expected = if result.is_violated() && outcome == Outcome::Passed {
                " is violated as documented"
            } else {
                ""
            };
            Case::new(
                &result.variant,
                format!("{}{expected} [{}]", result.property, result.model),
                outcome,
            )
        });
        let untested = self.untested.iter().filter(|_| self.strict);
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
            "variant",
            "condition",
            "model",
            "property",
            "kind",
            "verdict",
            "fails",
            "exact_bound",
            "formula",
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
                variant,
                condition,
                model,
                property,
                kind,
                verdict,
                fails,
                value,
                formula,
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
                variant,
                condition,
                model,
                property,
                kind,
                verdict,
                fails,
                value,
                formula,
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

    fn has_table_per_property(&self) -> bool {
        self.tables == "claim"
    }

    fn report(&self, result: &PropertyResult) -> Option<&ModelReport> {
        self.reports
            .iter()
            .find(|report| report.model == result.model)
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

    fn properties(&self) -> impl Iterator<Item = &PropertyReport> {
        self.reports.iter().flat_map(|report| &report.properties)
    }

    fn statement(&self, name: &str) -> &str {
        self.properties()
            .find(|property| property.name == name)
            .map_or("", |property| &property.statement)
    }
}

impl PropertyResult {
    fn is_violated(&self) -> bool {
        self.verdict == "violated"
    }

    fn describe(&self) -> String {
        match (&self.value, self.counterexample_states) {
            (Some(value), _) => value.clone(),
            (None, Some(states)) => format!("violated after {} steps", states.saturating_sub(1)),
            (None, None) => self.verdict.replace('-', " "),
        }
    }
}

fn status(verdict: &str) -> Status {
    match verdict {
        "holds" => Status::Ok,
        "violated" => Status::Failed,
        _ => Status::Inconclusive,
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
        .filter(|result| result.fails && !result.as_expected);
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
    let violates = check.matrix.iter().any(PropertyResult::is_violated);
    let is_documented = check
        .matrix
        .iter()
        .all(|result| result.comparison == "as expected");
    let status = match check.exit_code {
        1 => Status::Failed,
        0 if violates && (check.survey || !is_unsure) => Status::Warning,
        0 if !is_unsure && (!lines.is_empty() || is_documented) => Status::Ok,
        _ => Status::Inconclusive,
    };
    let fallback = match check.matrix.len() {
        0 => "Nothing was checked.".to_owned(),
        count if is_documented => format!("Each exact bound matches its formula ({count} in all)."),
        _ => "Some of these exact bounds have no formula to compare them with.".to_owned(),
    };
    let headline = if lines.is_empty() {
        fallback
    } else {
        lines.remove(0)
    };
    Verdict {
        status,
        headline,
        findings: lines,
    }
}

/// Lists the properties of one kind. Variants with the same result share an entry.
fn sentences(check: &CheckResults, kind: &str) -> Vec<Block> {
    let total = check
        .matrix
        .iter()
        .map(|result| &result.variant)
        .unique()
        .count();
    let block = |sentence: &Sentence| {
        let mut groups = grouped(
            sentence
                .results
                .iter()
                .map(|result| ((&result.verdict, &result.detail), &result.variant)),
        );
        groups.sort_by_key(|((verdict, _), _)| *verdict != "holds");
        let entries = groups.into_iter().map(|((verdict, detail), variants)| {
            let is_all = variants.len() == total && total > 3 && !check.has_table_per_property();
            let variants = if is_all {
                format!("all {total}")
            } else {
                variants.iter().join(", ")
            };
            let detail = if status(verdict) == Status::Inconclusive {
                &verdict.replace('-', " ")
            } else {
                detail
            };
            (
                status(verdict),
                if detail.is_empty() {
                    variants
                } else {
                    format!("{variants}: {detail}")
                },
            )
        });
        // The ISR check has several sentences about one property, so its names would only confuse.
        let name = if check.has_table_per_property() {
            String::new()
        } else {
            format!(" [{}]", sentence.property)
        };
        Block::Property(format!("{}{name}", sentence.sentence), entries.collect())
    };
    check
        .sentences
        .iter()
        .filter(|sentence| sentence.kind == kind)
        .map(block)
        .collect()
}

/// Reports how many states were searched, and by which engine.
fn search_summary(check: &CheckResults) -> Section {
    let engine = check
        .reports
        .iter()
        .map(|report| report.engine.as_str())
        .find(|engine| *engine != "graph");
    let states = counted(
        check
            .reports
            .iter()
            .map(|report| report.distinct_states)
            .sum::<u64>(),
        "state",
    );
    let models = counted(check.reports.len(), "model");
    let title = format!(
        "Searched {states} in {models}, engine: {}",
        engine.unwrap_or("graph analysis")
    );
    let mut lines = shortened(check.searched.clone());
    if check.survey && check.exit_code == 0 {
        lines.push("These violations are known. With a rule or variant selected, a violated guarantee exits with 1.".into());
    }
    Section::new("extent", &title, lines.into_iter().map(Block::Text))
}

/// Lists every result, for the terminal.
fn result_list(check: &CheckResults, view: &CheckView) -> Vec<Block> {
    let entry = |result: &PropertyResult| {
        let parts = [
            Some(format!("{}: {}", result.property, result.describe())),
            (!result.as_expected).then(|| result.comparison.clone()),
            result
                .formula
                .as_ref()
                .map(|formula| format!("formula {formula}")),
            result.evidence.clone().filter(|_| view.full),
        ];
        (status(&result.verdict), parts.iter().flatten().join("; "))
    };
    let by_model = check
        .matrix
        .chunk_by(|a, b| a.model == b.model)
        .filter(|_| view.full || check.detailed);
    by_model
        .map(|results| {
            Block::Property(
                results[0].model.clone(),
                results.iter().map(entry).collect(),
            )
        })
        .collect()
}

/// Shows the requested counterexamples, or else the command that shows one.
fn counterexample_texts(check: &CheckResults, view: &CheckView) -> Section {
    let show_all = view.counterexamples.is_some();
    let is_requested = |result: &&PropertyResult| {
        view.properties.contains(&result.property) || view.properties.is_empty() && show_all
    };
    let mut shown = BTreeSet::new();
    let mut blocks = Vec::new();
    for result in check
        .matrix
        .iter()
        .filter(is_requested)
        .sorted_by_key(|result| (!result.fails, !result.is_violated()))
    {
        if let Some(counterexample) = check.counterexample(result)
            && (show_all || result.is_violated() && !shown.contains(&result.property))
        {
            shown.insert(&result.property);
            let note = if result.is_violated() {
                ""
            } else {
                "This property holds. Only a tighter bound does not:\n"
            };
            blocks.push(Block::Preformatted(
                note.to_owned()
                    + &counterexample.text(view.counterexamples.unwrap_or(Detail::Changes)),
            ));
        }
    }
    let missing = view.properties.iter().filter(|name| !shown.contains(name));
    blocks.extend(
        missing.map(|name| Block::Text(format!("The search gave no counterexample to {name}."))),
    );
    let Some(command) = check
        .counterexample_command
        .as_ref()
        .filter(|_| blocks.is_empty())
    else {
        return Section::new("traces", "Counterexamples", blocks);
    };
    blocks.push(Block::Preformatted(format!(
        "Show a counterexample: {command}"
    )));
    // The ISR check prints its sentences without property names, so list the names here.
    let violated = check.sentences.iter().filter(|sentence| {
        check.has_table_per_property()
            && !command.ends_with(&sentence.property)
            && sentence
                .results
                .iter()
                .any(|result| result.verdict == "violated")
    });
    let others = violated
        .map(|sentence| &sentence.property)
        .unique()
        .join(", ");
    blocks.extend(
        (!others.is_empty())
            .then(|| Block::Text(format!("Other violated properties, in order: {others}"))),
    );
    Section::new("command", "", blocks)
}

/// Tabulates every result, with a row for each variant. There is a table for each bound with a column per
/// property, or a table for each property with a column per condition.
fn result_tables(check: &CheckResults) -> Vec<Block> {
    let cells = check.matrix.iter().enumerate().map(|(index, result)| {
        let (table, column) = if check.has_table_per_property() {
            (
                result.property.as_str(),
                result.condition.as_deref().unwrap_or_default(),
            )
        } else {
            (
                check.report(result).map_or("", |report| &report.bound),
                result.property.as_str(),
            )
        };
        (
            table,
            (&result.variant, (column, result_cell(check, index, result))),
        )
    });
    let mut blocks = Vec::new();
    for (name, cells) in grouped(cells) {
        // Variants with other columns get a table of their own.
        let rows = grouped(cells).into_iter().map(|row| {
            (
                row.1
                    .iter()
                    .map(|(column, _)| *column)
                    .unique()
                    .collect_vec(),
                row,
            )
        });
        for (columns, rows) in grouped(rows) {
            let mut table = TableBuilder::new(name, rows);
            table.text("variant", |(variant, _)| *variant);
            for title in columns {
                let cell = |cells: &[(&str, Cell)]| {
                    cells
                        .iter()
                        .find(|(column, _)| *column == title)
                        .map(|(_, cell)| cell.clone())
                };
                table
                    .text(title, |(_, cells)| cell(cells).unwrap_or_default())
                    .help(check.statement(title));
            }
            if check.has_table_per_property() {
                blocks.push(Block::collapsed(
                    format!("{name}: {}", check.statement(name)),
                    [table.build()],
                ));
            } else {
                blocks.extend([Block::Text(format!("Bound: {name}")), table.build()]);
            }
        }
    }
    blocks
}

/// A violated property links to its counterexample.
fn result_cell(check: &CheckResults, index: usize, result: &PropertyResult) -> Cell {
    let action = check
        .counterexample(result)
        .map(|_| Action::Link(format!("#trace-{index}")));
    let mut cell = Cell {
        status: Some(status(&result.verdict)),
        action,
        ..result.describe().into()
    };
    if !result.as_expected {
        let formula = result
            .formula
            .iter()
            .zip(&result.why)
            .map(|(formula, why)| format!("{formula}: {why} "));
        cell.subtext = formula.collect::<String>() + &result.comparison;
        cell.status = Some(Status::Failed);
    }
    cell
}

fn counterexample_diagrams(check: &CheckResults) -> Vec<Block> {
    let diagrams = check
        .matrix
        .iter()
        .enumerate()
        .filter_map(|(index, result)| {
            let condition = result
                .condition
                .as_ref()
                .map_or(String::new(), |condition| format!(", {condition}"));
            let value = result.value.as_deref().unwrap_or("violated");
            Some(Block::Counterexample(Box::new(Counterexample {
                id: format!("trace-{index}"),
                title: format!("{}{condition}: {} {value}", result.variant, result.property),
                ..check.counterexample(result)?.clone()
            })))
        });
    let mut blocks = diagrams.collect_vec();
    if !blocks.is_empty() {
        blocks.insert(0, Block::note("Each is a shortest path from the initial state to a state that violates the property."));
    }
    blocks
}

fn statements(check: &CheckResults) -> Block {
    let statement = |property: &PropertyReport| {
        format!("{} (tested when {})", property.statement, property.premise)
    };
    Block::definitions(
        check
            .properties()
            .map(|property| (&property.name, statement(property)))
            .unique(),
    )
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
        let properties = report.properties.iter().map(|property| {
            let (tested, violating) = (
                count(property.premise_states),
                count(property.violating_states),
            );
            format!(
                "{} tested in {tested} states, false in {violating}",
                property.name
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
