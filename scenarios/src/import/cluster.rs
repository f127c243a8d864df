//! Compares the version, the racks and the number of replicas in a user's files with the simulated cluster.
//!
//! The scenario decides these. If the files say something else, that is an unused setting. A *place* is `FILE:LINE`.

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_protocol::controller::ControllerKind;
use isrlab_protocol::profile::KafkaVersion;
use isrlab_sim::spec::{BrokerSpec, TopicSpec};
use itertools::Itertools;

use super::java::{Entry, Source};
use super::{UnusedSetting, is_settings_key};

/// The name of an unused version, for `--allow`.
pub(crate) const VERSION: &str = "version";
const RACK: &str = "broker.rack";
pub(super) const FACTOR: &str = "default.replication.factor";
pub(super) const PROTOCOL: &str = "inter.broker.protocol.version";

/// The names under which a file states the release of Kafka. They are no settings of Kafka.
const RELEASE_NAMES: [&str; 3] = ["KAFKA_VERSION", "kafka.version", "kafka_version"];

/// A release of Kafka, or a version of the protocol that limits the features of newer brokers.
#[derive(Clone, Debug)]
struct StatedVersion {
    /// `None` if isrlab does not know the version.
    profile: Option<Profile>,
    place: String,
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
pub(crate) struct StatedCluster {
    versions: Vec<StatedVersion>,
    brokers: Vec<PlacedBroker>,
    /// Each `default.replication.factor` with its place; `None` if it is no number.
    replication_factors: Vec<(Option<usize>, String)>,
    /// The simulated settings in the files of each node, by their names. A key is the node's group and its id.
    own_settings: BTreeMap<(NodeGroup, i32), BTreeMap<String, StatedValue>>,
    /// The values of the simulated settings in the files without a node's id. They are for all nodes.
    shared_settings: BTreeMap<String, String>,
}

/// Nodes whose files should list the same settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum NodeGroup {
    /// The nodes with this value of `process.roles`.
    Roles(String),
    /// The brokers for which `kafka-configs` lists only the dynamic settings.
    Dynamic,
}

/// The value of a simulated setting in the file of one node.
#[derive(Clone, Debug)]
struct StatedValue {
    /// This text may be a secret.
    text: String,
    place: String,
}

/// Returns the numbers of a version of the protocol: `3.9` for `3.9-IV0`.
pub(super) fn numbers_of(version: &str) -> &str {
    version
        .split_once("-IV")
        .map_or(version, |(numbers, _)| numbers)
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
        self.add_version(entry.value.as_str(), format!("{file}:{}", entry.line));
        true
    }

    /// Reads the settings of the node with this `id`. Returns whether they have anything to compare.
    pub(super) fn add_node(
        &mut self,
        id: Option<i32>,
        entries: &BTreeMap<&str, &Entry>,
        file: &str,
    ) -> bool {
        let is_chosen =
            |entry: &&&Entry| !entry.value.is_empty() && entry.source != Source::Default;
        let entry = |name| entries.get(name).filter(is_chosen);
        let place = |entry: &Entry| format!("{file}:{}", entry.line);

        let protocol = entry(PROTOCOL);
        if let Some(protocol) = protocol {
            self.add_version(&protocol.value, place(protocol));
        }

        let factor = entry(FACTOR);
        self.replication_factors
            .extend(factor.map(|factor| (factor.value.parse().ok(), place(factor))));

        let roles = entry("process.roles").map_or("broker", |roles| &roles.value);
        let simulated = entries
            .values()
            .filter(|entry| is_settings_key(&entry.name));
        if let Some(id) = id {
            let is_dynamic = entries.values().all(|entry| entry.source.is_dynamic());
            let group = if is_dynamic {
                NodeGroup::Dynamic
            } else {
                NodeGroup::Roles(roles.to_owned())
            };
            let own = self.own_settings.entry((group, id)).or_default();
            for entry in simulated {
                let text = entry.value.clone();
                let place = place(entry);
                own.insert(entry.name.clone(), StatedValue { text, place });
            }
        } else {
            let values = simulated.map(|entry| (entry.name.clone(), entry.value.clone()));
            self.shared_settings.extend(values);
        }

        let is_broker = roles.contains("broker");
        let rack = entry(RACK).filter(|_| is_broker);
        if let Some(rack) = rack {
            self.brokers.push(PlacedBroker {
                id,
                rack: rack.value.clone(),
                place: place(rack),
            });
        }
        protocol.is_some() || factor.is_some() || rack.is_some()
    }

    /// Records a version such as `3.9.1` or `3.9-IV0`.
    fn add_version(&mut self, text: &str, place: String) {
        let profile = Profile::covering_name(numbers_of(text));
        self.versions.push(StatedVersion { profile, place });
    }

    /// Returns the profile of the first known version, with ZooKeeper if the files use it and the version has it.
    pub(super) fn profile(&self, has_zookeeper: Option<bool>) -> Option<Profile> {
        let profile = self
            .versions
            .iter()
            .find_map(|version| version.profile.as_ref())?;
        Some(with_controller(profile, has_zookeeper))
    }

    /// Reports each version that none of the `simulated` profiles has.
    pub(super) fn other_versions(
        &self,
        simulated: &[Profile],
        has_zookeeper: Option<bool>,
    ) -> Vec<UnusedSetting> {
        // The kind of controller has its own report.
        let is_simulated = |profile: &Profile| {
            simulated
                .iter()
                .any(|other| other.version == profile.version)
        };

        let mut unused = Vec::new();
        for StatedVersion { profile, place } in &self.versions {
            let reason = match profile {
                None => "it is not a version of Kafka that isrlab knows".to_owned(),
                Some(profile) if is_simulated(profile) => continue,
                Some(profile) => format!(
                    "the file names another version than {}; use --profile {}",
                    simulated
                        .iter()
                        .map(Profile::base_name)
                        .unique()
                        .join(" or "),
                    with_controller(profile, has_zookeeper).name()
                ),
            };
            unused.push(UnusedSetting::new(VERSION, place, &reason));
        }

        unused
            .into_iter()
            .unique_by(|setting| setting.reason.clone())
            .collect()
    }

    /// Reports each setting that one node has, and another node of the same group lacks.
    pub(crate) fn partial_settings(&self) -> Vec<UnusedSetting> {
        let mut partial = Vec::new();
        for ((group, _), settings) in &self.own_settings {
            for (name, StatedValue { text, place }) in settings {
                let lacking = self.own_settings.iter().find(|((other_group, _), other)| {
                    other_group == group && !other.contains_key(name)
                });
                let shared = self.shared_settings.get(name);
                if let Some(((_, id), _)) = lacking
                    && !shared.is_some_and(|shared| shared.eq_ignore_ascii_case(text))
                {
                    let reason = format!(
                        "the file of node {id} lacks it, but all simulated brokers share their settings"
                    );
                    partial.push(UnusedSetting::new(name, place, &reason));
                }
            }
        }
        partial
            .into_iter()
            .unique_by(|setting| setting.name.clone())
            .collect()
    }

    /// Reports a `default.replication.factor` that one of the topics does not have. It changes no topic.
    pub(crate) fn other_factor(&self, topics: &[TopicSpec]) -> Option<UnusedSetting> {
        let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
        let differs = |factor: Option<usize>| {
            partitions().any(|partition| Some(partition.replicas.len()) != factor)
        };
        let (_, place) = self
            .replication_factors
            .iter()
            .find(|(factor, _)| differs(*factor))?;
        let reason = "a topic of the scenario has another number of replicas";
        Some(UnusedSetting::new(FACTOR, place, reason))
    }

    /// Warns if the files group brokers into racks differently from the scenario, whose brokers are `simulated`. The
    /// names of the racks do not matter.
    pub(crate) fn other_racks(&self, simulated: &[BrokerSpec]) -> Option<UnusedSetting> {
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
        Some(UnusedSetting::new(RACK, place, &reason))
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
        // Several files may describe the same broker.
        let distinct = self
            .brokers
            .iter()
            .unique_by(|broker| (broker.id.ok_or(&broker.place), &broker.rack));
        group_sizes(distinct.map(|broker| &broker.rack))
    }
}

/// Returns how often each name occurs, the most frequent first.
fn group_sizes<'a>(names: impl Iterator<Item = &'a String>) -> Vec<usize> {
    let counts = names.sorted().dedup_with_count().map(|(count, _)| count);
    counts.sorted().rev().collect()
}

/// Returns the profile of the same version with ZooKeeper, if the files use it and there is one.
pub(super) fn with_controller(profile: &Profile, has_zookeeper: Option<bool>) -> Profile {
    let with_zookeeper = profile
        .version
        .filter(|_| has_zookeeper == Some(true))
        .and_then(|version| Profile::covering(version, Some(ControllerKind::ZooKeeper)));
    with_zookeeper.unwrap_or_else(|| profile.clone())
}
