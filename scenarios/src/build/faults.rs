//! Converts each `[[fault]]` table to a [`FaultSpec`].
//!
//! A fault has a *schedule*, which says when it happens, and an *effect*, which says what it does.
//! Several kinds of fault share one effect: `crash`, `power-loss` and `shutdown` all stop a broker.
//! The *target* is the broker or brokers that a fault affects.

use std::collections::HashSet;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{
    self, BrokerFault, Device, FaultEffect, FaultSchedule, FaultSpec, Impairment, LinkSet,
    ManualElection, MirrorStop, OperatorCommand, PartitionAction, Restart, Stop, Target,
    ThrottleSide, Trigger, WriteFault,
};
use itertools::Itertools;

use super::{
    Blueprint, InputFiles, check_replica, claim_name, find_or_only, or_millis, reassignment,
};
use crate::document::Location;
use crate::file::{
    BrokerRef, Duration, FailoverCause, Fault, FaultKind, ListedBroker, Node, Packets,
};
use crate::text::diagnostic::Problem;

// The defaults that `Fault` documents.
const DEFAULT_UNFLUSHED_MS: u64 = 30_000;
const DEFAULT_LOSS_ONE_IN: u32 = 100;

/// Returns the faults in the order of the file.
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
        let check = |id, partition, key| {
            check_replica(id, &blueprint.replicas(partition, &faults), at, key)
        };
        match fault.effect {
            FaultEffect::Admin(OperatorCommand::PreferLeader(partition, id)) => {
                check(id, partition, "leader")?
            }
            FaultEffect::Brokers(
                Target::One(spec::BrokerRef::Id(id)),
                BrokerFault::FetcherStall(partition, _),
            ) => check(id, partition, "broker")?,
            _ => {}
        }
    }
    Ok(faults)
}

/// Resolves the keys of one `[[fault]]` table.
struct FaultBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Fault,
    at: &'a Location,
}

impl FaultBuilder<'_> {
    /// Resolves names and fills in defaults. The schema has checked that the table has
    /// the keys that its kind requires, and none of another kind.
    fn effect(
        &self,
        earlier: &[FaultSpec],
        inputs: &mut InputFiles,
    ) -> Result<FaultEffect, Problem> {
        use FaultKind::*;
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        self.check_broker_ids()?;
        let target = self.target()?;

        // These are closures, because a missing key is an error only for the kinds that read it.
        let named_brokers = || self.required("broker", target.clone());
        let partition = || blueprint.topic_partition(table.topic.as_deref(), table.partition, at);

        // Each of these builds an effect that several kinds share.
        let on_brokers = |fault| Ok(FaultEffect::Brokers(named_brokers()?, fault));
        let stop = |how| on_brokers(BrokerFault::Stop(how, self.restart_after()));
        let admin = |command| Ok(FaultEffect::Admin(command));
        let on_partition = |action| Ok(FaultEffect::Partition(partition()?, action));

        match table.kind {
            // Brokers.
            Pause => on_brokers(BrokerFault::Pause(self.length()?)),
            Crash => stop(Stop::Crash),
            PowerLoss => {
                let unflushed = or_millis(table.unflushed, DEFAULT_UNFLUSHED_MS);
                stop(Stop::PowerLoss(unflushed))
            }
            DiskLoss => stop(Stop::DiskLoss),
            Shutdown => stop(Stop::Shutdown),
            SlowDisk => on_brokers(self.slow_disk()?),
            SlowNetwork => on_brokers(self.slow_network()?),
            MetadataDelay => on_brokers(BrokerFault::MetadataDelay(self.length()?)),
            FetcherStall => {
                let optional_length = table.length.map(Into::into);
                on_brokers(BrokerFault::FetcherStall(partition()?, optional_length))
            }
            LagTimeout => on_brokers(BrokerFault::LagTimeout(
                self.required("follower", table.follower)?,
            )),
            DeleteCheckpoints => on_brokers(BrokerFault::DeleteCheckpoints),
            MetadataRefresh => on_brokers(BrokerFault::MetadataRefresh),
            SessionExpiry => on_brokers(BrokerFault::SessionExpiry),
            Heartbeat => on_brokers(BrokerFault::Heartbeat),
            ThrottleChange => Ok(FaultEffect::Brokers(
                self.or_all_brokers(target),
                BrokerFault::Throttle(self.throttle_rates()?),
            )),
            RollingRestart => Ok(FaultEffect::Restarts(
                self.or_all_brokers(target),
                self.restart(),
            )),
            BrokerReplacement => Ok(FaultEffect::Restarts(named_brokers()?, self.restart())),

            // The network.
            Partition => self.network_partition(),
            LinkStall => self.on_connections(target, Impairment::Stall),
            LinkDelay => self.on_connections(target, Impairment::Delay(self.extra()?)),
            LinkJitter => Ok(FaultEffect::Links {
                links: LinkSet::Internal,
                how: Impairment::Jitter(self.extra()?),
                length: self.length()?,
            }),
            LinkLoss => {
                let one_in = table.one_in.unwrap_or(DEFAULT_LOSS_ONE_IN);
                self.on_connections(target, Impairment::Loss(one_in))
            }
            Hold => Ok(FaultEffect::Hold {
                broker: self.broker()?,
                message: self.required("message", table.message)?,
                length: self.length()?,
            }),

            // The controller, and commands about partitions.
            ControllerFailover => Ok(FaultEffect::Controller(
                table.how.unwrap_or(FailoverCause::Crash),
                self.length()?,
            )),
            Election => admin(OperatorCommand::PreferLeader(
                partition()?,
                self.required("leader", table.leader)?,
            )),
            PreferredElection => self.election(ManualElection::Preferred),
            UncleanElection => self.election(ManualElection::Unclean),
            Reassignment => admin(OperatorCommand::Reassign(reassignment::build(
                blueprint, table, at, earlier, inputs,
            )?)),
            CancelReassignment => admin(OperatorCommand::CancelReassignment(partition()?)),
            MinIsrChange => {
                let topic = blueprint.topic(table.topic.as_deref(), at, "topic")?;
                let minimum = self.required("min.insync.replicas", table.min_insync_replicas)?;
                admin(OperatorCommand::SetMinIsr(topic, minimum))
            }
            DeleteRecords => on_partition(PartitionAction::DeleteRecords),
            OffloadRecords => on_partition(PartitionAction::OffloadRecords),
            EmptyIsrChange => on_partition(PartitionAction::EmptyIsrChange),

            // Mirrors and share groups.
            MirrorRestart => self.on_mirror(MirrorStop::Graceful),
            MirrorCrash => self.on_mirror(MirrorStop::Crash),
            ShareWriteFails => self.on_share_writes(WriteFault::Fails),
            ShareWriteResponseLost => self.on_share_writes(WriteFault::ResponseLost),
            ShareWriteLate => self.on_share_writes(WriteFault::Late(self.extra()?)),
        }
    }

    /// Checks that the brokers in the keys with a single id exist.
    fn check_broker_ids(&self) -> Result<(), Problem> {
        for (key, id) in [
            ("leader", self.table.leader),
            ("follower", self.table.follower),
            ("client.broker", self.table.client_broker),
            ("server.broker", self.table.server_broker),
        ] {
            self.blueprint
                .check_brokers(id.as_slice(), self.at.entry(key))?;
        }
        Ok(())
    }

    /// Returns an election in the partition that the table names, or else in all partitions of its topic.
    fn election(&self, how: ManualElection) -> Result<FaultEffect, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        let topic = blueprint.topic(table.topic.as_deref(), at, "topic")?;
        let partitions = if table.partition.is_some() {
            vec![blueprint.partition(topic, table.partition, at, "partition")?]
        } else {
            let count = blueprint.topics[topic].partitions.len();
            (0..count).map(|number| (topic, number)).collect()
        };
        Ok(FaultEffect::Admin(OperatorCommand::Elect(partitions, how)))
    }

    fn slow_disk(&self) -> Result<BrokerFault, Problem> {
        let accepted = "`extra` time for each request, or a `disk.throughput`";
        self.at
            .require_one_of(["extra", "disk.throughput"], accepted)?;
        Ok(match self.table.disk_throughput {
            Some(limit) => BrokerFault::Limit {
                device: Device::Disk,
                limit: limit.into(),
                length: self.length()?,
            },
            None => BrokerFault::DiskDelay {
                extra: self.extra()?,
                length: self.length()?,
            },
        })
    }

    fn slow_network(&self) -> Result<BrokerFault, Problem> {
        let limit = self.required("network.bandwidth", self.table.network_bandwidth)?;
        Ok(BrokerFault::Limit {
            device: Device::Card,
            limit: limit.into(),
            length: self.length()?,
        })
    }

    /// Returns how the operator restarts each broker in a rolling restart or a replacement.
    fn restart(&self) -> Restart {
        Restart {
            crashes: self.table.crash.unwrap_or(false),
            replaces_disk: self.table.kind == FaultKind::BrokerReplacement,
            after: self.restart_after().unwrap_or_default(),
            wait: self.table.wait.unwrap_or_default(),
        }
    }

    fn network_partition(&self) -> Result<FaultEffect, Problem> {
        let how = match self.blueprint.file.partition_packets {
            Some(Packets::Held) => Impairment::Stall,
            Some(Packets::Dropped) | None => Impairment::Drop,
        };
        Ok(FaultEffect::Links {
            links: self.sides()?,
            how,
            length: self.length()?,
        })
    }

    /// Returns an effect on the connections that the table selects. `target` has its `broker`, `brokers` or `rack`.
    fn on_connections(
        &self,
        target: Option<Target>,
        how: Impairment,
    ) -> Result<FaultEffect, Problem> {
        for key in ["broker", "brokers", "rack"] {
            self.at.forbid_both([key, "server.broker"])?;
        }

        let links = match (self.client()?, target) {
            (None, Some(brokers)) => LinkSet::OfBrokers(brokers),
            (client, servers) => {
                let server = self.table.server_broker.map(Target::from);
                LinkSet::Connections(client, servers.or(server))
            }
        };
        Ok(FaultEffect::Links {
            links,
            how,
            length: self.length()?,
        })
    }

    /// Returns an effect that stops the mirror that the table names, or the only one.
    fn on_mirror(&self, how: MirrorStop) -> Result<FaultEffect, Problem> {
        let mirrors = &self.blueprint.file.mirrors;
        let names = mirrors.iter().map(|mirror| &mirror.name);
        let name = self.table.mirror.as_deref();
        let index = find_or_only("mirror", name, names, self.at, "mirror")?;
        let restart_after = self.restart_after().unwrap_or_default();
        Ok(FaultEffect::Mirror {
            mirror: index,
            how,
            restart_after,
        })
    }

    /// Returns an effect on the writes of the share group that the table names, or of the only one.
    fn on_share_writes(&self, how: WriteFault) -> Result<FaultEffect, Problem> {
        let groups = &self.blueprint.file.share_groups;
        let names = groups.iter().map(|group| &group.name);
        let name = self.table.share_group.as_deref();
        let index = find_or_only("share-group", name, names, self.at, "share-group")?;
        Ok(FaultEffect::ShareWrites {
            group: index,
            fault: how,
            length: self.length()?,
        })
    }

    /// Returns `target`, or all brokers if the table names none.
    fn or_all_brokers(&self, target: Option<Target>) -> Target {
        let ids = self.blueprint.brokers.iter().map(|broker| broker.id);
        target.unwrap_or_else(|| Target::List(ids.collect()))
    }

    /// Returns the value of `for`, which the table must have.
    fn length(&self) -> Result<SimDuration, Problem> {
        self.required("for", self.table.length).map(Into::into)
    }

    /// Returns the value of `extra`, which the table must have.
    fn extra(&self) -> Result<SimDuration, Problem> {
        self.required("extra", self.table.extra).map(Into::into)
    }

    fn restart_after(&self) -> Option<SimDuration> {
        self.table.restart_after.map(Into::into)
    }

    /// Returns the `value` of `key`, or refuses the table if it has none.
    fn required<T>(&self, key: &str, value: Option<T>) -> Result<T, Problem> {
        value.map_or_else(|| self.refuse_missing(key), Ok)
    }

    fn refuse_missing<T>(&self, key: &str) -> Result<T, Problem> {
        self.at.refuse(key, "is missing or empty", "a value")
    }

    /// Returns the links that a network partition cuts.
    fn sides(&self) -> Result<LinkSet, Problem> {
        let from = self.nodes("from", &self.table.from)?;
        if from.is_empty() {
            return self.refuse_missing("from");
        }
        Ok(LinkSet::Between {
            to: match &self.table.to[..] {
                [] => self.other_nodes(&from),
                nodes => self.nodes("to", nodes)?,
            },
            from,
            both_ways: self.table.both_ways.unwrap_or(true),
        })
    }

    /// Returns the new rate of each side that changes, in bytes per second. `None` removes the throttle.
    fn throttle_rates(&self) -> Result<Vec<(ThrottleSide, Option<u64>)>, Problem> {
        let leader_rate = self.table.leader_throttled_rate;
        let follower_rate = self.table.follower_throttled_rate;
        if leader_rate.is_none() && follower_rate.is_none() {
            let accepted = "this key, `leader.replication.throttled.rate`, or both";
            return self.at.refuse(
                "follower.replication.throttled.rate",
                "is missing",
                accepted,
            );
        }

        let sides = [
            (ThrottleSide::Leader, leader_rate),
            (ThrottleSide::Follower, follower_rate),
        ];
        Ok(sides
            .into_iter()
            .filter_map(|(side, rate)| Some((side, rate?.0)))
            .collect())
    }

    fn schedule(&self) -> Result<FaultSchedule, Problem> {
        let Fault { after, delay, .. } = *self.table;
        if after.is_none() && delay.is_some() {
            return self.at.refuse(
                "delay",
                "is given without `after`",
                "`delay` together with `after`",
            );
        }

        let delay = or_millis(delay, 0);
        Ok(FaultSchedule {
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
                ListedBroker::All => ids.extend(blueprint.brokers.iter().map(|broker| broker.id)),
            }
        }
        blueprint.check_assignment(&ids, at.entry("brokers"))?;
        Ok(Some(Target::List(ids)))
    }

    /// Resolves the key `broker`; `None` if it is absent.
    fn broker(&self) -> Result<Option<spec::BrokerRef>, Problem> {
        let at = self.at.entry("broker");
        match self.table.broker {
            None => Ok(None),
            Some(BrokerRef::LeaderOf { .. }) if self.table.kind.affects_links() => self.at.refuse(
                "broker",
                "names a leader",
                "the id of a broker, or \"random\"",
            ),
            Some(BrokerRef::Subject) if self.table.kind.affects_links() => self.at.refuse(
                "broker",
                "is \"subject\"",
                "the id of a broker, or \"random\"",
            ),
            Some(BrokerRef::Subject) if self.table.after.is_none() => self.at.refuse(
                "broker",
                "is \"subject\", but the fault follows no event",
                "\"subject\" together with `after`",
            ),

            Some(BrokerRef::Subject) => Ok(Some(spec::BrokerRef::Subject)),
            Some(BrokerRef::Random) => Ok(Some(spec::BrokerRef::Random)),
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

    /// Resolves `client.broker` or `client.producer` to one node; `None` stands for any client.
    fn client(&self) -> Result<Option<spec::Node>, Problem> {
        let FaultBuilder {
            blueprint,
            table,
            at,
        } = *self;
        at.forbid_both(["client.broker", "client.producer"])?;

        if let Some(name) = &table.client_producer {
            let clones = blueprint.clients_named(name, at.entry("client.producer"))?;
            if let [first, _, ..] = &clones[..] {
                let message = format!("\"{name}\" has {} clones", clones.len());
                return at.refuse(
                    "client.producer",
                    message,
                    format!("one clone, such as \"{first}\""),
                );
            }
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

                    let producers = producers
                        .iter()
                        .map(|producer| (&producer.name, &producer.host.rack));
                    let consumers = file
                        .consumers
                        .iter()
                        .map(|consumer| (&consumer.name, &consumer.client_rack));
                    let clients = producers
                        .chain(consumers)
                        .filter(|(_, client_rack)| client_rack.as_ref() == Some(rack));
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
                    let names = self.blueprint.clients_named(name, at)?;
                    resolved.extend(names.into_iter().map(spec::Node::Client));
                }
            }
        }
        Ok(resolved)
    }

    /// Returns all brokers and clients and the controller, except those in `excluded`.
    fn other_nodes(&self, excluded: &[spec::Node]) -> Vec<spec::Node> {
        let brokers = self
            .blueprint
            .brokers
            .iter()
            .map(|broker| spec::Node::Broker(broker.id));
        let producers = self.blueprint.all_producer_names();
        let clients = producers.chain(self.blueprint.consumer_names());
        let all = brokers
            .chain(clients.map(spec::Node::Client))
            .chain([spec::Node::Controller]);
        all.filter(|node| !excluded.contains(node)).collect()
    }

    /// Checks that the fault starts within the run, and that its repetitions are possible and do not overlap.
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
        if let Some(Duration(until)) = self.table.until
            && until <= start
        {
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
        if let Some(every) = fault.schedule.every
            && every <= length + spread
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
