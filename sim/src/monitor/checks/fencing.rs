//! The two limits on the time at which a silent broker is fenced.
//!
//! The property `fenced-in-time`: a silent broker is fenced within its session timeout and one check period.
//! With ZooKeeper, its session ends within that time.
//!
//! The checker uses only the times at which heartbeats are accepted, not the controller's sessions. It measures them on
//! a clock that runs only while a KRaft controller is active, and waits for no commit. A new controller gives each broker the full time again.
//! ZooKeeper never fails, so its clock always runs.
//!
//! For example, the last heartbeat arrives at 5 s, and the limit is 10 s. If the controller pauses for 3 s in between,
//! the broker must be fenced by 18 s.
//!
//! The property `fenced-after-session`: a KRaft controller waits for the whole session timeout (KIP-631). That time
//! counts from the last heartbeat, or from a later failover. It includes pauses, because sessions expire during them.

use crate::engine::{SimDuration, SimTime};
use crate::event::{Cause, Evaluation, Evaluations};
use crate::monitor::report::Reporter;
use crate::suspects::{self, Clue};
use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::kraft::SessionRule;
use isrlab_protocol::controller::{BrokerIndex, ControllerRules, PartitionIndex};
use isrlab_protocol::node::{Config, ControllerNode};
use isrlab_protocol::properties::Property;

/// ZooKeeper ends sessions at multiples of its `tickTime`, which has this default.
const ZOOKEEPER_TICK: SimDuration = SimDuration::from_secs(3);
/// From Kafka 4.0 on, the controller checks the sessions this often per session timeout.
const CHECKS_PER_SESSION: u64 = 8;
/// Such a check fences one broker, and continues with the next after this time.
const NEXT_BROKER_DELAY: SimDuration = SimDuration::from_millis(10);
/// The controller counts whole milliseconds, and a session is still valid in its last one.
const ROUNDING: SimDuration = SimDuration::from_millis(1);

/// Returns the longest time for which a silent broker may count as alive.
fn silence_max(config: &Config) -> SimDuration {
    let timeout = config.session_timeout();
    let check_period = match config.profile.controller {
        ControllerRules::ZooKeeper(_) => ZOOKEEPER_TICK,
        ControllerRules::Kraft(rules) if rules.sessions == SessionRule::Heartbeat => {
            let other_brokers = config.brokers as u64 - 1;
            timeout / CHECKS_PER_SESSION + NEXT_BROKER_DELAY * other_brokers
        }
        // Up to 3.9, the check runs when the first session ends.
        ControllerRules::Kraft(_) => SimDuration::ZERO,
    };
    timeout + check_period + ROUNDING
}

/// For how long each broker has been silent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Silences {
    /// The time for which sessions could expire, up to `read_at`.
    clock: SimDuration,
    read_at: SimTime,
    /// By broker: the `clock` at its last contact; `None` once its silence has been judged.
    since: Vec<Option<SimDuration>>,
    /// No broker is silent for its session timeout before the `clock` has this value.
    next_check: SimDuration,
    /// By broker: the time of its last heartbeat, or of a later failover.
    renewed_at: Vec<SimTime>,
    /// By broker: whether its fencing was requested since it was last unfenced.
    is_fence_requested: Vec<bool>,
}

impl Silences {
    /// Returns the state at time 0, when each broker has a session.
    pub(crate) fn new(brokers: usize) -> Self {
        Silences {
            since: vec![Some(SimDuration::ZERO); brokers],
            renewed_at: vec![SimTime::ZERO; brokers],
            is_fence_requested: vec![false; brokers],
            ..Silences::default()
        }
    }

    /// Records a heartbeat or a registration.
    pub(crate) fn on_contact(&mut self, broker: BrokerIndex) {
        self.since[broker] = Some(self.clock);
    }

    pub(crate) fn on_heartbeat(&mut self, broker: BrokerIndex, now: SimTime) {
        self.on_contact(broker);
        self.renewed_at[broker] = now;
    }

    pub(crate) fn on_fence_requested(&mut self, broker: BrokerIndex) {
        self.is_fence_requested[broker] = true;
    }

    pub(crate) fn on_unfenced(&mut self, broker: BrokerIndex) {
        self.is_fence_requested[broker] = false;
    }

    pub(crate) fn on_failover(&mut self, config: &Config, now: SimTime) {
        if !config.profile.controller.has_zookeeper() {
            self.since.fill(Some(self.clock));
            self.renewed_at.fill(now);
        }
    }

    /// Checks `fenced-after-session` for a broker that was unfenced until now.
    pub(crate) fn check_session_expired(
        &self,
        broker: BrokerIndex,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        if config.profile.controller.has_zookeeper() || self.is_fence_requested[broker] {
            return;
        }

        let silence = out.now - self.renewed_at[broker];
        let holds = silence >= config.session_timeout();
        out.judge(reported, partition_on(broker, config))
            .record(Property::FencedAfterSession, holds.into());
    }

    /// Checks `fenced-in-time`. Call it before each handler of the controller, and at the end of a run.
    /// The controller has then been in its current state ever since the previous call.
    pub(crate) fn check_fencing(
        &mut self,
        controller: &ControllerNode,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        if controller.is_active() || config.profile.controller.has_zookeeper() {
            self.clock += controller.decided_until(out.now) - self.read_at;
        }
        self.read_at = out.now;
        let clock = self.clock;
        if clock < self.next_check {
            return;
        }

        let timeout = config.session_timeout();
        let state = controller.state();
        let now_ms = TimeMs::from(out.now);
        let mut earliest = clock;
        for broker in (0..config.brokers as u16).map(BrokerIndex) {
            let Some(since) = self.since[broker] else {
                continue;
            };

            let silence = clock - since;
            let is_alive = || state.considers_alive(broker, now_ms, controller.is_active());
            let evaluation = if silence >= timeout && !is_alive() {
                Evaluation::Held
            } else if silence > silence_max(config) {
                Evaluation::Violated(suspect(config))
            } else {
                earliest = earliest.min(since);
                continue;
            };

            self.since[broker] = None;
            let partition = partition_on(broker, config);
            out.judge(reported, partition)
                .record(Property::FencedInTime, evaluation);
        }
        self.next_check = earliest + timeout;
    }
}

/// Returns the known cause of a violation. A repetition with its fix must still confirm it.
fn suspect(config: &Config) -> Cause {
    suspects::suspect(Clue::FencedLate, config.profile.defects)
        .map_or(Cause::Unknown, Cause::Defect)
}

/// Returns the partition under which a broker's result is reported: the first with a replica there, or else the first.
fn partition_on(broker: BrokerIndex, config: &Config) -> PartitionIndex {
    let index = config
        .partitions
        .iter()
        .position(|partition| partition.slot_of(broker).is_some());
    PartitionIndex(index.unwrap_or(0) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::fixture::Fixture;

    const BROKER: BrokerIndex = BrokerIndex(1);

    #[test]
    fn a_broker_is_fenced_only_after_its_session_or_on_request() {
        let fixture = Fixture::new();
        let fence = |silences: &Silences, now| {
            fixture.results(now, |reported, out| {
                silences.check_session_expired(BROKER, reported, out)
            })
        };
        let heartbeat = SimTime::from_secs(5);
        let expiry = heartbeat + fixture.view().config.session_timeout();
        let mut silences = Silences::new(3);
        silences.on_heartbeat(BROKER, heartbeat);

        let property = Property::FencedAfterSession;
        assert_eq!(fence(&silences, expiry), [(property, Evaluation::Held)]);
        assert_eq!(
            fence(&silences, expiry - ROUNDING),
            [(property, false.into())]
        );
        silences.on_fence_requested(BROKER);
        assert_eq!(fence(&silences, heartbeat), []);
    }

    #[test]
    fn a_silent_broker_that_stays_alive_is_reported_once() {
        let fixture = Fixture::new();
        let mut silences = Silences::new(3);
        let mut violations = |now| {
            let results = fixture.results(now, |reported, out| {
                silences.check_fencing(fixture.controller(), reported, out)
            });
            let is_violation =
                |result: &&_| matches!(result, (Property::FencedInTime, Evaluation::Violated(_)));
            results.iter().filter(is_violation).count()
        };

        // The fixture's controller never runs, so it fences none of the three brokers.
        let limit = SimTime::ZERO + silence_max(fixture.view().config);
        assert_eq!(violations(limit), 0);
        assert_eq!(violations(limit + ROUNDING), 3);
        assert_eq!(violations(limit + SimDuration::from_secs(60)), 0);
    }
}
