//! Symmetry reduction: states that differ only by the names of brokers or records are equivalent.
//!
//! Two brokers may swap names if they start alike: both in the ISR, both replicas outside it, or both without a
//! replica. The first leader keeps its name. The first broker epoch and incarnation equal the id, so they are renamed
//! with it. Later epochs are only compared with each other.

use super::limits::Limits;
use super::log::{Log, Record};
use super::message::{
    AlterPartitionRequest, AlterPartitionResponse, FetchRequest, FetchResponse, Message,
};
use super::set::{BrokerSet, Id};
use super::state::{Partition, Peer, Registration, State};
use crate::bit_set::{permutations, permute};

/// New names: `brokers[old]` and `records[old]`; 0 stays 0.
#[derive(Clone, Debug)]
pub(super) struct Renaming {
    brokers: Vec<Id>,
    records: [u8; 8],
}

/// Returns the renamings that [`representative`] tries. Set `records_only` if elections follow the
/// order of the replicas, because brokers are then not interchangeable.
pub(super) fn renamings(limits: &Limits, records_only: bool) -> Vec<Renaming> {
    let Limits {
        brokers,
        replicas,
        records,
        isr,
        ..
    } = *limits;
    // The identity must come first: `records_only` keeps only it, and the last line skips it.
    let permutations = |count| permutations(count).into_iter().rev().collect::<Vec<_>>();
    let mut names: Vec<Vec<Id>> = vec![vec![0, 1]];
    for (first, end) in [(1, isr), (isr, replicas), (replicas, brokers)] {
        let mut swapped = permutations((end - first) as usize);
        swapped.truncate(if records_only { 1 } else { usize::MAX });
        let extended = names.iter().flat_map(|names| {
            swapped.iter().map(|order| {
                let new = order.iter().map(|index| first as Id + 1 + index);
                names.iter().copied().chain(new).collect()
            })
        });
        names = extended.collect();
    }
    let records = permutations(records as usize);
    let both = names.iter().flat_map(|brokers| {
        records.iter().map(|order| {
            let mut records = [0; 8];
            (1..)
                .zip(order)
                .for_each(|(old, new): (usize, _)| records[old] = new + 1);
            Renaming {
                brokers: brokers.clone(),
                records,
            }
        })
    });
    both.skip(1).collect()
}

impl Renaming {
    fn id(&self, id: Id) -> Id {
        self.brokers[usize::from(id)]
    }

    /// Renames a broker epoch or an incarnation.
    fn epoch(&self, epoch: u8) -> u8 {
        self.brokers
            .get(usize::from(epoch))
            .copied()
            .unwrap_or(epoch)
    }

    fn set(&self, set: BrokerSet) -> BrokerSet {
        BrokerSet(permute(set.0.into(), &self.brokers) as u8)
    }

    fn record(&self, record: Record) -> Record {
        Record::new(record.epoch(), self.records[usize::from(record.value())])
    }

    fn log(&self, log: Log) -> Log {
        Log(log.0.map(|record| self.record(Record(record)).0))
    }

    fn values(&self, values: u8) -> u8 {
        permute(values.into(), &self.records) as u8
    }

    fn alter(&self, request: &mut AlterPartitionRequest) {
        request.broker = self.id(request.broker);
        request.isr = self.set(request.isr);
        request.broker_epoch = self.epoch(request.broker_epoch);
        let epochs = request.epochs;
        for (&new, epoch) in self.brokers[1..].iter().zip(epochs) {
            request.epochs[usize::from(new) - 1] = self.epoch(epoch);
        }
    }

    fn message(&self, word: u64) -> u64 {
        let mut message = Message::unpack(word);
        match &mut message {
            Message::Registration(request) => {
                request.broker = self.id(request.broker);
                request.broker_epoch = self.epoch(request.broker_epoch);
                request.incarnation = self.epoch(request.incarnation);
            }
            Message::RegistrationResponse(response) => response.broker = self.id(response.broker),
            Message::AlterPartition(request)
            | Message::AlterPartitionResponse(AlterPartitionResponse { request, .. }) => {
                self.alter(request)
            }
            Message::Fetch(FetchRequest {
                from,
                to,
                broker_epoch,
                ..
            }) => {
                (*from, *to, *broker_epoch) =
                    (self.id(*from), self.id(*to), self.epoch(*broker_epoch));
            }
            Message::FetchResponse(FetchResponse {
                from, to, record, ..
            }) => {
                (*from, *to, *record) = (self.id(*from), self.id(*to), self.record(*record));
            }
        }
        message.pack()
    }

    fn partition(&self, mut partition: Partition) -> Partition {
        let Partition {
            replicas,
            isr,
            elr,
            last_known_elr,
            adding,
            removing,
            leader,
            ..
        } = &mut partition;
        for set in [replicas, isr, elr, last_known_elr, adding, removing] {
            *set = self.set(*set);
        }
        *leader = self.id(*leader);
        partition
    }

    fn state<const PROCESSED: usize>(&self, state: &State<PROCESSED>) -> State<PROCESSED> {
        let mut next = State {
            unfenced: self.set(state.unfenced),
            sent: self.values(state.sent),
            acknowledged: self.values(state.acknowledged),
            refused: self.values(state.refused),
            consumed: self.log(state.consumed),
            network: state.network.map(|word| self.message(word)),
            processed: state.processed.map(|word| self.message(word)),
            ..*state
        };
        next.map_metadata(|record| self.partition(record));
        for id in state.ids() {
            let Registration {
                broker_epoch,
                incarnation,
            } = state.registration(id);
            *next.registration_mut(self.id(id)) = Registration {
                broker_epoch: self.epoch(broker_epoch),
                incarnation: self.epoch(incarnation),
            };
            let (old, broker) = (state.broker(id), next.broker_mut(self.id(id)));
            *broker = *old;
            broker.epoch = self.epoch(old.epoch);
            broker.incarnation = self.epoch(old.incarnation);
            broker.log = self.log(old.log);
            if old.proposal != 0 {
                broker.proposal = self.message(old.proposal);
            }
            let metadata = &mut broker.metadata;
            metadata.leader = self.id(metadata.leader);
            for set in [
                &mut metadata.replicas,
                &mut metadata.isr,
                &mut metadata.maximal_isr,
            ] {
                *set = self.set(*set);
            }
            for other in state.ids() {
                let peer = old.peer(other);
                *broker.peer_mut(self.id(other)) = Peer {
                    broker_epoch: self.epoch(peer.broker_epoch),
                    ..peer
                };
                *broker.fetcher_mut(self.id(other)) = old.fetcher(other);
            }
        }
        next
    }
}

/// Returns the state with the lowest fingerprint among `state` and its renamings.
pub(super) fn representative<const PROCESSED: usize>(
    state: &State<PROCESSED>,
    renamings: &[Renaming],
) -> State<PROCESSED> {
    let mut least = *state;
    let mut fingerprint = least.fingerprint();
    for renaming in renamings {
        let mut renamed = renaming.state(state);
        let other = renamed.fingerprint();
        if other < fingerprint {
            (fingerprint, least) = (other, renamed);
        }
    }
    least
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_renamings_are_all_but_the_identity() {
        let limits = Limits {
            brokers: 3,
            replicas: 3,
            isr: 3,
            records: 1,
            min_isr: 2,
            stops: 0,
            wipes: 0,
            fencings: 0,
            shrinks: 0,
            reassignments: 0,
            min_isr_changes: 0,
            spare_last: false,
            no_delays: false,
        };
        let brokers = |records_only| {
            renamings(&limits, records_only)
                .into_iter()
                .map(|renaming| renaming.brokers)
                .collect::<Vec<_>>()
        };
        assert_eq!(brokers(false), [[0, 1, 3, 2]]);
        assert!(brokers(true).is_empty());
    }
}
