//! The parsers of values, and the parts of help texts, that several models use.

use std::ffi::OsStr;
use std::fmt::Display;

use clap::builder::{PossibleValuesParser, StringValueParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, Command};

/// Returns the parser for one of `values`. The help and the shell completions list their names.
pub(super) fn one_of<T: Copy + Send + Sync + 'static>(
    values: impl IntoIterator<Item = T>,
    name_of: fn(T) -> &'static str,
) -> impl TypedValueParser<Value = T> {
    let values = Vec::from_iter(values);
    PossibleValuesParser::new(values.iter().copied().map(name_of)).map(move |name| {
        let value = values.iter().find(|&&value| name_of(value) == name);
        *value.expect("clap has checked the name")
    })
}

/// A parser whose error has the form of [`invalid`]. Its function returns the value, or says what is accepted.
#[derive(Clone)]
pub(super) struct Checked<T>(pub fn(&str) -> Result<T, String>);

impl<T: Clone + Send + Sync + 'static> TypedValueParser for Checked<T> {
    type Value = T;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<T, clap::Error> {
        let text = StringValueParser::new().parse_ref(command, arg, value)?;
        self.0(&text).map_err(|accepted| {
            let name = arg.and_then(Arg::get_long).unwrap_or_default();
            let message = invalid(&format!("{name} {text}"), &accepted);
            clap::Error::raw(ErrorKind::InvalidValue, message)
        })
    }
}

/// Returns the error for an option, or for an option and its value. `given` has no dashes.
pub(super) fn invalid(given: &str, accepted: &str) -> String {
    format!("--{given} is invalid; accepted are {accepted}")
}

/// Adds a default to a help text. clap must not fill it in, because a model tells a given number from its default.
pub(super) fn with_default(help: &str, default: impl Display) -> String {
    format!("{help} [default: {default}]")
}

/// Adds names to a help text. clap must not check them, because the option also takes releases or combinations.
pub(super) fn with_names(help: &str, names: &[&str]) -> String {
    format!("{help} [possible values: {}]", names.join(", "))
}
