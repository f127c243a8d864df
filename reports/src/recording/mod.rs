//! What is kept of a replay for figures and documents. Long series are thinned once, here, so that
//! extremes stay and memory does not grow with the length of a run.

mod clients;
mod incidents;
mod recorder;
mod series;
mod steps;
mod thin;

pub use clients::Burst;
pub use incidents::{BrokerEvent, Episode, Impact, Incident, IncidentRecorder, Incidents, Story};
pub use recorder::RunRecorder;
pub use steps::Steps;

use crate::layout::PartitionName;
use isrlab_sim::cluster::Truncation;
use isrlab_sim::history::{Loss, Overview};
use isrlab_sim::protocol::controller::kraft::ControllerError;
use serde::Serialize;

/// Seeds that are recorded.
pub const SEEDS_MAX: usize = 5;
/// Partitions that are shown.
pub const PARTITIONS_MAX: usize = 6;

/// The recorded runs of a replay.
#[derive(Clone, Debug, Default)]
pub struct Recording {
    pub duration_ns: u64,
    pub sample_every_ns: u64,
    pub criteria: Vec<String>,
    /// The first [`SEEDS_MAX`] seeds.
    pub seeds: Vec<u64>,
    pub seeds_total: usize,
    /// The partitions shown, the same in every run: those whose ISR or leader changed most
    /// come first.
    pub partitions: Vec<PartitionName>,
    /// Their numbers among all partitions.
    pub numbers: Vec<usize>,
    pub partitions_total: usize,
    /// Partitions whose ISR or leader changed in any recorded run.
    pub partitions_changed: usize,
    /// By criterion, then by seed.
    pub runs: Vec<RunRecording>,
}

/// One recorded run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunRecording {
    /// Where the run ended; before the planned end if it was cut short.
    pub end_ns: u64,
    pub limit: LagLimit,
    /// In the order of [`Recording::partitions`].
    pub partitions: Vec<PartitionRecording>,
    /// All other partitions by number, without steps.
    pub others: Vec<PartitionRecording>,
    pub overview: Overview,
    /// The first bursts of produce errors.
    pub bursts: Vec<Burst>,
    /// The first 5,000 ISR changes of all partitions.
    pub changes: Vec<Change>,
    pub changes_total: u64,
    pub incidents: Vec<Incident>,
    /// From the first failure of each broker on.
    pub broker_events: Vec<BrokerEvent>,
    pub losses: Vec<Loss>,
    /// The first truncations.
    pub truncations: Vec<Truncation>,
    /// The first refused ISR changes: time, partition, leader, error.
    pub refusals: Vec<(u64, usize, i32, ControllerError)>,
    /// Faults, then scripted events of mirrors and share groups.
    pub faults: Vec<FaultRecording>,
    pub lags: Vec<LagSeries>,
    pub lags_total: usize,
    pub stamps: Vec<StampSeries>,
    pub stamps_total: usize,
}

/// The lag above which a replica leaves the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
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
    pub steps: Steps,
    pub shrinks: u64,
    pub expands: u64,
    pub first_shrink_ns: Option<u64>,
    /// Samples with another leader than the one before.
    pub elections: u64,
    /// Who led, and when the partition could not be written.
    pub story: Story,
    /// When a replaced leader still believed that it led: from, until, broker.
    pub stale_leaders: Vec<(u64, u64, i32)>,
}

impl PartitionRecording {
    /// Changes of the ISR and of the leader.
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
    pub leo: Vec<i64>,
    pub hw: Vec<i64>,
    /// In the order of the assignment.
    pub replicas: Vec<ReplicaSeries>,
    /// Samples before thinning.
    pub total: u64,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReplicaSeries {
    pub broker: i32,
    /// Log end offset and high watermark of its own log.
    pub log: Vec<(i64, i64)>,
    pub lag_messages: Vec<i64>,
    /// `None` if the replica was never caught up under this leader.
    pub lag_ms: Vec<Option<i64>>,
    /// ISR membership from each time (nanoseconds) on. Exact, not only at the samples. `None` while the
    /// broker has no replica.
    pub isr: Vec<(u64, Option<bool>)>,
}

/// One replica that left an ISR or joined it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Change {
    /// Nanoseconds.
    pub at: u64,
    /// `topic-0`.
    pub partition: String,
    pub joined: bool,
    pub replica: i32,
    /// The ISR after the change, `1;2`.
    pub isr: String,
    pub cause: &'static str,
    pub leo: i64,
    pub hw: i64,
    /// The replica's log end offset as the leader knows it.
    pub replica_leo: Option<i64>,
    /// Milliseconds since the replica was caught up.
    pub since: Option<i64>,
}

/// A fault, or something scripted that happened to a mirror or share group.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct FaultRecording {
    pub name: String,
    /// The mirror or share group it concerns, if it concerns only one.
    pub actor: Option<String>,
    /// How often it happened; `windows` has the first 2,000.
    pub count: u64,
    /// Start and end, nanoseconds; equal for something instantaneous.
    pub windows: Vec<(u64, u64)>,
}

/// The lag of a mirror or share group, one entry per kept sample in every vector.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LagSeries {
    pub actor: String,
    /// `topic-0`.
    pub partition: String,
    /// Nanoseconds.
    pub at: Vec<u64>,
    /// Records really missing.
    pub truth: Vec<i64>,
    pub rules: Vec<LagRule>,
    /// Samples before thinning.
    pub total: u64,
}

/// What one rule reported.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LagRule {
    pub rule: String,
    /// `None` where the rule had no answer.
    pub reported: Vec<Option<i64>>,
    /// Samples before thinning without an answer, and with a wrong one.
    pub unknown: u64,
    pub wrong: u64,
}

/// The record timestamps of a partition, one entry per kept record in every vector.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StampSeries {
    /// `topic-0`.
    pub partition: String,
    /// How the topic treats timestamps.
    pub policy: String,
    /// The accepted range around the leader's clock, milliseconds, for CreateTime topics with limits.
    pub limits: Vec<i64>,
    /// When the leader handled the record, nanoseconds.
    pub at: Vec<u64>,
    /// When the record was created, nanoseconds.
    pub made: Vec<u64>,
    /// Stored minus true time, milliseconds; `None` if no time was stored.
    pub stored: Vec<Option<i64>>,
    /// Sent minus true time, milliseconds; `None` if none was sent.
    pub sent: Vec<Option<i64>>,
    /// Whether the record's batch was rejected.
    pub is_rejected: Vec<bool>,
    /// Index into `faults`.
    pub fault: Vec<usize>,
    /// What was wrong with records; the empty text for nothing.
    pub faults: Vec<String>,
    /// Records before thinning.
    pub total: u64,
    pub rejected: u64,
}

impl Recording {
    /// The partitions of a run by number.
    pub fn all_partitions<'a>(&self, run: &'a RunRecording) -> Vec<&'a PartitionRecording> {
        let mut all: Vec<_> = run.others.iter().collect();
        for (&number, shown) in self.numbers.iter().zip(&run.partitions) {
            all[number] = shown;
        }
        all
    }

    /// Chooses the partitions to show in all `runs`, which still hold every recorded partition.
    pub(crate) fn choose_partitions(&mut self, names: &[PartitionName]) {
        let mut changes = vec![0; names.len()];
        for run in &self.runs {
            for (total, partition) in changes.iter_mut().zip(&run.partitions) {
                *total += partition.changes();
            }
        }
        let mut order: Vec<usize> = (0..names.len()).collect();
        order.sort_by_key(|&partition| std::cmp::Reverse(changes[partition]));
        order.truncate(PARTITIONS_MAX);
        for run in &mut self.runs {
            let mut all = std::mem::take(&mut run.partitions);
            let chosen = order.iter().map(|&at| all.get_mut(at).map(std::mem::take).unwrap_or_default());
            run.partitions = chosen.collect();
            all.iter_mut().for_each(|other| other.steps = Steps::default());
            run.others = all;
        }
        self.partitions = order.iter().map(|&partition| names[partition].clone()).collect();
        self.numbers = order;
        self.partitions_total = names.len();
        self.partitions_changed = changes.iter().filter(|&&total| total > 0).count();
    }
}
