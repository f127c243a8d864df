//! The facts that KRaft controllers log without naming a partition.
//!
//! A *voter* is a node that takes part in electing the active controller. Each voter logs which one it knows.

use std::collections::HashMap;

use serde::Serialize;

use super::input::Entry;
use super::line::{LogEvent, NO_LEADER};

/// A time in which one voter knew no active controller. Other voters may have known one.
#[derive(Clone, Debug, Serialize)]
pub struct ControllerGap {
    /// The id of the node that wrote the lines.
    pub voter: i32,
    /// The start; `None` if its line has no time.
    pub time_ms: Option<i64>,
    /// `None` if the logs lack the time of the start or the end.
    pub duration_ms: Option<i64>,
    /// The next active controller; `None` if no line shows one.
    pub next_leader: Option<i32>,
}

/// An operation of the controller that changed leaders or ISRs.
#[derive(Clone, Debug, Serialize)]
pub struct BulkChange {
    /// `None` if the line has no time.
    pub time_ms: Option<i64>,
    /// Kafka's name for it, such as `handleBrokerFenced`.
    pub operation: String,
    /// The number of changed partitions.
    pub partitions: u32,
}

/// Returns the gaps in order of their start. `entries` are in order of time. `known_leader` returns the voter and
/// its leader for the events that start or end a gap.
pub(super) fn gaps(
    entries: &[Entry],
    known_leader: fn(&LogEvent) -> Option<(i32, i32)>,
) -> Vec<ControllerGap> {
    let mut gaps = Vec::new();
    // For each voter that is in a gap now, the index of that gap.
    let mut open = HashMap::new();
    for entry in entries {
        let Some((voter, leader)) = known_leader(&entry.event) else {
            continue;
        };

        if leader == NO_LEADER {
            open.entry(voter).or_insert_with(|| {
                gaps.push(ControllerGap {
                    voter,
                    time_ms: entry.time(),
                    duration_ms: None,
                    next_leader: None,
                });
                gaps.len() - 1
            });
        } else if let Some(index) = open.remove(&voter) {
            let gap = &mut gaps[index];
            if let Some(start_ms) = gap.time_ms
                && let Some(end_ms) = entry.time()
            {
                gap.duration_ms = Some(end_ms - start_ms);
            }
            gap.next_leader = Some(leader);
        }
    }
    gaps
}
