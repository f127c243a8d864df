//! Sends the recorded operations to isrlab's controller, and reports its state in the terms of the recordings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use isrlab_protocol::TimeMs;
use isrlab_protocol::controller::kraft::*;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex, TopicIndex};
use serde::Deserialize;
use serde_json::{Value, json};

use super::recording::{AlterPartition, Broker, Heartbeat, Op, Outcome, Partition};

fn recorded_rules(sequence: &Value) -> KraftRules {
    let version = sequence["metadata_version"].as_str().unwrap();
    let mut rules = if sequence["variant"] == "released" {
        let (major, minor) = version.split_once('.').unwrap();
        KraftRules::of(major.parse().unwrap(), minor.parse().unwrap())
            .unwrap_or_else(|| panic!("`ControllerRules::of` has no rules for Kafka {version}"))
    } else {
        // The trunk of October 2024 is 3.9 with the preview of ELR, which begins at 4.0-IV1.
        let mut trunk = KraftRules::of(3, 9).unwrap();
        if version >= "4.0-IV1" {
            trunk.restart = RestartRule::AlwaysUnclean;
        }
        trunk
    };
    rules.eligible_leader_replicas = sequence["elr"].as_bool().unwrap();
    rules
}

/// The controller, and the names that the recordings use.
pub(super) struct Harness {
    controller: KraftController,
    topics: Vec<String>,
    /// Each broker that has tried to register.
    brokers: BTreeSet<u16>,
}

const NO_TOPIC: TopicIndex = TopicIndex(u32::MAX);
const NO_PARTITION: PartitionIndex = PartitionIndex(u32::MAX);

impl Harness {
    pub(super) fn new(sequence: &Value) -> Harness {
        let settings = ControllerSettings {
            session_timeout_ms: TimeMs::deserialize(&sequence["session_timeout_ms"]).unwrap(),
            ..Default::default()
        };
        Harness {
            controller: KraftController::new(recorded_rules(sequence), settings),
            topics: Vec::new(),
            brokers: BTreeSet::new(),
        }
    }

    /// Runs an operation, and updates the `outcome` of the previous one.
    pub(super) fn step(&mut self, now_ms: TimeMs, op: &Op, outcome: &mut Outcome) {
        outcome.response = self.run(now_ms, op);
        outcome.records = self.take_labels();
        outcome.next_offset = self.controller.next_offset();
        outcome.brokers = self.broker_states();

        // Most steps write no record, and this takes long. A change without a record shows at the next one.
        if !outcome.records.is_empty() {
            outcome.partitions = self.partition_states();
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
                    directory: Default::default(),
                    broker: broker_id(*broker),
                    incarnation: *incarnation,
                    previous_epoch: (*previous_broker_epoch != -1)
                        .then_some(*previous_broker_epoch),
                };
                self.brokers.insert(registration.broker.0);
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
                    .map(|broker| broker.0)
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
                let reassigning: BTreeMap<_, _> = self
                    .controller
                    .reassigning()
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
        let change = AlterPartitionData {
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
            Some(partitions) => partitions
                .iter()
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
        let mut records: Vec<MetadataRecord> = self.controller.take_records().collect();
        if records.is_empty() {
            return Vec::new();
        }
        // Partitions that follow from a record at the same offset have none of their own in Kafka.
        records.dedup_by_key(|record| record.offset);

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
        let mut labels: Vec<String> = records.into_iter().map(label).collect();
        let is_change = |label: &String| label.starts_with("partition_change");
        labels
            .chunk_by_mut(|one, next| is_change(one) && is_change(next))
            .for_each(|run| run.sort());
        labels
    }

    fn partition_states(&self) -> BTreeMap<String, Partition> {
        let state = |(partition, name)| {
            let state = self.controller.partition(partition).unwrap();
            let last_known = match state.last_known_leader {
                LastKnownLeader::NotStored => vec![],
                LastKnownLeader::Nobody => vec![-1],
                LastKnownLeader::Broker(broker) => vec![i32::from(broker.0)],
            };
            let state = Partition {
                leader: id(state.leader),
                leader_epoch: state.leader_epoch,
                partition_epoch: state.partition_epoch,
                isr: ids(&state.isr),
                elr: ids(&state.elr),
                last_known_elr: last_known,
                recovery: recovery(state.recovery).to_owned(),
                replicas: ids(&state.replicas),
                adding: ids(&state.adding),
                removing: ids(&state.removing),
            };
            (name, state)
        };
        self.partitions().into_iter().map(state).collect()
    }

    fn broker_states(&self) -> BTreeMap<u16, Broker> {
        let has_contact_times = self.controller.rules().sessions == SessionRule::Unfenced;
        let mut states = BTreeMap::new();
        for &id in &self.brokers {
            let Some(state) = self.controller.broker(BrokerIndex(id)) else {
                continue;
            };
            let broker = Broker {
                epoch: state.epoch,
                incarnation: state.incarnation,
                fenced: state.fenced,
                in_controlled_shutdown: state.in_controlled_shutdown,
                hb_fenced: state.fenced,
                hb_shutting_down: state.shutdown_offset.is_some(),
                metadata_offset: state.metadata_offset,
                shutdown_offset: state.shutdown_offset.unwrap_or(-1),
                last_contact_ms: has_contact_times.then_some(state.last_contact_ms.0),
            };
            states.insert(id, broker);
        }
        states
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
