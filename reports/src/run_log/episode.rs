//! An *episode* is a period in which one partition affected clients or changed its leader.
//!
//! Its [`Impact`] has the waits, errors and losses of that period. `incidents.rs` builds the episodes of a run.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind;
use isrlab_sim::wait::Wait;
use itertools::{Itertools, chain};

use super::partition::PartitionHistory;
use crate::wait::{label, totals};

/// A cause is a reason if it has more than its wait's length divided by this number.
const NOTABLE_DIVISOR: u64 = 10;

/// A change of a broker, with its time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BrokerEvent {
    pub at_ns: u64,
    pub broker: i32,
    pub kind: BrokerChangeKind,
}

/// A period in which one partition had waits, errors, losses, duplicates, outages or elections. A
/// gap of more than one second ends it.
pub(crate) struct Episode {
    /// The name of the partition, such as `orders-0`.
    pub partition: String,
    /// The leader at the start, then each new one; `None` for no leader.
    pub leaders: Vec<Option<i32>>,
    pub impact: Impact,
}

/// The effect of one or more episodes on clients. Times are nanoseconds.
#[derive(Clone, Default)]
pub(crate) struct Impact {
    pub time: Range<u64>,
    /// The longest outage of one partition.
    pub unavailable_ns: u64,
    /// An outage had not ended when the run did.
    pub is_open: bool,
    /// The longest wait of a record; 0 if none was delayed.
    pub wait_ns: u64,
    /// The faults behind the causes of its waits.
    pub(super) faults: BTreeSet<String>,
    /// The time with each notable cause. Of several waits, the longest time counts.
    pub(super) wait_ns_by_cause: BTreeMap<String, u64>,
    /// Further reasons, such as a timeout or an unclean election.
    pub(super) remarks: BTreeSet<String>,
    /// Failed attempts to send a batch, by Kafka's name for the error.
    pub errors: BTreeMap<&'static str, u64>,
    /// The number of lost acknowledged records, by the name of the cause.
    pub lost: BTreeMap<&'static str, u64>,
    /// The number of records that were appended twice.
    pub duplicated: u64,
}

impl Impact {
    /// Creates an impact without any harm.
    pub(super) fn during(from: SimTime, until: SimTime) -> Self {
        Impact {
            time: from.as_nanos()..until.as_nanos(),
            ..Impact::default()
        }
    }

    /// Merges another impact into this one. The time covers both, counts add up, and of each length the longer stays.
    pub(super) fn add(&mut self, other: &Impact) {
        self.time = self.time.start.min(other.time.start)..self.time.end.max(other.time.end);
        self.unavailable_ns = self.unavailable_ns.max(other.unavailable_ns);
        self.wait_ns = self.wait_ns.max(other.wait_ns);

        self.faults.extend(other.faults.iter().cloned());
        self.remarks.extend(other.remarks.iter().cloned());
        for (cause, &ns) in &other.wait_ns_by_cause {
            let longest = self.wait_ns_by_cause.entry(cause.clone()).or_default();
            *longest = ns.max(*longest);
        }

        for (name, count) in &other.errors {
            *self.errors.entry(name).or_default() += count;
        }
        for (cause, count) in &other.lost {
            *self.lost.entry(cause).or_default() += count;
        }
        self.duplicated += other.duplicated;
        self.is_open |= other.is_open;
    }

    /// Takes its reasons from the spans of its wait, if that was explained.
    pub(super) fn explained_by(mut self, wait: Option<&Wait>) -> Self {
        let Some(wait) = wait else {
            return self;
        };
        self.faults = wait
            .spans
            .iter()
            .filter_map(|span| span.blocker.fault.clone())
            .collect();
        let notable = totals(wait, label)
            .into_iter()
            .filter(|&(_, total)| total * NOTABLE_DIVISOR > wait.length());
        self.wait_ns_by_cause = notable
            .map(|(cause, total)| (cause, total.as_nanos()))
            .collect();
        self.remarks.extend(
            wait.blamed()
                .map(|(_, timer)| format!("{} expired", timer.setting)),
        );
        self
    }

    /// Returns the faults, then the causes from the longest to the shortest, and then the remarks.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let faults = self.faults.iter().map(|name| format!("fault {name}"));
        let causes = self
            .wait_ns_by_cause
            .iter()
            .sorted_by_key(|&(_, ns)| Reverse(ns));
        chain!(
            faults,
            causes.map(|(cause, _)| cause.clone()),
            self.remarks.iter().cloned()
        )
        .collect()
    }

    /// Combines the impacts of episodes.
    pub(crate) fn of<'a>(episodes: impl IntoIterator<Item = &'a Episode>) -> Impact {
        let mut impacts = episodes.into_iter().map(|episode| &episode.impact);
        let mut sum = impacts.next().cloned().unwrap_or_default();
        impacts.for_each(|impact| sum.add(impact));
        sum
    }
}

impl Episode {
    pub(crate) fn has_leader_change(&self) -> bool {
        self.leaders.len() > 1
    }

    /// Creates an episode of the partition `name`, with the leaders that it had during the impact.
    pub(super) fn new(name: &str, history: &PartitionHistory, impact: Impact) -> Self {
        // The last leader from before the episode still leads at its start.
        let earlier = history
            .leaders
            .partition_point(|(at, _)| *at < impact.time.start);
        let first = earlier.saturating_sub(1);
        let leaders = history.leaders[first..]
            .iter()
            .take_while(|(at, _)| *at <= impact.time.end);

        Episode {
            partition: name.into(),
            leaders: leaders.map(|&(_, leader)| leader).collect(),
            impact,
        }
    }
}
