//! The document of runs on real brokers, with the simulation beside the results.
//!
//! `isrlab reproduce` can repeat a scenario several times. The first run with the worst outcome is compared with
//! simulations. Each [`PredictionRow`] of that comparison has one real value, and the range of the simulated ones.

use isrlab_reports::document::{Block, Document, ExternalRuns, Section, TableBuilder};
use isrlab_reports::figure::Figure;
use isrlab_reports::human;
use isrlab_runner::folder::{Folder, RUN_PREFIX};
use isrlab_runner::{CheckTotal, MAIN_METRICS, Outcome, PlanResults, Statistic};
use isrlab_sim::history::PartitionViolation;
use itertools::{Itertools, chain};
use serde::Serialize;

use crate::compare::PredictionRow;

const REPEATABILITY: &str =
    "The scenario's text describes the simulation. Real runs differ from it, and from each other.";

/// The rows that fit on a screen with the checks.
const ROWS_MAX: usize = 12;

/// Labels by row name, for the rows that are no metric of [`MAIN_METRICS`] and whose name is not plain English.
const LABELS: &[(&str, &str)] = &[
    ("ack_gap_ms_worst", "longest ack gap"),
    ("ack_gap_ms_best", "ack gap, best partition"),
    ("read_gap_ms_worst", "longest read gap"),
    // The metric of this name adds up the waits of consecutive failed records. The row does not.
    ("produce_wait_ms_max", "slowest producer callback"),
    ("loss_with_acks_all", "loss with acks=all"),
    ("election_first_ms", "first election"),
    ("election_epoch_max", "last elected epoch"),
    ("fenced_first_ms", "first fencing"),
    ("unfenced_last_ms", "last unfencing"),
    ("isr_expand_last_ms", "last expand"),
    (
        "isr_shrinks_by_leader",
        "shrink events by leaders (1+ replicas each)",
    ),
    ("isr_removed_brokers", "brokers that left an ISR"),
    ("isrs_at_end", "final ISRs"),
    ("under_replicated_ms", "time with a reduced ISR, sum"),
    ("backfill_ms", "backfill"),
];

/// The facts about runs on real brokers that [`PlanResults`] lacks.
#[derive(Debug, Default, Serialize)]
pub struct Reproduction {
    /// The version of the build.
    pub kafka: String,
    /// Whether other classes were loaded before its own.
    pub is_patched: bool,
    /// The defects that were fixed, both in the build and in the simulations of `comparison`.
    pub fixed: Vec<&'static str>,
    /// The outcome of each finished run, in order.
    pub outcomes: Vec<Outcome>,
    /// The number of the first run with the worst outcome, from 1.
    pub compared_run: u64,
    /// A sentence for each fault of that run that ended over a second later than planned.
    pub late_faults: Vec<String>,
    /// How often a controller resigned after an exception in that run.
    pub controller_resignations: usize,
    /// The results of `compared_run` beside their prediction; empty if the simulations did not finish.
    pub comparison: Vec<PredictionRow>,
    /// The most serious violation of a guarantee in the simulation.
    #[serde(skip)]
    pub simulated: Option<PartitionViolation>,
}

/// Builds the document of `isrlab reproduce`.
pub fn reproduction(
    results: &PlanResults,
    real: &Reproduction,
    figures: &[Figure],
    folder: Option<&Folder>,
) -> Document {
    let mut remarks = Vec::new();
    if real.outcomes.len() > 1 {
        remarks.push(frequency(results, real));
    }
    if real.controller_resignations > 0 {
        let how_often = match real.controller_resignations {
            1 => "once".to_owned(),
            count => format!("{count} times"),
        };
        remarks.push(format!(
            "The controller resigned {how_often} after an exception. Search its log for \"Renouncing leadership\"."
        ));
    }
    remarks.extend(real.late_faults.iter().cloned());
    remarks.extend(
        real.simulated
            .map(|violation| simulated(results, real, violation)),
    );

    let remarks = remarks.into_iter().map(Block::Note);
    let sections = vec![
        comparison(&real.comparison),
        Section::new("events", "What happened", remarks).without_title_in_text(),
    ];
    let runs = ExternalRuns {
        scope: scope(results, real),
        sections,
        repeatability: REPEATABILITY,
        which_runs: real_runs,
    };
    runs.document(results, figures, folder)
}

/// Describes the runs: their length, the build of Kafka and the seed.
fn scope(results: &PlanResults, real: &Reproduction) -> String {
    let mut build = real.kafka.clone();
    if real.is_patched {
        build += " with patched classes";
    }
    if !real.fixed.is_empty() {
        build += &format!(" (fixed: {})", real.fixed.join(", "));
    }

    let length = human::length(results.plan.scenario.duration());
    let seed = results.plan.seeds.first;
    format!("{length} on real Kafka {build}, seed {seed}")
}

/// Says which real runs a total is about. They all have the same seed and profile, so it names neither.
fn real_runs(results: &PlanResults, total: &CheckTotal) -> String {
    if total.seed.is_some() && results.plan.seeds.count > 1 {
        format!("; in {} of {} runs", total.runs, results.runs_finished)
    } else {
        String::new()
    }
}

/// Says how many of several runs had a violation, and which run the table shows.
fn frequency(results: &PlanResults, real: &Reproduction) -> String {
    let runs = real.outcomes.len();
    let count = |outcome| {
        real.outcomes
            .iter()
            .filter(|other| **other == outcome)
            .count()
    };
    let failed = count(Outcome::Failed);
    let incomplete = count(Outcome::Incomplete);
    let mut text = format!("A violation occurred in {failed} of {runs} runs");
    if incomplete > 0 {
        text += &format!("; {incomplete} had no verdict");
    }

    // All real runs have the same profile and settings, so they form one cell.
    let flapped_share = results.cells[0].metric(Statistic::FLAPPED).mean();
    let flapped = flapped_share.unwrap_or(0.0) * runs as f64;
    // Flapping violates no guarantee that real runs test, but can be the reason for the runs.
    if failed == 0 && flapped > 0.0 {
        text += &format!(". Replicas left the ISR and came back in {flapped:.0} of {runs}");
    }
    format!("{text}. The table shows {RUN_PREFIX}{}.", real.compared_run)
}

/// Says whether a real run had the `violation` that the simulation predicts.
fn simulated(results: &PlanResults, real: &Reproduction, violation: PartitionViolation) -> String {
    let property = violation.property.name();
    let cause = violation.cause.name();
    let mut subject = format!("The simulation of {}", results.plan.profiles[0].name());
    if !real.fixed.is_empty() {
        subject += " without fixes";
    }

    let is_violated = results
        .checks
        .iter()
        .map(|total| &total.check)
        .any(|check| check.is(violation.property) && check.violation.is_some());
    if is_violated {
        format!("{subject} also violates {property}. There the cause is {cause}.")
    } else {
        format!("{subject} violates {property} (cause: {cause}), but no real run did.")
    }
}

/// Builds the section "Real and simulated". The rows that differ come first, and then the most serious ones.
fn comparison(rows: &[PredictionRow]) -> Section {
    let rank = |row: &PredictionRow| {
        MAIN_METRICS
            .iter()
            .position(|main| main.metric.metric().name == row.name)
    };
    let mut rows = rows.iter().filter(|row| !row.is_trivial).collect_vec();
    rows.sort_by_key(|row| (row.agrees, rank(row).unwrap_or(usize::MAX)));
    let (first, more) = rows.split_at(rows.len().min(ROWS_MAX));

    let agreeing = rows.iter().filter(|row| row.agrees).count();
    let mut tally = format!(
        "{agreeing} of {} rows agree within 15 % (times: at least 1 s).",
        rows.len()
    );
    if !more.is_empty() {
        tally += " report.html has all of them.";
    }

    let more = Block::collapsed("More rows", [table(more)]);
    let tally = (!rows.is_empty()).then_some(Block::Note(tally));
    let blocks = chain!([table(first), more], tally);
    Section::new("results", "Real and simulated", blocks)
}

fn table(rows: &[&PredictionRow]) -> Block {
    TableBuilder::new("Real and simulated", rows)
        .text("result", |row| label(&row.name))
        .text("real", |row| with_units(row, &row.real))
        .text("simulated", |row| with_units(row, &row.simulated))
        .help("A negative time is earlier than the time from which the row counts.")
        .text("width", |row| row.width.clone())
        .help("The range of the seeds as a share of its upper end, or the number of their values.")
        .text("agrees", |row| if row.agrees { "yes" } else { "no" })
        .build()
}

/// Returns the label for a row's name. `NAME after EVENT` is a time that counts from that event.
fn label(name: &str) -> String {
    if let Some((name, origin)) = name.split_once(" after ") {
        return format!("{}, from {origin}", label(name));
    }

    let label = match LABELS.iter().find(|(row_name, _)| *row_name == name) {
        Some(&(_, label)) => label,
        None => name
            .parse()
            .map_or(name, |metric| isrlab_reports::label(metric)),
    };
    label.replace('_', " ")
}

/// Formats each number in `value` as a duration, if the row is in milliseconds.
fn with_units(row: &PredictionRow, value: &str) -> String {
    let word = |word: &str| match word.parse() {
        Ok(ms) if row.name.contains("_ms") => human::duration(ms),
        _ => word.to_owned(),
    };
    value.split(' ').map(word).join(" ")
}
