//! `--rule` in the commands that simulate.

use crate::common::{Lab, SMALL, root};

#[test]
fn a_rule_runs_beside_the_scenarios_profiles_or_on_top_of_the_given_ones() {
    let lab = Lab::new();
    lab.write("pre-4485.toml", lab.run(&["show", "pre-4485"]).code(0).out);
    lab.run(&["list", "--rules"]).code(0).out_has("rejoin-wait");
    let profiles = |options: &str| {
        lab.run_line(&format!(
            "isrlab replay kafka-4485 --duration 10ms --out o --force {options}"
        ))
        .code(0);
        serde_json::from_value::<Vec<String>>(lab.json("o/plan.json")["profiles"].take()).unwrap()
    };
    assert_eq!(
        profiles("--rule pre-4485.toml"),
        ["pre-4485", "proposed-4485", "post-4485", "custom-pre-4485"]
    );
    assert_eq!(
        profiles("--rule hybrid --profile kafka-4.4"),
        ["kafka-4.4+hybrid"]
    );
    assert_eq!(
        profiles("--rule hybrid --profile kafka-4.4 --profile hybrid"),
        ["kafka-4.4", "hybrid"]
    );
}

#[test]
fn a_rule_or_key_without_effect_gets_a_note() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        lab.run(&["show", "healthy"]).out + "[[rule]]\nname = 'own'\ncheck.period = '1s'",
    );
    lab.run_line("isrlab replay s.toml --duration 1s --rule hybrid --profile kafka-4.4+own --set isr.check.period=2s --no-files")
        .out_has("kafka-4.4+own")
        .err_has("the rule hybrid does not run")
        .err_has("isr.check.period replaces check.period of the rule own");
}

#[test]
fn the_invariants_of_a_scenario_can_be_checked_elsewhere() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        lab.run(&["show", "healthy"]).out
            + "[[invariant]]\nname = 'full'\ncondition = 'isr_size == replicas'",
    );
    lab.run_line("isrlab replay follower-pause --profile post-4485 --invariants s.toml --no-files")
        .code(1)
        .out_has("✗ the invariant full was violated");
    lab.run_line("isrlab check isr --followers 1 --lag 2 --invariants s.toml")
        .code(1)
        .out_has("can violate full");
}

#[test]
fn a_sweep_varies_a_parameter_and_its_command_repeats_it() {
    let lab = Lab::new();
    lab.write(
        "r.toml",
        "leaves = 'since_caught_up > limit'\nparameters = { limit = '1s' }",
    );
    let sweep = "isrlab sweep follower-pause --rule r.toml --profile r --vary rule.limit=1s,1h --allow stays-in-isr";
    lab.run_line(&format!("{sweep} --out whole")).code(0);
    let command = lab.json("whole/manifest.json")["command"].take();
    lab.run_line(&format!("{} --out again", command.as_str().unwrap()))
        .code(0);
    let cells = lab.read("whole/cells.csv");
    assert_eq!(lab.read("again/cells.csv"), cells);
    let hits = |limit_ms| cells.contains(&format!(",r,{limit_ms},shrunk,share,1,1,"));
    assert!(hits(1_000) && !hits(3_600_000), "{cells}");
}

#[test]
fn a_trace_shows_the_run_of_the_rule() {
    Lab::new()
        .run_line("isrlab trace kafka-4485 --duration 21s --rule pre-4485 --around isr-shrink")
        .code(0)
        .out_has("under custom-pre-4485")
        .out_has("cause=rule");
}

#[test]
fn the_fuzzer_finds_an_unsafe_rule_and_its_example_needs_no_other_file() {
    let lab = Lab::new();
    lab.write("eager.toml", "joins = 'true'");
    lab.run_line("isrlab fuzz --profile kafka-4.4 --rule eager.toml --seeds 3 --no-shrink --out o")
        .code(1)
        .out_has("kafka-4.4+eager")
        .err_has("does not decide leaves-isr");
    let example = lab
        .names("o")
        .into_iter()
        .find(|name| name.starts_with("unknown"));
    lab.run(&["replay", &format!("o/{}", example.unwrap()), "--no-files"])
        .code(1)
        .out_has("high-watermark-within-isr");
}

#[test]
fn a_wrong_rule_option_says_what_is_accepted() {
    for (options, message) in [
        ("--rule hybird", "did you mean \"hybrid\"?"),
        (
            "--rule hybrid --rule hybrid",
            "rule.hybrid.name: is \"hybrid\", like that of another rule",
        ),
        ("--rule hybrid --set rule.n=1", "rule.hybrid.records"),
        (
            "--rule hybrid --set rule.max_time=5",
            "error: --set: rule.hybrid.parameters.max_time: needs a unit",
        ),
        (
            "--rule hybrid --set rule.base=pre-4485",
            "change `base` in the rule itself",
        ),
        ("--set rule.records=1", "--rule adds one"),
        (
            "--profile kafka-4.4+hybrid",
            "the scenario has no rule \"hybrid\"",
        ),
    ] {
        Lab::new()
            .run_line(&format!("isrlab replay healthy {options}"))
            .code(2)
            .err_has(message);
    }
}

#[test]
fn a_release_selects_its_profile_in_options_and_files() {
    let lab = Lab::new();
    let expect =
        "[[expect]]\nthat = 'false'\nunder = 'kafka-3.9.0'\nholds = 'isr_shrinks > 100000'";
    lab.write("s.toml", SMALL.replace("post-4485", "kafka-3.9.1") + expect);
    for command in [
        "replay --seed 1",
        "fuzz --seeds 1 --no-shrink --set fuzz.kinds=metadata-delay",
    ] {
        lab.run_line(&format!("isrlab {command} s.toml --no-files"))
            .code(1)
            .err_has("kafka-3.9.1 selects the profile kafka-3.9,");
    }
    lab.run_line("isrlab replay s.toml --rule hybrid --profile kafka-3.8.1-zk+hybrid --no-files")
        .out_has("kafka-3.8-zk+hybrid");
    lab.run_line("isrlab replay s.toml --set compare=kafka-2.9.0")
        .code(2)
        .err_has("none covers");
}

#[test]
fn a_rule_that_a_file_or_the_model_cannot_express_gets_advice() {
    for (name, advice) in [
        ("ewma", "cli/examples/rule.rs"),
        ("throughput", "cli/examples/rule.rs"),
        ("throughput-without-division", "cli/examples/rule.rs"),
        ("adaptive", "(c && a) || (!c && b)"),
        ("gaining", "`isrlab fuzz` does not decide leaves-isr"),
    ] {
        let file = root().join(format!("scenarios/tests/new-users/{name}.toml"));
        Lab::new()
            .run(&["check", "isr", "--rule", file.to_str().unwrap()])
            .code(2)
            .err_has(advice);
    }
}

#[test]
fn a_part_that_was_never_tested_is_listed_once() {
    let lab = Lab::new();
    lab.write(
        "r.toml",
        include_str!("../../../../scenarios/tests/new-users/awaits-calm-outsiders.toml"),
    );
    let got = lab.run_line("isrlab check isr --rule r.toml --set rule.fast=10s --set min.insync.replicas=2 --gap 1 --followers 1 --start established --behaviour diligent --allow all");
    let text = crate::common::unwrapped(&got.out);
    assert_eq!(
        text.matches("comparison \"isr_size > min_isr\"").count(),
        1,
        "{text}"
    );
}

#[test]
fn a_file_without_a_rule_is_refused() {
    let lab = Lab::new();
    for text in ["", "# Later.\nname = 'mine'"] {
        lab.write("r.toml", text);
        lab.run_line("isrlab replay healthy --rule r.toml --no-files")
            .code(2)
            .err_has("has no rule");
    }
}

#[test]
fn a_version_that_runs_only_without_the_rule_gets_a_note() {
    let profiles = "--profile kafka-3.9 --profile kafka-4.4 --profile kafka-4.4+hybrid";
    let line = format!("isrlab replay healthy --duration 10ms --rule hybrid {profiles} --no-files");
    let got = Lab::new()
        .run_line(&line)
        .err_has("kafka-3.9 runs without --rule");
    assert_eq!(
        got.err.matches("runs without").count(),
        1,
        "{}",
        got.shown()
    );
}
