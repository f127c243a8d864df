//! Confirms the graph analysis. One search by stateright must reach each finite bound, and exceed none. Each cycle is
//! executed.

use std::sync::Arc;

use isrlab_checker::{PropertyReport, Report, Verdict, retrace};
use itertools::Itertools;

use super::Bound;
use super::cycle::Cycle;
use crate::check::budget::Budget;
use crate::isr::counter::{Counter, Step};
use crate::isr::model::{IsrModel, Monitor};
use crate::isr::setting::Setting;
use crate::isr::step::{Action, is_enabled};
use crate::isr::witness::Witness;

/// A disagreement with the graph analysis. It indicates a bug.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    /// Some bound is too low.
    #[error("stateright found a run that exceeds a bound")]
    Exceeded,
    /// No run reaches the bound of this counter, or the searches disagree about its premise.
    #[error("stateright does not confirm the bound of {0}")]
    NotConfirmed(&'static str),
    /// Repeating its cycle does not increase this counter.
    #[error("{0} does not grow in its cycle")]
    NoGrowth(&'static str),
}

/// Confirms the bounds of distinct counters. Returns the report of the search, and for each bound above 0 a run that
/// reaches it. If a limit stopped the search, finite bounds are not confirmed and may have no run.
///
/// # Errors
/// If a bound is wrong.
pub fn verify(
    setting: &Setting,
    bounds: &[(&'static Counter, Bound)],
    budget: &Budget<'_>,
) -> Result<(Report, Vec<Option<Witness>>), Mismatch> {
    let finite = bounds
        .iter()
        .filter(|(_, bound)| !matches!(bound, Bound::Unbounded(_)));
    let monitors = finite.map(|&(counter, ref bound)| {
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
        seen_premises: Some(Arc::default()),
    };
    let report = budget.search(&model);
    if report
        .property(IsrModel::EXACT.name)
        .is_some_and(|it| it.verdict == Verdict::Violated)
    {
        return Err(Mismatch::Exceeded);
    }
    let confirm = |&(counter, ref bound): &(&'static Counter, Bound)| {
        let (value, expected) = match *bound {
            Bound::Unbounded(ref cycle) => {
                return unroll(setting, counter, cycle)
                    .map(Some)
                    .ok_or(Mismatch::NoGrowth(counter.info.name));
            }
            Bound::Never => (0, Verdict::NotTested),
            Bound::Exactly(0) => (0, Verdict::Holds),
            Bound::Exactly(value) => (value, Verdict::Violated),
        };
        let PropertyReport {
            verdict,
            counterexample,
            ..
        } = report
            .property(counter.info.name)
            .expect("the model has it");
        if ![expected, Verdict::Inconclusive].contains(verdict) {
            return Err(Mismatch::NotConfirmed(counter.info.name));
        }
        Ok(counterexample.as_ref().map(|trace| {
            let path = retrace(&model, trace).expect("a trace follows its own model");
            Witness {
                setting: setting.clone(),
                counter,
                value,
                start: path[0].state.state,
                actions: path.iter().filter_map(|step| step.action).collect(),
                rounds: Vec::new(),
            }
        }))
    };
    let witnesses = bounds.iter().map(confirm).try_collect()?;
    Ok((report, witnesses))
}

/// Repeats a cycle at least three times, and until the counter is above its limit. Returns `None` unless each round
/// returns to its state with a larger value.
fn unroll(setting: &Setting, counter: &'static Counter, cycle: &Cycle) -> Option<Witness> {
    let take = |from, actions: &[Action]| {
        actions.iter().try_fold(from, |(state, value, _), &action| {
            let step =
                is_enabled(setting, &state, action).then(|| Step::take(setting, &state, action))?;
            let (update, observed) = (counter.update)(&step);
            Some((step.after, update.apply(value), observed))
        })
    };
    let entry = take(
        (cycle.start, (counter.initial)(setting), false),
        &cycle.prefix,
    )?;
    let (.., ends_observed) = take(entry, &cycle.round)?;
    let tail = if ends_observed { &[] } else { &cycle.tail[..] };
    let mut actions = cycle.prefix.clone();
    let mut rounds = Vec::new();
    let mut at = entry;
    let mut value = 0;
    while rounds.len() < 3 || Some(value) <= counter.limit_in(setting) {
        at = take(at, &cycle.round).filter(|end| end.0 == entry.0)?;
        let (_, larger, observed) = take(at, tail)?;
        value = (observed && larger > value).then_some(larger)?;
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
