//! The differences between the versions of Kafka's Raft.

/// The rules in which `KafkaRaftClient` differs between versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RaftRules {
    /// A fatal error ends the process (3.4.1 and later). Before, it ends only the Raft thread.
    pub exits_on_error: bool,
    /// A leader resigns if no majority has fetched for one and a half fetch timeouts (3.7 and later).
    pub(super) checks_quorum: bool,
    /// A quorum can be dynamic (KIP-853, 3.9 and later). A leader then also repeats BeginQuorumEpoch, and voters
    /// fetch from each other to find it.
    pub has_dynamic_quorums: bool,
    /// A voter asks whether it could win before it raises its epoch (KIP-996, 4.0 and later).
    pub(super) has_pre_vote: bool,
    /// A commit ends the waiting fetches (KAFKA-14145, 4.1 and later).
    pub(super) announces_commits: bool,
    /// A candidate that has lost waits for a random backoff instead of its election timeout (up to 4.0).
    pub(super) backs_off_after_loss: bool,
    /// After its fetch timeout, an observer sends each fetch to a random voter (up to 4.1).
    pub(super) observer_gives_up_leader: bool,
}

impl RaftRules {
    /// Returns the rules of the latest patch release of a version from 3.3 on.
    pub const fn of(major: u8, minor: u8) -> Self {
        let version = major as u32 * 100 + minor as u32;
        RaftRules {
            exits_on_error: version >= 304,
            checks_quorum: version >= 307,
            has_dynamic_quorums: version >= 309,
            has_pre_vote: version >= 400,
            announces_commits: version >= 401,
            backs_off_after_loss: version <= 400,
            observer_gives_up_leader: version <= 401,
        }
    }
}
