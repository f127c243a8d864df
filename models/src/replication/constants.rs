//! The bound of a check.

use super::layout::Layout;
use crate::parameter::{ParameterError, in_range};

/// How large the model is. With these bounds the state space is finite, and all of it is visited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Constants {
    /// Replicas, 1 to 8.
    pub replicas: u32,
    /// Most records in a log, 1 to 8.
    pub log_size: u32,
    /// Records ever written, 0 to 14.
    pub max_records: u32,
    /// The highest leader epoch, 0 to 14; the first is 0.
    pub max_leader_epoch: u32,
    /// Crashes of replicas, 0 to 7. The specification has none.
    pub crashes: u32,
}

impl Constants {
    pub const MAX_REPLICAS: usize = 8;
    pub const MAX_LOG_SIZE: usize = 8;
    pub const MAX_RECORDS: usize = 14;
    /// Most epochs (the highest is one less).
    pub const MAX_EPOCHS: usize = 15;
    /// Bits that a packed state may take: one less than there are, so that all ones is no state.
    pub(super) const MAX_BITS: u32 = 127;

    /// Constants in the order in which the tables name them: R, L, M, E.
    pub const fn new(replicas: u32, log_size: u32, max_records: u32, max_leader_epoch: u32) -> Self {
        Self { replicas, log_size, max_records, max_leader_epoch, crashes: 0 }
    }

    pub fn validate(self) -> Result<(), ParameterError> {
        in_range("replicas", self.replicas, 1..=Self::MAX_REPLICAS as u32)?;
        in_range("log-size", self.log_size, 1..=Self::MAX_LOG_SIZE as u32)?;
        in_range("max-records", self.max_records, 0..=Self::MAX_RECORDS as u32)?;
        in_range("max-leader-epoch", self.max_leader_epoch, 0..=Self::MAX_EPOCHS as u32 - 1)?;
        in_range("crashes", self.crashes, 0..=7)?;
        let bits = Layout::new(self, true).bits();
        if bits > Self::MAX_BITS {
            return Err(ParameterError::StateTooLarge { bits, max: Self::MAX_BITS });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_constant_and_what_is_accepted() {
        let text = |constants: Constants| constants.validate().expect_err("invalid").to_string();
        assert_eq!(text(Constants::new(0, 2, 2, 2)), "--replicas 0 is out of range; accepted are 1 to 8");
        assert_eq!(
            text(Constants::new(2, 2, 2, 15)),
            "--max-leader-epoch 15 is out of range; accepted are 0 to 14"
        );
        assert!(text(Constants::new(8, 8, 14, 14)).contains("bits"));
        assert_eq!(Constants::new(3, 3, 3, 3).validate(), Ok(()));
    }
}
