//! Measures whole commands, and prints their time and memory. See `docs/reference/performance.md`.
//!
//! A *baseline* is another build of isrlab to compare with.
//! A *round* measures the work once with each build, and the table shows the medians of the rounds.

mod inputs;
mod measure;
mod rows;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Parser;

use measure::{Cost, Work, measure, run};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Relative paths start at the root of this checkout.
#[derive(Parser)]
struct Options {
    /// Measure the rows whose group or work contains one of these texts. The groups are typical, peers, growth, scale, size, threads, company and long
    #[arg(default_value = rows::DEFAULT_GROUP)]
    filters: Vec<String>,
    /// Take turns with this program, or with a release build of this checkout
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// Print the medians of this many measurements
    #[arg(long, default_value = "1")]
    rounds: std::num::NonZeroUsize,
    /// Add the README's first two commands and a release build, once in a fresh clone of each checkout
    #[arg(long)]
    builds: bool,
    /// Cargo passes this.
    #[arg(long, hide = true)]
    bench: bool,
}

/// Runs Cargo with the arguments in `line`, and with the checkout's own `target` folder.
fn cargo(checkout: &Path, line: &str) -> Result<Cost> {
    let mut cargo = Command::new("cargo");
    cargo.args(line.split(' ')).current_dir(checkout);
    cargo.env("CARGO_TARGET_DIR", checkout.join("target"));
    run(&mut cargo, &[0], tempfile::NamedTempFile::new()?.path())
}

/// Returns the median of each field, or `None` without a cost.
fn median_cost(costs: &[Cost]) -> Option<Cost> {
    let median = |field: fn(&Cost) -> f64| {
        let mut values: Vec<_> = costs.iter().map(field).collect();
        values.sort_by(f64::total_cmp);
        values.get(values.len() / 2).copied()
    };
    Some(Cost {
        cpu_s: median(|cost| cost.cpu_s)?,
        wall_s: median(|cost| cost.wall_s)?,
        peak_mb: median(|cost| cost.peak_mb)?,
        states: median(|cost| cost.states)?,
    })
}

/// Returns the median cost of `work` for each program. A baseline has `None` if it cannot do the work.
fn measure_in_turns(programs: &[PathBuf], work: &Work, rounds: usize) -> Result<Vec<Option<Cost>>> {
    let mut costs = vec![Vec::new(); programs.len()];
    for _ in 0..rounds {
        for (build, program) in programs.iter().enumerate() {
            match measure(program, work) {
                Ok(cost) => costs[build].push(cost),
                Err(error) if build > 0 => eprintln!("the baseline failed: {error}"),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(costs.iter().map(|costs| median_cost(costs)).collect())
}

/// Returns how many times as much `cost` is as `reference`.
fn ratio(cost: Cost, reference: Cost) -> Cost {
    Cost {
        cpu_s: cost.cpu_s / reference.cpu_s,
        wall_s: cost.wall_s / reference.wall_s,
        peak_mb: cost.peak_mb / reference.peak_mb,
        states: 0.0,
    }
}

/// Prints one line of the table: the cost of this build, and then the cost of any baseline.
fn print_line(name: &str, costs: &[Option<Cost>]) {
    let [Some(cost), baselines @ ..] = costs else {
        return;
    };

    print!("| {name}");
    if cost.states > 0.0 {
        print!(": {} states", cost.states);
        for baseline in baselines.iter().flatten() {
            print!(", baseline {}", baseline.states);
        }
    }

    print!(
        " | {:.2} | {:.2} | {:.1} |",
        cost.cpu_s, cost.wall_s, cost.peak_mb
    );
    for baseline in baselines {
        match baseline {
            Some(baseline) => {
                let speedup = baseline.cpu_s / cost.cpu_s;
                print!(
                    " {:.2} | {:.1} | {speedup:.2} |",
                    baseline.cpu_s, baseline.peak_mb
                );
            }
            None => print!(" fails | | |"),
        }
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
        let costs: Result<Vec<_>> = clones
            .iter()
            .map(|clone| cargo(clone, line).map(Some))
            .collect();
        print_line(&format!("`cargo {line}`"), &costs?);
    }
    Ok(())
}

fn main() -> Result<()> {
    let options = Options::parse();
    let mut rows = rows::rows();
    rows.retain(|row| {
        let name = format!("{} {}", row.group, row.work);
        options.filters.iter().any(|filter| name.contains(filter))
    });
    if rows.is_empty() && !options.builds {
        return Err("no row matches; --help lists the groups".into());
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
    let rounds = options.rounds.get();
    for row in rows {
        let costs = measure_in_turns(&programs, &row.work, rounds)?;
        print_line(&row.work.to_string(), &costs);

        if let Some(reference) = row.reference {
            let references = measure_in_turns(&programs, &reference, rounds)?;
            print_line(&reference.to_string(), &references);
            let pairs = costs.into_iter().zip(references);
            let ratios: Vec<_> = pairs
                .map(|(cost, reference)| Some(ratio(cost?, reference?)))
                .collect();
            print_line("ratio", &ratios);
        }
    }
    if options.builds {
        measure_builds(&checkouts)?;
    }
    Ok(())
}
