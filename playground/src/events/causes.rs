//! Explains an event with a chain of causes that leads back to a fault. Times are nanoseconds.
//!
//! A *burst* is a series of produce errors of one kind in quick succession. An *outage* is a period
//! in which producers cannot write to a partition.

use std::collections::BTreeSet;

use isrlab_reports::human::{count, duration, plural, time};
use isrlab_reports::recording::{BrokerEvent, Burst, Change, PartitionRecording, RunRecording};
use isrlab_runner::layout::Layout;
use isrlab_sim::cluster::spec::{BrokerRef, FaultKind, LinkEnd, ManualElection, Node, Operation};
use isrlab_sim::cluster::{ClusterSpec, Unavailability};
use isrlab_sim::history::Loss;
use isrlab_sim::protocol::controller::ControllerRules;
use isrlab_sim::protocol::{IsrCriterion, ProduceError};

use super::{PartitionEvent, describe_outage, kafka_errors, leader_at};
use crate::ms;

/// Explains the events of one run. Each `of_*` method returns sentences, the immediate cause first.
pub struct Causes<'a> {
    pub spec: &'a ClusterSpec,
    pub run: &'a RunRecording,
    pub layout: &'a Layout,
    /// In the order of `layout.partitions`. Each `partition` argument is an index into both.
    pub partitions: &'a [&'a PartitionRecording],
}

/// Returns the immediate cause, followed by the earlier causes that led to it.
fn because(immediate: impl Into<String>, earlier: impl IntoIterator<Item = String>) -> Vec<String> {
    [immediate.into()].into_iter().chain(earlier).collect()
}

impl Causes<'_> {
    pub fn of_loss(&self, loss: &Loss) -> Vec<String> {
        let election = loss
            .leader
            .map(|_| self.of_last_election(loss.at.as_nanos(), loss.partition));
        because(loss.cause.describe().1, election.into_iter().flatten())
    }

    /// Explains why the first batch of a burst failed.
    pub fn of_burst(&self, burst: &Burst) -> Vec<String> {
        let &Burst {
            partition,
            created_ns,
            from_ns: at,
            error,
            ..
        } = burst;
        let PartitionRecording {
            timeline,
            stale_leaders,
            ..
        } = self.partitions[partition];
        let overlap = |from: u64, until: u64| until.min(at).checked_sub(from.max(created_ns));
        let outages = timeline
            .unwritable
            .iter()
            .filter(|&&(from, until, _)| overlap(from, until).is_some());
        let is_under_min =
            error.is_some_and(|name| name.starts_with(ProduceError::NotEnoughReplicas.name()));
        let outage = outages.max_by_key(|&&(from, until, reason)| {
            (
                is_under_min && reason == Unavailability::UnderMinIsr,
                overlap(from, until),
            )
        });
        let stale = stale_leaders
            .iter()
            .find(|&&(from, until, _)| overlap(from, until).is_some());
        let stopped = self.latest(at, None, &["stopped"]);
        let earlier = match (stale, outage) {
            _ if error == Some(ProduceError::NetworkException.name())
                && let Some((_, broker, _)) = stopped =>
            {
                self.of_unresponsive(at, broker)
            }
            _ if error == Some(ProduceError::NotLeaderOrFollower.name()) => {
                self.of_last_election(at, partition)
            }
            (Some(&(from, _, broker)), _) if !is_under_min => because(
                format!("Broker {broker} still acted as the leader."),
                self.of_last_election(from, partition),
            ),
            (_, Some(&(from, _, reason))) => {
                let leader = leader_at(timeline, from);
                let (name, outage) = (&self.layout.partitions[partition], describe_outage(reason));
                let causes = self.of_partition(
                    from,
                    &PartitionEvent::OutageBegan { reason, leader },
                    Some(partition),
                    None,
                );
                because(
                    format!(
                        "Producers could not write to {name} from {} on: {outage}.",
                        time(ms(from))
                    ),
                    causes,
                )
            }
            _ => self.of_replicas(at, partition),
        };
        because(kafka_errors::explain_produce_error(error), earlier)
    }

    /// Names the partition's current leader, and explains its election.
    fn of_last_election(&self, at: u64, partition: usize) -> Vec<String> {
        let mut changes = self.partitions[partition].timeline.leaders.array_windows();
        let Some(&[(_, from), (since, to)]) = changes.rfind(|[_, (since, _)]| *since <= at) else {
            return self.of_replicas(at, partition);
        };
        let leader = to.map_or("No broker".to_owned(), |to| format!("Broker {to}"));
        let sentence = format!(
            "{leader} has led {} since {}.",
            self.layout.partitions[partition],
            time(ms(since))
        );
        because(
            sentence,
            self.of_partition(
                since,
                &PartitionEvent::LeaderChanged { from, to },
                Some(partition),
                None,
            ),
        )
    }

    /// Explains each unresponsive broker that has a replica of the partition.
    fn of_replicas(&self, at: u64, partition: usize) -> Vec<String> {
        let brokers = self.layout.partitions[partition].brokers.iter();
        let mut causes: Vec<String> = brokers
            .flat_map(|&broker| self.of_unresponsive(at, broker))
            .collect();
        let mut seen = BTreeSet::new();
        causes.retain(|cause| seen.insert(cause.clone()));
        causes
    }

    /// Names the faults that affect a broker and have a time window (from, until) that passes `is_relevant`.
    fn faults(&self, broker: i32, is_relevant: impl Fn(u64, u64) -> bool) -> Vec<String> {
        let affects = |kind: &FaultKind| match kind {
            FaultKind::LinkStall { link, .. }
            | FaultKind::LinkDelay { link, .. }
            | FaultKind::LinkLoss { link, .. } => link
                .client
                .as_ref()
                .is_none_or(|client| *client == LinkEnd::Broker(broker)),
            FaultKind::Partition { from, to, .. } => from
                .iter()
                .chain(to)
                .any(|node| *node == Node::Broker(broker)),
            kind => !matches!(kind.broker(), Some(BrokerRef::Id(id)) if id != broker),
        };
        let faults = self.run.faults.iter().zip(&self.spec.faults);
        faults
            .filter(|(fault, spec)| {
                fault
                    .windows
                    .iter()
                    .any(|&(from, until)| is_relevant(from, until))
                    && affects(&spec.kind)
                    && (spec.brokers.is_empty()
                        || spec.brokers.contains(&broker)
                        || spec.kind.broker().is_none())
            })
            .map(|(fault, _)| format!("The scenario has a fault at this time: \"{}\".", fault.name))
            .collect()
    }

    fn faults_starting(&self, at: u64, broker: i32) -> Vec<String> {
        self.faults(broker, |from, _| from == at)
    }

    /// Returns the latest broker event up to `at` whose kind is in `changes`.
    /// `broker_id` restricts the search to one broker.
    fn latest(&self, at: u64, broker_id: Option<i32>, changes: &[&str]) -> Option<BrokerEvent> {
        self.run
            .broker_events
            .iter()
            .copied()
            .rfind(|&(since, broker, change)| {
                since <= at && broker_id.is_none_or(|id| id == broker) && changes.contains(&change)
            })
    }

    /// Returns the start of the broker's controlled shutdown, unless it has restarted since.
    fn shutdown_start(&self, at: u64, broker: i32) -> Option<u64> {
        let latest = |change| {
            self.latest(at, Some(broker), &[change])
                .map_or(0, |(since, ..)| since)
        };
        let (started, announced) = (latest("started"), latest("shutting-down"));
        let faults = self
            .run
            .faults
            .iter()
            .zip(&self.spec.faults)
            .flat_map(|(fault, spec)| {
                fault
                    .windows
                    .iter()
                    .map(|&(from, _)| from)
                    .filter(|&from| match spec.kind {
                        FaultKind::Shutdown {
                            broker: BrokerRef::Id(id),
                            ..
                        } => id == broker,
                        FaultKind::Shutdown {
                            broker: BrokerRef::Listed,
                            ..
                        } => spec.brokers.contains(&broker),
                        FaultKind::Shutdown { .. } => from <= announced,
                        _ => false,
                    })
            });
        faults.filter(|from| (started..=at).contains(from)).max()
    }

    /// Names the faults that stop or pause a broker at this time.
    fn of_failure(&self, at: u64, broker: i32) -> Vec<String> {
        let faults = self.faults_starting(at, broker);
        let mut all = self.run.faults.iter().zip(&self.spec.faults);
        let restart = all.find(|(fault, spec)| {
            matches!(spec.kind, FaultKind::Operation(Operation::Restart(_)))
                && (spec.brokers.contains(&broker)
                    || spec.kind.broker() == Some(BrokerRef::Id(broker)))
                && fault
                    .windows
                    .iter()
                    .any(|&(from, until)| (from..=until).contains(&at))
        });
        match (self.shutdown_start(at, broker), restart) {
            (Some(since), _) if faults.is_empty() => self.faults_starting(since, broker),
            (_, Some((fault, _))) if faults.is_empty() => {
                vec![format!(
                    "This is a step of the operation \"{}\".",
                    fault.name
                )]
            }
            _ => faults,
        }
    }

    /// Explains why the controller elected the broker `to`.
    fn eligibility(&self, at: u64, partition: usize, to: i32) -> String {
        let replica = self.partitions[partition]
            .samples
            .replicas
            .iter()
            .find(|replica| replica.broker == to);
        let before = replica.and_then(|replica| replica.isr.iter().rfind(|(since, _)| *since < at));
        let is_requested = self
            .run
            .faults
            .iter()
            .zip(&self.spec.faults)
            .any(|(fault, spec)| {
                matches!(
                    spec.kind,
                    FaultKind::ElectLeader {
                        election: ManualElection::Unclean,
                        ..
                    }
                ) && fault.windows.iter().any(|&(from, _)| from == at)
            });
        let reason = match before {
            Some((_, Some(false))) if is_requested => {
                "was not in the ISR. An operator requested an unclean election"
            }
            Some((_, Some(false))) if self.spec.replication.unclean_leader_election => {
                "was not in the ISR. No member of the ISR was available, and unclean.leader.election.enable is true"
            }
            Some((_, Some(false))) => {
                "was not in the ISR, but it was an eligible leader replica or the last known leader"
            }
            _ => {
                "may lead, because it is alive and a member of the ISR. Replicas earlier in the assignment are preferred"
            }
        };
        format!("Broker {to} {reason}.")
    }

    /// Explains why a broker is down, paused or slow. Returns nothing for a healthy broker.
    fn of_unresponsive(&self, at: u64, broker: i32) -> Vec<String> {
        let changes = ["stopped", "paused", "shutting-down", "unfenced", "resumed"];
        let (since, verb) = match self.latest(at, Some(broker), &changes) {
            Some((since, _, "stopped")) => (since, "stopped"),
            Some((since, _, "paused")) => (since, "paused"),
            Some((since, _, "shutting-down")) => (since, "began to shut down"),
            _ => return self.faults(broker, |from, until| (from..=until).contains(&at)),
        };
        let sentence = format!("Broker {broker} {verb} at {}.", time(ms(since)));
        because(sentence, self.of_failure(since, broker))
    }

    /// Explains a change of a broker's state. `change` is its name, such as `fenced`.
    pub fn of_broker(&self, at: u64, broker: i32, change: &str) -> Vec<String> {
        match change {
            "stopped" | "paused" | "shutting-down" => self.of_failure(at, broker),
            "registration-refused" => because(
                "The session of its previous process has not ended yet.",
                self.of_unresponsive(at, broker),
            ),
            "fenced" if self.shutdown_start(at, broker).is_some() => because(
                format!("Broker {broker} asked for a controlled shutdown."),
                self.of_failure(at, broker),
            ),
            "unfenced" => {
                vec![format!(
                    "The controller gets heartbeats from broker {broker} again. The broker may lead partitions and join ISRs."
                )]
            }
            "fenced" => {
                let settings = &self.spec.replication;
                let (coordinator, key, timeout) = match self.spec.profile.controller {
                    ControllerRules::Kraft(_) => (
                        "The controller",
                        "broker.session.timeout.ms",
                        settings.broker_session_timeout,
                    ),
                    ControllerRules::ZooKeeper(_) => (
                        "ZooKeeper",
                        "zookeeper.session.timeout.ms",
                        settings.zookeeper_session_timeout,
                    ),
                };
                let sentence = format!(
                    "{coordinator} got no heartbeat from broker {broker} for {key} ({timeout})."
                );
                because(sentence, self.of_unresponsive(at, broker))
            }
            _ => Vec::new(),
        }
    }

    /// Explains a decision of the controller by a fenced broker or by a controlled shutdown.
    fn of_controller(&self, at: u64) -> Vec<String> {
        let mut events = self.run.broker_events.iter();
        if let Some(&(_, broker, change)) = events
            .clone()
            .find(|&&(time, _, change)| time == at && change == "fenced")
        {
            let sentence =
                format!("The controller fenced broker {broker}: it may not lead or be in an ISR.");
            return because(sentence, self.of_broker(at, broker, change));
        }
        let Some((since, broker, _)) = self.latest(at, None, &["shutting-down"]) else {
            return Vec::new();
        };
        if events.any(|&(time, id, change)| {
            id == broker && change == "stopped" && (since..at).contains(&time)
        }) {
            return Vec::new();
        }
        let sentence =
            format!("Broker {broker} is shutting down, and hands over its partitions first.");
        because(sentence, self.of_failure(since, broker))
    }

    /// Explains a partition's event. Pass `change` for an ISR change, and `partition` otherwise.
    pub fn of_partition(
        &self,
        at: u64,
        event: &PartitionEvent,
        partition: Option<usize>,
        change: Option<&Change>,
    ) -> Vec<String> {
        let no_leader = "No replica is both alive and a member of the ISR.".to_owned();
        let election = || {
            partition
                .into_iter()
                .flat_map(|partition| self.of_last_election(at, partition))
        };
        match (event, change) {
            (PartitionEvent::StaleLeader { .. }, _) => because(
                "It has not received the controller's decision yet.",
                election(),
            ),
            (PartitionEvent::IsrChangeRefused { error, .. }, _) => {
                because(kafka_errors::explain_controller_error(*error), election())
            }
            (PartitionEvent::Truncated { broker }, _)
                if self.run.broker_events.contains(&(at, *broker, "stopped")) =>
            {
                because(
                    "The records are not on its disk.",
                    self.of_unresponsive(at, *broker),
                )
            }
            (PartitionEvent::Truncated { .. }, _) => because(
                "A follower removes records that its leader may not have.",
                election(),
            ),
            (PartitionEvent::LeaderChanged { to, .. }, _) => {
                let mut causes = self.of_controller(at);
                causes.extend(to.iter().flat_map(|to| self.faults_starting(at, *to)));
                match (to, partition) {
                    (Some(to), Some(partition)) if causes.is_empty() => because(
                        self.eligibility(at, partition, *to),
                        self.of_replicas(at, partition),
                    ),
                    (None, _) => because(no_leader, causes),
                    _ => causes,
                }
            }
            (PartitionEvent::LeftIsr { replica, cause }, Some(change)) => {
                self.of_isr_shrink(at, *replica, cause, change)
            }
            (
                PartitionEvent::JoinedIsr { .. },
                Some(Change {
                    replica_leo: Some(leo),
                    hw,
                    ..
                }),
            ) => vec![format!(
                "It has fetched up to offset {}, and the high watermark was {}.",
                count(*leo as f64),
                count(*hw as f64)
            )],
            (PartitionEvent::OutageBegan { reason, leader }, _) => match reason {
                Unavailability::WaitsForFollower(broker) => {
                    let sentence = format!(
                        "With acks=all a write waits for every member of the ISR, and broker {broker} is still a member."
                    );
                    because(sentence, self.of_unresponsive(at, *broker))
                }
                Unavailability::UnderMinIsr | Unavailability::NoLeader => {
                    let sentence = match reason {
                        Unavailability::NoLeader => Some(no_leader),
                        _ => self.spec.profile.high_watermark_frozen_below_min_isr.then(|| {
                            "In this version the high watermark does not advance while the ISR is too small. A request that waits for it blocks \
                             its connection, so producers may get no error before request.timeout.ms.".to_owned()
                        }),
                    };
                    let unresponsive = partition
                        .into_iter()
                        .flat_map(|partition| self.of_replicas(at, partition));
                    sentence.into_iter().chain(unresponsive).collect()
                }
                _ => leader
                    .map(|leader| self.of_unresponsive(at, leader))
                    .unwrap_or_default(),
            },
            _ => Vec::new(),
        }
    }

    fn of_isr_shrink(&self, at: u64, replica: i32, cause: &str, change: &Change) -> Vec<String> {
        let settings = &self.spec.replication;
        let behind = change.replica_leo.map_or(0, |leo| change.leo - leo);
        let records = plural(behind as f64, "record", "records");
        let mut causes = match cause {
            "controller" => return self.of_controller(at),
            "rule" => vec![format!(
                "The rule {} removed it. It was {records} behind{}. The leader checks every {}.",
                self.spec.profile.name,
                change.since.map_or(String::new(), |since| format!(
                    ", and had not been caught up for {}",
                    duration(since as f64)
                )),
                duration(self.check_period_ms())
            )],
            "lag-messages" => vec![format!(
                "It was {records} behind; replica.lag.max.messages allows {}.",
                count(settings.replica_lag_max_messages as f64)
            )],
            _ => {
                let limit = settings.replica_lag_time_max;
                let lag = change
                    .since
                    .map_or_else(|| "too long".to_owned(), |since| duration(since as f64));
                vec![format!(
                    "It had not been caught up for {lag}, and replica.lag.time.max.ms allows {limit}. The leader checks \
                     for such followers every {}.",
                    duration(self.check_period_ms())
                )]
            }
        };
        if cause == "lag-time" && self.spec.profile.criterion == IsrCriterion::Pre4485 {
            causes.push(format!(
                "In this version only a fetch that asks for the end of the leader's log counts as caught up. The \
                 last fetch was {records} short of it. KAFKA-4485 changed this rule."
            ));
        }
        causes.extend(self.of_unresponsive(at, replica));
        causes
    }

    /// Returns the interval between a leader's checks for lagging followers.
    fn check_period_ms(&self) -> f64 {
        let settings = &self.spec.replication;
        let lag_time_ms = settings.replica_lag_time_max.as_millis() as i64;
        let default_ms = self.spec.profile.rules().check_period(lag_time_ms) as f64;
        settings
            .isr_check_period
            .map_or(default_ms, |period| ms(period.as_nanos()))
    }
}
