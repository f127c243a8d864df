//! The decisions of one replica about fetches, metadata and ISR proposals (`kafka.cluster.Partition`).
//!
//! They read plain values and change nothing. So the simulated broker and the model `as-released` share them, although
//! they store their state differently.

use crate::controller::kraft::{BrokerEpoch, ControllerError};
use crate::profile::Defect;
use crate::truncation::{EndOfEpoch, EpochLog, divergence};
use crate::{FollowerTruncation, Offset, Profile};
use std::cmp::Ordering;
use std::ops::RangeInclusive;

/// Why a broker refuses a fetch or an offset query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchError {
    NotLeaderOrFollower,
    /// The broker knows a newer epoch.
    FencedLeaderEpoch,
    /// The broker does not know that epoch yet.
    UnknownLeaderEpoch,
    OffsetOutOfRange,
    /// A response that the follower cannot process (KAFKA-12996).
    Unusable,
}

/// Checks that a replica leads in the epoch that a request names. `requested` is `None` before KIP-320.
///
/// The epoch is checked first, as in `Partition.getLocalLog`.
pub fn check_leader(is_leading: bool, leader_epoch: i32, requested: Option<i32>) -> Result<(), FetchError> {
    match requested.map(|epoch| epoch.cmp(&leader_epoch)) {
        Some(Ordering::Less) => Err(FetchError::FencedLeaderEpoch),
        Some(Ordering::Greater) => Err(FetchError::UnknownLeaderEpoch),
        _ if is_leading => Ok(()),
        _ => Err(FetchError::NotLeaderOrFollower),
    }
}

/// Checks a follower's fetch offset, and the epoch of the record before it, against the leader's log.
///
/// `offsets` runs from the log start offset to the log end offset. Returns where the logs diverge, or `None` if the
/// follower may read. Follows `Partition.readRecords`.
pub fn check_position(
    profile: &Profile,
    (log, leader_epoch): (&impl EpochLog, i32),
    offsets: RangeInclusive<Offset>,
    (last_epoch, offset): (i32, Offset),
) -> Result<Option<EndOfEpoch>, FetchError> {
    let compares_epochs = profile.follower_truncation >= FollowerTruncation::InFetch;
    let diverging = compares_epochs.then(|| divergence(log, leader_epoch, (last_epoch, offset))).flatten();
    let start = *offsets.start();
    match diverging {
        // The leader has forgotten the epochs that end before its start.
        Some(known)
            if offset < start && known.end > start && profile.defects.contains(Defect::Kafka12996) =>
        {
            Err(FetchError::Unusable)
        }
        Some(known) if offset >= start => Ok(Some(known)),
        _ if offsets.contains(&offset) => Ok(None),
        _ => Err(FetchError::OffsetOutOfRange),
    }
}

/// The version of a partition's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Epochs {
    pub leader: i32,
    pub partition: i32,
}

/// What metadata say about one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignment {
    Leader,
    Follower,
    None,
}

/// What a replica does with metadata of its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleChange {
    /// It knows newer metadata.
    Stale,
    /// With ZooKeeper a leader learns of changes within its epoch only from its own writes.
    Ignore,
    /// A reassignment has removed it.
    Delete,
    BecomeLeader,
    /// It takes over the ISR and forgets its proposal, even if it knew this partition epoch from a response.
    UpdateLeader,
    BecomeFollower,
    /// It follows the same leader as before.
    UpdateFollower,
}

impl RoleChange {
    /// Follows `Partition.makeLeader` and `makeFollower`.
    pub fn of(profile: &Profile, known: Epochs, new: Epochs, assignment: Assignment) -> Self {
        match (assignment, new.leader > known.leader) {
            _ if new.partition < known.partition => RoleChange::Stale,
            (Assignment::None, _) => RoleChange::Delete,
            (Assignment::Leader, true) => RoleChange::BecomeLeader,
            (Assignment::Follower, true) => RoleChange::BecomeFollower,
            _ if profile.controller.has_zookeeper() => RoleChange::Ignore,
            (Assignment::Leader, false) => RoleChange::UpdateLeader,
            (Assignment::Follower, false) => RoleChange::UpdateFollower,
        }
    }
}

/// Whether a follower may join the ISR: its broker is active and has not restarted since it fetched (KIP-841, KIP-903).
///
/// `active` is its epoch in the leader's metadata, or `None` if it is fenced or shuts down. `fetched_as` is the epoch in
/// its latest fetch, if that had one.
pub fn is_eligible(active: Option<BrokerEpoch>, fetched_as: Option<BrokerEpoch>) -> bool {
    active.is_some_and(|epoch| fetched_as.is_none_or(|own| own == epoch))
}

/// What a leader does with the response to its AlterPartition request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// It takes over the ISR and the partition epoch of the response.
    Commit,
    /// It returns to its committed ISR.
    Drop,
    /// The proposal stays until new metadata arrive.
    Keep,
    /// The proposal stays because of this defect, and no metadata may come.
    Stall(Defect),
    /// It sends the proposal again.
    Retry { backs_off: bool },
}

impl ProposalOutcome {
    /// Follows `Partition.handleAlterPartitionUpdate` and `handleAlterPartitionError`.
    pub fn of(profile: &Profile, proposed: Epochs, response: Result<Epochs, ControllerError>) -> Self {
        use ControllerError::*;
        let stalls = |defect| profile.defects.contains(defect).then_some(Self::Stall(defect));
        match response {
            Ok(altered) => {
                let usual = if altered.leader == proposed.leader { Self::Commit } else { Self::Keep };
                stalls(Defect::Kafka12751)
                    .filter(|_| altered.partition == proposed.partition)
                    .unwrap_or(usual)
            }
            Err(IneligibleReplica | OperationNotAttempted) => Self::Drop,
            Err(InvalidUpdateVersion) => stalls(Defect::Kafka14144).unwrap_or(Self::Keep),
            Err(FencedLeaderEpoch) => stalls(Defect::Kafka14154).unwrap_or(Self::Keep),
            Err(UnknownTopicOrPartition | UnknownTopicId | NewLeaderElected | InvalidRequest) => Self::Keep,
            Err(error) => Self::Retry { backs_off: matches!(error, StaleBrokerEpoch | NotController) },
        }
    }
}
