//! `truncations.csv`: records that followers removed from their logs.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{Change, ClusterSpec, Event, Observer, Truncation};
use isrlab_sim::engine::SimTime;

use super::{Columns, Table, Writer, has_faults};

pub struct Truncations;

pub struct Row<'a> {
    at: SimTime,
    name: &'a PartitionName,
    truncation: &'a Truncation,
}

impl Table for Truncations {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "truncations";
    const ROW: &'static str =
        "one follower that removed records from its log, because its leader does not have them";
    const NOTE: &'static str = "Written during the run. Only runs with faults have rows.";
    const APPLIES: fn(&ClusterSpec) -> bool = has_faults;

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .time("Virtual time of the truncation.", |row| row.at)
            .partition(|row| row.name)
            .value("broker", "broker id", "The follower.", |row| {
                row.truncation.broker
            })
            .value(
                "old_leo",
                "offset",
                "Its log end offset before the truncation.",
                |row| row.truncation.from,
            )
            .value(
                "new_leo",
                "offset",
                "Its log end offset after the truncation.",
                |row| row.truncation.to,
            )
            .value("records", "records", "Records removed.", |row| {
                row.truncation.from.map(|from| from - row.truncation.to)
            })
    }
}

impl Observer for Writer<Truncations> {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Truncation(truncation)) = event {
            let layout = self.layout.clone();
            self.push(&Row {
                at,
                name: &layout.partitions[truncation.partition],
                truncation,
            });
        }
    }
}
