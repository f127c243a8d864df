//! The rule and the bound of a check.

use isrlab_sim::protocol::mirror::LagRule;

use crate::parameter::{ParameterError, in_range};

/// A rule, with what matters to its model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MirrorRule {
    /// A rule that never forgets the LRO.
    Plain(LagRule),
    /// `end-offsets` with a time to live of the LRO.
    EndOffsetsExpiring,
}

impl MirrorRule {
    pub const ALL: [Self; 5] = [
        Self::Plain(LagRule::Jira),
        Self::Plain(LagRule::JiraCorrected),
        Self::Plain(LagRule::LastPolled),
        Self::Plain(LagRule::EndOffsets),
        Self::EndOffsetsExpiring,
    ];

    /// Ticks after which [`MirrorRule::EndOffsetsExpiring`] forgets the LRO.
    pub const TIME_TO_LIVE: u8 = 2;

    pub fn lag_rule(self) -> LagRule {
        match self {
            Self::Plain(rule) => rule,
            Self::EndOffsetsExpiring => LagRule::EndOffsets,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Plain(rule) => rule.name(),
            Self::EndOffsetsExpiring => "end-offsets-expiring",
        }
    }

    /// Whether end offsets are sampled on a timer.
    pub fn samples(self) -> bool {
        self.lag_rule() == LagRule::EndOffsets
    }

    /// Whether the LRO's age matters.
    pub fn expires(self) -> bool {
        self == Self::EndOffsetsExpiring
    }

    /// The greatest age in ticks of the end offset that a report goes by, where there is one: a
    /// poll's answer is read at the source, is under way, is used until the next one is there,
    /// which is asked for after a poll period and under way as long; a sample's period runs from
    /// sample to sample. `last-polled` goes by what it polled last, however long ago.
    pub fn staleness_bound(self) -> Option<u8> {
        match self.lag_rule() {
            LagRule::Jira | LagRule::JiraCorrected => {
                Some(MirrorConstants::POLL_PERIOD + 2 * MirrorConstants::ANSWER_TIME)
            }
            LagRule::EndOffsets => Some(MirrorConstants::SAMPLE_PERIOD + MirrorConstants::ANSWER_TIME),
            LagRule::LastPolled => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MirrorConstants {
    /// Offsets of the source log, 1 to 4.
    pub offsets: u32,
    /// Offsets that hold no record (transaction markers, compacted), 0 to 2.
    pub gaps: u32,
    /// Restarts of the task, 0 to 2.
    pub restarts: u32,
    /// Times the source topic is deleted and made again, 0 or 1.
    pub recreations: u32,
    /// Whether the producer's callbacks come in any order.
    pub any_order: bool,
}

impl MirrorConstants {
    /// Most ticks from the answer of a poll to the next poll.
    pub const POLL_PERIOD: u8 = 1;
    /// Most ticks that an answer is under way.
    pub const ANSWER_TIME: u8 = 1;
    /// Most ticks from one sample to the next.
    pub const SAMPLE_PERIOD: u8 = 2;
    /// Ages are counted up to here.
    pub const AGE_MAX: u8 = 6;

    /// Nothing but records and one restart.
    pub const fn plain(offsets: u32) -> Self {
        Self { offsets, gaps: 0, restarts: 0, recreations: 0, any_order: false }
    }

    pub(super) fn validate(self) -> Result<(), ParameterError> {
        in_range("offsets", self.offsets, 1..=4)?;
        in_range("gaps", self.gaps, 0..=2)?;
        in_range("restarts", self.restarts, 0..=2)?;
        in_range("recreations", self.recreations, 0..=1)
    }
}
