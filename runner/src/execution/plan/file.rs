//! The file `plan.json` of a result folder. It has all that is needed to write the folder's tables again.

use isrlab_scenarios::Provenance;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::{Mode, Plan, Shrinking, StoredPlan, invalid};
use crate::RunError;

/// The parts of a command that change its files, but none of its runs.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Presentation {
    /// See [`Plan::reference`].
    reference: String,
    /// The names of `--plot`.
    plots: Vec<String>,
    provenance: Provenance,
    /// The notes on the input, which the page shows.
    notes: Vec<String>,
    /// `--no-shrink`. Only a search has it, and only from version 0.3.0 on.
    #[serde(skip_serializing_if = "Option::is_none")]
    no_shrink: Option<bool>,
}

/// A plan that was read from a result folder.
pub struct RestoredPlan {
    /// The plan, on one thread.
    pub plan: Plan,
    /// The version of isrlab that wrote the file.
    pub version: String,
    /// Whether the file has the first format, which lacks `--plot` and the names of the files of `--properties`.
    pub has_first_format: bool,
    /// The notes on the command's input.
    pub notes: Vec<String>,
}

impl Plan {
    /// Returns the content of `plan.json`, with the `notes` on the command's input.
    pub fn to_file(&self, notes: Vec<String>) -> String {
        let presentation = Presentation {
            reference: self.reference.clone(),
            plots: self
                .plots
                .iter()
                .map(|plot| plot.name().to_owned())
                .collect(),
            provenance: self.scenario.provenance(&self.axes),
            notes,
            no_shrink: matches!(self.mode, Mode::Fuzz(_)).then(|| self.skips_shrinking()),
        };
        let stored = StoredPlan {
            presentation: Some(presentation),
            ..self.stored(None)
        };
        stored.to_json()
    }

    /// Reads the content of a `plan.json` that any version has written. It opens no other file.
    ///
    /// Older files lack two options, which their `command` then has.
    ///
    /// # Errors
    /// If the file is damaged, or if this version refuses its scenario or one of its options.
    pub fn from_file(json: &[u8], command: &str) -> Result<RestoredPlan, RunError> {
        let mut stored = StoredPlan::parse(json)?;
        let version = stored.version.clone();
        let has_first_format = stored.presentation.is_none();
        let given = stored.presentation.take().unwrap_or_default();

        let mut plan = Plan::from_stored(stored, given.provenance)?;
        let had_option = || command.split(' ').any(|word| word == "--no-shrink");
        if matches!(plan.mode, Mode::Fuzz(_)) && given.no_shrink.unwrap_or_else(had_option) {
            plan.mode = Mode::Fuzz(Shrinking::Off);
        }
        plan.plots = given
            .plots
            .iter()
            .map(|name| name.parse().map_err(invalid))
            .try_collect()?;

        plan.reference = if has_first_format {
            // The command names a file or a built-in scenario, unless it searched random clusters.
            let names = [plan.reference.as_str(), plan.scenario.name()];
            let is_named = |name: &&str| {
                command.contains(&format!(" {name} ")) || command.contains(&format!(" '{name}' "))
            };
            let named = names.into_iter().find(is_named);
            named.unwrap_or_default().to_owned()
        } else {
            given.reference
        };
        Ok(RestoredPlan {
            plan,
            version,
            has_first_format,
            notes: given.notes,
        })
    }
}
