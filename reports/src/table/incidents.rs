//! `incidents.csv`: when clients were affected or leaders changed, and why.
//!
//! An *episode* is a period in which one partition affected clients or changed its leader. An
//! *incident* is a group of episodes that are close in time.

use isrlab_sim::cluster::{Event, Observer};
use isrlab_sim::engine::SimTime;
use itertools::Itertools;

use super::{Columns, Millis, RunResults, Table, Writer};
use crate::recording::{Impact, Incident};

pub struct Incidents;

pub struct Row<'a> {
    incident: &'a Incident,
    impact: Impact,
}

impl Table for Incidents {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "incidents";
    const ROW: &'static str =
        "one incident: a period in which records waited, failed or were lost, or leaders changed";
    const NOTE: &'static str = "Written at the end of the run. An incident ends after 10 quiet seconds. A run has at most 20 rows: the last one also covers all later incidents.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .value("from_ms", "ms", "Virtual time at which it began.", |row| {
                Millis(row.impact.time.start)
            })
            .value("until_ms", "ms", "Virtual time at which it ended.", |row| {
                Millis(row.impact.time.end)
            })
            .value(
                "brokers",
                "broker ids",
                "Brokers that stopped, paused or were fenced.",
                |row| {
                    row.incident
                        .events
                        .iter()
                        .map(|(_, broker, _)| broker)
                        .sorted()
                        .dedup()
                        .join(";")
                },
            )
            .value(
                "partitions",
                "partitions",
                "Partitions that it affected.",
                |row| {
                    row.incident
                        .episodes
                        .iter()
                        .map(|episode| &episode.partition)
                        .unique()
                        .count()
                },
            )
            .value(
                "unavailable_max_ms",
                "ms",
                "The longest time for which one of these partitions could not commit.",
                |row| Millis(row.impact.unavailable_ns),
            )
            .value(
                "produce_wait_max_ms",
                "ms",
                "The longest wait of a record; 0 if none waited for more than a second.",
                |row| Millis(row.impact.wait_ns),
            )
            .value(
                "reasons",
                "text",
                "The reasons for the unavailability and the waits.",
                |row| row.impact.reasons.join(";"),
            )
            .value(
                "produce_errors",
                "attempts",
                "Failed attempts to send a batch to these partitions.",
                |row| row.impact.errors.values().sum::<u64>(),
            )
            .value(
                "produce_error_names",
                "names",
                "Kafka's names for these errors.",
                |row| row.impact.errors.keys().join(";"),
            )
            .value(
                "records_lost",
                "records",
                "Acknowledged records that are not in the final log.",
                |row| row.impact.lost.values().sum::<u64>(),
            )
            .value(
                "loss_causes",
                "names",
                "The causes of the losses, such as `unclean-election` or a defect of Kafka.",
                |row| row.impact.lost.keys().join(";"),
            )
            .value(
                "records_duplicated",
                "records",
                "Records that were appended twice.",
                |row| row.impact.duplicated,
            )
    }

    fn at_end(writer: &mut Writer<Self>, results: &RunResults<'_>) {
        for incident in results.incidents {
            writer.push(&Row {
                incident,
                impact: Impact::of(&incident.episodes),
            });
        }
    }
}

impl Observer for Writer<Incidents> {
    fn event(&mut self, _: SimTime, _: &Event<'_>) {}
}
