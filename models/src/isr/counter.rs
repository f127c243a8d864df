//! The types in which [`properties`](super::properties) are written.

use isrlab_checker::PropertyInfo;
use isrlab_sim::protocol::Offset;

use super::setting::{Focus, OwnInvariant, Setting};
use super::state::{Follower, State};
use super::step::{Action, Effect};

/// A property: a number that changes along a run, and its limit.
#[derive(Debug)]
pub struct Counter {
    /// Its texts. stateright needs static ones, so the user's invariants share theirs: see [`Counter::name_in`].
    pub info: PropertyInfo,
    /// A check only has it with `--all`, or if an option names it.
    pub(super) is_optional: bool,
    /// Whether the results of a setting's rule should have it.
    pub(super) is_promised: fn(&Setting) -> bool,
    /// Returns the ticket if the setting's rule is older than the fix for this guarantee. A violation then only warns.
    pub(super) known_bug: fn(&Setting) -> Option<&'static str>,
    pub(super) focus: Focus,
    /// Whether a setting has the leader and the follower that the sentence is about.
    pub(super) applies: fn(&Setting) -> bool,
    pub(super) initial: fn(&Setting) -> u16,
    /// Returns the change in a step, and whether the premise is true. Only then must the new value be within the limit.
    pub(super) update: fn(&Step<'_>) -> (Update, bool),
    pub(super) limit: Limit,
    /// Describes the end of a worst run, as a clause that follows "At 12 s".
    pub(super) explain: fn(&End<'_>) -> String,
    /// Summarises a violation, as a phrase that follows "the leader can".
    pub(super) harm: Option<&'static str>,
    /// Whether the text of a counterexample needs the commits and the final offsets.
    pub(super) shows_commits: bool,
}

/// Applies everywhere, and must stay 0. Without its own `update`, a property is "not tested".
pub(super) const DEFAULTS: Counter = Counter {
    info: PropertyInfo::guarantee("invariant", "the invariant holds", "it applies"),
    is_optional: false,
    is_promised: |_| true,
    known_bug: |_| None,
    focus: Focus::Membership,
    applies: |_| true,
    initial: |_| 0,
    update: |_| Update::Keep.given(false),
    limit: Limit::Zero,
    explain: |_| "the condition has just been violated".into(),
    harm: None,
    shows_commits: true,
};

/// The values of a counter that satisfy its property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    Zero,
    One,
    LagTime,
    FiniteTime,
    FiniteRemovals,
    /// A finite time with real followers. With hidden ones, a finite number of blocked commits.
    FiniteDelay,
    /// That of the user's invariant in the setting, for the follower with this index.
    Own(usize),
}

impl PartialEq for Counter {
    fn eq(&self, other: &Self) -> bool {
        (self.info, self.limit) == (other.info, other.limit)
    }
}

impl Counter {
    /// Whether a search of the setting can test the property.
    pub fn applies_to(&self, setting: &Setting) -> bool {
        self.focus == setting.focus && (self.is_promised)(setting) && (self.applies)(setting)
    }

    /// Returns the user's invariant, if this is its counter.
    pub(super) fn invariant<'a>(&self, setting: &'a Setting) -> Option<&'a OwnInvariant> {
        let is_own = matches!(self.limit, Limit::Own(_));
        setting.own_invariant().filter(|_| is_own)
    }

    /// Returns its name in results.
    pub fn name_in<'a>(&self, setting: &'a Setting) -> &'a str {
        self.invariant(setting)
            .map_or(self.info.name, |own| &own.invariant.name)
    }

    pub(super) fn statement_in<'a>(&self, setting: &'a Setting) -> &'a str {
        self.invariant(setting)
            .map_or(self.info.statement, |own| &own.invariant.text)
    }

    /// Returns the largest value that satisfies the property; `None` if any bound does.
    pub(super) fn limit_in(&self, setting: &Setting) -> Option<u16> {
        match self.limit {
            Limit::Zero => Some(0),
            Limit::One => Some(1),
            Limit::LagTime => Some(setting.lag.into()),
            Limit::FiniteTime | Limit::FiniteRemovals | Limit::FiniteDelay => None,
            Limit::Own(_) => setting.own_invariant().map(|own| own.limit),
        }
    }

    /// Whether its value is the number of ticks that something has lasted.
    pub(super) fn is_duration(&self, setting: &Setting) -> bool {
        match self.invariant(setting) {
            Some(own) => own.invariant.within.is_some(),
            None if self.limit == Limit::FiniteDelay => setting.hidden == 0,
            None => matches!(self.limit, Limit::LagTime | Limit::FiniteTime),
        }
    }
}

/// The effect of a step on a counter. A larger value never leads to a smaller result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Update {
    Keep,
    Increment,
    /// Stops at 0.
    Decrement,
    Set(u8),
}

pub(super) fn violated_if(condition: bool) -> Update {
    Update::Set(condition.into())
}

impl Update {
    /// Counts events as long as a condition is true.
    pub(super) fn count(event: bool, condition: bool) -> Update {
        match (condition, event) {
            (false, _) => Update::Set(0),
            (true, true) => Update::Increment,
            (true, false) => Update::Keep,
        }
    }

    pub(super) fn given(self, premise: bool) -> (Update, bool) {
        (self, premise)
    }

    pub(super) fn apply(self, value: u16) -> u16 {
        match self {
            Update::Keep => value,
            Update::Increment => value.saturating_add(1),
            Update::Decrement => value.saturating_sub(1),
            Update::Set(value) => value.into(),
        }
    }
}

/// The input of an update. It lacks the counter's value, so a cycle that raises a counter once raises it forever.
pub(super) struct Step<'a> {
    pub setting: &'a Setting,
    pub before: &'a State,
    pub action: Action,
    pub effect: Effect,
    pub after: State,
}

impl<'a> Step<'a> {
    #[inline]
    pub(super) fn take(setting: &'a Setting, before: &'a State, action: Action) -> Self {
        let (effect, after) = super::step::step(setting, before, action);
        Step {
            setting,
            before,
            action,
            effect,
            after,
        }
    }

    /// Returns broker 2 after the step. The next four methods are about it too.
    pub(super) fn follower(&self) -> &Follower {
        &self.after.followers[0]
    }

    pub(super) fn keeps_up(&self) -> bool {
        self.follower().diligent
    }

    pub(super) fn in_isr(&self) -> bool {
        self.after.in_isr(0)
    }

    pub(super) fn lags_in_isr(&self) -> bool {
        self.in_isr() && self.follower().actual_leo > 0
    }

    pub(super) fn lacks_marked_record(&self) -> bool {
        self.after.is_below_mark(self.follower().actual_leo)
    }

    pub(super) fn ticks_while(&self, condition: bool) -> Update {
        Update::count(self.action == Action::Tick, condition)
    }
}

/// The last step of a run, and the counter's value after it.
pub(super) struct End<'a> {
    pub setting: &'a Setting,
    pub tick: u32,
    pub effect: Effect,
    pub value: u16,
    /// The offset of the last record below [`State::mark`].
    pub marked_record: Offset,
}

impl End<'_> {
    /// Appends the value as a duration, such as "for 15 s".
    pub(super) fn lasted(&self, clause: &str) -> String {
        format!("{clause} for {}", self.setting.time(self.value))
    }
}
