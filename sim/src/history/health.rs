//! Counts the unhealthy partitions over time, for simulated and real clusters. It judges nothing.

use crate::engine::{SimDuration, SimTime};
use crate::event::PartitionStatus;

/// Numbers of partitions at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionCounts {
    /// `UnderReplicatedPartitions`, including those without a leader.
    pub under_replicated: u32,
    /// `UnderMinIsrPartitionCount`.
    pub(crate) under_min_isr: u32,
    /// `OfflinePartitionsCount`.
    pub offline: u32,
}

/// The time that partitions spent in one state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimeInState {
    /// The time in nanoseconds, summed over partitions. Two partitions that spend the same second in the state add 2 s.
    pub sum_ns: u64,
    /// The time in which any partition was in the state, in nanoseconds.
    pub(crate) elapsed_ns: u64,
    /// A partition is still in the state, so a longer run would give higher times.
    pub(crate) is_rising: bool,
}

/// The health of the whole cluster. In the findings, the counts are those at the end of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Health {
    pub(crate) counts: PartitionCounts,
    /// The time with fewer in-sync replicas than the replication factor.
    pub under_replicated: TimeInState,
    /// The time with fewer in-sync replicas than `min.insync.replicas`.
    pub under_min_isr: TimeInState,
    /// The time with exactly `min.insync.replicas` in-sync replicas.
    pub(crate) at_min_isr: TimeInState,
    /// `AtMinIsrPartitionCount`.
    at_min_isr_count: u32,
    /// The end of the period that each [`TimeInState`] covers.
    counted_until: SimTime,
    /// The number of partitions that are under-replicated, offline or under `min.insync.replicas`.
    pub unhealthy: u32,
    /// The number of partitions with a replica that is out of sync.
    out_of_sync: u32,
    /// When a replica was first missing from an ISR, or being added to one.
    pub(crate) first_out_of_sync: Option<SimTime>,
    /// The time from the first missing replica until all were in sync and stayed so. It is 0 if none was ever
    /// out of sync, and `None` if one still is at the end.
    pub time_to_sync: Option<SimDuration>,
    /// The number of periods in which any replica was out of sync.
    pub out_of_sync_periods: u64,
    /// The longest of those periods, including one that has not ended.
    pub out_of_sync_max: SimDuration,
    /// The start of the latest of those periods.
    out_of_sync_since: SimTime,
    /// When `out_of_sync` last fell.
    synced_at: SimTime,
}

impl Health {
    /// Counts the time up to `at`.
    fn advance(&mut self, at: SimTime) {
        let length = (at - self.counted_until).as_nanos();
        self.counted_until = at;
        if self.out_of_sync > 0 {
            self.out_of_sync_max = self.out_of_sync_max.max(at - self.out_of_sync_since);
        }

        for (time, count) in [
            (&mut self.under_replicated, self.counts.under_replicated),
            (&mut self.under_min_isr, self.counts.under_min_isr),
            (&mut self.at_min_isr, self.at_min_isr_count),
        ] {
            time.sum_ns = time
                .sum_ns
                .saturating_add(length.saturating_mul(count.into()));
            if count > 0 {
                time.elapsed_ns += length;
            }
            time.is_rising = count > 0;
        }
    }

    /// Counts the change of one partition from `old` to `status`.
    pub(super) fn update(&mut self, at: SimTime, old: PartitionStatus, status: PartitionStatus) {
        self.advance(at);

        let update = |count: &mut u32, is_counted: fn(PartitionStatus) -> bool| {
            if is_counted(status) {
                *count += 1;
            }
            if is_counted(old) {
                *count -= 1;
            }
        };
        update(&mut self.counts.under_replicated, |status| {
            status.missing_replicas > 0 || status.lacks_added_replica
        });
        update(&mut self.counts.under_min_isr, |status| {
            status.is_under_min_isr
        });
        update(&mut self.at_min_isr_count, |status| status.is_at_min_isr);
        update(&mut self.counts.offline, |status| status.is_offline);

        // The last member of an ISR can stay in it while its broker is down.
        let is_out_of_sync = |status: PartitionStatus| status.is_out_of_sync() || status.is_offline;
        let continues_period =
            self.out_of_sync > 0 || (self.out_of_sync_periods > 0 && self.synced_at == at);
        if is_out_of_sync(status) && !continues_period {
            self.out_of_sync_periods += 1;
            self.out_of_sync_since = at;
        }
        update(&mut self.out_of_sync, is_out_of_sync);
        if is_out_of_sync(status) {
            self.first_out_of_sync.get_or_insert(at);
        } else if is_out_of_sync(old) {
            self.synced_at = at;
        }

        update(&mut self.unhealthy, |status| {
            status.missing_replicas > 0 || status.is_offline || status.is_under_min_isr
        });
    }

    /// Counts the time up to the `end` of the run, and sets [`Self::time_to_sync`].
    pub(super) fn finish(&mut self, end: SimTime) {
        self.advance(end);
        self.time_to_sync = match self.first_out_of_sync {
            _ if self.out_of_sync > 0 => None,
            Some(since) => Some(self.synced_at - since),
            None => Some(SimDuration::ZERO),
        };
    }
}
