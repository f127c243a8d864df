//! Measures whole commands, and prints their time and memory. See `docs/reference/performance.md`.
//!
//! Each row of the table is one piece of [`Work`]. A *baseline* is another build of isrlab to compare with.
//! A *round* measures the work once with each build, and a row shows the medians of its rounds.

use std::error::Error;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Instant;
use std::{fs, io};

use clap::Parser;
use wait4::Wait4;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The resources that one command used.
struct Cost {
    cpu_s: f64,
    wall_s: f64,
    peak_mb: f64,
    /// The distinct states of a model check that prints JSON; 0 for other commands.
    states: f64,
}

const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// The commands that are measured by default. Their scenario files are in `workloads`, except for `mine.toml`.
const COMMANDS: [&str; 15] = [
    "replay kafka-4485",
    "replay kafka-4485 --profile post-4485",
    "replay wide.toml",
    "replay production.toml",
    "fuzz --profile kafka-4.4 --seeds 768 --no-shrink",
    "fuzz mine.toml --seeds 128 --no-shrink",
    "sweep map.toml",
    "worst zones.toml",
    "worst zones.toml --set brokers=60",
    "worst zones.toml --faults 2",
    "check isr --format json",
    "check cluster --format json",
    "check mirror-lag",
    "check share-lag",
    "check timestamps",
];
/// The commands that `--more` adds.
const MORE_COMMANDS: [&str; 13] = [
    "replay rolling.toml",
    "logs server.log",
    "replay many-partitions.toml",
    "replay broker-replaced.toml",
    "replay small-faulty.toml",
    "replay small-faulty.toml --profile kafka-4.4 --rule equal-leo",
    "fuzz fuzz.toml --seeds 16384 --no-shrink",
    "check cluster --disk-losses 1 --every-order",
    "check cluster --search stale-fetch-offset-fixed",
    "check cluster --search kafka-4.4-fixed",
    // The onset of flapping, in the same range: in steps of 40 %, by a search, and in steps of 5 %. The last takes several minutes.
    "sweep flapping-map",
    "sweep flapping-map --find producer.p.arrivals.rate=90/s..5600/s --where isr_shrinks>0",
    "sweep flapping-map --vary producer.p.arrivals.rate=90/s..5600/s/86/log \
     --vary link.follower.latency.median=1.75ms,2.5ms,3.5ms,5ms,7ms,10ms,14ms,20ms",
];

/// Relative paths start at the root of this checkout.
#[derive(Parser)]
struct Options {
    /// Measure only the rows whose names contain one of these texts
    filters: Vec<String>,
    /// Take turns with this program, or with a release build of this checkout
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// Print the medians of this many measurements
    #[arg(long, default_value = "1")]
    rounds: std::num::NonZeroUsize,
    /// Add long replays, a rule file, logs, checks of a cluster and the sweeps of flapping-map
    #[arg(long)]
    more: bool,
    /// Add the README's first two commands and a release build, once in a fresh clone of each checkout
    #[arg(long)]
    builds: bool,
    /// Cargo passes this.
    #[arg(long, hide = true)]
    bench: bool,
}

/// The work that one row measures.
enum Work {
    /// A command line without the program's name.
    Command { line: &'static str, threads: usize },
    /// The text of a scenario to replay.
    Replay(String),
    /// The text of a scenario for the playground's server.
    Click(String),
}

/// Returns the name and the text of the playground's first scenario in another size, after "Kill".
fn cluster(brokers: u32, partitions: u32, rate: u32) -> (String, String) {
    let mut text = isrlab_playground::DEFAULT_SCENARIO.to_owned();
    for (old, new) in [
        ("brokers = 3", format!("brokers = {brokers}")),
        ("partitions = 3", format!("partitions = {partitions}")),
        ("300/s", format!("{rate}/s")),
    ] {
        assert!(text.contains(old), "the scenario lacks {old}");
        text = text.replace(old, &new);
    }

    text +=
        "[[fault]]\nname = 'kill'\nkind = 'crash'\nbroker = 1\nat = '30s'\nrestart.after = '30s'";
    let name = format!("{brokers} brokers, {partitions} partitions, {rate} records/s");
    (name, text)
}

/// Returns the name and the work of each row that the options select.
fn rows(options: &Options) -> Vec<(String, Work)> {
    let (name, text) = cluster(100, 10_000, 300);
    let mut rows = vec![(format!("click: {name}"), Work::Click(text))];
    let command = |line| (format!("`{line}`"), Work::Command { line, threads: 1 });
    rows.extend(COMMANDS.map(command));

    for threads in (1..=isrlab_runner::cores().ilog2()).map(|power| 1 << power) {
        let line = "sweep map.toml";
        let name = format!("`{line}`, {threads} threads");
        rows.push((name, Work::Command { line, threads }));
    }

    for (what, (name, text)) in [
        ("base", cluster(10, 1_000, 300)),
        ("more records", cluster(10, 1_000, 1_500)),
        ("more records", cluster(10, 1_000, 7_500)),
        ("more partitions", cluster(10, 10_000, 300)),
        ("more brokers", cluster(30, 1_000, 300)),
        ("more brokers", cluster(100, 1_000, 300)),
    ] {
        rows.push((format!("{what}: {name}"), Work::Replay(text)));
    }

    if options.more {
        rows.extend(MORE_COMMANDS.map(command));
    }
    let filters = &options.filters;
    rows.retain(|(name, _)| {
        filters.is_empty() || filters.iter().any(|filter| name.contains(filter))
    });
    rows
}

/// Returns the exit code and the cost of a process with its children.
fn wait(child: Child, start: Instant) -> Result<(Option<i32>, Cost)> {
    let wait4::ResUse { status, rusage } = child.wait4()?;
    let cost = Cost {
        cpu_s: (rusage.utime + rusage.stime).as_secs_f64(),
        wall_s: start.elapsed().as_secs_f64(),
        peak_mb: rusage.maxrss as f64 / 1e6,
        states: 0.0,
    };
    Ok((status.code(), cost))
}

/// Runs a command with its output in `log`. Fails unless it exits with one of `codes`.
fn run(command: &mut Command, codes: &[i32], log: &Path) -> Result<Cost> {
    let file = fs::File::create(log)?;
    let start = Instant::now();
    let child = command.stdout(file.try_clone()?).stderr(file).spawn()?;
    let (code, mut cost) = wait(child, start)?;
    if !code.is_some_and(|code| codes.contains(&code)) {
        eprintln!("{}", fs::read_to_string(log)?);
        return Err(format!("{command:?} exited with {code:?}").into());
    }

    for line in fs::read_to_string(log)?.lines() {
        if let Some(states) = line.trim().strip_prefix("\"distinct_states\": ") {
            cost.states += states.trim_end_matches(',').parse::<f64>()?;
        }
    }
    Ok(cost)
}

/// Runs Cargo with the arguments in `line`, and with the checkout's own `target` folder.
fn cargo(checkout: &Path, line: &str) -> Result<Cost> {
    let mut cargo = Command::new("cargo");
    cargo.args(line.split(' ')).current_dir(checkout);
    cargo.env("CARGO_TARGET_DIR", checkout.join("target"));
    run(&mut cargo, &[0], tempfile::NamedTempFile::new()?.path())
}

/// Asks the playground's server for a run, as the page does after a click.
fn click(server: &mut Child, text: &str) -> Result<()> {
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().ok_or("no pipe")?).read_line(&mut line)?;
    let (_, url) = line.trim().split_once("http://").ok_or("no URL")?;
    let (host, path) = url.split_once('/').ok_or("no path")?;

    let body = serde_json::json!({ "type": "run", "name": "mine", "profiles": [], "text": text });
    let mut stream = TcpStream::connect(host)?;
    let length = body.to_string().len();
    let head = format!("POST /{path}request HTTP/1.1\r\nHost: {host}\r\nContent-Length: {length}");
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;

    // The fencing of the killed broker shows that the simulation ran.
    match io::read_to_string(stream)? {
        response if response.contains(r#""fenced"]"#) => Ok(()),
        response => Err(format!("the playground responded with {response:.500}").into()),
    }
}

/// Writes a broker's log of 500,000 lines, of which one in 100 is an ISR change.
fn write_log(path: &Path) -> Result<()> {
    let mut file = io::BufWriter::new(fs::File::create(path)?);
    let other = "[LocalLog partition=t-7, dir=/var/lib/kafka] Rolled new log segment at offset 81234567 in 2 ms.";
    for (round, isr) in ["1,2", "1,2,3"].repeat(5).iter().enumerate() {
        let head = format!("[2026-03-01 00:0{round}:00,000] INFO");
        let others = format!("{head} {other} (kafka.log.LocalLog)\n").repeat(99);
        let change = format!("ISR updated to {isr} and version updated to {round}");
        for id in 0..500 {
            writeln!(file, "{others}{head} [Partition t-{id} broker=1] {change}")?;
        }
    }
    Ok(file.flush()?)
}

/// Does `work` once with this build of isrlab, in a new folder.
fn measure(program: &Path, work: &Work) -> Result<Cost> {
    let folder = tempfile::tempdir()?;
    let mine = folder.path().join("mine.toml");
    let log = folder.path().join("log");
    let mut isrlab = Command::new(program);
    isrlab.current_dir(&folder);

    let (line, threads) = match work {
        Work::Click(text) => {
            isrlab.args(["play", "--port", "0"]).stderr(Stdio::null());
            let start = Instant::now();
            let mut server = isrlab.stdout(Stdio::piped()).spawn()?;
            let clicked = click(&mut server, text);
            server.kill()?;
            let (_, cost) = wait(server, start)?;
            return clicked.map(|()| cost);
        }
        Work::Command {
            line: line @ "logs server.log",
            ..
        } => {
            write_log(&folder.path().join("server.log"))?;
            return run(isrlab.args(line.split(' ')), &[0], &log);
        }
        Work::Replay(text) => {
            fs::write(mine, text)?;
            ("replay mine.toml", 1)
        }
        Work::Command { line, threads } => {
            let template = ["show", "gc-pause"];
            run(Command::new(program).args(template), &[0], &mine)?;
            for file in fs::read_dir(format!("{CHECKOUT}/cli/benches/workloads"))? {
                let file = file?;
                fs::copy(file.path(), folder.path().join(file.file_name()))?;
            }
            (*line, *threads)
        }
    };

    let line = format!("{line} --threads {threads}");
    isrlab.args(line.split(' '));
    // A search exits with 1 if it finds a bug of Kafka.
    let codes: &[i32] = if line.starts_with("fuzz") || line.starts_with("worst") {
        &[0, 1]
    } else {
        &[0]
    };
    run(&mut isrlab, codes, &log)
}

/// Returns the median of each field over all rounds, for the build with this index.
fn median_cost(rounds: &[Vec<Cost>], build: usize) -> Cost {
    let median = |field: fn(&Cost) -> f64| {
        let mut values: Vec<_> = rounds.iter().map(|round| field(&round[build])).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    Cost {
        cpu_s: median(|cost| cost.cpu_s),
        wall_s: median(|cost| cost.wall_s),
        peak_mb: median(|cost| cost.peak_mb),
        states: median(|cost| cost.states),
    }
}

/// Prints one row of the table. Each round has the cost of this build, and then that of any baseline.
fn print_row(name: &str, rounds: &[Vec<Cost>]) {
    let Cost {
        cpu_s,
        wall_s,
        peak_mb,
        states,
    } = median_cost(rounds, 0);
    let baselines: Vec<_> = (1..rounds[0].len())
        .map(|build| median_cost(rounds, build))
        .collect();

    print!("| {name}");
    if states > 0.0 {
        print!(": {states} states");
        for baseline in &baselines {
            print!(", baseline {}", baseline.states);
        }
    }

    print!(" | {cpu_s:.2} | {wall_s:.2} | {peak_mb:.0} |");
    for baseline in &baselines {
        let speedup = baseline.cpu_s / cpu_s;
        print!(
            " {:.2} | {:.0} | {speedup:.2} |",
            baseline.cpu_s, baseline.peak_mb
        );
    }
    println!();
}

/// Prints the rows of `--builds`, for a fresh clone of each checkout.
fn measure_builds(checkouts: &[PathBuf]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let clones: Vec<_> = (0..checkouts.len())
        .map(|index| folder.path().join(index.to_string()))
        .collect();
    for (checkout, clone) in checkouts.iter().zip(&clones) {
        let mut git = Command::new("git");
        let log = folder.path().join("log");
        run(git.arg("clone").args([checkout, clone]), &[0], &log)?;
    }

    for line in [
        "run -- replay kafka-4485",
        "test --workspace",
        "build --release",
    ] {
        let costs: Result<_> = clones.iter().map(|clone| cargo(clone, line)).collect();
        print_row(&format!("`cargo {line}`"), &[costs?]);
    }
    Ok(())
}

fn main() -> Result<()> {
    let options = Options::parse();
    let rows = rows(&options);
    if rows.is_empty() && !options.builds {
        return Err("no row matches; try click, replay, fuzz, sweep, worst, check or more".into());
    }

    let mut checkouts = vec![PathBuf::from(CHECKOUT)];
    let mut programs = vec![PathBuf::from(env!("CARGO_BIN_EXE_isrlab"))];
    let mut header = String::from("| work | CPU s | wall s | peak MB |");
    if let Some(baseline) = options.baseline.map(|path| checkouts[0].join(path)) {
        header += " baseline CPU s | baseline MB | times as fast |";
        if baseline.is_dir() {
            if !rows.is_empty() {
                cargo(&baseline, "build --release")?;
            }
            programs.push(baseline.join("target/release/isrlab"));
            checkouts.push(baseline);
        } else if baseline.is_file() && !options.builds {
            programs.push(baseline);
        } else {
            return Err("--baseline needs a checkout, or without --builds a program".into());
        }
    }

    println!("{header}\n| --- |{}", " --: |".repeat(3 * programs.len()));
    for (name, work) in rows {
        let round = |_| {
            programs
                .iter()
                .map(|program| measure(program, &work))
                .collect()
        };
        let rounds: Result<Vec<_>> = (0..options.rounds.get()).map(round).collect();
        print_row(&name, &rounds?);
    }
    if options.builds {
        measure_builds(&checkouts)?;
    }
    Ok(())
}
