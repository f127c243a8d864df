//! The statistics of a run.
//!
//! [`Stats`] counts what has happened, and times the periods that are open. Reading a summary changes nothing, so the
//! run can go on afterwards. Code outside the monitor can only add to the statistics.

mod catch_up;
mod consumer;
mod count;
mod exposure;
mod extremes;
mod isr;
mod lag;
mod lag_sums;
mod shutdowns;
mod stalls;

use std::collections::BTreeMap;

use catch_up::BacklogReadings;
use exposure::Exposures;
pub(crate) use exposure::{Action, ActionTarget, Awaited};
use isr::Departures;
use lag::Lags;
use shutdowns::Shutdowns;
use stalls::Stalls;

use super::tracker::{Readers, Tracker, first_leaders};
use crate::engine::{SimDuration, SimTime};
use crate::spec::ClusterSpec;
use crate::summary::RunSummary;
use crate::view::View;
use isrlab_protocol::ReplicaSlot;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Broker, Config};
use isrlab_protocol::records::Records;

/// A replica that leaves an ISR less than this long before the end has no chance to rejoin. It is
/// the default of `replica.fetch.backoff.ms`.
const REJOIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The parts of the cluster that a reading of the backlogs needs.
pub(crate) struct ClusterState<'a> {
    pub spec: &'a ClusterSpec,
    pub view: View<'a>,
    pub records: &'a Records,
    /// The target of each reassignment that an operator has not requested yet.
    pub pending_moves: BTreeMap<PartitionIndex, &'a [BrokerIndex]>,
}

/// The bytes that a broker has got from leaders in one second of the run.
#[derive(Clone, Copy, Debug, Default)]
struct ReplicatedBytes {
    second: u64,
    bytes: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Stats {
    /// The counts so far, without the open periods.
    totals: RunSummary,
    /// One for each partition.
    departures: Vec<Departures>,
    stalls: Stalls,
    shutdowns: Shutdowns,
    /// The latest second in which each broker got a fetch response.
    replicated: Vec<ReplicatedBytes>,
    backlog: BacklogReadings,
    pub(super) lags: Lags,
    pub(super) exposure: Exposures,
}

impl Stats {
    pub(super) fn new(
        spec: &ClusterSpec,
        config: &Config,
        brokers: &[Broker],
        tracker: &Tracker,
    ) -> Self {
        let partitions = config.partitions.len();
        let mut stats = Stats {
            totals: RunSummary::default(),
            departures: tracker
                .partitions
                .iter()
                .map(|record| Departures::new(record.replicas))
                .collect(),
            stalls: Stalls::new(partitions),
            shutdowns: Shutdowns::default(),
            replicated: vec![ReplicatedBytes::default(); brokers.len()],
            backlog: BacklogReadings::new(spec),
            lags: Lags::new(spec, tracker),
            exposure: Exposures::new(spec, partitions, &tracker.readers.by_partition),
        };

        stats.totals.catch_up.was_out_of_sync = vec![false; partitions];
        for leader in first_leaders(config, brokers) {
            stats.on_role_changed(leader, SimTime::ZERO);
        }
        stats
    }

    /// Restarts the count of the scheduler's events.
    pub(super) fn begin(&mut self) {
        self.totals.events = 0;
    }

    /// Counts an event of the scheduler, and returns its number.
    #[inline(always)]
    pub(super) fn count_event(&mut self) -> u64 {
        self.totals.events += 1;
        self.totals.events
    }

    /// Makes the current event count as the `count` events whose work it does.
    pub(crate) fn count_merged_events(&mut self, count: usize) {
        self.totals.events += count as u64 - 1;
    }

    #[inline(always)]
    pub(super) fn fetches(&self) -> u64 {
        self.totals.fetches
    }

    /// Whether [`Self::measure_lags`] has work to do.
    #[inline(always)]
    pub(super) fn has_stale_lags(&self) -> bool {
        self.lags.is_stale() || self.exposure.is_stale()
    }

    /// Measures the lags that the last event may have changed, and finds the records that now meet a fault.
    #[inline(never)]
    pub(super) fn measure_lags(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) {
        if self.exposure.is_stale() {
            self.exposure.update(tracker, view, readers, now);
        }
        self.lags.measure(
            tracker,
            view,
            readers,
            &mut self.exposure,
            &mut self.totals,
            now,
        );
    }

    /// Measures how far replicas and consumers are behind. `has_read_to_end` tests the last fetch of a follower.
    pub(super) fn read_backlogs(
        &mut self,
        tracker: &Tracker,
        cluster: &ClusterState<'_>,
        has_read_to_end: impl Fn(PartitionIndex, ReplicaSlot) -> bool,
        now: SimTime,
    ) {
        self.backlog
            .read(tracker, cluster, has_read_to_end, &mut self.totals, now);
        self.lags.consumers.sample(now);
    }

    /// Names the first reader that is [falling behind](crate::summary::Backlog::is_falling_behind).
    pub(super) fn reader_falling_behind(&self, spec: &ClusterSpec) -> Option<String> {
        if let Some(index) = self.lags.consumers.first_falling_behind() {
            return Some(format!("consumer {}", spec.consumers[index].name));
        }

        let mut readers = self.totals.lag.readers.iter();
        let (name, reader) = readers.find(|(_, reader)| reader.backlog.is_falling_behind())?;
        Some(format!("{} {name}", reader.kind))
    }

    /// Returns the totals of a run that ends at `now`. The open periods count up to that time.
    pub(super) fn summary(&self, now: SimTime) -> RunSummary {
        let mut summary = RunSummary {
            duration_ns: now.as_nanos(),
            shutdown_max_ns: self.shutdowns.longest(now).as_nanos(),
            exposure: self.exposure.result.clone(),
            ..self.totals.clone()
        };
        self.stalls.add_open(&mut summary, now);
        for departures in &self.departures {
            departures.add_open(&mut summary, now);
        }
        summary
    }

    /// Completes a [`Self::summary`] with a last reading of the backlogs of replicas and readers.
    pub(super) fn add_backlogs(
        &self,
        tracker: &Tracker,
        cluster: &ClusterState<'_>,
        has_read_to_end: impl Fn(PartitionIndex, ReplicaSlot) -> bool,
        summary: &mut RunSummary,
        now: SimTime,
    ) {
        let ClusterState { spec, view, .. } = cluster;
        self.lags
            .summarise(spec, tracker, view, &mut summary.lag, now);

        // An extra reading would change the growth that later readings show, so copies take it.
        let mut backlog = self.backlog.clone();
        backlog.read(tracker, cluster, has_read_to_end, summary, now);
        let mut consumers = self.lags.consumers.clone();
        consumers.sample(now);
        consumers.summarise(&mut summary.consumers, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::IsrAuthor;
    use crate::monitor::fixture::{Fixture, PARTITION};
    use crate::monitor::tracker::IsrUpdate;
    use isrlab_protocol::ReplicaSet;

    fn new_stats(fixture: &Fixture) -> Stats {
        let view = fixture.view();
        Stats::new(&fixture.spec, view.config, view.brokers, &fixture.tracker())
    }

    #[test]
    fn a_summary_counts_an_open_stall_without_ending_it() {
        let fixture = Fixture::new();
        let mut stats = new_stats(&fixture);
        let leader = fixture.leader(0, 0, &[0, 1, 2], 1);
        stats.on_appended(&leader, 1, 100, SimTime::from_secs(1));

        let stalls_at = |seconds| {
            let summary = stats.summary(SimTime::from_secs(seconds));
            let longest = SimDuration::from_nanos(summary.hw_pause_max_ns);
            (
                summary.hw_stalls,
                summary.has_open_hw_stall,
                longest.as_secs(),
            )
        };
        assert_eq!(stalls_at(2), (0, false, 1));
        assert_eq!(stalls_at(3), (1, true, 2));
        assert_eq!(stalls_at(9), (1, true, 8));
    }

    #[test]
    fn a_removed_replica_stays_out_once_it_has_had_time_to_rejoin() {
        let mut stats = new_stats(&Fixture::new());
        let change = |old, new| IsrUpdate {
            partition: PARTITION,
            old_isr: ReplicaSet::first(old),
            new_isr: ReplicaSet::first(new),
            by: IsrAuthor::Leader,
        };
        let counts = |stats: &Stats, ms| {
            let summary = stats.summary(SimTime::from_millis(ms));
            (
                summary.replicas_left_at_end,
                summary.replicas_stayed_out,
                summary.flaps,
            )
        };

        stats.on_isr_changed(change(3, 1), SimTime::from_secs(10));
        assert_eq!(counts(&stats, 10_999), (2, 0, 0));
        assert_eq!(counts(&stats, 11_000), (0, 2, 0));
        stats.on_isr_changed(change(1, 2), SimTime::from_secs(12));
        assert_eq!(counts(&stats, 12_000), (0, 1, 1));
    }
}
