//! The phase of a run in which producers offer records. It can end once the cluster has recovered.
//!
//! If the scenario allows that, the run stops once per [`POLL_INTERVAL`] to check. The cluster has *recovered* if
//! no fault is still to come, the last [`CALM_TIME`] was calm, and brokers, followers and consumers keep up.

use std::ops::Range;

use super::sample::SampleTimes;
use super::{Cluster, RunEnd, RunOptions, view};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Observer, Tee};
use crate::history::HistoryChecker;
use crate::summary::metric::Component;
use isrlab_protocol::Offset;
use isrlab_protocol::node::clock_ms;

/// A cluster has recovered only if nothing has changed or failed for this long.
const CALM_TIME: SimDuration = SimDuration::from_secs(5);
/// The time between two checks whether the cluster has recovered.
const POLL_INTERVAL: SimDuration = SimDuration::from_secs(1);

impl Cluster {
    /// Runs to the end of the load. Returns how and when it stopped.
    ///
    /// If the load ends early, the duration in `self.spec` becomes the actual one.
    pub(crate) fn run(
        &mut self,
        options: &RunOptions,
        checker: &mut HistoryChecker,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> (RunEnd, SimTime) {
        let observers = &mut Tee::new(checker, observer);
        self.environment.monitor.begin(observers);
        self.check_invariants();
        let samples = &mut SampleTimes::new(options, observers.interest().samples_from);

        // A run that cannot end early reaches `end` in the first round of the loop.
        let end = self.spec.end_of_load();
        let mut until = if self.may_end_early() {
            self.now()
        } else {
            end
        };
        let mut committed = Vec::new();
        loop {
            until = end.min(until + POLL_INTERVAL);
            let observers = &mut Tee::new(checker, observer);
            let (reason, now) = self.run_until(until, samples, observers, keep_going);
            if reason != RunEnd::Finished || now == end {
                return (reason, now);
            }
            if let Some(reason) = self.early_end(now, keep_going) {
                return (reason, now);
            }

            let has_recovered = self.faults.are_over(now)
                && checker.is_calm(now - CALM_TIME..now)
                && self.keeps_up(now)
                && self.has_consumed(&committed, now);
            if has_recovered {
                self.spec.duration = now - SimTime::ZERO;
                checker.set_recovered(now);
                return (RunEnd::Finished, now);
            }

            // The load continues, so the next round compares the consumers with the offsets of this round.
            let view = view!(self);
            committed.clear();
            committed.extend(view.partitions().map(|partition| view.committed(partition)));
        }
    }

    /// Whether the load may end as soon as the cluster has recovered.
    ///
    /// The guarantees on lags and timestamps depend on more than faults: on resets, on steps of
    /// clocks, and on a load that stops.
    fn may_end_early(&self) -> bool {
        let spec = &self.spec;
        spec.ends_after_recovery
            && !Component::Readers.is_in(spec)
            && !Component::Timestamps.is_in(spec)
            && !spec
                .invariants
                .iter()
                .any(|invariant| invariant.needs_whole_duration())
    }

    /// Whether no broker is on its way to being fenced, and no follower on its way out of an ISR.
    fn keeps_up(&self, now: SimTime) -> bool {
        let fetch_period = POLL_INTERVAL + self.spec.replication.replica_fetch_wait_max;
        let caught_up_min = clock_ms(now - fetch_period);
        let is_in_sync = |partition| {
            self.acting_leader(partition).is_some_and(|leader| {
                let broker = &self.brokers[leader.broker];
                broker
                    .replica(leader.replica)
                    .state()
                    .isr_followers()
                    .all(|slot| {
                        let follower = broker.follower(leader.replica, slot, &self.config);
                        follower.last_caught_up >= caught_up_min
                    })
            })
        };

        self.silent_broker(now).is_none() && view!(self).partitions().all(is_in_sync)
    }

    /// Whether the consumers have processed the offsets in `committed`, which is indexed by partition.
    fn has_consumed(&self, committed: &[Range<Offset>], now: SimTime) -> bool {
        self.consumers.iter().all(|consumer| {
            !consumer.is_busy(now)
                && consumer.positions().all(|position| {
                    committed
                        .get(position.partition.index())
                        .is_some_and(|offsets| position.offset.unwrap_or(0) >= offsets.end)
                })
        })
    }
}
