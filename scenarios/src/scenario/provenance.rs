//! The facts about a scenario's files that results mention, but that its layers lack.
//!
//! The files of `--properties` contain passwords, so a result folder never stores their text. It stores their names
//! and what isrlab has found in them. A repetition without those files then has the same checks and commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Scenario;
use super::imported::SettingsFiles;
use crate::allow::unused::{Difference, UnusedReason, UnusedSetting};
use crate::build::InputFile;
use crate::sweep::Axis;
use crate::text::diagnostic::LoadError;
use crate::text::layer::Layer;

/// Where the layers of a scenario came from. No run depends on it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Provenance {
    allows_outside_files: bool,
    /// The paths of `--properties`.
    settings_files: Vec<String>,
    /// `FILE:LINE` of each layer; empty unless it is from one of those files.
    places: Vec<String>,
    unused: Vec<StoredSetting>,
    /// See [`Scenario::settings_caveat`].
    caveat: Option<String>,
}

/// An [`UnusedSetting`] as plain text, which any later version can read.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct StoredSetting {
    name: String,
    place: String,
    reason: String,
    /// The statement and the remedy of a [`Difference`].
    difference: Option<(String, String)>,
}

impl Scenario {
    /// Returns its provenance in a command that varies `axes`.
    pub fn provenance(&self, axes: &[Axis]) -> Provenance {
        let mut provenance = Provenance {
            allows_outside_files: self.allows_outside_files(),
            settings_files: self.settings_files().to_vec(),
            ..Provenance::default()
        };
        if provenance.settings_files.is_empty() {
            return provenance;
        }

        let store = |setting: UnusedSetting| StoredSetting {
            name: setting.name,
            place: setting.place,
            reason: setting.reason.to_string(),
            difference: setting
                .difference
                .map(|found| (found.statement, found.remedy)),
        };
        provenance.unused = self.unused_settings(axes).into_iter().map(store).collect();
        provenance.places = self
            .layers()
            .iter()
            .map(|layer| layer.place.clone())
            .collect();
        provenance.caveat = self.settings_caveat(axes);
        provenance
    }
}

impl Provenance {
    /// Restores the scenario with [`Scenario::from_layers`].
    ///
    /// # Errors
    /// As for that function.
    pub fn restore(
        self,
        mut layers: Vec<Layer>,
        files: Vec<InputFile>,
        profiles: &[String],
    ) -> Result<Scenario, LoadError> {
        for (layer, place) in layers.iter_mut().zip(&self.places) {
            layer.place.clone_from(place);
        }
        let mut scenario = Scenario::from_layers(&layers, files, profiles)?;
        scenario.input.inputs.allow_outside = self.allows_outside_files;
        Ok(scenario.with_settings_files(Arc::new(self)))
    }
}

/// Repeats what was found when the files were read.
impl SettingsFiles for Provenance {
    fn paths(&self) -> &[String] {
        &self.settings_files
    }

    fn caveat(&self, _cell: &Scenario) -> Option<String> {
        self.caveat.clone()
    }

    fn unused(&self, _cells: &[Scenario]) -> Vec<UnusedSetting> {
        let restore = |stored: StoredSetting| {
            // Only these reasons change how a setting is named. The others are just their text.
            let misnamed = [UnusedReason::Misspelt, UnusedReason::OtherName];
            let misnamed = misnamed
                .into_iter()
                .find(|reason| reason.to_string() == stored.reason);
            UnusedSetting {
                name: stored.name,
                place: stored.place,
                reason: misnamed.unwrap_or(UnusedReason::Overruled(stored.reason)),
                difference: stored
                    .difference
                    .map(|(statement, remedy)| Difference { statement, remedy }),
            }
        };
        self.unused.iter().cloned().map(restore).collect()
    }
}
