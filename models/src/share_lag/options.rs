//! The options of the model of a share group's lag.

use super::{DELETION, FAIL_OVER, ShareConstants};
use crate::error::CheckError;
use crate::lag::LagOptions;
use crate::range::{COUNT_MAX, narrow};

/// The default of `--deliveries` under [`FAIL_OVER`]. With a limit of 2, an available record has had at most one
/// delivery. So a new leader that resets the delivery count to 1 would pass.
const DELIVERIES_UNDER_FAIL_OVER: u16 = 3;

/// The default of `--records` for a user's formula under [`DELETION`]. A formula that reads the log start offset can
/// subtract a finished and deleted record twice. With a floor of 1, that shows only if two more records are left.
const RECORDS_UNDER_DELETION: u32 = 3;

/// Selects formulas and faults, and the size of their models.
#[derive(Clone, Debug, Default)]
pub struct ShareLagOptions {
    /// The options that the model of a mirror also has.
    pub lag: LagOptions,
    /// See [`ShareConstants::writes`].
    pub writes: Option<u32>,
    /// See [`ShareConstants::deliveries`].
    pub deliveries: Option<u32>,
}

impl ShareLagOptions {
    /// The default of [`LagOptions::records`] under most conditions.
    pub const DEFAULT_RECORDS: u32 = 2;

    pub(crate) fn is_survey(&self) -> bool {
        let Self {
            lag,
            writes,
            deliveries,
        } = self;
        lag.is_survey() && writes.is_none() && deliveries.is_none()
    }

    /// Returns the bound for the search of a condition, still without its faults. Fails if a number is out of range.
    pub(super) fn size(&self, condition: &str) -> Result<ShareConstants, CheckError> {
        let has_own_formula = !self.lag.definitions.formulas.is_empty();
        let records = match self.lag.records {
            Some(records) => narrow("records", records, 1..=COUNT_MAX)?,
            None if has_own_formula && condition == DELETION => RECORDS_UNDER_DELETION,
            None => Self::DEFAULT_RECORDS,
        };

        let deliveries = match self.deliveries {
            Some(deliveries) => narrow("deliveries", deliveries, 1..=i16::MAX as u32)?,
            None if condition == FAIL_OVER => DELIVERIES_UNDER_FAIL_OVER,
            None => ShareConstants::DELIVERIES,
        };

        let writes = self.writes.unwrap_or(ShareConstants::WRITES);
        Ok(ShareConstants {
            writes: narrow("writes", writes, 1..=COUNT_MAX)?,
            deliveries,
            ..ShareConstants::no_fault(records)
        })
    }
}
