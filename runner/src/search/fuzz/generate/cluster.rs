//! Draws brokers, topics, settings, links and clients.
//!
//! The clusters are small and have little load, because protocol bugs need few replicas and few
//! records. Most have short timeouts, so that more happens in each virtual second.
//!
//! The lists of values are the distributions: `pick(&[2, 3, 3])` gives 3 twice as often as 2, and `maybe(8, ..)` sets
//! a key in one of 8 clusters. The order of the draws decides which cluster a seed gets.

use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::timestamp::{Compression, TimestampKey, TimestampType};
use isrlab_protocol::{Acks, Profile};
use isrlab_scenarios::file::*;
use isrlab_scenarios::{client_profile, client_reads, has_effect};
use isrlab_sim::engine::{Distribution, SimDuration};

use super::FuzzRandom;

/// The time between two samples of a lag. The default would take most of the time of a run.
const LAG_SAMPLE_MS: u64 = 2_000;
/// The highest replication factor, even if `min.insync.replicas` is higher.
const REPLICATION_FACTOR_MAX: usize = 8;
/// The first topic of every random cluster. All producers write to it.
const MAIN_TOPIC: &str = "a";
/// The topic to which a mirror copies the main topic.
const MIRROR_TOPIC: &str = "b";
const SETUP_TIMEOUT: &str = "socket.connection.setup.timeout.ms";
const ACQUIRE_MODE: &str = "share.acquire.mode";
const LOCK_DURATION: &str = "group.share.record.lock.duration.ms";
/// The shortest lock that a broker accepts by default (`group.share.min.record.lock.duration.ms`).
const SHORT_LOCK_MS: u64 = 15_000;
/// The one limit for timestamps in the past and in the future, up to Kafka 3.5. Up to 3.9 it is the default of both.
const TIMESTAMP_DIFFERENCE: &str = "log.message.timestamp.difference.max.ms";
/// The brokers' defaults for a topic's `retention.ms`.
const RETENTION_TIMES: [&str; 3] = [
    "log.retention.ms",
    "log.retention.minutes",
    "log.retention.hours",
];

/// The facts about a cluster that its producers must fit.
#[derive(Clone, Copy)]
struct ProducerLimits {
    /// `fuzz.safe` is set, so producers use `acks=all`.
    is_safe: bool,
    has_short_timeouts: bool,
    /// Fetches wait for `replica.fetch.min.bytes`, which delays commits.
    has_slow_commits: bool,
}

/// Replaces the brokers, topics, clients and links of `file`, but keeps the settings that it has.
///
/// `is_safe` is `fuzz.safe`: with it, neither unclean elections nor weak `acks` are drawn.
pub(crate) fn draw(
    file: &mut ScenarioFile,
    profile: &Profile,
    is_safe: bool,
    random: &mut FuzzRandom,
) {
    let has_short_timeouts = !random.one_in(4);
    let settings = file.settings.get_or_insert_default();
    draw_settings(settings, profile, is_safe, random);
    if has_short_timeouts {
        shorten_timeouts(settings, profile, random);
    }
    let limits = ProducerLimits {
        is_safe,
        has_short_timeouts,
        has_slow_commits: settings.has("replica.fetch.min.bytes"),
    };
    let has_fetch_limit =
        settings.has("replica.fetch.max.bytes") || settings.has("replica.fetch.response.max.bytes");

    // The first partition is on the first brokers. Any others are placed at random.
    let min_isr = settings.get::<usize>("min.insync.replicas").unwrap_or(1);
    let replicas_min = min_isr.min(REPLICATION_FACTOR_MAX);
    let replicas = random
        .pick(&[2, 3, 3, 3, 4])
        .clamp(replicas_min, REPLICATION_FACTOR_MAX);
    let spare_brokers: usize = random.pick(&[0, 0, 1, 1, 2]);
    let ids: Vec<i32> = (1..=(replicas + spare_brokers) as i32).collect();
    let mut assignments = vec![ids[..replicas].to_vec()];
    for _ in 0..random.pick(&[0, 0, 1, 1, 2]) {
        assignments.push(random.subset(&ids, replicas));
    }
    if min_isr == 1 && random.one_in(12) {
        assignments.push(random.subset(&ids, 1));
    }

    file.broker_count = Some(ids.len() as i32);
    file.brokers = random
        .one_in(6)
        .then(|| busy_broker(random))
        .into_iter()
        .collect();
    file.topics = vec![Topic {
        start: random.maybe(8, &[TopicStart::Elected]),
        ..topic(MAIN_TOPIC, assignments)
    }];

    file.links.clear();
    for name in ["follower", "producer", "controller"] {
        if random.one_in(3) {
            file.links.insert(name.to_owned(), link(random));
        }
    }

    file.producers = (0..random.pick(&[1, 1, 1, 2]))
        .map(|index| producer(index, limits, random))
        .collect();
    // Small fetches could not keep up with large records.
    if !has_fetch_limit && !file.producers[0].settings.has("batch.size") {
        file.producers[0].record_bytes = random.maybe(8, &[Bytes(2_000)]);
    }

    file.consumers = random
        .one_in(4)
        .then(|| Consumer {
            name: "c".into(),
            topic: Some(MAIN_TOPIC.into()),
            client_version: client_version(random),
            ..Consumer::default()
        })
        .into_iter()
        .collect();
    file.mirrors.clear();
    file.share_groups.clear();
}

/// Like [`draw`], but gives one partition, one producer with `acks=all`, and the shortest timeouts.
/// The partition has three replicas, or `min.insync.replicas` if that is more.
///
/// Irregular delays then cause timeouts, all faults meet in one partition, and a run is cheap.
pub(crate) fn draw_small(
    file: &mut ScenarioFile,
    profile: &Profile,
    is_safe: bool,
    random: &mut FuzzRandom,
) {
    let settings = file.settings.get_or_insert_default();
    set(
        settings,
        "min.insync.replicas",
        random.pick(&[None, Some(2), Some(2), Some(2)]),
    );
    draw_unclean_elections(settings, profile, is_safe, random);

    // With these timeouts, a late message can shrink the ISR or end a session.
    set(
        settings,
        "replica.lag.time.max.ms",
        random.pick(&["1s", "1s", "2s"]),
    );
    set(settings, "request.timeout.ms", "3s");
    if profile.has_setup_timeout {
        set(settings, SETUP_TIMEOUT, "3s");
    }
    shorten_sessions(settings, profile);
    set(
        settings,
        "leader.imbalance.check.interval.seconds",
        random.maybe(2, &[5]),
    );

    let min_isr = settings.get::<usize>("min.insync.replicas").unwrap_or(1);
    let replicas = min_isr.clamp(3, REPLICATION_FACTOR_MAX) as i32;
    file.broker_count = Some(replicas + random.pick(&[0, 0, 0, 1]));
    file.brokers.clear();
    file.topics = vec![topic(MAIN_TOPIC, vec![(1..=replicas).collect()])];
    file.links.clear();
    file.partition_packets.get_or_insert(Packets::Held);

    file.producers = vec![Producer {
        name: "p0".into(),
        topic: Some(MAIN_TOPIC.into()),
        rate: Some(Rate::Events(2.0)),
        settings: Settings::default()
            .with("acks", Acks::All)
            .with("request.timeout.ms", "2s")
            .with(SETUP_TIMEOUT, "2s"),
        ..Producer::default()
    }];
    file.consumers.clear();
    file.mirrors.clear();
    file.share_groups.clear();
}

/// Removes the drawn settings that the brokers or clients ignore. A replay of the saved scenario would report them as
/// unused. `own` is the user's scenario, whose settings stay.
pub(crate) fn drop_ignored_settings(
    file: &mut ScenarioFile,
    own: &ScenarioFile,
    profile: &Profile,
) {
    let is_own = |key: &str| {
        own.settings
            .as_ref()
            .is_some_and(|settings| settings.has(key))
    };
    if let Some(settings) = &mut file.settings {
        settings.retain(|key| is_own(key) || has_effect(key, profile));
    }

    for producer in &mut file.producers {
        let client = client_profile(producer.client_version, profile);
        producer
            .settings
            .retain(|key| client_reads(key, client.producer.rules));
    }
}

/// Lets the values of the user's scenario, `own`, take precedence over those that were drawn for `file`.
///
/// This comes after all draws, so that a user's value shifts none of them.
pub(crate) fn keep_own_values(file: &mut ScenarioFile, own: &ScenarioFile) {
    for (name, own_link) in &own.links {
        let drawn = file.links.shift_remove(name).unwrap_or_default();
        let link = Link {
            latency: own_link.latency.or(drawn.latency),
            bandwidth: own_link.bandwidth.or(drawn.bandwidth),
            ..own_link.clone()
        };
        file.links.insert(name.clone(), link);
    }

    // A drawn value of one mirror, broker, topic or group would hide the user's default.
    let has_client_latency = own.links.get("producer").is_some_and(|link| {
        let latencies = [link.latency, link.request_latency, link.response_latency];
        latencies.iter().any(Option::is_some)
    });
    for mirror in &mut file.mirrors {
        mirror.target_latency.take_if(|_| has_client_latency);
    }

    let Some(settings) = &own.settings else {
        return;
    };
    let has_any = |names: &[&str]| names.iter().any(|name| settings.has(name));
    for broker in &mut file.brokers {
        broker
            .num_io_threads
            .take_if(|_| settings.has("num.io.threads"));
    }
    for topic in &mut file.topics {
        topic.retention_ms.take_if(|_| has_any(&RETENTION_TIMES));
        topic
            .retention_bytes
            .take_if(|_| settings.has("log.retention.bytes"));
        topic
            .segment_ms
            .take_if(|_| has_any(&["log.roll.ms", "log.roll.hours"]));
        topic
            .segment_bytes
            .take_if(|_| settings.has("log.segment.bytes"));
        topic
            .max_message_bytes
            .take_if(|_| settings.has("message.max.bytes"));
    }

    // The limits of the lock's duration count too, because the drawn value may be outside them.
    let has_lock = settings
        .names()
        .any(|name| name.ends_with("record.lock.duration.ms"));
    for group in &mut file.share_groups {
        if settings.has(ACQUIRE_MODE) {
            group.settings.set(ACQUIRE_MODE, None::<&str>);
        }
        if has_lock {
            group.settings.set(LOCK_DURATION, None::<u64>);
        }
    }
}

/// Gives a few clusters stored records, and half of those a retention limit.
pub(crate) fn draw_storage(file: &mut ScenarioFile, random: &mut FuzzRandom) {
    if !random.one_in(16) {
        return;
    }

    let topic = &mut file.topics[0];
    // Few small records, so that the smallest fetches still copy them in time.
    topic.size = Some(Bytes(100));
    topic.record_bytes = Some(Bytes(1));

    if random.one_in(2) {
        topic.retention_ms = Some(Millis(20_000));
        topic.segment_bytes = Some(Bytes(500));
        topic.retention_bytes = random.maybe(2, &[Bytes(2_000)]);
        topic.segment_ms = random.maybe(2, &[Millis(2_000)]);
        let offset_seconds = random.maybe(2, &[-60, 60]);
        file.producers[0].clock_offset = offset_seconds.map(|seconds| SignedDuration {
            nanos: seconds * 1_000_000_000,
        });
        let settings = file.settings.get_or_insert_default();
        set(settings, "log.retention.check.interval.ms", "3s");
    } else if random.one_in(2) {
        topic.max_message_bytes = Some(Bytes(1_000));
        // An older producer would repeat a large batch thousands of times.
        for producer in &mut file.producers {
            producer.client_version = ClientVersion::parse(ClientProfile::NEWEST.name);
        }
    }

    for consumer in &mut file.consumers {
        consumer.start = random.maybe(2, &[Duration::from_millis(5_000)]);
    }
}

/// Lets the first producer of a few clusters give up a record after 10 s. Few faults outlast the default of 2 minutes.
pub(crate) fn draw_delivery_timeout(
    file: &mut ScenarioFile,
    profile: &Profile,
    random: &mut FuzzRandom,
) {
    let producer = &mut file.producers[0];
    let client = client_profile(producer.client_version, profile);

    // The delivery timeout must cover one request, so it needs a short `request.timeout.ms`.
    let is_possible =
        client.producer.rules.delivery_timeout && producer.settings.has("request.timeout.ms");
    if is_possible && random.one_in(8) {
        producer.settings.set("delivery.timeout.ms", "10s");
    }
}

/// Gives a few clusters a partition that gets new records during almost every round trip of a fetch.
///
/// A slow link achieves that with little load. It needs several producers, because a broker handles one request of
/// each connection at a time, and `acks=all` makes that request wait for the followers.
pub(crate) fn draw_busy_partition(file: &mut ScenarioFile, random: &mut FuzzRandom) {
    let has_small_fetches = file
        .settings
        .as_ref()
        .is_some_and(|settings| settings.has("replica.fetch.max.bytes"));
    if has_small_fetches || !random.one_in(16) {
        return;
    }

    let latency = Distribution::Constant(SimDuration::from_millis(50));
    file.links.entry("follower".to_owned()).or_default().latency = Some(Delay(latency));

    add_busy_producers(file, Bytes(10));
}

/// Adds four producers that each send five records per second to the first partition.
fn add_busy_producers(file: &mut ScenarioFile, record_bytes: Bytes) {
    // The longest timeout decides the length of a run.
    let timeout = file.producers[0]
        .settings
        .get::<Duration>("request.timeout.ms");
    file.producers.extend((0..4).map(|index| {
        Producer {
            name: format!("busy{index}"),
            topic: Some(MAIN_TOPIC.into()),
            partition: Some(Partitioner::Fixed(0)),
            record_bytes: Some(record_bytes),
            arrivals: Some(poisson(5.0)),
            settings: Settings::default()
                .with("acks", Acks::All)
                .with("request.timeout.ms", timeout)
                .with(SETUP_TIMEOUT, timeout),
            ..Producer::default()
        }
    }));
}

/// Gives a few clusters followers that copy only one batch in each fetch. Returns whether it did.
///
/// They keep up with the load on a fast link. During a `link-delay` they keep fetching, but are slower than the load.
pub(crate) fn draw_slow_followers(file: &mut ScenarioFile, random: &mut FuzzRandom) -> bool {
    let settings = file.settings.get_or_insert_default();
    let has_fetch_limit =
        settings.has("replica.fetch.max.bytes") || settings.has("replica.fetch.min.bytes");
    let is_busy = file
        .producers
        .iter()
        .any(|producer| producer.record_bytes.is_some());
    if has_fetch_limit || is_busy || !random.one_in(16) {
        return false;
    }

    settings.set("replica.fetch.max.bytes", 200);
    file.links.shift_remove("follower");
    file.brokers.clear();
    add_busy_producers(file, Bytes(100));
    true
}

/// Gives a few clusters replication throttles, if the version has them. The rates are near that of the load.
pub(crate) fn draw_throttles(settings: &mut Settings, profile: &Profile, random: &mut FuzzRandom) {
    if profile.throttle.is_none() || !random.one_in(24) {
        return;
    }

    let leader_rate = random.magnitude(500, 32_000);
    set(settings, "leader.replication.throttled.rate", leader_rate);
    let follower_rate = random.maybe(2, &[2_000, 20_000]);
    set(
        settings,
        "follower.replication.throttled.rate",
        follower_rate,
    );
}

/// Gives some clusters threads that are slow, or that take no time.
pub(crate) fn draw_races(settings: &mut Settings, profile: &Profile, random: &mut FuzzRandom) {
    let controller_key = profile
        .controller
        .has_zookeeper()
        .then_some("controller.partition.time");
    for key in ["metadata.time", "wake.time"]
        .into_iter()
        .chain(controller_key)
    {
        set(settings, key, random.maybe(8, &["0s", "100ms"]));
    }
}

fn poisson(per_second: f64) -> Arrivals {
    Arrivals {
        kind: Some(ArrivalKind::Poisson),
        rate: Some(Rate::Events(per_second)),
        ..Arrivals::default()
    }
}

fn topic(name: &str, replicas: Vec<Vec<i32>>) -> Topic {
    Topic {
        name: name.into(),
        replicas,
        ..Topic::default()
    }
}

/// Draws the brokers' settings for durability, fetches and elections.
fn draw_settings(
    settings: &mut Settings,
    profile: &Profile,
    is_safe: bool,
    random: &mut FuzzRandom,
) {
    set(
        settings,
        "min.insync.replicas",
        random.pick(&[None, Some(2), Some(2)]),
    );
    draw_unclean_elections(settings, profile, is_safe, random);

    set(settings, "num.replica.fetchers", random.maybe(8, &[2]));
    set(
        settings,
        "replica.fetch.max.bytes",
        random.maybe(4, &[1_000, 20_000]),
    );
    set(
        settings,
        "replica.fetch.response.max.bytes",
        random.maybe(12, &[5_000]),
    );

    // A fetch that can never reach its minimum always waits, and so cannot keep up.
    let max_bytes = settings.get::<Bytes<0>>("replica.fetch.max.bytes");
    let min_bytes = random.maybe(8, &[300, 3_000]);
    set(
        settings,
        "replica.fetch.min.bytes",
        min_bytes.filter(|&min| max_bytes.is_none_or(|max| min <= max.0)),
    );
    set(
        settings,
        "replica.fetch.wait.max.ms",
        random.maybe(16, &["250ms"]),
    );

    set(
        settings,
        "leader.imbalance.check.interval.seconds",
        random.maybe(6, &[5, 20]),
    );
    // Share groups and eligible leader replicas both came with Kafka 4.0. A given level decides about the latter.
    if profile.share.is_some() && !settings.has("metadata.version") {
        set(
            settings,
            "eligible.leader.replicas.version",
            random.maybe(4, &[0, 1]),
        );
    }
}

/// Enables unclean elections in some clusters, and disables them in the others.
fn draw_unclean_elections(
    settings: &mut Settings,
    profile: &Profile,
    is_safe: bool,
    random: &mut FuzzRandom,
) {
    let is_unclean = !is_safe && random.one_in(3);
    let is_default = is_unclean == profile.defaults.unclean_leader_election;
    set(
        settings,
        "unclean.leader.election.enable",
        (!is_default).then_some(is_unclean),
    );
}

/// Lowers the timeouts after which brokers and the controller notice a fault.
fn shorten_timeouts(settings: &mut Settings, profile: &Profile, random: &mut FuzzRandom) {
    let lag = random.pick(&["1s", "2s", "5s", "10s"]);
    set(settings, "replica.lag.time.max.ms", lag);
    let request = random.pick(&["3s", "5s", "10s"]);
    set(settings, "request.timeout.ms", request);
    if profile.has_setup_timeout {
        set(settings, SETUP_TIMEOUT, request);
    }

    if profile.controller.has_zookeeper() || random.one_in(2) {
        shorten_sessions(settings, profile);
    }
}

/// Lowers the timeout after which the controller gives up on a broker.
fn shorten_sessions(settings: &mut Settings, profile: &Profile) {
    if profile.controller.has_zookeeper() {
        set(settings, "zookeeper.session.timeout.ms", "6s");
    } else {
        set(settings, "broker.session.timeout.ms", "4s");
        set(settings, "broker.heartbeat.interval.ms", "1s");
    }
}

/// Sets a key unless the file has it.
fn set(settings: &mut Settings, name: &str, value: impl serde::Serialize) {
    if !settings.has(name) {
        settings.set(name, value);
    }
}

/// Draws a distribution of delays with a typical value of 1 to 50 ms.
fn delay(random: &mut FuzzRandom) -> Delay {
    let typical = SimDuration::from_millis(random.pick(&[1, 2, 5, 20, 50]));
    Delay(random.pick(&[
        Distribution::Constant(typical),
        Distribution::Uniform {
            min: typical / 10,
            max: typical * 2,
        },
        Distribution::Exponential { mean: typical },
        Distribution::LogNormal {
            median: typical,
            sigma: 0.8,
        },
    ]))
}

fn link(random: &mut FuzzRandom) -> Link {
    Link {
        latency: Some(delay(random)),
        // The largest fetch must arrive within the shortest request timeout.
        bandwidth: random.maybe(6, &[Bandwidth(2_000_000)]),
        ..Link::default()
    }
}

/// Returns a broker with few I/O threads, which take time for each request.
fn busy_broker(random: &mut FuzzRandom) -> Broker {
    Broker {
        id: 1,
        num_io_threads: Some(2),
        service_time: Some(delay(random)),
        ..Broker::default()
    }
}

fn client_version(random: &mut FuzzRandom) -> Option<ClientVersion> {
    let client = random.maybe(8, &ClientProfile::VERSIONS)?;
    ClientVersion::parse(client.name)
}

/// Draws a producer with a low rate. `index` gives it its name.
fn producer(index: usize, limits: ProducerLimits, random: &mut FuzzRandom) -> Producer {
    let ProducerLimits {
        is_safe,
        has_short_timeouts,
        has_slow_commits,
    } = limits;
    let acks = if is_safe {
        Acks::All
    } else {
        random.pick(&[Acks::None, Acks::Leader, Acks::All])
    };

    let per_second = random.pick(&[1.0, 1.0, 2.0, 2.0, 5.0, 10.0]);
    let rate = Some(Rate::Events(per_second));
    let arrivals = match random.between(0, 3) {
        0 => Some(poisson(per_second)),
        1 => Some(Arrivals {
            kind: Some(ArrivalKind::OnOff),
            rate,
            on: Some(Duration::from_millis(random.pick(&[1_000, 5_000]))),
            off: Some(Duration::from_millis(random.pick(&[2_000, 10_000]))),
            ..Arrivals::default()
        }),
        _ => None,
    };

    let mut producer = Producer {
        name: format!("p{index}"),
        topic: Some(MAIN_TOPIC.into()),
        rate: if arrivals.is_none() { rate } else { None },
        arrivals,
        // At these rates a sticky producer would leave most partitions idle.
        partition: Some(Partitioner::RoundRobin),
        client_version: client_version(random),
        settings: Settings::default()
            .with("acks", acks)
            .with(
                "request.timeout.ms",
                has_short_timeouts.then(|| random.pick(&["2s", "5s"])),
            )
            .with(SETUP_TIMEOUT, has_short_timeouts.then_some("2s")),
        ..Producer::default()
    };

    // Each producer gets at most one unusual way to batch, retry or choose partitions.
    match random.between(0, 9) {
        0 => producer.settings.set("linger.ms", "300ms"),
        // Small batches cannot keep up if each waits for a delayed fetch.
        1..=3 if has_slow_commits => {}
        1 => {
            producer.records = Some(5);
            producer.settings.set("batch.size", 300);
        }
        2 => producer.records_per_request = Some(3),
        3 => {
            producer.settings.set("buffer.memory", 1_000);
            producer.settings.set("batch.size", 300);
            producer.settings.set("max.block.ms", "3s");
        }
        4 => producer
            .settings
            .set("max.in.flight.requests.per.connection", 1),
        5 => {
            producer.settings.set("enable.idempotence", false);
            producer.settings.set("retries", 2);
        }
        6 if acks == Acks::All => {
            producer.settings.set("enable.idempotence", true);
            producer.settings.set("retries", 1_000_000);
        }
        7 => producer.partition = Some(Partitioner::Sticky),
        _ => {}
    }
    producer
}

/// Adds a mirror from the first topic to a new one, which has the same replicas in reverse order.
pub(crate) fn add_mirror(file: &mut ScenarioFile, random: &mut FuzzRandom) {
    let mut replicas = file.topics[0].replicas.clone();
    replicas.iter_mut().for_each(|ids| ids.reverse());
    file.topics.push(topic(MIRROR_TOPIC, replicas));
    file.sample_every
        .get_or_insert(Duration::from_millis(LAG_SAMPLE_MS));

    // With several requests on their way to a distant target, a later batch can overtake a retry.
    let may_reorder = random.one_in(2);
    file.mirrors.push(Mirror {
        name: "m".into(),
        source: vec![MAIN_TOPIC.into()],
        target: vec![MIRROR_TOPIC.into()],
        poll_interval: Some(Duration::from_millis(random.pick(&[500, 1_500]))),
        lag_refresh_interval: Some(Duration::from_millis(1_000)),
        offset_flush_interval_ms: random.maybe(2, &[Millis(3_000)]),
        gap_every: random.maybe(4, &[3]),
        tasks_max: random.maybe(2, &[2, 3]),
        settings: Settings::default().with(
            "producer.override.max.in.flight.requests.per.connection",
            may_reorder.then_some(5),
        ),
        target_latency: may_reorder.then_some(Duration::from_millis(450)),
        ..Mirror::default()
    });
}

/// Adds a share group that reads the first topic.
pub(crate) fn add_share_group(file: &mut ScenarioFile, profile: &Profile, random: &mut FuzzRandom) {
    file.sample_every
        .get_or_insert(Duration::from_millis(LAG_SAMPLE_MS));

    let has_modes = profile
        .share
        .is_some_and(|rules| rules.has_setting(ACQUIRE_MODE));
    // The mode is drawn even if the version has none, so later draws do not depend on that.
    let mode = random.maybe(2, &["record_limit"]).filter(|_| has_modes);

    // The low offsets mostly rewind the group. The others can skip records, or pass the log's end.
    let resets = (1..=random.pick(&[0, 0, 1, 3])).map(|number| {
        let at = Duration::from_millis(number * 7_000 + random.magnitude(1, 4_000));
        (at, random.pick(&[0, 1, 3, 10, 30]))
    });
    let (alter_at, alter_to) = resets.unzip();

    let release_every = random.pick(&[None, Some(2), Some(3)]);
    let mut group = ShareGroup {
        settings: Settings::default().with(ACQUIRE_MODE, mode),
        name: "s".into(),
        topic: Some(MAIN_TOPIC.into()),
        members: random.maybe(2, &[2, 4]),
        fetch_interval: random.maybe(2, &[500, 2_000]).map(Duration::from_millis),
        process_time: random
            .maybe(2, &[Duration::from_millis(700)])
            .into_iter()
            .collect(),
        write_latency: random.maybe(2, &[Duration::from_millis(300)]),
        release_every,
        // The default delivery limit is 5.
        release_times: release_every.and(random.maybe(3, &[2, 5])),
        reject_every: random.maybe(4, &[5]),
        forget_every: random.maybe(8, &[20]),
        // A write or a reset can then fall between the two reads of a lag.
        describe_gap: random.maybe(3, &[Duration::from_millis(600)]),
        alter_at,
        alter_to,
        ..ShareGroup::default()
    };

    // The first member outlasts its lock, and acknowledges records while another member holds them.
    if random.one_in(3) {
        let members = *group.members.get_or_insert(2);
        group.settings = group.settings.with(LOCK_DURATION, SHORT_LOCK_MS);
        group.process_time = vec![Duration::from_millis(3_000); members as usize];
        group.process_time[0] = Duration::from_millis(SHORT_LOCK_MS + 2_000);
    }
    file.share_groups.push(group);
}

/// Sets timestamp limits, and adds a producer whose batches can have records on both sides of one.
pub(crate) fn add_timestamps(file: &mut ScenarioFile, profile: &Profile, random: &mut FuzzRandom) {
    let Some(rules) = profile.timestamp_rules else {
        return;
    };

    let settings = file.settings.get_or_insert_default();
    // Separate limits would hide the user's limit for both directions.
    let has_own_limit = rules.has(TimestampKey::Difference) && settings.has(TIMESTAMP_DIFFERENCE);
    let mut draw_limit = |key| {
        let limit_ms = random.pick(&[5_000, 20_000]);
        set(settings, key, <Duration>::from_millis(limit_ms));
        limit_ms as i64
    };
    let (before_ms, after_ms) = if rules.has(TimestampKey::Before) && !has_own_limit {
        let before_ms = draw_limit("log.message.timestamp.before.max.ms");
        (before_ms, draw_limit("log.message.timestamp.after.max.ms"))
    } else {
        let both_ms = draw_limit(TIMESTAMP_DIFFERENCE);
        (both_ms, both_ms)
    };
    set(
        settings,
        "log.message.timestamp.type",
        random.maybe(6, &[TimestampType::LogAppendTime]),
    );

    // The producer's clock is close to the limit in the past or in the future.
    let limit_ms = random.pick(&[-before_ms, -before_ms, after_ms]);
    let offset_ms = limit_ms + random.pick(&[500, 1_500, 1_500]);
    file.producers.push(Producer {
        name: "skewed".into(),
        topic: Some(MAIN_TOPIC.into()),
        partition: Some(Partitioner::Fixed(0)),
        arrivals: Some(poisson(1.0)),
        record_spacing: Some(Duration::from_millis(400)),
        clock_offset: Some(SignedDuration {
            nanos: offset_ms * 1_000_000,
        }),
        settings: Settings::default()
            .with("acks", Acks::All)
            .with("linger.ms", "1s")
            .with("compression.type", random.maybe(3, &[Compression::Gzip])),
        ..Producer::default()
    });
}
