//! The document of `isrlab check`. It has the same form for every model.
//!
//! A violated *guarantee* can fail the check; a *probe* does not affect the exit code. A property's
//! *premise* is true in the states that test it. A *bound* is the size limit of a model, but an
//! *exact bound* is a value that the search computed for a property.

mod counterexample;
mod property_table;

use isrlab_checker::{PropertyKind, Report};
use isrlab_models::check::{Glossary, ModelCell, ModelCheckResults, Sentence};
use isrlab_reports::document::{
    Block, Document, Headline, Item, Mark, Section, TableBuilder, TableCell, WIDTH, non_empty,
    play_command, wrap, wrapped_lines,
};
use isrlab_reports::grouped;
use isrlab_reports::human::{capitalized, count, counted, listed, plural};
use isrlab_reports::table::csv_writer;
use isrlab_runner::folder::Folder;
use isrlab_runner::{CheckTotal, Outcome, RunError, VERSION};
use isrlab_scenarios::printable::text_field;
use itertools::{Itertools, chain};
use maud::{Render, html};
use serde_json::json;
use textwrap::Options;

pub use crate::counterexample::{Detail, counterexample_text};
use crate::counterexample::{Folding, diagram};
use crate::property_table::{NOT_JUDGED, PropertyTable, mark};

/// The maximum number of changed results that the terminal lists.
const LIST_MAX: usize = 6;
/// The most lines of the summary in a terminal. Further sentences follow the table.
const SUMMARY_LINES_MAX: usize = 3;
/// With more profiles, the terminal's table has a row for each result, and not for each property.
const PROFILES_MAX: usize = 12;
const NO_VIOLATION: &str = "no violation";

/// Selects the details that the terminal shows after the summary.
#[derive(Default)]
pub struct CheckView {
    /// Show each single result and each search.
    pub verbose: bool,
    /// Show the first counterexample to each of these properties.
    pub properties: Vec<String>,
    /// Without `properties`, show the first counterexample that fails the check.
    pub shows_first: bool,
    /// Show all counterexamples at this level of detail; only those to `properties` if any are given.
    pub counterexamples: Option<Detail>,
    /// The command that shows the most important counterexample.
    pub counterexample_command: Option<String>,
    /// The command that opens a saved counterexample in the browser.
    pub play_command: Option<String>,
    /// Whether to say that `--save` writes the shown counterexample for the browser.
    pub offers_save: bool,
    /// The command that runs the timed trial with the user's ISR rules. Only a check that has passed suggests it.
    pub trial_command: Option<String>,
    /// The command that fuzzes the user's ISR rules. Only a check that has passed suggests it.
    pub fuzz_command: Option<String>,
}

/// Builds the document of `isrlab check`. `checks` include those of [`ModelCheckResults::checks`].
pub fn document(results: &ModelCheckResults, checks: &[CheckTotal], view: &CheckView) -> Document {
    let outcome = Outcome::of(checks);
    let (summary, later_lines) = summary(results, outcome);
    let later_lines = later_lines.into_iter().map(Block::note);
    let has_passed = !outcome.fails_command();
    let trial_command = view.trial_command.as_ref().filter(|_| has_passed);
    let fuzz_command = view.fuzz_command.as_ref().filter(|_| has_passed);

    let mut sections = vec![
        Section::new("properties", "Properties", overview(results, view)).without_title_in_text(),
        Section::new("remarks", "Further results", later_lines).without_title_in_text(),
        Section::new("definitions", "Definitions", definitions(results))
            .without_title_in_text()
            .verbose(),
        Section::new("extent", "What was searched", extent(results, outcome))
            .without_title_in_text(),
        Section::new(
            "counterexamples",
            "Counterexamples",
            counterexample_diagrams(results, view),
        ),
        Section::new("results", "Single results", [result_table(results, view)]),
        Section::new("searched", "Searches", searches(results, view)),
    ];

    let stories = counterexample_texts(results, view);
    let mut next = counterexample_steps(results, view);
    next.extend(trial_command.map(|command| next_step("try the rule in timed runs", command)));
    next.extend(fuzz_command.map(|command| next_step("test it with random faults", command)));
    if stories.is_empty() && !view.verbose {
        // Nothing follows the bounds in the terminal, so they share a paragraph with the next steps.
        let extent = sections.iter_mut().find(|section| section.id == "extent");
        extent.expect("it is listed above").blocks.extend(next);
    } else {
        sections.extend(
            stories
                .into_iter()
                .map(|story| Section::terminal_only([story])),
        );
        sections.push(Section::terminal_only(next));
    }

    let mut data = json!(results);
    for (index, cell) in results.matrix.iter().enumerate() {
        data["matrix"][index]["fails"] = json!(results.is_failure(cell));
    }
    data["trial_command"] = json!(trial_command);
    data["fuzz_command"] = json!(fuzz_command);
    data["counterexample_command"] = json!(view.counterexample_command);
    let name = format!("check {}", results.check);
    let mut document = Document::new("check", name, results.about.to_owned());
    document.summary = summary;
    document.verdict = Some(verdict(results, checks));
    document.sections = non_empty(sections);
    document.data = data;
    document
}

/// Suggests a counterexample unless one was requested, and then the browser.
fn counterexample_steps(results: &ModelCheckResults, view: &CheckView) -> Vec<Block> {
    let shows_counterexample = !view.properties.is_empty()
        || view.counterexamples.is_some()
        || (view.shows_first && results.fails());

    let mut steps = Vec::new();
    if !shows_counterexample && let Some(command) = &view.counterexample_command {
        steps.push(next_step("see a counterexample", command));
    }
    if let Some(command) = &view.play_command {
        steps.push(next_step("watch a counterexample in the browser", command));
    } else if view.offers_save {
        let purpose = "to watch it in the browser, add --save run.toml, and then";
        steps.push(next_step(purpose, "isrlab play run.toml"));
    }
    steps
}

/// Suggests a command in the terminal: `Next, PURPOSE: COMMAND`. The command is never wrapped.
fn next_step(purpose: &str, command: &str) -> Block {
    let mut line = format!("Next, {purpose}: {command}");
    if line.chars().count() > WIDTH {
        line = format!("Next, {purpose}:\n  {command}");
    }
    Block::terminal_only(line + "\n")
}

/// Renders the HTML page for a folder that already has the other files of the check.
pub fn page(mut document: Document, folder: &Folder) -> String {
    let manifest = &folder.manifest;
    let scenarios = manifest.files.iter().filter(|name| name.ends_with(".toml"));
    let commands = scenarios.map(|name| Block::command("", &play_command(&folder.file(name))));
    let commands = Block::collapsed("A command for each counterexample", commands);
    let command = Block::command("The whole check:", &manifest.command);
    let facts = Block::definitions([("isrlab", format!("version {VERSION}"))]);

    document.sections.extend(non_empty([
        Section::new("play", "Watch in the browser", [commands]),
        Section::new("reproduce", "Reproduce", [command, facts]),
    ]));
    document.link_files(&manifest.files);
    document.page()
}

/// Writes `results.csv`, with one row for each property of each model.
///
/// # Errors
/// If the file cannot be written.
pub fn write_results(folder: &mut Folder, results: &ModelCheckResults) -> Result<(), RunError> {
    let texts = "check profile condition model property kind verdict exact_bound unit";
    folder.declare_texts("results.csv", texts.split(' '));
    let header = "check,profile,condition,model,property,kind,verdict,fails,exact_bound,unit,\
                  counterexample_steps,premise_states,distinct_states,depth\r\n";
    let mut writer = csv_writer(Vec::from(header));

    for cell in &results.matrix {
        let report = results.report(cell);
        let property = results.property(cell);
        // No step leads to the initial state.
        let steps = cell.counterexample_states.map(|states| states - 1);
        // The writer flattens nested tuples into one row.
        let row = (
            results.check,
            text_field(&cell.profile),
            cell.condition.as_deref().map(text_field),
            text_field(&cell.model),
            text_field(&cell.property),
            (cell.kind, cell.verdict, results.is_failure(cell)),
            (&cell.value, cell.unit, steps),
            (!property.is_checked_in_actions).then_some(property.premise_states),
            (report.distinct_states, report.depth),
        );
        writer
            .serialize(row)
            .expect("all rows have the same fields");
    }
    let content = writer.into_inner().expect("writing to a Vec cannot fail");
    folder.write("results.csv", &content)
}

/// Describes a result in a few words, such as `violated after 7 steps`.
fn describe(cell: &ModelCell) -> String {
    let verdict = cell.verdict.name();
    match (cell.value.as_deref(), cell.counterexample_states) {
        _ if cell.is_unconfirmed => "possibly violated".to_owned(),
        (Some("unbounded"), _) => format!("{verdict}: no limit"),
        (Some(value), _) => format!("{verdict}: {value} {}", cell.unit.unwrap_or_default()),
        (None, Some(states)) => format!("violated after {} steps", states - 1),
        (None, None) => verdict.replace('-', " "),
    }
}

/// Keeps the first lines of a long list.
fn shortened(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LIST_MAX {
        let more = lines.split_off(LIST_MAX - 1).len();
        lines.push(format!("--verbose shows {more} more."));
    }
    lines
}

/// Returns the verdict. It counts the properties that failed, or else those with a warning.
fn verdict(results: &ModelCheckResults, checks: &[CheckTotal]) -> Headline {
    let outcome = Outcome::of(checks);
    let count = |is_wanted: fn(Outcome) -> bool| {
        let wanted = checks.iter().filter(|total| is_wanted(total.outcome));
        wanted.map(|total| &total.check.name).unique().count()
    };

    // Only a survey can pass with a guarantee's ✗.
    let has_known_violations = results
        .matrix
        .iter()
        .any(|cell| cell.kind == PropertyKind::Guarantee && mark(results, cell) == Mark::Failed);
    let mut verdict = Headline::new(outcome, "");
    if outcome.is_failure() {
        verdict = Headline::new(
            outcome,
            plural(count(Outcome::is_failure), "property", "properties"),
        );
    } else if outcome.is_pass() && results.survey && has_known_violations {
        verdict.reason = "the violations in the table are known".to_owned();
        verdict
            .remarks
            .push("With --profile, a guarantee's ✗ fails.".to_owned());
    } else if outcome == Outcome::Incomplete && results.reached_limit().is_some() {
        verdict.reason = "a search was stopped".to_owned();
    } else {
        verdict.warnings = count(|outcome| outcome == Outcome::Tolerated);
    }

    if outcome == Outcome::Skipped {
        let undecided = count(|outcome| outcome == Outcome::Skipped);
        let undecided = plural(undecided, "check is", "checks are");
        verdict.warnings += 1;
        verdict
            .remarks
            .push(format!("{undecided} undecided, which --strict rejects."));
    }

    let unjudged = results.unjudged().len();
    if unjudged > 0 {
        let others = plural(unjudged, "other guarantee was", "other guarantees were");
        verdict.remarks.push(format!("{others} not judged."));
    }
    verdict
}

/// Returns the sentences above the table, and those that do not fit there.
/// They are the changed results, the check's own summary and the caveats.
fn summary(results: &ModelCheckResults, outcome: Outcome) -> (Vec<String>, Vec<String>) {
    let mut lines = changed_results(results);
    lines.extend(results.summary.iter().cloned());

    // The first sentence of an incomplete check must say what is missing.
    // Other checks keep their first sentence, but a stopped search must follow it, so that it stays above the table.
    let position = if outcome == Outcome::Incomplete {
        0
    } else if results.reached_limit().is_some() {
        lines.len().min(1)
    } else {
        lines.len()
    };
    lines.splice(position..position, caveats(results));

    if lines.is_empty() {
        lines.push("No guarantee had to hold.".to_owned());
    }

    let mut used = 0;
    let fitting = lines.iter().take_while(|line| {
        used += wrap(line, 0, 0).lines().count();
        used <= SUMMARY_LINES_MAX
    });
    let fitting = fitting.count().max(1);
    let later_lines = lines.split_off(fitting);
    (lines, later_lines)
}

/// Counts and lists the results that differ from `models/expected`.
/// Only a *survey* reports them, which is a check without a selected profile or bound.
fn changed_results(results: &ModelCheckResults) -> Vec<String> {
    let changed = results
        .matrix
        .iter()
        .filter(|cell| results.survey && cell.comparison.is_changed())
        .filter(|cell| results.judged.contains(&cell.property))
        .map(|cell| format!("{}, {}: {}", cell.model, cell.property, cell.comparison))
        .collect_vec();
    if changed.is_empty() {
        return Vec::new();
    }

    let total = format!(
        "{} of {} results are not as documented.",
        changed.len(),
        results.matrix.len()
    );
    chain!([total], shortened(changed)).collect()
}

/// Returns sentences about a stopped search, and about everything that was not tested.
fn caveats(results: &ModelCheckResults) -> Vec<String> {
    let mut sentences = Vec::new();
    let reached_limit = results.reached_limit();
    if let Some(reason) = &reached_limit {
        sentences.push(format!("A search was stopped ({}).", reason.name()));
    }

    let requirements = results.untested_requirements();
    let by_clause = grouped(
        requirements
            .iter()
            .map(|total| (&total.check.name, &total.profile)),
    );
    for (clause, profiles) in by_clause {
        sentences.push(format!(
            "{} under {}.",
            capitalized(clause),
            listed(profiles)
        ));
    }

    if !results.untested.is_empty() && reached_limit.is_none() {
        sentences.push(format!("Never tested: {}.", results.untested.join(", ")));
    }
    sentences
}

/// Defines the terms, and lists each glossary under its title.
fn definitions(results: &ModelCheckResults) -> Vec<Block> {
    let terms = results.terms.iter().map(Block::note);
    chain!(terms, results.glossaries.iter().map(glossary_block)).collect()
}

/// Lays out a glossary in two columns: the names and their meanings.
fn glossary_block(glossary: &Glossary) -> Block {
    let Glossary { title, entries } = glossary;
    let width = entries
        .iter()
        .map(|(name, _)| name.len())
        .fold(0, usize::max);
    let name_column = |name: &str| format!("  {name:width$}  ");
    let indent = name_column("");

    let mut lines = Vec::new();
    for (name, meaning) in entries {
        let name = name_column(name);
        let options = Options::new(WIDTH)
            .initial_indent(&name)
            .subsequent_indent(&indent);
        lines.extend(wrapped_lines(meaning, options));
    }
    let page = html! {
        h3 { (title) }
        dl.facts { @for (name, meaning) in entries { dt { (name) } dd { (meaning) } } }
    };

    Block::Rendered(format!("{title}:\n{}\n", lines.join("\n")), page)
}

/// Whether the terminal's table has a property without `--verbose`.
fn is_shown(sentence: &Sentence, results: &ModelCheckResults, view: &CheckView) -> bool {
    let name = &sentence.property;
    if !view.properties.is_empty() {
        return view.properties.contains(name) || results.policy.gate.requires(name);
    }

    // A survey has known violations. Under a selection, the user must also see one that --allow has accepted.
    let is_unexcused = |cell: &ModelCell| {
        cell.kind != PropertyKind::Probe
            && cell.verdict == isrlab_checker::Verdict::Violated
            && cell.excuse.is_none()
    };
    let needs_attention = results
        .matrix
        .iter()
        .filter(|cell| cell.property == *name)
        .any(|cell| results.is_failure(cell) || (!results.survey && is_unexcused(cell)));

    let is_secondary = results.secondary.contains(&name.as_str());
    !is_secondary || needs_attention || results.policy.gate.requires(name)
}

/// Returns the table of properties. The terminal has a shorter one by default.
fn overview(results: &ModelCheckResults, view: &CheckView) -> Vec<Block> {
    let table = |sentences: &[&Sentence]| {
        let table = PropertyTable::new(results, sentences);
        [
            Block::Rendered(table.text(), table.render()),
            Block::note(table.legend(results)),
        ]
    };

    let all = results.sentences.iter().collect_vec();
    let (shown, omitted): (Vec<_>, Vec<_>) = all
        .iter()
        .copied()
        .partition(|sentence| is_shown(sentence, results, view));

    let profiles = results
        .matrix
        .iter()
        .map(|cell| &cell.profile)
        .unique()
        .collect_vec();
    let has_conditions = results.matrix.iter().any(|cell| cell.condition.is_some());
    let has_row_per_result =
        profiles.len() > PROFILES_MAX && !has_conditions && view.properties.is_empty();

    let mut brief = Vec::new();
    if has_row_per_result {
        brief.push(profile_table(results, &profiles));
        brief.push(Block::note(
            "--verbose shows all properties, and the limits of each search.",
        ));
    } else {
        brief.extend(table(&shown));
        brief.push(Block::note(match omitted.len() {
            0 => "--verbose defines the terms.".to_owned(),
            more => {
                format!("--verbose defines the terms, and shows {more} more of the properties.")
            }
        }));
    }

    let mut blocks = brief.into_iter().map(Block::brief).collect_vec();
    blocks.push(Block::verbose(table(&all)));
    blocks
}

/// Returns a table that groups the profiles by their worst result. Many that pass are only counted.
fn profile_table(results: &ModelCheckResults, profiles: &[&String]) -> Block {
    let worst_results = profiles
        .iter()
        .map(|profile| (worst_result(results, profile), profile));
    let mut rows = grouped(worst_results);
    rows.sort_by_key(|(result, _)| result == NO_VIOLATION);

    TableBuilder::new("", &rows)
        .text("result", |(result, _)| result.clone())
        .text(results.profile_noun.heading(), |(result, names)| {
            if result == NO_VIOLATION && names.len() > PROFILES_MAX {
                format!("{} of {}", names.len(), profiles.len())
            } else {
                names.iter().join(", ")
            }
        })
        .build()
}

/// Describes the worst result of a profile, apart from probes. A violation that fails the check is the worst.
fn worst_result(results: &ModelCheckResults, profile: &str) -> String {
    use isrlab_checker::Verdict::{Holds, Inconclusive, Violated};

    // Verdicts rise from `NotTested` through `Holds` and `Inconclusive` to `Violated`.
    // `max_by_key` returns the last of equal elements, so `rev` makes it choose the first.
    let worst = results
        .matrix
        .iter()
        .filter(|cell| cell.profile == profile && cell.kind != PropertyKind::Probe)
        .rev()
        .max_by_key(|cell| {
            (
                results.is_failure(cell) && cell.verdict == Violated,
                cell.verdict,
            )
        });

    match worst {
        Some(worst) if worst.verdict == Violated => {
            let mark = if results.is_failure(worst) {
                Mark::Failed
            } else {
                Mark::Warning
            };
            let statement = &results.property(worst).statement;
            format!("{} violates \"{statement}\"", mark.symbol())
        }
        Some(worst) if worst.verdict == Inconclusive => "? the search did not finish".to_owned(),
        Some(worst) if worst.verdict == Holds => NO_VIOLATION.to_owned(),
        _ => "? nothing was tested".to_owned(),
    }
}

/// Says what was searched.
fn extent(results: &ModelCheckResults, outcome: Outcome) -> Vec<Block> {
    let states: u64 = results
        .reports
        .iter()
        .map(|report| report.distinct_states)
        .sum();
    let states = counted(states, "state");
    let size = if results.reached_limit().is_some() || outcome == Outcome::Bug {
        format!("The search stopped early, after {states}.")
    } else if results.reports.iter().all(|report| report.is_complete()) {
        format!("The search visited all {states}.")
    } else {
        format!("The searches visited {states}.")
    };

    let bounds = results.searched.first().cloned().unwrap_or_default();
    vec![
        Block::brief(Block::note(bounds)),
        Block::verbose([Block::note(chain!(&results.searched, [&size]).join(" "))]),
    ]
}

/// Lists the result of each property in each model.
fn result_table(results: &ModelCheckResults, view: &CheckView) -> Block {
    let table = TableBuilder::new("Single results", &results.matrix)
        .text("model", |cell| cell.model.clone())
        .text("property", |cell| cell.property.to_owned())
        .text("result", |cell| {
            let mut text = describe(cell);
            if !results.judged.contains(&cell.property) {
                text = format!("{NOT_JUDGED} ({text})");
            }
            if let Some(reason) = cell.excuse {
                text += &format!("; known violation: {reason}");
            }
            if cell.comparison.is_changed() {
                text += &format!("; {}", cell.comparison);
            }
            TableCell {
                mark: Some(mark(results, cell)),
                ..text.into()
            }
        })
        .build();

    if view.verbose {
        table
    } else {
        Block::collapsed("Each property in each model", [table])
    }
}

/// Shows the requested counterexamples.
fn counterexample_texts(results: &ModelCheckResults, view: &CheckView) -> Vec<Block> {
    let block = |cell: &ModelCell| {
        let text = counterexample_text(
            results.trace(cell)?,
            view.counterexamples.unwrap_or_default(),
        );
        Some(Block::terminal_only(text))
    };

    if view.counterexamples.is_some() {
        return results.selected_cells().filter_map(block).collect();
    }
    if view.properties.is_empty() && !results.fails() {
        // Only the user can judge whether a real cluster takes these steps.
        return results.unconfirmed().find_map(block).into_iter().collect();
    }
    if view.properties.is_empty() && view.shows_first {
        return results
            .selected_cells()
            .filter(|cell| results.is_failure(cell))
            .find_map(block)
            .into_iter()
            .collect();
    }

    let first = |name: &String| {
        let found = results
            .selected_cells()
            .filter(|cell| cell.property == *name)
            .find_map(block);
        found.unwrap_or(Block::Note(format!(
            "The search found no counterexample to {name}."
        )))
    };
    view.properties.iter().map(first).collect()
}

/// Shows the counterexample of each profile to each property under each condition. The requested ones are open.
fn counterexample_diagrams(results: &ModelCheckResults, view: &CheckView) -> Vec<Block> {
    let first_of = |name: &String| {
        results
            .selected
            .iter()
            .find(|&&index| results.matrix[index].property == *name)
    };
    let requested = view.properties.iter().filter_map(first_of).collect_vec();

    let mut blocks = Vec::new();
    let shown = results
        .sentences
        .iter()
        .flat_map(|sentence| &sentence.results);
    for index in shown.filter_map(|result| result.cell) {
        let cell = &results.matrix[index];
        let Some(trace) = results.trace(cell) else {
            continue;
        };
        let title = format!("{}: {}", cell.property, cell.model);
        let folding = if requested.contains(&&index) {
            Folding::Open
        } else {
            Folding::Collapsed
        };
        let markup = diagram(trace, index, &title, folding);
        blocks.push(Block::page_only(markup));
    }
    blocks
}

/// Shows the size and the coverage of each search. The terminal has them only with `--verbose`.
fn searches(results: &ModelCheckResults, view: &CheckView) -> Vec<Block> {
    let unexercised = results.unexercised.iter().map(|name| {
        Item::new(
            Mark::Inconclusive,
            format!("Never tested: {name}"),
            Vec::new(),
        )
    });

    let table = TableBuilder::new("State spaces", &results.reports)
        .text("model", |report| report.model.clone())
        .number("distinct states", |report| {
            TableCell::count(report.distinct_states)
        })
        .number("transitions", |report| {
            // The graph analysis of an ISR rule does not count them if it stops early.
            let is_counted = report.transitions > 0 || report.is_complete();
            TableCell::number(is_counted.then_some(report.transitions as f64), count)
        })
        .number("depth", |report| {
            TableCell::number(report.depth.map(f64::from), count)
        })
        .help("States on the longest of the shortest paths")
        .text("search", |report| match &report.stopped {
            None => TableCell::from("complete"),
            Some(reason) => TableCell {
                mark: Some(Mark::Inconclusive),
                ..format!("stopped: {}", reason.name()).into()
            },
        })
        .build();

    let counts = Block::definitions(
        results
            .reports
            .iter()
            .map(|report| (&report.model, coverage(report))),
    );
    let items = Block::items(unexercised);
    if view.verbose {
        return vec![items, table, counts];
    }
    let counts = Block::collapsed("Actions taken and states tested", [counts]);
    vec![Block::on_page([items, table, counts])]
}

/// Says how often a search took each action and tested each property, and how likely a hash collision was.
fn coverage(report: &Report) -> String {
    let mut parts = Vec::new();
    for action in &report.actions {
        parts.push(format!("{} {}", action.kind, count(action.taken)));
    }

    // A report lists only the kinds that the bounds ask for. Others follow from them, such as timers and restarts.
    let listed_actions: u64 = report.actions.iter().map(|action| action.taken).sum();
    if report.transitions > listed_actions {
        let others = count(report.transitions - listed_actions);
        parts.push(format!("other actions {others}"));
    }

    for property in &report.properties {
        if property.premise_states > 0 {
            let place = if property.is_checked_in_actions {
                "within actions".to_owned()
            } else {
                format!("in {} states", count(property.premise_states))
            };
            let violating = count(property.violating_states);
            parts.push(format!(
                "{} tested {place} ({}), false in {violating}",
                property.name, property.premise
            ));
        }
    }

    let chance = report.collision_chance;
    parts.push(format!("chance of a hash collision below {chance:.1e}"));
    parts.join("; ")
}
