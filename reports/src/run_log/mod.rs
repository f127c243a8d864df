//! What happened in one run, in bounded memory. Incidents, figures and stories are functions of a [`RunLog`].
//!
//! - `log.rs` collects the events, with the help of `series.rs`, `writes.rs` and `downsampler.rs`.
//! - `partition.rs` derives each partition's leaders, ISR and outages.
//! - `incidents.rs` finds the *episodes*, the periods of trouble in one partition, and groups those that are close
//!   in time into *incidents*. `reasons.rs` explains them, with the help of `facts.rs` and `periods.rs`.
//! - `details.rs` bundles all of this for a finished run.

mod details;
mod downsampler;
mod episode;
mod facts;
mod incidents;
mod log;
mod partition;
mod periods;
mod reasons;
mod series;
mod writes;

pub use details::{Details, RunDetails};
pub use downsampler::Downsampler;
pub use episode::describe_outage;
pub(crate) use episode::{BrokerEvent, Episode, Impact, Reason};
pub(crate) use facts::oversized_topics;
pub(crate) use incidents::Incident;
pub use log::{EVENTS_MAX, PartitionSample, RunLog, Window, WindowMessage};
pub(crate) use log::{ErrorBurst, blocks_isr_changes};
pub use partition::{Occurrence, PartitionHistory, StaleLeader, WriteOutage};
pub(crate) use series::{LagPoint, LagSeries, TimestampSeries};
pub use series::{RunSeries, UtilisationSeries};
pub(crate) use writes::{LoggedWrite, ReplicaAppend, Retry, Write};
