//! The document of `isrlab worst`: the ranking of the faults, and the checks of all their runs.

use std::collections::BTreeSet;
use std::path::Path;

use isrlab_runner::folder::Folder;
use isrlab_runner::worst::{Cases, FaultId, Kind, SLOW_DISK_EXTRA};
use isrlab_runner::{
    CheckId, CheckKind, CheckTotal, Excuse, Fact, Outcome, Plan, PlanResults, Ranking, Tally,
};
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};
use maud::html;
use serde_json::{Value, json};

use super::checks::{self, Problem};
use super::{baseline, problems};
use crate::document::{
    Block, Document, Entry, Mark, Section, TableBuilder, TableCell, play_command,
};
use crate::explanation::Label;
use crate::figure::Figure;
use crate::group::grouped;
use crate::human::{self, count, counted, joined, listed, plural};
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

    let blocks = chain!(
        [table(results, ranking)],
        legend(ranking).map(Block::note),
        figures.first().map(Block::from)
    );
    let mut sections = vec![
        Section::new("ranking", "The worst faults", blocks).without_title_in_text(),
        Section::new("watch", "Watch a fault", saved_files(plan, ranking, folder))
            .without_title_in_text(),
    ];
    if plan.baseline().is_some() {
        let details = sections.into_iter().map(Section::verbose);
        sections = chain!([baseline::section(results, ranking)], details).collect();
    }
    sections.extend([
        super::further_figures(figures),
        checks::section(results, &problems),
        super::reproduce(results, &super::same_bytes()),
    ]);

    let scope = scope(plan, ranking, &cases);
    let mut document = super::document(results, &problems, scope, sections, folder);
    document
        .caveats
        .splice(..0, caveats(results, ranking, &cases));
    let rows = ranking.rows.iter().flatten();
    document.data["ranking"] = rows.map(|tally| tally_json(plan, ranking, tally)).collect();
    document.data["harmless"] = ranking.harmless.iter().map(|fault| fault.name()).collect();

    let mut entries = problems
        .iter()
        .map(|problem| entry(results, ranking, problem, folder))
        .collect_vec();
    entries.sort_by_key(|entry| entry.mark != Mark::Warning);
    if let Some(old) = plan.baseline() {
        document.summary = baseline::changed(plan, old);
        document.data["baseline"] = baseline::json(plan, old, ranking);
        let held = results
            .of_kind(CheckKind::Baseline)
            .filter(|total| total.outcome == Outcome::Passed);
        document
            .checks
            .extend(held.map(|total| Entry::new(Mark::Ok, &total.check.name)));

        let failed = results
            .of_kind(CheckKind::Baseline)
            .filter(|total| total.outcome.is_failure());
        if let Some(verdict) = &mut document.verdict {
            let clauses = failed.map(|total| against_baseline(ranking, total));
            let mut all = chain!([verdict.reason.clone()], clauses).filter(|part| !part.is_empty());
            verdict.reason = all.join("; ");
        }
    }
    document.checks.extend(entries);
    document
}

/// States a failed comparison with the baseline as a clause.
fn against_baseline(ranking: &Ranking, total: &CheckTotal) -> String {
    if total.check.is(Fact::KeepsDurability) {
        return "the change gives up durability".to_owned();
    }
    let faults = plural(baseline::worse_faults(ranking), "fault does", "faults do");
    format!("{faults} more harm than in the baseline")
}

/// Counts the single faults and the pairs among `faults`, as in `22 faults and 9 pairs`. `length` follows the first.
fn counted_faults(faults: impl Iterator<Item = FaultId>, length: &str) -> String {
    let (pairs, singles): (Vec<_>, Vec<_>) =
        faults.unique().partition(|fault| fault.second.is_some());
    let singles =
        (!singles.is_empty() || pairs.is_empty()).then(|| counted(singles.len(), "fault") + length);
    listed(chain!(
        singles,
        (!pairs.is_empty()).then(|| counted(pairs.len(), "pair"))
    ))
}

/// Says what ran, such as `kafka-4.4, 9 faults of 60 s, 180 runs`.
fn scope(plan: &Plan, ranking: &Ranking, cases: &Cases) -> String {
    let mut text = super::profiles(plan) + &super::changes(plan);
    if !plan.axes.is_empty() {
        text += &format!(", {}", counted(ranking.rows.len(), "combination"));
    }
    let length = match plan.axes.iter().any(|axis| axis.key() == "fuzz.length.max") {
        true => String::new(),
        false => format!(" of {}", human::length(cases.length)),
    };
    let faults = counted_faults(ranking.tallies.keys().map(|&(fault, _)| fault), &length);
    let runs: u64 = ranking.tallies.values().map(|tally| tally.runs).sum();
    text += &format!(", {faults}, {}", counted(runs, "run"));
    if plan.baseline().is_some() {
        text += &format!(
            " and {} in the baseline",
            count(ranking.runs.len() as u64 - runs)
        );
    }
    text
}

/// Gives a text `✗` if a run of the `tallies` failed a check, and `*` if one depends on something that is not simulated.
fn marked(mut text: String, tallies: &[Tally]) -> TableCell {
    if tallies.iter().any(|tally| tally.lacks_simulation) {
        text += " *";
    }
    let has_failed = tallies.iter().any(Tally::has_failed);
    TableCell {
        mark: has_failed.then_some(Mark::Failed),
        ..text.into()
    }
}

/// Lays out the rows. Profiles stand side by side, unless each row is a combination.
fn table(results: &PlanResults, ranking: &Ranking) -> Block {
    let plan = &results.plan;
    let mut table = TableBuilder::new("The worst faults", &ranking.rows);
    let fault = |row: &[Tally]| marked(row[0].worst.fault.clause(), row);
    if plan.axes.is_empty() {
        table.text("fault", |row| fault(row));
    } else {
        let keys = plan.axes.iter().map(|axis| axis.key());
        let profile = (plan.profiles.len() > 1).then_some("profile");
        table.text(&chain!(profile, keys).join(", "), |row| {
            values(results, row[0].worst.cell)
        });
    }

    if plan.axes.is_empty() && plan.profiles.len() > 1 {
        for (combination, profile) in plan.profiles.iter().enumerate() {
            table.text(profile.name(), |row| {
                let own = row
                    .iter()
                    .find(|tally| plan.combination_of(tally.worst.cell) == combination);
                own.map_or("not tried".into(), |tally| TableCell {
                    mark: tally.has_failed().then_some(Mark::Failed),
                    ..ranking::harm(ranking, tally).into()
                })
            });
        }
    } else {
        for (index, column) in ranking.columns.iter().enumerate() {
            // In most clusters every broker returns.
            let mut readings = ranking.rows.iter().filter_map(|row| row[0].values[index]);
            let is_rare = column.metric == MetricId::BrokersNotBack && column.limits.is_empty();
            if is_rare && readings.all(|reading| reading.value == 0.0) {
                continue;
            }
            table.number(&ranking::title(column), |row| {
                let reading = row[0].values[index];
                let text =
                    reading.map_or("–".to_owned(), |reading| ranking::value(column, reading));
                TableCell {
                    value: reading.map(|reading| reading.value),
                    ..text.into()
                }
            });
        }
    }

    if !plan.axes.is_empty() {
        table.text("worst fault", |row| fault(row).text);
    }
    table.text("worst target", |row| {
        per_profile(plan, row, |tally| ranking::targets(plan, tally.worst.cell))
    });
    table.text("why", |row| {
        per_profile(plan, row, |tally| ranking::why(plan, ranking, &tally.worst))
    });
    table.table.has_notes = true;
    table.build()
}

/// Returns a text of each tally of a row. It names the profiles unless all have the same.
fn per_profile(plan: &Plan, row: &[Tally], text_of: impl Fn(&Tally) -> String) -> String {
    let texts = row
        .iter()
        .map(|tally| (text_of(tally), plan.profile(tally.worst.cell).name()));
    let texts = grouped(texts.filter(|(text, _)| !text.is_empty()));
    let mut texts = texts
        .iter()
        .map(|(text, profiles)| match profiles.len() == row.len() {
            true => text.clone(),
            false => format!("{}: {text}", listed(profiles)),
        });
    texts.join(". ")
}

/// Returns the sentences below the table: the faults without a row, and the meaning of its marks.
fn legend(ranking: &Ranking) -> impl Iterator<Item = String> {
    let by_role = grouped(ranking.harmless.iter().map(|fault| fault.first));
    let mut harmless = by_role.iter().map(|(role, kinds)| {
        let predicates = kinds.iter().map(|kind| kind.predicate(*role)).collect_vec();
        let (last, rest) = predicates.split_last().expect("a group has an item");
        format!(
            "{} {}",
            role.subject(),
            joined(&rest.join(", "), " or ", last)
        )
    });
    let harmless = (!by_role.is_empty()).then(|| format!("No harm: {}.", harmless.join("; ")));

    let tallies = || ranking.rows.iter().flatten();
    let pair_rows = ranking
        .rows
        .iter()
        .filter(|row| row[0].worst.fault.second.is_some())
        .count();
    let pairs = (ranking.harmful_pairs > pair_rows).then(|| {
        let more = plural(
            ranking.harmful_pairs - pair_rows,
            "more pair does",
            "more pairs do",
        );
        format!("{more} more harm than either fault alone; worst.csv has all runs.")
    });
    let mut readings = tallies().flat_map(|tally| tally.values.iter().flatten());
    let unpromised = readings.any(|reading| reading.is_unpromised);
    let unpromised =
        unpromised.then(|| "! marks a loss that Kafka does not promise to prevent.".to_owned());
    let missing = tallies().any(|tally| tally.lacks_simulation);
    let missing = missing.then(|| {
        "* depends on something that is not simulated, so real Kafka could do worse.".to_owned()
    });
    chain!(harmless, pairs, unpromised, missing)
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
    let shown = ranking.rows.iter().flatten().map(|tally| &tally.worst);
    let worst = shown.min_by(|one, other| one.by_rank(other));
    let Some((folder, worst)) = folder.zip(worst.and_then(|run| ranking.files.get(&run.id())))
    else {
        return Vec::new();
    };

    let saved = ranking
        .files
        .iter()
        .map(|(id, name)| (&ranking.runs[id], name));
    let list = html! {
        ul {
            @for (run, name) in saved.sorted_by(|(one, _), (other, _)| one.by_rank(other)) {
                li {
                    a href=(name) { (name) } ": "
                    (joined(&ranking::combination(plan, run.cell), ", ", &ranking::run_clause(plan, run)))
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
    let has_pairs = cases.all.iter().any(|case| case.id().second.is_some());
    let cells = ranking.runs.keys().map(|&(cell, _)| cell).dedup();
    let starts: BTreeSet<_> = cells.map(|cell| results.plan.case(cell).start).collect();
    let starts = listed(starts.into_iter().map(human::length));
    let details = chain!(
        (!starts.is_empty()).then(|| format!("faults begin at {starts}")),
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
        ["in most runs, producers that name no partition write to all in turn".to_owned()],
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
    if let Some((topic, gap)) = cases.record_gaps().max_by_key(|&(_, gap)| gap)
        && gap > cases.length / THIN_LOAD_DIVISOR
    {
        sentences.push(format!(
            "A leader of {topic} gets a record only every {}, so its outages can be that much longer. Raise its rate to see them.",
            human::length(gap)
        ));
    }

    if !results.not_validated.is_empty() {
        let parts = results.not_validated.iter().join(", ");
        sentences.push(format!("Not validated against real Kafka: {parts}."));
    }
    sentences.extend(super::assumed_elr(results));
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
    let add_repeat = |entry: &mut Entry, run| {
        if let Some((folder, name)) = folder.zip(ranking.files.get(&run)) {
            entry.add(
                Label::Repeat,
                replay_command(plan, total, &folder.file(name)),
            );
            entry.command_on_page = Some(replay_command(plan, total, name.as_ref()));
        }
    };
    if total.check.kind == CheckKind::Baseline && total.outcome.is_failure() {
        let mut entry = Entry::new(Mark::Failed, against_baseline(ranking, total));
        match baseline::regressions(ranking).first() {
            Some((_, worst)) if total.check.is(Fact::NoMoreHarm) => {
                entry.add(
                    Label::When,
                    ranking::run_clause(plan, &ranking.runs[&worst.worst]),
                );
                add_repeat(&mut entry, worst.worst);
            }
            _ => entry.add(Label::Why, &total.check.evidence),
        }
        return entry;
    }
    if total.check.excuse == Some(Excuse::AsInBaseline) {
        let mut entry = problems::explained(results, problem);
        entry.lines.clear();
        return entry;
    }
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
    if let Some(run) = ranking.run_of(total).filter(|_| !total.fault.is_empty()) {
        let combination = ranking::combination(plan, run.cell);
        let mut when = joined(&combination, ": ", &ranking::run_clause(plan, run));
        let failed = failed_faults(plan, ranking, total);
        if failed.len() > 1 {
            let verb = if total.check.kind.is_users() {
                "break this limit"
            } else {
                "violate this guarantee"
            };
            when += &format!("; {} {verb}", counted_faults(failed.into_iter(), ""));
        }
        entry.add(Label::When, when);
        let failure = (total.check.id.clone(), total.check.cause);
        let new = ranking
            .newly_failed
            .iter()
            .filter(|(_, new, _)| *new == failure);
        if let Some((.., fault)) = new.min_by_key(|(.., fault)| *fault != run.fault) {
            entry.add(
                Label::When,
                format!("It does not fail in the baseline when {}.", fault.clause()),
            );
        }
        add_repeat(&mut entry, run.id());
    }
    entry.add(
        Label::Try,
        advice_on_kinds(plan, ranking, total).unwrap_or_default(),
    );
    entry
}

/// Returns the faults with which a run failed the check of a total, in the combination of that total.
fn failed_faults(plan: &Plan, ranking: &Ranking, total: &CheckTotal) -> BTreeSet<FaultId> {
    let own = total.cell.map(|cell| plan.combination_of(cell));
    let tallies = ranking.tallies.iter();
    let failed = tallies.filter(|((_, combination), tally)| {
        Some(*combination) == own && tally.has_failed_like(&total.check)
    });
    failed.map(|(&(fault, _), _)| fault).collect()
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

    let failed = failed_faults(plan, ranking, total)
        .into_iter()
        .filter(|fault| fault.second.is_none());
    let failed: BTreeSet<Kind> = failed.map(|fault| fault.first.1).collect();
    let cases = plan.cases(0).ok()?;
    let met = cases.kinds.iter().filter(|kind| !failed.contains(kind));

    let mut text = match met.map(|kind| kind.name()).join(",") {
        names if names.is_empty() || failed.is_empty() => {
            "fuzz.kinds or fuzz.targets, to choose the faults that this limit is for.".to_owned()
        }
        names => format!(
            "--set fuzz.kinds={names}, if this limit is only for those faults. Each of them alone met it."
        ),
    };
    if failed.contains(&Kind::CutFromClients) {
        text += " No cluster meets a limit on outages under cut-from-clients.";
    }
    Some(text)
}

/// Returns a tally of the table for `--format json`. Its values have the names of their columns in `worst.csv`.
fn tally_json(plan: &Plan, ranking: &Ranking, tally: &Tally) -> Value {
    let run = &tally.worst;
    let readings = || ranking.columns.iter().zip(&tally.values);
    let lower_bounds =
        readings().filter(|(_, reading)| reading.is_some_and(|own| own.is_lower_bound));
    let mut row = json!({
        "fault": run.fault.name(),
        "description": run.fault.clause(),
        "profile": plan.profile(run.cell).name(),
        "settings": plan.settings(run.cell),
        "runs": tally.runs,
        "has_failed": tally.has_failed(),
        "lower_bounds": lower_bounds.map(|(column, _)| column.name()).collect_vec(),
        "is_loss_unpromised": tally.values.iter().flatten().any(|reading| reading.is_unpromised),
        "lacks_simulation": tally.lacks_simulation,
        "targets": plan.case(run.cell).targets().join(";"),
        "cell": run.cell,
        "seed": run.seed,
        "why": ranking::why(plan, ranking, run),
        "wait": ranking.reasons.get(&run.id()).map(|reason| &reason.wait),
        "file": ranking.files.get(&run.id()),
    });
    for (column, reading) in readings() {
        row[column.name()] = json!(reading.map(|reading| reading.value));
    }
    row
}
