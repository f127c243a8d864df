//! The facts about the brokers and the topics of a finished run that several reports need. Times are nanoseconds.

use std::collections::BTreeSet;
use std::ops::Range;

use isrlab_sim::event::BrokerChangeKind::{
    Fenced, Paused, Registered, ShutdownTimedOut, ShuttingDown, Stopped, Unfenced,
};
use isrlab_sim::event::{BrokerChange, Change, QuorumState};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use itertools::Itertools;

use super::episode::BrokerEvent;
use super::log::RunLog;

/// Returns the topics with records that no follower can fetch.
/// Returns none if a size limit may have kept those records out of the logs.
pub(crate) fn oversized_topics(spec: &ClusterSpec, summary: &RunSummary) -> BTreeSet<String> {
    (0..spec.topics.len())
        .filter(|&index| summary.too_large.is_empty() && spec.blocks_followers(index))
        .map(|index| &spec.topics[index])
        .filter(|topic| topic.partitions.iter().any(|own| own.replicas.len() > 1))
        .map(|topic| topic.name.clone())
        .collect()
}

impl RunLog {
    /// Returns the events of each broker, from its first failure on.
    pub(crate) fn broker_events(&self) -> Vec<BrokerEvent> {
        let mut failed = BTreeSet::new();
        let mut events = Vec::new();
        for (at, change) in &self.changes {
            if let &Change::Broker(BrokerChange { broker, kind }) = change {
                if matches!(
                    kind,
                    Fenced | Paused | ShuttingDown | ShutdownTimedOut | Stopped
                ) {
                    failed.insert(broker);
                }
                if failed.contains(&broker) {
                    events.push(BrokerEvent {
                        at_ns: at.as_nanos(),
                        broker,
                        kind,
                    });
                }
            }
        }
        events
    }

    /// Returns each period in which a broker was fenced although its process ran, with the broker's id.
    pub(crate) fn fencings_of_running_brokers(&self) -> Vec<(i32, Range<u64>)> {
        let mut events = self.broker_events();
        events.sort_by_key(|event| event.broker);

        let mut fencings = Vec::new();
        for own in events.chunk_by(|one, next| one.broker == next.broker) {
            for (index, event) in own.iter().enumerate() {
                let previous = own[..index].last();
                let next = own.get(index + 1);
                let was_running = previous.is_none_or(|previous| previous.kind == Unfenced);
                // A broker is also fenced at the end of its controlled shutdown.
                let stays = next.is_none_or(|next| matches!(next.kind, Registered | Unfenced));
                if event.kind == Fenced && was_running && stays {
                    let until_ns = next.map_or(u64::MAX, |next| next.at_ns);
                    fencings.push((event.broker, event.at_ns..until_ns));
                }
            }
        }
        fencings
    }

    /// Returns the periods up to `end_ns` in which the voters had no active controller, in nanoseconds.
    pub fn quorum_outages(&self, end_ns: u64) -> Vec<((u64, u64), QuorumState)> {
        let states = self.changes.iter().filter_map(|(at, change)| match change {
            Change::Controller { state, .. } => Some((at.as_nanos().min(end_ns), *state)),
            _ => None,
        });
        // Each state lasts until the next. The extra one only gives the last its end.
        states
            .chain([(end_ns, QuorumState::Active)])
            .tuple_windows()
            .map(|((from, state), (until, _))| ((from, until), state))
            .filter(|&((from, until), state)| from < until && state != QuorumState::Active)
            .collect()
    }
}
