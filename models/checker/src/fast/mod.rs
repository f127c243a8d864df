//! The fast engine: a parallel, level-synchronous breadth-first search over packed states.
//!
//! The visited states are spread over 64 shards by their hash. A shard keeps its states in the
//! order found, each with its parent. If a state does not fit into a word, the shard keeps its
//! fingerprint, and stores the compressed state only until it is expanded.
//!
//! A level is expanded in chunks. Each chunk puts its successors into one bucket for each shard,
//! and each shard then inserts its buckets in the order of the chunks. That order does not depend
//! on the threads, so no count, verdict or counterexample does.
//!
//! A level is the set of states at one depth. To expand a state is to compute its successors. A
//! chunk is a group of consecutive states of a level that one thread expands. A word is the `u64`
//! or `u128` into which a state is packed. A fingerprint is a word that is only a hash.

mod compact;
mod encoded;
mod estimate;
mod saved;
mod search;
mod shard;
mod word;

pub use compact::Compact;
pub use saved::{SaveEvent, SavedSearches};
pub use search::check;
pub use word::{Fields, Word};
