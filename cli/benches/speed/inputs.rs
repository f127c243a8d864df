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

/// Returns a company's cluster: 30 brokers, 6,000 partitions in 300 topics, and 50,000 records/s. `fault` has its keys.
fn company(fault: &str) -> String {
    let sizes = [&[120, 48, 48][..], &[24; 7], &[12; 16], &[6; 4]].concat();
    let rates = [2500, 1000, 500, 400, 200, 150, 100, 80, 50, 20];
    let rack = |number: usize| ["a", "b", "c"][number % 3];
    let mut text = format!(
        "title = 'A company'\nduration = '120s'\nbrokers = 30\nracks = ['a', 'b', 'c']
        controller.voters = ['rack a', 'rack b', 'rack c']\nsettings.min.insync.replicas = 2
        fault = [{{ name = 'f', at = '20s', {fault} }}]
        expect = [{{ that = 'no long outage', holds = 'unavailable_ms_max <= 15s' }}]\n"
    );
    for n in 0..300 {
        text += &format!(
            "[[topic]]\nname = 't{n}'\npartitions = {}\nreplication.factor = 3\n",
            sizes[n % 30]
        );
    }
    for n in 0..100 {
        let (topic, rate, rack) = (n / 10 * 30 + n % 10, rates[n % 10], rack(n));
        text += &format!(
            "[[producer]]\nname = 'p{n}'\ntopic = 't{topic}'\nrate = '{rate}/s'\nrecord.bytes = 1000\nclient.rack = '{rack}'\n"
        );
    }
    for n in 0..30 {
        let (topic, rack) = (n / 3 * 30 + n % 3, rack(n));
        text +=
            &format!("[[consumer]]\nname = 'c{n}'\ntopic = 't{topic}'\nclient.rack = '{rack}'\n");
    }
    text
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
    let crash = "kind = 'crash', broker = 1, restart.after = '20s'";
    fs::write(folder.join("company.toml"), company(crash))?;
    fs::write(
        folder.join("company-rack.toml"),
        company("kind = 'partition', from = 'rack a', for = '20s'"),
    )?;
    for count in [1_000, 8_000] {
        let limits = (0..count).map(|n| {
            format!(
                "[[expect]]\nthat = 'limit {n}'\nholds = 'unavailable_ms_max <= {}s'\n",
                90 + n
            )
        });
        fs::write(
            folder.join(format!("limits-{count}.toml")),
            shop(1) + &String::from_iter(limits),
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
