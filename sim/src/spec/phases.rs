//! When the periodic timers of a running cluster first fire.
//!
//! A timer's *phase* is the part of its period that has already passed at time 0. A timer with a period of
//! 10 s and a phase of 3 s fires at 7 s, 17 s and so on.

use super::ClusterSpec;
use crate::engine::{SimDuration, SimTime, Streams};

isrlab_protocol::named_enum! {
    /// The phases of the periodic timers, except those of heartbeats and sessions.
    pub enum TimerPhases: "kind of phases" {
        /// The cluster has been running for an unknown time, so the seed decides each phase.
        Random = "random",
        /// Every timer and every constant rate starts with the run, so the clones of a producer send together.
        Fixed = "fixed",
    }
}

impl TimerPhases {
    /// Returns a part of `period`, from 0 to just below it; always 0 with fixed phases. Each timer of
    /// each actor has its own random stream.
    pub(crate) fn offset(
        self,
        streams: &Streams,
        actor: &str,
        timer: &str,
        period: SimDuration,
    ) -> SimDuration {
        match self {
            TimerPhases::Fixed => SimDuration::ZERO,
            TimerPhases::Random => {
                let mut stream = streams.stream(actor, &format!("phase of {timer}"));
                SimDuration::from_nanos(stream.below(period.as_nanos().max(1)))
            }
        }
    }

    /// Returns when a timer first fires: at most one `period` after time 0.
    pub(crate) fn first(
        self,
        streams: &Streams,
        actor: &str,
        timer: &str,
        period: SimDuration,
    ) -> SimTime {
        SimTime::ZERO + (period - self.offset(streams, actor, timer, period))
    }
}

impl ClusterSpec {
    /// Returns when the broker with this `broker.id` first checks retention in a run, unless it stops before.
    pub fn first_retention_check(&self, streams: &Streams, broker: i32) -> SimTime {
        let period = self.replication.log_retention_check_interval;
        self.timer_phases
            .first(streams, &format!("broker {broker}"), "retention", period)
    }

    /// Returns when a client first refreshes its metadata.
    pub(crate) fn first_refresh(
        &self,
        streams: &Streams,
        client: &str,
        max_age: SimDuration,
    ) -> SimTime {
        self.timer_phases
            .first(streams, client, "metadata refresh", max_age)
    }
}
