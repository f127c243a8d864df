//! The offsets and the lag that the group coordinator reports (KIP-1226).
//!
//! The *delivery complete count* is the number of Acknowledged or Archived records from the start
//! offset on. For example, with the start offset 10, the end offset 20 and a count of 3, the lag is 7.
//!
//! The group coordinator makes two reads: first the *summary* of the persisted state, and then the end offset.

use super::persister::{PersisterError, StateSummary, UNINITIALIZED_OFFSET, UNKNOWN_COUNT};
use crate::Offset;
use crate::formula::{LagInputs, ShareFormula};

/// The lag if it is unknown.
pub const UNKNOWN_LAG: i64 = -1;

/// One partition of a `DescribeShareGroupOffsets` response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ShareOffset {
    /// The persisted start offset, or −1.
    pub start_offset: Offset,
    /// The leader epoch at the share coordinator.
    pub leader_epoch: i32,
    /// End offset − start offset − delivery complete count (KIP-1226), or [`UNKNOWN_LAG`]. An end
    /// offset older than the summary can make it negative.
    pub lag: i64,
    /// Kafka's error code; 0: none.
    pub error_code: i16,
}

/// Builds the response for one partition. `end_offset` is read *after* the summary; for a
/// read-committed group it is the last stable offset.
pub fn share_offset(
    summary: Result<StateSummary, PersisterError>,
    end_offset: Option<Offset>,
) -> ShareOffset {
    match summary {
        Ok(summary) => ShareOffset {
            start_offset: summary.start_offset,
            leader_epoch: summary.leader_epoch,
            lag: end_offset
                .and_then(|end| ShareFormula::Kip1226.evaluate(LagInputs::of_share(&summary, end)))
                .unwrap_or(UNKNOWN_LAG),
            error_code: 0,
        },
        Err(error) => ShareOffset {
            start_offset: UNINITIALIZED_OFFSET,
            leader_epoch: 0,
            lag: UNKNOWN_LAG,
            error_code: error.code(),
        },
    }
}

impl LagInputs {
    /// Returns the inputs that the group coordinator has after its two reads. Kafka does not read the log start offset.
    pub fn of_share(summary: &StateSummary, end_offset: Offset) -> Self {
        let start = summary.start_offset;
        let count = summary.delivery_complete_count;
        LagInputs {
            end_offset: Some(end_offset),
            lro: None,
            start_offset: (start != UNINITIALIZED_OFFSET).then_some(start),
            delivery_complete_count: (count != UNKNOWN_COUNT).then_some(count),
            log_start_offset: None,
        }
    }
}
