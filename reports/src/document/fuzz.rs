//! The document of `isrlab fuzz`.

use isrlab_runner::evaluate::ViolationKind;
use isrlab_runner::{ExitCode, quoted};
use isrlab_sim::history::Cause;
use isrlab_sim::properties::Property;
use itertools::Itertools;
use serde_json::json;

use super::{Block, Cell, Document, Section, Status, TableBuilder, Verdict, non_empty, sections};
use crate::fuzz_report::{Found, FuzzReport, SearchResults, Severity, Target};
use crate::human::{self, count, counted};

/// The maximum number of profiles that a sentence names.
const PROFILES_MAX: usize = 3;

/// Builds the document of a search.
pub fn fuzz(report: &FuzzReport) -> Document {
    let (manifest, results) = (&report.manifest, &report.results);
    let profiles = match &manifest.profiles[..] {
        many if many.len() > PROFILES_MAX => {
            format!("{} {}", many.len(), sections::profile_noun(manifest).plural)
        }
        few => human::listed(few),
    };
    let seeds = match manifest.is_finished() {
        true => human::seeds(manifest.seeds.first, manifest.seeds.count),
        false => "not finished".to_owned(),
    };
    let sections = [
        Section::new("findings", "Findings", findings(report)),
        Section::new("coverage", "Coverage", coverage(results)),
        Section::new("commands", "Commands", commands(report)),
    ];
    let mut data = json!(results);
    data["kind"] = "fuzz".into();
    data["manifest"] = json!(manifest);
    data["folder"] = report.folder.display().to_string().into();
    data["exit_code"] = (report.exit_code() as u8).into();
    Document {
        kind: "fuzz",
        name: manifest.scenario.clone(),
        title: String::new(),
        scope: format!("{} under {profiles}, {seeds}", counted(results.runs, "run")),
        verdict: verdict(report),
        sections: non_empty(sections),
        data,
    }
}

fn verdict(report: &FuzzReport) -> Verdict {
    let results = &report.results;
    let number_of = |severity| results.with_severity(severity).count();
    let runs = counted(results.runs, "run");
    let new = match number_of(Severity::Allowed) {
        0 => "",
        _ => "new ",
    };
    let (status, headline) = match (report.exit_code(), report.untested_profile()) {
        (ExitCode::Bug, _) => (Status::Failed, sections::BUG.to_owned()),
        (ExitCode::Violated, _) => {
            let findings = counted(number_of(Severity::Failure), &format!("{new}finding"));
            (Status::Failed, format!("{findings} in {runs}"))
        }
        _ if !report.manifest.is_finished() => (
            Status::Inconclusive,
            format!("The search was interrupted, with no {new}failure in {runs}"),
        ),
        (_, Some((profile, reason))) => (
            Status::Inconclusive,
            format!("Nothing was tested under {profile}: {reason}"),
        ),
        _ if report.has_gaps() => (
            Status::Inconclusive,
            format!("No {new}failure in {runs}, but not everything was tested"),
        ),
        _ => (Status::Ok, format!("No {new}failure in {runs}")),
    };
    let mut findings = Vec::new();
    for found in &results.found {
        let subject = match found.severity {
            Severity::Bug => "isrlab panicked in",
            _ => "isrlab could not simulate",
        };
        let runs = counted(found.runs(), "run");
        findings.extend((found.error.iter()).map(|error| format!("{subject} {runs}: {error}")));
    }
    findings.extend(results.found.iter().filter_map(caveat));
    findings.extend(untested(results));
    findings.extend(invariants(results));
    if !results.allowed_but_not_found.is_empty() {
        let names = results.allowed_but_not_found.join(", ");
        findings.push(format!("Allowed, but never found: {names}."));
    }
    Verdict {
        status,
        headline,
        findings,
    }
}

/// Returns a warning if the first example of a finding says little about its faults.
fn caveat(found: &Found) -> Option<String> {
    let example = found.examples.first()?;
    if example.fails_without_faults {
        let subject = match found.finding.kind {
            ViolationKind::Invariant => format!("invariant {}", found.finding),
            _ => format!("expectation \"{}\"", found.finding.cause),
        };
        return Some(format!("The {subject} also fails without faults."));
    }
    let seeds = example.other_seeds.filter(|seeds| seeds.needs_luck())?;
    Some(format!(
        "{} needs lucky timing: it fails with {} of {} other seeds.",
        example.smallest().file,
        seeds.failed,
        seeds.tried
    ))
}

/// Explains a search that had no records, or that never tested an expectation.
fn untested(results: &SearchResults) -> Option<String> {
    if results.lacks_producer {
        return Some("Nothing writes to the cluster: add a [[producer]].".to_owned());
    }
    let expectations = results.never_reached(Target::Expectation);
    let (first, others) = expectations.split_first()?;
    let others = match others.len() {
        0 => String::new(),
        more => format!(" and {}", counted(more, "other")),
    };
    Some(format!(
        "No run tested the expectation \"{first}\"{others}. Random runs drop the expectations \
         about the scenario's own faults, violations and sweeps."
    ))
}

/// Returns a sentence for each invariant that no run violated.
fn invariants(results: &SearchResults) -> Vec<String> {
    let rows = results
        .coverage
        .iter()
        .filter(|row| row.kind == Target::Invariant);
    let names = rows.map(|row| &row.name).unique();
    let names = names.filter(|name| !results.found.iter().any(|it| it.finding.is_named(name)));
    let sentences = names.map(|name| match results.count(Target::Invariant, name) {
        0 => format!(
            "No run tested the invariant {name}. Its premise never held, or its `within` was open at the end, or it names a fault that random faults have replaced."
        ),
        runs => format!("The invariant {name} held in {}.", counted(runs, "run")),
    });
    sentences.collect()
}

fn findings(report: &FuzzReport) -> Vec<Block> {
    let found = &report.results.found;
    let mut table = TableBuilder::new("Findings", found);
    table.text("property", |it| {
        let symbol = match it.severity {
            Severity::Bug | Severity::Failure => Status::Failed,
            Severity::NotTested => Status::Inconclusive,
            Severity::Allowed | Severity::AllowedLoss => Status::Warning,
        };
        format!("{} {}", symbol.symbol(), it.finding.property)
    });
    table
        .text("cause", |it| it.finding.cause.clone())
        .number("runs", |it| Cell::count(it.runs()))
        .number("first seed", |it| it.first_seed().to_string().into())
        .text("example", |it| match &it.examples[..] {
            [] => String::new(),
            [only] => only.smallest().file.clone(),
            [first, others @ ..] => format!("{} (+{})", first.smallest().file, others.len()),
        });
    let has = |severity| found.iter().any(|it| it.severity == severity);
    let legend = match (has(Severity::Allowed), has(Severity::AllowedLoss)) {
        (true, true) => "! is allowed by name, or is a loss that the settings allow.",
        (true, false) => "! is allowed by name.",
        (false, true) => "! is a loss that the settings allow; --strict makes it fail.",
        (false, false) => "",
    };
    let by_profile = match !found.is_empty() && report.manifest.profiles.len() > 1 {
        true => "findings.csv has the runs under each version.",
        false => "",
    };
    vec![table.build(), sections::note_of(&[legend, by_profile])]
}

fn coverage(results: &SearchResults) -> Vec<Block> {
    let never = |kind| match results.never_reached(kind).join(", ") {
        names if names.is_empty() => "none".to_owned(),
        names => names,
    };
    let tested = results.count(Target::Property, Property::Recovers.name());
    let untested = count(results.runs.saturating_sub(tested));
    let mut blocks = vec![Block::definitions([
        ("combinations of conditions reached", count(results.states)),
        ("conditions never reached", never(Target::Condition)),
        ("faults that never had an effect", never(Target::Fault)),
        ("runs that did not test recovery", untested),
    ])];
    if results.is_safe {
        blocks.push(Block::Text(
            "Not tried: unclean elections, and lost data in a run in which min.insync.replicas \
             brokers stop uncleanly or a reassignment is cancelled. Kafka can lose records then. \
             --set fuzz.safe=false includes them."
                .to_owned(),
        ));
    }
    if results.faults_replaced > 0 {
        let faults = counted(results.faults_replaced, "fault");
        blocks.push(Block::Text(format!(
            "Random faults replaced the scenario's {faults}."
        )));
    }
    blocks
}

fn commands(report: &FuzzReport) -> Vec<Block> {
    let (manifest, results) = (&report.manifest, &report.results);
    let mut commands = Vec::new();
    if let Some(example) = results.found.iter().find_map(|it| it.examples.first()) {
        commands.push((
            "Replay an example:",
            report.replay_command(example.smallest()),
        ));
        if example.shrunk.is_some() {
            let label =
                "Shrinking also changes the cluster. Replay the example in the original one:";
            commands.push((label, report.replay_command(&example.as_found)));
        }
    }
    let strict = if manifest.strict { " --strict" } else { "" };
    commands.push(match manifest.is_finished() {
        true => (
            "Repeat this search:",
            format!("{}{strict}", manifest.command),
        ),
        false => {
            let folder = quoted(&report.folder.to_string_lossy());
            (
                "Resume this search:",
                format!("isrlab fuzz --resume {folder}"),
            )
        }
    });
    let names = results.with_severity(Severity::Failure).map(allow_name);
    let options = (names
        .unique()
        .map(|name| format!("--allow {}", quoted(&name))))
    .join(" ");
    if !options.is_empty() {
        commands.push(("To fail only on new findings, as in CI, add:", options));
    }
    let commands = commands.into_iter();
    let commands = commands.map(|(label, command)| Block::Command { label, command });
    let folder = format!("The files are in {}.", report.folder.display());
    let finished = results.found.iter().filter(|found| found.error.is_none());
    let plays = (finished.filter_map(|found| found.examples.first()))
        .map(|example| super::play_command(&report.folder.join(&example.smallest().file)))
        .map(|command| Block::Preformatted(format!("  {command}")))
        .collect_vec();
    let label = (!plays.is_empty()).then(|| Block::text("Watch a finding in the browser:"));
    (label.into_iter().chain(plays).chain(commands))
        .chain([Block::Text(folder)])
        .collect()
}

/// Returns the name that allows a finding. The cause `unknown` alone would allow too much.
fn allow_name(found: &Found) -> String {
    match ["", Cause::Unknown.name()].contains(&found.finding.cause.as_str()) {
        true => found.finding.to_string(),
        false => found.finding.cause.clone(),
    }
}
