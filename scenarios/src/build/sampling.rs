//! Chooses the virtual time between two samples. The key `sample.every` sets it; without that, there are two stages:
//!
//! 1. [`provisional_interval`] needs only the file. The times in expectations are checked against it.
//! 2. [`final_interval`] also knows the partitions and the expectations. It lengthens the interval for a large
//!    cluster, unless an expectation names a time.
//!
//! For example, a run of 100 s starts with 100 ms. With 300 partitions, that becomes 1 s.
//! `LagSpec::sample_interval` keeps the provisional interval, and `LagSpec::partition_interval` gets the final one.

use isrlab_sim::engine::SimDuration;

use super::{Blueprint, round_up};
use crate::document::Location;
use crate::expect::ExpectationTest;
use crate::file::{Duration, ScenarioFile};
use crate::text::diagnostic::Problem;

/// Maximum number of samples of a run, all partitions together.
const SAMPLES_MAX: u64 = 10_000_000;

/// Target number of samples, over all partitions, if `sample.every` is absent. That many make a
/// `timeline.csv` of a few megabytes.
const DEFAULT_SAMPLES: u64 = 30_000;

/// Target number of samples of one partition, if `sample.every` is absent and there are few partitions.
const DEFAULT_SAMPLES_PER_PARTITION: u64 = 1_000;

/// The lowest target for one partition. With very many partitions, it takes precedence over [`DEFAULT_SAMPLES`].
const DEFAULT_SAMPLES_PER_PARTITION_MIN: u64 = 4;

/// Returns `sample.every`, or else a default that ignores the number of partitions.
pub(super) fn provisional_interval(file: &ScenarioFile, root: &Location) -> SimDuration {
    file.sample_every
        .map_or_else(|| default_sample_interval(file, root), Into::into)
}

/// Returns about a thousandth of the duration. If an override sets that, the interval gets shorter
/// until the times of expectations have samples.
fn default_sample_interval(file: &ScenarioFile, root: &Location) -> SimDuration {
    let interval = |samples| round_up(file.duration.0 / samples);
    let usual = interval(DEFAULT_SAMPLES_PER_PARTITION);
    if !root.entry("duration").span.is_override() {
        return usual;
    }

    let has_expected_times = |every: &SimDuration| {
        file.expectations
            .iter()
            .filter_map(|table| table.at)
            .all(|Duration(time)| time.as_nanos().is_multiple_of(every.as_nanos()))
    };
    (DEFAULT_SAMPLES_PER_PARTITION..=DEFAULT_SAMPLES)
        .step_by(DEFAULT_SAMPLES_PER_PARTITION as usize)
        .map(interval)
        .find(has_expected_times)
        .unwrap_or(usual)
}

/// Refuses a `sample.every` that makes too many samples, and lengthens the default for many partitions.
pub(super) fn final_interval(blueprint: &Blueprint) -> Result<SimDuration, Problem> {
    let duration = blueprint.file.duration.0;
    let every = blueprint.sample_every;
    let partitions = blueprint.partition_count() as u64;
    let samples_max = SAMPLES_MAX / partitions;

    let expects_a_sample = blueprint.expectations.iter().any(|expectation| {
        !expectation.is_dropped
            && matches!(
                expectation.check,
                ExpectationTest::Sample(_) | ExpectationTest::ViolatesAt { .. }
            )
    });

    match blueprint.file.sample_every {
        Some(_) if duration.as_nanos() / every.as_nanos() > samples_max => {
            let message =
                format!("is {every}, which makes more than {samples_max} samples in {duration}");
            blueprint.root.refuse(
                "sample.every",
                message,
                format!("{} or longer", round_up(duration / samples_max)),
            )
        }
        // A longer interval could skip the time that an expectation names.
        None if !expects_a_sample => {
            let samples = (DEFAULT_SAMPLES / partitions).clamp(
                DEFAULT_SAMPLES_PER_PARTITION_MIN,
                DEFAULT_SAMPLES_PER_PARTITION,
            );
            Ok(round_up(duration / samples))
        }
        _ => Ok(every),
    }
}
