//! The properties of the reported lag and of the share partition.
//!
//! The lag should equal the *backlog*: the records that the group has not finished. A leader is *current* unless it
//! has yet to read an offset reset. In each definition, `premise` says whether a state tests the property, and
//! `explain` writes the last sentence of a counterexample.

use isrlab_checker::{Describe, PropertyInfo};
use isrlab_protocol::Offset;
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::lag::ReaderProgress;
use isrlab_protocol::share::RecordState;

use super::{ShareAction, ShareLag};
use crate::lag::{MONOTONE, RISE_IS_REAL};
use crate::property::{PropertyDef, shared};
use crate::share_lag::constants::ShareProfile;
use crate::share_lag::state::{RecordSlot, ShareLagState};
use crate::text::or_unknown;

const PROPERTIES: [PropertyDef<ShareLag>; 13] = [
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
        holds: |_, state| !state.rises.lag_rose_without_backlog,
        explain: explain_rise,
    },
    PropertyDef {
        info: shared(Property::ReachesZero),
        premise: is_drained,
        holds: |model, state| !is_drained(model, state) || model.lag_if_reported(state) == Some(0),
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::Exact),
        premise: has_current_inputs,
        holds: |model, state| {
            !has_current_inputs(model, state)
                || model.lag_if_reported(state) == Some(state.backlog())
        },
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::NeverNegative),
        premise: |model, state| model.lag_if_reported(state).is_some(),
        holds: |model, state| model.lag_if_reported(state).is_none_or(|lag| lag >= 0),
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::NeverUnderstated),
        premise: |model, state| model.lag_if_reported(state).is_some(),
        holds: |model, state| {
            model
                .report(state)
                .is_none_or(|report| !state.is_understated(report))
        },
        explain: explain_lag,
    },
    PropertyDef {
        info: shared(Property::StartOffsetNeverBack),
        premise: |_, state| state.leader_is_current() && state.start_offset > 0,
        holds: |_, state| {
            !state.leader_is_current() || state.start_offset >= state.start_offset_max
        },
        explain: |_, _, state| {
            let from = state.start_offset_max;
            let to = state.start_offset;
            format!("The leader's start offset fell from {from} to {to}.")
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "start-offset-in-log",
            "while records are in flight, the leader's start offset is at least the log's",
            Property::NoRecordLost.premise(),
        ),
        premise: |_, state| state.start_offset < state.end_offset,
        holds: |_, state| state.start_offset >= state.log_start.min(state.end_offset),
        explain: |_, _, state| {
            let start = state.start_offset;
            let log_start = state.log_start;
            format!("The leader's start offset is {start}, but the log starts at {log_start}.")
        },
    },
    PropertyDef {
        info: shared(Property::NoRecordLost),
        premise: |_, state| state.leader_is_current() && state.end_offset > 0,
        holds: |_, state| !state.leader_is_current() || lost_record(state).is_none(),
        explain: |_, _, state| {
            let record = lost_record(state).unwrap_or(0);
            // Broker 1 leads epoch 0, and each fail-over moves to the next broker.
            let leader = state.leader_epoch + 1;
            format!("Record {record} is not finished, but broker {leader} has skipped it.")
        },
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "count-never-falls",
            "no write lowers the delivery complete count",
            "the persisted count is above 0",
        ),
        premise: |_, state| state.persisted.count > Some(0),
        // `next_state` compares each new count with the previous one.
        holds: |_, state| !state.count_fell,
        explain: |_, before, state| {
            let from = or_unknown(before.persisted.count);
            let to = or_unknown(state.persisted.count);
            format!("The delivery complete count fell from {from} to {to}.")
        },
    },
    PropertyDef {
        info: shared(Property::AcquiredUntilExpiry),
        premise: |_, state| state.records.iter().any(is_acquired),
        holds: |_, state| !state.records.iter().any(lacks_lock),
        explain: |_, _, state| {
            let record = state.records.iter().position(lacks_lock).unwrap_or(0);
            format!("Record {record} is acquired again, but its lock has already expired.")
        },
    },
    PropertyDef {
        info: shared(Property::WithinDeliveryLimit),
        premise: |_, state| state.records.iter().any(is_acquired),
        holds: |model, state| {
            state
                .delivered_too_often(model.constants.deliveries)
                .is_none()
        },
        explain: |model, _, state| {
            let limit = model.constants.deliveries;
            let record = state.delivered_too_often(limit).unwrap_or(0);
            format!(
                "Record {record} is delivered again, although it has reached the limit of {limit}."
            )
        },
    },
    PropertyDef {
        info: shared(Property::SkipsDeleted),
        premise: |_, state| state.leader_is_current() && state.log_start > 0,
        holds: |_, state| !state.leader_is_current() || awaited_deleted_record(state).is_none(),
        explain: |_, _, state| {
            let record = awaited_deleted_record(state).unwrap_or(0);
            format!(
                "Record {record} is deleted, but the leader waits to deliver it (Kafka's bug deleted-in-flight)."
            )
        },
    },
];

/// Returns the properties that apply to a model.
pub(crate) fn of(model: &ShareLag) -> impl Iterator<Item = &'static PropertyDef<ShareLag>> {
    let has_deletion = model.constants.log_moves > 0;
    PROPERTIES
        .iter()
        .filter(move |property| has_deletion || property.info.name != Property::SkipsDeleted.name())
}

/// Whether a lag can be reported, and all of its inputs are up to date.
pub(super) fn has_current_inputs(model: &ShareLag, state: &ShareLagState) -> bool {
    let reading_is_current = match model.profile {
        ShareProfile::EndFirst => state
            .first_reading
            .is_some_and(|read| read.offset == state.log_end),
        _ => state.read_is_current,
    };
    reading_is_current && state.writes.is_empty() && model.lag_if_reported(state).is_some()
}

/// Whether the group has finished all records (at least one), and the inputs of the lag are up to date.
fn is_drained(model: &ShareLag, state: &ShareLagState) -> bool {
    state.log_end > 0 && has_current_inputs(model, state) && state.backlog() == 0
}

/// Returns the first offset that the leader has passed although it is unfinished, or that it does not track.
fn lost_record(state: &ShareLagState) -> Option<Offset> {
    let passed = (0..state.start_offset).find(|&offset| !state.ever_finished[offset as usize]);
    let mut in_flight = state.start_offset..state.end_offset;
    passed.or_else(|| in_flight.find(|&offset| state.records[offset as usize].state.is_none()))
}

/// Returns the first available record below the leader's start offset.
fn awaited_deleted_record(state: &ShareLagState) -> Option<usize> {
    state
        .records
        .iter()
        .take(state.start_offset as usize)
        .position(|slot| slot.state == Some(RecordState::Available) && !slot.pending)
}

fn is_acquired(record: &RecordSlot) -> bool {
    record.state == Some(RecordState::Acquired)
}

fn lacks_lock(record: &RecordSlot) -> bool {
    is_acquired(record) && !record.locked
}

fn explain_rise(_: &ShareLag, before: &ShareLagState, state: &ShareLagState) -> String {
    state.rises.explain(before.rises, state.backlog())
}

fn explain_lag(model: &ShareLag, _: &ShareLagState, state: &ShareLagState) -> String {
    // The counterexample ends just before the second reading, so this describes that step too.
    let reading = model.action_label(state, &ShareAction::SecondReading);
    format!("The backlog is {}, but {reading}.", state.backlog())
}
