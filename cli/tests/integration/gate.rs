//! The commands in `scenarios/tests/gate`, and the edges of the rules that decide them.

use crate::cases::run_in;
use crate::common::{Got, Lab};

fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/gate")
}

/// Replays a file of that folder with `--strict`, after each replacement in `edits`.
#[track_caller]
fn replay(name: &str, edits: &[(&str, &str)], options: &str) -> Got {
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

#[test]
fn each_listed_command_has_its_exit_code() {
    let lab = lab();
    let mut wrong = Vec::new();
    for line in lab.read("cases.tsv").lines() {
        let (codes, command) = line.split_once('\t').unwrap();
        let got = run_in(&lab, command).code.to_string();
        if !codes.split(',').any(|code| code == got) {
            wrong.push(format!("{command}: {got}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_suggested_duration_shows_the_whole_fault() {
    let short = replay("b-buffer", &[], "").code(3);
    let (_, advice) = short.out.split_once("try --duration ").unwrap();
    let duration = advice.split(' ').next().unwrap();
    replay("b-buffer", &[], &format!("--duration {duration}")).code(1);
}

#[test]
fn only_the_first_occurrence_of_a_fault_must_end_in_time() {
    replay("g-crash", &[], "--duration 35s").code(3);
    replay("g-crash", &[], "--duration 35s --set open.ended=true").code(0);
    replay("g-crash", &[], "--duration 95s --set fault.f1.every=60s").code(0);
}

#[test]
fn an_unfinished_time_is_a_lower_bound() {
    // The copy has taken 110 s when the load ends.
    for (limit, code) in [("<= 100s", 1), ("<= 10m", 3), (">= 100s", 0), (">= 10m", 3)] {
        replay("e-copy", &[("<= 10m", limit)], "").code(code);
    }
}

#[test]
fn a_lower_bound_includes_the_times_that_have_finished() {
    // The second crash is active at the end. The recovery from the first took longer than 1 µs.
    let options = "--duration 92s --set fault.f1.spread=0s";
    replay("e-repeated", &[("<= 30s", "<= 1us")], options).code(1);
    replay("e-repeated", &[], options).code(3);
}

#[test]
fn a_consumer_that_has_not_caught_up_has_waited_since_its_start() {
    for (limit, code) in [("80s", 1), ("100s", 3)] {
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
    replay("c-no-replica", &[], "")
        .code(3)
        .out_has("no record met a fault");
    replay("c-no-replica", &[], "--set fault.f1.broker=2").code(1);
    replay("c-no-replica", &[], "--set controller.voters=[4,5,6]").code(0);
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
    let mut single = (1..=5).map(|seed| replay("g-crash", &edits, &format!("--seed {seed}")).code);
    assert!(single.any(|code| code == 3));
    replay("g-crash", &edits, "--seeds 50").code(0);
}

#[test]
fn a_producer_without_records_is_an_unused_setting() {
    let late = "producer = [{ name = 'late', arrivals = { rate = '1/s', first = '1h' } }, ";
    let edits = [("producer = [", late)];
    replay("g-crash", &edits, "")
        .code(3)
        .out_has("producer.late is not used");
    replay("g-crash", &edits, "--allow producer.late").code(0);
}

#[test]
fn a_scenario_can_expect_that_all_records_fail() {
    let expecting = "expect = [{ that = 'too large', holds = 'records_failed >= 1' }]\nfault =";
    replay("c-nothing-written", &[("fault =", expecting)], "").code(0);
}
