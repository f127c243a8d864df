//! The finite state of the model, and its conversion to and from a [`PartitionLeader`].
//!
//! A step *expands* a [`State`] into a real leader, runs the protocol's code, and *compresses* the result again.
//! Compressing merges protocol states that no rule can distinguish:
//!
//! - **Offsets** become distances below the leader's log end offset, in batches. Distances are exact
//!   up to a limit, such as `replica.lag.max.messages`. Beyond that, the gaps between neighbours are exact
//!   up to another limit; with 0, only the order is kept. An append shifts all distances and a fetch
//!   copies one, so steps preserve this. A partial read creates an offset at any
//!   [`RelativeOffset`](super::RelativeOffset).
//! - **Times** become ages in ticks, which saturate above each duration that they are compared with.
//! - The **start offset of the epoch** is dropped if the rule never reads it, or once every
//!   follower has reached it.
//! - The details of a **partial read** are dropped if the rule only asks whether the read was complete.
//!   `last_fetch.rs` tests that for the built-in rules.
//!
//! For example, the log ends at 60, the high watermark is 52, and a follower is at 42. If only the order is kept,
//! their distances are 0, 1 and 2.
//!
//! `custom/analysis.rs` finds these limits for the user's rules and invariants. A bisimulation test compares this with
//! the unbounded protocol on random runs.

use std::hash::{Hash, Hasher};

use isrlab_protocol::membership::{JoinRule, RuleQuantity};
use isrlab_protocol::{
    FollowerState, FollowerTimers, LogOffsets, Offset, PartitionLeader, ReplicaSet, TimeMs,
    UNKNOWN_OFFSET,
};

use super::last_fetch::LastFetchUse;
use super::observed::ObservedTimes;
use super::setting::Setting;

/// A leader with up to two followers.
pub type ModelLeader = PartitionLeader<3>;

/// The distance of an unknown offset, which is −1 in Kafka.
pub const UNKNOWN: u8 = u8::MAX;

/// The slot of broker 2, the follower that the built-in properties are about. The leader has slot 0.
pub(super) const BROKER_2_SLOT: usize = 1;

/// The index of broker 2 in lists of followers, which omit the leader.
pub(super) const BROKER_2_INDEX: usize = 0;

/// The clock of an expanded leader, in ticks. It exceeds every age, so no time is negative.
pub(super) const NOW: i64 = 1_000;

/// The log end offset of an expanded leader, in batches. It exceeds every distance, so no known offset is negative.
pub(super) const LEO: Offset = 1_000;

/// The number of offsets in a state, beside the leader's log end offset. See [`State::distances`].
pub(super) const OFFSETS: usize = 9;

// The indices in `State::distances`. See also `follower_entries`.
const HIGH_WATERMARK_ENTRY: usize = 0;
const EPOCH_START_ENTRY: usize = 1;
const MARK_ENTRY: usize = 2;
const FIRST_FOLLOWER_ENTRY: usize = 3;

/// The state of one follower. Offsets are distances below the leader's log end offset, and ages are
/// in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Follower {
    /// The follower's log end offset as the leader knows it; [`UNKNOWN`] before its first fetch.
    pub(crate) known_leo: u8,
    /// The follower's actual log end offset, which is its next fetch offset.
    pub actual_leo: u8,
    /// The leader's log end offset at its last fetch; [`UNKNOWN`] before the first, or if the rule
    /// does not use it.
    pub leader_leo_at_fetch: u8,
    /// Age of its last caught-up time.
    pub caught_up_age: u8,
    /// Age of its last fetch: 0 when it has fetched in this tick.
    pub fetch_age: u8,
    /// Ticks since the follower joined or left the ISR; 0 if the rule does not read `since_isr_change`.
    pub(crate) isr_change_age: u8,
    /// Ticks since the rule restarted the follower's timer; 0 if the rule does not read `timer`.
    pub(crate) timer_age: u8,
    /// Whether it must fetch at least once every [`Setting::gap`] ticks from now on.
    pub diligent: bool,
}

/// Each step of a search hashes a state. One number is faster than eight.
impl Hash for Follower {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Follower {
            known_leo,
            actual_leo,
            leader_leo_at_fetch,
            caught_up_age,
            fetch_age,
            isr_change_age,
            timer_age,
            diligent,
        } = *self;
        hasher.write_u64(u64::from_le_bytes([
            known_leo,
            actual_leo,
            leader_leo_at_fetch,
            caught_up_age,
            fetch_age,
            isr_change_age,
            timer_age,
            diligent.into(),
        ]));
    }
}

/// The state of a leader and its followers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct State {
    /// Brokers 2 and 3. With one follower, the second entry is all zeros.
    pub followers: [Follower; 2],
    /// When each follower was really caught up. No rule reads it.
    pub observed: [ObservedTimes; 2],
    /// Whether the election left the high watermark too low. The next step reports that.
    pub stalled_at_election: bool,
    /// The high watermark, as a distance.
    pub high_watermark: u8,
    /// The start offset of the leader's epoch, as a distance; [`UNKNOWN`] if it no longer matters.
    pub(crate) epoch_start: u8,
    /// The end of the records that a property watches, as a distance; [`UNKNOWN`] if there are none. No rule reads
    /// it. [`PropertyGroup`](super::PropertyGroup) says which records these are.
    pub mark: u8,
    /// The followers that were in the ISR when the timed record was appended, and that have held its commit back ever
    /// since. It has one bit for each slot.
    pub holders: u8,
    /// The number of hidden followers in the ISR; 0 if the rule does not count replicas.
    pub hidden_members: u8,
    /// The ISR, with one bit for each slot. The leader has slot 0.
    pub isr: u8,
    /// Ticks for which the leader may still remove broker 2 for its past, after it has begun to keep up again.
    pub grace: u8,
    /// Ticks since the last tick with an ISR check: 0 to `Setting::period` − 1.
    pub phase: u8,
    /// Whether the ISR check of this tick is still to come.
    pub check_due: bool,
    /// Whether the producer has appended in this tick.
    pub appended: bool,
}

impl State {
    /// Whether the follower at `index`, 0 or 1, is in the ISR.
    pub fn in_isr(&self, index: usize) -> bool {
        let slot = index + 1;
        self.isr & (1 << slot) != 0
    }

    /// Returns the size of the ISR, with the leader and the hidden members.
    pub(super) fn isr_size(&self) -> u32 {
        self.isr.count_ones() + u32::from(self.hidden_members)
    }

    /// Whether there is a mark, and the offset at this distance is below it.
    pub(super) fn is_below_mark(&self, distance: u8) -> bool {
        // Without a mark, this compares with `UNKNOWN`, which no distance exceeds.
        distance > self.mark
    }

    /// Returns the high watermark, the epoch start and the mark, and then three distances for each follower.
    pub(super) fn distances(&self) -> [u8; OFFSETS] {
        let [first, second] = &self.followers;
        [
            self.high_watermark,
            self.epoch_start,
            self.mark,
            first.known_leo,
            first.actual_leo,
            first.leader_leo_at_fetch,
            second.known_leo,
            second.actual_leo,
            second.leader_leo_at_fetch,
        ]
    }
}

/// A state in the protocol's own types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expanded {
    /// The leader, with offsets in records and times in milliseconds.
    pub leader: ModelLeader,
    /// The log end offset of each follower.
    pub actual_leo: [Offset; 2],
    /// See [`State::mark`]; −1 if there is none.
    pub mark: Offset,
    /// See [`State::hidden_members`].
    pub hidden_members: u8,
    /// The clock, in milliseconds.
    pub now: TimeMs,
}

impl Expanded {
    /// Returns the offsets in the order of [`State::distances`]. One that the state does not keep is −1.
    pub(super) fn offsets(&self, setting: &Setting) -> [Offset; OFFSETS] {
        let mut offsets = [UNKNOWN_OFFSET; OFFSETS];
        offsets[HIGH_WATERMARK_ENTRY] = self.leader.high_watermark();
        if epoch_matters(setting, self) {
            offsets[EPOCH_START_ENTRY] = self.leader.epoch_start_offset();
        }
        offsets[MARK_ENTRY] = self.mark;

        let uses_last_fetch = setting.own_rule().is_some()
            || LastFetchUse::of(setting.isr_profile) != LastFetchUse::Never;
        for index in 0..usize::from(setting.followers) {
            let tracked = self.leader.follower(index + 1);
            let [known_leo, actual_leo, leader_leo_at_fetch] = follower_entries(index);
            offsets[known_leo] = tracked.log_end_offset;
            offsets[actual_leo] = self.actual_leo[index];
            if uses_last_fetch && self.forgets_last_fetch(setting, index) {
                // Any offset beyond the follower's log has the same effect. Always using this one merges such states.
                offsets[leader_leo_at_fetch] = self.leader.log_end_offset();
            } else if uses_last_fetch {
                offsets[leader_leo_at_fetch] = tracked.last_fetch_leader_leo;
            }
        }
        offsets
    }

    /// Whether the last fetch of the follower at `index` can no longer make it count as caught up.
    ///
    /// After a partial read, the next fetch starts below the log end of that time. [`LastFetchUse`] tests whether the
    /// built-in rule then ignores both that log end and the time of the read.
    fn forgets_last_fetch(&self, setting: &Setting, index: usize) -> bool {
        let is_partial =
            self.actual_leo[index] < self.leader.follower(index + 1).last_fetch_leader_leo;
        is_partial
            && !setting.abstraction().keeps_partial_reads
            && LastFetchUse::of(setting.isr_profile) != LastFetchUse::Always
    }
}

/// Returns the indices in [`State::distances`] of the follower at `index`.
fn follower_entries(index: usize) -> [usize; 3] {
    let first = FIRST_FOLLOWER_ENTRY + 3 * index;
    [first, first + 1, first + 2]
}

/// Converts a distance into an offset of an expanded leader.
pub(super) fn offset_at(setting: &Setting, distance: u8) -> Offset {
    match distance {
        UNKNOWN => UNKNOWN_OFFSET,
        _ => setting.records(LEO - Offset::from(distance)),
    }
}

/// Expands a state into a leader with a fixed log end offset and a fixed clock.
pub fn expand(setting: &Setting, state: &State) -> Expanded {
    expand_with(setting, state, |distance| offset_at(setting, distance))
}

/// As [`expand`], but `offset` converts each distance.
pub(super) fn expand_with(
    setting: &Setting,
    state: &State,
    offset: impl Fn(u8) -> Offset,
) -> Expanded {
    let time = |age: u8| TimeMs((NOW - i64::from(age)) * setting.tick_ms);
    let followers = usize::from(setting.followers);
    let log = LogOffsets {
        log_end_offset: offset(0),
        high_watermark: offset(state.high_watermark),
    };
    let isr = ReplicaSet::from_bits(u32::from(state.isr));
    let leader_slot = 0;
    let mut leader = ModelLeader::restored(
        followers + 1,
        leader_slot,
        log,
        offset(state.epoch_start),
        isr,
    );

    let mut actual_leo = [0; 2];
    for (index, follower) in state.followers.iter().take(followers).enumerate() {
        actual_leo[index] = offset(follower.actual_leo);

        // Before the first fetch Kafka stores −1 or 0, which means never.
        let fetch_time = if follower.known_leo == UNKNOWN {
            TimeMs::ZERO
        } else {
            time(follower.fetch_age)
        };
        leader.set_follower(
            index + 1,
            FollowerState {
                log_end_offset: offset(follower.known_leo),
                last_caught_up: time(follower.caught_up_age),
                last_fetch_time: fetch_time,
                last_fetch_leader_leo: offset(follower.leader_leo_at_fetch),
            },
        );
        *leader.timers_mut(index + 1) = FollowerTimers {
            isr_changed: time(follower.isr_change_age),
            restarted: time(follower.timer_age),
        };
    }

    Expanded {
        leader,
        actual_leo,
        mark: offset(state.mark),
        hidden_members: state.hidden_members,
        now: time(0),
    }
}

/// Compresses an expanded leader. Fetch ages, diligence, phase and flags come from `rest`.
pub fn compress(setting: &Setting, expanded: &Expanded, rest: &State) -> State {
    let leader = &expanded.leader;
    let kept = setting.abstraction();
    let followers = usize::from(setting.followers);
    let distances = shorten(
        expanded.offsets(setting),
        leader.log_end_offset(),
        setting.records(1),
        kept.distances.into(),
        kept.gaps.into(),
    );

    let mut state = *rest;
    state.high_watermark = distances[HIGH_WATERMARK_ENTRY];
    state.epoch_start = distances[EPOCH_START_ENTRY];
    state.mark = distances[MARK_ENTRY];
    state.hidden_members = expanded.hidden_members;
    state.isr = leader.isr().bits() as u8;

    let age = |time: TimeMs, cap: u8| match (expanded.now - time).as_millis() {
        elapsed if elapsed >= i64::from(cap) * setting.tick_ms => cap,
        elapsed => (elapsed / setting.tick_ms) as u8,
    };
    for index in 0..followers {
        let tracked = leader.follower(index + 1);
        let timers = leader.timers(index + 1);
        let follower = &mut state.followers[index];

        let [known_leo, actual_leo, leader_leo_at_fetch] = follower_entries(index);
        follower.known_leo = distances[known_leo];
        follower.actual_leo = distances[actual_leo];
        follower.leader_leo_at_fetch = distances[leader_leo_at_fetch];

        follower.caught_up_age = age(tracked.last_caught_up, kept.caught_up_cap);
        follower.isr_change_age = age(timers.isr_changed, kept.isr_change_cap);
        follower.timer_age = age(timers.restarted, kept.timer_cap);

        // The time of a forgotten fetch only matters for `since_fetch`, and for the limit of one fetch in a tick.
        if !follower.diligent && expanded.forgets_last_fetch(setting, index) {
            follower.fetch_age = follower.fetch_age.min(kept.fetch_cap.max(1));
        }
    }
    state
}

/// Whether an offset that the rule may compare with the start of the epoch is still below it.
fn epoch_matters(setting: &Setting, expanded: &Expanded) -> bool {
    let leader = &expanded.leader;
    if setting.restarts {
        // A restart can take a follower below it again.
        return true;
    }

    let is_below = |offset: Offset| offset < leader.epoch_start_offset();
    let slots = || 1..=usize::from(setting.followers);
    let fetches_below = slots().any(|slot| is_below(expanded.actual_leo[slot - 1]));

    let reads_epoch_start = setting
        .custom
        .as_deref()
        .is_some_and(|custom| custom.reads(RuleQuantity::EpochStart.name()));
    if reads_epoch_start {
        // The user's rule may compare it with any offset.
        fetches_below
            || is_below(leader.high_watermark())
            || slots().map(|slot| leader.follower(slot)).any(|follower| {
                is_below(follower.log_end_offset.min(follower.last_fetch_leader_leo))
            })
    } else {
        fetches_below && setting.isr_profile.rules().join == JoinRule::AtHighWatermarkAndEpochStart
    }
}

/// Returns the smallest distances below `leo`, in batches, that agree with the real ones up to `exact_up_to`, and in
/// each gap between two offsets up to `gaps_up_to`. Larger distances and gaps stay larger.
///
/// # Panics
/// If a distance does not fit into a byte. The limits of a setting prevent that.
fn shorten(
    offsets: [Offset; OFFSETS],
    leo: Offset,
    batch: i64,
    exact_up_to: i64,
    gaps_up_to: i64,
) -> [u8; OFFSETS] {
    // Each step of a search sorts the distances, so each shares one number with its index, which has the low bits.
    const INDEX_BITS: u32 = 4;
    const INDEX_MASK: usize = (1 << INDEX_BITS) - 1;
    let mut entries = [0; OFFSETS];
    let mut count = 0;
    for (index, offset) in offsets.into_iter().enumerate() {
        entries[count] = (leo - offset) << INDEX_BITS | index as i64;
        // This skips an unknown offset without a branch: the next entry overwrites it.
        count += usize::from(offset >= 0);
    }
    entries[..count].sort_unstable();

    // Walk away from the log end. Cut each long gap, but never move a distance into the exact range.
    let mut shortened = [UNKNOWN; OFFSETS];
    let mut previous_distance = 0;
    let mut short = 0;
    for &entry in &entries[..count] {
        let distance = (entry >> INDEX_BITS) / batch;
        let after_gap = short + (distance - previous_distance).min(gaps_up_to + 1);
        previous_distance = distance;
        short = after_gap.max(distance.min(exact_up_to + 1));
        assert!(short < UNKNOWN.into(), "a distance of {short} does not fit");
        shortened[entry as usize & INDEX_MASK] = short as u8;
    }
    shortened
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortening_keeps_small_distances_small_gaps_and_the_order() {
        let offsets = [60, 42, 52, 42, -1, 0, 58, 60, -1];
        for (exact, gaps, expected) in [
            (0, 0, [0, 3, 2, 3, UNKNOWN, 4, 1, 0, UNKNOWN]),
            (4, 0, [0, 5, 4, 5, UNKNOWN, 6, 1, 0, UNKNOWN]),
            (0, 3, [0, 8, 4, 8, UNKNOWN, 12, 1, 0, UNKNOWN]),
            (255, 0, [0, 9, 4, 9, UNKNOWN, 30, 1, 0, UNKNOWN]),
        ] {
            assert_eq!(shorten(offsets, 60, 2, exact, gaps), expected);
        }
    }
}
