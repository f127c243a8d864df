//! Chains of causes, from an event back to the fault.

use crate::events::{Kind, reason_in_words};
use crate::film::ms;
use crate::refusals;
use isrlab_reports::document::human::{count, duration, plural, time};
use isrlab_reports::layout::Layout;
use isrlab_reports::recording::{BrokerEvent, Burst, Change, PartitionRecording, RunRecording};
use isrlab_sim::cluster::spec::{BrokerRef, FaultKind, LinkEnd, Node};
use isrlab_sim::cluster::{ClusterSpec, Unavailability};
use isrlab_sim::history::Loss;
use isrlab_sim::protocol::controller::ControllerRules;
use isrlab_sim::protocol::{IsrCriterion, ProduceError};

pub struct Reasons<'a> {
    pub spec: &'a ClusterSpec,
    pub run: &'a RunRecording,
    pub layout: &'a Layout,
    pub partitions: &'a [&'a PartitionRecording],
}

/// A reason, followed by its own reasons.
fn because(nearest: impl Into<String>, further: impl IntoIterator<Item = String>) -> Vec<String> {
    [nearest.into()].into_iter().chain(further).collect()
}

impl Reasons<'_> {
    pub fn of_loss(&self, loss: &Loss) -> Vec<String> {
        let election = loss.leader.map(|_| self.of_last_election(loss.at.as_nanos(), loss.partition));
        because(loss.cause.describe().1, election.into_iter().flatten())
    }

    /// Why the first batch of a burst failed.
    pub fn of_burst(&self, burst: &Burst) -> Vec<String> {
        let &Burst { partition, created_ns, from_ns: at, error, .. } = burst;
        let PartitionRecording { story, stale_leaders, .. } = self.partitions[partition];
        let overlap = |from: u64, until: u64| until.min(at).checked_sub(from.max(created_ns));
        let outages = story.unwritable.iter().filter(|&&(from, until, _)| overlap(from, until).is_some());
        let is_under_min = error.is_some_and(|name| name.starts_with(ProduceError::NotEnoughReplicas.name()));
        let outage = outages.max_by_key(|&&(from, until, reason)| {
            (is_under_min && reason == Unavailability::UnderMinIsr, overlap(from, until))
        });
        let stale = stale_leaders.iter().find(|&&(from, until, _)| overlap(from, until).is_some());
        let stopped = self.run.broker_events.iter().rfind(|event| event.0 <= at && event.2 == "stopped");
        let further = match (stale, outage) {
            _ if error == Some(ProduceError::NetworkException.name())
                && let Some(&(_, broker, _)) = stopped =>
            {
                self.silence(at, broker)
            }
            _ if error == Some(ProduceError::NotLeaderOrFollower.name()) => {
                self.of_last_election(at, partition)
            }
            (Some(&(from, _, broker)), _) if !is_under_min => because(
                format!("Broker {broker} still believed that it led."),
                self.of_last_election(from, partition),
            ),
            (_, Some(&(from, _, reason))) => {
                let leader =
                    story.leaders.iter().rfind(|(since, _)| *since <= from).and_then(|known| known.1);
                let (name, words) = (&self.layout.partitions[partition], reason_in_words(reason));
                let why =
                    self.of_partition(from, &Kind::Unwritable { reason, leader }, Some(partition), None);
                because(format!("{name} could not be written from {} on: {words}.", time(ms(from))), why)
            }
            _ => self.of_replicas(at, partition),
        };
        because(refusals::of_produce(error), further)
    }

    /// Who last became the leader of a partition, and why.
    fn of_last_election(&self, at: u64, partition: usize) -> Vec<String> {
        let mut changes = self.partitions[partition].story.leaders.windows(2);
        let Some(&[(_, from), (since, to)]) = changes.rfind(|change| change[1].0 <= at) else {
            return self.of_replicas(at, partition);
        };
        let who = to.map_or("Nobody".to_owned(), |to| format!("Broker {to}"));
        let said = format!("{who} has led {} since {}.", self.layout.partitions[partition], time(ms(since)));
        because(said, self.of_partition(since, &Kind::Led { from, to }, Some(partition), None))
    }

    /// What is wrong with the brokers of a partition.
    fn of_replicas(&self, at: u64, partition: usize) -> Vec<String> {
        let brokers = self.layout.partitions[partition].brokers.iter();
        let mut why: Vec<String> = brokers.flat_map(|&broker| self.silence(at, broker)).collect();
        why.dedup();
        why
    }

    /// The faults that begin at a time, or are under way, and concern a broker.
    fn faults(&self, at: u64, broker: i32, is_new: bool) -> impl Iterator<Item = String> {
        let is_now = move |&(from, until): &(u64, u64)| from == at || (!is_new && from < at && at <= until);
        let concerns = move |kind: &FaultKind| match kind {
            FaultKind::LinkStall { link, .. }
            | FaultKind::LinkDelay { link, .. }
            | FaultKind::LinkLoss { link, .. } => {
                link.client.as_ref().is_none_or(|client| *client == LinkEnd::Broker(broker))
            }
            FaultKind::Partition { from, to, .. } => {
                from.iter().chain(to).any(|node| *node == Node::Broker(broker))
            }
            kind => !matches!(kind.broker(), Some(BrokerRef::Id(known)) if known != broker),
        };
        let faults = self.run.faults.iter().zip(&self.spec.faults);
        let found =
            faults.filter(move |(fault, spec)| fault.windows.iter().any(is_now) && concerns(&spec.kind));
        found.map(|(fault, _)| format!("The scenario has a fault at this time: \"{}\".", fault.name))
    }

    /// When the controlled shutdown began that a broker is in, or has not restarted from.
    fn shutdown(&self, at: u64, broker: i32) -> Option<u64> {
        let own = self.run.broker_events.iter().filter(|event| event.1 == broker && event.0 <= at);
        let started = own.clone().rfind(|event| event.2 == "started").map_or(0, |event| event.0);
        let announced = own.clone().rfind(|event| event.2 == "shutting-down").map_or(0, |event| event.0);
        let faults = self.run.faults.iter().zip(&self.spec.faults).flat_map(|(fault, spec)| {
            fault.windows.iter().map(|window| window.0).filter(|&from| match spec.kind {
                FaultKind::Shutdown { broker: BrokerRef::Id(id), .. } => id == broker,
                FaultKind::Shutdown { .. } => from <= announced,
                _ => false,
            })
        });
        faults.filter(|from| (started..=at).contains(from)).max()
    }

    /// The faults that stop or pause a broker at a time.
    fn failure(&self, at: u64, broker: i32) -> Vec<String> {
        let now: Vec<String> = self.faults(at, broker, true).collect();
        match self.shutdown(at, broker) {
            Some(since) if now.is_empty() => self.faults(since, broker, true).collect(),
            _ => now,
        }
    }

    /// Why the controller chose this broker.
    fn choice(&self, at: u64, partition: usize, to: i32) -> String {
        let replica = self.partitions[partition].samples.replicas.iter().find(|replica| replica.broker == to);
        let before = replica.and_then(|replica| replica.isr.iter().rfind(|(since, _)| *since < at));
        let why = match before {
            Some((_, Some(false))) if self.spec.replication.unclean_leader_election => {
                "was not in the ISR. No member of the ISR was available, and unclean.leader.election.enable is true"
            }
            Some((_, Some(false))) => {
                "was not in the ISR, but it was an eligible leader replica or the last known leader"
            }
            _ => {
                "may lead, because it is alive and a member of the ISR. The first replica of the list is preferred"
            }
        };
        format!("Broker {to} {why}.")
    }

    /// Why a broker is silent or slow at a time, if it is.
    fn silence(&self, at: u64, broker: i32) -> Vec<String> {
        let before = self.run.broker_events.iter().filter(|event| event.1 == broker && event.0 <= at);
        let mut last = before.filter(|event| {
            matches!(event.2, "stopped" | "paused" | "shutting-down" | "unfenced" | "resumed")
        });
        let (since, what) = match last.next_back() {
            Some(&(since, _, "stopped")) => (since, "stopped"),
            Some(&(since, _, "paused")) => (since, "froze"),
            Some(&(since, _, "shutting-down")) => (since, "began to shut down"),
            _ => return self.faults(at, broker, false).collect(),
        };
        let said = format!("Broker {broker} {what} at {}.", time(ms(since)));
        because(said, self.failure(since, broker))
    }

    pub fn of_broker(&self, at: u64, broker: i32, what: &str) -> Vec<String> {
        match what {
            "stopped" | "paused" | "shutting-down" => self.failure(at, broker),
            "registration-refused" => {
                because("The session of its previous process has not ended yet.", self.silence(at, broker))
            }
            "fenced" if self.shutdown(at, broker).is_some() => {
                because(format!("Broker {broker} asked for a controlled shutdown."), self.failure(at, broker))
            }
            "unfenced" => {
                vec![format!("The controller hears from broker {broker} again. It may lead, and join ISRs.")]
            }
            "fenced" => {
                let settings = &self.spec.replication;
                let (who, key, timeout) = match self.spec.profile.controller {
                    ControllerRules::Kraft(_) => {
                        ("The controller", "broker.session.timeout.ms", settings.broker_session_timeout)
                    }
                    ControllerRules::ZooKeeper(_) => {
                        ("ZooKeeper", "zookeeper.session.timeout.ms", settings.zookeeper_session_timeout)
                    }
                };
                let heard = format!("{who} had no heartbeat from broker {broker} for {key} ({timeout}).");
                because(heard, self.silence(at, broker))
            }
            _ => Vec::new(),
        }
    }

    /// Why the controller acted at a time: whom it fenced, or who was shutting down.
    fn of_controller(&self, at: u64) -> Vec<String> {
        let events = &self.run.broker_events;
        if let Some(&(_, broker, what)) = events.iter().find(|event| event.0 == at && event.2 == "fenced") {
            let said = format!("The controller fenced broker {broker}: it may not lead or be in an ISR.");
            return because(said, self.of_broker(at, broker, what));
        }
        let Some(&(since, broker, _)) =
            events.iter().rfind(|event| event.0 <= at && event.2 == "shutting-down")
        else {
            return Vec::new();
        };
        let has_stopped =
            |event: &BrokerEvent| event.1 == broker && event.2 == "stopped" && (since..at).contains(&event.0);
        if events.iter().any(has_stopped) {
            return Vec::new();
        }
        let said = format!("Broker {broker} is shutting down, and hands over its partitions first.");
        because(said, self.failure(since, broker))
    }

    pub fn of_partition(
        &self,
        at: u64,
        kind: &Kind,
        partition: Option<usize>,
        change: Option<&Change>,
    ) -> Vec<String> {
        let no_leader = "No replica is both alive and a member of the ISR.".to_owned();
        let election = || partition.into_iter().flat_map(|partition| self.of_last_election(at, partition));
        match (kind, change) {
            (Kind::StaleLeader { .. }, _) => {
                because("It has not received the controller's decision yet.", election())
            }
            (Kind::Refused { error, .. }, _) => because(refusals::of_isr_change(*error), election()),
            (Kind::Truncated { broker }, _) if self.run.broker_events.contains(&(at, *broker, "stopped")) => {
                because("The records are not on its disk.", self.silence(at, *broker))
            }
            (Kind::Truncated { .. }, _) => {
                because("A follower removes records that its leader may not have.", election())
            }
            (Kind::Led { to, .. }, _) => {
                let mut why = self.of_controller(at);
                why.extend(to.iter().flat_map(|to| self.faults(at, *to, true)));
                match (to, partition) {
                    (Some(to), Some(partition)) if why.is_empty() => {
                        because(self.choice(at, partition, *to), self.of_replicas(at, partition))
                    }
                    (None, _) => because(no_leader, why),
                    _ => why,
                }
            }
            (Kind::Left { replica, cause }, Some(change)) => self.of_removal(at, *replica, cause, change),
            (Kind::Joined { .. }, Some(Change { replica_leo: Some(reached), hw, .. })) => vec![format!(
                "It has fetched up to offset {}, and the high watermark was {}.",
                count(*reached as f64),
                count(*hw as f64)
            )],
            (Kind::Unwritable { reason, leader }, _) => match reason {
                Unavailability::WaitsForFollower(broker) => {
                    let said = format!(
                        "With acks=all a write waits for every member of the ISR, and broker {broker} is still one."
                    );
                    because(said, self.silence(at, *broker))
                }
                Unavailability::UnderMinIsr | Unavailability::NoLeader => {
                    let said = match reason {
                        Unavailability::NoLeader => Some(no_leader),
                        _ => self.spec.profile.high_watermark_frozen_below_min_isr.then(|| {
                            "In this version the high watermark stands still meanwhile. A request that waits for it blocks \
                             its connection, so producers may get no error before request.timeout.ms.".to_owned()
                        }),
                    };
                    let silent = partition.into_iter().flat_map(|partition| self.of_replicas(at, partition));
                    said.into_iter().chain(silent).collect()
                }
                _ => leader.map(|leader| self.silence(at, leader)).unwrap_or_default(),
            },
            _ => Vec::new(),
        }
    }

    fn of_removal(&self, at: u64, replica: i32, cause: &str, change: &Change) -> Vec<String> {
        let settings = &self.spec.replication;
        let behind = change.replica_leo.map_or(0, |reached| change.leo - reached);
        let records = plural(behind as f64, "record", "records");
        let mut why = match cause {
            "controller" => return self.of_controller(at),
            "lag-messages" => vec![format!(
                "It was {records} behind; replica.lag.max.messages allows {}.",
                count(settings.replica_lag_max_messages as f64)
            )],
            _ => {
                let limit = settings.replica_lag_time_max;
                let long =
                    change.since.map_or_else(|| "that long".to_owned(), |since| duration(since as f64));
                vec![format!(
                    "It had not been caught up for {long}, and replica.lag.time.max.ms allows {limit}. The leader checks \
                     for such followers every {}.",
                    duration(self.check_period_ms())
                )]
            }
        };
        if cause == "lag-time" && self.spec.profile.criterion == IsrCriterion::Pre4485 {
            why.push(format!(
                "In this version only a fetch that asks for the very end of the leader's log counts as caught up. The \
                 last fetch was {records} short of it. KAFKA-4485 changed this rule."
            ));
        }
        why.extend(self.silence(at, replica));
        why
    }

    fn check_period_ms(&self) -> f64 {
        let settings = &self.spec.replication;
        let lag_time_ms = settings.replica_lag_time_max.as_millis() as i64;
        let usual_ms = self.spec.profile.criterion.rules().check_period(lag_time_ms) as f64;
        settings.isr_check_period.map_or(usual_ms, |period| ms(period.as_nanos()))
    }
}
