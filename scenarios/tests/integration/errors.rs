//! Error messages for invalid files: position, key, reason and accepted values.

use isrlab_scenarios::{Diagnostic, LoadError, Position, Scenario};

const VALID: &str = r#"title = "T"
duration = "10s"
brokers = 3

[settings]
"replica.lag.time.max.ms" = "10s"

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "p"
topic = "orders"
arrivals = { kind = "constant", interval = "10ms" }

[[fault]]
name = "gc"
kind = "pause"
broker = 3
at = "1s"
for = "2s"

[[expect]]
that = "nobody leaves"
holds = "isr_shrinks == 0"
"#;

fn error_in(text: &str) -> LoadError {
    Scenario::parse(text, "s.toml")
        .err()
        .unwrap_or_else(|| panic!("accepted:\n{text}"))
}

/// Returns the error of the valid scenario after a replacement.
fn error(from: &str, to: &str) -> Diagnostic {
    assert!(VALID.contains(from), "{from}");
    Diagnostic::clone(&error_in(&VALID.replacen(from, to, 1)))
}

#[test]
fn the_valid_scenario_loads() {
    let scenario = Scenario::parse(VALID, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(
        (scenario.title(), scenario.name(), scenario.seed()),
        ("T", "s", 1)
    );
    assert_eq!(scenario.sample_every().to_string(), "10ms");
    assert_eq!(scenario.profiles().len(), 1);
}

#[test]
fn an_error_is_shown_with_its_line() {
    let text = VALID.replacen("\"10s\"\n\n[[topic]]", "0\n\n[[topic]]", 1);
    let shown = Scenario::parse(&text, "s.toml").unwrap_err().to_string();
    let expected = r#"s.toml:6:29: settings.replica.lag.time.max.ms: is 0
  6 | "replica.lag.time.max.ms" = 0
    |                             ^
  accepted: a duration in whole milliseconds such as "10s", or an integer of milliseconds of 1 or more"#;
    assert_eq!(shown, expected);
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn every_wrong_value_is_named() {
    // The text to replace, its replacement, the key, and a part of the message.
    let cases = [
        ("title = \"T\"\n", "", "title", "is missing"),
        ("\"T\"", "\" \"", "title", "is an empty string"),
        ("\"T\"", "7", "title", "is an integer"),
        (
            "duration = \"10s\"",
            "duration = 10",
            "duration",
            "is an integer",
        ),
        (
            "duration = \"10s\"",
            "duration = \"0s\"",
            "duration",
            "is 0",
        ),
        (
            "duration = \"10s\"",
            "duration = \"-10s\"",
            "duration",
            "does not start with a plain decimal number",
        ),
        (
            "duration = \"10s\"",
            "duration = \"10sec\"",
            "duration",
            "has an unknown unit",
        ),
        (
            "duration = \"10s\"",
            "duration = 1979-05-27",
            "duration",
            "is a date or time",
        ),
        ("brokers = 3", "brokers = 0", "brokers", "is 0"),
        (
            "brokers = 3",
            "brokers = 99999999999999999999",
            "brokers",
            "does not fit into a signed 64-bit integer",
        ),
        ("brokers = 3", "brokers = 3.0", "brokers", "is a float"),
        (
            "max.ms\" = \"10s\"",
            "max.ms\" = \"500us\"",
            "settings.replica.lag.time.max.ms",
            "not a whole number of milliseconds",
        ),
        (
            "max.ms\" = \"10s\"",
            "max.ms\" = -1",
            "settings.replica.lag.time.max.ms",
            "is -1",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = []",
            "topic.orders.replicas",
            "is an empty array",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1, 2, 7]",
            "topic.orders.replicas",
            "no broker has the id 7",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1, 2, 3, 2]",
            "topic.orders.replicas",
            "names broker 2 twice",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1,2,3,4,5,6,7,8,9]",
            "topic.orders.replicas",
            "has 9 elements",
        ),
        (
            "replicas = [1, 2, 3]",
            "replication.factor = 4",
            "topic.orders.replication.factor",
            "there are 3 brokers",
        ),
        (
            "replicas = [1, 2, 3]",
            "",
            "topic.orders.replication.factor",
            "is missing",
        ),
        (
            "topic = \"orders\"",
            "topic = \"order\"",
            "producer.p.topic",
            "there is no topic \"order\"",
        ),
        (
            "topic = \"orders\"",
            "partition = 1",
            "producer.p.partition",
            "is 1",
        ),
        (
            "topic = \"orders\"",
            "partition = \"by-clone\"",
            "producer.p.partition",
            "no `count`",
        ),
        (
            "topic = \"orders\"",
            "acks = 2",
            "producer.p.acks",
            "is \"2\"",
        ),
        (
            "topic = \"orders\"",
            "clock.offset = \"2\"",
            "producer.p.clock.offset",
            "has no unit",
        ),
        (
            "topic = \"orders\"",
            "clock.drift.ppm = -1000000",
            "producer.p.clock.drift.ppm",
            "is -1000000",
        ),
        (
            "topic = \"orders\"",
            "timestamp.unit = \"min\"",
            "producer.p.timestamp.unit",
            "is \"min\"",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1, 2, 3]\n'message.timestamp.type' = 'Create'",
            "topic.orders.message.timestamp.type",
            "is \"Create\"",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1, 2, 3]\n'timestamp.rules' = 'kafka-0.10'\n'message.timestamp.after.max.ms' = 5",
            "topic.orders.message.timestamp.after.max.ms",
            "does not exist under the timestamp rules \"kafka-0.10\"",
        ),
        (
            "replicas = [1, 2, 3]",
            "replicas = [1, 2, 3]\n'max.message.time.difference.ms' = 5",
            "topic.orders.max.message.time.difference.ms",
            "does not exist under kafka-4.4; it exists under timestamp.rules = \"proposed-3026\"",
        ),
        (
            "topic = \"orders\"",
            "record.bytes = \"1 MiBs\"",
            "producer.p.record.bytes",
            "has no unit",
        ),
        (
            "interval = \"10ms\"",
            "interval = \"0ms\"",
            "producer.p.arrivals.interval",
            "is 0",
        ),
        (
            "kind = \"constant\"",
            "kind = \"constnt\"",
            "producer.p.arrivals.kind",
            "is \"constnt\"",
        ),
        (
            "kind = \"constant\", interval = \"10ms\"",
            "kind = \"ramp\", from = nan, to = 3, over = \"1s\"",
            "producer.p.arrivals.from",
            "is NaN",
        ),
        (
            "kind = \"constant\", interval = \"10ms\"",
            "kind = \"recorded\", file = \"a.csv\"",
            "producer.p.arrivals.file",
            "not in a folder",
        ),
        (
            "broker = 3",
            "broker = 4",
            "fault.gc.broker",
            "no broker has the id 4",
        ),
        (
            "at = \"1s\"",
            "at = \"10s\"",
            "fault.gc.at",
            "the run ends at 10s",
        ),
        (
            "for = \"2s\"",
            "for = \"2s\"\nevery = \"2s\"",
            "fault.gc.every",
            "the fault lasts 2s",
        ),
        (
            "for = \"2s\"",
            "for = \"2s\"\nuntil = \"1s\"",
            "fault.gc.until",
            "`at` is 1s",
        ),
        (
            "for = \"2s\"",
            "for = \"2s\"\nextra = \"2s\"",
            "fault.gc.extra",
            "does not belong to kind \"pause\"",
        ),
    ];
    for (from, to, key, message) in cases {
        let error = error(from, to);
        assert_eq!(error.key, key, "{from} -> {to}: {error}");
        assert!(error.message.contains(message), "{from} -> {to}: {error}");
        assert!(error.accepted.is_some(), "{from} -> {to}: {error}");
        assert!(
            error.position.is_some() && error.snippet.is_some(),
            "{from} -> {to}: {error}"
        );
    }
}

#[test]
fn unknown_keys_suggest_the_nearest_or_their_table() {
    let help = |from: &str, to: &str| error(from, to).help.unwrap_or_default();
    assert_eq!(
        help("brokers = 3", "brokers = 3\nsed = 3"),
        "did you mean \"seed\"?"
    );
    assert_eq!(
        help(
            "\"replica.lag.time.max.ms\" = \"10s\"",
            "replica.lag.tme.max.ms = \"10s\""
        ),
        "did you mean \"replica.lag.time.max.ms\"?"
    );
    assert_eq!(
        help("brokers = 3", "brokers = 3\nmin.insync.replicas = 2"),
        "it is a key of [settings]"
    );
    assert_eq!(
        help("topic = \"orders\"", "topic = \"oders\""),
        "did you mean \"orders\"?"
    );
    assert_eq!(
        help("brokers = 3", "brokers = 3\ncompare = [\"post-4458\"]"),
        "did you mean \"post-4485\"?"
    );
}

#[test]
fn an_unquoted_key_may_begin_with_another_key() {
    let mirror = |keys: &str| {
        let topic = "[[topic]]\nname = 'west'\nreplicas = [1]";
        format!("{VALID}\n{topic}\n[[mirror]]\nname = 'm'\nsource = 'orders'\n{keys}\n")
    };
    let file = |keys| {
        Scenario::parse(&mirror(keys), "s.toml")
            .unwrap()
            .file()
            .clone()
    };
    let quoted = file("target = 'west'\n'target.latency' = '20ms'");
    assert_eq!(file("target = 'west'\ntarget.latency = '20ms'"), quoted);
    assert_eq!(
        file("target.latency='20ms' # a.b = 1\ntarget = 'west'"),
        quoted
    );
    for (keys, key, message) in [
        ("target.latency = '20ms'", "mirror.m.target", "is missing"),
        (
            "target = 'west'\ntarget.latncy = '1s'",
            "mirror.m.target.latncy",
            "unknown key",
        ),
        (
            "target = 'west'\ntarget.latency = '1s'\n'target.latency' = '1s'",
            "target.latency",
            "is given twice",
        ),
    ] {
        let error = error_in(&mirror(keys));
        assert_eq!((error.key.as_str(), error.message.as_str()), (key, message));
    }
}

#[test]
fn the_same_key_in_both_forms_is_given_twice() {
    let error = error("[[topic]]", "replica.lag.time.max.ms = 5000\n[[topic]]");
    assert!(error.message.contains("is given twice"), "{error}");
    assert_eq!(
        error.position,
        Some(Position {
            line: 8,
            column: 22
        })
    );
}

#[test]
fn the_first_wrong_value_is_reported() {
    let text = VALID
        .replace("name = \"p\"\ntopic", "name = \"p\"\nacks = 7\ntopic")
        .replace("isr_shrinks", "shrinks");
    assert_eq!(error_in(&text).key, "producer.p.acks");
}

#[test]
fn an_error_inside_a_distribution_names_its_key() {
    let error = error(
        "[[topic]]",
        "[link.follower]\nlatency = { kind = 'exponential', mean = '3' }\n[[topic]]",
    );
    assert_eq!(
        (error.key.as_str(), error.position),
        (
            "link.follower.latency.mean",
            Some(Position {
                line: 9,
                column: 42
            })
        )
    );
}

#[test]
fn duplicated_names_and_ids_are_refused() {
    let twice = |table: &str| error_in(&format!("{VALID}\n{table}"));
    let cases = [
        (
            "[[topic]]\nname = \"orders\"\nreplicas = [1]",
            "like that of another topic",
        ),
        (
            "[[producer]]\nname = \"p\"\narrivals = { kind = \"poisson\", mean = \"1s\" }",
            "makes a second producer",
        ),
        (
            "[[producer]]\nname = \"p\"\ncount = 2\nrate = \"1/s\"",
            "makes a second producer \"p\"",
        ),
        (
            "[[fault]]\nname = \"gc\"\nkind = \"pause\"\nbroker = 1\nat = \"1s\"\nfor = \"1s\"",
            "like that of another fault",
        ),
        (
            "[[broker]]\nid = 1\n[[broker]]\nid = 1",
            "like that of another broker",
        ),
        ("[[broker]]\nid = 4", "is 4"),
    ];
    for (table, message) in cases {
        let error = twice(table);
        assert!(error.message.contains(message), "{table}: {error}");
    }
}

#[test]
fn fetches_that_take_no_time_are_refused_on_every_kind_of_link() {
    let cluster = "title = 't'\nduration = '1s'\nbrokers = 3\nracks = ['a', 'b', 'c']\n\
        topic = [{ name = 'orders', replication.factor = 3 }]\n\
        settings = { replica.fetch.min.bytes = 0 }";

    for link in [
        "[link.follower]",
        "[link.rack]",
        "[link.near]\nracks = ['a', 'b']",
        "[link.near]\nclient.broker = 2",
    ] {
        let with_latency = |latency| format!("{cluster}\n{link}\nlatency = '{latency}'");
        let error = error_in(&with_latency("0s"));
        assert!(
            error
                .message
                .contains("repeat forever without time passing"),
            "{link}: {error}"
        );
        Scenario::parse(&with_latency("1us"), "s.toml").expect(link);
    }
}

#[test]
fn kafka_refuses_a_fetch_wait_above_the_lag_time() {
    let error = error_in(&VALID.replace(
        "[[topic]]",
        "\"replica.fetch.wait.max.ms\" = \"20s\"\n[[topic]]",
    ));
    assert_eq!(error.key, "settings.replica.fetch.wait.max.ms");
    assert!(
        error
            .message
            .ends_with("(20s) longer than replica.lag.time.max.ms (10s)"),
        "{}",
        error
    );
    // It depends on the profile's own default where the lag time is not given.
    let wait_only = VALID.replace(
        "\"replica.lag.time.max.ms\" = \"10s\"",
        "\"replica.fetch.wait.max.ms\" = \"20s\"",
    );
    let compared = format!("compare = \"kafka-2.5\"\n{wait_only}");
    let scenario = Scenario::parse(&compared, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let old = "kafka-2.4".parse().unwrap();
    assert!(
        scenario
            .cluster_spec(&old)
            .unwrap_err()
            .to_string()
            .contains("under kafka-2.4")
    );
    assert!(scenario.cluster_spec(&scenario.profiles()[0]).is_ok());
}

#[test]
fn limits_are_checked_before_the_cluster_is_built() {
    let partitions = "replicas = [1, 2, 3]\npartitions = 100000";
    assert!(Scenario::parse(&VALID.replace("replicas = [1, 2, 3]", partitions), "s.toml").is_ok());
    let more = format!(
        "{}\n[[topic]]\nname = \"more\"\nreplicas = [1]",
        VALID.replace("replicas = [1, 2, 3]", partitions)
    );
    assert!(error_in(&more).message.contains("too many partitions"));
    let clones = VALID.replace("name = \"p\"", "name = \"p\"\ncount = 100001");
    assert_eq!(error_in(&clones).message, "is 100001");
    let connections = VALID
        .replace("name = \"p\"", "name = \"p\"\ncount = 100000")
        .replace("brokers = 3", "brokers = 11");
    assert_eq!(
        error_in(&connections).message,
        "100000 producers and 11 brokers make 1100000 connections"
    );
}

#[test]
fn too_many_samples_are_refused() {
    let error = error(
        "duration = \"10s\"",
        "duration = \"10s\"\nsample.every = \"1ns\"",
    );
    assert!(
        error.message.contains("more than 10000000 samples"),
        "{error}"
    );
    assert_eq!(error.accepted.as_deref(), Some("1us or longer"));
}

#[test]
fn settings_that_are_not_simulated_are_named_as_such() {
    let message =
        |setting: &str| error("[[topic]]", &format!("{setting} = 1\n\n[[topic]]")).message;
    for setting in [
        "queued.max.requests",
        "\"log.roll.jitter.hours\"",
        "ssl.protocol",
        "zookeeper.connect",
    ] {
        assert_eq!(
            message(setting),
            "is a Kafka setting that isrlab does not simulate",
            "{setting}"
        );
    }
    assert_eq!(message("colour"), "unknown key");
}

#[test]
fn a_rate_and_arrivals_exclude_each_other() {
    let both = error("topic = \"orders\"", "rate = \"5/s\"");
    assert_eq!(
        (both.key.as_str(), both.message.as_str()),
        ("producer.p.rate", "cannot be combined with `arrivals`")
    );
    let neither = error(
        "arrivals = { kind = \"constant\", interval = \"10ms\" }",
        "",
    );
    assert_eq!(neither.message, "is missing");
    let unit = error(
        "arrivals = { kind = \"constant\", interval = \"10ms\" }",
        "rate = 5000",
    );
    assert_eq!(
        unit.help.as_deref(),
        Some("a rate needs a unit: \"5000/s\"")
    );
}

#[test]
fn a_value_with_a_unit_needs_quotes() {
    for (text, key) in [
        ("latency = 2ms", "latency"),
        ("[settings]\r\n\"a.b\" = 1.5s # why\r\n", "a.b"),
        ("p = { name = \"p\", rate = 10/s }", "rate"),
        ("sizes = [\"1MB\", 2MB]", "sizes"),
    ] {
        let error = error_in(text);
        assert_eq!(error.key, key, "{error}");
        assert_eq!(error.help, Some("put the value in quotes".to_owned()));
    }
    assert_eq!(error_in("title = \"a = 2ms").help, None);
}

#[test]
fn the_duration_of_a_fault_is_called_for() {
    let error = error("for = \"2s\"", "duration = \"2s\"");
    assert_eq!(error.help.as_deref(), Some("did you mean \"for\"?"));
}

#[test]
fn syntax_errors_have_a_position() {
    for text in [
        "title = ",
        "= 1",
        "[a\n",
        "title = \"x\ny = 1",
        "a = 1\na = 2",
        "\u{0}",
        "a = [[[[",
        "\"\\x\" = 1",
    ] {
        let error = error_in(text);
        assert!(
            error.position.is_some() && !error.message.is_empty(),
            "{text:?}"
        );
    }
    let deep = format!("a = {}{}", "[".repeat(100_000), "]".repeat(100_000));
    assert!(error_in(&deep).position.is_some());
    let dotted = format!("a{} = 1", ".a".repeat(10_000));
    assert!(error_in(&dotted).position.is_some());
}

#[test]
fn byte_order_marks_and_carriage_returns_are_no_errors() {
    let text = format!("\u{FEFF}{}", VALID.replace('\n', "\r\n"));
    let scenario = Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(scenario.source_text(), text);
}

#[test]
fn a_pasted_character_is_named() {
    for (line, wanted) in [
        ("seed\u{a0}=\u{a0}1", "a no-break space (U+00A0)"),
        ("seed = 1\u{a0}# one", "U+00A0"),
        ("\u{a0}\u{a0}seed = 1", "U+00A0"),
        ("\u{200b}seed = 1", "an invisible character (U+200B)"),
        ("about\u{a0}= 'a b'", "U+00A0"),
        ("about = “a b”", "a curly quote (U+201C)"),
        ("sample.every = '5\u{202f}s'", "U+202F"),
        ("sample.every = '5\u{2009}s'", "U+2009"),
        (
            "invariant = [{ name = 'a', condition = 'hw\u{a0}>= 0' }]",
            "U+00A0",
        ),
    ] {
        let error = error_in(&format!("{line}\n{VALID}")).to_string();
        assert!(error.contains(wanted), "{error}");
    }

    let other_mistake = error_in(&format!("{VALID}\n[[expect]]\nthat = 'it’s'"));
    assert!(!other_mistake.to_string().contains("U+"), "{other_mistake}");
}

#[test]
fn a_wrong_expectation_names_its_line_key_and_remedy() {
    // The key, its value, and a part of the error.
    for (key, value, part) in [
        (
            "holds",
            "'isr_shrink == 0'",
            "did you mean \"isr_shrinks\"?",
        ),
        ("holds", "'colour == 0'", "accepted: isr_shrinks, "),
        (
            "holds",
            "'isr_shrinks == 0s'",
            "a count (isr_shrinks) and a duration",
        ),
        ("holds", "'unavailable_ms <= 10'", "a duration needs a unit"),
        ("holds", "'records_acked_per_s > 10'", "a rate needs a unit"),
        ("holds", "'records_acked_per_s < inf/s'", "no valid number"),
        ("holds", "'unavailable_ms >= 200000d'", "is too long"),
        ("holds", "'unavailable_ms >= 100000d * 2'", "too large"),
        ("holds", "'isr_shrinks / (1 - 1) == 0'", "divides by 0"),
        (
            "holds",
            "'records_lost / records_acked == 0'",
            "a divisor is a plain number",
        ),
        ("holds", "'isr_shrinks'", "accepted: a condition"),
        ("holds", "'isr_shrinks = 0'", "has an unexpected"),
        ("holds", "'0 < isr_shrinks < 3'", "has an unexpected"),
        ("holds", "'!false'", "does not depend on the run"),
        ("holds", "'hw == 0'", "needs a time in `at`"),
        ("holds", "'isr_shrinks == 0'\nat = '1s'", "remove `at`"),
        (
            "of",
            "'orders'\nholds = 'isr_shrinks == 0'",
            "a metric of the whole cluster",
        ),
        (
            "of",
            "'orders'\nat = '1s'\nholds = 'hw > 0'",
            "\"orders-0\"",
        ),
        ("of", "'orders-1'\nat = '1s'\nholds = 'hw > 0'", "0 to 0"),
        (
            "within",
            "'1s'\nholds = 'isr_shrinks == 0'",
            "cannot be combined with `holds`",
        ),
        ("under", "'kafka-2.5'", "is not compared"),
        ("given", "'fault(\"cg\")'", "accepted: fault(\"gc\")"),
        ("given", "'gc'", "write given = 'fault("),
        ("given", "'isr_flap > 0'", "isr_flaps"),
        ("holds", "'fault(\"gc\")'", "belongs in `given`"),
        ("holds", "'events >= 2 && events <= 1'", "false for every"),
        ("holds", "'events < 1,000'", "1_000"),
        ("holds", "'!in_isr(9)'\nat = '1s'", "9 has no replica"),
        ("holds", "'hw / 2 == 0'\nat = '1s'", "two offsets"),
        ("metric", "'isr_shrinks'", "write holds = "),
        ("events", "[]", "is an empty array"),
        ("events", "[{ change = 'isr-shrink' }]", "at: is missing"),
        (
            "events",
            "[{ change = 'isr-shrink', leaders = [1] }]",
            "only for elections",
        ),
        (
            "events",
            "[{ change = 'isr-shrink', at = ['11s'] }]",
            "after the end of the run",
        ),
        (
            "events",
            "[{ change = 'isr-shrink', at = ['2s', '1s'] }]",
            "is not greater",
        ),
        (
            "events",
            "[{ change = 'isr-shrink', broker = 4, at = [] }]",
            "broker: is 4",
        ),
    ] {
        let error = error("holds = \"isr_shrinks == 0\"", &format!("{key} = {value}"));
        let (shown, line) = (error.to_string(), VALID.lines().count());
        assert!(error.key.starts_with(&format!("expect.1.{key}")), "{shown}");
        assert!(
            shown.starts_with(&format!("s.toml:{line}:")) && shown.contains(part),
            "{shown}"
        );
    }
    assert!(error("holds =", "#").message.contains("checks nothing"));
}
