//! Times the periods in which a partition could not have committed a record, whether or not one was offered.

use std::ops::Range;

use super::CheckerConfig;
use super::outage::{Outage, Timelines};
use super::waits::WaitTracker;
use crate::engine::{SimDuration, SimTime};
use crate::event::{PartitionIndex, Unavailable};

#[derive(Clone, Copy, Debug, Default)]
struct PartitionGauges {
    leaderless_since: Option<SimTime>,
    under_min_isr_since: Option<SimTime>,
}

#[derive(Clone, Debug)]
pub(super) struct Gauges {
    partitions: Vec<PartitionGauges>,
    /// The periods with an obstacle to writes.
    blocked: Timelines,
    /// See [`super::Findings::leaderless_max`].
    pub leaderless_max: SimDuration,
    /// See [`super::Outages::impaired`].
    pub impaired: Timelines,
}

impl Gauges {
    pub(super) fn new(config: &CheckerConfig) -> Self {
        let partitions = vec![PartitionGauges::default(); config.partitions.len()];
        Gauges {
            impaired: Timelines::new(partitions.len()),
            blocked: Timelines::new(partitions.len()),
            partitions,
            leaderless_max: SimDuration::ZERO,
        }
    }

    pub(super) fn set(
        &mut self,
        now: SimTime,
        partition: PartitionIndex,
        is_leaderless: bool,
        is_under_min_isr: bool,
        waits: &WaitTracker,
    ) {
        // Returns the start of a period that ends now.
        let update = |since: &mut Option<SimTime>, holds: bool| {
            *since = since.or(holds.then_some(now));
            since.take_if(|_| !holds)
        };
        let state = &mut self.partitions[partition];
        let ended = PartitionGauges {
            leaderless_since: update(&mut state.leaderless_since, is_leaderless),
            under_min_isr_since: update(&mut state.under_min_isr_since, is_under_min_isr),
        };
        self.count(partition, ended, now, now, waits);
    }

    /// Counts periods up to `now`. As impaired periods, they last until `until`.
    fn count(
        &mut self,
        partition: PartitionIndex,
        periods: PartitionGauges,
        now: SimTime,
        until: SimTime,
        waits: &WaitTracker,
    ) {
        self.leaderless_max =
            (self.leaderless_max).max(now - periods.leaderless_since.unwrap_or(now));
        // A small ISR is no obstacle if every producer has written in spite of it.
        let under_min_isr_since = (periods.under_min_isr_since).filter(|&from| {
            waits
                .last_done_in(partition)
                .any(|at| at <= from + waits.outages.threshold)
        });
        for from in [periods.leaderless_since, under_min_isr_since]
            .into_iter()
            .flatten()
        {
            self.add_impaired(partition, from..until, waits);
        }
    }

    /// Counts a period with an obstacle to writes, unless the commit at `committed_at` shows that it was none.
    pub(super) fn on_obstacle(
        &mut self,
        period: Unavailable,
        committed_at: SimTime,
        waits: &WaitTracker,
    ) {
        if committed_at - period.from <= waits.outages.threshold {
            let Unavailable {
                partition,
                from,
                until,
                ..
            } = period;
            self.blocked.add(
                partition,
                Outage {
                    from,
                    until,
                    ..Outage::default()
                },
            );
        }
    }

    fn add_impaired(
        &mut self,
        partition: PartitionIndex,
        period: Range<SimTime>,
        waits: &WaitTracker,
    ) {
        let outage = Outage {
            from: period.start,
            until: period.end,
            ..Outage::default()
        };
        let has_producers = waits.last_done_in(partition).next().is_some();
        if has_producers && outage.length() > waits.outages.threshold {
            self.impaired.add(partition, outage);
        }
    }

    /// Ends the run. A period that has not ended can have any length, unless an open outage already reports it.
    pub(super) fn finish(
        mut self,
        end: SimTime,
        has_open_outage: &[bool],
        waits: &WaitTracker,
    ) -> Self {
        for (partition, &is_reported) in PartitionIndex::enumerate(has_open_outage) {
            let until = if is_reported { end } else { SimTime::MAX };
            self.count(partition, self.partitions[partition], end, until, waits);
        }
        // A record that was on time may have waited for the last part of such a period.
        let missed_min = waits.outages.threshold + waits.outages.on_time_max;
        for (partition, period) in std::mem::take(&mut self.blocked).iter() {
            if period.length() > missed_min {
                let is_endless = period.until == end && !has_open_outage[partition.index()];
                let until = if is_endless {
                    SimTime::MAX
                } else {
                    period.until
                };
                self.add_impaired(partition, period.from..until, waits);
            }
        }
        self
    }
}
