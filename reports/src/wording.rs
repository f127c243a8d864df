//! The words for metrics and checks. Text, figures and JUnit share them, so that one label has one meaning.
//!
//! A [`Statistic`] is either a metric of a run, or the *share* of runs in which something happened.
//! A [`Check`] is one result that can affect the exit code, such as that of a property or an expectation.

use isrlab_protocol::TimeMs;
use isrlab_protocol::formula::{Formula, MirrorFormula};
use isrlab_protocol::properties::Property;
use isrlab_protocol::timestamp::{TimestampPolicy, TimestampType};
use isrlab_runner::estimates::Interval;
use isrlab_runner::{Check, CheckKind, Policy, Statistic, Status, Violation};
use isrlab_sim::summary::metric::{OverSeeds, Unit};

use crate::human;

/// Returns the label of a metric, or else its name.
pub(crate) fn label(statistic: Statistic) -> &'static str {
    statistic
        .metric()
        .and_then(|metric| metric.label)
        .unwrap_or(statistic.name())
}

/// Returns `count`, `ms`, `1/s`, or `share` for a share of runs.
pub(crate) fn unit(statistic: Statistic) -> &'static str {
    statistic
        .metric()
        .map_or("share", |metric| metric.unit.name())
}

/// Describes a metric or a share of runs, in whole sentences.
pub(crate) fn doc(statistic: Statistic) -> String {
    let text = match statistic {
        Statistic::Metric(id) => id.metric().doc,
        Statistic::Share(share) => &format!("Fraction of runs in which {}", share.doc),
    };
    text.replace('`', "")
}

/// Whether several seeds are shown by their maximum, and not by their mean.
pub(crate) fn is_maximum(statistic: Statistic) -> bool {
    statistic
        .metric()
        .is_some_and(|metric| metric.over_seeds == OverSeeds::Max)
}

/// Formats a value of a metric.
pub(crate) fn value(statistic: Statistic, value: f64) -> String {
    match statistic.metric().map(|metric| metric.unit) {
        Some(Unit::Moment) => human::moment(value),
        Some(Unit::Milliseconds) => human::duration(value),
        Some(Unit::Bytes) => human::bytes(value),
        Some(Unit::Count | Unit::PerSecond) => human::count(value),
        None => human::share(value),
    }
}

/// Formats a mean and half the width of its interval in one unit: `13.6 ± 0.5 s`. A share is in percentage points.
pub(crate) fn with_margin(statistic: Statistic, mean: f64, margin: f64) -> String {
    rounded(statistic, [mean, margin], margin, |[mean, margin], unit| {
        format!("{mean} ± {margin}{unit}")
    })
}

/// Formats a mean whose interval reaches from 0 to `high`: `1.5 s (0 to 3.3 s)`.
pub(crate) fn with_upper_end(statistic: Statistic, mean: f64, high: f64) -> String {
    rounded(
        statistic,
        [mean, high],
        high - mean,
        |[mean, high], unit| format!("{mean}{unit} (0 to {high}{unit})"),
    )
}

/// Passes a mean, another number and their unit to `join`. If `margin` is negligible, it returns only the mean.
///
/// Both get the decimals that show one digit of `margin`, or two if it begins with 1 or 2.
fn rounded(
    statistic: Statistic,
    [mean, other]: [f64; 2],
    margin: f64,
    join: impl Fn([String; 2], &str) -> String,
) -> String {
    const DECIMALS_MAX: usize = 6;
    /// The margin must be at least this many units of the last decimal.
    const MARGIN_UNITS_MIN: f64 = 3.0;

    let (size, unit) = match (
        statistic.metric().map(|metric| metric.unit),
        mean.abs().max(margin),
    ) {
        (Some(Unit::Moment | Unit::Milliseconds), 1e3..) => (1e3, " s"),
        (Some(Unit::Moment | Unit::Milliseconds), _) => (1.0, " ms"),
        (Some(Unit::Bytes), 1e6..) => (1e6, " MB"),
        (Some(Unit::Bytes), _) => (1.0, " B"),
        (Some(Unit::Count | Unit::PerSecond), _) => (1.0, ""),
        (None, _) => (0.01, " points"),
    };
    let mean = mean / size;
    let other = other / size;
    let margin = margin / size;

    let is_enough = |&decimals: &usize| margin * libm::exp10(decimals as f64) >= MARGIN_UNITS_MIN;
    match (0..=DECIMALS_MAX).find(is_enough) {
        None => human::trimmed(mean, DECIMALS_MAX) + unit,
        Some(0) => join(
            [mean, other].map(|number| human::count(number.round())),
            unit,
        ),
        Some(decimals) => join(
            [mean, other].map(|number| format!("{number:.decimals$}")),
            unit,
        ),
    }
}

/// Formats a mean difference with its sign: `+1.2 ± 0.5 s`.
pub(crate) fn difference(statistic: Statistic, mean: f64, interval: Option<Interval>) -> String {
    let margin = interval.map_or(0.0, |interval| (interval.high - interval.low) / 2.0);
    if mean == 0.0 && margin == 0.0 {
        return "0".to_owned();
    }
    let sign = if mean > 0.0 { "+" } else { "" };
    format!("{sign}{}", with_margin(statistic, mean, margin))
}

/// Names a check, whatever its status.
fn subject(check: &Check) -> String {
    let name = &check.name;
    match check.kind {
        CheckKind::Expectation => format!("the expectation \"{name}\""),
        CheckKind::Invariant => format!("the invariant {name}"),
        CheckKind::Guarantee | CheckKind::AllowedLoss => format!("the property {name}"),
        CheckKind::SelfCheck => format!("the self-check {name}"),
        CheckKind::Fault => format!("the fault \"{name}\""),
        CheckKind::Setting => format!("the setting {name}"),
        _ => name.clone(),
    }
}

/// States the result of a check as a clause.
pub(crate) fn clause(check: &Check) -> String {
    if check.kind == CheckKind::Settling && check.status != Status::Held {
        return "the run was cut short".to_owned();
    }
    subject(check) + verb(check)
}

/// States the result like [`clause`], but also quotes the statement of a guarantee.
pub(crate) fn explained_clause(check: &Check) -> String {
    if check.kind == CheckKind::Guarantee && !check.sentence().is_empty() {
        format!("the guarantee {}{}", stated(check), verb(check))
    } else {
        clause(check)
    }
}

/// Returns the statement of a built-in property, and its name in brackets.
pub(crate) fn stated(check: &Check) -> String {
    format!("\"{}\" ({})", check.sentence(), check.name)
}

/// Returns the words that follow the [`subject`], with a leading space. Some kinds of checks need none.
fn verb(check: &Check) -> &'static str {
    match (check.kind, check.status) {
        (CheckKind::Start | CheckKind::Completion | CheckKind::Premise | CheckKind::Harm, _) => "",
        (CheckKind::Settling, _) => "",
        (CheckKind::Fault, Status::Held) => " happened",
        (CheckKind::Fault, _) => " never happened",
        (CheckKind::Setting, Status::Allowed) => " is not used, which is allowed",
        (CheckKind::Setting, _) => " is not used",
        (_, Status::Held) => " held",
        (_, Status::NotTested) => " was not tested",
        (_, Status::Allowed) if check.policy == Some(Policy::Allowed) => " is violated but allowed",
        (_, Status::Allowed) if check.policy == Some(Policy::KnownRisk) => {
            " is violated by a known bug"
        }
        (_, Status::Allowed) => " is violated as expected",
        (CheckKind::Expectation | CheckKind::SelfCheck, _) => " failed",
        _ => " is violated",
    }
}

/// Returns [`Check::explanation`], and the page of the cause if that is a known bug.
pub(crate) fn explanation_with_page(check: &Check) -> String {
    match check.cause.filter(|cause| cause.is_known_bug()) {
        Some(bug) => format!(
            "{} See {}.",
            check.explanation(),
            isrlab_runner::page_of(bug)
        ),
        None => check.explanation(),
    }
}

/// Returns the words before the time of a violation. Two properties are checked later than they fail.
pub(crate) fn time_label(check: &Check) -> &'static str {
    if check.is(Property::LogsAgree) || check.is(Property::Recovers) {
        "found at"
    } else {
        "first at"
    }
}

/// Returns the values or the reason behind a check.
/// An example is `3 records in orders-0, first at 20.000 s; cause: KAFKA-1211`.
pub(crate) fn evidence(check: &Check) -> String {
    let Some(Violation {
        allowed_by,
        at_ns,
        partition,
        partitions,
        records,
        invariant,
        ..
    }) = check.violation.as_deref()
    else {
        return check.evidence.clone();
    };

    let others = match partitions.saturating_sub(1) {
        0 => String::new(),
        others => format!(" and {}", human::counted(others, "other partition")),
    };
    let at = human::time(human::ms(*at_ns));
    if let Some(invariant) = invariant {
        let follower = invariant
            .follower
            .map_or(String::new(), |id| format!(" (follower {id})"));
        return format!(
            "in {partition}{follower}{others}, first at {at}: {}; {}",
            invariant.event, invariant.state
        );
    }

    let records = if *records == 0 {
        String::new()
    } else {
        human::counted(*records, "record") + " "
    };
    let cause = check
        .cause_label()
        .map_or(String::new(), |label| format!("; cause: {label}"));
    let allowed = allowed_by
        .as_ref()
        .map_or(String::new(), |setting| format!("; allowed by {setting}"));

    let label = time_label(check);
    let facts = format!("{records}in {partition}{others}, {label} {at}{cause}{allowed}");
    human::joined(&facts, "; ", &check.evidence)
}

/// Describes a topic's timestamp type and limits, such as `CreateTime with a limit of 10 s`.
pub(crate) fn timestamp_policy(policy: &TimestampPolicy) -> String {
    if policy.timestamp_type == TimestampType::LogAppendTime {
        return policy.timestamp_type.to_string();
    }

    let limit = |ms: TimeMs| (ms < TimeMs::MAX).then(|| human::duration(ms.as_millis() as f64));
    let limits = match (
        limit(policy.limits.after_max),
        limit(policy.limits.before_max),
    ) {
        (None, None) => "no limit".to_owned(),
        (Some(ahead), None) => format!("a limit of {ahead} ahead"),
        (None, Some(behind)) => format!("a limit of {behind} behind"),
        (Some(ahead), Some(behind)) if ahead == behind => format!("a limit of {ahead}"),
        (Some(ahead), Some(behind)) => format!("limits of {ahead} ahead and {behind} behind"),
    };
    format!("CreateTime with {limits}")
}

/// Whether the terminal and the figure show a formula. The page's table and `lag.csv` also have the others.
pub(crate) fn is_main(formula: &Formula) -> bool {
    use MirrorFormula::{EndOffsets, LastPolled};
    !matches!(formula, Formula::Mirror(LastPolled | EndOffsets))
}
