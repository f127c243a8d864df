//! Compares a broker of isrlab with the `Partition` of Kafka 4.4.0, after each step of recorded sequences.
//!
//! The recordings are in `tests/vectors/isr/kraft`; `LEADER_VECTORS` names a folder with more of them.

mod driver;
mod input;
mod outbox;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use isrlab_protocol::Profile;
use isrlab_protocol::node::Config;
use isrlab_protocol::profile::Defect;
use serde::Deserialize;
use serde_json::Value;

use self::driver::{Driver, FIELDS, OUTPUTS};
use self::input::{Fetch, Input, Phase, Registration, UNREGISTERED};
use crate::common::comparison::{ReplayResult, VectorComparison, VectorFinding};
use crate::common::vectors;

// The limits of isrlab that the sequences reach. A follower acts as it does in Kafka despite them.

/// The network drops the fetches of a process that has ended. A real leader can get one late, and refuses it by its
/// broker epoch.
const OLD_PROCESS: &str = "limit: a fetch of an old process";
/// An unassigned follower gets `NOT_LEADER_OR_FOLLOWER` instead of `UNKNOWN_LEADER_EPOCH`.
const UNASSIGNED_FOLLOWER: &str = "limit: the error for an unassigned follower";
/// If the leader has no epoch up to the follower's last one, the diverging epoch is −1.
const NO_SHARED_EPOCH: &str = "limit: the diverging epoch of logs that share none";

/// Each bug of Kafka, and a field that must differ when isrlab has its fix.
const BUGS: [(Defect, &str); 2] = [
    (Defect::ForgottenProposal, "maximal_isr"),
    (Defect::StaleFetchOffset, "hw"),
];
/// The number of new sequences that are also compared with each fix.
const SEQUENCES_WITH_FIX: usize = 2_000;

/// What the recording says about Kafka's broker so far.
#[derive(Default)]
struct Kafka<'a> {
    /// The values of [`FIELDS`].
    values: [&'a str; FIELDS.len()],
    /// The brokers in its metadata, by id.
    brokers: BTreeMap<u16, Registration>,
}

impl<'a> Kafka<'a> {
    fn get(&self, field: &str) -> &'a str {
        self.values[position_of(field)]
    }

    /// Takes a step's outputs, and the fields of the state that it has changed.
    fn advance(&mut self, input: &Input, expect: &'a Value) {
        self.values[..OUTPUTS].fill("");
        for (field, value) in expect.as_object().unwrap() {
            self.values[position_of(field)] = value.as_str().unwrap();
        }
        if let Input::Metadata(metadata) = input {
            self.brokers.extend(&metadata.brokers);
        }
    }

    /// Whether the metadata show a later process of the follower, which has been unfenced.
    fn is_from_old_process(&self, fetch: &Fetch) -> bool {
        let current = self.brokers[&fetch.follower];
        fetch.broker_epoch != UNREGISTERED
            && fetch.broker_epoch < current.epoch
            && current.phase != Phase::Fenced
    }

    /// Returns the bug whose mechanism the next input triggers.
    fn bug_of(&self, input: &Input) -> Option<Defect> {
        let Input::Metadata(metadata) = input else {
            return None;
        };
        let new = metadata.partition.as_ref()?;
        let (leader_epoch, partition_epoch) = self.get("epochs").split_once('/')?;
        let keeps_leading = !self.get("isr").is_empty() && new.leader == 1;

        if keeps_leading && new.partition_epoch.to_string() == partition_epoch {
            Some(Defect::ForgottenProposal)
        } else if keeps_leading && new.leader_epoch > leader_epoch.parse::<i32>().unwrap() + 1 {
            Some(Defect::StaleFetchOffset)
        } else {
            None
        }
    }

    /// Returns the limit that explains why isrlab has another `response` to a fetch.
    fn limit_of(&self, fetch: &Fetch, response: &str) -> Option<&'static str> {
        let follower = format!("follower_{}", fetch.follower);
        let is_unassigned = !self.get("isr").is_empty() && self.get(&follower).is_empty();
        let is_current = self
            .get("epochs")
            .starts_with(&format!("{}/", fetch.leader_epoch));
        let shares_no_epoch = format!("epoch {} ends at 0", fetch.last_fetched_epoch);

        match (self.get("response"), response) {
            ("UNKNOWN_LEADER_EPOCH", "NOT_LEADER_OR_FOLLOWER") if is_unassigned && is_current => {
                Some(UNASSIGNED_FOLLOWER)
            }
            ("NOT_LEADER_OR_FOLLOWER", _)
                if self.is_from_old_process(fetch) && response.contains("records") =>
            {
                Some(OLD_PROCESS)
            }
            (kafka, "epoch -1 ends at 0") if kafka == shares_no_epoch => Some(NO_SHARED_EPOCH),
            _ => None,
        }
    }

    /// Returns the finding if isrlab's `values` differ from Kafka's.
    fn compare(&self, step: &Value, values: &[String]) -> Option<VectorFinding> {
        let mut fields = Vec::new();
        let mut details = Vec::new();
        for (index, value) in values.iter().enumerate() {
            let expected = self.values[index];
            if value != expected {
                let field = FIELDS[index];
                // One kind stands for all followers.
                fields.push(field.trim_end_matches(['_', '2', '3', '4']));
                details.push(format!(
                    "{field} is \"{expected}\" in Kafka, and \"{value}\" in isrlab"
                ));
            }
        }
        fields.dedup();
        (!fields.is_empty()).then(|| finding(step, &fields.join(", "), &details.join("; ")))
    }
}

fn position_of(field: &str) -> usize {
    let position = FIELDS.iter().position(|&name| name == field);
    position.unwrap_or_else(|| panic!("unknown field {field}"))
}

fn finding(step: &Value, what: &str, detail: &str) -> VectorFinding {
    let operation = step["input"].as_object().unwrap().keys().next().unwrap();
    VectorFinding {
        kind: format!("{operation}: {what}"),
        detail: format!("at {}: {detail}", step["command"]),
        listed: None,
    }
}

/// Replays a sequence until the two states differ.
fn replay(config: &Config, sequence: &Value) -> ReplayResult {
    let mut replay = ReplayResult::default();
    let mut driver = Driver::new(config);
    let mut kafka = Kafka::default();

    for step in sequence["steps"].as_array().unwrap() {
        replay.steps += 1;
        if let Some(exception) = step["expect"]["exception"].as_str() {
            let class = exception.split(':').next().unwrap();
            replay
                .findings
                .push(finding(step, &format!("Kafka throws {class}"), exception));
            break;
        }

        let input = Input::deserialize(&step["input"]).unwrap();
        let is_fixed = |bug: &Defect| !config.profile.defects.contains(*bug);
        let fixed_bug = kafka.bug_of(&input).filter(is_fixed);
        kafka.advance(&input, &step["expect"]);

        let is_old = matches!(&input, Input::Fetch(fetch) if kafka.is_from_old_process(fetch));
        let before = is_old.then(|| driver.clone());
        if catch_unwind(AssertUnwindSafe(|| driver.apply(&input))).is_err() {
            replay
                .findings
                .push(finding(step, "isrlab panics", "see its message above"));
            break;
        }

        // A limit explains only a response. All other fields must still agree.
        let mut values = driver.describe();
        let response = position_of("response");
        if let Input::Fetch(fetch) = &input
            && values[response] != kafka.values[response]
            && let Some(limit) = kafka.limit_of(fetch, &values[response])
        {
            let finding = kafka.compare(step, &values[..=response]);
            let listed = Some(limit);
            replay
                .findings
                .extend(finding.map(|finding| VectorFinding { listed, ..finding }));

            // In a simulation, the network drops this fetch.
            if let Some(before) = before.filter(|_| limit == OLD_PROCESS) {
                driver = before;
                values = driver.describe();
            }
            values[response] = kafka.values[response].to_owned();
        }

        if let Some(finding) = kafka.compare(step, &values) {
            let listed = fixed_bug.map(Defect::name);
            replay.findings.push(VectorFinding { listed, ..finding });
            break;
        }
    }
    replay
}

fn config_with_fixes(fixed: &[Defect]) -> Config {
    let profile: Profile = "kafka-4.4".parse().unwrap();
    driver::config(profile.with_defects(&[], fixed))
}

/// Fails unless the comparison has a finding of this bug in which `field` differs.
fn assert_shows(comparison: &VectorComparison, bug: Defect, field: &str) {
    let shows = comparison
        .kinds
        .keys()
        .any(|(listed, kind)| *listed == Some(bug.name()) && kind.contains(field));
    assert!(shows, "the fix of {} never changes {field}", bug.name());
}

fn compare_stored(fixed: &[Defect]) -> VectorComparison {
    let config = config_with_fixes(fixed);
    let folder = vectors::project_folder("isr/kraft");
    VectorComparison::of_folder(&folder, |sequence| replay(&config, sequence))
}

#[test]
fn the_stored_sequences_agree() {
    let comparison = compare_stored(&[]);
    comparison.assert_agreement();

    // The counts are those of the recordings: a file that went missing is noticed.
    assert_eq!((comparison.sequences, comparison.steps), (113, 5_650));
    let counts: Vec<(&str, usize)> = comparison
        .kinds
        .iter()
        .map(|((listed, _), kind)| (listed.unwrap(), kind.count))
        .collect();
    assert_eq!(
        counts,
        [
            (OLD_PROCESS, 2),
            (NO_SHARED_EPOCH, 4),
            (UNASSIGNED_FOLLOWER, 46)
        ]
    );
}

#[test]
fn each_fix_disagrees_with_the_stored_sequences() {
    for (bug, field) in BUGS {
        let comparison = compare_stored(&[bug]);
        comparison.assert_agreement();
        assert_shows(&comparison, bug, field);
    }
}

#[test]
#[ignore = "needs Java, and random sequences in LEADER_VECTORS: .ci/full recorder"]
fn new_sequences_agree_and_reach_each_bug() {
    let folder = std::env::var_os("LEADER_VECTORS").expect("LEADER_VECTORS is not set");
    let config = config_with_fixes(&[]);
    let mut comparison = VectorComparison::default();
    let mut with_fixes =
        BUGS.map(|(bug, _)| (config_with_fixes(&[bug]), VectorComparison::default()));
    vectors::for_each(&PathBuf::from(folder), |_, sequence: Value| {
        comparison.add(&sequence, replay(&config, &sequence));
        for (config, comparison) in &mut with_fixes {
            if comparison.sequences < SEQUENCES_WITH_FIX {
                comparison.add(&sequence, replay(config, &sequence));
            }
        }
    });

    comparison.shrink("isr", |sequence| replay(&config, sequence));
    comparison.assert_agreement();

    for ((bug, field), (config, mut comparison)) in BUGS.into_iter().zip(with_fixes) {
        println!("\nWith the fix of {} in isrlab:", bug.name());
        // The limits have been printed already, and the bug's other kinds show less.
        comparison.kinds.retain(|(listed, kind), _| {
            listed.is_none_or(|name| name == bug.name() && kind.contains(field))
        });
        comparison.shrink("isr", |sequence| replay(&config, sequence));
        comparison.assert_agreement();
        assert_shows(&comparison, bug, field);
    }
}
