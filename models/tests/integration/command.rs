//! Runs `isrlab check` from a command line, in this process.

use clap::Parser;
use isrlab_models::check::{self, Answers, CheckArgs};

#[derive(Parser)]
struct Line {
    #[command(subcommand)]
    check: CheckArgs,
}

pub fn parse(line: &str) -> Result<CheckArgs, clap::Error> {
    Line::try_parse_from(["check"].into_iter().chain(line.split_whitespace())).map(|line| line.check)
}

fn parsed(line: &str) -> CheckArgs {
    parse(line).unwrap_or_else(|error| panic!("{line}: {error}"))
}

/// The exit code, the answer and the progress.
pub fn run(line: &str) -> (u8, String, String) {
    let (mut out, mut progress) = (Vec::new(), Vec::new());
    let code = check::run(&parsed(line), None, &mut out, &mut progress).code;
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    (code, text(out), text(progress))
}

pub fn answers(line: &str) -> Answers {
    check::answer(&parsed(line), None, &mut std::io::sink()).unwrap_or_else(|error| panic!("{line}: {error}"))
}
