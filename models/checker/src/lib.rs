//! Adds limits, shortest counterexamples and coverage to any [`stateright::Model`].
//!
//! stateright counts a search that was cut short as passed, and its paths are not always the shortest. A [`Checker`]
//! runs stateright's search and returns a [`Report`] that avoids both problems.
//!
//! Wrap a model with [`Checker::new`], and call [`Checker::run`]. The report has a [`Verdict`] for each property. It
//! also shows the *coverage*: how often each kind of action was taken, and how many states tested each property.
//! The optional trait [`Describe`] improves the texts.
//!
//! This crate knows nothing about Kafka.

mod counterexample;
mod describe;
mod error;
mod explore;
mod history;
mod instrumented;
mod limits;
mod memory;
mod plain;
mod property;
mod report;
mod search;
mod tally;
pub mod trace;

use itertools::Itertools;

pub use counterexample::retrace;
pub use describe::{Describe, Searchable, indexed_properties, variant_names};
pub use error::Error;
pub use explore::ExplorerModel;
pub use limits::{Limits, StopReason};
pub use memory::{free_memory, release_memory};
pub use property::{PropertyInfo, PropertyKind, PropertyResults, StateEvaluation};
pub use report::{ActionCount, PropertyReport, Report, Verdict};
pub use search::{OnProgress, Paths, check, check_with_paths};

/// The maximum number of properties of a model, `always` and `sometimes` together.
///
/// [`PropertyResults`] has one bit of a `u32` for each.
pub const MAX_PROPERTIES: usize = 32;

/// The maximum number of action kinds of a model. A search counts them in an array of this size.
const MAX_ACTION_KINDS: usize = 32;

/// A model of any type, ready to be searched.
pub struct Checker {
    /// See [`Describe::title`].
    pub title: String,
    /// See [`Describe::property_info`].
    pub properties: Vec<PropertyInfo>,
    model: Box<dyn AnyModel>,
}

impl Checker {
    /// Wraps a model that implements nothing but [`stateright::Model`].
    ///
    /// # Errors
    /// If it has more than [`MAX_PROPERTIES`] properties, or an `eventually` property. stateright checks those on
    /// acyclic paths only, and can miss a violation where two paths join.
    /// Also if the name of a property is empty or used twice.
    pub fn new<M: Searchable>(model: M) -> Result<Self, Error> {
        let properties = model.properties();
        if properties.len() > MAX_PROPERTIES {
            return Err(Error::TooManyProperties(properties.len()));
        }

        // An empty name stands for a missing premise.
        let names = properties.iter().map(|property| property.name).chain([""]);
        if let Some(name) = names.duplicates().next() {
            return Err(Error::AmbiguousName(name));
        }

        match properties
            .iter()
            .find(|property| property.expectation == stateright::Expectation::Eventually)
        {
            Some(property) => Err(Error::Eventually(property.name)),
            None => Ok(Self::described(plain::Plain::new(model))),
        }
    }

    /// Wraps a model that implements [`Describe`].
    pub fn described(model: impl Describe) -> Self {
        Self {
            title: model.title(),
            properties: model.property_info(),
            model: Box::new(model),
        }
    }

    /// Searches the model: see [`check`].
    pub fn run(&self, limits: &Limits, progress: OnProgress<'_>) -> Report {
        self.model.search(limits, progress)
    }

    /// Returns the report of a search that has visited no state, because it had no violation to look for.
    pub fn skip(&self) -> Report {
        let limits = Limits {
            max_states: Some(0),
            ..Limits::default()
        };
        Report {
            stopped: Some(StopReason::Found),
            ..self.run(&limits, &mut |_| ())
        }
    }

    /// Returns the model in a form for stateright's Explorer.
    pub fn explorer_model(&self) -> ExplorerModel {
        self.model.explorer_model()
    }
}

/// Erases the state and action types of a model.
trait AnyModel: Send + Sync {
    fn search(&self, limits: &Limits, progress: OnProgress<'_>) -> Report;
    fn explorer_model(&self) -> ExplorerModel;
}

impl<M: Describe> AnyModel for M {
    fn search(&self, limits: &Limits, progress: OnProgress<'_>) -> Report {
        check(self, limits, progress)
    }

    fn explorer_model(&self) -> ExplorerModel {
        ExplorerModel::new(self.clone())
    }
}
