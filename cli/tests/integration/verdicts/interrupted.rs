//! Exit code 3: inconclusive. Also what is left when a run does not reach its end.

use crate::common::*;

#[cfg(unix)]
mod unix {
    use std::io::{BufRead, BufReader, Read};
    use std::process::{Child, Stdio};
    use std::time::{Duration, Instant};

    use super::*;

    fn wait(mut child: Child, command: &str) -> Got {
        let deadline = Instant::now() + Duration::from_secs(60);
        while child.try_wait().unwrap().is_none() {
            if Instant::now() > deadline {
                child.kill().unwrap();
                panic!("it did not stop: isrlab {command}");
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Got::of(command.to_owned(), child.wait_with_output().unwrap())
    }

    fn signal(child: &Child, name: &str) {
        let sent = std::process::Command::new("kill")
            .args([name, &child.id().to_string()])
            .status();
        assert!(sent.unwrap().success());
    }

    /// Starts a command, and interrupts it once `begun` says that it is at work.
    fn interrupted(lab: &Lab, args: &[&str], signal_name: &str, begun: impl Fn() -> bool) -> Got {
        let mut command = lab.command(args);
        let child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let deadline = Instant::now() + Duration::from_secs(30);
        while !begun() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        signal(&child, signal_name);
        wait(child, &args.join(" "))
    }

    #[test]
    fn ctrl_c_leaves_whole_rows_and_says_so() {
        let lab = Lab::new();
        lab.write("small.toml", SMALL);
        let args = [
            "replay",
            "small.toml",
            "--out",
            "out",
            "--duration",
            "270h",
            "--set",
            "sample.every=100ms",
        ];
        let begun = || lab.path("out/manifest.json").exists();
        let got = interrupted(&lab, &args, "-INT", begun).code(3);
        let got = got.err_has("stopping; press Ctrl-C again to exit immediately");
        got.out_has("0 of 1 run");
        for name in lab
            .names("out")
            .iter()
            .filter(|name| name.ends_with(".csv"))
        {
            is_whole_csv(name, &lab.bytes(&format!("out/{name}")));
        }
        assert!(lab.json("out/manifest.json")["exit_code"].is_null());
    }

    #[test]
    fn runs_that_did_not_start_are_counted() {
        let lab = Lab::new();
        lab.write("small.toml", SMALL);
        let args = [
            "replay",
            "small.toml",
            "--no-files",
            "--duration",
            "1000h",
            "--seeds",
            "40",
            "--threads",
            "2",
        ];
        let started = Instant::now();
        let begun = || started.elapsed() > Duration::from_millis(300);
        let got = interrupted(&lab, &args, "-INT", begun).code(3);
        got.out_has("0 of 40 runs");
    }

    #[test]
    #[ignore = "slow: .ci/run"]
    fn an_interrupt_keeps_the_findings_and_the_minimised_examples() {
        let lab = Lab::new();
        let args = "fuzz --profile kafka-0.10.2 --seeds 8 --threads 1 --out out";
        let mut command = lab.command(&args.split(' ').collect::<Vec<_>>());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();

        let mut stderr = BufReader::new(child.stderr.take().unwrap());
        let mut lines = stderr.by_ref().lines().map(Result::unwrap);
        assert!(lines.any(|line| line.contains("minimising example 2 of ")));
        signal(&child, "-INT");
        let got = wait(child, args).code(1);

        let notes = std::io::read_to_string(stderr).unwrap();
        assert!(notes.contains("before the interrupt"), "{notes}");
        let names = lab.names("out");
        let stem = names.iter().find_map(|name| name.strip_suffix(".story.md"));
        let minimised = format!("{}.toml", stem.expect("the first example is kept"));
        assert!(names.contains(&minimised), "{names:?}");
        got.out_has("✗");
    }

    #[test]
    fn a_file_that_can_grow_no_further_ends_with_a_whole_row() {
        let lab = Lab::new();
        lab.write("small.toml", SMALL);
        // A limit on the size of files stands for a full disk: a write is cut off within a row.
        let script = "trap '' XFSZ; ulimit -f 100; exec \"$0\" replay small.toml --out out --duration 10h --set sample.every=100ms";
        let mut command = std::process::Command::new("sh");
        let program = lab.command(&[]).get_program().to_owned();
        let output = command
            .arg("-c")
            .arg(script)
            .arg(program)
            .current_dir(lab.path("."))
            .output()
            .unwrap();
        let got = Got::of(script.to_owned(), output).code(3).out_is("");
        got.err_has("error: failed to write out/");
        for name in lab
            .names("out")
            .iter()
            .filter(|name| name.ends_with(".csv"))
        {
            is_whole_csv(name, &lab.bytes(&format!("out/{name}")));
        }
        let manifest = lab.json("out/manifest.json");
        assert_eq!(manifest["exit_code"], 3);
        assert!(manifest["error"]["earlier_exit_code"].is_null());
        assert!(lab.read("out/report.html").contains("failed to write out/"));
        lab.run(&["replay", "small.toml", "--out", "out"]).code(0);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_result_that_cannot_be_printed_is_told_of() {
    let lab = Lab::new();
    let full = std::fs::OpenOptions::new()
        .write(true)
        .open("/dev/full")
        .unwrap();
    let output = lab.command(&["schema"]).stdout(full).output().unwrap();
    Got::of("schema > /dev/full".to_owned(), output)
        .code(3)
        .err_has("error: failed to print the result: ");
}

/// The commands that write `out/report.html`, and pass.
const PASSING_COMMANDS: [&str; 4] = [
    "replay small.toml --out out",
    "sweep small.toml --seeds 1 --out out",
    "fuzz small.toml --seeds 1 --set fuzz.kinds=pause --no-shrink --set fixed=all --allow all --out out",
    "check mirror-lag --profile corrected-14112 --condition no-fault --out out",
];

#[track_caller]
fn assert_page_is_incomplete(lab: &Lab) {
    let page = lab.read("out/report.html");
    assert!(page.contains("Incomplete") && !page.contains("Passed"));
    assert_eq!(lab.json("out/manifest.json")["exit_code"], 3);
}

#[test]
fn the_page_does_not_pass_if_the_junit_file_cannot_be_written() {
    for command in PASSING_COMMANDS {
        let lab = Lab::new();
        lab.write("small.toml", SMALL);
        let junit = crate::common::impossible_path();
        lab.run_line(&format!("isrlab {command} --junit {junit}"))
            .code(3);
        assert_page_is_incomplete(&lab);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_page_does_not_pass_if_the_result_cannot_be_printed() {
    for command in PASSING_COMMANDS {
        let lab = Lab::new();
        lab.write("small.toml", SMALL);
        let full = std::fs::File::create("/dev/full").unwrap();
        let words: Vec<_> = command.split(' ').collect();
        let output = lab.command(&words).stdout(full).output().unwrap();
        Got::of(command.to_owned(), output).code(3);
        assert_page_is_incomplete(&lab);
    }
}

#[test]
fn a_folder_below_what_is_no_folder_is_an_io_failure() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.write("file", "");
    let got = lab.run(&["replay", "small.toml", "--out", "file/out"]);
    assert!(matches!(got.code, 2 | 3), "{}", got.shown());
    got.out_is("").err_has("file/out");
}

#[test]
fn strict_makes_a_fault_that_never_happened_inconclusive() {
    let lab = Lab::new();
    // Broker 1 leads, so it does not fetch.
    let faults = r#"
[[fault]]
name = "stall"
kind = "link-stall"
client.broker = 1
at = "1s"
for = "1s"
"#;
    lab.write("small.toml", format!("{SMALL}{faults}"));
    let args = ["replay", "small.toml", "--no-files"];
    lab.run(&args)
        .code(0)
        .out_has("fault \"stall\" never happened");
    let got = lab.run(&[&args[..], &["--strict"]].concat()).code(3);
    got.out_has("fault \"stall\" never happened");
}

/// Exit code 4: nothing ran.
#[test]
fn a_run_in_which_nothing_happens_is_no_success() {
    let lab = Lab::new();
    let args = [
        "replay",
        "kafka-4485-stall",
        "--duration",
        "1ns",
        "--no-files",
    ];
    let got = lab.run(&args).code(4).err_is("");
    let got = got.out_has("Incomplete: nothing ran.");
    assert!(!got.out.contains('✗'), "{}", got.shown());
    lab.run(&[&args[..], &["--quiet"]].concat())
        .code(4)
        .out_has("Incomplete: nothing ran.");
    lab.run(&[&args[..], &["--strict"]].concat()).code(4);
    assert_eq!(
        lab.run(&[&args[..], &["--format", "json"]].concat())
            .code(4)
            .json()["exit_code"],
        4
    );
}

#[test]
fn a_closed_pipe_is_no_error() {
    let lab = Lab::new();
    for args in [
        &["schema"][..],
        &["show", "kafka-4485-stall"],
        &["replay", "kafka-4485-stall", "--no-files"],
    ] {
        let mut child = lab
            .command(args)
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        drop(child.stdout.take());
        Got::of(args.join(" "), child.wait_with_output().unwrap())
            .code(0)
            .err_is("");
    }
}

#[test]
fn a_folder_that_cannot_be_written_to_is_told_of() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let path = impossible_path();
    let got = lab
        .run(&["replay", "small.toml", "--out", &path])
        .code(3)
        .out_is("");
    got.err_has(&format!("failed to create folder {path}"))
        .err_has("choose another folder with --out");
}
