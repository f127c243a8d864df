//! The tables of finished runs: their metrics, statistics over the seeds, and checks.

use isrlab_runner::stats::{Moments, Quantiles};
use isrlab_runner::{CheckKind, CheckTotal, Outcome, RunRecord, Status};
use isrlab_sim::cluster::{METRICS, MetricValue};
use schemars::JsonSchema;
use serde::Serialize;

use super::format::{Digits, Millis, Table};
use crate::wording::{evidence, unit};

/// One row is one run. The columns after `duration_ms` are the metrics, which expectations can use, too. Metrics of
/// mirrors, share groups, timestamps and limits are left out if the scenario has none of these.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "summary")]
pub(crate) struct SummaryRow {
    /// The outcome of this run's checks, as in `checks.csv`.
    #[schemars(with = "String")]
    outcome: Outcome,
    /// Virtual length of the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    duration_ms: Option<Millis>,
    #[schemars(skip)]
    metrics: Vec<Option<String>>,
}

impl SummaryRow {
    pub(crate) fn table(omitted: &[String]) -> Table {
        let mut table = Table::of::<Self>();
        table
            .columns
            .extend(METRICS.iter().map(|it| (it.name.into(), it.doc.into())));
        table.columns.retain(|column| !omitted.contains(&column.0));
        table
    }

    pub(crate) fn new(record: &RunRecord, outcome: Outcome, omitted: &[String]) -> Self {
        let has = |name: &str| omitted.iter().all(|it| it != name);
        let indexes = (0..METRICS.len()).filter(|&index| has(METRICS[index].name));
        let text = |value| match value {
            MetricValue::Nanos(nanos) => Millis(nanos).to_string(),
            value => value.to_string(),
        };
        SummaryRow {
            outcome,
            duration_ms: has("duration_ms").then_some(Millis(record.duration_ns)),
            metrics: indexes
                .map(|index| record.metric(index).map(text))
                .collect(),
        }
    }
}

/// One row is one check over all seeds of a cell. A check of the whole command has no profile.
/// [Verdicts](./verdicts.md) explains the checks.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "checks")]
pub(crate) struct CheckRow<'a> {
    /// The subject: `self-check`, `guarantee`, `invariant`, `expectation`, `allowed-loss`, `start`, `completion`,
    /// `fault`, `setting`, `premise`, `harm` or `probe`.
    #[schemars(with = "String")]
    kind: CheckKind,
    /// The name of the subject, or a sentence.
    name: &'a str,
    /// The result of the worst run: `not-tested`, `held`, `undecided`, `allowed` or `violated`.
    #[schemars(with = "String")]
    status: Status,
    /// Its effect on the exit code: `not-applicable`, `passed`, `tolerated`, `skipped`, `incomplete`, `nothing-ran`,
    /// `failed` or `bug`.
    #[schemars(with = "String")]
    outcome: Outcome,
    /// Runs with this status.
    runs: u64,
    /// The first of these runs. The next columns describe it.
    seed: Option<u64>,
    /// The cause of a violated property, or `unknown`.
    cause: &'a str,
    /// The setting that allows the violation.
    allowed_by: Option<&'a str>,
    /// Virtual time of the first violation. For `no-divergence` and `recovers`: when it was found, often
    /// at the end of the run.
    time_ms: Option<Millis>,
    /// Records that the violation affects.
    records: Option<u64>,
    /// The values or the reason behind the status.
    evidence: String,
    /// Where the expectation or setting is written, as `file:line`.
    place: &'a str,
    /// The command that shows the violation.
    command: &'a str,
}

impl<'a> CheckRow<'a> {
    pub(crate) fn new(total: &'a CheckTotal) -> Self {
        let (check, violation) = (&total.check, total.check.violation.as_deref());
        CheckRow {
            kind: check.kind,
            name: &check.name,
            status: check.status,
            outcome: total.outcome,
            runs: total.runs,
            seed: total.seed,
            cause: &check.cause,
            allowed_by: violation.and_then(|it| it.allowed_by.as_deref()),
            time_ms: violation.map(|it| Millis(it.at_ns)),
            records: violation.map(|it| it.records),
            evidence: evidence(check),
            place: &check.place,
            command: &total.command,
        }
    }
}

/// One row is one metric, or one share of runs, over all seeds of a cell. A sweep and a replay of several seeds write
/// it. Quantiles are interpolated as in NumPy and R (type 7). With more than 10,000 different values, they are exact
/// to 0.1 %.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "cells")]
pub(crate) struct CellRow {
    /// A column of `summary.csv`, or a share.
    metric: &'static str,
    /// The unit of the statistics: `count`, `ms`, `1/s` or `share`. A share counts each run as 0 or 1.
    unit: &'static str,
    /// Runs in which the metric has a value. If there are none, there is no row.
    runs: u64,
    /// The arithmetic mean.
    mean: Option<Digits>,
    /// With n − 1. Empty for one run.
    standard_deviation: Option<Digits>,
    /// The smallest value.
    min: Option<Digits>,
    /// The 5 % quantile.
    p05: Option<Digits>,
    /// The 25 % quantile.
    p25: Option<Digits>,
    /// The median.
    p50: Option<Digits>,
    /// The 75 % quantile.
    p75: Option<Digits>,
    /// The 95 % quantile.
    p95: Option<Digits>,
    /// The largest value.
    max: Option<Digits>,
    /// Lower end of the 95 % interval: Student's t for a mean, and Wilson's for a share.
    interval_low: Option<Digits>,
    /// Upper end of that interval.
    interval_high: Option<Digits>,
}

impl CellRow {
    pub(crate) fn new(metric: &'static str, (moments, quantiles): &(Moments, Quantiles)) -> Self {
        // The midpoint of a bin may lie outside the measured range.
        let at = |share| {
            Some(Digits(
                quantiles.at(share)?.clamp(moments.min()?, moments.max()?),
            ))
        };
        CellRow {
            metric,
            unit: unit(metric),
            runs: moments.count(),
            mean: moments.mean().map(Digits),
            standard_deviation: moments.standard_deviation().map(Digits),
            min: moments.min().map(Digits),
            p05: at(0.05),
            p25: at(0.25),
            p50: at(0.5),
            p75: at(0.75),
            p95: at(0.95),
            max: moments.max().map(Digits),
            interval_low: moments.interval(metric).map(|it| Digits(it.low)),
            interval_high: moments.interval(metric).map(|it| Digits(it.high)),
        }
    }
}
