//! Reads the [`Mode`] of a plan.

use super::{Find, Mode, Plan, Seeds, Shrinking};
use crate::execution::command_kind::CommandKind;

impl Plan {
    /// Returns the command that files and documents name.
    pub fn kind(&self) -> CommandKind {
        match self.mode {
            Mode::Replay | Mode::FurtherSeeds(_) => CommandKind::Replay,
            Mode::Sweep | Mode::Find(_) => CommandKind::Sweep,
            Mode::Worst(_) => CommandKind::Worst,
            Mode::Fuzz(_) => CommandKind::Fuzz,
            Mode::Reproduce => CommandKind::Reproduce,
        }
    }

    /// Returns the seeds of [`Mode::FurtherSeeds`].
    pub fn further_seeds(&self) -> Option<Seeds> {
        match self.mode {
            Mode::FurtherSeeds(seeds) => Some(seeds),
            _ => None,
        }
    }

    /// Returns the question of [`Mode::Find`].
    pub fn find(&self) -> Option<&Find> {
        match &self.mode {
            Mode::Find(find) => Some(find),
            _ => None,
        }
    }

    /// Returns the most faults in one run of [`Mode::Worst`].
    pub fn faults_max(&self) -> Option<u8> {
        match &self.mode {
            Mode::Worst(faults) => Some(faults.faults_max),
            _ => None,
        }
    }

    /// Whether the plan is a [search](Mode::Fuzz) that does not shrink its examples.
    pub fn skips_shrinking(&self) -> bool {
        matches!(self.mode, Mode::Fuzz(Shrinking::Off))
    }
}
