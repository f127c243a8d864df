//! The acknowledgement modes, errors and sequence numbers of produce requests. Brokers and producers share them.
//!
//! An idempotent producer gives each record a *sequence number*, so that a leader can detect duplicates and gaps.

named_enum! {
    /// `acks`: the replicas that must have a record before the broker responds.
    pub enum Acks: "value of acks" {
        /// No response.
        None = "0",
        /// The response follows the leader's append.
        Leader = "1",
        /// The response follows when the high watermark has passed the record.
        All = "all" | "-1",
    }
}

named_enum! {
    /// The error of a produce request, with Kafka's name.
    pub enum ProduceError: "produce error" {
        /// acks=all, and the ISR is below `min.insync.replicas`. Nothing was appended.
        NotEnoughReplicas = "NOT_ENOUGH_REPLICAS",
        /// The batch was appended, but the ISR was below `min.insync.replicas` when it was committed.
        NotEnoughReplicasAfterAppend = "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
        /// The broker does not lead the partition.
        NotLeaderOrFollower = "NOT_LEADER_OR_FOLLOWER",
        /// A timestamp is out of range or marked LogAppendTime. Nothing was appended.
        InvalidTimestamp = "INVALID_TIMESTAMP",
        /// The error that KAFKA-3026 proposes. No release has it.
        TimestampExceededThreshold = "TIMESTAMP_EXCEEDED_THRESHOLD",
        /// The broker failed to rebuild a batch with a timestamp below −1.
        UnknownServerError = "UNKNOWN_SERVER_ERROR",
        /// The request timed out, or the batch reached its delivery timeout.
        RequestTimedOut = "REQUEST_TIMED_OUT",
        /// The broker closed the connection.
        NetworkException = "NETWORK_EXCEPTION",
        /// The broker has no metadata for the partition yet.
        UnknownTopicOrPartition = "UNKNOWN_TOPIC_OR_PARTITION",
        /// An earlier batch of the producer is not in the log.
        OutOfOrderSequenceNumber = "OUT_OF_ORDER_SEQUENCE_NUMBER",
        /// A batch exceeds `max.message.bytes`.
        MessageTooLarge = "MESSAGE_TOO_LARGE",
        /// A batch exceeds `segment.bytes`.
        RecordListTooLarge = "RECORD_LIST_TOO_LARGE",
        /// The producer itself refused a record above `max.request.size` or `buffer.memory`.
        RecordTooLarge = "RecordTooLargeException",
    }
}

impl ProduceError {
    /// Returns Kafka's error code, or `None` if no broker sends the error.
    pub fn kafka_code(self) -> Option<i16> {
        match self {
            ProduceError::NotEnoughReplicas => Some(19),
            ProduceError::NotEnoughReplicasAfterAppend => Some(20),
            ProduceError::NotLeaderOrFollower => Some(6),
            ProduceError::InvalidTimestamp => Some(32),
            ProduceError::TimestampExceededThreshold | ProduceError::RecordTooLarge => None,
            ProduceError::UnknownServerError => Some(-1),
            ProduceError::RequestTimedOut => Some(7),
            ProduceError::NetworkException => Some(13),
            ProduceError::UnknownTopicOrPartition => Some(3),
            ProduceError::OutOfOrderSequenceNumber => Some(45),
            ProduceError::MessageTooLarge => Some(10),
            ProduceError::RecordListTooLarge => Some(18),
        }
    }

    /// Whether the error is a `RetriableException`. An idempotent producer also retries
    /// `OUT_OF_ORDER_SEQUENCE_NUMBER`.
    pub fn is_retriable(self) -> bool {
        use ProduceError::{NotEnoughReplicas, NotEnoughReplicasAfterAppend, RequestTimedOut};
        self.means_stale_metadata()
            || matches!(
                self,
                NotEnoughReplicas | NotEnoughReplicasAfterAppend | RequestTimedOut
            )
    }

    /// Whether a record's size or timestamp caused it, so that a healthy cluster would reject the record too.
    pub fn means_invalid_record(self) -> bool {
        !self.is_retriable() && self != ProduceError::OutOfOrderSequenceNumber
    }

    /// Whether a broker only sends this error before it appends the batch.
    pub(crate) fn means_not_appended(self) -> bool {
        matches!(
            self,
            ProduceError::NotEnoughReplicas | ProduceError::OutOfOrderSequenceNumber
        )
    }

    /// Whether the error is an `InvalidMetadataException`, after which a client refreshes its metadata.
    pub(crate) fn means_stale_metadata(self) -> bool {
        matches!(
            self,
            ProduceError::NotLeaderOrFollower
                | ProduceError::NetworkException
                | ProduceError::UnknownTopicOrPartition
        )
    }
}

/// Returns the sequence number that is `records` after `first`. It wraps from `i32::MAX` to 0
/// (`DefaultRecordBatch.incrementSequence`).
#[inline]
pub(crate) fn sequence_after(first: u32, records: u32) -> u32 {
    first.wrapping_add(records) & i32::MAX.cast_unsigned()
}

/// Whether a sequence number comes before another one. They must be less than 2³⁰ records apart.
#[inline]
pub(crate) fn sequence_precedes(one: u32, other: u32) -> bool {
    // Sequence numbers have 31 bits. The shift moves the top bit of their difference into the sign bit.
    (one.wrapping_sub(other) << 1).cast_signed() < 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_kafkas_names_and_codes() {
        let actual = [
            ProduceError::NotEnoughReplicas,
            ProduceError::NotEnoughReplicasAfterAppend,
            ProduceError::NotLeaderOrFollower,
        ]
        .map(|error| (error.name(), error.kafka_code()));
        let expected = [
            ("NOT_ENOUGH_REPLICAS", Some(19)),
            ("NOT_ENOUGH_REPLICAS_AFTER_APPEND", Some(20)),
            ("NOT_LEADER_OR_FOLLOWER", Some(6)),
        ];
        assert_eq!(actual, expected);
    }

    #[test]
    fn acks_round_trip_by_name() {
        for acks in [Acks::None, Acks::Leader, Acks::All] {
            assert_eq!(acks.name().parse(), Ok(acks));
        }
        assert_eq!("-1".parse(), Ok(Acks::All));
        let error = "2".parse::<Acks>().unwrap_err();
        assert_eq!(
            error.to_string(),
            "unknown value of acks '2'; expected one of 0, 1, all"
        );
    }
}
