//! The faults that replace a user's own: all of them in `isrlab worst`, and the classic ones in `isrlab fuzz`.
//!
//! - `table` has the kinds of faults and the roles that they hit.
//! - `target` turns a kind and a role into the `[[fault]]` table for one cluster.
//! - `template` is the user's scenario without its faults.
//! - `aims` finds the partitions with clients, and those at which pairs aim.
//! - `starts` chooses the times at which faults begin.
//! - `case` is one fault or pair with its targets, and `cases` lists those of a cluster.

mod aims;
mod case;
mod cases;
mod starts;
pub(crate) mod table;
pub(crate) mod target;
pub(crate) mod template;

pub use case::{Case, FaultId, Timing};
pub use cases::Cases;
pub(crate) use cases::{CASES_MAX, SECOND_LENGTH};
pub use table::{Kind, Role, SLOW_DISK_EXTRA};
