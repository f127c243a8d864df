//! The simulated cluster: producers, brokers, links and faults on the virtual clock.
//!
//! [`ClusterSpec`] says what there is; [`Observer`] is told what happens; [`RunSummary`] counts
//! it.
//!
//! The nodes are in [`crate::protocol::node`]. `Cluster` builds them (`build`), hands each event to one of them
//! (`world`), and applies faults (`fault`). Their effects act on the `environment`: the `network`, each broker's
//! `machine`, and the `monitor`, which measures.
//!
//! - Brokers' clocks read whole milliseconds, as Kafka's do. Events have nanoseconds.
//! - A paused broker handles nothing. What came or became due is handled at the end of the pause, in order.
//! - Timestamps are checked by the leader's own clock, which may be off. The ISR is checked by a true clock.

mod arrivals;
pub mod clock;
mod environment;
mod event;
mod lag;
mod machine;
pub mod metric;
mod monitor;
mod network;
mod observer;
mod producer;
mod properties;
mod sampler;
pub mod spec;
mod summary;
mod timestamps;
pub mod trace;
mod world;

pub use metric::{METRICS, Metric, MetricValue};
pub use observer::*;
pub use properties::PropertyHistory;
pub use spec::{ClusterSpec, SpecError};
pub use summary::*;
pub use trace::{EVENT_KINDS, TraceEvent};
pub(crate) use world::Cluster;
pub use world::{Overload, OverloadedNode, RunEnd, RunOptions};
