//! The limits on the size of a plan, and the order in which its cells are checked.

use std::collections::BTreeSet;

use itertools::Itertools;

use super::{Mode, Plan, Seeds};
use crate::RunError;

/// The most runs of a plan.
pub(crate) const RUNS_MAX: usize = 1_000_000_000;
/// The most cells of a sweep. The result of each stays in memory.
const CELLS_MAX: usize = 1_000_000;
/// The most cells of `isrlab worst`. Each has up to thousands of cases, which stay in memory.
const WORST_CELLS_MAX: usize = 1_000;

/// Up to this many cells are checked in order. That takes a fraction of a second.
const ORDERED_CELLS_MAX: usize = 2_000;
/// The most values of one key that a sample of a larger grid has. Only a range has more.
const SAMPLED_VALUES_MAX: usize = 100;

impl Plan {
    /// Refuses a plan with too many cells, with no runs or too many, or whose last seed overflows.
    pub(super) fn check_size(&self) -> Result<(), RunError> {
        let refuse = |message: String| Err(RunError::refused(message));
        let profiles = self.profiles.len();

        // `--find` runs only a few values of its key, and has a limit of its own.
        let cells_max = match self.mode {
            Mode::Find(_) => usize::MAX,
            Mode::Worst(_) => WORST_CELLS_MAX,
            _ => CELLS_MAX,
        };
        if self.cells() > cells_max {
            let factors = self.axes.iter().map(|axis| {
                let count = axis.values().len();
                format!("{count} values of {}", axis.key())
            });
            let profiles = (profiles > 1).then(|| format!("{profiles} profiles"));
            return refuse(format!(
                "--vary: {} are too many combinations\n  \
                 accepted: at most {cells_max}; use fewer values, or `isrlab sweep --find` to locate a threshold",
                factors.chain(profiles).join(" × ")
            ));
        }

        let runs = self.runs();
        let Seeds { first, count } = self.seeds;
        if !(1..=RUNS_MAX).contains(&runs) {
            return refuse(format!(
                "--seeds: {} points × {profiles} profiles × {count} seeds are {runs} runs\n  \
                 accepted: 1 to {RUNS_MAX} runs",
                self.points(),
            ));
        }

        if first.checked_add(count.saturating_sub(1)).is_none() {
            return refuse(format!(
                "--seed {first} with --seeds {count}: the last seed would be above {}; use a smaller first seed",
                u64::MAX
            ));
        }
        Ok(())
    }

    /// Returns all cells. A large grid starts with a sample, so that most mistakes are found quickly.
    ///
    /// A mistyped value is invalid with any other, so the sample has the values of each key. Two keys usually contradict
    /// each other at their extremes, so it also has each pair of first and last values.
    pub(super) fn cells_to_check(&self) -> Vec<usize> {
        if self.cells() <= ORDERED_CELLS_MAX {
            return (0..self.cells()).collect();
        }

        // The number of a point is the sum of one term for each key. The first value of a key has the term 0.
        let mut points = vec![0, self.points() - 1];
        let mut last_terms = Vec::new();
        let mut stride = 1;
        for axis in self.axes.iter().rev() {
            let count = axis.values().len();
            let values = (0..count).step_by(count.div_ceil(SAMPLED_VALUES_MAX));
            points.extend(values.map(|value| value * stride));

            let last = (count - 1) * stride;
            points.push(last);
            points.extend(last_terms.iter().map(|other| other + last));
            last_terms.push(last);
            stride *= count;
        }

        let sample: BTreeSet<_> = points.into_iter().collect();
        let others = (0..self.points()).filter(|point| !sample.contains(point));
        let profiles = self.profiles.len();
        let points = sample.iter().copied().chain(others);
        points
            .flat_map(|point| point * profiles..(point + 1) * profiles)
            .collect()
    }
}
