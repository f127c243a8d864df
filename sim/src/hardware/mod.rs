//! The network, the machines of the brokers, and the entries of the event queue that they hold back.

pub(crate) mod machine;
pub(crate) mod network;
pub(crate) mod scheduled;
