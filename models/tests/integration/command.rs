//! Runs `isrlab check` from a command line, in this process.

use clap::Parser;
use isrlab_models::check::{self, Answers, CheckArgs};

#[derive(Parser)]
struct Line {
    #[command(subcommand)]
    check: CheckArgs,
}

fn parsed(line: &str) -> CheckArgs {
    let words = ["check"].into_iter().chain(line.split_whitespace());
    Line::try_parse_from(words).unwrap_or_else(|error| panic!("{line}: {error}")).check
}

pub fn answers(line: &str) -> Answers {
    check::answer(&parsed(line), None, &mut std::io::sink()).unwrap_or_else(|error| panic!("{line}: {error}"))
}
