//! The keys of the `[fuzz]` table, which limits the random faults of `isrlab fuzz`.
//!
//! `build/fuzz.rs` checks them against the cluster. The doc comments below are the text of the scenario reference.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultKind, NonZeroDuration};

/// Limits for `isrlab fuzz`; `isrlab worst` reads `kinds` and `length.max`. Each run gets random faults in place of
/// the `[[fault]]` tables.
///
/// Their times `at` are within `duration`. A fault that follows an event or repeats can start
/// later. The run goes on after the last fault, until the cluster has recovered or should have.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[fuzz]")]
pub struct Fuzz {
    /// The kinds of fault to draw.
    ///
    /// Each seed uses a random subset. Scripted steps such as `lag-timeout` must be named. Default:
    /// all that can happen in production.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1), extend("x-one-or-many" = true))]
    pub kinds: Vec<FaultKind>,
    /// Maximum number of faults in a run.
    ///
    /// A fault that repeats counts once. Default: `16`.
    #[serde(rename = "faults.max")]
    #[schemars(range(min = 1, max = 1_000))]
    pub faults_max: Option<usize>,
    /// Maximum length of a fault, or of the time until a broker restarts. Default: `"60s"`.
    #[serde(rename = "length.max")]
    pub length_max: Option<NonZeroDuration>,
    /// Whether faults can follow events, with the key `after`. Default: `true`.
    pub triggers: Option<bool>,
    /// Whether to [skip faults](../guides/fuzzing.md#skipped-faults) that Kafka does not promise to survive.
    ///
    /// Then nobody asks for an unclean election, and
    /// random clusters use `acks=all`. If a broker loses data, fewer than `min.insync.replicas`
    /// brokers crash in that run, and no reassignment is cancelled. No broker loses data if the
    /// settings switch off the eligible leader replicas that the version has by default. Default:
    /// `true`.
    pub safe: Option<bool>,
    /// Whether to draw brokers, topics and clients too, in place of those in the file.
    ///
    /// Settings and links are drawn as well, but yours take precedence. Default: `false`.
    #[serde(rename = "random.cluster")]
    pub random_cluster: Option<bool>,
}
