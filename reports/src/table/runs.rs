//! `summary.csv` of a replay and `runs.csv` of a sweep: the metrics of each run.

use isrlab_runner::evaluate::VerdictKind;
use isrlab_runner::{ExitCode, RunRecord};
use isrlab_sim::cluster::{ClusterSpec, METRICS, Metric, MetricValue};

use super::{Column, Columns, Millis, Rows, Table};

pub struct Summary;

pub struct Runs;

impl Table for Summary {
    type Row<'a> = &'a RunRecord;
    const NAME: &'static str = "summary";
    const ROW: &'static str = "one run";
    const NOTE: &'static str = "Written at the end of the run; an interrupted run has no row. The columns after \
                                `duration_ms` are the metrics, which expectations can use, too. Metrics of mirrors, \
                                share groups, timestamps and limits are left out if the scenario has none of these.";

    fn columns() -> Columns<Self> {
        metrics(Columns::<Self>::new().value(
            "duration_ms",
            "ms",
            "Virtual length of the run.",
            |run| duration(run),
        ))
    }
}

impl Table for Runs {
    type Row<'a> = &'a RunRecord;
    const NAME: &'static str = "runs";
    const ROW: &'static str = "one run";

    fn columns() -> Columns<Self> {
        let outcome = "`violated`: the run violated a guarantee, an invariant or a self-check that the scenario does not expect.";
        let columns = Columns::<Self>::new()
            .text("outcome", "finished, violated", outcome, |run| {
                let fails = run
                    .outcome
                    .violations()
                    .iter()
                    .any(|violation| violation.exit_code(false) != ExitCode::Held);
                if fails { "violated" } else { "finished" }
            })
            .value("duration_ms", "ms", "Virtual length of the run.", |run| {
                duration(run)
            })
            .value(
                "expectations_held",
                "expectations",
                "Expectations that held.",
                |run| count(run, VerdictKind::Held),
            )
            .value(
                "expectations_premise_never_met",
                "expectations",
                "Expectations that were not tested, because their premise was never met.",
                |run| count(run, VerdictKind::PremiseNeverMet),
            )
            .value(
                "expectations_violated",
                "expectations",
                "Expectations that did not hold.",
                |run| count(run, VerdictKind::Violated),
            );
        metrics(columns)
    }
}

fn duration(run: &RunRecord) -> Option<Millis> {
    Some(Millis(run.outcome.end_ns()))
}

fn count(run: &RunRecord, kind: VerdictKind) -> usize {
    run.outcome
        .verdicts()
        .iter()
        .filter(|verdict| verdict.kind == kind)
        .count()
}

/// Adds a column for each metric.
fn metrics<T: for<'a> Table<Row<'a> = &'a RunRecord>>(columns: Columns<T>) -> Columns<T> {
    METRICS
        .iter()
        .enumerate()
        .fold(columns, |columns, (index, metric)| {
            let column = Column::new(metric.name, metric.unit.name(), metric.doc);
            columns.push(column, move |run: &&RunRecord, rows: &mut Rows| {
                match run.outcome.metric(index) {
                    Some(MetricValue::Nanos(nanos)) => rows.value(Millis(nanos)),
                    Some(value) => rows.value(value),
                    None => rows.text(""),
                }
            })
        })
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
