//! One-sentence explanations of Kafka's error codes.

use isrlab_protocol::ProduceError;
use isrlab_protocol::controller::kraft::ControllerError;

/// Explains why a batch failed. `name` is Kafka's name of the error, or `None` if the producer gave the batch up.
pub(crate) fn explain_produce_error(name: Option<&str>) -> &'static str {
    use ProduceError::*;
    let error = ProduceError::ALL
        .into_iter()
        .find(|error| Some(error.name()) == name);

    match error {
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
        Some(RecordTooLarge) => "A record exceeds max.request.size or buffer.memory.",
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
            "A proposed member is fenced, is shutting down, or has restarted."
        }
        StaleBrokerEpoch => "The broker has registered again since it sent the request.",
        NotController => "The request reached a controller that has been replaced.",
        _ => "The request does not match the controller's state of the partition.",
    }
}
