//! Keeps what an importer has found in the files of `--properties`.

use std::fmt::Debug;
use std::sync::Arc;

use isrlab_protocol::Profile;
use isrlab_sim::spec::BrokerSpec;

use super::{Runs, Scenario};
use crate::allow::unused::UnusedSetting;
use crate::text::diagnostic::LoadError;
use crate::text::layer::Layer;

/// The findings about the files of `--properties`. Runs depend only on the layers, and never on these.
///
/// A varied key can replace a value of the files, so the findings depend on the cells of a sweep.
pub trait SettingsFiles: Debug + Send + Sync {
    /// Returns the paths of the files, in the order of reading.
    fn paths(&self) -> &[String];

    /// Returns the settings that could change the result and are not simulated, the differences from the scenario, and
    /// the losses that only the files allow. `cells` has the scenario for each value of each varied key.
    fn unused(&self, cells: &[Scenario]) -> Vec<UnusedSetting>;

    /// Returns a sentence about what the files cannot prove for a `cell`; `None` if there is nothing to say.
    fn caveat(&self, cell: &Scenario) -> Option<String>;

    /// Returns the notes for the user. `is_overridden` says whether another value has replaced or hidden a layer.
    fn notes(&self, _profiles: &[Profile], _is_overridden: &dyn Fn(&Layer) -> bool) -> Vec<String> {
        Vec::new()
    }

    /// Returns a note that lists the settings that are not simulated or not applicable; `None` if there are none.
    fn other_settings_note(&self) -> Option<String> {
        None
    }

    /// Whether a setting comes from a file that fits both a broker and a client.
    fn is_ambiguous(&self, _name: &str) -> bool {
        false
    }

    /// Whether the setting at `place` is a client's, and has no prefix such as `producer.`.
    fn is_unprefixed(&self, _place: &str) -> bool {
        false
    }
}

impl Scenario {
    /// Attaches the findings about the files from which the scenario has got layers.
    #[must_use]
    pub fn with_settings_files(mut self, files: Arc<dyn SettingsFiles>) -> Scenario {
        self.input.settings_files = Some(files);
        self
    }

    /// Returns the paths of the files of `--properties`.
    pub fn settings_files(&self) -> &[String] {
        self.imported().map_or(&[], SettingsFiles::paths)
    }

    pub(crate) fn imported(&self) -> Option<&dyn SettingsFiles> {
        self.input.settings_files.as_deref()
    }

    /// Returns its brokers, with their ids and racks.
    pub fn brokers(&self) -> &[BrokerSpec] {
        &self.blueprint.brokers
    }

    /// Adds layers only to compare the clusters. So a built-in scenario drops its expectations, which may no longer fit.
    ///
    /// # Errors
    /// If the scenario has mistakes with these layers.
    pub fn try_layers(&self, added: Vec<Layer>) -> Result<Scenario, LoadError> {
        self.reload(self.layers_with(added), Runs::Changed)
    }
}
