//! The result of a search: a [`Verdict`] for each property, and counts that show how much the search has tested.
//!
//! The premise of a property is the condition under which a state really tests it.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::trace::Trace;
use crate::{Describe, MAX_ACTION_KINDS, MAX_PROPERTIES, PropertyKind, StopReason};

/// The numbers that a search has counted.
#[derive(Default)]
pub(crate) struct SearchCounts {
    /// The distinct states that it has visited.
    pub states: u64,
    /// The states on the longest path to any of them.
    pub depth: u32,
    /// Transitions by action kind.
    pub taken: [u64; MAX_ACTION_KINDS],
    /// States in which the premise is true, by property.
    pub premises: [u64; MAX_PROPERTIES],
    /// Violating states, by property.
    pub violated: [u64; MAX_PROPERTIES],
    /// The union of [`Describe::checks_in`] over all transitions.
    pub checks: u64,
}

impl SearchCounts {
    /// Takes the larger of each pair of counts. Both searches visit a part of the same states, so this overstates nothing.
    pub(crate) fn raise_to(&mut self, other: &SearchCounts) {
        self.combine(other, u64::max);
        self.depth = self.depth.max(other.depth);
        self.checks |= other.checks;
    }

    /// Applies `operation` to each count of states or transitions and its counterpart in `other`.
    pub(crate) fn combine(&mut self, other: &SearchCounts, operation: fn(u64, u64) -> u64) {
        let apply = |counts: &mut [u64], others: &[u64]| {
            for (count, &other) in counts.iter_mut().zip(others) {
                *count = operation(*count, other);
            }
        };
        self.states = operation(self.states, other.states);
        apply(&mut self.taken, &other.taken);
        apply(&mut self.premises, &other.premises);
        apply(&mut self.violated, &other.violated);
    }
}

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
    /// Distinct states visited in which the premise was true. See [`Self::is_checked_in_actions`] for an exception.
    pub premise_states: u64,
    /// Whether the model checks it within actions. No state then shows its premise, and `premise_states` only counts
    /// the states in which a violation would show.
    #[serde(skip)]
    pub is_checked_in_actions: bool,
    /// Distinct states visited in which the property was false.
    pub violating_states: u64,
    /// A shortest counterexample, if the property is violated. It can be longer if time, memory or an interrupt has
    /// stopped a search on several threads.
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
    /// States on the longest of the shortest paths, the initial one included, as TLC counts them. If the search has
    /// stopped, the model can be deeper. `None` if it was [not measured](crate::Limits::measures_depth).
    pub depth: Option<u32>,
    /// The limit that ended the search early; `None` if the search is complete.
    pub stopped: Option<StopReason>,
    /// An upper bound on the probability that two of the n states had the same 64-bit
    /// fingerprint, by stateright's hash function or by ours: n² / 2⁶⁴.
    pub collision_chance: f64,
    /// The transitions by kind of action.
    pub actions: Vec<ActionCount>,
    /// The result for each property, in the order in which the model lists them.
    pub properties: Vec<PropertyReport>,
    /// The report on [`Describe::without_history`], if the model has a history.
    #[serde(skip)]
    pub without_history: Option<Box<Report>>,
}

impl Report {
    /// Returns a report without depth and counterexamples.
    pub(super) fn new(
        model: &impl Describe,
        counts: &SearchCounts,
        stopped: Option<StopReason>,
    ) -> Report {
        let SearchCounts { states, taken, .. } = *counts;
        let actions = model
            .action_kinds()
            .into_iter()
            .zip(taken)
            .filter(|(kind, _)| model.has_kind(kind))
            .map(|(kind, taken)| ActionCount { kind, taken });

        let mut properties = Vec::new();
        for (index, property) in model.property_info().into_iter().enumerate() {
            let violating_states = counts.violated[index];
            let premise_states = if model.was_checked(index, counts.checks) {
                counts.premises[index]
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
                // Only such a property needs an action to count as checked.
                is_checked_in_actions: !model.was_checked(index, 0),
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
            collision_chance: (states as f64).powi(2) / 2f64.powi(64),
            actions: actions.collect(),
            properties,
            without_history: None,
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

    /// Whether the search never took one of its [`Self::actions`], unless it stopped because it had its answer.
    pub fn has_missed(&self, action: &ActionCount) -> bool {
        action.taken == 0 && self.stopped != Some(StopReason::Found)
    }

    /// Describes each action that was never taken and the premise of each property that was not tested.
    pub fn unexercised(&self) -> Vec<String> {
        let actions = self.actions.iter().filter(|action| self.has_missed(action));
        // A count of 0 proves nothing: a search may have stopped early, or decided the property without counting states.
        let properties = self
            .properties
            .iter()
            .filter(|property| property.verdict == Verdict::NotTested);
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
