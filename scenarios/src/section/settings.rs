//! The broker settings that replication depends on: what the scenario sets, over the profile's
//! defaults.

use isrlab_sim::cluster::spec::{ClusterSpec, ReplicationSettings};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::{IsrCriterion, Profile};

use crate::diagnostic::Problems;
use crate::fields::{Fields, Fill};
use crate::key::{DURATION, FLAG, INT_MAX, MILLIS_MAX, OFFSET, bytes, count, millis, table};

table! { SETTINGS for ReplicationSettings, "[settings]",
    "Broker settings by Kafka's own names, the same on all brokers. A setting that is absent has the default of the \
     compared version.";
    "replica.lag.time.max.ms": millis(1, MILLIS_MAX), ("10 s; 30 s from Kafka 2.5 on"),
        "A follower leaves the ISR if it has not been caught up for longer than this. At least \
         `replica.fetch.wait.max.ms`."
        => replica_lag_time_max;
    "replica.lag.max.messages": OFFSET, ("`4000`"),
        "A follower leaves the ISR if it is more than this many records behind. Only the ISR rule `max-messages` (Kafka \
         0.8.2 and earlier) uses it."
        => replica_lag_max_messages;
    "replica.fetch.wait.max.ms": millis(0, INT_MAX), ("500 ms"),
        "Longest time that the leader holds back a follower's fetch while there is too little to send. Kafka refuses \
         to start if it is more than `replica.lag.time.max.ms`."
        => replica_fetch_wait_max;
    "replica.fetch.min.bytes": bytes(0, INT_MAX), ("`1`"),
        "The leader holds back a fetch until it has this many bytes to send, or until `replica.fetch.wait.max.ms` has \
         passed. With 0 it responds immediately. Each partition adds at most `replica.fetch.max.bytes` to this."
        => replica_fetch_min_bytes;
    "replica.fetch.max.bytes": bytes(0, INT_MAX), ("1 MiB"),
        "Maximum size of one partition in a response. The first record (from Kafka 0.10.1 on) or the first batch (from \
         0.11 on) is sent even if it is larger. Before 0.10.1 a larger record stops replication permanently."
        => replica_fetch_max_bytes;
    "replica.fetch.response.max.bytes": bytes(0, INT_MAX), ("no limit; 10 MiB from Kafka 0.10.1 on"),
        "Maximum size of a response with all its partitions."
        => replica_fetch_response_max_bytes;
    "replica.fetch.backoff.ms": millis(1, INT_MAX), ("1 s"),
        "How long a fetcher waits after an error. It waits twice if its whole fetch failed."
        => replica_fetch_backoff;
    "request.timeout.ms": millis(1, INT_MAX), ("30 s"),
        "How long a fetcher waits for a response. Then it closes its connection, and asks for the same records again."
        => request_timeout;
    "num.replica.fetchers": count(1, 1024), ("`1`"),
        "Number of fetchers from one broker to another. Each partition belongs to one of them."
        => num_replica_fetchers;
    "min.insync.replicas": count(1, INT_MAX), ("`1`"),
        "The leader refuses produce requests with acks=all while the ISR is smaller than this."
        => min_insync_replicas;
    "replica.high.watermark.checkpoint.interval.ms": millis(1, MILLIS_MAX), ("5 s"),
        "How often a broker saves its high watermarks. After a crash it starts with the saved ones."
        => high_watermark_checkpoint_interval;
    "unclean.leader.election.enable": FLAG, ("`false`; `true` before Kafka 0.11"),
        "Whether a replica that may lack committed records can become leader if no other replica can."
        => unclean_leader_election;
    "eligible.leader.replicas.version": count(0, 1), ("`0`; `1` from Kafka 4.1 on, as in new clusters"),
        "1: replicas that left the ISR while it was below `min.insync.replicas` may still be elected (ELR, KIP-966). \
         This is the feature level that `kafka-features.sh` sets. Kafka 3.9 has a preview.";
    "auto.leader.rebalance.enable": FLAG, ("`true`"),
        "Whether the controller moves leadership back to the preferred replica, the first one of each partition.";
    "leader.imbalance.check.interval.seconds": count(1, INT_MAX), ("`300`"),
        "How often the controller looks for partitions that are not led by their preferred replica.";
    "broker.heartbeat.interval.ms": millis(1, MILLIS_MAX), ("2 s"),
        "How often a broker sends a heartbeat to the KRaft controller." => broker_heartbeat_interval;
    "broker.session.timeout.ms": millis(1, MILLIS_MAX), ("9 s"),
        "The controller fences a broker, and moves leadership of its partitions, if it gets no heartbeat for this long."
        => broker_session_timeout;
    "zookeeper.session.timeout.ms": millis(1, MILLIS_MAX), ("6 s; 18 s from Kafka 2.5 on"),
        "ZooKeeper ends the session of a broker that is silent for this long, rounded up to the next tick of 3 s. The \
         controller then moves its leaderships. Brokers send a ping every third of it."
        => zookeeper_session_timeout;
    "isr.check.period": DURATION, ("`replica.lag.time.max.ms`; half of it from KAFKA-4485 (Kafka 0.10.2) on"),
        "How often a broker looks for followers that are out of sync. Not a setting of Kafka."
        => isr_check_period;
}

/// Whether a key of a scenario changes anything under a profile. Keys of other tables always may.
pub(crate) fn has_effect(key: &str, profile: &Profile) -> bool {
    match key.strip_prefix("settings.").unwrap_or(key) {
        "replica.lag.max.messages" => profile.criterion == IsrCriterion::MaxMessages,
        "broker.heartbeat.interval.ms" | "broker.session.timeout.ms" => !profile.controller.has_zookeeper(),
        "zookeeper.session.timeout.ms" => profile.controller.has_zookeeper(),
        _ => true,
    }
}

/// Puts the settings of a scenario over the defaults of the profile of `spec`. Reports what Kafka
/// would refuse.
pub(crate) fn apply(spec: &mut ClusterSpec, settings: Option<&Fields>, problems: &mut Problems) {
    spec.replication = ReplicationSettings::of_profile(&spec.profile);
    if let Some(fields) = settings {
        let _ = spec.replication.fill(fields);
        if let Some(version) = fields.get::<Option<u32>>("eligible.leader.replicas.version").flatten() {
            match spec.profile.with_elr(version == 1) {
                Some(profile) => spec.profile = profile,
                None => {
                    let key = "eligible.leader.replicas.version";
                    let message = format!("is 1, but {} has no eligible leader replicas", spec.profile.name);
                    let accepted = "0, or kafka-3.9 and later";
                    problems.add(fields.span_of(key), format!("settings.{key}"), message).accepted(accepted);
                }
            }
        }
        let every = fields.get::<Option<u32>>("leader.imbalance.check.interval.seconds").flatten();
        let every = every.map(|seconds| SimDuration::from_secs(seconds.into()));
        let interval = &mut spec.replication.leader_imbalance_check_interval;
        *interval = match fields.get::<Option<bool>>("auto.leader.rebalance.enable").flatten() {
            Some(false) => None,
            Some(true) => every.or(*interval).or(Some(SimDuration::from_secs(300))),
            None => interval.and(every.or(*interval)),
        };
    }
    // The place of a setting, if the scenario has it.
    let place = |key: &'static str| {
        settings.filter(|fields| fields.has(key)).map(|fields| (fields.span_of(key), key))
    };
    let (wait, lag) = (spec.replication.replica_fetch_wait_max, spec.replication.replica_lag_time_max);
    let (wait_place, lag_place) = (place("replica.fetch.wait.max.ms"), place("replica.lag.time.max.ms"));
    // If both are set, the later one is to blame: a `--set` rather than the file.
    if let Some((span, key)) = wait_place.max(lag_place).filter(|_| wait > lag) {
        let under = match wait_place.and(lag_place) {
            Some(_) => String::new(),
            None => format!(" under {}", spec.profile.name),
        };
        let message = format!(
            "makes replica.fetch.wait.max.ms ({wait}) longer than replica.lag.time.max.ms ({lag}){under}"
        );
        problems
            .add(span, format!("settings.{key}"), message)
            .accepted("a wait of at most the lag time; Kafka refuses to start with more");
    }
}
