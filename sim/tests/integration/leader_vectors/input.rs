//! The inputs of broker 1 in a recording; see `tests/vectors/isr/README.md`. Broker ids begin at 1.

use std::collections::BTreeMap;

use isrlab_protocol::Offset;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::controller::kraft::{BrokerEpoch, ControllerError, PartitionState};
use serde::Deserialize;

/// The broker epoch in a fetch of a process that has not registered.
pub(super) const UNREGISTERED: BrokerEpoch = -1;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Input {
    /// The clock advances by this many milliseconds.
    Wait(u64),
    /// A producer sends one record with these `acks`.
    Append(i8),
    Check,
    Metadata(Metadata),
    Fetch(Fetch),
    Respond(Decision),
    /// The backoff after a failed AlterPartition request ends.
    Retry,
    Replicate(Replicate),
}

/// The changes since the previous metadata.
#[derive(Deserialize)]
pub(super) struct Metadata {
    pub partition: Option<Partition>,
    pub brokers: BTreeMap<u16, Registration>,
    pub min_isr: Option<u32>,
}

#[derive(Deserialize)]
pub(super) struct Partition {
    /// −1 if there is none.
    pub leader: i16,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub replicas: Vec<u16>,
    pub isr: Vec<u16>,
}

#[derive(Clone, Copy, Deserialize)]
pub(super) struct Registration {
    pub epoch: BrokerEpoch,
    pub phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Phase {
    Active,
    Stopping,
    Fenced,
}

#[derive(Clone, Copy, Deserialize)]
pub(super) struct Fetch {
    pub follower: u16,
    pub broker_epoch: BrokerEpoch,
    pub leader_epoch: i32,
    pub offset: Offset,
    pub last_fetched_epoch: i32,
}

/// The controller's response to the AlterPartition request in flight.
#[derive(Deserialize)]
pub(super) struct Decision {
    error: String,
    /// `None` after an error.
    partition: Option<Partition>,
}

/// Another leader serves broker 1 until that has truncated, and then sends it `records`.
#[derive(Deserialize)]
pub(super) struct Replicate {
    pub leader: u16,
    /// The leader epoch of each of the leader's records.
    pub log: Vec<i32>,
    pub records: Offset,
    pub high_watermark: Offset,
}

pub(super) fn index_of(id: u16) -> BrokerIndex {
    BrokerIndex(id - 1)
}

impl Partition {
    pub(super) fn state(&self) -> PartitionState {
        PartitionState {
            leader: u16::try_from(self.leader).ok().map(index_of),
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            replicas: self.replicas.iter().copied().map(index_of).collect(),
            isr: self.isr.iter().copied().map(index_of).collect(),
            ..PartitionState::default()
        }
    }
}

impl Decision {
    pub(super) fn result(&self) -> Result<&Partition, ControllerError> {
        use ControllerError::*;

        let errors = [
            FencedLeaderEpoch,
            IneligibleReplica,
            InvalidRequest,
            InvalidUpdateVersion,
            NewLeaderElected,
            OperationNotAttempted,
            StaleBrokerEpoch,
            UnknownServerError,
            UnknownTopicId,
            UnknownTopicOrPartition,
        ];
        self.partition.as_ref().ok_or_else(|| {
            let error = errors
                .into_iter()
                .find(|error| error.to_string() == self.error);
            error.unwrap_or_else(|| panic!("unknown error {}", self.error))
        })
    }
}
