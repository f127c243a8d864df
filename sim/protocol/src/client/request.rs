//! Requests of clients, and the table that holds them.

use crate::ProduceError;
use crate::time::SimTime;

/// In place of a number: no request, partition, broker or connection.
pub const NONE: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    Produce,
    /// Answered with the number of the metadata that the broker has.
    Metadata,
    /// The first request on a new connection (ApiVersions).
    Versions,
}

/// A batch of records for one partition, from its first record until its producer knows what
/// became of it. A produce request is named by its first batch; `more` leads to the others.
///
/// It becomes its own response, because a simulated event should touch as little memory as possible.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// When the first record was handed to the producer.
    pub created: SimTime,
    /// When it was last sent or, while it waits for its next attempt, when the last one failed.
    pub sent: SimTime,
    /// The number of its first record among those of its producer for the partition. Unlike `sequence`, it never changes.
    pub first_record: u64,
    pub partition: u32,
    pub connection: u32,
    pub records: u32,
    /// Bytes of all its records.
    pub bytes: u32,
    /// Number of its first record among those that its producer sent to the partition.
    pub sequence: u32,
    /// The next batch of the same request.
    pub more: u32,
    /// The next in the queue it is in. In an answer, the number of the broker's metadata.
    next: u32,
    /// The request sent before it on the same connection.
    older: u32,
    /// Failed attempts so far.
    pub attempts: u16,
    pub error: Option<ProduceError>,
    flags: u8,
}

impl Request {
    const KIND: u8 = 0b11;
    const FIRST_OF_EPOCH: u8 = 0b100;
    const GIVEN_UP: u8 = 0b1000;

    #[inline]
    pub fn produce(partition: u32, records: u32, bytes: u32, now: SimTime) -> Self {
        Request {
            created: now,
            sent: now,
            first_record: 0,
            partition,
            connection: NONE,
            records,
            bytes,
            sequence: 0,
            more: NONE,
            next: NONE,
            older: NONE,
            attempts: 0,
            error: None,
            flags: RequestKind::Produce as u8,
        }
    }

    /// A request without records.
    pub fn of_kind(kind: RequestKind, now: SimTime) -> Self {
        Request { flags: kind as u8, ..Request::produce(NONE, 0, 0, now) }
    }

    #[inline]
    pub fn kind(&self) -> RequestKind {
        match self.flags & Self::KIND {
            0 => RequestKind::Produce,
            1 => RequestKind::Metadata,
            _ => RequestKind::Versions,
        }
    }

    /// Whether it is a produce request with a single batch.
    #[inline]
    pub fn is_one_batch(&self) -> bool {
        self.more == NONE && self.kind() == RequestKind::Produce
    }

    /// The number of the broker's metadata that an answer carries. An answer to a metadata request
    /// always does, an error since 3.7 (KIP-951); 0: none.
    #[inline]
    pub fn metadata(&self) -> u32 {
        self.next
    }

    pub fn set_metadata(&mut self, number: u32) {
        self.next = number;
    }

    /// Whether the batch begins a new producer epoch, in which Kafka counts from sequence number 0.
    #[inline]
    pub fn is_first_of_epoch(&self) -> bool {
        self.flags & Self::FIRST_OF_EPOCH != 0
    }

    #[inline]
    pub(super) fn set_first_of_epoch(&mut self, first: bool) {
        self.set(Self::FIRST_OF_EPOCH, first);
    }

    /// Whether the producer has already reported the records as failed, while the request was
    /// still in flight.
    #[inline]
    pub fn is_given_up(&self) -> bool {
        self.flags & Self::GIVEN_UP != 0
    }

    pub(super) fn give_up(&mut self) {
        self.set(Self::GIVEN_UP, true);
    }

    fn set(&mut self, flag: u8, on: bool) {
        self.flags = if on { self.flags | flag } else { self.flags & !flag };
    }
}

/// All requests, by number. Numbers are reused.
#[derive(Clone, Debug, Default)]
pub struct RequestTable {
    requests: Vec<Request>,
    free: Vec<u32>,
}

impl RequestTable {
    #[inline(always)]
    pub fn add(&mut self, request: Request) -> u32 {
        match self.free.pop() {
            Some(number) => {
                self.requests[number as usize] = request;
                number
            }
            None => {
                self.requests.push(request);
                (self.requests.len() - 1) as u32
            }
        }
    }

    #[inline]
    pub fn release(&mut self, number: u32) {
        self.free.push(number);
    }

    /// The batches of a request.
    #[inline]
    pub fn batches(&self, first: u32) -> impl Iterator<Item = u32> + Clone {
        std::iter::successors(Some(first), |&batch| Some(self.get(batch).more).filter(|&more| more != NONE))
    }

    /// Releases a request with all its batches.
    #[inline(always)]
    pub fn release_all(&mut self, first: u32) {
        let mut number = first;
        while number != NONE {
            self.free.push(number);
            number = self.get(number).more;
        }
    }

    #[inline]
    pub fn get(&self, number: u32) -> &Request {
        &self.requests[number as usize]
    }

    #[inline]
    pub fn get_mut(&mut self, number: u32) -> &mut Request {
        &mut self.requests[number as usize]
    }

    /// Requests in use.
    pub fn len(&self) -> usize {
        self.requests.len() - self.free.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// A queue of requests, linked through the table. A request is in one queue at most.
#[derive(Clone, Copy, Debug)]
pub struct RequestQueue {
    first: u32,
    last: u32,
}

impl RequestQueue {
    pub const EMPTY: RequestQueue = RequestQueue { first: NONE, last: NONE };

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.first == NONE
    }

    #[inline]
    pub fn front(&self) -> Option<u32> {
        (self.first != NONE).then_some(self.first)
    }

    #[inline]
    pub fn back(&self) -> Option<u32> {
        (self.first != NONE).then_some(self.last)
    }

    #[inline]
    pub fn push_back(&mut self, requests: &mut RequestTable, number: u32) {
        requests.get_mut(number).next = NONE;
        if self.first == NONE {
            self.first = number;
        } else {
            requests.get_mut(self.last).next = number;
        }
        self.last = number;
    }

    pub fn push_front(&mut self, requests: &mut RequestTable, number: u32) {
        requests.get_mut(number).next = self.first;
        if self.first == NONE {
            self.last = number;
        }
        self.first = number;
    }

    /// Inserts a retry behind the retries with lower sequence numbers, which are at the front.
    pub(super) fn insert_retry(&mut self, requests: &mut RequestTable, number: u32) {
        let sequence = requests.get(number).sequence;
        let mut before = NONE;
        let mut next = self.first;
        while next != NONE && requests.get(next).attempts > 0 && requests.get(next).sequence < sequence {
            before = next;
            next = requests.get(next).next;
        }
        if before == NONE {
            self.push_front(requests, number);
        } else if next == NONE {
            self.push_back(requests, number);
        } else {
            requests.get_mut(number).next = next;
            requests.get_mut(before).next = number;
        }
    }

    #[inline]
    pub fn pop_front(&mut self, requests: &RequestTable) -> Option<u32> {
        let number = self.front()?;
        self.first = requests.get(number).next;
        Some(number)
    }

    pub fn iter<'a>(&self, requests: &'a RequestTable) -> impl Iterator<Item = u32> + use<'a> {
        let mut next = self.first;
        std::iter::from_fn(move || {
            let number = (next != NONE).then_some(next)?;
            next = requests.get(number).next;
            Some(number)
        })
    }
}

/// Requests of one connection that were sent and not answered. Answers come in the order of the
/// requests, so the newest and the count are enough.
#[derive(Clone, Copy, Debug)]
pub struct InFlight {
    newest: u32,
    count: u32,
}

impl InFlight {
    pub const NONE: InFlight = InFlight { newest: NONE, count: 0 };

    #[inline]
    pub fn len(&self) -> u32 {
        self.count
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    #[inline]
    pub fn sent(&mut self, request: &mut Request, number: u32) {
        request.older = self.newest;
        self.newest = number;
        self.count += 1;
    }

    /// The oldest is answered.
    #[inline]
    pub fn answered(&mut self, requests: &RequestTable, number: u32) {
        debug_assert_eq!(self.oldest(requests), Some(number), "answers come in the order of the requests");
        self.count -= 1;
    }

    pub fn oldest(&self, requests: &RequestTable) -> Option<u32> {
        self.newest_first(requests).last()
    }

    /// Removes all of them and returns them, the oldest first.
    pub fn take(&mut self, requests: &RequestTable) -> Vec<u32> {
        let mut all: Vec<u32> = self.newest_first(requests).collect();
        all.reverse();
        *self = InFlight::NONE;
        all
    }

    pub fn newest_first<'a>(
        &self,
        requests: &'a RequestTable,
    ) -> impl Iterator<Item = u32> + Clone + use<'a> {
        let mut next = self.newest;
        (0..self.count).map(move |_| {
            let number = next;
            next = requests.get(number).older;
            number
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(count: u32) -> RequestTable {
        let mut table = RequestTable::default();
        for _ in 0..count {
            table.add(Request::produce(0, 1, 100, SimTime::ZERO));
        }
        table
    }

    #[test]
    fn flags_do_not_disturb_each_other() {
        for kind in [RequestKind::Produce, RequestKind::Metadata, RequestKind::Versions] {
            let mut request = Request::of_kind(kind, SimTime::ZERO);
            request.set_first_of_epoch(true);
            request.give_up();
            request.set_first_of_epoch(true);
            assert_eq!(
                (request.kind(), request.is_first_of_epoch(), request.is_given_up()),
                (kind, true, true)
            );
            request.set_first_of_epoch(false);
            assert_eq!(
                (request.kind(), request.is_first_of_epoch(), request.is_given_up()),
                (kind, false, true)
            );
        }
    }

    #[test]
    fn a_queue_keeps_its_order_at_both_ends() {
        let mut table = table(6);
        let mut queue = RequestQueue::EMPTY;
        assert_eq!((queue.is_empty(), queue.pop_front(&table)), (true, None));
        queue.push_front(&mut table, 2);
        for number in [3, 4] {
            queue.push_back(&mut table, number);
        }
        queue.push_front(&mut table, 1);
        assert_eq!((queue.front(), queue.back()), (Some(1), Some(4)));
        assert_eq!(queue.iter(&table).collect::<Vec<_>>(), [1, 2, 3, 4]);
        let order: Vec<u32> = std::iter::from_fn(|| queue.pop_front(&table)).collect();
        assert_eq!((order, queue.back()), (vec![1, 2, 3, 4], None));
        queue.push_back(&mut table, 5);
        assert_eq!((queue.pop_front(&table), queue.pop_front(&table)), (Some(5), None));
    }

    #[test]
    fn retries_line_up_by_sequence_before_new_batches() {
        let mut table = table(5);
        let mut queue = RequestQueue::EMPTY;
        queue.push_back(&mut table, 4);
        for number in [1, 3, 0, 2] {
            let request = table.get_mut(number);
            (request.sequence, request.attempts) = (10 * number, 1);
            queue.insert_retry(&mut table, number);
        }
        assert_eq!(queue.iter(&table).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn the_oldest_in_flight_is_answered_first() {
        let mut table = table(4);
        let mut in_flight = InFlight::NONE;
        for number in [3, 0, 2] {
            in_flight.sent(table.get_mut(number), number);
        }
        assert_eq!((in_flight.len(), in_flight.oldest(&table)), (3, Some(3)));
        in_flight.answered(&table, 3);
        in_flight.sent(table.get_mut(1), 1);
        assert_eq!(in_flight.oldest(&table), Some(0));
        assert!(!in_flight.is_empty() && !table.is_empty());
        assert_eq!(in_flight.take(&table), [0, 2, 1]);
        (0..4).for_each(|number| table.release(number));
        assert!(in_flight.is_empty() && table.is_empty());
        assert_eq!((in_flight.len(), in_flight.oldest(&table)), (0, None));
    }
}
