//! The facts that a node reports because they can explain a later violation.
//!
//! A node never says which bug of Kafka is responsible. The simulator decides that, with the table in its `suspects.rs`.

use crate::profile::FollowerTruncation;

/// Something unusual or risky that a node has done or seen. It need not be a bug, or do any harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    // A follower has aligned its log with the leader's log in a way that can go wrong.
    /// A follower truncated to its own high watermark, without asking the leader.
    TruncatedToHighWatermark,
    /// A follower deleted its whole log after `OFFSET_OUT_OF_RANGE`, although the leader has records.
    TruncatedWholeLog,
    /// A follower relied on the response to a query for an offset, and no leader epoch fenced that query (KIP-320).
    UnfencedQuery {
        /// The follower's rule for truncation.
        rule: FollowerTruncation,
        /// The query was OffsetForLeaderEpoch, and not ListOffsets.
        is_epoch_query: bool,
        /// The response had no end offset for the epoch.
        lacks_epoch: bool,
    },
    /// A follower truncated to the diverging epoch of a fetch response, and no leader epoch fenced that fetch.
    UnfencedDivergence,
    /// A follower appended the records of a new leader epoch without a truncation, although it had missed a whole epoch.
    SkippedTruncation,
    /// A follower appended records that its leader sent two or more leader epochs ago.
    AppendedFromOldEpoch,
    /// After a truncation, a follower's new high watermark covers a record that its leader does not have.
    RaisedHighWatermarkWhileDiverged,
    /// A follower whose log has diverged fetched without its last fetched epoch, so the leader could not notice.
    FetchedWithoutLastEpoch,
    /// A follower missed a leader epoch, and kept following the same leader without a truncation.
    FollowedAcrossMissedEpoch,

    // A leader has assumed that a follower has certain records.
    /// A leader admitted a follower to the ISR below the start offset of its leader epoch.
    JoinedBelowEpochStart,
    /// A leader used the offset of a fetch for another leader epoch.
    CountedUnfencedFetch,
    /// A leader used the offset of a fetch although the follower's log has diverged.
    CountedDivergedFetch,
    /// A leader missed a leader epoch, and kept the fetch offsets of its followers.
    KeptFetchOffsets,
    /// A restarted leader raised its high watermark before it had seen its own registration.
    CommittedUnregistered,
    /// A leader dropped its proposal to add a follower, although the controller can still accept that proposal.
    DroppedOpenProposal,
    /// An AlterPartition request that adds a follower timed out, and can still reach the controller.
    ProposalTimedOut,

    // A replica or a broker has stopped making progress.
    /// The controller accepted a proposal without raising the partition epoch, and the leader keeps waiting.
    ProposalChangedNothing,
    /// A proposal got `INVALID_UPDATE_VERSION`, and the leader keeps waiting.
    ProposalHadOldPartitionEpoch,
    /// A proposal got `FENCED_LEADER_EPOCH`, and the leader keeps waiting.
    ProposalHadOldLeaderEpoch,
    /// A follower could not process a fetch response, and stopped fetching the partition.
    FetchResponseUnusable,
    /// A broker halted, because a follower's log is longer than the leader's log.
    HaltedAheadOfLeader,
    /// A replica failed to become the leader, because its high watermark is below its local log.
    HighWatermarkBelowLog,

    // The controller has left a partition in an unusual state.
    /// A controller changed the partition after another controller had replaced it.
    ChangedByReplacedController,
    /// A reassignment removed the leader or the whole ISR, and the remaining replicas have no leader to fetch from.
    LeaderRemoved,
    /// The partition is offline, and waits for ELR members that are no longer replicas.
    ElrHasRemovedReplicas,
    /// The controller threw an exception, and the partition's last known leader is no longer a replica.
    LastKnownLeaderRemoved,
    /// The partition is offline, and its stored last known leader is −1.
    LastKnownLeaderIsNobody,
    /// The partition is offline although a replica can be elected, and a replica has reported a new disk.
    OfflineWithNewDisk,
    /// An unclean election put a fenced broker into the ISR.
    UncleanLeaderIsFenced,
    /// An unclean election put a broker into the ISR that is not a replica.
    UncleanLeaderIsNoReplica,
    /// A fenced broker is in the ISR after one event has fenced several brokers.
    FencedTogether,
    /// A reassignment lists the same replica as added and as removed.
    ReplicaAddedAndRemoved,
    /// A second reassignment replaced an open reassignment.
    ReassignmentReplaced,
}
