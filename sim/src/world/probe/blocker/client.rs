//! Reads what blocks a producer or a consumer on its way to the leader.

use super::{Reader, Socket};
use crate::event::{PartitionIndex, Stream};
use crate::spec::{FaultEffect, Node};
use crate::wait::{Blocker, WaitCause, WaitKind};
use isrlab_protocol::client::{PendingRecord, RecordStage};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::RequestStage;
use isrlab_protocol::node::{ConnectionId, Host};
use isrlab_protocol::{Acks, ProduceError};

impl Reader<'_> {
    /// Returns the version of the metadata of the subject's first client; 0 for a replica.
    pub(in crate::world::probe) fn metadata_version(&self) -> u32 {
        match self.subject.clients.first() {
            None => 0,
            Some(&index) if self.subject.wait.kind == WaitKind::Consumer => {
                self.cluster.consumers[index as usize].metadata_version()
            }
            Some(&index) => self.cluster.producers[index as usize]
                .client
                .metadata_version(),
        }
    }

    fn pending(&self, producer: u32, partition: PartitionIndex) -> PendingRecord {
        let client = &self.cluster.producers[producer as usize].client;
        client.pending(partition.0, &self.cluster.arena.metadata, self.now)
    }

    /// Returns what blocks the oldest record that any of these producers has for a partition.
    pub(super) fn of_producers(
        &self,
        producers: impl Iterator<Item = u32>,
        partition: PartitionIndex,
    ) -> Blocker {
        let all = producers.map(|producer| (producer, self.pending(producer, partition)));
        let oldest =
            all.min_by_key(|(_, pending)| (pending.created, pending.stage == RecordStage::Absent));
        let Some((producer, pending)) = oldest else {
            return WaitCause::NoNewRecords.into();
        };

        self.producer.set(Some(producer));
        let blocker = match pending.stage {
            RecordStage::Blocked(other) if other != partition.0 => {
                let other = PartitionIndex(other);
                self.behind(
                    other,
                    self.of_producer(producer, other, self.pending(producer, other)),
                )
            }
            _ => self.of_producer(producer, partition, pending),
        };
        Blocker {
            producer: Some(self.spec.producers[producer as usize].name.clone()),
            ..blocker
        }
    }

    /// Says that the subject waits behind an `other` partition, unless that waits behind a third one.
    fn behind(&self, other: PartitionIndex, mut blocker: Blocker) -> Blocker {
        blocker
            .behind
            .get_or_insert_with(|| self.spec.partition_name(other));
        blocker
    }

    fn of_producer(
        &self,
        producer: u32,
        partition: PartitionIndex,
        pending: PendingRecord,
    ) -> Blocker {
        let spec = &self.spec.producers[producer as usize];
        let target = pending.broker.map(|broker| BrokerIndex(broker as u16));
        let has_request = pending.stage == RecordStage::InFlight;
        // A record with an early acknowledgement waits only for its commit, whatever happens to its producer.
        let is_early = spec.settings.acks != Acks::All;
        let running = self
            .running_leader(partition)
            .ok()
            .filter(|leader| is_early && target == Some(leader.broker));
        let commit = running
            .filter(|&leader| self.of_role(leader).is_none())
            .and_then(|leader| self.of_commit(partition, leader));
        if let Some(commit) = commit.filter(|commit| commit.fault.is_some()) {
            return commit;
        }

        let leader = match self.reach_leader(&spec.name, partition, target, has_request, is_early) {
            Ok(leader) => leader,
            Err(blocker) => return *blocker,
        };

        let socket = self.cluster.producers[producer as usize].socket(leader.broker);
        let on_link = match self.of_own_connection(socket) {
            Ok(on_link) => on_link,
            Err(blocker) => return *blocker,
        };

        let stream = Stream {
            producer,
            partition,
        };
        let below_min_isr =
            (spec.settings.acks == Acks::All).then(|| self.below_min_isr(partition, leader));
        if let Some(refusal) = below_min_isr
            .flatten()
            .or_else(|| self.of_repeated_error(stream))
        {
            return refusal;
        }

        // A broker reads the next request of a connection only after it has responded to the one before.
        let broker = &self.cluster.brokers[leader.broker];
        let in_broker = match broker.request_stage(socket, partition, &self.cluster.config) {
            RequestStage::Handling => Some(self.of_handler(leader.broker)),
            RequestStage::Commit(other) if other != partition => {
                let blocker = self
                    .host(leader.broker, other)
                    .and_then(|host| self.of_commit(other, host));
                blocker.map(|blocker| self.behind(other, blocker))
            }
            _ => self.of_commit(partition, leader),
        };

        let in_client = match pending.stage {
            RecordStage::Timer(setting) => {
                let error = self
                    .notes
                    .failures
                    .get(&stream)
                    .map(|failures| failures.error.name().to_owned());
                Some(WaitCause::ClientTimer {
                    setting: setting.to_owned(),
                    error,
                })
            }
            RecordStage::Absent if in_broker.is_none() => Some(WaitCause::NoNewRecords),
            _ => None,
        };
        first_obstacle([in_broker, on_link, in_client.map(Blocker::from)])
    }

    /// Returns the error with which the leader keeps refusing a stream's batches.
    fn of_repeated_error(&self, stream: Stream) -> Option<Blocker> {
        use ProduceError::*;
        let failures = self
            .notes
            .failures
            .get(&stream)
            .filter(|failures| failures.is_repeated)?;
        let rules = &self.spec.producers[stream.producer as usize].settings.rules;

        let bug = match failures.error {
            OutOfOrderSequenceNumber => self.notes.sequence_bug(stream).map(|bug| bug.name()),
            // The producer splits the batch into the same batch again.
            MessageTooLarge => {
                (rules.splits_batches && !rules.halves_batches).then_some("KAFKA-8350")
            }
            // The state of the cluster shows the cause of any other error, for as long as that cause lasts.
            _ => return None,
        };
        let (error, bug) = (failures.error.name().to_owned(), bug.map(str::to_owned));
        Some(WaitCause::Refused { error, bug }.into())
    }

    pub(super) fn of_consumer(&self, index: u32, partition: PartitionIndex) -> Blocker {
        let consumer = &self.cluster.consumers[index as usize];
        if let Some(blocker) = self.of_mirror_task(index) {
            return blocker;
        }

        let pending = consumer.pending(partition, self.now);
        if pending.is_processing {
            return WaitCause::Processing.into();
        }
        let name = &self.spec.consumers[index as usize].name;
        let leader =
            match self.reach_leader(name, partition, pending.broker, pending.is_in_flight, false) {
                Ok(leader) => leader,
                Err(blocker) => return *blocker,
            };

        // The network numbers the producers first, and then the consumers.
        let first = self
            .cluster
            .environment
            .network
            .first_link(self.spec.producers.len() + index as usize);
        let socket = (
            ConnectionId(first.0 + u32::from(leader.broker.0)),
            consumer.generation(leader.broker),
        );
        let on_link = match self.of_own_connection(socket) {
            Ok(on_link) => on_link,
            Err(blocker) => return *blocker,
        };

        let broker = &self.cluster.brokers[leader.broker];
        let high_watermark = broker.replica(leader.replica).log().high_watermark;
        if consumer
            .position(partition)
            .offset
            .is_some_and(|offset| offset >= high_watermark)
        {
            let in_producer = || {
                // Stay with one producer while it has records, because a partition can have very many.
                let has_records = |&producer: &u32| {
                    self.subject.sources.binary_search(&producer).is_ok()
                        && self.pending(producer, partition).stage != RecordStage::Absent
                };
                match self.producer.get().filter(has_records) {
                    Some(producer) => self.of_producers([producer].into_iter(), partition),
                    None => self.of_producers(self.subject.sources.iter().copied(), partition),
                }
            };
            return self
                .of_commit(partition, leader)
                .unwrap_or_else(in_producer);
        }

        let in_broker = match broker.request_stage(socket, partition, &self.cluster.config) {
            RequestStage::Handling => Some(self.of_handler(leader.broker)),
            RequestStage::Delayed => Some(WaitCause::FetchDelayed.into()),
            RequestStage::Absent | RequestStage::Commit(_) => None,
        };
        let in_client = pending.backoff.map(|setting| WaitCause::ClientTimer {
            setting: setting.to_owned(),
            error: None,
        });
        first_obstacle([in_broker, on_link, in_client.map(Blocker::from)])
    }

    /// Returns why the task of a mirror does not poll this consumer, unless it only sleeps between two polls.
    fn of_mirror_task(&self, consumer: u32) -> Option<Blocker> {
        let index = self.spec.lag.task_of_consumer(consumer)?;
        let task = &self.cluster.mirrors[index];
        if !task.is_running() {
            let fault = self.notes.latest(|fault, occurrence| {
                let is_own = |mirror| self.spec.lag.tasks_of(mirror).contains(&index);
                occurrence.end > self.now
                    && matches!(self.spec.faults[fault].effect, FaultEffect::Mirror { mirror, .. } if is_own(mirror))
            });
            return Some(self.because_of(fault, WaitCause::MirrorStopped));
        }

        let producer = task.spec.producer + task.number;
        let holder = self.cluster.producers[producer as usize]
            .client
            .blocking_partition()?;
        let blocker = self.of_producers([producer].into_iter(), PartitionIndex(holder));
        Some(self.behind(PartitionIndex(holder), blocker))
    }

    /// Returns the leader's replica, or what keeps a client from a broker that acts as the leader.
    ///
    /// `target` is the broker that has the client's request, or else the leader in its metadata.
    fn reach_leader(
        &self,
        client: &str,
        partition: PartitionIndex,
        target: Option<BrokerIndex>,
        has_request: bool,
        is_acknowledged_early: bool,
    ) -> Result<Host, Box<Blocker>> {
        let client = Node::Client(client.to_owned());
        let leader = self.running_leader(partition)?;
        if let Some(cut) = self.of_cut(&client, leader.broker) {
            return Err(cut.into());
        }

        let blocker = match target {
            None => WaitCause::NoMetadata.into(),
            Some(old) if old != leader.broker => {
                let failure = self.of_process(old).or_else(|| self.of_cut(&client, old));
                let is_leading = self
                    .host(old, partition)
                    .is_some_and(|host| self.of_role(host).is_none());
                let (old_id, leader) = (self.id(old), self.id(leader.broker));
                let cause = if is_acknowledged_early && is_leading && failure.is_none() {
                    WaitCause::StaleLeader {
                        old: old_id,
                        leader,
                    }
                } else {
                    WaitCause::OldLeader {
                        old: old_id,
                        leader,
                        has_request,
                    }
                };
                match failure {
                    Some(failure) => Blocker {
                        fault: failure.fault,
                        ..cause.into()
                    },
                    None => self.out_of_touch(old, cause),
                }
            }
            Some(_) => {
                return self
                    .of_role(leader)
                    .map_or(Ok(leader), |blocker| Err(blocker.into()));
            }
        };
        Err(blocker.into())
    }

    /// Returns what slows a client's connection down. Fails with what stops it, which no later obstacle can outrank.
    fn of_own_connection(&self, socket: Socket) -> Result<Option<Blocker>, Box<Blocker>> {
        match self.of_connection(socket) {
            Some(blocker) if matches!(blocker.cause, WaitCause::Retransmission { .. }) => {
                Err(blocker.into())
            }
            other => Ok(other),
        }
    }
}

/// Returns the first of some readings that is more than the usual round trips.
fn first_obstacle(readings: [Option<Blocker>; 3]) -> Blocker {
    let first = readings
        .into_iter()
        .flatten()
        .min_by_key(|blocker| blocker.cause == WaitCause::RoundTrips);
    first.unwrap_or(WaitCause::RoundTrips.into())
}
