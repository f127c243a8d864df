//! The commands in `scenarios/tests/gate`, and the edges of the rules that decide them.

use crate::cases::run_in;
use crate::common::{Got, Lab, files, root};

fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/gate")
}

/// Calls [`replay_seeds`] with one seed, which is enough for a rule that judges each run.
#[track_caller]
fn replay(name: &str, edits: &[(&str, &str)], options: &str) -> Got {
    replay_seeds(name, edits, &format!("--seed 1 {options}"))
}

/// Replays a file of that folder with `--strict`, after each replacement in `edits`.
#[track_caller]
fn replay_seeds(name: &str, edits: &[(&str, &str)], options: &str) -> Got {
    let lab = lab();
    let mut text = lab.read(&format!("{name}.toml"));
    for (old, new) in edits {
        assert!(text.contains(old), "{old}");
        text = text.replace(old, new);
    }
    lab.write("s.toml", text);
    run_in(
        &lab,
        format!("replay s.toml --strict --no-files {options}").trim(),
    )
}

/// Runs the commands of `cases.tsv` for which `is_selected` holds, and compares their exit codes.
fn assert_listed_codes(lab: &Lab, is_selected: impl Fn(&str) -> bool) {
    let mut wrong = Vec::new();
    for line in lab.read("cases.tsv").lines() {
        let (codes, command) = line.split_once('\t').unwrap();
        if !is_selected(command) {
            continue;
        }

        // A refused command has no mark to compare.
        let got = match codes {
            "2" => lab.run_line(&format!("isrlab {command}")),
            _ => run_in(lab, command),
        };
        let got = got.code.to_string();
        if !codes.split(',').any(|code| code == got) {
            wrong.push(format!("{command}: {got}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
#[ignore = "slow: .ci/run"]
fn each_listed_replay_has_its_exit_code() {
    assert_listed_codes(&lab(), |command| command.starts_with("replay "));
}

#[test]
#[ignore = "slow: .ci/run"]
fn each_listed_sweep_and_search_has_its_exit_code() {
    let lab = lab();
    let search = "isrlab fuzz one-required-copy.toml --seeds 1 --strict --out";

    // Version 0.1.0 wrote this folder, so its plan has another digest.
    std::fs::create_dir(lab.path("old-results")).unwrap();
    for path in files(&root().join("cli/tests/edited-results")) {
        std::fs::copy(
            &path,
            lab.path("old-results").join(path.file_name().unwrap()),
        )
        .unwrap();
    }
    let old = lab.read("old-results/disk-loss.toml");
    lab.run_line(&format!("{search} old-results"))
        .code(2)
        .err_has("holds the examples of another search");
    assert_eq!(lab.read("old-results/disk-loss.toml"), old);

    // Several mistakes give the exit code 2, and the table is about this one.
    let search = format!("{search} edited-results");
    lab.run_line(&search).code(1);
    let example = "edited-results/disk-loss.toml";
    let edited = format!("# mine\n{}", lab.read(example));
    lab.write(example, &edited);
    lab.run_line(&search)
        .code(2)
        .err_has("disk-loss.toml was edited");
    assert_eq!(lab.read(example), edited);

    assert_listed_codes(&lab, |command| !command.starts_with("replay "));
}

#[test]
fn the_suggested_duration_shows_the_whole_fault() {
    // Fewer and larger records fill the buffer as fast.
    let edits = [("100/s", "10/s"), ("= 10000", "= 100000")];
    let short = replay("producer-cut-off", &edits, "").code(3);
    let (_, advice) = short.out.split_once("try --duration ").unwrap();
    let duration = advice.split(' ').next().unwrap();
    replay(
        "producer-cut-off",
        &edits,
        &format!("--duration {duration}"),
    )
    .code(1);
}

#[test]
fn only_the_first_occurrence_of_a_fault_must_end_in_time() {
    replay("one-crash", &[], "--duration 35s").code(3);
    replay("one-crash", &[], "--duration 35s --set open.ended=true").code(0);
    replay("one-crash", &[], "--duration 95s --set fault.f1.every=60s").code(0);
}

#[test]
fn an_unfinished_time_is_a_lower_bound() {
    // The copy has taken 110 s when the load ends.
    for (limit, code) in [("<= 100s", 1), ("<= 10m", 3), (">= 100s", 0), (">= 10m", 3)] {
        replay("slow-replacement", &[("<= 10m", limit)], "").code(code);
    }
}

#[test]
fn a_lower_bound_includes_the_times_that_have_finished() {
    // The second crash is active at the end. The recovery from the first took longer than 1 µs.
    let options = "--duration 92s --set fault.f1.spread=0s";
    replay("crash-each-minute", &[("<= 30s", "<= 1us")], options).code(1);
    replay("crash-each-minute", &[], options).code(3);
}

#[test]
fn a_consumer_that_has_not_caught_up_has_waited_since_its_start() {
    for (limit, code) in [("80s", 1), ("100s", 1), ("10h", 3)] {
        let condition = format!("consumer_caught_up_ms <= {limit}");
        let options = "--set topic.orders.size=1GB --set consumer.reader.start=30s \
            --set consumer.reader.auto.offset.reset=earliest --set open.ended=true";
        replay(
            "slow-reader",
            &[("consumer_lag_max <= 400", &condition)],
            options,
        )
        .code(code);
    }
}

#[test]
fn a_fault_of_a_broker_counts_with_a_replica_or_a_controller() {
    replay("crash-without-replica", &[], "")
        .code(3)
        .out_has("broker 5 had no replica");
    replay("crash-without-replica", &[], "--set fault.f1.broker=2").code(1);
    replay(
        "crash-without-replica",
        &[],
        "--set controller.voters=[4,5,6]",
    )
    .code(0);
}

#[test]
fn a_reassignment_to_the_same_replicas_has_not_happened() {
    let crash = "kind = \"crash\", broker = 5, at = \"10s\", restart.after = \"30s\"";
    for (replicas, code) in [("1, 2, 3", 3), ("1, 2, 4", 0)] {
        let reassign = format!("kind = 'reassignment', replicas = [{replicas}], at = '10s'");
        let got = replay("crash-without-replica", &[(crash, &reassign)], "").code(code);
        assert_eq!(got.out.contains("already had those replicas"), code == 3);
    }
}

#[test]
fn one_seed_in_which_a_record_meets_the_fault_is_enough() {
    // One record a second meets a pause of 100 ms in about one seed of ten.
    let edits = [
        ("\"crash\"", "\"pause\""),
        (
            "restart.after = \"30s\"",
            "for = \"100ms\", spread = \"1s\"",
        ),
        ("20/s", "1/s"),
    ];
    let mut single =
        (1..=5).map(|seed| replay_seeds("one-crash", &edits, &format!("--seed {seed}")).code);
    assert!(single.any(|code| code == 3));
    replay_seeds("one-crash", &edits, "--seeds 50").code(0);
}

#[test]
fn a_producer_without_records_is_unused() {
    let late = "producer = [{ name = 'late', arrivals = { rate = '1/s', first = '1h' } }, ";
    let edits = [("producer = [", late)];
    replay("one-crash", &edits, "")
        .code(3)
        .out_has("the producer late took no part");
    replay("one-crash", &edits, "--allow producer.late").code(0);
}

#[test]
fn a_scenario_can_expect_that_all_records_fail() {
    let expecting = "expect = [{ that = 'too large', holds = 'records_failed >= 1' }]\nfault =";
    replay("all-records-too-large", &[("fault =", expecting)], "").code(0);
}

#[test]
fn a_missed_period_leaves_each_shorter_upper_limit_untested() {
    // The leader is missing for about 9 s, between two records.
    let consumer = ("fault =", "consumer = [{ name = 'c' }]\nfault =");
    for (condition, code) in [
        ("produce_latency_max_ms <= 2s", 3),
        ("produce_latency_p99_ms <= 2s", 3),
        ("consumer_gap_ms_max <= 2s", 3),
        ("records_delayed == 0", 3),
        (
            "produce_latency_max_ms <= 15s && consumer_gap_ms_max <= 15s",
            0,
        ),
        ("produce_latency_max_ms >= 1ms", 0),
        ("records_failed == 0", 0),
    ] {
        let edits = [("produce_latency_max_ms <= 2s", condition), consumer];
        let got = replay("one-record-a-minute", &edits, "").code(code);
        assert_eq!(
            got.out.contains("partition = \"round-robin\""),
            code == 3,
            "{condition}"
        );
    }
}

#[test]
fn failed_records_are_untested_if_a_missed_period_outlasts_the_retries() {
    let edits = [("produce_latency_max_ms <= 2s", "records_failed == 0")];
    // The backoffs of n retries take 0.1 + 0.2 + 0.4 + 0.8 s, and 1 s for each further one.
    for (retries, code) in [(5, 3), (20, 0)] {
        replay(
            "one-record-a-minute",
            &edits,
            &format!("--set producer.app.retries={retries}"),
        )
        .code(code);
    }
}

#[test]
fn a_period_that_the_load_meets_leaves_a_percentile_tested() {
    let edits = [(
        "produce_latency_max_ms <= 2s",
        "produce_latency_p50_ms <= 100ms",
    )];
    replay(
        "one-of-six-crashes",
        &edits,
        "--set producer.app.partition=round-robin",
    )
    .code(0);
}

#[test]
fn a_duration_is_suggested_only_if_a_longer_run_can_help() {
    let single_replica = "--set topic.orders.replication.factor=1 --set min.insync.replicas=1";
    let steady_load = [(", until = \"60s\"", ""), ("<= 2400", "<= 1000000")];
    let no_limit = [("recovery_after_faults_ms <= 30s", "records_lost == 0")];
    for (name, edits, options, reason, can_help) in [
        (
            "broker-never-returns",
            &no_limit[..],
            single_replica,
            "broker 1 never returns",
            false,
        ),
        (
            "broker-never-returns",
            &no_limit,
            "--duration 21s",
            "after the load had ended",
            true,
        ),
        (
            "consumer-at-half-load",
            &steady_load,
            "",
            "consumer c",
            false,
        ),
        (
            "consumer-at-half-load",
            &steady_load[1..],
            "--duration 50s",
            "consumer c",
            true,
        ),
    ] {
        let got = replay(name, edits, options).code(3).out_has(reason);
        assert_eq!(
            got.out.contains("try --duration"),
            can_help,
            "{}",
            got.shown()
        );
        assert!(!got.out.contains("a longer"), "{}", got.shown());
    }

    let got = replay("broker-never-returns", &[], "").code(3);
    assert!(got.out.contains("broker 1 never returns") && !got.out.contains("ended first"));
}

/// Returns a metric of a replay; `None` if it has no value.
fn metric(arguments: &str, name: &str) -> Option<f64> {
    let got = lab().run_line(&format!(
        "isrlab replay {arguments} --seed 1 --no-files --format json"
    ));
    got.json()["cells"][0]["metrics"][name]["max"].as_f64()
}

#[test]
fn a_consumer_with_a_rate_has_the_lag_of_a_queue() {
    // 100 records arrive each second for 60 s, and 50 leave.
    let lag = metric("consumer-at-half-load.toml", "consumer_lag_max").unwrap();
    assert!((lag - 3_000.0).abs() <= 3.0, "{lag}");

    let catch_up_s = |options: &str| {
        let arguments = format!("consumer-of-stored-records.toml --duration 400s{options}");
        metric(&arguments, "consumer_caught_up_ms").map(|ms| (ms / 1_000.0).round())
    };
    assert_eq!(catch_up_s(""), Some(200.0));
    assert_eq!(catch_up_s(" --set topic.orders.partitions=4"), Some(200.0));
}

#[test]
fn a_consumer_catches_up_at_its_rate_less_that_of_the_load() {
    let producer = |load: &str| format!("producer = [{{ name = 'p', {load} }}]\nconsumer =");
    // 10,000 stored records shrink by 50 − 20 each second. A limit below the true time must fail.
    for (load, limit, code) in [
        ("rate = '20/s'", "330s", 1),
        ("rate = '20/s'", "336s", 0),
        ("rate = '0.1/s', records = 200", "320s", 1),
        ("rate = '0.1/s', records = 200", "345s", 0),
        ("rate = '60/s'", "390s", 1),
    ] {
        let edits = [
            ("consumer =", &*producer(load)),
            ("<= 5s", &format!("<= {limit}")),
        ];
        replay("consumer-of-stored-records", &edits, "--duration 400s").code(code);
    }
}

#[test]
fn the_unused_parts_of_a_recording_can_be_allowed() {
    for (file, name) in [("wrong-column.csv", "columns"), ("late-rows.csv", "rows")] {
        let option = format!("--set producer.app.arrivals.file={file}");
        let allow = format!("--allow producer.app.{name}");
        replay("recorded-load", &[], &option)
            .code(3)
            .out_has(&allow);
        replay("recorded-load", &[], &format!("{option} {allow}")).code(0);
    }

    let listed = [(
        "file = \"calm.csv\"",
        "times = ['1s', '2s', '61s'], records = [1, 0, 9]",
    )];
    replay("recorded-load", &listed, "")
        .code(3)
        .out_has("1 of 2 rows");
}

#[test]
fn an_expected_loss_excuses_only_the_records_of_its_subject() {
    let same_acks = "--set producer.log.acks=1";
    replay("shared-partition-mixed-acks", &[], same_acks).code(1);

    let both = [(
        "expect = [",
        "expect = [{ that = 'pay', holds = 'records_lost >= 1', of = 'producer pay' }, ",
    )];
    replay("shared-partition-mixed-acks", &both, same_acks).code(0);
    replay(
        "shared-partition-mixed-acks",
        &[("producer log", "topic orders")],
        "",
    )
    .code(0);

    // The losses in two topics have the same cause.
    let two_topics = [
        (
            "topic = [",
            "topic = [{ name = 'logs', replicas = [1, 2, 3] }, ",
        ),
        ("name = \"log\",", "name = 'log', topic = 'logs',"),
        ("name = \"pay\",", "name = 'pay', topic = 'orders',"),
        ("producer log", "topic logs"),
    ];
    replay("shared-partition-mixed-acks", &two_topics, same_acks).code(1);
}

#[test]
fn a_link_fault_of_a_broker_has_its_fetches_but_not_its_heartbeats() {
    assert_eq!(
        metric("follower-links-stall.toml", "isr_shrinks_by_leader"),
        Some(1.0)
    );
    assert_eq!(
        metric("follower-links-stall.toml", "brokers_fenced"),
        Some(0.0)
    );

    replay(
        "follower-links-stall",
        &[("broker = 3", "server.broker = 3")],
        // Nobody fetches from a follower.
        "--allow fault.stall",
    )
    .code(0);
    replay(
        "follower-links-stall",
        &[("broker = 3", "server.broker = 1")],
        "",
    )
    .code(1);
    replay("follower-links-stall", &[("broker = 3", "broker = 1")], "").code(1);
}

#[test]
fn the_classic_faults_meet_a_slow_producer_that_a_weak_setting_harms() {
    let lab = lab();
    let file = "busy-and-quiet-topic.toml";
    lab.write(file, lab.read(file).replace("20/s", "5/s"));

    // Only the quiet topic has a single required copy.
    let options =
        "--seeds 1 --no-shrink --strict --no-files --set topic.audit.min.insync.replicas=1";
    for first in ["0s", "50s"] {
        let command = format!("fuzz {file} {options} --set producer.cron.arrivals.first={first}");
        let got = run_in(&lab, &command).code(1);
        assert!(!got.out.contains("not fully tested"), "{}", got.shown());
    }
}

#[test]
fn only_force_replaces_an_edited_result_or_a_folder_named_parts() {
    let lab = lab();
    let replay = |options: &str| {
        lab.run_line(&format!(
            "isrlab replay records-of-5-kb.toml --duration 1s --seed 1{options}"
        ))
    };
    for (folder, out) in [("r", " --out r"), ("isrlab-out/records-of-5-kb", "")] {
        replay(out).code(0);
        let assert_protected = |name: &str| {
            let file = format!("{folder}/{name}");
            lab.write(&file, "mine");
            replay(out).code(2).err_has("--force");
            assert_eq!(lab.read(&file), "mine");
        };

        // Each edit is undone, so that it cannot cause the next refusal.
        for name in ["summary.csv", "report.html"] {
            let file = format!("{folder}/{name}");
            let original = lab.bytes(&file);
            assert_protected(name);
            lab.write(&file, original);
        }
        let parts = lab.path(folder).join("parts");
        for name in ["parts/notes.txt", "parts/1.json"] {
            std::fs::create_dir(&parts).unwrap();
            assert_protected(name);
            std::fs::remove_dir_all(&parts).unwrap();
        }
        replay(out).code(0);

        for name in ["summary.csv", "report.html"] {
            lab.write(&format!("{folder}/{name}"), "mine");
        }
        std::fs::create_dir(&parts).unwrap();
        assert_protected("parts/notes.txt");
        replay(&format!("{out} --force")).code(0);
        for name in ["summary.csv", "report.html"] {
            assert_ne!(lab.read(&format!("{folder}/{name}")), "mine");
        }
    }
}

#[test]
fn only_a_broker_with_a_replica_keeps_a_recovery_from_ending() {
    let edits = [
        (
            "partitions = 3, replication.factor = 3",
            "replicas = [2, 3, 4]",
        ),
        (
            "fault = [",
            "fault = [{ name = 'g', kind = 'crash', broker = 2, at = '100s', restart.after = '19s' }, ",
        ),
        ("recovery_after_faults_ms", "recovery_ms"),
        ("brokers = 3", "brokers = 4"),
    ];
    replay("broker-never-returns", &edits, "")
        .code(3)
        .out_has("had not finished");
}

#[test]
fn a_longer_run_is_suggested_after_a_late_burst() {
    let burst = [
        (
            "file = \"calm.csv\"",
            "times = ['55s', '56s', '57s'], records = [4000, 4000, 4000]",
        ),
        ("<= 2s", "<= 1m"),
    ];
    let short = replay("recorded-load", &burst, "").code(3);
    let (_, advice) = short.out.split_once("try --duration ").unwrap();
    let duration = advice.split(' ').next().unwrap();
    replay("recorded-load", &burst, &format!("--duration {duration}")).code(0);
}
