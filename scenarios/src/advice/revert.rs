//! Undoes the user's settings one at a time, for the experiments that explain a failure.
//!
//! For example, a file has `broker.session.timeout.ms = 18000`, and `--set` makes that 45 s. This setting has two
//! *reversals*: to the file's 18 s, and to Kafka's default of 9 s.
//!
//! No reversal weakens a [`Safeguard`].
//!
//! A *setting* is a key that Kafka has too. Any other key, such as the latency of a link, counts only if an override
//! has changed it, because it has no default in Kafka.

use isrlab_protocol::Profile;
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use crate::file::{Mirror, ScenarioFile, Settings, property_value};
use crate::kafka::safeguard::{SAFE_MIN_ISR, Safeguard};
use crate::kafka::{self, MIN_ISR};
use crate::scenario::Scenario;
use crate::scenario::keys::{
    SECTIONS, SETTINGS, ScenarioKey, SettingValue, display_key, is_default_of, tables, text_of,
};
use crate::text::diagnostic::LoadError;
use crate::text::layer::{LayerKind, TableKey};

/// The default of `offsets.topic.replication.factor`.
const INTERNAL_REPLICATION_FACTOR: u32 = 3;

/// The keys that select the code of a client.
const CLIENT_KEYS: [&str; 2] = ["client.library", "client.version"];

/// A scenario in which one setting has an earlier value.
#[derive(Clone, Debug)]
pub struct Reversal {
    /// The name of the setting, such as `min.insync.replicas` or `producer.app.acks`. It lacks the name of the table
    /// if several tables have the same value from the same source, and are changed together.
    pub key: String,
    /// The value that the user set.
    pub from: SettingValue,
    /// The value in `scenario`; `None` if the key is absent there, and its default is not a single known value.
    pub to: Option<SettingValue>,
    /// Whether `from` is in a file of `--properties`. `to` is then written as Kafka accepts it there.
    pub is_property: bool,
    /// Where the value in `scenario` comes from.
    pub kind: ReversalKind,
    /// The changed scenario.
    pub scenario: Scenario,
}

/// The ways to undo a value of the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReversalKind {
    /// The setting has the value of an earlier layer, or its default.
    Earlier,
    /// The setting has a lower value, which the user has never written.
    Lowered,
    /// An override of a key that is no setting, such as `link.producer.latency`, is gone.
    Removed,
}

/// A setting of the user that lacks a reversal, by its [`key`](Reversal::key).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Untried {
    /// Its earlier values would weaken a [`Safeguard`].
    Unsafe(String),
    /// It has a reversal, but another of its earlier values would weaken a [`Safeguard`].
    UnsafeValue(String),
    /// The events name another setting as the cause, so this one could help only by chance.
    Unrelated(String),
    /// The scenario is invalid with its earlier value.
    Needed(String),
    /// It sets the duration, the voters or their kind of quorum, or a client's library or version, which a repetition keeps. Or it sets the bugs of Kafka,
    /// which have their own experiment.
    Kept(String),
}

/// Collects the reversals of one setting.
struct Reversals<'a> {
    profile: &'a Profile,
    key: String,
    from: SettingValue,
    is_property: bool,
    /// The user's cluster, and then that of each reversal.
    clusters: Vec<ClusterSpec>,
    found: Vec<Reversal>,
    untried: Option<Untried>,
}

impl<'a> Reversals<'a> {
    fn new(own: &Scenario, profile: &'a Profile, key: String, from: SettingValue) -> Self {
        Reversals {
            profile,
            key,
            from,
            is_property: false,
            clusters: own.cluster_spec(profile).into_iter().collect(),
            found: Vec::new(),
            untried: None,
        }
    }

    /// Adds a scenario if its cluster is valid, new and safe. `to` returns the value that the setting has there.
    fn add(
        &mut self,
        scenario: &Scenario,
        to: impl FnOnce(&ClusterSpec) -> Option<SettingValue>,
        kind: ReversalKind,
    ) {
        let (Some(own), Ok(cluster)) = (self.clusters.first(), scenario.cluster_spec(self.profile))
        else {
            return self.mark_as_needed();
        };
        if self.clusters.contains(&cluster) {
            return;
        }
        // Without voters, the simulated controller survives every fault. No real cluster can do that.
        let loses_voters = cluster.quorum.voters.is_empty() && !own.quorum.voters.is_empty();
        if cluster.duration != own.duration
            || cluster.profile.defects != own.profile.defects
            || loses_voters
            || cluster.replication.kraft_version != own.replication.kraft_version
        {
            self.untried = Some(Untried::Kept(self.key.clone()));
            return;
        }
        if !Safeguard::all_kept(own, &cluster) {
            self.untried = Some(Untried::Unsafe(self.key.clone()));
            return;
        }

        let mut to = to(&cluster);
        if let Some(to) = to.as_mut().filter(|_| self.is_property) {
            to.text = as_property(&self.key, &to.text);
        }
        self.found.push(Reversal {
            key: self.key.clone(),
            from: self.from.clone(),
            to,
            is_property: self.is_property,
            kind,
            scenario: scenario.clone(),
        });
        self.clusters.push(cluster);
    }

    /// Notes that the scenario is invalid without the setting.
    fn mark_as_needed(&mut self) {
        self.untried
            .get_or_insert(Untried::Needed(self.key.clone()));
    }

    /// Returns the reversals, and the reason if one is missing.
    fn finish(self) -> Vec<Result<Reversal, Untried>> {
        let untried = match self.untried {
            untried if self.found.is_empty() => untried,
            Some(Untried::Unsafe(key)) => Some(Untried::UnsafeValue(key)),
            _ => None,
        };
        self.found
            .into_iter()
            .map(Ok)
            .chain(untried.map(Err))
            .collect()
    }
}

impl ScenarioKey {
    /// Whether the user set both at once, or wrote the same into several tables of one file.
    fn belongs_with(&self, other: &ScenarioKey) -> bool {
        // A line of a settings file becomes one layer for each client.
        let has_same_source = self.layer == other.layer || self.value.place == other.value.place;
        has_same_source
            && self.path.section == other.path.section
            && self.path.key == other.path.key
            && self.value.text == other.value.text
    }
}

impl Scenario {
    /// Returns the reversals of all settings that the user changed, those of the latest layers first.
    ///
    /// The reversals of one setting are consecutive, and end with its default. They omit a value that is invalid with
    /// the other settings, that weakens a [`Safeguard`], or that does not change the cluster under `profile`. A setting
    /// that is left without any is [`Untried`], unless it changes nothing. The values in the file of a built-in
    /// scenario are not the user's. Each step of the iterator loads the scenario again.
    pub fn reversals<'a>(
        &'a self,
        profile: &'a Profile,
    ) -> impl Iterator<Item = Result<Reversal, Untried>> + 'a {
        let entries = self.users_entries();
        let layers_with_entries = entries.iter().map(|entry| entry.layer).collect_vec();
        let mut groups: Vec<Vec<ScenarioKey>> = Vec::new();
        for entry in entries {
            match groups
                .iter_mut()
                .find(|group| group[0].belongs_with(&entry))
            {
                Some(group) => group.push(entry),
                None => groups.push(vec![entry]),
            }
        }

        groups.sort_by_key(|group| std::cmp::Reverse(self.layers()[group[0].layer].kind));
        let of_settings = groups
            .into_iter()
            .flat_map(move |group| self.reversals_of(group, profile));

        let layers = self.layers().iter().enumerate();
        let others = layers.filter(move |(index, layer)| {
            layer.kind.is_set_or_vary() && !layers_with_entries.contains(index)
        });
        let others = others.map(|(index, _)| index);
        let of_others = others.flat_map(move |index| self.reversal_of_override(index, profile));
        of_others.chain(of_settings)
    }

    /// Removes the override at this `index` of the layers.
    fn reversal_of_override(
        &self,
        index: usize,
        profile: &Profile,
    ) -> Vec<Result<Reversal, Untried>> {
        let mut layers = self.layers().to_vec();
        let removed = layers.remove(index);
        let (key, value) = removed.text().split_once('=').expect("it is an override");
        let from = SettingValue {
            text: value.to_owned(),
            place: Some(removed.origin().to_owned()),
        };

        let mut reversals = Reversals::new(self, profile, key.to_owned(), from);
        match self.with_other_layers(layers) {
            Ok(scenario) => reversals.add(&scenario, |_| None, ReversalKind::Removed),
            Err(_) => reversals.mark_as_needed(),
        }
        reversals.finish()
    }

    /// Removes the values of one setting, layer by layer.
    fn reversals_of(
        &self,
        mut entries: Vec<ScenarioKey>,
        profile: &Profile,
    ) -> Vec<Result<Reversal, Untried>> {
        let paths: Vec<_> = entries.iter().map(|entry| entry.path.clone()).collect();
        // Another client differs in many settings and rules, so a run with it cannot show which one matters.
        if CLIENT_KEYS.iter().any(|key| paths[0].key.ends_with(key)) {
            return vec![Err(Untried::Kept(display_key(&paths)))];
        }

        let places = entries
            .iter()
            .filter_map(|entry| entry.value.place.as_deref());
        let from = SettingValue {
            text: entries[0].value.text.clone(),
            place: Some(places.unique().join(", ")),
        };
        let minimum = from
            .text
            .parse::<u32>()
            .ok()
            .filter(|_| paths[0].key == MIN_ISR);
        let mut reversals = Reversals::new(self, profile, display_key(&paths), from);
        reversals.is_property = self.layers()[entries[0].layer].is_from_settings_file();

        let mut current = self.clone();
        while !entries.is_empty() {
            let Ok(earlier) = current.without(&entries) else {
                // Each file has keys that it needs, such as the replicas of a topic.
                if current.layers()[entries[0].layer].kind.is_override() {
                    reversals.mark_as_needed();
                }
                break;
            };
            reversals.add(
                &earlier,
                |cluster| earlier.common_value(&paths, cluster),
                ReversalKind::Earlier,
            );
            entries = earlier.users_entries();
            entries.retain(|entry| paths.contains(&entry.path));
            current = earlier;
        }

        // Without its own value, a topic still has that of the user's brokers. So its default must be set.
        if let Some(default) = topic_default(&paths[0], profile).filter(|_| !self.is_built_in()) {
            let has_default = |cluster| {
                let value = current.common_value(&paths, &cluster);
                value.is_some_and(|value| value.text == default.text)
            };
            if !current.cluster_spec(profile).is_ok_and(has_default)
                && let Ok(scenario) = current.with_value(&paths, &default.text)
            {
                reversals.add(&scenario, |_| Some(default), ReversalKind::Earlier);
            }
        }

        // The default of 1 is never tried, but a high minimum may fall.
        let brokers = self
            .cluster_spec(profile)
            .map_or(0, |cluster| cluster.brokers.len());
        let highest = minimum.unwrap_or(0).min(brokers as u32 + 1);
        for lower in (SAFE_MIN_ISR..highest).rev() {
            let lowered = SettingValue {
                text: lower.to_string(),
                place: None,
            };
            if let Ok(scenario) = self.with_value(&paths, &lowered.text) {
                reversals.add(&scenario, |_| Some(lowered), ReversalKind::Lowered);
            }
        }
        reversals.finish()
    }

    /// Loads the scenario with one value for all these keys.
    fn with_value(&self, paths: &[TableKey], value: &str) -> Result<Scenario, LoadError> {
        let overrides: Vec<_> = paths
            .iter()
            .map(|path| (display_key(std::slice::from_ref(path)), value.to_owned()))
            .collect();
        self.with_overrides(&overrides)
    }

    /// Loads the scenario without these values.
    fn without(&self, entries: &[ScenarioKey]) -> Result<Scenario, LoadError> {
        let mut layers = Vec::new();
        for (index, layer) in self.layers().iter().enumerate() {
            let own = entries.iter().filter(|entry| entry.layer == index);
            let paths: Vec<_> = own.map(|entry| entry.path.clone()).collect();
            if !layer.kind.is_override() || paths.is_empty() {
                layers.push_mut(layer.clone()).omitted.extend(paths);
            }
        }
        self.with_other_layers(layers)
    }

    /// Returns the settings that the user wrote.
    pub(crate) fn users_entries(&self) -> Vec<ScenarioKey> {
        let mut entries = self.entries();
        entries.retain(|entry| match self.layers()[entry.layer].kind {
            LayerKind::BuiltIn => false,
            LayerKind::File => is_kafka_setting(&entry.path),
            _ => true,
        });
        entries
    }

    /// Returns the value that all these keys have in `cluster`, which is this scenario's; `None` if they differ.
    fn common_value(&self, paths: &[TableKey], cluster: &ClusterSpec) -> Option<SettingValue> {
        let entries = self.entries();
        let mut values = paths
            .iter()
            .map(|path| self.value_of(path, &entries, cluster));
        values.all_equal_value().ok().flatten()
    }

    /// Returns the value of a key: its own among the `entries`, the brokers', or the default.
    fn value_of(
        &self,
        path: &TableKey,
        entries: &[ScenarioKey],
        cluster: &ClusterSpec,
    ) -> Option<SettingValue> {
        let inherits = ["broker", "topic"].contains(&path.section);
        let is_inherited = |other: &TableKey| {
            inherits && other.section == SETTINGS && is_default_of(&other.key, &path.key)
        };
        let own = entries.iter().find(|entry| entry.path == *path);
        let inherited = entries.iter().find(|entry| is_inherited(&entry.path));
        if let Some(entry) = own.or(inherited) {
            return Some(entry.value.clone());
        }

        // An override also replaces the more specific values of a built-in scenario, and those are back now.
        if self.is_built_in() {
            return None;
        }

        let defaults = match path.section {
            "producer" => {
                let before = self
                    .file()
                    .producers
                    .iter()
                    .take_while(|table| table.name != path.table);
                let index: usize = before.map(|table| table.count.unwrap_or(1)).sum();
                Settings::of(&cluster.producers.get(index)?.settings)
            }
            "consumer" => {
                let consumer = cluster
                    .consumers
                    .iter()
                    .find(|consumer| consumer.name == path.table)?;
                Settings::of(&consumer.client.consumer)
            }
            "settings" | "broker" | "topic" => Settings::of(&cluster.replication),
            _ => return None,
        };
        default_among(&defaults, &path.key)
    }

    /// Applies a reversal of `base` to this scenario, which the fuzzer has drawn from `base` under `profile`.
    ///
    /// # Errors
    /// If this scenario is invalid with the earlier value.
    pub fn with_reversal(
        &self,
        reversal: &Reversal,
        base: &Scenario,
        profile: &Profile,
    ) -> Result<Scenario, LoadError> {
        let mut own = self.file().to_value()?;
        let mut before = base.file_under(profile).to_value()?;
        let mut after = reversal.scenario.file_under(profile).to_value()?;

        for section in SECTIONS {
            let new_tables = tables(&mut after, section);
            let mut own_tables = tables(&mut own, section);
            for (name, old) in tables(&mut before, section) {
                let Some((_, own)) = own_tables.iter_mut().find(|(other, _)| *other == name) else {
                    continue;
                };
                let new = new_tables.iter().find(|(other, _)| *other == name);
                let new = new.map_or(Table::new(), |(_, table)| Table::clone(table));

                own.retain(|key, _| new.contains_key(key) || !old.contains_key(key));
                own.extend(
                    new.into_iter()
                        .filter(|(key, value)| old.get(key) != Some(value)),
                );
            }
        }

        // The search draws its own faults and duration. It keeps the other keys, such as those of links.
        if let (Value::Table(own), Value::Table(before), Value::Table(after)) =
            (&mut own, &before, &after)
        {
            let keys = before.keys().chain(after.keys());
            for key in keys.filter(|key| !SECTIONS.contains(&key.as_str())) {
                if own.get(key) == before.get(key) {
                    own.remove(key);
                    own.extend(after.get(key).map(|value| (key.clone(), value.clone())));
                }
            }
        }

        let file = ScenarioFile::from_value(own)
            .ok_or_else(|| LoadError::in_file(self.name(), "lacks a required key", None))?;
        self.with_file(file)
    }
}

/// Returns Kafka's default for a key of a topic; `None` for another key, or if it is not known.
fn topic_default(path: &TableKey, profile: &Profile) -> Option<SettingValue> {
    if path.section != "topic" {
        return None;
    }
    // A scenario must give a factor, and Kafka's default of 1 replicates nothing.
    if path.key == "replication.factor" {
        return Some(SettingValue {
            text: INTERNAL_REPLICATION_FACTOR.to_string(),
            place: Some("Kafka's own topics".to_owned()),
        });
    }
    default_among(&Settings::of(&profile.defaults), &path.key)
}

/// Returns the one of `defaults` that applies to `key`.
fn default_among(defaults: &Settings, key: &str) -> Option<SettingValue> {
    let (_, default) = defaults
        .0
        .iter()
        .find(|(name, _)| is_default_of(name, key))?;
    Some(SettingValue {
        text: text_of(key, default),
        place: None,
    })
}

/// Whether Kafka has a default for the key.
fn is_kafka_setting(TableKey { section, key, .. }: &TableKey) -> bool {
    match *section {
        // A rack only places a node, and is a part of the cluster's layout.
        _ if key.ends_with(".rack") => false,
        // By default a client is Kafka's own, of the brokers' version.
        _ if key.starts_with("client.") => true,
        "mirror" => {
            [Mirror::CONSUMER, Mirror::PRODUCER]
                .into_iter()
                .any(|prefix| key.starts_with(prefix))
                || kafka::is_connect_setting(key)
        }
        SETTINGS => true,
        // Kafka takes it when a topic is created, and not as a setting of the topic.
        "topic" if key == "replication.factor" => true,
        _ => kafka::is_setting(key),
    }
}

/// Returns a value as Kafka accepts it in a properties file, without a unit.
fn as_property(key: &str, text: &str) -> String {
    match text {
        "unlimited" => i64::MAX.to_string(),
        _ => property_value(key, &text.into()),
    }
}
