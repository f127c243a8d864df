//! The keys that replay an exact sequence: recorded fetches, inline arrivals, earlier leader terms,
//! and the state at a time.

use isrlab_scenarios::ExpectationStatus::Held;
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::{Arrivals, PartitionStart};

use crate::outcome::evaluate;

const TEXT: &str = r#"title = "T"
duration = "10ms"
sample.every = "1ms"
compare = "pre-4485"

[settings]
"replica.fetch.min.bytes" = 0

[[broker]]
id = 1
isr.check.first = "500us"

[[broker]]
id = 2
fetches = ["2ms", "5ms"]

[[topic]]
name = "t"
replicas = [1, 2]
start = "elected"
earlier.isr = [1, 2]
earlier.log.ends = [5, 3]
earlier.high.watermark = 2
earlier.caught.up.before = ["7ms"]
earlier.fetched.at.log.ends = [4]

[[producer]]
name = "p"
topic = "t"
arrivals = { kind = "recorded", times = ["3ms", "3ms"], records = [2, 1] }

[link.follower]
request.latency = "1us"
response.latency = "0s"

[link.producer]
latency = "0s"

[[expect]]
that = "the leader knows nothing before the first fetch"
at = "2ms"
holds = "isr_size == 2 && in_isr(2) && in_isr(1) && hw == 2 && leo(1) == 5 && leo(2) == 3 && offset(1) == 5 && !has_offset(2)"

[[expect]]
that = "then it knows the fetch offset, and the follower has the response"
at = "5ms"
holds = "leo(1) == 8 && leo(2) == 5 && offset(1) == 8 && offset(2) == 3"

[[expect]]
that = "after the last fetch nothing moves"
at = "10ms"
holds = "hw == 5 && leo(1) == 8 && leo(2) == 8 && offset(1) == 8 && offset(2) == 5"
"#;

fn verdicts(text: &str) -> Vec<(bool, String)> {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let (_, verdicts) = evaluate(&scenario, &scenario.profiles()[0], 1);
    verdicts
        .into_iter()
        .map(|verdict| (verdict.status == Held, verdict.evidence))
        .collect()
}

#[test]
fn the_state_is_as_expected_at_each_time() {
    for (held, got) in verdicts(TEXT) {
        assert!(held, "{got}");
    }
}

#[test]
fn a_different_state_is_reported() {
    let wrong = TEXT.replace("hw == 5", "hw == 6");
    let last = verdicts(&wrong).pop().unwrap();
    let got = "got hw = 5, leo(1) = 8, leo(2) = 8, offset(1) = 8, offset(2) = 5, expected hw == 6 at 0.010 s";
    assert_eq!(last, (false, got.to_owned()));
}

#[test]
fn an_unknown_offset_proves_nothing() {
    assert!(!verdicts(&TEXT.replace("!has_offset(2)", "offset(2) < 9"))[0].0);
    let killed = "title = 'T'\nduration = '5s'\nbrokers = 2\ncompare = 'kafka-3.9'\n\
                  [[topic]]\nname = 't'\nreplicas = [1, 2]\n\
                  [[fault]]\nname = 'f'\nkind = 'crash'\nbroker = 1\nat = '2s'\n\
                  [[expect]]\nthat = 'x'\nholds = 'hw == 0 || offset(1) == 0 || hw > 0'\n";
    let at = |time| verdicts(&format!("{killed}at = '{time}'")).remove(0);
    assert_eq!(at("1s"), (true, "hw = 0, offset(1) = 0".to_owned()));
    assert!(
        at("3s")
            .1
            .starts_with("got hw = unknown, offset(1) = unknown")
    );
}

#[test]
fn everything_reaches_the_specification() {
    let scenario = Scenario::parse(TEXT, "s.toml").unwrap();
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    assert_eq!(
        spec.brokers[0].isr_check_first,
        Some(SimTime::from_nanos(500_000))
    );
    let fetches = spec.brokers[1].fetch_arrivals.as_deref();
    assert_eq!(fetches, Some([2, 5].map(SimTime::from_millis).as_slice()));
    let Arrivals::Recorded { arrivals } = &spec.producers[0].arrivals else {
        panic!("recorded")
    };
    let records: Vec<Option<u32>> = arrivals.iter().map(|arrival| arrival.records).collect();
    assert_eq!(records, [Some(2), Some(1)]);
    let PartitionStart::ElectedAfter(earlier) = &spec.topics[0].partitions[0].start else {
        panic!("elected")
    };
    let follower = earlier.followers[1];
    assert_eq!(
        (
            earlier.log_end_offset,
            earlier.high_watermark,
            follower.log_end_offset
        ),
        (5, 2, 3)
    );
    assert_eq!(
        (
            follower.caught_up_before.as_millis(),
            follower.fetched_at_log_end
        ),
        (7, Some(4))
    );
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn errors_name_their_key() {
    for (from, to, key, message) in [
        (
            "[\"2ms\", \"5ms\"]",
            "[\"5ms\", \"5ms\"]",
            "broker.2.fetches",
            "is not greater",
        ),
        (
            "records = [2, 1]",
            "records = [2]",
            "arrivals.records",
            "has 1 element",
        ),
        (
            "times = [\"3ms\", \"3ms\"], ",
            "",
            "arrivals.records",
            "is given without `times`",
        ),
        (
            "times =",
            "file = \"x.csv\", times =",
            "arrivals.times",
            "cannot be combined with `file`",
        ),
        (
            ", times = [\"3ms\", \"3ms\"], records = [2, 1]",
            "",
            "arrivals.file",
            "is missing",
        ),
        (
            "start = \"elected\"",
            "",
            "topic.t.earlier.isr",
            "has no effect here",
        ),
        (
            "earlier.isr = [1, 2]",
            "earlier.isr = [2]",
            "topic.t.earlier.isr",
            "does not contain the leader",
        ),
        (
            "earlier.isr = [1, 2]",
            "earlier.isr = [1, 9]",
            "topic.t.earlier.isr",
            "no broker has the id 9",
        ),
        (
            "ends = [5, 3]",
            "ends = [5, 6]",
            "topic.t.earlier.log.ends",
            "more than the leader",
        ),
        (
            "ends = [5, 3]",
            "ends = [5]",
            "topic.t.earlier.log.ends",
            "has 1 element",
        ),
        (
            "earlier.high.watermark = 2",
            "earlier.high.watermark = 4",
            "topic.t.earlier.high.watermark",
            "ends at 3",
        ),
        (
            "[\"7ms\"]",
            "[\"7us\"]",
            "topic.t.earlier.caught.up.before",
            "has 7us",
        ),
        (
            "at = \"2ms\"",
            "at = \"2.5ms\"",
            "expect.1.at",
            "there is no sample",
        ),
        (
            "at = \"10ms\"",
            "at = \"11ms\"",
            "expect.3.at",
            "after the end of the run",
        ),
        (
            "at = \"2ms\"\n",
            "",
            "expect.1.holds",
            "unknown name isr_size",
        ),
        (
            "at = \"2ms\"",
            "at = \"2ms\"\ncause = 'x'",
            "expect.1.cause",
            "cannot be combined with `holds`",
        ),
        (
            "offset(2)",
            "offset(3)",
            "expect.1.holds",
            "unknown name has_offset(3)",
        ),
    ] {
        let changed = TEXT.replacen(from, to, 1);
        assert_ne!(changed, TEXT, "{from}");
        let error = Scenario::parse(&changed, "s.toml")
            .err()
            .unwrap_or_else(|| panic!("accepted: {to}"));
        let found = error.key.ends_with(key) && error.message.contains(message);
        assert!(found, "{to}: wanted {key}: {message}, got\n{error}");
    }
}
