//! Accounts for each name in the files: simulated, not simulated, not applicable, or unknown.
//!
//! A setting that could change the result, but is not simulated, becomes an [`UnusedSetting`]. A *place* is `FILE:LINE`.

use std::collections::BTreeSet;

use itertools::Itertools;

use super::java::Entry;
use super::librdkafka;
use super::names::{
    TASKS_MAX, concerns_replication, is_default, is_typo_of, setting_in, table_names,
};
use super::value::{Value, layers_for, plain_value, property_layer};
use super::versioned::{BY_VERSION, DIFFERS, Owner, VersionedSetting};
use crate::file::ScenarioFile;
use crate::kafka::{
    CLIENTS, TOPIC, fixed_default, is_not_simulated, is_setting_of, setting_names, split_client,
};
use crate::layer::Layer;
use crate::schema::SchemaNode;
use crate::suggest::nearest;
use crate::unused::{MISSPELT, OTHER_NAME, UnusedSetting};

/// The maximum number of unknown names that get a "did you mean" suggestion. Each suggestion requires a comparison with
/// every known setting.
const SUGGESTIONS_MAX: usize = 256;

/// The name prefixes of broker plugins. A plugin has its own clients and topics, so its settings can end with the name
/// of a Kafka setting without being meant for the broker.
const PLUGIN_PREFIXES: [&str; 4] = ["confluent.", "cruise.control.", "rlmm.", "rsm."];

/// What became of the names in the files, and the notes about them.
#[derive(Clone, Debug, Default)]
pub(super) struct Account {
    /// Settings that isrlab simulates, by names such as `min.insync.replicas` or `producer.acks`.
    pub simulated: BTreeSet<String>,
    /// Settings of Kafka that are not simulated.
    pub not_simulated: BTreeSet<String>,
    /// Settings that have no effect in their file, such as `acks` in a broker's file, and settings for a kind of client
    /// that the scenario lacks.
    pub not_applicable: BTreeSet<String>,
    /// The place of each name that Kafka does not have. The name itself might be a secret.
    unknown_places: Vec<String>,
    /// The number of names in dumps that only a vendor's build of Kafka has.
    pub foreign_count: usize,
    /// The settings that are unused under every profile, and that could change the result.
    pub unused: Vec<UnusedSetting>,
    /// The settings that are unused unless the scenario already has their value. Each is in the wrong file, or in a file
    /// with two possible owners. It comes with the overrides that would apply it to the owners that the user may have meant.
    pub misplaced: Vec<(UnusedSetting, Vec<Layer>)>,
    /// The settings that are not simulated, and whose default depends on the Kafka version. They are compared with the
    /// default later, once the profile is known.
    pub versioned: Vec<VersionedSetting>,
    /// Warnings that hold under every profile.
    pub warnings: Vec<String>,
    /// Notes that tell the user how ambiguous parts of the files were interpreted.
    pub readings: Vec<String>,
}

impl Account {
    /// Returns a note that lists the settings that are not simulated or not applicable; `None` if both lists are empty.
    pub(super) fn other_settings_note(&self) -> Option<String> {
        let lists = [
            list("not simulated", &self.not_simulated),
            list("settings of topics or other clients", &self.not_applicable),
        ];
        let text = lists.into_iter().flatten().join("; ");
        (!text.is_empty()).then(|| format!("--properties: {text}"))
    }

    /// Returns a note that counts the settings; `None` if there is nothing to say. `used` settings take effect, and the
    /// `overridden` keys do not.
    pub(super) fn summary(&self, used: usize, overridden: Vec<&str>) -> Option<String> {
        let count = self.simulated.len()
            + self.not_simulated.len()
            + self.not_applicable.len()
            + self.unknown_places.len()
            + self.foreign_count;
        let hint = match self.other_settings_note() {
            Some(_) => " (replay --verbose names the others)",
            None => "",
        };
        let total = (count > 0).then(|| format!("{used} of {count} settings are used{hint}"));

        let readings = self.readings.iter().unique().cloned();
        let lists = [
            list("not settings of Kafka", &self.unknown_places),
            list("overridden by the scenario, --set or --vary", overridden),
        ];
        let parts = total
            .into_iter()
            .chain(readings)
            .chain(lists.into_iter().flatten());
        Some(parts.format("; ").to_string()).filter(|text| !text.is_empty())
    }

    /// Handles a setting that is in the wrong file, such as `acks` in a broker's file.
    ///
    /// The setting may be meant for the scenario's topics, producers or consumers, so it can be recorded as unused for
    /// each of these three kinds. Returns for how many kinds the setting could change the result.
    pub(super) fn add_misplaced(
        &mut self,
        entry: &Entry,
        place: &str,
        scenario: &ScenarioFile,
    ) -> usize {
        let [producer, consumer] = CLIENTS;
        let (sections, name) = match split_client(&entry.name) {
            Some((client, name)) => (vec![client], name),
            None => (vec![TOPIC, producer, consumer], entry.name.as_str()),
        };

        let mut used = 0;
        for section in sections {
            let tables = table_names(scenario, section);
            if tables.is_empty() || !is_setting_of(section, name) {
                continue;
            }
            let Some(schema) = SchemaNode::section(section).key(name) else {
                let default = fixed_default(section, name);
                used +=
                    self.check_default(Owner::named(section), name, &entry.value, default, place);
                continue;
            };

            let reason = format!(
                "it is a setting of {section}s, so Kafka ignores it in this file; put it into the scenario's [[{section}]]"
            );
            let unused = UnusedSetting::new(name, place, &reason);
            match plain_value(name, &entry.value, schema) {
                Some(value) => {
                    let layer =
                        |table| property_layer(&format!("{section}.{table}.{name}"), &value, place);
                    self.misplaced
                        .push((unused, tables.iter().map(layer).collect()));
                }
                None => self.unused.push(unused),
            }
            used += 1;
        }

        // The setting may be meant for MirrorMaker 2's clients, which do not read this file. So still report it.
        if used == 0 && concerns_replication(name) {
            let reason = "no broker or client of the scenario reads it from this file";
            self.unused.push(UnusedSetting::new(name, place, reason));
        }
        used
    }

    /// Records a simulated setting that Kafka ignores in the file of a client, although `[settings]` has it.
    pub(super) fn add_ignored(&mut self, value: &Value, scenario: &ScenarioFile) {
        let Value {
            name, text, place, ..
        } = value;
        let reason = "Kafka ignores it in this file; put it into the scenario";
        let layers = layers_for(name, text, place, scenario);
        self.misplaced
            .push((UnusedSetting::new(name, place, reason), layers));
    }

    /// Compares a setting that is not simulated with its [`fixed_default`], and records it as unused if they differ.
    ///
    /// Returns the number of compared settings, for the caller's total: 1, or 0 if the setting has no listed `default`.
    /// Only settings that could change the result have a listed default.
    pub(super) fn check_default(
        &mut self,
        owner: Owner,
        name: &str,
        value: &str,
        default: Option<&str>,
        place: &str,
    ) -> usize {
        let Some(default) = default else {
            return 0;
        };

        if default == BY_VERSION {
            self.versioned
                .push(VersionedSetting::new(owner, name, value, place));
        } else if !is_default(default, value) {
            let shown = default.split('|').next().filter(|text| !text.is_empty());
            let reason = format!("{DIFFERS} ({})", shown.unwrap_or("not set"));
            self.unused.push(UnusedSetting::new(name, place, &reason));
        }
        1
    }

    /// Records an unused setting, with a note for the user.
    pub(super) fn note_unused(&mut self, name: &str, place: &str, reason: &str) {
        self.warnings.push(format!("{place}: {name}: {reason}"));
        self.unused.push(UnusedSetting::new(name, place, reason));
    }

    /// Records a name that Kafka lacks. It may be a typo, or belong to a plugin or a container image.
    pub(super) fn add_unknown(&mut self, name: &str, place: &str) {
        let name = split_client(name).map_or(name, |(_, name)| name);
        let names = setting_names()
            .chain(librdkafka::NAMES.map(|(synonym, _)| synonym))
            .chain([TASKS_MAX]);
        let is_plugin = PLUGIN_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix));

        // `meant` is a known setting that the name abbreviates or ends with. `near` is that setting, or else a setting
        // with a similar spelling.
        let mut meant = None;
        let mut near = None;
        if !is_plugin && self.unknown_places.len() < SUGGESTIONS_MAX {
            meant = setting_in(name);
            near = meant.or_else(|| nearest(name, names));
        }

        if let Some(meant) = meant {
            self.unused
                .push(UnusedSetting::new(meant, place, OTHER_NAME));
        } else if let Some(near) =
            near.filter(|near| is_typo_of(name, near) || !is_not_simulated(near))
        {
            let has_prefix = name.ends_with(&format!(".{near}"));
            let reason = if has_prefix { OTHER_NAME } else { MISSPELT };
            self.unused.push(UnusedSetting::new(near, place, reason));
        } else if self.unknown_places.len() == SUGGESTIONS_MAX {
            // Only the first name beyond the limit is reported. It stands for all later ones.
            self.unused.push(UnusedSetting::new(
                "an unknown name",
                place,
                "there are too many to check their spelling",
            ));
        }

        let hint = near.map(|near| format!(" (did you mean \"{near}\"?)"));
        self.unknown_places
            .push(format!("{place}{}", hint.unwrap_or_default()));
    }
}

/// Returns a "did you mean" hint for the first of the `unused` settings that has a wrong name.
pub(super) fn spelling_help(unused: &[UnusedSetting]) -> Option<String> {
    let misnamed = unused
        .iter()
        .find(|setting| [MISSPELT, OTHER_NAME].contains(&setting.reason.as_str()))?;
    Some(format!(
        "{} is not a setting of Kafka; did you mean \"{}\"?",
        misnamed.place, misnamed.name
    ))
}

/// Formats names as `title: a, b, c`; `None` if `names` is empty.
fn list(title: &str, names: impl IntoIterator<Item: std::fmt::Display>) -> Option<String> {
    // Real configurations have fewer names. The limit only keeps a wrong file from flooding the terminal.
    const NAMES_MAX: usize = 500;
    let mut names = names.into_iter();
    let shown = names.by_ref().take(NAMES_MAX).join(", ");
    (!shown.is_empty()).then(|| match names.count() {
        0 => format!("{title}: {shown}"),
        more => format!("{title}: {shown} and {more} more"),
    })
}
