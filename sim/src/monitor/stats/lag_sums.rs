//! Adds up one formula's samples of all partitions of a reader. A partition without a new sample keeps its last one.

use crate::event::LagSum;

/// The number of partitions that share a subtotal. A change adds up its block again, and a total adds up all blocks.
const BLOCK_PARTITIONS: usize = 32;

#[derive(Clone, Debug)]
pub(crate) struct LagSums {
    partitions: Vec<LagSum>,
    /// The subtotal of each block; `None` if one of its partitions has changed since.
    blocks: Vec<Option<LagSum>>,
}

fn sum_of(parts: &[LagSum]) -> LagSum {
    parts.iter().fold(LagSum::default(), LagSum::plus)
}

impl LagSums {
    pub(super) fn new(partitions: usize) -> Self {
        LagSums {
            partitions: vec![LagSum::default(); partitions],
            blocks: vec![None; partitions.div_ceil(BLOCK_PARTITIONS)],
        }
    }

    pub(crate) fn partitions(&self) -> usize {
        self.partitions.len()
    }

    /// Replaces the values of the partition with this index among the reader's partitions.
    #[inline]
    pub(crate) fn set(&mut self, index: usize, values: LagSum) {
        self.partitions[index] = values;
        self.blocks[index / BLOCK_PARTITIONS] = None;
    }

    pub(crate) fn total(&mut self) -> LagSum {
        let blocks = self
            .blocks
            .iter_mut()
            .zip(self.partitions.chunks(BLOCK_PARTITIONS));
        blocks.fold(LagSum::default(), |total, (subtotal, parts)| {
            total.plus(subtotal.get_or_insert_with(|| sum_of(parts)))
        })
    }
}
