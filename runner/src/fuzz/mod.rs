//! Searches for failures with random scenarios.
//!
//! A [`Generator`] draws a scenario for each seed. A [`Coverage`] observer lists the abstract
//! protocol states that its run reaches. A [`Corpus`] remembers how each state was reached, so that
//! later seeds can continue from there with other faults. No part of the search knows a defect.

mod campaign;
mod corpus;
mod generate;
mod search;
mod thin;

pub use campaign::{
    AS_WRITTEN, BATCH_SEEDS, CAMPAIGN_SEEDS, CUT_SHORT, Campaign, Example, PANIC, THIN_FINDING,
    THIN_REFUSED, is_counter,
};
pub use corpus::{Corpus, Coverage, Visit};
pub use generate::{Generator, random_cluster};
pub use search::{Fuzzer, Search};
