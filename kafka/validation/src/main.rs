//! The command line of the test harness.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;

use clap::Parser;
use isrlab_scenarios::Scenario;
use isrlab_validation::compare::Comparison;
use isrlab_validation::compare::outcome::{OutcomeComparison, TABLE_HEAD, Verdict};
use isrlab_validation::outcome::OutcomeRecording;
use isrlab_validation::{
    Error, Kafka, Plan, Result, Version, prepare, random_scenarios, read, record, write,
};

/// Run scenarios on real Kafka clusters on this machine, and compare them with the simulator.
///
/// Needs Java 17 or later, and Maven, which gets Kafka's released jars. Exits with 1 if a run differs from its
/// simulation, with 2 if one could not be run, and with 3 if the machine was too slow for one.
#[derive(Parser)]
struct Args {
    /// Scenario files
    #[arg(required_unless_present = "random")]
    scenarios: Vec<PathBuf>,
    /// With --outcomes: run the first N of the fuzzer's scenarios that suit real brokers, in place of files
    #[arg(long, value_name = "N", requires = "outcomes", conflicts_with = "scenarios", value_parser = clap::value_parser!(u16).range(1..))]
    random: Option<u16>,
    /// Kafka's version, such as 4.0.2
    #[arg(long, value_name = "VERSION")]
    kafka: Version,
    /// Compare outcomes instead of the times of events, and store a small recording beside a copy of the scenario
    ///
    /// Use this for random and shrunk scenarios. A scenario that has a recording is not run again, unless it has changed
    /// or the machine was too slow. So the same command continues an interrupted batch.
    #[arg(long)]
    outcomes: bool,
    /// With --outcomes: compare the stored recordings, and start no cluster
    #[arg(long, requires = "outcomes")]
    stored: bool,
    /// How often to run each scenario
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "outcomes")]
    repeat: u32,
    /// How many clusters run at the same time
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=64))]
    jobs: u32,
    /// Folder for the recordings; without --outcomes, each run gets the next free number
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
        Ok(verdicts) if verdicts.contains(&Verdict::Differs) => ExitCode::FAILURE,
        Ok(verdicts) if verdicts.contains(&Verdict::TooSlow) => ExitCode::from(3),
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

fn run(args: &Args) -> Result<Vec<Verdict>> {
    let scenarios = load(args)?;
    std::fs::create_dir_all(&args.out).map_err(|source| Error::File {
        path: args.out.clone(),
        source,
    })?;
    let is_done = |scenario: &&Scenario| {
        args.outcomes && stored_outcome(args, scenario).is_ok_and(|run| run.disturbances.is_empty())
    };
    let pending = Vec::from_iter(scenarios.iter().filter(|one| !args.stored && !is_done(one)));
    let results = if pending.is_empty() {
        Vec::new()
    } else {
        run_all(args, &pending)?
    };
    if !args.outcomes {
        return results.into_iter().collect();
    }
    print!("{TABLE_HEAD}");
    let compared = scenarios.iter().map(|scenario| {
        let comparison = OutcomeComparison::new(stored_outcome(args, scenario)?, scenario)?;
        print!("{}", comparison.row(scenario.name()));
        if args.stored && comparison.verdict() != Verdict::Agrees {
            eprintln!("{comparison}");
        }
        Ok(comparison.verdict())
    });
    let compared = Vec::from_iter(compared);
    results.into_iter().chain(compared).collect()
}

/// Checks all scenarios before the first cluster starts, and reports each one that cannot run.
fn load(args: &Args) -> Result<Vec<Scenario>> {
    if let Some(count) = args.random {
        return random_scenarios(&args.kafka).take(count.into()).collect();
    }
    let mut names = BTreeSet::new();
    let mut load_one = |path: &PathBuf| {
        let scenario = Scenario::from_path(path)?;
        Plan::new(&scenario, &args.kafka)?;
        let name = scenario.name().to_owned();
        if names.insert(name.clone()) {
            Ok(scenario)
        } else {
            Err(Error::DuplicateName { name })
        }
    };
    let results = args.scenarios.iter().map(|path| {
        load_one(path).inspect_err(|error| eprintln!("Cannot run {}: {error}", path.display()))
    });
    Vec::from_iter(results).into_iter().collect()
}

/// Runs the scenarios on `--jobs` threads. A run that fails does not stop the others.
fn run_all(args: &Args, scenarios: &[&Scenario]) -> Result<Vec<Result<Verdict>>> {
    let kafka = Kafka::install(&args.kafka, &args.work)?;
    prepare(&kafka)?;
    let queue = Mutex::new(scenarios.iter());
    let next = || queue.lock().expect("no thread panics with the lock").next();
    let run_one = |scenario: &&Scenario| {
        eprintln!("Running {} on Kafka {}", scenario.name(), args.kafka.name);
        let result = if args.outcomes {
            record_outcome(args, &kafka, scenario)
        } else {
            record_events(args, &kafka, scenario)
        };
        result.inspect_err(|error| eprintln!("{} failed: {error}", scenario.name()))
    };
    let work = || Vec::from_iter(std::iter::from_fn(next).map(run_one));
    Ok(std::thread::scope(|scope| {
        let threads = Vec::from_iter((0..args.jobs).map(|_| scope.spawn(work)));
        let results = threads.into_iter().map(|thread| thread.join());
        results
            .flat_map(|result| result.expect("no job panics"))
            .collect()
    }))
}

/// Returns the paths of a scenario's copy and of its recording.
fn outcome_paths(args: &Args, scenario: &Scenario) -> [PathBuf; 2] {
    let (name, kafka) = (scenario.name(), &args.kafka.name);
    [format!("{name}.toml"), format!("{name}-{kafka}.json")].map(|file| args.out.join(file))
}

fn stored_outcome(args: &Args, scenario: &Scenario) -> Result<OutcomeRecording> {
    let [copy, path] = outcome_paths(args, scenario);
    let recording = serde_json::from_str(&read(&path)?);
    match recording {
        Ok(recording) if read(&copy)? == scenario.source_text() => Ok(recording),
        _ => Err(Error::StaleRecording { path }),
    }
}

fn record_outcome(args: &Args, kafka: &Kafka, scenario: &Scenario) -> Result<Verdict> {
    let (_, recording) = record(kafka, &Plan::new(scenario, &args.kafka)?)?;
    let [copy, path] = outcome_paths(args, scenario);
    write_json(&path, &recording)?;
    write(&copy, scenario.source_text())?;
    let comparison = OutcomeComparison::new(recording, scenario)?;
    eprintln!("{}\n{comparison}", path.display());
    Ok(comparison.verdict())
}

fn record_events(args: &Args, kafka: &Kafka, scenario: &Scenario) -> Result<Verdict> {
    let (name, version) = (scenario.name(), &args.kafka.name);
    let path = |repetition: u32| args.out.join(format!("{name}-{version}-{repetition}.json"));
    let mut verdict = Verdict::Agrees;
    for repetition in (1..)
        .filter(|&number| !path(number).exists())
        .take(args.repeat as usize)
    {
        let seed = (scenario.seed() + u64::from(repetition - 1)).to_string();
        let seeded = scenario.with_overrides(&[("seed".to_owned(), seed)])?;
        let (mut recording, outcome) = record(kafka, &Plan::new(&seeded, &args.kafka)?)?;
        recording.repetition = repetition;
        write_json(&path(repetition), &recording)?;
        let comparison = Comparison::new(recording, scenario)?;
        println!("{}\n\n{comparison}", path(repetition).display());
        for disturbance in &outcome.disturbances {
            println!("The machine was too slow: {disturbance}.");
        }
        if !comparison.differences.is_empty() && outcome.disturbances.is_empty() {
            verdict = Verdict::Differs;
        } else if !outcome.disturbances.is_empty() && verdict == Verdict::Agrees {
            verdict = Verdict::TooSlow;
        }
    }
    Ok(verdict)
}

fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<()> {
    write(path, &format!("{:#}\n", serde_json::json!(value)))
}
