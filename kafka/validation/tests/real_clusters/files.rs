//! Finds and reads the recordings.

use std::io::Read;
use std::path::{Path, PathBuf};

use isrlab_sim::engine::SimDuration;
use isrlab_validation::recording::Recording;
use serde_json::Value;

/// Returns the recordings that the harness made.
pub(crate) fn harness_recordings() -> Vec<Recording> {
    let folder = crate::in_repository("kafka/validation/recordings");
    in_folder(&folder)
        .into_iter()
        .map(|json| serde_json::from_value(json).unwrap())
        .collect()
}

/// Returns the recordings that have `key`, from the folders in `RECORDED_CLUSTERS` (separated by `:`).
pub(crate) fn external(key: &str) -> Vec<Value> {
    let mut found = Vec::new();
    for folder in std::env::var("RECORDED_CLUSTERS")
        .iter()
        .flat_map(|folders| folders.split(':'))
    {
        found.extend(in_folder(Path::new(folder)));
    }
    found.retain(|json| json.get(key).is_some());
    found
}

/// Returns the JSON files in a folder, in order.
pub(crate) fn paths_in(folder: &Path) -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut paths: Vec<_> = entries
        .map(|entry| entry.expect("a readable folder").path())
        .collect();
    paths.sort();
    paths.retain(|path| path.extension().is_some_and(|end| end == "json"));
    paths
}

pub(crate) fn in_folder(folder: &Path) -> Vec<Value> {
    paths_in(folder)
        .iter()
        .map(|path| json(&std::fs::read_to_string(path).expect("a readable file")))
        .collect()
}

pub(crate) fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("a recording is JSON")
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

pub(crate) fn number(value: &Value) -> i64 {
    value.as_i64().expect("an integer")
}

/// Converts a recorded time to any of the scenario format's durations.
pub(crate) fn millis<T: From<SimDuration>>(ms: i64) -> T {
    SimDuration::from_millis(ms.try_into().expect("a duration is not negative")).into()
}

pub(crate) fn ids(value: &Value) -> Vec<i32> {
    value
        .as_array()
        .expect("an array")
        .iter()
        .map(|id| number(id) as i32)
        .collect()
}

pub(crate) fn decompress(bytes: &[u8]) -> String {
    let mut text = String::new();
    flate2::read::GzDecoder::new(bytes)
        .read_to_string(&mut text)
        .expect("the recordings are UTF-8");
    text
}
