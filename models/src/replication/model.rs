//! The model type and its packed state.
//!
//! The [parent module](super) defines *quorum* (ZooKeeper), *presumed leader* and *true leader*.
//! The *history* is the optional set of records that a true leader ever committed.

use std::marker::PhantomData;

use isrlab_checker::{
    Compact, Describe, Evaluator, Fields, Indexed, PropertyResults, Word, indexed_properties,
};
use stateright::{Model, Property};

use super::action::Action;
use super::constants::Constants;
use super::layout::Layout;
use super::properties;
use super::variant::{Rules, Variant};
use super::view::View;
use crate::bit_set::permutations;
use crate::macros::actions_from_steps;
use crate::parameter::ParameterError;

/// A packed state. Only the model that created it can read it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct State<W>(pub(super) W);

/// The replication model of one variant within one bound.
///
/// `W` is the integer type of a packed state: `u64` if it fits, else `u128`.
#[derive(Clone, Debug)]
pub struct Replication<W> {
    pub(super) name: String,
    pub(super) rules: Rules,
    pub(super) constants: Constants,
    pub(super) layout: Layout,
    /// Every order of the replica indexes, for symmetry reduction.
    pub(super) permutations: Vec<Vec<u8>>,
    word: PhantomData<W>,
}

impl<W: Word> Replication<W> {
    /// With `history`, a state also tracks which records a true leader ever committed. `committed-is-forever` needs
    /// that, and it enlarges the state space.
    ///
    /// # Errors
    /// If a constant is out of range, or a state does not fit into `W`.
    pub fn new(
        variant: Variant,
        constants: Constants,
        history: bool,
    ) -> Result<Self, ParameterError> {
        let rules = Rules {
            handles_out_of_range: constants.crashes > 0,
            ..variant.rules()
        };
        Self::with_rules(variant.name(), rules, constants, history)
    }

    /// Like [`Self::new`], for any combination of rules.
    pub fn with_rules(
        name: &str,
        rules: Rules,
        constants: Constants,
        history: bool,
    ) -> Result<Self, ParameterError> {
        constants.validate()?;
        let layout = Layout::new(constants, history);
        // One bit stays free, because a word of all ones marks an empty slot in the search's table.
        if layout.bits >= W::BITS {
            return Err(ParameterError::StateTooLarge {
                bits: layout.bits,
                max: W::BITS - 1,
            });
        }
        Ok(Self {
            name: name.to_owned(),
            rules,
            constants,
            layout,
            permutations: permutations(constants.replicas as usize),
            word: PhantomData,
        })
    }

    pub(super) fn has_history(&self) -> bool {
        self.layout.committed.mask != 0
    }

    /// Calls `visit` with each enabled action and its next state.
    fn for_each_step(&self, state: &State<W>, visit: &mut dyn FnMut(Action, State<W>)) {
        self.steps(*state, &self.view(*state), visit);
    }

    #[inline]
    pub(super) fn view(&self, state: State<W>) -> View<'_> {
        View::new(&self.layout, self.constants, state.0)
    }
}

impl<W: Word> Model for Replication<W> {
    type State = State<W>;
    type Action = Action;

    /// There is no epoch and no leader yet, and all replicas are in the quorum's ISR.
    fn init_states(&self) -> Vec<State<W>> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![State(self.layout.quorum_isr.set(W::default(), everyone))]
    }

    actions_from_steps!();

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
        visit: impl FnMut(Action, State<W>),
    ) -> PropertyResults {
        let view = self.view(*state);
        self.steps(*state, &view, visit);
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
    fn logs_have_no_holes_and_each_record_has_one_offset() {
        for variant in Variant::ALL {
            let model =
                Replication::<u64>::new(variant, Constants::new(2, 2, 2, 2), true).expect("fits");
            let states = reachable(&model);
            assert!(states.len() > 7000);
            for state in states {
                let view = model.view(state);
                for replica in view.replicas() {
                    assert!(replica.high_watermark <= replica.end_offset);
                    for offset in 0..replica.end_offset {
                        let record = model.layout.record_at(replica.log, offset);
                        assert!(
                            record >= 1 && record <= view.next_record,
                            "a log has no holes"
                        );
                        let offsets = view.replicas().iter().map(|other| {
                            (0..other.end_offset)
                                .find(|&at| model.layout.record_at(other.log, at) == record)
                        });
                        assert!(
                            offsets.flatten().all(|other| other == offset),
                            "a record has one offset"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn errors_name_the_constant_and_the_accepted_range() {
        let model = |constants| Replication::<u128>::new(Variant::Kip320, constants, true);
        let text = |constants| model(constants).expect_err("invalid").to_string();
        assert_eq!(
            text(Constants::new(0, 2, 2, 2)),
            "--replicas 0 is out of range; accepted are 1 to 8"
        );
        assert_eq!(
            text(Constants::new(2, 2, 2, 15)),
            "--max-leader-epoch 15 is out of range; accepted are 0 to 14"
        );
        assert!(text(Constants::new(8, 8, 14, 14)).contains("bits"));
        assert!(model(Constants::new(3, 3, 3, 3)).is_ok());
    }

    #[test]
    fn renamed_states_have_one_representative_and_the_same_results() {
        let constants = Constants {
            crashes: 1,
            ..Constants::new(3, 1, 1, 1)
        };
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
