//! The keys of the `[supervisor]` table. The doc comments below are the text of the scenario reference.

use isrlab_sim::spec::SupervisorSpec;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::NonZeroDuration;

/// What systemd, Kubernetes or Docker does with the process of each broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[supervisor]")]
pub struct Supervisor {
    /// Starts a broker this long after it was killed or has exited by itself. A fault's own `restart.after` wins, and
    /// a `shutdown` without one stays down. Default: never.
    #[serde(rename = "restart.after")]
    pub restart_after: Option<NonZeroDuration>,
    /// The liveness probe kills a broker that is paused or still starting for this long. Needs `restart.after`.
    /// Default: never.
    #[serde(rename = "liveness.timeout")]
    pub liveness_timeout: Option<NonZeroDuration>,
    /// Kills a broker whose shutdown, with its `shutdown.time`, takes this long. Default: never.
    #[serde(rename = "grace.period")]
    pub grace_period: Option<NonZeroDuration>,
}

impl From<Supervisor> for SupervisorSpec {
    fn from(table: Supervisor) -> Self {
        SupervisorSpec {
            restart_after: table.restart_after.map(Into::into),
            liveness_timeout: table.liveness_timeout.map(Into::into),
            grace_period: table.grace_period.map(Into::into),
        }
    }
}
