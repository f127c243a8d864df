//! What is measured along a run: counters, each the exact form of one reading of a question.

use std::fmt;

use strum::VariantArray;

use self::Measure::*;
use super::setting::Setting;
use super::state::{Follower, State, UNKNOWN};
use super::step::{Action, Effect, Rule};
use isrlab_checker::PropertyInfo;

/// A quantity along a run whose largest (or smallest) observed value answers a question. All are about the
/// first follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, VariantArray)]
pub enum Measure {
    KnownBelowHighWatermark,
    BehindByHeld,
    BehindByKnown,
    DiligentRemoved,
    ReadBeforeRemoval,
    Outside,
    LastFetchWouldJoin,
    NextFetchWouldJoin,
    NextFetchJoinsAfter,
    Removals,
    Broken,
    LagRises,
    QuietByHeld,
    QuietByKnown,
    AloneUncommitted,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    Keep,
    Grow,
    Set(u8),
    /// To the value that the other counter had before the step.
    CopyOther,
}

/// The two counters of a measure: the measured one, and one that it may copy.
pub type Counters = [u8; 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum Extreme {
    #[strum(to_string = "at most")]
    Largest,
    #[strum(to_string = "at least")]
    Smallest,
}

impl Measure {
    pub const ALL: [Measure; Measure::VARIANTS.len()] = *Measure::VARIANTS.first_chunk().unwrap();

    pub fn name(self) -> &'static str {
        self.info().name
    }

    /// What is measured, and when the measure says anything at all.
    #[rustfmt::skip]
    pub fn info(self) -> PropertyInfo {
        const IN_ISR: &str = "the follower is in the ISR";
        const DILIGENT: &str = "the follower is diligent";
        const REMOVED: &str = "the follower is removed";
        let (name, premise, statement) = match self {
            KnownBelowHighWatermark => ("g1-as-written", IN_ISR,
                "while in the ISR: ticks since the leader knew the follower's LEO to be at or above the HW"),
            BehindByHeld => ("g1-held", IN_ISR,
                "while in the ISR: age in ticks of the oldest record that the follower does not hold"),
            BehindByKnown => ("g1-known", IN_ISR,
                "while in the ISR: age in ticks of the oldest record that the leader does not know the follower to hold"),
            DiligentRemoved => ("diligent-removed", DILIGENT,
                "whether a diligent follower is ever removed (1) or never (0)"),
            ReadBeforeRemoval => ("g2-at-removal", REMOVED,
                "at a removal: ticks since the follower's last read that reached the LEO, at least"),
            Outside => ("g2-outside", "a diligent follower is outside the ISR",
                "ticks in a row that a diligent follower is outside the ISR"),
            LastFetchWouldJoin => ("last-would-join", REMOVED,
                "whether the follower is ever removed at an instant at which a fetch at the offset of its last would pass the join test"),
            NextFetchWouldJoin => ("next-would-join", REMOVED,
                "whether the follower is ever removed at an instant at which its next fetch would pass the join test"),
            NextFetchJoinsAfter => ("next-joins-after", REMOVED,
                "whether, right after a removal, the follower's next fetch would pass the join test"),
            Removals => ("removals", DILIGENT,
                "removals of the follower while it is diligent"),
            Broken => ("invariants", "a step was taken",
                "whether any step breaks an invariant (1) or none does (0)"),
            LagRises => ("lag-monotone", "a step was taken",
                "whether any lag in messages rises without an append, or any caught-up age without time (1) or none does (0)"),
            QuietByHeld => ("drain-held", DILIGENT,
                "while nothing is appended: ticks until a diligent follower holds everything"),
            QuietByKnown => ("drain-known", DILIGENT,
                "while nothing is appended: ticks until the leader knows that a diligent follower holds everything"),
            AloneUncommitted => ("alone-uncommitted", "the ISR is the leader alone",
                "ticks in a row that the high watermark is below the leader's LEO although the ISR is the leader alone"),
        };
        PropertyInfo::probe(name, statement, premise)
    }

    pub fn extreme(self) -> Extreme {
        match self {
            ReadBeforeRemoval => Extreme::Smallest,
            _ => Extreme::Largest,
        }
    }

    /// How a step changes the counters. The answer depends on the step alone, never on a counter:
    /// that is what makes a cycle of kept and growing counters a proof that there is no bound.
    pub fn update(self, before: &State, action: Action, effect: &Effect, after: &State) -> [Update; 2] {
        use Update::{CopyOther, Grow, Keep, Set};
        let broken = Rule::broken_in;
        let (was, is) = (&before.followers[0], &after.followers[0]);
        let passes = action == Action::Tick;
        let fetched = matches!(action, Action::Fetch(1) | Action::Return(1));
        let while_true = |holds: bool| match (holds, passes) {
            (false, _) => Set(0),
            (true, true) => Grow,
            (true, false) => Keep,
        };
        let event = |happened: bool| [Set(u8::from(happened)), Keep];
        match self {
            KnownBelowHighWatermark => {
                let below = is.known == UNKNOWN || is.known > after.high_watermark;
                [while_true(below), Keep]
            }
            BehindByHeld => [behind_update(was, is, passes), Keep],
            BehindByKnown => {
                let known = if is.known == 0 {
                    Set(0)
                } else if fetched {
                    CopyOther
                } else if was.known == 0 {
                    Set(0)
                } else {
                    while_true(true)
                };
                [known, behind_update(was, is, passes)]
            }
            DiligentRemoved => event(effect.removed && was.diligent),
            ReadBeforeRemoval => {
                let age = if effect.reached_leo {
                    Set(0)
                } else if passes {
                    Grow
                } else {
                    Keep
                };
                [age, Keep]
            }
            Outside => [while_true(is.diligent && !after.in_isr(0)), Keep],
            LastFetchWouldJoin => event(effect.last_fetch_would_join),
            NextFetchWouldJoin => event(effect.next_fetch_would_join),
            NextFetchJoinsAfter => event(effect.next_fetch_joins_after),
            AloneUncommitted => [while_true(after.isr == 1 && after.high_watermark > 0), Keep],
            Removals => [if effect.removed && was.diligent { Grow } else { Keep }, Keep],
            Broken => event(broken(after).is_some_and(|rule| !rule.is_about_lag())),
            LagRises => event(broken(after).is_some_and(Rule::is_about_lag)),
            QuietByHeld | QuietByKnown => {
                let lacks = if self == QuietByHeld { is.held > 0 } else { is.known > 0 };
                let restarts = matches!(action, Action::Append(_)) || is.diligent != was.diligent;
                [if restarts { Set(0) } else { while_true(lacks && is.diligent) }, Keep]
            }
        }
    }

    /// Whether the measured counter is looked at after this step.
    pub fn observes(self, before: &State, effect: &Effect, after: &State) -> bool {
        match self {
            KnownBelowHighWatermark | BehindByHeld | BehindByKnown => after.in_isr(0),
            DiligentRemoved | Removals => before.followers[0].diligent,
            ReadBeforeRemoval | LastFetchWouldJoin | NextFetchWouldJoin | NextFetchJoinsAfter => {
                effect.removed
            }
            Outside => after.followers[0].diligent && !after.in_isr(0),
            Broken | LagRises => true,
            AloneUncommitted => after.isr == 1,
            QuietByHeld | QuietByKnown => after.followers[0].diligent,
        }
    }

    /// Whether the measure is asked in a setting. Some need a follower that is diligent. With
    /// limited reads (question 7) only questions 2, 3 and the invariants are asked: the age of a
    /// record that a limited read left behind is not in the state.
    pub fn applies(self, setting: &Setting) -> bool {
        use super::setting::Behaviour;
        let asked_of_slow =
            matches!(self, DiligentRemoved | ReadBeforeRemoval | Outside | Removals | Broken | LagRises);
        let needs_diligence =
            matches!(self, DiligentRemoved | Outside | Removals | QuietByHeld | QuietByKnown);
        (asked_of_slow || setting.reads.is_none())
            && (!needs_diligence || setting.behaviour != Behaviour::Any)
    }
}

impl fmt::Display for Measure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How the age of the oldest record that a follower does not hold changes, with unlimited reads.
fn behind_update(was: &Follower, is: &Follower, passes: bool) -> Update {
    if is.held == 0 || was.held == 0 {
        Update::Set(0)
    } else if passes {
        Update::Grow
    } else {
        Update::Keep
    }
}

/// Applies updates to counters that stop at `cap`.
pub fn updated(counters: Counters, updates: [Update; 2], cap: u8) -> Counters {
    let one = |own: u8, other: u8, update: Update| match update {
        Update::Keep => own,
        Update::Grow => cap.min(own.saturating_add(1)),
        Update::Set(value) => value.min(cap),
        Update::CopyOther => other,
    };
    [one(counters[0], counters[1], updates[0]), one(counters[1], counters[0], updates[1])]
}
