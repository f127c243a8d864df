//! Passes empty polls and periodic checks to the partitions of a task, but skips those in which they change no lag.
//!
//! Both read the source's end offset. In a quiet partition, such a *reading* soon differs from the last one only by its
//! time. So the task stores that time once, and a partition catches up when it is needed:
//!
//! - A partition whose empty polls change nothing is *parked* at its leader. Each poll of that leader counts for it.
//! - A partition whose checks change nothing is not [active](crate::clients::activity). Each check counts for it.

use std::collections::BTreeSet;

use super::{MirrorClients, MirrorTask};
use crate::clients::activity::{Activity, Visit};
use crate::engine::SimTime;
use crate::event::reader::{MirrorSample, Renewals};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};

/// The polls that one broker has answered.
#[derive(Clone, Copy, Debug, Default)]
struct LeaderPolls {
    /// When the broker read its logs for the latest one.
    read_at: SimTime,
    /// The number of partitions that are parked at the broker.
    parked: usize,
}

/// The times of a task's latest readings, and the partitions that must get the next ones.
#[derive(Clone, Debug)]
pub(super) struct Readings {
    pub activity: Activity,
    /// One for each broker.
    polls: Vec<LeaderPolls>,
    /// The indices of the partitions that are not parked.
    unparked: BTreeSet<usize>,
    checked_at: SimTime,
}

impl Readings {
    pub(super) fn new(
        sources: impl ExactSizeIterator<Item = PartitionIndex>,
        brokers: usize,
    ) -> Self {
        Readings {
            unparked: (0..sources.len()).collect(),
            activity: Activity::new(sources),
            polls: vec![LeaderPolls::default(); brokers],
            checked_at: SimTime::ZERO,
        }
    }
}

impl MirrorTask {
    /// Gives a partition its skipped polls, and passes the next ones to it. Call this before a step in the partition.
    pub(super) fn wake(&mut self, index: usize) {
        let readings = &mut self.readings;
        readings.activity.activate(index);

        let partition = &mut self.partitions[index];
        if let Some(leader) = partition.parked_at.take() {
            let polls = &mut readings.polls[leader.index()];
            partition.catch_up_on_polls(polls.read_at);
            polls.parked -= 1;
            readings.unparked.insert(index);
        }
    }

    pub(super) fn wake_all(&mut self) {
        (0..self.partitions.len()).for_each(|index| self.wake(index));
    }

    /// Handles the partitions that a leader's response has omitted. They have no new records, but their lags can change.
    pub(super) fn on_empty_polls(
        &mut self,
        leader: BrokerIndex,
        read_at: SimTime,
        clients: &mut MirrorClients<'_>,
    ) {
        // This poll does not count for these partitions, so they catch up before its time is stored.
        for index in clients.consumer.take_disturbed() {
            self.wake(index);
        }

        let readings = &mut self.readings;
        let polls = &mut readings.polls[leader.index()];
        polls.read_at = read_at;
        readings.unparked.retain(|&index| {
            if !clients.consumer.was_omitted(index, leader) {
                return true;
            }
            readings.activity.activate(index);
            let partition = &mut self.partitions[index];
            partition.on_empty_poll(read_at, clients);

            let parks = partition.repeats_polls();
            if parks {
                partition.parked_at = Some(leader);
                polls.parked += 1;
            }
            !parks
        });
    }

    /// Begins a check or a sample of the lags: finds the partitions that it must visit.
    pub(crate) fn select(&mut self, visit: Visit, clients: &MirrorClients<'_>) {
        let readings = &mut self.readings;
        let versions = &clients.cx.environment.log_versions;
        readings.activity.update(visit, versions, |index| {
            self.partitions[index].on_log_changed()
        });

        for &index in readings.activity.active() {
            let partition = &mut self.partitions[index];
            partition.catch_up_on_checks(readings.checked_at);
            if let Some(leader) = partition.parked_at {
                partition.catch_up_on_polls(readings.polls[leader.index()].read_at);
            }
        }
    }

    /// Computes the selected partitions' lags by the formula `flushed`, and frees the timestamps of copied records.
    pub(crate) fn refresh(&mut self, clients: &mut MirrorClients<'_>) {
        self.readings.checked_at = clients.cx.now;
        for &index in self.readings.activity.active() {
            self.partitions[index].refresh(clients);
        }
    }

    /// Passes the latest polls of the selected partitions to the formulas. This does not change the run.
    pub(crate) fn take_empty_polls(&mut self, clients: &mut MirrorClients<'_>) {
        for &index in self.readings.activity.active() {
            self.partitions[index].take_empty_poll(clients);
        }
    }

    /// Ends a check of the lags.
    pub(crate) fn end_check(&mut self) {
        let activity = &mut self.readings.activity;
        activity.retain(|index| !self.partitions[index].repeats_checks());
    }

    /// Returns the indices of a mirror's selected partitions, in ascending order. `tasks` are all tasks of the mirror.
    pub(crate) fn selected(tasks: &[Self]) -> Vec<usize> {
        let mut indices = Vec::new();
        for task in tasks {
            let active = task.readings.activity.active().iter();
            indices.extend(active.map(|index| index * tasks.len() + task.number as usize));
        }
        indices.sort_unstable();
        indices
    }

    /// Returns the times of the readings that the partitions of a mirror skip. `tasks` are all tasks of the mirror.
    pub(crate) fn renewals(tasks: &[Self]) -> Renewals {
        let polls = tasks.iter().flat_map(|task| &task.readings.polls);
        let of_parked = polls.filter(|polls| polls.parked > 0);
        Renewals::Mirror {
            oldest_poll: of_parked.map(|polls| polls.read_at).min(),
            check: tasks[0].readings.checked_at,
        }
    }

    /// Returns the state of a mirror's partition with this index. `tasks` are all tasks of the mirror.
    pub(crate) fn sample(tasks: &[Self], index: usize) -> MirrorSample<'_> {
        // The tasks got the partitions in turn. With 2 tasks, partition 5 is the third one of task 1.
        let task = &tasks[index % tasks.len()];
        let partition = &task.partitions[index / tasks.len()];
        MirrorSample {
            view: partition.view(),
            task: task.number,
            state: task.state(),
            is_renewed_by_polls: partition.parked_at.is_some(),
            is_renewed_by_checks: partition.checked_end.is_some(),
        }
    }
}
