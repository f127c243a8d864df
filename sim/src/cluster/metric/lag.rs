//! The lag metrics. Each rule of a mirror has the same ones, and so do share groups.
//!
//! A mirror is a MirrorMaker 2 task. A rule is one way to compute the reported lag. "Too low" and
//! "too high" compare that with the true lag, which the simulator knows.

use super::Unit::Count;
use super::{Metric, MetricValue, Premise, concat, count, metric};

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
/// All lag metrics, in the order of the columns of `summary.csv`.
pub(crate) const METRICS: &[Metric] =
    &concat::<{ 5 * 6 + 6 + MIRRORS.len() + GROUPS.len() + SCRIPTS.len() }>(&[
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
        SCRIPTS,
    ]);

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

#[rustfmt::skip]
const SCRIPTS: &[Metric] = &[
    metric("lag_script_steps", Count, Premise::LAG, |s| count(s.lag.script_steps),
        "Steps in the scripts of mirrors and share groups that were taken."),
    metric("lag_script_steps_skipped", Count, Premise::LAG, |s| count(s.lag.script_steps_skipped),
        "Steps in the scripts that were skipped, because they were not possible at their time."),
];

fn optional(value: Option<i64>) -> Option<MetricValue> {
    value.map(MetricValue::Count)
}

fn signed(value: i64) -> Option<MetricValue> {
    Some(MetricValue::Count(value))
}
