//! The options of a model that the user has given, read back from clap so that another command can repeat them.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches};
use isrlab::model_args::ModelArgs;
use isrlab_models::isr::ModelTime;

/// The options of one model, in the order of its help.
#[derive(Clone, Debug)]
pub(crate) struct GivenOptions(Vec<GivenOption>);

/// One option of a model, with the user's arguments for it.
#[derive(Clone, Debug)]
pub(super) struct GivenOption {
    /// The name without dashes.
    pub name: String,
    /// Whether it is a flag that is on.
    pub is_set_flag: bool,
    pub values: Vec<String>,
}

impl GivenOptions {
    /// Reads the `matches` of the subcommand `model`.
    pub(super) fn new(model: &str, matches: &ArgMatches) -> Self {
        let command = ModelArgs::command();
        let model = command.find_subcommand(model).expect("clap has found it");
        let options = model
            .get_arguments()
            .map(|arg| GivenOption::new(arg, matches));
        Self(options.collect())
    }

    /// Returns each option of the model, even if it has no arguments.
    pub(super) fn iter(&self) -> impl Iterator<Item = &GivenOption> {
        self.0.iter()
    }

    /// Returns the values of one option.
    pub(super) fn values(&self, name: &str) -> &[String] {
        let option = self.iter().find(|option| option.name == name);
        option.map_or(&[], |option| &option.values)
    }
}

impl GivenOption {
    fn new(arg: &Arg, matches: &ArgMatches) -> Self {
        let id = arg.get_id().as_str();
        let is_flag = !arg.get_action().takes_values();
        Self {
            name: arg.get_long().unwrap_or(id).to_owned(),
            is_set_flag: is_flag && matches.value_source(id) == Some(ValueSource::CommandLine),
            values: if is_flag {
                Vec::new()
            } else {
                texts(id, matches)
            },
        }
    }
}

/// Returns the values of an option. Numbers and durations get their usual form, such as `1s` for `1000ms`.
fn texts(id: &str, matches: &ArgMatches) -> Vec<String> {
    if let Ok(Some(number)) = matches.try_get_one::<u32>(id) {
        return vec![number.to_string()];
    }
    match matches.try_get_one(id) {
        Ok(Some(ModelTime::Ticks(ticks))) => vec![ticks.to_string()],
        Ok(Some(ModelTime::Duration(duration))) => vec![duration.to_string()],
        _ => {
            let values = matches.get_raw(id).into_iter().flatten();
            values
                .map(|value| value.to_string_lossy().into_owned())
                .collect()
        }
    }
}
