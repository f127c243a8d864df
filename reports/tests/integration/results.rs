//! The results of a replay, and its exit code.

use isrlab_reports::Report;
use isrlab_reports::ci::Outcome;
use isrlab_runner::{ClusterSimulator, ExitCode, Plan, RunStop, VerdictKind};
use isrlab_sim::cluster::RunSummary;
use isrlab_sim::properties::Property;

use crate::common::{DEMO, plan, plan_of, run, script, short_run, violating};

/// Two runs of [`DEMO`] with an expectation about `isr_shrinks`, which is 1 in each.
fn judged(expectation: &str, strict: bool) -> Report {
    let text = format!(
        "{DEMO}\n[[expect]]\nthat = \"nobody leaves\"\nmetric = \"isr_shrinks\"\n{expectation}\n"
    );
    let plan = Plan {
        strict,
        ..plan_of(&text, "demo.toml", &["pre-4485"], 2, 1, None)
    };
    let isr_checks = u64::from(!expectation.contains("premise"));
    run(
        &plan,
        &script(|_, _, observer, _| {
            let mut summary = short_run(observer);
            summary.exercised.faults.clear();
            summary.exercised.isr_checks = isr_checks;
            RunStop::Finished(summary)
        }),
    )
    .unwrap()
}

#[test]
fn verdicts_decide_the_exit_code() {
    for (expectation, strict, kind, code) in [
        ("\"at.most\" = 1", true, VerdictKind::Held, ExitCode::Held),
        (
            "\"at.most\" = 0",
            false,
            VerdictKind::Violated,
            ExitCode::Violated,
        ),
        (
            "share = 0.9\n\"at.most\" = 1",
            false,
            VerdictKind::Inconclusive,
            ExitCode::Inconclusive,
        ),
        (
            "\"at.most\" = 1 # no premise",
            false,
            VerdictKind::PremiseNeverMet,
            ExitCode::Held,
        ),
        (
            "\"at.most\" = 1 # no premise",
            true,
            VerdictKind::PremiseNeverMet,
            ExitCode::Inconclusive,
        ),
    ] {
        let report = judged(expectation, strict);
        let known = &report.cells[0].expectations[0];
        assert_eq!(
            (known.kind(), report.exit_code()),
            (kind, code),
            "{expectation}, strict: {strict}"
        );
        assert_eq!(known.place, "demo.toml:21");
        assert!(
            known
                .first
                .command
                .starts_with("isrlab replay demo.toml --profile pre-4485")
        );
    }
}

#[test]
fn a_fault_that_never_happened_does_not_pass_strict() {
    let simulator = script(|_, _, observer, _| RunStop::Finished(short_run(observer)));
    let mut plan = plan(&["pre-4485"], 1, 1, None);
    let report = run(&plan, &simulator).unwrap();
    assert_eq!(report.exit_code(), ExitCode::Held);
    assert_eq!(
        report.not_exercised()[0].what,
        "fault 'broker 3 paused' never happened"
    );
    plan.strict = true;
    assert_eq!(
        run(&plan, &simulator).unwrap().exit_code(),
        ExitCode::Inconclusive
    );
}

#[test]
fn a_violated_invariant_comes_with_the_command_that_repeats_it() {
    let simulator = script(|_, seed, observer, _| {
        if seed == 1 {
            return RunStop::Finished(short_run(observer));
        }
        violating(Property::HighWatermarkMonotonic)
    });
    let folder = tempfile::tempdir().unwrap();
    let report = run(
        &plan(&["kafka-0.10.1"], 15, 2, Some(folder.path().to_owned())),
        &simulator,
    )
    .unwrap();
    assert_eq!(report.exit_code(), ExitCode::Violated);
    let first = report.violations().next().unwrap();
    assert_eq!(
        (first.seed, first.runs, first.first.at_ns),
        (2, 14, 1_500_000_000)
    );
    assert_eq!(
        first.command,
        "isrlab replay demo --profile kafka-0.10.1 --set replica.lag.time.max.ms=10s --seed 2"
    );
    let Outcome::Failed { details, .. } = &report.cases()[0].outcome else {
        panic!("it did not fail")
    };
    assert!(
        details.contains("cause unknown") && details.contains(&first.command),
        "{details}"
    );
}

#[test]
fn a_failed_self_check_has_its_own_exit_code() {
    let simulator = script(|_, _, _, _| violating(Property::HistoryIsConsistent));
    let report = run(&plan(&["kafka-0.10.1"], 1, 1, None), &simulator).unwrap();
    assert_eq!(report.exit_code() as u8, 5);
    assert!(
        isrlab_reports::document::replay(&report)
            .text()
            .contains("✗ This is a bug in isrlab")
    );
}

#[test]
fn a_run_without_events_is_no_success() {
    for plan in [plan(&[], 3, 1, None), plan(&["pre-4485"], 0, 1, None)] {
        assert_eq!(
            run(&plan, &ClusterSimulator).unwrap().exit_code(),
            ExitCode::NothingRan
        );
    }
    let idle = script(|_, _, _, _| RunStop::Finished(RunSummary::default()));
    assert_eq!(
        run(&plan(&["pre-4485"], 1, 1, None), &idle)
            .unwrap()
            .exit_code(),
        ExitCode::NothingRan
    );
}
