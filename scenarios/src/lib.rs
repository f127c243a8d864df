//! Loads scenarios: TOML files that describe a cluster, its faults, and the expected results.
//!
//! - [`file::ScenarioFile`] is the format as serde types. Code that writes a scenario builds one.
//! - [`Scenario`] is a checked file, from disk or from the [`library()`]. It applies `--set`, and gives
//!   a [`ClusterSpec`](isrlab_sim::spec::ClusterSpec) for each profile.
//! - A [`Layer`] is one of its files or overrides. [`LayerKind`] gives their order.
//! - [`RuleFile`] is an ISR rule in a file of its own. [`Scenario::with_rule`] adds it.
//! - [`LoadError`] names the file, line and key of a mistake, and the accepted values.
//! - [`ExpectationObserver`] watches a run, and [`Scenario::evaluate`] then checks the `[[expect]]` tables.
//! - [`schema()`] and [`reference()`] generate the JSON Schema and the reference page from the serde types.
//!
//! Loading has two stages. `document` merges the layers into the serde types and records positions.
//! `build` resolves names and defaults, and makes the specification. To add a key, add a field in
//! `file` and use it in `build`.

mod build;
mod changes;
mod check_names;
mod defaults;
mod diagnostic;
mod document;
mod expect;
mod expression;
pub mod file;
mod file_kind;
mod import;
mod kafka;
mod layer;
mod library;
mod many_sends;
pub mod markdown;
mod part;
pub mod printable;
mod read;
mod reference;
mod revert;
mod review;
mod rule_file;
mod safeguard;
mod scenario;
mod schema;
mod settings_files;
mod simplification;
mod source;
mod suggest;
mod sweep;
mod unused;
mod versions;

pub use build::InputFile;
pub use build::clients::client_profile;
pub use build::rules::{OwnRule, ProfileError};
pub use build::supported::{client_reads, has_effect};
pub use changes::{ByDefault, Changes, key_value};
pub use check_names::{ALLOW_ALL, CheckNames, EXPECTATION, UnknownCheckName};
pub use diagnostic::{Diagnostic, LoadError};
pub use expect::{
    Expectation, ExpectationObserver, ExpectationResult, ExpectationStatus, Margin, Measurement,
    Side,
};
pub use expression::Comparison;
pub use file_kind::FileKind;
pub use layer::{Layer, LayerKind};
pub use library::{LibraryEntry, RULE_TRIAL, STARTER, library, library_groups, rule_library};
pub use part::{ScenarioPart, Subject};
pub use read::FILE_BYTES_MAX;
pub use reference::{keys_of, reference};
pub use revert::{Reversal, ReversalKind, SettingValue, Untried};
pub use rule_file::{InvariantFile, RuleFile};
pub use safeguard::Safeguard;
pub use scenario::{OutsideFiles, Scenario, Selection};
pub use schema::schema;
pub use simplification::Simplification;
pub use source::{Position, Snippet};
pub use suggest::similar_metrics;
pub use sweep::{Axis, AxisValue, ColumnUnit, SweepSpec, VaryError};
pub use unused::{Difference, UnusedReason, UnusedSetting};
pub use versions::versions_with;

/// The text that precedes the violation of a model's counterexample, in the key `that` of an `[[expect]]` table.
pub const COUNTEREXAMPLE_MARK: &str = "counterexample: ";
