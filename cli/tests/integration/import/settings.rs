//! `--properties`, reassignment plans, and files that were given to the wrong command.

use serde_json::Value;

use crate::cases::{self, run, run_in};
use crate::common::{Got, Lab, root};

const SCENARIO: &str = r#"title = "t"
duration = "2s"
brokers = 3
compare = "kafka-4.4"
[[topic]]
name = "orders"
partitions = 2
replicas = [1, 2]
[[producer]]
name = "app"
rate = "5/s"
[[consumer]]
name = "reader"
"#;

/// Has `t.toml` and the files of `tests/settings`.
fn lab() -> Lab {
    let lab = Lab::new();
    lab.write("t.toml", SCENARIO);
    for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/settings")).unwrap()
    {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), lab.path(entry.file_name().to_str().unwrap())).unwrap();
    }
    lab
}

fn replay(lab: &Lab, file: &str) -> Got {
    lab.run_line(&format!(
        "isrlab replay t.toml --properties {file} --no-files"
    ))
}

/// Replays, and writes the results to the folder `r`.
fn replay_with_files(lab: &Lab, file: &str) -> Got {
    lab.run_line(&format!(
        "isrlab replay t.toml --properties {file} --out r --force"
    ))
}

/// Returns the overrides that a file adds to the stored plan.
fn applied(lab: &Lab, file: &str) -> String {
    // A sweep stores the same overrides as a replay, and draws no figures of the run.
    lab.run_line(&format!(
        "isrlab sweep t.toml --properties {file} --out r --force"
    ))
    .code(0);
    let plan: Value = serde_json::from_str(&lab.read("r/plan.json")).unwrap();
    let overrides = &plan["layers"].as_array().unwrap()[1..];
    overrides
        .iter()
        .map(|layer| layer["text"].as_str().unwrap())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn the_files_of_operators_are_read() {
    let lab = lab();
    let producer =
        "producer.app.acks=1 producer.app.request.timeout.ms=5000 producer.app.retries=0";
    for (file, expected) in [
        ("producer.properties", producer),
        (
            "server.properties",
            "compression.type=lz4 num.io.threads=16",
        ),
        ("latin-1.properties", "min.insync.replicas=2"),
        ("capital.properties", "unclean.leader.election.enable=false"),
    ] {
        assert_eq!(applied(&lab, file), expected, "{file}");
    }
}

#[test]
#[cfg(unix)]
fn settings_can_come_from_a_pipe() {
    let lab = Lab::new();
    let script = "echo min.insync.replicas=2 | \"$0\" replay healthy --profile kafka-3.9 --duration 1s --out r --properties /dev/stdin";
    let mut shell = std::process::Command::new("sh");
    shell
        .args(["-c", script, env!("CARGO_BIN_EXE_isrlab")])
        .current_dir(lab.path(""));
    Got::of(script.to_owned(), shell.output().unwrap())
        .code(0)
        .err_has("1 of 1 settings are used");
    assert!(
        lab.read("r/manifest.json")
            .contains("--set properties.min.insync.replicas=2")
    );
}

#[test]
fn settings_are_found_in_each_layout() {
    let lab = lab();
    for text in [
        "\u{FEFF}# Kafka ignores this line.\r\nmin.insync.replicas : +02\r",
        "export KAFKA_CFG_MIN_INSYNC_REPLICAS='2'\nKAFKA_HEAP_OPTS=-Xmx1G\n",
        "# As yq prints them.\nKAFKA_MIN_INSYNC_REPLICAS = 2\nKAFKA_LISTENERS = A://:1\n",
        "listeners=A://host:\n  min.insync.replicas=2\n",
    ] {
        lab.write("file", text);
        assert_eq!(applied(&lab, "file"), "min.insync.replicas=2", "{text}");
    }
}

#[test]
fn a_byte_order_mark_before_a_setting_is_refused() {
    let lab = lab();
    lab.write("file", "\u{FEFF}min.insync.replicas=2");
    lab.run_line("isrlab replay healthy --properties file --no-files")
        .code(2)
        .err_has("file:1: starts with a byte order mark");
}

#[test]
fn a_prefix_has_no_effect_in_a_clients_own_file() {
    let lab = lab();
    lab.write("file", "acks=1\nproducer.acks=all\n");
    assert_eq!(applied(&lab, "file"), "producer.app.acks=1");

    lab.write("file", "key.serializer=a\nproducer.acks=all\n");
    lab.run_line("isrlab init").code(0);
    lab.run_line("isrlab replay mine.toml --properties file --seed 1 --strict --no-files")
        .code(3)
        .out_has("remove the prefix");
}

#[test]
fn the_other_names_decide_who_gets_a_shared_setting() {
    let lab = lab();
    let [producer, consumer] = ["producer.app", "consumer.reader"]
        .map(|client| format!("{client}.request.timeout.ms=9000"));
    for (text, expected) in [
        ("node.id=1\n", "request.timeout.ms=9000"),
        ("key.serializer=a\n", producer.as_str()),
        ("group.id=a\n", consumer.as_str()),
        ("bootstrap.servers=a\n", &format!("{consumer} {producer}")),
        ("consumer.", &consumer),
        (
            "group.id=a\nclient.rack=a\nshare.acquire.mode=record_limit\n",
            &format!("{consumer} share.acquire.mode=record_limit"),
        ),
    ] {
        lab.write("file", format!("{text}request.timeout.ms=9000\n"));
        assert_eq!(applied(&lab, "file"), expected, "{text}");
    }
}

#[test]
fn a_shared_setting_says_who_got_it() {
    let lab = lab();
    lab.write("broker", "node.id=1\nrequest.timeout.ms=9000");
    lab.write("client", "acks=all\nrequest.timeout.ms=9000");
    let run = |line| {
        lab.run_line(&format!("isrlab {line} t.toml --no-files"))
            .code(0)
    };
    for line in [
        "replay --set request.timeout.ms=9s",
        "sweep --vary request.timeout.ms=8s,9s",
        "replay --properties broker",
    ] {
        run(line).err_has("request.timeout.ms was changed for the brokers; for a client, use producer.app.request.timeout.ms or consumer.reader.");
    }
    run("replay --properties client")
        .err_has("was changed for the producers; for the brokers, use settings.request.timeout.ms");
    lab.write("either", "request.timeout.ms=9000");
    for line in [
        "replay --set settings.request.timeout.ms=9s --set producer.app.request.timeout.ms=9s",
        "replay --set settings.request.timeout.ms=9s",
        "replay --properties broker --properties client",
        "replay --properties either",
    ] {
        let got = run(line);
        assert!(!got.err.contains("was changed"), "{}", got.shown());
    }
    run("replay --properties client --set producer.app.acks=1")
        .err_has("--vary: producer.app.acks");
}

#[test]
fn a_property_is_checked_even_if_the_profile_lacks_it() {
    let key = "log.message.timestamp.before.max.ms";
    lab()
        .run_line(&format!(
            "isrlab replay t.toml --profile kafka-2.5 --set properties.{key}=abc"
        ))
        .code(2)
        .err_has(key);
}

#[test]
fn a_value_out_of_range_has_its_file_and_line() {
    let lab = lab();
    lab.write("file", "node.id=1\nmin.insync.replicas=0");
    replay(&lab, "file")
        .code(2)
        .err_has("file:2: min.insync.replicas: has a value that is not accepted");
}

#[test]
fn useless_files_are_refused() {
    let lab = lab();
    for (text, message) in [
        (String::new(), "has no setting that isrlab uses"),
        ("log.dirs: /a\n".into(), "its settings are not simulated"),
        (
            "min.insync.replicas: ${N}".into(),
            "replace its placeholder",
        ),
        (
            "0 = KAFKA_MIN_INSYNC_REPLICAS=2".into(),
            "does not start the line",
        ),
        ("#".repeat(5_000_000), "is larger than"),
    ] {
        lab.write("file", text);
        replay(&lab, "file").code(2).err_has(message);
    }
}

#[test]
fn yaml_is_refused_with_the_command_of_the_guide() {
    let guide = std::fs::read_to_string(root().join("docs/guides/your-cluster.md")).unwrap();
    let command = guide
        .lines()
        .find(|line| line.starts_with("    yq "))
        .unwrap()
        .trim();

    let lab = lab();
    lab.write("flat.yaml", "min.insync.replicas: 2");
    lab.write(
        "nested",
        "  x_env: &shared\n    KAFKA_MIN_INSYNC_REPLICAS: 2",
    );
    lab.write("block", "extraConfig: |\n  min.insync.replicas=2");
    lab.write("list", "environment:\n- KAFKA_MIN_INSYNC_REPLICAS=2");
    lab.write("json", "{\"config\": {\n\"min.insync.replicas\": 2}}");
    for file in [
        "kafka.yaml",
        "compose.yml",
        "flat.yaml",
        "nested",
        "block",
        "list",
        "json",
    ] {
        replay(&lab, file).code(2).err_has(command);
    }
    lab.run_line("isrlab replay kafka.yaml")
        .code(2)
        .err_has(command);
}

#[test]
fn secrets_reach_no_output() {
    let lab = lab();
    let jaas = "sasl.jaas.config=Module required\n  password=\"hunter2\";\nhunter2\nhunter2.a.b c\n\
                listener.name.hunter2.plain.sasl.jaas.config=hunter2\nssl.hunter2\nproducer.hunter2=1\n";
    for (text, code) in [
        (
            format!("min.insync.replicas=2\nnode.id=1\nssl.key.password=hunter2\n{jaas}"),
            0,
        ),
        (
            "min.insync.replicas=2\\\nssl.key.password=hunter2\n".into(),
            2,
        ),
        ("acks=all hunter2\n".into(), 2),
        ("KAFKA_NUM_IO_THREADS=2\nKAFKA_hunter2=hunter2\n".into(), 0),
        (
            "node.id=1\nbroker.rack=hunter2\nKAFKA_VERSION=hunter2\nretention.ms=hunter2".into(),
            0,
        ),
        ("env:\n  password: \"hunter2\n  a: *hunter2\n".into(), 2),
    ] {
        lab.write("file", &text);
        let mut shown = replay_with_files(&lab, "file").code(code).shown();
        for command in ["replay", "validate", "replay t.toml --rule", "logs"] {
            shown += &lab
                .run_line(&format!("isrlab {command} file"))
                .code(2)
                .shown();
        }
        for name in lab
            .names("r")
            .iter()
            .filter(|name| lab.path("r").join(name).is_file())
        {
            shown += &String::from_utf8_lossy(&lab.bytes(&format!("r/{name}")));
        }
        assert!(!shown.contains("hunter2"), "{text}");
    }
}

#[test]
fn errors_quote_no_secret_of_a_scenario_or_an_unknown_file() {
    let lab = lab();
    for text in [
        "hunter2\n",
        "pin=12hunter\n",
        "key = 'hunter2'\n",
        "{\"auth\": \"hunter2\"}",
        "title = 'app'\nPassword = 'hunter2'\n",
        &format!("{SCENARIO}'sasl.jaas.config' = 'hunter2'\n"),
    ] {
        lab.write("file", text);
        for command in [
            "replay",
            "replay t.toml --rule",
            "replay t.toml --invariants",
        ] {
            let got = lab.run_line(&format!("isrlab {command} file")).code(2);
            assert!(!got.shown().contains("hunter"), "{}", got.shown());
        }
    }
}

#[test]
fn notes_name_a_misspelt_setting_and_the_right_controller() {
    let lab = lab();
    replay(&lab, "zookeeper.properties").err_has(
        "are for ZooKeeper, but KRaft is simulated under kafka-4.4; use a profile such as --profile kafka-3.9-zk\n",
    );
    let got = replay(&lab, "zookeeper.properties --profile kafka-2.7");
    assert!(!got.err.contains("KRaft"), "{}", got.shown());
    lab.write(
        "file",
        "process.roles=broker\nnum.io.threads=2\nmin.insync.replica=2\n",
    );
    replay(&lab, "file --profile kafka-2.7")
        .err_has("are for KRaft, but ZooKeeper is simulated under kafka-2.7")
        .err_has("not settings of Kafka: file:3 (did you mean \"min.insync.replicas\"?)");
    lab.write("file", "zookeeper.connect=z:1\nnum.io.threads=2");
    replay(&lab, "file").err_has("--profile kafka-3.9-zk");
}

#[test]
fn a_scenario_without_a_title_is_still_a_scenario() {
    let lab = lab();
    for topics in ["topic = [{ name = 't' }]", "topic=[{name='t'}]"] {
        lab.write("s.toml", format!("min.insync.replicas = 1\n{topics}"));
        lab.run_line("isrlab replay s.toml")
            .code(2)
            .err_has("it is a key of [settings]");
    }
}

#[test]
fn a_file_for_another_command_names_that_command() {
    let lab = lab();
    lab.write(
        "a.log",
        "[2025-03-04 10:00:00,000] INFO Kafka version: 4.4.0\n",
    );
    lab.write("rule.toml", "leaves = \"lag > 5\"\n");
    let commands = [
        ("replay", "t.toml", "`isrlab replay t.toml`"),
        ("logs", "a.log", "`isrlab logs a.log`"),
        ("replay t.toml --rule", "rule.toml", "--rule rule.toml`"),
        (
            "replay t.toml --properties",
            "producer.properties",
            "--properties producer.properties`",
        ),
        (
            "replay t.toml --properties",
            "server.properties",
            "--properties server.properties`",
        ),
        (
            "",
            "reassign.json",
            "kind = \"reassignment\" and file = \"reassign.json\"",
        ),
    ];
    for (reader, file, help) in commands {
        for (other, ..) in commands[..4].iter().filter(|(other, ..)| *other != reader) {
            lab.run_line(&format!("isrlab {other} {file}"))
                .code(2)
                .err_has(help);
        }
    }
    lab.run_line("isrlab validate rule.toml hybrid")
        .code(0)
        .out_is("rule.toml: valid rule: rule\nhybrid: valid rule: hybrid\n");
    lab.write("rule.toml", "leaves = \"lagg > 5\"\n");
    lab.run_line("isrlab validate rule.toml")
        .code(2)
        .err_has("rule.toml:1:");
}

#[test]
fn a_scenario_names_a_reassignment_plan() {
    let lab = lab();
    let fault = |name: &str, keys: &str| {
        format!("[[fault]]\nname = '{name}'\nkind = 'reassignment'\nat = '1s'\n{keys}\n")
    };
    let results = |faults: &str| {
        lab.write("s.toml", format!("{SCENARIO}{faults}"));
        lab.run_line("isrlab replay s.toml --out r --force --set metadata.time=0s")
            .code(0);
        // A plan is one request, so times can differ. Keep the columns from `topic` to `new_isr`.
        let change = |row: &str| row.split(',').skip(4).take(6).collect::<Vec<_>>().join(",");
        let mut changes: Vec<_> = lab.read("r/isr_changes.csv").lines().map(change).collect();
        changes.sort_unstable();
        changes
    };
    let by_hand = results(&fault("move", "replicas = [1, 2, 3]"));
    assert_eq!(results(&fault("move", "file = 'reassign.json'")), by_hand);

    let entry = |partition, replicas| {
        format!(
            r#"{{"topic":"orders","partition":{partition},"replicas":{replicas},"log_dirs":["any"]}}"#
        )
    };
    let write_plan = |entries: &[String]| {
        lab.write(
            "plan.json",
            format!(r#"{{"partitions":[{}]}}"#, entries.join(",")),
        )
    };
    write_plan(&[entry(0, "[3]"), entry(1, "[2,3]")]);
    let both = results(
        &(fault("move.orders-0", "replicas = [3]")
            + &fault("move.orders-1", "partition = 1\nreplicas = [2, 3]")),
    );
    assert_ne!(both, by_hand);
    assert_eq!(results(&fault("move", "file = 'plan.json'")), both);
    assert!(lab.read("r/plan.json").contains("log_dirs"));
    for (duration, verdict) in [
        ("5s", "for 2 partitions and finished at"),
        (
            "1050ms --set link.follower.latency=1h",
            "\"move\" had completed 0 of 2 partitions",
        ),
    ] {
        lab.run_line(&format!(
            "isrlab replay s.toml --no-files --set duration={duration}"
        ))
        .out_has(verdict);
    }

    for (keys, entries, message) in [
        (
            "file = '../plan.json'",
            vec![],
            "outside the scenario's folder",
        ),
        (
            "file = 't.toml'",
            vec![],
            "t.toml:1: is not a reassignment plan",
        ),
        (
            "file = 'plan.json'\npartition = 0",
            vec![],
            "cannot be combined",
        ),
        ("", vec![], "replicas: is missing"),
        ("file = 'plan.json'", vec![], "has no partitions"),
        (
            "file = 'plan.json'",
            vec![entry(2, "[1]")],
            "orders-2 does not exist",
        ),
        ("file = 'plan.json'", vec![entry(0, "[]")], "has 0 replicas"),
        (
            "file = 'plan.json'",
            vec![entry(0, "[7]")],
            "no broker has the id 7",
        ),
        (
            "file = 'plan.json'",
            vec![entry(0, "[1]"); 2],
            "is listed twice",
        ),
    ] {
        write_plan(&entries);
        lab.write("s.toml", format!("{SCENARIO}{}", fault("move", keys)));
        lab.run_line("isrlab validate s.toml")
            .code(2)
            .err_has(message);
    }
}

#[test]
fn fuzz_and_shrink_ignore_a_property_that_the_profile_lacks() {
    let lab = Lab::new();
    lab.write("server.properties", "log.message.timestamp.after.max.ms=5");
    // The crash loses a record, and little is left to shrink.
    let scenario = "title = 't'\nduration = '2s'\nbrokers = 2\ncompare = 'kafka-4.4'
        topic = [{ name = 't', replicas = [1, 2] }]
        producer = [{ name = 'p', acks = 1, rate = '5/s' }]
        link.follower.latency = '200ms'
        fault = [{ name = 'f', kind = 'crash', broker = 1, at = '1s' }]";
    lab.write("s.toml", scenario);
    for command in [
        "fuzz --seeds 1 --no-files --allow all --allow log.message.timestamp.after.max.ms",
        "shrink",
    ] {
        let options = "s.toml --profile kafka-3.3 --properties server.properties";
        lab.run_line(&format!("isrlab {command} {options}")).code(0);
    }
}

#[test]
fn a_setting_takes_effect_or_is_named() {
    run("replay gate.toml --seed 1 --strict --properties min-isr-3.properties")
        .code(1)
        .out_has("got 33.5");
    run("replay broker-killed --profile kafka-3.9 --properties min-isr-3.properties")
        .out_has("33.5");
    let typo = "replay gate.toml --seed 1 --properties typo.properties";
    run(typo)
        .code(3)
        .err_has("1 of 2 settings are used")
        .out_has("is not used");
    let lab = cases::lab();
    lab.write(
        "own.toml",
        lab.read("gate.toml")
            .replace("partitions = 3", "partitions = 3\nmin.insync.replicas = 2"),
    );
    run_in(
        &lab,
        "replay own.toml --seed 1 --strict --no-files --properties min-isr-3.properties",
    )
    .code(0)
    .err_has("which has its own min.insync.replicas = 2");
    run("replay gate.toml --seed 1 --strict --properties min-isr-3.properties --set min.insync.replicas=2")
        .code(0);
    run(
        "sweep gate.toml --seeds 1 --strict --properties min-isr-3.properties --vary min.insync.replicas=1,2",
    )
    .code(0);
}

#[test]
fn a_stored_command_has_the_exit_code_that_the_files_gave() {
    let lab = Lab::new();
    lab.write("t.toml", SCENARIO.replace("kafka-4.4", "kafka-3.9"));

    // Both commands read the file in the same way, so they take turns.
    let replay = "replay --seed 1";
    let sweep = "sweep --seeds 2";
    for (verb, more, code) in [
        (sweep, "producer.metadata.recovery.strategy=none", 0),
        (replay, "replica.lag.time.max.m=9000", 3),
        (replay, "producer.metadata.recovery.strategy=rebootstrap", 3),
        (
            sweep,
            "process.roles=broker\nbroker.session.timeout.ms=8000",
            3,
        ),
    ] {
        lab.write("file", format!("min.insync.replicas=2\n{more}"));
        let line = format!("isrlab {verb} t.toml --strict --properties file --force --out r");
        lab.run_line(&line).code(code);
        let manifest: Value = serde_json::from_str(&lab.read("r/manifest.json")).unwrap();
        let command = manifest["command"].as_str().unwrap();
        assert!(command.contains("--properties file"), "{command}");
        lab.run_line(&format!("{command} --no-files")).code(code);
    }
}

#[test]
fn a_varied_setting_of_a_file_does_not_count_as_used() {
    let sweep =
        "sweep gate.toml --seeds 1 --duration 1s --vary min.insync.replicas=1,2 --properties";
    run(&format!("{sweep} min-isr-3.properties")).err_has("0 of 1 settings are used");
}

#[test]
fn a_difference_says_why_and_what_resolves_it() {
    let lab = lab();
    lab.write("broker", "process.roles=broker\nmin.insync.replicas=2");
    lab.write("controller", "process.roles=controller");
    let replay = |options: &str| {
        lab.run_line(&format!(
            "isrlab replay t.toml --seed 1 --no-files --strict --properties broker {options}"
        ))
    };

    replay("")
        .code(3)
        .out_has("? the settings of the controllers are unknown (broker)");
    replay("--allow controllers").code(0);
    lab.run_line(
        "isrlab fuzz t.toml --no-files --strict --seeds 1 --allow all --properties broker",
    )
    .code(3)
    .out_has("the settings of the controllers are unknown");

    let both = "--properties controller";
    replay(both)
        .code(3)
        .out_has("? min.insync.replicas=2 is not in force (broker:2)")
        .out_has("They have Kafka's default of 1, because controller lacks the setting")
        .out_has(
            "--entity-default --alter --add-config min.insync.replicas=2` on a running cluster",
        );
    replay(&format!("{both} --allow min.insync.replicas"))
        .code(0)
        .out_has("which is allowed");

    lab.write(
        "controller",
        "process.roles=controller\nmin.insync.replicas=2",
    );
    replay(both)
        .code(0)
        .out_has("so no file proves it")
        .out_has("Passed.");
}

#[test]
fn the_utf_16_of_windows_powershell_is_read() {
    let lab = lab();
    let utf_16 = |text: &str| -> Vec<u8> {
        format!("\u{FEFF}{text}\r\n")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect()
    };
    lab.write("rule.toml", utf_16("leaves = 'lag > 5'"));
    lab.run_line("isrlab validate rule.toml")
        .code(0)
        .out_has("valid rule");

    lab.write(
        "a.log",
        utf_16("[2025-03-04 10:00:00,000] INFO Kafka version: 4.4.0"),
    );
    lab.run_line("isrlab logs a.log")
        .code(0)
        .out_has("Kafka 4.4.0");
}

#[test]
fn a_logged_default_that_other_settings_overrule_is_corrected() {
    for (logged, in_scenario, corrected) in [
        (
            "acks = 1\n\tenable.idempotence = true",
            "enable.idempotence = true",
            "enable.idempotence=false",
        ),
        (
            "delivery.timeout.ms = 120000\n\tlinger.ms = 5\n\trequest.timeout.ms = 150000",
            "delivery.timeout.ms = 200000",
            "delivery.timeout.ms=150005",
        ),
    ] {
        let lab = Lab::new();
        let rate = "rate = \"5/s\"";
        let scenario = SCENARIO.replace(rate, &format!("{rate}\n{in_scenario}"));
        lab.write("t.toml", scenario);
        let log = format!(
            "[2027-01-04 10:00:00,000] INFO ProducerConfig values: \n\t{logged}\n \
             (org.apache.kafka.clients.producer.ProducerConfig)\n\
             [2027-01-04 10:00:00,100] INFO Kafka version: 3.0.0 (org.apache.kafka.common.utils.AppInfoParser)\n"
        );
        lab.write("producer.log", log);

        replay(&lab, "producer.log")
            .code(0)
            .err_has(&format!("default producer.app.{corrected} replaces"));
    }
}
