//! A mutated library scenario either runs or is refused with a position. Nothing panics.

use isrlab_scenarios::{ExpectationObserver, LoadError, Scenario, library};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::NoObserver;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};
use proptest::prelude::*;

/// Texts to insert: pieces of TOML and of the format, and numbers at the edges.
const PIECES: [&str; 40] = [
    "",
    "\n",
    "\"",
    "'",
    "[",
    "]",
    "[[",
    "{",
    "}",
    "=",
    ".",
    ",",
    "#",
    "0",
    "-1",
    "1e309",
    "nan",
    "inf",
    "true",
    "99999999999999999999",
    "9223372036854775807",
    "2147483647",
    "0x7fffffffffffffff",
    "1979-05-27",
    "\"0s\"",
    "\"584y\"",
    "\"18446744073s\"",
    "\"5124095h\"",
    "\"9223372036854775807B\"",
    "\u{FEFF}",
    "\u{0}",
    "é",
    "[[expect]]",
    "[[topic]]",
    "[settings]",
    "count = 100000",
    "partitions = 100000",
    "\"by-clone\"",
    "\"all\"",
    "brokers = 1000",
];

#[derive(Clone, Debug)]
enum Mutation {
    /// Delete this many characters at a position.
    Cut(prop::sample::Index, usize),
    /// Insert a piece at a position.
    Insert(prop::sample::Index, &'static str),
    /// Replace the value of a line.
    Value(prop::sample::Index, &'static str),
    /// Move a line to another position.
    Move(prop::sample::Index, prop::sample::Index),
    /// Write a line twice.
    Twice(prop::sample::Index),
}

fn mutation() -> impl Strategy<Value = Mutation> {
    let position = any::<prop::sample::Index>;
    let piece = || prop::sample::select(PIECES.to_vec());
    prop_oneof![
        1 => (position(), 1..40usize).prop_map(|(at, length)| Mutation::Cut(at, length)),
        1 => (position(), piece()).prop_map(|(at, piece)| Mutation::Insert(at, piece)),
        4 => (position(), piece()).prop_map(|(at, piece)| Mutation::Value(at, piece)),
        1 => (position(), position()).prop_map(|(from, to)| Mutation::Move(from, to)),
        1 => position().prop_map(Mutation::Twice),
    ]
}

fn mutate(text: &str, mutation: &Mutation) -> String {
    let chars = || text.chars().collect::<Vec<char>>();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    if text.is_empty() || lines.is_empty() {
        return "x".to_owned();
    }
    match mutation {
        Mutation::Cut(at, length) => {
            let mut chars = chars();
            let from = at.index(chars.len());
            let to = (from + length).min(chars.len());
            chars.drain(from..to);
            return chars.into_iter().collect();
        }
        Mutation::Insert(at, piece) => {
            let mut chars = chars();
            let at = at.index(chars.len());
            chars.splice(at..at, piece.chars());
            return chars.into_iter().collect();
        }
        Mutation::Value(at, piece) => {
            let with_value: Vec<usize> = (0..lines.len())
                .filter(|&line| lines[line].contains(" = "))
                .collect();
            if let Some(&line) = with_value.get(at.index(with_value.len().max(1))) {
                let key = lines[line]
                    .split(" = ")
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                lines[line] = format!("{key} = {piece}");
            }
        }
        Mutation::Move(from, to) => {
            let line = lines.remove(from.index(lines.len()));
            lines.insert(to.index(lines.len() + 1), line);
        }
        Mutation::Twice(at) => {
            let at = at.index(lines.len());
            lines.insert(at, lines[at].clone());
        }
    }
    lines.join("\n")
}

/// Runs the beginning of a simulation. Checks that it can be built, no invariant breaks, and time passes.
fn run_briefly(spec: &ClusterSpec, seed: u64) -> Result<(), TestCaseError> {
    let invalid = |error: String| TestCaseError::fail(format!("invalid: {error}"));
    let mut cluster = Simulation::new(spec, seed).map_err(|error| invalid(error.to_string()))?;
    let mut check_times = Vec::new();
    let mut keep_going = |now: SimTime| {
        check_times.push(now);
        check_times.len() < CANCEL_CHECKS_MAX
    };
    cluster
        .run(&RunOptions::default(), &mut NoObserver, &mut keep_going)
        .map_err(|violation| invalid(violation.to_string()))?;
    prop_assert!(
        check_times.windows(2).all(|pair| pair[0] < pair[1]),
        "time stands still: {check_times:?}"
    );
    Ok(())
}

/// A run is stopped after this many cancellation checks. Each follows tens of thousands of events.
const CANCEL_CHECKS_MAX: usize = 3;

fn runs_or_is_refused(outcome: Result<Scenario, LoadError>) -> Result<(), TestCaseError> {
    match outcome {
        Ok(scenario) => {
            for profile in scenario.profiles() {
                let spec = scenario
                    .cluster_spec(profile)
                    .map_err(|error| TestCaseError::fail(error.to_string()))?;
                prop_assert!(
                    !scenario.sample_every().is_zero() && spec.duration > SimDuration::ZERO
                );
                // Large clusters take long to build and add no coverage.
                let connections = spec.producers.len() * spec.brokers.len();
                let partitions: usize =
                    spec.topics.iter().map(|topic| topic.partitions.len()).sum();
                if connections + partitions < 10_000 {
                    run_briefly(&spec, scenario.seed())?;
                }
                let observer = ExpectationObserver::new(&scenario, profile);
                scenario.evaluate(profile, &observer, &RunSummary::default());
            }
        }
        Err(error) => {
            let has_position = error.position.is_some() || error.file == "--set";
            prop_assert!(has_position && !error.message.is_empty(), "{error}");
            let shown = error.to_string();
            prop_assert!(
                !shown.chars().any(|c| c.is_control() && c != '\n'),
                "{shown:?}"
            );
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 50,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn mutated_scenarios_run_or_are_refused(
        entry in prop::sample::select(library().to_vec()),
        mutations in prop::collection::vec(mutation(), 1..5),
    ) {
        let text = mutations.iter().fold(entry.text.to_owned(), |text, mutation| mutate(&text, mutation));
        runs_or_is_refused(Scenario::parse(&text, "mutated.toml"))?;
    }

    #[test]
    fn any_text_is_refused_with_a_position(text in any::<String>()) {
        runs_or_is_refused(Scenario::parse(&text, "any.toml"))?;
    }

    #[test]
    fn any_override_runs_or_is_refused(
        key in prop_oneof![
            any::<String>(),
            "(replica|link|topic|producer|fault|broker|settings)(\\.(lag|time|max|ms|far|orders|p|f3-stall|2|latency|for|count|arrivals|kind)){1,5}",
            prop::sample::select(vec![
                "duration", "brokers", "compare", "topic.orders.partitions", "topic.orders.replicas", "producer.p.count",
                "producer.p.arrivals", "link.far.latency", "fault.f3-stall.kind", "fault.f3-stall.every", "sample.every",
            ]).prop_map(str::to_owned),
        ],
        value in prop_oneof![any::<String>(), prop::sample::select(PIECES.to_vec()).prop_map(str::to_owned)],
    ) {
        let scenario = Scenario::from_library("kafka-4485-stall").map_err(|error| TestCaseError::fail(error.to_string()))?;
        runs_or_is_refused(scenario.with_overrides(&[(key, value)]))?;
    }
}
