//! Collects the events and samples that expectations compare.

use std::collections::BTreeMap;

use isrlab_sim::cluster::{Change, Event, IsrChangeKind, Observer};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::Profile;

use super::{Check, Expectation, State, Subject, state};

/// Number of events that are kept beyond the expected ones, to show them if the check fails.
const EXTRA_EVENTS: usize = 8;

/// Collects the data for a scenario's expectations during one run. Its memory does not grow with the
/// run: it keeps the expected number of events and a few more.
#[derive(Clone, Debug, Default)]
pub struct ExpectationObserver {
    // These three maps are keyed by the index of the expectation.
    pub(super) isr_histories: BTreeMap<usize, IsrHistory>,
    pub(super) leader_histories: BTreeMap<usize, LeaderHistory>,
    pub(super) states: BTreeMap<usize, State>,
    /// The subjects to sample at each time, with the index of the expectation.
    probes: BTreeMap<SimTime, Vec<(usize, Subject)>>,
}

/// When replicas left and joined the ISR of one partition.
#[derive(Clone, Debug)]
pub(super) struct IsrHistory {
    partition: usize,
    /// Only changes of this broker's replica count; `None` for all replicas.
    broker: Option<i32>,
    pub shrinks: EventTimes,
    pub expands: EventTimes,
}

/// The leaders of one partition, and when they changed.
#[derive(Clone, Debug)]
pub(super) struct LeaderHistory {
    partition: usize,
    /// The broker ids of the leaders in order, starting with the first; `None` for no leader.
    pub leaders: Vec<Option<i32>>,
    pub changes: EventTimes,
}

/// The times of the first events of one type, and the number of later ones.
#[derive(Clone, Debug)]
pub(super) struct EventTimes {
    /// Maximum length of `first`.
    capacity: usize,
    pub first: Vec<SimTime>,
    pub omitted: u64,
}

impl ExpectationObserver {
    pub(crate) fn for_expectations(expectations: &[Expectation], profile: &Profile) -> Self {
        let mut observer = ExpectationObserver::default();
        for Expectation { index, check, .. } in expectations
            .iter()
            .filter(|expectation| expectation.applies_to(profile))
        {
            match check {
                Check::Isr(check) => {
                    let history = IsrHistory {
                        partition: check.partition.index,
                        broker: check.broker,
                        shrinks: EventTimes::new(check.shrinks.as_ref().map(Vec::len)),
                        expands: EventTimes::new(check.expands.as_ref().map(Vec::len)),
                    };
                    observer.isr_histories.insert(*index, history);
                }
                Check::Leaders(check) => {
                    let expected = check
                        .changes
                        .as_ref()
                        .map(Vec::len)
                        .or(check.leaders.as_ref().map(Vec::len));
                    let history = LeaderHistory {
                        partition: check.partition.index,
                        leaders: vec![Some(check.first_leader)],
                        changes: EventTimes::new(expected),
                    };
                    observer.leader_histories.insert(*index, history);
                }
                Check::State(check) => observer
                    .probes
                    .entry(check.at)
                    .or_default()
                    .push((*index, check.subject.clone())),
                Check::OutOfScope
                | Check::Metric(_)
                | Check::Violates { .. }
                | Check::ViolatesInvariant(_) => {}
            }
        }
        observer
    }
}

impl Observer for ExpectationObserver {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Isr(change)) => {
                for history in self
                    .isr_histories
                    .values_mut()
                    .filter(|history| history.partition == change.partition)
                {
                    let times = match change.kind {
                        IsrChangeKind::Shrink => &mut history.shrinks,
                        IsrChangeKind::Expand => &mut history.expands,
                    };
                    for replica in &change.replicas {
                        if history.broker.is_none_or(|broker| broker == replica.broker) {
                            times.record(at);
                        }
                    }
                }
            }
            Event::Change(Change::Election(change)) => {
                for history in self
                    .leader_histories
                    .values_mut()
                    .filter(|history| history.partition == change.partition)
                {
                    history.changes.record(at);
                    if history.changes.omitted == 0 {
                        history.leaders.push(change.to);
                    }
                }
            }
            Event::Sample(sample) => {
                for (index, subject) in self.probes.get(&at).into_iter().flatten() {
                    if matches!(subject, Subject::Partition(partition) if partition.index == sample.partition)
                    {
                        self.states.insert(*index, state::of_partition(sample));
                    }
                }
            }
            Event::Lag(sample) => {
                for (index, subject) in self.probes.get(&at).into_iter().flatten() {
                    let Subject::Lag { actor, rule } = subject else {
                        continue;
                    };
                    if *actor == sample.actor
                        && rule.as_ref().is_none_or(|rule| *rule == sample.rule)
                    {
                        self.states.insert(*index, state::of_lag(sample));
                    }
                }
            }
            _ => {}
        }
    }
}

impl EventTimes {
    fn new(expected_count: Option<usize>) -> Self {
        EventTimes {
            capacity: expected_count.unwrap_or(0) + EXTRA_EVENTS,
            first: Vec::new(),
            omitted: 0,
        }
    }

    fn record(&mut self, at: SimTime) {
        if self.first.len() < self.capacity {
            self.first.push(at);
        } else {
            self.omitted += 1;
        }
    }
}
