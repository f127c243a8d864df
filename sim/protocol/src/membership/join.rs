//! The rules for joining the ISR.
//!
//! The leader applies its rule at each fetch of a follower outside the ISR. A member can be elected, so it must have
//! every committed record. A new leader's high watermark can be behind that of the previous leader. So from Kafka
//! 2.0.1 on, the follower must also reach the offset at which the leader's epoch began.

use crate::types::Offset;

/// The inputs of a [`JoinRule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct JoinView {
    /// The fetch offset: the follower's log end offset.
    pub offset: Offset,
    /// The high watermark before the read.
    pub high_watermark: Offset,
    /// The leader's log end offset when its epoch began.
    pub epoch_start_offset: Offset,
    /// Whether this fetch met the ISR profile's caught-up rule.
    pub caught_up: bool,
}

/// The condition for a fetch to add its replica to the ISR (`Partition.maybeExpandIsr`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum JoinRule {
    /// At or above the high watermark (Kafka up to 2.0.0).
    AtHighWatermark,
    /// When the fetch meets the caught-up rule: one test for joining and staying (the text of
    /// KAFKA-4485).
    CaughtUp,
    /// At or above the high watermark, and the start offset of the leader's epoch (KAFKA-7128,
    /// 2.0.1 and later).
    AtHighWatermarkAndEpochStart,
    /// At or above the start offset of the leader's epoch, without a check of the high watermark.
    /// No release has it; the defect `NoHighWatermarkCheck` selects it.
    AtEpochStart,
}

impl JoinRule {
    /// Whether the fetch in `view` lets its follower join the ISR.
    #[inline]
    pub(crate) fn admits(self, view: JoinView) -> bool {
        match self {
            JoinRule::AtHighWatermark => view.offset >= view.high_watermark,
            JoinRule::CaughtUp => view.caught_up,
            JoinRule::AtEpochStart => view.offset >= view.epoch_start_offset,
            JoinRule::AtHighWatermarkAndEpochStart => {
                view.offset >= view.high_watermark && view.offset >= view.epoch_start_offset
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIEW: JoinView = JoinView {
        offset: 5,
        high_watermark: 5,
        epoch_start_offset: 5,
        caught_up: false,
    };

    #[test]
    fn the_high_watermark_itself_is_enough() {
        assert!(JoinRule::AtHighWatermark.admits(VIEW));
        assert!(!JoinRule::AtHighWatermark.admits(JoinView { offset: 4, ..VIEW }));
        assert!(JoinRule::AtHighWatermark.admits(JoinView {
            epoch_start_offset: 9,
            ..VIEW
        }));
    }

    #[test]
    fn epoch_start_counts_from_2_0_1() {
        let rule = JoinRule::AtHighWatermarkAndEpochStart;
        assert!(rule.admits(VIEW));
        assert!(!rule.admits(JoinView {
            epoch_start_offset: 6,
            ..VIEW
        }));
        assert!(!rule.admits(JoinView {
            high_watermark: 6,
            ..VIEW
        }));
    }

    #[test]
    fn the_proposed_rule_asks_only_its_own_isr_profile() {
        assert!(!JoinRule::CaughtUp.admits(VIEW));
        assert!(JoinRule::CaughtUp.admits(JoinView {
            offset: 0,
            caught_up: true,
            ..VIEW
        }));
    }

    #[test]
    fn the_unsafe_variant_checks_only_the_epoch_start() {
        assert!(JoinRule::AtEpochStart.admits(JoinView {
            high_watermark: 6,
            ..VIEW
        }));
        assert!(!JoinRule::AtEpochStart.admits(JoinView {
            epoch_start_offset: 6,
            ..VIEW
        }));
    }
}
