//! Writes the label of each step in a counterexample.
//!
//! A label has one clause for the cause, and then clauses for the [`Moment`]s that follow within the step:
//! "a producer sends record 1; broker 1 appends record 1; the fetch response from broker 1 to broker 2 is delayed".
//! Most clauses come from comparing the states before and after a handler.

use isrlab_protocol::ReplicaSet;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::{LastKnownLeader, LeaderRecovery, PartitionState};
use isrlab_protocol::node::Body;
use isrlab_protocol::node::broker::BrokerTimer;
use itertools::Itertools;

use super::effects::HandlerEffect;
use super::nodes::{HandlerInput, REPLICA};
use super::step::{ClusterStep, brokers_of, follower_of, number};
use super::world::{InFlightMessage, Moment, State};

/// The outcome of the race in the broker's `metadata.rs` in which it applies only the last of several changes.
const MERGES_UPDATES: usize = 0;

pub(crate) fn broker(id: BrokerIndex) -> String {
    crate::text::broker(id.0)
}

/// Writes the sorted `broker.id` values, as in `{1, 3}`.
fn list(ids: &[BrokerIndex]) -> String {
    format!(
        "{{{}}}",
        ids.iter().map(|&id| number(id)).sorted().format(", ")
    )
}

/// Writes the brokers of a set of replicas, as in `{1, 3}`.
pub(crate) fn set(slots: ReplicaSet) -> String {
    list(&brokers_of(slots))
}

/// Describes the leader, the ISR and the ELR.
pub(crate) fn leadership(partition: &PartitionState) -> String {
    let leader = partition.leader.map_or("no leader".to_owned(), |id| {
        format!("leader {}", number(id))
    });
    let text = format!(
        "{leader} (epoch {}), ISR {}",
        partition.leader_epoch,
        list(&partition.isr)
    );
    text + &unless_empty("ELR", &partition.elr)
}

/// Describes the replicas and any reassignment, as in `{1, 2, 3}, adding {3}`.
pub(crate) fn assignment(partition: &PartitionState) -> String {
    list(&partition.replicas)
        + &unless_empty("adding", &partition.adding)
        + &unless_empty("removing", &partition.removing)
}

fn unless_empty(name: &str, ids: &[BrokerIndex]) -> String {
    match ids {
        [] => String::new(),
        _ => format!(", {name} {}", list(ids)),
    }
}

/// Names a message, as in "the fetch from broker 2 to broker 1".
pub(crate) fn message(envelope: &InFlightMessage) -> String {
    let kind = match envelope.message.body {
        Body::Fetch(_) => "fetch",
        Body::FetchResponse(_) => "fetch response",
        Body::Offsets(_) => "offset query",
        Body::AlterPartition { .. } => "ISR proposal",
        Body::FetchMetadata(_) => "metadata fetch",
        Body::MetadataUpdate(_) => "metadata",
        _ => "response",
    };
    let [from, to] = envelope
        .lane
        .ends()
        .map(|node| node.map_or("the controller".to_owned(), broker));
    format!("the {kind} from {from} to {to}")
}

/// Returns the numbers of the records in a broker's log, from 1.
pub(crate) fn log(state: &State, id: BrokerIndex) -> Vec<u32> {
    let view = state.nodes.view();
    let records = (1..).zip(&state.ledger.records);
    let stored = records.filter(|(_, record)| view.has(id.index(), record.id));
    stored
        .sorted_by_key(|(_, record)| {
            let (_, offset) = record.id;
            offset
        })
        .map(|(number, _)| number)
        .collect()
}

/// Describes a step and its consequences, separated by semicolons.
pub(crate) fn label(from: &State, step: ClusterStep, moments: &[Moment]) -> String {
    let mut clauses = vec![cause(from, step)];
    let mut before = from;
    for moment in moments {
        match moment {
            // With every order, each message has its own step.
            Moment::Delayed(_) if from.budget.allows_every_order() => {}
            Moment::Delayed(envelope) => clauses.push(format!("{} is delayed", message(envelope))),
            Moment::Handled {
                input,
                race,
                effects,
                state,
            } => {
                if let Some(id) = input.node() {
                    let mut verbs: Vec<_> = reaction(input, *race).into_iter().collect();
                    verbs.extend(broker_changes(before, state, id));
                    verbs.extend(
                        effects
                            .iter()
                            .filter_map(|effect| effect_verb(effect, step)),
                    );
                    // Kafka applies the settings after the partitions.
                    verbs.extend(setting_change(input));
                    if !verbs.is_empty() {
                        clauses.push(format!("{} {}", broker(id), verbs.join(" and ")));
                    }
                }

                let old = before.nodes.partition();
                let new = state.nodes.partition();
                clauses.extend(unclean_election(old, new));
                clauses.extend(decision(old, new));
                before = state;
            }
        }
    }
    clauses.iter().dedup().join("; ")
}

/// Describes the step itself, without its consequences.
fn cause(from: &State, step: ClusterStep) -> String {
    let node = step.node().map(broker).unwrap_or_default();

    match step {
        ClusterStep::Produce(_, record) => format!("a producer sends record {}", record + 1),
        ClusterStep::Fence(id) => format!("the session of {} expires while it runs", broker(id)),
        ClusterStep::Expire(id) => format!("the old session of {} expires", broker(id)),
        ClusterStep::Crash(_) => format!("{node} crashes"),
        ClusterStep::LoseDisk(_) => format!("{node} crashes and loses its disk"),
        ClusterStep::ShutDown(_) => format!("{node} begins a controlled shutdown"),
        ClusterStep::Start(_) => format!("{node} starts"),
        ClusterStep::ProposalTimeout(_) => {
            format!("{node} gets no response to its ISR proposal in time, and sends it again")
        }
        ClusterStep::LagTimeout { follower, .. } => {
            format!(
                "{node} finds that {} has been behind for replica.lag.time.max.ms",
                broker(follower)
            )
        }
        ClusterStep::Elect(id) => format!("an operator moves the leadership to {}", broker(id)),
        ClusterStep::Reassign(target) => {
            format!("an operator reassigns the partition to {}", set(target))
        }
        ClusterStep::Cancel => "an operator cancels the reassignment".to_owned(),
        ClusterStep::MinIsr(value) => format!("an operator sets min.insync.replicas to {value}"),
        ClusterStep::Deliver(lane) => {
            from.delayed()
                .filter(|envelope| envelope.lane == lane)
                .map(message)
                .join("")
                + " arrives"
        }
        ClusterStep::Timer(_, BrokerTimer::FetchExpires(link, _)) => format!(
            "{node} responds to the waiting fetch of {}",
            broker(follower_of(link))
        ),
        ClusterStep::Timer(_, BrokerTimer::Heartbeat(_)) => format!("{node} sends a heartbeat"),
        ClusterStep::Timer(_, BrokerTimer::Register) => format!("{node} tries to register again"),
        ClusterStep::Timer(_, BrokerTimer::AlterPartition) => {
            format!("{node} repeats its ISR proposal")
        }
        ClusterStep::Timer(_, BrokerTimer::AssignReplicas) => {
            format!("{node} reports its new directory")
        }
        ClusterStep::Timer(..) => format!("{node} fetches again after a backoff"),
    }
}

/// Says which `min.insync.replicas` a broker reads, if the input is metadata that sets it.
fn setting_change(input: &HandlerInput) -> Option<String> {
    if let HandlerInput::Message(_, message) = input
        && let Body::MetadataUpdate(update) = &message.body
    {
        let value = update.min_isrs.last()?.value;
        return Some(format!("reads min.insync.replicas {value}"));
    }
    None
}

/// Says how a broker reacts to a message, where its state does not show that. `race` is the chosen outcome.
fn reaction(input: &HandlerInput, race: Option<usize>) -> Option<String> {
    let HandlerInput::Message(_, message) = input else {
        return None;
    };
    Some(match &message.body {
        Body::MetadataUpdate(_) if race == Some(MERGES_UPDATES) => {
            "skips to the latest metadata".to_owned()
        }
        Body::RegisterResponse(Ok(_)) => "registers".to_owned(),
        Body::RegisterResponse(Err(error)) => format!("is refused registration ({error:?})"),
        Body::AlterPartitionResponse { results, .. } => {
            let (_, result) = results.first()?;
            format!("gets the error {:?}", result.err()?)
        }
        _ => return None,
    })
}

/// Returns a verb phrase for each change that one handler has made to a broker.
fn broker_changes(before: &State, after: &State, id: BrokerIndex) -> Vec<String> {
    let mut verbs = leadership_changes(before, after, id);

    let old_log = log(before, id);
    let new_log = log(after, id);
    for record in old_log.iter().filter(|record| !new_log.contains(record)) {
        verbs.push(format!("drops record {record}"));
    }
    for record in new_log.iter().filter(|record| !old_log.contains(record)) {
        verbs.push(format!("appends record {record}"));
    }

    // An acknowledgement has its own phrase, which implies the commit.
    for (index, record) in after.ledger.records.iter().enumerate() {
        let earlier = before.ledger.records.get(index);
        let was_committed = earlier.is_some_and(|earlier| earlier.is_committed);
        if record.is_committed && !record.is_acknowledged && !was_committed {
            verbs.push(format!("lets consumers read record {}", index + 1));
        }
    }
    verbs
}

/// Returns verb phrases for a leader's new epoch, ISR or proposal.
fn leadership_changes(before: &State, after: &State, id: BrokerIndex) -> Vec<String> {
    let old_replica = before.nodes.brokers[id.index()].replica(REPLICA);
    let new_replica = after.nodes.brokers[id.index()].replica(REPLICA);
    let old = old_replica.state();
    let new = new_replica.state();

    let mut verbs = Vec::new();
    if new.is_leading() {
        let epoch = new_replica.leader_epoch();
        if epoch != old_replica.leader_epoch() {
            verbs.push(format!("leads epoch {epoch}"));
        } else if new.isr() != old.isr() {
            verbs.push(format!("uses the ISR {}", set(new.isr())));
        } else if old.proposed_isr().is_some() && new.proposed_isr().is_none() {
            verbs.push("drops its proposal".to_owned());
        }
    }

    if let Some(isr) = new.proposed_isr()
        && old.proposed_isr() != Some(isr)
    {
        verbs.push(format!("proposes the ISR {}", set(isr)));
    }
    verbs
}

/// Returns a verb phrase for an effect, unless the story omits it or the step already implies it.
fn effect_verb(effect: &HandlerEffect, step: ClusterStep) -> Option<String> {
    Some(match effect {
        HandlerEffect::Acknowledged(record) => format!("acknowledges record {}", record + 1),
        HandlerEffect::Stopped(_)
            if !matches!(step, ClusterStep::Crash(_) | ClusterStep::LoseDisk(_)) =>
        {
            "stops".to_owned()
        }
        HandlerEffect::Halted(_) => {
            "stays down, because its log is longer than the leader's".to_owned()
        }
        _ => return None,
    })
}

/// Describes an unclean election of the last known leader, if one has happened.
///
/// With an empty ISR and ELR, this election needs no `unclean.leader.election.enable` (KIP-966).
fn unclean_election(old: &PartitionState, new: &PartitionState) -> Option<String> {
    let id = new.leader?;
    if new.leader == old.leader || old.last_known_leader != LastKnownLeader::Broker(id) {
        return None;
    }

    let was_candidate = old.isr.contains(&id) || old.elr.contains(&id);
    let starts_recovery =
        new.recovery == LeaderRecovery::Recovering && new.recovery != old.recovery;
    let is_unclean = starts_recovery || !was_candidate;
    is_unclean.then(|| {
        format!(
            "the controller elects {} uncleanly, as the last known leader",
            broker(id)
        )
    })
}

/// Describes the parts of the controller's partition state that have changed. `None` if none has.
fn decision(old: &PartitionState, new: &PartitionState) -> Option<String> {
    let changed = |describe: fn(&PartitionState) -> String| {
        Some(describe(new)).filter(|text| *text != describe(old))
    };
    let parts = [
        changed(leadership),
        changed(assignment).map(|replicas| format!("replicas {replicas}")),
    ];
    let text = parts.iter().flatten().join(", ");
    (!text.is_empty()).then(|| format!("the partition has {text}"))
}
