//! The books of acknowledged records: which of them were lost, and which were written twice.

use crate::protocol::client::Request;
use crate::protocol::profile::Defect;
use crate::protocol::{Acks, History, Offset, TermId};
use std::collections::BTreeMap;

/// Why an acknowledged record is missing in the log of a new leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossCause {
    /// Its producer waited for the leader only (acks=1), which no follower had caught up with.
    AcksOne,
    /// The new leader was not in the ISR (`unclean.leader.election.enable`).
    UncleanElection,
    /// A broker's disk had not kept records that it had replicated.
    DiskLoss,
    /// A replica had truncated to the wrong offset, or the high watermark was too high.
    Defect(Defect),
    /// A replica had joined the ISR of a new leader whose high watermark was behind the former
    /// one's (KAFKA-7128, up to 2.0.0).
    JoinedEarly,
    /// A leader read metadata that it knew already, and stopped waiting for a follower that it had proposed.
    ForgottenProposal,
    /// None that Kafka has: the simulator is wrong.
    Unknown,
}

impl LossCause {
    pub fn name(self) -> &'static str {
        match self {
            LossCause::AcksOne => "acks=1",
            LossCause::UncleanElection => "unclean-election",
            LossCause::DiskLoss => "disk-loss",
            LossCause::Defect(defect) => defect.name(),
            LossCause::JoinedEarly => "KAFKA-7128",
            LossCause::ForgottenProposal => "forgotten-proposal",
            LossCause::Unknown => "unknown",
        }
    }
}

/// Acknowledged records without a gap, all of one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    term: TermId,
    acks: Acks,
    from: Offset,
    to: Offset,
}

/// A batch that was sent more than once: its producer, partition and sequence number.
type Repeated = (u32, u32, u32);

/// How many batches that were sent more than once are remembered at the least.
const REPEATED_KEPT: usize = 4096;

/// What producers were told, by partition. Its size grows with the number of terms and of gaps between
/// acknowledged records, not with the number of records.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    /// The run that the latest acknowledgement belongs to.
    latest: Vec<Run>,
    earlier: Vec<Vec<Run>>,
    /// Where a batch was last appended.
    repeated: BTreeMap<Repeated, (TermId, Offset)>,
}

impl Ledger {
    pub(crate) fn new(partitions: usize) -> Self {
        let nothing = Run { term: TermId::EMPTY, acks: Acks::All, from: 0, to: 0 };
        Ledger {
            latest: vec![nothing; partitions],
            earlier: vec![Vec::new(); partitions],
            repeated: BTreeMap::new(),
        }
    }

    /// A producer has got the acknowledgement of a batch.
    #[inline(always)]
    pub(crate) fn acknowledge(&mut self, batch: &Request, acks: Acks) {
        let latest = &mut self.latest[batch.partition as usize];
        let from = batch.end - Offset::from(batch.records);
        if latest.to == from && latest.term == batch.term && latest.acks == acks {
            latest.to = batch.end;
        } else {
            let run = Run { term: batch.term, acks, from, to: batch.end };
            self.begin_run(batch.partition as usize, run);
        }
    }

    #[cold]
    #[inline(never)]
    fn begin_run(&mut self, partition: usize, run: Run) {
        let previous = std::mem::replace(&mut self.latest[partition], run);
        let earlier = &mut self.earlier[partition];
        if previous.from < previous.to {
            earlier.push(previous);
        }
        // Answers to several producers come in any order and close each other's gaps.
        let latest = &mut self.latest[partition];
        while let Some(at) = earlier.iter().rposition(|other| {
            (other.term, other.acks) == (latest.term, latest.acks)
                && (other.to == latest.from || latest.to == other.from)
        }) {
            let other = earlier.swap_remove(at);
            (latest.from, latest.to) = (latest.from.min(other.from), latest.to.max(other.to));
        }
    }

    /// A leader is elected whose log is `log`, `end` records long. Returns how many acknowledged
    /// records it lacks, for each `acks`, and strikes them off.
    pub(crate) fn elected(
        &mut self,
        partition: usize,
        (log, end): (TermId, Offset),
        history: &History,
    ) -> Vec<(Acks, u64)> {
        let mut lost = Vec::new();
        let runs = self.earlier[partition].iter_mut().chain([&mut self.latest[partition]]);
        for run in runs.filter(|run| run.from < run.to) {
            // A log that has a record of a term has all earlier ones of that term.
            let (mut kept, mut missing) = (run.from, run.to);
            if history.contains(log, end, run.term, run.to - 1) {
                continue;
            }
            while kept < missing {
                let middle = kept + (missing - kept) / 2;
                if history.contains(log, end, run.term, middle) {
                    kept = middle + 1;
                } else {
                    missing = middle;
                }
            }
            lost.push((run.acks, (run.to - kept) as u64));
            run.to = kept;
        }
        self.earlier[partition].retain(|run| run.from < run.to);
        lost
    }

    /// A batch that was sent before is appended at `at`, or one that its producer has given up.
    /// Returns where it was appended last.
    pub(crate) fn append_again(
        &mut self,
        producer: u32,
        batch: &Request,
        at: (TermId, Offset),
    ) -> Option<(TermId, Offset)> {
        if self.repeated.len() >= 2 * REPEATED_KEPT {
            // Terms are numbered as they begin: what is oldest goes.
            let mut terms: Vec<TermId> = self.repeated.values().map(|place| place.0).collect();
            terms.sort_unstable();
            let oldest = terms[terms.len() - REPEATED_KEPT];
            self.repeated.retain(|_, place| place.0 > oldest);
        }
        let known = self.repeated.insert((producer, batch.partition, batch.sequence), at);
        known.or((batch.term != TermId::EMPTY).then_some((batch.term, batch.end)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;

    fn batch(term: TermId, end: Offset, records: u32) -> Request {
        let mut batch = Request::produce(0, records, 100 * records, SimTime::ZERO);
        (batch.term, batch.end) = (term, end);
        batch
    }

    #[test]
    fn gaps_close_whatever_the_order_of_answers() {
        let mut ledger = Ledger::new(1);
        let term = History::default().begin(TermId::EMPTY, 0, 0);
        for end in [2, 6, 4, 10, 8] {
            ledger.acknowledge(&batch(term, end, 2), Acks::Leader);
        }
        assert_eq!(ledger.latest[0], Run { term, acks: Acks::Leader, from: 0, to: 10 });
        assert!(ledger.earlier[0].is_empty());
    }

    #[test]
    fn what_a_new_leader_lacks_is_lost_once() {
        let mut ledger = Ledger::new(1);
        let mut history = History::default();
        let first = history.begin(TermId::EMPTY, 0, 0);
        ledger.acknowledge(&batch(first, 10, 10), Acks::Leader);
        ledger.acknowledge(&batch(first, 12, 2), Acks::All);
        assert_eq!(ledger.elected(0, (first, 12), &history), []);
        assert_eq!(ledger.elected(0, (first, 7), &history), [(Acks::Leader, 3), (Acks::All, 2)]);
        let second = history.begin(first, 7, 1);
        assert_eq!(ledger.elected(0, (second, 20), &history), []);
    }

    #[test]
    fn a_repeated_batch_is_recognised_in_either_order() {
        let mut ledger = Ledger::new(1);
        let term = History::default().begin(TermId::EMPTY, 0, 0);
        let retry = batch(TermId::EMPTY, 0, 1);
        assert_eq!(ledger.append_again(3, &retry, (term, 5)), None);
        assert_eq!(ledger.append_again(3, &retry, (term, 6)), Some((term, 5)));
        assert_eq!(ledger.append_again(4, &batch(term, 2, 1), (term, 7)), Some((term, 2)));
    }
}
