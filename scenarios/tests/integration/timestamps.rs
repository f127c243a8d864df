//! Timestamp settings under each Kafka version.

use isrlab_protocol::Profile;
use isrlab_protocol::timestamp::TimestampPolicy;
use isrlab_scenarios::{LoadError, Scenario};

const NONE: i64 = i64::MAX;
const HOUR: i64 = 3_600_000;

/// Returns a scenario. Each setting is written without `log.message.timestamp.` or `message.timestamp.`.
fn scenario(brokers: &[&str], topic: &[&str], producer: &str) -> Scenario {
    let lines = |prefix: &str, settings: &[&str]| -> String {
        let line = |setting| [prefix, "message.timestamp.", setting, "\n"].concat();
        settings.iter().copied().map(line).collect()
    };
    let text = format!(
        "title = 'T'\nduration = '1s'\nbrokers = 1\ncompare = 'kafka-3.9'\n[settings]\n{}[[topic]]\nname = 't'\nreplicas = [1]\n{}\
         [[producer]]\nname = 'p'\nrate = '1/s'\n{producer}",
        lines("log.", brokers),
        lines("", topic)
    );
    Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"))
}

fn policy(scenario: &Scenario, version: &str) -> Result<Option<TimestampPolicy>, LoadError> {
    let profile: Profile = format!("kafka-{version}").parse().unwrap();
    Ok(scenario.cluster_spec(&profile)?.topics[0].timestamps)
}

#[test]
fn limits_combine_as_in_kafka() {
    const BOTH_1H: &str = "difference.max.ms = '1h'";
    const BOTH_3H: &str = "difference.max.ms = '3h'";
    const AFTER_3H: &str = "after.max.ms = '3h'";
    const AFTER_NONE: &str = "after.max.ms = 9223372036854775807";
    let limits = |version, brokers: &[&str], topic: &[&str]| {
        let scenario = scenario(brokers, topic, "clock.offset = '2h'");
        let limits = policy(&scenario, version).unwrap().unwrap().limits;
        (limits.before_max.as_millis(), limits.after_max.as_millis())
    };
    assert_eq!(limits("3.9", &[], &[]), (NONE, NONE));
    assert_eq!(limits("4.0", &[], &[]), (NONE, HOUR));
    assert_eq!(limits("4.4", &[AFTER_3H], &[]), (NONE, 3 * HOUR));
    assert_eq!(limits("4.4", &[AFTER_3H], &[AFTER_NONE]), (NONE, NONE));
    assert_eq!(
        limits("4.4", &["before.max.ms = '7d'"], &[]),
        (168 * HOUR, HOUR)
    );
    assert_eq!(limits("3.6", &[], &[BOTH_1H, AFTER_3H]), (HOUR, 3 * HOUR));
    assert_eq!(limits("3.6", &[BOTH_1H], &[AFTER_NONE]), (HOUR, HOUR));
    assert_eq!(limits("3.6-zk", &[AFTER_3H], &[BOTH_1H]), (HOUR, 3 * HOUR));
    // From 3.6 on, the brokers' old limit is the default of both new ones, and those win.
    assert_eq!(limits("3.5", &[BOTH_1H], &[BOTH_3H]), (3 * HOUR, 3 * HOUR));
    assert_eq!(limits("3.6", &[BOTH_1H], &[BOTH_3H]), (HOUR, HOUR));
}

#[test]
fn a_missing_key_names_the_versions_that_have_it() {
    let old = scenario(&["difference.max.ms = 5"], &[], "");
    let new = scenario(&[], &["after.max.ms = 5"], "");
    let typed = scenario(&["type = 'LogAppendTime'"], &[], "");
    for (scenario, version, owners) in [
        (&old, "4.0", "kafka-0.10.0 to kafka-3.9"),
        (&new, "3.5", "kafka-3.6 to kafka-4."),
        (&typed, "0.9.0", "kafka-0.10.0 to kafka-4."),
    ] {
        let error = policy(scenario, version).unwrap_err();
        let expected = format!("does not exist under kafka-{version}; it exists under {owners}");
        assert!(error.message.starts_with(&expected), "{error}");
    }
}

#[test]
fn without_a_key_clock_or_unit_timestamps_cost_nothing() {
    assert_eq!(policy(&scenario(&[], &[], ""), "4.4"), Ok(None));
    let seconds = scenario(&[], &[], "timestamp.unit = 's'");
    assert!(policy(&seconds, "4.4").unwrap().is_some());
    assert_eq!(policy(&seconds, "0.9.0"), Ok(None));
}

#[test]
fn no_limit_is_written_as_it_was_read() {
    let scenario = scenario(
        &["after.max.ms = 9223372036854775807"],
        &[],
        "max.block.ms = 9223372036854775807",
    );
    assert_eq!(
        scenario.file().server_properties(),
        "log.message.timestamp.after.max.ms=9223372036854775807\n"
    );
    let again = Scenario::parse(&scenario.file().to_toml().unwrap(), "s.toml").unwrap();
    assert_eq!(again.file(), scenario.file());
}
