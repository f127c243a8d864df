//! Who leads which partition, as clients and brokers learn it.

use super::NONE;

/// The leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    /// Index of its broker.
    pub broker: u32,
    pub epoch: i32,
}

/// One entry in the history of a partition's leaders.
#[derive(Clone, Copy, Debug)]
struct Change {
    leader: Leader,
    /// Number of the metadata that first has it.
    number: u32,
    /// Index of the partition's previous change.
    previous: u32,
}

/// The metadata of all partitions, in every state it has been in. States are numbered: a broker or
/// client that is behind remembers only a number, and nobody copies a table of leaders.
#[derive(Clone, Debug, Default)]
pub struct VersionedLeaders {
    number: u32,
    current: Vec<Change>,
    previous: Vec<Change>,
}

impl VersionedLeaders {
    /// The metadata with this number, at least 1, in which these brokers lead partitions 0, 1, … under
    /// epoch 0. [`NONE`]: nobody does.
    pub fn new(number: u32, leaders: impl IntoIterator<Item = u32>) -> Self {
        let change = |broker| Change { leader: Leader { broker, epoch: 0 }, number, previous: NONE };
        VersionedLeaders { number, current: leaders.into_iter().map(change).collect(), previous: Vec::new() }
    }

    /// The number of the newest metadata.
    #[inline]
    pub fn newest(&self) -> u32 {
        self.number
    }

    pub fn partitions(&self) -> u32 {
        self.current.len() as u32
    }

    /// Records a new leader, or [`NONE`], and returns the number of the new metadata.
    pub fn change(&mut self, partition: u32, leader: Leader) -> u32 {
        self.change_at(self.number + 1, partition, leader);
        self.number
    }

    /// As [`Self::change`], with a number above or equal to the newest.
    pub fn change_at(&mut self, number: u32, partition: u32, leader: Leader) {
        debug_assert!(number >= self.number, "metadata {number} after {}", self.number);
        self.number = number;
        let current = &mut self.current[partition as usize];
        if current.leader == leader {
            return;
        }
        let previous = self.previous.len() as u32;
        self.previous.push(*current);
        *current = Change { leader, number, previous };
    }

    /// The leader that the metadata with this number names.
    #[inline]
    pub fn leader(&self, number: u32, partition: u32) -> Option<Leader> {
        let mut change = &self.current[partition as usize];
        while change.number > number {
            change = &self.previous[change.previous as usize];
        }
        (change.leader.broker != NONE).then_some(change.leader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_metadata_still_names_old_leaders() {
        let mut leaders = VersionedLeaders::new(1, [5, 6]);
        let to = |broker, epoch| Leader { broker, epoch };
        assert_eq!(leaders.change(0, to(7, 1)), 2);
        assert_eq!(leaders.change(1, to(NONE, 1)), 3);
        assert_eq!(leaders.change(0, to(6, 2)), 4);
        let known = |partition| [1, 2, 3, 4].map(|number| leaders.leader(number, partition));
        assert_eq!(known(0), [Some(to(5, 0)), Some(to(7, 1)), Some(to(7, 1)), Some(to(6, 2))]);
        assert_eq!(known(1), [Some(to(6, 0)), Some(to(6, 0)), None, None]);
        assert_eq!(leaders.newest(), 4);
    }
}
