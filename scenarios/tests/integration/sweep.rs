//! The axes of a sweep, and the cells that expectations apply to.

use isrlab_scenarios::{Axis, Scenario};

const TEXT: &str = r#"
title = "t"
duration = "1s"
compare = ["pre-4485"]
brokers = 2

[[topic]]
name = "t"
replicas = [1, 2]

[link.follower]
latency = "5ms"

[sweep]
vary = ["link.follower.latency=1ms,5ms,9ms", "replica.lag.time.max.ms=5s..10s/2"]
seeds = 3

[[expect]]
that = "as written"
scope = "as-written"
holds = "isr_shrinks == 0"

[[expect]]
that = "everywhere"
holds = "isr_shrinks == 0"
"#;

fn axes(scenario: &Scenario) -> Vec<Axis> {
    scenario.sweep().unwrap().axes.clone()
}

fn applying(scenario: &Scenario) -> Vec<&str> {
    let profile = scenario.profiles()[0].clone();
    let expectations = scenario
        .expectations()
        .iter()
        .filter(|expectation| expectation.applies_to(&profile));
    expectations
        .map(|expectation| expectation.sentence())
        .collect()
}

#[test]
fn the_table_gives_axes_and_seeds() {
    let scenario = Scenario::parse(TEXT, "t.toml").unwrap();
    let sweep = scenario.sweep().unwrap();
    assert_eq!(sweep.seeds, 3);
    let values: Vec<Vec<&str>> = sweep
        .axes
        .iter()
        .map(|axis| axis.values().iter().map(|value| value.text()).collect())
        .collect();
    assert_eq!(values, [vec!["1ms", "5ms", "9ms"], vec!["5s", "10s"]]);
}

#[test]
fn expectations_apply_to_their_cells() {
    let scenario = Scenario::parse(TEXT, "t.toml").unwrap();
    let axes = axes(&scenario);
    assert_eq!(
        applying(&scenario),
        ["as written", "everywhere"],
        "a replay"
    );
    let at = |latency, lag| {
        scenario
            .at(&[(&axes[0], latency), (&axes[1], lag)])
            .unwrap()
    };
    assert_eq!(applying(&at(0, 0)), ["everywhere"]);
    assert_eq!(applying(&at(0, 1)), ["everywhere"]);
    assert_eq!(
        applying(&at(1, 1)),
        ["as written", "everywhere"],
        "10 s is the default"
    );
    assert_eq!(applying(&at(2, 1)), ["everywhere"]);
    assert_eq!(at(2, 1).expectations()[0].metrics()[0].name, "isr_shrinks");
}

#[test]
fn expectations_about_other_cells_are_not_checked() {
    // Broker 3 has no replica in the second cell, and an expectation about it would be wrong there.
    let text = TEXT
        .replace("brokers = 2", "brokers = 3")
        .replace("[1, 2]", "[1, 2, 3]")
        .replace(
            "\"as-written\"\nholds = \"isr_shrinks == 0\"",
            "\"as-written\"\nevents = [{ change = 'isr-shrink', broker = 3, at = [] }]",
        );
    let scenario = Scenario::parse(&text, "t.toml").unwrap();
    let axis: Axis = "topic.t.replicas=[1,2,3],[1,2]".parse().unwrap();
    assert_eq!(
        applying(&scenario.at(&[(&axis, 0)]).unwrap()),
        ["as written", "everywhere"]
    );
    assert_eq!(
        applying(&scenario.at(&[(&axis, 1)]).unwrap()),
        ["everywhere"]
    );
}

#[test]
fn errors_in_a_sweep_give_the_reason() {
    for (from, to, wanted) in [
        (
            "1ms,5ms,9ms",
            "1ms,,9ms",
            "t.toml:15:9: sweep.vary: link.follower.latency has an empty value",
        ),
        (
            "link.follower.latency=1ms",
            "link.follower.latency 1ms",
            "has no `=`",
        ),
        (
            "replica.lag.time.max.ms=5s..10s/2",
            "link.follower.latency=1ms",
            "varies link.follower.latency twice",
        ),
        ("seeds = 3", "seeds = 0", "sweep.seeds: is 0"),
        ("seeds = 3", "seed = 3", "sweep.seed: unknown key"),
        ("\"as-written\"", "\"all\"", "expect.1.scope: is \"all\""),
    ] {
        let text = TEXT.replace(from, to);
        assert_ne!(text, TEXT, "{from}");
        let found = Scenario::parse(&text, "t.toml").unwrap_err().to_string();
        assert!(found.contains(wanted), "{to}:\n{found}");
    }
}

#[test]
fn only_a_change_of_the_cluster_leaves_the_scope_as_written() {
    let text = format!("expectations.scope = 'as-written'{TEXT}");
    let set = |key: &str, value: &str| {
        Scenario::parse(&text, "t.toml")
            .unwrap()
            .with_overrides(&[(key, value)])
            .unwrap()
    };
    for (key, value) in [
        ("seed", "9"),
        ("duration", "9s"),
        ("sample.every", "5ms"),
        ("link.follower.latency", "5ms"),
    ] {
        assert_eq!(
            applying(&set(key, value)),
            ["as written", "everywhere"],
            "{key}"
        );
    }
    assert!(applying(&set("link.follower.latency", "6ms")).is_empty());
    assert!(applying(&set("compare", "kafka-2.5")).is_empty());
    assert_eq!(applying(&set("expectations.scope", "every-run")).len(), 2);
}

#[test]
fn wrong_values_are_found_in_their_cell() {
    let scenario = Scenario::parse(TEXT, "t.toml").unwrap();
    let at = |given: &str| {
        let axis: Axis = given.parse().unwrap();
        scenario.at(&[(&axis, 0)]).unwrap_err().to_string()
    };
    assert!(
        at("link.folower.latency=1ms").contains("cannot be set"),
        "{}",
        at("link.folower.latency=1ms")
    );
    assert!(
        at("link.follower.latency=fast").contains("link.follower.latency"),
        "{}",
        at("link.follower.latency=fast")
    );
}
