//! The results that the library returns for simulations: the metrics and checks of each run, and their totals.

use std::collections::BTreeMap;
use std::time::Duration;

use isrlab_runner::{Check, CheckTotal, Driver, Outcome, Plan, RunRecord, Strategy};
use isrlab_scenarios::similar_metrics;
use isrlab_sim::summary::metric::{METRICS, MetricUnit, MetricValue};

use super::error::Error;

/// The most runs of one call. Unlike the command, the library keeps the record of each run in memory.
const RUNS_MAX: usize = 1_000_000;

/// The results of a replay or a sweep. All runs are kept in memory.
///
/// A failed check is no [`Error`], so the compiler warns if nothing reads the results:
///
/// ```compile_fail
/// #![deny(unused_must_use)]
/// isrlab::Scenario::load("follower-pause")?.replay()?;
/// # Ok::<(), isrlab::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
#[must_use = "a failed check is not an error, so check the `outcome`"]
#[non_exhaustive]
pub struct Results {
    /// The worst outcome of the checks. It decides the command's exit code.
    pub outcome: Outcome,
    /// Each check over all seeds. A total's `command` works only if the scenario and the rules are files or built in.
    pub checks: Vec<CheckTotal>,
    /// All runs, in this order: seeds vary fastest, then profiles, and then the last varied key.
    pub runs: Vec<Run>,
    /// Warnings about changes that have no effect or a surprising one.
    pub notes: Vec<String>,
}

impl Results {
    /// Checks `plan`, and does the runs that `strategy` chooses in memory. Appends the scenario's notes to `notes`.
    pub(crate) fn of(
        plan: &Plan,
        strategy: impl Strategy,
        mut notes: Vec<String>,
    ) -> Result<Self, Error> {
        if plan.runs() > RUNS_MAX {
            return Err(Error::Invalid(format!(
                "there are {} runs; the library does at most {RUNS_MAX}, so use fewer seeds or values, or `isrlab sweep`",
                plan.runs()
            )));
        }
        let driver = Driver::default();
        plan.check_work()?;
        plan.check(driver.control)?;

        let mut records = Vec::new();
        let table = Some(&mut records);
        let (totals, _) = driver.run(plan, strategy, || Ok(table))?;

        let cell = |number| totals.cell(number).expect("the cell has a run");
        let run = |record: RunRecord| Run {
            profile: cell(record.cell).profile.clone(),
            settings: cell(record.cell).settings.clone(),
            seed: record.seed,
            metrics: record.metrics,
            checks: record.checks,
        };

        notes.extend(plan.scenario.notes(&plan.axes));
        notes.extend(plan.scenario.other_settings_note());
        notes.extend(plan.scenario.settings_caveat(&plan.axes));
        Ok(Results {
            outcome: totals.outcome(),
            runs: records.into_iter().map(run).collect(),
            checks: totals.checks,
            notes,
        })
    }
}

/// One finished run. Its metrics are the columns of `summary.csv` in `docs/reference/output.md`.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    /// The name of the profile, such as `kafka-4.4` or `kafka-4.4+hybrid`.
    pub profile: String,
    /// The value of each varied key; empty in a replay.
    pub settings: BTreeMap<String, String>,
    /// The random seed. The same scenario and seed give the same run.
    pub seed: u64,
    /// Kafka's guarantees, and the scenario's expectations and invariants.
    pub checks: Vec<Check>,
    /// The value of each metric, in the order of [`METRICS`].
    metrics: Vec<Option<MetricValue>>,
}

impl Run {
    /// Returns a metric of any unit; `None` if it has no value in this run.
    ///
    /// # Errors
    /// If no metric has this name. The message suggests similar ones.
    pub fn metric(&self, name: &str) -> Result<Option<MetricValue>, Error> {
        Ok(self.metrics[index_of(name)?])
    }

    /// Returns a whole number, such as `isr_shrinks`.
    ///
    /// # Errors
    /// If the metric is unknown, has another unit, or has [no value](Error::NoValue).
    pub fn count(&self, name: &str) -> Result<i64, Error> {
        match self.metric_in(MetricUnit::Count, name)? {
            Some(MetricValue::Count(count)) => Ok(count),
            _ => Err(Error::NoValue(name.into())),
        }
    }

    /// Returns a virtual time, such as `unavailable_ms_max`, exact to the nanosecond.
    ///
    /// # Errors
    /// As for [`Run::count`], or if it is a negative difference of timestamps.
    pub fn duration(&self, name: &str) -> Result<Duration, Error> {
        let negative = |_| Error::Invalid(format!("{name} is negative; read it with Run::metric"));
        match self.metric_in(MetricUnit::Milliseconds, name)? {
            Some(MetricValue::Nanos(nanos)) => Ok(Duration::from_nanos(nanos)),
            Some(MetricValue::Millis(millis)) => millis
                .try_into()
                .map(Duration::from_millis)
                .map_err(negative),
            _ => Err(Error::NoValue(name.into())),
        }
    }

    /// Returns a rate per second of virtual time, such as `records_acked_per_s`.
    ///
    /// # Errors
    /// As for [`Run::count`].
    pub fn rate(&self, name: &str) -> Result<f64, Error> {
        match self.metric_in(MetricUnit::PerSecond, name)? {
            Some(MetricValue::PerSecond(rate)) => Ok(rate),
            _ => Err(Error::NoValue(name.into())),
        }
    }

    /// Returns a metric that has the `wanted` unit. For another unit, the error names the method to call instead.
    fn metric_in(&self, wanted: MetricUnit, name: &str) -> Result<Option<MetricValue>, Error> {
        let index = index_of(name)?;
        let kind = match METRICS[index].unit {
            // Units with the same name share a method: bytes are a count, and a moment is a duration.
            unit if unit.name() == wanted.name() => return Ok(self.metrics[index]),
            MetricUnit::Count | MetricUnit::Bytes => "count",
            MetricUnit::Milliseconds | MetricUnit::Moment => "duration",
            MetricUnit::PerSecond => "rate",
        };
        Err(Error::Invalid(format!(
            "{name} is a {kind}; read it with Run::{kind}"
        )))
    }
}

/// Returns the index of a metric in [`METRICS`].
fn index_of(name: &str) -> Result<usize, Error> {
    let names = || METRICS.iter().map(|metric| metric.name);
    names().position(|known| known == name).ok_or_else(|| {
        let help = similar_metrics(name, names());
        Error::Invalid(format!("unknown metric {name:?}; {help}"))
    })
}
