//! The tables of finished runs: their metrics, statistics over the seeds, and checks.
//!
//! Each struct is one row of the CSV file that its `rename` names. The doc comments of these structs and their fields
//! become `docs/reference/output.md`. Related fields repeat a comment to share one entry there.

use isrlab_runner::estimates::{Difference, Moments, Possible, Quantiles};
use isrlab_runner::{
    CheckKind, CheckTotal, Effect, FormulaRecord, Outcome, ProducerRecord, ProfileComparison,
    RunRecord, Statistic, Status,
};
use isrlab_sim::summary::{METRICS, MetricValue, Subset};
use schemars::JsonSchema;
use serde::Serialize;

use super::format::{
    ColumnDefinition, Digits, MillisCell, TableDefinition, as_optional_text, text_field,
};
use crate::grid::Region;
use crate::wording::{evidence, unit};

/// One row is one run. The [metrics](#metrics) that apply to the scenario are further columns.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "summary")]
pub(crate) struct SummaryRow {
    /// The worst outcome in this run, as in `checks.csv`. A fault may have happened in another seed.
    #[schemars(with = "String")]
    outcome: Outcome,
    /// Virtual length of the run, without settling.
    #[serde(skip_serializing_if = "Option::is_none")]
    duration_ms: Option<MillisCell>,
    #[schemars(skip)]
    metrics: Vec<Option<String>>,
}

impl SummaryRow {
    /// Returns the definition of `summary.csv`, with all metrics but without the `omitted` columns.
    pub(crate) fn table(omitted: &[String]) -> TableDefinition {
        let mut table = TableDefinition::of::<Self>();
        table.columns.extend(
            METRICS
                .iter()
                .map(|metric| ColumnDefinition::new(metric.name, metric.doc)),
        );
        table
            .columns
            .retain(|column| !omitted.contains(&column.name));
        table
    }

    /// Builds the row of one run. `omitted` must be the same as for [`Self::table`].
    pub(crate) fn new(record: &RunRecord, outcome: Outcome, omitted: &[String]) -> Self {
        let has_column = |name: &str| omitted.iter().all(|column| column != name);
        let metrics = METRICS.iter().filter(|metric| has_column(metric.name));
        SummaryRow {
            outcome,
            duration_ms: has_column("duration_ms").then_some(MillisCell(record.duration_ns)),
            metrics: metrics
                .map(|metric| record.metric(metric.id).map(metric_field))
                .collect(),
        }
    }
}

/// Formats a metric's value, with times in milliseconds.
pub(super) fn metric_field(value: MetricValue) -> String {
    match value {
        MetricValue::Nanos(nanos) => MillisCell(nanos).to_string(),
        value => value.to_string(),
    }
}

/// One row is [one producer](verdicts.md#one-producer-or-topic) in one run. The counts add up to those in `summary.csv`,
/// apart from records that topics had at time 0. Times do not add up, because producers wait at the same time.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "producers")]
pub(crate) struct ProducerRow {
    /// Its name. Each clone and each task of a mirror has a row.
    producer: String,
    /// The topic that it writes to; empty for a mirror's task with several.
    topic: Option<String>,
    #[schemars(skip)]
    metrics: Vec<Option<String>>,
}

impl ProducerRow {
    /// Returns the definition of `producers.csv`, with the metrics that exist for a single producer.
    pub(crate) fn table() -> TableDefinition {
        let doc = "The [metrics](#metrics) of its own records.";
        let columns = Subset::METRICS
            .iter()
            .map(|id| ColumnDefinition::new(id.metric().name, doc));
        let mut table = TableDefinition::of::<Self>();
        table.columns.extend(columns);
        table
    }

    pub(crate) fn new(record: &ProducerRecord) -> Self {
        ProducerRow {
            producer: text_field(&record.name),
            topic: record.topic.as_deref().map(text_field),
            metrics: record
                .metrics
                .iter()
                .map(|value| value.map(metric_field))
                .collect(),
        }
    }
}

/// One row is one [formula for the lag](../findings/lag.md) in one run.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "formulas")]
pub(crate) struct FormulaRow {
    /// Its name.
    formula: String,
    #[schemars(skip)]
    metrics: Vec<Option<String>>,
}

impl FormulaRow {
    /// Returns the definition of `formulas.csv`, with the metrics of a reported lag.
    pub(crate) fn table() -> TableDefinition {
        let doc = "Its [metrics](#metrics).";
        let columns =
            Subset::formula_metrics().map(|metric| ColumnDefinition::new(metric.name, doc));
        let mut table = TableDefinition::of::<Self>();
        table.columns.extend(columns);
        table
    }

    pub(crate) fn new(record: &FormulaRecord) -> Self {
        FormulaRow {
            formula: text_field(&record.name),
            metrics: record
                .metrics
                .iter()
                .map(|value| value.map(metric_field))
                .collect(),
        }
    }
}

/// One row is the result of one [property](verdicts.md), over all seeds of one combination of profile and settings.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "checks")]
pub(crate) struct CheckRow<'a> {
    /// The subject: `self-check`, `guarantee`, `invariant`, `expectation`, `allowed-loss`, `baseline`, `start`, `completion`,
    /// `fault`, `part`, `settling`, `setting`, `difference`, `not-simulated`, `premise`, `uncovered-harm`, `harm` or `probe`.
    #[schemars(with = "String")]
    kind: CheckKind,
    /// The name of the subject, or a sentence.
    name: String,
    /// The result of the worst run: `not-tested`, `held`, `allowed` or `violated`.
    #[schemars(with = "String")]
    status: Status,
    /// Its effect on the exit code: `not-applicable`, `passed`, `tolerated`, `skipped`, `incomplete`, `nothing-ran`,
    /// `failed` or `bug`.
    #[schemars(with = "String")]
    outcome: Outcome,
    /// Runs with this status.
    runs: u64,
    /// The worst of these runs. The next columns describe it.
    seed: Option<u64>,
    /// The cause of a violated property, or `unknown`.
    cause: &'a str,
    /// The setting that allows the violation.
    #[serde(serialize_with = "as_optional_text")]
    allowed_by: Option<&'a str>,
    /// Virtual time of the first violation. For `no-divergence` and `recovers`: when it was found,
    /// often at the end of the run.
    time_ms: Option<MillisCell>,
    /// Records that the violation affects.
    records: Option<u64>,
    /// The values or the reason behind the status.
    evidence: String,
    /// Where the expectation or setting is written, as `file:line`.
    place: String,
    /// The command that shows the violation.
    command: &'a str,
}

impl<'a> CheckRow<'a> {
    pub(crate) fn new(total: &'a CheckTotal) -> Self {
        let check = &total.check;
        let violation = check.violation.as_deref();
        CheckRow {
            kind: check.kind,
            name: text_field(&check.name),
            status: check.status,
            outcome: total.outcome,
            runs: total.runs,
            seed: total.seed,
            cause: check.cause.map_or("", |cause| cause.name()),
            allowed_by: violation.and_then(|violation| violation.allowed_by.as_deref()),
            time_ms: violation.map(|violation| MillisCell(violation.at_ns)),
            records: violation.map(|violation| violation.records),
            evidence: text_field(&evidence(check)),
            place: text_field(&check.place),
            command: &total.command,
        }
    }
}

/// One row has the statistics of one metric, over all seeds of one combination of profile and settings.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "cells")]
pub(crate) struct CellRow {
    /// A column of `summary.csv`, or a fraction of runs from the next table.
    metric: &'static str,
    /// The unit of the statistics: `count`, `ms`, `1/s` or `share`.
    unit: &'static str,
    /// Runs in which the metric has a value.
    runs: u64,
    /// The arithmetic mean.
    mean: Option<Digits>,
    /// The sample standard deviation.
    standard_deviation: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    min: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    p05: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    p25: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    p50: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    p75: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    p95: Option<Digits>,
    /// Quantiles as in NumPy; within 0.1 % above 10,000 distinct values.
    max: Option<Digits>,
    /// The [95 % interval](intervals.md) of the mean; empty if the runs cannot bound it.
    interval_low: Option<Digits>,
    /// The [95 % interval](intervals.md) of the mean; empty if the runs cannot bound it.
    interval_high: Option<Digits>,
}

/// The values of one metric over the seeds of a cell.
#[derive(Default)]
pub(crate) struct SeedValues {
    moments: Moments,
    quantiles: Quantiles,
}

impl SeedValues {
    /// Adds the value of one run, and the values that it could have had.
    pub(crate) fn add(&mut self, value: f64, possible: Option<Possible>) {
        self.moments.add_within(value, possible);
        self.quantiles.add(value);
    }
}

impl CellRow {
    pub(crate) fn new(metric: Statistic, distribution: &SeedValues) -> Self {
        let SeedValues { moments, quantiles } = distribution;
        let interval = moments.interval(metric);
        // The midpoint of a bin may lie outside the measured range.
        let quantile = |share| {
            Some(Digits(
                quantiles.at(share)?.clamp(moments.min()?, moments.max()?),
            ))
        };

        CellRow {
            metric: metric.name(),
            unit: unit(metric),
            runs: moments.count(),
            mean: moments.mean().map(Digits),
            standard_deviation: moments.standard_deviation().map(Digits),
            min: moments.min().map(Digits),
            p05: quantile(0.05),
            p25: quantile(0.25),
            p50: quantile(0.5),
            p75: quantile(0.75),
            p95: quantile(0.95),
            max: moments.max().map(Digits),
            interval_low: interval.map(|interval| Digits(interval.low)),
            interval_high: interval.map(|interval| Digits(interval.high)),
        }
    }
}

/// One row [compares](../guides/sweep.md#compare-profiles) one metric under a profile with the baseline, for one value of each varied key.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "differences")]
pub(crate) struct DifferenceRow {
    /// The first profile of the sweep.
    baseline: String,
    /// As in `cells.csv`.
    metric: &'static str,
    /// As in `cells.csv`.
    unit: &'static str,
    /// Seeds with which both profiles have a value. The next columns use only these.
    pairs: u64,
    /// The mean under each of the two profiles.
    baseline_mean: Option<Digits>,
    /// The mean under each of the two profiles.
    profile_mean: Option<Digits>,
    /// `profile_mean` minus `baseline_mean`.
    difference: Option<Digits>,
    /// The [95 % interval](intervals.md) of the difference; empty if the pairs cannot bound it.
    interval_low: Option<Digits>,
    /// The [95 % interval](intervals.md) of the difference; empty if the pairs cannot bound it.
    interval_high: Option<Digits>,
    /// `lower`, `higher`, `negligible`, `no clear difference` or `too few pairs`. See [clear differences](intervals.md#clear-differences).
    result: &'static str,
}

impl DifferenceRow {
    pub(crate) fn new(comparison: &ProfileComparison, metric: Statistic) -> Self {
        let Difference {
            pairs,
            interval,
            direction,
        } = comparison.difference(metric);
        DifferenceRow {
            baseline: text_field(&comparison.baseline),
            metric: metric.name(),
            unit: unit(metric),
            pairs: pairs.difference.count(),
            baseline_mean: pairs.from.mean().map(Digits),
            profile_mean: pairs.to.mean().map(Digits),
            difference: pairs.difference.mean().map(Digits),
            interval_low: interval.map(|interval| Digits(interval.low)),
            interval_high: interval.map(|interval| Digits(interval.high)),
            result: direction.name(),
        }
    }
}

/// One row is the [effect of a key](../guides/sweep.md#which-settings-matter) on one metric, in a sweep with three or
/// more keys. The rows of one profile, metric and kind begin with the largest effect. A metric that never varies has none.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "effects")]
pub(crate) struct EffectRow {
    /// As in `cells.csv`.
    metric: &'static str,
    /// As in `cells.csv`.
    unit: &'static str,
    /// `main` for the key's largest effect, `reversal` for its largest effect in the opposite direction, or `interaction`.
    kind: &'static str,
    /// The key and its two compared values, as `--set` accepts them.
    key: String,
    /// The key and its two compared values, as `--set` accepts them.
    from: String,
    /// The key and its two compared values, as `--set` accepts them.
    to: String,
    /// The second key of an interaction, and its two values.
    other_key: Option<String>,
    /// The second key of an interaction, and its two values.
    other_from: Option<String>,
    /// The second key of an interaction, and its two values.
    other_to: Option<String>,
    /// Seeds that have a value on both sides.
    seeds: u64,
    /// The mean at `from` and at `to`. For an interaction, the effect of `key` at `other_from` and at `other_to`.
    from_mean: Option<Digits>,
    /// The mean at `from` and at `to`. For an interaction, the effect of `key` at `other_from` and at `other_to`.
    to_mean: Option<Digits>,
    /// `to_mean` minus `from_mean`.
    effect: Option<Digits>,
    /// As in `differences.csv`.
    interval_low: Option<Digits>,
    /// As in `differences.csv`.
    interval_high: Option<Digits>,
    /// `lower`, `higher`, `negligible`, `not clear`, `too few seeds`, or `no effect` if no seed differs.
    result: &'static str,
}

impl EffectRow {
    pub(crate) fn new(effect: &Effect) -> Self {
        let Difference {
            pairs, interval, ..
        } = effect.difference;
        let other = effect.other_step.as_ref();
        EffectRow {
            metric: effect.metric.name(),
            unit: unit(effect.metric),
            kind: effect.kind.into(),
            key: text_field(&effect.step.key),
            from: text_field(&effect.step.texts[0]),
            to: text_field(&effect.step.texts[1]),
            other_key: other.map(|step| text_field(&step.key)),
            other_from: other.map(|step| text_field(&step.texts[0])),
            other_to: other.map(|step| text_field(&step.texts[1])),
            seeds: pairs.difference.count(),
            from_mean: pairs.from.mean().map(Digits),
            to_mean: pairs.to.mean().map(Digits),
            effect: pairs.difference.mean().map(Digits),
            interval_low: interval.map(|interval| Digits(interval.low)),
            interval_high: interval.map(|interval| Digits(interval.high)),
            result: effect.result(),
        }
    }
}

/// One row is one combination of a sweep with two or more keys. With two, it is a rectangle in the heat maps. Each
/// plotted metric is a further column. So is an axis that shows its key in another form: `round_trip_ms` or `producer.NAME.sends_per_s`.
/// With `records.per.request`, the latter ends in `requests_per_s`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "map")]
pub(crate) struct MapRow {
    /// `stays` if at most half of the runs removed a follower from the ISR. Otherwise `flaps` if a follower rejoined in
    /// most of those runs, or else `stays-out`. With faults it is empty, unless you give `--plot flapped`.
    #[schemars(with = "String")]
    pub region: Option<Region>,
    /// Whether the scenario has these values without a sweep. The maps draw a frame there.
    pub marked: bool,
}
