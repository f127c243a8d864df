//! The properties of the lag that a mirror reports.
//!
//! Most compare the lag with the *backlog*: the records that the mirror has left to copy. The LRO is the last
//! replicated offset. In each definition, `premise` says whether a state tests the property, and `explain` writes the
//! last sentence of a counterexample.
//!
//! The *meter* computes the lag from the LRO and the source's log end offset (LEO). Some properties are about that
//! moment, or compare two moments. The step then leaves a flag in the state, and a comment below says where.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::lag::{LagReport, ReaderProgress};

use super::MirrorLag;
use crate::lag::{MONOTONE, RISE_IS_REAL};
use crate::mirror_lag::constants::RESPONSES_TO_SETTLE;
use crate::mirror_lag::state::{MirrorState, SourceEntry};
use crate::property::{PropertyDef, shared};
use crate::text::or_unknown;

const PROPERTIES: [PropertyDef<MirrorLag>; 9] = [
    PropertyDef {
        info: MONOTONE,
        premise: |_, state| state.rises.last_lag().is_some(),
        // `Rises::report` compares each lag with the previous one.
        holds: |_, state| !state.rises.lag_rose,
        explain: explain_rise,
    },
    PropertyDef {
        info: RISE_IS_REAL,
        premise: |_, state| state.rises.last_lag().is_some(),
        // The same comparison, but the lag may rise if the backlog has risen too, as after a restart.
        holds: |_, state| !state.rises.lag_rose_without_backlog,
        explain: explain_rise,
    },
    PropertyDef {
        info: shared(Property::ReachesZero),
        premise: is_settled,
        holds: |model, state| !is_settled(model, state) || state.reported() == Some(0),
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::NeverNegative),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        // This is wider than the premise. A lag from a deleted topic counts as no test, but must not be negative.
        holds: |_, state| state.reported().is_none_or(|lag| lag >= 0),
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::NeverUnderstated),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        holds: |_, state| {
            // The meter cannot know of later records. This is the true end offset at its reading, whereas `meter_leo`
            // is the formula's input, which for `last-polled` is only the last polled offset.
            let end = state.true_end_at_reading;

            lag_of_this_topic(state).is_none_or(|lag| !state.is_understated(LagReport { lag, end }))
        },
        explain: |_, _, state| {
            let lag = or_unknown(state.reported());
            let end = state.true_end_at_reading;
            let backlog = state.backlog_in(0..end);
            format!("The lag is {lag}, but the backlog below end offset {end} is {backlog}.")
        },
    },
    PropertyDef {
        info: shared(Property::NeverOverstated),
        premise: |_, state| lag_of_this_topic(state).is_some(),
        // `MirrorLag::record_end_offset` compares each new lag with `lag_limit`. The backlog may shrink afterwards.
        holds: |_, state| !state.lag_exceeded_limit,
        explain: |model, _, state| {
            let lag = or_unknown(state.reported());
            let max = state.lag_limit(model.profile);
            format!(
                "The lag is {lag}, but the backlog and the age of the inputs explain only {max}."
            )
        },
    },
    PropertyDef {
        info: shared(Property::CommitsAcknowledged),
        premise: |_, state| state.task.committable().is_some(),
        holds: |_, state| {
            state
                .task
                .committable()
                .is_none_or(|offset| state.may_commit(offset))
        },
        explain: |_, _, state| {
            format!(
                "A flush stores offset {}, but the target has not acknowledged every record up to it.",
                or_unknown(state.task.committable())
            )
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "lro-never-back",
            "no callback or flush lowers the LRO",
            "a last replicated offset is known",
        ),
        premise: |_, state| state.lro.is_some(),
        // `MirrorLag::update_lro` compares the LRO before and after each callback and flush.
        holds: |_, state| !state.lro_went_back,
        explain: |_, before, state| {
            let from = or_unknown(before.lro);
            let to = or_unknown(state.lro);
            format!("The LRO fell from {from} to {to}.")
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "unknown-until-known",
            "there is no lag without an end offset and an LRO",
            "an end offset or a last replicated offset is not known",
        ),
        premise: |_, state| state.meter_leo.is_none() || state.lro.is_none(),
        holds: |_, state| {
            state.reported().is_none() || (state.meter_leo.is_some() && state.lro.is_some())
        },
        explain: |_, _, state| {
            let lag = or_unknown(state.reported());
            let lro = or_unknown(state.lro);
            format!("The lag is {lag}, but the LRO is {lro}.")
        },
    },
];

/// The age in ticks that [`FRESH`] allows. The source reads its next end offset after at most two ticks, and that
/// response takes at most one.
const FRESH_AGE_MAX: u8 = 3;

/// The property that applies only under the condition `timed`.
const FRESH: PropertyDef<MirrorLag> = PropertyDef {
    info: PropertyInfo::guarantee(
        "fresh",
        "the end offset behind a lag is at most 3 ticks old",
        Property::NeverUnderstated.premise(),
    ),
    premise: |_, state| lag_of_this_topic(state).is_some(),
    holds: |_, state| lag_of_this_topic(state).is_none() || state.leo_age <= FRESH_AGE_MAX,
    explain: |_, _, state| {
        let lag = or_unknown(state.reported());
        let age = state.leo_age;
        format!("The end offset behind the lag of {lag} is {age} ticks old.")
    },
};

/// Returns the properties that apply to a model.
pub(crate) fn of(model: &MirrorLag) -> impl Iterator<Item = &'static PropertyDef<MirrorLag>> {
    PROPERTIES
        .iter()
        .chain(model.constants.timed.then_some(&FRESH))
}

/// Returns the reported lag, unless its end offset is from a topic that was deleted since.
fn lag_of_this_topic(state: &MirrorState) -> Option<i64> {
    if state.reading_is_of_this_topic {
        state.reported()
    } else {
        None
    }
}

/// Whether the lag must be 0 by now: all records (at least one) are in the target, and two responses have arrived
/// since. A profile that reads the flushed offset also needs the last flush.
fn is_settled(model: &MirrorLag, state: &MirrorState) -> bool {
    state.is_done()
        && state.log.contains(&SourceEntry::InTarget)
        && state.responses_since_done == RESPONSES_TO_SETTLE
        && (!model.profile.reads_flushes() || state.flushed_offset == state.task.committable())
}

fn explain_rise(_: &MirrorLag, before: &MirrorState, state: &MirrorState) -> String {
    state.rises.explain(before.rises, state.backlog())
}

fn explain_lag(_: &MirrorLag, _: &MirrorState, state: &MirrorState) -> String {
    let lag = or_unknown(state.reported());
    format!("The lag is {lag}, but the backlog is {}.", state.backlog())
}
