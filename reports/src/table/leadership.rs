//! `leadership.csv`: each leader change that the controller decided.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{Change, ClusterSpec, Event, LeaderChange, Observer};
use isrlab_sim::engine::SimTime;

use super::{Columns, Table, Writer, has_faults};

pub struct Leadership;

pub struct Row<'a> {
    at: SimTime,
    name: &'a PartitionName,
    change: &'a LeaderChange,
}

impl Table for Leadership {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "leadership";
    const ROW: &'static str = "one partition that got a new leader, or lost its leader";
    const NOTE: &'static str = "Written during the run. Only runs with faults have rows.";
    const APPLIES: fn(&ClusterSpec) -> bool = has_faults;

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .time("Virtual time of the controller's decision.", |row| row.at)
            .partition(|row| row.name)
            .value(
                "old_leader",
                "broker id",
                "The previous leader. Empty if there was none.",
                |row| row.change.from,
            )
            .value(
                "new_leader",
                "broker id",
                "The new leader. Empty if the partition is offline.",
                |row| row.change.to,
            )
            .value("leader_epoch", "number", "The new leader epoch.", |row| {
                row.change.leader_epoch
            })
            .value(
                "partition_epoch",
                "number",
                "The new partition epoch.",
                |row| row.change.partition_epoch,
            )
            .value(
                "unclean",
                "true, false",
                "Whether the new leader may lack committed records.",
                |row| row.change.unclean,
            )
            .text(
                "by",
                "fence, unfence, register, shutdown, reassign",
                "The controller's operation that caused the change.",
                |row| row.change.by.map_or("", |by| by.name()),
            )
    }
}

impl Observer for Writer<Leadership> {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Election(change)) = event {
            let layout = self.layout.clone();
            self.push(&Row {
                at,
                name: &layout.partitions[change.partition],
                change,
            });
        }
    }
}
