//! The simulated cluster: producers, brokers, links and faults on the virtual clock.
//!
//! [`ClusterSpec`] says what there is; [`Observer`] is told what happens; [`RunSummary`] counts
//! it.
//!
//! What is simulated, and how:
//!
//! - A **fetcher** (one per follower's broker, leader's broker and fetcher number) has one fetch
//!   under way at a time, which names all its partitions. The leader takes the first read of it
//!   into its state; a fetch without enough data waits, and is answered with what is there then.
//!   A follower appends what the answer holds and fetches again at once.
//! - A **produce request** is appended when its broker handles it. A broker handles one request
//!   of a connection at a time and reads the next when it has answered, as Kafka's network layer
//!   does; requests of one connection never overtake one another.
//! - A **consumer** has one fetch under way at each broker and reads up to the high watermark. Its
//!   requests for metadata do not queue behind its fetches.
//! - **Brokers' clocks** read whole milliseconds, as Kafka's do; events have nanoseconds.
//! - In a **pause** a broker handles nothing; what came is handled at its end, in order, and so
//!   are the checks that were due.
//! - An ISR change takes effect at once, on all who care.
//! - **Timestamps** are checked or overwritten on topics that have a policy for them, by the leader's
//!   own clock, which may be off. The ISR is judged by differences of one clock, and by a true one.

mod build;
mod event;
mod fault;
mod measure;
mod network;
mod node;
mod observe;
mod sampler;
pub mod spec;
mod world;

pub use measure::claims::Claims;
pub use measure::metric::{METRICS, Metric, MetricValue};
pub use measure::summary::{Exercised, RunSummary, TimestampStats};
pub use measure::{metric, summary};
pub use node::consumer::ConsumerStats;
pub use node::lag::SHARE_RULE;
pub use node::lag::summary::{LagCounts, LagSummary, ShareCounts};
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
