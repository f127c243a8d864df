//! Builds a cluster in a steady state from its specification.
//!
//! A run does not simulate the start-up of the cluster. At time 0 the brokers are registered, and the first
//! replica of each partition leads. Each periodic timer is somewhere in its period; that point is its *phase*.
//!
//! [`Cluster::new`] creates the partitions, the controller, the brokers and most clients. [`Cluster::start`] then
//! adds the consumers, connects the nodes and schedules their first events.

use super::route::context;
use super::voters::Voters;
use super::{Cluster, view};
use crate::clients::producer::ProducerApplication;
use crate::clients::{MirrorTask, ShareGroup};
use crate::engine::{Scheduler, SimDuration, SimTime, Streams};
use crate::environment::Environment;
use crate::event::{Evidence, NoObserver, Observer, RecordEvent};
use crate::faults::Faults;
use crate::hardware::machine::Machine;
use crate::hardware::network::{Network, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::history::{
    CheckerConfig, ConsumerInfo, DeliveryLimits, Outages, PartitionInfo, ProducerInfo,
};
use crate::monitor::Monitor;
use crate::spec::{
    BatchLimits, ClusterSpec, ConsumerSpec, EarlierEpochs, PartitionSpec, PartitionStart,
    REPLICAS_MAX, SpecError, TimerPhases,
};
use crate::timestamps::Timestamps;
use crate::view::LogVersions;
use isrlab_protocol::client::{Leader, OffsetReset, VersionedLeaders};
use isrlab_protocol::controller::kraft::BrokerEpoch;
use isrlab_protocol::controller::{BrokerIndex, Controller, PartitionIndex};
use isrlab_protocol::log::Span;
use isrlab_protocol::membership::LagLimits;
use isrlab_protocol::node::{
    Arena, Broker, CLOCK_AT_START_MS, Config, Consumer, ControllerNode, Host, InitialLog, Pace,
    PartitionConfig, PartitionSegments, Proposal, ReadLimit, Replica, ReplicaIndex, fetcher_number,
    setup,
};
use isrlab_protocol::partition::Epochs;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::records::Records;
use isrlab_protocol::{
    FollowerState, LeaderSettings, LogOffsets, Offset, PartitionLeader, ReplicaSet, StintId,
    TimeMs, UNKNOWN_OFFSET,
};

/// A KRaft controller checks the sessions this many times per session timeout.
const KRAFT_CHECKS_PER_SESSION: u64 = 8;
/// With ZooKeeper, the phase of the session check is drawn as if there were this many per session timeout.
const ZOOKEEPER_CHECKS_PER_SESSION: u64 = 2;

/// The slot of each partition's leader at time 0. A slot is a position in the partition's list of replicas.
const LEADER_SLOT: usize = 0;

/// The leader epoch of records from before the election with which a scenario starts.
const EARLIER_EPOCH: i32 = -1;

/// A replica's log and role, and the stint of its last record. A stint is the run of records that
/// one leader appended in one epoch.
type ReplicaState = (PartitionLeader<REPLICAS_MAX>, StintId);

/// All partitions at time 0.
struct InitialPartitions {
    /// The replicas that each broker hosts.
    replicas: Vec<Vec<Replica>>,
    /// The leader of each partition, as clients know it.
    leaders: Vec<Leader>,
}

impl Cluster {
    /// Builds the cluster at time 0, with its first events scheduled. Fails if `spec` is invalid.
    pub(crate) fn new(spec: &ClusterSpec, seed: u64) -> Result<Cluster, SpecError> {
        spec.check()?;
        let streams = Streams::new(seed);
        let config = config(spec);
        let mut arena = Arena::default();

        let replica_counts = spec.partitions().map(|partition| partition.replicas.len());
        let (mut controller, broker_epochs) = setup::controller(&config, replica_counts);
        let partitions =
            create_partitions(spec, &config, &mut controller, &broker_epochs, &mut arena);
        set_controller_phases(&mut controller, spec, &config, &streams);

        // Every node starts with the metadata so far, so none of these records has to be sent.
        controller.take_records();
        let offset = controller.next_offset() - 1;
        // The metadata version is this offset, but at least 1: clients use 0 for "no metadata".
        arena.metadata = VersionedLeaders::new(offset.max(1) as u32, partitions.leaders);

        let network = Network::new(spec, streams);
        let producers = create_producers(spec, &network, &arena.metadata, &streams);
        let mirrors = (0..spec.lag.mirrors.len())
            .flat_map(|mirror| MirrorTask::all(mirror, spec, &network, &streams))
            .collect();
        let mut brokers: Vec<_> = (0..)
            .zip(partitions.replicas)
            .map(|(index, replicas)| {
                Broker::running(BrokerIndex(index), replicas, &broker_epochs, offset)
            })
            .collect();
        if spec.has_warm_producers {
            brokers.iter_mut().for_each(Broker::assume_earlier_writes);
        }
        let environment = create_environment(spec, &config, network, &brokers, &streams);

        let faults = Faults::new(spec, &brokers, &streams);
        let mut cluster = Cluster {
            spec: spec.clone(),
            controller: ControllerNode::new(controller, config.brokers),
            voters: Voters::new(spec, &streams),
            host: None,
            mirrors,
            share_groups: Vec::new(),
            config,
            arena,
            brokers,
            producers,
            consumers: Vec::new(),
            probe: None,
            may_defer: false,
            is_settling: false,
            faults,
            environment,
        };
        cluster.start(spec, &streams);
        Ok(cluster)
    }

    /// Connects the nodes, and schedules their first events.
    ///
    /// The order of the steps matters: events of the same time run in the order in which they were scheduled.
    fn start(&mut self, spec: &ClusterSpec, streams: &Streams) {
        self.choose_host(streams);
        if self.voters.exist() || self.host.is_some() {
            self.environment.schedule_check();
        }
        self.quorum(&mut NoObserver).start_voters();
        self.start_lag_timers();
        self.start_share_groups(spec, streams);
        self.keep_batch_sizes();
        self.set_throttles();

        self.start_brokers(spec, streams);
        self.start_producers(spec, streams);
        for (index, consumer_spec) in (0..).zip(&spec.consumers) {
            self.start_consumer(index, consumer_spec, spec, streams);
        }
        self.accept_clients();
        self.start_fetchers(spec);

        self.schedule_isr_checks_and_faults();
        self.controller(&mut NoObserver, ControllerNode::set_first_timer);
        self.start_mirrors(spec);
    }

    fn start_share_groups(&mut self, spec: &ClusterSpec, streams: &Streams) {
        for index in 0..spec.lag.share_groups.len() as u16 {
            self.share(&mut NoObserver, |groups, cx| {
                groups.push(ShareGroup::new(index, spec, streams, cx))
            });
        }
    }

    /// Sets each broker's timers for heartbeats, checkpoints and retention.
    fn start_brokers(&mut self, spec: &ClusterSpec, streams: &Streams) {
        for (index, broker_spec) in (0..).map(BrokerIndex).zip(&spec.brokers) {
            let actor = format!("broker {}", broker_spec.id);
            let random_phase = || {
                streams
                    .stream(&actor, "heartbeat phase")
                    .duration_up_to(self.config.heartbeat_interval())
            };
            let first_heartbeat =
                SimTime::ZERO + broker_spec.heartbeat_phase.unwrap_or_else(random_phase);

            let interval = spec.replication.high_watermark_checkpoint_interval;
            let first_checkpoint = spec
                .timer_phases
                .first(streams, &actor, "checkpoint", interval);
            let first_cleanup = spec.first_retention_check(streams, broker_spec.id);
            self.broker(index, &mut NoObserver, |broker, cx| {
                broker.begin(first_heartbeat, first_checkpoint, first_cleanup, cx)
            });
        }
    }

    fn start_producers(&mut self, spec: &ClusterSpec, streams: &Streams) {
        let observer = &mut NoObserver;
        for (producer, producer_spec) in self.producers.iter_mut().zip(&spec.producers) {
            let max_age = producer_spec.settings.metadata_max_age;
            let refresh = spec.first_refresh(streams, &producer_spec.name, max_age);
            producer.start(refresh, &mut context!(self, observer));
        }
    }

    /// Adds the next consumer. If it belongs to a mirror's task, that task decides its partitions and its pace.
    fn start_consumer(
        &mut self,
        index: u32,
        consumer_spec: &ConsumerSpec,
        spec: &ClusterSpec,
        streams: &Streams,
    ) {
        let mirror_task = spec.lag.task_of_consumer(index);
        let partitions: Vec<_> = match mirror_task {
            Some(task) => self.mirrors[task]
                .first_needed()
                .map(|(partition, _)| partition as u32)
                .collect(),
            None => spec
                .select_partitions(consumer_spec.topic, consumer_spec.partition)
                .collect(),
        };
        let logs: Vec<_> = partitions
            .into_iter()
            .map(PartitionIndex)
            .map(|partition| {
                let leader = view!(self).replica(partition, LEADER_SLOT);
                InitialLog {
                    partition,
                    stint: leader.stint(),
                    high_watermark: leader.log().high_watermark,
                }
            })
            .collect();

        // The network numbers the producers first, and then the consumers.
        let client = spec.producers.len() + index as usize;
        let link = self.environment.network.first_link(client);
        let pace = match mirror_task {
            Some(_) => Pace::Polled,
            None => Pace::PerRecord(consumer_spec.record_time),
        };
        let max_age = consumer_spec.client.consumer.metadata_max_age;
        let refresh = spec.first_refresh(streams, &consumer_spec.name, max_age);

        let node = NodeId::Consumer(index);
        let races = streams.stream(&consumer_spec.name, "connections");
        self.environment.races.insert(node, races);
        let observer = &mut NoObserver;
        let consumer = context!(self, observer).call(node, |cx| {
            Consumer::new(index, link, consumer_spec.client, pace, &logs, refresh, cx)
        });
        self.consumers
            .push(consumer.starting_at(consumer_spec.start));
    }

    /// Gives the brokers their ends of the connections that clients have at the start.
    fn accept_clients(&mut self) {
        for (connection, link) in self.environment.network.links() {
            let broker = link.broker;
            let is_open = match link.peer {
                Peer::Producer(id) => self.producers[id as usize]
                    .client
                    .is_connected(broker.index()),
                Peer::Consumer(id) => self.consumers[id as usize].is_connected(broker),
                Peer::Member(group, id) => self.share_groups[usize::from(group)]
                    .member(id)
                    .client
                    .is_connected(broker),
                Peer::Controller | Peer::Fetcher(..) | Peer::Raft(..) | Peer::Voter(_) => false,
            };
            if is_open {
                self.brokers[broker].accept(connection);
            }
        }
    }

    /// Assigns each follower to a fetcher. Followers can share one, which starts with the first of them.
    fn start_fetchers(&mut self, spec: &ClusterSpec) {
        let observer = &mut NoObserver;
        let mut fetchers_started = vec![0; spec.brokers.len()];
        for (partition, partition_spec) in spec.partitions().enumerate() {
            for slot in LEADER_SLOT + 1..partition_spec.replicas.len() {
                let hosts = &self.config.partitions[partition].hosts;
                let Host {
                    broker: follower,
                    replica,
                } = hosts[slot];
                let leader = hosts[LEADER_SLOT].broker;

                self.broker(follower, observer, |broker, cx| {
                    let fetcher = broker.assign_fetcher(replica, leader, cx);
                    // A broker numbers its fetchers in the order of their creation.
                    let is_new = fetcher.index() == fetchers_started[follower];
                    if is_new {
                        fetchers_started[follower] += 1;
                        broker.start_fetcher(fetcher, spec.brokers[follower].first_fetch, cx);
                    }
                });
            }
        }
    }

    fn schedule_isr_checks_and_faults(&mut self) {
        let scheduler = &mut self.environment.scheduler;
        for (broker, machine) in (0..).map(BrokerIndex).zip(&self.environment.machines) {
            scheduler.schedule(machine.next_check, Scheduled::IsrCheck(broker));
        }
        self.faults.schedule(scheduler);
    }

    fn start_mirrors(&mut self, spec: &ClusterSpec) {
        for (index, task) in self.mirrors.iter_mut().enumerate() {
            task.schedule(index, &mut self.environment.scheduler);
        }
        for task in 0..spec.lag.tasks() {
            self.mirror(task, &mut NoObserver, MirrorTask::seek);
        }
    }

    /// Returns the settings that decide which guarantees the history checker expects.
    pub(crate) fn checker_config(&self) -> CheckerConfig {
        let spec = &self.spec;
        let partitions = self
            .config
            .partitions
            .iter()
            .map(|partition| PartitionInfo {
                brokers: partition
                    .hosts
                    .iter()
                    .map(|host| spec.brokers[host.broker].id)
                    .collect(),
                min_insync_replicas: partition.min_insync_replicas,
            });

        let producers = (0..)
            .zip(&spec.producers)
            .map(|(id, producer)| ProducerInfo {
                partitions: spec.partitions_written_by(id),
                acks: producer.settings.acks,
                is_idempotent: producer.settings.enable_idempotence,
                linger: producer.settings.linger,
                retry_time: producer.settings.retry_time(),
                deadline: producer
                    .settings
                    .rules
                    .delivery_timeout
                    .then_some(DeliveryLimits {
                        delivery_timeout: producer.settings.delivery_timeout,
                        max_block: producer.settings.max_block,
                        scan_interval: producer.settings.rules.request_scan_interval(),
                    }),
                mirror_sources: spec
                    .copied_by(id)
                    .map(|(from, to)| (to.partition, from))
                    .collect(),
            });

        let consumers = spec
            .application_consumers()
            .iter()
            .map(|consumer| ConsumerInfo {
                partitions: spec.select_partitions(consumer.topic, consumer.partition),
                start: consumer.start,
                fetch_max_wait: consumer.client.consumer.fetch_max_wait,
            });

        CheckerConfig {
            duration: spec.duration,
            quiet_time: spec.quiet_time(),
            outage_threshold: spec.outage_threshold,
            observes_commits: true,
            has_elr: spec.profile.has_elr(),
            partitions: partitions.collect(),
            producers: producers.collect(),
            consumers: consumers.collect(),
        }
    }

    /// Gives the invariants the outages of an earlier run with the same seed. Call it before the run.
    pub(crate) fn set_outages(&mut self, outages: &Outages) {
        self.environment.monitor.set_outages(outages);
    }

    /// Reports the logs and leaders at time 0. Call it before the run.
    pub(crate) fn emit_initial_state(&mut self, observer: &mut dyn Observer) {
        self.environment
            .monitor
            .emit_initial_state(view!(self), observer);

        for (partition, (topic, number)) in PartitionIndex::enumerate(self.spec.all_partitions()) {
            let stint = view!(self).replica(partition, LEADER_SLOT).stint();
            let stored = 0..topic.stored_records(number);
            for span in self.arena.records.history.spans(stint, stored) {
                observer.emit(SimTime::ZERO, RecordEvent::Stored { partition, span });
            }
        }

        self.emit_wanted_offsets(observer);

        // A broker with scripted fetches stops fetching permanently, which counts as a fault
        // without an end.
        let has_scripted_fetches = self
            .spec
            .brokers
            .iter()
            .any(|broker| broker.fetch_arrivals.is_some());
        if has_scripted_fetches && !self.spec.faults.is_empty() {
            observer.emit(SimTime::ZERO, Evidence::DisturbanceBegan);
        }
    }

    /// Reports the first offset that each consumer of an application wants, even if it never reaches a broker.
    fn emit_wanted_offsets(&self, observer: &mut dyn Observer) {
        let spec = &self.spec;
        for (consumer, reader) in (0..).zip(spec.application_consumers()) {
            let first_partition = spec.partitions_of(reader.topic).start;
            for index in spec.select_partitions(reader.topic, reader.partition) {
                let number = (index - first_partition) as usize;
                let from = match reader.client.consumer.auto_offset_reset {
                    OffsetReset::Earliest => 0,
                    // A consumer that starts later learns the latest offset from a leader.
                    OffsetReset::Latest if reader.start > SimTime::ZERO => continue,
                    OffsetReset::Latest => spec.topics[reader.topic].stored_records(number),
                };

                let wanted = RecordEvent::Wanted {
                    consumer,
                    partition: PartitionIndex(index),
                    from,
                    resumes_at: from,
                };
                observer.emit(SimTime::ZERO, wanted);
            }
        }
    }
}

/// Creates the replicas of all partitions. Puts their stored records into `arena`, and gives the controller
/// their ISRs. `broker_epochs` holds the epoch of each broker.
fn create_partitions(
    spec: &ClusterSpec,
    config: &Config,
    controller: &mut Controller,
    broker_epochs: &[BrokerEpoch],
    arena: &mut Arena,
) -> InitialPartitions {
    let longest_run = spec.duration + spec.settling_limit();
    let mut replicas: Vec<Vec<Replica>> = vec![Vec::new(); config.brokers];
    let mut leaders = Vec::new();

    for (partition, (topic, number)) in PartitionIndex::enumerate(spec.all_partitions()) {
        let stored = topic.stored_records(number);
        let stored_stint = if stored > 0 {
            let rule = spec.profile.fetch_size_rule;
            arena.records.begin_stored(topic.storage.record_bytes, rule)
        } else {
            StintId::EMPTY
        };
        if let Some(limits) = topic.retention_within(longest_run) {
            let stored_records = Span {
                stint: stored_stint,
                start: 0,
                end: stored,
            };
            let has_clocks = topic.timestamps.is_some();
            let segments =
                PartitionSegments::new(limits, stored_records, &spec.profile, has_clocks);
            arena.segments.insert(partition, segments);
        }

        let hosts = &config.partitions[partition].hosts;
        let states = initial_states(
            &topic.partitions[number],
            &config.partitions[partition],
            config,
            stored_stint,
            stored,
            &mut arena.records,
        );
        let (leader, _) = &states[LEADER_SLOT];
        let partition_epochs = set_isr(controller, partition, leader, broker_epochs, config);
        leaders.push(Leader {
            broker: hosts[LEADER_SLOT].broker.0.into(),
            epoch: partition_epochs.leader,
        });

        for (slot, host) in hosts.iter().enumerate() {
            let replica = Replica::new(partition, slot, config, CLOCK_AT_START_MS);
            replicas[host.broker].push(match states.get(slot) {
                Some((state, stint)) => replica
                    .with_state(state.clone(), *stint, partition_epochs, &mut arena.records)
                    .with_checkpoint(stored),
                // Only a later reassignment uses this replica.
                None => replica,
            });
        }
    }
    InitialPartitions { replicas, leaders }
}

/// Shifts the controller's periodic tasks. The controller has been running, so they are not aligned with time 0.
fn set_controller_phases(
    controller: &mut Controller,
    spec: &ClusterSpec,
    config: &Config,
    streams: &Streams,
) {
    let checks_per_session = if spec.profile.controller.has_zookeeper() {
        ZOOKEEPER_CHECKS_PER_SESSION
    } else {
        KRAFT_CHECKS_PER_SESSION
    };
    let check_period = config.session_timeout() / checks_per_session;

    // Running the tasks once at a random time before 0 sets their phase.
    let since_check = streams
        .stream("controller", "check phase")
        .duration_up_to(check_period);
    controller.run_tasks(-TimeMs::from(since_check));

    let phases = spec.timer_phases;
    if phases == TimerPhases::Random {
        controller.set_phases(|task, period| {
            phases
                .first(streams, "controller", task, period.to_duration())
                .into()
        });
    }
}

fn create_producers(
    spec: &ClusterSpec,
    network: &Network,
    metadata: &VersionedLeaders,
    streams: &Streams,
) -> Vec<ProducerApplication> {
    (0..spec.producers.len())
        .map(|index| {
            let link = network.first_link(index);
            ProducerApplication::new(spec, index as u32, link, metadata.newest(), streams)
        })
        .collect()
}

/// Creates everything outside the nodes. The scheduler is still empty.
fn create_environment(
    spec: &ClusterSpec,
    config: &Config,
    network: Network,
    brokers: &[Broker],
    streams: &Streams,
) -> Environment {
    let check_period = isr_check_period(spec);
    let phases = spec.timer_phases;
    let machines = spec
        .brokers
        .iter()
        .map(|broker| Machine::new(broker, &spec.replication, check_period, phases, streams));

    Environment {
        scheduler: Scheduler::default(),
        network,
        machines: machines.collect(),
        leaders: vec![Default::default(); config.partitions.len()],
        log_versions: if spec.lag.is_empty() {
            LogVersions::default()
        } else {
            LogVersions::new(config.partitions.len())
        },
        monitor: Monitor::new(spec, config, brokers),
        races: [(NodeId::Controller, streams.stream("controller", "races"))].into(),
        timestamps: Timestamps::new(spec),
        notifications: Default::default(),
        share_groups: Default::default(),
        has_supervisor: spec.supervisor.exists(),
    }
}

/// Returns the time between two ISR checks of a broker: the scenario's value, or else the profile's.
fn isr_check_period(spec: &ClusterSpec) -> SimDuration {
    if let Some(period) = spec.replication.isr_check_period {
        return SimDuration::from(period);
    }
    let lag_ms = TimeMs::from(spec.replication.replica_lag_time_max);
    spec.profile.rules().check_period(lag_ms).to_duration()
}

/// Resolves the settings, and places every replica that exists at some time of the run.
fn config(spec: &ClusterSpec) -> Config {
    let settings = spec.replication;
    let mut partitions = Vec::new();
    let mut replica_counts = vec![0; spec.brokers.len()];
    // With this defect, the replicas of a topic's first partition cap `min.insync.replicas` for all its partitions.
    let is_capped = spec.profile.defects.contains(Defect::MinIsrOfPartition0);

    for (index, topic) in spec.topics.iter().enumerate() {
        let first = PartitionIndex(partitions.len() as u32);
        for (number, partition) in topic.partitions.iter().enumerate() {
            let hosts = spec.replicas_ever((index, number)).into_iter().map(|id| {
                let broker = spec.broker_index(id);
                replica_counts[broker] += 1;
                Host {
                    broker,
                    replica: ReplicaIndex(replica_counts[broker] - 1),
                }
            });

            let fetcher = fetcher_number(&topic.name, number as u32, settings.num_replica_fetchers);
            let BatchLimits {
                max_message_bytes,
                segment_bytes,
            } = topic.batch_limits(&settings);
            partitions.push(PartitionConfig {
                hosts: hosts.collect(),
                min_insync_replicas: partition.min_isr(&settings),
                min_isr_capped_by: is_capped.then_some(first),
                unclean_leader_election: partition.allows_unclean_election(&settings),
                fetcher,
                cached_bytes: 0,
                max_message_bytes,
                segment_bytes,
            });
        }
    }
    divide_page_caches(spec, &mut partitions);

    Config {
        profile: spec.profile.clone(),
        settings,
        leader: LeaderSettings {
            lag: LagLimits {
                time_max: TimeMs::from(settings.replica_lag_time_max),
                messages_max: settings.replica_lag_max_messages,
            },
            ..LeaderSettings::with_controller(&spec.profile)
        },
        brokers: spec.brokers.len(),
        partitions,
        read_limits: read_limits(spec),
    }
}

/// Returns the record limits of the followers' scripted fetches.
fn read_limits(spec: &ClusterSpec) -> Vec<ReadLimit> {
    let mut limits = Vec::new();
    for broker in &spec.brokers {
        limits.extend(
            broker
                .fetch_arrivals
                .iter()
                .flatten()
                .zip(&broker.fetch_records)
                .map(|(&from, &records)| ReadLimit {
                    follower: spec.broker_index(broker.id),
                    from,
                    records,
                }),
        );
    }
    limits
}

/// Divides each broker's page cache equally among its partitions that have a producer.
fn divide_page_caches(spec: &ClusterSpec, partitions: &mut [PartitionConfig]) {
    let mut is_written = vec![false; partitions.len()];
    for stream in spec.streams() {
        is_written[stream.partition] = true;
    }
    let mut written = Vec::new();
    for (index, partition) in partitions.iter_mut().enumerate() {
        if is_written[index] {
            written.push(partition);
        }
    }

    let mut counts = vec![0; spec.brokers.len()];
    for host in written.iter().flat_map(|partition| &partition.hosts) {
        counts[host.broker] += 1;
    }

    for partition in written {
        let share =
            |host: &Host| spec.brokers[host.broker].machine.page_cache / counts[host.broker];
        partition.cached_bytes = partition.hosts.iter().map(share).min().unwrap_or(0);
    }
}

/// Gives the controller the initial ISR of a leader. Returns the leader epoch and the partition
/// epoch. `broker_epochs` holds the broker epochs, indexed by `BrokerIndex`.
fn set_isr(
    controller: &mut Controller,
    partition: PartitionIndex,
    leader: &PartitionLeader<REPLICAS_MAX>,
    broker_epochs: &[BrokerEpoch],
    config: &Config,
) -> Epochs {
    if leader.isr() == leader.replicas() {
        return Epochs {
            leader: 0,
            partition: 0,
        };
    }

    // The controller starts with a full ISR, so the leader asks it for the smaller one.
    let broker = config.partitions[partition].hosts[LEADER_SLOT].broker;
    let isr = leader.isr();
    let proposal = Proposal {
        partition,
        leader_epoch: 0,
        partition_epoch: 0,
        isr,
        broker_epochs: Default::default(),
    };
    let altered = ControllerNode::alter(
        controller,
        broker,
        broker_epochs[broker.index()],
        &proposal,
        config,
    );
    let altered = altered.expect("the leader may shrink its ISR");
    Epochs {
        leader: altered.leader_epoch,
        partition: altered.partition_epoch,
    }
}

/// The assigned replicas of a partition at time 0. The first one leads. Each has `stored` records of
/// `stored_stint`.
fn initial_states(
    spec: &PartitionSpec,
    config: &PartitionConfig,
    cluster: &Config,
    stored_stint: StintId,
    stored: Offset,
    records: &mut Records,
) -> Vec<ReplicaState> {
    let clock = CLOCK_AT_START_MS;
    let all = ReplicaSet::first(spec.replicas.len());
    let states = setup::replicas(config, all.len(), stored);
    let mut states: Vec<_> = states.map(|state| (state, stored_stint)).collect();
    let ([(leader, stint)], followers) = states
        .split_first_chunk_mut()
        .expect("a partition has a replica");

    // A scenario can start just after an election, with the logs and follower states from before it.
    let mut isr = all;
    if let PartitionStart::ElectedAfter(earlier) = &spec.start {
        let EarlierEpochs {
            log_end_offset,
            high_watermark,
            ..
        } = **earlier;
        *stint = records.begin(StintId::EMPTY, 0, EARLIER_EPOCH);
        isr = earlier.isr;
        leader.set_log(LogOffsets {
            log_end_offset,
            high_watermark,
        });

        for (state, follower_stint) in followers {
            let slot = state.slot();
            let follower = earlier.followers[slot];
            let last_caught_up = clock - TimeMs::from(follower.caught_up_before);
            let last_fetch_leader_leo = follower.fetched_at_log_end.unwrap_or(UNKNOWN_OFFSET);
            leader.set_follower(
                slot,
                FollowerState {
                    last_caught_up,
                    last_fetch_leader_leo,
                    ..*leader.follower(slot)
                },
            );

            state.set_log(LogOffsets {
                log_end_offset: follower.log_end_offset,
                high_watermark: high_watermark.min(follower.log_end_offset),
            });
            *follower_stint = records.history.at(*stint, follower.log_end_offset);
        }
    }

    let settings = cluster.leader_settings(config.min_insync_replicas);
    leader.become_leader(&settings, isr, clock);

    // The followers of an established leader have just fetched at its log end.
    if spec.start == PartitionStart::Established {
        let caught_up = FollowerState {
            log_end_offset: stored,
            last_caught_up: clock,
            last_fetch_time: clock,
            last_fetch_leader_leo: stored,
        };
        leader
            .follower_slots()
            .for_each(|slot| leader.set_follower(slot, caught_up));
    }
    states
}
