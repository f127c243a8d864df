//! The steps of the model.

use strum::{EnumDiscriminants, VariantNames};

use super::message::{
    AlterPartitionRequest, AlterPartitionResponse, FetchRequest, FetchResponse,
    RegistrationRequest, RegistrationResponse,
};
use super::set::{BrokerSet, Id};

/// A step of the model. `leader` in a controller's action is the leader afterwards: an election can have several
/// outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    /// A producer's record is appended.
    Write {
        broker: Id,
        value: u8,
    },
    SendFetch {
        broker: Id,
        leader: Id,
    },
    HandleFetch(FetchRequest),
    HandleFetchResponse(FetchResponse),
    /// A leader proposes an ISR without `removed`, and with every follower that has caught up.
    SendAlter {
        broker: Id,
        removed: BrokerSet,
    },
    /// A follower outside the ISR has not been caught up for `replica.lag.time.max.ms`, and the leader's high watermark
    /// no longer waits for it.
    StopWaiting {
        broker: Id,
        follower: Id,
    },
    /// A follower outside the ISR is behind the high watermark, but was caught up within `replica.lag.time.max.ms`. So the
    /// leader's next step does not raise the high watermark.
    KeepWaiting {
        broker: Id,
    },
    /// The controller accepts or rejects an AlterPartition request.
    HandleAlter {
        request: AlterPartitionRequest,
        leader: Id,
    },
    HandleAlterResponse(AlterPartitionResponse),
    /// A broker reads a record of the metadata log.
    ReadMetadata {
        broker: Id,
        record: u8,
    },
    /// A broker stops and keeps its log.
    Stop {
        broker: Id,
        clean: bool,
        leader: Id,
    },
    /// A broker stops and loses its log.
    Wipe {
        broker: Id,
        leader: Id,
    },
    Start {
        broker: Id,
    },
    HandleRegistration {
        request: RegistrationRequest,
        leader: Id,
    },
    HandleRegistrationResponse(RegistrationResponse),
    /// The controller fences a broker that has not stopped.
    Fence {
        broker: Id,
        leader: Id,
    },
    Unfence {
        broker: Id,
        leader: Id,
    },
    Reassign {
        adding: BrokerSet,
        removing: BrokerSet,
        leader: Id,
    },
    /// An administrator changes `min.insync.replicas`.
    ChangeMinIsr {
        min_isr: u8,
    },
    /// A broker reads the next change of `min.insync.replicas`, and no change of the partition.
    ReadMinIsr {
        broker: Id,
    },
}

/// The order of steps in a search without delays. Only the enabled steps of the first such class happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    Message,
    Metadata,
    Fetch,
    Other,
}

impl Action {
    pub(super) fn priority(&self) -> Priority {
        match self {
            Self::HandleFetch(_)
            | Self::HandleFetchResponse(_)
            | Self::HandleAlter { .. }
            | Self::HandleAlterResponse(_)
            | Self::HandleRegistration { .. }
            | Self::HandleRegistrationResponse(_) => Priority::Message,
            Self::ReadMetadata { .. } | Self::ReadMinIsr { .. } => Priority::Metadata,
            Self::SendFetch { .. } => Priority::Fetch,
            _ => Priority::Other,
        }
    }

    /// Returns the broker that acts, or that the controller acts on. `None` for an administrator's step.
    pub fn broker(&self) -> Option<Id> {
        Some(match *self {
            Self::Write { broker, .. }
            | Self::SendFetch { broker, .. }
            | Self::SendAlter { broker, .. }
            | Self::KeepWaiting { broker }
            | Self::StopWaiting { broker, .. }
            | Self::ReadMetadata { broker, .. }
            | Self::ReadMinIsr { broker }
            | Self::Stop { broker, .. }
            | Self::Wipe { broker, .. }
            | Self::Start { broker }
            | Self::Fence { broker, .. }
            | Self::Unfence { broker, .. } => broker,
            Self::HandleFetch(FetchRequest { to, .. })
            | Self::HandleFetchResponse(FetchResponse { to, .. }) => to,
            Self::HandleAlter { request, .. }
            | Self::HandleAlterResponse(AlterPartitionResponse { request, .. }) => request.broker,
            Self::HandleRegistration { request, .. } => request.broker,
            Self::HandleRegistrationResponse(response) => response.broker,
            Self::Reassign { .. } | Self::ChangeMinIsr { .. } => return None,
        })
    }
}
