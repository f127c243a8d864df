//! Models of Kafka's replication protocol, checked over every run within a stated bound.
//!
//! - [`check`]: `isrlab check` and `isrlab explore`, the same for all models.
//! - [`checker`]: the trait that a model implements, and two search engines.
//! - [`trace`]: counterexamples and how they are written.
//! - [`http`]: a small server for pages.
//! - [`isr`], [`kip_966`], [`replication`], [`async_isr`], [`timestamps`], [`mirror_lag`], [`share_lag`]: the models.

pub mod async_isr;
pub mod check;
pub mod checker;
pub mod http;
pub mod isr;
pub mod kip_966;
mod lag_scenario;
pub mod mirror_lag;
mod range;
pub mod replication;
mod script;
pub mod share_lag;
pub mod timestamps;
pub mod trace;
