//! Labels and variables of counterexamples. Each fail-over moves to the next broker, so an epoch names its leader.

use isrlab_checker::Describe;
use isrlab_checker::trace::{Value, Variable};
use isrlab_sim::protocol::formula::LagInput;
use isrlab_sim::protocol::share::RecordState;
use stateright::Model;

use super::constants::{ShareConstants, ShareProfile};
use super::model::{ShareAction, ShareLag, properties};
use super::state::{InFlightWrite, ShareLagState};
use crate::macros::{action_kinds_from_variants, describe_properties};
use crate::text::{broker, counted, or_unknown};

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
        let (writes, deliveries) = (
            counted(self.constants.writes, "write"),
            self.constants.deliveries,
        );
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
        let [
            producer,
            member,
            leader,
            share_coordinator,
            group_coordinator,
        ] = [0, 1, 2, 3, 4];
        match action {
            ShareAction::Produce => Some((producer, leader)),
            ShareAction::Acquire { .. } => Some((leader, member)),
            ShareAction::Accept { .. }
            | ShareAction::Release { .. }
            | ShareAction::Reject { .. } => Some((member, leader)),
            ShareAction::WriteArrives | ShareAction::ResponseLost => {
                Some((leader, share_coordinator))
            }
            ShareAction::FirstReading => Some((share_coordinator, group_coordinator)),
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
        let mut readings = [summary.clone(), format!("end offset {}", from.log_end)];
        let mut own_inputs = self.own.iter().flat_map(|own| own.expression.quantities());
        if own_inputs.any(|input| input == LagInput::LogStartOffset) {
            readings[1] += &format!(" and log start offset {}", from.log_start);
        }
        if self.profile == ShareProfile::EndFirst {
            readings.reverse();
        }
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
            ShareAction::FirstReading => format!("the group coordinator reads {}", readings[0]),
            ShareAction::SecondReading => format!(
                "the group coordinator reads {}, and reports lag {}",
                readings[1],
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
            .filter_map(|(offset, slot)| {
                let record_state = slot.state?;
                let pending = if slot.pending {
                    ", not written yet"
                } else {
                    ""
                };
                if slot.is_settled() {
                    return Some(format!("{offset}: {}", record_state.name()));
                }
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
            Variable::new("leader: epoch", i64::from(state.leader_epoch)),
            Variable::new("leader: start offset", state.start_offset),
            Variable::new("leader: end offset", state.end_offset),
            Variable::new("leader: records", Value::seq(records)),
            Variable::new(
                "writes in flight",
                Value::seq(state.writes.iter().map(write_text)),
            ),
            Variable::new("persisted: start offset", state.persisted.start_offset),
            Variable::new("persisted: count", or_unknown(state.persisted.count)),
            Variable::new("persisted: records", Value::set(persisted)),
            Variable::new("reported lag", or_unknown(self.lag_if_reported(state))),
            Variable::new("backlog", state.backlog()),
            Variable::new("previous lag", or_unknown(state.rises.last_lag())),
        ]
    }
}
