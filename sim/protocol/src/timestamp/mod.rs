//! Record timestamps at the broker (KIP-32, KAFKA-3026).
//!
//! A leader stores a batch with [`append()`], which first calls [`validate()`]. With
//! `message.timestamp.type=LogAppendTime` it overwrites the timestamps with its own clock. With
//! `CreateTime` it rejects the whole batch if one is too far from its clock. [`TimestampRules`]
//! selects the version of these rules. [`TimeIndex`] looks up offsets by time.

mod append;
mod batch;
mod error;
mod policy;
mod stored;
mod time_index;
mod validate;

pub use append::{StoredRecord, append};
pub use batch::{BatchHeader, Compression, NO_TIMESTAMP, SentBatch, SentRecord, TimestampType};
pub use error::{RecordFault, RejectedRecord, TimestampError};
pub use policy::{
    AllowedTimes, TimestampConfig, TimestampKey, TimestampLimits, TimestampPolicy, TimestampRules,
};
pub use stored::StoredBatch;
pub use time_index::TimeIndex;
pub use validate::validate;
