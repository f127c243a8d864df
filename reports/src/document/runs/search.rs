//! The document of `isrlab fuzz`: its findings and its coverage.

use isrlab_runner::folder::Folder;
use isrlab_runner::fuzz::{AS_WRITTEN, CUT_SHORT, THIN_FINDING, THIN_REFUSED};
use isrlab_runner::{CheckKind, CheckTotal, Finding, Outcome, Results, Status, quoted};
use isrlab_scenarios::ALLOW_ALL;
use isrlab_sim::event::Cause;
use isrlab_sim::properties::Property;
use itertools::{Itertools, chain};

use super::checks::{self, findings};
use super::{NAMED_MAX, headline};
use crate::document::{self, Block, Cell, Document, Section, TableBuilder, play_command};
use crate::human::{self, count, counted};
use crate::wording::evidence;

const LOSS_NOTE: &str = "! is allowed by name, or is a loss that the settings allow. \
    --strict fails on such a loss, unless it is allowed by name.";

/// Builds the document of `isrlab fuzz`.
pub fn search(results: &Results, folder: Option<&Folder>) -> Document {
    let mut problems = checks::problems(results);
    // The table of findings has the others.
    problems.retain(|it| it[0].check.status < Status::Allowed || it[0].outcome == Outcome::Bug);
    let list = checks::list(results, &problems, quote);
    let tally = checks::tally(results, false, Some(checks::HOW_TO_RESUME), quote);
    let mut sections = sections(results, folder);
    sections.push(checks::section(true, chain!([list], tally)));
    sections.push(super::reproduce(results, &super::same_bytes()));
    let outcome = results.outcome();
    let gap = headline::worst_check(results)
        .filter(|_| outcome < Outcome::Failed && outcome > Outcome::Tolerated)
        .map(|it| human::capitalized(&it) + ".");
    let verdict = headline::from_clauses(outcome, &[summary(results)], Vec::from_iter(gap));
    super::document(results, scope(results), verdict, sections, folder)
}

fn scope(results: &Results) -> String {
    let plan = &results.plan;
    let profiles = match plan.profiles.len() {
        ..=NAMED_MAX => human::listed(plan.profiles.iter().map(|it| it.name())),
        many => counted(many, "profile"),
    };
    let runs = counted(results.runs_finished, "run");
    if results.search.as_ref().is_some_and(|it| it.has_budget_left) {
        return format!("{runs} under {profiles}");
    }
    let seeds = human::seeds(plan.seeds.first, plan.seeds.count);
    format!("{runs} under {profiles}, {seeds}")
}

/// Each seed has another scenario, so the share of runs that left a check untested says nothing.
fn quote(results: &Results, total: &CheckTotal) -> (String, String) {
    match total.check.status {
        Status::NotTested => (evidence(&total.check), total.profile.clone()),
        _ => checks::quote(results, total),
    }
}

fn named<'a>(results: &'a Results, name: &str) -> impl Iterator<Item = &'a CheckTotal> {
    results
        .checks
        .iter()
        .filter(move |it| it.check.name == name)
}

fn summary(results: &Results) -> String {
    let findings = findings(results);
    let mut runs = counted(results.runs_finished, "run");
    if let Some(search) = results.search.as_ref().filter(|it| it.runs_thin > 0) {
        let [written, thin] = [search.runs_as_written, search.runs_thin].map(count);
        runs += &format!(" ({written} as written, {thin} thin)");
    }
    let new = if findings
        .iter()
        .any(|(_, totals)| totals[0].check.status == Status::Allowed)
    {
        "new "
    } else {
        ""
    };
    let worst = findings.iter().map(|(_, totals)| totals[0]);
    let failures = worst.filter(|it| it.outcome >= Outcome::Failed).count();
    if failures > 0 {
        return format!("{} in {runs}", counted(failures, &format!("{new}finding")));
    }
    let totals = findings.iter().flat_map(|(_, totals)| totals);
    let losses = totals.filter(|it| it.check.kind == CheckKind::AllowedLoss);
    let causes = losses.map(|it| &it.check.cause).unique().join(", ");
    let mut text = format!("no {new}failure in {runs}");
    if !causes.is_empty() {
        text = format!("the settings allow a loss (cause: {causes}); otherwise {text}");
    }
    if results.outcome() > Outcome::Tolerated {
        text += ", but not everything was tested";
    }
    text
}

fn sections(results: &Results, folder: Option<&Folder>) -> Vec<Section> {
    let (plan, findings) = (&results.plan, findings(results));
    let examples = || {
        results
            .search
            .iter()
            .flat_map(|search| &search.examples)
            .filter(|it| !it.files.is_empty())
    };
    let example = |finding: &Finding| examples().find(|it| it.finding == *finding);
    let mut table = TableBuilder::new("Findings", &findings);
    table
        .text("property", |(finding, totals)| {
            format!(
                "{} {}",
                document::Mark::from(totals[0].outcome).symbol(),
                finding.property
            )
        })
        .text("cause", |(finding, _)| finding.cause.clone())
        .number("runs", |(_, totals)| {
            Cell::count(totals.iter().map(|it| it.runs).sum::<u64>())
        })
        .number("first seed", |(_, totals)| {
            totals
                .iter()
                .flat_map(|it| it.seed)
                .min()
                .unwrap_or(0)
                .to_string()
                .into()
        });
    let thin = || named(results, THIN_FINDING);
    if thin().next().is_some() {
        table.number("seen thin", |(finding, _)| {
            let same = thin().filter(|it| it.check.cause == finding.to_string());
            Cell::count(same.map(|it| it.runs).sum::<u64>())
        });
    }
    if examples().next().is_some() {
        table.text("example", |(finding, _)| {
            example(finding).map_or("", |it| &it.files[0])
        });
    }
    let mut notes = Vec::new();
    let tolerated = findings
        .iter()
        .map(|(_, totals)| totals[0])
        .filter(|it| it.outcome < Outcome::Failed);
    match tolerated.map(|it| it.check.status).max() {
        Some(Status::Violated) => notes.push(LOSS_NOTE.to_owned()),
        Some(_) => notes.push("! is allowed by name.".to_owned()),
        None => {}
    }
    let distinct = || examples().unique_by(|it| &it.files[0]);
    for example in distinct() {
        let file = &example.files[0];
        if example.fails_without_faults {
            notes.push(format!("{file} also fails without faults."));
        } else if let Some(seeds) = example.other_seeds.filter(|seeds| seeds.needs_luck()) {
            notes.push(format!(
                "{file} needs lucky timing: it fails with {} of {} other seeds.",
                seeds.failed, seeds.tried
            ));
        }
    }
    let gate = plan.gate.with_scenario(&plan.scenario);
    let unused = gate
        .allow
        .iter()
        .filter(|name| *name != ALLOW_ALL)
        .filter(|name| !findings.iter().any(|(it, _)| it.is_named(name)))
        .unique()
        .join(", ");
    if !unused.is_empty() {
        notes.push(format!("Allowed, but never found: {unused}."));
    }
    let unconfirmed = thin()
        .map(|it| &it.check.cause)
        .filter(|&name| findings.iter().all(|(it, _)| it.to_string() != *name))
        .unique()
        .join(", ");
    if !unconfirmed.is_empty() {
        notes.push(format!(
            "Only in thin runs, and not confirmed as written: {unconfirmed}."
        ));
    }

    let mut commands = Vec::new();
    if let Some((example, folder)) = findings
        .iter()
        .find_map(|(finding, _)| example(finding))
        .zip(folder)
    {
        let Finding { kind, property, .. } = &example.finding;
        let option = if gate.requires(property) {
            format!(" --require {}", quoted(property))
        } else if *kind == CheckKind::AllowedLoss && plan.strict {
            " --strict".to_owned()
        } else {
            String::new()
        };
        let replay = |file: &String| {
            format!(
                "isrlab replay {}{option}",
                quoted(&folder.file(file).to_string_lossy())
            )
        };
        let labels = [
            "Replay an example:",
            "Shrinking also changes the cluster. Replay the example in the original one:",
        ];
        commands.extend(labels.into_iter().zip(example.files.iter().map(replay)));
        commands.push((
            "Watch it in the browser:",
            play_command(&folder.file(&example.files[0])),
        ));
    }
    if results.is_complete() {
        commands.push(("Repeat this search:", results.command.clone()));
    }
    let failures = findings.iter().filter(|(_, totals)| {
        totals[0].outcome == Outcome::Failed && !totals[0].check.is_required()
    });
    let options = failures
        .filter_map(|(finding, _)| allow_name(finding))
        .map(|name| format!("--allow {}", quoted(&name)))
        .unique()
        .join(" ");
    if !options.is_empty() {
        commands.push(("To fail only on new findings, as in CI, add:", options));
    }
    vec![
        Section::new(
            "findings",
            "Findings",
            chain!([table.build()], notes.into_iter().map(Block::Note)),
        ),
        Section::new("coverage", "Coverage", coverage(results)),
        Section::new(
            "",
            "Commands",
            commands
                .into_iter()
                .map(|(label, command)| Block::command(label, &command)),
        ),
        // The page must not depend on the name of its folder.
        Section::new(
            "examples",
            "Examples",
            [Block::on_page(distinct().map(|example| {
                Block::command(
                    "Watch it, from this folder:",
                    &play_command(example.files[0].as_ref()),
                )
            }))],
        ),
    ]
}

fn coverage(results: &Results) -> Vec<Block> {
    let search = results.search.clone().unwrap_or_default();
    let file = results.plan.scenario.file();
    let runs_with = |name: &str| -> u64 {
        named(results, name)
            .filter(|it| it.check.status > Status::NotTested)
            .map(|it| it.runs)
            .sum()
    };
    let kinds = results
        .of_kind(CheckKind::Probe)
        .map(|it| it.check.name.as_str());
    let or_none = |names: Vec<&str>| {
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(", ")
        }
    };
    let mut pairs = vec![
        ("combinations of conditions reached", count(search.states)),
        (
            "conditions never reached",
            or_none(search.conditions_never_reached),
        ),
        (
            "faults that never had an effect",
            or_none(kinds.unique().filter(|kind| runs_with(kind) == 0).collect()),
        ),
    ];
    let recovers = Property::Recovers.name();
    if findings(results)
        .iter()
        .all(|(finding, _)| finding.property != recovers)
    {
        pairs.push(("runs that tested recovery", count(runs_with(recovers))));
    }
    if runs_with(CUT_SHORT) > 0 {
        pairs.push((CUT_SHORT, count(runs_with(CUT_SHORT))));
    }
    let mut blocks = vec![Block::definitions(pairs)];
    if search.runs_thin > 0 {
        blocks.push(Block::Text(
            "Thin runs have a lower load, and are repeated as written if they find something new. \
             Only runs as written decide properties and expectations. --set fuzz.thin=false runs all seeds as written."
                .into(),
        ));
    }
    for total in named(results, THIN_REFUSED) {
        blocks.push(Block::Text(format!(
            "{} under {} could not be simulated, and ran again as written. The first error: {}",
            counted(total.runs, "thin run"),
            total.profile,
            total.check.evidence
        )));
    }
    let reasons = named(results, AS_WRITTEN).map(|it| &it.check.evidence);
    let reasons = reasons.filter(|it| !it.is_empty()).unique();
    blocks.extend(reasons.map(|it| Block::Text(format!("Seeds ran as written, because {it}."))));
    let limits = file.fuzz.clone().unwrap_or_default();
    if limits.safe != Some(false) {
        let is_random = limits.random_cluster == Some(true);
        let floor = if results.plan.strict && !is_random {
            " (at least 2)"
        } else {
            ""
        };
        blocks.push(Block::Text(format!(
            "Not tried: unclean elections, and lost data in a run in which min.insync.replicas{floor} \
             brokers stop uncleanly or a reassignment is cancelled. Kafka can lose records then. \
             --set fuzz.safe=false includes them."
        )));
    }
    if !file.faults.is_empty() {
        let faults = counted(file.faults.len(), "fault");
        blocks.push(Block::Text(format!(
            "Random faults replaced the scenario's {faults}."
        )));
    }
    blocks
}

/// Returns the name that allows a finding; `None` for an unknown cause, because that would allow every new bug.
fn allow_name(finding: &Finding) -> Option<String> {
    match finding.cause.as_str() {
        "" => Some(finding.to_string()),
        cause => (cause != Cause::Unknown.name()).then(|| cause.to_owned()),
    }
}
