//! The keys of the `[fuzz]` table, which limits the random faults of `isrlab fuzz`.
//!
//! `build/fuzz.rs` checks them against the cluster. The doc comments below are the text of the scenario reference.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::IntoDeserializer;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strum::VariantArray;

use super::{FaultKind, NonZeroDuration};

/// Limits for `isrlab fuzz`; `isrlab worst` reads `kinds`, `targets` and `length.max`. Each run gets random faults in place of
/// the `[[fault]]` tables.
///
/// Their times `at` are within `duration`. A fault that follows an event or repeats can start
/// later. The run goes on after the last fault, until the cluster has recovered or should have.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[fuzz]")]
pub struct Fuzz {
    /// The kinds of fault, or of [cut](../guides/worst.md#what-is-tried).
    ///
    /// Each seed uses a random subset. Scripted steps such as `lag-timeout` must be named. Default:
    /// all that can happen in production.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1), extend("x-one-or-many" = true))]
    pub kinds: Vec<SearchKind>,
    /// What `isrlab worst` hits: `broker`, `rack` or `controller`. Default: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1), extend("x-one-or-many" = true))]
    pub targets: Vec<SearchTarget>,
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

/// A value of `fuzz.targets`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SearchTarget {
    /// One broker.
    Broker,
    /// One rack.
    Rack,
    /// The active controller.
    Controller,
}

/// The nodes from which a network partition separates its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, VariantArray)]
pub enum Cut {
    /// All other nodes.
    #[serde(rename = "isolation")]
    All,
    /// The other brokers.
    #[serde(rename = "cut-from-brokers")]
    Brokers,
    /// The controller, or ZooKeeper.
    #[serde(rename = "cut-from-controller")]
    Controller,
    /// The producers and readers.
    #[serde(rename = "cut-from-clients")]
    Clients,
}

/// A value of `fuzz.kinds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchKind {
    /// All faults of this kind. [`FaultKind::Partition`] includes each cut.
    Fault(FaultKind),
    /// Only these network partitions.
    Cut(Cut),
}

impl SearchKind {
    /// Returns the `kind` of its `[[fault]]` tables.
    pub fn fault_kind(self) -> FaultKind {
        match self {
            SearchKind::Fault(kind) => kind,
            SearchKind::Cut(_) => FaultKind::Partition,
        }
    }

    /// Returns its name in scenarios, such as `cut-from-clients`.
    pub fn name(self) -> String {
        fmt::from_fn(|f| self.serialize(f)).to_string()
    }
}

impl Serialize for SearchKind {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            SearchKind::Fault(kind) => kind.serialize(to),
            SearchKind::Cut(cut) => cut.serialize(to),
        }
    }
}

impl<'de> Deserialize<'de> for SearchKind {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let name = String::deserialize(from)?;
        let name = || name.as_str().into_deserializer();
        let cut: Result<_, D::Error> = Cut::deserialize(name()).map(SearchKind::Cut);
        cut.or_else(|_| FaultKind::deserialize(name()).map(SearchKind::Fault))
    }
}

impl JsonSchema for SearchKind {
    fn schema_name() -> Cow<'static, str> {
        "SearchKind".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        // The loader follows the second choice of `anyOf`, and adds the names in `x-choices`.
        json_schema!({
            "anyOf": [{ "enum": Cut::VARIANTS }, generator.subschema_for::<FaultKind>()],
            "x-choices": Cut::VARIANTS,
            "x-common": ["crash", "shutdown", "pause", "power-loss", "disk-loss", "slow-disk", "partition", "isolation", "cut-from-brokers", "cut-from-controller", "cut-from-clients"],
        })
    }
}
