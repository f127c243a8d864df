//! Adds up the lags that each formula has reported in the runs of a cell.
//!
//! All formulas see the same run. So a formula and its *baseline*, the recommended formula, make a pair in each seed.

use std::collections::BTreeMap;

use isrlab_sim::summary::MetricId;
use isrlab_sim::summary::metric::Component;
use itertools::{Itertools, chain};
use serde::Serialize;

use crate::execution::command_kind::CommandKind;
use crate::execution::estimates::{Moments, Pairs};
use crate::{Plan, RunRecord, Statistic};

/// One formula in all runs of a cell.
#[derive(Clone, Debug, Default, Serialize)]
pub struct FormulaResult {
    /// The name of the formula, such as `kip-1226`.
    pub name: String,
    /// See [`FormulaRecord::baseline`](crate::FormulaRecord::baseline).
    pub baseline: Option<String>,
    /// Each of [`Plan::formula_metrics`] that has a value in some run.
    #[serde(serialize_with = "super::serialize_metrics")]
    pub metrics: BTreeMap<Statistic, Moments>,
    /// The same metrics, paired with those of the baseline. It is empty for the baseline itself.
    #[serde(serialize_with = "crate::execution::comparison::serialize_metrics")]
    pub differences: BTreeMap<Statistic, Pairs>,
}

impl Plan {
    /// Returns the metrics by which the results compare formulas: those of `--plot` that are about a reported lag, and
    /// the time with a wrong lag if the user has a formula. A replay of one seed shows its run instead.
    pub fn formula_metrics(&self) -> Vec<MetricId> {
        if self.kind() != CommandKind::Sweep && self.seeds.count == 1 {
            return Vec::new();
        }

        let plotted = self.plots.iter().filter_map(|plot| plot.metric());
        let plotted = plotted.filter(|metric| metric.needs == Component::Formulas);
        let has_own = !self.scenario.formulas().is_empty();
        let wrong_time = has_own.then_some(MetricId::ReportedLagWrongMs);
        chain!(plotted.map(|metric| metric.id), wrong_time)
            .unique()
            .collect()
    }
}

/// Adds the formulas of a run to the `results` of its cell.
pub(super) fn add(results: &mut Vec<FormulaResult>, run: &RunRecord, plan: &Plan) {
    if run.formulas.is_empty() {
        return;
    }

    for id in plan.formula_metrics() {
        // All runs of a cell have the same formulas, in the same order.
        results.resize_with(run.formulas.len(), FormulaResult::default);
        for (result, formula) in results.iter_mut().zip(&run.formulas) {
            result.name.clone_from(&formula.name);
            result.baseline.clone_from(&formula.baseline);
            let Some(value) = formula.value(id) else {
                continue;
            };
            let possible = run.possible(id.into());
            let values = result.metrics.entry(id.into()).or_default();
            values.add_within(value, possible);

            let baseline = match &formula.baseline {
                Some(name) if *name == formula.name => None,
                Some(name) => {
                    let baseline = run.formulas.iter().find(|other| other.name == *name);
                    baseline.and_then(|baseline| baseline.value(id))
                }
                // The run's own metric follows the recommended formula of each reader.
                None => run.value(id),
            };
            if let Some(baseline) = baseline {
                let pairs = result.differences.entry(id.into()).or_default();
                pairs.add_within([(baseline, possible), (value, possible)]);
            }
        }
    }
}
