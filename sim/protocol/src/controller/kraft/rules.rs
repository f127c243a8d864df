//! The differences between the versions of the KRaft controller.
//!
//! The constants at the end start with Kafka 3.3, and list only the changes of each later release.
//! The *ELR* is the set of eligible leader replicas (KIP-966). They have left the ISR, but may still be elected.

/// The effect of a broker's restart on its ISR and ELR memberships.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RestartRule {
    /// The broker keeps its memberships (3.3 to 3.9). If it died before its session ended, it also keeps its
    /// leaderships while it is fenced.
    KeepsMembership,
    /// The broker loses all memberships, even after a clean shutdown (the preview of ELR in 3.9).
    AlwaysUnclean,
    /// The broker leaves the ISRs, as when it is fenced, so it may enter the ELR. With ELR, a broker that
    /// does not name its previous epoch stopped uncleanly and also leaves the ELR (4.0 on).
    ByPreviousEpoch,
}

/// When an ISR shrink raises the leader epoch (KAFKA-15021).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ShrinkRule {
    /// Whenever a shrink is requested, even if the ISR stays the same because its last member is
    /// kept (3.3 to 3.5).
    RaisesEpochIfWanted,
    /// Whenever the ISR loses a member (a later release with a metadata version before 3.6).
    RaisesEpoch,
    /// Never (metadata version 3.6 on).
    KeepsEpoch,
}

/// Which replicas must be in the ISR before a reassignment ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReassignmentRule {
    /// The added replicas, and at least one replica of the target assignment (3.3 to 3.7).
    Added,
    /// All replicas of the target assignment, including the added ones (3.8 to 4.2).
    AllThatStay,
    /// The added replicas. If the reassignment removes more replicas than it adds, all replicas of
    /// the target assignment (4.3 on).
    AddedUnlessFewer,
}

/// Which brokers have a session, and when the controller checks for sessions that ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SessionRule {
    /// Unfenced brokers. The controller fences a broker as soon as its session ends (3.3 to 3.9).
    Unfenced,
    /// Every broker from its first heartbeat on, even a fenced one. So a broker that restarts has to
    /// wait until its old session ends, even after a controlled shutdown. The controller checks
    /// sessions eight times per session timeout (4.0 on).
    Heartbeat,
}

/// The broker epoch with which a broker reports the directory of a new disk (`AssignmentsManager`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AssignmentRule {
    /// The epoch of its own process. So the report fails until that process has registered (3.7 and 3.8).
    EpochOfProcess,
    /// The epoch in its metadata. So a process that cannot register yet reports with the epoch of the previous
    /// process (3.9 on).
    EpochInMetadata,
}

/// The rules in which KRaft controllers of different versions differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct KraftRules {
    /// Eligible leader replicas (KIP-966).
    pub eligible_leader_replicas: bool,
    /// Which memberships a broker loses when it registers again.
    pub restart: RestartRule,
    /// The last known leader is elected without being alive (KAFKA-19522).
    pub elects_dead_last_known_leader: bool,
    /// The last known leader is stored when the partition loses its leader, and kept until it has a
    /// new one. Earlier versions stored it when the ISR became empty, and could overwrite it with
    /// −1.
    pub keeps_last_known_leader: bool,
    /// A replica that a reassignment removes can stay in the ELR (the defect `removed-replica-elected`).
    pub removed_replicas_stay_eligible: bool,
    /// An election tries the last known leader even if it is no longer a replica (the defect `removed-last-leader`).
    pub tries_removed_last_leader: bool,
    /// A change of `min.insync.replicas` empties the ELRs that it concerns.
    pub min_isr_change_clears_elr: bool,
    /// A change of `min.insync.replicas` empties an ELR even if the ISR is smaller than the new value
    /// (the defect `cleared-elr`).
    pub clears_elr_below_min_isr: bool,
    /// With ELR, a change of `min.insync.replicas` raises the partition epochs. Brokers apply a higher value before
    /// the partition changes that arrive with it. This is the proposed fix for `stale-min-isr`.
    pub min_isr_change_fences_leaders: bool,
    /// Whether a smaller ISR raises the leader epoch.
    pub shrink: ShrinkRule,
    /// When a reassignment is complete.
    pub reassignment: ReassignmentRule,
    /// A reassignment also waits until `min.insync.replicas` of the target replicas, or all of them,
    /// are in the ISR. This is the proposed fix for `reassigned-below-min-isr`.
    pub reassignment_awaits_min_isr: bool,
    /// A reassignment that adds or removes no replica keeps that list from the one that it replaces
    /// (the defect `stuck-reassignment`).
    pub keeps_replaced_lists: bool,
    /// Which brokers have a session, and how soon its end is noticed.
    pub sessions: SessionRule,
    /// `unclean.leader.election.enable` has an effect. Before 3.9 only a manual election was unclean.
    pub unclean_election_setting: bool,
    /// Fencing, unfencing and the start of a controlled shutdown count as a contact with the
    /// broker. They reset its metadata offset to unknown (3.7 on).
    pub registration_change_forgets_offset: bool,
    /// Version of the AlterPartition requests that brokers of this version send. From 3 on they
    /// carry broker epochs (KIP-903).
    pub alter_partition_version: u8,
    /// If several sessions expire together, each broker is fenced based on the state before any of
    /// them was fenced (KAFKA-13173).
    pub fences_by_old_state: bool,
    /// After a failover, a broker has no session until its next heartbeat (KAFKA-18138).
    pub failover_drops_sessions: bool,
    /// How a broker reports a new log directory; `None` before directories had ids (KIP-858, 3.7).
    pub assignment: Option<AssignmentRule>,
    /// The report of a directory empties the ELR (the defect `new-disk-clears-elr`).
    pub assignment_clears_elr: bool,
    /// An election for the offline partitions follows the report of a directory. This is the proposed fix for
    /// `new-disk-not-elected`.
    pub elects_after_assignment: bool,
}

impl KraftRules {
    /// Returns the rules of a release from 3.3 on, or `None` if it is unknown. They assume the
    /// latest patch release and a new cluster with that release's metadata version.
    pub const fn of(major: u8, minor: u8) -> Option<KraftRules> {
        Some(match (major, minor) {
            (3, 3 | 4) => V3_3,
            (3, 5) => V3_5,
            (3, 6) => V3_6,
            (3, 7) => V3_7,
            (3, 8) => V3_8,
            (3, 9) => V3_9,
            (4, 0) => V4_0,
            (4, 1 | 2) => V4_1,
            (4, 3 | 4) => V4_3,
            _ => return None,
        })
    }
}

const V3_3: KraftRules = KraftRules {
    eligible_leader_replicas: false,
    restart: RestartRule::KeepsMembership,
    elects_dead_last_known_leader: false,
    keeps_last_known_leader: false,
    removed_replicas_stay_eligible: false,
    tries_removed_last_leader: false,
    min_isr_change_clears_elr: false,
    clears_elr_below_min_isr: false,
    min_isr_change_fences_leaders: false,
    shrink: ShrinkRule::RaisesEpochIfWanted,
    reassignment: ReassignmentRule::Added,
    reassignment_awaits_min_isr: false,
    keeps_replaced_lists: true,
    sessions: SessionRule::Unfenced,
    unclean_election_setting: false,
    registration_change_forgets_offset: false,
    alter_partition_version: 2,
    fences_by_old_state: false,
    failover_drops_sessions: false,
    assignment: None,
    assignment_clears_elr: false,
    elects_after_assignment: false,
};

const V3_5: KraftRules = KraftRules {
    alter_partition_version: 3,
    ..V3_3
};

const V3_6: KraftRules = KraftRules {
    shrink: ShrinkRule::KeepsEpoch,
    ..V3_5
};

const V3_7: KraftRules = KraftRules {
    registration_change_forgets_offset: true,
    assignment: Some(AssignmentRule::EpochOfProcess),
    ..V3_6
};

const V3_8: KraftRules = KraftRules {
    reassignment: ReassignmentRule::AllThatStay,
    ..V3_7
};

const V3_9: KraftRules = KraftRules {
    unclean_election_setting: true,
    elects_dead_last_known_leader: true,
    removed_replicas_stay_eligible: true,
    tries_removed_last_leader: true,
    assignment: Some(AssignmentRule::EpochInMetadata),
    assignment_clears_elr: true,
    ..V3_8
};

const V4_0: KraftRules = KraftRules {
    restart: RestartRule::ByPreviousEpoch,
    min_isr_change_clears_elr: true,
    clears_elr_below_min_isr: true,
    sessions: SessionRule::Heartbeat,
    ..V3_9
};

/// From 4.1.1 on. In 4.1.0 the last known leader was still stored as in 4.0.
const V4_1: KraftRules = KraftRules {
    eligible_leader_replicas: true,
    elects_dead_last_known_leader: false,
    keeps_last_known_leader: true,
    ..V4_0
};

const V4_3: KraftRules = KraftRules {
    reassignment: ReassignmentRule::AddedUnlessFewer,
    assignment_clears_elr: false,
    ..V4_1
};
