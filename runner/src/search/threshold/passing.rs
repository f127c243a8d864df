//! Looks for the value nearest to a threshold at which new seeds pass.
//!
//! Half of the seeds fail at a threshold, so it is no value to configure. The *walk* starts just beyond all values that
//! have failed, and moves away from the threshold after each failure. A *value* is an index, as in `locate`.

use std::collections::BTreeMap;

use super::{Answer, Direction, Tally};

/// The number of new seeds that must pass at one value.
pub const PASSING_SEEDS: u64 = 50;
/// The seeds run in batches of this size, so that a value that often fails takes few runs.
const BATCH: u64 = 10;
/// After a failure, the distance from the threshold grows by this factor.
const GROWTH: f64 = 1.15;

/// The search for a passing value.
pub(super) struct Walk<'a> {
    positions: &'a [f64],
    /// The side on which runs fail.
    direction: Direction,
    /// The position of the threshold.
    origin: f64,
    /// The value that is being tried; `None` after the end of the range has failed.
    value: Option<usize>,
    /// The number of seeds that have passed there.
    passed: u64,
}

impl<'a> Walk<'a> {
    /// Returns `None` unless the `answer` is a threshold.
    pub(super) fn start(
        answer: Answer,
        tried: &BTreeMap<usize, Tally>,
        positions: &'a [f64],
    ) -> Option<Self> {
        let Answer::Found {
            direction, value, ..
        } = answer
        else {
            return None;
        };

        let failed = tried.iter().filter(|(_, tally)| tally.met > 0);
        let mut failed = failed.map(|(&value, _)| value);
        let furthest = match direction {
            Direction::Rising => failed.next()?,
            Direction::Falling => failed.next_back()?,
        };
        let mut walk = Walk {
            positions,
            direction,
            origin: positions[value],
            value: None,
            passed: 0,
        };
        walk.move_beyond(furthest, 1.0);
        Some(walk)
    }

    /// Moves at least one value past `failed`, and to `growth` times its distance from the threshold.
    fn move_beyond(&mut self, failed: usize, growth: f64) {
        let target = self.origin + growth * (self.positions[failed] - self.origin);
        let at_target = self.positions.partition_point(|&other| other < target);
        let last = self.positions.len() - 1;
        self.passed = 0;
        self.value = match self.direction {
            Direction::Rising => (failed > 0).then(|| at_target.min(failed - 1)),
            Direction::Falling => (failed < last).then(|| at_target.clamp(failed + 1, last)),
        };
    }

    /// Returns the value of each run in the next batch; none at the end.
    pub(super) fn next_batch(&self) -> Vec<usize> {
        match self.value {
            Some(value) if self.passed < PASSING_SEEDS => vec![value; BATCH as usize],
            _ => Vec::new(),
        }
    }

    /// Adds the result of a batch.
    pub(super) fn add(&mut self, has_passed: bool) {
        match self.value {
            Some(value) if !has_passed => self.move_beyond(value, GROWTH),
            _ => self.passed += BATCH,
        }
    }

    /// At the end, returns the value that has passed.
    pub(super) fn value(&self) -> Option<usize> {
        self.value
    }
}
