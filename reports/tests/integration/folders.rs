//! The folders that a command may take, and the files that it may remove.

use std::fs;
use std::path::Path;

use isrlab_runner::folder::{Folder, Manifest, Replace};
use isrlab_runner::{ExitCode, RunError};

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
