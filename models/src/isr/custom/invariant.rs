//! The user's invariants as properties of the model.
//!
//! An invariant has a `condition` that must be true whenever its `premise` is. With `within`, the condition may be
//! false for that long. This file evaluates both in the model's states, and turns the result into a [`Counter`].
//!
//! In the model there is always a leader. `faults` is the number of followers that may stop or be slow.

use isrlab_protocol::{LeaderSettings, TimeMs};
use isrlab_sim::spec::invariant::{InvariantSpec, InvariantVariable, StateQuantity};

use crate::isr::counter::{
    Counter, CounterInput, DEFAULTS, Limit, Measurement, Update, violated_if,
};
use crate::isr::setting::Setting;
use crate::isr::state::{State, expand};
use crate::isr::step::Action;

/// The counters for the user's own invariant in a setting: one for broker 2, and one for broker 3.
pub const OWN: [&Counter; 2] = [OWN_FOR_BROKER_2, OWN_FOR_BROKER_3];

/// The counter that stands for the user's invariant in plans and tables.
pub(crate) const OWN_FOR_BROKER_2: &Counter = &own::<0>();

/// The counter that replaces [`OWN_FOR_BROKER_2`] in a finding, if broker 3 has the larger bound.
pub(crate) const OWN_FOR_BROKER_3: &Counter = &own::<1>();

/// Returns the counter for the follower with the index `FOLLOWER`.
const fn own<const FOLLOWER: usize>() -> Counter {
    Counter {
        applies: |setting| setting.own_invariant().is_some(),
        update: |step| update(step, FOLLOWER),
        limit: Limit::Own(FOLLOWER),
        explain: |end| match end.setting.own_invariant() {
            Some(own) if own.invariant.within.is_some() => {
                end.lasted("the condition has been false")
            }
            _ => (DEFAULTS.explain)(end),
        },
        ..DEFAULTS
    }
}

/// The result of an invariant at one instant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    /// The premise is false.
    Idle,
    /// The premise and the condition are true.
    Satisfied,
    /// The premise is true, and the condition is false.
    Unmet,
}

/// With `within`, counts the consecutive ticks with the premise and without the condition. Otherwise any such
/// instant is a violation.
fn update(step: &CounterInput<'_>, index: usize) -> Measurement {
    let setting = step.setting;
    let Some(own) = setting.own_invariant() else {
        return Update::Keep.given(false);
    };
    let leader = setting.leader();
    let at = |state, delay_ms| status(&own.invariant, index, setting, &leader, state, delay_ms);

    // The state before the step counts too, because no step leads into an initial state.
    let before = at(step.before, 0);
    // All ages and constants are whole ticks, so the middle of a tick stands for all of it. That makes `>` and `>=`
    // exact.
    let during = match step.action {
        Action::Tick => at(step.before, setting.tick_ms / 2),
        _ => before,
    };
    let statuses = [before, during, at(&step.after, 0)];

    let update = if own.invariant.within.is_none() {
        violated_if(statuses.contains(&Status::Unmet))
    } else {
        match (before, during) {
            (Status::Unmet, Status::Unmet) if step.action == Action::Tick => Update::Increment,
            (Status::Unmet, Status::Unmet) => Update::Keep,
            // The invariant became unmet during this tick, which is the first to count.
            (_, Status::Unmet) => Update::Set(1),
            _ => Update::Set(0),
        }
    };
    let had_premise = statuses != [Status::Idle; 3];
    update.given(had_premise)
}

/// Evaluates an invariant for the follower at `index`, `delay_ms` after the time of the state.
fn status(
    invariant: &InvariantSpec,
    index: usize,
    setting: &Setting,
    leader: &LeaderSettings,
    state: &State,
    delay_ms: i64,
) -> Status {
    let expanded = expand(setting, state);
    // The leader has slot 0.
    let slot = index + 1;
    let view = expanded
        .leader
        .view(leader, slot, expanded.now + TimeMs(delay_ms));
    let followers = &state.followers[..setting.followers.into()];

    let value_of = |name| {
        let InvariantVariable::State(quantity) = name else {
            unreachable!("the analysis refuses {name:?}")
        };
        match quantity {
            StateQuantity::Time
            | StateQuantity::Writable
            | StateQuantity::Leader
            | StateQuantity::Follower => unreachable!("the analysis refuses {name:?}"),
            StateQuantity::Faults => followers
                .iter()
                .filter(|follower| !follower.diligent)
                .count() as i64,
            StateQuantity::HasLeader => 1,
            StateQuantity::IsrSize => view.isr_size as i64,
            StateQuantity::MinIsr => view.min_isr as i64,
            StateQuantity::Replicas => view.replicas as i64,
            StateQuantity::Leo => view.leo,
            StateQuantity::HighWatermark => view.high_watermark,
            StateQuantity::LagTimeMax => view.limits.time_max.as_millis(),
            StateQuantity::InIsr => view.in_isr.into(),
            StateQuantity::Offset => view.offset,
            StateQuantity::FollowerLeo => expanded.actual_leo[index],
            StateQuantity::Lag => view.leo - expanded.actual_leo[index],
            StateQuantity::SinceCaughtUp => view.since_caught_up.as_millis(),
        }
    };

    match &invariant.premise {
        Some(premise) if !premise.holds(&value_of) => Status::Idle,
        _ if invariant.condition.holds(&value_of) => Status::Satisfied,
        _ => Status::Unmet,
    }
}
