//! Conformance test: the model must allow every step of random runs of the simulator.

use isrlab_sim::Simulation;
use isrlab_sim::cluster::spec::{
    Arrivals, BrokerSpec, FaultKind, FaultSpec, LinkSpec, LinksSpec, Node, PartitionSpec,
    PartitionStart, ProducerSpec, RecordedArrival, ReplicationSettings, TopicSpec,
};
use isrlab_sim::cluster::{
    BrokerChangeKind, Change, ClusterSpec, Event, Interest, IsrChangeKind, Observer, RunOptions,
    Step, StepKind, Truncation,
};
use isrlab_sim::engine::{Distribution, SimDuration, SimTime};
use isrlab_sim::history::RecordEvent;
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::{FollowerTruncation, Offset, Profile};
use stateright::Model;

use super::view::ReplicaView;
use super::{Action, Constants, Fencing, Replication, Rules, State, Variant};

const HOUR: SimDuration = SimDuration::from_secs(3_600);
/// Length in microseconds of the phase with elections. Each crash adds two more phases.
const PHASE_US: u64 = 15_000_000;

/// The number of each kind of event in one random run.
#[derive(Clone, Copy)]
struct Size {
    records: u32,
    elections: u32,
    crashes: u32,
}

/// Observes a run, and takes each of its steps in the model.
struct ModelObserver {
    /// By replica: whether it acts as the leader.
    leads: [bool; 2],
    /// The follower that is appending a response, and its log end offset.
    replicated: Option<(i32, Offset)>,
    model: Replication<u128>,
    state: State<u128>,
    /// The actions that the model has taken so far.
    path: Vec<Action>,
    /// The model's epoch for each epoch of the simulator. The model needs two epochs to replace a dead leader.
    epochs: Vec<u8>,
    truncations: u32,
    /// Crashes that lowered a high watermark, but not to 0.
    fallbacks: u32,
    /// Steps that need [`Rules::handles_out_of_range`].
    unspecified: u32,
}

impl ModelObserver {
    fn new(
        variant: Variant,
        Size {
            records,
            elections,
            crashes,
        }: Size,
    ) -> Self {
        let constants = Constants {
            crashes,
            ..Constants::new(2, records, records, elections + 2 * crashes)
        };
        let rules = Rules {
            handles_out_of_range: true,
            ..variant.rules()
        };
        let model = Replication::with_rules(variant.name(), rules, constants, false).expect("fits");
        let state = model.init_states()[0];
        let mut observer = ModelObserver {
            model,
            state,
            path: Vec::new(),
            epochs: Vec::new(),
            truncations: 0,
            leads: [true, false],
            replicated: None,
            fallbacks: 0,
            unspecified: 0,
        };
        observer.begin_epoch(Action::ElectLeader { leader: 0 });
        observer.take(Action::BecomeLeader {
            replica: 0,
            epoch: 0,
        });
        observer
    }

    /// Takes a step in the model, and panics if the model does not allow it.
    fn take(&mut self, action: Action) {
        let mut specified = self.model.clone();
        specified.rules.handles_out_of_range = false;
        self.unspecified += u32::from(specified.next_state(&self.state, action).is_none());
        self.path.push(action);
        self.state = (self.model.next_state(&self.state, action)).unwrap_or_else(|| {
            panic!(
                "{} does not allow the last step of {:?}",
                self.model.name, self.path
            )
        });
    }

    /// Takes a step with which the simulated controller begins an epoch.
    fn begin_epoch(&mut self, action: Action) {
        self.epochs
            .push(self.model.view(self.state).quorum_epoch as u8);
        self.take(action);
    }

    fn replica(&self, broker: i32) -> ReplicaView {
        self.model.view(self.state).replicas()[broker as usize - 1]
    }

    fn crashed_in(&self, replica: u8) -> u32 {
        self.model.layout.replicas[usize::from(replica)]
            .crashed_in
            .get(self.state.0)
    }

    /// Lets a replica follow the other one. The simulator only reveals that when the replica
    /// fetches or truncates. The broker ids are 1 and 2, so the other broker is `3 - broker`.
    fn follow(&mut self, broker: i32) {
        let (follower, leader) = (self.replica(broker), self.replica(3 - broker));
        let view = self.model.view(self.state);
        let names_leader = |epoch: &usize| i32::from(view.requests()[*epoch].leader) == 3 - broker;
        let known_epoch = follower.epoch.max(self.crashed_in(broker as u8 - 1));
        let next = (known_epoch as usize..view.requests().len()).find(names_leader);
        let epoch = if self.is_fenced() {
            leader.epoch as usize - 1
        } else {
            next.expect("a decision")
        };
        self.take(Action::BecomeFollower {
            replica: broker as u8 - 1,
            epoch: epoch as u8,
        });
    }

    /// Requests carry the leader epoch (KIP-320).
    fn is_fenced(&self) -> bool {
        self.model.rules.fetch == Fencing::LeaderEpoch
    }

    /// Lets a follower fetch in the model until its log end offset reaches `end`.
    fn fetch(&mut self, broker: i32, end: Offset) {
        let follower = broker as u8 - 1;
        while Offset::from(self.replica(broker).end_offset) < end {
            self.take(Action::Fetch {
                follower,
                leader: 1 - follower,
            });
        }
    }

    fn compare(&self, what: &str, simulated: Offset, modelled: u32) {
        assert_eq!(
            simulated,
            Offset::from(modelled),
            "{}: {what} after {:?}",
            self.model.name,
            self.path
        );
    }
}

fn bits(brokers: &[i32]) -> u32 {
    brokers.iter().map(|id| 1 << (id - 1)).sum()
}

impl Observer for ModelObserver {
    fn interest(&self) -> Interest {
        Interest::ALL
    }

    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        // One response can have several spans.
        if let Event::Record(RecordEvent::Replicated { replica, span }) = event {
            self.replicated = Some((replica.broker, span.end));
        } else if let Some((broker, end)) = self.replicated.take() {
            self.fetch(broker, end);
            self.compare("log end", end, self.replica(broker).end_offset);
        }
        if let Event::Change(Change::Role(role)) = event {
            self.leads[role.broker as usize - 1] = role.leads;
        }
        match event {
            Event::Change(Change::Election(change)) => {
                let leader = change.to.expect("one broker lives") as u8 - 1;
                if self.crashed_in(1 - leader) > 0 {
                    self.take(Action::ControllerShrinkIsr {
                        replica: 1 - leader,
                    });
                }
                self.begin_epoch(Action::ElectLeader { leader });
            }
            Event::Change(Change::Isr(change)) => {
                let replica = change.replicas[0].broker as u8 - 1;
                if change.kind == IsrChangeKind::Expand {
                    self.take(Action::LeaderExpandIsr {
                        leader: 1 - replica,
                        replica,
                    });
                } else if self.model.view(self.state).quorum_isr == bits(&change.old_isr) {
                    self.begin_epoch(Action::ControllerShrinkIsr { replica });
                }
                self.compare(
                    "ISR",
                    bits(&change.new_isr).into(),
                    self.model.view(self.state).quorum_isr,
                );
            }
            &Event::Record(RecordEvent::Checkpointed { broker }) => {
                // The model leaves out checkpoints that change nothing or follow the last crash.
                let action = Action::Checkpoint {
                    replica: broker as u8 - 1,
                };
                if self.model.next_state(&self.state, action).is_some() {
                    self.take(action);
                }
            }
            Event::Change(Change::Broker(change)) if change.kind == BrokerChangeKind::Stopped => {
                let before = self.replica(change.broker).high_watermark;
                self.take(Action::Crash {
                    replica: change.broker as u8 - 1,
                });
                self.fallbacks +=
                    u32::from((1..before).contains(&self.replica(change.broker).high_watermark));
            }
            Event::Change(Change::Role(change)) if change.leads => {
                self.compare(
                    "log end",
                    change.leo,
                    self.replica(change.broker).end_offset,
                );
                let (replica, epoch) = (
                    change.broker as u8 - 1,
                    self.epochs[change.leader_epoch as usize],
                );
                self.take(Action::BecomeLeader { replica, epoch });
            }

            Event::Record(RecordEvent::Appended { replica, span, .. }) => {
                let leader = replica.broker as u8 - 1;
                (span.start..span.end).for_each(|_| self.take(Action::Write { leader }));
            }
            // The response takes no time, and its high watermark is the one before this fetch.
            &Event::Step(Step {
                kind:
                    StepKind::Fetched {
                        broker,
                        follower: id,
                        offset,
                        records,
                        ..
                    },
                ..
            }) => {
                let (follower, leader) = (self.replica(id), self.replica(broker));
                if follower.leader as i32 != broker
                    || self.is_fenced() && follower.epoch != leader.epoch
                {
                    self.follow(id);
                }
                self.compare("fetch", offset, self.replica(id).end_offset);
                self.fetch(id, offset + records);
            }
            &Event::Change(Change::Truncation(Truncation {
                broker, from, to, ..
            })) if to < from => {
                self.truncations += 1;
                let is_ahead =
                    |observer: &Self| Offset::from(observer.replica(broker).end_offset) > to;
                // The follower may need several OffsetForLeaderEpoch requests.
                if is_ahead(self) {
                    self.follow(broker);
                }
                if is_ahead(self) {
                    self.take(Action::Truncate {
                        follower: broker as u8 - 1,
                        leader: 2 - broker as u8,
                    });
                }
            }
            &Event::Record(RecordEvent::HighWatermark {
                replica,
                from,
                offset,
            }) if from != Some(offset) => {
                let broker = replica.broker;
                while self.leads[broker as usize - 1]
                    && Offset::from(self.replica(broker).high_watermark) < offset
                {
                    self.take(Action::RaiseHighWatermark {
                        leader: broker as u8 - 1,
                    });
                }
                self.compare(
                    "high watermark",
                    offset,
                    self.replica(broker).high_watermark,
                );
            }
            _ => {}
        }
    }
}

/// Builds a cluster of two brokers that lead in turn and get their metadata late, with a producer of a few records.
/// After the elections, brokers crash one at a time.
fn cluster(profile: &str, size: Size, mut random: impl FnMut(u64) -> u64) -> ClusterSpec {
    let profile: Profile = profile.parse().expect("a profile");
    // No specification has KAFKA-7164, and only that of KIP-101 has KAFKA-7415.
    let mut profile = profile.with_defects(&[], &[Defect::Kafka7164]);
    if profile.follower_truncation != FollowerTruncation::EpochEnd {
        profile = profile.with_defects(&[], &[Defect::Kafka7415]);
    }
    let crashed: Vec<i32> = (0..size.crashes).map(|_| 1 + random(2) as i32).collect();
    let length = PHASE_US * u64::from(1 + 2 * size.crashes);
    let mut time = |limit| SimTime::ZERO + SimDuration::from_micros(1 + random(limit));
    let mut arrivals: Vec<SimTime> = (0..size.records).map(|_| time(length)).collect();
    arrivals.sort_unstable();
    let mut elections: Vec<SimTime> = (0..size.elections).map(|_| time(PHASE_US)).collect();
    elections.sort_unstable();
    let fault = |name: String, at, kind| FaultSpec {
        name,
        kind,
        at,
        spread: SimDuration::ZERO,
        every: None,
        after: None,
        brokers: Vec::new(),
        until: None,
    };
    let mut faults: Vec<FaultSpec> = (elections.iter().enumerate())
        .map(|(number, &at)| {
            let leader = if number % 2 == 0 { 2 } else { 1 };
            let kind = FaultKind::Election {
                topic: 0,
                partition: 0,
                leader,
            };
            fault(format!("election {number}"), at, kind)
        })
        .collect();
    for broker in [1, 2] {
        let (from, to) = (vec![Node::Controller], vec![Node::Broker(broker)]);
        let length = time(5_000_000) - SimTime::ZERO;
        let kind = FaultKind::Partition {
            from,
            to,
            both_ways: false,
            length,
        };
        faults.push(fault(
            format!("late metadata {broker}"),
            time(PHASE_US),
            kind,
        ));
    }
    for (number, broker) in (0..).zip(crashed) {
        let restart_after = Some(time(PHASE_US) - SimTime::ZERO);
        let at = time(PHASE_US / 3) + SimDuration::from_micros(PHASE_US * (1 + 2 * number));
        faults.push(fault(
            format!("crash {number}"),
            at,
            FaultKind::Crash {
                broker: broker.into(),
                restart_after,
            },
        ));
    }
    let arrivals = arrivals
        .into_iter()
        .map(|at| RecordedArrival { at, records: None })
        .collect();
    let follower = LinkSpec {
        response_latency: Distribution::Constant(SimDuration::ZERO),
        ..LinkSpec::constant(SimDuration::from_millis(1))
    };
    let partition = PartitionSpec {
        replicas: vec![1, 2],
        start: PartitionStart::Established,
        min_insync_replicas: None,
    };
    ClusterSpec {
        controller_link: LinkSpec::constant(SimDuration::from_millis(1)),
        checks_properties: false,
        invariants: Vec::new(),
        profile,
        replication: ReplicationSettings {
            replica_lag_time_max: HOUR,
            // A follower learns of a new high watermark only with a record, and gets one at a time.
            replica_fetch_wait_max: HOUR,
            replica_fetch_max_bytes: 100,
            replica_fetch_backoff: SimDuration::from_millis(50),
            zookeeper_session_timeout: SimDuration::from_secs(12),
            leader_imbalance_check_interval: None,
            ..ReplicationSettings::of_profile(&profile)
        },
        duration: SimDuration::from_micros(length + PHASE_US),
        brokers: vec![BrokerSpec::new(1), BrokerSpec::new(2)],
        topics: vec![TopicSpec {
            name: "orders".into(),
            partitions: vec![partition],
            timestamps: None,
            storage: Default::default(),
        }],
        producers: vec![ProducerSpec::new("app", 0, Arrivals::Recorded { arrivals })],
        consumers: vec![],
        links: LinksSpec {
            racks: vec![],
            follower,
            producer: LinkSpec::constant(SimDuration::ZERO),
            overrides: vec![],
        },
        faults,
        lag: Default::default(),
    }
}

/// Follows random runs of a version, and returns the observer of each.
fn follow_runs(profile: &str, variant: Variant, size: Size) -> Vec<ModelObserver> {
    let follow = |seed: u64| {
        let mut rng_state = seed;
        let spec = cluster(profile, size, |limit| {
            rng_state = rng_state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (rng_state >> 33) % limit
        });
        let mut observer = ModelObserver::new(variant, size);
        let mut cluster = Simulation::new(&spec, seed).expect("a valid cluster");
        let run = cluster.run(&RunOptions::default(), &mut observer, &mut |_| true);
        run.unwrap_or_else(|error| panic!("{profile}, seed {seed}: {error}"));
        observer
    };
    (0..1_000).map(follow).collect()
}

const VERSIONS: [(&str, Variant); 4] = [
    ("kafka-0.10.2", Variant::TruncateToHw),
    ("kafka-1.1", Variant::Kip101),
    ("kafka-2.0", Variant::Kip279),
    ("kafka-2.1", Variant::Kip320),
];
const WITHOUT_CRASHES: Size = Size {
    records: 6,
    elections: 4,
    crashes: 0,
};

#[test]
fn the_model_allows_every_step_of_the_simulator() {
    for (profile, variant) in VERSIONS {
        let runs = follow_runs(profile, variant, WITHOUT_CRASHES);
        let truncations: u32 = runs.iter().map(|run| run.truncations).sum();
        assert!(truncations > 20, "{profile}: {truncations} truncations");
        let unspecified = runs.iter().filter(|run| run.unspecified > 0).count();
        let expected = if matches!(variant, Variant::TruncateToHw | Variant::Kip101) {
            1..200
        } else {
            0..1
        };
        assert!(
            expected.contains(&unspecified),
            "{profile}: {unspecified} runs leave the specification"
        );
    }
}

#[test]
fn the_model_with_crashes_allows_every_step_of_the_simulator() {
    for (profile, variant) in VERSIONS {
        let runs = follow_runs(
            profile,
            variant,
            Size {
                records: 4,
                elections: 2,
                crashes: 2,
            },
        );
        let fallbacks: u32 = runs.iter().map(|run| run.fallbacks).sum();
        assert!(
            fallbacks > 20,
            "{profile}: {fallbacks} high watermarks fell back to a checkpoint"
        );
    }
}

#[test]
#[should_panic(expected = "kip-101 does not allow")]
fn the_model_of_another_version_refuses_a_step() {
    follow_runs("kafka-0.10.2", Variant::Kip101, WITHOUT_CRASHES);
}
