//! What happened in one run, in bounded memory. Incidents, figures and stories are functions of a [`RunLog`].

mod details;
mod downsampler;
mod incidents;
mod log;
pub(crate) mod observed;
mod partition;
mod series;
mod writes;

pub use details::{Details, RunDetails};
pub use downsampler::Downsampler;
pub(crate) use incidents::{Episode, Impact, Incident, Reason, oversized_topics};
pub(crate) use log::Burst;
pub use log::{EVENTS_MAX, Message, PartitionSample, RunLog, Window};
pub use partition::{Occurrence, Outage, PartitionHistory, StaleLeader};
pub(crate) use series::{LagPoint, LagSeries};
pub use series::{Series, UtilisationSeries};
pub(crate) use writes::{Append, Write};
