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
fn explain_stall(suspects: &[Cause], repeat: impl Fn(&[Cause]) -> Findings) -> (Vec<Cause>, usize) {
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
