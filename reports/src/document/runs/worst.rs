//! The document of `isrlab worst`: the ranking of the faults, and the checks of all their runs.

use std::collections::BTreeSet;
use std::path::Path;

use isrlab_runner::folder::Folder;
use isrlab_runner::worst::{Cases, Kind, SLOW_DISK_EXTRA};
use isrlab_runner::{
    CheckId, CheckKind, CheckTotal, Excuse, Plan, PlanResults, RankedRun, Ranking, RankingRow,
};
use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::Component;
use itertools::{Itertools, chain};
use maud::html;
use serde_json::{Value, json};

use super::checks::{self, Problem};
use super::problems;
use crate::document::{
    Block, Document, Entry, Mark, Section, TableBuilder, TableCell, play_command,
};
use crate::explanation::Label;
use crate::figure::Figure;
use crate::group::grouped;
use crate::human::{self, count, counted, listed};
use crate::ranking;

/// A load is thin if a leader waits for more than the length of a fault, divided by this, for its next record.
const THIN_LOAD_DIVISOR: u64 = 10;

/// Builds the document of `isrlab worst`.
pub fn worst(
    results: &PlanResults,
    ranking: &Ranking,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let plan = &results.plan;
    let cases = plan.cases(0).expect("the plan was checked");
    let problems = checks::problems(results);

    let (unpromised, promised): (Vec<_>, Vec<_>) = ranking
        .rows
        .iter()
        .partition(|row| plan.axes.is_empty() && row.worst.run.is_unpromised());
    let lines = |rows: &[&'_ RankingRow], is_unpromised| {
        let shown = rows.iter().map(|row| Line::of(plan, ranking, row));
        chain!(shown, harmless_pairs(plan, ranking, is_unpromised)).collect_vec()
    };
    let main = table(results, &cases, lines(&promised, false));
    let sections = vec![
        Section::new("ranking", "The worst faults", [main]).without_title_in_text(),
        Section::new(
            "unpromised",
            "Losses that Kafka does not promise to prevent",
            [table(results, &cases, lines(&unpromised, true))],
        )
        .with_title_in_text(),
        Section::new("watch", "Watch a fault", saved_files(plan, ranking, folder))
            .without_title_in_text(),
        super::further_figures(figures),
        checks::section(results, &problems),
        super::reproduce(results, &super::same_bytes()),
    ];

    let scope = scope(plan, ranking, &cases);
    let mut document = super::document(results, &problems, scope, sections, folder);
    document.figure = figures.first().map(Block::from);
    document
        .caveats
        .splice(..0, caveats(results, ranking, &cases));
    document.data["ranking"] = ranking
        .rows
        .iter()
        .map(|row| row_json(plan, ranking, row))
        .collect();

    let mut entries = problems
        .iter()
        .map(|problem| entry(results, ranking, problem, folder))
        .collect_vec();
    entries.sort_by_key(|entry| entry.mark != Mark::Warning);
    document.checks.extend(entries);
    document
}

/// Says what ran, such as `kafka-4.4, 31 faults of 60 s, 3 seeds each`.
fn scope(plan: &Plan, ranking: &Ranking, cases: &Cases) -> String {
    let most = |is_pair: bool| {
        let runs = ranking.runs.values().flatten();
        most_cases(
            plan,
            runs.filter(|run| plan.case(run.cell).pair.is_some() == is_pair),
        )
    };

    let mut text = super::profiles(plan) + &super::changed_bugs(plan);
    if !plan.axes.is_empty() {
        text += &format!(", {}", counted(ranking.runs.len(), "combination"));
    }
    text += &format!(
        ", {} of {}",
        counted(most(false), "fault"),
        human::length(cases.length)
    );
    if most(true) > 0 {
        text += &format!(" and {}", counted(most(true), "pair"));
    }
    format!("{text}, {}", ranking::seeds(plan))
}

/// One line of a table.
#[derive(Default)]
struct Line {
    label: TableCell,
    /// The highest values under each profile that has its faults.
    runs: Vec<RankedRun>,
    why: String,
}

impl Line {
    fn of(plan: &Plan, ranking: &Ranking, row: &RankingRow) -> Self {
        let runs = row
            .runs()
            .iter()
            .map(|shown| shown.highest.clone())
            .collect_vec();
        let reasons = row.runs().iter().map(|shown| {
            (
                ranking::why_in_row(plan, ranking, row, shown),
                plan.profile(shown.run.cell).name(),
            )
        });
        let reasons = grouped(reasons.filter(|(why, _)| !why.is_empty()));
        let mut reasons = reasons.iter().map(|(why, profiles)| {
            if profiles.len() == runs.len() {
                why.clone()
            } else {
                format!("{}: {why}", listed(profiles))
            }
        });

        Line {
            label: marked(ranking::label(plan, row), runs.iter()),
            why: reasons.join("; "),
            runs,
        }
    }
}

/// Gives a label `✗` if one of its `runs` failed a check, and `*` if one depends on something that is not simulated.
fn marked<'a>(
    mut label: String,
    mut runs: impl Iterator<Item = &'a RankedRun> + Clone,
) -> TableCell {
    if runs.clone().any(|run| !run.not_simulated.is_empty()) {
        label += " *";
    }
    TableCell {
        mark: runs
            .any(|run| !run.failed.is_empty())
            .then_some(Mark::Failed),
        ..label.into()
    }
}

/// Counts the pairs that no row has, because they add no harm: those with an unpromised loss, or else all the others.
fn harmless_pairs(plan: &Plan, ranking: &Ranking, is_unpromised: bool) -> Option<Line> {
    let runs = ranking.runs.values().flatten();
    let harmful = runs.clone().filter(|run| run.adds_harm);
    let harmful: BTreeSet<_> = harmful.map(|run| run.cell).collect();
    let own = runs.filter(|run| run.is_unpromised() == is_unpromised);
    let pairs = most_cases(plan, own.filter(|run| !harmful.contains(&run.cell)));
    (plan.axes.is_empty() && pairs > 0).then(|| Line {
        label: counted(pairs, "pair").into(),
        why: "no worse than one fault".to_owned(),
        ..Line::default()
    })
}

/// Counts the cases of some runs. The combinations can have different clusters, so this gives the most of any.
fn most_cases<'a>(plan: &Plan, runs: impl Iterator<Item = &'a RankedRun>) -> usize {
    let cells = runs.map(|run| run.cell).unique();
    let counts = cells.counts_by(|cell| plan.combination_of(cell));
    counts.into_values().max().unwrap_or(0)
}

/// Lays out `lines`. Profiles stand side by side, unless each line is a combination.
fn table(results: &PlanResults, cases: &Cases, lines: Vec<Line>) -> Block {
    let plan = &results.plan;
    let mut table = TableBuilder::new("The worst faults", lines);
    if plan.axes.is_empty() {
        table.text("fault", |line| line.label.clone());
    } else {
        let keys = plan.axes.iter().map(|axis| axis.key());
        let profile = (plan.profiles.len() > 1).then_some("profile");
        table.text(&chain!(profile, keys).join(", "), |line| {
            values(results, line.runs[0].cell)
        });
        table.text("worst fault", |line| line.label.text.clone());
    }

    if plan.axes.is_empty() && plan.profiles.len() > 1 {
        for profile in &plan.profiles {
            table.number(profile.name(), |line| {
                let own = line
                    .runs
                    .iter()
                    .find(|run| plan.profile(run.cell).name() == profile.name());
                own.map_or(TableCell::default(), |run| TableCell {
                    value: Some(run.damage.outage_ms),
                    ..ranking::harm(run).into()
                })
            });
        }
        table.table.numbers_heading = "longest outage, and records".to_owned();
    } else {
        let mut column = |title, cell: fn(&RankedRun) -> TableCell| {
            table.number(title, |line| {
                line.runs.first().map(cell).unwrap_or_default()
            });
        };
        column("longest outage", |run| time(run.damage.outage_ms, run));
        if Component::Consumers.is_in(&cases.spec) {
            column("reader's stall", |run| time(run.damage.stall_ms, run));
        }
        column("records failed", |run| TableCell::count(run.damage.failed));
        column("records lost", |run| TableCell::count(run.damage.lost));
    }
    table.text("why", |line| line.why.clone()).build()
}

fn time(ms: f64, run: &RankedRun) -> TableCell {
    TableCell::number(Some(ms), |ms| ranking::time(ms, run.is_open))
}

/// Lists the profile and the values of a cell's combination, with the mark of its checks.
fn values(results: &PlanResults, cell: usize) -> TableCell {
    let plan = &results.plan;
    let profile = (plan.profiles.len() > 1).then(|| plan.profile(cell).name());
    let values = plan.point(cell).into_iter().map(|(axis, value)| {
        if plan.affects(axis, plan.profile(cell)) {
            axis.values()[value].text()
        } else {
            "any"
        }
    });

    // Without a test, a `✓` would praise any value.
    let outcome = results.cell(cell).map(|result| result.outcome);
    let outcome = outcome.filter(|outcome| plan.strictness().is_test() || outcome.is_failure());
    TableCell {
        mark: outcome.map(Mark::from),
        ..chain!(profile, values).join(", ").into()
    }
}

/// Names the scenario of the worst run in the terminal, and lists all saved ones on the page.
fn saved_files(plan: &Plan, ranking: &Ranking, folder: Option<&Folder>) -> Vec<Block> {
    let shown = ranking.rows.iter().map(|row| &row.worst.run);
    // That is the top row. With varied keys, it is the last one.
    let worst = shown.min_by(|one, other| {
        let is_apart = |run: &RankedRun| plan.axes.is_empty() && run.is_unpromised();
        is_apart(one).cmp(&is_apart(other)).then(one.by_rank(other))
    });
    let worst = worst.and_then(|run| ranking.files.get(&(run.cell, run.seed)));
    let Some((folder, worst)) = folder.zip(worst) else {
        return Vec::new();
    };

    let runs = ranking.runs.values().flatten();
    let saved = runs.filter_map(|run| Some((run, ranking.files.get(&(run.cell, run.seed))?)));
    let list = html! {
        ul {
            @for (run, name) in saved.sorted_by(|(one, _), (other, _)| one.by_rank(other)) {
                li {
                    a href=(name) { (name) } ": "
                    (human::joined(&ranking::combination(plan, run.cell), ", ", &ranking::clause(plan, run.cell)))
                    " (" (plan.case(run.cell).targets().join("; ")) ")"
                }
            }
        }
    };
    vec![
        Block::terminal_only(format!(
            "To watch the worst: {}\n",
            play_command(&folder.file(worst))
        )),
        Block::on_page([Block::command(
            "The worst, from this folder:",
            &play_command(worst.as_ref()),
        )]),
        Block::page_only(list),
    ]
}

/// Says what the faults were, and what they left untested.
fn caveats(results: &PlanResults, ranking: &Ranking, cases: &Cases) -> Vec<String> {
    let has = |kind| cases.kinds.contains(&kind);
    let has_pairs = cases.all.iter().any(|case| case.pair.is_some());
    let details = chain!(
        has_pairs.then(|| format!(
            "the second fault of a pair lasts {}",
            human::length(cases.second_length())
        )),
        has(Kind::SlowDisk).then(|| format!(
            "a slow disk takes {} longer",
            human::length(SLOW_DISK_EXTRA)
        )),
        has(Kind::PowerLoss)
            .then(|| "a power loss drops up to 30 s of unflushed records".to_owned()),
        ["each producer writes to all partitions in turn".to_owned()],
    );
    let mut sentences = vec![
        details
            .map(|clause| human::capitalized(&clause) + ".")
            .join(" "),
    ];

    if !cases.other_kinds.is_empty() {
        let names = listed(cases.other_kinds.iter().map(|kind| kind.name()));
        sentences.push(format!(
            "Not tried: {names} of fuzz.kinds, which only isrlab fuzz has."
        ));
    }
    sentences.extend(super::replaced_faults(results));
    if let Some((topic, gap)) = cases.slowest_topic()
        && gap > cases.length / THIN_LOAD_DIVISOR
    {
        sentences.push(format!(
            "A leader of {topic} gets a record only every {}, so its outages can be that much longer. Raise its rate to see them.",
            human::length(gap)
        ));
    }

    let missing = results
        .of_kind(CheckKind::NotSimulated)
        .map(|total| &total.check);
    for check in missing.unique_by(|check| &check.name) {
        sentences.push(format!(
            "* Not simulated: {}. {}",
            check.name, check.evidence
        ));
    }
    if ranking.rows.is_empty() && results.is_complete() {
        sentences.push("No fault delayed, failed or lost a record.".to_owned());
    }
    if !results.not_validated.is_empty() {
        let parts = results.not_validated.iter().join(", ");
        sentences.push(format!("Not validated against real Kafka: {parts}."));
    }
    sentences
}

/// Builds the entry of a check that did not pass, with its worst fault and the command that repeats that.
fn entry(
    results: &PlanResults,
    ranking: &Ranking,
    problem: &Problem<'_>,
    folder: Option<&Folder>,
) -> Entry {
    let plan = &results.plan;
    let total = problem.main.quoted();
    // The table already has the runs and the cause of such a loss.
    if matches!(
        total.check.excuse,
        Some(Excuse::AllowedBySettings | Excuse::Unavoidable)
    ) {
        let mut entry = problems::explained(results, problem);
        entry.lines.clear();
        let why = match total.check.allowed_by() {
            Some(setting) => {
                format!("With {setting}, Kafka does not promise to survive these faults")
            }
            None => "Kafka survives unclean shutdowns of at most min.insync.replicas - 1 replicas"
                .to_owned(),
        };
        let cause = total.check.cause_label().unwrap_or_default();
        entry.add(Label::Why, format!("{why} (cause: {cause})."));
        return entry;
    }

    let mut entry = problems::entry(results, problem, problems::no_runs);
    entry.lines.retain(|(label, _)| *label != Label::Repeat);
    let remedies = entry
        .lines
        .iter_mut()
        .filter(|(label, _)| *label == Label::Try);
    for (_, text) in remedies.filter(|_| total.outcome.is_failure()) {
        *text +=
            ". Only this fault was repeated; run the command with that change to test the others.";
    }
    if let Some((cell, seed)) = total
        .cell
        .zip(total.seed)
        .filter(|_| !total.fault.is_empty())
    {
        let runs: u64 = problem.main.totals.iter().map(|total| total.runs).sum();
        let mut when = human::joined(
            &ranking::combination(plan, cell),
            ": ",
            &ranking::clause(plan, cell),
        );
        if runs > 1 {
            when += &format!(" (the worst of {} such runs)", count(runs));
        }
        entry.add(Label::When, when);

        if let Some((folder, name)) = folder.zip(ranking.files.get(&(cell, seed))) {
            entry.add(
                Label::Repeat,
                replay_command(plan, total, &folder.file(name)),
            );
            entry.command_on_page = Some(replay_command(plan, total, name.as_ref()));
        }
    }
    entry.add(
        Label::Try,
        advice_on_kinds(plan, ranking, total).unwrap_or_default(),
    );
    entry
}

/// Returns the command that shows a failed check in the saved scenario at `path`.
pub fn replay_command(plan: &Plan, total: &CheckTotal, path: &Path) -> String {
    let check = &total.check;
    let required = plan.gate.demands(check).then_some(check.name.as_str());
    problems::replay_of_file(path, required, check.kind == CheckKind::AllowedLoss)
}

/// Points a failed limit to `fuzz.kinds`, with the kinds of which every single fault met it.
fn advice_on_kinds(plan: &Plan, ranking: &Ranking, total: &CheckTotal) -> Option<String> {
    let metrics = match total.check.id {
        CheckId::Expectation(index) => plan.scenario.expectations()[index].metrics(),
        CheckId::Invariant(_) => Vec::new(),
        _ => return None,
    };
    // Safe settings lose no records, so leaving out faults would only hide a loss.
    let is_about_losses = matches!(metrics[..], [metric] if metric.id == MetricId::RecordsLost);
    if !total.outcome.is_failure() || is_about_losses {
        return None;
    }

    let failed = ranking
        .runs
        .values()
        .flatten()
        .filter(|run| run.failed.contains(&total.check.id));
    let failed = failed
        .map(|run| plan.case(run.cell))
        .filter(|case| case.pair.is_none());
    let failed: BTreeSet<Kind> = failed.map(|case| case.first().1).collect();
    let cases = plan.cases(0).ok()?;
    let kinds = cases.kinds.iter().map(|kind| kind.fault_kind()).dedup();
    let met = kinds.filter(|&kind| failed.iter().all(|other| other.fault_kind() != kind));

    let mut text = match met.map(|kind| kind.name()).join(",") {
        names if names.is_empty() || failed.is_empty() => {
            "fuzz.kinds, to choose the faults that this limit is for.".to_owned()
        }
        names => format!(
            "--set fuzz.kinds={names}, if this limit is only for those faults. Each of them alone met it."
        ),
    };
    if failed.contains(&Kind::CutFromClients) {
        text += " No cluster meets a limit on outages under a cut from its clients, which is of the kind partition.";
    }
    Some(text)
}

/// Returns a row of the table for `--format json`.
fn row_json(plan: &Plan, ranking: &Ranking, row: &RankingRow) -> Value {
    let runs = row.runs().iter().map(|shown| {
        let run = &shown.highest;
        json!({
            "fault": plan.case(run.cell).name(),
            "profile": plan.profile(run.cell).name(),
            "settings": plan.settings(run.cell),
            "seed": run.seed,
            "records_lost": run.damage.lost as u64,
            "records_failed": run.damage.failed as u64,
            "unavailable_ms_max": run.damage.outage_ms,
            "consumer_gap_ms_max": run.damage.stall_ms,
            "is_lower_bound": run.is_open,
            "why": ranking::why(plan, shown),
            "not_simulated": run.not_simulated,
            "file": ranking.files.get(&(run.cell, run.seed)),
        })
    });
    json!({
        "description": ranking::label(plan, row),
        "faults": row.cells.iter().map(|&cell| plan.case(cell).name()).unique().collect_vec(),
        "is_rest": row.is_rest,
        "is_promised": !row.worst.run.is_unpromised(),
        "runs": runs.collect_vec(),
    })
}
