//! Failures and admin actions.

use isrlab_sim::cluster::spec::{
    BrokerRef, FaultKind, FaultSpec, LinkEnd, LinkSelector, Node, ScriptedStep, WriteFault,
};
use isrlab_sim::engine::SimTime;

use super::links::SELECTOR;
use super::topics::{BROKER_ID, IDS, PARTITION, unique_ids};
use super::{Context, World};
use crate::fields::{Choose, Fields};
use crate::key::{ANY_DURATION, DURATION, FLAG, Kind, Section, count, variants};

const GROUP: Kind = Kind::Of(Section::ShareGroup);

variants! { FAULT for FaultKind, "[[fault]]", "A failure or an admin action.";
    "name": Kind::Name, required, "Unique name of the fault in reports.";
    "at": ANY_DURATION, required, "When it first happens; before the end of the run.";
    "spread": ANY_DURATION, "0s", "The fault begins up to this much later, at random; other seeds give other times.";
    "every": DURATION, ("once"), "Repeat interval, counted from `at`; longer than `spread` and the fault together.";
    "until": DURATION, ("the end of the run"), "The fault does not happen at this time or later.";
    kind "pause", "A broker freezes for a while, as in a garbage collection pause. Then it handles everything that has \
              arrived, in order." => FaultKind::Pause {
        "broker": Kind::BrokerOrLeader, required, "The broker that freezes." => broker;
        "for": DURATION, required, "How long it lasts." => length;
    }
    kind "crash", "The process of a broker is killed. Its connections close, its logs keep all records, and its high \
              watermarks fall back to their last checkpoint." => FaultKind::Crash {
        "broker": Kind::BrokerOrLeader, required, "The broker that dies." => broker;
        "restart.after": DURATION, ("never"), "When its process starts again, counted from the crash." => restart_after;
    }
    kind "power-loss", "Like `crash`, but the logs also lose the latest records, which were not on disk yet." => FaultKind::PowerLoss {
        "broker": Kind::BrokerOrLeader, required, "The broker that loses power." => broker;
        "restart.after": DURATION, ("never"), "When its process starts again, counted from the fault." => restart_after;
        "unflushed": ANY_DURATION, "30s", "Records that were appended this long before the fault, or later, are lost."
            => unflushed;
    }
    kind "disk-loss", "Like `crash`, but the broker starts again with empty logs."
        => FaultKind::DiskLoss {
        "broker": Kind::BrokerOrLeader, required, "The broker that loses its disk." => broker;
        "restart.after": DURATION, ("never"), "When its process starts again, counted from the fault." => restart_after;
    }
    kind "shutdown", "A broker hands over leadership of its partitions and stops (a controlled shutdown)."
        => FaultKind::Shutdown {
        "broker": Kind::BrokerOrLeader, required, "The broker that stops." => broker;
        "restart.after": DURATION, ("never"), "When its process starts again, counted from when it stopped." => restart_after;
    }
    kind "slow-disk", "A broker needs more time for each request, and for each write of replicated records." => FaultKind::SlowDisk {
        "broker": Kind::BrokerOrLeader, required, "The broker with the slow disk." => broker;
        "for": DURATION, required, "How long it lasts." => length;
        "extra": DURATION, required, "Additional time for each request." => extra;
    }
    kind "controller-failover", "The active controller fails, and another one takes over when the fault ends." => FaultKind::ControllerFailover {
        "for": DURATION, required, "How long there is no active controller." => length;
        "how": Kind::Choice(&["crash", "pause"]), "crash",
            "Whether the controller dies, or only pauses and then continues.";
        let pauses = |fields: &Fields| fields.get::<String>("how").map(|how| how == "pause");
    }
    kind "partition", "Two groups of nodes cannot reach each other. Messages between them arrive when the fault ends."
        => FaultKind::Partition {
        "for": DURATION, required, "How long it lasts." => length;
        "from": Kind::OneOrList(&Kind::Node), required,
            "One group: ids of brokers, names of producers and consumers, or `controller`." => from;
        "to": Kind::OneOrList(&Kind::Node), ("all other nodes"), "The other group." => to;
        "both.ways": FLAG, "true", "Whether messages from the second group to the first are held back, too." => both_ways;
    }
    kind "link-stall", "Messages sent over the links are held back until the fault ends, and then arrive in order."
        => FaultKind::LinkStall {
        "for": DURATION, required, "How long it lasts." => length;
        with SELECTOR;
        let link = Fields::part::<LinkSelector>;
    }
    kind "link-delay", "Messages sent over the links take longer." => FaultKind::LinkDelay {
        "for": DURATION, required, "How long it lasts." => length;
        "extra": DURATION, required, "Additional latency of each message." => extra;
        with SELECTOR;
        let link = Fields::part::<LinkSelector>;
    }
    kind "link-loss", "Some messages sent over the links are lost. TCP sends them again after 200 ms." => FaultKind::LinkLoss {
        "for": DURATION, required, "How long it lasts." => length;
        "one.in": count(1, 1_000_000), 100, "100 means that 1 in 100 messages is lost, at random." => one_in;
        with SELECTOR;
        let link = Fields::part::<LinkSelector>;
    }
    kind "share-write-fails", "Writes of a share-partition leader to the share coordinator (`WriteShareGroupState`) are not \
                          applied, and the leader gets the error `COORDINATOR_NOT_AVAILABLE`." => FaultKind::ShareWrites {
        "share-group": GROUP, ("the only share group"), "The share group.";
        "for": DURATION, required, "How long it lasts." => length;
        let group = group;
        let fault = |_| Some(WriteFault::Fails);
    }
    kind "share-write-answer-lost", "Writes to the share coordinator are applied, but the responses are lost. The leader \
                                assumes that the writes failed." => FaultKind::ShareWrites {
        "share-group": GROUP, ("the only share group"), "The share group.";
        "for": DURATION, required, "How long it lasts." => length;
        let group = group;
        let fault = |_| Some(WriteFault::ResponseLost);
    }
    kind "share-write-late", "Writes to the share coordinator take longer, and later writes wait behind them."
        => FaultKind::ShareWrites {
        "share-group": GROUP, ("the only share group"), "The share group.";
        "for": DURATION, required, "How long it lasts." => length;
        "extra": DURATION, required, "Additional latency of each write.";
        let group = group;
        let fault = |fields: &Fields| fields.get("extra").map(WriteFault::Late);
    }
    kind "election", "The controller moves leadership to another broker, or elects the current leader again. All replicas \
                 learn of it immediately. Nothing happens if the broker is not in the ISR." => FaultKind::Election {
        "topic": Kind::Of(Section::Topic), ("the only topic"), "The topic.";
        "partition": PARTITION, 0, "The partition." => partition;
        "leader": BROKER_ID, required, "The new leader; it must have a replica of the partition." => leader;
        let topic = |fields: &Fields| Some(fields.get::<Option<usize>>("topic")?.unwrap_or(0));
    }
    kind "delete-records", "An operator deletes all committed records of a partition, as `kafka-delete-records` does. A follower \
                       whose log ends earlier starts anew. Consumers are not affected." => FaultKind::DeleteRecords {
        "topic": Kind::Of(Section::Topic), ("the only topic"), "The topic.";
        "partition": PARTITION, 0, "The partition." => partition;
        let topic = |fields: &Fields| Some(fields.get::<Option<usize>>("topic")?.unwrap_or(0));
    }
    kind "offload-records", "The replicas of a partition move the records below their last checkpoint to tiered storage. Followers \
                        and consumers can still read them. This matters only for KAFKA-16452." => FaultKind::OffloadRecords {
        "topic": Kind::Of(Section::Topic), ("the only topic"), "The topic.";
        "partition": PARTITION, 0, "The partition." => partition;
        let topic = |fields: &Fields| Some(fields.get::<Option<usize>>("topic")?.unwrap_or(0));
    }
    kind "delete-checkpoints", "A broker loses the file with its high watermarks. A running broker soon writes it again. A stopped \
                           broker starts with high watermarks of 0." => FaultKind::DeleteCheckpoints {
        "broker": Kind::BrokerOrLeader, required, "The broker that loses the file." => broker;
    }
    kind "empty-isr-change", "The leader asks the controller for the current ISR (Kafka 2.7 and later). This matters only for \
                         KAFKA-12751." => FaultKind::EmptyIsrChange {
        "topic": Kind::Of(Section::Topic), ("the only topic"), "The topic.";
        "partition": PARTITION, 0, "The partition." => partition;
        let topic = |fields: &Fields| Some(fields.get::<Option<usize>>("topic")?.unwrap_or(0));
    }
    kind "metadata-delay", "A broker learns of later decisions of the controller only when the fault ends. It then skips to the \
                       last one that no other delay holds back. A broker that restarts gets nothing until all delays end." => FaultKind::MetadataDelay {
        "broker": Kind::BrokerOrLeader, required, "The broker that learns late." => broker;
        "for": DURATION, required, "How long it lasts." => length;
    }
    kind "metadata-refresh", "Producers that have not sent anything yet take the metadata of one broker, even if they are old."
        => FaultKind::Step {
        "broker": Kind::BrokerOrLeader, required, "The broker that they ask." => broker;
        let step = |_| Some(ScriptedStep::MetadataRefresh);
    }
    kind "fetch", "One fetch of a broker with `fetches = []` reaches each of its leaders." => FaultKind::Step {
        "broker": Kind::BrokerOrLeader, required, "The follower." => broker;
        "response.lost": FLAG, "false", "Whether the connection breaks before the response arrives.";
        let step = |fields: &Fields| fields.get("response.lost").map(|response_lost| ScriptedStep::Fetch { response_lost });
    }
    kind "late-fetch", "A leader handles a delayed copy of a follower's last fetch, and may propose the follower for the ISR \
                   (Kafka 2.7 and later)." => FaultKind::Step {
        "broker": Kind::BrokerOrLeader, required, "The leader." => broker;
        "follower": BROKER_ID, required, "The broker that sent the fetch. It may have restarted since.";
        let step = |fields: &Fields| fields.get("follower").map(|follower| ScriptedStep::LateFetch { follower });
    }
    kind "lag-timeout", "A leader checks its ISRs as if `replica.lag.time.max.ms` had passed for one follower." => FaultKind::Step {
        "broker": Kind::BrokerOrLeader, required, "The leader." => broker;
        "follower": BROKER_ID, required, "The broker that is late.";
        let step = |fields: &Fields| fields.get("follower").map(|follower| ScriptedStep::LagTimeout { follower });
    }
    kind "isr-removal", "A ZooKeeper controller removes a running broker from all ISRs, and elects nobody in its place. A \
                    partition that it leads has no leader until the next election, and recovery is not tested. Nothing happens with KRaft." => FaultKind::Step {
        "broker": Kind::BrokerOrLeader, required, "The broker that the controller considers failed." => broker;
        let step = |_| Some(ScriptedStep::IsrRemoval);
    }
    kind "reassignment", "An operator moves a partition to other brokers. New replicas fetch the whole log. The old ones leave \
                     when the new ones are in the ISR." => FaultKind::Reassignment {
        "topic": Kind::Of(Section::Topic), ("the only topic"), "The topic.";
        "partition": PARTITION, 0, "The partition." => partition;
        "replicas": IDS, required, "The brokers that are to have a replica, the preferred leader first." => replicas;
        let topic = |fields: &Fields| Some(fields.get::<Option<usize>>("topic")?.unwrap_or(0));
    }
}

fn group(fields: &Fields) -> Option<usize> {
    Some(fields.get::<Option<usize>>("share-group")?.unwrap_or(0))
}

/// The reassignments, which decide which brokers other tables can name.
pub(super) fn reassignments(top: &Fields) -> Vec<FaultSpec> {
    let faults = top.tables("fault").filter_map(fault);
    faults.filter(|fault| matches!(fault.kind, FaultKind::Reassignment { .. })).collect()
}

/// Reads the `[[fault]]` tables.
pub(super) fn faults(top: &Fields, world: &World<'_>, context: &mut Context<'_>) -> Vec<FaultSpec> {
    let groups: Vec<String> = top.tables("share-group").filter_map(|fields| fields.get("name")).collect();
    let groups: Vec<&str> = groups.iter().map(String::as_str).collect();
    let mut faults: Vec<FaultSpec> = Vec::new();
    for fields in top.tables("fault") {
        let Some(mut fault) = fault(fields) else { continue };
        if let FaultKind::Partition { from, to, .. } = &mut fault.kind {
            complete(from, to, world);
        }
        if faults.iter().any(|other| other.name == fault.name) {
            let message = format!("is \"{}\", like that of another fault", fault.name);
            context.refuse::<()>(fields, "name", message, "a unique name");
        }
        check_times(&fault, fields, world, context);
        check_target(&fault.kind, fields, world, &groups, context);
        faults.push(fault);
    }
    faults
}

fn fault(fields: &Fields) -> Option<FaultSpec> {
    Some(FaultSpec {
        name: fields.get("name")?,
        kind: FaultKind::choose(fields)?,
        at: fields.get("at")?,
        spread: fields.get("spread")?,
        every: fields.get("every")?,
        until: fields.get("until")?,
    })
}

fn check_times(fault: &FaultSpec, fields: &Fields, world: &World<'_>, context: &mut Context<'_>) {
    let (at, length) = (fault.at - SimTime::ZERO, fault.kind.length());
    if at >= world.end {
        let message = format!("is {at}, but the run ends at {}", world.end);
        context.refuse::<()>(fields, "at", message, "a time before the end of the run");
    }
    if let Some(until) = fault.until.filter(|until| *until <= fault.at) {
        let message = format!("is {}, but `at` is {at}", until - SimTime::ZERO);
        context.refuse::<()>(
            fields,
            "until",
            message,
            "a time after `at`; otherwise the fault would never happen",
        );
    }
    if let Some(every) = fault.every.filter(|every| *every <= length + fault.spread) {
        let message = match fault.spread.is_zero() {
            true => format!("is {every}, but the fault lasts {length}"),
            false => {
                format!("is {every}, but the fault lasts {length} and begins up to {} later", fault.spread)
            }
        };
        context.refuse::<()>(fields, "every", message, "longer than `for` and `spread` together");
    }
}

/// Checks that the fault names one thing that exists.
fn check_target(
    kind: &FaultKind,
    fields: &Fields,
    world: &World<'_>,
    groups: &[&str],
    context: &mut Context<'_>,
) -> Option<()> {
    match kind {
        FaultKind::LinkStall { link, .. }
        | FaultKind::LinkDelay { link, .. }
        | FaultKind::LinkLoss { link, .. } => {
            if fields.has("client.broker") && fields.has("client.producer") {
                let message = "cannot be combined with `client.broker`";
                return context.refuse(fields, "client.producer", message, "at most one of the two");
            }
            if let Some(LinkEnd::Client(name)) = &link.client
                && let clones @ [first, _, ..] = world.producers.named(name).as_slice()
            {
                let message = format!("\"{name}\" has {} clones", clones.len());
                return context.refuse(
                    fields,
                    "client.producer",
                    message,
                    format!("one clone, such as \"{first}\""),
                );
            }
        }
        FaultKind::ShareWrites { .. } => {
            context.only(fields, "share-group", groups)?;
        }
        FaultKind::Election { leader, .. } => {
            let (topic, partition) = world.topics.partition(fields, ("topic", "partition"), context)?;
            context.replica(fields, "leader", *leader, &world.replicas((topic, partition)))?;
        }
        FaultKind::DeleteRecords { .. }
        | FaultKind::OffloadRecords { .. }
        | FaultKind::EmptyIsrChange { .. } => {
            world.topics.partition(fields, ("topic", "partition"), context)?;
        }
        FaultKind::Reassignment { replicas, .. } => {
            world.topics.partition(fields, ("topic", "partition"), context)?;
            unique_ids(replicas, fields, context)?;
        }
        _ => {
            if let Some(BrokerRef::LeaderOf { topic, partition }) = kind.broker()
                && world.topics.list.get(topic).is_some_and(|topic| partition >= topic.partitions.len())
            {
                let message = format!("names partition {partition}, which does not exist");
                return context.refuse(fields, "broker", message, "a partition of the topic");
            }
        }
    }
    Some(())
}

/// Replaces producers with clones by their clones, and an empty second group by all other nodes.
fn complete(from: &mut Vec<Node>, to: &mut Vec<Node>, world: &World<'_>) {
    let clones = |node: Node| match node {
        Node::Client(name) if !world.producers.named(&name).is_empty() => {
            world.producers.named(&name).into_iter().map(|name| Node::Client(name.to_owned())).collect()
        }
        node => vec![node],
    };
    *from = std::mem::take(from).into_iter().flat_map(clones).collect();
    *to = std::mem::take(to).into_iter().flat_map(clones).collect();
    if to.is_empty() {
        let brokers = world.brokers.iter().map(|id| Node::Broker(*id));
        let producers = world.producers.list.iter().map(|producer| Node::Client(producer.name.clone()));
        let consumers = world.consumers.iter().map(|consumer| Node::Client(consumer.name.clone()));
        let all = brokers.chain(producers).chain(consumers).chain([Node::Controller]);
        *to = all.filter(|node| !from.contains(node)).collect();
    }
}
