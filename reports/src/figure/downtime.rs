//! Finds the periods in which a broker could not serve its partitions, in a simulated run or in real logs.
//!
//! The times of changes are nanoseconds. Periods and `end` are milliseconds, as in figures.

use isrlab_logs::Logs;
use isrlab_protocol::node::BrokerChangeKind::{
    self, Fenced, Halted, Paused, Registered, Resumed, Started, Stopped, Unfenced,
};
use isrlab_sim::event::Change;
use itertools::{Itertools, chain};

use super::model::{Extent, spans_where};
use crate::human::ms;
use crate::run_log::{PartitionHistory, RunDetails, observed};

/// A state in which a broker is down.
#[derive(Clone, Copy)]
pub(super) struct State {
    /// The change that begins the state.
    start: BrokerChangeKind,
    /// Any of these changes ends the state.
    ends: &'static [BrokerChangeKind],
}

pub(super) const STOPPED: State = State {
    start: Stopped,
    ends: &[Started],
};
pub(super) const PAUSED: State = State {
    start: Paused,
    ends: &[Resumed, Stopped],
};
/// The states of a real broker. Any later step of a start also ends a stop.
const LOGGED_STATES: [State; 3] = [
    State {
        start: Halted,
        ends: &[Started, Registered, Unfenced],
    },
    State {
        start: Stopped,
        ends: &[Started, Registered, Unfenced],
    },
    State {
        start: Fenced,
        ends: &[Unfenced],
    },
];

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

/// Returns the periods in which a real broker was stopped or fenced. It has the replica in `slot` of the partition.
pub(super) fn logged(
    logs: &Logs,
    partition: &PartitionHistory,
    slot: usize,
    broker: i32,
    end: f64,
) -> Vec<Extent> {
    let own = logs
        .history
        .brokers
        .iter()
        .filter(|change| change.broker == Some(broker));
    let own =
        own.filter_map(|change| Some((observed::since_start(logs, change.time_ms?)?, change.kind)));

    // The line about its return may be missing, but only an unfenced broker is elected or joins an ISR.
    let returns = chain!(
        changes_to(&partition.leaders, Some(broker)),
        changes_to(&partition.isr[slot], Some(true))
    );

    let changes = own.chain(returns.map(|at| (at, Unfenced)));
    let changes = changes.sorted_by_key(|&(at, _)| at).collect_vec();
    periods(&changes, &LOGGED_STATES, end)
}

/// Returns the times at which a step function changes to a value.
fn changes_to<T: PartialEq>(steps: &[(u64, T)], value: T) -> impl Iterator<Item = u64> {
    steps
        .array_windows()
        .filter(move |[(_, old), (_, new)]| *old != value && *new == value)
        .map(|[_, (at, _)]| *at)
}

/// Returns the periods up to `end` in which any of the states lasted. `changes` are one broker's, in order of time.
fn periods(changes: &[(u64, BrokerChangeKind)], states: &[State], end: f64) -> Vec<Extent> {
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
pub(super) fn without(spans: Vec<Extent>, gaps: &[Extent]) -> Vec<Extent> {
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
