//! The small recording of a run: its result, without the times of single events.
//!
//! Times are milliseconds since the start of the scenario.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::history::Findings;
use isrlab_sim::protocol::Acks;
use serde::{Deserialize, Serialize};

use crate::recording::FaultStart;

/// The outcome of one run on a real cluster, and the values that its simulation needs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OutcomeRecording {
    /// The name of the scenario.
    pub name: String,
    /// The Kafka release, such as `4.4.0`.
    pub kafka: String,
    /// Each occurrence of a fault, in order of time.
    pub(crate) faults: Vec<FaultStart>,
    /// The time of each broker's first ISR check.
    pub(crate) isr_checks_ms: BTreeMap<i32, i64>,
    /// The time of each broker's last heartbeat before the first fault that affected it.
    pub(crate) last_heartbeats_ms: BTreeMap<i32, i64>,
    /// For each broker and restart, the time from the start of the process to its first attempt to register.
    pub(crate) startups_ms: BTreeMap<i32, Vec<i64>>,
    /// For each restart, the time from the registration until the broker was unfenced; in ascending order.
    pub(crate) recoveries_ms: Vec<i64>,
    /// The times at which a restarted controller became active.
    pub(crate) controller_active_ms: Vec<i64>,
    /// The signs that the machine was too slow for this run.
    pub disturbances: Vec<String>,
    /// The result on the real cluster.
    pub outcome: Outcome,
}

/// The result of a real or a simulated run. The history checker counts the records of both.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Outcome {
    /// The properties that are violated although no setting allows it, each with a cause.
    pub violated: BTreeMap<String, String>,
    /// Records that applications passed to producers.
    pub sent: u64,
    /// Records that were acknowledged, including those that were lost later.
    pub acknowledged: u64,
    /// Records for which a producer gave up.
    pub failed: u64,
    /// Acknowledged records that are not in the final log, whether the settings allow that or not.
    pub lost: u64,
    /// The lost records that were sent with `acks=all`.
    pub lost_with_acks_all: u64,
    /// Whether every partition had a leader and a full ISR at the end.
    pub is_recovered: bool,
    /// The nodes whose process ended without a fault.
    pub exited: BTreeSet<i32>,
    /// By name, such as `orders-0`.
    pub partitions: BTreeMap<String, PartitionOutcome>,
}

/// The leaders and the final state of one partition, as broker ids.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PartitionOutcome {
    /// The first leader and each later one. -1 means that the partition had none.
    pub leaders: Vec<i32>,
    /// The replicas at the end.
    pub replicas: BTreeSet<i32>,
    /// The ISR at the end.
    pub isr: BTreeSet<i32>,
}

impl Outcome {
    pub(crate) fn new(
        findings: &Findings,
        exited: BTreeSet<i32>,
        partitions: BTreeMap<String, PartitionOutcome>,
    ) -> Outcome {
        let violated = findings
            .forbidden()
            .map(|one| (one.property.name().to_owned(), one.cause.name().to_owned()));
        let with_acks_all = findings.losses.iter().filter(|loss| loss.acks == Acks::All);
        let records = findings.records;
        Outcome {
            violated: violated.collect(),
            sent: records.offered,
            acknowledged: records.kept + records.lost - records.stored,
            failed: records.failed,
            lost: records.lost,
            lost_with_acks_all: with_acks_all.map(|loss| loss.records).sum(),
            is_recovered: findings.health.unhealthy == 0,
            exited,
            partitions,
        }
    }
}
