//! Kafka's clients as state machines.
//!
//! A client is told what happens (records to send, answers, timers) and calls the world around it
//! to send, connect and schedule. The world is a generic parameter and is called directly, so
//! that a running client allocates nothing.

pub mod metadata;
pub mod producer;
pub mod request;
pub mod sequence;
pub mod settings;
pub mod timer;

pub use metadata::{Leader, VersionedLeaders};
pub use producer::{Producer, ProducerEffects, Timer};
pub use request::{InFlight, NONE, Request, RequestKind, RequestQueue, RequestTable};
pub use sequence::SequenceCheck;
pub use settings::{ClientRules, ProducerSettings};
