//! The totals of a run.
//!
//! [`RunSummary`] holds the monitor's statistics and the history checker's findings. [`METRICS`] lists
//! the named values that expectations and reports read from it.
//!
//! A run has two phases. During the *load*, applications send records. Then the run *settles*: it goes on, so that
//! waiting records can get an outcome. The totals are kept for the end of both; see [`ReadAt`].

mod backlog;
mod bottleneck;
mod cut_short;
mod exposure;
mod growth;
mod invariant;
mod lag;
pub mod metric;
mod operation;
mod properties;
mod subset;

pub use backlog::{Backlog, BacklogState};
pub use bottleneck::{Bottleneck, LimitKind};
pub use cut_short::{CutShort, LaggingReplica};
pub use exposure::{Exposure, FaultExposure};
pub(crate) use growth::Growth;
pub use invariant::{InvariantResult, InvariantViolation};
pub(crate) use lag::LagCheck;
pub use lag::{
    FormulaViolation, LagCounts, LagSummary, LockUsage, PartitionLag, ReaderSummary, ShareCounts,
};
pub use metric::{METRICS, Metric, MetricId, MetricValue};
pub use operation::{OperationSummary, StepUnit};
pub use properties::PropertyHistory;
pub use subset::Subset;

use std::collections::BTreeMap;

use crate::engine::SimTime;
use crate::event::{PartitionIndex, ResourceUsage};
use crate::history::Findings;
use crate::spec::{ClusterSpec, FaultSpec};
use isrlab_protocol::profile::Defects;
use isrlab_protocol::quota::ThrottleSide;
use isrlab_protocol::timestamp::{NO_TIMESTAMP, SentRecord};
use isrlab_protocol::{ProduceError, TimeMs};

/// The two times at which the totals of a run are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadAt {
    /// At `duration`, when the load stops: gauges, rates and counts of ISR changes.
    EndOfLoad,
    /// After the run has settled: the outcomes and waits of records.
    Settled,
}

/// The totals of one settled run. All times are virtual. [`METRICS`] describes most fields
/// for users.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RunSummary {
    /// The same totals at `duration`; `None` if the run ended there. Read it with [`RunSummary::at`].
    pub end_of_load: Option<Box<RunSummary>>,
    /// The outcomes of records, the waits of clients and the violated properties.
    pub history: Findings,
    /// The properties that each partition violated over time; empty unless
    /// [`checks_properties`](crate::spec::ClusterSpec::checks_properties) is set.
    pub properties: Vec<PropertyHistory>,
    /// The results of the user's [`invariants`](crate::spec::ClusterSpec::invariants), in their order.
    pub invariants: Vec<InvariantResult>,
    /// The operations that began, in the order of their faults.
    pub operations: Vec<OperationSummary>,
    /// Why the load ended before the result was known; empty if it did not.
    pub cut_short: Vec<CutShort>,
    /// When the latest fault with an effect began, or an operation last stopped a broker.
    pub last_fault: Option<SimTime>,
    /// The brokers that a fault has stopped, and that nothing will start again.
    pub brokers_down_for_good: Vec<DownForGood>,
    /// The brokers that were started again, and have not come back. Their `partitions` are those without a full ISR.
    pub brokers_not_back: Vec<DownForGood>,
    /// Whether another broker is due to restart, or has only just started. It may never come back either.
    pub has_pending_start: bool,
    /// The brokers that the supervisor killed again and again while they started.
    pub restart_loops: Vec<RestartLoop>,
    /// Whether a leader of the voters lacked a committed entry of the metadata log.
    pub has_lost_metadata: bool,
    /// Virtual time that the run covered, including the time in which it settled, nanoseconds.
    pub duration_ns: u64,
    /// Events handled.
    pub events: u64,

    /// Replicas removed from an ISR (one check that removes two counts two).
    pub isr_shrinks: u64,
    /// ISR changes by which leaders removed replicas.
    pub isr_shrinks_by_leader: u64,
    /// Replicas that a leader added to its ISR.
    pub isr_expands: u64,
    /// Removed replicas that came back, also by an election.
    pub flaps: u64,
    /// Replicas that left an ISR, had not rejoined at the end, and were still assigned to their partition.
    /// Excludes `replicas_left_at_end`.
    pub replicas_stayed_out: u64,
    /// Replicas that left an ISR in the last second of the run, and had no time to rejoin.
    pub replicas_left_at_end: u64,
    /// The replicas that are still copying at the end.
    pub catch_up: CatchUp,
    /// When the first replica was removed.
    pub first_shrink: Option<SimTime>,
    /// When a replica last left or joined.
    pub last_isr_change: Option<SimTime>,

    /// Times the high watermark stayed below the log end offset for more than a second without
    /// advancing.
    pub hw_stalls: u64,
    /// The longest time in which a high watermark stood still below the log end offset, in nanoseconds.
    /// It can be too short for a stall.
    pub hw_pause_max_ns: u64,
    /// Whether a high watermark is still stalled.
    pub has_open_hw_stall: bool,
    /// The most records of a leader's log that a follower lacked.
    pub lag_messages_max: i64,
    /// Whether the replicas outside their ISRs were falling further behind.
    /// Their lag is measured like the growth of a [`Backlog`].
    pub is_follower_lag_growing: bool,
    /// Set if replicas outside their ISRs fall further behind, although no fault keeps them from fetching.
    pub falling_behind: Option<LaggingReplica>,

    /// Requests that producers created.
    pub requests: u64,
    /// Successful requests. With acks=0 these are all sent requests.
    pub requests_acked: u64,
    /// Failed requests: `delivery.timeout.ms`, `retries` or `buffer.memory` was exhausted.
    pub requests_failed: u64,
    /// Times a request was sent again.
    pub request_retries: u64,
    /// Failed attempts to send a batch, by error.
    pub produce_errors: ProduceErrors,
    /// The attempts that exceeded a size limit, by the name of its setting.
    pub too_large: std::collections::BTreeMap<&'static str, u64>,
    /// Records appended by leaders, including duplicates.
    pub records_appended: u64,
    /// Bytes appended by leaders.
    pub bytes_appended: u64,
    /// Records in successful requests.
    pub records_acked: u64,

    /// Fetches handled by leaders.
    pub fetches: u64,

    /// Times the controller gave a partition another leader, or none.
    pub leader_changes: u64,
    /// Whether the controller elected a leader from the eligible leader replicas.
    pub has_elected_from_elr: bool,
    /// The longest controlled shutdown, including an unfinished one, nanoseconds.
    pub shutdown_max_ns: u64,
    /// The bugs that the brokers' state has shown, although they violate no guarantee.
    pub reported_bugs: Defects,
    /// Times a broker was fenced.
    pub brokers_fenced: u64,
    /// Times a broker gave up its registration or controlled shutdown.
    pub broker_timeouts: u64,
    /// ISR changes that the controller refused. A request that failed as a whole does not count.
    pub isr_changes_refused: u64,
    /// Records that replicas truncated.
    pub records_truncated: u64,
    /// Truncated records that were below the replica's high watermark.
    pub records_truncated_below_hw: u64,

    /// The most bytes that one broker copied from leaders within one second of the clock.
    pub replicated_bytes_per_s_max: u64,
    /// The cards, disks and links between racks that can have a limit, and the socket buffers that
    /// were full.
    pub resources: Vec<ResourceUsage>,
    /// The replication throttles that held back a replica, in the order of the brokers.
    pub throttled: Vec<ThrottleUsage>,

    /// The timestamp statistics of all topics together.
    pub timestamps: TimestampStats,
    /// The timestamp statistics of each topic, in the order of the specification. Topics at the end can be missing.
    pub topic_timestamps: Vec<TimestampStats>,
    /// The timestamp statistics of each producer. Producers at the end can be missing.
    pub producer_timestamps: Vec<TimestampStats>,

    /// The lags and waits of consumers.
    pub consumers: ConsumerStats,
    /// The lags of mirrors and share groups.
    pub lag: LagSummary,
    /// Whether the faults had an effect, and the checks anything to test.
    pub exercised: Exercised,
    /// The records that met each fault.
    pub exposure: Exposure,
}

/// A broker that the liveness probe killed in several starts in a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestartLoop {
    /// The `broker.id`.
    pub broker: i32,
    /// The most starts in a row that were killed.
    pub kills: u32,
}

/// A broker that never returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DownForGood {
    /// The `broker.id`.
    pub id: i32,
    /// The partitions that still have a replica on it.
    pub partitions: Vec<PartitionIndex>,
}

/// The replicas of running brokers that are outside their ISRs. Those that an operation has yet to add count too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CatchUp {
    /// The number of replicas, over all partitions.
    pub replicas: u64,
    /// The backlog: the bytes that their leaders have and that they lack.
    pub bytes: u64,
    /// The largest backlog of all readings.
    pub bytes_max: u64,
    /// For each partition, whether it ever lacked a replica in its ISR, or was reassigned.
    pub was_out_of_sync: Vec<bool>,
}

/// The effect of one broker's replication throttle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleUsage {
    /// The `broker.id`.
    pub broker: i32,
    /// Whether it limits the broker as a leader or as a follower.
    pub side: ThrottleSide,
    /// Nanoseconds in which the quota was exceeded while a throttled replica was not in sync.
    pub limited_ns: u64,
    /// When that first happened.
    pub first_limited: Option<SimTime>,
}

/// How often producers saw each error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ProduceErrors([u64; ProduceError::ALL.len()]);

impl ProduceErrors {
    pub(crate) fn count(&mut self, error: ProduceError) {
        self.0[error as usize] += 1;
    }

    /// Returns the number of attempts that failed with this error.
    pub fn of(&self, error: ProduceError) -> u64 {
        self.0[error as usize]
    }
}

/// Statistics of the topics that have a timestamp policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct TimestampStats {
    /// Batches that passed the check and were appended.
    pub batches_accepted: u64,
    /// Batches rejected for their timestamps.
    pub batches_rejected: u64,
    /// Records in accepted batches.
    pub records_accepted: u64,
    /// Accepted records that got the leader's time (LogAppendTime).
    pub records_overwritten: u64,
    /// Records in rejected batches, including the valid ones.
    pub records_rejected: u64,
    /// Records in rejected batches whose own timestamp was valid.
    pub records_rejected_valid: u64,
    /// Batches that were stored compressed. Each has a wrapper or header with a timestamp of its own.
    pub wrappers: u64,
    /// Compressed batches whose own timestamp is −1.
    pub wrappers_without_time: u64,
    /// Records that retention deleted sooner than with correct clocks and units; 0 for a producer.
    pub deleted_early: u64,
    /// Records that retention kept for longer than with correct clocks and units.
    pub kept_late: u64,
    /// Retention checks of a leader's log that had records.
    pub retention_checks: u64,
    /// Records that retention would have deleted with correct clocks and units.
    pub records_due: u64,
    /// Records with an earlier timestamp than a record before them in the log.
    pub records_back: u64,
    /// The largest step back of a record in `records_back`.
    pub back_max_ms: TimeMs,
    /// Batches whose LogAppendTime is below that of the batch before, both under one leader.
    pub append_time_back_in_epoch: u64,
    /// Batches whose LogAppendTime is below that of the batch before, with an election between the
    /// two.
    pub append_time_back_across_epochs: u64,
    /// The largest amount by which a stored timestamp was later than the true creation time.
    pub ahead_max_ms: TimeMs,
    /// The largest amount by which a stored timestamp was earlier than the true creation time.
    pub behind_max_ms: TimeMs,
    /// The largest amount by which a sent timestamp, accepted or not, was ahead of the leader's clock.
    pub sent_ahead_max_ms: TimeMs,
    /// The largest amount by which a sent timestamp was behind the leader's clock.
    pub sent_behind_max_ms: TimeMs,
}

impl TimestampStats {
    /// Returns the statistics of records that reach a leader whose clock reads `clock`.
    pub(crate) fn of_sent(records: &[SentRecord], clock: TimeMs) -> Self {
        let mut stats = TimestampStats::default();
        for record in records {
            if record.timestamp == NO_TIMESTAMP {
                continue;
            }
            let ahead = record.timestamp.saturating_sub(clock);
            stats.sent_ahead_max_ms = stats.sent_ahead_max_ms.max(ahead);
            stats.sent_behind_max_ms = stats.sent_behind_max_ms.max(ahead.saturating_neg());
        }
        stats
    }

    /// Counts a record that is stored with `timestamp` and has the true creation time `created`.
    /// `running_max` is the largest timestamp before it in the log.
    pub(crate) fn add_record(&mut self, timestamp: TimeMs, created: TimeMs, running_max: TimeMs) {
        if timestamp == NO_TIMESTAMP {
            return;
        }
        if timestamp < running_max {
            self.records_back += 1;
            self.back_max_ms = self.back_max_ms.max(running_max.saturating_sub(timestamp));
        }
        self.ahead_max_ms = self.ahead_max_ms.max(timestamp.saturating_sub(created));
        self.behind_max_ms = self.behind_max_ms.max(created.saturating_sub(timestamp));
    }

    /// Sums the counts, and keeps the larger of each maximum.
    pub fn add(&mut self, other: &TimestampStats) {
        self.records_accepted += other.records_accepted;
        self.deleted_early += other.deleted_early;
        self.kept_late += other.kept_late;
        self.retention_checks += other.retention_checks;
        self.records_due += other.records_due;
        self.records_overwritten += other.records_overwritten;
        self.batches_accepted += other.batches_accepted;
        self.batches_rejected += other.batches_rejected;
        self.records_rejected += other.records_rejected;
        self.records_rejected_valid += other.records_rejected_valid;
        self.wrappers += other.wrappers;
        self.wrappers_without_time += other.wrappers_without_time;
        self.records_back += other.records_back;
        self.append_time_back_in_epoch += other.append_time_back_in_epoch;
        self.append_time_back_across_epochs += other.append_time_back_across_epochs;

        self.sent_ahead_max_ms = self.sent_ahead_max_ms.max(other.sent_ahead_max_ms);
        self.sent_behind_max_ms = self.sent_behind_max_ms.max(other.sent_behind_max_ms);
        self.back_max_ms = self.back_max_ms.max(other.back_max_ms);
        self.ahead_max_ms = self.ahead_max_ms.max(other.ahead_max_ms);
        self.behind_max_ms = self.behind_max_ms.max(other.behind_max_ms);
    }
}

impl RunSummary {
    /// Returns the faults that happened at least once. `spec` must be that of this run.
    pub fn started_faults<'a>(&self, spec: &'a ClusterSpec) -> impl Iterator<Item = &'a FaultSpec> {
        let faults = spec.faults.iter().zip(&self.exercised.faults);
        faults.filter_map(|(fault, (_, count))| (*count > 0).then_some(fault))
    }

    /// Returns the totals at the end of the load, or those after the run has settled.
    pub fn at(&self, time: ReadAt) -> &RunSummary {
        match (time, &self.end_of_load) {
            (ReadAt::EndOfLoad, Some(totals)) => totals,
            _ => self,
        }
    }

    /// Adds `stats` to the totals of the run, of a topic, and of a producer if one is given.
    pub(crate) fn add_timestamps(
        &mut self,
        topic: usize,
        producer: Option<u32>,
        stats: &TimestampStats,
    ) {
        let add_to = |totals: &mut Vec<TimestampStats>, index: usize| {
            if totals.len() <= index {
                totals.resize(index + 1, TimestampStats::default());
            }
            totals[index].add(stats);
        };

        if let Some(producer) = producer {
            add_to(&mut self.producer_timestamps, producer as usize);
        }
        add_to(&mut self.topic_timestamps, topic);
        self.timestamps.add(stats);
    }
}

/// Coverage counters. They show whether the checks of a run had anything to test.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Exercised {
    /// Each fault and how often it was applied, by its name in the scenario.
    pub faults: Vec<(String, u64)>,
    /// Why a fault was never applied, as a clause, by its name.
    pub idle_faults: BTreeMap<String, String>,
    /// Runs of the ISR check with at least one follower in the ISR.
    pub isr_checks: u64,
    /// Fetches by a replica outside the ISR.
    pub join_attempts: u64,
    /// Whether a replication throttle lists any replica.
    pub has_throttle: bool,
    /// Whether a reassignment has begun.
    pub has_reassigned: bool,
    /// Whether a reassignment was cancelled.
    pub has_cancelled_reassignment: bool,
}

/// The positions and waits of all consumers. [`crate::history::ReadCounts`] counts the records
/// that they read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ConsumerStats {
    /// Times a consumer had to continue at an earlier offset.
    pub rewinds: u64,
    /// The largest lag of a consumer in a partition: committed records that it had not processed yet.
    pub lag_max: i64,
    /// The committed records that the consumers of applications have not processed yet.
    pub backlog: i64,
    /// The longest period that the load [missed](crate::history::Outages::missed) in a partition with a consumer,
    /// in nanoseconds.
    pub missed_max_ns: u64,
    /// The longest time from a consumer's start until it had caught up, in nanoseconds. `None`
    /// without consumers, or if one never caught up.
    pub caught_up_ns: Option<u64>,
    /// A lower bound for `caught_up_ns`. A consumer that has not caught up counts with the time since its start.
    pub caught_up_min_ns: u64,
    /// Whether a consumer has an overdue record; see [`Backlog`].
    pub is_behind: bool,
    /// Whether the backlog of such a consumer still grows; see [`Backlog::growth_per_s`].
    pub is_falling_behind: bool,
    /// The longest time for which a consumer was behind without a break, in nanoseconds.
    pub behind_max_ns: u64,
}
