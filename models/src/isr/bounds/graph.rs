//! The reachable states of a setting as an explicit graph.
//!
//! A proof that a counter is unbounded needs a cycle. A checker that evaluates one state at a time
//! cannot find one.
//!
//! All edges are in one list, ordered by the state they leave. For example, if `first_edge` is `[0, 3, 5]`, state 0
//! has the edges `0..3` and state 1 has `3..5`. Further states are known, but not *explored* yet.

use ahash::AHashMap;
use isrlab_checker::StopReason;

use crate::check::budget::SearchBudget;
use crate::isr::setting::Setting;
use crate::isr::state::State;
use crate::isr::step::{Action, StepEvents, for_each_step, initial_states_within};

/// One step from a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    /// The next state, as an index into [`Graph::states`].
    pub to: u32,
    pub action: Action,
    pub effect: StepEvents,
}

/// The last step of a shortest path to a state.
#[derive(Clone, Copy, Debug)]
struct Parent {
    /// The previous state, as an index into [`Graph::states`].
    from: u32,
    action: Action,
}

/// The placeholder for an initial state. It is never read.
const NO_PARENT: Parent = Parent {
    from: u32::MAX,
    action: Action::Tick,
};

/// The reachable states of a setting, indexed in breadth-first order, and their transitions.
///
/// While the graph is incomplete, its last states have no edges. Each of its paths is still a run of the setting.
#[derive(Debug)]
pub struct Graph {
    pub(crate) setting: Setting,
    pub(crate) states: Vec<State>,
    /// The index of each state in `states`; empty once the graph is complete.
    index_of: AHashMap<State, u32>,
    /// The number of initial states. They come first.
    pub(crate) initial_count: usize,
    /// For each explored state, the index of its first edge; then the number of edges.
    first_edge: Vec<u32>,
    pub(crate) edges: Vec<Edge>,
    /// The step by which the search first reached each state.
    parents: Vec<Parent>,
}

impl Graph {
    /// Explores all reachable states.
    ///
    /// # Errors
    /// The limit that stopped the search. The memory limit applies to the whole process.
    pub fn explore(setting: &Setting, budget: &SearchBudget<'_>) -> Result<Graph, StopReason> {
        let mut graph = Graph::start(setting, usize::MAX, budget)?;
        graph.grow(usize::MAX, budget)?;
        Ok(graph)
    }

    /// Returns a graph with only the initial states, unless there are more than about `max_states`.
    pub(crate) fn start(
        setting: &Setting,
        max_states: usize,
        budget: &SearchBudget<'_>,
    ) -> Result<Graph, StopReason> {
        let states = initial_states_within(setting, max_states, budget)?;
        let mut index_of = AHashMap::default();
        for (index, &state) in states.iter().enumerate() {
            budget.poll(index)?;
            index_of.insert(state, index as u32);
        }

        Ok(Graph {
            setting: setting.clone(),
            index_of,
            initial_count: states.len(),
            first_edge: vec![0],
            edges: Vec::new(),
            parents: vec![NO_PARENT; states.len()],
            states,
        })
    }

    /// Explores further states, until the graph is complete or has more than `max_states`.
    pub(crate) fn grow(
        &mut self,
        max_states: usize,
        budget: &SearchBudget<'_>,
    ) -> Result<(), StopReason> {
        while !self.is_complete() {
            let at = self.explored();
            budget.poll_states(at, self.states.len())?;
            if self.states.len() > max_states {
                return Ok(());
            }

            let state = self.states[at];
            for_each_step(&self.setting, &state, |action, effect, next| {
                let new_index = self.states.len() as u32;
                let to = *self.index_of.entry(next).or_insert(new_index);
                if to == new_index {
                    self.states.push(next);
                    self.parents.push(Parent {
                        from: at as u32,
                        action,
                    });
                }
                self.edges.push(Edge { to, action, effect });
            });
            let edges = u32::try_from(self.edges.len()).map_err(|_| StopReason::Memory)?;
            self.first_edge.push(edges);
        }

        // The analysis needs the memory.
        self.index_of = AHashMap::default();
        Ok(())
    }

    /// Returns the number of states on the longest of the shortest paths. That path leads to the last state.
    pub(crate) fn depth(&self) -> u32 {
        let parent = |&index: &usize| {
            (index >= self.initial_count).then(|| self.parents[index].from as usize)
        };
        std::iter::successors(self.states.len().checked_sub(1), parent).count() as u32
    }

    /// Returns the number of states that have their edges.
    fn explored(&self) -> usize {
        self.first_edge.len() - 1
    }

    /// Whether every reachable state has its edges.
    pub(crate) fn is_complete(&self) -> bool {
        self.explored() == self.states.len()
    }

    /// Returns the edges that leave a state; none if it is not explored yet.
    pub(crate) fn edges(&self, state: u32) -> &[Edge] {
        &self.edges[self.first_edge(state)..self.first_edge(state + 1)]
    }

    /// Returns each edge with the index of the state that it leaves.
    pub(crate) fn all_edges(&self) -> impl Iterator<Item = (usize, &Edge)> {
        (0..self.states.len())
            .flat_map(|from| self.edges(from as u32).iter().map(move |edge| (from, edge)))
    }

    /// Returns the index in [`Graph::all_edges`] of a state's first edge.
    pub(crate) fn first_edge(&self, state: u32) -> usize {
        // An unexplored state gets the end of the list, so its range of edges is empty.
        self.first_edge[self.explored().min(state as usize)] as usize
    }

    /// Returns the initial state and the actions of a shortest path to a state.
    pub(crate) fn path_to(&self, state: u32) -> (State, Vec<Action>) {
        let mut actions = Vec::new();
        let mut at = state;
        while at as usize >= self.initial_count {
            let Parent { from, action } = self.parents[at as usize];
            actions.push(action);
            at = from;
        }
        actions.reverse();
        (self.states[at as usize], actions)
    }
}
