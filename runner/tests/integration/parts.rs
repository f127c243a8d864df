//! Threads, interrupts and errors at exact moments. `cli/tests/integration/parts.rs` tests the commands.

use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use isrlab_runner::{Control, ExitCode, Parts, Plan, Progress, RunError, parallel, run_unobserved};
use isrlab_sim::engine::SimTime;

use crate::common::{assert_has, control, judged, plan, sample, scripted, summary};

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

#[test]
fn an_interrupted_plan_repeats_no_run() {
    // Each part has two runs, and one part is in both cells.
    let mut plan = plan(&["pre-4485", "post-4485"], 129);
    let (lab, runs) = (tempfile::tempdir().unwrap(), AtomicUsize::new(0));
    for (stop_at, threads) in [(1, 1), (20, 3), (129, 2), (258, 2)] {
        plan.threads = threads;
        let stop = AtomicBool::new(false);
        let mut parts = Parts::open(&plan, lab.path(), control(&stop)).unwrap();
        assert_eq!(parts.runs_resumed, runs.load(Relaxed));
        let ran = parts.run(&|cell, seed, keep_going| {
            Ok(keep_going(SimTime::ZERO).then(|| {
                stop.fetch_or(runs.fetch_add(1, Relaxed) + 1 == stop_at, Relaxed);
                judged(cell, seed, summary()).record
            }))
        });
        let results = ran.and_then(|()| parts.results(|_| Ok(()))).unwrap();
        assert_eq!(results.runs_finished, runs.load(Relaxed) as u64);
        let code = if stop_at < plan.runs() {
            ExitCode::Inconclusive
        } else {
            ExitCode::Held
        };
        assert_eq!(results.outcome().exit_code(), code);
    }
}

#[test]
fn progress_reaches_the_total() {
    let (lab, last) = (
        tempfile::tempdir().unwrap(),
        Mutex::new(Progress::default()),
    );
    let control = Control {
        stop: &AtomicBool::new(false),
        progress: &|progress| *last.lock().unwrap() = *progress,
    };
    let plan = plan(&["pre-4485", "post-4485"], 2);
    let mut parts = Parts::open(&plan, lab.path(), control).unwrap();
    parts.run(&run_unobserved).unwrap();
    let last = *last.lock().unwrap();
    assert_eq!([last.runs, last.runs_done], [4; 2]);
    assert_eq!(
        [last.virtual_ns, last.virtual_ns_done],
        [120_000_000_000; 2]
    );
}

#[test]
fn a_refused_run_is_bad_input_and_names_its_cell() {
    let (lab, stop) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
    let plan = plan(&["pre-4485"], 3);
    let mut parts = Parts::open(&plan, lab.path(), control(&stop)).unwrap();
    let error = parts
        .run(&|_, _, _| Err(RunError::refused("why")))
        .unwrap_err();
    assert_eq!(error.exit_code(), ExitCode::BadInput);
    assert_has(&error.to_string(), &["pre-4485", "why"]);
}

#[test]
#[should_panic = "as planned"]
fn a_panic_in_one_thread_reaches_the_caller() {
    let _ = parallel(2, 500, |index| {
        assert!(index != 1, "as planned");
        Ok(Some(()))
    });
}
