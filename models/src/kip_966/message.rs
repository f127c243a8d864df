//! Messages between brokers and the controller. Each packs into a `u64`, which keeps states small.
//!
//! Offsets start at 1. An *incarnation* is a number that identifies one start of a broker process.

use isrlab_checker::Fields;
use strum::{EnumDiscriminants, FromRepr};

use super::log::Record;
use super::set::{BROKERS_MAX, BrokerSet, Id};

#[derive(Clone, Copy, Debug, PartialEq, Eq, EnumDiscriminants, FromRepr)]
#[repr(u8)]
pub enum Message {
    // No message packs to 0.
    Registration(RegistrationRequest) = 1,
    RegistrationResponse(RegistrationResponse),
    AlterPartition(AlterPartitionRequest),
    AlterPartitionResponse(AlterPartitionResponse),
    Fetch(FetchRequest),
    FetchResponse(FetchResponse),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegistrationRequest {
    pub broker: Id,
    /// The epoch of the previous incarnation after a clean shutdown, else 0.
    pub broker_epoch: u8,
    pub incarnation: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegistrationResponse {
    pub broker: Id,
    pub broker_epoch: u8,
    pub incarnation: u8,
    /// Length of the metadata log at the registration.
    pub metadata_len: u8,
}

/// A leader proposes an ISR.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AlterPartitionRequest {
    pub broker: Id,
    pub isr: BrokerSet,
    /// The broker epoch of each member, at index `id - 1`. 0 skips the check.
    pub epochs: [u8; BROKERS_MAX],
    pub leader_epoch: u8,
    pub partition_epoch: u8,
    pub broker_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AlterPartitionResponse {
    pub request: AlterPartitionRequest,
    /// The new partition epoch, [`Self::INELIGIBLE`] or [`Self::FENCED`].
    pub result: u8,
}

impl AlterPartitionResponse {
    pub const INELIGIBLE: u8 = 0;
    /// Cannot be mistaken for a new partition epoch, because the first epoch is at least 1 and each
    /// change raises it.
    pub const FENCED: u8 = 1;

    pub fn is_error(self) -> bool {
        self.result <= Self::FENCED
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FetchRequest {
    pub from: Id,
    pub to: Id,
    pub broker_epoch: u8,
    pub leader_epoch: u8,
    pub offset: u8,
    /// Epoch of the last record before the offset.
    pub last_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FetchResponse {
    /// The broker that was fetched from. It may not be the leader.
    pub from: Id,
    pub to: Id,
    /// One of the error constants, or 0.
    pub error: u8,
    pub leader_epoch: u8,
    pub offset: u8,
    /// The leader's latest epoch up to the follower's last epoch, if the logs diverge.
    pub diverging_epoch: u8,
    /// The end of `diverging_epoch` in the leader's log; 0 if the logs do not diverge.
    pub diverging_offset: u8,
    pub high_watermark: u8,
    pub record: Record,
}

impl FetchResponse {
    pub const NOT_LEADER: u8 = 1;
    pub const UNKNOWN_EPOCH: u8 = 2;
    pub const FENCED_EPOCH: u8 = 3;
}

const EPOCH_BITS: u32 = 5;
const ID_BITS: u32 = 3;
const OFFSET_BITS: u32 = 4;
const SET_BITS: u32 = 5;

impl AlterPartitionRequest {
    fn visit_fields(&mut self, fields: &mut Fields<u64>) {
        fields.number(&mut self.broker, ID_BITS);
        fields.number(&mut self.isr.0, SET_BITS);
        self.epochs
            .iter_mut()
            .for_each(|epoch| fields.number(epoch, EPOCH_BITS));
        for epoch in [
            &mut self.leader_epoch,
            &mut self.partition_epoch,
            &mut self.broker_epoch,
        ] {
            fields.number(epoch, EPOCH_BITS);
        }
    }
}

impl Message {
    #[inline]
    pub fn pack(mut self) -> u64 {
        Fields::pack(|fields| self.visit_fields(fields))
    }

    #[inline]
    pub fn unpack(word: u64) -> Self {
        let mut message = Self::from_repr(word as u8 & 0b111).expect("a packed message");
        Fields::unpack(word, |fields| message.visit_fields(fields));
        message
    }

    fn visit_fields(&mut self, fields: &mut Fields<u64>) {
        fields.number(&mut (MessageDiscriminants::from(&*self) as u8), 3);
        match self {
            Self::Registration(RegistrationRequest {
                broker,
                broker_epoch,
                incarnation,
            }) => {
                fields.number(broker, ID_BITS);
                fields.number(broker_epoch, EPOCH_BITS);
                fields.number(incarnation, EPOCH_BITS);
            }
            Self::RegistrationResponse(RegistrationResponse {
                broker,
                broker_epoch,
                incarnation,
                metadata_len,
            }) => {
                fields.number(broker, ID_BITS);
                fields.number(broker_epoch, EPOCH_BITS);
                fields.number(incarnation, EPOCH_BITS);
                fields.number(metadata_len, EPOCH_BITS);
            }
            Self::AlterPartition(request) => request.visit_fields(fields),
            Self::AlterPartitionResponse(AlterPartitionResponse { request, result }) => {
                request.visit_fields(fields);
                fields.number(result, EPOCH_BITS);
            }
            Self::Fetch(FetchRequest {
                from,
                to,
                broker_epoch,
                leader_epoch,
                offset,
                last_epoch,
            }) => {
                fields.number(from, ID_BITS);
                fields.number(to, ID_BITS);
                fields.number(broker_epoch, EPOCH_BITS);
                fields.number(leader_epoch, EPOCH_BITS);
                fields.number(offset, OFFSET_BITS);
                fields.number(last_epoch, EPOCH_BITS);
            }
            Self::FetchResponse(response) => {
                fields.number(&mut response.from, ID_BITS);
                fields.number(&mut response.to, ID_BITS);
                fields.number(&mut response.error, 2);
                fields.number(&mut response.leader_epoch, EPOCH_BITS);
                fields.number(&mut response.offset, OFFSET_BITS);
                fields.number(&mut response.diverging_epoch, EPOCH_BITS);
                fields.number(&mut response.diverging_offset, OFFSET_BITS);
                fields.number(&mut response.high_watermark, OFFSET_BITS);
                fields.number(&mut response.record.0, u8::BITS);
            }
        }
    }
}
