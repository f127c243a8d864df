//! The model.

use crate::parameter::ParameterError;
use isrlab_checker::{Compact, Evaluator, Fields, PropertyDef, PropertyInfo, PropertyResults, properties_of};
use stateright::{Model, Property};
use strum::{EnumDiscriminants, IntoStaticStr, VariantArray, VariantNames};

use super::constants::AsyncIsrConstants;
use super::state::AsyncIsrState;

pub const VALID_HIGH_WATERMARK: &str = "valid-high-watermark";

const LEADER: u8 = 0b1;

/// What the leader does while a shrink that it has requested is in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
pub enum AsyncIsrVariant {
    /// It still counts the replica to be removed (KIP-497).
    #[strum(serialize = "kip-497")]
    Kip497,
    /// It stops counting the replica immediately.
    #[strum(serialize = "kip-497-shrink-at-once")]
    ShrinkImmediately,
}

/// Replicas are numbered from 0 here, and from 1 in words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum AsyncIsrAction {
    /// The controller removes a failed follower from the ISR.
    ControllerShrinkIsr {
        replica: u8,
    },
    /// The controller grants a request that was made for its current version.
    ControllerHandleRequest {
        isr: u8,
    },
    LeaderRequestShrink {
        replica: u8,
    },
    LeaderRequestExpand {
        replica: u8,
    },
    Write,
    /// The leader learns of a newer ISR.
    LeaderHandleUpdate {
        version: u8,
    },
    Replicate {
        replica: u8,
    },
}

pub(super) const PROPERTY: PropertyDef<AsyncIsr> = PropertyDef {
    info: PropertyInfo::guarantee(
        VALID_HIGH_WATERMARK,
        "every member of the controller's ISR has all records below the leader's high watermark",
        "the leader's high watermark is above 0, and a follower is in the controller's ISR",
    ),
    premise: |_, state| state.high_watermark() > 0 && state.controller_isr != LEADER,
    holds: |_, state| {
        let high_watermark = state.high_watermark();
        (0..)
            .zip(state.offsets)
            .all(|(index, offset)| state.controller_isr >> index & 1 == 0 || offset >= high_watermark)
    },
};

#[derive(Clone, Debug)]
pub struct AsyncIsr {
    pub(super) variant: AsyncIsrVariant,
    pub(super) constants: AsyncIsrConstants,
}

impl AsyncIsr {
    pub fn new(variant: AsyncIsrVariant, constants: AsyncIsrConstants) -> Result<Self, ParameterError> {
        constants.validate()?;
        Ok(Self { variant, constants })
    }

    /// The controller writes a new ISR, under a new version, and tells it.
    fn controller_writes(&self, state: &AsyncIsrState, isr: u8) -> Option<AsyncIsrState> {
        let version = state.controller_version + 1;
        if u32::from(version) > self.constants.max_version {
            return None;
        }
        let mut next = *state;
        next.controller_isr = isr;
        next.controller_version = version;
        next.updates[usize::from(version)] = isr;
        Some(next)
    }

    /// The leader asks for `isr`; until it hears, whoever is in there may be in the ISR.
    fn leader_asks(state: &AsyncIsrState, isr: u8) -> AsyncIsrState {
        let mut next = *state;
        next.requests[usize::from(state.leader_version)] |= 1 << (isr >> 1);
        next.pending_isr |= isr;
        next
    }

    fn leader_asks_to_shrink(&self, state: &AsyncIsrState, isr: u8) -> AsyncIsrState {
        let mut next = Self::leader_asks(state, isr);
        if self.variant == AsyncIsrVariant::ShrinkImmediately {
            next.leader_isr = isr;
        }
        next
    }

    /// Calls `visit` with each enabled action and its next state.
    fn for_each_step(&self, state: &AsyncIsrState, visit: &mut dyn FnMut(AsyncIsrAction, AsyncIsrState)) {
        let AsyncIsrConstants { replicas, max_offset, .. } = self.constants;
        let followers = 1..replicas as u8;
        for replica in followers.clone() {
            let bit = 1 << replica;
            if state.controller_isr & bit != 0
                && let Some(next) = self.controller_writes(state, state.controller_isr & !bit)
            {
                visit(AsyncIsrAction::ControllerShrinkIsr { replica }, next);
            }
            if state.leader_isr & bit != 0 {
                let next = self.leader_asks_to_shrink(state, state.leader_isr & !bit);
                visit(AsyncIsrAction::LeaderRequestShrink { replica }, next);
            } else if state.offsets[usize::from(replica)] >= state.high_watermark() {
                let next = Self::leader_asks(state, state.leader_isr | bit);
                visit(AsyncIsrAction::LeaderRequestExpand { replica }, next);
            }
        }
        let asked = state.requests[usize::from(state.controller_version)];
        for others in (0..u8::BITS as u8).filter(|n| asked >> n & 1 == 1) {
            let isr = others << 1 | LEADER;
            if let Some(next) = self.controller_writes(state, isr) {
                visit(AsyncIsrAction::ControllerHandleRequest { isr }, next);
            }
        }
        for version in state.leader_version + 1..=state.controller_version {
            let mut next = *state;
            next.leader_isr = state.updates[usize::from(version)];
            next.leader_version = version;
            next.pending_isr = 0;
            visit(AsyncIsrAction::LeaderHandleUpdate { version }, next);
        }
        if u32::from(state.offsets[0]) < max_offset {
            let mut next = *state;
            next.offsets[0] += 1;
            visit(AsyncIsrAction::Write, next);
        }
        for replica in followers {
            if state.offsets[usize::from(replica)] < state.offsets[0] {
                let mut next = *state;
                next.offsets[usize::from(replica)] += 1;
                visit(AsyncIsrAction::Replicate { replica }, next);
            }
        }
    }
}

impl Model for AsyncIsr {
    type State = AsyncIsrState;
    type Action = AsyncIsrAction;

    /// Version 0, everyone in the ISR, nothing written, nothing sent.
    fn init_states(&self) -> Vec<AsyncIsrState> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![AsyncIsrState { controller_isr: everyone, leader_isr: everyone, ..Default::default() }]
    }

    fn actions(&self, state: &AsyncIsrState, actions: &mut Vec<AsyncIsrAction>) {
        self.for_each_step(state, &mut |action, _| actions.push(action));
    }

    fn next_state(&self, state: &AsyncIsrState, action: AsyncIsrAction) -> Option<AsyncIsrState> {
        let mut found = None;
        self.for_each_step(state, &mut |enabled, next| {
            found = if enabled == action { Some(next) } else { found }
        });
        found
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties_of([PROPERTY])
    }
}

impl Compact for AsyncIsr {
    type Word = u128;

    fn expand(
        &self,
        evaluator: &Evaluator<Self>,
        state: &AsyncIsrState,
        mut visit: impl FnMut(AsyncIsrAction, AsyncIsrState),
    ) -> PropertyResults {
        self.for_each_step(state, &mut visit);
        evaluator.evaluate(self, state)
    }

    fn visit_fields(&self, state: &mut AsyncIsrState, fields: &mut Fields) {
        state.visit_fields(self.constants, fields);
    }
}
