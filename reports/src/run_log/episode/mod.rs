//! An *episode* is a period in which one partition affected clients or changed its leader.
//!
//! Its [`Impact`] has the waits, errors and losses of that period, and the [`Reason`]s for them.
//! `incidents.rs` builds the episodes of a run, and `reasons.rs` explains them.

mod reason;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_sim::engine::SimTime;
use isrlab_sim::event::BrokerChangeKind;
use itertools::{Itertools, chain};
pub(crate) use reason::Reason;
pub use reason::describe_outage;

use super::partition::PartitionHistory;

/// A summary has a reason if that explains more than the outage's length divided by this number.
const MAJOR_DIVISOR: u64 = 4;
/// The most reasons in a summary.
const SUMMARISED_MAX: usize = 2;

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
    /// The reason that covers more than half of that outage.
    pub main_reason: Option<Reason>,
    /// The longest wait of a record; 0 if none was delayed.
    pub wait_ns: u64,
    /// The reasons for the unavailability and the waits, in the order of [`Impact::sort_reasons`].
    pub reasons: Vec<Reason>,
    /// The time that records waited for each reason. Of several outages, the longest time counts.
    pub(super) wait_ns_by_reason: BTreeMap<Reason, u64>,
    /// The time at which each reason began to delay records. A reason that only describes the result has none.
    pub onset_ns_by_reason: BTreeMap<Reason, u64>,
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
        if other.unavailable_ns > self.unavailable_ns {
            self.unavailable_ns = other.unavailable_ns;
            self.main_reason = other.main_reason.clone();
        }
        self.wait_ns = self.wait_ns.max(other.wait_ns);

        for reason in &other.reasons {
            self.add_reason(reason.clone());
        }
        for (reason, &ns) in &other.wait_ns_by_reason {
            let longest = self.wait_ns_by_reason.entry(reason.clone()).or_default();
            *longest = ns.max(*longest);
        }
        for (reason, &ns) in &other.onset_ns_by_reason {
            self.note_onset(reason, Some(ns));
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

    pub(super) fn add_reason(&mut self, reason: Reason) {
        if !self.reasons.contains(&reason) {
            self.reasons.push(reason);
        }
    }

    /// Records that `reason` delayed records at this time. The earliest time stays.
    pub(super) fn note_onset(&mut self, reason: &Reason, at_ns: Option<u64>) {
        if let Some(at_ns) = at_ns {
            let earliest = self
                .onset_ns_by_reason
                .entry(reason.clone())
                .or_insert(at_ns);
            *earliest = at_ns.min(*earliest);
        }
    }

    /// Puts the faults first, then the other reasons from the longest wait to the shortest, and the producers last.
    pub(super) fn sort_reasons(&mut self) {
        self.reasons.sort_by_key(|reason| match reason {
            Reason::DuringFault(_) | Reason::AfterFault(_) => (0, Reverse(None)),
            Reason::Only(_) => (2, Reverse(None)),
            _ => (1, Reverse(self.wait_ns_by_reason.get(reason))),
        });
    }

    /// Gives the main reasons for the longest outage in few words, which name no broker and no fault.
    pub(crate) fn summary(&self) -> String {
        let is_major = |reason: &&Reason| {
            let wait_ns = self.wait_ns_by_reason.get(*reason);
            wait_ns.is_some_and(|&ns| ns > self.unavailable_ns / MAJOR_DIVISOR)
        };
        let major = chain!(&self.main_reason, self.reasons.iter().filter(is_major));
        let mut texts = major
            .filter_map(Reason::summary)
            .unique()
            .take(SUMMARISED_MAX)
            .sorted()
            .collect_vec();
        if texts.is_empty() {
            texts.extend(self.reasons.iter().find_map(Reason::summary));
        }
        texts.join("; ")
    }

    /// Combines the impacts of episodes.
    pub(crate) fn of<'a>(episodes: impl IntoIterator<Item = &'a Episode>) -> Impact {
        let impacts: Vec<_> = episodes
            .into_iter()
            .map(|episode| &episode.impact)
            .collect();
        let mut sum = impacts.first().copied().cloned().unwrap_or_default();
        for impact in impacts.iter().skip(1) {
            sum.add(impact);
        }

        // A `Reason::Only` names the only producers that waited. It is false if others waited in another episode.
        let outages = impacts.iter().filter(|impact| impact.unavailable_ns > 0);
        sum.reasons.retain(|reason| {
            !matches!(reason, Reason::Only(_))
                || outages
                    .clone()
                    .all(|impact| impact.reasons.contains(reason))
        });

        sum.sort_reasons();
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
