//! The list of named properties, which runs and models share.
//!
//! A property *applies* to a cluster if its version promises it, and if the cluster has what it is about, such as a
//! mirror. It is *tested* only if its check runs while its *premise* is true.
//!
//! Some properties have exceptions that their statements omit:
//!
//! - `new-leader-keeps-isr` counts the election as each follower's first fetch.
//! - `g1` judges a member that was outside the ISR when the epoch began only after its first fetch.
//! - For `no-controller-fault`, an exception in a reassignment is no fault, because Kafka returns it as an error.
//! - For `controller-acts`, `unclean.leader.election.enable` requires an election from 3.9 on, and only when a broker
//!   leaves or returns. Periodic elections are not checked.
//!
//! This file only names and describes the properties. Its submodules, [`check_step`](crate::check_step), the nodes and
//! the simulator check them.

pub mod lag;
mod observed;
pub mod partition;
pub(crate) mod retention;
pub mod timestamps;

pub use observed::ObservedFollower;

/// The facts about a cluster that decide which properties apply.
///
/// [`Subject::of`] fills in those that follow from the Kafka version.
#[derive(Clone, Copy, Debug)]
pub struct Subject {
    /// A user's rule can change the decisions of the built-in ISR rules.
    pub has_custom_rule: bool,
    /// The controller uses ZooKeeper instead of KRaft.
    pub has_zookeeper: bool,
    /// The controller keeps eligible leader replicas (KIP-966).
    pub has_elr: bool,
    /// Followers truncate by the rules of KIP-320, or later ones.
    pub has_fenced_truncation: bool,
    /// Retention deletes only records below the high watermark.
    pub retention_keeps_uncommitted: bool,
    /// A fetch response has the leader's log start offset (KIP-107).
    pub sends_log_start: bool,
    /// The built-in rule removes a follower that lags by too many records (before KIP-16).
    pub limits_lag_in_messages: bool,
    /// The built-in rule removes every follower that lacks a record for longer than the lag time.
    pub removes_late_followers: bool,
    /// A new leader counts the ISR members as caught up (the fix for KAFKA-4441).
    pub new_leader_trusts_isr: bool,
    /// A leader remembers the last five batches of each idempotent producer.
    pub keeps_five_batches: bool,

    /// An operator may reassign a partition.
    pub has_reassignment: bool,
    /// Retention can delete records within the run.
    pub has_retention: bool,
    /// An operator may delete records (DeleteRecords).
    pub has_delete_records: bool,
    /// A leader's replication throttle applies to some replicas.
    pub has_leader_throttle: bool,
    /// A producer's client has `delivery.timeout.ms` (KIP-91).
    pub has_delivery_timeout: bool,
    /// MirrorMaker 2 copies a topic.
    pub has_mirror: bool,
    /// A share group reads a topic.
    pub has_share_group: bool,
    /// The timestamps of a topic are simulated.
    pub has_timestamps: bool,
}

/// How a run on real brokers can observe a violation of a [`Property`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observability {
    /// The clients or the controller's log show each violation.
    Always,
    /// The brokers' logs at the end of the run show a violation, unless a truncation has repaired it.
    InFinalLogs,
    /// A real run does not check the property. But it compares the effects of a violation with the simulation, such as
    /// the number of removals from the ISR.
    ByEffects,
    /// A real run does not check the property. So it cannot confirm a simulation that violates only this property.
    Never,
}

impl Observability {
    /// Whether a real run has a check of the property.
    pub fn is_checked(self) -> bool {
        matches!(self, Self::Always | Self::InFinalLogs)
    }
}

/// The first word of a row in the table of properties.
enum Kind {
    /// Kafka promises the property.
    Guarantee,
    /// A violation is a bug in isrlab.
    SelfCheck,
}

/// Declares [`Property`] from one row for each variant. Each key of a row becomes the method of the same name.
macro_rules! properties {
    ($($kind:ident $variant:ident {
        name: $name:literal,
        sentence: $sentence:literal,
        violation: $violation:literal,
        premise: $premise:literal,
        concerns_records: $concerns_records:literal,
        observability: $observability:ident,
        applies: $applies:expr,
    })*) => {
        /// A guarantee of Kafka, or a self-check of isrlab. A model that checks the same uses the same name.
        ///
        /// The guarantees about records come first, and a loss is the first of them. Reports keep this order.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        pub enum Property {
            $(#[doc = $sentence] #[serde(rename = $name)] $variant,)*
        }

        impl Property {
            /// Kafka's guarantees, followed by the self-checks.
            pub const ALL: &[Property] = &[$(Property::$variant),*];

            /// Returns its name in scenarios and reports.
            pub const fn name(self) -> &'static str {
                match self { $(Property::$variant => $name,)* }
            }

            /// Returns the statement, in lower case and without a full stop.
            pub const fn sentence(self) -> &'static str {
                match self { $(Property::$variant => $sentence,)* }
            }

            /// Returns what a violation means, as a clause in the past tense.
            pub const fn violation(self) -> &'static str {
                match self { $(Property::$variant => $violation,)* }
            }

            /// Returns the condition under which it is tested, as a clause that can follow "if".
            pub const fn premise(self) -> &'static str {
                match self { $(Property::$variant => $premise,)* }
            }

            /// Whether a story of a violation needs the details of a run: the appends and retries of single records, and stalls.
            pub const fn concerns_records(self) -> bool {
                match self { $(Property::$variant => $concerns_records,)* }
            }

            /// Returns how a run on real brokers can observe a violation.
            pub const fn observability(self) -> Observability {
                match self { $(Property::$variant => Observability::$observability,)* }
            }

            /// Whether the cluster promises it. Results list it as "not tested" only in that case.
            #[inline(always)]
            pub fn applies(self, subject: &Subject) -> bool {
                let applies: fn(&Subject) -> bool = match self { $(Property::$variant => $applies,)* };
                applies(subject)
            }

            /// Whether a violation is a bug in isrlab. No change of the protocol can cause one.
            pub const fn is_self_check(self) -> bool {
                let kind = match self { $(Property::$variant => Kind::$kind,)* };
                matches!(kind, Kind::SelfCheck)
            }
        }
    };
}

properties! {
    Guarantee CommittedIsKept {
        name: "committed-is-kept",
        sentence: "no acknowledged record is lost",
        violation: "acknowledged records were lost",
        premise: "a record is acknowledged",
        concerns_records: true,
        observability: Always,
        applies: |_| true,
    }
    Guarantee ReadConsistent {
        name: "read-consistent",
        sentence: "no record that a consumer has read is lost",
        violation: "records that a consumer had read were lost",
        premise: "a record is read",
        concerns_records: true,
        observability: Always,
        applies: |_| true,
    }
    Guarantee NoDuplicates {
        name: "no-duplicates",
        sentence: "no record of an idempotent producer is in a log twice",
        violation: "records of an idempotent producer were written twice",
        premise: "an idempotent producer writes",
        concerns_records: true,
        observability: Always,
        applies: |_| true,
    }
    Guarantee NoReordering {
        name: "no-reordering",
        sentence: "the records of an idempotent producer are appended in order",
        violation: "records of an idempotent producer were appended out of order",
        premise: "an idempotent producer writes",
        concerns_records: true,
        observability: Always,
        applies: |_| true,
    }
    Guarantee NoDivergence {
        name: "no-divergence",
        sentence: "two replicas have the same records below the high watermarks of both",
        violation: "two replicas had different committed records",
        premise: "two replicas have committed records",
        concerns_records: true,
        observability: InFinalLogs,
        applies: |_| true,
    }
    Guarantee Recovers {
        name: "recovers",
        sentence: "after the last fault, every partition commits records, with a full ISR and no open reassignment",
        violation: "a partition did not recover after the last fault",
        premise: "a fault has ended",
        concerns_records: true,
        observability: Always,
        applies: |_| true,
    }
    Guarantee NoControllerFault {
        name: "no-controller-fault",
        sentence: "the controller handles each event without a fault",
        violation: "the controller failed to handle an event",
        premise: "the controller tries to change a partition",
        concerns_records: true,
        observability: Always,
        applies: |subject| !subject.has_zookeeper,
    }
    Guarantee CandidatesComplete {
        name: "candidates-complete",
        sentence: "each serving broker in the ISR or the ELR has every committed record",
        violation: "a broker that could be elected lacked committed records",
        premise: "a record with acks=all is committed",
        concerns_records: true,
        observability: ByEffects,
        applies: |_| true,
    }
    Guarantee HighWatermarkHolds {
        name: "high-watermark-holds",
        sentence: "the high watermark never falls under one leader",
        violation: "the high watermark fell under one leader",
        premise: "a leader has committed a record",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee HighWatermarkWithinIsr {
        name: "high-watermark-within-isr",
        sentence: "the high watermark does not pass an ISR member, and no replica joins below it, as far as the leader knows",
        violation: "an ISR member was below the high watermark",
        premise: "the high watermark rises, or a replica joins the ISR",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee HighWatermarkAdvances {
        name: "high-watermark-advances",
        sentence: "the high watermark waits only for ISR members, proposed members and recently caught-up followers",
        violation: "the high watermark stayed lower than it had to",
        premise: "a leader with enough members appends or is elected, or a follower advances",
        concerns_records: true,
        observability: Never,
        // A custom rule decides which followers the high watermark waits for.
        applies: |subject| !subject.has_custom_rule,
    }
    Guarantee TruncationKeepsPrefix {
        name: "truncation-keeps-prefix",
        sentence: "a follower that truncates keeps the records that it shares with its leader",
        violation: "a follower truncated records that it shared with its leader",
        premise: "a follower truncates its log",
        concerns_records: true,
        observability: Never,
        // Before KIP-320 a follower can fall back to its own high watermark.
        applies: |subject| subject.has_fenced_truncation,
    }
    Guarantee CurrentPartitionEpoch {
        name: "current-partition-epoch",
        sentence: "the controller accepts an ISR change only at its current partition epoch",
        violation: "the controller accepted an ISR change at another partition epoch",
        premise: "a leader changes its ISR",
        concerns_records: false,
        observability: Never,
        applies: |_| true,
    }
    Guarantee LogEndHolds {
        name: "log-end-holds",
        sentence: "the log end offset never falls under one leader",
        violation: "the log end offset fell under one leader",
        premise: "a leader has a record",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee AckedByIsr {
        name: "acked-by-isr",
        sentence: "a record with acks=all is acknowledged only after it is committed, and only with min.insync.replicas ISR members",
        violation: "a record with acks=all was acknowledged before it was committed, or below min.insync.replicas",
        premise: "a record is acknowledged with acks=all",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee AppendNeedsMinIsr {
        name: "append-needs-min-isr",
        sentence: "a leader appends nothing with acks=all while its ISR is below min.insync.replicas, as far as it knows",
        violation: "a leader appended records with acks=all below min.insync.replicas",
        premise: "a leader appends with acks=all",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee RetentionKeepsUncommitted {
        name: "retention-keeps-uncommitted",
        sentence: "retention never moves a leader's log start offset past its high watermark",
        violation: "retention deleted records above the high watermark",
        premise: "retention deletes records of a leader",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_retention && subject.retention_keeps_uncommitted,
    }
    Guarantee RetentionKeepsRecent {
        name: "retention-keeps-recent",
        sentence: "retention by time deletes no record that is younger than retention.ms",
        violation: "retention deleted records that were younger than retention.ms",
        premise: "retention deletes a record that retention.bytes would keep",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_retention,
    }
    Guarantee FollowsLogStart {
        name: "follows-log-start",
        sentence: "a follower moves its log start offset up to its leader's, or to its own high watermark if that is lower",
        violation: "a follower did not follow its leader's log start offset",
        premise: "a follower fetches from a leader that has deleted records",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.sends_log_start && (subject.has_retention || subject.has_delete_records),
    }
    Guarantee IsrContainsLeader {
        name: "isr-contains-leader",
        sentence: "the ISR contains the leader",
        violation: "the leader was not in the ISR",
        premise: "the partition has a leader",
        concerns_records: false,
        observability: Never,
        applies: |_| true,
    }
    Guarantee IsrWithinReplicas {
        name: "isr-within-replicas",
        sentence: "only replicas of the partition join its ISR",
        violation: "a broker without a replica joined the ISR",
        premise: "a leader or the controller sets the ISR",
        concerns_records: false,
        observability: Never,
        applies: |_| true,
    }
    Guarantee OneLeaderPerEpoch {
        name: "one-leader-per-epoch",
        sentence: "only one broker leads a partition in each leader epoch",
        violation: "two brokers led a partition in the same leader epoch",
        premise: "a broker begins a leader epoch",
        concerns_records: false,
        observability: Never,
        applies: |_| true,
    }
    Guarantee FencedNotInIsr {
        name: "fenced-not-in-isr",
        sentence: "no fenced broker is in the ISR, unless it is the last member",
        violation: "a fenced broker was in the ISR",
        premise: "the controller changes a partition",
        concerns_records: false,
        observability: Never,
        applies: |subject| !subject.has_zookeeper,
    }
    Guarantee IsrAndElrApart {
        name: "isr-and-elr-apart",
        sentence: "no broker is both in the ISR and among the eligible leader replicas",
        violation: "a broker was both in the ISR and among the eligible leader replicas",
        premise: "a partition has eligible leader replicas",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_elr,
    }
    Guarantee StaysInIsr {
        name: "stays-in-isr",
        sentence: "a leader never removes a follower that keeps up, except just after an election",
        violation: "a leader removed followers that kept up",
        premise: "the leader looks for slow followers while one keeps up",
        concerns_records: false,
        observability: ByEffects,
        // Before KIP-16 a burst of records removes a follower on purpose.
        applies: |subject| !subject.limits_lag_in_messages || subject.has_custom_rule,
    }
    Guarantee NewLeaderKeepsIsr {
        name: "new-leader-keeps-isr",
        sentence: "a new leader keeps a follower that was in the ISR at the election and keeps up",
        violation: "a new leader removed followers that kept up",
        premise: "the leader looks for slow followers while a member has kept up since the election",
        concerns_records: false,
        observability: ByEffects,
        applies: |subject| subject.new_leader_trusts_isr,
    }
    Guarantee G1 {
        name: "g1",
        sentence: "each ISR member had all committed records at some time in the last replica.lag.time.max.ms",
        violation: "an ISR member lacked committed records for longer than replica.lag.time.max.ms",
        premise: "a follower is in the ISR, and a record is committed",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    Guarantee LeavesInTime {
        name: "leaves-in-time",
        sentence: "when the leader looks for slow followers, it removes each that has lacked a record for longer than replica.lag.time.max.ms",
        violation: "a leader kept a follower that lagged for longer than replica.lag.time.max.ms",
        premise: "an ISR member lacks a record for longer than replica.lag.time.max.ms",
        concerns_records: false,
        observability: Never,
        // Other rules, and KIP-501, keep such a follower on purpose.
        applies: |subject| !subject.has_custom_rule && subject.removes_late_followers,
    }
    Guarantee FencedInTime {
        name: "fenced-in-time",
        sentence: "a silent broker is fenced, or loses its ZooKeeper session, within its session timeout and one check period",
        violation: "a silent broker kept its session for too long",
        premise: "a broker sends no heartbeat for its session timeout, and is then fenced or overdue",
        concerns_records: false,
        observability: Never,
        applies: |_| true,
    }
    Guarantee FencedAfterSession {
        name: "fenced-after-session",
        sentence: "a controller fences a broker for silence only after a whole session timeout under that controller",
        violation: "a broker was fenced before its session had expired",
        premise: "a broker is fenced without asking for it",
        concerns_records: false,
        observability: Never,
        applies: |subject| !subject.has_zookeeper,
    }
    Guarantee IsrNotThrottled {
        name: "isr-not-throttled",
        sentence: "a leader never throttles a follower that it knows to be in the ISR",
        violation: "a leader throttled an ISR member",
        premise: "an ISR member fetches records of a throttled replica while the leader's quota is exceeded",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_leader_throttle,
    }
    Guarantee ReassignedInSync {
        name: "reassigned-in-sync",
        sentence: "a reassignment completes only with its added replicas in the ISR",
        violation: "a reassignment completed before its added replicas were in the ISR",
        premise: "a reassignment adds a replica and completes",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_reassignment,
    }
    Guarantee ReassignedToTarget {
        name: "reassigned-to-target",
        sentence: "a reassignment ends with its latest target, and a cancellation restores the original replicas",
        violation: "a reassignment ended with the wrong replicas",
        premise: "a reassignment completes or is cancelled",
        concerns_records: false,
        observability: ByEffects,
        applies: |subject| subject.has_reassignment,
    }
    Guarantee ControllerActs {
        name: "controller-acts",
        sentence: "the controller elects a leader, completes a reassignment and allows a shutdown as soon as it may",
        violation: "the controller missed an election, the end of a reassignment or a shutdown",
        premise: "a partition needs a leader and has a candidate, a reassignment can complete, or a broker may stop",
        concerns_records: false,
        observability: ByEffects,
        applies: |subject| !subject.has_zookeeper,
    }
    Guarantee RetryIsRecognised {
        name: "retry-is-recognised",
        sentence: "a leader recognises a retry of an idempotent producer's last five batches, but of only one from before a restart",
        violation: "a leader did not recognise a retried batch",
        premise: "a leader gets a batch that it already has",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.keeps_five_batches,
    }
    Guarantee OutcomeInTime {
        name: "outcome-in-time",
        sentence: "a producer reports the outcome of each record within delivery.timeout.ms",
        violation: "a record had no outcome after delivery.timeout.ms",
        premise: "a record waits for delivery.timeout.ms",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_delivery_timeout,
    }

    // Mirrors and share groups.
    Guarantee NeverUnderstated {
        name: "never-understated",
        sentence: "when it is computed, the lag (0 if negative) is at least the backlog, apart from records that have just arrived",
        violation: "the reported lag was too low",
        premise: "a lag is reported",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror || subject.has_share_group,
    }
    Guarantee NeverOverstated {
        name: "never-overstated",
        sentence: "a mirror's lag is at most the backlog when its inputs were read",
        violation: "the reported lag was too high",
        premise: "a lag is reported",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror,
    }
    Guarantee NeverNegative {
        name: "never-negative",
        sentence: "the lag is at least 0",
        violation: "the reported lag was negative",
        premise: "a lag is reported",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror || subject.has_share_group,
    }
    Guarantee Monotone {
        name: "monotone",
        sentence: "the lag rises by no more than the new records",
        violation: "the reported lag rose by more than the new records",
        premise: "there is an earlier lag to compare with",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror || subject.has_share_group,
    }
    Guarantee RiseIsReal {
        name: "rise-is-real",
        sentence: "the lag rises by more than the new records only if the backlog does",
        violation: "the reported lag rose by more than the new records, but the backlog did not",
        premise: "there is an earlier lag to compare with",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror || subject.has_share_group,
    }
    Guarantee ReachesZero {
        name: "reaches-zero",
        sentence: "the lag becomes 0 when the backlog is gone",
        violation: "the reported lag stayed above 0 during a time without a backlog",
        premise: "the backlog is gone",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_mirror || subject.has_share_group,
    }
    Guarantee CommitsAcknowledged {
        name: "commits-acknowledged",
        sentence: "a mirror saves an offset only after the target has acknowledged all records up to it",
        violation: "a mirror saved an offset before the target had acknowledged its records",
        premise: "a task has an offset to commit",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_mirror,
    }
    Guarantee Exact {
        name: "exact",
        sentence: "with no write in flight, a share group's new lag equals its backlog",
        violation: "a share group's reported lag differed from its backlog",
        premise: "a lag is reported with no write in flight",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee StartOffsetNeverBack {
        name: "start-offset-never-back",
        sentence: "only an offset reset lowers the start offset of a share group's leader",
        violation: "the start offset of a share group fell without a reset",
        premise: "the start offset moves",
        concerns_records: false,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee NoRecordLost {
        name: "no-record-lost",
        sentence: "the leader of a share group skips no unfinished record",
        violation: "a share group lost track of unfinished records",
        premise: "a record is in flight",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee AcquiredUntilExpiry {
        name: "acquired-until-expiry",
        sentence: "every acquired record of a share group has a running lock",
        violation: "an acquired record of a share group had no running lock",
        premise: "a record is acquired",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee WithinDeliveryLimit {
        name: "within-delivery-limit",
        sentence: "no record of a share group is delivered more often than the limit, apart from forgotten deliveries",
        violation: "a record of a share group was delivered more often than the limit",
        premise: "a record is delivered",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee ArchivedForAReason {
        name: "archived-for-a-reason",
        sentence: "a share group archives a record only if it was rejected or deleted, or has reached the delivery limit",
        violation: "a share group archived a record that it had to deliver again",
        premise: "a record is archived",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee OnlyHolderAcknowledges {
        name: "only-holder-acknowledges",
        sentence: "only the member that holds a record can acknowledge or release it",
        violation: "a member acknowledged or released a record that it did not hold",
        premise: "a member acknowledges a record that it does not hold",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }
    Guarantee SkipsDeleted {
        name: "skips-deleted",
        sentence: "the leader of a share group never waits for a record that it knows is deleted",
        violation: "a share group waited for deleted records",
        premise: "records were deleted",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_share_group,
    }

    // Record timestamps.
    Guarantee CreateTimeWithinLimits {
        name: "create-time-within-limits",
        sentence: "a stored CreateTime was within the limits, or the record has none (from 0.11 on)",
        violation: "a CreateTime outside the limits was stored",
        premise: "a CreateTime is stored",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee ValidIsAccepted {
        name: "valid-is-accepted",
        sentence: "a batch with valid timestamps is never rejected for them",
        violation: "a batch with valid timestamps was rejected",
        premise: "a batch has only valid timestamps",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee RejectedLeavesLog {
        name: "rejected-leaves-log",
        sentence: "a rejected batch leaves the log as it was",
        violation: "a rejected batch changed the log",
        premise: "a batch is rejected for its timestamps",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee WholeBatchOrNothing {
        name: "whole-batch-or-nothing",
        sentence: "a batch is stored whole and in order, or not at all",
        violation: "a batch was stored in part or out of order",
        premise: "a batch's timestamps are accepted",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee RecordTime {
        name: "record-time",
        sentence: "a record has its producer's CreateTime, or its leader's LogAppendTime",
        violation: "a record was stored with the wrong timestamp",
        premise: "a batch's timestamps are accepted",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee BatchTime {
        name: "batch-time",
        sentence: "a batch has its largest time (proposed-3026's CreateTime wrapper: −1)",
        violation: "a batch was stored with the wrong timestamp",
        premise: "a batch's timestamps are accepted",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }
    Guarantee LogAppendTimeHolds {
        name: "log-append-time-holds",
        sentence: "LogAppendTime never falls under one leader",
        violation: "LogAppendTime fell under one leader",
        premise: "one leader stores two LogAppendTimes",
        concerns_records: true,
        observability: Never,
        applies: |subject| subject.has_timestamps,
    }

    SelfCheck TimeMovesForward {
        name: "time-moves-forward",
        sentence: "events happen in the order of their times",
        violation: "isrlab handled events out of order",
        premise: "an event happens",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
    SelfCheck HistoryAddsUp {
        name: "history-adds-up",
        sentence: "every record has exactly one outcome, and the final logs match the events",
        violation: "isrlab's counts of records do not add up",
        premise: "the run ends",
        concerns_records: true,
        observability: Never,
        applies: |_| true,
    }
}

impl std::fmt::Display for Property {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.sentence())
    }
}

/// A set of properties, stored as a bit mask with one bit for each variant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PropertySet(u64);

const _: () = assert!(Property::ALL.len() <= u64::BITS as usize);

impl PropertySet {
    /// Returns the set that [`Self::bits`] has described.
    pub fn from_bits(bits: u64) -> Self {
        PropertySet(bits)
    }

    /// Returns one bit for each property.
    #[inline]
    pub fn bits(self) -> u64 {
        self.0
    }

    /// Adds a property. Returns whether it was new.
    #[inline]
    pub fn insert(&mut self, property: Property) -> bool {
        let is_new = !self.contains(property);
        self.0 |= 1 << property as u32;
        is_new
    }

    /// Removes a property, if the set has it.
    pub fn remove(&mut self, property: Property) {
        self.0 &= !(1 << property as u32);
    }

    /// Whether the property was inserted.
    #[inline]
    pub fn contains(self, property: Property) -> bool {
        self.0 & (1 << property as u32) != 0
    }

    /// Returns the properties that are in either set.
    #[must_use]
    pub fn union(self, other: PropertySet) -> PropertySet {
        PropertySet(self.0 | other.0)
    }

    /// Whether `other` has all of its properties.
    #[inline]
    pub fn is_subset_of(self, other: PropertySet) -> bool {
        self.0 & !other.0 == 0
    }

    /// Iterates in the order of [`Property::ALL`].
    #[inline]
    pub fn iter(mut self) -> impl Iterator<Item = Property> {
        std::iter::from_fn(move || {
            if self.0 == 0 {
                return None;
            }
            let first = self.0.trailing_zeros();
            self.0 ^= 1 << first;
            Some(Property::ALL[first as usize])
        })
    }
}

/// The results of a node's checks after one step. A property whose premise was false is in neither set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[must_use]
pub struct Checked {
    /// The properties whose premises and statements were true.
    pub held: PropertySet,
    /// The properties whose premises were true, and whose statements were false.
    pub violated: PropertySet,
}

impl Checked {
    /// Returns the result of a single check whose premise is true.
    pub fn of(property: Property, holds: bool) -> Self {
        let mut checked = Checked::default();
        checked.record(property, holds);
        checked
    }

    /// Adds the result of a check whose premise is true.
    #[inline(always)]
    pub fn record(&mut self, property: Property, holds: bool) {
        if holds {
            self.held.insert(property);
        } else {
            std::hint::cold_path();
            self.violated.insert(property);
        }
    }

    /// Returns the violated property that comes first in [`Property::ALL`].
    pub fn first_violation(self) -> Option<Property> {
        self.violated.iter().next()
    }
}

#[cfg(test)]
mod tests {
    use super::Property;

    #[test]
    fn each_variant_is_its_public_name_in_camel_case() {
        for property in Property::ALL {
            let words = property.name().split('-');
            let expected: String = words
                .map(|word| word[..1].to_uppercase() + &word[1..])
                .collect();
            assert_eq!(format!("{property:?}"), expected);
        }
    }
}
