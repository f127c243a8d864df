//! `summary.csv`: the metrics of each run.

use isrlab_runner::{Outcome, RunRecord};
use isrlab_sim::cluster::{ClusterSpec, METRICS, Metric, MetricValue};

use super::checks::OUTCOMES;
use super::{Column, Columns, Millis, Table, name_of};

pub struct Summary;

impl Table for Summary {
    type Row<'a> = (&'a RunRecord, Outcome);
    const NAME: &'static str = "summary";
    const ROW: &'static str = "one run";
    const NOTE: &'static str = "The columns after `duration_ms` are the metrics, which expectations can use, too. Metrics of mirrors, \
                                share groups, timestamps and limits are left out if the scenario has none of these.";

    fn columns() -> Columns<Self> {
        let mut columns = Columns::<Self>::new()
            .value(
                "outcome",
                OUTCOMES,
                "The outcome of this run's checks.",
                |row| name_of(row.1),
            )
            .value("duration_ms", "ms", "Virtual length of the run.", |row| {
                Millis(row.0.duration_ns)
            });
        for (index, metric) in METRICS.iter().enumerate() {
            let column = Column::new(metric.name, metric.unit.name(), metric.doc);
            columns = columns.push(column, move |row, rows| match row.0.metric(index) {
                Some(MetricValue::Nanos(nanos)) => rows.value(Millis(nanos)),
                Some(value) => rows.value(value),
                None => rows.text(""),
            });
        }
        columns
    }
}

/// Returns whether a metric is about a component that the cluster does not have.
pub fn is_unused(metric: &Metric, spec: &ClusterSpec) -> bool {
    let (has_mirrors, has_share_groups) = (
        !spec.lag.mirrors.is_empty(),
        !spec.lag.share_groups.is_empty(),
    );
    let has_timestamps = spec.topics.iter().any(|topic| topic.timestamps.is_some());
    let has_consumers = !spec.consumers.is_empty();
    let parts = [
        ("records_read", has_consumers),
        ("records_missed", has_consumers),
        ("consumer_", has_consumers),
        ("mirror_", has_mirrors),
        ("share_", has_share_groups),
        ("lag_", has_mirrors || has_share_groups),
        ("timestamp_", has_timestamps),
        ("log_append_time_", has_timestamps),
        ("utilisation_", spec.has_limits()),
        ("network_full_", spec.has_limits()),
        ("disk_full_", spec.has_limits()),
        ("throttled_", spec.has_limits()),
    ];
    parts
        .iter()
        .any(|(prefix, exists)| !exists && metric.name.starts_with(prefix))
}
