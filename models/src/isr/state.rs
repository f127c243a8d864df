//! The finite state of the model, and its conversion to and from a [`PartitionLeader`].
//!
//! It merges protocol states that no rule can distinguish:
//!
//! - **Offsets** become distances below the leader's log end offset. Only `max-messages` subtracts
//!   two offsets, to test whether the difference exceeds M. All other rules compare them. So
//!   distances are exact up to M, or 0 for the other rules, and beyond that only their order is
//!   kept. An append shifts all distances and a fetch copies one, so steps preserve this. Limited
//!   reads add b to an offset. All distances are then exact, and the backlog bounds them.
//! - **Times** become ages, which saturate at [`Setting::caught_up_cap`] and
//!   [`Setting::fetch_cap`].
//! - The **start offset of the epoch** is dropped if the rule never reads it, or once every
//!   follower has reached it.
//!
//! A bisimulation test compares this with the unbounded protocol on random runs.

use isrlab_checker::Fields;
use isrlab_sim::protocol::criterion::{CaughtUpRule, JoinRule};
use isrlab_sim::protocol::{
    FollowerLog, FollowerState, IsrCriterion, Offset, PartitionLeader, ReplicaSet, UNKNOWN_OFFSET,
};

use super::setting::Setting;

/// A leader with up to two followers.
pub type Leader = PartitionLeader<3>;

/// The distance of an unknown offset, which is −1 in Kafka.
pub const UNKNOWN: u8 = u8::MAX;

/// The clock of an expanded leader, in ticks.
pub(super) const NOW: i64 = 1_000;

/// The log end offset of an expanded leader.
const LEO: Offset = 1_000;

/// The state of one follower. Offsets are distances below the leader's log end offset, and ages are
/// in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Follower {
    /// Its log end offset as the leader knows it; [`UNKNOWN`] before its first fetch.
    pub known_leo: u8,
    /// Its actual log end offset, which is its next fetch offset.
    pub actual_leo: u8,
    /// The leader's log end offset at its last fetch; [`UNKNOWN`] before the first, or if the rule
    /// does not use it.
    pub leader_leo_at_fetch: u8,
    /// Age of its last caught-up time.
    pub caught_up_age: u8,
    /// Age of its last fetch: 0 when it has fetched in this tick.
    pub fetch_age: u8,
    /// Whether it must fetch at least once every [`Setting::gap`] ticks from now on.
    pub diligent: bool,
}

/// The state of a leader and its followers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct State {
    /// With one follower, the second entry is all zeros.
    pub followers: [Follower; 2],
    /// The high watermark, as a distance.
    pub high_watermark: u8,
    /// The start offset of the leader's epoch, as a distance; [`UNKNOWN`] if it no longer matters.
    pub epoch_start: u8,
    /// The ISR, with one bit for each slot. The leader has slot 0.
    pub isr: u8,
    /// Ticks since the last tick with an ISR check: 0 to `Setting::period` − 1.
    pub phase: u8,
    /// Whether the ISR check of this tick is still to come.
    pub check_due: bool,
    /// Whether the producer has appended in this tick.
    pub appended: bool,
    /// 1 + the index of the [`Invariant`](super::Invariant) that the last step violated, or 0.
    pub violated_invariant: u8,
}

impl State {
    /// Whether the follower at `index`, 0 or 1, is in the ISR.
    pub fn in_isr(&self, index: usize) -> bool {
        self.isr & (2 << index) != 0
    }

    pub(super) fn visit_fields(&mut self, fields: &mut Fields) {
        for follower in &mut self.followers {
            fields.number(&mut follower.known_leo, 8);
            fields.number(&mut follower.actual_leo, 8);
            fields.number(&mut follower.leader_leo_at_fetch, 8);
            fields.number(&mut follower.caught_up_age, 6);
            fields.number(&mut follower.fetch_age, 6);
            fields.flag(&mut follower.diligent);
        }
        fields.number(&mut self.high_watermark, 8);
        fields.number(&mut self.epoch_start, 8);
        fields.number(&mut self.isr, 3);
        fields.number(&mut self.phase, 6);
        fields.flag(&mut self.check_due);
        fields.flag(&mut self.appended);
        fields.number(&mut self.violated_invariant, 4);
    }
}

/// A state in the protocol's own types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expanded {
    pub leader: Leader,
    /// The log end offset of each follower.
    pub actual_leo: [Offset; 2],
    /// The clock, in ticks.
    pub now: i64,
}

/// Expands a state into a leader with a fixed log end offset and a fixed clock.
pub fn expand(setting: &Setting, state: &State) -> Expanded {
    let offset = |distance: u8| {
        if distance == UNKNOWN {
            UNKNOWN_OFFSET
        } else {
            LEO - Offset::from(distance)
        }
    };
    let followers = usize::from(setting.followers);
    let log = FollowerLog {
        log_end_offset: LEO,
        high_watermark: offset(state.high_watermark),
    };
    let isr = ReplicaSet::from_bits(u32::from(state.isr));
    let mut leader = Leader::restored(followers + 1, 0, log, offset(state.epoch_start), isr);
    let mut actual_leo = [0; 2];
    for (index, follower) in state.followers.iter().take(followers).enumerate() {
        actual_leo[index] = offset(follower.actual_leo);
        // Before the first fetch Kafka stores −1 or 0, which means never.
        let fetch_time = if follower.leader_leo_at_fetch == UNKNOWN {
            0
        } else {
            NOW - i64::from(follower.fetch_age)
        };
        leader.set_follower(
            index + 1,
            FollowerState {
                log_end_offset: offset(follower.known_leo),
                last_caught_up: NOW - i64::from(follower.caught_up_age),
                last_fetch_time: fetch_time,
                last_fetch_leader_leo: offset(follower.leader_leo_at_fetch),
            },
        );
    }
    Expanded {
        leader,
        actual_leo,
        now: NOW,
    }
}

/// Compresses an expanded leader. Fetch ages, diligence, phase and flags come from `rest`.
pub fn compress(setting: &Setting, expanded: &Expanded, rest: &State) -> State {
    let leo = expanded.leader.log_end_offset();
    let distance = |offset: Offset| {
        if offset < 0 {
            i64::from(UNKNOWN)
        } else {
            leo - offset
        }
    };
    let followers = usize::from(setting.followers);
    let rules = setting.criterion.rules();
    let epoch_start = expanded.leader.epoch_start_offset();
    let epoch_matters = rules.join == JoinRule::AtHighWatermarkAndEpochStart
        && expanded
            .actual_leo
            .iter()
            .take(followers)
            .any(|&actual_leo| actual_leo < epoch_start);
    let uses_last_fetch = matches!(
        rules.caught_up,
        CaughtUpRule::Proposed4485 | CaughtUpRule::AtPreviousLogEnd
    );

    // The high watermark and the epoch start, then three entries for each follower: `known_leo`,
    // `actual_leo` and `leader_leo_at_fetch`.
    let mut distances = [0i64; 8];
    distances[0] = distance(expanded.leader.high_watermark());
    distances[1] = if epoch_matters {
        distance(epoch_start)
    } else {
        i64::from(UNKNOWN)
    };
    for index in 0..followers {
        let tracked = expanded.leader.follower(index + 1);
        distances[2 + 3 * index] = distance(tracked.log_end_offset);
        distances[3 + 3 * index] = distance(expanded.actual_leo[index]);
        distances[4 + 3 * index] = if uses_last_fetch {
            distance(tracked.last_fetch_leader_leo)
        } else {
            i64::from(UNKNOWN)
        };
    }
    let exact_up_to = if setting.reads.is_some() {
        i64::from(UNKNOWN)
    } else if setting.criterion == IsrCriterion::MaxMessages {
        i64::from(setting.messages_max)
    } else {
        0
    };
    let distances = rank_distances(distances, exact_up_to);

    let mut state = *rest;
    state.high_watermark = distances[0];
    state.epoch_start = distances[1];
    state.isr = expanded.leader.isr().bits() as u8;
    for index in 0..followers {
        let age = expanded
            .leader
            .follower(index + 1)
            .caught_up_age(expanded.now);
        let follower = &mut state.followers[index];
        follower.known_leo = distances[2 + 3 * index];
        follower.actual_leo = distances[3 + 3 * index];
        follower.leader_leo_at_fetch = distances[4 + 3 * index];
        follower.caught_up_age = age.min(i64::from(setting.caught_up_cap())) as u8;
    }
    state
}

/// Keeps distances up to `exact_up_to`, and replaces larger ones by their ranks.
///
/// # Panics
/// If a distance does not fit into a byte. The backlog bound prevents that.
fn rank_distances(distances: [i64; 8], exact_up_to: i64) -> [u8; 8] {
    let unknown = i64::from(UNKNOWN);
    distances.map(|value| {
        if value == unknown {
            return UNKNOWN;
        }
        let ranked = if value <= exact_up_to {
            value
        } else {
            // Count the distinct smaller distances beyond the exact range.
            let nearer = |i: usize| {
                let other = distances[i];
                let counts = other != unknown && other > exact_up_to && other < value;
                counts && !distances[..i].contains(&other)
            };
            exact_up_to + 1 + (0..distances.len()).filter(|&i| nearer(i)).count() as i64
        };
        assert!(
            ranked < unknown,
            "a distance of {ranked} records does not fit"
        );
        ranked as u8
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranking_keeps_small_distances_and_the_order_of_large_ones() {
        let unknown = i64::from(UNKNOWN);
        assert_eq!(
            rank_distances([0, 9, 4, 9, unknown, 30, 1, 0], 0),
            [0, 3, 2, 3, UNKNOWN, 4, 1, 0]
        );
        assert_eq!(
            rank_distances([0, 9, 4, 9, unknown, 30, 1, 0], 4),
            [0, 5, 4, 5, UNKNOWN, 6, 1, 0]
        );
        assert_eq!(
            rank_distances([0, 9, 4, 9, unknown, 30, 1, 0], unknown),
            [0, 9, 4, 9, UNKNOWN, 30, 1, 0]
        );
    }

    #[test]
    fn packing_is_undone_by_unpacking() {
        let follower = |n: u8| Follower {
            known_leo: 200 + n,
            actual_leo: 100 + n,
            leader_leo_at_fetch: UNKNOWN,
            caught_up_age: 51,
            fetch_age: 40 + n,
            diligent: n == 1,
        };
        let state = State {
            followers: [follower(1), follower(2)],
            high_watermark: 77,
            epoch_start: UNKNOWN,
            isr: 0b101,
            phase: 49,
            check_due: true,
            appended: false,
            violated_invariant: 8,
        };
        let (mut packed, mut read) = (state, State::default());
        Fields::unpack(
            Fields::pack(|fields| packed.visit_fields(fields)),
            |fields| read.visit_fields(fields),
        );
        assert_eq!(read, state);
    }
}
