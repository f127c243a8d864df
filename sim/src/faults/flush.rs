//! Follows the flushes that `flush.messages` and `flush.ms` demand, so that a power loss keeps the flushed records.
//!
//! The *recovery point* of a log is its end offset at its last flush. A broker checks `flush.messages` after each
//! append (`UnifiedLog.append`), and `flush.ms` in a periodic task (`LogManager.flushDirtyLogs`).
//!
//! A flush takes no time here, so only a power loss can show it. The periodic task therefore needs no timer: each log
//! makes up for the past checks before it changes or is read.

use crate::engine::{SimDuration, SimTime, Streams};
use crate::event::BrokerChangeKind;
use crate::spec::{ClusterSpec, FlushPolicy};
use isrlab_protocol::Offset;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Broker, Host, Replica};

/// The time from a broker's start to its first check of `flush.ms` (`log.initial.task.delay.ms`).
const FIRST_CHECK_DELAY: SimDuration = SimDuration::from_secs(30);

/// One replica's log.
#[derive(Clone, Debug)]
struct Log {
    policy: FlushPolicy,
    end: Offset,
    recovery_point: Offset,
    /// When the recovery point last rose, or the broker started.
    flushed_at: SimTime,
    /// The broker's next check of `flush.ms`.
    next_check: SimTime,
}

impl Log {
    fn flush(&mut self, at: SimTime) {
        // A flush without new records does not count (`LocalLog.markFlushed`).
        if self.end > self.recovery_point {
            self.recovery_point = self.end;
            self.flushed_at = at;
        }
    }

    /// Does the checks of `flush.ms` up to `now`, or skips them unless the broker `was_active`.
    fn check_until(&mut self, now: SimTime, was_active: bool) {
        let (Some(age), Some(interval)) = (self.policy.age, self.policy.check_interval) else {
            return;
        };
        if now < self.next_check {
            return;
        }

        // The log has not changed since `next_check`, so only the first check that finds it old enough matters.
        let first = self.next_check;
        let wait = (self.flushed_at + age).max(first) - first;
        let due = first + interval * wait.as_nanos().div_ceil(interval.as_nanos());
        if was_active && due <= now {
            self.flush(due);
        }

        let past_checks = (now - first).as_nanos() / interval.as_nanos() + 1;
        self.next_check = first + interval * past_checks;
    }
}

/// The logs of one broker, by replica index.
#[derive(Clone, Debug)]
struct BrokerLogs {
    logs: Vec<Log>,
    is_running: bool,
    is_paused: bool,
}

impl BrokerLogs {
    fn is_active(&self) -> bool {
        self.is_running && !self.is_paused
    }

    fn check_until(&mut self, now: SimTime) {
        let was_active = self.is_active();
        for log in &mut self.logs {
            log.check_until(now, was_active);
        }
    }
}

/// The recovery points of all logs.
#[derive(Clone, Debug)]
pub(super) struct Flushes {
    brokers: Vec<BrokerLogs>,
}

impl Flushes {
    /// Returns the state at time 0, when all records are flushed.
    pub(super) fn new(spec: &ClusterSpec, brokers: &[Broker], streams: &Streams) -> Self {
        let policies: Vec<_> = spec
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|_| topic.storage.flush))
            .collect();

        let mut all = Vec::new();
        for (broker, broker_spec) in brokers.iter().zip(&spec.brokers) {
            let actor = format!("broker {}", broker_spec.id);
            let first_check =
                |interval| spec.timer_phases.first(streams, &actor, "flush", interval);
            let log_of = |replica: &Replica| {
                let policy = policies[replica.partition().index()];
                let end = replica.log().log_end_offset;
                Log {
                    policy,
                    end,
                    recovery_point: end,
                    flushed_at: SimTime::ZERO,
                    next_check: policy.check_interval.map_or(SimTime::MAX, first_check),
                }
            };
            all.push(BrokerLogs {
                logs: broker.replicas().iter().map(log_of).collect(),
                is_running: true,
                is_paused: false,
            });
        }
        Flushes { brokers: all }
    }

    /// Handles an append or a truncation.
    pub(super) fn on_log_end(&mut self, host: Host, end: Offset, now: SimTime) {
        let broker = &mut self.brokers[host.broker.index()];
        let was_active = broker.is_active();
        let log = &mut broker.logs[host.replica.index()];
        log.check_until(now, was_active);

        log.end = end;
        log.recovery_point = log.recovery_point.min(end);
        let unflushed = end - log.recovery_point;
        if log.policy.records.is_some_and(|limit| unflushed >= limit) {
            log.flush(now);
        }
    }

    /// Handles a change of a broker's process. A stopped or paused broker flushes nothing.
    pub(super) fn on_process(&mut self, broker: BrokerIndex, kind: BrokerChangeKind, now: SimTime) {
        let broker = &mut self.brokers[broker.index()];
        broker.check_until(now);

        match kind {
            BrokerChangeKind::Paused => broker.is_paused = true,
            BrokerChangeKind::Resumed => broker.is_paused = false,
            BrokerChangeKind::Stopped => broker.is_running = false,
            BrokerChangeKind::Started => {
                broker.is_running = true;
                for log in &mut broker.logs {
                    log.flushed_at = now;
                    log.next_check = now + FIRST_CHECK_DELAY;
                }
            }
            _ => {}
        }
    }

    /// Returns the recovery point of each log of a broker, by replica index.
    pub(super) fn recovery_points(&mut self, broker: BrokerIndex, now: SimTime) -> Vec<Offset> {
        let broker = &mut self.brokers[broker.index()];
        broker.check_until(now);
        broker.logs.iter().map(|log| log.recovery_point).collect()
    }
}
