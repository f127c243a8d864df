//! A setting takes effect, or is reported as unused.

use std::path::PathBuf;

use isrlab_scenarios::{Axis, RuleFile, Scenario};
use isrlab_settings::import;

/// Returns the path of a file among the regression cases, whatever its subject.
fn path(file: &str) -> PathBuf {
    let subjects = std::fs::read_dir("../../scenarios/tests/cases").unwrap();
    let mut paths = subjects.map(|subject| subject.unwrap().path().join(file));
    paths.find(|path| path.exists()).expect(file)
}

/// Loads a regression case with more tables.
fn load(name: &str, tables: &str) -> Scenario {
    let text = std::fs::read_to_string(path(&format!("{name}.toml"))).unwrap();
    Scenario::parse(&(text + tables), name).unwrap()
}

fn set(scenario: &Scenario, pair: &str) -> Scenario {
    let pair = pair.split_once('=').unwrap();
    scenario.with_overrides(&[pair]).unwrap()
}

fn with_file(scenario: &Scenario, file: &str) -> Scenario {
    import(scenario, &[path(file)]).unwrap()
}

fn min_isr(scenario: &Scenario) -> Option<usize> {
    scenario
        .cluster_spec(&scenario.profiles()[0])
        .unwrap()
        .effective_min_isrs()
        .next()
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
fn names_of_librdkafka_are_read() {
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
        (set(&own, "min.insync.replicas=3"), "", "topic.own"),
        (
            set(&own, "zookeeper.session.timeout.ms=6s"),
            "",
            "no effect",
        ),
    ] {
        let unused = set(&scenario, "seed=2").unused_settings(&[]).remove(0);
        assert!(
            unused.place.ends_with(place) && unused.reason.to_string().contains(reason),
            "{unused:?}"
        );
    }
}

#[test]
fn a_setting_about_replication_applies_or_is_unused() {
    let folder = tempfile::tempdir().unwrap();
    let read = |text: &str| {
        let file = folder.path().join("file");
        std::fs::write(&file, text).unwrap();
        import(&load("gate", ""), &[file]).unwrap()
    };
    for (text, expected) in [
        (
            "num.io.threads=2\nzookeeper.connect=z:1",
            "zookeeper.connect",
        ),
        ("num.io.threads=2\nprocess.roles=broker", "controllers"),
        (
            "request.timeout.ms=60000\ncompression.type=lz4",
            "request.timeout.ms",
        ),
        ("request.timeout.ms=60000\nnode.id=1", ""),
        ("producer.request.timeout.ms=60000", ""),
        ("min.insync.replicas=2", ""),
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
    ] {
        let unused = read(text).unused_settings(&[]);
        let names: String = unused.into_iter().map(|setting| setting.name).collect();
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
        assert!(
            unused.reason == isrlab_scenarios::UnusedReason::OtherName,
            "{unused:?}"
        );
    }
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
