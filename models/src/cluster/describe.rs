//! Presents the cluster model to the checker: its title, its properties, and the parts of a counterexample.
//!
//! A counterexample shows a label and the *variables* for each step. The labels come from [`story`].
//! The *conclusion* follows the last step. It says what is wrong, and gives the command that repeats the steps.

use isrlab_checker::trace::{COMMAND_MARK, PathStep, Variable, VariableValue};
use isrlab_checker::{Describe, PropertyInfo, PropertyResults, StateEvaluation, variant_names};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::BrokerTimer::{Fetch, FetchExpires};
use isrlab_protocol::properties::Property::CandidatesComplete;
use isrlab_protocol::properties::PropertySet;
use itertools::Itertools;
use strum::IntoDiscriminant;

use super::bounds::BoundedFault;
use super::effects::HandlerEffect;
use super::ledger::LedgerRecord;
use super::model::{Action, ClusterModel};
use super::nodes::REPLICA;
use super::options::ClusterOptions;
use super::step::{ClusterStep, follower_of, number};
use super::story::{self, broker};
use super::world::{Guarantee, Moment, State, ViolationTest, bit_of_node_check};
use crate::text::capitalize;

/// A livelock has no last step, so a story has only this many steps of a failed recovery.
const RECOVERY_STEPS_MAX: usize = 12;

// The indexes of the participants, which are the columns of a sequence diagram.
const CLIENT_COLUMN: usize = 0;
const CONTROLLER_COLUMN: usize = 1;
const FIRST_BROKER_COLUMN: usize = 2;

impl Describe for ClusterModel {
    const MAX_STATES_IF_VIOLATED: u64 = 400_000;

    fn title(&self) -> String {
        format!("cluster {}", self.bound())
    }

    fn bound(&self) -> String {
        let script = if self.script.is_some() {
            ", only the given steps"
        } else {
            ""
        };
        format!("{}, {}{script}", self.bounds.version(), self.bounds)
    }

    fn property_info(&self) -> Vec<PropertyInfo> {
        self.guarantees
            .iter()
            .map(|guarantee| guarantee.info)
            .collect()
    }

    fn evaluate(&self, state: &State) -> PropertyResults {
        PropertyResults::of(self.guarantees.iter().enumerate().map(|(bit, guarantee)| {
            let premise = (guarantee.premise)(&self.bounds, state);
            let is_violated = match guarantee.violation_test {
                ViolationTest::Stuck => premise && self.failed_recovery(state, None).is_some(),
                _ => state.violates(bit),
            };
            StateEvaluation {
                is_tested: premise,
                is_violated,
            }
        }))
    }

    fn checks_in(&self, action: &Action) -> u64 {
        action.checked.bits()
    }

    /// Returns false for a guarantee that stands for checks within the nodes, if no node has run such a check.
    fn was_checked(&self, guarantee: usize, checks: u64) -> bool {
        let checked = PropertySet::from_bits(checks);
        match self.guarantees[guarantee].violation_test {
            ViolationTest::Reported(_) | ViolationTest::OtherReported => checked
                .iter()
                .any(|property| bit_of_node_check(&self.guarantees, property) == 1 << guarantee),
            _ => true,
        }
    }

    fn action_kinds(&self) -> Vec<String> {
        variant_names::<ClusterStep>()
    }

    fn action_kind(&self, action: &Action) -> usize {
        action.step.discriminant() as usize
    }

    /// Selects the kinds that the bounds ask for. The others only follow from them.
    fn has_kind(&self, kind: &str) -> bool {
        if self.script.is_some() {
            return false;
        }

        let budget = &self.bounds.budget;
        match kind {
            "produce" => self.bounds.records > 0,
            "deliver" => !budget.forbids_delays(),
            "fence" => budget.allows(BoundedFault::Fencing),
            "crash" => budget.allows(BoundedFault::Crash),
            "lose-disk" => budget.allows(BoundedFault::DiskLoss),
            "shut-down" => budget.allows(BoundedFault::Shutdown),
            "lag-timeout" => budget.allows(BoundedFault::LagTimeout),
            "proposal-timeout" => budget.allows(BoundedFault::ProposalTimeout),
            "elect" => budget.allows(BoundedFault::Election),
            "reassign" => budget.allows(BoundedFault::Reassignment),
            "min-isr" => budget.allows(BoundedFault::MinIsrChange),
            _ => false,
        }
    }

    fn start(&self, state: &State) -> String {
        format!(
            "the partition is empty, and has {}",
            story::leadership(state.nodes.partition())
        )
    }

    fn action_label(&self, from: &State, action: &Action) -> String {
        story::label(from, action.step, &self.moments(from, action))
    }

    fn participants(&self) -> Vec<String> {
        let brokers = (0..self.bounds.brokers.into()).map(BrokerIndex).map(broker);
        ["client", "controller"]
            .map(String::from)
            .into_iter()
            .chain(brokers)
            .collect()
    }

    fn message(&self, action: &Action) -> Option<(usize, usize)> {
        let column = |node: Option<BrokerIndex>| {
            node.map_or(CONTROLLER_COLUMN, |id| FIRST_BROKER_COLUMN + id.index())
        };
        let node = column(action.step.node());
        Some(match action.step {
            ClusterStep::Deliver(lane) => lane.ends().map(column).into(),
            ClusterStep::Produce(..)
            | ClusterStep::Elect(_)
            | ClusterStep::Reassign(_)
            | ClusterStep::Cancel
            | ClusterStep::MinIsr(_) => (CLIENT_COLUMN, node),
            ClusterStep::Timer(_, FetchExpires(link, _)) => (node, column(Some(follower_of(link)))),
            ClusterStep::Timer(_, Fetch(..)) => (node, node),
            ClusterStep::Timer(..) | ClusterStep::Start(_) | ClusterStep::ShutDown(_) => {
                (node, CONTROLLER_COLUMN)
            }
            _ => (node, node),
        })
    }

    fn variables(&self, state: &State) -> Vec<Variable> {
        let nodes = &state.nodes;
        let records = (1u32..).zip(&state.ledger.records);
        let acknowledged = records
            .filter(|(_, record)| record.is_acknowledged)
            .map(|(number, _)| number);

        let mut variables = vec![
            Variable::new("partition", story::leadership(nodes.partition())),
            Variable::new("replicas", story::assignment(nodes.partition())),
            Variable::new("min.insync.replicas", state.ledger.min_isr),
            Variable::new("acknowledged", VariableValue::set(acknowledged)),
            Variable::new(
                "delayed",
                VariableValue::set(state.delayed().map(story::message)),
            ),
        ];
        variables.extend(nodes.iter().flat_map(|(id, _)| broker_variables(state, id)));
        variables
    }

    fn conclusion(&self, property: usize, path: &[PathStep<State, Action>]) -> Vec<String> {
        let [.., before, last] = path else {
            return Vec::new();
        };
        let Some(action) = &last.action else {
            return Vec::new();
        };

        let mut sentences = match self.guarantees[property].violation_test {
            ViolationTest::Stuck => self.recovery_sentences(&last.state),
            _ => self.violation_sentences(property, &before.state, action),
        };

        if let Some(command) = self.repeat_command {
            let actions = path.iter().filter_map(|step| step.action.as_ref());
            let options = ClusterOptions {
                steps: actions.map(Action::to_string).collect(),
                ..self.bounds.options()
            };
            sentences.push(format!("{COMMAND_MARK}{}", command(&options)));
        }
        sentences
    }
}

impl ClusterModel {
    /// Describes the first moment of an action that violates a property. A later message can end the violation.
    fn violation_sentences(&self, property: usize, from: &State, action: &Action) -> Vec<String> {
        let moments = self.moments(from, action);
        let first = moments.iter().find_map(|moment| match moment {
            Moment::Handled { state, effects, .. } if state.violates(property) => {
                Some((&**state, &effects[..]))
            }
            _ => None,
        });
        let (state, effects) = first.unwrap_or((&action.next, &[]));

        let reported = effects.iter().filter_map(|effect| match effect {
            HandlerEffect::Violated(property) => {
                Some(format!("A node's check of {} fails.", property.name()))
            }
            _ => None,
        });
        let mut sentences: Vec<_> = missing_record(self.guarantees[property], state)
            .into_iter()
            .collect();
        sentences.extend(reported.dedup());

        let at_violation = partition_and_logs(state);
        let at_end = partition_and_logs(&action.next);
        let later = at_end
            .iter()
            .filter(|clause| !at_violation.contains(clause))
            .join(", and ");
        sentences.extend(at_violation.map(|clause| capitalize(&clause) + "."));
        if !later.is_empty() {
            sentences.push(format!(
                "That is a moment within the last step. At its end, {later}."
            ));
        }
        sentences
    }

    /// Describes what restarts and timers lead to, from a state that violates `recovers`.
    fn recovery_sentences(&self, state: &State) -> Vec<String> {
        let mut sentences = Vec::new();
        let mut trail = Vec::new();
        let last = self.failed_recovery(state, Some(&mut trail));

        // A timer that changes no variable would only lengthen the story.
        for (from, action) in &trail {
            if matches!(action.step, ClusterStep::Start(_) | ClusterStep::Expire(_))
                || self.variables(from) != self.variables(&action.next)
            {
                sentences.push(format!("Then {}.", self.action_label(from, action)));
            }
        }

        if sentences.len() > RECOVERY_STEPS_MAX {
            let more = sentences.split_off(RECOVERY_STEPS_MAX - 1).len();
            sentences.push(format!("{more} more steps follow."));
        }

        let last = last.as_ref().unwrap_or(state);
        let [partition, logs] = partition_and_logs(last);
        sentences.push(format!(
            "No further restart or timer helps. In the end, {partition}."
        ));
        if last.delayed().next().is_some() {
            sentences.push("Two nodes exchange messages forever, without progress.".to_owned());
        }
        let absent = last.nodes.iter().filter(|(id, _)| !last.nodes.is_up(*id));
        sentences.extend(
            absent.map(|(id, _)| format!("Broker {} is {}.", number(id), process(last, id))),
        );
        sentences.push(capitalize(&logs) + ".");
        sentences
    }
}

/// Returns one clause about the partition, and one about the logs.
fn partition_and_logs(state: &State) -> [String; 2] {
    let partition = state.nodes.partition();
    let mut logs = state
        .nodes
        .iter()
        .map(|(id, _)| format!("{:?} on {}", story::log(state, id), broker(id)));
    [
        format!(
            "the partition has {}, replicas {}",
            story::leadership(partition),
            story::assignment(partition)
        ),
        format!("the logs are {}", logs.join(", ")),
    ]
}

/// Returns a word for the state of a broker's process.
fn process(state: &State, id: BrokerIndex) -> &'static str {
    match &state.nodes.brokers[id.index()] {
        _ if state.nodes.is_up(id) => "up",
        _ if state.halted.contains(id.index()) => "halted",
        node if !node.is_running() => "down",
        node if node.is_stopping() => "stopping",
        node if node.is_serving() => "fenced",
        _ => "starting",
    }
}

/// Returns the variables that a counterexample shows for one broker.
fn broker_variables(state: &State, id: BrokerIndex) -> [Variable; 4] {
    let replica = state.nodes.brokers[id.index()].replica(REPLICA);
    let leader = replica.state();
    let role = match replica.leader_epoch() {
        epoch if leader.is_leading() => format!(
            "leads epoch {epoch}, maximal ISR {}",
            story::set(leader.maximal_isr())
        ),
        epoch if replica.is_following() => format!("follows epoch {epoch}"),
        _ => "none".to_owned(),
    };

    [
        ("process", process(state, id).into()),
        ("role", role.into()),
        ("log", VariableValue::seq(story::log(state, id))),
        ("high watermark", leader.high_watermark().into()),
    ]
    .map(|(name, value)| Variable::new(format!("{}: {name}", broker(id)), value))
}

/// Names the record that violates a guarantee, if that is about single records.
fn missing_record(guarantee: Guarantee, state: &State) -> Option<String> {
    for (index, record) in state.ledger.records.iter().enumerate() {
        if record.is_committed
            && let Some(problem) = problem_of(record, guarantee, state)
        {
            let status = if record.is_acknowledged {
                "acknowledged"
            } else {
                "readable"
            };
            return Some(format!("Record {} was {status}, but {problem}.", index + 1));
        }
    }
    None
}

/// Says how a committed record violates a guarantee. `None` if it does not.
fn problem_of(record: &LedgerRecord, guarantee: Guarantee, state: &State) -> Option<String> {
    let view = state.nodes.view();
    if guarantee.info.name == CandidatesComplete.name() && record.is_guaranteed() {
        let candidate = BrokerIndex(view.incomplete_candidate(record.id)? as u16);
        let condition = if state.nodes.partition().replicas.contains(&candidate) {
            ""
        } else {
            " once a reassignment adds that broker again"
        };
        return Some(format!(
            "{} can be elected without it{condition}",
            broker(candidate)
        ));
    }

    if let ViolationTest::Loss(covers) = guarantee.violation_test
        && covers(record)
        && view.is_lost(record.id)
    {
        let is_stored = (0..view.replicas.len()).any(|slot| view.has(slot, record.id));
        let problem = if is_stored {
            "the leader lacks it"
        } else {
            "no broker has it"
        };
        return Some(problem.to_owned());
    }
    None
}
