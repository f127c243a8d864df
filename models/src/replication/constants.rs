//! The limits on the size of the replication model.
//!
//! A state is packed into bits, which limits each constant: a set of replicas must fit into 8 bits, a record into 4,
//! and a log into 32.

use crate::error::CheckError;
use crate::range::in_range;

/// Whether a state has the records that a true leader ever committed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CommitTracking {
    /// The states are those of the TLA+ specification.
    Omitted,
    /// `committed-is-forever` needs this. It enlarges the state space.
    Tracked,
}

/// The size of the model. The names follow the TLA+ specification by Kafka's committers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Constants {
    /// Replicas, 1 to 8.
    pub(crate) replicas: u32,
    /// Maximum records in a log, 1 to 8.
    pub(crate) log_size: u32,
    /// Records ever written, 0 to 14.
    pub(crate) max_records: u32,
    /// The highest leader epoch, 0 to 14; the first is 0.
    pub(crate) max_leader_epoch: u32,
    /// Crashes of replicas, 0 to 7. The specification has none.
    pub(crate) crashes: u32,
}

impl Constants {
    pub(super) const MAX_REPLICAS: usize = 8;
    pub(super) const MAX_LOG_SIZE: usize = 8;
    pub(super) const MAX_RECORDS: usize = 14;
    pub(super) const MAX_EPOCHS: usize = 15;
    const MAX_CRASHES: u32 = 7;

    /// Returns a bound without crashes.
    pub const fn new(
        replicas: u32,
        log_size: u32,
        max_records: u32,
        max_leader_epoch: u32,
    ) -> Self {
        Self {
            replicas,
            log_size,
            max_records,
            max_leader_epoch,
            crashes: 0,
        }
    }

    /// Fails if a constant is out of its range. The error names the option that sets it.
    pub(super) fn validate(self) -> Result<(), CheckError> {
        in_range("replicas", self.replicas, 1..=Self::MAX_REPLICAS as u32)?;
        in_range("log-size", self.log_size, 1..=Self::MAX_LOG_SIZE as u32)?;
        in_range("records", self.max_records, 0..=Self::MAX_RECORDS as u32)?;
        in_range(
            "max-leader-epoch",
            self.max_leader_epoch,
            0..=Self::MAX_EPOCHS as u32 - 1,
        )?;
        in_range("crashes", self.crashes, 0..=Self::MAX_CRASHES)
    }
}
