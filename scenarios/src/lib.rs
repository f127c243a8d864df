//! Loads scenarios: TOML files that describe a cluster, its faults, and the expected results.
//!
//! - [`file::ScenarioFile`] is the format as serde types. Code that writes a scenario builds one.
//! - [`Scenario`] is a checked file, from disk or from the [`library()`]. It applies `--set`, and gives
//!   a [`ClusterSpec`](isrlab_sim::spec::ClusterSpec) for each profile.
//! - A [`Layer`] is one of its files or overrides. [`LayerKind`] gives their order.
//! - [`RuleFile`] is an ISR rule in a file of its own. [`Scenario::with_rule`] adds it.
//! - [`LoadError`] names the file, line and key of a mistake, and the accepted values.
//! - [`ExpectationObserver`] watches a run, and [`Scenario::evaluate`] then checks the `[[expect]]` tables.
//! - [`importer`] is the interface for the tool that reads Kafka's own files of settings.
//! - [`schema()`] and [`reference()`] generate the JSON Schema and the reference page from the serde types.
//!
//! Loading has two stages. `document` merges the layers into the serde types and records positions.
//! `build` resolves names and defaults, and makes the specification. To add a key, add a field in
//! `file` and use it in `build`.

mod advice;
mod allow;
mod build;
mod document;
mod expect;
pub mod file;
pub mod importer;
mod kafka;
mod library;
mod reference;
mod scenario;
mod sweep;
mod text;

pub use advice::revert::{Reversal, ReversalKind, Untried};
pub use allow::check_names::{ALLOW_ALL, CheckNames, EXPECTATION, UnknownCheckName};
pub use allow::simplification::Simplification;
pub use allow::unused::{Difference, UnusedReason, UnusedSetting};
pub use build::clients::client_profile;
pub use build::rules::{OwnRule, ProfileError};
pub use build::supported::{client_reads, has_effect};
pub use build::work::DURATION_MAX;
pub use build::{ClusterSize, InputFile};
pub use document::expression::Comparison;
pub use expect::{
    Expectation, ExpectationObserver, ExpectationResult, ExpectationStatus, Margin, Measurement,
    RunCondition, Side,
};
pub use file::part::{PartKind, ScenarioPart, Subject};
pub use file::schema::schema;
pub use kafka::safeguard::Safeguard;
pub use kafka::versions::versions_with;
pub use library::{LibraryEntry, RULE_TRIAL, STARTER, library, library_groups, rule_library};
pub use reference::{keys_of, markdown, reference};
pub use scenario::changes::{ByDefault, Changes, key_value};
pub use scenario::differences::ChangedKey;
pub use scenario::keys::SettingValue;
pub use scenario::load::OutsideFiles;
pub use scenario::provenance::Provenance;
pub use scenario::reduction::Reduction;
pub use scenario::rule_file::{InvariantFile, RuleFile};
pub use scenario::{Scenario, Selection};
pub use sweep::{Axis, AxisValue, ColumnUnit, SearchedRange, SweepSpec, VaryError};
pub use text::diagnostic::{Diagnostic, LoadError};
pub use text::layer::{Layer, LayerKind};
pub use text::printable;
pub use text::read::FILE_BYTES_MAX;
pub use text::source::{Position, Snippet};
pub use text::suggest::similar_metrics;

/// The text that precedes the violation of a model's counterexample, in the key `that` of an `[[expect]]` table.
pub const COUNTEREXAMPLE_MARK: &str = "counterexample: ";
