//! Joins the lines about one truncation, and finds its size.
//!
//! Kafka logs only the new log end offset. The old one is in the line with which the broker became a follower.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use super::input::{Entry, Input};
use super::line::LogEvent;
use super::scan::Name;

/// The lines about one truncation are at most this many milliseconds apart.
const SAME_TRUNCATION_MS: i64 = 10_000;
/// A follower's log end offset is not used after this many milliseconds, because later lines may be missing.
const LEO_AGE_MS_MAX: i64 = 600_000;
/// At most this many brokers truncate a partition at the same time.
const REPLICAS_MAX: usize = 32;

/// A broker removed the end of its log. A field is `None` if the logs do not show it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Truncation {
    /// The time of the first line about it, in milliseconds since 1970.
    pub time_ms: Option<i64>,
    /// The partition whose replica was truncated.
    pub partition: Name,
    /// The broker id in the lines, or else that of the only writer of their file.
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
    truncation: Truncation,
    lines: Vec<&'a Entry>,
    is_routine: bool,
}

/// A broker's log since it became a follower.
struct Follower {
    since_ms: i64,
    leo: i64,
    was_leader: Option<bool>,
}

pub(crate) fn truncations(input: &Input) -> Vec<Truncation> {
    let (mut followers, mut leaders) = (HashMap::new(), HashSet::new());
    let mut candidates: Vec<Candidate<'_>> = Vec::new();
    // The indexes of the recent candidates, by file, partition and new log end offset.
    let mut recent: HashMap<_, Vec<usize>> = HashMap::new();
    for entry in &input.entries {
        if let LogEvent::State(name, state) = &entry.event
            && let Some((broker, leo)) = state.role
        {
            let was_leader = state
                .old_leader
                .map(|old| old == broker)
                .or(leaders.take(&(name, broker)).map(|_| true));
            if state.leader == Some(broker) {
                followers.remove(&(name, broker));
                leaders.insert((name, broker));
            } else {
                followers.insert(
                    (name, broker),
                    Follower {
                        since_ms: entry.time_ms,
                        leo,
                        was_leader,
                    },
                );
            }
        }
        let LogEvent::Truncation(name, line) = &entry.event else {
            continue;
        };
        let recent = recent.entry((entry.file, name, line.to)).or_default();
        recent.retain(|&index| {
            entry.time_ms - candidates[index].lines[0].time_ms <= SAME_TRUNCATION_MS
        });
        recent.drain(..recent.len().saturating_sub(REPLICAS_MAX));
        let same = recent.iter().rfind(|&&index| {
            let Candidate {
                truncation, lines, ..
            } = &candidates[index];
            line.broker
                .is_none_or(|broker| truncation.broker.is_none_or(|known| known == broker))
                && lines.iter().all(|other| other.pattern != entry.pattern)
        });
        let index = same.copied().unwrap_or(candidates.len());
        if index == candidates.len() {
            let truncation = Truncation {
                time_ms: entry.time(),
                partition: name.clone(),
                new_leo: line.to,
                ..Truncation::default()
            };
            candidates.push(Candidate {
                truncation,
                lines: Vec::new(),
                is_routine: true,
            });
            recent.push(index);
        }
        let Candidate {
            truncation,
            lines,
            is_routine,
        } = &mut candidates[index];
        lines.push(entry);
        if truncation.broker.is_none() {
            truncation.broker = line.broker.or(input.only_writer(entry.file));
            let follower = truncation
                .broker
                .and_then(|broker| followers.get_mut(&(name, broker)))
                .filter(|follower| {
                    entry.time_ms - follower.since_ms <= LEO_AGE_MS_MAX && follower.leo > line.to
                });
            truncation.was_leader = follower.as_ref().and_then(|follower| follower.was_leader);
            truncation.old_leo =
                follower.map(|follower| std::mem::replace(&mut follower.leo, line.to));
        }
        truncation.old_leo = line.from.or(truncation.old_leo);
        truncation.records = truncation.old_leo.map(|old| old - line.to);
        truncation.high_watermark = line.high_watermark.or(truncation.high_watermark);
        *is_routine &= line.is_routine && truncation.records.is_none();
    }
    candidates.retain(|candidate| !candidate.is_routine);
    candidates
        .into_iter()
        .map(|candidate| candidate.truncation)
        .collect()
}
