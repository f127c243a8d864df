//! Expectations about the state of a partition, a mirror or a share group at a time.

use isrlab_sim::cluster::PropertyHistory;
use isrlab_sim::cluster::spec::REPLICAS_MAX;
use isrlab_sim::engine::{SimDuration, SimTime};

use super::expect::one_of;
use super::topics::BROKER_ID;
use super::{Context, World};
use crate::expect::{Check, Subject, Value};
use crate::fields::Fields;
use crate::key::{Kind, LIST_MAX, MILLIS_MAX, OFFSET, OFFSET_MAX, count, list, millis, table};

const KNOWN: Kind = Kind::CountOr { min: i64::MIN, max: i64::MAX, words: &["unknown"] };
const OFFSET_OR_UNKNOWN: Kind = count(-1, OFFSET_MAX);

table! { PARTITION_STATE, "state of a partition", "What a partition is like at a time.";
    "isr": list(&BROKER_ID, 1, REPLICAS_MAX), ("not checked"), "The brokers in the ISR, in any order.";
    "high.watermark": OFFSET, ("not checked"), "The leader's high watermark.";
    "log.ends": list(&OFFSET, 1, REPLICAS_MAX), ("not checked"),
        "The log end offset of each replica, in the order of the assignment.";
    "known.log.ends": list(&OFFSET_OR_UNKNOWN, 1, REPLICAS_MAX), ("not checked"),
        "The log end offsets as the leader knows them; -1 if the follower has not fetched yet.";
    "violates": Kind::Text, ("not checked"),
        "Without `when`: a property that the run must violate; see [verdicts](verdicts.md). The run then exits with 0 \
         although it does. With `when`: a property of `check replication` or `check kip-966` that the partition violates \
         at that time, or `nothing` if all hold. A record counts as committed once a sample has shown it below a \
         leader's high watermark.";
}

table! { LAG_STATE, "lag of a mirror or share group", "What a lag is like at a time.";
    "reported.lag": KNOWN, ("not checked"), "The last reported lag, in records.";
    "true.lag": OFFSET, ("not checked"), "Number of records still to be replicated or delivered.";
    "end.age": millis(0, MILLIS_MAX), ("not checked"),
        "Age of the end offset that the report is based on, in whole milliseconds.";
    "lag.then": KNOWN, ("not checked"),
        "Number of records still to be replicated, of those that were in the source when the rule's end offset was read; \
         unknown if the topic has been recreated since.";
    "leo": KNOWN, ("not checked"), "The end offset that a mirror's rule uses; for `last-polled`, the last polled offset.";
    "lro": KNOWN, ("not checked"), "The last replicated offset of a mirror's rule.";
    "start.offset": OFFSET, ("not checked"), "Share-partition start offset (SPSO), as the share-partition leader has it.";
    "end.offset": OFFSET, ("not checked"), "Share-partition end offset (SPEO): one above the last record in flight.";
    "in.flight": list(&OFFSET, 0, LIST_MAX), ("not checked"),
        "The offsets, from the start offset on, whose state the leader knows.";
    "persisted.start.offset": KNOWN, ("not checked"), "The start offset that the share coordinator has.";
    "persisted.count": KNOWN, ("not checked"), "The delivery complete count that the share coordinator has.";
}

const OF_EVERY_LAG: [&str; 3] = ["reported.lag", "true.lag", "end.age"];
const OF_MIRRORS: [&str; 3] = ["lag.then", "leo", "lro"];

/// Every key that needs `when`.
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    let states = PARTITION_STATE.keys.iter().chain(LAG_STATE.keys).map(|key| key.name);
    states.chain(["mirror", "share-group", "rule"])
}

/// Reads an expectation with `when`. `None`: it is wrong, and that has been reported.
pub(super) fn state(fields: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Option<Check> {
    let subject = ["mirror", "share-group"].into_iter().filter(|key| fields.has(key)).collect::<Vec<_>>();
    let asked: Vec<&'static str> = match subject.as_slice() {
        [] => PARTITION_STATE.keys.iter().map(|key| key.name).collect(),
        [subject] => {
            let own =
                |key: &&str| OF_EVERY_LAG.contains(key) || OF_MIRRORS.contains(key) == (*subject == "mirror");
            LAG_STATE.keys.iter().map(|key| key.name).filter(own).collect()
        }
        _ => {
            return context.refuse(
                fields,
                "share-group",
                "cannot be combined with `mirror`",
                "one of the two",
            );
        }
    };
    let of_partition = subject.is_empty();
    let stray = |key: &&str| {
        let own = asked.contains(key) || subject.contains(key) || *key == "rule" && subject == ["mirror"];
        fields.has(key) && !own
    };
    let place = ["topic", "partition"].into_iter().filter(|_| !of_partition);
    if let Some(key) = keys().chain(place).find(stray) {
        let (message, accepted) = match subject.as_slice() {
            [subject] => (format!("cannot be combined with `{subject}`"), asked.join(", ")),
            _ => ("is given without `mirror` or `share-group`".to_owned(), "one of the two".to_owned()),
        };
        return context.refuse(fields, key, message, accepted);
    }
    if !asked.iter().any(|key| fields.has(key)) {
        return context.refuse(
            fields,
            "when",
            "is given, but nothing to check at that time",
            asked.join(", "),
        );
    }
    let at: SimTime = fields.get("when")?;
    check_time(at - SimTime::ZERO, of_partition, fields, world, context)?;
    let mut wanted: Vec<(&'static str, Value)> = Vec::new();
    for key in asked.into_iter().filter(|key| fields.has(key)) {
        let value = match key {
            "violates" => Value::Name(one_of(fields, key, PropertyHistory::NAMES, |name| name, context)?.to_owned()),
            _ => fields.get(key)?,
        };
        wanted.push((key, value));
    }
    let subject = if of_partition {
        let (topic, partition) = world.topics.partition(fields, ("topic", "partition"), context)?;
        let spec = &world.topics.list[topic];
        let replicas = spec.partitions[partition].replicas.len();
        for (key, value) in &mut wanted {
            match value {
                Value::List(ids) if *key == "isr" => ids.sort_unstable(),
                Value::List(offsets) => {
                    context.sized(fields, key, offsets.clone(), replicas)?;
                }
                Value::Number(_) | Value::Name(_) => {}
            }
        }
        let number = world.topics.global_partition((topic, partition));
        Subject::Partition { name: format!("{}-{partition}", spec.name), number }
    } else if fields.has("mirror") {
        if !fields.has("rule") {
            let accepted = "jira, jira-corrected, last-polled or end-offsets";
            return context.refuse(fields, "rule", "is missing", accepted);
        }
        Subject::Lag { actor: fields.get("mirror")?, rule: Some(fields.get("rule")?) }
    } else {
        Subject::Lag { actor: fields.get("share-group")?, rule: None }
    };
    Some(Check::State { subject, at, wanted })
}

fn check_time(
    at: SimDuration,
    of_partition: bool,
    fields: &Fields,
    world: &World<'_>,
    context: &mut Context<'_>,
) -> Option<()> {
    let every = world.sample_every;
    if at > world.end {
        let message = format!("is {at}, which is after the end of the run at {}", world.end);
        return context.refuse(fields, "when", message, "a time within the run");
    }
    if !at.as_nanos().is_multiple_of(every.as_nanos()) {
        let message = format!("is {at}, but there is no sample at that time");
        return context.refuse(fields, "when", message, format!("a multiple of sample.every, {every}"));
    }
    if at.is_zero() && !of_partition {
        return context.refuse(
            fields,
            "when",
            "is 0s",
            format!("{every} or later, when lags are first sampled"),
        );
    }
    Some(())
}
