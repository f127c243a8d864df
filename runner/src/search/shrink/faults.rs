//! Passes that remove faults, or replace them with plainer ones.
//!
//! A fault is *plainer* if it is easier to cause on real brokers, as a crash is beside a power loss. To *pin* a fault
//! is to give it the fixed time and broker that it had in the run, so that it no longer depends on other events.

use isrlab_scenarios::file::{BrokerRef, Fault, FaultKind, Node};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, Event, Observer};

use super::ReplacedFault;
use super::ShrinkState;

/// Passes that try every pair wait until there are at most this many faults.
const PAIRED_FAULTS_MAX: usize = 20;

/// A fault that repeats more often stays as it is.
const OCCURRENCES_MAX: usize = 64;

/// The shifts of a pinned fault that are tried, in order. At the same instant a timed fault precedes the event that
/// triggered it, so later times are tried too. A hold must be ready before its message is sent.
const PIN_SHIFTS_MS: [i64; 6] = [0, 1, 1_000, 3_000, -1, -100];

/// Plainer faults are tried on at most this many brokers, because each pair of them costs runs.
const PLAIN_BROKERS_MAX: usize = 8;

/// Removes as many faults as possible.
pub(crate) fn remove(search: &mut ShrinkState<'_>) {
    search.remove_ranges(search.file().faults.len(), |file, range| {
        file.faults.drain(range);
    });
}

/// Removes two faults together, because one can undo the other.
pub(crate) fn remove_pairs(search: &mut ShrinkState<'_>) {
    repeat_on_pairs(search, |search, first, second| {
        search.attempt(|file| {
            file.faults.remove(second);
            file.faults.remove(first);
        })
    });
}

/// Replaces two faults that differ only in their times with one that lasts as long as both.
pub(crate) fn merge(search: &mut ShrinkState<'_>) {
    repeat_on_pairs(search, |search, first, second| {
        let faults = &search.file().faults;
        merged(&faults[first], &faults[second]).is_some_and(|merged| {
            search.attempt(|file| {
                file.faults[first] = merged;
                file.faults.remove(second);
            })
        })
    });
}

/// Calls `attempt` with the indexes of each pair of faults, the lower first.
/// A success changes the indexes, so it starts again after each.
fn repeat_on_pairs(
    search: &mut ShrinkState<'_>,
    attempt: impl Fn(&mut ShrinkState<'_>, usize, usize) -> bool,
) {
    loop {
        let count = search.file().faults.len();
        if count > PAIRED_FAULTS_MAX {
            return;
        }

        let has_changed = (0..count)
            .flat_map(|second| (0..second).map(move |first| (first, second)))
            .any(|(first, second)| attempt(search, first, second));
        if !has_changed {
            return;
        }
    }
}

/// Returns one fault that spans both; `None` if one has no end, or if they differ in more than names and times.
fn merged(first: &Fault, second: &Fault) -> Option<Fault> {
    let at = first.at.min(second.at);
    let length = first.end()?.max(second.end()?) - at.0;
    let stretch = |fault: &Fault| {
        let mut fault = Fault {
            name: first.name.clone(),
            at,
            ..fault.clone()
        };
        fault.set_length(length);
        fault
    };

    let merged = stretch(first);
    (merged == stretch(second)).then_some(merged)
}

/// One start of a fault in a run.
struct Occurrence {
    at: SimDuration,
    /// The id of the affected broker, if the fault has one.
    broker: Option<i32>,
}

/// Collects the start time and the broker of each occurrence of one fault.
struct Occurrences {
    /// The index of the fault in the scenario.
    fault: usize,
    /// The list stops one entry after [`OCCURRENCES_MAX`], which shows that there were too many.
    starts: Vec<Occurrence>,
}

impl Observer for Occurrences {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let &Event::Change(Change::FaultStarted { fault, broker, .. }) = event
            && fault == self.fault
            && self.starts.len() <= OCCURRENCES_MAX
        {
            self.starts.push(Occurrence {
                at: at - SimTime::ZERO,
                broker,
            });
        }
    }
}

/// Replaces repetitions, triggers and roles with the times and brokers that they had in the run.
pub(crate) fn pin(search: &mut ShrinkState<'_>) {
    // One fault can become several. Going backwards keeps the remaining indexes valid.
    for index in (0..search.file().faults.len()).rev() {
        let fault = search.file().faults[index].clone();
        let has_role = !matches!(fault.broker, None | Some(BrokerRef::Id(_)));
        let has_fixed_time =
            fault.after.is_none() && fault.every.is_none() && fault.spread.is_none();
        if !has_role && has_fixed_time {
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
            for shift_ms in PIN_SHIFTS_MS {
                replacements.push(single_faults(&fault, occurrences, shift_ms));
            }
        }
        // The last resort pins only the broker.
        if let [only] = occurrences.as_slice()
            && let Some(id) = only.broker
        {
            let broker = Some(BrokerRef::Id(id));
            replacements.push(vec![Fault { broker, ..fault }]);
        }

        for faults in replacements {
            let is_accepted = search.attempt(|file| {
                file.faults.splice(index..=index, faults);
            });
            if is_accepted {
                break;
            }
        }
    }
}

/// Returns a timed fault for each occurrence, `shift_ms` later and at a whole millisecond.
fn single_faults(fault: &Fault, occurrences: &[Occurrence], shift_ms: i64) -> Vec<Fault> {
    let single = |(number, &Occurrence { at, broker }): (usize, &Occurrence)| Fault {
        name: format!("{}.{number}", fault.name),
        at: SimDuration::from_millis(at.as_millis().saturating_add_signed(shift_ms)).into(),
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
pub(crate) fn make_plain(search: &mut ShrinkState<'_>) {
    let brokers: Vec<_> = search
        .spec()
        .brokers
        .iter()
        .map(|broker| broker.id)
        .take(PLAIN_BROKERS_MAX)
        .collect();
    for index in 0..search.file().faults.len() {
        for fault in plainer(&search.file().faults[index], &brokers) {
            let replaced = ReplacedFault {
                from: search.file().faults[index].kind,
                to: fault.kind,
            };
            if search.attempt(|file| file.faults[index] = fault) {
                search.replaced_faults.push(replaced);
                break;
            }
        }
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
        SlowDisk | SlowNetwork | MetadataDelay | LinkStall | LinkDelay | LinkJitter | LinkLoss
        | Hold => {
            let named = match fault.broker {
                Some(BrokerRef::Id(id)) => Some(id),
                _ => fault.server_broker.or(fault.client_broker),
            };
            let affected = brokers
                .iter()
                .filter(|&&id| named.is_none_or(|named| named == id));
            affected
                .flat_map(|&id| isolations(fault, id, brokers))
                .collect()
        }
        Pause
        | Crash
        | Shutdown
        | ControllerFailover
        | Partition
        | MirrorRestart
        | MirrorCrash
        | ShareWriteFails
        | ShareWriteResponseLost
        | ShareWriteLate
        | DeleteRecords
        | OffloadRecords
        | DeleteCheckpoints
        | EmptyIsrChange
        | MetadataRefresh
        | LagTimeout
        | Reassignment
        | RollingRestart
        | BrokerReplacement
        | CancelReassignment
        | PreferredElection
        | UncleanElection
        | MinIsrChange
        | ThrottleChange
        | FetcherStall
        | SessionExpiry
        | Heartbeat => Vec::new(),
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
    let one_way_cut = |from: &Node, to: &Node| Fault {
        from: vec![from.clone()],
        to: vec![to.clone()],
        both_ways: Some(false),
        ..timed.clone()
    };

    let broker = Node::Broker(id);
    let pause = Fault {
        kind: FaultKind::Pause,
        broker: Some(BrokerRef::Id(id)),
        ..timed.clone()
    };
    let full_cut = Fault {
        from: vec![broker.clone()],
        ..timed.clone()
    };
    let mut faults = vec![pause, full_cut];

    let peers = brokers.iter().filter(|&&peer| peer != id);
    let others = fault
        .client_producer
        .clone()
        .map(Node::Client)
        .into_iter()
        .chain([Node::Controller])
        .chain(peers.copied().map(Node::Broker));
    for other in others {
        faults.push(one_way_cut(&broker, &other));
        faults.push(one_way_cut(&other, &broker));
    }
    faults
}
