//! The properties of a reported lag.

use isrlab_checker::{PropertyDef, PropertyInfo};
use isrlab_sim::properties::Property;
use isrlab_sim::properties::lag::{LagReport, MirrorProgress};

use super::MirrorLag;
use crate::lag_summary::{MONOTONE, RISE_IS_REAL, guarantee};
use crate::mirror_lag::state::MirrorState;

const PROPERTIES: [PropertyDef<MirrorLag>; 9] = [
    PropertyDef {
        info: MONOTONE,
        premise: |_, state| state.quiet_lag.is_some(),
        holds: |_, state| !state.rose,
    },
    PropertyDef {
        info: RISE_IS_REAL,
        premise: |_, state| state.quiet_lag.is_some(),
        holds: |_, state| !state.rose_alone,
    },
    PropertyDef {
        info: guarantee(Property::LagReachesZero),
        premise: is_settled,
        holds: |model, state| !is_settled(model, state) || state.reported() == Some(0),
    },
    PropertyDef {
        info: guarantee(Property::LagNeverNegative),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| state.reported().is_none_or(|lag| lag >= 0),
    },
    PropertyDef {
        info: guarantee(Property::LagNeverUnderstated),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| {
            let end = state.seen_end.into();
            lag_of_this_topic(state).is_none_or(|lag| !state.is_understated(LagReport { lag, end }))
        },
    },
    PropertyDef {
        info: guarantee(Property::LagNeverOverstated),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| !state.overstated,
    },
    PropertyDef {
        info: guarantee(Property::CommitsAcknowledged),
        premise: |_, state| state.committable.is_some(),
        holds: |_, state| {
            state
                .committable
                .is_none_or(|it| state.may_commit(it.into()))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "lro-never-back",
            "no callback or flush lowers the LRO",
            "a last replicated offset is known",
        ),
        premise: |_, state| state.lro.is_some(),
        holds: |_, state| !state.lro_went_back,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "unknown-until-known",
            "there is no lag without a LEO and an LRO",
            "an end offset or a last replicated offset is not known",
        ),
        premise: |_, state| state.leo.is_none() || state.lro.is_none(),
        holds: |_, state| state.reported().is_none() || state.leo.is_some() && state.lro.is_some(),
    },
];

const FRESH: PropertyDef<MirrorLag> = PropertyDef {
    info: PropertyInfo::guarantee(
        "fresh",
        "the LEO behind a lag is at most 3 ticks old",
        Property::LagNeverUnderstated.premise(),
    ),
    premise: |_, state| lag_of_this_topic(state).is_some(),
    holds: |_, state| lag_of_this_topic(state).is_none() || state.leo_age <= 3,
};

/// Returns the properties that apply to a model.
pub(crate) fn of(model: &MirrorLag) -> impl Iterator<Item = PropertyDef<MirrorLag>> {
    PROPERTIES
        .into_iter()
        .chain(model.constants.timed.then_some(FRESH))
}

/// Returns the reported lag, unless its end offset is from a topic that was deleted since.
fn lag_of_this_topic(state: &MirrorState) -> Option<i64> {
    state.reported().filter(|_| state.seen_this_topic)
}

/// Whether the producers have stopped, all records (at least one) are in the target, and two
/// responses have arrived since. A profile that reads the flushed offset also needs the last flush.
fn is_settled(model: &MirrorLag, state: &MirrorState) -> bool {
    state.quiet
        && state.is_done()
        && state.in_target != 0
        && state.responses_since_done == 2
        && (!model.profile.reads_flushes() || state.stored == state.committable)
}
