//! Records the true lag of a mirror or share group, and the lag that each rule reports.
//!
//! A *mirror* is a MirrorMaker task. A *rule* is one way to compute its lag, or that of a share
//! group.

use isrlab_sim::cluster::{LagCounts, LagSample, LagSummary};

use super::downsampler::Downsampler;

/// The lag of one mirror or share group over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LagSeries {
    /// The name of the mirror or share group.
    pub actor: String,
    /// Such as `orders-0`.
    pub partition: String,
    /// The name of each rule, and its counts over all points before downsampling.
    pub rules: Vec<(String, LagCounts)>,
    pub points: Vec<LagPoint>,
}

/// The lags at one time, in records.
#[derive(Clone, Debug, PartialEq)]
pub struct LagPoint {
    pub at_ns: u64,
    pub true_lag: i64,
    /// In the order of [`LagSeries::rules`]. `None` if the rule reported no lag.
    pub reported: Vec<Option<i64>>,
}

pub struct LagRecorder {
    pub series: LagSeries,
    /// Each rule reports separately, so a point is complete only when a later sample arrives.
    current: Option<LagPoint>,
    points: Downsampler<LagPoint, 3>,
}

impl LagRecorder {
    pub fn new(actor: &str, partition: String, points_max: usize) -> Self {
        let series = LagSeries {
            actor: actor.into(),
            partition,
            ..LagSeries::default()
        };
        LagRecorder {
            series,
            current: None,
            points: Downsampler::new(points_max),
        }
    }

    pub fn sampled(&mut self, sample: &LagSample<'_>) {
        let at_ns = sample.at.as_nanos();
        if self
            .current
            .as_ref()
            .is_some_and(|point| point.at_ns != at_ns)
        {
            self.complete_point();
        }
        let point = self.current.get_or_insert(LagPoint {
            at_ns,
            true_lag: sample.truth,
            reported: Vec::new(),
        });
        point.reported.push(sample.reported);
    }

    fn complete_point(&mut self) {
        let Some(point) = self.current.take() else {
            return;
        };
        let errors = point
            .reported
            .iter()
            .flatten()
            .map(|reported| (reported - point.true_lag) as f64);
        // Downsampling keeps the largest backlog, overestimate and underestimate.
        let scores = [
            Some(point.true_lag as f64),
            errors.clone().reduce(f64::max),
            errors.map(|error| -error).reduce(f64::max),
        ];
        self.points.push(scores, || point);
    }

    pub fn finish(mut self, summary: &LagSummary) -> LagSeries {
        self.complete_point();
        let (points, _) = self.points.finish();
        let reader = summary.readers.get(&self.series.actor);
        LagSeries {
            rules: reader
                .map(|reader| reader.rules.clone())
                .unwrap_or_default(),
            points,
            ..self.series
        }
    }
}
