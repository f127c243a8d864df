//! The model.

use strum::{EnumDiscriminants, IntoStaticStr, VariantArray, VariantNames};

use super::constants::AsyncIsrConstants;
use super::state::AsyncIsrState;
use crate::checker::{Checkable, Claim, Fields, Judgement};
use crate::trace::Trace;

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
    ShrinkAtOnce,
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

const CLAIM: Claim = Claim {
    name: VALID_HIGH_WATERMARK,
    statement: "every member of the controller's ISR has all records below the leader's high watermark",
    premise: "the leader's high watermark is above 0, and a follower is in the controller's ISR",
};

#[derive(Clone, Debug)]
pub struct AsyncIsr {
    pub(super) variant: AsyncIsrVariant,
    pub(super) constants: AsyncIsrConstants,
}

impl AsyncIsr {
    pub fn new(variant: AsyncIsrVariant, constants: AsyncIsrConstants) -> Result<Self, String> {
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
        if self.variant == AsyncIsrVariant::ShrinkAtOnce {
            next.leader_isr = isr;
        }
        next
    }
}

impl Checkable for AsyncIsr {
    type Word = u128;

    /// Version 0, everyone in the ISR, nothing written, nothing sent.
    fn initial_states(&self) -> Vec<AsyncIsrState> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![AsyncIsrState { controller_isr: everyone, leader_isr: everyone, ..Default::default() }]
    }

    fn action_kind(&self, action: &AsyncIsrAction) -> usize {
        AsyncIsrActionDiscriminants::from(action) as usize
    }

    fn scenario(&self, counterexample: &Trace) -> Result<String, String> {
        super::scenario::scenario(self, counterexample)
    }

    fn claims(&self) -> Vec<Claim> {
        vec![CLAIM]
    }

    fn judge(&self, state: &AsyncIsrState) -> Judgement {
        let high_watermark = state.high_watermark();
        let members = state.offsets.iter().enumerate().filter(|(i, _)| state.controller_isr >> i & 1 == 1);
        let lacks = members.map(|(_, &offset)| offset).any(|offset| offset < high_watermark);
        let premise = high_watermark > 0 && state.controller_isr != LEADER;
        Judgement { premises: u32::from(premise), violated: u32::from(lacks) }
    }

    /// Followers are alike: the least of the words that their renamings give.
    fn canonical(&self, state: &AsyncIsrState) -> AsyncIsrState {
        let renamed = self.renamings(state).map(|state| (self.pack(&state), state));
        renamed.min_by_key(|(word, _)| *word).map_or(*state, |(_, state)| state)
    }

    fn for_each_step<F: FnMut(AsyncIsrAction, AsyncIsrState)>(&self, state: &AsyncIsrState, mut visit: F) {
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

    fn list(&self, state: &mut AsyncIsrState, fields: &mut Fields) {
        state.list(self.constants, fields);
    }
}
