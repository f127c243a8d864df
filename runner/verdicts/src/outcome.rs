//! The effect of a check on its command. The mark, the exit code and JUnit follow from it.

use serde::{Deserialize, Serialize};

use crate::ExitCode;

/// The effect of a check on a command. The greatest of all checks decides.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// A built-in property had nothing to test, or the check is about a scenario that the command has changed.
    NotApplicable,
    /// The check held, is a probe with an answer, is a harm that needs no warning, or is a part that may be unused.
    #[default]
    Passed,
    /// An expected or allowed violation, or harm to clients that no expectation covers.
    Tolerated,
    /// The check was not tested. In a test, the outcome would be `Incomplete`.
    Skipped,
    /// Runs are missing or could not have failed. In a test, also an untested check.
    Incomplete,
    /// There was no event or no check, so a pass would mean nothing.
    NothingRan,
    /// A violation that is neither expected nor tolerated.
    Failed,
    /// A self-check failed, so the other results cannot be trusted.
    Bug,
}

impl Outcome {
    /// Returns the outcome of a command. Without any check, nothing ran.
    pub fn of(checks: impl IntoIterator<Item = impl Into<Outcome>>) -> Outcome {
        let worst = checks.into_iter().map(Into::into).max();
        worst.map_or(Outcome::NothingRan, |worst| worst.max(Outcome::Passed))
    }

    /// Whether nothing failed and nothing is missing. A tolerated violation is a pass, but a skipped check is not.
    pub fn is_pass(self) -> bool {
        self <= Outcome::Tolerated
    }

    /// Whether something is known to be wrong, in the cluster or in isrlab.
    pub fn is_failure(self) -> bool {
        matches!(self, Outcome::Failed | Outcome::Bug)
    }

    /// Whether the exit code is not 0, because of a failure or of missing results.
    pub fn fails_command(self) -> bool {
        self > Outcome::Skipped
    }

    /// Whether a report must show at least a warning.
    pub fn needs_attention(self) -> bool {
        self > Outcome::Passed
    }

    /// Returns the exit code of a command with this outcome. It is 0 up to `Skipped`.
    pub fn exit_code(self) -> ExitCode {
        match self {
            Outcome::NotApplicable | Outcome::Passed | Outcome::Tolerated | Outcome::Skipped => {
                ExitCode::Held
            }
            Outcome::Incomplete => ExitCode::Inconclusive,
            Outcome::NothingRan => ExitCode::NothingRan,
            Outcome::Failed => ExitCode::Violated,
            Outcome::Bug => ExitCode::Bug,
        }
    }
}
