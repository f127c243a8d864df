//! The state of idempotent producers. As in Kafka, each replica derives it from the batches in its own log.

use crate::node::ProduceBatch;
use crate::records::Records;
use crate::{Offset, TermId};
use smallvec::SmallVec;

/// A leader recognises this many batches of a producer (`ProducerStateEntry.NUM_BATCHES_TO_RETAIN`).
const REMEMBERED: usize = 5;

/// A batch in a log.
#[derive(Clone, Copy, Debug)]
struct Header {
    /// Its first sequence number, and the one after its last record.
    from: u32,
    to: u32,
    /// The offset after its last record.
    end: Offset,
}

/// The latest batches of one producer in one term: all uncommitted ones, and five before them.
#[derive(Clone, Debug, Default)]
struct Headers {
    latest: SmallVec<[Header; REMEMBERED + 2]>,
    has_older: bool,
}

/// The producers that have written in one term. Their numbers are close together, so a lookup touches only one entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sequences {
    first_producer: u32,
    producers: Vec<Headers>,
}

impl Sequences {
    fn get(&self, producer: u32) -> Option<&Headers> {
        self.producers.get(producer.checked_sub(self.first_producer)? as usize)
    }

    fn entry(&mut self, producer: u32) -> &mut Headers {
        if self.producers.is_empty() {
            self.first_producer = producer;
        } else if producer < self.first_producer {
            self.producers.splice(..0, (producer..self.first_producer).map(|_| Headers::default()));
            self.first_producer = producer;
        }
        let index = (producer - self.first_producer) as usize;
        self.producers.resize_with(self.producers.len().max(index + 1), Headers::default);
        &mut self.producers[index]
    }
}

/// What a leader does with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SequenceCheck {
    Append,
    /// The batch is in the log already, up to this offset.
    Appended {
        end: Offset,
    },
    /// `OUT_OF_ORDER_SEQUENCE_NUMBER`: an earlier batch is missing.
    OutOfOrder,
}

impl Records {
    /// Checks the sequence number of a batch against a log, which is given by its term and its end.
    ///
    /// Any number is accepted if the log has no remembered batch of the producer.
    pub fn check_sequence(&self, (term, end): (TermId, Offset), batch: &ProduceBatch) -> SequenceCheck {
        let Some(sequence) = batch.sequence else { return SequenceCheck::Append };
        let (mut seen, mut is_new_epoch) = (0, batch.is_first_of_epoch);
        for run in self.history.runs(term, end) {
            let of_term = self.sequences.get(run.term.index());
            let Some(own) = of_term.and_then(|all| all.get(batch.producer)) else { continue };
            let held =
                own.latest.iter().rev().filter(|header| run.start < header.end && header.end <= run.end);
            for header in held.take(REMEMBERED - seen) {
                if header.from == sequence {
                    return SequenceCheck::Appended { end: header.end };
                } else if seen == 0 && header.to == sequence {
                    return SequenceCheck::Append;
                }
                // Sequence numbers continue across producer epochs here. A late copy from an older epoch is fenced.
                is_new_epoch &= sequence.wrapping_sub(header.to).cast_signed() >= 0;
                seen += 1;
            }
            if own.has_older || seen == REMEMBERED {
                break;
            }
        }
        if seen == 0 || is_new_epoch { SequenceCheck::Append } else { SequenceCheck::OutOfOrder }
    }

    /// The leader of `term` appends a batch that ends at `end`.
    pub fn add_sequence(
        &mut self,
        (term, end): (TermId, Offset),
        high_watermark: Offset,
        batch: &ProduceBatch,
    ) {
        let Some(from) = batch.sequence else { return };
        self.sequences.resize_with(self.sequences.len().max(term.index() + 1), Sequences::default);
        let Headers { latest, has_older } = self.sequences[term.index()].entry(batch.producer);
        let old = latest.iter().skip(REMEMBERED).take_while(|header| header.end <= high_watermark).count();
        *has_older |= old > 0;
        latest.drain(..old);
        latest.push(Header { from, to: from.wrapping_add(batch.records), end });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Acks;
    use crate::controller::PartitionIndex;
    use crate::time::SimTime;

    /// Batches have two records.
    fn batch(number: u32) -> ProduceBatch {
        ProduceBatch {
            producer: 0,
            number,
            partition: PartitionIndex(0),
            records: 2,
            bytes: 200,
            acks: Acks::All,
            sequence: Some(2 * number),
            is_first_of_epoch: false,
            first_record: 0,
            created: SimTime::ZERO,
            attempts: 0,
            error: None,
        }
    }

    /// Uncommitted batches 0 to 11, which end at offset 24.
    fn twelve_batches() -> (Records, TermId) {
        let mut records = Records::default();
        let term = records.begin(TermId::EMPTY, 0, 0);
        for number in 0..12 {
            let base = Offset::from(2 * number);
            assert_eq!(records.check_sequence((term, base), &batch(number)), SequenceCheck::Append);
            records.add_sequence((term, base + 2), 0, &batch(number));
        }
        (records, term)
    }

    #[test]
    fn a_retry_of_the_last_five_batches_is_appended_once() {
        let (records, term) = twelve_batches();
        let check = |number| records.check_sequence((term, 24), &batch(number));
        assert_eq!([check(11), check(7)], [24, 16].map(|end| SequenceCheck::Appended { end }));
        assert_eq!(
            [check(6), check(12), check(13)],
            [SequenceCheck::OutOfOrder, SequenceCheck::Append, SequenceCheck::OutOfOrder]
        );
    }

    #[test]
    fn each_replica_knows_the_batches_of_its_own_log() {
        let (mut records, term) = twelve_batches();
        let shorter = records.begin(term, 8, 1);
        let check = |number| records.check_sequence((shorter, 8), &batch(number));
        assert_eq!(
            [check(3), check(4), check(5)],
            [SequenceCheck::Appended { end: 8 }, SequenceCheck::Append, SequenceCheck::OutOfOrder]
        );
    }

    #[test]
    fn an_empty_log_or_a_new_epoch_takes_any_number() {
        let (records, term) = twelve_batches();
        assert_eq!(records.check_sequence((term, 0), &batch(40)), SequenceCheck::Append);
        let first = ProduceBatch { is_first_of_epoch: true, ..batch(40) };
        assert_eq!(records.check_sequence((term, 24), &first), SequenceCheck::Append);
    }
}
