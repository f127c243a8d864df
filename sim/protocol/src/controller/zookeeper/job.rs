//! The controller's thread. It needs time for each partition, and does one job after another.
//!
//! A [`Task`] says what to do, such as removing a dead broker from the ISRs. A [`Job`] applies a task to a
//! range of partitions. Usually one job covers all of them. Before Kafka 1.1, a shutdown or a preferred election
//! has one job for each partition, so its changes take effect one by one.

use std::ops::Range;

use super::ZooKeeperController;
use crate::TimeMs;
use crate::controller::kraft::label;
use crate::controller::{BrokerIndex, ControllerOperation, PartitionIndex};
use crate::time::SimDuration;

/// A kind of work that the controller does for each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Task {
    /// Elects leaders for the offline partitions (`triggerOnlinePartitionStateChange`).
    ///
    /// Only after the failure of a broker or a controller do all partitions without a live leader
    /// count as offline. So a broker's start does not replace a leader that a reassignment removed.
    Elect { after_failure: bool },
    /// Removes a dead broker from the ISRs. Partitions that it still leads become leaderless.
    Remove(BrokerIndex),
    /// Moves a stopping broker's leaderships, and removes it from the ISRs.
    ShutDown(BrokerIndex),
    /// Moves only the leaderships. From 1.1 on this is the first batch of a shutdown.
    Resign(BrokerIndex),
    /// Returns the leaderships of a preferred leader.
    Prefer(BrokerIndex),
}

/// A task for some partitions. Its changes take effect together, when its time has passed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Job {
    pub task: Task,
    reason: ControllerOperation,
    partitions: Range<u32>,
    /// When the job ends; `None` until it has begun.
    due_ms: Option<TimeMs>,
}

impl ZooKeeperController {
    /// Queues a task for all partitions, and does it now if that takes no time.
    pub(super) fn queue_task(&mut self, task: Task, reason: ControllerOperation, now_ms: TimeMs) {
        let count = self.partitions.len() as u32;
        let job_size = match task {
            Task::ShutDown(_) | Task::Prefer(_) if !self.rules.batches_writes => 1,
            _ => count.max(1),
        };

        self.jobs.extend((0..count / job_size).map(|index| Job {
            task,
            reason,
            partitions: index * job_size..(index + 1) * job_size,
            due_ms: None,
        }));
        self.run_due_jobs(now_ms);
    }

    /// Completes the jobs that are due. Returns when the next one is; `None` if none is left.
    pub(super) fn run_due_jobs(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        while let Some(mut job) = self.jobs.pop_front() {
            let due_ms = job
                .due_ms
                .unwrap_or_else(|| now_ms + self.duration_ms(&job));
            if now_ms < due_ms {
                job.due_ms = Some(due_ms);
                self.jobs.push_front(job);
                return Some(due_ms);
            }

            for partition in job.partitions.map(PartitionIndex) {
                self.apply_task(job.task, partition);
            }
            label(&mut self.records, job.reason);
        }
        None
    }

    /// Returns how long a job takes. Rounds down, but a job that takes any time takes at least 1 ms.
    fn duration_ms(&self, job: &Job) -> TimeMs {
        let partitions = job.partitions.clone().map(PartitionIndex);
        let time: SimDuration = partitions
            .map(|partition| self.cost(job.task, partition))
            .sum();
        if time.is_zero() {
            TimeMs::ZERO
        } else {
            TimeMs::from(time).max(TimeMs(1))
        }
    }

    /// Makes the changes of a task to one partition.
    fn apply_task(&mut self, task: Task, partition: PartitionIndex) {
        match task {
            Task::Remove(broker) => self.leave_isr(partition, broker),
            Task::ShutDown(broker) => self.move_away(partition, broker),
            // The remaining tasks only elect leaders.
            _ if !self.elects(task, partition) => {}
            Task::Resign(broker) => self.move_away(partition, broker),
            Task::Prefer(broker) => _ = self.prefer_leader(partition, broker),
            Task::Elect { .. } => {
                self.elect(partition, self.partitions[partition].allows_unclean);
            }
        }
    }

    /// Whether the task looks for a new leader of this partition.
    fn elects(&self, task: Task, index: PartitionIndex) -> bool {
        let partition = &self.partitions[index];
        match task {
            Task::Elect { after_failure } => {
                partition.is_offline || (after_failure && self.needs_leader(index))
            }
            Task::Remove(_) => false,
            Task::ShutDown(broker) | Task::Resign(broker) => partition.must_move_from(broker),
            Task::Prefer(broker) => {
                let cached_isr = partition.cached_isr.as_ref();
                let cache_allows = cached_isr.is_none_or(|isr| isr.contains(&broker));
                cache_allows
                    && partition.state.replicas.first() == Some(&broker)
                    && partition.state.leader != Some(broker)
            }
        }
    }

    /// Returns the time that a task needs for one partition: that of an election, of one write, or none.
    fn cost(&self, task: Task, partition: PartitionIndex) -> SimDuration {
        let write = self.settings.partition_time;
        if self.elects(task, partition) {
            return self.rules.election_time(write, self.partitions.len());
        }

        let isr = &self.partitions[partition].state.isr;
        match task {
            Task::Remove(broker) | Task::ShutDown(broker) if isr.contains(&broker) => write,
            _ => SimDuration::ZERO,
        }
    }
}
