//! Searches three voters on the code that the simulator runs, in every order of messages, timeouts and restarts.
//!
//! The clock stands still, and any timeout can expire at any time. Each connection holds one request or its response,
//! which can be late or lost.

use std::collections::BTreeSet;

use isrlab_protocol::raft::{
    Content, LogEnd, RaftConfig, RaftContext, RaftEffects, RaftId, RaftMessage, RaftReplica,
    RaftRules, Request,
};
use isrlab_protocol::time::{SimDuration, SimTime};
use itertools::iproduct;
use stateright::{Checker, Model, Property};

const VOTERS: RaftId = 3;
const ONE_LEADER: &str = "each epoch has one leader";
const KEEPS_COMMITS: &str = "each later leader has the committed entries";
const NO_ERROR: &str = "no voter meets a fatal error";

/// How often each action may happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    timeouts: u8,
    lost_requests: u8,
    appends: u8,
    restarts: u8,
    lost_disks: u8,
}

const NONE: Budget = Budget {
    timeouts: 0,
    lost_requests: 0,
    appends: 0,
    restarts: 0,
    lost_disks: 0,
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Connection {
    #[default]
    Idle,
    InFlight(RaftMessage),
    /// The voter has the request with this id, and has not responded yet.
    Waiting(u32),
}

impl Connection {
    fn has_request(self) -> bool {
        matches!(self, Connection::InFlight(message) if matches!(message.content, Content::Request(_)))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    replicas: Vec<RaftReplica>,
    /// By client and server.
    connections: [[Connection; 3]; 3],
    left: Budget,
    /// Each epoch with each voter that has led it.
    leaders: BTreeSet<(u32, RaftId)>,
    /// The end of the latest commit.
    committed: LogEnd,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Deliver(RaftId, RaftId),
    GiveUp(RaftId, RaftId),
    TimeOut(RaftId),
    Append(RaftId),
    Restart(RaftId),
    LoseDisk(RaftId),
}

struct Network<'a>(RaftId, &'a mut [[Connection; 3]; 3]);

impl RaftEffects for Network<'_> {
    fn send(&mut self, to: RaftId, message: RaftMessage, _: SimTime) {
        let (own, other) = (usize::from(self.0), usize::from(to));
        let id = message.id;
        let message = Connection::InFlight(RaftMessage { id: 0, ..message });
        if message.has_request() {
            self.1[own][other] = message;
        } else if self.1[other][own] == Connection::Waiting(id) {
            self.1[other][own] = message;
        }
    }

    fn flush(&mut self) -> SimDuration {
        SimDuration::ZERO
    }

    fn random(&mut self, _: u64) -> u64 {
        0
    }
}

struct Quorum(RaftConfig, Budget);

impl Quorum {
    fn new((major, minor): (u8, u8), budget: Budget) -> Self {
        let config = RaftConfig {
            rules: RaftRules::of(major, minor),
            voters: VOTERS,
            fetch_timeout: SimDuration::from_secs(2),
            election_timeout: SimDuration::from_secs(1),
            wake_time: SimDuration::ZERO,
        };
        Quorum(config, budget)
    }

    fn call(
        &self,
        state: &mut State,
        id: RaftId,
        handler: impl FnOnce(&mut RaftReplica, &mut RaftContext<'_>),
    ) {
        let replica = &mut state.replicas[usize::from(id)];
        let cx = &mut RaftContext {
            now: SimTime::ZERO,
            config: &self.0,
            effects: &mut Network(id, &mut state.connections),
        };
        handler(replica, cx);
        replica.poll(cx);
        replica.normalise();

        // A response that its client will ignore makes no other state.
        for (server, connection) in (0..).zip(&mut state.connections[usize::from(id)]) {
            if !replica.awaits(server, 0) && !connection.has_request() {
                *connection = Connection::Idle;
            }
        }

        let (epoch, offset) = (replica.disk().epoch, replica.high_watermark());
        if replica.is_leader() {
            state.leaders.insert((epoch, id));
            if offset > 0 {
                state.committed = state.committed.max(LogEnd { epoch, offset });
            }
        }
    }

    /// Returns the names of the properties that have a counterexample, and whether a second leader has committed.
    fn search(self) -> (BTreeSet<&'static str>, bool) {
        let checker = self.checker().threads(1).spawn_bfs().join();
        let mut found: BTreeSet<_> = checker.discoveries().into_keys().collect();
        let has_failed_over = found.remove("failover");
        (found, has_failed_over)
    }
}

impl Model for Quorum {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            replicas: Vec::from_iter(
                (0..VOTERS).map(|id| RaftReplica::stopped(id, Default::default())),
            ),
            connections: Default::default(),
            left: self.1,
            leaders: BTreeSet::new(),
            committed: LogEnd::default(),
        };
        for id in 0..VOTERS {
            self.call(&mut state, id, |replica, cx| {
                *replica = RaftReplica::caught_up(id, 0, cx)
            });
        }
        vec![state]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        use Action::*;
        for (client, server) in
            iproduct!(0..VOTERS, 0..VOTERS).filter(|(client, server)| client != server)
        {
            actions.extend([Deliver(client, server), GiveUp(client, server)]);
        }
        actions.extend(
            (0..VOTERS).flat_map(|id| [TimeOut(id), Append(id), Restart(id), LoseDisk(id)]),
        );
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut left = before.left;
        let count = match action {
            Action::Deliver(client, server) => {
                let connection = before.connections[usize::from(client)][usize::from(server)];
                &mut u8::from(matches!(connection, Connection::InFlight(_)))
            }
            Action::GiveUp(..) => &mut left.lost_requests,
            Action::TimeOut(_) => &mut left.timeouts,
            Action::Append(_) => &mut left.appends,
            Action::Restart(_) => &mut left.restarts,
            Action::LoseDisk(_) => &mut left.lost_disks,
        };
        *count = count.checked_sub(1)?;

        let mut state = before.clone();
        match action {
            Action::Deliver(client, server) => {
                let connection = &mut state.connections[usize::from(client)][usize::from(server)];
                let Connection::InFlight(mut message) = std::mem::take(connection) else {
                    return None;
                };
                let (mut from, mut to) = (server, client);
                if matches!(message.content, Content::Request(_)) {
                    // The voter may still answer an earlier fetch, so other requests get another id.
                    message.id = u32::from(!matches!(
                        message.content,
                        Content::Request(Request::Fetch { .. })
                    ));
                    (from, to) = (client, server);
                    if before.replicas[usize::from(client)].awaits(server, 0) {
                        *connection = Connection::Waiting(message.id);
                    }
                }
                self.call(&mut state, to, |replica, cx| {
                    replica.on_message(from, message, cx)
                });
            }
            Action::GiveUp(client, server) => self.call(&mut state, client, |replica, _| {
                replica.reset_connection(server)
            }),
            Action::TimeOut(id) => self.call(&mut state, id, RaftReplica::time_out),
            Action::Append(id) => self.call(&mut state, id, RaftReplica::append),
            Action::Restart(id) | Action::LoseDisk(id) => {
                self.call(&mut state, id, |replica, cx| {
                    replica.kill(cx);
                    if action == Action::LoseDisk(id) {
                        replica.replace_disk(true);
                    }
                    replica.start(cx);
                })
            }
        }
        (state != *before).then_some(State { left, ..state })
    }

    /// Refused fetches repeat for ever, and resignations can cause elections for ever.
    fn within_boundary(&self, state: &State) -> bool {
        state
            .replicas
            .iter()
            .all(|replica| replica.disk().epoch <= 3)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_LEADER, |_, state: &State| {
                let epochs: BTreeSet<_> = state.leaders.iter().map(|(epoch, _)| epoch).collect();
                epochs.len() == state.leaders.len()
            }),
            Property::always(KEEPS_COMMITS, |_, state: &State| {
                let mut leaders = state
                    .replicas
                    .iter()
                    .filter(|replica| replica.is_leader())
                    .map(RaftReplica::disk);
                leaders.all(|disk| {
                    disk.epoch < state.committed.epoch || disk.log.contains(state.committed)
                })
            }),
            Property::always(NO_ERROR, |_, state: &State| {
                !state.replicas.iter().any(RaftReplica::has_failed)
            }),
            Property::sometimes("failover", |_, state: &State| state.committed.epoch > 1),
        ]
    }
}

fn assert_is_safe(version: (u8, u8), timeouts: u8, others: Budget) {
    let budget = Budget { timeouts, ..others };
    let result = Quorum::new(version, budget).search();
    assert_eq!(result, (BTreeSet::new(), true), "{version:?} {budget:?}");
}

/// A voter forgets its vote, or an entry that it has helped to commit.
fn assert_lost_disk_breaks_each_property(version: (u8, u8)) {
    let budget = Budget {
        timeouts: 2,
        lost_disks: 1,
        ..NONE
    };
    let (found, _) = Quorum::new(version, budget).search();
    assert_eq!(found, [ONE_LEADER, KEEPS_COMMITS, NO_ERROR].into());
}

#[test]
fn each_epoch_has_one_leader_and_commits_are_kept() {
    assert_is_safe((3, 6), 2, NONE);
    assert_is_safe((4, 4), 1, Budget { appends: 1, ..NONE });
}

#[test]
fn a_lost_disk_breaks_each_property() {
    assert_lost_disk_breaks_each_property((3, 9));
}

/// These versions have each set of rules that decide an election or a commit.
#[test]
#[ignore = "slow: .ci/full searches"]
fn larger_searches_find_the_same() {
    for version in [(3, 6), (3, 9), (4, 0), (4, 4)] {
        assert_is_safe(version, 2, Budget { appends: 1, ..NONE });
        assert_is_safe(
            version,
            2,
            Budget {
                lost_requests: 1,
                ..NONE
            },
        );
        assert_is_safe(
            version,
            1,
            Budget {
                restarts: 1,
                ..NONE
            },
        );
        assert_lost_disk_breaks_each_property(version);
    }
}
