//! The simulator does what real Kafka clusters did: every recording is repeated and compared.
//!
//! `RECORDED_CLUSTERS` may name further folders with recordings.

mod causes;
mod files;
mod forgotten_proposal;
mod page;
mod plans;
mod zookeeper;

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::recording::{Bench, Recording, Setup};
use isrlab_validation::compare::{Comparison, scenario};
use snapbox::{Data, assert_data_eq, file};
use std::path::{Path, PathBuf};

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

/// The runs that differ from their simulation, and why.
const DISAGREEMENTS: &[(&[&str], &str)] = &[
    (
        &["controller-paused-10s-4.4.0-1", "controller-paused-10s-4.4.0-3"],
        "The controller woke from a pause longer than the session timeout, and fenced nobody. In Kafka 4, one thread notes the \
     waiting heartbeats while another one looks for ended sessions. The simulator always lets the second one win, and \
     fences one broker. The real controller did that in the other run.",
    ),
    (
        &["small-requests-0.10.1.1-2", "small-requests-0.10.1.1-3", "small-requests-0.10.1.1-4"],
        "The real ISR flapped more often than in any simulated seed. See [KAFKA-4485 without a fault](#kafka-4485-without-a-fault).",
    ),
];

fn bench_scenario(name: &str) -> Scenario {
    Scenario::from_path(in_repository(&format!("kafka/validation/scenarios/{name}.toml"))).unwrap()
}

fn bench_of(recording: &Recording) -> &Bench {
    let Setup::Bench(bench) = &recording.setup else {
        panic!("{} is not a run of the bench", recording.name)
    };
    bench
}

fn compare(recording: Recording) -> Comparison {
    let scenario = match &recording.setup {
        Setup::Described(described) => {
            Scenario::parse(&scenario::text(&recording, described), &recording.name).unwrap()
        }
        Setup::Bench(bench) => bench_scenario(&bench.scenario),
    };
    Comparison::of(recording, &scenario).unwrap()
}

#[test]
fn the_report_shows_an_event_that_came_late() {
    let mut recording =
        files::of_bench().into_iter().find(|run| run.name == "leader-killed-4.4.0-1").unwrap();
    recording.story.partitions[0].isr[0].at_ms += 700;
    let report = compare(recording).to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        report.contains("partition 0: ISR {1, 2} 10.81 s 11.52 s 0.70 s phase of the ISR check"),
        "{report}"
    );
    assert!(report.contains("The run differs from its simulation"), "{report}");
}

#[test]
fn with_jitter_the_simulated_isr_flaps_as_often_as_the_real_one() {
    let recording =
        files::of_bench().into_iter().find(|run| run.name == "small-requests-0.10.1.1-2").unwrap();
    let jitter = "{ kind = \"log-normal\", median = \"100ms\", sigma = 0.01 }";
    let scenario =
        bench_scenario("small-requests").with_overrides(&[("link.follower.latency".into(), jitter.into())]);
    let run = Comparison::of(recording, &scenario.unwrap()).unwrap();
    assert!(run.differences.is_empty(), "{run}");
}

#[test]
fn each_recording_is_repeated() {
    let zookeeper = zookeeper::runs();
    let [rows, bench] =
        [files::all(), files::of_bench()].map(|all| Vec::from_iter(all.into_iter().map(compare)));
    let mut all = Vec::new();
    for run in rows.iter().chain(&bench) {
        let must_differ = DISAGREEMENTS.iter().any(|(names, _)| names.contains(&run.recording.name.as_str()));
        if run.differences.is_empty() == must_differ {
            all.push(format!("{}:\n{run}", run.recording.name));
        }
    }
    for run in &zookeeper {
        all.extend(run.differences.iter().map(|difference| format!("{}: {difference}", run.name)));
    }
    assert!(all.is_empty(), "{} differences:\n{}", all.len(), all.join("\n"));
    if std::env::var_os("RECORDED_CLUSTERS").is_none() {
        let page = page::bench(bench) + &page::by_hand(&rows) + &zookeeper::table(&zookeeper);
        assert_data_eq!(page, file!["../../../../docs/findings/validation.md"].raw());
    }
}

#[test]
fn each_recording_has_its_scenario() {
    for recording in &files::all() {
        if let Setup::Described(described) = &recording.setup
            && described.in_repository
        {
            let name = format!("scenarios/recorded/kafka-3.9/{}.toml", recording.name);
            let file = Data::read_from(&in_repository(&name), None);
            assert_data_eq!(scenario::text(recording, described), file.raw());
        }
    }
}
