//! How well a sweep uses the cores: `cargo bench -p isrlab-reports --bench sweep`.
//!
//! Runs the same sweep with 1, 2, … threads, up to the number of cores. Efficiency is the time with
//! one thread ÷ (threads × the time with that many threads): 1.0 is linear. It is wall time, so the
//! machine must be idle. The parts and the tables of the runs are written.

use std::sync::atomic::AtomicBool;
use std::time::Instant;

use cpu_time::ProcessTime;
use isrlab_reports::table::RunTables;
use isrlab_runner::folder::{Folder, FolderKind, Manifest};
use isrlab_runner::{Control, Parts, Plan, RunError, Seeds, run_unobserved};
use isrlab_scenarios::Scenario;

const ROUNDS: usize = 5;

/// Wall and CPU seconds of a sweep, and its runs.
fn measure(threads: usize, seeds: u64) -> Result<(f64, f64, u64), RunError> {
    let folder = tempfile::tempdir().expect("a folder for the benchmark");
    let scenario = Scenario::from_library("flapping-map").expect("a scenario of the library");
    let axes = scenario
        .sweep()
        .expect("it has a [sweep] table")
        .axes
        .clone();
    let plan = Plan {
        kind: FolderKind::Sweep,
        axes,
        seeds: Seeds {
            first: 1,
            count: seeds,
        },
        threads,
        ..Plan::replay(scenario, "flapping-map")
    };
    let control = Control {
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let (wall, cpu) = (Instant::now(), ProcessTime::now());
    let mut folder = Folder::claim(folder.path(), Manifest::of(&plan), false)?;
    let path = folder.parts()?;
    let mut parts = Parts::open(&plan, &path, control)?;
    parts.run(&run_unobserved)?;
    let mut tables = RunTables::create(&mut folder, &plan, None)?;
    let results = parts.results(|record| tables.add(record))?;
    tables.commit()?;
    Ok((
        wall.elapsed().as_secs_f64(),
        cpu.elapsed().as_secs_f64(),
        results.runs_finished,
    ))
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn main() {
    // `cargo test` runs benchmarks, too: once, and small.
    let is_test = !std::env::args().any(|argument| argument == "--bench");
    let (rounds, seeds) = if is_test { (1, 1) } else { (ROUNDS, 40) };
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    let mut times: Vec<(Vec<f64>, Vec<f64>)> = vec![(vec![], vec![]); cores];
    let mut runs = 0;
    for _ in 0..rounds {
        for threads in 1..=cores {
            let (wall, cpu, done) = measure(threads, seeds).expect("the sweep runs");
            times[threads - 1].0.push(wall);
            times[threads - 1].1.push(cpu);
            runs = done;
        }
    }
    let medians: Vec<(f64, f64)> = times
        .into_iter()
        .map(|(wall, cpu)| (median(wall), median(cpu)))
        .collect();
    println!(
        "flapping-map, {runs} runs of 120 s of virtual time, medians of {rounds}; efficiency 1.0 is linear"
    );
    println!(
        "{:>7}  {:>8}  {:>8}  {:>9}  {:>10}",
        "threads", "wall s", "CPU s", "runs/s", "efficiency"
    );
    for (index, (wall, cpu)) in medians.iter().enumerate() {
        let threads = index + 1;
        let efficiency = medians[0].0 / (threads as f64 * wall);
        println!(
            "{threads:>7}  {wall:>8.2}  {cpu:>8.2}  {:>9.0}  {efficiency:>10.2}",
            runs as f64 / wall
        );
    }
}
