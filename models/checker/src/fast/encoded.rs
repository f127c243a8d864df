//! Storage for states that do not fit into a word. Each is encoded as a list of numbers.

use ahash::AHashMap;
use serde::{Deserialize, Serialize};

use super::word::Word;

/// A shard has run out of memory or of ids.
pub(super) struct Full;

/// Encoded states without compression.
#[derive(Default)]
pub(super) struct EncodedStates {
    numbers: Vec<u64>,
    /// The index in `numbers` at which each state ends (exclusive).
    ends: Vec<u32>,
}

impl EncodedStates {
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn get(&self, state: usize) -> &[u64] {
        let start = state.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.numbers[start as usize..self.ends[state] as usize]
    }

    pub fn push(&mut self, write: impl FnOnce(&mut Vec<u64>)) {
        write(&mut self.numbers);
        self.ends
            .push(u32::try_from(self.numbers.len()).expect("a chunk has less than 2³² numbers"));
    }

    pub fn clear(&mut self) {
        self.numbers.clear();
        self.ends.clear();
    }
}

/// The states of one breadth-first level, compressed to about an eighth.
///
/// Most numbers of a state equal those of the level's first state, and the others take few values.
/// So a state is stored as its length, one bit for each number that differs, and the LEB128 indices
/// of these numbers in a dictionary.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Level {
    states: usize,
    /// The level's first state. The others are stored as differences from it.
    first: Vec<u64>,
    blocks: Vec<Block>,
    /// The index of each entry of `numbers`.
    #[serde(skip)]
    indices: AHashMap<u64, u32>,
    /// The dictionary.
    numbers: Vec<u64>,
    /// A direct-mapped cache of `indices`, as `(number, index)` pairs.
    recent: Vec<(u64, u32)>,
}

/// Consecutive states. Blocks are not reallocated when a level grows.
#[derive(Serialize, Deserialize)]
struct Block {
    /// The index of its first state.
    start: usize,
    bytes: Vec<u8>,
}

/// Bytes in a block.
const BLOCK_BYTES: usize = 1 << 15;

/// The number of entries in `Level::recent`.
const RECENT: usize = 256;

/// An upper bound on the bytes of a state: up to 255 numbers, with indices of up to five bytes.
const STATE_BYTES_MAX: usize = 1 + 32 + 255 * 5;

impl Level {
    /// Returns the approximate heap memory in bytes.
    pub fn memory(&self) -> usize {
        self.blocks.len() * BLOCK_BYTES + self.numbers.capacity() * 8 + self.indices.capacity() * 17
    }

    /// Rebuilds the fields that are not saved.
    pub fn restore(&mut self) {
        self.indices = self.numbers.iter().copied().zip(0..).collect();
        if let Some(Block { bytes, .. }) = self.blocks.last_mut() {
            bytes.reserve_exact(BLOCK_BYTES - bytes.len());
        }
    }

    /// Adds a state. It calls `allow` with the additional bytes before it allocates.
    pub fn push(
        &mut self,
        state: &[u64],
        allow: &mut impl FnMut(usize) -> bool,
    ) -> Result<(), Full> {
        if self
            .blocks
            .last()
            .is_none_or(|block| block.bytes.len() + STATE_BYTES_MAX > BLOCK_BYTES)
        {
            if !allow(BLOCK_BYTES) {
                return Err(Full);
            }
            self.blocks.push(Block {
                start: self.states,
                bytes: Vec::with_capacity(BLOCK_BYTES),
            });
        }
        if self.states == 0 {
            self.first = state.to_vec();
            // The number 0 gets index 0, which makes the empty cache valid.
            self.numbers.push(0);
            self.indices.insert(0, 0);
            self.recent = vec![(0, 0); RECENT];
        }
        self.states += 1;
        let block = self.blocks.len() - 1;
        let bytes = &mut self.blocks[block].bytes;
        bytes.push(u8::try_from(state.len()).expect("a state has at most 255 numbers"));
        let bits = bytes.len();
        bytes.resize(bits + state.len().div_ceil(8), 0);
        for (at, number) in state.iter().enumerate() {
            if self.first.get(at) == Some(number) {
                continue;
            }
            bytes[bits + at / 8] |= 1 << (at % 8);
            let recent = &mut self.recent[(number.mix() >> 32) as usize % RECENT];
            if recent.0 != *number {
                let index = *self.indices.entry(*number).or_insert_with(|| {
                    self.numbers.push(*number);
                    self.numbers.len() as u32 - 1
                });
                *recent = (*number, index);
            }
            let mut index = recent.1;
            while index >= 128 {
                bytes.push(index as u8 | 128);
                index >>= 7;
            }
            bytes.push(index as u8);
        }
        Ok(())
    }

    /// Returns a reader that starts at the state with this index.
    pub fn read_from(&self, state: usize) -> Reader<'_> {
        let block = self
            .blocks
            .partition_point(|block| block.start <= state)
            .saturating_sub(1);
        let mut reader = Reader {
            level: self,
            block,
            at: 0,
        };
        let before = self
            .blocks
            .get(block)
            .map_or(0, |block| state - block.start);
        let mut skipped = Vec::new();
        (0..before).for_each(|_| reader.next(&mut skipped));
        reader
    }
}

/// Decodes the states of a [`Level`] in order.
pub(super) struct Reader<'a> {
    level: &'a Level,
    block: usize,
    /// The byte offset of the next state in the block with index `block`.
    at: usize,
}

impl Reader<'_> {
    /// Replaces `state` with the next one.
    pub fn next(&mut self, state: &mut Vec<u64>) {
        if self.at == self.level.blocks[self.block].bytes.len() {
            (self.block, self.at) = (self.block + 1, 0);
        }
        let bytes = &self.level.blocks[self.block].bytes[self.at..];
        let len = usize::from(bytes[0]);
        let (bits, mut at) = (&bytes[1..], 1 + len.div_ceil(8));
        state.clear();
        for number in 0..len {
            if bits[number / 8] >> (number % 8) & 1 == 0 {
                state.push(self.level.first[number]);
                continue;
            }
            let (mut index, mut shift) = (0, 0);
            loop {
                let byte = bytes[at];
                at += 1;
                index |= usize::from(byte & 127) << shift;
                shift += 7;
                if byte < 128 {
                    break;
                }
            }
            state.push(self.level.numbers[index]);
        }
        self.at += at;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_gives_back_its_states_from_anywhere() {
        let state = |number: u64| -> Vec<u64> {
            (0..number % 40)
                .map(|at| if at % 3 == 0 { number * at } else { at })
                .collect()
        };
        let mut level = Level::default();
        for number in 0..20_000 {
            assert!(level.push(&state(number), &mut |_| true).is_ok());
        }
        assert!(level.blocks.len() > 2);
        let mut read = Vec::new();
        for from in [0, 1, 777, 19_990] {
            let mut reader = level.read_from(from);
            for number in from..20_000 {
                reader.next(&mut read);
                assert_eq!(read, state(number as u64));
            }
        }
    }

    #[test]
    fn a_level_stops_when_memory_is_refused() {
        let mut level = Level::default();
        let pushed =
            (0..100_000u64).take_while(|&number| level.push(&[number], &mut |_| false).is_ok());
        assert_eq!(pushed.count(), 0);
        assert_eq!(level.memory(), 0);
    }
}
