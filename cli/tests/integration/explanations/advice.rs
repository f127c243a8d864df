//! Advice is right or absent, with the files of `scenarios/tests/advice`.

use serde_json::Value;

use crate::cases::run_in;
use crate::common::{Got, Lab, total};

fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/advice")
}

/// Replays a scenario of the folder as a strict gate.
#[track_caller]
fn replay(arguments: &str) -> Got {
    run_in(&lab(), &format!("replay {arguments} --strict --no-files"))
}

/// Returns the explanation of the expectation `limit`, after a command that must fail.
#[track_caller]
fn explanation(lab: &Lab, arguments: &str) -> Value {
    let got = lab.run_line(&format!("isrlab {arguments} --format json"));
    total(&got.code(1).json(), "limit")["check"]["explanation"].clone()
}

/// Runs the rows of `chance.tsv` that `is_wanted`. Each must name its setting or none, and pass with that remedy.
#[track_caller]
fn assert_named_settings(is_wanted: impl Fn(&str) -> bool) {
    let lab = lab();
    let table = lab.read("chance.tsv");
    let rows = table.lines().skip(1).filter(|row| is_wanted(row));
    let rows: Vec<Vec<&str>> = rows.map(|row| row.split('\t').collect()).collect();
    assert!(!rows.is_empty());

    for row in rows {
        let explanation = explanation(&lab, row[0]);
        // A timer below its default is a remedy of its own, and says nothing about the user's settings.
        let is_timer = |remedy: &&Value| {
            let setting = &remedy["change"]["setting"];
            setting["is_lowered"] == true && setting["key"].as_str().unwrap().ends_with(".ms")
        };
        let all = explanation["holds_with"].as_array().unwrap().iter();
        let remedies: Vec<_> = all.filter(|remedy| !is_timer(remedy)).collect();
        if row[1] == "none" {
            assert!(remedies.is_empty(), "{row:?}: {explanation}");
            continue;
        }

        assert_eq!(remedies.len(), 1, "{row:?}: {explanation}");
        let setting = &remedies[0]["change"]["setting"];
        assert_eq!(setting["key"], row[1]);
        let value = setting["to"]["text"].as_str().unwrap();
        lab.run_line(&format!("isrlab {} --set {}={value}", row[0], row[1]))
            .code(0);
    }
}

#[test]
fn a_setting_is_named_only_if_chance_cannot_explain_it() {
    assert_named_settings(|row| {
        row.contains("marginal-crash-50.toml --seed 3") || row.contains("cause-lag.toml --strict")
    });
}

#[test]
#[ignore = "700 runs: .ci/full searches"]
fn each_case_of_chance_names_its_setting_or_none() {
    assert_named_settings(|_| true);
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_failure_without_a_cause_has_the_share_and_the_spread_of_its_seeds() {
    let lab = lab();
    // With such rare heartbeats, a session timeout of half the limit is no remedy.
    let scenario = "marginal-crash-50.toml --seed 3 --set broker.heartbeat.interval.ms=4200";
    let command = format!("replay {scenario} --no-files");
    let [one, two] =
        [1, 2].map(|threads| explanation(&lab, &format!("{command} --threads {threads}")));
    assert_eq!(one, two);

    // A plain replay of the same seeds is the oracle.
    let runs = one["sample"]["runs"].as_u64().unwrap();
    lab.run_line(&format!("isrlab replay {scenario} --seeds {runs} --out o"));
    let rows = lab.rows("o/summary.csv").into_iter();
    let mut outages_ms: Vec<f64> = rows
        .map(|run| run["unavailable_ms_max"].parse().unwrap())
        .collect();
    let is_failure = |outage_ms: &&f64| **outage_ms > 8_382.0;
    assert_eq!(outages_ms.iter().filter(is_failure).count(), 6);
    assert!(outages_ms.last().filter(is_failure).is_some());

    outages_ms.sort_by(f64::total_cmp);
    let spread = &one["sample"]["spread"];
    let middle = [outages_ms.len() - 1, outages_ms.len()].map(|count| outages_ms[count / 2]);
    let median_ms = spread["median"]["value"].as_f64().unwrap();
    assert!((median_ms - middle[0].midpoint(middle[1])).abs() < 1e-6);
    assert_eq!(spread["worst"]["value"], outages_ms[outages_ms.len() - 1]);
}

#[test]
#[ignore = "50 runs: .ci/full searches"]
fn a_rare_failure_says_that_too_few_seeds_failed() {
    replay("marginal-loss-5.toml --seed 4 --verbose")
        .code(1)
        .out_has("when in 3 of 50 seeds")
        .out_has("isrlab added 49 of these seeds")
        .out_has("too few failed to tell whether a setting is the cause");
}

#[test]
fn no_remedy_deletes_skips_or_reorders_records() {
    replay("retention.toml").out_lacks("untried");
    replay("retention.toml --verbose")
        .code(1)
        .out_has("untried resetting min.insync.replicas and topic.orders.retention.bytes, because")
        .out_lacks(" try ");

    let lab = lab();
    let cluster =
        "title = 't'\nduration = '2s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]
        expect = [{ that = 'limit', holds = 'records_offered == 0' }]";
    let producer = "producer = [{ name = 'p', rate = '5/s' }]";
    for (tables, untried) in [
        (
            "producer = [{ name = 'p', rate = '5/s', client.version = '2.8', max.in.flight.requests.per.connection = 1 }]",
            "producer.p.max.in.flight.requests.per.connection",
        ),
        (
            &format!("{producer}\nconsumer = [{{ name = 'c', auto.offset.reset = 'earliest' }}]"),
            "consumer.c.auto.offset.reset",
        ),
        (
            &format!("{producer}\nsettings.log.retention.ms = '30d'"),
            "log.retention.ms",
        ),
        (
            &format!("{producer}\nsettings.message.max.bytes = '5MB'"),
            "message.max.bytes",
        ),
    ] {
        lab.write("s.toml", format!("{cluster}\n{tables}"));
        let explanation = explanation(&lab, "replay s.toml --no-files");
        let all = explanation["untried"].as_array().unwrap();
        assert!(
            all.iter().any(|setting| setting["unsafe"] == untried),
            "{explanation}"
        );
    }
}

#[test]
fn no_remedy_lets_retention_delete_earlier() {
    let options = "--set topic.orders.retention.bytes=20MB --set topic.orders.segment.bytes=1GB";
    replay(&format!("retention.toml {options} --verbose"))
        .code(1)
        .out_has("untried another value of topic.orders.segment.bytes")
        .out_lacks(" try ");
}

/// The first change lets records fail in place of a long wait. Without the second, the crash never happens.
#[test]
fn a_change_that_drops_records_or_prevents_a_fault_is_no_advice() {
    let lab = lab();
    let cluster =
        "title = 't'\nduration = '60s'\nbrokers = 2\ntopic = [{ name = 't', replicas = [1, 2] }]";
    for (tables, option, broken) in [
        (
            "producer = [{ name = 'p', rate = '2/s', request.timeout.ms = 1000, delivery.timeout.ms = 2000 }]
             fault = [{ name = 'f', kind = 'crash', broker = 1, at = '5s', restart.after = '20s' }]
             expect = [{ that = 'limit', holds = 'records_delayed == 0 || records_failed > 0' }]",
            "producer.p.delivery.timeout.ms=60s",
            "But \"records failed\" rose from 0 to",
        ),
        (
            "producer = [{ name = 'p', rate = '2/s' }]
             fault = [
               { name = 'gc', kind = 'pause', broker = 2, at = '5s', for = '4s' },
               { name = 'f', kind = 'crash', broker = 1, at = '5s', after = 'isr-expand', restart.after = '20s' },
             ]
             expect = [{ that = 'limit', holds = 'unavailable_ms_max <= 5s' }]",
            "replica.lag.time.max.ms=2s",
            "but the change breaks \"the fault f happens\"",
        ),
    ] {
        lab.write("s.toml", format!("{cluster}\n{tables}"));
        run_in(&lab, &format!("replay s.toml --no-files --set {option}"))
            .out_has(broken)
.out_lacks(&format!(" try {}", option.split_once('=').unwrap().0));
    }
}

#[test]
fn any_other_value_of_an_option_is_tried() {
    replay("crash.toml --set min.insync.replicas=4")
        .out_has("try min.insync.replicas=2 (from crash.toml:4) instead of 4 (from --set)");
    replay("crash.toml --set link.producer.latency=8s")
        .out_has("try leaving out link.producer.latency=8s (from --set)");
}

#[test]
fn a_setting_is_listed_as_untried_if_the_events_name_another() {
    let lab = Lab::with_files_of("scenarios/tests/causes");
    let got = lab.run_line("isrlab replay keyless.toml --seed 3 --strict --no-files --format json");
    assert!(
        got.out
            .contains(r#""unrelated": "producer.app.batch.size""#),
        "{}",
        got.shown()
    );
}

#[test]
fn only_the_bug_whose_fix_is_needed_is_named() {
    replay("wrong-cause.toml")
        .out_has("13 records in a-0, first at 23.00 s why forgotten-proposal.")
        .out_lacks("late-proposal");
}

#[test]
fn a_suspect_stays_unconfirmed_if_its_fix_leaves_the_check_untested() {
    replay("unknown-stall.toml --allow cleared-elr")
        .code(1)
        .out_has("The suspect is cleared-elr, but that is not confirmed")
        .out_has("never happened why its trigger isr-expand did not occur in time")
        .out_lacks("new bug");
}

#[test]
fn an_unreported_lag_passes_no_limit_below_the_backlog() {
    replay("unknown-lag.toml --seed 1")
        .code(3)
        .out_has("not tested why formula flushed: reported_lag_max >= 1 (a backlog had no report");

    // The backlog reaches 4,830 records.
    let lab = lab();
    for (holds, code) in [
        ("reported_lag_max >= 1000", 3),
        ("reported_lag_max <= 5000", 0),
    ] {
        lab.write(
            "s.toml",
            lab.read("unknown-lag.toml")
                .replace("reported_lag_max <= 100", holds),
        );
        run_in(&lab, "replay s.toml --seed 1 --strict --no-files").code(code);
    }
}

#[test]
fn a_loss_names_the_replica_that_the_last_known_leader_passed_over() {
    replay("last-known-leader.toml").out_has(
        "broker 1 had 10 of them, and truncated its copies after broker 2 was elected as the last known leader",
    );

    // Broker 3 truncates last, but has only the first records.
    let lab = Lab::new();
    lab.write(
        "s.toml",
        "title = 't'\nduration = '50s'\nbrokers = 3\ncompare = 'kafka-4.1'\nsettings.min.insync.replicas = 2
topic = [{ name = 't', replicas = [1, 2, 3] }]\nproducer = [{ name = 'p', rate = '2/s' }]
fault = [
  { name = 'a', kind = 'shutdown', broker = 3, at = '3s', restart.after = '33s' },
  { name = 'b', kind = 'shutdown', broker = 2, at = '7s', restart.after = '27s' },
  { name = 'c', kind = 'disk-loss', broker = 1, at = '11s', restart.after = '10s' },
]",
    );
    lab.run_line("isrlab replay s.toml --no-files")
        .out_has("broker 2 had 14 of them");
}

#[test]
fn a_removal_keeps_its_cause_if_the_follower_catches_up_meanwhile() {
    let lab = lab();
    lab.run_line("isrlab replay lag-messages.toml --out o");
    assert_eq!(lab.rows("o/isr_changes.csv")[0]["cause"], "lag-time");
}

#[test]
fn an_outage_names_a_missing_controller_or_a_slow_disk() {
    let lab = lab();
    lab.run_line("isrlab replay failover.toml --out o")
        .out_has("no controller was active (fault \"failover\")");
    let reasons = &lab.rows("o/incidents.csv")[0]["reasons"];
    assert!(reasons.contains("no active controller"), "{reasons}");

    replay("slow-disk.toml").out_has("had a slow disk");
}

#[test]
fn a_wait_that_never_ended_is_a_lower_bound() {
    replay("two-down.toml")
        .out_has("longest outage at least 265.00 s")
        .out_has("an outage of at least 265.00 s")
        .out_has("broker 2 never returns");
    replay("two-down.toml --verbose").out_has("at least 265.00 s at least 265.00 s");
}

#[test]
fn a_duration_is_suggested_only_if_it_works() {
    for name in ["two-down", "slow-move", "stuck"] {
        replay(&format!("{name}.toml --seed 1"))
            .out_has("cut short")
            .out_lacks("--duration");
    }

    let short = replay("crash.toml --duration 12s --seeds 2").code(3);
    let (_, advice) = short.out.split_once("try --duration ").unwrap();
    let (duration, _) = advice.split_once(' ').unwrap();
    replay(&format!("crash.toml --duration {duration} --seeds 2")).code(0);
}

#[test]
fn open_ended_is_not_said_to_change_nothing() {
    replay("crash.toml --seed 1 --duration 30s").code(3);
    let got = replay("crash.toml --seed 1 --duration 30s --set open.ended=true").code(0);
    assert!(!got.err.contains("changes nothing"), "{}", got.shown());
}

#[test]
fn a_fault_that_never_happened_has_a_reason() {
    replay("move-in-failover.toml").out_has("never happened why no controller was active");

    let lab = lab();
    let cluster =
        "title = 't'\nduration = '20s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1, 2] }]
        [[fault]]\nname = 'down'\nkind = 'crash'\nbroker = 3\nat = '1s'";
    for (keys, reason) in [
        (
            "kind = 'pause'\nbroker = 3\nfor = '1s'",
            "the broker was not running",
        ),
        ("kind = 'preferred-election'", "elected no other leader"),
        (
            "kind = 'hold'\nmessage = 'alter-partition'\nfor = '1s'",
            "no such message was sent in time",
        ),
    ] {
        lab.write(
            "s.toml",
            format!("{cluster}\n[[fault]]\nname = 'f'\nat = '2s'\n{keys}"),
        );
        run_in(&lab, "replay s.toml --no-files").out_has(reason);
    }
}

#[test]
fn shrink_says_that_it_replaced_a_fault() {
    lab()
        .run_line("isrlab shrink slow-link.toml")
        .out_has("replaced a fault of the kind link-delay with a plainer one of the kind pause");
}

#[test]
fn a_search_does_not_report_its_own_producers() {
    let options =
        "--no-shrink --no-files --profile kafka-3.5 --set topic.orders.replication.factor=1";
    lab()
        .run_line(&format!(
            "isrlab fuzz orders.toml --seeds 20 --set fuzz.kinds=crash {options}"
        ))
        .out_has("the producer app took no part")
        .out_lacks("final-writes");
}

/// docs/guides/ci.md warns of this.
#[test]
fn an_allowed_bug_hides_a_setting_that_makes_it_likelier() {
    let allowing = "allow.toml --set fixed=all --allow KIP-966";
    replay(allowing).code(0).out_has("records lost 0");
    replay(&format!("{allowing} --set replica.lag.time.max.ms=2s"))
        .code(0)
        .out_has("records lost 200 of 1,195");
}

#[test]
fn a_property_without_a_counted_premise_has_no_premise_states() {
    let lab = lab();
    lab.run_line("isrlab check cluster --brokers 2 --crashes 1 --out o");
    let rows = lab.rows("o/results.csv");
    let states = |name: &str| {
        let row = rows.iter().find(|row| row["property"] == name);
        row.unwrap()["premise_states"].clone()
    };
    assert_eq!(states("isr-contains-leader"), "");
    assert_ne!(states("committed-is-kept"), "");
}

#[test]
fn a_change_that_fails_more_records_in_every_seed_is_no_remedy() {
    replay("drops-more.toml")
        .code(1)
        .out_has("But \"records failed\" rose from")
        .out_lacks(" try ");
}

#[test]
fn a_remedy_states_its_price() {
    replay("lower-min-isr.toml --set producer.app.rate=2/s")
        .out_has("try min.insync.replicas=2 instead of 3")
        .out_has("But Kafka then guarantees fewer copies of a record.");
    replay("hidden-price.toml")
        .out_has("try follower.replication.throttled.rate=unlimited")
        .out_has("But \"longest outage\" rose from");
}

#[test]
#[ignore = "heavy runs: .ci/full searches"]
fn more_losses_in_only_some_seeds_do_not_reject_a_remedy() {
    replay("good-remedy.toml").out_has("try broker.session.timeout.ms=9s");
}

#[test]
fn no_remedy_replaces_a_client() {
    let lab = lab();
    let failing = lab
        .read("orders.toml")
        .replace("records_lost", "records_offered");
    lab.write(
        "s.toml",
        failing.replace("no loss", "limit").replace("120s", "1s"),
    );
    for (key, value) in [("client.library", "librdkafka"), ("client.version", "2.8")] {
        let option = format!("--set producer.app.{key}={value}");
        let explanation = explanation(&lab, &format!("replay s.toml --no-files {option}"));
        assert_eq!(
            explanation["untried"][0]["kept"],
            format!("producer.app.{key}"),
            "{explanation}"
        );
    }
}

#[test]
fn without_a_remedy_the_change_that_helped_most_is_named() {
    // With the default, no seed misses a record, but the runs are cut short.
    Lab::with_files_of("scenarios/tests/why")
        .run_line("isrlab replay tried-untested.toml --no-files")
        .code(1)
        .out_has("tried the default of topic.t.retention.ms instead of 30s")
        .out_has("that changed the median from 8,078 to 0")
        .out_lacks(" try ");

    // A few seeds exceed the limit with the default too, so only a lower value is a remedy.
    replay("cause-unnamed.toml --allow not-simulated.controller-loss")
        .code(1)
        .out_has("try broker.session.timeout.ms=5s instead of 30s")
        .out_lacks("try broker.session.timeout.ms=9s");

    // Both timeouts must change, so each alone gains almost nothing.
    replay("two-causes.toml --allow not-simulated.controller-loss")
        .code(1)
        .out_lacks(" tried ")
        .out_lacks(" try ");
}

#[test]
fn a_throttle_above_the_other_one_is_not_called_the_main_bottleneck() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '30s'\nbrokers = 2\nsettings.follower.replication.throttled.rate = '700kB/s'
        topic = [{ name = 't', replicas = [1], size = '10MB', record.bytes = 10000 }]
        producer = [{ name = 'p', rate = '1/s' }]
        fault = [{ name = 'f', kind = 'reassignment', add = 2, at = '1s' }]";
    lab.write("s.toml", scenario);
    let replay = "isrlab replay s.toml --no-files --set replica.fetch.max.bytes=5MB --set leader.replication.throttled.rate";
    let claim = "main bottleneck was the follower throttle";
    lab.run_line(&format!("{replay}=7MB/s")).out_has(claim);
    lab.run_line(&format!("{replay}=600kB/s"))
        .out_lacks(claim)
        .out_has("the follower throttle of broker 2")
        .out_has("leader.replication.throttled.rate");
}

#[test]
fn throttles_on_both_sides_are_named_together_with_their_times() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '40s'\nbrokers = 4
        settings = { leader.replication.throttled.rate = '5MB/s', follower.replication.throttled.rate = '5MB/s' }
        topic = [
            { name = 'a', replicas = [2], size = '60MB' },
            { name = 'b', replicas = [2], size = '60MB' },
            { name = 'c', replicas = [1], size = '45MB' },
            { name = 'd', replicas = [3], size = '45MB' },
        ]
        fault = [
            { name = 'a', kind = 'reassignment', topic = 'a', add = 4, at = '5s' },
            { name = 'b', kind = 'reassignment', topic = 'b', add = 3, at = '5s' },
            { name = 'c', kind = 'reassignment', topic = 'c', add = 2, at = '5s' },
            { name = 'd', kind = 'reassignment', topic = 'd', add = 2, at = '5s' },
        ]";
    lab.write("s.toml", scenario);
    for rate in ["5MB/s", "5.1MB/s"] {
        let options = format!("--no-files --set leader.replication.throttled.rate={rate}");
        lab.run_line(&format!("isrlab replay s.toml {options}"))
            .out_has("the leader throttle of broker 2")
            .out_has("the follower throttle of broker 2")
            .out_has("first at 5.")
            .out_lacks("main bottleneck");
    }
}

#[test]
fn a_missing_controller_is_not_blamed_alone_while_too_few_replicas_run() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '50s'\nbrokers = 3\ncontroller.voters = [1, 2, 3]
        topic = [{ name = 't', replicas = [1, 2, 3], min.insync.replicas = 2 }]
        producer = [{ name = 'p', rate = '1/s' }]
        fault = [
            { name = 'first', kind = 'shutdown', broker = 3, at = '2s', restart.after = '28s' },
            { name = 'second', kind = 'shutdown', broker = 2, at = '10s', restart.after = '20s' },
        ]";
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --no-files")
        .out_has("the ISR was smaller than min.insync.replicas: broker")
        .out_has("the voters had no majority")
        .out_lacks("no controller");
}

#[test]
fn a_missing_controller_is_not_blamed_for_a_wait_that_it_could_not_end() {
    let faults = [
        "kind = 'partition', from = 'p', at = '5s', for = '12s'",
        // This is shorter than any timeout.
        "kind = 'pause', broker = 2, at = '5s', for = '4s'",
        // Too few replicas remain.
        "kind = 'partition', from = [2, 3], at = '5s', for = '12s'",
    ];
    let lab = lab();
    for fault in faults {
        let scenario = format!(
            "title = 't'\nduration = '40s'\nbrokers = 3
            topic = [{{ name = 't', replicas = [1, 2, 3], min.insync.replicas = 2 }}]
            producer = [{{ name = 'p', rate = '2/s' }}]
            fault = [{{ name = 'q', kind = 'controller-failover', at = '2s', for = '25s' }}, {{ name = 'f', {fault} }}]"
        );
        lab.write("s.toml", scenario);
        lab.run_line("isrlab replay s.toml --no-files")
            .out_has("Longest outage")
            .out_lacks("no controller");
    }
}

#[test]
fn a_missing_controller_is_blamed_although_the_links_have_delays() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '40s'\nbrokers = 3
        topic = [{ name = 't', replicas = [1, 2, 3], min.insync.replicas = 2 }]
        producer = [{ name = 'p', rate = '2/s' }]
        fault = [
            { name = 'jitter', kind = 'link-jitter', at = '0s', for = '40s', extra = '1ms' },
            { name = 'q', kind = 'controller-failover', at = '2s', for = '30s' },
            { name = 'f', kind = 'crash', broker = 1, at = '5s' },
        ]";
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --no-files")
        .out_has("no controller was active");
}

#[test]
fn min_isr_is_blamed_if_it_could_have_saved_some_of_the_lost_records() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '60s'\nbrokers = 3\nsettings.min.insync.replicas = 1
        topic = [{ name = 'a', replicas = [1, 2] }, { name = 'b', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', topic = 'a', rate = '1/s' }, { name = 'q', topic = 'b', rate = '1/s' }]
        fault = [
            { name = 'stall', kind = 'fetcher-stall', topic = 'b', broker = 3, at = '1s', for = '50s' },
            { name = 'f', kind = 'power-loss', brokers = [1, 2], at = '48s', unflushed = '5s', restart.after = '2s' },
        ]";
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --no-files")
        .out_has("min.insync.replicas=1 allows that")
        .out_lacks("on every replica");
}

#[test]
fn min_isr_is_not_blamed_if_every_replica_lost_the_records() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '40s'\nbrokers = 4\nsettings.min.insync.replicas = 3
        topic = [{ name = 't', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '1/s' }]
        fault = [
            { name = 'move', kind = 'reassignment', replicas = [1, 2, 4], at = '1s' },
            { name = 'f', kind = 'power-loss', brokers = 'all', at = '10s', unflushed = '5s', restart.after = '10s' },
        ]";
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --no-files")
        .code(0)
        .out_lacks("the settings allow");
    lab.run_line("isrlab replay s.toml --no-files --strict")
        .code(1)
        .out_has("Faults destroyed records on every replica")
        .out_lacks("allows that")
        .out_lacks("lowering");
}

#[test]
fn a_commit_in_a_partition_epoch_that_ended_long_ago_is_blamed_on_the_stale_min_isr() {
    // In both runs, the follower has left the ELR and joined it again before the old leader commits.
    for file in ["late-acknowledgement.toml", "late-divergence.toml"] {
        lab()
            .run_line(&format!("isrlab trace {file} --kind violation"))
            .out_has("cause=stale-min-isr")
            .out_lacks("cause=unknown");
    }
}

#[test]
fn a_minimised_example_keeps_the_safeguards_of_the_user() {
    let lab = lab();
    let scenario = "title = 't'\nduration = '40s'\nbrokers = 2
        settings = { min.insync.replicas = 2, unclean.leader.election.enable = true, num.replica.fetchers = 2 }
        topic = [{ name = 't', replicas = [1, 2] }]
        producer = [{ name = 'p', rate = '1/s', acks = 1 }]
        fault = [{ name = 'cut', kind = 'partition', from = 1, to = [2, 'controller'], at = '2s', for = '20s' }]";
    lab.write("s.toml", scenario);
    lab.run_line("isrlab shrink s.toml --out small.toml")
        .code(0);
    let small = lab.read("small.toml");
    assert!(
        small.contains("min.insync.replicas") && !small.contains("num.replica.fetchers"),
        "{small}"
    );
}
