//! Batches that are too old.

use super::{Producer, ProducerEffects, Timer};
use crate::ProduceError;
use crate::client::request::{NONE, Request, RequestTable};
use crate::time::{SimDuration, SimTime};

impl Producer {
    /// How long a batch may live, or, before 2.1, wait in the producer.
    #[inline]
    pub(super) fn lifetime(&self) -> SimDuration {
        match self.settings.rules.delivery_timeout {
            true => self.settings.delivery_timeout,
            false => self.settings.request_timeout,
        }
    }

    #[inline]
    pub(super) fn await_expiry<W: ProducerEffects>(&mut self, at: SimTime, world: &mut W) {
        if self.expiry.needs(at) {
            world.schedule(Timer::Expiry, 0, at);
        }
    }

    pub(super) fn expires_at(&self, batch: &Request) -> SimTime {
        let since = if self.settings.rules.delivery_timeout { batch.created } else { batch.sent };
        since + self.lifetime()
    }

    /// Fails all batches that are too old, and sets the timer for the next one.
    #[cold]
    pub(super) fn expire<W: ProducerEffects>(
        &mut self,
        now: SimTime,
        requests: &mut RequestTable,
        world: &mut W,
    ) {
        let mut next_expiry = SimTime::MAX;
        for number in 0..self.lanes.len() {
            while let Some(first) = self.lanes[number].queue.front() {
                let batch = *requests.get(first);
                let at = self.expires_at(&batch);
                if at > now {
                    next_expiry = next_expiry.min(at);
                    break;
                }
                self.lanes[number].queue.pop_front(requests);
                self.note_unresolved(&batch);
                self.fail(first, ProduceError::RequestTimedOut, now, requests, world);
                requests.release(first);
            }
        }
        if self.settings.rules.delivery_timeout {
            let expiries = self.batches_in_flight(requests).filter_map(|number| {
                let batch = requests.get(number);
                let waits = batch.partition != NONE && !batch.is_given_up();
                waits.then(|| (number, self.expires_at(batch)))
            });
            let later = expiries.clone().map(|(_, at)| at).filter(|&at| at > now).min();
            next_expiry = next_expiry.min(later.unwrap_or(SimTime::MAX));
            let expired: Vec<u32> = expiries.filter(|&(_, at)| at <= now).map(|(number, _)| number).collect();
            for number in expired {
                let batch = *requests.get(number);
                requests.get_mut(number).give_up();
                self.note_unresolved(&batch);
                self.fail(number, ProduceError::RequestTimedOut, now, requests, world);
            }
        }
        if next_expiry != SimTime::MAX {
            self.await_expiry(next_expiry, world);
        }
        self.disturbed = true;
    }

    /// A batch that was retried has expired: it may be in the log or not.
    fn note_unresolved(&mut self, batch: &Request) {
        if self.settings.enable_idempotence && batch.attempts > 0 {
            let lane = &mut self.lanes[(batch.partition - self.first_partition) as usize];
            let next = batch.sequence + batch.records;
            lane.unresolved = if lane.unresolved == NONE { next } else { lane.unresolved.max(next) };
        }
    }
}
