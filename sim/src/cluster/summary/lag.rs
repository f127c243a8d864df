//! Statistics of the lags of mirrors and share groups.

use crate::protocol::mirror::LagRule;

/// The lags that one rule reported, over all samples and all mirrors or share groups. Lags are in
/// records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LagCounts {
    pub samples: u64,
    /// Samples in which the rule reported nothing.
    pub unknown: u64,
    /// The last reported lag; `None` if it was unknown.
    pub last: Option<i64>,
    pub min: Option<i64>,
    pub max: Option<i64>,
    /// The largest amount by which a report was too low, or 0.
    pub below_max: i64,
    /// The largest amount by which a report was too high, or 0.
    pub above_max: i64,
}

/// The lags of a run. All values are as of the last lag sample.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LagSummary {
    /// By rule, in the order of [`LagRule::ALL`].
    pub mirror: [LagCounts; LagRule::ALL.len()],
    /// The lags that the group coordinator reported for share groups.
    pub share: LagCounts,
    /// The counters of all share groups together.
    pub groups: ShareCounts,
    /// Scripted steps that were taken.
    pub script_steps: u64,
    /// Scripted steps that were skipped because they were impossible.
    pub script_steps_skipped: u64,
}

/// Counters of share groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ShareCounts {
    /// Records that its members have accepted or rejected.
    pub acknowledged: u64,
    /// Writes to the share coordinator that its leaders sent.
    pub writes: u64,
    /// Writes that were lost, or whose response was lost, because of a fault.
    pub writes_failed: u64,
    /// Writes that a fault delayed.
    pub writes_late: u64,
    /// Times the reported lag rose without new records or an altered offset.
    pub quiet_rises: u64,
    /// The largest such rise, in records.
    pub quiet_rise_max: i64,
}

impl ShareCounts {
    pub(crate) fn add(&mut self, other: &ShareCounts) {
        self.acknowledged += other.acknowledged;
        self.writes += other.writes;
        self.writes_failed += other.writes_failed;
        self.writes_late += other.writes_late;
        self.quiet_rises += other.quiet_rises;
        self.quiet_rise_max = self.quiet_rise_max.max(other.quiet_rise_max);
    }
}

impl LagCounts {
    pub(crate) fn record(&mut self, reported: Option<i64>, true_lag: i64) {
        self.samples += 1;
        self.last = reported;
        let Some(lag) = reported else {
            self.unknown += 1;
            return;
        };
        self.min = Some(self.min.map_or(lag, |min| min.min(lag)));
        self.max = Some(self.max.map_or(lag, |max| max.max(lag)));
        self.below_max = self.below_max.max(true_lag - lag);
        self.above_max = self.above_max.max(lag - true_lag);
    }
}
