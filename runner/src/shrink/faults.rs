//! Passes that remove faults, or replace them with plainer ones.

use isrlab_scenarios::file::{BrokerRef, Fault, FaultKind, Node};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, Event, Observer};

use super::Search;

/// Passes that try every pair wait until there are at most this many faults.
const PAIRED_FAULTS_MAX: usize = 20;

/// A fault that repeats more often stays as it is.
const OCCURRENCES_MAX: usize = 64;

pub(crate) fn remove(search: &mut Search<'_>) {
    search.remove_ranges(search.file().faults.len(), |file, range| {
        file.faults.drain(range);
    });
}

/// Removes two faults together, because one can undo the other.
pub(crate) fn remove_pairs(search: &mut Search<'_>) {
    while pairs(search).into_iter().any(|(first, second)| {
        search.attempt(|file| {
            file.faults.remove(second);
            file.faults.remove(first);
        })
    }) {}
}

/// Replaces two faults that differ only in their times with one that lasts as long as both.
pub(crate) fn merge(search: &mut Search<'_>) {
    while pairs(search).into_iter().any(|(first, second)| {
        let faults = &search.file().faults;
        merged(&faults[first], &faults[second]).is_some_and(|merged| {
            search.attempt(|file| {
                file.faults[first] = merged;
                file.faults.remove(second);
            })
        })
    }) {}
}

fn pairs(search: &Search<'_>) -> Vec<(usize, usize)> {
    let count = search.file().faults.len();
    let seconds = (0..count).filter(|_| count <= PAIRED_FAULTS_MAX);
    seconds
        .flat_map(|second| (0..second).map(move |first| (first, second)))
        .collect()
}

fn merged(first: &Fault, second: &Fault) -> Option<Fault> {
    let at = first.at.min(second.at);
    let length = first.end()?.max(second.end()?) - at.0;
    let [first, second] = [first, second].map(|fault| {
        let mut fault = Fault {
            name: first.name.clone(),
            at,
            ..fault.clone()
        };
        fault.set_length(length);
        fault
    });
    (first == second).then_some(first)
}

/// Collects the start time and the broker of each occurrence of one fault.
struct Occurrences {
    fault: usize,
    starts: Vec<(SimDuration, Option<i32>)>,
}

impl Observer for Occurrences {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let &Event::Change(Change::FaultStarted { fault, broker, .. }) = event
            && fault == self.fault
            && self.starts.len() <= OCCURRENCES_MAX
        {
            self.starts.push((at - SimTime::ZERO, broker));
        }
    }
}

/// Replaces repetitions, triggers and roles with the times and brokers that they had in the run.
pub(crate) fn pin(search: &mut Search<'_>) {
    for index in (0..search.file().faults.len()).rev() {
        let fault = search.file().faults[index].clone();
        let has_role = !matches!(fault.broker, None | Some(BrokerRef::Id(_)));
        if !has_role && fault.after.is_none() && fault.every.is_none() && fault.spread.is_none() {
            continue;
        }
        let mut observer = Occurrences {
            fault: index,
            starts: Vec::new(),
        };
        if search.observe(&mut observer).is_none() {
            return;
        }
        let occurrences = &observer.starts;
        let mut replacements = Vec::new();
        if occurrences.len() <= OCCURRENCES_MAX {
            // At the same instant a timed fault precedes the event that triggered it, so later times
            // are tried too. A hold must be ready before its message is sent.
            for millis in [0, 1, 1_000, 3_000, -1, -100] {
                replacements.push(single_faults(&fault, occurrences, millis));
            }
        }
        if let [(_, Some(id))] = occurrences[..] {
            let broker = Some(BrokerRef::Id(id));
            replacements.push(vec![Fault { broker, ..fault }]);
        }
        replacements.into_iter().any(|faults| {
            search.attempt(|file| {
                file.faults.splice(index..=index, faults);
            })
        });
    }
}

/// Returns a timed fault for each occurrence, `millis` later and at a whole millisecond.
fn single_faults(
    fault: &Fault,
    occurrences: &[(SimDuration, Option<i32>)],
    millis: i64,
) -> Vec<Fault> {
    let single = |(number, &(at, broker)): (usize, &(SimDuration, Option<i32>))| Fault {
        name: format!("{}.{number}", fault.name),
        at: SimDuration::from_millis(at.as_millis().saturating_add_signed(millis)).into(),
        broker: broker.map(BrokerRef::Id).or(fault.broker.clone()),
        after: None,
        delay: None,
        spread: None,
        every: None,
        until: None,
        ..fault.clone()
    };
    occurrences.iter().enumerate().map(single).collect()
}

/// Replaces faults with kinds that are easy to cause on real brokers.
pub(crate) fn make_plain(search: &mut Search<'_>) {
    let brokers = Vec::from_iter(search.spec().brokers.iter().map(|broker| broker.id).take(8));
    for index in 0..search.file().faults.len() {
        plainer(&search.file().faults[index], &brokers)
            .into_iter()
            .any(|fault| search.attempt(|file| file.faults[index] = fault));
    }
}

/// Returns replacements for a fault, the plainest first.
fn plainer(fault: &Fault, brokers: &[i32]) -> Vec<Fault> {
    use FaultKind::*;
    match fault.kind {
        PowerLoss | DiskLoss => vec![Fault {
            kind: Crash,
            unflushed: None,
            ..fault.clone()
        }],
        Election => vec![Fault {
            kind: PreferredElection,
            leader: None,
            ..fault.clone()
        }],
        SlowDisk | SlowNetwork | MetadataDelay | LinkStall | LinkDelay | LinkLoss | Hold => {
            let named = match fault.broker {
                Some(BrokerRef::Id(id)) => Some(id),
                _ => fault.client_broker,
            };
            let affected = (brokers.iter()).filter(|&&id| named.is_none_or(|named| named == id));
            affected
                .flat_map(|&id| isolations(fault, id, brokers))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Returns a pause and network partitions of broker `id`, with the times of `fault`.
fn isolations(fault: &Fault, id: i32, brokers: &[i32]) -> Vec<Fault> {
    let timed = Fault {
        name: fault.name.clone(),
        kind: FaultKind::Partition,
        at: fault.at,
        after: fault.after,
        delay: fault.delay,
        every: fault.every,
        until: fault.until,
        length: fault.length,
        ..Fault::default()
    };
    let partition = |from: &Node, to: Option<&Node>, both_ways| Fault {
        from: vec![from.clone()],
        to: Vec::from_iter(to.cloned()),
        both_ways,
        ..timed.clone()
    };
    let broker = Node::Broker(id);
    let pause = Fault {
        kind: FaultKind::Pause,
        broker: Some(BrokerRef::Id(id)),
        ..timed.clone()
    };
    let mut faults = vec![pause, partition(&broker, None, None)];
    let peers = brokers.iter().filter(|&&peer| peer != id);
    let others = (fault.client_producer.clone().map(Node::Client).into_iter())
        .chain([Node::Controller])
        .chain(peers.copied().map(Node::Broker));
    for other in others {
        faults.push(partition(&broker, Some(&other), Some(false)));
        faults.push(partition(&other, Some(&broker), Some(false)));
    }
    faults
}
