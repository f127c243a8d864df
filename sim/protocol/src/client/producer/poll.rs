//! When the producer notices a timeout (`Sender.runOnce` and `NetworkClient.poll` in Kafka 4.3).
//!
//! The Java producer has no timer for a request or a connection attempt. Its sender thread sleeps, and
//! looks for timeouts when it wakes. A message wakes it, and so do a new or full batch, the end of a
//! wait, and `request.timeout.ms` of silence. So a quiet producer can be late by a whole timeout, and
//! the leader then times out its request first. Until the thread wakes, the connection is *overdue*.
//!
//! For example, a request from time 0 has a timeout of 30 s. A new batch wakes the thread at 10 s, and
//! nothing follows. The thread sleeps for 30 s from then, and notices the timeout at about 40 s.
//!
//! The end of `linger.ms` ([`Producer::linger_end`]) wakes the thread, and has two cases:
//!
//! - The batch is sent then, and leaves its queue. [`Producer::ends_sleep`] lets its timer record the wake.
//! - The batch still waits. A full connection sets no linger timer, so [`Producer::first_wake_from`]
//!   computes the wake from the batch.

use super::connections::State;
use super::queue::QueueState;
use super::{Producer, ProducerEffects, ProducerTimer};
use crate::time::{SimDuration, SimTime, millis};

/// Linux lets a poll last longer by its timeout divided by this number, or 0.1 % (`select_estimate_accuracy`).
/// So a nearby leader times out a request before a sleeping producer does.
const SLACK_DIVISOR: u64 = 1_000;

/// The most time that Linux adds to a poll.
const SLACK_MAX: SimDuration = millis(100);

impl Producer {
    /// Records that the sender thread is awake. It looks for timeouts at the end of the current call.
    #[inline(always)]
    pub(super) fn wake(&mut self, effects: &impl ProducerEffects) {
        self.woke_at = effects.now();
    }

    /// Whether a timer that fires now wakes the thread. It does not if its wait has already ended.
    #[inline]
    pub(super) fn ends_sleep(&self, timer: ProducerTimer, broker: usize, now: SimTime) -> bool {
        match timer {
            ProducerTimer::Linger => self.linger_end(broker) == Some(now),
            ProducerTimer::Retry => self
                .queues
                .used()
                .any(|(_, queue)| queue.state == QueueState::Backoff && queue.retry_at <= now),
            ProducerTimer::Metadata => true,
            // Their handlers find out whether anything is due.
            ProducerTimer::Connection | ProducerTimer::Expiry => false,
        }
    }

    /// Closes a connection if the producer notices that its timeout has passed. Otherwise sets the
    /// connection's timer for the next check.
    #[cold]
    pub(super) fn check_timeout(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        let Some((due, setting)) = self.next_timeout(broker) else {
            return;
        };
        let now = effects.now();
        if due > now {
            return self.set_timer(ProducerTimer::Connection, broker, due, effects);
        }

        let noticed_at = self.first_wake_from(due);
        if noticed_at > now {
            self.connections[broker].is_overdue = true;
            self.has_overdue = true;
            return self.set_timer(ProducerTimer::Connection, broker, noticed_at, effects);
        }

        self.wake(effects);
        self.time_out(broker, setting, effects);
    }

    /// Closes the overdue connections if the thread is awake. One that got its response meanwhile stays open.
    #[cold]
    pub(super) fn check_overdue(&mut self, effects: &mut impl ProducerEffects) {
        if self.woke_at < effects.now() {
            return;
        }

        self.has_overdue = false;
        self.needs_rebuild = true;
        for broker in 0..self.connections.len() {
            let was_overdue = std::mem::take(&mut self.connections[broker].is_overdue);
            if was_overdue {
                self.check_timeout(broker, effects);
            }
        }
    }

    /// Returns the first time from `due` on at which the thread is awake, if nothing else happens.
    fn first_wake_from(&self, due: SimTime) -> SimTime {
        if self.settings.rules.is_librdkafka || self.is_spinning() {
            return due;
        }

        // `woke_at` lacks the ends of `linger.ms` for which no timer was set.
        let linger_ends = (0..self.connections.len()).filter_map(|broker| self.linger_end(broker));
        let earlier = linger_ends.clone().filter(|&at| at < due);
        let asleep_since = earlier.fold(self.woke_at, SimTime::max);
        if asleep_since >= due {
            return asleep_since;
        }

        // An idle thread repeats its longest sleep, unless an end of `linger.ms` interrupts it.
        let sleep_nanos = self.longest_sleep().as_nanos().max(1);
        let sleep_count = (due - asleep_since).as_nanos().div_ceil(sleep_nanos);
        let idle_end = asleep_since + SimDuration::from_nanos(sleep_nanos * sleep_count);
        linger_ends
            .filter(|&at| at >= due)
            .fold(idle_end, SimTime::min)
    }

    /// Returns the length of a poll that nothing interrupts. It is shorter while batches wait for a
    /// connection (`ClusterConnectionStates.connectionDelay`).
    fn longest_sleep(&self) -> SimDuration {
        let timeout = self
            .connections
            .iter()
            .filter(|connection| connection.state == State::Connecting && connection.ready.len > 0)
            .map(|connection| connection.setup_timeout(&self.settings))
            .fold(self.settings.request_timeout, SimDuration::min);
        timeout + SLACK_MAX.min(timeout / SLACK_DIVISOR)
    }

    /// Whether the thread does not sleep, because a batch is ready for a connection with room, and
    /// waits only for an earlier batch. With one request in flight, its partition is muted instead.
    fn is_spinning(&self) -> bool {
        let max_in_flight = self.settings.max_in_flight;
        max_in_flight > 1
            && self.queues.used().any(|(_, queue)| {
                let connection = self.connections.get(queue.leader as usize);
                queue.state == QueueState::AwaitsEarlier
                    && connection.is_some_and(|connection| connection.has_room(max_in_flight))
            })
    }
}
