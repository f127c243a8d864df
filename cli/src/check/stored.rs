//! The `plan.json` of a model check, and `isrlab replay FOLDER` for such a folder.

use std::path::PathBuf;

use clap::{Command, FromArgMatches, Subcommand};
use isrlab::model_args::InputFiles;
use isrlab_runner::folder::{Original, PLAN_FILE};
use isrlab_runner::{ExitCode, RunError, VERSION, quoted};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::CheckArgs;
use crate::execute::RunArgs;

/// Everything that decides the results of a check.
#[derive(Deserialize, Serialize)]
pub(super) struct StoredCheck {
    version: String,
    /// The words after `isrlab check`, without the options that affect no result.
    arguments: Vec<String>,
    /// The user's rules, formulas and invariants.
    pub files: InputFiles,
}

impl StoredCheck {
    /// Takes the `arguments` after `isrlab check`. The files are added when they are read.
    pub(super) fn new(mut given: impl Iterator<Item = String>) -> Self {
        const NEUTRAL_WITH_VALUE: [&str; 5] =
            ["--out", "--threads", "--junit", "--save", "--format"];
        const NEUTRAL_FLAGS: [&str; 3] = ["--quiet", "-q", "--force"];

        let mut arguments = Vec::new();
        while let Some(argument) = given.next() {
            let has_joined_value = argument
                .split_once('=')
                .is_some_and(|(option, _)| NEUTRAL_WITH_VALUE.contains(&option));
            if NEUTRAL_WITH_VALUE.contains(&argument.as_str()) {
                given.next();
            } else if !NEUTRAL_FLAGS.contains(&argument.as_str()) && !has_joined_value {
                arguments.push(argument);
            }
        }
        StoredCheck {
            version: VERSION.to_owned(),
            arguments,
            files: InputFiles::default(),
        }
    }

    pub(super) fn command(&self) -> String {
        let words = self.arguments.iter().map(|word| quoted(word));
        format!("isrlab check {}", words.format(" "))
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("it is plain data") + "\n"
    }

    fn parse_arguments(&self) -> Result<CheckArgs, clap::Error> {
        let command = CheckArgs::augment_subcommands(Command::new("check").no_binary_name(true));
        let mut arguments = self.arguments.clone();
        if let Some(model) = arguments.first_mut() {
            model.make_ascii_lowercase();
        }
        CheckArgs::from_arg_matches(&command.try_get_matches_from(arguments)?)
    }
}

/// Repeats the check in `folder`, and compares the tables. Only `options` decide what is written, and where.
pub(crate) fn repeat(folder: PathBuf, options: RunArgs) -> Result<ExitCode, RunError> {
    let (original, json) = Original::open_check(&folder)?;
    let damaged = |error: &dyn std::fmt::Display| {
        let file = folder.join(PLAN_FILE);
        RunError::refused(format!("{}: is damaged: {error}", file.display()))
    };
    let stored: StoredCheck = serde_json::from_slice(&json).map_err(|error| damaged(&error))?;
    let mut args = stored.parse_arguments().map_err(|error| damaged(&error))?;
    let stored = StoredCheck {
        version: VERSION.to_owned(),
        ..stored
    };

    let options = options.repeating(original)?;
    let common = &mut args.options;
    common.threads = u16::try_from(options.threads().min(super::args::THREADS_MAX.into())).ok();
    common.output = options.output.clone();
    common.save = None;
    common.out = options.repetition_folder();
    super::run(&args, stored, Some(&options))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_command_omits_options_that_do_not_affect_results() {
        let words = "isr --profile pre-4485 --out a --threads=2 -q --strict --format json";
        let command = StoredCheck::new(words.split(' ').map(str::to_owned)).command();
        assert_eq!(command, "isrlab check isr --profile pre-4485 --strict");
    }
}
