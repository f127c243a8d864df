//! A file of settings means what it means to Kafka, to librdkafka, or to the Docker image that reads it.

use crate::common::{Got, Lab};

const SCENARIO: &str = "title = 't'\nduration = '1s'\nbrokers = 3\ncompare = 'kafka-4.4'
    topic = [{ name = 'a', replication.factor = 3 }, { name = 'copy', replication.factor = 2 }]
    producer = [{ name = 'p', topic = 'a', rate = '5/s' }]
    consumer = [{ name = 'c', topic = 'a' }]
    mirror = [{ name = 'east', source = 'a', target = 'copy' }]";

const APACHE: &str = "KAFKA_NODE_ID=1\nKAFKA_PROCESS_ROLES=broker,controller\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1\n";
const FLOW: &str = "clusters = east, west\neast->west.enabled = true\n";

/// Runs a quiet cluster. The `files` get the names `f0`, `f1` and so on.
#[track_caller]
fn run_in(lab: &Lab, verb: &str, files: &[impl AsRef<[u8]>], options: &str) -> Got {
    lab.write("s.toml", SCENARIO);
    // No seed changes how a file is read.
    let mut command = format!("isrlab {verb} s.toml --seeds 1 --strict {options}");
    for (index, bytes) in files.iter().enumerate() {
        lab.write(&format!("f{index}"), bytes);
        command += &format!(" --properties f{index}");
    }
    lab.run_line(&command)
}

#[track_caller]
fn replay_in(lab: &Lab, files: &[impl AsRef<[u8]>], options: &str) -> Got {
    run_in(lab, "replay", files, options)
}

#[track_caller]
fn replay(file: impl AsRef<[u8]>) -> Got {
    replay_in(&Lab::new(), &[file], "--no-files")
}

/// Asserts that a file passes, and gives the scenario this override.
#[track_caller]
fn check_applies(file: impl AsRef<[u8]>, expected: &str) {
    let lab = Lab::new();
    // A sweep stores the same overrides as a replay, and draws no figures of the run.
    run_in(&lab, "sweep", &[file], "--out r").code(0);
    let plan = lab.json("r/plan.json");
    let layers = &plan["layers"].as_array().unwrap()[1..];
    assert!(
        layers.iter().any(|layer| layer["text"] == expected),
        "{layers:?}"
    );
}

fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn bitnami() -> String {
    APACHE.replace("KAFKA_", "KAFKA_CFG_")
}

#[test]
fn a_file_that_kafka_refuses_is_refused_with_the_cause() {
    for (file, cause) in [
        ("log.dirs=C:\\users\\kafka", "f0:1: has a \\u without"),
        ("min.insync.replicas=2\u{A0}", "no-break space"),
        ("broker.session.timeout.ms=3000000000", "to 2147483647"),
        ("acks=ALL", "all or -1 or 0 or 1"),
        ("acks=all\nmax.in.flight.requests.per.connection=6", "f0:2"),
        ("node.id=1\nnum.partitions=3 # three", "a line of its own"),
        ("node.id=1\nlog.segment.bytes=1000", "from 1048576"),
        ("node.id=1\nnum.partitions=", "give it a value"),
        ("node.id=1\nnum.partitions=50%", "an integer from 1"),
        ("log.retention.hours=0", "f0:1: log.retention.hours is 0"),
        ("log.retention.hours=1\nlog.retention.minutes=0", "f0:2"),
        (
            "node.id=1\nsecurity.inter.broker.protocol=ssl",
            "PLAINTEXT or SSL",
        ),
        ("process.roles=\"broker\"", "remove the quotes"),
        ("process.roles=${env:ROLES}", "replace its placeholder"),
        (
            "controller.quorum.voters={{ voters }}",
            "replace its placeholder",
        ),
        ("message.timeout.ms=9000\nlinger.ms=900001", "to 900000"),
        (
            "message.timeout.ms=9000\nbuffer.memory=9",
            "librdkafka refuses",
        ),
    ] {
        replay(file).code(2).err_has(cause);
    }
}

#[test]
fn a_file_that_its_reader_accepts_is_read() {
    let min_isr = "min.insync.replicas=2";
    for (file, expected) in [
        (
            "# C:\\users\ntitle=\\ud83d\\ude00\nmin.insync.replicas=2\\",
            min_isr,
        ),
        ("node.id=${ID}\nmin.insync.replicas=2", min_isr),
        (
            "log.retention.hours=0\nlog.retention.ms=9000",
            "log.retention.ms=9000",
        ),
        (
            "log.cleaner.io.buffer.load.factor=0.9d\nmin.insync.replicas=2",
            min_isr,
        ),
        ("request.required.acks=ALL", "producer.p.acks=all"),
        ("queue.buffering.max.ms=0.5", "producer.p.linger.ms=1"),
        ("message.send.max.retries=010", "producer.p.retries=8"),
        (
            "request.required.acks=all\nenable.idempotence=1",
            "producer.p.enable.idempotence=true",
        ),
    ] {
        check_applies(file, expected);
    }
}

#[test]
fn the_version_decides_on_a_limit_of_kafka_4() {
    let files = [
        "acks=all\nmax.in.flight.requests.per.connection=6",
        "node.id=1\nlog.segment.bytes=1000",
    ];
    replay_in(&Lab::new(), &files, "--no-files --profile kafka-3.9").code(0);
}

#[test]
fn old_versions_take_a_protocol_in_lower_case() {
    let file = "min.insync.replicas=2\nsecurity.inter.broker.protocol=ssl";
    replay_in(&Lab::new(), &[file], "--no-files --profile kafka-2.8").code(0);
}

#[test]
fn a_value_that_only_a_producer_takes_shows_whose_file_it_is() {
    replay("compression.type=none").code(0);
    replay("node.id=1\ncompression.type=none")
        .code(2)
        .err_has("uncompressed");
}

#[test]
fn a_scenario_with_lone_carriage_returns_is_no_properties_file() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        "# a\rtitle = 't'\r[settings]\rmin.insync.replicas = 2\r",
    );
    lab.run_line("isrlab replay s.toml")
        .code(2)
        .err_has("carriage return");
}

#[test]
fn a_valid_value_that_is_not_simulated_is_unused() {
    replay("group.id=a\nauto.offset.reset=none")
        .code(3)
        .out_has("--allow auto.offset.reset");
}

#[test]
fn only_kafka_fails_to_read_utf_16() {
    let line = "min.insync.replicas=2";
    let appended = [b"node.id=1\n".to_vec(), utf_16(line)].concat();
    for file in [utf_16(&format!("\u{FEFF}{line}")), appended] {
        replay(file).code(2).err_has("in UTF-16");
    }

    for text in [
        format!("  {line} sensitive=false synonyms={{DYNAMIC_DEFAULT_BROKER_CONFIG:{line}}}"),
        "KAFKA_MIN_INSYNC_REPLICAS=2".to_owned(),
    ] {
        check_applies(utf_16(&format!("\u{FEFF}{text}\r\n")), line);
    }
}

#[test]
fn variables_are_read_as_shells_and_docker_write_them() {
    for file in [
        "\u{FEFF}KAFKA_MIN_INSYNC_REPLICAS=2\r\n",
        "PS1=\\u@\\h\nHOME=C:\\\nKAFKA_MIN_INSYNC_REPLICAS=2",
        "declare -x KAFKA_MIN_INSYNC_REPLICAS=\"2\" # two",
    ] {
        check_applies(file, "min.insync.replicas=2");
    }
    for file in [
        "[PATH=/bin KAFKA_NODE_ID=1 KAFKA_MIN_INSYNC_REPLICAS=2]",
        "KAFKA_NODE_ID=1\nENV KAFKA_MIN_INSYNC_REPLICAS=2",
    ] {
        replay(file).code(2).err_has("docker exec CONTAINER env");
    }
}

#[test]
fn the_id_and_the_roles_decide_on_the_image() {
    let (plain, with_cfg) = (
        "KAFKA_MIN_INSYNC_REPLICAS=2\n",
        "KAFKA_CFG_MIN_INSYNC_REPLICAS=2\n",
    );
    let zookeeper = "KAFKA_BROKER_ID=1\nKAFKA_CFG_LOG_DIRS=a\n";
    for (node, line, reason) in [
        (APACHE, with_cfg, "only Bitnami's image reads"),
        (&bitnami(), plain, "which ignores this one"),
        (zookeeper, plain, "do not show the image"),
    ] {
        replay(format!("{node}{line}")).code(3).out_has(reason);
        replay_in(&Lab::new(), &[node, line], "--no-files")
            .code(3)
            .out_has(reason);
        check_applies(format!("{node}{plain}{with_cfg}"), "min.insync.replicas=2");
    }
}

#[test]
fn bitnami_has_aliases() {
    let node = bitnami();
    let factor = format!("{node}KAFKA_DEFAULT_REPLICATION_FACTOR=3");
    replay_in(
        &Lab::new(),
        &[factor],
        "--no-files --set topic.copy.replication.factor=3",
    )
    .code(0);
    check_applies(
        format!("{node}KAFKA_MAX_MESSAGE_BYTES=5000"),
        "message.max.bytes=5000",
    );

    let both = format!("{node}KAFKA_NUM_IO_THREADS=2\nKAFKA_CFG_NUM_IO_THREADS=3");
    replay(both).code(3).out_has("f0:5");
}

#[test]
fn the_factor_of_a_mirror_is_compared_with_its_target() {
    for (lines, code) in [
        ("", 0),
        ("replication.factor = 2", 0),
        ("replication.factor = 1", 3),
        (
            "replication.factor = 1\neast->west.replication.factor = 2",
            0,
        ),
        ("replication.factor = ${env:FACTOR}", 2),
    ] {
        replay(format!("{FLOW}{lines}")).code(code);
    }
}

#[test]
fn the_output_of_kafka_configs_may_have_a_prefix_but_no_wrapped_line() {
    let line = "num.io.threads=3 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:num.io.threads=3}";
    let dump = format!("job | Dynamic configs for broker 2 are:\njob |   {line}\n");
    replay(dump).code(3).out_has("node 2 has 3");

    let wrapped = line.replace("_BROKER", "\n_BROKER");
    replay(format!("Dynamic configs for broker 2 are:\n  {wrapped}"))
        .code(2)
        .err_has("f0:2");
}

#[test]
fn the_end_of_a_logged_block_is_no_properties_file() {
    let tail = "\tunclean.leader.election.enable = false\n (kafka.server.KafkaConfig)\n";
    replay(tail).code(2).err_has("lacks its heading");
}
