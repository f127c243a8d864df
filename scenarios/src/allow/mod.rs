//! The names that `--allow` and `--require` accept, and the gaps of a test that `--allow` can excuse.

pub(crate) mod check_names;
pub(crate) mod simplification;
pub(crate) mod unused;
