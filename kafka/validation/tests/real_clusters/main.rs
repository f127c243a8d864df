//! Repeats every recording of a real cluster in the simulator, and compares the two.
//!
//! `RECORDED_CLUSTERS` may name more folders with recordings.

mod capacity;
mod files;
mod incidents;
mod kraft;
mod live;
mod outcomes;
mod page;
mod plans;
mod zookeeper;

use std::path::{Path, PathBuf};

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::Comparison;
use isrlab_validation::recording::{EventKind, Recording};
use snapbox::{assert_data_eq, file};

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(path)
}

/// The runs that differ from their simulation, and why.
const DISAGREEMENTS: &[(&[&str], &str)] = &[(
    &["share-12-commits-4.4.0-1", "share-12-commits-4.4.0-2"],
    "The totals agree, but single partitions depend on the seed. See [the predictions](#twelve-partitions-predicted-first).",
)];

fn harness_scenario(name: &str) -> Scenario {
    Scenario::from_path(in_repository(&format!(
        "kafka/validation/scenarios/{name}.toml"
    )))
    .unwrap()
}

fn version(recording: &Recording) -> &str {
    recording
        .kafka
        .as_deref()
        .expect("the harness records the release")
}

fn compare(recording: Recording) -> Comparison {
    let scenario = harness_scenario(&recording.name);
    Comparison::new(recording, &scenario).unwrap()
}

#[test]
fn the_report_shows_an_event_that_came_late() {
    let mut recording = harness_recording("leader-killed-4.4.0-1");
    let changes_isr = |kind: &EventKind| matches!(kind, EventKind::Isr { partitions, .. } if partitions.contains(&0));
    recording
        .events
        .iter_mut()
        .find(|event| changes_isr(&event.kind))
        .unwrap()
        .at_ms += 700;
    let report = compare(recording)
        .to_string()
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        report.contains("partition 0: ISR {1, 2} 10.81 s 11.52 s 0.70 s phase of the ISR check"),
        "{report}"
    );
    assert!(
        report.contains("The run differs from its simulation"),
        "{report}"
    );
}

#[test]
fn a_count_that_is_off_by_one_is_a_difference() {
    type Change = fn(&mut Recording);
    let changes: [(&str, &str, Change); 4] = [
        ("mirror-restarts", "mirror: duplicates", |run| {
            run.mirror.as_mut().unwrap().duplicated += 1
        }),
        (
            "mirror-restarts",
            "mirror: end offset minus flushed offset",
            |run| {
                run.mirror
                    .as_mut()
                    .unwrap()
                    .flushed_lags
                    .iter_mut()
                    .for_each(|(_, lag)| *lag -= 1)
            },
        ),
        (
            "share-locks",
            "share group: records in each delivery",
            |run| run.share.as_mut().unwrap().deliveries[1] -= 1,
        ),
        ("share-locks", "share group: start offsets", |run| {
            run.share.as_mut().unwrap().start_offsets[2] += 1
        }),
    ];
    for (name, label, change) in changes {
        let mut recording = files::harness_recordings()
            .into_iter()
            .find(|run| run.name == name)
            .unwrap();
        change(&mut recording);
        let differences = compare(recording).differences;
        assert!(
            matches!(&differences[..], [only] if only.starts_with(label)),
            "{differences:?}"
        );
    }
}

fn harness_recording(id: &str) -> Recording {
    let mut all = files::harness_recordings().into_iter();
    all.find(|run| run.id() == id).unwrap()
}

#[test]
fn a_mirror_is_compared_for_each_partition() {
    let mut recording = harness_recording("mirror-12-partitions-4.3.2-1");
    recording.progress.get_mut(&3).unwrap()[0] += 100;
    recording.progress.get_mut(&10).unwrap()[1] += 200;
    assert_eq!(
        compare(recording).differences,
        ["partition 3: processed", "partition 10: lag"]
    );
}

/// The seed decides the parity of each share session's epoch, and so how a broker divides its deliveries.
#[test]
fn some_seed_divides_the_deliveries_like_the_real_brokers() {
    for id in ["share-12-commits-4.4.0-1", "share-12-commits-4.4.0-2"] {
        let agrees = |seed: u64| {
            let scenario = harness_scenario("share-12-commits")
                .with_overrides(&[("seed".to_owned(), seed.to_string())]);
            let run = Comparison::new(harness_recording(id), &scenario.unwrap()).unwrap();
            run.differences.is_empty()
        };
        assert!((1..=30).any(agrees), "{id}");
    }
}

#[test]
fn fetchers_in_lockstep_flap_less_than_real_ones() {
    let recording = harness_recording("small-requests-0.10.1.1-2");
    let scenario = harness_scenario("small-requests")
        .with_overrides(&[("settings.fetch.jitter.percent", "0")]);
    let run = Comparison::new(recording, &scenario.unwrap()).unwrap();
    assert!(!run.differences.is_empty(), "{run}");
}

#[test]
fn each_recording_is_repeated() {
    let zookeeper = zookeeper::runs();
    let kraft = kraft::runs();
    let harness = Vec::from_iter(files::harness_recordings().into_iter().map(compare));
    let mut all = Vec::new();
    for run in kraft.iter().chain(&harness) {
        let must_differ = DISAGREEMENTS
            .iter()
            .any(|(names, _)| names.contains(&run.recording.id().as_str()));
        if run.differences.is_empty() == must_differ {
            all.push(format!("{}:\n{run}", run.recording.id()));
        }
    }
    for run in &zookeeper {
        all.extend(
            run.differences
                .iter()
                .map(|difference| format!("{}: {difference}", run.name)),
        );
    }
    assert!(
        all.is_empty(),
        "{} differences:\n{}",
        all.len(),
        all.join("\n")
    );
    if std::env::var_os("RECORDED_CLUSTERS").is_none() {
        let page = page::harness_section(harness)
            + &outcomes::section()
            + &capacity::section()
            + &page::kraft_section(&kraft)
            + &zookeeper::table(&zookeeper);
        assert_data_eq!(page, file!["../../../../docs/findings/validation.md"].raw());
    }
}
