//! The options of the timestamp model.

use isrlab_protocol::timestamp::TimestampRules;

use super::model::TimestampConstants;
use super::profile::{CONDITIONS, DEFAULT_RULES, TimestampCondition};
use super::state::RECORDS_MAX;
use crate::check::FaultCondition;
use crate::check::chosen;
use crate::error::CheckError;
use crate::range::narrow;

/// The highest value of `--max-clock`. Each further tick multiplies the possible clocks and timestamps.
const CLOCK_MAX: u32 = 4;
/// The highest value of `--max-leader-epoch`. It lets each record of the longest log have its own epoch.
const EPOCH_MAX: u32 = 3;

/// Selects versions of the timestamp rules, conditions, and the size of their models.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimestampOptions {
    /// The versions to check; empty for the ticket's proposal, and the first and the latest release.
    pub profiles: Vec<TimestampRules>,
    /// The conditions to check; empty for all.
    pub conditions: Vec<TimestampCondition>,
    /// Whether empty `profiles` stand for every version.
    pub all: bool,
    /// The last tick of a clock, 1 to 4.
    pub max_clock: Option<u32>,
    /// Maximum records in the log, 1 to 4.
    pub records: Option<u32>,
    /// The highest leader epoch, 0 to 3; the first is 0.
    pub max_leader_epoch: Option<u32>,
}

impl TimestampOptions {
    /// The default of [`Self::max_clock`].
    pub const DEFAULT_MAX_CLOCK: u32 = 2;
    /// The default of [`Self::records`].
    pub const DEFAULT_RECORDS: u32 = 2;
    /// The default of [`Self::max_leader_epoch`].
    pub const DEFAULT_MAX_LEADER_EPOCH: u32 = 1;

    pub(crate) fn is_survey(&self) -> bool {
        *self
            == Self {
                all: self.all,
                ..Self::default()
            }
    }

    /// Returns the size of the models. Fails if a number is out of range.
    pub(super) fn constants(&self) -> Result<TimestampConstants, CheckError> {
        let max_clock = self.max_clock.unwrap_or(Self::DEFAULT_MAX_CLOCK);
        let records = self.records.unwrap_or(Self::DEFAULT_RECORDS);
        let max_epoch = self
            .max_leader_epoch
            .unwrap_or(Self::DEFAULT_MAX_LEADER_EPOCH);
        Ok(TimestampConstants {
            max_clock: narrow("max-clock", max_clock, 1..=CLOCK_MAX)?,
            max_records: narrow("records", records, 1..=RECORDS_MAX as u32)?,
            max_epoch: narrow("max-leader-epoch", max_epoch, 0..=EPOCH_MAX)?,
        })
    }

    pub(super) fn chosen_profiles(&self) -> Vec<TimestampRules> {
        if self.profiles.is_empty() && !self.all {
            return DEFAULT_RULES.to_vec();
        }
        chosen(&TimestampRules::ALL, &self.profiles)
    }

    pub(super) fn chosen_conditions(&self) -> Vec<FaultCondition<TimestampCondition>> {
        let is_chosen = |condition: &FaultCondition<_>| {
            self.conditions.is_empty() || self.conditions.contains(&condition.faults)
        };
        CONDITIONS.into_iter().filter(is_chosen).collect()
    }
}
