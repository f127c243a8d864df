//! The document of `isrlab check`. It has the same form for every model.
//!
//! A violated *guarantee* can fail the check; a *probe* does not affect the exit code. A property's
//! *premise* is true in the states that test it. A *bound* is the size limit of a model, but an
//! *exact bound* is a value that the search computed for a property.

use isrlab_checker::PropertyKind;
use isrlab_models::check::{Cell as PropertyResult, Glossary, Results, Sentence};
use isrlab_runner::folder::Folder;
use isrlab_runner::{Outcome, VERSION};
use itertools::{Itertools, chain};
use maud::{Markup, Render, html};
use serde_json::json;
use textwrap::Options;

use super::counterexample::diagram;
pub use super::counterexample::{Detail, counterexample_text};
use super::property_table::{PropertyTable, mark};
use super::text::{WIDTH, wrapped_lines};
use super::{Block, Cell, Document, Item, Mark, Section, TableBuilder, Verdict, non_empty};
use crate::group::grouped;
use crate::human::{capitalized, count, counted, listed};

/// The maximum number of changed results that the terminal lists.
const LIST_MAX: usize = 6;
/// With more profiles, the terminal's table has a row for each of them, and not for each property.
const PROFILES_MAX: usize = 12;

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
}

/// Builds the document. `outcome` is that of [`Results::checks`].
pub fn document(check: &Results, outcome: Outcome, view: &CheckView) -> Document {
    let sections = [
        Section::new("definitions", "Definitions", definitions(check)).titled(false),
        Section::new("properties", "Properties", overview(check, view)).titled(false),
        Section::new("extent", "What was searched", extent(check, outcome)).titled(false),
        Section::new(
            "counterexamples",
            "Counterexamples",
            counterexample_diagrams(check, view),
        ),
        Section::new("results", "Single results", [result_table(check, view)]),
        Section::new("searched", "Searches", searches(check, view)),
    ];
    let stories = counterexample_texts(check, view)
        .into_iter()
        .map(|story| Section::new("", "", [story]));
    let shows_none = view.properties.is_empty()
        && view.counterexamples.is_none()
        && !(view.shows_first && check.fails());
    let next = view
        .counterexample_command
        .iter()
        .filter(|_| shows_none)
        .map(|command| Section::new("", "", [Block::next("see a counterexample", command)]));
    let mut data = json!(check);
    data["counterexample_command"] = json!(view.counterexample_command);
    Document {
        kind: "check",
        name: format!("check {}", check.check),
        title: String::new(),
        scope: check.about.to_owned(),
        verdict: verdict(check, outcome),
        sections: non_empty(chain!(sections, stories, next)),
        data,
    }
}

/// Renders the HTML page for a folder that already has the other files of the check.
pub fn page(mut document: Document, folder: &Folder) -> String {
    let manifest = &folder.manifest;
    let scenarios = manifest.files.iter().filter(|name| name.ends_with(".toml"));
    let commands =
        scenarios.map(|name| Block::command("", &super::play_command(&folder.file(name))));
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

/// Returns `results.csv`, with one row for each property of each model.
pub fn results_csv(check: &Results) -> Vec<u8> {
    let header = "check,profile,condition,model,property,kind,verdict,fails,exact_bound,unit,\
                  counterexample_steps,premise_states,distinct_states\r\n";
    let mut writer = crate::table::format::writer(Vec::from(header));
    for it in &check.matrix {
        let report = check.report(it);
        let steps = it.counterexample_states.map(|states| states - 1);
        let row = (
            (check.check, &it.profile, &it.condition, &it.model),
            (&it.property, it.kind, it.verdict, it.fails),
            (&it.value, it.unit, steps),
            check.property(it).premise_states,
            report.distinct_states,
        );
        writer
            .serialize(row)
            .expect("all rows have the same fields");
    }
    writer.into_inner().expect("writing to a Vec cannot fail")
}

fn describe(result: &PropertyResult) -> String {
    let verdict = result.verdict.name();
    match (result.value.as_deref(), result.counterexample_states) {
        _ if result.is_unconfirmed => "possibly violated".to_owned(),
        (Some("unbounded"), _) => format!("{verdict}: no limit"),
        (Some(value), _) => format!("{verdict}: {value} {}", result.unit.unwrap_or_default()),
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

fn verdict(check: &Results, outcome: Outcome) -> Verdict {
    let mut lines = Vec::new();
    let changed = check
        .matrix
        .iter()
        .filter(|result| check.survey && result.comparison.is_changed());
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
        .reached_limit()
        .map(|reason| format!("Incomplete: a search was stopped ({}).", reason.name()));
    let untested = (!check.untested.is_empty() && stopped.is_none())
        .then(|| format!("Never tested: {}.", check.untested.join(", ")));
    let gaps = check.untested_requirements();
    let gaps = grouped(gaps.iter().map(|it| (&it.check.name, &it.profile)));
    let required = gaps
        .into_iter()
        .map(|(clause, profiles)| format!("{} under {}.", capitalized(clause), listed(profiles)));
    let caveats = stopped.into_iter().chain(required).chain(untested);
    lines.extend(check.summary.iter().cloned());
    let at = if outcome == Outcome::Incomplete {
        0
    } else {
        lines.len()
    };
    lines.splice(at..at, caveats);
    let headline = if lines.is_empty() {
        "No guarantee had to hold.".to_owned()
    } else {
        lines.remove(0)
    };
    Verdict {
        mark: outcome.into(),
        headline,
        remarks: lines,
    }
}

/// Defines the terms, and lists each glossary under its title.
fn definitions(check: &Results) -> Vec<Block> {
    let block = |glossary: &Glossary| {
        let Glossary { title, entries, .. } = glossary;
        let width = entries.iter().map(|it| it.0.len()).fold(0, usize::max);
        let indent = " ".repeat(width + 4);
        let mut lines = entries.iter().flat_map(|(name, meaning)| {
            let name = format!("  {name:width$}  ");
            wrapped_lines(
                meaning,
                Options::new(WIDTH)
                    .initial_indent(&name)
                    .subsequent_indent(&indent),
            )
        });
        let page = html! {
            h3 { (title) }
            dl.facts { @for (name, meaning) in entries { dt { (name) } dd { (meaning) } } }
        };
        let block = Block::Rendered(format!("{title}:\n{}\n", lines.join("\n")), page);
        if glossary.is_secondary {
            Block::verbose([block])
        } else {
            block
        }
    };
    let terms = check.terms.iter().map(Block::note);
    chain!(terms, check.glossaries.iter().map(block)).collect()
}

/// Whether the terminal's table has a property without `--verbose`.
fn is_shown(sentence: &Sentence, check: &Results, view: &CheckView) -> bool {
    let name = &sentence.property;
    if !view.properties.is_empty() {
        // The summary names the other properties that fail.
        return view.properties.contains(name) || check.gate.requires(name);
    }
    let is_secondary = check.expects_documented && check.secondary.contains(&name.as_str());
    let fails = check
        .matrix
        .iter()
        .any(|it| it.fails && it.property == *name);
    !is_secondary || fails || check.gate.requires(name)
}

/// Returns the table of properties. The terminal has a shorter one by default.
fn overview(check: &Results, view: &CheckView) -> Vec<Block> {
    let table = |sentences: &[&Sentence]| {
        let table = PropertyTable::new(check, sentences);
        [
            Block::Rendered(table.text(), table.render()),
            Block::note(table.legend()),
        ]
    };
    let all = check.sentences.iter().collect_vec();
    let (shown, omitted): (Vec<_>, Vec<_>) = all
        .iter()
        .copied()
        .partition(|it| is_shown(it, check, view));
    let profiles = check
        .matrix
        .iter()
        .map(|it| &it.profile)
        .unique()
        .collect_vec();
    let has_conditions = check.matrix.iter().any(|it| it.condition.is_some());
    let short = if profiles.len() > PROFILES_MAX && !has_conditions && view.properties.is_empty() {
        vec![
            profile_table(check, &profiles),
            Block::note("--verbose shows all properties, and the limits of each search."),
        ]
    } else {
        let more = (!omitted.is_empty()).then(|| {
            Block::note(format!(
                "The table has {} of the {} properties. --verbose shows all.",
                shown.len(),
                all.len()
            ))
        });
        chain!(table(&shown), more).collect()
    };
    chain!(
        short.into_iter().map(Block::brief),
        [Block::verbose(table(&all))]
    )
    .collect()
}

/// Returns a table with a row for each profile, and one of its violations. One that fails the check comes first.
fn profile_table(check: &Results, profiles: &[&String]) -> Block {
    use isrlab_checker::Verdict::{Holds, Inconclusive, Violated};
    let result = |profile: &str| {
        let results = check
            .matrix
            .iter()
            .filter(|it| it.profile == profile && it.kind != PropertyKind::Probe);
        match results
            .rev()
            .max_by_key(|it| (it.fails && it.verdict == Violated, it.verdict))
        {
            Some(worst) if worst.verdict == Violated => {
                let mark = if worst.fails {
                    Mark::Failed
                } else {
                    Mark::Warning
                };
                format!(
                    "{} violates \"{}\"",
                    mark.symbol(),
                    check.property(worst).statement
                )
            }
            Some(worst) if worst.verdict == Inconclusive => {
                "? the search did not finish".to_owned()
            }
            Some(worst) if worst.verdict == Holds => "no violation".to_owned(),
            _ => "? nothing was tested".to_owned(),
        }
    };
    TableBuilder::new("", profiles.iter().copied())
        .text(check.profile_noun, |profile| profile.to_string())
        .text("result", |profile| result(profile))
        .build()
}

/// Says what was searched, and whether the check passed.
fn extent(check: &Results, outcome: Outcome) -> Vec<Block> {
    let states: u64 = check.reports.iter().map(|it| it.distinct_states).sum();
    let states = counted(states, "state");
    let size = if check.reached_limit().is_some() || outcome == Outcome::Bug {
        format!("The search stopped early, after {states}.")
    } else if check.reports.iter().all(|it| it.is_complete()) {
        format!("The search visited all {states}.")
    } else {
        format!("The searches visited {states}.")
    };
    let has_violation = check
        .matrix
        .iter()
        .any(|it| it.kind == PropertyKind::Guarantee && mark(it.verdict) == Mark::Failed);
    let tally = match outcome.into() {
        Mark::Warning
            if has_violation && check.expects_documented && check.gate.allow.is_empty() =>
        {
            match check.profile_noun {
                "formula" => "Passed with a warning (!): these violations are known.",
                _ => {
                    "Passed with a warning (!): these violations are known. With --profile, a guarantee's ✗ fails."
                }
            }
        }
        Mark::Warning => "Passed with a warning (!).",
        Mark::Failed => "Failed.",
        Mark::Inconclusive => "Incomplete.",
        Mark::Ok | Mark::Unmarked => "Passed.",
    };
    vec![
        Block::note(chain!(&check.searched, [&size]).join(" ")),
        Block::note(tally),
    ]
}

/// Lists the result of each property in each model.
fn result_table(check: &Results, view: &CheckView) -> Block {
    let table = TableBuilder::new("Single results", &check.matrix)
        .text("model", |result| result.model.clone())
        .text("property", |result| result.property.to_owned())
        .text("result", |result| {
            let mut text = describe(result);
            if result.comparison.is_changed() {
                text += &format!("; {}", result.comparison);
            }
            Cell {
                mark: Some(mark(result.verdict)),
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
fn counterexample_texts(check: &Results, view: &CheckView) -> Vec<Block> {
    let block = |result: &PropertyResult| {
        let text = counterexample_text(
            check.trace(result)?,
            view.counterexamples.unwrap_or_default(),
        );
        Some(Block::Rendered(text, Markup::default()))
    };
    if view.counterexamples.is_some() {
        return check.selected_cells().filter_map(block).collect();
    }
    if view.properties.is_empty() && !check.fails() {
        // Only the user can judge whether a real cluster takes these steps.
        return check.unconfirmed().find_map(block).into_iter().collect();
    }
    if view.properties.is_empty() && view.shows_first {
        let mut failures = check.selected_cells().filter(|result| result.fails);
        return Vec::from_iter(failures.find_map(block));
    }

    let first = |name: &String| {
        let found = check
            .selected_cells()
            .filter(|it| it.property == *name)
            .find_map(block);
        found.unwrap_or(Block::Note(format!(
            "The search found no counterexample to {name}."
        )))
    };
    view.properties.iter().map(first).collect()
}

/// Shows the counterexample of each profile to each property under each condition. The requested ones are open.
fn counterexample_diagrams(check: &Results, view: &CheckView) -> Vec<Block> {
    let first_of = |name: &String| {
        check
            .selected
            .iter()
            .find(|&&it| check.matrix[it].property == *name)
    };
    let requested = view.properties.iter().filter_map(first_of).collect_vec();
    let block = |index: usize| {
        let result = &check.matrix[index];
        let title = format!("{}: {}", result.property, result.model);
        Some(Block::Rendered(
            String::new(),
            diagram(
                check.trace(result)?,
                index,
                &title,
                requested.contains(&&index),
            ),
        ))
    };
    let results = check.sentences.iter().flat_map(|it| &it.results);
    results.filter_map(|it| block(it.cell?)).collect()
}

fn searches(check: &Results, view: &CheckView) -> Vec<Block> {
    let unexercised = check.unexercised.iter().map(|name| {
        Item::new(
            Mark::Inconclusive,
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
            Cell::number(report.depth.map(f64::from), count)
        })
        .help("States on the longest of the shortest paths")
        .text("search", |report| match &report.stopped {
            None => Cell::from("complete"),
            Some(reason) => Cell {
                mark: Some(Mark::Inconclusive),
                ..format!("stopped: {}", reason.name()).into()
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
                let tested = count(property.premise_states);
                let violating = count(property.violating_states);
                format!(
                    "{} tested in {tested} states ({}), false in {violating}",
                    property.name, property.premise
                )
            });
        let chance = report.collision_chance;
        let collision = format!("chance of a hash collision below {chance:.1e}");
        (
            &report.model,
            actions.chain(properties).chain([collision]).join("; "),
        )
    }));
    let items = Block::items(unexercised);
    if view.verbose {
        return vec![items, table, counts];
    }
    let counts = Block::collapsed("Actions taken and states tested", [counts]);
    vec![Block::on_page([items, table, counts])]
}
