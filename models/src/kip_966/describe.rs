//! Labels, variables and conclusions of counterexamples. They count offsets from 0 like Kafka, not from 1.

use std::cmp::Ordering;

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults};
use stateright::Model;

use super::action::Action;
use super::log::{Log, Record};
use super::message::{
    AlterPartitionRequest, AlterPartitionResponse, FetchRequest, FetchResponse, Message,
    RegistrationRequest, RegistrationResponse,
};
use super::model::Kip966;
use super::properties::{NOT_LOST, PROPERTIES};
use super::set::{BrokerSet, Id, NO_BROKER};
use super::state::{ALL_MESSAGES, Broker, Partition, Role, State, Status};
use super::symmetry;
use crate::bit_set::members;
use crate::macros::action_kinds_from_variants;
use crate::text::capitalize;

const PRODUCER: usize = 0;
const CONTROLLER: usize = 1;

/// Returns the broker's index in [`Describe::participants`].
fn column(id: Id) -> usize {
    CONTROLLER + usize::from(id)
}

fn name(id: Id) -> String {
    if id == NO_BROKER {
        "nobody".to_owned()
    } else {
        format!("broker {id}")
    }
}

fn ids(brokers: BrokerSet) -> Value {
    Value::set(brokers.ids())
}

fn record(value: u8) -> String {
    format!("record {value}")
}

/// Formats a bit set of values as `record 1 and record 2`.
fn record_list(values: u8) -> String {
    members(values)
        .map(record)
        .collect::<Vec<_>>()
        .join(" and ")
}

fn records(log: &Log) -> Value {
    Value::seq(
        log.records()
            .map(|record| format!("record {} (epoch {})", record.value(), record.epoch())),
    )
}

fn message_text(message: Message) -> String {
    match message {
        Message::Registration(RegistrationRequest {
            broker,
            broker_epoch,
            incarnation,
        }) => {
            let after = if broker_epoch == 0 {
                "an unclean"
            } else {
                "a clean"
            };
            format!(
                "registration of broker {broker} after {after} stop (incarnation {incarnation})"
            )
        }
        Message::RegistrationResponse(RegistrationResponse {
            broker,
            broker_epoch,
            ..
        }) => {
            format!("broker epoch {broker_epoch} for broker {broker}")
        }
        Message::AlterPartition(request) => alter_text(&request),
        Message::AlterPartitionResponse(AlterPartitionResponse { request, result }) => match result
        {
            AlterPartitionResponse::INELIGIBLE => {
                format!("INELIGIBLE_REPLICA for {}", alter_text(&request))
            }
            AlterPartitionResponse::FENCED => format!("FENCED for {}", alter_text(&request)),
            epoch => format!("partition epoch {epoch} for {}", alter_text(&request)),
        },
        Message::Fetch(FetchRequest {
            from,
            to,
            offset,
            leader_epoch,
            ..
        }) => {
            format!(
                "fetch from broker {from} to broker {to} (offset {}, leader epoch {leader_epoch})",
                offset - 1
            )
        }
        Message::FetchResponse(FetchResponse {
            from,
            to,
            high_watermark,
            record,
            ..
        }) => {
            let records = if record == Record::default() {
                "no record"
            } else {
                "a record"
            };
            format!(
                "response from broker {from} to broker {to} ({records}, high watermark {})",
                high_watermark - 1
            )
        }
    }
}

fn alter_text(request: &AlterPartitionRequest) -> String {
    let AlterPartitionRequest {
        broker,
        isr,
        partition_epoch,
        ..
    } = request;
    format!(
        "AlterPartition(ISR {}, partition epoch {partition_epoch}) from broker {broker}",
        ids(*isr)
    )
}

/// Describes the partition after a decision of the controller.
fn outcome(partition: &Partition) -> String {
    let Partition {
        leader,
        isr,
        elr,
        leader_epoch,
        ..
    } = partition;
    let elr = if elr.is_empty() {
        String::new()
    } else {
        format!(", ELR {}", ids(*elr))
    };
    let leader = if *leader == NO_BROKER {
        "no leader".to_owned()
    } else {
        format!("leader {leader}")
    };
    format!("{leader} (epoch {leader_epoch}), ISR {}{elr}", ids(*isr))
}

impl<const PROCESSED: usize> Describe for Kip966<PROCESSED> {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES[..self.property_count()].to_vec()
    }

    fn evaluate(&self, state: &State<PROCESSED>) -> PropertyResults {
        self.evaluate_all(state)
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        let is_released = self.released.is_some();
        let stops = self.limits.stops + self.limits.wipes > 0;
        match kind {
            "stop" => self.limits.stops > 0,
            "wipe" => self.limits.wipes > 0,
            "start" | "handle-registration" | "handle-registration-response" => stops,
            "fence" => self.limits.fencings > 0 || is_released && stops,
            // A replica outside the ISR is fenced at first.
            "unfence" => {
                self.limits.fencings > 0
                    || self.limits.isr < self.limits.replicas
                    || is_released && stops
            }
            // With the simulator's rules, a fetch proposes an expansion in the same step.
            "send-alter" => !is_released || self.limits.shrinks > 0,
            "stop-waiting" => is_released && !self.limits.no_delays,
            "keep-waiting" => is_released && self.limits.replicas > self.limits.min_isr,
            "reassign" => self.limits.reassignments > 0,
            "change-min-isr" | "read-min-isr" => self.limits.min_isr_changes > 0,
            _ => true,
        }
    }

    fn canonical(&self, state: &State<PROCESSED>) -> State<PROCESSED> {
        symmetry::representative(state, &self.renamings)
    }

    fn title(&self) -> String {
        let all = if PROCESSED == ALL_MESSAGES {
            ", with all messages"
        } else {
            ""
        };
        let fixed: String = self
            .fixed
            .iter()
            .map(|defect| format!(", {} fixed", defect.name()))
            .collect();
        format!(
            "kip-966 {}{fixed}, {}{all}",
            self.variant.name(),
            self.bound()
        )
    }

    fn bound(&self) -> String {
        self.limits.to_string()
    }

    fn participants(&self) -> Vec<String> {
        let brokers = (1..=self.limits.brokers as Id).map(name);
        ["producer", "controller"]
            .into_iter()
            .map(str::to_owned)
            .chain(brokers)
            .collect()
    }

    fn message(&self, action: &Action) -> Option<(usize, usize)> {
        let broker_column = action.broker().map_or(CONTROLLER, column);
        Some(match *action {
            Action::Write { .. } => (PRODUCER, broker_column),
            Action::HandleFetch(FetchRequest { from, .. })
            | Action::HandleFetchResponse(FetchResponse { from, .. }) => {
                (column(from), broker_column)
            }
            Action::HandleAlter { .. } | Action::HandleRegistration { .. } => {
                (broker_column, CONTROLLER)
            }
            Action::HandleAlterResponse(_)
            | Action::HandleRegistrationResponse(_)
            | Action::ReadMetadata { .. }
            | Action::ReadMinIsr { .. } => (CONTROLLER, broker_column),
            Action::Fence { .. }
            | Action::Unfence { .. }
            | Action::Reassign { .. }
            | Action::ChangeMinIsr { .. } => (CONTROLLER, CONTROLLER),
            _ => (broker_column, broker_column),
        })
    }

    fn action_label(&self, from: &State<PROCESSED>, action: &Action) -> String {
        let next = self
            .next_state(from, *action)
            .expect("the action is enabled");
        let has_changed = next.metadata_len > from.metadata_len;
        let is_fenced_later = self.released.is_some() && next.unfenced == from.unfenced;
        let fenced = if is_fenced_later {
            ""
        } else {
            ", and the controller fences it"
        };
        let with_outcome = |label: String| {
            if has_changed {
                format!("{label}: {}", outcome(&next.partition()))
            } else {
                label
            }
        };
        let (acknowledged, refused) = (
            next.acknowledged & !from.acknowledged,
            next.refused & !from.refused,
        );
        let setting = |broker| {
            let min_isr = next.min_isr_after(next.broker(broker).min_isr_read, self.limits.min_isr);
            format!("min.insync.replicas {min_isr}")
        };
        let label = match *action {
            Action::Write { broker, value } => format!("broker {broker} appends {}", record(value)),
            Action::SendFetch { broker, leader } => {
                format!("broker {broker} sends a fetch to broker {leader}")
            }
            Action::HandleFetch(FetchRequest {
                from: follower,
                to,
                offset,
                ..
            }) => {
                let label = format!(
                    "broker {to} responds to the fetch of broker {follower} for offset {}",
                    offset - 1
                );
                match next
                    .broker(to)
                    .last_proposal()
                    .filter(|&new| Some(new) != from.broker(to).last_proposal())
                {
                    Some(request) => format!("{label}, and proposes the ISR {}", ids(request.isr)),
                    None => label,
                }
            }
            Action::HandleFetchResponse(FetchResponse {
                from: leader,
                to,
                record: copied,
                ..
            }) => {
                let [before, after] = [from, &next].map(|state| state.broker(to).log.end() - 1);
                let effect = match after.cmp(&before) {
                    Ordering::Less => format!(" and truncates its log from {before} to {after}"),
                    Ordering::Equal => String::new(),
                    Ordering::Greater => format!(" and appends {}", record(copied.value())),
                };
                format!("broker {to} receives the response of broker {leader}{effect}")
            }
            Action::SendAlter { broker, .. } => {
                let request = next
                    .broker(broker)
                    .last_proposal()
                    .expect("the step sends a proposal");
                format!("broker {broker} proposes the ISR {}", ids(request.isr))
            }
            Action::HandleAlter {
                request: AlterPartitionRequest { broker, isr, .. },
                ..
            } if has_changed => with_outcome(format!(
                "the controller accepts the ISR {} of broker {broker}",
                ids(isr)
            )),
            Action::HandleAlter { request, .. } => {
                format!("the controller refuses {}", alter_text(&request))
            }
            Action::HandleAlterResponse(response @ AlterPartitionResponse { request, .. }) => {
                let result = if response.is_error() {
                    "refused"
                } else {
                    "accepted"
                };
                format!(
                    "broker {} learns that its ISR {} is {result}",
                    request.broker,
                    ids(request.isr)
                )
            }
            Action::ReadMetadata { broker, record }
                if record == from.broker(broker).metadata_read =>
            {
                format!(
                    "broker {broker} learns that brokers {} are active",
                    ids(from.unfenced)
                )
            }
            Action::ReadMetadata { broker, record }
                if !from.metadata_record(record).replicas.contains(broker) =>
            {
                format!(
                    "broker {broker} learns that it is no longer a replica, and deletes its log"
                )
            }
            Action::ReadMetadata { broker, record } => {
                let mut news = outcome(&from.metadata_record(record));
                if next.broker(broker).min_isr_read > from.broker(broker).min_isr_read {
                    news += &format!(", and of {}", setting(broker));
                }
                format!("broker {broker} learns of {news}")
            }
            Action::ReadMinIsr { broker } => {
                format!("broker {broker} learns of {}", setting(broker))
            }
            Action::ChangeMinIsr { min_isr } => with_outcome(format!(
                "an administrator sets min.insync.replicas to {min_isr}"
            )),
            Action::KeepWaiting { broker } => {
                format!(
                    "broker {broker} still waits for a follower that is behind and not in the ISR"
                )
            }
            Action::StopWaiting { broker, follower } => {
                format!(
                    "broker {broker} no longer waits for broker {follower}, which is not in the ISR"
                )
            }
            Action::Stop { broker, clean, .. } => {
                let how = if clean {
                    "shuts down cleanly"
                } else {
                    "crashes and keeps its log"
                };
                with_outcome(format!("broker {broker} {how}{fenced}"))
            }
            Action::Wipe { broker, .. } => {
                with_outcome(format!("broker {broker} crashes and loses its log{fenced}"))
            }
            Action::Start { broker } => format!("broker {broker} starts again"),
            Action::HandleRegistration { request, .. } => with_outcome(format!(
                "the controller registers broker {}",
                request.broker
            )),
            Action::HandleRegistrationResponse(response) => {
                format!("broker {} learns that it is registered", response.broker)
            }
            Action::Fence { broker, .. } => {
                with_outcome(format!("the controller fences broker {broker}"))
            }
            Action::Unfence { broker, .. } => {
                with_outcome(format!("the controller unfences broker {broker}"))
            }
            Action::Reassign {
                adding, removing, ..
            } => with_outcome(format!(
                "an administrator reassigns the partition to {}",
                ids((from.partition().replicas | adding) - removing)
            )),
        };
        let results = [(acknowledged, "acknowledged"), (refused, "refused")]
            .into_iter()
            .filter(|(values, _)| *values != 0);
        results.fold(label, |label, (values, result)| {
            format!("{label}; {} is {result}", record_list(values))
        })
    }

    fn variables(&self, state: &State<PROCESSED>) -> Vec<Variable> {
        let partition = state.partition();
        let network = state
            .network
            .iter()
            .map(|&word| message_text(Message::unpack(word)));
        let last_known = if self.released.is_some() {
            "controller: last known leader"
        } else {
            "controller: last known ELR"
        };
        let mut variables = vec![
            Variable::new("controller: leader", name(partition.leader)),
            Variable::new("controller: leader epoch", partition.leader_epoch),
            Variable::new("controller: partition epoch", state.partition_epoch()),
            Variable::new("controller: replicas", ids(partition.replicas)),
            Variable::new("controller: ISR", ids(partition.isr)),
            Variable::new("controller: ELR", ids(partition.elr)),
            Variable::new(last_known, ids(partition.last_known_elr)),
            Variable::new("controller: unfenced", ids(state.unfenced)),
            Variable::new(
                "producer: acknowledged",
                Value::set(members(state.acknowledged).map(record)),
            ),
            Variable::new(
                "producer: refused",
                Value::set(members(state.refused).map(record)),
            ),
            Variable::new("consumers: can read", records(&state.consumed)),
            Variable::new("network", Value::seq(network)),
        ];
        let setting = |node: &str, changes| {
            let min_isr = state.min_isr_after(changes, self.limits.min_isr) as u8;
            (self.limits.min_isr_changes > 0)
                .then(|| Variable::new(format!("{node}: min.insync.replicas"), min_isr))
        };
        variables.extend(setting("controller", state.min_isr_changes));
        for id in state.ids() {
            let Broker {
                status,
                role,
                log,
                high_watermark,
                metadata,
                ..
            } = state.broker(id);
            let role = match role {
                Role::None => "none".to_owned(),
                Role::Follower => format!("follower of broker {}", metadata.leader),
                Role::Leader => format!("leader of epoch {}", metadata.leader_epoch),
            };
            let parts = [
                ("status", Value::from(<&str>::from(status))),
                ("role", Value::from(role)),
                ("log", records(log)),
                ("high watermark", Value::from(high_watermark - 1)),
                ("ISR that it knows", ids(metadata.isr)),
                ("ISR that it waits for", ids(metadata.maximal_isr)),
            ];
            variables.extend(
                parts.map(|(part, value)| Variable::new(format!("broker {id}: {part}"), value)),
            );
            variables.extend(setting(&name(id), state.broker(id).min_isr_read));
        }
        variables
    }

    fn conclusion(
        &self,
        property: usize,
        path: &[PathStep<State<PROCESSED>, Action>],
    ) -> Vec<String> {
        let Some(last) = path.last().map(|step| &step.state) else {
            return Vec::new();
        };
        let first_step_where = |condition: &dyn Fn(&State<PROCESSED>) -> bool| {
            path.iter()
                .position(|step| condition(&step.state))
                .unwrap_or_default()
        };
        let partition = last.partition();
        let readable = || {
            let end = last.consumed.end();
            let step = first_step_where(&|state| state.consumed.end() == end);
            format!(
                "Consumers have been able to read the records below offset {} since step {step}.",
                end - 1
            )
        };
        let log_of = |id: Id| match last.broker(id).log {
            log if log.end() == 1 => format!("The log of broker {id} is empty."),
            log => format!("The log of broker {id} is {}.", records(&log)),
        };
        let leads = |&id: &Id| {
            let Broker { role, metadata, .. } = last.broker(id);
            *role == Role::Leader && metadata.leader_epoch == partition.leader_epoch
        };
        let leader = last.ids().find(leads).unwrap_or(partition.leader);
        match PROPERTIES[property].name {
            NOT_LOST => {
                let lost = last.lost_values();
                let step = first_step_where(&|state| state.acknowledged & lost != 0);
                let lost = capitalize(&record_list(lost));
                vec![
                    format!("{lost} was acknowledged in step {step}."),
                    "No broker has it any more.".to_owned(),
                ]
            }
            "leader-complete" => vec![
                readable(),
                format!(
                    "Broker {} leads now. {}",
                    partition.leader,
                    log_of(partition.leader)
                ),
            ],
            "candidates-complete" => {
                let lacks_committed = |&id: &Id| {
                    let broker = last.broker(id);
                    broker.status == Status::Running && broker.log.end() < last.consumed.end()
                };
                let candidates = (partition.isr | partition.elr)
                    .ids()
                    .filter(lacks_committed);
                let each =
                    candidates.map(|id| format!("Broker {id} can become leader. {}", log_of(id)));
                [readable()].into_iter().chain(each).collect()
            }
            "read-consistent" => vec![
                readable(),
                format!("Broker {leader} leads now. {}", log_of(leader)),
            ],
            "log-match" => last.ids().map(log_of).collect(),
            "quorum-superset" => vec![format!(
                "Leader {leader} commits a record when {} have it, but {} can become leader.",
                ids(last.broker(leader).metadata.maximal_isr),
                ids(partition.isr | partition.elr)
            )],
            "recovery-quorum" => vec![format!(
                "The controller remembers {}.",
                ids(partition.last_known_elr)
            )],
            "has-leader" => vec![
                "Every replica is unfenced, but the controller has elected none.".to_owned(),
                format!(
                    "The ELR is {}, and the last known leader is {}.",
                    ids(partition.elr),
                    name(partition.last_known_elr.ids().next().unwrap_or(NO_BROKER))
                ),
            ],
            _ => vec![format!(
                "The ISR is {}, and the ELR is {}.",
                ids(partition.isr),
                ids(partition.elr)
            )],
        }
    }
}
