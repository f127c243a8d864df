//! The properties of the ISR model. Each is a limit on a counter along a run.
//!
//! KAFKA-4485 promises two guarantees for the rule that it proposes:
//!
//! - **G1**: the log end of an ISR member was at or above the high watermark at some moment within the last lag time.
//! - **G2**: if a follower is outside the ISR, the end of its fetches has not reached the leader's log end for longer
//!   than the lag time.

use std::fmt;

use isrlab_checker::PropertyInfo;
use isrlab_sim::properties::{Property, Subject};
use isrlab_sim::spec::invariant::StateQuantity;

use self::Counter::*;
use super::custom::OwnInvariant;
use super::custom::invariant::{Status, statuses};
use super::setting::{Behaviour, Setting, Start};
use super::state::State;
use super::step::{Action, Effect};

/// A number along a run, which a property limits. The built-in ones are about the first follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Counter {
    /// 1 if an established leader removes a follower that has always kept up.
    StaysInIsr,
    /// 1 if a step violates an [`Invariant`](super::Invariant).
    HasCommitted,
    /// 1 if an append or an advancing fetch leaves the high watermark too low.
    HighWatermarkAdvances,
    /// 1 if lag in records rises without an append, or lag in time rises faster than the clock.
    Monotone,
    /// Ticks since the real log end of this ISR member was at or above the high watermark.
    G1,
    /// Consecutive ticks that it is in the ISR, lacks records and does not fetch.
    LeavesIsr,
    /// Consecutive ticks with an append in which the high watermark stands still, and no follower
    /// that may hold it back fetches. It is about both followers.
    ///
    /// After a few fetches a follower is past a high watermark that stands still. So fetches cannot
    /// hide a stall without end.
    CommitsResume,
    /// Consecutive ticks outside the ISR, after the fetch from which it keeps up.
    RejoinsIsr,
    /// The number of its removals after that fetch.
    NoFlapping,
    /// The age in ticks of the oldest record that this ISR member lacks.
    G1Strict,
    /// While it is outside the ISR: the ticks until its last read up to the log end is older than the lag time.
    G2,
    /// The same at a removal.
    G2AtRemoval,
    /// As [`Counter::StaysInIsr`], after an election.
    NewLeader,
    /// 1 if its next fetch would add it to the ISR right after its removal.
    NoInstantRejoin,
    /// Ticks without appends until the leader knows that a follower that keeps up has all records.
    LagDrains,
    /// Consecutive ticks with uncommitted records while the leader is the only ISR member.
    CommitsAlone,
    /// The user's invariant in the setting, for the follower with this index. With `within`: consecutive
    /// ticks with the premise and without the condition. Otherwise 1 if that ever happens.
    Own(u8),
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

impl Update {
    pub(crate) fn apply(self, value: u16) -> u16 {
        match self {
            Update::Keep => value,
            Update::Increment => value.saturating_add(1),
            Update::Decrement => value.saturating_sub(1),
            Update::Set(value) => value.into(),
        }
    }
}

impl Counter {
    /// The built-in counters, in the order of the results.
    pub const ALL: [Counter; 16] = [
        StaysInIsr,
        HasCommitted,
        HighWatermarkAdvances,
        Monotone,
        G1,
        LeavesIsr,
        CommitsResume,
        RejoinsIsr,
        NoFlapping,
        G1Strict,
        G2,
        G2AtRemoval,
        NewLeader,
        NoInstantRejoin,
        LagDrains,
        CommitsAlone,
    ];

    /// Whether a check only has it with `--all`, or if an option names it.
    pub(super) fn is_optional(self) -> bool {
        matches!(self, NoInstantRejoin | LagDrains | CommitsAlone)
    }

    /// Whether it needs fetches that read to the log end. With limited reads, the state lacks the age
    /// of unread records, and a stopped follower also stops the producer.
    pub(super) fn needs_full_reads(self) -> bool {
        matches!(self, G1Strict | CommitsResume)
    }

    /// Returns the user's invariant in a setting, for the first follower.
    pub fn own(setting: &Setting) -> Option<Counter> {
        setting.own_invariant().map(|_| Own(0))
    }

    /// Returns the counter for each follower that it must be checked for.
    pub(super) fn for_each_follower(self, setting: &Setting) -> Vec<Counter> {
        match self.invariant(setting) {
            Some(own) if own.reads(StateQuantity::is_of_follower) => {
                Vec::from_iter((0..setting.followers).map(Own))
            }
            _ => vec![self],
        }
    }

    /// Returns the user's invariant, if this is its counter.
    pub(super) fn invariant(self, setting: &Setting) -> Option<&OwnInvariant> {
        setting.own_invariant().filter(|_| matches!(self, Own(_)))
    }

    /// Returns the name of its property in results.
    pub fn name_in(self, setting: &Setting) -> &str {
        self.invariant(setting)
            .map_or(self.name(), |own| &own.invariant.name)
    }

    /// Returns the sentence of its property in results.
    pub(super) fn statement_in(self, setting: &Setting) -> &str {
        self.invariant(setting)
            .map_or(self.info().statement, |own| &own.invariant.text)
    }

    /// Returns the name of its property in stateright. That must be static, so the user's invariants share one.
    pub(crate) fn name(self) -> &'static str {
        self.info().name
    }

    /// Returns the name, the sentence and the premise of its property in stateright.
    pub(crate) fn info(self) -> PropertyInfo {
        const IN_ISR: &str = "broker 2 is in the ISR";
        const KEEPS_UP: &str = "broker 2 keeps up";
        const REMOVED: &str = "broker 2 is removed";
        const STEP: &str = "a step was taken";
        let (guarantee, probe) = (PropertyInfo::guarantee, PropertyInfo::probe);
        let shared = |it: Property, premise| guarantee(it.name(), it.sentence(), premise);
        match self {
            StaysInIsr => shared(Property::StaysInIsr, KEEPS_UP),
            HasCommitted => guarantee(
                "has-committed",
                "members have all committed records, none joins below the HW, and the HW never falls",
                STEP,
            ),
            HighWatermarkAdvances => shared(
                Property::HighWatermarkAdvances,
                Property::HighWatermarkAdvances.premise(),
            ),
            Monotone => guarantee(
                "monotone",
                "lag in records only rises by appends, and lag in time only with the clock",
                STEP,
            ),
            G1 => shared(Property::G1, IN_ISR),
            LeavesIsr => guarantee(
                "leaves-isr",
                "a member that stops fetching and lacks records leaves within a bounded time",
                "broker 2 may stop fetching, is in the ISR and lacks records",
            ),
            CommitsResume => guarantee(
                "commits-resume",
                "while appends continue, a stopped follower delays commits only for a bounded time",
                "a tick with an append ends, and the ISR has enough members",
            ),
            RejoinsIsr => guarantee(
                "rejoins-isr",
                "a follower that keeps up again returns within a bounded time",
                "broker 2 keeps up outside the ISR",
            ),
            NoFlapping => guarantee(
                "no-flapping",
                "a follower that keeps up again is removed a bounded number of times",
                KEEPS_UP,
            ),
            G1Strict => probe(
                "g1-strict",
                "under an established leader, no member lacks a record older than the lag time",
                IN_ISR,
            ),
            G2 => probe(
                "g2",
                "a follower outside the ISR has not read to the log end within the last lag time",
                "broker 2 is outside the ISR",
            ),
            G2AtRemoval => probe(
                "g2-at-removal",
                "G2 holds at the moment when an established leader removes a follower",
                REMOVED,
            ),
            NewLeader => probe(
                "new-leader",
                "a new leader never removes a follower that keeps up",
                KEEPS_UP,
            ),
            NoInstantRejoin => probe(
                "no-instant-rejoin",
                "a fetch right after a removal does not undo it",
                REMOVED,
            ),
            LagDrains => probe(
                "lag-drains",
                "without appends, the lag of a follower that keeps up reaches 0 within a bounded time",
                KEEPS_UP,
            ),
            CommitsAlone => probe(
                "commits-alone",
                "a leader that is alone in the ISR commits all its records within a bounded time",
                "the leader is alone in the ISR",
            ),
            Own(_) => guarantee("invariant", "the invariant holds", "its premise holds"),
        }
    }

    /// Returns the largest value that satisfies the property; `None` if any bound does.
    pub(crate) fn limit(self, setting: &Setting) -> Option<u16> {
        match self {
            G1 | G1Strict => Some(setting.lag.into()),
            LeavesIsr | CommitsResume | RejoinsIsr | NoFlapping | LagDrains | CommitsAlone => None,
            StaysInIsr
            | HasCommitted
            | HighWatermarkAdvances
            | Monotone
            | G2
            | G2AtRemoval
            | NewLeader
            | NoInstantRejoin => Some(0),
            Own(_) => setting.own_invariant().map(|own| own.limit),
        }
    }

    /// Whether its value is the number of ticks that something has lasted.
    pub(super) fn is_duration(self, setting: &Setting) -> bool {
        match self.invariant(setting) {
            Some(own) => own.invariant.within.is_some(),
            _ => matches!(
                self,
                G1 | G1Strict | LeavesIsr | CommitsResume | RejoinsIsr | LagDrains | CommitsAlone
            ),
        }
    }

    /// Whether the results of a setting's rule should have the property.
    pub(super) fn is_promised(self, setting: &Setting) -> bool {
        match self {
            HighWatermarkAdvances => {
                Property::HighWatermarkAdvances.applies(&Subject::of(&setting.profile()))
            }
            _ => true,
        }
    }

    /// Whether a setting has the leader and the follower that the sentence is about.
    pub fn applies(self, setting: &Setting) -> bool {
        let established = setting.start == Start::Established;
        let may_stop = setting.behaviour != Behaviour::Diligent;
        match self {
            _ if self.needs_full_reads() && setting.reads.is_some() => false,
            HasCommitted | Monotone | G1 | Own(..) => true,
            HighWatermarkAdvances => self.is_promised(setting),
            StaysInIsr => setting.behaviour == Behaviour::Diligent && established,
            NewLeader => setting.behaviour == Behaviour::Diligent && !established,
            RejoinsIsr | NoFlapping | LagDrains => setting.behaviour == Behaviour::Returning,
            // Enough members must remain when a follower has left.
            CommitsResume => may_stop && setting.members_to_commit() <= setting.followers.into(),
            LeavesIsr | G2 | NoInstantRejoin | CommitsAlone => may_stop,
            G2AtRemoval => may_stop && established,
            // The state lacks the age of records from before an election.
            G1Strict => may_stop && established,
        }
    }

    /// Returns the value at the start of a run.
    pub(super) fn initial(self, setting: &Setting) -> u16 {
        match (self, setting.start) {
            (G2 | G2AtRemoval, Start::Established) => u16::from(setting.lag) + 1,
            _ => 0,
        }
    }

    /// Returns how a step changes the counter, and whether the premise is true, so that the new value counts. The
    /// change must not depend on the counter, or a cycle would prove nothing.
    pub(super) fn update(
        self,
        setting: &Setting,
        before: &State,
        action: Action,
        effect: &Effect,
        after: &State,
    ) -> (Update, bool) {
        use Update::{Decrement, Increment, Keep, Set};
        // Offsets are distances below the leader's log end offset, so a larger value is further behind.
        let follower = &after.followers[0];
        let in_isr = after.in_isr(0);
        let is_tick = action == Action::Tick;
        let ticks_while = |holds: bool| match (holds, is_tick) {
            (false, _) => Set(0),
            (true, true) => Increment,
            (true, false) => Keep,
        };
        let countdown = match (effect.reached_leo, is_tick) {
            (true, _) => Set(setting.lag + 1),
            (false, true) => Decrement,
            (false, false) => Keep,
        };
        let is_behind = in_isr && follower.actual_leo > 0;
        match self {
            StaysInIsr | NewLeader => (Set(effect.removed.into()), follower.diligent),
            HasCommitted => (Set(effect.violated.is_some().into()), true),
            HighWatermarkAdvances => (
                Set((effect.advances == Some(false)).into()),
                effect.advances.is_some(),
            ),
            Monotone => (Set(effect.lag_rose.into()), true),
            G1 => (
                ticks_while(follower.actual_leo > after.high_watermark),
                in_isr,
            ),
            LeavesIsr => {
                let fetched = matches!(action, Action::Fetch(1) | Action::Return(1));
                let premise = is_behind && !follower.diligent;
                (ticks_while(premise && !fetched), premise)
            }
            CommitsResume => {
                let is_interrupted = match action {
                    Action::Tick => !before.appended,
                    Action::Fetch(slot) | Action::Return(slot) => {
                        before.followers[usize::from(slot) - 1].known_leo >= before.high_watermark
                    }
                    Action::Append(_) | Action::Check => false,
                };
                let must_commit =
                    !is_interrupted && after.isr.count_ones() >= setting.members_to_commit();
                let is_stalled = after.high_watermark > 0 && !effect.committed;
                (
                    ticks_while(must_commit && is_stalled),
                    must_commit && is_tick,
                )
            }
            G1Strict => (ticks_while(is_behind), in_isr),
            RejoinsIsr => {
                // The fetch that adds it counts too, so an immediate return has the bound 0.
                let premise = follower.diligent && !(in_isr && before.in_isr(0));
                (ticks_while(follower.diligent && !in_isr), premise)
            }
            NoFlapping if !follower.diligent => (Set(0), false),
            NoFlapping => (if effect.removed { Increment } else { Keep }, true),
            G2 => (countdown, !in_isr),
            G2AtRemoval => (countdown, effect.removed),
            NoInstantRejoin => (Set(effect.next_fetch_joins.into()), effect.removed),
            LagDrains => {
                let drains = follower.known_leo > 0 && !matches!(action, Action::Append(_));
                (ticks_while(drains && follower.diligent), follower.diligent)
            }
            CommitsAlone => (
                ticks_while(after.isr == 1 && after.high_watermark > 0),
                after.isr == 1,
            ),
            Own(index) => {
                let Some(own) = setting.own_invariant() else {
                    return (Keep, false);
                };
                // The state before the step counts too, because no step leads into an initial state.
                let statuses = statuses(
                    &own.invariant,
                    index.into(),
                    setting,
                    (before, action, after),
                );
                let update = match (&own.invariant.within, statuses) {
                    (None, _) => Set(statuses.contains(&Status::Unmet).into()),
                    (_, [Status::Unmet, Status::Unmet, _]) => ticks_while(true),
                    (_, [_, Status::Unmet, _]) => Set(1),
                    _ => Set(0),
                };
                (update, statuses != [Status::Idle; 3])
            }
        }
    }
}

impl fmt::Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
