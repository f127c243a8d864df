//! The model in words. Offsets count from 0 here, as in Kafka; in the model they count from 1.

use super::action::ActionDiscriminants;
use super::properties::{PROPERTIES, WITHOUT_ELR};
use super::scenario::scenario;
use crate::script::{Replay, ReplayError};
use isrlab_checker::PropertyResults;
use isrlab_checker::{Describe, PropertyInfo, variant_names};
use isrlab_checker::trace::Trace;
use stateright::Model;
use std::cmp::Ordering;

use super::action::Action;
use super::message::{Alter, Altered, Fetch, Fetched, Message, Register, Registered};
use super::model::{EVERYTHING, Kip966};
use super::set::{Brokers, Id, NOBODY};
use super::state::{Broker, Log, Partition, Record, Role, State, Status};
use isrlab_checker::trace::{PathStep, Value, Variable};

const PRODUCER: usize = 0;
const CONTROLLER: usize = 1;

fn column(id: Id) -> usize {
    CONTROLLER + usize::from(id)
}

fn name(id: Id) -> String {
    if id == NOBODY { "nobody".to_owned() } else { format!("broker {id}") }
}

fn ids(brokers: Brokers) -> Value {
    Value::Set(brokers.ids().map(|id| Value::from(u32::from(id))).collect())
}

fn values(bits: u8) -> Value {
    Value::Set(
        (1..8).filter(|value| bits >> value & 1 == 1).map(|value| Value::from(record(value))).collect(),
    )
}

fn record(value: u8) -> String {
    format!("record {value}")
}

fn records(log: &Log) -> Value {
    let text = |record: Record| Value::from(format!("record {} (epoch {})", record.value(), record.epoch()));
    Value::Seq(log.records().map(text).collect())
}

fn message_text(message: Message) -> String {
    match message {
        Message::Register(Register { broker, broker_epoch, incarnation }) => {
            let after = if broker_epoch == 0 { "an unclean" } else { "a clean" };
            format!("registration of broker {broker} after {after} stop (incarnation {incarnation})")
        }
        Message::Registered(Registered { broker, broker_epoch, .. }) => {
            format!("broker epoch {broker_epoch} for broker {broker}")
        }
        Message::Alter(request) => alter_text(&request),
        Message::Altered(Altered { request, result }) => match result {
            Altered::INELIGIBLE => format!("INELIGIBLE_REPLICA for {}", alter_text(&request)),
            Altered::FENCED => format!("FENCED for {}", alter_text(&request)),
            epoch => format!("partition epoch {epoch} for {}", alter_text(&request)),
        },
        Message::Fetch(Fetch { from, to, offset, leader_epoch, .. }) => {
            format!(
                "fetch from broker {from} to broker {to} (offset {}, leader epoch {leader_epoch})",
                offset - 1
            )
        }
        Message::Fetched(Fetched { from, to, high_watermark, record, .. }) => {
            let records = if record == Record::default() { "no record" } else { "a record" };
            format!(
                "response from broker {from} to broker {to} ({records}, high watermark {})",
                high_watermark - 1
            )
        }
    }
}

fn alter_text(request: &Alter) -> String {
    let Alter { broker, isr, partition_epoch, .. } = request;
    format!("AlterPartition(ISR {}, partition epoch {partition_epoch}) from broker {broker}", ids(*isr))
}

/// The partition after a decision of the controller.
fn outcome(partition: &Partition) -> String {
    let Partition { leader, isr, elr, leader_epoch, .. } = partition;
    let elr = if elr.is_empty() { String::new() } else { format!(", ELR {}", ids(*elr)) };
    let leader = if *leader == NOBODY { "no leader".to_owned() } else { format!("leader {leader}") };
    format!("{leader} (epoch {leader_epoch}), ISR {}{elr}", ids(*isr))
}

impl<const DONE: usize> Replay for Kip966<DONE> {
    fn scenario(&self, counterexample: &Trace) -> Result<String, ReplayError> {
        scenario(self, counterexample)
    }
}

impl<const DONE: usize> Describe for Kip966<DONE> {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES[..if self.rules.elr { PROPERTIES.len() } else { WITHOUT_ELR }].to_vec()
    }

    fn evaluate(&self, state: &State<DONE>) -> PropertyResults {
        self.evaluate_all(state)
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<Action>()
    }

    fn action_kind(&self, action: &Action) -> usize {
        ActionDiscriminants::from(action) as usize
    }

    fn has_kind(&self, kind: &str) -> bool {
        let is_released = self.released.is_some();
        let stops = self.limits.stops + self.limits.wipes > 0;
        match kind {
            "stop" => self.limits.stops > 0,
            "wipe" => self.limits.wipes > 0,
            "start" | "register" | "take-registration" => stops,
            "fence" => self.limits.fencings > 0 || is_released && stops,
            // A replica outside the ISR is fenced at first.
            "unfence" => {
                self.limits.fencings > 0 || self.limits.isr < self.limits.replicas || is_released && stops
            }
            // Otherwise fetches make leaders propose ISRs.
            "send-alter" => !is_released || self.limits.shrinks > 0,
            "stop-waiting" => is_released,
            "keep-waiting" => is_released && self.limits.replicas > self.limits.min_isr,
            "reassign" => self.limits.reassignments > 0,
            _ => true,
        }
    }

    fn canonical(&self, state: &State<DONE>) -> State<DONE> {
        self.representative(state)
    }

    fn title(&self) -> String {
        let all = if DONE == EVERYTHING { ", with all messages" } else { "" };
        format!("kip-966 {}, {}{all}", self.variant.name(), self.bound())
    }

    fn bound(&self) -> String {
        self.limits.to_string()
    }

    fn participants(&self) -> Vec<String> {
        let brokers = (1..=self.limits.brokers as Id).map(name);
        ["producer", "controller"].into_iter().map(str::to_owned).chain(brokers).collect()
    }

    fn message(&self, action: &Action) -> Option<(usize, usize)> {
        let of = |message: u64| match Message::of(message) {
            Message::Register(Register { broker, .. }) | Message::Alter(Alter { broker, .. }) => {
                (column(broker), CONTROLLER)
            }
            Message::Registered(Registered { broker, .. })
            | Message::Altered(Altered { request: Alter { broker, .. }, .. }) => (CONTROLLER, column(broker)),
            Message::Fetch(Fetch { from, to, .. }) | Message::Fetched(Fetched { from, to, .. }) => {
                (column(from), column(to))
            }
        };
        Some(match *action {
            Action::Write { broker, .. } => (PRODUCER, column(broker)),
            Action::TakeFetch { message }
            | Action::TakeFetchReply { message }
            | Action::TakeAlter { message, .. }
            | Action::TakeAlterReply { message }
            | Action::Register { message, .. }
            | Action::TakeRegistration { message } => of(message),
            Action::ReadMetadata { broker, .. } => (CONTROLLER, column(broker)),
            Action::SendFetch { broker, .. }
            | Action::SendAlter { broker, .. }
            | Action::KeepWaiting { broker }
            | Action::StopWaiting { broker, .. }
            | Action::Stop { broker, .. }
            | Action::Wipe { broker, .. }
            | Action::Start { broker } => (column(broker), column(broker)),
            Action::Fence { .. } | Action::Unfence { .. } | Action::Reassign { .. } => {
                (CONTROLLER, CONTROLLER)
            }
        })
    }

    fn action_label(&self, from: &State<DONE>, action: &Action) -> String {
        let next = self.next_state(from, *action).expect("the action is enabled");
        let decided = |what: String| {
            if next.metadata_len() > from.metadata_len() {
                format!("{what}: {}", outcome(&next.partition()))
            } else {
                what
            }
        };
        let waits = self.released.is_some() && next.unfenced == from.unfenced;
        let fenced = if waits { "" } else { ", and the controller fences it" };
        let (acknowledged, refused) = (next.acknowledged & !from.acknowledged, next.refused & !from.refused);
        let label = match *action {
            Action::Write { broker, value } => format!("broker {broker} appends {}", record(value)),
            Action::SendFetch { broker, leader } => {
                format!("broker {broker} sends a fetch to broker {leader}")
            }
            Action::TakeFetch { message } => match Message::of(message) {
                Message::Fetch(Fetch { from: follower, to, offset, .. }) => {
                    let answers = format!(
                        "broker {to} answers the fetch of broker {follower} for offset {}",
                        offset - 1
                    );
                    let [before, after] = [from, &next].map(|state| state.broker(to).proposal);
                    match (after != before && after != 0).then(|| Message::of(after)) {
                        Some(Message::Alter(request)) => {
                            format!("{answers}, and proposes the ISR {}", ids(request.isr))
                        }
                        _ => answers,
                    }
                }
                other => message_text(other),
            },
            Action::TakeFetchReply { message } => match Message::of(message) {
                Message::Fetched(Fetched { from: leader, to, record: copied, .. }) => {
                    let [before, after] = [from, &next].map(|state| state.broker(to).log.end() - 1);
                    let effect = match after.cmp(&before) {
                        Ordering::Less => format!(" and truncates its log from {before} to {after}"),
                        Ordering::Equal => String::new(),
                        Ordering::Greater => format!(" and appends {}", record(copied.value())),
                    };
                    format!("broker {to} receives the response of broker {leader}{effect}")
                }
                other => message_text(other),
            },
            Action::SendAlter { broker, .. } => match Message::of(next.broker(broker).proposal) {
                Message::Alter(request) => format!("broker {broker} proposes the ISR {}", ids(request.isr)),
                other => message_text(other),
            },
            Action::TakeAlter { message, .. } => match Message::of(message) {
                Message::Alter(Alter { broker, isr, .. }) if next.metadata_len() > from.metadata_len() => {
                    decided(format!("the controller accepts the ISR {} of broker {broker}", ids(isr)))
                }
                other => format!("the controller refuses {}", message_text(other)),
            },
            Action::TakeAlterReply { message } => match Message::of(message) {
                Message::Altered(reply) => {
                    let answer = if reply.is_error() { "refused" } else { "accepted" };
                    let broker = reply.request.broker;
                    format!("broker {broker} learns that its ISR {} is {answer}", ids(reply.request.isr))
                }
                other => message_text(other),
            },
            Action::ReadMetadata { broker, record } if record == from.broker(broker).metadata_read => {
                format!("broker {broker} learns that brokers {} are active", ids(from.unfenced))
            }
            Action::ReadMetadata { broker, record } => {
                format!("broker {broker} learns of {}", outcome(&from.record(record)))
            }
            Action::KeepWaiting { broker } => {
                format!("broker {broker} still waits for a follower that is behind and not in the ISR")
            }
            Action::StopWaiting { broker, follower } => {
                format!("broker {broker} no longer waits for broker {follower}, which is not in the ISR")
            }
            Action::Stop { broker, clean, .. } => {
                let how = if clean { "shuts down cleanly" } else { "crashes and keeps its log" };
                decided(format!("broker {broker} {how}{fenced}"))
            }
            Action::Wipe { broker, .. } => {
                decided(format!("broker {broker} crashes and loses its log{fenced}"))
            }
            Action::Start { broker } => format!("broker {broker} starts again"),
            Action::Register { message, .. } => match Message::of(message) {
                Message::Register(Register { broker, .. }) => {
                    decided(format!("the controller registers broker {broker}"))
                }
                other => message_text(other),
            },
            Action::TakeRegistration { message } => match Message::of(message) {
                Message::Registered(Registered { broker, .. }) => {
                    format!("broker {broker} learns that it is registered")
                }
                other => message_text(other),
            },
            Action::Fence { broker, .. } => decided(format!("the controller fences broker {broker}")),
            Action::Unfence { broker, .. } => decided(format!("the controller unfences broker {broker}")),
            Action::Reassign { adding, removing, .. } => decided(format!(
                "an administrator adds replicas {} and removes {}",
                ids(adding),
                ids(removing)
            )),
        };
        let told =
            [(acknowledged, "acknowledged"), (refused, "refused")].into_iter().filter(|(all, _)| *all != 0);
        told.fold(label, |label, (all, answer)| format!("{label}; {} is {answer}", names(all)))
    }

    fn variables(&self, state: &State<DONE>) -> Vec<Variable> {
        let partition = state.partition();
        let network = state.network.iter().map(|&word| Value::from(message_text(Message::of(word))));
        let last_known = if self.released.is_some() {
            "controller: last known leader"
        } else {
            "controller: last known ELR"
        };
        let mut variables = vec![
            Variable::new("controller: leader", name(partition.leader)),
            Variable::new("controller: leader epoch", u32::from(partition.leader_epoch)),
            Variable::new("controller: partition epoch", u32::from(state.partition_epoch())),
            Variable::new("controller: replicas", ids(partition.replicas)),
            Variable::new("controller: ISR", ids(partition.isr)),
            Variable::new("controller: ELR", ids(partition.elr)),
            Variable::new(last_known, ids(partition.last_known_elr)),
            Variable::new("controller: unfenced", ids(state.unfenced)),
            Variable::new("producer: acknowledged", values(state.acknowledged)),
            Variable::new("producer: refused", values(state.refused)),
            Variable::new("consumers: can read", records(&state.consumed)),
            Variable::new("network", Value::Seq(network.collect())),
        ];
        for id in state.ids() {
            let broker = state.broker(id);
            let Broker { status, role, log, high_watermark, metadata, .. } = broker;
            let status = match status {
                Status::Running => "running",
                Status::Starting => "starting",
                Status::Stopped => "stopped",
                Status::Wiped => "stopped, log lost",
            };
            let role = match role {
                Role::None => "none".to_owned(),
                Role::Follower => format!("follower of broker {}", metadata.leader),
                Role::Leader => format!("leader of epoch {}", metadata.leader_epoch),
            };
            let parts = [
                ("status", Value::from(status)),
                ("role", Value::from(role)),
                ("log", records(log)),
                ("high watermark", Value::from(u32::from(high_watermark - 1))),
                ("ISR that it knows", ids(metadata.isr)),
                ("ISR that it waits for", ids(metadata.maximal_isr)),
            ];
            variables.extend(parts.map(|(part, value)| Variable::new(format!("broker {id}: {part}"), value)));
        }
        variables
    }

    fn conclusion(&self, claim: usize, path: &[PathStep<State<DONE>, Action>]) -> Vec<String> {
        let Some(last) = path.last().map(|step| &step.state) else { return Vec::new() };
        let since = |is: &dyn Fn(&State<DONE>) -> bool| {
            path.iter().position(|step| is(&step.state)).unwrap_or_default()
        };
        let partition = last.partition();
        let readable = || {
            let end = last.consumed.end();
            let step = since(&|state| state.consumed.end() == end);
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
        match claim {
            0 => {
                let left = last.ids().fold(0, |left, id| left | last.broker(id).log.values());
                let lost = last.acknowledged & !left;
                let step = since(&|state| state.acknowledged & lost != 0);
                let lost = capital(&names(lost));
                vec![
                    format!("{lost} was acknowledged in step {step}."),
                    "No broker has it any more.".to_owned(),
                ]
            }
            1 => vec![
                readable(),
                format!("Broker {} leads now. {}", partition.leader, log_of(partition.leader)),
            ],
            2 => {
                let lacks = |&id: &Id| {
                    let broker = last.broker(id);
                    broker.status == Status::Running && broker.log.end() < last.consumed.end()
                };
                let candidates = (partition.isr | partition.elr).ids().filter(lacks);
                let each = candidates.map(|id| format!("Broker {id} can become leader. {}", log_of(id)));
                [readable()].into_iter().chain(each).collect()
            }
            3 => vec![readable(), format!("Broker {leader} leads now. {}", log_of(leader))],
            4 => last.ids().map(log_of).collect(),
            5 => vec![format!(
                "Leader {leader} commits a record when {} have it, but {} can become leader.",
                ids(last.broker(leader).metadata.maximal_isr),
                ids(partition.isr | partition.elr)
            )],
            6 => vec![format!("The controller remembers {}.", ids(partition.last_known_elr))],
            _ => vec![format!("The ISR is {}, and the ELR is {}.", ids(partition.isr), ids(partition.elr))],
        }
    }
}

/// `record 1 and record 2`.
fn names(bits: u8) -> String {
    let all = (1..8).filter(|value| bits >> value & 1 == 1).map(record);
    all.collect::<Vec<_>>().join(" and ")
}

fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}
