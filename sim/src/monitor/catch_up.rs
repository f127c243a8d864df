//! Reads the backlog of the replicas that are outside their ISRs, at a fixed interval.
//!
//! The *backlog* is the bytes that those replicas must still copy. It includes the *pending moves*: reassignments
//! that an operator has not requested yet. After a fault or a reassignment, an extra reading catches the peak.

use std::collections::BTreeMap;

use super::availability::is_unable_to_fetch;
use super::{Monitor, REJOIN_TIME, View};
use crate::engine::{SimDuration, SimTime};
use crate::spec::ClusterSpec;
use crate::summary::{Growth, LaggingReplica};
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
    /// The same for each broker.
    brokers: Vec<BrokerLag>,
}

/// The lag of one broker's replicas over time. A broker that is stopped or cut off is not behind.
#[derive(Clone, Debug, Default)]
struct BrokerLag {
    /// Its fetches end with their script, which counts as a fault.
    has_scripted_fetches: bool,
    latest: LagReading,
    growth: Growth,
}

/// The records that the replicas of one broker lack in one reading, if they are outside their ISRs.
#[derive(Clone, Copy, Debug, Default)]
struct LagReading {
    /// The sum over the replicas that can fetch.
    fetching: i64,
    /// The sum over the others.
    blocked: i64,
    /// The largest lag of a replica that can fetch, and its partition.
    worst: Option<(i64, PartitionIndex)>,
}

impl LagReading {
    fn add_fetching(&mut self, partition: PartitionIndex, lag: i64) {
        self.fetching = self.fetching.saturating_add(lag);
        if self.worst.is_none_or(|(worst, _)| lag > worst) {
            self.worst = Some((lag, partition));
        }
    }
}

impl BacklogReadings {
    /// Handles a fetch of a replica that is too far behind to join the ISR.
    pub(super) fn on_catching_up(&mut self, now: SimTime) {
        if std::mem::take(&mut self.may_peak) {
            self.due = now;
        }
    }

    /// Adds the latest reading of each broker. Returns the first that falls further behind, and its worst partition.
    fn add_readings(&mut self, now: SimTime) -> Option<(BrokerIndex, PartitionIndex)> {
        let mut falling_behind = None;
        for (
            broker,
            BrokerLag {
                latest: lag,
                growth,
                ..
            },
        ) in (0..).zip(&mut self.brokers)
        {
            // A broker that returns is compared with its last reading while it was away.
            let is_behind = lag.fetching > 0;
            growth.add(
                now,
                if is_behind { lag.fetching } else { lag.blocked },
                is_behind,
            );

            if growth.is_longest() && growth.change_per_s() > 0.0 {
                let worst = lag
                    .worst
                    .map(|(_, partition)| (BrokerIndex(broker), partition));
                falling_behind = falling_behind.or(worst);
            }
        }
        falling_behind
    }

    pub(crate) fn new(spec: &ClusterSpec) -> Self {
        let brokers = spec.brokers.iter().map(|broker| BrokerLag {
            has_scripted_fetches: broker.fetch_arrivals.is_some(),
            ..BrokerLag::default()
        });
        BacklogReadings {
            interval: (spec.duration / READINGS).max(SimDuration::from_millis(1)),
            brokers: brokers.collect(),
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
        let brokers = &mut self.backlog.brokers;
        for broker in brokers.iter_mut() {
            broker.latest = LagReading::default();
        }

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

                // The lag includes stopped brokers but no pending moves. For `bytes` it is the other way round.
                // The lag of a follower that keeps up is only the records in flight, and does not grow.
                let keeps_up = record.membership.has_read_to_end(slot)
                    && view.has_fetched_since(partition, slot, now - REJOIN_TIME);
                if record.replicas.contains(slot) && !keeps_up {
                    let lag = view.follower_lag(view.latest_log(partition), view.replica_on(host));
                    let leader = view.config.partitions[partition].hosts[record.latest];
                    let of_broker = &mut brokers[host.broker.index()];
                    if of_broker.has_scripted_fetches
                        || is_unable_to_fetch(view, partition, slot, leader)
                    {
                        of_broker.latest.blocked = of_broker.latest.blocked.saturating_add(lag);
                    } else {
                        of_broker.latest.add_fetching(partition, lag);
                    }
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
        let falling_behind = backlog.add_readings(now);
        self.stats.falling_behind = falling_behind.map(|(broker, partition)| LaggingReplica {
            partition,
            broker: self.ids[broker],
        });

        let parts = backlog
            .brokers
            .iter()
            .flat_map(|broker| [broker.latest.fetching, broker.latest.blocked]);
        let lag = parts.fold(0, i64::saturating_add);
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
