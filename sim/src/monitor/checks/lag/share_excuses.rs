//! The situations in which Kafka does not keep a guarantee of a share partition's lag.
//!
//! The group coordinator computes a lag in two steps. It reads the *summary* of the group's persisted progress,
//! and then the log's end offset. An *excuse* names an event after which these inputs can mislead it. For example,
//! a *rewind* (an offset reset that raises the backlog) between the two steps makes the lag too low.
//!
//! `share.rs` calls [`Excuses::of`] for each check. A failure with an excuse is "not promised", and no violation.
//!
//! To see how a failed write, a deletion or a rewind breaks a guarantee, run the model: `isrlab check share-lag`.
//! The two excuses of [`Excuses::low_end_offset`] occur only in simulated runs, because the model's log never shrinks,
//! and its resets stay within that log.

use super::excuse::Excuse;
use crate::event::reader::{SharePartitionEvent, ShareView};
use isrlab_protocol::Offset;
use isrlab_protocol::properties::Property::{self, *};

/// The time from one offset reset to the next. A reset replaces the whole persisted state, and
/// fences the writes in flight. So nothing from an earlier epoch can excuse a lag.
#[derive(Clone, Copy, Debug, Default)]
struct StateEpoch {
    /// The offset that the reset set.
    first_offset: Offset,
    /// Whether the reset raised the backlog.
    is_rewind: bool,
    has_failed_write: bool,
}

/// The facts about a run that decide which guarantees its latest lag must keep.
#[derive(Clone, Debug)]
pub(super) struct Excuses {
    /// The highest high watermark and log start offset so far.
    end_max: Offset,
    log_start_max: Offset,
    /// All epochs so far, of which the last is the current one. The next three fields are indices into it.
    epochs: Vec<StateEpoch>,
    /// The epoch in which the group coordinator last read the summary.
    summary_epoch: usize,
    /// The epoch of the summary behind the latest known lag.
    lag_epoch: usize,
    /// The epoch of the summary behind the known lag before that one.
    previous_lag_epoch: usize,
    /// The end offset that the latest lag used.
    lag_end_offset: Offset,
    /// Whether the latest lag used the start offset of a deleted record.
    is_start_deleted: bool,
}

impl Excuses {
    pub(super) fn new() -> Self {
        Excuses {
            end_max: 0,
            log_start_max: 0,
            epochs: vec![StateEpoch::default()],
            summary_epoch: 0,
            lag_epoch: 0,
            previous_lag_epoch: 0,
            lag_end_offset: 0,
            is_start_deleted: false,
        }
    }

    /// Notes the facts of an event. `committed` is the highest high watermark of any leader.
    pub(super) fn on_event(
        &mut self,
        event: &SharePartitionEvent,
        state: ShareView<'_>,
        committed: Offset,
    ) {
        let leader = state.leader;
        let end = state.high_watermark;
        let current = self.epochs.len() - 1;
        self.end_max = self.end_max.max(committed).max(end);
        self.log_start_max = self.log_start_max.max(state.log_start);

        match *event {
            SharePartitionEvent::Altered(offset) => {
                // The leader still has the old state. With start offset 5 and 2 completed records above it, the
                // backlog is `end - 7`. The reset makes it `end - offset`, which is more for an offset below 7.
                let completed = leader.start_offset() + leader.delivery_complete_count();
                self.epochs.push(StateEpoch {
                    first_offset: offset,
                    is_rewind: offset < completed,
                    has_failed_write: false,
                });
            }
            SharePartitionEvent::WriteSent { will_fail } => {
                self.epochs[current].has_failed_write |= will_fail;
            }
            SharePartitionEvent::SummaryRead => self.summary_epoch = current,
            SharePartitionEvent::Described { summary, lag, .. } => {
                if lag.is_some() {
                    self.previous_lag_epoch = self.lag_epoch;
                    self.lag_epoch = self.summary_epoch;
                }
                self.lag_end_offset = end;
                self.is_start_deleted = summary.start_offset < self.log_start_max;
            }
            _ => {}
        }
    }

    /// Counts the resets that raised the backlog before the summary was last read.
    pub(super) fn rewinds(&self) -> u64 {
        self.epochs[..=self.summary_epoch]
            .iter()
            .filter(|epoch| epoch.is_rewind)
            .count() as u64
    }

    /// Returns why the latest lag need not have a property; `None` if it must.
    pub(super) fn of(&self, property: Property) -> Option<Excuse> {
        let low_end = self.low_end_offset();
        let deleted = self.is_start_deleted.then_some(Excuse::DeletedRecords);
        let epochs_since_summary = &self.epochs[self.summary_epoch..];
        let wrong_summary = excuse_within(epochs_since_summary);

        // The lag is the end offset minus the progress in the summary.
        match property {
            // Even an outdated summary shows no progress beyond the log, unless the end offset is too low.
            NeverNegative => low_end,
            // A wrong summary can show more progress than the leader has.
            NeverUnderstated => low_end.or(wrong_summary),
            // Deleted records leave the backlog, but the lag still counts them. That only makes it too high.
            Exact | ReachesZero => low_end.or(wrong_summary).or(deleted),
            // The new records explain any difference between the two end offsets, so only the summaries matter.
            Monotone => {
                let epochs_between_lags =
                    &self.epochs[self.previous_lag_epoch..=self.summary_epoch];
                excuse_within(epochs_between_lags)
            }
            _ => None,
        }
    }

    /// Returns an excuse if the latest lag's end offset is below an offset that the group may have reached.
    fn low_end_offset(&self) -> Option<Excuse> {
        if self.lag_end_offset < self.end_max.max(self.log_start_max) {
            // A new leader can have a lower high watermark.
            Some(Excuse::LowHighWatermark)
        } else if self.lag_end_offset < self.epochs[self.summary_epoch].first_offset {
            Some(Excuse::ResetBeyondEnd)
        } else {
            None
        }
    }
}

/// Returns the excuse for comparing a value from the first of `epochs` with one from the last.
fn excuse_within(epochs: &[StateEpoch]) -> Option<Excuse> {
    // The reset that began the first epoch came before both values, so it does not count.
    if epochs[1..].iter().any(|epoch| epoch.is_rewind) {
        Some(Excuse::OffsetReset)
    } else if epochs.iter().any(|epoch| epoch.has_failed_write) {
        Some(Excuse::FailedWrite)
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
