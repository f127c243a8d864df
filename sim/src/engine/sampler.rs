//! A distribution with the random stream that it draws from.
//!
//! A sampler owns its stream, so it can draw several samples ahead without changing any result.

use crate::engine::{Distribution, RandomStream, SimDuration, Streams};

/// The number of samples that are drawn together. More would save visits to the stream, but enlarge every sampler.
const AHEAD: usize = 6;

/// Draws durations. A constant distribution needs no stream.
#[derive(Clone, Debug)]
pub(crate) enum Sampler {
    Constant(SimDuration),
    Random {
        source: Box<SampleSource>,
        /// Samples that were drawn ahead. In a large cluster each visit of `source` misses the cache.
        samples: [SimDuration; AHEAD],
        /// The index of the next unused sample; [`AHEAD`] if all are used.
        next: usize,
    },
}

/// The large part of a sampler, which is needed only to refill its samples.
#[derive(Clone, Debug)]
pub(crate) struct SampleSource {
    distribution: Distribution,
    stream: RandomStream,
}

impl SampleSource {
    #[inline(never)]
    fn fill(&mut self, samples: &mut [SimDuration]) {
        samples.fill_with(|| self.distribution.sample(&mut self.stream));
    }
}

impl Sampler {
    /// Creates a sampler that draws from the stream of this actor and purpose.
    pub(crate) fn new(
        distribution: Distribution,
        streams: &Streams,
        actor: &str,
        purpose: &str,
    ) -> Self {
        match distribution {
            Distribution::Constant(duration) => Sampler::Constant(duration),
            _ => Sampler::Random {
                source: Box::new(SampleSource {
                    distribution,
                    stream: streams.stream(actor, purpose),
                }),
                samples: Default::default(),
                next: AHEAD,
            },
        }
    }

    #[inline]
    pub(crate) fn sample(&mut self) -> SimDuration {
        match self {
            Sampler::Constant(duration) => *duration,
            Sampler::Random {
                source,
                samples,
                next,
            } => {
                if *next >= AHEAD {
                    source.fill(samples);
                    *next = 0;
                }
                *next += 1;
                samples[*next - 1]
            }
        }
    }
}
