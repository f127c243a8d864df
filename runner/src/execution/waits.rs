//! Repeats a run for the causes of its waits.

use isrlab_sim::Simulation;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::NoObserver;
use isrlab_sim::wait::Wait;
use itertools::Itertools;

use crate::{Cell, CheckTotal, Control, FinishedRun, PlanResults, Repeat, RunError};

impl Cell {
    /// Repeats the run with this `seed` up to the end of its `waits`, and returns them with their spans; `None` if `keep_going` stopped it.
    fn explain(
        &self,
        seed: u64,
        waits: Vec<Wait>,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Option<Vec<Wait>> {
        let Some(last_end) = waits.iter().map(|wait| wait.until).max() else {
            return Some(waits);
        };
        // The probe reads an instant when the next one begins, so the run needs two instants after the last wait.
        let mut first_after = None;
        let keep_going = &mut |now| {
            let is_done = now > last_end && *first_after.get_or_insert(now) < now;
            !is_done && keep_going(now)
        };
        Simulation::new(&self.spec, seed)
            .ok()?
            .explain(waits, &mut NoObserver, keep_going)
    }
}

impl FinishedRun {
    /// Finds the spans of the waits of its failed limits, and of the `others`. That takes one repetition of this run of
    /// `cell`, unless there are no waits. After an interrupt, it finds none.
    pub fn explain_waits(&mut self, cell: &Cell, others: Vec<Wait>, control: Control<'_>) {
        let of_checks = self
            .record
            .checks
            .iter()
            .filter_map(|check| check.wait.as_deref().cloned());
        let mut wanted: Vec<Wait> = Vec::new();
        for wait in of_checks.chain(others) {
            if !wanted.contains(&wait) {
                wanted.push(wait);
            }
        }

        let found = cell.explain(self.record.seed, wanted, &mut |_| !control.is_stopped());
        self.adopt_waits(found.unwrap_or_default());
    }

    /// Takes the explained `waits` of another repetition of this run.
    pub fn adopt_waits(&mut self, waits: Vec<Wait>) {
        for own in self
            .record
            .checks
            .iter_mut()
            .filter_map(|check| check.wait.as_deref_mut())
        {
            let subject = |wait: &Wait| Wait {
                spans: Vec::new(),
                ..wait.clone()
            };
            if let Some(explained) = waits.iter().find(|wait| subject(wait) == *own) {
                own.clone_from(explained);
            }
        }
        self.waits = waits;
    }

    /// Like [`Self::explain_waits`], with the longest outages and the longest gaps of consumers.
    pub fn explain_longest_waits(&mut self, cell: &Cell, control: Control<'_>) {
        self.explain_waits(cell, Wait::longest(&cell.spec, &self.summary), control);
    }
}

impl PlanResults {
    /// Finds the spans of the waits that a report quotes, and drops the other waits that lack them.
    /// `repeat` names the run of a total.
    pub(crate) fn explain_waits(
        &mut self,
        repeat: impl Fn(&PlanResults, &CheckTotal) -> Result<Option<Repeat>, RunError>,
        control: Control<'_>,
    ) -> Result<(), RunError> {
        let lacks_spans = |total: &CheckTotal| {
            total
                .check
                .wait
                .as_ref()
                .is_some_and(|wait| wait.spans.is_empty())
        };
        let failed =
            (0..self.checks.len()).filter(|&index| self.checks[index].check.wait.is_some());
        let by_check = failed.into_group_map_by(|&index| self.checks[index].check.id.expectation());

        // Without varied keys a report quotes each profile, and otherwise only the worst cell.
        let mut quoted = Vec::new();
        for indices in by_check.into_values() {
            let worst = CheckTotal::quoted(indices.iter().map(|&index| &self.checks[index]));
            let is_quoted =
                |&index: &usize| self.plan.axes.is_empty() || worst == Some(&self.checks[index]);
            quoted.extend(
                indices
                    .iter()
                    .copied()
                    .filter(is_quoted)
                    .filter(|&index| lacks_spans(&self.checks[index])),
            );
        }

        let by_run = quoted
            .into_iter()
            .into_group_map_by(|&index| (self.checks[index].cell, self.checks[index].seed));
        for indices in by_run.into_values() {
            let Some(run) = repeat(self, &self.checks[indices[0]])? else {
                continue;
            };
            let waits = indices
                .iter()
                .filter_map(|&index| self.checks[index].check.wait.as_deref().cloned());
            let found = run
                .cell
                .explain(run.seed, waits.collect(), &mut |_| !control.is_stopped());
            for (&index, wait) in indices.iter().zip(found.unwrap_or_default()) {
                self.checks[index].check.wait = Some(Box::new(wait));
            }
        }

        for total in self.checks.iter_mut().filter(|total| lacks_spans(total)) {
            total.check.wait = None;
        }
        Ok(())
    }
}
