//! `--properties` with the files of MirrorMaker 2 and librdkafka.

use isrlab_scenarios::{Axis, Scenario};
use isrlab_settings::import;

const SCENARIO: &str = "title = 't'\nduration = '5s'\nbrokers = 1\n\
    topic = [{ name = 't', replicas = [1] }, { name = 'copy', replicas = [1] }]\n\
    producer = [{ name = 'p', topic = 't', rate = '1/s' }]\nconsumer = [{ name = 'c', topic = 't' }]\n\
    mirror = [{ name = 'A', source = 't', target = 'copy' }]";

/// Asserts that files have the effect of `overrides` after `table`. Returns the names of the unused settings.
fn check(texts: &[&str], table: &str, overrides: &str) -> Vec<String> {
    let (scenario, folder) = (
        Scenario::parse(SCENARIO, "t.toml").unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let paths: Vec<_> = texts
        .iter()
        .enumerate()
        .map(|(index, text)| {
            let path = folder.path().join(index.to_string());
            std::fs::write(&path, text).unwrap();
            path
        })
        .collect();
    let pairs = overrides.split(' ').filter_map(|pair| pair.split_once('='));
    let pairs: Vec<_> = pairs
        .map(|(key, value)| (format!("{table}.{key}"), value.to_owned()))
        .collect();
    let read = import(&scenario, &paths).unwrap();
    assert_eq!(
        read.file(),
        scenario.with_overrides(&pairs).unwrap().file(),
        "{texts:?}"
    );
    assert!(!read.notes(&[]).concat().contains("hunter2"));
    read.unused_settings(&[])
        .into_iter()
        .map(|setting| setting.name)
        .collect()
}

const FLOWS: &str = "clusters = A, B\nB->A.enabled = true\nA->B.enabled = true\n";

#[test]
fn the_more_specific_prefix_wins() {
    for (key, names) in [
        ("tasks.max", "tasks.max A->B.tasks.max"),
        ("offset.flush.interval.ms", "B.offset.flush.interval.ms"),
        ("offset.flush.timeout.ms", "B.offset.flush.timeout.ms"),
        (
            "producer.override.retries",
            "B.producer.retries A->B.producer.override.retries",
        ),
        (
            "consumer.fetch.min.bytes",
            "A->B.consumer.fetch.min.bytes A.consumer.fetch.min.bytes A->B.source.consumer.fetch.min.bytes",
        ),
    ] {
        let mut lines = String::new();
        for (value, name) in (1..).zip(names.split(' ')) {
            lines = format!("{name}={value}\n{lines}");
            assert!(
                check(
                    &[&format!("{FLOWS}{lines}")],
                    "mirror.A",
                    &format!("{key}={value}")
                )
                .is_empty()
            );
        }
    }
}

#[test]
fn a_prefix_without_effect_is_reported() {
    for (name, meant) in [
        ("producer.batch.size", "producer.batch.size"),
        (
            "producer.override.batch.size",
            "producer.override.batch.size",
        ),
        ("C.producer.batch.size", "*.producer.batch.size"),
        ("A->B.producer.batch.size", "*.producer.batch.size"),
        (
            "A->B.target.producer.batch.size",
            "*.target.producer.batch.size",
        ),
        (
            "A->C.producer.override.batch.size",
            "*.producer.override.batch.size",
        ),
        ("B.producer.batch.sise", "batch.size"),
        (
            "A->B.consumer.override.fetch.min.bytes",
            "*.consumer.override.fetch.min.bytes",
        ),
        ("offset.flush.interval.ms", "offset.flush.interval.ms"),
        ("hunter2.batch.size", "*.batch.size"),
        ("task.max", "tasks.max"),
        ("max.tasks", "tasks.max"),
        ("A->B.max.tasks", "tasks.max"),
    ] {
        let text = format!(
            "{FLOWS}tasks.max=2\nreplication.factor=1\nA.ssl.key.password=hunter2\nhunter2\n{name}=9"
        );
        assert_eq!(
            check(&[&text], "mirror.A", "tasks.max=2"),
            [meant],
            "{name}"
        );
    }
}

#[test]
fn the_files_of_a_worker_and_a_connector_are_read_in_any_order() {
    let worker = "offset.storage.topic=o\nproducer.linger.ms=7\nproducer.retries=1";
    let connector = "tasks.max=2\nproducer.override.retries=3";
    for texts in [[worker, connector], [connector, worker]] {
        let expected = "tasks.max=2 producer.override.linger.ms=7 producer.override.retries=3";
        assert!(check(&texts, "mirror.A", expected).is_empty(), "{texts:?}");
    }
}

#[test]
fn names_and_values_of_librdkafka_are_translated() {
    for (text, expected) in [
        (
            "acks=all\nmessage.max.bytes=5000",
            "acks=all max.request.size=5000",
        ),
        (
            "acks=all\nsocket.timeout.ms=9000",
            "acks=all socket.timeout.ms=9000",
        ),
        ("acks=all\nsasl.password=hunter2", "acks=all"),
        (
            "message.timeout.ms=0\nsocket.send.buffer.bytes=0",
            "delivery.timeout.ms=2147483647 send.buffer.bytes=-1",
        ),
    ] {
        assert!(
            check(
                &[text],
                "producer.p",
                &format!("{expected} client.library=librdkafka")
            )
            .is_empty()
        );
    }
    let text = "auto.offset.reset=smallest\nfetch.error.backoff.ms=9";
    check(
        &[text],
        "consumer.c",
        "auto.offset.reset=earliest retry.backoff.ms=9",
    );
    let unused = check(
        &["acks=all\nbatch.num.messages=5"],
        "producer.p",
        "acks=all client.library=librdkafka",
    );
    assert_eq!(unused, ["batch.num.messages"]);
    // Brokers have this name too, and the Java producer ignores it.
    check(
        &["message.max.bytes=5000"],
        "settings",
        "message.max.bytes=5000",
    );
    check(
        &["acks=all\nkey.serializer=a\nmessage.max.bytes=5000"],
        "producer.p",
        "acks=all",
    );
}

#[test]
fn an_alias_may_have_dots_and_an_admin_client() {
    let text = "clusters = us.east, us.west\nus.east->us.west.enabled=true\n\
        us.west.producer.linger.ms=3\nus.west.admin.request.timeout.ms=9";
    assert!(check(&[text], "mirror.A", "producer.override.linger.ms=3").is_empty());
}

#[test]
fn a_stray_name_does_not_take_a_file_from_the_brokers() {
    for stray in ["sasl.mechanisms=PLAIN", "offset.storage.topic=o"] {
        let text = format!("node.id=1\nmessage.max.bytes=5000\n{stray}");
        check(&[&text], "settings", "message.max.bytes=5000");
    }
}

fn with_text(scenario: &str, text: &str) -> Scenario {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("client");
    std::fs::write(&path, text).unwrap();
    let scenario = Scenario::parse(scenario, "t.toml").unwrap();
    import(&scenario, &[path]).unwrap()
}

#[test]
fn without_a_consumer_its_settings_go_to_the_mirror() {
    let name = "consumer.fetch.min.bytes";
    for (start, expected) in [("consumer =", false), ("#", true)] {
        let read = with_text(&SCENARIO.replace("consumer =", start), &format!("{name}=9"));
        let mut names = read.file().mirrors[0].settings.names();
        assert_eq!(names.any(|key| key == name), expected);
    }
}

#[test]
fn compression_and_a_change_of_library_get_a_note() {
    for (text, expected) in [
        ("acks=1\ncompression.type=none", [false, false]),
        ("acks=1\ncompression.type=zstd", [true, false]),
        ("producer.override.compression.type=lz4", [true, false]),
        ("acks=1\nmessage.max.bytes=5000", [false, true]),
    ] {
        let notes = with_text(SCENARIO, text).notes(&[]).concat();
        let found = ["compressed size", "librdkafka's"].map(|phrase| notes.contains(phrase));
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn transactions_and_override_policies_are_reported() {
    for (line, unused) in [
        ("exactly.once.source.support=enabled", 1),
        ("exactly.once.source.support=preparing", 0),
        ("connector.client.config.override.policy=None", 1),
        ("connector.client.config.override.policy=All", 0),
    ] {
        let text = format!("{FLOWS}tasks.max=2\nB.{line}");
        assert_eq!(check(&[&text], "mirror.A", "tasks.max=2").len(), unused);
    }
}

#[test]
fn one_line_can_enable_all_flows() {
    let text = "clusters=A,B\nenabled=true\nA.consumer.fetch.min.bytes=0";
    assert!(check(&[text], "mirror.A", "consumer.fetch.min.bytes=0").is_empty());
}

#[test]
fn the_partitioner_of_librdkafka_is_known() {
    let notes = with_text(SCENARIO, "acks=1\npartitioner=murmur2").notes(&[]);
    assert!(!notes.concat().contains("of Kafka"), "{notes:?}");
}

fn read(text: &str) -> Result<Scenario, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let scenario = Scenario::parse(SCENARIO, "t.toml").unwrap();
    import(&scenario, &[file.path().to_owned()]).map_err(|error| error.to_string())
}

#[test]
fn a_unit_is_refused_as_in_kafka() {
    for text in [
        "socket.send.buffer.bytes=1MB",
        "KAFKA_REPLICA_LAG_TIME_MAX_MS=30s",
        "linger.ms=5ms",
        "follower.replication.throttled.rate=1MB/s",
    ] {
        assert!(
            read(text).is_err_and(|error| error.contains("without a unit")),
            "{text}"
        );
    }
}

#[test]
fn ignored_lines_are_all_counted_and_told_from_used_ones() {
    let others: String = (3..=20).map(|line| format!("plugin{line}=1\n")).collect();
    let scenario = read(&format!(
        "min.insync.replicas=1\nmin.insync.replica=1\n{others}"
    ))
    .unwrap();
    assert_eq!(
        scenario.unused_settings(&[])[0].label(),
        "meant as min.insync.replicas"
    );
    let notes = scenario.notes(&[]).concat();
    assert!(
        notes.contains("1 of 20 settings") && notes.contains(":2 (did you mean"),
        "{notes}"
    );
}

fn unused(text: &str) -> Vec<String> {
    let unused = read(text).unwrap().unused_settings(&[]);
    unused.into_iter().map(|setting| setting.name).collect()
}

#[test]
fn a_setting_that_is_not_simulated_must_have_the_default_of_its_owner() {
    let idle = "connections.max.idle.ms";
    for (start, name, default, other) in [
        ("node.id=1\n", idle, "600000", "540000"),
        ("acks=all\n", idle, "540000", "600000"),
        ("request.required.acks=all\n", idle, "0", "540000"),
        ("", "producer.override.reconnect.backoff.ms", "50", "9"),
        ("", "transactional.id", "", "a"),
        // Only the producer simulates it.
        (
            "acks=all\ngroup.id=a\n",
            "retry.backoff.max.ms",
            "1000",
            "900",
        ),
        ("tasks.max=1\n", "errors.tolerance", "NONE", "all"),
    ] {
        assert!(
            unused(&format!("{start}{name}: {default}")).is_empty(),
            "{start}{name}"
        );
        assert_eq!(unused(&format!("{start}{name}: {other}")), [name]);
    }
    for ordinary in [
        "num.io.threads=4\nnum.network.threads=9\nlog.dirs=/a\nlisteners=SSL://:1\nssl.client.auth=required",
        "acks=all\nclient.id=a\nkey.serializer=a\nsecurity.protocol=SSL",
        "fetch.min.bytes=2\ngroup.id=a\nenable.auto.commit=false",
    ] {
        assert!(unused(ordinary).is_empty(), "{ordinary}");
    }
}

#[test]
fn the_settings_of_a_connector_are_named_with_their_prefixes() {
    let text = include_str!("../../../../scenarios/tests/cases/clients/connector.properties");
    assert_eq!(unused(text), ["target.cluster.batch.size"]);
    let note = read(text).unwrap().other_settings_note().unwrap();
    assert!(note.contains("not simulated: producer.override.receive.buffer.bytes"));
}

#[test]
fn the_default_message_format_depends_on_the_version() {
    for (version, expected) in [
        ("0.9.0", [0, 1, 1, 1, 1, 1]),
        ("0.10.2", [1, 0, 0, 1, 1, 1]),
        ("0.11.0", [1, 1, 1, 0, 0, 1]),
        ("2.8", [1, 1, 1, 0, 0, 1]),
    ] {
        let scenario = format!("compare = 'kafka-{version}'\n{SCENARIO}");
        let formats = ["0.9.0", "0.10.0-IV1", "0.10.2", "0.11.0", "2.8-IV1", "new"];
        let counts = formats.map(|format| {
            let text = format!("log.message.format.version={format}");
            with_text(&scenario, &text).unused_settings(&[]).len()
        });
        assert_eq!(counts, expected, "{version}");
    }
}

#[test]
fn the_default_recovery_strategy_depends_on_the_version() {
    for (version, expected) in [("3.9", [0, 1]), ("4.0", [1, 0])] {
        let scenario = format!("compare = 'kafka-{version}'\n{SCENARIO}");
        let counts = ["none", "rebootstrap"].map(|value| {
            let text = format!("metadata.recovery.strategy={value}");
            with_text(&scenario, &text).unused_settings(&[]).len()
        });
        assert_eq!(counts, expected, "{version}");
    }
    // One client's default does not hide another's value.
    let files = [
        "acks=all\nmetadata.recovery.strategy=none",
        "group.id=g\nmetadata.recovery.strategy=rebootstrap",
    ];
    let unused = check(&files, "producer.p", "acks=all");
    assert_eq!(unused, ["metadata.recovery.strategy"]);
}

#[test]
fn a_recovery_strategy_is_compared_with_the_clients_that_read_it() {
    let files = [
        "acks=all\nmetadata.recovery.strategy",
        "group.id=g\nmetadata.recovery.strategy",
        "connector.class=MirrorSourceConnector\nproducer.override.metadata.recovery.strategy",
    ];
    // Only one client is older than 4.0, so only its default is `none`.
    for (client, old) in [("'p'", 0), ("'c'", 1)] {
        let scenario = SCENARIO.replace(client, &format!("{client}, client.version = '3.9'"));
        for (index, file) in files.into_iter().enumerate() {
            let passes = ["none", "rebootstrap", "other"].map(|value| {
                let read = with_text(&scenario, &format!("{file}={value}"));
                read.unused_settings(&[]).is_empty()
            });
            assert_eq!(passes, [index == old, index != old, false], "{file}");
        }
    }
}

#[test]
fn a_sweep_compares_a_file_with_each_value_of_its_axis() {
    let recovery = "acks=all\nmetadata.recovery.strategy=rebootstrap";
    let session = "process.roles=broker\nbroker.session.timeout.ms=20000";
    for (text, key, values, expected) in [
        (recovery, "producer.p.client.version", "4.0,4.1,4.2", 0),
        (recovery, "producer.p.client.version", "4.0,4.1,3.9", 1),
        // One entry is for the missing controllers.
        (session, "broker.session.timeout.ms", "20s", 1),
        (session, "producer.p.linger.ms", "1,2", 2),
    ] {
        let axis: Axis = format!("{key}={values}").parse().unwrap();
        let unused = with_text(SCENARIO, text).unused_settings(&[axis]);
        assert_eq!(unused.len(), expected, "{key}={values}");
    }
}

#[test]
fn only_an_enabled_flow_accounts_for_settings_that_reach_no_mirror() {
    let settings =
        "A.consumer.fetch.min.bytes=2\nB.consumer.fetch.min.bytes=3\nA.producer.retries=1";
    for (enabled, unused_count, note_count) in [(true, 0, 1), (false, 2, 0)] {
        let text = format!("{FLOWS}B->A.enabled={enabled}\n{settings}");
        let unused = check(&[&text], "mirror.A", "consumer.fetch.min.bytes=2");
        assert_eq!(unused.len(), unused_count, "{unused:?}");

        let notes = with_text(SCENARIO, &text).notes(&[]).concat();
        assert_eq!(
            notes.matches("is not simulated (1 of 2 flows)").count(),
            note_count,
            "{notes}"
        );
    }
}

#[test]
fn the_file_of_a_topic_is_refused() {
    let error = read("min.insync.replicas=2\nretention.ms=86400000").unwrap_err();
    assert!(error.contains("reads no files of topics"), "{error}");
}

#[test]
fn settings_that_contradict_each_other_are_blamed_on_their_file() {
    for (text, line) in [
        ("acks=1\nenable.idempotence=true", 2),
        ("delivery.timeout.ms=5\nacks=1", 1),
        ("acks=1\nbatch.size=99000000", 2),
        ("tasks.max=1\nproducer.override.batch.size=99000000", 2),
    ] {
        let error = read(text).unwrap_err();
        let has_place = error.contains(&format!(":{line}: "));
        assert!(has_place && !error.contains("t.toml"), "{error}");
    }
}
