//! What a replay found.

use super::{
    Block, Cell, Document, Head, Item, Mark, Place, Section, Table, human, incidents, sections, verdict,
};
use crate::VERSION;
use crate::figure::{self, Figure};
use crate::judge::{ExitCode, VerdictKind};
use crate::recording::Recording;
use crate::results::{CellResult, ExpectationResult, Report};
use crate::stats::{Interval, Moments, wilson_interval};
use isrlab_sim::cluster::{METRICS, Metric};
use isrlab_sim::engine::SimTime;
use isrlab_sim::properties::Property;
use serde_json::{Map, Value, json};

/// Writes a number for people.
pub(super) type Show = fn(f64) -> String;

/// The columns of the main table; those that are always 0 are left out.
const MAIN: [(&str, &str, Show); 10] = [
    ("records_lost", "records lost", human::count),
    ("records_failed", "records failed", human::count),
    ("under_min_isr_clock_ms", "UnderMinIsr", human::duration),
    ("under_replicated_clock_ms", "UnderReplicated", human::duration),
    ("isr_shrinks", "IsrShrinks", human::count),
    ("isr_expands", "IsrExpands", human::count),
    ("isr_shrink_first_ms", "first shrink", human::time),
    ("produce_latency_p99_ms", "p99 latency", human::duration),
    ("produce_latency_max_ms", "max latency", human::duration),
    ("records_appended", "records appended", human::count),
];

/// The lags that can be reported: how the names of their metrics begin, and the name of the rule.
const LAGS: [(&str, &str); 5] = [
    ("mirror_lag_jira", "jira"),
    ("mirror_lag_jira_corrected", "jira-corrected"),
    ("mirror_lag_last_polled", "last-polled"),
    ("mirror_lag_end_offsets", "end-offsets"),
    ("share_lag", "share group lag"),
];

/// The most ISR changes in the table of a page.
const CHANGES_MAX: usize = 1_000;

pub struct Replay<'a> {
    pub report: &'a Report,
    /// Only a page has one.
    recording: Option<&'a Recording>,
    figures: Vec<Figure>,
    notes: Vec<String>,
}

/// The sections, the answer first.
const SECTIONS: [fn(&Replay<'_>) -> Option<Section>; 18] = [
    |replay| overview(replay).filter(|_| !has_own_figure(replay)),
    |replay| verdict::violations(replay.report),
    incidents::section,
    lags,
    timestamps,
    results,
    |replay| super::clients::section(&replay.report.manifest),
    timeline,
    |replay| overview(replay).filter(|_| has_own_figure(replay)),
    spread,
    expectations,
    |replay| super::skipped::section(&replay.report.manifest),
    changes,
    metrics,
    checks,
    incomplete,
    settings,
    reproduce,
];

/// A replay for terminals and programs.
pub fn replay(report: &Report) -> Document {
    document(&Replay { report, recording: None, figures: Vec::new(), notes: Vec::new() })
}

/// A replay in one screen, with the scenario's `summary` in place of the findings that repeat the table.
///
/// Returns the full report if there is no summary or no expectation, if a check did not pass, or if a changed setting may
/// have made the summary false.
pub fn replay_brief(report: &Report, summary: &str) -> Document {
    let replay = Replay { report, recording: None, figures: Vec::new(), notes: Vec::new() };
    let mut document = document(&replay);
    let passed =
        matches!(document.verdict.mark, Mark::Good | Mark::Alert) && report.not_exercised().is_empty();
    let held = judged(report).len();
    let is_changed = !report.manifest.overrides.is_empty() || !report.manifest.skipped.is_empty();
    if summary.is_empty() || !passed || held == 0 || is_changed {
        return document;
    }
    document.verdict.findings = summary.lines().map(str::to_owned).collect();
    document.sections.retain(|section| !["results", "expectations", "checks"].contains(&section.id));
    let results = results_with(&replay, &[("lag_messages_max", "MaxLag (records)", human::count)]);
    let results = results.map(|mut section| {
        let held = human::plural(held as f64, "expectation", "expectations");
        section.blocks.push(Block::Note(format!(
            "{held} held. For other rules and versions, add --profile, as in --profile kafka-4.4."
        )));
        section
    });
    document.sections.splice(..0, results);
    document
}

/// A replay as a page with its figures, and `notes` about the folder.
pub fn replay_page(report: &Report, recording: &Recording, notes: Vec<String>) -> String {
    let figures = figure::figures(report, recording);
    document(&Replay { report, recording: Some(recording), figures, notes }).page()
}

fn document(replay: &Replay<'_>) -> Document {
    let manifest = &replay.report.manifest;
    let duration = human::duration(manifest.duration_ns as f64 / 1e6);
    let seeds = if manifest.seeds.count == 1 { "seed" } else { "seeds" };
    let mut found: Vec<Section> = SECTIONS.iter().filter_map(|section| section(replay)).collect();
    found.extend(notes(replay));
    found.extend(files(replay));
    Document {
        kind: "replay",
        name: manifest.scenario.clone(),
        title: replay.report.title.trim_end_matches('.').to_owned(),
        extent: format!("{duration} of virtual time, {seeds} {}", sections::seeds(manifest)),
        verdict: super::skipped::counted_in(verdict::verdict(replay.report), manifest),
        sections: found,
        data: data(replay.report),
    }
}

pub(super) fn mean(variant: &CellResult, metric: &str) -> f64 {
    variant.metric(metric).mean().unwrap_or(0.0)
}

pub(super) fn finished(report: &Report) -> impl Iterator<Item = &CellResult> {
    report.cells.iter().filter(|variant| variant.runs_finished > 0)
}

/// Whatever is the same for several variants once, with all of them.
pub fn grouped<'a, K: PartialEq, V: 'a>(all: impl Iterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in all {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

pub(super) fn names(variants: &[&CellResult]) -> String {
    human::listed(&variants.iter().map(|variant| variant.name.as_str()).collect::<Vec<_>>())
}

/// The rules that reported a lag, and whether it was always right.
pub(super) fn rules(report: &Report) -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    LAGS.into_iter().filter_map(|(lag, rule)| {
        let has = |what: &str| {
            let off = format!("{lag}_{what}");
            finished(report).any(|variant| variant.metric(&off).mean().is_some_and(|off| off > 0.0))
        };
        let is_reported = finished(report).any(|variant| variant.metric(&format!("{lag}_max")).count() > 0);
        is_reported.then(|| (lag, rule, !has("below_max") && !has("above_max")))
    })
}

fn chart(replay: &Replay<'_>, name: &str) -> Option<Block> {
    replay
        .figures
        .iter()
        .find(|figure| figure.name == name)
        .map(|figure| Block::Figure(Box::new(figure.clone())))
}

/// How far each rule was off, and the figure.
fn lags(replay: &Replay<'_>) -> Option<Section> {
    let mut table = Table { caption: "Reported lags, in records".to_owned(), ..Table::default() };
    table.heads = vec![Head::text("lag rule"), variant_head(replay.report)];
    let columns = [
        ("last", "last reported"),
        ("min", "lowest"),
        ("max", "highest"),
        ("below_max", "too low by up to"),
        ("above_max", "too high by up to"),
    ];
    table.heads.extend(columns.map(|(_, title)| Head::number(title, "records")));
    for (lag, rule, _) in rules(replay.report) {
        let rows = finished(replay.report).map(|variant| {
            let cells = columns
                .map(|(what, _)| Cell::number(variant.metric(&format!("{lag}_{what}")).mean(), human::count));
            (cells, variant)
        });
        for (cells, variants) in grouped(rows) {
            let mut row = vec![Cell::text(rule), Cell::text(names(&variants))];
            row.extend(cells);
            table.rows.push(row);
        }
    }
    let mut blocks: Vec<Block> =
        (!table.rows.is_empty()).then_some(Block::Table(table)).into_iter().collect();
    blocks.extend(chart(replay, "lag"));
    Section::of("lag", "Reported lag", Place::Everywhere, blocks)
}

fn overview(replay: &Replay<'_>) -> Option<Section> {
    Section::of("overview", "Overview", Place::Page, chart(replay, "overview").into_iter().collect())
}

/// Whether the scenario is about lags, timestamps, or the ISR of one partition under one leader.
fn has_own_figure(replay: &Replay<'_>) -> bool {
    let is_about_isr = |variant: &CellResult| {
        variant.partitions == 1
            && mean(variant, "isr_shrinks") > 0.0
            && mean(variant, "leader_changes") == 0.0
    };
    replay.figures.iter().any(|figure| ["lag", "timestamps"].contains(&figure.name.as_str()))
        || finished(replay.report).any(is_about_isr)
}

fn timestamps(replay: &Replay<'_>) -> Option<Section> {
    Section::of("timestamps", "Timestamps", Place::Page, chart(replay, "timestamps").into_iter().collect())
}

fn timeline(replay: &Replay<'_>) -> Option<Section> {
    Section::of("timeline", "Timeline", Place::Page, chart(replay, "timeline").into_iter().collect())
}

fn variant_head(report: &Report) -> Head {
    Head::text(sections::variants(&report.manifest).0)
}

fn results(replay: &Replay<'_>) -> Option<Section> {
    results_with(replay, &[])
}

/// The main table, with `more` columns at its end.
fn results_with(replay: &Replay<'_>, more: &[(&str, &str, Show)]) -> Option<Section> {
    let report = replay.report;
    let columns = || MAIN.iter().chain(more).copied();
    if report.manifest.runs_finished == 0 {
        return None;
    }
    let many = report.manifest.seeds.count > 1;
    let mut heads = vec![variant_head(report)];
    if many {
        heads.push(Head::number("flapped", "Runs in which a replica left the ISR and came back"));
    }
    let doc = |name: &str| Metric::find(name).map_or("", |metric| metric.doc);
    heads.extend(columns().map(|(name, title, _)| Head::number(title, doc(name))));
    let rows = report.cells.iter().map(|variant| {
        let mut row = vec![Cell::text(&variant.name)];
        if many {
            let (flapped, runs) = (variant.hits("flapped"), variant.runs_finished);
            row.push(Cell::number((runs > 0).then(|| flapped as f64 / runs as f64), |_| {
                format!("{flapped} of {runs}")
            }));
        }
        row.extend(columns().map(|(name, _, show)| Cell::number(variant.metric(name).mean(), show)));
        row
    });
    let mut table = Table { caption: "Results".to_owned(), rows: rows.collect(), heads };
    let mut zeros = table.take_zeros();
    // Without a network between producers and brokers there is no latency to measure.
    zeros.retain(|title| !title.ends_with("latency"));
    let mut blocks = vec![Block::Table(table)];
    let mut notes = Vec::new();
    if many {
        notes.push("Values are means over the runs.".to_owned());
    }
    if !zeros.is_empty() {
        notes.push(format!("Always 0: {}.", zeros.join(", ")));
    }
    blocks.extend((!notes.is_empty()).then(|| Block::Note(notes.join(" "))));
    let is_aside = rules(report).next().is_some() && verdict::is_calm(report);
    Section::of("results", "Results", if is_aside { Place::Page } else { Place::Everywhere }, blocks)
}

fn interval(interval: Option<Interval>, show: Show) -> String {
    // Nothing here can be negative; the interval of a rare count can.
    interval.map_or_else(
        || "–".to_owned(),
        |found| format!("{} to {}", show(found.low.max(0.0)), show(found.high)),
    )
}

/// Mean, interval and range where there are several seeds.
fn spread(replay: &Replay<'_>) -> Option<Section> {
    if replay.report.manifest.seeds.count < 2 {
        return None;
    }
    let mut rows = Vec::new();
    for variant in finished(replay.report) {
        for (name, title, show) in MAIN {
            let values = variant.metric(name);
            if values.count() > 1 && values.min() != values.max() {
                rows.push(vec![
                    Cell::text(&variant.name),
                    Cell::text(title),
                    Cell::number(Some(values.count() as f64), human::count),
                    Cell::number(values.mean(), show),
                    Cell {
                        text: interval(values.mean_interval(), show),
                        sort: values.mean(),
                        ..Cell::default()
                    },
                    Cell::number(values.min(), show),
                    Cell::number(values.max(), show),
                ]);
            }
        }
    }
    if rows.is_empty() {
        let text = "Every seed gives the same results: no random value of the scenario matters.";
        return Section::of("spread", "Spread", Place::Everywhere, vec![Block::Text(text.to_owned())]);
    }
    let mut heads = vec![variant_head(replay.report), Head::text("")];
    heads.extend(["runs", "mean", "95 % interval", "min", "max"].map(|title| Head::number(title, "")));
    let table = Table { caption: "Spread over the seeds".to_owned(), heads, rows };
    let note = "The intervals are for the mean (Student's t), over the runs that have the value.";
    Section::of(
        "spread",
        "Spread",
        Place::Everywhere,
        vec![Block::Table(table), Block::Note(note.to_owned())],
    )
}

/// An expectation under all variants that it is about.
struct Judged<'a> {
    expectation: &'a str,
    place: &'a str,
    found: Vec<(&'a ExpectationResult, &'a CellResult)>,
}

impl Judged<'_> {
    /// The worst outcome.
    fn kind(&self) -> VerdictKind {
        let has = |wanted| self.found.iter().any(|(found, _)| found.kind() == wanted);
        [VerdictKind::Violated, VerdictKind::Inconclusive, VerdictKind::PremiseNeverMet]
            .into_iter()
            .find(|kind| has(*kind))
            .unwrap_or(VerdictKind::Held)
    }
}

fn judged(report: &Report) -> Vec<Judged<'_>> {
    let all = report
        .cells
        .iter()
        .flat_map(|variant| variant.expectations.iter().map(move |found| (found, variant)));
    let all =
        all.map(|(found, variant)| ((found.expectation.as_str(), found.place.as_str()), (found, variant)));
    grouped(all)
        .into_iter()
        .map(|((expectation, place), found)| Judged { expectation, place, found })
        .collect()
}

/// The worst outcome of each expectation.
pub(super) fn expectation_kinds(report: &Report) -> Vec<VerdictKind> {
    judged(report).iter().map(Judged::kind).collect()
}

pub fn mark(kind: VerdictKind) -> Mark {
    match kind {
        VerdictKind::Held => Mark::Good,
        VerdictKind::Violated => Mark::Bad,
        VerdictKind::PremiseNeverMet | VerdictKind::Inconclusive => Mark::Unsure,
    }
}

/// What came of an expectation.
fn outcome(found: &ExpectationResult, runs: u64) -> String {
    let first = &found.first;
    let in_runs = |count: u64| if runs > 1 { format!(" in {count} of {runs} runs") } else { String::new() };
    match found.kind() {
        VerdictKind::Held if runs > 1 => format!("held{}", in_runs(found.held)),
        VerdictKind::Held => first.got.clone(),
        VerdictKind::Violated => {
            let (wanted, got, seed) = (&first.wanted, &first.got, first.seed);
            format!("failed{}: expected {wanted}, got {got} (seed {seed})", in_runs(found.violated))
        }
        VerdictKind::PremiseNeverMet => {
            format!("not tested, because it never happened that {}", first.premise)
        }
        VerdictKind::Inconclusive => {
            format!("inconclusive{}: more seeds are needed", in_runs(found.inconclusive))
        }
    }
}

fn expectations(replay: &Replay<'_>) -> Option<Section> {
    let mut all = judged(replay.report);
    // What failed first; the order of the scenario within.
    all.sort_by_key(|judged| judged.kind() == VerdictKind::Held);
    let items = all.iter().map(|judged| {
        let outcomes =
            judged.found.iter().map(|(found, variant)| (outcome(found, variant.runs_finished), *variant));
        let mut details: Vec<String> = grouped(outcomes)
            .into_iter()
            .map(|(text, variants)| format!("{}: {text}", names(&variants)))
            .collect();
        let failed = judged.found.iter().filter(|(found, _)| found.kind() == VerdictKind::Violated);
        let commands: Vec<String> = failed.map(|(found, _)| found.first.command.clone()).collect();
        details.extend((!commands.is_empty()).then(|| format!("expected in {}", judged.place)));
        if replay.recording.is_some() {
            details.push(format!("tested because {}", judged.found[0].0.first.premise));
        }
        Item { mark: mark(judged.kind()), text: judged.expectation.to_owned(), details, commands }
    });
    let items: Vec<Item> = items.collect();
    let blocks = if items.is_empty() { Vec::new() } else { vec![Block::Items(items)] };
    Section::of("expectations", "Expectations", Place::Everywhere, blocks)
}

/// The ISR changes of the recorded runs; their times lead into the timeline.
fn changes(replay: &Replay<'_>) -> Option<Section> {
    let recording = replay.recording?;
    let seeds = recording.seeds.len().max(1);
    let first_seed = recording.runs.iter().step_by(seeds.max(1)).zip(&recording.criteria);
    let runs = grouped(first_seed.map(|(run, criterion)| (run, criterion.as_str())));
    let total: u64 = runs.iter().map(|(run, _)| run.changes_total).sum();
    let rows =
        runs.iter().flat_map(|(run, criteria)| run.changes.iter().map(move |change| (change, criteria)));
    let rows = rows.take(CHANGES_MAX).map(|(change, criteria)| {
        let number = |value: i64| Cell::number(Some(value as f64), human::count);
        let at = change.at as f64 / 1e6;
        vec![
            Cell { sort: Some(at), link: format!("@{at}"), ..Cell::text(human::time(at)) },
            Cell::text(criteria.join(", ")),
            Cell::text(&change.partition),
            Cell::text(if change.joined { "joined" } else { "left" }),
            Cell::number(Some(f64::from(change.replica)), |broker| broker.to_string()),
            Cell::text(change.isr.replace(';', ", ")),
            Cell::text(change.cause),
            number(change.leo),
            number(change.hw),
            Cell::number(change.replica_leo.map(|leo| leo as f64), human::count),
            Cell::number(change.since.map(|since| since as f64), human::duration),
        ]
    });
    let rows: Vec<Vec<Cell>> = rows.collect();
    if rows.is_empty() {
        return None;
    }
    let number = |title: &str| Head::number(title, "");
    let heads = vec![
        number("time"),
        variant_head(replay.report),
        Head::text("partition"),
        Head::text("change"),
        number("broker"),
        Head::text("ISR after"),
        Head::text("cause"),
        number("leader's LEO"),
        number("HW"),
        number("its LEO"),
        number("caught up before"),
    ];
    let shown = rows.len() as u64;
    let mut blocks = vec![Block::Table(Table { caption: "ISR changes".to_owned(), heads, rows })];
    let more = format!(
        "The first {} of {}; all are in isr_changes.csv.",
        human::count(shown as f64),
        human::count(total as f64)
    );
    blocks.extend((shown < total).then_some(Block::Note(more)));
    if recording.seeds_total > 1 {
        blocks.push(Block::Note(format!("Of seed {}.", recording.seeds[0])));
    }
    Section::of("changes", "ISR changes", Place::Page, blocks)
}

/// Every metric that is not 0 everywhere.
fn metrics(replay: &Replay<'_>) -> Option<Section> {
    let variants: Vec<&CellResult> = finished(replay.report).collect();
    variants.first()?;
    let (mut zeros, mut rows) = (Vec::new(), Vec::new());
    for (index, metric) in METRICS.iter().enumerate() {
        let values = || variants.iter().map(|variant| &variant.metrics[index].moments);
        if values().all(|values| values.min().unwrap_or(0.0) == 0.0 && values.max().unwrap_or(0.0) == 0.0) {
            zeros.push(metric.name);
            continue;
        }
        let mut row = vec![
            Cell { small: metric.doc.replace('`', ""), ..Cell::text(metric.name) },
            Cell::text(if metric.unit.name() == "count" { "" } else { metric.unit.name() }),
        ];
        row.extend(values().map(with_spread));
        rows.push(row);
    }
    let mut heads = vec![Head::text("metric"), Head::text("unit")];
    heads.extend(variants.iter().map(|variant| Head::number(&variant.name, "")));
    let title = format!("{} metrics", rows.len());
    let table = Table { caption: "All metrics".to_owned(), heads, rows };
    let mut content =
        vec![Block::Table(table), Block::Note(format!("0 or without a value: {}.", zeros.join(", ")))];
    if replay.report.manifest.seeds.count > 1 {
        content.insert(
            1,
            Block::Note("Mean; below it the 95 % interval of the mean, and the range.".to_owned()),
        );
    }
    Section::of("metrics", "All metrics", Place::Page, vec![Block::Fold(title, content)])
}

fn with_spread(values: &Moments) -> Cell {
    let exact = |value: f64| human::trimmed(value, 6);
    let cell = Cell::number(values.mean(), exact);
    if values.count() < 2 || values.min() == values.max() {
        return cell;
    }
    let rounded = |value: f64| human::trimmed(value, if value.abs() < 10.0 { 3 } else { 1 });
    let range = format!("{} – {}", exact(values.min().unwrap_or(0.0)), exact(values.max().unwrap_or(0.0)));
    Cell {
        text: rounded(values.mean().unwrap_or(0.0)),
        small: format!("{}; {range}", interval(values.mean_interval(), rounded)),
        ..cell
    }
}

/// The number of violated properties, and everything that no run tested.
fn checks(replay: &Replay<'_>) -> Option<Section> {
    let report = replay.report;
    let sum = |of: fn(&CellResult) -> u64| finished(report).map(of).sum::<u64>() as f64;
    let events = sum(|variant| variant.exercised.events.iter().map(|(_, count)| count).sum());
    if events == 0.0 {
        return None;
    }
    let is_violated =
        |property: &&Property| report.violations().any(|found| found.first.property == property.name());
    let outcome = match Property::ALL.iter().filter(is_violated).count() {
        0 => "No property was violated".to_owned(),
        count => human::plural(count as f64, "property was violated", "properties were violated"),
    };
    let mut blocks = vec![Block::Text(format!("{outcome} in {} events.", human::count(events)))];
    let untested = finished(report).filter(|variant| !variant.untested.is_empty()).map(|variant| {
        let reasons = grouped(variant.untested.iter().map(|(property, reason)| (reason, property.name())));
        let parts = reasons.iter().map(|(reason, names)| format!("{} ({reason})", human::listed(names)));
        (parts.collect::<Vec<_>>().join(", "), variant)
    });
    blocks.extend(grouped(untested).iter().map(|(text, of)| {
        let under = if of.len() == finished(report).count() {
            String::new()
        } else {
            format!(" under {}", names(of))
        };
        Block::Text(format!("Not tested{under}: {text}."))
    }));
    let missing = report.not_exercised().into_iter().map(|missing| Item {
        mark: if report.manifest.strict { Mark::Bad } else { Mark::Unsure },
        text: format!("{}: {}", missing.criterion, missing.what),
        details: Vec::new(),
        commands: Vec::new(),
    });
    let missing: Vec<Item> = missing.collect();
    blocks.extend((!missing.is_empty()).then_some(Block::Items(missing)));
    let kinds = finished(report).flat_map(|variant| {
        let faults = variant.exercised.faults.iter().map(|(name, count)| (format!("fault {name}"), *count));
        variant.exercised.events.iter().map(|(name, count)| ((*name).to_owned(), *count)).chain(faults)
    });
    let kinds = grouped(kinds)
        .into_iter()
        .map(|(name, counts)| (name, human::count(counts.iter().sum::<u64>() as f64)));
    blocks.push(Block::Fold("Events and faults by kind".to_owned(), vec![Block::Facts(kinds.collect())]));
    Section::of("checks", "Checks", Place::Everywhere, blocks)
}

fn incomplete(replay: &Replay<'_>) -> Option<Section> {
    let (report, manifest) = (replay.report, &replay.report.manifest);
    let mut blocks = Vec::new();
    if manifest.runs == 0 {
        blocks.push(Block::Text("There is no ISR rule or no seed to run.".to_owned()));
    } else if report.nothing_ran() {
        let duration = human::duration(manifest.duration_ns as f64 / 1e6);
        blocks.push(Block::Text(format!(
            "Nothing happens in the first {duration}. Choose a longer --duration."
        )));
    }
    if report.missing_total > 0 {
        blocks.push(Block::Text(format!(
            "Interrupted: {}. The files contain only complete rows.",
            sections::finished(manifest)
        )));
        let missing = report.missing.iter().map(|run| {
            let how = run.reached_ns.map_or_else(
                || "not started".to_owned(),
                |at| format!("stopped at {}", SimTime::from_nanos(at)),
            );
            (format!("{}, seed {}", run.criterion, run.seed), how)
        });
        blocks.push(Block::Facts(missing.collect()));
        let more = report.missing_total - report.missing.len();
        blocks.extend((more > 0).then(|| Block::Text(format!("{more} more runs are missing."))));
    }
    Section::of("missing", "Missing", Place::Everywhere, blocks)
}

fn settings(replay: &Replay<'_>) -> Option<Section> {
    sections::settings(&replay.report.manifest, &replay.report.about)
}

fn reproduce(replay: &Replay<'_>) -> Option<Section> {
    sections::reproduce(&replay.report.manifest, Vec::new())
}

/// What the page leaves out.
fn notes(replay: &Replay<'_>) -> Option<Section> {
    let recording = replay.recording?;
    let mut notes = replay.notes.clone();
    if recording.seeds_total > recording.seeds.len() {
        notes.push(format!(
            "Charts show the first {} of {} seeds; tables cover all.",
            recording.seeds.len(),
            recording.seeds_total
        ));
    }
    if recording.partitions_total > recording.partitions.len() {
        notes.push(format!(
            "Charts show {} of {} partitions, those with the most ISR changes; {} had any. Tables cover all.",
            recording.partitions.len(),
            recording.partitions_total,
            recording.partitions_changed
        ));
    }
    let partitions = || recording.runs.iter().flat_map(|run| &run.partitions);
    let share =
        |kept: usize, total: u64| format!("{} of {}", human::count(kept as f64), human::count(total as f64));
    if let Some(thinned) =
        partitions().map(|of| &of.samples).find(|samples| (samples.at.len() as u64) < samples.total)
    {
        let share = share(thinned.at.len(), thinned.total);
        notes.push(format!("Charts show {share} samples of a partition; the extremes are among them."));
    }
    if let Some(partial) =
        partitions().map(|of| &of.steps).find(|steps| (steps.at.len() as u64) < steps.total)
    {
        let share = share(partial.at.len(), partial.total);
        notes.push(format!("Single steps are shown around ISR changes and faults: {share}."));
    }
    let series = recording.runs.iter().flat_map(|run| {
        let lags = run.lags.iter().map(|lag| ("lags", lag.at.len(), lag.total));
        lags.chain(run.stamps.iter().map(|stamps| ("timestamps", stamps.at.len(), stamps.total)))
    });
    if let Some((what, kept, total)) = series.into_iter().find(|(_, kept, total)| (*kept as u64) < *total) {
        notes.push(format!("Charts show {} {what}; the extremes are among them.", share(kept, total)));
    }
    sections::notes(notes)
}

fn files(replay: &Replay<'_>) -> Option<Section> {
    let folder = replay.report.folder.as_ref()?;
    let replaced = if replay.report.replaced { ", in place of an earlier result" } else { "" };
    let title = format!("Files in {}{replaced}", folder.display());
    let files = sections::files(&replay.report.manifest.files);
    Section::of("files", &title, Place::Terminal, vec![Block::Text(files)])
}

fn data(report: &Report) -> Value {
    let counts = |counts: &[(String, u64)]| -> Map<String, Value> {
        counts.iter().map(|(name, count)| (name.clone(), json!(count))).collect()
    };
    let variants = report.cells.iter().map(|variant| {
        let runs = variant.runs_finished;
        let metrics = METRICS.iter().zip(&variant.metrics).map(|(metric, stats)| {
            let values = &stats.moments;
            (metric.name.to_owned(), json!({
                "unit": metric.unit.name(), "runs": values.count(), "mean": values.mean(),
                "standard_deviation": values.standard_deviation(), "interval_95_t": values.mean_interval(),
                "min": values.min(), "max": values.max(),
            }))
        });
        let expectations = variant.expectations.iter().map(|found| json!({
            "expectation": found.expectation, "verdict": found.kind(), "runs_held": found.held,
            "runs_premise_never_met": found.premise_never_met, "runs_violated": found.violated,
            "runs_inconclusive": found.inconclusive, "seed": found.first.seed, "got": found.first.got,
            "wanted": found.first.wanted, "premise": found.first.premise, "place": found.place,
            "command": found.first.command,
        }));
        let events: Vec<(String, u64)> =
            variant.exercised.events.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        json!({
            "criterion": variant.name,
            "runs_finished": runs,
            "flapped": {
                "runs": variant.hits("flapped"),
                "share": (runs > 0).then(|| variant.hits("flapped") as f64 / runs as f64),
                "interval_95_wilson": wilson_interval(variant.hits("flapped"), runs),
            },
            "violations": variant.violations,
            "not_tested": variant.untested.iter().map(|(property, reason)| json!({ "property": property.name(), "reason": reason })).collect::<Vec<_>>(),
            "metrics": metrics.collect::<Map<String, Value>>(),
            "expectations": expectations.collect::<Vec<_>>(),
            "exercised": {
                "events": counts(&events), "faults": counts(&variant.exercised.faults), "isr_checks": variant.exercised.isr_checks,
                "join_attempts": variant.exercised.join_attempts, "invariant_checks": variant.exercised.invariant_checks,
                "hw_within_isr_premise": variant.exercised.hw_within_isr_premise,
                "acks_all_acknowledged": variant.exercised.acks_all_acknowledged,
            },
        })
    });
    let manifest = &report.manifest;
    let failures = report.cells.iter().flat_map(|cell| {
        let failing =
            cell.violations.iter().filter(|found| found.first.exit_code(manifest.strict) != ExitCode::Held);
        failing.map(|found| {
            let mut data = json!(found);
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
        "seeds": (0..manifest.seeds.count).map(|at| manifest.seeds.first + at).collect::<Vec<_>>(),
        "command": manifest.command,
        "runs": manifest.runs,
        "runs_finished": manifest.runs_finished,
        "variants": variants.collect::<Vec<_>>(),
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
