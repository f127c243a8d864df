//! `overview.csv`: the whole cluster over time.

use std::ops::Range;

use isrlab_sim::cluster::{Event, Observer};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::Interval;

use super::{Columns, Millis, RunResults, Table, Writer};

pub struct Overview;

pub struct Row {
    time_ns: Range<u64>,
    interval: Interval,
}

impl Table for Overview {
    type Row<'a> = Row;
    const NAME: &'static str = "overview";
    const ROW: &'static str = "all clients and partitions in one interval";
    const NOTE: &'static str =
        "Written at the end of the run, with at most 300 rows. `overview.svg` draws it.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .value("time_ms", "ms", "Virtual time at which the interval begins.", |row| Millis(row.time_ns.start))
                .value("length_ms", "ms", "The length of the interval.", |row| Millis(row.time_ns.end - row.time_ns.start))
            .value("records_offered", "records", "Records that applications passed to producers.", |row| {
                row.interval.offered
            })
            .value("records_acked", "records", "Records that were acknowledged.", |row| row.interval.acknowledged)
            .value("records_failed", "records", "Records that failed.", |row| row.interval.failed)
            .value(
                "records_lost",
                "records",
                "Acknowledged records, at the time of the election or fault that lost them.",
                |row| row.interval.lost,
            )
            .value("records_read", "records", "Records that consumers received.", |row| row.interval.read)
            .value(
                "produce_wait_mean_ms",
                "ms",
                "Mean wait of the records that were offered in the interval, whatever their outcome.",
                |row| row.interval.wait_mean().map(|wait| Millis(wait.as_nanos())),
            )
                .value("produce_wait_max_ms", "ms", "The longest wait of these records.", |row| {
                (row.interval.offered > 0).then(|| Millis(row.interval.wait_max.as_nanos()))
            })
            .value(
                "under_replicated_partitions",
                "partitions",
                "Highest number of under-replicated partitions.",
                |row| u64::from(row.interval.partitions.under_replicated),
            )
            .value(
                "offline_partitions",
                "partitions",
                "Highest number of partitions without a leader.",
                |row| u64::from(row.interval.partitions.offline),
            )
            .value(
                "unavailable_partitions",
                "partitions",
                "Highest number of partitions that a failure kept from committing.",
                |row| u64::from(row.interval.partitions.unavailable),
            )
    }

    fn at_end(writer: &mut Writer<Self>, results: &RunResults<'_>) {
        results
            .summary
            .history
            .overview
            .iter()
            .for_each(|(time_ns, interval)| writer.push(&Row { time_ns, interval }));
    }
}

impl Observer for Writer<Overview> {
    fn event(&mut self, _: SimTime, _: &Event<'_>) {}
}
