//! `timeline.csv`: the state of every replica at each sampling time.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{Event, Observer, ReplicaSample, Sample};
use isrlab_sim::engine::SimTime;

use super::{Columns, Table, Writer, known_offset};

pub struct Timeline;

pub struct Row<'a> {
    name: &'a PartitionName,
    sample: &'a Sample<'a>,
    replica: &'a ReplicaSample,
}

impl Table for Timeline {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "timeline";
    const ROW: &'static str =
        "one replica of one partition, the leader included, at one sampling time";
    const NOTE: &'static str = "Written during the run, every `sample.every`.";

    fn columns() -> Columns<Self> {
        Columns::<Self>::new()
                .time("Virtual time of the sample. Events at exactly that time come after it.", |row| row.sample.at)
                .partition(|row| row.name)
            .value("leader", "broker id", "The leader.", |row| row.sample.leader)
            .value("leo", "offset", "The leader's log end offset.", |row| row.sample.leo)
            .value("hw", "offset", "The leader's high watermark.", |row| row.sample.high_watermark)
            .value("isr_size", "replicas", "Number of ISR members, the leader included.", |row| row.sample.isr_size)
            .value("replica", "broker id", "The replica that the following columns describe.", |row| {
                row.replica.broker
            })
            .value("replica_leo", "offset", "The end offset of the replica's own log.", |row| row.replica.leo)
            .value(
                "replica_known_leo",
                "offset",
                "The replica's log end offset as the leader knows it. Empty if the leader does not know it.",
                |row| known_offset(row.replica.known_leo),
            )
            .value("lag_messages", "records", "Records that the leader has and the replica does not.", |row| {
                row.replica.lag_messages
            })
            .value(
                "lag_ms",
                "ms",
                "Time since the replica was last caught up, as the leader knows it; 0 for the leader. Empty if it \
                 has never been caught up under this leader.",
                |row| row.replica.lag_ms,
            )
            .value("in_isr", "true, false", "Whether the replica is in the ISR.", |row| row.replica.in_isr)
    }
}

impl Observer for Writer<Timeline> {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Sample(sample) = event {
            let layout = self.layout.clone();
            for replica in sample.replicas.iter().filter(|replica| replica.is_assigned) {
                self.push(&Row {
                    name: &layout.partitions[sample.partition],
                    sample,
                    replica,
                });
            }
        }
    }
}
