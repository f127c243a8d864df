//! Random choices. They use only integers, so they are the same on every platform.

use isrlab_sim::engine::RandomStream;

/// A stream of random numbers, with the kinds of draw that the generator needs.
pub(crate) struct FuzzRandom(pub RandomStream);

impl FuzzRandom {
    /// Draws from `low..=high`.
    pub(crate) fn between(&mut self, low: usize, high: usize) -> usize {
        low + self.0.below((high - low + 1) as u64) as usize
    }

    /// Returns `true` with a probability of 1 / `count`.
    pub(crate) fn one_in(&mut self, count: u64) -> bool {
        self.0.below(count) == 0
    }

    /// Draws one of `choices`, which must not be empty. Repeat a value to make it more likely.
    pub(crate) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.between(0, choices.len() - 1)].clone()
    }

    /// Draws one of `choices` with a probability of 1 / `count`, and otherwise returns `None`.
    pub(crate) fn maybe<T: Clone>(&mut self, count: u64, choices: &[T]) -> Option<T> {
        self.one_in(count).then(|| self.pick(choices))
    }

    /// Draws up to `count` different elements, in random order.
    pub(crate) fn subset<T: Clone>(&mut self, choices: &[T], count: usize) -> Vec<T> {
        let mut rest = choices.to_vec();
        (0..count.min(rest.len()))
            .map(|_| rest.swap_remove(self.between(0, rest.len() - 1)))
            .collect()
    }

    /// Draws from `low..=high`, so that each power of two is about equally likely. `low` is above 0.
    ///
    /// For example, from 10 to 79 the ranges 10..20, 20..40 and 40..80 each get a third of the draws.
    pub(crate) fn magnitude(&mut self, low: u64, high: u64) -> u64 {
        let low = low.min(high);
        let doublings = self.0.below(u64::from((high / low).ilog2()) + 1);
        let base = low << doublings;
        base + self.0.below(base.min(high - base + 1))
    }
}
