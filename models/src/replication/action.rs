//! The steps of the model.

use strum::{EnumDiscriminants, VariantNames};

/// A step of the model. Replicas are numbered from 0 here, and from 1 in reports.
#[derive(Clone, Copy, Debug, PartialEq, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// The controller removes a failed replica from the ISR, and from leadership.
    ControllerShrinkIsr { replica: u8 },
    /// The controller makes another member of the ISR leader.
    ElectLeader { leader: u8 },
    /// A replica receives the LeaderAndIsr request that makes it leader.
    BecomeLeader { replica: u8, epoch: u8 },
    /// A replica receives a LeaderAndIsr request that names another leader.
    BecomeFollower { replica: u8, epoch: u8 },
    /// A replica that considers itself leader appends a record.
    Write { leader: u8 },
    /// A follower copies the next record.
    Fetch { follower: u8, leader: u8 },
    /// A follower truncates because its fetch showed that the logs diverge.
    Truncate { follower: u8, leader: u8 },
    /// A replica that considers itself leader raises its high watermark by one.
    RaiseHighWatermark { leader: u8 },
    /// The current leader removes a follower from the ISR.
    LeaderShrinkIsr { leader: u8, replica: u8 },
    /// The current leader adds a follower to the ISR.
    LeaderExpandIsr { leader: u8, replica: u8 },
    /// A replica writes its high watermark to its disk.
    Checkpoint { replica: u8 },
    /// A replica is killed and starts again with its log and its checkpoint.
    Crash { replica: u8 },
}
