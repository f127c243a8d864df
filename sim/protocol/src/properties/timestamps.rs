//! The properties of stored timestamps.
//!
//! [`Append`] compares the batch that a producer sent with what the log gained. A topic stores either the producer's
//! time (*CreateTime*), which must be close enough to the leader's clock, or the leader's time (*LogAppendTime*).
//! [`crate::timestamp`] has the code under test.

use crate::properties::{Checked, Property};
use crate::timestamp::{
    NO_TIMESTAMP, SentBatch, StoredBatch, StoredRecord, TimestampPolicy, TimestampRules,
    TimestampType,
};
use crate::{Offset, TimeMs};

/// The arguments and the effects of one call of [`append`](crate::timestamp::append()).
#[derive(Clone, Copy, Debug)]
pub struct Append<'a> {
    /// The topic's settings.
    pub policy: &'a TimestampPolicy,
    /// The batch of a correct producer; see [`SentBatch::new`].
    pub batch: &'a SentBatch<'a>,
    /// The log end offset before the call.
    pub base_offset: Offset,
    /// The leader's clock, in milliseconds.
    pub clock: TimeMs,
    /// The batch as the leader stored it; `None` if it was rejected.
    pub stored: Option<&'a StoredBatch>,
    /// The records that the log has gained.
    pub added: &'a [StoredRecord],
}

impl Append<'_> {
    /// Checks each property whose premise is true.
    pub fn check(&self) -> Checked {
        let mut checked = Checked::default();
        if self.sent_times().all(|time| self.is_valid(time)) {
            checked.record(Property::ValidIsAccepted, self.stored.is_some());
        }

        if let Some(stored) = self.stored {
            checked.record(Property::WholeBatchOrNothing, self.is_whole());
            checked.record(Property::RecordTime, self.has_right_record_times());
            checked.record(Property::BatchTime, self.has_right_batch_time(stored));
        } else {
            checked.record(Property::RejectedLeavesLog, self.added.is_empty());
        }

        if self.is_create_time() && !self.added.is_empty() {
            let holds = self
                .added
                .iter()
                .all(|record| self.is_within_limits(record.timestamp));
            checked.record(Property::CreateTimeWithinLimits, holds);
        }
        checked
    }

    fn is_create_time(&self) -> bool {
        self.policy.timestamp_type == TimestampType::CreateTime
    }

    fn is_within_limits(&self, timestamp: TimeMs) -> bool {
        create_time_within_limits(self.policy, timestamp, self.clock)
    }

    fn sent_times(&self) -> impl Iterator<Item = TimeMs> {
        self.batch.records.iter().map(|record| record.timestamp)
    }

    /// Whether the policy allows a record with this timestamp. A time below −1 is never valid:
    /// Kafka cannot write it when it rebuilds a batch.
    pub fn is_valid(&self, time: TimeMs) -> bool {
        time >= NO_TIMESTAMP && (!self.is_create_time() || self.is_within_limits(time))
    }

    /// Whether the log gained every sent record, in order and at consecutive offsets.
    fn is_whole(&self) -> bool {
        let expected = (self.base_offset..).zip(0..self.batch.records.len());
        self.added
            .iter()
            .map(|record| (record.offset, record.index))
            .eq(expected)
    }

    /// Whether each added record has its time from the clock that the topic selects.
    fn has_right_record_times(&self) -> bool {
        self.added
            .iter()
            .all(|record| match self.policy.timestamp_type {
                TimestampType::CreateTime => {
                    record.timestamp == self.batch.records[record.index].timestamp
                }
                TimestampType::LogAppendTime => record.timestamp == self.clock,
            })
    }

    /// Whether the batch has the times that [`batch_times`] expects.
    fn has_right_batch_time(&self, stored: &StoredBatch) -> bool {
        let (index_time, header_time) = batch_times(self.policy, self.sent_times(), self.clock);
        stored.max_timestamp == index_time
            && stored
                .header
                .is_none_or(|header| header.max_timestamp == header_time)
    }
}

/// Returns the times that belong in the time index and in the header or wrapper, for a batch that
/// was sent with the times `sent` and appended at `now`.
///
/// Both are its largest time (KIP-32), but KAFKA-3026 writes −1 into a wrapper with CreateTime.
pub fn batch_times(
    policy: &TimestampPolicy,
    sent: impl Iterator<Item = TimeMs>,
    now: TimeMs,
) -> (TimeMs, TimeMs) {
    let largest = sent.fold(NO_TIMESTAMP, TimeMs::max);
    match (policy.timestamp_type, policy.rules) {
        (TimestampType::LogAppendTime, _) => (now, now),
        (TimestampType::CreateTime, TimestampRules::Proposed3026) => (largest, NO_TIMESTAMP),
        (TimestampType::CreateTime, _) => (largest, largest),
    }
}

/// Whether a stored CreateTime is at most `before_max` ms before and `after_max` ms after `now`,
/// the broker's clock at the append.
///
/// Unlike Kafka's check, this one cannot overflow. Kafka from 0.11 on exempts timestamp −1.
pub fn create_time_within_limits(policy: &TimestampPolicy, timestamp: TimeMs, now: TimeMs) -> bool {
    if policy.rules.exempts_no_timestamp() && timestamp == NO_TIMESTAMP {
        return true;
    }

    let wide = |time: TimeMs| i128::from(time.as_millis());
    let before = wide(now) - wide(timestamp);
    before <= wide(policy.limits.before_max) && -before <= wide(policy.limits.after_max)
}

/// Whether a LogAppendTime is not below the one before it, under one leader.
pub fn log_append_time_is_monotonic(previous: TimeMs, timestamp: TimeMs) -> bool {
    previous <= timestamp
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timestamp::{Compression, SentRecord, TimestampLimits, append};

    #[test]
    fn each_wrong_append_violates_its_property() {
        use Property::*;
        let policy = &TimestampPolicy::new(TimestampRules::V4_0);
        let clock = TimeMs(8);
        let records = [SentRecord::at(0, TimeMs(9)), SentRecord::at(1, TimeMs(7))];
        let batch = &SentBatch::new(Compression::None, &records);
        let mut log = Vec::new();
        let right = append(policy, batch, 5, clock, &mut log).unwrap();
        let violated = |stored: Option<&StoredBatch>, added: &[StoredRecord]| {
            let append = Append {
                policy,
                batch,
                base_offset: 5,
                clock,
                stored,
                added,
            };
            append.check().violated.iter().collect::<Vec<_>>()
        };

        assert_eq!(violated(Some(&right), &log), []);
        assert_eq!(violated(Some(&right), &log[..1]), [WholeBatchOrNothing]);
        assert_eq!(
            violated(Some(&right), &[log[1], log[0]]),
            [WholeBatchOrNothing]
        );
        assert_eq!(violated(None, &[]), [ValidIsAccepted]);
        assert_eq!(violated(None, &log), [ValidIsAccepted, RejectedLeavesLog]);

        let overwritten = StoredRecord {
            timestamp: clock,
            ..log[1]
        };
        assert_eq!(violated(Some(&right), &[log[0], overwritten]), [RecordTime]);

        let mut wrong = [right; 2];
        wrong[0].max_timestamp = TimeMs(7);
        wrong[1].header.as_mut().unwrap().max_timestamp = TimeMs(7);
        for stored in &wrong {
            assert_eq!(violated(Some(stored), &log), [BatchTime]);
        }
    }

    #[test]
    fn limits_are_exact() {
        let policy = |rules| TimestampPolicy {
            limits: TimestampLimits {
                before_max: TimeMs(60),
                after_max: TimeMs(10),
            },
            ..TimestampPolicy::new(rules)
        };
        let within = |timestamp| {
            create_time_within_limits(&policy(TimestampRules::V4_0), timestamp, TimeMs(1000))
        };
        assert_eq!(
            [939, 940, 1010, 1011].map(TimeMs).map(within),
            [false, true, true, false]
        );
        assert!(within(TimeMs(-1)) && !within(TimeMs(-2)));
        assert!(!create_time_within_limits(
            &policy(TimestampRules::V0_10),
            TimeMs(-1),
            TimeMs(1000)
        ));
        assert!(!within(TimeMs::MIN) && !within(TimeMs(i64::MIN + 1000)) && !within(TimeMs::MAX));
    }

    #[test]
    fn equal_timestamps_are_monotonic() {
        assert!(
            log_append_time_is_monotonic(TimeMs(5), TimeMs(5))
                && log_append_time_is_monotonic(TimeMs(5), TimeMs(6))
        );
        assert!(!log_append_time_is_monotonic(TimeMs(5), TimeMs(4)));
    }
}
