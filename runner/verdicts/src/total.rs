//! Adds up one check over the runs of a *cell*, which are runs that differ only in their seed.

use std::cmp::Ordering;
use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use crate::{Check, Gap, Observation, Observed, Outcome, Policy, Status, Void};

/// One check over all runs of a cell, or a check of the whole command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckTotal {
    /// The number of the cell; `None` for a check of the whole command or of a model.
    pub cell: Option<usize>,
    /// The profile or rule; may be empty.
    pub profile: String,
    /// The varied values of the cell, or the name of the model; may be empty.
    pub settings: String,
    /// The effect of `check` on the command.
    pub outcome: Outcome,
    /// The check in the worst run: the first with the largest violation, or the one that came closest to a limit or
    /// exceeded it most.
    pub check: Check,
    /// The seed of that run.
    pub seed: Option<u64>,
    /// In `isrlab worst`: the name of that run's fault, unless the check passed. Otherwise it is empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub fault: String,
    /// The number of runs with that status.
    pub runs: u64,
    /// The runs of a search that this total leaves out, because their result is void.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<VoidedRuns>,
    /// The command that shows a violation; otherwise empty.
    pub command: String,
}

/// The runs in which the result of one check is [void](Check::void).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoidedRuns {
    /// At least 1.
    pub runs: u64,
    /// The fact that voids the first of them.
    pub voided_by: Void,
}

impl VoidedRuns {
    /// Adds up several counts; `None` without any.
    pub fn sum(counts: impl IntoIterator<Item = VoidedRuns>) -> Option<VoidedRuns> {
        counts.into_iter().reduce(|sum, more| VoidedRuns {
            runs: sum.runs + more.runs,
            ..sum
        })
    }
}

/// Whether a total quotes the `new` run in place of the `old` one, which has the same rank.
///
/// A margin is the distance from a limit, on either side. So the worst pass has the smallest margins, and the
/// worst failure has the largest. The worst violation of a property affects the most records, and then partitions.
fn is_worse(new: &Check, old: &Check) -> bool {
    if let Some((new, old)) = new.violation.as_ref().zip(old.violation.as_ref()) {
        return (new.records, new.partitions) > (old.records, old.partitions);
    }
    if new.result != Observed::Held {
        // The margins of `a && b` can be those of `b`, but a report quotes the value of `a`.
        if let Some((new, old)) = new.measurement.as_ref().zip(old.measurement.as_ref())
            && (&new.quantity, &new.limits) == (&old.quantity, &old.limits)
            && !(new.is_lower_bound || old.is_lower_bound)
        {
            return new.distance() > old.distance();
        }
        // An infinite value has no margin, and is the furthest of all.
        return !old.margins.is_empty() && (new.margins.is_empty() || new.margins > old.margins);
    }

    // Margins are relative to their limits, so they would favour the higher end of a range.
    if let Some((new, old)) = new.measurement.as_ref().zip(old.measurement.as_ref()) {
        return new.distance() < old.distance();
    }
    !new.margins.is_empty() && (old.margins.is_empty() || new.margins < old.margins)
}

/// Orders the results of one check in several runs. From lowest to highest: not tested, held, required but false,
/// allowed, violated.
fn rank(check: &Check) -> (Status, bool) {
    if check.is_required_but_false() {
        (Status::Held, true)
    } else {
        (check.status, false)
    }
}

/// Ranks a check among the same checks of other seeds.
fn rank_among_seeds(check: &Check) -> impl Ord + use<> {
    (!check.was_missed_by_seed(), check.outcome(), rank(check))
}

impl From<&CheckTotal> for Outcome {
    fn from(total: &CheckTotal) -> Outcome {
        total.outcome
    }
}

impl From<Check> for CheckTotal {
    fn from(check: Check) -> Self {
        CheckTotal {
            cell: None,
            profile: String::new(),
            settings: String::new(),
            outcome: check.outcome(),
            check,
            seed: None,
            fault: String::new(),
            runs: 0,
            left_out: None,
            command: String::new(),
        }
    }
}

impl CheckTotal {
    /// Judges an observation that belongs to no run.
    pub fn new(observation: Observation, policy: &Policy) -> Self {
        Check::new(observation, policy).into()
    }

    /// Returns the total that a report quotes for one check in several cells: the first of those with the worst
    /// [run](Self::check). All `totals` must have the same status.
    pub fn quoted<'a>(totals: impl IntoIterator<Item = &'a CheckTotal>) -> Option<&'a CheckTotal> {
        totals.into_iter().reduce(|old, new| {
            if is_worse(&new.check, &old.check) {
                new
            } else {
                old
            }
        })
    }

    /// Creates the total of a single run.
    pub fn of_run(check: Check, seed: u64) -> Self {
        CheckTotal {
            seed: Some(seed),
            runs: 1,
            ..check.into()
        }
    }

    /// Like [`Self::of_run`], for a run of a search. If its result is void, it counts as [left out](Self::left_out).
    pub fn of_searched_run(check: Check, seed: u64) -> Self {
        let void = check.void();
        CheckTotal {
            left_out: void.map(|voided_by| VoidedRuns { runs: 1, voided_by }),
            ..Self::of_run(check, seed)
        }
    }

    /// Adds the totals of `later` runs of a search to the `totals` of their cell. One run that tests a check is enough,
    /// unless the check `needs_each_run`. Then it is added as in [`Self::add_run_to`].
    ///
    /// Any run outranks one that is left out. So a void result counts only if the check has no other.
    pub fn add_all_to(
        later: Vec<CheckTotal>,
        totals: &mut Vec<CheckTotal>,
        needs_each_run: impl Fn(&Check) -> bool,
    ) {
        let indices = Self::indices_in(later.iter().map(|total| &total.check), totals);
        for (total, index) in later.into_iter().zip(indices) {
            if needs_each_run(&total.check) {
                total.add_ranked(index, totals, |check| {
                    (check.void().is_none(), rank_among_seeds(check))
                });
            } else {
                // A used part outranks one that is unused and allowed.
                total.add_ranked(index, totals, |check| {
                    let had_records = check.result != Observed::NotTested(Gap::Records);
                    (check.void().is_none(), had_records, rank(check))
                });
            }
        }
    }

    /// Adds the checks of a later seed to the totals of its cell. The worst outcome counts, among the seeds that did not
    /// [miss](Observation::was_missed_by_seed) the check. `on_failed` gets the total of each check that has failed.
    pub fn add_run_to(
        checks: Vec<Check>,
        seed: u64,
        totals: &mut Vec<CheckTotal>,
        mut on_failed: impl FnMut(&CheckTotal),
    ) {
        let indices = Self::indices_in(checks.iter(), totals);
        for (check, index) in checks.into_iter().zip(indices) {
            let has_failed = check.outcome() == Outcome::Failed;
            let total = Self::of_run(check, seed).add_ranked(index, totals, rank_among_seeds);
            if has_failed {
                on_failed(total);
            }
        }
    }

    /// Returns the index of each check's total. New checks get the indices after the `totals`, in order.
    fn indices_in<'a>(
        checks: impl ExactSizeIterator<Item = &'a Check>,
        totals: &'a [CheckTotal],
    ) -> Vec<usize> {
        if checks.len() == 0 {
            return Vec::new();
        }

        // A run can have a check for each of thousands of topics, which is too many to search for each.
        let keys = totals.iter().map(|total| total.check.key());
        let mut index_by_key: HashMap<_, _> = keys.zip(0..).collect();
        let mut unused = totals.len()..;
        let indices = checks.map(|check| {
            let index = index_by_key.entry(check.key());
            *index.or_insert_with(|| unused.next().expect("the range has no end"))
        });
        indices.collect()
    }

    /// Merges this total into the one at `index`, or appends it. A higher rank replaces a lower one, and equal ranks
    /// add up.
    fn add_ranked<R: Ord>(
        self,
        index: usize,
        totals: &mut Vec<CheckTotal>,
        rank: fn(&Check) -> R,
    ) -> &CheckTotal {
        if index == totals.len() {
            return totals.push_mut(self);
        }

        let total = &mut totals[index];
        let left_out = VoidedRuns::sum(total.left_out.into_iter().chain(self.left_out));
        match rank(&self.check).cmp(&rank(&total.check)) {
            Ordering::Less => {}
            Ordering::Equal => {
                total.runs += self.runs;
                if is_worse(&self.check, &total.check) {
                    total.check = self.check;
                    total.cell = self.cell;
                    total.seed = self.seed;
                }
            }
            Ordering::Greater => *total = self,
        }
        total.left_out = left_out;
        total
    }
}
