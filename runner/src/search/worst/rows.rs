//! Selects the runs that the table of `isrlab worst` shows, and merges those with the same harm and reason.
//!
//! A violation has its cause in the run's record. The reason for an outage needs the run's events, and so a
//! repetition. Only runs that can still get into the table are repeated.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::event::Cause;
use itertools::Itertools;

use crate::{Damage, Explained, Plan, RankedRun, Ranking, RankingRow, Reason, RunError};

/// The most rows whose faults hit one node each, and the most rows of wider faults. A fault of several brokers usually
/// does more harm, and would otherwise push the likelier faults off the screen.
const ROWS_MAX: [usize; 2] = [6, 3];
/// The same with pairs, whose rows take more lines.
const ROWS_WITH_PAIRS_MAX: [usize; 2] = [4, 2];
/// The most further rows with losses that Kafka does not promise to prevent.
const UNPROMISED_ROWS_MAX: [usize; 2] = [1, 1];
/// The most runs of one combination that are repeated only to see whether they can join a row.
const REPETITIONS_MAX: usize = 60;

/// Repeats a run, and returns the reason for its longest outage.
type FindReason<'a> = &'a mut dyn FnMut(&RankedRun) -> Result<Reason, RunError>;

impl Ranking {
    /// Fills [`Self::rows`]. `find_reason` repeats a run, and returns the reason for its longest outage.
    ///
    /// # Errors
    /// The first error of `find_reason`.
    pub fn select_rows(
        &mut self,
        plan: &Plan,
        find_reason: FindReason<'_>,
    ) -> Result<(), RunError> {
        let mut selection = Selection {
            plan,
            find_reason,
            reasons: BTreeMap::new(),
        };
        self.rows = if plan.axes.is_empty() {
            selection.side_by_side(self)?
        } else {
            selection.worst_of_each(self)?
        };
        Ok(())
    }
}

struct Selection<'a> {
    plan: &'a Plan,
    find_reason: FindReason<'a>,
    /// The reason of each repeated run, by its cell and seed.
    reasons: BTreeMap<(usize, u64), Reason>,
}

impl Selection<'_> {
    fn explain(&mut self, run: &RankedRun) -> Result<Explained, RunError> {
        let key = (run.cell, run.seed);
        let needs_reason = run.violation.is_none() && run.damage.outage_ms > 0.0;
        if needs_reason && !self.reasons.contains_key(&key) {
            self.reasons.insert(key, (self.find_reason)(run)?);
        }
        Ok(Explained {
            run: run.clone(),
            reason: self.reasons.get(&key).cloned().unwrap_or_default(),
        })
    }

    fn row(&mut self, run: &RankedRun) -> Result<RankingRow, RunError> {
        Ok(RankingRow {
            worst: self.explain(run)?,
            cells: vec![run.cell],
            under_profiles: Vec::new(),
        })
    }

    /// Returns a row for each combination, with its worst fault. The best combination comes first.
    fn worst_of_each(&mut self, ranking: &Ranking) -> Result<Vec<RankingRow>, RunError> {
        let worst = ranking
            .runs
            .values()
            .filter_map(|runs| runs.iter().find(|run| run.is_avoidable()));
        let best_first = worst.sorted_by(|one, other| other.by_rank(one));
        best_first.map(|run| self.row(run)).collect()
    }

    /// Returns the worst rows of all profiles, each with what its faults do under every profile.
    fn side_by_side(&mut self, ranking: &Ranking) -> Result<Vec<RankingRow>, RunError> {
        let plan = self.plan;
        let mut candidates = Vec::new();
        for runs in ranking.runs.values() {
            candidates.extend(self.merged(runs)?);
        }
        candidates.sort_by(|one, other| one.worst.run.by_rank(&other.worst.run));
        let longest = longest_outage(candidates.iter().map(|row| &row.worst.run));

        let mut rows: Vec<RankingRow> = Vec::new();
        for mut row in candidates {
            let run = &row.worst.run;
            let combination = plan.combination_of(run.cell);
            let is_shown = rows
                .iter()
                .flat_map(|row| &row.under_profiles)
                .any(|shown| {
                    plan.combination_of(shown.run.cell) == combination
                        && has_same_harm(plan, &shown.run, run)
                        && shown.reason == row.worst.reason
                        && row.cells.contains(&shown.run.cell)
                });
            if is_shown || !(has_room(plan, &rows, run) || longest == Some((run.cell, run.seed))) {
                continue;
            }

            for (&other, runs) in &ranking.runs {
                if other == combination {
                    row.under_profiles.push(row.worst.clone());
                } else if let Some(same) = worst_of_same_faults(plan, &row, runs) {
                    row.under_profiles.push(self.explain(same)?);
                }
            }
            rows.push(row);
        }
        Ok(rows)
    }

    /// Returns the worst rows of one combination. `runs` has the worst first.
    fn merged(&mut self, runs: &[RankedRun]) -> Result<Vec<RankingRow>, RunError> {
        let plan = self.plan;
        let harmful = runs
            .iter()
            .filter(|run| run.adds_harm && run.damage.exceeds(Damage::default()));
        // The seeds of one fault count apart only if they fail in different ways.
        let harmful = harmful.unique_by(|run| (run.cell, run.cause().map(|cause| cause.name())));
        let longest = longest_outage(harmful.clone());
        let repetitions_max = self.reasons.len() + REPETITIONS_MAX;

        let mut rows: Vec<RankingRow> = Vec::new();
        for run in harmful {
            // Losses rank higher, but must not hide the longest outage.
            let must_show = longest == Some((run.cell, run.seed))
                && rows.iter().all(|row| run.exceeds_outage_of(&row.worst.run));
            let can_add = must_show || has_room(plan, &rows, run);
            let alike = rows
                .iter()
                .positions(|row| !must_show && has_same_harm(plan, &row.worst.run, run));
            let alike = alike.collect_vec();

            // A violation has its reason already. The reason of a pair is nearly always the work of its first fault.
            let case = plan.case(run.cell);
            let has_known_reason = |index: &&usize| {
                let mut cases = rows[**index].cells.iter().map(|&cell| plan.case(cell));
                run.violation.is_some()
                    || (case.pair.is_some() && cases.any(|other| other.first() == case.first()))
            };
            if let Some(&index) = alike.iter().find(has_known_reason) {
                rows[index].cells.push(run.cell);
                continue;
            }
            if !can_add && (alike.is_empty() || self.reasons.len() >= repetitions_max) {
                continue;
            }

            let new = self.row(run)?;
            let has_same_reason = |row: &RankingRow| {
                let (old, new) = (&row.worst.reason, &new.worst.reason);
                old.text == new.text && old.replication == new.replication
            };
            let has_same_fault = |row: &RankingRow| {
                let mut names = row.cells.iter().map(|&cell| plan.case(cell).name());
                row.worst.run.cause() == run.cause() && names.contains(&case.name())
            };
            if let Some(&index) = alike.iter().find(|&&index| has_same_reason(&rows[index])) {
                rows[index].cells.push(run.cell);
            } else if must_show
                || (can_add
                    && !rows
                        .iter()
                        .any(|row| has_same_reason(row) && has_same_fault(row)))
            {
                rows.push(new);
            }
        }
        Ok(rows)
    }
}

/// Returns the first of another profile's `runs` that has a fault of the `row`.
///
/// It has the same targets too, unless that profile has other ones. For example, ZooKeeper has no voters.
fn worst_of_same_faults<'a>(
    plan: &Plan,
    row: &RankingRow,
    runs: &'a [RankedRun],
) -> Option<&'a RankedRun> {
    let identity = |cell| {
        let case = plan.case(cell);
        (case.name(), case.targets().collect_vec())
    };
    let faults: BTreeSet<_> = row.cells.iter().map(|&cell| identity(cell)).collect();
    let names: BTreeSet<_> = faults.iter().map(|(name, _)| name).collect();

    let same = runs.iter().find(|run| faults.contains(&identity(run.cell)));
    same.or_else(|| {
        runs.iter()
            .find(|run| names.contains(&plan.case(run.cell).name()))
    })
}

/// Returns the cell and the seed of the first run with the longest outage, apart from those that are shown apart.
fn longest_outage<'a>(runs: impl Iterator<Item = &'a RankedRun>) -> Option<(usize, u64)> {
    let promised = runs.filter(|run| !run.is_unpromised());
    let longest =
        promised.min_by(|one, other| other.damage.outage_ms.total_cmp(&one.damage.outage_ms));
    longest.map(|run| (run.cell, run.seed))
}

/// Returns the traits of a run that decide among which rows it competes.
fn class(plan: &Plan, run: &RankedRun) -> (bool, bool) {
    (run.is_unpromised(), plan.case(run.cell).is_wide())
}

/// Returns the cause of a run's violation, and the setting that allows it.
fn blame(run: &RankedRun) -> Option<(Cause, Option<&String>)> {
    let violation = run.violation.as_ref()?;
    Some((violation.cause, violation.allowed_by.as_ref()))
}

/// Whether the table can take another row for this run.
fn has_room(plan: &Plan, rows: &[RankingRow], run: &RankedRun) -> bool {
    let own @ (is_unpromised, is_wide) = class(plan, run);
    let limits = if is_unpromised {
        UNPROMISED_ROWS_MAX
    } else if plan.faults.iter().any(|faults| faults.faults_max > 1) {
        ROWS_WITH_PAIRS_MAX
    } else {
        ROWS_MAX
    };

    // Each bug gets a row in any case, and so does each reason for an unpromised loss. There are few, and they are
    // what the user must know.
    let is_bug = run.cause().is_some_and(|cause| cause.is_known_bug());
    let is_new = rows.iter().all(|row| blame(&row.worst.run) != blame(run));
    let rivals = rows.iter().filter(|row| class(plan, &row.worst.run) == own);
    ((is_bug || is_unpromised) && is_new) || rivals.count() < limits[usize::from(is_wide)]
}

/// Whether two runs can share a row. The number of records that a violation affects is mostly chance.
fn has_same_harm(plan: &Plan, one: &RankedRun, other: &RankedRun) -> bool {
    let traits = |run: &RankedRun| (run.damage.lost > 0.0, class(plan, run));
    let marks = |run: &RankedRun| (run.failed.is_empty(), run.not_simulated.is_empty());
    let has_like_damage = marks(one) == marks(other) && one.damage.is_like(other.damage);
    (one.violation.is_some() || has_like_damage)
        && traits(one) == traits(other)
        && blame(one) == blame(other)
}
