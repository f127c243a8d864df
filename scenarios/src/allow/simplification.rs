//! The behaviour of Kafka that is not simulated, and that can make a real cluster do worse than a run.

use serde::{Deserialize, Serialize};
use strum::{EnumIter, IntoStaticStr};

/// Something that isrlab does not simulate. A run that depends on it has not tested its scenario.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, EnumIter, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", prefix = "not-simulated.")]
pub enum Simplification {
    /// A rack or most brokers fail, and the scenario does not say where the controller is.
    ControllerLoss,
    /// A leader of the voters lacks a committed entry of the metadata log.
    MetadataLoss,
    /// `flush.messages` makes writes wait for the disk, and an expectation limits their latency.
    FlushTime,
    /// Before Kafka 1.1, a follower waits for its fetch from a silent leader (KAFKA-6051).
    FetcherWait,
    /// `kafka-reassign-partitions` throttles other replicas than the scenario does.
    ThrottleLists,
    /// `--reduce` has left out partitions or a part of the load.
    FullLoad,
}

impl Simplification {
    /// Returns the name with which `allow` accepts it, such as `not-simulated.controller-loss`.
    pub fn allowed_name(self) -> &'static str {
        self.into()
    }
}
