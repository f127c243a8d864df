//! Writes the tables of a scenario as Java properties, with durations in milliseconds.

use toml::{Table, Value};

use crate::file::{ScenarioFile, Settings};
use crate::kafka::is_setting;

impl ScenarioFile {
    /// Returns `[settings]` as a `server.properties` file. Keys that Kafka lacks become comments.
    pub fn server_properties(&self) -> String {
        let table = Table::try_from(&self.settings).unwrap_or_default();
        let others = table.keys().filter(|name| !is_setting(name));
        let comments = others.map(|name| format!("# {name} is not a broker setting of Kafka\n"));
        comments.chain([lines(&table)]).collect()
    }

    /// Returns the Kafka settings of a `producer`, `consumer`, `share-group` or `topic` table as
    /// Java properties. The text is empty if there is no such table.
    pub fn properties_of(&self, section: &str, name: &str) -> String {
        let file = Table::try_from(self).unwrap_or_default();
        let table = file
            .get(section)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .find(|table| table.get("name").and_then(Value::as_str) == Some(name));
        table
            .and_then(Value::as_table)
            .map(lines)
            .unwrap_or_default()
    }
}

/// Returns a line `name=value` for each setting of Kafka, sorted by name.
fn lines(table: &Table) -> String {
    let mut settings = Settings::of(table).to_properties();
    settings.retain(|name, _| is_setting(name));
    let lines = settings
        .iter()
        .map(|(name, text)| format!("{name}={text}\n"));
    lines.collect()
}
