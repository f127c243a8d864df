//! The leaders, replicas and ISRs of a real cluster, from the logs of its nodes. Times are milliseconds since 1970.

use std::collections::BTreeMap;

use isrlab_kafka::logs::{Logs, NO_LEADER, number_after, parse_time};
use isrlab_sim::protocol::Offset;
use itertools::Itertools;

use crate::Plan;

/// `QuorumController` logs this when it becomes the leader of the metadata log.
pub(crate) const BECOMES_ACTIVE: &str = "Becoming the active controller";

/// The controller's state of one partition, from `time_ms` on.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartitionState {
    pub time_ms: i64,
    pub leader: Option<i32>,
    pub leader_epoch: i32,
    pub replicas: Vec<i32>,
    /// The replicas that a reassignment adds.
    pub adding: Vec<i32>,
    /// The replicas that a reassignment removes.
    pub removing: Vec<i32>,
    pub isr: Vec<i32>,
    pub elr: Vec<i32>,
}

/// A broker began to lead a partition in a new epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderStart {
    pub time_ms: i64,
    pub broker: i32,
    pub epoch: i32,
    /// Its log end offset; `Offset::MAX` if it is unknown.
    pub offset: Offset,
}

/// The changes of one partition. Both lists are sorted by time, and begin with the topic's creation.
#[derive(Clone, Debug)]
pub(crate) struct PartitionMetadata {
    pub states: Vec<PartitionState>,
    pub leader_starts: Vec<LeaderStart>,
}

impl PartitionMetadata {
    pub(crate) fn new(replicas: &[i32]) -> Self {
        PartitionMetadata {
            states: vec![PartitionState {
                leader: Some(replicas[0]),
                replicas: replicas.to_vec(),
                isr: replicas.to_vec(),
                ..PartitionState::default()
            }],
            leader_starts: vec![LeaderStart {
                time_ms: 0,
                broker: replicas[0],
                epoch: 0,
                offset: 0,
            }],
        }
    }

    /// Reads the changes before `until` from the logs of a KRaft cluster. `logs` has pairs of a node and its log.
    pub(crate) fn from_kraft(
        plan: &Plan,
        partition: usize,
        logs: &[(i32, String)],
        until: i64,
    ) -> Self {
        let (name, replicas) = (plan.partition_name(partition), plan.replicas(partition));
        let mut metadata = PartitionMetadata::new(replicas);
        for (node, log) in logs {
            if *node == plan.controller {
                metadata.add_controller_log(&name, log);
            } else {
                metadata.add_broker_log(&name, *node, log);
            }
        }
        metadata.leader_starts.sort_by_key(|start| start.time_ms);
        metadata.cut(until)
    }

    /// Takes the changes before `until` from the logs of a cluster with ZooKeeper.
    pub(crate) fn from_zookeeper(plan: &Plan, partition: usize, logs: &Logs, until: i64) -> Self {
        let (history, name) = (&logs.history, plan.partition_name(partition));
        let is_ours = |index: usize| history.partitions[index].name.to_string() == name;
        let changes = history
            .changes
            .iter()
            .filter(|one| is_ours(one.partition) && one.status.is_applied());
        let elections = history
            .elections
            .iter()
            .filter(|one| is_ours(one.partition) && one.to.is_some());
        // The last line of each millisecond counts.
        let changes = BTreeMap::from_iter(changes.map(|it| (it.time_ms, it)));
        let elections = BTreeMap::from_iter(elections.map(|it| (it.time_ms, it)));
        let mut metadata = PartitionMetadata::new(plan.replicas(partition));
        for &time_ms in changes.keys().merge(elections.keys()).dedup().flatten() {
            let mut state = PartitionState {
                time_ms,
                ..metadata.state().clone()
            };
            if let Some(change) = changes.get(&Some(time_ms)) {
                state.isr = change.new_isr.to_vec();
            }
            if let Some(election) = elections.get(&Some(time_ms)) {
                state.leader = election.to.filter(|&id| id != NO_LEADER);
                state.leader_epoch = election.leader_epoch.unwrap_or(state.leader_epoch + 1);
                let start = state.leader.map(|broker| LeaderStart {
                    time_ms,
                    broker,
                    epoch: state.leader_epoch,
                    offset: Offset::MAX,
                });
                metadata.leader_starts.extend(start);
            }
            metadata.states.push(state);
        }
        metadata.cut(until)
    }

    fn cut(mut self, until: i64) -> Self {
        self.states.retain(|state| state.time_ms < until);
        self.leader_starts.retain(|start| start.time_ms < until);
        self
    }

    /// Returns the latest state.
    pub(crate) fn state(&self) -> &PartitionState {
        self.states.last().expect("there is a first state")
    }

    /// Returns the start with the highest epoch. As in the simulator, its broker has the role `leader of`.
    pub(crate) fn latest_leader(&self) -> LeaderStart {
        let latest = self.leader_starts.iter().max_by_key(|start| start.epoch);
        *latest.expect("there is a first leader")
    }

    pub(crate) fn add_controller_log(&mut self, name: &str, log: &str) {
        let pattern = format!("partition change for {name} with topic ID ");
        let mut partition_epoch = 0;
        for line in log.lines().filter(|line| line.contains(&pattern)) {
            let number = |field| new_value(line, field).and_then(|text| number_after(text, " "));
            // A restarted controller logs all earlier changes again.
            let epoch = number("partitionEpoch").filter(|epoch| *epoch > partition_epoch);
            let (Some(epoch), Some(time_ms)) = (epoch, parse_time(line, 0)) else {
                continue;
            };
            partition_epoch = epoch;
            let old = self.state();
            let list = |field, old: &[i32]| new_value(line, field).map_or(old.to_vec(), parse_ids);
            self.states.push(PartitionState {
                time_ms,
                leader: number("leader").map_or(old.leader, |id| (id >= 0).then_some(id as i32)),
                leader_epoch: number("leaderEpoch").map_or(old.leader_epoch, |epoch| epoch as i32),
                replicas: list("replicas", &old.replicas),
                adding: list("addingReplicas", &old.adding),
                removing: list("removingReplicas", &old.removing),
                isr: list("isr", &old.isr),
                elr: list("elr", &old.elr),
            });
        }
    }

    pub(crate) fn add_broker_log(&mut self, name: &str, broker: i32, log: &str) {
        let pattern = format!("] Leader {name} ");
        let lines = log.lines().filter(|line| line.contains(&pattern));
        self.leader_starts.extend(lines.filter_map(|line| {
            Some(LeaderStart {
                time_ms: parse_time(line, 0)?,
                broker,
                epoch: number_after(line, " starts at leader epoch ")? as i32,
                offset: number_after(line, " from offset ")?,
            })
        }));
    }
}

/// Returns the text after the arrow in `field: old -> new`.
fn new_value<'a>(line: &'a str, field: &str) -> Option<&'a str> {
    let (_, change) = line.split_once(&format!(" {field}: "))?;
    Some(change.split_once(" ->")?.1)
}

/// Parses the list at the start of a text, such as ` [1, 2], …`.
fn parse_ids(text: &str) -> Vec<i32> {
    let list = text.split(']').next().unwrap_or_default();
    list.split([' ', '[', ','])
        .filter_map(|id| id.parse().ok())
        .collect()
}

/// Returns the parts of a KRaft controller's log in which it was active. Before each, it logs all earlier records again.
pub(crate) fn active_periods(log: &str) -> impl Iterator<Item = &str> {
    let processes = log.split("Creating new QuorumController");
    processes.filter_map(|it| Some(it.split_once(BECOMES_ACTIVE)?.1))
}
