//! Finds the largest value of a counter over all runs of a setting, or proves that it has none.
//!
//! The update of a counter depends only on the step, and is monotone. So the largest value with which a run can reach
//! each state is a fixed point over the graph, and runs of any length are covered. A step *observes* a counter if the
//! premise of its property is true. Only observed values count.

mod cycle;
pub(super) mod graph;
pub(super) mod verify;

use std::collections::VecDeque;

use isrlab_checker::{StopReason, Verdict};

use self::cycle::{Cycle, growing_cycle};
use self::graph::Graph;
use super::counter::{Counter, Step, Update};
use crate::check::budget::Budget;

/// The largest value of a counter over all runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bound {
    /// The premise is never true.
    Never,
    /// In ticks, as a count, or as 0 or 1 for a yes/no counter.
    Exactly(u16),
    /// The counter grows forever in this cycle.
    Unbounded(Cycle),
}

impl Bound {
    /// Returns the value: `None` if there is none, and `u16::MAX` if it is unbounded.
    pub fn size(&self) -> Option<u16> {
        match *self {
            Bound::Never => None,
            Bound::Exactly(value) => Some(value),
            Bound::Unbounded(_) => Some(u16::MAX),
        }
    }

    /// Compares it with a [`Counter::limit_in`].
    pub(super) fn verdict(&self, limit: Option<u16>) -> Verdict {
        match *self {
            Bound::Never => Verdict::NotTested,
            Bound::Exactly(value) if limit.is_none_or(|limit| value <= limit) => Verdict::Holds,
            _ => Verdict::Violated,
        }
    }
}

/// Returns the largest value of a counter over all runs in the graph.
///
/// # Errors
/// The limit that stopped the analysis.
pub fn exact_bound(
    graph: &Graph,
    counter: &Counter,
    budget: &Budget<'_>,
) -> Result<Bound, StopReason> {
    let mut effects = Vec::with_capacity(graph.edges.len());
    for (from, edge) in graph.all_edges() {
        budget.poll(effects.len())?;
        effects.push((counter.update)(&Step {
            setting: &graph.setting,
            before: &graph.states[from],
            action: edge.action,
            effect: edge.effect,
            after: graph.states[edge.to as usize],
        }));
    }
    // Most bounds are small. The search for a cycle costs more, and only runs if a counter saturates.
    let mut cap = 2 * u16::from(graph.setting.lag) + 2;
    loop {
        match largest_value(graph, counter, &effects, cap, budget)? {
            None => return Ok(Bound::Never),
            Some(value) if value < cap => return Ok(Bound::Exactly(value)),
            Some(_) => {}
        }
        if let Some(cycle) = growing_cycle(graph, &effects) {
            return Ok(Bound::Unbounded(cycle));
        }
        cap = cap.checked_mul(4).ok_or(StopReason::MaxStates)?;
    }
}

/// Returns the largest observed value of a counter that saturates at `cap`. `effects` has the result of
/// [`Counter::update`] for each of [`Graph::all_edges`].
fn largest_value(
    graph: &Graph,
    counter: &Counter,
    effects: &[(Update, bool)],
    cap: u16,
    budget: &Budget<'_>,
) -> Result<Option<u16>, StopReason> {
    // Every state is reachable, so 0 is a lower bound for each.
    let mut values = vec![0; graph.states.len()];
    values[..graph.initial].fill((counter.initial)(&graph.setting));
    let mut queued = vec![true; values.len()];
    let mut queue = VecDeque::from_iter(0..values.len() as u32);
    let mut largest = None;
    for step in 0.. {
        let Some(from) = queue.pop_front().filter(|_| largest < Some(cap)) else {
            break;
        };
        budget.poll(step)?;
        queued[from as usize] = false;
        for (edge, &(update, observed)) in graph
            .edges(from)
            .iter()
            .zip(&effects[graph.first_edge(from)..])
        {
            let value = update.apply(values[from as usize]).min(cap);
            let to = edge.to as usize;
            largest = largest.max(observed.then_some(value));
            if value > values[to] {
                values[to] = value;
                if !std::mem::replace(&mut queued[to], true) {
                    queue.push_back(edge.to);
                }
            }
        }
    }
    Ok(largest)
}
