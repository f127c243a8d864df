//! Finds the smallest observed value of a counter that measures a time.
//!
//! Some steps set the counter to 0, and each tick adds 1. So this is a search for the shortest path from such a step to
//! one that *observes* the counter, which means that the property's premise is true in it.

use std::collections::VecDeque;

use isrlab_checker::StopReason;

use super::graph::Graph;
use crate::check::budget::SearchBudget;
use crate::isr::counter::{Counter, Measurement, NOT_STARTED, Update};
use crate::isr::state::State;
use crate::isr::step::Action;

/// A run whose last step observes the smallest value of a counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortest {
    /// The value, in ticks.
    pub value: u16,
    pub(crate) start: State,
    pub(crate) actions: Vec<Action>,
}

/// A step on the way to a state.
#[derive(Clone, Copy)]
struct Arrival {
    /// The previous state, as an index into [`Graph::states`].
    from: u32,
    action: Action,
    /// Whether the step set the counter, so that the way to `from` does not matter.
    sets_value: bool,
}

/// Returns a run with the smallest observed value; `None` if no step observes the counter after it was set.
///
/// `measurements` has an entry for each of [`Graph::all_edges`].
pub(super) fn shortest_run(
    graph: &Graph,
    counter: &Counter,
    measurements: &[Measurement],
    budget: &SearchBudget<'_>,
) -> Result<Option<Shortest>, StopReason> {
    let mut values = vec![NOT_STARTED; graph.states.len()];
    values[..graph.initial_count].fill((counter.initial)(&graph.setting));
    let mut arrivals: Vec<Option<Arrival>> = vec![None; values.len()];

    // The queue has the states that have not passed on their current value yet.
    let mut queue: VecDeque<_> = (0..values.len() as u32).collect();
    let mut smallest: Option<(u16, Arrival)> = None;
    for step in 0.. {
        let Some(from) = queue.pop_front() else {
            break;
        };
        budget.poll(step)?;

        let outgoing = &measurements[graph.first_edge(from)..];
        for (edge, measurement) in graph.edges(from).iter().zip(outgoing) {
            let sets_value = matches!(measurement.update, Update::Set(_));
            if values[from as usize] == NOT_STARTED && !sets_value {
                continue;
            }

            let value = measurement.update.apply(values[from as usize]);
            let arrival = Arrival {
                from,
                action: edge.action,
                sets_value,
            };
            let to = edge.to as usize;
            if measurement.premise {
                // The path ends here, because a later observation in it cannot be smaller.
                if smallest.is_none_or(|(known, _)| value < known) {
                    smallest = Some((value, arrival));
                }
            } else if value < values[to] {
                values[to] = value;
                arrivals[to] = Some(arrival);
                queue.push_back(edge.to);
            }
        }
    }
    Ok(smallest.map(|(value, last)| run_to(graph, &arrivals, last, value)))
}

/// Follows the `arrivals` back from the `last` step to the one that set the counter, and adds any way to that.
fn run_to(graph: &Graph, arrivals: &[Option<Arrival>], last: Arrival, value: u16) -> Shortest {
    let mut first = last;
    let mut reversed = vec![last.action];
    while !first.sets_value
        && let Some(earlier) = arrivals[first.from as usize]
    {
        reversed.push(earlier.action);
        first = earlier;
    }

    let (start, mut actions) = graph.path_to(first.from);
    actions.extend(reversed.into_iter().rev());
    Shortest {
        value,
        start,
        actions,
    }
}
