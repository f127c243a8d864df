//! When the producer notices a timeout (`Sender.runOnce` and `NetworkClient.poll` in Kafka 4.3).
//!
//! The Java producer has no timer for a request or a connection attempt. Its sender thread sleeps, and
//! looks for timeouts when it wakes. A message wakes it, and so do a new or full batch, the end of a
//! wait, and `request.timeout.ms` of silence. So a quiet producer can be late by a whole timeout, and
//! the leader then times out its request first. Until the thread wakes, the connection is *overdue*.

use super::connections::State;
use super::queue::QueueState;
use super::{Producer, ProducerEffects, Timer};
use crate::time::{SimDuration, SimTime, millis};

/// Linux lets a poll last 0.1 % longer than its timeout, up to this limit (`select_estimate_accuracy`).
/// So a nearby leader times out a request before a sleeping producer does.
const SLACK_MAX: SimDuration = millis(100);

impl Producer {
    /// Records that the sender thread is awake. It looks for timeouts at the end of the current call.
    #[inline(always)]
    pub(super) fn wake(&mut self, effects: &impl ProducerEffects) {
        self.woke_at = effects.now();
    }

    /// Whether the thread sleeps only until this timer. Timers also fire for waits that are over.
    #[inline]
    pub(super) fn ends_sleep(&self, timer: Timer, broker: usize, now: SimTime) -> bool {
        let mut queues = self.queues.all.iter();
        match timer {
            Timer::Linger => self.linger_end(broker) == Some(now),
            Timer::Retry => queues.any(|it| it.state == QueueState::Backoff && it.retry_at <= now),
            Timer::Metadata => true,
            // Their handlers find out whether anything is due.
            Timer::Connection | Timer::Expiry => false,
        }
    }

    /// Closes a connection if the producer notices that its timeout has passed. Else it sets its timer.
    #[cold]
    pub(super) fn check_timeout(&mut self, broker: usize, effects: &mut impl ProducerEffects) {
        let Some((due, setting)) = self.next_timeout(broker) else {
            return;
        };
        let now = effects.now();
        if due > now {
            return self.set_timer(Timer::Connection, broker, due, effects);
        }
        let noticed_at = self.first_wake_from(due);
        if noticed_at > now {
            self.connections[broker].is_overdue = true;
            self.has_overdue = true;
            return self.set_timer(Timer::Connection, broker, noticed_at, effects);
        }
        self.wake(effects);
        self.time_out(broker, setting, effects);
    }

    /// Closes the overdue connections if the thread is awake. One that got its response goes on.
    #[cold]
    pub(super) fn check_overdue(&mut self, effects: &mut impl ProducerEffects) {
        if self.woke_at < effects.now() {
            return;
        }
        self.has_overdue = false;
        self.needs_rebuild = true;
        for broker in 0..self.connections.len() {
            if std::mem::take(&mut self.connections[broker].is_overdue) {
                self.check_timeout(broker, effects);
            }
        }
    }

    /// Returns the first time from `due` on at which the thread is awake, if nothing else happens.
    fn first_wake_from(&self, due: SimTime) -> SimTime {
        if self.settings.rules.is_librdkafka || self.is_spinning() {
            return due;
        }
        let linger_ends = (0..self.connections.len()).filter_map(|it| self.linger_end(it));
        let earlier = linger_ends.clone().filter(|&at| at < due);
        let asleep_since = earlier.fold(self.woke_at, SimTime::max);
        if asleep_since >= due {
            return asleep_since;
        }
        let sleep = self.longest_sleep().as_nanos().max(1);
        let sleeps = (due - asleep_since).as_nanos().div_ceil(sleep);
        let idle_end = asleep_since + SimDuration::from_nanos(sleep * sleeps);
        linger_ends
            .filter(|&at| at >= due)
            .fold(idle_end, SimTime::min)
    }

    /// Returns the length of a poll that nothing interrupts. It is shorter while batches wait for a
    /// connection (`ClusterConnectionStates.connectionDelay`).
    fn longest_sleep(&self) -> SimDuration {
        let timeout = (self.connections.iter())
            .filter(|it| it.state == State::Connecting && it.ready.len > 0)
            .map(|it| it.setup_timeout(&self.settings))
            .fold(self.settings.request_timeout, SimDuration::min);
        timeout + SLACK_MAX.min(timeout / 1_000)
    }

    /// Whether the thread does not sleep, because a batch is ready for a connection with room, and
    /// waits only for an earlier batch. With one request in flight, its partition is muted instead.
    fn is_spinning(&self) -> bool {
        let max_in_flight = self.settings.max_in_flight;
        let mut queues = self.queues.all.iter();
        max_in_flight > 1
            && queues.any(|queue| {
                let connection = self.connections.get(queue.leader as usize);
                queue.state == QueueState::Blocked
                    && connection.is_some_and(|it| it.has_room(max_in_flight))
            })
    }
}
