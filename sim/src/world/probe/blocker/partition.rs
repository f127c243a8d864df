//! Reads what keeps a partition from having a leader, from committing, or from getting a replica back.

use super::Reader;
use crate::event::{PartitionIndex, QuorumState};
use crate::spec::FaultEffect;
use crate::wait::{Blocker, NoRemedy, WaitCause};
use crate::world::view;
use isrlab_protocol::ReplicaSet;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::{FetcherState, RequestStage};
use isrlab_protocol::node::{Host, Replica, clock_ms};
use isrlab_protocol::profile::FetchSizeRule;

impl Reader<'_> {
    pub(super) fn host(&self, broker: BrokerIndex, partition: PartitionIndex) -> Option<Host> {
        let hosts = &self.cluster.config.partitions[partition].hosts;
        hosts.iter().copied().find(|host| host.broker == broker)
    }

    fn replica(&self, host: Host) -> &Replica {
        self.cluster.brokers[host.broker].replica(host.replica)
    }

    /// Returns the replica of the controller's leader, or why there is none whose process handles requests.
    pub(super) fn running_leader(&self, partition: PartitionIndex) -> Result<Host, Box<Blocker>> {
        let blocker = match self
            .leader(partition)
            .and_then(|leader| self.host(leader, partition))
        {
            Some(leader) => match self.of_process(leader.broker) {
                Some(blocker) => blocker,
                None => return Ok(leader),
            },
            None => {
                let (last, _) = view!(self.cluster).latest_leader(partition);
                let absence = self
                    .of_process(last.broker)
                    .or_else(|| self.of_fencing(last.broker));
                with_root(
                    WaitCause::NoLeader,
                    absence.map(|absence| (self.id(last.broker), absence)),
                )
            }
        };
        Err(Box::new(Blocker {
            no_remedy: self.no_controller(),
            ..blocker
        }))
    }

    /// Returns that an elected broker does not act as the leader, if so.
    pub(super) fn of_role(&self, leader: Host) -> Option<Blocker> {
        let cause = WaitCause::StaleRole {
            broker: self.id(leader.broker),
        };
        let is_leading = self.replica(leader).state().is_leading();
        (!is_leading).then(|| Blocker {
            no_remedy: self.no_controller(),
            ..self.out_of_touch(leader.broker, cause)
        })
    }

    fn of_fencing(&self, broker: BrokerIndex) -> Option<Blocker> {
        let is_fenced = self.cluster.environment.monitor.tracker().is_fenced(broker);
        is_fenced.then(|| {
            self.out_of_touch(
                broker,
                WaitCause::Fenced {
                    broker: self.id(broker),
                },
            )
        })
    }

    /// Returns why the leader has too few replicas in its ISR, if it has.
    pub(super) fn below_min_isr(&self, partition: PartitionIndex, leader: Host) -> Option<Blocker> {
        let replica = self.replica(leader);
        if !replica
            .state()
            .is_under_min_isr(&replica.settings(&self.cluster.config))
        {
            return None;
        }

        // If enough replicas are on their way back, the others do not matter.
        let (state, settings) = (replica.state(), replica.settings(&self.cluster.config));
        let returning = self.moving(partition, leader);
        let hosts = &self.cluster.config.partitions[partition].hosts;
        let next = returning
            .iter()
            .find(|&slot| !state.isr().contains(slot))
            .filter(|_| !state.is_below_minimum(returning, &settings));
        let absence = self.of_absence(
            partition,
            leader,
            next.map(|slot| self.id(hosts[slot].broker)),
        );
        let no_remedy = self.no_remedy(partition, leader);
        Some(Blocker {
            no_remedy,
            ..with_root(WaitCause::BelowMinIsr, absence)
        })
    }

    /// Returns the leader's replica, and the followers that do not stand still.
    fn moving(&self, partition: PartitionIndex, leader: Host) -> ReplicaSet {
        let hosts = &self.cluster.config.partitions[partition].hosts;
        let moves = |host: Host| {
            host.broker == leader.broker
                || !is_standstill(&self.of_fetch(partition, leader, host).cause)
        };
        self.replica(leader)
            .state()
            .replicas()
            .iter()
            .filter(|&slot| moves(hosts[slot]))
            .collect()
    }

    /// Returns what keeps the high watermark below the leader's log end; `None` if it is not below.
    pub(super) fn of_commit(&self, partition: PartitionIndex, leader: Host) -> Option<Blocker> {
        let (broker, config) = (&self.cluster.brokers[leader.broker], &self.cluster.config);
        if broker.is_locked(leader.replica) {
            let cause = WaitCause::ZookeeperWrite {
                broker: self.id(leader.broker),
            };
            return Some(self.out_of_touch(leader.broker, cause));
        }

        let replica = self.replica(leader);
        let log = replica.log();
        if log.high_watermark >= log.log_end_offset {
            return None;
        }
        // The followers have left a broker that was replaced.
        if self.leader(partition) != Some(leader.broker) {
            let cause = WaitCause::StaleRole {
                broker: self.id(leader.broker),
            };
            return Some(self.out_of_touch(leader.broker, cause));
        }
        if self.spec.profile.high_watermark_frozen_below_min_isr
            && let Some(blocker) = self.below_min_isr(partition, leader)
        {
            return Some(blocker);
        }

        let awaited = replica
            .state()
            .awaited(&replica.settings(config), clock_ms(self.now));
        let lacking = awaited.iter().filter(|&slot| {
            broker.follower(leader.replica, slot, config).log_end_offset <= log.high_watermark
        });
        let followers = lacking.map(|slot| config.partitions[partition].hosts[slot]);
        let Some((follower, blocker)) = self.worst(followers, |follower| {
            self.of_fetch(partition, leader, follower)
        }) else {
            // The leader raises the high watermark only when it next reads a fetch or appends a batch.
            let mut hosts = config.partitions[partition].hosts.iter();
            let is_scripted =
                hosts.all(|host| host.broker == leader.broker || self.has_scripted_fetches(*host));
            let cause = if is_scripted {
                WaitCause::ScriptedFetches
            } else {
                WaitCause::FetchDelayed
            };
            return Some(cause.into());
        };

        // The leader's own slowness is no fault of the follower whose fetch it delays.
        let own = self.id(leader.broker);
        if matches!(blocker.cause, WaitCause::SlowDisk { broker } | WaitCause::HandlersBusy { broker } if broker == own)
        {
            return Some(blocker);
        }
        // An ISR change is a remedy only if it leaves enough replicas.
        let leaves_enough = || {
            !replica
                .state()
                .is_below_minimum(self.moving(partition, leader), &replica.settings(config))
        };
        let no_remedy = self
            .no_remedy(partition, leader)
            .filter(|_| is_standstill(&blocker.cause) && leaves_enough());
        Some(Blocker {
            follower: Some(follower),
            no_remedy,
            ..blocker
        })
    }

    /// Returns what keeps a replica out of the ISR. That is the one on broker `wanted`, while it is out.
    pub(super) fn of_missing_replica(
        &self,
        partition: PartitionIndex,
        wanted: Option<i32>,
    ) -> Blocker {
        let own_process = wanted.and_then(|id| self.of_process(self.spec.broker_index(id)));
        let (follower, blocker) = match (self.running_leader(partition), own_process) {
            (_, Some(blocker)) => {
                // A new process must register before it serves.
                let is_starting = matches!(
                    blocker.cause,
                    WaitCause::Starting { .. } | WaitCause::Unregistered { .. }
                );
                let no_remedy = self.no_controller().filter(|_| is_starting);
                (
                    wanted,
                    Blocker {
                        no_remedy,
                        ..blocker
                    },
                )
            }
            (Err(blocker), _) => return *blocker,
            (Ok(leader), _) => {
                if let Some(blocker) = self.of_role(leader) {
                    return blocker;
                }
                // The leader can have a replica in its ISR that the controller has removed.
                let stale = || {
                    (
                        None,
                        self.out_of_touch(
                            leader.broker,
                            WaitCause::StaleRole {
                                broker: self.id(leader.broker),
                            },
                        ),
                    )
                };
                let absence = self.of_absence(partition, leader, wanted);
                let (follower, blocker) =
                    absence.map_or_else(stale, |(id, blocker)| (Some(id), blocker));
                let needs_controller =
                    matches!(blocker.cause, WaitCause::Joining | WaitCause::Fenced { .. });
                (
                    follower,
                    Blocker {
                        no_remedy: self
                            .no_remedy(partition, leader)
                            .filter(|_| needs_controller),
                        ..blocker
                    },
                )
            }
        };
        Blocker {
            follower,
            ..blocker
        }
    }

    /// Returns a replica outside the leader's ISR, and what keeps it there. It is on broker `wanted`, if that is outside.
    fn of_absence(
        &self,
        partition: PartitionIndex,
        leader: Host,
        wanted: Option<i32>,
    ) -> Option<(i32, Blocker)> {
        let state = self.replica(leader).state();
        let hosts = &self.cluster.config.partitions[partition].hosts;
        let missing = state
            .replicas()
            .iter()
            .filter(|&slot| !state.isr().contains(slot))
            .map(|slot| hosts[slot]);
        let mut missing: Vec<_> = missing.collect();
        if let Some(&own) = missing
            .iter()
            .find(|host| Some(self.id(host.broker)) == wanted)
        {
            missing = vec![own];
        }

        self.worst(missing.into_iter(), |follower| {
            let blocker = self.of_fetch(partition, leader, follower);
            let has_caught_up =
                self.replica(follower).log().log_end_offset >= state.high_watermark();
            match blocker.cause {
                _ if is_standstill(&blocker.cause) => blocker,
                _ if has_caught_up => self
                    .of_fencing(follower.broker)
                    .unwrap_or(WaitCause::Joining.into()),
                WaitCause::RoundTrips | WaitCause::FetchDelayed
                    if self.is_throttled_by(leader, follower) =>
                {
                    WaitCause::Throttled {
                        broker: self.id(leader.broker),
                    }
                    .into()
                }
                WaitCause::RoundTrips | WaitCause::FetchDelayed => WaitCause::CatchingUp.into(),
                _ => blocker,
            }
        })
    }

    fn has_scripted_fetches(&self, follower: Host) -> bool {
        self.spec.brokers[follower.broker].fetch_arrivals.is_some()
    }

    /// Whether the leader holds a follower's fetch although it has records for it, and its throttle applies to them.
    fn is_throttled_by(&self, leader: Host, follower: Host) -> bool {
        let broker = &self.cluster.brokers[leader.broker];
        let (_, state) =
            self.cluster.brokers[follower.broker].fetcher_state(follower.replica, self.now);
        let FetcherState::Waiting(connection, generation) = state else {
            return false;
        };
        let stage = broker.request_stage(
            (connection, generation),
            self.replica(leader).partition(),
            &self.cluster.config,
        );
        stage == RequestStage::Delayed && broker.throttles_followers(leader.replica)
    }

    /// Picks one of several followers: one that stands still before a slow one, then the one of the latest reading.
    fn worst(
        &self,
        followers: impl Iterator<Item = Host>,
        read: impl Fn(Host) -> Blocker,
    ) -> Option<(i32, Blocker)> {
        let chosen = self
            .earlier
            .into_iter()
            .flatten()
            .find_map(|span| span.blocker.follower);
        let all = followers.map(|follower| (self.id(follower.broker), read(follower)));
        all.min_by_key(|(id, blocker)| {
            (
                !is_standstill(&blocker.cause),
                blocker.cause == WaitCause::RoundTrips,
                Some(*id) != chosen,
                *id,
            )
        })
    }

    /// Returns what keeps a follower from getting the leader's next records, or from reporting that it has them.
    fn of_fetch(&self, partition: PartitionIndex, leader: Host, follower: Host) -> Blocker {
        let process = &self.cluster.brokers[follower.broker];
        let broker = self.id(follower.broker);
        let (source, state) = process.fetcher_state(follower.replica, self.now);

        // A broker fetches before it accepts connections.
        let is_fetching = |blocker: &Blocker| {
            source.is_some()
                && matches!(
                    blocker.cause,
                    WaitCause::Starting { .. } | WaitCause::Unregistered { .. }
                )
        };
        let failure = self
            .of_process(follower.broker)
            .filter(|blocker| !is_fetching(blocker));
        if let Some(blocker) =
            failure.or_else(|| self.of_cut(&self.node(follower.broker), leader.broker))
        {
            return blocker;
        }

        let has_old_epoch =
            self.replica(follower).leader_epoch() < self.replica(leader).leader_epoch();
        let is_stale = match state {
            FetcherState::Stalled(Some(_)) => false,
            FetcherState::Stalled(None) => has_old_epoch,
            FetcherState::Backoff if has_old_epoch => true,
            _ => source != Some(leader.broker),
        };
        let socket = match state {
            _ if is_stale && process.is_stopping() => {
                return self.after_stop(broker, WaitCause::ShuttingDown { broker });
            }
            _ if is_stale => {
                return self.out_of_touch(follower.broker, WaitCause::StaleRole { broker });
            }
            FetcherState::Stalled(fault) => {
                return self
                    .because_of(fault.map(|fault| fault as usize), WaitCause::FetcherStalled);
            }
            FetcherState::Throttled => return WaitCause::Throttled { broker }.into(),
            _ if self.has_scripted_fetches(follower) => {
                return WaitCause::ScriptedFetches.into();
            }
            FetcherState::Backoff | FetcherState::Unassigned => {
                return WaitCause::FetcherBackoff.into();
            }
            FetcherState::Writing => return self.of_handler(follower.broker),
            FetcherState::Waiting(connection, generation) => (connection, generation),
        };

        let on_link = self.of_connection(socket);
        let is_blocked = on_link
            .as_ref()
            .is_some_and(|blocker| is_standstill(&blocker.cause));
        match self.cluster.brokers[leader.broker].request_stage(
            socket,
            partition,
            &self.cluster.config,
        ) {
            // A follower asks for such a record again and again, so a full link is only a symptom.
            _ if !is_blocked && self.is_next_too_large(leader, follower) => {
                WaitCause::TooLarge.into()
            }
            RequestStage::Handling if !is_blocked => self.of_handler(leader.broker),
            RequestStage::Delayed if !is_blocked => WaitCause::FetchDelayed.into(),
            _ => on_link.unwrap_or(WaitCause::RoundTrips.into()),
        }
    }

    /// Whether a follower's next batch exceeds `replica.fetch.max.bytes`, in a version whose leader then sends none.
    fn is_next_too_large(&self, leader: Host, follower: Host) -> bool {
        let [from, until] = [follower, leader].map(|host| self.replica(host).log().log_end_offset);
        let (max_bytes, records) = (
            self.spec.replication.replica_fetch_max_bytes,
            &self.cluster.arena.records,
        );
        self.spec.profile.fetch_size_rule == FetchSizeRule::PartitionLimit
            && from < until
            && self.replica(leader).fit(from..until, max_bytes, records).0 == 0
    }

    fn no_controller(&self) -> Option<NoRemedy> {
        match self.notes.lost_controller {
            Some((QuorumState::NoMajority, fault)) => Some(NoRemedy::NoMajority {
                fault: self.fault_name(fault),
            }),
            Some((_, fault)) => Some(NoRemedy::NoController {
                fault: self.fault_name(fault),
            }),
            None if self.cluster.controller.is_active() => None,
            None => {
                let fault = self.notes.latest(|fault, occurrence| {
                    occurrence.end > self.now
                        && matches!(self.spec.faults[fault].effect, FaultEffect::Controller(..))
                });
                Some(NoRemedy::NoController {
                    fault: self.fault_name(fault),
                })
            }
        }
    }

    /// Returns why the ISR of a partition cannot change.
    fn no_remedy(&self, partition: PartitionIndex, leader: Host) -> Option<NoRemedy> {
        let broker = &self.cluster.brokers[leader.broker];
        let notes = &self.notes.partitions[partition];
        let is_unanswered = broker.has_unanswered_proposal(partition);

        self.no_controller().or_else(|| {
            if notes
                .refused_at
                .is_some_and(|at| at >= self.subject.wait.from)
            {
                Some(NoRemedy::IsrChangeRefused {
                    bug: notes.stalled_by.map(|bug| bug.name().to_owned()),
                })
            } else if is_unanswered
                && self
                    .notes
                    .awaiting_old_controller
                    .contains(&self.id(leader.broker))
            {
                Some(NoRemedy::OldController)
            } else {
                is_unanswered.then_some(NoRemedy::IsrChangeUnanswered)
            }
        })
    }
}

/// Whether a follower with this cause makes no progress at all.
fn is_standstill(cause: &WaitCause) -> bool {
    use WaitCause::*;
    matches!(
        cause,
        Stopped { .. }
            | Starting { .. }
            | Unregistered { .. }
            | ShuttingDown { .. }
            | Paused { .. }
            | StaleRole { .. }
            | Cut { .. }
            | Retransmission { .. }
            | FetcherStalled
            | TooLarge
    )
}

/// Returns the `cause` of a partition, with the replica that it lacks and what keeps that away.
fn with_root(cause: WaitCause, absence: Option<(i32, Blocker)>) -> Blocker {
    match absence {
        Some((follower, blocker)) => Blocker {
            follower: Some(follower),
            root: Some(blocker.cause),
            fault: blocker.fault,
            ..cause.into()
        },
        None => cause.into(),
    }
}
