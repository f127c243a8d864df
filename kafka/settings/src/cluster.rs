//! Compares the version, the kind of controller, the feature levels and the racks in a user's files with the simulated cluster.
//!
//! The scenario decides these. If the files say something else, that is an unused setting. A *place* is `FILE:LINE`.

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_protocol::controller::ControllerKind;
use isrlab_protocol::profile::{KafkaVersion, MetadataVersion};
use isrlab_scenarios::importer::{VERSION, profile_names};
use isrlab_scenarios::{LoadError, UnusedSetting};
use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;

use super::dump::Section;
use super::entry::{Entry, Source};
use super::names::setting_name;
use super::nodes::{Nodes, RACK, Roles};
use super::value::Value;
use crate::kafka::{ELR, PROTOCOL};

/// The names under which a file states the release of Kafka. They are no settings of Kafka.
const RELEASE_NAMES: [&str; 3] = ["KAFKA_VERSION", "kafka.version", "kafka_version"];

/// A release of Kafka, or a version of the protocol that limits the features of newer brokers.
#[derive(Clone, Debug)]
struct StatedVersion {
    /// `None` if isrlab does not know the version.
    profile: Option<Profile>,
    place: String,
    is_protocol: bool,
}

impl StatedVersion {
    fn new(version: Option<KafkaVersion>, place: String) -> Self {
        let profile = version.and_then(|version| Profile::covering(version, None));
        StatedVersion {
            profile,
            place,
            is_protocol: false,
        }
    }
}

/// A broker whose file names its rack.
#[derive(Clone, Debug)]
struct PlacedBroker {
    id: Option<i32>,
    /// This text may be a secret.
    rack: String,
    place: String,
}

/// The facts about the cluster, collected from all files.
#[derive(Clone, Debug, Default)]
pub(super) struct StatedCluster {
    versions: Vec<StatedVersion>,
    brokers: Vec<PlacedBroker>,
    /// For each kind of controller, a place that configures it. The key is `true` for ZooKeeper and `false` for KRaft.
    controller_files: BTreeMap<bool, String>,
    /// Whether each controller's log says that the ELR is enabled, and where.
    logged_elr: Vec<(bool, String)>,
    /// The highest `metadata.version` in the files, and its place. Finalising only raises it, so a lower one is older.
    level: Option<(MetadataVersion, String)>,
}

/// Returns the numbers of a version of the protocol: `3.9` for `3.9-IV0`.
fn numbers_of(version: &str) -> &str {
    version
        .split_once("-IV")
        .map_or(version, |(numbers, _)| numbers)
}

/// Returns the release of Kafka that a text such as `3.9.1`, `3.9-IV0` or `7.9.0-ccs` stands for; `None` if no profile
/// covers it.
pub(super) fn release_of(text: &str) -> Option<KafkaVersion> {
    let confluent = text.strip_suffix("-ccs").or(text.strip_suffix("-ce"));
    let release = match confluent {
        Some(numbers) => series_in_confluent_platform(numbers)?,
        None => KafkaVersion::from_name(numbers_of(text))?,
    };
    Profile::covering(release, None).map(|_| release)
}

/// Returns the series of Kafka in a release of Confluent Platform from 5.0 on. Their patch numbers do not correspond.
fn series_in_confluent_platform(numbers: &str) -> Option<KafkaVersion> {
    let (major, minor) = numbers.split('.').map(str::parse::<u8>).next_tuple()?;
    let minor = u32::from(minor.ok()?);
    match major.ok()? {
        5 => Some(KafkaVersion::new(2, minor)),
        6 => Some(KafkaVersion::new(2, minor + 6)),
        major @ 7.. => Some(KafkaVersion::new(u32::from(major) - 4, minor)),
        _ => None,
    }
}

/// Whether a version of the protocol, such as `3.9-IV0`, belongs to the same series as a `release`.
pub(super) fn is_in_series(protocol: &str, release: Option<KafkaVersion>) -> bool {
    let series = KafkaVersion::from_name(numbers_of(protocol)).map(KafkaVersion::series);
    series.is_some() && series == release.map(KafkaVersion::series)
}

impl StatedCluster {
    /// Removes the entries that state the release, and records the last. Returns whether there was one.
    pub(super) fn take_release(&mut self, entries: &mut Vec<Entry>, file: &str) -> bool {
        let releases = entries.extract_if(.., |entry| RELEASE_NAMES.contains(&entry.name.as_str()));
        let Some(entry) = releases.last() else {
            return false;
        };
        self.add_version(release_of(&entry.value), entry.place(file));
        true
    }

    /// Records the version of the protocol that someone has given to a node. Returns whether there is one.
    pub(super) fn add_protocol(&mut self, section: &Section, file: &str) -> bool {
        let is_chosen = |entry: &&Entry| !entry.value.is_empty() && !entry.is_default;
        let Some(protocol) = section.entry(PROTOCOL).filter(is_chosen) else {
            return false;
        };
        self.versions.push(StatedVersion {
            is_protocol: true,
            ..StatedVersion::new(release_of(&protocol.value), protocol.place(file))
        });
        true
    }

    /// Records the kinds of controller and the racks of all nodes.
    pub(super) fn add_nodes(&mut self, nodes: &Nodes) {
        for node in &nodes.list {
            if let Some(roles) = &node.layout.roles {
                let first = self
                    .controller_files
                    .entry(roles.value == Roles::WithZooKeeper);
                first.or_insert_with(|| roles.place.clone());
            }
            if let Some(rack) = node
                .layout
                .rack
                .as_ref()
                .filter(|_| node.roles.has_broker())
            {
                self.brokers.push(PlacedBroker {
                    id: node.id,
                    rack: rack.value.clone(),
                    place: rack.place.clone(),
                });
            }
        }
    }

    /// Records a version. `None` stands for a version that isrlab does not know.
    pub(super) fn add_version(&mut self, version: Option<KafkaVersion>, place: String) {
        self.versions.push(StatedVersion::new(version, place));
    }

    pub(super) fn add_elr(&mut self, has_elr: bool, place: String) {
        self.logged_elr.push((has_elr, place));
    }

    pub(super) fn add_level(&mut self, level: MetadataVersion, place: String) {
        self.level = self.level.take().max(Some((level, place)));
    }

    /// Removes `metadata.version` from the `entries` of a file, and records it. Returns whether there was one.
    pub(super) fn take_level(
        &mut self,
        entries: &mut Vec<Entry>,
        file: &str,
    ) -> Result<bool, LoadError> {
        let key = MetadataVersion::KEY;
        let levels = entries.extract_if(.., |entry| setting_name(&entry.name) == key);
        let Some(entry) = levels.last() else {
            return Ok(false);
        };
        let level = MetadataVersion::parse(entry.value.trim()).ok_or_else(|| {
            entry.invalid(
                file,
                key,
                "a release such as 3.9, or a level such as 3.9-IV0".into(),
            )
        })?;
        self.add_level(level, entry.place(file));
        Ok(true)
    }

    /// Returns the feature levels to simulate. There are none if one of the `profiles` cannot have them, because
    /// [`Self::other_versions`] or the kind of controller then differs too.
    pub(super) fn feature_levels(&self, profiles: &[Profile]) -> Vec<Value> {
        let is_possible = |(level, _): &&(MetadataVersion, String)| {
            let mut changed = profiles
                .iter()
                .map(|profile| profile.with_metadata_version(*level));
            self.versions.is_empty() || changed.all(|profile| profile.is_some())
        };
        let Some((level, place)) = self.level.as_ref().filter(is_possible) else {
            return Vec::new();
        };
        let value = |name: &str, text: String, place: &str| Value {
            name: name.to_owned(),
            text,
            place: place.to_owned(),
            source: Source::Logged,
            is_default: false,
        };

        let mut values = vec![value(MetadataVersion::KEY, level.to_string(), place)];
        // With these levels, only an operator can have enabled the ELR.
        if (MetadataVersion::ELR_POSSIBLE..MetadataVersion::ELR_BY_DEFAULT).contains(level) {
            let enabled = self.logged_elr.iter().find(|(has_elr, _)| *has_elr);
            values.extend(enabled.map(|(_, place)| value(ELR, "1".to_owned(), place)));
        }
        values
    }

    /// Reports a log that contradicts the ELR in all `simulated` profiles that can have it.
    pub(super) fn other_elr(&self, simulated: &[Profile]) -> Option<UnusedSetting> {
        let supporting = simulated.iter().filter(|profile| profile.supports_elr());
        let has_elr = supporting.map(Profile::has_elr).all_equal_value().ok()?;
        let mut logs = self.logged_elr.iter();
        let (_, place) = logs.find(|(is_enabled, _)| *is_enabled != has_elr)?;
        let reason = "the controller has logged that feature level";
        Some(elr_difference(!has_elr, place, reason))
    }

    /// Whether the brokers use ZooKeeper instead of KRaft; `None` if the files do not say, or disagree.
    fn has_zookeeper(&self) -> Option<bool> {
        self.controller_files.keys().copied().exactly_one().ok()
    }

    /// Returns the mismatch of each kind of controller in the files, paired with `true` for ZooKeeper.
    pub(super) fn other_controllers(
        &self,
        profiles: &[Profile],
    ) -> impl Iterator<Item = (bool, UnusedSetting)> {
        let kinds = self.controller_files.iter();
        kinds.filter_map(|(&kind, file)| Some((kind, self.other_controller(kind, file, profiles)?)))
    }

    /// Reports a mismatch if `file` configures ZooKeeper and any of the `profiles` simulates KRaft, or the reverse.
    ///
    /// The report suggests the profile for the brokers' release, or else the newest profile with the file's kind of controller.
    fn other_controller(
        &self,
        has_zookeeper: bool,
        file: &str,
        profiles: &[Profile],
    ) -> Option<UnusedSetting> {
        use ControllerKind::{Kraft, ZooKeeper};
        let (name, controller, wanted, simulated) = if has_zookeeper {
            ("zookeeper.connect", ZooKeeper, "ZooKeeper", "KRaft")
        } else {
            ("process.roles", Kraft, "KRaft", "ZooKeeper")
        };
        let others = profile_names(profiles, |profile| {
            profile.controller.has_zookeeper() != has_zookeeper
        })?;

        if self.has_zookeeper().is_none() {
            let reason = "the files have nodes with ZooKeeper and nodes with KRaft, and a migration from ZooKeeper is not simulated";
            return Some(UnusedSetting::overruled(name, file, reason));
        }

        let suggested = match self.profile(Some(has_zookeeper)) {
            Some(profile) if profile.controller.has_zookeeper() == has_zookeeper => profile,
            _ => Profile::latest(
                self.profile(None).and_then(|own| own.version),
                Some(controller),
            ),
        };

        let reason = format!(
            "the settings are for {wanted}, but {simulated} is simulated under {others}; use a profile such as --profile {}",
            suggested.name()
        );
        Some(UnusedSetting::overruled(name, file, reason))
    }

    /// Returns the profile of each known release.
    fn releases(&self) -> impl Iterator<Item = &Profile> {
        let releases = self.versions.iter().filter(|version| !version.is_protocol);
        releases.filter_map(|version| version.profile.as_ref())
    }

    /// Returns the profile of the first known release, with ZooKeeper if the files use it and the version has it.
    fn profile(&self, has_zookeeper: Option<bool>) -> Option<Profile> {
        Some(with_controller(self.releases().next()?, has_zookeeper))
    }

    /// Reports each version that none of the `simulated` profiles has.
    pub(super) fn other_versions(&self, simulated: &[Profile]) -> Vec<UnusedSetting> {
        // The kind of controller has its own report.
        let is_simulated = |profile: &Profile| {
            simulated
                .iter()
                .any(|other| other.version == profile.version)
        };

        let mut unused = Vec::new();
        // A protocol only says that the brokers are at least that new.
        let is_pinned = |protocol: &Profile| {
            self.releases()
                .all(|release| release.version != protocol.version)
                && simulated
                    .iter()
                    .any(|other| other.version > protocol.version)
        };
        for StatedVersion {
            profile,
            place,
            is_protocol,
        } in &self.versions
        {
            let reason = match profile {
                None => "it is not a version of Kafka that isrlab knows".to_owned(),
                Some(profile) if is_simulated(profile) => continue,
                Some(profile) if *is_protocol && is_pinned(profile) => format!(
                    "{PROTOCOL} keeps newer brokers on an older protocol, which is not simulated"
                ),
                Some(_) if !self.releases().map(|release| release.version).all_equal() => {
                    "the files name several versions, but all simulated nodes have one".to_owned()
                }
                Some(profile) => format!(
                    "the file names another version than {}; use --profile {}",
                    simulated
                        .iter()
                        .map(Profile::base_name)
                        .unique()
                        .join(" or "),
                    with_controller(profile, self.has_zookeeper()).name()
                ),
            };
            unused.push(UnusedSetting::overruled(VERSION, place, reason));
        }

        unused
            .into_iter()
            .unique_by(|setting| setting.reason.clone())
            .collect()
    }

    /// Warns if the files group brokers into racks differently from the scenario, whose brokers are `simulated`. The
    /// names of the racks do not matter.
    pub(super) fn other_racks(&self, simulated: &[BrokerSpec]) -> Option<UnusedSetting> {
        let place = &self.brokers.first()?.place;

        // Either all simulated brokers have a rack, or none.
        let difference = if simulated[0].rack.is_none() {
            self.grouping_racks()
        } else if let Some(racks) = self.simulated_racks(simulated) {
            self.differing_pair(&racks)
        } else {
            self.differing_sizes(simulated)
        }?;

        let reason = format!("{difference}; give each [[broker]] its broker.rack");
        Some(UnusedSetting::overruled(RACK, place, reason))
    }

    /// Describes racks that the scenario lacks, if they group the brokers. One rack for all brokers, or one for
    /// each, places replicas as no racks do.
    fn grouping_racks(&self) -> Option<String> {
        let sizes = self.rack_sizes();
        let has_groups = sizes.len() > 1 && sizes[0] > 1;
        has_groups.then(|| "some brokers share a rack, and the scenario has no racks".to_owned())
    }

    /// Returns the simulated rack of each broker of the files; `None` unless the scenario has all their ids.
    fn simulated_racks<'a>(&self, simulated: &'a [BrokerSpec]) -> Option<Vec<(i32, &'a str)>> {
        let with_rack = |stated: &PlacedBroker| {
            let broker = simulated
                .iter()
                .find(|broker| Some(broker.id) == stated.id)?;
            Some((broker.id, broker.rack.as_deref()?))
        };
        self.brokers.iter().map(with_rack).collect()
    }

    /// Describes two brokers that share a rack either in the files or in the scenario, but not in both.
    fn differing_pair(&self, simulated_racks: &[(i32, &str)]) -> Option<String> {
        let brokers = self.brokers.iter().zip(simulated_racks);
        for [
            (first, (first_id, first_rack)),
            (second, (second_id, second_rack)),
        ] in brokers.array_combinations()
        {
            let is_shared_in_files = first.rack == second.rack;
            if is_shared_in_files == (first_rack == second_rack) {
                continue;
            }

            let places = if is_shared_in_files {
                "the files, but not in the scenario"
            } else {
                "the scenario, but not in the files"
            };
            return Some(format!(
                "brokers {first_id} and {second_id} share a rack in {places}"
            ));
        }
        None
    }

    /// Describes the numbers of brokers in the racks, if those of the files do not fit into those of the scenario.
    fn differing_sizes(&self, simulated: &[BrokerSpec]) -> Option<String> {
        let stated_sizes = self.rack_sizes();
        let simulated_sizes = group_sizes(simulated.iter().flat_map(|broker| &broker.rack));

        // The files may describe only some of the brokers.
        let fits = stated_sizes.len() <= simulated_sizes.len()
            && stated_sizes
                .iter()
                .zip(&simulated_sizes)
                .all(|(stated, simulated)| stated <= simulated);
        (!fits).then(|| {
            format!(
                "the racks have {} brokers in the files, and {} in the scenario",
                stated_sizes.iter().join(" + "),
                simulated_sizes.iter().join(" + ")
            )
        })
    }

    /// Returns the number of brokers in each rack of the files, the largest first.
    fn rack_sizes(&self) -> Vec<usize> {
        group_sizes(self.brokers.iter().map(|broker| &broker.rack))
    }
}

/// Reports that the cluster has the ELR or lacks it, unlike the simulation. The file at `place` shows that.
pub(super) fn elr_difference(is_enabled: bool, place: &str, reason: &str) -> UnusedSetting {
    let statement = if is_enabled {
        "the ELR is on in the cluster, but off in the simulation"
    } else {
        "the ELR is off in the cluster, but on in the simulation"
    };
    let remedy = format!("--set {ELR}={}", u8::from(is_enabled));
    UnusedSetting::overruled(ELR, place, reason).differing(statement.to_owned(), remedy)
}

/// Returns how often each name occurs, the most frequent first.
fn group_sizes<'a>(names: impl Iterator<Item = &'a String>) -> Vec<usize> {
    let counts = names.sorted().dedup_with_count().map(|(count, _)| count);
    counts.sorted().rev().collect()
}

/// Returns the profile of the same version with ZooKeeper, if the files use it and there is one.
fn with_controller(profile: &Profile, has_zookeeper: Option<bool>) -> Profile {
    let with_zookeeper = profile
        .version
        .filter(|_| has_zookeeper == Some(true))
        .and_then(|version| Profile::covering(version, Some(ControllerKind::ZooKeeper)));
    with_zookeeper.unwrap_or_else(|| profile.clone())
}
