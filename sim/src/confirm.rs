//! Decides by repeating a run whether a change removes a failure, and which bugs the failure depends on.
//!
//! A *suspect* is a bug that has occurred in the run. That can be a coincidence, and a new bug would then pass as a
//! known one. So a suspect is named only if the failed check holds with its fix.
//!
//! [`retest_and_lengthen`] and [`needed_fixes`] are the rules. [`confirm_causes`] applies them to each violation of a
//! guarantee, because `--allow` needs its cause. The runner applies them to other failed checks, and to settings.

use std::collections::{BTreeMap, BTreeSet};

use crate::engine::SimDuration;
use crate::event::{Cause, PartitionIndex};
use crate::history::{Findings, PartitionViolation, Recovery};
use crate::spec::ADDED_QUIET_TIME_MAX;
use isrlab_protocol::profile::{Defect, Profile};
use isrlab_protocol::properties::Property;

/// The result of a failed check in a repetition of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retest {
    /// The failure is gone. Either the check held, or a bug's fix prevented the premise of a guarantee other than
    /// `recovers`.
    Gone,
    /// The check was not tested, and a longer run may test it.
    TooShort,
    /// The check was not tested, and a longer run would not test it either.
    Untested,
    /// The check failed again, or the repetition could not be simulated.
    Failed,
}

/// Returns the result of a failed check after a change, and the length of the load that gave that result.
///
/// `duration` and `quiet_time` are those of the failed run. `repeat` runs the changed cluster with a load of the given
/// length. A repetition that is too short is lengthened once.
///
/// # Errors
/// The first error of `repeat`.
pub fn retest_and_lengthen<E>(
    duration: SimDuration,
    quiet_time: SimDuration,
    mut repeat: impl FnMut(SimDuration) -> Result<Retest, E>,
) -> Result<(Retest, SimDuration), E> {
    match repeat(duration)? {
        Retest::TooShort => {
            let longer = duration * 2 + quiet_time.min(ADDED_QUIET_TIME_MAX);
            Ok((repeat(longer)?, longer))
        }
        retest => Ok((retest, duration)),
    }
}

/// Returns the `suspects` whose fixes are needed to remove a failure; none if it stays with all of them.
///
/// `helps` repeats the run with some fixes. If either of two fixes is enough, the earlier suspect is returned.
///
/// # Errors
/// The first error of `helps`.
pub fn needed_fixes<E>(
    suspects: &[Defect],
    mut helps: impl FnMut(&[Defect]) -> Result<bool, E>,
) -> Result<Vec<Defect>, E> {
    if suspects.is_empty() || !helps(suspects)? {
        return Ok(Vec::new());
    }

    let mut needed = suspects.to_vec();
    for suspect in suspects.iter().rev() {
        let mut others = needed.clone();
        others.retain(|other| other != suspect);
        if !others.is_empty() && helps(&others)? {
            needed = others;
        }
    }
    Ok(needed)
}

/// What a run has found. The fields are those of [`Findings`].
struct RunFindings {
    /// Sorted by partition, and then by time.
    violations: Vec<PartitionViolation>,
    recovery: Recovery,
    stalled_by: BTreeMap<PartitionIndex, Vec<Cause>>,
    excused_partitions: BTreeSet<PartitionIndex>,
}

impl RunFindings {
    fn of(findings: &Findings) -> Self {
        let mut violations = findings.violations.clone();
        violations.sort_by_key(|violation| violation.partition);
        RunFindings {
            violations,
            recovery: findings.recovery,
            stalled_by: findings.stalled_by.clone(),
            excused_partitions: findings.excused_partitions.iter().copied().collect(),
        }
    }

    /// Whether the run shows if this partition stalls. The verdicts of other partitions do not matter.
    fn has_judged(&self, partition: PartitionIndex) -> bool {
        self.recovery.has_verdicts() && !self.excused_partitions.contains(&partition)
    }

    /// Returns the violations with the same partition, property and allowance as `original`.
    fn violations_like(
        &self,
        original: &PartitionViolation,
    ) -> impl Iterator<Item = &PartitionViolation> {
        let first = self
            .violations
            .partition_point(|other| other.partition < original.partition);
        self.violations[first..]
            .iter()
            .take_while(|other| other.partition == original.partition)
            .filter(|other| {
                other.property == original.property && other.allowed_by == original.allowed_by
            })
    }

    /// Returns the bugs of `profile` that the events blame for a violation, the likeliest first.
    fn suspects(&self, violation: &PartitionViolation, profile: &Profile) -> Vec<Defect> {
        let causes = match self.stalled_by.get(&violation.partition) {
            Some(stalled_by) if violation.property == Property::Recovers => &stalled_by[..],
            _ => &[violation.cause],
        };
        let bugs = causes.iter().rev().filter_map(|cause| cause.defect());
        bugs.filter(|&bug| profile.defects.contains(bug)).collect()
    }

    /// Returns the fault or setting that does exactly the harm of `original` in this run.
    fn same_harm(&self, original: &PartitionViolation) -> Option<Cause> {
        let same = self.violations_like(original).find(|other| {
            is_certain(other.cause) && other.at == original.at && other.records == original.records
        });
        same.map(|other| other.cause)
    }
}

/// Whether a cause has no fix to try, as a fault or a setting has none.
fn is_certain(cause: Cause) -> bool {
    !matches!(cause, Cause::Defect(_) | Cause::Unknown)
}

/// The parts of a run's specification that a repetition changes or needs.
#[derive(Clone, Copy)]
pub(crate) struct Original<'a> {
    pub profile: &'a Profile,
    pub duration: SimDuration,
    pub quiet_time: SimDuration,
}

/// Repeats one run with fixes. Violations that need the same fixes share a repetition.
struct Repetitions<'a, F> {
    original: Original<'a>,
    repeat: F,
    done: Vec<(Profile, SimDuration, Option<RunFindings>)>,
}

impl<E, F: FnMut(&Profile, SimDuration) -> Result<Option<Findings>, E>> Repetitions<'_, F> {
    /// Returns the results under `profile` with a load of this length; `None` if they are not valid.
    fn run(&mut self, profile: &Profile, duration: SimDuration) -> Result<Option<&RunFindings>, E> {
        let earlier = self
            .done
            .iter()
            .position(|(other, length, _)| other == profile && *length == duration);
        if let Some(index) = earlier {
            return Ok(self.done[index].2.as_ref());
        }

        let findings = (self.repeat)(profile, duration)?;
        let results = findings.as_ref().map(RunFindings::of);
        let (.., results) = self.done.push_mut((profile.clone(), duration, results));
        Ok(results.as_ref())
    }

    /// Tests the property of a `violation` again under the profile `fixed`.
    ///
    /// A bug that is none of the `suspects` can violate it once those are gone. That bug is then fixed too, because it
    /// could mask a new one, and is added to `further`.
    fn retest(
        &mut self,
        violation: &PartitionViolation,
        suspects: &[Defect],
        fixed: &Profile,
        duration: SimDuration,
        further: &mut Vec<Defect>,
    ) -> Result<Retest, E> {
        let Some(results) = self.run(fixed, duration)? else {
            return Ok(Retest::Failed);
        };
        if results.same_harm(violation).is_some() {
            return Ok(Retest::Failed);
        }

        // A different harm by a fault or a setting is a violation of its own.
        let remaining = results.violations_like(violation);
        let mut new_bugs = Vec::new();
        for other in remaining.filter(|other| !is_certain(other.cause)) {
            let mut bugs = results.suspects(other, fixed);
            bugs.retain(|bug| !suspects.contains(bug));
            if bugs.is_empty() {
                return Ok(Retest::Failed);
            }
            new_bugs.extend(bugs);
        }

        // Only `recovers` needs time. Any other guarantee forbids an event, and a fix may prevent even its premise.
        let is_too_short =
            violation.property == Property::Recovers && !results.has_judged(violation.partition);
        if !new_bugs.is_empty() {
            let fixed = fixed.with_defects(&[], &new_bugs);
            for bug in new_bugs {
                if !further.contains(&bug) {
                    further.push(bug);
                }
            }
            self.retest(violation, suspects, &fixed, duration, further)
        } else if is_too_short {
            Ok(Retest::TooShort)
        } else {
            Ok(Retest::Gone)
        }
    }

    /// Fixes `bugs`, which are among the `suspects` of a violation. Returns `None` if that does not remove it, and
    /// otherwise the further bugs that had to be fixed.
    fn try_fixes(
        &mut self,
        violation: &PartitionViolation,
        suspects: &[Defect],
        bugs: &[Defect],
    ) -> Result<Option<Vec<Defect>>, E> {
        let original = self.original;
        let fixed = original.profile.with_defects(&[], bugs);
        let mut further = Vec::new();
        let (retest, _) =
            retest_and_lengthen(original.duration, original.quiet_time, |duration| {
                self.retest(violation, suspects, &fixed, duration, &mut further)
            })?;
        Ok((retest == Retest::Gone).then_some(further))
    }

    /// Returns the bugs without whose fixes a violation among the `first` results stays; none if no fix removes it.
    fn needed_bugs(
        &mut self,
        violation: &PartitionViolation,
        suspects: &[Defect],
        first: &RunFindings,
    ) -> Result<Vec<Defect>, E> {
        let Some(mut further) = self.try_fixes(violation, suspects, suspects)? else {
            return Ok(Vec::new());
        };

        // A further bug can be the real cause, if it has occurred in the first run too. That is certain if its fix
        // changes nothing otherwise.
        further.retain(|&bug| {
            let mut violations = first.violations.iter();
            !bug.fix_has_side_effects() || violations.any(|other| other.cause == Cause::Defect(bug))
        });
        let candidates = [suspects, &further].concat();
        let mut needed = needed_fixes(&candidates, |bugs| {
            Ok(self.try_fixes(violation, &candidates, bugs)?.is_some())
        })?;

        // If a suspect is needed too, the further bugs may have struck only because it was gone.
        if needed.iter().any(|bug| suspects.contains(bug)) {
            needed.retain(|bug| suspects.contains(bug));
        }
        Ok(needed)
    }

    /// Returns the causes of one violation among the `first` results. Only a stall can have several.
    fn causes(
        &mut self,
        violation: &PartitionViolation,
        first: &RunFindings,
    ) -> Result<Vec<Cause>, E> {
        let Original {
            profile, duration, ..
        } = self.original;

        // KAFKA-4485 is the ISR rule itself, so the events prove it, unless the user has changed that rule.
        let is_old_rule =
            violation.cause == Cause::Defect(Defect::Kafka4485) && profile.custom_rule().is_none();
        if is_certain(violation.cause) || is_old_rule {
            return Ok(vec![violation.cause]);
        }

        let suspects = first.suspects(violation, profile);
        if suspects.is_empty() {
            return Ok(vec![Cause::Unknown]);
        }
        let needed = self.needed_bugs(violation, &suspects, first)?;
        if !needed.is_empty() {
            return Ok(needed.into_iter().map(Cause::Defect).collect());
        }

        let fixed = profile.with_defects(&[], &suspects);
        let results = self.run(&fixed, duration)?;
        let other_cause = results.and_then(|results| results.same_harm(violation));
        Ok(vec![other_cause.unwrap_or(Cause::Unknown)])
    }
}

/// Replaces each cause in `findings` that its fix does not confirm, and names the causes of stalls.
///
/// `repeat` returns the findings of the same run under another profile, with a load of the given length;
/// `None` if that run has no valid result, which confirms nothing.
///
/// # Errors
/// The first error of `repeat`. No repetition follows it, and `findings` is unchanged.
pub(crate) fn confirm_causes<E>(
    findings: &mut Findings,
    original: Original<'_>,
    repeat: impl FnMut(&Profile, SimDuration) -> Result<Option<Findings>, E>,
) -> Result<(), E> {
    let first = RunFindings::of(findings);
    let mut repetitions = Repetitions {
        original,
        repeat,
        done: Vec::new(),
    };

    let mut causes = Vec::new();
    for violation in &findings.violations {
        causes.push(repetitions.causes(violation, &first)?);
    }
    findings.replace_causes(causes);
    Ok(())
}

#[cfg(test)]
mod tests;
