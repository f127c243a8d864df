//! The types in which [`properties`](super::properties) are written.
//!
//! A [`Counter`] turns each [`CounterInput`] of a run into a [`Measurement`]. That has an [`Update`] of the value, and
//! says whether the property's *premise* is true. If it is, the new value must be within the [`Limit`].
//!
//! Broker 1 is the leader. The built-in properties are about its first follower, broker 2.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::Offset;

use super::setting::{OwnInvariant, PropertyGroup, Setting};
use super::state::{BROKER_2_INDEX, Follower, State};
use super::step::{Action, StepEvents};

/// A property: a number that changes along a run, and its limit.
#[derive(Debug)]
pub struct Counter {
    /// The name, statement and premise. stateright needs static texts, so all of the user's invariants have the same
    /// ones here: see [`Counter::name_in`].
    pub info: PropertyInfo,
    /// Whether the property is checked only with `--all`, or if an option names it.
    pub(super) is_optional: bool,
    /// Whether the property belongs in the results of a setting's rule.
    pub(super) is_promised: fn(&Setting) -> bool,
    /// Only settings with this focus track the records that the property needs.
    pub(super) focus: PropertyGroup,
    /// Whether a setting has the leader and the follower that the sentence is about.
    pub(super) applies: fn(&Setting) -> bool,
    /// Returns the value at the start of a run.
    pub(super) initial: fn(&Setting) -> u16,
    /// Returns the change in a step, and whether the premise is true. Only then must the new value be within the limit.
    pub(super) update: fn(&CounterInput<'_>) -> Measurement,
    pub(super) limit: Limit,
    /// Describes the end of a worst run, as a clause that follows "At 12 s".
    pub(super) explain: fn(&End<'_>) -> String,
    /// Returns a sentence that the reader needs before that clause.
    pub(super) background: fn(&End<'_>) -> Option<String>,
    /// Summarises a violation, as a phrase that follows "the leader can".
    pub(super) harm: Option<&'static str>,
    /// Whether the text of a counterexample needs the commits and the final offsets.
    pub(super) shows_commits: bool,
    /// Whether the property is about a follower that keeps up, so that its result depends on [`Setting::gap`].
    pub(super) depends_on_gap: bool,
}

/// The defaults of a counter: it applies everywhere, and must stay 0. Without its own `update`, it is "not tested".
pub(super) const DEFAULTS: Counter = Counter {
    info: PropertyInfo::guarantee("invariant", "the invariant holds", "it applies"),
    is_optional: false,
    is_promised: |_| true,
    focus: PropertyGroup::Membership,
    applies: |_| true,
    initial: |_| 0,
    update: |_| Update::Keep.given(false),
    limit: Limit::Zero,
    explain: |_| "the invariant is violated".into(),
    background: |_| None,
    harm: None,
    shows_commits: true,
    depends_on_gap: false,
};

/// The values of a counter that satisfy its property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    /// The counter must stay 0.
    Zero,
    /// The counter may be 0 or 1.
    One,
    /// At most `replica.lag.time.max.ms`, in ticks.
    LagTime,
    /// Any number of ticks, as long as one bound holds for all runs.
    FiniteTime,
    /// Any number of removals from the ISR, as long as one bound holds for all runs.
    FiniteRemovals,
    /// A finite time with real followers. With hidden ones, a finite number of blocked commits.
    FiniteDelay,
    /// Any number of ticks. Unlike with the other limits, the result is the smallest value in any run.
    Shortest,
    /// The limit of the user's invariant in the setting, for the follower with this index.
    Own(usize),
}

/// The value of a counter with [`Limit::Shortest`] until it is first set.
pub(super) const NOT_STARTED: u16 = u16::MAX;

impl PartialEq for Counter {
    fn eq(&self, other: &Self) -> bool {
        self.info == other.info && self.limit == other.limit
    }
}

impl Counter {
    /// Whether a search of the setting can test the property.
    pub fn applies_to(&self, setting: &Setting) -> bool {
        self.focus == setting.focus && (self.is_promised)(setting) && (self.applies)(setting)
    }

    /// Returns the user's invariant, if this is its counter.
    pub(super) fn invariant<'a>(&self, setting: &'a Setting) -> Option<&'a OwnInvariant> {
        match self.limit {
            Limit::Own(_) => setting.own_invariant(),
            _ => None,
        }
    }

    /// Returns the name of the property in results. The user's invariant gets its name from the setting.
    pub fn name_in<'a>(&self, setting: &'a Setting) -> &'a str {
        self.invariant(setting)
            .map_or(self.info.name, |own| &own.invariant.name)
    }

    /// Returns the sentence of the property, or the text of the user's invariant.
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
            Limit::FiniteTime | Limit::FiniteRemovals | Limit::FiniteDelay | Limit::Shortest => {
                None
            }
            Limit::Own(_) => setting.own_invariant().map(|own| own.limit),
        }
    }

    /// Whether its value is the number of ticks that something has lasted.
    pub(super) fn is_duration(&self, setting: &Setting) -> bool {
        match self.invariant(setting) {
            Some(own) => own.invariant.within.is_some(),
            None if self.limit == Limit::FiniteDelay => setting.hidden == 0,
            None => matches!(
                self.limit,
                Limit::LagTime | Limit::FiniteTime | Limit::Shortest
            ),
        }
    }
}

/// The effect of a step on a counter. A larger value never leads to a smaller result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Update {
    Keep,
    Increment,
    /// Subtracts 1, but stops at 0.
    Decrement,
    Set(u8),
}

/// The result of one step for one property.
#[derive(Clone, Copy, Debug)]
pub(super) struct Measurement {
    pub update: Update,
    /// Whether the premise is true, so that the updated value must be within the limit.
    pub premise: bool,
}

/// Sets the counter to 1 if the condition is true, and otherwise to 0.
pub(super) fn violated_if(condition: bool) -> Update {
    Update::Set(condition.into())
}

impl Update {
    /// Counts events as long as a condition is true. The counter returns to 0 when the condition is false.
    pub(super) fn count_while(event: bool, condition: bool) -> Update {
        match (condition, event) {
            (false, _) => Update::Set(0),
            (true, true) => Update::Increment,
            (true, false) => Update::Keep,
        }
    }

    /// Adds the premise: the limit applies to this step only if it is true.
    pub(super) fn given(self, premise: bool) -> Measurement {
        Measurement {
            update: self,
            premise,
        }
    }

    /// Adds a premise that is always true.
    pub(super) fn in_every_step(self) -> Measurement {
        self.given(true)
    }

    /// Returns the counter's next value.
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
pub(super) struct CounterInput<'a> {
    pub setting: &'a Setting,
    pub before: &'a State,
    pub action: Action,
    pub effect: StepEvents,
    pub after: State,
}

impl<'a> CounterInput<'a> {
    /// Takes an action that is enabled in the state `before`.
    #[inline]
    pub(super) fn take(setting: &'a Setting, before: &'a State, action: Action) -> Self {
        let (effect, after) = super::step::step(setting, before, action);
        CounterInput {
            setting,
            before,
            action,
            effect,
            after,
        }
    }

    /// Returns broker 2 after the step.
    pub(super) fn follower(&self) -> &Follower {
        &self.after.followers[BROKER_2_INDEX]
    }

    /// Whether broker 2 fetches all new records at least every [`Setting::gap`] ticks from now on.
    pub(super) fn keeps_up(&self) -> bool {
        self.follower().diligent
    }

    /// Whether broker 2 was in the ISR before the step.
    pub(super) fn was_in_isr(&self) -> bool {
        self.before.in_isr(BROKER_2_INDEX)
    }

    /// Whether broker 2 is in the ISR after the step.
    pub(super) fn in_isr(&self) -> bool {
        self.after.in_isr(BROKER_2_INDEX)
    }

    /// Whether broker 2 is in the ISR, and lacks some of the leader's records.
    pub(super) fn lags_in_isr(&self) -> bool {
        self.in_isr() && self.follower().actual_leo > 0
    }

    /// Whether the log of broker 2 ends below [`State::mark`].
    pub(super) fn lacks_marked_record(&self) -> bool {
        self.after.is_below_mark(self.follower().actual_leo)
    }

    /// Counts the ticks for which a condition has been true without a break.
    pub(super) fn ticks_while(&self, condition: bool) -> Update {
        Update::count_while(self.action == Action::Tick, condition)
    }
}

/// The last step of a run, and the counter's value after it.
pub(super) struct End<'a> {
    pub setting: &'a Setting,
    pub tick: u32,
    pub effect: StepEvents,
    pub value: u16,
    /// The offset of the last record below [`State::mark`].
    pub marked_record: Offset,
    /// Whether the state has [holders](State::holders).
    pub has_holders: bool,
    pub high_watermark: Offset,
    /// The first ISR member that is below the high watermark, if there is one.
    pub member_behind: Option<MemberBehind>,
}

/// An ISR member that lacks a committed record, or that lacked one when it last fetched.
#[derive(Clone, Copy)]
pub(super) struct MemberBehind {
    pub slot: usize,
    /// The offset of its last fetch; `None` if it has not fetched from this leader.
    pub fetch_offset: Option<Offset>,
    /// Whether it joined the ISR in the last step.
    pub has_joined: bool,
}

impl End<'_> {
    /// Appends the value as a duration, such as "for 15 s".
    pub(super) fn lasted(&self, clause: &str) -> String {
        format!("{clause} for {}", self.setting.time(self.value))
    }
}
