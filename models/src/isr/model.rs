//! The stateright model of one leader and its followers, under one ISR rule.
//!
//! Time passes in ticks. Within a tick the producer appends, the followers fetch and the leader checks its ISR, in any
//! order. Each [`Action`] runs the same leader code as the simulator. A [`State`] has distances and ages instead of
//! offsets and times, so finitely many states cover runs of any length.
//!
//! The model adds a counter for each of the [`properties`], and checks that it is `always` within a limit. That also
//! answers questions about liveness, such as how long a follower can stay outside the ISR. stateright's `eventually`
//! cannot: it only checks acyclic paths, and can miss a violation where two paths join.

use isrlab_checker::{PropertyInfo, PropertyResults, indexed_properties};
use stateright::{Model, Property};

use super::counter::{Counter, Step, Update};
use super::properties;
use super::setting::Setting;
use super::state::State;
use super::step::{Action, for_each_action, initial_states};

#[derive(Clone, Debug)]
pub(super) struct IsrModel {
    /// The ISR rule, the lag time, and how the followers fetch.
    pub setting: Setting,
    pub monitors: Vec<Monitor>,
}

/// One property to check: the counter is at most `max` whenever its premise is true.
#[derive(Clone, Copy, Debug)]
pub(super) struct Monitor {
    pub counter: &'static Counter,
    pub max: u16,
    /// The largest value in any run, if the search must confirm it with [`IsrModel::EXACT`]. At least `max`.
    pub exact: Option<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct MonitoredState {
    pub state: State,
    /// The value of each monitor's counter.
    pub values: [u16; properties::ALL.len()],
    /// A bit for each monitor, set if its premise was true in the step into this state.
    premises: u32,
}

impl Model for IsrModel {
    type State = MonitoredState;
    type Action = Action;

    fn init_states(&self) -> Vec<MonitoredState> {
        let mut values = [0; properties::ALL.len()];
        for (value, monitor) in values.iter_mut().zip(&self.monitors) {
            *value = (monitor.counter.initial)(&self.setting);
        }
        let start = |state| MonitoredState {
            state,
            values,
            premises: 0,
        };
        Vec::from_iter(initial_states(&self.setting).into_iter().map(start))
    }

    fn actions(&self, from: &MonitoredState, actions: &mut Vec<Action>) {
        for_each_action(&self.setting, &from.state, |action| actions.push(action));
    }

    fn next_state(&self, from: &MonitoredState, action: Action) -> Option<MonitoredState> {
        let step = Step::take(&self.setting, &from.state, action);
        let mut next = MonitoredState {
            state: step.after,
            values: from.values,
            premises: 0,
        };
        for (index, (monitor, value)) in self.monitors.iter().zip(&mut next.values).enumerate() {
            let (update, premise) = (monitor.counter.update)(&step);
            // A counter stops growing above its limits. That keeps the number of states finite.
            if update != Update::Increment || *value <= monitor.exact.unwrap_or(monitor.max) {
                *value = update.apply(*value);
            }
            next.premises |= u32::from(premise) << index;
        }
        Some(next)
    }

    /// Returns an `always` property for each limit, and a `sometimes` property for each premise: see [`Self::results`].
    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

impl IsrModel {
    /// The property after those of the monitors, if they have exact bounds.
    pub(super) const EXACT: PropertyInfo = PropertyInfo::guarantee(
        "within the exact bounds",
        "no counter exceeds its exact bound",
        "a state exists",
    );

    /// Evaluates all properties in one state. Bit *i* of the results is about monitor *i*.
    pub(super) fn results(&self, state: &MonitoredState) -> PropertyResults {
        let (mut premises, mut violated) = (state.premises, 0);
        let exact_bit = self.monitors.len();
        for (bit, (monitor, value)) in self.monitors.iter().zip(state.values).enumerate() {
            let exceeds = |max| state.premises >> bit & 1 == 1 && value > max;
            violated |= u32::from(exceeds(monitor.max)) << bit;
            if let Some(exact) = monitor.exact {
                premises |= 1 << exact_bit;
                violated |= u32::from(exceeds(exact)) << exact_bit;
            }
        }
        PropertyResults { premises, violated }
    }
}
