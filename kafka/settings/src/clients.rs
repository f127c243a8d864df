//! The settings in the files of producers, consumers and mirrors.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::profile::KafkaVersion;
use isrlab_scenarios::file::ScenarioFile;
use isrlab_scenarios::{Layer, LoadError};

use super::format::file_and_log_error;
use super::value::{Value, layers_for};

/// The rank of all settings except MirrorMaker 2's, which can appear under several prefixes.
pub(super) const DEFAULT_RANK: usize = 0;

/// The content of the files of all clients. The clients of one kind share their settings.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    /// The simulated settings in the order of the files. Each has a *rank*, and a higher rank takes precedence.
    /// isrlab's own keys of `[settings]` are here too, because no node reads them.
    pub values: Vec<(usize, Value)>,
    /// The first file that can hold the settings with each prefix, such as `producer.` or `mirror.A.consumer.`.
    files: BTreeMap<String, String>,
    /// For `producer` and `consumer`, a log with its settings.
    pub logs: BTreeMap<&'static str, String>,
    /// For `producer` and `consumer`, the release of the Java client that logged the settings, and the `FILE:LINE` that
    /// shows the release.
    pub releases: BTreeMap<&'static str, (KafkaVersion, String)>,
    /// A file whose producer settings have a name that only librdkafka has.
    pub librdkafka_file: Option<String>,
    /// `FILE:LINE` of each setting without the prefix `producer.` or `consumer.`.
    pub unprefixed: BTreeSet<String>,
    /// Each `replication.factor` of MirrorMaker 2, with the topics that its mirror writes to.
    pub mirror_factors: Vec<(Value, Vec<String>)>,
}

impl Clients {
    /// Records that a file can hold the settings whose names start with `prefix`.
    pub(super) fn add_file(&mut self, prefix: String, file: &str) {
        self.files.entry(prefix).or_insert_with(|| file.to_owned());
    }

    /// Fails if a kind of client has both a file and a log.
    pub(super) fn check_files_or_log(&self) -> Result<(), LoadError> {
        for (client, log) in &self.logs {
            if let Some(file) = self.files.get(&format!("{client}.")) {
                return Err(file_and_log_error(file, log, &format!("the {client}s")));
            }
        }
        Ok(())
    }

    /// Returns the overrides that give the clients of a scenario their release and their library.
    pub(super) fn library_layers(&self, scenario: &ScenarioFile) -> Vec<Layer> {
        let mut layers = Vec::new();
        for (client, (release, place)) in &self.releases {
            let key = format!("{client}.client.version");
            layers.extend(layers_for(&key, &release.to_string(), place, scenario));
        }
        if let Some(file) = &self.librdkafka_file {
            layers.extend(layers_for(
                "producer.client.library",
                "librdkafka",
                file,
                scenario,
            ));
        }
        layers
    }

    /// Returns a file that could hold a setting such as `producer.acks`, if no file has it.
    pub(super) fn file_lacking(&self, name: &str) -> Option<&str> {
        if self.values.iter().any(|(_, value)| value.name == name) {
            return None;
        }
        let mut files = self.files.iter();
        let (_, file) = files.find(|(prefix, _)| name.starts_with(*prefix))?;
        Some(file)
    }
}
