//! Finds cycles that increase a counter without bound.
//!
//! The data-flow graph has the steps that keep or increase the counter. It is unbounded if a cycle there has an
//! increasing step, and a step that observes the counter is reachable from it.

use std::collections::{HashMap, VecDeque};

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::{Dfs, EdgeRef, Reversed};

use super::graph::Graph;
use crate::isr::counter::Update;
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
/// `effects` has the update, and whether the premise is true, for each of [`Graph::all_edges`].
pub(super) fn growing_cycle(graph: &Graph, effects: &[(Update, bool)]) -> Option<Cycle> {
    let flow = data_flow(graph, effects);
    let mut component = vec![0; flow.node_count()];
    for (number, members) in kosaraju_scc(&flow).into_iter().enumerate() {
        members
            .into_iter()
            .for_each(|node| component[node.index()] = number);
    }
    let same_component =
        |from: NodeIndex, to: NodeIndex| component[from.index()] == component[to.index()];
    let growing = |node| {
        flow.edges(node)
            .find(|edge| edge.weight().grows && same_component(node, edge.target()))
    };
    let growing: Vec<_> = flow.node_indices().filter_map(growing).collect();
    if growing.is_empty() {
        return None;
    }
    // Find the nodes from which an observation is reachable.
    let mut reaches_observation = Dfs::empty(&flow);
    reaches_observation.stack = flow
        .edge_references()
        .filter(|edge| edge.weight().observed)
        .map(|edge| edge.source())
        .collect();
    while reaches_observation.next(Reversed(&flow)).is_some() {}
    let growing = growing.into_iter().find(|edge| {
        reaches_observation
            .discovered
            .contains(edge.source().index())
    })?;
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

fn data_flow(graph: &Graph, effects: &[(Update, bool)]) -> DataFlow {
    let mut flow = DataFlow::default();
    for _ in &graph.states {
        flow.add_node(());
    }
    // petgraph returns a node's edges in reverse, so paths prefer ticks to fetches and appends.
    for ((from, edge), &(update, observed)) in graph.all_edges().zip(effects) {
        if matches!(update, Update::Keep | Update::Increment) {
            let weight = FlowEdge {
                action: edge.action,
                grows: update == Update::Increment,
                observed,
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
    let mut parents = HashMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(at) = queue.pop_front() {
        for edge in flow.edges(at) {
            let to = edge.target();
            if done(to, Some(edge.weight())) {
                let back = std::iter::successors(Some((at, edge.weight().action)), |(at, _)| {
                    parents.get(at).copied()
                });
                let mut actions: Vec<Action> = back.map(|(_, action)| action).collect();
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
