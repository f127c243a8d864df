//! Kafka's producer as a state machine, and the metadata of clients.
//!
//! The caller passes records, responses and timers to a [`Producer`], which acts through
//! [`ProducerEffects`]. That is a generic parameter, so a running producer needs no allocation and
//! no dynamic dispatch.
//!
//! Brokers and partitions are identified by their indexes. A *metadata version* is a number that
//! identifies the leaders of all partitions at one time; see [`VersionedLeaders`]. A higher one is
//! newer, and 0 means no metadata. It is not Kafka's `metadata.version` feature level.

mod batch;
mod limits;
mod metadata;
mod producer;
mod settings;
mod timer;

pub use batch::{ProducerBatch, RequestKind};
pub use limits::{ProducerTimeout, SizeLimit};
pub use metadata::{Leader, VersionedLeaders};
pub use producer::{
    PendingRecord, Producer, ProducerEffects, ProducerTimer, RecordStage, Shortage,
    StickyPartitioner,
};
pub(crate) use settings::setup_timeout;
pub use settings::{
    ClientRules, ConsumerSettings, OffsetReset, ProducerSettings, ProducerSettingsError, Stickiness,
};
pub(crate) use timer::Deadline;

/// Marks a missing batch, partition or broker in a `u32` field.
pub(crate) const NONE: u32 = u32::MAX;
