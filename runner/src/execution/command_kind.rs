//! The kinds of commands, which plans and the manifests of output folders both name.

use serde::{Deserialize, Serialize};

/// A command that writes a folder of results. It labels files and documents, and selects the policy of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum CommandKind {
    /// One scenario under each profile and seed.
    Replay,
    /// A scenario with each combination of varied values.
    Sweep,
    /// A search with random scenarios.
    Fuzz,
    /// A scenario with each fault of a table.
    Worst,
    /// An exhaustive search of models.
    Check,
    /// The logs of real brokers.
    Logs,
    /// A scenario on real brokers.
    Reproduce,
}
