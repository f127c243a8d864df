//! The results of a replay, and its exit code.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use isrlab_protocol::properties::Property;
use isrlab_runner::{CheckKind, ExitCode, Plan, Status};
use isrlab_sim::engine::SimTime;
use isrlab_sim::summary::RunSummary;

use crate::common::{DEMO, assert_has, plan, plan_of, sample, scripted, summary, violating};

#[test]
fn expectations_decide_the_exit_code() {
    for (limit, isr_checks, strict, status, code) in [
        (1, 1, true, Status::Held, ExitCode::Held),
        (0, 1, false, Status::Violated, ExitCode::Violated),
        (1, 0, false, Status::NotTested, ExitCode::Inconclusive),
        (1, 0, true, Status::NotTested, ExitCode::Inconclusive),
    ] {
        let text = format!("{DEMO}\n[[expect]]\nthat = 'few'\nholds = 'isr_shrinks <= {limit}'");
        let plan = Plan {
            strict,
            ..plan_of(&text, "demo.toml", &["pre-4485"], 2)
        };
        let report = scripted(&plan, |_, _, _| {
            let mut summary = summary();
            summary.exercised.faults.clear();
            summary.exercised.isr_checks = isr_checks;
            summary
        });
        let check = &report.checks(CheckKind::Expectation)[0].check;
        assert_eq!((check.status, report.exit_code()), (status, code));
        assert_eq!(check.place, "demo.toml:21");
    }
}

#[test]
fn a_fault_that_never_happened_does_not_pass_strict() {
    for (strict, code) in [(false, ExitCode::Held), (true, ExitCode::Inconclusive)] {
        let plan = Plan {
            strict,
            ..plan(&["pre-4485"], 1)
        };
        let report = scripted(&plan, |_, _, _| summary());
        assert_eq!(report.exit_code(), code);
        assert_has(
            &report.document.text(),
            &["broker 3 paused", "never happened"],
        );
    }
}

#[test]
fn a_violated_property_comes_with_the_command_that_repeats_it() {
    let property = Property::HighWatermarkHolds;
    let report = scripted(&plan(&["kafka-0.10.1"], 5), |_, seed, _| match seed {
        1 => summary(),
        _ => violating(property),
    });
    assert_eq!(report.exit_code(), ExitCode::Violated);
    let mut rows = report.rows("checks.csv");
    rows.retain(|row| row["name"] == property.name());
    let command =
        "isrlab replay demo --profile kafka-0.10.1 --set replica.lag.time.max.ms=10s --seed 2";
    assert_eq!(rows.len(), 1);
    assert_eq!(
        ["seed", "runs", "cause", "command"].map(|name| &rows[0][name]),
        ["2", "4", "unknown", command]
    );
    assert_eq!(rows[0]["time_ms"].parse(), Ok(1_500.0));
    assert_has(&report.document.text(), &[command]);
}

#[test]
fn a_failed_self_check_has_its_own_exit_code() {
    let report = scripted(&plan(&["kafka-0.10.1"], 1), |_, _, _| {
        violating(Property::HistoryAddsUp)
    });
    assert_eq!(report.exit_code() as u8, 5);
    assert_has(&report.document.text(), &["✗", "bug in isrlab"]);
}

#[test]
fn a_self_check_that_fails_in_a_repetition_names_the_fix() {
    use isrlab_protocol::profile::Defect;
    let report = scripted(&plan(&["kafka-0.10.1"], 1), |_, _, _| {
        let mut summary = violating(Property::HistoryAddsUp);
        summary.history.fixes = vec![Defect::Kafka1211];
        summary
    });
    assert_has(&report.document.text(), &["repetition", "KAFKA-1211"]);
}

#[test]
fn a_run_without_events_is_no_success() {
    let report = scripted(&plan(&["pre-4485"], 1), |_, _, _| RunSummary::default());
    assert_eq!(report.exit_code(), ExitCode::NothingRan);
}

#[test]
fn runs_that_finish_out_of_order_are_written_in_order() {
    let finished = AtomicUsize::new(0);
    let [three, one] = [3, 1].map(|threads| {
        let plan = Plan {
            threads,
            ..plan(&["pre-4485"], 4)
        };
        let report = scripted(&plan, |_, seed, observer| {
            while seed == 1 && finished.load(Relaxed) < 3 {
                std::thread::yield_now();
            }
            // These rows do not fit in the buffer.
            (0..500).for_each(|step| sample(SimTime::from_millis(step * 10), observer));
            finished.fetch_add(1, Relaxed);
            summary()
        });
        report.read("timeline.csv")
    });
    assert!(three == one);
    assert_eq!(one.lines().count(), 1 + 4 * 500 * 3);
}
