//! No output replaces an input, and no passing JUnit report outlives a failed command.

use crate::common::{Lab, SMALL};

#[cfg(unix)]
#[test]
fn no_output_replaces_an_input() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    std::os::unix::fs::symlink("s.toml", lab.path("link.toml")).unwrap();
    for line in [
        "replay s.toml --junit s.toml",
        "replay link.toml --junit new/../s.toml",
        "sweep broker-killed --properties s.toml --junit s.toml",
        "fuzz --invariants s.toml --out .",
        "trace s.toml --out link.toml",
        "check isr --rule s.toml --save s.toml",
        "logs s.toml --out .",
    ] {
        let got = lab.run_line(&format!("isrlab {line}"));
        got.code(2).err_has("would replace the input");
        assert_eq!(lab.read("s.toml"), SMALL);
    }
    lab.run_line("isrlab replay --junit s.toml").code(2);
    assert_eq!(lab.read("s.toml"), SMALL);
}

#[test]
fn a_recorded_file_is_an_input() {
    let lab = Lab::new();
    let producer =
        "[[producer]]\nname = 'recorded'\narrivals = { kind = 'recorded', file = 'a.csv' }";
    lab.write("s.toml", format!("{SMALL}\n{producer}"));
    lab.write("a.csv", "time_ms\n1\n");
    let got = lab.run_line("isrlab replay s.toml --junit a.csv");
    got.code(2).err_has("would replace the input");
}

#[test]
fn a_failed_command_replaces_the_earlier_junit_report() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    for (options, code) in [("--set foo=1", 2), ("--unknown", 2), ("--help", 0)] {
        let line = "isrlab replay s.toml --no-files --junit j.xml";
        lab.run_line(line).code(0);
        lab.run_line(&format!("{line} {options}")).code(code);
        assert_eq!(lab.read("j.xml").contains("<error"), code != 0, "{options}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn an_unwritable_folder_is_an_error_in_a_new_junit_report() {
    for command in [
        "replay s.toml",
        "fuzz s.toml --seeds 1",
        "check timestamps --max-clock 1",
    ] {
        let lab = Lab::new();
        lab.write("s.toml", SMALL);
        lab.run_line(&format!("isrlab {command} --out /proc/x --junit new.xml"))
            .code(3);
        let junit = lab.read("new.xml");
        assert!(
            junit.contains("<error") && junit.contains("/proc/x"),
            "{junit}"
        );
    }
}
