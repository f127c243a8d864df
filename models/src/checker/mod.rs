//! Adds limits, shortest counterexamples and coverage to any [`stateright::Model`].
//!
//! stateright counts a search that was cut short as passed, and its paths are not always the shortest. A [`Checker`]
//! runs stateright's search and returns a [`Report`] without those traps.
//!
//! ```
//! use isrlab_models::checker::{Checker, Engine, Options, Verdict};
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
//! let report = Checker::new(Counter)?.run(&options, None, &mut |_| ())?;
//! assert_eq!((report.distinct_states, report.claims[0].verdict), (256, Verdict::Violated));
//! assert_eq!(report.claims[0].counterexample_states(), Some(4));
//! # Ok::<(), String>(())
//! ```
//!
//! Two more traits are optional. [`Describe`] improves the texts, and [`Compact`] enables [`Engine::Fast`], a
//! breadth-first search over packed states that gives the same counts.

mod counterexample;
mod describe;
mod explore;
pub mod fast;
mod gate;
mod instrumented;
mod limits;
mod options;
mod plain;
mod property;
mod report;
mod stateright_search;

use std::net::SocketAddr;

pub use counterexample::{retrace, trace};
pub(crate) use describe::variant_names;
pub use describe::{Describe, MAX_ACTION_KINDS, Searchable};
pub use explore::{ExploreError, explore};
use fast::SavedSearches;
pub use fast::{Compact, Fields, Word};
pub(crate) use limits::resident_memory;
pub use limits::{Limits, StopReason, default_memory_limit};
pub use options::{Engine, Options, Progress};
pub use property::{Evaluator, MAX_PROPERTIES, PropertyInfo, PropertyKind, PropertyResults};
pub(crate) use property::{Indexed, PropertyDef, indexed_properties, properties_of};
pub use report::{ActionCount, PropertyReport, Report, Verdict};

use crate::trace::Trace;

pub(crate) const NO_RESUME: &str = "--resume: stateright cannot save a search; accepted is --engine fast";

/// Receives everything about a search that depends on the clock. It is called from the calling thread.
pub type OnProgress<'a> = &'a mut dyn FnMut(&Progress);

/// Checks a model that supports both engines.
pub fn check<M: Compact>(model: &M, options: &Options, progress: OnProgress<'_>) -> Report {
    match options.engine {
        Engine::Stateright => stateright_search::check(model, options, progress),
        Engine::Fast => fast::check(model, options, progress),
    }
}

/// A model of any type, ready to be searched.
pub struct Checker {
    model: Box<dyn AnyModel>,
    fast: Option<Box<FastSearch>>,
}

type FastSearch =
    dyn Fn(&Options, Option<&mut SavedSearches>, OnProgress<'_>) -> Result<Report, String> + Send + Sync;

impl Checker {
    /// Wraps a model that implements nothing but [`stateright::Model`].
    ///
    /// # Errors
    /// If it has more than [`MAX_PROPERTIES`] properties, or an `eventually` property. stateright checks those on
    /// acyclic paths only, and can miss a violation where two paths join.
    pub fn new<M: Searchable>(model: M) -> Result<Self, String> {
        let properties = model.properties();
        if properties.len() > MAX_PROPERTIES {
            return Err(format!(
                "the model has {} properties; accepted are up to {MAX_PROPERTIES}",
                properties.len()
            ));
        }
        match properties.iter().find(|property| property.expectation == stateright::Expectation::Eventually) {
            Some(property) => Err(format!(
                "\"{}\" is an eventually property; accepted is an always property about a counter in the state",
                property.name
            )),
            None => Ok(Self::described(plain::Plain::new(model))),
        }
    }

    /// Wraps a model with its own texts.
    pub fn described(model: impl Describe) -> Self {
        Self { model: Box::new(model), fast: None }
    }

    /// Wraps a model that also supports [`Engine::Fast`].
    pub fn compact(model: impl Compact) -> Self {
        let copy = model.clone();
        let fast: Box<FastSearch> = Box::new(move |options, saved, progress| match saved {
            Some(saved) => fast::resume(&copy, options, saved, progress),
            None => Ok(fast::check(&copy, options, progress)),
        });
        Self { fast: Some(fast), ..Self::described(model) }
    }

    /// Searches the model. With `saved` it continues an earlier search, and saves this one.
    ///
    /// # Errors
    /// If the engine cannot search this model or use `saved`, or if the saved search cannot be read.
    pub fn run(
        &self,
        options: &Options,
        saved: Option<&mut SavedSearches>,
        progress: OnProgress<'_>,
    ) -> Result<Report, String> {
        match (options.engine, &self.fast) {
            (Engine::Fast, Some(fast)) => fast(options, saved, progress),
            (Engine::Fast, None) => Err(format!(
                "--engine fast: {} cannot pack its state; accepted is stateright",
                self.model.name()
            )),
            (Engine::Stateright, _) if saved.is_some() => Err(NO_RESUME.to_owned()),
            (Engine::Stateright, _) => Ok(self.model.search(options, progress)),
        }
    }

    pub(crate) fn model(&self) -> &dyn AnyModel {
        &*self.model
    }
}

/// The part of [`Describe`] that does not depend on the model's types.
pub(crate) trait AnyModel: Send + Sync {
    fn name(&self) -> String;
    fn property_names(&self) -> Vec<&'static str>;
    fn search(&self, options: &Options, progress: OnProgress<'_>) -> Report;
    fn to_scenario(&self, counterexample: &Trace) -> Result<String, String>;
    /// Serves stateright's Explorer until the process ends.
    fn serve(&self, port: u16, ready: &mut dyn FnMut(SocketAddr)) -> Result<(), ExploreError>;
}

impl<M: Describe> AnyModel for M {
    fn name(&self) -> String {
        self.title()
    }

    fn property_names(&self) -> Vec<&'static str> {
        self.property_info().iter().map(|info| info.name).collect()
    }

    fn search(&self, options: &Options, progress: OnProgress<'_>) -> Report {
        stateright_search::check(self, options, progress)
    }

    fn to_scenario(&self, counterexample: &Trace) -> Result<String, String> {
        self.scenario(counterexample)
    }

    fn serve(&self, port: u16, ready: &mut dyn FnMut(SocketAddr)) -> Result<(), ExploreError> {
        explore(self.clone(), port, ready)
    }
}
