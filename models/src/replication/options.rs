//! The options of the replication model.

use super::{Constants, ReplicationProfile};

/// Selects generations of the protocol, and the size of their models.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReplicationOptions {
    /// The generations to check; empty for all.
    pub profiles: Vec<ReplicationProfile>,
    /// Replicas, 1 to 8.
    pub replicas: Option<u32>,
    /// Maximum records in a log, 1 to 8.
    pub log_size: Option<u32>,
    /// Records ever written, 0 to 14.
    pub records: Option<u32>,
    /// The highest leader epoch, 0 to 14; the first is 0.
    pub max_leader_epoch: Option<u32>,
    /// Crashes of replicas, 0 to 7.
    pub crashes: Option<u32>,
}

impl ReplicationOptions {
    /// The default of [`Self::replicas`].
    pub const DEFAULT_REPLICAS: u32 = 3;
    /// The default of [`Self::log_size`].
    pub const DEFAULT_LOG_SIZE: u32 = 1;
    /// The default of [`Self::records`].
    pub const DEFAULT_RECORDS: u32 = 2;
    /// The default of [`Self::max_leader_epoch`].
    pub const DEFAULT_MAX_LEADER_EPOCH: u32 = 2;
    /// The default of [`Self::crashes`].
    pub const DEFAULT_CRASHES: u32 = 0;

    pub(crate) fn is_survey(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn constants(&self) -> Constants {
        Constants {
            replicas: self.replicas.unwrap_or(Self::DEFAULT_REPLICAS),
            log_size: self.log_size.unwrap_or(Self::DEFAULT_LOG_SIZE),
            max_records: self.records.unwrap_or(Self::DEFAULT_RECORDS),
            max_leader_epoch: self
                .max_leader_epoch
                .unwrap_or(Self::DEFAULT_MAX_LEADER_EPOCH),
            crashes: self.crashes.unwrap_or(Self::DEFAULT_CRASHES),
        }
    }
}
