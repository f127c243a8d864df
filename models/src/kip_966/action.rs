use strum::{EnumDiscriminants, VariantNames};

use super::message::{Alter, Altered, Fetch, Fetched, Message, Register, Registered};
use super::set::{Brokers, Id};

/// A message is the word that stands for it in the network. Where the controller may elect one of several,
/// `leader` says who leads afterwards.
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
    TakeFetch {
        message: u64,
    },
    TakeFetchReply {
        message: u64,
    },
    /// A leader proposes an ISR without `removed`, and with every follower that has caught up.
    SendAlter {
        broker: Id,
        removed: Brokers,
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
    TakeAlter {
        message: u64,
        leader: Id,
    },
    TakeAlterReply {
        message: u64,
    },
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
    Register {
        message: u64,
        leader: Id,
    },
    TakeRegistration {
        message: u64,
    },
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
        adding: Brokers,
        removing: Brokers,
        leader: Id,
    },
}

impl Action {
    /// The broker that acts, or whose request the controller handles; `None` for a reassignment.
    pub fn broker(&self) -> Option<Id> {
        Some(match *self {
            Self::Write { broker, .. }
            | Self::SendFetch { broker, .. }
            | Self::SendAlter { broker, .. }
            | Self::KeepWaiting { broker }
            | Self::StopWaiting { broker, .. }
            | Self::ReadMetadata { broker, .. }
            | Self::Stop { broker, .. }
            | Self::Wipe { broker, .. }
            | Self::Start { broker }
            | Self::Fence { broker, .. }
            | Self::Unfence { broker, .. } => broker,
            Self::TakeFetch { message }
            | Self::TakeFetchReply { message }
            | Self::TakeAlter { message, .. }
            | Self::TakeAlterReply { message }
            | Self::Register { message, .. }
            | Self::TakeRegistration { message } => match Message::of(message) {
                Message::Register(Register { broker, .. })
                | Message::Registered(Registered { broker, .. })
                | Message::Alter(Alter { broker, .. })
                | Message::Altered(Altered { request: Alter { broker, .. }, .. })
                | Message::Fetch(Fetch { to: broker, .. })
                | Message::Fetched(Fetched { to: broker, .. }) => broker,
            },
            Self::Reassign { .. } => return None,
        })
    }
}
