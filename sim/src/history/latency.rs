//! Quantiles of a latency in constant memory.

use hdrhistogram::Histogram;

/// Quantiles of a latency in nanoseconds, within 0.1 % of the exact value. Count, mean and
/// extremes are exact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LatencyQuantiles {
    /// The number of records. If it is 0, so is everything else.
    pub count: u64,
    pub min_ns: u64,
    pub mean_ns: u64,
    pub p50_ns: u64,
    pub p90_ns: u64,
    pub p99_ns: u64,
    pub p999_ns: u64,
    pub max_ns: u64,
}

#[derive(Clone, Debug)]
pub(super) struct LatencyRecorder {
    histogram: Histogram<u64>,
    sum_ns: u128,
    min_ns: u64,
    max_ns: u64,
}

impl Default for LatencyRecorder {
    fn default() -> Self {
        let histogram = Histogram::new(3).expect("three digits are a valid precision");
        LatencyRecorder {
            histogram,
            sum_ns: 0,
            min_ns: u64::MAX,
            max_ns: 0,
        }
    }
}

impl LatencyRecorder {
    #[inline]
    pub fn record(&mut self, latency_ns: u64, records: u64) {
        self.histogram
            .record_n(latency_ns, records)
            .expect("the histogram grows as needed");
        self.sum_ns += u128::from(latency_ns) * u128::from(records);
        self.min_ns = self.min_ns.min(latency_ns);
        self.max_ns = self.max_ns.max(latency_ns);
    }

    pub fn sum(all: &[Self]) -> Self {
        let mut sum = Self::default();
        for one in all {
            sum.histogram += &one.histogram;
            sum.sum_ns += one.sum_ns;
            (sum.min_ns, sum.max_ns) = (sum.min_ns.min(one.min_ns), sum.max_ns.max(one.max_ns));
        }
        sum
    }

    pub fn quantiles(&self) -> LatencyQuantiles {
        let (count, min_ns, max_ns) = (self.histogram.len(), self.min_ns, self.max_ns);
        if count == 0 {
            return LatencyQuantiles::default();
        }
        let quantile = |share| {
            self.histogram
                .value_at_quantile(share)
                .clamp(min_ns, max_ns)
        };
        let [p50_ns, p90_ns, p99_ns, p999_ns] = [0.5, 0.9, 0.99, 0.999].map(quantile);
        let mean_ns = ((self.sum_ns + u128::from(count / 2)) / u128::from(count)) as u64;
        LatencyQuantiles {
            count,
            min_ns,
            mean_ns,
            p50_ns,
            p90_ns,
            p99_ns,
            p999_ns,
            max_ns,
        }
    }
}
