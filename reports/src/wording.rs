//! The words for metrics and checks. Text, figures and JUnit share them, so that one label has one meaning.
//!
//! A [`Statistic`] is either a metric of a run, or the *share* of runs in which something happened.
//! A [`Check`] is one result that can affect the exit code, such as that of a property or an expectation.

use isrlab_protocol::TimeMs;
use isrlab_protocol::formula::{Formula, MirrorFormula};
use isrlab_protocol::properties::Property;
use isrlab_protocol::timestamp::{TimestampPolicy, TimestampType};
use isrlab_runner::estimates::{ConfidenceInterval, Difference, INTERVAL_SEEDS_MIN, Possible};
use isrlab_runner::{
    Check, CheckKind, CheckTotal, Excuse, Measurement, Observed, Side, Statistic, Violation,
    VoidedRuns,
};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::{MetricUnit, OverSeeds};

use itertools::Itertools;

use crate::human;

/// Returns the name in reports of a metric or a share of runs.
pub fn label(statistic: Statistic) -> &'static str {
    match statistic {
        Statistic::Metric(id) => id.metric().label,
        Statistic::Share(share) => share.label,
    }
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

/// Returns a short title for a metric: the first clause of its documentation, without a remark such as ", within …" on
/// its precision.
pub(crate) fn description(metric: Statistic) -> String {
    let doc = doc(metric);
    let ends = [". ", ": ", "; ", " (", ", within "]
        .into_iter()
        .filter_map(|separator| doc.find(separator));
    let mut clause = doc[..ends.min().unwrap_or(doc.len())]
        .trim_end_matches('.')
        .to_owned();

    // Start in lower case, unless the first word is an abbreviation such as ISR.
    if let [b'A'..=b'Z', b'a'..=b'z', ..] = clause.as_bytes() {
        clause[..1].make_ascii_lowercase();
    }
    clause
}

/// Whether several seeds are shown by their maximum, and not by their mean.
pub(crate) fn is_maximum(statistic: Statistic) -> bool {
    // A loss is often rare, so its mean would hide the run that matters.
    const LOSSES: [MetricId; 2] = [MetricId::RecordsLost, MetricId::RecordsReadThenLost];
    statistic
        .metric()
        .is_some_and(|metric| metric.over_seeds == OverSeeds::Max || LOSSES.contains(&metric.id))
}

/// Formats a value of a metric.
pub(crate) fn value(statistic: Statistic, value: f64) -> String {
    match statistic.metric().map(|metric| metric.unit) {
        Some(MetricUnit::Moment) => human::moment(value),
        Some(MetricUnit::Milliseconds) => human::duration(value),
        Some(MetricUnit::Bytes) => human::bytes(value),
        Some(MetricUnit::Count | MetricUnit::PerSecond) => human::count(value),
        None => human::share(value),
    }
}

/// Formats a value of a metric for a table or a sentence. Unlike on an axis, times all have the same precision.
pub(crate) fn measured(statistic: Statistic, number: f64) -> String {
    match statistic.metric().map(|metric| metric.unit) {
        Some(MetricUnit::Moment | MetricUnit::Milliseconds) => human::measured(number),
        _ => value(statistic, number),
    }
}

/// Formats the value of an expectation in the unit of its limit, such as `10.05 s`.
///
/// It has at least the decimals of its limits, and more if it would otherwise look like a limit or like 0.
pub(crate) fn measured_value(measurement: &Measurement) -> String {
    const DECIMALS_MAX: usize = 12;
    let value = measurement.value;

    let usual = match measurement.unit.as_str() {
        _ if value == 0.0 => 0,
        "" | "ns" => 0,
        "us" | "ms" | "/s" if value.abs() >= 100.0 => 0,
        _ => 2,
    };
    let decimals_of = |limit: &f64| limit.to_string().split('.').nth(1).map_or(0, str::len);
    let of_limits = measurement.limits.iter().map(decimals_of);
    let fewest = of_limits.filter(|_| value != 0.0).fold(usual, usize::max);

    let is_distinct = |&decimals: &usize| {
        let rounded: f64 = format!("{value:.decimals$}")
            .parse()
            .expect("it is a number");
        let mut others = measurement.limits.iter().chain(&[0.0]);
        others.all(|other| rounded.partial_cmp(other) == value.partial_cmp(other))
    };
    let decimals = (fewest..DECIMALS_MAX).find(is_distinct);
    let decimals = decimals.unwrap_or(DECIMALS_MAX);

    let number = human::with_separators(format!("{value:.decimals$}"));
    number + &unit_suffix(&measurement.unit)
}

/// Formats the limit of a [`Measurement`], such as `15 s`, or its range, such as `5 s to 15 s`.
pub(crate) fn limit(measurement: &Measurement) -> String {
    let unit = unit_suffix(&measurement.unit);
    let with_unit = |limit: &f64| human::with_separators(limit.to_string()) + &unit;
    measurement.limits.iter().map(with_unit).join(" to ")
}

/// Returns the text that follows a number, for the unit of a [`Measurement`].
fn unit_suffix(unit: &str) -> String {
    match unit {
        "" | "/s" => unit.to_owned(),
        "us" => " µs".to_owned(),
        "m" => " min".to_owned(),
        "d" => " days".to_owned(),
        _ => format!(" {unit}"),
    }
}

/// Says how many runs a [`Measurement`] stands for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Among {
    OneRun,
    /// It is the closest to a limit of the values of several runs.
    SeveralRuns,
}

/// States the value of an expectation, as in `lag_messages_max = 40 (limit: 50)`.
///
/// If the expectation's `sentence` has the limit with its unit, the value is enough: `at most 10.05 s`.
pub(crate) fn measurement(measurement: &Measurement, sentence: &str, among: Among) -> String {
    let Measurement {
        quantity,
        value,
        limits,
        side,
        ..
    } = measurement;
    let is_exact = *side == Side::Both && limits.len() == 1;
    // The limit would only repeat the value of an equality that held, or a 0 that means "never".
    let is_at_limit =
        limits[..] == [*value] && (is_exact || (*side == Side::Upper && *value == 0.0));

    let qualifier = match side {
        _ if measurement.is_lower_bound => "at least ",
        _ if among == Among::OneRun || is_at_limit => "",
        Side::Upper if *value == 0.0 => "",
        Side::Upper => "at most ",
        Side::Lower => "at least ",
        Side::Both => "",
    };
    let number = measured_value(measurement);

    let limit = limit(measurement);
    let words = format!(" {} ", sentence.replace(", ", " ").replace([';', ':'], " "));
    if !measurement.unit.is_empty() && words.contains(&format!(" {limit} ")) {
        return format!("{qualifier}{number}");
    }

    let equals = if qualifier.is_empty() { "= " } else { "" };
    let text = format!("{quantity} {equals}{qualifier}{number}");
    match side {
        _ if is_at_limit => text,
        Side::Upper => format!("{text} (limit: {limit})"),
        Side::Lower => format!("{text} (lower limit: {limit})"),
        Side::Both => format!("{text} (expected: {limit})"),
    }
}

/// States the value of an expectation in the `shown` run, and the one that came `closest` to its limit in all `seeds`:
/// `8.70 s, and at most 10.22 s in 20 seeds`.
pub(crate) fn shown_and_closest(
    shown: &Measurement,
    closest: &Measurement,
    sentence: &str,
    seeds: u64,
) -> String {
    let own = measurement(shown, sentence, Among::OneRun);
    let seeds = human::counted(seeds, "seed");
    let extreme = measured_value(closest);
    if shown.quantity != closest.quantity {
        let closest = measurement(closest, sentence, Among::SeveralRuns);
        return format!("{closest} in {seeds}");
    }

    match closest.side {
        Side::Upper if closest.value == 0.0 && shown.value == 0.0 => {
            format!("{own} in {seeds}")
        }
        Side::Both if closest.limits.len() == 1 => format!("{own} in {seeds}"),
        Side::Upper => format!("{own}, and at most {extreme} in {seeds}"),
        Side::Lower => format!("{own}, and at least {extreme} in {seeds}"),
        Side::Both => format!("{own}; of {seeds}, {extreme} came closest to a limit"),
    }
}

/// Formats a mean and its interval in one unit: `9.6 ± 4.7 s`, or `21 s (8 to 60)` if the mean is not in the middle.
/// A share is in percentage points.
///
/// The numbers get the decimals that show two digits of the shorter margin. A `±` never reaches beyond `min` or `max`.
pub(crate) fn with_interval(
    statistic: Statistic,
    mean: f64,
    ConfidenceInterval { low, high }: ConfidenceInterval,
    (min, max): Possible,
) -> String {
    /// Up to this ratio of the two margins, the longer one stands for both.
    const SYMMETRIC_RATIO_MAX: f64 = 1.25;
    const DECIMALS_MAX: usize = 6;
    /// The margin must be at least this many units of the last decimal.
    const MARGIN_UNITS_MIN: f64 = 10.0;

    let longer = (mean - low).max(high - mean);
    let shorter = (mean - low).min(high - mean);
    let is_symmetric =
        longer <= SYMMETRIC_RATIO_MAX * shorter && longer <= (mean - min).min(max - mean);
    let margin = if is_symmetric || shorter <= 0.0 {
        longer
    } else {
        shorter
    };

    let (size, unit) = match (
        statistic.metric().map(|metric| metric.unit),
        mean.abs().max(margin),
    ) {
        (Some(MetricUnit::Moment | MetricUnit::Milliseconds), 1e3..) => (1e3, " s"),
        (Some(MetricUnit::Moment | MetricUnit::Milliseconds), _) => (1.0, " ms"),
        (Some(MetricUnit::Bytes), 1e6..) => (1e6, " MB"),
        (Some(MetricUnit::Bytes), _) => (1.0, " B"),
        (Some(MetricUnit::Count | MetricUnit::PerSecond), _) => (1.0, ""),
        (None, _) => (0.01, " points"),
    };

    let is_enough =
        |&decimals: &usize| margin / size * libm::exp10(decimals as f64) >= MARGIN_UNITS_MIN;
    let decimals = (0..DECIMALS_MAX).find(is_enough).unwrap_or(DECIMALS_MAX);
    let format = |number: f64| match human::trimmed(number / size, decimals).as_str() {
        "0" => "0".to_owned(),
        _ => human::with_separators(format!("{:.decimals$}", number / size)),
    };

    let [mean, low, high, margin] = [mean, low, high, margin].map(format);
    if is_symmetric {
        format!("{mean} ± {margin}{unit}")
    } else {
        format!("{mean}{unit} ({low} to {high})")
    }
}

/// Formats a change of a metric with its sign: `+1.20 s`, or `-25 points` for a share.
pub(crate) fn signed(statistic: Statistic, change: f64) -> String {
    let size = match statistic {
        _ if change == 0.0 => return "0".to_owned(),
        Statistic::Share(_) => human::share(change.abs()).replace('%', "points"),
        Statistic::Metric(_) => measured(statistic, change.abs()),
    };
    format!("{}{size}", if change > 0.0 { '+' } else { '-' })
}

/// Formats a mean difference with its interval, `+9.6 ± 4.7 s`, or else with its seeds: `+50 ms (higher in 1 of 20 seeds)`.
pub(crate) fn difference(statistic: Statistic, difference: &Difference) -> String {
    let pairs = &difference.pairs;
    let Some(mean) = pairs.difference.mean() else {
        return "–".to_owned();
    };

    let seeds = pairs.difference.count();
    match difference.interval {
        Some(interval) if pairs.differ() => {
            let sign = if mean > 0.0 { "+" } else { "" };
            // An interval that excludes 0 must also read that way.
            let (min, max) = pairs.possible();
            let min = if interval.low > 0.0 { 0.0 } else { min };
            let max = if interval.high < 0.0 { 0.0 } else { max };
            format!(
                "{sign}{}",
                with_interval(statistic, mean, interval, (min, max))
            )
        }
        _ if mean == 0.0 || seeds == 1 => signed(statistic, mean),
        _ => format!(
            "{} ({} in {})",
            signed(statistic, mean),
            if mean > 0.0 { "higher" } else { "lower" },
            some_seeds(pairs.agreeing(), seeds)
        ),
    }
}

/// Says why some of the shown differences have no interval, although they have enough seeds.
pub(crate) fn missing_intervals(shown: &[Difference]) -> Option<&'static str> {
    let lacking = shown
        .iter()
        .filter(|difference| difference.interval.is_none() && difference.pairs.differ());
    let values = lacking.map(|difference| difference.pairs.difference);
    let mut values = values
        .filter(|values| values.count() >= INTERVAL_SEEDS_MIN)
        .peekable();
    values.peek()?;
    Some(if values.all(|values| values.is_constant()) {
        "A change that is equal in all seeds has no interval."
    } else {
        "A change has no interval if too few of its seeds vary; raise --seeds."
    })
}

/// Returns a text such as `1 of 8 seeds`.
pub(crate) fn some_seeds(some: u64, all: u64) -> String {
    format!("{} of {}", human::count(some), human::counted(all, "seed"))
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
        CheckKind::NotSimulated => format!("Not simulated: {name}"),
        CheckKind::UncoveredHarm => {
            format!("clients had trouble, and no expectation covers {name}")
        }
        _ => name.clone(),
    }
}

/// States the result of a check as a clause.
pub(crate) fn clause(check: &Check) -> String {
    if check.kind == CheckKind::Settling && !check.is_tested() {
        return "the run was cut short".to_owned();
    }
    subject(check) + verb(check)
}

/// Returns the words that follow the [`subject`], with a leading space. Some kinds of checks need none.
fn verb(check: &Check) -> &'static str {
    use {CheckKind::*, Observed::*};
    match (check.kind, check.counted_result(), check.excuse) {
        (Start | Completion | Premise | Settling | Harm | UncoveredHarm, ..) | (_, Noted, _) => "",
        (Fault, Held, _) => " happened",
        (Fault, ..) => " never happened",
        (Part, Held, _) => " took part",
        (Part, _, Some(_)) => " need not take part",
        (Part, _, None) => " took no part",
        (Setting, _, Some(_)) => " is not used, which is allowed",
        (Setting, _, None) => " is not used",
        (Difference | NotSimulated, _, Some(_)) => ", which is allowed",
        (Difference | NotSimulated, _, None) => "",
        (_, Held, _) => " held",
        (_, NotTested(_) | NotPromised, _) => " was not tested",
        (.., Some(Excuse::AllowedByName)) => " is violated but allowed",
        (.., Some(Excuse::KnownRisk)) => " is violated by a known bug",
        (.., Some(Excuse::Expected)) => " is violated as expected",
        (.., Some(Excuse::AsInBaseline)) => " is violated, as in the baseline",
        (Baseline, ..) => ": failed",
        (Expectation | SelfCheck, ..) => " failed",
        _ => " is violated",
    }
}

/// Says how many runs of a search the `totals` of a check leave out, and why; empty if they leave out none.
pub(crate) fn left_out<'a>(totals: impl IntoIterator<Item = &'a CheckTotal>) -> String {
    let counts = totals.into_iter().filter_map(|total| total.left_out);
    let Some(VoidedRuns { runs, voided_by }) = VoidedRuns::sum(counts) else {
        return String::new();
    };
    let runs = human::plural(runs, "run was", "runs were");
    format!("{runs} left out ({})", voided_by.clause())
}

/// Returns the words before the time of a violation. Two properties are checked later than they fail.
pub(crate) fn time_label(check: &Check) -> &'static str {
    if check.is(Property::NoDivergence) || check.is(Property::Recovers) {
        "found at"
    } else {
        "first at"
    }
}

/// Returns the values or the reason behind a check, with all digits and with the cause, for files.
/// An example is `3 records in orders-0, first at 20.000 s; cause: KAFKA-1211`.
pub(crate) fn evidence(check: &Check) -> String {
    let Some(violation) = &check.violation else {
        return plain_evidence(check);
    };

    let mut text = occurrence(check, violation, human::time);
    if let Some(label) = check.cause_label() {
        text += &format!("; cause: {label}");
    }
    if let Some(setting) = &violation.allowed_by {
        text += &format!("; allowed by {setting}");
    }
    human::joined(&text, "; ", &check.evidence)
}

/// Names a setting that allows a violation without being its cause, in a sentence; empty if there is none.
pub(crate) fn withdrawn_promise(check: &Check) -> String {
    match check.allowed_by() {
        Some(setting) if check.blamed_setting().is_none() && !check.lost_every_copy() => {
            format!("With {setting}, Kafka promises nothing for these records.")
        }
        _ => String::new(),
    }
}

/// Returns the observation's own evidence. For a required property that was false, that is only the reason why Kafka
/// does not promise it.
fn plain_evidence(check: &Check) -> String {
    if check.is_required_but_false() {
        format!("it was false, but {}", check.evidence)
    } else if let Some(void) = check.void() {
        human::joined(void.clause(), "; ", &check.evidence)
    } else {
        check.evidence.clone()
    }
}

/// Like [`evidence`], for people: it has rounded times, and no cause.
pub(crate) fn observed(check: &Check) -> String {
    if let Some(value) = &check.measurement {
        let value = measurement(value, &check.name, Among::OneRun);
        return match check.void() {
            Some(void) => format!("{}; got {value}", void.clause()),
            None => value,
        };
    }

    let place = check.violation.as_ref();
    let place = place.map(|violation| occurrence(check, violation, human::moment));
    // The label of the line says "got".
    let evidence = plain_evidence(check).replacen("got ", "", 1);
    human::joined(
        &place.unwrap_or_default(),
        "; ",
        &with_rounded_times(&evidence),
    )
}

/// Rounds each time in a text, such as `19.137510587 s`, to two decimals.
/// A time keeps its digits if it would then look like 0, or like a limit in the text such as `8.7s`.
fn with_rounded_times(text: &str) -> String {
    let limits = text.split([' ', '(', ')', '<', '>', '=', ',']);
    let limits = limits.filter_map(|word| word.parse::<SimDuration>().ok());
    let limits_ms = limits
        .map(|limit| human::ms(limit.as_nanos()))
        .collect_vec();

    let round = |number: &str, unit: &str| {
        let unit_ms = match unit.trim_end_matches([',', ';', ')', '.']) {
            "s" => 1e3,
            "ms" => 1.0,
            _ => return None,
        };
        let value: f64 = number.parse().ok().filter(|_| number.contains('.'))?;
        let is_near = |other_ms: &f64| (value - other_ms / unit_ms).abs() < 0.01;
        let looks_like_other = limits_ms.iter().chain(&[0.0]).any(is_near);
        (!looks_like_other).then(|| format!("{value:.2}"))
    };

    let words = text.split(' ').chain([""]).tuple_windows();
    words
        .map(|(word, next)| round(word, next).unwrap_or_else(|| word.to_owned()))
        .join(" ")
}

/// Says where and when a violation first occurred: `3 records in orders-0, first at 20.00 s`.
fn occurrence(check: &Check, violation: &Violation, format_time: human::FormatFn) -> String {
    let mut text = String::new();
    if violation.records > 0 {
        text += &format!("{} in ", human::counted(violation.records, "record"));
    }
    match violation.broker {
        Some(id) => text += &format!("the shutdown of broker {id}"),
        None => text += &violation.partition,
    }

    let invariant = violation.invariant.as_ref();
    if let Some(id) = invariant.and_then(|facts| facts.follower) {
        text += &format!(" (follower {id})");
    }
    if violation.partitions > 1 {
        let others = human::counted(violation.partitions - 1, "other partition");
        text += &format!(" and {others}");
    }

    let at = format_time(human::ms(violation.at_ns));
    text += &format!(", {} {at}", time_label(check));
    if let Some(facts) = invariant {
        text += &format!(": {}; {}", facts.event, facts.state);
    }
    text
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
