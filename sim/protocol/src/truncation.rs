//! Where a replica cuts its log when it starts to follow a new leader.
//!
//! Five generations of Kafka have answered that ([`FollowerTruncation`]). Here are the leader's answer
//! and what the follower makes of it, as pure functions of two logs. Who may ask whom, and under which
//! epoch, is fencing and belongs to the caller.
//!
//! Sources: KIP-101 (leader epochs in place of the high watermark), KIP-279 (a second question after
//! quick elections) and KIP-320 (fetches that carry an epoch).

use super::log::{History, NO_EPOCH, TermId};
use super::profile::FollowerTruncation;
use super::types::Offset;

/// An epoch of a log, and the offset after its last record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndOfEpoch {
    pub epoch: i32,
    pub end: Offset,
}

/// A log as the truncation rules see it.
pub trait EpochLog {
    /// The largest epoch up to `epoch` that the log has ([`NO_EPOCH`] if there is none), and where the
    /// next one starts: the log end if there is none.
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch;

    #[inline]
    fn latest_epoch(&self) -> i32 {
        self.end_of_epoch(i32::MAX).epoch
    }
}

/// A log of the simulator.
#[derive(Clone, Copy, Debug)]
pub struct LogView<'a> {
    pub history: &'a History,
    pub term: TermId,
    pub end: Offset,
}

impl EpochLog for LogView<'_> {
    #[inline]
    fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
        self.history.end_of_epoch(self.term, self.end, epoch)
    }
}

/// The leader's answer to "where does `epoch` end in your log?" (OffsetForLeaderEpoch).
///
/// `None` (unknown) if it knows no epoch that late. `current_epoch` is the one that it leads in, or
/// [`NO_EPOCH`] if it does not count before its first record.
#[inline]
pub fn offset_for_leader_epoch<L: EpochLog>(leader: &L, current_epoch: i32, epoch: i32) -> Option<EndOfEpoch> {
    let is_known = epoch != NO_EPOCH && (epoch <= current_epoch || epoch <= leader.latest_epoch());
    is_known.then(|| leader.end_of_epoch(epoch))
}

/// What a leader adds to its answer to a fetch at `offset` after a record of `epoch`, if the follower
/// has to truncate first (2.7).
#[inline]
pub fn divergence<L: EpochLog>(
    leader: &L,
    current_epoch: i32,
    (epoch, offset): (i32, Offset),
) -> Option<EndOfEpoch> {
    offset_for_leader_epoch(leader, current_epoch, epoch).filter(|known| known.epoch < epoch || known.end < offset)
}

/// What a follower does with an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TruncationStep {
    /// The new end of its log, if that is longer.
    pub to: Offset,
    /// The epoch that it has to ask for next; `None`: it is done.
    pub next_epoch: Option<i32>,
}

/// The follower's side of each generation. `high_watermark` is its own.
#[inline]
pub fn truncation_step<F: EpochLog>(
    rule: FollowerTruncation,
    follower: &F,
    high_watermark: Offset,
    answer: Option<EndOfEpoch>,
) -> TruncationStep {
    let done = |to| TruncationStep { to, next_epoch: None };
    match (rule, answer) {
        (FollowerTruncation::ToHighWatermark, _) | (_, None) => done(high_watermark),
        (FollowerTruncation::EpochEnd, Some(leader)) => done(leader.end),
        (_, Some(leader)) => {
            let own = follower.end_of_epoch(leader.epoch);
            if own.epoch == leader.epoch {
                done(own.end.min(leader.end))
            } else {
                TruncationStep { to: own.end, next_epoch: Some(own.epoch) }
            }
        }
    }
}

/// The offset that all questions and answers lead to while the leader's log stays as it is.
///
/// It can lie above the follower's end. The caller decides what that means; a log is never extended.
#[inline]
pub fn truncation_offset<F: EpochLog, L: EpochLog>(
    rule: FollowerTruncation,
    (follower, high_watermark): (&F, Offset),
    (leader, current_epoch): (&L, i32),
) -> Offset {
    let mut epoch = follower.latest_epoch();
    loop {
        let cut = truncation_step(rule, follower, high_watermark, offset_for_leader_epoch(leader, current_epoch, epoch));
        match cut.next_epoch {
            Some(NO_EPOCH) | None => return cut.to,
            Some(earlier) => epoch = earlier,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::FollowerTruncation::*;
    use super::*;

    /// The epochs of its records.
    struct Log(&'static [i32]);

    impl EpochLog for Log {
        fn end_of_epoch(&self, epoch: i32) -> EndOfEpoch {
            let end = self.0.iter().position(|&later| later > epoch).unwrap_or(self.0.len());
            EndOfEpoch { epoch: self.0[..end].last().copied().unwrap_or(NO_EPOCH), end: end as Offset }
        }
    }

    /// Where a follower with a high watermark of 1 truncates. The leader leads in epoch 9.
    fn to(rule: FollowerTruncation, follower: &'static [i32], leader: &'static [i32]) -> Offset {
        truncation_offset(rule, (&Log(follower), 1), (&Log(leader), 9))
    }

    #[test]
    fn each_generation_finds_another_offset_after_quick_elections() {
        let (follower, leader) = (&[0, 1, 3, 3, 3], &[0, 1, 2, 2, 4]);
        let found = [ToHighWatermark, EpochEnd, SharedEpochEnd, SharedEpochEndFenced, InFetch]
            .map(|rule| to(rule, follower, leader));
        assert_eq!(found, [1, 4, 2, 2, 2]);
    }

    #[test]
    fn what_the_leader_has_too_stays() {
        for rule in [EpochEnd, SharedEpochEnd] {
            assert!(to(rule, &[0, 1], &[0, 1, 1, 2]) >= 2);
            assert_eq!(to(rule, &[0, 1, 1], &[0, 1, 2]), 2);
            assert_eq!(to(rule, &[0, 1, 1], &[]), 0);
        }
    }

    #[test]
    fn an_epoch_that_the_leader_does_not_know_leads_to_the_high_watermark() {
        let leader = Log(&[0, 2]);
        assert_eq!(offset_for_leader_epoch(&leader, NO_EPOCH, 3), None);
        assert_eq!(offset_for_leader_epoch(&leader, 4, 3), Some(EndOfEpoch { epoch: 2, end: 2 }));
        assert_eq!(offset_for_leader_epoch(&leader, 4, NO_EPOCH), None);
        for rule in [EpochEnd, SharedEpochEnd] {
            assert_eq!(truncation_step(rule, &Log(&[0, 3]), 1, None), TruncationStep { to: 1, next_epoch: None });
        }
    }

    #[test]
    fn a_fetch_diverges_beyond_the_end_of_its_epoch() {
        let leader = Log(&[0, 0, 2]);
        let diverges = |epoch, offset| divergence(&leader, 4, (epoch, offset)).map(|known| known.end);
        assert_eq!([diverges(0, 1), diverges(0, 2), diverges(2, 3)], [None; 3]);
        assert_eq!([diverges(0, 3), diverges(1, 2), diverges(2, 4)], [Some(2), Some(2), Some(3)]);
    }
}
