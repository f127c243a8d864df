//! The lag that each rule reports for a mirror or share group, drawn over the true lag.
//!
//! A *mirror* is a MirrorMaker task. A *rule* is one way to compute its lag, or that of a share
//! group. The *true lag* is the number of records still to be replicated or delivered.

use isrlab_sim::cluster::LagCounts;
use itertools::Itertools;

use super::{
    Data, Figure, Interpolation, Panel, Replay, Scale, Shape, Style, Subplot, Texts, Unit, bands,
    fault_legend, palette, spans_where, times_ms,
};
use crate::human;
use crate::recording::LagSeries;

/// The true lag is wide, so that it remains visible where the reported lag equals it.
const TRUE_LAG: Style = Style::new("c4", Shape::Wide);
const NOT_REPORTED: Style = Style::new("c0", Shape::Hatch);
/// A rule's subplot gets a separate scale if the figure's range is over this many times its range.
const OWN_SCALE_RATIO: f64 = 8.0;

pub fn figure(replay: &Replay<'_>) -> Option<Figure> {
    let all = || replay.runs().flat_map(|run| &run.lags);
    all().next()?;
    let points = all().flat_map(|lag| &lag.points);
    let (low, high) =
        extremes(points.flat_map(|point| point.reported.iter().flatten().chain([&point.true_lag])));
    let mut panels = Vec::new();
    for group in &replay.groups {
        for (index, lag) in group.run.lags.iter().enumerate() {
            let title = format!("{} on {}, {}", lag.actor, lag.partition, group.profiles);
            let rules = (0..lag.rules.len()).map(|rule| subplot(lag, rule, low, high));
            let subplots = std::iter::once(backlog(lag)).chain(rules).collect();
            panels.push(Panel {
                bands: bands(&group.run.faults, Some(&lag.actor)),
                ..replay.panel(group, index, title, subplots)
            });
        }
    }
    let mut legend = vec![
        palette::series(0).labelled("reported lag"),
        TRUE_LAG.labelled("true lag"),
    ];
    if all()
        .flat_map(|lag| &lag.rules)
        .any(|(_, counts)| counts.unknown > 0)
    {
        legend.push(NOT_REPORTED.labelled("no lag reported"));
    }
    legend.extend(fault_legend(&panels));
    let texts = Texts {
        name: "lag",
        subject: "reported and true lag",
        description: "The lag that each rule reports, and the true number of records, over virtual time.",
        note: &replay.omission_note(&panels, |run| run.lags_total, "lags"),
    };
    Some(replay.figure(texts, legend, panels))
}

/// Returns the smallest range that contains 0 and all `lags`.
fn extremes<'a>(lags: impl Iterator<Item = &'a i64>) -> (f64, f64) {
    lags.fold((0.0, 0.0), |(low, high), &lag| {
        (low.min(lag as f64), high.max(lag as f64))
    })
}

/// Plots the true lag alone, because a rule that is far off makes it too small to read.
fn backlog(lag: &LagSeries) -> Subplot {
    let times = lag.points.iter().map(|point| point.at_ns).collect_vec();
    let true_lags = lag.points.iter().map(|point| &point.true_lag);
    let (_, high) = extremes(true_lags.clone());
    let line = Data::Line {
        x: times_ms(&times),
        y: true_lags.map(|&lag| Some(lag as f64)).collect(),
        interpolation: Interpolation::Step,
    };
    let y = Scale::linear(Unit::Count, 0.0, high.max(1.0) * 1.07);
    let title = "true backlog, records".to_owned();
    Subplot::new(title, 60.0, y, vec![TRUE_LAG.mark("true", line)])
}

/// Plots one rule. `low` and `high` are the range of all lags in the figure, in records.
fn subplot(lag: &LagSeries, rule_index: usize, low: f64, high: f64) -> Subplot {
    let (name, counts) = &lag.rules[rule_index];
    let times = lag.points.iter().map(|point| point.at_ns).collect_vec();
    let true_lags = lag
        .points
        .iter()
        .map(|point| Some(point.true_lag))
        .collect_vec();
    let reported = lag
        .points
        .iter()
        .map(|point| *point.reported.get(rule_index)?)
        .collect_vec();
    let line = |lags: &[Option<i64>]| {
        let y = lags.iter().map(|lag| lag.map(|lag| lag as f64)).collect();
        Data::Line {
            x: times_ms(&times),
            y,
            interpolation: Interpolation::Step,
        }
    };
    let mut marks = vec![
        TRUE_LAG.mark("true", line(&true_lags)),
        palette::series(0).mark("reported", line(&reported)),
    ];
    let is_unknown = times
        .iter()
        .copied()
        .zip(reported.iter().map(Option::is_none));
    let spans = spans_where(is_unknown, times.last().copied().unwrap_or(0));
    if !spans.is_empty() {
        // The span is drawn first, so that it does not cover the true lag.
        marks.insert(
            0,
            NOT_REPORTED.mark("no lag reported", Data::Spans { lane: None, spans }),
        );
    }
    let (rule_low, rule_high) = extremes(true_lags.iter().chain(&reported).flatten());
    let (low, high) = if (rule_high - rule_low) * OWN_SCALE_RATIO < high - low {
        (rule_low, rule_high)
    } else {
        (low, high)
    };
    let padding = (high - low).max(1.0) * 0.07;
    let y = Scale::linear(
        Unit::Count,
        if low < 0.0 { low - padding } else { 0.0 },
        high.max(1.0) + padding,
    );
    Subplot::new(
        format!("{name}, records: {}", accuracy(counts)),
        42.0,
        y,
        marks,
    )
}

/// Lists the share of the samples that were exact, stale, wrong and unknown.
fn accuracy(counts: &LagCounts) -> String {
    let kinds = counts.by_accuracy().into_iter();
    kinds
        .filter(|&(_, samples)| samples > 0)
        .map(|(name, samples)| {
            format!(
                "{} {name}",
                human::share(samples as f64 / counts.samples as f64)
            )
        })
        .join(", ")
}
