//! Follows the deliveries of a share partition's records, for three promises of KIP-932.
//!
//! - `within-delivery-limit`: no record goes to members more often than the group's limit allows.
//! - `only-holder-acknowledges`: a member *holds* a record from its delivery until the lock expires, or another member
//!   gets it. No other member can change its state.
//! - `archived-for-a-reason`: a record is given up only if a member has rejected it, or it has reached the limit.
//!
//! The monitor keeps its own list, and does not read the leader's delivery counts or holders. It does not judge
//! records below the leader's start offset, which are finished or deleted.

use std::collections::VecDeque;

use crate::event::reader::{Handback, REJECT};
use isrlab_protocol::Offset;
use isrlab_protocol::share::{MemberId, OffsetRange, RecordState, StateBatch};

/// What has happened to one record.
#[derive(Clone, Copy, Debug, Default)]
struct Delivered {
    count: u16,
    /// It stays after an acknowledgement, because a failed write returns the record to that member.
    holder: Option<MemberId>,
    /// Whether its holder has rejected it.
    is_rejected: bool,
}

/// The deliveries of each record from the leader's start offset on.
#[derive(Clone, Debug, Default)]
pub(super) struct Deliveries {
    /// The offset of the first record.
    start: Offset,
    records: VecDeque<Delivered>,
}

impl Deliveries {
    /// Keeps only the saved deliveries, as a leader does when it loads the partition.
    /// After an offset reset there are none.
    pub(super) fn loaded(start: Offset, saved: &[StateBatch]) -> Self {
        let mut deliveries = Deliveries {
            start,
            records: VecDeque::new(),
        };
        for batch in saved {
            deliveries.add(batch.range, batch.delivery_count, None);
        }
        deliveries
    }

    /// Drops the finished records below the leader's start offset.
    pub(super) fn advance(&mut self, start: Offset) {
        let finished = self.index(start).min(self.records.len());
        self.records.drain(..finished);
        self.start = self.start.max(start);
    }

    /// Adds deliveries to each of these records, and sets their holder. Returns their highest count.
    pub(super) fn add(
        &mut self,
        offsets: OffsetRange,
        deliveries: u16,
        holder: Option<MemberId>,
    ) -> u16 {
        let mut highest = 0;
        for record in self.at(offsets) {
            *record = Delivered {
                count: record.count.saturating_add(deliveries),
                holder,
                is_rejected: false,
            };
            highest = highest.max(record.count);
        }
        highest
    }

    /// Whether the leader has `changed` only records that the acting member holds. Returns `None` if the request and
    /// its effects involve only that member's own records.
    pub(super) fn only_holder_acts(
        &mut self,
        handback: Handback<'_>,
        changed: &[StateBatch],
    ) -> Option<bool> {
        let (member, requested) = match handback {
            Handback::Acknowledged(member, batches) => (member, batches),
            Handback::Disconnected(member) => (member, &[][..]),
            Handback::LockExpired => return None,
        };

        let mut is_foreign = |offsets| self.at(offsets).any(|record| record.holder != Some(member));
        if changed.iter().any(|batch| is_foreign(batch.range)) {
            return Some(false);
        }
        // A leader accepts a request whole or not at all.
        let has_refused =
            changed.is_empty() && requested.iter().any(|batch| is_foreign(batch.range));
        has_refused.then_some(true)
    }

    /// Notes the rejections that the leader has accepted, and the locks that have expired.
    pub(super) fn take_back(&mut self, handback: Handback<'_>, changed: &[StateBatch]) {
        match handback {
            Handback::Acknowledged(_, batches) if !changed.is_empty() => {
                for batch in batches.iter().filter(|batch| batch.types == [REJECT]) {
                    self.at(batch.range)
                        .for_each(|record| record.is_rejected = true);
                }
            }
            Handback::LockExpired => {
                for batch in changed {
                    self.at(batch.range).for_each(|record| record.holder = None);
                }
            }
            Handback::Acknowledged(..) | Handback::Disconnected(_) => {}
        }
    }

    /// Whether each archived record in `changed` was rejected or has reached the `limit`; `None` if there is none.
    pub(super) fn may_archive(&mut self, changed: &[StateBatch], limit: u16) -> Option<bool> {
        let mut holds = None;
        for batch in changed
            .iter()
            .filter(|batch| batch.state == RecordState::Archived)
        {
            for record in self.at(batch.range) {
                let has_reason = record.is_rejected || record.count >= limit;
                holds = Some(has_reason && holds != Some(false));
            }
        }
        holds
    }

    /// Returns the records at these offsets, apart from those below `start`.
    fn at(&mut self, offsets: OffsetRange) -> impl Iterator<Item = &mut Delivered> {
        let indices = self.index(offsets.first)..self.index(offsets.last + 1);
        if self.records.len() < indices.end {
            self.records.resize(indices.end, Delivered::default());
        }
        self.records.range_mut(indices)
    }

    /// Returns the position of an offset in `records`; 0 for one below `start`.
    fn index(&self, offset: Offset) -> usize {
        (offset - self.start).max(0) as usize
    }
}

#[cfg(test)]
mod tests;
