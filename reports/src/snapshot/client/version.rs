//! Finds the profile of a broker. Kafka has no request for its version.

use super::requests::Settings;
use isrlab_sim::protocol::Profile;
use kafka_protocol::messages::ApiVersionsResponse;

/// The first level of `metadata.version` in each release.
const LEVELS: [(i16, &str); 12] = [
    (1, "3.3"),
    (8, "3.4"),
    (9, "3.5"),
    (12, "3.6"),
    (15, "3.7"),
    (20, "3.8"),
    (21, "3.9"),
    (22, "4.0"),
    (26, "4.1"),
    (28, "4.2"),
    (30, "4.3"),
    (31, "4.4"),
];

pub fn profile(features: &ApiVersionsResponse, settings: &Settings) -> Option<Profile> {
    if settings.get("zookeeper.connect").is_some_and(|servers| !servers.is_empty()) {
        let numbers: Vec<&str> =
            settings.get("inter.broker.protocol.version")?.split(['.', '-']).take(2).collect();
        return ["-zk", ""]
            .into_iter()
            .find_map(|end| format!("kafka-{}{end}", numbers.join(".")).parse().ok());
    }
    // Brokers with ZooKeeper also support this feature, but have no level of it in force.
    level(features, "metadata.version")?;
    let supported =
        features.supported_features.iter().find(|feature| &*feature.name == "metadata.version")?;
    let (_, release) = LEVELS.iter().rfind(|(first, _)| *first <= supported.max_version)?;
    format!("kafka-{release}").parse().ok()
}

/// The level of a feature that is in force.
pub fn level(features: &ApiVersionsResponse, name: &str) -> Option<i16> {
    features
        .finalized_features
        .iter()
        .find(|feature| &*feature.name == name)
        .map(|feature| feature.max_version_level)
}
