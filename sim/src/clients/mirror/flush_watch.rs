//! Detects an offset flush that would have failed before Kafka 3.0.1 (KAFKA-12226).
//!
//! Those versions wait for all records in flight, and store nothing if the wait times out or the
//! task ends. Simulated flushes always succeed, so the output must say when that matters.

use super::FLUSH_TIMEOUT;
use super::partition::MirrorPartition;
use crate::engine::SimTime;

/// Follows one flush of a task at a time, until one fails. It does not change the run.
#[derive(Clone, Debug, Default)]
pub(super) struct FlushWatch {
    /// When the waiting flush fails, or has failed.
    deadline: Option<SimTime>,
    /// For each partition, the number of the first record that was sent after that flush began.
    awaited: Vec<u64>,
}

impl FlushWatch {
    pub(super) fn on_flush(&mut self, partitions: &[MirrorPartition], now: SimTime) {
        if self.deadline.is_none() {
            self.deadline = Some(now + FLUSH_TIMEOUT);
            self.awaited = partitions.iter().map(|it| it.in_flight().end).collect();
            self.on_acknowledged(partitions, now);
        }
    }

    pub(super) fn on_acknowledged(&mut self, partitions: &[MirrorPartition], now: SimTime) {
        let mut awaited = partitions.iter().zip(&self.awaited);
        if self.deadline > Some(now) && awaited.all(|(it, &end)| it.in_flight().start >= end) {
            self.deadline = None;
        }
    }

    pub(super) fn on_task_ended(&mut self, now: SimTime) {
        self.deadline = self.deadline.map(|it| it.min(now));
    }

    pub(super) fn has_failed(&self, now: SimTime) -> bool {
        self.deadline.is_some_and(|it| it <= now)
    }
}
