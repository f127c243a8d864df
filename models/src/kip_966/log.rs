//! A partition's log in eight bytes. Offsets start at 1, as in the specification.

/// The highest record value. The producer writes each value at most once.
pub const VALUES_MAX: u8 = 7;

/// A record: five bits for the leader epoch, three for the value. 0 means no record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record(pub u8);

impl Record {
    pub fn new(epoch: u8, value: u8) -> Self {
        Self(epoch << 3 | value)
    }

    pub fn epoch(self) -> u8 {
        self.0 >> 3
    }

    pub fn value(self) -> u8 {
        self.0 & 7
    }
}

/// One packed [`Record`] for each offset, at index `offset - 1`. Unused entries are 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log(pub [u8; 8]);

impl Log {
    /// Returns the log end offset: 1 for an empty log.
    #[inline]
    pub fn end(self) -> u8 {
        (u64::BITS - u64::from_le_bytes(self.0).leading_zeros()).div_ceil(8) as u8 + 1
    }

    pub fn at(self, offset: u8) -> Record {
        Record(self.0[usize::from(offset) - 1])
    }

    pub fn append(&mut self, record: Record) {
        self.0[usize::from(self.end()) - 1] = record.0;
    }

    /// Removes the records from `offset` on.
    pub fn truncate(&mut self, offset: u8) {
        self.0[usize::from(offset.max(1)) - 1..].fill(0);
    }

    pub fn records(&self) -> impl Iterator<Item = Record> {
        self.0
            .iter()
            .take_while(|&&record| record != 0)
            .map(|&record| Record(record))
    }

    /// Returns the epoch of the last record, or 0.
    pub fn last_epoch(self) -> u8 {
        self.records().last().map_or(0, Record::epoch)
    }

    /// Returns the values of the records as a bit set.
    pub fn values(self) -> u8 {
        self.records()
            .fold(0, |values, record| values | 1 << record.value())
    }
}
