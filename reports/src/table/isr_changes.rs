//! `isr_changes.csv`: each replica that left or joined an ISR, with the time and cause.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{Change, Event, IsrChange, IsrChangeReplica, Observer};
use isrlab_sim::engine::SimTime;
use itertools::Itertools;

use super::{Columns, Table, Writer};

pub struct IsrChanges;

pub struct Row<'a> {
    at: SimTime,
    name: &'a PartitionName,
    change: &'a IsrChange,
    replica: &'a IsrChangeReplica,
}

impl Table for IsrChanges {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "isr_changes";
    const ROW: &'static str = "one replica that left an ISR or joined it";
    const NOTE: &'static str =
        "A check that removes two replicas writes two rows. Written during the run.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
                .time("Virtual time of the change.", |row| row.at)
                .partition(|row| row.name)
            .text("change", "shrink, expand", "`shrink`: the replica left. `expand`: it joined.", |row| {
                row.change.kind.name()
            })
            .value("replica", "broker id", "The replica that left or joined.", |row| row.replica.broker)
            .value(
                "old_isr",
                "broker ids",
                "The ISR before the change, such as `1;2;3`, in the order of the assignment.",
                |row| row.change.old_isr.iter().join(";"),
            )
            .value("new_isr", "broker ids", "The ISR after the change.", |row| {
                row.change.new_isr.iter().join(";")
            })
            .text(
                "cause",
                "lag-time, lag-messages, rule, fetch, controller",
                "`lag-time`: not caught up for longer than `replica.lag.time.max.ms`. `lag-messages`: more than \
                 `replica.lag.max.messages` behind. `rule`: a custom ISR rule removed it. `fetch`: a fetch showed that it may join. `controller`: the controller decided it.",
                |row| row.replica.cause.name(),
            )
            .value("leo", "offset", "The leader's log end offset.", |row| row.change.leo)
            .value("hw", "offset", "The high watermark after the change.", |row| {
                row.change.high_watermark
            })
            .value(
                "replica_leo",
                "offset",
                "The replica's log end offset as the leader knows it. Empty if the leader does not know it.",
                |row| row.replica.known_leo,
            )
            .value(
                "since_caught_up_ms",
                "ms",
                "Time since the replica was last caught up, as the leader knows it. For `max-messages`: since its \
                 last fetch. Empty if it has never been caught up under this leader.",
                |row| row.replica.since_caught_up_ms,
            )
            .text(
                "by",
                "leader, fence, unfence, register, shutdown, reassign",
                "`leader` if the leader changed the ISR; otherwise the controller's operation.",
                |row| row.change.by.name(),
            )
            .text(
                "status",
                "confirmed, written, proposed, refused",
                "Always `confirmed` in a simulation. `isrlab logs` also has [the other values](../guides/logs.md#isr-changes).",
                |_| "confirmed",
            )
    }
}

impl Observer for Writer<IsrChanges> {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Isr(change)) = event {
            let layout = self.layout.clone();
            for replica in &change.replicas {
                self.push(&Row {
                    at,
                    name: &layout.partitions[change.partition],
                    change,
                    replica,
                });
            }
        }
    }
}
