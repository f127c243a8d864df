//! Files with the `KAFKA_*` variables of a container, and the settings that its image makes of them.
//!
//! The prefix of the id, the roles and `controller.listener.names` decides on the image. A variable is unused if that
//! image ignores it, or if the files have both prefixes and leave the image in doubt.

use std::collections::BTreeMap;
use std::iter::zip;

use isrlab_scenarios::importer::BROKER;
use isrlab_scenarios::{LoadError, UnusedReason};
use itertools::Itertools;

use super::account::Account;
use super::entry::{Entry, Source};
use super::java::trim;
use super::names::{CFG_PREFIX, PREFIX, file_owners, is_known_entry, is_variable, setting_name};
use crate::kafka::{bitnami_alias, can_change_result};

/// A node needs one setting of each group to start: its id, its roles, and with KRaft the listener of the controllers.
const REQUIRED: [&[&str]; 3] = [
    &["node.id", "broker.id"],
    &["process.roles", "zookeeper.connect"],
    &["controller.listener.names"],
];

/// Parses an env file, or the output of `env`, `export` or `yq -o props`. Returns `None` for a properties file.
///
/// # Errors
/// If a variable would be overlooked, because it does not start its line or stands among properties.
pub(super) fn entries(text: &str, file: &str) -> Result<Option<Vec<Entry>>, LoadError> {
    let mut entries = Vec::new();
    for (number, line) in (1..).zip(text.split('\n').map(trim)) {
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        let line = line
            .trim_start_matches("export ")
            .trim_start_matches("declare -x ");
        let line = line.split_once(" #").map_or(line, |(before, _)| before);
        let (name, value) = line.split_once(['=', ':']).unwrap_or((line, ""));
        let value = trim(trim(value).trim_matches(['"', '\'']));
        let entry = Entry::new(trim(name), value, number, Source::Written);

        let before_signs = line.rsplit('=').skip(1).map(trim);
        let mut assigned = before_signs.filter_map(|text| text.rsplit(is_separator).next());
        if assigned.any(|name| name != entry.name && is_variable(name)) {
            let message = "has a KAFKA_* variable that does not start the line";
            let help = "write one NAME=VALUE in each line, as `docker exec CONTAINER env` does";
            return Err(entry.error(file, message, help));
        }
        entries.push(entry);
    }

    let known = entries.iter().filter(|entry| is_known_entry(entry));
    let mut forms = known.unique_by(|entry| is_variable(&entry.name));
    let first = forms.next();
    if let Some(entry) = forms.next() {
        let message = "mixes properties and KAFKA_* variables in one file";
        let help =
            "Kafka reads only properties there, and a container only variables; keep one form";
        return Err(entry.error(file, message, help));
    }
    let first = first.or(entries.first());
    Ok(first
        .is_some_and(|entry| entry.name.starts_with(PREFIX))
        .then_some(entries))
}

fn variable_names<'a>(entries: impl Iterator<Item = &'a Entry>) -> Vec<&'a str> {
    let names = entries.map(|entry| entry.name.as_str());
    names.filter(|name| is_variable(name)).collect()
}

fn is_separator(c: char) -> bool {
    !c.is_ascii_alphanumeric() && c != '_'
}

/// The Docker image that reads some variables.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Image {
    /// Reads `KAFKA_*` (`KafkaDockerWrapper`), as Confluent's images do.
    Apache,
    /// Reads `KAFKA_CFG_*`, and some aliases without `CFG_`.
    Bitnami,
}

impl Image {
    /// Returns the image of all files together: the one that the id and the roles show, or else the one with the
    /// prefix of all variables.
    pub(super) fn of_all<'a>(entries: impl Iterator<Item = &'a Entry>) -> Option<Self> {
        let variables = variable_names(entries);
        let images = variables.iter().map(|name| Self::of_prefix(name));
        Self::of_node(&variables).or(images.dedup().exactly_one().ok())
    }

    fn of_prefix(variable: &str) -> Self {
        let with_cfg = variable.strip_prefix(CFG_PREFIX);
        with_cfg.map_or(Self::Apache, |_| Self::Bitnami)
    }

    /// Decides by the prefix of the [`REQUIRED`] variables; `None` if that leaves a doubt.
    fn of_node(variables: &[&str]) -> Option<Self> {
        let by_group = |group: &[&str]| {
            let given = variables
                .iter()
                .filter(|name| group.contains(&&*setting_name(name)));
            given
                .map(|name| Self::of_prefix(name))
                .all_equal_value()
                .ok()
        };

        // Only Bitnami's image starts with a mixture. With ZooKeeper, it needs no `CFG_` at all.
        let decided = REQUIRED.into_iter().filter_map(by_group).max();
        let has_roles = variables.contains(&"KAFKA_PROCESS_ROLES");
        decided.filter(|&image| image == Self::Bitnami || has_roles)
    }

    /// Returns the setting that this image makes of a variable.
    fn setting(self, variable: &str) -> Option<String> {
        let name = setting_name(variable);
        match (self, variable.starts_with(CFG_PREFIX)) {
            (Self::Apache, true) => None,
            (Self::Bitnami, false) => bitnami_alias(&name).map(str::to_owned),
            _ => Some(name),
        }
    }
}

/// Gives each variable the name of its setting. Removes those that the image of a node may ignore, and reports them if
/// that matters. `shared` is the image that all files together show.
pub(super) fn translate(
    entries: &mut Vec<Entry>,
    shared: Option<Image>,
    file: &str,
    account: &mut Account,
) {
    let image = shared.or(Image::of_node(&variable_names(entries.iter())));
    let variables = entries.clone();
    for entry in &mut *entries {
        let setting = image.and_then(|image| image.setting(&entry.name));
        entry.name = setting.unwrap_or(setting_name(&entry.name));
    }
    if file_owners(entries) != [BROKER] {
        return;
    }

    // In Bitnami's image, an alias replaces the variable with `CFG_`.
    let in_order = variables
        .iter()
        .sorted_by_key(|entry| !entry.name.starts_with(CFG_PREFIX));
    let values_in = |image: Image| -> BTreeMap<_, _> {
        let pair = |entry: &&Entry| Some((image.setting(&entry.name)?, entry.value.clone()));
        in_order.as_slice().iter().filter_map(pair).collect()
    };
    let candidates = image.map_or(vec![Image::Apache, Image::Bitnami], |image| vec![image]);
    let in_force = candidates.into_iter().map(values_in).collect_vec();
    let last: BTreeMap<_, _> = variables
        .iter()
        .map(|entry| (&entry.name, &entry.value))
        .collect();

    for (variable, entry) in zip(&variables, std::mem::take(entries)) {
        let has_value =
            |values: &BTreeMap<_, _>| values.get(&entry.name) == Some(last[&variable.name]);
        if !is_variable(&variable.name) || in_force.iter().all(has_value) {
            entries.push(entry);
            continue;
        }
        if can_change_result(&entry.name) {
            let reason = match image {
                Some(Image::Apache) => UnusedReason::BitnamiVariable,
                Some(Image::Bitnami) => UnusedReason::IgnoredByBitnami,
                None => UnusedReason::UnknownImage,
            };
            account.is_file_used = true;
            account.note_unused(&entry.name, &entry.place(file), reason);
        }
        account.not_applicable.insert(entry.name);
    }
}
