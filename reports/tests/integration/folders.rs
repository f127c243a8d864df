//! The folders that a command may take, and the files that it may remove.

use std::fs;
use std::path::Path;

use isrlab_runner::folder::{Folder, Manifest, Replace};
use isrlab_runner::{ExitCode, Plan, RunError};
use isrlab_scenarios::{OutsideFiles, Scenario};

use crate::common::{assert_has, plan};

fn claim(path: &Path) -> Result<Folder, RunError> {
    let manifest = Manifest::of(&plan(&["pre-4485"], 1), String::new());
    Folder::claim(path, manifest, Replace::AnyResults)
}

#[test]
fn not_even_force_takes_a_foreign_folder_or_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("thesis.txt");
    fs::write(&file, "dear").unwrap();
    for foreign in ["", "{}", "{\"made_by\": \"another\"}", "not json"] {
        if !foreign.is_empty() {
            fs::write(folder.path().join("manifest.json"), foreign).unwrap();
        }
        for (path, reason) in [
            (folder.path(), "not written by isrlab"),
            (&file, "is a file"),
        ] {
            let error = claim(path).unwrap_err();
            assert_eq!(error.exit_code(), ExitCode::BadInput);
            assert_has(&error.to_string(), &[reason]);
        }
        assert_eq!(fs::read(&file).unwrap(), b"dear");
    }
}

#[test]
fn only_the_files_of_an_earlier_result_are_removed() {
    let (lab, outside) = (
        tempfile::tempdir().unwrap(),
        tempfile::NamedTempFile::new().unwrap(),
    );
    let mut earlier = claim(lab.path()).unwrap();
    let files = ["old.csv", ".isrlab-killed", "notes.txt"].map(|name| earlier.file(name));
    earlier.add("old.csv").unwrap();
    files.iter().for_each(|file| fs::write(file, "x").unwrap());
    // Anyone can edit a manifest.
    earlier.add(outside.path().to_str().unwrap()).unwrap();
    drop(earlier);
    claim(lab.path()).unwrap();
    assert_eq!(files.map(|file| file.exists()), [false, false, true]);
    assert!(outside.path().exists());
}

#[test]
fn a_refusal_to_continue_names_the_file_that_changed() {
    let lab = tempfile::tempdir().unwrap();
    let path = |name| lab.path().join(name);
    let scenario = "title = 'T'\nduration = '1s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]\n\
                    producer = [{ name = 'p', arrivals = { kind = 'recorded', file = 'load.csv' } }]\n";
    let files = [
        ("s.toml", scenario, "seed = 2"),
        ("load.csv", "time_ms\n1\n", "2"),
        (
            "server.properties",
            "num.replica.fetchers=2\n",
            "replica.lag.time.max.ms=9000",
        ),
    ];
    let claim = || {
        let scenario = Scenario::from_path(path("s.toml"), OutsideFiles::Refuse).unwrap();
        let scenario = scenario
            .with_properties(&[path("server.properties")])
            .unwrap();
        let manifest = Manifest::of(&Plan::replay(scenario, "s.toml"), String::new());
        Folder::claim(&path("o"), manifest, Replace::SameResults)
    };
    for (name, text, _) in files {
        fs::write(path(name), text).unwrap();
    }
    fs::write(claim().unwrap().parts().unwrap().join("0.json"), "").unwrap();

    for (name, text, addition) in files {
        fs::write(path(name), format!("{text}{addition}")).unwrap();
        let error = claim().unwrap_err().to_string();
        for (other, ..) in files {
            assert_eq!(error.contains(other), other == name, "{error}");
        }
        fs::write(path(name), text).unwrap();
    }
    claim().unwrap();
}
