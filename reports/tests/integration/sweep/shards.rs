//! Sweeps on many workers, without an engine. `cli/python/tests` has the tests on Dask.

use isrlab_runner::shards::{Sharded, Worker, Workers, runs_done};

use super::*;

static NO_STOP: AtomicBool = AtomicBool::new(false);

/// Counts runs, and sets `stop` after `limit` of them.
#[derive(Default)]
struct Stopping {
    runs: AtomicUsize,
    limit: usize,
    stop: AtomicBool,
}

impl Simulator for Stopping {
    fn run(
        &self,
        spec: &ClusterSpec,
        seed: u64,
        every: Option<SimDuration>,
        watch: &mut dyn isrlab_sim::cluster::Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> RunStop {
        let ended = ClusterSimulator.run(spec, seed, every, watch, keep_going);
        self.stop.store(
            self.runs.fetch_add(1, Ordering::Relaxed) + 1 == self.limit,
            Ordering::Relaxed,
        );
        ended
    }
}

fn round(sweep: &Sharded) -> PathBuf {
    sweep
        .next_round(Workers {
            count: 3,
            short_shards: false,
        })
        .unwrap()
        .unwrap()
        .folder
}

fn work(round: &Path, simulator: &dyn Simulator, stop: &AtomicBool) -> Result<(), RunError> {
    Worker {
        simulator,
        stop,
        after_run: &|| {},
    }
    .work(round)
}

/// Returns the number of runs that the worker did.
fn work_up_to(limit: usize, round: &Path) -> usize {
    let worker = Stopping {
        limit,
        ..Stopping::default()
    };
    work(round, &worker, &worker.stop).unwrap();
    worker.runs.into_inner()
}

/// A plan of 36 runs, and its files from one machine.
fn lab() -> (tempfile::TempDir, Plan, Vec<(String, Vec<u8>)>) {
    let lab = tempfile::tempdir().unwrap();
    let plan = plan(lab.path().join("s"), &VARY, 3);
    run(&plan);
    let wanted = contents(out(&plan));
    (lab, plan, wanted)
}

#[test]
fn a_sweep_moves_to_workers_that_die_and_no_run_is_repeated() {
    let (_lab, plan, wanted) = lab();
    let here = Stopping {
        limit: 5,
        ..Stopping::default()
    };
    sweeps(&here, &here.stop).start(&plan).unwrap();
    // With several threads, a journal has gaps and is out of order.
    let journal = out(&plan).join("journal.jsonl");
    let text = std::fs::read_to_string(&journal).unwrap();
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    std::fs::write(&journal, [0, 5, 1, 4].map(|at| lines[at]).concat()).unwrap();
    let sweep = Sharded::open(sweeps(&ClusterSimulator, &NO_STOP), out(&plan), 1)
        .unwrap()
        .unwrap();
    assert_eq!(work_up_to(7, &round(&sweep)), 7);
    assert_eq!(runs_done(out(&plan)).unwrap(), 10);
    assert_eq!(work_up_to(100, &round(&sweep)), 26);
    sweep.merge().unwrap();
    assert!(contents(out(&plan)) == wanted);
}

#[test]
fn a_worker_that_was_taken_for_dead_duplicates_no_row() {
    let (_lab, plan, wanted) = lab();
    let sweep = Sharded::start(sweeps(&ClusterSimulator, &NO_STOP), plan.clone()).unwrap();
    let late = round(&sweep);
    work_up_to(4, &round(&sweep));
    work_up_to(10, &round(&sweep));
    work_up_to(8, &late);
    drop(sweep);
    resume(out(&plan), &ClusterSimulator).unwrap();
    assert!(contents(out(&plan)) == wanted);
}

#[test]
fn a_worker_of_another_version_refuses() {
    let (_lab, plan, _) = lab();
    let round = round(&Sharded::start(sweeps(&ClusterSimulator, &NO_STOP), plan).unwrap());
    let order = std::fs::read_to_string(round.join("round.json")).unwrap();
    std::fs::write(
        round.join("round.json"),
        order.replace(isrlab_runner::VERSION, "0.0.1"),
    )
    .unwrap();
    let error = work(&round, &ClusterSimulator, &NO_STOP).unwrap_err();
    assert!(
        error.to_string().contains("the sweep needs 0.0.1"),
        "{error}"
    );
}

#[test]
fn a_damaged_journal_is_named_and_the_advice_helps() {
    let (_lab, plan, wanted) = lab();
    let round = round(&Sharded::start(sweeps(&ClusterSimulator, &NO_STOP), plan.clone()).unwrap());
    work_up_to(100, &round);
    let journal = round.join("0.jsonl");
    let text = std::fs::read_to_string(&journal).unwrap();
    std::fs::write(&journal, text.replacen("\"run\":0", "\"run\":1", 1)).unwrap();
    let error = resume(out(&plan), &ClusterSimulator).err().unwrap();
    assert!(error.to_string().contains("0.jsonl, line 2"), "{error}");
    std::fs::write(&journal, text.split_inclusive('\n').next().unwrap()).unwrap();
    resume(out(&plan), &ClusterSimulator).unwrap();
    assert!(contents(out(&plan)) == wanted);
}
