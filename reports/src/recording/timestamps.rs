//! Records how far the timestamps of records are from their true creation times.

use isrlab_sim::cluster::clock::ClockSpec;
use isrlab_sim::cluster::{BatchOutcome, TimestampCheck};
use isrlab_sim::protocol::timestamp::{
    NO_TIMESTAMP, RecordFault, TimestampError, TimestampPolicy, TimestampType,
};

use super::downsampler::Downsampler;

/// The record timestamps of one partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimestampSeries {
    /// Such as `orders-0`.
    pub partition: String,
    /// The topic's timestamp policy, in words.
    pub policy: String,
    /// The ends of the accepted range relative to the leader's clock, in milliseconds. Only `CreateTime` has any.
    pub limits: Vec<i64>,
    pub points: Vec<TimestampPoint>,
    /// The number of records before downsampling.
    pub total: u64,
    /// The number of rejected records before downsampling.
    pub rejected: u64,
}

/// One record.
#[derive(Clone, Debug, PartialEq)]
pub struct TimestampPoint {
    pub created_ns: u64,
    /// The timestamp as stored, or as sent if it was rejected, minus the true time. `None` without a timestamp.
    pub error_ms: Option<i64>,
    pub is_rejected: bool,
}

pub struct TimestampRecorder {
    /// The index among all partitions of the cluster.
    pub partition: usize,
    series: TimestampSeries,
    /// Ranks points by three scores: error ahead of the true time, error behind it, and rejection.
    points: Downsampler<TimestampPoint, 3>,
}

impl TimestampRecorder {
    pub fn new(
        partition: usize,
        name: String,
        policy: &TimestampPolicy,
        points_max: usize,
    ) -> Self {
        let limits = [(policy.limits.before_max, -1), (policy.limits.after_max, 1)];
        let has_limits = policy.timestamp_type == TimestampType::CreateTime;
        let limits = limits
            .into_iter()
            .filter(|(limit, _)| has_limits && *limit < i64::MAX);
        let series = TimestampSeries {
            partition: name,
            policy: policy.to_string(),
            limits: limits.map(|(limit, sign)| sign * limit).collect(),
            ..TimestampSeries::default()
        };
        TimestampRecorder {
            partition,
            series,
            points: Downsampler::new(points_max),
        }
    }

    pub fn timestamps_checked(&mut self, batch: &TimestampCheck<'_>) {
        for (index, record) in batch.batch.records.iter().enumerate() {
            let created = batch.created[index];
            let error = |timestamp: i64| {
                (timestamp != NO_TIMESTAMP)
                    .then(|| timestamp.saturating_sub(ClockSpec::default().read_ms(created)))
            };
            let (error_ms, is_rejected) = match batch.outcome {
                BatchOutcome::Appended(stored) => (error(stored.timestamp(record)), false),
                BatchOutcome::Rejected(_) => (error(record.timestamp), true),
            };
            self.series.rejected += u64::from(is_rejected);
            let score = error_ms.or(error(record.timestamp)).map(|ms| ms as f64);
            // Downsampling keeps the largest error in each direction, and a rejected record.
            let scores = [score, score.map(|ms| -ms), is_rejected.then_some(1.0)];
            self.points.push(scores, || TimestampPoint {
                created_ns: created.as_nanos(),
                error_ms,
                is_rejected,
            });
        }
    }

    pub fn finish(self) -> TimestampSeries {
        let (points, total) = self.points.finish();
        TimestampSeries {
            points,
            total,
            ..self.series
        }
    }
}

/// Returns the reason why record `index` of a rejected batch is invalid, or `None` if it is valid.
pub fn record_fault(error: &TimestampError, index: usize) -> Option<&'static str> {
    let record = error.records.iter().find(|record| record.index == index)?;
    Some(match record.fault {
        RecordFault::OutOfRange => "out-of-range",
        RecordFault::MarkedLogAppendTime => "marked-log-append-time",
        RecordFault::Negative => "negative",
    })
}
