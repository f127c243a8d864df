//! `isrlab reproduce` without Java.

use crate::common::{Got, Lab};

#[test]
fn bad_input_and_missing_programs_give_no_verdict() {
    for (options, message) in [
        ("nowhere", "expected a release"),
        ("9.9.9", "--profile"),
        ("4.4.0 --profile pre-4485", "cannot run with the profile"),
        ("4.4.0 --classpath nowhere", "--classpath nowhere"),
        ("4.4.0 --classpath . --out .", "would replace the input"),
        ("4.4.0 --repeat 0", "--repeat"),
        ("4.4.0", "java"),
    ] {
        let (lab, line) = (
            Lab::new(),
            format!("reproduce forgotten-proposal --kafka {options}"),
        );
        let mut command = lab.command(&Vec::from_iter(line.split(' ')));
        let output = command.env("PATH", "").env_remove("JAVA_HOME").output();
        Got::of(line, output.unwrap())
            .code(2)
            .out_is("")
            .err_has(message);
    }
}
