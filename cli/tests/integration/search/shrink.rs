//! `isrlab shrink`, and the library behind it.

use std::sync::atomic::{AtomicBool, Ordering};

use isrlab_reports::run_log::RunLog;
use isrlab_reports::story::Story;
use isrlab_runner::shrink::{Shrunk, checks, shrink};
use isrlab_runner::{Control, Finding, Repeat};
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{BrokerRef, FaultKind, Node};

use crate::common::{Lab, SMALL, unwrapped};

fn story_of(scenario: &Scenario, finding: &Finding) -> Story {
    let repeat = Repeat::of_scenario(scenario, &scenario.profiles()[0]).unwrap();
    let mut log = RunLog::new(repeat.cell.layout.clone()).with_writes();
    let mut run = repeat.run_guarded(&mut log, Control::default()).unwrap();
    run.explain_waits(&repeat.cell, Vec::new(), Control::default());
    let fails_without_faults = false;
    Story::of(&repeat.cell, &run, &log, finding, fails_without_faults).unwrap()
}

const TEN_FAULTS: &str =
    include_str!("../../../../scenarios/tests/cases/verdicts/removed-replica-called-unclean.toml");

/// Loses records with `acks=1`. It has a trigger, a role, a repetition, exotic kinds and spare parts.
const NOISY: &str = r#"
title = "Noise"
duration = "70s"
seed = 987654321
compare = "kafka-4.4"
brokers = 4
settings = { num.replica.fetchers = 2, replica.lag.time.max.ms = "20s" }
link.producer.latency = "3ms"
topic = [{ name = "a", replicas = [[2, 1], [4, 3, 1]] }]
producer = [{ name = "p", partition = 1, acks = "1", arrivals = { kind = "poisson", rate = "5/s" } }]
consumer = [{ name = "c" }]
fault = [
  { name = "w", kind = "slow-disk", broker = 2, at = "1234ms", for = "77ms", extra = "9ms", every = "21s" },
  { name = "x", kind = "link-stall", client.broker = 3, at = "7123ms", for = "9456ms" },
  { name = "y", kind = "power-loss", broker = "subject", after = "append", at = "12345ms", restart.after = "17891ms" },
  { name = "z", kind = "pause", broker = "leader of a-0", at = "50321ms", for = "333ms" },
]
"#;

fn first_finding(text: &str) -> (Scenario, Finding) {
    let scenario = Scenario::parse(text, "test").unwrap_or_else(|error| panic!("{error}"));
    let found = Finding::all_in(&checks(&scenario, &scenario.profiles()[0]).unwrap());
    (scenario, found[0].clone())
}

/// Shrinks a scenario, and checks that the text of the result has the same finding.
fn shrunk(text: &str) -> Shrunk {
    let (scenario, finding) = first_finding(text);
    let profile = &scenario.profiles()[0];
    let shrunk = shrink(&scenario, &scenario, profile, &finding, Control::default()).unwrap();
    let text = shrunk.scenario.source_text();
    let reloaded = Scenario::parse(text, "shrunk").unwrap();
    assert!(
        Finding::all_in(&checks(&reloaded, profile).unwrap()).contains(&shrunk.finding),
        "{text}"
    );
    for fault in &shrunk.scenario.file().faults {
        let is_round = fault
            .end()
            .into_iter()
            .chain([fault.at.0])
            .all(|time| time.as_nanos() % 1_000_000 == 0);
        assert!(is_round, "{text}");
    }
    assert!(
        shrunk.is_complete && shrunk.runs < 2_000,
        "{} runs",
        shrunk.runs
    );
    shrunk
}

#[test]
fn a_leader_that_is_cut_off_does_not_become_a_client_that_is() {
    let result = shrunk(
        r#"
title = "Cut"
duration = "40s"
compare = "kafka-4.4"
brokers = 3
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "2/s" }]
fault = [{ name = "cut", kind = "partition", from = ["p", 1], at = "5s", for = "20s" }]
expect = [{ that = "writes resume", holds = "unavailable_ms_max < 10s" }]
"#,
    );
    assert_eq!(result.scenario.file().faults[0].from, [Node::Broker(1)]);
}

#[test]
#[ignore = "slow: .ci/run"]
fn ten_faults_become_five_with_a_story() {
    let lab = Lab::new();
    lab.write("found.toml", TEN_FAULTS);
    let got = lab.run_line("isrlab shrink found.toml --out small --format json --expect");
    let result = got.code(0).json();
    assert_eq!(result["finding"]["cause"], "removed-replica-elected");
    assert_eq!(result["before"]["faults"], 10);
    assert!(result["after"]["faults"].as_u64() <= Some(5), "{result:#}");
    assert_eq!(result["after"]["partitions"], 1);
    assert!(
        result["other_seeds"]["failed"].as_u64() > Some(5),
        "{result:#}"
    );
    assert_eq!(
        lab.names("small"),
        ["found-shrunk.story.md", "found-shrunk.toml"]
    );
    let page = lab.read("small/found-shrunk.story.md");
    for part in [
        "an operator reassigns a-0",
        "deletes its replica",
        "sequenceDiagram",
        "C->>B",
    ] {
        assert!(unwrapped(&page).contains(part), "{page}");
    }
    let scenario = lab.read("small/found-shrunk.toml");
    assert!(
        scenario.contains("about = \"\"\"\nPartition a-0 has replicas"),
        "{scenario}"
    );
    assert!(!scenario.contains("leader of"), "{scenario}");
    lab.run_line("isrlab replay small/found-shrunk.toml --no-files")
        .code(0)
        .out_has("removed-replica-elected");
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_other_bugs_of_kafka_4_4_keep_their_cause() {
    for text in [
        include_str!("../../../../scenarios/tests/cases/verdicts/forgotten-proposal.toml"),
        include_str!("../../../../scenarios/tests/cases/verdicts/removed-replica-is-elected.toml"),
    ] {
        let Shrunk { before, after, .. } = shrunk(text);
        assert!(after.faults <= before.faults, "{after:?}");
        assert!(after.brokers < before.brokers, "{after:?}");
        assert!(after.records < before.records / 2, "{after:?}");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_result_is_plain_and_always_the_same() {
    let result = shrunk(NOISY);
    let (file, text) = (result.scenario.file(), result.scenario.source_text());
    assert_eq!(file.topics[0].replicas, [[1, 2]], "{text}");
    assert_eq!((file.seed, &file.settings), (Some(1), &None), "{text}");
    assert!(file.links.is_empty() && file.consumers.is_empty(), "{text}");
    assert!(file.faults.len() <= 2, "{text}");
    for fault in &file.faults {
        use FaultKind::*;
        assert!(matches!(fault.kind, Crash | Pause | Partition), "{text}");
        assert!(
            matches!(fault.broker, None | Some(BrokerRef::Id(_))),
            "{text}"
        );
        assert!(fault.name.starts_with(&fault.kind.name()), "{text}");
        assert_eq!(
            (fault.after, fault.at.0.as_millis() % 5_000),
            (None, 0),
            "{text}"
        );
    }
    assert_eq!(shrunk(NOISY).scenario.source_text(), text);
}

#[test]
fn an_interrupt_returns_the_best_so_far() {
    let (scenario, finding) = first_finding(TEN_FAULTS);
    let (profile, stop) = (&scenario.profiles()[0], AtomicBool::new(false));
    let control = Control {
        stop: &stop,
        progress: &|progress| stop.store(progress.runs_done >= 25, Ordering::Relaxed),
    };
    let result = shrink(&scenario, &scenario, profile, &finding, control).unwrap();
    assert_eq!(
        (result.runs, result.is_complete, result.other_seeds),
        (25, false, None)
    );
    assert!(result.after.records < result.before.records);
    assert!(Finding::all_in(&checks(&result.scenario, profile).unwrap()).contains(&finding));
}

/// Without its producer the run would fail this expectation too, but for another reason.
#[test]
fn a_failed_expectation_still_needs_a_fault() {
    let result = shrunk(
        r#"
        title = "One crash blocks all writes"
        duration = "40s"
        compare = "kafka-4.4"
        brokers = 3
        settings.min.insync.replicas = 3
        topic = [{ name = "a", replication.factor = 3 }]
        producer = [{ name = "p", rate = "2/s" }]
        fault = [{ name = "x", kind = "crash", broker = 1, at = "3s" }]
        expect = [{ that = "writes go on", holds = "records_acked >= 70" }]
        "#,
    );
    assert_eq!(result.finding.to_string(), "expectation:writes go on");
    assert_eq!((result.after.faults, result.after.clients), (1, 1));
}

/// With two replicas, or with a longer crash, it would fail more easily.
const WAITS: &str = r#"
title = "Waits"
duration = "40s"
compare = "kafka-3.9"
brokers = 4
settings = { min.insync.replicas = 2, num.replica.fetchers = 2 }
topic = [{ name = "a", partitions = 2, replication.factor = 3 }]
producer = [{ name = "p", acks = "all", rate = "2/s", linger.ms = 7 }]
fault = [
  { name = "x", kind = "crash", broker = 2, at = "5123ms", restart.after = "10s" },
  { name = "y", kind = "crash", broker = 3, at = "12345ms", restart.after = "9876ms" },
]
expect = [{ that = "waits are short", holds = "produce_wait_ms_max <= 15s" }]
"#;

#[test]
#[ignore = "slow: .ci/run"]
fn a_failed_expectation_keeps_its_question_and_only_the_failed_clause() {
    let limit = "produce_wait_ms_max <= 15s";
    let result = shrunk(&WAITS.replace(limit, &format!("records_delayed >= 1 && {limit}")));
    let (file, text) = (result.scenario.file(), result.scenario.source_text());
    assert!(!result.fails_without_faults);
    assert_eq!(file.expectations[0].holds.as_deref(), Some(limit));

    assert_eq!(file.topics[0].replicas, [[2, 3, 1]], "{text}");
    assert!(
        result.after.settings == 2 && text.contains("linger.ms"),
        "{text}"
    );
    for fault in &file.faults {
        let length_ms = (fault.end().unwrap() - fault.at.0).as_millis();
        assert!(length_ms <= 10_000 && length_ms % 1_000 == 0, "{text}");
    }
    let story = story_of(&result.scenario, &result.finding);
    let story = story.paragraphs.concat();
    for part in [
        "expected produce_wait_ms_max <= 15s",
        "the leader, broker 2, was not running",
        "broker 3 is unfenced",
    ] {
        assert!(story.contains(part), "{story}");
    }
}

#[test]
fn a_story_says_that_it_leaves_out_other_partitions() {
    let ending = |text: &str| {
        let (scenario, finding) = first_finding(text);
        story_of(&scenario, &finding).paragraphs.pop().unwrap()
    };
    let cluster = r#"
        title = "The leader of three partitions is cut off"
        duration = "40s"
        compare = "kafka-4.4"
        brokers = 2
        topic = [{ name = "a", replicas = [[1, 2], [1, 2], [1, 2]] }]
        fault = [{ name = "x", kind = "partition", from = [1], to = [2, "controller"], at = "3s", for = "15s" }]
        "#;
    for (table, wanted) in [
        (
            "expect = [{ that = 'calm', holds = 'isr_shrinks == 0' }]",
            "only a-0. They leave out 2 other partitions with 2 ISR shrinks.",
        ),
        (
            "producer = [{ name = 'p', rate = '9/s', acks = '1', partition = 'round-robin' }]",
            "but the result includes 2 other partitions.",
        ),
    ] {
        let ending = ending(&format!("{cluster}{table}"));
        assert!(ending.ends_with(wanted), "{ending}");
    }
}

#[test]
fn bad_requests_are_refused() {
    let lab = Lab::new();
    lab.write("healthy.toml", SMALL);
    lab.write("noisy.toml", NOISY);
    lab.write("waits.toml", WAITS);
    let expects = "[[expect]]\nthat = 'it loses'\nviolates = 'committed-is-kept'";
    lab.write("missing.toml", format!("{SMALL}\n{expects}"));
    for (line, message) in [
        ("healthy.toml", "healthy does not fail under"),
        ("missing.toml", "expects a violation that does not happen"),
        ("waits.toml --expect", "--expect is for violated properties"),
        ("noisy.toml --finding recovers", "it has committed-is-kept:"),
        ("noisy.toml --out ./noisy.toml", "would replace the input"),
        (
            "noisy.toml --out new/../noisy.toml",
            "would replace the input",
        ),
    ] {
        lab.run_line(&format!("isrlab shrink {line}"))
            .code(2)
            .err_has(message);
    }
    assert_eq!(lab.read("noisy.toml"), NOISY);
    assert!(!lab.path("isrlab-out").exists());
}

#[test]
fn a_story_without_waits_follows_the_changed_or_the_named_partition() {
    let text = r#"
        title = 't'
        duration = '20s'
        brokers = 3
        topic = [{ name = 'a', replicas = [1, 2] }, { name = 'b', replicas = [1, 3] }]
        fault = [{ name = 'kill', kind = 'crash', broker = 3, at = '1s' }]
        expect = [{ that = 'stable', holds = 'isr_shrinks == 0' }]
    "#;
    let named = text.replace(
        "holds = 'isr_shrinks == 0'",
        "of = 'a-0', events = [{ change = 'election', at = ['5s'] }]",
    );
    for (text, opening) in [(text, "Partition b-0"), (&named, "Partition a-0")] {
        let (scenario, finding) = first_finding(text);
        let story = story_of(&scenario, &finding).text();
        assert!(story.starts_with(opening), "{story}");
    }
}

#[test]
fn only_the_offset_reset_that_matters_stays() {
    let shrunk = shrunk(
        "title = 't'
        duration = '30s'
        brokers = 1
        compare = 'kafka-4.4'
        topic = [{ name = 'a', replicas = [1] }]
        producer = [{ name = 'p', rate = '1/s' }]
        share-group = [{ name = 's', alter.at = ['5s', '10s', '15s'], alter.to = [0, 100, 3] }]
        expect = [{ that = 'the lag is never negative', holds = 'reported_lag_min >= 0' }]",
    );
    assert_eq!(shrunk.scenario.file().share_groups[0].alter_to, [100]);
}
