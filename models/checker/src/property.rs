//! Properties with a premise, as pairs of stateright properties.
//!
//! A premise is the condition under which a state really tests a property. If the premise is true
//! in no state, the property holds only vacuously and is reported as not tested.
//!
//! For example, "a full queue rejects writes" has the premise "the queue is full". stateright gets the first as an
//! `always` property, which every state must satisfy, and the second as a `sometimes` property, which some state must.

use serde::Serialize;
use stateright::Model;

/// The meaning of a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PropertyKind {
    /// The property should hold, and a violation fails the check.
    Guarantee,
    /// A violation is a loss that the settings allow. In a test it is a guarantee.
    AllowedLoss,
    /// The property tests a hypothesis, such as a tighter bound. A violation is only reported.
    Probe,
}

/// The description of an `always` property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PropertyInfo {
    /// The name of the `always` property, in kebab case.
    pub name: &'static str,
    /// The property as a sentence, in lower case and without a full stop.
    pub statement: &'static str,
    /// The name of the premise: a `sometimes` property that is true in the states that test this
    /// property. Empty if every state tests it.
    pub premise: &'static str,
    /// Decides whether a violation fails the check.
    pub kind: PropertyKind,
}

impl PropertyInfo {
    /// Describes a property whose violation fails the check.
    pub const fn guarantee(
        name: &'static str,
        statement: &'static str,
        premise: &'static str,
    ) -> Self {
        Self {
            name,
            statement,
            premise,
            kind: PropertyKind::Guarantee,
        }
    }

    /// Describes a property whose violation is only reported.
    pub const fn probe(name: &'static str, statement: &'static str, premise: &'static str) -> Self {
        Self {
            kind: PropertyKind::Probe,
            ..Self::guarantee(name, statement, premise)
        }
    }

    /// Replaces the premise.
    pub const fn given(self, premise: &'static str) -> Self {
        Self { premise, ..self }
    }
}

/// A predicate on states, as stateright takes it.
pub(crate) type StatePredicate<M> = fn(&M, &<M as Model>::State) -> bool;

/// Turns `fn(model, index, state)` into one [`StatePredicate`] for each index. stateright only takes function pointers.
///
/// A function pointer cannot capture its index, so the macro writes one closure for each literal. There are two indices
/// for each property, because its premise needs a condition too.
macro_rules! conditions {
    ($function:expr) => {
        conditions!($function;
            0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
            32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
        )
    };
    ($function:expr; $($index:literal)*) => {{
        // The build fails if the list above has the wrong length or order.
        const INDEXES: [usize; 2 * $crate::MAX_PROPERTIES] = [$($index),*];
        const _: () = assert!($(INDEXES[$index] == $index)&&*);
        &[$(|model, state| $function(model, $index, state)),*]
    }};
}
pub(crate) use conditions;

/// The result for one property in one state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateEvaluation {
    /// The property's premise is true.
    pub is_tested: bool,
    /// The property is false.
    pub is_violated: bool,
}

/// The properties in one state. Bit *i* stands for entry *i* of [`property_info`](crate::Describe::property_info).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PropertyResults {
    /// A bit is set if the premise of that property is true.
    pub premises: u32,
    /// A bit is set if that property is false.
    pub violated: u32,
}

impl PropertyResults {
    /// Packs the evaluation of each property.
    pub fn of(properties: impl IntoIterator<Item = StateEvaluation>) -> Self {
        let mut results = Self::default();
        for (bit, evaluation) in properties.into_iter().enumerate() {
            results.premises |= u32::from(evaluation.is_tested) << bit;
            results.violated |= u32::from(evaluation.is_violated) << bit;
        }
        results
    }

    /// Whether the premise of the property at `index` is true.
    #[inline]
    pub(crate) fn premise_holds(self, index: usize) -> bool {
        (self.premises >> index) & 1 == 1
    }

    /// Whether the property at `index` is false. `index` must be below [`MAX_PROPERTIES`](crate::MAX_PROPERTIES).
    #[inline]
    pub fn is_violated(self, index: usize) -> bool {
        (self.violated >> index) & 1 == 1
    }
}
