//! The table of Kafka versions. Each entry holds its changes to the one before it.
//!
//! [`OLDEST`] sets every field of a [`Profile`]. Each row of [`Profile::VERSIONS`] then has a name, release notes for
//! users, and assignments to the fields that changed. Within a row, `profile` has the values so far. So
//! `defects = profile.defects.without(&[Kafka1211])` means that this version fixed KAFKA-1211.
//!
//! A *series* is the releases that differ only in their last number, such as 3.9.0 to 3.9.2.

use super::Defect::*;
use super::{
    Defects, FetchSizeRule, FollowerTruncation, HighWatermarkOnFetch, KafkaVersion, Profile, table,
};
use crate::controller::{ControllerRules, kraft, zookeeper};
use crate::membership::{IsrProfile, NewLeaderReset};
use crate::quota::{LagWithoutRecords, ThrottleRules};
use crate::raft::RaftRules;
use crate::settings::ReplicationSettings;
use crate::share::ShareRules;
use crate::time::{SimDuration, millis};
use crate::timestamp::TimestampRules;

/// The last known release of each series, from the versions of `kafka-clients` in Maven Central.
pub(super) const LAST_RELEASES: [KafkaVersion; 32] = parse_all([
    "0.8.2.2", "0.9.0.1", "0.10.0.1", "0.10.1.1", "0.10.2.2", "0.11.0.3", "1.0.2", "1.1.1",
    "2.0.1", "2.1.1", "2.2.2", "2.3.1", "2.4.1", "2.5.1", "2.6.3", "2.7.2", "2.8.2", "3.0.2",
    "3.1.2", "3.2.3", "3.3.2", "3.4.1", "3.5.2", "3.6.2", "3.7.2", "3.8.1", "3.9.2", "4.0.2",
    "4.1.2", "4.2.2", "4.3.2", "4.4.0",
]);

/// Parses the versions of a constant.
const fn parse_all<const N: usize>(texts: [&str; N]) -> [KafkaVersion; N] {
    let mut versions = [KafkaVersion::new(0, 0); N];
    let mut index = 0;
    while index < N {
        versions[index] = KafkaVersion::parse(texts[index]).expect("a version");
        index += 1;
    }
    versions
}

/// Returns the rules of the KRaft controller of a version.
const fn kraft(major: u8, minor: u8) -> ControllerRules {
    match kraft::KraftRules::of(major, minor) {
        Some(rules) => ControllerRules::Kraft(rules),
        None => panic!("a version with KRaft"),
    }
}

/// Returns the rules of the ZooKeeper controller of a version.
const fn zookeeper(major: u8, minor: u8) -> ControllerRules {
    ControllerRules::ZooKeeper(zookeeper::ZooKeeperRules::of(major, minor))
}

/// Returns the throttle rules of a version before 3.8.
const fn throttle(lag_without_records: LagWithoutRecords) -> Option<ThrottleRules> {
    Some(ThrottleRules {
        expires_by_last_record: false,
        lag_without_records,
    })
}

/// The first entry of [`Profile::VERSIONS`].
const OLDEST: Profile = Profile {
    name: "kafka-0.8.2",
    version: KafkaVersion::parse("0.8.2"),
    changes: "The oldest version that isrlab knows. A follower that is more than replica.lag.max.messages \
              behind leaves the ISR.",
    isr_profile: IsrProfile::MaxMessages,
    custom: None,
    share: None,
    controller: zookeeper(0, 8),
    new_leader_reset: NewLeaderReset::FetchTimeNow,
    high_watermark_on_fetch: HighWatermarkOnFetch::Always,
    responds_on_new_high_watermark: false,
    follower_truncation: FollowerTruncation::ToHighWatermark,
    fetch_size_rule: FetchSizeRule::PartitionLimit,
    has_fetch_sessions: false,
    counts_added_replicas: true,
    has_setup_timeout: false,
    keeps_five_batches: false,
    throttle: None,
    has_time_index: false,
    sends_log_start: false,
    timestamp_rules: None,
    high_watermark_frozen_below_min_isr: false,
    min_isr_capped_by_replicas: false,
    retention_keeps_uncommitted: false,
    opens_ports_when_unfenced: false,
    retries_at_heartbeat_interval: false,
    raft: RaftRules::of(3, 3),
    sends_leader_hints: false,
    defects: Defects::NONE.with(&[
        Kafka1211, Kafka2143, Kafka2729, Kafka3410, Kafka6361, Kafka7128, Kafka7164, Kafka7395,
        Kafka7415, Kafka8733,
    ]),
    defaults: ReplicationSettings::OLDEST,
};

impl Profile {
    /// All Kafka versions, oldest first. Versions that changed no rule are listed too.
    pub const VERSIONS: [Profile; 33] = {
        let mut profile = OLDEST;
        table! {
            each_row_changes: profile,
            // A constant cannot call `clone`. This copy works because only `custom` is not `Copy`.
            then_stores: Profile { custom: None, ..profile };
            "kafka-0.9.0", "The number of messages no longer matters: a follower leaves the ISR when it has not \
                            reached the log end for replica.lag.time.max.ms.", {
                controller = zookeeper(0, 9);
                isr_profile = IsrProfile::Pre4485;
                new_leader_reset = NewLeaderReset::KeepTimes;
                defects = profile.defects.with(&[Kafka4485, StaleFetchOffset]).without(&[Kafka2143]);
            }
            "kafka-0.10.0", "No change to replication.", {
                controller = zookeeper(0, 10);
                timestamp_rules = Some(TimestampRules::V0_10);
            }
            "kafka-0.10.1", "A record larger than replica.fetch.max.bytes no longer blocks a follower, and \
                             partitions take turns in a fetch (KIP-74). A reassignment can name a dead broker \
                             (KAFKA-4214). Replication can be throttled (KIP-73).", {
                has_time_index = true;
                throttle = throttle(LagWithoutRecords::Updated);
                controller = ControllerRules::ZooKeeper(zookeeper::ZooKeeperRules {
                    assigns_dead_brokers: true,
                    ..zookeeper::ZooKeeperRules::of(0, 10)
                });
                fetch_size_rule = FetchSizeRule::FirstRecordAlways;
                defaults.replica_fetch_response_max_bytes = 10 * 1024 * 1024;
            }
            "kafka-0.10.2", "A follower is caught up when it reaches the log end that the leader had at the fetch \
                             before, so constant load no longer removes healthy followers (KAFKA-4485). The high \
                             watermark also waits for caught-up replicas outside the ISR.", {
                isr_profile = IsrProfile::Post4485;
                new_leader_reset = NewLeaderReset::IsrNow;
                defects = profile.defects.with(&[ProduceStall, UnassignedIsrMember]).without(&[Kafka4485]);
            }
            "kafka-0.11.0", "A follower truncates to the end of its latest leader epoch instead of its high \
                             watermark (KIP-101), and receives whole batches. Unclean leader election is off by \
                             default.", {
                follower_truncation = FollowerTruncation::EpochEnd;
                defects = profile.defects.without(&[Kafka1211]).with(&[ExpiredFirstAttempt]);
                fetch_size_rule = FetchSizeRule::WholeBatches;
                timestamp_rules = Some(TimestampRules::V0_11);
                retention_keeps_uncommitted = true;
                sends_log_start = true;
                defaults.unclean_leader_election = false;
            }
            "kafka-1.0", "A leader recognises retries of an idempotent producer's last five batches (KAFKA-5494).", {
                keeps_five_batches = true;
            }
            "kafka-1.1", "A ZooKeeper controller that was replaced during a pause does nothing more when it wakes \
                          (KAFKA-2729). Fetches carry only the partitions that have changed (KIP-227).", {
                has_fetch_sessions = true;
                // Measured with 1,000 partitions on Kafka 4.4.0.
                defaults.fetch_partition_time = SimDuration::from_micros(6);
                defaults.controller_partition_time = SimDuration::from_micros(300);
                controller = zookeeper(1, 1);
                defects = profile.defects.without(&[Kafka2729]);
            }
            "kafka-2.0", "Truncation also finds the right offset after several quick elections (KIP-279). This \
                          is 2.0.0.", {
                follower_truncation = FollowerTruncation::SharedEpochEnd;
                defects = profile.defects.without(&[Kafka6361]);
            }
            "kafka-2.0.1", "A follower joins the ISR only after it has reached the start of the current leader \
                            epoch (KAFKA-7128).", {
                isr_profile = IsrProfile::EpochStart;
                defects = profile.defects.without(&[Kafka3410, Kafka7128, Kafka7164, Kafka7415]);
            }
            "kafka-2.1", "A follower at the log end stays in the ISR even if it has not fetched for a while. \
                          Fetches carry the leader epoch (KIP-320).", {
                isr_profile = IsrProfile::EqualLeo;
                follower_truncation = FollowerTruncation::SharedEpochEndFenced;
                defects = profile.defects.without(&[Kafka7395]);
            }
            "kafka-2.2", "A ZooKeeper controller notices that a broker has restarted, even if it missed the end of the \
                          old session (KIP-380).", {
                controller = zookeeper(2, 2);
            }
            "kafka-2.3", "A new ZooKeeper controller removes dead brokers from the ISRs. Before, the leaders did it \
                          after replica.lag.time.max.ms.", {
                controller = zookeeper(2, 3);
            }
            "kafka-2.4", "The leader updates the high watermark only when a fetch changed something, and responds \
                          immediately when the follower does not know the high watermark yet.", {
                high_watermark_on_fetch = HighWatermarkOnFetch::WhenChanged;
                responds_on_new_high_watermark = true;
                controller = zookeeper(2, 4);
                timestamp_rules = Some(TimestampRules::V2_4);
                defects = profile.defects.with(&[Kafka9672, Kafka14424]);
            }
            "kafka-2.5", "replica.lag.time.max.ms rises from 10 s to 30 s, the ZooKeeper session from 6 s to 18 s \
                          (KIP-537). An idempotent producer continues after a sequence error (KIP-360). Adding a \
                          replica no longer makes a partition under-replicated (KIP-352).", {
                counts_added_replicas = false;
                defects = profile.defects.with(&[Kafka14359, RenumberedDuplicates]);
                defaults.replica_lag_time_max = millis(30_000);
                defaults.zookeeper_session_timeout = millis(18_000);
                defaults.message_max_bytes = 1_048_588;
                timestamp_rules = Some(TimestampRules::V2_5);
                throttle = throttle(LagWithoutRecords::Kept);
            }
            "kafka-2.6", "A follower that does not know the high watermark waits for data again. Leadership returns to \
                          the preferred replica only after the controller was notified that it is in the ISR.", {
                controller = zookeeper(2, 6);
                responds_on_new_high_watermark = false;
            }
            "kafka-2.7", "A follower learns from the fetch response where to truncate, and no longer asks first. The \
                          controller approves ISR changes (KIP-497).", {
                has_setup_timeout = true;
                controller = zookeeper(2, 7);
                follower_truncation = FollowerTruncation::InFetch;
                defects = profile.defects.with(&[Kafka13091, Kafka14704]);
            }
            "kafka-2.8", "No change to replication. Clients get topic ids (KIP-516).", {
                defects = profile.defects.with(&[RebootstrapDuplicates]);
            }
            "kafka-3.0", "A reassignment no longer keeps a leader from removing slow followers (KAFKA-9672).", {
                defects = profile.defects.without(&[Kafka9672]);
            }
            "kafka-3.1", "The high watermark advances as soon as the controller has approved a smaller ISR \
                          (KAFKA-13091). A controlled shutdown that fails ends after 10 s instead of 15 s.", {
                controller = zookeeper(3, 1);
                defects = profile.defects.without(&[Kafka13091]);
            }
            "kafka-3.2", "No change to replication.", {
                controller = zookeeper(3, 2);
            }
            "kafka-3.3", "The first production release of KRaft: a controller fences brokers that are silent for \
                          9 s, elects leaders and approves each ISR change. Fenced brokers cannot join the ISR \
                          (KIP-841).", {
                controller = kraft(3, 3);
                new_leader_reset = NewLeaderReset::IsrNowOthersNever;
                defects = profile.defects
                    .with(&[Kafka14139, Kafka15021, ForgottenProposal, LateProposal, StuckReassignment])
                    .without(&[Kafka14424, UnassignedIsrMember]);
            }
            "kafka-3.4", "A follower truncates before it takes over the high watermark (KAFKA-14704, since \
                          3.4.1).", {
                controller = kraft(3, 4);
                raft = RaftRules::of(3, 4);
                defects = profile.defects.without(&[Kafka14704]);
            }
            "kafka-3.5", "ISR changes carry broker epochs, so a broker that lost its disk cannot slip into the ISR \
                          (KIP-903). A starting broker leads and follows before it has registered, but opens its \
                          ports only after it is unfenced.", {
                controller = kraft(3, 5);
                throttle = throttle(LagWithoutRecords::UpdatedIfUnknown);
                opens_ports_when_unfenced = true;
                defects = profile.defects.with(&[Kafka15221, Kafka15510, UnregisteredLeader]).without(&[Kafka14139]);
            }
            "kafka-3.6", "The high watermark no longer waits for a follower outside the ISR that is fenced or \
                          shutting down (KAFKA-15021).", {
                controller = kraft(3, 6);
                timestamp_rules = Some(TimestampRules::V3_6);
                defects = profile.defects.with(&[Kafka16452]).without(&[Kafka15021]);
            }
            "kafka-3.7", "The high watermark stops while the ISR is below min.insync.replicas (KAFKA-15583), which \
                          counts at most the number of replicas. Brokers name the new leader when they refuse a \
                          request (KIP-951). KRaft elects a broker with a new disk only after it has reported its log \
                          directory (KIP-858).", {
                controller = kraft(3, 7);
                raft = RaftRules::of(3, 7);
                high_watermark_frozen_below_min_isr = true;
                min_isr_capped_by_replicas = true;
                sends_leader_hints = true;
                defects = profile.defects.with(&[Kafka19996, NewDiskNotElected]).without(&[Kafka15221, Kafka15510]);
            }
            "kafka-3.8", "A reassignment ends only when all replicas that stay are in the ISR. With tiered storage a \
                          broker can lead after it has lost its checkpoint (KAFKA-16452).", {
                controller = kraft(3, 8);
                throttle = Some(ThrottleRules {
                    expires_by_last_record: true,
                    lag_without_records: LagWithoutRecords::UpdatedIfUnknown,
                });
                defects = profile.defects.without(&[Kafka16452]);
            }
            "kafka-3.9", "unclean.leader.election.enable has an effect in KRaft, too. A broker can report a new disk \
                          before it has registered. It repeats a failed heartbeat or registration after the heartbeat \
                          interval (since 3.9.2). The last version with ZooKeeper.", {
                controller = kraft(3, 9);
                raft = RaftRules::of(3, 9);
                retries_at_heartbeat_interval = true;
                defects = profile.defects.with(&[Kafka19522, RemovedReplicaElected, RemovedLastLeader, MinIsrOfPartition0, NewDiskClearsElr]);
            }
            "kafka-4.0", "KRaft only. A broker cannot register again before its old session has ended, even after a \
                          controlled shutdown. Voters ask for pre-votes (KIP-996). \
                          Eligible leader replicas (KIP-966) exist, but are off by default. \
                          Share groups (KIP-932) are in early access.", {
                timestamp_rules = Some(TimestampRules::V4_0);
                controller = kraft(4, 0);
                raft = RaftRules::of(4, 0);
                share = Some(ShareRules::Kafka40);
                defects = profile.defects.with(&[Kafka19476, DeletedInFlight, StaleMinIsr, ClearedElr]);
            }
            "kafka-4.1", "New clusters use eligible leader replicas: a replica that left an ISR below \
                          min.insync.replicas can still be elected without losing data. Before 4.3, a new disk ends \
                          that protection. A share partition has 2,000 record locks instead of 200.", {
                controller = kraft(4, 1);
                raft = RaftRules::of(4, 1);
                share = Some(ShareRules::Kafka41);
                defects = profile.defects.without(&[Kafka19522]);
            }
            "kafka-4.2", "Share groups report a lag (KIP-1226), have acquire modes, and throttle redeliveries. A record \
                          can no longer stay acquired forever (KAFKA-19476).", {
                controller = kraft(4, 2);
                raft = RaftRules::of(4, 2);
                share = Some(ShareRules::Kafka42);
                defects = profile.defects.without(&[Kafka19476]);
            }
            "kafka-4.3", "A reassignment ends as soon as the added replicas are in the ISR, unless it removes more \
                          replicas than it adds. A new disk no longer empties the eligible leader replicas. A share \
                          group can have its own delivery limit and lock limit.", {
                controller = kraft(4, 3);
                share = Some(ShareRules::Kafka43);
                defects = profile.defects.with(&[ReassignedBelowMinIsr]).without(&[NewDiskClearsElr]);
            }
            "kafka-4.4", "No change to replication. A write can no longer lower the persisted start offset of a share \
                          group.", {
                controller = kraft(4, 4);
                share = Some(ShareRules::Kafka44);
            }
        }
    };

    /// The latest Kafka version. Scenarios, searches and models use it unless they name another version.
    pub const LATEST: &Profile = {
        const VERSIONS: &[Profile] = &Profile::VERSIONS;
        &VERSIONS[VERSIONS.len() - 1]
    };

    /// The ZooKeeper variants of the versions that support both modes.
    pub const ZOOKEEPER_VERSIONS: [Profile; 7] = [
        with_zookeeper("kafka-3.3-zk", 3),
        with_zookeeper("kafka-3.4-zk", 4),
        with_zookeeper("kafka-3.5-zk", 5),
        with_zookeeper("kafka-3.6-zk", 6),
        with_zookeeper("kafka-3.7-zk", 7),
        with_zookeeper("kafka-3.8-zk", 8),
        with_zookeeper("kafka-3.9-zk", 9),
    ];
}

/// Returns the ZooKeeper variant of Kafka 3.`minor`.
const fn with_zookeeper(name: &'static str, minor: u8) -> Profile {
    const VERSIONS: &[Profile] = &Profile::VERSIONS;
    /// Kafka 3.3 is the first entry with KRaft. Each later minor version has one entry.
    const FIRST_KRAFT_MINOR: usize = 3;

    let mut first_kraft_index = 0;
    while VERSIONS[first_kraft_index].controller.has_zookeeper() {
        first_kraft_index += 1;
    }
    let with_kraft = &VERSIONS[first_kraft_index + minor as usize - FIRST_KRAFT_MINOR];

    Profile {
        name,
        changes: "With ZooKeeper instead of KRaft.",
        custom: None,
        controller: zookeeper(3, minor),
        opens_ports_when_unfenced: false,
        retries_at_heartbeat_interval: false,
        defects: with_kraft
            .defects
            .with(&[Kafka14424, UnassignedIsrMember])
            .without(&[
                ForgottenProposal,
                UnregisteredLeader,
                StuckReassignment,
                RemovedReplicaElected,
                RemovedLastLeader,
                NewDiskNotElected,
                NewDiskClearsElr,
            ]),
        ..*with_kraft
    }
}
