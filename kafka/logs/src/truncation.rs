//! Joins the lines about one truncation, and finds its size.
//!
//! Kafka logs only the new log end offset. The old one is in the line with which the broker became a follower.
//! For example, a broker becomes a follower "from offset 120". Its fetcher and its log then each write a line about
//! truncating to offset 100. The three lines give one [`LoggedTruncation`] of 20 records.
//!
//! The fetcher's line is *routine*: it also appears if nothing is removed. So it only counts if another line shows
//! that the log was longer.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use super::input::{Entry, LogInput};
use super::line::{LogEvent, Logged, State, TruncationLine};
use super::scan::Name;

/// The lines about one truncation are at most this many milliseconds apart.
const SAME_TRUNCATION_MS: i64 = 10_000;
/// A follower's log end offset is not used after this many milliseconds, because later lines may be missing.
const LEO_AGE_MS_MAX: i64 = 600_000;
/// At most this many brokers truncate a partition at the same time.
const REPLICAS_MAX: usize = 32;

/// A broker removed the end of its log. A field is `None` if the logs do not show it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct LoggedTruncation {
    /// The time of the first line about it, in milliseconds since 1970.
    pub time_ms: Option<i64>,
    /// The partition whose replica was truncated.
    pub partition: Name,
    /// The broker id in the lines, or else that of the only writer of their log.
    pub broker: Option<i32>,
    /// The log end offset with which the broker became a follower, or that of its previous truncation.
    pub old_leo: Option<i64>,
    /// The log end offset after the truncation.
    pub new_leo: i64,
    /// The number of removed offsets. Compaction and transaction markers can make it differ from the number of records.
    pub records: Option<i64>,
    /// The broker's high watermark, if Kafka warned that it is above `new_leo`.
    pub high_watermark: Option<i64>,
    /// Whether the broker was the leader before it became a follower.
    pub was_leader: Option<bool>,
}

/// A truncation that may have removed nothing.
struct Candidate<'a> {
    truncation: LoggedTruncation,
    /// The lines about this truncation, in order of time.
    lines: Vec<&'a Entry>,
    /// Whether no line has shown yet that records were removed.
    is_routine: bool,
}

/// A broker's log since it became a follower.
struct Follower {
    since_ms: i64,
    leo: i64,
    was_leader: Option<bool>,
}

/// The last known role of each replica. A key is a partition and a broker id.
#[derive(Default)]
struct Roles<'a> {
    followers: HashMap<(&'a Name, i32), Follower>,
    leaders: HashSet<(&'a Name, i32)>,
}

impl<'a> Roles<'a> {
    /// Applies a line in which a broker becomes leader or follower. Ignores other states.
    fn update(&mut self, name: &'a Name, state: &State, time_ms: i64) {
        let Some(role) = state.role else {
            return;
        };
        let replica = (name, role.broker);

        let was_seen_leading = self.leaders.remove(&replica);
        let was_leader = match state.old_leader {
            Some(old_leader) => Some(old_leader == role.broker),
            None if was_seen_leading => Some(true),
            None => None,
        };

        if state.leader == Some(role.broker) {
            self.followers.remove(&replica);
            self.leaders.insert(replica);
        } else {
            let follower = Follower {
                since_ms: time_ms,
                leo: role.leo,
                was_leader,
            };
            self.followers.insert(replica, follower);
        }
    }
}

impl<'a> Candidate<'a> {
    fn new(name: &Name, line: &TruncationLine, entry: &Entry) -> Self {
        Candidate {
            truncation: LoggedTruncation {
                time_ms: entry.time(),
                partition: name.clone(),
                new_leo: line.to,
                ..LoggedTruncation::default()
            },
            lines: Vec::new(),
            is_routine: true,
        }
    }

    /// Whether a line can be about this truncation. It must not name another broker, or repeat a wording.
    fn accepts(&self, line: &TruncationLine, entry: &Entry) -> bool {
        let may_be_same_broker = match (line.broker, self.truncation.broker) {
            (Some(broker), Some(known)) => broker == known,
            _ => true,
        };
        may_be_same_broker
            && self
                .lines
                .iter()
                .all(|other| other.pattern != entry.pattern)
    }

    /// Takes the old log end offset from the broker's state, if that is known, recent and above the new one.
    fn take_old_leo(&mut self, follower: Option<&mut Follower>, time_ms: i64) {
        let truncation = &mut self.truncation;
        if let Some(follower) = follower
            && time_ms - follower.since_ms <= LEO_AGE_MS_MAX
            && follower.leo > truncation.new_leo
        {
            truncation.was_leader = follower.was_leader;
            truncation.old_leo = Some(follower.leo);
            // A further truncation starts where this one ends.
            follower.leo = truncation.new_leo;
        } else {
            truncation.was_leader = None;
            truncation.old_leo = None;
        }
    }

    /// Adds a line. The offsets that it states replace those that were known.
    fn add(&mut self, line: &TruncationLine, entry: &'a Entry) {
        self.lines.push(entry);

        let truncation = &mut self.truncation;
        truncation.old_leo = line.from.or(truncation.old_leo);
        truncation.records = truncation.old_leo.map(|old| old - line.to);
        truncation.high_watermark = line.high_watermark.or(truncation.high_watermark);
        if line.logged == Logged::OnRemoval || truncation.records.is_some() {
            self.is_routine = false;
        }
    }
}

/// Returns the truncations that removed records, in order of time.
pub(crate) fn truncations(input: &LogInput) -> Vec<LoggedTruncation> {
    let mut roles = Roles::default();
    let mut candidates: Vec<Candidate<'_>> = Vec::new();
    // The indexes of the recent candidates, by process, partition and new log end offset.
    let mut recent_by_target: HashMap<_, Vec<usize>> = HashMap::new();

    for entry in &input.entries {
        if let LogEvent::State(name, state) = &entry.event {
            roles.update(name, state, entry.time_ms);
        }
        let LogEvent::Truncation(name, line) = &entry.event else {
            continue;
        };

        let recent = recent_by_target
            .entry((entry.process, name, line.to))
            .or_default();
        recent.retain(|&index| {
            entry.time_ms - candidates[index].lines[0].time_ms <= SAME_TRUNCATION_MS
        });
        // Keep only the newest ones, which bounds the search below.
        recent.drain(..recent.len().saturating_sub(REPLICAS_MAX));

        let same = recent
            .iter()
            .copied()
            .rfind(|&index| candidates[index].accepts(line, entry));
        let index = match same {
            Some(index) => index,
            None => {
                let index = candidates.len();
                candidates.push(Candidate::new(name, line, entry));
                recent.push(index);
                index
            }
        };

        // Not every line names its broker, so try each one until the broker is known.
        let candidate = &mut candidates[index];
        if candidate.truncation.broker.is_none() {
            let broker = line.broker.or(input.only_writer(entry));
            let follower = broker.and_then(|broker| roles.followers.get_mut(&(name, broker)));
            candidate.truncation.broker = broker;
            candidate.take_old_leo(follower, entry.time_ms);
        }
        candidate.add(line, entry);
    }

    candidates.retain(|candidate| !candidate.is_routine);
    candidates
        .into_iter()
        .map(|candidate| candidate.truncation)
        .collect()
}
