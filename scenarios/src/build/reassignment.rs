//! Converts a `[[fault]]` table of the kind `reassignment` to the new replicas of each partition.
//!
//! The table has one of three forms:
//!
//! - `replicas` lists the new replicas of one partition.
//! - `file` names a *plan*, the JSON input of `kafka-reassign-partitions --execute`.
//! - `add` and `remove` each name a broker. With `add = 4` and `remove = 2`, the replicas `[1, 2, 3]`
//!   become `[1, 4, 3]`.

use std::collections::BTreeMap;

use isrlab_sim::spec::{FaultSpec, PartitionRef, REPLICAS_MAX, Reassignment};
use serde::Deserialize;

use super::{Blueprint, InputFile, InputFiles};
use crate::document::Location;
use crate::file::Fault;
use crate::text::diagnostic::Problem;
use crate::text::suggest::excerpt;

/// The description of a valid plan in error messages.
const ACCEPTED: &str = r#"a JSON file such as {"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}"#;

/// The new replicas of each partition.
type Targets = BTreeMap<PartitionRef, Vec<i32>>;

/// The content of a plan file.
///
/// Other keys are ignored: `version`, and `log_dirs`, because a simulated broker has one disk.
#[derive(Deserialize)]
struct ReassignmentPlan {
    partitions: Vec<Assignment>,
}

/// The new replicas of one partition in a plan.
#[derive(Deserialize)]
struct Assignment {
    topic: String,
    partition: usize,
    replicas: Vec<i32>,
}

/// Converts a table of the kind `reassignment`. `earlier` has the faults before it in the file.
pub(super) fn build(
    blueprint: &Blueprint,
    table: &Fault,
    at: &Location,
    earlier: &[FaultSpec],
    inputs: &mut InputFiles,
) -> Result<Reassignment, Problem> {
    for key in ["file", "add", "remove", "concurrency"] {
        at.forbid_both(["replicas", key])?;
        at.forbid_both([key, "partition"])?;
    }
    for key in ["topic", "add", "remove"] {
        at.forbid_both(["file", key])?;
    }

    if let Some(replicas) = &table.replicas {
        let partition = blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?;
        blueprint.check_assignment(replicas, at.entry("replicas"))?;
        Ok(single_request([(partition, replicas.clone())].into()))
    } else if let Some(name) = &table.file {
        let targets = parse_plan(blueprint, &inputs.read(name, at, ACCEPTED)?, at)?;
        if targets.len() == 1 {
            Ok(single_request(targets))
        } else {
            Ok(operation(table, targets))
        }
    } else if table.add.is_some() || table.remove.is_some() {
        let (targets, skipped) = add_and_remove(blueprint, table, at, earlier)?;
        Ok(Reassignment {
            skipped,
            ..operation(table, targets)
        })
    } else {
        let accepted = "the new replicas, a `file`, or a broker in `add` or `remove`";
        at.refuse("replicas", "is missing", accepted)
    }
}

/// Returns a reassignment that is requested once, and not repeated if it fails.
fn single_request(targets: Targets) -> Reassignment {
    Reassignment {
        targets,
        ..Reassignment::default()
    }
}

/// Returns a reassignment that moves up to `concurrency` partitions at the same time; by default all.
fn operation(table: &Fault, targets: Targets) -> Reassignment {
    Reassignment {
        concurrency: Some(table.concurrency.unwrap_or(targets.len())),
        targets,
        skipped: 0,
    }
}

/// Returns the new replicas of the partitions that have `remove` and lack `add`, and the number
/// of those that stay only because they have `add` already.
fn add_and_remove(
    blueprint: &Blueprint,
    table: &Fault,
    at: &Location,
    earlier: &[FaultSpec],
) -> Result<(Targets, usize), Problem> {
    check_brokers(blueprint, table, at)?;

    let topics = match &table.topic {
        Some(name) => blueprint
            .topic(Some(name), at, "topic")
            .map(|index| index..index + 1)?,
        None => 0..blueprint.topics.len(),
    };

    // Each partition starts from its latest reassignment that is earlier both in the file and in time.
    let mut earlier: Vec<_> = earlier
        .iter()
        .filter(|fault| fault.schedule.at <= table.at.time())
        .collect();
    earlier.sort_by_key(|fault| fault.schedule.at);

    let mut targets = Targets::new();
    let mut skipped = 0;
    for index in topics {
        let topic = &blueprint.topics[index];
        for (number, partition) in topic.partitions.iter().enumerate() {
            let assigned = earlier
                .iter()
                .rev()
                .find_map(|fault| fault.new_replicas((index, number)));
            let mut replicas = assigned.unwrap_or(&partition.replicas).to_vec();

            // Without `remove`, the added broker goes to the end.
            let mut replaced = replicas.len()..replicas.len();
            if let Some(removed) = table.remove {
                let Some(slot) = replicas.iter().position(|&id| id == removed) else {
                    continue;
                };
                replaced = slot..slot + 1;
            }
            if table.add.is_some_and(|added| replicas.contains(&added)) {
                skipped += 1;
                continue;
            }
            replicas.splice(replaced, table.add);

            if replicas.is_empty() {
                let message = format!("is the only replica of {}-{number}", topic.name);
                return at.refuse(
                    "remove",
                    message,
                    "`add` with a broker that takes its place",
                );
            }
            targets.insert((index, number), replicas);
        }
    }

    if targets.is_empty() {
        let key = if at.has("remove") { "remove" } else { "add" };
        let accepted =
            "brokers such that some partition has a replica on `remove` and none on `add`";
        return at.refuse(key, "changes no partition", accepted);
    }
    Ok((targets, skipped))
}

/// Checks that the brokers in `add` and `remove` exist.
fn check_brokers(blueprint: &Blueprint, table: &Fault, at: &Location) -> Result<(), Problem> {
    if let Some(id) = table.add {
        let help = format!(
            "to add a new broker, count it in `brokers` and write a [[broker]] table with id = {id} and empty = true"
        );
        blueprint
            .check_brokers(&[id], at.entry("add"))
            .map_err(|problem| problem.help(help))?;
    }
    blueprint.check_brokers(table.remove.as_slice(), at.entry("remove"))
}

/// Parses a plan file, and checks it against the cluster.
fn parse_plan(blueprint: &Blueprint, input: &InputFile, at: &Location) -> Result<Targets, Problem> {
    let file = excerpt(&input.name);
    let plan = input.parsed(|text| serde_json::from_str::<ReassignmentPlan>(text));
    let ReassignmentPlan { partitions } = (*plan).as_ref().or_else(|error| {
        // Only for a wrong value does the message of serde quote the file.
        let cause = if error.is_data() {
            format!(
                "a key is missing, or has a wrong value, before column {}",
                error.column()
            )
        } else {
            error.to_string()
        };
        let message = format!(
            "{file}:{}: is not a reassignment plan: {cause}",
            error.line()
        );
        at.refuse("file", message, ACCEPTED)
    })?;
    if partitions.is_empty() {
        return at.refuse("file", format!("{file}: has no partitions"), ACCEPTED);
    }

    let mut targets = Targets::new();
    for &Assignment {
        ref topic,
        partition,
        ref replicas,
    } in partitions
    {
        let index = blueprint.topic(Some(topic), at, "file")?;
        let refuse = |problem: &str, accepted: &str| {
            at.refuse(
                "file",
                format!("{file}: {topic}-{partition} {problem}"),
                accepted,
            )
        };

        if partition >= blueprint.topics[index].partitions.len() {
            return refuse("does not exist", "partitions of the scenario's topics");
        }
        if targets.contains_key(&(index, partition)) {
            return refuse("is listed twice", "each partition once");
        }
        if !(1..=REPLICAS_MAX).contains(&replicas.len()) {
            let problem = format!("has {} replicas", replicas.len());
            return refuse(&problem, &format!("1 to {REPLICAS_MAX} replicas"));
        }
        blueprint.check_assignment(replicas, at.entry("file"))?;
        targets.insert((index, partition), replicas.clone());
    }
    Ok(targets)
}
