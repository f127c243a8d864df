//! The machine of a broker: request handlers, pauses, and the clock of the ISR check.
//!
//! A machine decides when its broker's process gets to handle an event. A *request handler* is one of the
//! `num.io.threads` threads. A *pause* freezes the process, as a garbage collection does, and defers its events.
//! After a pause, a link can stay *asleep* until its own wake-up time.

use std::collections::{BTreeMap, VecDeque};

use super::network::Network;
use super::scheduled::Scheduled;
use crate::engine::sampler::Sampler;
use crate::engine::{Distribution, RandomStream, SimDuration, SimTime, Streams};
use crate::spec::{BrokerSpec, ReplicationSettings, TimerPhases, reading_time};
use isrlab_protocol::node::{ConnectionId, DelayKind, Message};

/// The time to reconnect to ZooKeeper. Recorded brokers took 1 to 2 s.
const ZOOKEEPER_RECONNECT: Distribution = Distribution::Uniform {
    min: SimDuration::from_secs(1),
    max: SimDuration::from_secs(2),
};

/// The request handlers are saturated while a request waits for one for longer than this.
/// The value is a judgement: a lower one would also count short bursts.
const QUEUE_TIME_MAX: SimDuration = SimDuration::from_secs(1);

/// One in this many starts is so slow that the report of a new disk precedes the unfencing. Real brokers did that on
/// a busy machine. The value is an assumption, with which 20 seeds miss one of the orders in 0.3 % of all scenarios.
const SLOW_START_ONE_IN: u64 = 4;

/// One sampler for each kind of [`DelayKind`].
#[derive(Clone, Debug)]
struct DelaySamplers {
    startup: Sampler,
    /// `None` if the disk decides the time.
    recovery: Option<Sampler>,
    reconnect: Sampler,
    metadata: Sampler,
    handover: Sampler,
    shutdown: Sampler,
    backoff: Sampler,
}

/// The timing of one broker. It outlasts the broker's restarts.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    /// The indices of the faults that pause the current process.
    pausing_faults: Vec<u32>,
    /// Events that became due during a pause, in the order in which they will be handled.
    pub deferred: VecDeque<Scheduled>,
    /// The messages that close the broker's connections once the power is back; `None` while the machine has power.
    pub resets: Option<BTreeMap<ConnectionId, Message>>,
    /// The links that it does not serve yet after a pause, with their waiting events.
    pub asleep: BTreeMap<ConnectionId, VecDeque<Scheduled>>,
    /// The times at which the broker's process has started again.
    pub restarts: Vec<SimTime>,
    service_time: Sampler,
    /// The time that slow-disk faults add to each request.
    pub disk_delay: SimDuration,
    /// `disk.throughput` in bytes per second; `None` for no limit.
    disk_throughput: Option<u64>,
    /// The time at which each request handler becomes free.
    handlers_free_at: Vec<SimTime>,
    /// When the handlers were last saturated, or until when they will be.
    pub saturated_until: Option<SimTime>,
    delays: DelaySamplers,
    /// The random stream that decides the broker's races.
    pub races: RandomStream,
    /// The random stream that decides which starts are slow; `None` if `metadata.time` is 0, as in a script.
    slow_starts: Option<RandomStream>,
    /// The time between ISR checks.
    check_period: SimDuration,
    /// When the next ISR check is due.
    pub next_check: SimTime,
}

impl Machine {
    pub(crate) fn new(
        spec: &BrokerSpec,
        settings: &ReplicationSettings,
        check_period: SimDuration,
        phases: TimerPhases,
        streams: &Streams,
    ) -> Self {
        let actor = format!("broker {}", spec.id);
        let sampler = |time, purpose| Sampler::new(time, streams, &actor, purpose);

        // Uniform from 0 to `metadata_time`.
        let metadata = Distribution::around(settings.metadata_time / 2, 100);
        let backoff = Distribution::around(
            settings.replica_fetch_backoff,
            settings.fetch_jitter_percent,
        );

        Machine {
            restarts: Vec::new(),
            pausing_faults: Vec::new(),
            deferred: VecDeque::new(),
            resets: None,
            asleep: BTreeMap::new(),
            service_time: sampler(spec.service_time, "service time"),
            disk_delay: SimDuration::ZERO,
            disk_throughput: spec.machine.disk,
            handlers_free_at: vec![SimTime::ZERO; spec.io_threads as usize],
            saturated_until: None,
            delays: DelaySamplers {
                startup: sampler(spec.startup_time, "startup time"),
                recovery: spec
                    .recovery_time
                    .map(|time| sampler(time, "recovery time")),
                reconnect: sampler(ZOOKEEPER_RECONNECT, "time to reconnect"),
                metadata: sampler(metadata, "metadata time"),
                handover: sampler(spec.handover(settings), "handover time"),
                shutdown: sampler(spec.shutdown_time, "shutdown time"),
                backoff: sampler(backoff, "backoff"),
            },
            races: streams.stream(&actor, "races"),
            slow_starts: (!settings.metadata_time.is_zero())
                .then(|| streams.stream(&actor, "order of the directory report")),
            check_period,
            next_check: spec
                .isr_check_first
                .unwrap_or_else(|| phases.first(streams, &actor, "ISR check", check_period)),
        }
    }

    pub(crate) fn draw(&mut self, delay: DelayKind) -> SimDuration {
        let sampler = match delay {
            DelayKind::Startup => &mut self.delays.startup,
            DelayKind::Reconnect => &mut self.delays.reconnect,
            DelayKind::Metadata => &mut self.delays.metadata,
            DelayKind::Handover => &mut self.delays.handover,
            DelayKind::Shutdown => &mut self.delays.shutdown,
            DelayKind::Backoff => &mut self.delays.backoff,
        };
        sampler.sample()
    }

    /// Returns the time to recover the logs: `recovery.time`, or else the time in which the disk reads `open_bytes`.
    pub(crate) fn recovery_time(&mut self, open_bytes: &dyn Fn() -> u64) -> SimDuration {
        match (&mut self.delays.recovery, self.disk_throughput) {
            (Some(given), _) => given.sample(),
            (None, Some(throughput)) => reading_time(open_bytes(), throughput),
            (None, None) => SimDuration::ZERO,
        }
    }

    /// Draws whether a new process reports a new disk before it asks to be unfenced.
    pub(crate) fn draw_slow_start(&mut self) -> bool {
        let stream = self.slow_starts.as_mut();
        stream.is_some_and(|stream| stream.below(SLOW_START_ONE_IN) == 0)
    }

    /// Whether the machine has lost power, and its broker has not started again.
    pub(crate) fn is_powered_off(&self) -> bool {
        self.resets.is_some()
    }

    /// If an ISR check is due, advances the timer and returns the time of the next check.
    pub(crate) fn advance_check(&mut self, now: SimTime) -> Option<SimTime> {
        if now < self.next_check {
            return None;
        }
        self.next_check += self.check_period;
        Some(self.next_check)
    }

    pub(crate) fn is_paused(&self) -> bool {
        !self.pausing_faults.is_empty()
    }

    pub(crate) fn is_paused_by(&self, fault: u32) -> bool {
        self.pausing_faults.contains(&fault)
    }

    /// Starts a pause by the fault with this index. Returns true unless it was already paused.
    pub(crate) fn pause(&mut self, fault: u32) -> bool {
        self.stop_waking();
        self.pausing_faults.push(fault);
        self.pausing_faults.len() == 1
    }

    /// Ends a pause. Returns whether that was the last one of the current process.
    pub(crate) fn resume(&mut self, fault: u32) -> bool {
        let was_last = self.pausing_faults == [fault];
        self.pausing_faults.retain(|&other| other != fault);
        was_last
    }

    /// Stops the process: clears its pauses and frees its handlers. Returns the deferred events.
    pub(crate) fn stop(&mut self) -> VecDeque<Scheduled> {
        self.stop_waking();
        self.pausing_faults.clear();
        self.handlers_free_at.fill(SimTime::ZERO);
        self.saturated_until = None;
        std::mem::take(&mut self.deferred)
    }

    /// Defers the events of the links that are still asleep after an earlier pause.
    fn stop_waking(&mut self) {
        let asleep = std::mem::take(&mut self.asleep);
        self.deferred.extend(asleep.into_values().flatten());
    }

    /// Returns the queue in which an event must wait; `None` if the process can handle it now.
    #[inline(always)]
    pub(crate) fn queue_for(
        &mut self,
        event: Scheduled,
        network: &Network,
    ) -> Option<&mut VecDeque<Scheduled>> {
        if self.is_paused() {
            Some(&mut self.deferred)
        } else if self.asleep.is_empty() {
            None
        } else {
            self.asleep.get_mut(&event.link(network)?)
        }
    }

    /// Assigns a request to the handler that is free first. Returns the time at which the request
    /// completes, or `None` if requests take no time.
    #[inline]
    pub(crate) fn occupy_handler(&mut self, now: SimTime) -> Option<SimTime> {
        if matches!(self.service_time, Sampler::Constant(SimDuration::ZERO))
            && self.disk_delay.is_zero()
        {
            return None;
        }

        let free_at = self.handlers_free_at.iter_mut().min()?;
        if *free_at > now + QUEUE_TIME_MAX {
            self.saturated_until = Some(*free_at);
        }
        *free_at = now.max(*free_at) + self.service_time.sample() + self.disk_delay;
        Some(*free_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(service_ms: u64) -> Machine {
        let service_time = Distribution::Constant(SimDuration::from_millis(service_ms));
        let spec = BrokerSpec {
            service_time,
            io_threads: 2,
            ..BrokerSpec::new(1)
        };
        let profile: isrlab_protocol::Profile = "kafka-4.4".parse().unwrap();
        Machine::new(
            &spec,
            &profile.defaults,
            SimDuration::from_secs(10),
            TimerPhases::Fixed,
            &Streams::new(1),
        )
    }

    #[test]
    fn requests_wait_for_a_free_handler() {
        let mut busy = machine(10);
        let done = [0, 1, 2, 3, 4].map(|at| {
            busy.occupy_handler(SimTime::from_millis(at))
                .unwrap()
                .as_millis()
        });
        assert_eq!(done, [10, 11, 20, 21, 30]);
        assert_eq!(machine(0).occupy_handler(SimTime::ZERO), None);
    }

    #[test]
    fn pauses_nest() {
        let mut machine = machine(0);
        assert!(machine.pause(0) && !machine.pause(1));
        assert!(!machine.resume(0) && machine.is_paused());
        assert!(machine.resume(1) && !machine.is_paused() && !machine.resume(1));
    }
}
