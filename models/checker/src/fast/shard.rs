//! One shard of the visited set: an open-addressing table, and the states in the order found with
//! their parents.
//!
//! The visited set is split by hash into `SHARDS` parts, which threads can fill in parallel. A slot
//! is a position in the table. A level is the set of states at one depth of the search.

use serde::{Deserialize, Serialize};

use super::encoded::{EncodedStates, Full, Level, Reader};
use super::word::Word;

/// Identifies a visited state: the shard number in the low bits, and the index in the shard above.
pub(super) type Id = u32;

pub(super) const SHARD_BITS: u32 = 6;
pub(super) const SHARDS: usize = 1 << SHARD_BITS;

pub(super) const NO_PARENT: Id = Id::MAX;

/// States looked up together, so that the memory accesses of one overlap those of the others.
const LOOKAHEAD: usize = 64;

pub(super) fn shard_of(hash: u64) -> usize {
    (hash >> (u64::BITS - SHARD_BITS)) as usize
}

/// Returns `None` if the index is too large for an id.
pub(super) fn id(shard: usize, index: usize) -> Option<Id> {
    let id = (index as u64) << SHARD_BITS | shard as u64;
    Id::try_from(id).ok().filter(|&id| id != NO_PARENT)
}

/// Returns the shard number and the index.
pub(super) fn split_id(id: Id) -> (usize, usize) {
    ((id as usize) & (SHARDS - 1), (id >> SHARD_BITS) as usize)
}

/// A successor that may be new.
#[derive(Clone, Copy)]
pub(super) struct Candidate<W> {
    pub word: W,
    pub parent: Id,
    /// The index of the encoded state, if its word is a fingerprint.
    pub encoded: u32,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Shard<W> {
    /// The index of this shard, below `SHARDS`.
    number: usize,
    /// A hash table with linear probing. [`Word::EMPTY`] marks a free slot.
    table: Vec<W>,
    /// The number of states in `table`.
    len: usize,
    /// The first `order_max` states in breadth-first order. `parents[i]` is the parent of `order[i]`.
    order: Vec<W>,
    parents: Vec<Id>,
    /// The maximum length of `order` and `parents`.
    order_max: usize,
    /// The index of the first state of the current level.
    pub level_start: usize,
    /// The index of the first state of the next level.
    pub level_end: usize,
    /// The encoded states of the current and the next breadth-first level. Empty unless a word is
    /// only a fingerprint (hash), from which the state cannot be rebuilt.
    level: Level,
    next_level: Level,
}

impl<W: Word> Shard<W> {
    pub fn new(number: usize, order_max: usize) -> Self {
        Self {
            number,
            table: vec![W::EMPTY; 64],
            len: 0,
            order: Vec::new(),
            parents: Vec::new(),
            order_max,
            level_start: 0,
            level_end: 0,
            level: Level::default(),
            next_level: Level::default(),
        }
    }

    /// Prepares a deserialized shard: frees spare capacity and rebuilds the indexes of the levels.
    pub fn restore(&mut self) {
        self.table.shrink_to_fit();
        self.order.shrink_to_fit();
        self.parents.shrink_to_fit();
        self.level.restore();
        self.next_level.restore();
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn state(&self, index: usize) -> W {
        self.order[index]
    }

    /// Returns a state and its parent, if they are stored.
    pub fn with_parent(&self, index: usize) -> Option<(W, Id)> {
        Some((*self.order.get(index)?, self.parents[index]))
    }

    /// Returns the heap memory of the shard, in bytes.
    pub fn memory(&self) -> usize {
        (self.table.len() + self.order.capacity()) * size_of::<W>()
            + self.parents.capacity() * size_of::<Id>()
            + self.level.memory()
            + self.next_level.memory()
    }

    /// Reads the encoded states of the current level, starting at `index`.
    pub fn read_level_from(&self, index: usize) -> Reader<'_> {
        self.level.read_from(index - self.level_start)
    }

    /// Frees the encoded states of the current level, after all are expanded.
    pub fn free_level(&mut self) {
        self.level = Level::default();
    }

    pub fn contains(&self, word: W) -> bool {
        self.find(word).is_ok()
    }

    /// Inserts the new candidates in their order. It calls `allow` with the additional bytes before
    /// it allocates.
    pub fn insert_all(
        &mut self,
        candidates: &[Candidate<W>],
        encoded: &EncodedStates,
        mut allow: impl FnMut(usize) -> bool,
    ) -> Result<(), Full> {
        for batch in candidates.chunks(LOOKAHEAD) {
            if self.len + batch.len() > self.table.len() / 4 * 3 {
                self.grow(&mut allow)?;
            }
            let ordered = (self.len + batch.len()).min(self.order_max);
            if ordered > self.order.capacity() {
                self.reserve(ordered - self.order.len(), &mut allow)?;
            }
            self.prefetch(batch);
            for candidate in batch {
                let Err(slot) = self.find(candidate.word) else {
                    continue;
                };
                // A state is added completely or not at all, so that the search can be resumed.
                id(self.number, self.len).ok_or(Full)?;
                if !encoded.is_empty() {
                    self.next_level
                        .push(encoded.get(candidate.encoded as usize), &mut allow)?;
                }
                self.insert(slot, *candidate);
            }
        }
        Ok(())
    }

    /// Starts the next level, and returns its number of states.
    pub fn next_level(&mut self) -> usize {
        self.level_start = self.level_end;
        self.level_end = self.len;
        self.level = std::mem::take(&mut self.next_level);
        self.level_end - self.level_start
    }

    /// Returns the first slot to probe. A larger hash never has a lower slot, so `grow` reads and
    /// writes the tables sequentially.
    #[inline]
    fn slot(&self, word: W) -> usize {
        ((u128::from(word.mix() << SHARD_BITS) * self.table.len() as u128) >> u64::BITS) as usize
    }

    /// Prefetches the first slot of every candidate. Independent loads overlap, and Rust has no
    /// safe prefetch instruction.
    fn prefetch(&self, batch: &[Candidate<W>]) {
        let occupied = batch
            .iter()
            .filter(|candidate| self.is_occupied(candidate.word));
        std::hint::black_box(occupied.count());
    }

    /// Whether the first slot for a word is in use.
    #[inline]
    pub fn is_occupied(&self, word: W) -> bool {
        self.table[self.slot(word)] != W::EMPTY
    }

    /// Returns the slot that has the word, or as an error the free slot for it.
    #[inline]
    fn find(&self, word: W) -> Result<usize, usize> {
        let mut slot = self.slot(word);
        loop {
            let entry = self.table[slot];
            if entry == word {
                return Ok(slot);
            }
            if entry == W::EMPTY {
                return Err(slot);
            }
            slot += 1;
            if slot == self.table.len() {
                slot = 0;
            }
        }
    }

    fn insert(&mut self, slot: usize, candidate: Candidate<W>) {
        assert!(
            candidate.word != W::EMPTY,
            "a state packs to the word that marks a free slot"
        );
        self.table[slot] = candidate.word;
        if self.len < self.order_max {
            self.order.push(candidate.word);
            self.parents.push(candidate.parent);
        }
        self.len += 1;
    }

    fn grow(&mut self, allow: &mut impl FnMut(usize) -> bool) -> Result<(), Full> {
        let len = self.table.len() + self.table.len() / 4 + 2 * LOOKAHEAD;
        if !allow(len * size_of::<W>()) {
            return Err(Full);
        }
        for word in std::mem::replace(&mut self.table, vec![W::EMPTY; len]) {
            if word != W::EMPTY {
                let (Ok(slot) | Err(slot)) = self.find(word);
                self.table[slot] = word;
            }
        }
        Ok(())
    }

    fn reserve(&mut self, more: usize, allow: &mut impl FnMut(usize) -> bool) -> Result<(), Full> {
        let more = more
            .max(self.order.len() / 8)
            .min(self.order_max - self.order.len());
        // Both copies exist during a reallocation.
        let needed = (self.order.len() + more) * (size_of::<W>() + size_of::<Id>());
        if !allow(needed) {
            return Err(Full);
        }
        self.order.reserve_exact(more);
        self.parents.reserve_exact(more);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidates(words: impl Iterator<Item = u64>) -> Vec<Candidate<u64>> {
        words
            .map(|word| Candidate {
                word,
                parent: word as Id,
                encoded: 0,
            })
            .collect()
    }

    #[test]
    fn keeps_the_first_of_each_state_in_order_through_growth() {
        let mut shard = Shard::new(3, usize::MAX);
        let words = (0..5000u64).chain(0..5000).chain(5000..6000);
        assert!(
            shard
                .insert_all(&candidates(words), &EncodedStates::default(), |_| true)
                .is_ok()
        );
        assert_eq!(shard.order, (0..6000).collect::<Vec<u64>>());
        assert_eq!(shard.with_parent(4321), Some((4321, 4321)));
    }

    #[test]
    fn keeps_only_the_first_states_in_order_if_asked() {
        let mut shard = Shard::new(3, 100);
        for _ in 0..2 {
            assert!(
                shard
                    .insert_all(&candidates(0..5000), &EncodedStates::default(), |_| true)
                    .is_ok()
            );
        }
        assert_eq!(shard.len(), 5000);
        assert_eq!(
            [99, 100].map(|index| shard.with_parent(index)),
            [Some((99, 99)), None]
        );
    }

    #[test]
    fn stops_when_memory_is_refused_and_keeps_what_it_has() {
        let mut shard = Shard::new(0, usize::MAX);
        let refused = shard.insert_all(
            &candidates(0..100_000),
            &EncodedStates::default(),
            |bytes| bytes < 4096,
        );
        assert!(refused.is_err());
        assert!(
            shard.len() > 0 && shard.memory() < 3 * 4096,
            "{}",
            shard.memory()
        );
    }

    #[test]
    fn an_id_has_shard_and_index() {
        let id = super::id(63, 1000).expect("in range");
        assert_eq!(split_id(id), (63, 1000));
        assert_eq!(
            super::id(63, (1 << 26) - 1),
            None,
            "the last number means no parent"
        );
        assert_eq!(super::id(0, 1 << 26), None);
    }
}
