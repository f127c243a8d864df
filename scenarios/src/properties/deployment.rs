//! Finds the version of Kafka and the number of brokers in a user's files.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::protocol::Profile;
use itertools::Itertools;

use super::release::{is_broker_image, profile_of, split_image};
use super::{BROKERS, UnusedSetting, VERSION};

/// The paths below a YAML mapping that a [`Component`] stores.
pub(super) const KEYS: [&str; 16] = [
    "broker.replicaCount",
    "brokers",
    "clusterImage",
    "controller.controllerOnly",
    "controller.replicaCount",
    "image",
    "image.application",
    "image.repository",
    "image.tag",
    "imageTag",
    "kafkaVersion",
    "kind",
    "replicaCount",
    "replicas",
    "spec.replicas",
    "version",
];

/// A text in a file. It may be a secret.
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

/// A mapping that may describe brokers: a service, a container, a chart or a resource.
#[derive(Default)]
pub(super) struct Component {
    /// By the paths in [`KEYS`].
    pub values: BTreeMap<&'static str, Value>,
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

    /// Returns the value that names its version, with the repository (or an empty text) and the tag.
    fn version(&self) -> Option<(&Value, &str, &str)> {
        let own = self.first(&["version"]).filter(|_| self.is_named_kafka);
        if let Some(version) = own.or(self.first(&["kafkaVersion"])) {
            return Some((version, "", &version.text));
        }

        let tag = self.first(&["image.tag", "imageTag"]);
        let Some(image) = self.first(&[
            "image",
            "image.repository",
            "image.application",
            "clusterImage",
        ]) else {
            let tag = tag.filter(|_| self.is_kafka_chart())?;
            return Some((tag, "", &tag.text));
        };
        let (repository, own_tag) = split_image(&image.text);
        let version = tag.map_or((image, repository, own_tag), |tag| {
            (tag, repository, &tag.text)
        });
        (is_broker_image(repository) || self.has_settings).then_some(version)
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
    brokers: Option<(usize, String)>,
    /// The files that state any of this.
    pub(super) files: BTreeSet<String>,
}

impl Deployment {
    pub(super) fn add(&mut self, components: &[Component]) {
        self.add_versions(components);
        self.add_brokers(components);
    }

    fn add_versions(&mut self, components: &[Component]) {
        // A container that only runs Kafka's tools has a broker's image too, but no settings.
        let is_broker =
            |component: &Component| component.has_settings || component.is_kafka_chart();
        let has_broker = components
            .iter()
            .any(|component| is_broker(component) && component.version().is_some());
        for component in components {
            if let Some((value, repository, tag)) = component.version()
                && (is_broker(component) || !has_broker)
            {
                self.files.extend(component.files.clone());
                if tag != "latest" {
                    self.versions
                        .push((profile_of(repository, tag), value.place()));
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
        let mut unused = Vec::new();
        for (profile, place) in &self.versions {
            let reason = match profile {
                None => "it is not a version of Kafka that isrlab knows; choose a --profile, and add --allow version".to_owned(),
                // The kind of controller has its own report.
                Some(profile) if simulated.iter().any(|other| other.base_name().trim_end_matches("-zk") == profile.name()) => continue,
                Some(profile) => format!(
                    "the file names another version than {}; use --profile {}",
                    simulated.iter().map(Profile::base_name).unique().join(" or "),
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
