//! A gate passes for good settings, and takes what users write. The files are in `cli/tests/inputs`.

use std::collections::BTreeSet;

use crate::common::{Got, Lab};

fn lab() -> Lab {
    Lab::with_files_of("cli/tests/inputs")
}

#[track_caller]
fn replay(lab: &Lab, arguments: &str) -> Got {
    lab.run_line(&format!("isrlab replay {arguments} --strict --no-files"))
}

/// For tests of settings, which every seed reads in the same way.
#[track_caller]
fn replay_one_seed(lab: &Lab, arguments: &str) -> Got {
    replay(lab, &format!("{arguments} --seed 1"))
}

/// Returns the overrides that the settings files of a short run of `cluster.toml` have become.
#[track_caller]
fn overrides(lab: &Lab, options: &str) -> Vec<String> {
    // A sweep stores the same overrides as a replay, and draws no figures of the run.
    let command = "isrlab sweep cluster.toml --seeds 1 --duration 1s --strict --out out --force";
    lab.run_line(&format!("{command} {options}")).code(0);
    let plan = lab.json("out/plan.json");
    let layers = plan["layers"].as_array().unwrap().iter();
    let properties = layers.filter(|layer| layer["kind"] == "property");
    properties
        .map(|layer| layer["text"].as_str().unwrap().to_owned())
        .collect()
}

/// Writes `s.toml`: the cluster of `cluster.toml`, with these further lines.
fn write_scenario(lab: &Lab, lines: &str) {
    lab.write("s.toml", lab.read("cluster.toml") + lines);
}

/// The pause happens only if its random time is after the restart at 4 s.
const OCCASIONAL_PAUSE: &str = r#"
fault = [
  { name = "down", kind = "crash", broker = 1, at = "1s", restart.after = "3s" },
  { name = "pause", kind = "pause", broker = 1, at = "2s", spread = "4s", for = "1s" },
]
"#;

#[test]
fn a_fault_that_happened_in_one_seed_has_happened() {
    let lab = lab();
    let expect =
        r#"expect = [{ that = "limit", given = 'fault("pause")', holds = "records_lost == 0" }]"#;
    write_scenario(&lab, &format!("{OCCASIONAL_PAUSE}{expect}"));

    let happened = (1..=4).filter(|seed| replay(&lab, &format!("s.toml --seed {seed}")).code == 0);
    let happened = happened.count();
    assert!((1..4).contains(&happened), "{happened}");
    replay(&lab, "s.toml --seeds 4")
        .code(0)
        .out_has(&format!(
            "The fault \"pause\" happened in {happened} of 4 seeds."
        ))
        .out_has("✓ limit");

    // Each combination needs a seed of its own.
    lab.run_line(
        "isrlab sweep s.toml --seeds 4 --vary fault.down.restart.after=3s,6s --strict --no-files",
    )
    .code(3)
    .out_has("the fault \"pause\" never happened")
    .out_has("of 4 seeds in 1 combination.");
}

#[test]
fn the_rows_of_the_summary_are_incomplete_only_if_no_seed_had_the_fault() {
    let lab = lab();
    write_scenario(&lab, OCCASIONAL_PAUSE);
    lab.run_line(
        "isrlab sweep s.toml --seeds 4 --vary fault.down.restart.after=6s,3s --strict --out out",
    )
    .code(3);

    let rows = lab.rows("out/summary.csv");
    let is_incomplete = rows.iter().map(|row| row["outcome"] == "incomplete");
    assert_eq!(
        is_incomplete.collect::<Vec<_>>(),
        [[true; 4], [false; 4]].concat()
    );
}

#[test]
fn a_fault_slows_a_stopped_broker_only_if_that_starts_in_time() {
    let lab = lab();
    for keys in [
        "kind = 'slow-disk', extra = '10ms'",
        "kind = 'slow-network', network.bandwidth = '1MB'",
        "kind = 'link-delay', extra = '10ms'",
    ] {
        // The broker is down from 1 s to 4 s.
        for (length, code) in [("1s", 3), ("3s", 0)] {
            let faults = format!(
                "fault = [{{ name = 'down', kind = 'crash', broker = 1, at = '1s', restart.after = '3s' }},
                    {{ name = 'slow', {keys}, broker = 1, at = '2s', for = '{length}' }}]"
            );
            write_scenario(&lab, &faults);
            let got = replay(&lab, "s.toml").code(code);
            if code == 3 {
                got.out_has("the broker was not running");
            }
        }
    }
}

#[test]
fn a_fault_happens_although_one_of_its_brokers_is_stopped() {
    let lab = lab();
    let faults =
        "fault = [{ name = 'down', kind = 'crash', broker = 3, at = '1s', restart.after = '3s' },
        { name = 'disks', kind = 'disk-loss', brokers = [2, 3], at = '2s', restart.after = '1s' }]";
    write_scenario(&lab, faults);
    replay(&lab, "s.toml").out_lacks("happened");

    // A crash needs its brokers to be down, and they are.
    write_scenario(&lab, &faults.replace("disk-loss", "crash"));
    replay(&lab, "s.toml").out_lacks("happened");
}

#[test]
fn a_scenario_without_a_title_is_not_taken_for_settings() {
    let lab = lab();
    lab.write("s.toml", "duration = '1s'\nmin.insync.replicas = 2");
    let got = replay(&lab, "s.toml").code(2);
    assert!(!got.err.contains("looks like"), "{}", got.err);
}

#[test]
fn a_false_limit_also_fails_in_a_seed_without_its_fault() {
    let lab = lab();
    let expect = r#"expect = [{ that = "limit", given = 'fault("pause")', holds = "records_offered == 0" }]"#;
    write_scenario(&lab, &format!("{OCCASIONAL_PAUSE}{expect}"));
    replay(&lab, "s.toml --seeds 4")
        .code(1)
        .out_has("4 of 4 seeds failed");
}

#[test]
fn a_random_broker_is_one_that_is_running() {
    let lab = lab();
    replay(&lab, "crash-while-down.toml")
        .code(3)
        .out_has("the broker was not running");

    // Broker 1 is down at that time.
    let mut picked = BTreeSet::new();
    for seed in 1..=4 {
        let options =
            format!("crash-while-down.toml --set fault.crash.broker=random --seed {seed}");
        let got = replay(&lab, &options).code(0);
        let (_, rest) = got
            .out
            .split_once("The fault \"crash\" picked broker ")
            .unwrap();
        picked.insert(rest[..1].to_owned());
    }
    assert_eq!(picked, ["2".to_owned(), "3".to_owned()].into());
}

#[test]
fn a_random_broker_moves_no_other_draw() {
    let lab = lab();
    for kind in ["pause", "link-stall"] {
        let fault =
            format!(r#"kind = "{kind}", broker = "random", at = "1s", spread = "2s", for = "1s""#);
        write_scenario(&lab, &format!("fault = [{{ name = \"f\", {fault} }}]"));

        let command = "isrlab replay s.toml --duration 5s --seed 1 --strict --force";
        let got = lab.run_line(&format!("{command} --out random")).code(0);
        let (_, rest) = got.out.split_once("picked broker ").unwrap();
        lab.run_line(&format!(
            "{command} --out fixed --set fault.f.broker={}",
            &rest[..1]
        ))
        .code(0);
        for table in ["events.csv", "summary.csv"] {
            assert_eq!(
                lab.read(&format!("random/{table}")),
                lab.read(&format!("fixed/{table}"))
            );
        }
    }
}

#[test]
fn a_random_broker_needs_a_running_one() {
    let lab = lab();
    let all_down =
        r#"{ name = "all", kind = "crash", brokers = "all", at = "1s", restart.after = "2s" }"#;
    for keys in [
        r#"kind = "crash""#,
        r#"kind = "link-stall", for = "1s""#,
        r#"kind = "hold", message = "fetch", for = "1s""#,
        r#"kind = "rolling-restart""#,
    ] {
        let fault = format!(r#"{{ name = "f", broker = "random", at = "2s", {keys} }}"#);
        write_scenario(&lab, &format!("fault = [{all_down}, {fault}]"));
        replay(&lab, "s.toml")
            .code(3)
            .out_has("no broker was running");
    }
}

#[test]
fn a_search_offers_all_fixes_only_if_they_remove_every_finding() {
    let lab = lab();
    lab.run_line("isrlab init").code(0);
    let search = "isrlab fuzz mine.toml --seed 122 --seeds 1 --strict --no-shrink --no-files";
    let offer = "try --set fixed=all";

    lab.run_line(search)
        .code(1)
        .out_has("cleared-elr")
        .out_has(offer);
    lab.run_line(&format!("{search} --set fixed=all")).code(0);
    lab.run_line(&format!("{search} --set fixed=KAFKA-8733"))
        .out_has("try --set fixed=KAFKA-8733,all");
    lab.run_line(&format!("{search} --set min.insync.replicas=1"))
        .code(1)
        .out_lacks(offer);
}

#[test]
fn a_new_rate_keeps_the_kind_of_arrivals() {
    let lab = lab();
    let offered = |options: &str| {
        let command = "isrlab replay cluster.toml --duration 2s --no-files --format json";
        let results = lab.run_line(&format!("{command} {options}")).code(0).json();
        results["cells"][0]["metrics"]["records_offered"]["mean"].clone()
    };
    let poisson = "--set producer.app.arrivals.kind=poisson";
    let by_table = offered(&format!("{poisson} --set producer.app.arrivals.rate=100/s"));
    assert_eq!(
        offered(&format!("{poisson} --set producer.app.rate=100/s")),
        by_table
    );
    assert_eq!(
        offered(&format!("{poisson} --set producer.rate=100/s")),
        by_table
    );
    assert_ne!(offered("--set producer.app.rate=100/s"), by_table);

    let recorded = r#"--set 'producer.app.arrivals={kind="recorded",times=["1s"]}'"#;
    replay(
        &lab,
        &format!("cluster.toml {recorded} --set producer.app.rate=5/s"),
    )
    .code(2)
    .err_has("have no single rate");
}

#[test]
fn a_setting_that_the_version_ignores_is_unused() {
    let lab = lab();
    let files = "two-brokers.toml --properties managed.properties";
    replay_one_seed(&lab, files)
        .code(3)
        .out_has("the setting unclean.leader.election.enable is not used")
        .out_has("--profile kafka-3.6-zk");
    replay_one_seed(&lab, &format!("{files} --profile kafka-3.6-zk"))
        .code(1)
        .out_has("600");

    for (options, code) in [
        (
            "--profile kafka-3.8 --set unclean.leader.election.enable=false",
            0,
        ),
        (
            "--profile kafka-3.8 --set topic.orders.unclean.leader.election.enable=true",
            3,
        ),
        (
            "--profile kafka-3.9 --set unclean.leader.election.enable=true",
            0,
        ),
        (
            "--profile kafka-2.0 --set producer.app.delivery.timeout.ms=40s",
            3,
        ),
        (
            "--profile kafka-2.1 --set producer.app.delivery.timeout.ms=40s",
            0,
        ),
        (
            "--profile kafka-0.10.0 --set replica.fetch.response.max.bytes=100",
            3,
        ),
    ] {
        replay_one_seed(&lab, &format!("cluster.toml --duration 1s {options}")).code(code);
    }
    write_scenario(&lab, "settings.unclean.leader.election.enable = true\n");
    replay_one_seed(&lab, "s.toml --duration 1s --profile kafka-3.8")
        .code(3)
        .out_has("s.toml:7");
}

#[test]
fn the_settings_that_a_producer_logs_are_read_in_any_layout() {
    let lab = lab();
    let block = lab.read("producer.txt");
    let prefixed: String = block
        .lines()
        .map(|line| format!("app-1  | {line}\n"))
        .collect();
    lab.write("compose.log", prefixed);
    let record = serde_json::json!({ "level": "INFO", "message": block });
    lab.write("json.log", record.to_string());

    let docker = block.lines().map(|line| {
        serde_json::json!({ "log": format!("{line}\n"), "stream": "stdout" }).to_string() + "\n"
    });
    lab.write("docker.log", docker.collect::<String>());
    let record = serde_json::json!({ "level": "INFO", "message": block });
    lab.write("pretty.log", format!("{record:#}"));

    lab.write("syslog.log", block.replace("\n\t", "#012#011"));
    lab.write("flat.log", block.replace('\n', " "));
    lab.write("spaced.log", block.replace('\n', "\r\n\r\n"));
    lab.write(
        "mixed.log",
        block.replace("\tlinger", "INFO another line\n\tlinger"),
    );
    lab.write(
        "comment.txt",
        "# from ProducerConfig values:\nacks=1\nlinger.ms=20\n",
    );

    for file in [
        "producer.txt",
        "compose.log",
        "json.log",
        "docker.log",
        "pretty.log",
        "syslog.log",
        "flat.log",
        "spaced.log",
        "mixed.log",
        "comment.txt",
    ] {
        assert_eq!(
            overrides(
                &lab,
                &format!("--properties {file} --allow acks --allow partial-log")
            ),
            ["producer.app.acks=1", "producer.app.linger.ms=20"],
            "{file}"
        );
    }
}

#[test]
fn no_default_in_a_real_log_is_unused() {
    let lab = lab();
    write_scenario(&lab, "consumer = [{ name = \"reader\" }]\n");
    for (version, profiles) in [
        ("4.4.0", ["kafka-4.4", "kafka-3.6"]),
        ("2.8.2", ["kafka-2.8", "kafka-3.9-zk"]),
    ] {
        let files = ["broker", "producer", "consumer"];
        let files = files.map(|owner| format!("--properties {owner}-{version}.log"));
        for profile in profiles {
            let options = format!(
                "s.toml --duration 1s --profile {profile} --allow version --allow acks {}",
                files.join(" ")
            );
            replay_one_seed(&lab, &options).code(0);
        }
    }

    // The default of `metadata.recovery.strategy` was `none` until Kafka 4.0 added the second setting.
    let old = "ProducerConfig values: \n\tacks = -1\n\tmetadata.recovery.strategy = none\n\ttransactional.id = null\n";
    lab.write("3.9.log", old);
    lab.write(
        "4.0.log",
        format!("{old}\tmetadata.recovery.rebootstrap.trigger.ms = 300000\n"),
    );
    replay_one_seed(
        &lab,
        "s.toml --duration 1s --properties 3.9.log --allow partial-log",
    )
    .code(0);
    replay_one_seed(
        &lab,
        "s.toml --duration 1s --properties 4.0.log --allow partial-log",
    )
    .code(3);
}

#[test]
fn a_note_names_the_value_that_a_default_replaces() {
    let lab = lab();
    let scenario = lab
        .read("cluster.toml")
        .replace("rate =", "acks = \"all\", rate =");
    lab.write("s.toml", scenario);
    replay_one_seed(&lab, "s.toml --duration 1s --properties producer-2.8.2.log")
        .code(3)
        .err_has("Kafka's default producer.app.acks=1 replaces acks=all (s.toml:6)")
        .err_has("client 2.8.2 is simulated");
}

#[test]
fn a_dynamic_value_wins_over_a_logged_one() {
    let lab = lab();
    assert_eq!(
        overrides(&lab, "--properties broker.txt"),
        ["min.insync.replicas=3", "num.replica.fetchers=4"]
    );

    // The recorded cluster has one broker, so the dynamic value says nothing about the other two.
    let (log, dynamic) = (
        "--profile kafka-4.4 --properties broker-4.4.0.log",
        "--properties configs-4.4.0.txt",
    );
    assert!(overrides(&lab, log).contains(&"num.replica.fetchers=2".to_owned()));
    lab.write(
        "both.txt",
        lab.read("broker-4.4.0.log") + &lab.read("configs-4.4.0.txt"),
    );
    for options in [
        format!("{dynamic} {log}"),
        "--profile kafka-4.4 --properties both.txt".to_owned(),
    ] {
        let applied = overrides(&lab, &format!("{options} --allow num.replica.fetchers"));
        for setting in ["min.insync.replicas=1", "num.replica.fetchers=3"] {
            assert!(applied.contains(&setting.to_owned()), "{applied:?}");
        }
    }

    // The simulated brokers share their settings, so broker 2 must have the value too.
    lab.write(
        "two.txt",
        lab.read("configs-4.4.0.txt") + "Dynamic configs for broker 2 are:\n",
    );
    replay_one_seed(&lab, "cluster.toml --duration 1s --properties two.txt")
        .code(3)
        .out_has("the brokers disagree on num.replica.fetchers");
}

#[test]
fn only_the_latest_block_of_a_broker_counts() {
    let lab = lab();
    let block = |class: &str, line: &str| {
        format!("INFO {class} values: \n\tnode.id = 1\n\t{line}\n (k.{class})\n")
    };
    let blocks = [
        block("KafkaConfig", "min.insync.replicas = 3"),
        block("KafkaConfig", "min.insync.replicas = 2"),
        block("ProducerConfig", "acks = 0"),
    ];
    lab.write("server.log", blocks.concat());
    assert_eq!(
        overrides(&lab, "--properties server.log --allow partial-log"),
        ["min.insync.replicas=2"]
    );
}

#[test]
fn a_sensitive_value_is_never_printed() {
    let lab = lab();
    let name = "follower.replication.throttled.rate";
    lab.write(
        "hidden.txt",
        format!(
            "  {name}=hunter2 sensitive=true synonyms={{DYNAMIC_BROKER_CONFIG:{name}=hunter2}}\n  \
             ssl.key.password=hunter2 sensitive=true synonyms={{STATIC_BROKER_CONFIG:ssl.key.password=hunter2}}\n"
        ),
    );
    let got = replay_one_seed(
        &lab,
        "cluster.toml --duration 1s --properties hidden.txt --verbose",
    )
    .code(3)
    .out_has("Kafka has hidden its value");
    assert!(!got.shown().contains("hunter2"));
}

#[test]
fn the_output_about_a_topic_is_refused() {
    let lab = lab();
    let setting = "  min.insync.replicas=2 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:min.insync.replicas=2}";
    for text in ["Dynamic configs for topic orders are:", setting] {
        lab.write("topic.txt", text);
        replay_one_seed(&lab, "cluster.toml --properties topic.txt")
            .code(2)
            .err_has("looks like the settings of a topic");
    }
}

#[test]
fn a_text_that_only_resembles_a_dump_loses_no_setting() {
    let lab = lab();
    for (text, code) in [
        ("INFO KafkaConfig values: min.insync.replicas=3", 2),
        ("Configs for brokers '1' are min.insync.replicas=3", 2),
        (
            "Dynamic configs for broker 1 are:\n  min.insync.replicas=3",
            2,
        ),
        ("Dynamic configs for broker 1 are:\n", 0),
        ("\tmin.insync.replica = 2\n\tnum.replica.fetchers = 2", 3),
    ] {
        lab.write("a.txt", text);
        replay_one_seed(&lab, "cluster.toml --duration 1s --properties a.txt").code(code);
    }
}

#[test]
fn the_settings_of_an_authorizer_are_known() {
    replay_one_seed(
        &lab(),
        "cluster.toml --duration 1s --properties authorizer.properties --verbose",
    )
    .code(0)
    .err_has("not simulated: allow.everyone.if.no.acl.found");
}

#[test]
fn logs_reads_state_lines_and_elections_from_the_elr() {
    let lab = lab();
    lab.run_line("isrlab logs follower.log --out out")
        .code(0)
        .out_has("1 ISR removal, 1 ISR addition and 1 leader change")
        .out_has("09:00:03.200 4 5 1 orders-2");
    lab.run_line("isrlab logs controller.log")
        .code(0)
        .out_has("2 partitions had no leader")
        .out_has("08:12:45.300 none 4 (from the ELR) 2")
        .out_lacks("ISR addition");
    lab.run_line("isrlab logs controller.log --out o").code(0);
    assert!(lab.rows("o/isr_changes.csv").is_empty());

    let restart = lab
        .run_line("isrlab logs other-layout.log --format json")
        .json();
    assert_eq!(restart["brokers"][2]["change"], "started");
}

#[test]
fn an_election_that_two_lines_report_is_counted_once() {
    let lab = lab();
    let change = "[2026-04-07 08:12:45,301] DEBUG [QuorumController id=9] Partition change for orders-0 with topic ID \
                  q3JmW0c1TzeX7nVb5uKd2A: isr: [] -> [4], leader: -1 -> 4, leaderEpoch: 3 -> 4, partitionEpoch: 5 -> 6\n";
    lab.write("both.log", lab.read("controller.log") + change);
    lab.run_line("isrlab logs both.log")
        .out_has("4 (from the ELR) 2 orders-0 and orders-1");
}

#[test]
fn validate_accepts_a_formula_that_an_option_will_add() {
    lab()
        .run_line("isrlab validate custom-formula.toml")
        .code(0)
        .err_has("needs a --rule");
}

#[test]
fn a_key_with_a_wrong_start_gets_a_suggestion() {
    let lab = lab();
    for (given, meant) in [
        ("prodcuer.app.acks=1", "producer.app.acks"),
        ("app.acks=1", "producer.app.acks"),
        ("arrivals.rate=5/s", "producer.app.arrivals.rate"),
    ] {
        replay_one_seed(&lab, &format!("cluster.toml --set {given}"))
            .code(2)
            .err_has(&format!("did you mean \"{meant}\"?"));
    }
}

#[test]
fn logs_counts_a_new_replica_as_an_addition_but_not_an_unclean_leader() {
    let lab = lab();
    for (kind, replicas, has_joined) in [
        ("UNCLEAN partition", "", false),
        ("partition", "replicas: [2, 1] -> [2], ", true),
    ] {
        let line = format!(
            "[2026-04-07 08:12:45,300] INFO {kind} change for t-0 with topic ID q3JmW0c1TzeX7nVb5uKd2A: \
             {replicas}isr: [1] -> [2], leader: 1 -> 2, leaderEpoch: 0 -> 1, partitionEpoch: 1 -> 2 \
             (org.apache.kafka.controller.ReplicationControlManager)\n"
        );
        lab.write("elected.log", line);
        let got = lab.run_line("isrlab logs elected.log").code(0);
        assert_eq!(got.out.contains("1 ISR addition"), has_joined);
        got.out_has("1 ISR removal");
    }
}
