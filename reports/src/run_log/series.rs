//! The samples of mirrors, share groups, record timestamps and resources.

use std::collections::BTreeMap;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{FULL, LagSample, PartitionIndex, Resource, TimestampCheck, Utilisation};
use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::node::clock_ms;
use isrlab_sim::protocol::timestamp::NO_TIMESTAMP;
use itertools::Itertools;

use super::downsampler::Downsampler;

const LAGS_MAX: usize = 16;
const PARTITION_POINTS_MAX: usize = 600;
const TIMESTAMPS_MAX: usize = 6;
/// In a shorter interval, a single response looks like a full resource.
const INTERVAL_NS_MIN: u64 = 1_000_000_000;

/// The series that are not about replicas. Times are nanoseconds.
#[derive(Default)]
pub struct Series {
    /// The first 16 mirrors and share groups.
    pub(crate) lags: Vec<LagSeries>,
    /// The first 6 partitions with checked timestamps, by index.
    pub(crate) timestamps: BTreeMap<PartitionIndex, TimestampSeries>,
    /// In the order in which each sampling time reports the resources.
    resources: Vec<UtilisationSeries>,
    /// The time of the latest sample of a resource.
    latest_ns: u64,
    /// The index of that resource.
    latest_index: usize,
    /// Utilisation is averaged over this time, rounded up to seconds.
    pub(super) interval_ns: u64,
    /// The number of points that a series keeps.
    pub(super) points_max: usize,
}

/// The lag of one mirror or share group.
pub(crate) struct LagSeries {
    pub actor: String,
    /// By partition index: times and backlogs.
    pub partitions: BTreeMap<PartitionIndex, Downsampler<(u64, i64), 1>>,
    /// The totals, by the name of the formula. Downsampling keeps the largest backlog, overestimate and underestimate.
    pub formulas: BTreeMap<String, Downsampler<LagPoint, 3>>,
}

/// Lags in records.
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
    /// The sum and the number of the samples in the last interval.
    last: (f64, f64),
}

impl UtilisationSeries {
    /// Returns the intervals in which the resource was at least 90 % used, in nanoseconds.
    pub fn full_spans(&self) -> Vec<(u64, u64)> {
        let starts = [0].into_iter().chain(self.points.iter().map(|it| it.0));
        let full = starts.zip(&self.points).filter(|(_, it)| it.1 >= FULL);
        full.map(|(from, it)| (from, it.0))
            .coalesce(|one, next| {
                if one.1 == next.0 {
                    Ok((one.0, next.1))
                } else {
                    Err((one, next))
                }
            })
            .collect()
    }
}

impl Series {
    pub(super) fn add_lag(&mut self, at_ns: u64, sample: &LagSample<'_>) {
        let &LagSample {
            actor,
            partition,
            backlog,
            reported,
            ..
        } = sample;
        if self.lags.len() < LAGS_MAX && self.lags.iter().all(|it| it.actor != actor) {
            self.lags.push(LagSeries {
                actor: actor.into(),
                partitions: BTreeMap::new(),
                formulas: BTreeMap::new(),
            });
        }
        let Some(lag) = self.lags.iter_mut().find(|it| it.actor == actor) else {
            return;
        };
        if let Some(partition) = partition {
            let points = (lag.partitions.entry(partition))
                .or_insert_with(|| Downsampler::new(PARTITION_POINTS_MAX));
            points.push([Some(backlog as f64)], || (at_ns, backlog));
        }
        if sample.is_total {
            let points = lag
                .formulas
                .entry(sample.formula.name().to_owned())
                .or_insert_with(|| Downsampler::new(self.points_max));
            let error = sample.error().map(|it| it as f64);
            points.push([Some(backlog as f64), error, error.map(|it| -it)], || {
                LagPoint {
                    at_ns,
                    backlog,
                    reported,
                }
            });
        }
    }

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
            series.rejected += u64::from(is_rejected);
            let [sent, stored] = [sent_ms, stored_ms].map(|it| it.map(|ms| ms as f64));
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
        if self.timestamps.len() > TIMESTAMPS_MAX {
            self.timestamps.pop_last();
        }
    }

    /// A sample covers the time before `end_ns`, which must not be 0.
    pub(super) fn add_utilisation(&mut self, end_ns: u64, sample: &Utilisation<'_>) {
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
                last: (0.0, 0.0),
            });
        }
        let UtilisationSeries { points, last, .. } = &mut self.resources[index];
        let interval =
            |ns: u64| ns.div_ceil(self.interval_ns.max(1).next_multiple_of(INTERVAL_NS_MIN));
        *last = match points.pop_if(|point| interval(point.0) == interval(end_ns)) {
            Some(_) => (last.0 + sample.share, last.1 + 1.0),
            None => (sample.share, 1.0),
        };
        points.push((end_ns, last.0 / last.1));
    }

    /// Returns the resources that can have a limit, the fullest first.
    pub fn utilisation(&self) -> Vec<&UtilisationSeries> {
        // The high power ranks a short time at the limit above a long time at half of it.
        let ranked = self.resources.iter().map(|series| {
            (
                series
                    .points
                    .iter()
                    .map(|it| libm::pow(it.1, 8.0))
                    .sum::<f64>(),
                series,
            )
        });
        ranked
            .sorted_by(|a, b| b.0.total_cmp(&a.0))
            .map(|it| it.1)
            .collect()
    }
}
