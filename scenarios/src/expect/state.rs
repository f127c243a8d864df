//! The state of a partition, a mirror or a share group, under the keys of `[[expect]]`.

use std::fmt;

use isrlab_sim::cluster::{LagParts, LagSample, ReplicaSample, RunSummary, Sample};
use isrlab_sim::protocol::TimeMs;

use super::{Partition, StateCheck};

/// The thing whose state is checked.
#[derive(Clone, Debug)]
pub(crate) enum Subject {
    Partition(Partition),
    /// The lag of a mirror (a MirrorMaker 2 task) or of a share group.
    Lag {
        /// The name of a mirror or share group.
        actor: String,
        /// The rule that computes a mirror's lag.
        rule: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StateValue {
    /// `None` if it is unknown.
    Number(Option<i64>),
    List(Vec<i64>),
    Name(String),
}

/// Keys of `[[expect]]` with their values.
pub(crate) type State = Vec<(&'static str, StateValue)>;

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Partition(partition) => f.write_str(&partition.name),
            Subject::Lag { actor, rule: None } => f.write_str(actor),
            Subject::Lag {
                actor,
                rule: Some(rule),
            } => write!(f, "{actor} by {rule}"),
        }
    }
}

impl StateValue {
    pub fn sorted_ids(brokers: impl Iterator<Item = i32>) -> Self {
        let mut ids: Vec<i64> = brokers.map(i64::from).collect();
        ids.sort_unstable();
        StateValue::List(ids)
    }
}

pub(super) fn of_partition(sample: &Sample<'_>) -> State {
    let replicas = || sample.replicas.iter().filter(|replica| replica.is_assigned);
    let per_replica =
        |offset: fn(&ReplicaSample) -> i64| StateValue::List(replicas().map(offset).collect());
    let in_isr = sample.replicas.iter().filter(|replica| replica.in_isr);
    vec![
        (
            "isr",
            StateValue::sorted_ids(in_isr.map(|replica| replica.broker)),
        ),
        (
            "high.watermark",
            StateValue::Number(Some(sample.high_watermark)),
        ),
        ("log.ends", per_replica(|replica| replica.leo)),
        ("known.log.ends", per_replica(|replica| replica.known_leo)),
    ]
}

/// Returns the `violates` entry of a partition's state; `None` for other subjects. If the expected
/// property is violated, the entry names only that one.
pub(super) fn violated_properties(
    check: &StateCheck,
    summary: &RunSummary,
) -> Option<(&'static str, StateValue)> {
    let Subject::Partition(partition) = &check.subject else {
        return None;
    };
    let violated = summary
        .properties
        .get(partition.index)?
        .violated_at(check.at);
    let entry = |name: &str| ("violates", StateValue::Name(name.to_owned()));
    Some(
        match violated
            .iter()
            .find(|name| check.expected.contains(&entry(name)))
        {
            Some(name) => entry(name),
            None if violated.is_empty() => entry("nothing"),
            None => entry(&violated.join(" and ")),
        },
    )
}

/// Returns the state of a mirror or share group. [`Expect`](crate::file::Expect) explains each key.
pub(super) fn of_lag(sample: &LagSample<'_>) -> State {
    let mut state = vec![
        ("reported.lag", StateValue::Number(sample.reported)),
        ("true.lag", StateValue::Number(Some(sample.truth))),
        (
            "end.age",
            StateValue::Number(sample.end_age_ms.map(TimeMs::as_millis)),
        ),
    ];
    match sample.parts {
        LagParts::Mirror {
            leo,
            lro,
            truth_at_read,
            ..
        } => state.extend([
            ("lag.then", StateValue::Number(truth_at_read)),
            ("leo", StateValue::Number(leo)),
            ("lro", StateValue::Number(lro)),
        ]),
        LagParts::Share {
            leader, persisted, ..
        } => {
            let start_offset = leader.start_offset();
            let runs = leader.runs().filter(|(run, _)| run.last >= start_offset);
            // A negative persisted value means unknown.
            let if_known = |value: i64| StateValue::Number((value >= 0).then_some(value));
            state.extend([
                ("start.offset", StateValue::Number(Some(start_offset))),
                ("end.offset", StateValue::Number(Some(leader.end_offset()))),
                (
                    "in.flight",
                    StateValue::List(
                        runs.flat_map(|(run, _)| run.first.max(start_offset)..=run.last)
                            .collect(),
                    ),
                ),
                ("persisted.start.offset", if_known(persisted.start_offset)),
                (
                    "persisted.count",
                    if_known(persisted.delivery_complete_count),
                ),
            ]);
        }
    }
    state
}

/// Returns a phrase such as `high watermark 5, log ends [8, 8]`.
pub(super) fn describe(state: &State) -> String {
    let phrases = state.iter().map(|(key, value)| {
        let name = match *key {
            "isr" | "leo" | "lro" => key.to_uppercase(),
            "end.age" => "age of the end offset in ms".to_owned(),
            key => key.replace('.', " "),
        };
        match value {
            StateValue::Number(Some(value)) => format!("{name} {value}"),
            StateValue::Number(None) => format!("{name} unknown"),
            StateValue::Name(value) => format!("{name} {value}"),
            StateValue::List(values) => format!("{name} {values:?}"),
        }
    });
    phrases.collect::<Vec<_>>().join(", ")
}
