//! The versions, racks and settings of topics in the files of `--properties` must agree with the scenario.

use isrlab_scenarios::{Axis, Scenario};
use isrlab_settings::import;

/// Applies files to a scenario that begins with `head`.
fn read(head: &str, texts: &[impl AsRef<str>]) -> Scenario {
    let folder = tempfile::tempdir().unwrap();
    let paths: Vec<_> = texts
        .iter()
        .enumerate()
        .map(|(index, text)| {
            let path = folder.path().join(index.to_string());
            std::fs::write(&path, text.as_ref()).unwrap();
            path
        })
        .collect();

    let text = format!(
        "{head}\ntitle = 't'\nduration = '1s'\ntopic = [{{ name = 'a', replication.factor = 3, max.message.bytes = 2000 }}]\n\
        producer = [{{ name = 'p', rate = '1/s' }}]"
    );
    let scenario = Scenario::parse(&text, "s").unwrap();
    import(&scenario, &paths).unwrap()
}

fn unused(scenario: &Scenario) -> String {
    let names = scenario
        .unused_settings(&[])
        .into_iter()
        .map(|unused| unused.name);
    names.into_iter().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_version_must_be_the_simulated_one() {
    for (text, expected) in [
        ("KAFKA_VERSION=3.9.1", ""),
        ("export KAFKA_VERSION='3.8.0'", "version"),
        ("kafka.version=3.8.0", "version"),
        ("KAFKA_VERSION=7.9.0", "version"),
        ("KAFKA_VERSION=${TAG}", "version"),
        ("inter.broker.protocol.version=3.9-IV0", ""),
        ("inter.broker.protocol.version=3.8-IV0", "version"),
        (
            "KAFKA_VERSION=3.9.1\nKAFKA_ZOOKEEPER_CONNECT=z:1",
            "zookeeper.connect",
        ),
    ] {
        let scenario = read("brokers = 3\ncompare = 'kafka-3.9'", &[text]);
        assert_eq!(unused(&scenario), expected, "{text}");
    }
}

/// Returns a file for each broker, such as `1:a`. An empty id gives a file without one.
fn rack_files(brokers: &str) -> Vec<String> {
    let file = |(id, rack)| format!("node.id={id}\nbroker.rack={rack}");
    brokers
        .split(' ')
        .filter_map(|broker| broker.split_once(':'))
        .map(file)
        .collect()
}

#[test]
fn racks_are_compared_by_the_brokers_that_share_one() {
    let three_racks = "brokers = 6\nracks = ['a', 'b', 'c']";
    for (head, brokers, agrees) in [
        (three_racks, "1:x 2:y 3:z 4:x 5:y 6:z", true),
        (three_racks, "1:c 2:a", true),
        (three_racks, "1:x 1:x 4:x", true),
        (three_racks, "1:a 2:a", false),
        (three_racks, "1:a 4:b", false),
        // The scenario has other ids, so only the sizes of the racks are known.
        (three_racks, "0:x 1:x 2:y 3:y 4:z 5:z", true),
        (three_racks, "0:x 1:x 2:x", false),
        (three_racks, "0:w 7:x 8:y 9:z", false),
        ("brokers = 3", "1:a", true),
        ("brokers = 3", "1:a 2:a 3:a", true),
        ("brokers = 3", "1:a 2:b 3:c", true),
        ("brokers = 3", "1:a 2:a 3:b", false),
    ] {
        let expected = if agrees { "" } else { "broker.rack" };
        assert_eq!(
            unused(&read(head, &rack_files(brokers))),
            expected,
            "{brokers}"
        );
    }
}

#[test]
fn one_cell_of_a_sweep_with_the_racks_is_enough() {
    let scenario = read(
        "brokers = 3\nracks = ['a', 'b', 'c']",
        &rack_files("1:x 2:x"),
    );
    for (racks, count) in [("b,a", 0), ("b,c", 1)] {
        let axis: Axis = format!("broker.2.broker.rack={racks}").parse().unwrap();
        assert_eq!(scenario.unused_settings(&[axis]).len(), count, "{racks}");
    }
}

#[test]
fn a_setting_in_the_wrong_file_must_equal_the_simulated_one() {
    for (line, expected) in [
        ("max.message.bytes=2000", ""),
        ("max.message.bytes=1000", "max.message.bytes"),
        ("max.message.bytes=${MAX}", "max.message.bytes"),
        ("retention.bytes=1000", "retention.bytes"),
        ("cleanup.policy=delete", ""),
        ("cleanup.policy=compact", "cleanup.policy"),
        ("acks=all", ""),
        ("linger.ms=900", "linger.ms"),
        // The scenario has no consumer.
        ("fetch.min.bytes=9", ""),
        ("default.replication.factor=3", ""),
        ("default.replication.factor=1", "default.replication.factor"),
        ("num.partitions=1", ""),
    ] {
        let text = format!("node.id=1\nnum.io.threads=8\n{line}");
        assert_eq!(unused(&read("brokers = 3", &[text])), expected, "{line}");
    }
}

#[test]
fn the_number_of_replicas_is_compared_after_the_overrides() {
    for (factor, expected) in [(2, ""), (3, "default.replication.factor")] {
        let scenario = read(
            "brokers = 3",
            &[format!("default.replication.factor={factor}")],
        );
        let changed = scenario.with_overrides(&[("topic.a.replication.factor", "2")]);
        assert_eq!(unused(&changed.unwrap()), expected);
    }
}

#[test]
fn each_file_must_have_the_simulated_kind_of_controller() {
    let [zookeeper, kraft] = [
        "zookeeper.connect=z:1",
        "process.roles=broker,controller\ncontroller.quorum.voters=1@a:1",
    ];
    for files in [[zookeeper, kraft], [kraft, zookeeper]] {
        assert_eq!(unused(&read("brokers = 3", &files)), "zookeeper.connect");
    }
    assert_eq!(unused(&read("brokers = 3", &[kraft])), "");
}

#[test]
fn an_upgrade_that_is_not_simulated_is_named_under_each_profile() {
    let pinned = ["KAFKA_ZOOKEEPER_CONNECT=z:1\nKAFKA_INTER_BROKER_PROTOCOL_VERSION=2.6"];
    let migrating = [
        "broker.id=1\nzookeeper.connect=z:1",
        "node.id=9\nprocess.roles=controller",
    ];
    let mixed = [
        "KAFKA_VERSION=3.9.1\nKAFKA_NODE_ID=1",
        "KAFKA_VERSION=4.1.0\nKAFKA_NODE_ID=2",
    ];
    for (files, profiles, limit) in [
        (
            &pinned[..],
            ["3.6-zk", "3.9-zk"],
            "inter.broker.protocol.version",
        ),
        (&migrating, ["3.9", "3.9-zk"], "migration from ZooKeeper"),
        (&mixed, ["3.9", "4.1"], "several versions"),
    ] {
        for profile in profiles {
            let scenario = read(&format!("brokers = 3\ncompare = 'kafka-{profile}'"), files);
            let reasons = String::from_iter(
                scenario
                    .unused_settings(&[])
                    .iter()
                    .map(|unused| unused.reason.to_string()),
            );
            assert!(
                reasons.contains(limit) && !reasons.contains("--profile"),
                "{reasons}"
            );
        }
    }
}
