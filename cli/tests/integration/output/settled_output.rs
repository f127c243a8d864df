//! Tables, figures and sentences agree with runs that settle and with timers that move.

use crate::cases::{metrics, run_in, text_of};
use crate::common::Lab;

/// Broker 1 is down from 10 s to 70 s. Broker 2, which then leads pay-0, loses power at 30 s.
const CASE: &str = "second-broker-dies.toml";

/// Returns a folder with [`CASE`]. Its topic `clicks` needs little load here.
fn lab() -> Lab {
    let lab = Lab::new();
    lab.write(CASE, text_of("second-broker-dies").replace("50/s", "5/s"));
    lab
}

#[test]
fn the_row_of_settling_counts_outages() {
    let lab = lab();
    run_in(
        &lab,
        &format!("replay {CASE} --duration 35s --seed 1 --out o"),
    );
    let last = lab.rows("o/overview.csv").pop().unwrap();
    assert_eq!(last["time_ms"], "35000.000000");
    assert_eq!(last["unavailable_partitions"], "2");
}

#[test]
fn a_stopped_follower_does_not_catch_up_when_its_leader_loses_power() {
    let lab = lab();
    let invariant = "[[invariant]]\nname = 'behind'\npremise = 'follower == 1 && time >= 29s'\ncondition = 'lag > 100'";
    lab.write(CASE, lab.read(CASE) + invariant);
    run_in(
        &lab,
        &format!("replay {CASE} --duration 45s --out o --allow all --require behind --seed 1"),
    )
    .code(3)
    .out_lacks("✗");
    let lags: Vec<_> = lab
        .rows("o/timeline.csv")
        .iter()
        .filter(|row| row["topic"] == "pay" && row["partition"] == "0" && row["replica"] == "1")
        .map(|row| row["lag_messages"].parse::<i64>().unwrap())
        .skip_while(|&lag| lag < 10)
        .collect();
    assert!(lags.is_sorted() && lags.last() >= Some(&199), "{lags:?}");
}

#[test]
fn an_outage_without_an_end_is_marked() {
    for (duration, is_open) in [("35s", true), ("200s", false)] {
        let got = run_in(
            &lab(),
            &format!("replay {CASE} --duration {duration} --seed 1 --no-files --verbose"),
        );
        for text in ["from 30 s, not ended", "the run was cut short"] {
            assert_eq!(got.out.contains(text), is_open, "{}", got.shown());
        }
    }
}

#[test]
fn a_slow_follower_is_named() {
    let lab = Lab::new();
    run_in(&lab, "replay kafka-19996 --profile kafka-4.4 --out o");
    let reasons = &lab.rows("o/incidents.csv")[0]["reasons"];
    assert!(
        reasons.contains("a disk or link is at its limit"),
        "{reasons}"
    );
}

#[test]
fn the_note_about_the_first_retention_check_follows_the_seed() {
    let lab = Lab::new();
    // Any check deletes the old records, and none deletes those from the future.
    lab.write("s.toml", "title = 'T'\nduration = '150s'\nbrokers = 1\ncompare = 'kafka-4.4'
        topic = [{ name = 'old', replicas = [1], retention.ms = '10m' }, { name = 'new', replicas = [1], retention.ms = '10m' }]
        producer = [{ name = 'a', topic = 'old', rate = '5/s', clock.offset = '-30m' }, { name = 'b', topic = 'new', rate = '5/s', clock.offset = '30m' }]");
    let checked: Vec<_> = (1..=8)
        .map(|seed| {
            let got = run_in(&lab, &format!("replay s.toml --seed {seed} --no-files"));
            let is_checked = got.out.contains("retention deleted");
            assert_ne!(
                got.out.contains("before the first retention check"),
                is_checked,
                "{}",
                got.shown()
            );
            is_checked
        })
        .collect();
    assert!(checked.contains(&true) && checked.contains(&false));
}

#[test]
fn retention_deletes_records_while_a_run_settles() {
    let lab = Lab::new();
    lab.write("s.toml", "title = 'T'\nduration = '10s'\nbrokers = 1\ncompare = 'kafka-4.4'
        settings = { log.retention.check.interval.ms = 1000 }
        topic = [{ name = 't', replicas = [1], retention.ms = '15s' }]
        producer = [{ name = 'p', rate = '5/s' }]
        consumer = [{ name = 'c' }]
        fault = [{ name = 'cut', kind = 'partition', from = 'c', to = [1], at = '2s', for = '40s' }]");
    let got = lab.run_line("isrlab replay s.toml --no-files --format json");
    let read = got.json()["cells"][0]["metrics"]["records_read"]["max"]
        .as_f64()
        .unwrap();
    assert!((5.0..20.0).contains(&read), "{read} of 50");
}

#[test]
fn a_time_without_a_leader_is_shown_although_no_record_waits() {
    let lab = Lab::new();
    let text = include_str!("../../../../scenarios/library/open-bugs/removed-replica-elected.toml");
    let (cluster, _) = text.split_once("[[expect]]").unwrap();
    lab.write(
        "s.toml",
        format!("fixed = ['removed-replica-elected']\n{cluster}"),
    );
    run_in(&lab, "replay s.toml --no-files")
        .out_has("lost a leader")
        .out_has("kafka-4.4 0 15.")
        .out_lacks("outage");
}

#[test]
fn a_zombie_leader_tries_to_change_its_isr_and_fails() {
    let all = metrics("zombie-leader --profile kafka-2.6 --set timer.phases=fixed");
    assert!(all["isr_changes_refused"]["max"].as_f64() >= Some(1.0));
}

#[test]
fn the_marked_point_of_the_flapping_map_is_kafka_4485() {
    let [map, ticket] = ["flapping-map", "kafka-4485"]
        .map(|name| metrics(&format!("{name} --profile pre-4485 --duration 60s")));
    assert!(map["isr_flaps"]["max"].as_f64() > Some(0.0));
    assert_eq!(map, ticket);
}
