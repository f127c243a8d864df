//! The places in the log at which a partial read, a commit by hidden followers, or a shortened log can end.
//!
//! A state stores each offset as a *distance* below the leader's log end offset. A *gap* lies between two neighbouring
//! distances, and is *open* if it also stands for all larger gaps.
//!
//! A state does not know how large its long gaps are. For example, Kafka's rules only need the order of the offsets,
//! so the distances 0 and 1 can be any number of records apart. A read can end at either offset, or between them.
//! The position between them has `distance: 1` and `room: 1`: it takes the distance 1, and the old offset moves to 2.

use isrlab_protocol::Offset;

use super::setting::Setting;
use super::state::{Expanded, State, UNKNOWN, expand_with, offset_at};

/// An offset, relative to those of a [`State`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelativeOffset {
    /// The distance below the leader's log end offset, in batches.
    pub distance: u8,
    /// The state's offsets from that distance on move back by this many batches, to make room for it.
    pub room: u8,
}

impl RelativeOffset {
    /// Returns the position at a distance, without extra room.
    pub(super) fn at(distance: u8) -> Self {
        RelativeOffset { distance, room: 0 }
    }

    /// Describes the position for stateright's Explorer.
    pub(super) fn label(self, setting: &Setting) -> String {
        let qualifier = if self.room > 0 { "just after " } else { "" };
        format!(
            "{qualifier}the leader's log end − {}",
            setting.records(self.distance)
        )
    }

    /// Expands a state with room for this position. Also returns the position's offset there.
    pub(super) fn expand(self, setting: &Setting, state: &State) -> (Expanded, Offset) {
        let moved = |distance: u8| {
            let is_behind = (self.distance..UNKNOWN).contains(&distance);
            let shift = if is_behind { self.room } else { 0 };
            offset_at(setting, distance + shift)
        };
        (
            expand_with(setting, state, moved),
            offset_at(setting, self.distance),
        )
    }
}

/// Calls `visit` with each position that lies strictly between two distances of the state.
pub(super) fn for_each_between(
    setting: &Setting,
    state: &State,
    nearest: u8,
    furthest: u8,
    mut visit: impl FnMut(RelativeOffset),
) {
    for distance in nearest + 1..furthest {
        visit(RelativeOffset::at(distance));
    }

    // An open gap can be larger than the state says, so both of its parts can be long.
    let kept = setting.abstraction();
    let long_gap = kept.gaps + 1;
    let mut nearer = nearest;
    while nearer < furthest {
        let behind = state
            .distances()
            .into_iter()
            .filter(|&distance| distance > nearer);
        let further = behind.fold(furthest, u8::min);

        if kept.is_open(nearer, further) {
            for room in 1..=long_gap {
                // For a smaller distance, less room gives the same state.
                for distance in further + room - long_gap..=further {
                    visit(RelativeOffset { distance, room });
                }
            }
        }
        nearer = further;
    }
}

/// Calls `visit` with each position that is further from the log end than `nearest`, a distance of the state.
pub(super) fn for_each_behind(
    setting: &Setting,
    state: &State,
    nearest: u8,
    mut visit: impl FnMut(RelativeOffset),
) {
    let known = state
        .distances()
        .into_iter()
        .filter(|&distance| distance != UNKNOWN);
    let furthest = known.fold(nearest, u8::max);
    for_each_between(setting, state, nearest, furthest, &mut visit);

    // The log is longer than every constant. The last of these positions stands for all further ones.
    let last = furthest + setting.abstraction().beyond_constants();
    for distance in furthest.max(nearest + 1)..=last {
        visit(RelativeOffset::at(distance));
    }
}
