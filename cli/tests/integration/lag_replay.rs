//! Every counterexample of the lag models in the simulator: the saved scenario goes through the
//! same steps, sees the same state after each, and violates the same claim.

use crate::common::Lab;
use crate::counterexample::{results, parse, run, unmet};
use isrlab_models::mirror_lag::MirrorRule;
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{LagParts, LagSample, Observer};
use isrlab_sim::protocol::share::RecordState;
use std::collections::BTreeSet;

/// What one look at a lag saw.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Seen {
    at_us: u64,
    rule: String,
    reported: Option<i64>,
    truth: i64,
    then: Option<i64>,
    end_age_ms: Option<i64>,
    leo: Option<i64>,
    lro: Option<i64>,
    start_offset: i64,
    end_offset: i64,
    in_flight: BTreeSet<i64>,
    persisted_count: i64,
    /// A record is acquired without a lock.
    stuck: bool,
}

struct Eyes {
    expectations: ExpectationObserver,
    seen: Vec<Seen>,
}

impl Observer for Eyes {
    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        self.expectations.lag_sampled(sample);
        let common = Seen {
            at_us: sample.at.as_nanos() / 1_000,
            rule: sample.rule.to_owned(),
            reported: sample.reported,
            truth: sample.truth,
            end_age_ms: sample.end_age_ms,
            ..Seen::default()
        };
        self.seen.push(match sample.parts {
            LagParts::Mirror { leo, lro, truth_at_read } => Seen { then: truth_at_read, leo, lro, ..common },
            LagParts::Share { leader, persisted } => Seen {
                start_offset: leader.start_offset(),
                end_offset: leader.end_offset(),
                in_flight: leader.runs().flat_map(|(run, _)| run.first..=run.last).collect(),
                persisted_count: persisted.delivery_complete_count,
                stuck: leader
                    .runs()
                    .any(|(_, record)| record.state == RecordState::Acquired && record.lock.is_none()),
                ..common
            },
        });
    }
}

/// Whether a claim about a mirror is violated by what was seen last, judged without the model. `all` is what was
/// seen of the rule.
fn mirror_violates(claim: &str, rule: MirrorRule, all: &[Seen]) -> bool {
    let [before @ .., now] = all else { return false };
    let bound = i64::from(rule.staleness_bound());
    match claim {
        "never-negative" => now.reported.is_some_and(|lag| lag < 0),
        "never-below-now" => now.reported.is_some_and(|lag| lag < now.truth),
        "never-below-then" => now.reported.zip(now.then).is_some_and(|(lag, then)| lag < then),
        "quiet-does-not-rise" => before.iter().any(|earlier| earlier.reported < now.reported),
        "quiet-ends-true" => now.truth == 0 && now.reported != Some(0),
        "lro-never-back" => before.last().is_some_and(|before| before.lro.is_some() && now.lro < before.lro),
        "unknown-until-known" => now.reported.is_some() && (now.leo.is_none() || now.lro.is_none()),
        "staleness-within-bound" => now.end_age_ms.is_some_and(|age| age > bound),
        "staleness-below-bound" => now.end_age_ms.is_some_and(|age| age >= bound),
        _ => panic!("{claim} is not known to this test"),
    }
}

fn share_violates(claim: &str, all: &[Seen]) -> bool {
    let [before @ .., now] = all else { return false };
    match claim {
        "exact-when-current" => now.reported.is_some_and(|lag| lag != now.truth),
        "never-negative" => now.reported.is_some_and(|lag| lag < 0),
        "never-understated" => now.reported.is_some_and(|lag| lag < now.truth),
        "start-offset-never-back" => before.iter().any(|earlier| earlier.start_offset > now.start_offset),
        "quiet-does-not-rise" => {
            before.last().is_some_and(|before| before.reported.is_some() && before.reported < now.reported)
        }
        "no-record-lost" => (now.start_offset..now.end_offset).any(|offset| !now.in_flight.contains(&offset)),
        "count-never-falls" => {
            before.last().is_some_and(|before| before.persisted_count > now.persisted_count)
        }
        "acquired-until-expiry" => now.stuck,
        _ => panic!("{claim} is not known to this test"),
    }
}

fn violates(variant: &str, claim: &str, seen: &[Seen]) -> bool {
    match MirrorRule::ALL.into_iter().find(|rule| rule.name() == variant) {
        Some(rule) => {
            let name = rule.lag_rule().name();
            let of_rule: Vec<Seen> = seen.iter().filter(|seen| seen.rule == name).cloned().collect();
            mirror_violates(claim, rule, &of_rule)
        }
        None => share_violates(claim, seen),
    }
}

/// Replays every counterexample of a check; returns how many there were.
fn replay_all(line: &str) -> usize {
    let results = results(line);
    let mut differences = Vec::new();
    let mut replayed = 0;
    for cell in &results.matrix {
        if results.trace(cell).is_none() {
            continue;
        }
        let place = format!("{}, {}", cell.model, cell.property);
        let text = results.scenario(cell).unwrap_or_else(|error| panic!("{place}: {error}"));
        let text = text.expect("there is a counterexample");
        let scenario = parse(&text);
        let [profile] = scenario.variants() else { panic!("one version is compared") };
        let mut eyes = Eyes { expectations: ExpectationObserver::new(&scenario, profile), seen: Vec::new() };
        let summary = run(&scenario, profile, &mut eyes);
        let last = eyes.seen.last().expect("a sample").at_us;
        let until = scenario.duration().as_nanos() / 1_000 - 10;
        assert!(last >= until, "{place}: sampled until {last} us of {until}");
        // At even times a step is taken, and a sample may come before or after it.
        let between = |seen: &&Seen| seen.at_us <= until && seen.at_us % 20 == 10;
        let steps: Vec<Seen> = eyes.seen.iter().filter(between).cloned().collect();
        let missed = unmet(&scenario, profile, &eyes.expectations, &summary);
        differences.extend(missed.iter().map(|what| format!("{place}: {what}")));
        if !violates(&cell.variant, cell.property, &steps) {
            differences.push(format!("{place}: the simulator does not show it: {:?}", steps.last()));
        }
        replayed += 1;
    }
    assert_eq!(differences, Vec::<String>::new());
    replayed
}

#[test]
fn the_simulator_replays_every_counterexample_of_the_lag_models() {
    assert!(replay_all("mirror-lag --offsets 2") > 100);
    assert!(replay_all("share-lag --records 1") > 40);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_replays_every_counterexample_of_the_larger_lag_models() {
    assert!(replay_all("mirror-lag --offsets 3") > 100);
    assert!(replay_all("share-lag --records 2") > 80);
}

#[test]
fn a_saved_counterexample_replays_and_a_changed_one_does_not() {
    let lab = Lab::new();
    let asked = ["check", "share-lag", "--variant", "kip-1226", "--condition", "answer-lost"];
    let more = ["--claim", "quiet-does-not-rise", "--quiet", "--save", "saved.toml"];
    lab.run(&[&asked[..], &more].concat()).code(1).err_is("");
    lab.run(&["replay", "saved.toml", "--no-files"]).code(0).out_has("quiet-does-not-rise is");

    let text = lab.read("saved.toml");
    for (from, to, got) in [
        ("\"write-answer-lost\"", "\"write-arrives\"", "start offset 1"),
        ("\"reported.lag\" = 1", "\"reported.lag\" = 2", "reported lag 1"),
        ("kind = \"accept\"\noffset = 0", "kind = \"accept\"\noffset = 1", "lag_script_steps_skipped = "),
    ] {
        assert!(text.contains(from), "{text}");
        lab.write("saved.toml", text.replacen(from, to, 1));
        lab.run(&["replay", "saved.toml", "--no-files"]).code(1).out_has(got);
    }
}

#[test]
fn where_nothing_is_refuted_nothing_is_saved() {
    let lab = Lab::new();
    let asked = ["check", "mirror-lag", "--rule", "jira-corrected", "--condition", "plain"];
    let more = ["--claim", "never-negative", "--quiet", "--save", "saved.toml"];
    lab.run(&[&asked[..], &more].concat()).code(3).err_has("there is no counterexample");
    assert!(!lab.path("saved.toml").exists());
}

/// With a folder for the traces each counterexample is there as a scenario, too.
#[test]
fn traces_have_a_scenario_each() {
    let lab = Lab::new();
    let asked = ["check", "mirror-lag", "--rule", "end-offsets", "--condition", "restart", "--quiet"];
    lab.run(&[&asked[..], &["--traces", "."]].concat()).code(1).err_is("");
    lab.run(&["replay", "end-offsets-restart-quiet-does-not-rise.toml", "--no-files"]).code(0);
}
