//! A trace reports every event of a run, does not change the run, and matches the table of kinds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;

use isrlab_reports::trace::kinds::{FIELDS, KINDS, is_frame};
use isrlab_reports::trace::{
    Filter, TraceFormat, TraceRequest, TraceSummary, Window, trace, trace_reference,
};
use isrlab_runner::ExitCode;
use isrlab_scenarios::{Scenario, library};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{EVENT_KINDS, NoObserver, RunOptions, RunSummary};
use isrlab_sim::engine::SimTime;
use serde_json::Value;
use snapbox::{assert_data_eq, file};

fn scenario(name: &str) -> Scenario {
    Scenario::from_library(name).unwrap_or_else(|error| panic!("{error}"))
}

/// A trace of the whole run under the scenario's first profile, without a limit.
fn request(scenario: &Scenario, format: TraceFormat) -> TraceRequest {
    let spec = scenario.cluster_spec(&scenario.variants()[0]).unwrap();
    let window = Window::new(None, None, spec.duration).unwrap();
    TraceRequest {
        scenario: scenario.name().to_owned(),
        spec,
        seed: scenario.seed(),
        window,
        filter: Filter::default(),
        limit: Some(u64::MAX),
        format,
    }
}

fn traced(request: &TraceRequest) -> (TraceSummary, String) {
    let mut out = Vec::new();
    let traced = trace(
        request,
        isrlab_runner::simulate,
        &mut out,
        &AtomicBool::new(false),
    )
    .unwrap();
    (traced, String::from_utf8(out).unwrap())
}

fn parse(text: &str) -> Vec<serde_json::Map<String, Value>> {
    let line = |line: &str| match serde_json::from_str(line) {
        Ok(Value::Object(object)) => object,
        other => panic!("{other:?} of {line}"),
    };
    text.lines().map(line).collect()
}

fn untraced(request: &TraceRequest) -> RunSummary {
    let mut cluster = Simulation::new(&request.spec, request.seed).unwrap();
    cluster
        .run(&RunOptions::default(), &mut NoObserver, &mut |_| true)
        .unwrap()
        .1
}

/// Scenarios that together have every part of the simulator in them.
const SCENARIOS: [&str; 7] = [
    "kafka-4485-stall",
    "follower-pause",
    "timestamps-failover",
    "timestamps-retries",
    "timestamps",
    "mirror-lag-restart",
    "share-lag",
];

#[test]
#[ignore = "traces whole runs: .ci/full searches"]
fn a_trace_has_every_event_of_the_run_and_changes_none() {
    for name in SCENARIOS {
        let request = request(&scenario(name), TraceFormat::JsonLines);
        let summary = untraced(&request);
        let (traced, text) = traced(&request);
        assert_eq!(traced.exit_code(), ExitCode::Held);
        let lines = parse(&text);
        let mut events = BTreeSet::new();
        let mut handled: BTreeMap<&str, u64> = BTreeMap::new();
        for line in &lines {
            let kind = line["kind"].as_str().unwrap();
            if let Some(event) = line["event"].as_u64() {
                events.insert(event);
            }
            *handled.entry(kind).or_default() += 1;
        }
        assert_eq!(traced.events, summary.events, "{name}: events counted");
        assert!(
            !events.is_empty() && events.len() as u64 <= summary.events,
            "{name}: events"
        );
        for (kind, count) in &summary.exercised.events {
            let shown = handled.get(kind).copied().unwrap_or(0);
            match *kind {
                // Requests for metadata are among these, and are not shown.
                "produce-arrives" | "produce-served" | "produce-answered" => {
                    assert!(shown <= *count, "{name}: {kind}");
                }
                _ if EVENT_KINDS.contains(kind) => assert_eq!(shown, *count, "{name}: {kind}"),
                _ => assert_eq!(shown, 0, "{name}: {kind}"),
            }
        }
        let of = |kind| handled.get(kind).copied().unwrap_or(0);
        assert_eq!(of("isr-expand"), summary.isr_expands, "{name}");
        let frame = lines
            .iter()
            .filter(|line| is_frame(line["kind"].as_str().unwrap()))
            .count() as u64;
        assert_eq!(frame + traced.lines, lines.len() as u64, "{name}: lines");
        assert_eq!(lines.last().unwrap()["run"], "complete");
    }
}

#[test]
fn every_line_has_the_fields_of_its_kind_and_time_never_goes_back() {
    assert!(check_lines(&SCENARIOS, SimTime::from_secs(2)).len() > 20);
}

#[test]
#[ignore = "traces the whole library: .ci/full searches"]
fn the_traces_of_the_library_have_every_kind_of_line() {
    let names: Vec<&str> = library().iter().map(|entry| entry.name).collect();
    // The long scenarios only repeat themselves later.
    let met = check_lines(&names, SimTime::from_secs(75));
    let never: Vec<&str> = KINDS
        .iter()
        .map(|kind| kind.name)
        .filter(|name| !met.contains(*name))
        .collect();
    assert_eq!(never, [""; 0]);
}

/// Checks the fields and times of each line up to `until`, and returns the kinds of the lines.
fn check_lines(names: &[&str], until: SimTime) -> BTreeSet<String> {
    let mut met = BTreeSet::new();
    let unusual =
        Scenario::parse(UNUSUAL, "unusual.toml").unwrap_or_else(|error| panic!("{error}"));
    let scenarios = names.iter().copied().map(scenario).chain([unusual]);
    for scenario in scenarios {
        let origin = scenario.name().to_owned();
        let mut request = request(&scenario, TraceFormat::JsonLines);
        request.window.until = request.window.until.min(until);
        let (_, text) = traced(&request);
        let mut before = 0.0;
        for line in parse(&text) {
            let name = line["kind"].as_str().unwrap();
            let kind = KINDS
                .iter()
                .find(|kind| kind.name == name)
                .expect("a known kind");
            let mut fields: Vec<&str> = line.keys().map(String::as_str).collect();
            let mut wanted = ["time_ms", "event", "kind"].to_vec();
            wanted.extend(kind.fields);
            fields.sort_unstable();
            wanted.sort_unstable();
            assert_eq!(fields, wanted, "{origin}: {name}");
            let time = line["time_ms"].as_f64().unwrap();
            assert!(time >= before, "{origin}: {time} after {before}");
            before = time;
            if !met.contains(name) {
                met.insert(name.to_owned());
            }
        }
    }
    met
}

/// Covers events that the library lacks: a full producer buffer, an election of a broker outside the ISR, and
/// truncation.
const UNUSUAL: &str = r#"title = "unusual"
duration = "5s"
brokers = 2
compare = ["kafka-0.10.2"]

[settings]
"replica.lag.time.max.ms" = 500

[[topic]]
name = "orders"
replicas = [1, 2]

[[producer]]
name = "p"
topic = "orders"
"buffer.memory" = 300
"max.block.ms" = 0
arrivals = { kind = "poisson", mean = "1ms" }

[[fault]]
name = "pause"
kind = "pause"
broker = 2
at = "1s"
for = "1s"

[[fault]]
name = "too-early"
kind = "election"
leader = 2
at = "1.9s"

[[fault]]
name = "moves"
kind = "election"
leader = 2
at = "3s"
"#;

#[test]
#[ignore = "traces whole runs: .ci/full searches"]
fn a_window_equals_the_same_part_of_the_whole_run() {
    for name in ["kafka-4485-stall", "timestamps-retries", "share-lag"] {
        let mut whole = request(&scenario(name), TraceFormat::JsonLines);
        whole.window.until = SimTime::from_secs(25);
        let (_, all) = traced(&whole);
        let (from, until) = (SimTime::from_millis(19_990), SimTime::from_millis(20_055));
        let part = TraceRequest {
            window: Window { from, until },
            ..whole
        };
        let (_, some) = traced(&part);
        let wanted: Vec<_> = parse(&all)
            .into_iter()
            .filter(|line| !is_frame(line["kind"].as_str().unwrap()))
            .filter(|line| (19_990.0..=20_055.0).contains(&line["time_ms"].as_f64().unwrap()))
            .collect();
        let got: Vec<_> = parse(&some)
            .into_iter()
            .filter(|line| !is_frame(line["kind"].as_str().unwrap()))
            .collect();
        assert!(!wanted.is_empty(), "{name}: there is something to compare");
        assert_eq!(got, wanted, "{name}");
    }
}

#[test]
#[ignore = "traces whole runs: .ci/full searches"]
fn filters_keep_only_matching_lines() {
    let all = request(&scenario("kafka-4485-pauses"), TraceFormat::JsonLines);
    let kept = |partitions: &[&str], brokers: &[i32], kinds: &[&str]| {
        let owned = |texts: &[&str]| {
            texts
                .iter()
                .map(|text| (*text).to_owned())
                .collect::<Vec<String>>()
        };
        let filter = Filter::new(&all.spec, &owned(partitions), brokers, &owned(kinds)).unwrap();
        parse(
            &traced(&TraceRequest {
                filter,
                ..all.clone()
            })
            .1,
        )
    };
    let whole = kept(&[], &[], &[]);
    let judged = kept(&[], &[], &["isr-judged"]);
    let wanted: Vec<_> = whole
        .iter()
        .filter(|line| line["kind"] == "isr-judged")
        .collect();
    assert_eq!(
        judged[1..judged.len() - 1].iter().collect::<Vec<_>>(),
        wanted
    );
    let of_3 = kept(&[], &[3], &["isr-judged", "fault-starts", "isr-shrink"]);
    assert!(
        of_3.iter()
            .filter(|line| line["kind"] == "isr-judged")
            .all(|line| line["follower"] == 3)
    );
    assert_eq!(
        of_3.iter()
            .filter(|line| line["kind"] == "fault-starts")
            .count(),
        14
    );
    let shrinks = |lines: &[serde_json::Map<String, Value>]| {
        lines
            .iter()
            .filter(|line| line["kind"] == "isr-shrink")
            .count()
    };
    assert_eq!(
        (shrinks(&whole), shrinks(&of_3)),
        (12, 6),
        "brokers 2 and 3 are removed in turn"
    );
    let of_partition = kept(&["orders-0"], &[], &[]);
    assert!(
        !of_partition.iter().any(|line| line["kind"] == "isr-check"),
        "a check belongs to no partition"
    );
    assert!(of_partition.len() < whole.len());
}

#[test]
fn traces_are_the_same_bytes_every_time() {
    for format in [TraceFormat::Text, TraceFormat::JsonLines] {
        let request = request(&scenario("timestamps-failover"), format);
        let (first, second) = (traced(&request).1, traced(&request).1);
        assert!(!first.is_empty() && first == second, "{format:?}");
    }
}

#[test]
fn the_limit_counts_omitted_lines() {
    let all = request(&scenario("kafka-4485-stall"), TraceFormat::JsonLines);
    let (whole, _) = traced(&all);
    let cut = TraceRequest {
        limit: Some(7),
        ..all
    };
    let (some, text) = traced(&cut);
    assert_eq!(
        (some.lines, some.lines + some.omitted_lines),
        (7, whole.lines)
    );
    assert_eq!(some.exit_code(), ExitCode::Inconclusive);
    let lines = parse(&text);
    assert_eq!(lines.len(), 9);
    assert_eq!(lines[8]["left_out_lines"], some.omitted_lines);
    let notes = some.notes(&cut);
    let note = "note: only the first 7 of 75,767 lines, up to 0.001 s. Narrow the window";
    assert!(notes[0].starts_with(note), "{}", notes[0]);
}

#[test]
fn documentation_follows_the_table() {
    let wanted = trace_reference();
    assert_data_eq!(&wanted, file!["../../../docs/reference/trace.md"].raw());
    assert!(
        FIELDS
            .iter()
            .all(|field| wanted.contains(&format!("| `{}` |", field.name)))
    );
}

#[test]
fn share_steps_name_the_member_and_its_offsets() {
    let request = request(&scenario("share-lag-failed-writes"), TraceFormat::Text);
    let (_, text) = traced(&request);
    assert!(text.contains("fetch by member 3"));
    assert!(text.contains("acknowledge by member 2: offsets 1 to 1"));
}
