//! The kinds of `[[fault]]` tables. `build/faults.rs` converts each to an effect in the simulator.
//!
//! The doc comment of a variant is its text in the scenario reference. It has these keywords:
//!
//! - `x-requires` and `x-allows` list its keys in a `[[fault]]` table. The loader, the JSON Schema
//!   and the playground's editor follow them. The fuzzer does so only for the common keys.
//! - `x-clause` and `x-symptom` are optional; see [`FaultKind::clause`] and [`FaultKind::symptom`].
//!
//! The error for an unknown kind lists those in `x-common`, and suggests the kind whose text has its words.

use std::fmt;
use std::sync::LazyLock;

use schemars::{JsonSchema, Schema, schema_for};
use serde::{Deserialize, Serialize};
use strum::VariantArray;

/// The type of a fault.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    Deserialize,
    Serialize,
    JsonSchema,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(extend("x-common" = ["pause", "crash", "shutdown", "power-loss", "disk-loss", "slow-disk", "slow-network", "partition", "link-stall", "link-delay"]))]
pub enum FaultKind {
    /// A broker freezes, as in a garbage collection (GC) pause.
    #[default]
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    #[schemars(extend("x-clause" = "{broker} pauses"))]
    Pause,
    /// The process of a broker is killed. Its connections close, its logs keep all records, and its
    /// high watermarks fall back to their last checkpoint. It stays down until its restart.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} crashes"))]
    Crash,
    /// Like `crash`, but unflushed records are lost, and connections hang until they time out.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "unflushed"]))]
    #[schemars(extend("x-clause" = "{broker} loses power"))]
    PowerLoss,
    /// Like `crash`, but the broker starts again with empty logs and a new directory id.
    ///
    /// A stopped broker loses its disk too, and this fault's `restart.after` replaces its planned restart.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} loses its disk"))]
    DiskLoss,
    /// A broker hands over leadership of its partitions and stops (a controlled shutdown).
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after"]))]
    #[schemars(extend("x-clause" = "{broker} shuts down"))]
    Shutdown,
    /// Each request and write takes `extra` time, or the disk's throughput falls. Give one of the
    /// two.
    #[schemars(extend("x-requires" = ["broker", "for"], "x-allows" = ["extra", "disk.throughput"]))]
    #[schemars(extend("x-clause" = "the disk of {broker} is slow", "x-symptom" = "slow disk"))]
    SlowDisk,
    /// The network card of a broker carries fewer bytes per second.
    #[schemars(extend("x-requires" = ["broker", "for", "network.bandwidth"]))]
    #[schemars(extend("x-clause" = "the network card of {broker} is slow", "x-symptom" = "slow network"))]
    SlowNetwork,
    /// The active controller fails, and another one takes over when the fault ends.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["how"]))]
    #[schemars(extend("x-clause" = "the controller is down"))]
    ControllerFailover,
    /// The network splits, so two groups of nodes cannot reach each other.
    ///
    /// After the fault, each connection waits for TCP
    /// to retransmit; see `partition.packets`.
    #[schemars(extend("x-requires" = ["for", "from"], "x-allows" = ["to", "both.ways"]))]
    Partition,
    /// Messages sent over the links are held back until the fault ends, and then arrive in order.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["client.broker", "client.producer", "server.broker", "broker"]))]
    LinkStall,
    /// Messages sent over the links have a higher latency.
    #[schemars(extend("x-requires" = ["for", "extra"], "x-allows" = ["client.broker", "client.producer", "server.broker", "broker"]))]
    LinkDelay,
    /// Each message between two brokers, or between a broker and the controller, is delayed by a random time. The
    /// delays are log-normal, with the median `extra` and a sigma of 1.5.
    ///
    /// So one in a hundred exceeds 33 times
    /// `extra`. None lasts beyond the end of the fault.
    #[schemars(extend("x-requires" = ["for", "extra"]))]
    LinkJitter,
    /// The links have packet loss, so some messages are lost. TCP sends them again after 200 ms.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["one.in", "client.broker", "client.producer", "server.broker", "broker"]))]
    LinkLoss,
    /// A mirror waits up to 5 s for records in flight, flushes its offsets, and restarts, even if
    /// it had failed.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorRestart,
    /// The process of a mirror is killed. The next task continues from the last flushed offset, and
    /// copies the later records again.
    #[schemars(extend("x-allows" = ["mirror", "restart.after"]))]
    MirrorCrash,
    /// Writes to the share coordinator fail with `COORDINATOR_NOT_AVAILABLE`.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteFails,
    /// Writes to the share coordinator are applied, but the responses are lost.
    #[schemars(extend("x-requires" = ["for"], "x-allows" = ["share-group"]))]
    ShareWriteResponseLost,
    /// Writes to the share coordinator take longer, and later writes wait behind them.
    #[schemars(extend("x-requires" = ["for", "extra"], "x-allows" = ["share-group"]))]
    ShareWriteLate,
    /// The controller makes a broker the leader and preferred replica, if it is in the ISR.
    #[schemars(extend("x-requires" = ["leader"], "x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "the scenario asks for {broker} as the leader"))]
    Election,
    /// An operator deletes all committed records of a partition, as `kafka-delete-records` does.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator deletes the records of {partition}"))]
    DeleteRecords,
    /// Records below the last checkpoint move to tiered storage. This matters only for KAFKA-16452.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "records of {partition} move to tiered storage"))]
    OffloadRecords,
    /// A broker loses the file with its high watermarks.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "{broker} loses its high watermark checkpoints"))]
    DeleteCheckpoints,
    /// The leader asks the controller for the current ISR (Kafka 2.7 and later). This matters only
    /// for KAFKA-12751.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    EmptyIsrChange,
    /// A broker learns of later decisions of the controller only when the fault ends. It then skips
    /// to the latest.
    #[schemars(extend("x-requires" = ["broker", "for"]))]
    #[schemars(extend("x-clause" = "{broker} gets no metadata", "x-symptom" = "late metadata"))]
    MetadataDelay,
    /// Producers that have not sent anything yet take the metadata of one broker, even if they are
    /// old.
    #[schemars(extend("x-requires" = ["broker"]))]
    MetadataRefresh,
    /// A leader checks its ISRs as if `replica.lag.time.max.ms` had passed for one follower.
    /// `broker` is the leader.
    #[schemars(extend("x-requires" = ["broker", "follower"]))]
    LagTimeout,
    /// An operator moves a partition to other brokers. Give `replicas` for one partition. `file`,
    /// `add` and `remove` move many.
    #[schemars(extend("x-allows" = ["replicas", "topic", "partition", "file", "add", "remove", "concurrency"]))]
    Reassignment,
    /// An operator stops one broker after another, and starts each again.
    #[schemars(extend("x-allows" = ["broker", "restart.after", "wait", "crash"]))]
    RollingRestart,
    /// An operator stops a broker, unless it is down already, and starts it with an empty
    /// disk.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["restart.after", "wait", "crash"]))]
    BrokerReplacement,
    /// An operator cancels the reassignment of a partition (Kafka 2.4 and later).
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator cancels the reassignment of {partition}"))]
    CancelReassignment,
    /// An operator moves leadership to the first replica, if that is in the ISR.
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator asks for the preferred leader of {partition}"))]
    PreferredElection,
    /// An operator gives a partition without a leader any live replica (Kafka 2.4 and later).
    #[schemars(extend("x-allows" = ["topic", "partition"]))]
    #[schemars(extend("x-clause" = "an operator asks for an unclean election in {partition}"))]
    UncleanElection,
    /// An operator changes `min.insync.replicas` of a topic. The controller forgets the topic's
    /// eligible leader replicas.
    #[schemars(extend("x-requires" = ["min.insync.replicas"], "x-allows" = ["topic"]))]
    MinIsrChange,
    /// The next such message that `broker` sends or receives arrives `for` later. Later messages on
    /// its connection wait behind it.
    #[schemars(extend("x-requires" = ["message", "for"], "x-allows" = ["broker"], "x-symptom" = "late message"))]
    Hold,
    /// An operator changes or removes the rates of replication throttles on one broker, or without
    /// `broker` on all.
    #[schemars(extend("x-allows" = ["leader.replication.throttled.rate", "follower.replication.throttled.rate", "broker"]))]
    #[schemars(extend("x-clause" = "an operator changes the replication throttle"))]
    ThrottleChange,
    /// A follower stops fetching one partition (KIP-461) until the next leader epoch, a restart, or
    /// the end of `for`.
    #[schemars(extend("x-requires" = ["broker"], "x-allows" = ["topic", "partition", "for"]))]
    #[schemars(extend("x-clause" = "{broker} stops fetching {partition}", "x-symptom" = "stalled fetcher"))]
    FetcherStall,
    /// The session of a broker ends as if it had timed out.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "the session of {broker} expires"))]
    SessionExpiry,
    /// A registered broker sends its next heartbeat now.
    #[schemars(extend("x-requires" = ["broker"]))]
    #[schemars(extend("x-clause" = "{broker} sends a heartbeat"))]
    Heartbeat,
}

/// The groups of kinds that the loader, the fuzzer and `worst` treat specially.
#[derive(PartialEq)]
enum Class {
    /// A broker shuts down, or the controller stops.
    Stop,
    /// A broker is killed, and keeps its records.
    Kill,
    /// A broker is killed, and loses records.
    KillWithLoss,
    /// An operator starts a broker again without its records.
    Replacement,
    /// The keys `client.broker`, `client.producer` and `server.broker` select the affected connections.
    Connections,
    Other,
}

/// The JSON Schema of [`FaultKind`]. Its `oneOf` has the keywords of each variant, in the order of their declaration.
static SCHEMA: LazyLock<Schema> = LazyLock::new(|| schema_for!(FaultKind));

impl FaultKind {
    /// Returns every kind, in the order of their declaration.
    pub fn all() -> &'static [FaultKind] {
        Self::VARIANTS
    }

    /// Returns the kind's name in scenarios, such as `power-loss`.
    pub fn name(self) -> String {
        fmt::from_fn(|f| self.serialize(f)).to_string()
    }

    /// Whether a `[[fault]]` table of this kind must have `key`. The keys of all kinds, such as `at`, do not count.
    pub fn requires(self, key: &str) -> bool {
        self.lists("x-requires", key)
    }

    /// Like [`Self::requires`], but also true for its optional keys.
    pub fn accepts(self, key: &str) -> bool {
        self.requires(key) || self.lists("x-allows", key)
    }

    /// Returns what happens, as a clause for stories. `{broker}` and `{partition}` stand for its targets.
    pub fn clause(self) -> Option<&'static str> {
        self.keyword("x-clause").as_str()
    }

    /// Returns the label of a broker that keeps running under this fault, such as "slow disk".
    pub fn symptom(self) -> Option<&'static str> {
        self.keyword("x-symptom").as_str()
    }

    /// Whether the array under a `keyword` such as `x-requires` contains `key`.
    fn lists(self, keyword: &str, key: &str) -> bool {
        self.keyword(keyword)
            .as_array()
            .is_some_and(|keys| keys.iter().any(|listed| listed == key))
    }

    /// Returns the value of one of this kind's keywords; JSON's `null` if it has none.
    fn keyword(self, name: &str) -> &'static serde_json::Value {
        &SCHEMA.as_value()["oneOf"][self as usize][name]
    }

    fn class(self) -> Class {
        use FaultKind::*;
        match self {
            Shutdown | ControllerFailover => Class::Stop,
            Crash => Class::Kill,
            PowerLoss | DiskLoss => Class::KillWithLoss,
            BrokerReplacement => Class::Replacement,
            LinkStall | LinkDelay | LinkLoss => Class::Connections,
            Pause
            | SlowDisk
            | SlowNetwork
            | Partition
            | LinkJitter
            | MirrorRestart
            | MirrorCrash
            | ShareWriteFails
            | ShareWriteResponseLost
            | ShareWriteLate
            | Election
            | DeleteRecords
            | OffloadRecords
            | DeleteCheckpoints
            | EmptyIsrChange
            | MetadataDelay
            | MetadataRefresh
            | LagTimeout
            | Reassignment
            | RollingRestart
            | CancelReassignment
            | PreferredElection
            | UncleanElection
            | MinIsrChange
            | Hold
            | ThrottleChange
            | FetcherStall
            | SessionExpiry
            | Heartbeat => Class::Other,
        }
    }

    /// Whether a broker loses records that it has written.
    pub fn loses_data(self) -> bool {
        matches!(self.class(), Class::KillWithLoss | Class::Replacement)
    }

    /// Whether the fault stops a broker's process or the controller, other than as a step of an operation.
    pub fn stops_a_node(self) -> bool {
        self.class() == Class::Stop || self.kills_brokers()
    }

    /// Whether the fault always ends the processes of its brokers without a controlled shutdown.
    pub fn kills_brokers(self) -> bool {
        matches!(self.class(), Class::Kill | Class::KillWithLoss)
    }

    /// Whether the fault affects the connections that its keys select.
    pub fn affects_links(self) -> bool {
        self.class() == Class::Connections
    }

    /// Whether the fault affects a mirror, so that the cluster must have one.
    pub fn needs_mirror(self) -> bool {
        self.accepts("mirror")
    }

    /// Whether the fault affects a share group, so that the cluster must have one.
    pub fn needs_share_group(self) -> bool {
        self.accepts("share-group")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_own_keywords_and_no_misspelt_ones() {
        let schema = schema_for!(FaultKind).to_value();
        let variants = schema["oneOf"].as_array().unwrap();
        assert_eq!(variants.len(), FaultKind::all().len());

        let known = ["x-requires", "x-allows", "x-clause", "x-symptom"];
        for (kind, variant) in FaultKind::all().iter().zip(variants) {
            assert_eq!(variant["const"], kind.name());
            for keyword in variant.as_object().unwrap().keys() {
                let is_known = !keyword.starts_with("x-") || known.contains(&keyword.as_str());
                assert!(is_known, "{kind:?}: {keyword}");
            }

            let mut clause = kind.clause().unwrap_or_default().replace("{broker}", "");
            if kind.accepts("partition") {
                clause = clause.replace("{partition}", "");
            }
            assert!(!clause.contains('{'), "{kind:?}: {clause}");
        }
    }
}
