//! Refused replays and their messages.

use std::fs;
use std::path::Path;

use isrlab_runner::folder::Replace;
use isrlab_runner::{ExitCode, RunError, RunStop};

use crate::common::{DEMO, plan, plan_of, run, script, short_run};

fn finished() -> impl isrlab_runner::Simulator {
    script(|_, _, observer, _| RunStop::Finished(short_run(observer)))
}

fn error(out: &Path) -> RunError {
    match run(
        &plan(&["pre-4485"], 1, 1, Some(out.to_owned())),
        &finished(),
    ) {
        Ok(_) => panic!("{} was taken", out.display()),
        Err(error) => error,
    }
}

#[test]
fn parents_are_made() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("a/b/c");
    run(&plan(&["pre-4485"], 1, 1, Some(out.clone())), &finished()).unwrap();
    assert!(out.join("summary.csv").is_file());
}

#[test]
fn a_foreign_folder_is_not_changed() {
    let folder = tempfile::tempdir().unwrap();
    for foreign in ["", "{}", "{\"made_by\": \"another\"}", "not json"] {
        fs::write(folder.path().join("thesis.txt"), "dear").unwrap();
        if !foreign.is_empty() {
            fs::write(folder.path().join("manifest.json"), foreign).unwrap();
        }
        let error = error(folder.path());
        assert_eq!(error.exit_code(), ExitCode::BadInput);
        assert!(
            error
                .to_string()
                .contains("is not empty and was not written by isrlab"),
            "{error}"
        );
        assert_eq!(
            fs::read_to_string(folder.path().join("thesis.txt")).unwrap(),
            "dear"
        );
    }
}

#[test]
fn results_of_the_same_scenario_are_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let plan = plan(&["pre-4485"], 1, 1, Some(folder.path().to_owned()));
    assert!(!run(&plan, &finished()).unwrap().replaced);
    fs::write(folder.path().join("notes.txt"), "mine").unwrap();
    fs::write(folder.path().join(".isrlab-killed"), "half a file").unwrap();
    let manifest = folder.path().join("manifest.json");
    let text = fs::read_to_string(&manifest).unwrap();
    // The manifest of an earlier version may list other files, and a damaged one may lie.
    let outside = tempfile::NamedTempFile::new().unwrap();
    let lie = format!(
        "\"files\": [{{\"file\": {:?}, \"rows\": null}}, {{\"file\": \"old.csv\", \"rows\": 1}},",
        outside.path()
    );
    fs::write(&manifest, text.replace("\"files\": [", &lie)).unwrap();
    fs::write(folder.path().join("old.csv"), "x").unwrap();
    assert!(run(&plan, &finished()).unwrap().replaced);
    assert!(
        !folder.path().join("old.csv").exists() && !folder.path().join(".isrlab-killed").exists()
    );
    assert!(outside.path().exists());
    assert_eq!(
        fs::read_to_string(folder.path().join("notes.txt")).unwrap(),
        "mine"
    );
}

#[test]
fn results_of_another_scenario_are_replaced_only_by_force() {
    let folder = tempfile::tempdir().unwrap();
    let out = Some(folder.path().to_owned());
    run(&plan(&["pre-4485"], 1, 1, out.clone()), &finished()).unwrap();
    let mut other = plan_of(DEMO, "other", &["pre-4485"], 1, 1, out);
    let message = run(&other, &finished()).unwrap_err().to_string();
    assert!(
        message.contains("holds a replay of demo") && message.contains("--force"),
        "{message}"
    );
    other.replace = Replace::Any;
    run(&other, &finished()).unwrap();
}

#[test]
fn a_file_is_not_a_folder() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let error = error(file.path());
    assert_eq!(error.exit_code(), ExitCode::BadInput);
    assert!(
        error.to_string().contains("is a file, not a folder"),
        "{error}"
    );
    let below = error_text(&file.path().join("below"));
    assert!(
        below.starts_with("failed to access") || below.starts_with("failed to create folder"),
        "{below}"
    );
}

fn error_text(out: &Path) -> String {
    error(out).to_string()
}

#[cfg(target_os = "linux")]
#[test]
fn a_folder_that_cannot_be_written_is_inconclusive() {
    let error = error(Path::new("/proc/isrlab"));
    assert_eq!(error.exit_code(), ExitCode::Inconclusive);
    assert!(
        error
            .to_string()
            .starts_with("failed to create folder /proc/isrlab: "),
        "{error}"
    );
}

#[test]
fn nothing_is_left_of_temporary_files() {
    let folder = tempfile::tempdir().unwrap();
    run(
        &plan(&["pre-4485"], 4, 2, Some(folder.path().to_owned())),
        &finished(),
    )
    .unwrap();
    for entry in fs::read_dir(folder.path()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(!name.starts_with('.'), "{name}");
    }
}

#[test]
fn a_refused_variant_is_bad_input() {
    let simulator = script(|_, _, _, _| RunStop::Refused("topic 'orders': why".to_owned()));
    let Err(error) = run(&plan(&["pre-4485"], 3, 2, None), &simulator) else {
        panic!("it was taken")
    };
    assert_eq!(error.exit_code(), ExitCode::BadInput);
    assert_eq!(
        error.to_string(),
        "the scenario under pre-4485 cannot be run: topic 'orders': why"
    );
}
