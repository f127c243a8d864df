//! What remains of a run when it has ended.

use crate::judge::{RunVerdict, RunViolation};
use isrlab_sim::cluster::{Exercised, METRICS, MetricValue, RunSummary};
use isrlab_sim::properties::Property;
use serde::{Deserialize, Serialize};

/// One line of a sweep's journal.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// Its number within the shard.
    pub run: usize,
    pub outcome: RunOutcome,
}

impl RunRecord {
    /// Whether a journal of this plan can have the run.
    pub(super) fn belongs_to(&self, plan: &super::Plan) -> bool {
        let is_whole = match &self.outcome {
            RunOutcome::Finished { metrics, .. } => metrics.len() == METRICS.len(),
            RunOutcome::Cut { .. } => false,
        };
        is_whole && self.run < plan.runs()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RunOutcome {
    Finished {
        duration_ns: u64,
        /// In the order of [`METRICS`].
        metrics: Vec<Option<Number>>,
        verdicts: Vec<RunVerdict>,
        violations: Vec<RunViolation>,
        /// Only a replay reports it, and a replay has no journal.
        #[serde(skip)]
        details: RunDetails,
    },
    /// It was interrupted; a journal has no such runs.
    Cut { reached_ns: u64 },
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunDetails {
    pub exercised: Exercised,
    pub untested: Vec<(Property, String)>,
    pub unhealthy_at_end: u32,
}

/// A [`MetricValue`] that comes back from JSON exactly.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Number {
    #[serde(rename = "c")]
    Count(i64),
    #[serde(rename = "n")]
    Nanos(u64),
    #[serde(rename = "m")]
    Millis(i64),
    /// The bits of the number.
    #[serde(rename = "r")]
    PerSecond(u64),
}

impl From<MetricValue> for Number {
    fn from(value: MetricValue) -> Self {
        match value {
            MetricValue::Count(count) => Number::Count(count),
            MetricValue::Nanos(nanos) => Number::Nanos(nanos),
            MetricValue::Millis(millis) => Number::Millis(millis),
            MetricValue::PerSecond(rate) => Number::PerSecond(rate.to_bits()),
        }
    }
}

impl From<Number> for MetricValue {
    fn from(number: Number) -> Self {
        match number {
            Number::Count(count) => MetricValue::Count(count),
            Number::Nanos(nanos) => MetricValue::Nanos(nanos),
            Number::Millis(millis) => MetricValue::Millis(millis),
            Number::PerSecond(bits) => MetricValue::PerSecond(f64::from_bits(bits)),
        }
    }
}

impl RunOutcome {
    pub fn finished(summary: &RunSummary, verdicts: Vec<RunVerdict>, violations: Vec<RunViolation>) -> Self {
        let metrics = METRICS.iter().map(|metric| (metric.value)(summary).map(Number::from)).collect();
        let details = RunDetails {
            exercised: summary.exercised.clone(),
            untested: summary.history.untested(),
            unhealthy_at_end: summary.history.health.unhealthy_at_end,
        };
        RunOutcome::Finished { duration_ns: summary.duration_ns, metrics, verdicts, violations, details }
    }

    pub fn violations(&self) -> &[RunViolation] {
        match self {
            RunOutcome::Finished { violations, .. } => violations,
            RunOutcome::Cut { .. } => &[],
        }
    }

    /// Virtual time at which the run ended.
    pub fn end_ns(&self) -> u64 {
        match self {
            RunOutcome::Finished { duration_ns, .. } => *duration_ns,
            RunOutcome::Cut { reached_ns } => *reached_ns,
        }
    }

    /// The value of a metric by its index in [`METRICS`].
    pub fn metric(&self, index: usize) -> Option<MetricValue> {
        match self {
            RunOutcome::Finished { metrics, .. } => metrics[index].map(MetricValue::from),
            _ => None,
        }
    }

    pub fn verdicts(&self) -> &[RunVerdict] {
        match self {
            RunOutcome::Finished { verdicts, .. } => verdicts,
            _ => &[],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::VerdictKind;

    #[test]
    fn a_record_survives_json() {
        let rates = [0.1 + 0.2, 1.0 / 3.0, 7e15 + 0.5, 5e-324];
        let mut metrics: Vec<Option<Number>> =
            rates.iter().map(|rate| Some(MetricValue::PerSecond(*rate).into())).collect();
        metrics.extend([None, Some(Number::Nanos(u64::MAX)), Some(Number::Count(i64::MIN))]);
        let verdict = RunVerdict {
            index: 3,
            kind: VerdictKind::Violated,
            got: "a \"quoted\"\nline".into(),
            wanted: "日".into(),
            premise: String::new(),
        };
        let outcome = RunOutcome::Finished {
            duration_ns: u64::MAX,
            metrics,
            verdicts: vec![verdict],
            violations: vec![],
            details: RunDetails::default(),
        };
        let record = RunRecord { run: 17, outcome };
        let text = serde_json::to_string(&record).unwrap();
        assert!(!text.contains('\n'));
        assert_eq!(serde_json::from_str::<RunRecord>(&text).unwrap(), record);
    }
}
