//! The last phase of a run. The load has stopped, and the cluster runs on until its result is known.
//!
//! See "Runs settle" in docs/reference/verdicts.md.

use std::collections::BTreeMap;

use super::{Cluster, RunEnd, WORK_PER_CHECK, view};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Change, Event, IsrChangeKind, Observer, Tee};
use crate::hardware::scheduled::Scheduled;
use crate::history::HistoryChecker;
use crate::protocol::TimeMs;
use crate::protocol::controller::{BrokerIndex, PartitionIndex};
use crate::protocol::node::{Host, clock_ms};
use crate::summary::CutShort;

/// The time between two checks whether the cluster has settled. It doubles up to the maximum.
const POLL_MIN: SimDuration = SimDuration::from_millis(1);
const POLL_MAX: SimDuration = SimDuration::from_millis(100);

/// The first election or shrink of each partition.
#[derive(Default)]
struct LateChanges(BTreeMap<PartitionIndex, CutShort>);

impl Observer for LateChanges {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let (partition, reason) = match event {
            Event::Change(Change::Election(it)) => {
                (it.partition, CutShort::LeaderChanged(it.partition, at))
            }
            Event::Change(Change::Isr(it)) if it.kind == IsrChangeKind::Shrink => {
                (it.partition, CutShort::IsrShrank(it.partition, at))
            }
            _ => return,
        };
        self.0.entry(partition).or_insert(reason);
    }
}

/// The result of [`Cluster::settle`].
pub(crate) struct Settled {
    pub end: RunEnd,
    pub at: SimTime,
    /// Without the open outages, which the history checker finds.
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
        let growing = self.environment.monitor.reader_falling_behind(&self.spec);
        self.is_settling = true;
        self.controller.stop_balancing();
        self.environment.network.cancel_waiting_holds();
        let mut changes = LateChanges::default();
        let observer = &mut Tee::new(&mut changes, observer);
        let mut now = self.spec.end_of_load();
        let limit = now + self.spec.settling_limit();
        let (mut poll, mut work) = (POLL_MIN, 0);
        let end = 'run: loop {
            if now == limit || (!checker.has_waiting_records() && self.is_settled(now)) {
                break RunEnd::Finished;
            }
            now = limit.min(now + poll);
            poll = POLL_MAX.min(poll * 2);
            let observer = &mut Tee::new(checker, observer);
            while let Some(&event) = self.environment.scheduler.pop_before(now) {
                if !matches!(
                    event,
                    Scheduled::Arrival(_) | Scheduled::FaultStarts(_) | Scheduled::AwaitMessage(_)
                ) {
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
        if self.now() > self.spec.end_of_load() {
            self.check_lags(&mut Tee::new(checker, observer));
        }
        let operations = self.operators.values().filter(|it| it.is_unfinished());
        let cut_short = operations
            .map(|it| CutShort::Operation(it.summary.name.clone()))
            .chain(changes.0.into_values())
            .chain(self.unsettled())
            .chain(growing.map(CutShort::GrowingBacklog))
            .collect();
        Settled {
            end,
            at: now,
            cut_short,
        }
    }

    /// Returns the faults whose first occurrence outlasts the load. The metrics show only a part of their cost.
    pub(crate) fn unfinished_faults(&self) -> impl Iterator<Item = CutShort> {
        self.faults.iter().filter_map(|fault| {
            let end = fault.first_end?;
            (end > self.spec.end_of_load()).then(|| CutShort::Fault(fault.spec.name.clone(), end))
        })
    }

    /// Whether nothing is left to wait for, apart from the records of producers.
    fn is_settled(&self, now: SimTime) -> bool {
        !self.operators.values().any(|it| it.has_next_poll)
            && self.unsettled().next().is_none()
            && !self.has_silent_member(now)
    }

    /// Returns the partitions, readers and brokers that the run still waits for.
    fn unsettled(&self) -> impl Iterator<Item = CutShort> {
        let quorum = self.quorum.lacks_majority().then_some(CutShort::NoMajority);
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
        let leader = self.controller.state().partition(partition)?.leader?;
        let host = self.host_on(leader, partition)?;
        let replica = self.brokers[leader].replica(host.replica);
        replica.state().is_leading().then_some(host)
    }

    /// Returns the partitions whose final replicas or final log are not known yet.
    fn unsettled_partitions(&self) -> impl Iterator<Item = CutShort> {
        view!(self).partitions().filter_map(|partition| {
            let state = self.controller.state().partition(partition)?;
            // Only the next leader shows which records have survived.
            if self.acting_leader(partition).is_none()
                && self.environment.monitor.has_committed(partition)
            {
                Some(CutShort::NoLeader(partition))
            } else {
                let reason = CutShort::Reassignment(partition);
                state.is_reassigning().then_some(reason)
            }
        })
    }

    /// Returns the time of the earliest contact that shows that a node is not silent. The node
    /// normally makes contact once per `period`.
    fn contact_needed_from(&self, period: SimDuration, end_of_load: SimTime) -> SimTime {
        // A message that was in flight when the last fault began proves nothing.
        let after_fault = self.last_fault.map_or(SimTime::ZERO, |at| at + period);
        after_fault.max(end_of_load - period * 2)
    }

    /// Returns the `broker.id` of a broker that still has its session, although the controller does not hear from it.
    pub(super) fn silent_broker(&self, end_of_load: SimTime) -> Option<i32> {
        let controller = self.controller.state();
        let needed =
            TimeMs::from(self.contact_needed_from(self.config.heartbeat_interval(), end_of_load));
        let silent = (0..self.brokers.len() as u16).map(BrokerIndex).find(|&id| {
            controller.session_owner(id).is_some() && controller.last_contact_ms(id) < Some(needed)
        });
        silent.map(|id| self.spec.brokers[id].id)
    }

    /// Returns the `broker.id` of a broker that is shutting down. It can still lead partitions.
    fn stopping_broker(&self) -> Option<i32> {
        let mut brokers = self.brokers.iter();
        let index = brokers.position(|it| it.is_running() && it.is_stopping())?;
        Some(self.spec.brokers[index].id)
    }

    /// Whether a follower is still in an ISR, although its leader does not hear from it.
    fn has_silent_member(&self, now: SimTime) -> bool {
        let settings = &self.spec.replication;
        // A follower that has all records can stay for ever (KAFKA-7152).
        if now > self.spec.end_of_load() + settings.replica_lag_time_max * 2 {
            return false;
        }
        let needed = clock_ms(
            self.contact_needed_from(settings.replica_fetch_wait_max, self.spec.end_of_load()),
        );
        let mut leaders = view!(self)
            .partitions()
            .filter_map(|it| self.acting_leader(it));
        leaders.any(|leader| {
            let broker = &self.brokers[leader.broker];
            let state = broker.replica(leader.replica).state();
            state.isr_followers().any(|slot| {
                let follower = broker.follower(leader.replica, slot, &self.config);
                follower.last_fetch_time.max(follower.last_caught_up) < needed
            })
        })
    }
}
