//! `utilisation.csv`: how much of each limited resource was used.

use isrlab_sim::cluster::{ClusterSpec, Event, Observer, Utilisation};
use isrlab_sim::engine::SimTime;

use super::{Columns, Digits, Table, Writer};

pub struct Utilisations;

impl Table for Utilisations {
    type Row<'a> = &'a Utilisation<'a>;
    const NAME: &'static str = "utilisation";
    const ROW: &'static str =
        "one network card, disk or link between racks since the previous sample";
    const NOTE: &'static str = "Written during the run, every `sample.every`, or about 300 times if that is more often (but then at most once a second). Only scenarios whose machines have limits have this file. \
                                `overview.svg` draws the fullest resources.";
    const APPLIES: fn(&ClusterSpec) -> bool = ClusterSpec::has_shared_limits;

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
            .time("Virtual time of the sample.", |row| row.at)
            .value(
                "resource",
                "name",
                "The resource, such as `the inbound network of broker 3`.",
                |row| row.resource.to_string(),
            )
            .value(
                "used_bytes_per_s",
                "bytes/s",
                "Mean rate since the previous sample.",
                |row| row.bytes_per_s.round() as u64,
            )
            .value(
                "capacity_bytes_per_s",
                "bytes/s",
                "The capacity. A fault can lower it. Empty while there is no limit.",
                |row| row.capacity,
            )
            .value(
                "used_share",
                "share",
                "The part of the capacity that was used, from 0 to 1.",
                |row| Digits(row.share),
            )
    }
}

impl Observer for Writer<Utilisations> {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Utilisation(utilisation) = event {
            self.push(&utilisation);
        }
    }
}
