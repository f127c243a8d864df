//! The library's counterpart of `isrlab check`: it searches the built-in models, and returns their results.

use isrlab_checker::{Limits, Report};
use isrlab_model_reports::{Detail, counterexample_text};
use isrlab_runner::{CheckTotal, Gate, Outcome};

use super::error::Error;
use crate::model_args::ModelArgs;

/// A search of every run of a built-in model, like `isrlab check`.
///
/// Without parameters, it fails if a result differs from the stored one. With parameters, each violated guarantee
/// fails it, unless that violation is listed as known, as when a clock steps back.
#[derive(Clone, Debug)]
#[must_use]
pub struct ModelCheck {
    name: String,
    parameters: Vec<(String, String)>,
    gate: Gate,
    strict: bool,
    limits: Limits,
}

/// The results of a [`ModelCheck`].
#[derive(Clone, Debug)]
#[must_use = "a violated property is not an error, so check the `outcome`"]
#[non_exhaustive]
pub struct ModelResults {
    /// The worst outcome of the checks. A search that reached a limit does not pass.
    pub outcome: Outcome,
    /// Each property of each model. The evidence of a failure has its counterexample.
    pub checks: Vec<CheckTotal>,
    /// The result in a few sentences, the most important first.
    pub summary: Vec<String>,
    /// The bound, the number of states, the depth and the counterexamples of each search.
    pub reports: Vec<Report>,
}

impl ModelCheck {
    /// Selects a check of `isrlab check --help`, such as `isr` or `cluster`.
    pub fn new(name: &str) -> Self {
        ModelCheck {
            name: name.into(),
            parameters: Vec::new(),
            gate: Gate::default(),
            strict: false,
            limits: Limits::default(),
        }
    }

    /// Adds a parameter of `isrlab check NAME --help`, such as `("profile", "pre-4485")`,
    /// `("followers", 1)` or `("all", true)`.
    ///
    /// `isr` takes your own rule as `("rule", "mine.toml")`. It derives its model from the rule's
    /// expressions, so it cannot take a rule in Rust.
    pub fn parameter(mut self, name: &str, value: impl ToString) -> Self {
        self.parameters.push((name.into(), value.to_string()));
        self
    }

    /// Demands that this property is tested and holds, even if it is a probe or its violation is known.
    pub fn require(mut self, property: &str) -> Self {
        self.gate.require.push(property.into());
        self
    }

    /// Tolerates a violation of this guarantee. `all` stands for each one that is not required.
    pub fn allow(mut self, property: &str) -> Self {
        self.gate.allow.push(property.into());
        self
    }

    /// Makes it a test, as your own rule or formula or [`require`](Self::require) does. A loss that the settings allow
    /// then fails, and an untested action or property makes the results incomplete.
    pub fn strict(mut self) -> Self {
        self.strict = true;
        self
    }

    /// Limits the states of each search, and the time and memory of all.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Does the searches on all cores.
    ///
    /// # Errors
    /// If a name is unknown, a value or a file has a mistake, or two searches disagree.
    pub fn run(&self) -> Result<ModelResults, Error> {
        let parameters = self.parameters.iter();
        let parameters = Vec::from_iter(parameters.map(|(name, value)| (&**name, &**value)));
        let args = ModelArgs::from_parameters(&self.name, &parameters)?;
        let mut request = args.request(|_, _| (), &mut Default::default())?;
        request.check.gate = self.gate.clone();
        request.check.strict = self.strict;
        request.check.limits = self.limits.clone();

        let results = request.run(&mut |_| ())?;
        let checks = results.checks(|trace| counterexample_text(trace, Detail::Story));
        Ok(ModelResults {
            outcome: Outcome::of(&checks),
            checks,
            summary: results.summary,
            reports: results.reports,
        })
    }
}
