//! The pipeline that all checks share.
//!
//! [`Check::run`] builds the models that a [`Request`] describes, searches each, compares the results with the tables
//! in `models/expected`, and returns [`Results`].

mod expected;
mod results;
mod search;
pub(crate) mod summary;

use std::path::PathBuf;
use std::sync::Arc;

pub use expected::{Comparison, Expectation, compare, table};
use isrlab_checker::{Checker, Compact, Engine, Limits};
use itertools::Itertools;
pub use results::{Cell, Results, Sentence, Tables, VariantResult};
pub use search::Event;
pub(crate) use search::Search;

use crate::parameter::{Parameter, ParameterError, Values};
use crate::script::Replay;

/// A family of models with common parameters: one entry of [`CHECKS`](crate::CHECKS).
#[derive(Debug)]
pub struct Check {
    pub name: &'static str,
    /// The help text.
    pub about: &'static str,
    /// The first parameter selects the variants.
    pub parameters: &'static [Parameter],
    /// The default engine.
    pub(crate) engine: Engine,
    /// Returns [`Results::summary`].
    pub(crate) summarize: fn(&Results) -> Vec<String>,
    /// Builds the models, in the order of the results.
    pub(crate) models: fn(&Values) -> Result<Vec<StateSpace>, ParameterError>,
    /// If present, runs instead of the default search of each model. It cannot be resumed.
    pub(crate) custom_search: Option<CustomSearch>,
}

type CustomSearch = fn(&mut Search<'_>, &mut Results) -> Result<(), CheckError>;

/// The input of [`Check::run`].
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub values: Values,
    /// `None` selects the check's default, or the fast engine with `resume`.
    pub engine: Option<Engine>,
    /// `None` uses all cores. No result depends on it.
    pub threads: Option<usize>,
    /// See [`isrlab_checker::Options::symmetry`].
    pub symmetry: bool,
    /// The timeout applies to all searches together, and the other limits to each.
    pub limits: Limits,
    /// The folder to continue searches from, and to save them to.
    pub resume: Option<PathBuf>,
    /// Names of properties that the results must include.
    pub properties: Vec<String>,
}

/// The reason why a [`Request`] cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Parameter(#[from] ParameterError),
    #[error("--property {name}: accepted are {}", .accepted.join(", "))]
    UnknownProperty {
        name: String,
        accepted: Vec<&'static str>,
    },
    #[error("--resume: `check {0}` cannot be resumed; all other checks can")]
    CheckNotResumable(&'static str),
    #[error("--resume: stateright cannot save a search; accepted is --engine fast")]
    EngineNotResumable,
    #[error(transparent)]
    Search(#[from] isrlab_checker::Error),
}

impl Check {
    /// Builds the models that `values` describe.
    ///
    /// # Errors
    /// If a model rejects the values.
    pub fn state_spaces(&self, values: &Values) -> Result<Vec<StateSpace>, ParameterError> {
        (self.models)(values).map_err(|error| values.restore_argument(error))
    }

    /// Runs the check. A search that reaches a limit is not an error: see [`isrlab_checker::Report::stopped`].
    ///
    /// # Errors
    /// If the request is invalid, or a saved search cannot be used.
    pub fn run(
        &self,
        request: &Request,
        on_event: &mut dyn FnMut(Event<'_>),
    ) -> Result<Results, CheckError> {
        let values = &request.values;
        let search = &mut Search::new(request, self.engine, on_event);
        let survey = !self
            .parameters
            .iter()
            .any(|parameter| parameter.selects && values.is_given(parameter.name));
        let mut results = Results {
            check: self.name,
            about: self.about,
            survey,
            ..Results::default()
        };
        match self.custom_search {
            Some(_) if request.resume.is_some() => {
                return Err(CheckError::CheckNotResumable(self.name));
            }
            Some(custom_search) => custom_search(search, &mut results)?,
            None => {
                let spaces = self.state_spaces(values)?;
                values
                    .notes
                    .take()
                    .iter()
                    .for_each(|note| (search.on_event)(Event::Note(note)));
                let properties = spaces.iter().flat_map(|space| &space.checker.properties);
                search.validate_properties(properties.map(|info| info.name).unique().collect())?;
                results.add(&spaces, search.run(&spaces)?);
                results.sentences = summary::sentences(&results);
            }
        }
        results.finish();
        results.summary = (self.summarize)(&results);
        Ok(results)
    }
}

/// One model of a check, with the labels of its results.
pub struct StateSpace {
    pub checker: Checker,
    /// The name of the version of the rules, such as `as-released`.
    pub(crate) variant: String,
    /// The value of the parameter `condition` that selects it.
    pub(crate) condition: Option<&'static str>,
    /// The condition as a phrase, such as "after a task restart". May be empty.
    pub(crate) when: String,
    /// Converts a counterexample into a scenario.
    pub(crate) replay: Arc<dyn Replay + Send + Sync>,
}

impl StateSpace {
    pub(crate) fn new(variant: &str, model: impl Compact + Replay) -> Self {
        let (checker, replay) = (Checker::compact(model.clone()), Arc::new(model));
        Self {
            checker,
            variant: variant.to_owned(),
            condition: None,
            when: String::new(),
            replay,
        }
    }

    /// Labels the model with the name and the phrase of its [`Condition`].
    pub(crate) fn under(self, condition: &'static str, when: &str) -> Self {
        Self {
            condition: Some(condition),
            when: when.to_owned(),
            ..self
        }
    }
}

/// A named set of faults under which each variant of a model is searched.
#[derive(Clone, Copy)]
pub(crate) struct Condition<Constants> {
    pub name: &'static str,
    /// Its phrase in the summary, such as "after a restart".
    pub when: &'static str,
    /// The model's constants, apart from its size.
    pub faults: Constants,
}
