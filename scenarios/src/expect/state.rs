//! The state of a partition, a mirror or a share group, by the keys with which an expectation
//! asks for it.

use std::fmt;

use isrlab_sim::cluster::{LagParts, LagSample, ReplicaSample, RunSummary, Sample};
use isrlab_sim::engine::SimTime;

use crate::fields::{Datum, Field, Read};

/// Whose state it is.
#[derive(Clone, Debug)]
pub(crate) enum Subject {
    Partition {
        /// `orders-0`.
        name: String,
        /// Counted through all topics.
        number: usize,
    },
    Lag {
        /// The name of a mirror or share group.
        actor: String,
        /// The rule that computes a mirror's lag.
        rule: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// `None` if it is unknown.
    Number(Option<i64>),
    List(Vec<i64>),
    Name(String),
}

pub(super) type State = Vec<(&'static str, Value)>;

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Partition { name, .. } => f.write_str(name),
            Subject::Lag { actor, rule: None } => f.write_str(actor),
            Subject::Lag { actor, rule: Some(rule) } => write!(f, "{actor} by {rule}"),
        }
    }
}

impl Read for Value {
    fn read(datum: &Datum) -> Option<Self> {
        match datum {
            Datum::Text(_) => Some(Value::Number(None)),
            Datum::List(list) => list.iter().map(Field::get).collect::<Option<_>>().map(Value::List),
            datum => i64::read(datum).map(|value| Value::Number(Some(value))),
        }
    }
}

pub(super) fn of_partition(sample: &Sample<'_>) -> State {
    let replicas = || sample.replicas.iter().filter(|replica| replica.is_assigned);
    let of_each = |what: fn(&ReplicaSample) -> i64| Value::List(replicas().map(what).collect());
    let in_isr = sample.replicas.iter().filter(|replica| replica.in_isr);
    let mut isr: Vec<i64> = in_isr.map(|replica| replica.broker.into()).collect();
    isr.sort_unstable();
    vec![
        ("isr", Value::List(isr)),
        ("high.watermark", Value::Number(Some(sample.high_watermark))),
        ("log.ends", of_each(|replica| replica.leo)),
        ("known.log.ends", of_each(|replica| replica.known_leo)),
    ]
}

/// Adds the claims that a partition violates. If the wanted one is among them, the others are left out.
pub(super) fn with_claims(
    mut seen: State,
    wanted: &State,
    (subject, at): (&Subject, SimTime),
    summary: &RunSummary,
) -> State {
    let Subject::Partition { number, .. } = subject else { return seen };
    let Some(claims) = summary.properties.get(*number) else { return seen };
    let entry = |name: &str| ("violates", Value::Name(name.to_owned()));
    let violated = claims.violated_at(at);
    seen.push(match violated.iter().find(|name| wanted.contains(&entry(name))) {
        Some(name) => entry(name),
        None if violated.is_empty() => entry("nothing"),
        None => entry(&violated.join(" and ")),
    });
    seen
}

pub(super) fn of_lag(sample: &LagSample<'_>) -> State {
    let mut state = vec![
        ("reported.lag", Value::Number(sample.reported)),
        ("true.lag", Value::Number(Some(sample.truth))),
        ("end.age", Value::Number(sample.end_age_ms)),
    ];
    match sample.parts {
        LagParts::Mirror { leo, lro, truth_at_read } => state.extend([
            ("lag.then", Value::Number(truth_at_read)),
            ("leo", Value::Number(leo)),
            ("lro", Value::Number(lro)),
        ]),
        LagParts::Share { leader, persisted } => {
            let from = leader.start_offset();
            let runs = leader.runs().filter(|(run, _)| run.last >= from);
            let known = |value: i64| Value::Number((value >= 0).then_some(value));
            state.extend([
                ("start.offset", Value::Number(Some(from))),
                ("end.offset", Value::Number(Some(leader.end_offset()))),
                (
                    "in.flight",
                    Value::List(runs.flat_map(|(run, _)| run.first.max(from)..=run.last).collect()),
                ),
                ("persisted.start.offset", known(persisted.start_offset)),
                ("persisted.count", known(persisted.delivery_complete_count)),
            ]);
        }
    }
    state
}

/// `high watermark 5, log ends [8, 8]`.
pub(super) fn in_words(state: &[(&'static str, Value)]) -> String {
    let words = state.iter().map(|(key, value)| {
        let name = match *key {
            "isr" | "leo" | "lro" => key.to_uppercase(),
            "end.age" => "age of the end offset in ms".to_owned(),
            key => key.replace('.', " "),
        };
        match value {
            Value::Number(Some(value)) => format!("{name} {value}"),
            Value::Number(None) => format!("{name} unknown"),
            Value::Name(value) => format!("{name} {value}"),
            Value::List(values) => format!("{name} {values:?}"),
        }
    });
    words.collect::<Vec<_>>().join(", ")
}

/// `1, none, 2`.
pub(super) fn leaders_in_words(leaders: &[Value]) -> String {
    let words = leaders.iter().map(|leader| match leader {
        Value::Number(Some(broker)) => broker.to_string(),
        _ => "none".to_owned(),
    });
    words.collect::<Vec<_>>().join(", ")
}
