//! Seeds move the periodic timers and regular sends, unless a scenario pins them.

use std::collections::BTreeSet;

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Change, Event, Interest, Observer, RecordEvent};
use isrlab_sim::{RunOptions, Simulation};

use crate::cases::lab_with;
use crate::common::Lab;

/// Returns the lowest and the highest value of a metric in a replay of a case that exits with `code`.
#[track_caller]
fn range(case: &str, options: &str, code: i32, name: &str) -> [f64; 2] {
    let replay = format!("isrlab replay {case}.toml {options} --no-files --format json");
    let results = lab_with(case).run_line(&replay).code(code).json();
    let metric = &results["cells"][0]["metrics"][name];
    ["min", "max"].map(|statistic| metric[statistic].as_f64().unwrap())
}

#[test]
fn seeds_move_the_isr_check() {
    let (case, options) = ("follower-cut", "--strict --duration 75s");
    let [min, max] = range(
        case,
        &format!("{options} --seeds 20"),
        1,
        "produce_wait_ms_max",
    );
    assert!((29_900.0..33_000.0).contains(&min), "{min}");
    assert!((42_000.0..45_100.0).contains(&max), "{max}");
    let pinned = range(
        case,
        &format!("{options} --seeds 4 --set timer.phases=fixed"),
        0,
        "produce_wait_ms_max",
    );
    assert_eq!(pinned.map(|ms| (ms / 1e3).round()), [35.0; 2]);
}

#[test]
fn a_metadata_refresh_ends_a_loss_early_in_some_seeds() {
    let case = "timer-phases";
    let [min, max] = range(case, "--seeds 6", 0, "records_lost");
    assert!(min < 100.0 && max > 240.0, "{min} to {max}");
    let [min, _] = range(
        case,
        "--seeds 6 --set timer.phases=fixed",
        0,
        "records_lost",
    );
    assert!(min > 240.0, "{min}");
}

/// Collects the times after 0 of some events.
struct Times(fn(&Event<'_>) -> bool, BTreeSet<SimTime>);

impl Observer for Times {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            messages: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if at > SimTime::ZERO && self.0(event) {
            self.1.insert(at);
        }
    }
}

fn times(
    phases: &str,
    rest: &str,
    seed: u64,
    is_wanted: fn(&Event<'_>) -> bool,
) -> BTreeSet<SimTime> {
    let text = format!("title = 't'\nbrokers = 2\ntimer.phases = '{phases}'\n{rest}");
    let scenario = Scenario::parse(&text, "t.toml").unwrap();
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let (mut run, mut times) = (
        Simulation::new(&spec, seed).unwrap(),
        Times(is_wanted, BTreeSet::new()),
    );
    run.run(&RunOptions::default(), &mut times, &mut |_| true)
        .unwrap();
    times.1
}

/// Asserts that the seed moves the first such event by much of its period, but only with random phases.
#[track_caller]
fn assert_moves(rest: &str, period_ms: u64, is_wanted: fn(&Event<'_>) -> bool) {
    let [fixed, random] = ["fixed", "random"].map(|phases| {
        let first = |seed| {
            times(phases, rest, seed, is_wanted)
                .first()
                .unwrap()
                .as_millis()
        };
        let all: BTreeSet<_> = (1..=8).map(first).collect();
        all.last().unwrap() - all.first().unwrap()
    });
    assert!(
        fixed < period_ms / 20 && random > period_ms / 4,
        "{fixed} and {random}"
    );
}

#[test]
fn seeds_move_leader_balancing() {
    for profile in ["kafka-2.5", "kafka-4.4"] {
        let rest = format!(
            "duration = '400s'\ncompare = '{profile}'\ntopic = [{{ name = 't', replicas = [1, 2] }}]
             controller.active = 'controller'
             fault = [{{ name = 'f', kind = 'crash', broker = 1, at = '1s', restart.after = '30s' }}]"
        );
        assert_moves(
            &rest,
            300_000,
            |event| matches!(event, Event::Change(Change::Election(election)) if election.to == Some(1)),
        );
    }
}

#[test]
fn seeds_move_retention_and_checkpoints() {
    let rest = "duration = '330s'
        topic = [{ name = 't', replicas = [1], retention.ms = 1000, segment.ms = 1000 }, { name = 'u', replicas = [2] }]
        producer = [{ name = 'p', topic = 't', rate = '1/s' }]";
    assert_moves(rest, 300_000, |event| {
        matches!(event, Event::Record(RecordEvent::Expired { .. }))
    });
    assert_moves(rest, 5_000, |event| {
        matches!(
            event,
            Event::Record(RecordEvent::Checkpointed { broker: 1 })
        )
    });
}

#[test]
fn clones_do_not_send_together() {
    let rest = "duration = '5s'
        topic = [{ name = 't', replicas = [1] }]
        producer = [{ name = 'p', count = 10, arrivals = { rate = '1/s', until = '3s' } }]";
    let appends = |phases| {
        times(phases, rest, 1, |event| {
            matches!(event, Event::Record(RecordEvent::Appended { .. }))
        })
        .len()
    };
    assert_eq!(["fixed", "random"].map(appends), [3, 30]);
}

#[test]
fn seeds_move_bursts_and_ramps() {
    for kind in [
        "'on-off', rate = '1/s', on = '3s', off = '1s'",
        "'ramp', from = 1, to = 1.1, over = '3s'",
    ] {
        let rest = format!(
            "duration = '5s'
             topic = [{{ name = 't', replicas = [1] }}]
             producer = [{{ name = 'p', arrivals = {{ kind = {kind} }} }}]"
        );
        assert_moves(&rest, 1_000, |event| {
            matches!(event, Event::Record(RecordEvent::Appended { .. }))
        });
    }
}

/// Returns in how many of `seeds` runs the crash of a leader loses a record with `acks=1`.
/// A record needs 10 ms to reach the followers.
fn seeds_with_a_loss(phases: &str, load: &str, seeds: u32) -> u32 {
    let scenario = format!(
        "title = 't'\nduration = '2s'\nbrokers = 3\ntimer.phases = '{phases}'
         topic = [{{ name = 'orders', replication.factor = 3 }}]
         producer = [{{ name = 'app', acks = 1, {load} }}]
         link.follower.latency = '10ms'
         fault = [{{ name = 'f', kind = 'crash', broker = 1, at = '1s' }}]"
    );
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    let sweep = format!("isrlab sweep s.toml --seeds {seeds} --no-files --format json");
    let results = lab.run_line(&sweep).code(0).json();

    // No run loses two records, so the mean is the share of runs with a loss.
    let lost = &results["cells"][0]["metrics"]["records_lost"];
    assert!(lost["max"].as_f64().unwrap() <= 1.0, "{lost}");
    (lost["mean"].as_f64().unwrap() * f64::from(seeds)).round() as u32
}

/// A record has one copy for 10 of every 50 ms. That gives 20 of 100 seeds, with a standard deviation of 4.
#[test]
fn seeds_move_a_constant_rate() {
    for load in ["rate = '20/s'", "arrivals.interval = '50ms'"] {
        let seeds = seeds_with_a_loss("random", load, 100);
        assert!((11..=29).contains(&seeds), "{seeds} with {load}");
    }
}

#[test]
fn fixed_timers_or_a_first_time_pin_a_constant_rate() {
    assert_eq!(seeds_with_a_loss("fixed", "rate = '20/s'", 20), 0);

    // The second load sends 10 ms before the crash, and its record lingers for 5 ms.
    for (first, seeds) in [("0s", 0), ("40ms", 20)] {
        let load = format!("arrivals = {{ rate = '20/s', first = '{first}' }}");
        assert_eq!(seeds_with_a_loss("random", &load, 20), seeds, "{first}");
    }
}
