//! What a plan is for, with the options that only this purpose has.

use std::sync::Arc;

use super::{FaultDimension, Find, Plan, Seeds};
use crate::execution::command_kind::CommandKind;

/// The purpose of a [`Plan`].
#[derive(Clone, Debug)]
pub enum Mode {
    /// A replay of the plan's seeds.
    Replay,
    /// A replay that judges these seeds, until one fails. The plan has only the seed that is shown.
    FurtherSeeds(Seeds),
    /// A run for each combination of the varied values.
    Sweep,
    /// A search for a threshold. It chooses the values of the last axis, and the number of seeds.
    Find(Arc<Find>),
    /// A search for the worst of these faults, which replace those of the scenario.
    Worst(FaultDimension),
    /// A search whose seeds draw random scenarios.
    Fuzz(Shrinking),
    /// Runs on real brokers.
    Reproduce,
}

/// Whether a search shrinks its examples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shrinking {
    /// Examples are saved as they were found, and also shrunk.
    On,
    /// `--no-shrink`: examples are saved only as they were found.
    Off,
}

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
