//! A path of the model as timed events with absolute offsets, for the simulator and for people.
//!
//! The model only orders the actions within a tick. A schedule puts them microseconds apart, all in the tick's first
//! millisecond. The leader's clock counts milliseconds, so it sees them at the same time, as in the model.
//!
//! A *slot* numbers a replica: 0 is the leader, and 1 and 2 are the followers. Lists of followers
//! start with slot 1.

use isrlab_protocol::{LogOffsets, Offset, ReplicaSet};

use super::decisions::Decisions;
use super::offsets::concrete_run;
use crate::isr::setting::{InitialStates, Setting};
use crate::isr::state::{Expanded, NOW, State};
use crate::isr::step::{Action, advance};

/// An action other than a tick, with its time in the simulator and the states around it.
#[derive(Clone, Debug, PartialEq)]
pub struct TimedEvent {
    /// The time in microseconds. It lies in the first millisecond of the tick. Every ISR check is at `CHECK_AT_MICROS`
    /// there, so that checks are whole periods apart.
    pub micros: u64,
    /// The action, never [`Action::Tick`]. The states have the real size of an append or a read.
    pub action: Action,
    /// The state in which the action is taken.
    pub before: AbsoluteState,
    /// The state that the action leads to.
    pub after: AbsoluteState,
    pub(crate) decisions: Decisions,
}

/// The time of an ISR check within its tick, in microseconds.
pub(crate) const CHECK_AT_MICROS: u64 = 500;

/// The time between two events of a tick, in microseconds. At most three come before or after an ISR
/// check.
pub(crate) const EVENT_SPACING_MICROS: u64 = 100;

/// A state with offsets from the start of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbsoluteState {
    /// The number of ticks since the start of the path.
    pub tick: u32,
    /// The leader's log end offset, in records.
    pub log_end_offset: Offset,
    /// The leader's high watermark, in records.
    pub high_watermark: Offset,
    /// See [`State::mark`]; −1 if there is none.
    pub mark: Offset,
    /// See [`State::hidden_members`].
    pub hidden_members: u8,
    /// The ISR, as slots.
    pub isr: ReplicaSet,
    /// The log end offset of each follower as the leader knows it; −1 before its first fetch.
    pub known_leo: Vec<Offset>,
    /// The actual log end offset of each follower.
    pub actual_leo: Vec<Offset>,
    /// Ticks since each follower was last caught up as the leader knows; `None` if that was long before the start.
    pub caught_up_age: Vec<Option<i64>>,
}

impl AbsoluteState {
    /// Takes a snapshot in which the log starts at `base`. Unknown offsets stay −1.
    fn of(setting: &Setting, expanded: &Expanded, base: Offset) -> AbsoluteState {
        let offset = |offset: Offset| if offset < 0 { offset } else { offset - base };
        let followers = 0..usize::from(setting.followers);
        let tracked = |index: usize| *expanded.leader.follower(index + 1);

        let tick = expanded.now.as_millis() / setting.tick_ms - NOW;
        let age = |index| {
            let age = tracked(index).caught_up_age(expanded.now).as_millis() / setting.tick_ms;
            let age_at_start = age - tick;
            // An age that began at its cap stands for any larger age.
            let is_exact = age_at_start < i64::from(setting.caught_up_cap());
            is_exact.then_some(age)
        };

        AbsoluteState {
            tick: tick as u32,
            log_end_offset: offset(expanded.leader.log_end_offset()),
            high_watermark: offset(expanded.leader.high_watermark()),
            mark: offset(expanded.mark),
            hidden_members: expanded.hidden_members,
            isr: expanded.leader.isr(),
            known_leo: followers
                .clone()
                .map(|index| offset(tracked(index).log_end_offset))
                .collect(),
            actual_leo: followers
                .clone()
                .map(|index| offset(expanded.actual_leo[index]))
                .collect(),
            caught_up_age: followers.map(age).collect(),
        }
    }
}

/// The timed events of a path.
#[derive(Clone, Debug, PartialEq)]
pub struct WitnessSchedule {
    /// The model that the path belongs to.
    pub setting: Setting,
    pub(crate) start: State,
    /// The state before each action, and the one after the last.
    pub(crate) states: Vec<AbsoluteState>,
    /// The decisions of the rule in each action.
    pub(crate) decisions: Vec<Decisions>,
    /// The decisions for the high watermark in the initial state, which a new leader has already evaluated.
    pub(crate) initial_decisions: Decisions,
    /// The high watermark before the election with which the run starts. Without an election, it is the initial one.
    pub(crate) earlier_high_watermark: Offset,
    /// The events, in the order of their times.
    pub events: Vec<TimedEvent>,
}

impl WitnessSchedule {
    /// Whether a fetch waits at the leader, and reads a later append.
    pub(super) fn has_late_read(&self) -> bool {
        let mut actions = self.events.iter().map(|timed| timed.action);
        actions.any(|action| matches!(action, Action::LateRead(_)))
    }

    /// Returns the schedule of `actions` from `start`.
    ///
    /// # Panics
    /// If no offsets fit the path. They fit the path of each [`Witness`](super::Witness).
    pub(crate) fn of(setting: &Setting, start: &State, actions: &[Action]) -> WitnessSchedule {
        let followers = usize::from(setting.followers);
        let run = concrete_run(setting, start, actions).expect("the path is possible");

        // Count offsets from the lowest one of the run, so that they are small.
        let initial = &run[0];
        let log_ends = run.iter().flat_map(|state| &state.actual_leo[..followers]);
        let mut base_offset = log_ends
            .copied()
            .fold(initial.leader.high_watermark(), Offset::min);
        if setting.custom.is_some() && setting.start == InitialStates::Election {
            // An unknown offset must be further behind than every constant.
            base_offset -= setting.records(setting.abstraction().beyond_constants());
        }

        let mut states = vec![AbsoluteState::of(setting, initial, base_offset)];
        let mut decisions = Vec::new();
        let mut events = Vec::new();
        let mut within_tick = 0;
        for (index, &action) in actions.iter().enumerate() {
            let after = AbsoluteState::of(setting, &run[index + 1], base_offset);
            let decided = Decisions::of(setting, action, &run[index], &run[index + 1], base_offset);
            within_tick = match action {
                Action::Tick => 0,
                Action::Check => CHECK_AT_MICROS,
                // The leader does not see a late read, so it needs no time of its own.
                Action::LateRead(_) => within_tick,
                _ => within_tick + EVENT_SPACING_MICROS,
            };

            if action != Action::Tick {
                let micros =
                    1_000 * setting.tick_ms.unsigned_abs() * u64::from(after.tick) + within_tick;
                events.push(TimedEvent {
                    micros,
                    action,
                    before: states[index].clone(),
                    after: after.clone(),
                    decisions: decided.clone(),
                });
            }
            states.push(after);
            decisions.push(decided);
        }

        WitnessSchedule {
            setting: setting.clone(),
            start: *start,
            states,
            decisions,
            initial_decisions: Decisions::of(
                setting,
                Action::Append(0),
                initial,
                initial,
                base_offset,
            ),
            earlier_high_watermark: earlier_high_watermark(setting, initial, base_offset)
                - base_offset,
            events,
        }
    }
}

/// Returns the highest high watermark, from `lowest` on, that a new leader can have had before its election.
///
/// Every member had the records below it. A rule that does not wait for a member can then raise it at the election.
fn earlier_high_watermark(setting: &Setting, elected: &Expanded, lowest: Offset) -> Offset {
    let log = elected.leader.log();
    let members = elected.leader.isr_followers();
    let log_ends = members.map(|slot| elected.actual_leo[slot - 1]);
    let highest = log_ends.fold(log.high_watermark, Offset::min);

    let leads_to_start = |&high_watermark: &Offset| {
        let mut earlier = elected.clone();
        earlier.leader.set_log(LogOffsets {
            high_watermark,
            ..log
        });
        // An empty append evaluates the high watermark, as an election does.
        let evaluated = advance(setting, &earlier, Action::Append(0), log.log_end_offset);
        evaluated.leader.log() == log
    };
    let mut candidates = (lowest..=highest).rev();
    candidates.find(leads_to_start).unwrap_or(highest)
}
