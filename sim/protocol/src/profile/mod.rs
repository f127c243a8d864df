//! Kafka versions as sets of rules, defaults and defects.
//!
//! The protocol code reads the fields of a [`Profile`] to decide how a version behaves. `versions.rs` has the
//! table of all profiles. This file looks them up by name, and derives variants of them.
//!
//! A *defect* is a known bug that can be switched on or off. A *series* is the releases that differ only in their
//! last number, such as 3.9.0 to 3.9.2.
//! An *ISR profile* is a set of rules for which followers count as in sync; see [`IsrProfile`].

mod client;
mod defect;
mod kafka_version;
mod metadata_version;
mod subject;
mod versions;

use std::str::FromStr;
use std::sync::Arc;

pub use client::{ClientProfile, UnknownClientVersion};
pub use defect::{Defect, Defects, Fix};
pub use kafka_version::KafkaVersion;
pub use metadata_version::MetadataVersion;

use super::client::ProducerSettings;
use super::controller::kraft::{RestartRule, ShrinkRule};
use super::controller::{ControllerKind, ControllerRules};
use super::membership::{IsrProfile, IsrRule, IsrRules, NewLeaderReset};
use super::quota::ThrottleRules;
use super::raft::RaftRules;
use super::settings::ReplicationSettings;
use super::share::{ShareRules, ShareSettings};
use super::timestamp::TimestampRules;

/// Builds an array of versions. The first element is the initial value of `$entry`. Each row has a
/// name, release notes, and the fields that differ from the row before. `$copy` copies `$entry`.
macro_rules! table {
    (each_row_changes: $entry:ident, then_stores: $copy:expr;
     $($name:literal, $changes:literal, { $($($field:ident).+ = $value:expr;)* })*) => {
        [$copy, $({
            $entry.name = $name;
            $entry.version = KafkaVersion::from_name($name);
            $entry.changes = $changes;
            $($entry.$($field).+ = $value;)*
            $copy
        }),*]
    };
}

use table;

/// When a fetch makes the leader evaluate the high watermark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum HighWatermarkOnFetch {
    /// At every fetch (Kafka up to 2.3).
    Always,
    /// When the fetch changed the follower's recorded offset, or the ISR (2.4 and later).
    WhenChanged,
}

/// The rule by which a replica truncates its log when it follows a new leader. A later rule compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FollowerTruncation {
    /// Kafka up to 0.10.2: its own high watermark.
    ToHighWatermark,
    /// 0.11 to 1.1 (KIP-101): the end of its latest epoch in the leader's log.
    EpochEnd,
    /// 2.0 (KIP-279): the response also has the leader's largest epoch up to the requested one. A
    /// replica that lacks that epoch requests an earlier one.
    SharedEpochEnd,
    /// 2.1 to 2.6 (KIP-320): requests also carry the current leader epoch, and are fenced by it.
    SharedEpochEndFenced,
    /// 2.7 and later: a fetch carries the epoch of the last record, and the response has the
    /// diverging epoch.
    InFetch,
}

/// The size limit of a follower's fetch response, and the order in which partitions are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FetchSizeRule {
    /// Kafka up to 0.10.0: up to `replica.fetch.max.bytes` of each partition, always in the same
    /// order. A larger record is never sent, so the follower is stuck.
    PartitionLimit,
    /// 0.10.1 and 0.10.2 (KIP-74): the first record of a response is sent whatever its size. A
    /// partition that returned data moves to the end of the order.
    FirstRecordAlways,
    /// 0.11 and later: the same, in whole batches.
    WholeBatches,
}

/// The rules, defaults and defects of a Kafka version, or of a bare ISR profile (an [`IsrProfile`]
/// without a version).
///
/// A version stands for its latest patch release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// `kafka-0.10.1` and the like, or the name of a bare ISR profile.
    name: &'static str,
    /// The version in its name; `None` for a bare ISR profile.
    pub version: Option<KafkaVersion>,
    /// Changes since the version before, in full sentences; empty for a bare ISR profile.
    pub changes: &'static str,
    /// The built-in rules for joining and leaving the ISR.
    pub isr_profile: IsrProfile,
    /// A rule on top of `isr_profile`; see [`Profile::with_rule`].
    pub custom: Option<CustomRule>,
    /// KRaft or ZooKeeper, with the rules of this version.
    pub controller: ControllerRules,
    /// How a leader resets the state of its followers at the start of an epoch.
    pub(crate) new_leader_reset: NewLeaderReset,
    /// Which fetches make the leader recompute the high watermark.
    pub(crate) high_watermark_on_fetch: HighWatermarkOnFetch,
    /// A fetch that finds no data completes immediately if the high watermark is new to the
    /// follower (Kafka 2.4 and 2.5 only).
    pub(crate) responds_on_new_high_watermark: bool,
    /// How a follower finds the records that its new leader lacks.
    pub follower_truncation: FollowerTruncation,
    /// How the size limits cut a fetch response.
    pub fetch_size_rule: FetchSizeRule,
    /// Fetches and their responses carry only the partitions that have changed (KIP-227, 1.1 and
    /// later).
    pub(crate) has_fetch_sessions: bool,
    /// `UnderReplicatedPartitions` counts the replicas that a reassignment adds (before KIP-352, 2.5).
    pub counts_added_replicas: bool,
    /// Brokers have `socket.connection.setup.timeout.ms` (KIP-601, 2.7 and later).
    pub has_setup_timeout: bool,
    /// Kafka recognises retries of an idempotent producer's last five batches (KAFKA-5494, 1.0 and later).
    pub keeps_five_batches: bool,
    /// The rules of replication throttles; `None` before they existed (KIP-73, 0.10.1).
    pub throttle: Option<ThrottleRules>,
    /// Segments roll and expire by their timestamps, not by the times of their files (KIP-33, 0.10.1).
    pub(crate) has_time_index: bool,
    /// A fetch response has the leader's log start offset (KIP-107, 0.11 and later). Only a guarantee reads this.
    pub(crate) sends_log_start: bool,
    /// The rules for record timestamps; `None` before 0.10.0, whose records have none.
    pub timestamp_rules: Option<TimestampRules>,
    /// The high watermark does not move while the ISR is smaller than the minimum
    /// (KAFKA-15583, 3.7 and later).
    pub high_watermark_frozen_below_min_isr: bool,
    /// The minimum is `min.insync.replicas` or the number of replicas, whichever is smaller
    /// (3.7 and later), for acks=all and for the high watermark.
    pub(crate) min_isr_capped_by_replicas: bool,
    /// The version promises that retention stops at the high watermark (KAFKA-5634, from 0.11.0.1 on).
    /// The simulated retention of older versions stops there too.
    pub(crate) retention_keeps_uncommitted: bool,
    /// A starting broker accepts no connection before it is unfenced (3.5 and later); earlier
    /// KRaft brokers serve as soon as they have caught up with the metadata.
    pub(crate) opens_ports_when_unfenced: bool,
    /// A heartbeat times out after `broker.heartbeat.interval.ms`, and a failed heartbeat or
    /// registration is repeated after the same time (KAFKA-19294, 3.9.2 and later). Earlier brokers wait half a
    /// session timeout for the response, and then back off exponentially.
    pub retries_at_heartbeat_interval: bool,
    /// The rules of the controller quorum. They do not matter with ZooKeeper.
    pub raft: RaftRules,
    /// A broker that refuses a request as NOT_LEADER_OR_FOLLOWER names the new leader (KIP-951, 3.7 and
    /// later). Clients from 3.7 on understand it.
    pub(crate) sends_leader_hints: bool,
    /// The defects that are switched on. Change them with [`Profile::with_defects`], which also adjusts the rules.
    pub defects: Defects,
    /// The values of the broker settings that a scenario leaves out.
    pub defaults: ReplicationSettings,
    /// The rules of share groups; `None` before they existed (KIP-932, 4.0).
    pub share: Option<ShareRules>,
}

/// A custom ISR rule in a [`Profile`].
#[derive(Clone, Debug, Eq)]
pub struct CustomRule {
    rule: Arc<dyn IsrRule>,
    /// The name of the profile with this rule, such as `kafka-4.4+hybrid`.
    profile_name: Arc<str>,
}

impl PartialEq for CustomRule {
    fn eq(&self, other: &Self) -> bool {
        self.profile_name == other.profile_name && *self.rule == *other.rule
    }
}

impl Profile {
    /// Returns this profile with a custom ISR rule, which replaces an earlier one. Results call it
    /// `name`, by convention such as `kafka-4.4+hybrid`.
    ///
    /// Clones of the profile and their runs share the rule. It is dropped with the last of them.
    pub fn with_rule(&self, name: &str, rule: impl IsrRule) -> Profile {
        self.with_shared_rule(name, Arc::new(rule))
    }

    /// Like [`Profile::with_rule`], for a rule that has other owners.
    pub fn with_shared_rule(&self, name: &str, rule: Arc<dyn IsrRule>) -> Profile {
        let profile_name = name.into();
        Profile {
            custom: Some(CustomRule { rule, profile_name }),
            ..*self
        }
    }

    /// Returns its name in results, such as `kafka-4.4`, `post-4485` or `kafka-4.4+hybrid`.
    pub fn name(&self) -> &str {
        self.custom
            .as_ref()
            .map_or(self.name, |custom| &custom.profile_name)
    }

    /// Returns the rule from [`Profile::with_rule`]; `None` for a built-in profile.
    #[inline]
    pub fn custom_rule(&self) -> Option<&dyn IsrRule> {
        self.custom.as_ref().map(|custom| &*custom.rule)
    }

    /// Returns its name without a custom rule.
    pub fn base_name(&self) -> &'static str {
        self.name
    }

    /// Whether a real broker finishes a change of leaders only when its idle fetchers have ended
    /// their requests (`ReplicaManager.becomeLeaderOrFollower` before 1.1, KAFKA-6051).
    pub fn waits_for_fetchers(&self) -> bool {
        self.version
            .is_some_and(|version| version < KafkaVersion::new(1, 1))
    }

    /// Returns the rules of its ISR profile, with the custom one.
    pub fn rules(&self) -> IsrRules<'_> {
        IsrRules {
            custom: self.custom_rule(),
            ..self.isr_profile.rules()
        }
    }

    /// Returns the profile of a bare ISR profile. All of them have the defaults of 0.11, so that a
    /// comparison shows only the effect of the ISR profile.
    pub fn of_isr(isr_profile: IsrProfile) -> Profile {
        let base = Profile::named("kafka-0.11.0");
        let defects = match isr_profile {
            IsrProfile::Pre4485 => base.defects.with(&[Defect::Kafka4485]),
            IsrProfile::MaxMessages | IsrProfile::Proposed4485 | IsrProfile::Post4485 => {
                base.defects
            }
            IsrProfile::EpochStart | IsrProfile::EqualLeo => {
                base.defects.without(&[Defect::Kafka7128])
            }
        };

        Profile {
            defects,
            name: isr_profile.name(),
            version: None,
            changes: "",
            isr_profile,
            new_leader_reset: isr_profile.original_leader_reset(),
            high_watermark_on_fetch: match isr_profile {
                IsrProfile::EqualLeo => HighWatermarkOnFetch::WhenChanged,
                _ => HighWatermarkOnFetch::Always,
            },
            // The models' fetches end anywhere, not only at the end of a batch.
            fetch_size_rule: FetchSizeRule::FirstRecordAlways,
            // These have every released setting, and like 0.11 no limit by default.
            timestamp_rules: Some(TimestampRules::V3_6),
            ..base
        }
    }

    /// Returns this profile with other built-in rules for the ISR, and with their reset after an election.
    ///
    /// The version never had these rules, so their mistakes are not among its known defects, and no fix replaces them.
    pub fn with_isr_profile(&self, isr_profile: IsrProfile) -> Profile {
        if isr_profile == self.isr_profile {
            return self.clone();
        }

        let mut profile = Profile {
            isr_profile,
            new_leader_reset: isr_profile.original_leader_reset(),
            defects: self
                .defects
                .without(&[Defect::Kafka4485, Defect::Kafka7128]),
            ..self.clone()
        };
        // Without this defect, commits would not wait for the followers outside the ISR that the rules wait for.
        if Defect::ProduceStall.occurs_in(&profile) {
            profile.defects = profile.defects.with(&[Defect::ProduceStall]);
        }
        profile
    }

    /// Whether the profile is based on a Kafka version, and not on a bare ISR profile.
    pub fn is_kafka_version(&self) -> bool {
        self.version.is_some()
    }

    /// Returns the entry of [`Self::VERSIONS`] with this name. Panics if there is none.
    fn named(name: &str) -> Profile {
        Profile::VERSIONS
            .into_iter()
            .find(|profile| profile.name == name)
            .expect("a version of the table")
    }

    /// Returns the versions, those with ZooKeeper instead of KRaft, and the bare ISR profiles, in that order.
    pub fn all() -> impl Iterator<Item = Profile> {
        let versions = Profile::VERSIONS
            .into_iter()
            .chain(Profile::ZOOKEEPER_VERSIONS);
        versions.chain(IsrProfile::ALL.into_iter().map(Profile::of_isr))
    }

    /// Returns the latest Kafka version up to `limit`, such as 3.9.1, with this kind of
    /// controller. If none is that old, it returns the oldest. `None` allows any value, and prefers KRaft.
    pub fn latest(limit: Option<KafkaVersion>, controller: Option<ControllerKind>) -> Profile {
        let mut profiles = [&Profile::ZOOKEEPER_VERSIONS[..], &Profile::VERSIONS].concat();
        if let Some(kind) = controller {
            profiles.retain(|profile| profile.controller.kind() == kind);
        }

        // The sort is stable, so a KRaft profile stays after the ZooKeeper profile of the same version.
        profiles.sort_by_key(|profile| profile.version);

        let is_old_enough = |profile: &&Profile| limit.is_none() || profile.version <= limit;
        let latest = profiles.iter().rfind(is_old_enough);
        latest.unwrap_or(&profiles[0]).clone()
    }

    /// Returns the last profile of a version's series that is not newer than the version, such as
    /// `kafka-3.9` for 3.9.1. The patch release need not exist. `controller` is as for [`Self::latest`].
    pub fn covering(version: KafkaVersion, controller: Option<ControllerKind>) -> Option<Profile> {
        let profile = Profile::latest(Some(version), controller);
        let is_in_series = profile.version?.starts_with(version.series()?);
        is_in_series.then_some(profile)
    }

    /// Like [`Self::covering`], for a name such as `3.9.1`, `v3.9` or `kafka-3.9-zk`.
    pub fn covering_name(name: &str) -> Option<Profile> {
        let (version, controller) = split_name(name)?;
        Profile::covering(version, controller)
    }

    /// Returns the profile with the defects `added` and without the defects `fixed`.
    ///
    /// A fix includes the fixes that it builds on, unless `added` has their defects. For example, the fix of
    /// KAFKA-7395 also removes KAFKA-1211.
    pub fn with_defects(&self, added: &[Defect], fixed: &[Defect]) -> Profile {
        let mut defects = self.defects;
        for defect in fixed {
            defects = defects.without(defect.fix_includes());
        }
        let defects = defects.with(added).without(fixed);

        let mut profile = Profile {
            defects,
            controller: self.controller_with(defects),
            follower_truncation: self.truncation_with(defects),
            ..self.clone()
        };

        let is_removed = |defect| self.defects.contains(defect) && !defects.contains(defect);
        if is_removed(Defect::Kafka4485) {
            profile.isr_profile = IsrProfile::Post4485;
            profile.new_leader_reset = IsrProfile::Post4485.original_leader_reset();
        }
        if is_removed(Defect::Kafka7128) {
            profile.isr_profile = IsrProfile::EpochStart;
        }
        profile
    }

    /// Returns the rules of this version's controller, adjusted to have these defects.
    fn controller_with(&self, defects: Defects) -> ControllerRules {
        // Version 3 of AlterPartition adds the broker epochs that fix KAFKA-14139 (KIP-903).
        let alter_partition_version = if defects.contains(Defect::Kafka14139) {
            2
        } else {
            3
        };

        let mut controller = self.controller;
        match &mut controller {
            ControllerRules::Kraft(rules) => {
                if defects.contains(Defect::Kafka15021) {
                    rules.shrink = ShrinkRule::RaisesEpochIfWanted;
                } else if rules.shrink == ShrinkRule::RaisesEpochIfWanted {
                    rules.shrink = ShrinkRule::KeepsEpoch;
                }
                rules.alter_partition_version = alter_partition_version;
                rules.elects_dead_last_known_leader = defects.contains(Defect::Kafka19522);

                rules.removed_replicas_stay_eligible =
                    defects.contains(Defect::RemovedReplicaElected);
                rules.tries_removed_last_leader = defects.contains(Defect::RemovedLastLeader);
                rules.keeps_replaced_lists = defects.contains(Defect::StuckReassignment);
                // The fix of `stuck-reassignment` needs this test also in the versions that promise no such minimum.
                let needs_min_isr =
                    Defect::ReassignedBelowMinIsr.occurs_in(self) || !rules.keeps_replaced_lists;
                rules.reassignment_awaits_min_isr =
                    needs_min_isr && !defects.contains(Defect::ReassignedBelowMinIsr);

                rules.clears_elr_below_min_isr = defects.contains(Defect::ClearedElr);
                rules.min_isr_change_fences_leaders =
                    rules.min_isr_change_clears_elr && !defects.contains(Defect::StaleMinIsr);

                rules.assignment_clears_elr = defects.contains(Defect::NewDiskClearsElr);
                rules.elects_after_assignment =
                    rules.assignment.is_some() && !defects.contains(Defect::NewDiskNotElected);

                rules.fences_by_old_state = defects.contains(Defect::Kafka13173);
                rules.failover_drops_sessions = defects.contains(Defect::Kafka18138);
                if defects.contains(Defect::NoUncleanCheck) {
                    rules.restart = RestartRule::KeepsMembership;
                }
            }
            ControllerRules::ZooKeeper(rules) => {
                rules.refuses_repeated_changes = defects.contains(Defect::Kafka14144);
                rules.removes_added_leader = defects.contains(Defect::Kafka14424);
                if self.controller.checks_members() {
                    rules.alter_partition_version = Some(alter_partition_version);
                }
            }
        }
        controller
    }

    /// Returns the bytes of a batch besides its records. The format of Kafka 0.11 has added that header
    /// (`DefaultRecordBatch.RECORD_BATCH_OVERHEAD`).
    pub fn batch_header_bytes(&self) -> u8 {
        match self.fetch_size_rule {
            FetchSizeRule::PartitionLimit | FetchSizeRule::FirstRecordAlways => 0,
            FetchSizeRule::WholeBatches => 61,
        }
    }

    /// Returns a producer's settings with the client defects of this profile.
    pub fn with_client_defects(&self, mut settings: ProducerSettings) -> ProducerSettings {
        settings.rules.forgets_leader_epochs = self.defects.contains(Defect::RebootstrapDuplicates);
        settings.rules.renumbers_stored_batches =
            self.defects.contains(Defect::RenumberedDuplicates);
        settings.rules.resolves_first_attempts =
            settings.rules.drops_late_errors && !self.defects.contains(Defect::ExpiredFirstAttempt);
        settings
    }

    /// Returns the truncation rule that has these defects. The first match in the list decides.
    fn truncation_with(&self, defects: Defects) -> FollowerTruncation {
        let rule_by_defect = [
            (Defect::Kip320FirstTry, FollowerTruncation::InFetch),
            (Defect::Kafka1211, FollowerTruncation::ToHighWatermark),
            (Defect::Kafka6361, FollowerTruncation::EpochEnd),
            (Defect::Kafka7395, FollowerTruncation::SharedEpochEnd),
        ];
        for (defect, rule) in rule_by_defect {
            if defects.contains(defect) {
                return rule;
            }
        }

        // An old version with all these defects fixed gets the first rule that has none of them.
        self.follower_truncation
            .max(FollowerTruncation::SharedEpochEndFenced)
    }

    /// Whether eligible leader replicas (KIP-966) are switched on.
    pub fn has_elr(&self) -> bool {
        matches!(self.controller, ControllerRules::Kraft(rules) if rules.eligible_leader_replicas)
    }

    /// Whether the version can have eligible leader replicas: 4.0 and later, and the preview in 3.9.
    pub fn supports_elr(&self) -> bool {
        self.base_name() == "kafka-3.9" || self.version >= Some(KafkaVersion::new(4, 0))
    }

    /// Returns the profile with eligible leader replicas (KIP-966) switched on or off.
    /// Returns `None` if they are to be on, and the version is neither 4.0 or later nor the preview in 3.9.
    pub fn with_elr(&self, on: bool) -> Option<Profile> {
        let is_preview = self.base_name() == "kafka-3.9";
        if on && !self.supports_elr() {
            return None;
        }

        let mut controller = self.controller;
        if let ControllerRules::Kraft(rules) = &mut controller {
            rules.eligible_leader_replicas = on;
            if on && is_preview {
                rules.restart = RestartRule::AlwaysUnclean;
            }
        }
        Some(Profile {
            controller,
            ..self.clone()
        })
    }
}

/// The parse error for an unknown profile name. For a version number, it suggests a profile.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "no profile is called '{}'{} (the names are {})",
    name.escape_debug(),
    version_hint(name).unwrap_or_default(),
    Profile::all().map(|profile| profile.name).collect::<Vec<_>>().join(", ")
)]
pub struct UnknownProfile {
    name: String,
}

/// Accepts the name of a profile, or a known release, such as `kafka-3.9.1` or `kafka-3.9.1-zk`.
impl FromStr for Profile {
    type Err = UnknownProfile;

    fn from_str(name: &str) -> Result<Self, UnknownProfile> {
        if let Some(profile) = Profile::all().find(|profile| profile.name == name) {
            return Ok(profile);
        }

        let known_release = split_name(name).filter(|&(version, _)| {
            name.starts_with("kafka-") && last_release_before(version).is_none()
        });
        known_release
            .and_then(|(version, controller)| Profile::covering(version, controller))
            .ok_or_else(|| UnknownProfile { name: name.into() })
    }
}

/// Returns the version in a name such as `kafka-3.9.1-zk`, and the controller that its suffix demands.
fn split_name(name: &str) -> Option<(KafkaVersion, Option<ControllerKind>)> {
    let without_suffix = name.strip_suffix("-zk");
    let version = KafkaVersion::from_name(without_suffix.unwrap_or(name))?;
    Some((version, without_suffix.map(|_| ControllerKind::ZooKeeper)))
}

/// Returns the last known release of a version's series, if the version is a newer release.
fn last_release_before(version: KafkaVersion) -> Option<KafkaVersion> {
    versions::LAST_RELEASES
        .into_iter()
        .find(|last| last.series() == version.series() && *last < version)
}

/// Says why a version number selects no profile.
fn version_hint(name: &str) -> Option<String> {
    let (version, controller) = split_name(name)?;
    let has_no_zookeeper = controller.is_some() && version.with_zero() >= KafkaVersion::new(4, 0);

    // A series before 1.0 has three numbers, so `0.11` is also tried as `0.11.0`.
    let profile = Profile::covering(version, controller)
        .or_else(|| Profile::covering(version.with_zero(), controller));
    Some(match (profile, last_release_before(version)) {
        (Some(profile), Some(last)) => format!(
            ": the last known release of that series is {last}, so use {}",
            profile.name
        ),
        (Some(profile), None) => format!(": did you mean {}?", profile.name),
        (None, _) if has_no_zookeeper => ": Kafka 4.0 removed ZooKeeper".to_owned(),
        (None, _) => ", and none covers such a release".to_owned(),
    })
}

impl ShareSettings {
    /// Adds the defects of a Kafka version.
    pub fn with_defects_of(mut self, profile: &Profile) -> Self {
        self.defects.keeps_expired_locks |= profile.defects.contains(Defect::Kafka19476);
        self.defects.keeps_deleted_records |= profile.defects.contains(Defect::DeletedInFlight);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_are_unique() {
        for profile in Profile::all() {
            assert_eq!(profile.name.parse(), Ok(profile));
        }
        for defect in Defect::ALL {
            assert_eq!(defect.name().parse(), Ok(defect));
        }
        assert!(
            "kafka-9"
                .parse::<Profile>()
                .unwrap_err()
                .to_string()
                .contains("kafka-2.5")
        );
        assert!(
            "15021"
                .parse::<Defect>()
                .unwrap_err()
                .to_string()
                .contains("KAFKA-15021")
        );
    }

    #[test]
    fn a_release_selects_the_profile_of_its_series() {
        for (release, profile) in [
            ("kafka-0.8.2.2", "kafka-0.8.2"),
            ("kafka-0.10.2.1", "kafka-0.10.2"),
            ("kafka-2.0.0", "kafka-2.0"),
            ("kafka-2.0.1-zk", "kafka-2.0.1"),
            ("kafka-2.8.2", "kafka-2.8"),
            ("kafka-3.9.1", "kafka-3.9"),
            ("kafka-3.9.1-zk", "kafka-3.9-zk"),
        ] {
            assert_eq!(release.parse::<Profile>().unwrap().name, profile);
        }
    }

    #[test]
    fn a_version_without_a_profile_gets_a_suggestion() {
        for (name, hint) in [
            ("2.5", "did you mean kafka-2.5?"),
            ("v2.5", "did you mean kafka-2.5?"),
            ("3.9.1-zk", "did you mean kafka-3.9-zk?"),
            ("kafka-0.11", "did you mean kafka-0.11.0?"),
            ("kafka-4.0.1-zk", "removed ZooKeeper"),
            ("4-zk", "removed ZooKeeper"),
            ("kafka-3.9.99", "is 3.9.2, so use kafka-3.9 ("),
            ("kafka-3.8.2-zk", "is 3.8.1, so use kafka-3.8-zk ("),
            ("kafka-1.2.0", "none covers"),
            ("kafka-2.0.1.7", "none covers"),
            ("kafka-10.0", "none covers"),
            ("kafka-0.8.1.1", "none covers"),
        ] {
            let message = name.parse::<Profile>().unwrap_err().to_string();
            assert!(message.contains(hint), "{message}");
        }
        assert!(
            !"post4485"
                .parse::<Profile>()
                .unwrap_err()
                .to_string()
                .contains("none covers")
        );
    }

    #[test]
    fn every_series_has_a_last_release() {
        for profile in Profile::VERSIONS {
            assert!(
                format!("{}.99", profile.name).parse::<Profile>().is_err(),
                "{}",
                profile.name
            );
        }
    }

    #[test]
    fn a_version_inherits_what_it_does_not_change() {
        let of = |name: &str| name.parse::<Profile>().unwrap();
        assert_eq!(of("kafka-2.0").isr_profile, IsrProfile::Post4485);
        assert_eq!(
            of("kafka-2.4").defaults.replica_lag_time_max.as_millis(),
            10_000
        );
        assert_eq!(
            of("kafka-3.7").defaults.replica_lag_time_max.as_millis(),
            30_000
        );
        assert!(!of("kafka-3.6").high_watermark_frozen_below_min_isr);
        assert!(of("kafka-4.0").high_watermark_frozen_below_min_isr);
        // No release has the fix for KAFKA-19996, not even those from before the defect.
        for profile in Profile::VERSIONS.iter() {
            assert!(!crate::LeaderSettings::with_controller(profile).joins_caught_up_below_min_isr);
        }
    }

    #[test]
    fn scenarios_add_and_fix_defects() {
        let has = |profile: &Profile| profile.defects.iter().map(Defect::name).collect::<Vec<_>>();
        let profile: Profile = "kafka-3.5".parse().unwrap();
        assert_eq!(
            has(&profile),
            [
                "KAFKA-8733",
                "KAFKA-14359",
                "KAFKA-15021",
                "KAFKA-15221",
                "KAFKA-15510",
                "produce-stall",
                "forgotten-proposal",
                "late-proposal",
                "unregistered-leader",
                "stale-fetch-offset",
                "rebootstrap-duplicates",
                "renumbered-duplicates",
                "expired-first-attempt",
                "stuck-reassignment"
            ]
        );
        let changed = profile.with_defects(
            &[Defect::Kafka13141],
            &[Defect::Kafka15021, Defect::Kafka14704],
        );
        assert_eq!(
            has(&changed),
            [
                "KAFKA-8733",
                "KAFKA-13141",
                "KAFKA-14359",
                "KAFKA-15221",
                "KAFKA-15510",
                "produce-stall",
                "forgotten-proposal",
                "late-proposal",
                "unregistered-leader",
                "stale-fetch-offset",
                "rebootstrap-duplicates",
                "renumbered-duplicates",
                "expired-first-attempt",
                "stuck-reassignment"
            ]
        );
        let ControllerRules::Kraft(rules) = changed.controller else {
            panic!("3.5 runs with KRaft")
        };
        assert_eq!(rules.shrink, ShrinkRule::KeepsEpoch);
        for profile in Profile::all() {
            assert_eq!(profile.with_defects(&[], &[]), profile);
        }
    }

    #[test]
    fn a_bare_isr_profile_has_no_release_notes_and_may_cut_batches() {
        let profile = Profile::of_isr(IsrProfile::Post4485);
        assert_eq!(
            (profile.changes, profile.fetch_size_rule),
            ("", FetchSizeRule::FirstRecordAlways)
        );
    }

    #[test]
    fn only_the_elr_preview_treats_every_restart_as_unclean() {
        for (name, on, restart) in [
            ("kafka-3.9", true, RestartRule::AlwaysUnclean),
            ("kafka-3.9", false, RestartRule::KeepsMembership),
            ("kafka-4.0", true, RestartRule::ByPreviousEpoch),
        ] {
            let controller = Profile::named(name).with_elr(on).unwrap().controller;
            assert!(
                matches!(controller, ControllerRules::Kraft(rules) if rules.restart == restart),
                "{name}"
            );
        }
    }

    #[test]
    fn a_defect_occurs_only_in_versions_that_have_its_mechanism() {
        for (defect, first, last) in [
            (Defect::Kafka1097, "kafka-0.8.2", "kafka-2.0.1"),
            (Defect::Kafka13091, "kafka-2.7", "kafka-3.2"),
        ] {
            let mut names = Profile::VERSIONS
                .iter()
                .filter(|profile| defect.occurs_in(profile))
                .map(|profile| profile.name);
            assert_eq!((names.next(), names.next_back()), (Some(first), Some(last)));
        }
    }

    #[test]
    fn a_zookeeper_profile_has_the_controller_of_its_version() {
        let versions =
            Profile::ZOOKEEPER_VERSIONS.map(|profile| profile.controller.alter_partition_version());
        assert_eq!(versions, [2, 2, 3, 3, 3, 3, 3].map(Some));
        for profile in Profile::ZOOKEEPER_VERSIONS {
            assert!(!profile.opens_ports_when_unfenced && profile.changes.contains("ZooKeeper"));
        }
    }
}
