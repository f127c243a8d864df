//! The formulas, the timing and the bound of the model of a mirror's lag.
//!
//! A formula needs the source's end offset and the last replicated offset (LRO). The end offset comes with each *poll*
//! for records, or from a separate periodic request, a *sample*. Time passes in *ticks*, which have no real unit.

use isrlab_protocol::formula::Formula;
use isrlab_protocol::mirror::MirrorFormula;

/// Maximum ticks from a poll's response to the next poll.
pub(super) const POLL_PERIOD: u8 = 1;
/// Maximum ticks that a response is in flight.
pub(super) const RESPONSE_TIME: u8 = 1;
/// Maximum ticks from one sample to the next.
pub(super) const SAMPLE_PERIOD: u8 = 2;
/// Ticks after which [`MirrorProfile::EndOffsetsExpiring`] forgets the LRO.
pub(super) const TIME_TO_LIVE: u8 = 2;
/// Ages stop growing here, above the bound of the property `fresh`. That keeps the state space finite.
pub(super) const AGE_MAX: u8 = 6;
/// The responses after the last copied record by which the lag must be 0. The first may have been in flight already.
pub(super) const RESPONSES_TO_SETTLE: u8 = 2;

/// A way to calculate the lag. LRO is the last replicated source offset.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MirrorProfile {
    /// A profile that never forgets the LRO.
    Plain(MirrorFormula),
    /// `end-offsets` with a time to live of the LRO.
    EndOffsetsExpiring,
}

impl MirrorProfile {
    /// All profiles, in the order of the results.
    pub const ALL: [Self; 6] = [
        Self::Plain(MirrorFormula::Proposed14112),
        Self::Plain(MirrorFormula::Corrected14112),
        Self::Plain(MirrorFormula::LastPolled),
        Self::Plain(MirrorFormula::EndOffsets),
        Self::EndOffsetsExpiring,
        Self::Plain(MirrorFormula::Flushed),
    ];

    pub(crate) fn formula(self) -> MirrorFormula {
        match self {
            Self::Plain(formula) => formula,
            Self::EndOffsetsExpiring => MirrorFormula::EndOffsets,
        }
    }

    /// Returns the name that `--profile` takes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain(formula) => formula.name(),
            Self::EndOffsetsExpiring => "end-offsets-expiring",
        }
    }

    /// Defines the profile in a few sentences.
    pub(super) fn about(self) -> String {
        if self.expires() {
            return format!("As end-offsets, but it forgets the LRO after {TIME_TO_LIVE} ticks.");
        }
        let formula = Formula::Mirror(self.formula());
        format!("{}. {}", formula.text(), formula.about())
    }

    /// Whether end offsets are sampled on a timer.
    pub(super) fn samples(self) -> bool {
        self.formula().is_sampled()
    }

    /// Whether the profile reads the offset that the task has flushed.
    pub(super) fn reads_flushes(self) -> bool {
        self.formula() == MirrorFormula::Flushed
    }

    /// Whether the profile forgets the LRO after [`TIME_TO_LIVE`].
    pub(super) fn expires(self) -> bool {
        self == Self::EndOffsetsExpiring
    }
}

/// The size of the model, and the faults that may happen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MirrorConstants {
    /// Records of the source log, gaps included.
    pub records: u32,
    /// Offsets that hold no record (transaction markers, compacted).
    pub gaps: u32,
    /// Restarts of the task after a crash.
    pub restarts: u32,
    /// Times the source topic is deleted and recreated.
    pub recreations: u32,
    /// Whether the producer's callbacks come in any order.
    pub any_order: bool,
    /// Whether time is counted in ticks. Otherwise a response may take any time.
    pub timed: bool,
}

impl MirrorConstants {
    /// Returns a bound without faults.
    pub const fn no_fault(records: u32) -> Self {
        Self {
            records,
            gaps: 0,
            restarts: 0,
            recreations: 0,
            any_order: false,
            timed: false,
        }
    }
}
