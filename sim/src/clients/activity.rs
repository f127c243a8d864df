//! The partitions of a mirror's task or a share group in which something has happened.
//!
//! A partition is *active* from a step of its reader or a change of its leader's log, until a check of the lags has
//! read the result. Checks skip all other partitions, so a large topic with few records costs little.

use crate::view::LogVersions;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;

/// The partitions that a check of the lags visits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Visit {
    Active,
    /// An observer gets a sample of each partition.
    All,
}

/// The active partitions of a reader. Each is named by its index among the reader's partitions.
#[derive(Clone, Debug)]
pub(super) struct Activity {
    /// Each partition, with the version of its log at the last update.
    seen: Vec<(PartitionIndex, u32)>,
    is_active: Vec<bool>,
    active: Vec<usize>,
    /// The latest result of [`Self::first_needed`] for each partition.
    first_needed: Vec<Offset>,
}

impl Activity {
    /// At first, all `partitions` are active.
    pub(super) fn new(partitions: impl Iterator<Item = PartitionIndex>) -> Self {
        let seen: Vec<_> = partitions.map(|partition| (partition, 0)).collect();
        Activity {
            is_active: vec![true; seen.len()],
            active: (0..seen.len()).collect(),
            first_needed: vec![0; seen.len()],
            seen,
        }
    }

    #[inline]
    pub(super) fn activate(&mut self, index: usize) {
        if !std::mem::replace(&mut self.is_active[index], true) {
            self.active.push(index);
        }
    }

    /// Activates the partitions that a check must visit. `on_new_version` gets each one whose log has changed.
    pub(super) fn update(
        &mut self,
        visit: Visit,
        versions: &LogVersions,
        mut on_new_version: impl FnMut(usize),
    ) {
        for index in 0..self.seen.len() {
            let (partition, seen) = self.seen[index];
            let version = versions.of(partition);
            if version != seen {
                self.seen[index] = (partition, version);
                on_new_version(index);
            }
            if version != seen || visit == Visit::All {
                self.activate(index);
            }
        }
        self.active.sort_unstable();
    }

    /// Returns the active partitions. After [`Self::update`], they are in ascending order.
    pub(super) fn active(&self) -> &[usize] {
        &self.active
    }

    /// Returns each partition's index among all topics, and the first offset that the reader may still read there.
    /// `compute` gives that offset for an active partition.
    pub(super) fn first_needed(
        &mut self,
        compute: impl Fn(usize) -> Offset,
    ) -> impl Iterator<Item = (usize, Offset)> {
        for &index in &self.active {
            self.first_needed[index] = compute(index);
        }
        let partitions = self.seen.iter().map(|(partition, _)| partition.index());
        partitions.zip(self.first_needed.iter().copied())
    }

    /// Ends a check. Only the partitions for which `stays_active` is true remain active.
    pub(super) fn retain(&mut self, stays_active: impl Fn(usize) -> bool) {
        // The sample of a reader's only partition is also its total, which every check needs.
        let is_only = self.seen.len() == 1;
        self.active.retain(|&index| {
            self.is_active[index] = is_only || stays_active(index);
            self.is_active[index]
        });
    }
}
