//! Chooses real offsets for a path of the model.
//!
//! A state stores each offset as a *distance* below the leader's log end. The gap between two distances can be *open*:
//! it then stands for all larger gaps too, and only later steps show how large it was. If a slow follower needs five
//! fetches for one append, that append must have had at least five records.
//!
//! So each offset of the path is a variable, and each state limits the differences between its offsets. The smallest
//! solution gives the story with the fewest records.

use std::collections::BTreeMap;

use isrlab_protocol::{Offset, UNKNOWN_OFFSET};
use itertools::{Itertools, chain, izip};

use crate::isr::setting::Setting;
use crate::isr::state::{Expanded, LEO, State, UNKNOWN, expand_with};
use crate::isr::step::{Action, advance, prepare, step};

/// The index of an offset of the path.
type Variable = usize;

/// Returns the leader before each action and after the last, with offsets that fit the whole path.
///
/// Returns `None` if there are no such offsets. A rule that counts records can need an append to be small, while later
/// partial reads need it to be large.
pub(super) fn concrete_run(
    setting: &Setting,
    start: &State,
    actions: &[Action],
) -> Option<Vec<Expanded>> {
    let mut system = System::default();
    // Offsets at the same distance are equal, and share a variable. The distance 0 is the log end.
    let distances = chain!([0], start.distances()).filter(|&distance| distance != UNKNOWN);
    let initial: BTreeMap<u8, Variable> = distances
        .unique()
        .map(|distance| (distance, system.variable()))
        .collect();
    system.add_state(setting, &initial);

    let mut state = *start;
    let mut variables = initial.clone();
    let mut ends = Vec::new();
    for &action in actions {
        ends.push(system.add_step(setting, &mut state, &mut variables, action));
    }

    // Repeat the path with the real offsets.
    let values = system.solve()?;
    let offset = |variable: &Variable| setting.records(LEO + values[*variable]);
    let mut leader = expand_with(setting, start, |distance| {
        initial.get(&distance).map_or(UNKNOWN_OFFSET, offset)
    });
    let mut run = vec![leader.clone()];
    for (&action, end) in actions.iter().zip(&ends) {
        leader = advance(setting, &leader, action, offset(end));
        run.push(leader.clone());
    }
    Some(run)
}

/// Pairs each offset of an expanded state with its distance in the compressed one.
fn offsets_with_distances(
    setting: &Setting,
    expanded: &Expanded,
    state: &State,
) -> Vec<(Offset, u8)> {
    let others = izip!(expanded.offsets(setting), state.distances());
    let known = others.filter(|&(offset, _)| offset != UNKNOWN_OFFSET);
    chain!([(expanded.leader.log_end_offset(), 0)], known).collect()
}

/// Demands that `upper` is at least `batches` above `lower`. A negative number limits how far it is below.
struct Constraint {
    lower: Variable,
    upper: Variable,
    batches: i64,
}

/// A system of difference constraints.
#[derive(Default)]
struct System {
    /// The number of variables so far.
    variables: usize,
    constraints: Vec<Constraint>,
}

impl System {
    /// Adds a variable without constraints.
    fn variable(&mut self) -> Variable {
        self.variables += 1;
        self.variables - 1
    }

    /// Demands `upper - lower >= batches`.
    fn at_least(&mut self, lower: Variable, upper: Variable, batches: i64) {
        self.constraints.push(Constraint {
            lower,
            upper,
            batches,
        });
    }

    /// Demands `upper - lower == batches`.
    fn exactly(&mut self, lower: Variable, upper: Variable, batches: i64) {
        self.at_least(lower, upper, batches);
        self.at_least(upper, lower, -batches);
    }

    /// Demands the gaps of a state. `variables` has an entry for each of its distances.
    fn add_state(&mut self, setting: &Setting, variables: &BTreeMap<u8, Variable>) {
        for ((&nearer, &upper), (&further, &lower)) in variables.iter().tuple_windows() {
            let gap = i64::from(further - nearer);
            if setting.abstraction().is_open(nearer, further) {
                self.at_least(lower, upper, gap);
            } else {
                self.exactly(lower, upper, gap);
            }
        }
    }

    /// Moves `state` and its `variables` over an action. Returns the variable at which the action ends.
    fn add_step(
        &mut self,
        setting: &Setting,
        state: &mut State,
        variables: &mut BTreeMap<u8, Variable>,
        action: Action,
    ) -> Variable {
        let (before, end) = prepare(setting, state, action);
        let mut by_offset = BTreeMap::new();
        for (offset, distance) in offsets_with_distances(setting, &before, state) {
            by_offset.insert(offset, variables[&distance]);
        }

        // The end of the action is the only offset that can be new.
        let end_variable = *by_offset.entry(end).or_insert_with(|| self.variable());
        for (&lower, &upper) in by_offset.values().tuple_windows() {
            self.at_least(lower, upper, 1);
        }
        if let Some(batches) = action.batches() {
            let log_end = variables[&0];
            if setting.limits_writes() {
                self.exactly(log_end, end_variable, batches.into());
            } else {
                self.at_least(log_end, end_variable, batches.into());
            }
        }

        // The offsets keep their variables, but have new distances in the next state.
        let after = advance(setting, &before, action, end);
        let (_, next) = step(setting, state, action);
        *state = next;
        variables.clear();
        for (offset, distance) in offsets_with_distances(setting, &after, state) {
            variables.insert(distance, by_offset[&offset]);
        }
        self.add_state(setting, variables);
        end_variable
    }

    /// Returns the smallest values from 0 on that meet all constraints, by the algorithm of Bellman and Ford.
    fn solve(&self) -> Option<Vec<i64>> {
        let mut values = vec![0; self.variables];
        // If values still rise after one pass for each variable, the constraints contradict each other.
        for _ in 0..=self.variables {
            let mut is_solved = true;
            for constraint in &self.constraints {
                let needed = values[constraint.lower] + constraint.batches;
                if values[constraint.upper] < needed {
                    values[constraint.upper] = needed;
                    is_solved = false;
                }
            }
            if is_solved {
                return Some(values);
            }
        }
        None
    }
}
