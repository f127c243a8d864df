//! The question of `sweep --find`: the key whose threshold is wanted, and the condition that flips there.

use std::sync::Arc;

use isrlab_scenarios::{Axis, LoadError, RunCondition, SearchedRange};

use super::{Mode, Plan};
use crate::RunError;

/// The most thresholds of one command. Each takes about a hundred runs, and stays in memory.
const THRESHOLDS_MAX: usize = 1_000;
/// No search for one threshold needs more seeds.
const SEEDS_MAX: u64 = 100_000;

/// The threshold that a sweep looks for. Its key is the last of the plan's axes.
#[derive(Debug)]
pub struct Find {
    /// The values that the search can try.
    pub range: SearchedRange,
    /// The condition of `--where`; `None` if the condition is that a run fails.
    pub condition: Option<RunCondition>,
}

impl Plan {
    /// Turns a sweep into a search for the threshold in `range`, `KEY=LOW..HIGH`, for each of its combinations.
    ///
    /// The range replaces the values that the scenario's `[sweep]` table has for the key.
    ///
    /// # Errors
    /// If the range is invalid, the key is also varied, or there are too many combinations.
    pub fn with_find(
        mut self,
        range: &str,
        condition: Option<RunCondition>,
    ) -> Result<Self, RunError> {
        let key = range.split('=').next().unwrap_or(range).trim();
        if key == "seed" {
            return Err(RunError::refused(
                "--find seed: the search chooses the seeds; name a setting",
            ));
        }
        let is_from_table = |axis: &Axis| {
            let table = self.scenario.sweep();
            table.is_some_and(|table| table.axes.contains(axis))
        };
        if let Some(index) = self.axes.iter().position(|axis| axis.key() == key) {
            if !is_from_table(&self.axes[index]) {
                return Err(RunError::refused(format!(
                    "{key} is in both --find and --vary; the search chooses its values, so vary another key"
                )));
            }
            self.axes.remove(index);
        }

        let accepts = |axis: &Axis| {
            // The limits of a key can depend on the varied values.
            [0, self.cells() - 1].into_iter().all(|cell| {
                let mut point = self.point(cell);
                point.push((axis, 0));
                self.scenario.at(&point).is_ok()
            })
        };
        let range = SearchedRange::parse(range, accepts).map_err(|reason| {
            let accepted = SearchedRange::ACCEPTED;
            RunError::refused(format!("--find {range}: {reason}\n  accepted: {accepted}"))
        })?;

        if self.cells() > THRESHOLDS_MAX {
            return Err(RunError::refused(format!(
                "--find: {} points × {} profiles are too many thresholds; the maximum is {THRESHOLDS_MAX}",
                self.points(),
                self.profiles.len()
            )));
        }
        if self.seeds.first.checked_add(SEEDS_MAX).is_none() {
            return Err(RunError::refused(format!(
                "--find needs many seeds after the first; use a seed up to {}",
                u64::MAX - SEEDS_MAX
            )));
        }

        self.axes.push(range.axis.clone());
        self.seeds.count = 1;
        self.mode = Mode::Find(Arc::new(Find { range, condition }));
        Ok(self)
    }

    /// Returns the argument of `--find`.
    pub(crate) fn searched_range(&self) -> Option<&str> {
        Some(self.find()?.range.axis.source_text())
    }

    /// Returns the condition of `--where`.
    pub(crate) fn condition(&self) -> Option<&RunCondition> {
        self.find()?.condition.as_ref()
    }

    /// Returns the axes without the key of `--find`.
    pub fn varied_axes(&self) -> &[Axis] {
        &self.axes[..self.axes.len() - usize::from(self.find().is_some())]
    }

    /// Returns the cell that differs from `cell` only in its last key, which has the value with this index.
    pub(crate) fn cell_with_value(&self, cell: usize, value: usize) -> usize {
        let profiles = self.profiles.len();
        let values = self.axes.last().map_or(1, |axis| axis.values().len());
        (cell / profiles / values * values + value) * profiles + cell % profiles
    }

    /// Returns the cells in which the last key has its first value. A search has one for each threshold.
    pub fn first_cells(&self) -> impl Iterator<Item = usize> {
        let profiles = self.profiles.len();
        let values = self.axes.last().map_or(1, |axis| axis.values().len());
        let starts = (0..self.cells()).step_by(values * profiles);
        starts.flat_map(move |start| start..start + profiles)
    }

    /// Returns the cells that are checked before the runs. A search checks only the ends of its range.
    pub(super) fn ends_of_range(&self, find: &Find) -> Vec<usize> {
        let last = find.range.axis.values().len() - 1;
        self.first_cells()
            .flat_map(|cell| [cell, self.cell_with_value(cell, last)])
            .collect()
    }

    /// Names `--find` as the source of a mistake in its key. The loader knows only `--vary`.
    pub(super) fn in_its_option(&self, error: LoadError) -> LoadError {
        let line = error.snippet.as_ref().map_or("", |snippet| &snippet.text);
        let key = line.split('=').next();
        match self.find() {
            Some(find) if error.file == "--vary" && key == Some(find.range.axis.key()) => {
                error.in_option("--find")
            }
            _ => error,
        }
    }
}
