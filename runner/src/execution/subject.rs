//! Finds what gave a failed limit its value: a wait, the restart of a mirror, or a limit on sizes.

use isrlab_sim::summary::{Metric, MetricId, RunSummary};
use isrlab_sim::wait::Wait;
use itertools::Itertools;

use crate::{Cell, Check, Side};

/// Gives an expectation whose metric exceeded its limit the wait that gave the value, or what else did.
pub(super) fn add_subject(check: &mut Check, cell: &Cell, summary: &RunSummary) {
    let Some(index) = check.id.expectation().filter(|_| check.is_violated()) else {
        return;
    };
    let expectation = &cell.scenario.expectations()[index];
    let mut metrics = expectation.metrics();
    let measured = check.measurement.as_deref();

    match measured {
        Some(measured) => {
            let is_too_high = measured.side != Side::Lower
                && measured
                    .limits
                    .last()
                    .is_some_and(|&limit| measured.value >= limit);
            // The quantity can also be an expression, such as `records_failed / records_offered`.
            let words = || {
                measured
                    .quantity
                    .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            };
            metrics.retain(|metric| {
                (is_too_high || measured.is_lower_bound) && words().contains(metric.name)
            });
        }
        // A value without an end has no measurement.
        None => metrics.retain(|metric| metric.value(summary).is_none()),
    }

    let behind =
        |metric: &&Metric| Wait::behind(metric.id, expectation.subset(), &cell.spec, summary);
    let mut waits: Vec<Wait> = metrics.iter().filter_map(behind).collect();
    if waits.len() > 1 {
        let gave_value = |wait: &Wait| {
            measured
                .is_some_and(|own| (own.base_value() - wait.length().as_nanos() as f64).abs() < 1e6)
        };
        waits.retain(gave_value);
    }
    check.wait = waits.into_iter().next().map(Box::new);

    let has = |id| metrics.iter().any(|metric| metric.id == id);
    if has(MetricId::MirrorRecordsDuplicated) {
        let faults = summary.history.copied_again.iter().map(|&(_, fault)| fault);
        check.restarted_by = faults
            .sorted()
            .dedup()
            .map(|fault| cell.spec.faults[fault].name.clone())
            .collect();
    }
    if has(MetricId::RecordsFailed) && expectation.subset().is_none() {
        check.size_limits = summary
            .too_large
            .keys()
            .map(|&limit| limit.to_owned())
            .collect();
    }
}
