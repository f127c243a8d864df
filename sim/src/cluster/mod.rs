//! The simulated cluster: producers, brokers, links and faults on the virtual clock.
//!
//! [`ClusterSpec`] describes a cluster, an [`Observer`] receives its events, and [`RunSummary`]
//! holds the totals of a run.
//!
//! The nodes are in [`crate::protocol::node`]. The module `world` builds them, passes each event to
//! one of them, and applies faults. Their effects act on the `environment`: the `network`, each
//! broker's `machine`, and the `monitor`, which collects statistics.
//!
//! - Brokers' clocks read whole milliseconds, as Kafka's do. Event times are in nanoseconds.
//! - A paused broker handles nothing. It handles messages and timers in order when the pause ends.
//! - The leader checks timestamps by its own clock, which can be skewed. The ISR check uses the
//!   true time.

mod arrivals;
pub mod clock;
mod environment;
mod event;
mod lag;
mod machine;
pub mod metric;
mod monitor;
mod network;
pub mod observer;
mod producer;
mod properties;
mod reader_event;
mod resource;
mod sampler;
pub mod spec;
mod state;
mod summary;
mod timestamps;
mod view;
mod world;

pub use metric::{METRICS, Metric, MetricId, MetricValue};
pub use observer::*;
pub use properties::PropertyHistory;
pub use resource::{FULL, Resource, ResourceUsage, Utilisation};
pub use spec::{ClusterSpec, SpecError};
pub use state::{AbstractState, Condition};
pub use summary::*;
pub(crate) use world::Cluster;
pub use world::{Overload, RunEnd, RunOptions};
