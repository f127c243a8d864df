//! The properties of the reported lag and of the share partition.

use isrlab_checker::{PropertyDef, PropertyInfo};
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::share::RecordState;

use super::ShareLag;
use crate::bit_set::below;
use crate::lag_summary::{MONOTONE, RISE_IS_REAL, guarantee};
use crate::share_lag::constants::ShareProfile;
use crate::share_lag::state::{RecordSlot, ShareLagState};

pub(crate) const PROPERTIES: [PropertyDef<ShareLag>; 9] = [
    PropertyDef {
        info: MONOTONE,
        premise: |_, state| state.last_quiet_lag.is_some(),
        holds: |_, state| !state.rose,
    },
    PropertyDef {
        info: RISE_IS_REAL,
        premise: |_, state| state.last_quiet_lag.is_some(),
        holds: |_, state| !state.rose_alone,
    },
    PropertyDef {
        info: guarantee(Property::LagExact),
        premise: is_current,
        holds: |model, state| {
            !is_current(model, state) || model.lag_if_reported(state) == Some(state.backlog())
        },
    },
    PropertyDef {
        info: guarantee(Property::LagNeverNegative),
        premise: |model, state| model.lag_if_reported(state).is_some(),
        holds: |model, state| model.lag_if_reported(state).is_none_or(|lag| lag >= 0),
    },
    PropertyDef {
        info: guarantee(Property::LagNeverUnderstated),
        premise: |model, state| model.lag_if_reported(state).is_some(),
        holds: |model, state| {
            model
                .lag_if_reported(state)
                .is_none_or(|lag| lag >= state.backlog())
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "start-offset-never-back",
            "only a reset lowers the leader's start offset",
            "the start offset is above 0",
        ),
        premise: |_, state| state.leader_is_current() && state.start_offset > 0,
        holds: |_, state| {
            !state.leader_is_current() || state.start_offset >= state.start_offset_max
        },
    },
    PropertyDef {
        info: guarantee(Property::NoRecordSkipped),
        premise: |_, state| state.leader_is_current() && state.end_offset > 0,
        holds: |_, state| !state.leader_is_current() || lost_records(state) == 0,
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "count-never-falls",
            "no write lowers the delivery complete count",
            "the persisted count is above 0",
        ),
        premise: |_, state| state.persisted.count > Some(0),
        holds: |_, state| !state.count_fell,
    },
    PropertyDef {
        info: guarantee(Property::AcquiredUntilExpiry),
        premise: |_, state| acquired(state).next().is_some(),
        holds: |_, state| acquired(state).all(|record| record.locked),
    },
];

/// Whether a lag can be reported, and all of its inputs are up to date.
fn is_current(model: &ShareLag, state: &ShareLagState) -> bool {
    let reading_is_current = match model.profile {
        ShareProfile::EndFirst => state.read.is_some_and(|read| read.offset == state.log_end),
        _ => state.read_is_current,
    };
    model.lag_if_reported(state).is_some() && reading_is_current && state.writes[0].is_none()
}

/// Returns the offsets that are neither finished nor tracked, as a bit set.
pub(crate) fn lost_records(state: &ShareLagState) -> u8 {
    let in_flight = below(state.end_offset) & !below(state.start_offset);
    below(state.start_offset) & !state.done | in_flight & !state.tracked()
}

fn acquired(state: &ShareLagState) -> impl Iterator<Item = &RecordSlot> {
    state
        .records
        .iter()
        .filter(|record| record.state == Some(RecordState::Acquired))
}
