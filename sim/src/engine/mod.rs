//! A discrete-event engine: a virtual clock, an event queue and reproducible random streams.
//!
//! It knows nothing about Kafka. The same calls and the same seed give the same run on every
//! machine: time is an integer, events at equal times run in the order in which they were
//! scheduled, and random draws use no operation whose result depends on the platform.
//!
//! ```
//! use isrlab_sim::engine::{Scheduler, SimTime, Streams};
//!
//! #[derive(Clone, Copy, Debug, Default, PartialEq)]
//! enum Scheduled {
//!     #[default]
//!     Arrival,
//!     Timeout,
//! }
//!
//! let mut arrivals = Streams::new(42).stream("producer-1", "arrivals");
//! let mut scheduler = Scheduler::default();
//! scheduler.schedule(SimTime::from_secs(30), Scheduled::Timeout);
//! scheduler.schedule(SimTime::from_millis(1 + arrivals.below(9)), Scheduled::Arrival);
//! assert_eq!(scheduler.pop_before(SimTime::MAX), Some(&Scheduled::Arrival));
//! assert!(scheduler.now() < SimTime::from_millis(10));
//! ```

mod distribution;
mod random;
pub(crate) mod sampler;
mod scheduler;

pub use distribution::{Distribution, DistributionError};
pub use isrlab_protocol::time::{SimDuration, SimTime};
pub use random::{RandomStream, Streams};
pub use scheduler::Scheduler;
