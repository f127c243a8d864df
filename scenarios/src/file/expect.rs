//! The `[[expect]]` tables.

use isrlab_sim::cluster::spec::REPLICAS_MAX;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Duration, Leader, MILLIS_MAX, MaybeKnown, MetricName, Millis, Named, ProfileName, Quantity,
};

/// A check of a run's results. It is one of these: a `metric` with `equals`, `at.least`, `at.most`
/// or `between`; the exact times in `shrinks` and `expands`; the `leaders` of a partition; a
/// property that the run `violates`; or the state of a partition, a `mirror` or a `share-group` at
/// the time `when`. Each check has a premise: the events without which it means nothing. `--strict`
/// turns a premise that did not hold into an error. Expectations assume the `duration` in the file.
/// If `--duration` or `--set duration=` changes it, a difference that the new length alone can
/// explain counts as a premise that did not hold, not as a failure.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[expect]]")]
pub struct Expect {
    /// The expectation as one sentence.
    pub that: String,
    /// The profiles and ISR rules under which it must hold. All of them must be in `compare`.
    /// Default: set by `expectations.scope`: every profile that is run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub under: Vec<ProfileName>,
    /// Faults that must have happened for the check to mean anything. Default: none.
    #[serde(rename = "given.fault", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub given_fault: Vec<String>,
    /// The cells (combinations of values) of a sweep to check: `every`; `as-written`, where the
    /// cluster is the same as in the file (this also limits a replay with `--set`); or those that
    /// meet all of these conditions, such as `link.follower.latency <= 20ms` (operators `<`, `<=`,
    /// `=`, `!=`, `>=`, `>`, surrounded by spaces; the sweep must vary the key). An expectation
    /// with conditions is not checked in a replay. Default: set by `expectations.scope`: every
    /// cell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub cells: Vec<String>,
    /// The cause that the violation in `violates` must have, such as `KAFKA-1211`. Default: any
    /// cause.
    pub cause: Option<String>,
    /// The number to compare. Default: another check.
    pub metric: Option<Named<MetricName>>,
    /// Exact value of the metric. Default: not checked.
    pub equals: Option<Quantity>,
    /// Smallest value allowed. Default: not checked.
    #[serde(rename = "at.least")]
    pub at_least: Option<Quantity>,
    /// Largest value allowed. Default: not checked.
    #[serde(rename = "at.most")]
    pub at_most: Option<Quantity>,
    /// Smallest and largest value allowed. Default: not checked.
    pub between: Option<[Quantity; 2]>,
    /// All times at which the replica left the ISR; `[]` if it never left. Default: not checked.
    pub shrinks: Option<Vec<Duration>>,
    /// All times at which the replica joined the ISR; `[]` if it never joined. Default: not
    /// checked.
    pub expands: Option<Vec<Duration>>,
    /// The brokers that led the partition, in order, beginning with the first leader; `none` while
    /// it had no leader. Default: not checked.
    #[schemars(length(min = 1))]
    pub leaders: Option<Vec<Leader>>,
    /// All times at which the controller changed the leader; `[]` if it never did. Default: not
    /// checked.
    #[serde(rename = "leader.changes")]
    pub leader_changes: Option<Vec<Duration>>,
    /// Tolerance of these times. Default: `"0s"`.
    pub within: Option<Duration>,
    /// The broker of the replica. Default: all replicas; removing two of them together counts as
    /// two times.
    pub broker: Option<i32>,
    /// The topic of the replica or partition. A metric about timestamps is about all topics if this
    /// is absent. Default: the only topic.
    pub topic: Option<String>,
    /// The partition. Default: the only partition.
    pub partition: Option<usize>,
    /// Time at which to check the state, before the events of that time. A multiple of
    /// `sample.every` within the run. Default: not checked.
    pub when: Option<Duration>,
    /// The mirror whose lag is checked. Default: the state of a partition.
    pub mirror: Option<String>,
    /// The rule that computes the lag. Default: required with `mirror`.
    #[schemars(extend("enum" = ["jira", "jira-corrected", "last-polled", "end-offsets", "flushed"]))]
    pub rule: Option<String>,
    /// The share group whose lag is checked. Default: the state of a partition.
    #[serde(rename = "share-group")]
    pub share_group: Option<String>,
    /// The brokers in the ISR, in any order. Default: not checked.
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub isr: Option<Vec<i32>>,
    /// The leader's high watermark. Default: not checked.
    #[serde(rename = "high.watermark")]
    pub high_watermark: Option<i64>,
    /// The log end offset of each replica, in the order of the assignment. Default: not checked.
    #[serde(rename = "log.ends")]
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub log_ends: Option<Vec<i64>>,
    /// The log end offsets as the leader knows them; -1 if the follower has not fetched yet.
    /// Default: not checked.
    #[serde(rename = "known.log.ends")]
    #[schemars(length(min = 1, max = REPLICAS_MAX), inner(range(min = -1)))]
    pub known_log_ends: Option<Vec<i64>>,
    /// Without `when`: a property or an invariant that the run must violate; see [verdicts](verdicts.md). The run
    /// then exits with 0 although it does. With `when`: `read-consistent`, `candidates-complete` or
    /// `no-divergence` if the partition violates it at that time, or `nothing` if all hold. A record counts
    /// as committed once a sample has shown it below a leader's high watermark. Default: not
    /// checked.
    pub violates: Option<String>,
    /// The last reported lag, in records. Default: not checked.
    #[serde(rename = "reported.lag")]
    pub reported_lag: Option<MaybeKnown>,
    /// Number of records still to be replicated or delivered. Default: not checked.
    #[serde(rename = "true.lag")]
    pub true_lag: Option<i64>,
    /// Age of the end offset that the report is based on, in whole milliseconds. Default: not
    /// checked.
    #[serde(rename = "end.age")]
    pub end_age: Option<Millis<0, MILLIS_MAX>>,
    /// Number of records still to be replicated, of those that were in the source when the rule's
    /// end offset was read; unknown if the topic has been recreated since. Default: not checked.
    #[serde(rename = "lag.then")]
    pub lag_then: Option<MaybeKnown>,
    /// The end offset that a mirror's rule uses; for `last-polled`, the last polled offset.
    /// Default: not checked.
    pub leo: Option<MaybeKnown>,
    /// The last replicated offset of a mirror's rule. Default: not checked.
    pub lro: Option<MaybeKnown>,
    /// Share-partition start offset (SPSO), as the share-partition leader has it. Default: not
    /// checked.
    #[serde(rename = "start.offset")]
    pub start_offset: Option<i64>,
    /// Share-partition end offset (SPEO): one above the last record in flight. Default: not
    /// checked.
    #[serde(rename = "end.offset")]
    pub end_offset: Option<i64>,
    /// The offsets, from the start offset on, whose state the leader knows. Default: not checked.
    #[serde(rename = "in.flight")]
    pub in_flight: Option<Vec<i64>>,
    /// The start offset that the share coordinator has. Default: not checked.
    #[serde(rename = "persisted.start.offset")]
    pub persisted_start_offset: Option<MaybeKnown>,
    /// The delivery complete count that the share coordinator has. Default: not checked.
    #[serde(rename = "persisted.count")]
    pub persisted_count: Option<MaybeKnown>,
}
