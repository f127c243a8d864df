//! The results of a model check, in the same form for every model.

use super::sequence::{Counterexample, shown};
use super::{Block, Cell, Document, Head, Item, Mark, Place, Section, Table, Verdict, human, sections};
use crate::ci::{Case, Outcome};
use crate::ReportError;
use crate::folder::{CheckManifest, Source};
use serde::Deserialize;
use serde_json::Value;

/// Most failures and bounds that a terminal lists.
const LIST_MAX: usize = 6;

/// The results of `isrlab check`, read from their JSON form.
#[derive(Deserialize)]
pub struct CheckResults {
    check: String,
    about: String,
    exit_code: u8,
    strict: bool,
    survey: bool,
    summary: Vec<String>,
    sentences: Vec<Sentence>,
    searched: Vec<String>,
    counterexample_command: Option<String>,
    detailed: bool,
    /// `claim`: a table for each property; otherwise one for each bound.
    tables: String,
    matrix: Vec<Answer>,
    reports: Vec<ModelReport>,
    unexercised: Vec<String>,
    untested: Vec<String>,
}

/// Selects what a terminal shows beside the summary.
#[derive(Default)]
pub struct CheckView {
    /// Each single result and each search.
    pub full: bool,
    /// The first counterexample to each of these properties.
    pub properties: Vec<String>,
    /// All counterexamples in this detail, or all to `properties` if there are any.
    pub counterexamples: Option<Detail>,
}

/// The detail of a counterexample as text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    Conclusion,
    /// Each step with the variables that it changed.
    Changes,
    /// Each step with all variables.
    States,
}

/// The result for one property of one model.
#[derive(Deserialize)]
struct Answer {
    variant: String,
    condition: Option<String>,
    /// Names one of the reports.
    model: String,
    claim: String,
    kind: String,
    verdict: String,
    fails: bool,
    /// An exact bound.
    value: Option<String>,
    counterexample_states: Option<u64>,
    comparison: String,
    as_expected: bool,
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
    stopped: Option<Value>,
    collision_chance: Option<f64>,
    actions: Vec<Action>,
    claims: Vec<Claim>,
}

#[derive(Deserialize)]
struct Action {
    kind: String,
    taken: u64,
}

#[derive(Deserialize)]
struct Claim {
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
    claim: String,
    kind: String,
    results: Vec<VariantResult>,
}

#[derive(Deserialize)]
struct VariantResult {
    variant: String,
    verdict: String,
    detail: String,
}

pub fn page(source: &Source) -> Result<String, ReportError> {
    let manifest: CheckManifest = source.manifest()?;
    let missing = || {
        let problem = "is missing, and has all results: run the command in manifest.json again";
        ReportError::input(&source.file(CheckResults::FILE), None, problem)
    };
    let results: CheckResults = source.json(CheckResults::FILE)?.ok_or_else(missing)?;
    let mut document = results.document(&CheckView::default());
    document.sections.extend(reproduce(&manifest));
    Ok(document.page())
}

impl CheckResults {
    /// The file that holds them in a folder.
    pub const FILE: &str = "answers.json";

    pub fn document(&self, view: &CheckView) -> Document {
        let sections = [
            single_results(self, view),
            sentences(self, "guarantee", "Guarantees"),
            sentences(self, "probe", "Probes: questions that do not affect the exit code"),
            claims(self),
            counterexamples(self),
            meaning(self),
            extent(self),
            searched(self, view),
            counterexamples_as_text(self, view),
        ];
        Document {
            kind: "check",
            name: format!("check {}", self.check),
            title: String::new(),
            extent: self.about.clone(),
            verdict: verdict(self),
            sections: sections.into_iter().flatten().collect(),
            data: Value::Null,
        }
    }

    /// Returns a test case for each result. With `--strict`, what was never tested is a skipped case.
    pub fn cases(&self) -> Vec<Case> {
        let case = |suite: &str, name: String, outcome| Case {
            suite: suite.to_owned(),
            name,
            place: String::new(),
            outcome,
        };
        let results = self.matrix.iter().map(|answer| {
            let outcome = if answer.fails {
                let details =
                    self.counterexample(answer).map(|found| found.text(Detail::Changes)).unwrap_or_default();
                let violated = format!("violated: {}", self.statement(&answer.claim));
                Outcome::Failed {
                    message: if answer.as_expected { violated } else { answer.comparison.clone() },
                    details,
                }
            } else if mark(&answer.verdict) == Mark::Unsure {
                Outcome::Skipped(answer.verdict.clone())
            } else if answer.verdict == "violated" && !self.survey {
                Outcome::Skipped("violated, but a probe".to_owned())
            } else {
                Outcome::Passed
            };
            let expected = if answer.verdict == "violated" && outcome == Outcome::Passed {
                " is violated as documented"
            } else {
                ""
            };
            case(&answer.variant, format!("{}{expected} [{}]", answer.claim, answer.model), outcome)
        });
        let untested = self.untested.iter().filter(|_| self.strict);
        results
            .chain(
                untested.map(|what| case("strict", what.clone(), Outcome::Skipped("not-tested".to_owned()))),
            )
            .collect()
    }

    /// Returns `results.csv`, with one row for each property of each model.
    pub fn csv(&self) -> Vec<u8> {
        type Column = (&'static str, fn(&CheckResults, &Answer) -> Option<String>);
        const COLUMNS: [Column; 14] = [
            ("check", |results, _| Some(results.check.clone())),
            ("variant", |_, answer| Some(answer.variant.clone())),
            ("condition", |_, answer| answer.condition.clone()),
            ("model", |_, answer| Some(answer.model.clone())),
            ("property", |_, answer| Some(answer.claim.clone())),
            ("kind", |_, answer| Some(answer.kind.clone())),
            ("verdict", |_, answer| Some(answer.verdict.clone())),
            ("fails", |_, answer| Some(answer.fails.to_string())),
            ("exact_bound", |_, answer| answer.value.clone()),
            ("formula", |_, answer| answer.formula.clone()),
            ("counterexample_steps", |_, answer| {
                Some(answer.counterexample_states?.saturating_sub(1).to_string())
            }),
            ("premise_states", |results, answer| Some(results.claim(answer)?.premise_states.to_string())),
            ("distinct_states", |results, answer| Some(results.report(answer)?.distinct_states.to_string())),
            ("engine", |results, answer| Some(results.report(answer)?.engine.clone())),
        ];
        let mut writer = csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(Vec::new());
        let rows = self
            .matrix
            .iter()
            .map(|answer| COLUMNS.map(|(_, value)| value(self, answer).unwrap_or_default()));
        for row in [COLUMNS.map(|(name, _)| name.to_owned())].into_iter().chain(rows) {
            writer.write_record(row).expect("a Vec takes everything");
        }
        writer.into_inner().expect("a Vec takes everything")
    }
}

/// The distinct values, in their order.
fn distinct<'a, T: PartialEq + 'a>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for one in all {
        if !found.contains(&one) {
            found.push(one);
        }
    }
    found
}

fn mark(verdict: &str) -> Mark {
    match verdict {
        "holds" => Mark::Good,
        "violated" => Mark::Bad,
        _ => Mark::Unsure,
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

fn verdict(answers: &CheckResults) -> Verdict {
    let mut lines = Vec::new();
    let changed = answers.matrix.iter().filter(|answer| answer.fails && !answer.as_expected);
    let changed: Vec<String> =
        changed.map(|answer| format!("{}, {}: {}", answer.model, answer.claim, answer.comparison)).collect();
    if !changed.is_empty() {
        lines.push(format!("{} of {} results are not as documented.", changed.len(), answers.matrix.len()));
        lines.extend(shortened(changed));
    }
    let stopped = answers.reports.iter().find_map(|report| report.stopped.as_ref());
    let stopped = stopped.map(|reason| format!("Incomplete: a search was stopped ({}).", shown(reason)));
    let untested = (!answers.untested.is_empty() && stopped.is_none())
        .then(|| format!("Never tested: {}.", answers.untested.join(", ")));
    let caveat = stopped.or(untested);
    let is_unsure = caveat.is_some();
    lines.extend(answers.summary.iter().cloned());
    if let Some(caveat) = caveat {
        lines.insert(if answers.exit_code == 3 { 0 } else { lines.len() }, caveat);
    }
    let violates = answers.matrix.iter().any(|answer| answer.verdict == "violated");
    let is_documented = answers.matrix.iter().all(|answer| answer.comparison == "as expected");
    let mark = match answers.exit_code {
        1 => Mark::Bad,
        0 if violates && (answers.survey || !is_unsure) => Mark::Alert,
        0 if !is_unsure && (!lines.is_empty() || is_documented) => Mark::Good,
        _ => Mark::Unsure,
    };
    let fallback = match answers.matrix.len() {
        0 => "Nothing was checked.".to_owned(),
        count if is_documented => format!("Each exact bound matches its formula ({count} in all)."),
        _ => "Some of these exact bounds have no formula to compare them with.".to_owned(),
    };
    let headline = if lines.is_empty() { fallback } else { lines.remove(0) };
    Verdict { mark, headline, findings: lines }
}

/// Lists the properties of one kind. Variants with the same result share an entry.
fn sentences(answers: &CheckResults, kind: &'static str, title: &str) -> Option<Section> {
    let all = distinct(answers.matrix.iter().map(|answer| &answer.variant)).len();
    let property = |sentence: &Sentence| {
        let mut groups =
            distinct(sentence.results.iter().map(|result| (result.verdict.as_str(), result.detail.as_str())));
        groups.sort_by_key(|(verdict, _)| *verdict != "holds");
        let entry = |(verdict, detail): (&str, &str)| {
            let group =
                sentence.results.iter().filter(|result| result.verdict == verdict && result.detail == detail);
            let variants: Vec<&str> = group.map(|result| result.variant.as_str()).collect();
            let variants = if variants.len() == all && all > 3 && answers.tables != "claim" {
                format!("all {all}")
            } else {
                variants.join(", ")
            };
            let detail = if mark(verdict) == Mark::Unsure { &verdict.replace('-', " ") } else { detail };
            (mark(verdict), if detail.is_empty() { variants } else { format!("{variants}: {detail}") })
        };
        // The ISR check has several sentences about one measure, so its names would only confuse.
        let name = if answers.tables == "claim" { String::new() } else { format!(" [{}]", sentence.claim) };
        Block::Property(format!("{}{name}", sentence.sentence), groups.into_iter().map(entry).collect())
    };
    let blocks = answers.sentences.iter().filter(|sentence| sentence.kind == kind).map(property).collect();
    Section::of(kind, title, Place::Everywhere, blocks)
}

/// Says how much was searched, and by which engine.
fn extent(answers: &CheckResults) -> Option<Section> {
    let engines = distinct(
        answers.reports.iter().map(|report| report.engine.as_str()).filter(|engine| *engine != "graph"),
    );
    let states: u64 = answers.reports.iter().map(|report| report.distinct_states).sum();
    let title = format!(
        "Searched {} in {}, engine: {}",
        human::plural(states as f64, "state", "states"),
        human::plural(answers.reports.len() as f64, "model", "models"),
        engines.first().unwrap_or(&"graph analysis"),
    );
    let mut lines = shortened(answers.searched.clone());
    if answers.survey && answers.exit_code == 0 {
        lines.push(
            "These violations are known. With a rule or variant selected, a violated guarantee exits with 1."
                .to_owned(),
        );
    }
    Section::of("extent", &title, Place::Everywhere, lines.into_iter().map(Block::Text).collect())
}

/// Lists every result, for a terminal.
fn single_results(answers: &CheckResults, view: &CheckView) -> Option<Section> {
    let mut blocks = Vec::new();
    for results in
        answers.matrix.chunk_by(|a, b| a.model == b.model).filter(|_| view.full || answers.detailed)
    {
        let item = |answer: &Answer| {
            let formula = answer.formula.as_ref().map(|formula| format!("formula {formula}"));
            let changed = (!answer.as_expected).then(|| answer.comparison.clone());
            let parts = [
                Some(format!("{}: {}", answer.claim, result_text(answer))),
                changed,
                formula,
                answer.evidence.clone().filter(|_| view.full),
            ];
            (mark(&answer.verdict), parts.into_iter().flatten().collect::<Vec<_>>().join("; "))
        };
        blocks.push(Block::Property(results[0].model.clone(), results.iter().map(item).collect()));
    }
    Section::of("results", "Single results", Place::Terminal, blocks)
}

fn result_text(answer: &Answer) -> String {
    match (&answer.value, answer.counterexample_states) {
        (Some(value), _) => value.clone(),
        (None, Some(states)) => format!("violated after {} steps", states.saturating_sub(1)),
        (None, None) => answer.verdict.replace('-', " "),
    }
}

/// Shows the counterexamples that were asked for, or else the command that shows one.
fn counterexamples_as_text(answers: &CheckResults, view: &CheckView) -> Option<Section> {
    let is_asked = |answer: &&Answer| {
        view.properties.contains(&answer.claim)
            || view.properties.is_empty() && view.counterexamples.is_some()
    };
    let mut found: Vec<(&Answer, &Counterexample)> = answers
        .matrix
        .iter()
        .filter(is_asked)
        .filter_map(|answer| Some((answer, answers.counterexample(answer)?)))
        .collect();
    found.sort_by_key(|(answer, _)| (!answer.fails, answer.verdict != "violated"));
    let mut seen = std::collections::BTreeSet::new();
    found.retain(|(answer, _)| {
        view.counterexamples.is_some() || answer.verdict == "violated" && seen.insert(&answer.claim)
    });
    let detail = view.counterexamples.unwrap_or(Detail::Changes);
    let text = |(answer, found): &(&Answer, &Counterexample)| {
        let note = if answer.verdict == "violated" {
            ""
        } else {
            "This property holds. Only a tighter bound does not:\n"
        };
        Block::Source(format!("{note}{}", found.text(detail)))
    };
    let mut blocks: Vec<Block> = found.iter().map(text).collect();
    let missing =
        view.properties.iter().filter(|name| found.iter().all(|(answer, _)| answer.claim != **name));
    blocks.extend(missing.map(|name| Block::Text(format!("The search gave no counterexample to {name}."))));
    if blocks.is_empty() {
        let command = answers.counterexample_command.as_ref()?;
        blocks.push(Block::Source(format!("Show a counterexample: {command}")));
        // Only the sentences of the ISR check lack their names.
        let violated = answers.sentences.iter().filter(|sentence| {
            answers.tables == "claim"
                && !command.ends_with(&sentence.claim)
                && sentence.results.iter().any(|result| result.verdict == "violated")
        });
        let others = distinct(violated.map(|sentence| sentence.claim.as_str()));
        blocks.extend(
            (!others.is_empty())
                .then(|| Block::Text(format!("Other violated properties, in order: {}", others.join(", ")))),
        );
        return Section::of("command", "", Place::Terminal, blocks);
    }
    Section::of("traces", "Counterexamples", Place::Terminal, blocks)
}

impl CheckResults {
    fn report(&self, answer: &Answer) -> Option<&ModelReport> {
        self.reports.iter().find(|report| report.model == answer.model)
    }

    fn claim(&self, answer: &Answer) -> Option<&Claim> {
        self.report(answer)?.claims.iter().find(|claim| claim.name == answer.claim)
    }

    fn counterexample(&self, answer: &Answer) -> Option<&Counterexample> {
        self.claim(answer)?.counterexample.as_ref()
    }

    fn statement(&self, name: &str) -> &str {
        let claim = self.reports.iter().flat_map(|report| &report.claims).find(|claim| claim.name == name);
        claim.map_or("", |claim| claim.statement.as_str())
    }
}

/// Variants down; properties across for each bound, or conditions across for each property.
fn claims(answers: &CheckResults) -> Option<Section> {
    let by_claim = answers.tables == "claim";
    let condition = |answer: &Answer| answer.condition.clone().unwrap_or_default();
    let bound = |answer: &Answer| answers.report(answer).map_or(String::new(), |report| report.bound.clone());
    let table_of = |answer: &Answer| if by_claim { answer.claim.clone() } else { bound(answer) };
    let column_of = |answer: &Answer| if by_claim { condition(answer) } else { answer.claim.clone() };
    let mut blocks = Vec::new();
    for name in distinct(answers.matrix.iter().map(table_of)) {
        let of: Vec<(usize, &Answer)> =
            answers.matrix.iter().enumerate().filter(|(_, answer)| table_of(answer) == name).collect();
        // Variants with other claims have a table of their own.
        let variants = distinct(of.iter().map(|(_, answer)| answer.variant.as_str()));
        let columns_of = |variant: &str| -> Vec<String> {
            distinct(
                of.iter()
                    .filter(|(_, answer)| answer.variant == variant)
                    .map(|(_, answer)| column_of(answer)),
            )
        };
        for columns in distinct(variants.iter().map(|variant| columns_of(variant))) {
            let mut heads = vec![Head::text("variant")];
            heads.extend(
                columns
                    .iter()
                    .map(|column| Head { help: answers.statement(column).to_owned(), ..Head::text(column) }),
            );
            let rows = variants.iter().filter(|variant| columns_of(variant) == columns).map(|variant| {
                let mut row = vec![Cell::text(*variant)];
                row.extend(columns.iter().map(|column| {
                    let found = of
                        .iter()
                        .find(|(_, answer)| answer.variant == *variant && column_of(answer) == *column);
                    found.map_or_else(Cell::default, |(number, answer)| cell(answers, *number, answer))
                }));
                row
            });
            let table = Block::Table(Table { caption: name.clone(), heads, rows: rows.collect() });
            if by_claim {
                blocks.push(Block::Fold(format!("{name}: {}", answers.statement(&name)), vec![table]));
            } else {
                blocks.push(Block::Text(format!("Bound: {name}")));
                blocks.push(table);
            }
        }
    }
    Section::of("claims", "Single results", Place::Page, blocks)
}

/// A violated property links to its counterexample.
fn cell(answers: &CheckResults, number: usize, answer: &Answer) -> Cell {
    let has_trace = answers.counterexample(answer).is_some();
    let expected = if answer.as_expected { String::new() } else { answer.comparison.clone() };
    let formula = answer.formula.iter().zip(&answer.why).map(|(formula, why)| format!("{formula}: {why}"));
    Cell {
        mark: Some(if answer.as_expected { mark(&answer.verdict) } else { Mark::Bad }),
        small: formula.filter(|_| !answer.as_expected).chain([expected]).collect::<Vec<_>>().join(" "),
        link: if has_trace { format!("#trace-{number}") } else { String::new() },
        ..Cell::text(result_text(answer))
    }
}

fn counterexamples(answers: &CheckResults) -> Option<Section> {
    let found = answers.matrix.iter().enumerate().filter_map(|(number, answer)| {
        let counterexample = answers.counterexample(answer)?;
        let condition = answer.condition.as_ref().map_or(String::new(), |condition| format!(", {condition}"));
        let value = answer.value.as_ref().map_or("violated", String::as_str);
        Some(Block::Counterexample(Box::new(Counterexample {
            id: format!("trace-{number}"),
            title: format!("{}{condition}: {} {value}", answer.variant, answer.claim),
            ..counterexample.clone()
        })))
    });
    let mut blocks: Vec<Block> = found.collect();
    if !blocks.is_empty() {
        let hint =
            "Each is the shortest way from the initial state to a state in which the property is false.";
        blocks.insert(0, Block::Note(hint.to_owned()));
    }
    Section::of("counterexamples", "Counterexamples", Place::Page, blocks)
}

fn meaning(answers: &CheckResults) -> Option<Section> {
    let all = answers.reports.iter().flat_map(|report| &report.claims);
    let claims =
        distinct(all.map(|claim| {
            (claim.name.clone(), format!("{} (tested when {})", claim.statement, claim.premise))
        }));
    let blocks = if claims.is_empty() { Vec::new() } else { vec![Block::Facts(claims)] };
    Section::of("meaning", "Properties", Place::Page, blocks)
}

fn searched(answers: &CheckResults, view: &CheckView) -> Option<Section> {
    let never = answers.unexercised.iter().map(|what| Item {
        mark: Mark::Unsure,
        text: format!("Never tested: {what}"),
        details: Vec::new(),
        commands: Vec::new(),
    });
    let never: Vec<Item> = never.collect();
    let mut blocks: Vec<Block> = (!never.is_empty()).then_some(Block::Items(never)).into_iter().collect();
    let number = |value: u64| Cell::number(Some(value as f64), human::count);
    let rows = answers.reports.iter().map(|report| {
        vec![
            Cell::text(&report.model),
            number(report.distinct_states),
            number(report.transitions),
            Cell::number(report.depth.map(|depth| depth as f64), human::count),
            match &report.stopped {
                None => Cell::text("complete"),
                Some(reason) => Cell::text(format!("stopped: {}", shown(reason))).marked(Mark::Unsure),
            },
        ]
    });
    let mut heads =
        vec![Head::text("model"), Head::number("distinct states", ""), Head::number("transitions", "")];
    heads
        .extend([Head::number("depth", "States on the longest of the shortest paths"), Head::text("search")]);
    blocks.push(Block::Table(Table { caption: "State spaces".to_owned(), heads, rows: rows.collect() }));
    let counts = answers.reports.iter().map(|report| {
        let actions = report
            .actions
            .iter()
            .map(|action| format!("{} {}", action.kind, human::count(action.taken as f64)));
        let claims = report.claims.iter().map(|claim| {
            let (premise, violating) =
                (human::count(claim.premise_states as f64), human::count(claim.violating_states as f64));
            format!("{} tested in {premise} states, false in {violating}", claim.name)
        });
        let collision =
            report.collision_chance.map(|chance| format!("chance of a hash collision below {chance:.1e}"));
        (report.model.clone(), actions.chain(claims).chain(collision).collect::<Vec<_>>().join("; "))
    });
    let counts = Block::Facts(counts.collect());
    blocks.push(if view.full {
        counts
    } else {
        Block::Fold("Actions taken and states tested".to_owned(), vec![counts])
    });
    Section::of("searched", "Searches", if view.full { Place::Everywhere } else { Place::Page }, blocks)
}

fn reproduce(manifest: &CheckManifest) -> Option<Section> {
    let facts = vec![
        ("isrlab".to_owned(), format!("version {}", manifest.version)),
        ("exit code".to_owned(), manifest.exit_code.to_string()),
        ("files".to_owned(), sections::files(&manifest.files)),
    ];
    let command = Block::Command { label: "The same answers:".to_owned(), command: manifest.command.clone() };
    Section::of("reproduce", "Reproduce", Place::Page, vec![command, Block::Facts(facts)])
}
