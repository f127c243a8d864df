//! The stateright model of one leader and its followers, under one ISR rule.
//!
//! stateright is a model checker. It begins with the initial states, and tries every action in every state it reaches.
//!
//! Time passes in ticks. Within a tick the producer appends, the followers fetch and the leader checks its ISR, in any
//! order. Each [`Action`] runs the same leader code as the simulator. A [`State`] has distances and ages instead of
//! offsets and times, so finitely many states cover runs of any length.
//!
//! The model adds a counter for each of the [`properties`], and checks that it is `always` within a limit. That also
//! answers questions about liveness, such as how long a follower can stay outside the ISR. stateright's `eventually`
//! cannot: it only checks acyclic paths, and can miss a violation where two paths join.
//!
//! A *monitor* is one counter with its limit. The limit only applies while the property's *premise* is true, such as
//! "broker 2 is in the ISR". A property whose premise is never true is reported as not tested.

use isrlab_checker::{PropertyInfo, PropertyResults, indexed_properties};
use stateright::{Model, Property};

use super::counter::{Counter, CounterInput, Limit, Measurement, Update};
use super::properties;
use super::setting::Setting;
use super::state::State;
use super::step::{Action, for_each_action, initial_states};

/// A small cluster, and the properties to check in all its runs.
#[derive(Clone, Debug)]
pub(super) struct IsrModel {
    /// The ISR rule, the lag time, and how the followers fetch.
    pub setting: Setting,
    /// The properties to check, at most as many as [`properties::ALL`] has.
    pub monitors: Vec<Monitor>,
}

/// One property to check: the counter is at most `max` whenever its premise is true.
#[derive(Clone, Copy, Debug)]
pub(super) struct Monitor {
    pub counter: &'static Counter,
    /// The largest value that is no violation, in the unit of the counter. For a shortest time, it is the smallest.
    pub max: u16,
    /// The largest value in any run, if the search must confirm it with [`IsrModel::EXACT`]. At least `max`.
    ///
    /// For example, `max: 5` with `exact: Some(6)` confirms a bound of 6: some run must exceed 5, and none 6.
    pub exact: Option<u16>,
}

impl Monitor {
    /// Returns the counter's value after an update.
    ///
    /// A counter stops growing once it is above both limits. That keeps the number of states finite.
    #[inline]
    fn next_value(&self, value: u16, update: Update) -> u16 {
        let highest_limit = self.exact.unwrap_or(self.max);
        if update == Update::Increment {
            value.min(highest_limit) + 1
        } else {
            update.apply(value)
        }
    }

    /// Whether a value violates the property, if its premise is true.
    #[inline]
    fn is_violated_by(&self, value: u16) -> bool {
        match self.counter.limit {
            Limit::Shortest => value < self.max,
            _ => value > self.max,
        }
    }
}

/// A state of the search: the cluster, and what the monitors have measured on the way there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct MonitoredState {
    /// The leader and its followers.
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

        let with_monitors = |state| MonitoredState {
            state,
            values,
            premises: 0,
        };
        initial_states(&self.setting)
            .into_iter()
            .map(with_monitors)
            .collect()
    }

    fn actions(&self, from: &MonitoredState, actions: &mut Vec<Action>) {
        for_each_action(&self.setting, &from.state, |action| actions.push(action));
    }

    fn next_state(&self, from: &MonitoredState, action: Action) -> Option<MonitoredState> {
        let step = CounterInput::take(&self.setting, &from.state, action);
        let mut next = MonitoredState {
            state: step.after,
            values: from.values,
            premises: 0,
        };

        for (index, (monitor, value)) in self.monitors.iter().zip(&mut next.values).enumerate() {
            let Measurement { update, premise } = (monitor.counter.update)(&step);
            *value = monitor.next_value(*value, update);
            if premise {
                next.premises |= 1 << index;
            }
        }
        Some(next)
    }

    /// Returns an `always` property for each limit, and a `sometimes` property for each premise: see [`Self::results`].
    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

impl IsrModel {
    /// An extra property: no counter exceeds its [`Monitor::exact`]. A model has it only if a monitor has that bound.
    pub(super) const EXACT: PropertyInfo = PropertyInfo::guarantee(
        "within the exact bounds",
        "no counter exceeds its exact bound",
        "a state exists",
    );

    /// Evaluates all properties in one state.
    ///
    /// Bit *i* of the results is about monitor *i*. The bit after the last monitor is about [`Self::EXACT`].
    pub(super) fn results(&self, state: &MonitoredState) -> PropertyResults {
        let exact_bit: u32 = 1 << self.monitors.len();
        let mut premises = state.premises;
        let mut violated = 0;

        for (index, (monitor, value)) in self.monitors.iter().zip(state.values).enumerate() {
            let monitor_bit: u32 = 1 << index;
            let premise_holds = state.premises & monitor_bit != 0;
            if premise_holds && monitor.is_violated_by(value) {
                violated |= monitor_bit;
            }

            if let Some(exact) = monitor.exact {
                premises |= exact_bit;
                if premise_holds && value > exact {
                    violated |= exact_bit;
                }
            }
        }
        PropertyResults { premises, violated }
    }
}
