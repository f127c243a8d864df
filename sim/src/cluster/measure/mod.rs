//! What a run comes to, in numbers.

mod availability;
pub(crate) use availability::Outage;
pub(crate) mod claims;
pub mod metric;
mod overload;
pub mod summary;
