//! The lag metrics. Each rule of a mirror has the same ones, and so do share groups.
//!
//! A mirror is a MirrorMaker 2 connector. A rule is one way to compute the reported lag. "Too low" and
//! "too high" compare that with the true lag, which the simulator knows.

use std::collections::BTreeSet;

use super::Unit::{Count, Milliseconds, PerSecond};
use super::{Metric, MetricValue, Premise, concat, count, metric, nanos};
use crate::cluster::observer::TaskState;
use crate::cluster::summary::{Backlog, Outlook, ReaderSummary};

/// The metrics of the lag rule `$rule`. `$prefix` starts each metric's name.
macro_rules! rule_metrics {
    ($rule:literal, $prefix:literal, $premise:expr) => {
        [
            metric(
                concat!($prefix, "_last"),
                Count,
                $premise,
                |s| {
 let counts = s.lag.rule($rule);
 optional(counts.last.filter(|_| !counts.is_partial)) },
                concat!(
                    "Last lag reported by `",
                    $rule,
                    "`, in records: the sum of all partitions; no value if one with a backlog reports none."
                ),
            ),
            metric(
                concat!($prefix, "_min"),
                Count,
                $premise,
                |s| optional(s.lag.rule($rule).min),
                concat!(
                    "Lowest total lag reported by `",
                    $rule,
                    "`."
                ),
            ),
            metric(
                concat!($prefix, "_max"),
                Count,
                $premise,
                |s| optional(s.lag.rule($rule).max),
                concat!(
                    "Highest total lag reported by `",
                    $rule,
                    "`."
                ),
            ),
            metric(
                concat!($prefix, "_below_max"),
                Count,
                $premise,
                |s| signed(s.lag.rule($rule).below_max),
                concat!(
                    "Largest amount by which `",
                    $rule,
                    "` was too low, in records."
                ),
            ),
            metric(
                concat!($prefix, "_above_max"),
                Count,
                $premise,
                |s| signed(s.lag.rule($rule).above_max),
                concat!(
                    "Largest amount by which `",
                    $rule,
                    "` was too high, in records."
                ),
            ),
            metric(
                concat!($prefix, "_unknown"),
                Count,
                $premise,
                |s| count(s.lag.rule($rule).unknown),
                concat!(
                    "Checks of a partition in which `",
                    $rule,
                    "` reported no lag."
                ),
            ),
            metric(
                concat!($prefix, "_quiet_rises"),
                Count,
                $premise,
                |s| count(s.lag.rule($rule).rises.count),
                concat!(
                    "Times that a partition's lag by `",
                    $rule,
                    "` rose without new records or an altered offset."
                ),
            ),
            metric(
                concat!($prefix, "_quiet_rise_max"),
                Count,
                $premise,
                |s| signed(s.lag.rule($rule).rises.max),
                concat!("Largest such rise by `", $rule, "`, in records."),
            ),
        ]
    };
}

/// The metrics of the true backlogs of all mirrors, or of all share groups.
macro_rules! backlog_metrics {
    ($readers:ident, $prefix:literal, $who:literal, $premise:expr) => {
        [
            metric(
                concat!($prefix, "_backlog_last"),
                Count,
                $premise,
                |s| signed(s.lag.$readers().map(|it| it.backlog.records).sum()),
                concat!("True backlog of all ", $who, "s at the end, in records."),
            ),
            metric(
                concat!($prefix, "_backlog_max"),
                Count,
                $premise,
                |s| {
                    signed(
                        s.lag
                            .$readers()
                            .map(|it| it.backlog.records_max)
                            .max()
                            .unwrap_or(0),
                    )
                },
                concat!("Largest sampled backlog of one ", $who, ", in records."),
            ),
            metric(
                concat!($prefix, "_backlog_growth_per_s"),
                PerSecond,
                $premise,
                |s| total_rate(s.lag.$readers().map(|it| it.backlog.growth_per_s())),
                concat!(
                    "Change of the backlog of all ",
                    $who,
                    "s at the end, in records per second; 0 without a clear trend."
                ),
            ),
            metric(
                concat!($prefix, "_backlog_gone_ms"),
                Milliseconds,
                $premise,
                |s| gone(s.lag.$readers()),
                concat!(
                    "Time from which every ",
                    $who,
                    " has only records in flight. After the run's end it is a prediction."
                ),
            ),
            metric(
                concat!($prefix, "_throughput_per_s"),
                PerSecond,
                $premise,
                |s| total_rate(s.lag.$readers().map(|it| it.backlog.throughput_per_s())),
                concat!(
                    "Records that all ",
                    $who,
                    "s processed per second, each from the first to the last time that it had any."
                ),
            ),
            metric(
                concat!($prefix, "_partition_backlog_max"),
                Count,
                $premise,
                |s| {
                    signed(
                        partitions(s.lag.$readers())
                            .map(|it| it.records_max)
                            .max()
                            .unwrap_or(0),
                    )
                },
                concat!(
                    "Largest sampled backlog of a ",
                    $who,
                    " in one partition, in records."
                ),
            ),
            metric(
                concat!($prefix, "_partitions_behind"),
                Count,
                $premise,
                |s| {
                    count(
                        partitions(s.lag.$readers())
                            .filter(|it| it.outlook().is_behind())
                            .count() as u64,
                    )
                },
                concat!("Partitions in which a ", $who, " is behind at the end."),
            ),
        ]
    };
}

/// All lag metrics, in the order of the columns of `summary.csv`.
pub(crate) const METRICS: &[Metric] =
    &concat::<{ 6 * 8 + MIRRORS.len() + GROUPS.len() + 2 * 7 + OUTCOMES.len() }>(&[
        &rule_metrics!("jira", "mirror_lag_jira", Premise::MIRRORED),
        &rule_metrics!(
            "jira-corrected",
            "mirror_lag_jira_corrected",
            Premise::MIRRORED
        ),
        &rule_metrics!("last-polled", "mirror_lag_last_polled", Premise::MIRRORED),
        &rule_metrics!("end-offsets", "mirror_lag_end_offsets", Premise::MIRRORED),
        &rule_metrics!("flushed", "mirror_lag_flushed", Premise::MIRRORED),
        MIRRORS,
        &rule_metrics!("kip-1226", "share_lag", Premise::SHARED),
        GROUPS,
        &backlog_metrics!(mirrors, "mirror", "mirror", Premise::MIRRORED),
        &backlog_metrics!(share_groups, "share", "share group", Premise::SHARED),
        OUTCOMES,
    ]);

#[rustfmt::skip]
const OUTCOMES: &[Metric] = &[
    metric("mirror_tasks_failed", Count, Premise::MIRRORED, |s| count(s.lag.mirrors().map(|it| tasks(it, has_failed)).sum()),
        "Tasks of mirrors that have failed at the end."),
    metric("mirror_tasks_behind", Count, Premise::MIRRORED, |s| count(s.lag.mirrors().map(tasks_behind).sum()),
        "Tasks of mirrors that are behind at the end, or have failed."),
    metric("share_groups_behind", Count, Premise::SHARED, |s| count(s.lag.share_groups().filter(|it| it.outlook().is_behind()).count() as u64),
        "Share groups that are behind at the end."),
    metric("share_records_unprocessed", Count, Premise::SHARED, |s| signed(s.lag.share_groups().map(ReaderSummary::dropped).sum()),
        "Records that share groups passed and never processed."),
    metric("lag_records_unread", Count, Premise::LAG, |s| signed(s.lag.unread.values().sum()),
        "Records of mirrored topics that no mirror reads, because of `source.partition`."),
];

#[rustfmt::skip]
const MIRRORS: &[Metric] = &[
    metric("mirror_records_duplicated", Count, Premise::MIRRORED, |s| count(s.history.mirrors.duplicated),
        "Records that mirrors appended to their targets again, after a retry or a crash."),
    metric("mirror_records_skipped", Count, Premise::MIRRORED, |s| count(s.history.mirrors.skipped),
        "Records of a source that a mirror passed and never copied."),
];

#[rustfmt::skip]
const GROUPS: &[Metric] = {
    type P = Premise;
    &[
        metric("share_records_acknowledged", Count, P::SHARED, |s| count(s.lag.groups.acknowledged),
            "Records that members of share groups have accepted or rejected."),
        metric("share_writes", Count, P::SHARED, |s| count(s.lag.groups.writes),
            "Writes to the share coordinator that share-partition leaders sent."),
        metric("share_writes_failed", Count, P::SHARED, |s| count(s.lag.groups.writes_failed),
            "Writes to the share coordinator that failed, or whose response was lost, because of a fault."),
        metric("share_writes_late", Count, P::SHARED, |s| count(s.lag.groups.writes_late),
            "Writes to the share coordinator that were delayed by a fault."),
    ]
};

fn has_failed(outlook: Outlook) -> bool {
    matches!(outlook, Outlook::Down(TaskState::Failed(_)))
}

fn partitions<'a>(
    all: impl Iterator<Item = &'a ReaderSummary>,
) -> impl Iterator<Item = &'a Backlog> {
    all.flat_map(|it| &it.partitions).map(|it| &it.backlog)
}

/// Counts the tasks of a mirror that have a partition with such an outlook.
fn tasks(mirror: &ReaderSummary, is_counted: fn(Outlook) -> bool) -> u64 {
    let counted = mirror
        .partitions
        .iter()
        .filter(|it| is_counted(it.backlog.outlook()));
    BTreeSet::from_iter(counted.map(|it| it.task)).len() as u64
}

fn tasks_behind(mirror: &ReaderSummary) -> u64 {
    // A slow growth shows in the total first.
    tasks(mirror, Outlook::is_behind).max(mirror.outlook().is_behind().into())
}

fn total_rate(rates: impl Iterator<Item = f64>) -> Option<MetricValue> {
    // The sum of no floats is −0.
    Some(MetricValue::PerSecond(rates.sum::<f64>() + 0.0))
}

fn gone<'a>(mut readers: impl Iterator<Item = &'a ReaderSummary>) -> Option<MetricValue> {
    nanos(readers.try_fold(0, |latest, reader| {
        Some(reader.outlook().gone_at()?.as_nanos().max(latest))
    })?)
}

fn optional(value: Option<i64>) -> Option<MetricValue> {
    value.map(MetricValue::Count)
}

fn signed(value: i64) -> Option<MetricValue> {
    Some(MetricValue::Count(value))
}
