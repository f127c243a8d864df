//! Builds a cluster in a steady state from its specification.

use super::fault::Fault;
use super::quorum::Quorum;
use super::route::context;
use super::{Cluster, view};
use crate::clients::producer::Producer;
use crate::clients::{MirrorTask, ShareGroup};
use crate::engine::{Scheduler, SimDuration, SimTime, Streams};
use crate::environment::Environment;
use crate::event::{Evidence, NoObserver, Observer, RecordEvent};
use crate::hardware::machine::Machine;
use crate::hardware::network::{Network, Peer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::history::{CheckerConfig, FaultInfo, Outages, PartitionInfo, ProducerInfo};
use crate::monitor::Monitor;
use crate::protocol::client::{Leader, VersionedLeaders};
use crate::protocol::controller::kraft::BrokerEpoch;
use crate::protocol::controller::{BrokerIndex, Controller, PartitionIndex};
use crate::protocol::membership::LagLimits;
use crate::protocol::node::{
    Arena, Broker, CLOCK_AT_START_MS, Config, Consumer, ControllerNode, Host, Pace,
    PartitionConfig, PartitionSegments, Proposal, ReadLimit, Replica, ReplicaIndex, fetcher_number,
    setup,
};
use crate::protocol::partition::Epochs;
use crate::protocol::profile::Defect;
use crate::protocol::records::Records;
use crate::protocol::{
    FollowerState, LeaderSettings, LogOffsets, Offset, PartitionLeader, ReplicaSet, TermId, TimeMs,
    UNKNOWN_OFFSET,
};
use crate::spec::{
    ClusterSpec, EarlierTerms, FaultSpec, Node, PartitionSpec, PartitionStart, REPLICAS_MAX,
    SpecError, Target, TimerPhases,
};
use crate::timestamps::Timestamps;

/// A replica's log and role, and the term of its last record. A term is the run of records that
/// one leader appended in one epoch.
type ReplicaState = (PartitionLeader<REPLICAS_MAX>, TermId);

impl Cluster {
    pub(crate) fn new(spec: &ClusterSpec, seed: u64) -> Result<Cluster, SpecError> {
        spec.check()?;
        let (streams, config, mut arena) = (Streams::new(seed), config(spec), Arena::default());
        let longest_run = spec.duration + spec.settling_limit();
        let assigned = spec.partitions().map(|partition| partition.replicas.len());
        let (mut controller, epochs) = setup::controller(&config, assigned);
        let (mut replicas, mut leaders) = (vec![Vec::new(); config.brokers], Vec::new());
        for (partition, (topic, number)) in PartitionIndex::enumerate(spec.all_partitions()) {
            let partition_spec = &topic.partitions[number];
            let stored = topic.stored_records(number);
            let mut stored_term = TermId::EMPTY;
            if stored > 0 {
                let (bytes, rule) = (topic.storage.record_bytes, spec.profile.fetch_size_rule);
                stored_term = arena.records.begin_stored(bytes, rule);
            }
            if let Some(limits) = topic.retention_within(longest_run) {
                let segments = PartitionSegments::new(limits, stored, topic.timestamps.is_some());
                arena.segments.insert(partition, segments);
            }
            let hosts = &config.partitions[partition].hosts;
            let states = initial_states(
                partition_spec,
                &config.partitions[partition],
                &config,
                (stored_term, stored),
                &mut arena.records,
            );
            let partition_epochs =
                set_isr(&mut controller, partition, &states[0].0, &epochs, &config);
            leaders.push(Leader {
                broker: hosts[0].broker.0.into(),
                epoch: partition_epochs.leader,
            });
            for (slot, host) in hosts.iter().enumerate() {
                let replica = Replica::new(partition, slot, &config, CLOCK_AT_START_MS);
                replicas[host.broker].push(match states.get(slot) {
                    Some((state, term)) => replica
                        .with_state(state.clone(), *term, partition_epochs, &mut arena.records)
                        .with_checkpoint(stored),
                    None => replica,
                });
            }
        }
        // The controller has been running, so its periodic checks are not aligned with the start.
        // Running them once at a random time before 0 sets their phase. KRaft checks sessions every
        // eighth of the session timeout; with ZooKeeper the phase is drawn from half of it.
        let period = config.session_timeout()
            / if spec.profile.controller.has_zookeeper() {
                2
            } else {
                8
            };
        controller.run_tasks(-TimeMs::from(
            streams
                .stream("controller", "check phase")
                .duration_up_to(period),
        ));
        let phases = spec.timer_phases;
        if phases == TimerPhases::Random {
            controller.set_phases(|task, period| {
                phases
                    .first(&streams, "controller", task, period.to_duration())
                    .into()
            });
        }
        controller.take_records();
        let offset = controller.next_offset() - 1;
        // The metadata version is this offset, but at least 1: clients use 0 for "no metadata".
        arena.metadata = VersionedLeaders::new(offset.max(1) as u32, leaders);

        let check_period = spec
            .replication
            .isr_check_period
            .map(SimDuration::from)
            .unwrap_or_else(|| {
                let lag_ms = TimeMs::from(spec.replication.replica_lag_time_max);
                spec.profile.rules().check_period(lag_ms).to_duration()
            });
        let network = Network::new(spec, streams);
        let producers = (0..spec.producers.len())
            .map(|id| {
                Producer::new(
                    spec,
                    id as u32,
                    network.first_link(id),
                    arena.metadata.newest(),
                    &streams,
                )
            })
            .collect();
        let mirrors = (0..spec.lag.mirrors.len())
            .flat_map(|it| MirrorTask::all(it, spec, &network, &streams))
            .collect();
        let brokers: Vec<_> = (0..)
            .zip(replicas)
            .map(|(id, replicas)| Broker::running(BrokerIndex(id), replicas, &epochs, offset))
            .collect();
        let environment = Environment {
            scheduler: Scheduler::default(),
            network,
            machines: spec
                .brokers
                .iter()
                .map(|broker| {
                    Machine::new(broker, &spec.replication, check_period, phases, &streams)
                })
                .collect(),
            leaders: vec![Default::default(); config.partitions.len()],
            monitor: Monitor::new(spec, &config, &brokers),
            races: [(NodeId::Controller, streams.stream("controller", "races"))].into(),
            timestamps: Timestamps::new(spec),
            notifications: Default::default(),
            share_groups: Default::default(),
        };
        let mut cluster = Cluster {
            spec: spec.clone(),
            controller: ControllerNode::new(controller, config.brokers),
            quorum: Quorum::new(&spec.quorum, &streams),
            mirrors,
            share_groups: Vec::new(),
            config,
            arena,
            brokers,
            producers,
            consumers: Vec::new(),
            operators: Default::default(),
            stalls: Vec::new(),
            has_paused: false,
            last_fault: None,
            is_settling: false,
            faults: spec
                .faults
                .iter()
                .map(|fault| Fault::new(fault, &streams))
                .collect(),
            environment,
        };
        cluster.place_voters();
        cluster.start_lag_timers();
        for index in 0..spec.lag.share_groups.len() as u16 {
            cluster.share(&mut NoObserver, |groups, cx| {
                groups.push(ShareGroup::new(index, spec, &streams, cx))
            });
        }
        cluster.keep_batch_sizes();
        cluster.set_throttles();
        cluster.start(spec, &streams);
        Ok(cluster)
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
                Peer::Controller | Peer::Fetcher(..) => false,
            };
            if is_open {
                self.brokers[broker].accept(connection);
            }
        }
    }

    /// Connects the nodes, and schedules their first events.
    fn start(&mut self, spec: &ClusterSpec, streams: &Streams) {
        let observer = &mut NoObserver;
        let first =
            |actor: &str, timer, period| spec.timer_phases.first(streams, actor, timer, period);
        for (id, broker_spec) in (0..).map(BrokerIndex).zip(&spec.brokers) {
            let (actor, settings) = (format!("broker {}", broker_spec.id), &spec.replication);
            let random_phase = || {
                streams
                    .stream(&actor, "heartbeat phase")
                    .duration_up_to(self.config.heartbeat_interval())
            };
            let first_heartbeat =
                SimTime::ZERO + broker_spec.heartbeat_phase.unwrap_or_else(random_phase);
            let checkpoint = first(
                &actor,
                "checkpoint",
                settings.high_watermark_checkpoint_interval,
            );
            let cleanup = spec.first_retention_check(streams, broker_spec.id);
            self.broker(id, observer, |broker, cx| {
                broker.begin(first_heartbeat, checkpoint, cleanup, cx)
            });
        }
        for (producer, own) in self.producers.iter_mut().zip(&spec.producers) {
            let refresh = spec.first_refresh(streams, &own.name, own.settings.metadata_max_age);
            producer.start(refresh, &mut context!(self, observer));
        }
        for (id, consumer_spec) in (0..).zip(&spec.consumers) {
            let partitions: Vec<_> = match spec.lag.task_of_consumer(id) {
                Some(task) => self.mirrors[task]
                    .first_needed()
                    .map(|it| it.0 as u32)
                    .collect(),
                None => spec
                    .select_partitions(consumer_spec.topic, consumer_spec.partition)
                    .collect(),
            };
            let logs =
                Vec::from_iter(partitions.into_iter().map(PartitionIndex).map(|partition| {
                    let leader = view!(self).replica(partition, 0);
                    (partition, leader.term(), leader.log().high_watermark)
                }));
            let link = self
                .environment
                .network
                .first_link(spec.producers.len() + id as usize);
            let pace = match spec.lag.task_of_consumer(id) {
                Some(_) => Pace::Polled,
                None => Pace::PerRecord(consumer_spec.record_time),
            };
            let max_age = consumer_spec.client.consumer.metadata_max_age;
            let refresh = spec.first_refresh(streams, &consumer_spec.name, max_age);
            let races = streams.stream(&consumer_spec.name, "connections");
            self.environment.races.insert(NodeId::Consumer(id), races);
            let consumer = context!(self, observer).call(NodeId::Consumer(id), |cx| {
                Consumer::new(id, link, consumer_spec.client, pace, &logs, refresh, cx)
            });
            self.consumers
                .push(consumer.starting_at(consumer_spec.start));
        }
        self.accept_clients();
        let mut fetchers_started = vec![0; spec.brokers.len()];
        for (partition, partition_spec) in spec.partitions().enumerate() {
            for slot in 1..partition_spec.replicas.len() {
                let hosts = &self.config.partitions[partition].hosts;
                let Host {
                    broker: id,
                    replica,
                } = hosts[slot];
                let leader = hosts[0].broker;
                self.broker(id, observer, |broker, cx| {
                    let fetcher = broker.assign_fetcher(replica, leader, cx);
                    if fetcher.index() == fetchers_started[id] {
                        fetchers_started[id] += 1;
                        broker.start_fetcher(fetcher, spec.brokers[id].first_fetch, cx);
                    }
                });
            }
        }
        let Environment {
            scheduler,
            machines,
            ..
        } = &mut self.environment;
        (0..).zip(machines).for_each(|(id, machine)| {
            scheduler.schedule(machine.next_check, Scheduled::IsrCheck(BrokerIndex(id)))
        });
        (0..)
            .zip(&self.faults)
            .for_each(|(index, fault)| fault.schedule(index, scheduler));
        for (index, mirror) in self.mirrors.iter_mut().enumerate() {
            mirror.schedule(index, scheduler);
        }
        (0..spec.lag.tasks()).for_each(|task| self.mirror(task, observer, MirrorTask::seek));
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
                mirror_sources: spec
                    .copied_by(id)
                    .map(|(from, to)| (to.partition, from))
                    .collect(),
            });
        CheckerConfig {
            duration: spec.duration,
            quiet_time: spec.quiet_time(),
            outage_threshold: spec.outage_threshold,
            observes_commits: true,
            partitions: partitions.collect(),
            producers: producers.collect(),
            faults: spec
                .faults
                .iter()
                .map(|fault| self.fault_info(fault))
                .collect(),
        }
    }

    fn fault_info(&self, fault: &FaultSpec) -> FaultInfo {
        let mut controllers = Vec::new();
        for voter in &self.spec.quorum.voters {
            if let Node::Broker(id) = voter.node {
                controllers.push(id);
            } else if voter.faults.contains(&fault.name) {
                controllers.extend(fault.effect.target().iter().flat_map(Target::ids));
            }
        }

        let length = fault.effect.length();
        let has_length = !length.is_zero() && !fault.effect.is_operation();
        FaultInfo {
            length: has_length.then_some(length),
            controllers,
        }
    }

    /// Gives the invariants the outages of an earlier run with the same seed. Call it before the run.
    pub(crate) fn set_outages(&mut self, outages: &Outages) {
        self.environment.monitor.set_outages(outages);
    }

    pub(crate) fn emit_initial_state(&mut self, observer: &mut dyn Observer) {
        self.environment
            .monitor
            .emit_initial_state(view!(self), observer);
        for (partition, (topic, number)) in PartitionIndex::enumerate(self.spec.all_partitions()) {
            let term = view!(self).replica(partition, 0).term();
            for span in self
                .arena
                .records
                .history
                .spans(term, 0..topic.stored_records(number))
            {
                observer.emit(SimTime::ZERO, RecordEvent::Stored { partition, span });
            }
        }
        // A broker with scripted fetches stops fetching permanently, which counts as a fault
        // without an end.
        if self
            .spec
            .brokers
            .iter()
            .any(|broker| broker.fetch_arrivals.is_some())
            && !self.faults.is_empty()
        {
            observer.emit(SimTime::ZERO, Evidence::DisturbanceBegan);
        }
    }
}

fn config(spec: &ClusterSpec) -> Config {
    let settings = spec.replication;
    let (mut partitions, mut replica_counts) = (Vec::new(), vec![0; spec.brokers.len()]);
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
            let [max_message_bytes, segment_bytes] = topic.batch_limits(&settings);
            partitions.push(PartitionConfig {
                hosts: hosts.collect(),
                min_insync_replicas: partition
                    .min_insync_replicas
                    .unwrap_or(settings.min_insync_replicas),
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

fn read_limits(spec: &ClusterSpec) -> Vec<ReadLimit> {
    let mut limits = Vec::new();
    for broker in &spec.brokers {
        let times = broker.fetch_arrivals.iter().flatten();
        limits.extend(
            times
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
    spec.streams()
        .for_each(|it| is_written[it.partition] = true);
    let written = partitions.iter_mut().zip(is_written);
    let written = Vec::from_iter(written.filter_map(|(partition, is)| is.then_some(partition)));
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
/// epoch. `epochs` holds the broker epochs, indexed by `BrokerIndex`.
fn set_isr(
    controller: &mut Controller,
    partition: PartitionIndex,
    leader: &PartitionLeader<REPLICAS_MAX>,
    epochs: &[BrokerEpoch],
    config: &Config,
) -> Epochs {
    if leader.isr() == leader.replicas() {
        return Epochs {
            leader: 0,
            partition: 0,
        };
    }
    let (broker, isr) = (config.partitions[partition].hosts[0].broker, leader.isr());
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
        epochs[broker.index()],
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
/// `stored_term`.
fn initial_states(
    spec: &PartitionSpec,
    config: &PartitionConfig,
    cluster: &Config,
    (stored_term, stored): (TermId, Offset),
    records: &mut Records,
) -> Vec<ReplicaState> {
    let (clock, all) = (CLOCK_AT_START_MS, ReplicaSet::first(spec.replicas.len()));
    let states = setup::replicas(config, all.len(), stored);
    let mut states = Vec::from_iter(states.map(|state| (state, stored_term)));
    let ([(leader, term)], followers) = states
        .split_first_chunk_mut()
        .expect("a partition has a replica");
    let mut isr = all;
    if let PartitionStart::ElectedAfter(earlier) = &spec.start {
        let EarlierTerms {
            log_end_offset,
            high_watermark,
            ..
        } = **earlier;
        *term = records.begin(TermId::EMPTY, 0, -1);
        isr = earlier.isr;
        leader.set_log(LogOffsets {
            log_end_offset,
            high_watermark,
        });
        for (state, follower_term) in followers {
            let (slot, follower) = (state.slot(), earlier.followers[state.slot()]);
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
            *follower_term = records.history.at(*term, follower.log_end_offset);
        }
    }
    let settings = cluster.leader_settings(config.min_insync_replicas);
    leader.become_leader(&settings, isr, clock);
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
