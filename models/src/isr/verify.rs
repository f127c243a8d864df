//! Cross-checks the graph analysis. The checker must confirm each bound as a property, and refute the next tighter
//! one. Each cycle is walked.

use std::fmt;

use stateright::Model;

use super::bound::{Cycle, Extent};
use super::measure::{Extreme, Measure, Update};
use super::model::Watch;
use super::refutation::Refutation;
use super::setting::Setting;
use super::state::State;
use super::step::{Action, is_enabled, step};
use isrlab_checker::{Describe, Options, Report, StopReason, Verdict, check, retrace, trace};
use isrlab_checker::trace::{PathStep, Trace};

/// The result of a cross-check.
#[derive(Clone, Debug)]
pub enum CrossCheck {
    Agrees(Evidence),
    Differs(String),
    Stopped(StopReason),
}

/// The evidence for a confirmed result.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The claim at the bound: distinct states of the model with its counters.
    pub states: Option<u64>,
    /// A shortest counterexample to the next tighter claim; none where nothing is tighter.
    pub counterexample: Option<Counterexample>,
    /// What the counter came to after one, two and three rounds of the cycle.
    pub rounds: Option<[u32; 3]>,
}

/// A shortest run that refutes a claim.
#[derive(Clone, Debug)]
pub struct Counterexample {
    pub watch: Watch,
    pub trace: Trace,
}

impl Counterexample {
    /// Where the run begins, and its actions: read off the trace itself, so that what is saved is what is
    /// printed.
    pub fn path(&self) -> (State, Vec<Action>) {
        let path = retrace(&self.watch, &self.trace).expect("a trace follows its own model");
        (path[0].state.state, path.iter().filter_map(|step| step.action).collect())
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(rounds) = self.rounds {
            return write!(f, "confirmed by a cycle: {rounds:?} after 1, 2 and 3 rounds");
        }
        write!(f, "confirmed by a second search of {} states", self.states.unwrap_or(0))?;
        match &self.counterexample {
            Some(found) => {
                write!(f, ", and a run of {} refutes the next tighter bound", found.trace.steps.len())
            }
            None => Ok(()),
        }
    }
}

/// Asks the checker about one answer.
pub fn verify(setting: &Setting, measure: Measure, extent: &Extent, options: &Options) -> CrossCheck {
    match extent {
        Extent::Never => never(setting, measure, options),
        Extent::Exactly(bound) => exactly(setting, measure, *bound, options),
        Extent::Unbounded(cycle) => walk(setting, measure, cycle),
    }
}

fn never(setting: &Setting, measure: Measure, options: &Options) -> CrossCheck {
    let watch = Watch { setting: *setting, measure, bound: 0 };
    let report = check(&watch, options, &mut |_| {});
    if let Some(reason) = report.stopped {
        return CrossCheck::Stopped(reason);
    }
    match report.properties[0].premise_states {
        0 => CrossCheck::Agrees(Evidence { states: Some(report.distinct_states), ..Evidence::default() }),
        premises => CrossCheck::Differs(format!("the premise is true in {premises} states")),
    }
}

fn exactly(setting: &Setting, measure: Measure, bound: u8, options: &Options) -> CrossCheck {
    let holds = Watch { setting: *setting, measure, bound };
    let report = check(&holds, options, &mut |_| {});
    let mut evidence = Evidence { states: Some(report.distinct_states), ..Evidence::default() };
    match verdict(&report) {
        Ok(Verdict::Holds) => {}
        Ok(_) => return CrossCheck::Differs(format!("{} is refuted", holds.title())),
        Err(reason) => return CrossCheck::Stopped(reason),
    }
    let tighter = match measure.extreme() {
        Extreme::Largest => bound.checked_sub(1),
        Extreme::Smallest => Some(bound + 1),
    };
    if let Some(bound) = tighter {
        let refuted = Watch { setting: *setting, measure, bound };
        let report = check(&refuted, options, &mut |_| {});
        match verdict(&report) {
            Ok(Verdict::Violated) => {}
            Ok(_) => return CrossCheck::Differs(format!("{} is not refuted", refuted.title())),
            Err(reason) => return CrossCheck::Stopped(reason),
        }
        let trace = report.properties.into_iter().next().and_then(|claim| claim.counterexample);
        evidence.counterexample = trace.map(|trace| Counterexample { watch: refuted, trace });
    }
    CrossCheck::Agrees(evidence)
}

fn verdict(report: &Report) -> Result<Verdict, StopReason> {
    match (report.properties[0].verdict, report.stopped) {
        (Verdict::Violated, _) => Ok(Verdict::Violated),
        (_, Some(reason)) => Err(reason),
        (verdict, None) => Ok(verdict),
    }
}

/// Walks a cycle one, two and three times with unlimited counters, which must grow.
fn walk(setting: &Setting, measure: Measure, cycle: &Cycle) -> CrossCheck {
    let mut rounds = [0; 3];
    for (times, value) in (1..).zip(&mut rounds) {
        match walk_rounds(setting, measure, cycle, times) {
            Ok(found) => *value = found,
            Err(what) => return CrossCheck::Differs(what),
        }
    }
    if rounds[0] < rounds[1] && rounds[1] < rounds[2] {
        let bound = u8::try_from(rounds[2] - 1).unwrap_or(u8::MAX - 1);
        let counterexample = follow(Watch { setting: *setting, measure, bound }, cycle);
        CrossCheck::Agrees(Evidence { rounds: Some(rounds), counterexample, ..Evidence::default() })
    } else {
        CrossCheck::Differs(format!("the counter does not grow with the rounds: {rounds:?}"))
    }
}

/// The run that goes round a cycle until it passes the bound.
fn follow(watch: Watch, cycle: &Cycle) -> Option<Counterexample> {
    let mut state = watch.init_states().into_iter().find(|start| start.state == cycle.start)?;
    let mut path = vec![PathStep { action: None, state }];
    for action in Refutation::of_cycle(&watch.setting, watch.measure, cycle).actions {
        if !state.passed {
            state = watch.next_state(&state, action)?;
            path.push(PathStep { action: Some(action), state });
        }
    }
    let trace = trace(&watch, 0, &path);
    Some(Counterexample { watch, trace })
}

fn walk_rounds(setting: &Setting, measure: Measure, cycle: &Cycle, times: usize) -> Result<u32, String> {
    let mut walker = Walker { setting, measure, state: cycle.start, counters: [0, 0], seen: None };
    walker.take(&cycle.approach)?;
    let anchor = walker.state;
    for _ in 0..times {
        walker.take(&cycle.round)?;
        if walker.state != anchor {
            return Err("a round does not end where it began".to_owned());
        }
    }
    walker.seen = None;
    walker.take(&cycle.tail)?;
    walker.seen.ok_or_else(|| "the tail does not look at the counter".to_owned())
}

/// Follows actions with counters that do not stop at any cap.
struct Walker<'a> {
    setting: &'a Setting,
    measure: Measure,
    state: State,
    counters: [u32; 2],
    seen: Option<u32>,
}

impl Walker<'_> {
    fn take(&mut self, actions: &[Action]) -> Result<(), String> {
        for &action in actions {
            if !is_enabled(self.setting, &self.state, action) {
                return Err(format!("{action} is not possible in {:?}", self.state));
            }
            let (effect, next) = step(self.setting, &self.state, action);
            let updates = self.measure.update(&self.state, action, &effect, &next);
            let old = self.counters;
            for (which, update) in updates.into_iter().enumerate() {
                self.counters[which] = match update {
                    Update::Keep => old[which],
                    Update::Grow => old[which] + 1,
                    Update::Set(value) => value.into(),
                    Update::CopyOther => old[1 - which],
                };
            }
            if self.measure.observes(&self.state, &effect, &next) {
                self.seen = Some(self.counters[0]);
            }
            self.state = next;
        }
        Ok(())
    }
}
