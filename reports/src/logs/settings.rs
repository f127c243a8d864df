//! The settings of the brokers that wrote the logs.

use isrlab_scenarios::{LoadError, Properties, Scenario, property_entries};
use isrlab_sim::protocol::Profile;
use std::collections::BTreeMap;
use std::path::PathBuf;

pub(super) const LAG_TIME: &str = "replica.lag.time.max.ms";
pub(super) const MIN_ISR: &str = "min.insync.replicas";

/// Checked values by name. Durations are in milliseconds.
#[derive(Clone, Debug, Default)]
pub struct Settings(pub(super) BTreeMap<String, String>);

impl Settings {
    /// Reads `server.properties` files. Also gives the names that are not used.
    ///
    /// # Errors
    /// If a file cannot be read, if two have different values, or if a value is wrong.
    pub fn read(files: &[PathBuf], profile: &Profile) -> Result<(Settings, Properties), LoadError> {
        // The smallest scenario checks the values, even if the logs show no failure.
        let smallest = format!(
            "title = \"Settings\"\nduration = \"1s\"\ncompare = \"{}\"\nbrokers = 1\n\
             [[topic]]\nname = \"t\"\n\"replication.factor\" = 1\n",
            profile.name
        );
        let (scenario, properties) = Scenario::parse(&smallest, "--properties")?.with_properties(files)?;
        let without_units = property_entries(&scenario.server_properties());
        Ok((Settings(properties.used.iter().cloned().chain(without_units).collect()), properties))
    }

    pub(super) fn number(&self, name: &str) -> Option<i64> {
        self.0.get(name)?.parse().ok()
    }

    pub(crate) fn min_isr(&self) -> Option<usize> {
        self.number(MIN_ISR)?.try_into().ok()
    }

    /// The lines of a `[settings]` table.
    pub(super) fn toml(&self) -> String {
        let line = |(name, value): (&String, &String)| {
            let is_bare = value.parse::<i64>().is_ok() || value.parse::<bool>().is_ok();
            if is_bare { format!("{name:?} = {value}\n") } else { format!("{name:?} = {value:?}\n") }
        };
        self.0.iter().map(line).collect()
    }
}
