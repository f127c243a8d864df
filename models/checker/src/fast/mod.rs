//! The fast engine: an exact, level-synchronous breadth-first search over packed states.
//!
//! The visited states are spread over 64 shards by their hash, and kept in the order found, each
//! with its parent. If states do not fit into words, a shard keeps a fingerprint of each, and only the
//! first ones in order; whole states are kept, compressed, until they are expanded. A level is expanded in chunks of the order of its states; what each chunk
//! reaches is put in one bucket for every shard, and every shard then takes its buckets in the
//! order of the chunks. That order does not depend on which thread did what, so neither does any
//! count, verdict or counterexample.

mod compact;
mod estimate;
mod saved;
mod search;
mod shard;
mod word;
mod written;

pub use compact::Compact;
pub use saved::{SaveEvent, SavedSearches};
pub use search::check;
pub use word::{Fields, Word};
