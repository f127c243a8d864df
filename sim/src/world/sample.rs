//! Periodic samples of partitions, resources and broker sessions.
//!
//! A *resource* is hardware that messages share, such as a disk or a network card. Samples bypass the scheduler,
//! so they do not change the order of events.

use super::{Cluster, view};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Event, Observer};
use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::BrokerIndex;

/// A run that takes samples has at least this many of each resource, or one every second.
const UTILISATION_SAMPLES: u64 = 300;

/// How a run is observed. It does not change what the cluster does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RunOptions {
    /// The sampling interval. `None` takes no samples. The first is at
    /// [`crate::event::Interest::samples_from`].
    pub sample_every: Option<SimDuration>,
}

/// When the next samples are due. `SimTime::MAX` means never.
pub(super) struct SampleTimes {
    partitions: SimTime,
    resources: SimTime,
    interval: SimDuration,
}

impl SampleTimes {
    pub(super) fn new(options: &RunOptions, first: SimTime) -> Self {
        let first = if options.sample_every.is_some() {
            first
        } else {
            SimTime::MAX
        };
        let interval = options.sample_every.unwrap_or_default();
        SampleTimes {
            partitions: first,
            resources: first,
            interval: interval.max(SimDuration::from_nanos(1)),
        }
    }

    pub(super) fn is_due_by(&self, end: SimTime) -> bool {
        self.next() <= end && self.next() != SimTime::MAX
    }

    fn next(&self) -> SimTime {
        self.partitions.min(self.resources)
    }

    /// Returns the last instant before the next sample; `None` if that is due at time 0.
    #[inline]
    pub(super) fn before_next(&self) -> Option<SimTime> {
        self.next()
            .as_nanos()
            .checked_sub(1)
            .map(SimTime::from_nanos)
    }
}

impl Cluster {
    /// Takes the next samples. Returns their time, and the number of sampled partitions.
    pub(super) fn sample(
        &mut self,
        times: &mut SampleTimes,
        observer: &mut dyn Observer,
    ) -> (SimTime, u64) {
        let at = times.next();
        let mut partitions = 0;
        if times.partitions == at {
            self.environment.monitor.sample(view!(self), at, observer);
            times.partitions = at + times.interval;
            partitions = self.config.partitions.len() as u64;
        }

        if times.resources == at {
            self.environment.network.sample(at, observer);
            self.sample_sessions(at, observer);
            // Many partitions make their samples rare. Resources are few, so they can have more.
            let seconds = (self.spec.duration.as_secs() / UTILISATION_SAMPLES).max(1);
            times.resources = at + times.interval.min(SimDuration::from_secs(seconds));
        }

        (at, partitions)
    }

    /// Reports for how long the controller has not heard from each registered broker.
    fn sample_sessions(&self, at: SimTime, observer: &mut dyn Observer) {
        for (index, broker) in (0..).zip(&self.spec.brokers) {
            if let Some(last_ms) = self.controller.state().last_contact_ms(BrokerIndex(index)) {
                let broker = broker.id;
                let silent_ms = TimeMs::from(at) - last_ms;
                observer.emit(at, Event::Session { broker, silent_ms });
            }
        }
    }
}
