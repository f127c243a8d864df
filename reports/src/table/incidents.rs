//! `incidents.csv`: when clients were harmed or leaders changed, and why.

use super::{Columns, Millis, RunResults, Table, Writer};
use crate::recording::{Impact, Incident};
use isrlab_sim::cluster::Observer;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Incidents;

impl Table for Incidents {
    type Row<'a> = (&'a Incident, Impact);
    const NAME: &'static str = "incidents";
    const ROW: &'static str =
        "one incident: a time in which records waited, failed or were lost, or leaders changed";
    const NOTE: &'static str = "Written at the end of the run. An incident ends after 10 quiet seconds. The 20th one \
                                includes all later ones.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .value("from_ms", "ms", "Virtual time at which it began.", |row| Millis(row.1.time.start))
            .value("until_ms", "ms", "Virtual time at which it ended.", |row| Millis(row.1.time.end))
            .value("brokers", "broker ids", "Brokers that stopped, paused or were fenced.", |row| {
                let brokers: BTreeSet<i32> = row.0.events.iter().map(|(_, broker, _)| *broker).collect();
                brokers.iter().map(i32::to_string).collect::<Vec<_>>().join(";")
            })
            .value("partitions", "partitions", "Partitions that it affected.", |row| {
                row.0.episodes.iter().map(|episode| &episode.partition).collect::<BTreeSet<_>>().len()
            })
            .value(
                "unavailable_max_ms",
                "ms",
                "The longest time for which one of them could not commit.",
                |row| Millis(row.1.unavailable_ns),
            )
            .value(
                "produce_wait_max_ms",
                "ms",
                "The longest wait of a record; 0 if none waited for more than a second.",
                |row| Millis(row.1.wait_ns),
            )
            .value("reasons", "text", "The reasons for both.", |row| row.1.reasons.join(";"))
            .value("produce_errors", "attempts", "Attempts to send a batch to them that failed.", |row| {
                row.1.errors.values().sum::<u64>()
            })
            .value("produce_error_names", "names", "Kafka's names for these errors.", |row| {
                row.1.errors.keys().copied().collect::<Vec<_>>().join(";")
            })
            .value("records_lost", "records", "Acknowledged records that are not in the final log.", |row| {
                row.1.lost.values().sum::<u64>()
            })
            .value(
                "loss_causes",
                "names",
                "The causes, such as `unclean-election` or a defect of Kafka.",
                |row| row.1.lost.keys().copied().collect::<Vec<_>>().join(";"),
            )
            .value("records_duplicated", "records", "Records that were appended twice.", |row| {
                row.1.duplicated
            })
    }

    fn at_end(writer: &mut Writer<Self>, results: &RunResults<'_>) {
        for incident in results.incidents {
            writer.push(&(incident, Impact::of(&incident.episodes)));
        }
    }
}

impl Observer for Writer<Incidents> {}
