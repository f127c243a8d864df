//! Translates a scenario for a real cluster, and rejects the features that cannot be applied there.
//!
//! The harness, which starts real brokers and injects the faults, follows a fixed schedule. So [`RealRunPlan::new`]
//! simulates the scenario once, and takes from that run when each record is sent and each fault starts. It also renders
//! the settings of the brokers, topics and clients.
//!
//! Most of this file consists of checks, which pass a list of unsupported features to [`reject`]. A scenario key that
//! real brokers merely ignore causes a note ([`RealRunPlan::notes`]) instead of an error.

use std::collections::BTreeMap;

use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::profile::MetadataVersion;
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{ClientLibrary, Settings};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{BrokerChangeKind, Change, Event, Interest, Observer, RecordEvent};
use isrlab_sim::history::{CheckerConfig, Findings};
use isrlab_sim::spec::clock::TimestampUnit;
use isrlab_sim::spec::{
    BrokerFault, BrokerRef, BrokerSpec, ClusterSpec, FaultEffect, FaultSpec, FaultTrigger, LinkSet,
    Node, PartitionRef, PartitionStart, Retention, Target, TimerPhases, TopicSpec,
};
use isrlab_sim::{RunOptions, Simulation};
use itertools::Itertools;
use serde::Serialize;

use crate::faults::{FAULT_KINDS, advice, at_fixed_times, drops_packets, is_network_fault};
use crate::limits::{
    has_share_group_or_mirror, has_throttle, has_wide_reader, is_about_capacity, starts_late,
    throttled_replicas,
};
use crate::network::{adapt_to_harness, custom_links, needs_proxies, obstacle_to_dropping};
use crate::recording::FaultStart;
use crate::{Error, Result, Version};

/// This key of the scenario's `[settings]` is not a broker setting, but a feature level for `kafka-storage format`.
const ELR_FEATURE: &str = "eligible.leader.replicas.version";
/// The maximum initial size of all topics together. The harness has to write and check every record.
const STORED_BYTES_MAX: u128 = 1_000_000_000;
const STORED_RECORDS_MAX: u128 = 1_000_000;
/// The maximum number of brokers in a real cluster. Each broker is a JVM on this machine.
const BROKERS_MAX: usize = 20;
/// The smallest KRaft quorum that keeps a majority while one voter is paused.
const VOTERS_MIN: usize = 3;
/// The longest `service.time` and `first.fetch` that an ordinary broker can stand in for. `STARTUP_MAX` is the same
/// limit for `startup.time`. The harness does not slow a broker down, so longer times are rejected.
const DELAY_MAX: SimDuration = SimDuration::from_millis(10);
const STARTUP_MAX: SimDuration = SimDuration::from_secs(8);

/// The settings of a real cluster and its clients, and the schedule of its faults.
pub struct RealRunPlan {
    /// The name of the scenario.
    pub(crate) name: String,
    /// The node id of the controller or of the ZooKeeper server. In KRaft's combined mode, this is the id of the
    /// controller that is active first.
    pub controller: i32,
    /// The brokers with `process.roles=broker,controller`. Empty if the controller is a dedicated node.
    pub(crate) combined: Vec<i32>,
    /// The node id of the Connect worker that runs the mirror.
    pub(crate) mirror: Option<i32>,
    /// The cluster as the harness sets it up. Each fault happens once, and the faults are sorted by time.
    pub(crate) spec: ClusterSpec,
    /// The name in the scenario and the time of each fault in `spec`.
    pub(crate) fault_starts: Vec<FaultStart>,
    /// The result of [`early_wait_ms`] for the simulated run.
    pub(crate) early_wait_ms: u64,
    /// For each broker that returns from its last restart in the simulated run, the time until it is unfenced.
    pub(crate) return_times: BTreeMap<i32, SimDuration>,
    /// The faults as written in the scenario, before their repetitions and triggers were resolved to fixed times.
    pub(crate) written_faults: Vec<FaultSpec>,
    /// Notes for the user: keys that real brokers ignore, fault times that are taken from the simulation, and changes
    /// that the harness makes to the scenario.
    pub notes: Vec<String>,
    /// The partitions of all topics. Elsewhere a partition is an index into this list.
    pub(crate) partitions: Vec<PartitionRef>,
    /// The simulation's settings for the history checker, which also checks the real run.
    pub(crate) checker: CheckerConfig,
    /// The options of `kafka-storage format` that set the feature levels.
    pub(crate) format_options: Vec<String>,
    /// The scenario's broker settings, as `key=value` lines.
    pub(crate) server_properties: String,
    /// The settings of each topic, as `key=value` lines.
    pub(crate) topic_properties: Vec<String>,
    /// The scenario's settings for MirrorMaker 2, as `key=value` lines.
    pub(crate) mirror_properties: String,
    /// The name and content of each properties file that `Clients.java` reads.
    pub(crate) client_properties: Vec<(String, String)>,
}

/// A group of records that the application passes to its producer's `send` at the same time.
pub(crate) struct Arrival {
    pub at: SimTime,
    pub producer: usize,
    /// The index of the partition, counted across all topics.
    pub partition: usize,
    pub records: u32,
}

/// The times at which a simulated run sent records and started faults.
#[derive(Default)]
struct Schedule {
    arrivals: Vec<Arrival>,
    /// The index, the time and the single broker of each fault that started.
    faults: Vec<(usize, SimTime, Option<i32>)>,
    /// The start of each new process that has not been unfenced yet.
    starting: BTreeMap<i32, SimTime>,
    /// See [`RealRunPlan::return_times`].
    return_times: BTreeMap<i32, SimDuration>,
}

impl Schedule {
    /// Returns every start of a fault, in order of time. A repeating fault appears once for each repetition.
    fn fault_starts(&self, faults: &[FaultSpec]) -> Vec<FaultStart> {
        let starts = self.faults.iter().filter_map(|&(index, at, broker)| {
            let fault = &faults[index];
            // Without a running broker, a fault of a random one does nothing.
            let subject = match fault.effect.target() {
                Some(Target::One(BrokerRef::Subject | BrokerRef::Random)) => Some(broker?),
                _ => None,
            };
            Some(FaultStart {
                name: fault.name.clone(),
                at_ms: at.as_millis(),
                subject,
            })
        });
        starts.collect()
    }
}

impl Observer for Schedule {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match *event {
            Event::Record(
                RecordEvent::Sent { stream, records }
                | RecordEvent::Blocked {
                    stream, records, ..
                },
            ) => {
                self.arrivals.push(Arrival {
                    at,
                    producer: stream.producer as usize,
                    partition: stream.partition.index(),
                    records,
                });
            }
            Event::Change(Change::FaultStarted { fault, broker, .. }) => {
                self.faults.push((fault, at, broker));
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Started => {
                self.starting.insert(change.broker, at);
                self.return_times.remove(&change.broker);
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Unfenced => {
                if let Some(started_at) = self.starting.remove(&change.broker) {
                    self.return_times.insert(change.broker, at - started_at);
                }
            }
            _ => {}
        }
    }
}

impl RealRunPlan {
    /// Translates `scenario` for a real cluster of this Kafka version.
    ///
    /// One simulated run with the scenario's seed decides everything that the scenario leaves open:
    ///
    /// - when each record is sent, and to which partition, so the real producer repeats the simulated partitioner;
    /// - when a fault starts if it has a random offset (`spread`) or waits for an event (`after`);
    /// - which broker a fault hits if it targets a `random` one, or the one that the event is about (`subject`).
    ///
    /// # Errors
    /// [`Error::Invalid`] names the first feature that cannot be applied to a real cluster.
    pub fn new(scenario: &Scenario, version: &Version) -> Result<RealRunPlan> {
        let mut spec = scenario.cluster_spec(&version.profile)?;
        let adaptations = adaptations(&spec);
        adapt_to_harness(&mut spec);
        check_faults(scenario, &spec)?;
        check_capacity(scenario, &spec)?;
        let combined = combined_nodes(&spec)?;

        // The real brokers and clients start just before the run, so do not randomise the phases of periodic timers.
        spec.timer_phases = TimerPhases::Fixed;
        // Build the simulation now, because it needs the mirror's clients, which are removed from `spec` below.
        let mut simulation = Simulation::new(&spec, scenario.seed())?;
        // The real MirrorMaker 2 creates its own producer and consumer. Remove them from the ends of these lists.
        if let Some(mirror) = spec.lag.mirrors.first() {
            spec.producers.truncate(mirror.producer as usize);
            spec.consumers.truncate(mirror.consumer as usize);
        }

        check_cluster(scenario, &spec, version)?;
        check_clients(scenario, &spec)?;
        check_links(&spec)?;
        let (server_properties, format_options) = server_settings(scenario, version)?;
        let share = share_group(scenario, &spec, version)?;
        let mirror = mirror_task(scenario, &spec, version)?;

        let checker = simulation.checker_config();
        let mut schedule = Schedule::default();
        let result = simulation.run(&RunOptions::default(), &mut schedule, &mut |_| true);
        let (_, summary) = result.map_err(Error::SelfCheck)?;
        let fault_starts = schedule.fault_starts(&spec.faults);
        let written_faults = spec.faults.clone();
        spec.faults = at_fixed_times(&spec.faults, &fault_starts)?;

        // A dedicated controller and a mirror get the first ids that no broker has.
        let mut free_ids = (1..).filter(|id| spec.brokers.iter().all(|broker| broker.id != *id));
        let controller_id = free_ids.next().expect("a free id");
        let mirror_id = if spec.lag.mirrors.is_empty() {
            None
        } else {
            free_ids.next()
        };
        // `combined` is in the order of the voters.
        let active = spec
            .quorum
            .first_active
            .and_then(|voter| combined.get(voter));

        let mut plan = RealRunPlan {
            name: scenario.name().to_owned(),
            controller: active.copied().unwrap_or(controller_id),
            combined,
            mirror: mirror_id,
            early_wait_ms: early_wait_ms(&summary.history, &fault_starts),
            fault_starts,
            return_times: schedule.return_times,
            written_faults,
            notes: [adaptations, notes(scenario, &spec)].concat(),
            partitions: all_partitions(&spec),
            checker,
            format_options,
            server_properties: server_properties + &share.brokers,
            topic_properties: (0..spec.topics.len())
                .map(|topic| topic_settings(scenario, &spec, topic))
                .collect(),
            mirror_properties: mirror.worker,
            client_properties: vec![
                ("member".to_owned(), share.members),
                (
                    "observer".to_owned(),
                    "enable.auto.commit=false\n".to_owned(),
                ),
            ],
            spec,
        };

        let mut files = plan.client_files(scenario, &schedule.arrivals);
        files.push(("load".to_owned(), plan.load() + &share.load + &mirror.load));
        plan.client_properties.extend(files);
        Ok(plan)
    }

    /// Returns the class in the `java` folder that runs the clients.
    pub(crate) fn main_class(&self) -> &'static str {
        let has_admin_request = self
            .written_faults
            .iter()
            .any(|fault| matches!(fault.effect, FaultEffect::Admin(_)));
        if self.mirror.is_some() {
            "MirrorClients"
        } else if !self.spec.lag.share_groups.is_empty() {
            "ShareClients"
        } else if has_throttle(&self.spec) || has_admin_request {
            "OperatorClients"
        } else {
            "Clients"
        }
    }

    /// Returns a node's name for messages: `controller`, `mirror`, or for example `broker 1`.
    pub(crate) fn node_name(&self, id: i32) -> String {
        if Some(id) == self.dedicated_controller() {
            "controller".to_owned()
        } else if Some(id) == self.mirror {
            "mirror".to_owned()
        } else {
            format!("broker {id}")
        }
    }

    /// Returns a name such as `orders-0`.
    pub(crate) fn partition_name(&self, partition: usize) -> String {
        let (topic, number) = self.partitions[partition];
        format!("{}-{number}", self.spec.topics[topic].name)
    }

    /// Returns the replicas with which a partition is created, the leader first.
    pub(crate) fn replicas(&self, partition: usize) -> &[i32] {
        let (topic, number) = self.partitions[partition];
        &self.spec.topics[topic].partitions[number].replicas
    }

    pub(crate) fn brokers(&self) -> impl Iterator<Item = i32> {
        self.spec.brokers.iter().map(|broker| broker.id)
    }

    /// Returns the controller and the brokers.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = i32> {
        self.dedicated_controller()
            .into_iter()
            .chain(self.brokers())
    }

    /// Returns the id of the controller or ZooKeeper server; `None` if the controllers run in brokers.
    pub(crate) fn dedicated_controller(&self) -> Option<i32> {
        self.combined.is_empty().then_some(self.controller)
    }

    pub(crate) fn is_controller(&self, id: i32) -> bool {
        id == self.controller || self.combined.contains(&id)
    }

    pub(crate) fn has_zookeeper(&self) -> bool {
        self.spec.profile.controller.has_zookeeper()
    }
}

/// Returns the index of the topic and the number of each partition.
fn all_partitions(spec: &ClusterSpec) -> Vec<PartitionRef> {
    let mut partitions = Vec::new();
    for (index, topic) in spec.topics.iter().enumerate() {
        partitions.extend((0..topic.partitions.len()).map(|number| (index, number)));
    }
    partitions
}

/// Returns the longest time that a late record waited for its acknowledgement and commit before the first fault; 0 if
/// no record was late. A record is late if its wait exceeds the outage threshold.
pub(crate) fn early_wait_ms(findings: &Findings, faults: &[FaultStart]) -> u64 {
    let end_ms = faults.first().map_or(u64::MAX, |fault| fault.at_ms);
    let waits = findings.outages.observed.iter().map(|(_, outage)| {
        let before_fault_ms = end_ms.saturating_sub(outage.from.as_millis());
        outage.wait_max.as_millis().min(before_fault_ms)
    });
    waits.max().unwrap_or(0)
}

/// Fails if the scenario uses any of the `features`. Each is a description, paired with whether the scenario uses the
/// feature. The error shows `prefix` and the description of the first used feature.
fn reject(prefix: &str, features: &[(&str, bool)]) -> Result<()> {
    match features.iter().find(|(_, is_used)| *is_used) {
        Some((feature, _)) => unsupported(format!("{prefix}{feature}")),
        None => Ok(()),
    }
}

/// Fails if a table of the scenario has one of these keys.
fn reject_keys(name: &str, table: &impl Serialize, keys: &[&str]) -> Result<()> {
    let used = keys.iter().find(|key| Settings::of(table).has(key));
    used.map_or(Ok(()), |key| unsupported(format!("{name}.{key}")))
}

fn unsupported<T>(feature: String) -> Result<T> {
    Err(Error::Invalid(format!(
        "{feature} cannot be applied to a real cluster; remove that from the scenario"
    )))
}

/// Returns a note for each change by [`adapt_to_harness`] that a user would not expect.
fn adaptations(spec: &ClusterSpec) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(obstacle) = obstacle_to_dropping(spec) {
        notes.push(format!(
            "packets cannot be dropped with {obstacle}, so the run and its simulation have partition.packets = \"held\""
        ));
    }
    if !spec.quorum.voters.is_empty() && spec.quorum.first_active.is_none() {
        notes.push(
            "the first voter starts as the active controller; controller.active chooses another"
                .to_owned(),
        );
    }
    notes
}

/// Returns the ids of the brokers that are also KRaft voters (combined mode); empty for a dedicated controller.
///
/// Such a controller shares the broker's process and has no network proxy. So this rejects the features that need to
/// delay or stop the controller separately.
fn combined_nodes(spec: &ClusterSpec) -> Result<Vec<i32>> {
    let voters = &spec.quorum.voters;
    let ids: Vec<_> = voters
        .iter()
        .filter_map(|voter| match voter.node {
            Node::Broker(id) => Some(id),
            _ => None,
        })
        .collect();
    if voters.is_empty() {
        return Ok(ids);
    }

    let has_fault = |is_kind: &dyn Fn(&FaultSpec) -> bool| spec.faults.iter().any(is_kind);
    reject(
        "controller.voters ",
        &[
            (
                "other than three or more brokers",
                ids.len() < voters.len() || ids.len() < VOTERS_MIN,
            ),
            (
                "with link.controller",
                custom_links(spec)
                    .iter()
                    .any(|(name, _)| *name == "controller"),
            ),
            (
                "with a fault of the controller alone",
                has_fault(&affects_controller),
            ),
            ("with kraft.version = 1", spec.replication.kraft_version > 0),
            (
                "with a fault of all links of a voter",
                has_fault(&|fault| match &fault.effect {
                    FaultEffect::Links {
                        links: LinkSet::OfBrokers(target),
                        ..
                    } => {
                        let named = target.ids();
                        named.is_empty()
                            || named.iter().any(|&id| {
                                voters.iter().any(|voter| voter.node == Node::Broker(id))
                            })
                    }
                    _ => false,
                }),
            ),
            (
                "with an admin action",
                has_fault(&|fault| matches!(fault.effect, FaultEffect::Admin(_))),
            ),
            (
                "with a partition that needs proxies (for held packets, a latency, another fault of a link, or separated clients)",
                has_fault(&|fault| {
                    matches!(
                        fault.effect,
                        FaultEffect::Links {
                            links: LinkSet::Between { .. },
                            ..
                        }
                    ) && !drops_packets(fault)
                }),
            ),
        ],
    )?;
    Ok(ids)
}

fn affects_controller(fault: &FaultSpec) -> bool {
    match &fault.effect {
        FaultEffect::Controller(..) | FaultEffect::Brokers(_, BrokerFault::MetadataDelay(_)) => {
            true
        }
        FaultEffect::Links {
            links: LinkSet::Between { from, to, .. },
            ..
        } => from.iter().chain(to).any(|node| *node == Node::Controller),
        _ => false,
    }
}

/// Returns a sentence for each key that real brokers ignore, and for each fault whose time the simulation decides.
fn notes(scenario: &Scenario, spec: &ClusterSpec) -> Vec<String> {
    let file = scenario.file();
    let mut keys: Vec<_> = file
        .invariants
        .iter()
        .map(|invariant| format!("invariant.{}", invariant.name))
        .collect();
    let times = [
        "service.time",
        "startup.time",
        "first.fetch",
        "isr.check.first",
        "heartbeat.phase",
    ];
    for key in times {
        if file
            .brokers
            .iter()
            .any(|broker| Settings::of(broker).has(key))
        {
            keys.push(format!("a broker's {key}"));
        }
    }

    // The harness's proxies accept every connection, so `socket.connection.setup.timeout.ms` never expires.
    let setup = kafka_settings(scenario).find(|(key, _)| key.contains("connection.setup"));
    if let Some((key, _)) = setup
        && needs_proxies(spec)
    {
        keys.push(key);
    }

    let mut notes = Vec::new();
    for key in keys {
        notes.push(format!("{key} has no effect on real brokers"));
    }
    for fault in file.faults.iter().filter(|fault| fault.after.is_some()) {
        notes.push(format!(
            "fault.{} starts at its simulated time; raise its `delay` if the real event comes later",
            fault.name
        ));
    }
    notes
}

/// Returns the settings of the brokers, the topics and all clients.
fn kafka_settings(scenario: &Scenario) -> impl Iterator<Item = (String, String)> {
    let file = scenario.file();
    file.producers
        .iter()
        .map(|producer| &producer.settings)
        .chain(file.consumers.iter().map(|consumer| &consumer.settings))
        .chain(file.mirrors.iter().map(|mirror| &mirror.settings))
        .chain(file.share_groups.iter().map(|group| &group.settings))
        .chain(&file.settings)
        .flat_map(Settings::to_properties)
        .chain(
            file.topics
                .iter()
                .flat_map(|topic| Settings::of(topic).to_properties()),
        )
}

/// Rejects the unsupported features of the whole cluster, then of each broker, and then of each topic.
fn check_cluster(scenario: &Scenario, spec: &ClusterSpec, version: &Version) -> Result<()> {
    // Compression is unsupported: the test records consist of zeros, so they would shrink unrealistically, and the
    // harness cannot decompress the final log segments.
    let is_compressed = |(key, codec): (String, String)| {
        key == "compression.type" && !["none", "producer", "uncompressed"].contains(&&*codec)
    };
    let level = scenario.file().setting(MetadataVersion::KEY);
    let real = level.and_then(|level| version.profile.with_metadata_version(level));
    reject(
        "",
        &[
            (
                "a [[share-group]] or a [[mirror]] with more or fewer than one [[producer]]",
                has_share_group_or_mirror(spec) && spec.producers.len() != 1,
            ),
            (
                "more than one [[share-group]]",
                spec.lag.share_groups.len() > 1,
            ),
            (
                "a cluster of more than 20 brokers",
                spec.brokers.len() > BROKERS_MAX,
            ),
            ("a [supervisor]", spec.supervisor.exists()),
            ("a custom [[rule]]", !scenario.file().rules.is_empty()),
            (
                "compression.type",
                kafka_settings(scenario).any(is_compressed),
            ),
            ("more than one [[mirror]]", spec.lag.mirrors.len() > 1),
            (
                "a change by `defects` or `fixed`, unlike the option --fixed,",
                spec.profile.defects != real.as_ref().unwrap_or(&version.profile).defects,
            ),
        ],
    )?;

    for broker in &spec.brokers {
        check_broker(broker)?;
    }
    for topic in &spec.topics {
        check_topic(topic, version)?;
    }
    Ok(())
}

/// Rejects the timing and hardware settings that the harness cannot impose on a real broker.
fn check_broker(broker: &BrokerSpec) -> Result<()> {
    let usual = BrokerSpec::new(broker.id);
    reject(
        &format!("broker.{}.", broker.id),
        &[
            ("service.time", broker.service_time.likely_max() > DELAY_MAX),
            (
                "startup.time",
                broker.startup_time.likely_max() > STARTUP_MAX,
            ),
            (
                "first.fetch",
                broker.first_fetch > SimTime::ZERO + DELAY_MAX,
            ),
            ("fetches", broker.fetch_arrivals.is_some()),
            ("clock", broker.clock != usual.clock),
            (
                "recovery.time",
                broker
                    .recovery_time
                    .is_some_and(|time| !time.likely_max().is_zero()),
            ),
            ("handover.time", broker.handover_time.is_some()),
            ("shutdown.time", broker.shutdown_time != usual.shutdown_time),
            ("disk.throughput", broker.machine.disk.is_some()),
            (
                "page.cache",
                broker.machine.page_cache != usual.machine.page_cache,
            ),
        ],
    )
}

/// Rejects a topic that does not start in a steady state, or has its own retention or timestamp rules.
fn check_topic(topic: &TopicSpec, version: &Version) -> Result<()> {
    let timestamps = topic.timestamps.as_ref();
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
                "retention.bytes, retention.ms or a segment limit",
                topic
                    .storage
                    .retention
                    .is_some_and(|retention| retention != Retention::DEFAULT),
            ),
            (
                "timestamp.rules of another version",
                timestamps
                    .is_some_and(|policy| Some(policy.rules) != version.profile.timestamp_rules),
            ),
        ],
    )
}

/// Rejects the keys of consumers and producers that `Clients.java` cannot apply.
fn check_clients(scenario: &Scenario, spec: &ClusterSpec) -> Result<()> {
    let file = scenario.file();
    for table in &file.consumers {
        let keys = ["rate", "network.bandwidth", "client.version"];
        reject_keys(&format!("consumer.{}", table.name), table, &keys)?;
    }

    for consumer in &spec.consumers {
        let reads_all = consumer.client.consumer.auto_offset_reset == OffsetReset::Earliest;
        let keys = [(
            "a late start or stored records, without auto.offset.reset = \"earliest\",",
            starts_late(spec, consumer) && !reads_all,
        )];
        reject(&format!("consumer.{}: ", consumer.name), &keys)?;
    }

    for table in &file.producers {
        let name = format!("producer.{}", table.name);
        reject_keys(&name, table, &["client.version", "network.bandwidth"])?;
        if table.client_library == Some(ClientLibrary::Librdkafka) {
            return unsupported(name + ".client.library");
        }
    }

    spec.producers.iter().try_for_each(|producer| {
        let has_several_partitions = spec.topics[producer.topic].partitions.len() > 1;
        reject(
            &format!("producer.{}.", producer.name),
            &[
                (
                    "records.per.request with several partitions",
                    producer.settings.arrival_is_request && has_several_partitions,
                ),
                // To keep these requests separate during a fault, the application would have to wait for each response.
                (
                    "records.per.request above 1 with faults",
                    producer.settings.arrival_is_request
                        && producer.records_per_arrival > 1
                        && !spec.faults.is_empty(),
                ),
                (
                    "timestamp.unit",
                    producer.timestamps.unit != TimestampUnit::Milliseconds,
                ),
                ("record.spacing", !producer.timestamps.spacing.is_zero()),
            ],
        )
    })
}

/// Rejects all faults of unsupported kinds in one error, and then checks each fault.
fn check_faults(scenario: &Scenario, spec: &ClusterSpec) -> Result<()> {
    let refused_tables = scenario
        .file()
        .faults
        .iter()
        .filter(|table| !FAULT_KINDS.contains(&table.kind));
    let refused: String = refused_tables
        .map(|table| {
            let name = &table.name;
            let kind = table.kind.name();
            let advice = advice(table.kind);
            format!(
                "fault.{name}: the kind {kind:?} cannot be applied to a real cluster; {advice}\n"
            )
        })
        .collect();
    if !refused.is_empty() {
        let accepted = FAULT_KINDS.iter().map(|kind| kind.name()).join(", ");
        return Err(Error::Invalid(format!(
            "{refused}accepted are {accepted}\n\
             help: after `fuzz`, try the minimised file, whose name lacks `.found`; after `check`, also move the steps seconds apart"
        )));
    }

    for fault in &spec.faults {
        check_fault(fault, spec)?;
    }
    Ok(())
}

/// Rejects a fault whose target, trigger or options are not supported in this cluster.
fn check_fault(fault: &FaultSpec, spec: &ClusterSpec) -> Result<()> {
    let has_zookeeper = spec.profile.controller.has_zookeeper();
    let target = fault.effect.target();
    let has_role = matches!(target, Some(Target::One(BrokerRef::LeaderOf { .. })));
    let has_id = matches!(
        target,
        Some(Target::One(BrokerRef::Id(_) | BrokerRef::Random))
    );
    let needs_id = fault.effect.device().is_some()
        || matches!(fault.effect, FaultEffect::Restarts(..))
        || (has_role && is_network_fault(fault));

    let awaits_session = fault.schedule.after.is_some_and(|after| {
        use FaultTrigger::*;
        matches!(
            after.event,
            BrokerFenced | BrokerUnfenced | BrokerRegistered
        )
    });
    let limits_concurrency = fault.effect.reassignment().is_some_and(|moves| {
        moves
            .concurrency
            .is_some_and(|most| most < moves.targets.len())
    });
    let is_admin = matches!(fault.effect, FaultEffect::Admin(_));

    reject(
        &format!("fault.{}", fault.name),
        &[
            (
                ": a fault of a controller with ZooKeeper",
                affects_controller(fault) && has_zookeeper,
            ),
            (
                ": a fault on a rack or a list of brokers",
                matches!(target, Some(Target::List(_))),
            ),
            (".concurrency", limits_concurrency),
            (".broker: a role in place of an id", needs_id && !has_id),
            (
                ".after: this event with ZooKeeper",
                awaits_session && has_zookeeper,
            ),
            (".broker: a role with ZooKeeper", has_role && has_zookeeper),
            (
                ": an admin action with ZooKeeper",
                is_admin && has_zookeeper,
            ),
            (
                ": an admin action beside a [[share-group]] or a [[mirror]]",
                is_admin && has_share_group_or_mirror(spec),
            ),
        ],
    )
}

/// Rejects the unsupported uses of features that limit throughput: bandwidth limits of network cards, links between
/// racks, socket buffers, replication throttles, and the initial size of topics.
fn check_capacity(scenario: &Scenario, spec: &ClusterSpec) -> Result<()> {
    let sets_buffer =
        kafka_settings(scenario).any(|(key, size)| key.ends_with(".buffer.bytes") && size != "-1");
    let stored = spec.topics.iter().map(|topic| topic.storage);
    let records = stored.clone().map(|storage| u128::from(storage.records));
    let bytes =
        stored.map(|storage| u128::from(storage.records) * u128::from(storage.record_bytes));

    reject(
        "",
        &[
            ("a link between racks", !spec.links.racks.is_empty()),
            (
                "a limit of a card together with a latency or a fault of a link",
                spec.has_shared_limits() && needs_proxies(spec),
            ),
            (
                "a socket buffer together with a latency or a fault of a link, whose proxy hides it,",
                sets_buffer && needs_proxies(spec),
            ),
            (
                "a replication throttle with ZooKeeper",
                has_throttle(spec) && spec.profile.controller.has_zookeeper(),
            ),
            (
                "a limit of a card, a throttle or a size beside a [[share-group]] or a [[mirror]]",
                is_about_capacity(spec) && has_share_group_or_mirror(spec),
            ),
            (
                "a size of all topics above 1 GB or a million records",
                bytes.sum::<u128>() > STORED_BYTES_MAX
                    || records.sum::<u128>() > STORED_RECORDS_MAX,
            ),
        ],
    )
}

/// Returns the settings of a topic as `key=value` lines.
fn topic_settings(scenario: &Scenario, spec: &ClusterSpec, topic: usize) -> String {
    let settings = scenario
        .file()
        .properties_of("topic", &spec.topics[topic].name);
    let lines = settings.split_inclusive('\n');
    // Replace the scenario's `*.replication.throttled.replicas` with the complete lists, which also include the
    // replicas that the scenario throttles implicitly.
    lines
        .filter(|line| !line.contains(".throttled.replicas="))
        .collect::<String>()
        + &throttled_replicas(spec, topic)
}

/// Returns the lines for `server.properties`, and the options that format a cluster with the scenario's feature levels.
fn server_settings(scenario: &Scenario, version: &Version) -> Result<(String, Vec<String>)> {
    let file = scenario.file();
    let mut options = Vec::new();
    let mut features = vec![MetadataVersion::KEY];
    if let Some(level) = file.setting::<MetadataVersion>(MetadataVersion::KEY) {
        options.push(format!("--release-version={level}"));
    }
    if let Some(level) = file.setting::<u32>(ELR_FEATURE)
        && version.is_at_least(4, 0)
    {
        options.push(format!("--feature={ELR_FEATURE}={level}"));
        features.push(ELR_FEATURE);
    }

    // `server_properties` writes a comment for each key that is not a broker setting. Only the feature levels among them
    // can be applied. For any other key, the comment becomes the start of the error message.
    let properties = file.server_properties();
    let first_comment = properties
        .lines()
        .filter_map(|line| line.strip_prefix("# "))
        .find(|comment| !features.iter().any(|feature| comment.starts_with(feature)));
    match first_comment {
        Some(comment) => unsupported(format!("{comment}, and")),
        None => Ok((properties, options)),
    }
}

/// Rejects the settings of network links that the harness's proxies cannot apply.
fn check_links(spec: &ClusterSpec) -> Result<()> {
    custom_links(spec).into_iter().try_for_each(|(name, link)| {
        reject(
            &format!("link.{name}"),
            &[
                (".bandwidth", link.bandwidth.is_some()),
                (
                    " with ZooKeeper",
                    name == "controller" && spec.profile.controller.has_zookeeper(),
                ),
            ],
        )
    })
}

/// The settings of a share group, as `key=value` lines. All are empty if the scenario has none.
#[derive(Default)]
struct ShareProperties {
    /// The lines for `ShareClients.java`.
    load: String,
    /// The `group.*` settings, which go into the brokers' `server.properties`.
    brokers: String,
    /// The settings of the group's consumers.
    members: String,
}

/// Translates the scenario's share group, and rejects its unsupported features.
///
/// Settings that the scenario omits have Kafka's own defaults.
fn share_group(
    scenario: &Scenario,
    spec: &ClusterSpec,
    version: &Version,
) -> Result<ShareProperties> {
    let Some(group) = spec.lag.share_groups.first() else {
        return Ok(Default::default());
    };

    let table = &scenario.file().share_groups[0];
    // Take only `share.*` from the common settings. A name such as `fetch.max.bytes` there is meant for the brokers,
    // although share consumers have the same setting.
    let common = scenario.file().server_properties();
    let common_lines = common.split_inclusive('\n');
    let settings = common_lines
        .filter(|line| line.starts_with("share."))
        .collect::<String>()
        + &scenario.file().properties_of("share-group", &group.name);

    // The harness does not set group configs. `share.acquire.mode` is allowed because it is a consumer setting.
    let is_group_setting =
        |line: &&str| line.starts_with("share.") && !line.starts_with("share.acquire.mode=");
    if let Some(line) = settings.lines().find(is_group_setting) {
        return unsupported(format!("the group's setting {line}"));
    }

    let name = format!("share-group.{}", group.name);
    let keys = [
        "defect",
        "forget.every",
        "fail.overs",
        "log.start.at",
        "alter.at",
    ];
    reject_keys(&name, table, &keys)?;
    reject(
        &name,
        &[
            (" before Kafka 4.2", !version.is_at_least(4, 2)),
            (
                ".release.every or reject.every with several partitions",
                has_wide_reader(spec) && group.release_every.or(group.reject_every).is_some(),
            ),
            (
                " on a topic other than the first",
                group.topic != 0 || spec.producers[0].topic != 0,
            ),
            (".start", group.start != SimTime::ZERO),
            (".write.latency", !group.write_latency.is_zero()),
            (".describe.gap", !group.describe_gap.is_zero()),
            (".state.version", group.written_before_upgrade),
        ],
    )?;

    let times = group.process_times.iter().zip(&group.record_process_times);
    let member_times: String = times
        .map(|(poll, record)| format!("{}:{} ", poll.as_nanos(), record.as_nanos()))
        .collect();
    let load = format!(
        "group.id={}\nmembers={}\nrelease.every={}\nrelease.times={}\nreject.every={}\n\
         fetch.interval.ns={}\ndescribe.interval.ns={}\n",
        group.name,
        member_times,
        group.release_every.unwrap_or(0),
        group.release_times,
        group.reject_every.unwrap_or(0),
        group.fetch_interval.as_nanos(),
        group.describe_interval.as_nanos(),
    );

    let lines = settings.split_inclusive('\n');
    let (brokers, members): (String, String) = lines.partition(|line| line.starts_with("group."));
    Ok(ShareProperties {
        load,
        brokers,
        members,
    })
}

/// The settings of a mirror, as `key=value` lines. Both are empty if the scenario has none.
#[derive(Default)]
struct MirrorProperties {
    /// The lines for `MirrorClients.java`.
    load: String,
    /// The settings of the Connect worker that runs MirrorMaker 2.
    worker: String,
}

/// Translates the scenario's mirror, and rejects its unsupported features.
fn mirror_task(
    scenario: &Scenario,
    spec: &ClusterSpec,
    version: &Version,
) -> Result<MirrorProperties> {
    let Some(mirror) = spec.lag.mirrors.first() else {
        return Ok(Default::default());
    };

    let name = &mirror.name;
    let partition_count = spec.topics[0].partitions.len();
    // Each partition of topic 0 is copied to the same partition of topic 1.
    let whole_topic: Vec<_> = (0..partition_count)
        .map(|number| ((0, number), (1, number)))
        .collect();

    reject(
        &format!("mirror.{name}"),
        &[
            (" before Kafka 2.4", !version.is_at_least(2, 4)),
            // The proxies recognise MirrorMaker 2's clients by the client ids that KAFKA-14838 added.
            (
                " with a latency before Kafka 3.5",
                needs_proxies(spec) && !version.is_at_least(3, 5),
            ),
            (
                " together with a [[share-group]]",
                !spec.lag.share_groups.is_empty(),
            ),
            // The real lag is measured as the difference of the two topics' end offsets. A fault can cause duplicates,
            // which would distort that difference.
            (
                " with several partitions and a fault",
                partition_count > 1 && !spec.faults.is_empty(),
            ),
            (
                ", unless it copies the whole first topic, which the clients use, to the second,",
                mirror.partitions != whole_topic
                    || spec.producers[0].topic != 0
                    || spec.consumers.iter().any(|consumer| consumer.topic != 0),
            ),
            (
                " between topics without message.timestamp.type, whose timestamps are not simulated,",
                partition_count == 1 && spec.topics.iter().any(|topic| topic.timestamps.is_none()),
            ),
        ],
    )?;

    let source = &spec.topics[0].name;
    let target = &spec.topics[1].name;
    let mut settings =
        format!("name={name}\ntopics={source}\ntransforms.rename.replacement={target}\n");
    for (key, value) in Settings::of(&scenario.file().mirrors[0]).to_properties() {
        match key.split('.').collect::<Vec<_>>()[..] {
            // These keys describe the scenario, and are not Kafka settings.
            ["name" | "source" | "target"] | [_, "latency"] => {}
            // `auto.offset.reset` is rejected because the mirror must also copy the warm-up records. Compression is
            // rejected because the test records consist of zeros.
            ["consumer" | "producer" | "tasks" | "offset", ..]
                if !key.ends_with(".offset.reset") && !key.contains(".compression.") =>
            {
                settings += &format!("{key}={value}\n");
            }
            _ => return unsupported(format!("mirror.{name}.{key}")),
        }
    }

    Ok(MirrorProperties {
        load: format!("target={target}\npartitions={partition_count}\n"),
        worker: settings,
    })
}
