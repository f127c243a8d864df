//! The `[[fault]]` tables.

use std::collections::HashSet;

use isrlab_sim::spec::{
    self, BrokerFault, Command, Device, Effect, FaultSpec, Impairment, LinkSet, ManualElection,
    MirrorStop, PartitionAction, Restart, Schedule, Stop, Target, ThrottleSide, Trigger,
    WriteFault,
};
use itertools::Itertools;

use super::{
    Blueprint, InputFiles, check_replica, claim_name, find_or_only, or_millis, reassignment,
};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{
    BrokerRef, Duration, FailoverCause, Fault, FaultKind, ListedBroker, Node, Packets,
};

pub(super) fn build(
    blueprint: &Blueprint,
    inputs: &mut InputFiles,
) -> Result<Vec<FaultSpec>, Problem> {
    let mut faults = Vec::new();
    let mut names = HashSet::new();
    for (table, at) in blueprint.root.zip("fault", &blueprint.file.faults) {
        claim_name(&mut names, &table.name, "fault", at)?;
        let builder = FaultBuilder {
            blueprint,
            table,
            at,
        };
        let fault = FaultSpec {
            name: table.name.clone(),
            schedule: builder.schedule()?,
            effect: builder.effect(&faults, inputs)?,
        };
        builder.check_times(&fault)?;
        faults.push(fault);
    }
    // A reassignment anywhere in the file can give the named broker its replica.
    for (fault, at) in blueprint.root.zip("fault", &faults) {
        let (id, partition, key) = match fault.effect {
            Effect::Admin(Command::PreferLeader(partition, id)) => (id, partition, "leader"),
            Effect::Brokers(
                Target::One(spec::BrokerRef::Id(id)),
                BrokerFault::FetcherStall(partition, _),
            ) => (id, partition, "broker"),
            _ => continue,
        };
        check_replica(id, &blueprint.replicas(partition, &faults), at, key)?;
    }
    Ok(faults)
}

struct FaultBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Fault,
    at: &'a Location,
}

impl FaultBuilder<'_> {
    /// Resolves names and fills in defaults. The schema has checked that the table has
    /// the keys that its kind requires, and none of another kind.
    fn effect(&self, earlier: &[FaultSpec], inputs: &mut InputFiles) -> Result<Effect, Problem> {
        use FaultKind::*;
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
        let target = self.target()?;
        let named = || self.required("broker", target.clone());
        let all = || Target::List(blueprint.brokers.iter().map(|it| it.id).collect());
        let length = || self.required("for", table.length).map(|it| it.0);
        let extra = || self.required("extra", table.extra).map(|it| it.0);
        let partition = || blueprint.topic_partition(table.topic.as_deref(), table.partition, at);
        let restart_after = table.restart_after.map(|it| it.0);
        let brokers = |fault| Ok(Effect::Brokers(named()?, fault));
        let stop = |how| brokers(BrokerFault::Stop(how, restart_after));
        let admin = |command| Ok(Effect::Admin(command));
        let action = |action| Ok(Effect::Partition(partition()?, action));
        let connections = |how| {
            let links = LinkSet::Connections(self.client()?, target.clone());
            Ok(Effect::Links(links, how, length()?))
        };
        let mirror = |how| {
            let names = blueprint.file.mirrors.iter().map(|it| &it.name);
            let index = find_or_only("mirror", table.mirror.as_deref(), names, at, "mirror")?;
            Ok(Effect::Mirror(
                index,
                how,
                restart_after.unwrap_or_default(),
            ))
        };
        let share_writes = |how| {
            let names = blueprint.file.share_groups.iter().map(|it| &it.name);
            let name = table.share_group.as_deref();
            let index = find_or_only("share-group", name, names, at, "share-group")?;
            Ok(Effect::ShareWrites(index, how, length()?))
        };
        let restart = Restart {
            crashes: table.crash.unwrap_or(false),
            replaces_disk: table.kind == BrokerReplacement,
            after: restart_after.unwrap_or_default(),
            wait: table.wait.unwrap_or_default(),
        };
        match table.kind {
            Pause => brokers(BrokerFault::Pause(length()?)),
            Crash => stop(Stop::Crash),
            PowerLoss => stop(Stop::PowerLoss(or_millis(table.unflushed, 30_000))),
            DiskLoss => stop(Stop::DiskLoss),
            Shutdown => stop(Stop::Shutdown),
            SlowDisk => {
                let accepted = "`extra` time for each request, or a `disk.throughput`";
                at.require_one_of(["extra", "disk.throughput"], accepted)?;
                brokers(match table.disk_throughput {
                    Some(limit) => BrokerFault::Limit(Device::Disk, limit.into(), length()?),
                    None => BrokerFault::DiskDelay {
                        extra: extra()?,
                        length: length()?,
                    },
                })
            }
            SlowNetwork => {
                let limit = self.required("network.bandwidth", table.network_bandwidth)?;
                brokers(BrokerFault::Limit(Device::Card, limit.into(), length()?))
            }
            MetadataDelay => brokers(BrokerFault::MetadataDelay(length()?)),
            FetcherStall => brokers(BrokerFault::FetcherStall(partition()?, length().ok())),
            LagTimeout => brokers(BrokerFault::LagTimeout(
                self.required("follower", table.follower)?,
            )),
            DeleteCheckpoints => brokers(BrokerFault::DeleteCheckpoints),
            MetadataRefresh => brokers(BrokerFault::MetadataRefresh),
            SessionExpiry => brokers(BrokerFault::SessionExpiry),
            Heartbeat => brokers(BrokerFault::Heartbeat),
            ThrottleChange => Ok(Effect::Brokers(
                target.unwrap_or_else(all),
                BrokerFault::Throttle(self.throttle_rates()?),
            )),
            RollingRestart => Ok(Effect::Restarts(target.unwrap_or_else(all), restart)),
            BrokerReplacement => Ok(Effect::Restarts(named()?, restart)),
            Partition => {
                let how = match blueprint.file.partition_packets {
                    Some(Packets::Held) => Impairment::Stall,
                    Some(Packets::Dropped) | None => Impairment::Drop,
                };
                Ok(Effect::Links(self.sides()?, how, length()?))
            }
            LinkStall => connections(Impairment::Stall),
            LinkDelay => connections(Impairment::Delay(extra()?)),
            LinkLoss => connections(Impairment::Loss(table.one_in.unwrap_or(100))),
            Hold => Ok(Effect::Hold(
                self.broker()?,
                self.required("message", table.message)?,
                length()?,
            )),
            ControllerFailover => Ok(Effect::Controller(
                table.how.unwrap_or(FailoverCause::Crash),
                length()?,
            )),
            Election => admin(Command::PreferLeader(
                partition()?,
                self.required("leader", table.leader)?,
            )),
            PreferredElection => admin(Command::Elect(partition()?, ManualElection::Preferred)),
            UncleanElection => admin(Command::Elect(partition()?, ManualElection::Unclean)),
            Reassignment => admin(Command::Reassign(reassignment::build(
                blueprint, table, at, earlier, inputs,
            )?)),
            CancelReassignment => admin(Command::CancelReassignment(partition()?)),
            MinIsrChange => admin(Command::SetMinIsr(
                partition()?.0,
                self.required("min.insync.replicas", table.min_insync_replicas)?,
            )),
            DeleteRecords => action(PartitionAction::DeleteRecords),
            OffloadRecords => action(PartitionAction::OffloadRecords),
            EmptyIsrChange => action(PartitionAction::EmptyIsrChange),
            MirrorRestart => mirror(MirrorStop::Graceful),
            MirrorCrash => mirror(MirrorStop::Crash),
            ShareWriteFails => share_writes(WriteFault::Fails),
            ShareWriteResponseLost => share_writes(WriteFault::ResponseLost),
            ShareWriteLate => share_writes(WriteFault::Late(extra()?)),
        }
    }

    fn required<T>(&self, key: &str, value: Option<T>) -> Result<T, Problem> {
        value.map_or_else(|| self.at.refuse(key, "is missing or empty", "a value"), Ok)
    }

    /// Returns the links that a network partition cuts.
    fn sides(&self) -> Result<LinkSet, Problem> {
        let from = self.nodes("from", &self.table.from)?;
        self.required("from", from.first())?;
        Ok(LinkSet::Between {
            to: match &self.table.to[..] {
                [] => self.other_nodes(&from),
                nodes => self.nodes("to", nodes)?,
            },
            from,
            both_ways: self.table.both_ways.unwrap_or(true),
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

    fn schedule(&self) -> Result<Schedule, Problem> {
        let Fault { after, delay, .. } = *self.table;
        if after.is_none() && delay.is_some() {
            return self.at.refuse(
                "delay",
                "is given without `after`",
                "`delay` together with `after`",
            );
        }
        let delay = or_millis(delay, 0);
        Ok(Schedule {
            at: self.table.at.time(),
            spread: or_millis(self.table.spread, 0),
            every: self.table.every.map(Into::into),
            until: self.table.until.map(Duration::time),
            after: after.map(|event| Trigger { event, delay }),
        })
    }

    /// Resolves `broker`, `brokers` or `rack`; `None` if the fault has none of these keys.
    fn target(&self) -> Result<Option<Target>, Problem> {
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
            let ids = blueprint.brokers_in(rack, at.entry("rack"))?;
            return Ok(Some(Target::List(ids)));
        }
        if table.brokers.is_empty() {
            return Ok(self.broker()?.map(Target::One));
        }
        let mut ids = Vec::new();
        for listed in &table.brokers {
            match *listed {
                ListedBroker::Id(id) => ids.push(id),
                ListedBroker::All => ids.extend(blueprint.brokers.iter().map(|it| it.id)),
            }
        }
        blueprint.check_assignment(&ids, at.entry("brokers"))?;
        Ok(Some(Target::List(ids)))
    }

    fn broker(&self) -> Result<Option<spec::BrokerRef>, Problem> {
        let at = self.at.entry("broker");
        match self.table.broker {
            None => Ok(None),
            Some(BrokerRef::LeaderOf { .. }) if self.table.kind.affects_links() => {
                self.at
                    .refuse("broker", "names a leader", "the id of a broker")
            }
            Some(BrokerRef::Subject) if self.table.kind.affects_links() => {
                self.at
                    .refuse("broker", "is \"subject\"", "the id of a broker")
            }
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

    fn client(&self) -> Result<Option<spec::Node>, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        at.forbid_both(["client.broker", "client.producer"])?;
        if let Some(name) = &table.client_producer
            && let clones @ [first, _, ..] =
                &blueprint.clients_named(name, at.entry("client.producer"))?[..]
        {
            let message = format!("\"{name}\" has {} clones", clones.len());
            return at.refuse(
                "client.producer",
                message,
                format!("one clone, such as \"{first}\""),
            );
        }
        let producer = table.client_producer.clone().map(spec::Node::Client);
        Ok(table.client_broker.map(spec::Node::Broker).or(producer))
    }

    /// Resolves one side of a network partition. The name of a producer with `count` stands for
    /// all its clones (the `count` copies of it).
    fn nodes(&self, key: &str, nodes: &[Node]) -> Result<Vec<spec::Node>, Problem> {
        let Blueprint {
            producers, file, ..
        } = self.blueprint;
        let mut resolved = Vec::new();
        for (node, at) in self.at.zip(key, nodes) {
            match node {
                Node::Controller => resolved.push(spec::Node::Controller),
                Node::Rack(rack) => {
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
                Node::Client(name) if self.blueprint.consumer_names().contains(name) => {
                    resolved.push(spec::Node::Client(name.clone()));
                }
                Node::Client(name) => {
                    resolved.extend(
                        self.blueprint
                            .clients_named(name, at)?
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
        let start = self.table.at.0;
        let end = self.blueprint.end();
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
        if fault.schedule.every.is_some() && !fault.can_repeat() {
            return self.at.refuse(
                "every",
                if fault.effect.is_operation() {
                    "is given for a fault with several steps"
                } else {
                    "is given for a fault that waits for an event or a message"
                },
                "one [[fault]] for each occurrence",
            );
        }
        let length = fault.effect.active_time();
        let spread = fault.schedule.spread;
        if let Some(every) = fault
            .schedule
            .every
            .filter(|every| *every <= length + spread)
        {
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
