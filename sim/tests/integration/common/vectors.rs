//! Reads sequences recorded from Kafka's own code. Each is one line of JSON in a compressed file.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde::de::DeserializeOwned;

/// The folder of the project's own recordings of this name.
pub(crate) fn project_folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("vectors")
        .join(name)
}

/// Calls `act` for every recording in a folder, in order of file name and line. Returns the number
/// of files.
pub(crate) fn for_each<T: DeserializeOwned>(folder: &Path, mut act: impl FnMut(&Path, T)) -> usize {
    let mut files: Vec<PathBuf> = std::fs::read_dir(folder)
        .unwrap_or_else(|error| panic!("cannot read {}: {error}", folder.display()))
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.to_string_lossy().ends_with(".jsonl.gz"))
        .collect();
    files.sort();
    for file in &files {
        for line in BufReader::new(GzDecoder::new(File::open(file).unwrap())).lines() {
            let recording = serde_json::from_str(&line.unwrap())
                .unwrap_or_else(|error| panic!("{}: {error}", file.display()));
            act(file, recording);
        }
    }
    files.len()
}

/// Runs the recordings of a folder that an environment variable names. `run` returns the number
/// of files first.
pub(crate) fn run_named_by(variable: &str, run: impl FnOnce(&Path) -> (usize, usize, usize)) {
    let folder = std::env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set"));
    let folder = Path::new(&folder);
    let (files, recordings, more) = run(folder);
    assert!(
        files > 0,
        "{variable}={}: no file ends in .jsonl.gz",
        folder.display()
    );
    eprintln!("{files} files, {recordings} recordings; {more}");
}
