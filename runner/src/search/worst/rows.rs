//! Chooses the rows of the table of `isrlab worst`, and finds the reason of each.

use std::cmp::Reverse;

use isrlab_sim::event::NoObserver;
use isrlab_sim::summary::MetricId;
use isrlab_sim::wait::Wait;
use itertools::Itertools;

use crate::faults::FaultId;
use crate::{
    Control, Plan, PlanResults, RankedRun, Ranking, Reason, Repeat, RunError, Tally, parallel,
};

/// The most pairs that get a row.
const PAIR_ROWS_MAX: usize = 10;
/// A pair does more harm than one of its faults if a value is worse by more than this share.
const MORE_HARM_SHARE: f64 = 0.1;

impl Ranking {
    /// Whether the runs of a pair in a `combination` did more than those of either of its faults.
    pub(super) fn adds_harm(&self, pair: &Tally, combination: usize) -> bool {
        let halves = pair.worst.fault.halves().into_iter().flatten();
        let Some(alone) =
            self.sum(halves.filter_map(|half| self.tallies.get(&(half, combination))))
        else {
            return true;
        };
        let is_worse = self.columns.iter().enumerate().any(|(index, column)| {
            let of_one = column.severity(alone.values[index]);
            column.severity(pair.values[index]) > of_one + MORE_HARM_SHARE * of_one.abs()
        });
        is_worse
            || pair
                .failures
                .iter()
                .any(|failure| !alone.failures.contains(failure))
    }

    /// Fills [`Self::rows`], and the fields on the faults without a row.
    pub(super) fn select_rows(&mut self, results: &PlanResults) {
        if !results.plan.axes.is_empty() {
            self.rows = self.combinations(results);
            return;
        }

        let (mut singles, mut pairs) = (Vec::new(), Vec::new());
        let mut harmless: Vec<FaultId> = Vec::new();
        for (fault, tallies) in &self.tallies.iter().chunk_by(|((fault, _), _)| *fault) {
            let tallies = tallies.collect_vec();
            let row = || {
                tallies
                    .iter()
                    .map(|&(_, tally)| tally.clone())
                    .collect_vec()
            };
            let does_harm = |tally: &Tally| {
                tally.has_failed()
                    || tally.worst.violation.is_some()
                    || !tally.worst.harms.is_empty()
            };
            if fault.second.is_some() {
                let adds_harm = tallies
                    .iter()
                    .any(|&(&(_, combination), tally)| self.adds_harm(tally, combination));
                pairs.extend(adds_harm.then(row));
            } else if tallies
                .iter()
                .any(|(_, tally)| does_harm(tally) || tally.lacks_simulation)
            {
                singles.push(row());
            } else {
                harmless.push(fault);
            }
        }

        fn worst(row: &[Tally]) -> &RankedRun {
            let runs = row.iter().map(|tally| &tally.worst);
            runs.min_by(|one, other| one.by_rank(other))
                .expect("a row has a tally")
        }
        for rows in [&mut singles, &mut pairs] {
            rows.sort_by(|one, other| worst(one).by_rank(worst(other)));
        }
        self.harmless = harmless;
        self.harmful_pairs = pairs.len();
        pairs.truncate(PAIR_ROWS_MAX);
        self.rows = [singles, pairs].concat();
    }

    /// Returns a row for each combination. Those that pass come first, the largest margin first.
    fn combinations(&self, results: &PlanResults) -> Vec<Vec<Tally>> {
        let by_combination = self
            .tallies
            .iter()
            .map(|(&(_, combination), tally)| (combination, tally));
        let by_combination = by_combination.into_group_map();
        let totals = results
            .checks
            .iter()
            .filter(|total| total.check.id.expectation().is_some());
        let margins = totals.filter_map(|total| {
            let margin = total.check.margins.first()?;
            Some((
                results.plan.combination_of(total.cell?),
                margin.distance_ppb,
            ))
        });
        let margins = margins.into_grouping_map().min();

        let rows = results.cells.iter().filter_map(|cell| {
            let tally = self.sum(by_combination.get(&cell.cell)?.iter().copied())?;
            let has_passed = !cell.outcome.fails_command();
            let margin = margins.get(&cell.cell).filter(|_| has_passed);
            Some((
                (cell.outcome.is_failure(), !has_passed, Reverse(margin)),
                tally,
            ))
        });
        let best_first = rows.sorted_by(|(key, one), (other_key, other)| {
            key.cmp(other_key).then(other.worst.by_rank(&one.worst))
        });
        best_first.map(|(_, tally)| vec![tally]).collect()
    }

    /// Fills [`Self::reasons`] by repeating the worst run of each row. After an interrupt, some are missing.
    pub(super) fn find_reasons(
        &mut self,
        plan: &Plan,
        control: Control<'_>,
    ) -> Result<(), RunError> {
        let runs = self
            .rows
            .iter()
            .flatten()
            .map(|tally| &tally.worst)
            .collect_vec();
        let reasons = parallel(plan.threads, runs.len(), |index| {
            let reason = self.reason(plan, runs[index], control)?;
            Ok::<_, RunError>(Some(reason.map(|reason| (runs[index].id(), reason))))
        })?;
        self.reasons = reasons.into_iter().flatten().collect();
        Ok(())
    }

    /// Explains the first of a run's harms that one wait has caused; `None` if a violation explains an earlier one.
    fn reason(
        &self,
        plan: &Plan,
        run: &RankedRun,
        control: Control<'_>,
    ) -> Result<Option<Reason>, RunError> {
        let is_no_loss = |index: &&usize| self.columns[**index].metric != MetricId::RecordsLost;
        let harms = run.harms.iter().take_while(is_no_loss).collect_vec();
        if harms.is_empty() || control.is_stopped() {
            return Ok(None);
        }
        let repeat = Repeat::of(plan, run.cell, run.seed)?.ending_load_at(run.duration_ns);
        let Some(mut repeated) = repeat.run(&mut NoObserver, &mut |_| !control.is_stopped())?
        else {
            return Ok(None);
        };

        let cell = &repeat.cell;
        let found = harms.into_iter().find_map(|&index| {
            let column = &self.columns[index];
            let mut expectations = cell.scenario.expectations().iter();
            let subset = match column.subject.as_deref() {
                None => None,
                subject => expectations.find(|own| own.subject() == subject)?.subset(),
            };
            Some((
                index,
                Wait::behind(column.metric, subset, &cell.spec, &repeated.summary)?,
            ))
        });
        let Some((column, wait)) = found else {
            return Ok(None);
        };

        // Only this wait is wanted, and not those of the failed limits.
        repeated.record.checks.clear();
        repeated.explain_waits(cell, vec![wait], control);
        Ok(repeated.waits.pop().map(|wait| Reason {
            column,
            has_exited: wait.is_open && repeated.summary.broker_timeouts > 0,
            wait,
        }))
    }
}
