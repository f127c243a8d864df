//! What the commands print and write.

mod ci;
pub(crate) mod default_output;
mod figures;
mod folders;
mod json_documents;
mod paths;
mod progress;
mod repeat;
mod report;
mod results;
mod same_bytes;
mod settled_output;
mod stored;
