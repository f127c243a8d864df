//! Finds the version of Kafka and the number of brokers in a user's files.
//!
//! The YAML reader stores each mapping that may describe brokers as a [`Component`]. A Compose service with
//! `image: apache/kafka:3.9.0` is an example. [`Deployment`] combines the components of all files, and reports
//! where they differ from the simulated cluster.
//!
//! A *chart* is the values of a Helm chart. A *pool* is a `KafkaNodePool` of Strimzi. A *place* is `FILE:LINE`.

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
    /// The values at the paths in [`KEYS`], and that of [`VERSION_VARIABLE`].
    pub values: BTreeMap<&'static str, Value>,
    /// The `node.id` or `broker.id` among its settings.
    pub node_id: Option<String>,
    /// Whether the image's tag comes from [`VERSION_VARIABLE`]. The tag is then a version of Kafka for any image.
    pub has_kafka_tag: bool,
    /// Whether the mapping's own key is a broker's name, such as `kafka`.
    pub is_named_kafka: bool,
    /// Whether the mapping is where a Helm chart of Kafka would have its values.
    pub is_chart: bool,
    /// Whether the mapping is a service of Compose.
    pub is_service: bool,
    /// Whether the mapping has a setting that only brokers have.
    pub has_settings: bool,
    /// Whether the roles include `broker`; `None` if the mapping lists no roles.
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

    /// Returns the value of the first of `keys` that is present and not empty.
    fn first(&self, keys: &[&str]) -> Option<&Value> {
        keys.iter()
            .filter_map(|&key| self.values.get(key))
            .find(|value| !value.text.is_empty())
    }

    fn text(&self, key: &str) -> &str {
        self.values.get(key).map_or("", |value| &value.text)
    }

    /// Whether the mapping's name or content shows that it describes Kafka itself.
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
        let variable = if runs_kafka {
            self.first(&[VERSION_VARIABLE])
        } else {
            None
        };
        declared.into_iter().chain(variable.map(Version::bare))
    }

    /// Returns the version that a key or the tag of the image states.
    fn declared_version(&self) -> Option<Version<'_>> {
        let explicit = if self.is_named_kafka {
            self.first(&["version", "kafkaVersion", "kafka_version"])
        } else {
            self.first(&["kafkaVersion", "kafka_version"])
        };
        if let Some(source) = explicit {
            return Some(Version::bare(source));
        }

        // A `version` at the top may be that of the chart, so any tag takes precedence.
        let mut separate_tag = self.first(&["image.tag", "image.version", "imageTag"]);
        let Some(image) = self.image() else {
            if !self.is_kafka_chart() {
                return None;
            }
            return separate_tag.or(self.first(&["version"])).map(Version::bare);
        };
        let (repository, image_tag) = split_image(&image.text);
        if separate_tag.is_none() && image_tag == "latest" && self.is_kafka_chart() {
            separate_tag = self.first(&["version"]);
        }

        let is_known_image = is_broker_image(repository);
        if !is_known_image && !self.has_settings {
            return None;
        }
        let has_image_numbering = is_known_image || !self.has_kafka_tag;
        Some(Version {
            source: separate_tag.unwrap_or(image),
            repository: has_image_numbering.then_some(repository),
            tag: separate_tag.map_or(image_tag, |tag| &tag.text),
        })
    }

    fn is_pool(&self) -> bool {
        self.text("kind") == "KafkaNodePool"
    }

    /// Returns the values whose sum is its number of brokers.
    fn sizes(&self) -> Vec<&Value> {
        let is_broker_pool = self.is_pool() && self.has_broker_role == Some(true);
        if is_broker_pool || self.text("kind") == "Kafka" {
            return Vec::from_iter(self.first(&["spec.replicas"]));
        }
        if !self.is_kafka_chart() {
            return Vec::new();
        }

        let brokers = self.first(&["broker.replicaCount", "replicaCount", "replicas", "brokers"]);
        let mut sizes = Vec::from_iter(brokers);
        let controllers_are_brokers = self.text("controller.controllerOnly") != "true";
        if controllers_are_brokers {
            sizes.extend(self.first(&["controller.replicaCount"]));
        }
        sizes
    }
}

/// The versions and the size of the user's cluster, each with its `FILE:LINE`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deployment {
    /// The profile of each version, and its place. The profile is `None` if the version is unreadable or unknown.
    versions: Vec<(Option<Profile>, String)>,
    /// The versions of the protocol or the metadata. They limit the features of newer brokers.
    feature_levels: Vec<(Profile, String)>,
    /// The number of brokers, and one of the places that contribute to it.
    brokers: Option<(usize, String)>,
    /// The files that state any of this.
    pub(super) files: BTreeSet<String>,
}

impl Deployment {
    /// Records the versions and the number of brokers that the components state.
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
        self.versions
            .sort_by(|(_, place), (_, other_place)| place.cmp(other_place));
    }

    /// Adds up the brokers of all charts, resources and services.
    fn add_brokers(&mut self, components: &[Component]) {
        // Strimzi ignores `spec.kafka.replicas` if there are pools.
        let has_pools = components.iter().any(Component::is_pool);
        let mut sizes = Vec::new();
        for component in components
            .iter()
            .filter(|component| !has_pools || component.is_pool())
        {
            for value in component.sizes() {
                if let Ok(size) = value.text.parse::<u16>() {
                    self.files.extend(component.files.clone());
                    sizes.push((usize::from(size), value.place()));
                }
            }
        }

        // A single service may stand for all brokers, as a `server.properties` does. So services count only if
        // there are several, and if each has an `image`, whose line serves as its place.
        let services = components
            .iter()
            .filter(|service| {
                service.is_service && service.has_settings && service.has_broker_role != Some(false)
            })
            .map(|service| Some((1, service.first(&["image"])?.place())));
        if let Some(service_sizes) = services.collect::<Option<Vec<_>>>()
            && service_sizes.len() > 1
        {
            sizes.extend(service_sizes);
        }

        let total = sizes.iter().map(|(size, _)| size).sum();
        if total > 0 {
            let first_place = sizes.into_iter().map(|(_, place)| place).min();
            self.brokers = first_place.map(|place| (total, place));
        }
    }

    /// Returns the profile of the oldest version, and its place.
    pub(super) fn profile(&self, has_zookeeper: Option<bool>) -> Option<(Profile, &str)> {
        let known = self
            .versions
            .iter()
            .filter_map(|(profile, place)| Some((profile.as_ref()?, place)));
        // `Profile::all` lists the versions from the oldest to the newest.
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
