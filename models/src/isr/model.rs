//! The stateright model that checks limits on [`Counter`]s for one [`Setting`].
//!
//! A liveness question, such as how long a follower can stay outside the ISR, becomes an `always`
//! property about a counter in the state. stateright's `eventually` only checks acyclic paths, and
//! can miss a violation where two paths join.

use isrlab_checker::trace::{Value, Variable};
use isrlab_checker::{Describe, Indexed, PropertyInfo, indexed_properties};
use stateright::{Model, Property};

use super::properties::{Counter, Update};
use super::setting::{Behaviour, Setting};
use super::state::{State, UNKNOWN};
use super::step::{Action, for_each_action, initial_states, step};
use crate::macros::action_kinds_from_variants;

/// The stateright model of one ISR profile.
#[derive(Clone, Debug)]
pub(crate) struct IsrModel {
    pub(super) setting: Setting,
    /// One for each property.
    pub(super) limits: Vec<Limit>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Limit {
    pub counter: Counter,
    /// The largest value for which the counter's property holds in this model.
    pub max: u16,
    /// The largest value for which [`IsrModel::EXACT`] holds; at least `max`.
    pub exact: Option<u16>,
}

/// A state with a counter for each property.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct MonitoredState {
    pub(super) state: State,
    /// A counter stops growing when it is above its limits.
    values: [u16; Counter::ALL.len()],
    /// For each counter, a bit that says whether the step into this state met the premise.
    observed: u32,
}

impl MonitoredState {
    /// Returns the counter at `index`, if the premise of its property is true.
    fn value(&self, index: usize) -> Option<u16> {
        (self.observed >> index & 1 == 1).then(|| self.values[index])
    }
}

impl IsrModel {
    /// The last property of a model that confirms exact bounds.
    pub(super) const EXACT: PropertyInfo = PropertyInfo::guarantee(
        "within the exact bounds",
        "no counter exceeds its exact bound",
        "a state exists",
    );

    /// Returns a model with one property: the counter is at most `max`.
    pub(crate) fn new(setting: Setting, counter: Counter, max: u16) -> Self {
        IsrModel {
            setting,
            limits: vec![Limit {
                counter,
                max,
                exact: None,
            }],
        }
    }

    /// Formats a distance below the leader's log end offset, in records.
    fn format_below_leo(&self, distance: u8) -> String {
        match distance {
            UNKNOWN => "unknown".to_owned(),
            0 => "LEO".to_owned(),
            _ => format!("LEO − {}", self.setting.records(distance)),
        }
    }

    /// Formats an age that saturates at `cap` ticks.
    fn format_age(&self, ticks: u8, cap: u8) -> String {
        self.setting.time(ticks) + if ticks < cap { "" } else { " or more" }
    }
}

impl Describe for IsrModel {
    fn property_info(&self) -> Vec<PropertyInfo> {
        let exact = self
            .limits
            .iter()
            .any(|it| it.exact.is_some())
            .then_some(Self::EXACT);
        self.limits
            .iter()
            .map(|it| it.counter.info())
            .chain(exact)
            .collect()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        kind != "return" || self.setting.behaviour == Behaviour::Returning
    }

    fn title(&self) -> String {
        format!("isr {}", self.setting)
    }

    fn action_label(&self, _: &MonitoredState, action: &Action) -> String {
        action.label(&self.setting)
    }

    fn variables(&self, monitored: &MonitoredState) -> Vec<Variable> {
        let setting = &self.setting;
        let state = &monitored.state;
        let members = (1..=3u8).filter(|broker| state.isr >> (broker - 1) & 1 == 1);
        let until_check = if state.check_due {
            0
        } else {
            setting.period - state.phase
        };
        let mut variables = vec![
            Variable::new(
                "high watermark",
                self.format_below_leo(state.high_watermark),
            ),
            Variable::new("ISR", Value::set(members)),
            Variable::new("next ISR check in", setting.time(until_check)),
        ];
        let kept = setting.abstraction();
        for (broker, follower) in (2..).zip(&state.followers[..setting.followers.into()]) {
            let offsets = [
                ("log end", follower.actual_leo),
                ("last fetch offset", follower.known_leo),
                ("LEO at its last fetch", follower.leader_leo_at_fetch),
            ];
            let ages = [
                (
                    "since caught up",
                    follower.caught_up_age,
                    kept.caught_up_cap,
                ),
                // The age of a diligent follower's fetch is always exact.
                (
                    "since its last fetch",
                    follower.fetch_age,
                    setting.fetch_cap(follower.diligent) + u8::from(follower.diligent),
                ),
                (
                    "since its ISR change",
                    follower.isr_change_age,
                    kept.isr_change_cap,
                ),
                ("timer", follower.timer_age, kept.timer_cap),
            ];
            let ages = ages.into_iter().filter(|&(.., cap)| cap > 0);
            let values = offsets
                .into_iter()
                .map(|(name, distance)| (name, self.format_below_leo(distance)))
                .chain(ages.map(|(name, age, cap)| (name, self.format_age(age, cap))))
                .chain([("keeps up", follower.diligent.to_string())]);
            variables.extend(
                values
                    .map(|(name, value)| Variable::new(format!("broker {broker}: {name}"), value)),
            );
        }
        for (&Limit { counter, max, .. }, value) in self.limits.iter().zip(monitored.values) {
            let [value, max] = [value, max].map(|it| {
                if counter.is_duration(setting) {
                    setting.time(it)
                } else {
                    it.to_string()
                }
            });
            variables.push(Variable::new(
                format!("{}, with a limit of {max}", counter.name_in(setting)),
                value,
            ));
        }
        variables
    }
}

impl Indexed for IsrModel {
    fn condition(&self, index: usize, state: &MonitoredState) -> bool {
        let (property, is_premise) = (index / 2, index % 2 == 1);
        match self.limits.get(property) {
            Some(_) if is_premise => state.value(property).is_some(),
            Some(limit) => state.value(property) <= Some(limit.max),
            None => {
                is_premise
                    || self
                        .limits
                        .iter()
                        .enumerate()
                        .all(|(index, it)| state.value(index) <= it.exact)
            }
        }
    }
}

impl Model for IsrModel {
    type State = MonitoredState;
    type Action = Action;

    fn init_states(&self) -> Vec<MonitoredState> {
        let mut values = [0; Counter::ALL.len()];
        for (value, limit) in values.iter_mut().zip(&self.limits) {
            *value = limit.counter.initial(&self.setting);
        }
        let states = initial_states(&self.setting).into_iter();
        states
            .map(|state| MonitoredState {
                state,
                values,
                observed: 0,
            })
            .collect()
    }

    fn actions(&self, from: &MonitoredState, actions: &mut Vec<Action>) {
        for_each_action(&self.setting, &from.state, |action| actions.push(action));
    }

    fn next_state(&self, from: &MonitoredState, action: Action) -> Option<MonitoredState> {
        let (effect, state) = step(&self.setting, &from.state, action);
        let mut next = MonitoredState {
            state,
            observed: 0,
            ..*from
        };
        for (index, (limit, value)) in self.limits.iter().zip(&mut next.values).enumerate() {
            let (update, observed) =
                limit
                    .counter
                    .update(&self.setting, &from.state, action, &effect, &state);
            if update != Update::Increment || *value <= limit.exact.unwrap_or(limit.max) {
                *value = update.apply(*value);
            }
            next.observed |= u32::from(observed) << index;
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}
