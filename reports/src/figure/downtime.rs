//! The periods in which a broker could not serve its partitions. Times are milliseconds.

use isrlab_kafka::logs::Logs;
use isrlab_sim::event::Change;
use isrlab_sim::protocol::node::BrokerChangeKind::{
    self, Fenced, Paused, Registered, Resumed, Started, Stopped, Unfenced,
};
use itertools::{Itertools, chain};

use super::model::{Span, spans_where};
use crate::human::ms;
use crate::run_log::{PartitionHistory, RunDetails, observed};

/// The change that begins a state of a broker, and those that end it.
pub(super) type State = (BrokerChangeKind, &'static [BrokerChangeKind]);
pub(super) const STOPPED: State = (Stopped, &[Started]);
pub(super) const PAUSED: State = (Paused, &[Resumed, Stopped]);

/// Returns the periods in which a simulated broker was in any of the states.
pub(super) fn simulated(run: &RunDetails, broker: i32, states: &[State]) -> Vec<Span> {
    let changes = run
        .log
        .changes
        .iter()
        .filter_map(|(at, change)| match change {
            Change::Broker(it) if it.broker == broker => Some((at.as_nanos(), it.kind)),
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
) -> Vec<Span> {
    let own = logs.history.brokers.iter().filter(|it| it.broker == broker);
    let own = own.filter_map(|it| Some((observed::since_start(logs, it.time_ms?)?, it.kind)));
    // The line about its return may be missing, but only an unfenced broker is elected or joins an ISR.
    let returns = chain!(
        changes_to(&partition.leaders, Some(broker)),
        changes_to(&partition.isr[slot], Some(true))
    );
    let changes = own.chain(returns.map(|at| (at, Unfenced)));
    let states: [State; 2] = [
        (Stopped, &[Started, Registered, Unfenced]),
        (Fenced, &[Unfenced]),
    ];
    periods(
        &changes.sorted_by_key(|it| it.0).collect_vec(),
        &states,
        end,
    )
}

/// Returns the times at which a step function changes to a value.
fn changes_to<T: PartialEq>(steps: &[(u64, T)], value: T) -> impl Iterator<Item = u64> {
    steps
        .array_windows()
        .filter(move |[old, new]| old.1 != value && new.1 == value)
        .map(|[_, new]| new.0)
}

fn periods(changes: &[(u64, BrokerChangeKind)], states: &[State], end: f64) -> Vec<Span> {
    let mut current: Vec<State> = Vec::new();
    let visible = changes.iter().take_while(|it| ms(it.0) <= end);
    let steps = visible.map(|(at, kind)| {
        current.retain(|(_, ends)| !ends.contains(kind));
        current.extend(states.iter().filter(|(start, _)| start == kind));
        (ms(*at), !current.is_empty())
    });
    spans_where(steps, end)
}

/// Returns the parts of `spans` outside all `gaps`. In both lists the spans are in order, and do not overlap.
pub(super) fn without(spans: Vec<Span>, gaps: &[Span]) -> Vec<Span> {
    let mut parts = Vec::new();
    for (mut from, to) in spans {
        let later = &gaps[gaps.partition_point(|gap| gap.1 <= from)..];
        for gap in later.iter().take_while(|gap| gap.0 < to) {
            parts.push((from, gap.0));
            from = gap.1;
        }
        parts.push((from, to));
    }
    parts.retain(|(from, to)| from < to);
    parts
}
