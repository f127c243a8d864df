//! How fast logs are read: `cargo bench -p isrlab-kafka --bench logs --profile release`.
//!
//! It measures the wall time from a plain file to the history, on one thread, so the machine must be idle.

use std::io::Write;
use std::time::Instant;

use isrlab_kafka::logs::{Logs, format_time};

const PARTITIONS: usize = 500;
/// 2026-03-01, in milliseconds since 1970.
const START_MS: i64 = 1_772_323_200_000;
const SHRINK: &str = "Shrinking ISR from 1,2,3 to 1,2. Leader: (highWatermark: 1500, endOffset: 1520). Out of sync \
    replicas: (brokerId: 3, endOffset: 1500, lastCaughtUpTimeMs: 1772323200000).";
const OTHER: &str = "[LocalLog partition=orders-7, dir=/var/lib/kafka] Rolled new log segment at offset 81234567 in 2 ms. \
    (kafka.log.LocalLog)";

/// Returns a log in which each ISR change follows `others` irrelevant lines.
fn log(changes: usize, others: usize) -> String {
    let mut text = String::new();
    for index in 0..changes {
        let (round, topic) = (index / PARTITIONS, index % PARTITIONS);
        let time = format_time(START_MS + round as i64 * 30_000);
        let change = match round % 3 {
            0 => SHRINK.to_owned(),
            1 => format!("ISR updated to 1,2 and version updated to {round}"),
            _ => format!("ISR updated to 1,2,3 and version updated to {round}"),
        };
        text += &format!("[{time}] INFO {OTHER}\n").repeat(others);
        text += &format!(
            "[{time}] INFO [Partition t{topic}-0 broker=1] {change} (kafka.cluster.Partition)\n"
        );
    }
    text
}

fn main() {
    // `cargo test` runs benchmarks, too: once, and small.
    let is_test = !std::env::args().any(|argument| argument == "--bench");
    let (rounds, lines) = if is_test { (1, 1_000) } else { (5, 500_000) };
    for (name, others) in [
        ("1 line in 100 is an ISR change", 99),
        ("only ISR changes", 0),
    ] {
        let changes = lines / (others + 1);
        let text = log(changes, others);
        let mut file = tempfile::NamedTempFile::new().expect("a file for the benchmark");
        file.write_all(text.as_bytes()).expect("space for the log");
        let measure = |_| {
            let start = Instant::now();
            let logs = Logs::read(&[file.path().to_owned()]).expect("a log");
            let elapsed = start.elapsed();
            assert_eq!(logs.input.event_lines().count(), changes);
            elapsed
        };
        let mut times: Vec<_> = (0..rounds).map(measure).collect();
        times.sort_unstable();
        let megabytes = text.len() as f64 / 1e6;
        let speed = megabytes / times[rounds / 2].as_secs_f64();
        println!("{name}: {megabytes:.0} MB, {speed:.0} MB/s (median of {rounds})");
    }
}
