//! The last phase of a run. The load has stopped, and the cluster runs on until its result is known.
//!
//! The cluster has *settled* once no record, election, operation or reader is left to wait for. Anything that is
//! still open at the time limit becomes a [`CutShort`]: a reason why a longer run may have another result.
//!
//! A broker or follower is *silent* if the controller or its leader no longer hears from it, but has not timed it
//! out yet. The run waits for that too.
//!
//! See "Runs settle" in docs/reference/verdicts.md.

use std::collections::BTreeMap;

use super::{Cluster, RunEnd, WORK_PER_CHECK, view};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Change, Event, IsrChangeKind, Observer, Tee};
use crate::hardware::scheduled::Scheduled;
use crate::history::HistoryChecker;
use crate::summary::CutShort;
use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Host, clock_ms};

/// The time between two checks whether the cluster has settled. It doubles up to the maximum.
const POLL_MIN: SimDuration = SimDuration::from_millis(1);
const POLL_MAX: SimDuration = SimDuration::from_millis(100);

/// A node is silent if it made no contact in this many of its periods before the end of the load, nor since.
/// With a single period, a message that is only a little late would count as silence.
const SILENT_PERIODS: u64 = 2;
/// The run waits this many times `replica.lag.time.max.ms` for a silent follower to leave the ISR. It needs a
/// limit, because a follower that has all records can stay for ever (KAFKA-7152).
const REMOVAL_LAG_TIMES: u64 = 2;

/// Collects the first election or ISR shrink of each partition after the end of the load.
#[derive(Default)]
struct LateChanges {
    first: BTreeMap<PartitionIndex, CutShort>,
}

impl Observer for LateChanges {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let (partition, reason) = match event {
            Event::Change(Change::Election(election)) => (
                election.partition,
                CutShort::LeaderChanged(election.partition, at),
            ),
            Event::Change(Change::Isr(change)) if change.kind == IsrChangeKind::Shrink => {
                (change.partition, CutShort::IsrShrank(change.partition, at))
            }
            _ => return,
        };
        self.first.entry(partition).or_insert(reason);
    }
}

/// The result of [`Cluster::settle`].
pub(crate) struct Settled {
    pub end: RunEnd,
    pub at: SimTime,
    /// The reasons why the run was too short, apart from open outages. The history checker finds those.
    pub cut_short: Vec<CutShort>,
}

impl Cluster {
    /// Continues after [`Self::run`] without load, for at most
    /// [`settling_limit`](crate::spec::ClusterSpec::settling_limit).
    pub(crate) fn settle(
        &mut self,
        checker: &mut HistoryChecker,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Settled {
        // Ask now, because even a slow reader catches up once the load has stopped.
        let slow_reader = self.environment.monitor.growing_backlog(&self.spec);
        self.is_settling = true;
        self.controller.stop_balancing();
        self.environment.network.cancel_waiting_holds();

        let mut changes = LateChanges::default();
        let observer = &mut Tee::new(&mut changes, observer);
        let mut now = self.spec.end_of_load();
        let limit = now + self.spec.settling_limit();
        let mut poll = POLL_MIN;
        let mut work = 0;
        let end = 'run: loop {
            if now == limit || (!checker.has_waiting_records() && self.is_settled(now)) {
                break RunEnd::Finished;
            }

            now = limit.min(now + poll);
            poll = POLL_MAX.min(poll * 2);
            let observer = &mut Tee::new(checker, observer);
            while let Some(&event) = self.environment.scheduler.pop_before(now) {
                let starts_load_or_fault = matches!(
                    event,
                    Scheduled::Arrival(_) | Scheduled::FaultStarts(_) | Scheduled::AwaitMessage(_)
                );
                if !starts_load_or_fault {
                    self.step(&event, observer);
                }

                work += 1;
                if work % WORK_PER_CHECK == 0
                    && let Some(end) = self.early_end(self.now(), keep_going)
                {
                    now = self.now();
                    break 'run end;
                }
            }
        };

        // The results need the lags of this moment, which can lie between two periodic checks.
        if self.now() > self.spec.end_of_load() {
            self.check_lags(&mut Tee::new(checker, observer));
        }

        Settled {
            end,
            at: now,
            cut_short: self.reasons_cut_short(changes, slow_reader),
        }
    }

    /// Lists what changed after the load, or is still open. `slow_reader` was falling behind when the load ended.
    fn reasons_cut_short(
        &self,
        changes: LateChanges,
        slow_reader: Option<CutShort>,
    ) -> Vec<CutShort> {
        self.faults
            .unfinished_operations()
            .chain(changes.first.into_values())
            .chain(self.unsettled())
            .chain(slow_reader)
            .collect()
    }

    /// Returns the faults whose first occurrence outlasts the load. The metrics show only a part of their cost.
    pub(crate) fn unfinished_faults(&self) -> impl Iterator<Item = CutShort> {
        self.faults.outlasting(self.spec.end_of_load())
    }

    /// Whether nothing is left to wait for, apart from the records of producers.
    fn is_settled(&self, now: SimTime) -> bool {
        let waits_for_node = self.faults.is_operating()
            || self.voters.are_awaited()
            || self.voters.await_commit(&self.controller)
            || self.stopping_broker().is_some()
            || self.silent_broker(self.spec.end_of_load()).is_some();

        // This runs at each poll, so the checks that scan every partition come last.
        !waits_for_node && self.unsettled().next().is_none() && !self.has_silent_member(now)
    }

    /// Returns the partitions, readers and brokers that the run still waits for.
    fn unsettled(&self) -> impl Iterator<Item = CutShort> {
        let quorum = self.voters.lacks_majority().then_some(CutShort::NoMajority);
        quorum
            .into_iter()
            .chain(self.unsettled_partitions())
            .chain(self.reader_behind().map(CutShort::Backlog))
            .chain(
                self.silent_broker(self.spec.end_of_load())
                    .map(CutShort::SilentBroker),
            )
            .chain(self.stopping_broker().map(CutShort::Shutdown))
    }

    /// Returns the controller's leader of a partition, if that replica has taken over.
    pub(super) fn acting_leader(&self, partition: PartitionIndex) -> Option<Host> {
        view!(self).acting_leader(&self.controller, partition)
    }

    /// Returns the partitions whose final replicas or final log are not known yet.
    fn unsettled_partitions(&self) -> impl Iterator<Item = CutShort> {
        view!(self).partitions().filter_map(|partition| {
            let state = self.controller.state().partition(partition)?;
            // A starting broker takes over a moment before it accepts connections.
            let leader = self.acting_leader(partition);
            let has_leader = leader.is_some_and(|host| self.brokers[host.broker].is_serving());

            // Only the next leader shows which records have survived.
            let has_records = self.environment.monitor.tracker().has_committed(partition);
            if !has_leader && (has_records || self.may_get_leader(partition, state.leader)) {
                Some(CutShort::NoLeader(partition))
            } else {
                let reason = CutShort::Reassignment(partition);
                state.is_reassigning().then_some(reason)
            }
        })
    }

    /// Whether a replica's broker is still starting, or runs and is the `elected` leader.
    fn may_get_leader(&self, partition: PartitionIndex, elected: Option<BrokerIndex>) -> bool {
        (0..self.brokers.len() as u16)
            .map(BrokerIndex)
            .filter(|&broker| self.brokers[broker].is_running())
            .filter(|&broker| !self.brokers[broker].is_serving() || elected == Some(broker))
            .any(|broker| view!(self).host_on(broker, partition).is_some())
    }

    /// Returns the time of the earliest contact that shows that a node is not silent. The node
    /// normally makes contact once per `period`.
    fn contact_needed_from(&self, period: SimDuration, end_of_load: SimTime) -> SimTime {
        // A message that was in flight when the last fault began proves nothing.
        let last_fault = self.faults.last_fault();
        let after_fault = last_fault.map_or(SimTime::ZERO, |at| at + period);
        after_fault.max(end_of_load - period * SILENT_PERIODS)
    }

    /// Returns the `broker.id` of a broker that still has its session, although the controller does not hear from it.
    pub(super) fn silent_broker(&self, end_of_load: SimTime) -> Option<i32> {
        let controller = self.controller.state();
        let contact_min =
            TimeMs::from(self.contact_needed_from(self.config.heartbeat_interval(), end_of_load));
        let silent = (0..self.brokers.len() as u16)
            .map(BrokerIndex)
            .find(|&broker| {
                // A broker that is fenced and has exited can keep its session, but the end of that changes nothing.
                let is_gone = !self.brokers[broker].is_running()
                    && self.environment.monitor.tracker().is_fenced(broker);
                !is_gone
                    && controller.session_owner(broker).is_some()
                    && controller
                        .last_contact_ms(broker)
                        .is_none_or(|contact| contact < contact_min)
            });
        silent.map(|broker| self.spec.brokers[broker].id)
    }

    /// Returns the `broker.id` of a broker that is shutting down. It can still lead partitions.
    fn stopping_broker(&self) -> Option<i32> {
        let index = self
            .brokers
            .iter()
            .position(|broker| broker.is_running() && broker.is_stopping())?;
        Some(self.spec.brokers[index].id)
    }

    /// Whether a follower is still in an ISR, although its leader does not hear from it.
    fn has_silent_member(&self, now: SimTime) -> bool {
        let settings = &self.spec.replication;
        if now > self.spec.end_of_load() + settings.replica_lag_time_max * REMOVAL_LAG_TIMES {
            return false;
        }

        let contact_min = clock_ms(
            self.contact_needed_from(settings.replica_fetch_wait_max, self.spec.end_of_load()),
        );
        view!(self)
            .partitions()
            .filter_map(|partition| self.acting_leader(partition))
            .any(|leader| {
                let broker = &self.brokers[leader.broker];
                let state = broker.replica(leader.replica).state();
                state.isr_followers().any(|slot| {
                    let follower = broker.follower(leader.replica, slot, &self.config);
                    follower.last_fetch_time.max(follower.last_caught_up) < contact_min
                })
            })
    }
}
