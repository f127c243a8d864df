//! Plans runs, does them, evaluates their checks, and adds up their results.

pub(crate) mod budget;
mod command_kind;
pub(crate) mod comparison;
pub(crate) mod control;
pub(crate) mod digest;
pub mod estimates;
pub(crate) mod evaluate;
pub mod folder;
pub(crate) mod fuzz_results;
pub mod layout;
mod not_simulated;
pub(crate) mod panic;
pub(crate) mod parts;
pub(crate) mod plan;
pub(crate) mod ranking;
pub(crate) mod real;
pub(crate) mod results;
pub(crate) mod rounds;
pub(crate) mod run;
pub(crate) mod seed_trial;
pub(crate) mod settling;
mod slashes;
pub(crate) mod statistic;
pub(crate) mod sweep;
mod throttle_lists;
pub(crate) mod unused;
mod unvalidated;
