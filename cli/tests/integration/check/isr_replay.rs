//! Runs of the ISR models in the simulator: the saved scenario goes through the same states.

use isrlab_models::isr::{
    AbsoluteState, Action, Behaviour, Graph, InitialStates, PropertyGroup, SearchBudget, Setting,
    TimedEvent, Witness, exact_bound, properties, scenario, verify,
};
use isrlab_protocol::IsrProfile;
use isrlab_scenarios::{ExpectationObserver, ExpectationStatus};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, NoObserver, ObservedStep, Observer, StepKind};

use super::counterexample::{parse, run};
use crate::common::Lab;

/// Compares the simulator's steps with a schedule.
struct Follower<'a> {
    setting: &'a Setting,
    /// The events that the leader sees. The scenario's own expectations check the late reads.
    events: &'a [&'a TimedEvent],
    /// The schedule does not cover the time in which the run settles, or a final election.
    end: SimTime,
    next: usize,
    differences: Vec<String>,
    expectations: ExpectationObserver,
}

impl Observer for Follower<'_> {
    fn interest(&self) -> Interest {
        Interest {
            leaders: true,
            idle_fetches: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(_) | Event::Sample(_) => self.expectations.event(at, event),
            // A fetch at time 0 is part of the model's initial state.
            Event::Step(step) if SimTime::ZERO < at && at <= self.end => {
                let Some(wanted) = self.events.get(self.next) else {
                    self.differences
                        .push(format!("a step too many: {:?} at {at}", step.kind));
                    return;
                };
                let found = snapshot(self.setting, step, &wanted.after);
                let same_time = at == SimTime::from_nanos(1_000 * wanted.micros);
                if !same_time || !is_event(step.kind, wanted) || found != wanted.after {
                    self.differences.push(format!(
                        "step {}: {step:?} gives {found:?}, not {wanted:?}",
                        self.next + 1
                    ));
                }
                self.next += 1;
            }
            _ => {}
        }
    }
}

/// Returns the simulator's state as a snapshot. The scenario's own expectations check the
/// followers' logs, after the response.
fn snapshot(setting: &Setting, step: &ObservedStep<'_>, wanted: &AbsoluteState) -> AbsoluteState {
    let followers = || (1..=usize::from(setting.followers)).map(|slot| step.leader.follower(slot));
    let cap = i64::from(setting.caught_up_cap());
    AbsoluteState {
        tick: wanted.tick,
        mark: wanted.mark,
        hidden_members: 0,
        log_end_offset: step.leader.log_end_offset(),
        high_watermark: step.leader.high_watermark(),
        isr: step.leader.isr(),
        known_leo: followers()
            .map(|follower| follower.log_end_offset)
            .collect(),
        actual_leo: wanted.actual_leo.clone(),
        caught_up_age: followers()
            .map(|follower| follower.caught_up_age(step.clock_ms).as_millis() / setting.tick_ms)
            .map(|age| (age < cap + i64::from(wanted.tick)).then_some(age))
            .collect(),
    }
}

fn is_event(kind: StepKind, wanted: &TimedEvent) -> bool {
    match (kind, wanted.action) {
        (StepKind::Appended { .. }, action) => action.batches().is_some(),
        (StepKind::Fetched { slot, .. }, action) => action.fetcher() == Some(slot as u8),
        (StepKind::Checked, Action::Check) => true,
        _ => false,
    }
}

fn is_late_read(timed: &TimedEvent) -> bool {
    matches!(timed.action, Action::LateRead(_))
}

/// Replays a witness, and returns what differs.
fn replay_witness(witness: &Witness) -> Vec<String> {
    let read = parse(&scenario(witness).expect("a profile has these rules"));
    let [profile] = read.profiles() else {
        panic!("one profile is compared")
    };
    let schedule = witness.schedule();
    let events: Vec<_> = schedule
        .events
        .iter()
        .filter(|timed| !is_late_read(timed))
        .collect();
    let expectations = ExpectationObserver::new(&read, profile);
    let mut follower = Follower {
        setting: &schedule.setting,
        events: &events,
        end: read
            .file()
            .faults
            .first()
            .map_or(SimTime::ZERO + read.duration(), |election| {
                SimTime::ZERO + election.at.0
            }),
        next: 0,
        differences: Vec::new(),
        expectations,
    };
    let summary = run(&read, profile, &mut follower);
    let mut differences = follower.differences;
    if follower.next < events.len() {
        differences.push(format!("only {} of {} steps", follower.next, events.len()));
    }
    // Some runs need no ISR check, so the premise of an expectation may not hold.
    let verdicts = read.evaluate(profile, &follower.expectations, &summary);
    let wrong = verdicts
        .iter()
        .filter(|verdict| verdict.status == ExpectationStatus::Violated);
    differences.extend(wrong.map(|verdict| verdict.evidence.clone()));
    differences
}

/// Replays the worst case of each property under each rule, and returns their number.
fn replay_all(followers: u8, lag: u8, ticks_ms: &[i64]) -> usize {
    let witnesses = worst_cases(followers, lag, ticks_ms);
    for (setting, witness) in &witnesses {
        let property = witness.counter.info.name;
        if setting.tick_ms == 1 && witness.schedule().events.iter().any(is_late_read) {
            let error = scenario(witness).unwrap_err().to_string();
            assert!(error.contains("needs ticks of at least 4 ms"), "{error}");
        } else {
            assert_eq!(replay_witness(witness), [""; 0], "{setting}: {property}");
        }
    }
    witnesses.len()
}

/// Returns the worst case of each property under each rule.
/// The searches take the lengths of their ticks from `ticks_ms`, in turn.
fn worst_cases(followers: u8, lag: u8, ticks_ms: &[i64]) -> Vec<(Setting, Witness)> {
    let mut ticks_ms = ticks_ms.iter().copied().cycle();
    let mut witnesses = Vec::new();
    for rule in IsrProfile::ALL {
        for start in InitialStates::ALL {
            for (behaviour, focus) in [
                (Behaviour::Any, PropertyGroup::Safety),
                (Behaviour::Diligent, PropertyGroup::Membership),
                (Behaviour::Returning, PropertyGroup::Membership),
                (Behaviour::Any, PropertyGroup::RecordAge),
            ] {
                let setting = Setting {
                    followers,
                    start,
                    behaviour,
                    focus,
                    tick_ms: ticks_ms.next().unwrap(),
                    gap: lag / 2,
                    ..Setting::of(rule).with_lag(lag)
                };
                let graph = Graph::explore(&setting, &SearchBudget::unlimited()).expect("no limit");
                let counters = properties::ALL
                    .into_iter()
                    .filter(|counter| counter.applies_to(&setting));
                let bounds: Vec<_> = counters
                    .map(|counter| {
                        (
                            counter,
                            exact_bound(&graph, counter, &SearchBudget::unlimited()).unwrap(),
                        )
                    })
                    .collect();
                let (_, found) = verify(&setting, &bounds, &SearchBudget::unlimited()).unwrap();
                for witness in found.into_iter().flatten() {
                    witnesses.push((setting.clone(), witness));
                }
            }
        }
    }
    witnesses
}

const TICKS_MS: [i64; 3] = [1, 2_500, 7_500];

#[test]
fn the_simulator_follows_each_worst_case_of_one_follower() {
    assert!(replay_all(1, 2, &TICKS_MS) > 80);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_follows_each_worst_case_with_each_tick() {
    for tick_ms in TICKS_MS {
        assert!(replay_all(1, 4, &[tick_ms]) > 80);
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_follows_each_worst_case_of_two_followers() {
    assert!(replay_all(2, 2, &[5_000]) > 80);
}

/// A story omits a comparison that contradicts the leader's decision, so this also tests them against the protocol.
#[test]
fn each_decision_of_a_built_in_rule_has_its_comparison() {
    for (setting, witness) in worst_cases(1, 2, &[2_500]) {
        let saved = parse(&scenario(&witness).unwrap());
        let about = saved.file().about.as_deref().unwrap();
        let steps = about.lines().filter(|line| line.starts_with("At "));

        for (step, timed) in steps.zip(&witness.schedule().events) {
            let fetcher = timed.action.fetcher().map(usize::from);
            let is_outside = fetcher.is_some_and(|slot| !timed.before.isr.contains(slot));
            let decisions = usize::from(fetcher.is_some()) + usize::from(is_outside);
            assert_eq!(
                step.matches(", so it ").count(),
                decisions,
                "{setting}: {step}"
            );

            let is_removal = !timed.before.isr.is_subset_of(timed.after.isr);
            assert_eq!(
                step.contains("(the limit is "),
                is_removal,
                "{setting}: {step}"
            );
        }
    }
}

#[test]
fn a_saved_loss_names_its_violation_and_replays_in_few_events() {
    let lab = Lab::new();
    let line = "isrlab check isr --profile post-4485 --start election --behaviour any --property earlier-commits --save saved.toml";
    lab.run_line(line).code(1);

    let saved = parse(&lab.read("saved.toml"));
    let title = "A run that violates earlier-commits, and loses a committed record";
    assert_eq!(saved.file().title, title);

    // The previous leader fetches without a script after the election.
    let summary = run(&saved, &saved.profiles()[0], &mut NoObserver);
    assert!(summary.events < 5_000, "{} events", summary.events);
}

#[test]
fn a_saved_counterexample_replays_and_a_changed_one_does_not() {
    let lab = Lab::new();
    let line = "isrlab check isr --profile pre-4485 --followers 1 --quiet --save saved.toml";
    lab.run_line(line).code(1).err_is("");
    let replay = || lab.run_line("isrlab replay saved.toml --no-files --format json");
    let got = replay().code(1).out_has("the leader removes broker 2");
    let finding = serde_json::json!({"kind": "guarantee", "property": "stays-in-isr", "cause": "KAFKA-4485", "outcome": "failed"});
    assert_eq!(got.json()["findings"], serde_json::json!([finding]));
    lab.write(
        "saved.toml",
        lab.read("saved.toml").replace("pre-4485", "post-4485"),
    );
    assert_eq!(
        replay().code(1).json()["findings"][0]["kind"],
        "expectation"
    );
}

#[test]
fn a_property_without_a_counterexample_saves_nothing() {
    let lab = Lab::new();
    let line = "isrlab check isr --profile equal-leo --followers 1 --lag 2 --property g1 --save saved.toml";
    lab.run_line(line)
        .code(3)
        .err_has("there is no counterexample");
    assert!(!lab.path("saved.toml").exists());
}
