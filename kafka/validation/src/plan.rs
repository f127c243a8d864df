//! Translates a scenario for a real cluster, and rejects the features that cannot be applied there.

use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::clock::TimestampUnit;
use isrlab_sim::cluster::spec::{
    Arrivals, BrokerRef, BrokerSpec, ClusterSpec, FaultKind, FirstReading, Node, PartitionStart,
    Partitioner, TopicSpec,
};
use isrlab_sim::engine::{Distribution, SimTime};

use crate::faults::{is_network_fault, start_times};
use crate::network::custom_links;
use crate::{Action, Error, Result, Version};

pub(crate) struct ScheduledAction {
    /// Milliseconds since the start of the scenario.
    pub at_ms: u64,
    pub action: Action,
    pub node: i32,
}

/// The settings of a real cluster and its clients, and the schedule of its faults.
pub struct Plan {
    /// The name of the scenario.
    pub(crate) name: String,
    /// The id of the controller, or of the ZooKeeper server.
    pub controller: i32,
    pub(crate) spec: ClusterSpec,
    /// Sorted by time.
    pub(crate) actions: Vec<ScheduledAction>,
    /// The scenario's broker settings, as `key=value` lines.
    pub(crate) server_properties: String,
    /// The settings of the scenario's only topic, as `key=value` lines.
    pub(crate) topic_properties: String,
    /// The name and content of each properties file that `Clients.java` reads.
    pub(crate) client_properties: [(&'static str, String); 3],
}

impl Plan {
    /// Translates `scenario` for a real cluster of this Kafka version.
    ///
    /// # Errors
    /// [`Error::Unsupported`] names the first feature that cannot be applied to a real cluster.
    pub fn new(scenario: &Scenario, version: &Version) -> Result<Plan> {
        let spec = scenario.cluster_spec(&version.profile)?;
        check_cluster(&spec, version)?;
        check_links(&spec)?;
        let mut server_properties = scenario.server_properties();
        if let Some(other) = server_properties
            .lines()
            .find_map(|line| line.strip_prefix("# "))
        {
            return unsupported(format!("{other}, and"));
        }
        let (share_load, share_settings) = share_group(&spec, version)?;
        server_properties += &share_settings;
        let client = |table, name: &str| {
            format!("client.id={name}\n{}", scenario.properties_of(table, name))
        };
        let consumer = client(
            "consumer",
            spec.consumers
                .first()
                .map_or("consumer", |consumer| &consumer.name),
        );
        // A request has one batch per partition, and a batch of size 0 takes one record.
        let batching = if spec.producers[0].settings.arrival_is_request {
            "batch.size=0\n"
        } else {
            ""
        };
        let controller = (1..)
            .find(|id| spec.brokers.iter().all(|broker| broker.id != *id))
            .expect("a free id");
        Ok(Plan {
            name: scenario.name().to_owned(),
            controller,
            actions: actions(&spec, controller)?,
            server_properties,
            topic_properties: scenario.properties_of("topic", &spec.topics[0].name),
            client_properties: [
                (
                    "load",
                    load_properties(&spec, scenario.seed())? + &share_load,
                ),
                (
                    "producer",
                    client("producer", &spec.producers[0].name) + batching,
                ),
                ("consumer", format!("enable.auto.commit=false\n{consumer}")),
            ],
            spec,
        })
    }

    pub(crate) fn brokers(&self) -> impl Iterator<Item = i32> {
        self.spec.brokers.iter().map(|broker| broker.id)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = i32> {
        [self.controller].into_iter().chain(self.brokers())
    }

    pub(crate) fn has_zookeeper(&self) -> bool {
        self.spec.profile.controller.has_zookeeper()
    }

    pub(crate) fn topic(&self) -> &TopicSpec {
        &self.spec.topics[0]
    }

    /// Returns the value for `--replica-assignment`, such as `1:2:3,2:3:1`.
    pub(crate) fn replica_assignment(&self) -> String {
        let join = |ids: &[i32]| ids.iter().map(i32::to_string).collect::<Vec<_>>().join(":");
        self.topic()
            .partitions
            .iter()
            .map(|partition| join(&partition.replicas))
            .collect::<Vec<_>>()
            .join(",")
    }
}

/// Fails with the first feature that is marked as used. The error names it with `prefix` in front.
fn reject(prefix: &str, features: &[(&str, bool)]) -> Result<()> {
    let used = features.iter().find(|(_, is_used)| *is_used);
    used.map_or(Ok(()), |(feature, _)| {
        unsupported(format!("{prefix}{feature}"))
    })
}

fn unsupported<T>(feature: String) -> Result<T> {
    Err(Error::Unsupported { feature })
}

fn check_cluster(spec: &ClusterSpec, version: &Version) -> Result<()> {
    reject(
        "",
        &[
            ("more than one [[topic]]", spec.topics.len() > 1),
            (
                "more or fewer than one [[producer]]",
                spec.producers.len() != 1,
            ),
            ("more than one [[consumer]]", spec.consumers.len() > 1),
            (
                "more than one [[share-group]]",
                spec.lag.share_groups.len() > 1,
            ),
            ("[[mirror]]", !spec.lag.mirrors.is_empty()),
            (
                "a change by `defects` or `fixed`",
                spec.profile.defects != version.profile.defects,
            ),
        ],
    )?;
    if let Some(broker) = spec
        .brokers
        .iter()
        .find(|broker| **broker != BrokerSpec::new(broker.id))
    {
        return unsupported(format!(
            "broker.{}: a simulated speed, clock or timer",
            broker.id
        ));
    }
    for consumer in &spec.consumers {
        let keys = [
            ("rate", !consumer.record_time.is_zero()),
            ("partition", consumer.partition.is_some()),
        ];
        reject(&format!("consumer.{}.", consumer.name), &keys)?;
    }
    let topic = &spec.topics[0];
    reject(
        &format!("topic.{}.", topic.name),
        &[
            (
                "start",
                topic
                    .partitions
                    .iter()
                    .any(|partition| partition.start != PartitionStart::Established),
            ),
            (
                "timestamp.rules of another version",
                topic
                    .timestamps
                    .is_some_and(|policy| Some(policy.rules) != version.profile.timestamp_rules),
            ),
        ],
    )
}

fn check_links(spec: &ClusterSpec) -> Result<()> {
    custom_links(spec).into_iter().try_for_each(|(name, link)| {
        let is_random = |latency| !matches!(latency, Distribution::Constant(_));
        reject(
            &format!("link.{name}"),
            &[
                (".bandwidth", link.bandwidth.is_some()),
                (
                    ": a random latency",
                    is_random(link.request_latency) || is_random(link.response_latency),
                ),
                (
                    " with ZooKeeper",
                    name == "controller" && spec.profile.controller.has_zookeeper(),
                ),
            ],
        )
    })
}

/// Returns the content of `load.properties`.
fn load_properties(spec: &ClusterSpec, seed: u64) -> Result<String> {
    let (topic, producer) = (&spec.topics[0], &spec.producers[0]);
    let (first, interval, until, is_poisson) = match producer.arrivals {
        Arrivals::Constant {
            first,
            interval,
            until,
        } => (first, interval, until, false),
        Arrivals::Poisson { start, mean, until } => (start, mean, until, true),
        _ => {
            return unsupported(format!(
                "producer.{}.arrivals other than constant and poisson",
                producer.name
            ));
        }
    };
    reject(
        &format!("producer.{}.", producer.name),
        &[
            ("partition", producer.partitioner != Partitioner::RoundRobin),
            (
                "records.per.request with several partitions",
                producer.settings.arrival_is_request && topic.partitions.len() > 1,
            ),
            ("records", producer.records_per_arrival != 1),
            (
                "timestamp.unit",
                producer.timestamps.unit != TimestampUnit::Milliseconds,
            ),
        ],
    )?;
    Ok(format!(
        "topic={}\npartitions={}\nrecord.bytes={}\nfirst.ns={}\ninterval.ns={}\nuntil.ns={}\n\
         clock.offset.ns={}\nclock.drift.ppm={}\npoisson={is_poisson}\nseed={seed}\n",
        topic.name,
        topic.partitions.len(),
        producer.record_bytes,
        first.as_nanos(),
        interval.as_nanos(),
        until.map_or(i64::MAX as u64, SimTime::as_nanos),
        producer.timestamps.clock.offset_ns,
        producer.timestamps.clock.drift_ppm,
    ))
}

/// Returns the properties for `ShareClients.java`, and those for the brokers.
fn share_group(spec: &ClusterSpec, version: &Version) -> Result<(String, String)> {
    let Some(group) = spec.lag.share_groups.first() else {
        return Ok(Default::default());
    };
    reject(
        &format!("share-group.{}", group.name),
        &[
            (" before Kafka 4.2", !version.is_at_least(4, 2)),
            (
                " on a topic with several partitions",
                spec.topics[0].partitions.len() > 1,
            ),
            (".forget.every", group.forget_every.is_some()),
            (".write.latency", !group.write_latency.is_zero()),
            (".describe.gap", !group.describe_gap.is_zero()),
            (
                ".describe.first",
                group.first_reading != FirstReading::Summary,
            ),
            (".fencing", !group.fencing),
            (".state.version", group.written_before_upgrade),
            (".fail.overs", !group.fail_overs.is_empty()),
            (".log.start.at", !group.log_starts.is_empty()),
            (".alter.at", !group.alterations.is_empty()),
            (": a script", !group.script.is_empty()),
        ],
    )?;
    let load = format!(
        "group.id={}\nmembers={}\nmax.poll.records={}\nrelease.every={}\nreject.every={}\n\
         process.ns={}\nfetch.interval.ns={}\ndescribe.interval.ns={}\n",
        group.name,
        group.members,
        group.max_records,
        group.release_every.unwrap_or(0),
        group.reject_every.unwrap_or(0),
        group.process_times[0].as_nanos(),
        group.fetch_interval.as_nanos(),
        group.describe_interval.as_nanos(),
    );
    let settings = format!(
        "group.share.delivery.count.limit={}\ngroup.share.partition.max.record.locks={}\n\
         group.share.record.lock.duration.ms={}\n",
        group.settings.delivery_count_limit,
        group.settings.max_record_locks,
        group.settings.record_lock_duration_ms,
    );
    Ok((load, settings))
}

fn actions(spec: &ClusterSpec, controller: i32) -> Result<Vec<ScheduledAction>> {
    let mut actions = Vec::new();
    for fault in &spec.faults {
        let affects_controller = match &fault.kind {
            FaultKind::Partition { from, to, .. } => {
                from.iter().chain(to).any(|node| *node == Node::Controller)
            }
            kind => matches!(kind, FaultKind::ControllerFailover { .. }),
        };
        reject(
            &format!("fault.{}", fault.name),
            &[
                (".spread", !fault.spread.is_zero()),
                (
                    ": a fault of a controller with ZooKeeper",
                    affects_controller && spec.profile.controller.has_zookeeper(),
                ),
            ],
        )?;
        let (begin, end, after) = match fault.kind {
            FaultKind::Pause { length, .. }
            | FaultKind::ControllerFailover {
                pauses: true,
                length,
            } => (Action::Pause, Action::Resume, Some(length)),
            FaultKind::ControllerFailover { length, .. } => {
                (Action::Kill, Action::Start, Some(length))
            }
            FaultKind::Crash { restart_after, .. } => (Action::Kill, Action::Start, restart_after),
            FaultKind::Shutdown { restart_after, .. } => {
                (Action::Terminate, Action::Start, restart_after)
            }
            _ if is_network_fault(&fault.kind) => continue,
            _ => {
                return unsupported(format!(
                    "fault.{}: a kind other than pause, crash, shutdown, controller-failover, partition, link-delay \
                     and link-stall",
                    fault.name
                ));
            }
        };
        let BrokerRef::Id(node) = fault.kind.broker().unwrap_or(controller.into()) else {
            return unsupported(format!(
                "fault.{}.broker: a role instead of an id",
                fault.name
            ));
        };
        for at in start_times(fault, spec) {
            actions.push(ScheduledAction {
                at_ms: at.as_millis(),
                action: begin,
                node,
            });
            actions.extend(after.map(|after| ScheduledAction {
                at_ms: (at + after).as_millis(),
                action: end,
                node,
            }));
        }
    }
    actions.sort_by_key(|action| action.at_ms);
    actions.retain(|action| action.at_ms < spec.duration.as_millis());
    Ok(actions)
}
