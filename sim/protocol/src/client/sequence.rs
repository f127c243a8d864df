//! What partition leaders know of an idempotent producer.

use super::request::Request;
use crate::{Offset, TermId};

/// A batch in a log.
#[derive(Clone, Copy, Debug)]
struct Appended {
    /// First sequence number of the batch, and the one after its last record.
    from: u32,
    to: u32,
    /// The term under which it was appended, and the offset after its last record.
    term: TermId,
    end: Offset,
}

/// What a leader does with a batch of an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Append,
    /// The batch is already in the log, up to this offset: acknowledge it without appending.
    Appended {
        term: TermId,
        end: Offset,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER: an earlier batch is missing.
    OutOfOrder,
}

/// The last batches that one producer has appended to one partition, on whichever broker.
///
/// In Kafka each replica derives this state from its own log. Here all share it, and a leader asks
/// which of these batches its log contains. Kafka remembers five batches, too.
#[derive(Clone, Copy, Debug)]
pub struct Sequences {
    recent: [Appended; Self::REMEMBERED],
    /// Index of the entry that is overwritten next.
    next: u32,
}

impl Default for Sequences {
    fn default() -> Self {
        let unused = Appended { from: 0, to: 0, term: TermId::EMPTY, end: 0 };
        Sequences { recent: [unused; Self::REMEMBERED], next: 0 }
    }
}

impl Sequences {
    const REMEMBERED: usize = 5;

    /// Judges a batch. `contains` says whether the leader's log has the record before an offset
    /// that was written under a term.
    #[inline]
    pub fn check(&self, batch: &Request, mut contains: impl FnMut(TermId, Offset) -> bool) -> Verdict {
        let held = (1..=Self::REMEMBERED)
            .map(|age| &self.recent[(self.next as usize + Self::REMEMBERED - age) % Self::REMEMBERED])
            .filter(|appended| appended.term != TermId::EMPTY);
        let mut expected = None;
        for appended in held {
            if !contains(appended.term, appended.end) {
                continue;
            }
            if appended.from == batch.sequence {
                return Verdict::Appended { term: appended.term, end: appended.end };
            }
            let newest = *expected.get_or_insert(appended.to);
            if newest == batch.sequence {
                return Verdict::Append;
            }
        }
        match expected {
            // The log has nothing of this producer that is remembered: Kafka accepts any number.
            None => Verdict::Append,
            Some(_) if batch.is_first_of_epoch() => Verdict::Append,
            Some(_) => Verdict::OutOfOrder,
        }
    }

    /// A leader has appended a batch.
    #[inline]
    pub fn appended(&mut self, batch: &Request, term: TermId, end: Offset) {
        let to = batch.sequence.wrapping_add(batch.records);
        self.recent[self.next as usize] = Appended { from: batch.sequence, to, term, end };
        self.next = (self.next + 1) % Self::REMEMBERED as u32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::History;
    use crate::time::SimTime;

    fn batch(sequence: u32, records: u32) -> Request {
        let mut batch = Request::produce(0, records, 100 * records, SimTime::ZERO);
        batch.sequence = sequence;
        batch
    }

    fn term() -> TermId {
        History::default().begin(TermId::EMPTY, 0, 0)
    }

    /// Batches of two records, 0 to 5, of which the last is at offset 12.
    fn six_batches() -> Sequences {
        let mut sequences = Sequences::default();
        for number in 0..6 {
            let batch = batch(2 * number, 2);
            assert_eq!(sequences.check(&batch, |_, _| true), Verdict::Append);
            sequences.appended(&batch, term(), Offset::from(2 * number + 2));
        }
        sequences
    }

    #[test]
    fn a_retry_is_appended_once() {
        let sequences = six_batches();
        let check = |number: u32| sequences.check(&batch(2 * number, 2), |_, _| true);
        assert_eq!(check(5), Verdict::Appended { term: term(), end: 12 });
        assert_eq!(check(1), Verdict::Appended { term: term(), end: 4 });
        assert_eq!(check(6), Verdict::Append);
        assert_eq!(check(7), Verdict::OutOfOrder);
    }

    #[test]
    fn a_leader_without_the_last_batches_wants_them_first() {
        let sequences = six_batches();
        let check = |number: u32| sequences.check(&batch(2 * number, 2), |_, end| end <= 8);
        assert_eq!(check(6), Verdict::OutOfOrder);
        assert_eq!(check(5), Verdict::OutOfOrder);
        assert_eq!(check(4), Verdict::Append);
        assert_eq!(check(3), Verdict::Appended { term: term(), end: 8 });
    }

    #[test]
    fn an_empty_log_or_a_new_epoch_takes_any_number() {
        let sequences = six_batches();
        assert_eq!(sequences.check(&batch(40, 2), |_, _| false), Verdict::Append);
        let mut first = batch(40, 2);
        first.set_first_of_epoch(true);
        assert_eq!(sequences.check(&first, |_, _| true), Verdict::Append);
    }
}
