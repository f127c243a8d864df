//! A distribution with the random stream that it draws from.

use crate::engine::{Distribution, SimDuration, Stream, Streams};

/// Draws durations; a constant one keeps no stream.
#[derive(Clone, Debug)]
pub(crate) enum Sampler {
    Constant(SimDuration),
    Random(Box<(Distribution, Stream)>),
}

impl Sampler {
    pub(crate) fn new(distribution: Distribution, streams: &Streams, actor: &str, purpose: &str) -> Self {
        match distribution {
            Distribution::Constant(duration) => Sampler::Constant(duration),
            random => Sampler::Random(Box::new((random, streams.stream(actor, purpose)))),
        }
    }

    #[inline]
    pub(crate) fn sample(&mut self) -> SimDuration {
        match self {
            Sampler::Constant(duration) => *duration,
            Sampler::Random(own) => own.0.sample(&mut own.1),
        }
    }
}
