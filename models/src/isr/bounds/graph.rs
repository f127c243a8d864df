//! The reachable states of a setting as an explicit graph.
//!
//! A proof that a counter is unbounded needs a cycle. A checker that evaluates one state at a time
//! cannot find one.

use ahash::AHashMap;
use isrlab_checker::StopReason;

use crate::check::budget::Budget;
use crate::isr::setting::Setting;
use crate::isr::state::State;
use crate::isr::step::{Action, Effect, for_each_step, initial_states_within};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    /// The next state, as an index into [`Graph::states`].
    pub to: u32,
    pub action: Action,
    pub effect: Effect,
}

/// All reachable states of a setting, indexed in breadth-first order, and all transitions.
#[derive(Debug)]
pub struct Graph {
    pub(crate) setting: Setting,
    pub(crate) states: Vec<State>,
    /// The number of initial states. They come first.
    pub(crate) initial: usize,
    /// For each state, the index of its first edge; then the number of edges.
    first_edge: Vec<u32>,
    pub(crate) edges: Vec<Edge>,
    /// For each state, its predecessor on a shortest path and the action from there. The entries of
    /// initial states are placeholders.
    parents: Vec<(u32, Action)>,
}

impl Graph {
    /// Explores all reachable states.
    ///
    /// # Errors
    /// The limit that stopped the search. The memory limit applies to the whole process, on Linux
    /// only.
    pub fn explore(setting: &Setting, budget: &Budget<'_>) -> Result<Graph, StopReason> {
        let mut index_of: AHashMap<State, u32> = AHashMap::default();
        let mut graph = Graph {
            setting: setting.clone(),
            states: Vec::new(),
            initial: 0,
            first_edge: vec![0],
            edges: Vec::new(),
            parents: Vec::new(),
        };
        for state in initial_states_within(setting, budget)? {
            budget.poll(graph.states.len())?;
            index_of.insert(state, graph.states.len() as u32);
            graph.parents.push((u32::MAX, Action::Tick));
            graph.states.push(state);
        }
        graph.initial = graph.states.len();
        let mut at = 0;
        while at < graph.states.len() {
            budget.poll_states(at, graph.states.len())?;
            let state = graph.states[at];
            for_each_step(setting, &state, |action, effect, next| {
                let new_index = graph.states.len() as u32;
                let to = *index_of.entry(next).or_insert(new_index);
                if to == new_index {
                    graph.states.push(next);
                    graph.parents.push((at as u32, action));
                }
                graph.edges.push(Edge { to, action, effect });
            });
            graph
                .first_edge
                .push(u32::try_from(graph.edges.len()).map_err(|_| StopReason::Memory)?);
            at += 1;
        }
        Ok(graph)
    }

    pub(crate) fn edges(&self, state: u32) -> &[Edge] {
        let at = state as usize;
        &self.edges[self.first_edge[at] as usize..self.first_edge[at + 1] as usize]
    }

    /// Returns each edge with the index of the state that it leaves.
    pub(crate) fn all_edges(&self) -> impl Iterator<Item = (usize, &Edge)> {
        (0..self.states.len())
            .flat_map(|from| self.edges(from as u32).iter().map(move |edge| (from, edge)))
    }

    /// Returns the index in [`Graph::all_edges`] of a state's first edge.
    pub(crate) fn first_edge(&self, state: u32) -> usize {
        self.first_edge[state as usize] as usize
    }

    /// Returns the initial state and the actions of a shortest path to a state.
    pub(crate) fn path_to(&self, state: u32) -> (State, Vec<Action>) {
        let mut actions = Vec::new();
        let mut at = state;
        while at as usize >= self.initial {
            let (from, action) = self.parents[at as usize];
            actions.push(action);
            at = from;
        }
        actions.reverse();
        (self.states[at as usize], actions)
    }
}
