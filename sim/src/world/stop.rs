//! Stops a run early, if the caller asks for it or the backlog would exhaust memory.
//!
//! Here the *backlog* is all requests and events that wait in brokers, producers, the network and the scheduler.

use super::Cluster;
use crate::engine::SimTime;

/// The most requests and events that may wait. Each takes up to 400 bytes.
const BACKLOG_MAX: usize = 2_500_000;

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunEnd {
    /// The run reached the end of its duration, and then settled or reached the limit for that.
    Finished,
    /// The caller stopped the run early.
    Interrupted,
    /// The run stopped because the backlog would exhaust memory.
    Overloaded(Overload),
}

/// Too many requests and events are waiting for the run to continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "at {at} more than {BACKLOG_MAX} requests and events wait, most of them {node}; accepted: a lower rate, fewer \
     producers, larger batches, shorter faults, or acks=1 or all in place of 0"
)]
pub struct Overload {
    at: SimTime,
    /// The node with the largest backlog, such as `for broker 1`.
    node: String,
}

impl Cluster {
    /// Returns why the run must stop now, if it must.
    pub(super) fn early_end(
        &self,
        now: SimTime,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> Option<RunEnd> {
        if keep_going(now) {
            self.overload(now).map(RunEnd::Overloaded)
        } else {
            Some(RunEnd::Interrupted)
        }
    }

    /// Returns the node with the largest backlog if the total exceeds `BACKLOG_MAX`.
    fn overload(&self, now: SimTime) -> Option<Overload> {
        let machines = &self.environment.machines;
        let broker_backlogs = self
            .brokers
            .iter()
            .zip(machines)
            .map(|(broker, machine)| broker.queued_requests() + machine.deferred.len());
        let backlogs = broker_backlogs.chain(
            self.producers
                .iter()
                .map(|producer| producer.client.backlog()),
        );
        let pending = self
            .environment
            .scheduler
            .pending()
            .max(self.environment.network.backlog());
        if backlogs.clone().sum::<usize>() + pending <= BACKLOG_MAX {
            return None;
        }

        // The brokers come first, so an index without a machine belongs to a producer.
        let (index, _) = backlogs.enumerate().max_by_key(|&(_, count)| count)?;
        let node = match machines.get(index) {
            Some(machine) if machine.is_paused() => {
                format!("for paused broker {}", self.spec.brokers[index].id)
            }
            Some(_) => format!("for broker {}", self.spec.brokers[index].id),
            None => {
                format!(
                    "in producer {}",
                    self.spec.producers[index - machines.len()].name
                )
            }
        };
        Some(Overload { at: now, node })
    }
}
