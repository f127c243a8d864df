//! The state of an in-flight record: one that a share partition tracks until its delivery is complete.
//!
//! A record starts as Available, and is Acquired while a member holds it. From there it becomes Acknowledged,
//! Archived, or Available for another delivery. Acknowledged and Archived are *terminal*.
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
        /// The record waits for its first or next delivery.
        Available = "AVAILABLE",
        /// A member holds it under a lock.
        Acquired = "ACQUIRED",
        /// A member has accepted the record. This state is terminal.
        Acknowledged = "ACKNOWLEDGED",
        /// The record was rejected, reached the delivery limit, or is gone from the log. This state is terminal.
        Archived = "ARCHIVED",
    }
}

impl RecordState {
    /// Whether a record in this state can never be delivered again.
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

/// A write that a record's new state waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PendingWrite {
    /// The number that identifies the write when it completes.
    pub number: u64,
    /// The member that held the record before the write. If the write fails, the record returns to that member.
    /// If this is [`NO_MEMBER`], the record keeps its new state even after a failed write.
    pub member: MemberId,
}

/// The state of one in-flight record, or of all records in a batch that is not split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    /// The current state. During a pending write, this is already the new one.
    pub state: RecordState,
    /// Deliveries so far, this one included.
    pub delivery_count: u16,
    /// The member that holds the record; [`NO_MEMBER`] unless the state is Acquired.
    pub member: MemberId,
    /// The lock of its holder. It keeps running while a write is in flight, in case the write fails; `None`
    /// then means that it has expired.
    pub lock: Option<Lock>,
    /// The write that the state waits for, if any.
    pub pending: Option<PendingWrite>,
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

    /// Returns a record that `member` holds under `lock`.
    pub(crate) fn acquired(member: MemberId, delivery_count: u16, lock: Lock) -> Record {
        Record {
            state: RecordState::Acquired,
            delivery_count,
            member,
            lock: Some(lock),
            pending: None,
        }
    }

    /// Whether the record can be acquired. A released record cannot until its write completes.
    #[inline]
    pub fn is_available(&self) -> bool {
        self.state == RecordState::Available && self.pending.is_none()
    }

    /// Whether the record is terminal and has no pending write.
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
        self.pending = Some(PendingWrite {
            number: write,
            member: self.member,
        });
        self.leave_acquired(target, deliveries_max);
    }

    /// Whether the record's state is pending until the write with this number completes.
    #[inline]
    pub(super) fn waits_for(&self, write_number: u64) -> bool {
        self.pending
            .is_some_and(|write| write.number == write_number)
    }

    /// Makes the pending state final, after its write has succeeded.
    pub(super) fn commit(&mut self) {
        self.pending = None;
        self.lock = None;
    }

    /// Makes the record Acquired again, after its pending write has failed. If its lock has expired meanwhile, it gets
    /// the state `if_expired` instead, unless that is `None`.
    pub(super) fn roll_back(&mut self, if_expired: Option<RecordState>) {
        let Some(PendingWrite { member, .. }) = self.pending.take() else {
            return;
        };

        if member == NO_MEMBER {
            // No member can get the record back, so its state is final.
            self.lock = None;
        } else if self.lock.is_none()
            && let Some(state) = if_expired
        {
            self.state = state;
        } else {
            self.state = RecordState::Acquired;
            self.member = member;
        }
    }
}

/// Offsets from `first` to `last`, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct OffsetRange {
    /// The lowest offset in the range.
    pub first: Offset,
    /// The highest offset in the range. It must not be below `first`.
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
