//! Finds the version of Kafka and the number of brokers in a user's files.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::protocol::Profile;
use itertools::Itertools;

use super::release::{is_broker_image, profile_of, split_image};
use super::{BROKERS, UnusedSetting, VERSION};

/// The paths below a YAML mapping that a [`Component`] stores.
pub(super) const KEYS: [&str; 20] = [
    "broker.replicaCount",
    "brokers",
    "clusterImage",
    "controller.controllerOnly",
    "controller.replicaCount",
    "image",
    "image.application",
    "image.name",
    "image.repository",
    "image.tag",
    "image.version",
    "imageTag",
    "kafkaVersion",
    "kafka_version",
    "kind",
    "metadataVersion",
    "replicaCount",
    "replicas",
    "spec.replicas",
    "version",
];

/// The environment variable with the version of Kafka.
pub(super) const VERSION_VARIABLE: &str = "KAFKA_VERSION";

/// A text in a file. It may be a secret.
#[derive(Clone)]
pub(super) struct Value {
    pub text: String,
    pub file: String,
    pub line: usize,
}

impl Value {
    fn place(&self) -> String {
        format!("{}:{}", self.file, self.line)
    }
}

/// A version as a file states it.
struct Version<'a> {
    source: &'a Value,
    /// The image whose numbering the tag follows; `None` for a bare version.
    repository: Option<&'a str>,
    tag: &'a str,
}

impl<'a> Version<'a> {
    fn bare(source: &'a Value) -> Self {
        Version {
            source,
            repository: None,
            tag: &source.text,
        }
    }
}

/// A mapping that may describe brokers: a service, a container, a chart or a resource.
#[derive(Clone, Default)]
pub(super) struct Component {
    /// By the paths in [`KEYS`], or by [`VERSION_VARIABLE`].
    pub values: BTreeMap<&'static str, Value>,
    /// Its `node.id` or `broker.id`.
    pub node_id: Option<String>,
    /// The tag of its image comes from [`VERSION_VARIABLE`], so it is a version of Kafka for any image.
    pub has_kafka_tag: bool,
    /// Its own key is a broker's name, such as `kafka`.
    pub is_named_kafka: bool,
    /// It is where a Helm chart of Kafka would have its values.
    pub is_chart: bool,
    /// It is a service of Compose.
    pub is_service: bool,
    /// It has a setting that only brokers have.
    pub has_settings: bool,
    /// Whether its roles include `broker`; `None` if it lists no roles.
    pub has_broker_role: Option<bool>,
    /// The files that contribute to it.
    pub files: BTreeSet<String>,
}

impl Component {
    /// Applies the mapping at the same path in a later file.
    pub(super) fn merge(&mut self, later: Component) {
        if !later.values.is_empty() {
            self.files.extend(later.files);
        }
        self.values.extend(later.values);
        self.is_named_kafka |= later.is_named_kafka;
        self.is_chart |= later.is_chart;
        self.is_service |= later.is_service;
        self.has_settings |= later.has_settings;
        self.has_broker_role = later.has_broker_role.or(self.has_broker_role);
    }

    fn first(&self, keys: &[&str]) -> Option<&Value> {
        keys.iter()
            .filter_map(|&key| self.values.get(key))
            .find(|value| !value.text.is_empty())
    }

    fn text(&self, key: &str) -> &str {
        self.values.get(key).map_or("", |value| &value.text)
    }

    fn is_kafka_chart(&self) -> bool {
        let has_nodes = self
            .first(&["controller.replicaCount", "broker.replicaCount"])
            .is_some();
        let has_image = is_broker_image(self.text("image.repository"));
        self.is_named_kafka || self.is_chart && (self.has_settings || has_nodes || has_image)
    }

    fn image(&self) -> Option<&Value> {
        self.first(&[
            "image",
            "image.repository",
            "image.name",
            "image.application",
            "clusterImage",
        ])
    }

    /// Returns the versions that its keys and its environment name.
    fn versions(&self) -> impl Iterator<Item = Version<'_>> {
        let declared = self.declared_version();
        // In a client, the variable selects a protocol.
        let runs_kafka = declared.is_some() || self.has_settings || self.is_named_kafka;
        let variable = self.first(&[VERSION_VARIABLE]).filter(|_| runs_kafka);
        declared.into_iter().chain(variable.map(Version::bare))
    }

    fn declared_version(&self) -> Option<Version<'_>> {
        let own = self.first(&["version"]).filter(|_| self.is_kafka_chart());
        let explicit = own
            .filter(|_| self.is_named_kafka)
            .or(self.first(&["kafkaVersion", "kafka_version"]));
        if let Some(source) = explicit {
            return Some(Version::bare(source));
        }

        // A `version` at the top may be that of the chart, so any tag takes precedence.
        let tag = self.first(&["image.tag", "image.version", "imageTag"]);
        let Some(image) = self.image() else {
            return tag
                .filter(|_| self.is_kafka_chart())
                .or(own)
                .map(Version::bare);
        };
        let (repository, own_tag) = split_image(&image.text);
        let tag = tag.or(own.filter(|_| own_tag == "latest"));

        let is_known = is_broker_image(repository);
        (is_known || self.has_settings).then_some(Version {
            source: tag.unwrap_or(image),
            repository: (is_known || !self.has_kafka_tag).then_some(repository),
            tag: tag.map_or(own_tag, |tag| &tag.text),
        })
    }

    fn is_pool(&self) -> bool {
        self.text("kind") == "KafkaNodePool"
    }

    /// Returns the values whose sum is its number of brokers.
    fn sizes(&self) -> Vec<&Value> {
        if self.is_pool() && self.has_broker_role == Some(true) || self.text("kind") == "Kafka" {
            return Vec::from_iter(self.first(&["spec.replicas"]));
        }
        if !self.is_kafka_chart() {
            return Vec::new();
        }

        let is_combined = self.text("controller.controllerOnly") != "true";
        let combined = self
            .first(&["controller.replicaCount"])
            .filter(|_| is_combined);
        let brokers = self.first(&["broker.replicaCount", "replicaCount", "replicas", "brokers"]);
        brokers.into_iter().chain(combined).collect()
    }
}

/// The versions and the size of the user's cluster, each with its `FILE:LINE`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deployment {
    /// `None` for a version that cannot be read or has no profile.
    versions: Vec<(Option<Profile>, String)>,
    /// The versions of the protocol or the metadata. They limit the features of newer brokers.
    feature_levels: Vec<(Profile, String)>,
    brokers: Option<(usize, String)>,
    /// The files that state any of this.
    pub(super) files: BTreeSet<String>,
}

impl Deployment {
    pub(super) fn add(&mut self, components: &[Component]) {
        self.add_versions(components);
        self.add_brokers(components);
    }

    /// Records a version of the protocol or the metadata, such as `3.9-IV0`, if it has a profile.
    pub(super) fn add_feature_level(&mut self, version: &str, place: &str) {
        self.feature_levels
            .extend(profile_of(None, version).map(|profile| (profile, place.to_owned())));
    }

    fn add_versions(&mut self, components: &[Component]) {
        // A container that only runs Kafka's tools has a broker's image too, but no settings.
        let is_broker =
            |component: &Component| component.has_settings || component.is_kafka_chart();
        let has_broker = components
            .iter()
            .any(|component| is_broker(component) && component.versions().next().is_some());
        for component in components {
            if let Some(level) = component.first(&["metadataVersion"]) {
                self.files.insert(level.file.clone());
                self.add_feature_level(&level.text, &level.place());
            }
            if has_broker && !is_broker(component) {
                continue;
            }

            for version in component.versions() {
                self.files.extend(component.files.clone());
                if version.tag != "latest" {
                    let profile = profile_of(version.repository, version.tag);
                    self.versions.push((profile, version.source.place()));
                }
            }
        }
        self.versions.sort_by(|left, right| left.1.cmp(&right.1));
    }

    fn add_brokers(&mut self, components: &[Component]) {
        // Strimzi ignores `spec.kafka.replicas` if there are pools.
        let has_pools = components.iter().any(Component::is_pool);
        let mut sizes = Vec::new();
        for component in components
            .iter()
            .filter(|component| component.is_pool() == has_pools)
        {
            for value in component.sizes() {
                if let Ok(size) = value.text.parse::<u16>() {
                    self.files.extend(component.files.clone());
                    sizes.push((usize::from(size), value.place()));
                }
            }
        }

        // A single service may stand for all brokers, as a `server.properties` does.
        let services = components
            .iter()
            .filter(|service| {
                service.is_service && service.has_settings && service.has_broker_role != Some(false)
            })
            .map(|service| Some((1, service.first(&["image"])?.place())));
        let services: Option<Vec<_>> = services.collect();
        sizes.extend(
            services
                .filter(|services| services.len() > 1)
                .unwrap_or_default(),
        );

        let total = sizes.iter().map(|(size, _)| size).sum();
        if total > 0 {
            self.brokers = sizes.into_iter().map(|(_, place)| (total, place)).min();
        }
    }

    /// Returns the profile of the oldest version, and its place.
    pub(super) fn profile(&self, has_zookeeper: Option<bool>) -> Option<(Profile, &str)> {
        let known = self
            .versions
            .iter()
            .filter_map(|(profile, place)| Some((profile.as_ref()?, place)));
        let (profile, place) =
            known.min_by_key(|(profile, _)| Profile::all().position(|other| other == **profile))?;
        Some((with_controller(profile, has_zookeeper), place))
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
                .any(|other| other.base_name().trim_end_matches("-zk") == profile.name())
        };

        let mut unused = Vec::new();
        for (profile, place) in &self.versions {
            let reason = match profile {
                None => "it is not a version of Kafka that isrlab knows; choose a --profile, and add --allow version".to_owned(),
                Some(profile) if is_simulated(profile) => continue,
                Some(profile) => format!(
                    "the file names another version than {}; use --profile {}",
                    simulated.iter().map(Profile::base_name).unique().join(" or "),
                    with_controller(profile, has_zookeeper).name()
                ),
            };
            unused.push(UnusedSetting::new(VERSION, place, &reason));
        }

        for (profile, place) in &self.feature_levels {
            if !is_simulated(profile) {
                let name = with_controller(profile, has_zookeeper).name().to_owned();
                let reason = format!(
                    "the file limits the brokers to the features of another version; try --profile {name}"
                );
                unused.push(UnusedSetting::new(VERSION, place, &reason));
            }
        }
        unused
            .into_iter()
            .unique_by(|setting| setting.reason.clone())
            .collect()
    }

    /// Reports the number of brokers if it is not among the `simulated` numbers.
    pub(crate) fn other_size(
        &self,
        simulated: impl Iterator<Item = usize>,
    ) -> Option<UnusedSetting> {
        let (brokers, place) = self.brokers.as_ref()?;
        let simulated = BTreeSet::from_iter(simulated);
        let reason = format!(
            "the number of brokers is {brokers} in the files, and {} in the scenario",
            simulated.iter().join(" or ")
        );
        (!simulated.contains(brokers)).then(|| UnusedSetting::new(BROKERS, place, &reason))
    }
}

/// Returns the profile of the same version with ZooKeeper, if the files use it and there is one.
fn with_controller(profile: &Profile, has_zookeeper: Option<bool>) -> Profile {
    let name = format!("{}-zk", profile.name());
    Profile::all()
        .find(|other| has_zookeeper == Some(true) && other.name() == name)
        .unwrap_or_else(|| profile.clone())
}
