//! Compares the changes of a partition with the `events` of an expectation.
//!
//! Each element of `events` is a *series*: all changes of one type, optionally for one broker. For example,
//! `{ change = "isr-shrink", broker = 2, at = ["20s"] }` holds if broker 2 leaves the ISR at 20 s and at no other time.

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, IsrChangeKind, PartitionIndex};
use isrlab_sim::summary::metric::Premise;
use itertools::Itertools;

use super::{ExpectationStatus, failure};
use crate::file::PartitionChange::{Election, IsrExpand, IsrShrink};
use crate::file::{Duration, ExpectedEvents, PartitionChange};

/// Number of events that are kept beyond the expected ones, to show them if the check fails.
const EXTRA_EVENTS: usize = 8;

/// The id that `leaders` has for a time without a leader.
const NO_LEADER: i32 = -1;

/// The expected and the observed changes of one partition.
#[derive(Clone, Debug)]
pub(crate) struct EventCheck {
    /// The cluster-wide index of the partition.
    pub partition: PartitionIndex,
    /// How much earlier or later than expected a change may happen.
    pub within: SimDuration,
    pub series: Vec<ChangeSeries>,
}

/// The changes of one type.
#[derive(Clone, Debug)]
pub(crate) struct ChangeSeries {
    expected: ExpectedEvents,
    /// The times of the observed changes, up to [`EXTRA_EVENTS`] more than expected.
    observed_times: Vec<Duration>,
    /// For elections: the leader at time 0, and then the new leader at each of these times. Otherwise it is not read.
    observed_leaders: Vec<i32>,
    /// The number of later changes, which are only counted.
    omitted: u64,
}

impl EventCheck {
    /// Adds a change to each series that it belongs to.
    pub(super) fn observe(&mut self, at: SimTime, change: &Change) {
        for series in &mut self.series {
            match change {
                Change::Isr(change) if change.partition == self.partition => {
                    let kind = match change.kind {
                        IsrChangeKind::Shrink => IsrShrink,
                        IsrChangeKind::Expand => IsrExpand,
                    };
                    for replica in &change.replicas {
                        series.record(at, kind, replica.broker);
                    }
                }
                Change::Election(change) if change.partition == self.partition => {
                    series.record(at, Election, change.to.unwrap_or(NO_LEADER));
                }
                _ => {}
            }
        }
    }

    /// Whether any change must happen. Otherwise the check only forbids changes.
    pub(super) fn expects_a_change(&self) -> bool {
        self.series.iter().any(|ChangeSeries { expected, .. }| {
            let lists_a_time = expected.at.as_ref().is_some_and(|times| !times.is_empty());
            // The first of the `leaders` leads from time 0, without an election.
            let lists_a_new_leader = expected
                .leaders
                .as_ref()
                .is_some_and(|leaders| leaders.len() > 1);
            lists_a_time || lists_a_new_leader
        })
    }

    /// Returns the conditions without which a run has not tested the check.
    pub(super) fn premises(&self) -> Vec<Premise> {
        let expected = || self.series.iter().map(|series| &series.expected);
        let never_leaves = |broker| {
            expected()
                .filter(|events| events.change == IsrShrink && events.at == Some(vec![]))
                .any(|events| events.broker.is_none() || events.broker == broker)
        };

        let premises = expected().flat_map(|events| match events.change {
            Election => vec![Premise::RAN],
            // A follower that must never leave the ISR cannot be required to attempt a join.
            IsrExpand if !never_leaves(events.broker) => {
                vec![Premise::ISR_CHECKED, Premise::JOIN_ATTEMPTED]
            }
            _ => vec![Premise::ISR_CHECKED],
        });
        premises.collect()
    }

    /// Returns the status, and the observed changes as evidence.
    pub(super) fn evaluate(&self) -> (ExpectationStatus, String) {
        let got = self
            .series
            .iter()
            .map(ChangeSeries::describe_observed)
            .join("; ");
        if self.series.iter().all(|series| series.fits(self.within)) {
            return (ExpectationStatus::Held, got);
        }

        let mut wanted = self
            .series
            .iter()
            .map(|series| describe(&series.expected))
            .join("; ");
        if !self.within.is_zero() {
            wanted += &format!(" (within {})", self.within);
        }
        failure(&got, &wanted)
    }
}

impl ChangeSeries {
    pub(crate) fn new(expected: ExpectedEvents, first_leader: i32) -> Self {
        ChangeSeries {
            expected,
            observed_times: Vec::new(),
            observed_leaders: vec![first_leader],
            omitted: 0,
        }
    }

    /// Stores or counts a change, unless it has another type or concerns another broker.
    fn record(&mut self, now: SimTime, change: PartitionChange, broker: i32) {
        let ExpectedEvents { at, leaders, .. } = &self.expected;
        if change != self.expected.change || self.expected.broker.is_some_and(|id| id != broker) {
            return;
        }

        let expected_times = at.as_ref().map_or(0, Vec::len);
        let expected_leaders = leaders.as_ref().map_or(0, Vec::len);
        if self.observed_times.len() < expected_times.max(expected_leaders) + EXTRA_EVENTS {
            self.observed_times.push((now - SimTime::ZERO).into());
            self.observed_leaders.push(broker);
        } else {
            self.omitted += 1;
        }
    }

    /// Whether the changes are as expected.
    fn fits(&self, within: SimDuration) -> bool {
        let is_near = |(&Duration(expected), &Duration(observed)): (&Duration, &Duration)| {
            expected.max(observed) - expected.min(observed) <= within
        };
        let times_fit = self.expected.at.as_ref().is_none_or(|expected| {
            expected.len() == self.observed_times.len()
                && expected.iter().zip(&self.observed_times).all(is_near)
        });
        let leaders = self.expected.leaders.as_ref();
        times_fit && leaders.is_none_or(|expected| *expected == self.observed_leaders)
    }

    /// Describes the observed changes in the same form as the expected ones.
    fn describe_observed(&self) -> String {
        let text = describe(&ExpectedEvents {
            at: self
                .expected
                .at
                .as_ref()
                .map(|_| self.observed_times.clone()),
            leaders: self
                .expected
                .leaders
                .as_ref()
                .map(|_| self.observed_leaders.clone()),
            ..self.expected
        });
        match self.omitted {
            0 => text,
            omitted => format!("{text} and {omitted} more times"),
        }
    }
}

/// Returns a phrase such as `broker 2 left at 20s, 40s`.
fn describe(events: &ExpectedEvents) -> String {
    let subject = match (events.broker, &events.leaders) {
        (Some(id), _) => format!("broker {id}"),
        (_, Some(ids)) => format!("leaders {ids:?}"),
        _ if events.change == Election => "a new leader".to_owned(),
        _ => "replicas".to_owned(),
    };

    let verb = match events.change {
        IsrShrink => "left",
        IsrExpand => "joined",
        Election => "took over",
    };
    match events.at.as_deref() {
        None => subject,
        Some([]) => format!("{subject} never {verb}"),
        Some(times) => format!(
            "{subject} {verb} at {}",
            times.iter().map(|Duration(time)| time).join(", ")
        ),
    }
}
