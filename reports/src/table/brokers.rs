//! `brokers.csv`: when brokers stopped, were fenced and came back.

use isrlab_sim::cluster::{BrokerChange, Change, ClusterSpec, Event, Observer};
use isrlab_sim::engine::SimTime;

use super::{Columns, Table, Writer, has_faults};

pub struct Brokers;

impl Table for Brokers {
    type Row<'a> = (SimTime, BrokerChange);
    const NAME: &'static str = "brokers";
    const ROW: &'static str = "one change of a broker's state";
    const NOTE: &'static str = "Written during the run. Only runs with faults have rows.";
    const APPLIES: fn(&ClusterSpec) -> bool = has_faults;

    fn columns() -> Columns<Self> {
        let states = "stopped, halted, started, registration-refused, registered, fenced, unfenced, shutting-down, paused, resumed";
        Columns::<Self>::new()
            .time("Virtual time of the change.", |(at, _)| *at)
            .value("broker", "broker id", "The broker.", |(_, change)| {
                change.broker
            })
            .text(
                "change",
                states,
                "`fenced`: the controller moves its leaderships to other brokers.",
                |(_, change)| change.kind.name(),
            )
    }
}

impl Observer for Writer<Brokers> {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Broker(change)) = event {
            self.push(&(at, *change));
        }
    }
}
