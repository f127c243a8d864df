//! What can pass or fail, and how that decides the mark and the exit code. Runs and models share these types.

pub(crate) mod check;
pub(crate) mod check_id;
pub(crate) mod explanation;
pub(crate) mod finding;
pub(crate) mod gate;
pub(crate) mod harm;
