//! Finds KAFKA-4485 in a small model: the old rule removes a healthy follower from the ISR, and the fix keeps it.
//!
//! The model has one partition with a leader and a follower. The leader is the code that the simulator runs.
//! The follower is healthy: it fetches between any two ticks of the clock, and each fetch reads to the log end.
//! The checker tries every order of appends, fetches, ISR checks and ticks, up to a limit on records and time.

use isrlab::model::{Checker, Limits, Model, Property, Verdict};
use isrlab::protocol::{
    Acks, IsrProfile, LeaderSettings, PartitionLeader, Profile, ReplicaSet, ReplicaSlot, TimeMs,
};

/// `replica.lag.time.max.ms`.
const LAG_TIME_MAX: TimeMs = TimeMs(10_000);
/// The clock's step. It is half the lag time, so the follower fetches at least twice per lag time.
const TICK: TimeMs = TimeMs(5_000);

// These limits keep the number of states finite.
const RECORDS_MAX: i64 = 6;
const TIME_MAX: TimeMs = TimeMs(30_000);

// A slot is the index of a replica in its partition's assignment.
const LEADER: ReplicaSlot = 0;
const FOLLOWER: ReplicaSlot = 1;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    /// Kafka's `Partition`: the log end offset (LEO), the ISR, and the follower's `lastCaughtUpTimeMs`.
    leader: PartitionLeader<2>,
    follower_leo: i64,
    fetched_since_tick: bool,
    now: TimeMs,
}

/// The steps of the model. Their fields appear in the printed counterexample.
#[derive(Clone, Debug, PartialEq)]
enum Action {
    /// A producer writes one record with `acks=1`.
    Append { offset: i64 },
    /// The follower fetches from its own LEO, and gets all records up to the leader's LEO.
    Fetch { offset: i64, leader_leo: i64 },
    /// The leader removes the follower if its lag exceeds [`LAG_TIME_MAX`] (`Partition.maybeShrinkIsr`).
    CheckIsr { last_caught_up_ms: TimeMs },
    /// The clock advances by [`TICK`].
    Tick { to_ms: TimeMs },
}

/// The model. Its settings select the leader's rule for "caught up".
struct Partition {
    settings: LeaderSettings<'static>,
}

impl Model for Partition {
    type State = State;
    type Action = Action;

    /// Starts with an empty log, and a follower in the ISR that has just fetched.
    fn init_states(&self) -> Vec<State> {
        let now = TimeMs::ZERO;
        let mut leader = PartitionLeader::new(2, LEADER, now);
        leader.become_leader(&self.settings, ReplicaSet::first(2), now);
        leader.fetch(&self.settings, FOLLOWER, 0, now);
        vec![State {
            leader,
            follower_leo: 0,
            fetched_since_tick: true,
            now,
        }]
    }

    /// Lists the steps that can happen next. The checker tries each of them.
    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let leader_leo = state.leader.log_end_offset();
        if leader_leo < RECORDS_MAX {
            actions.push(Action::Append { offset: leader_leo });
        }

        let offset = state.follower_leo;
        actions.push(Action::Fetch { offset, leader_leo });

        let last_caught_up_ms = state.leader.follower(FOLLOWER).last_caught_up;
        actions.push(Action::CheckIsr { last_caught_up_ms });

        // This makes the follower healthy: time cannot pass until it has fetched.
        if state.fetched_since_tick && state.now < TIME_MAX {
            let to_ms = state.now + TICK;
            actions.push(Action::Tick { to_ms });
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let settings = &self.settings;
        let mut next = state.clone();
        match action {
            Action::Append { .. } => {
                next.leader
                    .append(settings, 1, Acks::Leader, next.now)
                    .ok()?;
            }
            Action::Fetch { offset, leader_leo } => {
                next.leader.fetch(settings, FOLLOWER, offset, next.now);
                next.follower_leo = leader_leo;
                next.fetched_since_tick = true;
            }
            Action::CheckIsr { .. } => {
                next.leader.check_isr(settings, next.now);
            }
            Action::Tick { to_ms } => {
                next.now = to_ms;
                next.fetched_since_tick = false;
            }
        }
        Some(next)
    }

    /// The follower is always healthy, so it must be in the ISR in every state.
    fn properties(&self) -> Vec<Property<Self>> {
        let is_in_isr = |_: &Self, state: &State| state.leader.isr().contains(FOLLOWER);
        vec![Property::always("stays-in-isr", is_in_isr)]
    }
}

/// Searches all states under `profile`. Prints the verdict, and the shortest counterexample if there is one.
fn check(profile: IsrProfile) -> Result<Verdict, isrlab::Error> {
    let mut settings = LeaderSettings::built_in(&Profile::of_isr(profile));
    settings.lag.time_max = LAG_TIME_MAX;
    let report = Checker::new(Partition { settings })?.run(&Limits::default(), &mut |_| ());

    let property = &report.properties[0];
    println!("{profile}: {} {}", property.name, property.verdict.name());
    if let Some(counterexample) = &property.counterexample {
        // Step 0 is the initial state.
        for step in &counterexample.steps[1..] {
            println!("  {}. {}", step.number, step.action);
        }
    }
    Ok(property.verdict)
}

fn main() -> Result<(), isrlab::Error> {
    // The old rule needs a fetch at the leader's LEO. One append before each fetch prevents that.
    assert_eq!(check(IsrProfile::Pre4485)?, Verdict::Violated);
    // The fix also accepts the leader's LEO at the previous fetch, which a healthy follower always has.
    assert_eq!(check(IsrProfile::Post4485)?, Verdict::Holds);
    Ok(())
}
