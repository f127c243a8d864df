//! Counts the ISR changes and elections of a [`LoggedHistory`].
//!
//! The unit of counting is a [`Row`]: one replica that leaves or joins. A change from the ISR 1,2,3 to 1 has two rows.
//! The [`Summary`] groups the same rows by leader, by follower, by time and by replica.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use serde::Serialize;

use super::history::{IsrChangeStatus, LoggedHistory, LoggedIsrChange, MembershipChange};
use super::line::Author;
use super::scan::{Name, Period};

/// Changes came together if each follows the previous one within this many milliseconds.
const TOGETHER_MS: i64 = 1_000;

/// Numbers of replicas. A line that removes two replicas counts twice.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct ReplicaCounts {
    /// Removals that took effect.
    pub left: u64,
    /// Additions that took effect.
    pub joined: u64,
    /// The part of `left` and `joined` that is [`IsrChangeStatus::Written`].
    pub written: u64,
    /// Removals and additions that are [`IsrChangeStatus::Proposed`].
    pub proposed: u64,
    /// Removals and additions that are [`IsrChangeStatus::Refused`].
    pub refused: u64,
    /// The longest time from a removal to the replica's return.
    pub absence_ms_max: Option<i64>,
}

/// The changes that one author made under one leader.
#[derive(Serialize)]
pub struct LeaderCounts {
    /// The broker id of the leader before the changes; `None` if it is unknown.
    pub leader: Option<i32>,
    /// The node that made or proposed the changes.
    pub author: Author,
    /// The totals of all partitions.
    pub counts: ReplicaCounts,
}

/// The changes of one broker's replicas.
#[derive(Serialize)]
pub struct FollowerCounts {
    /// The id of the broker that left or joined.
    pub broker: i32,
    /// The totals of all partitions.
    pub counts: ReplicaCounts,
}

/// A replica that left more than once, or whose removal was proposed more than once without effect.
#[derive(Serialize)]
pub struct Repeated {
    /// The partition of the replica.
    pub partition: Name,
    /// The id of the replica's broker.
    pub broker: i32,
    /// The time from the first removal to the last.
    pub period: Option<Period>,
    /// The shortest and the longest time between two removals that took effect, in milliseconds.
    /// `None` unless there are several, and each has a known time.
    pub interval_ms: Option<(i64, i64)>,
    /// All changes of this replica, including its returns.
    pub counts: ReplicaCounts,
}

/// Two or more removals, or additions, with at most a second between them. A proposal gives the time.
#[derive(Serialize)]
pub struct IsrChangeBurst {
    /// The time from the first change to the last.
    pub period: Option<Period>,
    /// Whether the replicas joined. Otherwise they left.
    pub is_expansion: bool,
    /// The outcome of all these changes. `Confirmed` includes `Written`.
    pub status: IsrChangeStatus,
    /// The broker ids of the partitions' leaders; `None` stands for an unknown one.
    pub leaders: BTreeSet<Option<i32>>,
    /// The number of changes of each broker.
    pub replicas: BTreeMap<i32, u64>,
    /// The number of different partitions.
    pub partitions: usize,
    /// The number of these partitions in which only the leader remained.
    pub leader_alone: usize,
}

/// The elections that have the same old and new leader.
#[derive(Serialize)]
pub struct ElectionGroup {
    /// The old leader, as in [`LoggedElection`](super::LoggedElection).
    pub from: Option<i32>,
    /// The new leader, as in [`LoggedElection`](super::LoggedElection).
    pub to: Option<i32>,
    /// Unclean elections form their own groups.
    pub is_unclean: bool,
    /// Elections of an eligible leader replica form their own groups too.
    pub is_from_elr: bool,
    /// The number of elections. A partition can have several.
    pub count: usize,
    /// The time from the first election to the last; `None` if none has a time.
    pub period: Option<Period>,
    /// The partitions with at least one of these elections.
    pub partitions: BTreeSet<Name>,
}

/// The counts of a history, grouped in several ways.
///
/// Each list of ISR changes begins with its largest entry. Unclean elections come first, and then the order is by time.
#[derive(Serialize)]
pub struct Summary {
    /// The totals of the whole cluster.
    pub isr_changes: ReplicaCounts,
    /// The fewest and the most records that a follower lacked when its leader removed it; `None` if no line says.
    pub records_behind: Option<(i64, i64)>,
    /// One entry for each pair of a leader and an author.
    pub by_leader: Vec<LeaderCounts>,
    /// One entry for each broker that an ISR change names.
    pub by_follower: Vec<FollowerCounts>,
    /// Changes that closely followed each other.
    pub together: Vec<IsrChangeBurst>,
    /// Replicas with more than one removal.
    pub left_repeatedly: Vec<Repeated>,
    /// Leader changes, by old and new leader.
    pub elections: Vec<ElectionGroup>,
}

/// One replica in an ISR change.
struct Row<'a> {
    change: &'a LoggedIsrChange,
    broker: i32,
    direction: MembershipChange,
    /// The time since the replica left, if it returns and both times are known.
    absence_ms: Option<i64>,
}

impl Row<'_> {
    /// Whether the replica really left the ISR.
    fn is_removal(&self) -> bool {
        self.direction == MembershipChange::Left && self.change.status.is_applied()
    }

    /// Returns how far the log of a removed replica ended before the leader's; `None` if the line lacks either.
    fn records_behind(&self) -> Option<i64> {
        let offsets = &self.change.offsets;
        let (_, follower_end) = offsets
            .followers
            .iter()
            .find(|(id, _)| *id == self.broker)?;
        self.is_removal().then_some(offsets.leo? - follower_end)
    }
}

/// Groups items by a key. The largest group comes first.
fn group_by<T, K: Ord>(items: &[T], key: impl Fn(&T) -> K) -> impl Iterator<Item = (K, Vec<&T>)> {
    let mut groups: BTreeMap<K, Vec<&T>> = BTreeMap::new();
    for item in items {
        groups.entry(key(item)).or_default().push(item);
    }
    groups
        .into_iter()
        .sorted_by_key(|(_, items)| Reverse(items.len()))
}

impl Summary {
    /// Counts all changes, including proposals that had no effect.
    pub fn of(history: &LoggedHistory) -> Self {
        let rows = rows(history);
        let by_leader = group_by(&rows, |row| {
            (row.change.leader, row.change.author_of(row.direction))
        });
        let by_leader = by_leader.map(|((leader, author), rows)| LeaderCounts {
            leader,
            author,
            counts: counts(&rows),
        });
        let by_follower = group_by(&rows, |row| row.broker).map(|(broker, rows)| FollowerCounts {
            broker,
            counts: counts(&rows),
        });

        Summary {
            isr_changes: counts(&rows.iter().collect::<Vec<_>>()),
            records_behind: rows
                .iter()
                .filter_map(Row::records_behind)
                .minmax()
                .into_option(),
            by_leader: by_leader.collect(),
            by_follower: by_follower.collect(),
            together: bursts(&rows),
            left_repeatedly: left_repeatedly(history, &rows),
            elections: election_groups(history),
        }
    }
}

/// Returns the replicas with several removals that took effect, or with several that did not.
fn left_repeatedly(history: &LoggedHistory, rows: &[Row<'_>]) -> Vec<Repeated> {
    let mut repeated = Vec::new();
    for ((partition, broker), rows) in group_by(rows, |row| (row.change.partition, row.broker)) {
        let removals = || {
            rows.iter()
                .filter(|row| row.direction == MembershipChange::Left)
        };
        let applied = removals().filter(|row| row.is_removal()).count();
        let without_effect = removals().count() - applied;

        if applied > 1 || without_effect > 1 {
            // One unknown time can hide an interval of any length.
            let times_ms: Option<Vec<i64>> = removals()
                .filter(|row| row.is_removal())
                .map(|row| row.change.exact_time())
                .collect();
            let intervals_ms = times_ms
                .into_iter()
                .flatten()
                .tuple_windows()
                .map(|(earlier, later)| later - earlier);
            repeated.push(Repeated {
                interval_ms: intervals_ms.minmax().into_option(),
                partition: history.partitions[partition].name.clone(),
                broker,
                period: Period::of(removals().filter_map(|row| row.change.time_ms)),
                counts: counts(&rows),
            });
        }
    }
    repeated
}

/// Groups the elections by their old and new leader. The unclean ones come first.
fn election_groups(history: &LoggedHistory) -> Vec<ElectionGroup> {
    let name = |index: usize| history.partitions[index].name.clone();
    let by_leaders = group_by(&history.elections, |election| {
        (
            election.from,
            election.to,
            election.is_unclean,
            election.is_from_elr,
        )
    });

    let mut groups = Vec::new();
    for ((from, to, is_unclean, is_from_elr), elections) in by_leaders {
        groups.push(ElectionGroup {
            from,
            to,
            is_unclean,
            is_from_elr,
            count: elections.len(),
            period: Period::of(elections.iter().filter_map(|election| election.time_ms)),
            partitions: elections
                .iter()
                .map(|election| name(election.partition))
                .collect(),
        });
    }

    groups.sort_by_key(|group| (!group.is_unclean, group.period));
    groups
}

/// Splits each ISR change into one row for each replica that leaves or joins.
fn rows(history: &LoggedHistory) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    // The time at which each absent replica left; `None` if it is unknown.
    let mut left_at: BTreeMap<_, Option<i64>> = BTreeMap::new();
    for change in &history.changes {
        for (broker, direction) in change.replicas() {
            let replica = (change.partition, broker);
            let mut absence_ms = None;
            if change.status.is_applied() && direction == MembershipChange::Joined {
                let left_ms = left_at.remove(&replica).flatten();
                if let Some(left_ms) = left_ms
                    && let Some(joined_ms) = change.exact_time()
                {
                    absence_ms = Some(joined_ms - left_ms);
                }
            } else if change.status.is_applied() {
                left_at.insert(replica, change.exact_time());
            }

            rows.push(Row {
                change,
                broker,
                direction,
                absence_ms,
            });
        }
    }
    rows
}

fn counts(rows: &[&Row<'_>]) -> ReplicaCounts {
    let mut counts = ReplicaCounts::default();
    for row in rows {
        match row.change.status {
            IsrChangeStatus::Proposed => counts.proposed += 1,
            IsrChangeStatus::Refused => counts.refused += 1,
            _ if row.direction == MembershipChange::Joined => counts.joined += 1,
            _ => counts.left += 1,
        }
        if row.change.status == IsrChangeStatus::Written {
            counts.written += 1;
        }
        counts.absence_ms_max = counts.absence_ms_max.max(row.absence_ms);
    }
    counts
}

/// Returns the series of changes that have one direction and outcome, and came together. The largest comes first.
fn bursts(rows: &[Row<'_>]) -> Vec<IsrChangeBurst> {
    let kind = |row: &Row<'_>| match row.change.status {
        IsrChangeStatus::Written => (row.direction, IsrChangeStatus::Confirmed),
        status => (row.direction, status),
    };

    let mut bursts = Vec::new();
    for ((direction, status), rows) in group_by(rows, kind) {
        let dated = rows
            .iter()
            .filter_map(|row| Some((row.change.proposed_ms.or(row.change.exact_time())?, row)));
        let dated: Vec<_> = dated.sorted_by_key(|(at, _)| *at).collect();
        let series =
            dated.chunk_by(|(earlier_ms, _), (later_ms, _)| later_ms - earlier_ms <= TOGETHER_MS);

        for burst in series.filter(|burst| burst.len() > 1) {
            let changes = || burst.iter().map(|(_, row)| row.change);
            let alone = changes().filter(|change| {
                status.is_applied()
                    && change.new_isr.len() == 1
                    && change.leader == Some(change.new_isr[0])
            });
            bursts.push(IsrChangeBurst {
                period: Period::of(burst.iter().map(|(at, _)| *at)),
                is_expansion: direction == MembershipChange::Joined,
                status,
                leaders: changes().map(|change| change.leader).collect(),
                replicas: group_by(burst, |(_, row)| row.broker)
                    .map(|(broker, rows)| (broker, rows.len() as u64))
                    .collect(),
                partitions: changes().unique_by(|change| change.partition).count(),
                leader_alone: alone.unique_by(|change| change.partition).count(),
            });
        }
    }

    bursts.sort_by_key(|burst| (Reverse(burst.replicas.values().sum::<u64>()), burst.period));
    bursts
}
