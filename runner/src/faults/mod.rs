//! The faults that replace a user's own: all of them in `isrlab worst`, and the classic ones in `isrlab fuzz`.
//!
//! - `table` has the kinds of faults and the roles that they hit.
//! - `target` turns a kind and a role into the `[[fault]]` table for one cluster.
//! - `template` is the user's scenario without its faults.
//! - `stakes` measures how many records depend on a target.
//! - `classes` chooses one of each class of equivalent targets.
//! - `cases` lists the single faults and the pairs of `isrlab worst`.

mod cases;
mod classes;
mod stakes;
pub(crate) mod table;
pub(crate) mod target;
pub(crate) mod template;

pub(crate) use cases::{CASES_MAX, SECOND_LENGTH};
pub use cases::{Case, Cases, Pair, Timing};
pub use table::{Kind, Role, SLOW_DISK_EXTRA};
