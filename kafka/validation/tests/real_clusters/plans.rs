//! The harness refuses the features and the builds that it cannot run, and names them.

use std::collections::BTreeMap;

use isrlab_scenarios::Scenario;
use isrlab_validation::compare::Prediction;
use isrlab_validation::{Build, RealRunPlan, write};

/// Each line has a scenario, a release and overrides, and after `=>` a part of the error.
const REFUSED: &str = r#"slow-link 4.4.0 link.far.bandwidth=1MiB => link.far.bandwidth
slow-link 4.4.0 consumer.consumer.rate=5/s => consumer.consumer.rate
slow-link 4.4.0 settings.replica.socket.receive.buffer.bytes=1MiB => whose proxy hides it
slow-link 4.4.0 consumer.consumer.start=1s => consumer.consumer: a late start
slow-link 0.10.1.1 link.controller.latency=5ms => link.controller with ZooKeeper
healthy 2.8.2 settings.leader.replication.throttled.rate=1MB/s => throttle with ZooKeeper
healthy 4.4.0 settings.compression.type=gzip => compression.type
reassignment-limited 4.4.0 topic.cold.compression.type=gzip => compression.type
healthy 4.4.0 settings.log.retention.hours=1 => retention.ms
healthy 4.4.0 settings.log.segment.bytes=2MB => segment limit
healthy 4.4.0 supervisor.restart.after=5s => [supervisor]
healthy 4.4.0 broker.1.startup.time=20s => broker.1.startup.time
quorum-lost 4.4.0 controller.voters=[1] => three or more brokers
quorum-lost 4.4.0 link.controller.latency=5ms => controller.voters with link.controller
dropped-packets 4.4.0 controller.voters=[1,2,3] link.follower.latency=5ms => a partition that needs proxies
reassignment-limited 4.4.0 controller.voters=[1,2,3] => with an admin action
leader-killed 4.4.0 defects=KAFKA-15021 => `defects`
leader-killed 4.4.0 fixed=stale-fetch-offset => `fixed`
healthy 4.4.0 producer.producer.client.version="2.1" => producer.client.version
share-lag 4.4.0 share-group.workers.forget.every=3 => workers.forget.every
share-locks 4.4.0 settings.share.record.lock.duration.ms=20s => share.record.lock.duration.ms
share-12-partitions 4.4.0 share-group.workers.receive.buffer.bytes=1MiB => whose proxy hides it
share-12-partitions 4.4.0 share-group.workers.reject.every=3 => with several partitions
mirror-restarts 4.3.2 mirror.copy.poll.interval=1s => mirror.copy.poll.interval
mirror-12-partitions 4.4.0 mirror.copy.consumer.receive.buffer.bytes=1MiB => whose proxy hides it
mirror-12-partitions 4.4.0 mirror.copy.consumer.auto.offset.reset=latest => auto.offset.reset
mirror-12-partitions 4.4.0 mirror.copy.source.partition=1 => the whole first topic
timestamps 4.4.0 producer.producer.timestamp.unit=s => producer.timestamp.unit
timestamps 4.4.0 producer.producer.record.spacing=1ms => producer.record.spacing
reassignment-limited 4.4.0 machine.disk.throughput=1MB/s => broker.1.disk.throughput
reassignment-limited 4.4.0 machine.page.cache=1MB => broker.1.page.cache
reassignment-limited 4.4.0 producer.producer.network.bandwidth=1MB/s => network.bandwidth
reassignment-limited 4.4.0 topic.cold.size=2GB => above 1 GB
reassignment-limited 4.4.0 topic.cold.retention.bytes=1GB => topic.cold.retention.bytes
reassignment-limited 4.4.0 fault.move.concurrency=2 => fault.move.concurrency
reassignment-limited 4.4.0 racks=["a","b"] link.rack.latency=5ms => a link between racks
reassignment-limited 4.4.0 link.follower.latency=5ms => a card together with a latency"#;

#[track_caller]
fn assert_refused<T>(result: isrlab_validation::Result<T>, wanted: &str) {
    let problem = result.err().expect(wanted).to_string();
    assert!(problem.contains(wanted), "{problem}");
}

#[test]
fn unsupported_features_are_named() {
    // Many lines share a scenario, which is loaded once.
    let mut scenarios = BTreeMap::new();
    for line in REFUSED.lines() {
        let (words, wanted) = line.split_once(" => ").unwrap();
        let words: Vec<_> = words.split(' ').collect();
        let load = || crate::harness_scenario(words[0]);
        let scenario = scenarios.entry(words[0]).or_insert_with(load);
        let version = words[1].parse().unwrap();
        RealRunPlan::new(scenario, &version).unwrap();
        let overrides: Vec<_> = words
            .iter()
            .filter_map(|word| word.split_once('='))
            .collect();
        let changed = scenario.with_overrides(&overrides).unwrap();
        assert_refused(RealRunPlan::new(&changed, &version), wanted);
    }
}

#[test]
fn unsupported_faults_are_named() {
    for (keys, wanted) in [
        ("kind = 'crash', brokers = [1, 2]", "a list of brokers"),
        ("kind = 'rolling-restart'", "\"rolling-restart\" cannot"),
        (
            "kind = 'power-loss', broker = 1",
            "use crash or disk-loss\naccepted are pause, ",
        ),
    ] {
        let text = format!(
            "title = 'T'\nduration = '9s'\nbrokers = 3\ntopic = [{{ name = 't', replicas = [1, 2] }}]\n\
             producer = [{{ name = 'p', rate = '5/s' }}]\nfault = [{{ name = 'f', at = '1s', {keys} }}]"
        );
        let scenario = Scenario::parse(&text, "s.toml").unwrap();
        assert_refused(
            RealRunPlan::new(&scenario, &"4.4.0".parse().unwrap()),
            wanted,
        );
    }
}

#[test]
fn a_build_is_a_release_or_a_folder_with_one_version() {
    let find = |kafka, profile: &str| Build::find(kafka, &[], profile.parse().ok());
    for name in ["", "4.4", "0.10.1", "4.4.x", "../4.4.0", "4.4.0-SNAPSHOT"] {
        assert_refused(find(name, ""), "expected a release");
    }
    assert_refused(find("0.9.0.1", ""), "from 0.10");
    assert_refused(find("4.4.0", "kafka-2.8"), "cannot run");
    assert_refused(find("2.8.2", "pre-4485"), "cannot run");
    let folder = tempfile::tempdir().unwrap();
    let add = |name| write(&folder.path().join("libs").join(name), "").unwrap();
    add("kafka_2.13-9.1.0-SNAPSHOT.jar");
    add("kafka_2.13-9.1.0-SNAPSHOT-test.jar");
    let path = folder.path().to_str().unwrap();
    assert_refused(find(path, ""), "--profile");
    assert_eq!(
        find(path, "kafka-4.4").unwrap().version.name,
        "9.1.0-SNAPSHOT"
    );
    add("kafka_2.13-9.0.0.jar");
    assert_refused(find(path, "kafka-4.4"), "keep one");
}

#[test]
fn a_patch_that_java_would_ignore_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let find = |name| Build::find("4.4.0", &[folder.path().join(name)], None);
    assert_refused(find(""), "no classes");
    assert_refused(find("main"), "--classpath");
    write(&folder.path().join("main/kafka/A.class"), "\0\x07kafka/A").unwrap();
    find("main").unwrap();
    assert_refused(find(""), "does not define");
    assert_refused(find("main/kafka"), "does not define");
}

/// The harness writes to every partition before its run. So KAFKA-14359, which needs a first record, cannot occur.
#[test]
#[ignore = "slow: .ci/run"]
fn a_prediction_begins_with_warm_producers() {
    let text = "title = 'T'\nduration = '140s'\nbrokers = 3\nsettings.min.insync.replicas = 2\n\
                topic = [{ name = 't', partitions = 48, replication.factor = 3 }]\n\
                producer = [{ name = 'p', rate = '5/s', partition = 'round-robin', metadata.max.age.ms = '20s' }]\n\
                fault = [{ name = 'gc', kind = 'pause', broker = 1, at = '5s', for = '60s' }]";
    let scenario = Scenario::parse(text, "s.toml").unwrap();
    let profile = "kafka-4.4".parse().unwrap();
    let prediction = Prediction::new(&scenario, &profile, &Default::default(), 2, &false.into());

    // Kafka 4.4.0 needed 30.4 s.
    for seed in prediction.unwrap().unwrap().seeds() {
        let wait_ms = seed["produce_wait_ms_max"].as_f64().unwrap();
        assert!((29_000.0..32_000.0).contains(&wait_ms), "{wait_ms}");
    }
}
