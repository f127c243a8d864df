//! What a check can be asked, as data: from this the command line is made.

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgAction, ArgMatches};

pub struct Setting {
    pub name: &'static str,
    pub kind: Kind,
    pub about: &'static str,
    /// Only `explore` takes it.
    pub explore_only: bool,
    /// Whether it selects a variant, a rule or a bound. A check without such options is a survey.
    pub selects: bool,
}

pub enum Kind {
    /// A number, with its default.
    Number(Option<&'static str>),
    /// Names of what is checked. It may be given more than once; without it everything is checked.
    Names(fn() -> Vec<&'static str>),
    Flag,
}

impl Setting {
    pub const fn number(name: &'static str, default: &'static str, about: &'static str) -> Self {
        Setting { name, kind: Kind::Number(Some(default)), about, explore_only: false, selects: true }
    }

    pub const fn optional(name: &'static str, about: &'static str) -> Self {
        Setting { name, kind: Kind::Number(None), about, explore_only: false, selects: true }
    }

    pub const fn names(name: &'static str, names: fn() -> Vec<&'static str>, about: &'static str) -> Self {
        Setting { name, kind: Kind::Names(names), about, explore_only: false, selects: true }
    }

    pub const fn flag(name: &'static str, about: &'static str) -> Self {
        Setting { name, kind: Kind::Flag, about, explore_only: false, selects: true }
    }

    pub const fn explore_only(self) -> Self {
        Setting { explore_only: true, ..self }
    }

    pub const fn keeps_survey(self) -> Self {
        Setting { selects: false, ..self }
    }

    pub(super) fn arg(&self) -> Arg {
        let arg = Arg::new(self.name).long(self.name).help(self.about);
        match &self.kind {
            Kind::Number(default) => {
                let arg = arg.value_name("N").value_parser(clap::value_parser!(u32));
                default.iter().fold(arg, |arg, default| arg.default_value(*default))
            }
            Kind::Names(names) => arg
                .value_name("NAME")
                .value_parser(PossibleValuesParser::new(names()))
                .action(ArgAction::Append),
            Kind::Flag => arg.action(ArgAction::SetTrue),
        }
    }
}

/// The settings as given on the command line.
pub struct Values<'a> {
    pub(super) matches: &'a ArgMatches,
    /// The variant that `explore` was given instead of a check's name.
    pub(super) variant: Option<&'a str>,
    pub(super) notes: std::cell::RefCell<Vec<String>>,
}

impl<'a> Values<'a> {
    pub(super) fn new(matches: &'a ArgMatches, variant: Option<&'a str>) -> Self {
        Values { matches, variant, notes: Default::default() }
    }

    /// Something that the user should know about how the settings were understood.
    pub fn note(&self, note: String) {
        self.notes.borrow_mut().push(note);
    }

    /// A number that has a default. One too large for `T` becomes the largest `T`, which no model accepts.
    pub fn number<T: TryFrom<u32> + Largest>(&self, name: &str) -> T {
        self.optional(name).unwrap_or(T::LARGEST)
    }

    pub fn optional<T: TryFrom<u32> + Largest>(&self, name: &str) -> Option<T> {
        let number = *self.matches.try_get_one::<u32>(name).ok()??;
        Some(T::try_from(number).unwrap_or(T::LARGEST))
    }

    /// Whether the command line has this option.
    pub fn is_given(&self, name: &str) -> bool {
        let is_known = self.matches.ids().any(|id| id == name);
        is_known && self.matches.value_source(name) == Some(clap::parser::ValueSource::CommandLine)
    }

    /// Returns the option as it was given, once for each value.
    pub(super) fn given(&self, Setting { name, kind, .. }: &Setting) -> Vec<String> {
        match kind {
            _ if !self.is_given(name) => Vec::new(),
            Kind::Flag => vec![format!("--{name}")],
            _ => self
                .matches
                .get_raw(name)
                .into_iter()
                .flatten()
                .map(|value| format!("--{name} {}", value.display()))
                .collect(),
        }
    }

    pub fn flag(&self, name: &str) -> bool {
        matches!(self.matches.try_get_one::<bool>(name), Ok(Some(true)))
    }

    pub fn names(&self, name: &str) -> Vec<&str> {
        self.matches.get_many::<String>(name).into_iter().flatten().map(String::as_str).collect()
    }

    /// Those of `all` that were named; all of them if none was.
    pub fn chosen<T: Copy>(&self, name: &str, all: &[T], name_of: impl Fn(T) -> &'static str) -> Vec<T> {
        let mut names = self.names(name);
        names.extend(self.variant.filter(|variant| all.iter().any(|&one| name_of(one) == *variant)));
        all.iter().copied().filter(|&one| names.is_empty() || names.contains(&name_of(one))).collect()
    }
}

/// The largest value of a number type.
pub trait Largest {
    const LARGEST: Self;
}

impl Largest for u8 {
    const LARGEST: Self = u8::MAX;
}

impl Largest for u32 {
    const LARGEST: Self = u32::MAX;
}
