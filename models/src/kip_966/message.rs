//! Messages between brokers and the controller. Each fits into a word, so that a set of them is small.

use super::set::{Brokers, Id};
use super::state::{BROKERS_MAX, Record};
use isrlab_checker::Fields;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    Register(Register),
    Registered(Registered),
    Alter(Alter),
    Altered(Altered),
    Fetch(Fetch),
    Fetched(Fetched),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Register {
    pub broker: Id,
    /// Of the life before, if it ended cleanly; else 0.
    pub broker_epoch: u8,
    pub incarnation: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registered {
    pub broker: Id,
    pub broker_epoch: u8,
    pub incarnation: u8,
    /// Records of the metadata log when the controller took the request.
    pub metadata_len: u8,
}

/// AlterPartition: a leader proposes an ISR.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Alter {
    pub broker: Id,
    pub isr: Brokers,
    /// The broker epoch of each member by id; 0 for those that were in the ISR already.
    pub epochs: [u8; BROKERS_MAX],
    pub leader_epoch: u8,
    pub partition_epoch: u8,
    pub broker_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Altered {
    pub request: Alter,
    /// The new partition epoch, or one of the two errors.
    pub result: u8,
}

impl Altered {
    pub const INELIGIBLE: u8 = 0;
    /// No change has partition epoch 1: that is the first.
    pub const FENCED: u8 = 1;

    pub fn is_error(self) -> bool {
        self.result <= Self::FENCED
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fetch {
    pub from: Id,
    pub to: Id,
    pub broker_epoch: u8,
    pub leader_epoch: u8,
    pub offset: u8,
    /// Epoch of the last record before the offset.
    pub last_epoch: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fetched {
    /// The leader, or who was taken for it.
    pub from: Id,
    pub to: Id,
    pub error: u8,
    pub leader_epoch: u8,
    pub offset: u8,
    /// Where the leader's log ends for the follower's latest epoch, if the logs diverge; offset 0 if not.
    pub diverging_epoch: u8,
    pub diverging_offset: u8,
    pub high_watermark: u8,
    pub record: Record,
}

impl Fetched {
    pub const NOT_LEADER: u8 = 1;
    pub const UNKNOWN_EPOCH: u8 = 2;
    pub const FENCED_EPOCH: u8 = 3;
}

const EPOCH: u32 = 5;
const ID: u32 = 3;
const OFFSET: u32 = 4;
const SET: u32 = 5;

impl Alter {
    fn visit_fields(&mut self, fields: &mut Fields<u64>) {
        fields.number(&mut self.broker, ID);
        fields.number(&mut self.isr.0, SET);
        self.epochs.iter_mut().for_each(|epoch| fields.number(epoch, EPOCH));
        for epoch in [&mut self.leader_epoch, &mut self.partition_epoch, &mut self.broker_epoch] {
            fields.number(epoch, EPOCH);
        }
    }
}

impl Message {
    #[inline]
    pub fn word(mut self) -> u64 {
        Fields::pack(|fields| self.visit_fields(fields))
    }

    #[inline]
    pub fn of(word: u64) -> Self {
        let mut message = match word & 7 {
            1 => Self::Register(Register::default()),
            2 => Self::Registered(Registered::default()),
            3 => Self::Alter(Alter::default()),
            4 => Self::Altered(Altered::default()),
            5 => Self::Fetch(Fetch::default()),
            6 => Self::Fetched(Fetched::default()),
            _ => unreachable!("{word} is no message"),
        };
        Fields::unpack(word, |fields| message.visit_fields(fields));
        message
    }

    fn visit_fields(&mut self, fields: &mut Fields<u64>) {
        let mut kind = match self {
            Self::Register(_) => 1,
            Self::Registered(_) => 2,
            Self::Alter(_) => 3,
            Self::Altered(_) => 4,
            Self::Fetch(_) => 5,
            Self::Fetched(_) => 6,
        };
        fields.number(&mut kind, 3);
        match self {
            Self::Register(Register { broker, broker_epoch, incarnation }) => {
                fields.number(broker, ID);
                fields.number(broker_epoch, EPOCH);
                fields.number(incarnation, EPOCH);
            }
            Self::Registered(Registered { broker, broker_epoch, incarnation, metadata_len }) => {
                fields.number(broker, ID);
                fields.number(broker_epoch, EPOCH);
                fields.number(incarnation, EPOCH);
                fields.number(metadata_len, EPOCH);
            }
            Self::Alter(request) => request.visit_fields(fields),
            Self::Altered(Altered { request, result }) => {
                request.visit_fields(fields);
                fields.number(result, EPOCH);
            }
            Self::Fetch(Fetch { from, to, broker_epoch, leader_epoch, offset, last_epoch }) => {
                fields.number(from, ID);
                fields.number(to, ID);
                fields.number(broker_epoch, EPOCH);
                fields.number(leader_epoch, EPOCH);
                fields.number(offset, OFFSET);
                fields.number(last_epoch, EPOCH);
            }
            Self::Fetched(fetched) => {
                fields.number(&mut fetched.from, ID);
                fields.number(&mut fetched.to, ID);
                fields.number(&mut fetched.error, 2);
                fields.number(&mut fetched.leader_epoch, EPOCH);
                fields.number(&mut fetched.offset, OFFSET);
                fields.number(&mut fetched.diverging_epoch, EPOCH);
                fields.number(&mut fetched.diverging_offset, OFFSET);
                fields.number(&mut fetched.high_watermark, OFFSET);
                fields.number(&mut fetched.record.0, u8::BITS);
            }
        }
    }
}
