//! The fields of the protocol's settings are keys of scenario files.

use isrlab_protocol::Profile;
use isrlab_scenarios::file::Settings;
use isrlab_scenarios::{LoadError, Scenario, schema};

/// The name in the schema, and the text.
const TABLES: [(&str, &str); 4] = [
    ("Settings", "[settings]"),
    ("Producer", "[[producer]]\nname = 'p'\nrate = '1/s'"),
    ("Consumer", "[[consumer]]\nname = 'c'"),
    ("ShareGroup", "[[share-group]]\nname = 's'"),
];

/// `lines` begin in line 5.
fn parse(lines: &str) -> Result<Scenario, LoadError> {
    let start =
        "title = 'T'\nduration = '1s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]";
    Scenario::parse(&format!("{start}\n{lines}"), "s.toml")
}

/// Returns the settings that the simulator gets for one of the [`TABLES`].
fn simulated(table: &str, lines: &str) -> Settings {
    let scenario = parse(lines).unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    match table {
        "Settings" => Settings::of(&spec.replication),
        "Producer" => Settings::of(&spec.producers[0].settings),
        "Consumer" => Settings::of(&spec.consumers[0].client.consumer),
        _ => Settings::of(&spec.lag.share_groups[0].settings),
    }
}

#[test]
fn each_number_changes_its_own_field_and_no_other() {
    let (schema, mut count) = (schema(), 0);
    for (table, text) in TABLES {
        let defaults = simulated(table, text).to_properties();
        for (name, value) in &defaults {
            let key = schema["$defs"][table]["properties"].get(name);
            let (Some(_), Ok(number)) = (key, value.parse::<i64>()) else {
                continue;
            };
            let other = if number == 1 { 2 } else { (number - 1).abs() };
            let mut expected = defaults.clone();
            expected.insert(name.clone(), other.to_string());
            let changed = simulated(table, &format!("{text}\n{name} = {other}"));
            assert_eq!(changed.to_properties(), expected, "{name}");
            count += 1;
        }
    }
    assert!(count > 40, "{count}");
}

#[test]
fn a_wrong_value_has_its_line_and_key() {
    for (table, name, value) in [
        (0, "replica.fetch.max.bytes", "'1Gb'"),
        (0, "replica.fetch.max.bytes", "-1"),
        (0, "log.retention.ms", "'1us'"),
        (0, "group.share.record.lock.duration.ms", "'0s'"),
        (1, "linger.ms", "'5'"),
        (1, "arrival_is_request", "true"),
        (2, "receive.buffer.bytes", "0"),
        (3, "share.record.lock.duration.ms", "'soon'"),
    ] {
        let lines = format!("{}\n{name} = {value}", TABLES[table].1);
        let error = parse(&lines).unwrap_err();
        let place = format!("s.toml:{}:", 4 + lines.lines().count());
        assert!(
            error.key.ends_with(name) && error.accepted.is_some(),
            "{error}"
        );
        assert!(error.to_string().contains(&place), "{error}");
    }
}

#[test]
fn real_brokers_get_plain_numbers() {
    let lines = "[settings]\nreplica.fetch.max.bytes = '2KiB'\nrequest.timeout.ms = '1m'\n\
                 leader.replication.throttled.rate = '1MB/s'";
    assert_eq!(
        parse(lines).unwrap().file().server_properties(),
        "leader.replication.throttled.rate=1000000\nreplica.fetch.max.bytes=2048\nrequest.timeout.ms=60000\n"
    );
}

#[test]
fn without_compare_only_the_latest_version_runs() {
    let [.., latest] = Profile::VERSIONS;
    assert_eq!(parse("").unwrap().profiles(), [latest]);
    let error = parse("[settings]\nlog.message.timestamp.difference.max.ms = 5").unwrap_err();
    assert!(error.message.contains("to kafka-3.9"), "{error}");
}
