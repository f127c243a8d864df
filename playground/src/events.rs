//! What happened in a run, in order, each with its reasons in words.

use crate::film::ms;
use crate::reasons::Reasons;
use isrlab_reports::document::human::{duration, listed, plural, time};
use isrlab_reports::layout::Layout;
use isrlab_reports::recording::{BrokerEvent, Burst, Change, PartitionRecording, RunRecording};
use isrlab_sim::cluster::{ClusterSpec, Unavailability};
use isrlab_sim::protocol::controller::kraft::ControllerError;
use serde::Serialize;
use std::collections::BTreeMap;

const EVENTS_MAX: usize = 1_000;
/// Partitions that are named in an event.
const NAMES_MAX: usize = 4;
/// Shorter times without writes are left out: a new leader needs them to learn that it leads.
const SHORT_NS: u64 = 20_000_000;

/// With more partitions than this, the ISRs that a broker joins within [`JOINS_NS`] are one event.
const LARGE: usize = 12;
const JOINS_NS: u64 = 1_000_000_000;

#[derive(Serialize)]
pub struct Event {
    /// Milliseconds.
    at: f64,
    what: String,
    /// The nearest reason first.
    why: Vec<String>,
    /// `bad`, `good` or neither.
    mark: &'static str,
}

/// What can happen to several partitions at the same time for the same reason.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Led { from: Option<i32>, to: Option<i32> },
    Left { replica: i32, cause: &'static str },
    Joined { replica: i32 },
    Unwritable { reason: Unavailability, leader: Option<i32> },
    Writable { after_ns: u64 },
    StaleLeader { broker: i32 },
    Truncated { broker: i32 },
    Refused { leader: i32, error: ControllerError },
}

/// The events of one run.
pub fn events(
    spec: &ClusterSpec,
    run: &RunRecording,
    layout: &Layout,
    recorded: &[&PartitionRecording],
) -> Vec<Event> {
    let reasons = Reasons { spec, run, layout, partitions: recorded };
    let groups = of_partitions(run, layout, recorded).into_iter().take(EVENTS_MAX + 1);
    let partitions = groups.map(|((at, kind), Group { mut names, first, change })| {
        // orders-2 before orders-10.
        names.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
        let more = names.len().saturating_sub(NAMES_MAX);
        let mut shown: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
        let others = plural(more as f64, "other", "others");
        if more > 0 {
            shown.push(&others);
        }
        let (what, mark) = in_words(&kind, &listed(&shown));
        Event { at: ms(at), what, why: reasons.of_partition(at, &kind, first, change), mark }
    });
    let brokers = broker_events(run).map(|&(at, broker, what)| Event {
        at: ms(at),
        what: format!("Broker {broker}: {}", what.replace('-', " ")),
        why: reasons.of_broker(at, broker, what),
        mark: match what {
            "stopped" | "halted" | "paused" | "fenced" => "bad",
            "unfenced" | "resumed" => "good",
            _ => "",
        },
    });
    let losses = run.losses.iter().map(|loss| {
        let records = plural(loss.records as f64, "acknowledged record", "acknowledged records");
        let partition = &layout.partitions[loss.partition];
        let leader =
            loss.leader.map_or_else(String::new, |leader| format!(": broker {leader} leads without them"));
        Event {
            at: ms(loss.at.as_nanos()),
            what: format!("{records} of {partition} lost{leader}"),
            why: reasons.of_loss(loss),
            mark: "bad",
        }
    });
    let errors = run.bursts.iter().map(|burst| Event {
        at: ms(burst.from_ns),
        what: burst_in_words(burst),
        why: reasons.of_burst(burst),
        mark: "bad",
    });
    let mut events: Vec<Event> = brokers.chain(partitions).chain(errors).chain(losses).collect();
    events.sort_by(|a, b| a.at.total_cmp(&b.at));
    if let Some(&Event { at, .. }) = events.get(EVENTS_MAX) {
        events.truncate(EVENTS_MAX);
        let what = "Later events are not listed; isrlab trace shows them".to_owned();
        events.push(Event { at, what, why: Vec::new(), mark: "" });
    }
    events
}

fn burst_in_words(burst: &Burst) -> String {
    let what = burst.error.map_or("give up".to_owned(), |error| format!("get {error}"));
    let times = plural(burst.count as f64, "batch", "batches");
    match burst.until_ns - burst.from_ns {
        0..SHORT_NS => format!("Producers {what} ({times})"),
        _ => format!("Producers {what} ({times} until {})", time(ms(burst.until_ns))),
    }
}

/// What happened to brokers. From 4.0 on, the controller fences a broker that has shut down once more when
/// its session ends; that changes nothing.
pub fn broker_events(run: &RunRecording) -> impl Iterator<Item = &BrokerEvent> {
    run.broker_events.iter().enumerate().filter_map(|(index, event)| {
        let before = run.broker_events[..index].iter().rev();
        let mut before =
            before.filter(|known| known.1 == event.1 && matches!(known.2, "fenced" | "unfenced"));
        let is_repeated = event.2 == "fenced" && before.next().is_some_and(|known| known.2 == "fenced");
        (!is_repeated).then_some(event)
    })
}

/// Partitions to which the same happened at the same time.
#[derive(Default)]
struct Group<'a> {
    names: Vec<String>,
    /// The number of the first partition, or its ISR change.
    first: Option<usize>,
    change: Option<&'a Change>,
}

fn of_partitions<'a>(
    run: &'a RunRecording,
    layout: &Layout,
    recorded: &[&PartitionRecording],
) -> BTreeMap<(u64, Kind), Group<'a>> {
    let mut found = BTreeMap::<_, Group>::new();
    let mut first_joins = BTreeMap::new();
    for change in &run.changes {
        let replica = change.replica;
        let kind = match change.joined {
            true => Kind::Joined { replica },
            false => Kind::Left { replica, cause: change.cause },
        };
        let mut at = change.at;
        if change.joined && recorded.len() > LARGE {
            at = first_joins.get(&replica).copied().filter(|first| at - first < JOINS_NS).unwrap_or(at);
            first_joins.insert(replica, at);
        }
        let group = found.entry((at, kind)).or_default();
        group.names.push(change.partition.clone());
        group.change.get_or_insert(change);
    }
    let mut add = |at, partition: usize, kind| {
        let group = found.entry((at, kind)).or_default();
        group.names.push(layout.partitions[partition].to_string());
        group.first.get_or_insert(partition);
    };
    for cut in &run.truncations {
        add(cut.at.as_nanos(), cut.partition, Kind::Truncated { broker: cut.broker });
    }
    for &(at, partition, leader, error) in &run.refusals {
        add(at, partition, Kind::Refused { leader, error });
    }
    for (number, PartitionRecording { story, stale_leaders, .. }) in recorded.iter().enumerate() {
        let mut add = |at, kind| add(at, number, kind);
        for &(from, _, broker) in stale_leaders {
            add(from, Kind::StaleLeader { broker });
        }
        for change in story.leaders.windows(2) {
            add(change[1].0, Kind::Led { from: change[0].1, to: change[1].1 });
        }
        let mut began = 0;
        for (index, &(from, until, reason)) in story.unwritable.iter().enumerate() {
            if index == 0 || story.unwritable[index - 1].1 != from {
                began = from;
            }
            let is_about_leader = !matches!(reason, Unavailability::WaitsForFollower(_));
            let leader = story.leaders.iter().rfind(|(since, _)| *since <= from).and_then(|known| known.1);
            let leader = leader.filter(|_| is_about_leader);
            if until - from >= SHORT_NS {
                add(from, Kind::Unwritable { reason, leader });
            }
            let goes_on = story.unwritable.get(index + 1).is_some_and(|next| next.0 == until);
            if !goes_on && until - began >= SHORT_NS && until < run.end_ns {
                add(until, Kind::Writable { after_ns: until - began });
            }
        }
    }
    found
}

fn in_words(kind: &Kind, partitions: &str) -> (String, &'static str) {
    match kind {
        Kind::Led { to: Some(to), .. } => (format!("Broker {to} leads {partitions}"), ""),
        Kind::Led { to: None, .. } => (format!("Nobody leads {partitions}"), "bad"),
        Kind::Left { replica, .. } => (format!("Broker {replica} leaves the ISR of {partitions}"), "bad"),
        Kind::Joined { replica } => (format!("Broker {replica} joins the ISR of {partitions}"), "good"),
        Kind::Unwritable { reason, .. } => {
            (format!("Producers cannot write {partitions}: {}", reason_in_words(*reason)), "bad")
        }
        Kind::StaleLeader { broker } => {
            (format!("Broker {broker} still believes that it leads {partitions}"), "bad")
        }
        Kind::Truncated { broker } => (format!("Broker {broker} truncates its log of {partitions}"), ""),
        Kind::Refused { leader, error } => {
            (format!("The ISR change of broker {leader} for {partitions} is refused: {error}"), "")
        }
        Kind::Writable { after_ns } => {
            (format!("Producers can write {partitions} again, after {}", duration(ms(*after_ns))), "good")
        }
    }
}

/// Why partitions cannot be written.
pub fn reason_in_words(reason: Unavailability) -> String {
    match reason {
        Unavailability::NoLeader => "no leader".to_owned(),
        Unavailability::LeaderStopped => "the leader is not running".to_owned(),
        Unavailability::LeaderPaused => "the leader is paused".to_owned(),
        Unavailability::LeaderCutOff => "producers cannot reach the leader".to_owned(),
        Unavailability::LeaderNotReady => "the new leader is not ready yet".to_owned(),
        Unavailability::LeaderSlow => "the leader is slow".to_owned(),
        Unavailability::UnderMinIsr => "the ISR is smaller than min.insync.replicas".to_owned(),
        Unavailability::WaitsForFollower(broker) => format!("the leader waits for broker {broker}"),
    }
}
