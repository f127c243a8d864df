//! Converts the tags of container images to versions of Kafka.
//!
//! Vendors number their images differently: `apache/kafka:3.9.0` and `confluentinc/cp-kafka:7.9.0` both mean
//! Kafka 3.9. The *repository* is the part before the tag. A *bare* version is one without an image.

use isrlab_sim::protocol::Profile;
use itertools::Itertools;

/// Confluent's images of a broker. Their tags are versions of Confluent Platform.
const CONFLUENT_IMAGES: [&str; 4] = [
    "confluent-local",
    "cp-enterprise-kafka",
    "cp-kafka",
    "cp-server",
];

/// A bare version from this major number on is read as Confluent's, because no profile has such a version of Kafka.
const CONFLUENT_MAJOR_MIN: u32 = 5;

/// Some tags start with the version of Scala, as in `2.13-2.8.1`. Kafka has no such versions.
const SCALA_PREFIXES: [&str; 4] = ["2.10-", "2.11-", "2.12-", "2.13-"];

/// Splits `HOST:PORT/NAME:TAG@DIGEST` into the repository and the tag. The tag is empty if there is only a digest.
pub(super) fn split_image(image: &str) -> (&str, &str) {
    let (image, default_tag) = match image.split_once('@') {
        Some((image, _digest)) => (image, ""),
        None => (image, "latest"),
    };
    let name_start = image.rfind('/').unwrap_or(0);
    match image[name_start..].split_once(':') {
        Some((name, tag)) => (&image[..name_start + name.len()], tag),
        None => (image, default_tag),
    }
}

fn image_name(repository: &str) -> &str {
    repository.rsplit('/').next().unwrap_or(repository)
}

/// Whether a repository has a broker's name, unlike tools such as `kafka-ui`.
pub(super) fn is_broker_image(repository: &str) -> bool {
    let name = image_name(repository);
    matches!(name, "kafka" | "kafka-native") || CONFLUENT_IMAGES.contains(&name)
}

/// Returns the profile for a tag or a bare version; `None` if it names no version that has one.
/// `repository` is `None` for a bare version.
pub(super) fn profile_of(repository: Option<&str>, tag: &str) -> Option<Profile> {
    // Strimzi's tags are like `0.45.0-kafka-3.9.0`. Debezium's have only its own version.
    let version = match tag.split_once("kafka-") {
        Some((_, version)) => version,
        None if repository.is_some_and(|name| name.contains("debezium/")) => return None,
        None if !repository.is_none_or(is_broker_image) => return None,
        None => SCALA_PREFIXES
            .iter()
            .find_map(|scala| tag.strip_prefix(scala))
            .unwrap_or(tag),
    };
    let version = version.trim_start_matches('v').split(['-', '_']).next()?;
    let mut numbers: Vec<u32> = version
        .split('.')
        .map_while(|number| number.parse().ok())
        .collect();

    let major = *numbers.first()?;
    let is_confluent = match repository {
        Some(name) => CONFLUENT_IMAGES.contains(&image_name(name)),
        None => major >= CONFLUENT_MAJOR_MIN,
    };
    if is_confluent {
        let minor = *numbers.get(1)?;
        let patch = numbers.get(2).copied();
        numbers = confluent_to_kafka(major, minor)?;
        numbers.extend(patch);
    }
    Profile::covering(&numbers.iter().join("."))
}

/// Returns the numbers of the Kafka version in a release of Confluent Platform.
/// Follows Confluent's table "Supported Versions and Interoperability".
fn confluent_to_kafka(major: u32, minor: u32) -> Option<Vec<u32>> {
    Some(match (major, minor) {
        (3, 0..=2) => vec![0, 10, minor],
        (3, 3) => vec![0, 11, 0],
        (4, 0..=1) => vec![1, minor],
        (5, 0..=5) => vec![2, minor],
        (6, 0..=2) => vec![2, minor + 6],
        (7.., _) => vec![major - 4, minor],
        _ => return None,
    })
}
