//! The differences between the versions of the ZooKeeper controller.

use crate::time::SimDuration;

/// The number of partitions that the controller logs in the time of one write. Before 1.1 each election logs
/// all partitions. The value is fitted to a published shutdown; see `kafka/validation/races`.
const LOGGED_PER_WRITE: u64 = 1_040;

/// The rules in which ZooKeeper controllers of different versions differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ZooKeeperRules {
    /// The version of AlterPartition requests (KIP-497). `None` up to 2.6, where leaders write their
    /// ISR to ZooKeeper themselves.
    pub(crate) alter_partition_version: Option<u8>,
    /// A request that repeats the current ISR is refused if its partition epoch is stale
    /// (KAFKA-14144).
    pub(crate) refuses_repeated_changes: bool,
    /// The last member of an ISR stays there when it dies, even if the topic allows unclean
    /// elections (1.1 on).
    pub(crate) keeps_last_member: bool,
    /// Shutdowns and preferred elections change all partitions together (KAFKA-5642, 1.1 on).
    pub(crate) batches_writes: bool,
    /// A broker with a new session counts as failed, even if the controller missed the end of the old one
    /// (KIP-380, 2.2 on).
    pub(crate) detects_bounces: bool,
    /// A new controller removes dead followers from the ISRs (2.3 on). Before, it leaves that to their
    /// leaders.
    pub(crate) removes_dead_at_start: bool,
    /// A controlled shutdown looks for new leaders in the order of the ISR, not in that of the
    /// assignment (up to 0.9).
    pub(crate) shutdown_in_isr_order: bool,
    /// A broker also backs off after its last failed attempt at a controlled shutdown, before it stops
    /// (`KafkaServer.controlledShutdown` up to 3.0).
    pub(crate) backs_off_after_last_attempt: bool,
    /// A restarted broker waits until its old session has expired. From 0.9 on it exits instead,
    /// and must be started again.
    pub(crate) waits_for_old_session: bool,
    /// A reassignment can replace one that has not ended, and can be cancelled (KIP-455, 2.4 on).
    /// Before, it is refused.
    pub(crate) replaces_reassignments: bool,
    /// A reassignment can name brokers that are not live (KAFKA-4214, 0.10.1 to 2.3).
    pub(crate) assigns_dead_brokers: bool,
    /// Cancelling or replacing a reassignment can remove the leader or the whole ISR (KAFKA-14424).
    pub(crate) removes_added_leader: bool,
    /// An operator can request an unclean election (KIP-460, 2.4 on).
    pub(crate) elects_uncleanly_on_request: bool,
    /// The automatic preferred election skips a replica that is not in the controller's cached ISR
    /// (2.6 on). From 2.7 on the controller writes the ISRs itself, so its cache is current.
    pub(crate) balances_by_cached_isr: bool,
}

impl ZooKeeperRules {
    /// Returns the time for one election in a cluster with this many partitions. `write` is the time for
    /// one write to ZooKeeper.
    pub fn election_time(&self, write: SimDuration, partitions: usize) -> SimDuration {
        let logged = if self.batches_writes { 0 } else { partitions };
        write + write * logged as u64 / LOGGED_PER_WRITE
    }

    /// Returns the rules of a version, such as `(0, 10)` for 0.10.0 or `(3, 9)`.
    pub(crate) const fn of(major: u8, minor: u8) -> ZooKeeperRules {
        // 2.6 becomes 206, and 0.10 becomes 10.
        let version = 100 * major as u32 + minor as u32;

        ZooKeeperRules {
            alter_partition_version: match version {
                0..=206 => None,
                207..=301 => Some(0),
                302 => Some(1),
                303..=304 => Some(2),
                _ => Some(3),
            },
            refuses_repeated_changes: false,
            keeps_last_member: version >= 101,
            batches_writes: version >= 101,
            detects_bounces: version >= 202,
            removes_dead_at_start: version >= 203,
            shutdown_in_isr_order: version < 10,
            backs_off_after_last_attempt: version < 301,
            waits_for_old_session: version < 9,
            replaces_reassignments: version >= 204,
            // Two numbers cannot tell 0.10.1 from 0.10.0, so the table of versions sets it there.
            assigns_dead_brokers: matches!(version, 11..=203),
            removes_added_leader: version >= 204,
            elects_uncleanly_on_request: version >= 204,
            balances_by_cached_isr: version >= 206,
        }
    }
}
