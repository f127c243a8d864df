//! The data of a replay that figures and documents need. Long series are downsampled while they are recorded, so that
//! memory does not grow with the length of a run. Downsampling keeps the extremes.
//!
//! A *sample* is the state
//! of a partition, taken at a fixed interval. An *episode* is a period in which one partition
//! affected clients or changed its leader. An *incident* is a group of episodes that are close in
//! time.

mod bursts;
mod downsampler;
mod incidents;
mod lag;
mod partition;
mod recorder;
pub(crate) mod timestamps;
mod utilisation;

pub use bursts::Burst;
pub(crate) use incidents::DURING_FAULT;
pub use incidents::{
    BrokerEvent, Episode, Impact, Incident, IncidentRecorder, Incidents, PartitionTimeline,
};
use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::Truncation;
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Loss, Overview};
use isrlab_sim::protocol::controller::kraft::ControllerError;
pub use lag::LagSeries;
pub use recorder::{PARTITIONS_KEPT, RunRecorder};
pub use timestamps::TimestampSeries;
pub use utilisation::UtilisationSeries;

/// The recorded runs of a replay.
#[derive(Clone, Debug, Default)]
pub struct Recording {
    pub duration_ns: u64,
    pub profiles: Vec<String>,
    pub seed: u64,
    pub partitions: Vec<PartitionName>,
    /// Sorted by profile.
    pub runs: Vec<RunRecording>,
}

/// One recorded run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunRecording {
    /// The virtual time at which the run ended. Earlier than planned if it was cut short.
    pub end_ns: u64,
    pub limit: LagLimit,
    /// In the order of [`Recording::partitions`].
    pub partitions: Vec<PartitionRecording>,
    pub overview: Overview,
    /// The first 500 bursts of produce errors.
    pub bursts: Vec<Burst>,
    /// The first 5,000 ISR changes of all partitions.
    pub changes: Vec<Change>,
    pub incidents: Vec<Incident>,
    /// The events of each broker, from its first failure on.
    pub broker_events: Vec<BrokerEvent>,
    pub losses: Vec<Loss>,
    /// The first 500 truncations.
    pub truncations: Vec<(SimTime, Truncation)>,
    /// The first 500 rejected ISR changes: time in nanoseconds, partition, leader, error.
    pub refusals: Vec<(u64, usize, i32, ControllerError)>,
    /// Faults, then scripted events of mirrors and share groups.
    pub faults: Vec<FaultRecording>,
    /// The first 16 mirrors and share groups.
    pub lags: Vec<LagSeries>,
    pub lags_total: usize,
    /// The first 6 partitions with a timestamp policy.
    pub timestamps: Vec<TimestampSeries>,
    pub timestamps_total: usize,
    /// The resources that can have a limit, the fullest first.
    pub utilisation: Vec<UtilisationSeries>,
}

/// The lag above which a replica leaves the ISR.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum LagLimit {
    Milliseconds(f64),
    Records(i64),
}

impl Default for LagLimit {
    fn default() -> Self {
        LagLimit::Milliseconds(0.0)
    }
}

/// One partition in one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionRecording {
    pub samples: Samples,
    /// The number of replicas removed from the ISR. `expands` counts those added.
    pub shrinks: u64,
    pub expands: u64,
    pub first_shrink_ns: Option<u64>,
    /// The number of samples whose leader differs from the previous sample's.
    pub elections: u64,
    pub timeline: PartitionTimeline,
    /// The periods in which a replaced leader still acted as leader: start and end in nanoseconds, and the broker.
    pub stale_leaders: Vec<(u64, u64, i32)>,
}

impl PartitionRecording {
    /// Returns the number of ISR and leader changes.
    pub fn changes(&self) -> u64 {
        self.shrinks + self.expands + self.elections
    }
}

/// The sampled state of a partition, one entry per kept sample in every vector.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Samples {
    /// Nanoseconds.
    pub at: Vec<u64>,
    pub leader: Vec<i32>,
    /// In the order of the assignment.
    pub replicas: Vec<ReplicaSeries>,
}

/// The sampled state of one replica. All vectors but `isr` have one entry per kept sample.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReplicaSeries {
    pub broker: i32,
    /// The number of records that the leader has and the replica does not.
    pub lag_messages: Vec<i64>,
    /// The time since the replica was last caught up. `None` if it never was under this leader.
    pub lag_ms: Vec<Option<i64>>,
    /// Each change of ISR membership, also between samples: the time in nanoseconds, and whether
    /// the replica is in the ISR from then on. `None` while the broker has no replica.
    pub isr: Vec<(u64, Option<bool>)>,
}

/// One replica that left an ISR or joined it.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// Nanoseconds.
    pub at: u64,
    /// Such as `orders-0`.
    pub partition: String,
    /// `true` if the replica joined the ISR, `false` if it left.
    pub joined: bool,
    /// The broker id.
    pub replica: i32,
    /// The broker ids in the ISR after the change, such as `1;2`.
    pub isr: String,
    /// `lag-time`, `lag-messages`, `rule`, `fetch` or `controller`, as in `isr_changes.csv`.
    pub cause: &'static str,
    pub leo: i64,
    pub hw: i64,
    /// The replica's log end offset as the leader knows it.
    pub replica_leo: Option<i64>,
    /// Milliseconds since the replica was caught up.
    pub since: Option<i64>,
}

/// A fault, or a scripted event of a mirror or share group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FaultRecording {
    pub name: String,
    /// The affected mirror or share group, if it affects only one.
    pub actor: Option<String>,
    /// The number of occurrences; `windows` has the first 2,000.
    pub count: u64,
    /// Start and end in nanoseconds; equal for an instantaneous event.
    pub windows: Vec<(u64, u64)>,
}
