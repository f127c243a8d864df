//! Advice about a loaded scenario: the settings that have no effect, and the settings to undo in an experiment.

mod many_sends;
pub(crate) mod revert;
mod review;
