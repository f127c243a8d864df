//! A condition on the metrics of a run that belongs to no `[[expect]]` table, such as that of `--where`.

use isrlab_sim::summary::{Metric, RunSummary};

use super::{ExpectationStatus, ParsedCondition, RunQuantity};

/// A condition in the language of `holds`. [`Scenario::condition`](crate::Scenario::condition) parses it.
#[derive(Clone, Debug)]
pub struct RunCondition(pub(crate) ParsedCondition<RunQuantity>);

impl RunCondition {
    /// Returns the condition as the user wrote it, on one line.
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Returns the metrics that it reads, each once.
    pub fn metrics(&self) -> Vec<&'static Metric> {
        self.0.metrics()
    }

    /// Whether a run meets it; `None` if an expectation with this condition would not be tested.
    pub fn is_met(&self, summary: &RunSummary) -> Option<bool> {
        match self.0.evaluate(summary) {
            (ExpectationStatus::Held, _) => Some(true),
            (ExpectationStatus::Violated, _) => Some(false),
            (ExpectationStatus::NotTested, _) => None,
        }
    }
}
