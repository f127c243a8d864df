//! Collects the totals of a run into a [`RunSummary`].
//!
//! The monitor has counted most of them. This file adds those of clients, faults and hardware. The *history*,
//! which says what became of each record, comes from the history checker instead.

use super::{Cluster, view};
use crate::engine::SimTime;
use crate::event::Observer;
use crate::monitor::{ClusterState, Reporter};
use crate::summary::{DownForGood, RunSummary};
use isrlab_protocol::controller::kraft::PartitionState;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};

/// Borrows the fields of a [`ClusterState`], so that the monitor stays mutable.
macro_rules! cluster_state {
    ($cluster:expr) => {
        &ClusterState {
            spec: &$cluster.spec,
            view: *view!($cluster),
            records: &$cluster.arena.records,
            pending_moves: $cluster.faults.pending_moves().collect(),
        }
    };
}

impl Cluster {
    /// Returns the totals so far, without the history. The run can continue.
    pub(crate) fn snapshot(&mut self, now: SimTime) -> RunSummary {
        // The faults without a length end here.
        self.environment.monitor.request_scan();
        self.measure_lags();
        self.summary(now)
    }

    /// Ends the run. Returns its totals, without the history.
    pub(crate) fn finish(&mut self, now: SimTime, observer: &mut dyn Observer) -> RunSummary {
        let out = &mut Reporter {
            config: &self.config,
            now,
            observer,
        };
        let monitor = &mut self.environment.monitor;
        monitor.finish(view!(self), &self.controller, out);
        self.summary(now)
    }

    /// Returns the totals that the run has if it ends at `now`.
    fn summary(&self, now: SimTime) -> RunSummary {
        let mut summary = self.environment.monitor.summary(cluster_state!(self), now);
        for group in &self.share_groups {
            group.add_counts(&mut summary.lag);
        }

        self.faults.add_totals(&mut summary, view!(self));
        summary.restart_loops = self.faults.restart_loops(&self.spec);
        summary.has_lost_metadata = self.voters.has_lost_metadata;
        summary.brokers_down_for_good = self
            .faults
            .never_restarted()
            .iter()
            .filter(|&&broker| !self.brokers[broker].is_running())
            .map(|&broker| self.down_for_good(broker, |_| true))
            .collect();
        let (not_back, starting): (Vec<_>, Vec<_>) = (0..self.brokers.len() as u16)
            .map(BrokerIndex)
            .filter(|broker| {
                !self.brokers[*broker].is_serving()
                    && !self.faults.never_restarted().contains(broker)
            })
            .partition(|&broker| self.has_failed_to_start(broker));
        summary.has_pending_start = !starting.is_empty();
        summary.brokers_not_back = not_back
            .into_iter()
            .map(|broker| {
                self.down_for_good(broker, |state| {
                    state.leader.is_none() || !state.isr.contains(&broker)
                })
            })
            .collect();
        summary.throttled = self.throttle_usages();
        summary.exercised.has_throttle = self.spec.has_throttle();

        summary.resources = self.environment.network.usage(now);
        summary
    }

    /// Whether a broker that serves no requests has had its chance: a start of it has ended, or has taken very long.
    fn has_failed_to_start(&self, broker: BrokerIndex) -> bool {
        let returned_at = self.environment.monitor.tracker().returned_at(broker);
        let restarts = self.environment.machines[broker].restarts.iter();
        let mut attempts = restarts.filter(|&&at| Some(at) > returned_at);
        attempts.next().is_some_and(|&first| {
            attempts.next().is_some()
                || !self.brokers[broker].is_running()
                || (self.now() - first > self.spec.quiet_time()
                    && !self.brokers[broker].is_recovering())
        })
    }

    /// Describes a broker that never returns, with those of its partitions for which `is_listed` is true.
    fn down_for_good(
        &self,
        broker: BrokerIndex,
        is_listed: impl Fn(&PartitionState) -> bool,
    ) -> DownForGood {
        let has_replica = |&partition: &PartitionIndex| {
            let state = self.controller.state().partition(partition);
            state.is_some_and(|state| state.replicas.contains(&broker) && is_listed(state))
        };
        DownForGood {
            id: self.spec.brokers[broker].id,
            partitions: view!(self).partitions().filter(has_replica).collect(),
        }
    }

    /// Returns for each partition when a bottleneck on or between its brokers was last full.
    /// It is `None` if one of its replicas has stopped working, which no bottleneck explains.
    pub(crate) fn last_at_capacity(
        &self,
        summary: &RunSummary,
    ) -> impl Iterator<Item = Option<SimTime>> {
        let full: Vec<_> = summary.full_resources().collect();
        view!(self).partitions().map(move |partition| {
            let state = self.controller.state().partition(partition)?;

            let has_broken_replica = state
                .replicas
                .iter()
                .filter_map(|&broker| view!(self).host_on(broker, partition))
                .any(|host| {
                    let broker = &self.brokers[host.broker];
                    !broker.is_running() || broker.replica(host.replica).has_failed()
                });
            if has_broken_replica {
                return None;
            }

            // A bottleneck is a shared resource, or the request handlers of a machine.
            let brokers: Vec<_> = state
                .replicas
                .iter()
                .map(|&broker| &self.spec.brokers[broker])
                .collect();
            let needed = full.iter().filter(|usage| usage.resource.serves(&brokers));
            let machines = state
                .replicas
                .iter()
                .map(|&broker| &self.environment.machines[broker]);
            let handlers_full_at = machines.filter_map(|machine| machine.saturated_until);
            let resources_full_at = needed.filter_map(|usage| usage.last_full);
            resources_full_at.chain(handlers_full_at).max()
        })
    }

    /// Measures how far replicas and consumers are behind.
    #[cold]
    pub(super) fn read_backlog(&mut self, now: SimTime) {
        let monitor = &mut self.environment.monitor;
        monitor.read_backlogs(cluster_state!(self), now);
    }
}
