//! What happened in one run, in bounded memory. Incidents, figures and stories are functions of a [`RunLog`].
//!
//! - `log.rs` collects the events, with the help of `series.rs`, `writes.rs` and `downsampler.rs`.
//! - `partition.rs` derives each partition's leaders, ISR and outages.
//! - `incidents.rs` finds the *episodes*, the periods of trouble in one partition, and groups those that are close
//!   in time into *incidents*. Their reasons come from the run's waits. `facts.rs` has the events of brokers.
//! - `details.rs` bundles all of this for a finished run.

mod details;
mod downsampler;
mod episode;
mod facts;
mod incidents;
mod log;
mod partition;
mod series;
mod writes;

pub use details::{Details, RunDetails};
pub use downsampler::Downsampler;
pub(crate) use episode::{BrokerEvent, Episode, Impact};
pub(crate) use facts::oversized_topics;
pub(crate) use incidents::Incident;
pub(crate) use log::ErrorBurst;
pub use log::{EVENTS_MAX, PartitionSample, RunLog, Window, WindowMessage};
pub use partition::{Occurrence, PartitionHistory, StaleLeader};
pub(crate) use series::{LagPoint, LagSeries, TimestampSeries};
pub use series::{RunSeries, UtilisationSeries};
pub(crate) use writes::{LoggedWrite, ReplicaAppend, Retry, Write};
