//! Versions, numbers of brokers and overlays in the files of `--properties`.

use isrlab_scenarios::{LoadError, Scenario};

/// Applies files to a scenario with three brokers that names no profile.
fn read(texts: &[&str]) -> Result<Scenario, LoadError> {
    let folder = tempfile::tempdir().unwrap();
    let paths = Vec::from_iter(texts.iter().enumerate().map(|(index, text)| {
        let path = folder.path().join(index.to_string());
        std::fs::write(&path, text).unwrap();
        path
    }));
    let scenario = "title = 't'\nduration = '1s'\nbrokers = 3\ntopic = [{ name = 'a', replicas = [1] }]\nproducer = [{ name = 'p', rate = '1/s' }]";
    Scenario::parse(scenario, "s")?.with_properties(&paths)
}

/// Asserts the version of the profile, followed by the names of the unused settings.
#[track_caller]
fn assert_reads(texts: &[&str], expected: &str) {
    let scenario = read(texts).unwrap();
    let mut words = vec![scenario.selected()[0].name().replace("kafka-", "")];
    words.extend(
        scenario
            .unused_settings(&[])
            .into_iter()
            .map(|unused| unused.name),
    );
    assert_eq!(words.join(" "), expected, "{texts:?}");
}

fn service(name: &str, image: &str, variables: &str) -> String {
    format!("services:\n  {name}:\n    image: {image}\n    environment: [{variables}]")
}

const THREADS: &str = "KAFKA_NUM_IO_THREADS=2";

#[test]
fn the_tag_of_an_image_selects_the_profile() {
    for (image, expected) in [
        ("host:5000/apache/kafka-native:3.8.0@sha256:ab", "3.8"),
        ("bitnami/kafka:3.6.1-debian-11-r0", "3.6"),
        ("wurstmeister/kafka:2.13-2.8.1", "2.8"),
        ("ubuntu/kafka:3.1-22.04_beta", "3.1"),
        ("quay.io/strimzi/kafka:0.45.0-kafka-3.9.0", "3.9"),
        ("confluentinc/cp-kafka:3.3.1", "0.11.0"),
        ("confluentinc/cp-kafka:4.1.0", "1.1"),
        ("confluentinc/cp-kafka:5.5.12", "2.5"),
        ("confluentinc/cp-server:6.2.0", "2.8"),
        ("confluentinc/cp-kafka:7.7.0.arm64", "3.7"),
        ("confluentinc/confluent-local:8.0.0", "4.0"),
        ("apache/kafka", "4.4"),
        ("apache/kafka:${TAG}", "4.4 version"),
        ("apache/kafka:9.0.0", "4.4 version"),
        ("debezium/kafka:2.5", "4.4 version"),
        ("shop/own:1.0", "4.4 version"),
    ] {
        assert_reads(&[&service("b", image, THREADS)], expected);
    }
}

#[test]
fn each_format_has_a_version_and_a_size() {
    for (text, expected) in [
        ("KAFKA_VERSION=3.5.1", "3.5"),
        (
            "image:\n  tag: 3.5.1\nnumIoThreads: 2\nreplicaCount: 5",
            "3.5 brokers",
        ),
        (
            "image:\n  tag: 1.0.0\nreplicaCount: 5\nconfig: {acks: 1}",
            "4.4",
        ),
        ("cp-kafka:\n  imageTag: 6.1.0\n  brokers: 3", "2.7"),
        (
            "controller:\n  replicaCount: 1\nbroker: {replicaCount: 2}",
            "4.4",
        ),
        (
            "controller:\n  replicaCount: 3\nbroker: {replicaCount: 3}",
            "4.4 brokers",
        ),
        (
            "kind: Kafka\nspec:\n  zookeeper: {}\n  kafka: {version: 3.7.0, replicas: 4}",
            "3.7-zk brokers",
        ),
        (
            "kind: Kafka\nspec:\n  replicas: 3\n  image: {application: 'confluentinc/cp-server:7.6.0'}",
            "3.6",
        ),
        (
            "containers:\n- image: apache/kafka:3.8.0\n- image: a/kafka-ui:1.0",
            "3.8",
        ),
    ] {
        assert_reads(&[text], expected);
    }
}

#[test]
fn only_brokers_have_a_version() {
    let broker = service("b", "apache/kafka:3.9.0", THREADS);
    assert_reads(
        &[&format!(
            "{broker}\n  setup:\n    image: apache/kafka:3.7.0"
        )],
        "3.9",
    );
    assert_reads(
        &[&broker, &service("c", "apache/kafka:3.7.0", THREADS)],
        "3.7 version brokers",
    );
}

#[test]
fn a_later_file_replaces_the_same_path_only() {
    assert_reads(
        &[
            "image:\n  repository: a/cp-kafka\n  tag: 7.1.0",
            "image:\n  tag: 4.1.0",
        ],
        "1.1",
    );

    let block = "kafka:\n  extraConfig: min.insync.replicas=2";
    let replaced = read(&[block, "kafka:\n  extraConfig: num.io.threads=2"]).unwrap();
    let keys = Vec::from_iter(replaced.layers().iter().filter_map(|layer| layer.key()));
    assert_eq!(keys, ["num.io.threads"]);

    let first = service("b", "kafka", "KAFKA_NODE_ID=1, KAFKA_NUM_IO_THREADS=4");
    for (name, id, is_accepted) in [("b", 1, true), ("c", 1, false), ("b", 2, false)] {
        let second = service(name, "kafka", &format!("KAFKA_NODE_ID={id}, {THREADS}"));
        assert_eq!(read(&[&first, &second]).is_ok(), is_accepted, "{second}");
    }
}

#[test]
fn nodes_with_different_ids_do_not_merge() {
    let old = service(
        "b",
        "kafka:3.9.1",
        "KAFKA_CFG_NODE_ID=1, KAFKA_NUM_IO_THREADS=4",
    );
    assert_reads(
        &[&old, &service("b", "kafka:4.1.0", "KAFKA_NODE_ID=1")],
        "4.1",
    );
    assert_reads(
        &[&old, &service("b", "kafka:4.1.0", "KAFKA_NODE_ID=2")],
        "3.9 version brokers",
    );

    for (id, is_accepted) in [(1, true), (2, false)] {
        let other = service("b", "kafka", &format!("KAFKA_BROKER_ID={id}, {THREADS}"));
        assert_eq!(read(&[&old, &other]).is_ok(), is_accepted);
    }
}

#[test]
fn a_version_beside_settings_is_read() {
    for (text, expected) in [
        ("kafka_version: 3.9.1", "3.9"),
        ("version: 3.9.1", "3.9"),
        ("version: 1.0.0\nimageTag: 3.9.1", "3.9"),
        ("version: '3.9'\nservices: {}", "4.4"),
        ("image: {name: apache/kafka, version: 3.9.1}", "3.9"),
        (&service("b", "kafka", "KAFKA_VERSION=3.9.1"), "3.9"),
        (&service("b", "shop", "KAFKA_VERSION=3.9.1"), "4.4"),
    ] {
        assert_reads(
            &[&format!("{text}\nconfig:\n  num.io.threads: 2")],
            expected,
        );
    }
}

#[test]
fn another_feature_level_is_unused() {
    for (level, expected) in [("3.8-IV0", "3.9 version"), ("3.9", "3.9")] {
        assert_reads(
            &[&format!(
                "kafka.version=3.9.1\ninter.broker.protocol.version={level}"
            )],
            expected,
        );
        assert_reads(
            &[&format!(
                "kafka:\n  version: 3.9.1\n  metadataVersion: {level}"
            )],
            expected,
        );
    }
}

#[test]
fn variables_in_a_tag_are_replaced() {
    for image in ["apache/kafka:${KAFKA_VERSION}", "own:${KAFKA_VERSION}"] {
        assert_reads(
            &[&service("b", image, THREADS), "KAFKA_VERSION=4.1.0"],
            "4.1",
        );
    }

    let with_default = service("b", "apache/kafka:${V:-3.9.1}", THREADS);
    assert_reads(&[&with_default], "3.9");
    assert_reads(&["V=4.1.0", &with_default], "4.1");
}

#[test]
fn null_removes_an_earlier_setting() {
    let base = "kafka:\n  numIoThreads: 2\n  config: {min.insync.replicas: 2}";
    for (removal, kept) in [
        ("config: {min.insync.replicas: null}", "num.io.threads"),
        ("config: null", "num.io.threads"),
        ("numIoThreads: ~", "min.insync.replicas"),
    ] {
        let scenario = read(&[base, &format!("kafka:\n  {removal}")]).unwrap();
        let keys = Vec::from_iter(scenario.layers().iter().filter_map(|layer| layer.key()));
        assert_eq!(keys, [kept]);
    }
    assert!(read(&[base, "kafka:\n  config: {min.insync.replicas: ''}"]).is_err());
}
