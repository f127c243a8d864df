//! What happened in one run, in bounded memory. Incidents, figures and stories are functions of a [`RunLog`].

mod downsampler;
mod log;
mod partition;
mod writes;

pub use downsampler::Downsampler;
pub use log::{Burst, EVENTS_MAX, Message, PartitionSample, RunLog, Window};
pub use partition::PartitionHistory;
pub use writes::{Append, Write};
