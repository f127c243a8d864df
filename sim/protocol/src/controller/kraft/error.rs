//! The errors of controller requests.

use std::fmt::{self, Write};

/// Why the controller refused a request. Displays as Kafka's name for the error, such as
/// `INELIGIBLE_REPLICA`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ControllerError {
    BrokerIdNotRegistered,
    DuplicateBrokerRegistration,
    ElectionNotNeeded,
    EligibleLeadersNotAvailable,
    FencedLeaderEpoch,
    IneligibleReplica,
    InvalidPartitions,
    InvalidReplicaAssignment,
    InvalidRequest,
    InvalidUpdateVersion,
    /// The change was written, but it moved the leadership away from the sender.
    NewLeaderElected,
    NoReassignmentInProgress,
    NotController,
    OperationNotAttempted,
    PreferredLeaderNotAvailable,
    ReassignmentInProgress,
    StaleBrokerEpoch,
    UnknownServerError,
    UnknownTopicId,
    UnknownTopicOrPartition,
}

impl fmt::Display for ControllerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, letter) in format!("{self:?}").char_indices() {
            if at > 0 && letter.is_ascii_uppercase() {
                f.write_char('_')?;
            }
            f.write_char(letter.to_ascii_uppercase())?;
        }
        Ok(())
    }
}

impl std::error::Error for ControllerError {}
