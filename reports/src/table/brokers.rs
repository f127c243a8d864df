//! `brokers.csv`: when brokers stopped, were fenced and came back.

use isrlab_sim::cluster::{BrokerChange, ClusterSpec, Observer};

use super::{Columns, Table, Writer, has_faults};

pub struct Brokers;

impl Table for Brokers {
    type Row<'a> = BrokerChange;
    const NAME: &'static str = "brokers";
    const ROW: &'static str = "one change of a broker's state";
    const NOTE: &'static str = "Written during the run. Only runs with faults have rows.";
    const APPLIES: fn(&ClusterSpec) -> bool = has_faults;

    fn columns() -> Columns<Self> {
        let states = "stopped, halted, started, registration-refused, registered, fenced, unfenced, shutting-down, paused, resumed";
        Columns::<Self>::new()
            .time("Virtual time of the change.", |change| change.at)
            .value("broker", "broker id", "The broker.", |change| change.broker)
            .text(
                "change",
                states,
                "`fenced`: the controller moves its leaderships to other brokers.",
                |change| change.kind.name(),
            )
    }
}

impl Observer for Writer<Brokers> {
    fn broker_changed(&mut self, change: &BrokerChange) {
        self.push(change);
    }
}
