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
