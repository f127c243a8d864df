//! The axes of a sweep, and the cells that expectations apply to.

use isrlab_scenarios::{Axis, Scenario, Selection};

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
    assert_eq!(sweep.seeds, Some(3));
    let values: Vec<Vec<&str>> = sweep
        .axes
        .iter()
        .map(|axis| axis.values().iter().map(|value| value.text()).collect())
        .collect();
    assert_eq!(values, [vec!["1ms", "5ms", "9ms"], vec!["5s", "10s"]]);
}

#[test]
fn the_expectations_of_a_file_apply_to_every_cell() {
    let scenario = Scenario::parse(TEXT, "t.toml").unwrap();
    for axis in [axes(&scenario).remove(0), "brokers=3".parse().unwrap()] {
        assert_eq!(
            applying(&scenario.at(&[(&axis, 0)]).unwrap()),
            ["everywhere"]
        );
    }
}

#[test]
fn a_built_in_scenario_keeps_its_expectations_only_in_its_own_sweep() {
    let scenario = Scenario::from_library("flapping-map").unwrap();
    for (axis, count) in [
        (axes(&scenario).remove(0), 1),
        ("brokers=3,4".parse().unwrap(), 0),
    ] {
        assert_eq!(applying(&scenario.at(&[(&axis, 0)]).unwrap()).len(), count);
    }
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
    ] {
        let text = TEXT.replace(from, to);
        assert_ne!(text, TEXT, "{from}");
        let found = Scenario::parse(&text, "t.toml").unwrap_err().to_string();
        assert!(found.contains(wanted), "{to}:\n{found}");
    }
}

#[test]
fn only_a_change_drops_built_in_expectations_also_in_a_stored_plan() {
    let built_in = Scenario::from_library("flapping-map").unwrap();
    let copy = Scenario::parse(built_in.source_text(), "library/flapping-map.toml").unwrap();
    for (key, value, count) in [
        ("seed", "9", 1),
        ("sample.every", "5ms", 1),
        ("link.producer.latency", "0s", 1),
        ("link.producer.latency", "6ms", 0),
        ("duration", "9s", 0),
        ("compare", "kafka-2.5", 0),
    ] {
        for (scenario, count) in [(&built_in, count), (&copy, 1)] {
            let changed = scenario.with_overrides(&[(key, value)]).unwrap();
            let stored = serde_json::to_string(changed.layers()).unwrap();
            let layers: Vec<_> = serde_json::from_str(&stored).unwrap();
            for scenario in [
                changed,
                Scenario::from_layers(&layers, vec![], &[]).unwrap(),
            ] {
                assert_eq!(applying(&scenario).len(), count, "{key}={value}");
            }
        }
    }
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

const LISTED: &str = r#"
title = "t"
duration = "1s"
brokers = 1
topic = [{ name = "t", replication.factor = 1 }]

[[producer]]
name = "p"
arrivals.kind = "recorded"
arrivals.times = [
    "1ms", # größer
    "2ms",
    "3ms",
]
arrivals.records = [4, 5, 6]
acks = 1
"#;

#[test]
fn a_cell_with_listed_arrivals_equals_a_file_with_its_value() {
    let scenario = Scenario::parse(LISTED, "t.toml").unwrap();
    for (key, old, new) in [
        ("duration", r#""1s""#, r#""2s""#),
        ("producer.p.arrivals.records", "[4, 5, 6]", "[7, 8, 9]"),
    ] {
        let changed = scenario.with_overrides(&[(key, new)]).unwrap();
        let changed_twice = changed.with_overrides(&[("producer.p.acks", "1")]).unwrap();
        let written = Scenario::parse(&LISTED.replace(old, new), "t.toml").unwrap();
        assert_eq!(changed.file(), written.file(), "{key}");
        assert_eq!(changed_twice.file(), written.file(), "{key}");
    }

    let shorter = scenario.with_overrides(&[("producer.p.arrivals.records", "[7]")]);
    assert!(shorter.unwrap_err().to_string().contains("3 elements"));
}

#[test]
fn a_kept_cell_has_the_profiles_of_a_new_selection() {
    let scenario = Scenario::parse(TEXT, "t.toml").unwrap();
    let axes = axes(&scenario);
    let profile_of = |scenario: &Scenario| {
        let cell = scenario.at(&[(&axes[0], 0)]).unwrap();
        cell.selected()[0].name().to_owned()
    };
    assert_eq!(profile_of(&scenario), "pre-4485");

    let other = Selection::Given(vec![scenario.profile("post-4485").unwrap()]);
    assert_eq!(profile_of(&scenario.clone().select(other)), "post-4485");
    assert_eq!(profile_of(&scenario), "pre-4485");
}
