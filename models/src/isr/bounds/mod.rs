//! Finds the largest value of a counter over all runs of a setting, or proves that it has none.
//!
//! The update of a counter depends only on the step, and is monotone. So the largest value with which a run can reach
//! each state is a fixed point over the graph, and runs of any length are covered. A step *observes* a counter if the
//! premise of its property is true. Only observed values count.
//!
//! For example, one run reaches a state with the value 2 and another with 5. Whatever follows, the first run never
//! overtakes the second. So the analysis keeps only the 5, and passes it on along the edges until no value rises.

mod cycle;
pub(super) mod graph;
mod shortest;
pub(super) mod verify;

use std::collections::VecDeque;

use isrlab_checker::{StopReason, Verdict};

use self::cycle::{Cycle, growing_cycle};
use self::graph::Graph;
use self::shortest::{Shortest, shortest_run};
use super::counter::{Counter, CounterInput, Limit, Measurement};
use crate::check::budget::SearchBudget;

/// The factor by which the cap on a counter grows if it was too low. Each attempt repeats the whole analysis, so a
/// larger factor needs fewer of them.
const CAP_GROWTH: u16 = 4;

/// The worst value of a counter over all runs. That is the largest, unless the counter measures a shortest time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bound {
    /// The premise is never true.
    Never,
    /// Some run reaches this value, and none exceeds it. It is in ticks, a count, or 0 or 1 for a yes/no counter.
    Exactly(u16),
    /// The counter grows forever in this cycle.
    Unbounded(Cycle),
    /// This run has the shortest time; `None` if that time never ends.
    AtLeast(Option<Shortest>),
}

impl Bound {
    /// Returns the value: `None` if there is none, and `u16::MAX` if it is unbounded.
    pub fn size(&self) -> Option<u16> {
        match *self {
            Bound::Never => None,
            Bound::Exactly(value) => Some(value),
            Bound::AtLeast(Some(Shortest { value, .. })) => Some(value),
            Bound::Unbounded(_) | Bound::AtLeast(None) => Some(u16::MAX),
        }
    }

    /// Compares the bound with the result of [`Counter::limit_in`].
    pub(super) fn verdict(&self, limit: Option<u16>) -> Verdict {
        match *self {
            Bound::Never => Verdict::NotTested,
            Bound::Exactly(value) if limit.is_none_or(|limit| value <= limit) => Verdict::Holds,
            Bound::AtLeast(_) => Verdict::Holds,
            _ => Verdict::Violated,
        }
    }
}

/// Returns the worst value of a counter over all runs in the graph.
///
/// # Errors
/// The limit that stopped the analysis.
pub fn exact_bound(
    graph: &Graph,
    counter: &Counter,
    budget: &SearchBudget<'_>,
) -> Result<Bound, StopReason> {
    let mut measurements = Vec::with_capacity(graph.edges.len());
    for (from, edge) in graph.all_edges() {
        budget.poll(measurements.len())?;
        measurements.push((counter.update)(&CounterInput {
            setting: &graph.setting,
            before: &graph.states[from],
            action: edge.action,
            effect: edge.effect,
            after: graph.states[edge.to as usize],
        }));
    }

    if counter.limit == Limit::Shortest {
        return shortest_run(graph, counter, &measurements, budget).map(Bound::AtLeast);
    }

    // Most bounds are small, so the first cap is just above two lag times. The search for a cycle costs more, and only
    // runs if the counter reaches the cap.
    let mut cap = 2 * u16::from(graph.setting.lag) + 2;
    loop {
        match largest_value(graph, counter, &measurements, cap, budget)? {
            None => return Ok(Bound::Never),
            Some(value) if value < cap => return Ok(Bound::Exactly(value)),
            Some(_) => {}
        }

        if let Some(cycle) = growing_cycle(graph, &measurements) {
            return Ok(Bound::Unbounded(cycle));
        }
        cap = cap.checked_mul(CAP_GROWTH).ok_or(StopReason::MaxStates)?;
    }
}

/// Returns the largest observed value of a counter that saturates at `cap`. `measurements` has the result of
/// [`Counter::update`] for each of [`Graph::all_edges`].
fn largest_value(
    graph: &Graph,
    counter: &Counter,
    measurements: &[Measurement],
    cap: u16,
    budget: &SearchBudget<'_>,
) -> Result<Option<u16>, StopReason> {
    // Every state is reachable, so 0 is a lower bound for each.
    let mut values = vec![0; graph.states.len()];
    values[..graph.initial_count].fill((counter.initial)(&graph.setting));

    // The queue has the states that have not passed on their current value yet.
    let mut queued = vec![true; values.len()];
    let mut queue: VecDeque<_> = (0..values.len() as u32).collect();
    let mut largest = None;
    for step in 0.. {
        if largest == Some(cap) {
            break;
        }
        let Some(from) = queue.pop_front() else {
            break;
        };
        budget.poll(step)?;
        queued[from as usize] = false;

        let outgoing = &measurements[graph.first_edge(from)..];
        for (edge, measurement) in graph.edges(from).iter().zip(outgoing) {
            let value = measurement.update.apply(values[from as usize]).min(cap);
            if measurement.premise {
                largest = largest.max(Some(value));
            }

            let to = edge.to as usize;
            if value > values[to] {
                values[to] = value;
                if !queued[to] {
                    queued[to] = true;
                    queue.push_back(edge.to);
                }
            }
        }
    }
    Ok(largest)
}
