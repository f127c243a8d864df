//! The answer of a check.

use serde::Serialize;
use strum::IntoStaticStr;

use crate::trace::Trace;
use crate::{Describe, MAX_ACTION_KINDS, MAX_PROPERTIES, Options, PropertyKind, StopReason};

/// Ordered so that the largest of several verdicts summarises them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, IntoStaticStr, strum::EnumString)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Verdict {
    /// The whole space was visited, and the premise is true in no state.
    NotTested,
    /// True in every reachable state within the stated bound.
    Holds,
    /// True in every visited state, but the search ended early.
    Inconclusive,
    Violated,
}

impl Verdict {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// What a search counted: states by property, and actions taken by kind.
pub(super) struct Counts {
    pub states: u64,
    pub depth: Option<u32>,
    pub stopped: Option<StopReason>,
    pub taken: [u64; MAX_ACTION_KINDS],
    pub premises: [u64; MAX_PROPERTIES],
    pub violated: [u64; MAX_PROPERTIES],
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ActionCount {
    pub kind: String,
    pub taken: u64,
}

impl ActionCount {
    /// Names the counts of the kinds that the model has.
    pub fn of<M: Describe>(model: &M, taken: impl IntoIterator<Item = u64>) -> Vec<Self> {
        let kinds = model.action_kinds().into_iter().zip(taken);
        let counts = kinds.map(|(kind, taken)| Self { kind, taken });
        counts.filter(|count| model.has_kind(&count.kind)).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PropertyReport {
    pub name: &'static str,
    pub statement: &'static str,
    pub premise: &'static str,
    pub kind: PropertyKind,
    pub verdict: Verdict,
    /// Distinct states visited in which the premise was true.
    pub premise_states: u64,
    /// Distinct states visited in which the property was false.
    pub violating_states: u64,
    /// A shortest counterexample, unless none was asked for or a limit came first.
    pub counterexample: Option<Trace>,
}

impl PropertyReport {
    pub fn counterexample_states(&self) -> Option<usize> {
        self.counterexample.as_ref().map(|trace| trace.steps.len())
    }
}

/// The answer of a check. It holds nothing that depends on the clock.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    pub model: String,
    pub bound: String,
    pub engine: &'static str,
    /// Whether states that differ by a renaming were taken as one.
    pub symmetry: bool,
    /// Distinct states visited (representatives only, with symmetry).
    pub distinct_states: u64,
    pub transitions: u64,
    /// States on the longest of the shortest paths, the initial one included. `None` if unknown.
    pub depth: Option<u32>,
    pub stopped: Option<StopReason>,
    /// Upper bound of the chance that two states were taken as one because their fingerprints of b bits
    /// are equal (n² / 2ᵇ⁺¹); `None` if states themselves were compared.
    pub collision_chance: Option<f64>,
    pub actions: Vec<ActionCount>,
    #[serde(rename = "claims")]
    pub properties: Vec<PropertyReport>,
}

impl Report {
    /// `refute` finds the counterexample to a violated property.
    pub(super) fn new<M: Describe>(
        model: &M,
        options: &Options,
        counts: &Counts,
        mut refute: impl FnMut(usize) -> Option<Trace>,
    ) -> Report {
        let properties = model.property_info().into_iter().enumerate().map(|(i, property)| PropertyReport {
            name: property.name,
            statement: property.statement,
            premise: property.premise,
            kind: property.kind,
            verdict: match (counts.violated[i], counts.stopped) {
                (1.., _) => Verdict::Violated,
                (0, None) if counts.premises[i] == 0 => Verdict::NotTested,
                (0, None) => Verdict::Holds,
                (0, Some(_)) => Verdict::Inconclusive,
            },
            premise_states: counts.premises[i],
            violating_states: counts.violated[i],
            counterexample: if options.counterexamples && counts.violated[i] > 0 { refute(i) } else { None },
        });
        Report {
            model: model.title(),
            bound: model.bound(),
            engine: options.engine.name(),
            symmetry: options.symmetry,
            distinct_states: counts.states,
            transitions: counts.taken.iter().sum(),
            depth: counts.depth,
            stopped: counts.stopped,
            collision_chance: None,
            actions: ActionCount::of(model, counts.taken),
            properties: properties.collect(),
        }
    }

    pub fn is_complete(&self) -> bool {
        self.stopped.is_none()
    }

    pub fn property(&self, name: &str) -> Option<&PropertyReport> {
        self.properties.iter().find(|property| property.name == name)
    }

    /// What was never exercised, one sentence each: actions never taken and premises never true.
    /// A report with any of these says less than it seems to.
    pub fn unexercised(&self) -> Vec<String> {
        let actions = self.actions.iter().filter(|action| action.taken == 0);
        let properties = self.properties.iter().filter(|property| property.premise_states == 0);
        actions
            .map(|action| format!("action \"{}\" never happened", action.kind))
            .chain(
                properties
                    .map(|property| format!("property \"{}\": no state in which {}", property.name, property.premise)),
            )
            .collect()
    }
}
