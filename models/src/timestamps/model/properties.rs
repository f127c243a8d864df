//! The properties of stored timestamps.
//!
//! A *wrapper* is the outer message that holds a compressed batch in message format 1. Format 2 has
//! a batch header instead. A *probe* is a property that does not affect the exit code.

use isrlab_checker::{PropertyDef, PropertyInfo};
use isrlab_sim::properties::timestamps::{create_time_within_limits, log_append_time_is_monotonic};
use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::timestamp::{NO_TIMESTAMP, TimeIndex, TimestampRules};

use super::Timestamps;
use crate::timestamps::state::{Entry, TimestampState};

const OUT_OF_ORDER: &str = "a stored time is below the one before it";

const CREATE_TIME: [PropertyDef<Timestamps>; 2] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "create-time-within-limits",
            "a stored time was within the limits, or is −1 (from 0.11 on)",
            "a record is stored whose time is not the leader's clock itself",
        ),
        premise: |_, state| {
            state
                .records()
                .iter()
                .any(|entry| entry.stored != entry.clock)
        },
        holds: |model, state| {
            let policy = &model.policy();
            state
                .records()
                .iter()
                .all(|entry| create_time_within_limits(policy, entry.stored, entry.clock))
        },
    },
    PropertyDef {
        info: PropertyInfo::guarantee(
            "rejected-leaves-log",
            "a rejected batch leaves the log as it was",
            "a batch was rejected while the log held a record",
        ),
        premise: |_, state| state.rejected && state.length > 0,
        holds: |_, state| !state.kept_rejected_records,
    },
];

const LOG_APPEND_TIME: [PropertyDef<Timestamps>; 2] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "monotone",
            "within a leader epoch LogAppendTime never falls",
            "two records of one epoch are stored",
        ),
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

const WHOLE_BATCH: PropertyDef<Timestamps> = PropertyDef {
    info: PropertyInfo::guarantee(
        "whole-batch-or-nothing",
        "a batch is stored whole and in order, or not at all",
        "a record of a batch of two is stored",
    ),
    premise: |_, state| state.records().iter().any(|entry| entry.batch_size == 2),
    holds: |_, state| are_whole_batches(state.records()),
};

const WRAPPER: PropertyDef<Timestamps> = PropertyDef {
    info: PropertyInfo::guarantee(
        "batch-time",
        "a compressed batch has its largest time (−1 for the ticket's CreateTime)",
        "a compressed batch is stored",
    ),
    premise: |_, state| state.records().iter().any(|entry| entry.header.is_some()),
    holds: |model, state| {
        let records = state.records();
        let is_right = |(offset, entry): (usize, &Entry)| {
            entry
                .header
                .is_none_or(|time| time == expected_header(model, records, offset))
        };
        records.iter().enumerate().all(is_right)
    },
};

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
    let wrapper = (!model.profile.keeps_good_records).then_some(WRAPPER);
    of_type
        .into_iter()
        .chain([WHOLE_BATCH])
        .chain(wrapper)
        .chain(LOOKUPS)
        .collect()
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

/// Whether the log consists of complete batches, each with its records in order.
fn are_whole_batches(records: &[Entry]) -> bool {
    let mut rest = records;
    while let Some(first) = rest.first() {
        let size = usize::from(first.batch_size);
        let Some(batch) = rest.get(..size) else {
            return false;
        };
        let in_order = batch
            .iter()
            .enumerate()
            .all(|(index, entry)| usize::from(entry.batch_index) == index);
        if !in_order {
            return false;
        }
        rest = &rest[size..];
    }
    true
}

/// Returns the timestamp that belongs in the wrapper or header of the batch that contains `offset`.
pub(crate) fn expected_header(model: &Timestamps, records: &[Entry], offset: usize) -> TimeMs {
    let entry = &records[offset];
    if !model.is_create_time() {
        return entry.clock;
    }
    if model.profile.rules == TimestampRules::Kafka3026 {
        return NO_TIMESTAMP;
    }
    let first = offset - usize::from(entry.batch_index);
    let batch = &records[first..first + usize::from(entry.batch_size)];
    batch
        .iter()
        .fold(NO_TIMESTAMP, |max, entry| max.max(entry.sent))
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
