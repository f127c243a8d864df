//! The properties that `isrlab check isr` checks for each ISR rule.
//!
//! KAFKA-4485 reports that a leader removes a follower that keeps up. That violates [`STAYS_IN_ISR`]. The ticket
//! proposes a new rule with two promises: [`G1`] and [`G2`]. The other properties check that a rule does no other
//! harm, such as keeping a stopped follower forever. `docs/findings/isr.md` has the results.
//!
//! # How to read a property
//!
//! Each property is a [`Counter`]: a number that each step of a run updates, and a limit on that number. The limit
//! only applies in steps in which the property's *premise* is true. The field `update` has two common forms:
//!
//! - `violated_if(harm).given(premise)` is 1 after a step with the harm, and otherwise 0. The default limit is 0.
//! - `step.ticks_while(condition).given(premise)` measures how long the condition has lasted.
//!
//! For example, [`G1`] counts the ticks for which the follower has lacked a committed record. Its premise is that the
//! follower is in the ISR, and its limit is the lag time. `applies` selects the settings that can test a property, and
//! `explain` and `harm` are texts for the results.
//!
//! # Terms
//!
//! - Broker 1 is the leader, and "the follower" is broker 2. An *established* leader has not just been elected.
//! - A *tick* is the model's unit of time. The *lag time* is `replica.lag.time.max.ms`.
//! - A follower *keeps up* if it fetches all new records at least every [`Setting::gap`] ticks.
//! - Offsets are *distances* below the leader's log end offset: 0 is the log end, and a larger value is further behind.
//! - The *marked record* is the one that a property watches: see [`PropertyGroup`].
//! - *Hidden* followers stand for the rest of a larger cluster. They can hold the high watermark back at any time.
//! - A violated *guarantee* fails the check, and a *probe* only answers a question. Simulations check a *shared*
//!   guarantee too, so its name and sentence are in [`Property`].

use isrlab_checker::PropertyInfo;
use isrlab_protocol::IsrProfile;
use isrlab_protocol::properties::{Property, Subject};

use super::counter::{
    Counter, CounterInput, DEFAULTS, End, Limit, NOT_STARTED, Update, violated_if,
};
use super::setting::{PropertyGroup, Setting};
use super::state::BROKER_2_INDEX;
use super::step::Action;
use crate::property::shared;
use crate::text::{broker, counted};

/// The built-in properties, in the order of the results.
pub const ALL: [&Counter; 19] = [
    STAYS_IN_ISR,
    NEW_LEADER_KEEPS_ISR,
    HAS_COMMITTED,
    EARLIER_COMMITS,
    HIGH_WATERMARK_ADVANCES,
    MONOTONE,
    G1,
    LEAVES_ISR,
    COMMITS_RESUME,
    REJOINS_ISR,
    NO_FLAPPING,
    TOLERATES,
    G1_STRICT,
    G2,
    G2_AT_REMOVAL,
    NEW_LEADER,
    NO_INSTANT_REJOIN,
    LAG_DRAINS,
    COMMITS_ALONE,
];

/// The guarantees that no simulation decides for the user's rule. They ask for some limit, and every run has an end.
pub(super) const LIVENESS: [&Counter; 3] = [LEAVES_ISR, COMMITS_RESUME, REJOINS_ISR];

/// Tells the user how to test the guarantees about liveness without the model.
pub const LIVENESS_ADVICE: &str = "`isrlab fuzz` does not decide leaves-isr, commits-resume or rejoins-isr. \
    Test them with invariants such as full-isr (docs/guides/own-rule.md#fuzz-it)";

/// The bug of KAFKA-4485. The old rule only counts a fetch that starts at the leader's log end. With an append
/// before each fetch none does, so the leader removes a follower that reads every record.
///
/// It also covers a follower that has recovered, once its [grace](super::State::grace) has ended.
pub const STAYS_IN_ISR: &Counter = &Counter {
    info: shared(Property::StaysInIsr).given("broker 2 keeps up"),
    applies: |setting| {
        let always_keeps_up = !setting.may_stop();
        setting.may_recover() || (setting.is_established() && always_keeps_up)
    },
    update: |step| {
        let must_stay = step.keeps_up() && step.after.grace == 0;
        violated_if(must_stay && step.effect.removed).given(must_stay)
    },
    explain: |end| {
        let gap = end.setting.time(end.setting.gap);
        format!("broker 2 is outside the ISR, although it fetches at least every {gap}")
    },
    harm: Some("remove a follower from the ISR although it keeps up"),
    shows_commits: false,
    depends_on_gap: true,
    ..DEFAULTS
};

/// The ticket's first promise limits how long an ISR member can lack a committed record.
pub const G1: &Counter = &Counter {
    info: shared(Property::G1).given("broker 2 is in the ISR"),
    focus: PropertyGroup::Safety,
    applies: |setting| !setting.delays_removals,
    update: |step| {
        // These are distances, so a larger one is further behind.
        let lacks_committed = step.follower().actual_leo > step.after.high_watermark;
        step.ticks_while(lacks_committed).given(step.in_isr())
    },
    limit: Limit::LagTime,
    explain: |end| end.lasted("broker 2 is in the ISR, and has been below the high watermark"),
    ..DEFAULTS
};

/// A literal reading of the ticket's second promise. No safe rule keeps it, because a leader sees where a fetch starts,
/// and not what arrives.
///
/// The counter is above 0 while the follower's last read to the log end is within the lag time.
pub const G2: &Counter = &Counter {
    info: PropertyInfo::probe(
        "g2",
        "a follower that read all records within the last replica.lag.time.max.ms is in the ISR",
        "broker 2 is outside the ISR",
    ),
    applies: Setting::may_stop,
    // The follower of an established leader has just read to the log end.
    initial: |setting| {
        if setting.is_established() {
            read_lifetime(setting).into()
        } else {
            0
        }
    },
    update: |step| until_read_expires(step).given(!step.in_isr()),
    explain: |end| {
        // The counter has the ticks that are left until the read expires.
        let expiry_tick = end.tick + u32::from(end.value);
        let read_tick = expiry_tick - u32::from(read_lifetime(end.setting));
        let time = end.setting.time(read_tick);
        format!("broker 2 is outside the ISR, although it had read all records at {time}")
    },
    ..DEFAULTS
};

/// Returns the number of ticks after which a read is older than the lag time.
fn read_lifetime(setting: &Setting) -> u8 {
    setting.lag + 1
}

/// Counts down the ticks until the follower's last read to the log end is older than the lag time.
fn until_read_expires(step: &CounterInput<'_>) -> Update {
    if step.effect.reached_leo {
        Update::Set(read_lifetime(step.setting))
    } else if step.action == Action::Tick {
        Update::Decrement
    } else {
        Update::Keep
    }
}

/// The part of [`G2`] that is about removals. The ticket's rule violates it only after a partial read.
pub const G2_AT_REMOVAL: &Counter = &Counter {
    info: PropertyInfo::probe(
        "g2-at-removal",
        "without an election, no follower is removed within replica.lag.time.max.ms of reading all records",
        "broker 2 is removed",
    ),
    applies: |setting| setting.is_established() && setting.may_stop(),
    update: |step| until_read_expires(step).given(step.effect.removed),
    ..*G2
};

/// Measures the price of a rule that removes slow followers quickly: it removes healthy ones after a short hiccup too.
///
/// The time starts at the follower's last fetch at the log end. It never fails.
pub const TOLERATES: &Counter = &Counter {
    info: PropertyInfo::probe(
        "tolerates",
        "a follower at the log end that stops or slows stays in the ISR for at least this long",
        "broker 2 is removed",
    ),
    focus: PropertyGroup::Safety,
    applies: |setting| setting.may_stop() && !setting.restarts && !setting.delays_removals,
    // The follower of an established leader has just fetched at the log end.
    initial: |setting| {
        if setting.is_established() {
            0
        } else {
            NOT_STARTED
        }
    },
    update: |step| {
        let was_at_log_end = step.before.followers[BROKER_2_INDEX].actual_leo == 0;
        let update = if step.action.is_fetch_of_broker_2() && was_at_log_end {
            Update::Set(0)
        } else if step.effect.was_due_earlier {
            // A real check can come just after the previous tick. So the result does not grow with the length of a tick.
            Update::Decrement
        } else {
            step.ticks_while(true)
        };
        update.given(step.effect.removed)
    },
    limit: Limit::Shortest,
    explain: |end| {
        let time = end.setting.time(end.value);
        let qualifier = if end.effect.was_due_earlier {
            "just over "
        } else {
            ""
        };
        format!(
            "broker 2 is outside the ISR, which is possible {qualifier}{time} after its last fetch at the log end"
        )
    },
    ..DEFAULTS
};

/// A stronger reading of [`G1`]. No rule keeps it, because the ISR check only runs periodically.
pub const G1_STRICT: &Counter = &Counter {
    info: PropertyInfo::probe(
        "g1-strict",
        "without an election, ISR members have every record older than replica.lag.time.max.ms",
        "broker 2 is in the ISR",
    ),
    focus: PropertyGroup::RecordAge,
    // The state lacks the age of records from before an election.
    applies: Setting::is_established,
    update: |step| {
        step.ticks_while(step.lacks_marked_record())
            .given(step.in_isr())
    },
    limit: Limit::LagTime,
    explain: |end| {
        let age = end.setting.time(end.value);
        format!("broker 2 is in the ISR, and lacks a record that is {age} old")
    },
    ..DEFAULTS
};

/// Asks whether [`STAYS_IN_ISR`] also holds after an election.
pub const NEW_LEADER: &Counter = &Counter {
    info: PropertyInfo::probe(
        "new-leader",
        "a new leader never removes a follower that keeps up",
        "broker 2 keeps up",
    ),
    applies: |setting| !setting.is_established() && !setting.may_stop(),
    harm: None,
    shows_commits: true,
    ..*STAYS_IN_ISR
};

/// The part of [`NEW_LEADER`] that Kafka promises since KAFKA-4441.
///
/// The counter is 1 while broker 2 has been in the ISR since the election, and 0 once it was outside. A removal adds 1,
/// so only the removal of an original member exceeds the limit. This needs no further field in the state.
const NEW_LEADER_KEEPS_ISR: &Counter = &Counter {
    info: shared(Property::NewLeaderKeepsIsr).given("broker 2 keeps up in the ISR of a new leader"),
    // Each release with the rule of post-4485 has the fix.
    is_promised: |setting| {
        setting.reset.counts_members_as_caught_up() || setting.isr_profile == IsrProfile::Post4485
    },
    applies: |setting| (NEW_LEADER.applies)(setting) && setting.reset.counts_members_as_caught_up(),
    initial: |_| 1,
    update: |step| {
        let was_member = step.was_in_isr();
        Update::count_while(step.effect.removed, was_member).given(was_member)
    },
    limit: Limit::One,
    explain: |end| {
        if end.effect.removed {
            (NEW_LEADER.explain)(end)
        } else {
            "broker 2 is still in the ISR".into()
        }
    },
    harm: Some("remove an ISR member that has kept up since the election"),
    ..*NEW_LEADER
};

/// Checks each [`StepInvariant`](super::StepInvariant). Together with [`EARLIER_COMMITS`], this makes it safe to elect
/// any ISR member. Both must also hold if a removal is late: see [`Setting::delays_removals`].
pub const HAS_COMMITTED: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "has-committed",
        "ISR members have all records below the high watermark, which never falls",
        "a step was taken",
    ),
    focus: PropertyGroup::Safety,
    update: |step| violated_if(step.effect.violated.is_some()).in_every_step(),
    explain: explain_member_behind,
    harm: Some("have a follower in the ISR that lacks committed records"),
    ..DEFAULTS
};

/// Says which member violates [`HAS_COMMITTED`].
fn explain_member_behind(end: &End<'_>) -> String {
    let Some(member) = end.member_behind else {
        // No rule can cause this, only a bug in the leader.
        let invariant = end.effect.violated.expect("it set the counter").sentence();
        return format!("the last step has violated \"{invariant}\"");
    };

    let state = if member.has_joined {
        "joined"
    } else {
        "is in the ISR"
    };
    let position = match member.fetch_offset {
        Some(offset) => format!("fetch offset {offset},"),
        None => "a log that ends".to_owned(),
    };
    format!(
        "{} {state} with {position} below the high watermark {}",
        broker(member.slot),
        end.high_watermark
    )
}

/// A new leader's high watermark can be too low, so a follower that reaches it can still lack committed records. If
/// that follower joins the ISR and is elected, they are lost. Kafka 2.0.1 fixed this (KAFKA-7128).
pub const EARLIER_COMMITS: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "earlier-commits",
        "after an election, ISR members have the previous leader's commits",
        "broker 2 is in the ISR of a new leader",
    ),
    focus: PropertyGroup::Safety,
    applies: |setting| !setting.is_established() && setting.may_stop(),
    update: |step| violated_if(step.lacks_marked_record() && step.in_isr()).given(step.in_isr()),
    explain: |end| {
        format!(
            "broker 2 is in the ISR, and lacks record {}, which the previous leader committed",
            end.marked_record
        )
    },
    background: |_| Some("If broker 2 is elected now, a committed record is lost.".to_owned()),
    harm: Some("let a follower join the ISR without records that the previous leader committed"),
    ..DEFAULTS
};

/// Finds a leader that commits too late.
const HIGH_WATERMARK_ADVANCES: &Counter = &Counter {
    info: shared(Property::HighWatermarkAdvances),
    is_promised: |setting| {
        Property::HighWatermarkAdvances.applies(&Subject::of(&setting.profile()))
    },
    // Hidden followers hold the high watermark back without a reason.
    applies: |setting| setting.hidden == 0,
    update: |step| {
        // `step.rs` tests the election, and the steps that append records or raise a fetch offset.
        let is_tested = step.effect.advances.is_some();
        let is_stuck = step.effect.advances == Some(false);
        violated_if(is_stuck).given(is_tested)
    },
    explain: |_| "the high watermark is below every replica that it may wait for".into(),
    ..DEFAULTS
};

/// Finds a lag that jumps: by more records than a step appends, or by more time than the step takes.
const MONOTONE: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "monotone",
        "a follower's lag grows only as records arrive or time passes",
        "a step was taken",
    ),
    // A follower that loses records does fall behind.
    applies: |setting| !setting.restarts,
    // `lag_rose` in `step.rs` compares the lags before and after the step.
    update: |step| violated_if(step.effect.lag_rose).in_every_step(),
    explain: |_| "a follower's lag has risen without an append, or faster than the clock".into(),
    ..DEFAULTS
};

/// Rejects the trivial fix, which is to remove no follower.
pub const LEAVES_ISR: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "leaves-isr",
        "a stopped follower that lacks records leaves the ISR within a limited time",
        "broker 2 may stop fetching, is in the ISR and lacks records",
    ),
    applies: Setting::may_stop,
    update: |step| {
        let is_behind = step.lags_in_isr() && !step.keeps_up();
        let fetches = step.action.is_fetch_of_broker_2();
        step.ticks_while(is_behind && !fetches).given(is_behind)
    },
    limit: Limit::FiniteTime,
    explain: |end| end.lasted("broker 2 is in the ISR, and has lacked records without fetching"),
    harm: Some("keep a stopped follower in the ISR forever"),
    ..DEFAULTS
};

/// Rejects a rule that waits for a follower that falls further and further behind.
///
/// With real followers, this times the marked record until its commit. A producer stops appending while its records
/// wait. So a follower that was a member at the append must not hold the record back, whatever the producer does.
///
/// Kafka also waits for some followers outside the ISR, and needs another append to end that wait (the defect
/// `produce-stall`). So any other delay only counts under *load*, which is an append in every tick.
pub const COMMITS_RESUME: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "commits-resume",
        "a stopped or slow follower delays a commit for a limited time",
        "the ISR has enough members, and a tick with an append or a waiting record ends",
    ),
    focus: PropertyGroup::RecordAge,
    update: |step| {
        let CounterInput {
            setting,
            before,
            after,
            ..
        } = step;

        // A tick that ends without an append interrupts the load. That restarts the count, unless there are holders.
        let is_tick = step.action == Action::Tick;
        let is_timed = !is_tick || before.appended || before.holders != 0;
        let must_commit = is_timed && after.isr_size() >= setting.members_to_commit();
        let is_waiting = must_commit && after.is_below_mark(after.high_watermark);

        let adds_delay = if setting.hidden == 0 {
            is_tick
        } else {
            blocks_commit(step)
        };
        Update::count_while(adds_delay, is_waiting).given(must_commit && is_tick)
    },
    limit: Limit::FiniteDelay,
    explain: |end| {
        let record = end.marked_record;
        match end.setting.hidden {
            0 if end.has_holders => {
                end.lasted(&format!("record {record} has waited for its commit"))
            }
            0 => end.lasted(&format!(
                "record {record} has waited for its commit under load"
            )),
            _ => format!(
                "the commit of record {record} has been blocked {} by broker 2",
                counted(end.value, "time")
            ),
        }
    },
    background: |end| {
        end.has_holders.then(|| {
            format!(
                "The follower was in the ISR when record {} was appended, so the commit must not need further appends.",
                end.marked_record
            )
        })
    },
    harm: Some("let a stopped or slow follower delay commits without limit"),
    ..DEFAULTS
};

/// Whether broker 2 blocks the marked record after an ISR check, or at an append from outside the ISR.
///
/// Hidden followers can delay a record forever, so its waiting time says nothing. [`COMMITS_RESUME`] counts these
/// events instead. A limit on them implies a limit on the time in a real cluster:
///
/// 1. Each follower has only a few of these events, so there is a check period without any.
/// 2. In that period, only ISR members block the record at an append.
/// 3. The next ISR check removes all members that still block the record, and so commits it.
///
/// This relies on [`HAS_COMMITTED`]: a member that stays cannot stop blocking a record that it lacks.
fn blocks_commit(step: &CounterInput<'_>) -> bool {
    if step.action == Action::Check {
        // A holder blocks the record until the leader evaluates its high watermark again, which a check need not do.
        step.effect.blocks_mark || step.after.holders != 0
    } else {
        step.effect.blocks_mark && !step.in_isr()
    }
}

/// Rejects a rule that never lets a recovered follower back in.
///
/// The ticket's rule violates this: a leader that is alone commits each record before the follower can fetch it.
pub const REJOINS_ISR: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "rejoins-isr",
        "a follower that keeps up again rejoins the ISR within a limited time",
        "broker 2 keeps up outside the ISR",
    ),
    applies: Setting::may_recover,
    update: |step| {
        let waits = step.keeps_up() && !step.in_isr();
        // The fetch that adds the follower counts too, so an immediate return has the bound 0.
        let has_waited = step.keeps_up() && !step.was_in_isr();
        step.ticks_while(waits).given(waits || has_waited)
    },
    limit: Limit::FiniteTime,
    explain: |end| end.lasted("broker 2 has kept up outside the ISR"),
    harm: Some("keep a recovered follower out of the ISR forever"),
    depends_on_gap: true,
    ..DEFAULTS
};

/// The symptom of KAFKA-4485: the ISR shrinks and expands again and again.
pub const NO_FLAPPING: &Counter = &Counter {
    info: PropertyInfo::guarantee(
        "no-flapping",
        "a follower that keeps up again is removed only a limited number of times",
        "broker 2 keeps up",
    ),
    applies: Setting::may_recover,
    update: |step| Update::count_while(step.effect.removed, step.keeps_up()).given(step.keeps_up()),
    limit: Limit::FiniteRemovals,
    explain: |end| {
        let removals = counted(end.value, "removal");
        format!("broker 2 has had {removals} while it kept up")
    },
    harm: Some("remove and add the same healthy follower without end"),
    depends_on_gap: true,
    ..DEFAULTS
};

/// Asks whether a follower can meet the conditions for leaving and for joining the ISR at the same time.
const NO_INSTANT_REJOIN: &Counter = &Counter {
    info: PropertyInfo::probe(
        "no-instant-rejoin",
        "a fetch right after a removal does not undo it",
        "broker 2 is removed",
    ),
    is_optional: true,
    applies: Setting::may_stop,
    update: |step| violated_if(step.effect.next_fetch_joins).given(step.effect.removed),
    explain: |_| "a fetch would add broker 2 to the ISR again".into(),
    ..DEFAULTS
};

/// Measures how long the leader still sees a lag after the last append.
const LAG_DRAINS: &Counter = &Counter {
    info: PropertyInfo::probe(
        "lag-drains",
        "without appends, the lag of a follower that keeps up reaches 0 within a limited time",
        "broker 2 keeps up",
    ),
    is_optional: true,
    applies: Setting::may_recover,
    update: |step| {
        let has_lag = step.follower().known_leo > 0;
        let drains = has_lag && step.action.batches().is_none();
        step.ticks_while(drains && step.keeps_up())
            .given(step.keeps_up())
    },
    limit: Limit::FiniteTime,
    explain: |end| end.lasted("broker 2 has kept up") + " without an append, and its lag is not 0",
    ..DEFAULTS
};

/// Measures how long a leader that is the only ISR member leaves records uncommitted.
const COMMITS_ALONE: &Counter = &Counter {
    info: PropertyInfo::probe(
        "commits-alone",
        "a leader that is alone in the ISR commits all its records within a limited time",
        "the leader is alone in the ISR",
    ),
    is_optional: true,
    applies: |setting| setting.may_stop() && setting.hidden == 0,
    update: |step| {
        let is_alone = step.after.isr.count_ones() == 1;
        let has_uncommitted = step.after.high_watermark > 0;
        step.ticks_while(is_alone && has_uncommitted)
            .given(is_alone)
    },
    limit: Limit::FiniteTime,
    explain: |end| end.lasted("broker 1 has been alone in the ISR with uncommitted records"),
    ..DEFAULTS
};
