//! The `[[fault]]` tables.

use std::collections::HashSet;

use isrlab_sim::spec::{self, FaultSpec, LinkEnd, ThrottleSide, Trigger};
use itertools::Itertools;

use super::{
    Blueprint, InputFiles, check_replica, claim_name, find_or_only, or_millis, reassignment,
};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{BrokerRef, Duration, FailoverCause, Fault, FaultKind, ListedBroker, Node};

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
        let mut fault = builder.resolve()?;
        if table.kind == FaultKind::Reassignment {
            fault.reassignment = reassignment::build(blueprint, table, at, &faults, inputs)?;
        }
        builder.check_times(&fault)?;
        faults.push(fault);
    }
    // A reassignment anywhere in the file can give the named broker its replica.
    for (fault, at) in blueprint.root.zip("fault", &faults) {
        let (id, key) = match (fault.kind, fault.broker_id()) {
            (FaultKind::Election, Some(id)) => (id, "leader"),
            (FaultKind::FetcherStall, Some(id)) => (id, "broker"),
            _ => continue,
        };
        check_replica(id, &blueprint.replicas(fault.partition, &faults), at, key)?;
    }
    Ok(faults)
}

struct FaultBuilder<'a> {
    blueprint: &'a Blueprint,
    table: &'a Fault,
    at: &'a Location,
}

impl FaultBuilder<'_> {
    /// Resolves names and fills in defaults, key by key. The schema has checked that the table has
    /// the keys that its kind requires, and none of another kind.
    fn resolve(&self) -> Result<FaultSpec, Problem> {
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
        if table.kind == FaultKind::SlowDisk {
            let accepted = "`extra` time for each request, or a `disk.throughput`";
            at.require_one_of(["extra", "disk.throughput"], accepted)?;
        }
        let mirrors = blueprint.file.mirrors.iter().map(|it| &it.name);
        let groups = blueprint.file.share_groups.iter().map(|it| &it.name);
        let from = self.nodes("from", &table.from)?;
        Ok(FaultSpec {
            name: table.name.clone(),
            kind: table.kind,
            at: table.at.time(),
            spread: or_millis(table.spread, 0),
            every: table.every.map(Into::into),
            until: table.until.map(Duration::time),
            after: self.trigger()?,
            brokers: self.listed_brokers()?,
            broker: self.broker()?,
            client: self.client()?,
            to: if table.to.is_empty() && !from.is_empty() {
                self.other_nodes(&from)
            } else {
                self.nodes("to", &table.to)?
            },
            from,
            both_ways: table.both_ways.unwrap_or(true),
            // A reassignment can move the partitions of all topics.
            partition: if table.kind.accepts("topic") && table.kind != FaultKind::Reassignment {
                blueprint.topic_partition(table.topic.as_deref(), table.partition, at)?
            } else {
                (0, 0)
            },
            mirror: self.index("mirror", table.mirror.as_deref(), mirrors)?,
            share_group: self.index("share-group", table.share_group.as_deref(), groups)?,
            length: or_millis(table.length, 0),
            restart_after: table.restart_after.map(Into::into),
            unflushed: or_millis(table.unflushed, 30_000),
            extra: or_millis(table.extra, 0),
            limit: table
                .disk_throughput
                .or(table.network_bandwidth)
                .map(Into::into),
            one_in: table.one_in.unwrap_or(100),
            pauses: table.how == Some(FailoverCause::Pause),
            crashes: table.crash.unwrap_or(false),
            wait: table.wait.unwrap_or_default(),
            follower: table.follower.unwrap_or(0),
            min_insync_replicas: table.min_insync_replicas.unwrap_or(1),
            rates: self.throttle_rates()?,
            message: table.message,
            reassignment: Default::default(),
        })
    }

    /// Returns the index of the table that `key` names, or of the only one. `None` if the kind has no such key.
    fn index<'a>(
        &self,
        key: &str,
        name: Option<&str>,
        names: impl ExactSizeIterator<Item = &'a String>,
    ) -> Result<Option<usize>, Problem> {
        let find = || find_or_only(key, name, names, self.at, key);
        self.table.kind.accepts(key).then(find).transpose()
    }

    fn throttle_rates(&self) -> Result<Vec<(ThrottleSide, Option<u64>)>, Problem> {
        let given = [
            self.table.leader_throttled_rate,
            self.table.follower_throttled_rate,
        ];
        if self.table.kind == FaultKind::ThrottleChange && given == [None, None] {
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
            event,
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
            None => Ok(self.table.leader.map(Into::into)),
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

    fn client(&self) -> Result<Option<LinkEnd>, Problem> {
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
        let producer = table.client_producer.clone().map(LinkEnd::Client);
        Ok(table.client_broker.map(LinkEnd::Broker).or(producer))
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
        if fault.every.is_some() && !fault.can_repeat() {
            return self.at.refuse(
                "every",
                if fault.is_operation() {
                    "is given for an operation"
                } else {
                    "is given for a fault that waits for an event or a message"
                },
                "one [[fault]] for each occurrence",
            );
        }
        let length = fault.active_time();
        let spread = fault.spread;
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
