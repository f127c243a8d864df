//! Finds the periods in which a broker could not serve its partitions.
//!
//! The times of changes are nanoseconds. Periods and `end` are milliseconds, as in figures.

use isrlab_protocol::node::BrokerChangeKind::{self, Paused, Resumed, Started, Stopped};
use isrlab_sim::event::Change;
use itertools::Itertools;

use super::model::{Extent, spans_where};
use crate::human::ms;
use crate::run_log::RunDetails;

/// A state in which a broker is down.
#[derive(Clone, Copy)]
pub struct State {
    /// The change that begins the state.
    pub start: BrokerChangeKind,
    /// Any of these changes ends the state.
    pub ends: &'static [BrokerChangeKind],
}

pub(super) const STOPPED: State = State {
    start: Stopped,
    ends: &[Started],
};
pub(super) const PAUSED: State = State {
    start: Paused,
    ends: &[Resumed, Stopped],
};

/// Returns the periods in which a simulated broker was in any of the states.
pub(super) fn simulated(run: &RunDetails, broker: i32, states: &[State]) -> Vec<Extent> {
    let changes = run
        .log
        .changes
        .iter()
        .filter_map(|(at, change)| match change {
            Change::Broker(change) if change.broker == broker => Some((at.as_nanos(), change.kind)),
            _ => None,
        });
    periods(&changes.collect_vec(), states, run.end_ms())
}

/// Returns the periods up to `end` in which any of the states lasted. `changes` are one broker's, in order of time.
pub fn periods(changes: &[(u64, BrokerChangeKind)], states: &[State], end: f64) -> Vec<Extent> {
    let mut current: Vec<State> = Vec::new();
    let mut is_down_from = Vec::new();
    for &(at, kind) in changes.iter().take_while(|(at, _)| ms(*at) <= end) {
        current.retain(|state| !state.ends.contains(&kind));
        current.extend(states.iter().filter(|state| state.start == kind));
        is_down_from.push((ms(at), !current.is_empty()));
    }
    spans_where(is_down_from.into_iter(), end)
}

/// Returns the parts of `spans` outside all `gaps`. In both lists the spans are in order, and do not overlap.
pub fn without(spans: Vec<Extent>, gaps: &[Extent]) -> Vec<Extent> {
    let mut parts = Vec::new();
    for (mut from, to) in spans {
        let later = &gaps[gaps.partition_point(|&(_, end)| end <= from)..];
        for &(gap_start, gap_end) in later.iter().take_while(|(start, _)| *start < to) {
            parts.push((from, gap_start));
            from = gap_end;
        }
        parts.push((from, to));
    }
    parts.retain(|(from, to)| from < to);
    parts
}
