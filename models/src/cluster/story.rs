//! Sentences for a step and for all that follows from it.

use isrlab_sim::protocol::ReplicaSet;
use isrlab_sim::protocol::controller::BrokerIndex;
use isrlab_sim::protocol::controller::kraft::{LastKnownLeader, LeaderRecovery, PartitionState};
use isrlab_sim::protocol::node::Body;
use isrlab_sim::protocol::node::broker::BrokerTimer;
use itertools::Itertools;

use super::effects::Effect;
use super::nodes::{Input, REPLICA};
use super::step::{Step, brokers_of, follower_of, number};
use super::world::{Envelope, Moment, State};

pub(crate) fn broker(id: BrokerIndex) -> String {
    crate::text::broker(id.0)
}

fn list(ids: &[BrokerIndex]) -> String {
    format!(
        "{{{}}}",
        ids.iter().map(|&id| number(id)).sorted().format(", ")
    )
}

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

pub(crate) fn message(envelope: &Envelope) -> String {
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
        .map(|it| it.map_or("the controller".to_owned(), broker));
    format!("the {kind} from {from} to {to}")
}

/// Returns the numbers of the records in a broker's log, from 1.
pub(crate) fn log(state: &State, id: BrokerIndex) -> Vec<u32> {
    let view = state.nodes.view();
    let records = (1..).zip(&state.ledger.records);
    let stored = records.filter(|(_, it)| view.has(id.index(), it.id));
    stored
        .sorted_by_key(|(_, it)| it.id.1)
        .map(|(number, _)| number)
        .collect()
}

/// Describes a step and its consequences, separated by semicolons.
pub(crate) fn label(from: &State, step: Step, moments: &[Moment]) -> String {
    let mut clauses = vec![cause(from, step)];
    let mut before = from;
    for moment in moments {
        match moment {
            // With every order, each message has its own step.
            Moment::Delayed(_) if from.budget.delays.is_none() => {}
            Moment::Delayed(envelope) => clauses.push(format!("{} is delayed", message(envelope))),
            Moment::Handled {
                input,
                race,
                effects,
                state,
            } => {
                if let Some(id) = input.node() {
                    let mut verbs = Vec::from_iter(reaction(input, *race));
                    verbs.extend(broker_changes(before, state, id));
                    verbs.extend(effects.iter().filter_map(|it| effect(it, step)));
                    // Kafka applies the settings after the partitions.
                    if let Input::Message(_, message) = input
                        && let Body::MetadataUpdate(update) = &message.body
                        && let Some(value) = update.min_isrs.last().map(|it| it.value)
                    {
                        verbs.push(format!("reads min.insync.replicas {value}"));
                    }
                    if !verbs.is_empty() {
                        clauses.push(format!("{} {}", broker(id), verbs.join(" and ")));
                    }
                }
                let (old, new) = (before.nodes.partition(), state.nodes.partition());
                clauses.extend(unclean_election(old, new));
                clauses.extend(decision(old, new));
                before = state;
            }
        }
    }
    clauses.iter().dedup().join("; ")
}

fn cause(from: &State, step: Step) -> String {
    let node = step.node().map(broker).unwrap_or_default();
    match step {
        Step::Produce(_, record) => format!("a producer sends record {}", record + 1),
        Step::Fence(id) => format!("the session of {} expires while it runs", broker(id)),
        Step::Expire(id) => format!("the old session of {} expires", broker(id)),
        Step::Crash(_) => format!("{node} crashes"),
        Step::LoseDisk(_) => format!("{node} crashes and loses its disk"),
        Step::ShutDown(_) => format!("{node} begins a controlled shutdown"),
        Step::Start(_) => format!("{node} starts"),
        Step::ProposalTimeout(_) => {
            format!("{node} gets no response to its ISR proposal in time, and sends it again")
        }
        Step::LagTimeout { follower, .. } => {
            format!(
                "{node} finds that {} has been behind for replica.lag.time.max.ms",
                broker(follower)
            )
        }
        Step::Elect(id) => format!("an operator moves the leadership to {}", broker(id)),
        Step::Reassign(target) => format!("an operator reassigns the partition to {}", set(target)),
        Step::Cancel => "an operator cancels the reassignment".to_owned(),
        Step::MinIsr(value) => format!("an operator sets min.insync.replicas to {value}"),
        Step::Deliver(lane) => {
            from.delayed()
                .filter(|it| it.lane == lane)
                .map(message)
                .join("")
                + " arrives"
        }
        Step::Timer(_, BrokerTimer::FetchExpires(link, _)) => format!(
            "{node} responds to the waiting fetch of {}",
            broker(follower_of(link))
        ),
        Step::Timer(_, BrokerTimer::Heartbeat(_)) => format!("{node} sends a heartbeat"),
        Step::Timer(_, BrokerTimer::Register) => format!("{node} tries to register again"),
        Step::Timer(_, BrokerTimer::AlterPartition) => format!("{node} repeats its ISR proposal"),
        Step::Timer(..) => format!("{node} fetches again after a backoff"),
    }
}

fn reaction(input: &Input, race: Option<usize>) -> Option<String> {
    let Input::Message(_, message) = input else {
        return None;
    };
    Some(match &message.body {
        Body::MetadataUpdate(_) if race == Some(0) => "skips to the latest metadata".to_owned(),
        Body::RegisterResponse(Ok(_)) => "registers".to_owned(),
        Body::RegisterResponse(Err(error)) => format!("is refused registration ({error:?})"),
        Body::AlterPartitionResponse { results, .. } => {
            format!("gets the error {:?}", results.first()?.1.err()?)
        }
        _ => return None,
    })
}

fn broker_changes(before: &State, after: &State, id: BrokerIndex) -> Vec<String> {
    let [old, new] = [before, after].map(|it| it.nodes.brokers[id.index()].replica(REPLICA));
    let [old_log, new_log] = [before, after].map(|it| log(it, id));
    let was = old.state();
    let is = new.state();
    let epoch = new.leader_epoch();
    let mut verbs = Vec::new();
    if is.is_leading() && epoch != old.leader_epoch() {
        verbs.push(format!("leads epoch {epoch}"));
    } else if is.is_leading() && is.isr() != was.isr() {
        verbs.push(format!("uses the ISR {}", set(is.isr())));
    } else if is.is_leading() && was.proposed_isr().is_some() && is.proposed_isr().is_none() {
        verbs.push("drops its proposal".to_owned());
    }
    let proposal = is
        .proposed_isr()
        .filter(|&it| was.proposed_isr() != Some(it));
    verbs.extend(proposal.map(|isr| format!("proposes the ISR {}", set(isr))));
    for (verb, one, other) in [
        ("drops", &old_log, &new_log),
        ("appends", &new_log, &old_log),
    ] {
        verbs.extend(
            one.iter()
                .filter(|it| !other.contains(it))
                .map(|it| format!("{verb} record {it}")),
        );
    }
    for (index, record) in after.ledger.records.iter().enumerate() {
        let old = before.ledger.records.get(index);
        if record.is_committed && !record.is_acknowledged && !old.is_some_and(|it| it.is_committed)
        {
            verbs.push(format!("lets consumers read record {}", index + 1));
        }
    }
    verbs
}

fn effect(effect: &Effect, step: Step) -> Option<String> {
    Some(match effect {
        Effect::Acknowledged(record) => format!("acknowledges record {}", record + 1),
        Effect::Stopped(_) if !matches!(step, Step::Crash(_) | Step::LoseDisk(_)) => {
            "stops".to_owned()
        }
        Effect::Halted(_) => "stays down, because its log is longer than the leader's".to_owned(),
        _ => return None,
    })
}

/// With an empty ISR and ELR, this election needs no `unclean.leader.election.enable` (KIP-966).
fn unclean_election(old: &PartitionState, new: &PartitionState) -> Option<String> {
    let id = new.leader.filter(|_| new.leader != old.leader)?;
    let was_candidate = old.isr.contains(&id) || old.elr.contains(&id);
    let starts_recovery =
        new.recovery == LeaderRecovery::Recovering && new.recovery != old.recovery;
    (old.last_known_leader == LastKnownLeader::Broker(id) && (starts_recovery || !was_candidate))
        .then(|| {
            format!(
                "the controller elects {} uncleanly, as the last known leader",
                broker(id)
            )
        })
}

fn decision(old: &PartitionState, new: &PartitionState) -> Option<String> {
    let changed = |describe: fn(&PartitionState) -> String| {
        Some(describe(new)).filter(|it| *it != describe(old))
    };
    let parts = [
        changed(leadership),
        changed(assignment).map(|it| format!("replicas {it}")),
    ];
    let text = parts.iter().flatten().join(", ");
    (!text.is_empty()).then(|| format!("the partition has {text}"))
}
