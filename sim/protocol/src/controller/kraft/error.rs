//! The errors with which a controller refuses a request. The ZooKeeper controller uses them too.

/// Why the controller refused a request. Displays as Kafka's name for the error, such as
/// `INELIGIBLE_REPLICA`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum ControllerError {
    /// The broker to unregister is unknown.
    BrokerIdNotRegistered,
    /// Another process of this broker still has a session.
    DuplicateBrokerRegistration,
    /// The preferred replica leads already or, for an unclean election, any replica does.
    ElectionNotNeeded,
    /// An unclean election found no live replica.
    EligibleLeadersNotAvailable,
    /// The request's leader epoch is older than the controller's.
    FencedLeaderEpoch,
    /// A member of the proposed ISR is not active, or has restarted (KIP-841, KIP-903).
    IneligibleReplica,
    /// The number of partitions is 0, or is no increase.
    InvalidPartitions,
    /// The replicas are missing, repeated or not available.
    InvalidReplicaAssignment,
    /// The sender does not lead, its ISR is malformed, or the version lacks the operation.
    InvalidRequest,
    /// The request's partition epoch is out of date.
    InvalidUpdateVersion,
    /// The change was written, but it moved the leadership away from the sender.
    NewLeaderElected,
    /// There is no reassignment to cancel.
    NoReassignmentInProgress,
    /// No controller is active, or the sender has heard from a newer one.
    NotController,
    /// Stands for [`Self::IneligibleReplica`] before version 2 of AlterPartition.
    OperationNotAttempted,
    /// The first replica is not active, or not in the ISR.
    PreferredLeaderNotAvailable,
    /// Before Kafka 2.4 a reassignment cannot replace another one.
    ReassignmentInProgress,
    /// The broker epoch is not that of the current registration.
    StaleBrokerEpoch,
    /// Kafka's controller throws an unexpected exception here.
    UnknownServerError,
    /// The topic or partition does not exist, in a request with topic ids.
    UnknownTopicId,
    /// The topic or partition does not exist, in a request with topic names.
    UnknownTopicOrPartition,
}

impl ControllerError {
    /// Whether the error is about a whole `AlterPartition` request, and not about one partition.
    ///
    /// The broker then repeats the request without telling the partition (`AlterPartitionManager`).
    pub fn fails_whole_request(self) -> bool {
        matches!(self, Self::NotController | Self::StaleBrokerEpoch)
    }
}

impl std::error::Error for ControllerError {}
