//! Compares the KIP-966 model with TLC's results for its specification: distinct states, depths, verdicts, and the
//! length of every counterexample.

use isrlab_checker::{Describe, Verdict};
use isrlab_models::check::{Cell, Comparison};
use isrlab_models::kip_966::{ALTER_REQUESTS, Action, CHECK, Kip966, Limits, Variant};
use isrlab_models::parameter::{Argument, ParameterError, Values};
use stateright::Model;
use strum::{VariantArray, VariantNames};

use crate::command::results;

/// Larger spaces are left to tests in release mode.
const SMALL: u64 = 110_000;

/// One line of `counts.txt`.
struct Row {
    /// The arguments of `isrlab check` for this row.
    line: String,
    states: Option<u64>,
    depth: Option<u32>,
    property: String,
    /// States of the shortest counterexample; `None` if the property holds.
    length: Option<usize>,
}

fn variant_name(name: &str) -> &'static str {
    match name {
        "ELR" => "elr",
        "V35" => "kafka-3.5",
        "NOGUARD" => "no-min-isr-guard",
        "BLINDREG" => "no-unclean-check",
        "NOBEP" => "no-broker-epoch",
        "NOPEP" => "no-partition-epoch",
        "NOHWM" => "no-high-watermark-check",
        "NOLESO" => "no-epoch-start-check",
        other => panic!("{other} is not a variant"),
    }
}

/// Builds the arguments from the first columns of a line: the variant, its limits, and which messages a state keeps.
fn command(columns: &[&str]) -> String {
    const OPTIONS: [&str; 10] = [
        "brokers",
        "replicas",
        "records",
        "min-isr",
        "isr",
        "stops",
        "wipes",
        "fencings",
        "shrinks",
        "reassignments",
    ];
    let mut line = format!("kip-966 --rule {}", variant_name(columns[0]));
    for (option, value) in OPTIONS.iter().zip(&columns[1..]) {
        line += &format!(" --{option} {value}");
    }
    line += if columns[11] == "TRUE" {
        " --spare-last"
    } else {
        ""
    };
    line + if columns[12] == "FULL" {
        " --all-messages"
    } else {
        ""
    }
}

/// Converts `LeaderComplete` to `leader-complete`.
fn kebab_case(name: &str) -> String {
    let words = name.char_indices().map(|(at, letter)| match letter {
        'A'..='Z' if at > 0 => format!("-{}", letter.to_ascii_lowercase()),
        _ => letter.to_ascii_lowercase().to_string(),
    });
    words.collect()
}

fn rows() -> Vec<Row> {
    let lines = include_str!("../kip_966_tlc/counts.txt")
        .lines()
        .filter(|line| !line.starts_with('#'));
    let rows = lines.map(|line| {
        let columns: Vec<&str> = line
            .split_whitespace()
            .filter(|&column| column != "|")
            .collect();
        Row {
            line: command(&columns),
            states: columns[13].parse().ok(),
            depth: columns[15].parse().ok(),
            property: kebab_case(columns[16]),
            length: columns[18].parse().ok(),
        }
    });
    rows.collect()
}

/// Checks each space once, and compares all rows about it.
fn assert_rows(engine: &str, wanted: impl Fn(&Row) -> bool) {
    let rows: Vec<Row> = rows().into_iter().filter(wanted).collect();
    assert!(rows.len() > 3);
    for of_space in rows.chunk_by(|one, next| one.line == next.line) {
        let line = &of_space[0].line;
        let results = results(&format!("{line} --engine {engine}"));
        let report = &results.reports[0];
        assert_eq!(Some(report.distinct_states), of_space[0].states, "{line}");
        assert_eq!(report.depth, of_space[0].depth, "{line}");
        let named = |name: &str| of_space.iter().find(|row| row.property == name);
        for property in &report.properties {
            // The last property was not checked with TLC.
            let expected = match named(property.name).or(named("all")).or(named("others")) {
                Some(row) if property.name != "isr-elr-valid" => row.length,
                _ => continue,
            };
            assert_eq!(
                property.counterexample_states(),
                expected,
                "{line}: {}",
                property.name
            );
            assert_eq!(
                property.verdict == Verdict::Holds,
                expected.is_none(),
                "{line}: {}",
                property.name
            );
        }
    }
}

#[test]
fn small_spaces_are_those_of_the_specification() {
    assert_rows("fast", |row| {
        row.states.is_some_and(|states| states <= SMALL)
    });
}

/// The space of this row is too large even for TLC, so there is only the length of a counterexample.
#[test]
fn an_unfinished_search_finds_the_counterexample_of_the_specification() {
    let rows = rows();
    let row = rows
        .iter()
        .find(|row| row.states.is_none())
        .expect("there is one");
    let results = results(&format!("{} --max-states 100000", row.line));
    let property = results.reports[0]
        .property(&row.property)
        .expect("a property");
    assert_eq!(
        (property.verdict, property.counterexample_states()),
        (Verdict::Violated, row.length)
    );
}

#[test]
fn stateright_gives_the_same_results() {
    assert_rows("stateright", |row| {
        row.states.is_some_and(|states| states <= SMALL / 10)
    });
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn large_spaces_are_those_of_the_specification() {
    assert_rows("fast", |row| {
        row.states.is_some_and(|states| states > SMALL)
    });
}

/// The metadata of one ISR change arrive after the leader has proposed the next one, and the leader forgets that
/// proposal. No broker fails.
#[test]
fn kafka_can_commit_a_record_that_a_member_of_the_isr_lacks() {
    let line = "kip-966 --rule as-released --replicas 3 --isr 1 --min-isr 1 --wipes 0 --fencings 0";
    let results = results(line);
    let report = &results.reports[0];
    assert_eq!((report.distinct_states, report.depth), (14_945, Some(31)));
    let violated = report
        .properties
        .iter()
        .filter_map(|property| Some((property.name, property.counterexample_states()?)));
    assert_eq!(
        violated.collect::<Vec<_>>(),
        [("candidates-complete", 20), ("quorum-superset", 12)]
    );
}

/// This is one of the default bounds of `as-released`.
#[test]
fn kafka_can_elect_a_replica_that_a_reassignment_removed() {
    let results = results(
        "kip-966 --rule as-released --wipes 0 --fencings 2 --reassignments 2 --no-delays --max-states 110000",
    );
    let lost = &results.matrix[0];
    assert_eq!(
        (lost.property, lost.verdict),
        ("not-lost-globally", Verdict::Violated)
    );
    // The scenario is only returned if the simulator loses the record, too.
    let scenario = results.scenario(lost).unwrap().unwrap();
    assert!(scenario.contains("kind = \"reassignment\""), "{scenario}");
    for cell in &results.matrix {
        assert_eq!(cell.comparison, Comparison::AsExpected, "{}", cell.property);
    }
}

#[test]
fn the_proposed_fixes_pass_at_the_bounds_that_show_their_defects() {
    let results = results(
        "kip-966 --fixed forgotten-proposal --fixed removed-replica-elected --fixed stale-min-isr --fixed cleared-elr \
         --max-states 110000",
    );
    assert_eq!(results.reports.len(), 4);
    for cell in results
        .matrix
        .iter()
        .filter(|cell| cell.property != "recovery-quorum")
    {
        assert_eq!(
            cell.verdict,
            Verdict::Holds,
            "{}: {}",
            cell.model,
            cell.property
        );
    }
}

/// Each defect needs its own fix. The first two bounds are defaults of `as-released`. The third has the second path
/// to `stale-min-isr`, through an AlterPartition response.
#[test]
fn a_change_of_min_isr_shows_two_defects() {
    let (stale, cleared) = ("stale-min-isr", "cleared-elr");
    let shrink = "--min-isr 1 --fencings 0 --shrinks 1 --fixed forgotten-proposal";
    for (bound, property, defect, other) in [
        ("--min-isr 1", "candidates-complete", stale, cleared),
        ("--fencings 2 --no-delays", "has-leader", cleared, stale),
        (shrink, "candidates-complete", stale, cleared),
    ] {
        let line = format!("kip-966 --min-isr-changes 1 --wipes 0 {bound}");
        for (fixed, verdict) in [(defect, Verdict::Holds), (other, Verdict::Violated)] {
            let results = results(&format!("{line} --fixed {fixed}"));
            assert_eq!(
                results.reports[0].property(property).unwrap().verdict,
                verdict,
                "{line}, {fixed} fixed"
            );
        }
        let results = results(&line);
        let cell = results
            .matrix
            .iter()
            .find(|cell| cell.property == property)
            .unwrap();
        match results.scenario(cell) {
            Ok(scenario) => assert!(
                defect == stale && scenario.unwrap().contains("min-isr-change\""),
                "{line}"
            ),
            Err(error) => assert!(
                error.to_string().contains("does not show has-leader"),
                "{line}: {error}"
            ),
        }
        let is_expected = |cell: &Cell| cell.comparison == Comparison::AsExpected;
        assert!(
            bound == shrink || results.matrix.iter().all(is_expected),
            "{line}"
        );
    }
}

#[test]
fn a_fix_leaves_the_other_defect() {
    let results = results(
        "kip-966 --fixed forgotten-proposal --wipes 0 --fencings 0 --reassignments 1 --no-delays",
    );
    let property = results.reports[0].property("isr-elr-valid").unwrap();
    assert_eq!(property.verdict, Verdict::Violated);
}

#[test]
fn only_as_released_has_fixes_and_changes_of_min_isr() {
    for (name, argument) in [
        ("fixed", Argument::Name("forgotten-proposal".into())),
        ("min-isr-changes", Argument::Number(1)),
    ] {
        let mut values = Values::new(CHECK.parameters);
        values.push(&CHECK.parameters[0], Argument::Name("elr".into()));
        values.push(
            CHECK
                .parameters
                .iter()
                .find(|one| one.name == name)
                .unwrap(),
            argument,
        );
        let request = isrlab_models::check::Request {
            values,
            ..Default::default()
        };
        let error = CHECK.run(&request, &mut |_| ()).err().expect("refused");
        assert_eq!(
            error.to_string(),
            ParameterError::OnlyAsReleased {
                name,
                variant: "elr"
            }
            .to_string()
        );
    }
}

/// Maps an action's name in TLC's traces to the model's, where they differ.
fn kind(name: &str) -> &str {
    match name {
        "Metadata" => "read-metadata",
        "AlterReply" => "handle-alter-response",
        "RegistrationReply" => "handle-registration-response",
        "Register" => "handle-registration",
        "TakeFetch" => "handle-fetch",
        "TakeFetchReply" => "handle-fetch-response",
        "TakeAlter" => "handle-alter",
        "Keep" => "stop",
        _ => name,
    }
}

/// Every path that TLC found is one of the model, and violates the same property.
#[test]
fn the_counterexamples_of_the_specification_are_possible() {
    let lines = include_str!("../kip_966_tlc/counterexamples.txt")
        .lines()
        .filter(|line| !line.starts_with('#'));
    for line in lines {
        let (space, path) = line.split_once(": ").expect("a space and a path");
        let (violated, steps) = path.split_once(": ").expect("a property and its steps");
        let violated = kebab_case(violated.split(',').next().expect("a name"));
        let columns: Vec<&str> = space.split_whitespace().collect();
        let number = |at: usize| columns[at].parse().expect("a number");
        let limits = Limits {
            brokers: number(1),
            replicas: number(2),
            records: number(3),
            min_isr: number(4),
            isr: number(5),
            stops: number(6),
            wipes: number(7),
            fencings: number(8),
            shrinks: number(9),
            reassignments: number(10),
            min_isr_changes: 0,
            spare_last: columns[11] == "TRUE",
            no_delays: false,
        };
        let variant = Variant::VARIANTS
            .iter()
            .find(|one| one.name() == variant_name(columns[0]))
            .expect("known");
        let model = Kip966::<ALTER_REQUESTS>::new(*variant, limits).expect("valid");
        let mut states = model.init_states();
        for step in steps.split_whitespace() {
            let (name, broker) = step
                .trim_end_matches(')')
                .split_once('(')
                .unwrap_or((step, ""));
            let name = kebab_case(kind(name));
            let mut next = Vec::new();
            for state in &states {
                model.for_each_step(state, &mut |action, state| {
                    let same = Action::VARIANTS[model.action_kind(&action)] == name
                        && action.broker().map_or(String::new(), |id| id.to_string()) == broker;
                    if same && !next.contains(&state) {
                        next.push(state);
                    }
                });
            }
            assert!(!next.is_empty(), "{line}: {step} is not possible");
            states = next;
        }
        let number = model
            .property_info()
            .iter()
            .position(|property| property.name == violated)
            .expect("a property");
        assert!(
            states
                .iter()
                .any(|state| model.evaluate(state).violated >> number & 1 == 1),
            "{line}"
        );
    }
}
