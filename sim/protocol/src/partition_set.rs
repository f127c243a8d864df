//! The index of a partition, and a bit set of them for controllers, brokers and producers.
//!
//! Each *word* has 64 partitions. For example, partition 70 is bit 6 of word 1.

use smallvec::SmallVec;

/// The index of a partition in the whole cluster, from 0 in order of creation. Not reused after
/// deletion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
pub struct PartitionIndex(pub u32);

crate::inline_schema!([] PartitionIndex: { "type": "integer", "minimum": 0 });

impl PartitionIndex {
    /// Pairs each item of a list of all partitions with its index.
    pub fn enumerate<I: IntoIterator>(all: I) -> impl Iterator<Item = (Self, I::Item)> {
        (0..).map(Self).zip(all)
    }
}

index_types!(PartitionIndex);

/// A set of partitions that iterates in ascending order.
///
/// The last word is never zero, so that equal sets compare and hash as equal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PartitionSet {
    /// Up to 64 partitions need no allocation.
    words: SmallVec<[u64; 1]>,
}

impl PartitionSet {
    #[inline]
    pub(crate) fn insert(&mut self, partition: PartitionIndex) {
        let (word, bit) = position(partition);
        if word >= self.words.len() {
            self.words.resize(word + 1, 0);
        }
        self.words[word] |= bit;
    }

    pub(crate) fn remove(&mut self, partition: PartitionIndex) {
        let (word, bit) = position(partition);
        if let Some(bits) = self.words.get_mut(word) {
            *bits &= !bit;
        }

        while self.words.last() == Some(&0) {
            self.words.pop();
        }
    }

    /// Inserts or removes a partition.
    pub(crate) fn set(&mut self, partition: PartitionIndex, is_member: bool) {
        if is_member {
            self.insert(partition)
        } else {
            self.remove(partition)
        }
    }

    pub(crate) fn contains(&self, partition: PartitionIndex) -> bool {
        let (word, bit) = position(partition);
        self.words.get(word).is_some_and(|bits| bits & bit != 0)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    /// Returns the first member at or above `from`. The set may change between two calls.
    #[inline]
    pub(crate) fn next(&self, from: u32) -> Option<PartitionIndex> {
        let (mut word, bit) = position(PartitionIndex(from));
        let lower_bits = bit - 1;
        let mut bits = self.words.get(word)? & !lower_bits;
        while bits == 0 {
            word += 1;
            bits = *self.words.get(word)?;
        }

        Some(PartitionIndex(
            word as u32 * u64::BITS + bits.trailing_zeros(),
        ))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = PartitionIndex> {
        std::iter::successors(self.next(0), |last| self.next(last.0 + 1))
    }
}

/// Returns the index of the partition's word, and the mask of its bit in that word.
fn position(PartitionIndex(index): PartitionIndex) -> (usize, u64) {
    let word = (index / u64::BITS) as usize;
    let bit = 1 << (index % u64::BITS);
    (word, bit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_come_in_rising_order() {
        let mut set = PartitionSet::default();
        for member in [200, 63, 0, 64, 128] {
            set.insert(PartitionIndex(member));
        }
        set.remove(PartitionIndex(128));
        set.remove(PartitionIndex(9_999));
        assert_eq!(
            set.iter().map(|partition| partition.0).collect::<Vec<_>>(),
            [0, 63, 64, 200]
        );
        assert_eq!(set.next(65), Some(PartitionIndex(200)));
        assert_eq!(set.next(201), None);
        assert_eq!(set.next(9_999), None);
    }

    #[test]
    fn equal_members_make_equal_sets() {
        let mut set = PartitionSet::default();
        set.insert(PartitionIndex(500));
        set.set(PartitionIndex(3), true);
        set.set(PartitionIndex(500), false);
        let mut other = PartitionSet::default();
        other.insert(PartitionIndex(3));
        assert_eq!(set, other);
        other.remove(PartitionIndex(3));
        assert!(other.is_empty() && !set.is_empty());
        assert_eq!(other, PartitionSet::default());
    }
}
