//! Creates the files that the benchmark's commands read.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use crate::CHECKOUT;

/// Returns a shop's cluster in which a broker crashes. `size` multiplies its partitions and its producers.
pub(crate) fn shop(size: u32) -> String {
    let orders = 24 * size;
    let clicks = 36 * size;
    let producers = 2 * size;
    format!(
        r#"
title = "A shop"
duration = "60s"
brokers = 6
racks = ["a", "b", "c"]
settings = {{ min.insync.replicas = 2 }}
topic = [
    {{ name = "orders", partitions = {orders}, replication.factor = 3 }},
    {{ name = "clicks", partitions = {clicks}, replication.factor = 3 }},
]
producer = [
    {{ name = "till", topic = "orders", count = {producers}, rate = "10/s", partition = "round-robin" }},
    {{ name = "web", topic = "clicks", count = {producers}, rate = "20/s", acks = 1 }},
]
consumer = [{{ name = "billing", topic = "orders" }}]
fault = [{{ name = "down", kind = "crash", broker = 2, at = "10s", restart.after = "20s" }}]
"#
    )
}

/// Writes a broker's log with `changes` ISR changes, and `others` lines of another kind before each.
fn write_log(path: &Path, changes: u32, others: usize) -> io::Result<()> {
    let mut file = io::BufWriter::new(fs::File::create(path)?);
    let other = "[LocalLog partition=t-7, dir=/var/lib/kafka] Rolled new log segment at offset 81234567 in 2 ms.";

    for change in 0..changes {
        let round = change / 1_000;
        let id = change % 1_000;
        let head = format!(
            "[2026-03-01 00:{:02}:{:02},{id:03}] INFO",
            round / 60,
            round % 60
        );
        let before = format!("{head} {other} (kafka.log.LocalLog)\n").repeat(others);
        let isr = ["1,2,3", "1,2"][round as usize % 2];
        let change = format!("ISR updated to {isr} and version updated to {round}");
        writeln!(file, "{before}{head} [Partition t-{id} broker=1] {change}")?;
    }
    file.flush()
}

/// Copies the files of `workloads` into `folder`, and generates the others that `line` needs.
pub(crate) fn create(folder: &Path, line: &str) -> io::Result<()> {
    for file in fs::read_dir(format!("{CHECKOUT}/cli/benches/workloads"))? {
        let file = file?;
        fs::copy(file.path(), folder.join(file.file_name()))?;
    }

    if line.contains("recorded.toml") {
        let times: Vec<_> = (0..200_000).map(|row| (row * 1_200).to_string()).collect();
        fs::write(
            folder.join("load.csv"),
            format!("time_us\n{}\n", times.join("\n")),
        )?;
    }
    for size in [1, 10] {
        let scenario = shop(size);
        let limit = "expect = [{ that = 'no outage', holds = 'unavailable_ms_max <= 1s' }]";
        fs::write(
            folder.join(format!("failing-{size}.toml")),
            format!("{scenario}{limit}"),
        )?;
        fs::write(folder.join(format!("shop-{size}.toml")), scenario)?;

        let log = format!("server-{size}.log");
        if line.contains(&log) {
            write_log(&folder.join(log), 5_000 * size, 9)?;
        }
    }
    if line.contains("changes.log") {
        write_log(&folder.join("changes.log"), 200_000, 0)?;
    }
    Ok(())
}
