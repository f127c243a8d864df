//! Tells an observer where the oldest record of a partition is. Nothing here changes the producer.

use super::connections::{API_VERSIONS_TIMEOUT, State};
use super::queue::QueueState;
use super::{NO_METADATA, Producer};
use crate::client::batch::{ProducerBatch, present};
use crate::client::limits::ProducerTimeout;
use crate::client::metadata::VersionedLeaders;
use crate::time::{SimDuration, SimTime};

/// The place of the oldest record of a partition that has no outcome yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordStage {
    /// The partition has no such record.
    Absent,
    /// The partition has no batch, and `send` blocks because a batch of this partition holds `buffer.memory`.
    Blocked(u32),
    /// The record waits for a connection, for room on it, or for an earlier batch.
    Queued,
    /// The record waits for the end of the backoff or delay with this setting.
    Timer(&'static str),
    /// The record is in a request that has no response yet.
    InFlight,
}

/// What a producer does with the oldest record of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingRecord {
    /// When its batch was created; [`SimTime::MAX`] without a batch.
    pub created: SimTime,
    /// Where it is.
    pub stage: RecordStage,
    /// The index of the broker that has its request, or else of the leader in the producer's metadata.
    pub broker: Option<usize>,
}

impl Producer {
    /// Returns the version of the producer's metadata; 0 if it has none.
    pub fn metadata_version(&self) -> u32 {
        self.metadata_version
    }

    /// Returns the value of the setting of a timeout.
    pub fn timeout(&self, setting: ProducerTimeout) -> SimDuration {
        match setting {
            ProducerTimeout::ApiVersions => API_VERSIONS_TIMEOUT,
            ProducerTimeout::Delivery => self.settings.delivery_timeout,
            ProducerTimeout::MaxBlock => self.settings.max_block,
            ProducerTimeout::Request => self.settings.request_timeout,
            ProducerTimeout::ConnectionSetup => self.settings.setup_timeout,
            ProducerTimeout::Socket => self.settings.socket_timeout,
        }
    }

    /// If `send` blocks, returns the partition of the oldest batch, or else of the oldest blocked record.
    pub fn blocking_partition(&self) -> Option<u32> {
        let first = self.blocked.front()?;
        Some(
            self.oldest_batch()
                .map_or(first.partition, |batch| batch.partition),
        )
    }

    /// Returns the state of a partition's oldest record at `now`.
    pub fn pending(
        &self,
        partition: u32,
        leaders: &VersionedLeaders,
        now: SimTime,
    ) -> PendingRecord {
        let queue = &self.queues[partition];
        let queued = queue.batches.front().map(|id| &self.batches[id]);

        // A batch that has expired in flight has its outcome, but later batches can wait for its response.
        let counts = |batch: &ProducerBatch| {
            !batch.expired_in_flight || queue.state == QueueState::AwaitsEarlier
        };
        let sent = self.in_flight().take_while(|_| queue.in_flight > 0);
        let own = sent.filter(|(_, batch)| batch.partition == partition && counts(batch));
        if let Some((broker, batch)) = own.min_by_key(|(_, batch)| batch.created) {
            return PendingRecord {
                created: batch.created,
                stage: RecordStage::InFlight,
                broker: Some(broker),
            };
        }

        // A queue looks its leader up only when it has a batch to send.
        let broker = if queue.metadata_version < self.metadata_version {
            let leader = leaders.leader(self.metadata_version, partition);
            leader.map(|leader| leader.broker as usize)
        } else {
            let has_metadata = queue.metadata_version != NO_METADATA;
            present(queue.leader)
                .filter(|_| has_metadata)
                .map(|leader| leader as usize)
        };

        let stage = match queued {
            None if self.has_blocked => {
                let oldest = self.oldest_batch();
                oldest.map_or(RecordStage::Queued, |batch| {
                    RecordStage::Blocked(batch.partition)
                })
            }
            None => RecordStage::Absent,
            Some(_) if queue.state == QueueState::Backoff => RecordStage::Timer("retry.backoff.ms"),
            Some(_) => broker.map_or(RecordStage::Queued, |broker| self.ready_stage(broker, now)),
        };
        PendingRecord {
            created: queued.map_or(SimTime::MAX, |batch| batch.created),
            stage,
            broker,
        }
    }

    /// Returns what a batch waits for that may be sent to a broker.
    fn ready_stage(&self, broker: usize, now: SimTime) -> RecordStage {
        let connection = &self.connections[broker];
        if connection.state == State::Closed && connection.retry_at > now {
            return RecordStage::Timer("reconnect.backoff.ms");
        }
        match self.linger_end(broker) {
            Some(end) if end > now => RecordStage::Timer("linger.ms"),
            _ => RecordStage::Queued,
        }
    }

    /// Returns the batches in flight, each with the index of its broker.
    fn in_flight(&self) -> impl Iterator<Item = (usize, &ProducerBatch)> {
        let brokers = 0..self.connections.len();
        brokers.flat_map(|broker| {
            self.batches_sent_to(broker)
                .map(move |batch| (broker, batch))
        })
    }

    fn oldest_batch(&self) -> Option<&ProducerBatch> {
        let queued = self
            .queues
            .used()
            .filter_map(|(_, queue)| queue.batches.front());
        let sent = self.in_flight().map(|(_, batch)| batch);
        let all = sent.chain(queued.map(|id| &self.batches[id]));
        all.filter(|batch| !batch.expired_in_flight)
            .min_by_key(|batch| batch.created)
    }
}
