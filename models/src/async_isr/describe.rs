//! Labels, variables and conclusions of counterexamples.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Compact, Describe, PropertyInfo};

use super::constants::AsyncIsrConstants;
use super::model::{AsyncIsr, AsyncIsrAction, PROPERTY};
use super::state::AsyncIsrState;
use crate::bit_set::{members, permutations};
use crate::macros::action_kinds_from_variants;

const LEADER: &str = "leader 1";

fn isr_value(isr: u8) -> Value {
    Value::set(members(isr).map(|replica| replica + 1))
}

fn request_text(isr: u8, version: u8) -> String {
    format!(
        "AlterPartition(ISR {}, for version {version})",
        isr_value(isr)
    )
}

fn replica_name(replica: u8) -> String {
    if replica == 0 {
        LEADER.to_owned()
    } else {
        format!("follower {}", replica + 1)
    }
}

impl Describe for AsyncIsr {
    fn property_info(&self) -> Vec<PropertyInfo> {
        vec![PROPERTY.info]
    }

    action_kinds_from_variants!();

    /// Followers are interchangeable, so this is the renaming that packs to the lowest word.
    fn canonical(&self, state: &AsyncIsrState) -> AsyncIsrState {
        let orders = permutations(self.constants.replicas as usize - 1);
        orders
            .iter()
            .map(|order| state.rename_followers(order))
            .min_by_key(|state| self.pack(state))
            .unwrap_or(*state)
    }

    fn title(&self) -> String {
        format!("async-isr {}, {}", <&str>::from(self.variant), self.bound())
    }

    fn bound(&self) -> String {
        let AsyncIsrConstants {
            replicas,
            max_offset,
            max_version,
        } = self.constants;
        format!("{replicas} replicas, offsets 0 to {max_offset}, ISR versions 0 to {max_version}")
    }

    fn message(&self, action: &AsyncIsrAction) -> Option<(usize, usize)> {
        const CONTROLLER: usize = 0;
        const LEADER: usize = 1;
        Some(match action {
            AsyncIsrAction::ControllerShrinkIsr { .. } => (CONTROLLER, CONTROLLER),
            AsyncIsrAction::ControllerHandleRequest { .. } => (LEADER, CONTROLLER),
            AsyncIsrAction::LeaderRequestShrink { .. }
            | AsyncIsrAction::LeaderRequestExpand { .. }
            | AsyncIsrAction::Write => (LEADER, LEADER),
            AsyncIsrAction::LeaderHandleUpdate { .. } => (CONTROLLER, LEADER),
            AsyncIsrAction::Replicate { replica } => (LEADER, LEADER + usize::from(*replica)),
        })
    }

    fn participants(&self) -> Vec<String> {
        ["controller".to_owned()]
            .into_iter()
            .chain((0..self.constants.replicas as u8).map(replica_name))
            .collect()
    }

    fn action_label(&self, from: &AsyncIsrState, action: &AsyncIsrAction) -> String {
        let version = from.controller_version;
        match *action {
            AsyncIsrAction::ControllerShrinkIsr { replica } => format!(
                "the controller considers {} failed: ISR {} as version {}",
                replica_name(replica),
                isr_value(from.controller_isr & !(1 << replica)),
                version + 1
            ),
            AsyncIsrAction::ControllerHandleRequest { isr } => {
                format!(
                    "the controller grants {} as version {}",
                    request_text(isr, version),
                    version + 1
                )
            }
            AsyncIsrAction::LeaderRequestShrink { replica } => format!(
                "{LEADER} asks to remove {}: {}",
                replica_name(replica),
                request_text(from.leader_isr & !(1 << replica), from.leader_version)
            ),
            AsyncIsrAction::LeaderRequestExpand { replica } => format!(
                "{LEADER} asks to add {}: {}",
                replica_name(replica),
                request_text(from.leader_isr | 1 << replica, from.leader_version)
            ),
            AsyncIsrAction::Write => {
                format!("{LEADER} appends the record at offset {}", from.offsets[0])
            }
            AsyncIsrAction::LeaderHandleUpdate { version } => format!(
                "{LEADER} learns of ISR {}, version {version}",
                isr_value(from.updates[usize::from(version)])
            ),
            AsyncIsrAction::Replicate { replica } => format!(
                "{} fetches the record at offset {}",
                replica_name(replica),
                from.offsets[usize::from(replica)]
            ),
        }
    }

    fn variables(&self, state: &AsyncIsrState) -> Vec<Variable> {
        let requests = (0..=self.constants.max_version as u8).flat_map(|version| {
            state
                .requested_isrs(version)
                .map(move |isr| request_text(isr, version))
        });
        let updates = (1..=usize::from(state.controller_version)).map(|version| {
            format!(
                "ISR {}, version {version}",
                isr_value(state.updates[version])
            )
        });
        let mut variables = vec![
            Variable::new("controller: ISR", isr_value(state.controller_isr)),
            Variable::new("controller: version", state.controller_version),
            Variable::new("leader: ISR", isr_value(state.leader_isr)),
            Variable::new("leader: version", state.leader_version),
            Variable::new("leader: pending ISR", isr_value(state.pending_isr)),
            Variable::new("leader: high watermark", state.high_watermark()),
            Variable::new("requests", Value::seq(requests)),
            Variable::new("updates", Value::seq(updates)),
        ];
        for (replica, offset) in (0..self.constants.replicas as u8).zip(state.offsets) {
            variables.push(Variable::new(
                format!("{}: log end offset", replica_name(replica)),
                offset,
            ));
        }
        variables
    }

    fn conclusion(
        &self,
        _: usize,
        path: &[PathStep<AsyncIsrState, AsyncIsrAction>],
    ) -> Vec<String> {
        let Some(last) = path.last().map(|step| &step.state) else {
            return Vec::new();
        };
        let Some(replica) = last.member_below_high_watermark() else {
            return Vec::new();
        };
        let offset = last.offsets[usize::from(replica)];
        let committed_at_step = path.len()
            - path
                .iter()
                .rev()
                .take_while(|step| step.state.high_watermark() > offset)
                .count();
        vec![
            format!(
                "The record at offset {offset} is acknowledged to producers with acks=all and visible to \
                 consumers since step {committed_at_step}: below the leader's high watermark."
            ),
            format!(
                "Follower {} is in the controller's ISR, so that it can be elected, and does not have it: its log \
                 ends at offset {offset}.",
                replica + 1
            ),
        ]
    }
}
