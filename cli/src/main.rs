//! The `isrlab` command: it parses the command line and wires the crates together.

// All text goes through `output`, which escapes control codes.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod annotate;
mod args;
mod check;
mod command;
mod examples;
mod execute;
mod fuzz;
mod http;
mod interrupt;
mod library;
mod logs;
mod output;
mod paths;
mod play;
mod progress;
mod runs;
mod scenario;
mod shrink;
mod trace;

use clap::CommandFactory;
use command::{Cli, Command};
use isrlab_runner::ExitCode;

fn main() -> std::process::ExitCode {
    let code = Cli::from_args()
        .and_then(|cli| run(cli.command))
        .unwrap_or_else(output::failure);
    std::process::ExitCode::from(code as u8)
}

fn run(command: Command) -> Result<ExitCode, output::Error> {
    Ok(match command {
        Command::Check(command) => check::check(&command),
        Command::Explore(args) => check::explore(&args),
        Command::Replay(args) => runs::replay(&args)?,
        Command::Sweep(args) => runs::sweep(&args)?,
        Command::Fuzz(args) => fuzz::fuzz(&args)?,
        Command::Shrink(args) => shrink::shrink(&args)?,
        Command::Trace(args) => trace::trace(&args),
        Command::Logs(args) => logs::logs(&args)?,
        Command::Play(args) => play::play(&args),
        Command::List(args) => library::list(&args)?,
        Command::Show(args) => library::show(&args)?,
        Command::Validate(args) => library::validate(&args),
        Command::Worker => execute::worker()?,
        Command::Schema => library::print_schema(),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "isrlab", &mut script);
            output::result(&String::from_utf8_lossy(&script), ExitCode::Held)
        }
    })
}
