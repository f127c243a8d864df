//! The bound of a search.

use crate::parameter::{ParameterError, in_range};

/// The size of the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AsyncIsrConstants {
    /// Replicas, 1 to 4; the first is the leader.
    pub replicas: u32,
    /// The highest log end offset, 0 to 7.
    pub max_offset: u32,
    /// The highest version of the ISR, 0 to 6; the first is 0.
    pub max_version: u32,
}

impl AsyncIsrConstants {
    pub(super) const MAX_REPLICAS: usize = 4;
    pub(super) const MAX_VERSION: usize = 6;

    pub const fn new(replicas: u32, max_offset: u32, max_version: u32) -> Self {
        Self {
            replicas,
            max_offset,
            max_version,
        }
    }

    pub(super) fn validate(self) -> Result<(), ParameterError> {
        in_range("replicas", self.replicas, 1..=Self::MAX_REPLICAS as u32)?;
        in_range("max-offset", self.max_offset, 0..=7)?;
        in_range(
            "max-version",
            self.max_version,
            0..=Self::MAX_VERSION as u32,
        )
    }
}
