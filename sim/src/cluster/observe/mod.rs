//! The interface of an observer, and the events of a trace.

pub mod happening;
pub mod observer;
