//! Mirrors and share groups in scenarios: the effect of defects, and error messages.

use isrlab_protocol::TimeMs;
use isrlab_scenarios::ExpectationStatus::{Held, Violated};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Drained, Event, NoObserver, Observer};
use isrlab_sim::summary::RunSummary;

use crate::outcome::{evaluate, simulate};

fn summary(scenario: &Scenario, observer: &mut impl Observer) -> RunSummary {
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    simulate(&spec, 1, observer)
}

/// Returns a library scenario or a case.
fn scenario(name: &str) -> Scenario {
    Scenario::from_library(name).unwrap_or_else(|_| crate::cases::load(name, ""))
}

/// A scenario with one text replaced by another.
fn changed(name: &str, from: &str, to: &str) -> Result<Scenario, String> {
    let scenario = scenario(name);
    let text = scenario.source_text();
    assert!(text.contains(from), "{name} has no {from}");
    Scenario::parse(&text.replace(from, to), "changed.toml").map_err(|error| error.to_string())
}

/// Each scenario expects its defect under the first profile, and the fix under the second.
#[test]
fn the_key_defect_overrides_the_profile() {
    for (name, defect) in [
        ("share-lag-loses-acquired", "loses-acquired"),
        ("share-lag-moves-back", "start-offset-moves-back"),
    ] {
        for (defect, expected) in [(defect, [Held, Violated]), ("none", [Violated, Held])] {
            let keys = format!("[[share-group]]\ndefect = '{defect}'");
            let scenario = changed(name, "[[share-group]]", &keys).unwrap();
            let status =
                |index: usize| evaluate(&scenario, &scenario.profiles()[index], 1).1[0].status;
            assert_eq!([status(0), status(1)], expected, "{name} with {defect}");
        }
    }
}

/// State written before the upgrade: unknown until the first write.
#[test]
fn a_share_group_from_before_the_upgrade_has_no_lag_until_it_writes() {
    let old = changed(
        "share-lag",
        "name = \"workers\"",
        "name = \"workers\"\n\"state.version\" = 0\nfoo = 1",
    );
    assert!(old.unwrap_err().contains("foo"));
    let old = "name = \"workers\"\n\"state.version\" = 0";
    let old = changed("share-lag", "name = \"workers\"", old).unwrap();
    let summary = summary(&old, &mut NoObserver);
    assert!(
        summary.lag.formula("kip-1226").unknown > 0
            && summary.lag.formula("kip-1226").last == Some(0)
    );
}

/// Each sample has the backlog, the reported lag and the age of the end offset.
#[test]
fn a_mirror_is_sampled_once_for_each_rule() {
    #[derive(Default)]
    struct Samples(Vec<(String, Option<i64>, i64, Option<i64>)>);
    impl Observer for Samples {
        fn event(&mut self, at: SimTime, event: &Event<'_>) {
            if let Event::Lag(sample) = event
                && at.as_millis() == 1_050
            {
                self.0.push((
                    sample.formula.name().to_owned(),
                    sample.reported,
                    sample.backlog,
                    sample.end_age_ms.map(TimeMs::as_millis),
                ));
            }
        }
    }
    let mut samples = Samples::default();
    summary(&scenario("mirror-lag"), &mut samples);
    // At 1.05 s record 10 is produced just now or not yet; 0 to 5 are acknowledged.
    let truth = samples.0[0].2;
    assert!((4..=5).contains(&truth), "{truth}");
    let expected = [
        ("proposed-14112", Some(5), Some(50)),
        ("corrected-14112", Some(4), Some(50)),
        ("last-polled", Some(5), Some(50)),
        ("end-offsets", None, Some(1_050)),
        // The lags are checked every 100 ms.
        ("flushed", None, Some(50)),
    ];
    let got: Vec<_> = samples
        .0
        .iter()
        .map(|(rule, reported, _, age)| (rule.as_str(), *reported, *age))
        .collect();
    assert_eq!(got, expected);
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn errors_list_the_accepted_values() {
    let cases = [
        (
            "mirror-lag",
            "target = \"us.orders\"",
            "target = ['us.orders', 'orders']",
            "one target for each source",
        ),
        (
            "mirror-lag",
            "of = \"formula proposed-14112\"",
            "at = '1s'\nof = 'mirror us by proposed-14112 on us.orders-0'",
            "one that mirror us by proposed-14112 reads",
        ),
        (
            "mirror-lag",
            "target = \"us.orders\"",
            "target = \"orders\"",
            "a topic that is not copied to the source",
        ),
        (
            "mirror-lag",
            "target = \"us.orders\"",
            "target = \"us.order\"",
            "us.orders",
        ),
        (
            "share-lag",
            "[\"5.02s\"]",
            "[\"5s\", \"4s\"]",
            "values in rising order",
        ),
        (
            "mirror-lag",
            "name = \"us\"",
            "name = \"us\"\n'producer.override.buffer.memory' = 1000",
            "at least 16384",
        ),
        (
            "mirror-lag",
            "[[mirror]]",
            "[[mirror]]\nname = \"back\"\nsource = \"us.orders\"\ntarget = \"orders\"\n[[mirror]]",
            "a topic that is not copied to the source",
        ),
        (
            "mirror-lag",
            "name = \"shop\"",
            "name = \"us.producer\"",
            "makes a second client",
        ),
        (
            "share-lag",
            "\"describe.gap\" = \"20ms\"",
            "\"describe.gap\" = \"1s\"",
            "less than `describe.interval`",
        ),
        (
            "share-lag-moves-back",
            "\"log.start.to\" = [13]",
            "\"log.start.to\" = []",
            "accepted: 1 element",
        ),
        (
            "share-lag-moves-back",
            "[[share-group]]",
            "[[share-group]]\ndefect = 'nothing'",
            "loses-acquired",
        ),
        (
            "mirror-lag",
            "name = \"us\"",
            "name = \"us\"\n\"source.partition\" = 1",
            "0 to 0",
        ),
        (
            "share-lag-failed-writes",
            "share-group = \"write-fails\"\nat",
            "share-group = \"x\"\nat",
            "write-fails, answers-lost",
        ),
        (
            "share-lag-failed-writes",
            "share-group = \"write-fails\"\nat",
            "at",
            "write-fails, answers-lost",
        ),
        (
            "share-lag-failed-writes",
            "share-group write-fails",
            "write-fails",
            "share-group NAME",
        ),
        (
            "share-lag-failed-writes",
            "in_flight == 2",
            "lro == 3",
            "end_offset, start_offset",
        ),
        (
            "share-lag-failed-writes",
            "at = \"5.05s\"",
            "at = \"0s\"",
            "10ms or later, when lags are first sampled",
        ),
        (
            "mirror-lag",
            "of = \"formula proposed-14112\"",
            "at = '1s'\nof = 'mirror us by hand'",
            "end-offsets, flushed",
        ),
        (
            "mirror-lag",
            "of = \"formula proposed-14112\"",
            "at = '1s'\nof = 'mirror us by proposed-14112'",
            "reported_lag, backlog",
        ),
    ];
    for (name, from, to, accepted) in cases {
        let error = changed(name, from, to).unwrap_err();
        assert!(error.contains(accepted), "{to}: {error}");
    }
}

#[test]
fn a_lag_is_compared_with_the_sample_at_that_time() {
    use isrlab_scenarios::ExpectationObserver;
    let name = "share-lag-failed-writes";
    let verdicts = |scenario: &Scenario| {
        let profile = scenario.profiles()[0].clone();
        let mut observer = ExpectationObserver::new(scenario, &profile);
        let summary = summary(scenario, &mut observer);
        scenario.evaluate(&profile, &observer, &summary)
    };
    let unchanged = verdicts(&Scenario::from_library(name).unwrap());
    assert!(unchanged.iter().all(|verdict| verdict.status == Held));
    for (from, to, got) in [
        (
            "reported_lag == 0",
            "!has_reported_lag",
            "has_reported_lag = true, backlog = 1",
        ),
        (
            "5 && backlog == 7",
            "5 && backlog == 6",
            "reported_lag = 5, backlog = 7",
        ),
        ("in_flight == 2", "in_flight == 1", "in_flight = 2"),
        (
            "persisted_count == 2",
            "persisted_count == 1",
            "persisted_count = 2",
        ),
        (
            "persisted_start_offset == 18",
            "leader_start_offset == 19",
            "leader_start_offset = 18",
        ),
    ] {
        let verdicts = verdicts(&changed(name, from, to).unwrap());
        let failed: Vec<_> = verdicts
            .iter()
            .filter(|verdict| verdict.status == Violated)
            .collect();
        assert_eq!(failed.len(), 1, "{to}");
        assert!(
            failed[0].evidence.contains(got),
            "{to}: {}",
            failed[0].evidence
        );
    }
}

/// Late writes make the lag too high, and only as long as they are in flight.
#[test]
fn late_writes_make_the_lag_too_high() {
    let late = |text: &str| {
        // Each late write blocks its member.
        let text = text.replace("members = 4", "members = 20\nfetch.interval = '10ms'");
        let faults = text.find("[[fault]]").expect("it has faults");
        let expects = text.find("[[expect]]").expect("it has expectations");
        let fault = "[[fault]]\nname = \"late\"\nkind = \"share-write-late\"\nshare-group = \"answers-lost\"\n\
                     at = \"1s\"\nfor = \"1s\"\nextra = \"2s\"\n";
        format!("{}{fault}{}", &text[..faults], &text[expects..expects])
    };
    let entry = isrlab_scenarios::library()
        .iter()
        .find(|entry| entry.name == "share-lag-failed-writes");
    let scenario = Scenario::parse(&late(entry.unwrap().text), "late.toml").unwrap();
    let late = summary(&scenario, &mut NoObserver).lag;
    // Without faults the lag is at most 4 in either group.
    assert!(
        late.formula("kip-1226").max > Some(4) && late.formula("kip-1226").last == Some(0),
        "{:?}",
        late.formula("kip-1226")
    );
    assert_eq!(
        (
            late.groups.writes_failed,
            late.formula("kip-1226").rises.count
        ),
        (0, 0)
    );
}

/// A leader restarts the numbering of its writes when it reads altered state. It must not mistake the
/// response to an earlier write for the response to a new one.
#[test]
fn a_response_from_before_an_alteration_is_ignored() {
    use isrlab_scenarios::ExpectationObserver;
    let text = r#"
title = "An alteration while a write is in flight"
duration = "1s"
compare = ["kafka-4.4"]
"sample.every" = "10ms"
[[broker]]
id = 1
[[topic]]
name = "jobs"
replicas = [1]
[[producer]]
name = "shop"
topic = "jobs"
arrivals = { kind = "recorded", times = ["5ms"] }
[link.producer]
latency = "0s"
# Record 0 is acquired at 10 ms and accepted at 30 ms: write 1. It is applied at 110 ms, and its response arrives at
# 190 ms. Altered at 120 ms, the leader reads again; record 0 is accepted again at 150 ms or before: write 1 of the new state,
# which is answered at 300 ms at the earliest.
[[share-group]]
name = "workers"
members = 2
"fetch.interval" = "10ms"
"process.time" = "20ms"
"write.latency" = "80ms"
"alter.at" = ["120ms"]
"alter.to" = [0]
[[expect]]
that = "the old response does not complete the new write"
of = "share-group workers"
at = "250ms"
holds = "leader_start_offset == 0 && backlog == 1"
[[expect]]
that = "its own response does"
of = "share-group workers"
at = "400ms"
holds = "leader_start_offset == 1 && backlog == 0"
"#;
    let scenario = Scenario::parse(text, "altered.toml").unwrap();
    let profile = scenario.profiles()[0].clone();
    let mut observer = ExpectationObserver::new(&scenario, &profile);
    let summary = summary(&scenario, &mut observer);
    assert_eq!(summary.lag.groups.writes, 2);
    for verdict in scenario.evaluate(&profile, &observer, &summary) {
        assert_eq!(verdict.status, Held, "{verdict:?}");
    }
}

#[test]
fn a_rise_is_alone_unless_records_returned_to_the_backlog() {
    let rises = |scenario: Scenario, formula| {
        summary(&scenario, &mut NoObserver)
            .lag
            .formula(formula)
            .rises
    };
    let crash = rises(scenario("mirror-rise"), "corrected-14112");
    assert_eq!((crash.count, crash.alone, crash.max), (1, 0, 57));
    let rewind = changed(
        "share-offset-reset",
        "[100] }",
        "[0], \"process.time\" = \"1500ms\" }",
    );
    let rewind = rises(rewind.unwrap(), "kip-1226");
    assert_eq!((rewind.count, rewind.alone, rewind.max), (1, 0, 100));
    assert!(rises(scenario("share-lag-failed-writes"), "kip-1226").alone > 0);
}

#[test]
fn reaching_zero_is_tested_only_once_the_backlog_is_gone() {
    let drained = |scenario: Scenario| {
        let lag = summary(&scenario, &mut NoObserver).lag;
        [
            "proposed-14112",
            "corrected-14112",
            "end-offsets",
            "flushed",
        ]
        .map(|name| lag.formula(name).drained)
    };
    let (zero, one) = (Drained::Zero, Drained::Stays(1));
    assert_eq!(drained(scenario("kafka-14112")), [one, zero, zero, one]);
    let overloaded = changed("kafka-14112", ", until = \"25s\"", "").unwrap();
    assert_eq!(drained(overloaded), [Drained::NotTested; 4]);
}

/// The mirror copies 390 records of 1 kB per second, so it ends at 13 s. Its first flush is at 6 s.
#[test]
fn an_old_mirror_flushes_only_if_its_records_are_acknowledged_in_time() {
    let small = "duration=35s timer.phases=fixed topic.orders.size=5MB \
        mirror.dr.offset.flush.interval.ms=6s fault.kill.at=15s";
    let small = crate::cases::set(&scenario("mirror-flush-times-out"), small);
    for (pairs, expected) in [
        // The flush fails at 11 s, and the next begins at 17 s.
        ("", 5_000..=5_000),
        ("fault.kill.at=18s", 0..=0),
        ("compare=kafka-3.0", 250..=400),
        ("mirror.dr.offset.flush.timeout.ms=8s", 0..=0),
        (
            "mirror.dr.offset.flush.timeout.ms=8s fault.kill.at=10s",
            3_800..=4_000,
        ),
        (
            "fault.kill.kind=mirror-restart fault.kill.at=5s",
            3_800..=4_000,
        ),
        ("fault.kill.kind=mirror-restart fault.kill.at=9s", 0..=0),
    ] {
        let summary = summary(&crate::cases::set(&small, pairs), &mut NoObserver);
        let duplicated = summary.history.mirrors.duplicated;
        assert!(expected.contains(&duplicated), "{pairs}: {duplicated}");
    }
}
