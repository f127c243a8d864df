//! Optional additions to [`Model`]: descriptions for reports.
//!
//! stateright's trait says how a model behaves. [`Describe`] adds words for its states, actions and properties, from
//! which a search builds its report and its counterexamples.
//!
//! The premise of a property is the condition under which a state really tests it. See
//! [`PropertyInfo::premise`].

use std::fmt::Debug;
use std::hash::Hash;

use itertools::Itertools;
use stateright::{Model, Property};

use crate::property::{PropertyInfo, PropertyResults, StatePredicate, conditions};
use crate::trace::{PathStep, Variable};

/// A [`Model`] whose states and actions stateright's search accepts.
pub trait Searchable:
    Model<
        State: Clone + Eq + Hash + Debug + Send + Sync,
        Action: Clone + PartialEq + Debug + Send + Sync,
    > + Send
    + Sync
    + 'static
{
}

impl<M> Searchable for M where
    M: Model<
            State: Clone + Eq + Hash + Debug + Send + Sync,
            Action: Clone + PartialEq + Debug + Send + Sync,
        > + Send
        + Sync
        + 'static
{
}

/// Describes a model in reports. The defaults use [`Debug`].
pub trait Describe: Searchable + Clone {
    /// A search without a limit on states or time stops after this many states, if a guarantee is violated by then,
    /// apart from the [tolerated](crate::Limits::tolerated) ones. It is for models that are often too large to complete.
    const MAX_STATES_IF_VIOLATED: u64 = u64::MAX;

    /// Returns the model and its constants in one line. It is the key of expected results.
    fn title(&self) -> String;

    /// Returns the bound within which the results are valid.
    fn bound(&self) -> String {
        "all reachable states".to_owned()
    }

    /// Returns the properties to report.
    fn property_info(&self) -> Vec<PropertyInfo>;

    /// Evaluates all properties in one state. A search calls this instead of the conditions of [`Model::properties`].
    fn evaluate(&self, state: &Self::State) -> PropertyResults;

    /// Returns the checks that run within an action, as bits with a meaning of the model's choice.
    fn checks_in(&self, _action: &Self::Action) -> u64 {
        0
    }

    /// Whether the property at that index was checked. If not, it is "not tested". `checks` is the union of
    /// [`Describe::checks_in`] over all actions that the search has taken.
    ///
    /// Override both if a property is checked within actions, so that no state shows its premise.
    fn was_checked(&self, _property: usize, _checks: u64) -> bool {
        true
    }

    /// Returns this model without its *history*: the variables that only properties read. A search then also
    /// [reports on that model](crate::Report::without_history), which saves a second search.
    ///
    /// That model must accept the states and actions of this one, and have a prefix of its properties.
    fn without_history(&self) -> Option<Self> {
        None
    }

    /// Returns the state of [`Describe::without_history`] that corresponds to `state`.
    fn forget_history(&self, state: &Self::State) -> Self::State {
        state.clone()
    }

    /// Returns the names of the kinds of action, up to 32.
    fn action_kinds(&self) -> Vec<String>;

    /// Returns the index of an action's kind in [`Describe::action_kinds`].
    fn action_kind(&self, action: &Self::Action) -> usize;

    /// Whether this variant of the model has actions of that kind. Reports list such a kind if the
    /// search never took it.
    fn has_kind(&self, _kind: &str) -> bool {
        true
    }

    /// Describes an initial state. It is the first sentence of a counterexample.
    fn start(&self, _state: &Self::State) -> String {
        "the initial state".to_owned()
    }

    /// Describes an action that is taken in the state `from`.
    fn action_label(&self, from: &Self::State, action: &Self::Action) -> String;

    /// Returns the columns of a sequence diagram.
    fn participants(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns sender and receiver of the action's message, as indices into [`Describe::participants`].
    fn message(&self, _action: &Self::Action) -> Option<(usize, usize)> {
        None
    }

    /// Returns the state as named values, with the same names in the same order for every state.
    fn variables(&self, state: &Self::State) -> Vec<Variable> {
        vec![Variable::new("state", format!("{state:?}"))]
    }

    /// Explains a path whose last state violates the property at that index, in sentences.
    fn conclusion(
        &self,
        _property: usize,
        _path: &[PathStep<Self::State, Self::Action>],
    ) -> Vec<String> {
        Vec::new()
    }
}

/// Returns the names of an enum's variants, for [`Describe::action_kinds`].
pub fn variant_names<A: strum::VariantNames>() -> Vec<String> {
    A::VARIANTS.iter().map(|&name| name.to_owned()).collect()
}

/// Implements [`Model::properties`]: an `always` property for each described one, and a `sometimes` property for each
/// distinct premise.
///
/// # Panics
/// If the model describes more than [`MAX_PROPERTIES`](crate::MAX_PROPERTIES) properties.
pub fn indexed_properties<M: Describe>(model: &M) -> Vec<Property<M>> {
    // Property n has two conditions: its premise at index 2n, and the property itself at 2n + 1.
    #[inline(never)]
    fn condition<M: Describe>(model: &M, index: usize, state: &M::State) -> bool {
        let results = model.evaluate(state);
        let property = index / 2;
        if index.is_multiple_of(2) {
            results.premise_holds(property)
        } else {
            !results.is_violated(property)
        }
    }
    let conditions: &[StatePredicate<M>] = conditions!(condition);

    let mut properties = Vec::new();
    for (index, info) in model.property_info().into_iter().enumerate() {
        properties.push(Property::always(info.name, conditions[2 * index + 1]));
        properties.push(Property::sometimes(info.premise, conditions[2 * index]));
    }

    // Several properties can have the same premise.
    properties
        .into_iter()
        .unique_by(|property| property.name)
        .collect()
}
