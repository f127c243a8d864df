//! Property tests of the loader, mirrors and share groups.

mod mirror;
mod mutations;
mod share_faults;
