//! Conformance test: the variant `as-released` must allow every run of a simulated `kafka-4.4` cluster.
//!
//! An observer records the controller's decisions, the running brokers, the log end offsets, and each leader's state
//! after a step. It cannot see messages in flight. So the test searches the model for a path that passes all
//! observations in order.

use std::collections::{HashSet, VecDeque};

use isrlab_checker::{Compact, Describe};
use isrlab_models::kip_966::{ALTER_REQUESTS, Action, Kip966, Limits, State, Variant};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::spec::{
    Arrivals, BrokerRef, BrokerSpec, ClusterSpec, FaultKind, FaultSpec, LinkEnd, LinkSelector,
    LinkSpec, LinksSpec, Node, PartitionSpec, PartitionStart, ProducerSpec, RecordedArrival,
    ReplicationSettings, TopicSpec,
};
use isrlab_sim::cluster::{
    BrokerChangeKind, Change, Event, Interest, Observer, RunOptions, StepKind,
};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::RecordEvent;
use isrlab_sim::protocol::{Acks, Profile};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use stateright::Model as _;

type Model = Kip966<ALTER_REQUESTS>;

/// The test fails if the search for a path needs more states.
const STATES_MAX: usize = 300_000;

/// The observable state of the cluster. Sets have a bit for each broker id.
#[derive(Clone, Debug, PartialEq)]
struct Snapshot {
    leader: i32,
    leader_epoch: i32,
    isr: u8,
    unfenced: u8,
    running: u8,
    /// Registrations so far, including the first one of each broker.
    registrations: u8,
    /// The log end offset of each broker, by id.
    ends: [i64; 5],
}

/// A leader's state after a step.
#[derive(Clone, Debug, PartialEq)]
struct LeaderView {
    leader: u8,
    /// The follower whose fetch caused the step.
    follower: Option<u8>,
    high_watermark: i64,
    isr: u8,
    maximal_isr: u8,
    known: Vec<(u8, i64)>,
}

fn set(slots: isrlab_sim::protocol::ReplicaSet) -> u8 {
    (slots.bits() << 1) as u8
}

/// The cluster after an event of the simulator.
#[derive(Clone, Debug, PartialEq)]
struct Observation {
    snapshot: Snapshot,
    /// Brokers that registered in this event.
    registered: u8,
    /// After the last step of a leader in this event.
    view: Option<LeaderView>,
}

impl Observation {
    /// Whether the model may take a step on the way to this observation. Messages are not observed.
    fn may_take(
        &self,
        from: &State<ALTER_REQUESTS>,
        action: &Action,
        to: &State<ALTER_REQUESTS>,
    ) -> bool {
        let has = |set: u8, broker: u8| set >> broker & 1 == 1;
        let end = |state: &State<ALTER_REQUESTS>, broker: u8| {
            i64::from(state.broker(broker).log.end()) - 1
        };
        match *action {
            Action::Write { broker, value } => {
                value == (from.sent | 1).trailing_ones() as u8
                    && end(to, broker) <= self.snapshot.ends[usize::from(broker)]
            }
            Action::HandleFetchResponse(_) => to.ids().all(|broker| {
                let (before, after, snapshot) = (
                    end(from, broker),
                    end(to, broker),
                    self.snapshot.ends[usize::from(broker)],
                );
                after == before || (before.min(snapshot)..=before.max(snapshot)).contains(&after)
            }),
            // Other fetches can also come later.
            Action::SendFetch { broker, .. } => {
                let is_fetching = self
                    .view
                    .as_ref()
                    .is_some_and(|view| view.follower == Some(broker));
                is_fetching || end(from, broker) != self.snapshot.ends[usize::from(broker)]
            }
            Action::Stop { broker, clean, .. } => !clean && !has(self.snapshot.running, broker),
            Action::Wipe { broker, .. } => !has(self.snapshot.running, broker),
            Action::Start { broker } => has(self.snapshot.running, broker),
            Action::Fence { broker, .. } => !has(self.snapshot.unfenced, broker),
            Action::Unfence { broker, .. } => has(self.snapshot.unfenced, broker),
            Action::HandleRegistration { request, .. } => has(self.registered, request.broker),
            Action::HandleAlter { .. } => {
                to.partition_epoch() == from.partition_epoch()
                    || to.partition().isr.0 == self.snapshot.isr
            }
            // Followers never stay behind for `replica.lag.time.max.ms` in these runs.
            Action::StopWaiting { .. } | Action::SendAlter { .. } | Action::Reassign { .. } => {
                false
            }
            _ => true,
        }
    }

    /// Whether the two are equal, apart from which follower fetched.
    fn has_same_state(&self, other: &Self) -> bool {
        let known = |view: &Option<LeaderView>| {
            view.clone().map(|view| LeaderView {
                follower: None,
                ..view
            })
        };
        self.snapshot == other.snapshot && known(&self.view) == known(&other.view)
    }

    fn matches(&self, state: &State<ALTER_REQUESTS>) -> bool {
        let partition = state.partition();
        let up = state
            .ids()
            .filter(|&id| state.broker(id).is_up())
            .fold(0, |up, id| up | 1 << id);
        let ends = state.ids().all(|id| {
            i64::from(state.broker(id).log.end()) - 1 == self.snapshot.ends[usize::from(id)]
        });
        let snapshot = &self.snapshot;
        ends && i32::from(partition.leader) == snapshot.leader.max(0)
            && i32::from(partition.leader_epoch) - 1 == snapshot.leader_epoch
            && (partition.isr.0, state.unfenced.0, up)
                == (snapshot.isr, snapshot.unfenced, snapshot.running)
            && state.last_broker_epoch == snapshot.registrations
            && self.view.as_ref().is_none_or(|view| {
                let leader = state.broker(view.leader);
                i64::from(leader.high_watermark) - 1 == view.high_watermark
                    && (leader.metadata.isr.0, leader.metadata.maximal_isr.0)
                        == (view.isr, view.maximal_isr)
                    && view
                        .known
                        .iter()
                        .all(|&(id, end)| i64::from(leader.peer(id).end) - 1 == end)
            })
    }
}

/// Returns the kinds of the actions, one bit each, on a path that passes all observations.
///
/// The search takes as few unobserved steps as possible to reach the next observation. It returns to an earlier
/// observation only at a dead end. Keeping all matching states would need too much memory with three brokers.
fn find_path(model: &Model, observations: &[(SimTime, Observation)]) -> Result<u32, String> {
    let mut queues = vec![VecDeque::new(); observations.len() + 1];
    queues[0].extend(model.init_states().into_iter().map(|state| (state, 0u32)));
    let mut reached = HashSet::new();
    let (mut passed, mut furthest) = (0, 0);
    while reached.len() < STATES_MAX {
        let Some((state, kinds)) = queues[passed].pop_front() else {
            let Some(earlier) = passed.checked_sub(1) else {
                break;
            };
            passed = earlier;
            continue;
        };
        let Some((_, next)) = observations.get(passed) else {
            return Ok(kinds);
        };
        model.for_each_step(&state, &mut |action, to| {
            if next.may_take(&state, &action, &to) && reached.insert((passed, model.pack(&to))) {
                queues[passed].push_back((to, kinds | 1 << model.action_kind(&action)));
            }
        });
        if next.matches(&state) && reached.insert((passed + 1, model.pack(&state))) {
            passed += 1;
            furthest = furthest.max(passed);
            queues[passed].push_back((state, kinds));
        }
    }
    let (at, Observation { snapshot, view, .. }) =
        &observations[furthest.min(observations.len() - 1)];
    let problem = if reached.len() < STATES_MAX {
        "the model does not allow"
    } else {
        "the search gave up at"
    };
    Err(format!(
        "{at}: {problem} {snapshot:?} with {view:?} after {:?}",
        observations[..furthest].last()
    ))
}

struct Recorder {
    observations: Vec<(SimTime, Observation)>,
    at: SimTime,
    snapshot: Snapshot,
    registered: u8,
    view: Option<LeaderView>,
}

impl Recorder {
    fn new(brokers: u8) -> Self {
        let all = (2u8 << brokers) - 2;
        let snapshot = Snapshot {
            leader: 1,
            leader_epoch: 0,
            isr: all,
            unfenced: all,
            running: all,
            registrations: brokers,
            ends: [0; 5],
        };
        Recorder {
            observations: Vec::new(),
            at: SimTime::ZERO,
            snapshot,
            registered: 0,
            view: None,
        }
    }

    fn end_event(&mut self) {
        let (view, registered) = (self.view.take(), std::mem::take(&mut self.registered));
        let new = Observation {
            snapshot: self.snapshot.clone(),
            registered,
            view,
        };
        // Idle followers fetch again and again. Two of the same fetch are enough to deliver the response to one.
        let unchanged = self
            .observations
            .iter()
            .rev()
            .map(|(_, old)| old)
            .take_while(|old| old.has_same_state(&new));
        let is_known = match new.view {
            None => self
                .observations
                .last()
                .is_some_and(|(_, last)| last.snapshot == new.snapshot),
            Some(_) => unchanged.filter(|old| **old == new).count() >= 2,
        };
        if !is_known {
            self.observations.push((self.at, new));
        }
    }
}

impl Observer for Recorder {
    fn interest(&self) -> Interest {
        Interest {
            scheduler: true,
            leaders: true,
            idle_fetches: true,
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            &Event::Scheduled { number: _ } => {
                self.end_event();
                self.at = at;
            }
            Event::Change(Change::Election(change)) => {
                (self.snapshot.leader, self.snapshot.leader_epoch) =
                    (change.to.unwrap_or(0), change.leader_epoch);
            }
            Event::Change(Change::Isr(change)) => {
                self.snapshot.isr = change.new_isr.iter().map(|id| 1 << id).sum();
            }
            Event::Change(Change::Broker(change)) => {
                let bit = 1 << change.broker;
                match change.kind {
                    BrokerChangeKind::Stopped => self.snapshot.running &= !bit,
                    BrokerChangeKind::Started => self.snapshot.running |= bit,
                    BrokerChangeKind::Registered => {
                        self.registered |= bit;
                        self.snapshot.registrations += 1;
                        self.snapshot.unfenced &= !bit;
                    }
                    BrokerChangeKind::Fenced => self.snapshot.unfenced &= !bit,
                    BrokerChangeKind::Unfenced => self.snapshot.unfenced |= bit,
                    _ => {}
                }
            }
            Event::Change(Change::Truncation(truncation)) => {
                self.snapshot.ends[truncation.broker as usize] = truncation.to;
            }
            Event::Step(step) => {
                let leader = step.leader;
                let known = leader
                    .follower_slots()
                    .map(|slot| (slot as u8 + 1, leader.follower(slot).log_end_offset));
                self.view = Some(LeaderView {
                    leader: leader.slot() as u8 + 1,
                    follower: match step.kind {
                        StepKind::Fetched { slot, .. } => Some(slot as u8 + 1),
                        // A fetch can let the next request through in the same event.
                        _ => self.view.as_ref().and_then(|view| view.follower),
                    },
                    high_watermark: leader.high_watermark(),
                    isr: set(leader.isr()),
                    maximal_isr: set(leader.maximal_isr()),
                    known: known.collect(),
                });
            }
            Event::Record(
                RecordEvent::Appended { replica, span, .. }
                | RecordEvent::Replicated { replica, span },
            ) => self.snapshot.ends[replica.broker as usize] = span.end,
            _ => {}
        }
    }
}

#[derive(Clone, Debug)]
struct TestRun {
    brokers: u8,
    min_isr: u32,
    /// When records are written, and when faults begin, in milliseconds.
    writes: Vec<u64>,
    faults: Vec<(u64, FaultKind)>,
    seed: u64,
}

impl TestRun {
    fn spec(&self, profile: &str) -> ClusterSpec {
        let profile: Profile = profile.parse().expect("known");
        let mut replication = ReplicationSettings::of_profile(&profile);
        replication.min_insync_replicas = self.min_isr;
        replication.replica_lag_time_max = SimDuration::from_secs(1_000);
        let arrivals = self.writes.iter().map(|&at| RecordedArrival {
            at: SimTime::from_millis(at),
            records: None,
        });
        let arrivals = Arrivals::Recorded {
            arrivals: arrivals.collect(),
        };
        let mut producer = ProducerSpec::new("producer", 0, arrivals);
        producer.settings.acks = Acks::All;
        // A fetch of the model returns one record. It has no path for two followers that each get several.
        if self.brokers > 2 {
            replication.replica_fetch_max_bytes = 1;
        }
        let ids: Vec<i32> = (1..=self.brokers.into()).collect();
        let link = LinkSpec::constant(SimDuration::from_millis(1));
        let faults = self
            .faults
            .iter()
            .enumerate()
            .map(|(number, (at, kind))| FaultSpec {
                name: format!("fault {number}"),
                kind: kind.clone(),
                at: SimTime::from_millis(*at),
                spread: SimDuration::ZERO,
                every: None,
                after: None,
                brokers: Vec::new(),
                until: None,
            });
        ClusterSpec {
            controller_link: LinkSpec::constant(SimDuration::from_millis(1)),
            checks_properties: false,
            invariants: Vec::new(),
            profile,
            replication,
            duration: SimDuration::from_secs(90),
            brokers: ids.iter().map(|&id| BrokerSpec::new(id)).collect(),
            topics: vec![TopicSpec {
                name: "orders".into(),
                partitions: vec![PartitionSpec {
                    replicas: ids,
                    start: PartitionStart::Elected,
                    min_insync_replicas: None,
                }],
                timestamps: None,
                storage: Default::default(),
            }],
            producers: vec![producer],
            consumers: vec![],
            links: LinksSpec {
                racks: vec![],
                follower: link,
                producer: link,
                overrides: vec![],
            },
            faults: faults.collect(),
            lag: Default::default(),
        }
    }

    /// Runs a cluster of that version, and follows it in the model.
    fn follow(&self, profile: &str) -> Result<(Recorder, u32), String> {
        let brokers = u32::from(self.brokers);
        let limits = Limits {
            brokers,
            replicas: brokers,
            records: 7,
            min_isr: self.min_isr,
            isr: brokers,
            stops: 2,
            wipes: 2,
            fencings: 2,
            shrinks: 0,
            reassignments: 0,
            min_isr_changes: 0,
            spare_last: false,
            no_delays: false,
        };
        let model = Model::new(Variant::AsReleased, limits).map_err(|error| error.to_string())?;
        let mut recorder = Recorder::new(self.brokers);
        let mut cluster =
            Simulation::new(&self.spec(profile), self.seed).map_err(|error| error.to_string())?;
        let ran = cluster.run(&RunOptions::default(), &mut recorder, &mut |_| true);
        ran.map_err(|violation| violation.to_string())?;
        recorder.end_event();
        let kinds = find_path(&model, &recorder.observations)?;
        Ok((recorder, kinds))
    }
}

fn fault(brokers: i32) -> impl Strategy<Value = FaultKind> {
    let length = || (12_000u64..25_000).prop_map(SimDuration::from_millis);
    let restart = || prop::option::of((500u64..25_000).prop_map(SimDuration::from_millis));
    let broker = move || 1..=brokers;
    prop_oneof![
        (broker(), restart()).prop_map(|(broker, restart_after)| FaultKind::Crash {
            broker: broker.into(),
            restart_after
        }),
        (broker(), restart()).prop_map(|(broker, restart_after)| FaultKind::DiskLoss {
            broker: broker.into(),
            restart_after
        }),
        (broker(), length()).prop_map(|(broker, length)| FaultKind::Partition {
            from: vec![Node::Broker(broker)],
            to: vec![Node::Controller],
            both_ways: true,
            length,
        }),
        (broker(), length()).prop_map(|(broker, length)| FaultKind::LinkStall {
            link: LinkSelector {
                client: Some(LinkEnd::Broker(broker)),
                broker: None
            },
            length,
        }),
    ]
}

/// A process that dies while it cannot reach the controller leaves heartbeats behind, which arrive later. The model has
/// no such heartbeats.
fn dies_while_partitioned(faults: &[(u64, FaultKind)]) -> bool {
    faults.iter().any(|(from, cut)| match cut {
        FaultKind::Partition {
            from: nodes,
            length,
            ..
        } => faults.iter().any(|(at, fault)| {
            let broker = match fault {
                FaultKind::Crash { broker, .. } | FaultKind::DiskLoss { broker, .. } => *broker,
                _ => return false,
            };
            nodes
                .iter()
                .any(|node| matches!(node, Node::Broker(id) if BrokerRef::Id(*id) == broker))
                && (*from..from + length.as_millis()).contains(at)
        }),
        _ => false,
    })
}

fn test_run(brokers: u8) -> impl Strategy<Value = TestRun> {
    (1..=u32::from(brokers)).prop_flat_map(move |min_isr| {
        let writes = prop::collection::vec(1_000u64..80_000, 1..5).prop_map(|mut writes| {
            writes.sort_unstable();
            writes
        });
        let faults = prop::collection::vec((2_000u64..60_000, fault(brokers.into())), 1..3)
            .prop_filter("a process that dies can reach the controller", |faults| {
                !dies_while_partitioned(faults)
            });
        (writes, faults, any::<u64>()).prop_map(move |(writes, faults, seed)| TestRun {
            brokers,
            min_isr,
            writes,
            faults,
            seed,
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, rng_seed: RngSeed::Fixed(966), ..ProptestConfig::default() })]

    #[test]
    fn the_model_allows_what_the_simulator_does_with_two_brokers(run in test_run(2)) {
        let followed = run.follow("kafka-4.4");
        prop_assert!(followed.is_ok(), "{}", followed.err().unwrap_or_default());
    }

    #[test]
    fn the_model_allows_what_the_simulator_does_with_three_brokers(run in test_run(3)) {
        let followed = run.follow("kafka-4.4");
        prop_assert!(followed.is_ok(), "{}", followed.err().unwrap_or_default());
    }
}

/// The leader loses its log. The controller notices it nine seconds later, and elects the other replica.
#[test]
fn a_crash_and_the_fencing_that_follows_are_two_steps() {
    let restart_after = Some(SimDuration::from_secs(15));
    let run = TestRun {
        brokers: 2,
        min_isr: 2,
        writes: vec![1_000, 45_000],
        faults: vec![(
            10_000,
            FaultKind::DiskLoss {
                broker: 1.into(),
                restart_after,
            },
        )],
        seed: 1,
    };
    let (followed, taken) = run
        .follow("kafka-4.4")
        .unwrap_or_else(|problem| panic!("{problem}"));
    assert!(followed.observations.len() > 10);
    assert_eq!(
        (followed.snapshot.leader, followed.snapshot.isr),
        (2, 0b110)
    );
    assert_eq!(followed.snapshot.ends[1..3], [2, 2]);
    let kinds = [
        "wipe",
        "fence",
        "start",
        "handle-registration",
        "unfence",
        "handle-alter",
        "write",
    ];
    for kind in kinds {
        assert!(has_kind(taken, kind), "{kind}");
    }
}

/// Before KIP-966 the last member stays in the ISR when it stops.
#[test]
fn a_run_of_another_version_does_not_conform() {
    let crash = |broker: i32| FaultKind::Crash {
        broker: broker.into(),
        restart_after: None,
    };
    let run = TestRun {
        brokers: 2,
        min_isr: 2,
        writes: vec![1_000],
        faults: vec![(10_000, crash(2)), (30_000, crash(1))],
        seed: 1,
    };
    assert!(run.follow("kafka-4.4").is_ok());
    let problem = run.follow("kafka-3.9").err().expect("another ISR");
    assert!(
        problem.contains("the model does not allow Snapshot { leader: 0"),
        "{problem}"
    );
}

/// Broker 3 is fenced, and the high watermark passes it. It is unfenced before it fetches again.
#[test]
fn a_follower_behind_the_high_watermark_can_hold_it_back() {
    let length = SimDuration::from_secs(20);
    let (from, to) = (vec![Node::Broker(3)], vec![Node::Controller]);
    let link = LinkSelector {
        client: Some(LinkEnd::Broker(3)),
        broker: None,
    };
    let faults = vec![
        (
            14_000,
            FaultKind::Partition {
                from,
                to,
                both_ways: true,
                length,
            },
        ),
        (25_000, FaultKind::LinkStall { link, length }),
    ];
    let run = TestRun {
        brokers: 3,
        min_isr: 2,
        writes: vec![22_000, 28_000, 40_000],
        faults,
        seed: 1,
    };
    let (_, taken) = run
        .follow("kafka-4.4")
        .unwrap_or_else(|problem| panic!("{problem}"));
    assert!(has_kind(taken, "keep-waiting"));
}

fn has_kind(kinds: u32, kind: &str) -> bool {
    let number = <Action as strum::VariantNames>::VARIANTS
        .iter()
        .position(|name| *name == kind);
    kinds >> number.expect("a kind") & 1 == 1
}
