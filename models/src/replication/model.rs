//! The model: a variant, its bound, and the packed states.

use crate::parameter::ParameterError;
use isrlab_checker::{
    Compact, Describe, Evaluator, Fields, Indexed, PropertyResults, Word, indexed_properties,
};
use stateright::{Model, Property};
use std::fmt;
use std::marker::PhantomData;

use super::action::Action;
use super::constants::Constants;
use super::layout::Layout;
use super::properties;
use super::symmetry::orders;
use super::variant::{Rules, Variant};
use super::view::View;

/// A state of the model, packed. Only the model that made it can read it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct State<W>(pub(super) W);

impl<W: fmt::Debug> fmt::Debug for State<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "State({:?})", self.0)
    }
}

/// The replication model of one variant within one bound.
///
/// `W` is the word that a state is packed in: `u64` where it fits, else `u128`.
#[derive(Clone, Debug)]
pub struct Replication<W> {
    pub(super) name: String,
    pub(super) rules: Rules,
    pub(super) constants: Constants,
    pub(super) layout: Layout,
    pub(super) orders: Vec<Vec<u8>>,
    word: PhantomData<W>,
}

impl<W: Word> Replication<W> {
    /// The model of `variant`.
    ///
    /// With `history` a state also holds which records were ever committed by a true leader, which
    /// the fourth claim needs; the state space grows accordingly.
    pub fn new(variant: Variant, constants: Constants, history: bool) -> Result<Self, ParameterError> {
        let rules = Rules { handles_out_of_range: constants.crashes > 0, ..variant.rules() };
        Self::with_rules(variant.name(), rules, constants, history)
    }

    pub fn with_rules(name: &str, rules: Rules, constants: Constants, history: bool) -> Result<Self, ParameterError> {
        constants.validate()?;
        let layout = Layout::new(constants, history);
        if layout.bits() >= W::BITS {
            return Err(ParameterError::StateTooLarge { bits: layout.bits(), max: W::BITS - 1 });
        }
        Ok(Self {
            name: name.to_owned(),
            rules,
            constants,
            layout,
            orders: orders(constants.replicas as usize),
            word: PhantomData,
        })
    }

    pub fn bits(&self) -> u32 {
        self.layout.bits()
    }

    pub(super) fn has_history(&self) -> bool {
        self.layout.committed.mask != 0
    }

    /// Calls `visit` with each enabled action and its next state.
    fn for_each_step(&self, state: &State<W>, visit: &mut dyn FnMut(Action, State<W>)) {
        self.steps(*state, visit);
    }

    #[inline]
    pub(super) fn view(&self, state: State<W>) -> View<'_> {
        View::new(&self.layout, self.constants, state.0)
    }
}

impl<W: Word> Model for Replication<W> {
    type State = State<W>;
    type Action = Action;

    /// No epoch yet, no leader, everyone in the quorum's ISR, nothing anywhere else.
    fn init_states(&self) -> Vec<State<W>> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![State(self.layout.quorum_isr.set(W::default(), everyone))]
    }

    fn actions(&self, state: &State<W>, actions: &mut Vec<Action>) {
        self.for_each_step(state, &mut |action, _| actions.push(action));
    }

    fn next_state(&self, state: &State<W>, action: Action) -> Option<State<W>> {
        let mut found = None;
        self.for_each_step(state, &mut |enabled, next| {
            found = if enabled == action { Some(next) } else { found }
        });
        found
    }

    fn properties(&self) -> Vec<Property<Self>> {
        indexed_properties(self)
    }
}

impl<W: Word> Indexed for Replication<W> {
    fn condition(&self, index: usize, state: &State<W>) -> bool {
        self.evaluate(state).condition(index)
    }
}

impl<W: Word> Compact for Replication<W> {
    type Word = W;

    #[inline]
    fn expand(
        &self,
        _: &Evaluator<Self>,
        state: &State<W>,
        mut visit: impl FnMut(Action, State<W>),
    ) -> PropertyResults {
        let view = self.view(*state);
        self.steps_from(*state, &view, &mut visit);
        properties::evaluate(&view)
    }

    #[inline]
    fn visit_fields(&self, state: &mut State<W>, fields: &mut Fields<W>) {
        fields.word(&mut state.0);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn reachable(model: &Replication<u64>) -> Vec<State<u64>> {
        let mut states = model.init_states();
        let mut seen: HashSet<_> = states.iter().copied().collect();
        let mut next = 0;
        while next < states.len() {
            let state = states[next];
            model.for_each_step(&state, &mut |_, state| {
                if seen.insert(state) {
                    states.push(state);
                }
            });
            next += 1;
        }
        states
    }

    #[test]
    fn what_the_packing_and_the_claims_rely_on_is_true_in_every_state() {
        for variant in Variant::ALL {
            let model = Replication::<u64>::new(variant, Constants::new(2, 2, 2, 2), true).expect("fits");
            let states = reachable(&model);
            assert!(states.len() > 7000);
            for state in states {
                let view = model.view(state);
                for replica in view.replicas() {
                    assert!(replica.high_watermark <= replica.end_offset);
                    for offset in 0..replica.end_offset {
                        let slot = model.layout.slot(replica.log, offset);
                        assert!(slot >= 1 && slot <= view.next_record, "a log has no holes");
                        let places = view.replicas().iter().map(|other| {
                            (0..other.end_offset).find(|&at| model.layout.slot(other.log, at) == slot)
                        });
                        assert!(places.flatten().all(|place| place == offset), "a record has one offset");
                    }
                }
            }
        }
    }

    #[test]
    fn renamed_states_have_one_representative_and_are_judged_alike() {
        let constants = Constants { crashes: 1, ..Constants::new(3, 1, 1, 1) };
        let model = Replication::<u64>::new(Variant::TruncateToHw, constants, true).expect("fits");
        for state in reachable(&model) {
            let canonical = model.canonical(&state);
            assert_eq!(model.canonical(&canonical), canonical);
            for renamed in model.renamings(state) {
                assert_eq!(model.canonical(&renamed), canonical);
                assert_eq!(model.evaluate(&renamed), model.evaluate(&state));
            }
        }
    }
}
