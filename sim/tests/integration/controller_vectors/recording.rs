//! The operations and states in a recording. `vectors/controller/README.md` describes the format.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Deserialize)]
#[serde(tag = "op", content = "args", rename_all = "snake_case")]
pub(super) enum Op {
    Advance {},
    RegisterBroker {
        broker: i32,
        incarnation: u32,
        previous_broker_epoch: i64,
    },
    UnregisterBroker {
        broker: i32,
    },
    Heartbeat(Heartbeat),
    HeartbeatTimedOutInQueue(Heartbeat),
    MaybeFenceStale {},
    ControllerFailover {},
    CreateTopic {
        topic: String,
        assignments: Vec<Vec<i32>>,
        configs: BTreeMap<String, String>,
    },
    CreatePartitions {
        topic: String,
        count: usize,
        assignments: Vec<Vec<i32>>,
    },
    DeleteTopic {
        topic: String,
    },
    AlterConfig {
        name: String,
        key: String,
        value: Option<String>,
    },
    AlterPartition(AlterPartition),
    ElectLeaders {
        r#type: String,
        partitions: Option<Vec<(String, usize)>>,
    },
    AlterPartitionReassignments {
        topic: String,
        partition: usize,
        replicas: Option<Vec<i32>>,
    },
    ListPartitionReassignments {},
    MaybeBalancePartitionLeaders {},
    MaybeElectUncleanLeaders {},
}

#[derive(Deserialize)]
pub(super) struct Heartbeat {
    pub broker: i32,
    pub broker_epoch: i64,
    pub current_metadata_offset: i64,
    #[serde(default)]
    pub want_fence: bool,
    #[serde(default)]
    pub want_shut_down: bool,
}

#[derive(Deserialize)]
pub(super) struct AlterPartition {
    pub version: u8,
    pub broker: i32,
    pub broker_epoch: i64,
    pub topic: String,
    pub partition: usize,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub new_isr: Vec<(i32, i64)>,
    pub recovery: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Partition {
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub isr: Vec<u16>,
    pub elr: Vec<u16>,
    pub last_known_elr: Vec<i32>,
    pub recovery: String,
    pub replicas: Vec<u16>,
    pub adding: Vec<u16>,
    pub removing: Vec<u16>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Broker {
    pub epoch: i64,
    pub incarnation: u32,
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    pub hb_fenced: bool,
    pub hb_shutting_down: bool,
    pub metadata_offset: i64,
    pub shutdown_offset: i64,
    /// Kafka 4 keeps this time elsewhere.
    pub last_contact_ms: Option<i64>,
}

/// The result of a step in Kafka or in isrlab, with the whole state after it.
#[derive(Default, PartialEq, Serialize)]
pub(super) struct Outcome {
    pub response: Value,
    pub records: Vec<String>,
    pub next_offset: i64,
    pub partitions: BTreeMap<String, Partition>,
    pub brokers: BTreeMap<u16, Broker>,
}

impl Outcome {
    /// Moves on to Kafka's next step. Its recording has only the states that changed.
    pub(super) fn read(&mut self, step: &Value) {
        self.response = step["ans"].clone();
        self.records = read_or_default(&step["records"]);
        self.next_offset = step["next_offset"].as_i64().unwrap();

        update(&mut self.partitions, read_or_default(&step["partitions"]));
        update(&mut self.brokers, read_or_default(&step["brokers"]));
    }

    pub(super) fn has_same_state(&self, other: &Outcome) -> bool {
        self.next_offset == other.next_offset
            && self.partitions == other.partitions
            && self.brokers == other.brokers
    }
}

/// Reads a field that a recording omits if it is empty.
pub(super) fn read_or_default<'a, T: Deserialize<'a> + Default>(field: &'a Value) -> T {
    Option::deserialize(field).unwrap().unwrap_or_default()
}

/// `None` deletes an entry.
fn update<K: Ord, V>(states: &mut BTreeMap<K, V>, changes: BTreeMap<K, Option<V>>) {
    for (key, change) in changes {
        match change {
            Some(state) => states.insert(key, state),
            None => states.remove(&key),
        };
    }
}
