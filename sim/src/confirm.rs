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
mod tests {
    use super::*;
    use crate::engine::SimTime;
    use crate::event::Cause::{DiskLoss, Unknown};

    const FIRST: Cause = Cause::Defect(Defect::ForgottenProposal);
    const SECOND: Cause = Cause::Defect(Defect::StaleMinIsr);

    /// Losses, each as its cause, partition and number of records.
    type Run<'a> = &'a [(Cause, u32, u64)];

    fn violations(run: Run<'_>) -> Vec<PartitionViolation> {
        run.iter()
            .map(|&(cause, partition, records)| PartitionViolation {
                broker: None,
                property: Property::CommittedIsKept,
                cause,
                allowed_by: None,
                at: SimTime::ZERO,
                partition: PartitionIndex(partition),
                records,
            })
            .collect()
    }

    const DURATION: SimDuration = SimDuration::from_secs(100);

    /// Confirms the causes of a run under the latest version. `repeat` gets the fixed bugs, and the length of the load.
    fn confirm<E>(
        findings: &mut Findings,
        mut repeat: impl FnMut(&[Cause], SimDuration) -> Result<Findings, E>,
    ) -> Result<(), E> {
        let profile = Profile::LATEST.clone();
        let original = Original {
            profile: &profile,
            duration: DURATION,
            quiet_time: SimDuration::from_secs(60),
        };
        confirm_causes(findings, original, |fixed, duration| {
            let removed = profile
                .defects
                .iter()
                .filter(|&bug| !fixed.defects.contains(bug));
            let removed: Vec<Cause> = removed.map(Cause::Defect).collect();
            repeat(&removed, duration).map(Some)
        })
    }

    /// Asserts the result under the latest version, and that it takes exactly these repetitions.
    #[track_caller]
    fn check(run: Run<'_>, repetitions: &[Run<'_>], expected: Run<'_>) {
        let mut findings = Findings {
            violations: violations(run),
            ..Findings::default()
        };
        let mut repetitions = repetitions.iter();
        confirm(&mut findings, |_, _| {
            Ok::<_, ()>(Findings {
                violations: violations(repetitions.next().expect("no further run")),
                ..Findings::default()
            })
        })
        .unwrap();
        assert_eq!(findings.violations, violations(expected));
        assert_eq!(repetitions.len(), 0);
    }

    /// Returns the findings of a run that does not recover.
    fn stalled(suspects: &[Cause]) -> Findings {
        Findings {
            violations: vec![PartitionViolation {
                property: Property::Recovers,
                ..violations(&[(Unknown, 0, 0)])[0]
            }],
            recovery: Recovery::Violated,
            stalled_by: BTreeMap::from([(PartitionIndex(0), suspects.to_vec())]),
            ..Findings::default()
        }
    }

    fn without_violation(recovery: Recovery) -> Findings {
        Findings {
            recovery,
            ..Findings::default()
        }
    }

    /// Returns the causes of a stall with these `suspects`, and the number of repetitions. `repeat` gets the fixed bugs.
    fn explain_stall(
        suspects: &[Cause],
        repeat: impl Fn(&[Cause]) -> Findings,
    ) -> (Vec<Cause>, usize) {
        let mut findings = stalled(suspects);
        let mut repetitions = 0;
        confirm(&mut findings, |fixed, _| {
            repetitions += 1;
            Ok::<_, ()>(repeat(fixed))
        })
        .unwrap();

        let causes = findings.violations.iter().map(|violation| violation.cause);
        (causes.collect(), repetitions)
    }

    /// Returns the repetitions of a run that recovers only with the fixes of all these `bugs`.
    fn stalls_until_fixed(bugs: &[Cause]) -> impl Fn(&[Cause]) -> Findings {
        move |fixed| {
            let left: Vec<_> = bugs
                .iter()
                .copied()
                .filter(|bug| !fixed.contains(bug))
                .collect();
            match left[..] {
                [] => without_violation(Recovery::Held),
                _ => stalled(&left),
            }
        }
    }

    #[test]
    fn the_causes_of_a_stall_are_the_suspects_whose_fixes_end_it() {
        let harmless = Cause::Defect(Defect::ClearedElr);
        let both = &[FIRST, SECOND][..];
        for (suspects, bugs, causes, repetitions) in [
            (both, &[SECOND][..], &[SECOND][..], 2),
            (both, &[FIRST], &[FIRST], 3),
            (both, both, &[SECOND, FIRST], 3),
            (&[FIRST, SECOND, harmless], both, &[SECOND, FIRST], 4),
            (&[FIRST], both, &[FIRST], 2),
        ] {
            let explained = explain_stall(suspects, stalls_until_fixed(bugs));
            assert_eq!(explained, (causes.to_vec(), repetitions));
        }
    }

    #[test]
    fn a_stall_has_no_cause_without_a_suspect_whose_fix_ends_it() {
        let always_stalls = |_: &[Cause]| stalled(&[]);
        assert_eq!(explain_stall(&[FIRST], always_stalls), (vec![Unknown], 1));
        assert_eq!(
            explain_stall(&[FIRST, SECOND], always_stalls),
            (vec![Unknown], 1)
        );

        let any_fix_helps = |_: &[Cause]| without_violation(Recovery::Held);
        assert_eq!(explain_stall(&[], any_fix_helps), (vec![Unknown], 0));
    }

    #[test]
    fn only_a_repetition_that_judges_the_partitions_confirms_a_stall() {
        for (recovery, cause) in [
            (Recovery::FaultActive, Unknown),
            (Recovery::TooShort, Unknown),
            (Recovery::AwaitingCommit, FIRST),
        ] {
            let (causes, _) = explain_stall(&[FIRST], |_| without_violation(recovery));
            assert_eq!(causes, [cause], "{recovery:?}");
        }
    }

    #[test]
    fn only_its_own_verdict_confirms_the_stall_of_a_partition() {
        let excusing = |partition, findings| Findings {
            excused_partitions: vec![PartitionIndex(partition)],
            ..findings
        };
        let mut other_stalls = stalled(&[]);
        other_stalls.violations[0].partition = PartitionIndex(1);

        for (repetition, cause) in [
            (
                excusing(0, without_violation(Recovery::CatchingUp)),
                Unknown,
            ),
            (excusing(1, without_violation(Recovery::CatchingUp)), FIRST),
            (excusing(0, other_stalls.clone()), Unknown),
            (other_stalls, FIRST),
        ] {
            let (causes, _) = explain_stall(&[FIRST], |_| repetition.clone());
            assert_eq!(causes, [cause], "{:?}", repetition.excused_partitions);
        }
    }

    #[test]
    fn a_repetition_that_is_too_short_is_lengthened_once() {
        for (needed, cause) in [(DURATION * 2, FIRST), (DURATION * 3, Unknown)] {
            let mut findings = stalled(&[FIRST]);
            confirm(&mut findings, |_, duration| {
                let recovery = if duration >= needed {
                    Recovery::Held
                } else {
                    Recovery::TooShort
                };
                Ok::<_, ()>(without_violation(recovery))
            })
            .unwrap();
            assert_eq!(findings.violations[0].cause, cause);
        }
    }

    #[test]
    fn a_run_is_repeated_once_for_each_defect() {
        let others = &[(DiskLoss, 0, 1), (Unknown, 0, 1)];
        check(others, &[], others);
        let two = &[(FIRST, 0, 1), (FIRST, 1, 1), (SECOND, 2, 1)];
        check(two, &[&two[2..], &two[..2]], two);
    }

    #[test]
    fn a_violation_that_outlives_its_fix_loses_its_cause() {
        let named = &[(FIRST, 0, 5)];
        let unknown = &[(Unknown, 0, 5)];
        check(named, &[named], unknown);
        check(named, &[&[(Unknown, 0, 1)]], unknown);
        check(named, &[&[(Unknown, 1, 5)]], named);
        check(named, &[&[(DiskLoss, 0, 5)]], &[(DiskLoss, 0, 5)]);
        check(named, &[&[(DiskLoss, 0, 1)]], named);
        check(&[(FIRST, 0, 2), (Unknown, 0, 3)], &[unknown], unknown);
    }

    #[test]
    fn an_error_ends_the_repetitions_and_keeps_the_causes() {
        let run = &[(FIRST, 0, 1), (SECOND, 1, 1)];
        let mut findings = Findings {
            violations: violations(run),
            ..Findings::default()
        };
        let mut calls = 0;
        let result = confirm(&mut findings, |_, _| {
            calls += 1;
            Err("stopped")
        });
        assert_eq!((result, calls), (Err("stopped"), 1));
        assert_eq!(findings.violations, violations(run));
    }

    #[test]
    fn a_second_defect_is_fixed_too() {
        let named = &[(FIRST, 0, 1)];
        let unknown = &[(Unknown, 0, 1)];
        check(named, &[&[(SECOND, 0, 1)], &[]], named);
        check(named, &[&[(SECOND, 0, 1)], unknown], unknown);
    }

    /// The repetitions have the fixes of the first bug, of both, and of the second.
    #[test]
    fn a_second_defect_is_the_cause_if_its_fix_is_enough() {
        let first = &[(FIRST, 0, 1)];
        let second = &[(Cause::Defect(Defect::ClearedElr), 0, 1)];
        check(first, &[second, &[], first], first);
        check(first, &[second, &[], &[]], second);
    }

    #[test]
    fn a_bug_that_the_version_does_not_have_is_no_cause() {
        for bug in [Defect::Kafka7128, Defect::Kafka7395] {
            check(&[(Cause::Defect(bug), 0, 1)], &[], &[(Unknown, 0, 1)]);
        }
    }
}
