//! A distribution with the random stream that it draws from.

use crate::engine::{Distribution, SimDuration, Stream, Streams};

/// Draws durations. A constant distribution needs no stream.
#[derive(Clone, Debug)]
pub(crate) enum Sampler {
    Constant(SimDuration),
    Random(Box<Random>),
}

#[derive(Clone, Debug)]
pub(crate) struct Random {
    distribution: Distribution,
    stream: Stream,
}

impl Sampler {
    pub(crate) fn new(
        distribution: Distribution,
        streams: &Streams,
        actor: &str,
        purpose: &str,
    ) -> Self {
        match distribution {
            Distribution::Constant(duration) => Sampler::Constant(duration),
            _ => Sampler::Random(Box::new(Random {
                distribution,
                stream: streams.stream(actor, purpose),
            })),
        }
    }

    #[inline]
    pub(crate) fn sample(&mut self) -> SimDuration {
        match self {
            Sampler::Constant(duration) => *duration,
            Sampler::Random(random) => random.distribution.sample(&mut random.stream),
        }
    }
}
