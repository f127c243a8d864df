//! Adds limits, shortest counterexamples and coverage to any [`stateright::Model`].
//!
//! stateright counts a search that was cut short as passed, and its paths are not always the shortest. A [`Checker`]
//! runs stateright's search and returns a [`Report`] that avoids both problems.
//!
//! ```
//! use isrlab_checker::{Checker, Engine, Options, Verdict};
//! use stateright::{Model, Property};
//!
//! struct Counter;
//!
//! impl Model for Counter {
//!     type State = u8;
//!     type Action = u8;
//!
//!     fn init_states(&self) -> Vec<u8> { vec![0] }
//!     fn actions(&self, _: &u8, actions: &mut Vec<u8>) { actions.extend([1, 3]) }
//!     fn next_state(&self, sum: &u8, step: u8) -> Option<u8> { sum.checked_add(step) }
//!     fn properties(&self) -> Vec<Property<Self>> { vec![Property::always("small", |_, sum| *sum < 9)] }
//! }
//!
//! let options = Options { engine: Engine::Stateright, ..Options::default() };
//! let report = Checker::new(Counter)?.run(&options, &mut |_| ())?;
//! assert_eq!((report.distinct_states, report.properties[0].verdict), (256, Verdict::Violated));
//! assert_eq!(report.properties[0].counterexample_states(), Some(4));
//! # Ok::<(), isrlab_checker::Error>(())
//! ```
//!
//! Two more traits are optional. [`Describe`] improves the texts, and [`Compact`] enables [`Engine::Fast`], a
//! breadth-first search over packed states that gives the same counts.
//!
//! This crate knows nothing about Kafka.

mod counterexample;
mod describe;
mod error;
mod explore;
mod fast;
mod instrumented;
mod limits;
mod options;
mod plain;
mod property;
mod report;
mod stateright_search;
pub mod trace;

pub use counterexample::{retrace, trace};
pub use describe::{Describe, Evaluator, Searchable, indexed_properties, variant_names};
pub use error::Error;
pub use explore::ExplorerModel;
pub use fast::{Compact, Fields, SaveEvent, SavedSearches, Word};
pub use limits::{Limits, StopReason, default_memory_limit, resident_memory};
pub use options::{Engine, OnProgress, Options, Progress};
pub use property::{
    Indexed, PropertyDef, PropertyInfo, PropertyKind, PropertyResults, properties_of,
};
pub use report::{ActionCount, PropertyReport, Report, Verdict};

/// The maximum number of properties of a model, `always` and `sometimes` together.
pub const MAX_PROPERTIES: usize = 32;

/// The maximum number of action kinds of a model.
pub const MAX_ACTION_KINDS: usize = 32;

/// Searches a model that supports both engines.
pub fn check<M: Compact>(model: &M, options: &Options, progress: OnProgress<'_>) -> Report {
    match options.engine {
        Engine::Stateright => stateright_search::check(model, options, progress),
        Engine::Fast => {
            fast::check(model, options, None, progress).expect("only a saved search can fail")
        }
    }
}

/// A model of any type, ready to be searched.
pub struct Checker {
    /// See [`Describe::title`].
    pub title: String,
    /// See [`Describe::property_info`].
    pub properties: Vec<PropertyInfo>,
    model: Box<dyn AnyModel>,
    fast: Option<Box<FastSearch>>,
}

type FastSearch = dyn Fn(&Options, Option<&mut SavedSearches>, OnProgress<'_>) -> Result<Report, Error>
    + Send
    + Sync;

impl Checker {
    /// Wraps a model that implements nothing but [`stateright::Model`].
    ///
    /// # Errors
    /// If it has more than [`MAX_PROPERTIES`] properties, or an `eventually` property. stateright checks those on
    /// acyclic paths only, and can miss a violation where two paths join.
    pub fn new<M: Searchable>(model: M) -> Result<Self, Error> {
        let properties = model.properties();
        if properties.len() > MAX_PROPERTIES {
            return Err(Error::TooManyProperties(properties.len()));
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
            fast: None,
        }
    }

    /// Wraps a model that also supports [`Engine::Fast`].
    pub fn compact(model: impl Compact) -> Self {
        let copy = model.clone();
        let fast: Box<FastSearch> =
            Box::new(move |options, saved, progress| fast::check(&copy, options, saved, progress));
        Self {
            fast: Some(fast),
            ..Self::described(model)
        }
    }

    /// Searches the model with [`Options::engine`].
    ///
    /// # Errors
    /// If that is [`Engine::Fast`] and the model is not [`Compact`].
    pub fn run(&self, options: &Options, progress: OnProgress<'_>) -> Result<Report, Error> {
        match options.engine {
            Engine::Fast => self.run_fast(options, None, progress),
            Engine::Stateright => Ok(self.model.search(options, progress)),
        }
    }

    /// Searches the model with [`Engine::Fast`]. With `saved` it continues an earlier search, and saves this one.
    ///
    /// # Errors
    /// If the model is not [`Compact`], or the saved search cannot be read. Its file then stays as it is.
    pub fn run_fast(
        &self,
        options: &Options,
        saved: Option<&mut SavedSearches>,
        progress: OnProgress<'_>,
    ) -> Result<Report, Error> {
        let fast = self
            .fast
            .as_ref()
            .ok_or_else(|| Error::NotCompact(self.title.clone()))?;
        fast(options, saved, progress)
    }

    /// Returns the model in a form for stateright's Explorer.
    pub fn explorer_model(&self) -> ExplorerModel {
        self.model.explorer_model()
    }
}

/// Erases the state and action types of a model.
trait AnyModel: Send + Sync {
    fn search(&self, options: &Options, progress: OnProgress<'_>) -> Report;
    fn explorer_model(&self) -> ExplorerModel;
}

impl<M: Describe> AnyModel for M {
    fn search(&self, options: &Options, progress: OnProgress<'_>) -> Report {
        stateright_search::check(self, options, progress)
    }

    fn explorer_model(&self) -> ExplorerModel {
        ExplorerModel::new(self.clone())
    }
}
