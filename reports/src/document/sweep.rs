//! The document of `isrlab sweep`. A *cell* is one profile with one value of each varied key, over all seeds.
//!
//! The type [`Cell`] is unrelated: it is one entry of a table. A *grid* is a terminal table of one
//! metric over the varied keys. `shrunk` is the share of runs in which a replica left the ISR, and
//! `flapped` the share in which one left and came back.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use isrlab_runner::evaluate::VerdictKind;
use isrlab_runner::folder::{RunState, Source};
use isrlab_runner::{ExitCode, RunError, default_plots, default_plots_with, quoted};
use itertools::Itertools;
use serde_json::{Value, json};

use super::replay::TIMESTAMP_ERROR_MS_MAX;
use super::{
    Action, Block, Cell, Document, Item, Section, Status, TableBuilder, Verdict, non_empty,
    sections, skipped,
};
use crate::figure::line_template;
use crate::group::grouped;
use crate::human::{self, count, counted};
use crate::sweep_report::{
    MAIN_METRICS, MetricColumns, Quantity, READER_METRICS, SweepReport, SweptExpectation,
};

/// The maximum number of rows in the HTML table of cells.
const CELLS_MAX: usize = 1_500;
/// The maximum number of rows of a grid in the terminal.
const GRID_ROWS_MAX: usize = 40;
/// The maximum width of a grid in the terminal, in characters.
const GRID_WIDTH_MAX: usize = 96;
/// Stands for 0 in a grid.
const ZERO: &str = "·";
/// The maximum number of failed runs that the terminal lists.
const FAILURES_MAX: usize = 10;
/// The maximum number of metrics that the terminal shows without `--plot`.
const METRICS_MAX: usize = 4;
/// Prefixes of the metrics that come after [`MAIN_METRICS`] in importance.
const SECONDARY_PREFIXES: [&str; 5] = [
    "consumer_lag",
    "mirror_lag_flushed",
    "share_lag",
    "timestamp",
    "log_append_time",
];

/// Effects on clients, the worst first: the metric, a threshold, and a clause for the text.
/// A cell is affected if its mean is above the threshold. Times have a threshold above 0, in
/// milliseconds, because even normal elections and requests take some time.
const CLIENT_IMPACTS: [(&str, f64, &str); 4] = [
    ("records_lost", 0.0, "acknowledged records were lost"),
    ("records_failed", 0.0, "produce requests failed"),
    (
        "produce_wait_ms_max",
        1_000.0,
        "records waited for more than 1 s",
    ),
    ("unavailable_ms_max", 100.0, "partitions were not writable"),
];

/// The same for mirrors, share groups and timestamps. The last field is the metric that gives the size.
#[rustfmt::skip]
const READER_IMPACTS: [(&str, f64, &str, &str); 10] = [
    ("mirror_tasks_failed", 0.0, "a mirror failed", "mirror_backlog_last"),
    ("mirror_tasks_behind", 0.0, "a mirror ended behind", "mirror_backlog_last"),
    ("share_groups_behind", 0.0, "a share group ended behind", "share_backlog_last"),
    ("mirror_records_skipped", 0.0, "mirroring skipped records", "mirror_records_skipped"),
    ("share_records_unprocessed", 0.0, "a share group never processed some records", "share_records_unprocessed"),
    ("lag_records_unread", 0.0, "a partition had no mirror or share group", "lag_records_unread"),
    ("mirror_records_duplicated", 0.0, "mirroring duplicated records", "mirror_records_duplicated"),
    ("timestamp_records_rejected", 0.0, "timestamps were rejected", "timestamp_records_rejected"),
    ("timestamp_ahead_ms_max", TIMESTAMP_ERROR_MS_MAX as f64, "stored timestamps were far ahead", "timestamp_ahead_ms_max"),
    ("timestamp_behind_ms_max", TIMESTAMP_ERROR_MS_MAX as f64, "stored timestamps were far behind", "timestamp_behind_ms_max"),
];

/// The same for machines with limits, and for throttles.
#[rustfmt::skip]
const CAPACITY_IMPACTS: [(&str, f64, &str, &str); 5] = [
    ("recovery_never", 0.0, "replicas will never catch up", "catch_up_bytes_last"),
    ("catch_up_bytes_last", 0.0, "replicas were behind at the end", "catch_up_bytes_last"),
    ("network_full_ms_max", 0.0, "a network card or link was full", "network_full_ms_max"),
    ("disk_full_ms_max", 0.0, "a disk was saturated", "disk_full_ms_max"),
    ("socket_buffer_full_ms_max", 0.0, "a socket buffer was full", "socket_buffer_full_ms_max"),
];

/// The prefix of the metrics of each kind of reader, and its name.
const READERS: [(&str, &str); 2] = [("mirror", "mirror"), ("share", "share group")];

/// The metrics in the HTML table of cells. Those that are always 0 are omitted.
const COLUMNS: [&str; 11] = [
    "records_lost",
    "produce_wait_ms_max",
    "unavailable_ms_max",
    "flapped",
    "isr_flaps",
    "isr_shrinks",
    "isr_shrink_first_ms",
    "under_replicated_ms",
    "hw_stalls",
    "produce_latency_p99_ms",
    "records_failed",
];

/// Builds the document of a sweep.
pub fn sweep(report: &SweepReport) -> Document {
    let manifest = &report.manifest;
    let noun = sections::profile_noun(manifest);
    let factors = (report
        .keys
        .iter()
        .map(|key| format!("{} values of {}", key.values.len(), key.title)))
    .chain([
        human::plural(manifest.profiles.len(), noun.singular, noun.plural),
        counted(manifest.seeds.count, "seed"),
    ])
    .join(" × ");
    let (shard, is_shard) = (manifest.shard, manifest.shard.count > 1);
    let shard_note = is_shard.then(|| {
        format!(
            "This is shard {} of {}: isrlab merge combines the shards.",
            shard.index, shard.count
        )
    });
    let shard = if is_shard {
        format!(", shard {shard}")
    } else {
        String::new()
    };
    let sections = [
        Section::new("matrix", "", grids(report)).text_only(),
        Section::new("map", "Map", heat_map(report)).html_only(),
        Section::new("expectations", "Expectations", expectations(report)),
        Section::new("invariants", "Invariants", [invariants(report)]),
        super::load::section(manifest),
        skipped::section(manifest),
        Section::new("failures", "Failed runs", failures(report)),
        Section::new("cells", "Cells", cells(report)).html_only(),
        Section::new("seeds", "Seeds", seed_note(report)),
        Section::new("unfinished", "Not finished", how_to_resume(report)),
        sections::settings(manifest, ""),
        sections::reproduce(manifest),
        sections::files(manifest, &report.folder, report.replaced),
        Section::new(
            "notes",
            "Notes",
            report.notes.iter().chain(&shard_note).map(Block::text),
        ),
    ];
    Document {
        kind: "sweep",
        name: manifest.scenario.clone(),
        title: String::new(),
        scope: format!("{factors} = {} runs{shard}", count(manifest.runs)),
        verdict: skipped::add_to(verdict(report), manifest),
        sections: non_empty(sections),
        data: data(report),
    }
}

/// Renders the HTML page of a sweep's result folder.
///
/// # Errors
/// Fails if the manifest or a table is missing or malformed.
pub fn sweep_page(source: &Source) -> Result<String, RunError> {
    Ok(sweep(&SweepReport::read(
        &source.file(""),
        &source.manifest()?,
        Vec::new(),
    )?)
    .page())
}

fn verdict(report: &SweepReport) -> Verdict {
    let [held, failed] = [VerdictKind::Held, VerdictKind::Violated].map(|kind| {
        report
            .expectations
            .iter()
            .filter(|expectation| expectation.kind() == kind)
            .count()
    });
    let total = report.expectations.len();
    let expectations = counted(total, "expectation");
    let (mut clauses, impacts) = client_impacts(report);
    let mut findings = backlog_findings(report);
    findings.extend(recovery_findings(report));
    findings.extend(impacts);
    let violated = report.failed_guarantees.iter();
    let violated =
        violated.map(|(name, runs)| format!("the {name} is violated in {}", counted(*runs, "run")));
    let after_loss = usize::from(has_loss(report));
    clauses.splice(after_loss..after_loss, violated);
    clauses.extend(isr_problem(report));
    let mut status = Status::Warning;
    if clauses.is_empty() {
        status = Status::Ok;
        clauses.push(format!(
            "{}, in all {} cells",
            all_clear(report),
            count(report.cells.len())
        ));
    }
    let mut headline = human::capitalized(&clauses.iter().take(3).join("; "));
    if is_about_isr(report) || isr_problem(report).is_some() {
        findings.extend(isr_findings(report));
    }
    if report.exit_code() == ExitCode::Bug {
        (status, headline) = (Status::Failed, sections::BUG.into());
    } else if failed > 0 {
        (status, headline) = (
            Status::Failed,
            format!("{headline}; {failed} of {expectations} failed"),
        );
    } else if !report.is_finished() {
        (status, headline) = (
            Status::Inconclusive,
            format!("Not finished. So far: {headline}"),
        );
    } else if held < total {
        status = Status::Inconclusive;
        findings.push(format!(
            "{held} of {expectations} held; the others need more seeds or were not tested."
        ));
    } else if total > 0 {
        findings.push(sections::all_held(total));
    }
    let invariants = report.invariants.iter().map(|it| it.kind()).collect_vec();
    findings.extend(sections::invariants_held(&invariants));
    if status != Status::Failed && invariants.iter().any(|kind| kind.is_undecided()) {
        status = Status::Inconclusive;
    }
    if has_loss(report) || report.runs_violated > 0 {
        status = Status::Failed;
    }
    Verdict {
        status,
        headline,
        findings,
    }
}

/// Returns the metrics that the sweep plots without `--plot`.
fn leading_metrics(report: &SweepReport) -> Vec<String> {
    let has = |name| report.metric(name).is_some();
    default_plots_with(
        has("mirror_backlog_last"),
        has("share_backlog_last"),
        has("timestamp_records_rejected"),
        has_limits(report),
    )
}

fn has_limits(report: &SweepReport) -> bool {
    report.metric("utilisation_percent_max").is_some()
}

/// Describes the range of the recovery times under each profile, if the cluster has limits.
fn recovery_findings(report: &SweepReport) -> Vec<String> {
    findings_by_profile(report, |profile| {
        let recovery = report
            .metric("recovery_ms")
            .filter(|_| has_limits(report))?;
        let times = report
            .indexes_of(profile)
            .filter_map(|index| recovery.mean_at(index));
        let (low, high) = times.filter(|&ms| ms > 0.0).minmax().into_option()?;
        let range = [low, high].map(human::duration).iter().dedup().join(" to ");
        let throttled = cells_above(report, "throttled_max_ms", 0.0, report.indexes_of(profile));
        let throttled = match throttled.len() {
            0 => String::new(),
            cells => format!(
                "; a throttle held them back in {}{}",
                counted(cells, "cell"),
                only_with(report, &throttled)
            ),
        };
        Some(format!(
            "all replicas were in sync after {range}{throttled}"
        ))
    })
}

/// Returns whether the cluster has no mirrors, share groups, timestamps or limits.
fn is_about_isr(report: &SweepReport) -> bool {
    leading_metrics(report) == default_plots()
}

/// Describes cells in which at most a reassignment removed replicas from an ISR.
fn all_stayed(report: &SweepReport, indexes: impl Iterator<Item = usize>) -> &'static str {
    if cells_above(report, "shrunk", 0.0, indexes).is_empty() {
        "every replica stayed in the ISR"
    } else {
        "every remaining replica stayed in the ISR"
    }
}

/// Returns the clause for a headline without problems.
fn all_clear(report: &SweepReport) -> String {
    let readers = READERS
        .iter()
        .filter(|(prefix, _)| report.metric(&format!("{prefix}_backlog_last")).is_some());
    match readers.map(|(_, noun)| noun).join(" and ").as_str() {
        _ if is_about_isr(report) => all_stayed(report, 0..report.cells.len()).into(),
        "" if has_limits(report) => "no resource was saturated and no record waited".into(),
        "" => "no timestamp was rejected".into(),
        readers => format!("every {readers} ended with at most records in flight"),
    }
}

/// Describes the range of the backlogs and throughputs over all runs.
fn backlog_findings(report: &SweepReport) -> Vec<String> {
    let findings = READERS.iter().filter_map(|(prefix, noun)| {
        let range = |suffix: &str| {
            let metric = report.metric(&format!("{prefix}_{suffix}"))?;
            let low = metric.min.iter().copied().reduce(f64::min)?;
            let high = metric.max.iter().copied().reduce(f64::max)?;
            Some(
                [low, high]
                    .map(|value| metric.format(value))
                    .iter()
                    .dedup()
                    .join(" to "),
            )
        };
        Some(human::capitalized(&format!(
            "{noun}s: backlog {} at the end, peak {}, throughput {} records/s.",
            range("backlog_last")?,
            range("backlog_max")?,
            range("throughput_per_s")?
        )))
    });
    findings.collect()
}

/// Returns those of `indexes` whose cell has a mean of `metric` above `threshold`.
fn cells_above(
    report: &SweepReport,
    metric: &str,
    threshold: f64,
    indexes: impl Iterator<Item = usize>,
) -> Vec<usize> {
    let metric = report.metric(metric);
    indexes
        .filter(|&index| metric.is_some_and(|metric| metric.mean[index] > threshold))
        .collect()
}

fn count_above(report: &SweepReport, metric: &str, threshold: f64) -> usize {
    cells_above(report, metric, threshold, 0..report.cells.len()).len()
}

fn has_loss(report: &SweepReport) -> bool {
    count_above(report, "records_lost", 0.0) > 0
}

/// Returns a finding for each distinct text that `describe` returns for the index of a profile.
fn findings_by_profile(
    report: &SweepReport,
    describe: impl Fn(usize) -> Option<String>,
) -> Vec<String> {
    let texts = report
        .manifest
        .profiles
        .iter()
        .enumerate()
        .filter_map(|(index, name)| Some((describe(index)?, name)));
    grouped(texts)
        .iter()
        .map(|(text, names)| format!("{}: {text}.", human::listed(names)))
        .collect()
}

/// Returns the clauses for the headline, and the findings, about each of [`READER_IMPACTS`],
/// [`CAPACITY_IMPACTS`] and [`CLIENT_IMPACTS`] that occurred, in this order. Only a loss comes first.
fn client_impacts(report: &SweepReport) -> (Vec<String>, Vec<String>) {
    let (mut clauses, mut findings) = (Vec::new(), Vec::new());
    let [loss, others @ ..] =
        CLIENT_IMPACTS.map(|(name, threshold, clause)| (name, threshold, clause, name));
    // Without limits, only socket buffers can be full.
    let capacity = CAPACITY_IMPACTS
        .into_iter()
        .filter(|(name, ..)| has_limits(report) || name.starts_with("socket_"));
    let impacts = [loss].into_iter().chain(READER_IMPACTS).chain(capacity);
    for (name, threshold, clause, size) in impacts.chain(others) {
        let in_cells = |affected: usize, total: usize| {
            format!(
                "{clause} in {} of {}",
                count(affected),
                counted(total, "cell")
            )
        };
        let affected = count_above(report, name, threshold);
        clauses.extend((affected > 0).then(|| in_cells(affected, report.cells.len())));
        findings.extend(findings_by_profile(report, |profile| {
            let (metric, affected) = (
                report.metric(size)?,
                cells_above(report, name, threshold, report.indexes_of(profile)),
            );
            let worst = metric.format(
                affected
                    .iter()
                    .map(|&index| metric.max[index])
                    .reduce(f64::max)?,
            );
            let clause = in_cells(affected.len(), report.indexes_of(profile).count());
            let what = if size.contains("_backlog_") || size.starts_with("catch_up_") {
                "backlog "
            } else {
                ""
            };
            Some(format!(
                "{clause} ({what}up to {worst}){}",
                only_with(report, &affected)
            ))
        }));
    }
    (clauses, findings)
}

/// Returns a clause for the headline, or `None` if only reassignments removed replicas from an ISR.
fn isr_problem(report: &SweepReport) -> Option<String> {
    let total = count(report.cells.len());
    Some(
        match ["flapped", "isr_stayed_out"].map(|name| count_above(report, name, 0.0)) {
            _ if report.cells.is_empty() => "no cell is finished yet".into(),
            [0, 0] => return None,
            [0, stayed_out] => format!(
                "replicas left the ISR and stayed out in {} of {total} cells",
                count(stayed_out)
            ),
            [flapped, _] => format!(
                "replicas left the ISR and came back in {} of {total} cells",
                count(flapped)
            ),
        },
    )
}

/// Describes where replicas left the ISR, and whether they came back, under each profile.
fn isr_findings(report: &SweepReport) -> Vec<String> {
    findings_by_profile(report, |profile| {
        let total = report.indexes_of(profile).count();
        let [flapped, mut stayed_out] = ["flapped", "isr_stayed_out"]
            .map(|name| cells_above(report, name, 0.0, report.indexes_of(profile)));
        stayed_out.retain(|index| flapped.binary_search(index).is_err());
        let mut text = match flapped.len() {
            _ if total == 0 => return None,
            0 if stayed_out.is_empty() => all_stayed(report, report.indexes_of(profile)).into(),
            0 => "no replica came back".into(),
            cells if cells == total => {
                format!("a replica left and came back in all {} cells", count(total))
            }
            cells => format!(
                "a replica left and came back in {} of {} cells{}",
                count(cells),
                count(total),
                only_with(report, &flapped)
            ),
        };
        if !stayed_out.is_empty() {
            text += &format!(
                "; in {} a replica left and stayed out",
                counted(stayed_out.len(), "cell")
            );
        }
        Some(text)
    })
}

/// Describes the key values that all cells at `indexes` have in common: `, only with KEY ≥ 5`.
/// Returns an empty string if no key has such a short condition.
fn only_with(report: &SweepReport, indexes: &[usize]) -> String {
    let points = indexes
        .iter()
        .map(|&index| report.point(report.cells[index]))
        .collect_vec();
    let mut conditions = report
        .keys
        .iter()
        .enumerate()
        .filter_map(|(position, key)| {
            let is_used = |value: &usize| points.iter().any(|point| point[position] == *value);
            let used = key
                .ascending()
                .into_iter()
                .enumerate()
                .filter(|(_, value)| is_used(value));
            let (ranks, values): (Vec<_>, Vec<_>) =
                used.map(|(rank, value)| (rank, &key.values[value])).unzip();
            let (first, last, lowest, highest) = (
                *ranks.first()?,
                *ranks.last()?,
                values.first()?,
                values.last()?,
            );
            let is_range =
                key.numbers.is_some() && ranks.len() > 1 && last - first + 1 == ranks.len();
            let condition = match ranks.len() {
                all if all == key.values.len() => return None,
                _ if is_range && first == 0 => format!("≤ {highest}"),
                _ if is_range && last + 1 == key.values.len() => format!("≥ {lowest}"),
                _ if is_range => format!("from {lowest} to {highest}"),
                ..=3 => format!("= {}", values.iter().join(", ")),
                _ => return None,
            };
            Some(format!("{} {condition}", key.title))
        });
    let conditions = conditions.join(" and ");
    if conditions.is_empty() {
        conditions
    } else {
        format!(", only with {conditions}")
    }
}

/// Returns the metrics that the terminal shows: those of `--plot`, or else the most important ones that differ between
/// cells. A loss always comes first. Then come backlogs, throughputs and rejected timestamps, even if they do not differ.
fn shown_metrics(report: &SweepReport) -> Vec<&MetricColumns> {
    let plots = &report.manifest.plots;
    let has_custom_plots = *plots != leading_metrics(report);
    let mut shown: Vec<&MetricColumns> = if has_custom_plots {
        plots
            .iter()
            .filter_map(|name| report.metric(name))
            .collect()
    } else {
        // Several seeds are shown as shares of runs, one seed as counts.
        let (mut flaps, mut shrinks) = (["flapped", "isr_flaps"], ["shrunk", "isr_shrinks"]);
        if report.manifest.seeds.count == 1 {
            flaps.reverse();
            shrinks.reverse();
        }
        let differs = |name: &str| report.metric(name).is_some_and(MetricColumns::differs);
        let all_shrinks_flapped =
            count_above(report, "shrunk", 0.0) <= count_above(report, "flapped", 0.0);
        let is_redundant = |name: &str| {
            [flaps, shrinks]
                .iter()
                .any(|[first, second]| name == *second && differs(first))
                || (shrinks.contains(&name)
                    && all_shrinks_flapped
                    && flaps.into_iter().any(differs))
        };
        let main = READER_METRICS
            .into_iter()
            .chain(MAIN_METRICS)
            .filter(|name| !is_redundant(name))
            .filter_map(|name| report.metric(name));
        let is_secondary = |metric: &&MetricColumns| {
            SECONDARY_PREFIXES
                .iter()
                .any(|prefix| metric.name.starts_with(prefix))
        };
        let leading = plots.iter().filter(|_| !is_about_isr(report));
        let others = main.chain(report.metrics.iter().filter(is_secondary));
        let mut differing = leading
            .filter_map(|name| report.metric(name))
            .chain(others.filter(|metric| metric.differs()))
            .unique_by(|&metric| &metric.name)
            .collect_vec();
        if differing.is_empty() {
            differing.extend(report.metrics.iter().filter(|metric| metric.differs()));
        }
        differing
    };
    if let Some(lost) = report.metric("records_lost").filter(|_| has_loss(report)) {
        shown.retain(|metric| metric.name != lost.name);
        shown.insert(0, lost);
    }
    if !has_custom_plots {
        shown.truncate(METRICS_MAX);
    }
    shown
}

fn mean_cell(metric: &MetricColumns, index: usize) -> Cell {
    Cell::number(metric.mean_at(index), |mean| metric.format(mean))
}

/// Starts a table with a row for each of the first `rows_max` cells, and a column for its profile.
fn cell_table(report: &SweepReport, caption: &str, rows_max: usize) -> TableBuilder<usize> {
    let mut table = TableBuilder::new(caption, 0..report.cells.len().min(rows_max));
    table.text(
        sections::profile_noun(&report.manifest).singular,
        |&index| report.profile_name(report.cells[index]),
    );
    table
}

/// Shows the metrics in the terminal, as a grid for each metric and profile. The last key runs across, the others down.
fn grids(report: &SweepReport) -> Vec<Block> {
    let metrics = shown_metrics(report);
    let Some((across, down)) = report.keys.split_last() else {
        let mut table = cell_table(report, "Means over the seeds", usize::MAX);
        for metric in &metrics {
            table.number(&metric.name, |&index| mean_cell(metric, index));
        }
        return Vec::from_iter((!metrics.is_empty()).then(|| table.build()));
    };
    let down = if down.is_empty() {
        String::new()
    } else {
        format!("; down: {}", down.iter().map(|key| &key.title).join(", "))
    };
    let mut blocks = Vec::new();
    for metric in metrics {
        let (name, meaning) = (&metric.name, human::capitalized(&metric.meaning()));
        let grids = report
            .manifest
            .profiles
            .iter()
            .enumerate()
            .map(|(profile, name)| (grid_rows(report, metric, profile), name));
        let (zero, others): (Vec<_>, Vec<_>) = grouped(grids).into_iter().partition(|(rows, _)| {
            rows.iter()
                .flat_map(|row| &row[1..])
                .all(|text| text == ZERO)
        });
        if others.is_empty() {
            blocks.push(Block::Text(format!("{meaning} ({name}): 0 in every cell.")));
            continue;
        }
        let missing = match name.as_str() {
            _ if !metric.mean.iter().any(|mean| mean.is_nan()) => "",
            "recovery_ms" => "; –: not in sync at the end",
            _ => "; –: no value",
        };
        blocks.push(Block::Text(format!(
            "{meaning} ({name}; {ZERO}: none{missing}). Across: {}{down}.",
            across.title
        )));
        blocks.extend(
            others
                .iter()
                .flat_map(|(rows, profiles)| grid(&human::listed(profiles), across, rows)),
        );
        let zero = human::listed(zero.iter().flat_map(|(_, profiles)| profiles));
        blocks.extend((!zero.is_empty()).then(|| Block::Text(format!("Always 0 under {zero}."))));
    }
    blocks
}

/// Returns the part of a grid that fits the terminal, and a sentence about the rest.
fn grid(title: &str, across: &Quantity, rows: &[Vec<String>]) -> Vec<Block> {
    let mut table = TableBuilder::new(title, rows.iter().take(GRID_ROWS_MAX));
    let width = |header: &str, column: usize| {
        2 + rows
            .iter()
            .map(|row| row[column].chars().count())
            .fold(header.chars().count(), usize::max)
    };
    table.text(title, |row| row[0].clone());
    let (mut total_width, mut shown) = (width(title, 0), 0);
    for value in across.ascending() {
        total_width += width(&across.values[value], shown + 1);
        if total_width > GRID_WIDTH_MAX && shown > 0 {
            break;
        }
        shown += 1;
        table.number(&across.values[value], |row| (&row[shown]).into());
    }
    let (columns, rows) = (
        across.values.len() - shown,
        rows.len().saturating_sub(GRID_ROWS_MAX),
    );
    let rest = (columns + rows > 0).then(|| {
        Block::Text(format!(
            "{columns} more columns and {rows} more rows are in cells.csv."
        ))
    });
    [table.build()].into_iter().chain(rest).collect()
}

/// Returns the label and the values of each row of a grid. The highest keys come first, as in a plot.
fn grid_rows(report: &SweepReport, metric: &MetricColumns, profile: usize) -> Vec<Vec<String>> {
    let orders = report.keys.iter().map(Quantity::ascending).collect_vec();
    let mut rows = BTreeMap::new();
    for index in report.indexes_of(profile) {
        let point = report.point(report.cells[index]);
        let rank = |(order, value): (&Vec<usize>, &usize)| {
            order.iter().position(|other| other == value).unwrap_or(0)
        };
        let mut ranks = orders.iter().zip(&point).map(rank).collect_vec();
        let (column, keys_down) = (ranks.pop().expect("a key is varied"), ranks.len());
        let row = rows.entry(Reverse(ranks)).or_insert_with(|| {
            let mut row = vec!["?".to_owned(); 1 + orders[keys_down].len()];
            row[0] = report.keys[..keys_down]
                .iter()
                .zip(&point)
                .map(|(key, &value)| &key.values[value])
                .join(", ");
            row
        });
        row[1 + column] = if metric.mean[index] == 0.0 {
            ZERO.into()
        } else {
            mean_cell(metric, index).text
        };
    }
    rows.into_values().collect()
}

/// Returns the data of the interactive heat map, with the parts of the command that replays a cell.
/// Returns `None` if no cell is finished.
fn heat_map(report: &SweepReport) -> Option<Block> {
    report.cells.first()?;
    let manifest = &report.manifest;
    let set = |text: &str| format!(" --set {}", quoted(text));
    let option = |name: &String| format!(" --profile {name}");
    let seeds = if manifest.seeds.count > 1 {
        format!(" --seeds {}", manifest.seeds.count)
    } else {
        String::new()
    };
    let values = manifest.vary.iter().map(|key| {
        key.values
            .iter()
            .map(|value| set(&format!("{}={value}", key.key)))
            .collect()
    });
    let is_shown = |metric: &&MetricColumns| {
        metric.constant().is_none() || manifest.plots.contains(&metric.name)
    };
    let metrics = report.metrics.iter().filter(is_shown).map(|metric| {
        let mut data = json!(metric);
        data["meaning"] = metric.meaning().into();
        data
    });
    let keys = report
        .keys
        .iter()
        .map(|key| json!({ "title": key.title, "values": key.values, "order": key.ascending() }));
    let data = json!({
        "keys": keys.collect_vec(),
        "profiles": manifest.profiles,
        "plots": manifest.plots,
        "cells": report.cells,
        "metrics": metrics.collect_vec(),
        "charts": report.keys.iter().map(|key| line_template(key, manifest.profiles.len())).collect_vec(),
        "commands": {
            "first": format!("isrlab replay {}", quoted(&manifest.scenario_reference)),
            "profiles": manifest.profiles.iter().map(option).collect_vec(),
            "overrides": manifest.overrides.iter().map(|text| set(text)).collect::<String>(),
            "values": values.collect::<Vec<Vec<String>>>(),
            "seeds": format!(" --seed {}{seeds}", manifest.seeds.first),
        },
    });
    Some(Block::HeatMap(data))
}

/// Returns the number of cells with each verdict, as in `held in 2 cells; failed in 1 cell`.
fn cell_counts(expectation: &SweptExpectation) -> String {
    let counts = [
        (expectation.held, "held in"),
        (expectation.violated, "failed in"),
        (expectation.inconclusive, "inconclusive in"),
        (expectation.premise_never_met, "not tested in"),
    ];
    let counts = counts.iter().filter(|(cells, _)| *cells > 0);
    counts
        .map(|(cells, outcome)| format!("{outcome} {}", counted(*cells, "cell")))
        .join("; ")
}

fn invariants(report: &SweepReport) -> Block {
    Block::items(report.invariants.iter().map(|it| {
        Item::new(
            it.kind().into(),
            it.expectation.clone(),
            vec![cell_counts(it)],
        )
    }))
}

fn expectations(report: &SweepReport) -> Vec<Block> {
    let items = report.expectations.iter().map(|expectation| {
        let details = vec![format!(
            "{} ({})",
            cell_counts(expectation),
            expectation.place
        )];
        let mut item = Item::new(
            expectation.kind().into(),
            expectation.expectation.clone(),
            details,
        );
        if let Some(first) = expectation.failures.first() {
            item.details.push(format!(
                "{}: expected {}, got {}",
                report.describe_cell(first.cell),
                first.wanted,
                first.got
            ));
            item.commands.push(first.command.clone());
        }
        item
    });
    let tables = report
        .expectations
        .iter()
        .filter(|expectation| expectation.failures.len() > 1)
        .map(|expectation| {
            let table = TableBuilder::new(&expectation.expectation, &expectation.failures)
                .text("cell", |failure| report.describe_cell(failure.cell))
                .text("expected", |failure| failure.wanted.clone())
                .text("got", |failure| failure.got.clone())
                .text("command", |failure| Cell {
                    action: Some(Action::Copy(failure.command.clone())),
                    ..Cell::default()
                })
                .build();
            Block::collapsed(
                format!("Cells that failed: {}", expectation.expectation),
                [table],
            )
        });
    [Block::items(items)].into_iter().chain(tables).collect()
}

fn failures(report: &SweepReport) -> Vec<Block> {
    if report.failures.is_empty() {
        return Vec::new();
    }
    let mut items = report.failures.iter().map(|failure| Item {
        status: Status::Failed,
        text: format!(
            "{}, seed {}: {}",
            report.describe_cell(failure.cell),
            failure.seed,
            failure.what
        ),
        details: vec![format!("got {}", failure.got)],
        commands: vec![failure.command.clone()],
    });
    vec![
        Block::Text(format!(
            "{}, all in failures.csv.",
            counted(report.failures_total, "failure")
        )),
        Block::items(items.by_ref().take(FAILURES_MAX)),
        Block::collapsed(format!("{} more", items.len()), [Block::items(items)]),
    ]
}

fn cells(report: &SweepReport) -> Vec<Block> {
    let total = report.cells.len();
    if total == 0 {
        return Vec::new();
    }
    let mut table = cell_table(report, "Cells", CELLS_MAX);
    for (position, key) in report.keys.iter().enumerate() {
        let cell = |&index: &usize| {
            let value = report.point(report.cells[index])[position];
            Cell {
                value: key.numbers.as_ref().map(|numbers| numbers[value]),
                ..(&key.values[value]).into()
            }
        };
        if key.numbers.is_some() {
            table.number(&key.title, cell)
        } else {
            table.text(&key.title, cell)
        };
    }
    let names = READER_METRICS
        .into_iter()
        .chain(COLUMNS)
        .chain(report.manifest.plots.iter().map(String::as_str))
        .unique();
    for metric in names.filter_map(|name| report.metric(name)) {
        let title = metric.name.replace("_ms", "").replace('_', " ");
        table
            .number(&title, |&index| mean_cell(metric, index))
            .help(&metric.meaning());
    }
    let zeros = sections::always_zero(&table.remove_zero_columns());
    let more = if total > CELLS_MAX {
        &format!("The first {CELLS_MAX} of {total} cells; all are in cells.csv.")
    } else {
        ""
    };
    let constants = report.metrics.iter().filter_map(|metric| {
        Some((
            &metric.name,
            human::trimmed(metric.constant().filter(|value| *value != 0.0)?, 3),
        ))
    });
    vec![
        table.build(),
        sections::note_of(&["Values are means over the runs of a cell.", &zeros, more]),
        Block::collapsed("The same in every cell", [Block::definitions(constants)]),
    ]
}

fn seed_note(report: &SweepReport) -> Option<Block> {
    let varies = report.metrics.iter().any(|metric| {
        metric
            .min
            .iter()
            .zip(&metric.max)
            .any(|(min, max)| min < max)
    });
    let intervals =
        "Intervals have 95 % confidence (Wilson for shares of runs, Student's t for means).";
    let text = if varies {
        intervals
    } else {
        sections::SEEDS_AGREE
    };
    (report.manifest.seeds.count > 1 && !report.cells.is_empty()).then(|| Block::text(text))
}

fn how_to_resume(report: &SweepReport) -> Vec<Block> {
    let progress = match report.manifest.state {
        _ if report.is_finished() => return Vec::new(),
        RunState::Unfinished => "The sweep is still running or was killed.".into(),
        _ => sections::progress(&report.manifest) + ".",
    };
    let command = format!("isrlab sweep --resume {}", report.folder.display());
    vec![
        Block::Text(progress),
        Block::Command {
            label: "To resume it:",
            command,
        },
    ]
}

fn data(report: &SweepReport) -> Value {
    let manifest = &report.manifest;
    let mut means = shown_metrics(report);
    means.extend(
        MAIN_METRICS
            .into_iter()
            .filter_map(|name| report.metric(name)),
    );
    let hits = |name: &str, index: usize| {
        report
            .metric(name)
            .map(|metric| (metric.mean[index] * f64::from(metric.runs[index])).round() as u64)
    };
    let cells = report.cells.iter().enumerate().map(|(index, &cell)| {
        let mut data = json!({
            "cell": cell, "criterion": report.profile_name(cell),
            "settings": Value::from_iter(report.settings(cell)),
            "runs": report.metric("flapped").map(|metric| metric.runs[index]),
            "flapped": hits("flapped", index), "shrunk": hits("shrunk", index),
        });
        means
            .iter()
            .for_each(|metric| data[format!("{}_mean", metric.name)] = json!(metric.mean[index]));
        data
    });
    let expectation = |result: &SweptExpectation| {
        let first = result.failures.first().map(|failure| {
            json!({ "cell": failure.cell, "got": failure.got, "wanted": failure.wanted, "command": failure.command })
        });
        json!({
            "expectation": result.expectation, "place": result.place, "verdict": result.kind(),
            "cells": result.held + result.premise_never_met + result.violated + result.inconclusive, "held": result.held,
            "premise_never_met": result.premise_never_met, "violated": result.violated,
            "inconclusive": result.inconclusive, "first": first,
        })
    };
    let mut data = json!({
        "scenario": manifest.scenario,
        "command": manifest.command,
        "exit_code": report.exit_code() as u8,
        "shard": manifest.shard,
        "runs": manifest.runs,
        "runs_finished": manifest.runs_finished,
        "runs_violated": report.runs_violated,
        "seeds": manifest.seeds.count,
        "criteria": manifest.profiles,
        "vary": manifest.vary,
        "cells": cells.collect_vec(),
        "expectations": report.expectations.iter().map(expectation).collect_vec(),
        "skipped": manifest.skipped,
        "failures_total": report.failures_total,
        "failures": report.failures.iter().take(FAILURES_MAX).collect_vec(),
        "notes": report.notes,
        "folder": report.folder.display().to_string(),
        "files": manifest.files,
    });
    if !report.invariants.is_empty() {
        data["invariants"] = report.invariants.iter().map(expectation).collect();
    }
    data
}
