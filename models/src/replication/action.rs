//! The kinds of step in the replication model. `steps.rs` says when each is possible, and what it changes.

use strum::{EnumDiscriminants, VariantNames};

/// A step of the model. Replicas are numbered from 0 here, and from 1 in reports.
#[derive(Clone, Copy, Debug, PartialEq, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// The controller removes a failed replica from the ISR, and from leadership.
    ControllerShrinkIsr { replica: usize },
    /// The controller makes another member of the ISR leader.
    ElectLeader { leader: usize },
    /// A replica receives the LeaderAndIsr request that makes it leader.
    BecomeLeader { replica: usize, epoch: usize },
    /// A replica receives a LeaderAndIsr request that names another leader.
    BecomeFollower { replica: usize, epoch: usize },
    /// A replica that considers itself leader appends a record.
    Write { leader: usize },
    /// A follower copies the next record.
    Fetch { follower: usize, leader: usize },
    /// A follower truncates because its fetch showed that the logs diverge.
    Truncate { follower: usize, leader: usize },
    /// A replica that considers itself leader raises its high watermark by one.
    RaiseHighWatermark { leader: usize },
    /// The current leader removes a follower from the ISR.
    LeaderShrinkIsr { leader: usize, replica: usize },
    /// The current leader adds a follower to the ISR.
    LeaderExpandIsr { leader: usize, replica: usize },
    /// A replica writes its high watermark to its disk.
    Checkpoint { replica: usize },
    /// A replica is killed and starts again with its log and its checkpoint.
    Crash { replica: usize },
}
