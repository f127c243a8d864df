//! Replays sequences recorded from Kafka's KRaft controller, and compares every field after each step.
//!
//! The stored recordings are in `sim/tests/vectors/controller`. `kafka/recorder/run controller` makes new ones.

mod harness;
mod listed;
mod recording;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use isrlab_protocol::TimeMs;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::comparison::{ReplayResult, VectorComparison, VectorFinding};
use crate::common::vectors;
use harness::Harness;
use listed::Evidence;
use recording::{Op, Outcome};

fn replay(sequence: &Value) -> ReplayResult {
    let mut harness = Harness::new(sequence);
    let mut kafka = Outcome::default();
    let mut isrlab = Outcome::default();
    let mut has_cleared_elrs = false;
    let mut deleted_topics = BTreeSet::new();
    let mut states_match = true;
    let mut replay = ReplayResult::default();

    for (index, step) in sequence["steps"].as_array().unwrap().iter().enumerate() {
        let mut report = |what: String, detail: String, listed| {
            let name = step["op"].as_str().unwrap();
            replay.findings.push(VectorFinding {
                kind: format!("{name}: {what}"),
                detail: format!("step {index}, {}: {detail}", step["args"]),
                listed,
            });
        };

        let op = Op::deserialize(step).unwrap();
        let now_ms = TimeMs::deserialize(&step["t"]).unwrap();
        if states_match {
            replay.steps += 1;
            let run = AssertUnwindSafe(|| harness.step(now_ms, &op, &mut isrlab));
            if catch_unwind(run).is_err() {
                report("isrlab panics".into(), "see its message above".into(), None);
                states_match = false;
            }
        }

        let before = step.get("partitions").map(|_| kafka.partitions.clone());
        kafka.read(step);
        has_cleared_elrs |= kafka
            .records
            .iter()
            .any(|label| label.starts_with("clear_elr"));
        if let Op::DeleteTopic { topic } = &op {
            deleted_topics.insert(topic.to_string());
        }
        let evidence = Evidence {
            step,
            op: &op,
            before: before.as_ref().unwrap_or(&kafka.partitions),
            kafka: &kafka,
            isrlab: &isrlab,
            has_cleared_elrs,
            deleted_topics: &deleted_topics,
        };

        // An exception counts even after the comparison has ended.
        if let Some(exception) = step.get("exception") {
            let what = format!("Kafka throws ({})", exception["effect"].as_str().unwrap());
            report(what, exception.to_string(), evidence.explain_exception());
        }

        if states_match && kafka != isrlab {
            let mut differences = Differences::default();
            differences.add(&[], &json!(kafka), &json!(isrlab));
            let listed = evidence.explain_difference();
            // The fields of a listed difference vary, and each further kind would be shrunk.
            let what = match listed {
                Some(_) => "isrlab differs".into(),
                None => format!("isrlab differs in {:?}", differences.fields),
            };
            report(what, differences.values.join("; "), listed);
            states_match = kafka.has_same_state(&isrlab);
        }
    }
    replay
}

/// The fields in which two outcomes differ.
#[derive(Default)]
struct Differences {
    /// The last part of each path, such as `isr`.
    fields: BTreeSet<String>,
    /// Each whole path, with both values.
    values: Vec<String>,
}

impl Differences {
    fn add(&mut self, path: &[&str], kafka: &Value, isrlab: &Value) {
        if let (Some(kafka_fields), Some(isrlab_fields)) = (kafka.as_object(), isrlab.as_object()) {
            let names: BTreeSet<&String> =
                kafka_fields.keys().chain(isrlab_fields.keys()).collect();
            for name in names {
                self.add(
                    &[path, &[name.as_str()]].concat(),
                    &kafka[name],
                    &isrlab[name],
                );
            }
        } else if kafka != isrlab {
            self.fields.insert(path[path.len() - 1].to_owned());
            let path = path.join(".");
            self.values
                .push(format!("{path} is {kafka} in Kafka, {isrlab} in isrlab"));
        }
    }
}

#[test]
fn follows_kafkas_controller() {
    let comparison = VectorComparison::of_folder(&vectors::project_folder("controller"), replay);
    comparison.assert_agreement();
    assert_eq!((comparison.sequences, comparison.steps), (285, 14_576));

    let mut findings = BTreeMap::new();
    for ((listed, _), kind) in &comparison.kinds {
        *findings.entry(listed.unwrap()).or_default() += kind.count;
    }
    let expected = [
        ("cap-within-one-event", 1),
        ("fencing-order", 20),
        ("removed-last-leader", 3),
        ("removed-replica-elected", 2),
        ("stale-elr-index", 7),
    ];
    assert_eq!(findings, BTreeMap::from(expected));
}

#[test]
#[ignore = "needs Java, and recordings in CONTROLLER_VECTORS: .ci/full recorder"]
fn follows_new_recordings() {
    let folder = std::env::var_os("CONTROLLER_VECTORS").expect("CONTROLLER_VECTORS is not set");
    let mut comparison = VectorComparison::of_folder(Path::new(&folder), replay);
    comparison.shrink("controller", replay);
    comparison.assert_agreement();
}
