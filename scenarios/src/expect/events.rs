//! Compares the changes of a partition with the `events` of an expectation.

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, IsrChangeKind, PartitionIndex};
use isrlab_sim::summary::metric::Premise;
use itertools::Itertools;

use super::{Status, failure};
use crate::file::PartitionChange::{Election, IsrExpand, IsrShrink};
use crate::file::{Duration, ExpectedEvents, PartitionChange};

/// Number of events that are kept beyond the expected ones, to show them if the check fails.
const EXTRA_EVENTS: usize = 8;

/// The expected and the observed changes of one partition.
#[derive(Clone, Debug)]
pub(crate) struct EventCheck {
    /// The cluster-wide index.
    pub partition: PartitionIndex,
    pub within: SimDuration,
    pub series: Vec<Series>,
}

/// The changes of one type.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    expected: ExpectedEvents,
    /// The times of the first changes.
    times: Vec<Duration>,
    /// The first leader, and then the broker of each of these changes.
    brokers: Vec<i32>,
    omitted: u64,
}

impl EventCheck {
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
                    series.record(at, Election, change.to.unwrap_or(-1));
                }
                _ => {}
            }
        }
    }

    pub(super) fn expects_a_change(&self) -> bool {
        self.series.iter().any(|Series { expected, .. }| {
            expected.at.as_ref().is_some_and(|it| !it.is_empty())
                || expected.leaders.as_ref().is_some_and(|it| it.len() > 1)
        })
    }

    pub(super) fn premises(&self) -> Vec<Premise> {
        let expected = || self.series.iter().map(|it| &it.expected);
        let never_leaves = |broker| {
            let mut never = expected().filter(|it| it.change == IsrShrink && it.at == Some(vec![]));
            never.any(|it| it.broker.is_none() || it.broker == broker)
        };
        let premises = expected().flat_map(|it| match it.change {
            Election => vec![Premise::RAN],
            IsrExpand if !never_leaves(it.broker) => {
                vec![Premise::ISR_CHECKED, Premise::JOIN_ATTEMPTED]
            }
            _ => vec![Premise::ISR_CHECKED],
        });
        premises.collect()
    }

    pub(super) fn evaluate(&self) -> (Status, String) {
        let all = || self.series.iter();
        let got = all().map(Series::describe_observed).join("; ");
        if all().all(|it| it.fits(self.within)) {
            return (Status::Held, got);
        }
        let mut wanted = all().map(|it| describe(&it.expected)).join("; ");
        if !self.within.is_zero() {
            wanted += &format!(" (within {})", self.within);
        }
        failure(&got, &wanted)
    }
}

impl Series {
    pub(crate) fn new(expected: ExpectedEvents, first_leader: i32) -> Self {
        Series {
            expected,
            times: Vec::new(),
            brokers: vec![first_leader],
            omitted: 0,
        }
    }

    fn record(&mut self, now: SimTime, change: PartitionChange, broker: i32) {
        let ExpectedEvents { at, leaders, .. } = &self.expected;
        if change != self.expected.change || self.expected.broker.is_some_and(|it| it != broker) {
            return;
        }
        let count = at
            .as_ref()
            .map(Vec::len)
            .max(leaders.as_ref().map(Vec::len));
        if self.times.len() < count.unwrap_or(0) + EXTRA_EVENTS {
            self.times.push((now - SimTime::ZERO).into());
            self.brokers.push(broker);
        } else {
            self.omitted += 1;
        }
    }

    /// Whether the changes are as expected.
    fn fits(&self, within: SimDuration) -> bool {
        let is_near = |(a, b): (&Duration, &Duration)| a.0.max(b.0) - a.0.min(b.0) <= within;
        let times_fit = self.expected.at.as_ref().is_none_or(|expected| {
            expected.len() == self.times.len() && expected.iter().zip(&self.times).all(is_near)
        });
        times_fit && (self.expected.leaders.as_ref()).is_none_or(|it| *it == self.brokers)
    }

    fn describe_observed(&self) -> String {
        let text = describe(&ExpectedEvents {
            at: self.expected.at.as_ref().map(|_| self.times.clone()),
            leaders: self.expected.leaders.as_ref().map(|_| self.brokers.clone()),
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
            times.iter().map(|it| it.0).join(", ")
        ),
    }
}
