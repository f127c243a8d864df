//! Threads, interrupts and errors at exact moments. `cli/tests/integration/search/parts.rs` tests the commands.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use isrlab_runner::fuzz::{Campaign, Fuzzer, Shrinking};
use isrlab_runner::{
    Control, Driver, ExitCode, Parts, Plan, PlanProgress, PlanResults, Records, Rounds, RunError,
    Seeds, Strategy, no_table, parallel, run_unobserved,
};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;

const TEXT: &str = "
    title = 't'
    duration = '300ms'
    compare = ['pre-4485', 'post-4485']
    brokers = 2
    topic = [{ name = 't', replicas = [1, 2] }]
    producer = [{ name = 'p', rate = '100/s' }]
    link.follower.latency = { kind = 'log-normal', median = '5ms', sigma = 0.5 }
";

/// Returns a sweep under two profiles, with `count` seeds.
pub(crate) fn plan(vary: &[&str], count: u64) -> Plan {
    Plan {
        axes: vary.iter().map(|axis| axis.parse().unwrap()).collect(),
        seeds: Seeds { first: 1, count },
        ..Plan::replay(Scenario::parse(TEXT, "t.toml").unwrap(), "t.toml")
    }
}

pub(crate) fn control(stop: &AtomicBool) -> Control<'_> {
    Control {
        stop,
        progress: &|_| {},
    }
}

/// Has two rounds, and finds the runs that it has read. It can interrupt the command between them.
struct TwoRounds<'a> {
    stop: Option<&'a AtomicBool>,
    seen: Vec<(usize, u64)>,
}

impl Strategy for TwoRounds<'_> {
    type Findings = Vec<(usize, u64)>;

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        for runs in [[(3, 1), (0, 1), (1, 1)], [(1, 3), (1, 2), (3, 2)]] {
            rounds.run(runs, 0, |record| self.seen.push((record.cell, record.seed)))?;
            self.stop.inspect(|stop| stop.store(true, Relaxed));
        }
        Ok(())
    }

    fn add_up(
        self,
        plan: &Plan,
        records: Records<'_>,
    ) -> Result<(PlanResults, Self::Findings), RunError> {
        Ok((PlanResults::of(plan, records)?, self.seen))
    }
}

#[test]
fn rounds_add_up_to_one_plan_and_resume() {
    let plan = plan(&["producer.p.rate=50/s,100/s"], 1);
    let lab = tempfile::tempdir().unwrap();
    let resumed = AtomicUsize::new(0);
    let run = |parts, stop: Option<&AtomicBool>| {
        let driver = Driver {
            control: stop.map_or(Control::default(), control),
            parts,
            on_resume: Some(&|runs| resumed.store(runs, Relaxed)),
            ..Driver::default()
        };
        let strategy = TwoRounds {
            stop,
            seen: Vec::new(),
        };
        driver.run(&plan, strategy, no_table).unwrap()
    };

    // An interrupt between two rounds leaves the second one missing.
    let (results, seen) = run(Some(lab.path()), Some(&AtomicBool::new(false)));
    assert_eq!(results.outcome().exit_code(), ExitCode::Inconclusive);
    assert_eq!((seen.len(), resumed.load(Relaxed)), (3, 0));

    for parts in [Some(lab.path()), None] {
        let (results, seen) = run(parts, None);
        assert_eq!(resumed.load(Relaxed), 3);
        assert_eq!(seen, [(0, 1), (1, 1), (3, 1), (1, 2), (1, 3), (3, 2)]);

        let cells = results.cells.iter().map(|cell| (cell.cell, cell.runs));
        assert_eq!(cells.collect::<Vec<_>>(), [(0, 1), (1, 3), (3, 2)]);
        assert_eq!(results.outcome().exit_code(), ExitCode::Held);
    }
}

#[test]
fn an_interrupted_plan_repeats_no_run() {
    // Each part has two runs, and one part is in both cells.
    let mut plan = plan(&[], 129);
    let (lab, runs) = (tempfile::tempdir().unwrap(), AtomicUsize::new(0));
    for (stop_at, threads) in [(1, 1), (20, 3), (129, 2), (258, 2)] {
        plan.threads = threads;
        let stop = AtomicBool::new(false);
        let parts = Parts::open(&plan, lab.path(), control(&stop)).unwrap();
        assert_eq!(parts.runs_resumed, runs.load(Relaxed));
        let ran = parts.run(&|cell, seed, keep_going| {
            Ok(keep_going(SimTime::ZERO).then(|| {
                stop.fetch_or(runs.fetch_add(1, Relaxed) + 1 == stop_at, Relaxed);
                run_unobserved(cell, seed, &mut |_| true).unwrap().unwrap()
            }))
        });
        ran.unwrap();
        let mut results = PlanResults::of(&plan, parts.records()).unwrap();

        // Only the seeds that both profiles have finished form pairs.
        results.compare(&parts, |_| Ok(())).unwrap();
        let seeds: Vec<_> = parts.records().map(|record| record.unwrap().seed).collect();
        let repeated = seeds.len() - seeds.iter().collect::<BTreeSet<_>>().len();
        let pairs = results.differences.first().map_or(0, |comparison| {
            comparison
                .metric(isrlab_runner::Statistic::SHRUNK)
                .difference
                .count()
        });
        assert_eq!(pairs, repeated as u64);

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
        Mutex::new(PlanProgress::default()),
    );
    let control = Control {
        stop: &AtomicBool::new(false),
        progress: &|progress| *last.lock().unwrap() = *progress,
    };
    let plan = plan(&[], 2);
    let parts = Parts::open(&plan, lab.path(), control).unwrap();
    parts.run(&run_unobserved).unwrap();
    let last = *last.lock().unwrap();
    assert_eq!([last.runs, last.runs_done], [4; 2]);
    assert_eq!([last.virtual_ns, last.virtual_ns_done], [1_200_000_000; 2]);
}

#[test]
fn a_refused_run_is_bad_input_and_names_its_cell() {
    let (lab, stop) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
    let mut plan = plan(&[], 3);
    plan.profiles.truncate(1);
    let parts = Parts::open(&plan, lab.path(), control(&stop)).unwrap();
    let error = parts
        .run(&|_, _, _| Err(RunError::refused("why")))
        .unwrap_err();
    assert_eq!(error.exit_code(), ExitCode::BadInput);
    let text = error.to_string();
    assert!(text.contains("pre-4485") && text.contains("why"), "{text}");
}

#[test]
fn results_end_before_the_first_task_without_one() {
    for threads in [1, 2, 7] {
        let results = parallel(threads, usize::MAX, |index| {
            Ok((index != 100).then_some(index))
        });
        assert_eq!(results.unwrap(), (0..100).collect::<Vec<_>>());
    }
}

#[test]
#[should_panic = "as planned"]
fn a_panic_in_one_thread_reaches_the_caller() {
    let _ = parallel(2, 500, |index| {
        assert!(index != 1, "as planned");
        Ok(Some(()))
    });
}

#[test]
#[ignore = "waits for the interval between two saves: .ci/full searches"]
fn a_campaign_is_saved_while_it_runs() {
    let (lab, stop) = (tempfile::tempdir().unwrap(), &AtomicBool::new(false));
    let plan = Plan {
        seeds: Seeds {
            first: 5,
            count: 1_024,
        },
        threads: 1,
        ..Plan::replay(isrlab_runner::fuzz::random_cluster(), "random")
    };
    let progress = &|_: &_| match Parts::<Campaign>::open(&plan, lab.path(), control(stop))
        .unwrap()
        .runs_resumed
    {
        0 => std::thread::sleep(Duration::from_secs(2)),
        _ => stop.store(true, Relaxed),
    };
    let parts = Parts::open(&plan, lab.path(), Control { stop, progress }).unwrap();
    Fuzzer::new(plan.clone(), None, Shrinking::On)
        .run(&parts)
        .unwrap();
    assert!(stop.load(Relaxed));
}
