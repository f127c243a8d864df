//! The properties of stored timestamps.
//!
//! A *probe* is a property that does not affect the exit code.

use isrlab_checker::{PropertyDef, PropertyInfo};
use isrlab_sim::properties::timestamps::log_append_time_is_monotonic;
use isrlab_sim::properties::{Checked, Property};
use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::timestamp::TimeIndex;

use super::Timestamps;
use crate::lag_summary::guarantee;
use crate::timestamps::state::{Entry, TimestampState};

const OUT_OF_ORDER: &str = "a stored time is below the one before it";

/// Defines a guarantee that is checked at each append, as in runs.
macro_rules! of_append {
    ($property:ident) => {
        PropertyDef {
            info: guarantee(Property::$property),
            premise: |_, state| {
                let Checked { held, violated } = state.checked;
                held.contains(Property::$property) || violated.contains(Property::$property)
            },
            holds: |_, state| !state.checked.violated.contains(Property::$property),
        }
    };
}

const CREATE_TIME: [PropertyDef<Timestamps>; 2] = [
    of_append!(CreateTimeWithinLimits),
    of_append!(RejectedLeavesLog),
];

const LOG_APPEND_TIME: [PropertyDef<Timestamps>; 2] = [
    PropertyDef {
        info: guarantee(Property::LogAppendTimeMonotonic),
        premise: |_, state| neighbours(state, u8::eq).next().is_some(),
        holds: |_, state| neighbours(state, u8::eq).all(is_monotonic),
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "monotone-on-election",
            "LogAppendTime never falls when the leader changes",
            "records of two epochs are stored",
        ),
        premise: |_, state| neighbours(state, u8::ne).next().is_some(),
        holds: |_, state| neighbours(state, u8::ne).all(is_monotonic),
    },
];

const BATCHES: [PropertyDef<Timestamps>; 3] = [
    of_append!(ValidIsAccepted),
    of_append!(WholeBatch),
    of_append!(BatchTime),
];

const LOOKUPS: [PropertyDef<Timestamps>; 2] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "index-lookup",
            "the time index finds the first record at or after a time",
            OUT_OF_ORDER,
        ),
        premise: |_, state| is_out_of_order(state),
        holds: |_, state| wrong_lookup(state, by_running_maximum).is_none(),
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "binary-search",
            "a binary search finds the first record at or after a time",
            OUT_OF_ORDER,
        ),
        premise: |_, state| is_out_of_order(state),
        holds: |_, state| wrong_lookup(state, by_binary_search).is_none(),
    },
];

/// Returns the properties that apply to a model.
pub(crate) fn of(model: &Timestamps) -> Vec<PropertyDef<Timestamps>> {
    let of_type = if model.is_create_time() {
        CREATE_TIME
    } else {
        LOG_APPEND_TIME
    };
    of_type.into_iter().chain(BATCHES).chain(LOOKUPS).collect()
}

/// Returns the pairs of neighbouring records whose epochs have this relation.
fn neighbours(
    state: &TimestampState,
    relation: fn(&u8, &u8) -> bool,
) -> impl Iterator<Item = &[Entry]> {
    state
        .records()
        .windows(2)
        .filter(move |pair| relation(&pair[0].epoch, &pair[1].epoch))
}

fn is_monotonic(pair: &[Entry]) -> bool {
    log_append_time_is_monotonic(pair[0].stored, pair[1].stored)
}

fn is_out_of_order(state: &TimestampState) -> bool {
    state
        .records()
        .windows(2)
        .any(|pair| pair[1].stored < pair[0].stored)
}

/// Returns a time for which `search` and a scan of the whole log differ, and the results of both.
/// It tries each stored timestamp and the next higher one.
pub(crate) fn wrong_lookup(
    state: &TimestampState,
    search: fn(&[Entry], TimeMs) -> Option<usize>,
) -> Option<(TimeMs, [Option<usize>; 2])> {
    let records = state.records();
    let targets = records
        .iter()
        .flat_map(|entry| [entry.stored, entry.stored.saturating_add(TimeMs(1))]);
    // Clients cannot search for a time before 1970.
    targets
        .filter(|time| *time >= TimeMs::ZERO)
        .find_map(|time| {
            let scanned = records.iter().position(|entry| entry.stored >= time);
            let found = search(records, time);
            (found != scanned).then_some((time, [found, scanned]))
        })
}

/// Searches like Kafka: a time index of the running maximum of whole batches gives the offset to start at.
pub(crate) fn by_running_maximum(records: &[Entry], time: TimeMs) -> Option<usize> {
    let mut index = TimeIndex::default();
    for (offset, entry) in records.iter().enumerate() {
        let is_last = entry.batch_index + 1 == entry.batch_size;
        index.observe(entry.batch_max, offset as i64 + 1, is_last);
    }
    let times = (0i64..).zip(records.iter().map(|entry| entry.stored));
    index.lookup(time, times).map(|offset| offset as usize)
}

/// Searches by bisection, which assumes sorted timestamps.
pub(crate) fn by_binary_search(records: &[Entry], time: TimeMs) -> Option<usize> {
    let offset = records.partition_point(|entry| entry.stored < time);
    (offset < records.len()).then_some(offset)
}
