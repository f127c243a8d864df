//! The keys of an `[[expect]]` table, which says what a run must show.
//!
//! `build/expect.rs` parses the conditions, and the crate's module `expect` evaluates them.
//! The doc comments below are the text of the scenario reference.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Duration, ProfileName};

/// An expectation about the result of a run. It has exactly one of `holds`, `events` and `violates`.
/// [Verdicts](verdicts.md#expectations) says when it is not tested.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[expect]]")]
pub struct Expect {
    /// The expectation as one sentence.
    pub that: String,
    /// The profiles under which it must hold. All of them must be in `compare`. Default: every
    /// profile that runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true))]
    pub under: Vec<ProfileName>,
    /// What must happen for the expectation to be tested: a condition on faults or metrics, such as `fault("a")`.
    ///
    /// If it is false, the result is "not tested". One that names only faults does not excuse a
    /// failure. Default: none.
    pub given: Option<String>,
    /// The subject: [`producer NAME` or `topic NAME`](verdicts.md#one-producer-or-topic) or `formula NAME` for metrics,
    /// and otherwise a partition such as `orders-0`. With `at`
    /// also `share-group NAME` or `mirror NAME`, optionally followed by `by FORMULA` and `on orders-0`.
    ///
    /// A total of several partitions has no offsets. Default: the whole cluster, or its only
    /// partition.
    pub of: Option<String>,
    /// The time of the sample to check; a multiple of `sample.every`.
    ///
    /// The sample precedes the events of that time. Default: the whole run.
    pub at: Option<Duration>,
    /// A [condition](#expressions) on the [metrics](output.md#metrics), or with `at` on a sample.
    /// Default: none.
    pub holds: Option<String>,
    /// A property or an invariant that the run must violate. With `at`: `read-consistent`,
    /// `candidates-complete`, `no-divergence`, or `nothing` if all three hold.
    ///
    /// The run then exits with 0 although it does. There, a record counts as committed once a
    /// sample has shown it below a leader's high watermark. Default: none.
    pub violates: Option<String>,
    /// The cause that the violation must have, such as `KAFKA-1211`. Default: any cause.
    pub cause: Option<String>,
    /// Tolerance of the times in `events`. Default: `"0s"`.
    pub within: Option<Duration>,
    /// The changes of a partition. Types of change that are not listed are not checked. Default:
    /// none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1))]
    pub events: Vec<ExpectedEvents>,
}

/// All changes of one type, as in `{ change = "isr-shrink", broker = 2, at = ["20s", "40s"] }`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[expect.events]]")]
pub struct ExpectedEvents {
    /// The type of change.
    pub change: PartitionChange,
    /// The broker that leaves, joins or is elected. Default: all; two that leave together count as
    /// two changes.
    pub broker: Option<i32>,
    /// All times of the change; `[]` for never. Default: required without `leaders`.
    pub at: Option<Vec<Duration>>,
    /// For `election`: all leaders in order, beginning with the one at time 0; -1 for no leader.
    /// Default: not checked.
    #[schemars(length(min = 1), inner(range(min = -1)))]
    pub leaders: Option<Vec<i32>>,
}

/// A change of a partition's ISR or leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionChange {
    /// A replica leaves the ISR.
    IsrShrink,
    /// A replica joins the ISR.
    IsrExpand,
    /// The controller changes the leader, or finds none.
    Election,
}
