//! The keys of a `[[share-group]]` table. `build/lag.rs` and `build/share.rs` fill in the defaults.
//! The doc comments of the keys are the text of the scenario reference.
//!
//! A "write" is a `WriteShareGroupState` request from the share-partition leader to the share
//! coordinator. The "summary" is the persisted start offset and delivery complete count.

use isrlab_protocol::client::ConsumerSettings;
use isrlab_protocol::named_enum;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::{Duration, NAME_PATTERN, NonZeroDuration, Settings, ShareKeys, TABLES_MAX};

/// A share group (KIP-932) on all partitions of a topic, and the lag that the group coordinator
/// reports (KIP-1226, from Kafka 4.2 on). A value outside of Kafka's range is simulated, with a
/// note. Links and network faults refer to all its members by its name.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, title = "[[share-group]]")]
pub struct ShareGroup {
    /// Unique name of the share group.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The topic that it reads. Default: the only topic.
    pub topic: Option<String>,
    /// When the members first fetch. The group is then new; see `share.auto.offset.reset`. Default:
    /// time 0, at offset 0.
    pub start: Option<Duration>,
    /// Number of members.
    ///
    /// Kafka's assignor spreads the partitions over them, in an order that depends on the seed.
    /// Default: one for each element of `process.time` or `record.process.time`, or `1`.
    #[schemars(range(min = 1, max = 1_000))]
    pub members: Option<u32>,
    /// Makes a member call `commitSync` after each poll, and then pause for this long. Default: no
    /// pause.
    #[serde(rename = "fetch.interval")]
    pub fetch_interval: Option<NonZeroDuration>,
    /// Number of records in one poll.
    ///
    /// A poll exceeds it to complete a producer's batch, unless
    /// `share.acquire.mode` is `record_limit`. Default: `500`.
    #[serde(rename = "max.poll.records")]
    #[schemars(range(min = 1))]
    pub max_poll_records: Option<u32>,
    /// A member's time for each poll. An array has one for each member. Default: `"0s"`.
    #[serde(
        rename = "process.time",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(extend("x-one-or-many" = true), length(max = 1_000))]
    pub process_time: Vec<Duration>,
    /// A member's additional time for each record.
    ///
    /// It acknowledges the records of a poll together, after the last one. An array has one time
    /// for each member. Default: `"0s"`.
    #[serde(
        rename = "record.process.time",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(extend("x-one-or-many" = true), length(max = 1_000))]
    pub record_process_time: Vec<Duration>,
    /// Release every Nth record, so that it is delivered again. Default: no record.
    #[serde(rename = "release.every")]
    #[schemars(range(min = 1))]
    pub release_every: Option<u32>,
    /// How often each record of `release.every` is released before it is accepted.
    ///
    /// Use the delivery limit or more for a job that always fails: the leader then archives it.
    /// Default: `1`.
    #[serde(rename = "release.times")]
    #[schemars(range(min = 1))]
    pub release_times: Option<u32>,
    /// Reject every Nth record. Default: no record.
    #[serde(rename = "reject.every")]
    #[schemars(range(min = 1))]
    pub reject_every: Option<u32>,
    /// Never acknowledge every Nth record; its lock expires. Default: no record.
    #[serde(rename = "forget.every")]
    #[schemars(range(min = 1))]
    pub forget_every: Option<u32>,
    /// The keys `group.share.*` and `share.*`, and those of [`ConsumerSettings`].
    #[serde(flatten)]
    #[schemars(schema_with = "member_keys")]
    pub settings: Settings,
    /// One-way latency between the leader and the share coordinator. Default: `"0s"`.
    #[serde(rename = "write.latency")]
    pub write_latency: Option<Duration>,
    /// Time between two lag reports of the group coordinator. Default: `"1s"`.
    #[serde(rename = "describe.interval")]
    pub describe_interval: Option<NonZeroDuration>,
    /// Time between the coordinator's reads of the summary and the end offset.
    ///
    /// It is less than `describe.interval`. Default: `"0s"`.
    #[serde(rename = "describe.gap")]
    pub describe_gap: Option<Duration>,
    /// 0: the persisted state at the start was written before the delivery complete count existed.
    /// Default: `1`.
    #[serde(rename = "state.version")]
    #[schemars(range(max = 1))]
    pub state_version: Option<u32>,
    /// When each share-partition leader fails and another one takes over, in rising order. Default:
    /// never.
    #[serde(rename = "fail.overs", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub fail_overs: Vec<NonZeroDuration>,
    /// When each partition's log start offset moves for this group alone, in rising order.
    ///
    /// The fault `delete-records` moves it for all clients. Default: never.
    #[serde(
        rename = "log.start.at",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(length(max = TABLES_MAX))]
    pub log_start_at: Vec<NonZeroDuration>,
    /// The new log start offset for each of these times. Default: none.
    #[serde(
        rename = "log.start.to",
        default,
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(length(max = TABLES_MAX))]
    pub log_start_to: Vec<i64>,
    /// When the group's offset of each partition is altered, in rising order. Default: never.
    #[serde(rename = "alter.at", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub alter_at: Vec<NonZeroDuration>,
    /// The new offset for each of these times. Default: none.
    #[serde(rename = "alter.to", default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = TABLES_MAX))]
    pub alter_to: Vec<i64>,
    /// Replaces the profile's choice of these two bugs of Kafka 4.0 and 4.1.
    ///
    /// `start-offset-moves-back` (Kafka 4.0 and 4.1): the start offset moves back after the log
    /// start has passed acquired records. `loses-acquired` (4.0): acquired records are lost when
    /// another leader takes over. Default: those of the profile.
    pub defect: Option<ShareDefect>,
}

/// Returns the schema of [`ShareGroup::settings`]: the settings of share groups and of consumers.
fn member_keys(generator: &mut SchemaGenerator) -> Schema {
    let schemas = [
        ShareKeys::json_schema(generator),
        ConsumerSettings::json_schema(generator),
    ];
    let keys = schemas
        .iter()
        .flat_map(|schema| schema.as_value()["properties"].as_object().cloned());
    // Kafka's share consumer refuses this key too.
    let keys = keys
        .flatten()
        .filter(|(name, _)| name != "auto.offset.reset");
    json_schema!({ "type": "object", "properties": serde_json::Map::from_iter(keys) })
}

named_enum! {
    /// A bug in Kafka's share-partition leader.
    pub enum ShareDefect: "defect" {
        /// Neither bug, whatever the profile has.
        None = "none",
        /// The start offset moves back after the log start has passed acquired records (4.0 and 4.1).
        StartOffsetMovesBack = "start-offset-moves-back",
        /// Acquired records are lost when another leader takes over (4.0).
        LosesAcquired = "loses-acquired",
    }
}
