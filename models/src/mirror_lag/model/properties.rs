//! The properties of a reported lag.

use isrlab_checker::{PropertyDef, PropertyInfo};

use super::MirrorLag;
use crate::lag_summary::{MONOTONE, RISE_IS_REAL};
use crate::mirror_lag::state::MirrorState;

const REPORTS_LAG: &str = "the profile reports a number";
const REPORTS_LAG_OF_THIS_TOPIC: &str =
    "the profile reports a number, from an end offset of the topic that is there";

const PROPERTIES: [PropertyDef<MirrorLag>; 7] = [
    PropertyDef {
        info: PropertyInfo {
            statement: "once the source's last LEO has been read, the lag never rises",
            ..MONOTONE
        },
        premise: |_, state| state.quiet_lag.is_some(),
        holds: |_, state| !state.rose,
    },
    PropertyDef {
        info: PropertyInfo {
            statement: "once the last LEO has been read, the lag rises only if the backlog rose",
            ..RISE_IS_REAL
        },
        premise: |_, state| state.quiet_lag.is_some(),
        holds: |_, state| !state.rose_alone,
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "reaches-zero",
            "the lag becomes 0 when nothing is left to copy",
            "nothing is left to copy, and two responses have arrived since",
        ),
        premise: is_settled,
        holds: |model, state| !is_settled(model, state) || state.reported() == Some(0),
    },
    PropertyDef {
        info: PropertyInfo::guarantee("never-negative", "the lag is at least 0", REPORTS_LAG),
        premise: |_, state| state.reported().is_some(),
        holds: |_, state| state.reported().is_none_or(|lag| lag >= 0),
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "never-understated",
            "the lag counts each missing record below its LEO",
            REPORTS_LAG_OF_THIS_TOPIC,
        ),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| {
            lag_of_this_topic(state)
                .is_none_or(|lag| lag.max(0) >= state.missing_below(state.seen_end))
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
        REPORTS_LAG_OF_THIS_TOPIC,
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
