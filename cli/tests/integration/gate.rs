//! Inputs that once passed CI wrongly, or gave a misleading result. The files are in `tests/gate`.

use isrlab_runner::fuzz::{Corpus, Generator, random_cluster};
use proptest::prelude::*;
use serde_json::Value;

use crate::common::{Got, Lab};

pub(crate) fn lab() -> Lab {
    let lab = Lab::new();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/gate")).unwrap() {
        let file = file.unwrap();
        std::fs::copy(file.path(), lab.path(file.file_name().to_str().unwrap())).unwrap();
    }
    lab
}

/// Runs a command, and asserts that its mark, its exit code and its JUnit file agree.
#[track_caller]
pub(crate) fn run_in(lab: &Lab, command: &str) -> Got {
    let got = lab.run_line(&format!("isrlab {command} --junit j.xml"));
    assert_ne!(got.code, 2, "{}", got.shown());
    let mark = got
        .out
        .split("\n\n")
        .nth(1)
        .and_then(|verdict| verdict.chars().next());
    let junit = lab.read("j.xml");
    let all = (
        got.code,
        mark.unwrap(),
        junit.contains("<failure"),
        junit.contains("<error"),
    );
    let agree = matches!(
        all,
        (0, '✓' | '!', false, false) | (1, '✗', true, _) | (3 | 4, '?', false, true)
    );
    assert!(agree, "{all:?}\n{}", got.shown());
    Got {
        out: Vec::from_iter(got.out.split_whitespace()).join(" "),
        ..got
    }
}

#[track_caller]
pub(crate) fn run(command: &str) -> Got {
    run_in(&lab(), &format!("{command} --no-files"))
}

/// Returns the maximum of a metric in the first cell.
pub(crate) fn metric(command: &str, name: &str) -> f64 {
    let json = lab()
        .run_line(&format!("isrlab {command} --no-files --format json"))
        .json();
    json["cells"][0]["metrics"][name]["max"].as_f64().unwrap()
}

#[test]
fn a_partition_that_is_never_writable_is_unavailable() {
    let command = "replay never-writable.toml --strict";
    run(command).code(1).out_has("below min");
    // The last records wait beyond the end of the load.
    assert!(metric(command, "unavailable_ms_max") > 60_000.0);
    let command = "replay gate.toml --set min.insync.replicas=4 --profile kafka-3.3";
    run(command).out_has("3 partitions not healthy at the end");
    assert!(metric(command, "unavailable_ms_max") > 120_000.0);
}

#[test]
fn a_limit_does_not_hold_because_the_run_or_the_producer_gave_up() {
    let lab = lab();
    let cluster = lab.read("no-expectation.toml");
    let blocked = "--set min.insync.replicas=3 --duration 30s";
    let expired = "--set min.insync.replicas=3 --set producer.app.delivery.timeout.ms=900ms \
                   --set producer.app.request.timeout.ms=500ms";
    let unreplicated = "--set producer.app.acks=1 --set link.follower.latency=200ms --duration 15s";
    let longer = "--set min.insync.replicas=3 --duration 121s";
    for (condition, options, code) in [
        // The broker returns while the run settles.
        ("records_failed == 0", blocked, 0),
        (
            "records_failed == 0",
            &format!("{blocked} --set producer.app.delivery.timeout.ms=31s"),
            1,
        ),
        ("records_lost == 0", blocked, 0),
        ("records_lost == 0", unreplicated, 1),
        ("under_min_isr_ms == 0", "--duration 12s", 3),
        ("isr_shrinks <= 3", "--duration 12s", 3),
        ("isr_stayed_out == 0", "--duration 12s", 3),
        ("brokers_fenced <= 1", "--duration 12s", 3),
        ("at_min_isr_ms <= 100s", "--duration 30s", 0),
        (
            "produce_wait_ms_max >= 1ms && produce_wait_ms_max <= 30s",
            blocked,
            1,
        ),
        ("produce_wait_ms_max <= 12s", expired, 1),
        ("produce_wait_ms_max <= 12s", longer, 1),
    ] {
        let expectation = format!("[[expect]]\nthat = 'x'\nholds = '{condition}'");
        lab.write("s.toml", format!("{cluster}\n{expectation}"));
        run_in(&lab, "replay s.toml --strict --no-files").code(0);
        run_in(
            &lab,
            format!("replay s.toml --strict --no-files {options}").trim(),
        )
        .code(code);
    }
}

#[test]
fn a_cell_that_is_cut_short_does_not_pass() {
    run("sweep gate.toml --seeds 1 --vary duration=15s,120s")
        .code(0)
        .out_has("1 of 2 cells pass");
}

#[test]
fn an_exact_count_does_not_pass_before_a_removal() {
    let lab = lab();
    let rest = "\n[[fault]]\nname = 'late'\nkind = 'crash'\nbroker = 2\nat = '118s'\n\
                [[expect]]\nthat = 'x'\nholds = 'isr_shrinks == 3'\n";
    lab.write("s.toml", lab.read("no-expectation.toml") + rest);
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(3)
        .out_has("cut short");
}

#[test]
fn events_do_not_pass_before_a_removal() {
    let lab = lab();
    let rest = "\n[[fault]]\nname = 'late'\nkind = 'crash'\nbroker = 2\nat = '118s'\n\
                [[expect]]\nthat = 'x'\nof = 'payments-0'\n\
                events = [{ change = 'isr-shrink', broker = 2, at = [] }]\n";
    lab.write("s.toml", lab.read("no-expectation.toml") + rest);
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(3)
        .out_has("cut short");
}

#[test]
fn a_stalled_or_slow_follower_does_not_pass_a_limit_on_the_outage() {
    let lab = lab();
    let text = lab.read("no-expectation.toml");
    let cluster = text.split("kind =").next().unwrap();
    let rest = "at = '10s'\nfor = '20s'\n\
                [[expect]]\nthat = 'x'\nholds = 'unavailable_ms_max <= 10s'";
    for fault in [
        "'fetcher-stall'\nbroker = 2",
        "'link-delay'\nclient.broker = 2\nextra = '15s'",
    ] {
        lab.write("s.toml", format!("{cluster}kind = {fault}\n{rest}"));
        run_in(&lab, "replay s.toml --strict --no-files")
            .code(1)
            .out_has("got unavailable_ms_max");
    }
}

#[test]
fn more_seeds_do_not_hide_a_fault_that_never_happened() {
    let lab = lab();
    let fault = "[[fault]]\nname = 'second'\nkind = 'crash'\nbroker = 2\nat = '1s'\nuntil = '18s'\n\
                 after = 'isr-shrink'\nrestart.after = '1s'";
    lab.write("s.toml", lab.read("no-expectation.toml") + "\n" + fault);
    let run = |options: &str| run_in(&lab, &format!("sweep s.toml --strict --no-files {options}"));
    let missed = (1..=8)
        .filter(|seed| run(&format!("--seed {seed} --seeds 1")).code == 3)
        .count();
    assert!((1..8).contains(&missed));
    run("--seeds 8")
        .code(3)
        .out_has(&format!("in {missed} of 8 runs"));
}

#[test]
fn a_run_that_ends_just_after_a_cut_follows_its_records() {
    let lab = lab();
    let text = lab.read("no-expectation.toml");
    let cluster = text.split("kind =").next().unwrap();
    let rest = "at = '10s'\nfor = '30s'\n[[expect]]\nthat = 'x'\nholds = 'records_lost == 0'";
    for (peers, code) in [("2, 3, 'controller'", 1), ("2, 3", 0), ("'controller'", 3)] {
        lab.write(
            "s.toml",
            format!("{cluster}kind = 'partition'\nfrom = 1\nto = [{peers}]\n{rest}"),
        );
        let command = "replay s.toml --strict --no-files";
        run_in(&lab, command).code(0);
        run_in(
            &lab,
            &format!("{command} --set producer.app.acks=1 --duration 10500ms"),
        )
        .code(code);
    }
}

#[test]
fn a_missing_junit_file_and_an_early_timeout_are_incomplete() {
    let command = "isrlab replay gate.toml --no-files --junit gate.toml/j.xml";
    lab().run_line(command).code(3).out_has("\n? ");
    run_in(&lab(), "check isr --profile post-4485 --timeout 1ms").code(3);
}

#[test]
fn the_longest_wait_of_a_sweep_is_a_maximum() {
    run("sweep zone-cut.toml --vary broker.session.timeout.ms=5s,5250ms --set producer.app.request.timeout.ms=5s --seeds 10")
        .code(1)
        .out_has("longest wait, maximum of 10 seeds")
        .out_has("15.11 s")
        .out_has("✗ 4/10");
}

#[test]
fn a_setting_takes_effect_or_is_named() {
    run("replay gate.toml --strict --properties strimzi.yaml")
        .code(1)
        .out_has("up to 34.5");
    run("replay broker-killed --properties min-isr-3.properties").out_has("34.5");
    let typo = "replay gate.toml --properties typo.properties";
    run(&format!("{typo} --strict"))
        .code(3)
        .err_has("1 of 2 settings are used");
    run(typo).code(0).out_has("is not used");
    let lab = lab();
    lab.write(
        "own.toml",
        lab.read("gate.toml")
            .replace("partitions = 3", "partitions = 3\nmin.insync.replicas = 2"),
    );
    run_in(
        &lab,
        "replay own.toml --strict --no-files --properties min-isr-3.properties",
    )
    .code(3);
    run("replay gate.toml --strict --properties min-isr-3.properties --set min.insync.replicas=2")
        .code(0);
    run(
        "sweep gate.toml --seeds 1 --strict --properties min-isr-3.properties --vary min.insync.replicas=1,2",
    )
    .code(0);
}

#[test]
fn a_varied_setting_of_a_file_does_not_count_as_used() {
    let sweep =
        "sweep gate.toml --seeds 1 --duration 1s --vary min.insync.replicas=1,2 --properties";
    run(&format!("{sweep} min-isr-3.properties")).err_has("0 of 1 settings are used");
    run(&format!("{sweep} strimzi.yaml")).err_has("topic.payments.min.insync.replicas");
}

#[test]
fn a_check_does_not_advise_an_option_that_it_lacks() {
    let lab = lab();
    run_in(&lab, "replay gate.toml --duration 1s --out o");
    let got = lab
        .run_line("isrlab check isr --out o")
        .code(2)
        .err_has("remove them");
    assert!(!got.err.contains("--force"), "{}", got.shown());
}

#[test]
fn the_mark_of_a_shrunk_failure_agrees_with_its_exit_code() {
    lab()
        .run_line("isrlab shrink never-writable.toml")
        .code(0)
        .out_has("\n! ");
}

#[test]
fn a_strict_search_does_not_spare_weak_settings() {
    for min_isr in [1, 2] {
        run(&format!(
            "fuzz no-expectation.toml --seeds 100 --strict --set min.insync.replicas={min_isr}"
        ))
        .code(1);
    }
}

#[test]
fn a_limit_applies_to_the_whole_wait() {
    run("replay p99-of-survivors.toml --strict --set min.insync.replicas=3").code(1);
    run("replay gate.toml --strict --set min.insync.replicas=3 --duration 15s").code(1);
}

#[test]
fn a_fault_that_never_happens_is_no_pass() {
    for command in [
        "sweep gate.toml --seeds 1 --duration 9s --vary min.insync.replicas=2,3",
        "replay gate.toml --duration 9s",
        "sweep never.toml --seeds 2",
    ] {
        run(&format!("{command} --strict"))
            .code(3)
            .out_has("never happened");
        assert!(
            !run(command)
                .code(0)
                .out_has("never happened")
                .out
                .contains('✓')
        );
    }
}

#[test]
fn an_event_that_never_happened_is_later_than_the_run() {
    run("replay late-shrink.toml").code(0);
}

#[test]
fn an_invariant_can_limit_an_outage() {
    let lab = lab();
    lab.write(
        "writable.toml",
        lab.read("has-leader.toml")
            .replace("has_leader", "writable"),
    );
    run_in(
        &lab,
        "replay no-expectation.toml --invariants writable.toml --strict --no-files",
    )
    .code(1);
}

#[test]
fn a_sweep_names_the_passing_cells_and_draws_the_metric_of_the_expectation() {
    let lab = lab();
    let keys = "--vary broker.session.timeout.ms=4s,6s,9s --vary producer.app.request.timeout.ms=2s,5s,8s,30s";
    let got = run_in(
        &lab,
        &format!("sweep zone-cut.toml {keys} --seeds 8 --out o"),
    )
    .code(1)
    .out_has("3 of 12 cells pass");
    assert_eq!(got.out.matches("Passes: ").count(), 3);
    assert!(
        lab.read("o/heat-map-produce_wait_ms_max.svg")
            .contains("kafka-")
    );
}

#[test]
fn a_sweep_says_if_a_key_made_no_difference() {
    let got = run(
        "sweep gate.toml --seeds 1 --vary min.insync.replicas=1,2 --vary broker.session.timeout.ms=6s,9s",
    );
    assert_eq!(
        got.out_has("min.insync.replicas made no difference")
            .out
            .matches("no difference")
            .count(),
        1
    );
}

#[test]
fn a_removal_at_the_last_instant_is_no_staying_out() {
    assert_eq!(metric("replay flap.toml", "isr_stayed_out"), 0.0);
    run("replay flap.toml").out_has("at the end of the run");
}

#[test]
fn a_removed_leader_was_not_behind() {
    let lab = lab();
    run_in(&lab, "replay zone-cut.toml --out o");
    let mut changes = csv::Reader::from_path(lab.path("o/isr_changes.csv")).unwrap();
    let rows = changes
        .deserialize::<std::collections::HashMap<String, String>>()
        .map(Result::unwrap);
    let times = rows
        .filter(|row| row["change"] == "shrink")
        .map(|row| row["since_caught_up_ms"].parse().unwrap_or(0));
    assert!(times.max().is_some_and(|ms| ms < 10_000));
}

#[test]
fn a_killed_broker_fits_on_a_screen() {
    let got = Lab::new().run_line("isrlab replay broker-killed").code(0);
    assert!(got.out.lines().count() <= 30, "{}", got.out);
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 0, ..ProptestConfig::with_cases(24) })]

    #[test]
    fn replay_and_sweep_agree(seed: u32, is_strict: bool, limit_s in 1..120, profile in "kafka-(0\\.10\\.1|2\\.4|3\\.9|4\\.4)") {
        let generator = Generator::new(&random_cluster(), &profile.parse().unwrap());
        let text = generator.scenario(seed.into(), &Corpus::default()).unwrap().source_text().to_owned();
        let lab = Lab::new();
        lab.write("s.toml", format!("{text}\n[[expect]]\nthat = 'short'\nholds = 'produce_wait_ms_max <= {limit_s}s'"));
        let [replay, sweep] = ["replay", "sweep"].map(|verb| {
            let command = format!("{verb} s.toml --seeds 2 --no-files {}", if is_strict { "--strict" } else { "" });
            let json = lab.run_line(&format!("isrlab {command} --format json")).json();
            assert_eq!(json["exit_code"], run_in(&lab, &command).code);
            ["checks", "cells", "outcome"].map(|key| Value::clone(&json[key]))
        });
        prop_assert_eq!(replay, sweep);
    }
}

#[test]
fn a_zone_without_power_closes_no_connection() {
    let got = run("replay zone-power.toml").code(1);
    got.out_has("waited for up to 30.")
        .out_has("Not validated against real Kafka: power loss.");
}

#[test]
fn a_wait_for_a_connection_names_its_setting() {
    let replay = "replay zone-cut.toml --set broker.session.timeout.ms=4s";
    run(&format!(
        "{replay} --set producer.app.request.timeout.ms=2s"
    ))
    .code(1)
    .out_has("socket.connection.setup.timeout.ms expired");
    run(&format!(
        "{replay} --strict --properties producer.properties"
    ))
    .code(0);
}

#[test]
fn only_runs_that_rest_on_an_unvalidated_part_say_so() {
    let lab = lab();
    lab.write(
        "m.toml",
        include_str!("../../../scenarios/tests/cases/added-replica-old-kafka.toml"),
    );
    let paused = include_str!("../cases/loss-missing-in-table.toml");
    lab.write("p.toml", paused);
    lab.write(
        "wide.toml",
        paused.replace(
            "replicas = [1, 2, 3]",
            "partitions = 601\nreplication.factor = 3",
        ),
    );
    let slow = "[[fault]]\nname = 'slow'\nkind = 'slow-network'\nat = '1s'\nfor = '1s'\nbroker = 3\nnetwork.bandwidth = '1GB/s'";
    lab.write(
        "slow.toml",
        format!("{paused}\n{slow}").replace(
            "brokers = 3",
            "brokers = 3\n[[broker]]\nid = 1\nnetwork.bandwidth = '20kB/s'",
        ),
    );
    let cases = [
        (
            "replay p.toml",
            Some("the number of records lost in a handover"),
        ),
        ("replay p.toml --set producer.p.acks=all", None),
        ("replay slow.toml --set producer.p.acks=all", None),
        (
            "replay p.toml --set broker.session.timeout.ms=40s --set replica.lag.time.max.ms=10s",
            Some("the ISR check of a waking leader"),
        ),
        (
            "replay wide.toml --duration 25s",
            Some("failover times with this many partitions"),
        ),
        ("replay m.toml", None),
        ("replay m.toml --set machine.disk.throughput=1GB/s", None),
        (
            "replay m.toml --set machine.disk.throughput=4MB/s",
            Some("disks"),
        ),
        (
            "sweep m.toml --seeds 1 --vary machine.network.bandwidth=5MB/s,50MB/s",
            Some("network cards faster than 5 MB/s"),
        ),
    ];
    for (index, (command, part)) in cases.into_iter().enumerate() {
        let json = lab
            .run_line(&format!("isrlab {command} --format json --out o{index}"))
            .json();
        assert_eq!(json["not_validated"][0].as_str(), part, "{command}");
        let line = format!(
            "Not validated against real Kafka: {}",
            part.unwrap_or_default()
        );
        assert_eq!(
            lab.read(&format!("o{index}/report.html")).contains(&line),
            part.is_some()
        );
    }
}

#[test]
fn the_backlog_is_that_of_all_twelve_partitions() {
    let (lab, command) = (lab(), "replay twelve-partitions.toml --strict");
    run_in(&lab, &format!("{command} --out run")).code(1);
    // Four members process at most 80 of 14,400 records per second, for 120 s.
    assert!(metric(command, "share_backlog_last") >= 4_800.0);
    assert!(
        !run(&format!("{command} --set topic.src.partitions=1"))
            .out
            .contains("no progress")
    );
    assert!(lab.read("run/lag.svg").contains("true backlog of mm"));
    // No partition ends after the total, which is the first row.
    let out = run(&format!(
        "{command} --set share-group.workers.max.poll.records=100"
    ))
    .out;
    let table = out.split_once("workers total").unwrap().1;
    let ends = table.split("gone at about ").skip(1);
    let ends: Vec<f64> = ends
        .map(|it| it.split(' ').next().unwrap().parse().unwrap())
        .collect();
    assert!(
        ends.len() > 1 && ends.iter().all(|&it| it <= ends[0]),
        "{out}"
    );
    // The mirror's records have no wait, so after 60 s there is none.
    let overview = lab.read("run/overview.csv");
    let mut rows = overview.lines().map(|it| Vec::from_iter(it.split(',')));
    let column = rows
        .next()
        .unwrap()
        .iter()
        .position(|&it| it == "produce_wait_mean_ms")
        .unwrap();
    let waits = Vec::from_iter(rows.filter_map(|row| row[column].parse::<f64>().ok()));
    assert!(
        waits.len() == 120 && waits.iter().all(|ms| (7.0..7.5).contains(ms)),
        "{waits:?}"
    );
}

#[test]
fn a_total_lag_has_no_value_if_it_omits_a_backlog() {
    let lab = lab();
    let text =
        "title = 't'\nduration = '20s'\nbrokers = 2\ncompare = 'kafka-4.4'\nopen.ended = true
        topic = [{ name = 't', replicas = [[1], [2]] }]
        producer = [{ name = 'p', partition = 'round-robin', rate = '20/s' }]
        share-group = [{ name = 'g', start = '1s', share.auto.offset.reset = 'earliest' }]
        expect = [{ that = 'the lag is small', holds = 'share_lag_last < 1000' }]
        [[fault]]\nname = 'f'\nkind = 'crash'\nbroker = 2";
    // A partition that the group has never read has no start offset.
    for (at, code) in [("500ms", 3), ("10s", 0)] {
        lab.write("s.toml", format!("{text}\nat = '{at}'"));
        run_in(&lab, "replay s.toml --strict --no-files").code(code);
    }
}

#[test]
fn reports_name_the_real_cause() {
    #[rustfmt::skip]
    let cases = [
        ("0.9.0", "30s", "max.message.bytes = '5MB'", "rate = '1/s', record.bytes = '2MB', max.request.size = '5MB', acks = 'all'", "", "a record exceeds replica.fetch.max.bytes"),
        ("3.9", "3s", "max.message.bytes = 10000", "rate = '0.1/s', records = 15, record.bytes = 1000, acks = 'all'", "", "batches exceeded max.message.bytes"),
        ("4.4", "3s", "", "rate = '1/s', record.bytes = '2MB', acks = 'all'", "", "4 RecordTooLargeException"),
        ("4.4", "3s", "", "rate = '1/s', acks = 'all'", "broker = [{ id = 2, clock.offset = '8d' }]", "8 days ahead on broker 2"),
        ("4.4", "301s", "", "rate = '1/s', acks = 'all'", "expect = [{ that = 'kept', holds = 'timestamp_records_deleted_early == 0' }]", "1 expectation and"),
        ("4.4", "8m", "", "rate = '2/s', timestamp.unit = 's', acks = 'all'", "consumer = [{ name = 'c' }]\nfault = [{ name = 'f', kind = 'partition', from = 'c', at = '200s', for = '200s' }]", "consumers skipped records: 400"),
        ("4.4", "70s", "", "rate = '1/s', acks = 'all'", "fault = [{ name = 'f', kind = 'shutdown', broker = 1, at = '1s' }, { name = 'g', kind = 'pause', broker = 1, at = '1.1s', for = '65s' }]", "controlled shutdown took more than a minute"),
        ("4.4", "50s", "", "rate = '500/s', acks = 1", "settings.leader.imbalance.check.interval.seconds = 20\nfault = [{ name = 'f', kind = 'crash', broker = 1, at = '1s', 'restart.after' = '12s' }]", "records lost in a handover"),
    ];
    for (version, duration, topic, producer, rest, wanted) in cases {
        let lab = Lab::new();
        let text = format!(
            "title = 't'\nbrokers = 3\nduration = '{duration}'\nproducer = [{{ name = 'p', {producer} }}]\n\
             {rest}\n[[topic]]\nname = 't'\nreplication.factor = 3\n{topic}"
        );
        lab.write("s.toml", text);
        run_in(
            &lab,
            &format!("replay s.toml --profile kafka-{version} --no-files"),
        )
        .out_has(wanted);
    }
}

#[test]
fn an_outage_lasts_as_long_as_the_rule_waits_for_a_follower() {
    // After 20 s, only the retry at `request.timeout.ms` makes the leader recompute its high watermark.
    for (wait, seconds, code) in [("10s", 14.0, 0), ("20s", 30.0, 1), ("1h", 40.0, 1)] {
        let command = format!("replay cut-follower.toml --strict --set rule.wait={wait}");
        assert_eq!(
            (metric(&command, "unavailable_ms_max") / 1e3).round(),
            seconds
        );
        run(&command).code(code);
    }
}

#[test]
fn writable_is_false_until_the_leader_commits_again() {
    run("replay cut-follower.toml --strict --set rule.wait=15s")
        .code(1)
        .out_has("writable = false");
}

#[test]
fn only_a_stall_under_the_premise_counts_and_no_other_outage_hides_it() {
    let lab = lab();
    // Commits stall from 21 s to 51 s. The later outage is longer.
    let later = "fault = [{ name = 'later', kind = 'partition', from = 1, to = [2, 3], at = '80s', for = '40s' }, ";
    for (premise, code) in [
        (r#"fault("cut")"#, 1),
        ("time < 30s", 0),
        ("time > 40s && time < 80s", 0),
        ("time > 30s && time < 80s", 1),
        ("writable", 0),
    ] {
        let text = lab
            .read("cut-follower.toml")
            .replace("70s", "160s")
            .replace("fault = [", later)
            .replace(
                "condition =",
                &format!("premise = '{premise}', condition ="),
            );
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict --set rule.wait=15s").code(code);
    }
}

#[test]
fn a_stall_counts_with_a_following_outage_at_the_end_and_in_a_premise() {
    let lab = lab();
    // Commits stall from 21 s to 51 s.
    let text = lab.read("cut-follower.toml").replace("16s", "25s");
    let crash = "fault = [{ name = 'crash', kind = 'crash', broker = 1, at = '44s', restart.after = '10s' }, ";
    for text in [
        text.replace("fault = [", crash),
        text.replace("70s", "45s"),
        text.replace(
            r#"condition = "writable", within = "25s""#,
            "premise = '!writable', condition = 'time < 40s'",
        ),
    ] {
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict --set rule.wait=15s")
            .code(1)
            .out_has("writable = false");
    }
}

#[test]
fn a_new_leader_inherits_a_stall_and_a_fault_on_its_new_link() {
    let lab = lab();
    let text = r#"
        title = "A slow follower under a new leader"
        duration = "90s"
        brokers = 3
        compare = "kafka-4.4"
        settings = { min.insync.replicas = 2, replica.lag.time.max.ms = "10s" }
        topic = [{ name = "t", replicas = [1, 2, 3] }]
        producer = [{ name = "app", rate = "20/s" }]
        fault = [
          { name = "crash", kind = "crash", broker = 1, at = "20s" },
          { name = "slow", kind = "slow-disk", broker = 3, extra = "8s", at = "19s", for = "12s" },
        ]
        invariant = [{ name = "i", condition = "writable", within = "12s" }]
    "#;
    let delayed = text.replace(
        r#""slow-disk", broker = 3"#,
        "'link-delay', client.broker = 3, broker = 2",
    );
    // The election takes less than 12 s, but the first commit follows 8 s later.
    for text in [text, &delayed] {
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict")
            .code(1)
            .out_has("writable = false");
        lab.write(
            "s.toml",
            text.replace(r#"within = "12s""#, "within = '20s'"),
        );
        run_in(&lab, "replay s.toml --strict").code(0);
    }
    lab.write("s.toml", text);
    run_in(
        &lab,
        "sweep s.toml --seeds 1 --vary fault.slow.extra=100ms,8s --vary replica.lag.time.max.ms=10s,20s",
    )
    .code(1).out_has("2 of 4 cells pass");
}

#[test]
fn a_limit_on_timestamps_does_not_pass_before_an_election() {
    let lab = lab();
    lab.write(
        "s.toml",
        lab.read("cut-follower.toml")
            .replace(r#""partition", from = 1, to = [3]"#, "'pause', broker = 1")
            + "[[expect]]\nthat = 'sorted'\nholds = 'timestamp_records_back == 0'",
    );
    run_in(
        &lab,
        "replay s.toml --duration 22s --set topic.t.message.timestamp.type=LogAppendTime",
    )
    .out_has("cut short");
}

#[test]
fn the_output_says_what_was_not_tested_of_a_rule() {
    run("replay cut-follower.toml --profile kafka-4.4 --profile kafka-4.4+own --seeds 2")
        .out_has("Not tested under kafka-4.4+own: high-watermark-advances, leaves-in-time");
    let lab = lab();
    lab.write("r.toml", "high.watermark.waits = 'base || isr_size > 2'");
    lab.run_line("isrlab check isr --rule r.toml --followers 1")
        .out_has("r counts replicas")
        .out_has("Never tested: comparison \"isr_size > 2\"");
}

#[test]
fn a_parameter_without_its_unit_is_an_error_of_the_override() {
    lab()
        .run_line("isrlab replay cut-follower.toml --set rule.wait=5000")
        .code(2)
        .err_has("error: --set");
}

#[test]
fn a_duplicate_after_the_end_of_the_load_counts() {
    let text = r#"
        title = 't'
        duration = '3s'
        brokers = 3
        topic = [{ name = 't', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '10/s', enable.idempotence = false }]
        fault = [
          { name = 'gc', kind = 'pause', broker = 3, at = '1s', for = '1500ms' },
          { name = 'kill', kind = 'crash', broker = 1, at = '2s' },
        ]
        expect = [{ that = 'once', holds = 'records_duplicated == 0' }]
    "#;
    let lab = Lab::new();
    lab.write("s.toml", text);
    run_in(&lab, "replay s.toml").code(1);
    run_in(&lab, "replay s.toml --duration 20s")
        .code(1)
        .out_has("got records_duplicated = 1");
}
