//! Runs settle, and one check says whether they were cut short.

use std::collections::BTreeSet;

use super::one_seed::{metric, run, run_in};
use crate::cases;
use crate::cases::text_of;
use crate::common::Lab;

const CUT_SHORT: &str = "the run was cut short";

#[test]
fn a_loss_that_shows_after_the_load_counts() {
    // The cut-off leader acknowledges 20 records a second, from 10 s to 15 s.
    let lost = metric("replay zombie-at-end.toml", "records_lost");
    assert!((100.0..=101.0).contains(&lost), "{lost}");
    run("replay zombie-at-end.toml --strict")
        .code(1)
        .out_has("the leader of t-0 changed");
}

#[test]
fn invariants_are_checked_while_a_run_settles() {
    run("replay two-dead.toml --strict --duration 12s").code(1);
}

#[test]
fn isr_changes_are_counted_up_to_the_end_of_the_load() {
    assert_eq!(metric("replay ends-early.toml", "isr_shrinks"), 0.0);
    let got = run("replay ends-early.toml --strict").out_has("the ISR of orders-0 shrank");
    assert!(matches!(got.code, 1 | 3), "{}", got.shown());
}

#[test]
fn a_silent_broker_is_awaited_although_no_record_waits() {
    run("replay two-dead.toml --duration 10001ms --set producer.p.rate=0.01/s").code(1);
}

#[test]
fn an_operation_takes_no_new_step() {
    let replay = "replay unfinished-roll.toml";
    run(replay)
        .code(3)
        .out_has("the steps of \"f1\" did not finish");

    run(&format!("{replay} --duration 400s")).code(1);
}

#[test]
fn no_fault_begins_after_the_load() {
    // The records wait for the first fault, so the run is still settling when the second is due.
    run("replay stall-then-outage.toml --duration 15s").out_has("\"f2\" never happened");
}

#[test]
fn a_backlog_that_never_ends_cuts_a_run_short() {
    run("replay mirror-grows.toml --strict")
        .code(3)
        .out_has(CUT_SHORT);
    run("replay cut-consumer.toml --strict --duration 11s --set fault.f1.for=1h")
        .code(3)
        .out_has("consumer c did not catch up");
}

#[test]
fn an_open_end_excuses_no_expectation() {
    let replay = "replay mirror-grows.toml --strict --set open.ended=true";
    run(replay).code(3).out_has("mirror_backlog_max >= 400");
    run(&format!("{replay} --duration 130s")).code(1);
}

#[test]
fn a_healthy_cluster_acknowledges_its_last_record() {
    cases::run("replay healthy.toml --strict").code(0);
}

const OUTAGE_SEARCH: &str = "fuzz allowed-outage.toml --strict --allow stuck-reassignment \
                             --allow cleared-elr --allow removed-replica-elected --allow new-disk-clears-elr";

#[test]
fn a_search_only_counts_a_run_that_is_cut_short() {
    // With this seed, a shutdown ends after the load.
    cases::run(&format!("{OUTAGE_SEARCH} --seed 16 --seeds 1 --verbose"))
        .code(0)
        .out_has("runs that were cut short");
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_search_does_not_fail_for_a_run_that_ends_in_an_allowed_outage() {
    cases::run(&format!("{OUTAGE_SEARCH} --seeds 600")).code(0);
}

#[test]
fn a_broker_that_neither_returns_nor_times_out_cuts_a_run_short() {
    run("replay zombie-without-controller.toml --strict")
        .code(3)
        .out_has("neither reached the controller nor timed out");
}

#[test]
fn an_allowed_violation_excuses_only_what_follows_from_it() {
    run("replay unrelated-allowed-invariant.toml --strict")
        .code(3)
        .out_has(CUT_SHORT);
    cases::run("replay cleared-elr --strict").code(0);
}

#[test]
fn a_shutdown_that_has_begun_is_awaited() {
    run("replay slow-shutdown.toml --strict").code(1);
}

#[test]
fn the_locks_of_a_share_group_have_time_to_expire() {
    // Two of ten records are forgotten. They are archived only after five locks have expired.
    assert_eq!(
        metric("replay forgotten-record.toml", "share_records_unprocessed"),
        2.0
    );
    run("replay forgotten-record.toml --strict")
        .code(3)
        .out_has("was still falling behind");
}

#[test]
fn an_allowed_invariant_excuses_only_the_change_that_violated_it() {
    run("replay allowed-invariant-before-shrink.toml --strict")
        .code(1)
        .out_has(CUT_SHORT);
    run("replay two-dead.toml --strict --duration 12s --allow i1 --allow not-simulated.controller-loss --set topic.t.replicas=[1,2] --set min.insync.replicas=1").code(0);
}

#[test]
fn a_reader_that_never_finds_its_position_has_not_caught_up() {
    run("replay group-never-joins.toml --strict")
        .code(3)
        .out_has("share group h did not catch up");
    run("replay consumer-never-joins.toml --strict").out_has("consumer d did not catch up");
}

#[test]
fn records_that_outlast_the_limit_cut_a_run_short() {
    run("replay healthy.toml --set producer.p.linger.ms=4000000")
        .out_has("records were still waiting");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_limit_that_a_longer_run_breaks_does_not_pass() {
    // This one breaks already while the run settles.
    cases::run("replay pause-at-end.toml --seed 2")
        .code(1)
        .out_has("the fault \"f\" ends at 65.00 s");

    for (file, reason, longer) in [
        (
            "dead-follower-gauge",
            "under_replicated_clock_ms was still rising",
            "90s",
        ),
        ("late-until-end", "an outage of t-0 did not end", "90s"),
        (
            "slow-consumer",
            "consumer c was still falling behind",
            "300s",
        ),
    ] {
        let replay = format!("replay {file}.toml --strict --seed 2");
        cases::run(&replay).code(3).out_has(reason);
        cases::run(&format!("{replay} --set open.ended=true")).out_lacks(CUT_SHORT);
        cases::run(&format!("{replay} --duration {longer}")).code(1);
    }
}

#[test]
fn a_gauge_that_stops_rising_below_its_limit_passes() {
    cases::run("replay pause-at-end.toml --strict --set fault.f.for=1900ms --duration 61s").code(0);
    cases::run("replay dead-idle-replica.toml --strict --allow topic.u --allow fault.f0").code(0);
    for file in ["consumer-catches-up", "ends-in-burst"] {
        cases::run(&format!("replay {file}.toml --strict")).code(0);
    }
}

#[test]
fn records_that_trickle_through_late_keep_an_outage_open() {
    let replay = "replay late-until-end.toml --strict --set";
    run(&format!("{replay} fault.f.at=57s")).code(3);
    run(&format!("{replay} producer.p.rate=0.2/s")).code(3);
    run(&format!("{replay} fault.f.for=5s")).code(0);
}

#[test]
fn the_move_of_one_partition_is_an_operation() {
    // 600 MB at 5 MB/s take 120 s, and a throttle is exact to its window of 11 s.
    let lab = Lab::new();
    lab.write("s.toml", text_of("single-move").replace("50/s", "2/s"));
    let results = lab
        .run_line("isrlab replay s.toml --seed 1 --no-files --format json")
        .json();
    let time = results["cells"][0]["metrics"]["operation_ms"]["max"]
        .as_f64()
        .unwrap();
    assert!(time > 109e3, "{time}");
    run_in(&lab, "replay s.toml --no-files").code(1);
}

#[test]
fn a_reassignment_that_copies_nothing_takes_no_time() {
    let lab = Lab::new();
    for replicas in ["[1, 3]", "[2, 1, 3]"] {
        let scenario = format!(
            "title = 't'\nduration = '10s'\nbrokers = 3\n\
             topic = [{{ name = 't', replicas = [1, 2, 3] }}]\n\
             producer = [{{ name = 'p', rate = '5/s' }}]\n\
             fault = [{{ name = 'f', kind = 'reassignment', replicas = {replicas}, at = '2s' }}]\n\
             expect = [{{ that = 'limit', holds = 'operation_ms <= 1s' }}]"
        );
        lab.write("s.toml", scenario);
        run_in(&lab, "replay s.toml --strict --no-files").code(0);
    }
}

#[test]
fn a_consumer_that_is_behind_when_the_load_ends_is_a_warning() {
    let lab = Lab::new();
    let scenario = "title = 't'\nduration = '20s'\nbrokers = 3\n\
        topic = [{ name = 't', replicas = [1, 2, 3] }]\n\
        producer = [{ name = 'p', arrivals = { kind = 'recorded', times = ['1s'], records = [580] }, batch.size = 1000000 }]\n\
        consumer = [{ name = 'c', rate = '20/s' }]\n\
        expect = [{ that = 'all is read', holds = 'records_read >= 580' }]";
    lab.write("s.toml", scenario);
    let with_limit = scenario.replace("records_read >= 580", "consumer_behind_ms_max <= 60s");
    lab.write("limit.toml", with_limit);

    // The burst takes 29 s. In the first 3 s of those, no record is overdue.
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(0)
        .out_has("! a consumer was behind for 2")
        .out_has("Passed, with 1 warning.");
    run_in(&lab, "replay limit.toml --strict --no-files").out_has("Passed.");
    run_in(&lab, "replay s.toml --strict --no-files --duration 40s")
        .code(0)
        .out_has("Passed.");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_limit_does_not_hold_because_the_run_or_the_producer_gave_up() {
    let lab = Lab::new();
    let cluster = text_of("no-expectation").replace("50/s", "15/s");
    let blocked = "--set min.insync.replicas=3 --duration 30s";
    let open_ended = format!("{blocked} --set open.ended=true");
    let impatient = format!("{blocked} --set producer.app.delivery.timeout.ms=31s");
    let expired = "--set min.insync.replicas=3 --set producer.app.delivery.timeout.ms=900ms \
                   --set producer.app.request.timeout.ms=500ms";
    let unreplicated = "--set producer.app.acks=1 --set link.follower.latency=200ms --duration 15s";
    let longer = "--set min.insync.replicas=3 --duration 121s";
    let cases = [
        // The broker returns only while the run settles.
        ("records_failed == 0", blocked, 3),
        ("records_failed == 0", &open_ended, 0),
        ("records_failed == 0", &impatient, 1),
        ("records_lost == 0", blocked, 3),
        ("records_lost == 0", unreplicated, 1),
        ("under_min_isr_ms == 0", "--duration 12s", 3),
        ("isr_shrinks <= 3", "--duration 12s", 3),
        ("isr_stayed_out == 0", "--duration 12s", 3),
        ("brokers_fenced <= 1", "--duration 12s", 3),
        ("at_min_isr_ms <= 100s", "--duration 30s", 3),
        (
            "produce_wait_ms_max >= 1ms && produce_wait_ms_max <= 30s",
            blocked,
            1,
        ),
        ("produce_wait_ms_max <= 12s", expired, 1),
        ("produce_wait_ms_max <= 12s", longer, 1),
    ];
    let table = |condition: &str| format!("\n[[expect]]\nthat = 'x'\nholds = '{condition}'");

    // Without the options, every condition holds.
    let tables = BTreeSet::from(cases.map(|(condition, ..)| table(condition)));
    let tables: String = tables.into_iter().collect();
    lab.write("s.toml", format!("{cluster}{tables}"));
    run_in(&lab, "replay s.toml --no-files").code(0);

    for (condition, options, code) in cases {
        lab.write("s.toml", format!("{cluster}{}", table(condition)));
        run_in(&lab, &format!("replay s.toml --no-files {options}")).code(code);
    }
}

#[test]
fn a_cell_that_is_cut_short_does_not_pass() {
    cases::run("sweep gate.toml --seeds 1 --vary duration=15s,120s")
        .code(3)
        .out_has("? cut short 120 s")
        .out_has("✓ passed");
}

#[test]
fn a_change_while_the_run_settles_breaks_a_limit_on_its_count() {
    let lab = Lab::new();
    let rest = "\n[[fault]]\nname = 'late'\nkind = 'crash'\nbroker = 2\nat = '118s'\n\
                [[expect]]\nthat = 'x'\nholds = 'isr_shrinks == 3'\n";
    lab.write("s.toml", text_of("no-expectation") + rest);
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(1)
        .out_has("isr_shrinks = 6 (3 when the load ended)");
    run("replay fenced-after-load.toml")
        .code(1)
        .out_has("brokers_fenced = 1 (0 when the load ended)");
}

#[test]
fn events_do_not_pass_before_a_removal() {
    let lab = Lab::new();
    let rest = "\n[[fault]]\nname = 'late'\nkind = 'crash'\nbroker = 2\nat = '118s'\n\
                [[expect]]\nthat = 'x'\nof = 'payments-0'\n\
                events = [{ change = 'isr-shrink', broker = 2, at = [] }]\n";
    lab.write("s.toml", text_of("no-expectation") + rest);
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(1)
        .out_has("cut short");
}

#[test]
fn a_limit_applies_to_the_whole_wait() {
    run("replay p99-of-survivors.toml --strict --set min.insync.replicas=3").code(1);
    run("replay gate.toml --strict --set min.insync.replicas=3 --duration 15s").code(1);
}

#[test]
fn the_fault_that_causes_an_allowed_loss_is_no_later_fault() {
    let lab = Lab::new();
    let scenario = r#"title = "The only copy is lost for good"
duration = "30s"
brokers = 1
compare = "kafka-4.4"
allow = ["disk-loss"]
topic = [{ name = "events", replicas = [1] }]
producer = [{ name = "app", rate = "10/s" }]
fault = [{ name = "disk", kind = "disk-loss", broker = 1, at = "5s" }]
"#;
    lab.write("s.toml", scenario);
    run_in(&lab, "replay s.toml --strict --no-files")
        .code(0)
        .out_has("records lost 50 of 50")
        .out_lacks(CUT_SHORT);
}
