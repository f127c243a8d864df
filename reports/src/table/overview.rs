//! `overview.csv`: the whole cluster over time.

use super::{Columns, Millis, RunResults, Table, Writer};
use isrlab_sim::cluster::Observer;
use isrlab_sim::history::Interval;
use std::ops::Range;

#[derive(Default)]
pub struct Overview;

impl Table for Overview {
    type Row<'a> = (Range<u64>, Interval);
    const NAME: &'static str = "overview";
    const ROW: &'static str = "all clients and partitions in one interval";
    const NOTE: &'static str =
        "Written at the end of the run, with at most 300 rows. `overview.svg` draws it.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .value("time_ms", "ms", "Virtual time at which the interval begins.", |row| Millis(row.0.start))
            .value("length_ms", "ms", "Its length.", |row| Millis(row.0.end - row.0.start))
            .value("records_offered", "records", "Records that applications passed to producers.", |row| {
                row.1.offered
            })
            .value("records_acked", "records", "Records that were acknowledged.", |row| row.1.acknowledged)
            .value("records_failed", "records", "Records that failed.", |row| row.1.failed)
            .value(
                "records_lost",
                "records",
                "Acknowledged records, at the time of the election or fault that lost them.",
                |row| row.1.lost,
            )
            .value("records_read", "records", "Records that consumers received.", |row| row.1.read)
            .value(
                "produce_wait_mean_ms",
                "ms",
                "Mean wait of the records that were offered in the interval, whatever their outcome.",
                |row| row.1.wait_mean().map(|wait| Millis(wait.as_nanos())),
            )
            .value("produce_wait_max_ms", "ms", "Their longest wait.", |row| {
                (row.1.offered > 0).then(|| Millis(row.1.wait_max.as_nanos()))
            })
            .value(
                "under_replicated_partitions",
                "partitions",
                "Highest number of under-replicated partitions.",
                |row| u64::from(row.1.partitions.under_replicated),
            )
            .value(
                "offline_partitions",
                "partitions",
                "Highest number of partitions without a leader.",
                |row| u64::from(row.1.partitions.offline),
            )
            .value(
                "unavailable_partitions",
                "partitions",
                "Highest number of partitions that a failure kept from committing.",
                |row| u64::from(row.1.partitions.unavailable),
            )
    }

    fn at_end(writer: &mut Writer<Self>, results: &RunResults<'_>) {
        results.summary.history.overview.iter().for_each(|row| writer.push(&row));
    }
}

impl Observer for Writer<Overview> {}
