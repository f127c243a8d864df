//! The `[[fault]]` tables.

use std::collections::HashSet;

use isrlab_sim::cluster::spec::{
    self, Device, FaultKind as Kind, FaultSpec, LinkEnd, LinkSelector, ManualElection, MirrorFault,
    Operation, Restart, ScriptedStep, ThrottleSide, Trigger, WriteFault,
};

use super::mirror::client_names;
use super::{
    Blueprint, Recordings, check_replica, claim_name, find_or_only, or_millis, reassignment,
};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{
    Bandwidth, BrokerRef, Duration, FailoverCause, Fault, FaultKind, ListedBroker, Node,
};

pub(super) fn build(
    blueprint: &Blueprint,
    recordings: &mut Recordings,
) -> Result<Vec<FaultSpec>, Problem> {
    let (mut faults, mut names) = (Vec::new(), HashSet::new());
    for (table, at) in blueprint.root.zip("fault", &blueprint.file.faults) {
        claim_name(&mut names, &table.name, "fault", at)?;
        let builder = FaultBuilder {
            blueprint,
            table,
            at,
        };
        let fault = FaultSpec {
            name: table.name.clone(),
            brokers: builder.listed_brokers()?,
            kind: builder.kind(&faults, recordings)?,
            at: table.at.time(),
            spread: or_millis(table.spread, 0),
            every: table.every.map(Into::into),
            until: table.until.map(Duration::time),
            after: builder.trigger()?,
        };
        builder.check_times(&fault)?;
        faults.push(fault);
    }
    // A reassignment anywhere in the file can give the named broker its replica.
    for (fault, at) in blueprint.root.zip("fault", &faults) {
        let (id, partition, key) = match fault.kind {
            Kind::Election {
                topic,
                partition,
                leader,
            } => (leader, (topic, partition), "leader"),
            Kind::FetcherStall {
                broker: spec::BrokerRef::Id(id),
                topic,
                partition,
                ..
            } => (id, (topic, partition), "broker"),
            _ => continue,
        };
        check_replica(id, &blueprint.replicas(partition, &faults), at, key)?;
    }
    Ok(faults)
}

/// Whether a fault needs the rules of a Kafka version. An ISR profile alone does not define them.
pub(super) fn needs_a_version(fault: &FaultSpec) -> bool {
    fault.kind.stops_a_node()
        || fault.after.is_some()
        || matches!(
            fault.kind,
            Kind::CancelReassignment { .. }
                | Kind::ElectLeader { .. }
                | Kind::MinIsrChange { .. }
                | Kind::ThrottleChange { .. }
                | Kind::Hold { .. }
                | Kind::Operation(Operation::Restart(_))
        )
}

struct FaultBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Fault,
    at: &'a Location,
}

impl FaultBuilder<'_> {
    /// Converts the table to the simulator's kind of fault.
    ///
    /// The schema has checked that the table has the keys that its kind requires. The zeros that
    /// stand in for absent keys here are therefore never used.
    fn kind(&self, earlier: &[FaultSpec], recordings: &mut Recordings) -> Result<Kind, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        for (key, id) in [
            ("leader", table.leader),
            ("follower", table.follower),
            ("client.broker", table.client_broker),
        ] {
            blueprint.check_brokers(id.as_slice(), at.entry(key))?;
        }
        let broker = self.broker()?.unwrap_or(spec::BrokerRef::Id(0));
        let (length, extra) = (or_millis(table.length, 0), or_millis(table.extra, 0));
        let restart_after = table.restart_after.map(Into::into);
        let follower = table.follower.unwrap_or(0);
        let partition = || blueprint.topic_partition(table.topic.as_deref(), table.partition, at);
        let step = |step| Kind::Step { broker, step };
        let share_writes = |fault| {
            let names: Vec<&str> = blueprint
                .file
                .share_groups
                .iter()
                .map(|group| group.name.as_str())
                .collect();
            let group = find_or_only(
                "share-group",
                table.share_group.as_deref(),
                &names,
                at,
                "share-group",
            );
            group.map(|group| Kind::ShareWrites {
                group,
                fault,
                length,
            })
        };
        let stop_mirror = |fault| {
            let names: Vec<&str> = blueprint
                .file
                .mirrors
                .iter()
                .map(|mirror| mirror.name.as_str())
                .collect();
            let length = or_millis(table.restart_after, 0);
            find_or_only("mirror", table.mirror.as_deref(), &names, at, "mirror").map(|mirror| {
                Kind::Mirror {
                    mirror,
                    fault,
                    length,
                }
            })
        };
        let elect = |election| {
            partition().map(|(topic, partition)| Kind::ElectLeader {
                topic,
                partition,
                election,
            })
        };
        let degrade = |device, limit: Bandwidth| Kind::Degrade {
            broker,
            device,
            limit: limit.0,
            length,
        };
        Ok(match table.kind {
            FaultKind::Pause => Kind::Pause { broker, length },
            FaultKind::Crash => Kind::Crash {
                broker,
                restart_after,
            },
            FaultKind::PowerLoss => Kind::PowerLoss {
                broker,
                restart_after,
                unflushed: or_millis(table.unflushed, 30_000),
            },
            FaultKind::DiskLoss => Kind::DiskLoss {
                broker,
                restart_after,
            },
            FaultKind::Shutdown => Kind::Shutdown {
                broker,
                restart_after,
            },
            FaultKind::SlowDisk => {
                let accepted = "`extra` time for each request, or a `disk.throughput`";
                at.require_one_of(["extra", "disk.throughput"], accepted)?;
                match table.disk_throughput {
                    Some(limit) => degrade(Device::Disk, limit),
                    None => Kind::SlowDisk {
                        broker,
                        extra,
                        length,
                    },
                }
            }
            FaultKind::SlowNetwork => degrade(
                Device::Network,
                table.network_bandwidth.unwrap_or(Bandwidth(1)),
            ),
            FaultKind::ControllerFailover => Kind::ControllerFailover {
                pauses: table.how == Some(FailoverCause::Pause),
                length,
            },
            FaultKind::Partition => {
                let from = self.nodes("from", &table.from)?;
                let to = if table.to.is_empty() {
                    self.other_nodes(&from)
                } else {
                    self.nodes("to", &table.to)?
                };
                Kind::Partition {
                    from,
                    to,
                    both_ways: table.both_ways.unwrap_or(true),
                    length,
                }
            }
            FaultKind::LinkStall => Kind::LinkStall {
                link: self.link()?,
                length,
            },
            FaultKind::LinkDelay => Kind::LinkDelay {
                link: self.link()?,
                length,
                extra,
            },
            FaultKind::LinkLoss => Kind::LinkLoss {
                link: self.link()?,
                length,
                one_in: table.one_in.unwrap_or(100),
            },
            FaultKind::MirrorRestart => stop_mirror(MirrorFault::Restart)?,
            FaultKind::MirrorCrash => stop_mirror(MirrorFault::Crash)?,
            FaultKind::ShareWriteFails => share_writes(WriteFault::Fails)?,
            FaultKind::ShareWriteResponseLost => share_writes(WriteFault::ResponseLost)?,
            FaultKind::ShareWriteLate => share_writes(WriteFault::Late(extra))?,
            FaultKind::Election => {
                let (topic, partition) = partition()?;
                Kind::Election {
                    topic,
                    partition,
                    leader: table.leader.unwrap_or(0),
                }
            }
            FaultKind::DeleteRecords => {
                partition().map(|(topic, partition)| Kind::DeleteRecords { topic, partition })?
            }
            FaultKind::OffloadRecords => {
                partition().map(|(topic, partition)| Kind::OffloadRecords { topic, partition })?
            }
            FaultKind::EmptyIsrChange => {
                partition().map(|(topic, partition)| Kind::EmptyIsrChange { topic, partition })?
            }
            FaultKind::DeleteCheckpoints => Kind::DeleteCheckpoints { broker },
            FaultKind::MetadataDelay => Kind::MetadataDelay { broker, length },
            FaultKind::MetadataRefresh => step(ScriptedStep::MetadataRefresh),
            FaultKind::SessionExpiry => step(ScriptedStep::SessionExpiry),
            FaultKind::Heartbeat => step(ScriptedStep::Heartbeat),
            FaultKind::LagTimeout => step(ScriptedStep::LagTimeout { follower }),
            FaultKind::Reassignment => {
                reassignment::build(blueprint, table, at, earlier, recordings)?
            }
            FaultKind::RollingRestart | FaultKind::BrokerReplacement => {
                Kind::Operation(Operation::Restart(Restart {
                    broker,
                    crashes: table.crash.unwrap_or(false),
                    replaces_disk: table.kind == FaultKind::BrokerReplacement,
                    restart_after: or_millis(table.restart_after, 0),
                    wait: table.wait.map_or(spec::Wait::FullIsr, |wait| wait.0),
                }))
            }
            FaultKind::CancelReassignment => partition()
                .map(|(topic, partition)| Kind::CancelReassignment { topic, partition })?,
            FaultKind::PreferredElection => elect(ManualElection::Preferred)?,
            FaultKind::UncleanElection => elect(ManualElection::Unclean)?,
            FaultKind::MinIsrChange => Kind::MinIsrChange {
                topic: partition()?.0,
                min_insync_replicas: table.min_insync_replicas.unwrap_or(0),
            },
            FaultKind::ThrottleChange => Kind::ThrottleChange {
                broker: self.broker()?,
                rates: self.throttle_rates()?,
            },
            FaultKind::FetcherStall => {
                partition().map(|(topic, partition)| Kind::FetcherStall {
                    broker,
                    topic,
                    partition,
                    length: table.length.map(Into::into),
                })?
            }
            FaultKind::Hold => Kind::Hold {
                message: table
                    .message
                    .map_or(spec::MessageKind::Fetch, |named| named.0),
                broker: self.broker()?,
                length,
            },
        })
    }

    fn throttle_rates(&self) -> Result<Vec<(ThrottleSide, Option<u64>)>, Problem> {
        let given = [
            self.table.leader_throttled_rate,
            self.table.follower_throttled_rate,
        ];
        if given == [None, None] {
            let accepted = "this key, `leader.replication.throttled.rate`, or both";
            return self.at.refuse(
                "follower.replication.throttled.rate",
                "is missing",
                accepted,
            );
        }
        let sides = ThrottleSide::ALL.into_iter().zip(given);
        Ok(sides
            .filter_map(|(side, rate)| Some((side, rate?.0)))
            .collect())
    }

    fn trigger(&self) -> Result<Option<Trigger>, Problem> {
        let Fault { after, delay, .. } = *self.table;
        if after.is_none() && delay.is_some() {
            return self.at.refuse(
                "delay",
                "is given without `after`",
                "`delay` together with `after`",
            );
        }
        Ok(after.map(|event| Trigger {
            event: event.0,
            delay: or_millis(delay, 0),
        }))
    }

    /// Returns the ids that `brokers` or `rack` stands for; none if the fault has neither key.
    fn listed_brokers(&self) -> Result<Vec<i32>, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        for key in ["brokers", "rack"] {
            at.forbid_both(["broker", key])?;
            if table.kind == FaultKind::Hold && at.has(key) {
                return at.refuse(
                    key,
                    "is given, but a hold takes one message",
                    "one `broker`, or none",
                );
            }
        }
        at.forbid_both(["brokers", "rack"])?;
        if let Some(rack) = &table.rack {
            return blueprint.brokers_in(rack, at.entry("rack"));
        }
        let all = || blueprint.brokers.iter().map(|broker| broker.id);
        let mut ids = Vec::new();
        for listed in &table.brokers {
            match *listed {
                ListedBroker::Id(id) => ids.push(id),
                ListedBroker::All => ids.extend(all()),
            }
        }
        if table.kind == FaultKind::RollingRestart && ids.is_empty() && table.broker.is_none() {
            ids.extend(all());
        }
        blueprint.check_assignment(&ids, at.entry("brokers"))?;
        Ok(ids)
    }

    fn broker(&self) -> Result<Option<spec::BrokerRef>, Problem> {
        let at = self.at.entry("broker");
        match self.table.broker {
            None => Ok((!self.listed_brokers()?.is_empty()).then_some(spec::BrokerRef::Listed)),
            Some(BrokerRef::Subject) if self.table.after.is_none() => self.at.refuse(
                "broker",
                "is \"subject\", but the fault follows no event",
                "\"subject\" together with `after`",
            ),
            Some(BrokerRef::Subject) => Ok(Some(spec::BrokerRef::Subject)),
            Some(BrokerRef::Id(id)) => self
                .blueprint
                .check_brokers(&[id], at)
                .map(|()| Some(spec::BrokerRef::Id(id))),
            Some(BrokerRef::LeaderOf {
                ref topic,
                partition,
            }) => {
                let topic = self.blueprint.topic(Some(topic), self.at, "broker")?;
                if partition >= self.blueprint.topics[topic].partitions.len() {
                    let message = format!("names partition {partition}, which does not exist");
                    return Err(at.problem(message).accepted("a partition of the topic"));
                }
                Ok(Some(spec::BrokerRef::LeaderOf { topic, partition }))
            }
        }
    }

    fn link(&self) -> Result<LinkSelector, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        at.forbid_both(["client.broker", "client.producer"])?;
        if let Some(name) = &table.client_producer
            && let clones @ [first, _, ..] =
                &blueprint.producers_named(name, at.entry("client.producer"))?[..]
        {
            let message = format!("\"{name}\" has {} clones", clones.len());
            return at.refuse(
                "client.producer",
                message,
                format!("one clone, such as \"{first}\""),
            );
        }
        let client = table
            .client_broker
            .map(LinkEnd::Broker)
            .or(table.client_producer.clone().map(LinkEnd::Client));
        match table.broker {
            None => Ok(LinkSelector {
                client,
                broker: None,
            }),
            Some(BrokerRef::Id(id)) => Ok(LinkSelector {
                client,
                broker: Some(id),
            }),
            Some(BrokerRef::LeaderOf { .. }) => {
                at.refuse("broker", "names a leader", "the id of a broker")
            }
            Some(BrokerRef::Subject) => at.refuse("broker", "is \"subject\"", "the id of a broker"),
        }
    }

    /// Resolves one side of a network partition. The name of a producer with `count` stands for
    /// all its clones (the `count` copies of it).
    fn nodes(&self, key: &str, nodes: &[Node]) -> Result<Vec<spec::Node>, Problem> {
        let mut resolved = Vec::new();
        for (node, at) in self.at.zip(key, nodes) {
            match node {
                Node::Controller => resolved.push(spec::Node::Controller),
                Node::Rack(rack) => {
                    let Blueprint {
                        producers, file, ..
                    } = self.blueprint;
                    let ids = self.blueprint.brokers_in(rack, at)?;
                    resolved.extend(ids.into_iter().map(spec::Node::Broker));
                    let producers = producers.iter().map(|it| (&it.name, &it.host.rack));
                    let consumers = file.consumers.iter().map(|it| (&it.name, &it.client_rack));
                    let clients = producers
                        .chain(consumers)
                        .filter(|(_, own)| own.as_ref() == Some(rack));
                    resolved.extend(clients.map(|(name, _)| spec::Node::Client(name.clone())));
                }
                Node::Broker(id) => {
                    self.blueprint.check_brokers(&[*id], at)?;
                    resolved.push(spec::Node::Broker(*id));
                }
                Node::Client(name)
                    if self
                        .blueprint
                        .consumer_names()
                        .any(|consumer| consumer == *name) =>
                {
                    resolved.push(spec::Node::Client(name.clone()));
                }
                Node::Client(name)
                    if self
                        .blueprint
                        .file
                        .mirrors
                        .iter()
                        .any(|mirror| mirror.name == *name) =>
                {
                    resolved.extend(client_names(name).map(spec::Node::Client));
                }
                Node::Client(name) => {
                    resolved.extend(
                        self.blueprint
                            .producers_named(name, at)?
                            .into_iter()
                            .map(spec::Node::Client),
                    );
                }
            }
        }
        Ok(resolved)
    }

    /// Returns all brokers and clients and the controller, except those in `excluded`.
    fn other_nodes(&self, excluded: &[spec::Node]) -> Vec<spec::Node> {
        let Blueprint {
            brokers, producers, ..
        } = self.blueprint;
        let brokers = brokers.iter().map(|broker| spec::Node::Broker(broker.id));
        let clients = producers
            .iter()
            .map(|producer| producer.name.clone())
            .chain(self.blueprint.consumer_names());
        let all = brokers
            .chain(clients.map(spec::Node::Client))
            .chain([spec::Node::Controller]);
        all.filter(|node| !excluded.contains(node)).collect()
    }

    fn check_times(&self, fault: &FaultSpec) -> Result<(), Problem> {
        let (start, end) = (self.table.at.0, self.blueprint.end());
        if start >= end {
            return self.at.refuse(
                "at",
                format!("is {start}, but the run ends at {end}"),
                "a time before the end of the run",
            );
        }
        if let Some(Duration(until)) = self.table.until.filter(|until| until.0 <= start) {
            let accepted = "a time after `at`; otherwise the fault would never happen";
            return self.at.refuse(
                "until",
                format!("is {until}, but `at` is {start}"),
                accepted,
            );
        }
        if fault.every.is_some() && !fault.can_repeat() {
            return self.at.refuse(
                "every",
                match fault.kind {
                    Kind::Operation(_) => "is given for an operation",
                    _ => "is given for a fault that waits for an event or a message",
                },
                "one [[fault]] for each occurrence",
            );
        }
        let (length, spread) = (fault.kind.length(), fault.spread);
        if let Some(every) = fault.every.filter(|every| *every <= length + spread) {
            let later = if spread.is_zero() {
                String::new()
            } else {
                format!(" and begins up to {spread} later")
            };
            let message = format!("is {every}, but the fault lasts {length}{later}");
            return self
                .at
                .refuse("every", message, "longer than `for` and `spread` together");
        }
        Ok(())
    }
}
