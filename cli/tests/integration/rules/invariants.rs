//! `[[invariant]]` tables in each command.

use crate::common::*;

/// Broker 3 leaves the ISR at the check at 25 s, and returns soon after 40 s.
const STALL: &str = r#"title = "a follower stalls"
timer.phases = "fixed"
duration = "45s"
brokers = 3
compare = "kafka-4.4"
settings = { "replica.lag.time.max.ms" = "10s" }
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "5/s", acks = "1" }]
fault = [
    { name = "blip", kind = "pause", broker = 2, at = "1s", for = "10ms" },
    { name = "stall", kind = "link-stall", client.broker = 3, at = "11s", for = "29s" },
]
"#;
const FULL: &str = "[[invariant]]\nname = 'full'\ncondition = 'in_isr'\n";
const ORDERED: &str = "[[invariant]]\nname = 'ordered'\ncondition = 'hw <= leo'\n";
const NAMED: &str =
    "[[invariant]]\nname = 'named'\npremise = 'fault(\"stall\")'\ncondition = 'in_isr'\n";

fn lab_with(tables: &[&str]) -> Lab {
    let lab = Lab::new();
    lab.write("s.toml", [STALL, &tables.concat()].concat());
    lab
}

fn trace_command(got: &Got) -> &str {
    let start = got.out.find("isrlab trace").expect("a trace command");
    got.out[start..].lines().next().unwrap()
}

#[test]
fn a_violation_shows_its_event_and_state_and_a_trace() {
    let lab = lab_with(&[FULL, ORDERED]);
    let got = lab
        .run_line("isrlab replay s.toml --out o --junit j.xml")
        .code(1)
        .out_has("✗ the invariant full was violated")
        .out_has("got a-0 (follower 3), first at 25.00 s")
        .out_has("✓ the invariant ordered held");
    assert!(
        lab.read("o/checks.csv")
            .contains("invariant,full,violated,failed,1,1,,,25001")
    );
    assert!(lab.read("o/report.html").contains("in_isr = false"));
    assert!(lab.read("j.xml").contains("active faults = [stall]"));
    lab.run_line(trace_command(&got))
        .code(0)
        .out_has("name=full partition=a-0 state=after the ISR");
    lab.run_line("isrlab trace s.toml --around violation")
        .code(0);
    lab.run_line("isrlab trace s.toml --from 24s --to 25s")
        .code(0);
    let json = lab
        .run_line("isrlab replay s.toml --format json --no-files")
        .json();
    assert_eq!(
        total(&json, "full")["check"]["violation"]["invariant"]["follower"],
        3
    );
    assert_eq!(total(&json, "ordered")["check"]["status"], "held");
}

#[test]
fn an_untested_invariant_is_incomplete() {
    for (keys, message) in [
        (
            "premise = 'faults > 1'",
            "the situation that it describes never occurred",
        ),
        ("within = '1m'", "invariant i was not tested"),
    ] {
        let lab = lab_with(&[
            "[[invariant]]\nname = 'i'\ncondition = 'time < 44s'\n",
            keys,
        ]);
        lab.run_line("isrlab replay s.toml --no-files")
            .code(3)
            .out_has(message);
        lab.run_line("isrlab sweep s.toml --seeds 2 --no-files")
            .code(3)
            .out_has(message);
    }
}

#[test]
fn a_violation_can_be_expected() {
    let lab = lab_with(&[FULL, "[[expect]]\nthat = 'it leaves'\nviolates = 'full'\n"]);
    lab.run_line("isrlab replay s.toml --strict --no-files")
        .code(0);
    lab.run_line("isrlab sweep s.toml --seeds 2 --strict --no-files")
        .code(0);
    lab.run_line("isrlab trace s.toml --around violation")
        .code(0);
    lab.run_line("isrlab replay s.toml --set fault.stall.for=1s --no-files")
        .code(1)
        .out_has("no violation of it");
}

#[test]
fn a_sweep_checks_invariants_in_each_cell() {
    let lab = lab_with(&[]);
    lab.write("i.toml", [FULL, ORDERED].concat());
    let sweep = "isrlab sweep s.toml --invariants i.toml --vary fault.stall.for=1s,20s --no-files";
    let got = lab
        .run_line(sweep)
        .code(1)
        .out_has("✗ the invariant full was violated")
        .out_has("[stall]; with fault.stall.for=20s")
        .out_has("Failed: 1 of 2 combinations.")
        .out_has("follower 3");
    lab.run_line(trace_command(&got)).code(0);
}

#[test]
fn the_fuzzer_finds_and_shrinks_a_violation() {
    let lab = lab_with(&[FULL, ORDERED, NAMED]);
    let search = "isrlab fuzz s.toml --seeds 2 --set fuzz.kinds=crash --set producer.p.acks=all";
    lab.run_line(&format!("{search} --out f"))
        .code(1)
        .out_has("✓ the invariant ordered held")
        .out_has("\"named\" does not apply");
    lab.run_line("isrlab replay f/full.toml --no-files")
        .code(1)
        .out_has("✗ the invariant full was violated");
    let allowed = format!("{search} --no-files --no-shrink --allow full");
    lab.run_line(&format!("{allowed} --strict")).code(0);
    lab.run_line(&format!("{allowed} --require named")).code(3);
}

#[test]
fn shrinking_keeps_the_invariant_and_the_fault_that_it_names() {
    let lab = lab_with(&[ORDERED, NAMED]);
    lab.run_line("isrlab shrink s.toml --expect --out small.toml")
        .out_has("The invariant named is violated");
    let small = lab.read("small.toml");
    assert!(
        small.contains("name = \"stall\"") && small.contains("premise"),
        "{small}"
    );
    assert!(
        !small.contains("blip") && !small.contains("ordered"),
        "{small}"
    );
    lab.run_line("isrlab replay small.toml --no-files")
        .code(0)
        .out_has("named was violated, as the scenario expects");
}

#[test]
fn a_rule_brings_its_invariants() {
    let lab = lab_with(&[]);
    lab.write("r.toml", FULL);
    lab.run_line("isrlab replay s.toml --rule r.toml --no-files")
        .code(1)
        .out_has("✗ the invariant full was violated under kafka-4.4+r")
        .out_has("got a-0");
}

#[test]
fn mistakes_are_refused_before_the_run() {
    let lab = lab_with(&[FULL]);
    lab.write("i.toml", FULL);
    for option in ["--invariants", "--rule"] {
        lab.run_line(&format!("isrlab replay s.toml {option} i.toml"))
            .code(2)
            .err_has("error: i.toml:")
            .err_has("is \"full\", like that of another invariant");
    }
    lab.write(
        "i.toml",
        "[[invariant]]\nname = 'i'\ncondition = 'hw <= loe'\n",
    );
    lab.run_line("isrlab replay s.toml --invariants i.toml")
        .code(2)
        .err_has("i.toml:3:20");
}
