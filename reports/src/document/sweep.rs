//! What a sweep found.

use super::replay::mark;
use super::{Block, Cell, Document, Head, Item, Mark, Place, Section, Table, Verdict, human, sections};
use super::{MetricColumns, SweepReport, grouped, skipped, sweep_report::MAIN, verdict};
use crate::ReportError;
use crate::figure::{self, Quantity};
use crate::folder::{Manifest, RunState, Source};
use crate::judge::{ExitCode, VerdictKind};
use isrlab_runner::{default_plots, quoted};
use serde_json::{Value, json};

/// Rows of the table of cells, and rows and characters of a table in a terminal.
const CELLS_MAX: usize = 1_500;
const ROWS_MAX: usize = 40;
const WIDTH_MAX: usize = 96;
/// Failing runs that a terminal lists.
const FAILURES_MAX: usize = 10;

/// Metrics that a terminal shows if none was asked for.
const METRICS_MAX: usize = 4;
/// Prefixes of the metrics that come after [`MAIN`] in importance.
const SUBJECTS: [&str; 5] = ["consumer_lag", "mirror_lag", "share_lag", "timestamp", "log_append_time"];

/// Harm to clients, the worst first: the metric, the mean above which a cell counts, and a clause.
/// Every election and every request takes a moment, so times have a threshold, in milliseconds.
const HARMS: [(&str, f64, &str); 4] = [
    ("records_lost", 0.0, "acknowledged records were lost"),
    ("records_failed", 0.0, "produce requests failed"),
    ("produce_wait_ms_max", 1_000.0, "records waited for more than 1 s"),
    ("unavailable_ms_max", 100.0, "partitions were not writable"),
];

/// What the table of cells shows, where it is not 0 everywhere.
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

/// The sections, the answer first.
const SECTIONS: [fn(&SweepReport) -> Option<Section>; 11] = [
    matrices,
    map,
    expectations,
    |report| skipped::section(&report.manifest),
    failures,
    cells,
    seeds,
    unfinished,
    settings,
    reproduce,
    files,
];

/// A sweep for terminals and programs, and as a page.
pub fn sweep(report: &SweepReport) -> Document {
    let manifest = &report.manifest;
    let varied = report.keys.iter().map(|key| format!("{} values of {}", key.values.len(), key.title));
    let mut factors: Vec<String> = varied.collect();
    let (one, many) = sections::variants(manifest);
    factors.push(human::plural(manifest.profiles.len() as f64, one, many));
    factors.push(human::plural(manifest.seeds.count as f64, "seed", "seeds"));
    let shard = if manifest.shard.count > 1 { format!(", shard {}", manifest.shard) } else { String::new() };
    Document {
        kind: "sweep",
        name: manifest.scenario.clone(),
        title: String::new(),
        extent: format!("{} = {} runs{shard}", factors.join(" × "), human::count(manifest.runs as f64)),
        verdict: skipped::counted_in(verdict(report), manifest),
        sections: SECTIONS.iter().filter_map(|section| section(report)).chain(notes(report)).collect(),
        data: data(report),
    }
}

pub fn sweep_page(source: &Source) -> Result<String, ReportError> {
    let manifest: Manifest = source.manifest()?;
    let folder = source.file("");
    Ok(sweep(&SweepReport::read(&folder, &manifest, Vec::new())?).page())
}

pub fn seeds_in_words(manifest: &Manifest) -> String {
    let what = if manifest.seeds.count == 1 { "seed" } else { "seeds" };
    format!("{what} {}", sections::seeds(manifest))
}

fn verdict(report: &SweepReport) -> Verdict {
    let count =
        |wanted: VerdictKind| report.expectations.iter().filter(|known| known.kind() == wanted).count();
    let (all, failed) = (report.expectations.len(), count(VerdictKind::Violated));
    let expectations = human::plural(all as f64, "expectation", "expectations");
    let (is_stable, isr) = cluster(report);
    let (mut clauses, mut findings) = harms(report);
    let violated = report.failed_guarantees.iter().map(|(name, runs)| {
        format!("the property {name} is violated in {}", human::plural(*runs as f64, "run", "runs"))
    });
    let after_loss = usize::from(has_loss(report));
    clauses.splice(after_loss..after_loss, violated);
    let is_healthy = is_stable && clauses.is_empty();
    clauses.extend((is_healthy || !is_stable).then_some(isr));
    let headline = human::capitalized(&clauses[..clauses.len().min(3)].join("; "));
    findings.extend(isr_findings(report));
    let (mark, headline) = match () {
        () if report.exit_code() == ExitCode::Bug => (Mark::Bad, verdict::BUG.to_owned()),
        () if failed > 0 => (Mark::Bad, format!("{headline}; {failed} of {expectations} failed")),
        () if !report.is_finished() => (Mark::Unsure, format!("Not finished. So far: {headline}")),
        () if count(VerdictKind::Held) < all => {
            findings.push(format!(
                "{} of {expectations} held; the others need more seeds or were not tested.",
                count(VerdictKind::Held)
            ));
            (Mark::Unsure, headline)
        }
        () => {
            findings.extend((all > 0).then(|| format!("All {expectations} held.")));
            (if is_healthy { Mark::Good } else { Mark::Alert }, headline)
        }
    };
    Verdict {
        mark: if has_loss(report) || report.runs_violated > 0 { Mark::Bad } else { mark },
        headline,
        findings,
    }
}

fn has_loss(report: &SweepReport) -> bool {
    report.metric("records_lost").is_some_and(|lost| lost.mean.iter().any(|mean| *mean > 0.0))
}

/// For each of [`HARMS`] that happened: a clause for the headline, and findings that say where.
fn harms(report: &SweepReport) -> (Vec<String>, Vec<String>) {
    let (mut clauses, mut findings) = (Vec::new(), Vec::new());
    let cells = |some: usize, all: usize| {
        format!("{} of {}", human::count(some as f64), human::plural(all as f64, "cell", "cells"))
    };
    for (name, threshold, what) in HARMS {
        let Some(metric) = report.metric(name) else { continue };
        let harmed = metric.mean.iter().filter(|mean| **mean > threshold).count();
        clauses.extend((harmed > 0).then(|| format!("{what} in {}", cells(harmed, report.cells.len()))));
        let by_profile = report.manifest.profiles.iter().enumerate().filter_map(|(criterion, profile)| {
            let with: Vec<usize> =
                report.of_criterion(criterion).filter(|&at| metric.mean[at] > threshold).collect();
            let worst = with.iter().map(|&at| metric.max[at]).reduce(f64::max)?;
            let (cells, worst) =
                (cells(with.len(), report.of_criterion(criterion).count()), figure::show(metric, worst));
            Some((format!("{what} in {cells} (up to {worst}){}", bounds(report, &with)), profile.as_str()))
        });
        findings.extend(
            grouped(by_profile).iter().map(|(words, names)| format!("{}: {words}.", human::listed(names))),
        );
    }
    (clauses, findings)
}

/// The number of cells of some criterion in which a share is above 0.
fn hits(report: &SweepReport, name: &str, criterion: usize) -> Vec<usize> {
    let Some(metric) = report.metric(name) else { return Vec::new() };
    report.of_criterion(criterion).filter(|&at| metric.mean[at] > 0.0).collect()
}

/// Whether every replica stayed in the ISR, and a clause that says what happened.
fn cluster(report: &SweepReport) -> (bool, String) {
    if report.cells.is_empty() {
        return (false, "no cell is finished yet".to_owned());
    }
    let count = |name: &str| {
        (0..report.manifest.profiles.len()).map(|at| hits(report, name, at).len()).sum::<usize>()
    };
    let (flapped, shrunk, all) = (count("flapped"), count("shrunk"), human::count(report.cells.len() as f64));
    match (flapped, shrunk) {
        (0, 0) => (true, format!("every replica stayed in the ISR, in all {all} cells")),
        (0, shrunk) => (
            false,
            format!("replicas left the ISR and stayed out in {} of {all} cells", human::count(shrunk as f64)),
        ),
        (flapped, _) => {
            (false, format!("the ISR flapped in {} of {all} cells", human::count(flapped as f64)))
        }
    }
}

/// Where each criterion flapped; criteria of which the same can be said together.
fn isr_findings(report: &SweepReport) -> Vec<String> {
    let mut found: Vec<(String, Vec<&str>)> = Vec::new();
    for (criterion, name) in report.manifest.profiles.iter().enumerate() {
        let all = report.of_criterion(criterion).count();
        let (flapped, shrunk) = (hits(report, "flapped", criterion), hits(report, "shrunk", criterion).len());
        let mut words = match flapped.len() {
            _ if all == 0 => continue,
            0 if shrunk == 0 => "every replica stayed in the ISR".to_owned(),
            0 => "never flapped".to_owned(),
            of if of == all => format!("flapped in all {} cells", human::count(all as f64)),
            of => format!(
                "flapped in {} of {} cells{}",
                human::count(of as f64),
                human::count(all as f64),
                bounds(report, &flapped)
            ),
        };
        if shrunk > flapped.len() {
            let gone = human::plural((shrunk - flapped.len()) as f64, "cell", "cells");
            words += &format!("; in {gone} a replica left and stayed out");
        }
        match found.iter_mut().find(|(known, _)| *known == words) {
            Some((_, names)) => names.push(name),
            None => found.push((words, vec![name])),
        }
    }
    found.into_iter().map(|(words, names)| format!("{}: {words}.", human::listed(&names))).collect()
}

/// The values with which it happened at all, if they are not all.
fn bounds(report: &SweepReport, with: &[usize]) -> String {
    let told = report.keys.iter().enumerate().filter_map(|(key, quantity)| {
        let order = quantity.rising();
        let mut inside: Vec<usize> = with
            .iter()
            .filter_map(|&at| order.iter().position(|value| *value == report.point(report.cells[at])[key]))
            .collect();
        inside.sort_unstable();
        inside.dedup();
        let values: Vec<&str> = inside.iter().map(|&at| quantity.values[order[at]].as_str()).collect();
        Some(format!("{} {}", quantity.title, values_in_words(&inside, &values, quantity)?))
    });
    let told: Vec<String> = told.collect();
    if told.is_empty() { String::new() } else { format!(", only with {}", told.join(" and ")) }
}

/// Some values of a key; none if it is all of them, or too many to name.
fn values_in_words(inside: &[usize], values: &[&str], key: &Quantity) -> Option<String> {
    let (first, last, all) = (*inside.first()?, *inside.last()?, key.values.len());
    let is_stretch = key.numbers.is_some() && last - first + 1 == inside.len();
    match () {
        () if inside.len() == all => None,
        () if inside.len() == 1 => Some(format!("= {}", values[0])),
        () if is_stretch && first == 0 => Some(format!("≤ {}", values[values.len() - 1])),
        () if is_stretch && last + 1 == all => Some(format!("≥ {}", values[0])),
        () if is_stretch => Some(format!("from {} to {}", values[0], values[values.len() - 1])),
        () if inside.len() <= 3 => Some(format!("= {}", values.join(", "))),
        () => None,
    }
}

/// The metrics that a terminal shows: those of `--plot`, or else the most important ones that differ
/// between cells. A loss is always among them.
fn shown_metrics(report: &SweepReport) -> Vec<&MetricColumns> {
    let plots = &report.manifest.plots;
    let is_asked = *plots != default_plots();
    let mut shown: Vec<&MetricColumns> = if is_asked {
        plots.iter().filter_map(|name| report.metric(name)).collect()
    } else {
        // Several seeds are shown as shares of runs, one seed as counts.
        let (mut flaps, mut shrinks) = (["flapped", "isr_flaps"], ["shrunk", "isr_shrinks"]);
        if report.manifest.seeds.count == 1 {
            flaps.reverse();
            shrinks.reverse();
        }
        let differs = |name: &str| report.metric(name).is_some_and(MetricColumns::differs);
        let repeats = |name: &str| {
            [flaps, shrinks].iter().any(|[first, second]| name == *second && differs(first))
                || (shrinks.contains(&name) && hits_differ(report) == 0 && flaps.into_iter().any(differs))
        };
        let main = MAIN.into_iter().filter(|name| !repeats(name)).filter_map(|name| report.metric(name));
        let is_subject =
            |metric: &&MetricColumns| SUBJECTS.iter().any(|start| metric.name.starts_with(start));
        let important = main.chain(report.metrics.iter().filter(is_subject));
        let mut differing: Vec<&MetricColumns> = important.filter(|metric| metric.differs()).collect();
        if differing.is_empty() {
            differing.extend(report.metrics.iter().filter(|metric| metric.differs()));
        }
        differing
    };
    if let Some(lost) = report.metric("records_lost").filter(|_| has_loss(report)) {
        shown.retain(|metric| metric.name != lost.name);
        shown.insert(0, lost);
    }
    if !is_asked {
        shown.truncate(METRICS_MAX);
    }
    shown
}

/// The metrics of a sweep that varies only the seed: a row for each criterion.
fn by_criterion(report: &SweepReport, metrics: &[&MetricColumns]) -> Option<Section> {
    metrics.first()?;
    let mut heads = vec![Head::text(sections::variants(&report.manifest).0)];
    heads.extend(metrics.iter().map(|metric| Head::number(&metric.name, "")));
    let rows = report.cells.iter().enumerate().map(|(at, &cell)| {
        let means = metrics.iter().map(|metric| mean_cell(metric, at));
        std::iter::once(Cell::text(report.criterion_of(cell))).chain(means).collect()
    });
    let table = Table { caption: "Means over the seeds".to_owned(), heads, rows: rows.collect() };
    Section::of("matrix", "", Place::Terminal, vec![Block::Table(table)])
}

fn mean_cell(metric: &MetricColumns, at: usize) -> Cell {
    Cell::number(Some(metric.mean[at]).filter(|mean| !mean.is_nan()), |mean| figure::show(metric, mean))
}

/// The grid in a terminal: for each criterion that differs the last key across, the others down.
fn matrices(report: &SweepReport) -> Option<Section> {
    let metrics = shown_metrics(report);
    let Some((across, down)) = report.keys.split_last() else { return by_criterion(report, &metrics) };
    let mut blocks = Vec::new();
    for metric in metrics {
        let what = figure::meaning(&metric.name);
        let mut tables: Vec<(Vec<Vec<String>>, Vec<&str>)> = Vec::new();
        for (criterion, profile) in report.manifest.profiles.iter().enumerate() {
            let rows = rows(report, metric, criterion);
            match tables.iter_mut().find(|(known, _)| *known == rows) {
                Some((_, names)) => names.push(profile),
                None => tables.push((rows, vec![profile])),
            }
        }
        let (same, differing): (Vec<_>, Vec<_>) = tables
            .into_iter()
            .partition(|(rows, _)| rows.iter().all(|row| row[1..].iter().all(|text| text == "·")));
        if differing.is_empty() {
            blocks.push(Block::Text(format!(
                "{} ({}): 0 in every cell.",
                human::capitalized(&what),
                metric.name
            )));
            continue;
        }
        let down: Vec<&str> = down.iter().map(|key| key.title.as_str()).collect();
        let down = if down.is_empty() { String::new() } else { format!("; down: {}", down.join(", ")) };
        blocks.push(Block::Text(format!(
            "{} ({}; ·: none). Across: {}{down}.",
            human::capitalized(&what),
            metric.name,
            across.title
        )));
        for (mut rows, names) in differing {
            let order = across.rising();
            let width = |column: usize| {
                let head = if column == 0 {
                    human::listed(&names)
                } else {
                    across.values[order[column - 1]].clone()
                };
                rows.iter()
                    .map(|row| row[column].chars().count())
                    .chain([head.chars().count()])
                    .max()
                    .unwrap_or(0)
                    + 2
            };
            let mut sum = 0;
            let columns = (0..=order.len())
                .take_while(|&column| {
                    sum += width(column);
                    sum <= WIDTH_MAX || column < 2
                })
                .count();
            let left_out = (order.len() + 1 - columns, rows.len().saturating_sub(ROWS_MAX));
            rows.truncate(ROWS_MAX);
            let mut heads = vec![Head::text(human::listed(&names))];
            heads.extend(order[..columns - 1].iter().map(|&value| Head::number(&across.values[value], "")));
            let rows = rows.into_iter().map(|row| row.into_iter().take(columns).map(Cell::text).collect());
            blocks.push(Block::Table(Table { caption: what.clone(), heads, rows: rows.collect() }));
            if left_out != (0, 0) {
                blocks.push(Block::Text(format!(
                    "{} more columns and {} more rows are in cells.csv.",
                    left_out.0, left_out.1
                )));
            }
        }
        let same: Vec<&str> = same.into_iter().flat_map(|(_, names)| names).collect();
        blocks.extend(
            (!same.is_empty()).then(|| Block::Text(format!("Always 0 under {}.", human::listed(&same)))),
        );
    }
    Section::of("matrix", "", Place::Terminal, blocks)
}

/// Cells in which a replica left and stayed out.
fn hits_differ(report: &SweepReport) -> usize {
    let criteria = 0..report.manifest.profiles.len();
    criteria
        .map(|at| hits(report, "shrunk", at).len().saturating_sub(hits(report, "flapped", at).len()))
        .sum()
}

/// The highest values first, as in a plot.
fn rows(report: &SweepReport, metric: &MetricColumns, criterion: usize) -> Vec<Vec<String>> {
    let Some((across, down)) = report.keys.split_last() else { return Vec::new() };
    let order = across.rising();
    let ranks: Vec<Vec<usize>> = down.iter().map(Quantity::rising).collect();
    let mut rows: std::collections::BTreeMap<Vec<std::cmp::Reverse<usize>>, Vec<String>> = Default::default();
    for at in report.of_criterion(criterion) {
        let point = report.point(report.cells[at]);
        let (column, row) = point.split_last().expect("there is a key");
        let rank = |(order, value): (&Vec<usize>, &usize)| {
            std::cmp::Reverse(order.iter().position(|known| known == value).unwrap_or(0))
        };
        let texts = rows.entry(ranks.iter().zip(row).map(rank).collect()).or_insert_with(|| {
            let label: Vec<&str> =
                down.iter().zip(row).map(|(key, value)| key.values[*value].as_str()).collect();
            std::iter::once(label.join(", ")).chain(order.iter().map(|_| "?".to_owned())).collect()
        });
        let place = order.iter().position(|value| value == column).unwrap_or(0);
        texts[place + 1] = if metric.mean[at] == 0.0 { "·".to_owned() } else { mean_cell(metric, at).text };
    }
    rows.into_values().collect()
}

fn map(report: &SweepReport) -> Option<Section> {
    if report.cells.is_empty() {
        return None;
    }
    let manifest = &report.manifest;
    let set = |text: &str| format!(" --set {}", quoted(text));
    let option = |name: &String| format!(" --profile {name}");
    let seeds =
        if manifest.seeds.count > 1 { format!(" --seeds {}", manifest.seeds.count) } else { String::new() };
    let values = manifest
        .vary
        .iter()
        .map(|key| key.values.iter().map(|value| set(&format!("{}={value}", key.key))).collect());
    let is_asked =
        |metric: &&MetricColumns| metric.constant().is_none() || manifest.plots.contains(&metric.name);
    let metrics = report.metrics.iter().filter(is_asked).map(|metric| {
        let mut data = json!(metric);
        data["meaning"] = figure::meaning(&metric.name).into();
        data
    });
    let keys = report.keys.iter().zip(&manifest.vary).map(|(key, varied)| {
        json!({ "key": varied.key, "title": key.title, "values": key.values, "numbers": key.numbers, "order": key.rising() })
    });
    let data = json!({
        "keys": keys.collect::<Vec<_>>(),
        "criteria": manifest.profiles,
        "plots": manifest.plots,
        "cells": report.cells,
        "metrics": metrics.collect::<Vec<_>>(),
        "commands": {
            "first": format!("isrlab replay {}", quoted(&manifest.scenario_reference)),
            "criteria": manifest.profiles.iter().map(option).collect::<Vec<_>>(),
            "overrides": manifest.overrides.iter().map(|text| set(text)).collect::<String>(),
            "values": values.collect::<Vec<Vec<String>>>(),
            "seeds": format!(" --seed {}{seeds}", manifest.seeds.first),
        },
    });
    Section::of("map", "Map", Place::Page, vec![Block::Map(data)])
}

fn expectations(report: &SweepReport) -> Option<Section> {
    let items = report.expectations.iter().map(|known| {
        let counts = [
            (known.held, "held in"),
            (known.violated, "failed in"),
            (known.inconclusive, "need more seeds in"),
            (known.premise_never_met, "not tested in"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts: Vec<String> = counts
            .map(|(count, words)| format!("{words} {}", human::plural(*count as f64, "cell", "cells")))
            .collect();
        let mut details = vec![format!("{} ({})", counts.join("; "), known.place)];
        let first = known.failures.first();
        details.extend(first.map(|one| {
            format!("{}: expected {}, got {}", report.cell_in_words(one.cell), one.wanted, one.got)
        }));
        Item {
            mark: mark(known.kind()),
            text: known.expectation.clone(),
            details,
            commands: first.map(|one| one.command.clone()).into_iter().collect(),
        }
    });
    let items: Vec<Item> = items.collect();
    if items.is_empty() {
        return None;
    }
    let mut blocks = vec![Block::Items(items)];
    for known in report.expectations.iter().filter(|known| known.failures.len() > 1) {
        let rows = known.failures.iter().map(|one| {
            let command = Cell { copy: one.command.clone(), ..Cell::text("") };
            vec![
                Cell::text(report.cell_in_words(one.cell)),
                Cell::text(&one.wanted),
                Cell::text(&one.got),
                command,
            ]
        });
        let heads = ["cell", "expected", "got", "command"].map(Head::text).into();
        let table = Table { caption: known.expectation.clone(), heads, rows: rows.collect() };
        blocks.push(Block::Fold(
            format!("Cells that failed: {}", known.expectation),
            vec![Block::Table(table)],
        ));
    }
    Section::of("expectations", "Expectations", Place::Everywhere, blocks)
}

fn failures(report: &SweepReport) -> Option<Section> {
    let item = |failure: &super::Failure| Item {
        mark: Mark::Bad,
        text: format!("{}, seed {}: {}", report.cell_in_words(failure.cell), failure.seed, failure.what),
        details: vec![format!("got {}", failure.got)],
        commands: vec![failure.command.clone()],
    };
    let mut items: Vec<Item> = report.failures.iter().map(item).collect();
    if items.is_empty() {
        return None;
    }
    let rest = items.split_off(items.len().min(FAILURES_MAX));
    let total = human::plural(report.failures_total as f64, "failure", "failures");
    let mut blocks = vec![Block::Text(format!("{total}, all in failures.csv.")), Block::Items(items)];
    if !rest.is_empty() {
        blocks.push(Block::Fold(format!("{} more", rest.len()), vec![Block::Items(rest)]));
    }
    Section::of("failures", "Failed runs", Place::Everywhere, blocks)
}

/// The cells in a table with the commands that repeat them.
fn cells(report: &SweepReport) -> Option<Section> {
    let manifest = &report.manifest;
    let plots = manifest.plots.iter().map(String::as_str).filter(|name| !COLUMNS.contains(name));
    let columns: Vec<&MetricColumns> =
        COLUMNS.into_iter().chain(plots).filter_map(|name| report.metric(name)).collect();
    let mut heads = vec![Head::text(sections::variants(manifest).0)];
    heads.extend(
        report.keys.iter().map(|key| Head { is_number: key.numbers.is_some(), ..Head::text(&key.title) }),
    );
    heads.extend(columns.iter().map(|metric| {
        Head::number(metric.name.replace("_ms", "").replace('_', " "), figure::meaning(&metric.name))
    }));
    let rows = report.cells.iter().enumerate().take(CELLS_MAX).map(|(at, &cell)| {
        let mut row = vec![Cell::text(report.criterion_of(cell))];
        row.extend(report.point(cell).into_iter().zip(&report.keys).map(|(value, key)| Cell {
            sort: key.numbers.as_ref().map(|numbers| numbers[value]),
            ..Cell::text(&key.values[value])
        }));
        row.extend(columns.iter().map(|metric| mean_cell(metric, at)));
        row
    });
    let mut table = Table { caption: "Cells".to_owned(), rows: rows.collect(), heads };
    if table.rows.is_empty() {
        return None;
    }
    let zeros = table.take_zeros();
    let shown = table.rows.len();
    let mut notes = vec!["Values are means over the runs of a cell.".to_owned()];
    notes.extend((!zeros.is_empty()).then(|| format!("Always 0: {}.", zeros.join(", "))));
    notes.extend(
        (shown < report.cells.len())
            .then(|| format!("The first {shown} of {} cells; all are in cells.csv.", report.cells.len())),
    );
    let constant = report
        .metrics
        .iter()
        .filter_map(|metric| Some((metric.name.clone(), metric.constant().filter(|value| *value != 0.0)?)));
    let constant: Vec<(String, String)> =
        constant.map(|(name, value)| (name, human::trimmed(value, 3))).collect();
    let mut blocks = vec![Block::Table(table), Block::Note(notes.join(" "))];
    blocks.extend(
        (!constant.is_empty())
            .then(|| Block::Fold("The same in every cell".to_owned(), vec![Block::Facts(constant)])),
    );
    Section::of("cells", "Cells", Place::Page, blocks)
}

fn seeds(report: &SweepReport) -> Option<Section> {
    if report.manifest.seeds.count < 2 || report.cells.is_empty() {
        return None;
    }
    let varies =
        report.metrics.iter().any(|metric| metric.min.iter().zip(&metric.max).any(|(min, max)| min < max));
    let text = if varies {
        "Intervals have 95 % confidence (Wilson for shares of runs, Student's t for means)."
    } else {
        "Every seed gives the same results: no random value of the scenario matters."
    };
    Section::of("seeds", "Seeds", Place::Everywhere, vec![Block::Text(text.to_owned())])
}

fn unfinished(report: &SweepReport) -> Option<Section> {
    if report.is_finished() {
        return None;
    }
    let manifest = &report.manifest;
    let runs = if manifest.state == RunState::Unfinished {
        "The sweep is still running or was killed.".to_owned()
    } else {
        format!("{}.", sections::finished(manifest))
    };
    let command = format!("isrlab sweep --resume {}", report.folder.display());
    let blocks = vec![Block::Text(runs), Block::Command { label: "To resume it:".to_owned(), command }];
    Section::of("unfinished", "Not finished", Place::Everywhere, blocks)
}

fn settings(report: &SweepReport) -> Option<Section> {
    sections::settings(&report.manifest, "")
}

fn reproduce(report: &SweepReport) -> Option<Section> {
    sections::reproduce(&report.manifest, Vec::new())
}

fn files(report: &SweepReport) -> Option<Section> {
    let replaced = if report.replaced { ", in place of an earlier result" } else { "" };
    let title = format!("Files in {}{replaced}", report.folder.display());
    let files = sections::files(&report.manifest.files);
    Section::of("files", &title, Place::Terminal, vec![Block::Text(files)])
}

fn notes(report: &SweepReport) -> Option<Section> {
    let mut notes = report.notes.clone();
    let shard = report.manifest.shard;
    if shard.count > 1 {
        notes.push(format!(
            "This is shard {} of {}: isrlab merge combines the shards.",
            shard.index, shard.count
        ));
    }
    Section::of("notes", "Notes", Place::Everywhere, notes.into_iter().map(Block::Text).collect())
}

fn data(report: &SweepReport) -> Value {
    let manifest = &report.manifest;
    let mut means = shown_metrics(report);
    means.extend(MAIN.into_iter().filter_map(|name| report.metric(name)));
    let hits = |name: &str, at: usize| {
        report.metric(name).map(|metric| (metric.mean[at] * f64::from(metric.runs[at])).round() as u64)
    };
    let cells = report.cells.iter().enumerate().map(|(at, &cell)| {
        let settings = manifest
            .vary
            .iter()
            .zip(report.point(cell))
            .map(|(key, value)| (key.key.clone(), json!(key.values[value])));
        let mut data = json!({
            "cell": cell, "criterion": report.criterion_of(cell),
            "settings": settings.collect::<serde_json::Map<String, Value>>(),
            "runs": report.metric("flapped").map(|metric| metric.runs[at]),
            "flapped": hits("flapped", at), "shrunk": hits("shrunk", at),
        });
        means.iter().for_each(|metric| data[format!("{}_mean", metric.name)] = json!(metric.mean[at]));
        data
    });
    let expectations = report.expectations.iter().map(|known| {
        let first = known.failures.first().map(|one| {
            json!({ "cell": one.cell, "got": one.got, "wanted": one.wanted, "command": one.command })
        });
        json!({
            "expectation": known.expectation, "place": known.place, "verdict": known.kind(),
            "cells": known.held + known.premise_never_met + known.violated + known.inconclusive, "held": known.held,
            "premise_never_met": known.premise_never_met, "violated": known.violated,
            "inconclusive": known.inconclusive, "first": first,
        })
    });
    json!({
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
        "cells": cells.collect::<Vec<_>>(),
        "expectations": expectations.collect::<Vec<_>>(),
        "skipped": manifest.skipped,
        "failures_total": report.failures_total,
        "failures": report.failures.iter().take(FAILURES_MAX).collect::<Vec<_>>(),
        "notes": report.notes,
        "folder": report.folder.display().to_string(),
        "files": manifest.files,
    })
}
