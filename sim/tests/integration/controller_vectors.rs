//! Replays sequences recorded from Kafka's KRaft controller, and compares every field.
//!
//! The recordings are in `tests/vectors/controller`. `CONTROLLER_VECTORS` names further folders,
//! separated as in `PATH`. Most come from Kafka's trunk of October 2024 and are replayed with the
//! rules of that code, which no release has. Those whose variant is `released` name their version.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;

use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::kraft::*;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex, TopicIndex};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::vectors;

#[derive(Deserialize)]
struct Sequence {
    name: String,
    elr: bool,
    metadata_version: String,
    session_timeout_ms: TimeMs,
    variant: String,
    steps: Vec<Step>,
    r#final: State,
}

#[derive(Deserialize)]
struct Step {
    i: usize,
    t: TimeMs,
    #[serde(flatten)]
    op: Op,
    ans: BTreeMap<String, Value>,
    records: Vec<String>,
    next_offset: i64,
    #[serde(flatten)]
    changed: State,
}

/// By name; `null` for a deleted entry.
#[derive(Deserialize)]
struct State {
    partitions: BTreeMap<String, Value>,
    brokers: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(tag = "op", content = "args", rename_all = "snake_case")]
enum Op {
    Advance {},
    RegisterBroker {
        broker: i32,
        incarnation: u32,
        previous_broker_epoch: i64,
    },
    UnregisterBroker {
        broker: i32,
    },
    Heartbeat(Heartbeat),
    HeartbeatTimedOutInQueue(Heartbeat),
    MaybeFenceStale {},
    ControllerFailover {},
    CreateTopic {
        topic: String,
        assignments: Vec<Vec<i32>>,
        configs: BTreeMap<String, String>,
    },
    CreatePartitions {
        topic: String,
        count: usize,
        assignments: Vec<Vec<i32>>,
    },
    DeleteTopic {
        topic: String,
    },
    AlterConfig {
        name: String,
        key: String,
        value: Option<String>,
    },
    AlterPartition(AlterPartition),
    ElectLeaders {
        r#type: String,
        partitions: Option<Vec<(String, usize)>>,
    },
    AlterPartitionReassignments {
        topic: String,
        partition: usize,
        replicas: Option<Vec<i32>>,
    },
    ListPartitionReassignments {},
    MaybeBalancePartitionLeaders {},
    MaybeElectUncleanLeaders {},
}

#[derive(Deserialize)]
struct Heartbeat {
    broker: i32,
    broker_epoch: i64,
    current_metadata_offset: i64,
    #[serde(default)]
    want_fence: bool,
    #[serde(default)]
    want_shut_down: bool,
}

#[derive(Deserialize)]
struct AlterPartition {
    version: u8,
    broker: i32,
    broker_epoch: i64,
    topic: String,
    partition: usize,
    leader_epoch: i32,
    partition_epoch: i32,
    new_isr: Vec<(i32, i64)>,
    recovery: String,
}

fn recorded_rules(sequence: &Sequence) -> ControllerRules {
    let version = sequence.metadata_version.as_str();
    let code = if sequence.variant == "released" {
        let (major, minor) = version.split_once('.').unwrap();
        ControllerRules::of(major.parse().unwrap(), minor.parse().unwrap()).unwrap()
    } else {
        // 3.9 with the preview of ELR.
        ControllerRules {
            restart: RestartRule::AlwaysUnclean,
            ..ControllerRules::of(3, 9).unwrap()
        }
    };
    let rules = ControllerRules {
        eligible_leader_replicas: sequence.elr,
        ..code
    };
    match version {
        _ if sequence.variant == "released" => rules,
        _ if sequence.variant == "later-rules" => ControllerRules {
            restart: RestartRule::ByPreviousEpoch,
            elects_dead_last_known_leader: false,
            ..rules
        },
        "4.0-IV1" | "4.0-IV2" | "4.0-IV3" => rules,
        version if version < "3.6" => ControllerRules {
            restart: RestartRule::KeepsMembership,
            shrink: ShrinkRule::RaisesEpoch,
            ..rules
        },
        _ => ControllerRules {
            restart: RestartRule::KeepsMembership,
            ..rules
        },
    }
}

/// The controller, and the names that the recordings use.
struct Harness {
    controller: KraftController,
    topics: Vec<String>,
}

const NO_TOPIC: TopicIndex = TopicIndex(u32::MAX);
const NO_PARTITION: PartitionIndex = PartitionIndex(u32::MAX);

impl Harness {
    fn new(sequence: &Sequence) -> Harness {
        let settings = ControllerSettings {
            session_timeout_ms: sequence.session_timeout_ms,
            ..Default::default()
        };
        Harness {
            controller: KraftController::new(recorded_rules(sequence), settings),
            topics: Vec::new(),
        }
    }

    fn topic(&self, name: &str) -> TopicIndex {
        let known = (0..self.topics.len() as u32).map(TopicIndex).find(|topic| {
            self.topics[topic.0 as usize] == name
                && !self.controller.partitions_of(*topic).is_empty()
        });
        known.unwrap_or(NO_TOPIC)
    }

    fn partition(&self, topic: &str, number: usize) -> PartitionIndex {
        let partitions = self.controller.partitions_of(self.topic(topic));
        partitions.get(number).copied().unwrap_or(NO_PARTITION)
    }

    /// All partitions with their names, such as `t0-1`.
    fn partitions(&self) -> BTreeMap<PartitionIndex, String> {
        let topics = (0..).map(TopicIndex).zip(&self.topics);
        let name = |(topic, name)| {
            let partitions = self.controller.partitions_of(topic).iter().enumerate();
            partitions.map(move |(number, partition)| (*partition, format!("{name}-{number}")))
        };
        topics.flat_map(name).collect()
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each operation")]
    fn run(&mut self, now_ms: TimeMs, op: &Op) -> Value {
        let controller = &mut self.controller;
        match op {
            Op::Advance {} => success(),
            Op::RegisterBroker {
                broker,
                incarnation,
                previous_broker_epoch,
            } => {
                let registration = BrokerRegistration {
                    broker: broker_id(*broker),
                    incarnation: *incarnation,
                    previous_epoch: (*previous_broker_epoch != -1)
                        .then_some(*previous_broker_epoch),
                };
                match controller.register_broker(now_ms, &registration) {
                    Ok(epoch) => json!({ "error": "NONE", "broker_epoch": epoch }),
                    Err(error) => failure(error),
                }
            }
            Op::UnregisterBroker { broker } => {
                response(controller.unregister_broker(broker_id(*broker)))
            }
            Op::Heartbeat(args) => match controller.heartbeat(now_ms, &args.request()) {
                Ok(response) => json!({
                    "error": "NONE",
                    "is_caught_up": response.is_caught_up,
                    "is_fenced": response.is_fenced,
                    "in_controlled_shutdown": response.in_controlled_shutdown,
                    "should_shut_down": response.should_shut_down,
                }),
                Err(error) => failure(error),
            },
            Op::HeartbeatTimedOutInQueue(args) => {
                response(controller.heartbeat_timed_out(now_ms, &args.request()))
            }
            Op::MaybeFenceStale {} => {
                let fenced: Vec<u16> = std::iter::from_fn(|| controller.fence_stale_broker(now_ms))
                    .map(|b| b.0)
                    .collect();
                let mut response = json!({ "error": "NONE", "fenced": fenced });
                if controller.rules().sessions == SessionRule::Unfenced {
                    response["next_check_ms"] =
                        json!(controller.session_end_ms().unwrap_or(TimeMs(-1)));
                }
                response
            }
            Op::ControllerFailover {} => {
                controller.fail_over(now_ms);
                success()
            }
            Op::CreateTopic {
                topic,
                assignments,
                configs,
            } => self.create_topic(topic, assignments, configs),
            Op::CreatePartitions {
                topic,
                count,
                assignments,
            } => {
                let topic = self.topic(topic);
                with_slices(assignments, |slices| {
                    response(self.controller.create_partitions(topic, *count, slices))
                })
            }
            Op::DeleteTopic { topic } => {
                let topic = self.topic(topic);
                response(self.controller.delete_topic(topic))
            }
            Op::AlterConfig { name, key, value } => {
                let topic = (!name.is_empty()).then(|| self.topic(name));
                self.controller
                    .change_setting(topic, setting(key, value.as_deref()));
                success()
            }
            Op::AlterPartition(args) => self.alter_partition(args),
            Op::ElectLeaders { r#type, partitions } => {
                self.elect_leaders(r#type, partitions.as_deref())
            }
            Op::AlterPartitionReassignments {
                topic,
                partition,
                replicas,
            } => {
                let partition = self.partition(topic, *partition);
                response(match replicas {
                    Some(replicas) => self.controller.reassign(partition, &brokers(replicas)),
                    None => self.controller.cancel_reassignment(partition),
                })
            }
            Op::ListPartitionReassignments {} => {
                let names = self.partitions();
                let reassigning: BTreeMap<_, _> = (self.controller.reassigning())
                    .map(|partition| {
                        let state = self.controller.partition(partition).unwrap();
                        let lists = json!({
                            "replicas": ids(&state.replicas),
                            "adding": ids(&state.adding),
                            "removing": ids(&state.removing),
                        });
                        (&names[&partition], lists)
                    })
                    .collect();
                json!({ "error": "NONE", "reassigning": reassigning })
            }
            Op::MaybeBalancePartitionLeaders {} => {
                json!({ "error": "NONE", "more": controller.balance_leaders() })
            }
            Op::MaybeElectUncleanLeaders {} => {
                json!({ "error": "NONE", "more": controller.elect_unclean_leaders() })
            }
        }
    }

    fn create_topic(
        &mut self,
        name: &str,
        assignments: &[Vec<i32>],
        configs: &BTreeMap<String, String>,
    ) -> Value {
        if self.topic(name) != NO_TOPIC {
            return failure("TOPIC_ALREADY_EXISTS");
        }
        let mut settings = TopicSettings::default();
        for (key, value) in configs {
            match setting(key, Some(value)) {
                TopicSetting::MinInsyncReplicas(value) => settings.min_insync_replicas = value,
                TopicSetting::UncleanLeaderElection(value) => {
                    settings.unclean_leader_election = value
                }
            }
        }
        let created = with_slices(assignments, |slices| {
            self.controller.create_topic(slices, settings)
        });
        if created.is_ok() {
            self.topics.push(name.to_string());
        }
        response(created.map(|_| ()))
    }

    fn alter_partition(&mut self, args: &AlterPartition) -> Value {
        let member = |&(broker, epoch): &(i32, i64)| IsrMember {
            broker: broker_id(broker),
            epoch: (epoch != -1).then_some(epoch),
        };
        let isr: Vec<IsrMember> = args.new_isr.iter().map(member).collect();
        let topic_exists = self.topic(&args.topic) != NO_TOPIC;
        let change = IsrChange {
            version: args.version,
            sender: broker_id(args.broker),
            sender_epoch: args.broker_epoch,
            partition: self.partition(&args.topic, args.partition),
            leader_epoch: args.leader_epoch,
            partition_epoch: args.partition_epoch,
            isr: &isr,
            recovery: match args.recovery.as_str() {
                "RECOVERING" => LeaderRecovery::Recovering,
                _ => LeaderRecovery::Recovered,
            },
        };
        match self.controller.alter_partition(&change) {
            Ok(state) => json!({
                "error": "NONE",
                "leader": id(state.leader),
                "leader_epoch": state.leader_epoch,
                "partition_epoch": state.partition_epoch,
                "isr": ids(&state.isr),
                "recovery": recovery(state.recovery),
            }),
            // A partition has one number here, so the controller cannot tell a topic with too few
            // partitions from no topic.
            Err(ControllerError::UnknownTopicId) if topic_exists => {
                failure(ControllerError::UnknownTopicOrPartition)
            }
            Err(error) => failure(error),
        }
    }

    fn elect_leaders(&mut self, kind: &str, partitions: Option<&[(String, usize)]>) -> Value {
        let election = if kind == "PREFERRED" {
            ManualElection::Preferred
        } else {
            ManualElection::Unclean
        };
        let named: Vec<(String, PartitionIndex)> = match partitions {
            Some(partitions) => (partitions.iter())
                .map(|(topic, number)| {
                    (format!("{topic}-{number}"), self.partition(topic, *number))
                })
                .collect(),
            None => self
                .partitions()
                .into_iter()
                .map(|(partition, name)| (name, partition))
                .collect(),
        };
        let mut results = BTreeMap::new();
        for (name, partition) in named {
            let result = self.controller.elect_leader(partition, election);
            if partitions.is_some() || result != Err(ControllerError::ElectionNotNeeded) {
                results.insert(name, error_name(result));
            }
        }
        let only = results
            .values()
            .next()
            .filter(|_| partitions.is_some_and(|named| named.len() == 1));
        json!({ "error": only.map_or("NONE", String::as_str), "results": results })
    }

    /// Labels as in the recordings, where the changes of partitions are sorted.
    fn take_labels(&mut self) -> Vec<String> {
        let names = self.partitions();
        let topic = |topic: TopicIndex| self.topics[topic.0 as usize].as_str();
        let label = |record: MetadataRecord| match record.change {
            MetadataChange::BrokerRegistered(broker) => format!("register_broker {}", broker.0),
            MetadataChange::BrokerFenced(broker) => format!("broker_change {} fence", broker.0),
            MetadataChange::BrokerUnfenced(broker) => format!("broker_change {} unfence", broker.0),
            MetadataChange::BrokerShuttingDown(broker) => {
                format!("broker_change {} controlled_shutdown", broker.0)
            }
            MetadataChange::BrokerUnregistered(broker) => format!("unregister_broker {}", broker.0),
            MetadataChange::TopicCreated(created) => format!("topic {}", topic(created)),
            MetadataChange::TopicDeleted(deleted) => format!("remove_topic {}", topic(deleted)),
            MetadataChange::SettingChanged(of, setting) => {
                let key = match setting {
                    TopicSetting::MinInsyncReplicas(_) => "min.insync.replicas",
                    TopicSetting::UncleanLeaderElection(_) => "unclean.leader.election.enable",
                };
                format!("config {} {key}", of.map_or("", topic))
            }
            MetadataChange::ElrCleared(of) => format!("clear_elr {}", of.map_or("", topic)),
            MetadataChange::PartitionCreated(partition, _) => {
                format!("partition {}", names[&partition])
            }
            MetadataChange::PartitionChanged(partition, _) => {
                format!("partition_change {}", names[&partition])
            }
        };
        let mut records: Vec<MetadataRecord> = self.controller.take_records().collect();
        // Partitions that follow from a record at the same offset have none of their own in Kafka.
        records.dedup_by_key(|record| record.offset);
        let mut labels: Vec<String> = records.into_iter().map(label).collect();
        let is_change = |label: &String| label.starts_with("partition_change");
        labels
            .chunk_by_mut(|one, next| is_change(one) && is_change(next))
            .for_each(|run| run.sort());
        labels
    }

    fn partition_states(&self) -> BTreeMap<String, Value> {
        let state = |(partition, name)| {
            let state = self.controller.partition(partition).unwrap();
            let last_known = match state.last_known_leader {
                LastKnownLeader::NotStored => vec![],
                LastKnownLeader::Nobody => vec![-1],
                LastKnownLeader::Broker(broker) => vec![i32::from(broker.0)],
            };
            let state = json!({
                "leader": id(state.leader),
                "leader_epoch": state.leader_epoch,
                "partition_epoch": state.partition_epoch,
                "isr": ids(&state.isr),
                "elr": ids(&state.elr),
                "last_known_elr": last_known,
                "recovery": recovery(state.recovery),
                "replicas": ids(&state.replicas),
                "adding": ids(&state.adding),
                "removing": ids(&state.removing),
            });
            (name, state)
        };
        self.partitions().into_iter().map(state).collect()
    }

    fn broker_states(&self) -> BTreeMap<String, Value> {
        let state = |broker: u16| {
            let state = self.controller.broker(BrokerIndex(broker))?;
            let mut entry = json!({
                "epoch": state.epoch,
                "incarnation": state.incarnation,
                "fenced": state.fenced,
                "in_controlled_shutdown": state.in_controlled_shutdown,
                "hb_fenced": state.fenced,
                "hb_shutting_down": state.shutdown_offset.is_some(),
                "metadata_offset": state.metadata_offset,
                "shutdown_offset": state.shutdown_offset.unwrap_or(-1),
            });
            // Later releases keep the time elsewhere.
            if self.controller.rules().sessions == SessionRule::Unfenced {
                entry["last_contact_ms"] = json!(state.last_contact_ms);
            }
            Some((broker.to_string(), entry))
        };
        (0..100).filter_map(state).collect()
    }
}

impl Heartbeat {
    fn request(&self) -> BrokerHeartbeat {
        BrokerHeartbeat {
            broker: broker_id(self.broker),
            epoch: self.broker_epoch,
            metadata_offset: self.current_metadata_offset,
            want_fence: self.want_fence,
            want_shut_down: self.want_shut_down,
        }
    }
}

fn setting(key: &str, value: Option<&str>) -> TopicSetting {
    match key {
        "min.insync.replicas" => {
            TopicSetting::MinInsyncReplicas(value.map(|value| value.parse().unwrap()))
        }
        "unclean.leader.election.enable" => {
            TopicSetting::UncleanLeaderElection(value.map(|value| value.parse().unwrap()))
        }
        _ => panic!("unknown setting {key}"),
    }
}

/// Some recorded requests name broker −1, which becomes one that never registers.
fn broker_id(broker: i32) -> BrokerIndex {
    BrokerIndex(broker as u16)
}

fn brokers(ids: &[i32]) -> Vec<BrokerIndex> {
    ids.iter().copied().map(broker_id).collect()
}

fn with_slices<T>(assignments: &[Vec<i32>], use_them: impl FnOnce(&[&[BrokerIndex]]) -> T) -> T {
    let lists: Vec<Vec<BrokerIndex>> = assignments.iter().map(|ids| brokers(ids)).collect();
    use_them(&lists.iter().map(Vec::as_slice).collect::<Vec<_>>())
}

fn id(broker: Option<BrokerIndex>) -> i32 {
    broker.map_or(-1, |broker| i32::from(broker.0))
}

fn ids(brokers: &[BrokerIndex]) -> Vec<u16> {
    brokers.iter().map(|broker| broker.0).collect()
}

fn recovery(state: LeaderRecovery) -> &'static str {
    match state {
        LeaderRecovery::Recovered => "RECOVERED",
        LeaderRecovery::Recovering => "RECOVERING",
    }
}

fn error_name(result: Result<(), ControllerError>) -> String {
    result.map_or_else(|error| error.to_string(), |()| "NONE".to_string())
}

fn response(result: Result<(), ControllerError>) -> Value {
    json!({ "error": error_name(result) })
}

fn success() -> Value {
    response(Ok(()))
}

fn failure(error: impl Display) -> Value {
    json!({ "error": error.to_string() })
}

fn update(expected: &mut BTreeMap<String, Value>, changed: &BTreeMap<String, Value>) {
    expected.extend(changed.clone());
    expected.retain(|_, state| !state.is_null());
}

/// Returns the number of steps.
fn replay(file: &Path, sequence: &Sequence) -> usize {
    let mut harness = Harness::new(sequence);
    let (mut partitions, mut brokers) = (BTreeMap::new(), BTreeMap::new());
    for step in &sequence.steps {
        let context = || format!("{}: {}, step {}", file.display(), sequence.name, step.i);
        let got = harness.run(step.t, &step.op);
        let mut expected = step.ans.clone();
        // Where in Kafka the error arose, and its text.
        expected.remove("level");
        expected.remove("message");
        assert_eq!(got, json!(expected), "answer; {}", context());
        assert_eq!(
            harness.take_labels(),
            step.records,
            "records; {}",
            context()
        );
        assert_eq!(
            harness.controller.next_offset(),
            step.next_offset,
            "next offset; {}",
            context()
        );
        // The recordings do not list the partitions of a deleted topic.
        if let Op::DeleteTopic { topic } = &step.op {
            partitions.retain(|name: &String, _| name.rsplit_once('-').unwrap().0 != topic);
        }
        update(&mut partitions, &step.changed.partitions);
        update(&mut brokers, &step.changed.brokers);
        assert_eq!(
            harness.partition_states(),
            partitions,
            "partitions; {}",
            context()
        );
        assert_eq!(harness.broker_states(), brokers, "brokers; {}", context());
    }
    assert_eq!(
        partitions,
        sequence.r#final.partitions,
        "{}: {}",
        file.display(),
        sequence.name
    );
    assert_eq!(
        brokers,
        sequence.r#final.brokers,
        "{}: {}",
        file.display(),
        sequence.name
    );
    sequence.steps.len()
}

/// Replays a folder's `*.jsonl.gz`, and `edge/*.json` if it has them. Returns the numbers of
/// sequences and steps.
fn replay_folder(folder: &Path) -> (usize, usize) {
    let (mut sequences, mut steps) = (0, 0);
    let mut count = |file: &Path, sequence: Sequence| {
        steps += replay(file, &sequence);
        sequences += 1;
    };
    vectors::for_each(folder, &mut count);
    for entry in std::fs::read_dir(folder.join("edge")).into_iter().flatten() {
        let file = entry.unwrap().path();
        let sequence = serde_json::from_slice(&std::fs::read(&file).unwrap())
            .unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        count(&file, sequence);
    }
    (sequences, steps)
}

#[test]
fn follows_kafkas_controller() {
    let (sequences, steps) = replay_folder(&vectors::project_folder("controller"));
    assert_eq!((sequences, steps), (391, 19_650));
}

#[test]
#[ignore = "needs folders of recordings in CONTROLLER_VECTORS"]
fn follows_further_recordings() {
    let folders = std::env::var_os("CONTROLLER_VECTORS").expect("CONTROLLER_VECTORS is not set");
    for folder in std::env::split_paths(&folders) {
        let (sequences, steps) = replay_folder(&folder);
        assert!(
            sequences > 0,
            "CONTROLLER_VECTORS: no recordings in {}",
            folder.display()
        );
        eprintln!("{}: {sequences} sequences, {steps} steps", folder.display());
    }
}
