//! Finds and runs the scenarios in `scenarios/tests/cases`.

use std::path::PathBuf;
use std::sync::LazyLock;

use serde_json::Value;

use crate::common::{Got, Lab, files, root};

pub(crate) const FOLDER: &str = "scenarios/tests/cases";

static FILES: LazyLock<Vec<PathBuf>> = LazyLock::new(|| files(&root().join(FOLDER)));

/// Returns the path of `NAME.toml`, whatever its subject.
pub(crate) fn case(name: &str) -> PathBuf {
    let file = format!("{name}.toml");
    let found = FILES.iter().find(|path| path.ends_with(&file));
    found.expect(name).clone()
}

/// Returns the text of a case.
pub(crate) fn text_of(name: &str) -> String {
    std::fs::read_to_string(case(name)).unwrap()
}

/// Returns a folder with only this case.
pub(crate) fn lab_with(name: &str) -> Lab {
    let lab = Lab::new();
    lab.write(&format!("{name}.toml"), text_of(name));
    lab
}

/// Returns a folder with the files of all subjects.
pub(crate) fn lab() -> Lab {
    Lab::with_files_of(FOLDER)
}

/// Runs a command, and asserts that its verdict, its exit code and its JUnit file agree.
#[track_caller]
pub(crate) fn run_in(lab: &Lab, command: &str) -> Got {
    let got = lab.run_line(&format!("isrlab {command} --junit j.xml"));
    assert_ne!(got.code, 2, "{}", got.shown());
    let word = got.verdict().split([',', ':', '.']).next().unwrap();
    let junit = lab.read("j.xml");
    let all = (
        got.code,
        word,
        junit.contains("<failure"),
        junit.contains("<error"),
    );
    let agree = matches!(
        all,
        (0, "Passed" | "Done", false, false)
            | (1, "Failed", true, _)
            | (3 | 4, "Incomplete", false, true)
    ) && junit.contains(&format!("name=\"verdict\" value=\"{word}"));
    assert!(agree, "{all:?}\n{}", got.shown());
    Got {
        out: got.out.split_whitespace().collect::<Vec<_>>().join(" "),
        ..got
    }
}

/// Returns a folder with only the files that a command names. Copying all takes as long as a short run.
fn lab_for(command: &str) -> Lab {
    let lab = Lab::new();
    let words: Vec<_> = command.split([' ', '=']).collect();
    for path in FILES.iter() {
        let name = path.file_name().unwrap().to_str().unwrap();
        if words.contains(&name) {
            std::fs::copy(path, lab.path(name)).unwrap();
        }
    }
    lab
}

#[track_caller]
pub(crate) fn run(command: &str) -> Got {
    run_in(&lab_for(command), &format!("{command} --no-files"))
}

/// Returns the statistics of each metric of a replay.
pub(crate) fn metrics(arguments: &str) -> Value {
    let got = lab_for(arguments).run_line(&format!(
        "isrlab replay {arguments} --no-files --format json"
    ));
    got.json()["cells"][0]["metrics"].take()
}

/// Returns the maximum of a metric in the first cell.
pub(crate) fn metric(command: &str, name: &str) -> f64 {
    let line = format!("isrlab {command} --no-files --format json");
    lab_for(command).run_line(&line).json()["cells"][0]["metrics"][name]["max"]
        .as_f64()
        .unwrap()
}
