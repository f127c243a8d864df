//! The model: what can happen.

use super::properties::{self, PROPERTIES};
use crate::parameter::ParameterError;
use isrlab_checker::{Compact, Fields, properties_of};
use isrlab_sim::protocol::Offset;
use isrlab_sim::protocol::share::{AcknowledgeBatch, OffsetRange, RecordState};
use stateright::{Model, Property};
use strum::{EnumDiscriminants, VariantNames};

use super::constants::{ShareConstants, ShareVariant};
use super::state::{PersistedState, ShareLagState};
use super::steps::{MEMBER, below, code_of};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum ShareAction {
    Produce,
    Stop,
    Acquire {
        offset: u8,
    },
    Accept {
        offset: u8,
    },
    Release {
        offset: u8,
    },
    Expire {
        offset: u8,
    },
    /// The oldest write reaches the share coordinator, and its answer the leader.
    WriteArrives,
    WriteLost,
    /// The oldest write is applied, but its answer is lost.
    AnswerLost,
    FailOver,
    MoveLogStart {
        offset: u8,
    },
    Alter {
        offset: u8,
    },
    /// A leader with outdated state reads it again.
    ReadAgain,
    /// The group coordinator makes the first of its two readings.
    FirstReading,
    Answer,
}

#[derive(Clone, Debug)]
pub struct ShareLag {
    pub(super) variant: ShareVariant,
    pub(super) constants: ShareConstants,
}

impl ShareLag {
    pub fn new(variant: ShareVariant, constants: ShareConstants) -> Result<Self, ParameterError> {
        constants.validate()?;
        Ok(Self { variant, constants })
    }

    pub fn variant(&self) -> ShareVariant {
        self.variant
    }

    /// The lag that the group coordinator would answer if it made the second of its two readings
    /// now; none: it has not made the first, or the count is not known.
    pub fn lag_if_answered(&self, state: &ShareLagState) -> Option<i64> {
        properties::answer(state, self.variant)
    }

    pub fn undelivered(&self, state: &ShareLagState) -> i64 {
        properties::truth(state, self.variant)
    }

    /// Returns the first of the group coordinator's two readings.
    fn first_reading(&self, state: &ShareLagState) -> (u8, u8) {
        match self.variant {
            ShareVariant::EndFirst => (state.log_end, 0),
            _ => (state.persisted.start_offset, state.persisted.count),
        }
    }

    fn member_actions(&self, state: &ShareLagState, actions: &mut Vec<ShareAction>) {
        let next = state.partition(self.variant).next_fetch_offset();
        if next < Offset::from(state.log_end) && next >= Offset::from(state.log_start) {
            actions.push(ShareAction::Acquire { offset: next as u8 });
        }
        for (offset, record) in (0..).zip(&state.records) {
            if record.state == code_of(RecordState::Acquired) && offset >= state.start_offset {
                actions.extend([ShareAction::Accept { offset }, ShareAction::Release { offset }]);
            }
            actions.extend(record.locked.then_some(ShareAction::Expire { offset }));
        }
    }

    fn fault_actions(&self, state: &ShareLagState, actions: &mut Vec<ShareAction>) {
        let constants = self.constants;
        if state.writes[0].there && u32::from(state.failures) < constants.failures {
            actions.push(ShareAction::WriteLost);
            actions.extend(constants.lost_answers.then_some(ShareAction::AnswerLost));
        }
        if u32::from(state.leader_epoch) < constants.failovers {
            actions.push(ShareAction::FailOver);
        } else if state.state_epoch != state.persisted.state_epoch {
            actions.push(ShareAction::ReadAgain);
        }
        if u32::from(state.log_moves) < constants.log_moves {
            actions.extend(
                (state.log_start + 1..=state.log_end).map(|offset| ShareAction::MoveLogStart { offset }),
            );
        }
        let held = state
            .records
            .iter()
            .any(|record| record.pending || record.state == code_of(RecordState::Acquired));
        if !state.quiet && !held && u32::from(state.persisted.state_epoch) < constants.alterations {
            actions.extend((state.log_start..=state.log_end).map(|offset| ShareAction::Alter { offset }));
        }
    }

    /// `kind` is Kafka's acknowledge type: 1 accepts, 2 releases.
    fn acknowledge(&self, state: &ShareLagState, offset: u8, kind: i8) -> Option<ShareLagState> {
        state.lead(self.variant, true, |partition| {
            let batch = AcknowledgeBatch::all(offset.into(), offset.into(), kind);
            partition.acknowledge(MEMBER, &[batch]).expect("the member holds the record")
        })
    }
}

impl Model for ShareLag {
    type State = ShareLagState;
    type Action = ShareAction;

    /// Nothing produced; the group starts at 0, initialised before or after the upgrade.
    fn init_states(&self) -> Vec<ShareLagState> {
        let start = |count| ShareLagState {
            persisted: PersistedState { count, ..Default::default() },
            ..Default::default()
        };
        vec![start(1), start(0)]
    }

    fn actions(&self, state: &ShareLagState, actions: &mut Vec<ShareAction>) {
        if !state.quiet {
            actions
                .extend((u32::from(state.log_end) < self.constants.records).then_some(ShareAction::Produce));
            actions.push(ShareAction::Stop);
        }
        self.member_actions(state, actions);
        actions.extend(state.writes[0].there.then_some(ShareAction::WriteArrives));
        self.fault_actions(state, actions);
        if state.read != Some(self.first_reading(state)) || !state.read_is_current {
            actions.push(ShareAction::FirstReading);
        }
        actions.extend(self.lag_if_answered(state).map(|_| ShareAction::Answer));
    }

    fn next_state(&self, state: &ShareLagState, action: ShareAction) -> Option<ShareLagState> {
        let (variant, mut next) = (self.variant, *state);
        match action {
            ShareAction::Produce => next.log_end += 1,
            ShareAction::Stop => {
                next = ShareLagState { quiet: true, read: None, read_is_current: false, ..next }
            }
            ShareAction::Acquire { offset } => {
                next = state.lead(variant, false, |partition| {
                    partition.acquire(MEMBER, 1, &[OffsetRange::new(offset.into(), offset.into())], -1);
                    None
                })?;
            }
            ShareAction::Accept { offset } => next = self.acknowledge(state, offset, 1)?,
            ShareAction::Release { offset } => next = self.acknowledge(state, offset, 2)?,
            ShareAction::Expire { offset } => {
                next = state.lead(variant, false, |partition| partition.expire_at(offset.into()))?
            }
            ShareAction::WriteArrives => next = state.end_write(variant, true, true),
            ShareAction::WriteLost | ShareAction::AnswerLost => {
                next.failures += 1;
                next = next.end_write(variant, action == ShareAction::AnswerLost, false);
            }
            ShareAction::FailOver => {
                next.leader_epoch += 1;
                next.read_state(variant);
            }
            ShareAction::ReadAgain => next.read_state(variant),
            ShareAction::MoveLogStart { offset } => {
                next.log_start = offset;
                next.log_moves += 1;
                next.done |= below(offset);
                next = next.lead(variant, false, |partition| {
                    partition.log_start_moved(offset.into());
                    None
                })?;
            }
            ShareAction::Alter { offset } => {
                let mut persisted = state.share_state();
                persisted.alter(offset.into());
                next.set_share_state(&persisted);
                next.count_fell = state.count_fell;
            }
            ShareAction::FirstReading => {
                (next.read, next.read_is_current) = (Some(self.first_reading(state)), true)
            }
            ShareAction::Answer => {
                (next.read, next.read_is_current) = (None, false);
                if state.quiet {
                    let code = (self.lag_if_answered(state)?.max(0) + 1) as u8;
                    next.rose_in_quiet |= state.answered != 0 && code > state.answered;
                    next.answered = code;
                }
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties_of(PROPERTIES)
    }
}

impl Compact for ShareLag {
    type Word = u128;

    fn visit_fields(&self, state: &mut ShareLagState, fields: &mut Fields) {
        state.visit_fields(fields);
    }
}
