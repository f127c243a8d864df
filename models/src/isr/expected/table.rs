//! The table of formulas.
//!
//! D is the lag time, P the period of the ISR check, and F the longest gap between two fetches of a
//! *diligent* (regularly fetching) follower, all in ticks. w is the most records appended per tick,
//! and M is `replica.lag.max.messages`. b is the most records per fetch, K the largest backlog, and
//! n the number of followers.
//!
//! KAFKA-4485 promises two guarantees. G1: the log end of a follower in the ISR has reached the
//! high watermark within the lag time. G2: a follower is only removed if no fetch has reached the
//! log end within the lag time.

use isrlab_sim::protocol::IsrCriterion::{
    self, EpochStart, EqualLeo, MaxMessages, Post4485, Pre4485, Proposed4485,
};
use isrlab_sim::protocol::NewLeaderReset;

use super::Predicted::{Exactly, Never, Unbounded};
use super::formulas::{
    Wide, back_after_backlog, checks_apart, keeps_up, keeps_up_after_any_gap,
    last_read_before_message_limit, last_read_before_message_limit_if_limited, resets_members,
    returning_is_removed, survives_election, unlimited_reads,
};
use super::{Expectation, Predicted, removable};
use crate::isr::measure::Measure as M;
use crate::isr::setting::Behaviour::{Any, Diligent, Returning};
use crate::isr::setting::Start::{Election, Established};
use crate::isr::setting::{Behaviour, Setting, Start};

const ALL: &[IsrCriterion] = &IsrCriterion::ALL;
/// KAFKA-4485 as merged, and what came after it.
const MERGED: &[IsrCriterion] = &[Post4485, EpochStart, EqualLeo];
/// The rules whose high watermark only waits for members of the ISR.
const ISR_ONLY: &[IsrCriterion] = &[MaxMessages, Pre4485, Proposed4485];
/// The behaviours in which the follower may stop fetching.
const MAY_STOP: &[Behaviour] = &[Any, Returning];
const EVERY: &[Behaviour] = &Behaviour::ALL;
/// The behaviours in which the follower is diligent, or can become so.
const NEEDS_DILIGENCE: &[Behaviour] = &[Diligent, Returning];

fn always(_: &Setting) -> bool {
    true
}

fn one_follower(setting: &Setting) -> bool {
    setting.followers == 1
}

fn exactly(value: u32) -> Predicted {
    Exactly(u8::try_from(value).expect("bounds of small settings are small"))
}

fn yes_if(condition: bool) -> Predicted {
    Exactly(u8::from(condition))
}

#[allow(clippy::too_many_arguments, reason = "one argument a column")]
const fn row(
    measure: M,
    criteria: &'static [IsrCriterion],
    behaviours: &'static [Behaviour],
    start: Option<Start>,
    only_if: fn(&Setting) -> bool,
    formula: &'static str,
    value: fn(Wide<'_>) -> Predicted,
    why: &'static str,
) -> Expectation {
    Expectation {
        measure,
        criteria,
        behaviours,
        start,
        only_if,
        formula,
        value,
        why,
    }
}

/// The `why` of a row in which a follower joins the ISR only because the HW is held back.
const JOINED_BY_CHANCE: &str = "it joins at its first fetch because the other follower holds the HW back; the next check \
     removes it because its caught-up time is from before the election";

/// The expected results. The first row that applies to a setting counts.
///
/// The columns are the arguments of `row`. The question numbers are those of `--question`. A
/// formula that ends in "if not" applies if an established leader cannot remove a diligent
/// follower.
#[rustfmt::skip]
pub static TABLE: &[Expectation] = &[
    // Question 1: G1 as the ticket words it.
    row(M::KnownBelowHighWatermark, ALL, EVERY, Some(Established), always, "0", |_| Exactly(0),
        "the HW is the smallest known LEO of the members, and a follower only joins at or above it"),
    row(M::KnownBelowHighWatermark, ALL, MAY_STOP, Some(Election), resets_members,
        "P − 1", |s| exactly(s.period - 1),
        "a member whose times were reset leaves at the first check"),
    row(M::KnownBelowHighWatermark, ALL, MAY_STOP, Some(Election), always,
        "D + P", |s| exactly(s.lag + s.period),
        "a member that never fetches from the new leader stays until it is out of sync"),
    row(M::KnownBelowHighWatermark, ALL, &[Diligent], Some(Election), resets_members,
        "min(F, P) − 1", |s| exactly(s.gap.min(s.period) - 1),
        "until its first fetch or the first check"),
    row(M::KnownBelowHighWatermark, ALL, &[Diligent], Some(Election), always,
        "F − 1", |s| exactly(s.gap - 1),
        "until its first fetch"),
    // Question 1: G1 read more strictly, as the age of the oldest missing record.
    row(M::BehindByHeld, ALL, MAY_STOP, None, always, "D + P", |s| exactly(s.lag + s.period),
        "it stops at a fetch; the first check more than D later removes it"),
    row(M::BehindByHeld, ALL, &[Diligent], None, always,
        "min(F, D + P)", |s| exactly(s.gap.min(s.lag + s.period)),
        "it has all records that the leader had at its last fetch"),
    row(M::BehindByKnown, &[Pre4485], MAY_STOP, None, always,
        "D + P", |s| exactly(s.lag + s.period),
        "only a fetch at the LEO counts, and after it the leader knows the follower's true LEO"),
    row(M::BehindByKnown, &[Pre4485], &[Diligent], None, always,
        "min(2F, D + P)", |s| exactly((2 * s.gap).min(s.lag + s.period)),
        "a fetch confirms the records of the previous fetch; a fetch at the LEO must lie within D + P"),
    row(M::BehindByKnown, &[Proposed4485, MaxMessages], MAY_STOP, None, always,
        "D + P + n·P·(⌊D/P⌋ + 1)", |s| exactly(s.lag + s.period + s.followers * checks_apart(s)),
        "two consecutive gaps are each just too short for a removal; with two followers it can spend a third \
         gap outside the ISR"),
    row(M::BehindByKnown, &[Proposed4485, MaxMessages], &[Diligent], None, one_follower,
        "min(2F, D + P + P·(⌊D/P⌋ + 1))", |s| exactly((2 * s.gap).min(s.lag + s.period + checks_apart(s))),
        "a fetch confirms the records of the previous fetch"),
    row(M::BehindByKnown, &[Proposed4485, MaxMessages], &[Diligent], None, always,
        "min(2F, F + D + P)", |s| exactly(s.gap + s.gap.min(s.lag + s.period)),
        "a fetch confirms the records of the previous fetch"),
    row(M::BehindByKnown, MERGED, MAY_STOP, None, always, "unbounded", |_| Unbounded,
        "the HW waits for a follower outside the ISR, which then stops; without appends the HW is not updated, \
         so the follower's next fetch is at the HW and lets it join, however old its offset is"),
    row(M::BehindByKnown, MERGED, &[Diligent], None, always,
        "min(2F, max(D, F) + P)", |s| exactly((2 * s.gap).min(s.lag.max(s.gap) + s.period)),
        "a fetch confirms the records of the previous fetch, and counts from the time of that fetch"),
    // Question 2: can a diligent follower be removed?
    row(M::DiligentRemoved, ALL, &[Diligent], Some(Established), |s| !keeps_up(s),
        "1 as b < w(F + 1)", |_| Exactly(1),
        "appends of F + 1 ticks can lie between two of its fetches, so a follower that reads at most w·F \
         records in a fetch can keep a backlog forever"),
    row(M::DiligentRemoved, ALL, &[Diligent], Some(Established), always,
        "max-messages: F > D or w(2F + 1) > M; pre-4485: always; proposed-4485: F > D; else 2F > D", |s| yes_if(removable(s.setting)),
        "under pre-4485 it is never at the LEO if a record is appended before each fetch; the merged rule counts \
         from the fetch before the last, which can be 2F ago"),
    row(M::DiligentRemoved, MERGED, &[Diligent], Some(Election), |s| !resets_members(s) && one_follower(s),
        "2F > D", |s| yes_if(removable(s.setting)),
        "members start as caught up now"),
    row(M::DiligentRemoved, MERGED, &[Diligent], Some(Election), |s| !resets_members(s), "1", |_| Exactly(1),
        JOINED_BY_CHANCE),
    row(M::DiligentRemoved, ALL, &[Diligent], Some(Election), always, "1", |_| Exactly(1),
        "a time that was reset, or is from an earlier term, applies until a fetch updates it"),
    row(M::DiligentRemoved, &[MaxMessages], &[Returning], Some(Established), unlimited_reads,
        "F > D or w(2F + 1) > M or its last read before a removal can be F or less ago", |s| yes_if(returning_is_removed(s.setting)),
        "it may come back with more than M records missing"),
    row(M::DiligentRemoved, &[Proposed4485], &[Returning], Some(Established), keeps_up_after_any_gap,
        "F > D", |s| yes_if(removable(s.setting)),
        "each of its fetches meets the ISR rule"),
    row(M::DiligentRemoved, ALL, &[Returning], None, always, "1", |_| Exactly(1),
        "its first fetch after a pause does not undo the pause; the next check may come before its second"),
    // Question 3: G2 at the time of a removal.
    row(M::ReadBeforeRemoval, &[MaxMessages], &[Diligent], Some(Established), |s| s.reads.is_some() && keeps_up(s),
        "as with unlimited reads", |s| last_read_before_message_limit(s.setting),
        "its backlog does not grow"),
    row(M::ReadBeforeRemoval, &[MaxMessages], NEEDS_DILIGENCE, Some(Established), |s| s.reads.is_some(),
        "at least min(⌊(M − b)/w⌋, D + 1), and no less than with unlimited reads", |s| last_read_before_message_limit_if_limited(s.setting),
        "when a read of b records reaches the LEO, the leader does not yet know that the follower has them"),
    row(M::ReadBeforeRemoval, ALL, NEEDS_DILIGENCE, Some(Established), |s| !keeps_up(s), "0", |_| Exactly(0),
        "it catches up in the very tick of the check that removes it"),
    row(M::ReadBeforeRemoval, &[MaxMessages], EVERY, Some(Established), unlimited_reads,
        "least t₃ − t₂ with w(t₃ − t₁ + 1) > M or t₃ − t₂ > D, over all positions of the checks", |s| last_read_before_message_limit(s.setting),
        "its last fetches are at t₁ and t₂, and the check is at t₃"),
    row(M::ReadBeforeRemoval, &[Pre4485], EVERY, None, always, "0", |_| Exactly(0),
        "refutes G2: it reads up to the LEO at every fetch, the last one in the tick of its removal"),
    row(M::ReadBeforeRemoval, &[Proposed4485], MAY_STOP, Some(Established), keeps_up_after_any_gap,
        "D + 1", |s| exactly(s.lag + 1),
        "G2 holds exactly: every read that reaches the LEO meets the ISR rule"),
    row(M::ReadBeforeRemoval, &[Proposed4485], &[Diligent], Some(Established), always,
        "D + 1 if F > D, else never", |s| if removable(s.setting) { exactly(s.lag + 1) } else { Never },
        "G2 holds exactly: every read that reaches the LEO meets the ISR rule"),
    row(M::ReadBeforeRemoval, MERGED, &[Diligent], None, |s| survives_election(s) && !(s.start == Election && s.followers == 2),
        "max(0, D + 1 − F) if 2F > D, else never", |s| if removable(s.setting) { exactly((s.lag + 1).saturating_sub(s.gap)) } else { Never },
        "a read counts from the fetch before it, up to F earlier"),
    row(M::ReadBeforeRemoval, ALL, EVERY, None, always, "0", |_| Exactly(0),
        "the read in the tick of its removal counts only from the fetch before it, or not at all"),
    // Question 3: how long a diligent follower stays outside the ISR.
    row(M::Outside, MERGED, &[Returning], Some(Established), |s| s.reads.is_some() && keeps_up(s),
        "F·(2 + ⌈(K + w − b)/(b − wF)⌉) if 2F ≤ D, else unbounded", |s| if removable(s.setting) { Unbounded } else { exactly(back_after_backlog(s.setting)) },
        "it reads its backlog while the producer continues, and needs two more fetches"),
    row(M::Outside, MERGED, &[Returning], None, keeps_up,
        "2F if 2F ≤ D, else unbounded", |s| if removable(s.setting) { Unbounded } else { exactly(2 * s.gap) },
        "the HW waits for it from its second fetch on, so it joins at its third"),
    row(M::Outside, MERGED, &[Diligent], Some(Election), unlimited_reads,
        "3F − 1 if 2F ≤ D, else unbounded", |s| if removable(s.setting) { Unbounded } else { exactly(3 * s.gap - 1) },
        "it joins at its third fetch from the new leader"),
    row(M::Outside, ALL, &[Diligent], Some(Established), |s| keeps_up(s) && !removable(s),
        "never", |_| Never,
        "it is never removed"),
    row(M::Outside, ALL, NEEDS_DILIGENCE, None, always, "unbounded", |_| Unbounded,
        "a leader that is alone in the ISR commits immediately, and a fetch is at the HW only if nothing was appended since the \
         one before"),
    // Question 4: can a follower leave and rejoin the ISR repeatedly?
    row(M::LastFetchWouldJoin, &[Proposed4485], &[Diligent], Some(Election), always,
        "1 if F > D, else 0", |s| yes_if(removable(s.setting)),
        "it has no last fetch if it is removed before its first"),
    row(M::NextFetchJoinsAfter, &[MaxMessages], &[Diligent], Some(Established), one_follower,
        "1 if F > D or w(F + 1) > M, else 0; never if not removed", |s| if removable(s.setting) { yes_if(s.gap > s.lag || s.writes * (s.gap + 1) > s.messages_max) } else { Never },
        "a leader that is alone in the ISR commits everything, so only records from before its last fetch can cause such a removal"),
    row(M::LastFetchWouldJoin, ALL, &[Diligent], None, never_removed, "never if not removed", |_| Never,
        "it is never removed"),
    row(M::NextFetchWouldJoin, ALL, &[Diligent], None, never_removed, "never if not removed", |_| Never,
        "it is never removed"),
    row(M::NextFetchJoinsAfter, ALL, &[Diligent], None, never_removed, "never if not removed", |_| Never,
        "it is never removed"),
    row(M::LastFetchWouldJoin, ALL, EVERY, None, always, "1", |_| Exactly(1),
        "a member's known LEO is at or above the HW, and that is the join test"),
    row(M::NextFetchWouldJoin, ALL, EVERY, None, always, "1", |_| Exactly(1),
        "its next fetch offset is the LEO at its last fetch, which is not below the HW"),
    row(M::NextFetchJoinsAfter, ALL, EVERY, None, always, "1", |_| Exactly(1),
        "the HW only rises to the LEO of the other members, and there may be no append since its last fetch"),
    row(M::Removals, &[Pre4485], NEEDS_DILIGENCE, None, always, "unbounded", |_| Unbounded,
        "it flaps forever: it joins when the producer pauses for a tick, and leaves after D without a pause"),
    row(M::Removals, ALL, NEEDS_DILIGENCE, None, |s| !keeps_up(s) || removable(s),
        "unbounded if a diligent follower can be removed", |_| Unbounded,
        "it flaps forever"),
    row(M::Removals, ALL, &[Diligent], Some(Established), always, "0 if not", |_| Exactly(0),
        "it is never removed"),
    row(M::Removals, MERGED, &[Diligent], Some(Election), |s| !resets_members(s) && one_follower(s),
        "0 if not", |_| Exactly(0),
        "members start as caught up now"),
    row(M::Removals, MERGED, &[Diligent], Some(Election), |s| resets_members(s) && !one_follower(s) && s.period < 2 * s.gap,
        "2 if not, with n = 2 and P < 2F", |_| Exactly(2),
        "once before its first fetch, and once more after it joined by chance"),
    row(M::Removals, &[Proposed4485], &[Returning], Some(Established), keeps_up_after_any_gap,
        "0 if not", |_| Exactly(0),
        "each of its fetches meets the ISR rule"),
    row(M::Removals, &[MaxMessages], &[Returning], Some(Established), unlimited_reads,
        "1 if its last read before a removal can be F or less ago, else 0", |s| yes_if(returning_is_removed(s.setting)),
        "it may come back with more than M records missing"),
    row(M::Removals, ALL, NEEDS_DILIGENCE, None, always, "1 if not", |_| Exactly(1),
        "at most once: because of the pause, or of a time from before the election"),
    // Questions 5 and 6: the invariants, and how lag rises and returns to 0.
    row(M::InvariantViolated, ALL, EVERY, None, always, "0", |_| Exactly(0),
        "no step violates an invariant"),
    row(M::LagRises, ALL, EVERY, None, always, "0", |_| Exactly(0),
        "lag only rises by appends and by time"),
    row(M::DrainByHeld, ALL, NEEDS_DILIGENCE, None, unlimited_reads, "F", |s| exactly(s.gap),
        "its next fetch returns all records"),
    row(M::DrainByKnown, ALL, NEEDS_DILIGENCE, None, unlimited_reads, "2F", |s| exactly(2 * s.gap),
        "its next fetch returns all records, and the one after confirms them"),
    // The cost of a high watermark that waits for followers outside the ISR.
    row(M::AloneUncommitted, ALL, &[Diligent], Some(Established), never_removed, "never", |_| Never,
        "the first follower is always a member"),
    row(M::AloneUncommitted, ISR_ONLY, EVERY, None, always, "0", |_| Exactly(0),
        "a leader that is alone in the ISR commits immediately"),
    row(M::AloneUncommitted, MERGED, MAY_STOP, None, always, "unbounded", |_| Unbounded,
        "the HW waits for a recently caught-up follower outside the ISR; if that stops, the HW is not \
         updated until the next fetch or append"),
    row(M::AloneUncommitted, MERGED, &[Diligent], None, one_follower, "F", |s| exactly(s.gap),
        "until the follower's next fetch, which lets it join"),
    row(M::AloneUncommitted, &[EqualLeo], &[Diligent], None, |s| s.gap > 2 * s.lag,
        "2F − D − 1 for F > 2D", |s| exactly(2 * s.gap - s.lag - 1),
        "from 2.4 on a fetch that changes nothing does not raise the HW"),
    row(M::AloneUncommitted, MERGED, &[Diligent], Some(Established), always,
        "F + min(2F − D, D) − 1", |s| exactly(s.gap + (2 * s.gap - s.lag).min(s.lag) - 1),
        "the other follower is outside the ISR too, and may hold the HW back next"),
    row(M::AloneUncommitted, MERGED, &[Diligent], Some(Election), always,
        "F + min(F, D) − 1", |s| exactly(s.gap + s.gap.min(s.lag) - 1),
        "the other follower is outside the ISR too, and may hold the HW back next"),
];

/// Whether a diligent follower is never removed.
fn never_removed(setting: &Setting) -> bool {
    let established_leader_keeps_it = keeps_up(setting) && !removable(setting);
    let merged = MERGED.contains(&setting.criterion);
    established_leader_keeps_it
        && match setting.start {
            Established => true,
            Election => {
                merged && setting.reset != NewLeaderReset::ForgetAll && setting.followers == 1
            }
        }
}
