//! Distributions of durations: latencies, service times, gaps between arrivals.
//!
//! Sampling uses integer arithmetic, the basic operations of IEEE 754 and the
//! `libm` crate, never the platform's own mathematical library, so the same
//! stream gives the same durations everywhere.

use super::SimDuration;
use super::random::RandomStream;

/// A distribution of durations.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Distribution {
    /// A fixed duration. It draws nothing from the stream.
    Constant(SimDuration),
    /// Every whole number of nanoseconds from `min` to `max`, both included.
    Uniform {
        /// The shortest possible sample.
        min: SimDuration,
        /// The longest possible sample. A value below `min` counts as `min`.
        max: SimDuration,
    },
    /// Gaps of a Poisson process. One draw per sample.
    Exponential {
        /// The mean; the median is 0.693 of it.
        mean: SimDuration,
    },
    /// `median · e^(sigma · z)` with a standard normal z. Two draws per sample.
    LogNormal {
        /// Half of the samples are longer. The mean is `median · e^(sigma² / 2)`.
        median: SimDuration,
        /// The standard deviation of the logarithm: at 0.5 one sample in six is
        /// longer than 1.65 medians and one in 43 longer than 2.7.
        sigma: f64,
    },
}

/// Invalid parameters of a distribution.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum DistributionError {
    /// A uniform distribution ends before it starts.
    #[error("the maximum {max} is below the minimum {min}; expected max ≥ min")]
    EmptyRange {
        /// The given minimum.
        min: SimDuration,
        /// The given maximum, which is lower.
        max: SimDuration,
    },
    /// The sigma of a log-normal distribution is negative or not finite.
    #[error("sigma is {0}; expected a finite number of 0 or more")]
    BadSigma(f64),
}

impl Distribution {
    /// Returns the uniform distribution within `percent` of `mean`.
    pub(crate) fn around(mean: SimDuration, percent: u32) -> Self {
        let spread = mean / 100 * percent.into();
        Self::Uniform {
            min: mean - spread,
            max: mean + spread,
        }
    }

    /// Checks the parameters.
    ///
    /// # Errors
    /// If a range is empty, or if sigma is negative or not finite.
    pub fn validate(&self) -> Result<(), DistributionError> {
        match *self {
            Self::Uniform { min, max } if max < min => {
                Err(DistributionError::EmptyRange { min, max })
            }
            Self::LogNormal { sigma, .. } if !(sigma.is_finite() && sigma >= 0.0) => {
                Err(DistributionError::BadSigma(sigma))
            }
            _ => Ok(()),
        }
    }

    /// Returns the expected value, computed from the parameters.
    pub fn mean(&self) -> SimDuration {
        match *self {
            Self::Constant(mean) | Self::Exponential { mean } => mean,
            Self::Uniform { min, max } => (min + min.max(max)) / 2,
            Self::LogNormal { median, sigma } => scaled(median, libm::exp(sigma * sigma / 2.0)),
        }
    }

    /// Returns a duration that at most one sample in a thousand exceeds.
    pub fn likely_max(&self) -> SimDuration {
        /// The quantile 0.999 of the standard normal distribution, rounded up.
        const Z: f64 = 3.1;
        match *self {
            Self::Constant(duration) => duration,
            Self::Uniform { min, max } => min.max(max),
            Self::Exponential { mean } => scaled(mean, libm::log(1_000.0)),
            Self::LogNormal { median, sigma } => scaled(median, libm::exp(sigma * Z)),
        }
    }

    /// Draws a duration, rounded to the nearest nanosecond. It saturates at [`SimDuration::MAX`].
    #[inline]
    pub fn sample(&self, stream: &mut RandomStream) -> SimDuration {
        match *self {
            Self::Constant(duration) => duration,
            Self::Uniform { min, max } => min + stream.duration_up_to(max - min),
            Self::Exponential { mean } => scaled(mean, -libm::log(stream.unit_open())),
            Self::LogNormal { median, sigma } => {
                scaled(median, libm::exp(sigma * standard_normal(stream)))
            }
        }
    }
}

impl RandomStream {
    /// Draws a whole number of nanoseconds from 0 to `max`, both included.
    #[inline]
    pub(crate) fn duration_up_to(&mut self, max: SimDuration) -> SimDuration {
        SimDuration::from_nanos(match max.as_nanos().checked_add(1) {
            Some(choices) => self.below(choices),
            None => self.next_u64(),
        })
    }
}

/// Multiplies a duration by `factor`, rounding to the nearest nanosecond. Saturates at both ends.
#[inline]
fn scaled(duration: SimDuration, factor: f64) -> SimDuration {
    SimDuration::from_nanos((duration.as_nanos() as f64 * factor + 0.5) as u64)
}

/// The Box-Muller transform. It drops the second number of the pair, so that a sample depends only
/// on its own two draws.
#[inline]
fn standard_normal(stream: &mut RandomStream) -> f64 {
    let radius = libm::sqrt(-2.0 * libm::log(stream.unit_open()));
    radius * libm::cos(std::f64::consts::TAU * stream.unit())
}
