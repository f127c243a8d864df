//! `lag.csv`: the lag that each rule reports, and the true one.
//!
//! A *mirror* is a MirrorMaker task. A *rule* is one way to compute its lag, or that of a share
//! group.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{ClusterSpec, Event, LagParts, LagSample, Observer};
use isrlab_sim::engine::SimTime;

use super::{Columns, Table, Writer};

pub struct Lag;

pub struct Row<'a> {
    name: &'a PartitionName,
    sample: &'a LagSample<'a>,
}

impl Table for Lag {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "lag";
    const ROW: &'static str =
        "the lag of one mirror by one rule, or of one share group, at one time";
    const NOTE: &'static str = "Written during the run, every `sample.every`. Only scenarios with mirrors or share groups have this file.";
    const APPLIES: fn(&ClusterSpec) -> bool =
        |spec| !spec.lag.mirrors.is_empty() || !spec.lag.share_groups.is_empty();

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
                .time("Virtual time of the sample.", |row| row.sample.at)
                .partition(|row| row.name)
                .text("actor", "name", "The mirror or share group that reads the partition.", |row| row.sample.actor)
            .text("rule", "name", "The rule that computes the lag.", |row| row.sample.rule)
            .value("reported_records", "records", "The reported lag. Empty if unknown.", |row| row.sample.reported)
            .value("true_records", "records", "Records still to be replicated or delivered.", |row| row.sample.truth)
            .value("error_records", "records", "Reported minus true lag. Empty if unknown.", |row| {
                row.sample.reported.map(|reported| reported - row.sample.truth)
            })
            .value(
                "end_age_ms",
                "ms",
                "Age of the end offset that the rule uses. Empty if it has none.",
                |row| row.sample.end_age_ms,
            )
            .value(
                "progress_age_ms",
                "ms",
                "Age of the progress that the rule uses: a mirror's last callback, or a share group's last summary. \
                 Empty if it has none.",
                |row| row.sample.progress_age_ms,
            )
            .text(
                "accuracy",
                "name",
                "`exact`; `stale` if the lag differs only because its inputs are old; `wrong`; or `unknown`.",
                |row| row.sample.accuracy().name(),
            )
            .value("processed_records", "records", "Records copied, accepted or rejected since time 0.", |row| row.sample.processed)
            .value(
                "start_offset",
                "offset",
                "The start offset in the group coordinator's last response. Empty if there is none, and for a mirror.",
                |row| match row.sample.parts {
                    LagParts::Share { described, .. } => described.map(|offset| offset.start_offset).filter(|&offset| offset >= 0),
                    LagParts::Mirror { .. } => None,
                },
            )
    }
}

impl Observer for Writer<Lag> {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Lag(sample) = event {
            let layout = self.layout.clone();
            self.push(&Row {
                name: &layout.partitions[sample.partition],
                sample,
            });
        }
    }
}
