//! What must hold.

use isrlab_sim::cluster::MetricValue;
use isrlab_sim::cluster::metric::{Metric, Unit};
use isrlab_sim::cluster::spec::PartitionRef;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Cause;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Profile;

use super::topics::{BROKER_ID, PARTITION};
use super::{Context, World, state};
use crate::expect::{Bounds, Check, Expectation, ShareRule};
use crate::fields::{Field, Fields};
use crate::key::{ANY_DURATION, INT_MAX, Kind, LIST_MAX, Order, Section, list, table};
use crate::suggest::did_you_mean;
use crate::sweep::{Axis, Cells, Condition};

/// Nobody can conclude from some runs that something holds in all of them.
const SHARE_MAX: f64 = 0.999_999;
const TIMES: Kind = Kind::List { item: &ANY_DURATION, min: 0, max: LIST_MAX, order: Order::Rising };
const LEADER: Kind = Kind::CountOr { min: 0, max: INT_MAX, words: &["none"] };
const FAULT: Kind = Kind::Of(Section::Fault);

table! { EXPECT, "[[expect]]",
    "Something that must hold at the end of a run: a `metric` with `equals`, `at.least`, `at.most` or `between`; or the \
     exact times in `shrinks` and `expands`; or the `leaders` of a partition; or a property that the run `violates`; or the state of a partition, a `mirror` or a `share-group` at the time \
     `when`. Each expectation has a premise: what must have happened for the check to mean anything. `--strict` turns a \
     premise that did not hold into an error. Expectations assume the `duration` in the file. If `--duration` or \
     `--set duration=` changes it, a difference that the new length alone can explain counts as a premise that did not \
     hold, not as a failure.";
    "that": Kind::Text, required, "The expectation as one sentence.";
    "under": Kind::OneOrList(&Kind::Profile), ("set by `expectations.scope`: every profile that is run"),
        "The profiles and ISR rules under which it must hold. All of them must be in `compare`.";
    "given.fault": Kind::OneOrList(&FAULT), ("none"), "Faults that must have happened for the check to mean anything.";
    "cells": Kind::OneOrList(&Kind::Text), ("set by `expectations.scope`: every cell"),
        "The cells (combinations of values) of a sweep to check: `every`; `as-written`, where the cluster is the same as in \
         the file (this also limits a replay with `--set`); or those that meet all of these conditions, such as \
         `link.follower.latency <= 20ms` (operators `<`, `<=`, `=`, `!=`, `>=`, `>`, surrounded by spaces; the sweep must \
         vary the key). An expectation with conditions is not checked in a replay.";
    "share": Kind::Number { min: 0.0, max: SHARE_MAX }, ("it must hold under every seed"),
        "It must hold in at least this share of all possible runs of a cell. The check passes if the exact \
         (Clopper–Pearson) lower bound of that share is high enough, and fails if the upper bound is too low. Between \
         the two it is inconclusive, and you need more seeds.";
    "confidence": Kind::Number { min: 0.5, max: 0.999_999 }, ("0.95"),
        "Confidence of `share`: each of the two bounds is right with this probability.";
    "cause": Kind::Text, ("any cause"), "The cause that the violation in `violates` must have, such as `KAFKA-1211`.";
    "metric": Kind::Metric, ("another check"), "The number to compare.";
    "equals": Kind::Quantity, ("not checked"), "Exact value of the metric.";
    "at.least": Kind::Quantity, ("not checked"), "Smallest value allowed.";
    "at.most": Kind::Quantity, ("not checked"), "Largest value allowed.";
    "between": list(&Kind::Quantity, 2, 2), ("not checked"), "Smallest and largest value allowed.";
    "shrinks": TIMES, ("not checked"), "All times at which the replica left the ISR; `[]` if it never left.";
    "expands": TIMES, ("not checked"), "All times at which the replica joined the ISR; `[]` if it never joined.";
    "leaders": list(&LEADER, 1, LIST_MAX), ("not checked"),
        "The brokers that led the partition, in order, beginning with the first leader; `none` while it had no leader.";
    "leader.changes": TIMES, ("not checked"), "All times at which the controller changed the leader; `[]` if it never did.";
    "within": ANY_DURATION, "0s", "Tolerance of these times.";
    "broker": BROKER_ID, ("all replicas; removing two of them together counts as two times"), "The broker of the replica.";
    "topic": Kind::Of(Section::Topic), ("the only topic"),
        "The topic of the replica or partition. A metric about timestamps is about all topics if this is absent.";
    "partition": PARTITION, ("the only partition"), "The partition.";
    "when": ANY_DURATION, ("not checked"),
        "Time at which to check the state, before the events of that time. A multiple of `sample.every` within the run.";
    "mirror": Kind::Of(Section::Mirror), ("the state of a partition"), "The mirror whose lag is checked.";
    "rule": Kind::Choice(&["jira", "jira-corrected", "last-polled", "end-offsets"]), ("required with `mirror`"),
        "The rule that computes the lag.";
    "share-group": Kind::Of(Section::ShareGroup), ("the state of a partition"), "The share group whose lag is checked.";
    with PARTITION_STATE;
    with LAG_STATE;
}

use state::{LAG_STATE, PARTITION_STATE};

const COMPARISONS: [&str; 4] = ["equals", "at.least", "at.most", "between"];
const OF_LEADERS: [&str; 2] = ["leaders", "leader.changes"];
const OF_TIMES: [&str; 7] =
    ["shrinks", "expands", "leaders", "leader.changes", "within", "broker", "partition"];

const CHECKS: &str = "a `metric` with equals, at.least, at.most or between; or the times in `shrinks` and `expands`; or \
                      the `leaders`; or a property in `violates`; or the state at the time `when`";

/// Reads the `[[expect]]` tables.
pub(super) fn expectations(top: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Vec<Expectation> {
    let mut expectations = Vec::new();
    let as_written = top.get::<String>("expectations.scope").as_deref() == Some("as-written");
    let compared = as_written.then(|| context.scope.compare.unwrap_or(world.compare).to_vec());
    for (index, fields) in top.tables("expect").enumerate() {
        let cells =
            cells(fields, top, context).unwrap_or(if as_written { Cells::AsWritten } else { Cells::Every });
        let judged = context.scope.judges(&cells);
        let share = share(fields, context);
        let under = under(fields, world, context).or_else(|| compared.clone());
        let check =
            if context.scope.reads(&cells) { check(fields, world, context) } else { Some(Check::Unread) };
        let (Some(that), Some(check)) = (fields.get::<String>("that"), check) else { continue };
        if that.trim().contains(['\n', '\r']) {
            context.refuse::<()>(fields, "that", "has a line break", "a sentence on one line");
        }
        let given_faults = fields.get("given.fault").unwrap_or_default();
        let span = fields.span;
        expectations.push(Expectation {
            index,
            cells,
            judged,
            share,
            that,
            under,
            given_faults,
            check,
            span,
        });
    }
    expectations
}

/// The cells of a sweep that the expectation is about, if it names them.
fn cells(fields: &Fields, top: &Fields, context: &mut Context<'_>) -> Option<Cells> {
    const ACCEPTED: &str = "\"every\", \"as-written\", or conditions such as \"link.follower.latency <= 20ms\", with an \
                            operator of <, <=, =, !=, >=, > surrounded by spaces";
    let texts: Vec<String> = fields.get("cells").unwrap_or_default();
    match texts.as_slice() {
        [] => return None,
        [word] if word == "every" => return Some(Cells::Every),
        [word] if word == "as-written" => return Some(Cells::AsWritten),
        _ => {}
    }
    let mut conditions = Vec::new();
    for (text, field) in texts.iter().zip(fields.list("cells")) {
        match text.parse::<Condition>() {
            Ok(condition) => {
                check_varied(&condition, field, fields, top, context);
                conditions.push(condition);
            }
            Err(message) => {
                context.problems.add(field.span, fields.path_of("cells"), message).accepted(ACCEPTED);
            }
        }
    }
    Some(Cells::Where(conditions))
}

/// Checks that a condition is about a key that the scenario's own sweep varies, if it has one, and
/// that a value meets it.
fn check_varied(
    condition: &Condition,
    field: &Field,
    fields: &Fields,
    top: &Fields,
    context: &mut Context<'_>,
) {
    let Some(sweep) = top.table("sweep") else { return };
    let given: Vec<String> = sweep.get("vary").unwrap_or_default();
    let varied: Vec<&str> =
        given.iter().filter_map(|text| text.split_once('=')).map(|(key, _)| key.trim()).collect();
    let path = fields.path_of("cells");
    if !varied.contains(&condition.key()) {
        let message = format!("is about {}, which the sweep does not vary", condition.key());
        let accepted = format!("a key in `vary` of [sweep]: {}", varied.join(", "));
        context.problems.add(field.span, path, message).accepted(accepted).help =
            did_you_mean(condition.key(), varied.iter().copied());
        return;
    }
    // A mistake in the axis itself is reported where the axis is.
    let axes = given.iter().filter_map(|text| text.parse::<Axis>().ok());
    // Values of several kinds may well be a mistake, which is found where they are set.
    for axis in axes.filter(|axis| axis.key() == condition.key() && axis.is_numeric()) {
        if !(0..axis.values().len()).any(|value| condition.is_met([(&axis, value)].into_iter())) {
            let values: Vec<&str> = axis.values().iter().map(|value| value.text()).collect();
            let accepted = format!("a condition that one of its values meets: {}", values.join(", "));
            context.problems.add(field.span, &path, "is met by no value of the sweep").accepted(accepted);
        }
    }
}

fn share(fields: &Fields, context: &mut Context<'_>) -> Option<ShareRule> {
    if fields.has("confidence") && !fields.has("share") {
        let accepted = "`confidence` together with `share`";
        context.refuse::<()>(fields, "confidence", "is given without `share`", accepted);
    }
    let share = fields.get("share")?;
    Some(ShareRule { share, confidence: fields.get("confidence").unwrap_or(0.95) })
}

/// The profiles under which it must hold, if it names them.
fn under(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Vec<Profile>> {
    if !fields.has("under") {
        return None;
    }
    let under: Vec<Profile> = fields.get("under").unwrap_or_default();
    let stray = under.iter().find(|profile| !world.compare.contains(profile));
    if let Some(profile) = stray.filter(|_| world.compare_is_complete) {
        let names: Vec<&str> = world.compare.iter().map(|profile| profile.name).collect();
        let accepted = format!("a name in `compare`: {}", names.join(", "));
        context.refuse::<()>(fields, "under", format!("\"{}\" is not compared", profile.name), accepted);
    }
    Some(under)
}

fn check(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Check> {
    let given = |keys: &[&'static str]| keys.iter().copied().find(|key| fields.has(key));
    if fields.has("violates") && !fields.has("when") {
        let mut others = state::keys().chain(["metric", "topic"]).chain(COMPARISONS).chain(OF_TIMES);
        return match others.find(|key| *key != "violates" && fields.has(key)) {
            Some(key) => {
                context.refuse(fields, key, "cannot be combined with `violates` without `when`", CHECKS)
            }
            None => violates(fields, context),
        };
    }
    if fields.has("cause") {
        return context.refuse(fields, "cause", "needs `violates`, and no `when`", CHECKS);
    }
    if fields.has("when") {
        let others = given(&["metric", "within", "broker"]).or(given(&COMPARISONS)).or(given(&OF_TIMES[..4]));
        return match others {
            Some(key) => context.refuse(fields, key, "cannot be combined with `when`", CHECKS),
            None => state::state(fields, world, context),
        };
    }
    if let Some(key) = state::keys().find(|key| fields.has(key)) {
        return context.refuse(fields, key, "is given without `when`", CHECKS);
    }
    if fields.has("metric") {
        return match given(&OF_TIMES) {
            Some(key) => context.refuse(fields, key, "cannot be combined with `metric`", CHECKS),
            None => metric(fields, world, context),
        };
    }
    if let Some(key) = given(&COMPARISONS) {
        return context.refuse(fields, key, "is given without a `metric`", CHECKS);
    }
    match (given(&["shrinks", "expands"]), given(&OF_LEADERS), given(&OF_TIMES)) {
        (Some(_), None, _) => isr_times(fields, world, context),
        (None, Some(_), _) => leaders(fields, world, context),
        (Some(_), Some(key), _) => context.refuse(fields, key, "cannot be combined with ISR changes", CHECKS),
        (None, None, Some(key)) => {
            context.refuse(fields, key, "is given without `shrinks`, `expands` or `leaders`", CHECKS)
        }
        (None, None, None) => {
            context.refuse(fields, "metric", "is missing: the expectation checks nothing", CHECKS)
        }
    }
}

/// Reads a key whose value is the name of one of `choices`.
pub(super) fn one_of<T: Copy>(
    fields: &Fields,
    key: &str,
    choices: impl IntoIterator<Item = T>,
    name: fn(T) -> &'static str,
    context: &mut Context<'_>,
) -> Option<T> {
    let (given, choices): (String, Vec<T>) = (fields.get(key)?, choices.into_iter().collect());
    let names: Vec<&str> = choices.iter().copied().map(name).collect();
    let found = choices.into_iter().find(|&choice| name(choice) == given);
    if found.is_none() {
        let span = fields.entries.get(key)?.span;
        let problem =
            context.problems.add(span, fields.path_of(key), format!("\"{given}\" is not known here"));
        problem.accepted(names.join(", ")).help = did_you_mean(&given, names.iter().copied());
    }
    found
}

fn violates(fields: &Fields, context: &mut Context<'_>) -> Option<Check> {
    let guarantees = Property::ALL.iter().copied().filter(|property| !property.is_self_check());
    let property = one_of(fields, "violates", guarantees, Property::name, context);
    let cause = match fields.has("cause") {
        true => Some(one_of(fields, "cause", Cause::all(), Cause::name, context)?),
        false => None,
    };
    Some(Check::Violates { property: property?, cause })
}

fn metric(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Check> {
    let metric: &'static Metric = fields.get("metric")?;
    let topic = match fields.has("topic") {
        true if !metric.per_topic => {
            let message = format!("cannot be combined with {}, a metric of the whole cluster", metric.name);
            return context.refuse(fields, "topic", message, "no topic, or a metric about timestamps");
        }
        true => {
            let topic = world.topics.topic(fields, "topic", context)?;
            Some((world.topics.list[topic].name.clone(), topic))
        }
        false => None,
    };
    let given: Vec<&str> = COMPARISONS.into_iter().filter(|key| fields.has(key)).collect();
    let mut value = |key: &str, index: usize| quantity(metric, fields, key, index, context);
    let (least, most) = match given.as_slice() {
        ["equals"] => {
            let value = value("equals", 0)?;
            (Some(value), Some(value))
        }
        ["at.least"] => (Some(value("at.least", 0)?), None),
        ["at.most"] => (None, Some(value("at.most", 0)?)),
        ["at.least", "at.most"] => (Some(value("at.least", 0)?), Some(value("at.most", 0)?)),
        ["between"] => (Some(value("between", 0)?), Some(value("between", 1)?)),
        _ => {
            let message =
                if given.is_empty() { "is compared with nothing" } else { "has several comparisons" };
            let accepted = "equals, at.least, at.most, at.least with at.most, or between";
            return context.refuse(fields, "metric", message, accepted);
        }
    };
    if let (Some(least), Some(most)) = (least, most)
        && least.as_f64() > most.as_f64()
    {
        let message = format!("requires {least} or more and {most} or less");
        return context.refuse(fields, given[0], message, "the lower bound first");
    }
    Some(Check::Metric { metric, topic, bounds: Bounds { least, most } })
}

/// What a metric is compared with, in its unit: the value of a key, or an element of its array.
fn quantity(
    metric: &Metric,
    fields: &Fields,
    key: &str,
    index: usize,
    context: &mut Context<'_>,
) -> Option<MetricValue> {
    let field = fields.list(key).get(index).or(fields.entries.get(key))?;
    let value = match (metric.unit, field.get::<SimDuration>(), field.get::<i64>(), field.get::<f64>()) {
        (Unit::Milliseconds, Some(duration), ..) => Some(MetricValue::Nanos(duration.as_nanos())),
        (_, Some(_), ..) => None,
        (Unit::Count, _, Some(value), _) => Some(MetricValue::Count(value)),
        (Unit::PerSecond, _, Some(value), _) => Some(MetricValue::PerSecond(value as f64)),
        (Unit::PerSecond, _, _, Some(value)) => Some(MetricValue::PerSecond(value)),
        (Unit::Milliseconds, _, Some(value), _) => {
            let nanos = u64::try_from(value).ok().map(|millis| millis.checked_mul(1_000_000));
            nanos.map(|nanos| nanos.map_or(MetricValue::Millis(value), MetricValue::Nanos))
        }
        (Unit::Milliseconds, _, _, Some(value)) => {
            let nanos = (value * 1e6).round();
            (0.0..1.8e19).contains(&nanos).then_some(MetricValue::Nanos(nanos as u64))
        }
        _ => None,
    };
    if value.is_none() && field.datum.is_some() {
        let accepted = match metric.unit {
            Unit::Count => "an integer",
            Unit::Milliseconds => "a duration such as \"20s\", or a number of milliseconds of 0 or more",
            Unit::PerSecond => "a finite number per second",
        };
        let message = format!("has the wrong unit for the metric {}", metric.name);
        return context.refuse(fields, key, message, accepted);
    }
    value
}

/// The partition of an expectation: its name and its number, counted through all topics.
fn partition(
    fields: &Fields,
    world: &World<'_>,
    context: &mut Context<'_>,
) -> Option<(PartitionRef, String, usize)> {
    let topic = world.topics.topic(fields, "topic", context)?;
    let count = world.topics.list[topic].partitions.len();
    // If an override adds partitions, the expectation is still about the first one.
    if count > 1 && !fields.has("partition") && !world.topics.resized[topic] {
        let message = "is missing, and the topic has several partitions";
        return context.refuse(fields, "partition", message, format!("0 to {}", count - 1));
    }
    let place = world.topics.partition(fields, ("topic", "partition"), context)?;
    let name = format!("{}-{}", world.topics.list[topic].name, place.1);
    Some((place, name, world.topics.global_partition(place)))
}

/// Times within the run, if the key is given.
fn times(
    fields: &Fields,
    key: &str,
    world: &World<'_>,
    context: &mut Context<'_>,
) -> Option<Option<Vec<SimTime>>> {
    let times: Option<Vec<SimTime>> = fields.get(key)?;
    let last = times.iter().flatten().next_back().map(|last| *last - SimTime::ZERO);
    if let Some(last) = last.filter(|last| *last > world.end) {
        let message = format!("has {last}, which is after the end of the run at {}", world.end);
        return context.refuse(fields, key, message, "times within the run");
    }
    Some(times)
}

fn leaders(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Check> {
    let (place, partition, global_partition) = partition(fields, world, context)?;
    if fields.has("broker") {
        return context.refuse(fields, "broker", "cannot be combined with `leaders`", CHECKS);
    }
    Some(Check::Leaders {
        partition,
        global_partition,
        first: world.topics.list[place.0].partitions[place.1].replicas[0],
        leaders: fields.get("leaders")?,
        changes: times(fields, "leader.changes", world, context)?,
        within: fields.get("within")?,
    })
}

fn isr_times(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Check> {
    let (place, partition, global_partition) = partition(fields, world, context)?;
    let replicas = world.replicas(place);
    let broker: Option<i32> = fields.get("broker")?;
    if let Some(broker) = broker {
        context.replica(fields, "broker", broker, &replicas)?;
    }
    if replicas.len() == 1 {
        let message = "is about the ISR of a partition with one replica, which never changes";
        context.problems.add(fields.span, &fields.path, message);
        return None;
    }
    Some(Check::IsrTimes {
        partition,
        global_partition,
        broker,
        shrinks: times(fields, "shrinks", world, context)?,
        expands: times(fields, "expands", world, context)?,
        within: fields.get("within")?,
    })
}
