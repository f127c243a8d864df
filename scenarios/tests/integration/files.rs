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
            .contains("latin.toml:2:13: is not UTF-8 here\n  help: save the file as UTF-8")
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
    let csv = "\u{FEFF}records, time_ms\r\n2,0.5\r\n3,0.5\r\n1,20\r\n";
    let scenario = recorded(csv.as_bytes()).unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap_or_else(|error| panic!("{error}"));
    let at = |us, records| RecordedArrival {
        at: SimTime::from_micros(us),
        records,
    };
    let wanted = vec![at(500, Some(2)), at(500, Some(3)), at(20_000, Some(1))];
    assert_eq!(spec.producers[0].arrivals, Arrivals::recorded(wanted));
}

fn arrivals(csv: impl AsRef<[u8]>) -> Arrivals {
    let scenario = recorded(csv.as_ref()).unwrap_or_else(|error| panic!("{error}"));
    let mut unused = scenario.unused_settings(&[]).into_iter();
    assert!(!unused.any(|unused| unused.name.ends_with("columns")));
    let mut spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    spec.producers.remove(0).arrivals
}

#[test]
fn recordings_from_pandas_and_spreadsheets_equal_a_clean_one() {
    let clean = arrivals("time_s,records\n0.5,1\n1.25,4000\n");
    for csv in [
        "time_s;records\r\n0,5;1\r\n1,25;4000\r\n",
        "sep=;\ntime_s;records\n0,500;1\n1,250;4.000\n",
        "time_s\trecords\r0.5\t1\r1.25\t4,000",
        "time_s,records\n\"0,5\",1\n\"1,25\",4\u{a0}000\n",
        "time_ms;records\n500;1\n1.250,0;4.000\n",
        "time_s,records\n5e-01,1.0\n1.25E+00,4e3\n",
        "\"Load, by time;\n\n,\ntime_s,records\n,\n0.5,1\n \n1.25,4000\n,\n",
        "time_s,,records,note,\n0.5,,1,,\n1.25,,4000,\n",
        ",Unnamed: 0,time_s,records\n0,7,0.5,1\n1,8,,\n2,9,1.25,4000\n",
        "\"Time\n(s)\",records\n0.5,1\n1.25,4000\n",
        "Time, s;# records\n0,5;1\n1,25;4000\n",
        " Records , \"Time (µs)\"\n1, \"500000\"\n4000, 1250000.0000000002\n",
    ] {
        assert_eq!(arrivals(csv), clean, "{csv:?}");
    }

    let unicode_text = "\u{FEFF}time_s\trecords\r\n0,5\t1\r\n1,25\t4000\r\n".encode_utf16();
    let unicode_text: Vec<u8> = unicode_text.flat_map(u16::to_le_bytes).collect();
    assert_eq!(arrivals(unicode_text), clean);
    assert_eq!(
        arrivals(b"K\xf6ln\ntime_s,records\n0.5,1\n1.25,4000\n"),
        clean
    );
    assert_eq!(
        arrivals("time_s\n0,5\n2\n"),
        arrivals("time_ms\n500\n2000\n")
    );
    assert_eq!(arrivals("time_s\n1.250\n"), arrivals("time_ms\n1250\n"));
}

#[test]
fn other_columns_do_not_change_a_recording() {
    for csv in [
        "Time (s),time_ms,records,#records\n9,3,2,9\n",
        "records,\"a\nb\",time_ms,note\n2,9,3,\n",
        "time_ms,records,key\n3,2,\0\n",
    ] {
        let scenario = recorded(csv.as_bytes()).unwrap_or_else(|error| panic!("{error}"));
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let clean = arrivals("time_ms,records\n3,2\n");
        assert_eq!(spec.producers[0].arrivals, clean, "{csv:?}");
    }
}

#[test]
fn a_space_may_precede_a_unit() {
    let load = |space: &str| {
        let text = format!(
            "title = 'T'\nduration = '90{space}s'\nbrokers = 1\ntopic = [{{ name = 't', replicas = [1] }}]\n\
             producer = [{{ name = 'p', rate = '5{space}MB/s', record.bytes = '1{space}KiB' }}, {{ name = 'q', rate = '5{space}/s' }}]\n\
             expect = [{{ that = 'a', holds = 'unavailable_ms_max <= 1.5{space}s' }}]"
        );
        let scenario = Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
        format!(
            "{:?}",
            scenario.cluster_spec(&scenario.profiles()[0]).unwrap()
        )
    };
    assert_eq!(load(" "), load(""));
}

#[test]
fn unix_times_count_from_the_first_row() {
    for csv in [
        "time_s\n1700000000.5\n1700000000.75\n",
        "Title\ntime_s;\n1700000000,5;\n1,70000000075E+09;\n",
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
    let cases: &[(&[u8], &str)] = &[
        (
            b"time_s,record\n1,5\n",
            "arrivals.csv:1: has an unknown name in column 2; did you mean \"records\"?",
        ),
        (
            b"time_ms\n1\n0\n",
            "arrivals.csv:3: is earlier than the row before",
        ),
        (b"Title\r\rtime_ms\r1\r\r0\r", "arrivals.csv:6: is earlier"),
        (
            b"time_ms\r\n1\r\n-2\r\n",
            "arrivals.csv:3: column time_ms is not a number",
        ),
        (b"time_s\n5m\n", "column time_s is not a number"),
        (b"time_s\n5\nErgebnis\n", "remove any row of totals"),
        (b"time_ms\n1\xa0581\n", "save the file as CSV in UTF-8"),
        (b"time_s\n1e999\n", "column time_s is too large"),
        (b"time_ms\n1.70001E+12\n", "a spreadsheet has rounded"),
        (
            b"time_ms\n1,234\n",
            "arrivals.csv:2: column time_ms is ambiguous",
        ),
        (b"time_ms;records\n5;1.000\n", "column records is ambiguous"),
        (
            b"time_ms;records\n0.5;1\n1,5;1\n",
            ":3: column time_ms has another decimal mark",
        ),
        (
            b"time_ms,records\n1,100\n2,\n",
            "arrivals.csv:3: column records is empty",
        ),
        (
            b"time_ms,records\n1,4.5\n",
            "arrivals.csv:2: column records is not an integer from 0 to 2147483647",
        ),
        (
            b"time_ms,records\n1\n",
            "arrivals.csv:2: has 1 columns, but the header has 2",
        ),
        (
            b"time_ms,records\n0,5,1\n",
            "a number with a comma needs quotes",
        ),
        (b"times\n1\n", "arrivals.csv:1: has no column with a time"),
        (b"time,ms\n1,2\n", "has no column with a time"),
        (b"Time (?s)\n1\n", "has no column with a time"),
        (b"Time (\xb5s)\n1\n", "save it as CSV in UTF-8"),
        (b"records\n1\n", "arrivals.csv:1: has no column with a time"),
        (
            b"time_ms,time_s\n1,1\n",
            "arrivals.csv:1: has two columns of the same kind",
        ),
        (b";time_ms\n0;1\n1,2\n", ":3: has 1 columns"),
        (b"time_ms\n", "arrivals.csv: has no rows"),
        (b"PK\x03\x04\x14\0", "save it as CSV"),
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
