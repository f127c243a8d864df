//! The checks tell progress, each in the same way, and the quiet see nothing.

/// Runs the binary: exit code and standard error.
fn isrlab(arguments: &[&str]) -> (i32, String) {
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_isrlab"))
        .args(arguments)
        .output()
        .expect("run");
    (
        output.status.code().expect("an exit code"),
        String::from_utf8(output.stderr).expect("UTF-8"),
    )
}

/// `logs -` waits for its input, so the test decides how long the command takes.
#[test]
#[ignore = "slow: .ci/run"]
fn work_of_unknown_size_is_named_while_it_lasts() {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    let lab = crate::common::Lab::new();
    let mut logs = lab.command(&["logs", "-"]);
    logs.env("ISRLAB_FREQUENT_PROGRESS", "1");
    let streams = logs
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut child = streams.spawn().unwrap();

    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let line = lines.next().unwrap().unwrap();
    assert!(line.starts_with("still reading the logs ("), "{line}");

    // Waiting closes the input.
    assert!(child.wait().unwrap().code().is_some());
}

#[test]
fn every_check_tells_progress_unless_it_is_to_be_quiet() {
    let checks: [&[&str]; 4] = [
        &[
            "check",
            "timestamps",
            "--max-clock",
            "1",
            "--profile",
            "proposed-3026",
        ],
        &[
            "check",
            "mirror-lag",
            "--records",
            "2",
            "--profile",
            "proposed-14112",
            "--condition",
            "no-fault",
        ],
        &[
            "check",
            "share-lag",
            "--records",
            "1",
            "--profile",
            "kip-1226",
            "--condition",
            "no-fault",
        ],
        &[
            "check",
            "replication",
            "--profile",
            "kip-101",
            "--replicas",
            "2",
        ],
    ];
    for (check, quiet) in checks.into_iter().zip(["--quiet", "-q"].repeat(2)) {
        let (code, told) = isrlab(check);
        assert!([0, 1].contains(&code), "{check:?}: {code}, {told}");
        assert!(
            told.contains(": ended, ") && told.contains(" states"),
            "{check:?}: {told}"
        );
        assert!(
            !told.contains('\r'),
            "{check:?}: a pipe is no terminal: {told}"
        );
        let (again, told) = isrlab(&[check, &[quiet]].concat());
        assert_eq!((again, told.as_str()), (code, ""), "{check:?}");
    }
}
