//! The parameters of the tools. Each value becomes one argument `--option=value`, so it cannot add another option.

use std::collections::BTreeMap;

use clap::CommandFactory;
use isrlab_scenarios::rule_library;
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde_json::Value;

use super::Error;
use super::workspace::Workspace;
use crate::command::Cli;

type Settings = BTreeMap<String, Value>;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The name of a built-in scenario, the path of a file, or TOML text with line breaks.
    pub scenario: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// The name of a built-in scenario, the path of a file, or TOML text with line breaks.
    scenario: String,
    /// Kafka versions or ISR rules, such as "kafka-3.9". Default: those of the scenario.
    #[serde(default)]
    profiles: Vec<String>,
    /// Changes to the scenario, such as {"min.insync.replicas": 1, "duration": "60s"}.
    #[serde(default)]
    set: Settings,
    /// The number of runs with different random numbers.
    seeds: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Sweep {
    /// The name of a built-in scenario, the path of a file, or TOML text with line breaks.
    scenario: String,
    /// The values to try, such as {"replica.lag.time.max.ms": ["10s", "30s"]}. "1ms..50ms/8" is a range.
    #[serde(default)]
    vary: Settings,
    /// Kafka versions or ISR rules, such as "kafka-3.9". Default: those of the scenario.
    #[serde(default)]
    profiles: Vec<String>,
    /// Changes for all runs, such as {"duration": "60s"}.
    #[serde(default)]
    set: Settings,
    /// The number of runs for each combination.
    seeds: Option<u32>,
    /// The metrics to draw, such as "unavailable_ms_max".
    #[serde(default)]
    plot: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Check {
    /// A model that `list` names, such as "kip-966".
    model: String,
    /// Options that `list` names for the model, such as {"rule": "as-released", "records": 2}.
    #[serde(default)]
    options: Settings,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Logs {
    /// Paths of server.log, controller.log or state-change.log, also compressed.
    files: Vec<String>,
    /// min.insync.replicas of the topics.
    min_insync_replicas: Option<u32>,
    /// Simulate the same failures with each of these changes, such as {"replica.lag.time.max.ms": "60s"}.
    #[serde(default)]
    what_if: Settings,
    /// The Kafka version of the brokers, for what_if, such as "kafka-3.9".
    profile: Option<String>,
}

impl Replay {
    pub fn arguments(&self, command: &str, workspace: &Workspace) -> Result<Vec<String>, Error> {
        let start = vec![
            command.to_owned(),
            workspace.scenario(&self.scenario)?,
            "--quiet".to_owned(),
        ];
        Ok([
            start,
            each("profile", &self.profiles),
            pairs("set", &self.set),
            each("seeds", self.seeds),
        ]
        .concat())
    }
}

impl Sweep {
    pub fn arguments(self, workspace: &Workspace) -> Result<Vec<String>, Error> {
        let Sweep {
            scenario,
            vary,
            profiles,
            set,
            seeds,
            plot,
        } = self;
        let start = Replay {
            scenario,
            profiles,
            set,
            seeds,
        }
        .arguments("sweep", workspace)?;
        Ok([start, pairs("vary", &vary), each("plot", plot)].concat())
    }
}

impl Check {
    pub fn arguments(&self, workspace: &Workspace) -> Result<Vec<String>, Error> {
        let models = models();
        let Some(model) = models.iter().find(|model| model.get_name() == self.model) else {
            let accepted = models
                .iter()
                .map(|model| model.get_name().to_owned())
                .collect();
            return Err(Error::UnknownModel {
                name: self.model.clone(),
                accepted,
            });
        };
        let mut arguments = ["check", &self.model, "--quiet", "--max-memory=2GB"]
            .map(str::to_owned)
            .to_vec();
        let accepted = options_of(model);
        for (name, value) in &self.options {
            if !accepted.contains(name) {
                return Err(Error::UnknownOption {
                    model: self.model.clone(),
                    name: name.clone(),
                    accepted,
                });
            }
            match value {
                Value::Bool(is_set) => arguments.extend(is_set.then(|| format!("--{name}"))),
                _ if self.model == "isr" && ["rule", "invariants"].contains(&name.as_str()) => {
                    for given in texts(value) {
                        let is_built_in =
                            name == "rule" && rule_library().iter().any(|rule| rule.name == given);
                        let reference = if is_built_in {
                            given
                        } else {
                            workspace.file(&given)?
                        };
                        arguments.extend(each(name, [reference]));
                    }
                }
                _ => arguments.extend(each(name, texts(value))),
            }
        }
        Ok(arguments)
    }
}

impl Logs {
    pub fn arguments(&self, workspace: &Workspace) -> Result<Vec<String>, Error> {
        let files = self
            .files
            .iter()
            .map(|file| workspace.file(file))
            .collect::<Result<_, _>>()?;
        let min_isr = each("min-insync-replicas", self.min_insync_replicas);
        Ok([
            vec!["logs".to_owned()],
            files,
            min_isr,
            pairs("what-if", &self.what_if),
            each("profile", &self.profile),
        ]
        .concat())
    }
}

pub fn models() -> Vec<clap::Command> {
    let mut cli = Cli::command();
    cli.build();
    let models = cli
        .find_subcommand("check")
        .into_iter()
        .flat_map(clap::Command::get_subcommands);
    models
        .filter(|model| model.get_name() != "help")
        .cloned()
        .collect()
}

/// The options that describe a model. None of them names a file or lifts a limit.
pub fn options_of(model: &clap::Command) -> Vec<String> {
    let own = model.get_arguments().filter(|option| {
        option.get_help_heading().is_none() && option.get_value_hint() != clap::ValueHint::AnyPath
    });
    let names = own
        .filter_map(clap::Arg::get_long)
        .filter(|name| *name != "help");
    names
        .chain(["property", "require", "allow", "max-states", "symmetry"])
        .map(str::to_owned)
        .collect()
}

fn each(option: &str, values: impl IntoIterator<Item = impl std::fmt::Display>) -> Vec<String> {
    values
        .into_iter()
        .map(|value| format!("--{option}={value}"))
        .collect()
}

fn pairs(option: &str, settings: &Settings) -> Vec<String> {
    let pair = |(key, value): (&String, &Value)| match value {
        Value::Array(_) if option != "vary" => format!("{key}={value}"),
        _ => format!("{key}={}", texts(value).join(",")),
    };
    each(option, settings.iter().map(pair))
}

fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(values) => values.iter().flat_map(texts).collect(),
        other => vec![other.to_string()],
    }
}
