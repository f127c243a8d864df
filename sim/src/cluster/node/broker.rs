//! A broker: its request handlers, its pauses, and the clock of its ISR check.

use crate::cluster::event::Event;
use crate::cluster::sampler::Sampler;
use crate::engine::{SimDuration, SimTime};
use std::collections::VecDeque;

/// Brokers' clocks read this at virtual time 0, in milliseconds: so far from 0 that 0 and −1,
/// which Kafka writes for "never", are longer ago than any setting.
pub(crate) const CLOCK_AT_START_MS: i64 = 1_600_000_000_000;

/// What a broker's clock reads at `now`: whole milliseconds, as Kafka's does.
#[inline]
pub(crate) fn clock_ms(now: SimTime) -> i64 {
    CLOCK_AT_START_MS + now.as_millis() as i64
}

/// A broker under way.
#[derive(Clone, Debug)]
pub(crate) struct Broker {
    pub(crate) id: i32,
    /// It accepts connections.
    pub(crate) serves: bool,
    /// Network partitions that keep all producers from it.
    pub(crate) cut_off: u32,
    /// Number of the newest metadata that it has.
    pub(crate) metadata: u32,
    /// Pauses that it is in; it handles nothing while there is one.
    pauses: u32,
    /// When the latest pause began.
    pub(crate) paused_at: SimTime,
    /// What came or became due in a pause, in the order in which it will be handled.
    deferred: VecDeque<Event>,
    service_time: Sampler,
    /// What faults add to it.
    pub(crate) extra_service_time: SimDuration,
    /// When each request handler is free.
    handlers: Vec<SimTime>,
    pub(crate) check_period: SimDuration,
    /// When the next check is due.
    pub(crate) next_check: SimTime,
    /// Its replicas, by place, in rising order.
    pub(crate) replicas: Vec<u32>,
    /// The latest second in which it got records from leaders, and their bytes.
    replicated: (u64, u64),
    pub(crate) startup_time: Sampler,
    pub(crate) recovery_time: Sampler,
    pub(crate) reconnect_time: Sampler,
}

impl Broker {
    pub(crate) fn new(
        id: i32,
        [service_time, startup_time, recovery_time, reconnect_time]: [Sampler; 4],
        io_threads: u32,
        check_period: SimDuration,
        first_check: SimTime,
    ) -> Self {
        Broker {
            id,
            serves: true,
            cut_off: 0,
            metadata: 0,
            pauses: 0,
            paused_at: SimTime::ZERO,
            deferred: VecDeque::new(),
            service_time,
            extra_service_time: SimDuration::ZERO,
            handlers: vec![SimTime::ZERO; io_threads as usize],
            check_period,
            next_check: first_check,
            replicas: Vec::new(),
            replicated: (0, 0),
            startup_time,
            recovery_time,
            reconnect_time,
        }
    }

    /// Counts a fetch response that arrives at `at`; returns the bytes of that second so far.
    #[inline]
    pub(crate) fn count_replicated(&mut self, at: SimTime, bytes: u64) -> u64 {
        let (second, (known, sum)) = (at.as_millis() / 1_000, self.replicated);
        self.replicated = (second, if second == known { sum + bytes } else { bytes });
        self.replicated.1
    }

    #[inline]
    pub(crate) fn is_paused(&self) -> bool {
        self.pauses > 0
    }

    /// Begins a pause; returns whether the broker was not in one.
    pub(crate) fn pause(&mut self, now: SimTime) -> bool {
        self.pauses += 1;
        if self.pauses == 1 {
            self.paused_at = now;
        }
        self.pauses == 1
    }

    /// Ends one pause; returns whether the broker goes on.
    pub(crate) fn resume(&mut self) -> bool {
        self.pauses = self.pauses.saturating_sub(1);
        self.pauses == 0
    }

    /// The process ends, and its pauses with it; returns what it had put aside.
    pub(crate) fn take_deferred(&mut self) -> VecDeque<Event> {
        self.pauses = 0;
        std::mem::take(&mut self.deferred)
    }

    /// Puts an event aside. A broker that wakes runs its overdue ISR check before it reads what has arrived.
    pub(crate) fn defer(&mut self, event: Event) {
        match event {
            Event::IsrCheck { .. } => self.deferred.push_front(event),
            _ => self.deferred.push_back(event),
        }
    }

    /// How much came in the pause.
    pub(crate) fn deferred(&self) -> usize {
        self.deferred.len()
    }

    /// The oldest of what came in the pause.
    pub(crate) fn next_deferred(&mut self) -> Option<Event> {
        self.deferred.pop_front()
    }

    /// A request arrived: when the handler that takes it is done, or none if that costs no time.
    #[inline(always)]
    pub(crate) fn serve(&mut self, now: SimTime) -> Option<SimTime> {
        (!self.serves_immediately()).then(|| self.occupy_handler(now))
    }

    #[inline(always)]
    pub(crate) fn serves_immediately(&self) -> bool {
        matches!(self.service_time, Sampler::Constant(SimDuration::ZERO)) && self.extra_service_time.is_zero()
    }

    #[inline(never)]
    fn occupy_handler(&mut self, now: SimTime) -> SimTime {
        let handler = self.handlers.iter_mut().min().expect("at least one handler");
        let done = now.max(*handler) + self.service_time.sample() + self.extra_service_time;
        *handler = done;
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_wait_for_a_free_handler() {
        let times = [10, 0, 0, 0].map(|ms| Sampler::Constant(SimDuration::from_millis(ms)));
        let mut broker = Broker::new(1, times, 2, SimDuration::from_secs(10), SimTime::ZERO);
        let done: Vec<u64> =
            (0..5).map(|at| broker.serve(SimTime::from_millis(at)).unwrap().as_millis()).collect();
        assert_eq!(done, [10, 11, 20, 21, 30]);
    }

    #[test]
    fn pauses_nest() {
        let mut broker = Broker::new(
            1,
            [(); 4].map(|()| Sampler::Constant(SimDuration::ZERO)),
            1,
            SimDuration::from_secs(10),
            SimTime::from_secs(11),
        );
        assert_eq!(broker.serve(SimTime::ZERO), None);
        assert!(broker.pause(SimTime::ZERO) && !broker.pause(SimTime::ZERO));
        assert!(!broker.resume() && broker.is_paused());
        assert!(broker.resume() && !broker.is_paused());
    }
}
