//! Searches for failures with random scenarios.
//!
//! A search of a user's cluster begins with classic fault sequences, each with a [`ClassicResult`].
//!
//! Then a [`Generator`] draws a scenario for each seed. A [`Coverage`] observer lists the abstract
//! protocol states that its run reaches. A [`Corpus`] remembers how each state was reached, so that
//! later seeds can continue from there with other faults. No part of the search knows a defect.

mod campaign;
mod corpus;
mod generate;
mod search;

pub(crate) use campaign::typical_run;
pub use campaign::{BATCH_SEEDS, CAMPAIGN_SEEDS, Campaign};
pub use corpus::{Corpus, Coverage, Visit};
pub use generate::{Generator, random_cluster, with_default_fixes};
pub use search::Fuzzer;

pub use crate::execution::fuzz_results::{ClassicResult, Example, FuzzFindings};
pub use crate::execution::plan::Shrinking;
pub use crate::execution::run::length::shorten;
