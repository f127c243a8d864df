//! Confirms the causes of violations by repeating the run with their fixes.
//!
//! The history checker names a defect if the events show its mechanism. That can be a coincidence, and a
//! new bug would then pass as a known one. So the violation must also go away with the defect's fix.
//!
//! For a partition that does not recover, the checker only lists the defects that have stalled it at some time.
//! The repetitions decide which of them are the cause.

use std::collections::BTreeMap;

use crate::event::{Cause, PartitionIndex};
use crate::history::{Findings, Recovery, Violation};
use isrlab_protocol::membership::{IsrProfile, JoinRule};
use isrlab_protocol::profile::{Defect, Profile};
use isrlab_protocol::properties::Property;

/// What a repetition of the run has found. The fields are those of [`Findings`].
struct Repetition {
    violations: Vec<Violation>,
    recovery: Recovery,
    stalled_by: BTreeMap<PartitionIndex, Vec<Cause>>,
}

impl Repetition {
    /// Returns the violations with the same partition, property and allowance as `original`.
    fn violations_like(&self, original: &Violation) -> Vec<Violation> {
        let is_alike = |other: &Violation| {
            other.partition == original.partition
                && other.property == original.property
                && other.allowed_by == original.allowed_by
        };
        self.violations.iter().copied().filter(is_alike).collect()
    }
}

/// Repeats a run under other profiles. Violations that need the same fixes share one repetition.
struct Repetitions<F> {
    repeat: F,
    done: Vec<(Profile, Option<Repetition>)>,
}

impl<E, F: FnMut(Profile) -> Result<Option<Findings>, E>> Repetitions<F> {
    /// Returns the repetition under `profile`; `None` if it has no valid result.
    fn under(&mut self, profile: &Profile) -> Result<Option<&Repetition>, E> {
        if let Some(index) = self.done.iter().position(|(done, _)| done == profile) {
            return Ok(self.done[index].1.as_ref());
        }

        let repetition = (self.repeat)(profile.clone())?.map(|findings| Repetition {
            violations: findings.violations,
            recovery: findings.recovery,
            stalled_by: findings.stalled_by,
        });
        let (_, repetition) = self.done.push_mut((profile.clone(), repetition));
        Ok(repetition.as_ref())
    }

    /// Returns the defects with whose fixes a partition recovers, or only [`Cause::Unknown`].
    /// `suspects` have stalled it; the latest is last.
    ///
    /// Other fixes are not tried. They can help only by moving the timing, and a new bug would then pass as a known one.
    fn find_stalling_defects(
        &mut self,
        partition: PartitionIndex,
        suspects: &[Cause],
        profile: &Profile,
    ) -> Result<Vec<Cause>, E> {
        let mut helps = |bugs: &[Cause]| self.recovers_with(bugs, partition, suspects, profile);
        for &suspect in suspects.iter().rev() {
            if helps(&[suspect])? {
                return Ok(vec![suspect]);
            }
        }
        if !helps(suspects)? {
            return Ok(vec![Cause::Unknown]);
        }

        // Each of several defects is enough to stall it.
        let mut needed = suspects.to_vec();
        for suspect in suspects {
            let mut others = needed.clone();
            others.retain(|other| other != suspect);
            if helps(&others)? {
                needed = others;
            }
        }
        Ok(needed)
    }

    /// Whether a repetition with the fixes of `bugs` judges a partition, and finds no stall.
    ///
    /// A defect that is not among the original run's `suspects` can stall it in the repetition. That is then fixed too.
    fn recovers_with(
        &mut self,
        bugs: &[Cause],
        partition: PartitionIndex,
        suspects: &[Cause],
        profile: &Profile,
    ) -> Result<bool, E> {
        let fixed = with_fixes(profile, bugs);
        if fixed == *profile {
            return Ok(false);
        }

        let Some(repetition) = self.under(&fixed)? else {
            return Ok(false);
        };
        let Some(stalled_by) = repetition.stalled_by.get(&partition) else {
            return Ok(repetition.recovery.has_judged_partitions());
        };

        let mut new_bugs = stalled_by.clone();
        new_bugs.retain(|bug| !suspects.contains(bug));
        self.recovers_with(&new_bugs, partition, suspects, &fixed)
    }
}

/// Replaces each cause in `findings` that its fix does not confirm, and names the causes of stalls.
///
/// `repeat` returns the findings of the same run under another profile; `None` if that run has no valid
/// result, which confirms nothing. It is called once for each profile, and only if a suspect has a fix.
///
/// # Errors
/// The first error of `repeat`. No repetition follows it, and `findings` is unchanged.
pub(crate) fn confirm_causes<E>(
    findings: &mut Findings,
    profile: &Profile,
    repeat: impl FnMut(Profile) -> Result<Option<Findings>, E>,
) -> Result<(), E> {
    let mut repetitions = Repetitions {
        repeat,
        done: Vec::new(),
    };

    let mut causes = Vec::new();
    for violation in &findings.violations {
        let confirmed = match findings.stalled_by.get(&violation.partition) {
            Some(suspects) if violation.property == Property::Recovers => {
                repetitions.find_stalling_defects(violation.partition, suspects, profile)?
            }
            _ => vec![confirmed_cause(violation, profile.clone(), |fixed| {
                let repetition = repetitions.under(&fixed)?;
                Ok(repetition.map(|repetition| repetition.violations_like(violation)))
            })?],
        };
        causes.push(confirmed);
    }

    findings.replace_causes(causes);
    Ok(())
}

/// Returns the cause of one violation. `violations_under` returns the violations like it under another profile.
///
/// A second defect can violate the same property once the first is fixed. It is then fixed too, and so on,
/// because each of them could mask a new bug.
fn confirmed_cause<E>(
    violation: &Violation,
    mut profile: Profile,
    mut violations_under: impl FnMut(Profile) -> Result<Option<Vec<Violation>>, E>,
) -> Result<Cause, E> {
    let mut unresolved = vec![*violation];
    while let Some(fixed) = unresolved
        .iter()
        .find_map(|other| with_fix(profile.clone(), other.cause))
    {
        // An unchanged profile does not have the defect that the events suggest.
        if fixed == profile {
            return Ok(Cause::Unknown);
        }

        let Some(found) = violations_under(fixed.clone())? else {
            return Ok(Cause::Unknown);
        };
        if found.iter().any(|other| other.cause == Cause::Unknown) {
            return Ok(Cause::Unknown);
        }
        profile = fixed;
        unresolved = found;
    }

    // Only faults and settings are left. One that does the same harm without the defect is the true cause.
    let is_same =
        |other: &&Violation| other.at == violation.at && other.records == violation.records;
    Ok(unresolved.iter().find(is_same).unwrap_or(violation).cause)
}

/// Returns the profile without a bug; `None` if the cause is not a known bug.
fn with_fix(mut profile: Profile, cause: Cause) -> Option<Profile> {
    use Defect::{Kafka1211, Kafka6361, Kafka7395, Kafka7415};
    match cause {
        // The truncation of KIP-320 builds on those of KIP-101 and KIP-279, and on the fix of KAFKA-7415.
        Cause::Defect(Kafka7395) => {
            Some(profile.with_defects(&[], &[Kafka1211, Kafka6361, Kafka7415, Kafka7395]))
        }
        Cause::Defect(defect) => Some(profile.with_defects(&[], &[defect])),
        // KAFKA-7128 has no switch. Its fix is the ISR profile of Kafka 2.0.1.
        Cause::JoinedEarly => {
            if profile.isr_profile.rules().join != JoinRule::AtHighWatermarkAndEpochStart {
                profile.isr_profile = IsrProfile::EpochStart;
            }
            Some(profile)
        }
        _ => None,
    }
}

/// Returns the known bugs of a profile that [`with_fixes`] can remove one by one.
pub fn known_bugs(profile: &Profile) -> Vec<Cause> {
    // These two have no switch. The fix of each is the next ISR profile.
    let of_isr_profile = match profile.isr_profile {
        IsrProfile::Pre4485 => Some(Cause::MovingLogEnd),
        IsrProfile::Post4485 => Some(Cause::JoinedEarly),
        _ => None,
    };
    let defects = profile.defects.iter();
    let defects = defects.filter(|defect| defect.is_released() && defect.occurs_in(profile));
    of_isr_profile
        .into_iter()
        .chain(defects.map(Cause::Defect))
        .collect()
}

/// Returns the profile without some of its [`known_bugs`].
pub fn with_fixes(profile: &Profile, bugs: &[Cause]) -> Profile {
    let mut fixed = profile.clone();
    for &bug in bugs {
        match bug {
            Cause::Defect(defect) => fixed = fixed.with_defects(&[], &[defect]),
            Cause::MovingLogEnd => fixed.isr_profile = IsrProfile::Post4485,
            Cause::JoinedEarly => fixed.isr_profile = IsrProfile::EpochStart,
            _ => {}
        }
    }
    fixed
}

/// Returns the bugs that `original` has and `fixed` lacks.
pub(crate) fn fixes(original: &Profile, fixed: &Profile) -> Vec<Cause> {
    let defects = original.defects.iter();
    let removed = defects.filter(|&defect| !fixed.defects.contains(defect));
    let mut bugs: Vec<Cause> = removed.map(Cause::Defect).collect();
    if original.isr_profile != fixed.isr_profile {
        bugs.push(Cause::JoinedEarly);
    }
    bugs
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

    fn violations(run: Run<'_>) -> Vec<Violation> {
        Vec::from_iter(run.iter().map(|&(cause, partition, records)| Violation {
            property: Property::AcknowledgedIsKept,
            cause,
            allowed_by: None,
            at: SimTime::ZERO,
            partition: PartitionIndex(partition),
            records,
        }))
    }

    /// Asserts the result under the latest version, and that it takes exactly these repetitions.
    #[track_caller]
    fn check(run: Run<'_>, repetitions: &[Run<'_>], expected: Run<'_>) {
        let mut findings = Findings {
            violations: violations(run),
            ..Findings::default()
        };
        let mut repetitions = repetitions.iter();
        confirm_causes(&mut findings, &Profile::latest(None, None), |_| {
            Ok::<_, ()>(Some(Findings {
                violations: violations(repetitions.next().expect("no further run")),
                ..Findings::default()
            }))
        })
        .unwrap();
        assert_eq!(findings.violations, violations(expected));
        assert_eq!(repetitions.len(), 0);
    }

    /// Returns the findings of a run that does not recover.
    fn stalled(suspects: &[Cause]) -> Findings {
        Findings {
            violations: vec![Violation {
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
        let profile = Profile::latest(None, None);
        let mut findings = stalled(suspects);
        let mut repetitions = 0;
        confirm_causes(&mut findings, &profile, |fixed| {
            repetitions += 1;
            Ok::<_, ()>(Some(repeat(&fixes(&profile, &fixed))))
        })
        .unwrap();

        let causes = findings.violations.iter().map(|violation| violation.cause);
        (causes.collect(), repetitions)
    }

    /// Returns the repetitions of a run that recovers only with the fixes of all these `bugs`.
    fn stalls_until_fixed(bugs: &[Cause]) -> impl Fn(&[Cause]) -> Findings {
        move |fixed| {
            let left = Vec::from_iter(bugs.iter().copied().filter(|bug| !fixed.contains(bug)));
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
            (both, &[SECOND][..], &[SECOND][..], 1),
            (both, &[FIRST], &[FIRST], 2),
            (both, both, both, 3),
            (&[FIRST, SECOND, harmless], both, both, 7),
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
            (vec![Unknown], 3)
        );

        let any_fix_helps = |_: &[Cause]| without_violation(Recovery::Held);
        assert_eq!(explain_stall(&[], any_fix_helps), (vec![Unknown], 0));
    }

    #[test]
    fn only_a_repetition_that_judges_the_partitions_confirms_a_stall() {
        for (recovery, cause) in [
            (Recovery::FaultActive, Unknown),
            (Recovery::TooShort, Unknown),
            (Recovery::CatchingUp, Unknown),
            (Recovery::AwaitingCommit, FIRST),
        ] {
            let (causes, _) = explain_stall(&[FIRST], |_| without_violation(recovery));
            assert_eq!(causes, [cause], "{recovery:?}");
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
        let result = confirm_causes(&mut findings, &Profile::latest(None, None), |_| {
            calls += 1;
            Err("stopped")
        });
        assert_eq!((result, calls), (Err("stopped"), 1));
        assert_eq!(findings.violations, violations(run));
    }

    #[test]
    fn a_repetition_knows_all_its_fixes() {
        let old: Profile = "kafka-1.0".parse().unwrap();
        for (profile, causes) in [
            (Profile::latest(None, None), &[FIRST, SECOND][..]),
            (old, &[Cause::JoinedEarly]),
        ] {
            let fixed = causes.iter().copied().try_fold(profile.clone(), with_fix);
            assert_eq!(fixes(&profile, &fixed.unwrap()), causes);
        }
    }

    #[test]
    fn a_second_defect_is_fixed_too() {
        let named = &[(FIRST, 0, 1)];
        let unknown = &[(Unknown, 0, 1)];
        check(named, &[&[(SECOND, 0, 1)], &[]], named);
        check(named, &[&[(SECOND, 0, 1)], unknown], unknown);
    }

    #[test]
    fn a_bug_that_the_version_does_not_have_is_no_cause() {
        for cause in [Cause::JoinedEarly, Cause::Defect(Defect::Kafka7395)] {
            check(&[(cause, 0, 1)], &[], &[(Unknown, 0, 1)]);
        }
    }
}
