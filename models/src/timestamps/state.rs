//! The state of the timestamp model: two brokers with their own clocks, and one log. Times are in *ticks* of 1 ms.

use isrlab_protocol::TimeMs;
use isrlab_protocol::properties::Checked;

/// The capacity of the log. A fixed size lets the search copy a state without allocating.
pub(crate) const RECORDS_MAX: usize = 4;
const BROKERS: usize = 2;
/// A timestamp whose 64-bit difference to a clock at 1 wraps around.
pub(crate) const WRAPPING: TimeMs = TimeMs(i64::MIN + 1);

/// Formats a timestamp in ticks. `WRAPPING` is so low that its difference from a clock can
/// overflow.
pub(crate) fn time(time: TimeMs) -> String {
    if time == WRAPPING {
        "−2⁶³ + 1".to_owned()
    } else {
        time.to_string().replacen('-', "−", 1)
    }
}

/// A stored record with its history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct StoredEntry {
    /// The producer's timestamp.
    pub sent: TimeMs,
    /// The timestamp in the log.
    pub stored: TimeMs,
    /// The leader's clock at the append.
    pub clock: TimeMs,
    /// The leader epoch at the append.
    pub epoch: u8,
    /// Number of records in its batch, as sent.
    pub batch_size: u8,
    /// The record's index in its batch.
    pub batch_index: u8,
    /// The time in the wrapper or header of its batch, if that has one.
    pub header: Option<TimeMs>,
    /// The largest time of its batch, as it goes into the time index.
    pub batch_max: TimeMs,
}

/// The clocks, the leader and the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TimestampState {
    /// Each broker's clock, in ticks.
    pub clocks: [TimeMs; BROKERS],
    /// How often a clock has stepped back so far.
    pub steps_back: u8,
    /// The leader's index into `clocks`.
    pub leader: u8,
    pub epoch: u8,
    /// The number of records in the log.
    pub length: u8,
    /// The log, the same on both brokers. Entries from `length` on have default values.
    pub log: [StoredEntry; RECORDS_MAX],
    /// The last step rejected a batch.
    pub rejected: bool,
    /// The properties that the last step's batch has kept or violated. Empty after any other step.
    pub checked: Checked,
}

impl TimestampState {
    pub(crate) fn records(&self) -> &[StoredEntry] {
        &self.log[..usize::from(self.length)]
    }

    pub(crate) fn leader_clock(&self) -> TimeMs {
        self.clocks[usize::from(self.leader)]
    }

    pub(super) fn append(&mut self, entry: StoredEntry) {
        self.log[usize::from(self.length)] = entry;
        self.length += 1;
    }
}
