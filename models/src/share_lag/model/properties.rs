//! The properties of the reported lag and of the share partition.
//!
//! The group coordinator computes the lag from two *readings*: the share coordinator's *summary*
//! (start offset and delivery complete count) and the log end offset. To *alter* is to reset the
//! group's offset.

use isrlab_checker::{PropertyDef, PropertyInfo};
use isrlab_sim::protocol::share::RecordState;

use super::ShareLag;
use crate::bit_set::below;
use crate::share_lag::constants::ShareVariant;
use crate::share_lag::state::{RecordSlot, ShareLagState};

pub const PROPERTIES: [PropertyDef<ShareLag>; 8] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "exact-when-current",
            "when the summary is current, the lag is the number of records still to be delivered",
            "the summary equals the persisted state, no write is in flight, the leader's last write succeeded, and \
             the log start is not above the persisted start offset",
        ),
        premise: is_current,
        holds: |model, state| {
            !is_current(model, state)
                || model.lag_if_reported(state) == Some(model.undelivered(state))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "never-negative",
            "the lag is never negative",
            "the group coordinator can report a lag",
        ),
        premise: |model, state| model.lag_if_reported(state).is_some(),
        holds: |model, state| model.lag_if_reported(state).is_none_or(|lag| lag >= 0),
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "never-understated",
            "the lag is never below the number of records still to be delivered",
            "the group coordinator can report a lag, and the group's offset is not being altered",
        ),
        premise: |model, state| {
            has_current_state_epoch(state) && model.lag_if_reported(state).is_some()
        },
        holds: |model, state| {
            !has_current_state_epoch(state)
                || model
                    .lag_if_reported(state)
                    .is_none_or(|lag| lag >= model.undelivered(state))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "start-offset-never-back",
            "the start offset never moves back, unless it is altered",
            "the start offset is above 0",
        ),
        premise: |_, state| has_current_state_epoch(state) && state.start_offset > 0,
        holds: |_, state| {
            !has_current_state_epoch(state) || state.start_offset >= state.start_offset_max
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "quiet-does-not-rise",
            "lag is monotone: while nothing is produced or altered, the reported lag never rises",
            "a lag was reported after the producers stopped",
        ),
        premise: |_, state| state.last_quiet_lag.is_some(),
        holds: |_, state| !state.rose_in_quiet,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "no-record-lost",
            "records below the start offset are finished, and those up to the end offset are in flight",
            "the start offset or the end offset is above 0, and the leader has the current state",
        ),
        premise: |_, state| has_current_state_epoch(state) && state.end_offset > 0,
        holds: |_, state| !has_current_state_epoch(state) || lost_records(state) == 0,
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "count-never-falls",
            "the persisted delivery complete count alone never falls",
            "the persisted count is above 0",
        ),
        premise: |_, state| state.persisted.count > Some(0),
        holds: |_, state| !state.count_fell,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "acquired-until-expiry",
            "every acquired record has a lock that will expire, so that it can be delivered again",
            "a record is acquired",
        ),
        premise: |_, state| acquired(state).next().is_some(),
        holds: |_, state| acquired(state).all(|record| record.locked),
    },
];

/// False after an offset reset, until the leader reads the persisted state again.
fn has_current_state_epoch(state: &ShareLagState) -> bool {
    state.state_epoch == state.persisted.state_epoch
}

/// Whether a lag can be reported, and all of its inputs are up to date.
fn is_current(model: &ShareLag, state: &ShareLagState) -> bool {
    let reading_is_current = match model.variant {
        ShareVariant::EndFirst => state.read.is_some_and(|read| read.offset == state.log_end),
        _ => state.read_is_current,
    };
    model.lag_if_reported(state).is_some()
        && has_current_state_epoch(state)
        && reading_is_current
        && state.writes[0].is_none()
        && !state.write_failed
        && state.persisted.start_offset >= state.log_start
}

/// Returns the offsets that are neither finished nor tracked, as a bit set.
fn lost_records(state: &ShareLagState) -> u8 {
    let in_flight = below(state.end_offset) & !below(state.start_offset);
    below(state.start_offset) & !state.done | in_flight & !state.tracked()
}

fn acquired(state: &ShareLagState) -> impl Iterator<Item = &RecordSlot> {
    state
        .records
        .iter()
        .filter(|record| record.state == Some(RecordState::Acquired))
}
