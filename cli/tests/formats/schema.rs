//! The published schema agrees with the loader on names, types and ranges.

use std::sync::LazyLock;

use isrlab_scenarios::{Scenario, library, schema};
use serde_json::Value;

fn problems(text: &str) -> Vec<String> {
    static COMPILED: LazyLock<(boon::Schemas, boon::SchemaIndex)> = LazyLock::new(|| {
        let (mut compiler, mut schemas) = (boon::Compiler::new(), boon::Schemas::new());
        compiler
            .add_resource("scenario.json", schema())
            .expect("a valid location");
        let index = compiler
            .compile("scenario.json", &mut schemas)
            .expect("a valid JSON Schema");
        (schemas, index)
    });
    let document: Value = toml::from_str(text).unwrap_or_else(|error| panic!("{error}"));
    let (schemas, index) = &*COMPILED;
    schemas
        .validate(&document, *index)
        .err()
        .map(|error| format!("{error:#}"))
        .into_iter()
        .collect()
}

#[test]
fn every_library_scenario_is_valid() {
    for entry in library() {
        let problems = problems(entry.text);
        assert!(problems.is_empty(), "{}: {problems:#?}", entry.name);
    }
}

#[test]
fn quoted_and_unquoted_names_are_valid() {
    let rest = "title = 'T'\nduration = '1s'\nbrokers = 1\n[[topic]]\nname = 't'\nreplication.factor = 1\n[settings]\n";
    for setting in [
        "\"replica.lag.time.max.ms\" = 5000",
        "replica.lag.time.max.ms = '5s'",
    ] {
        assert_eq!(
            problems(&format!("{rest}{setting}\n")),
            Vec::<String>::new(),
            "{setting}"
        );
    }
    assert!(!problems(&format!("{rest}'replica.lag.time.max.msec' = 5\n")).is_empty());
}

#[test]
fn wrong_keys_and_values_are_not_valid() {
    let valid = "title = 'T'\nduration = '1s'\nbrokers = 1\n[[topic]]\nname = 't'\nreplication.factor = 1\n";
    assert_eq!(problems(valid), Vec::<String>::new());
    for (from, to) in [
        ("title = 'T'\n", ""),
        ("'1s'", "1"),
        ("'1s'", "'1 x'"),
        ("brokers = 1", "brokers = 0"),
        ("brokers = 1", "broker = 1"),
        ("name = 't'", "name = ''"),
        ("replication.factor = 1", "'replication.factor' = 9"),
        ("replication.factor = 1", "replicas = []"),
        (
            "[[topic]]",
            "[[fault]]\nname = 'f'\nkind = 'crash'\nat = '0s'\n[[topic]]",
        ),
        (
            "[[topic]]",
            "[[fault]]\nname = 'f'\nkind = 'crash'\nat = '0s'\nbroker = 1\nfor = '1s'\n[[topic]]",
        ),
        (
            "[[topic]]",
            "[[fault]]\nname = 'f'\nkind = 'pauze'\nat = '0s'\n[[topic]]",
        ),
    ] {
        let changed = valid.replace(from, to);
        assert_ne!(changed, valid);
        assert!(!problems(&changed).is_empty(), "{from} -> {to}");
    }
}

#[test]
fn every_reference_resolves_and_every_key_is_described() {
    let schema = schema();
    let mut references = Vec::new();
    collect(&schema, &mut references);
    for reference in references {
        assert!(
            schema.pointer(reference.trim_start_matches('#')).is_some(),
            "{reference}"
        );
    }
    for (key, value) in schema["properties"].as_object().unwrap() {
        assert!(value["description"].is_string(), "{key}");
    }
}

fn collect(value: &Value, into: &mut Vec<String>) {
    match value {
        Value::Object(object) => {
            if let Some(Value::String(reference)) = object.get("$ref") {
                into.push(reference.clone());
            }
            object.values().for_each(|value| collect(value, into));
        }
        Value::Array(array) => array.iter().for_each(|value| collect(value, into)),
        _ => {}
    }
}

/// The defaults in the schema come from doc comments, and the loader has its own. Any key about
/// timestamps starts their simulation, so the scenario has one.
#[test]
fn setting_a_documented_default_changes_nothing() {
    let text =
        "title = 'T'\nduration = '1s'\nbrokers = 1\ncompare = 'kafka-4.4'\nbroker = [{ id = 1 }]
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [1] }]
        producer = [{ name = 'p', topic = 'a', 'timestamp.unit' = 'ms', arrivals = { kind = 'paused', rate = '1/s' } },
            { name = 'rd', topic = 'a', rate = '1/s', client.library = 'librdkafka' }]
        consumer = [{ name = 'c', topic = 'a' }]
        mirror = [{ name = 'm', source = 'a', target = 'b' }]
        share-group = [{ name = 's', topic = 'a' }]
        fault = [
            { name = 'power', kind = 'power-loss', at = '0s', broker = 1 },
            { name = 'loss', kind = 'link-loss', at = '0s', for = '1s' },
            { name = 'cut', kind = 'partition', at = '0s', for = '1s', from = 1 },
            { name = 'failover', kind = 'controller-failover', at = '0s', for = '1s' },
        ]";
    let tables = [
        ("Settings", "settings"),
        ("Broker", "broker.1"),
        ("Topic", "topic.a"),
        ("Producer", "producer.p"),
        ("Arrivals", "producer.p.arrivals"),
        ("Consumer", "consumer.c"),
        ("Mirror", "mirror.m"),
        ("ShareGroup", "share-group.s"),
        ("Fault", "fault.power"),
        ("Fault", "fault.loss"),
        ("Fault", "fault.cut"),
        ("Fault", "fault.failover"),
    ];
    let (schema, scenario) = (schema(), Scenario::parse(text, "s.toml").unwrap());
    let spec = |scenario: &Scenario| scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let mut compared = 0;
    for (definition, table) in tables {
        for (key, value) in schema["$defs"][definition]["properties"]
            .as_object()
            .unwrap()
        {
            let Some(default) = value.get("default").filter(|_| key != "kind") else {
                continue;
            };
            let table = match key.as_str() {
                "socket.timeout.ms" => "producer.rd",
                _ => table,
            };
            match scenario.with_overrides(&[(format!("{table}.{key}"), default.to_string())]) {
                Ok(changed) => assert_eq!(spec(&changed), spec(&scenario), "{table}.{key}"),
                Err(error) => assert!(
                    error.message.starts_with("does not belong to kind"),
                    "{error}"
                ),
            }
            compared += 1;
        }
    }
    assert!(compared > 50, "{compared}");
}

#[test]
#[cfg(debug_assertions)]
#[should_panic(expected = "no setting called linger.mss")]
fn reading_a_misspelt_setting_panics() {
    isrlab_scenarios::file::Settings::default().has("linger.mss");
}
