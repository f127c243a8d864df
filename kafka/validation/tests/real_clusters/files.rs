//! Finds and reads the recordings.

use isrlab_validation::compare::recording::Recording;
use serde_json::Value;
use std::io::Read;
use std::path::Path;

/// The recordings in the repository, then those of the same kind in the folders that `RECORDED_CLUSTERS` names.
pub fn all() -> Vec<Recording> {
    let own = read(include_bytes!("kafka-3.9.jsonl.gz"));
    let mut recordings: Vec<Recording> =
        own.lines().map(|line| Recording::parse(&json(line), true)).collect();
    recordings.extend(further("events").iter().map(|json| Recording::parse(json, false)));
    recordings
}

/// The recordings of `kafka/validation/`.
pub fn of_bench() -> Vec<Recording> {
    let folder = crate::in_repository("kafka/validation/recordings");
    in_folder(&folder).iter().map(|json| Recording::parse(json, true)).collect()
}

/// The recordings with this key in the folders that `RECORDED_CLUSTERS` names (separated by `:`).
pub fn further(key: &str) -> Vec<Value> {
    let mut found = Vec::new();
    for folder in std::env::var("RECORDED_CLUSTERS").iter().flat_map(|folders| folders.split(':')) {
        found.extend(in_folder(Path::new(folder)));
    }
    found.retain(|json| json.get(key).is_some());
    found
}

fn in_folder(folder: &Path) -> Vec<Value> {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("a readable folder").path()).collect();
    paths.sort();
    let recordings = paths.iter().filter(|path| path.extension().is_some_and(|end| end == "json"));
    recordings.map(|path| json(&std::fs::read_to_string(path).expect("a readable file"))).collect()
}

pub fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("a recording is JSON")
}

/// Decompresses recordings.
pub fn read(bytes: &[u8]) -> String {
    let mut text = String::new();
    flate2::read::GzDecoder::new(bytes).read_to_string(&mut text).expect("the recordings are UTF-8");
    text
}
