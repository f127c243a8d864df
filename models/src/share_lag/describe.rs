//! Labels, variables and conclusions of counterexamples.
//!
//! The group coordinator computes the lag from two *readings*: the share coordinator's *summary*
//! (start offset and delivery complete count) and the log end offset. To *alter* is to reset the
//! group's offset.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo};
use isrlab_sim::protocol::share::RecordState;

use super::constants::ShareConstants;
use super::model::properties::PROPERTIES;
use super::model::{ShareAction, ShareLag};
use super::state::{InFlightWrite, ShareLagState};
use crate::bit_set::{below, members};
use crate::macros::action_kinds_from_variants;
use crate::text::or_unknown;

fn write_text(write: &InFlightWrite) -> String {
    format!(
        "record {} {}, start offset {}, count {} (leader epoch {})",
        write.offset,
        write.state.name(),
        write.start_offset,
        write.count,
        write.leader_epoch
    )
}

impl Describe for ShareLag {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES.map(|property| property.info).to_vec()
    }

    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "write-lost" => self.constants.failures > 0,
            "response-lost" => self.constants.failures > 0 && self.constants.lost_responses,
            "fail-over" => self.constants.failovers > 0,
            "move-log-start" => self.constants.log_moves > 0,
            "alter" | "read-again" => self.constants.alterations > 0,
            _ => true,
        }
    }

    fn title(&self) -> String {
        format!("share-lag {}, {}", self.variant.name(), self.constants)
    }

    fn bound(&self) -> String {
        let (writes, deliveries) = (ShareConstants::WRITES, ShareConstants::DELIVERIES);
        format!(
            "{}; at most {writes} writes in flight, {deliveries} deliveries of a record",
            self.constants
        )
    }

    fn participants(&self) -> Vec<String> {
        [
            "producer",
            "member",
            "leader",
            "share coordinator",
            "group coordinator",
        ]
        .map(str::to_owned)
        .to_vec()
    }

    /// Returns the sender and the receiver, as indexes into `participants`.
    fn message(&self, action: &ShareAction) -> Option<(usize, usize)> {
        match action {
            ShareAction::Produce => Some((0, 2)),
            ShareAction::Acquire { .. } => Some((2, 1)),
            ShareAction::Accept { .. } | ShareAction::Release { .. } => Some((1, 2)),
            ShareAction::WriteArrives | ShareAction::ResponseLost => Some((2, 3)),
            ShareAction::FirstReading => Some((3, 4)),
            _ => None,
        }
    }

    fn action_label(&self, from: &ShareLagState, action: &ShareAction) -> String {
        let oldest = from.writes[0].as_ref().map_or(String::new(), write_text);
        match *action {
            ShareAction::Produce => format!("a record is produced at offset {}", from.log_end),
            ShareAction::Stop => "nothing is produced or altered any more".to_owned(),
            ShareAction::Acquire { offset } => format!("the member acquires record {offset}"),
            ShareAction::Accept { offset } => {
                format!("the member accepts record {offset}; a write is sent")
            }
            ShareAction::Release { offset } => {
                format!("the member releases record {offset}; a write is sent")
            }
            ShareAction::Expire { offset } if from.records[usize::from(offset)].pending => {
                format!("the lock of record {offset} expires while its write is in flight")
            }
            ShareAction::Expire { offset } => {
                format!("the lock of record {offset} expires; a write is sent")
            }
            ShareAction::WriteArrives => format!("a write reaches the share coordinator: {oldest}"),
            ShareAction::WriteLost => {
                format!("a write is lost, and the leader gives up on it: {oldest}")
            }
            ShareAction::ResponseLost => {
                format!(
                    "a write is applied, but its response is lost and the leader gives up on it: {oldest}"
                )
            }
            ShareAction::FailOver => {
                format!(
                    "the leader fails; leader epoch {} reads the state",
                    from.leader_epoch + 1
                )
            }
            ShareAction::MoveLogStart { offset } => format!("the log start moves to {offset}"),
            ShareAction::Alter { offset } => format!("the group's offset is altered to {offset}"),
            ShareAction::ReadAgain => "the leader reads the altered state".to_owned(),
            ShareAction::FirstReading => {
                "the group coordinator makes the first of its two readings".to_owned()
            }
            ShareAction::SecondReading => format!(
                "the group coordinator makes its second reading and reports lag {}",
                or_unknown(self.lag_if_reported(from))
            ),
        }
    }

    fn variables(&self, state: &ShareLagState) -> Vec<Variable> {
        let records = state
            .records
            .iter()
            .enumerate()
            .filter_map(|(offset, slot)| {
                let record_state = slot.state?;
                let pending = if slot.pending {
                    ", not written yet"
                } else {
                    ""
                };
                let held = slot.pending || record_state == RecordState::Acquired;
                let expired = if held && !slot.locked {
                    ", lock expired"
                } else {
                    ""
                };
                Some(format!(
                    "{offset}: {} × {}{pending}{expired}",
                    record_state.name(),
                    slot.deliveries
                ))
            });
        let persisted = state
            .persisted
            .batches()
            .map(|batch| format!("{}: {}", batch.range.first, batch.state.name()));
        vec![
            Variable::new("log: start", state.log_start),
            Variable::new("log: end", state.log_end),
            Variable::new("leader: epoch", state.leader_epoch),
            Variable::new("leader: start offset", state.start_offset),
            Variable::new("leader: end offset", state.end_offset),
            Variable::new("leader: records", Value::seq(records)),
            Variable::new(
                "writes in flight",
                Value::seq(state.writes.iter().flatten().map(write_text)),
            ),
            Variable::new("persisted: start offset", state.persisted.start_offset),
            Variable::new("persisted: count", or_unknown(state.persisted.count)),
            Variable::new("persisted: records", Value::set(persisted)),
            Variable::new(
                "lag, if answered now",
                or_unknown(self.lag_if_reported(state)),
            ),
            Variable::new("true lag", self.undelivered(state)),
            Variable::new(
                "last lag since producers stopped",
                or_unknown(state.last_quiet_lag),
            ),
        ]
    }

    fn conclusion(
        &self,
        property: usize,
        path: &[PathStep<ShareLagState, ShareAction>],
    ) -> Vec<String> {
        let state = &path[path.len() - 1].state;
        vec![match PROPERTIES[property].info.name {
            "start-offset-never-back" => format!("the start offset is {}, and was {}", state.start_offset, state.start_offset_max),
            "quiet-does-not-rise" => format!(
                "the lag was {} and is {} now, although nothing was produced or altered",
                or_unknown(path[path.len() - 2].state.last_quiet_lag),
                or_unknown(state.last_quiet_lag)
            ),
            "no-record-lost" => format!(
                "the start offset is {} and the end offset {}, but of the records below them only those at {} \
                 are finished or in flight",
                state.start_offset,
                state.end_offset,
                Value::set(members((state.done | state.tracked()) & below(state.end_offset)))
            ),
            "count-never-falls" => format!("the persisted count is {} and was higher", state.persisted.count.map_or(-1, i64::from)),
            "acquired-until-expiry" => "a record is acquired and its lock has expired: no other member will ever receive it".to_owned(),
            _ => format!(
                "the reported lag would be {}, but the number of records still to be delivered is {}",
                or_unknown(self.lag_if_reported(state)),
                self.undelivered(state)
            ),
        }]
    }
}
