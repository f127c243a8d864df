//! The rules and the bound of the model.

use std::fmt;

use isrlab_sim::protocol::share::{ShareDefects, ShareRules, ShareSettings};
use isrlab_sim::protocol::{Profile, TimeMs};
use strum::IntoStaticStr;

use crate::text::list_counts;

/// How the lag is calculated, and which defect the leader has.
#[derive(Clone, Copy, Debug, PartialEq, IntoStaticStr)]
pub enum ShareProfile {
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
    /// [`ShareDefects::start_offset_moves_back`]
    #[strum(serialize = "bug-19859")]
    StartOffsetMovesBack,
    /// [`ShareDefects::loses_acquired_at_failover`]
    #[strum(serialize = "bug-18494")]
    LosesAcquired,
    /// [`ShareDefects::keeps_expired_locks`]
    #[strum(serialize = "bug-19476")]
    KeepsExpiredLocks,
    /// The rules of Kafka 4.2 and 4.3.
    #[strum(serialize = "kafka-4.2")]
    Kafka42,
    /// The rules of Kafka 4.4, whose share coordinator keeps the highest start offset and count.
    #[strum(serialize = "kafka-4.4")]
    Kafka44,
}

impl ShareProfile {
    pub(crate) const ALL: [Self; 8] = [
        Self::Kip1226,
        Self::Kafka42,
        Self::Kafka44,
        Self::EndFirst,
        Self::NoFencing,
        Self::StartOffsetMovesBack,
        Self::LosesAcquired,
        Self::KeepsExpiredLocks,
    ];

    /// Returns the name of the one with the lag of a simulator's profile.
    pub(super) fn covering(profile: Profile) -> Option<&'static str> {
        match profile.share? {
            ShareRules::Kafka42 | ShareRules::Kafka43 => Some(Self::Kafka42.name()),
            ShareRules::Kafka44 => Some(Self::Kafka44.name()),
            _ => None,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        self.into()
    }

    /// Returns where the profile comes from.
    pub(super) fn origin(self) -> &'static str {
        match self {
            Self::Kip1226 => "proposal",
            Self::Kafka42 | Self::Kafka44 => "released Kafka",
            Self::EndFirst | Self::NoFencing => "deliberately broken",
            Self::StartOffsetMovesBack | Self::LosesAcquired | Self::KeepsExpiredLocks => {
                "the proposal with a bug of Kafka 4.0"
            }
        }
    }

    pub(super) fn settings(self) -> ShareSettings {
        let rules = match self {
            Self::Kafka42 => ShareRules::Kafka42,
            _ => ShareRules::Kafka44,
        };
        ShareSettings {
            delivery_count_limit: ShareConstants::DELIVERIES,
            max_record_locks: ShareConstants::RECORDS_MAX,
            record_lock_duration_ms: TimeMs(1),
            defects: ShareDefects {
                start_offset_moves_back: self == Self::StartOffsetMovesBack,
                loses_acquired_at_failover: self == Self::LosesAcquired,
                keeps_expired_locks: self == Self::KeepsExpiredLocks,
            },
            ..rules.settings()
        }
    }
}

/// The size of the model, and how often each fault may happen.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ShareConstants {
    /// Records produced, 1 to 3.
    pub records: u32,
    /// Changes of the leader.
    pub failovers: u32,
    /// Failed writes to the share coordinator.
    pub failures: u32,
    /// Whether a failed write is applied, with only its response lost.
    pub lost_responses: bool,
    /// Moves of the log start offset.
    pub log_moves: u32,
    /// Resets of the group's offset.
    pub alterations: u32,
}

impl ShareConstants {
    /// `group.share.delivery.count.limit`
    pub(super) const DELIVERIES: u16 = 2;
    pub(super) const RECORDS_MAX: u32 = 3;
    /// Maximum writes in flight from the leader to the share coordinator.
    pub(super) const WRITES: usize = 2;

    /// Returns a bound without faults.
    pub const fn no_fault(records: u32) -> Self {
        Self {
            records,
            failovers: 0,
            failures: 0,
            lost_responses: false,
            log_moves: 0,
            alterations: 0,
        }
    }
}

impl fmt::Display for ShareConstants {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write = if self.lost_responses {
            "lost write response"
        } else {
            "lost write"
        };
        f.write_str(&list_counts(&[
            (self.records, "record"),
            (self.failovers, "fail-over"),
            (self.failures, write),
            (self.log_moves, "log start move"),
            (self.alterations, "offset reset"),
        ]))
    }
}
