//! The feature level `metadata.version` of a KRaft cluster, and the rules that depend on it.
//!
//! An upgraded cluster keeps its old level until an operator *finalises* the upgrade with `kafka-features upgrade`.
//! The levels and rules follow `MetadataVersion` in Kafka 4.4.

use std::fmt;

use super::{Defect, KafkaVersion, Profile};
use crate::controller::ControllerRules;
use crate::controller::kraft::ShrinkRule;
use crate::value::{Value, ValueError};

/// The names of the levels, from level 1 on.
const NAMES: [&str; 33] = [
    "3.0-IV1", "3.1-IV0", "3.2-IV0", "3.3-IV0", "3.3-IV1", "3.3-IV2", "3.3-IV3", "3.4-IV0",
    "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2",
    "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1",
    "4.4-IV2",
];

/// A level of `metadata.version`, such as `3.9-IV0`. A later level compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MetadataVersion(usize);

impl MetadataVersion {
    /// The name of the feature and of its setting.
    pub const KEY: &str = "metadata.version";

    /// 3.3-IV3: the oldest level with which Kafka 4 starts.
    const OLDEST_OF_KAFKA_4: Self = Self(7);
    /// 3.5-IV1: fetches carry broker epochs, which fixes KAFKA-14139.
    const BROKER_EPOCHS: Self = Self(10);
    /// 3.6-IV0: a smaller ISR needs no new leader epoch.
    const SHRINK_KEEPS_EPOCH: Self = Self(12);
    /// 3.7-IV2: log directories have ids (KIP-858).
    const DIRECTORY_IDS: Self = Self(17);
    /// 4.0-IV1: an operator can enable eligible leader replicas (KIP-966).
    pub const ELR_POSSIBLE: Self = Self(23);
    /// 4.1-IV0: `kafka-storage format` and `kafka-features upgrade --release-version` enable them too.
    pub const ELR_BY_DEFAULT: Self = Self(26);

    /// Returns the level with this number, as a controller logs it; `None` if it is unknown.
    pub fn from_number(number: usize) -> Option<Self> {
        (1..=NAMES.len()).contains(&number).then_some(Self(number))
    }

    /// Parses a name such as `3.9-IV0`. A release such as `3.9` or `3.9.1` stands for the last level of its series.
    pub fn parse(text: &str) -> Option<Self> {
        let series = KafkaVersion::parse(text).and_then(KafkaVersion::series);
        let mut levels = (1..=NAMES.len()).map(Self);
        levels.rfind(|level| {
            level.name().eq_ignore_ascii_case(text) || Some(level.series()) == series
        })
    }

    fn name(self) -> &'static str {
        NAMES[self.0 - 1]
    }

    /// Returns the first series of Kafka that has this level.
    fn series(self) -> KafkaVersion {
        let (numbers, _) = self.name().split_once('-').unwrap_or_default();
        KafkaVersion::parse(numbers).expect("each name starts with a series")
    }
}

impl fmt::Display for MetadataVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

scalar! {
    impl [] MetadataVersion;
    read {
        Value::String(text) => Self::parse(&text).ok_or(ValueError::Invalid {
            text,
            reason: "is no level of Kafka".to_owned(),
        }),
    }
    write |level| level.name().into();
    schema {
        "type": "string",
        "x-label": "version",
        "x-accepts": "a release such as \"3.9\", or a level such as \"3.7-IV2\"",
    }
}

impl Profile {
    /// Returns this profile without the rules that a cluster with this level lacks. All other rules follow the software.
    ///
    /// Returns `None` if its brokers do not start with that level. A profile with ZooKeeper ignores the level.
    pub fn with_metadata_version(&self, level: MetadataVersion) -> Option<Profile> {
        if self.controller.has_zookeeper() {
            return Some(self.clone());
        }
        let is_too_old = level < MetadataVersion::OLDEST_OF_KAFKA_4
            && self.version >= Some(KafkaVersion::new(4, 0));
        if is_too_old || self.version < Some(level.series()) {
            return None;
        }

        let mut profile = self.clone();
        if level < MetadataVersion::BROKER_EPOCHS {
            profile = profile.with_defects(&[Defect::Kafka14139], &[]);
        }
        let ControllerRules::Kraft(rules) = &mut profile.controller else {
            unreachable!("defects do not change the kind of controller");
        };
        if level < MetadataVersion::SHRINK_KEEPS_EPOCH && rules.shrink == ShrinkRule::KeepsEpoch {
            rules.shrink = ShrinkRule::RaisesEpoch;
        }
        if level < MetadataVersion::DIRECTORY_IDS {
            rules.assignment = None;
            let of_directories = [Defect::NewDiskNotElected, Defect::NewDiskClearsElr];
            profile.defects = profile.defects.without(&of_directories);
        }
        rules.eligible_leader_replicas &= level >= MetadataVersion::ELR_BY_DEFAULT;
        Some(profile)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_constant_is_the_level_that_its_comment_names() {
        for (level, name) in [
            (MetadataVersion::OLDEST_OF_KAFKA_4, "3.3-IV3"),
            (MetadataVersion::BROKER_EPOCHS, "3.5-IV1"),
            (MetadataVersion::SHRINK_KEEPS_EPOCH, "3.6-IV0"),
            (MetadataVersion::DIRECTORY_IDS, "3.7-IV2"),
            (MetadataVersion::ELR_POSSIBLE, "4.0-IV1"),
            (MetadataVersion::ELR_BY_DEFAULT, "4.1-IV0"),
        ] {
            assert_eq!(MetadataVersion::parse(name), Some(level));
        }
        assert_eq!(MetadataVersion::parse("3.7.1").unwrap().name(), "3.7-IV4");
        assert_eq!(MetadataVersion::parse("3.7-IV5"), None);
    }

    #[test]
    fn the_level_of_its_own_release_changes_no_profile() {
        let with_kraft = Profile::all().filter(|profile| !profile.controller.has_zookeeper());
        for profile in with_kraft {
            let level = MetadataVersion::parse(&profile.version.unwrap().to_string()).unwrap();
            assert_eq!(profile.with_metadata_version(level), Some(profile));
        }
    }
}
