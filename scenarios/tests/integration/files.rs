//! Files that cannot be read, and files that scenarios name.

use std::fs;
use std::path::Path;

use isrlab_scenarios::{FILE_BYTES_MAX, OutsideFiles, Position, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::{Arrivals, RecordedArrival};

fn message(path: &Path) -> String {
    Scenario::from_path(path, OutsideFiles::Refuse)
        .unwrap_err()
        .to_string()
}

#[test]
fn a_missing_file_suggests_the_library() {
    let text = message(Path::new("nowhere/kafka-4458.toml"));
    assert_eq!(
        text,
        "nowhere/kafka-4458.toml: does not exist\n  help: did you mean \"kafka-4485\"?"
    );
    let unknown = Scenario::from_library("helthy").unwrap_err().to_string();
    assert_eq!(
        unknown,
        "helthy: no scenario has this name\n  help: did you mean \"healthy\"?"
    );
    assert!(
        Scenario::from_library("")
            .unwrap_err()
            .to_string()
            .contains("`isrlab list` shows all scenarios")
    );
}

#[test]
fn folders_large_files_and_other_encodings_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    assert!(message(folder.path()).contains("is a folder"));
    let large = folder.path().join("large.toml");
    fs::write(&large, vec![b'#'; FILE_BYTES_MAX as usize + 1]).unwrap();
    assert!(message(&large).contains("is larger than"));
    let latin = folder.path().join("latin.toml");
    fs::write(&latin, b"title = \"t\"\nabout = \"caf\xe9\"\n").unwrap();
    let error = Scenario::from_path(&latin, OutsideFiles::Refuse).unwrap_err();
    assert_eq!(
        error.position,
        Some(Position {
            line: 2,
            column: 13
        })
    );
    assert!(
        error
            .to_string()
            .contains("latin.toml:2:13: is not UTF-8 here")
    );
}

const RECORDED: &str = "title = 'T'\nduration = '1s'\nbrokers = 1\n[[topic]]\nname = 't'\nreplicas = [1]\n[[producer]]\n\
                        name = 'p'\narrivals = { kind = 'recorded', file = 'arrivals.csv' }\n";

fn recorded(csv: &[u8]) -> Result<Scenario, String> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("s.toml");
    fs::write(&file, RECORDED).unwrap();
    fs::write(folder.path().join("arrivals.csv"), csv).unwrap();
    Scenario::from_path(&file, OutsideFiles::Refuse).map_err(|error| error.to_string())
}

#[test]
fn recorded_arrivals_are_read_from_beside_the_scenario() {
    let csv = "\u{FEFF}records, time_ms\r\n,0.5\r\n3,0.5\r\n1,20\r\n";
    let scenario = recorded(csv.as_bytes()).unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap_or_else(|error| panic!("{error}"));
    let at = |us, records| RecordedArrival {
        at: SimTime::from_micros(us),
        records,
    };
    let wanted = vec![at(500, None), at(500, Some(3)), at(20_000, Some(1))];
    assert_eq!(
        spec.producers[0].arrivals,
        Arrivals::Recorded { arrivals: wanted }
    );
}

#[test]
fn the_header_of_a_recording_may_have_capitals() {
    let [capitals, plain] = [b"Time_S,Records\n1,5\n", b"time_s,records\n1,5\n"].map(|csv| {
        let scenario = recorded(csv).unwrap();
        let mut spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        spec.producers.remove(0).arrivals
    });
    assert_eq!(capitals, plain);
}

#[test]
fn unix_times_count_from_the_first_row() {
    let arrivals = |csv: &str| {
        let scenario = recorded(csv.as_bytes()).unwrap();
        let mut spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        spec.producers.remove(0).arrivals
    };
    for csv in [
        "time_s\n1700000000.5\n1700000000.75\n",
        "time_ns\n1700000000000000001\n1700000000250000001\n",
    ] {
        assert_eq!(arrivals(csv), arrivals("time_ms\n0\n250\n"));
    }
}

#[test]
fn the_unused_parts_of_a_recording_are_named_without_quoting_it() {
    let scenario = recorded(b"password,time_ms\nhunter2,999\nx,1000\ny,1001\n").unwrap();
    let unused = scenario.unused_settings(&[]);
    let names: Vec<_> = unused.iter().map(|setting| &setting.name).collect();
    assert_eq!(names, ["producer.p.columns", "producer.p.rows"]);

    let all_texts = format!("{unused:?}");
    assert!(all_texts.contains("leaves out 1 of 3 rows"), "{all_texts}");
    assert!(!all_texts.contains("password") && !all_texts.contains("hunter2"));

    let longer = scenario.with_overrides(&[("duration", "2s")]).unwrap();
    assert_eq!(longer.unused_settings(&[]).len(), 1);
}

#[test]
fn wrong_recordings_are_named_with_their_line() {
    let cases: [(&[u8], &str); 11] = [
        (
            b"time_s,record\n1,5\n",
            "arrivals.csv:1: has an unknown name in column 2; did you mean \"records\"?",
        ),
        (
            b"time_ms\n1\n0\n",
            "arrivals.csv:3: is earlier than the row before",
        ),
        (
            b"time_ms\n1\n-2\n",
            "arrivals.csv:3: has no plain decimal number in column time_ms",
        ),
        (
            b"time_ms\n1e3\n",
            "arrivals.csv:2: has no plain decimal number in column time_ms",
        ),
        (
            b"time_ms,records\n1,-1\n",
            "arrivals.csv:2: has no integer from 0 to 2147483647 in column records",
        ),
        (
            b"time_ms,records\n1\n",
            "arrivals.csv:2: has 1 columns, but the header has 2",
        ),
        (b"time\n1\n", "arrivals.csv:1: has no column with a time"),
        (b"records\n1\n", "arrivals.csv:1: has no column with a time"),
        (
            b"time_ms,time_s\n1,1\n",
            "arrivals.csv:1: has two columns of the same kind",
        ),
        (b"time_ms\n", "arrivals.csv: has no rows"),
        (b"time_ms\n\xff\n", "is not UTF-8"),
    ];
    for (csv, wanted) in cases {
        let error = recorded(csv).unwrap_err();
        assert!(error.contains(wanted), "{wanted}: {error}");
        assert!(
            error.contains("s.toml:9:") && error.contains("producer.p.arrivals.file"),
            "{error}"
        );
    }
}

#[test]
fn a_recording_that_is_not_there_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("s.toml");
    fs::write(&file, RECORDED).unwrap();
    assert!(message(&file).contains("arrivals.csv: cannot be read"));
    fs::create_dir(folder.path().join("arrivals.csv")).unwrap();
    assert!(message(&file).contains("arrivals.csv: is not a regular file"));
}

/// A scenario from elsewhere can neither read nor print its reader's files.
#[test]
fn recordings_outside_the_folder_need_permission() {
    let outer = tempfile::tempdir().unwrap();
    let inner = outer.path().join("inner");
    fs::create_dir(&inner).unwrap();
    let secret = outer.path().join("secret.csv");
    fs::write(&secret, "password,time\nhunter2,1\n").unwrap();
    let file = inner.join("s.toml");
    #[cfg(unix)]
    std::os::unix::fs::symlink(&secret, inner.join("link.csv")).unwrap();
    let link = cfg!(unix).then(|| "link.csv".to_owned());
    let names = ["../secret.csv".to_owned(), secret.display().to_string()];
    for name in names.into_iter().chain(link) {
        fs::write(&file, RECORDED.replace("arrivals.csv", &name)).unwrap();
        let refused = message(&file);
        assert!(
            refused.contains("outside the scenario's folder"),
            "{refused}"
        );
        let wrong = Scenario::load(file.to_str().unwrap(), OutsideFiles::Allow)
            .unwrap_err()
            .to_string();
        assert!(
            wrong.contains("secret.csv:1:") || wrong.contains("link.csv:1:"),
            "{wrong}"
        );
        assert!(
            !wrong.contains("password") && !wrong.contains("hunter2"),
            "{wrong}"
        );
    }
    fs::write(&secret, "time_ms\n1\n").unwrap();
    assert!(Scenario::load(file.to_str().unwrap(), OutsideFiles::Allow).is_ok());
}

#[test]
fn a_recording_is_read_once() {
    let scenario = recorded(b"time_ms\n1\n").unwrap();
    let input = &scenario.inputs()[0];
    assert_eq!(
        (input.name.as_str(), &*input.text),
        ("arrivals.csv", "time_ms\n1\n")
    );
    // The folder is gone by now.
    assert!(
        scenario
            .with_overrides(&[("seed".to_owned(), "2".to_owned())])
            .is_ok()
    );
    let inputs = scenario.inputs().to_vec();
    let again = Scenario::from_layers(scenario.layers(), inputs, &[]).unwrap();
    let spec = |scenario: &Scenario| scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    assert_eq!(spec(&scenario), spec(&again));
}
