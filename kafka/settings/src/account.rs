//! Accounts for each name in the files: simulated, not simulated, not applicable, or unknown.
//!
//! A setting that could change the result, but is not simulated, becomes an [`UnusedSetting`]. A *place* is `FILE:LINE`.

use std::collections::BTreeSet;

use isrlab_scenarios::file::ScenarioFile;
use isrlab_scenarios::importer::{
    CLIENTS, SchemaNode, TOPIC, is_setting_of, nearest, setting_names, table_names,
};
use isrlab_scenarios::{Layer, LoadError, UnusedReason, UnusedSetting};
use itertools::Itertools;

use super::entry::Entry;
use super::librdkafka;
use super::names::{TASKS_MAX, concerns_replication, is_default, setting_in};
use super::value::{Value, layers_for, plain_value, plain_values};
use super::versioned::{BY_VERSION, VersionedSetting};
use crate::kafka::accepted::Accepted;
use crate::kafka::{can_change_result, fixed_default, split_client};

/// The maximum number of unknown names that get a "did you mean" suggestion. Each suggestion requires a comparison with
/// every known setting.
const SUGGESTIONS_MAX: usize = 256;

/// The most characters of the places in the note on unknown names. The note then fits into three lines.
const PLACES_WIDTH_MAX: usize = 180;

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
    /// The place of each name that Kafka does not have, and a similar setting. The name itself might be a secret.
    unknown_places: Vec<(String, Option<&'static str>)>,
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
    /// Whether a setting of the latest file is simulated, or is compared with the simulation.
    pub is_file_used: bool,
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
        let overridden = list("overridden by the scenario, --set or --vary", overridden);
        let parts = total.into_iter().chain(readings).chain(overridden);
        Some(parts.format("; ").to_string()).filter(|text| !text.is_empty())
    }

    /// Returns a short note with the places of unknown names, likely typos first; `None` if there are none.
    pub(super) fn unknown_names_note(&self) -> Option<String> {
        let places = self.unknown_places.iter();
        let sorted = places.sorted_by_key(|(_, near)| near.is_none());
        let mut texts = sorted.map(|(place, near)| match near {
            Some(near) => format!("{place} (did you mean \"{near}\"?)"),
            None => place.clone(),
        });

        let mut shown = texts.next()?;
        let mut left = self.unknown_places.len() - 1;
        for text in texts {
            if shown.len() + text.len() > PLACES_WIDTH_MAX {
                return Some(format!("not settings of Kafka: {shown} and {left} more"));
            }
            shown += &format!(", {text}");
            left -= 1;
        }
        Some(format!("not settings of Kafka: {shown}"))
    }

    /// Returns the normalised value of an entry, for a `key` such as `settings.num.io.threads` with this `schema`.
    ///
    /// `accepted` has the values that Kafka takes, and the caller has checked those. If a scenario cannot hold the value,
    /// the setting becomes unused, and this returns `None`.
    ///
    /// # Errors
    /// If the value is a placeholder, or if only the schema can judge it and refuses it.
    pub(super) fn simulate(
        &mut self,
        key: &str,
        schema: SchemaNode,
        accepted: Option<Accepted>,
        entry: &Entry,
        file: &str,
    ) -> Result<Option<Value>, LoadError> {
        self.is_file_used = true;
        let name = key.trim_start_matches("settings.").to_owned();
        if let Some(text) = plain_value(key, &entry.value, schema) {
            self.simulated.insert(name.clone());
            return Ok(Some(Value {
                name,
                text,
                ..Value::of(entry, file)
            }));
        }

        let values = plain_values(key, schema);
        if accepted.is_none() || entry.is_placeholder() {
            return Err(entry.invalid(file, key, values));
        }
        let name = split_client(&name).map_or(&*name, |(_, name)| name);
        let reason = UnusedReason::Overruled(format!("isrlab simulates only {values}"));
        self.note_unused(name, &entry.place(file), reason);
        Ok(None)
    }

    /// Handles a setting that is in the wrong file, such as `acks` in a broker's file.
    ///
    /// The setting may be meant for the scenario's topics, producers or consumers, so it can be recorded as unused for
    /// each of these three kinds.
    pub(super) fn add_misplaced(&mut self, entry: &Entry, place: &str, scenario: &ScenarioFile) {
        let [producer, consumer] = CLIENTS;
        let (prefix, name) = split_client(&entry.name).unzip();
        let name = name.unwrap_or(&entry.name);
        let mut sections = vec![TOPIC, producer, consumer];
        sections.retain(|&section| prefix.is_none_or(|prefix| prefix == section));

        let mut has_reader = false;
        for section in sections {
            let tables = table_names(scenario, section);
            if tables.is_empty() || !is_setting_of(section, name) {
                continue;
            }
            let Some(schema) = SchemaNode::section(section).key(name) else {
                let default = fixed_default(section, name);
                self.check_default(section, name, &entry.value, default, place);
                has_reader |= default.is_some();
                continue;
            };

            let unused = UnusedSetting::new(name, place, UnusedReason::WrongFile(section));
            match plain_value(name, &entry.value, schema) {
                Some(value) => {
                    let layer = |table| {
                        Layer::property(&format!("{section}.{table}.{name}"), &value, place)
                    };
                    self.misplaced
                        .push((unused, tables.iter().map(layer).collect()));
                }
                None => self.unused.push(unused),
            }
            has_reader = true;
        }
        self.is_file_used |= has_reader;

        // The setting may be meant for MirrorMaker 2's clients, which do not read this file. So still report it.
        if !has_reader && concerns_replication(name) {
            let reason = UnusedReason::NoReader;
            self.unused.push(UnusedSetting::new(name, place, reason));
        }
    }

    /// Records a simulated setting that Kafka ignores in the file of a client, although `[settings]` has it.
    pub(super) fn add_ignored(&mut self, value: &Value, scenario: &ScenarioFile) {
        let Value {
            name, text, place, ..
        } = value;
        let reason = UnusedReason::IgnoredInFile;
        let layers = layers_for(name, text, place, scenario);
        self.misplaced
            .push((UnusedSetting::new(name, place, reason), layers));
    }

    /// Compares a setting that is not simulated with its [`fixed_default`], and records it as unused if they differ.
    ///
    /// Only settings that could change the result have a `default`.
    pub(super) fn check_default(
        &mut self,
        owner: &str,
        name: &str,
        value: &str,
        default: Option<&'static str>,
        place: &str,
    ) {
        let Some(default) = default else { return };
        self.is_file_used = true;

        if default == BY_VERSION {
            self.versioned
                .push(VersionedSetting::new(owner, name, value, place));
        } else if !is_default(default, value) {
            let shown = default.split('|').next().filter(|text| !text.is_empty());
            let reason = UnusedReason::NotSimulated(shown.unwrap_or("not set"));
            self.unused.push(UnusedSetting::new(name, place, reason));
        }
    }

    /// Records an unused setting, with a note for the user.
    pub(super) fn note_unused(&mut self, name: &str, place: &str, reason: UnusedReason) {
        self.warnings.push(format!("{place}: {name}: {reason}"));
        self.unused.push(UnusedSetting::new(name, place, reason));
    }

    /// Records a name that Kafka lacks. It may be a typo, or belong to a plugin or a container image.
    pub(super) fn add_unknown(&mut self, name: &str, place: &str) {
        let name = split_client(name).map_or(name, |(_, name)| name);
        let words = name.to_lowercase().replace('_', ".");
        let is_plugin = PLUGIN_PREFIXES
            .iter()
            .any(|prefix| words.starts_with(prefix));

        let mut near = None;
        if self.unknown_places.len() == SUGGESTIONS_MAX {
            // Only the first name beyond the limit is reported. It stands for all later ones.
            let reason = UnusedReason::TooManyNames;
            self.unused
                .push(UnusedSetting::new("an unknown name", place, reason));
        } else if !is_plugin && self.unknown_places.len() < SUGGESTIONS_MAX {
            near = self.check_spelling(name, place);
        }
        self.unknown_places.push((place.to_owned(), near));
    }

    /// Returns the setting that an unknown name may stand for. That setting is unused, unless it is harmless.
    fn check_spelling(&mut self, name: &str, place: &str) -> Option<&'static str> {
        let names = setting_names()
            .chain(librdkafka::NAMES.map(|(synonym, _)| synonym))
            .chain([TASKS_MAX]);
        let contained = setting_in(name);
        let near = contained.or_else(|| nearest(name, names))?;

        let has_prefix = name.ends_with(&format!(".{near}"));
        let reason = if contained.is_some() || has_prefix {
            UnusedReason::OtherName
        } else {
            UnusedReason::Misspelt
        };
        if can_change_result(librdkafka::java_name(near).unwrap_or(near)) {
            self.unused.push(UnusedSetting::new(near, place, reason));
        }
        Some(near)
    }
}

/// Returns a "did you mean" hint for the first of the `unused` settings that has a wrong name.
pub(super) fn spelling_help(unused: &[UnusedSetting]) -> Option<String> {
    let misnamed = unused.iter().find(|setting| setting.is_misnamed())?;
    Some(format!(
        "{} is not a setting of Kafka; did you mean \"{}\"?",
        misnamed.place, misnamed.name
    ))
}

/// Formats names as `title: a, b, c`; `None` if `names` is empty.
fn list(title: &str, names: impl IntoIterator<Item: std::fmt::Display>) -> Option<String> {
    let names = names.into_iter().join(", ");
    (!names.is_empty()).then(|| format!("{title}: {names}"))
}
