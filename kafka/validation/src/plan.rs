//! Translates a scenario for a real cluster, and rejects the features that cannot be applied there.

use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::Mirror;
use isrlab_sim::cluster::clock::TimestampUnit;
use isrlab_sim::cluster::spec::{
    Arrivals, BrokerRef, BrokerSpec, ClusterSpec, FaultKind, FirstReading, MirrorFault, Node,
    PartitionStart, Partitioner, TopicSpec,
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
    /// The node id of the Connect worker that runs the mirror.
    pub(crate) mirror: Option<i32>,
    pub(crate) spec: ClusterSpec,
    /// Sorted by time.
    pub(crate) actions: Vec<ScheduledAction>,
    /// The scenario's broker settings, as `key=value` lines.
    pub(crate) server_properties: String,
    /// The settings of each topic, as `key=value` lines.
    pub(crate) topic_properties: Vec<String>,
    /// The scenario's settings for MirrorMaker 2, as `key=value` lines.
    pub(crate) mirror_properties: String,
    /// The name and content of each properties file that `Clients.java` reads.
    pub(crate) client_properties: [(&'static str, String); 4],
}

impl Plan {
    /// Translates `scenario` for a real cluster of this Kafka version.
    ///
    /// # Errors
    /// [`Error::Unsupported`] names the first feature that cannot be applied to a real cluster.
    pub fn new(scenario: &Scenario, version: &Version) -> Result<Plan> {
        let mut spec = scenario.cluster_spec(&version.profile)?;
        // MirrorMaker 2 has its own clients. They are the last ones.
        if let Some(mirror) = spec.lag.mirrors.first() {
            spec.producers.truncate(mirror.producer as usize);
            spec.consumers.truncate(mirror.consumer as usize);
        }
        check_cluster(&spec, version)?;
        check_links(&spec)?;
        let mut server_properties = scenario.server_properties();
        if let Some(other) = server_properties
            .lines()
            .find_map(|line| line.strip_prefix("# "))
        {
            return unsupported(format!("{other}, and"));
        }
        let (share_load, share_settings) = share_group(scenario, &spec, version)?;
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
        // A request has one batch per partition. A batch of size 0 takes one record, and a large one waits for a flush.
        let producer = &spec.producers[0];
        let batching = match producer.records_per_arrival {
            _ if !producer.settings.arrival_is_request => "",
            1 => "batch.size=0\n",
            _ => "batch.size=1048576\nlinger.ms=10000\n",
        };
        let mut free_ids = (1..).filter(|id| spec.brokers.iter().all(|broker| broker.id != *id));
        let controller = free_ids.next().expect("a free id");
        let mirror = free_ids.next().filter(|_| !spec.lag.mirrors.is_empty());
        let (mirror_load, mirror_properties) = mirror_task(scenario, &spec, version)?;
        Ok(Plan {
            name: scenario.name().to_owned(),
            controller,
            mirror,
            actions: actions(&spec, controller, mirror)?,
            server_properties,
            topic_properties: Vec::from_iter(
                spec.topics
                    .iter()
                    .map(|topic| scenario.properties_of("topic", &topic.name)),
            ),
            mirror_properties,
            client_properties: [
                (
                    "load",
                    load_properties(&spec, scenario.seed())? + &share_load + &mirror_load,
                ),
                ("producer", client("producer", &producer.name) + batching),
                ("consumer", format!("enable.auto.commit=false\n{consumer}")),
                ("member", share_settings),
            ],
            spec,
        })
    }

    pub(crate) fn brokers(&self) -> impl Iterator<Item = i32> {
        self.spec.brokers.iter().map(|broker| broker.id)
    }

    /// Returns the controller and the brokers.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = i32> {
        [self.controller].into_iter().chain(self.brokers())
    }

    pub(crate) fn has_zookeeper(&self) -> bool {
        self.spec.profile.controller.has_zookeeper()
    }

    /// Returns the topic of the producer and the consumers.
    pub(crate) fn topic(&self) -> &TopicSpec {
        &self.spec.topics[0]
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
            (
                "a second [[topic]] that is not a mirror's target",
                spec.topics.len() > 1 + spec.lag.mirrors.len(),
            ),
            (
                "more or fewer than one [[producer]]",
                spec.producers.len() != 1,
            ),
            ("more than one [[consumer]]", spec.consumers.len() > 1),
            (
                "more than one [[share-group]]",
                spec.lag.share_groups.len() > 1,
            ),
            ("more than one [[mirror]]", spec.lag.mirrors.len() > 1),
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
            (
                "records with several partitions",
                producer.records_per_arrival > 1 && topic.partitions.len() > 1,
            ),
            (
                "timestamp.unit",
                producer.timestamps.unit != TimestampUnit::Milliseconds,
            ),
        ],
    )?;
    Ok(format!(
        "topic={}\npartitions={}\nrecord.bytes={}\nfirst.ns={}\ninterval.ns={}\nuntil.ns={}\n\
         clock.offset.ns={}\nclock.drift.ppm={}\npoisson={is_poisson}\nseed={seed}\nrecords={}\nflush={}\n",
        topic.name,
        topic.partitions.len(),
        producer.record_bytes,
        first.as_nanos(),
        interval.as_nanos(),
        until.map_or(i64::MAX as u64, SimTime::as_nanos),
        producer.timestamps.clock.offset_ns,
        producer.timestamps.clock.drift_ppm,
        producer.records_per_arrival,
        producer.settings.arrival_is_request && producer.records_per_arrival > 1,
    ))
}

/// Returns the properties for `ShareClients.java`, and the settings for both the brokers and the members.
///
/// Each ignores the settings of the other. Settings that the scenario omits have Kafka's own defaults.
fn share_group(
    scenario: &Scenario,
    spec: &ClusterSpec,
    version: &Version,
) -> Result<(String, String)> {
    let Some(group) = spec.lag.share_groups.first() else {
        return Ok(Default::default());
    };
    let table = &scenario.file().share_groups[0];
    let settings =
        scenario.server_properties() + &scenario.properties_of("share-group", &group.name);
    // The harness does not change the configuration of a group.
    let is_group_setting =
        |line: &&str| line.starts_with("share.") && !line.starts_with("share.acquire.mode=");
    if let Some(line) = settings.lines().find(is_group_setting) {
        return unsupported(format!("the group's setting {line}"));
    }
    reject(
        &format!("share-group.{}", group.name),
        &[
            (" before Kafka 4.2", !version.is_at_least(4, 2)),
            (
                " on a topic with several partitions",
                spec.topics[0].partitions.len() > 1,
            ),
            (".rules", table.rules.is_some()),
            (".defect", table.defect.is_some()),
            (".start", group.start != SimTime::ZERO),
            (
                ".process.time for each member",
                table.process_time.len() > 1,
            ),
            (
                ".record.process.time",
                !table.record_process_time.is_empty(),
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
        "group.id={}\nmembers={}\nrelease.every={}\nreject.every={}\n\
         process.ns={}\nfetch.interval.ns={}\ndescribe.interval.ns={}\n",
        group.name,
        group.members,
        group.release_every.unwrap_or(0),
        group.reject_every.unwrap_or(0),
        group.process_times[0].as_nanos(),
        group.fetch_interval.as_nanos(),
        group.describe_interval.as_nanos(),
    );
    Ok((load, settings))
}

/// Returns the properties for `MirrorClients.java`, and those for MirrorMaker 2.
fn mirror_task(
    scenario: &Scenario,
    spec: &ClusterSpec,
    version: &Version,
) -> Result<(String, String)> {
    let Some(mirror) = scenario.file().mirrors.first() else {
        return Ok(Default::default());
    };
    let Mirror {
        name,
        source,
        target,
        ..
    } = mirror;
    let supported = Mirror {
        name: name.clone(),
        source: source.clone(),
        target: target.clone(),
        offset_flush_interval_ms: mirror.offset_flush_interval_ms,
        ..Mirror::default()
    };
    reject(
        &format!("mirror.{name}"),
        &[
            (" before Kafka 2.4", !version.is_at_least(2, 4)),
            (
                " together with a [[share-group]]",
                !spec.lag.share_groups.is_empty(),
            ),
            (
                " on topics with several partitions",
                spec.topics.iter().any(|topic| topic.partitions.len() > 1),
            ),
            (
                ".source other than the first topic, which the clients use,",
                *source != spec.topics[0].name
                    || spec.producers[0].topic != 0
                    || spec.consumers.iter().any(|consumer| consumer.topic != 0),
            ),
            (
                " between topics without message.timestamp.type, whose timestamps are not simulated,",
                spec.topics.iter().any(|topic| topic.timestamps.is_none()),
            ),
            (
                ": a key other than source, target and offset.flush.interval.ms",
                *mirror != supported,
            ),
        ],
    )?;
    let mut settings =
        format!("name={name}\ntopics={source}\ntransforms.rename.replacement={target}\n");
    settings.extend(
        mirror
            .offset_flush_interval_ms
            .map(|interval| format!("offset.flush.interval.ms={}\n", interval.0)),
    );
    Ok((format!("target={target}\n"), settings))
}

fn actions(
    spec: &ClusterSpec,
    controller: i32,
    mirror: Option<i32>,
) -> Result<Vec<ScheduledAction>> {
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
                (".after", fault.after.is_some()),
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
            FaultKind::Mirror {
                fault: MirrorFault::Restart,
                length,
                ..
            } => (Action::Terminate, Action::Start, Some(length)),
            FaultKind::Mirror {
                fault: MirrorFault::Crash,
                length,
                ..
            } => (Action::Kill, Action::Start, Some(length)),
            _ if is_network_fault(&fault.kind) => continue,
            _ => {
                return unsupported(format!(
                    "fault.{}: a kind other than pause, crash, shutdown, controller-failover, partition, link-delay, \
                     link-stall, mirror-restart and mirror-crash",
                    fault.name
                ));
            }
        };
        let other = mirror
            .filter(|_| matches!(fault.kind, FaultKind::Mirror { .. }))
            .unwrap_or(controller);
        let BrokerRef::Id(node) = fault.kind.broker().unwrap_or(other.into()) else {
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
