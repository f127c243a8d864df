//! The utilisation of resources, averaged over the intervals of a figure.

use isrlab_sim::cluster::{FULL, Resource, Utilisation};
use itertools::Itertools;

/// A run is divided into at most this many intervals.
const INTERVALS_MAX: u64 = 240;
/// In a shorter interval, a single response looks like a full resource.
const INTERVAL_NS_MIN: u64 = 1_000_000_000;

/// The utilisation of one resource over time.
#[derive(Clone, Debug, PartialEq)]
pub struct UtilisationSeries {
    pub resource: Resource,
    /// The end of each interval in nanoseconds, and the mean share of the capacity that was used in it.
    pub points: Vec<(u64, f64)>,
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

pub(super) struct UtilisationRecorder {
    interval_ns: u64,
    /// In the order in which each sampling time reports the resources.
    series: Vec<(Resource, Vec<Interval>)>,
    /// The time of the latest sample in nanoseconds, and the number of samples at that time.
    latest: (u64, usize),
}

struct Interval {
    end_ns: u64,
    share_sum: f64,
    samples: u32,
}

impl UtilisationRecorder {
    pub fn new(duration_ns: u64) -> Self {
        UtilisationRecorder {
            interval_ns: (duration_ns / INTERVALS_MAX)
                .next_multiple_of(INTERVAL_NS_MIN)
                .max(INTERVAL_NS_MIN),
            series: Vec::new(),
            latest: (0, 0),
        }
    }

    pub fn add(&mut self, sample: &Utilisation<'_>) {
        let end_ns = sample.at.as_nanos();
        // A sample covers the time before it.
        if end_ns == 0 {
            return;
        }
        let number = |end_ns: u64| end_ns.div_ceil(self.interval_ns);
        let index = if self.latest.0 == end_ns {
            self.latest.1
        } else {
            0
        };
        self.latest = (end_ns, index + 1);
        if index == self.series.len() {
            self.series.push((sample.resource.clone(), Vec::new()));
        }
        let intervals = &mut self.series[index].1;
        match intervals.last_mut() {
            Some(last) if number(last.end_ns) == number(end_ns) => {
                last.end_ns = end_ns;
                last.share_sum += sample.share;
                last.samples += 1;
            }
            _ => intervals.push(Interval {
                end_ns,
                share_sum: sample.share,
                samples: 1,
            }),
        }
    }

    /// Returns all resources, the fullest first.
    pub fn finish(self) -> Vec<UtilisationSeries> {
        let series = self.series.into_iter().map(|(resource, intervals)| {
            let point = |it: &Interval| (it.end_ns, it.share_sum / f64::from(it.samples));
            let points = intervals.iter().map(point).collect();
            UtilisationSeries { resource, points }
        });
        // The high power ranks a short time at the limit above a long time at half of it.
        let fullness = |series: &UtilisationSeries| -> f64 {
            series
                .points
                .iter()
                .map(|(_, share)| libm::pow(*share, 8.0))
                .sum()
        };
        let ranked = series.map(|series| (fullness(&series), series));
        let sorted = ranked.sorted_by(|a, b| b.0.total_cmp(&a.0));
        sorted.map(|(_, series)| series).collect()
    }
}
