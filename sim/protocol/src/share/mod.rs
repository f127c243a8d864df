//! Share groups (KIP-932) and the lag of their partitions (KIP-1226).
//!
//! The members of a *share group* read a partition like a queue. A member *acquires* records under a lock, and then
//! accepts, releases or rejects each of them. Released records are delivered again, up to a limit.
//!
//! - [`SharePartition`]: the state of each record, on the share-partition leader.
//! - [`ShareState`]: the state that the share coordinator persists.
//! - [`share_offset`]: the offsets and the lag that the group coordinator reports.
//! - [`ShareRules`]: the differences between Kafka versions.
//!
//! A leader returns its changes as a [`StateWrite`]. The caller applies it to a [`ShareState`] and
//! then calls [`SharePartition::complete_write`]. So a write can be late, lost or fenced.
//!
//! # Simplifications
//!
//! - With constant latencies, brokers always respond to a member in the same order. So if locks expire in its buffer,
//!   the same partitions are affected each time.

mod acknowledge;
mod acquire;
mod advance;
mod batch;
mod coordinator;
mod partition;
mod persister;
mod record;
mod rules;
pub mod wire;

pub use acknowledge::{AcknowledgeBatch, Resolution};
pub use acquire::AcquiredRange;
pub use coordinator::{ShareOffset, UNKNOWN_LAG, share_offset};
pub use partition::{Bookkeeping, ShareError, SharePartition, ShareStatus};
pub use persister::{
    PersisterError, ShareState, StateBatch, StateSummary, StateWrite, UNINITIALIZED_OFFSET,
    UNKNOWN_COUNT,
};
pub use record::{Lock, MemberId, NO_MEMBER, OffsetRange, PendingWrite, Record, RecordState};
pub use rules::{AcquireMode, ShareDefects, ShareRules, ShareSettings};
