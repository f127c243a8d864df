//! The steps and the property of the model.

use isrlab_checker::{
    Compact, Evaluator, Fields, PropertyDef, PropertyInfo, PropertyResults, properties_of,
};
use stateright::{Model, Property};
use strum::{EnumDiscriminants, IntoStaticStr, VariantArray, VariantNames};

use super::constants::AsyncIsrConstants;
use super::state::{AsyncIsrState, LEADER};
use crate::macros::actions_from_steps;
use crate::parameter::ParameterError;

/// The leader's behaviour while its request to shrink the ISR is in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
pub enum AsyncIsrVariant {
    /// It still counts the replica to be removed (KIP-497).
    #[strum(serialize = "kip-497")]
    Kip497,
    /// It stops counting the replica immediately.
    #[strum(serialize = "kip-497-shrink-at-once")]
    ShrinkImmediately,
}

/// A step of the model. Replicas are numbered from 0 here, and from 1 in reports.
///
/// An `isr` is a bit set with one bit for each replica. The leader is replica 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumDiscriminants, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum AsyncIsrAction {
    /// The controller removes a failed follower from the ISR.
    ControllerShrinkIsr { replica: u8 },
    /// The controller grants a request that was made for its current version.
    ControllerHandleRequest { isr: u8 },
    /// The leader asks the controller to remove a follower from the ISR.
    LeaderRequestShrink { replica: u8 },
    /// The leader asks the controller to add a follower that has reached the high watermark.
    LeaderRequestExpand { replica: u8 },
    /// The leader appends one record.
    Write,
    /// The leader learns of a newer ISR.
    LeaderHandleUpdate { version: u8 },
    /// A follower copies one record, and the leader learns its new offset in the same step.
    Replicate { replica: u8 },
}

pub(super) const PROPERTY: PropertyDef<AsyncIsr> = PropertyDef {
    info: PropertyInfo::guarantee(
        "valid-high-watermark",
        "every member of the controller's ISR has all records below the leader's high watermark",
        "the leader's high watermark is above 0, and a follower is in the controller's ISR",
    ),
    premise: |_, state| state.high_watermark() > 0 && state.controller_isr != LEADER,
    holds: |_, state| state.member_below_high_watermark().is_none(),
};

/// The model of one variant within one bound.
#[derive(Clone, Debug)]
pub struct AsyncIsr {
    pub(super) variant: AsyncIsrVariant,
    pub(super) constants: AsyncIsrConstants,
}

impl AsyncIsr {
    /// # Errors
    /// If a constant is out of range.
    pub fn new(
        variant: AsyncIsrVariant,
        constants: AsyncIsrConstants,
    ) -> Result<Self, ParameterError> {
        constants.validate()?;
        Ok(Self { variant, constants })
    }

    /// The controller stores a new ISR under the next version, and sends an update. `None` at the highest version.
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

    /// The leader requests `isr`. Until the next update, it must assume that any replica in `isr`
    /// may be in the ISR.
    fn leader_requests(state: &AsyncIsrState, isr: u8) -> AsyncIsrState {
        let mut next = *state;
        // `isr >> 1` drops the leader's bit. The remaining set of followers is used as a bit index.
        next.requests[usize::from(state.leader_version)] |= 1 << (isr >> 1);
        next.pending_isr |= isr;
        next
    }

    /// Calls `visit` with each enabled action and its next state.
    fn for_each_step(
        &self,
        state: &AsyncIsrState,
        visit: &mut dyn FnMut(AsyncIsrAction, AsyncIsrState),
    ) {
        let AsyncIsrConstants {
            replicas,
            max_offset,
            ..
        } = self.constants;
        let followers = 1..replicas as u8;
        for replica in followers.clone() {
            let bit = 1 << replica;
            if state.controller_isr & bit != 0
                && let Some(next) = self.controller_writes(state, state.controller_isr & !bit)
            {
                visit(AsyncIsrAction::ControllerShrinkIsr { replica }, next);
            }
            if state.leader_isr & bit != 0 {
                let isr = state.leader_isr & !bit;
                let mut next = Self::leader_requests(state, isr);
                if self.variant == AsyncIsrVariant::ShrinkImmediately {
                    next.leader_isr = isr;
                }
                visit(AsyncIsrAction::LeaderRequestShrink { replica }, next);
            } else if state.offsets[usize::from(replica)] >= state.high_watermark() {
                let next = Self::leader_requests(state, state.leader_isr | bit);
                visit(AsyncIsrAction::LeaderRequestExpand { replica }, next);
            }
        }
        for isr in state.requested_isrs(state.controller_version) {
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

    /// All replicas are in the ISR of version 0, and the logs are empty.
    fn init_states(&self) -> Vec<AsyncIsrState> {
        let everyone = (1 << self.constants.replicas) - 1;
        vec![AsyncIsrState {
            controller_isr: everyone,
            leader_isr: everyone,
            ..Default::default()
        }]
    }

    actions_from_steps!();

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
