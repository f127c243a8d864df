//! The properties of stored timestamps.
//!
//! A model has the properties of its timestamp type, those of batches, and those of *lookups*, which find the first
//! record at or after a time. A *probe* is a property that Kafka does not promise. In each definition, `premise` says
//! whether a state tests the property, and `explain` writes the last sentence of a counterexample.

use isrlab_checker::PropertyInfo;
use isrlab_protocol::TimeMs;
use isrlab_protocol::properties::timestamps::{
    batch_times, create_time_within_limits, log_append_time_is_monotonic,
};
use isrlab_protocol::properties::{Checked, Property};
use isrlab_protocol::timestamp::TimeIndex;
use itertools::Itertools;

use super::TimestampModel;
use crate::property::{PropertyDef, shared};
use crate::timestamps::state::{StoredEntry, TimestampState, time};

/// The premise of the lookups. In a sorted log, both ways to search are trivially right.
const OUT_OF_ORDER: &str = "a stored time is below the one before it";

/// Defines a guarantee that is checked at each append, as in runs.
///
/// `TimestampModel::produce` calls `Append::check`, and leaves its results in `state.checked`.
macro_rules! of_append {
    ($property:ident, $explain:expr) => {
        PropertyDef {
            info: shared(Property::$property),
            premise: |_, state| {
                let Checked { held, violated } = state.checked;
                held.contains(Property::$property) || violated.contains(Property::$property)
            },
            holds: |_, state| !state.checked.violated.contains(Property::$property),
            explain: $explain,
        }
    };
}

const CREATE_TIME: [PropertyDef<TimestampModel>; 2] = [
    of_append!(CreateTimeWithinLimits, explain_outside_limits),
    of_append!(RejectedLeavesLog, explain_kept),
];

const LOG_APPEND_TIME: [PropertyDef<TimestampModel>; 2] = [
    PropertyDef {
        info: shared(Property::LogAppendTimeHolds),
        premise: |_, state| neighbours(state, Epochs::Same).next().is_some(),
        holds: |_, state| neighbours(state, Epochs::Same).all(is_monotonic),
        explain: explain_fall,
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "monotone-on-election",
            "LogAppendTime never falls when the leader changes",
            "records of two epochs are stored",
        ),
        premise: |_, state| neighbours(state, Epochs::Different).next().is_some(),
        holds: |_, state| neighbours(state, Epochs::Different).all(is_monotonic),
        explain: explain_fall,
    },
];

const BATCHES: [PropertyDef<TimestampModel>; 4] = [
    of_append!(ValidIsAccepted, |_, _, _| {
        "Every time in the rejected batch is valid.".into()
    }),
    of_append!(WholeBatchOrNothing, explain_kept),
    of_append!(RecordTime, explain_record_times),
    of_append!(BatchTime, explain_batch_time),
];

const LOOKUPS: [PropertyDef<TimestampModel>; 2] = [
    PropertyDef {
        info: PropertyInfo::guarantee(
            "index-lookup",
            "the time index finds the first record at or after a time",
            OUT_OF_ORDER,
        ),
        premise: |_, state| is_out_of_order(state),
        holds: |_, state| wrong_lookup(state, by_running_maximum).is_none(),
        explain: |_, _, state| explain_lookup(state, by_running_maximum),
    },
    PropertyDef {
        info: PropertyInfo::probe(
            "binary-search",
            "a binary search finds the first record at or after a time",
            OUT_OF_ORDER,
        ),
        premise: |_, state| is_out_of_order(state),
        holds: |_, state| wrong_lookup(state, by_binary_search).is_none(),
        explain: |_, _, state| explain_lookup(state, by_binary_search),
    },
];

/// Returns the properties that apply to a model.
pub(crate) fn of(
    model: &TimestampModel,
) -> impl Iterator<Item = &'static PropertyDef<TimestampModel>> {
    let of_type = if model.is_create_time() {
        &CREATE_TIME
    } else {
        &LOG_APPEND_TIME
    };
    of_type.iter().chain(&BATCHES).chain(&LOOKUPS)
}

/// The relation between the leader epochs of two records.
#[derive(Clone, Copy)]
enum Epochs {
    Same,
    Different,
}

/// Returns the pairs of neighbouring records whose epochs have this relation, each with the earlier record first.
fn neighbours(state: &TimestampState, epochs: Epochs) -> impl Iterator<Item = &[StoredEntry]> {
    state.records().windows(2).filter(move |pair| match epochs {
        Epochs::Same => pair[0].epoch == pair[1].epoch,
        Epochs::Different => pair[0].epoch != pair[1].epoch,
    })
}

fn is_monotonic(pair: &[StoredEntry]) -> bool {
    log_append_time_is_monotonic(pair[0].stored, pair[1].stored)
}

fn is_out_of_order(state: &TimestampState) -> bool {
    state
        .records()
        .windows(2)
        .any(|pair| pair[1].stored < pair[0].stored)
}

/// A way to find the offset of the first record at or after a time.
type Search = fn(&[StoredEntry], TimeMs) -> Option<usize>;

/// A time for which a search finds another offset than a scan of the whole log.
struct WrongLookup {
    time: TimeMs,
    found: Option<usize>,
    scanned: Option<usize>,
}

/// Returns a time for which `search` and a scan of the whole log differ, and the results of both.
/// It tries each stored timestamp and the next higher one.
fn wrong_lookup(state: &TimestampState, search: Search) -> Option<WrongLookup> {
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
            (found != scanned).then_some(WrongLookup {
                time,
                found,
                scanned,
            })
        })
}

/// Searches like Kafka: a time index of the running maximum of whole batches gives the offset to start at.
fn by_running_maximum(records: &[StoredEntry], time: TimeMs) -> Option<usize> {
    let mut index = TimeIndex::default();
    for (offset, entry) in records.iter().enumerate() {
        let is_last = entry.batch_index + 1 == entry.batch_size;
        index.observe(entry.batch_max, offset as i64 + 1, is_last);
    }
    let times = (0i64..).zip(records.iter().map(|entry| entry.stored));
    index.lookup(time, times).map(|offset| offset as usize)
}

/// Searches by bisection, which assumes sorted timestamps.
fn by_binary_search(records: &[StoredEntry], time: TimeMs) -> Option<usize> {
    let offset = records.partition_point(|entry| entry.stored < time);
    (offset < records.len()).then_some(offset)
}

/// Names a stored time that the leader should have rejected.
fn explain_outside_limits(
    model: &TimestampModel,
    before: &TimestampState,
    state: &TimestampState,
) -> String {
    let is_valid =
        |entry: &StoredEntry| create_time_within_limits(&model.policy(), entry.stored, entry.clock);
    let Some(entry) = state.records().iter().find(|entry| !is_valid(entry)) else {
        return explain_kept(model, before, state);
    };

    let stored = time(entry.stored);
    let clock = entry.clock;
    format!("The time {stored} is stored, but is outside the limits of a clock at {clock}.")
}

/// Lists the sent and the stored time of each record in the last batch.
fn explain_record_times(
    _: &TimestampModel,
    before: &TimestampState,
    state: &TimestampState,
) -> String {
    let batch = state.records()[before.length.into()..].iter();
    let mut sentences = batch.map(|entry| {
        format!(
            "The time {} is stored as {}.",
            time(entry.sent),
            time(entry.stored)
        )
    });
    sentences.join(" ")
}

/// Names the wrong time of the last batch: the one in its header, or else the one for the time index.
fn explain_batch_time(
    model: &TimestampModel,
    before: &TimestampState,
    state: &TimestampState,
) -> String {
    let batch @ [first, ..] = &state.records()[before.length.into()..] else {
        return explain_kept(model, before, state);
    };

    let sent = batch.iter().map(|entry| entry.sent);
    let (largest, header) = batch_times(&model.policy(), sent, first.clock);
    let (actual, expected) = match first.header {
        Some(actual) if actual != header => (time(actual), time(header)),
        _ => (time(first.batch_max), time(largest)),
    };
    format!("The batch has the time {actual}, but should have {expected}.")
}

fn explain_lookup(state: &TimestampState, search: Search) -> String {
    let lookup = wrong_lookup(state, search).expect("the property is violated");
    let offset_text = |offset: Option<usize>| match offset {
        Some(offset) => format!("offset {offset}"),
        None => "nothing".to_owned(),
    };

    let time = lookup.time;
    let found = offset_text(lookup.found);
    let right = offset_text(lookup.scanned);
    format!("A search for the time {time} finds {found}, but should find {right}.")
}

fn explain_fall(_: &TimestampModel, _: &TimestampState, state: &TimestampState) -> String {
    let pair = state
        .records()
        .windows(2)
        .rfind(|pair| !is_monotonic(pair))
        .expect("the property is violated");
    let from = pair[0].stored;
    let to = pair[1].stored;
    format!("LogAppendTime fell from {from} to {to}.")
}

fn explain_kept(_: &TimestampModel, before: &TimestampState, state: &TimestampState) -> String {
    let kept = state.length - before.length;
    format!("The log keeps {kept} of the batch's records.")
}
