//! Unfinished waits and unused settings never pass for success. The inputs are in `cli/tests/gate`.

use std::path::{Path, PathBuf};

use isrlab_scenarios::Status::{Held, NotTested, Violated};
use isrlab_scenarios::{Axis, ExpectationObserver, RuleFile, Scenario, Verdict};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../cli/tests/gate")
        .join(file)
}

/// Loads a scenario with more tables.
fn load(name: &str, tables: &str) -> Scenario {
    let text = std::fs::read_to_string(path(&format!("{name}.toml"))).unwrap();
    Scenario::parse(&(text + tables), name).unwrap()
}

fn set(scenario: &Scenario, pairs: &str) -> Scenario {
    let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
    scenario.with_overrides(&Vec::from_iter(pairs)).unwrap()
}

fn run(scenario: &Scenario) -> (RunSummary, Vec<Verdict>) {
    let profile = &scenario.profiles()[0];
    let mut cluster = Simulation::new(&scenario.cluster_spec(profile).unwrap(), 1).unwrap();
    let mut observer = ExpectationObserver::new(scenario, profile);
    let options = RunOptions { sample_every: None };
    let (_, summary) = cluster.run(&options, &mut observer, &mut |_| true).unwrap();
    let verdicts = scenario.evaluate(profile, &observer, &summary);
    (summary, verdicts)
}

fn with_file(scenario: &Scenario, file: &str) -> Scenario {
    scenario.with_properties(&[path(file)]).unwrap()
}

fn min_isr(scenario: &Scenario) -> Option<usize> {
    scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap()
        .effective_min_isrs()
        .next()
}

#[test]
fn a_limit_applies_to_the_whole_wait() {
    for (name, overrides, expected) in [
        ("gate", "", Held),
        ("gate", "duration=15s", Held),
        ("gate", "duration=10500ms", Held),
        ("never-writable", "", Violated),
        ("never-writable", "duration=5s", Violated),
        ("p99-of-survivors", "fault.dies.at=119500ms", Held),
        ("p99-of-survivors", "min.insync.replicas=3", Violated),
        (
            "p99-of-survivors",
            "min.insync.replicas=3 fault.dies.kind=shutdown producer.app.retries=0",
            Violated,
        ),
        ("late-shrink", "", Held),
        ("late-shrink", "duration=19s", NotTested),
    ] {
        let verdict = run(&set(&load(name, ""), overrides)).1.remove(0);
        assert_eq!(verdict.status, expected, "{name} {overrides}: {verdict:?}");
    }
}

#[test]
fn a_partition_that_is_never_writable_is_never_healthy() {
    let (summary, _) = run(&set(
        &load("gate", ""),
        "min.insync.replicas=4 compare=kafka-3.3",
    ));
    assert!(summary.history.outages.observed.longest().as_secs() >= 120);
    assert_eq!(summary.history.open_outages, [0, 1, 2]);
    assert_eq!(summary.history.recovery_time, None);
    assert_eq!(summary.history.violations, []);
}

#[test]
fn a_partition_with_a_dead_leader_is_not_writable() {
    for (within, expected) in [("2s", Some(12)), ("10s", None)] {
        let table =
            format!("[[invariant]]\nname = 'w'\ncondition = 'writable'\nwithin = '{within}'");
        let (summary, _) = run(&load("no-expectation", &table));
        assert_eq!(
            summary.invariants[0]
                .violation
                .as_ref()
                .map(|it| it.at.as_secs()),
            expected
        );
    }
}

#[test]
fn a_replica_that_leaves_at_the_end_has_not_stayed_out() {
    for (duration, expected) in [("duration=19s", (0, 3)), ("duration=25s", (3, 0))] {
        let (summary, _) = run(&set(&load("gate", ""), duration));
        assert_eq!(
            (summary.replicas_stayed_out, summary.replicas_left_at_end),
            expected
        );
    }
}

#[test]
fn a_setting_beats_the_library_also_in_a_repeated_run() {
    let scenario = with_file(
        &Scenario::from_library("broker-killed").unwrap(),
        "min-isr-3.properties",
    );
    assert_eq!(scenario.unused_settings(&[]), []);
    let again = Scenario::from_layers(scenario.layers(), vec![], &[]).unwrap();
    assert_eq!(min_isr(&again), Some(3));
}

#[test]
fn topics_of_strimzi_and_names_of_librdkafka_are_read() {
    let strimzi = with_file(&load("gate", ""), "strimzi.yaml");
    for (scenario, expected) in [(&strimzi, 3), (&set(&strimzi, "min.insync.replicas=1"), 1)] {
        assert_eq!(min_isr(scenario), Some(expected));
        assert_eq!(scenario.unused_settings(&[]), []);
    }
    let producer = with_file(&load("gate", ""), "librdkafka.properties")
        .file()
        .properties_of("producer", "app");
    assert!(
        producer.contains("acks=1\ndelivery.timeout.ms=5000"),
        "{producer}"
    );
}

#[test]
fn unused_settings_have_a_place_and_a_reason() {
    let own = load(
        "late-shrink",
        "[[topic]]\nname = 'own'\nreplicas = [1, 2]\nmin.insync.replicas = 2",
    );
    let axis: Axis = "min.insync.replicas=2,3".parse().unwrap();
    assert_eq!(own.unused_settings(&[axis]).len(), 1);
    for (scenario, place, reason) in [
        (
            with_file(&own, "typo.properties"),
            "typo.properties:1",
            "misspelt",
        ),
        (
            with_file(&own, "min-isr-3.properties"),
            "3.properties:1",
            "topic.own",
        ),
        (
            with_file(&load("flap", ""), "strimzi.yaml"),
            "strimzi.yaml:17",
            "no topic",
        ),
        (
            set(&own, "zookeeper.session.timeout.ms=6s"),
            "",
            "no effect",
        ),
    ] {
        let unused = set(&scenario, "seed=2").unused_settings(&[]).remove(0);
        assert!(
            unused.place.ends_with(place) && unused.reason.contains(reason),
            "{unused:?}"
        );
    }
}

#[test]
fn a_default_link_beats_the_named_links_of_the_library() {
    for (name, pair) in [
        ("kafka-4485-stall", "latency=7ms"),
        ("kafka-7164", "latency=7ms"),
        ("kafka-7164", "response.latency=7ms"),
    ] {
        let default = set(
            &Scenario::from_library(name).unwrap(),
            &format!("link.follower.{pair}"),
        );
        let both = set(&default, &format!("link.far.{pair}"));
        let profile = &default.profiles()[0];
        assert_eq!(default.cluster_spec(profile), both.cluster_spec(profile));
        assert_eq!(default.unused_settings(&[]), []);
    }
}

#[test]
fn a_default_that_a_link_or_broker_of_the_user_hides_is_unused() {
    let own = load(
        "gate",
        "[link.far]\nclient.broker = 2\nlatency = '9ms'\n[[broker]]\nid = 2\nnetwork.inbound = '1GB'",
    );
    for (pairs, count) in [
        ("link.follower.latency=1ms", 1),
        ("link.follower.request.latency=1ms", 1),
        ("link.follower.latency=1ms link.far.latency=2ms", 0),
        ("link.producer.latency=1ms", 0),
        ("machine.network.bandwidth=2GB", 1),
        ("machine.network.outbound=2GB", 0),
    ] {
        assert_eq!(
            set(&own, pairs).unused_settings(&[]).len(),
            count,
            "{pairs}"
        );
    }
}

#[test]
fn a_default_latency_applies_to_a_mirror_or_is_unused() {
    let library = Scenario::from_library("mirror-backlog").unwrap();
    let own = Scenario::parse(&format!("# Mine.\n{}", library.source_text()), "own").unwrap();
    for (scenario, pair, keeps_latency, unused) in [
        (&library, "latency=7ms", false, 0),
        (&library, "request.latency=7ms", true, 1),
        (&own, "latency=7ms", true, 1),
        (&own, "bandwidth=1GB", true, 0),
    ] {
        let scenario = set(scenario, &format!("link.producer.{pair}"));
        let latency = scenario.file().mirrors[0].target_latency;
        assert_eq!(latency.is_some(), keeps_latency, "{pair}");
        assert_eq!(scenario.unused_settings(&[]).len(), unused, "{pair}");
    }
}

#[test]
fn a_setting_about_replication_applies_or_is_unused() {
    let folder = tempfile::tempdir().unwrap();
    let read = |text: &str| {
        let file = folder.path().join("file");
        std::fs::write(&file, text).unwrap();
        load("gate", "").with_properties(&[file]).unwrap()
    };
    let chart = "provisioning:\n  topics: [{name: payments, config: {min.insync.replicas: 3}}]";
    let strimzi = "kind: Kafka\nspec:\n  kafka: {version: 2.8.0, config: {num.io.threads: 2}}";
    for (text, expected) in [
        (
            "num.io.threads=2\nzookeeper.connect=z:1",
            "zookeeper.connect",
        ),
        ("num.io.threads=2\nprocess.roles=broker", ""),
        (
            "request.timeout.ms=60000\ncompression.type=lz4",
            "request.timeout.ms",
        ),
        ("request.timeout.ms=60000\nnode.id=1", ""),
        ("producer.request.timeout.ms=60000", ""),
        ("min.insync.replicas=2", ""),
        (
            "k:\n  env_file: a\n  environment: [KAFKA_NUM_IO_THREADS=2]",
            "env_file",
        ),
        ("linger.ms=5\nspring.kafka.producer.acks=1", "acks"),
        ("linger.ms=5\nspring.application.name=a", ""),
        ("num.io.threads=2\nmin.isr=3", "min.insync.replicas"),
        (
            "linger.ms=5\nspring.kafka.producer.properties[acks]=1",
            "acks",
        ),
        (
            "num.io.threads=2\ncruise.control.metrics.reporter.acks=1",
            "",
        ),
        (
            "db: {image: postgres, env_file: a}\nk:\n  environment: [KAFKA_NUM_IO_THREADS=2]",
            "",
        ),
        (chart, ""),
        (strimzi, ""),
    ] {
        let unused = read(text).unused_settings(&[]);
        let names = String::from_iter(unused.into_iter().map(|it| it.name));
        assert_eq!(names, expected, "{text}");
    }
    for (other_line, used) in [("", 0), ("node.id=1", 1)] {
        let scenario = read(&format!("request.timeout.ms=60000\n{other_line}"));
        let notes = scenario.notes(&[]).concat();
        assert!(
            notes.contains(&format!("--properties: {used} of ")),
            "{notes}"
        );
    }
    for (key, name) in [
        ("properties.request.timeout.ms", "request.timeout.ms"),
        ("properties[request.timeout.ms]", "request.timeout.ms"),
        ("batch-size", "batch.size"),
    ] {
        let scenario = read(&format!("linger.ms=5\nspring.kafka.producer.{key}=1"));
        let unused = scenario.unused_settings(&[]).remove(0);
        assert_eq!(unused.name, name);
        assert!(unused.reason.contains("Kafka lacks"), "{unused:?}");
    }
    assert_eq!(min_isr(&read(chart)), Some(3));
    assert!(read(strimzi).notes(&[])[0].contains("--profile selects"));

    let axis: Axis = "min.insync.replicas=1,2".parse().unwrap();
    let notes = with_file(&load("gate", ""), "strimzi.yaml").notes(&[axis]);
    assert!(!notes.concat().contains("does not apply"), "{notes:?}");
}

#[test]
fn layers_apply_by_kind_and_not_in_the_order_of_the_calls() {
    let scenario = with_file(
        &set(&load("gate", ""), "min.insync.replicas=1"),
        "min-isr-3.properties",
    );
    let scenario = scenario
        .with_rule(&RuleFile::load("hybrid").unwrap())
        .unwrap();
    assert_eq!(min_isr(&scenario), Some(1));

    let scenario = set(&scenario, "rule.records=7");
    let stored = serde_json::to_string(scenario.layers()).unwrap();
    let layers: Vec<_> = serde_json::from_str(&stored).unwrap();
    let again = Scenario::from_layers(&layers, vec![], &["kafka-4.4+hybrid".into()]).unwrap();
    assert_eq!(again.file(), scenario.file());
    assert_eq!(again.selected()[0].name(), "kafka-4.4+hybrid");
    assert!(Scenario::from_layers(&[], vec![], &[]).is_err());
}
