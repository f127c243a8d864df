//! One-sentence explanations of Kafka's error codes.

use isrlab_protocol::ProduceError;
use isrlab_protocol::controller::kraft::ControllerError;

/// Returns the error that has this name in Kafka.
fn produce_error(name: &str) -> Option<ProduceError> {
    ProduceError::ALL
        .into_iter()
        .find(|error| error.name() == name)
}

/// Returns whether a failure in the cluster can explain the error with this name.
///
/// A refusal of a batch's size or timestamps names its own cause. An outage alone also leaves no gap in a producer's
/// sequence, and the run does not show what did.
pub(crate) fn can_follow_from_outage(name: &str) -> bool {
    use ProduceError::*;
    produce_error(name).is_none_or(|error| match error {
        NotEnoughReplicas
        | NotEnoughReplicasAfterAppend
        | NotLeaderOrFollower
        | RequestTimedOut
        | NetworkException
        | UnknownTopicOrPartition => true,
        InvalidTimestamp
        | TimestampExceededThreshold
        | UnknownServerError
        | RecordTooLarge
        | MessageTooLarge
        | RecordListTooLarge
        | OutOfOrderSequenceNumber => false,
    })
}

/// Explains why a batch failed. `name` is Kafka's name of the error, or `None` if the producer gave the batch up.
pub(crate) fn explain_produce_error(name: Option<&str>) -> &'static str {
    use ProduceError::*;
    match name.and_then(produce_error) {
        None => "The producer does not retry the batch, so the application gets an exception.",
        Some(NotEnoughReplicas) => {
            "The leader refuses acks=all while the ISR is smaller than min.insync.replicas."
        }
        Some(NotEnoughReplicasAfterAppend) => {
            "The leader appended the batch, but then the ISR fell below min.insync.replicas."
        }
        Some(NotLeaderOrFollower) => {
            "The producer sent the batch to a broker that does not lead the partition."
        }
        Some(InvalidTimestamp | TimestampExceededThreshold) => {
            "The topic does not accept the timestamp of a record."
        }
        Some(RecordTooLarge) => "A record is larger than its producer accepts.",
        Some(MessageTooLarge) => "The batch exceeds max.message.bytes.",
        Some(RecordListTooLarge) => "The batch exceeds segment.bytes.",
        Some(UnknownServerError) => "The broker failed while it checked the batch.",
        Some(RequestTimedOut) => "The batch was not acknowledged in time.",
        Some(NetworkException) => "The connection closed while the request was in flight.",
        Some(UnknownTopicOrPartition) => "The broker has just started and has no metadata yet.",
        Some(OutOfOrderSequenceNumber) => {
            "An earlier batch of this idempotent producer is not in the log."
        }
    }
}

/// Explains why the controller refuses an ISR change.
pub(crate) fn explain_controller_error(error: ControllerError) -> &'static str {
    use ControllerError::*;
    match error {
        FencedLeaderEpoch => "The controller has started a newer leader epoch.",
        InvalidUpdateVersion => "The partition has changed since the leader last got its state.",
        IneligibleReplica | OperationNotAttempted => {
            "A proposed member is not eligible for the ISR."
        }
        StaleBrokerEpoch => "The broker has registered again since it sent the request.",
        NotController => "The request reached a controller that has been replaced.",
        _ => "The request does not match the controller's state of the partition.",
    }
}
