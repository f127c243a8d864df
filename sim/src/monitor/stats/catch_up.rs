//! Reads the backlog of the replicas that are outside their ISRs.
//!
//! The *backlog* is the bytes that those replicas must still copy. It includes the *pending moves*: reassignments
//! that an operator has not requested yet.

use super::{ClusterState, REJOIN_TIME};
use crate::engine::SimTime;
use crate::monitor::tracker::{Tracker, is_unable_to_fetch};
use crate::spec::ClusterSpec;
use crate::summary::{Growth, LaggingReplica, RunSummary};
use isrlab_protocol::ReplicaSlot;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};

/// The readings of the backlog so far.
#[derive(Clone, Debug, Default)]
pub(super) struct BacklogReadings {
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

    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let brokers = spec.brokers.iter().map(|broker| BrokerLag {
            has_scripted_fetches: broker.fetch_arrivals.is_some(),
            ..BrokerLag::default()
        });
        BacklogReadings {
            brokers: brokers.collect(),
            ..BacklogReadings::default()
        }
    }

    /// Adds a reading, and stores it in `totals`. `has_read_to_end` tests the last fetch of a follower.
    #[cold]
    pub(super) fn read(
        &mut self,
        tracker: &Tracker,
        cluster: &ClusterState<'_>,
        has_read_to_end: impl Fn(PartitionIndex, ReplicaSlot) -> bool,
        totals: &mut RunSummary,
        now: SimTime,
    ) {
        let view = &cluster.view;
        let mut replicas = 0;
        let mut bytes = 0u64;
        let brokers = &mut self.brokers;
        for broker in brokers.iter_mut() {
            broker.latest = LagReading::default();
        }

        for partition in view.partitions() {
            let record = &tracker.partitions[partition];
            let target = cluster.pending_moves.get(&partition);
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
                let keeps_up = has_read_to_end(partition, slot)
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
                let end = leader.log().log_end_offset;
                let copied = end - view.follower_lag(leader.into(), view.replica_on(host));
                let missing = copied.max(leader.local_start_offset())..end;
                replicas += 1;
                if !missing.is_empty() {
                    // Without a size limit all records fit, so this gives their total size.
                    let (_, missing_bytes) = cluster.records.fit(leader.stint(), missing, u64::MAX);
                    bytes = bytes.saturating_add(missing_bytes);
                }
            }
        }

        let falling_behind = self.add_readings(now);
        totals.falling_behind = falling_behind.map(|(broker, partition)| LaggingReplica {
            partition,
            broker: tracker.ids[broker],
        });

        let parts = self
            .brokers
            .iter()
            .flat_map(|broker| [broker.latest.fetching, broker.latest.blocked]);
        let lag = parts.fold(0, i64::saturating_add);
        let is_behind = lag > 0;
        self.lag.add(now, lag, is_behind);
        totals.is_follower_lag_growing = self.lag.change_per_s() > 0.0;

        let catch_up = &mut totals.catch_up;
        catch_up.replicas = replicas;
        catch_up.bytes = bytes;
        catch_up.bytes_max = catch_up.bytes_max.max(bytes);
    }
}
