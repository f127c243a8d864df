//! Selects the runs that the table of `isrlab worst` shows, and merges those with the same harm and reason.
//!
//! A violation has its cause in the run's record. The reason for an outage needs the run's events, and so a
//! repetition. Only runs that can still get into the table are repeated.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use isrlab_sim::event::Cause;
use itertools::{Itertools, iproduct};

use crate::{Damage, Explained, Plan, RankedRun, Ranking, RankingRow, Reason, RunError};

/// The most rows whose faults hit one node each, and the most rows of wider faults. A fault of several brokers usually
/// does more harm, and would otherwise push the likelier faults off the screen.
const ROWS_MAX: [usize; 2] = [6, 3];
/// The same with pairs, whose rows take more lines.
const ROWS_WITH_PAIRS_MAX: [usize; 2] = [3, 2];
/// The most further rows with losses that Kafka does not promise to prevent.
const UNPROMISED_ROWS_MAX: [usize; 2] = [1, 1];
/// New causes get rows until the main table has this many, and until the table of those losses has this many.
const ROWS_FOR_CAUSES_MAX: [usize; 2] = [8, 3];
/// The most runs of one combination that are repeated only to see whether they can join a row.
const REPETITIONS_MAX: usize = 60;

/// Repeats a run, and returns the reason for its longest outage.
type FindReason<'a> = &'a mut dyn FnMut(&RankedRun) -> Result<Reason, RunError>;

/// The cells and the seeds of some runs.
type Members = BTreeSet<(usize, u64)>;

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
            by_cell: self
                .runs
                .values()
                .flatten()
                .into_group_map_by(|run| run.cell),
        };
        let rows = if plan.axes.is_empty() {
            selection.side_by_side(self)?
        } else {
            selection.worst_of_each(self)?
        };
        self.rows = rows;
        Ok(())
    }
}

struct Selection<'a, 'f> {
    plan: &'a Plan,
    find_reason: FindReason<'f>,
    /// The runs of each cell, the worst first.
    by_cell: HashMap<usize, Vec<&'a RankedRun>>,
    /// The reason of each repeated run, by its cell and seed.
    reasons: BTreeMap<(usize, u64), Reason>,
}

impl<'a> Selection<'a, '_> {
    fn explain(&mut self, run: &RankedRun) -> Result<Explained, RunError> {
        let key = (run.cell, run.seed);
        let needs_reason = run.violation.is_none() && run.damage.outage_ms > 0.0;
        if needs_reason && !self.reasons.contains_key(&key) {
            self.reasons.insert(key, (self.find_reason)(run)?);
        }
        Ok(Explained {
            run: run.clone(),
            highest: run.clone(),
            reason: self.reasons.get(&key).cloned().unwrap_or_default(),
        })
    }

    fn row(&mut self, run: &RankedRun) -> Result<RankingRow, RunError> {
        Ok(RankingRow {
            worst: self.explain(run)?,
            cells: vec![run.cell],
            is_rest: false,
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
        let longest = longest_waits(candidates.iter().map(|row| &row.worst.run));

        let mut rows: Vec<RankingRow> = Vec::new();
        for mut row in candidates {
            let run = &row.worst.run;
            let shows_it = |earlier: &&mut RankingRow| {
                earlier.under_profiles.iter().any(|shown| {
                    row.cells.contains(&shown.run.cell)
                        && earlier.worst.run.is_unpromised() == run.is_unpromised()
                        && has_same_harm(plan, &shown.run, run)
                        && shown.reason == row.worst.reason
                })
            };
            if let Some(earlier) = rows.iter_mut().find(shows_it) {
                if has_same_harm(plan, &earlier.worst.run, run) {
                    earlier.cells.extend(&row.cells);
                    let members = self.members(earlier);
                    self.compare(earlier, &members)?;
                }
            } else if has_room(plan, &rows, run) || longest.contains(&Some((run.cell, run.seed))) {
                let members = self.members(&row);
                self.compare(&mut row, &members)?;
                rows.push(row);
            }
        }

        for is_unpromised in [false, true] {
            let rest = self.rest(ranking, &rows, is_unpromised)?;
            rows.extend(rest);
        }
        rows.sort_by(|one, other| one.worst.run.by_rank(&other.worst.run));
        Ok(rows)
    }

    fn runs_of(&self, cell: usize) -> &[&'a RankedRun] {
        self.by_cell.get(&cell).map_or(&[], Vec::as_slice)
    }

    /// Returns the runs that a row stands for: its faults under each profile, with each seed that has its cause under any.
    ///
    /// The seeds of one profile alone would make chance look like a difference between the profiles.
    fn members(&self, row: &RankingRow) -> Members {
        let outcome = |run: &RankedRun| (run.cause(), run.is_unpromised());
        let mut members = Members::new();
        for &cell in &row.cells {
            let cells = self.plan.under_each_profile(cell);
            let runs = cells.iter().flat_map(|&cell| self.runs_of(cell));
            let alike = runs.filter(|run| outcome(run) == outcome(&row.worst.run));
            let seeds = alike.map(|run| run.seed).collect_vec();
            members.extend(iproduct!(cells, seeds));
        }
        members
    }

    /// Gives a row what its `members` did under each profile.
    fn compare(&mut self, row: &mut RankingRow, members: &Members) -> Result<(), RunError> {
        let plan = self.plan;
        let runs = members.iter().filter_map(|&(cell, seed)| {
            let mut runs = self.runs_of(cell).iter().copied();
            runs.find(|run| run.seed == seed)
        });
        let runs = runs
            .sorted_by(|one, other| one.by_rank(other))
            .collect_vec();

        row.under_profiles.clear();
        let cause = row.worst.run.cause();
        for combination in plan.distinct_combinations() {
            let own = runs.iter().copied();
            let own = own.filter(|run| plan.combination_of(run.cell) == combination);
            let has_other_cause = |run: &&RankedRun| cause.is_some() && run.cause() != cause;
            if let Some(worst) = own.clone().min_by_key(has_other_cause) {
                let mut shown = self.explain(worst)?;
                own.for_each(|run| shown.highest.include(run));
                row.under_profiles.push(shown);
            }
        }
        Ok(())
    }

    /// Returns a row for the runs of one table that its `rows` lack. It ranks by its worst run, so it hides no harm.
    fn rest(
        &mut self,
        ranking: &Ranking,
        rows: &[RankingRow],
        is_unpromised: bool,
    ) -> Result<Option<RankingRow>, RunError> {
        let is_own = |run: &RankedRun| run.is_unpromised() == is_unpromised;
        let own = rows.iter().filter(|row| is_own(&row.worst.run));
        let shown: Members = own.flat_map(|row| self.members(row)).collect();
        let runs = ranking.runs.values().flatten();
        let runs = runs
            .filter(|run| is_own(run) && run.adds_harm && !shown.contains(&(run.cell, run.seed)));
        let runs = runs
            .sorted_by(|one, other| one.by_rank(other))
            .collect_vec();
        let Some(worst) = runs
            .first()
            .filter(|run| run.damage.exceeds(Damage::default()))
        else {
            return Ok(None);
        };

        let mut row = RankingRow {
            cells: runs.iter().map(|run| run.cell).unique().collect(),
            is_rest: true,
            ..self.row(worst)?
        };
        let members = runs
            .iter()
            .flat_map(|run| iproduct!(self.plan.under_each_profile(run.cell), [run.seed]));
        let members: Members = members.collect();
        self.compare(&mut row, &members)?;
        Ok(Some(row))
    }

    /// Returns the worst rows of one combination. `runs` has the worst first.
    fn merged(&mut self, runs: &[RankedRun]) -> Result<Vec<RankingRow>, RunError> {
        let plan = self.plan;
        let harmful = runs
            .iter()
            .filter(|run| run.adds_harm && run.damage.exceeds(Damage::default()));
        // The seeds of one fault count apart only if they fail in different ways.
        let harmful = harmful.unique_by(|run| (run.cell, run.cause().map(|cause| cause.name())));
        let [outage, stall] = longest_waits(harmful.clone());
        let repetitions_max = self.reasons.len() + REPETITIONS_MAX;

        let mut rows: Vec<RankingRow> = Vec::new();
        for run in harmful {
            // Losses rank higher, but must not hide the longest waits.
            let key = Some((run.cell, run.seed));
            let shown = || rows.iter().map(|row| &row.worst.run);
            let must_show = (key == outage && shown().all(|shown| run.exceeds_outage_of(shown)))
                || (key == stall && shown().all(|shown| run.exceeds_own_stall_of(shown)));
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

/// Returns the cell and the seed of the first run with the longest outage, and of the first with the longest stall among
/// those that mainly stall readers. It leaves out the runs that are shown apart.
fn longest_waits<'a>(
    runs: impl Iterator<Item = &'a RankedRun> + Clone,
) -> [Option<(usize, u64)>; 2] {
    let promised = runs.filter(|run| !run.is_unpromised());
    let stalled = promised
        .clone()
        .filter(|run| run.damage.mainly_stalls_readers());
    [
        promised.min_by(|one, other| other.damage.outage_ms.total_cmp(&one.damage.outage_ms)),
        stalled.min_by(|one, other| other.damage.stall_ms.total_cmp(&one.damage.stall_ms)),
    ]
    .map(|longest| longest.map(|run| (run.cell, run.seed)))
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
    } else if plan.faults_max() > Some(1) {
        ROWS_WITH_PAIRS_MAX
    } else {
        ROWS_MAX
    };

    // Each bug gets a row while the screen has space, and so does each reason for an unpromised loss. They are what the
    // user must know.
    let is_bug = run.cause().is_some_and(|cause| cause.is_known_bug());
    let is_new = rows.iter().all(|row| blame(&row.worst.run) != blame(run));
    let rivals = rows.iter().filter(|row| class(plan, &row.worst.run) == own);
    let table = rows
        .iter()
        .filter(|row| row.worst.run.is_unpromised() == is_unpromised);
    let has_space = table.count() < ROWS_FOR_CAUSES_MAX[usize::from(is_unpromised)];
    ((is_bug || is_unpromised) && is_new && has_space)
        || rivals.count() < limits[usize::from(is_wide)]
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
