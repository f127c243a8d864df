//! Both engines give the same counts, depths, verdicts and counterexample lengths on every model.
//! The fast engine's report does not depend on the number of threads.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use isrlab_checker::{
    Checker, Compact, Engine, Limits, Options, Report, SavedSearches, StopReason, Verdict, check,
};
use isrlab_models::async_isr::{AsyncIsr, AsyncIsrConstants, AsyncIsrVariant};
use isrlab_models::kip_966::{self, ALTER_REQUESTS, Kip966, Limits as Faults};
use isrlab_models::replication::{Constants, Replication, Variant};
use isrlab_models::timestamps::{
    TimestampCondition, TimestampConstants, TimestampRule, Timestamps,
};
use strum::VariantArray;

use crate::grid::Grid;

fn run<M: Compact>(model: &M, engine: Engine, threads: usize, symmetry: bool) -> Report {
    let options = Options {
        engine,
        threads,
        symmetry,
        ..Options::default()
    };
    check(model, &options, &mut |_| ())
}

/// Returns the parts of a report that both engines must agree on. Counterexamples only need the
/// same length.
fn comparable(report: &Report) -> impl PartialEq + std::fmt::Debug + use<> {
    let properties = report.properties.iter().map(|property| {
        let states = property.counterexample_states();
        (
            property.name,
            property.verdict,
            property.premise_states,
            property.violating_states,
            states,
        )
    });
    (
        report.model.clone(),
        report.distinct_states,
        report.transitions,
        report.depth,
        report.actions.clone(),
        properties.collect::<Vec<_>>(),
    )
}

fn assert_engines_agree<M: Compact>(model: &M) {
    for info in model.property_info() {
        assert_eq!(
            model.property(info.name).expectation,
            stateright::Expectation::Always
        );
        assert_eq!(
            model.property(info.premise).expectation,
            stateright::Expectation::Sometimes
        );
    }
    for symmetry in [false, true] {
        let reference = run(model, Engine::Stateright, 1, symmetry);
        let fast = run(model, Engine::Fast, 1, symmetry);
        assert!(reference.is_complete() && fast.is_complete());
        assert_eq!(
            comparable(&reference),
            comparable(&fast),
            "symmetry {symmetry}"
        );
        for threads in [2, 3] {
            assert_eq!(
                run(model, Engine::Fast, threads, symmetry),
                fast,
                "{threads} threads"
            );
        }
    }
}

/// With symmetry: fewer states, the same verdicts, depth and lengths.
fn assert_symmetry_changes_no_result<M: Compact>(model: &M) {
    let plain = run(model, Engine::Fast, 1, false);
    let symmetric = run(model, Engine::Fast, 1, true);
    assert!(symmetric.distinct_states < plain.distinct_states);
    assert_eq!(symmetric.depth, plain.depth);
    for (symmetric, plain) in symmetric.properties.iter().zip(&plain.properties) {
        assert_eq!(symmetric.verdict, plain.verdict);
        assert_eq!(
            symmetric.counterexample_states(),
            plain.counterexample_states()
        );
        assert_eq!(symmetric.premise_states > 0, plain.premise_states > 0);
    }
}

#[test]
fn engines_agree_on_every_generation() {
    assert_engines_agree_on_every_generation(&[
        Constants::new(2, 2, 2, 1),
        Constants::new(2, 2, 2, 2),
    ]);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn engines_agree_on_every_generation_at_larger_bounds() {
    assert_engines_agree_on_every_generation(&[
        Constants::new(2, 3, 3, 2),
        Constants::new(3, 2, 2, 1),
    ]);
}

fn assert_engines_agree_on_every_generation(bounds: &[Constants]) {
    for &constants in bounds {
        for variant in Variant::ALL {
            for history in [false, true] {
                let model = Replication::<u64>::new(variant, constants, history).expect("fits");
                assert_engines_agree(&model);
                assert_symmetry_changes_no_result(&model);
            }
        }
    }
}

#[test]
fn engines_agree_on_isr_changes_in_flight() {
    for variant in AsyncIsrVariant::VARIANTS.iter().copied() {
        for constants in [
            AsyncIsrConstants::new(2, 3, 3),
            AsyncIsrConstants::new(3, 1, 2),
        ] {
            let model = AsyncIsr::new(variant, constants).expect("valid");
            assert_engines_agree(&model);
        }
        assert_symmetry_changes_no_result(
            &AsyncIsr::new(variant, AsyncIsrConstants::new(3, 1, 2)).expect("valid"),
        );
    }
}

#[test]
fn engines_agree_on_kip_966() {
    let none = Faults {
        brokers: 2,
        replicas: 2,
        records: 1,
        min_isr: 1,
        isr: 2,
        stops: 0,
        wipes: 0,
        fencings: 0,
        shrinks: 0,
        reassignments: 0,
        min_isr_changes: 0,
        spare_last: false,
        no_delays: false,
    };
    for variant in kip_966::Variant::VARIANTS.iter().copied() {
        let model = |faults| Kip966::<ALTER_REQUESTS>::new(variant, faults).expect("valid");
        assert_engines_agree(&model(Faults { wipes: 1, ..none }));
        // Two followers and two records may swap names.
        let alike = model(Faults {
            brokers: 3,
            replicas: 3,
            isr: 3,
            min_isr: 2,
            records: 2,
            ..none
        });
        assert_engines_agree(&alike);
        assert_symmetry_changes_no_result(&alike);
    }
}

#[test]
fn engines_agree_on_a_grid() {
    assert_engines_agree(&Grid {
        near: 5,
        ..Grid::new(40)
    });
}

#[test]
fn a_wider_word_changes_nothing() {
    let constants = Constants::new(2, 2, 2, 2);
    for variant in Variant::ALL {
        let narrow = Replication::<u64>::new(variant, constants, true).expect("fits");
        let wide = Replication::<u128>::new(variant, constants, true).expect("fits");
        let (narrow, wide) = (
            run(&narrow, Engine::Fast, 1, false),
            run(&wide, Engine::Fast, 1, false),
        );
        assert_eq!(comparable(&narrow), comparable(&wide));
    }
}

fn timestamp_models() -> impl Iterator<Item = Timestamps> {
    let conditions = [TimestampCondition::Overflow, TimestampCondition::ClockBack];
    itertools::iproduct!(TimestampRule::ALL, conditions).map(|(rule, condition)| {
        Timestamps::new(rule, condition, TimestampConstants::new(1, 2, 1)).expect("valid")
    })
}

#[test]
fn engines_agree_on_timestamps() {
    for model in timestamp_models() {
        assert_engines_agree(&model);
    }
}

#[test]
fn packing_is_undone_by_unpacking_in_every_reachable_state() {
    let states = |constants| {
        reachable(&AsyncIsr::new(AsyncIsrVariant::ShrinkImmediately, constants).expect("valid"))
    };
    assert_eq!(states(AsyncIsrConstants::new(2, 3, 3)), 1100);
    for model in timestamp_models() {
        assert!(reachable(&model) > 10);
    }
}

/// Packs and unpacks every reachable state; returns how many there are.
fn reachable<M: Compact>(model: &M) -> usize {
    let mut seen = model.init_states();
    let mut next = 0;
    while next < seen.len() {
        let state = seen[next];
        assert_eq!(model.unpack(model.pack(&state)), state);
        for state in model.next_states(&state) {
            if !seen.contains(&state) {
                seen.push(state);
            }
        }
        next += 1;
    }
    seen.len()
}

#[test]
fn limits_stop_both_engines_on_any_number_of_threads() {
    let grid = Grid {
        near: 3,
        ..Grid::new(2000)
    };
    for (engine, threads) in [
        (Engine::Fast, 1),
        (Engine::Fast, 2),
        (Engine::Stateright, 1),
        (Engine::Stateright, 2),
    ] {
        let run = |limits| {
            let options = Options {
                engine,
                threads,
                limits,
                ..Options::default()
            };
            check(&grid, &options, &mut |_| ())
        };
        let report = run(Limits {
            max_states: Some(10_000),
            ..Limits::default()
        });
        assert_eq!(
            (report.stopped, report.distinct_states),
            (Some(StopReason::MaxStates), 10_000)
        );
        assert_eq!(report.properties[0].verdict, Verdict::Violated);
        assert_eq!(
            report.properties[0].counterexample_states(),
            Some(4),
            "{engine:?}"
        );
        assert_eq!(report.properties[1].verdict, Verdict::Inconclusive);

        let report = run(Limits {
            max_memory: Some(100_000),
            ..Limits::default()
        });
        assert_eq!(
            report.stopped,
            Some(StopReason::Memory),
            "{engine:?} on {threads}"
        );
        assert!(report.distinct_states < 4_000_000);

        let interrupt = Some(Arc::new(AtomicBool::new(true)));
        let report = run(Limits {
            interrupt,
            ..Limits::default()
        });
        assert_eq!(report.stopped, Some(StopReason::Interrupt));
    }
}

#[test]
fn the_fast_engine_keeps_within_its_memory_limit() {
    let limit = 3_000_000;
    let mut most = 0;
    let limits = Limits {
        max_memory: Some(limit),
        ..Limits::default()
    };
    let options = Options {
        limits,
        ..Options::default()
    };
    let report = check(&Grid::new(2000), &options, &mut |progress| {
        most = most.max(progress.memory.expect("known"));
    });
    assert_eq!(report.stopped, Some(StopReason::Memory));
    assert!(most <= limit && most > limit / 3, "{most}");
    assert!(
        report.distinct_states > 50_000,
        "{}",
        report.distinct_states
    );
}

#[test]
fn a_limit_that_is_just_enough_is_no_limit() {
    let limits = Limits {
        max_states: Some(900),
        ..Limits::default()
    };
    for engine in [Engine::Fast, Engine::Stateright] {
        let options = Options {
            engine,
            limits: limits.clone(),
            ..Options::default()
        };
        let report = check(&Grid::new(30), &options, &mut |_| ());
        assert_eq!(
            (report.distinct_states, report.stopped),
            (900, None),
            "{engine:?}"
        );
    }
}

#[test]
fn a_panic_of_the_model_comes_through_on_any_number_of_threads() {
    let grid = Grid {
        trap: Some((100, 100)),
        ..Grid::new(300)
    };
    for engine in [Engine::Fast, Engine::Stateright] {
        for threads in [1, 2] {
            let result = std::panic::catch_unwind(|| run(&grid, engine, threads, false));
            let panic = result.expect_err("the model panics");
            let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
            let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
            assert!(
                text.is_some_and(|text| text.contains("trap")),
                "{engine:?} on {threads}"
            );
        }
    }
}

#[test]
fn progress_ends_at_the_total_count() {
    let mut last = None;
    let report = check(&Grid::new(500), &Options::default(), &mut |progress| {
        last = Some(*progress)
    });
    let last = last.expect("told at least once");
    assert_eq!((last.states, last.pending), (250_000, Some(0)));
    assert_eq!(last.depth, report.depth.expect("known"));
    assert!(last.states_per_second() > 0.0);
}

#[test]
fn a_search_that_dies_continues_from_its_last_periodic_save() {
    let model =
        Replication::<u64>::new(Variant::Kip101, Constants::new(2, 2, 2, 2), false).expect("fits");
    let folder = tempfile::tempdir().unwrap();
    let mut saved = SavedSearches::open(folder.path()).unwrap();
    saved.period = std::time::Duration::ZERO;
    let mut options = Options::default();
    options.limits.max_states = Some(3_000);
    // Progress is reported before the final save.
    let dies = || {
        Checker::compact(model.clone())
            .run_fast(&options, Some(&mut saved), &mut |_| panic!("killed"))
    };
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(dies)).is_err());
    let mut resumed = 0;
    let report = Checker::compact(model.clone()).run_fast(
        &Options::default(),
        Some(&mut saved),
        &mut |progress| resumed = progress.resumed,
    );
    assert!((1..=3_000).contains(&resumed), "{resumed}");
    assert_eq!(report.unwrap(), run(&model, Engine::Fast, 1, false));
}
