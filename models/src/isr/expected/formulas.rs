//! The longer formulas of the table, and the conditions that its rows share.
//!
//! D is the lag time, P the period of the ISR check, and F the longest gap between two fetches of a
//! *diligent* (regularly fetching) follower, all in ticks. w is the most records appended per tick,
//! and M is `replica.lag.max.messages`. b is the most records per fetch, K the largest backlog, and
//! n the number of followers.

use isrlab_sim::protocol::{IsrCriterion, NewLeaderReset};

use super::Predicted::{self, Exactly, Never};
use super::removable;
use crate::isr::setting::{Behaviour, Setting, Start};

/// The numbers of a [`Setting`] as `u32`, so that formulas do not overflow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wide<'a> {
    pub setting: &'a Setting,
    pub lag: u32,
    pub period: u32,
    pub gap: u32,
    pub writes: u32,
    pub messages_max: u32,
    pub followers: u32,
}

impl Setting {
    pub(super) fn wide(&self) -> Wide<'_> {
        Wide {
            setting: self,
            lag: self.lag.into(),
            period: self.period.into(),
            gap: self.gap.into(),
            writes: self.writes.into(),
            messages_max: self.messages_max.into(),
            followers: self.followers.into(),
        }
    }
}

pub(super) fn unlimited_reads(setting: &Setting) -> bool {
    setting.reads.is_none()
}

/// Whether a diligent follower reads fast enough for its rule.
///
/// Rules that compare with the LEO need every read to reach it. The appends of F + 1 ticks can lie
/// between two fetches that are F ticks apart, so b ≥ w(F + 1). `max-messages` allows a backlog
/// that does not grow, so b ≥ wF.
pub(super) fn keeps_up(setting: &Setting) -> bool {
    let wide = setting.wide();
    let ticks = match setting.criterion {
        IsrCriterion::MaxMessages => wide.gap,
        _ => wide.gap + 1,
    };
    setting
        .reads
        .is_none_or(|reads| u32::from(reads.records) >= wide.writes * ticks)
}

/// Whether every read of a member reaches the LEO, after any gap that does not remove it. One of
/// two followers may join with any backlog while the other holds the high watermark back.
pub(super) fn keeps_up_after_any_gap(setting: &Setting) -> bool {
    let wide = setting.wide();
    let member_backlog_max = wide.writes * (wide.lag + wide.period + 1);
    setting.reads.is_none_or(|reads| {
        let backlog = u32::from(reads.backlog);
        let backlog_max = if setting.followers == 1 {
            backlog.min(member_backlog_max)
        } else {
            backlog
        };
        u32::from(reads.records) >= backlog_max
    })
}

/// Whether a new leader also resets the times of ISR members to never.
pub(super) fn resets_members(setting: &Setting) -> bool {
    setting.reset == NewLeaderReset::ForgetAll
}

/// Whether the members start with a recent caught-up time.
pub(super) fn survives_election(setting: &Setting) -> bool {
    setting.start == Start::Established || !resets_members(setting)
}

/// Returns P·(⌊D/P⌋ + 1): the time from a fetch in the tick of an ISR check to the first check that
/// can remove the follower.
pub(super) fn checks_apart(wide: Wide<'_>) -> u32 {
    wide.period * (wide.lag / wide.period + 1)
}

/// Returns the ticks that a follower with a backlog of K stays outside the ISR. It reads b records
/// in each fetch, and w(jF + 1) are appended up to its j-th fetch. After a read has reached the
/// LEO, it needs two more fetches.
pub(super) fn back_after_backlog(setting: &Setting) -> u32 {
    let wide = setting.wide();
    let reads = setting.reads.expect("reads are limited");
    let (records, backlog) = (u32::from(reads.records), u32::from(reads.backlog));
    let to_read = (backlog + wide.writes).saturating_sub(records);
    wide.gap * (2 + to_read.div_ceil(records - wide.writes * wide.gap))
}

/// Returns the smallest age of the last read at a removal under `max-messages`.
///
/// The last two fetches arrive at t₁ and t₂, and the ISR check runs at t₃. The leader knows the
/// follower's offset of t₁, so appends in all ticks from t₁ to t₃ count. The follower is removed if
/// w(t₃ − t₁ + 1) > M or t₃ − t₂ > D. No check before t₂ may come more than D after t₁. The
/// exception is a follower that rejoins at t₂ because a second follower holds the high watermark
/// back. This tries every phase of the checks, because there is no closed formula.
pub(super) fn last_read_before_message_limit(setting: &Setting) -> Predicted {
    debug_assert_eq!(setting.criterion, IsrCriterion::MaxMessages);
    let wide = setting.wide();
    let diligent = setting.behaviour == Behaviour::Diligent;
    if diligent && !removable(setting) {
        return Never;
    }
    let ticks_to_limit = wide.messages_max / wide.writes;
    let gap_max = if diligent {
        wide.gap
    } else {
        wide.lag + wide.period + ticks_to_limit
    };
    let check_at_or_after = |tick: u32| tick.next_multiple_of(wide.period);
    let mut age_min = u32::MAX;
    for first in 0..wide.period {
        for second in first + 1..=first + gap_max {
            let check_before = (second - 1) / wide.period * wide.period;
            if check_before > first + wide.lag && setting.followers == 1 {
                break;
            }
            for removal in [
                check_at_or_after(second.max(first + ticks_to_limit)),
                check_at_or_after(second + wide.lag + 1),
            ] {
                if !diligent || removal - second <= wide.gap {
                    age_min = age_min.min(removal - second);
                }
            }
        }
    }
    Exactly(u8::try_from(age_min).expect("bounds of small settings are small"))
}

/// Like [`last_read_before_message_limit`], with limited reads. When a read reaches the LEO, the
/// leader does not yet know about up to b records. So a removal needs w(t₃ − t₂) > M − b.
pub(super) fn last_read_before_message_limit_if_limited(setting: &Setting) -> Predicted {
    let reads = setting.reads.expect("reads are limited");
    let wide = setting.wide();
    let unread = wide.messages_max.saturating_sub(u32::from(reads.records)) / wide.writes;
    let unrestricted = Setting {
        behaviour: Behaviour::Any,
        ..*setting
    };
    match last_read_before_message_limit(&unrestricted) {
        Exactly(unlimited) => Exactly(unlimited.max(unread.min(wide.lag + 1) as u8)),
        other => other,
    }
}

/// Whether `max-messages` can remove a follower after it has become diligent.
pub(super) fn returning_is_removed(setting: &Setting) -> bool {
    let unrestricted = Setting {
        behaviour: Behaviour::Any,
        ..*setting
    };
    let removed_within_gap = match last_read_before_message_limit(&unrestricted) {
        Exactly(age) => age <= setting.gap,
        _ => false,
    };
    removable(setting) || removed_within_gap
}
