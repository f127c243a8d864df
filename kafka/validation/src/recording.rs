//! The JSON format of a recorded run. Times are milliseconds since the start of the scenario.
//!
//! A [`Recording`] separates the [`Setup`], which was known before the run, from what was [`Observed`]. The simulator
//! predicts the second from the first, so a stored recording can test it without any real broker.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The log line of a controller's fault has this if it resigns. A lost election gives "Renouncing the leadership".
const RESIGNS: &str = "Renouncing leadership";
/// A fault may end this much later than planned. The comparison of times has the same margin.
const END_DELAY_MAX_MS: i64 = 1_000;

/// One run of a scenario on a real cluster.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Recording {
    /// The name of the scenario.
    pub name: String,
    /// The Kafka version, such as `4.4.0`.
    pub kafka: String,
    /// The conditions of the run. This is the only part that the simulator gets.
    pub setup: Setup,
    /// The operations on processes that caused the faults.
    pub actions: Vec<RecordedAction>,
    /// The signs that the machine was too slow for this run.
    pub disturbances: Vec<String>,
    /// The response of the cluster and its clients.
    pub observed: Observed,
    /// The log lines that `isrlab logs` recognises.
    ///
    /// The stored run of a bug has a selection instead: the lines of nodes and clients that show the mechanism.
    pub log: Vec<String>,
    /// The log line of each unexpected exception in a KRaft controller.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub controller_faults: Vec<String>,
}

impl Recording {
    /// Returns the recording as indented JSON, with a final line break.
    pub fn to_json(&self) -> String {
        format!("{:#}\n", serde_json::json!(self))
    }

    /// Counts how often a controller resigned after an exception.
    pub fn controller_resignations(&self) -> usize {
        self.controller_faults
            .iter()
            .filter(|line| line.contains(RESIGNS))
            .count()
    }

    /// Returns a sentence for each restart of a dedicated KRaft controller that came over a second later than planned.
    ///
    /// Only the crash of a controller ends with a step of Kafka. The harness ends the other faults itself,
    /// and its delays are [`disturbances`](Self::disturbances).
    pub fn late_faults(&self) -> Vec<String> {
        let startup_ms = self.setup.startup.unwrap_or_default().controller_ms as i64;
        let seconds = |ms: i64| ms as f64 / 1e3;

        let late = self.actions.iter().filter_map(|start| {
            // The driver starts the process `startup_ms` before the planned end of the outage.
            let planned_ms = start.at_ms + startup_ms;
            let delay_ms = start.inactive_until_ms? - planned_ms;
            (delay_ms > END_DELAY_MAX_MS).then(|| {
                format!(
                    "A fault ended late: the controller was due back at {:.1} s, but was still down {:.1} s later.",
                    seconds(planned_ms), seconds(delay_ms)
                )
            })
        });
        late.collect()
    }
}

/// The choices and measurements that were made before a run, in addition to its scenario.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Setup {
    /// Each occurrence of a fault, in order of time. `None` if the scenario has the exact times.
    pub faults: Option<Vec<FaultStart>>,
    /// The start of the measurements, if the scenario includes the warm-up.
    pub warm_up_ms: i64,
    /// The start-up times of nodes; `None` if they were not measured. The simulation then has its default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub startup: Option<Startup>,
    /// The names of the fixes that `--fixed` applied to Kafka's classes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fixes: Vec<String>,
}

/// How long this machine needed to start one node, before the topics were created.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Startup {
    /// The time from the start of a broker's process until it serves requests.
    pub broker_ms: u64,
    /// The time until a dedicated KRaft controller serves requests; 0 if there is none.
    pub controller_ms: u64,
}

/// The results of a real or a simulated run.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Observed {
    /// The changes of the metadata with their times, in order; `None` if they were not recorded.
    pub events: Option<Vec<(i64, RecordedEvent)>>,
    /// The results that do not follow from `events`.
    pub values: ResultValues,
    /// The names of the rows that this run has not measured.
    pub unrecorded: Vec<String>,
}

/// Results by name: a number, a text, or `null` for "never". A name with `_ms` is that of a time.
pub type ResultValues = BTreeMap<String, serde_json::Value>;

/// A change of the cluster's metadata. Partitions are counted across all topics, and brokers are ids.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "camelCase")]
pub enum RecordedEvent {
    /// This broker may no longer lead or join an ISR.
    Fenced(i32),
    /// This broker may lead and join ISRs again.
    Unfenced(i32),
    /// An ISR change was committed.
    Isr {
        /// The index of the partition.
        partition: usize,
        /// The new ISR.
        to: BTreeSet<i32>,
        /// `false` if the controller decided it without a proposal, or removed replicas to complete a reassignment.
        by_leader: bool,
    },
    /// A partition got another leader, or lost its leader.
    Leader {
        /// The index of the partition.
        partition: usize,
        /// The id of the new leader, or -1 for none.
        to: i32,
        /// The leader epoch after the change.
        epoch: i32,
    },
    /// A partition has these replicas now.
    Replicas {
        /// The index of the partition.
        partition: usize,
        /// The replicas, including those that a reassignment is adding or removing.
        to: BTreeSet<i32>,
    },
}

/// An operation on the process of a broker, the controller or a mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Sends SIGSTOP.
    Pause,
    /// Sends SIGCONT.
    Resume,
    /// Sends SIGKILL.
    Kill,
    /// Sends SIGTERM, which starts a controlled shutdown.
    #[serde(rename = "term")]
    Terminate,
    /// Starts the process again after it has exited.
    Start,
    /// Deletes all files of a killed broker, and formats its log directory again.
    #[serde(rename = "lose-disk")]
    LoseDisk,
}

/// One occurrence of a fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FaultStart {
    /// The name of the fault in the scenario.
    pub name: String,
    /// Milliseconds since the start of the scenario.
    pub at_ms: u64,
    /// The broker that takes the role `subject` or `random`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<i32>,
}

/// An [`Action`] that was applied during a run.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordedAction {
    /// Milliseconds since the start of the scenario.
    pub at_ms: i64,
    /// The operation on the process of `target`.
    pub action: Action,
    /// The affected node: `controller`, `mirror`, or `broker` and an id.
    pub target: String,
    /// For the start of a dedicated KRaft controller: when it became active, unless its next fault or the end
    /// of the scenario came first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inactive_until_ms: Option<i64>,
}

impl RecordedAction {
    /// Returns the id of the affected broker; `None` if the target is not a broker.
    pub fn broker(&self) -> Option<i32> {
        self.target.strip_prefix("broker ")?.parse().ok()
    }
}
