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
mod build;
mod environment;
mod event;
mod fault;
mod lag;
mod machine;
mod measure;
mod monitor;
mod network;
mod observe;
mod producer;
mod sampler;
pub mod spec;
mod timestamps;
mod world;

pub use lag::SHARE_RULE;
pub use lag::summary::{LagCounts, LagSummary, ShareCounts};
pub use measure::metric::{METRICS, Metric, MetricValue};
pub use measure::summary::ConsumerStats;
pub use measure::summary::{Exercised, RunSummary, TimestampStats};
pub use measure::{metric, summary};
pub use monitor::claims::Claims;
pub use observe::happening::{EVENT_KINDS, Happening};
pub(crate) use observe::observer::Tee;
pub use observe::observer::{
    BatchOutcome, Belief, BrokerChange, BrokerChangeKind, IsrAuthor, IsrCause, IsrChange, IsrChangeKind,
    IsrChangeReplica, LagParts, LagSample, LeaderChange, NoObserver, Observer, ReplicaSample, Sample,
    StampedBatch, Step, StepKind, Truncation, Unavailability, Unavailable,
};
pub use observe::{happening, observer};
pub use spec::validate::SpecError;
pub use spec::{ClusterSpec, clock};
pub(crate) use world::Cluster;
pub use world::{RunEnd, RunOptions};
