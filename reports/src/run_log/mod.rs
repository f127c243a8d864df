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
pub(crate) use incidents::DURING_FAULT;
pub use incidents::{BrokerEvent, Episode, Impact, Incident};
pub use log::{Burst, EVENTS_MAX, Message, PartitionSample, RunLog, Window};
pub use partition::PartitionHistory;
pub use series::{LagPoint, LagSeries, Series, TimestampPoint, TimestampSeries, UtilisationSeries};
pub use writes::{Append, Write};
