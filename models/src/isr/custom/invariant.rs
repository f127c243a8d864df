//! Evaluates the user's invariants along a step of the model.
//!
//! There is always a leader. `faults` is the number of followers that are not diligent.

use isrlab_sim::protocol::{LeaderSettings, TimeMs};
use isrlab_sim::spec::invariant::{Invariant, Observed, StateQuantity};

use crate::isr::setting::Setting;
use crate::isr::state::{State, expand};
use crate::isr::step::Action;

/// The result of an invariant at one instant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    /// The premise is false.
    Idle,
    Satisfied,
    /// The premise is true, and the condition is false.
    Unmet,
}

/// Returns the status for the follower at `index` before, during and after a step.
///
/// Only a tick takes time. All ages and constants are whole ticks, so its middle stands for all of
/// it. That makes `>` and `>=` exact.
pub(crate) fn statuses(
    invariant: &Invariant,
    index: usize,
    setting: &Setting,
    (before, action, after): (&State, Action, &State),
) -> [Status; 3] {
    let leader = setting.leader();
    let at = |state, delay_ms| status(invariant, index, setting, &leader, state, delay_ms);
    let first = at(before, 0);
    let during = match action {
        Action::Tick => at(before, setting.tick_ms / 2),
        _ => first,
    };
    [first, during, at(after, 0)]
}

fn status(
    invariant: &Invariant,
    index: usize,
    setting: &Setting,
    leader: &LeaderSettings,
    state: &State,
    delay_ms: i64,
) -> Status {
    let expanded = expand(setting, state);
    let view = expanded
        .leader
        .view(leader, index + 1, expanded.now + TimeMs(delay_ms));
    let followers = &state.followers[..setting.followers.into()];
    let value_of = |name| {
        let Observed::State(quantity) = name else {
            unreachable!("the analysis refuses {name:?}")
        };
        match quantity {
            StateQuantity::Time
            | StateQuantity::Writable
            | StateQuantity::Leader
            | StateQuantity::Follower => unreachable!("the analysis refuses {name:?}"),
            StateQuantity::Faults => followers.iter().filter(|it| !it.diligent).count() as i64,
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
