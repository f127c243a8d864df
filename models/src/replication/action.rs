use strum::{EnumDiscriminants, VariantNames};

/// Replicas are numbered from 0 here, and from 1 in words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// The controller removes a failed replica from the ISR, and from leadership.
    ControllerShrinkIsr { replica: u8 },
    /// The controller makes another member of the ISR leader.
    ElectLeader { leader: u8 },
    /// A replica receives the request that makes it leader.
    BecomeLeader { replica: u8, epoch: u8 },
    /// A replica receives a request that makes another one its leader.
    BecomeFollower { replica: u8, epoch: u8 },
    /// A replica that believes itself leader appends a record.
    Write { leader: u8 },
    /// A follower copies the next record.
    Fetch { follower: u8, leader: u8 },
    /// A follower truncates because its fetch showed that it must.
    Truncate { follower: u8, leader: u8 },
    /// A replica that believes itself leader raises its high watermark by one.
    RaiseHighWatermark { leader: u8 },
    /// The true leader removes a follower from the ISR.
    LeaderShrinkIsr { leader: u8, replica: u8 },
    /// The true leader adds a follower to the ISR.
    LeaderExpandIsr { leader: u8, replica: u8 },
    /// A replica writes its high watermark to its disk.
    Checkpoint { replica: u8 },
    /// A replica is killed and starts again with its log and its checkpoint.
    Crash { replica: u8 },
}
