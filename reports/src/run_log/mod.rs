//! What happened in one run, in bounded memory. Incidents, figures and stories are functions of a [`RunLog`].

mod details;
mod downsampler;
mod episode;
mod incidents;
mod log;
pub(crate) mod observed;
mod partition;
mod reasons;
mod series;
mod writes;

pub use details::{Details, RunDetails};
pub use downsampler::Downsampler;
pub use episode::describe_outage;
pub(crate) use episode::{Episode, Impact, Reason, Role};
pub(crate) use incidents::Incident;
pub(crate) use log::Burst;
pub use log::{EVENTS_MAX, Message, PartitionSample, RunLog, Window};
pub use partition::{Occurrence, Outage, PartitionHistory, StaleLeader};
pub(crate) use reasons::oversized_topics;
pub(crate) use series::{LagPoint, LagSeries};
pub use series::{Series, UtilisationSeries};
pub(crate) use writes::{Append, Write};
