//! The samples of mirrors, share groups, record timestamps and resources.
//!
//! The *backlog* of a mirror or share group is the true number of records that it has yet to process, and a *formula*
//! estimates it. A *resource* is a network card, disk or link. A [`Downsampler`] limits the length of most series.
//! It keeps the points with the highest *scores*, so a negated value as a score keeps the minimum.

use std::collections::BTreeMap;

use isrlab_protocol::TimeMs;
use isrlab_protocol::node::clock_ms;
use isrlab_protocol::timestamp::NO_TIMESTAMP;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{FULL, LagSample, PartitionIndex, Resource, TimestampCheck, Utilisation};
use itertools::Itertools;

use super::downsampler::Downsampler;

// These three limits bound the memory of a large scenario.
/// The number of mirrors and share groups that get a series.
const LAGS_MAX: usize = 16;
/// The number of points for the backlog of a single partition.
const PARTITION_POINTS_MAX: usize = 600;
/// The number of partitions whose timestamps are kept.
const TIMESTAMPS_MAX: usize = 6;
/// Shares are raised to this power, which ranks a short time at the limit above a long time at half of it.
const FULLNESS_EXPONENT: f64 = 8.0;
/// In a shorter interval, a single response looks like a full resource.
const INTERVAL_NS_MIN: u64 = 1_000_000_000;

/// The series that are not about replicas. Times are nanoseconds.
#[derive(Default)]
pub struct RunSeries {
    /// The first 16 mirrors and share groups.
    pub(crate) lags: Vec<LagSeries>,
    /// The first 6 partitions with checked timestamps, by index.
    pub(crate) timestamps: BTreeMap<PartitionIndex, TimestampSeries>,
    /// The resources, in the order in which each sampling time reports them.
    resources: Vec<UtilisationSeries>,
    /// The time of the latest sample of a resource.
    latest_ns: u64,
    /// The index in `resources` of the latest sample.
    latest_index: usize,
    /// Utilisation is averaged over this time, rounded up to seconds.
    pub(super) interval_ns: u64,
    /// The number of points that a series keeps.
    pub(super) points_max: usize,
}

/// The lag of one mirror or share group.
pub(crate) struct LagSeries {
    /// The name of the mirror or share group.
    pub actor: String,
    /// The times and backlogs of each partition.
    pub partitions: BTreeMap<PartitionIndex, Downsampler<(u64, i64), 1>>,
    /// The totals, by the name of the formula.
    /// Downsampling keeps the largest backlog, overestimate and underestimate.
    pub formulas: BTreeMap<String, Downsampler<LagPoint, 3>>,
}

/// The backlog at one time, and the lag that a formula reported, if any. Both are in records.
pub(crate) struct LagPoint {
    pub at_ns: u64,
    pub backlog: i64,
    pub reported: Option<i64>,
}

/// The records of one partition.
pub(crate) struct TimestampSeries {
    /// Downsampling keeps the extremes of sent and stored timestamps, and a rejected record.
    pub points: Downsampler<TimestampPoint, 5>,
    /// The number of rejected records before downsampling.
    pub rejected: u64,
}

/// One record at its leader. Its timestamps are relative to the true time then, and `None` if it has none.
pub(crate) struct TimestampPoint {
    pub at_ns: u64,
    pub sent_ms: Option<i64>,
    pub stored_ms: Option<i64>,
    pub is_rejected: bool,
}

/// The utilisation of one resource over time.
#[derive(Debug)]
pub struct UtilisationSeries {
    /// The network card, disk or link that was measured.
    pub resource: Resource,
    /// The end of each interval in nanoseconds, and the mean share of the capacity that was used in it.
    pub(crate) points: Vec<(u64, f64)>,
    /// The sum of the samples in the last interval.
    last_sum: f64,
    /// The number of samples in the last interval.
    last_count: f64,
}

impl UtilisationSeries {
    /// Returns the intervals in which the resource was at least 90 % used, in nanoseconds.
    pub fn full_spans(&self) -> Vec<(u64, u64)> {
        let mut spans: Vec<(u64, u64)> = Vec::new();
        let mut start = 0;
        for &(end, share) in &self.points {
            if share >= FULL {
                match spans.last_mut() {
                    Some((_, last_end)) if *last_end == start => *last_end = end,
                    _ => spans.push((start, end)),
                }
            }
            start = end;
        }
        spans
    }

    /// Returns a score by which resources are ranked.
    fn fullness(&self) -> f64 {
        self.points
            .iter()
            .map(|&(_, share)| libm::pow(share, FULLNESS_EXPONENT))
            .sum()
    }
}

impl RunSeries {
    /// Adds a sample to its partition's backlog, to its formula's total, or to both.
    pub(super) fn add_lag(&mut self, at_ns: u64, sample: &LagSample<'_>) {
        let &LagSample {
            actor,
            partition,
            backlog,
            reported,
            ..
        } = sample;

        if self.lags.len() < LAGS_MAX && self.lags.iter().all(|lag| lag.actor != actor) {
            self.lags.push(LagSeries {
                actor: actor.into(),
                partitions: BTreeMap::new(),
                formulas: BTreeMap::new(),
            });
        }
        let Some(lag) = self.lags.iter_mut().find(|lag| lag.actor == actor) else {
            return;
        };

        if let Some(partition) = partition {
            let points = lag
                .partitions
                .entry(partition)
                .or_insert_with(|| Downsampler::new(PARTITION_POINTS_MAX));
            points.push([Some(backlog as f64)], || (at_ns, backlog));
        }

        if sample.is_total {
            let points = lag
                .formulas
                .entry(sample.formula.name().to_owned())
                .or_insert_with(|| Downsampler::new(self.points_max));
            let error = sample.error().map(|records| records as f64);
            let scores = [Some(backlog as f64), error, error.map(|records| -records)];
            points.push(scores, || LagPoint {
                at_ns,
                backlog,
                reported,
            });
        }
    }

    /// Adds each record of a batch whose timestamps a leader has checked.
    pub(super) fn add_timestamps(&mut self, at: SimTime, check: &TimestampCheck<'_>) {
        let empty = TimestampSeries {
            points: Downsampler::new(self.points_max),
            rejected: 0,
        };
        let series = self.timestamps.entry(check.partition).or_insert(empty);

        for record in check.batch.records {
            let error = |timestamp: TimeMs| {
                (timestamp != NO_TIMESTAMP)
                    .then(|| timestamp.saturating_sub(clock_ms(at)))
                    .map(TimeMs::as_millis)
            };
            let sent_ms = error(record.timestamp);
            let (stored_ms, is_rejected) = match check.outcome {
                Ok(stored) => (error(stored.timestamp(record)), false),
                Err(_) => (None, true),
            };
            if is_rejected {
                series.rejected += 1;
            }

            let sent = sent_ms.map(|ms| ms as f64);
            let stored = stored_ms.map(|ms| ms as f64);
            let scores = [
                sent,
                sent.map(|ms| -ms),
                stored,
                stored.map(|ms| -ms),
                is_rejected.then_some(1.0),
            ];
            series.points.push(scores, || TimestampPoint {
                at_ns: at.as_nanos(),
                sent_ms,
                stored_ms,
                is_rejected,
            });
        }

        // The partitions with the lowest indexes stay, whichever came first.
        if self.timestamps.len() > TIMESTAMPS_MAX {
            self.timestamps.pop_last();
        }
    }

    /// Adds a sample to the mean of its interval. It covers the time before `end_ns`, which must not be 0.
    pub(super) fn add_utilisation(&mut self, end_ns: u64, sample: &Utilisation<'_>) {
        // Each sampling time reports the resources in the same order, so counting finds the series without a search.
        let index = if self.latest_ns == end_ns {
            self.latest_index + 1
        } else {
            0
        };
        self.latest_ns = end_ns;
        self.latest_index = index;
        if index == self.resources.len() {
            self.resources.push(UtilisationSeries {
                resource: sample.resource.clone(),
                points: Vec::new(),
                last_sum: 0.0,
                last_count: 0.0,
            });
        }

        let series = &mut self.resources[index];
        let interval_ns = self.interval_ns.max(1).next_multiple_of(INTERVAL_NS_MIN);
        let continues_interval = series.points.last().is_some_and(|&(last_ns, _)| {
            last_ns.div_ceil(interval_ns) == end_ns.div_ceil(interval_ns)
        });
        if continues_interval {
            series.points.pop();
            series.last_sum += sample.share;
            series.last_count += 1.0;
        } else {
            series.last_sum = sample.share;
            series.last_count = 1.0;
        }
        let mean = series.last_sum / series.last_count;
        series.points.push((end_ns, mean));
    }

    /// Returns the resources that can have a limit, the fullest first.
    pub fn utilisation(&self) -> Vec<&UtilisationSeries> {
        let scored = self
            .resources
            .iter()
            .map(|series| (series.fullness(), series));
        scored
            .sorted_by(|(one, _), (other, _)| other.total_cmp(one))
            .map(|(_, series)| series)
            .collect()
    }
}
