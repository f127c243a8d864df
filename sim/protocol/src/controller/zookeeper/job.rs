//! The controller's thread. It needs time for each partition, and does one job after another.

use std::ops::Range;

use super::ZooKeeperController;
use crate::TimeMs;
use crate::controller::kraft::label;
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::time::SimDuration;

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
    /// The label of its records.
    reason: &'static str,
    partitions: Range<u32>,
    /// `None` until it has begun.
    due_ms: Option<TimeMs>,
}

impl ZooKeeperController {
    /// Queues a task for all partitions, and does it now if that takes no time.
    pub(super) fn begin(&mut self, task: Task, reason: &'static str, now_ms: TimeMs) {
        let count = self.partitions.len() as u32;
        let size = match task {
            Task::ShutDown(_) | Task::Prefer(_) if !self.rules.batches_writes => 1,
            _ => count.max(1),
        };
        self.jobs.extend((0..count / size).map(|index| Job {
            task,
            reason,
            partitions: index * size..(index + 1) * size,
            due_ms: None,
        }));
        self.work(now_ms);
    }

    /// Completes the jobs that are due. Returns when the next one is; `None` if none is left.
    pub(super) fn work(&mut self, now_ms: TimeMs) -> Option<TimeMs> {
        while let Some(mut job) = self.jobs.pop_front() {
            let (task, partitions) = (job.task, job.partitions.clone().map(PartitionIndex));
            let due_ms = *job.due_ms.get_or_insert_with(|| {
                let time: SimDuration = partitions.clone().map(|it| self.cost(task, it)).sum();
                now_ms + TimeMs::from(time).max(TimeMs((!time.is_zero()).into()))
            });
            if now_ms < due_ms {
                self.jobs.push_front(job);
                return Some(due_ms);
            }
            for partition in partitions {
                match task {
                    Task::Remove(broker) => self.leave_isr(partition, broker),
                    Task::ShutDown(broker) => self.move_away(partition, broker),
                    _ if !self.elects(task, partition) => {}
                    Task::Resign(broker) => self.move_away(partition, broker),
                    Task::Prefer(broker) => _ = self.prefer_leader(partition, broker),
                    Task::Elect { .. } => {
                        self.elect(partition, self.partitions[partition].allows_unclean);
                    }
                }
            }
            label(&mut self.records, job.reason);
        }
        None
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
                (partition.cached_isr.as_ref()).is_none_or(|isr| isr.contains(&broker))
                    && partition.state.replicas.first() == Some(&broker)
                    && partition.state.leader != Some(broker)
            }
        }
    }

    fn cost(&self, task: Task, partition: PartitionIndex) -> SimDuration {
        let write = self.settings.partition_time;
        let isr = &self.partitions[partition].state.isr;
        match (self.elects(task, partition), task) {
            (true, _) => self.rules.election_time(write, self.partitions.len()),
            (_, Task::Remove(broker) | Task::ShutDown(broker)) if isr.contains(&broker) => write,
            _ => SimDuration::ZERO,
        }
    }
}
