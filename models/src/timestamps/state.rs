//! The state and its packed form.

use isrlab_checker::Fields;
use isrlab_sim::protocol::timestamp::NO_TIMESTAMP;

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

    pub(super) fn visit_fields(&mut self, fields: &mut Fields) {
        self.clocks
            .iter_mut()
            .for_each(|clock| visit_time(clock, fields));
        fields.number(&mut self.steps_back, 1);
        fields.number(&mut self.leader, 1);
        fields.number(&mut self.epoch, 2);
        fields.number(&mut self.length, 3);
        for entry in &mut self.log {
            for value in [
                &mut entry.sent,
                &mut entry.stored,
                &mut entry.clock,
                &mut entry.batch_max,
            ] {
                visit_time(value, fields);
            }
            fields.number(&mut entry.epoch, 2);
            fields.number(&mut entry.batch_size, 2);
            fields.number(&mut entry.batch_index, 1);
            let (mut compressed, mut header) = (entry.header.is_some(), entry.header.unwrap_or(0));
            fields.flag(&mut compressed);
            visit_time(&mut header, fields);
            entry.header = compressed.then_some(header);
        }
        let mut rejected = self.rejected.map(u8::from);
        fields.optional(&mut rejected, 2);
        self.rejected = rejected.map(|changed| changed == 1);
    }
}

/// Packs a timestamp into three bits. It is [`WRAPPING`], or between −1 and one above the last tick.
fn visit_time(value: &mut i64, fields: &mut Fields) {
    const WRAPPING_CODE: u8 = 7;
    let mut code = if *value == WRAPPING {
        WRAPPING_CODE
    } else {
        (*value - NO_TIMESTAMP) as u8
    };
    fields.number(&mut code, 3);
    *value = if code == WRAPPING_CODE {
        WRAPPING
    } else {
        i64::from(code) + NO_TIMESTAMP
    };
}
