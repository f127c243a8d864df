//! The state of an in-flight record.
//!
//! A *write* sends a record's new state to the share coordinator. It is *pending* until it has
//! succeeded or failed.

use crate::{Offset, TimeMs};

/// A member of a share group. Kafka uses UUIDs.
pub type MemberId = u32;

/// The member of a record that is not acquired.
pub const NO_MEMBER: MemberId = 0;

named_enum! {
    /// The state of an in-flight record (KIP-932), with Kafka's name.
    pub enum RecordState: "record state" {
        /// It waits for its first or next delivery.
        Available = "AVAILABLE",
        /// A member holds it under a lock.
        Acquired = "ACQUIRED",
        /// It was accepted. Terminal.
        Acknowledged = "ACKNOWLEDGED",
        /// It was rejected, reached the delivery limit, or is gone from the log. Terminal.
        Archived = "ARCHIVED",
    }
}

impl RecordState {
    /// Whether it can never be delivered again.
    #[inline]
    pub fn is_terminal(self) -> bool {
        matches!(self, RecordState::Acknowledged | RecordState::Archived)
    }

    /// Returns the id under which Kafka persists the state.
    pub fn id(self) -> i8 {
        match self {
            RecordState::Available => 0,
            RecordState::Acquired => 1,
            RecordState::Acknowledged => 2,
            RecordState::Archived => 4,
        }
    }

    /// Returns the state with this id, if any.
    pub fn of_id(id: i8) -> Option<RecordState> {
        Self::ALL.into_iter().find(|state| state.id() == id)
    }
}

/// An acquisition lock. Locks that end at the same time expire in the order of their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Lock {
    /// The time of the acquisition plus `group.share.record.lock.duration.ms`.
    pub deadline: TimeMs,
    /// The lock's sequence number within its partition.
    pub number: u64,
}

impl Lock {
    /// Counts a new lock of a partition, and returns its number.
    pub(super) fn next_number(count: &mut u64) -> u64 {
        *count += 1;
        *count
    }
}

/// The state of one in-flight record, or of all records in a batch that is not split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    /// During a pending write, the new state.
    pub state: RecordState,
    /// Deliveries so far, this one included.
    pub delivery_count: u16,
    /// [`NO_MEMBER`] unless the state is Acquired.
    pub member: MemberId,
    /// The lock of its holder. It keeps running while a write is in flight, in case the write fails; `None`
    /// then means that it has expired.
    pub lock: Option<Lock>,
    /// The number of the pending write, and the member that gets the record back if it fails.
    /// With [`NO_MEMBER`], the state is final.
    pub pending: Option<(u64, MemberId)>,
}

impl Record {
    /// Returns a record that no member holds.
    pub fn unowned(state: RecordState, delivery_count: u16) -> Record {
        Record {
            state,
            delivery_count,
            member: NO_MEMBER,
            lock: None,
            pending: None,
        }
    }

    pub(crate) fn acquired(member: MemberId, delivery_count: u16, lock: Lock) -> Record {
        Record {
            state: RecordState::Acquired,
            delivery_count,
            member,
            lock: Some(lock),
            pending: None,
        }
    }

    /// Whether it can be acquired. A released record cannot until its write completes.
    #[inline]
    pub fn is_available(&self) -> bool {
        self.state == RecordState::Available && self.pending.is_none()
    }

    /// Whether it is terminal and has no pending write.
    #[inline]
    pub fn is_settled(&self) -> bool {
        self.state.is_terminal() && self.pending.is_none()
    }

    /// Moves an acquired record to `target`. At the delivery limit it is archived instead of
    /// released.
    pub(super) fn leave_acquired(&mut self, target: RecordState, deliveries_max: u16) {
        let is_at_limit = target == RecordState::Available && self.delivery_count >= deliveries_max;
        self.state = if is_at_limit {
            RecordState::Archived
        } else {
            target
        };
        self.member = NO_MEMBER;
    }

    /// As [`Record::leave_acquired`], but pending until the write `write` completes.
    pub(super) fn leave_acquired_pending(
        &mut self,
        target: RecordState,
        deliveries_max: u16,
        write: u64,
    ) {
        self.pending = Some((write, self.member));
        self.leave_acquired(target, deliveries_max);
    }

    /// Completes the pending write. If it failed, the record is Acquired again. If its lock has
    /// also expired, it gets the state `released` instead, unless that is `None`.
    pub(super) fn end_write(&mut self, written: bool, released: Option<RecordState>) {
        let Some((_, member)) = self.pending.take() else {
            return;
        };
        match released {
            _ if written || member == NO_MEMBER => self.lock = None,
            Some(released) if self.lock.is_none() => self.state = released,
            _ => (self.state, self.member) = (RecordState::Acquired, member),
        }
    }
}

/// Offsets from `first` to `last`, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct OffsetRange {
    /// The lowest offset in the range.
    pub first: Offset,
    /// Not below `first`.
    pub last: Offset,
}

impl OffsetRange {
    /// Returns `first..=last`, without a check of their order.
    pub fn new(first: Offset, last: Offset) -> OffsetRange {
        OffsetRange { first, last }
    }

    /// Returns the number of offsets.
    #[allow(clippy::len_without_is_empty, reason = "a range is never empty")]
    pub fn len(&self) -> Offset {
        self.last - self.first + 1
    }

    #[inline]
    pub(crate) fn contains(&self, offset: Offset) -> bool {
        (self.first..=self.last).contains(&offset)
    }
}
