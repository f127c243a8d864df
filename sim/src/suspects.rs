//! The table that maps facts to the bugs of Kafka that can explain them.
//!
//! Nodes, the monitor and the history checker report only facts. [`suspect`] names the bug, and `confirm.rs` later tests
//! it by repeating the run with its fix.

use isrlab_protocol::node::Symptom;
use isrlab_protocol::profile::{Defect, Defects, FollowerTruncation};

use crate::event::Cause;

/// A fact that can point to a bug. The ELR is the set of eligible leader replicas (KIP-966).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clue {
    /// A node has reported the fact itself. The other facts need a view of the whole cluster.
    Node(Symptom),
    /// The controller elected a replica that a reassignment had removed while it was in the ELR.
    ElectedRemovedReplica,
    /// The controller elected a replica that had joined the ISR by a request from before its unclean stop.
    ElectedAfterStaleProposal,
    /// A leader used the fetch of a replica that a reassignment had removed.
    CountedRemovedReplica,
    /// A change of `min.insync.replicas` cleared an ELR that the partition later needed.
    ElrCleared,
    /// The report of a new disk cleared an ELR that the partition later needed.
    ElrClearedByNewDisk,
    /// An unclean election passed over a replica that the ELR lacked, because partition 0 has too few replicas.
    ElrCappedByPartition0,
    /// A reassignment completed, and left fewer than `min.insync.replicas` replicas that can be elected.
    CompletedBelowMinIsr,
    /// The last member of the ISR deleted its log.
    LastMemberDeletedLog,
    /// A leader committed records without an ISR member that is not among its replicas.
    CommittedWithoutMember,
    /// A leader committed records without an ELR member, before it learned of a higher `min.insync.replicas`.
    CommittedWithOldMinIsr,
    /// The high watermark waits for a follower that the controller has found ineligible.
    WaitsForIneligibleFollower,
    /// The high watermark waits for a follower that has left the ISR.
    WaitsForRemovedFollower,
    /// Kafka's rule removed a follower that fetched all new records each time, but never started at the log end.
    RemovedFollowerThatKeptUp,
    /// A broker kept its session for longer than the session timeout, although it sent no heartbeat.
    FencedLate,
    /// A batch expired, and its producer did not notice the gap in its sequence numbers.
    MissedSequenceGap,
    /// A producer gave new sequence numbers to a batch that a log already had.
    RenumberedStoredBatch,
    /// As [`Clue::RenumberedStoredBatch`], after the producer had returned to a former leader.
    RenumberedAfterFormerLeader,
    /// A leader without state of a producer appended a batch before an earlier batch of that producer.
    OvertakenByUncheckedBatch,
    /// A deletion removed records that a share group had in flight.
    DeletedRecordsInFlight,
    /// A share group has a start offset and no backlog, but reports no lag.
    ShareLagMissing,
}

impl From<Symptom> for Clue {
    fn from(symptom: Symptom) -> Self {
        Clue::Node(symptom)
    }
}

/// Returns the bug that can explain `clue` in a version with these `defects`; `None` if no known bug can.
///
/// A row has a condition on the `defects` if its fact can also occur without the bug.
pub(crate) fn suspect(clue: impl Into<Clue>, defects: Defects) -> Option<Defect> {
    use Clue::*;
    use Defect::*;
    use FollowerTruncation::{EpochEnd, ToHighWatermark};
    use Symptom::*;

    let has = |defect| defects.contains(defect);
    let if_present = |defect| has(defect).then_some(defect);

    #[rustfmt::skip]
    let defect = match clue.into() {
        Node(TruncatedToHighWatermark) => Kafka1211,
        Node(TruncatedWholeLog) => Kafka2143,
        Node(UnfencedQuery { rule: ToHighWatermark, .. }) => Kafka1211,
        Node(UnfencedQuery { lacks_epoch: true, .. }) if has(Kafka7415) => Kafka7415,
        Node(UnfencedQuery { rule: EpochEnd, is_epoch_query: true, .. }) => Kafka6361,
        Node(UnfencedQuery { .. } | SkippedTruncation | CountedUnfencedFetch) => Kafka7395,
        Node(AppendedFromOldEpoch) => Kafka7395,
        Node(RaisedHighWatermarkWhileDiverged) => Kafka14704,
        Node(UnfencedDivergence) => Kip320FirstTry,
        Node(FetchedWithoutLastEpoch) => Kafka15510,
        Node(FollowedAcrossMissedEpoch) => Kafka7164,

        Node(JoinedBelowEpochStart) => Kafka7128,
        CountedRemovedReplica => if_present(Kafka1097)?,
        ElectedAfterStaleProposal => if_present(Kafka14139)?,
        Node(CountedDivergedFetch) => Kafka13141,
        Node(KeptFetchOffsets) => StaleFetchOffset,
        Node(CommittedUnregistered) => UnregisteredLeader,
        Node(DroppedOpenProposal) => ForgottenProposal,
        Node(ProposalTimedOut) => LateProposal,
        CommittedWithoutMember => UnassignedIsrMember,
        CommittedWithOldMinIsr => StaleMinIsr,
        WaitsForIneligibleFollower => Kafka15021,
        WaitsForRemovedFollower => ProduceStall,

        Node(ProposalChangedNothing) => Kafka12751,
        Node(ProposalHadOldPartitionEpoch) => Kafka14144,
        Node(ProposalHadOldLeaderEpoch) => Kafka14154,
        Node(FetchResponseUnusable) => Kafka12996,
        Node(HaltedAheadOfLeader) => Kafka3410,
        Node(HighWatermarkBelowLog) => Kafka16452,

        Node(ChangedByReplacedController) => Kafka2729,
        Node(LeaderRemoved) => if_present(Kafka14424)?,
        LastMemberDeletedLog => Kafka14424,
        Node(ElrHasRemovedReplicas) | ElectedRemovedReplica => RemovedReplicaElected,
        ElrCleared => ClearedElr,
        ElrClearedByNewDisk => if_present(NewDiskClearsElr)?,
        Node(OfflineWithNewDisk) => if_present(NewDiskNotElected)?,
        ElrCappedByPartition0 => MinIsrOfPartition0,
        CompletedBelowMinIsr => if_present(ReassignedBelowMinIsr)?,
        Node(ReplicaAddedAndRemoved | ReassignmentReplaced) => if_present(StuckReassignment)?,
        Node(FencedTogether) => if_present(Kafka13173)?,
        Node(LastKnownLeaderIsNobody | UncleanLeaderIsFenced) => if_present(Kafka19522)?,
        Node(LastKnownLeaderRemoved) => if_present(RemovedLastLeader)?,
        // Only KAFKA-19522 lets the controller elect a removed last known leader while that broker is fenced.
        Node(UncleanLeaderIsNoReplica) => if_present(Kafka19522).and(if_present(RemovedLastLeader))?,
        FencedLate => if_present(Kafka18138)?,
        RemovedFollowerThatKeptUp => if_present(Kafka4485)?,

        MissedSequenceGap => ExpiredFirstAttempt,
        RenumberedStoredBatch => RenumberedDuplicates,
        RenumberedAfterFormerLeader => RebootstrapDuplicates,
        OvertakenByUncheckedBatch => Kafka14359,
        DeletedRecordsInFlight => DeletedInFlight,
        ShareLagMissing => Kafka20034,
    };
    Some(defect)
}

/// As [`suspect`], for code that does not know the version, such as the history checker. It assumes every bug.
pub(crate) fn suspect_in_any_version(clue: Clue) -> Option<Defect> {
    suspect(clue, Defects::default().with(&Defect::ALL))
}

/// As [`suspect_in_any_version`], but returns the cause that a violation gets.
pub(crate) fn suspected_cause(clue: Clue) -> Cause {
    suspect_in_any_version(clue).map_or(Cause::Unknown, Cause::Defect)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fact_that_correct_versions_also_have_blames_only_a_version_with_the_bug() {
        let none = Defects::default();
        let with_bug = none.with(&[Defect::StuckReassignment]);
        let clue = Symptom::ReassignmentReplaced;

        assert_eq!(suspect(clue, none), None);
        assert_eq!(suspect(clue, with_bug), Some(Defect::StuckReassignment));
    }
}
