//! The resources that delay a message or its handler.
//!
//! [`network`] computes when a message arrives. [`machine`] is the host of one broker. Both can hold
//! back entries of the event queue, so [`scheduled`] defines those here.
//!
//! A produce request that a `hold` delays can arrive after its producer has given up. A message to the controller can
//! arrive after its broker has died.

pub(crate) mod machine;
pub(crate) mod network;
pub(crate) mod scheduled;
