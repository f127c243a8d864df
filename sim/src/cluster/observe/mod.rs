//! Who is told what happens in a run, and how it is put.

pub mod happening;
pub(crate) mod history;
pub mod observer;
mod tell;
