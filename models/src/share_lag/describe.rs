//! The model in words.

use super::model::ShareActionDiscriminants;
use super::properties::{self, PROPERTIES};
use crate::script::{Replay, ReplayError};
use isrlab_checker::{Describe, PropertyInfo, variant_names};
use crate::lag_scenario::share_scenario;
use isrlab_checker::trace::Trace;
use isrlab_sim::protocol::share::RecordState;

use super::constants::ShareConstants;
use super::model::{ShareAction, ShareLag};
use super::state::{ShareLagState, WriteUnderWay};
use super::steps::state_of;
use isrlab_checker::trace::{PathStep, Value, Variable};

fn write_words(write: &WriteUnderWay) -> String {
    format!(
        "record {} {}, start offset {}, count {} (leader epoch {})",
        write.offset,
        state_of(write.state).name(),
        write.start_offset,
        write.count,
        write.leader_epoch
    )
}

fn number(value: Option<i64>) -> Value {
    value.map_or(Value::from("unknown"), Value::from)
}

impl Replay for ShareLag {
    fn scenario(&self, counterexample: &Trace) -> Result<String, ReplayError> {
        share_scenario(self, counterexample)
    }
}

impl Describe for ShareLag {
    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES.map(|property| property.info).to_vec()
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<ShareAction>()
    }

    fn action_kind(&self, action: &ShareAction) -> usize {
        ShareActionDiscriminants::from(action) as usize
    }

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "write-lost" => self.constants.failures > 0,
            "answer-lost" => self.constants.failures > 0 && self.constants.lost_answers,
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
        format!("{}; at most {writes} writes in flight, {deliveries} deliveries of a record", self.constants)
    }

    fn participants(&self) -> Vec<String> {
        ["producer", "member", "leader", "share coordinator", "group coordinator"].map(str::to_owned).to_vec()
    }

    fn message(&self, action: &ShareAction) -> Option<(usize, usize)> {
        match action {
            ShareAction::Produce => Some((0, 2)),
            ShareAction::Acquire { .. } => Some((2, 1)),
            ShareAction::Accept { .. } | ShareAction::Release { .. } => Some((1, 2)),
            ShareAction::WriteArrives | ShareAction::AnswerLost => Some((2, 3)),
            ShareAction::FirstReading => Some((3, 4)),
            _ => None,
        }
    }

    fn action_label(&self, from: &ShareLagState, action: &ShareAction) -> String {
        let oldest = Some(&from.writes[0]).filter(|write| write.there).map_or(String::new(), write_words);
        match *action {
            ShareAction::Produce => format!("a record is produced at offset {}", from.log_end),
            ShareAction::Stop => "nothing is produced or altered any more".to_owned(),
            ShareAction::Acquire { offset } => format!("the member acquires record {offset}"),
            ShareAction::Accept { offset } => format!("the member accepts record {offset}; a write is sent"),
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
            ShareAction::WriteLost => format!("a write is lost, and the leader gives up on it: {oldest}"),
            ShareAction::AnswerLost => {
                format!(
                    "a write is applied, but its response is lost and the leader gives up on it: {oldest}"
                )
            }
            ShareAction::FailOver => {
                format!("the leader fails; leader epoch {} reads the state", from.leader_epoch + 1)
            }
            ShareAction::MoveLogStart { offset } => format!("the log start moves to {offset}"),
            ShareAction::Alter { offset } => format!("the group's offset is altered to {offset}"),
            ShareAction::ReadAgain => "the leader reads the altered state".to_owned(),
            ShareAction::FirstReading => {
                "the group coordinator makes the first of its two readings".to_owned()
            }
            ShareAction::Answer => format!(
                "the group coordinator makes the second and answers lag {}",
                number(properties::answer(from, self.variant))
            ),
        }
    }

    fn variables(&self, state: &ShareLagState) -> Vec<Variable> {
        let records =
            state.records.iter().enumerate().filter(|(_, slot)| slot.state != 0).map(|(at, slot)| {
                let pending = if slot.pending { ", not written yet" } else { "" };
                let held = slot.pending || state_of(slot.state) == RecordState::Acquired;
                let expired = if held && !slot.locked { ", lock expired" } else { "" };
                let state = state_of(slot.state).name();
                Value::from(format!("{at}: {state} × {}{pending}{expired}", slot.deliveries))
            });
        let writes =
            state.writes.iter().filter(|write| write.there).map(|write| Value::from(write_words(write)));
        let kept = &state.persisted;
        let persisted = (0..kept.states.len())
            .filter(|&at| kept.states[at] != 0 && at >= usize::from(kept.start_offset))
            .map(|at| Value::from(format!("{at}: {}", state_of(kept.states[at]).name())));
        let count = i64::from(kept.count) - 1;
        vec![
            Variable::new("log: start", u32::from(state.log_start)),
            Variable::new("log: end", u32::from(state.log_end)),
            Variable::new("leader: epoch", u32::from(state.leader_epoch)),
            Variable::new("leader: start offset", u32::from(state.start_offset)),
            Variable::new("leader: end offset", u32::from(state.end_offset)),
            Variable::new("leader: records", Value::Seq(records.collect())),
            Variable::new("writes in flight", Value::Seq(writes.collect())),
            Variable::new("persisted: start offset", u32::from(kept.start_offset)),
            Variable::new("persisted: count", number((count >= 0).then_some(count))),
            Variable::new("persisted: records", Value::Set(persisted.collect())),
            Variable::new("lag, if answered now", number(properties::answer(state, self.variant))),
            Variable::new("true lag", properties::truth(state, self.variant)),
            Variable::new(
                "last lag since producers stopped",
                number(state.answered.checked_sub(1).map(i64::from)),
            ),
        ]
    }

    fn conclusion(&self, claim: usize, path: &[PathStep<ShareLagState, ShareAction>]) -> Vec<String> {
        let state = &path[path.len() - 1].state;
        let lag = number(properties::answer(state, self.variant));
        let truth = properties::truth(state, self.variant);
        match claim {
            3 => vec![format!(
                "the start offset is {}, and was {}",
                state.start_offset, state.start_offset_max
            )],
            4 => {
                let before = path[path.len() - 2].state.answered;
                vec![format!(
                    "the lag was {} and is {} now, although nothing was produced or altered",
                    before - 1,
                    state.answered - 1
                )]
            }
            5 => vec![format!(
                "the start offset is {} and the end offset {}, but of the records below them only those at {} \
                 are done with or in flight",
                state.start_offset,
                state.end_offset,
                Value::Set(
                    (0..state.end_offset)
                        .filter(|&at| state.done >> at & 1 == 1 || state.records[usize::from(at)].state != 0)
                        .map(|at| Value::from(u32::from(at)))
                        .collect()
                )
            )],
            6 => vec![format!(
                "the persisted count is {} and was higher",
                i64::from(state.persisted.count) - 1
            )],
            7 => vec![
                "a record is acquired and its lock has expired: no other member will ever receive it"
                    .to_owned(),
            ],
            _ => {
                vec![format!(
                    "the reported lag would be {lag}, but the number of records still to be delivered is {truth}"
                )]
            }
        }
    }
}
