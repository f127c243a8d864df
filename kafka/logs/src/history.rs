//! Rebuilds the ISR changes and elections of each partition from the events in the logs.
//!
//! Several nodes log the same state at different times, and any line may be missing. Kafka's epochs show which lines
//! are new: the partition epoch rises with every change of a partition, and the leader epoch with every election.
//!
//! For example, these three lines give one [`LoggedIsrChange`]:
//!
//! 1. The leader logs "Shrinking ISR from 1,2,3 to 1,2". This is a proposal whose outcome is still open.
//! 2. The controller logs the ISR 1,2 with partition epoch 7. The epoch is new, so this is a change.
//! 3. The leader logs "ISR updated to 1,2" with epoch 7. The epoch is known, so this only links lines 1 and 2.
//!
//! If a later line changes the ISR from 1 to 1,3, then the line about the removal of broker 2 is missing. That removal
//! is still recorded, and marked with [`LoggedIsrChange::is_implied`].
//!
//! Unknown epochs and times are `None`, which compares below every known value.
//!
//! [`correct_skew`] first repairs the order of the lines. [`LoggedHistory::of`] then applies them one by one.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use isrlab_protocol::node::BrokerChangeKind;
use itertools::Itertools;
use serde::Serialize;

use super::controller::{self, BulkChange, ControllerGap};
use super::input::{Entry, LogInput};
use super::line::{Author, LogEvent, LoggedProposal, NO_LEADER, Offsets, State};
use super::scan::{Ids, Name};

/// Two nodes are assumed to log the same event within this many milliseconds.
const SAME_EVENT_MS: i64 = 60_000;
/// The number of recent ISR changes that are searched when a leader logs a change that another node logged first.
const LEADER_LAG_MAX: usize = 8;

/// The outcome of an ISR change, as far as the logs show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrChangeStatus {
    /// A line shows the new ISR.
    Confirmed,
    /// The leader wrote it to ZooKeeper, and no line suggests a failure. Kafka logs the success only from 2.4 on.
    Written,
    /// The leader requested it, and no line shows the outcome.
    Proposed,
    /// A line shows that the controller or ZooKeeper rejected it.
    Refused,
}

impl IsrChangeStatus {
    /// Whether the ISR changed.
    pub fn is_applied(self) -> bool {
        matches!(self, IsrChangeStatus::Confirmed | IsrChangeStatus::Written)
    }
}

/// The way in which a replica moved in a [`LoggedIsrChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MembershipChange {
    /// The replica is only in the old ISR.
    Left,
    /// The replica is only in the new ISR.
    Joined,
}

/// A change of one partition's ISR, or a proposal for such a change.
///
/// A proposal is a leader's line "Shrinking ISR" or "Expanding ISR". It is open until a line shows the outcome.
#[derive(Clone, Debug)]
pub struct LoggedIsrChange {
    /// The time of the confirmation, or else of the proposal; `None` if the line has no time.
    pub time_ms: Option<i64>,
    /// The time of the leader's proposal; `None` if the logs lack the proposal, or its line has no time.
    pub proposed_ms: Option<i64>,
    /// An index into [`LoggedHistory::partitions`].
    pub partition: usize,
    /// The last known leader before the change.
    pub leader: Option<i32>,
    /// The members before the change.
    pub old_isr: Ids,
    /// The members after the change, or the proposed members.
    pub new_isr: Ids,
    /// The node that made or proposed the change.
    pub author: Author,
    /// Whether the change took effect.
    pub status: IsrChangeStatus,
    /// Empty unless the line of the proposal has offsets.
    pub offsets: Offsets,
    /// Whether the change was inferred from a later line, because its own line is missing. The change then happened at
    /// some time before `time_ms`.
    pub is_implied: bool,
    /// Whether an election has made a broker from outside the ISR its only member.
    is_election: bool,
    /// The partition epoch after the change.
    epoch: Option<i32>,
}

impl LoggedIsrChange {
    /// Returns the time of the change; `None` if the change is [implied](Self::is_implied) or its line has no time.
    pub(crate) fn exact_time(&self) -> Option<i64> {
        if self.is_implied { None } else { self.time_ms }
    }

    /// Returns the node that moved replicas in this direction.
    ///
    /// A leader never proposes to add and remove replicas in one change. But if its expansion completes a reassignment,
    /// the controller removes the old replicas in the same change (`PartitionChangeBuilder`).
    pub fn author_of(&self, direction: MembershipChange) -> Author {
        let mut directions = self.replicas().map(|(_, direction)| direction);
        match self.author {
            Author::Leader if direction == MembershipChange::Left && !directions.all_equal() => {
                Author::Controller
            }
            author => author,
        }
    }

    /// Returns the broker id of each replica that leaves, and then of each that joins.
    ///
    /// A leader that is elected from outside the ISR does not count as joining, as in Kafka's `IsrExpandsPerSec`.
    pub fn replicas(&self) -> impl Iterator<Item = (i32, MembershipChange)> {
        let left = self.old_isr.iter().filter(|id| !self.new_isr.contains(id));
        let added = self.new_isr.iter().filter(|id| !self.old_isr.contains(id));
        let joined = added.filter(|_| !self.is_election);
        left.map(|&id| (id, MembershipChange::Left))
            .chain(joined.map(|&id| (id, MembershipChange::Joined)))
    }
}

/// A change of leader. Either leader can be [`NO_LEADER`], or `None` if it is unknown.
#[derive(Clone, Debug)]
pub struct LoggedElection {
    /// The time of the first line that shows the new leader.
    pub time_ms: Option<i64>,
    /// An index into [`LoggedHistory::partitions`].
    pub partition: usize,
    /// The broker id of the old leader.
    pub from: Option<i32>,
    /// The broker id of the new leader.
    pub to: Option<i32>,
    /// The epoch in which the new leader starts; `None` if no line shows it.
    pub leader_epoch: Option<i32>,
    /// The partition epoch after the election; `None` if no line shows it.
    pub partition_epoch: Option<i32>,
    /// Whether a line shows that the election was unclean. `false` does not prove that it was clean.
    pub is_unclean: bool,
    /// Whether a line shows that the new leader was an eligible leader replica (KIP-966), and not in the ISR.
    pub is_from_elr: bool,
}

impl LoggedElection {
    fn new(
        partition: usize,
        from: Option<i32>,
        to: Option<i32>,
        state: &State,
        entry: &Entry,
    ) -> Self {
        LoggedElection {
            time_ms: entry.time(),
            partition,
            from,
            to,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.leader_epoch.and(state.partition_epoch),
            is_unclean: state.is_unclean,
            is_from_elr: state.is_from_elr,
        }
    }
}

/// A change in the life cycle of a broker. With ZooKeeper, a broker is fenced while it has no session.
#[derive(Clone, Copy, Debug)]
pub struct LoggedBrokerChange {
    /// The time of the first line about the change; `None` if that line has no time.
    pub time_ms: Option<i64>,
    /// The id of the affected broker, which need not be the writer of the line; `None` if the logs do not show it.
    pub broker: Option<i32>,
    /// The state that the broker entered.
    pub kind: BrokerChangeKind,
}

/// The last known state of a partition. A field is `None` if no line shows it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Partition {
    /// The topic name and the partition number. Several partitions share a name if the topic was deleted and recreated.
    pub name: Name,
    /// A broker id, or [`NO_LEADER`].
    pub leader: Option<i32>,
    /// The highest leader epoch of any line.
    pub leader_epoch: Option<i32>,
    /// The committed members, without an open proposal.
    pub isr: Option<Ids>,
    /// The time of the line that last changed or confirmed `isr`.
    pub isr_time_ms: Option<i64>,
    /// The proposing leader and the proposed ISR, if no line shows the outcome of the last proposal.
    pub proposal: Option<(i32, Ids)>,
    /// The last logged replicas, and every broker that was in the ISR since.
    pub replicas: BTreeSet<i32>,
    /// The members of `isr` that were fenced or shut down after `isr_time_ms`.
    pub down_since: BTreeSet<i32>,
    /// The number of ISR updates by a leader whose previous ISR is not in the logs.
    pub unmatched_updates: u64,
    /// Whether a new partition with the same name followed.
    pub is_replaced: bool,
    /// Whether the controller deleted its topic, or began to.
    pub is_deleted: bool,
    /// The first known ISR, with its time.
    #[serde(skip)]
    pub first_isr: Option<(i64, Ids)>,
    /// The successive values of `leader`, each with the time from which it applies.
    #[serde(skip)]
    pub leaders: Vec<(i64, Option<i32>)>,
    #[serde(skip)]
    cursor: Cursor,
}

/// The working state of one partition while its lines are applied. It is not part of the result.
#[derive(Clone, Debug, Default)]
struct Cursor {
    topic_id: Option<String>,
    /// The partition epoch of the known ISR.
    isr_partition_epoch: Option<i32>,
    /// The leader epoch of the known ISR.
    isr_leader_epoch: Option<i32>,
    /// The highest partition epoch of any line.
    partition_epoch: Option<i32>,
    /// The time of the last line with a new ISR or leader.
    changed_ms: i64,
    /// The last leader that a line named, unless it has become a follower.
    last_leader: Option<i32>,
    /// Whether a broker has logged that it begins to lead or follow. A later leader would then log that too.
    has_role_lines: bool,
    /// The brokers that logged becoming a follower without naming the leader, since a line last named a leader.
    followers: BTreeSet<i32>,
    /// The index of the open proposal in [`LoggedHistory::changes`].
    open_proposal: Option<usize>,
    /// The indexes in [`LoggedHistory::changes`] of the changes that [`LoggedHistory::set_isr`] has recorded.
    changes: Vec<usize>,
    /// The index of the partition's latest election in [`LoggedHistory::elections`].
    last_election: Option<usize>,
}

/// The leadership of a partition according to earlier lines. [`LoggedHistory::elect`] compares it with a line that
/// names a leader, to decide whether there was an election.
#[derive(Clone, Copy, Default)]
struct PreviousRoles {
    /// The leader before this line.
    leader: Option<i32>,
    /// Whether the newly named leader had become a follower. It must have been elected since.
    was_follower: bool,
}

/// The ISR changes, elections and broker events in the logs, each in order of time.
#[derive(Debug, Default)]
pub struct LoggedHistory {
    /// The partitions, in order of their first line. A topic that is created again gets new entries.
    pub partitions: Vec<Partition>,
    /// The ISR changes, including open and refused proposals.
    pub changes: Vec<LoggedIsrChange>,
    /// The changes of leader, including the changes that left a partition without a leader.
    pub elections: Vec<LoggedElection>,
    /// The life cycle events of brokers. An event that both the controller and the broker logged is listed once.
    pub brokers: Vec<LoggedBrokerChange>,
    /// The versions that nodes logged when they started.
    pub versions: BTreeSet<String>,
    /// The periods in which a KRaft voter knew no active controller.
    pub controller_gaps: Vec<ControllerGap>,
    /// The periods from the resignation of the quorum's leader until that node knew the next leader.
    pub resignations: Vec<ControllerGap>,
    /// For each voter, the number of its elections that ended without a majority.
    pub failed_elections: BTreeMap<i32, u64>,
    /// The controller's lines that give only the number of partitions that an operation changed. The same changes may
    /// also be listed in `changes` and `elections`.
    pub bulk_changes: Vec<BulkChange>,
    /// The topics that the controller deleted, or began to.
    pub deleted_topics: BTreeSet<String>,
    /// For each name, the indexes into `partitions`. A recreated topic has several, and the last index is current.
    by_name: BTreeMap<Name, Vec<usize>>,
}

/// The first line that shows a partition epoch.
#[derive(Clone, Copy)]
struct FirstLine {
    epoch: i32,
    /// The index of the line's entry.
    index: usize,
    /// The index of the last proposal between the first line of the previous epoch and this line.
    proposal: Option<usize>,
}

/// The lines of one partition that [`late_lines`] has scanned so far.
#[derive(Default)]
struct Seen<'a> {
    topic_id: Option<&'a String>,
    /// The index of the last proposal, unless it is in `first_lines` already.
    proposal: Option<usize>,
    /// The first line of each partition epoch, in ascending order of epoch.
    first_lines: Vec<FirstLine>,
}

/// A line about a change that sorts after a line about its result, because of clock skew or whole seconds.
struct LateLine {
    /// The index of the line's entry.
    index: usize,
    /// The index of the entry before which the line must be moved.
    target: usize,
    /// The partition epoch after the change.
    epoch: i32,
}

/// Replaces the topic id with the topic name in lines that have only the id, if another line shows both.
pub(super) fn name_topics(entries: &mut [Entry]) {
    let mut names = HashMap::new();
    for entry in entries.iter() {
        if let LogEvent::State(name, state) = &entry.event
            && let Some(id) = state.topic_id.as_ref().filter(|id| **id != name.topic)
            && !names.contains_key(id)
        {
            names.insert(id.clone(), name.topic.clone());
        }
    }

    for entry in entries {
        if let LogEvent::State(name, state) = &mut entry.event
            && state.topic_id.as_ref() == Some(&name.topic)
            && let Some(topic) = names.get(&name.topic)
        {
            name.topic.clone_from(topic);
        }
    }
}

/// Corrects the order of the lines if the controller's clock is ahead of a broker's clock.
///
/// The controller changes an ISR before any broker sees the new partition epoch. So the controller's line moves before
/// the first line that shows this epoch or a later epoch, and takes the time of the line that it now precedes.
/// Within a whole second, a broker's line about its new role likewise moves before the lines of later epochs.
/// `entries` must be sorted by time, and stay sorted.
pub(super) fn correct_skew(entries: &mut Vec<Entry>) {
    let moves = late_lines(entries);
    if moves.is_empty() {
        return;
    }

    // Sort by position and then by epoch. A moved line takes the position of its target. Lines that do not move have
    // the epoch `i32::MAX`, so the target comes after the lines that move before it.
    let mut keys: Vec<_> = (0..entries.len()).map(|index| (index, i32::MAX)).collect();
    for late in moves {
        entries[late.index].time_ms = entries[late.target].time_ms;
        keys[late.index] = (late.target, late.epoch);
    }

    let keyed = entries.drain(..).zip(keys).sorted_by_key(|(_, key)| *key);
    entries.extend(keyed.map(|(entry, _)| entry));
}

/// Finds the lines that [`correct_skew`] must move.
fn late_lines(entries: &[Entry]) -> Vec<LateLine> {
    let mut partitions: HashMap<&Name, Seen<'_>> = HashMap::new();
    let mut late = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        if let LogEvent::Proposal(name, _) = &entry.event {
            partitions.entry(name).or_default().proposal = Some(index);
        }
        let LogEvent::State(name, state) = &entry.event else {
            continue;
        };
        let Some(epoch) = state.partition_epoch else {
            continue;
        };

        // The epochs start again if the topic is created again.
        let seen = partitions.entry(name).or_default();
        if let Some(id) = &state.topic_id {
            if seen.topic_id.is_some_and(|old| old != id) {
                seen.first_lines.clear();
            }
            seen.topic_id = Some(id);
        }

        let position = seen
            .first_lines
            .partition_point(|first| first.epoch < epoch);
        let Some(&first) = seen.first_lines.get(position) else {
            let proposal = seen.proposal.take();
            seen.first_lines.push(FirstLine {
                epoch,
                index,
                proposal,
            });
            continue;
        };
        let is_overtaken = entry.is_whole_second
            && state.role.is_some()
            && first.epoch > epoch
            && entries[first.index].time_ms / 1_000 == entry.time_ms / 1_000;
        if state.old_isr.is_none() && !is_overtaken {
            continue;
        }

        // If the first line shows a later epoch, the proposal for that epoch also happened after this change. So move
        // this line before that proposal.
        let is_recent = |other: usize| entry.time_ms - entries[other].time_ms <= SAME_EVENT_MS;
        let proposes_this = |other: usize| match &entries[other].event {
            LogEvent::Proposal(_, proposal) => Some(&proposal.to) == state.isr.as_ref(),
            _ => false,
        };
        let target = match first.proposal {
            Some(proposal)
                if first.epoch > epoch && !proposes_this(proposal) && is_recent(proposal) =>
            {
                proposal
            }
            _ => first.index,
        };

        // Only a controller logs the old ISR. If the first line is also the controller's, there is no clock skew: the
        // controller just logs some changes twice.
        let is_same_writer = match &entries[first.index].event {
            LogEvent::State(_, first_state) => first_state.old_isr.is_some(),
            _ => false,
        };
        if (is_overtaken || !is_same_writer) && is_recent(target) {
            late.push(LateLine {
                index,
                target,
                epoch,
            });
        }
    }
    late
}

/// Returns the leaders that write to ZooKeeper themselves, and never log a success. See [`IsrChangeStatus::Written`].
fn silent_leaders(entries: &[Entry]) -> HashSet<i32> {
    let mut direct = HashSet::new();
    let mut confirming: HashSet<i32> = HashSet::new();
    for entry in entries {
        match &entry.event {
            LogEvent::Proposal(_, proposal) if proposal.is_direct => {
                direct.insert(proposal.leader);
            }
            LogEvent::State(_, state) if state.author == Author::Leader => {
                confirming.extend(state.leader)
            }
            _ => {}
        }
    }

    direct.retain(|leader| !confirming.contains(leader));
    direct
}

/// Returns the outcomes that follow from a leader's own lines: a refusal, a next proposal that builds on the proposed
/// ISR, or a ZooKeeper write without a logged failure. The key is the index of the proposal in `entries`.
///
/// A write that ends with an exception may or may not have reached ZooKeeper, so it has no outcome.
fn outcomes(entries: &[Entry]) -> HashMap<usize, IsrChangeStatus> {
    let silent = silent_leaders(entries);
    let mut outcomes = HashMap::new();
    // The index and the ISR of the open proposal, for each partition and leader.
    let mut open = HashMap::new();
    // The ISR that each leader last failed to write. A retry with the same ISR usually fails again.
    let mut refused = HashMap::new();
    // For each process, the index of its last removal.
    let mut last_removals = HashMap::new();
    // For each removal that repeats the leader's previous proposal, the index of that proposal.
    let mut previous_attempts = HashMap::new();
    let is_same_event = |earlier: usize, later: usize| {
        entries[later].time_ms - entries[earlier].time_ms <= SAME_EVENT_MS
    };

    for (index, entry) in entries.iter().enumerate() {
        match &entry.event {
            LogEvent::Proposal(name, proposal) => {
                let key = (name, proposal.leader);
                if silent.contains(&proposal.leader) {
                    let last_refused = refused.remove(&key);
                    if last_refused != Some(&proposal.to) {
                        outcomes.insert(index, IsrChangeStatus::Written);
                    }
                }

                // If this proposal starts from the ISR that the previous proposal asked for, that request succeeded.
                let previous = open.insert(key, (index, &proposal.to));
                if let Some((earlier, proposed)) = previous
                    && proposed == &proposal.from
                {
                    outcomes.insert(earlier, IsrChangeStatus::Confirmed);
                }

                if proposal.to.len() < proposal.from.len() {
                    last_removals.insert(entry.process, index);
                    if let Some((earlier, proposed)) = previous
                        && proposed == &proposal.to
                        && is_same_event(earlier, index)
                    {
                        previous_attempts.insert(index, earlier);
                    }
                }
            }
            LogEvent::IsrCheckFailed => {
                // The check writes one removal after another, and stops at the exception.
                if let Some(removal) = last_removals.remove(&entry.process)
                    && is_same_event(removal, index)
                {
                    doubt_write(&mut outcomes, removal);
                }
            }
            LogEvent::Refusal(name, leader) => {
                if let Some((earlier, proposed)) = open.remove(&(name, *leader)) {
                    outcomes.insert(earlier, IsrChangeStatus::Refused);
                    refused.insert((name, *leader), proposed);

                    // The leader would not have repeated a removal that it had written.
                    let mut attempt = earlier;
                    while let Some(previous) = previous_attempts.remove(&attempt) {
                        doubt_write(&mut outcomes, previous);
                        attempt = previous;
                    }
                }
            }
            LogEvent::State(
                name,
                State {
                    leader: Some(leader),
                    isr: Some(isr),
                    author,
                    ..
                },
            ) => {
                // If this line shows the outcome of the open proposal, close the proposal so that no later line decides
                // it. `LoggedHistory::apply_isr` records that outcome.
                let key = (name, *leader);
                let is_result = open.get(&key).is_some_and(|(_, proposed)| *proposed == isr);
                let shows_outcome =
                    *author == Author::Leader || (*author == Author::Unknown && is_result);
                if shows_outcome && let Some((proposal, _)) = open.remove(&key) {
                    // A write that was only assumed keeps its time, which is more exact than that of this line.
                    let written = outcomes.entry(proposal);
                    written.and_modify(|status| *status = IsrChangeStatus::Confirmed);
                }
            }
            _ => {}
        }
    }
    outcomes
}

/// Leaves the outcome of a proposal open, if its success was only assumed.
fn doubt_write(outcomes: &mut HashMap<usize, IsrChangeStatus>, proposal: usize) {
    if outcomes.get(&proposal) == Some(&IsrChangeStatus::Written) {
        outcomes.remove(&proposal);
    }
}

/// Whether a line has an epoch that is lower than the known epoch.
fn is_older(line_epoch: Option<i32>, known_epoch: Option<i32>) -> bool {
    line_epoch.is_some() && line_epoch < known_epoch
}

/// The latest lines about the life cycle of each broker, by broker id.
#[derive(Default)]
struct BrokerLines<'a> {
    /// The last line, and the change that it reports.
    last: HashMap<i32, (&'a Entry, BrokerChangeKind)>,
    /// The time at which the broker was last fenced or shut down; `None` if that line has no time.
    down_ms: HashMap<i32, Option<i64>>,
    /// The last second in which the broker entered each state.
    seconds: BTreeMap<(i32, BrokerChangeKind), i64>,
}

impl<'a> BrokerLines<'a> {
    /// Records a line about a broker. Returns the change, or `None` if the line only repeats the previous line's event.
    fn add(
        &mut self,
        broker: i32,
        kind: BrokerChangeKind,
        entry: &'a Entry,
    ) -> Option<LoggedBrokerChange> {
        use BrokerChangeKind::{Fenced, Halted, ShuttingDown, StartFailed, Stopped};

        if matches!(kind, Fenced | Halted | ShuttingDown | StartFailed | Stopped) {
            self.down_ms.insert(broker, entry.time());
        }

        // With whole seconds, the lines in between do not show that an event happened twice.
        let second = entry.time_ms / 1_000;
        if self.seconds.insert((broker, kind), second) == Some(second)
            && (entry.is_whole_second || self.last[&broker].0.is_whole_second)
        {
            return None;
        }

        // The controller and the broker both log an event. A shutdown has several lines.
        let last = self.last.insert(broker, (entry, kind));
        let is_repeated = last.is_some_and(|(last, last_kind)| {
            last_kind == kind
                && entry.time_ms - last.time_ms <= SAME_EVENT_MS
                && (last.pattern != entry.pattern || kind == ShuttingDown)
        });
        if is_repeated {
            return None;
        }
        Some(LoggedBrokerChange {
            time_ms: entry.time(),
            broker: Some(broker),
            kind,
        })
    }
}

// In the methods below, the argument `index` is the position of a partition in `LoggedHistory::partitions`.
impl LoggedHistory {
    /// Builds the history from the entries of `input`, which must be sorted by time.
    pub(super) fn of(input: &LogInput) -> Self {
        let entries = &input.entries;
        let outcomes = outcomes(entries);
        let mut history = LoggedHistory {
            controller_gaps: controller::gaps(entries, |event| match *event {
                LogEvent::QuorumLeader(voter, leader) => Some((voter, leader)),
                _ => None,
            }),
            resignations: controller::gaps(entries, |event| match *event {
                LogEvent::RaftLeader(node, leader) => Some((node, leader)),
                _ => None,
            }),
            ..LoggedHistory::default()
        };
        let mut broker_lines = BrokerLines::default();
        // The topics whose deletion has begun, but not ended.
        let mut deleting = HashSet::new();

        for (index, entry) in entries.iter().enumerate() {
            match &entry.event {
                LogEvent::Proposal(name, proposal) => {
                    let status = outcomes
                        .get(&index)
                        .copied()
                        .unwrap_or(IsrChangeStatus::Proposed);
                    // A proposal has no topic id and no epochs, so its state is empty.
                    let partition = history.find_or_add_partition(name, &State::default(), entry);
                    history.propose(partition, proposal, status, entry);
                }
                // `TopicDeletionManager` takes each replica offline before deleting it. Ignore those state changes.
                LogEvent::State(name, state)
                    if deleting.contains(&name.topic) && !state.is_created => {}
                LogEvent::State(name, state) => {
                    deleting.remove(&name.topic);
                    let partition = history.find_or_add_partition(name, state, entry);
                    history.apply(partition, state, entry);
                }
                &LogEvent::Broker(broker, kind) => {
                    let change = broker_lines.add(broker, kind, entry);
                    history.brokers.extend(change);
                }
                &LogEvent::Writer(kind) => {
                    let change = match input.only_writer(entry) {
                        Some(broker) => broker_lines.add(broker, kind, entry),
                        None => Some(LoggedBrokerChange {
                            time_ms: entry.time(),
                            broker: None,
                            kind,
                        }),
                    };
                    history.brokers.extend(change);
                }
                &LogEvent::NoMajority(voter) => {
                    *history.failed_elections.entry(voter).or_default() += 1
                }
                LogEvent::Version(version) => {
                    history.versions.insert(version.clone());
                }
                LogEvent::Deletion {
                    topic,
                    topic_id,
                    is_complete,
                } => {
                    history.delete(topic, topic_id.as_ref());
                    if *is_complete {
                        deleting.remove(topic);
                    } else {
                        deleting.insert(topic);
                    }
                }
                LogEvent::BulkChange(operation, partitions) => {
                    history.bulk_changes.push(BulkChange {
                        time_ms: entry.time(),
                        operation: operation.clone(),
                        partitions: *partitions,
                    })
                }
                LogEvent::FetchesFrom(name, leader) => history.fetch_from(name, *leader, entry),
                LogEvent::LeaderUnavailable(name) if deleting.contains(&name.topic) => {}
                LogEvent::LeaderUnavailable(name) => history.lose_leader(name, entry),
                LogEvent::Refusal(..)
                | LogEvent::IsrCheckFailed
                | LogEvent::Truncation(..)
                | LogEvent::QuorumLeader(..)
                | LogEvent::RaftLeader(..) => {}
            }
        }

        history.finish(&broker_lines);
        history
    }

    /// Fills the fields that describe the end of the logs, and drops the proposals that a change has replaced.
    fn finish(&mut self, broker_lines: &BrokerLines<'_>) {
        for partition in &mut self.partitions {
            let members = partition.isr.iter().flatten().copied();
            let went_down = |id: &i32| {
                let down_ms = broker_lines.down_ms.get(id);
                down_ms.is_some_and(|at| *at > partition.isr_time_ms)
            };
            partition.down_since = members.filter(went_down).collect();

            partition.proposal = partition.cursor.open_proposal.and_then(|open| {
                let proposal = &self.changes[open];
                Some((proposal.leader?, proposal.new_isr.clone()))
            });
        }

        // `attribute_to_leader` marks a replaced proposal by making its two ISRs equal.
        self.changes
            .retain(|change| change.old_isr != change.new_isr);
    }

    /// Marks the partitions of a topic as deleted. A restarted controller replays old deletions, so a partition is
    /// skipped if its topic id differs from `topic_id`.
    fn delete(&mut self, topic: &str, topic_id: Option<&String>) {
        self.deleted_topics.insert(topic.to_owned());

        let name = |number| Name {
            topic: topic.to_owned(),
            number,
        };
        let named = self.by_name.range(name(0)..=name(u32::MAX));
        for &index in named.filter_map(|(_, indexes)| indexes.last()) {
            let partition = &mut self.partitions[index];
            let ids = topic_id.zip(partition.cursor.topic_id.as_ref());
            partition.is_deleted |= ids.is_none_or(|(deleted, own)| deleted == own);
        }
    }

    /// Returns the index of the partition that a line is about. A topic that is created again gets new partitions.
    fn find_or_add_partition(&mut self, name: &Name, state: &State, entry: &Entry) -> usize {
        let indexes = self.by_name.entry(name.clone()).or_default();
        let has_same_id = |&&index: &&usize| {
            state.topic_id.is_some() && self.partitions[index].cursor.topic_id == state.topic_id
        };
        if let Some(&index) = indexes.iter().rfind(has_same_id) {
            return index;
        }

        if let Some(&index) = indexes.last() {
            let old = &mut self.partitions[index];
            // A partition with the same topic id would have been found above, so two known ids must differ.
            let has_other_id = state.topic_id.is_some() && old.cursor.topic_id.is_some();
            let is_created_again = state.is_created && old.isr.is_some();
            // An empty log in leader epoch 0, long after a higher epoch was seen, means that the topic was recreated.
            let is_empty =
                state.leader_epoch == Some(0) && state.role.is_some_and(|role| role.leo == 0);
            let has_moved_on =
                old.leader_epoch > Some(0) && entry.time_ms - old.cursor.changed_ms > SAME_EVENT_MS;

            old.is_replaced =
                has_other_id || is_created_again || old.is_deleted || (is_empty && has_moved_on);
            if !old.is_replaced {
                return index;
            }
        }

        indexes.push(self.partitions.len());
        self.partitions.push(Partition {
            name: name.clone(),
            ..Partition::default()
        });
        self.partitions.len() - 1
    }

    /// Records a leader's proposal. `status` is its outcome, as far as [`outcomes`] has found it.
    fn propose(
        &mut self,
        index: usize,
        proposal: &LoggedProposal,
        status: IsrChangeStatus,
        entry: &Entry,
    ) {
        let LoggedProposal {
            leader,
            from,
            to,
            offsets,
            ..
        } = proposal;

        // A deposed leader can still propose ISR changes. So take the leader and the old ISR from a proposal only if it
        // succeeded, or if no other line contradicts it.
        let partition = &self.partitions[index];
        let may_lead = partition.leader.is_none_or(|known| known == *leader);
        let is_only_view = partition.leader_epoch.is_none() && may_lead;
        // A deposed leader's write fails, even if it logs no failure. So an assumed success is no sign of an election.
        let is_deposed = !may_lead && partition.cursor.has_role_lines;
        let status = match status {
            IsrChangeStatus::Written if is_deposed => IsrChangeStatus::Proposed,
            status => status,
        };
        if status.is_applied() || (status == IsrChangeStatus::Proposed && is_only_view) {
            self.imply_isr(index, from, entry);
            self.set_leader(index, *leader, &State::default(), entry);
        } else if status == IsrChangeStatus::Proposed && may_lead && partition.isr.is_none() {
            self.imply_isr(index, from, entry);
        }

        let partition = &mut self.partitions[index];
        partition.cursor.open_proposal =
            (status == IsrChangeStatus::Proposed).then_some(self.changes.len());
        if status.is_applied() {
            partition.store_isr(to, entry);
        }

        self.changes.push(LoggedIsrChange {
            time_ms: entry.time(),
            proposed_ms: entry.time(),
            partition: index,
            leader: Some(*leader),
            old_isr: from.clone(),
            new_isr: to.clone(),
            author: Author::Leader,
            status,
            offsets: offsets.clone(),
            is_implied: false,
            is_election: false,
            epoch: None,
        });
    }

    /// Applies a line with the committed state of a partition: first its ISR, and then its leader.
    fn apply(&mut self, index: usize, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        let cursor = &mut partition.cursor;
        cursor.topic_id = cursor.topic_id.take().or(state.topic_id.clone());
        cursor.has_role_lines |= state.role.is_some();

        // A leader that logs an older partition epoch this long after the last change is not merely late. The topic was
        // recreated and the lines about that are missing, so forget the known epochs.
        if state.author == Author::Leader
            && is_older(state.partition_epoch, cursor.partition_epoch)
            && entry.time_ms - cursor.changed_ms > SAME_EVENT_MS
        {
            cursor.isr_partition_epoch = None;
            cursor.isr_leader_epoch = None;
            cursor.partition_epoch = None;
            partition.leader_epoch = None;
        }

        // These tests compare the line with the earlier state, so they must come before the updates below.
        let is_recent = entry.time_ms - cursor.changed_ms <= SAME_EVENT_MS;
        let is_stale = is_older(state.partition_epoch, cursor.partition_epoch)
            || is_older(state.leader_epoch, partition.leader_epoch);
        let is_outside_isr = partition.is_failover_outside_isr(state);

        partition.cursor.partition_epoch =
            partition.cursor.partition_epoch.max(state.partition_epoch);
        if let Some(isr) = &state.isr {
            self.apply_isr(index, isr, state, entry);
        }

        if is_stale {
            // A line can look stale because its writer's clock is ahead, and still be the only line about an election.
            if let Some(leader) = state.leader
                && is_recent
                && state.leader_epoch >= self.partitions[index].leader_epoch
            {
                // The known leader and followers are newer than this line, so do not compare the line with them.
                self.elect(index, leader, PreviousRoles::default(), state, entry);
            }
            return;
        }

        if is_outside_isr {
            let unclean = State {
                is_unclean: true,
                ..state.clone()
            };
            self.apply_leadership(index, &unclean, entry);
        } else {
            self.apply_leadership(index, state, entry);
        }
    }

    /// Applies the replicas, the leader epoch and the leader of a line whose epochs are not outdated.
    fn apply_leadership(&mut self, index: usize, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        if let Some(replicas) = &state.replicas {
            partition.replicas = replicas.iter().copied().collect();
        }

        let is_new_epoch = state.leader_epoch > partition.leader_epoch;
        partition.leader_epoch = partition.leader_epoch.max(state.leader_epoch);
        if is_new_epoch {
            // The controller refuses a proposal of an earlier leader epoch.
            let is_current = |&open: &usize| {
                state
                    .leader
                    .is_none_or(|id| self.changes[open].leader == Some(id))
            };
            partition.cursor.open_proposal = partition.cursor.open_proposal.filter(is_current);
        }

        if let Some(leader) = state.leader {
            // One epoch has only one leader.
            let agrees = partition.leader.is_none_or(|known| known == leader);
            if is_new_epoch || state.leader_epoch.is_none() || agrees {
                self.set_leader(index, leader, state, entry);
            }
        } else if let Some(role) = state.role
            && (is_new_epoch || partition.leader.is_none())
        {
            self.follow_unknown_leader(index, role.broker, state, entry);
        }
    }

    /// Applies a line in which a follower begins to fetch from `leader`. The line only has an effect if a different
    /// broker is recorded as the leader.
    ///
    /// The line has no leader epoch, so it may be outdated. It is therefore ignored within [`SAME_EVENT_MS`] of the
    /// last change, if other lines show the partition's leader epoch.
    fn fetch_from(&mut self, name: &Name, leader: i32, entry: &Entry) {
        let Some(&index) = self.by_name.get(name).and_then(|indexes| indexes.last()) else {
            return;
        };

        let partition = &self.partitions[index];
        let has_other_leader = partition.leader.is_some_and(|known| known != leader);
        let may_be_late = partition.leader_epoch.is_some()
            && entry.time_ms - partition.cursor.changed_ms <= SAME_EVENT_MS;
        if has_other_leader && !may_be_late && !partition.is_deleted {
            self.set_leader(index, leader, &State::default(), entry);
        }
    }

    /// Applies a line in which a broker learns that a partition has no leader.
    ///
    /// The line has no leader epoch, so it may be outdated. It is therefore ignored within [`SAME_EVENT_MS`] of an
    /// election that brought the partition back online.
    fn lose_leader(&mut self, name: &Name, entry: &Entry) {
        let state = State::default();
        let index = self.find_or_add_partition(name, &state, entry);

        let last_election = self.partitions[index].cursor.last_election;
        let may_be_late = last_election.is_some_and(|last| {
            let election = &self.elections[last];
            let age_ms = entry.time_ms - election.time_ms.unwrap_or(entry.time_ms);
            election.from == Some(NO_LEADER) && age_ms <= SAME_EVENT_MS
        });
        if !may_be_late {
            self.set_leader(index, NO_LEADER, &state, entry);
        }
    }

    /// Applies a line in which a broker becomes a follower, but does not name its leader.
    fn follow_unknown_leader(&mut self, index: usize, follower: i32, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        partition.cursor.followers.insert(follower);

        // If the leader became a follower, there was an election. A later line may name the winner.
        if partition.cursor.last_leader == Some(follower) {
            partition.cursor.last_leader = None;
            partition.cursor.last_election = Some(self.elections.len());
            self.elections.push(LoggedElection::new(
                index,
                Some(follower),
                None,
                state,
                entry,
            ));
        }

        partition.leader = None;
        partition.leaders.push((entry.time_ms, None));
    }

    /// Applies the ISR of a line. The line may show a new change, confirm the open proposal, or repeat a known change.
    fn apply_isr(&mut self, index: usize, isr: &Ids, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        let progress = partition.cursor.advance_isr_epochs(state);
        let is_new = progress != EpochProgress::Known;
        let is_different = is_new && partition.isr.as_ref() != Some(isr);
        let is_known_isr_old = match (entry.time(), partition.isr_time_ms) {
            (Some(now), Some(last)) => now - last > SAME_EVENT_MS,
            _ => false,
        };

        let is_by_leader = state.author == Author::Leader;
        let can_confirm = is_by_leader || (is_different && state.author == Author::Unknown);
        let confirmed_proposal = partition.cursor.open_proposal.take_if(|&mut open| {
            let proposal = &self.changes[open];
            can_confirm && proposal.new_isr == *isr && proposal.leader == state.leader
        });

        let is_unexplained =
            is_different && confirmed_proposal.is_none() && state.old_isr.is_none();
        if progress == EpochProgress::Skipped && is_known_isr_old && is_unexplained {
            // The lines for some partition epochs are missing, and the ISR may have changed in any of those epochs.
            self.imply_isr(index, isr, entry);
            return;
        }

        // Kafka 3 logs an accepted proposal without its partition epoch, and then the same change with the epoch. Add
        // the epoch to the recorded change.
        if let Some(&last) = partition.cursor.changes.last() {
            let last = &mut self.changes[last];
            let lacks_epoch = last.epoch.is_none() && last.author == Author::Leader;
            let is_same_change =
                Some(&last.old_isr) == state.old_isr.as_ref() && last.new_isr == *isr;
            if lacks_epoch && is_same_change && !is_different && !is_known_isr_old {
                last.epoch = state.partition_epoch;
                return;
            }
        }

        let mut new_change = None;
        if is_new {
            // If the change does not start from the known ISR, an implied change comes first.
            let proposed_from = confirmed_proposal.map(|open| self.changes[open].old_isr.clone());
            if let Some(old) = state.old_isr.as_ref().or(proposed_from.as_ref()) {
                self.imply_isr(index, old, entry);
            }
            new_change = self.set_isr(index, isr, Some(state), entry);
        }
        if !is_by_leader && confirmed_proposal.is_none() {
            return;
        }

        // Another node can log the new ISR before the leader does.
        let change = new_change.or_else(|| self.recent_change_to(index, isr, state, progress));
        self.attribute_to_leader(index, change, confirmed_proposal, isr, state);
    }

    /// Returns the index of the recorded change to `isr` that a line repeats.
    ///
    /// The change and the line must have the same partition epoch. A change without an epoch also matches if the line's
    /// epoch is not new.
    fn recent_change_to(
        &self,
        index: usize,
        isr: &Ids,
        state: &State,
        progress: EpochProgress,
    ) -> Option<usize> {
        let changes = &self.partitions[index].cursor.changes;
        changes
            .iter()
            .rev()
            .take(LEADER_LAG_MAX)
            .copied()
            .find(|&other| {
                let LoggedIsrChange { new_isr, epoch, .. } = &self.changes[other];
                new_isr == isr
                    && (*epoch == state.partition_epoch
                        || (epoch.is_none() && progress == EpochProgress::Known))
            })
    }

    /// Records that the leader, and not the controller, initiated the change to `isr`.
    ///
    /// `change` is the recorded change to that ISR, and `confirmed_proposal` the proposal for it. Both are indexes into
    /// [`Self::changes`], or `None` if the logs lack them.
    fn attribute_to_leader(
        &mut self,
        index: usize,
        change: Option<usize>,
        confirmed_proposal: Option<usize>,
        isr: &Ids,
        state: &State,
    ) {
        match (change, confirmed_proposal) {
            (Some(change), _) => {
                self.changes[change].author = Author::Leader;
                self.changes[change].leader = state.leader;
                if let Some(open) = confirmed_proposal {
                    // The change replaces its proposal. Removing the proposal now would shift the stored indexes. So
                    // make its old and new ISR equal, which tells `finish` to drop it.
                    self.changes[change].offsets = std::mem::take(&mut self.changes[open].offsets);
                    self.changes[change].proposed_ms = self.changes[open].proposed_ms;
                    self.changes[open].old_isr.clone_from(isr);
                }
            }
            (None, Some(open)) => self.changes[open].status = IsrChangeStatus::Confirmed,
            (None, None) => self.partitions[index].unmatched_updates += 1,
        }
    }

    /// Sets an ISR that the partition must have had, although the line about that change is missing.
    fn imply_isr(&mut self, index: usize, isr: &Ids, entry: &Entry) {
        self.set_isr(index, isr, None, entry);
    }

    /// Sets the ISR. If a different ISR was known, records the change and returns its index in [`Self::changes`].
    ///
    /// `state` is `None` if the line about the change is missing ([`LoggedIsrChange::is_implied`]).
    fn set_isr(
        &mut self,
        index: usize,
        isr: &Ids,
        state: Option<&State>,
        entry: &Entry,
    ) -> Option<usize> {
        let partition = &mut self.partitions[index];
        let old_isr = partition.store_isr(isr, entry).filter(|old| old != isr)?;

        // A proposal cannot succeed after the ISR has changed.
        partition
            .cursor
            .open_proposal
            .take_if(|&mut open| self.changes[open].old_isr != *isr);

        // The end of a reassignment can also replace the whole ISR, but it removes the old members from the replicas.
        let is_unclean = |state: &State| {
            let keeps_replicas = |replicas: &Ids| old_isr.iter().all(|id| replicas.contains(id));
            state.author != Author::Leader && state.replicas.as_ref().is_none_or(keeps_replicas)
        };
        let is_election = matches!(isr[..], [only] if !old_isr.contains(&only))
            && (old_isr.is_empty() || state.is_some_and(is_unclean));

        partition.cursor.changes.push(self.changes.len());
        self.changes.push(LoggedIsrChange {
            time_ms: entry.time(),
            proposed_ms: None,
            partition: index,
            leader: partition.leader,
            old_isr,
            new_isr: isr.clone(),
            author: state.map_or(Author::Unknown, |state| state.author),
            status: IsrChangeStatus::Confirmed,
            offsets: Offsets::default(),
            is_implied: state.is_none(),
            is_election,
            epoch: state.and_then(|state| state.partition_epoch),
        });
        Some(self.changes.len() - 1)
    }

    /// Sets the leader, and records an election if the lines show that the leader has changed.
    fn set_leader(&mut self, index: usize, leader: i32, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        let cursor = &mut partition.cursor;
        if partition.leader != Some(leader) {
            partition.leader = Some(leader);
            partition.leaders.push((entry.time_ms, Some(leader)));
            cursor.changed_ms = entry.time_ms;
        }

        let previous = PreviousRoles {
            leader: cursor.last_leader,
            was_follower: cursor.followers.contains(&leader),
        };
        cursor.last_leader = Some(leader);
        cursor.followers.clear();
        self.elect(index, leader, previous, state, entry);
    }

    /// Records an election of `leader` if the lines show that the leader has changed. If the line is about the last
    /// recorded election, fills in that election's missing fields instead.
    fn elect(
        &mut self,
        index: usize,
        leader: i32,
        previous: PreviousRoles,
        state: &State,
        entry: &Entry,
    ) {
        let cursor = &mut self.partitions[index].cursor;
        let is_other = |id: &i32| *id != leader;

        // Several nodes log one election, each with some of its fields.
        if let Some(last) = cursor.last_election {
            let last = &mut self.elections[last];
            let is_same_epoch = match (last.leader_epoch, state.leader_epoch) {
                (Some(known), Some(line)) => known == line,
                _ => {
                    let age_ms = entry.time_ms - last.time_ms.unwrap_or(entry.time_ms);
                    !previous.was_follower && age_ms <= SAME_EVENT_MS
                }
            };
            if is_same_epoch && last.to.is_none_or(|to| to == leader) {
                last.to = Some(leader);
                if state.old_leader.is_some() {
                    last.partition_epoch = last.partition_epoch.or(state.partition_epoch);
                }
                last.leader_epoch = last.leader_epoch.or(state.leader_epoch);
                last.from = last.from.or(state.old_leader.filter(is_other));
                last.is_unclean |= state.is_unclean;
                last.is_from_elr |= state.is_from_elr;
                return;
            }
        }

        // A line that merely names a leader does not show that the leader has changed.
        let from = state
            .old_leader
            .filter(is_other)
            .or(previous.leader.filter(is_other));
        let is_stated = state.is_failover
            || state.is_unclean
            || state.is_from_elr
            || (leader == NO_LEADER && previous.leader.is_none());
        if from.is_some() || previous.was_follower || is_stated {
            cursor.last_election = Some(self.elections.len());
            self.elections
                .push(LoggedElection::new(index, from, Some(leader), state, entry));
        }
    }
}

/// How the epochs of a line compare with the epochs of the known ISR.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EpochProgress {
    /// The line's epoch is at most the known epoch.
    Known,
    /// The line's epoch is higher than the known epoch, or one of the two epochs is missing.
    New,
    /// The partition epoch has risen by more than one, so lines are missing.
    Skipped,
}

impl Cursor {
    /// Raises the epochs of the known ISR to the line's epochs. Returns how the epochs compared before this update.
    fn advance_isr_epochs(&mut self, state: &State) -> EpochProgress {
        let partition_epochs = state.partition_epoch.zip(self.isr_partition_epoch);
        let leader_epochs = state.leader_epoch.zip(self.isr_leader_epoch);
        self.isr_partition_epoch = self.isr_partition_epoch.max(state.partition_epoch);
        self.isr_leader_epoch = self.isr_leader_epoch.max(state.leader_epoch);

        if partition_epochs.is_some_and(|(line, known)| line > known.saturating_add(1)) {
            return EpochProgress::Skipped;
        }
        match partition_epochs.or(leader_epochs) {
            Some((line, known)) if line <= known => EpochProgress::Known,
            _ => EpochProgress::New,
        }
    }
}

impl Partition {
    /// Whether a ZooKeeper controller elects a broker that was not in the ISR of the previous partition epoch.
    ///
    /// Such an election is unclean, but Kafka 1.1 to 3.1 do not say so in the log.
    fn is_failover_outside_isr(&self, state: &State) -> bool {
        let is_next_epoch = state
            .partition_epoch
            .is_some_and(|epoch| epoch.checked_sub(1) == self.cursor.isr_partition_epoch);
        let is_outside = match (&self.isr, state.leader) {
            (Some(isr), Some(leader)) => !isr.contains(&leader),
            _ => false,
        };
        state.is_failover && is_next_epoch && is_outside
    }

    /// Stores the ISR and the time of its line, without recording a change. Returns the previous ISR.
    fn store_isr(&mut self, isr: &Ids, entry: &Entry) -> Option<Ids> {
        self.first_isr
            .get_or_insert_with(|| (entry.time_ms, isr.clone()));
        self.replicas.extend(isr);
        self.isr_time_ms = entry.time();
        self.cursor.changed_ms = entry.time_ms;
        self.isr.replace(isr.clone())
    }
}
