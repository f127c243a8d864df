//! A deterministic simulator and model checker of Kafka's replication protocol.
//!
//! ```
//! let results = isrlab::Scenario::load("follower-pause")?.profile("post-4485").replay()?;
//! assert_eq!(results.runs[0].count("isr_shrinks")?, 1);
//! # Ok::<(), isrlab::Error>(())
//! ```
//!
//! | to | use |
//! | --- | --- |
//! | load or build a scenario | [`Scenario::load`], [`Scenario::parse`], [`Scenario::build`] |
//! | change it | [`Scenario::profile`], [`Scenario::set`], [`Scenario::seeds`] |
//! | run it | [`Scenario::replay`], [`Scenario::sweep`] |
//! | read metrics | [`Run::count`], [`Run::duration`], [`Run::rate`] |
//! | read checks | [`Results::outcome`], [`Results::checks`], [`Run::checks`] |
//! | observe events | [`Scenario::observe`] |
//! | add an ISR rule | [`Scenario::rule`] for a file, [`Scenario::profile_with_rule`] for Rust |
//! | check a model | [`ModelCheck`] for a built-in one, [`model`] for your own |
//!
//! The `isrlab` command loads, runs and judges with the same code, so the results are the same.
//! Methods are named after its options, and messages name those options. The library prints
//! nothing and writes no files. A violated check is a result, and not an [`Error`].

mod facade {
    pub(crate) mod error;
    pub(crate) mod model_check;
    pub(crate) mod results;
    pub(crate) mod scenario;
}

// Public only for the `isrlab` command and the tests of the models.
#[doc(hidden)]
pub mod model_args;

pub use facade::error::Error;
pub use facade::model_check::{ModelCheck, ModelResults};
pub use facade::results::{Results, Run};
pub use facade::scenario::Scenario;
#[doc(no_inline)]
pub use isrlab_protocol as protocol;
#[doc(no_inline)]
pub use isrlab_scenarios::file;
pub use isrlab_scenarios::{Diagnostic, Position, Snippet};
pub use isrlab_sim::summary::MetricValue;

/// The checks of runs and models. `docs/reference/verdicts.md` explains their outcomes.
pub mod check {
    pub use isrlab_runner::{
        Check, CheckId, CheckKind, CheckTotal, Excuse, ExitCode, Fact, Foreseen, Gap,
        InvariantFacts, Margin, Measurement, Observation, Observed, Outcome, Side, Status,
        Violation, Void, VoidedRuns,
    };
}

/// The events of a run, for [`Scenario::observe`]. Start at [`Observer`](event::Observer).
pub mod event {
    pub use isrlab_sim::engine::{SimDuration, SimTime};
    pub use isrlab_sim::event::*;
    pub use isrlab_sim::history::HistoryChecker;
    pub use isrlab_sim::spec::Node;
}

/// An ISR rule in Rust, for [`Scenario::profile_with_rule`].
pub mod rule {
    pub use isrlab_protocol::membership::{CaughtUp, FollowerView, IsrRule, LagLimits, RuleState};
    pub use isrlab_protocol::{Offset, TimeMs};
}

/// Your own model: implement stateright's [`Model`](model::Model), and pass it to a
/// [`Checker`](model::Checker). Its state can contain the state machines of [`protocol`].
pub mod model {
    pub use isrlab_checker::{
        ActionCount, Checker, Error as CheckerError, Limits, PropertyInfo, PropertyKind,
        PropertyReport, Report, Searchable, StopReason, Verdict, trace,
    };
    pub use stateright::{Model, Property};
}
