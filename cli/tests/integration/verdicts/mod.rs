//! What passes, what fails and what is incomplete.

mod defaults;
mod exit_bad_input;
mod exit_held;
mod exit_violated;
mod gate;
mod interrupted;
mod metrics;
mod premises;
mod require_and_allow;
mod runs;
mod scope;
mod unused_parts;
