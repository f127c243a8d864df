//! The profiles and the bound of the model of a share group's lag.
//!
//! A *profile* is a formula for the lag, with the rules of the brokers that supply its inputs. Most profiles change
//! one thing in KIP-1226, to show which property depends on it.

use std::fmt;

use isrlab_protocol::formula::{Formula, ShareFormula};
use isrlab_protocol::share::{ShareDefects, ShareRules, ShareSettings};
use isrlab_protocol::{Profile, TimeMs};
use strum::IntoStaticStr;

use crate::text::list_counts;

/// How the lag is calculated, and which defect the leader has. The rules are those of Kafka 4.4, unless stated.
#[derive(Clone, Copy, Debug, PartialEq, IntoStaticStr)]
pub enum ShareProfile {
    /// [`ShareFormula::EndMinusStart`]. All other profiles have the formula of KIP-1226.
    #[strum(serialize = "end-minus-start")]
    EndMinusStart,
    /// KIP-1226: the group coordinator first reads the share coordinator's summary (start offset
    /// and delivery complete count), then the log end offset.
    #[strum(serialize = "kip-1226")]
    Kip1226,
    /// The group coordinator reads the end offset first, then the summary.
    #[strum(serialize = "broken-read-order")]
    EndFirst,
    /// The share coordinator accepts writes of earlier leaders.
    #[strum(serialize = "broken-no-fencing")]
    NoFencing,
    /// The leader has the bug [`ShareDefects::start_offset_moves_back`].
    #[strum(serialize = "bug-19859")]
    StartOffsetMovesBack,
    /// The leader has the bug [`ShareDefects::loses_acquired_at_failover`].
    #[strum(serialize = "bug-18494")]
    LosesAcquired,
    /// The leader has the bug [`ShareDefects::keeps_expired_locks`].
    #[strum(serialize = "bug-19476")]
    KeepsExpiredLocks,
    /// The rules of Kafka 4.2 and 4.3.
    #[strum(serialize = "kafka-4.2")]
    Kafka42,
    /// The leader has our fix for [`ShareDefects::keeps_deleted_records`].
    #[strum(serialize = "fixed-deletion")]
    FixedDeletion,
}

impl ShareProfile {
    /// All profiles, in the order of the results.
    pub const ALL: [Self; 9] = [
        Self::EndMinusStart,
        Self::Kip1226,
        Self::Kafka42,
        Self::EndFirst,
        Self::NoFencing,
        Self::StartOffsetMovesBack,
        Self::LosesAcquired,
        Self::KeepsExpiredLocks,
        Self::FixedDeletion,
    ];

    /// Returns the name of the profile that computes the lag like this profile of the simulator, if there is one.
    pub fn covering(profile: Profile) -> Option<&'static str> {
        match profile.share? {
            ShareRules::Kafka42 | ShareRules::Kafka43 => Some(Self::Kafka42.name()),
            ShareRules::Kafka44 => Some(Self::Kip1226.name()),
            _ => None,
        }
    }

    /// Returns the name that `--profile` takes.
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(super) fn formula(self) -> ShareFormula {
        match self {
            Self::EndMinusStart => ShareFormula::EndMinusStart,
            _ => ShareFormula::Kip1226,
        }
    }

    /// Defines the profile in a few sentences.
    pub(super) fn about(self) -> String {
        let difference = match self {
            Self::EndMinusStart | Self::Kip1226 => {
                let formula = Formula::Share(self.formula());
                return format!("{}. {}", formula.text(), formula.about());
            }
            Self::Kafka42 => "on Kafka 4.2 and 4.3, where a write can lower the saved progress",
            Self::FixedDeletion => "with our fix for the bug deleted-in-flight (not released)",
            Self::EndFirst => "the end offset is read first (deliberately wrong)",
            Self::NoFencing => "outdated writes are saved (deliberately wrong)",
            Self::StartOffsetMovesBack => "the start offset can move back (Kafka 4.0, 4.1)",
            Self::LosesAcquired => "a new leader skips acquired records (Kafka 4.0)",
            Self::KeepsExpiredLocks => "a record can stay acquired forever (Kafka 4.0, 4.1)",
        };
        format!("As kip-1226, but {difference}.")
    }

    /// Returns the settings of the share partition. `deliveries` is `group.share.delivery.count.limit`.
    pub(super) fn settings(self, deliveries: u16) -> ShareSettings {
        let rules = match self {
            Self::Kafka42 => ShareRules::Kafka42,
            _ => ShareRules::Kafka44,
        };
        ShareSettings {
            delivery_count_limit: deliveries,
            max_record_locks: u32::MAX,
            record_lock_duration_ms: TimeMs(1),
            defects: ShareDefects {
                start_offset_moves_back: self == Self::StartOffsetMovesBack,
                loses_acquired_at_failover: self == Self::LosesAcquired,
                keeps_expired_locks: self == Self::KeepsExpiredLocks,
                keeps_deleted_records: self != Self::FixedDeletion,
            },
            ..rules.settings()
        }
    }
}

/// The size of the model, and how often each fault may happen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ShareConstants {
    /// Records produced.
    pub records: u32,
    /// Maximum writes in flight from the leader to the share coordinator.
    pub writes: u32,
    /// Maximum deliveries of one record (`group.share.delivery.count.limit`).
    pub deliveries: u16,
    /// Changes of the leader.
    pub failovers: u32,
    /// Writes that never reach the share coordinator.
    pub lost_writes: u32,
    /// Writes that are applied, but whose response is lost.
    pub lost_responses: u32,
    /// Moves of the log start offset.
    pub log_moves: u32,
    /// Resets of the group's offset.
    pub alterations: u32,
}

impl ShareConstants {
    /// The default of `deliveries`.
    pub const DELIVERIES: u16 = 2;
    /// The default of `writes`.
    pub const WRITES: u32 = 2;

    /// Returns a bound without faults.
    pub const fn no_fault(records: u32) -> Self {
        Self {
            records,
            writes: Self::WRITES,
            deliveries: Self::DELIVERIES,
            failovers: 0,
            lost_writes: 0,
            lost_responses: 0,
            log_moves: 0,
            alterations: 0,
        }
    }
}

impl fmt::Display for ShareConstants {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&list_counts(&[
            (self.records, "record"),
            (self.failovers, "fail-over"),
            (self.lost_writes, "lost write"),
            (self.lost_responses, "lost write response"),
            (self.log_moves, "log start move"),
            (self.alterations, "offset reset"),
        ]))
    }
}
