//! The ISR and the leader of each partition, as the lines state them.
//!
//! Several nodes log the same state at different times. Kafka's epochs show which lines are new.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use isrlab_protocol::node::BrokerChangeKind;
use itertools::Itertools;
use serde::Serialize;

use super::controller::{self, BulkChange, ControllerGap};
use super::input::Entry;
use super::line::{Author, LogEvent, NO_LEADER, Offsets, Proposal, State};
use super::scan::{Ids, Name};

/// Two nodes are assumed to log the same event within this many milliseconds.
const SAME_EVENT_MS: i64 = 60_000;
/// A leader logs its own change at most this many changes after another node has.
const LEADER_LAG_MAX: usize = 8;

/// The outcome of an ISR change, as far as the logs show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// A line shows the new ISR.
    Confirmed,
    /// The leader wrote it to ZooKeeper, and logged no failure. Kafka logs the success only from 2.4 on.
    Written,
    /// The leader requested it, and no line shows the outcome.
    Proposed,
    /// A line shows that the controller or ZooKeeper rejected it.
    Refused,
}

impl Status {
    /// Whether the ISR changed.
    pub fn is_applied(self) -> bool {
        matches!(self, Status::Confirmed | Status::Written)
    }
}

/// A change of one ISR, or a proposal for it.
#[derive(Clone, Debug)]
pub struct IsrChange {
    /// The time of the confirmation, or else of the proposal; `None` if the line has no time.
    pub time_ms: Option<i64>,
    /// The time of the leader's proposal; `None` if no line with a time shows one.
    pub proposed_ms: Option<i64>,
    /// An index into [`History::partitions`].
    pub partition: usize,
    /// The last known leader before the change.
    pub leader: Option<i32>,
    /// The members before the change.
    pub old_isr: Ids,
    /// The members after the change, or the proposed ones.
    pub new_isr: Ids,
    /// The node that made or proposed the change.
    pub author: Author,
    /// Whether it took effect.
    pub status: Status,
    /// Empty unless the line of the proposal has offsets.
    pub offsets: Offsets,
    /// Whether the line about it is missing. It then happened at some time before `time_ms`.
    pub is_implied: bool,
    /// The partition epoch after the change.
    epoch: Option<i32>,
}

impl IsrChange {
    /// Returns `time_ms`, unless the change is implied.
    pub(crate) fn exact_time(&self) -> Option<i64> {
        self.time_ms.filter(|_| !self.is_implied)
    }

    /// Returns the node that removed (`false`) or added (`true`) replicas.
    ///
    /// A leader never proposes both. If its expansion completes a reassignment, the controller removes the old replicas
    /// in the same change (`PartitionChangeBuilder`).
    pub fn author_of(&self, has_joined: bool) -> Author {
        let mut directions = self.replicas().map(|(_, has_joined)| has_joined);
        match self.author {
            Author::Leader if !has_joined && !directions.all_equal() => Author::Controller,
            author => author,
        }
    }

    /// Returns each replica that leaves (`false`) or joins (`true`).
    pub fn replicas(&self) -> impl Iterator<Item = (i32, bool)> {
        let left = self.old_isr.iter().filter(|id| !self.new_isr.contains(id));
        let joined = self.new_isr.iter().filter(|id| !self.old_isr.contains(id));
        left.map(|&id| (id, false))
            .chain(joined.map(|&id| (id, true)))
    }
}

/// A change of leader. Either leader can be [`NO_LEADER`], or `None` if it is unknown.
#[derive(Clone, Debug)]
pub struct Election {
    /// The time of the first line that shows the new leader.
    pub time_ms: Option<i64>,
    /// An index into [`History::partitions`].
    pub partition: usize,
    /// The broker id of the old leader.
    pub from: Option<i32>,
    /// The broker id of the new leader.
    pub to: Option<i32>,
    /// The epoch in which the new leader starts; `None` if no line shows it.
    pub leader_epoch: Option<i32>,
    /// The partition epoch after the election; `None` if no line shows it.
    pub partition_epoch: Option<i32>,
    /// `false` only means that no line shows it.
    pub is_unclean: bool,
}

impl Election {
    fn new(
        partition: usize,
        from: Option<i32>,
        to: Option<i32>,
        state: &State,
        entry: &Entry,
    ) -> Self {
        Election {
            time_ms: entry.time(),
            partition,
            from,
            to,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.leader_epoch.and(state.partition_epoch),
            is_unclean: state.is_unclean,
        }
    }
}

/// A change in the life cycle of a broker. With ZooKeeper, a broker is fenced while it has no session.
#[derive(Clone, Copy, Debug)]
pub struct BrokerChange {
    /// The time of the first line about it; `None` if that has no time.
    pub time_ms: Option<i64>,
    /// The id of the affected broker, which need not be the writer of the line.
    pub broker: i32,
    /// The state that the broker entered.
    pub kind: BrokerChangeKind,
}

/// The last known state of a partition. A field is `None` if no line shows it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Partition {
    /// It is not unique if the topic was created again.
    pub name: Name,
    /// A broker id, or [`NO_LEADER`].
    pub leader: Option<i32>,
    /// The highest leader epoch of any line.
    pub leader_epoch: Option<i32>,
    /// The committed members, without an open proposal.
    pub isr: Option<Ids>,
    /// The time of the line that last changed or confirmed `isr`.
    pub isr_time_ms: Option<i64>,
    /// The broker and the ISR of a proposal that is still open.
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
    /// Each value of `leader`, with its time.
    #[serde(skip)]
    pub leaders: Vec<(i64, Option<i32>)>,
    #[serde(skip)]
    cursor: Cursor,
}

/// The state that is only needed while lines are applied.
#[derive(Clone, Debug, Default)]
struct Cursor {
    topic_id: Option<String>,
    /// The partition epoch and the leader epoch of the known ISR.
    isr_partition_epoch: Option<i32>,
    isr_leader_epoch: Option<i32>,
    /// The highest partition epoch of any line.
    partition_epoch: Option<i32>,
    /// The time of the last line with a new ISR or leader.
    changed_ms: i64,
    /// The last leader that a line named, unless it has become a follower.
    last_leader: Option<i32>,
    /// The brokers that became followers of an unknown leader.
    followers: BTreeSet<i32>,
    /// Indexes into [`History::changes`] and [`History::elections`].
    open_proposal: Option<usize>,
    changes: Vec<usize>,
    last_election: Option<usize>,
}

/// The ISR changes, elections and broker events in the logs, each in order of time.
#[derive(Debug, Default)]
pub struct History {
    /// In order of their first line. A topic that is created again gets new entries.
    pub partitions: Vec<Partition>,
    /// Includes open and refused proposals.
    pub changes: Vec<IsrChange>,
    /// Includes the changes to no leader.
    pub elections: Vec<Election>,
    /// An event that both the controller and the broker logged is listed once.
    pub brokers: Vec<BrokerChange>,
    /// The versions that nodes logged when they started.
    pub versions: BTreeSet<String>,
    /// The times in which a voter knew no active controller.
    pub controller_gaps: Vec<ControllerGap>,
    /// The controller's counts of changed partitions. `changes` and `elections` may have the same changes.
    pub bulk_changes: Vec<BulkChange>,
    /// The topics that the controller deleted, or began to.
    pub deleted_topics: BTreeSet<String>,
    /// The partitions that had each name. The last one is the current one.
    by_name: BTreeMap<Name, Vec<usize>>,
}

/// Moves each line with an old and a new ISR before the first line that shows its partition epoch or a later one.
///
/// The clock of its writer is ahead, so it gets the time of that line. `entries` are and stay in order of time.
pub(super) fn correct_skew(entries: &mut Vec<Entry>) {
    #[derive(Default)]
    struct Seen<'a> {
        topic_id: Option<&'a String>,
        proposal: Option<usize>,
        /// Rising partition epochs, each with the index of its first line and of the proposal before that.
        epochs: Vec<(i32, usize, Option<usize>)>,
    }
    let (mut partitions, mut moves) = (HashMap::<_, Seen<'_>>::new(), Vec::new());
    for (index, entry) in entries.iter().enumerate() {
        if let LogEvent::Proposal(name, _) = &entry.event {
            partitions.entry(name).or_default().proposal = Some(index);
        }
        let LogEvent::State(
            name,
            state @ State {
                partition_epoch: Some(epoch),
                ..
            },
        ) = &entry.event
        else {
            continue;
        };
        let seen = partitions.entry(name).or_default();
        if let Some(id) = &state.topic_id
            && seen.topic_id.replace(id).is_some_and(|old| old != id)
        {
            seen.epochs.clear();
        }
        match seen
            .epochs
            .get(seen.epochs.partition_point(|it| it.0 < *epoch))
        {
            None => seen.epochs.push((*epoch, index, seen.proposal.take())),
            Some(&(first_epoch, first, proposal)) if state.old_isr.is_some() => {
                // The proposal for a later epoch also comes after this change.
                let is_later = |&index: &usize| {
                    let is_for_this = matches!(&entries[index].event, LogEvent::Proposal(_, it) if Some(&it.to) == state.isr.as_ref());
                    first_epoch > *epoch
                        && !is_for_this
                        && entry.time_ms - entries[index].time_ms <= SAME_EVENT_MS
                };
                let target = proposal.filter(is_later).unwrap_or(first);
                // A controller logs some changes twice. Its own lines are in order.
                let is_own =
                    matches!(&entries[first].event, LogEvent::State(_, it) if it.old_isr.is_some());
                if !is_own && entry.time_ms - entries[target].time_ms <= SAME_EVENT_MS {
                    moves.push((index, target, *epoch));
                }
            }
            Some(_) => {}
        }
    }
    if moves.is_empty() {
        return;
    }
    let mut keys = Vec::from_iter((0..entries.len()).map(|index| (index, i32::MAX)));
    for (index, target, epoch) in moves {
        entries[index].time_ms = entries[target].time_ms;
        keys[index] = (target, epoch);
    }
    let keyed = entries.drain(..).zip(keys).sorted_by_key(|(_, key)| *key);
    entries.extend(keyed.map(|(entry, _)| entry));
}

/// Returns the outcome of each proposal that its leader's next line decides, by the index of its entry.
fn outcomes(entries: &[Entry]) -> HashMap<usize, Status> {
    let (mut direct, mut confirming) = (HashSet::new(), HashSet::new());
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
    let (mut outcomes, mut open) = (HashMap::new(), HashMap::new());
    // The ISR that each leader has failed to write. It usually fails again.
    let mut refused = HashMap::new();
    for (index, entry) in entries.iter().enumerate() {
        match &entry.event {
            LogEvent::Proposal(
                name,
                Proposal {
                    leader, from, to, ..
                },
            ) => {
                if direct.contains(leader)
                    && !confirming.contains(leader)
                    && refused.remove(&(name, *leader)) != Some(to)
                {
                    outcomes.insert(index, Status::Written);
                }
                if let Some((earlier, proposed)) = open.insert((name, *leader), (index, to))
                    && proposed == from
                {
                    outcomes.insert(earlier, Status::Confirmed);
                }
            }
            LogEvent::Refusal(name, leader) => {
                if let Some((earlier, proposed)) = open.remove(&(name, *leader)) {
                    outcomes.insert(earlier, Status::Refused);
                    refused.insert((name, *leader), proposed);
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
                let key = (name, *leader);
                let is_result = open.get(&key).is_some_and(|(_, proposed)| *proposed == isr);
                if *author == Author::Leader || (*author == Author::Unknown && is_result) {
                    open.remove(&key);
                }
            }
            _ => {}
        }
    }
    outcomes
}

impl History {
    pub(super) fn of(entries: &[Entry]) -> Self {
        let (mut history, outcomes) = (History::default(), outcomes(entries));
        let mut last_of_broker: HashMap<i32, (&Entry, BrokerChangeKind)> = HashMap::new();
        let mut last_down = HashMap::new();
        let mut deleting = HashSet::new();
        history.controller_gaps = controller::gaps(entries);
        for (index, entry) in entries.iter().enumerate() {
            match &entry.event {
                LogEvent::Proposal(name, proposal) => {
                    let status = outcomes.get(&index).copied().unwrap_or(Status::Proposed);
                    let partition = history.partition(name, &State::default(), entry);
                    history.propose(partition, proposal, status, entry);
                }
                // `TopicDeletionManager` takes each replica offline before it deletes it.
                LogEvent::State(name, state)
                    if deleting.contains(&name.topic) && !state.is_created => {}
                LogEvent::State(name, state) => {
                    deleting.remove(&name.topic);
                    let partition = history.partition(name, state, entry);
                    history.apply(partition, state, entry);
                }
                &LogEvent::Broker(broker, kind) => {
                    use BrokerChangeKind::{Fenced, ShuttingDown, Stopped};
                    // The controller and the broker both log an event. A shutdown has several lines.
                    let last = last_of_broker.insert(broker, (entry, kind));
                    let is_repeated = last.is_some_and(|(last, last_kind)| {
                        last_kind == kind
                            && entry.time_ms - last.time_ms <= SAME_EVENT_MS
                            && (last.pattern != entry.pattern || kind == ShuttingDown)
                    });
                    if !is_repeated {
                        history.brokers.push(BrokerChange {
                            time_ms: entry.time(),
                            broker,
                            kind,
                        });
                    }
                    if matches!(kind, Fenced | ShuttingDown | Stopped) {
                        last_down.insert(broker, entry.time());
                    }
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
                LogEvent::Refusal(..) | LogEvent::Truncation(..) | LogEvent::QuorumLeader(..) => {}
            }
        }
        for partition in &mut history.partitions {
            let members = partition.isr.iter().flatten().copied();
            let went_down = |id: &i32| {
                last_down
                    .get(id)
                    .is_some_and(|at| *at > partition.isr_time_ms)
            };
            partition.down_since = members.filter(went_down).collect();
            partition.proposal = partition.cursor.open_proposal.and_then(|index| {
                Some((
                    history.changes[index].leader?,
                    history.changes[index].new_isr.clone(),
                ))
            });
        }
        history
            .changes
            .retain(|change| change.old_isr != change.new_isr);
        history
    }

    /// Marks the partitions of a topic as deleted. A restarted controller replays old deletions, so ids must match.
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
    fn partition(&mut self, name: &Name, state: &State, entry: &Entry) -> usize {
        let indexes = self.by_name.entry(name.clone()).or_default();
        let has_same_id = |&&index: &&usize| {
            state.topic_id.is_some() && self.partitions[index].cursor.topic_id == state.topic_id
        };
        if let Some(&index) = indexes.iter().rfind(has_same_id) {
            return index;
        }
        if let Some(&index) = indexes.last() {
            let old = &mut self.partitions[index];
            let is_empty =
                state.leader_epoch == Some(0) && state.role.is_some_and(|(_, leo)| leo == 0);
            let has_moved_on =
                old.leader_epoch > Some(0) && entry.time_ms - old.cursor.changed_ms > SAME_EVENT_MS;
            old.is_replaced = (state.topic_id.is_some() && old.cursor.topic_id.is_some())
                || (state.is_created && old.isr.is_some())
                || old.is_deleted
                || (is_empty && has_moved_on);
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

    fn propose(&mut self, index: usize, proposal: &Proposal, status: Status, entry: &Entry) {
        let Proposal {
            leader,
            from,
            to,
            offsets,
            ..
        } = proposal;
        // A leader that was replaced can still propose. So its view only counts if it succeeds, or if there is no other.
        let partition = &self.partitions[index];
        let may_lead = partition.leader.is_none_or(|known| known == *leader);
        let is_only_view = partition.leader_epoch.is_none() && may_lead;
        if status.is_applied() || (status == Status::Proposed && is_only_view) {
            self.set_isr(index, from, None, entry);
            self.set_leader(index, *leader, &State::default(), entry);
        } else if status == Status::Proposed && may_lead && partition.isr.is_none() {
            self.set_isr(index, from, None, entry);
        }
        let partition = &mut self.partitions[index];
        partition.cursor.open_proposal = (status == Status::Proposed).then_some(self.changes.len());
        if status.is_applied() {
            partition.store_isr(to, entry);
        }
        self.changes.push(IsrChange {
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
            epoch: None,
        });
    }

    fn apply(&mut self, index: usize, state: &State, entry: &Entry) {
        let is_older = |line: Option<i32>, known| line.is_some() && line < known;
        let partition = &mut self.partitions[index];
        let cursor = &mut partition.cursor;
        cursor.topic_id = cursor.topic_id.take().or(state.topic_id.clone());
        // A leader does not commit an old epoch that late. The topic was created again, and those lines are missing.
        if state.author == Author::Leader
            && is_older(state.partition_epoch, cursor.partition_epoch)
            && entry.time_ms - cursor.changed_ms > SAME_EVENT_MS
        {
            cursor.isr_partition_epoch = None;
            cursor.isr_leader_epoch = None;
            cursor.partition_epoch = None;
            partition.leader_epoch = None;
        }
        let is_recent = entry.time_ms - cursor.changed_ms <= SAME_EVENT_MS;
        let is_stale = is_older(state.partition_epoch, cursor.partition_epoch)
            || is_older(state.leader_epoch, partition.leader_epoch);
        // With ZooKeeper, a leader from outside the ISR is unclean. Kafka 1.1 to 3.1 do not log that.
        let is_unclean = state.is_unclean
            || (state.is_failover
                && state
                    .partition_epoch
                    .is_some_and(|epoch| epoch.checked_sub(1) == cursor.isr_partition_epoch)
                && partition
                    .isr
                    .as_ref()
                    .zip(state.leader)
                    .is_some_and(|(isr, leader)| !isr.contains(&leader)));
        cursor.partition_epoch = cursor.partition_epoch.max(state.partition_epoch);
        if let Some(isr) = &state.isr {
            self.apply_isr(index, isr, state, entry);
        }
        if is_stale {
            // A node whose clock is ahead can still have the only line about an election.
            if let Some(leader) = state.leader
                && is_recent
                && state.leader_epoch >= self.partitions[index].leader_epoch
            {
                let was_follower = false;
                self.elect(index, None, leader, was_follower, state, entry);
            }
            return;
        }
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
        match (state.leader, state.role) {
            (Some(leader), _)
                if is_new_epoch
                    || state.leader_epoch.is_none()
                    || partition.leader.is_none_or(|known| known == leader) =>
            {
                let state = State {
                    is_unclean,
                    ..state.clone()
                };
                self.set_leader(index, leader, &state, entry);
            }
            (None, Some((follower, _))) if is_new_epoch || partition.leader.is_none() => {
                partition.cursor.followers.insert(follower);
                if partition
                    .cursor
                    .last_leader
                    .take_if(|leader| *leader == follower)
                    .is_some()
                {
                    partition.cursor.last_election = Some(self.elections.len());
                    self.elections
                        .push(Election::new(index, Some(follower), None, state, entry));
                }
                partition.leader = None;
                partition.leaders.push((entry.time_ms, None));
            }
            _ => {}
        }
    }

    fn apply_isr(&mut self, index: usize, isr: &Ids, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        let known_epoch = partition.cursor.isr_partition_epoch;
        let known_leader_epoch = partition.cursor.isr_leader_epoch;
        let epochs = state
            .partition_epoch
            .zip(known_epoch)
            .or(state.leader_epoch.zip(known_leader_epoch));
        let is_new = epochs.is_none_or(|(line, known)| line > known);
        partition.cursor.isr_partition_epoch = known_epoch.max(state.partition_epoch);
        partition.cursor.isr_leader_epoch = known_leader_epoch.max(state.leader_epoch);
        let is_commit = state.author == Author::Leader;
        let is_different = is_new && partition.isr.as_ref() != Some(isr);
        let confirmed = partition.cursor.open_proposal.take_if(|&mut open| {
            let proposal = &self.changes[open];
            (&proposal.new_isr, proposal.leader) == (isr, state.leader)
                && (is_commit || (is_different && state.author == Author::Unknown))
        });
        let has_gap = state
            .partition_epoch
            .zip(known_epoch)
            .is_some_and(|(line, known)| line > known.saturating_add(1));
        let is_overdue = entry
            .time()
            .zip(partition.isr_time_ms)
            .is_some_and(|(now, last)| now - last > SAME_EVENT_MS);
        if has_gap && is_overdue && is_different && confirmed.is_none() && state.old_isr.is_none() {
            // Any of the missing updates may have made the change.
            self.set_isr(index, isr, None, entry);
            return;
        }
        // Kafka 3 logs an accepted proposal without its epoch, and then the same change with it.
        if let Some(&last) = partition.cursor.changes.last()
            && let last = &mut self.changes[last]
            && (last.epoch, last.author) == (None, Author::Leader)
            && (Some(&last.old_isr), &last.new_isr) == (state.old_isr.as_ref(), isr)
            && !is_different
            && !is_overdue
        {
            last.epoch = state.partition_epoch;
            return;
        }
        let mut change = None;
        if is_new {
            let proposed_from = confirmed.map(|open| self.changes[open].old_isr.clone());
            if let Some(old) = state.old_isr.as_ref().or(proposed_from.as_ref()) {
                self.set_isr(index, old, None, entry);
            }
            change = self.set_isr(index, isr, Some(state), entry);
        }
        if !is_commit && confirmed.is_none() {
            return;
        }
        // Another node can log the new ISR before the leader does.
        let partition = &mut self.partitions[index];
        let mut earlier = partition
            .cursor
            .changes
            .iter()
            .rev()
            .take(LEADER_LAG_MAX)
            .copied();
        let is_same = |&other: &usize| {
            let IsrChange { new_isr, epoch, .. } = &self.changes[other];
            new_isr == isr && (*epoch == state.partition_epoch || (epoch.is_none() && !is_new))
        };
        match (change.or_else(|| earlier.find(is_same)), confirmed) {
            (Some(change), _) => {
                self.changes[change].author = Author::Leader;
                self.changes[change].leader = state.leader;
                if let Some(open) = confirmed {
                    // The change replaces its proposal, which is left empty.
                    self.changes[change].offsets = std::mem::take(&mut self.changes[open].offsets);
                    self.changes[change].proposed_ms = self.changes[open].proposed_ms;
                    self.changes[open].old_isr.clone_from(isr);
                }
            }
            (None, Some(open)) => self.changes[open].status = Status::Confirmed,
            (None, None) => partition.unmatched_updates += 1,
        }
    }

    /// Sets the ISR. If another one was known, records the change and returns its index.
    ///
    /// `state` is `None` if the change is only implied.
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
        partition.cursor.changes.push(self.changes.len());
        self.changes.push(IsrChange {
            time_ms: entry.time(),
            proposed_ms: None,
            partition: index,
            leader: partition.leader,
            old_isr,
            new_isr: isr.clone(),
            author: state.map_or(Author::Unknown, |state| state.author),
            status: Status::Confirmed,
            offsets: Offsets::default(),
            is_implied: state.is_none(),
            epoch: state.and_then(|state| state.partition_epoch),
        });
        Some(self.changes.len() - 1)
    }

    /// Sets the leader, and records an election if the lines show that it is another one.
    fn set_leader(&mut self, index: usize, leader: i32, state: &State, entry: &Entry) {
        let partition = &mut self.partitions[index];
        let cursor = &mut partition.cursor;
        if partition.leader.replace(leader) != Some(leader) {
            partition.leaders.push((entry.time_ms, Some(leader)));
            cursor.changed_ms = entry.time_ms;
        }
        let known = cursor.last_leader.replace(leader);
        let was_follower = std::mem::take(&mut cursor.followers).contains(&leader);
        self.elect(index, known, leader, was_follower, state, entry);
    }

    /// Records an election, or completes the last one. `known` is the leader before this line.
    fn elect(
        &mut self,
        index: usize,
        known: Option<i32>,
        leader: i32,
        was_follower: bool,
        state: &State,
        entry: &Entry,
    ) {
        let cursor = &mut self.partitions[index].cursor;
        let is_other = |id: &i32| *id != leader;
        let last = cursor.last_election.map(|last| &mut self.elections[last]);
        let is_same = |last: &&mut Election| {
            last.to.is_none_or(|to| to == leader)
                && match (last.leader_epoch, state.leader_epoch) {
                    (Some(known), Some(line)) => known == line,
                    _ => {
                        !was_follower
                            && entry.time_ms - last.time_ms.unwrap_or(entry.time_ms)
                                <= SAME_EVENT_MS
                    }
                }
        };
        if let Some(last) = last.filter(is_same) {
            last.to = Some(leader);
            last.partition_epoch = last
                .partition_epoch
                .or(state.partition_epoch.filter(|_| state.old_leader.is_some()));
            last.leader_epoch = last.leader_epoch.or(state.leader_epoch);
            last.from = last.from.or(state.old_leader.filter(is_other));
            last.is_unclean |= state.is_unclean;
            return;
        }
        let from = state.old_leader.filter(is_other).or(known.filter(is_other));
        let is_stated =
            state.is_failover || state.is_unclean || (leader == NO_LEADER && known.is_none());
        if from.is_some() || was_follower || is_stated {
            cursor.last_election = Some(self.elections.len());
            self.elections
                .push(Election::new(index, from, Some(leader), state, entry));
        }
    }
}

impl Partition {
    /// Returns the previous ISR.
    fn store_isr(&mut self, isr: &Ids, entry: &Entry) -> Option<Ids> {
        self.first_isr
            .get_or_insert_with(|| (entry.time_ms, isr.clone()));
        self.replicas.extend(isr);
        self.isr_time_ms = entry.time();
        self.cursor.changed_ms = entry.time_ms;
        self.isr.replace(isr.clone())
    }
}
