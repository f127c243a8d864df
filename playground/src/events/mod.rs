//! The notable events of a run, each with a summary and a chain of causes.
//!
//! A *burst* is a series of produce errors of one kind in quick succession. An *outage* is a period
//! in which producers cannot write to a partition.

mod causes;
mod kafka_errors;

use std::collections::{BTreeMap, BTreeSet};

use causes::Causes;
use isrlab_reports::human::{capitalized, duration, listed, plural, time};
use isrlab_reports::recording::{
    BrokerEvent, Burst, Change, PartitionRecording, PartitionTimeline, RunRecording,
};
use isrlab_reports::story::describe_fault;
use isrlab_runner::layout::Layout;
use isrlab_scenarios::file::{BrokerRef, Fault, FaultKind};
use isrlab_sim::cluster::{ClusterSpec, Unavailability};
use isrlab_sim::protocol::controller::kraft::ControllerError;
use serde::Serialize;

use crate::ms;

const EVENTS_MAX: usize = 1_000;
/// Maximum number of partitions that one summary names.
const NAMES_MAX: usize = 4;
/// Shorter outages are omitted, because every leader change causes one.
const OUTAGE_MIN_NS: u64 = 20_000_000;
/// In a cluster with more partitions, a broker's ISR joins within [`JOIN_WINDOW_NS`] are one event.
const SMALL_CLUSTER_PARTITIONS: usize = 12;
const JOIN_WINDOW_NS: u64 = 1_000_000_000;

#[derive(Serialize)]
pub struct Event {
    /// Virtual time in milliseconds.
    at: f64,
    summary: String,
    /// The immediate cause comes first.
    causes: Vec<String>,
    tone: Tone,
}

/// The CSS class of an event.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Tone {
    Good,
    Bad,
    Neutral,
}

/// Equal events of several partitions at the same time are listed as one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PartitionEvent {
    LeaderChanged {
        from: Option<i32>,
        to: Option<i32>,
    },
    LeftIsr {
        replica: i32,
        cause: &'static str,
    },
    JoinedIsr {
        replica: i32,
    },
    OutageBegan {
        reason: Unavailability,
        leader: Option<i32>,
    },
    OutageEnded {
        length_ns: u64,
        has_stale_leader: bool,
    },
    /// A broker still acts as the leader after it was replaced.
    StaleLeader {
        broker: i32,
    },
    Truncated {
        broker: i32,
    },
    IsrChangeRefused {
        leader: i32,
        error: ControllerError,
    },
}

/// Returns the first [`EVENTS_MAX`] events in order of time. `recorded` has all partitions.
/// Its order is that of `layout.partitions`.
pub fn events(
    faults: &[Fault],
    spec: &ClusterSpec,
    run: &RunRecording,
    layout: &Layout,
    recorded: &[&PartitionRecording],
) -> Vec<Event> {
    let causes = Causes {
        spec,
        run,
        layout,
        partitions: recorded,
    };
    let groups = partition_events(run, layout, recorded)
        .into_iter()
        .take(EVENTS_MAX + 1);
    let partitions = groups.map(
        |(
            (at, event),
            Group {
                names,
                first_partition,
                first_isr_change,
            },
        )| {
            let (summary, tone) = describe_event(&event, &abbreviate(names));
            Event {
                at: ms(at),
                summary,
                causes: causes.of_partition(at, &event, first_partition, first_isr_change),
                tone,
            }
        },
    );
    let brokers = broker_events(run).map(|&(at, broker, change)| Event {
        at: ms(at),
        summary: format!("Broker {broker}: {}", change.replace('-', " ")),
        causes: causes.of_broker(at, broker, change),
        tone: match change {
            "stopped" | "halted" | "paused" | "fenced" => Tone::Bad,
            "unfenced" | "resumed" => Tone::Good,
            _ => Tone::Neutral,
        },
    });
    let losses = run.losses.iter().map(|loss| {
        let records = plural(
            loss.records as f64,
            "acknowledged record",
            "acknowledged records",
        );
        let partition = &layout.partitions[loss.partition];
        let leader = loss.leader.map_or_else(String::new, |leader| {
            format!(": broker {leader} leads without them")
        });
        let summary = match stale_leader_at(recorded[loss.partition], loss.at.as_nanos()) {
            Some((until, broker)) => format!(
                "{records} of {partition} will be lost, including those that broker {broker} accepts until {}",
                time(ms(until))
            ),
            None => format!("{records} of {partition} lost{leader}"),
        };
        Event {
            at: ms(loss.at.as_nanos()),
            summary,
            causes: causes.of_loss(loss),
            tone: Tone::Bad,
        }
    });
    let errors = run.bursts.iter().map(|burst| Event {
        at: ms(burst.from_ns),
        summary: describe_burst(burst),
        causes: causes.of_burst(burst),
        tone: Tone::Bad,
    });
    let mut events: Vec<Event> = fault_events(faults, run, layout)
        .into_iter()
        .chain(brokers)
        .chain(partitions)
        .chain(errors)
        .chain(losses)
        .collect();
    events.sort_by(|a, b| a.at.total_cmp(&b.at));
    if let Some(&Event { at, .. }) = events.get(EVENTS_MAX) {
        events.truncate(EVENTS_MAX);
        let summary = "Later events are not listed; isrlab trace shows them".to_owned();
        events.push(Event {
            at,
            summary,
            causes: Vec::new(),
            tone: Tone::Neutral,
        });
    }
    events
}

/// Returns the starts and ends of faults, except those that repeat or have events of their own.
fn fault_events(faults: &[Fault], run: &RunRecording, layout: &Layout) -> Vec<Event> {
    use FaultKind::{Crash, Election, Pause, Shutdown};
    let event = |at, summary| Event {
        at: ms(at),
        summary,
        causes: Vec::new(),
        tone: Tone::Neutral,
    };
    let mut events = Vec::new();
    for (fault, recorded) in faults.iter().zip(&run.faults) {
        if let [(from, until)] = recorded.windows[..]
            && let Some(partition) = layout.partitions.first()
            && !matches!(fault.kind, Crash | Election | Pause | Shutdown)
        {
            let broker = match fault.broker {
                Some(BrokerRef::Id(id)) => Some(id),
                _ => None,
            };
            events.push(event(
                from,
                capitalized(&describe_fault(fault, broker, partition)),
            ));
            if fault.length.is_some() && until < run.end_ns {
                events.push(event(until, format!("The fault \"{}\" ends", fault.name)));
            }
        }
    }
    events
}

/// Returns whether the leader still acknowledges writes with weaker `acks`.
pub fn blocks_only_acks_all(reason: Unavailability) -> bool {
    matches!(
        reason,
        Unavailability::UnderMinIsr | Unavailability::WaitsForFollower(_)
    )
}

/// Returns the end in nanoseconds and the broker of the stale leadership at `at`, if there is one.
fn stale_leader_at(partition: &PartitionRecording, at: u64) -> Option<(u64, i32)> {
    let mut periods = partition.stale_leaders.iter();
    periods
        .find_map(|&(from, until, broker)| (from..until).contains(&at).then_some((until, broker)))
}

/// Lists the first partition names and counts the rest.
fn abbreviate(mut names: Vec<String>) -> String {
    // Sorts orders-2 before orders-10.
    names.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
    if names.len() > NAMES_MAX {
        let others = names.split_off(NAMES_MAX);
        names.push(plural(others.len() as f64, "other", "others"));
    }
    listed(&Vec::from_iter(names.iter().map(String::as_str)))
}

fn describe_burst(burst: &Burst) -> String {
    let outcome = burst
        .error
        .map_or("give up".to_owned(), |error| format!("get {error}"));
    let batches = plural(burst.count as f64, "batch", "batches");
    match burst.until_ns - burst.from_ns {
        0..OUTAGE_MIN_NS => format!("Producers {outcome} ({batches})"),
        _ => format!(
            "Producers {outcome} ({batches} until {})",
            time(ms(burst.until_ns))
        ),
    }
}

/// Returns the brokers' events, without the fencing of a broker that is already fenced.
///
/// From Kafka 4.0 on, the controller fences a broker again when its session ends after a shutdown.
pub fn broker_events(run: &RunRecording) -> impl Iterator<Item = &BrokerEvent> {
    let mut fenced = BTreeSet::new();
    run.broker_events
        .iter()
        .filter(move |&&(_, broker, change)| {
            if change == "unfenced" {
                fenced.remove(&broker);
            }
            change != "fenced" || fenced.insert(broker)
        })
}

/// Partitions that have the same event at the same time.
#[derive(Default)]
struct Group<'a> {
    names: Vec<String>,
    /// Index of the partition that explains the group. ISR changes set `first_isr_change` instead.
    first_partition: Option<usize>,
    first_isr_change: Option<&'a Change>,
}

/// Groups the events of partitions by time in nanoseconds and by event.
fn partition_events<'a>(
    run: &'a RunRecording,
    layout: &Layout,
    recorded: &[&PartitionRecording],
) -> BTreeMap<(u64, PartitionEvent), Group<'a>> {
    let mut groups = BTreeMap::<_, Group>::new();
    let mut first_joins = BTreeMap::new();
    for change in &run.changes {
        let replica = change.replica;
        let event = match change.joined {
            true => PartitionEvent::JoinedIsr { replica },
            false => PartitionEvent::LeftIsr {
                replica,
                cause: change.cause,
            },
        };
        let mut at = change.at;
        if change.joined && recorded.len() > SMALL_CLUSTER_PARTITIONS {
            at = first_joins
                .get(&replica)
                .copied()
                .filter(|first| at - first < JOIN_WINDOW_NS)
                .unwrap_or(at);
            first_joins.insert(replica, at);
        }
        let group = groups.entry((at, event)).or_default();
        group.names.push(change.partition.clone());
        group.first_isr_change.get_or_insert(change);
    }
    let mut add = |at, partition: usize, event| {
        let group = groups.entry((at, event)).or_default();
        group.names.push(layout.partitions[partition].to_string());
        group.first_partition.get_or_insert(partition);
    };
    for (at, truncation) in &run.truncations {
        add(
            at.as_nanos(),
            truncation.partition,
            PartitionEvent::Truncated {
                broker: truncation.broker,
            },
        );
    }
    for &(at, partition, leader, error) in &run.refusals {
        add(
            at,
            partition,
            PartitionEvent::IsrChangeRefused { leader, error },
        );
    }
    for (
        index,
        PartitionRecording {
            timeline,
            stale_leaders,
            ..
        },
    ) in recorded.iter().enumerate()
    {
        let mut add = |at, event| add(at, index, event);
        for &(from, _, broker) in stale_leaders {
            add(from, PartitionEvent::StaleLeader { broker });
        }
        for &[(_, from), (at, to)] in timeline.leaders.array_windows() {
            add(at, PartitionEvent::LeaderChanged { from, to });
        }
        // Adjacent intervals form one outage. A new phase starts when the reason changes.
        for phases in timeline
            .unwritable
            .chunk_by(|&(_, until, _), &(from, _, _)| until == from)
        {
            for &(from, _, reason) in phases
                .iter()
                .filter(|(from, until, _)| until - from >= OUTAGE_MIN_NS)
            {
                let is_about_leader = !matches!(reason, Unavailability::WaitsForFollower(_));
                let leader = leader_at(timeline, from).filter(|_| is_about_leader);
                add(from, PartitionEvent::OutageBegan { reason, leader });
            }
            let ((began, ..), (_, ended, _)) = (phases[0], phases[phases.len() - 1]);
            if ended - began >= OUTAGE_MIN_NS && ended < run.end_ns {
                add(
                    ended,
                    PartitionEvent::OutageEnded {
                        length_ns: ended - began,
                        has_stale_leader: stale_leader_at(recorded[index], ended).is_some(),
                    },
                );
            }
        }
    }
    groups
}

/// Returns the leader's broker id at `at` (nanoseconds), or `None` if there is no leader.
fn leader_at(timeline: &PartitionTimeline, at: u64) -> Option<i32> {
    timeline
        .leaders
        .iter()
        .rfind(|(since, _)| *since <= at)
        .and_then(|&(_, leader)| leader)
}

fn describe_event(event: &PartitionEvent, partitions: &str) -> (String, Tone) {
    match event {
        PartitionEvent::LeaderChanged { to: Some(to), .. } => {
            (format!("Broker {to} leads {partitions}"), Tone::Neutral)
        }
        PartitionEvent::LeaderChanged { to: None, .. } => {
            (format!("No broker leads {partitions}"), Tone::Bad)
        }
        PartitionEvent::LeftIsr { replica, .. } => (
            format!("Broker {replica} leaves the ISR of {partitions}"),
            Tone::Bad,
        ),
        PartitionEvent::JoinedIsr { replica } => (
            format!("Broker {replica} joins the ISR of {partitions}"),
            Tone::Good,
        ),
        PartitionEvent::OutageBegan { reason, .. } => (
            format!(
                "Producers cannot write to {partitions}{}: {}",
                if blocks_only_acks_all(*reason) {
                    " with acks=all"
                } else {
                    ""
                },
                describe_outage(*reason)
            ),
            Tone::Bad,
        ),
        PartitionEvent::StaleLeader { broker } => (
            format!("Broker {broker} still acts as the leader of {partitions}"),
            Tone::Bad,
        ),
        PartitionEvent::Truncated { broker } => (
            format!("Broker {broker} truncates its log of {partitions}"),
            Tone::Neutral,
        ),
        PartitionEvent::IsrChangeRefused { leader, error } => (
            format!("The ISR change of broker {leader} for {partitions} is refused: {error}"),
            Tone::Neutral,
        ),
        PartitionEvent::OutageEnded {
            has_stale_leader: true,
            ..
        } => (
            format!(
                "The new leader of {partitions} is ready, but producers may still use the old one"
            ),
            Tone::Neutral,
        ),
        PartitionEvent::OutageEnded { length_ns, .. } => (
            format!(
                "Producers can write to {partitions} again, after {}",
                duration(ms(*length_ns))
            ),
            Tone::Good,
        ),
    }
}

pub fn describe_outage(reason: Unavailability) -> String {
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
