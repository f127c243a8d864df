//! Explains an event with a chain of causes that leads back to a fault. Times are nanoseconds.
//!
//! For example, the chain for an election can be: the controller fenced broker 1; it got no heartbeat from broker 1;
//! broker 1 stopped; the scenario has a fault. Each `of_*` method of [`Causes`] writes one link,
//! and calls the method for the event before it.
//!
//! The *ELR* is the set of
//! eligible leader replicas, which have left the ISR but may still be elected. A broker is given by its `broker.id`.

use std::collections::BTreeMap;

use isrlab_protocol::controller::ControllerOperation;
use isrlab_protocol::{IsrProfile, ProduceError};
use isrlab_scenarios::file::Fault;
use isrlab_sim::event::BrokerChangeKind::{self, *};
use isrlab_sim::event::{
    Allowance, Change, IsrAuthor, IsrCause, IsrChange, IsrChangeReplica, LeaderChange,
    PartitionIndex, QuorumState, Removal,
};
use isrlab_sim::spec::{BrokerFault, ClusterSpec, FaultEffect, Stop};
use isrlab_sim::summary::RunSummary;

use super::kafka_errors::{can_follow_from_outage, explain_produce_error};
use crate::human::{count, counted, duration, ms, time};
use crate::run_log::{ErrorBurst, Occurrence, PartitionHistory, RunLog, StaleLeader};

const REASSIGNED: &str = "A reassignment changed the replicas.";

/// Why a node exits after a fatal error in Raft. Only a lost disk can cause one.
pub(super) const RAFT_ERROR: &str =
    "After the loss of a voter's disk, its state in Raft contradicted that of another voter";

/// Says why a broker gave up, without the final full stop; `None` for other changes.
pub(crate) fn explain_timeout(kind: BrokerChangeKind, spec: &ClusterSpec) -> Option<String> {
    match kind {
        RegistrationTimedOut if spec.profile.controller.has_zookeeper() => Some(format!(
            "It could not reach ZooKeeper within zookeeper.connection.timeout.ms ({})",
            spec.replication.zookeeper_session_timeout
        )),
        RaftFailed => Some(RAFT_ERROR.into()),
        RegistrationTimedOut => Some(format!(
            "It could not register within initial.broker.registration.timeout.ms ({})",
            spec.replication.registration_timeout
        )),
        StartFailed => Some(format!(
            "ZooKeeper still had the session of its previous process. A restart.after of at least {} avoids that",
            spec.replication.restart_after_min(&spec.profile)
        )),
        ShutdownTimedOut => Some("No controller approved its shutdown within five minutes".into()),
        _ => None,
    }
}

/// A finished run.
#[derive(Clone, Copy)]
pub struct LoggedRun<'a> {
    /// The events of the run. Steps about single batches need [`RunLog::with_writes`].
    pub log: &'a RunLog,
    /// The cluster that was simulated.
    pub spec: &'a ClusterSpec,
    /// The faults of `spec`, as the scenario wrote them.
    pub faults: &'a [Fault],
    /// The source of the run's length, losses and violations.
    pub summary: &'a RunSummary,
}

/// An index of a run's events, in which causes are looked up.
///
/// Each `of_*` method explains an event at the time `at`. It returns sentences, the immediate cause first.
pub(super) struct Causes<'a> {
    pub run: LoggedRun<'a>,
    pub partitions: Vec<PartitionHistory>,
    /// The occurrences of each fault, by its index.
    occurrences: Vec<Vec<Occurrence>>,
    /// The elections of each partition, in order of time.
    elections: Vec<Vec<Election<'a>>>,
    /// The times at which a controller became active after a period without any, in order.
    activations: Vec<u64>,
    /// The changes of each broker, with their times.
    broker_changes: BTreeMap<i32, Vec<(u64, BrokerChangeKind)>>,
}

#[derive(Clone, Copy)]
struct Election<'a> {
    at: u64,
    change: &'a LeaderChange,
    /// Whether the new leader was in the ELR.
    is_from_elr: bool,
}

/// Returns the immediate cause, followed by the earlier causes that led to it.
pub(super) fn because(immediate: impl Into<String>, earlier: Vec<String>) -> Vec<String> {
    [vec![immediate.into()], earlier].concat()
}

/// Names a fault that began at `start`, as a cause of an event at `at`.
fn name_fault(name: &str, start: u64, at: u64) -> String {
    let when = if start == at {
        "this time".to_owned()
    } else {
        time(ms(start))
    };
    format!("The scenario has a fault at {when}: \"{name}\".")
}

/// Returns the events up to and including a time. The events must be in order of time.
fn up_to<T>(events: &[T], at: u64, time: impl Fn(&T) -> u64) -> &[T] {
    &events[..events.partition_point(|event| time(event) <= at)]
}

impl<'a> Causes<'a> {
    pub(crate) fn new(run: LoggedRun<'a>) -> Self {
        let end = run.summary.duration_ns;
        let count = run.log.layout.partitions.len();
        let mut causes = Causes {
            run,
            partitions: run.log.partitions(run.summary),
            occurrences: run.log.occurrences(run.spec.faults.len(), end),
            elections: vec![Vec::new(); count],
            activations: Vec::new(),
            broker_changes: BTreeMap::new(),
        };

        let mut elrs: Vec<&[i32]> = vec![&[]; count];
        for (at, change) in &run.log.changes {
            let at = at.as_nanos();
            match change {
                Change::Elr {
                    partition, new_elr, ..
                } => elrs[*partition] = new_elr,
                Change::Election(change) => {
                    let is_from_elr = change
                        .to
                        .is_some_and(|id| elrs[change.partition].contains(&id));
                    causes.elections[change.partition].push(Election {
                        at,
                        change,
                        is_from_elr,
                    });
                }
                Change::Broker(change) => causes
                    .broker_changes
                    .entry(change.broker)
                    .or_default()
                    .push((at, change.kind)),
                Change::Controller {
                    state: QuorumState::Active,
                    ..
                } => causes.activations.push(at),
                Change::FaultEnded { fault }
                    if matches!(run.spec.faults[*fault].effect, FaultEffect::Controller(..)) =>
                {
                    causes.activations.push(at);
                }
                _ => {}
            }
        }
        causes
    }

    /// Whether this election, which happened at `at`, chose a member of the ELR.
    pub(crate) fn is_from_elr(&self, at: u64, change: &LeaderChange) -> bool {
        let earlier = up_to(&self.elections[change.partition], at, |election| {
            election.at
        });
        earlier
            .iter()
            .rfind(|election| election.change == change)
            .is_some_and(|election| election.is_from_elr)
    }

    /// Returns the elected leader at this time; `None` if the partition has none.
    pub(crate) fn leader(&self, at: u64, partition: PartitionIndex) -> Option<i32> {
        let leaders = &self.partitions[partition].leaders;
        let &(_, leader) = up_to(leaders, at, |&(since, _)| since).last()?;
        leader
    }

    /// Returns the replaced leader that still acts at this time.
    pub(crate) fn stale_leader(&self, at: u64, partition: PartitionIndex) -> Option<StaleLeader> {
        self.partitions[partition]
            .stale_leaders
            .iter()
            .copied()
            .find(|period| (period.from_ns..period.until_ns).contains(&at))
    }

    /// Returns the broker's latest change of one of these kinds.
    pub(crate) fn latest(
        &self,
        at: u64,
        broker: i32,
        kinds: &[BrokerChangeKind],
    ) -> Option<(u64, BrokerChangeKind)> {
        let changes = up_to(self.broker_changes.get(&broker)?, at, |&(since, _)| since);
        changes
            .iter()
            .copied()
            .rfind(|(_, kind)| kinds.contains(kind))
    }

    /// Names the faults that affect a broker, as causes of an event at `at`.
    /// `selects` gets the effect, the start and the end of each occurrence.
    fn faults(
        &self,
        at: u64,
        broker: i32,
        selects: impl Fn(&FaultEffect, u64, u64) -> bool,
    ) -> Vec<String> {
        let faults = self.run.spec.faults.iter().zip(&self.occurrences);
        faults
            .filter_map(|(fault, occurrences)| {
                let occurrence = occurrences.iter().rfind(|occurrence| {
                    selects(&fault.effect, occurrence.start_ns(), occurrence.end_ns())
                        && occurrence.scope.affects_broker(broker)
                })?;
                Some(name_fault(&fault.name, occurrence.start_ns(), at))
            })
            .collect()
    }

    /// Names the faults that have asked the broker's current process to shut down.
    fn shutdowns(&self, at: u64, broker: i32) -> Vec<String> {
        let started = self
            .latest(at, broker, &[Started])
            .map_or(0, |(since, _)| since);
        self.faults(at, broker, |effect, from, _| {
            effect.stop() == Some(Stop::Shutdown) && (started..=at).contains(&from)
        })
    }

    /// Names the faults that stop or pause a broker at this time.
    fn of_failure(&self, at: u64, broker: i32) -> Vec<String> {
        let direct = self.faults(at, broker, |effect, from, until| match effect {
            FaultEffect::Restarts(..) => (from..=until).contains(&at),
            FaultEffect::Brokers(_, BrokerFault::Stop(..) | BrokerFault::Pause(_)) => from == at,
            _ => false,
        });
        let kill = self.latest(at, broker, &[KilledByProbe, KilledAfterGracePeriod]);
        let by_supervisor = kill.filter(|&(since, _)| since == at);
        let by_supervisor = by_supervisor.map(|_| "The supervisor killed it.".to_owned());
        [
            Vec::from_iter(by_supervisor),
            direct,
            self.shutdowns(at, broker),
        ]
        .concat()
    }

    /// Explains why a broker is down, paused or slow. Returns nothing for a healthy broker.
    fn of_unresponsive(&self, at: u64, broker: i32) -> Vec<String> {
        let kinds = [Stopped, Paused, ShuttingDown, Unfenced, Resumed];
        let (since, verb) = match self.latest(at, broker, &kinds) {
            Some((since, Stopped)) => (since, "stopped"),
            Some((since, Paused)) => (since, "paused"),
            Some((since, ShuttingDown)) => (since, "began to shut down"),
            _ => return self.faults(at, broker, |_, from, until| (from..=until).contains(&at)),
        };
        because(
            format!("Broker {broker} {verb} at {}.", time(ms(since))),
            self.of_failure(since, broker),
        )
    }

    /// Explains each unresponsive broker that has a replica of the partition.
    fn of_replicas(&self, at: u64, partition: PartitionIndex) -> Vec<String> {
        let brokers = self.run.log.layout.partitions[partition].brokers.iter();
        brokers
            .flat_map(|&broker| self.of_unresponsive(at, broker))
            .collect()
    }

    /// Explains a step in the lifecycle of a broker. Routine steps, such as a start, get no sentence.
    pub(crate) fn of_broker(&self, at: u64, broker: i32, kind: BrokerChangeKind) -> Vec<String> {
        let ClusterSpec {
            profile,
            replication,
            supervisor,
            ..
        } = self.run.spec;
        let is_shutting_down = matches!(
            self.latest(at, broker, &[ShuttingDown, Started]),
            Some((_, ShuttingDown))
        );
        let (coordinator, prefix) = if profile.controller.has_zookeeper() {
            ("ZooKeeper", "zookeeper")
        } else {
            ("The controller", "broker")
        };

        match kind {
            Halted => vec!["Its log is longer than its leader's (KAFKA-3410).".to_owned()],
            Stopped | Paused | ShuttingDown => self.of_failure(at, broker),
            KilledByProbe => because(
                format!(
                    "It was paused or still starting for supervisor.liveness.timeout ({}).",
                    supervisor.liveness_timeout.unwrap_or_default()
                ),
                self.of_unresponsive(at.saturating_sub(1), broker),
            ),
            KilledAfterGracePeriod => because(
                format!(
                    "Its shutdown took longer than supervisor.grace.period ({}).",
                    supervisor.grace_period.unwrap_or_default()
                ),
                self.shutdowns(at, broker),
            ),
            RestartedBySupervisor => vec![format!(
                "It was down for supervisor.restart.after ({}).",
                supervisor.restart_after.unwrap_or_default()
            )],
            RegistrationRefused => because(
                "The session of its previous process has not ended yet.",
                self.of_unresponsive(at, broker),
            ),
            Unfenced => vec![format!(
                "{coordinator} gets heartbeats from broker {broker} again. \
                 The broker may lead partitions and join ISRs."
            )],
            Fenced if is_shutting_down || !self.shutdowns(at, broker).is_empty() => because(
                format!("Broker {broker} asked for a controlled shutdown."),
                self.of_failure(at, broker),
            ),
            Fenced => {
                let timeout = replication.session_timeout(profile);
                let sentence = format!(
                    "{coordinator} got no heartbeat from broker {broker} for {prefix}.session.timeout.ms ({timeout})."
                );
                let mut sentences = vec![sentence];
                sentences.extend(self.of_late_fencing(at, broker));
                [sentences, self.of_unresponsive(at, broker)].concat()
            }
            _ => explain_timeout(kind, self.run.spec)
                .map(|sentence| sentence + ".")
                .into_iter()
                .collect::<Vec<_>>(),
        }
    }

    /// Says that a KRaft controller became active only after the broker had failed, if that delayed its fencing.
    fn of_late_fencing(&self, at: u64, broker: i32) -> Option<String> {
        let spec = self.run.spec;
        let timeout = spec.replication.session_timeout(&spec.profile).as_nanos();
        let &since = up_to(&self.activations, at, |&since| since).last()?;
        // The controller checks the sessions periodically, so a fencing follows the timeout with a delay.
        let is_cause = !spec.profile.controller.has_zookeeper()
            && (at - since) / 2 < timeout
            && !self.of_unresponsive(since + 1, broker).is_empty();
        is_cause.then(|| format!("No controller was active until {}.", time(ms(since))))
    }

    /// Explains how the leader kept a healthy follower from catching up, in the `lag` before `at`.
    fn of_slow_leader(&self, at: u64, partition: PartitionIndex, lag: u64) -> Vec<String> {
        let Some(leader) = self.leader(at.saturating_sub(1), partition) else {
            return Vec::new();
        };
        let explain = |state: &str, is_kind: fn(&BrokerFault) -> bool| {
            let faults = self.faults(at, leader, |effect, from, until| {
                matches!(effect, FaultEffect::Brokers(_, fault) if is_kind(fault))
                    && from <= at
                    && until > at.saturating_sub(lag)
            });
            let sentence = format!("The leader, broker {leader}, was {state}.");
            (!faults.is_empty()).then(|| because(sentence, faults))
        };
        use BrokerFault::{DiskDelay, Limit, Pause};
        explain("paused", |fault| matches!(fault, Pause(_)))
            .or_else(|| {
                explain("slow", |fault| {
                    matches!(fault, DiskDelay { .. } | Limit { .. })
                })
            })
            .unwrap_or_default()
    }

    /// Explains why the controller takes a leadership or a place in the ISR from a broker.
    fn of_controller(&self, at: u64, by: IsrAuthor, broker: i32) -> Vec<String> {
        match by {
            IsrAuthor::Controller(ControllerOperation::Shutdown) => because(
                format!("Broker {broker} is shutting down, and hands over its partitions first."),
                self.of_failure(at, broker),
            ),
            IsrAuthor::Controller(ControllerOperation::AssignDirectory) => because(
                format!("Broker {broker} has reported a new disk, which its registration lacks."),
                self.of_failure(at, broker),
            ),
            IsrAuthor::REASSIGNMENT => vec![REASSIGNED.to_owned()],
            IsrAuthor::PREFERRED_ELECTION => {
                vec!["The controller ran an election of preferred leaders.".to_owned()]
            }
            _ => match self.latest(at, broker, &[Fenced, Unfenced]) {
                Some((since, Fenced)) => because(
                    format!(
                        "The controller fenced broker {broker}: it may not lead or be in an ISR."
                    ),
                    self.of_broker(since, broker, Fenced),
                ),
                _ => self.of_unresponsive(at, broker),
            },
        }
    }

    /// Explains why the new leader was chosen, and why the partition needed one.
    pub(crate) fn of_election(&self, at: u64, election: &LeaderChange) -> Vec<String> {
        let earlier = match election.by.zip(election.from) {
            Some((by, from)) => self.of_controller(at, by, from),
            // The new leader may have been down until this moment.
            None => [at.saturating_sub(1), at]
                .map(|at| self.of_replicas(at, election.partition))
                .concat(),
        };
        let Some(to) = election.to else {
            return because("No replica that may lead is available.", earlier);
        };

        let reason = match election.allowed_by {
            Some(Allowance::RequestedUncleanElection) => {
                "was not in the ISR. An operator requested an unclean election"
            }
            Some(_) => {
                "was not in the ISR. No member of the ISR was available, and unclean.leader.election.enable is true"
            }
            None if self.is_from_elr(at, election) => {
                "was not in the ISR, but it was an eligible leader replica (ELR)"
            }
            None if election.unclean => "was in neither the ISR nor the ELR",
            None if election.from.is_none() => "is available again",
            // The choice of an ISR member needs no sentence, but a fault at this moment may have caused it.
            None => return [earlier, self.faults(at, to, |_, from, _| from == at)].concat(),
        };
        because(format!("Broker {to} {reason}."), earlier)
    }

    /// Names the partition's current leader, and explains its election.
    pub(crate) fn of_leader(&self, at: u64, partition: PartitionIndex) -> Vec<String> {
        let earlier = up_to(&self.elections[partition], at, |election| election.at);
        let Some(&Election {
            at: since,
            change: election,
            ..
        }) = earlier.last()
        else {
            return self.of_replicas(at, partition);
        };

        let leader = election
            .to
            .map_or("No broker".to_owned(), |to| format!("Broker {to}"));
        let name = &self.run.log.layout.partitions[partition];
        because(
            format!("{leader} has led {name} since {}.", time(ms(since))),
            self.of_election(since, election),
        )
    }

    /// Explains why a broker removed records from its log.
    pub(crate) fn of_removal(
        &self,
        at: u64,
        partition: PartitionIndex,
        broker: i32,
        reason: Removal,
    ) -> Vec<String> {
        match reason {
            Removal::Truncation(_) => because(
                "A follower removes records that its leader may not have.",
                self.of_leader(at, partition),
            ),
            Removal::PowerLoss | Removal::DiskLoss => because(
                "The records are not on its disk.",
                self.of_unresponsive(at, broker),
            ),
            Removal::Reassignment | Removal::LastIsrMember => {
                vec![REASSIGNED.to_owned()]
            }
        }
    }

    /// Explains why the first batch of a burst failed.
    pub(crate) fn of_burst(&self, burst: &ErrorBurst) -> Vec<String> {
        let at = burst.from.as_nanos();
        let partition = burst.partition;
        let history = &self.partitions[partition];
        // By its prefix, `NOT_ENOUGH_REPLICAS` also matches `NOT_ENOUGH_REPLICAS_AFTER_APPEND`.
        let has_error = |error: ProduceError| {
            burst
                .error
                .is_some_and(|name| name.starts_with(error.name()))
        };
        let is_under_min = has_error(ProduceError::NotEnoughReplicas);

        if let Some(name) = burst.error
            && !can_follow_from_outage(name)
        {
            return because(explain_produce_error(burst.error), Vec::new());
        }

        // Only a period between the batch's creation and its failure can be the cause.
        let overlap = |from: u64, until: u64| {
            until
                .min(at)
                .checked_sub(from.max(burst.created.as_nanos()))
        };
        let stale = history
            .stale_leaders
            .iter()
            .find(|period| overlap(period.from_ns, period.until_ns).is_some());

        let earlier = if has_error(ProduceError::NotLeaderOrFollower) {
            self.of_leader(at, partition)
        } else if !is_under_min && let Some(stale) = stale {
            because(
                format!("Broker {} still acted as the leader.", stale.broker),
                self.of_leader(stale.from_ns, partition),
            )
        } else {
            self.of_replicas(at, partition)
        };
        because(explain_produce_error(burst.error), earlier)
    }

    /// Explains why one replica left or joined the ISR.
    pub(crate) fn of_isr_change(
        &self,
        at: u64,
        change: &IsrChange,
        replica: &IsrChangeReplica,
    ) -> Vec<String> {
        let ClusterSpec {
            profile,
            replication,
            ..
        } = self.run.spec;

        let behind = replica.known_leo.map(|own| change.leo - own);
        let records = behind.map_or("some records".to_owned(), |behind| {
            counted(behind, "record")
        });
        let lag = replica
            .since_caught_up_ms
            .map_or("under this leader".to_owned(), |lag| {
                format!("for {}", duration(lag.as_millis() as f64))
            });

        let limit = replication.replica_lag_time_max;
        let default_period_ms = profile.rules().check_period(limit.into()).as_millis() as f64;
        let period = duration(
            replication
                .isr_check_period
                .map_or(default_period_ms, |period| ms(period.0.as_nanos())),
        );

        let mut sentence = match replica.cause {
            IsrCause::Controller if change.new_isr.contains(&replica.broker) => {
                return self.of_leader(at, change.partition);
            }
            IsrCause::Controller => return self.of_controller(at, change.by, replica.broker),
            IsrCause::Fetch => {
                return replica
                    .known_leo
                    .map(|leo| {
                        format!(
                            "It has fetched up to offset {}, and the high watermark was {}.",
                            count(leo),
                            count(change.high_watermark)
                        )
                    })
                    .into_iter()
                    .collect();
            }
            IsrCause::Rule => format!(
                "The rule {} removed it. It was {records} behind, and had not been caught up {lag}.",
                profile.name()
            ),
            IsrCause::LagMessages => format!(
                "It was {records} behind; replica.lag.max.messages allows {}.",
                count(replication.replica_lag_max_messages)
            ),
            IsrCause::LagTime => format!(
                "It had not been caught up {lag}, and replica.lag.time.max.ms allows {limit}."
            ),
        };

        sentence += &format!(" The leader checks every {period}.");
        let has_old_rule = profile.isr_profile == IsrProfile::Pre4485 && profile.custom.is_none();
        if replica.cause == IsrCause::LagTime && has_old_rule {
            sentence += &format!(
                " In this version only a fetch that asks for the end of the leader's log counts as caught up. The \
                 last fetch was {records} short of it. KAFKA-4485 changed this rule."
            );
        }
        let mut earlier = self.of_unresponsive(at, replica.broker);
        if earlier.is_empty() {
            earlier = self.of_slow_leader(at, change.partition, limit.as_nanos());
        }
        because(sentence, earlier)
    }
}
