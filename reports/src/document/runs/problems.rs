//! Words the entry of a check that did not pass: what happened, and the labelled lines below that.

use std::path::Path;

use isrlab_runner::{
    Check, CheckId, CheckKind, CheckTotal, Excuse, MAIN_METRICS, Observed, Outcome, PlanResults,
    Status,
};
use isrlab_scenarios::PartKind;
use isrlab_sim::event::Cause;
use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::MetricUnit;
use itertools::Itertools;

use super::NAMED_MAX;
use super::checks::{Group, Problem, groups, held_so_far};
use crate::document::{Entry, Mark};
use crate::explanation::{Label, advice};
use crate::group::grouped;
use crate::human::{self, count, counted, joined, listed};
use crate::wait::Account;
use crate::wording;

/// The maximum number of different results that are quoted for one check.
const QUOTED_MAX: usize = 4;

/// A function that says to which runs the evidence of a total belongs, as in ` with seed 2; 3 of 3 seeds failed`.
/// Simulations, searches and real runs each have their own.
pub(super) type WhichRuns = fn(&PlanResults, &CheckTotal) -> String;

/// Returns the entries of `problems`. The warnings come first, so that the failures are next to the verdict.
pub(super) fn entries(
    results: &PlanResults,
    problems: &[Problem<'_>],
    runs: WhichRuns,
) -> Vec<Entry> {
    let mut entries = problems
        .iter()
        .map(|problem| entry(results, problem, runs))
        .collect_vec();

    let is_cut_short = |problem: &Problem<'_>| problem.main.check().kind == CheckKind::Settling;
    if let Some(index) = problems.iter().position(is_cut_short) {
        for line in held_so_far(results, problems) {
            entries[index].add(Label::Got, line);
        }
    }

    entries.sort_by_key(|entry| entry.mark != Mark::Warning);
    entries
}

/// Builds the entry of a problem in a replay, a sweep or a real run.
pub(super) fn entry(results: &PlanResults, problem: &Problem<'_>, runs: WhichRuns) -> Entry {
    let group = &problem.main;
    if let Some(kind) = group.check().part_kind()
        && !problem.others.is_empty()
    {
        return unused_parts(results, problem, kind);
    }

    let mut entry = explained(results, problem);
    add_evidence(&mut entry, results, group, runs);

    // A line that is not true of each quoted cell names its profiles.
    let totals = quoted(results, group);
    let waits = totals
        .iter()
        .filter_map(|total| Some((total.check.wait.as_deref()?, &total.profile)));
    let accounts = waits
        .filter(|(wait, _)| !wait.spans.is_empty())
        .map(|(wait, profile)| (Account::of(wait), profile));
    for (mut account, profiles) in grouped(accounts).into_iter().take(QUOTED_MAX) {
        if profiles.len() < totals.len() {
            account
                .headline
                .insert_str(0, &format!("under {}, ", listed(profiles)));
        }
        entry.add_wait(account);
    }
    let all = totals.iter().flat_map(|total| {
        // The evidence already counts the failures among the command's own seeds.
        let has_count = results.shown_runs().is_none()
            && results.seeds_judged().count > 1
            && !runs(results, total).is_empty();
        let explanation = total.check.explanation.as_ref();
        let sample = explanation.and_then(|explanation| explanation.sample.as_ref());
        let counts_again = has_count && sample.is_some_and(|sample| sample.runs_added > 0);

        let lines = advice(&total.check).into_iter();
        let lines = lines.filter(move |(label, _)| !(counts_again && *label == Label::When));
        lines.map(|line| (line, &total.profile))
    });
    for ((label, text), profiles) in grouped(all) {
        if profiles.len() == totals.len() {
            entry.add(label, text);
        } else {
            entry.add(label, format!("under {}, {text}", listed(profiles)));
        }
    }

    for other in &problem.others {
        // The time must be in the run that the entry quotes and repeats.
        let run = |total: &CheckTotal| (total.cell, total.seed);
        let same_run = other
            .totals
            .iter()
            .find(|total| run(total) == run(group.quoted()));
        let since = same_run
            .and_then(|total| total.check.violation.as_ref())
            .map(|violation| {
                let at = human::moment(human::ms(violation.at_ns));
                format!(", {} {at}", wording::time_label(other.check()))
            });
        let text = also(results, problem, other) + &since.unwrap_or_default();
        entry.add(Label::Also, text);
    }

    let total = group.quoted();
    // Without `--where`, the failures that `--find` provokes are its subject.
    let find = results.plan.find();
    let is_sought = total.check.excuse == Some(Excuse::Sought)
        && find.is_some_and(|find| find.condition.is_none());
    if total.outcome.is_failure() || (is_sought && !total.command.is_empty()) {
        // An invariant has a trace as its command, which needs no option to show the details.
        let needs_option = total.command.starts_with("isrlab replay ");
        let option = if needs_option { " --verbose" } else { "" };
        entry.add(Label::Repeat, format!("{}{option}", total.command));
    }
    entry
}

/// Builds the one entry of many unused parts of a `kind`. The parts with the same reason share a line.
fn unused_parts(results: &PlanResults, problem: &Problem<'_>, kind: PartKind) -> Entry {
    let parts = || problem.groups().map(Group::check);
    let names = parts().map(|check| &check.name).unique();
    let headline = format!("{} {} took no part", count(names.count()), kind.noun());
    let mut entry = Entry::new(problem.main.outcome().into(), headline);

    let cells = problem.groups().map(|group| which_cells(results, group));
    let cells = cells.filter(|cells| !cells.is_empty()).unique();
    entry.add(Label::When, cells.format(", or").to_string().trim_start());

    let by_reason = grouped(parts().map(|check| (&check.evidence, &check.name)));
    for (reason, names) in by_reason.iter().take(QUOTED_MAX) {
        let subject = match names.len() - 1 {
            0 => names[0].clone(),
            more => format!("{} (and {} more like it)", names[0], count(more)),
        };
        entry.add(Label::Why, format!("{subject}: {reason}"));
    }
    if by_reason.len() > QUOTED_MAX {
        entry.add(Label::Why, "checks.csv has the other reasons");
    }

    let first = problem.main.check();
    let name = kind.allowed_name();
    entry.add(Label::Try, format!("for {}: {}", first.name, first.advice));
    entry.add(
        Label::Try,
        format!("allow = [\"{name}\"] in the scenario, to accept all of them"),
    );
    entry
}

/// Starts the entry of a problem with its most serious effect, and with the explanation of its cause.
pub(super) fn explained(results: &PlanResults, problem: &Problem<'_>) -> Entry {
    let group = &problem.main;
    let total = group.quoted();
    let text = describe(
        results,
        group,
        &which_cells(results, group),
        excuse(results, total),
    );
    let mut entry = Entry::new(total.outcome.into(), text);

    // An experiment can name a rule as the cause. Not every total has one.
    let mut checks = group.totals.iter().map(|total| &total.check);
    let repeated = checks.find(|check| check.explanation.is_some());
    let check = repeated.unwrap_or(&total.check);
    if check.kind == CheckKind::Invariant {
        entry.add(Label::Says, check.sentence());
    }
    if check.kind != CheckKind::SelfCheck {
        entry.add(Label::Why, why(check));
    }
    entry.add(Label::Runs, group.left_out());
    entry
}

/// Describes one of [`Problem::others`]. It has its cells and its excuse only if they differ from the main effect's.
pub(super) fn also<'a>(results: &PlanResults, problem: &Problem<'a>, other: &Group<'a>) -> String {
    let mut cells = which_cells(results, other);
    if cells == which_cells(results, &problem.main) {
        cells.clear();
    } else if cells.is_empty() {
        cells += " under every profile";
    }

    // The sentence of an expectation says what should hold, so alone it would state the opposite.
    if other.check().kind == CheckKind::Expectation {
        return format!("the expectation \"{}\" failed{cells}", other.check().name);
    }

    let own = detailed_excuse(results, other.quoted());
    let is_same = own == detailed_excuse(results, problem.main.quoted());
    let excuse = if is_same { "" } else { &own };

    let check = &other.quoted().check;
    if other.is_same_loss(&problem.main)
        && let Some((violation, cause)) = check.violation.as_ref().zip(check.cause_label())
    {
        let records = human::plural(violation.records, "more record was", "more records were");
        return format!("{records} lost{cells}{excuse} (cause: {cause})");
    }
    describe(results, other, &cells, excuse)
}

/// Like [`excuse`], but names the setting that allows the violation. A line `also` has no `why` of its own.
fn detailed_excuse(results: &PlanResults, total: &CheckTotal) -> String {
    match total.check.blamed_setting() {
        Some(setting) if total.outcome == Outcome::Tolerated => {
            format!(", which {setting} allows")
        }
        _ => excuse(results, total).to_owned(),
    }
}

/// Says why a violation does not fail the command; empty if it does, or if the check is no violation.
fn excuse(results: &PlanResults, total: &CheckTotal) -> &'static str {
    let check = &total.check;
    match check.excuse {
        None | Some(Excuse::Sought | Excuse::Voided) => "",
        Some(Excuse::AllowedByName) if results.plan.gate.allows(check) => {
            ", which is allowed by --allow"
        }
        Some(Excuse::AllowedByName) => ", which is allowed by the scenario's key allow",
        Some(Excuse::AsInBaseline) => ", as in the baseline",
        Some(Excuse::KnownRisk) => ", which is a known risk of that version",
        Some(Excuse::AllowedBySettings) if check.lost_every_copy() => {
            ", which replication cannot prevent"
        }
        Some(Excuse::AllowedBySettings) => ", which the settings allow",
        Some(Excuse::Unavoidable) => ", which Kafka does not promise to prevent",
        Some(Excuse::Expected) => ", as the scenario expects",
    }
}

/// States the result of a group in one clause, and ends with the name or the place of its check.
/// `cells` comes from [`which_cells`].
fn describe(results: &PlanResults, group: &Group<'_>, cells: &str, excuse: &str) -> String {
    let check = group.check();
    let name = &check.name;
    let place = human::in_brackets("", [&check.place].into_iter());

    match (&check.id, check.kind, check.counted_result()) {
        (CheckId::Harm(metric), ..) => warning(results, group, *metric, cells),
        (CheckId::Property(property), _, Observed::Violated(_)) => {
            let clause = joined(cells.trim_start(), ", ", property.violation());
            format!("{clause}{excuse} ({name})")
        }
        (_, CheckKind::Expectation, Observed::Violated(_))
            if cells.is_empty() && check.excuse.is_none() =>
        {
            format!("{name}{place}")
        }
        (_, CheckKind::Expectation, Observed::Violated(_)) => {
            format!("{name}{place}: failed{cells}{excuse}")
        }
        (_, CheckKind::Expectation, _) => format!("{name}{place}: not tested{cells}"),
        (_, CheckKind::Invariant, Observed::Violated(_)) => {
            format!("the invariant {name} was violated{cells}{excuse}{place}")
        }
        (_, CheckKind::Settling, _) => {
            format!("the run was cut short{cells}, so the results show only a part of it")
        }
        _ => format!("{}{cells}{place}", wording::clause(check)),
    }
}

/// Returns a suffix such as ` under kafka-4.1` or ` in 3 combinations`. It is empty if the group has every profile.
pub(super) fn which_cells(results: &PlanResults, group: &Group<'_>) -> String {
    let plan = &results.plan;
    if group.totals.iter().any(|total| total.cell.is_none()) {
        return String::new();
    }

    let profiles = group.totals.iter().map(|total| &total.profile);
    let profiles = profiles.unique().collect_vec();
    let under = match profiles.len() {
        all if all == plan.profiles.len() => String::new(),
        ..=NAMED_MAX => format!(" under {}", listed(profiles)),
        many => format!(" under {} and {} more", profiles[0], many - 1),
    };

    // Only a problem has the line `got`, which names a single combination.
    let has_evidence = !group.check().kind.is_harm() && group.outcome().needs_attention();
    // The number of cells says nothing if a search has chosen them.
    if plan.axes.is_empty() || plan.find().is_some() || (group.totals.len() == 1 && has_evidence) {
        return under;
    }
    format!(" in {}{under}", counted(group.totals.len(), "combination"))
}

/// Returns a sentence for each fault that happened in some seeds of a cell, but not in all.
pub(super) fn occasional_faults(results: &PlanResults) -> Vec<String> {
    let seeds = results.seeds_judged().count;
    let occasional = groups(results, |total| {
        let cell = total.cell.and_then(|cell| results.cell(cell));
        total.check.kind == CheckKind::Fault
            && total.check.status == Status::Held
            && cell
                .is_some_and(|cell| total.runs < results.shown_runs().map_or(cell.runs, |_| seeds))
    });

    let sentences = occasional.iter().map(|group| {
        let runs = group.totals.iter().map(|total| total.runs);
        let name = &group.check().name;
        // Listed cells have no common number of seeds.
        if results.plan.listed.is_some() {
            let cells = which_cells(results, group);
            return format!("The fault \"{name}\" happened in only some seeds{cells}.");
        }

        let (fewest, most) = runs.minmax().into_option().expect("a group has a total");
        let share = if fewest == most {
            count(fewest)
        } else {
            format!("{} to {}", count(fewest), count(most))
        };
        format!(
            "The fault \"{name}\" happened in {share} of {}{}.",
            counted(seeds, "seed"),
            which_cells(results, group)
        )
    });
    sentences.collect()
}

/// Returns a sentence that lists the unused parts that `allow` accepts; `None` without any.
pub(super) fn allowed_parts(results: &PlanResults) -> Option<String> {
    let totals = results.of_kind(CheckKind::Part);
    let allowed = totals.filter(|total| total.check.excuse.is_some());
    let allowed = allowed.map(|total| (total.check.part_kind(), &total.check.name));
    let by_kind = grouped(allowed.unique());
    let names = listed(
        by_kind
            .into_iter()
            .flat_map(|(kind, names)| match kind {
                Some(kind) if names.len() > NAMED_MAX => {
                    vec![format!("{} {}", count(names.len()), kind.noun())]
                }
                _ => names.into_iter().cloned().collect(),
            })
            .unique(),
    );
    (!names.is_empty()).then(|| format!("The check for unused parts is turned off for {names}."))
}

/// Describes a harm to clients with its highest value, and says how to fail on it.
fn warning(results: &PlanResults, group: &Group<'_>, metric: MetricId, cells: &str) -> String {
    let row = MAIN_METRICS.iter().find(|row| row.metric == metric);
    let (harm, warning) = row
        .and_then(|row| row.harm.zip(row.warning))
        .expect("only a harm with a warning can be uncovered");

    let harmed = group
        .totals
        .iter()
        .filter_map(|total| results.cell(total.cell?));
    let harmed = harmed.collect_vec();
    let values = harmed.iter().filter_map(|cell| cell.metric(metric).max());
    let highest = values.fold(0.0, f64::max);
    let is_count = metric.metric().unit == MetricUnit::Count;

    let is_one_run = matches!(harmed[..], [cell] if cell.runs == 1);
    let mut value = if is_count {
        counted(highest, warning.noun)
    } else {
        wording::measured(metric.into(), highest)
    };
    if harmed
        .iter()
        .any(|cell| cell.lower_bounds.contains(&metric))
    {
        value.insert_str(0, "at least ");
    } else if !is_one_run && highest != 1.0 {
        value.insert_str(0, "up to ");
    } else if is_one_run
        && metric == MetricId::RecordsFailed
        && let Some(offered) = harmed[0].metric(MetricId::RecordsOffered).max()
    {
        value = format!("{} of {}", count(highest), counted(offered, "record"));
    }

    let clause = warning.clause.replace("{}", &value);
    let trigger = harm.trigger.metric().name;
    let advice = match existing_limit(results, [metric, harm.trigger]) {
        Some(sentence) => sentence,
        None if is_count => format!("To fail on that, expect {trigger} == 0."),
        None => format!("To fail on that, expect a limit on {trigger}."),
    };
    format!("{clause}{cells}. {advice}")
}

/// Names an expectation that reads one of the `metrics` of a harm, but did not judge that harm; `None` without any.
fn existing_limit(results: &PlanResults, metrics: [MetricId; 2]) -> Option<String> {
    let limits = results.by_expectation().filter(|(expectation, _)| {
        let read = expectation.metrics();
        read.iter().any(|metric| metrics.contains(&metric.id))
    });
    let limits = limits.collect_vec();
    let is_untested = |total: &&CheckTotal| total.check.status == Status::NotTested;

    let (limit, problem) = match limits
        .iter()
        .find(|(_, totals)| totals.iter().any(is_untested))
    {
        Some((limit, _)) => (limit, "was not tested"),
        None => (&limits.first()?.0, "does not cover that"),
    };
    Some(format!(
        "The expectation \"{}\" {problem}.",
        limit.sentence()
    ))
}

/// Explains the cause of a failure, or names its suspect; empty without either.
fn why(check: &Check) -> String {
    let Some((cause, label)) = check.cause.zip(check.cause_label()) else {
        return check.explanation();
    };

    let mut text = match check.blamed_setting() {
        None if check.lost_every_copy() => format!(
            "Faults destroyed records on every replica, so no value of min.insync.replicas helps (cause: {label})."
        ),
        Some(setting) if setting == label => format!("{setting} allows that."),
        Some(setting) => format!("{setting} allows that (cause: {label})."),
        // The explanation below already says that the cause is unknown. If the user's rule is to blame, the label
        // names that rule instead, and the next arm prints it.
        None if cause == Cause::Unknown && label == cause.name() => String::new(),
        None if cause.is_known_bug() || check.allowed_by().is_none() && cause != Cause::Unknown => {
            format!("{label}.")
        }
        None => format!("The cause is {label}."),
    };
    text = joined(&text, " ", &check.explanation());
    if cause.is_known_bug() {
        text += &format!(" See {}.", isrlab_runner::page_of(cause));
    }
    text = joined(&text, " ", &wording::withdrawn_promise(check));
    if check.excuse == Some(Excuse::AllowedBySettings) {
        text += " --strict fails on such a loss.";
    } else if check.kind == CheckKind::AllowedLoss && check.outcome().is_failure() {
        text += " A test fails on such a loss.";
    }
    text
}

/// Returns the totals of a group whose results are shown. The table shows the other cells of a sweep.
fn quoted<'a>(results: &PlanResults, group: &Group<'a>) -> Vec<&'a CheckTotal> {
    if let Some(&whole_command) = group.totals.iter().find(|total| total.cell.is_none()) {
        vec![whole_command]
    } else if results.plan.axes.is_empty() {
        group.totals.clone()
    } else {
        vec![group.quoted()]
    }
}

/// Adds what a violation measured, or why a check was not tested. Profiles with the same evidence share a line.
pub(super) fn add_evidence(
    entry: &mut Entry,
    results: &PlanResults,
    group: &Group<'_>,
    runs: WhichRuns,
) {
    let label = match group.check().status {
        _ if group.check().kind.is_harm() && group.check().evidence.is_empty() => return,
        // Without a reason, the line only names the runs.
        Status::NotTested if wording::observed(group.check()).is_empty() => Label::When,
        Status::NotTested => Label::Why,
        _ => Label::Got,
    };

    let lines = quoted(results, group).into_iter().map(|total| {
        // After a sentence, "with seed 2" would read as a part of it.
        let which = runs(results, total);
        let needs_break = total.check.measurement.is_none() && which.starts_with(' ');
        let observed = wording::observed(&total.check);
        let line = if needs_break {
            format!("{};{which}", observed.trim_end_matches('.'))
        } else {
            observed + &which
        };
        let line = line.trim_start_matches([' ', ';']).to_owned();
        (line, &total.profile)
    });
    let mut by_line = grouped(lines);

    // The worst run must be among the lines that are shown.
    let worst = &group.quoted().profile;
    let position = by_line
        .iter()
        .position(|(_, profiles)| profiles.contains(&worst));
    if let Some(position) = position.filter(|&position| position >= QUOTED_MAX) {
        by_line.swap(position, QUOTED_MAX - 1);
    }

    for (line, profiles) in by_line.iter().take(QUOTED_MAX) {
        if by_line.len() == 1 || line.is_empty() {
            entry.add(label, line);
        } else {
            entry.add(label, format!("{}: {line}", listed(profiles)));
        }
    }
    if by_line.len() > QUOTED_MAX {
        let more = count(by_line.len() - QUOTED_MAX);
        entry.add(label, format!("checks.csv has {more} more"));
    }
}

/// The [`WhichRuns`] of a search, whose entries name their runs in a line of their own.
pub(super) fn no_runs(_: &PlanResults, _: &CheckTotal) -> String {
    String::new()
}

/// The [`WhichRuns`] of a replay or a sweep: the combination, the seed, and the number of seeds with that result.
pub(super) fn simulated_runs(results: &PlanResults, total: &CheckTotal) -> String {
    let plan = &results.plan;
    let seeds = match total.cell {
        Some(cell) if plan.listed.is_some() => plan.seed_count(cell),
        _ => results.seeds_judged().count,
    };
    let is_failure = total.outcome.is_failure();
    // If no seed tested a check, the reason is not about one of them.
    let is_about_seed =
        seeds > 1 && (total.check.status != Status::NotTested || total.runs < seeds);

    let mut names = Vec::new();
    if !total.settings.is_empty() {
        if plan.profiles.len() > 1 {
            names.push(total.profile.clone());
        }
        names.push(total.settings.clone());
    }
    let seed = total.seed.filter(|_| is_about_seed);
    names.extend(seed.map(|seed| format!("seed {seed}")));

    let mut text = String::new();
    if !names.is_empty() {
        text += &format!(" with {}", listed(names));
    }
    if seed.is_some() {
        let mut share = format!("{} of {} seeds", count(total.runs), count(seeds));
        if plan.find().is_some() {
            share += " at that value";
        }
        text += &if is_failure && results.shown_runs().is_some() {
            ", the first that failed".to_owned()
        } else if is_failure {
            format!("; {share} failed")
        } else {
            format!("; in {share}")
        };
    }
    text
}

/// Returns the command that shows a failure in a saved scenario. Some failures fail a replay only if their property is
/// `required`, or only in a test.
pub(super) fn replay_of_file(path: &Path, required: Option<&str>, needs_test: bool) -> String {
    let option = match required {
        Some(property) => format!(" --require {}", isrlab_runner::quoted(property)),
        None if needs_test => " --strict".to_owned(),
        None => String::new(),
    };
    let file = isrlab_runner::quoted_path(&path.to_string_lossy());
    format!("isrlab replay {file}{option} --verbose")
}
