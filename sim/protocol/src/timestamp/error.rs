//! The errors of timestamp validation.
//!
//! One invalid record makes a leader reject the whole batch. A [`TimestampError`] lists such records, and maps them
//! to the exception and the error code of its Kafka version.

use super::policy::{AllowedTimes, TimestampRules};
use crate::produce::ProduceError;
use crate::types::TimeMs;

/// The reason why a record is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordFault {
    /// The record's time is too far from the broker's clock.
    OutOfRange,
    /// The record is marked LogAppendTime, which only a broker may do.
    MarkedLogAppendTime,
    /// The record's time is negative and not −1, and the batch has to be rebuilt (batch format 2).
    Negative,
}

/// An invalid record in a rejected batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RejectedRecord {
    /// The record's index in the batch.
    pub index: usize,
    /// The record's time as the broker read it, in milliseconds.
    pub timestamp: TimeMs,
    /// The first check that it failed.
    pub fault: RecordFault,
}

/// A rejected batch. None of its records was appended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TimestampError {
    /// The rules that rejected it.
    pub(crate) rules: TimestampRules,
    /// The offending records by rising index, at least one. Rules before 2.5 stop at the
    /// first; later ones list all that are out of range or wrongly marked.
    pub records: Vec<RejectedRecord>,
    /// The times that would have been accepted.
    pub allowed: AllowedTimes,
}

impl TimestampError {
    /// Returns the fault of the first invalid record.
    fn fault(&self) -> RecordFault {
        self.records[0].fault
    }

    /// The exception that the broker throws, by Kafka's simple class name.
    pub fn exception(&self) -> &'static str {
        match (self.rules, self.fault()) {
            (TimestampRules::Proposed3026, _) => "TimestampExceededThresholdException",
            (_, RecordFault::Negative) => "IllegalArgumentException",
            (TimestampRules::V0_10 | TimestampRules::V0_11, _) => "InvalidTimestampException",
            _ => "RecordValidationException",
        }
    }

    /// Returns the error in the produce response.
    pub fn produce_error(&self) -> ProduceError {
        match (self.rules, self.fault()) {
            (TimestampRules::Proposed3026, _) => ProduceError::TimestampExceededThreshold,
            (_, RecordFault::Negative) => ProduceError::UnknownServerError,
            _ => ProduceError::InvalidTimestamp,
        }
    }
}

impl std::fmt::Display for TimestampError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: ", self.exception())?;

        for (position, record) in self.records.iter().enumerate() {
            let separator = if position == 0 { "" } else { "; " };
            let RejectedRecord {
                index, timestamp, ..
            } = record;

            match record.fault {
                RecordFault::OutOfRange => write!(
                    f,
                    "{separator}the timestamp {timestamp} of record {index} is not in {}",
                    self.allowed
                )?,
                RecordFault::MarkedLogAppendTime => write!(
                    f,
                    "{separator}record {index} is marked LogAppendTime, which a producer must not do"
                )?,
                RecordFault::Negative => {
                    write!(
                        f,
                        "{separator}the timestamp {timestamp} of record {index} is negative"
                    )?;
                }
            }
        }
        Ok(())
    }
}

impl std::error::Error for TimestampError {}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(rules: TimestampRules, fault: RecordFault) -> TimestampError {
        let record = |index| RejectedRecord {
            index,
            timestamp: TimeMs(-7),
            fault,
        };
        TimestampError {
            rules,
            records: vec![record(1), record(3)],
            allowed: AllowedTimes {
                from: TimeMs(0),
                to: TimeMs(9),
            },
        }
    }

    #[test]
    fn each_error_has_kafkas_name_and_code() {
        use RecordFault::{MarkedLogAppendTime, Negative, OutOfRange};
        use TimestampRules::{Proposed3026, V0_10, V4_0};
        let cases = [
            (
                Proposed3026,
                OutOfRange,
                "TimestampExceededThresholdException",
                None,
            ),
            (V0_10, OutOfRange, "InvalidTimestampException", Some(32)),
            (
                V0_10,
                MarkedLogAppendTime,
                "InvalidTimestampException",
                Some(32),
            ),
            (V4_0, OutOfRange, "RecordValidationException", Some(32)),
            (
                V4_0,
                MarkedLogAppendTime,
                "RecordValidationException",
                Some(32),
            ),
            (V4_0, Negative, "IllegalArgumentException", Some(-1)),
        ];
        for (rules, fault, exception, code) in cases {
            let error = error(rules, fault);
            assert_eq!(
                (error.exception(), error.produce_error().kafka_code()),
                (exception, code)
            );
            assert!(!error.produce_error().is_retriable());
        }
    }

    #[test]
    fn the_message_names_records_and_range() {
        let text = error(TimestampRules::V4_0, RecordFault::OutOfRange).to_string();
        assert_eq!(
            text,
            "RecordValidationException: the timestamp -7 of record 1 is not in [0, 9]; \
             the timestamp -7 of record 3 is not in [0, 9]"
        );
    }
}
