//! Reads the backlog of the replicas that are outside their ISRs, at a fixed interval.
//!
//! The *backlog* is the bytes that those replicas must still copy. It includes the *pending moves*: reassignments
//! that an operator has not requested yet. After a fault or a reassignment, an extra reading catches the peak.

use std::collections::BTreeMap;

use super::{Monitor, REJOIN_TIME, View};
use crate::engine::{SimDuration, SimTime};
use crate::summary::Growth;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::records::Records;

/// The number of regular readings in a whole run. More would be more exact, but each visits every partition.
const READINGS: u64 = 128;

/// When the backlog is read next, and what the earlier readings have shown.
#[derive(Clone, Debug, Default)]
pub(super) struct BacklogReadings {
    interval: SimDuration,
    due: SimTime,
    /// The last reading included moves that had not begun, so their start adds no backlog.
    pub has_pending_moves: bool,
    /// A fault, a broker or an assignment has changed, and no replica has fetched from behind since.
    may_peak: bool,
    /// The records that all replicas outside their ISRs lack, also on stopped brokers.
    lag: Growth,
}

impl BacklogReadings {
    /// Handles a fetch of a replica that is too far behind to join the ISR.
    pub(super) fn on_catching_up(&mut self, now: SimTime) {
        if std::mem::take(&mut self.may_peak) {
            self.due = now;
        }
    }

    pub(crate) fn new(duration: SimDuration) -> Self {
        BacklogReadings {
            interval: (duration / READINGS).max(SimDuration::from_millis(1)),
            may_peak: true,
            ..BacklogReadings::default()
        }
    }
}

impl Monitor {
    /// Reads the backlog when the next replica begins to catch up, because it is largest then.
    pub(crate) fn expect_backlog_peak(&mut self) {
        self.backlog.may_peak = true;
    }

    #[inline(always)]
    pub(crate) fn is_backlog_due(&self, now: SimTime) -> bool {
        now >= self.backlog.due
    }

    /// Adds a reading, and stores it in the summary. `pending` has the moves that have not begun.
    #[cold]
    pub(crate) fn read_backlog<'a>(
        &mut self,
        view: &View<'_>,
        records: &Records,
        pending: impl Iterator<Item = &'a (PartitionIndex, Vec<BrokerIndex>)>,
        now: SimTime,
    ) {
        let targets: BTreeMap<_, _> = pending
            .map(|(partition, target)| (*partition, target))
            .collect();
        let mut replicas = 0;
        let mut bytes = 0u64;
        let mut lag = 0i64;

        for partition in view.partitions() {
            let record = &self.partitions[partition];
            let target = targets.get(&partition);
            if target.is_none() && record.isr == record.replicas {
                continue;
            }

            for (slot, &host) in view.config.partitions[partition].hosts.iter().enumerate() {
                let is_wanted = record.replicas.contains(slot)
                    || target.is_some_and(|target| target.contains(&host.broker));
                if !is_wanted || record.isr.contains(slot) {
                    continue;
                }

                // `lag` includes stopped brokers but no pending moves. For `bytes` it is the other way round.
                // The lag of a follower that keeps up is only the records in flight, and does not grow.
                let keeps_up = record.membership.has_read_to_end(slot)
                    && view.has_fetched_since(partition, slot, now - REJOIN_TIME);
                if record.replicas.contains(slot) && !keeps_up {
                    lag = lag.saturating_add(
                        view.follower_lag(view.latest_log(partition), view.replica_on(host)),
                    );
                }

                // A restarted broker can fetch before it serves requests.
                if !view.brokers[host.broker.index()].is_serving()
                    && !view.replica_on(host).is_following()
                {
                    continue;
                }
                let leader = view.replica(partition, record.latest);
                let copied = view.replica_on(host).log().log_end_offset;
                let missing = copied.max(leader.local_start_offset())..leader.log().log_end_offset;
                replicas += 1;
                if !missing.is_empty() {
                    // Without a size limit all records fit, so this gives their total size.
                    let (_, missing_bytes) = records.fit(leader.stint(), missing, u64::MAX);
                    bytes = bytes.saturating_add(missing_bytes);
                }
            }
        }

        let backlog = &mut self.backlog;
        let is_behind = lag > 0;
        backlog.lag.add(now, lag, is_behind);
        self.stats.is_follower_lag_growing = backlog.lag.change_per_s() > 0.0;
        backlog.has_pending_moves = !targets.is_empty();
        backlog.due = now + backlog.interval;

        let catch_up = &mut self.stats.catch_up;
        catch_up.replicas = replicas;
        catch_up.bytes = bytes;
        catch_up.bytes_max = catch_up.bytes_max.max(bytes);
    }
}
