//! Log truncation by a replica that starts to follow a new leader.
//!
//! Kafka has had five rules for it ([`FollowerTruncation`]). This module has the leader's response
//! and the follower's reaction, as pure functions of two logs. The caller does the fencing.
//!
//! For example, the records of two logs have these leader epochs:
//!
//! ```text
//! offset    0 1 2 3 4
//! follower  0 1 3 3 3
//! leader    0 1 2 2 4
//! ```
//!
//! The follower asks where epoch 3 ends, and the leader answers "epoch 2, at offset 4". With KIP-101 alone, the
//! follower truncates to 4, and keeps two wrong records. With KIP-279 it notices that it has no epoch 2. It asks again
//! for epoch 1, and truncates to 2.
//!
//! Sources: KIP-101 (leader epochs instead of the high watermark), KIP-279 (a second request after
//! quick elections) and KIP-320 (leader epochs in fetches).

use super::log::{EndOfEpoch, History, NO_EPOCH, StintId};
use super::profile::FollowerTruncation;
use super::types::Offset;

/// The leader epoch cache of a log.
pub trait EpochLog {
    /// Returns the log's largest epoch up to `epoch`, or [`NO_EPOCH`], and the start of the next
    /// one. The last epoch ends at the log end offset.
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch;

    /// Returns the log's largest epoch, or [`NO_EPOCH`] if it has none.
    #[inline]
    fn latest_epoch(&self) -> i32 {
        // No epoch is above this bound, so the lookup finds the last one.
        self.end_of_epoch(i32::MAX).epoch
    }
}

/// A log in a [`History`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogView<'a> {
    pub history: &'a History,
    /// Identifies the log: the stint (one leader's appends in one epoch) that it ends in.
    pub stint: StintId,
    /// The log end offset.
    pub end: Offset,
}

impl EpochLog for LogView<'_> {
    #[inline]
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        self.history.end_of_epoch(self.stint, self.end, epoch)
    }
}

/// Returns the end of `epoch` in the leader's log (OffsetForLeaderEpoch, KIP-101), or `None` if the
/// epoch is newer than any that the leader has.
///
/// `current_epoch` is the leader's epoch, or [`NO_EPOCH`] if an epoch only counts from its first
/// record.
#[inline]
pub(crate) fn offset_for_leader_epoch<L: EpochLog>(
    leader: &L,
    current_epoch: i32,
    epoch: i32,
) -> Option<EndOfEpoch> {
    let is_known = epoch != NO_EPOCH && (epoch <= current_epoch || epoch <= leader.latest_epoch());
    is_known.then(|| leader.end_of_epoch(epoch))
}

/// Returns the diverging epoch for a fetch at `offset`, or `None` if the follower need not truncate
/// (`Partition.readRecords`, Kafka 2.7 and later).
///
/// The logs diverge if the leader lacks the epoch of the follower's last record, or if that epoch ends before `offset`.
#[inline]
pub fn divergence<L: EpochLog>(
    leader: &L,
    current_epoch: i32,
    last_fetched_epoch: i32,
    offset: Offset,
) -> Option<EndOfEpoch> {
    offset_for_leader_epoch(leader, current_epoch, last_fetched_epoch)
        .filter(|epoch_end| epoch_end.epoch < last_fetched_epoch || epoch_end.end < offset)
}

/// A follower's reaction to an OffsetForLeaderEpoch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TruncationStep {
    /// The offset to truncate to. It can be above the log end offset.
    pub to: Offset,
    /// The epoch to request next; `None` if truncation is complete.
    pub next_epoch: Option<i32>,
}

impl TruncationStep {
    /// Returns a step after which no further request is needed.
    pub(crate) fn last(to: Offset) -> Self {
        TruncationStep {
            to,
            next_epoch: None,
        }
    }
}

/// Decides where a follower truncates (`AbstractFetcherThread.getOffsetTruncationState`).
/// `high_watermark` is the follower's.
#[inline]
pub(crate) fn truncation_step<F: EpochLog>(
    rule: FollowerTruncation,
    follower: &F,
    high_watermark: Offset,
    response: Option<EndOfEpoch>,
) -> TruncationStep {
    match (rule, response) {
        (FollowerTruncation::ToHighWatermark, _) | (_, None) => {
            TruncationStep::last(high_watermark)
        }
        (FollowerTruncation::EpochEnd, Some(leader)) => TruncationStep::last(leader.end),
        (_, Some(leader)) => {
            let local = follower.end_of_epoch(leader.epoch);
            if local.epoch == leader.epoch {
                TruncationStep::last(local.end.min(leader.end))
            } else {
                // The two logs share no epoch after the follower's `local.epoch`, so it asks about that one.
                TruncationStep {
                    to: local.end,
                    next_epoch: Some(local.epoch),
                }
            }
        }
    }
}

/// Returns the final truncation offset after all requests, if the leader's log does not change.
///
/// It can be above the follower's log end offset. The caller must handle that.
#[inline]
pub fn truncation_offset<F: EpochLog, L: EpochLog>(
    rule: FollowerTruncation,
    follower: &F,
    high_watermark: Offset,
    leader: &L,
    current_epoch: i32,
) -> Offset {
    let mut epoch = follower.latest_epoch();
    loop {
        let response = offset_for_leader_epoch(leader, current_epoch, epoch);
        let step = truncation_step(rule, follower, high_watermark, response);
        match step.next_epoch {
            // With `NO_EPOCH`, the follower has no earlier epoch to ask about.
            Some(NO_EPOCH) | None => return step.to,
            Some(earlier) => epoch = earlier,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::FollowerTruncation::*;
    use super::*;

    /// A log that is given by the epoch of each record.
    struct Log(&'static [i32]);

    impl EpochLog for Log {
        fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
            let Log(epochs) = *self;
            let end = epochs
                .iter()
                .position(|&later| later > epoch)
                .unwrap_or(epochs.len());
            EndOfEpoch {
                epoch: epochs[..end].last().copied().unwrap_or(NO_EPOCH),
                end: end as Offset,
            }
        }
    }

    /// Where a follower with a high watermark of 1 truncates. The leader leads in epoch 9.
    fn truncates_to(
        rule: FollowerTruncation,
        follower: &'static [i32],
        leader: &'static [i32],
    ) -> Offset {
        truncation_offset(rule, &Log(follower), 1, &Log(leader), 9)
    }

    #[test]
    fn each_generation_finds_another_offset_after_quick_elections() {
        let follower = &[0, 1, 3, 3, 3];
        let leader = &[0, 1, 2, 2, 4];
        let offsets = [
            ToHighWatermark,
            EpochEnd,
            SharedEpochEnd,
            SharedEpochEndFenced,
            InFetch,
        ]
        .map(|rule| truncates_to(rule, follower, leader));
        assert_eq!(offsets, [1, 4, 2, 2, 2]);
    }

    #[test]
    fn the_common_prefix_is_kept() {
        for rule in [EpochEnd, SharedEpochEnd] {
            assert!(truncates_to(rule, &[0, 1], &[0, 1, 1, 2]) >= 2);
            assert_eq!(truncates_to(rule, &[0, 1, 1], &[0, 1, 2]), 2);
            assert_eq!(truncates_to(rule, &[0, 1, 1], &[]), 0);
        }
    }

    #[test]
    fn an_epoch_that_the_leader_does_not_know_leads_to_the_high_watermark() {
        let leader = Log(&[0, 2]);
        assert_eq!(offset_for_leader_epoch(&leader, NO_EPOCH, 3), None);
        assert_eq!(
            offset_for_leader_epoch(&leader, 4, 3),
            Some(EndOfEpoch { epoch: 2, end: 2 })
        );
        assert_eq!(offset_for_leader_epoch(&leader, 4, NO_EPOCH), None);
        for rule in [EpochEnd, SharedEpochEnd] {
            assert_eq!(
                truncation_step(rule, &Log(&[0, 3]), 1, None),
                TruncationStep {
                    to: 1,
                    next_epoch: None
                }
            );
        }
    }

    #[test]
    fn a_fetch_diverges_beyond_the_end_of_its_epoch() {
        let leader = Log(&[0, 0, 2]);
        let diverges =
            |epoch, offset| divergence(&leader, 4, epoch, offset).map(|epoch_end| epoch_end.end);
        assert_eq!([diverges(0, 1), diverges(0, 2), diverges(2, 3)], [None; 3]);
        assert_eq!(
            [diverges(0, 3), diverges(1, 2), diverges(2, 4)],
            [Some(2), Some(2), Some(3)]
        );
    }
}
