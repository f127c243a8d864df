//! The applications that use the cluster: producers, MirrorMaker 2 tasks and share groups.
//!
//! Their rules are in [`isrlab_protocol`]. This module adds their load, timing and connections.
//! A plain consumer needs nothing here, because it is a node of the protocol.

mod activity;
mod arrivals;
mod context;
mod mirror;
pub(crate) mod producer;
mod share;
mod timer_queue;

pub(crate) use activity::Visit;
pub(crate) use context::ClientContext;
pub(crate) use mirror::{MirrorClients, MirrorTask};
pub(crate) use share::ShareGroup;

use crate::engine::SimDuration;

/// `retry.backoff.ms`: the time before a client retries.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);
