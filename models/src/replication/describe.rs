//! Labels, variables and conclusions of counterexamples.

use isrlab_checker::trace::{PathStep, Value, Variable};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults, variant_names};
use strum::IntoDiscriminant;

use super::action::Action;
use super::constants::Constants;
use super::model::{Replication, State};
use super::profile::TruncateWhen;
use super::properties::{self, PROPERTIES, STRONG_ISR, WEAK_ISR};
use super::view::View;
use crate::bit_set::indexes;
use crate::text::{capitalize, counted};

fn replica_name(replica: impl Into<usize>) -> String {
    format!("replica {}", replica.into() + 1)
}

fn isr_value(isr: u32) -> Value {
    Value::set(indexes(isr).map(|member| member as u32 + 1))
}

/// `leader` is an index plus 1, or 0 for none.
fn leader_text(leader: u32) -> String {
    if leader == 0 {
        "none".to_owned()
    } else {
        leader.to_string()
    }
}

/// Returns a replica's leader epoch, or -1 if it has none.
fn epoch_of(view: &View<'_>, replica: usize) -> i64 {
    i64::from(view.replica(replica).epoch) - 1
}

fn request_text(view: &View<'_>, epoch: usize) -> String {
    let request = &view.requests()[epoch];
    let leader = leader_text(request.leader.into());
    let isr = isr_value(request.isr.into());
    format!("LeaderAndIsr(epoch {epoch}, leader {leader}, ISR {isr})")
}

/// `record` is an id plus 1, as stored in a log.
fn record_text(view: &View<'_>, record: u32) -> String {
    format!(
        "record {} (epoch {})",
        record - 1,
        view.record_epoch(record)
    )
}

/// Names a presumed leader, and says so if it is not the true leader.
fn leader_name(view: &View<'_>, leader: u8) -> String {
    let epoch = epoch_of(view, leader.into());
    if view.is_true_leader(leader.into()) {
        format!("leader {} (epoch {epoch})", leader + 1)
    } else {
        format!(
            "replica {}, which still believes that it leads epoch {epoch},",
            leader + 1
        )
    }
}

impl Describe for Replication {
    const EVALUATES_IN_ONE_PASS: bool = true;

    fn property_info(&self) -> Vec<PropertyInfo> {
        PROPERTIES[..if self.has_history() { 4 } else { 3 }].to_vec()
    }

    fn evaluate(&self, state: &State) -> PropertyResults {
        properties::evaluate(&self.view(*state))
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
            "{replicas} replicas, log size {log_size}, {max_records} records, leader epochs 0 to {max_leader_epoch}{crashes}"
        )
    }

    fn message(&self, (action, _): &Self::Action) -> Option<(usize, usize)> {
        const PRODUCER: usize = 0;
        const CONTROLLER: usize = 1;
        let column = |replica: u8| 2 + usize::from(replica);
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
        let (before, after) = (self.view(from), self.view(outcome));
        let latest = || request_text(&after, after.requests().len() - 1);
        let new_isr = isr_value(after.quorum_isr);
        let truncation = |replica: u8| {
            let from = before.replica(replica).end_offset;
            let to = after.replica(replica).end_offset;
            if from == to {
                String::new()
            } else {
                format!(", truncating its log from {from} to {to}")
            }
        };
        match action {
            Action::ControllerShrinkIsr { replica } => {
                format!(
                    "the controller considers {} failed and writes {}",
                    replica_name(replica),
                    latest()
                )
            }
            Action::ElectLeader { leader } => {
                format!(
                    "the controller elects {} and writes {}",
                    replica_name(leader),
                    latest()
                )
            }
            Action::BecomeLeader { replica, epoch } => {
                format!(
                    "{} receives {} and becomes leader",
                    replica_name(replica),
                    request_text(&before, epoch.into())
                )
            }
            Action::BecomeFollower { replica, epoch } => format!(
                "{} receives {} and becomes follower{}",
                replica_name(replica),
                request_text(&before, epoch.into()),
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
                let record = record_text(&before, before.record_at(leader.into(), offset));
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
            Variable::new("requests", Value::seq(requests)),
            Variable::new("records written", view.next_record),
        ];
        if self.has_history() {
            let committed = indexes(view.committed).map(|id| id as u32);
            variables.push(Variable::new(
                "records ever committed",
                Value::set(committed),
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
                Variable::new(name("log"), Value::seq(records)),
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
        let conclusion = match PROPERTIES[property].name {
            name @ (WEAK_ISR | STRONG_ISR) => explain_missing_record(&views, name == WEAK_ISR),
            "no-divergence" => explain_divergence(&views),
            _ => explain_lost_record(&views),
        };
        conclusion.unwrap_or_default()
    }
}

/// Says what a replica has at an offset instead of the expected record.
fn actual_text(view: &View<'_>, replica: usize, offset: u32) -> String {
    match view.record_at(replica, offset) {
        0 => format!(
            "does not have it: its log ends at offset {}",
            view.replica(replica).end_offset
        ),
        other => format!("holds {} at that offset instead", record_text(view, other)),
    }
}

/// Whether a replica has this record at `offset`, below its high watermark.
fn has_committed(view: &View<'_>, replica: usize, offset: u32, record: u32) -> bool {
    view.replica(replica).high_watermark > offset && view.record_at(replica, offset) == record
}

/// Returns the step since which `condition` has been true.
fn true_since(views: &[View<'_>], condition: impl Fn(&View<'_>) -> bool) -> usize {
    views
        .iter()
        .rposition(|view| !condition(view))
        .map_or(0, |step| step + 1)
}

/// Explains a violation of `weak-isr` if `weak` is set, otherwise of `strong-isr`.
fn explain_missing_record(views: &[View<'_>], weak: bool) -> Option<Vec<String>> {
    let last = views.last()?;
    for leader in (0..last.count).filter(|&replica| last.presumes_leadership(replica)) {
        let (isr, whose) = if weak {
            (
                last.replica(leader).isr,
                format!("the ISR that {} believes in", replica_name(leader)),
            )
        } else {
            (
                last.quorum_isr,
                "the quorum's ISR, so that it can be elected".to_owned(),
            )
        };
        for offset in 0..last.replica(leader).high_watermark {
            let record = last.record_at(leader, offset);
            let Some(member) =
                indexes(isr).find(|&member| last.record_at(member, offset) != record)
            else {
                continue;
            };
            let (step, committer) = views.iter().enumerate().find_map(|(step, view)| {
                let mut leaders =
                    (0..view.count).filter(|&replica| view.presumes_leadership(replica));
                Some((
                    step,
                    leaders.find(|&leader| has_committed(view, leader, offset, record))?,
                ))
            })?;
            return Some(vec![
                format!(
                    "{} at offset {offset} is acknowledged to producers with acks=all and visible to \
                     consumers since step {step}: below the high watermark of {}, leader of epoch {}.",
                    capitalize(&record_text(last, record)),
                    replica_name(committer),
                    epoch_of(&views[step], committer)
                ),
                format!(
                    "Replica {}, a member of {whose}, {}.",
                    member + 1,
                    actual_text(last, member, offset)
                ),
            ]);
        }
    }
    None
}

fn explain_divergence(views: &[View<'_>]) -> Option<Vec<String>> {
    let last = views.last()?;
    let mut pairs = (0..last.count).flat_map(|a| (a + 1..last.count).map(move |b| (a, b)));
    pairs.find_map(|(a, b)| {
        let mut committed = 0..last
            .replica(a)
            .high_watermark
            .min(last.replica(b).high_watermark);
        let offset =
            committed.find(|&offset| last.record_at(a, offset) != last.record_at(b, offset))?;
        let describe_replica = |replica| {
            let record = last.record_at(replica, offset);
            format!(
                "Replica {} holds {} at offset {offset}, below its high watermark since step {}.",
                replica + 1,
                record_text(last, record),
                true_since(views, |view| has_committed(view, replica, offset, record))
            )
        };
        Some(vec![describe_replica(a), describe_replica(b)])
    })
}

/// Explains a violation of `committed-is-forever`.
fn explain_lost_record(views: &[View<'_>]) -> Option<Vec<String>> {
    let last = views.last()?;
    let leader = last.true_leader()?;
    let lost = last.committed & !last.records_below(leader, last.replica(leader).end_offset);
    let record = indexes(lost).next()? as u32 + 1;
    let (step, committer, offset) = views.iter().enumerate().find_map(|(step, view)| {
        let committer = view.true_leader()?;
        let mut committed = 0..view.replica(committer).high_watermark;
        Some((
            step,
            committer,
            committed.find(|&offset| view.record_at(committer, offset) == record)?,
        ))
    })?;
    Some(vec![
        format!(
            "{} at offset {offset} was committed in step {step} by {}, the true leader of epoch {}: \
             acknowledged to producers with acks=all and visible to consumers.",
            capitalize(&record_text(&views[step], record)),
            replica_name(committer),
            epoch_of(&views[step], committer)
        ),
        format!(
            "Replica {}, the true leader of epoch {} since step {}, {}.",
            leader + 1,
            epoch_of(last, leader),
            true_since(views, |view| view.is_true_leader(leader)),
            actual_text(last, leader, offset)
        ),
    ])
}
