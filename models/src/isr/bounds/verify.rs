//! Confirms the bounds from the graph analysis in a second way, and finds a *witness* for each: a run that reaches it.
//!
//! One search by stateright must reach each finite bound, and exceed none. For a bound of 6, it checks "at most 5",
//! which must fail, and "at most 6", which must hold. The counterexample to the first is the witness.
//!
//! An unbounded counter comes with a cycle. The cycle is run several times, and each *round* must raise the value.
//! A shortest time comes with its run, which is repeated. As a monitor, it would multiply the states of the search.

use isrlab_checker::{Paths, Report, Verdict};
use itertools::Itertools;

use super::Bound;
use super::cycle::Cycle;
use super::shortest::Shortest;
use crate::check::budget::SearchBudget;
use crate::isr::counter::{Counter, CounterInput, Limit};
use crate::isr::model::{IsrModel, Monitor};
use crate::isr::setting::Setting;
use crate::isr::state::State;
use crate::isr::step::{Action, is_enabled};
use crate::isr::witness::Witness;

/// A disagreement with the graph analysis. It indicates a bug.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    /// Some bound is too low.
    #[error("stateright found a run that exceeds a bound")]
    Exceeded,
    /// No run reaches the bound of this counter, or the searches disagree about its premise.
    #[error("a second search does not confirm the bound of {0}")]
    NotConfirmed(&'static str),
    /// Repeating its cycle does not increase this counter.
    #[error("{0} does not grow in its cycle")]
    NoGrowth(&'static str),
}

/// Confirms the bounds of distinct counters. Returns the report of the search, and for each bound above 0 a run that
/// reaches it. If a limit stopped the search, finite bounds are not confirmed and may have no run. A run is also
/// missing if its appends are too small for its partial reads, which needs a rule that counts records.
///
/// # Errors
/// If a bound is wrong.
pub fn verify(
    setting: &Setting,
    bounds: &[(&'static Counter, Bound)],
    budget: &SearchBudget<'_>,
) -> Result<(Report, Vec<Option<Witness>>), Mismatch> {
    let finite = bounds
        .iter()
        .filter(|(_, bound)| matches!(bound, Bound::Never | Bound::Exactly(_)));
    let monitors = finite.map(|&(counter, ref bound)| {
        // `Bound::Never` has no size. Its premise is never true, so any limit will do.
        let exact = bound.size().unwrap_or(0);
        Monitor {
            counter,
            max: exact.saturating_sub(1),
            exact: Some(exact),
        }
    });
    let model = IsrModel {
        setting: setting.clone(),
        monitors: monitors.collect(),
    };

    let (report, paths) = budget.search(&model, Vec::new());
    if report
        .property(IsrModel::EXACT.name)
        .is_some_and(|property| property.verdict == Verdict::Violated)
    {
        return Err(Mismatch::Exceeded);
    }

    let confirm = |&(counter, ref bound): &(&'static Counter, Bound)| {
        let name = counter.info.name;
        // The monitor's limit is 1 below a positive bound, so a run that reaches the bound violates it.
        let expected = match bound {
            Bound::Unbounded(cycle) => return endless_run(setting, counter, cycle),
            Bound::AtLeast(Some(run)) => return repeat_shortest(setting, counter, run),
            Bound::AtLeast(None) => return Ok(None),
            Bound::Never => Verdict::NotTested,
            Bound::Exactly(0) => Verdict::Holds,
            Bound::Exactly(_) => Verdict::Violated,
        };
        let verdict = report.property(name).expect("the model has it").verdict;
        if ![expected, Verdict::Inconclusive].contains(&verdict) {
            return Err(Mismatch::NotConfirmed(name));
        }
        Ok(discovered_run(&model, &paths, counter))
    };
    let witnesses = bounds.iter().map(confirm).try_collect()?;
    Ok((report, witnesses))
}

/// Returns a run that violates a property, without a complete search. `bound` must exceed the property's limit, and
/// may come from an incomplete graph. A run can be missing for the same reasons as in [`verify`].
pub(crate) fn counterexample(
    setting: &Setting,
    counter: &'static Counter,
    bound: &Bound,
    budget: &SearchBudget<'_>,
) -> Result<Option<Witness>, Mismatch> {
    if let Bound::Unbounded(cycle) = bound {
        return endless_run(setting, counter, cycle);
    }

    let name = counter.info.name;
    let model = IsrModel {
        setting: setting.clone(),
        monitors: vec![Monitor {
            counter,
            max: counter
                .limit_in(setting)
                .expect("a finite bound exceeds it"),
            exact: None,
        }],
    };

    let (report, paths) = budget.search(&model, vec![name.to_owned()]);
    match report.property(name).expect("the model has it").verdict {
        Verdict::Holds | Verdict::NotTested => Err(Mismatch::NotConfirmed(name)),
        _ => Ok(discovered_run(&model, &paths, counter)),
    }
}

/// Returns the run in which stateright saw a counter exceed its monitor's maximum.
fn discovered_run(
    model: &IsrModel,
    paths: &Paths<IsrModel>,
    counter: &'static Counter,
) -> Option<Witness> {
    let index = model
        .monitors
        .iter()
        .position(|monitor| monitor.counter == counter)?;
    let path = paths.get(&index)?;

    let witness = Witness {
        setting: model.setting.clone(),
        counter,
        value: path.last()?.state.values[index],
        start: path[0].state.state,
        actions: path.iter().filter_map(|step| step.action).collect(),
        rounds: Vec::new(),
    };
    witness.if_possible()
}

/// Returns a run that repeats a cycle; `None` if no real offsets fit it.
fn endless_run(
    setting: &Setting,
    counter: &'static Counter,
    cycle: &Cycle,
) -> Result<Option<Witness>, Mismatch> {
    let witness = unroll(setting, counter, cycle).ok_or(Mismatch::NoGrowth(counter.info.name))?;
    Ok(witness.if_possible())
}

/// Repeats the run of a shortest time. Returns `None` if no real offsets fit it.
fn repeat_shortest(
    setting: &Setting,
    counter: &'static Counter,
    run: &Shortest,
) -> Result<Option<Witness>, Mismatch> {
    let start = Point::initial(setting, counter, run.start);
    let end = start.after(setting, counter, &run.actions);
    if !end.is_some_and(|end| end.premise && end.value == run.value) {
        return Err(Mismatch::NotConfirmed(counter.info.name));
    }

    let witness = Witness {
        setting: setting.clone(),
        counter,
        value: run.value,
        start: run.start,
        actions: run.actions.clone(),
        rounds: Vec::new(),
    };
    Ok(witness.if_possible())
}

/// An endless delay of a commit is shown for more than this many lag times. No built-in rule with one follower takes
/// that long.
const SHOWN_LAG_TIMES: u16 = 4;

/// The fewest rounds of a cycle in a witness. More rounds test the growth more often, but make the run longer.
const MIN_ROUNDS: usize = 3;

/// A point in a run, with the value of one counter there.
#[derive(Clone, Copy)]
struct Point {
    state: State,
    value: u16,
    /// Whether the property's premise was true in the last step.
    premise: bool,
}

impl Point {
    /// Returns the start of a run.
    fn initial(setting: &Setting, counter: &Counter, state: State) -> Point {
        Point {
            state,
            value: (counter.initial)(setting),
            premise: false,
        }
    }

    /// Returns the point that the actions lead to; `None` if one of them is not enabled.
    fn after(mut self, setting: &Setting, counter: &Counter, actions: &[Action]) -> Option<Point> {
        for &action in actions {
            let before = self.state;
            if !is_enabled(setting, &before, action) {
                return None;
            }

            let step = CounterInput::take(setting, &before, action);
            let measurement = (counter.update)(&step);
            self = Point {
                state: step.after,
                value: measurement.update.apply(self.value),
                premise: measurement.premise,
            };
        }
        Some(self)
    }
}

/// Repeats a cycle at least [`MIN_ROUNDS`] times, and until the counter is above its limit. Returns `None` unless each
/// round returns to its state with a larger value.
fn unroll(setting: &Setting, counter: &'static Counter, cycle: &Cycle) -> Option<Witness> {
    let start = Point::initial(setting, counter, cycle.start);
    let entry = start.after(setting, counter, &cycle.prefix)?;

    // The premise must be true at the end of the run. The tail leads there, unless a round already does.
    let after_round = entry.after(setting, counter, &cycle.round)?;
    let tail = if after_round.premise {
        &[]
    } else {
        &cycle.tail[..]
    };
    let value_to_exceed = match counter.limit {
        Limit::FiniteDelay => Some(SHOWN_LAG_TIMES * u16::from(setting.lag)),
        _ => counter.limit_in(setting),
    };

    let mut actions = cycle.prefix.clone();
    let mut rounds = Vec::new();
    let mut at = entry;
    let mut value = 0;
    while rounds.len() < MIN_ROUNDS || value_to_exceed.is_some_and(|limit| value <= limit) {
        at = at.after(setting, counter, &cycle.round)?;
        if at.state != entry.state {
            return None;
        }
        let end = at.after(setting, counter, tail)?;
        if !end.premise || end.value <= value {
            return None;
        }

        value = end.value;
        rounds.push(actions.len()..actions.len() + cycle.round.len());
        actions.extend(&cycle.round);
    }

    actions.extend(tail);
    Some(Witness {
        setting: setting.clone(),
        counter,
        value,
        start: cycle.start,
        actions,
        rounds,
    })
}
