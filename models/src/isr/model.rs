//! A measure and a bound as a model for the checker: the state, the measure's counters, and
//! whether the bound has been passed.
//!
//! Liveness-like questions ("how long can it stay outside?") are claims about a counter in the
//! state. stateright's `eventually` would not do: it looks at acyclic paths only and can miss a
//! case where two paths join.

use super::measure::{Counters, Extreme, Measure, updated};
use super::schedule::Schedule;
use super::setting::{Behaviour, Setting};
use super::state::{State, UNKNOWN};
use super::step::{Action, Rule, for_each_action, initial_states, step};
use isrlab_checker::{Compact, Describe, Fields, PropertyDef, PropertyInfo, properties_of, variant_names};
use isrlab_checker::trace::{PathStep, Value, Variable};
use stateright::{Model, Property};

/// The stateright model of one ISR rule, with a bound on one measure as its property.
///
/// ```
/// use isrlab_models::isr::{measure::Measure, model::Watch, setting::Setting};
/// use isrlab_sim::protocol::IsrCriterion;
/// use stateright::{Checker, Model};
///
/// let model = |rule| Watch { setting: Setting::of(rule), measure: Measure::DiligentRemoved, bound: 0 };
/// // The old rule removes a follower that keeps up. The rule of KAFKA-4485 does not.
/// model(IsrCriterion::Pre4485).checker().spawn_bfs().join().assert_any_discovery("diligent-removed");
/// model(IsrCriterion::Post4485).checker().spawn_bfs().join().assert_properties();
/// ```
#[derive(Clone, Debug)]
pub struct Watch {
    pub setting: Setting,
    pub measure: Measure,
    /// The measure's value is claimed to be at most this, or at least, as its
    /// [`Extreme`] says.
    pub bound: u8,
}

/// A state of a [`Watch`]. A state that passes the bound has no successors: what comes after it
/// says nothing more about the claim.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Watched {
    pub state: State,
    /// The measure's counters, up to where the claim cannot tell larger ones apart.
    pub counters: Counters,
    /// The step into this state looked at the measure.
    pub observed: bool,
    /// And found the bound passed.
    pub passed: bool,
}

impl Watched {
    fn visit_fields(&mut self, fields: &mut Fields) {
        self.state.visit_fields(fields);
        self.counters.iter_mut().for_each(|counter| fields.number(counter, 8));
        fields.flag(&mut self.observed);
        fields.flag(&mut self.passed);
    }
}

impl Watch {
    /// The largest counter that the claim tells apart from a larger one.
    fn cap(&self) -> u8 {
        match self.measure.extreme() {
            Extreme::Largest => self.bound.saturating_add(1),
            Extreme::Smallest => self.bound,
        }
    }

    pub fn follow(
        &self,
        from: &Watched,
        action: Action,
        effect: &super::step::Effect,
        next: State,
    ) -> Watched {
        let updates = self.measure.update(&from.state, action, effect, &next);
        let counters = updated(from.counters, updates, self.cap());
        let observed = self.measure.observes(&from.state, effect, &next);
        let passed = observed
            && match self.measure.extreme() {
                Extreme::Largest => counters[0] > self.bound,
                Extreme::Smallest => counters[0] < self.bound,
            };
        Watched { state: next, counters, observed, passed }
    }
}

impl Describe for Watch {
    fn property_info(&self) -> Vec<PropertyInfo> {
        vec![self.measure.info()]
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<Action>()
    }

    fn action_kind(&self, action: &Action) -> usize {
        action.kind()
    }

    fn has_kind(&self, kind: &str) -> bool {
        kind != "return" || self.setting.behaviour == Behaviour::Returning
    }

    fn title(&self) -> String {
        let Watch { setting, measure, bound } = self;
        format!("isr [{setting}]: {measure} is {} {bound}", measure.extreme())
    }

    fn bound(&self) -> String {
        match self.setting.reads {
            None => "runs of any length; no bound".to_owned(),
            Some(reads) => {
                format!("runs of any length in which a follower lacks at most {} records", reads.backlog)
            }
        }
    }

    fn action_label(&self, from: &Watched, action: &Action) -> String {
        match action {
            Action::Fetch(slot) | Action::Return(slot) => {
                let held = from.state.followers[usize::from(*slot) - 1].held;
                format!("{action} (reads from {})", below(held))
            }
            _ => action.to_string(),
        }
    }

    fn participants(&self) -> Vec<String> {
        let followers = (1..=self.setting.followers).map(|slot| format!("follower {slot}"));
        ["producer".to_owned(), "leader".to_owned()].into_iter().chain(followers).collect()
    }

    fn message(&self, action: &Action) -> Option<(usize, usize)> {
        match action {
            Action::Append(_) => Some((0, 1)),
            Action::Fetch(slot) | Action::Return(slot) => Some((1 + usize::from(*slot), 1)),
            Action::Check => Some((1, 1)),
            Action::Tick => None,
        }
    }

    fn variables(&self, watched: &Watched) -> Vec<Variable> {
        let state = &watched.state;
        let members = (0..3i64).filter(|slot| state.isr & 1 << slot != 0).map(Value::Int);
        let mut variables = vec![
            Variable::new("high watermark", below(state.high_watermark)),
            Variable::new("ISR", Value::Set(members.collect())),
            Variable::new("ticks since a multiple of P", i64::from(state.phase)),
            Variable::new("check due", state.check_due),
        ];
        for (index, follower) in state.followers.iter().enumerate().take(usize::from(self.setting.followers))
        {
            let slot = index + 1;
            let mut add = |name: &str, value: Value| {
                variables.push(Variable::new(format!("follower {slot}: {name}"), value));
            };
            add("holds up to", below(follower.held).into());
            add("known to hold up to", below(follower.known).into());
            add("LEO at its last fetch", below(follower.seen).into());
            add("ticks since caught up", capped(follower.caught_up_age, self.setting.caught_up_cap()));
            add("ticks since its last fetch", capped(follower.fetch_age, self.setting.fetch_cap()));
            add("diligent", follower.diligent.into());
        }
        let broken = Rule::broken_in(state).map_or("nothing", Rule::sentence);
        variables.push(Variable::new("broken", broken));
        variables.push(Variable::new(self.measure.name(), capped(watched.counters[0], self.cap())));
        variables
    }

    fn conclusion(&self, _claim: usize, path: &[PathStep<Watched, Action>]) -> Vec<String> {
        let actions: Vec<Action> = path.iter().filter_map(|step| step.action).collect();
        let schedule = Schedule::of(&self.setting, &path[0].state.state, &actions);
        let last = path[path.len() - 1].state;
        let more = match self.measure.extreme() {
            Extreme::Largest => "or more, which is above",
            Extreme::Smallest => "which is below",
        };
        let found = format!(
            "at tick {} it is {}, {more} the tested bound of {}",
            schedule.ticks, last.counters[0], self.bound
        );
        vec![found, format!("as a schedule: {schedule}")]
    }
}

impl Model for Watch {
    type State = Watched;
    type Action = Action;

    fn init_states(&self) -> Vec<Watched> {
        let begin = |state| Watched { state, ..Watched::default() };
        initial_states(&self.setting).into_iter().map(begin).collect()
    }

    fn actions(&self, from: &Watched, actions: &mut Vec<Action>) {
        if !from.passed {
            for_each_action(&self.setting, &from.state, |action| actions.push(action));
        }
    }

    fn next_state(&self, from: &Watched, action: Action) -> Option<Watched> {
        let (effect, next) = step(&self.setting, &from.state, action);
        Some(self.follow(from, action, &effect, next))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let info = self.measure.info();
        properties_of([PropertyDef::<Self> {
            info,
            premise: |_, state| state.observed,
            holds: |_, state| !state.passed,
        }])
    }
}

impl Compact for Watch {
    type Word = u128;

    fn visit_fields(&self, state: &mut Watched, fields: &mut Fields) {
        state.visit_fields(fields);
    }
}

fn below(distance: u8) -> String {
    match distance {
        UNKNOWN => "unknown".to_owned(),
        0 => "LEO".to_owned(),
        _ => format!("LEO − {distance}"),
    }
}

/// A number that stands for itself or, at its cap, for anything from there on.
fn capped(value: u8, cap: u8) -> Value {
    if value >= cap { Value::Text(format!("{cap} or more")) } else { Value::Int(i64::from(value)) }
}
