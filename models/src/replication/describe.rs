//! Describes the counterexamples of the replication model: a label for each step, and the variables of each state.
//!
//! Texts count replicas from 1. The *quorum* is ZooKeeper. A *presumed leader* believes that it leads, and is the
//! *true leader* if it is also in the quorum's epoch.

use isrlab_checker::trace::{PathStep, Variable, VariableValue};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults, variant_names};
use strum::IntoDiscriminant;

use super::action::Action;
use super::constants::{CommitTracking, Constants};
use super::layout::Layout;
use super::model::{Replication, State};
use super::profile::TruncateWhen;
use super::properties::PROPERTIES;
use super::story::{epoch_of, record_text, replica_name};
use super::view::View;
use crate::bit_set::indexes;
use crate::text::counted;

/// Converts a bit set of replica indexes into a set of replica numbers.
fn isr_value(isr: u32) -> VariableValue {
    VariableValue::set(indexes(isr).map(|member| member as u32 + 1))
}

/// Writes a leader's number, or `none`. `leader` is an index plus 1, or 0 for none.
fn leader_text(leader: u32) -> String {
    if leader == 0 {
        "none".to_owned()
    } else {
        leader.to_string()
    }
}

/// Writes the controller's request for an epoch.
fn request_text(view: &View<'_>, epoch: usize) -> String {
    let request = &view.requests()[epoch];
    let leader = leader_text(request.leader.into());
    let isr = isr_value(request.isr.into());
    format!("LeaderAndIsr(epoch {epoch}, leader {leader}, ISR {isr})")
}

/// Names a presumed leader, and says so if it is not the true leader.
fn leader_name(view: &View<'_>, leader: usize) -> String {
    let epoch = epoch_of(view, leader);
    if view.is_true_leader(leader) {
        format!("leader {} (epoch {epoch})", leader + 1)
    } else {
        format!(
            "replica {}, which still believes that it leads epoch {epoch},",
            leader + 1
        )
    }
}

/// Returns a clause about the records that a replica has dropped in one step. Empty if there are none.
fn truncation_text(before: &View<'_>, after: &View<'_>, replica: usize) -> String {
    let from = before.replica(replica).end_offset;
    let to = after.replica(replica).end_offset;
    if from == to {
        String::new()
    } else {
        format!(", truncating its log from {from} to {to}")
    }
}

impl Describe for Replication {
    fn property_info(&self) -> Vec<PropertyInfo> {
        // The last property needs history.
        let count = if self.has_history() {
            PROPERTIES.len()
        } else {
            PROPERTIES.len() - 1
        };
        PROPERTIES[..count]
            .iter()
            .map(|property| property.info)
            .collect()
    }

    fn evaluate(&self, state: &State) -> PropertyResults {
        let view = self.view(*state);
        PropertyResults::of(PROPERTIES.iter().map(|property| (property.evaluate)(&view)))
    }

    fn without_history(&self) -> Option<Self> {
        self.has_history().then(|| Self {
            layout: Layout::new(self.constants, CommitTracking::Omitted),
            ..self.clone()
        })
    }

    fn forget_history(&self, state: &State) -> State {
        State(self.layout.committed.set(state.0, 0))
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<Action>()
    }

    fn action_kind(&self, (action, _): &Self::Action) -> usize {
        action.discriminant() as usize
    }

    fn has_kind(&self, kind: &str) -> bool {
        match kind {
            "truncate" => {
                self.rules.truncate_when == TruncateWhen::Fetching || self.truncates_to_leader_end()
            }
            "checkpoint" | "crash" => self.constants.crashes > 0,
            _ => true,
        }
    }

    fn title(&self) -> String {
        let history = if self.has_history() {
            ", with history"
        } else {
            ""
        };
        format!("replication {}, {}{history}", self.name, self.bound())
    }

    fn bound(&self) -> String {
        let Constants {
            replicas,
            log_size,
            max_records,
            max_leader_epoch,
            crashes,
        } = self.constants;
        let crashes = match crashes {
            0 => String::new(),
            _ => format!(", {}", counted(crashes, "crash")),
        };
        format!(
            "{replicas} replicas, log size {log_size}, {max_records} records, leader epochs 0 to \
             {max_leader_epoch}{crashes}"
        )
    }

    fn message(&self, (action, _): &Self::Action) -> Option<(usize, usize)> {
        const PRODUCER: usize = 0;
        const CONTROLLER: usize = 1;
        const FIRST_REPLICA: usize = 2;
        let column = |replica: usize| FIRST_REPLICA + replica;

        Some(match *action {
            Action::ControllerShrinkIsr { .. } | Action::ElectLeader { .. } => {
                (CONTROLLER, CONTROLLER)
            }
            Action::BecomeLeader { replica, .. } | Action::BecomeFollower { replica, .. } => {
                (CONTROLLER, column(replica))
            }
            Action::Write { leader } => (PRODUCER, column(leader)),
            Action::Fetch { follower, leader } | Action::Truncate { follower, leader } => {
                (column(leader), column(follower))
            }
            Action::RaiseHighWatermark { leader: replica }
            | Action::Checkpoint { replica }
            | Action::Crash { replica } => (column(replica), column(replica)),
            Action::LeaderShrinkIsr { leader, .. } | Action::LeaderExpandIsr { leader, .. } => {
                (column(leader), CONTROLLER)
            }
        })
    }

    fn participants(&self) -> Vec<String> {
        let replicas = (0..self.constants.replicas as usize).map(replica_name);
        ["producer", "controller"]
            .into_iter()
            .map(str::to_owned)
            .chain(replicas)
            .collect()
    }

    fn action_label(&self, &from: &State, &(action, outcome): &Self::Action) -> String {
        let before = self.view(from);
        let after = self.view(outcome);
        let new_request = || request_text(&after, after.requests().len() - 1);
        let new_isr = isr_value(after.quorum_isr);
        let truncation = |replica| truncation_text(&before, &after, replica);

        match action {
            Action::ControllerShrinkIsr { replica } => {
                format!(
                    "the controller considers {} failed and writes {}",
                    replica_name(replica),
                    new_request()
                )
            }
            Action::ElectLeader { leader } => {
                format!(
                    "the controller elects {} and writes {}",
                    replica_name(leader),
                    new_request()
                )
            }
            Action::BecomeLeader { replica, epoch } => {
                format!(
                    "{} receives {} and becomes leader",
                    replica_name(replica),
                    request_text(&before, epoch)
                )
            }
            Action::BecomeFollower { replica, epoch } => format!(
                "{} receives {} and becomes follower{}",
                replica_name(replica),
                request_text(&before, epoch),
                truncation(replica)
            ),
            Action::Write { leader } => format!(
                "{} appends record {} at offset {}",
                leader_name(&before, leader),
                before.next_record,
                before.replica(leader).end_offset
            ),
            Action::Fetch { follower, leader } => {
                let offset = before.replica(follower).end_offset;
                let record = record_text(&before, before.record_at(leader, offset));
                format!(
                    "{} fetches {record} at offset {offset} from {}",
                    replica_name(follower),
                    replica_name(leader)
                )
            }
            Action::Truncate { follower, leader } => format!(
                "{} learns from its fetch to {} that their logs differ{}",
                replica_name(follower),
                replica_name(leader),
                truncation(follower)
            ),
            Action::RaiseHighWatermark { leader } => format!(
                "{} raises its high watermark to {}",
                leader_name(&before, leader),
                after.replica(leader).high_watermark
            ),
            Action::Checkpoint { replica } => format!(
                "{} writes its high watermark {} to its checkpoint",
                replica_name(replica),
                after.replica(replica).high_watermark
            ),
            Action::Crash { replica } => format!(
                "{} crashes and restarts with high watermark {}",
                replica_name(replica),
                after.replica(replica).high_watermark
            ),
            Action::LeaderShrinkIsr { leader, replica } => format!(
                "{} removes {} from the ISR, which is now {new_isr}",
                leader_name(&before, leader),
                replica_name(replica)
            ),
            Action::LeaderExpandIsr { leader, replica } => format!(
                "{} adds {} to the ISR, which is now {new_isr}",
                leader_name(&before, leader),
                replica_name(replica)
            ),
        }
    }

    fn variables(&self, &state: &State) -> Vec<Variable> {
        let view = self.view(state);
        let requests = (0..view.requests().len()).map(|epoch| request_text(&view, epoch));
        let mut variables = vec![
            Variable::new("quorum: leader epoch", i64::from(view.quorum_epoch) - 1),
            Variable::new("quorum: leader", leader_text(view.quorum_leader)),
            Variable::new("quorum: ISR", isr_value(view.quorum_isr)),
            Variable::new("requests", VariableValue::seq(requests)),
            Variable::new("records written", view.next_record),
        ];

        if self.has_history() {
            let committed = indexes(view.committed).map(|id| id as u32);
            variables.push(Variable::new(
                "records ever committed",
                VariableValue::set(committed),
            ));
        }

        for (index, replica) in view.replicas().iter().enumerate() {
            let name = |part| format!("{}: {part}", replica_name(index));
            let records = (0..replica.end_offset)
                .map(|offset| record_text(&view, view.record_at(index, offset)));
            variables.extend([
                Variable::new(name("leader epoch"), epoch_of(&view, index)),
                Variable::new(name("leader"), leader_text(replica.leader)),
                Variable::new(name("ISR"), isr_value(replica.isr)),
                Variable::new(name("high watermark"), replica.high_watermark),
                Variable::new(name("log"), VariableValue::seq(records)),
            ]);
            if self.constants.crashes > 0 {
                variables.push(Variable::new(
                    name("checkpoint"),
                    self.layout.replicas[index].checkpoint.get(state.0),
                ));
            }
        }
        variables
    }

    fn conclusion(&self, property: usize, path: &[PathStep<State, Self::Action>]) -> Vec<String> {
        let views: Vec<_> = path.iter().map(|step| self.view(step.state)).collect();
        (PROPERTIES[property].explain)(&views).unwrap_or_default()
    }
}
