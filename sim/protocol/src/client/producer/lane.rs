//! A producer's queue for one partition.

use crate::client::{NONE, Request, RequestQueue};
use crate::time::SimTime;

/// Where a partition's queue is on its way to a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// The queue is empty.
    Idle,
    /// In line for the next request to its leader.
    InLine,
    /// Its first batch has failed and waits for the end of its backoff.
    Backoff,
    /// Its first batch must wait for one that is in flight.
    Blocked,
    /// No leader is known.
    Leaderless,
}

/// The batches for one partition that are not in flight, and what keeps them in order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lane {
    pub(super) queue: RequestQueue,
    /// When the backoff of the first batch ends.
    pub(super) retry_at: SimTime,
    /// Index of the broker that leads, or [`NONE`], as the metadata of this number says; 0: not
    /// looked up yet.
    pub(super) leader: u32,
    pub(super) leader_epoch: i32,
    pub(super) metadata: u32,
    /// The next queue in line for the same broker.
    pub(super) next: u32,
    /// The number of records that were put into batches.
    pub(super) records: u64,
    /// Batches in flight.
    pub(super) in_flight: u32,
    /// The next sequence number to assign, and the one after the last acknowledged record.
    pub(super) next_sequence: u32,
    pub(super) acked_sequence: u32,
    /// Nobody knows whether the batch before this sequence number was appended. [`NONE`]: all is known.
    pub(super) unresolved: u32,
    pub(super) place: Place,
    /// More than a batch is in the queue, or a full one.
    pub(super) full: bool,
    /// A new producer epoch is due, once nothing is in flight.
    pub(super) new_epoch_due: bool,
    /// The next batch begins a producer epoch.
    pub(super) first_of_epoch: bool,
}

impl Lane {
    pub(super) const NEW: Lane = Lane {
        queue: RequestQueue::EMPTY,
        retry_at: SimTime::ZERO,
        leader: NONE,
        leader_epoch: -1,
        metadata: 0,
        next: NONE,
        records: 0,
        in_flight: 0,
        next_sequence: 0,
        acked_sequence: 0,
        unresolved: NONE,
        place: Place::Idle,
        full: false,
        new_epoch_due: false,
        first_of_epoch: false,
    };

    /// The partition's next batch is about to be sent.
    #[inline]
    pub(super) fn send(&mut self, batch: &mut Request, now: SimTime) {
        if batch.attempts == 0 {
            batch.sequence = self.next_sequence;
            self.next_sequence = self.next_sequence.wrapping_add(batch.records);
            if self.first_of_epoch {
                self.first_of_epoch = false;
                batch.set_first_of_epoch(true);
            }
        }
        batch.sent = now;
        batch.more = NONE;
        self.in_flight += 1;
    }
}

/// Partitions in line for a request to one broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    first: u32,
    last: u32,
    pub(super) len: u32,
    /// Those with a batch that need not wait for `linger.ms`.
    pub(super) full: u32,
}

impl Line {
    pub(super) const EMPTY: Line = Line { first: NONE, last: NONE, len: 0, full: 0 };

    #[inline]
    pub(super) fn front(&self) -> Option<u32> {
        (self.first != NONE).then_some(self.first)
    }

    #[inline]
    pub(super) fn push_back(&mut self, lanes: &mut [Lane], number: u32) {
        let lane = &mut lanes[number as usize];
        lane.next = NONE;
        lane.place = Place::InLine;
        self.len += 1;
        self.full += u32::from(lane.full);
        if self.first == NONE {
            self.first = number;
        } else {
            lanes[self.last as usize].next = number;
        }
        self.last = number;
    }

    #[inline]
    pub(super) fn pop_front(&mut self, lanes: &[Lane]) -> Option<u32> {
        let number = self.front()?;
        let lane = &lanes[number as usize];
        self.first = lane.next;
        self.len -= 1;
        self.full -= u32::from(lane.full);
        Some(number)
    }
}
