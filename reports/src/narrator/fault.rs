//! Describes a fault of a scenario in words, such as "the network separates broker 1 from the controller for 5 s".
//!
//! Most kinds of faults have a fixed wording in [`FaultKind::clause`]. This file fills in the names, words the
//! kinds that depend on other keys, and adds the length.

use isrlab_runner::layout::PartitionName;
use isrlab_scenarios::file::{FailoverCause, Fault, FaultKind, ListedBroker, Node};
use itertools::Itertools;

use crate::human::{length, listed};

/// Returns a clause in lower case. `broker` is the broker that the fault affected, and `followed`
/// the partition of the story.
pub(crate) fn describe_fault(
    fault: &Fault,
    broker: Option<i32>,
    followed: &PartitionName,
) -> String {
    use FaultKind::*;
    let subject = brokers(fault, broker);
    let topic = fault.topic.as_ref().unwrap_or(&followed.topic);
    let partition = match (fault.kind, fault.partition) {
        (PreferredElection | UncleanElection, None) => format!("each partition of {topic}"),
        (_, number) => format!("{topic}-{}", number.unwrap_or(0)),
    };

    // Only the clauses that depend on other keys are here.
    let action = match fault.kind {
        ControllerFailover if fault.how == Some(FailoverCause::Pause) => {
            "the controller pauses".to_owned()
        }
        Partition => {
            let from = nodes(&fault.from);
            let to = nodes(&fault.to);
            match fault.both_ways {
                Some(false) => format!("messages from {from} to {to} are blocked"),
                _ => format!("the network separates {from} from {to}"),
            }
        }
        Hold => {
            let kind = fault.message.map_or("", |message| message.name());
            format!("one {kind} message of {subject} is held back")
        }
        RollingRestart => return format!("an operator begins to restart {subject}"),
        BrokerReplacement => return format!("an operator begins to replace {subject}"),
        Reassignment if fault.replicas.is_none() => {
            "an operator begins to reassign partitions".to_owned()
        }
        Reassignment => {
            let ids = fault.replicas.iter().flatten().join(",");
            format!("an operator reassigns {partition} to [{ids}]")
        }
        LinkJitter => {
            let median = fault.extra.map(|extra| extra.0).unwrap_or_default();
            format!("the links of brokers and the controller have random delays (median {median})")
        }
        MinIsrChange => {
            let value = fault.min_insync_replicas.unwrap_or_default();
            format!("an operator sets min.insync.replicas of topic {topic} to {value}")
        }
        kind => match (kind.clause(), broker.or(fault.client_broker)) {
            (Some(clause), _) => clause
                .replace("{partition}", &partition)
                .replace("{broker}", &subject),
            (None, Some(id)) => format!("the fault {} affects broker {id}", fault.name),
            (None, None) => format!("the fault {} happens", fault.name),
        },
    };
    with_length(action, fault)
}

/// Names the brokers of a fault. The one that it has `affected` is preferred to those that the scenario lists.
fn brokers(fault: &Fault, affected: Option<i32>) -> String {
    if let Some(id) = affected {
        return format!("broker {id}");
    }
    if let Some(rack) = &fault.rack {
        return format!("each broker in rack {rack}");
    }

    let mut ids = Vec::new();
    for broker in fault.brokers.iter() {
        match broker {
            ListedBroker::Id(id) => ids.push(id),
            ListedBroker::All => return "each broker".to_owned(),
        }
    }
    match ids.as_slice() {
        [] if fault.kind == FaultKind::RollingRestart => "each broker".to_owned(),
        [] => "a broker".to_owned(),
        [id] => format!("broker {id}"),
        several => format!("each of the brokers {}", listed(several)),
    }
}

/// Appends how long the fault lasts, or how long its broker stays down.
fn with_length(action: String, fault: &Fault) -> String {
    match (fault.length, fault.restart_after) {
        (Some(lasts), _) => format!("{action} for {}", length(lasts.0)),
        (_, Some(down)) if fault.kind == FaultKind::Shutdown => {
            format!(
                "{action}, and starts again {} after it has stopped",
                length(down.0)
            )
        }
        (_, Some(down)) => format!("{action} and stays down for {}", length(down.0)),
        _ => action,
    }
}

/// Names one side of a network partition.
fn nodes(side: &[Node]) -> String {
    if side.is_empty() {
        return "all other nodes".to_owned();
    }
    listed(side.iter().map(|node| match node {
        Node::Broker(id) => format!("broker {id}"),
        Node::Client(name) => format!("client {name}"),
        Node::Rack(name) => format!("rack {name}"),
        Node::Controller => "the controller".to_owned(),
    }))
}
