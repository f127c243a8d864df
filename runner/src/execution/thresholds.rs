//! The results of `sweep --find`, which [`FindThresholds`](crate::threshold::FindThresholds) computes.

use std::collections::BTreeMap;

use crate::Seeds;

/// The result of one search.
#[derive(Clone, Debug, Default)]
pub struct Threshold {
    /// The cell with its profile and varied values, and with the first value of the searched key.
    pub cell: usize,
    /// `None` if an interrupt has ended the search.
    pub answer: Option<Answer>,
    /// The runs at each value of the searched key, by its index.
    pub tried: BTreeMap<usize, Tally>,
    /// For [`Answer::Several`]: the index of a value near each change of the majority.
    pub changes: Vec<usize>,
    /// The runs that neither proved nor refuted the condition. They count as not meeting it.
    pub undecided: u32,
    /// Without `--where`: the index of the nearest value at which new seeds passed, and those seeds.
    pub passing: Option<(usize, Seeds)>,
}

impl Threshold {
    /// Returns the number of its finished runs.
    pub fn runs(&self) -> u32 {
        self.tried.values().map(|tally| tally.runs).sum()
    }

    pub(crate) fn is_mostly_undecided(&self) -> bool {
        2 * self.undecided > self.runs()
    }
}

/// The runs at one value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of runs, each with another seed.
    pub runs: u32,
    /// The number of these that met the condition.
    pub met: u32,
}

impl Tally {
    /// Returns the number of runs with this outcome.
    pub(crate) fn with(self, is_met: bool) -> u32 {
        if is_met {
            self.met
        } else {
            self.runs - self.met
        }
    }
}

/// What the runs say about the threshold. Its numbers are indexes into the values of the searched key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The range has one threshold.
    Found {
        /// The side on which most seeds meet the condition.
        direction: Direction,
        /// The value next to the threshold on that side.
        value: usize,
        /// The lower end of the 95 % interval.
        low: usize,
        /// The upper end of the 95 % interval.
        high: usize,
    },
    /// Fewer than half of the seeds meet the condition at every value.
    Never,
    /// More than half of the seeds meet it at every value.
    Always,
    /// The share of the seeds crosses one half more than once.
    Several,
    /// The runs do not show whether the range has exactly one threshold.
    Unclear,
}

/// The side of the threshold on which most seeds meet the condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Higher values meet it.
    Rising,
    /// Lower values meet it.
    Falling,
}
