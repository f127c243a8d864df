//! The parts that the models of a mirror's lag and of a share group's lag have in common.
//!
//! Mirrors and share groups are *readers* of a partition. A reader's *backlog* is the number of records that it has
//! left to process. A *formula* computes the *lag* from a few offsets, and that lag should equal the backlog.
//!
//! Each model implements [`LagModel`]. `selection.rs` then builds a model for each formula and set of faults,
//! `search.rs` searches them, and `summary.rs` words the result.

mod computed;
mod coverage;
mod options;
mod rises;
mod search;
mod selection;
mod summary;

use std::sync::Arc;

pub(crate) use computed::{ComputedLag, RecordedFormula};
use isrlab_checker::Describe;
use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::properties::Property;
pub use options::LagOptions;
pub(crate) use rises::{MONOTONE, RISE_IS_REAL, Rises};
pub(crate) use search::search_all;
pub(crate) use selection::condition_names;
pub(crate) use summary::summarize;

/// The name of the condition without faults.
const NO_FAULT: &str = "no-fault";

/// A kind of fault. A *condition* allows any number of kinds, and is written as `restart+gaps`.
pub(crate) struct LagFault<Constants> {
    pub name: &'static str,
    /// The fault's phrase in the summary, such as "after a restart".
    pub when: &'static str,
    /// A sentence that defines the fault.
    pub about: &'static str,
    /// Whether the fault is checked without `--condition` or `--all`.
    pub is_default: bool,
    /// Changes a model's constants so that the fault can happen.
    pub allow: fn(&mut Constants),
}

/// A model of the lag of one kind of reader.
pub(crate) trait LagModel: Describe {
    /// A built-in formula, with the rules of the system that computes it.
    type Profile: Copy + PartialEq + 'static;
    /// The size of the model, and the faults that may happen.
    type Constants: Copy + 'static;

    const READER: ReaderKind;
    /// All built-in profiles, in the order of the results.
    const PROFILES: &[Self::Profile];
    /// The profiles that are checked without `--profile`, `--rule` or `--all`.
    const DEFAULT_PROFILES: &[Self::Profile];
    /// The user's formulas get the inputs of this profile. `models/expected/excuses.csv` lists what it violates.
    const RECOMMENDED: Self::Profile;
    /// A sentence on how the recommended formula, and so the user's, must read its inputs.
    const PROVISO: &str;
    /// Defines the names in the recommended formula.
    const INPUTS: &str;
    /// The guarantees that together say that the lag equals the backlog.
    const EXACTNESS: &[Property];
    /// The kinds of fault that `--condition` accepts.
    const FAULTS: &[LagFault<Self::Constants>];

    /// Returns the name that `--profile` takes.
    fn name_of(profile: Self::Profile) -> &'static str;

    /// Defines a profile in a sentence or two.
    fn about(profile: Self::Profile) -> String;

    /// Returns the model of a profile. `own` replaces the profile's formula.
    fn build(
        profile: Self::Profile,
        own: Option<Arc<RecordedFormula>>,
        constants: Self::Constants,
    ) -> Self;
}
