//! The model in words, and its states under other names for the followers.

use super::constants::AsyncIsrConstants;
use super::model::{AsyncIsr, AsyncIsrAction};
use super::model::{AsyncIsrActionDiscriminants, PROPERTY};
use super::state::AsyncIsrState;
use crate::script::{Replay, ReplayError};
use isrlab_checker::Compact;
use isrlab_checker::{Describe, PropertyInfo, variant_names};
use crate::replication::orders;
use isrlab_checker::trace::Trace;
use isrlab_checker::trace::{PathStep, Value, Variable};

const CONTROLLER: &str = "controller";
const LEADER: &str = "leader 1";

fn members(isr: u8) -> impl Iterator<Item = u8> {
    (0..u8::BITS as u8).filter(move |replica| isr >> replica & 1 == 1)
}

fn isr_value(isr: u8) -> Value {
    Value::Set(members(isr).map(|replica| Value::from(i64::from(replica) + 1)).collect())
}

fn follower_name(replica: u8) -> String {
    format!("follower {}", replica + 1)
}

impl Replay for AsyncIsr {
    fn scenario(&self, counterexample: &Trace) -> Result<String, ReplayError> {
        super::scenario::scenario(self, counterexample)
    }
}

impl Describe for AsyncIsr {
    fn property_info(&self) -> Vec<PropertyInfo> {
        vec![PROPERTY.info]
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<AsyncIsrAction>()
    }

    fn action_kind(&self, action: &AsyncIsrAction) -> usize {
        AsyncIsrActionDiscriminants::from(action) as usize
    }

    /// Followers are alike: the least of the words that their renamings give.
    fn canonical(&self, state: &AsyncIsrState) -> AsyncIsrState {
        let renamed = self.renamings(state).map(|state| (self.pack(&state), state));
        renamed.min_by_key(|(word, _)| *word).map_or(*state, |(_, state)| state)
    }

    fn title(&self) -> String {
        format!("async-isr {}, {}", <&str>::from(self.variant), self.bound())
    }

    fn bound(&self) -> String {
        let AsyncIsrConstants { replicas, max_offset, max_version } = self.constants;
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
        let followers = (1..self.constants.replicas as u8).map(follower_name);
        [CONTROLLER.to_owned(), LEADER.to_owned()].into_iter().chain(followers).collect()
    }

    fn action_label(&self, from: &AsyncIsrState, action: &AsyncIsrAction) -> String {
        let version = from.controller_version;
        match *action {
            AsyncIsrAction::ControllerShrinkIsr { replica } => format!(
                "the controller considers {} failed: ISR {} as version {}",
                follower_name(replica),
                isr_value(from.controller_isr & !(1 << replica)),
                version + 1
            ),
            AsyncIsrAction::ControllerHandleRequest { isr } => format!(
                "the controller grants AlterPartition(ISR {}, for version {version}) as version {}",
                isr_value(isr),
                version + 1
            ),
            AsyncIsrAction::LeaderRequestShrink { replica } => format!(
                "{LEADER} asks to remove {}: AlterPartition(ISR {}, for version {})",
                follower_name(replica),
                isr_value(from.leader_isr & !(1 << replica)),
                from.leader_version
            ),
            AsyncIsrAction::LeaderRequestExpand { replica } => format!(
                "{LEADER} asks to add {}: AlterPartition(ISR {}, for version {})",
                follower_name(replica),
                isr_value(from.leader_isr | 1 << replica),
                from.leader_version
            ),
            AsyncIsrAction::Write => format!("{LEADER} appends the record at offset {}", from.offsets[0]),
            AsyncIsrAction::LeaderHandleUpdate { version } => format!(
                "{LEADER} learns of ISR {}, version {version}",
                isr_value(from.updates[usize::from(version)])
            ),
            AsyncIsrAction::Replicate { replica } => format!(
                "{} fetches the record at offset {}",
                follower_name(replica),
                from.offsets[usize::from(replica)]
            ),
        }
    }

    fn variables(&self, state: &AsyncIsrState) -> Vec<Variable> {
        let versions = 0..=self.constants.max_version as usize;
        let requests = versions.clone().flat_map(|version| {
            members(state.requests[version]).map(move |others| {
                Value::from(format!(
                    "AlterPartition(ISR {}, for version {version})",
                    isr_value(others << 1 | 1)
                ))
            })
        });
        let updates = (1..=usize::from(state.controller_version)).map(|version| {
            Value::from(format!("ISR {}, version {version}", isr_value(state.updates[version])))
        });
        let mut variables = vec![
            Variable::new("controller: ISR", isr_value(state.controller_isr)),
            Variable::new("controller: version", u32::from(state.controller_version)),
            Variable::new("leader: ISR", isr_value(state.leader_isr)),
            Variable::new("leader: version", u32::from(state.leader_version)),
            Variable::new("leader: pending ISR", isr_value(state.pending_isr)),
            Variable::new("leader: high watermark", u32::from(state.high_watermark())),
            Variable::new("requests", Value::Seq(requests.collect())),
            Variable::new("updates", Value::Seq(updates.collect())),
        ];
        variables.extend((0..self.constants.replicas as u8).map(|replica| {
            let offset = u32::from(state.offsets[usize::from(replica)]);
            let name = if replica == 0 { LEADER.to_owned() } else { follower_name(replica) };
            Variable::new(format!("{name}: log end offset"), offset)
        }));
        variables
    }

    fn conclusion(&self, _: usize, path: &[PathStep<AsyncIsrState, AsyncIsrAction>]) -> Vec<String> {
        let Some(last) = path.last().map(|step| &step.state) else { return Vec::new() };
        let high_watermark = last.high_watermark();
        let lacking = members(last.controller_isr)
            .map(|replica| (replica, last.offsets[usize::from(replica)]))
            .find(|&(_, offset)| offset < high_watermark);
        let Some((replica, offset)) = lacking else { return Vec::new() };
        let since = path.len() - path.iter().rev().take_while(|m| m.state.high_watermark() > offset).count();
        vec![
            format!(
                "The record at offset {offset} is acknowledged to producers with acks=all and visible to \
                 consumers since step {since}: below the leader's high watermark."
            ),
            format!(
                "{} is in the controller's ISR, so that it can be elected, and does not have it: its log \
                 ends at offset {offset}.",
                follower_name(replica).replacen('f', "F", 1)
            ),
        ]
    }
}

impl AsyncIsr {
    /// The state under every renaming of the followers; the leader stays the first.
    pub(super) fn renamings(&self, state: &AsyncIsrState) -> impl Iterator<Item = AsyncIsrState> {
        let state = *state;
        orders(self.constants.replicas as usize - 1).into_iter().map(move |order| rename(&state, &order))
    }
}

fn rename(state: &AsyncIsrState, order: &[u8]) -> AsyncIsrState {
    let others = |set: u8| {
        let moved = order.iter().enumerate().map(|(old, new)| (set >> old & 1) << new);
        moved.fold(0, |all, one| all | one)
    };
    let isr = |isr: u8| others(isr >> 1) << 1 | (isr & 1);
    let mut next = AsyncIsrState {
        controller_isr: isr(state.controller_isr),
        leader_isr: isr(state.leader_isr),
        pending_isr: isr(state.pending_isr),
        updates: state.updates.map(isr),
        requests: state.requests.map(|asked| members(asked).fold(0, |all, set| all | 1 << others(set))),
        ..*state
    };
    for (old, &new) in order.iter().enumerate() {
        next.offsets[usize::from(new) + 1] = state.offsets[old + 1];
    }
    next
}
