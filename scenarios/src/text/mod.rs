//! Reads the texts of a scenario, and writes messages that point into them.
//!
//! This module does not depend on the format of a scenario.

pub(crate) mod diagnostic;
pub(crate) mod layer;
pub mod printable;
pub(crate) mod read;
pub(crate) mod source;
pub(crate) mod suggest;
