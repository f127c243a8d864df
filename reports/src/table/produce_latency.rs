//! `produce_latency.csv`: how long producers waited.

use isrlab_sim::cluster::{Event, Observer};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::LatencyQuantiles;
use isrlab_sim::protocol::Acks;

use super::{Columns, Millis, RunResults, Table, Writer};

pub struct ProduceLatency;

impl Table for ProduceLatency {
    type Row<'a> = (Acks, LatencyQuantiles);
    const NAME: &'static str = "produce_latency";
    const ROW: &'static str = "the acknowledged records of one run with one `acks` setting";
    const NOTE: &'static str = "Written at the end of the run; an interrupted run has no rows.";

    fn columns() -> Columns<Self> {
        type Quantile = fn(&LatencyQuantiles) -> u64;
        let quantiles: [(&str, &str, Quantile); 7] = [
            (
                "latency_min_ms",
                "Shortest time from `send` to the acknowledgement.",
                |latency| latency.min_ns,
            ),
            ("latency_mean_ms", "Arithmetic mean.", |latency| {
                latency.mean_ns
            }),
            (
                "latency_p50_ms",
                "Median. All quantiles are exact to 0.1 %.",
                |latency| latency.p50_ns,
            ),
            ("latency_p90_ms", "90 % quantile.", |latency| latency.p90_ns),
            ("latency_p99_ms", "99 % quantile.", |latency| latency.p99_ns),
            ("latency_p999_ms", "99.9 % quantile.", |latency| {
                latency.p999_ns
            }),
            ("latency_max_ms", "Longest time.", |latency| latency.max_ns),
        ];
        let columns = Columns::<Self>::new()
            .text(
                "acks",
                "0, 1, all",
                "The `acks` setting of the producers.",
                |(acks, _)| acks.name(),
            )
            .value(
                "records",
                "records",
                "Acknowledged records; with `acks=0`, records sent.",
                |(_, latency)| latency.count,
            );
        quantiles
            .into_iter()
            .fold(columns, |columns, (name, doc, value)| {
                columns.value(name, "ms", doc, move |(_, latency)| Millis(value(latency)))
            })
    }

    fn at_end(writer: &mut Writer<Self>, results: &RunResults<'_>) {
        results
            .summary
            .history
            .latency_by_acks
            .iter()
            .for_each(|row| writer.push(row));
    }
}

impl Observer for Writer<ProduceLatency> {
    fn event(&mut self, _: SimTime, _: &Event<'_>) {}
}
