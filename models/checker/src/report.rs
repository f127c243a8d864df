//! The result of a search: a [`Verdict`] for each property, and counts that show how much the search has tested.
//!
//! The premise of a property is the condition under which a state really tests it.

use std::sync::atomic::Ordering::Relaxed;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::instrumented::Counters;
use crate::trace::Trace;
use crate::{Describe, PropertyKind, StopReason};

/// The result for one property. A later variant outweighs the earlier ones, so `max` combines several verdicts.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, IntoStaticStr, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Verdict {
    /// The whole space was visited, and the premise is true in no state.
    NotTested,
    /// True in every reachable state within the stated bound.
    Holds,
    /// True in every visited state, but the search ended early.
    Inconclusive,
    /// False in some reachable state.
    Violated,
}

impl Verdict {
    /// Returns its name in JSON and CSV, such as `not-tested`.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The number of transitions with one kind of action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ActionCount {
    /// One of [`Describe::action_kinds`].
    pub kind: String,
    /// The number of transitions, including those to states that were already known.
    pub taken: u64,
}

/// The result for one property. It starts with the fields of [`PropertyInfo`](crate::PropertyInfo).
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PropertyReport {
    /// The name of the property, which is unique in its report.
    pub name: String,
    /// The property as a sentence, without a full stop.
    pub statement: String,
    /// Describes the states that test it; empty if all do.
    pub premise: &'static str,
    /// The meaning of a violation, as the model declares it.
    pub kind: PropertyKind,
    /// The result, which is valid only within [`Report::bound`].
    pub verdict: Verdict,
    /// Distinct states visited in which the premise was true.
    pub premise_states: u64,
    /// Distinct states visited in which the property was false.
    pub violating_states: u64,
    /// A shortest counterexample, if the property is violated.
    pub counterexample: Option<Trace>,
}

impl PropertyReport {
    /// Returns the length of the counterexample in states, including the initial one.
    pub fn counterexample_states(&self) -> Option<usize> {
        self.counterexample.as_ref().map(|trace| trace.steps.len())
    }
}

/// The result of a search. It contains nothing that depends on the clock.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    /// See [`Describe::title`].
    pub model: String,
    /// See [`Describe::bound`].
    pub bound: String,
    /// Distinct states visited.
    pub distinct_states: u64,
    /// Steps taken, including those to states that were already known.
    pub transitions: u64,
    /// States on the longest of the shortest paths, the initial one included. `None` if unknown.
    pub depth: Option<u32>,
    /// The limit that ended the search early; `None` if the search is complete.
    pub stopped: Option<StopReason>,
    /// An upper bound on the probability that two of the n states had the same 64-bit
    /// fingerprint: n² / 2⁶⁵.
    pub collision_chance: f64,
    /// The transitions by kind of action.
    pub actions: Vec<ActionCount>,
    /// The result for each property, in the order in which the model lists them.
    pub properties: Vec<PropertyReport>,
}

impl Report {
    /// Returns a report without depth and counterexamples.
    pub(super) fn new(
        model: &impl Describe,
        counters: &Counters,
        stopped: Option<StopReason>,
    ) -> Report {
        let states = counters.states.load(Relaxed);
        let taken = counters.taken.each_ref().map(|count| count.load(Relaxed));
        let actions = model
            .action_kinds()
            .into_iter()
            .zip(taken)
            .filter(|(kind, _)| model.has_kind(kind))
            .map(|(kind, taken)| ActionCount { kind, taken });

        let mut properties = Vec::new();
        for (index, property) in model.property_info().into_iter().enumerate() {
            let violating_states = counters.violated[index].load(Relaxed);
            let premise_states = if model.was_checked(index) {
                counters.premises[index].load(Relaxed)
            } else {
                0
            };

            let verdict = if violating_states > 0 {
                Verdict::Violated
            } else if stopped.is_some() {
                Verdict::Inconclusive
            } else if premise_states == 0 {
                Verdict::NotTested
            } else {
                Verdict::Holds
            };
            properties.push(PropertyReport {
                name: property.name.to_owned(),
                statement: property.statement.to_owned(),
                premise: property.premise,
                kind: property.kind,
                verdict,
                premise_states,
                violating_states,
                counterexample: None,
            });
        }

        Report {
            model: model.title(),
            bound: model.bound(),
            distinct_states: states,
            transitions: taken.iter().sum(),
            depth: None,
            stopped,
            collision_chance: (states as f64).powi(2) / 2f64.powi(65),
            actions: actions.collect(),
            properties,
        }
    }

    /// Whether the search has visited every reachable state.
    pub fn is_complete(&self) -> bool {
        self.stopped.is_none()
    }

    /// Returns the result for the property with this name; `None` if the model has none.
    pub fn property(&self, name: &str) -> Option<&PropertyReport> {
        self.properties
            .iter()
            .find(|property| property.name == name)
    }

    /// Describes each action that was never taken and each premise that was never true.
    pub fn unexercised(&self) -> Vec<String> {
        let actions = self.actions.iter().filter(|action| action.taken == 0);
        let properties = self.properties.iter().filter(|property| {
            property.premise_states == 0 && property.verdict != Verdict::Violated
        });
        actions
            .map(|action| format!("action \"{}\" never happened", action.kind))
            .chain(properties.map(|property| {
                format!(
                    "property \"{}\": no state in which {}",
                    property.name, property.premise
                )
            }))
            .collect()
    }
}
