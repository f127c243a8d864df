//! The state of the model.

pub const RECORDS_MAX: usize = 4;
const BROKERS: usize = 2;
/// A timestamp whose 64-bit difference to a clock at 1 wraps around.
pub const WRAPPING: i64 = i64::MIN + 1;

/// A stored record with its history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The producer's timestamp.
    pub sent: i64,
    /// The timestamp in the log.
    pub stored: i64,
    /// The leader's clock at the append.
    pub clock: i64,
    pub epoch: u8,
    /// Number of records in its batch, as sent.
    pub batch_size: u8,
    /// Its index in that batch.
    pub batch_index: u8,
    /// The time in the wrapper or header of its batch, if the batch was compressed.
    pub header: Option<i64>,
    /// The largest time of its batch, as it goes into the time index.
    pub batch_max: i64,
}

/// The clocks, the leader and the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct TimestampState {
    /// Each broker's clock, in ticks.
    pub clocks: [i64; BROKERS],
    /// How often a clock has stepped back so far.
    pub steps_back: u8,
    /// The leader's index into `clocks`.
    pub leader: u8,
    pub epoch: u8,
    /// The number of records in the log.
    pub length: u8,
    /// The log, the same on both brokers. Entries from `length` on have default values.
    pub log: [Entry; RECORDS_MAX],
    /// `Some` if the last step rejected a batch. The value is whether the log changed anyway.
    pub rejected: Option<bool>,
}

impl TimestampState {
    pub fn records(&self) -> &[Entry] {
        &self.log[..usize::from(self.length)]
    }

    pub fn leader_clock(&self) -> i64 {
        self.clocks[usize::from(self.leader)]
    }

    pub(super) fn append(&mut self, entry: Entry) {
        self.log[usize::from(self.length)] = entry;
        self.length += 1;
    }
}
