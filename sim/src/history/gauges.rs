//! Times the periods in which a partition has no running leader, or too few in-sync replicas.

use super::CheckerConfig;
use super::outage::{Outage, Timelines};
use crate::engine::{SimDuration, SimTime};

#[derive(Clone, Copy, Debug, Default)]
struct PartitionGauges {
    has_producers: bool,
    leaderless_since: Option<SimTime>,
    impaired_since: Option<SimTime>,
}

#[derive(Clone, Debug)]
pub(super) struct Gauges {
    partitions: Vec<PartitionGauges>,
    threshold: SimDuration,
    end_of_load: SimTime,
    /// See [`super::Findings::leaderless_max`].
    pub leaderless_max: SimDuration,
    /// See [`super::Outages::impaired`].
    pub impaired: Timelines,
}

impl Gauges {
    pub(super) fn new(config: &CheckerConfig) -> Self {
        let mut partitions = vec![PartitionGauges::default(); config.partitions.len()];
        for partition in config.producers.iter().flat_map(|it| it.partitions.clone()) {
            partitions[partition as usize].has_producers = true;
        }
        Gauges {
            impaired: Timelines::new(partitions.len()),
            partitions,
            threshold: config.outage_threshold,
            end_of_load: SimTime::ZERO + config.duration,
            leaderless_max: SimDuration::ZERO,
        }
    }

    pub(super) fn set(
        &mut self,
        now: SimTime,
        partition: usize,
        is_leaderless: bool,
        is_under_min_isr: bool,
    ) {
        // Returns the start of a period that ends now.
        let update = |since: &mut Option<SimTime>, holds: bool| {
            *since = since.or(holds.then_some(now));
            since.take_if(|_| !holds)
        };
        let state = &mut self.partitions[partition];
        if let Some(from) = update(&mut state.leaderless_since, is_leaderless) {
            self.leaderless_max = self.leaderless_max.max(now - from);
        }
        let until = now.min(self.end_of_load);
        if let Some(from) = update(&mut state.impaired_since, is_leaderless || is_under_min_isr)
            && state.has_producers
            && until - from > self.threshold
        {
            let period = Outage {
                from,
                until,
                ..Outage::default()
            };
            self.impaired.add(partition, period);
        }
    }

    /// Ends all periods at `end`.
    pub(super) fn finish(mut self, end: SimTime) -> Self {
        (0..self.partitions.len()).for_each(|partition| self.set(end, partition, false, false));
        self
    }
}
