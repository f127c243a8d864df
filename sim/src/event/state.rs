//! Abstract protocol states, which measure how much of the protocol a run has covered.
//!
//! An abstract state drops all offsets, epochs and times. It keeps only yes-or-no [`Condition`]s
//! about each replica. A *proposal* is a leader's request to change the ISR. A change or proposal is *earlier* if it is
//! more than 200 ms old.

use serde::Serialize;

isrlab_protocol::described_enum! {
    /// A yes-or-no statement about one replica, or about its partition.
    pub enum Condition: "condition";

    Elected, "elected", "the controller has chosen a replica as the leader";
    InIsr, "in-isr", "a replica is in the controller's ISR";
    OutOfIsr, "out-of-isr", "a replica is not in the controller's ISR";
    InElr, "in-elr", "a replica is an eligible leader replica";
    Unassigned, "unassigned", "a broker of a reassignment has no replica of the partition";
    Adding, "adding", "a reassignment is adding a replica";
    Removing, "removing", "a reassignment is removing a replica";
    Fenced, "fenced", "a broker is fenced, or its ZooKeeper session has ended";
    Down, "down", "a broker is stopped or still starting";
    Unreachable, "unreachable", "a replica is paused or cannot reach its leader";
    Leading, "leading", "a replica acts as the leader";
    OldEpoch, "old-epoch", "a running replica has not learnt of the latest leader epoch";
    MissedEpoch, "missed-epoch", "a running replica has not learnt of the last two leader epochs";
    OldFetchOffset, "old-fetch-offset", "a replica acts as the leader, and counts records that a follower no longer has";
    Joining, "joining", "the leader has proposed to add a replica to the ISR";
    Leaving, "leaving", "the leader has proposed to remove a replica from the ISR";
    OnlyInLeadersIsr, "only-in-leaders-isr", "a replica is in the leader's ISR, but not in the controller's";
    OnlyInControllersIsr, "only-in-controllers-isr", "a replica is in the controller's ISR, but not in the leader's";
    LacksCommitted, "lacks-committed", "a log lacks committed records";
    IncompleteCandidate, "incomplete-candidate", "a live replica lacks committed records, but is in the ISR, the ELR or a proposal";
    Trimmed, "trimmed", "a replica has deleted or offloaded its first records";
    BeforeLogStart, "before-log-start", "a high watermark is below the leader's log start offset";
    HasUncommitted, "has-uncommitted", "a log has records that are not committed";
    OldHighWatermark, "old-high-watermark", "a replica has committed records above its own high watermark";
    Diverged, "diverged", "a log has records that the leader's log lacks";
    OldMetadata, "old-metadata", "the leader has not learnt of an earlier change of its partition";
    AheadOfMetadata, "ahead-of-metadata", "the leader knows an earlier change from a response, but not from its metadata";
    SlowProposal, "slow-proposal", "an earlier proposal of the leader is still open";
    Offline, "offline", "a partition has no leader";
    UnderMinIsr, "under-min-isr", "an ISR is smaller than min.insync.replicas";
}

/// The abstract state of one replica: the set of conditions that hold. Bit N stands for the Nth [`Condition`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct AbstractState(pub u32);

impl AbstractState {
    /// Whether the condition holds for this replica.
    pub fn contains(self, condition: Condition) -> bool {
        self.0 & (1 << condition as u32) != 0
    }

    /// Returns each of its conditions as a state of its own.
    pub fn singles(self) -> impl Iterator<Item = AbstractState> + Clone {
        let bits = (0..Condition::ALL.len()).map(move |index| self.0 & (1 << index));
        bits.filter(|&bit| bit != 0).map(AbstractState)
    }
}

impl FromIterator<(Condition, bool)> for AbstractState {
    /// Collects the conditions that are paired with `true`. No condition may occur twice.
    fn from_iter<I: IntoIterator<Item = (Condition, bool)>>(conditions: I) -> Self {
        let bits = conditions
            .into_iter()
            .map(|(condition, holds)| u32::from(holds) << condition as u32);
        AbstractState(bits.sum())
    }
}
