//! `isrlab check` and `isrlab explore`: one pipeline for all models.
//!
//! A check is one entry of [`CHECKS`]: its name, its settings, and the models that they describe. [`answer`] searches
//! each model, compares the results with `models/expected`, and returns them as [`Answers`].

mod answers;
mod args;
mod expected;
mod progress;
mod search;
mod serve;
mod settings;
pub(crate) mod summary;

pub use answers::{Answers, Cell, Scenario, Tables, answer};
pub use args::{CheckArgs, Common, ExploreArgs, Format, Show};
pub use expected::{Comparison, Expectation, as_row, compare, table};
pub use search::Search;
pub use serve::explore;
pub use settings::{Kind, Setting, Values};
pub use summary::{Sentence, VariantResult};

use crate::checker::{Checker, Engine};

pub struct Check {
    pub name: &'static str,
    pub about: &'static str,
    /// The first one selects the variants.
    pub settings: &'static [Setting],
    /// The engine without `--engine`.
    pub engine: Engine,
    /// Returns the result in a few sentences, the most important first.
    pub summarize: fn(&Answers) -> Vec<String>,
    /// The models that the settings describe, in the order of the answer.
    pub models: fn(&Values<'_>) -> Result<Vec<Model>, String>,
    /// Answers by a search of its own instead of searching each model.
    pub own: Option<OwnSearch>,
}

impl Check {
    /// The names that the first setting with names takes.
    fn variants(&self) -> Vec<&'static str> {
        let names = self.settings.iter().find_map(|setting| match setting.kind {
            Kind::Names(names) => Some(names()),
            _ => None,
        });
        names.unwrap_or_default()
    }
}

pub type OwnSearch = fn(&Values<'_>, &mut Search<'_>, &mut Answers) -> Result<(), String>;

/// One state space of a check.
pub struct Model {
    pub variant: String,
    /// The value of `--condition` that selects it.
    pub condition: Option<&'static str>,
    /// Its circumstances as a phrase, such as "after a task restart". May be empty.
    pub when: String,
    pub checker: Checker,
}

impl Model {
    pub fn new(variant: &str, checker: Checker) -> Self {
        Model { variant: variant.to_owned(), condition: None, when: String::new(), checker }
    }

    pub fn under(self, (condition, when): (&'static str, &str)) -> Self {
        Model { condition: Some(condition), when: when.to_owned(), ..self }
    }
}

/// All checks: to add one, add its entry here.
pub static CHECKS: [&Check; 6] = [
    &crate::isr::CHECK,
    &crate::kip_966::CHECK,
    &crate::replication::CHECK,
    &crate::timestamps::CHECK,
    &crate::mirror_lag::CHECK,
    &crate::share_lag::CHECK,
];

/// Exit codes, the same for all commands.
pub mod exit {
    pub const OK: u8 = 0;
    pub const VIOLATED: u8 = 1;
    pub const USAGE: u8 = 2;
    pub const INCONCLUSIVE: u8 = 3;
    pub const NOTHING: u8 = 4;
}
