//! The exit codes that all commands share, and their order of seriousness.

/// The exit codes of `isrlab`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ExitCode {
    /// Everything held or was expected, and the run was complete.
    Held = 0,
    /// A guarantee or an expectation was violated.
    Violated = 1,
    /// An option or an input file is invalid.
    BadInput = 2,
    /// A limit, an interrupt or an I/O failure; in a test, also something that was not tested.
    Inconclusive = 3,
    /// There was nothing to run or show, such as a trace without lines.
    NothingRan = 4,
    /// A self-check failed: this is a bug in isrlab.
    Bug = 5,
}

impl ExitCode {
    /// The most serious of several codes. A violation counts even if other runs are missing.
    pub fn worst(codes: impl IntoIterator<Item = ExitCode>) -> ExitCode {
        use ExitCode::*;
        let rank = |code: &ExitCode| {
            [Held, Inconclusive, NothingRan, BadInput, Violated, Bug]
                .iter()
                .position(|ranked| ranked == code)
        };
        codes.into_iter().max_by_key(rank).unwrap_or(Held)
    }
}
