//! Basic types of the protocol.

/// A position in a log, from 0. Log end offsets and high watermarks are exclusive.
pub type Offset = i64;

/// A broker's clock reading. Kafka reads milliseconds; the protocol only subtracts and compares,
/// so a model may count ticks instead.
pub type TimeMs = i64;

/// Position of a replica in the partition's assignment, from 0. Small numbers instead of broker
/// ids keep a set of replicas in one machine word.
pub type ReplicaSlot = usize;

/// Marks an unknown offset, such as the log end of a follower that has not fetched yet.
pub const UNKNOWN_OFFSET: Offset = -1;

/// The error from parsing text that names no variant of an enum.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown {kind} '{name}'; expected one of {}", expected.join(", "))]
pub struct UnknownName {
    /// The name of the enum in messages.
    pub kind: &'static str,
    pub name: String,
    pub expected: &'static [&'static str],
}
