//! Scenarios describe a cluster, what happens to it, and what must hold.
//!
//! A scenario is a TOML file with Kafka's own setting names. [`Scenario`] reads one from a file or
//! from the [`library`], and turns it into a [`ClusterSpec`](isrlab_sim::cluster::ClusterSpec) for a
//! Kafka version or ISR criterion. Mistakes come back as [`Diagnostics`] with file, line, column,
//! key, and what would be accepted. [`ExpectationObserver`] watches a run, and
//! [`Scenario::evaluate`] then checks the `[[expect]]` tables.
//!
//! The format is declared once, with one row for each key. Loader, JSON Schema ([`schema`]) and
//! reference page ([`reference`](reference())) all follow from these rows.
//!
//! ```
//! use isrlab_scenarios::Scenario;
//!
//! let scenario = Scenario::from_library("kafka-4485").unwrap();
//! let halved = [("replica.lag.time.max.ms".to_owned(), "5s".to_owned())];
//! let scenario = scenario.with_overrides(&halved).unwrap();
//! for profile in scenario.variants() {
//!     let spec = scenario.cluster_spec(profile).unwrap();
//!     assert_eq!(spec.replication.replica_lag_time_max.as_secs(), 5);
//! }
//!
//! let wrong = [("replica.lag.tme.max.ms".to_owned(), "5s".to_owned())];
//! let message = scenario.with_overrides(&wrong).unwrap_err().to_string();
//! assert!(message.contains("did you mean \"replica.lag.time.max.ms\"?"));
//! ```

mod diagnostic;
mod expect;
mod fields;
pub mod file;
mod kafka;
mod key;
mod library;
mod names;
mod overrides;
mod properties;
mod read;
mod reference;
mod scalar;
mod scenario;
mod schema;
mod section;
mod source;
mod suggest;
mod sweep;
mod tree;
mod versions;

pub use diagnostic::{DIAGNOSTICS_MAX, Diagnostic, Diagnostics};
pub use expect::{Expectation, ExpectationObserver, ShareRule, Verdict};
pub use library::{LibraryEntry, library};
pub use properties::{Properties, entries as property_entries};
pub use reference::{keys_of, reference};
pub use scenario::{FILE_BYTES_MAX, InputFile, Scenario};
pub use schema::schema;
pub use source::{Position, Snippet};
pub use suggest::similar_metrics;
pub use sweep::{Axis, AxisValue, SweepSpec, VaryError};
pub use versions::versions;
