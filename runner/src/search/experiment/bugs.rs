//! Tests whether a failed check depends on a bug of Kafka.
//!
//! A *suspect* is a bug that can have occurred in the failed run. Only the suspects whose fixes are needed are named.
//! The simulator names the causes of violations by the same rule, [`needed_fixes`].

use isrlab_protocol::profile::{Defect, Fix};
use isrlab_sim::{Retest, needed_fixes};
use itertools::Itertools;

use super::repetitions::{Experiment, LeftOut};
use crate::Check;
use crate::verdicts::check::RunDigest;
use crate::verdicts::explanation::{Change, Explanation};

impl Experiment<'_, '_> {
    /// Tries the fixes of the suspects of a `check` that failed in `runs`, and adds the result to `explanation`.
    pub(super) fn test_bugs(
        &mut self,
        check: &Check,
        runs: &[RunDigest],
        explanation: &mut Explanation,
    ) -> Result<(), LeftOut> {
        if !check.can_be_unnamed_bug() {
            return Ok(());
        }

        // The runs can fail for different reasons. So a fix can help in the second, although none does in the first.
        for run in runs {
            let suspects = self.suspects(run);
            let needed = needed_fixes(&suspects, |bugs| {
                let variant = self.fixing(bugs);
                let (retest, _) = self.retest(variant, &check.id, run)?;
                Ok(retest == Retest::Gone)
            })?;

            if !needed.is_empty() {
                // A fix is no evidence in a run without its bug.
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

    /// Says that the fixes of all suspects did not help in `run`, or that the repetition could not tell.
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
            // Nobody suspects a bug if a run without any sign of one exceeds a limit of the user.
            let change = self.variants[variant].change.clone();
            explanation.fails_with.push(change);
        }
        Ok(())
    }

    /// Returns the bugs that can have occurred in `run`.
    ///
    /// Most fixes change nothing until their bug occurs. If such a fix helps, the bug has occurred.
    /// A bug whose fix has side effects counts only if the run has reported it.
    fn suspects(&self, run: &RunDigest) -> Vec<Defect> {
        let profile = &self.original.spec.profile;
        let is_suspect = |bug: &Defect| {
            let is_shown = !bug.fix_has_side_effects() || run.reported_bugs.contains(bug);
            bug.is_released() && bug.occurs_in(profile) && is_shown
        };
        profile.defects.iter().filter(is_suspect).collect()
    }

    /// Returns the index of the variant with the fixes of these `bugs`.
    fn fixing(&mut self, bugs: &[Defect]) -> usize {
        let users_fixes = self.original.scenario.file().fixed.iter().copied();
        let users_fixes = users_fixes.filter(|&fix| fix != Fix::None);
        let fixes = users_fixes.chain(bugs.iter().copied().map(Fix::Of));
        let change = Change::Fixes {
            bugs: bugs.to_vec(),
            fixed: fixes.map(Fix::name).join(","),
        };

        self.variant(change, |cell| {
            cell.with_profile(cell.spec.profile.with_defects(&[], bugs))
        })
    }
}
