//! Distinct states per second of both engines on the replication models.
//!
//! ```text
//! cargo bench -p isrlab-models                    # kip-320, 3 replicas, log size 2, 2 records, leader epochs 0 to 2
//! cargo bench -p isrlab-models -- --threads 2 --runs 10
//! ```
//!
//! Prints CPU and wall time of the best of some runs, the ratio to TLC's 39 s on the same
//! specification (two cores, quiet machine), and checks the count each time.

use std::time::{Duration, Instant};

use isrlab_checker::{Engine, Options, Report, check};
use isrlab_models::replication::{Constants, Replication, Variant};

/// TLC's time for kip-320 with 3 replicas, log size 2, 2 records, leader epochs 0 to 2, in seconds.
const TLC_SECONDS: f64 = 39.0;
/// Distinct states of that space.
const STATES: u64 = 737_794;

/// Returns the number after `option` on the command line.
fn argument(option: &str) -> Option<usize> {
    let value = std::env::args()
        .skip_while(|argument| argument != option)
        .nth(1)?;
    Some(value.parse().expect("a number"))
}

fn main() {
    let (threads, runs) = (
        argument("--threads").unwrap_or(2),
        argument("--runs").unwrap_or(5),
    );
    println!(
        "kip-320, 3 replicas, log size 2, 2 records, leader epochs 0 to 2: {STATES} distinct states; TLC: {TLC_SECONDS} s on two cores"
    );
    println!("engine      threads  wall s  CPU s  M states/s  times TLC (wall)  memory MB");
    let rows = [
        (Engine::Stateright, 1),
        (Engine::Fast, 1),
        (Engine::Fast, threads),
    ];
    for (engine, threads) in rows {
        let best = (0..runs.max(1))
            .map(|_| measure(engine, threads))
            .min_by_key(|m| m.wall);
        let Measured { wall, cpu, memory } = best.expect("at least one run");
        let wall = wall.as_secs_f64();
        println!(
            "{:<11} {threads:>7}  {wall:>6.3}  {:>5.3}  {:>10.2}  {:>16.0}  {:>9.1}",
            engine.name(),
            cpu.as_secs_f64(),
            STATES as f64 / wall / 1e6,
            TLC_SECONDS / wall,
            memory as f64 / 1e6
        );
    }
}

struct Measured {
    wall: Duration,
    cpu: Duration,
    memory: u64,
}

fn measure(engine: Engine, threads: usize) -> Measured {
    let model =
        Replication::<u64>::new(Variant::Kip320, Constants::new(3, 2, 2, 2), false).expect("fits");
    let options = Options {
        engine,
        threads,
        ..Options::default()
    };
    let mut memory = 0;
    let (started, cpu) = (Instant::now(), process_cpu());
    let report: Report = check(&model, &options, &mut |progress| {
        memory = memory.max(progress.memory.unwrap_or(0))
    });
    let measured = Measured {
        wall: started.elapsed(),
        cpu: process_cpu().saturating_sub(cpu),
        memory,
    };
    assert_eq!(
        (report.distinct_states, report.is_complete()),
        (STATES, true)
    );
    measured
}

/// CPU time of this process so far, to 10 ms; zero where the system does not report it.
fn process_cpu() -> Duration {
    const TICKS_PER_SECOND: u64 = 100;
    let Ok(text) = std::fs::read_to_string("/proc/self/stat") else {
        return Duration::ZERO;
    };
    // The fields after the name, which ends at the last parenthesis: user and system time are the
    // 12th and 13th.
    let fields: Vec<&str> = text
        .rsplit(')')
        .next()
        .unwrap_or("")
        .split_whitespace()
        .collect();
    let ticks: u64 = fields
        .iter()
        .skip(11)
        .take(2)
        .filter_map(|field| field.parse::<u64>().ok())
        .sum();
    Duration::from_millis(ticks * 1000 / TICKS_PER_SECOND)
}
