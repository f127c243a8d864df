//! Log directories (KIP-858), for brokers that have exactly one.
//!
//! From Kafka 3.7 on, the controller stores the directory of each replica, and that of each registered broker.
//! It elects a replica only if the two are the same (`LeaderAcceptor`).
//!
//! A formatted disk has a new directory. So a broker with a new disk cannot lead until it has *reported* that directory
//! for its replicas, with an AssignReplicasToDirs request.

use serde::Serialize;

use super::partition::{DirectoryId, Election, PartitionState};
use super::{BrokerEpoch, BrokerTransition, ControllerError, KraftController, KraftRules};
use crate::Offset;
use crate::controller::{BrokerIndex, PartitionIndex};

/// The broker epoch in an AssignReplicasToDirs request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SenderEpoch {
    /// The epoch of the sending process; `None` if it has not registered.
    OfProcess(Option<BrokerEpoch>),
    /// The epoch of the broker's last registration up to this offset of the metadata log. That registration can belong
    /// to an earlier process.
    InMetadata(Offset),
}

/// The request with which a broker reports the directory of its replicas (KIP-858).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct AssignReplicasToDirs {
    /// The sender.
    pub broker: BrokerIndex,
    /// Must be the epoch of the broker's current registration.
    pub epoch: SenderEpoch,
    /// The directory on the sender's disk.
    pub directory: DirectoryId,
    /// The partitions for which the sender's metadata has another directory.
    pub partitions: Vec<PartitionIndex>,
}

impl KraftController {
    /// Stores the directory of a broker's replicas. Skips the partitions of which the broker is no longer a replica.
    ///
    /// If the broker's registration lacks the directory, the broker also leaves the ISRs. That happens if a process
    /// reports a new disk while the session of the previous process keeps it from registering.
    /// Follows `ReplicationControlManager.handleAssignReplicasToDirs` in Kafka 3.7 to 4.3.
    ///
    /// # Errors
    /// [`ControllerError::StaleBrokerEpoch`] if the epoch is not that of the current registration, and
    /// [`ControllerError::UnknownServerError`] after a fault.
    pub fn assign_replicas_to_dirs(
        &mut self,
        request: &AssignReplicasToDirs,
    ) -> Result<(), ControllerError> {
        let broker = request.broker;
        let registration = self.broker(broker).filter(|state| match request.epoch {
            SenderEpoch::OfProcess(epoch) => epoch == Some(state.epoch),
            SenderEpoch::InMetadata(offset) => offset >= state.registration_offset,
        });
        let registration = registration.ok_or(ControllerError::StaleBrokerEpoch)?;
        let is_offline = registration.directory != request.directory;

        let mut partitions = request.partitions.clone();
        partitions.retain(|&partition| {
            let state = self.partition(partition);
            state.is_some_and(|state| state.replicas.contains(&broker))
        });

        // Kafka builds all records before it applies any. So a fault changes nothing.
        let mut assignments = Vec::new();
        let mut removals = Vec::new();
        for &partition in &partitions {
            let records = self.build_records(partition, request, is_offline);
            let [assigned, removed] = records.inspect_err(|_| self.faults.push(partition))?;
            assignments.extend(assigned.map(|state| (partition, state)));
            removals.extend(removed.map(|state| (partition, state)));
        }
        for (partition, state) in assignments.into_iter().chain(removals) {
            self.write(partition, state);
        }

        if self.rules.elects_after_assignment {
            let transition = BrokerTransition::default();
            self.check_transition(transition, |state| state.replicas.contains(&broker))?;
            for partition in partitions {
                if self.partitions[partition].state.leader.is_none() {
                    self.apply_transition(partition, transition);
                }
            }
        }
        Ok(())
    }

    /// Returns the states of a partition after each of the two records that a report can cause; `None` for a record
    /// that changes nothing. The first stores the directory. If that `is_offline`, the second removes the broker from
    /// the ISR.
    fn build_records(
        &self,
        partition: PartitionIndex,
        request: &AssignReplicasToDirs,
        is_offline: bool,
    ) -> Result<[Option<PartitionState>; 2], ControllerError> {
        let old = &self.partitions[partition].state;
        let mut wanted = old.clone();
        wanted.directories.set(request.broker, request.directory);

        // With `new-disk-clears-elr`, this change is built as in a cluster without the ELR.
        let rules = KraftRules {
            eligible_leader_replicas: self.rules.eligible_leader_replicas
                && !self.rules.assignment_clears_elr,
            ..self.rules
        };
        // The election of this change still sees the old directory, so the report cannot make the sender the leader.
        let transition = BrokerTransition::default();
        let assigned =
            self.build_change_under(&rules, partition, wanted, Election::Online, transition)?;
        if !is_offline {
            return Ok([assigned, None]);
        }

        // The second record is built from the old state too. If it changes the ELR, it restores a cleared one.
        let removed =
            self.build_transition(partition, BrokerTransition::leaving(request.broker))?;
        let current = assigned.as_ref().unwrap_or(old);
        let removed = removed.map(|removed| merge(current, old, &removed));
        Ok([assigned, removed])
    }

    /// Whether the directory of a replica is the one in its broker's registration.
    pub(super) fn has_online_directory(
        &self,
        state: &PartitionState,
        replica: BrokerIndex,
    ) -> bool {
        self.broker(replica)
            .is_some_and(|broker| broker.directory == state.directories.of(replica))
    }

    /// Updates the directories for the replicas of `new`. A replica that is not among the `old_replicas` gets the
    /// directory in its broker's registration (`ClusterControlManager.defaultDir`).
    pub(super) fn place_replicas(&self, new: &mut PartitionState, old_replicas: &[BrokerIndex]) {
        let PartitionState {
            replicas,
            directories,
            ..
        } = new;
        directories.retain(replicas);

        for &replica in replicas.iter() {
            if !old_replicas.contains(&replica)
                && let Some(broker) = self.broker(replica)
            {
                directories.set(replica, broker.directory);
            }
        }
    }
}

/// Applies the change from `old` to `new` to the state `current`.
///
/// Kafka's `PartitionChangeRecord` has only the fields that differ from the state that it was built from
/// (`PartitionRegistration.merge`).
fn merge(current: &PartitionState, old: &PartitionState, new: &PartitionState) -> PartitionState {
    fn pick<T: Clone + PartialEq>(current: &T, old: &T, new: &T) -> T {
        if new == old { current } else { new }.clone()
    }

    PartitionState {
        leader: pick(&current.leader, &old.leader, &new.leader),
        leader_epoch: current.leader_epoch + (new.leader_epoch - old.leader_epoch),
        partition_epoch: current.partition_epoch + 1,
        recovery: pick(&current.recovery, &old.recovery, &new.recovery),
        last_known_leader: pick(
            &current.last_known_leader,
            &old.last_known_leader,
            &new.last_known_leader,
        ),
        replicas: pick(&current.replicas, &old.replicas, &new.replicas),
        directories: pick(&current.directories, &old.directories, &new.directories),
        isr: pick(&current.isr, &old.isr, &new.isr),
        elr: pick(&current.elr, &old.elr, &new.elr),
        adding: pick(&current.adding, &old.adding, &new.adding),
        removing: pick(&current.removing, &old.removing, &new.removing),
    }
}
