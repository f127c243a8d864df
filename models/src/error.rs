//! The error type of checks.

use isrlab_scenarios::LoadError;

/// The reason why a check has no results. Messages write an option as `--name`, like the documentation.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// A rule, an invariant or an override has a mistake.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// An argument is unknown, or contradicts another.
    #[error("{0}")]
    Invalid(String),
    /// A number is too small or too large for the model.
    #[error("--{name} {value} is out of range; accepted are {} to {}", range.start(), range.end())]
    OutOfRange {
        /// The option, without dashes.
        name: &'static str,
        /// The refused number.
        value: u32,
        /// The accepted numbers.
        range: std::ops::RangeInclusive<u32>,
    },
    /// The input is valid, but needs something that the model leaves out.
    #[error("the model cannot represent {0}")]
    Unrepresentable(String),
    /// Two searches of one model disagree.
    #[error("{0}; this is a bug in isrlab")]
    Contradiction(String),
}
