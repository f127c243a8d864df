//! Finds the first difference between two runs of a scenario, by comparing their events.
//!
//! An event is a [`Kind`] in a partition, mostly without the offsets and lengths that differ between any two runs.
//! Its first occurrence in one run is compared with its first in the other, and so on.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Offset;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_sim::event::{BrokerChangeKind, Change, IsrChangeKind, PartitionIndex};
use itertools::{Itertools, chain};

use super::causes::LoggedRun;
use crate::human::{capitalized, duration, listed, ms, time};

/// Times that are closer count as equal. Heartbeats start at random times, so the controller may act that much later.
const TOLERANCE_NS: u64 = 2_000_000_000;

/// What happened. Of events at the same time, the earlier variant counts as the first, so causes precede effects.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Stops(i32),
    Starts(i32),
    Fenced(i32),
    Unfenced(i32),
    Leader(Option<i32>),
    UncleanElection,
    LeavesIsr(i32),
    JoinsIsr(i32),
    IsrRefused(i32),
    Elr(Vec<i32>),
    Reassigned,
    StaleLeader(i32),
    RemovesRecords(i32),
    LogsDiffer,
    Loss,
    Duplicate,
    OutageBegins,
    OutageEnds,
    /// Kafka's name of the error; `None` if the producer gave up.
    ProduceError(Option<&'static str>),
}

/// A kind, with its partition unless it concerns a broker or all producers.
type Event = (Kind, Option<PartitionIndex>);

impl Kind {
    fn clause(&self) -> String {
        match self {
            Kind::Stops(id) => format!("broker {id} stops"),
            Kind::Starts(id) => format!("broker {id} starts again"),
            Kind::Fenced(id) => format!("broker {id} is fenced"),
            Kind::Unfenced(id) => format!("broker {id} is unfenced"),
            Kind::Leader(Some(id)) => format!("broker {id} is elected"),
            Kind::Leader(None) => "no broker leads".to_owned(),
            Kind::UncleanElection => "a leader is elected uncleanly".to_owned(),
            Kind::LeavesIsr(id) => format!("broker {id} leaves the ISR"),
            Kind::JoinsIsr(id) => format!("broker {id} joins the ISR"),
            Kind::IsrRefused(id) => format!("an ISR change of broker {id} is refused"),
            Kind::Elr(ids) if ids.is_empty() => "the ELR becomes empty".to_owned(),
            Kind::Elr(ids) => format!("the ELR becomes {{{}}}", ids.iter().join(",")),
            Kind::Reassigned => "the reassignment completes".to_owned(),
            Kind::StaleLeader(id) => format!("broker {id} still acts as the leader"),
            Kind::RemovesRecords(id) => format!("broker {id} truncates or loses its log"),
            Kind::LogsDiffer => "the logs of two replicas are found to differ".to_owned(),
            Kind::Loss => "acknowledged records are lost".to_owned(),
            Kind::Duplicate => "records are duplicated".to_owned(),
            Kind::OutageBegins => "an outage begins".to_owned(),
            Kind::OutageEnds => "an outage ends".to_owned(),
            Kind::ProduceError(Some(error)) => format!("producers get {error}"),
            Kind::ProduceError(None) => "producers give up".to_owned(),
        }
    }

    /// Whether the event repeats with each batch, so that only its first time says something about the run.
    fn counts_once(&self) -> bool {
        matches!(
            self,
            Kind::LogsDiffer
                | Kind::Loss
                | Kind::Duplicate
                | Kind::ProduceError(_)
                | Kind::IsrRefused(_)
        )
    }
}

/// The events of a run.
#[derive(Default)]
struct Timetable {
    /// The times of each event, in nanoseconds and in rising order.
    events: BTreeMap<Event, Vec<u64>>,
    /// The log end offsets before and after each truncation, by its event and its time.
    truncations: BTreeMap<(Event, u64), [Offset; 2]>,
}

impl Timetable {
    fn of(run: LoggedRun<'_>) -> Self {
        let mut table = Timetable::default();
        table.add_changes(run);
        table.add_effects(run);
        for ((kind, _), times) in &mut table.events {
            times.sort_unstable();
            times.dedup();
            if kind.counts_once() {
                times.truncate(1);
            }
        }
        table
    }

    fn add(&mut self, at_ns: u64, kind: Kind, partition: Option<PartitionIndex>) {
        self.events
            .entry((kind, partition))
            .or_default()
            .push(at_ns);
    }

    fn times(&self, event: &Event) -> &[u64] {
        self.events.get(event).map_or(&[], Vec::as_slice)
    }

    /// Returns the offsets of the occurrence with this `index`, if the `event` is a truncation.
    fn offsets(&self, event: &Event, index: usize) -> Option<[Offset; 2]> {
        let at = *self.times(event).get(index)?;
        self.truncations.get(&(event.clone(), at)).copied()
    }

    /// Adds what the brokers and the controller did.
    fn add_changes(&mut self, run: LoggedRun<'_>) {
        // A first start is no event, and neither is the second fencing of a broker that has shut down.
        let mut stopped = BTreeSet::new();
        let mut fenced = BTreeSet::new();

        for (at, change) in &run.log.changes {
            let mut add = |kind, partition| self.add(at.as_nanos(), kind, partition);
            match *change {
                Change::Broker(change) => {
                    use BrokerChangeKind::*;
                    let id = change.broker;
                    match change.kind {
                        Stopped | Halted if stopped.insert(id) => add(Kind::Stops(id), None),
                        Started if stopped.remove(&id) => add(Kind::Starts(id), None),
                        Fenced if fenced.insert(id) => add(Kind::Fenced(id), None),
                        Unfenced if fenced.remove(&id) => add(Kind::Unfenced(id), None),
                        _ => {}
                    }
                }
                Change::Election(election) => {
                    add(Kind::Leader(election.to), Some(election.partition));
                    if election.unclean {
                        add(Kind::UncleanElection, Some(election.partition));
                    }
                }
                Change::Isr(ref change) => {
                    let kind = match change.kind {
                        IsrChangeKind::Shrink => Kind::LeavesIsr,
                        IsrChangeKind::Expand => Kind::JoinsIsr,
                    };
                    for replica in &change.replicas {
                        add(kind(replica.broker), Some(change.partition));
                    }
                }
                // NEW_LEADER_ELECTED is not a refusal.
                Change::IsrRefused {
                    partition,
                    broker,
                    error,
                } if error != ControllerError::NewLeaderElected => {
                    add(Kind::IsrRefused(broker), Some(partition));
                }
                Change::Elr {
                    partition,
                    ref new_elr,
                    ..
                } => {
                    add(
                        Kind::Elr(new_elr.iter().copied().sorted().collect()),
                        Some(partition),
                    );
                }
                Change::LogsDiffer { partition, .. } => add(Kind::LogsDiffer, Some(partition)),
                Change::Reassigned { partition, .. } => add(Kind::Reassigned, Some(partition)),
                Change::Truncation(truncation) => {
                    let kind = Kind::RemovesRecords(truncation.broker);
                    let partition = Some(truncation.partition);
                    add(kind.clone(), partition);
                    let key = ((kind, partition), at.as_nanos());
                    self.truncations
                        .insert(key, [truncation.from, truncation.to]);
                }
                Change::LogDeleted {
                    partition, broker, ..
                } => add(Kind::RemovesRecords(broker), Some(partition)),
                _ => {}
            }
        }
    }

    /// Adds what the producers experienced.
    fn add_effects(&mut self, run: LoggedRun<'_>) {
        let findings = &run.summary.history;
        for loss in &findings.losses {
            self.add(loss.at.as_nanos(), Kind::Loss, Some(loss.partition));
        }
        for duplicate in &findings.duplicates {
            self.add(
                duplicate.at.as_nanos(),
                Kind::Duplicate,
                Some(duplicate.partition),
            );
        }
        for burst in &run.log.bursts {
            self.add(burst.from.as_nanos(), Kind::ProduceError(burst.error), None);
        }

        for (partition, history) in PartitionIndex::enumerate(&run.log.partitions(run.summary)) {
            for stale in &history.stale_leaders {
                self.add(
                    stale.from_ns,
                    Kind::StaleLeader(stale.broker),
                    Some(partition),
                );
            }
            let is_last_open = findings.open_outages.contains(&partition);
            for (index, outage) in history.outages.iter().enumerate() {
                self.add(outage.start, Kind::OutageBegins, Some(partition));
                if index + 1 < history.outages.len() || !is_last_open {
                    self.add(outage.end, Kind::OutageEnds, Some(partition));
                }
            }
        }
    }
}

/// Describes the earliest event that only one of two runs has, or that they have at clearly different times.
/// The runs must be of the same scenario.
pub fn first_difference(left: LoggedRun<'_>, right: LoggedRun<'_>) -> String {
    let tables = [left, right].map(Timetable::of);
    let names = [left, right].map(|run| run.spec.profile.name());
    // A log that reached its limit lacks the later events.
    let cuts = [left, right].into_iter().filter_map(|run| run.log.cut_at);
    let known_until = cuts.min().map(|at| at.as_nanos());

    let events = chain(tables[0].events.keys(), tables[1].events.keys());
    let mismatches = events.filter_map(|event| {
        let (at, index) = first_mismatch(&tables, event)?;
        Some((at, event, index))
    });
    let first = mismatches
        .filter(|&(at, ..)| known_until.is_none_or(|until| at + TOLERANCE_NS < until))
        .min();
    let Some((_, event, index)) = first else {
        let scope = known_until.map_or(String::new(), |until| {
            format!(" Events after {} are not compared.", time(ms(until)))
        });
        return format!(
            "{} have the same elections, ISR changes, outages and kinds of errors, within {}.{scope}",
            listed(names),
            duration(ms(TOLERANCE_NS))
        );
    };

    let [in_left, in_right] = tables.each_ref().map(|table| {
        let times = table.times(event);
        match (times.get(index), known_until, times.last()) {
            (Some(&at), ..) => match table.offsets(event, index) {
                Some([_, to]) => format!("at {}, to offset {to}", time(ms(at))),
                None => format!("at {}", time(ms(at))),
            },
            (None, Some(until), _) => format!("not by {}", time(ms(until))),
            (None, None, Some(&last)) => format!("not after {}", time(ms(last))),
            (None, None, None) => "never".to_owned(),
        }
    });
    let (kind, partition) = event;
    let partition = partition.map(|index| left.log.layout.partitions[index].to_string());
    let occurrence = (index > 0).then(|| format!("occurrence {}", index + 1));
    let details = chain(partition, occurrence).join(", ");
    let mut subject = capitalized(&kind.clause());
    if !details.is_empty() {
        subject += &format!(" ({details})");
    }
    format!(
        "First difference – {subject}. {}: {in_left}; {}: {in_right}.",
        names[0], names[1]
    )
}

/// Returns the earlier time and the index of the first occurrence that one run lacks, or has at another time.
/// Two truncations also differ if they cut logs of the same length at different offsets.
fn first_mismatch(tables: &[Timetable; 2], event: &Event) -> Option<(u64, usize)> {
    let [left, right] = tables.each_ref().map(|table| table.times(event));
    let cuts_elsewhere = |index| match tables.each_ref().map(|table| table.offsets(event, index)) {
        [Some([from, to]), Some([other_from, other_to])] => from == other_from && to != other_to,
        _ => false,
    };
    let is_equal = |&index: &usize| {
        left[index].abs_diff(right[index]) <= TOLERANCE_NS && !cuts_elsewhere(index)
    };
    let index = (0..left.len().min(right.len()))
        .take_while(is_equal)
        .count();
    let at = chain(left.get(index), right.get(index)).min()?;
    Some((*at, index))
}
