//! The lag metrics. Each rule of a mirror has the same ones, and so do share groups.
//!
//! A mirror is a MirrorMaker 2 task. A rule is one way to compute the reported lag. "Too low" and
//! "too high" compare that with the true lag, which the simulator knows.

use super::Unit::{Count, Milliseconds, PerSecond};
use super::{Metric, MetricValue, Premise, concat, count, metric, nanos};
use crate::cluster::observer::TaskState;
use crate::cluster::summary::{Backlog, Outlook};

/// The metrics of one lag rule. `$of` is the path of its counts in `RunSummary::lag`. `$prefix`
/// starts each metric's name, and `$who` names the rule in the descriptions.
macro_rules! rule_metrics {
    ([$($of:tt)+], $prefix:literal, $who:literal, $premise:expr) => {
        [
            metric(concat!($prefix, "_last"), Count, $premise, |s| optional(s.lag.$($of)+.last),
                concat!("Last lag reported by ", $who, ", in records; no value if it is unknown.")),
            metric(concat!($prefix, "_min"), Count, $premise, |s| optional(s.lag.$($of)+.min),
                concat!("Lowest lag reported by ", $who, "; no value if it reported none.")),
            metric(concat!($prefix, "_max"), Count, $premise, |s| optional(s.lag.$($of)+.max),
                concat!("Highest lag reported by ", $who, "; no value if it reported none.")),
            metric(concat!($prefix, "_below_max"), Count, $premise, |s| signed(s.lag.$($of)+.below_max),
                concat!("Largest amount by which ", $who, " was too low, in records.")),
            metric(concat!($prefix, "_above_max"), Count, $premise, |s| signed(s.lag.$($of)+.above_max),
                concat!("Largest amount by which ", $who, " was too high, in records.")),
            metric(concat!($prefix, "_unknown"), Count, $premise, |s| count(s.lag.$($of)+.unknown),
                concat!("Checks in which ", $who, " reported no lag.")),
        ]
    };
}

/// The metrics of the true backlogs of all mirrors, or of all share groups.
macro_rules! backlog_metrics {
    ($of_mirrors:literal, $prefix:literal, $who:literal, $premise:expr) => {
        [
            metric(concat!($prefix, "_backlog_last"), Count, $premise,
                |s| signed(s.lag.backlogs($of_mirrors).map(|backlog| backlog.records).sum()),
                concat!("True backlog of all ", $who, "s at the end, in records.")),
            metric(concat!($prefix, "_backlog_max"), Count, $premise,
                |s| signed(s.lag.backlogs($of_mirrors).map(|backlog| backlog.records_max).max().unwrap_or(0)),
                concat!("Largest true backlog of one ", $who, ", in records.")),
            metric(concat!($prefix, "_backlog_growth_per_s"), PerSecond, $premise,
                |s| total_rate(s.lag.backlogs($of_mirrors).map(Backlog::growth_per_s)),
                concat!("Change of the backlog of all ", $who, "s at the end, in records per second; 0 without a clear trend.")),
            metric(concat!($prefix, "_backlog_gone_ms"), Milliseconds, $premise,
                |s| gone(s.lag.backlogs($of_mirrors)),
                concat!("Time from which every ", $who, " has only records in flight. It is a prediction if it is after the end of the run; no value if no end is in sight.")),
            metric(concat!($prefix, "_throughput_per_s"), PerSecond, $premise,
                |s| total_rate(s.lag.backlogs($of_mirrors).map(Backlog::throughput_per_s)),
                concat!("Records that all ", $who, "s processed per second, each from the first to the last time that it had any.")),
        ]
    };
}

/// All lag metrics, in the order of the columns of `summary.csv`.
pub(crate) const METRICS: &[Metric] =
    &concat::<{ 5 * 6 + 6 + MIRRORS.len() + GROUPS.len() + 2 * 5 + OUTCOMES.len() }>(&[
        &rule_metrics!([mirror[0]], "mirror_lag_jira", "`jira`", Premise::MIRRORED),
        &rule_metrics!(
            [mirror[1]],
            "mirror_lag_jira_corrected",
            "`jira-corrected`",
            Premise::MIRRORED
        ),
        &rule_metrics!(
            [mirror[2]],
            "mirror_lag_last_polled",
            "`last-polled`",
            Premise::MIRRORED
        ),
        &rule_metrics!(
            [mirror[3]],
            "mirror_lag_end_offsets",
            "`end-offsets`",
            Premise::MIRRORED
        ),
        &rule_metrics!(
            [mirror[4]],
            "mirror_lag_flushed",
            "`flushed`",
            Premise::MIRRORED
        ),
        MIRRORS,
        &rule_metrics!(
            [share],
            "share_lag",
            "the group coordinator (KIP-1226)",
            Premise::SHARED
        ),
        GROUPS,
        &backlog_metrics!(true, "mirror", "mirror", Premise::MIRRORED),
        &backlog_metrics!(false, "share", "share group", Premise::SHARED),
        OUTCOMES,
    ]);

#[rustfmt::skip]
const OUTCOMES: &[Metric] = &[
    metric("mirror_tasks_failed", Count, Premise::MIRRORED, |s| count_outlooks(s.lag.backlogs(true), has_failed),
        "Mirrors whose task has failed at the end."),
    metric("mirror_tasks_behind", Count, Premise::MIRRORED,
        |s| count_outlooks(s.lag.backlogs(true), |outlook| outlook.is_behind() && !has_failed(outlook)),
        "Mirrors that are behind at the end, but have not failed. Records in flight do not count."),
    metric("share_groups_behind", Count, Premise::SHARED, |s| count_outlooks(s.lag.backlogs(false), Outlook::is_behind),
        "Share groups that are behind at the end. Records in flight do not count."),
    metric("share_records_unprocessed", Count, Premise::SHARED, |s| signed(s.lag.backlogs(false).map(Backlog::dropped).sum()),
        "Records that share groups passed and never processed, because of the delivery limit, a deletion, a truncation or an offset reset."),
    metric("lag_records_unread", Count, Premise::LAG, |s| signed(s.lag.records_unread),
        "Records in partitions without a mirror or share group. Only topics with one on another partition count."),
];

#[rustfmt::skip]
const MIRRORS: &[Metric] = &[
    metric("mirror_records_duplicated", Count, Premise::MIRRORED, |s| count(s.history.mirrors.duplicated),
        "Records that mirrors appended to their targets again, after a retry or a crash."),
    metric("mirror_records_skipped", Count, Premise::MIRRORED, |s| count(s.history.mirrors.skipped),
        "Records of a source that a mirror passed and never copied, for example because they were deleted."),
];

#[rustfmt::skip]
const GROUPS: &[Metric] = {
    type P = Premise;
    &[
        metric("share_lag_quiet_rises", Count, P::SHARED, |s| count(s.lag.groups.quiet_rises),
            "Times the lag rose without new records or offset changes."),
        metric("share_lag_quiet_rise_max", Count, P::SHARED, |s| signed(s.lag.groups.quiet_rise_max),
            "Largest rise of the lag without new records or offset changes, in records."),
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

fn count_outlooks<'a>(
    backlogs: impl Iterator<Item = &'a Backlog>,
    is_counted: fn(Outlook) -> bool,
) -> Option<MetricValue> {
    count(
        backlogs
            .filter(|backlog| is_counted(backlog.outlook()))
            .count() as u64,
    )
}

fn total_rate(rates: impl Iterator<Item = f64>) -> Option<MetricValue> {
    // The sum of no floats is −0.
    Some(MetricValue::PerSecond(rates.sum::<f64>() + 0.0))
}

fn gone<'a>(mut backlogs: impl Iterator<Item = &'a Backlog>) -> Option<MetricValue> {
    nanos(backlogs.try_fold(0, |latest, backlog| {
        Some(backlog.outlook().gone_at()?.as_nanos().max(latest))
    })?)
}

fn optional(value: Option<i64>) -> Option<MetricValue> {
    value.map(MetricValue::Count)
}

fn signed(value: i64) -> Option<MetricValue> {
    Some(MetricValue::Count(value))
}
