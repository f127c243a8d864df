//! The document of `isrlab fuzz`: its findings and its coverage.

use isrlab_runner::folder::Folder;
use isrlab_runner::fuzz::{ClassicResult, Example};
use isrlab_runner::{
    CheckId, CheckKind, CheckTotal, Fact, Finding, Outcome, Policy, Results, Status, quoted,
};
use isrlab_scenarios::ALLOW_ALL;
use isrlab_sim::event::Cause;
use isrlab_sim::properties::Property;
use itertools::{Itertools, chain};
use maud::html;

use super::checks::{self, findings};
use super::{NAMED_MAX, headline};
use crate::document::{Block, Document, Item, Section, TableBuilder, play_command};
use crate::human::{self, count, counted};
use crate::wording::evidence;

const CLASSICS: &str = "Classic fault sequences";
const LOSS_NOTE: &str = "A finding marked ! does not fail the search: you allowed it, or the settings allow that loss. \
    --strict fails on such a loss, unless you --allow it.";

/// Builds the document of `isrlab fuzz`.
pub fn search(results: &Results, folder: Option<&Folder>) -> Document {
    let mut problems = checks::problems(results);
    // The list of findings has the others.
    problems.retain(|totals| {
        Finding::shown_by(&totals[0].check).is_none() || totals[0].outcome == Outcome::Bug
    });
    let list = checks::list(results, &problems, quote);
    // Unfinished classic sequences start again.
    let advice = (results.runs_finished > 0).then_some(checks::HOW_TO_RESUME);
    let tally = checks::tally(results, advice, quote);
    let findings = findings(results);
    let items = Block::items(findings.iter().map(|it| describe(results, it)));
    let notes = notes(results, &findings).into_iter().map(Block::Note);
    let steps = examples(results).flat_map(steps);
    let sections = vec![
        Section::new("findings", "Findings", chain!([items], notes)),
        Section::new("classics", CLASSICS, [classics(results)]),
        Section::new("examples", "What happened", [Block::on_page(steps)]),
        Section::new("coverage", "Coverage", coverage(results)),
        checks::section(chain!([list], tally)),
        Section::new("", "Next", commands(results, &findings, folder)),
        super::reproduce(results, &super::same_bytes()),
    ];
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

fn summary(results: &Results) -> String {
    let findings = findings(results);
    let mut runs = counted(results.runs_finished, "run");
    let classics = results.search.iter().flat_map(|it| &it.classics);
    if let classic_runs @ 1.. = classics.map(|it| it.runs).sum::<u64>() {
        runs += &format!(
            " with random faults, and {} with classic ones",
            count(classic_runs)
        );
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
    let causes = losses
        .filter_map(|total| total.check.cause)
        .map(Cause::name)
        .unique()
        .join(", ");
    let mut text = format!("no {new}failure in {runs}");
    if !causes.is_empty() {
        text = format!("the settings allow a loss (cause: {causes}); otherwise {text}");
    }
    if results.outcome() > Outcome::Tolerated {
        text += ", but not everything was tested";
    }
    text
}

/// Says which classic fault sequences the cluster survives. Profiles with the same result share a row.
fn classics(results: &Results) -> Block {
    let all = Vec::from_iter(results.search.iter().flat_map(|it| &it.classics));
    let mut rows = Vec::new();
    for name in all.iter().map(|it| &it.name).unique() {
        let own = || all.iter().filter(|it| it.name == *name);
        let verdicts = Vec::from_iter(own().map(|it| survival(it)).unique());
        for verdict in &verdicts {
            let profiles = own().filter(|it| survival(it) == *verdict);
            let prefix = match verdicts.len() {
                1 => String::new(),
                _ => human::listed(profiles.map(|it| &it.profile)) + ": ",
            };
            rows.push((name.clone(), prefix + verdict));
        }
    }
    let mut table = TableBuilder::new(CLASSICS, rows);
    table
        .text("classic faults", |row| row.0.clone())
        .text("result", |row| row.1.clone());
    table.build()
}

fn survival(result: &ClassicResult) -> String {
    let names = result.findings.iter().map(|it| match it.kind {
        CheckKind::Expectation => format!("\"{}\"", it.detail),
        _ => it.property.clone(),
    });
    match &result.gap {
        _ if !result.findings.is_empty() => format!("violates {}", human::listed(names.unique())),
        Some(gap) if result.runs == 0 => format!("not tried: {gap}"),
        Some(gap) => format!("not fully tested: {gap}"),
        None => "survived".to_owned(),
    }
}

/// A finding with its totals, the worst first.
type Found<'a> = (Finding, Vec<&'a CheckTotal>);

/// Iterates over the examples that were saved.
fn examples(results: &Results) -> impl Iterator<Item = &Example> {
    let all = results.search.iter().flat_map(|search| &search.examples);
    all.filter(|it| !it.files.is_empty())
}

/// Says what is violated, how often and why.
fn describe(results: &Results, (finding, totals): &Found<'_>) -> Item {
    let check = &totals[0].check;
    let runs = counted(totals.iter().map(|it| it.runs).sum::<u64>(), "run");
    let name = &check.name;
    let sentence = match (finding.kind, check.sentence()) {
        (CheckKind::Expectation, _) => format!("The expectation \"{name}\" fails in {runs}."),
        (_, "") => format!("{name} in {runs}: {}", evidence(check)),
        _ => {
            let cause = human::in_brackets("cause: ", check.cause_label().into_iter());
            format!("{name} is violated in {runs}{cause}.")
        }
    };
    let mut details = Vec::new();
    if finding.kind != CheckKind::Expectation && !check.sentence().is_empty() {
        details.push(format!("What should hold: {}.", check.sentence()));
    }
    if finding.kind == CheckKind::Expectation {
        if !check.place.is_empty() {
            details.push(format!("It is written at {}.", check.place));
        }
        details.push(format!("In the first of them: {}", evidence(check)));
    }
    if !check.explanation().is_empty() {
        details.push(format!("Why it fails: {}", check.explanation()));
    }
    let violations = totals.iter().filter_map(|it| it.check.violation.as_ref());
    let settings = violations.filter_map(|it| it.allowed_by.as_deref());
    let settings = human::listed(settings.unique());
    if !settings.is_empty() {
        details.push(format!("What allows it: {settings}."));
    }
    let mut examples = results.search.iter().flat_map(|it| &it.examples);
    let example = examples.find(|it| it.finding == *finding);
    details.extend(example.map(|it| match it.files.first() {
        Some(file) => format!("Example: {file}, from {}", it.origin()),
        None => format!("First found with {}.", it.origin()),
    }));
    Item::new(totals[0].outcome.into(), sentence, details)
}

/// Tells one example step by step. The page must not depend on the name of its folder.
fn steps(example: &Example) -> [Block; 2] {
    let Finding {
        property, detail, ..
    } = &example.finding;
    let labels = ["The scenario", "Before it was minimised"];
    let markup = html! {
        h3 { (property) @if !detail.is_empty() { ": " (detail) } }
        p { "Found with " (example.origin()) " under " (example.profile) "." }
        @if !example.story.is_empty() {
            ol { @for step in &example.story { li { (step) } } }
        }
        p { @for (label, file) in labels.iter().zip(&example.files) {
            (label) ": " a href=(file) { (file) } ". "
        } }
    };
    let play = play_command(example.files[0].as_ref());
    [
        Block::Rendered(String::new(), markup),
        Block::command("Watch it, from this folder:", &play),
    ]
}

/// Returns the remarks below the list of findings.
fn notes(results: &Results, findings: &[Found<'_>]) -> Vec<String> {
    let plan = &results.plan;
    let mut notes = Vec::new();
    let tolerated = findings
        .iter()
        .map(|(_, totals)| totals[0])
        .filter(|it| it.outcome < Outcome::Failed);
    match tolerated.map(|it| it.check.status).max() {
        Some(Status::Violated) => notes.push(LOSS_NOTE.to_owned()),
        Some(_) => notes.push("You allowed the findings marked !.".to_owned()),
        None => {}
    }
    for example in examples(results).unique_by(|it| &it.files[0]) {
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
        .filter(|&name| {
            results
                .about(CheckId::Setting(name.clone()))
                .next()
                .is_none()
        })
        .filter(|name| !findings.iter().any(|(it, _)| it.is_named(name)))
        .unique()
        .join(", ");
    if !unused.is_empty() {
        notes.push(format!("Allowed, but never found: {unused}."));
    }
    notes
}

/// Returns the commands to run next.
fn commands(results: &Results, findings: &[Found<'_>], folder: Option<&Folder>) -> Vec<Block> {
    let plan = &results.plan;
    let gate = plan.gate.with_scenario(&plan.scenario);
    let mut commands = Vec::new();
    if let Some((example, folder)) = findings
        .iter()
        .find_map(|(finding, _)| examples(results).find(|it| it.finding == *finding))
        .zip(folder)
    {
        let Finding { kind, property, .. } = &example.finding;
        let option = if gate.requires(property) || example.finding.is_risk() {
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
        let smallest = &example.files[0];
        commands.push(Block::command(
            "report.html tells each finding step by step. Replay the first:",
            &replay(smallest),
        ));
        let original = example.files.get(1).map(|file| {
            Block::command(
                "Replay it as it was before it was minimised:",
                &replay(file),
            )
        });
        let play = play_command(&folder.file(smallest));
        let play = Block::command("Watch it in the browser:", &play);
        commands.push(Block::verbose(chain!(original, [play])));
    }
    if results.is_complete() {
        let repeat = Block::command("Repeat this search:", &results.command);
        commands.push(Block::verbose([repeat]));
    }
    let failures = findings.iter().filter(|(_, totals)| {
        totals[0].outcome == Outcome::Failed && !totals[0].check.is_required()
    });
    let options = failures
        .filter_map(|(finding, _)| allow_name(finding))
        .map(|name| format!("--allow {}", quoted(name)))
        .unique()
        .join(" ");
    if !options.is_empty() {
        let label = "To fail only on new findings, as in CI, add:";
        commands.push(Block::command(label, &options));
    }
    commands
}

fn coverage(results: &Results) -> Vec<Block> {
    let search = results.search.clone().unwrap_or_default();
    let file = results.plan.scenario.file();
    let runs_with = |id: CheckId| -> u64 {
        results
            .about(id)
            .filter(|it| it.check.status > Status::NotTested)
            .map(|it| it.runs)
            .sum()
    };
    let idle_kinds = results
        .of_kind(CheckKind::Probe)
        .filter(|total| runs_with(total.check.id.clone()) == 0)
        .map(|total| total.check.name.as_str());
    let or_none = |names: Vec<&str>| {
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(", ")
        }
    };
    let mut pairs = vec![
        ("simulated events", count(search.events)),
        ("combinations of situations reached", count(search.states)),
        (
            "situations never reached",
            or_none(search.conditions_never_reached),
        ),
        (
            "faults that never had an effect",
            or_none(idle_kinds.unique().collect()),
        ),
    ];
    let recovers = CheckId::Property(Property::Recovers);
    if findings(results)
        .iter()
        .all(|(finding, _)| finding.id != recovers)
    {
        pairs.push(("runs that tested recovery", count(runs_with(recovers))));
    }
    if let runs @ 1.. = runs_with(Fact::RunsCutShort.into()) {
        pairs.push(("runs that were cut short", count(runs)));
    }
    let mut blocks = vec![Block::verbose([Block::definitions(pairs)])];
    let limits = file.fuzz.clone().unwrap_or_default();
    if limits.safe != Some(false) {
        let is_random = limits.random_cluster == Some(true);
        let floor = if results.plan.strict && !is_random {
            " (at least 2)"
        } else {
            ""
        };
        blocks.push(Block::text(
            "The search skipped faults that Kafka does not promise to survive, such as the forced \
             (unclean) election of a replica that is behind. --set fuzz.safe=false includes them.",
        ));
        blocks.push(Block::verbose([Block::Text(format!(
            "It lets a broker lose its disk or power only in runs in which fewer than \
             min.insync.replicas{floor} brokers stop uncleanly, and no reassignment is cancelled."
        ))]));
    }
    if !file.faults.is_empty() {
        let faults = counted(file.faults.len(), "fault");
        blocks.push(Block::Text(format!(
            "Random faults replaced the scenario's {faults}."
        )));
    }
    let replaced = results
        .checks
        .iter()
        .filter(|total| total.check.policy == Some(Policy::Replaced));
    let names = replaced.map(|total| &total.check.name).unique();
    blocks.extend(names.map(|name| Block::Text(format!("So \"{name}\" does not apply."))));
    blocks
}

/// Returns the name that allows a finding with a known cause. An unknown cause would allow every new bug,
/// and the user's own expectations and invariants are the purpose of the search.
fn allow_name(finding: &Finding) -> Option<&'static str> {
    finding
        .cause
        .filter(|cause| !matches!(cause, Cause::Unknown | Cause::OwnFormula))
        .map(Cause::name)
}
