//! The trait that enables the compact search.

use super::{Fields, Word};
use crate::{Describe, Evaluator, PropertyResults};

/// A model that can pack its state into a machine word.
pub trait Compact: Describe<State: Copy + Default, Action: Copy> {
    /// The packed state: `u64` or `u128`.
    type Word: Word;

    /// Whether a word holds the whole state. If not, it is a fingerprint (a hash), and the search
    /// keeps the states that it has not yet expanded in the form of [`Compact::write`].
    const LOSSLESS: bool = true;

    /// Visits the fields of a state in a fixed order, to pack or unpack them. Different states pack differently, and
    /// none packs to [`Word::EMPTY`].
    fn visit_fields(&self, state: &mut Self::State, fields: &mut Fields<Self::Word>);

    /// Evaluates the properties in `state`, and calls `visit` with each enabled action and its next state. A model can
    /// override this to unpack the state only once.
    #[inline]
    fn expand(
        &self,
        evaluator: &Evaluator<Self>,
        state: &Self::State,
        mut visit: impl FnMut(Self::Action, Self::State),
    ) -> PropertyResults {
        let mut actions = Vec::new();
        self.actions(state, &mut actions);
        for action in actions {
            if let Some(next) = self
                .next_state(state, action)
                .filter(|next| self.within_boundary(next))
            {
                visit(action, next);
            }
        }
        evaluator.evaluate(self, state)
    }

    #[inline]
    fn pack(&self, state: &Self::State) -> Self::Word {
        self.pack_in_place(&mut { *state })
    }

    /// [`Compact::pack`] without a copy. The state does not change.
    #[inline]
    fn pack_in_place(&self, state: &mut Self::State) -> Self::Word {
        Fields::pack(|fields| self.visit_fields(state, fields))
    }

    #[inline]
    fn unpack(&self, word: Self::Word) -> Self::State {
        let mut state = Self::State::default();
        Fields::unpack(word, |fields| self.visit_fields(&mut state, fields));
        state
    }

    /// Encodes a state as up to 255 numbers. Only needed without [`Compact::LOSSLESS`].
    fn write(&self, _state: &mut Self::State, _out: &mut Vec<u64>) {}

    /// Decodes the numbers of [`Compact::write`].
    fn read(&self, _written: &[u64]) -> Self::State {
        unreachable!("the word holds the whole state")
    }
}
