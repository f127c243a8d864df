//! Words a [`Wait`] and its spans. Every report takes its sentences on waits from here.
//!
//! ```text
//! a record of pay waited 30.11 s for payments-0, from 10.06 s:
//!  8.66 s  the leader, broker 1, was paused (fault "gc"), until the controller fenced broker 1
//! 21.44 s  broker 2 led, but the producer still waited for broker 1's response (fault "gc")
//! The wait ended with the producer's request.timeout.ms (30 s).
//! ```

use std::cmp::Reverse;

use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::wait::{Blocker, NoRemedy, SpanEnd, Timer, Wait, WaitCause, WaitKind, WaitSpan};
use itertools::{Itertools, chain};

use crate::group::grouped;
use crate::human::{self, ms};

/// A wait with more spans shows the total time of its main causes instead.
const SPANS_MAX: usize = 8;

/// A [`summary`] has at most this many causes, each with more than a quarter of the wait.
const SUMMARISED_MAX: usize = 2;

/// A wait in words.
#[derive(Clone, Debug, PartialEq)]
pub struct Account {
    /// Who waited for what, as a clause.
    pub headline: String,
    /// The length and the clause of each span.
    pub spans: Vec<(String, String)>,
    /// A sentence on the setting that is to blame; may be empty.
    pub blame: String,
}

impl Account {
    /// Words a wait that has its spans.
    pub fn of(wait: &Wait) -> Self {
        // If one of several producers has the oldest record throughout, the headline names only that one.
        let mut producers = wait.spans.iter().map(|span| &span.blocker.producer);
        if let (Ok(Some(producer)), WaitKind::Outage) = (producers.all_equal_value(), wait.kind) {
            let mut own = Wait {
                clients: vec![producer.clone()],
                ..wait.clone()
            };
            own.spans
                .iter_mut()
                .for_each(|span| span.blocker.producer = None);
            return Account::of(&own);
        }

        let mut headline = headline(wait);
        let blamed = wait.blamed();
        let is_last = |span| wait.spans.last() == Some(span);

        let spans = if wait.spans.len() <= SPANS_MAX {
            let line = |span: &WaitSpan| {
                // The sentence on the setting says how the last span ended.
                let has_own_sentence =
                    span.end == SpanEnd::Timeout && blamed.is_some_and(|(own, _)| own == span);
                let end = until(wait, span)
                    .filter(|_| !has_own_sentence)
                    .map(|end| format!(", until {end}"));
                (
                    length(span.length()),
                    clause(wait, &span.blocker) + &end.unwrap_or_default(),
                )
            };
            wait.spans.iter().map(line).collect()
        } else {
            headline += &format!(", with these totals of its {} spans", wait.spans.len());
            let mut totals = totals(wait, |blocker| clause(wait, blocker));
            if totals.len() > SPANS_MAX {
                let rest = totals.drain(SPANS_MAX - 1..).map(|(_, time)| time).sum();
                totals.push(("other causes, which waits.csv has".to_owned(), rest));
            }
            totals
                .into_iter()
                .map(|(clause, time)| (length(time), clause))
                .collect()
        };

        let blame = match blamed {
            Some((span, timer)) if is_last(span) => {
                format!("The wait ended with {}.", setting(timer))
            }
            Some((_, timer)) => format!("For most of the wait, {} was running.", setting(timer)),
            None => String::new(),
        };
        Account {
            headline,
            spans,
            blame,
        }
    }

    /// Returns it as sentences. The first does not begin with a capital letter.
    pub fn sentences(&self) -> Vec<String> {
        let spans = self
            .spans
            .iter()
            .map(|(length, clause)| format!("For {length}, {clause}."));
        let blame = Some(self.blame.clone()).filter(|blame| !blame.is_empty());
        chain!([format!("{}.", self.headline)], spans, blame).collect()
    }
}

fn length(time: SimDuration) -> String {
    human::measured(ms(time.as_nanos()))
}

pub(crate) fn moment(at: SimTime) -> String {
    human::moment(ms(at.as_nanos()))
}

fn headline(wait: &Wait) -> String {
    let Wait { partition, .. } = wait;
    let bound = if wait.is_open { "at least " } else { "" };
    let time = format!("{bound}{}", length(wait.length()));
    let from = moment(wait.from);
    let clients = match &wait.clients[..] {
        [first, _, _, _, ..] => format!("{first} and other producers"),
        few => human::listed(few),
    };

    match (wait.kind, wait.replica) {
        (WaitKind::Outage, _) => {
            format!("the records of {clients} waited {time} for {partition}, from {from}")
        }
        (WaitKind::Record, _) => {
            format!("a record of {clients} waited {time} for {partition}, from {from}")
        }
        (WaitKind::FailedRecord, _) => {
            format!(
                "a record of {clients} failed after it had waited {time} for {partition}, from {from}"
            )
        }
        (WaitKind::Consumer, _) => {
            format!("the consumer {clients} got no records of {partition} for {time}, from {from}")
        }
        (WaitKind::Replica, Some(broker)) => {
            format!(
                "the last replica to get in sync was that of {partition} on broker {broker}, which took {time} from {from}"
            )
        }
        (WaitKind::Replica, None) => {
            format!("the partition {partition} was out of sync for {time}, from {from}")
        }
    }
}

/// Says what blocked the subject of a wait, in the past tense.
pub fn clause(wait: &Wait, blocker: &Blocker) -> String {
    let mut text = state(
        &blocker.cause,
        client(wait, blocker),
        blocker.follower,
        wait.kind == WaitKind::Replica && blocker.root.is_none(),
    );
    if let Some(root) = &blocker.root {
        text += &format!(
            ": {}",
            state(root, client(wait, blocker), blocker.follower, true)
        );
    }
    text += &in_fault(blocker.fault.as_ref());

    if let Some(no_remedy) = &blocker.no_remedy {
        text += &match no_remedy {
            NoRemedy::NoController { fault } => format!(
                ", and no controller was active{}",
                other_fault(fault, blocker)
            ),
            NoRemedy::NoMajority { fault } => format!(
                ", and the voters had no majority{}",
                other_fault(fault, blocker)
            ),
            NoRemedy::OldController => {
                ", and the leader's ISR change waited for an old controller".to_owned()
            }
            NoRemedy::IsrChangeUnanswered => {
                ", and the leader's ISR change had no response".to_owned()
            }
            NoRemedy::IsrChangeRefused { bug } => format!(
                ", and the leader's ISR change was refused{}",
                in_bug(bug.as_ref())
            ),
        };
    }
    if let Some(other) = &blocker.behind {
        text = format!("the records waited behind those of {other}, where {text}");
    }
    match &blocker.producer {
        Some(producer) if blocker.cause == WaitCause::NoNewRecords => {
            format!("the producer {producer} had no record on its way")
        }
        Some(producer) if wait.kind == WaitKind::Consumer => {
            format!("no new records came from the producer {producer}: {text}")
        }
        Some(producer) => format!("for the producer {producer}, {text}"),
        None => text,
    }
}

/// Returns the kind of the client in which the records wait.
fn client(wait: &Wait, blocker: &Blocker) -> &'static str {
    match (wait.kind, &blocker.producer) {
        (WaitKind::Consumer, None) => "consumer",
        _ => "producer",
    }
}

fn in_fault(fault: Option<&String>) -> String {
    fault.map_or_else(String::new, |name| format!(" (fault \"{name}\")"))
}

fn other_fault(fault: &Option<String>, blocker: &Blocker) -> String {
    in_fault(fault.as_ref().filter(|_| *fault != blocker.fault))
}

fn in_bug(bug: Option<&String>) -> String {
    bug.map_or_else(String::new, |name| format!(" (Kafka bug {name})"))
}

/// Words one cause. It concerns the leader, unless it has a `follower`. That is awaited, unless it `is_missing`.
fn state(cause: &WaitCause, client: &str, follower: Option<i32>, is_missing: bool) -> String {
    use WaitCause::*;
    let its = follower.map_or("the follower".to_owned(), |id| format!("broker {id}"));
    let of_broker = |broker: i32, predicate: &str| match follower {
        Some(_) if is_missing => format!("broker {broker} {predicate}"),
        Some(_) => {
            format!("the leader waited for its follower on broker {broker}, which {predicate}")
        }
        None => format!("the leader, broker {broker}, {predicate}"),
    };
    let of_fetch = |clause: String| match follower {
        Some(id) if !is_missing => {
            format!("the leader waited for its follower on broker {id}: {clause}")
        }
        _ => clause,
    };

    match cause {
        Stopped { broker } => of_broker(*broker, "was not running"),
        Starting { broker } => of_broker(*broker, "was still starting"),
        Unregistered { broker } => of_broker(
            *broker,
            "had restarted, but could not register during its old session",
        ),
        ShuttingDown { broker } => of_broker(*broker, "was shutting down"),
        Paused { broker } => of_broker(*broker, "was paused"),
        StaleRole { broker } => {
            of_broker(*broker, "had not applied the controller's latest decision")
        }
        Fenced { broker } => of_broker(*broker, "was running, but fenced"),
        SlowDisk { broker } => of_broker(*broker, "had a slow disk"),
        HandlersBusy { broker } => of_broker(*broker, "was slow to handle requests"),
        ZookeeperWrite { broker } => of_broker(*broker, "was blocked in a write to ZooKeeper"),

        Cut { from, to } => of_fetch(format!("{from} could not reach {to}")),
        Retransmission { from, to } => of_fetch(format!(
            "the cut had ended, but TCP had not retransmitted from {from} to {to}"
        )),
        Delayed { from, to } => of_fetch(format!("the messages between {from} and {to} were slow")),
        Saturated { resource } => of_fetch(format!("{resource} was at its limit")),

        NoLeader => "no replica could become the leader".to_owned(),
        BelowMinIsr => "the ISR was smaller than min.insync.replicas".to_owned(),
        Refused { error, bug } => format!(
            "the leader refused the records with {error}{}",
            in_bug(bug.as_ref())
        ),
        FetcherStalled => of_fetch(format!("{its} had stopped fetching the partition")),
        FetcherBackoff => of_fetch(format!(
            "the fetcher of {its} backed off (replica.fetch.backoff.ms)"
        )),
        ScriptedFetches => of_fetch("the scenario's `fetches` had none due".to_owned()),
        Throttled { broker } => of_fetch(format!(
            "the replication throttle of broker {broker} held the replica back"
        )),
        TooLarge => of_fetch("a record exceeded replica.fetch.max.bytes".to_owned()),
        FetchDelayed if follower.is_none() && client == "consumer" => {
            "the leader held a fetch, to wait for more data".to_owned()
        }
        FetchDelayed => of_fetch(
            "the leader held a follower's fetch for up to replica.fetch.wait.max.ms".to_owned(),
        ),
        CatchingUp => format!("{its} was copying the records that it lacked"),
        Joining => format!("{its} had caught up, but had not joined the ISR"),

        OldLeader {
            old,
            leader,
            has_request: true,
        } => {
            format!(
                "broker {leader} led, but the {client} still waited for broker {old}'s response"
            )
        }
        OldLeader { old, leader, .. } => {
            format!("broker {leader} led, but the {client}'s metadata still named broker {old}")
        }
        StaleLeader { old, leader } => format!(
            "broker {leader} led, but broker {old} still acknowledged the records, and could not commit them"
        ),
        NoMetadata => format!("the {client}'s metadata named no leader"),
        ClientTimer {
            setting,
            error: Some(error),
        } => format!("the {client} waited for {setting} after {error}"),
        ClientTimer { setting, .. } => format!("the {client} waited for {setting}"),
        Processing => "the application was still processing earlier records at its rate".to_owned(),
        MirrorStopped => "the mirror's task was not running".to_owned(),
        NoNewRecords => "no record was on its way".to_owned(),
        RoundTrips => match follower {
            Some(id) => format!("each request needed a round trip to the follower on broker {id}"),
            None => "the requests needed their round trips".to_owned(),
        },
        Unknown => "the cause is unknown".to_owned(),
    }
}

/// Says what ended a span; `None` if no event did, or if its clause already says so.
fn until(wait: &Wait, span: &WaitSpan) -> Option<String> {
    let client = client(wait, &span.blocker);
    let after = span
        .timer
        .as_ref()
        .map(|timer| format!(" after {}", setting(timer)));
    let after = after.unwrap_or_default();
    Some(match &span.end {
        _ if matches!(span.blocker.cause, WaitCause::ClientTimer { .. }) => return None,
        SpanEnd::Timeout => format!("{} expired", setting(span.timer.as_ref()?)),
        SpanEnd::Fenced { broker } => format!("the controller fenced broker {broker}{after}"),
        SpanEnd::Elected { broker } => format!("broker {broker} was elected{after}"),
        SpanEnd::LeftIsr { broker } => format!("broker {broker} left the ISR{after}"),
        SpanEnd::JoinedIsr { broker } => format!("broker {broker} joined the ISR"),
        SpanEnd::FaultEnded
            if matches!(
                span.blocker.root.as_ref().unwrap_or(&span.blocker.cause),
                WaitCause::Stopped { .. }
            ) =>
        {
            "it was restarted".to_owned()
        }
        SpanEnd::FaultEnded => "the fault ended".to_owned(),
        SpanEnd::Response { error } => format!("the {client} got {error}"),
        SpanEnd::Metadata => format!("the {client} got new metadata"),
        SpanEnd::Retransmitted | SpanEnd::Progress | SpanEnd::RunEnded => return None,
    })
}

/// Names a timer, such as `the producer's request.timeout.ms (30 s)`.
pub(crate) fn setting(timer: &Timer) -> String {
    let owner = timer
        .client
        .as_ref()
        .and_then(|client| client.split_once('.'));
    let owner = owner.map_or_else(String::new, |(kind, _)| format!("the {kind}'s "));
    let length = human::length(SimDuration::from_nanos(timer.length_ns));
    let growth = if timer.setting == "socket.connection.setup.timeout.ms" {
        " at first"
    } else {
        ""
    };
    format!("{owner}{} ({length}{growth})", timer.setting)
}

/// Returns the short form of a blocker, in the present tense. It names no broker and no fault.
pub fn label(blocker: &Blocker) -> String {
    use WaitCause::*;
    let label = match (&blocker.cause, &blocker.no_remedy) {
        // A controller does not help if too few replicas are left.
        (BelowMinIsr, _)
            if matches!(
                blocker.root,
                Some(Stopped { .. } | Paused { .. } | Cut { .. })
            ) =>
        {
            "below min ISR"
        }
        (_, Some(NoRemedy::NoController { .. })) => "no active controller",
        (_, Some(NoRemedy::NoMajority { .. })) => "no majority of voters",
        (_, Some(NoRemedy::OldController)) => "the leader waits for the old controller",
        (_, Some(NoRemedy::IsrChangeUnanswered)) => "the ISR change has no response",
        (_, Some(NoRemedy::IsrChangeRefused { bug })) => {
            return format!("the ISR change is refused{}", in_bug(bug.as_ref()));
        }
        (NoLeader, _) => "no leader",
        (BelowMinIsr, _) => "below min ISR",
        (Refused { error, bug }, _) => {
            return format!("the leader responds with {error}{}", in_bug(bug.as_ref()));
        }
        (Saturated { .. }, _) => "a disk or link is at its limit",
        (Retransmission { .. }, _) => "TCP has not retransmitted yet",
        (Throttled { .. }, _) => "a follower is throttled",
        (TooLarge, _) => "a record exceeds replica.fetch.max.bytes",
        (RoundTrips, _) => "requests queue for round trips",
        (CatchingUp, _) => "a replica catches up",
        (Joining | Fenced { .. }, _) => "a replica may not join yet",
        (SlowDisk { .. } | HandlersBusy { .. } | Delayed { .. }, _)
            if blocker.follower.is_some() =>
        {
            "a follower is slow"
        }
        _ if blocker.follower.is_some() => "a follower is missing",
        (Stopped { .. } | Unregistered { .. } | ShuttingDown { .. } | Paused { .. }, _) => {
            "no failover yet"
        }
        (Starting { .. } | StaleRole { .. }, _) => "the leader is not ready",
        (SlowDisk { .. } | HandlersBusy { .. }, _) => "the leader is slow",
        (ZookeeperWrite { .. }, _) => "the leader waits for ZooKeeper",
        (Cut { .. }, _) => "clients cannot reach the leader",
        (Delayed { .. }, _) => "the link to the leader is slow",
        (OldLeader { .. }, _) => "clients wait for the old leader",
        (StaleLeader { .. }, _) => "a replaced leader takes the records",
        (NoMetadata, _) => "clients wait for metadata",
        (ClientTimer { setting, .. }, _) => return format!("clients wait for {setting}"),
        (FetchDelayed | FetcherStalled | FetcherBackoff | ScriptedFetches, _) => "a fetch waits",
        (Processing, _) => "the application is busy",
        (MirrorStopped, _) => "the mirror is not running",
        (NoNewRecords, _) => "no record is on its way",
        (Unknown, _) => "unknown cause",
    };
    label.to_owned()
}

/// Adds up the spans of a wait that have the same `key`. The longest total comes first.
pub(crate) fn totals(wait: &Wait, key: impl Fn(&Blocker) -> String) -> Vec<(String, SimDuration)> {
    let by_key = grouped(
        wait.spans
            .iter()
            .map(|span| (key(&span.blocker), span.length())),
    );
    let totals = by_key
        .into_iter()
        .map(|(key, lengths)| (key, lengths.into_iter().sum()));
    totals.sorted_by_key(|&(_, total)| Reverse(total)).collect()
}

/// Gives the main causes of a wait in few words, in the order in which they began.
pub fn summary(wait: &Wait) -> String {
    let totals = totals(wait, label)
        .into_iter()
        .take(SUMMARISED_MAX)
        .enumerate();
    let major = totals.filter(|(rank, (_, total))| *rank == 0 || *total * 4 > wait.length());
    let major = major.map(|(_, (label, _))| label).collect_vec();
    let labels = wait.spans.iter().map(|span| label(&span.blocker));
    labels
        .filter(|label| major.contains(label))
        .unique()
        .join(", then ")
}
