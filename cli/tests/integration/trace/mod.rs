//! `isrlab trace`: its output, and one file for each kind of error.

mod around;
mod filter;
mod output;
mod shown;
mod violation;
mod window;

use crate::common::{Got, Lab};

/// A refusal: nothing on standard output, and a message that says what is wrong.
#[track_caller]
fn refused(lab: &Lab, code: i32, args: &[&str], wanted: &str) -> Got {
    let args: Vec<&str> = ["trace"].iter().chain(args).copied().collect();
    lab.run(&args).code(code).out_is("").err_has(wanted)
}

/// Returns the lines of a trace.
#[track_caller]
fn lines(lab: &Lab, args: &str) -> Vec<serde_json::Value> {
    let got = lab
        .run_line(&format!("isrlab trace {args} --format jsonl"))
        .code(0);
    got.out
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}
