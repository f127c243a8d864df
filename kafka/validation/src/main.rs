//! The command line of the test harness.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use isrlab_scenarios::Scenario;
use isrlab_validation::compare::Comparison;
use isrlab_validation::{Error, Kafka, Plan, Result, Version, record, write};

/// Run scenarios on real Kafka clusters on this machine, and compare them with the simulator.
///
/// Needs Java 17 or later, and Maven, which gets Kafka's released jars. Exits with 1 if a run differs from its
/// simulation, and with 2 if it could not be run.
#[derive(Parser)]
struct Args {
    /// Scenario files
    #[arg(required = true)]
    scenarios: Vec<PathBuf>,
    /// Kafka's version, such as 4.0.2
    #[arg(long, value_name = "VERSION")]
    kafka: Version,
    /// How often to run each scenario
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..))]
    repeat: u32,
    /// Folder for the recordings; each run gets the next free number
    #[arg(
        long,
        value_name = "DIR",
        default_value = "target/validation/recordings"
    )]
    out: PathBuf,
    /// Folder for jars, data and logs of the brokers
    #[arg(long, value_name = "DIR", default_value = "target/validation")]
    work: PathBuf,
}

fn main() -> ExitCode {
    match run(&Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Returns whether all runs agree with the simulator.
fn run(args: &Args) -> Result<bool> {
    // Check all scenarios before the first cluster starts.
    let mut scenarios = Vec::new();
    for path in &args.scenarios {
        let scenario = Scenario::from_path(path)?;
        Plan::new(&scenario, &args.kafka)
            .inspect_err(|_| eprintln!("Cannot run {}", path.display()))?;
        scenarios.push(scenario);
    }
    std::fs::create_dir_all(&args.out).map_err(|source| Error::File {
        path: args.out.clone(),
        source,
    })?;
    let kafka = Kafka::install(&args.kafka, &args.work)?;
    let mut agree = true;
    for scenario in &scenarios {
        let path = |repetition: u32| {
            args.out.join(format!(
                "{}-{}-{repetition}.json",
                scenario.name(),
                args.kafka.name
            ))
        };
        for repetition in (1..)
            .filter(|&number| !path(number).exists())
            .take(args.repeat as usize)
        {
            eprintln!("Running {} on Kafka {}", scenario.name(), args.kafka.name);
            let seed = (
                "seed".to_owned(),
                (scenario.seed() + u64::from(repetition - 1)).to_string(),
            );
            let seeded = scenario.with_overrides(&[seed])?;
            let recording = record(&kafka, &Plan::new(&seeded, &args.kafka)?, repetition)?;
            write(
                &path(repetition),
                &format!("{:#}\n", serde_json::json!(recording)),
            )?;
            let comparison = Comparison::new(recording, scenario)?;
            println!("{}\n\n{comparison}", path(repetition).display());
            agree &= comparison.differences.is_empty();
        }
    }
    Ok(agree)
}
