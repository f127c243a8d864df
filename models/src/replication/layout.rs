//! The position of each field in a packed state.
//!
//! A whole state is one `u128`, the *word*. Each field gets only the bits that the model's constants need.
//! For example, with 2 records a log entry takes 2 bits, and the log `0b10_01` has the records with ids 0 and 1.
//!
//! Derived values are not stored. Each epoch has one LeaderAndIsr request, so an epoch determines its leader.
//! A record's id determines its epoch, and a log's records determine its end offset.

use std::array;

use super::constants::{CommitTracking, Constants};

/// A range of bits in a packed state.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Field {
    /// The position of the field's lowest bit.
    pub shift: u32,
    /// The field's bits after the shift. This is also its largest value.
    pub mask: u32,
}

impl Field {
    #[inline]
    pub(crate) fn get(self, word: u128) -> u32 {
        (word >> self.shift) as u32 & self.mask
    }

    /// Returns `word` with this field replaced by `value`.
    #[inline]
    pub(crate) fn set(self, word: u128, value: u32) -> u128 {
        assert!(
            value <= self.mask,
            "{value} does not fit in {:b}",
            self.mask
        );
        let cleared = word & !(u128::from(self.mask) << self.shift);
        cleared | (u128::from(value) << self.shift)
    }
}

/// The fields of one replica.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReplicaFields {
    /// The records, with offset 0 in the lowest bits. Each is an id plus 1, or 0 beyond the end.
    pub log: Field,
    pub high_watermark: Field,
    /// Leader epoch plus 1; 0 is none.
    pub epoch: Field,
    /// Bit set of replica indexes.
    pub isr: Field,
    /// The high watermark on its disk. This field and the next have no bits without crashes.
    pub checkpoint: Field,
    /// The quorum's epoch plus 1 at its last crash; 0 once it has handled a request again.
    pub crashed_in: Field,
}

/// A LeaderAndIsr request.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RequestFields {
    /// The leader's index plus 1; 0 is none.
    pub leader: Field,
    pub isr: Field,
}

/// The fields of a whole state. Array entries beyond the model's constants have no bits.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub replicas: [ReplicaFields; Constants::MAX_REPLICAS],
    /// The request of each epoch. Requests of future epochs are 0.
    pub requests: [RequestFields; Constants::MAX_EPOCHS],
    /// The epoch of each record, indexed by its id. It is 0 for a record that is in no log.
    pub record_epochs: [Field; Constants::MAX_RECORDS],
    /// The current epoch in ZooKeeper (the *quorum*), plus 1; 0 is none.
    pub quorum_epoch: Field,
    pub quorum_isr: Field,
    /// The id of the next record, which is also the number of records written so far.
    pub next_record: Field,
    /// One bit for each record that was ever committed by a true leader; no bits without history.
    pub committed: Field,
    /// Crashes so far.
    pub crashes: Field,
    /// Width of one record in a log.
    pub record_bits: u32,
    /// The log end offset, indexed by the number of significant bits in the log.
    pub end_by_bits: [u8; 33],
    /// Width of the whole state.
    pub bits: u32,
}

/// Returns the number of bits that the values 0 to `max` need.
fn bits_for(max: u32) -> u32 {
    u32::BITS - max.leading_zeros()
}

/// Places fields one after another, from the lowest bit.
#[derive(Default)]
struct Packer {
    used_bits: u32,
}

impl Packer {
    fn field(&mut self, width: u32) -> Field {
        let field = Field {
            shift: self.used_bits,
            mask: ((1u64 << width) - 1) as u32,
        };
        self.used_bits += width;
        field
    }

    /// Places a field that not every model has. An unused field takes no bits, and always reads as 0.
    fn field_if(&mut self, is_used: bool, width: u32) -> Field {
        self.field(if is_used { width } else { 0 })
    }
}

impl Layout {
    /// Places all fields. The caller must check that `bits` fits into a word.
    pub(crate) fn new(constants: Constants, history: CommitTracking) -> Self {
        let Constants {
            replicas,
            log_size,
            max_records,
            max_leader_epoch,
            crashes,
        } = constants;
        let record_bits = bits_for(max_records);
        let epoch_bits = bits_for(max_leader_epoch + 1);

        let mut packer = Packer::default();
        Self {
            replicas: array::from_fn(|index| {
                let exists = index < replicas as usize;
                let can_crash = exists && crashes > 0;
                ReplicaFields {
                    log: packer.field_if(exists, log_size * record_bits),
                    high_watermark: packer.field_if(exists, bits_for(log_size)),
                    epoch: packer.field_if(exists, epoch_bits),
                    isr: packer.field_if(exists, replicas),
                    checkpoint: packer.field_if(can_crash, bits_for(log_size)),
                    crashed_in: packer.field_if(can_crash, epoch_bits),
                }
            }),
            requests: array::from_fn(|epoch| {
                let exists = epoch <= max_leader_epoch as usize;
                RequestFields {
                    leader: packer.field_if(exists, bits_for(replicas)),
                    isr: packer.field_if(exists, replicas),
                }
            }),
            record_epochs: array::from_fn(|id| {
                packer.field_if(id < max_records as usize, bits_for(max_leader_epoch))
            }),
            quorum_epoch: packer.field(epoch_bits),
            quorum_isr: packer.field(replicas),
            next_record: packer.field(bits_for(max_records)),
            crashes: packer.field(bits_for(crashes)),
            // The history comes last, so that a layout without it can read the same word.
            committed: packer.field_if(history == CommitTracking::Tracked, max_records),

            record_bits,
            end_by_bits: array::from_fn(|significant| {
                (significant as u32).div_ceil(record_bits.max(1)) as u8
            }),
            bits: packer.used_bits,
        }
    }

    /// Returns the number of records in a packed log. No record is stored as 0, so the highest set bit is in the last.
    #[inline]
    pub(crate) fn end_offset(&self, log: u32) -> u32 {
        u32::from(self.end_by_bits[(u32::BITS - log.leading_zeros()) as usize])
    }

    /// Truncates a log to its first `records` records.
    #[inline]
    pub(crate) fn first_records(&self, log: u32, records: u32) -> u32 {
        log & (1u64 << (records * self.record_bits)).wrapping_sub(1) as u32
    }

    /// Returns the id plus 1 of the record at `offset`, or 0 beyond the end of the log.
    #[inline]
    pub(crate) fn record_at(&self, log: u32, offset: u32) -> u32 {
        (log >> (offset * self.record_bits)) & ((1 << self.record_bits) - 1)
    }
}
