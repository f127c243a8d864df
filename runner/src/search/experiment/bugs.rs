//! Tests whether a Kafka bug caused a failed check, by repeating the run with bugs fixed.
//!
//! [`Experiment::suspects`] lists the bugs that may have occurred. A bug is reported as a cause only if the check needs
//! its fix to hold. The simulator uses the same function, [`needed_fixes`], to find the cause of a violation.

use isrlab_protocol::profile::{Defect, Fix};
use isrlab_sim::{Retest, needed_fixes};
use itertools::Itertools;

use super::can_be_unnamed_bug;
use super::repetitions::Experiment;
use crate::Check;
use crate::execution::budget::LeftOut;
use crate::execution::digest::RunDigest;
use isrlab_verdicts::{Explanation, RunDifference};

impl Experiment<'_, '_> {
    /// Fixes the [suspected bugs](Self::suspects), repeats the `runs` in which `check` failed, and adds the result
    /// to `explanation`.
    pub(super) fn test_bugs(
        &mut self,
        check: &Check,
        runs: &[RunDigest],
        explanation: &mut Explanation,
    ) -> Result<(), LeftOut> {
        if !can_be_unnamed_bug(check) {
            return Ok(());
        }

        // The runs can fail for different reasons. So try the second run if nothing has helped in the first run.
        for run in runs {
            let suspects = self.suspects(run);
            let needed = needed_fixes(&suspects, |bugs| {
                let variant = self.fixing(bugs);
                let (retest, _) = self.retest(variant, &check.id, run)?;
                Ok(retest == Retest::Gone)
            })?;

            if !needed.is_empty() {
                // Confirm the fixes only in runs in which their bugs may have occurred. Other runs prove nothing.
                let has_bugs = |other: &&RunDigest| {
                    let suspects = self.suspects(other);
                    needed.iter().all(|bug| suspects.contains(bug))
                };
                let affected = runs.iter().filter(has_bugs).collect_vec();
                let variant = self.fixing(&needed);
                let remedy = self.try_in(variant, &check.id, &affected)?;
                explanation.holds_with.extend(remedy);
                return Ok(());
            }
            if !explanation.holds_with.is_empty() {
                return Ok(());
            }
        }
        self.add_unhelpful_fixes(check, &runs[0], explanation)
    }

    /// Records in `explanation` that `check` still failed in `run` with all suspected bugs fixed, or that the repeated
    /// run did not test the check.
    fn add_unhelpful_fixes(
        &mut self,
        check: &Check,
        run: &RunDigest,
        explanation: &mut Explanation,
    ) -> Result<(), LeftOut> {
        let suspects = self.suspects(run);
        if suspects.is_empty() {
            return Ok(());
        }
        let variant = self.fixing(&suspects);
        let (retest, _) = self.retest(variant, &check.id, run)?;

        let shown = suspects
            .iter()
            .filter(|bug| run.reported_bugs.contains(bug));
        let shown = shown.copied().collect_vec();
        if retest != Retest::Failed {
            explanation.unconfirmed_bugs = shown;
        } else if !shown.is_empty() || check.cause.is_some() {
            // Mention the unhelpful fixes only if the run reported a bug or violated a built-in property. If the run
            // only exceeded a limit that the user set, the user has no reason to suspect a bug.
            let change = self.variants[variant].change.clone();
            explanation.fails_with.push(change);
        }
        Ok(())
    }

    /// Returns the suspects of `run`: the bugs of its Kafka version that may have occurred in it.
    ///
    /// Most fixes change nothing until their bug occurs. If such a fix helps, the bug must have occurred, so the bug is
    /// always a suspect. Other fixes also change the timing and can help by chance, so their bugs are suspects only if
    /// the run has reported them.
    fn suspects(&self, run: &RunDigest) -> Vec<Defect> {
        let profile = &self.original.spec.profile;
        let is_suspect = |bug: &Defect| {
            let is_shown = !bug.fix_has_side_effects() || run.reported_bugs.contains(bug);
            bug.is_released() && bug.occurs_in(profile) && is_shown
        };
        profile.defects.iter().filter(is_suspect).collect()
    }

    /// Returns the index of the [`Variant`](super::repetitions::Variant) in which these `bugs` are fixed. Creates the
    /// variant if it is new.
    fn fixing(&mut self, bugs: &[Defect]) -> usize {
        let users_fixes = self.original.scenario.file().fixed.iter().copied();
        let users_fixes = users_fixes.filter(|&fix| fix != Fix::None);
        let fixes = users_fixes.chain(bugs.iter().copied().map(Fix::Of));
        let change = RunDifference::Fixes {
            bugs: bugs.to_vec(),
            fixed: fixes.map(Fix::name).join(","),
        };

        self.variant(change, |cell| {
            cell.with_profile(cell.spec.profile.with_defects(&[], bugs))
        })
    }
}
