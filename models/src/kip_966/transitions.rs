//! State changes that are the same in the specification and in `as-released`.
//!
//! *The specification* is Jack Vanlightly's TLA+ specification of KIP-966. The variant
//! `as-released` runs the simulator's rules. Offsets start at 1.

use super::log::Log;
use super::message::{
    FetchRequest, FetchResponse, Message, RegistrationRequest, RegistrationResponse,
};
use super::set::{BrokerSet, Id, NO_BROKER};
use super::state::{ALL_MESSAGES, Broker, Metadata, Role, State, Status};

impl<const PROCESSED: usize> State<PROCESSED> {
    /// Returns the state without the message at `index` in the network.
    pub(super) fn without_message(&self, index: usize) -> Self {
        let mut next = *self;
        next.remove_message(index);
        next
    }

    fn remove_message(&mut self, index: usize) {
        let word = self.network.remove(index);
        if PROCESSED == ALL_MESSAGES {
            self.processed.insert(word);
        }
    }

    /// Sends the broker epoch that the controller has just assigned.
    pub(super) fn confirm_registration(
        &mut self,
        RegistrationRequest {
            broker,
            incarnation,
            ..
        }: RegistrationRequest,
    ) {
        let (broker_epoch, metadata_len) = (self.last_broker_epoch, self.metadata_len);
        self.send(Message::RegistrationResponse(RegistrationResponse {
            broker,
            broker_epoch,
            incarnation,
            metadata_len,
        }));
    }

    /// Returns the acknowledged values that no broker has, as a bit set.
    #[inline]
    pub(super) fn lost_values(&self) -> u8 {
        self.ids().fold(self.acknowledged, |lost, id| {
            lost & !self.broker(id).log.values()
        })
    }

    /// Acknowledges or refuses the records that this broker wrote as leader, from its high watermark to `end`.
    fn respond_to_producer(&mut self, id: Id, end: u8, acknowledge: bool) {
        let broker = self.broker(id);
        if broker.first_written == 0 {
            return;
        }
        let offsets = broker.high_watermark.max(broker.first_written)..end.min(broker.log.end());
        let values = offsets.fold(0, |values, offset| {
            values | 1 << broker.log.at(offset).value()
        });
        let unanswered = values & self.sent & !self.acknowledged & !self.refused;
        *(if acknowledge {
            &mut self.acknowledged
        } else {
            &mut self.refused
        }) |= unanswered;
    }

    /// Sets a leader's high watermark, responds to the producer, and lets consumers read up to it.
    pub(super) fn advance_high_watermark(&mut self, id: Id, high_watermark: u8, acknowledge: bool) {
        let Broker { log, status, .. } = *self.broker(id);
        self.respond_to_producer(
            id,
            if acknowledge {
                high_watermark
            } else {
                log.end()
            },
            acknowledge,
        );
        self.broker_mut(id).high_watermark = high_watermark;
        if status == Status::Running {
            (self.consumed.end()..high_watermark)
                .for_each(|offset| self.consumed.append(log.at(offset)));
        }
    }

    /// Refuses the uncommitted records, and clears everything that only a leader has.
    fn resign(&mut self, id: Id) -> &mut Broker {
        self.respond_to_producer(id, self.broker(id).log.end(), false);
        let broker = self.broker_mut(id);
        broker.role = Role::None;
        broker.forget_peers_outside(BrokerSet::EMPTY);
        (broker.active, broker.keeps_waiting) = (BrokerSet::EMPTY, false);
        broker.proposal = 0;
        broker.first_written = 0;
        broker
    }

    /// Applies metadata in which the broker does not lead. It deletes its log if it is no longer a replica.
    pub(super) fn become_follower(&mut self, id: Id, new: Metadata) {
        let broker = self.resign(id);
        let is_replica = new.replicas.contains(id);
        let old = std::mem::replace(
            &mut broker.metadata,
            if is_replica { new } else { Metadata::default() },
        );
        broker.epoch_start = 0;
        if is_replica && new.leader != NO_BROKER {
            broker.role = Role::Follower;
            if new.leader_epoch > old.leader_epoch || broker.fetcher(new.leader).offset == 0 {
                broker.stop_fetchers();
                let log = broker.log;
                broker.fetcher_mut(new.leader).start(log);
            }
            return;
        }
        broker.stop_fetchers();
        if !is_replica {
            broker.log = Log::default();
            broker.high_watermark = 1;
        }
    }

    /// Returns the state after a broker stops and loses its log.
    pub(super) fn after_wipe(&self, id: Id) -> Self {
        let mut next = Self {
            wipes: self.wipes + 1,
            ..*self
        };
        let broker = next.end_process(id, Status::Wiped);
        broker.epoch = 0;
        broker.log = Log::default();
        broker.high_watermark = 1;
        broker.epoch_start = 0;
        next
    }

    /// Returns the state after a broker stops and keeps its log. A clean shutdown also keeps the broker epoch.
    pub(super) fn after_stop(&self, id: Id, clean: bool) -> Self {
        let mut next = Self {
            stops: self.stops + 1,
            ..*self
        };
        let broker = next.end_process(id, Status::Stopped);
        if !clean {
            broker.epoch = 0;
        }
        next
    }

    /// Drops a broker's memory, and the fetches in flight from or to it.
    fn end_process(&mut self, id: Id, status: Status) -> &mut Broker {
        let is_dropped = |&word: &u64| match Message::unpack(word) {
            Message::Fetch(FetchRequest { from, to, .. })
            | Message::FetchResponse(FetchResponse { from, to, .. }) => from == id || to == id,
            _ => false,
        };
        while let Some(index) = self.network.iter().position(is_dropped) {
            self.remove_message(index);
        }
        for other in self.ids() {
            let fetcher = self.broker_mut(other).fetcher_mut(id);
            if fetcher.pending {
                (fetcher.pending, fetcher.delayed) = (false, fetcher.offset != 0);
            }
        }
        let broker = self.resign(id);
        broker.status = status;
        broker.fetchers = Default::default();
        broker.incarnation = 0;
        broker.registered = false;
        broker
    }
}
