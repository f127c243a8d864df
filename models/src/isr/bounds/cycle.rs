//! Finds cycles that increase a counter without bound.
//!
//! The *data-flow graph* has only the steps that keep or increase the counter. A step *observes* the counter if the
//! property's premise is true in it. The counter is unbounded if a cycle of that graph has an increasing step, and an
//! observing step is reachable from the cycle.
//!
//! For example, a counter measures how long a follower stays outside the ISR. If an append, a fetch, an ISR check and a
//! tick lead back to the same state without a join, a run can repeat them forever.

use std::collections::{HashMap, VecDeque};

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, EdgeReference, NodeIndex};
use petgraph::visit::{Dfs, EdgeRef, Reversed};

use super::graph::Graph;
use crate::isr::counter::{Measurement, Update};
use crate::isr::state::State;
use crate::isr::step::Action;

/// A run that can repeat a cycle any number of times. Each round increases the counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cycle {
    /// The initial state of the run.
    pub(crate) start: State,
    /// The actions from `start` to the cycle.
    pub(crate) prefix: Vec<Action>,
    /// The actions of one round.
    pub(crate) round: Vec<Action>,
    /// The actions from the cycle up to the first that observes the counter.
    pub(crate) tail: Vec<Action>,
}

/// An edge of the data-flow graph.
#[derive(Clone, Copy)]
struct FlowEdge {
    action: Action,
    /// Whether the step adds 1 to the value.
    grows: bool,
    /// Whether the step observes the counter.
    observed: bool,
}

/// The data-flow graph. The index of a node is that of its state.
type DataFlow = DiGraph<(), FlowEdge>;

/// Returns a reachable cycle that increases the counter, if there is one.
///
/// `measurements` has an entry for each of [`Graph::all_edges`].
pub(super) fn growing_cycle(graph: &Graph, measurements: &[Measurement]) -> Option<Cycle> {
    let flow = data_flow(graph, measurements);
    let candidates = growing_edges_in_cycles(&flow);
    if candidates.is_empty() {
        return None;
    }

    // Search backwards from all observing steps, to find the nodes from which one is reachable.
    let mut reaches_observation = Dfs::empty(&flow);
    reaches_observation.stack = flow
        .edge_references()
        .filter(|edge| edge.weight().observed)
        .map(|edge| edge.source())
        .collect();
    while reaches_observation.next(Reversed(&flow)).is_some() {}
    let growing = candidates.into_iter().find(|edge| {
        reaches_observation
            .discovered
            .contains(edge.source().index())
    })?;

    // A round takes the growing edge, and then the shortest way back.
    let node = growing.source();
    let (start, prefix) = graph.path_to(node.index() as u32);
    let mut round = vec![growing.weight().action];
    round.extend(shortest_path(&flow, growing.target(), |at, _| at == node)?);
    let tail = shortest_path(&flow, node, |_, arrived| {
        arrived.is_some_and(|edge| edge.observed)
    })?;
    Some(Cycle {
        start,
        prefix,
        round,
        tail,
    })
}

/// Returns edges that increase the counter and lie on a cycle, at most one from each node.
fn growing_edges_in_cycles(flow: &DataFlow) -> Vec<EdgeReference<'_, FlowEdge>> {
    // An edge lies on a cycle if both its ends are in the same strongly connected component.
    let mut component = vec![0; flow.node_count()];
    for (number, members) in kosaraju_scc(flow).into_iter().enumerate() {
        for node in members {
            component[node.index()] = number;
        }
    }
    let same_component =
        |from: NodeIndex, to: NodeIndex| component[from.index()] == component[to.index()];

    let growing_edge_from = |node| {
        flow.edges(node)
            .find(|edge| edge.weight().grows && same_component(node, edge.target()))
    };
    flow.node_indices().filter_map(growing_edge_from).collect()
}

/// Copies the graph without the steps that set or decrease the counter.
fn data_flow(graph: &Graph, measurements: &[Measurement]) -> DataFlow {
    let mut flow = DataFlow::default();
    for _ in &graph.states {
        flow.add_node(());
    }

    // petgraph returns a node's edges in reverse, so paths prefer ticks to fetches and appends.
    for ((from, edge), &Measurement { update, premise }) in graph.all_edges().zip(measurements) {
        if matches!(update, Update::Keep | Update::Increment) {
            let weight = FlowEdge {
                action: edge.action,
                grows: update == Update::Increment,
                observed: premise,
            };
            flow.add_edge(NodeIndex::new(from), edge.to.into(), weight);
        }
    }
    flow
}

/// Returns the actions of a shortest path. The path ends when
/// `done` accepts a node and the edge into it, which is `None` at the start.
fn shortest_path(
    flow: &DataFlow,
    from: NodeIndex,
    done: impl Fn(NodeIndex, Option<&FlowEdge>) -> bool,
) -> Option<Vec<Action>> {
    if done(from, None) {
        return Some(Vec::new());
    }

    // A breadth-first search, which stores the step by which it first reached each node.
    let mut parents: HashMap<NodeIndex, (NodeIndex, Action)> = HashMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(at) = queue.pop_front() {
        for edge in flow.edges(at) {
            let to = edge.target();
            if done(to, Some(edge.weight())) {
                let mut actions = vec![edge.weight().action];
                let mut node = at;
                while let Some(&(parent, action)) = parents.get(&node) {
                    actions.push(action);
                    node = parent;
                }
                actions.reverse();
                return Some(actions);
            }

            if to != from && !parents.contains_key(&to) {
                parents.insert(to, (at, edge.weight().action));
                queue.push_back(to);
            }
        }
    }
    None
}
