//! The document of `isrlab fuzz`: its findings and its coverage.
//!
//! A *finding* is one way to fail: a violated property with its cause. An *example* is a scenario that shows a finding.
//! The findings with the same known cause share one entry, and count as one for the reader.
//! Besides random faults, a search tries the *classics*, which are fixed sequences of faults such as "kill the leader".

use std::path::Path;

use isrlab_protocol::profile::Fix;
use isrlab_protocol::properties::Property;
use isrlab_runner::folder::Folder;
use isrlab_runner::fuzz::{ClassicResult, Example, FuzzFindings};
use isrlab_runner::{
    CheckId, CheckKind, CheckTotal, Fact, Finding, Outcome, PlanResults, RunDifference, Status,
    quoted,
};
use isrlab_scenarios::{ALLOW_ALL, CheckNames};
use isrlab_sim::event::Cause;
use isrlab_sim::event::Condition;
use isrlab_sim::summary::MetricId;
use itertools::Itertools;
use maud::html;

use super::checks::{self, Group, Problem};
use super::problems::{self, no_runs};
use crate::document::{
    Block, Document, Entry, Headline, Mark, Section, TableBuilder, play_command,
};
use crate::explanation::{Label, advice};
use crate::group::grouped;
use crate::human::{self, count, counted, listed, plural};

const CLASSICS: &str = "Classic fault sequences";

/// Builds the document of `isrlab fuzz`.
pub fn search(results: &PlanResults, search: &FuzzFindings, folder: Option<&Folder>) -> Document {
    let mut all = checks::problems(results);
    join_limits_to_losses(results, search, &mut all);
    // The sort is stable, so the most serious findings stay first within each class.
    all.sort_by_key(|problem| {
        let is_finding = finding_of(&problem.main).is_some();
        let is_bug_of_isrlab = problem.main.outcome() == Outcome::Bug;
        let is_about_user = is_about_user(search, problem);
        (
            !is_bug_of_isrlab,
            !is_finding,
            !is_about_user,
            !problem.main.is_loss(),
        )
    });
    let finding_count = all.partition_point(|problem| finding_of(&problem.main).is_some());
    let (findings, gaps) = all.split_at(finding_count);

    let steps = saved_examples(search).flat_map(steps);
    let sections = vec![
        Section::new("classics", CLASSICS, [classics(search)])
            .without_title_in_text()
            .verbose(),
        Section::new("examples", "What happened", [Block::on_page(steps)]),
        Section::new("coverage", "Coverage", coverage(results, search)).verbose(),
        checks::section(results, &all),
        super::background(results),
        super::reproduce(results, &super::same_bytes()),
    ];

    let mut document = super::document(results, &all, scope(results, search), sections, folder);
    document.caveats.extend(caveats(results, search, findings));
    let position = document.checks.len().saturating_sub(1);
    document
        .checks
        .splice(position..position, passed_runs(results, search));

    // Each seed has another scenario, so the share of runs that left a check untested says nothing.
    document
        .checks
        .extend(problems::entries(results, gaps, no_runs));
    let all_fixes = option_with_all_fixes(results, findings);
    let entries = findings
        .iter()
        .map(|problem| entry(results, search, problem, all_fixes.as_deref(), folder));
    document.checks.extend(entries);
    if results.outcome().is_failure() {
        document.verdict = Some(Headline::new(results.outcome(), failures(findings)));
    }
    document
}

/// Moves each failed limit on `records_lost` into the problem of the loss that broke it, because both are one finding.
fn join_limits_to_losses(
    results: &PlanResults,
    search: &FuzzFindings,
    problems: &mut Vec<Problem<'_>>,
) {
    let mut index = 0;
    while index < problems.len() {
        let limit = &problems[index].main;
        let is_its_loss =
            |loss: &Problem<'_>| is_broken_by_loss(results, search, limit, &loss.main);
        // `checks::problems` sorts the failed losses before the expectations.
        match problems[..index].iter().position(is_its_loss) {
            Some(loss) => {
                let limit = problems.remove(index);
                problems[loss].others.push(limit.main);
            }
            None => index += 1,
        }
    }
}

/// Whether `limit` is a failed expectation that reads only `records_lost`, and `loss` can explain all its runs.
fn is_broken_by_loss(
    results: &PlanResults,
    search: &FuzzFindings,
    limit: &Group<'_>,
    loss: &Group<'_>,
) -> bool {
    let Some(index) = limit.check().id.expectation() else {
        return false;
    };
    let metrics = results.plan.scenario.expectations()[index].metrics();
    let reads_only_losses = matches!(metrics[..], [metric] if metric.id == MetricId::RecordsLost);
    let both_failed = limit.outcome().is_failure() && loss.outcome().is_failure();

    let first_run = |group| {
        let example = example_of(search, group)?;
        Some((&example.profile, example.seed, &example.classic))
    };
    reads_only_losses
        && both_failed
        && loss.check().is(Property::CommittedIsKept)
        && first_run(limit).is_some_and(|run| Some(run) == first_run(loss))
        && runs(limit) <= runs(loss)
}

fn finding_of(group: &Group<'_>) -> Option<Finding> {
    Finding::shown_by(group.check())
}

/// Returns the names of the classic sequences that have the finding of a group.
fn classics_with<'a>(search: &'a FuzzFindings, group: &Group<'_>) -> Vec<&'a String> {
    let finding = finding_of(group);
    let has_finding = |classic: &&ClassicResult| {
        let mut findings = classic.findings.iter();
        findings.any(|other| Some(other) == finding.as_ref())
    };
    let classics = search.classics.iter().filter(has_finding);
    classics.map(|classic| &classic.name).unique().collect()
}

/// Whether a problem is about the user's checks or settings, or needs only a classic fault. A rare bug is none of these.
fn is_about_user(search: &FuzzFindings, problem: &Problem<'_>) -> bool {
    problem.groups().any(|group| {
        let kind = group.check().kind;
        kind.is_users()
            || kind == CheckKind::AllowedLoss
            || !classics_with(search, group).is_empty()
    })
}

/// Says what ran: the profiles, the runs and the seeds.
fn scope(results: &PlanResults, search: &FuzzFindings) -> String {
    let plan = &results.plan;
    // No table of a search names the profiles.
    let mut text = if plan.profiles.len() <= super::NAMED_MAX {
        listed(plan.profiles.iter().map(|profile| profile.name()))
    } else {
        super::profiles(plan)
    };
    text += &super::changes(plan);

    let random = results.runs_finished;
    let classic: u64 = search.classics.iter().map(|classic| classic.runs).sum();
    text += &format!(", {}", counted(random + classic, "run"));
    if classic == 0 {
        text += " with random faults";
    } else {
        text += &format!(
            ": {} with classic faults, and {} with random ones",
            count(classic),
            count(random)
        );
    }

    if !search.has_budget_left {
        text += &format!(" ({})", human::seeds(plan.seeds.first, plan.seeds.count));
    }
    text
}

/// Counts the classic sequences and the random runs without a finding. An allowed loss is a finding too.
fn passed_runs(results: &PlanResults, search: &FuzzFindings) -> Option<Entry> {
    let survived = search
        .classics
        .iter()
        .filter(|classic| classic.runs > 0 && classic.gap.is_none() && classic.findings.is_empty());

    let harmed = search.runs_with_findings;
    let counts = checks::list_counts([
        (survived.count(), "classic fault sequence"),
        ((results.runs_finished - harmed) as usize, "random run"),
    ]);
    (!counts.is_empty()).then(|| Entry::new(Mark::Ok, format!("{counts} passed")))
}

/// Counts the findings that fail the search, and those among them that are listed bugs.
fn failures(findings: &[Problem<'_>]) -> String {
    let failed = findings.iter().map(|problem| &problem.main);
    let failed = failed.filter(|group| group.outcome().is_failure());
    let failed = failed.collect_vec();
    let is_listed_bug = |group: &&&Group<'_>| {
        let cause = group.check().cause.filter(|cause| cause.is_known_bug());
        cause.is_some_and(|bug| bug.defect().is_none_or(|defect| defect.is_released()))
    };

    let text = counted(failed.len(), "finding");
    match failed.iter().filter(is_listed_bug).count() {
        0 => text,
        1 if failed.len() == 1 => format!("{text}, which is a bug of Kafka that isrlab lists"),
        all if all == failed.len() => format!("{text}, which are bugs of Kafka that isrlab lists"),
        some => {
            let bugs = plural(some, "is a bug", "are bugs");
            format!("{text}, of which {bugs} of Kafka that isrlab lists")
        }
    }
}

/// Says which classic fault sequences the cluster survives. Profiles with the same result share a row.
fn classics(search: &FuzzFindings) -> Block {
    let all = search.classics.iter();
    let mut rows = Vec::new();
    for (name, classics) in grouped(all.map(|classic| (&classic.name, classic))) {
        let by_verdict = grouped(
            classics
                .into_iter()
                .map(|classic| (survival(classic), &classic.profile)),
        );
        for (verdict, profiles) in &by_verdict {
            let result = if by_verdict.len() == 1 {
                verdict.clone()
            } else {
                format!("{}: {verdict}", human::listed(profiles))
            };
            rows.push((name.clone(), result));
        }
    }

    TableBuilder::new(CLASSICS, rows)
        .text("classic faults", |(name, _)| name.clone())
        .text("result", |(_, result)| result.clone())
        .build()
}

/// Describes the result of one classic sequence under one profile.
fn survival(result: &ClassicResult) -> String {
    let names = result.findings.iter().map(|finding| match finding.kind {
        CheckKind::Expectation => format!("\"{}\"", finding.detail),
        _ => finding.property.clone(),
    });
    match &result.gap {
        _ if !result.findings.is_empty() => format!("violates {}", human::listed(names.unique())),
        Some(gap) if result.runs == 0 => format!("not tried: {gap}"),
        Some(gap) => format!("not fully tested: {gap}"),
        None => "survived".to_owned(),
    }
}

/// An example that was written to the result folder.
struct SavedExample<'a> {
    example: &'a Example,
    /// The name of the file to show: the minimised scenario if there is one, or else the one that was found.
    file: &'a String,
    /// The scenario as it was found, if `file` has a minimised one.
    original_file: Option<&'a String>,
}

impl<'a> SavedExample<'a> {
    /// Names the entries of [`Example::files`]. Returns `None` if the example was not saved.
    fn of(example: &'a Example) -> Option<Self> {
        Some(SavedExample {
            example,
            file: example.files.first()?,
            original_file: example.files.get(1),
        })
    }
}

fn saved_examples(search: &FuzzFindings) -> impl Iterator<Item = SavedExample<'_>> {
    let all = search.examples.iter();
    all.filter_map(SavedExample::of)
}

/// Returns the option `--set fixed=all`, if it removes the cause of each failed finding in the user's own cluster.
fn option_with_all_fixes(results: &PlanResults, findings: &[Problem<'_>]) -> Option<String> {
    let file = results.plan.scenario.file();
    let limits = file.fuzz.as_ref();
    // A search of random clusters looks for these very bugs.
    if limits.is_some_and(|limits| limits.random_cluster == Some(true)) {
        return None;
    }

    let removed = Fix::defects(&[Fix::All], &file.defects);
    let has_removed_cause = |total: &CheckTotal| {
        let cause = total.check.cause.and_then(Cause::defect);
        // An expectation has no cause. An experiment says with which fixes it holds.
        let holds_with_fixes = total.check.confirmed_changes().any(|change| {
            matches!(change, RunDifference::Fixes { bugs, .. } if bugs.iter().all(|bug| removed.contains(bug)))
        });
        cause.is_some_and(|bug| removed.contains(&bug)) || holds_with_fixes
    };
    let mut failed = findings
        .iter()
        .flat_map(Problem::groups)
        .filter(|group| group.outcome().is_failure());
    if !failed.all(|group| group.totals.iter().any(|total| has_removed_cause(total))) {
        return None;
    }

    // The option replaces the user's list, so it must keep the fixes that `all` lacks.
    let own_fixes = file.fixed.iter().copied();
    let kept = own_fixes.filter(|fix| matches!(fix, Fix::Of(bug) if !removed.contains(bug)));
    let fixes = kept.chain([Fix::All]).map(Fix::name).join(",");
    Some(format!("--set fixed={fixes}"))
}

/// Builds the entry of a finding: its effects, its cause, the runs that have it, and the command that repeats one.
/// `all_fixes` comes from [`option_with_all_fixes`].
fn entry(
    results: &PlanResults,
    search: &FuzzFindings,
    problem: &Problem<'_>,
    all_fixes: Option<&str>,
    folder: Option<&Folder>,
) -> Entry {
    let group = &problem.main;
    let check = group.check();
    let mut entry = problems::explained(results, problem);
    // The partition and the time of a violated guarantee mean nothing without its random cluster.
    if !matches!(check.id, CheckId::Property(_)) || check.kind == CheckKind::SelfCheck {
        problems::add_evidence(&mut entry, results, group, no_runs);
    }

    let example = example_of(search, group);
    entry.add(Label::When, when(search, group, example));
    for other in &problem.others {
        let text = problems::also(results, problem, other);
        entry.add(
            Label::Also,
            format!("{text}, in {}", counted(runs(other), "run")),
        );
    }

    let totals = problem.groups().flat_map(|group| &group.totals);
    for (label, text) in totals.flat_map(|total| advice(&total.check)) {
        entry.add(label, text);
    }
    // To allow any other cause than a bug would hide what the search is for.
    let is_failure = group.outcome() == Outcome::Failed;
    if let Some(option) = all_fixes.filter(|_| is_failure) {
        let text =
            format!("{option}, to judge your settings apart from the bugs with a proposed fix");
        entry.add(Label::Try, text);
    } else if let Some(bug) = check.cause.filter(|cause| cause.is_known_bug())
        && is_failure
        && !results.plan.gate.demands(check)
    {
        let option = format!("--allow {}", quoted(bug.name()));
        entry.add(
            Label::Try,
            format!("{option}, to fail only on other findings"),
        );
    }

    if let Some(saved) = example.and_then(SavedExample::of)
        && let Some(folder) = folder
    {
        let command = |file: &Path| replay_command(results, saved.example, file);
        entry.add(Label::Repeat, command(&folder.file(saved.file)));
        entry.command_on_page = Some(command(saved.file.as_ref()));
    }
    entry
}

fn runs(group: &Group<'_>) -> u64 {
    group.totals.iter().map(|total| total.runs).sum()
}

/// Returns the first example of a group's finding.
fn example_of<'a>(search: &'a FuzzFindings, group: &Group<'_>) -> Option<&'a Example> {
    let finding = finding_of(group)?;
    let mut examples = search.examples.iter();
    examples.find(|example| example.finding == finding)
}

/// Says which runs have a finding, and how easily its example fails.
fn when(search: &FuzzFindings, group: &Group<'_>, example: Option<&Example>) -> String {
    let classics = classics_with(search, group);
    let runs = runs(group);
    let mut text = match (&classics[..], example) {
        ([only], _) if runs == 1 => only.to_string(),
        ([], None) => format!("in {}", counted(runs, "run")),
        ([], Some(example)) => format!(
            "in {}, first with {}",
            counted(runs, "run"),
            example.origin()
        ),
        _ => {
            let names = listed(classics.iter().map(|name| format!("\"{name}\"")));
            format!("in {}, among them {names}", counted(runs, "run"))
        }
    };

    if example.is_some_and(|example| example.fails_without_faults) {
        text += "; the example also fails without faults";
    } else if let Some(seeds) = example.and_then(|example| example.other_seeds)
        && seeds.needs_luck()
    {
        text += &format!(
            "; the example needs lucky timing, and fails with {} of {} other seeds",
            seeds.failed, seeds.tried
        );
    }
    text
}

/// Returns the command that replays an example from the file at `path`.
fn replay_command(results: &PlanResults, example: &Example, path: &Path) -> String {
    let plan = &results.plan;
    let gate = plan.gate.with_scenario(&plan.scenario);
    let Finding { kind, property, .. } = &example.finding;
    let is_required = gate.requires(property) || example.finding.is_risk();
    let needs_test = *kind == CheckKind::AllowedLoss && plan.strictness().is_test();
    problems::replay_of_file(path, is_required.then_some(property), needs_test)
}

/// Tells one example step by step. The page must not depend on the name of its folder.
fn steps(saved: SavedExample<'_>) -> [Block; 2] {
    let example = saved.example;
    let Finding {
        property, detail, ..
    } = &example.finding;
    let markup = html! {
        h3 { (property) @if !detail.is_empty() { ": " (detail) } }
        p { "Found with " (example.origin()) " under " (example.profile) "." }
        @if !example.story.is_empty() {
            ol { @for step in &example.story { li { (step) } } }
        }
        p {
            "The scenario: " a href=(saved.file) { (saved.file) } ". "
            @if let Some(file) = saved.original_file { "Before it was minimised: " a href=(file) { (file) } ". " }
        }
    };

    let play = play_command(saved.file.as_ref());
    [
        Block::page_only(markup),
        Block::command("Watch it, from this folder:", &play),
    ]
}

/// Says what the search did not try or judge, and how to read its counts.
fn caveats(results: &PlanResults, search: &FuzzFindings, findings: &[Problem<'_>]) -> Vec<String> {
    let mut sentences = Vec::new();
    let loops = results.about(Fact::RestartLoop).collect_vec();
    if let Some(first) = loops.first() {
        let runs = counted(loops.iter().map(|total| total.runs).sum::<u64>(), "run");
        let example = &first.check.evidence;
        sentences.push(format!(
            "A broker was in a restart loop in {runs}. In one, {example}."
        ));
    }

    let skipped = search.classics.iter().filter(|classic| classic.runs == 0);
    let skipped = skipped.filter_map(|classic| Some((classic.gap.as_ref()?, &classic.name)));
    let mut untried = grouped(skipped.unique())
        .into_iter()
        .map(|(gap, names)| {
            let names = listed(names.iter().map(|name| format!("\"{name}\"")));
            format!("{names} ({gap})")
        })
        .collect_vec();
    if is_safe(results) {
        untried.push(
            "unsafe faults, such as unclean elections (--set fuzz.safe=false tries them)"
                .to_owned(),
        );
    }
    if !untried.is_empty() {
        sentences.push(format!("Not tried: {}.", untried.join("; ")));
    }

    sentences.extend(super::replaced_faults(results));
    let limits = results.plan.scenario.file().fuzz.as_ref();
    if limits.is_some_and(|limits| !limits.targets.is_empty()) {
        sentences
            .push("Random faults hit any target. Only isrlab worst reads fuzz.targets.".to_owned());
    }

    let unused = unused_allowances(results, findings);
    if !unused.is_empty() {
        sentences.push(format!("Allowed, but never found: {unused}."));
    }
    if findings.iter().any(|problem| runs(&problem.main) > 1) {
        sentences.push(
            "Later runs continue earlier ones, so a count of runs does not say how likely a finding is."
                .to_owned(),
        );
    }
    sentences
}

/// Whether the search leaves out the faults that Kafka does not promise to survive.
fn is_safe(results: &PlanResults) -> bool {
    let limits = results.plan.scenario.file().fuzz.as_ref();
    limits.and_then(|limits| limits.safe).unwrap_or(true)
}

/// Lists the names that the user allowed, but that match no finding, no check of a setting, and no part.
fn unused_allowances(results: &PlanResults, problems: &[Problem<'_>]) -> String {
    let is_setting = |name: &str| {
        let id = CheckId::Setting(name.to_owned());
        results.about(id).next().is_some()
    };
    // A replay of the same scenario needs these names, so they are not worth a note.
    let names = CheckNames::of_scenario(results.plan.scenario.file());
    let groups = problems.iter().flat_map(Problem::groups);
    let findings = groups.filter_map(finding_of).collect_vec();
    let is_found = |name: &str| findings.iter().any(|finding| finding.is_named(name));

    let gate = results.plan.gate.with_scenario(&results.plan.scenario);
    gate.allow
        .iter()
        .filter(|name| *name != ALLOW_ALL && !names.is_part(name))
        .filter(|name| !is_setting(name) && !is_found(name))
        .unique()
        .join(", ")
}

/// Says how much the search has tested, and how it limits the faults that destroy records.
fn coverage(results: &PlanResults, search: &FuzzFindings) -> Vec<Block> {
    let mut blocks = vec![coverage_counts(results, search)];
    if is_safe(results) {
        let limits = results.plan.scenario.file().fuzz.as_ref();
        let is_random = limits.is_some_and(|limits| limits.random_cluster == Some(true));
        let floor = if results.plan.strictness().is_test() && !is_random {
            " (at least 2)"
        } else {
            ""
        };
        blocks.push(Block::Text(format!(
            "The search lets a broker lose its disk or power only in runs in which fewer than \
             min.insync.replicas{floor} brokers stop uncleanly, and no reassignment is cancelled."
        )));
    }
    if results.is_complete() {
        let repeat = format!("  Repeat this search:\n    {}\n", results.command);
        blocks.push(Block::terminal_only(repeat));
    }
    blocks
}

/// Counts the events, situations and runs, and names the situations and faults that never occurred.
fn coverage_counts(results: &PlanResults, search: &FuzzFindings) -> Block {
    let runs_that_tested = |id: CheckId| -> u64 {
        results
            .about(id)
            .filter(|total| total.check.status != Status::NotTested)
            .map(|total| total.runs)
            .sum()
    };
    let faults_without_effect = results
        .of_kind(CheckKind::Probe)
        .filter(|total| runs_that_tested(total.check.id.clone()) == 0)
        .map(|total| total.check.name.as_str());
    let or_none = |names: Vec<&str>, separator| {
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(separator)
        }
    };
    let never_reached = Condition::ALL
        .iter()
        .filter(|condition| search.conditions_never_reached.contains(&condition.name()))
        .map(|condition| condition.description());

    let mut pairs = vec![
        ("simulated events", count(search.events)),
        ("combinations of situations reached", count(search.states)),
        (
            "situations never reached",
            or_none(never_reached.collect(), "; "),
        ),
        (
            "faults that never had an effect",
            or_none(faults_without_effect.unique().collect(), ", "),
        ),
    ];

    let recovers = CheckId::Property(Property::Recovers);
    let mut totals = results.about(recovers.clone());
    if totals.all(|total| total.check.violation.is_none()) {
        pairs.push((
            "runs that tested recovery",
            count(runs_that_tested(recovers)),
        ));
    }
    let cut_short = runs_that_tested(Fact::RunsCutShort.into());
    if cut_short > 0 {
        pairs.push(("runs that were cut short", count(cut_short)));
    }
    Block::definitions(pairs)
}
