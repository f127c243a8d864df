//! Refutations of the ISR models in the simulator: the saved scenario goes through the same states.

use isrlab_checker::{Engine, Limits, Options};
use isrlab_models::isr::{
    Event, Graph, Measure, Refutation, Schedule, Setting, Snapshot, TABLE, TimedEvent, exact_bound,
    expected, grid_settings, scenario,
};
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{Observer, Sample, Step, StepKind};
use isrlab_sim::engine::SimTime;

use crate::common::Lab;
use crate::counterexample::{parse, run};

/// Compares the simulator's steps with a schedule.
struct Follower<'a> {
    schedule: &'a Schedule,
    next: usize,
    differences: Vec<String>,
    expectations: ExpectationObserver,
}

impl Observer for Follower<'_> {
    fn isr_changed(&mut self, change: &isrlab_sim::cluster::IsrChange) {
        self.expectations.isr_changed(change);
    }

    fn sampled(&mut self, sample: &Sample<'_>) {
        self.expectations.sampled(sample);
    }

    fn stepped(&mut self, step: &Step<'_>) {
        let Some(wanted) = self.schedule.events.get(self.next) else {
            self.differences
                .push(format!("a step too many: {:?} at {}", step.kind, step.at));
            return;
        };
        let found = snapshot(&self.schedule.setting, step, &wanted.after);
        let same_time = step.at == SimTime::from_nanos(1_000 * wanted.micros());
        if !same_time || !is_event(step.kind, wanted) || found != wanted.after {
            self.differences.push(format!(
                "step {}: {step:?} gives {found:?}, not {wanted:?}",
                self.next + 1
            ));
        }
        self.next += 1;
    }
}

/// Returns the simulator's state as a snapshot. The scenario's own expectations check the
/// followers' logs, after the response.
fn snapshot(setting: &Setting, step: &Step<'_>, wanted: &Snapshot) -> Snapshot {
    let followers = || (1..=usize::from(setting.followers)).map(|slot| step.leader.follower(slot));
    let cap = i64::from(setting.caught_up_cap());
    Snapshot {
        log_end_offset: step.leader.log_end_offset(),
        high_watermark: step.leader.high_watermark(),
        isr: step.leader.isr(),
        known_leo: followers()
            .map(|follower| follower.log_end_offset)
            .collect(),
        actual_leo: wanted.actual_leo.clone(),
        caught_up_age: followers()
            .map(|follower| follower.caught_up_age(step.clock_ms).min(cap))
            .collect(),
    }
}

fn is_event(kind: StepKind, wanted: &TimedEvent) -> bool {
    match (kind, wanted.event) {
        (StepKind::Appended { records }, Event::Append(wanted)) => records == i64::from(wanted),
        (StepKind::Fetched { slot, .. }, Event::Fetch(wanted)) => slot == usize::from(wanted),
        (StepKind::Checked, Event::Check { .. }) => true,
        _ => false,
    }
}

/// Replays a refutation, and returns what differs.
fn replay_refutation(refutation: &Refutation) -> Vec<String> {
    let read = parse(&scenario(refutation).expect("a profile has these rules"));
    let [profile] = read.variants() else {
        panic!("one profile is compared")
    };
    let schedule = refutation.schedule();
    let expectations = ExpectationObserver::new(&read, profile);
    let mut follower = Follower {
        schedule: &schedule,
        next: 0,
        differences: Vec::new(),
        expectations,
    };
    let summary = run(&read, profile, &mut follower);
    let mut differences = follower.differences;
    if follower.next < schedule.events.len() {
        differences.push(format!(
            "only {} of {} steps",
            follower.next,
            schedule.events.len()
        ));
    }
    // Some refutations need no ISR check, so the premise of an expectation may not hold.
    let verdicts = read.evaluate(profile, &follower.expectations, &summary);
    let wrong = verdicts.iter().filter(|verdict| !verdict.held);
    differences.extend(wrong.map(|verdict| {
        format!(
            "{}: {} instead of {}",
            verdict.expectation, verdict.got, verdict.wanted
        )
    }));
    differences
}

/// Returns the refutation of the next tighter bound, if there is one.
fn refutation(setting: &Setting, measure: Measure) -> Option<Refutation> {
    let graph = Graph::explore(setting, &Limits::default()).expect("no limit");
    let extent = &exact_bound(&graph, measure).extent;
    let options = Options {
        engine: Engine::Fast,
        ..Options::default()
    };
    Refutation::of_extent(setting, measure, extent, &options).expect("no limit")
}

/// Replays the refutations of these questions; how many there were, and what differed.
fn replay_all(questions: &[(Setting, Measure)]) -> (usize, Vec<String>) {
    let mut replayed = 0;
    let mut differences = Vec::new();
    for (setting, measure) in questions {
        let Some(refutation) = refutation(setting, *measure) else {
            continue;
        };
        replayed += 1;
        differences.extend(
            replay_refutation(&refutation)
                .first()
                .map(|what| format!("{setting}, {measure}: {what}")),
        );
    }
    (replayed, differences)
}

#[test]
fn the_simulator_follows_a_refutation_of_every_line_of_the_table() {
    let grid = grid_settings();
    let speaks_of = |line: &isrlab_models::isr::Expectation| {
        let applies = |setting: &&Setting| {
            line.measure.applies(setting)
                && expected(setting, line.measure).is_some_and(|found| std::ptr::eq(found, line))
        };
        // Some lines have nothing to refute in the smallest setting that they speak of.
        grid.iter()
            .filter(applies)
            .take(3)
            .map(|setting| (*setting, line.measure))
            .collect::<Vec<_>>()
    };
    let questions: Vec<(Setting, Measure)> = TABLE.iter().flat_map(speaks_of).collect();
    let (replayed, differences) = replay_all(&questions);
    assert_eq!(differences, Vec::<String>::new());
    assert!(replayed > 100, "{replayed} of {}", questions.len());
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_follows_every_refutation_of_small_settings() {
    let small = grid_settings().into_iter().filter(|setting| {
        setting.lag == 2
            && setting.period <= 2
            && [1, 3].contains(&setting.gap)
            && setting.followers == 1
    });
    let questions: Vec<(Setting, Measure)> = small
        .flat_map(|setting| Measure::ALL.map(|measure| (setting, measure)))
        .filter(|(setting, measure)| measure.applies(setting))
        .collect();
    let (replayed, differences) = replay_all(&questions);
    assert_eq!(differences, Vec::<String>::new());
    assert!(replayed > 500, "{replayed} of {}", questions.len());
}

#[test]
fn a_schedule_that_is_changed_is_noticed() {
    let setting = Setting::of(isrlab_sim::protocol::IsrCriterion::Pre4485);
    let refutation = refutation(&setting, Measure::DiligentRemoved).expect("refuted");
    assert_eq!(replay_refutation(&refutation), Vec::<String>::new());
    let other = Setting {
        criterion: isrlab_sim::protocol::IsrCriterion::Proposed4485,
        ..setting
    };
    let wrong = scenario(&refutation)
        .expect("a profile")
        .replace("pre-4485", "proposed-4485");
    let read = parse(&wrong);
    assert!(
        !crate::counterexample::replay(&read, &read.variants()[0]).is_empty(),
        "{other} removes nobody"
    );
}

#[test]
fn a_saved_counterexample_replays_and_a_changed_one_does_not() {
    let lab = Lab::new();
    let asked = [
        "check",
        "isr",
        "--rule",
        "pre-4485",
        "--lag",
        "2",
        "--gap",
        "1",
        "--followers",
        "1",
    ];
    let more = [
        "--behaviour",
        "diligent",
        "--question",
        "removal",
        "--quiet",
        "--save",
        "saved.toml",
    ];
    lab.run(&[&asked[..], &more].concat()).code(1).err_is("");
    lab.run(&["replay", "saved.toml", "--no-files"])
        .code(0)
        .out_has("the check removes follower 1");

    let text = lab.read("saved.toml");
    assert!(
        text.contains("Property: whether a diligent follower is ever removed"),
        "{text}"
    );
    let at = text.find("shrinks = [\"").expect("it is removed");
    let end = at + text[at..].find('\n').expect("a line");
    lab.write(
        "saved.toml",
        format!("{}shrinks = []{}", &text[..at], &text[end..]),
    );
    lab.run(&["replay", "saved.toml", "--no-files"]).code(1);
}

#[test]
fn where_nothing_is_refuted_nothing_is_saved() {
    let lab = Lab::new();
    let asked = [
        "check",
        "isr",
        "--rule",
        "equal-leo",
        "--lag",
        "2",
        "--followers",
        "1",
        "--gap",
        "1",
    ];
    let more = [
        "--question",
        "removal",
        "--behaviour",
        "diligent",
        "--start",
        "established",
    ];
    lab.run(&[&asked[..], &more, &["--save", "saved.toml"]].concat())
        .code(3)
        .err_has("there is no counterexample");
    assert!(!lab.path("saved.toml").exists());
}
