//! Parses the arguments of a model from pairs of a name and a value, for callers without a command line.

use std::any::TypeId;

use clap::{Arg, Command, FromArgMatches};
use isrlab_models::CheckError;
use itertools::Itertools;

use super::ModelArgs;
use super::value::invalid;

impl ModelArgs {
    /// Parses the options of the `check` with this name or alias. Each is a name without dashes, and one value.
    ///
    /// A flag takes `true` or `false`. Of several values for a flag or a number, the last one counts.
    ///
    /// # Errors
    /// If there is no such check or option, or an option does not accept its value.
    pub fn from_parameters(check: &str, parameters: &[(&str, &str)]) -> Result<Self, CheckError> {
        let command = Self::command().mut_subcommands(|model| {
            model
                .args_override_self(true)
                .mut_args(|arg| arg.value_delimiter(None))
        });
        let Some(model) = command.find_subcommand(check) else {
            let accepted = command.get_subcommands().map(Command::get_name).join(", ");
            return Err(CheckError::Invalid(format!(
                "unknown check {check:?}; accepted are {accepted}"
            )));
        };

        let mut words = vec![command.get_name().to_owned(), check.to_owned()];
        for &(name, value) in parameters {
            add_option(model, name, value, &mut words).map_err(CheckError::Invalid)?;
        }
        let matches = command.try_get_matches_from(words);
        let args = matches.and_then(|matches| Self::from_arg_matches(&matches));
        args.map_err(|error| CheckError::Invalid(message(&error)))
    }
}

/// Adds one option to the `words` of a command line, if the `model` accepts it.
fn add_option(
    model: &Command,
    name: &str,
    value: &str,
    words: &mut Vec<String>,
) -> Result<(), String> {
    let Some(arg) = model
        .get_arguments()
        .find(|arg| arg.get_long() == Some(name))
    else {
        let mut names = model.get_arguments().filter_map(Arg::get_long);
        return Err(invalid(name, &names.join(", ")));
    };
    let refuse = |accepted: &str| invalid(&format!("{name} {value}"), accepted);

    if !arg.get_action().takes_values() {
        let flag = format!("--{name}");
        match value {
            "true" => words.push(flag),
            "false" => words.retain(|word| *word != flag),
            _ => return Err(refuse("true, false")),
        }
        return Ok(());
    }

    // clap's own errors end with advice for a command line, so they are reworded.
    let word = format!("--{name}={value}");
    if let Err(error) = model
        .clone()
        .try_get_matches_from([model.get_name(), &word])
    {
        let names = arg.get_possible_values();
        return Err(if arg.get_value_parser().type_id() == TypeId::of::<u32>() {
            refuse("whole numbers from 0")
        } else if names.is_empty() {
            message(&error)
        } else {
            refuse(&names.iter().map(|name| name.get_name()).join(", "))
        });
    }
    words.push(word);
    Ok(())
}

/// Returns the text of an error without clap's prefix.
fn message(error: &clap::Error) -> String {
    error.to_string().trim_start_matches("error: ").to_owned()
}
