//! The document of `isrlab replay`. A *variant* is one profile (ISR rule or Kafka version) with all its seeds.
//!
//! The *premise* of an expectation is the event that must occur for it to be tested.

mod capacity;
mod incidents;
mod lag;
mod operations;
mod timestamps;
mod verdict;

pub(super) use timestamps::TIMESTAMP_ERROR_MS_MAX;

use isrlab_runner::evaluate::VerdictKind;
use isrlab_runner::{ExitCode, VERSION};
use isrlab_sim::cluster::{METRICS, Metric};
use isrlab_sim::engine::SimTime;
use itertools::Itertools;
use serde_json::{Value, json};

use super::{
    Action, Block, Cell, Document, Item, Section, Status, TableBuilder, clients, non_empty,
    sections, skipped,
};
use crate::figure::{self, Figure};
use crate::group::grouped;
use crate::human::{self, Format, count, ms};
use crate::recording::Recording;
use crate::results::{CellResult, ExpectationResult, Report};
use crate::stats::{Interval, Moments, wilson_interval};

/// The metric, title and format of each column of the results table.
/// Columns that are always 0 are omitted.
const RESULT_COLUMNS: [(&str, &str, Format); 10] = [
    ("records_lost", "records lost", human::count),
    ("records_failed", "records failed", human::count),
    ("under_min_isr_clock_ms", "UnderMinIsr", human::duration),
    (
        "under_replicated_clock_ms",
        "UnderReplicated",
        human::duration,
    ),
    ("isr_shrinks", "IsrShrinks", human::count),
    ("isr_expands", "IsrExpands", human::count),
    ("isr_shrink_first_ms", "first shrink", human::moment),
    ("produce_latency_p99_ms", "p99 latency", human::duration),
    ("produce_latency_max_ms", "max latency", human::duration),
    ("records_appended", "records appended", human::count),
];

/// The maximum number of ISR changes that the page lists.
const CHANGES_MAX: usize = 1_000;

/// The inputs that only the HTML page has.
#[derive(Default)]
struct PageContent<'a> {
    recording: Option<&'a Recording>,
    figures: Vec<Figure>,
    notes: Vec<String>,
}

/// Builds the document of a replay, for text and JSON output.
pub fn replay(report: &Report) -> Document {
    replay_with_summary(report, "")
}

/// Like [`replay`], but shows the scenario's `summary` instead of the findings, expectations and checks.
///
/// The summary is ignored unless the scenario ran with its own settings, has expectations, and passed every check.
/// Otherwise it might be false.
pub fn replay_with_summary(report: &Report, summary: &str) -> Document {
    document(report, summary, PageContent::default())
}

/// Renders a replay as an HTML page with figures. `notes` are appended under "About this page".
pub fn replay_page(report: &Report, recording: &Recording, notes: Vec<String>) -> String {
    let figures = figure::figures(report, recording);
    document(
        report,
        "",
        PageContent {
            recording: Some(recording),
            figures,
            notes,
        },
    )
    .page()
}

fn document(report: &Report, summary: &str, mut page: PageContent<'_>) -> Document {
    let manifest = &report.manifest;
    let mut verdict = skipped::add_to(verdict::verdict(report), manifest);
    let expectations = expectations_by_statement(report);
    // A brief document shows `summary` as its findings, and omits expectations and checks from the text.
    let is_brief = !summary.is_empty()
        && !expectations.is_empty()
        && matches!(verdict.status, Status::Ok | Status::Warning)
        && report.not_exercised().is_empty()
        && manifest.overrides.is_empty()
        && manifest.skipped.is_empty();
    let mut results = results(report, is_brief);
    if is_brief {
        verdict.findings = summary.lines().map(String::from).collect();
        let held = human::counted(expectations.len(), "expectation");
        results.push(Block::Note(format!(
            "{held} held. For other rules and versions, add --profile, as in --profile kafka-4.4."
        )));
    }
    let [overview, timeline, lag, timestamps] =
        ["overview", "timeline", "lag", "timestamps"].map(|name| {
            page.figures
                .extract_if(.., |figure| figure.name == name)
                .next()
                .map(Box::new)
                .map(Block::Figure)
        });
    // The overview comes first, unless the lag, timestamp or timeline figure matters more.
    let has_specific_figure =
        lag.is_some() || timestamps.is_some() || finished(report).any(is_about_one_isr);
    let (early_overview, late_overview) = if has_specific_figure {
        (None, overview)
    } else {
        (overview, None)
    };
    let is_only_about_lags = lag::applies(report) && verdict::is_uneventful(report);
    let [backlog, share_offsets] = lag::backlog_sections(report);
    let notes = page
        .notes
        .iter()
        .cloned()
        .chain(page.recording.into_iter().flat_map(omissions));
    let sections = [
        backlog,
        share_offsets,
        Section::new("overview", "Overview", early_overview).html_only(),
        Section::new(
            "violations",
            "Violated properties",
            [verdict::violations(report)],
        ),
        Section::new(
            "timestamps",
            "Timestamps",
            timestamps::blocks(report).into_iter().chain(timestamps),
        ),
        Section::new("bottlenecks", "Bottlenecks", capacity::table(report)),
        Section::new("incidents", "Incidents", incidents::blocks(report)),
        Section::new(
            "lag",
            "Reported lag",
            lag::reported(report).into_iter().chain(lag),
        ),
        Section {
            in_text: !is_only_about_lags && !verdict::is_only_about_timestamps(report),
            ..Section::new("results", "Results", results)
        },
        super::load::section(manifest),
        clients::section(manifest),
        Section::new("timeline", "Timeline", timeline).html_only(),
        Section::new("overview", "Overview", late_overview).html_only(),
        Section::new("spread", "Spread", spread(report)),
        Section {
            in_text: !is_brief,
            ..expectation_list(expectations, page.recording.is_some())
        },
        Section::new("invariants", "Invariants", [invariant_list(report)]),
        skipped::section(manifest),
        Section::new(
            "changes",
            "ISR changes",
            page.recording
                .into_iter()
                .flat_map(|recording| isr_changes(report, recording)),
        )
        .html_only(),
        Section::new("metrics", "All metrics", all_metrics(report)).html_only(),
        Section {
            in_text: !is_brief,
            ..Section::new("checks", "Checks", checks(report))
        },
        Section::new("missing", "Missing", missing_runs(report)),
        sections::settings(manifest, &report.about),
        sections::reproduce(manifest),
        Section::new("notes", "About this page", notes.map(Block::Text)).html_only(),
    ];
    let files = report
        .folder
        .iter()
        .map(|folder| sections::files(manifest, folder, report.replaced));
    let (duration, seeds) = (human::duration(ms(manifest.duration_ns)), manifest.seeds);
    Document {
        kind: "replay",
        name: manifest.scenario.clone(),
        title: report.title.trim_end_matches('.').into(),
        scope: format!(
            "{duration} of virtual time, {}",
            human::seeds(seeds.first, seeds.count)
        ),
        verdict,
        sections: non_empty(sections.into_iter().chain(files)),
        data: data(report),
    }
}

/// Returns the mean of a metric over the runs of a variant, or 0 if no run has a value.
fn mean(variant: &CellResult, metric: &str) -> f64 {
    variant.metric(metric).mean().unwrap_or(0.0)
}

/// Returns the maximum of a metric over the runs of a variant, or 0 if no run has a value.
fn max(variant: &CellResult, metric: &str) -> f64 {
    variant.metric(metric).max().unwrap_or(0.0)
}

/// Returns the variants that have at least one finished run.
fn finished(report: &Report) -> impl Iterator<Item = &CellResult> {
    report
        .cells
        .iter()
        .filter(|variant| variant.runs_finished > 0)
}

fn names(variants: &[&CellResult]) -> String {
    human::listed(variants.iter().map(|variant| &variant.name))
}

/// Returns the header of the column that names the variant, such as `version` or `ISR rule`.
fn profile_header(report: &Report) -> &'static str {
    sections::profile_noun(&report.manifest).singular
}

/// Returns whether the only partition had ISR shrinks and kept its leader.
fn is_about_one_isr(variant: &CellResult) -> bool {
    variant.partitions == 1
        && !variant.has_limits
        && mean(variant, "isr_shrinks") > 0.0
        && mean(variant, "leader_changes") == 0.0
}

/// Tabulates the mean of each of [`RESULT_COLUMNS`], with one row per variant.
fn results(report: &Report, with_max_lag: bool) -> Vec<Block> {
    if report.manifest.runs_finished == 0 {
        return Vec::new();
    }
    let has_many_seeds = report.manifest.seeds.count > 1;
    let mut table = TableBuilder::new("Results", &report.cells);
    table.text(profile_header(report), |variant| variant.name.clone());
    if has_many_seeds {
        let flapped = |variant: &&CellResult| {
            let (flapped, runs) = (variant.hits("flapped"), variant.runs_finished);
            Cell::number((runs > 0).then(|| flapped as f64 / runs as f64), |_| {
                format!("{flapped} of {runs}")
            })
        };
        table
            .number("flapped", flapped)
            .help("Runs in which a replica left the ISR and came back");
    }
    let max_lag = with_max_lag.then_some(("lag_messages_max", "MaxLag (records)", count as Format));
    for (name, title, format) in RESULT_COLUMNS.into_iter().chain(max_lag) {
        let help = Metric::find(name).map_or("", |metric| metric.doc);
        table
            .number(title, |variant| {
                Cell::number(variant.metric(name).mean(), format)
            })
            .help(help);
    }
    let mut zeros = table.remove_zero_columns();
    // Without a network between producers and brokers there is no latency to measure.
    zeros.retain(|title| !title.ends_with("latency"));
    let means = if has_many_seeds {
        "Values are means over the runs."
    } else {
        ""
    };
    vec![
        table.build(),
        sections::note_of(&[means, &sections::always_zero(&zeros)]),
    ]
}

fn format_interval(interval: Option<Interval>, format: Format) -> String {
    // No metric here can be negative, but the interval of a rare count can.
    interval.map_or("–".into(), |interval| {
        format!(
            "{} to {}",
            format(interval.low.max(0.0)),
            format(interval.high)
        )
    })
}

/// Tabulates the mean, confidence interval and range of each result that differs between seeds.
fn spread(report: &Report) -> Vec<Block> {
    struct Row<'a> {
        variant: &'a str,
        title: &'a str,
        values: &'a Moments,
        format: Format,
    }
    if report.manifest.seeds.count < 2 {
        return Vec::new();
    }
    let rows = finished(report).flat_map(|variant| {
        lag::SPREAD
            .into_iter()
            .chain(RESULT_COLUMNS)
            .map(|(name, title, format)| Row {
                variant: &variant.name,
                title,
                values: variant.metric(name),
                format,
            })
    });
    let table = TableBuilder::new(
        "Spread over the seeds",
        rows.filter(|row| row.values.min() != row.values.max()),
    )
    .text(profile_header(report), |row| row.variant)
    .text("", |row| row.title)
    .number("runs", |row| Cell::count(row.values.count()))
    .number("mean", |row| Cell::number(row.values.mean(), row.format))
    .number("95 % interval", |row| {
        Cell::number(row.values.mean(), |_| {
            format_interval(row.values.mean_interval(), row.format)
        })
    })
    .number("min", |row| Cell::number(row.values.min(), row.format))
    .number("max", |row| Cell::number(row.values.max(), row.format))
    .build();
    if table.is_empty() {
        return vec![Block::text(sections::SEEDS_AGREE)];
    }
    vec![
        table,
        Block::note(
            "The intervals are for the mean (Student's t), over the runs that have the value.",
        ),
    ]
}

/// One expectation with its result under each variant that it applies to.
struct ExpectationGroup<'a> {
    worst: VerdictKind,
    results: Vec<(&'a ExpectationResult, &'a CellResult)>,
}

fn expectations_by_statement(report: &Report) -> Vec<ExpectationGroup<'_>> {
    by_statement(report, |variant| &variant.expectations)
}

fn invariants_by_statement(report: &Report) -> Vec<ExpectationGroup<'_>> {
    by_statement(report, |variant| &variant.invariants)
}

/// Lists the invariants with their results under each variant.
fn invariant_list(report: &Report) -> Block {
    Block::items(invariants_by_statement(report).iter().map(|group| {
        let outcomes = group.results.iter().map(|&(result, variant)| {
            let seed = match result.runs() > 1 && result.kind() != VerdictKind::Held {
                true => format!(" (seed {})", result.first.seed),
                false => String::new(),
            };
            (format!("{}{seed}", result.first.got), variant)
        });
        let details = grouped(outcomes)
            .into_iter()
            .map(|(got, variants)| format!("{}: {got}", names(&variants)));
        Item::new(
            group.worst.into(),
            group.results[0].0.expectation.clone(),
            details.collect(),
        )
    }))
}

fn by_statement(
    report: &Report,
    results_of: fn(&CellResult) -> &[ExpectationResult],
) -> Vec<ExpectationGroup<'_>> {
    let results = report.cells.iter().flat_map(|variant| {
        results_of(variant)
            .iter()
            .map(move |result| ((&result.expectation, &result.place), (result, variant)))
    });
    let groups = grouped(results).into_iter().map(|(_, results)| {
        let worst = [
            VerdictKind::Violated,
            VerdictKind::Inconclusive,
            VerdictKind::PremiseNeverMet,
        ]
        .into_iter()
        .find(|&kind| results.iter().any(|(result, _)| result.kind() == kind));
        ExpectationGroup {
            worst: worst.unwrap_or(VerdictKind::Held),
            results,
        }
    });
    groups.collect()
}

fn describe_outcome(result: &ExpectationResult, runs: u64) -> String {
    let first = &result.first;
    let in_runs = |count: u64| {
        if runs > 1 {
            format!(" in {count} of {runs} runs")
        } else {
            String::new()
        }
    };
    match result.kind() {
        VerdictKind::Held if runs > 1 => format!("held{}", in_runs(result.held)),
        VerdictKind::Held => first.got.clone(),
        VerdictKind::Violated => {
            format!(
                "failed{}: expected {}, got {} (seed {})",
                in_runs(result.violated),
                first.wanted,
                first.got,
                first.seed
            )
        }
        VerdictKind::PremiseNeverMet => {
            format!("not tested, because this never happened: {}", first.premise)
        }
        VerdictKind::Inconclusive => format!(
            "inconclusive{}: more seeds are needed",
            in_runs(result.inconclusive)
        ),
    }
}

/// Lists the expectations that did not hold, then the others, each in the order of the scenario.
/// `with_premises` adds the premise of each.
fn expectation_list(mut groups: Vec<ExpectationGroup<'_>>, with_premises: bool) -> Section {
    groups.sort_by_key(|group| group.worst == VerdictKind::Held);
    let items = groups.iter().map(|ExpectationGroup { worst, results }| {
        let expectation = results[0].0;
        let outcomes =
            grouped(results.iter().map(|&(result, variant)| {
                (describe_outcome(result, variant.runs_finished), variant)
            }));
        let mut details = outcomes
            .iter()
            .map(|(text, variants)| format!("{}: {text}", names(variants)))
            .collect_vec();
        let failed = results
            .iter()
            .filter(|(result, _)| result.kind() == VerdictKind::Violated);
        let commands = failed
            .map(|(result, _)| result.first.command.clone())
            .collect_vec();
        details
            .extend((!commands.is_empty()).then(|| format!("expected in {}", expectation.place)));
        details
            .extend(with_premises.then(|| format!("tested because {}", expectation.first.premise)));
        Item {
            status: (*worst).into(),
            text: expectation.expectation.clone(),
            details,
            commands,
        }
    });
    Section::new("expectations", "Expectations", [Block::items(items)])
}

/// Tabulates the ISR changes of the first seed. Each time links to the timeline.
fn isr_changes(report: &Report, recording: &Recording) -> Vec<Block> {
    let first_seed = recording.runs.iter().step_by(recording.seeds.len().max(1));
    let runs = grouped(first_seed.zip(&recording.profiles));
    let rows = runs
        .iter()
        .flat_map(|(run, profiles)| run.changes.iter().map(move |change| (change, profiles)));
    let rows = rows.take(CHANGES_MAX).collect_vec();
    let (shown, total) = (
        rows.len() as u64,
        runs.iter().map(|(run, _)| run.changes_total).sum::<u64>(),
    );
    if shown == 0 {
        return Vec::new();
    }
    let table = TableBuilder::new("ISR changes", rows)
        .number("time", |(change, _)| Cell {
            action: Some(Action::ShowTime(ms(change.at))),
            ..Cell::number(Some(ms(change.at)), human::time)
        })
        .text(profile_header(report), |(_, profiles)| {
            profiles.iter().join(", ")
        })
        .text("partition", |(change, _)| change.partition.clone())
        .text(
            "change",
            |(change, _)| if change.joined { "joined" } else { "left" },
        )
        .number("broker", |(change, _)| {
            Cell::number(Some(change.replica.into()), |id| id.to_string())
        })
        .text("ISR after", |(change, _)| change.isr.replace(';', ", "))
        .text("cause", |(change, _)| change.cause)
        .number("leader's LEO", |(change, _)| Cell::count(change.leo))
        .number("HW", |(change, _)| Cell::count(change.hw))
        .number("replica's LEO", |(change, _)| {
            Cell::number(change.replica_leo.map(|leo| leo as f64), count)
        })
        .number("since caught up", |(change, _)| {
            Cell::number(change.since.map(|ms| ms as f64), human::duration)
        })
        .build();
    let more = (shown < total).then(|| {
        format!(
            "The first {} of {}; all are in isr_changes.csv.",
            count(shown),
            count(total)
        )
    });
    let seed =
        (recording.seeds_total > 1).then(|| format!("Shown for seed {}.", recording.seeds[0]));
    [table]
        .into_iter()
        .chain(more.into_iter().chain(seed).map(Block::Note))
        .collect()
}

/// Tabulates every metric that is not 0 in all runs.
fn all_metrics(report: &Report) -> Option<Block> {
    finished(report).next()?;
    let (zeros, others): (Vec<&Metric>, Vec<_>) = METRICS.iter().partition(|metric| {
        let mut values = finished(report).map(|variant| variant.metric(metric.name));
        values
            .all(|values| values.min().unwrap_or(0.0) == 0.0 && values.max().unwrap_or(0.0) == 0.0)
    });
    let title = format!("{} metrics", others.len());
    let mut table = TableBuilder::new("All metrics", others);
    table.text("metric", |metric| Cell {
        subtext: metric.doc.replace('`', ""),
        ..metric.name.into()
    });
    table.text("unit", |metric| {
        if metric.unit.name() == "count" {
            ""
        } else {
            metric.unit.name()
        }
    });
    for variant in finished(report) {
        table.number(&variant.name, |metric| {
            cell_with_spread(variant.metric(metric.name))
        });
    }
    let legend = (report.manifest.seeds.count > 1)
        .then(|| Block::note("Mean; below it the 95 % interval of the mean, and the range."));
    let zeros = Block::Note(format!(
        "0 or without a value: {}.",
        zeros.iter().map(|metric| metric.name).join(", ")
    ));
    Some(Block::collapsed(
        title,
        [table.build()].into_iter().chain(legend).chain([zeros]),
    ))
}

fn cell_with_spread(values: &Moments) -> Cell {
    let exact = |value: f64| human::trimmed(value, 6);
    let rounded = |value: f64| human::trimmed(value, if value.abs() < 10.0 { 3 } else { 1 });
    match values.min().zip(values.max()) {
        Some((min, max)) if min != max => Cell {
            subtext: format!(
                "{}; {} – {}",
                format_interval(values.mean_interval(), rounded),
                exact(min),
                exact(max)
            ),
            ..Cell::number(values.mean(), rounded)
        },
        _ => Cell::number(values.mean(), exact),
    }
}

/// Reports the number of violated properties, and everything that no run tested.
fn checks(report: &Report) -> Vec<Block> {
    let events: u64 = finished(report)
        .flat_map(|variant| &variant.exercised.events)
        .map(|(_, count)| count)
        .sum();
    if events == 0 {
        return Vec::new();
    }
    let violated = report.violations().map(|it| &it.first.property);
    let outcome = match violated.unique().count() {
        0 => "No property was violated".into(),
        count => human::plural(count, "property was violated", "properties were violated"),
    };
    let mut blocks = vec![Block::Text(format!(
        "{outcome} in {} events.",
        count(events)
    ))];
    let untested = finished(report)
        .filter(|variant| !variant.untested.is_empty())
        .map(|variant| {
            let reasons = grouped(
                variant
                    .untested
                    .iter()
                    .map(|(property, reason)| (reason, property.name())),
            );
            (
                reasons
                    .iter()
                    .map(|(reason, names)| format!("{} ({reason})", human::listed(names)))
                    .join(", "),
                variant,
            )
        });
    for (text, variants) in grouped(untested) {
        let under = if variants.len() == finished(report).count() {
            String::new()
        } else {
            format!(" under {}", names(&variants))
        };
        blocks.push(Block::Text(format!("Not tested{under}: {text}.")));
    }
    let status = if report.manifest.strict {
        Status::Failed
    } else {
        Status::Inconclusive
    };
    let missing = report
        .not_exercised()
        .into_iter()
        .map(|missing| format!("{}: {}", missing.criterion, missing.what));
    blocks.push(Block::items(
        missing.map(|text| Item::new(status, text, Vec::new())),
    ));
    let counts = finished(report).flat_map(|variant| {
        let faults = variant
            .exercised
            .faults
            .iter()
            .map(|(name, count)| (format!("fault {name}"), *count));
        variant
            .exercised
            .events
            .iter()
            .map(|&(name, count)| (name.into(), count))
            .chain(faults)
    });
    let totals = grouped(counts)
        .into_iter()
        .map(|(name, counts)| (name, count(counts.iter().sum::<u64>())));
    blocks.push(Block::collapsed(
        "Events and faults by kind",
        [Block::definitions(totals)],
    ));
    blocks
}

fn missing_runs(report: &Report) -> Vec<Block> {
    let manifest = &report.manifest;
    let mut blocks = Vec::new();
    if manifest.runs == 0 {
        blocks.push(Block::text("There is no ISR rule or no seed to run."));
    } else if report.nothing_ran() {
        let duration = human::duration(ms(manifest.duration_ns));
        blocks.push(Block::Text(format!(
            "Nothing happens in the first {duration}. Choose a longer --duration."
        )));
    }
    if report.missing_total > 0 {
        let progress = sections::progress(manifest);
        blocks.push(Block::Text(format!(
            "Interrupted: {progress}. The files contain only complete rows."
        )));
        blocks.push(Block::definitions(report.missing.iter().map(|run| {
            let state = run.reached_ns.map_or("not started".into(), |at| {
                format!("stopped at {}", SimTime::from_nanos(at))
            });
            (format!("{}, seed {}", run.criterion, run.seed), state)
        })));
        let more = report.missing_total - report.missing.len();
        blocks.extend((more > 0).then(|| Block::Text(format!("{more} more runs are missing."))));
    }
    blocks
}

/// Returns a sentence for each kind of data that the charts omit.
fn omissions(recording: &Recording) -> Vec<String> {
    let Recording {
        seeds,
        seeds_total,
        partitions,
        partitions_total,
        partitions_changed,
        runs,
        ..
    } = recording;
    let mut notes = Vec::new();
    if *seeds_total > seeds.len() {
        notes.push(format!(
            "Charts show the first {} of {seeds_total} seeds; tables cover all.",
            seeds.len()
        ));
    }
    if *partitions_total > partitions.len() {
        notes.push(format!(
            "Charts show {} of {partitions_total} partitions, those with the most ISR changes; {partitions_changed} had any. Tables cover all.",
            partitions.len()
        ));
    }
    let kept = |kept: usize, total: u64| {
        ((kept as u64) < total).then(|| format!("{} of {}", count(kept), count(total)))
    };
    let partitions = || runs.iter().flat_map(|run| &run.partitions);
    let samples = partitions()
        .find_map(|partition| kept(partition.samples.at.len(), partition.samples.total));
    notes.extend(samples.map(|kept| {
        format!("Charts show {kept} samples of a partition; the extremes are among them.")
    }));
    // A step is one append, fetch or ISR check of the partition's leader.
    let steps =
        partitions().find_map(|partition| kept(partition.steps.kept.len(), partition.steps.total));
    notes.extend(
        steps.map(|kept| format!("Single steps are shown around ISR changes and faults: {kept}.")),
    );
    let series = runs.iter().find_map(|run| {
        let lags = run
            .lags
            .iter()
            .find_map(|lag| Some(kept(lag.points.len(), lag.total)? + " lags"));
        lags.or(run
            .timestamps
            .iter()
            .find_map(|stamps| Some(kept(stamps.points.len(), stamps.total)? + " timestamps")))
    });
    notes.extend(series.map(|kept| format!("Charts show {kept}; the extremes are among them.")));
    notes
}

/// Builds the data for JSON output. The key `criterion` holds the name of a profile.
fn data(report: &Report) -> Value {
    let variants = report.cells.iter().map(|variant| {
        let runs = variant.runs_finished;
        let metrics = METRICS.iter().zip(&variant.metrics).map(|(metric, stats)| {
            let values = &stats.moments;
            (metric.name, json!({
                "unit": metric.unit.name(), "runs": values.count(), "mean": values.mean(),
                "standard_deviation": values.standard_deviation(), "interval_95_t": values.mean_interval(),
                "min": values.min(), "max": values.max(),
            }))
        });
        let expectation = |result: &ExpectationResult| json!({
            "expectation": result.expectation, "verdict": result.kind(), "runs_held": result.held,
            "runs_premise_never_met": result.premise_never_met, "runs_violated": result.violated,
            "runs_inconclusive": result.inconclusive, "seed": result.first.seed, "got": result.first.got,
            "wanted": result.first.wanted, "premise": result.first.premise, "place": result.place,
            "command": result.first.command,
        });
        let (exercised, flapped) = (&variant.exercised, variant.hits("flapped"));
        let mut data = json!({
            "criterion": variant.name,
            "runs_finished": runs,
            "flapped": {
                "runs": flapped,
                "share": (runs > 0).then(|| flapped as f64 / runs as f64),
                "interval_95_wilson": wilson_interval(flapped, runs),
            },
            "lags": lag::data(variant),
            "violations": variant.violations,
            "timestamps": timestamps::data(variant),
            "not_tested": variant.untested.iter().map(|(property, reason)| json!({ "property": property.name(), "reason": reason })).collect_vec(),
            "metrics": Value::from_iter(metrics),
            "expectations": variant.expectations.iter().map(expectation).collect_vec(),
            "exercised": {
                "events": Value::from_iter(exercised.events.iter().copied()),
                "faults": Value::from_iter(exercised.faults.iter().cloned()),
                "isr_checks": exercised.isr_checks,
                "join_attempts": exercised.join_attempts,
                "invariant_checks": exercised.invariant_checks,
                "hw_within_isr_premise": exercised.hw_within_isr_premise,
                "acks_all_acknowledged": exercised.acks_all_acknowledged,
            },
        });
        if capacity::applies(variant) {
            data["capacity"] = capacity::data(variant);
        }
        if !variant.invariants.is_empty() {
            data["invariants"] = variant.invariants.iter().map(expectation).collect();
        }
        data
    });
    let manifest = &report.manifest;
    let failures = report.cells.iter().flat_map(|cell| {
        let failing = cell
            .violations
            .iter()
            .filter(|violation| violation.first.exit_code(manifest.strict) != ExitCode::Held);
        failing.map(|violation| {
            let mut data = json!(violation);
            data["criterion"] = cell.name.as_str().into();
            data
        })
    });
    let failures: Vec<Value> = failures.collect();
    json!({
        "version": VERSION,
        "scenario": manifest.scenario,
        "exit_code": report.exit_code() as u8,
        "duration_ns": manifest.duration_ns,
        "seeds": (0..manifest.seeds.count).map(|index| manifest.seeds.first + index).collect_vec(),
        "command": manifest.command,
        "runs": manifest.runs,
        "runs_finished": manifest.runs_finished,
        "variants": variants.collect_vec(),
        "violations_total": failures.len(),
        "violations": failures,
        "not_exercised": report.not_exercised(),
        "skipped": manifest.skipped,
        "missing_total": report.missing_total,
        "missing": report.missing,
        "folder": report.folder.as_ref().map(|folder| json!({
            "path": folder.display().to_string(), "replaced": report.replaced, "files": manifest.files,
        })),
    })
}
