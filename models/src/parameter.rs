//! The parameters of a check: their declarations, their values and their ranges.
//!
//! A check declares each of its options as a [`ModelParameter`]. A front end collects the user's [`Argument`]s in
//! [`ParameterValues`], and calls [`ParameterValues::resolve`]. The check then reads them by name.
//!
//! The arguments also decide what a check expects. Without any, it is a *survey* of its default models, which must
//! give their stored results. Any argument but `--all` is a *selection*, whose models must keep their guarantees.

use std::ops::RangeInclusive;

use isrlab_protocol::Profile;
use isrlab_scenarios::{InvariantFile, RuleFile, key_value};
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;

use crate::definitions::Definitions;
use crate::error::CheckError;

/// Maps a profile of the simulator to the name of the model's profile with the same rules, if there is one.
type Covering = fn(Profile) -> Option<&'static str>;

/// The declaration of a parameter.
#[derive(Debug)]
pub struct ModelParameter {
    /// The option without its dashes, such as `max-leader-epoch`.
    pub name: &'static str,
    /// The values that the option takes.
    pub kind: ParameterKind,
    /// The help text.
    pub about: &'static str,
    /// Whether the option only adds models with stored results.
    keeps_survey: bool,
    /// The placeholder in the help, such as `FILE`, if the option accepts any text beside its names.
    /// [`ParameterValues::resolve`] reads such files.
    pub any_text: Option<&'static str>,
    covering: Covering,
}

/// The type of a parameter's values.
#[derive(Debug)]
pub enum ParameterKind {
    /// A whole number. The model checks its range.
    Number {
        /// `None` if the model derives it from other parameters, or does without.
        default: Option<u32>,
    },
    /// A whole number of ticks, or a duration in whole milliseconds. The help text gives the default.
    Time,
    /// Any number of these names. The help text gives the default.
    Names(fn() -> Vec<&'static str>),
    /// A switch that is off by default.
    Flag,
}

impl ModelParameter {
    const fn new(name: &'static str, kind: ParameterKind, about: &'static str) -> Self {
        Self {
            name,
            kind,
            about,
            keeps_survey: false,
            any_text: None,
            covering: |_| None,
        }
    }

    /// Declares a number with a default value.
    pub(crate) const fn number(name: &'static str, default: u32, about: &'static str) -> Self {
        Self::new(
            name,
            ParameterKind::Number {
                default: Some(default),
            },
            about,
        )
    }

    /// Declares a number without a default value.
    pub(crate) const fn optional(name: &'static str, about: &'static str) -> Self {
        Self::new(name, ParameterKind::Number { default: None }, about)
    }

    /// Declares a number of ticks that can also be given as a duration.
    pub(crate) const fn time(name: &'static str, about: &'static str) -> Self {
        Self::new(name, ParameterKind::Time, about)
    }

    /// Declares a repeatable option that takes one of `names`.
    pub(crate) const fn names(
        name: &'static str,
        names: fn() -> Vec<&'static str>,
        about: &'static str,
    ) -> Self {
        Self::new(name, ParameterKind::Names(names), about)
    }

    /// Lets `--profile` take the names of releases too.
    pub(crate) const fn covering(self, covering: Covering) -> Self {
        Self { covering, ..self }
    }

    /// Returns the names that the option accepts; none for a number or a flag.
    pub fn accepted(&self) -> Vec<&'static str> {
        match self.kind {
            ParameterKind::Names(names) => names(),
            _ => Vec::new(),
        }
    }

    /// Declares a switch that is off by default.
    pub(crate) const fn flag(name: &'static str, about: &'static str) -> Self {
        Self::new(name, ParameterKind::Flag, about)
    }

    /// Lets the option take any text. The help shows `placeholder` for it.
    pub(crate) const fn any_text(self, placeholder: &'static str) -> Self {
        Self {
            any_text: Some(placeholder),
            ..self
        }
    }

    /// A run with this parameter is still a survey.
    pub(crate) const fn keeps_survey(self) -> Self {
        Self {
            keeps_survey: true,
            ..self
        }
    }
}

/// A value that the user gave for a parameter.
#[derive(Clone, Debug)]
pub enum Argument {
    /// Of several numbers, the last one counts.
    Number(u32),
    /// The last duration or number counts.
    Duration(SimDuration),
    /// A name or a free text. Several add up.
    Name(String),
    /// The switch is on.
    Flag,
}

/// The values of a check's parameters: the arguments, and defaults for the rest.
#[derive(Clone, Debug, Default)]
pub struct ParameterValues {
    parameters: &'static [ModelParameter],
    /// Each argument after the name of its parameter, in the given order.
    arguments: Vec<(&'static str, Argument)>,
    /// The user's own rules, formulas and invariants. Empty unless the check has `--rule`.
    pub definitions: Definitions,
}

impl ParameterValues {
    /// Returns the defaults.
    pub fn new(parameters: &'static [ModelParameter]) -> Self {
        Self {
            parameters,
            ..Self::default()
        }
    }

    /// Returns the declaration of a parameter, if the check has it.
    fn parameter(&self, name: &str) -> Option<&'static ModelParameter> {
        self.parameters
            .iter()
            .find(|parameter| parameter.name == name)
    }

    /// Adds an argument, which must match the kind of the parameter.
    pub fn push(&mut self, parameter: &ModelParameter, argument: Argument) {
        self.arguments.push((parameter.name, argument));
    }

    /// Adds an argument from its text. A flag takes `true` or `false`.
    ///
    /// # Errors
    /// If there is no such parameter, or it does not accept the text.
    pub fn parse(&mut self, name: &str, text: &str) -> Result<(), CheckError> {
        let invalid = |given: &str, accepted: &str| {
            CheckError::Invalid(format!("--{given} is invalid; accepted are {accepted}"))
        };
        let Some(parameter) = self.parameter(name) else {
            let mut names = self.parameters.iter().map(|parameter| parameter.name);
            return Err(invalid(name, &names.join(", ")));
        };

        let refuse = |accepted: &str| invalid(&format!("{name} {text}"), accepted);
        // `resolve` checks the names of profiles.
        let takes_any = name == "profile" || parameter.any_text.is_some();
        match parameter.kind {
            ParameterKind::Number { .. } => {
                let number = text.parse().map_err(|_| refuse("whole numbers from 0"))?;
                self.push(parameter, Argument::Number(number));
            }
            ParameterKind::Time => {
                let is_whole_millis = |time: &SimDuration| {
                    time.as_millis() > 0 && *time == SimDuration::from_millis(time.as_millis())
                };
                let ticks = text.parse().ok().map(Argument::Number);
                let duration = text.parse().ok().filter(is_whole_millis);
                let argument = ticks.or(duration.map(Argument::Duration)).ok_or_else(|| {
                    refuse("a number of ticks, or a duration in whole milliseconds such as 500ms")
                })?;
                self.push(parameter, argument);
            }
            ParameterKind::Names(names) if takes_any || names().contains(&text) => {
                self.push(parameter, Argument::Name(text.to_owned()));
            }
            ParameterKind::Names(names) => return Err(refuse(&names().join(", "))),
            ParameterKind::Flag => match text {
                "true" => self.push(parameter, Argument::Flag),
                "false" => self.arguments.retain(|(given, _)| *given != name),
                _ => return Err(refuse("true, false")),
            },
        }
        Ok(())
    }

    /// Reads the files of `--rule` and `--invariants`, and applies `--set`, if the check takes rules.
    ///
    /// # Errors
    /// If a file cannot be read, or a file or an override has a mistake.
    fn load_definitions(&mut self) -> Result<(), CheckError> {
        if self.parameter("rule").is_none() {
            return Ok(());
        }

        let given = |name| self.names(name).into_iter();
        let rules: Vec<_> = given("rule").map(RuleFile::load).try_collect()?;
        let load = |path| InvariantFile::load(path, &[]);
        let invariants = given("invariants").map(load).try_collect()?;
        let split = |text| {
            key_value(text).map_err(|error| CheckError::Invalid(format!("--set {text}: {error}")))
        };
        let overrides: Vec<_> = given("set").map(split).try_collect()?;

        self.definitions = Definitions::new(&rules, invariants, &overrides)?;
        Ok(())
    }

    /// Reads the files that the arguments name.
    /// Then replaces each release in `--profile`, such as `kafka-3.9.1`, with the model's profile that covers it.
    /// `report` gets each name before and after.
    ///
    /// # Errors
    /// If a file or an override has a mistake, or the model has no such profile or rule.
    pub fn resolve(&mut self, report: impl Fn(&str, &str)) -> Result<(), CheckError> {
        self.load_definitions()?;
        let Some(parameter) = self.parameter("profile") else {
            return Ok(());
        };

        let isr_rules = self.definitions.rules.iter().map(|(table, _)| table.name());
        let formulas = self
            .definitions
            .formulas
            .iter()
            .map(|formula| formula.name.as_str());
        let rules = isr_rules.chain(formulas).collect_vec();
        let built_in = parameter.accepted();
        let find = |name: &str| {
            let same = built_in.iter().copied().find(|known| *known == name);
            same.or_else(|| (parameter.covering)(name.parse().ok()?))
        };

        for argument in &mut self.arguments {
            let ("profile", Argument::Name(name)) = argument else {
                continue;
            };

            // A name is a profile with the user's rule (`kafka-3.9.1+hybrid`), only such a rule, or only a profile.
            let profile = match name.split_once('+') {
                Some((base, rule)) if rules.contains(&rule) => {
                    find(base).map(|base| format!("{base}+{rule}"))
                }
                _ if rules.contains(&name.as_str()) => continue,
                _ => find(name).map(str::to_owned),
            };

            let profile = profile.ok_or_else(|| {
                let accepted = built_in.iter().chain(&rules).join(", ");
                CheckError::Invalid(format!(
                    "--profile {name}: no profile of this model covers it; accepted are {accepted}"
                ))
            })?;
            report(name, &profile);
            *name = profile;
        }
        Ok(())
    }

    /// Returns these values after built-in `options`, such as `--brokers 3 --every-order`. So the
    /// user's numbers win, and names add up.
    pub(crate) fn after(&self, options: &'static str) -> Self {
        let parse = |option: &'static str| {
            let Some((name, value)) = option.trim().split_once(' ') else {
                return (option.trim(), Argument::Flag);
            };
            match value.parse() {
                Ok(number) => (name, Argument::Number(number)),
                Err(_) => (name, Argument::Name(value.to_owned())),
            }
        };
        let built_in = options.split("--").skip(1).map(parse);

        let mut values = self.clone();
        values.arguments.splice(..0, built_in);
        values
    }

    /// Whether `name` has an argument after all those of `other`.
    pub(crate) fn is_given_after(&self, name: &str, other: &str) -> bool {
        let last = |name| self.arguments.iter().rposition(|(given, _)| *given == name);
        // `None`, for a parameter without arguments, is below every position.
        last(name) > last(other)
    }

    /// Returns the arguments of one parameter.
    pub fn arguments(&self, name: &str) -> impl Iterator<Item = &Argument> {
        self.arguments
            .iter()
            .filter(move |(given, _)| *given == name)
            .map(|(_, argument)| argument)
    }

    /// Returns a number that has a default. See [`ParameterValues::optional`].
    pub(crate) fn number<T: TryFrom<u32> + From<u8>>(&self, name: &str) -> T {
        self.optional(name).expect("the parameter has a default")
    }

    /// Returns a number that has a default, or an error unless it is from 1 to `max`.
    pub(crate) fn positive(&self, name: &'static str, max: u32) -> Result<u32, CheckError> {
        let number = self.number(name);
        in_range(name, number, 1..=max).map(|()| number)
    }

    /// Returns a `u8` or `u32`. A number that does not fit becomes 255, which is out of every range.
    /// [`ParameterValues::restore_argument`] puts the original into the error.
    pub(crate) fn optional<T: TryFrom<u32> + From<u8>>(&self, name: &str) -> Option<T> {
        let parameter = self.parameter(name)?;
        let number = match (self.arguments(name).last(), &parameter.kind) {
            (Some(Argument::Number(number)), _) => *number,
            (_, ParameterKind::Number { default }) => (*default)?,
            _ => return None,
        };
        Some(T::try_from(number).unwrap_or(u8::MAX.into()))
    }

    /// Returns a time in milliseconds, if it was given as a duration. [`ParameterValues::optional`] returns a number of
    /// ticks.
    pub(crate) fn duration_ms(&self, name: &str) -> Option<i64> {
        match self.arguments(name).last()? {
            Argument::Duration(duration) => Some(duration.as_millis() as i64),
            _ => None,
        }
    }

    /// Makes an error show the number that the user gave, and not the saturated one.
    pub(crate) fn restore_argument(&self, mut error: CheckError) -> CheckError {
        if let CheckError::OutOfRange { name, value, .. } = &mut error
            && let Some(Argument::Number(given)) = self.arguments(name).last()
        {
            *value = *given;
        }
        error
    }

    /// Whether no argument selects a profile, a rule, a condition or a bound.
    pub(crate) fn is_survey(&self) -> bool {
        let selects =
            |parameter: &ModelParameter| !parameter.keeps_survey && self.is_given(parameter.name);
        !self.parameters.iter().any(selects)
    }

    pub(crate) fn is_given(&self, name: &str) -> bool {
        self.arguments(name).next().is_some()
    }

    /// Returns the names or texts that were given for a parameter.
    pub fn names(&self, parameter: &str) -> Vec<&str> {
        let names = self
            .arguments(parameter)
            .filter_map(|argument| match argument {
                Argument::Name(name) => Some(name.as_str()),
                _ => None,
            });
        names.collect()
    }

    /// As [`ParameterValues::chosen`], but returns only the default items if neither a name nor `--all` is given.
    pub(crate) fn chosen_or<T: Copy>(
        &self,
        parameter: &str,
        all: &[T],
        name_of: impl Fn(T) -> &'static str,
        is_default: impl Fn(&T) -> bool,
    ) -> Vec<T> {
        let mut items = self.chosen(parameter, all, name_of);
        if !self.is_given(parameter) && !self.is_given("all") {
            items.retain(is_default);
        }
        items
    }

    /// Returns the named items, or all if the parameter has no argument.
    pub(crate) fn chosen<T: Copy>(
        &self,
        parameter: &str,
        all: &[T],
        name_of: impl Fn(T) -> &'static str,
    ) -> Vec<T> {
        let names = self.names(parameter);
        all.iter()
            .copied()
            .filter(|&candidate| names.is_empty() || names.contains(&name_of(candidate)))
            .collect()
    }
}

/// Fails with [`CheckError::OutOfRange`] unless the value of the parameter `name` is within `range`.
pub(crate) fn in_range(
    name: &'static str,
    value: impl Into<u32>,
    range: RangeInclusive<u32>,
) -> Result<(), CheckError> {
    let value = value.into();
    if range.contains(&value) {
        Ok(())
    } else {
        Err(CheckError::OutOfRange { name, value, range })
    }
}
