//! Predicts a real run with the simulator, and compares the two.
//!
//! A [`Prediction`] is complete before it sees any result: it is made from the scenario and the [`Setup`] alone.
//!
//! Each named value of the real run gives one [`PredictionRow`]. A number *agrees* if it lies in the range of the
//! simulated seeds, widened by a margin of 15 %. For example, if the seeds give 100 to 200, then 85 to 230 agree. For a
//! time, the margin is at least 1 s. A text agrees if some seed gives the same.
//!
//! The time of an event counts from its *origin*, the last start or end of a fault before it. Otherwise a late event
//! would get a wider margin than an early one.

mod events;
pub(crate) mod measurements;
mod simulate;

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

pub use events::values;
use isrlab_protocol::Profile;
use isrlab_runner::parallel;
use isrlab_scenarios::{RuleFile, Scenario};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{BrokerSpec, ClusterSpec, FailoverCause, FaultEffect};
use serde::Serialize;
use serde_json::Value;
pub(crate) use simulate::exited_broker;

use crate::Result;
use crate::build::RealFix;
use crate::faults::{at_fixed_times, start_times};
use crate::network::adapt_to_harness;
use crate::recording::{Observed, ResultValues, Setup, Startup};

/// A prediction simulates the seeds from 1 to this one.
pub const SEEDS: usize = 50;
/// Each end of a range moves outwards by this share of its value.
const MARGIN: f64 = 0.15;
/// Each end of a range of times moves outwards by at least this much.
const MARGIN_MIN_MS: f64 = 1_000.0;
/// A row lists up to this many simulated texts.
const TEXTS_MAX: usize = 3;

/// One result of a real run beside its prediction.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PredictionRow {
    /// The name of the metric, if there is one.
    /// The time of an event counts from the fault before it, which the name gives.
    pub name: String,
    /// A number, a text or `never`.
    pub real: String,
    /// The range of the seeds, or their distinct values.
    pub simulated: String,
    /// The width of the range as a share of its larger end, or the number of distinct values.
    pub width: String,
    /// Whether the real value matches the prediction. A number must be in the range, widened by 15 % and for times
    /// by at least 1 s. Any other value must occur in a seed.
    pub agrees: bool,
    /// Whether the real run and all seeds have 0 or `none`.
    pub is_trivial: bool,
}

/// The results of [`SEEDS`] simulations.
pub struct Prediction {
    spec: ClusterSpec,
    warm_up_ms: i64,
    runs: Vec<ResultValues>,
}

impl Prediction {
    /// Simulates the scenario. The result does not depend on `threads`. Returns `None` if `stop` was set.
    ///
    /// # Errors
    /// If the scenario is invalid under `profile` or lacks a fault of `setup`, a fix is unknown, or the simulator
    /// fails a self-check.
    pub fn new(
        scenario: &Scenario,
        profile: &Profile,
        setup: &Setup,
        threads: usize,
        stop: &AtomicBool,
    ) -> Result<Option<Prediction>> {
        let warm_up_ms = setup.warm_up_ms;
        let mut spec = fixed_spec(scenario, profile, &setup.fixes)?;
        adapt_to_harness(&mut spec);
        if let Some(starts) = &setup.faults {
            spec.faults = at_fixed_times(&spec.faults, starts)?;
        }
        set_startup(&mut spec, setup.startup);

        // A stopped simulation gives `None`, and is then missing from the results.
        let results = parallel(threads, SEEDS, |index| {
            Ok(simulate::run(&spec, warm_up_ms, index as u64 + 1, stop).transpose())
        })?;
        let runs = results.into_iter().collect::<Result<Vec<_>>>()?;
        if runs.len() != SEEDS {
            return Ok(None);
        }
        Ok(Some(Prediction {
            spec,
            warm_up_ms,
            runs,
        }))
    }

    /// Returns the results of each seed, with the same names as [`values`].
    pub fn seeds(&self) -> &[ResultValues] {
        &self.runs
    }

    /// Returns a row for each recorded result, sorted by name. An event that occurred in no run has none.
    pub fn compare(&self, observed: &Observed) -> Vec<PredictionRow> {
        let values = values(&self.spec, self.warm_up_ms, observed);
        let rows = values.iter().filter_map(|(name, real)| {
            let seeds: Vec<_> = self
                .runs
                .iter()
                .map(|run| run.get(name).unwrap_or(&Value::Null))
                .collect();
            let has_occurred = !real.is_null() || seeds.iter().any(|value| !value.is_null());
            // `events.rs` gives these endings to points in time. Durations and counts have no origin.
            let is_event = name.ends_with("_first_ms") || name.ends_with("_last_ms");
            let origin_of = |ms| if is_event { self.fault_before(ms) } else { 0.0 };
            has_occurred.then(|| row(name, real, &seeds, origin_of))
        });
        rows.collect()
    }

    /// Returns the last start or end of a fault until `at_ms`, or else the end of the warm-up.
    fn fault_before(&self, at_ms: f64) -> f64 {
        let times = self.spec.faults.iter().flat_map(|fault| {
            let length = fault.effect.length();
            start_times(fault, &self.spec).flat_map(move |at| [at, at + length])
        });
        let earlier = times
            .map(|at| at.as_millis() as f64)
            .filter(|ms| *ms <= at_ms);
        earlier.fold(self.warm_up_ms as f64, f64::max)
    }
}

/// Returns the simulated cluster, with the same changes that the `fixes` make to Kafka's classes.
fn fixed_spec(scenario: &Scenario, profile: &Profile, fixes: &[String]) -> Result<ClusterSpec> {
    let mut scenario = scenario.clone();
    let mut profile = profile.clone();
    let mut defects = Vec::new();
    for name in fixes {
        match RealFix::named(name)? {
            RealFix::Defect(defect) => defects.push(defect.name()),
            RealFix::Rule(rule) => {
                scenario = scenario.with_rule(&RuleFile::load(rule)?)?;
                let added = scenario.rules().last().expect("the rule was just added");
                profile = added.on(&profile);
            }
        }
    }

    if !defects.is_empty() {
        scenario = scenario.with_overrides(&[("fixed", &defects.join(","))])?;
    }
    Ok(scenario.cluster_spec(&profile)?)
}

/// Replaces the scenario's start-up times, which real processes ignore, with the measured or else the default ones.
fn set_startup(spec: &mut ClusterSpec, measured: Option<Startup>) {
    for broker in &mut spec.brokers {
        broker.startup_time = match measured {
            Some(startup) => {
                BrokerSpec::startup_around(SimDuration::from_millis(startup.broker_ms))
            }
            None => BrokerSpec::new(broker.id).startup_time,
        };
    }

    // A crashed controller cannot be back before its new process has started.
    let controller = SimDuration::from_millis(measured.unwrap_or_default().controller_ms);
    for fault in &mut spec.faults {
        if let FaultEffect::Controller(FailoverCause::Crash, outage) = &mut fault.effect {
            *outage = controller.max(*outage);
        }
    }
}

/// Compares one real value with those of the `seeds`.
///
/// `origin_of` returns the time in ms of the fault before a number. All numbers count from the origin of `real`.
fn row(
    name: &str,
    real: &Value,
    seeds: &[&Value],
    origin_of: impl Fn(f64) -> f64,
) -> PredictionRow {
    let mut numbers: Vec<_> = seeds.iter().filter_map(|value| value.as_f64()).collect();
    // If the real run lacks the event, the first seed that has it gives the origin.
    let example = real.as_f64().or(numbers.first().copied());
    numbers.sort_by(f64::total_cmp);
    let origin_ms = example.map_or(0.0, &origin_of);

    let margin_min = if name.contains("_ms") {
        MARGIN_MIN_MS
    } else {
        0.0
    };
    let margin = |end: f64| ((end - origin_ms).abs() * MARGIN).max(margin_min);

    // Seeds can react to different faults. They then form several ranges, so that a time between them does not agree.
    let groups = numbers.chunk_by(|&one, &next| {
        origin_of(one) == origin_of(next) || next - one <= margin(one) + margin(next)
    });
    let ranges: Vec<_> = groups
        .map(|group| (group[0], group[group.len() - 1]))
        .collect();
    let agrees = match real.as_f64() {
        Some(real) => ranges
            .iter()
            .any(|&(low, high)| (low - margin(low)..=high + margin(high)).contains(&real)),
        None => seeds.contains(&real),
    };

    let text = |value: &Value| match value.as_f64() {
        Some(number) => (number - origin_ms).to_string(),
        None => value.as_str().unwrap_or("never").to_owned(),
    };
    let others = seeds.iter().filter(|value| !value.is_number());
    let texts: BTreeSet<_> = others.map(|value| text(value)).collect();
    let real_text = text(real);
    let simulated = describe_seeds(&ranges, &texts, origin_ms);

    let mut name = name.to_owned();
    if origin_ms > 0.0 {
        name += &format!(" after {} s", origin_ms / 1e3);
    }
    PredictionRow {
        name,
        is_trivial: real_text == simulated && ["0", "none"].contains(&real_text.as_str()),
        real: real_text,
        simulated,
        width: describe_width(&numbers, texts.len(), origin_ms),
        agrees,
    }
}

/// Lists the simulated ranges and texts, as in `7000 to 9000 or never`.
fn describe_seeds(ranges: &[(f64, f64)], texts: &BTreeSet<String>, origin_ms: f64) -> String {
    let mut parts = Vec::new();
    for &(low, high) in ranges {
        if low < high {
            parts.push(format!("{} to {}", low - origin_ms, high - origin_ms));
        } else {
            parts.push((low - origin_ms).to_string());
        }
    }

    parts.extend(texts.iter().take(TEXTS_MAX).cloned());
    if texts.len() > TEXTS_MAX {
        parts.push("…".to_owned());
    }
    parts.join(" or ")
}

/// Says how much the seeds differ: the spread of the sorted `numbers` in percent, or else the number of texts.
fn describe_width(numbers: &[f64], text_count: usize, origin_ms: f64) -> String {
    match *numbers {
        [] if text_count == 1 => "1 value".to_owned(),
        [] => format!("{text_count} values"),
        [low, .., high] if low < high => {
            let percent = 100.0 * (high - low) / (high - origin_ms).max(origin_ms - low);
            format!("{percent:.0} %")
        }
        _ => "0 %".to_owned(),
    }
}

/// Converts a JSON object into named values. Panics for any other JSON value.
fn to_values(object: Value) -> ResultValues {
    serde_json::from_value(object).expect("it is an object")
}

/// Joins the items with `separator`, or returns `none`.
fn list(items: impl IntoIterator<Item: ToString>, separator: &str) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    if items.is_empty() {
        "none".to_owned()
    } else {
        items.join(separator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_rule_decides_every_row() {
        let agree = |name, seeds: [i64; 2], origin_ms, reals: [i64; 4]| {
            let seeds = seeds.map(Value::from);
            reals.map(|real| row(name, &real.into(), &seeds.each_ref(), |_| origin_ms).agrees)
        };
        for results in [
            agree("count", [100, 200], 0.0, [84, 85, 230, 231]),
            agree("count", [1, 2], 0.0, [0, 1, 2, 3]),
            agree("gap_ms", [2_000, 20_000], 0.0, [999, 1_000, 23_000, 23_001]),
            agree(
                "at_ms",
                [62_000; 2],
                60_000.0,
                [60_999, 61_000, 63_000, 63_001],
            ),
        ] {
            assert_eq!(results, [false, true, true, false]);
        }
        let values = [Value::Null, 0.into(), "a".into(), "b".into()];
        for real in &values {
            for seed in &values {
                assert_eq!(row("at_ms", real, &[seed], |_| 0.0).agrees, real == seed);
            }
        }
    }

    #[test]
    fn a_time_between_the_reactions_to_two_faults_does_not_agree() {
        let seeds = [37_200, 37_900, 77_000, 79_000].map(Value::from);
        let origin_of = |ms| if ms < 70_000.0 { 30_000.0 } else { 70_000.0 };
        let rows = [37_500, 50_000, 71_000, 78_000]
            .map(|real| row("at_ms", &real.into(), &seeds.each_ref(), origin_of));
        assert_eq!(
            rows.each_ref().map(|row| row.agrees),
            [true, false, false, true]
        );
        assert_eq!(rows[3].name, "at_ms after 70 s");
        assert_eq!(rows[3].simulated, "-32800 to -32100 or 7000 to 9000");
    }
}
