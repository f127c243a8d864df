//! Describes the counterexamples of the share group model: a label for each step, and the variables of each state.
//!
//! Each fail-over moves to the next broker, so a leader epoch is also the index of its broker.
//! The *summary* is the share coordinator's start offset and delivery complete count.

use isrlab_checker::Describe;
use isrlab_checker::trace::{Variable, VariableValue};
use isrlab_protocol::formula::LagInput;
use isrlab_protocol::share::RecordState;
use stateright::Model;

use super::constants::{ShareConstants, ShareProfile};
use super::model::{ShareAction, ShareLag, properties};
use super::state::{InFlightWrite, RecordSlot, ShareLagState};
use crate::macros::{action_kinds_from_variants, describe_properties};
use crate::text::{broker, counted, or_unknown};

// The indexes of the participants, which are the columns of a sequence diagram.
const PRODUCER: usize = 0;
const MEMBER: usize = 1;
const LEADER: usize = 2;
const SHARE_COORDINATOR: usize = 3;
const GROUP_COORDINATOR: usize = 4;

/// Names a write, as in "broker 1's write (record 0 acknowledged)".
fn write_text(write: &InFlightWrite) -> String {
    let state = write.state.name().to_lowercase();
    format!(
        "{}'s write (record {} {state})",
        broker(write.leader_epoch as usize),
        write.offset
    )
}

fn summary_text(state: &ShareLagState) -> String {
    format!(
        "start offset {}, count {}",
        state.persisted.start_offset,
        or_unknown(state.persisted.count)
    )
}

/// Describes the leader's state of a record, with its deliveries unless it is settled. `None` if it is not in flight.
fn record_text(offset: usize, slot: &RecordSlot) -> Option<String> {
    let state = slot.state?;
    let mut text = format!("{offset}: {}", state.name());
    if slot.is_settled() {
        return Some(text);
    }

    text += &format!(" × {}", slot.deliveries);
    if slot.pending {
        text += ", not written yet";
    }
    let is_held = slot.pending || state == RecordState::Acquired;
    if is_held && !slot.locked {
        text += ", lock expired";
    }
    Some(text)
}

impl ShareLag {
    /// Describes the group coordinator's two readings, in the order in which the profile makes them.
    fn reading_texts(&self, state: &ShareLagState, summary: String) -> [String; 2] {
        let mut log = format!("end offset {}", state.log_end);
        let reads_log_start = self
            .own
            .iter()
            .flat_map(|own| own.formula.expression.quantities())
            .any(|input| input == LagInput::LogStartOffset);
        if reads_log_start {
            log += &format!(" and log start offset {}", state.log_start);
        }

        match self.profile {
            ShareProfile::EndFirst => [log, summary],
            _ => [summary, log],
        }
    }
}

impl Describe for ShareLag {
    describe_properties!(properties::of);
    action_kinds_from_variants!();

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "write-lost" => self.constants.lost_writes > 0,
            "response-lost" => self.constants.lost_responses > 0,
            "fail-over" => self.constants.failovers > 0,
            "move-log-start" => self.constants.log_moves > 0,
            "alter" | "read-again" => self.constants.alterations > 0,
            _ => true,
        }
    }

    fn title(&self) -> String {
        let defaults = (ShareConstants::WRITES, ShareConstants::DELIVERIES);
        let bound = if (self.constants.writes, self.constants.deliveries) == defaults {
            self.constants.to_string()
        } else {
            self.bound()
        };
        format!("share-lag {}, {bound}", self.name())
    }

    fn bound(&self) -> String {
        let writes = counted(self.constants.writes, "write");
        let deliveries = self.constants.deliveries;
        format!(
            "{}, {writes} in flight, delivery limit {deliveries}, Kafka {}",
            self.constants,
            self.settings().rules.name()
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

    fn message(&self, action: &ShareAction) -> Option<(usize, usize)> {
        match action {
            ShareAction::Produce => Some((PRODUCER, LEADER)),
            ShareAction::Acquire { .. } => Some((LEADER, MEMBER)),
            ShareAction::Accept { .. }
            | ShareAction::Release { .. }
            | ShareAction::Reject { .. } => Some((MEMBER, LEADER)),
            ShareAction::WriteArrives | ShareAction::ResponseLost => {
                Some((LEADER, SHARE_COORDINATOR))
            }
            ShareAction::FirstReading => Some((SHARE_COORDINATOR, GROUP_COORDINATOR)),
            _ => None,
        }
    }

    fn start(&self, state: &ShareLagState) -> String {
        format!(
            "Broker 1 leads an empty partition. The share coordinator has start offset 0, and its \
             delivery complete count is {}.",
            or_unknown(state.persisted.count)
        )
    }

    fn action_label(&self, from: &ShareLagState, action: &ShareAction) -> String {
        let to = self
            .next_state(from, *action)
            .unwrap_or_else(|| from.clone());
        let leader = broker(to.leader_epoch as usize);
        let summary = summary_text(&to);
        let write = from.writes.first().map_or(String::new(), write_text);
        let [first_reading, second_reading] = self.reading_texts(from, summary.clone());

        let label = match *action {
            ShareAction::Produce => format!("a producer writes record {}", from.log_end),
            ShareAction::Acquire { offset } => format!("the member acquires record {offset}"),
            ShareAction::Accept { offset } => format!("the member accepts record {offset}"),
            ShareAction::Release { offset } => format!("the member releases record {offset}"),
            ShareAction::Reject { offset } => format!("the member rejects record {offset}"),
            ShareAction::Expire { offset } => format!("the lock of record {offset} expires"),
            ShareAction::WriteArrives => {
                format!("{write} reaches the share coordinator, which then has {summary}")
            }
            ShareAction::WriteLost => format!("{write} to the share coordinator is lost"),
            ShareAction::ResponseLost => format!(
                "{write} reaches the share coordinator, which then has {summary}; the response \
                 is lost, so the broker treats the write as failed"
            ),
            ShareAction::FailOver => format!(
                "{} fails; {leader} takes over, and reads {summary}",
                broker(from.leader_epoch as usize)
            ),
            ShareAction::MoveLogStart { offset } => {
                format!("the records below offset {offset} are deleted")
            }
            ShareAction::Alter { offset } => {
                format!("an operator resets the group's offset to {offset}")
            }
            ShareAction::ReadAgain => format!("{leader} reads the state again: {summary}"),
            ShareAction::FirstReading => format!("the group coordinator reads {first_reading}"),
            ShareAction::SecondReading => format!(
                "the group coordinator reads {second_reading}, and reports lag {}",
                or_unknown(self.lag_if_reported(from))
            ),
        };

        if to.start_offset == from.start_offset {
            return label;
        }
        format!(
            "{label}; {leader}'s start offset becomes {}",
            to.start_offset
        )
    }

    fn variables(&self, state: &ShareLagState) -> Vec<Variable> {
        let records = state
            .records
            .iter()
            .enumerate()
            .filter_map(|(offset, slot)| record_text(offset, slot));
        let persisted = state
            .persisted
            .batches()
            .map(|batch| format!("{}: {}", batch.range.first, batch.state.name()));

        vec![
            Variable::new("log: start", state.log_start),
            Variable::new("log: end", state.log_end),
            Variable::new("leader: epoch", i64::from(state.leader_epoch)),
            Variable::new("leader: start offset", state.start_offset),
            Variable::new("leader: end offset", state.end_offset),
            Variable::new("leader: records", VariableValue::seq(records)),
            Variable::new(
                "writes in flight",
                VariableValue::seq(state.writes.iter().map(write_text)),
            ),
            Variable::new("persisted: start offset", state.persisted.start_offset),
            Variable::new("persisted: count", or_unknown(state.persisted.count)),
            Variable::new("persisted: records", VariableValue::set(persisted)),
            Variable::new("reported lag", or_unknown(self.lag_if_reported(state))),
            Variable::new("backlog", state.backlog()),
            Variable::new("previous lag", or_unknown(state.rises.last_lag())),
        ]
    }
}
