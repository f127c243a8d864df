//! The unused nodes of the wheel.

/// One bit for each free node. Nodes are handed out in the order of their addresses, so events that are
/// scheduled together share cache lines. A list of free nodes would scatter them.
#[derive(Clone, Debug, Default)]
pub(super) struct FreeNodes {
    words: Vec<u64>,
    /// The word that is being handed out, and what is left of it.
    at: usize,
    nearby: u64,
}

impl FreeNodes {
    #[inline]
    pub(super) fn take_nearby(&mut self) -> Option<u32> {
        let bit = std::num::NonZero::new(self.nearby)?.trailing_zeros();
        self.nearby &= self.nearby - 1;
        Some(self.at as u32 * u64::BITS + bit)
    }

    /// Takes the next free node. There must be one.
    pub(super) fn take(&mut self) -> u32 {
        loop {
            if let Some(node) = self.take_nearby() {
                return node;
            }
            self.at = (self.at + 1) % self.words.len();
            self.nearby = std::mem::take(&mut self.words[self.at]);
        }
    }

    #[inline]
    pub(super) fn release(&mut self, node: u32) {
        self.words[(node / u64::BITS) as usize] |= 1 << (node % u64::BITS);
    }

    /// Adds free nodes and returns the number of all nodes.
    pub(super) fn grow(&mut self) -> usize {
        self.words.resize(self.words.len() + self.words.len() / 4 + 1, u64::MAX);
        let count = self.words.len() * u64::BITS as usize;
        assert!(count < u32::MAX as usize, "too many events are pending");
        count
    }
}
