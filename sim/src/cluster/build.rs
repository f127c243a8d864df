//! From the specification to a cluster that is ready to run.

use super::Cluster;
use super::event::{BrokerTimer, Event};
use super::fault::Fault;
use super::measure::summary::RunSummary;
use super::network::Direction;
use super::node::arrivals::ArrivalProcess;
use super::node::broker::{Broker, clock_ms};
use super::node::connection::{Connection, Connections};
use super::node::consumer::Consumers;
use super::node::controller::ControllerNode;
use super::node::controller::Proposal;
use super::node::fetcher::Fetcher;
use super::node::lag::LagActors;
use super::node::leader::Leader;
use super::node::lifecycle::Lifecycle;
use super::node::partition::Partition;
use super::node::producer::Producer;
use super::node::replica::Replica;
use super::node::sizes::Records;
use super::node::timestamps::Timestamps;
use super::observe::observer::NoObserver;
use super::sampler::Sampler;
use super::spec::validate::SpecError;
use super::spec::{Arrivals, ClusterSpec, LinkEnd, LinkSpec};
use crate::engine::{Distribution, Scheduler, SimDuration, SimTime, Streams};
use crate::protocol::client::{Leader as KnownLeader, Leaders, RequestTable};
use crate::protocol::controller::kraft::{
    BrokerEpoch, BrokerHeartbeat, BrokerRegistration, ControllerSettings, TopicSettings,
};
use crate::protocol::controller::{BrokerId, Controller, PartitionIndex};
use crate::protocol::criterion::LagLimits;
use crate::protocol::{Acks, LeaderSettings, ReplicaSet};
use std::collections::BTreeMap;

/// From the moment at which a client gives up its connection to ZooKeeper until it has another one. On recorded
/// brokers, which had one server to choose from, it took 1 to 2 s.
const ZOOKEEPER_RECONNECT: Distribution =
    Distribution::Uniform { min: SimDuration::from_secs(1), max: SimDuration::from_secs(2) };

/// The settings of the leaders of a partition, in the clock's unit, milliseconds.
fn leader_settings(spec: &ClusterSpec, min_insync_replicas: Option<u32>) -> LeaderSettings {
    LeaderSettings {
        lag: LagLimits {
            time_max: spec.replication.replica_lag_time_max.as_millis() as i64,
            messages_max: spec.replication.replica_lag_max_messages,
        },
        min_insync_replicas: min_insync_replicas.unwrap_or(spec.replication.min_insync_replicas),
        ..LeaderSettings::with_controller(&spec.profile)
    }
}

/// The link from a client to a broker: the first override that fits, else the default.
fn link_for<'a>(spec: &'a ClusterSpec, client: &LinkEnd, broker: i32) -> &'a LinkSpec {
    let default = match client {
        LinkEnd::Broker(_) => &spec.links.follower,
        LinkEnd::Client(_) => &spec.links.producer,
    };
    let mut overrides = spec.links.overrides.iter();
    overrides
        .find(|over| over.client == *client && over.broker.is_none_or(|id| id == broker))
        .map_or(default, |over| &over.link)
}

/// The most frequent constant delays between events.
fn frequent_delays(spec: &ClusterSpec) -> impl Iterator<Item = SimDuration> {
    let links = [&spec.links.follower, &spec.links.producer].into_iter();
    let latencies =
        links.flat_map(|link| [link.request_latency, link.response_latency]).filter_map(|latency| {
            match latency {
                Distribution::Constant(latency) => Some(latency),
                _ => None,
            }
        });
    let intervals = spec.producers.iter().filter_map(|producer| match producer.arrivals {
        Arrivals::Constant { interval, .. } => Some(interval),
        _ => None,
    });
    latencies.chain([spec.replication.replica_fetch_wait_max]).chain(intervals)
}

/// Both directions of a connection.
fn directions(link: &LinkSpec, streams: &Streams, actor: &str, to: &str) -> (Direction, Direction) {
    let direction = |latency, what: &str| {
        Direction::new(latency, link.bandwidth, streams, actor, &format!("{what} {to}"))
    };
    (
        direction(link.request_latency, "request latency to"),
        direction(link.response_latency, "response latency from"),
    )
}

impl Cluster {
    pub(crate) fn new(spec: &ClusterSpec, seed: u64) -> Result<Cluster, SpecError> {
        spec.check()?;
        let streams = Streams::new(seed);
        let broker_index: BTreeMap<i32, u32> =
            spec.brokers.iter().enumerate().map(|(index, broker)| (broker.id, index as u32)).collect();
        let period = spec.replication.isr_check_period.unwrap_or_else(|| {
            let lag_ms = spec.replication.replica_lag_time_max.as_millis() as i64;
            SimDuration::from_millis(spec.profile.criterion.rules().check_period(lag_ms) as u64)
        });
        let brokers = spec.brokers.iter().map(|broker| {
            let name = format!("broker {}", broker.id);
            let times = [
                (broker.service_time, "service time"),
                (broker.startup_time, "startup time"),
                (broker.recovery_time, "recovery time"),
                (ZOOKEEPER_RECONNECT, "time to reconnect"),
            ];
            let times = times.map(|(time, purpose)| Sampler::new(time, &streams, &name, purpose));
            let first_check =
                broker.isr_check_first.unwrap_or(SimTime::ZERO + broker.isr_check_phase + period);
            Broker::new(broker.id, times, broker.io_threads, period, first_check)
        });
        let mut cluster = Cluster {
            scheduler: Scheduler::with_frequent_delays(frequent_delays(spec)),
            end: SimTime::ZERO + spec.duration,
            limits: spec.replication,
            answers_new_high_watermarks: spec.profile.answers_when_high_watermark_is_new,
            truncation: spec.profile.follower_truncation,
            fetch_answer: spec.profile.fetch_answer,
            settings: Vec::new(),
            topics: spec.topics.iter().map(|topic| topic.name.clone()).collect(),
            brokers: brokers.collect(),
            paused_brokers: 0,
            partitions: Vec::new(),
            leaders: Vec::new(),
            replicas: Vec::new(),
            replicas_each: 1,
            records: Records::default(),
            metadata: Leaders::default(),
            fetchers: Vec::new(),
            waiting_fetches: 0,
            idle_fetchers: Vec::new(),
            fetcher_index: BTreeMap::new(),
            producers: Vec::new(),
            connections: Connections::default(),
            consumers: Consumers::default(),
            requests: RequestTable::default(),
            timestamps: None,
            ready: Vec::new(),
            faults: Vec::new(),
            controller: None,
            lag: LagActors::default(),
            stats: RunSummary::default(),
            event_counts: [0; Event::KINDS.len()],
            spec: spec.clone(),
            streams,
        };
        let first_partitions = cluster.add_partitions(spec, &broker_index);
        cluster.add_controller();
        for partition in 0..cluster.partitions.len() {
            let leader = (cluster.leaders[partition].broker, cluster.leaders[partition].epoch);
            for slot in cluster.leaders[partition].state.follower_slots() {
                cluster.assign_fetcher(partition, slot, leader);
            }
        }
        cluster.metadata = Leaders::new(
            cluster.brokers[0].metadata.max(1),
            cluster.leaders.iter().map(|leader| leader.broker),
        );
        for (partition, leader) in cluster.leaders.iter().enumerate().filter(|(_, leader)| leader.epoch > 0) {
            let known = KnownLeader { broker: leader.broker, epoch: leader.epoch };
            cluster.metadata.change_at(cluster.metadata.newest(), partition as u32, known);
        }
        cluster.add_producers(spec, &first_partitions);
        cluster.add_consumers(spec, &first_partitions);
        cluster.timestamps = Timestamps::new(spec, cluster.partitions.len());
        cluster.faults = spec.faults.iter().map(|fault| Fault::new(fault, &streams)).collect();
        cluster.schedule_first_events();
        cluster.add_lag_actors(&spec.lag, &first_partitions);
        Ok(cluster)
    }

    /// Returns the number of each topic's first partition.
    fn add_partitions(&mut self, spec: &ClusterSpec, broker_index: &BTreeMap<i32, u32>) -> Vec<u32> {
        let clock = clock_ms(SimTime::ZERO);
        let numbers =
            |topic: usize| (0..spec.topics[topic].partitions.len()).map(move |number| (topic, number));
        let counts = (0..spec.topics.len()).flat_map(numbers).map(|place| spec.replicas_ever(place).len());
        self.replicas_each = counts.max().unwrap_or(1);
        let mut first_partitions = Vec::with_capacity(spec.topics.len());
        for (topic, topic_spec) in spec.topics.iter().enumerate() {
            first_partitions.push(self.partitions.len() as u32);
            for (number, partition_spec) in topic_spec.partitions.iter().enumerate() {
                let settings = leader_settings(spec, partition_spec.min_insync_replicas);
                let settings_index = match self.settings.iter().position(|known| *known == settings) {
                    Some(index) => index,
                    None => {
                        self.settings.push(settings);
                        self.settings.len() - 1
                    }
                };
                let index = self.partitions.len();
                let ids = spec.replicas_ever((topic, number));
                let assigned = ReplicaSet::first(partition_spec.replicas.len());
                self.partitions.push(Partition {
                    topic: topic as u32,
                    number: number as u32,
                    settings: settings_index as u32,
                    slot_count: ids.len() as u32,
                    replicas: assigned,
                    replication_factor: assigned.len() as u32,
                    leader: Some(0),
                    isr: ReplicaSet::EMPTY,
                    elr: ReplicaSet::EMPTY,
                    is_recovering: false,
                    status: Default::default(),
                    slow_leader: None,
                    last_outage: None,
                    log_start_offset: 0,
                    local_start_offsets: Vec::new(),
                    isr_since: SimTime::ZERO,
                    has_acks_all: false,
                    outage: None,
                    other_leaders: Vec::new(),
                });
                self.replicas.extend(ids.iter().map(|&id| Replica::new(broker_index[&id], id)));
                self.replicas.resize((index + 1) * self.replicas_each, Replica::new(u32::MAX, -1));
                let leader = (self.replica(index, 0).broker, ids[0]);
                self.leaders.push(Leader::new(index as u32, leader, settings_index as u32, ids.len(), 0));
                self.leaders[index].state.set_replicas(assigned);
                for slot in 0..ids.len() {
                    let broker = self.replica(index, slot).broker as usize;
                    self.brokers[broker].replicas.push((index * self.replicas_each + slot) as u32);
                }
                self.start_partition(index, &partition_spec.start, clock);
            }
        }
        first_partitions
    }

    pub(super) fn fetcher_between(&mut self, follower: u32, leader: u32, number: u32) -> u32 {
        if let Some(&known) = self.fetcher_index.get(&(follower, leader, number)) {
            return known;
        }
        let id = |index: u32| self.brokers[index as usize].id;
        let client = LinkEnd::Broker(id(follower));
        let link = link_for(&self.spec, &client, id(leader));
        let actor = format!("broker {} fetcher {number}", id(follower));
        let (mut to_leader, mut to_follower) =
            directions(link, &self.streams, &actor, &format!("broker {}", id(leader)));
        self.apply_lasting_faults(id(follower), id(leader), [&mut to_leader, &mut to_follower]);
        let index = self.fetchers.len() as u32;
        let recorded = self.spec.brokers[follower as usize].fetch_arrivals.as_deref();
        self.fetchers.push(Fetcher::new((follower, leader), recorded, (to_leader, to_follower)));
        self.fetcher_index.insert((follower, leader, number), index);
        index
    }

    /// Makes a controller that knows all brokers and partitions, as after a long time without
    /// failures. The first heartbeat of each broker comes at a time drawn within their interval.
    fn add_controller(&mut self) {
        let rules = self.spec.profile.controller;
        if rules.has_zookeeper() {
            self.limits.broker_session_timeout = self.limits.zookeeper_session_timeout;
            self.limits.broker_heartbeat_interval = self.limits.zookeeper_session_timeout / 3;
        }
        let settings = ControllerSettings {
            session_timeout_ms: self.limits.broker_session_timeout.as_millis() as i64,
            leader_balance_interval_ms: self
                .limits
                .leader_imbalance_check_interval
                .map(|interval| interval.as_millis() as i64),
            ..ControllerSettings::default()
        };
        let mut controller = Controller::new(rules, settings);
        let ids = 0..self.brokers.len() as u16;
        let epochs: Vec<BrokerEpoch> = ids
            .map(|id| {
                let registration =
                    BrokerRegistration { broker: BrokerId(id), incarnation: 0, previous_epoch: None };
                controller.register_broker(0, &registration).expect("the first registration of a broker")
            })
            .collect();
        for (id, &epoch) in epochs.iter().enumerate() {
            let heartbeat = BrokerHeartbeat {
                broker: BrokerId(id as u16),
                epoch,
                metadata_offset: controller.next_offset() - 1,
                want_fence: false,
                want_shut_down: false,
            };
            controller.heartbeat(0, &heartbeat).expect("a registered broker");
        }
        // A topic for each partition: here partitions of one may differ in their settings.
        for partition in 0..self.partitions.len() {
            let assigned = &self.replicas_of(partition)[..self.partitions[partition].replicas.len()];
            let replicas: Vec<BrokerId> =
                assigned.iter().map(|replica| BrokerId(replica.broker as u16)).collect();
            let settings = TopicSettings {
                min_insync_replicas: Some(self.settings_of(partition).min_insync_replicas),
                unclean_leader_election: Some(self.limits.unclean_leader_election),
            };
            controller.create_partition(&replicas, settings).expect("a checked assignment");
        }
        for partition in 0..self.partitions.len() {
            self.tell_controller_isr(&mut controller, partition, &epochs);
        }
        // It has been running, so its periodic checks are not aligned with the start.
        let period = self.limits.broker_session_timeout / if rules.has_zookeeper() { 2 } else { 8 };
        let phase = Distribution::Uniform { min: SimDuration::ZERO, max: period }
            .sample(&mut self.streams.stream("controller", "check phase"));
        controller.run_tasks(-(phase.as_millis() as i64));
        controller.take_records();
        let last = controller.next_offset() - 1;
        let brokers = epochs.iter().enumerate().map(|(broker, &epoch)| {
            let name = format!("broker {}", self.brokers[broker].id);
            let links = directions(&self.limits.controller_link, &self.streams, &name, "the controller");
            Lifecycle::running(epochs.iter().copied().map(Some).collect(), epoch, last, links)
        });
        let node = ControllerNode::new(controller, brokers.collect());
        for broker in &mut self.brokers {
            broker.metadata = last as u32;
        }
        for broker in 0..epochs.len() as u32 {
            let name = format!("broker {}", self.brokers[broker as usize].id);
            let interval = self.limits.broker_heartbeat_interval;
            let phase = self.spec.brokers[broker as usize].heartbeat_phase.unwrap_or_else(|| {
                Distribution::Uniform { min: SimDuration::ZERO, max: interval }
                    .sample(&mut self.streams.stream(&name, "heartbeat phase"))
            });
            self.set_broker_timer(&node, broker, BrokerTimer::Heartbeat, SimTime::ZERO + phase);
            let checkpoint = SimTime::ZERO + self.limits.high_watermark_checkpoint_interval;
            self.set_broker_timer(&node, broker, BrokerTimer::Checkpoint, checkpoint);
        }
        self.controller = Some(Box::new(node));
    }

    /// Where a partition starts with a smaller ISR, the controller gets to know it; and the brokers
    /// know the partition's epochs.
    fn tell_controller_isr(&mut self, controller: &mut Controller, partition: usize, epochs: &[BrokerEpoch]) {
        let index = PartitionIndex(partition as u32);
        let isr = self.partitions[partition].isr;
        let leader = self.leaders[partition].broker;
        if isr != self.partitions[partition].replicas {
            let state = controller.partition(index).expect("it was just created");
            let proposal = Proposal {
                partition: partition as u32,
                leader_epoch: state.leader_epoch,
                partition_epoch: state.partition_epoch,
                isr,
                registrations: Default::default(),
            };
            self.alter_partition(controller, leader, epochs[leader as usize], &proposal)
                .expect("the leader may shrink its ISR");
        }
        let state = controller.partition(index).expect("it was just created");
        self.leaders[partition].epoch = state.leader_epoch;
        for slot in self.partitions[partition].replicas.iter() {
            let replica = self.replica_mut(partition, slot);
            (replica.leader_epoch, replica.partition_epoch) = (state.leader_epoch, state.partition_epoch);
        }
    }

    fn add_producers(&mut self, spec: &ClusterSpec, first_partitions: &[u32]) {
        for (index, producer) in spec.producers.iter().enumerate() {
            let arrivals = ArrivalProcess::new(&producer.arrivals, &self.streams, &producer.name);
            let partitions = spec.topics[producer.topic].partitions.len() as u32;
            let first_partition = first_partitions[producer.topic];
            let partitions = (first_partition, partitions);
            let metadata = self.metadata.newest();
            let producer_node =
                Producer::new(producer.clone(), arrivals, partitions, self.brokers.len(), metadata);
            if producer.settings.acks == Acks::All {
                for partition in producer_node.partitions() {
                    self.partitions[partition as usize].has_acks_all = true;
                }
            }
            self.producers.push(producer_node);
            let client = LinkEnd::Client(producer.name.clone());
            for broker in 0..self.brokers.len() {
                let id = self.brokers[broker].id;
                let link = link_for(&self.spec, &client, id);
                let actor = format!("producer {}", producer.name);
                let directions = directions(link, &self.streams, &actor, &format!("broker {id}"));
                let kind = (producer.settings.acks, producer.settings.enable_idempotence);
                self.connections.add(Connection::new((index as u32, broker as u32), kind, directions));
            }
        }
    }

    fn add_consumers(&mut self, spec: &ClusterSpec, first_partitions: &[u32]) {
        for consumer in &spec.consumers {
            let client = LinkEnd::Client(consumer.name.clone());
            let actor = format!("consumer {}", consumer.name);
            let connections: Vec<_> = spec
                .brokers
                .iter()
                .map(|broker| {
                    let link = link_for(&self.spec, &client, broker.id);
                    directions(link, &self.streams, &actor, &format!("broker {}", broker.id))
                })
                .collect();
            let partitions = spec.topics[consumer.topic].partitions.len() as u32;
            self.add_consumer(consumer, (first_partitions[consumer.topic], partitions), connections);
        }
    }

    fn schedule_first_events(&mut self) {
        for producer in 0..self.producers.len() as u32 {
            self.schedule_next_arrival(producer);
            self.producer_acts(producer, &mut NoObserver, |client, _, world| {
                client.start(SimTime::ZERO, world);
            });
        }
        self.start_consumers();
        for fetcher in 0..self.fetchers.len() {
            let broker = self.fetchers[fetcher].follower_broker as usize;
            let life = self.fetchers[fetcher].life;
            let event = Event::FetcherStarts { fetcher: fetcher as u32, life };
            self.scheduler.schedule(self.spec.brokers[broker].first_fetch, event);
        }
        for broker in 0..self.brokers.len() {
            let event = Event::IsrCheck { broker: broker as u32 };
            self.scheduler.schedule(self.brokers[broker].next_check, event);
        }
        for fault in 0..self.faults.len() {
            self.schedule_fault(fault as u32, SimTime::ZERO);
        }
    }
}
