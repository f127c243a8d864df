//! Times the periods in which a partition could not have committed a record, whether or not one was offered.
//!
//! An outage is measured on records, so a sparse load can miss one. These periods show what it may have missed.
//! An *obstacle* is a state that prevents commits, such as a missing leader. A partition with producers is *impaired*
//! during an obstacle that lasts for longer than the outage threshold.

use std::ops::Range;

use super::CheckerConfig;
use super::outage::{Outage, Timelines};
use super::waits::WaitTracker;
use crate::engine::{SimDuration, SimTime};
use crate::event::{PartitionIndex, Unavailable};

/// The obstacles that the status of a partition shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Obstacles {
    pub is_leaderless: bool,
    pub is_under_min_isr: bool,
}

/// When each of a partition's [`Obstacles`] began; `None` for one that it does not have.
#[derive(Clone, Copy, Debug, Default)]
struct PartitionGauges {
    leaderless_since: Option<SimTime>,
    under_min_isr_since: Option<SimTime>,
}

/// The current and the past obstacles of all partitions.
#[derive(Clone, Debug)]
pub(super) struct Gauges {
    partitions: Vec<PartitionGauges>,
    /// By partition: its latest period without a leader that has ended.
    last_leaderless: Vec<Range<SimTime>>,
    /// The periods that were reported to [`Self::on_obstacle`], however short. [`Self::finish`] adds the impaired ones.
    pub blocked: Timelines,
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
            last_leaderless: vec![SimTime::ZERO..SimTime::ZERO; partitions.len()],
            partitions,
            leaderless_max: SimDuration::ZERO,
        }
    }

    /// Sets the current obstacles of a partition, and counts those that end now.
    pub(super) fn set(
        &mut self,
        now: SimTime,
        partition: PartitionIndex,
        obstacles: Obstacles,
        waits: &WaitTracker,
    ) {
        // Returns the start of a period that ends now.
        let update = |since: &mut Option<SimTime>, holds: bool| {
            if holds {
                since.get_or_insert(now);
                None
            } else {
                since.take()
            }
        };

        let state = &mut self.partitions[partition];
        let ended = PartitionGauges {
            leaderless_since: update(&mut state.leaderless_since, obstacles.is_leaderless),
            under_min_isr_since: update(&mut state.under_min_isr_since, obstacles.is_under_min_isr),
        };

        // A leader that is gone again within the same instant has not interrupted the period.
        let last = &mut self.last_leaderless[partition];
        if let Some(from) = ended.leaderless_since {
            *last = from..now;
        } else if obstacles.is_leaderless && last.end == now {
            state.leaderless_since = Some(last.start);
        }
        self.count(partition, ended, now, now, waits);
    }

    /// Counts periods up to `now`. As impaired periods, they last until `impaired_until`.
    /// That is `SimTime::MAX` if the run ends during the period, and no open outage reports it.
    fn count(
        &mut self,
        partition: PartitionIndex,
        periods: PartitionGauges,
        now: SimTime,
        impaired_until: SimTime,
        waits: &WaitTracker,
    ) {
        if let Some(from) = periods.leaderless_since {
            self.leaderless_max = self.leaderless_max.max(now - from);
            self.add_impaired(partition, from..impaired_until, waits);
        }

        // A small ISR is no obstacle if every producer has written in spite of it.
        if let Some(from) = periods.under_min_isr_since {
            let has_stopped_writing =
                |last_done: SimTime| last_done <= from + waits.outages.threshold;
            if waits.last_done_in(partition).any(has_stopped_writing) {
                self.add_impaired(partition, from..impaired_until, waits);
            }
        }
    }

    /// Returns the number of partitions that have no running leader now.
    pub(super) fn leaderless_partitions(&self) -> u64 {
        let partitions = self.partitions.iter();
        let leaderless = partitions.filter(|partition| partition.leaderless_since.is_some());
        leaderless.count() as u64
    }

    /// Counts a period with an obstacle to writes, unless the commit at `committed_at` shows that it was none.
    pub(super) fn on_obstacle(
        &mut self,
        period: Unavailable,
        committed_at: SimTime,
        waits: &WaitTracker,
    ) {
        // The difference is 0 for a commit before the period.
        if committed_at - period.from <= waits.outages.threshold {
            let outage = Outage {
                from: period.from,
                until: period.until,
                ..Outage::default()
            };
            self.blocked.add(period.partition, outage);
        }
    }

    /// Adds a period as impaired, if it exceeds the outage threshold and the partition has producers.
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
            let impaired_until = if is_reported { end } else { SimTime::MAX };
            self.count(
                partition,
                self.partitions[partition],
                end,
                impaired_until,
                waits,
            );
        }

        // A record that was on time may have waited for the last part of such a period.
        let missed_min = waits.outages.threshold + waits.outages.on_time_max;
        let mut blocked = std::mem::take(&mut self.blocked);
        for (partition, period) in blocked.iter() {
            if period.length() > missed_min {
                let is_endless = period.until == end && !has_open_outage[partition.index()];
                let impaired_until = if is_endless {
                    SimTime::MAX
                } else {
                    period.until
                };
                self.add_impaired(partition, period.from..impaired_until, waits);
            }
        }

        for (partition, &period) in self.impaired.iter() {
            blocked.add(partition, period);
        }
        Gauges { blocked, ..self }
    }
}
