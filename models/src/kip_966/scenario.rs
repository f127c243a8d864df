//! Converts a counterexample into a scenario in which a simulated cluster takes the same steps.
//!
//! A `Script` builds the scenario: it turns each step into faults, and confirms that the simulator
//! shows the same violation.

use isrlab_checker::retrace;
use isrlab_checker::trace::Trace;
use isrlab_scenarios::file::{Fault, FaultKind, Node};
use isrlab_sim::cluster::PropertyHistory;

use super::action::Action;
use super::model::Kip966;
use super::set::Id;
use super::state::State;
use super::variant::Variant;
use crate::script::{
    ClusterSetup, Replay, ReplayError, Script, Transition, broker_fault, in_some_order,
    one_way_partition,
};

/// Time for the controller to fence a silent broker.
const FENCING_MS: u64 = 11_000;
/// Time for the controller to unfence a broker that is back.
const UNFENCING_MS: u64 = 3_000;

type Step<const PROCESSED: usize> = Transition<State<PROCESSED>, Action>;

impl<const PROCESSED: usize> Replay for Kip966<PROCESSED> {
    fn scenario(&self, trace: &Trace) -> Result<String, ReplayError> {
        let property = trace.violated.name;
        if !PropertyHistory::NAMES.contains(&property) {
            return Err(ReplayError::NotObservable(property));
        }
        if self.variant == Variant::NoPartitionEpoch {
            return Err(ReplayError::Unsupported(
                "without the partition epoch, heartbeats must overtake an ISR change to do harm, but a simulated \
                        broker's messages reach the controller in order",
            ));
        }
        let path = retrace(self, trace).ok_or(ReplayError::InvalidTrace)?;
        let last = &path[path.len() - 1].state;
        let without_fix = ClusterSetup {
            fixed_in: None,
            ..setup(self, last)
        };
        let setup = setup(self, last);
        let log_ends: Vec<u32> = setup
            .replicas
            .iter()
            .map(|&id| u32::from(last.broker(id).log.end()) - 1)
            .collect();
        in_some_order(self, &path, |steps| {
            let mut writer = Writer::default();
            (self.limits.isr..self.limits.replicas)
                .for_each(|index| writer.script.time_out(1, index as Id + 1));
            for (index, step) in steps.iter().enumerate() {
                writer.script.begin_step(step.number);
                writer.hold_metadata(step);
                if self.released.is_some() {
                    writer.hold_response(step);
                }
                writer.take(step, &steps[index + 1..]);
            }
            let save = |setup| writer.script.confirmed(setup, trace, &log_ends);
            // KIP-966 does not prevent every loss of Kafka 3.5.
            save(&setup).or_else(|error| {
                if setup.fixed_in.is_some() {
                    save(&without_fix)
                } else {
                    Err(error)
                }
            })
        })
    }
}

fn setup<const PROCESSED: usize>(
    model: &Kip966<PROCESSED>,
    last: &State<PROCESSED>,
) -> ClusterSetup {
    let (profile, defect) = match model.variant {
        Variant::Elr | Variant::AsReleased => ("kafka-4.4", None),
        Variant::Kafka35 => ("kafka-3.5", None),
        Variant::NoBrokerEpoch => ("kafka-4.4", Some("KAFKA-14139")),
        mutant => ("kafka-4.4", Some(mutant.name())),
    };
    let limits = &model.limits;
    let is_fixed_by_elr =
        model.variant == Variant::Kafka35 && u32::from(last.wipes) < limits.min_isr;
    ClusterSetup {
        profile,
        defect,
        fixed_in: is_fixed_by_elr.then_some("kafka-4.4"),
        brokers: limits.brokers,
        replicas: (1..=limits.replicas as Id).collect(),
        min_isr: limits.min_isr,
    }
}

/// Returns the leader that proposes an ISR in this step.
fn proposer<const PROCESSED: usize>(step: &Step<PROCESSED>) -> Option<Id> {
    let broker = step.action.broker()?;
    let proposal = step.after.broker(broker).pending_proposal()?;
    (Some(proposal) != step.before.broker(broker).pending_proposal()).then_some(broker)
}

/// Numbers a record of the metadata log for a [`Script`]. A change of `min.insync.replicas` after it gets the next number.
fn decision(record: u8) -> usize {
    2 * usize::from(record)
}

/// Translates the model's steps into a script.
#[derive(Default)]
struct Writer {
    script: Script,
    /// The open faults that keep a broker away from the controller: the broker, and the fault's
    /// handle for `Script::end`.
    absences: Vec<(Id, usize)>,
    /// Number of the latest metadata record that is held back.
    held_record: u8,
    /// The open faults that hold back the controller's responses to a leader.
    held_responses: Vec<(Id, usize)>,
}

impl Writer {
    /// Holds back a new metadata record until each broker reads it. The simulated controller handles a proposal
    /// immediately, so the hold starts with the proposal.
    fn hold_metadata<const PROCESSED: usize>(&mut self, step: &Step<PROCESSED>) {
        let Transition { before, after, .. } = step;
        if after.min_isr_changes > before.min_isr_changes {
            let change = decision(before.metadata_len) + 1;
            before
                .ids()
                .for_each(|broker| self.script.hold(broker, change));
        }
        let record = before.metadata_len + 1;
        if (proposer(step).is_some() || after.metadata_len >= record) && self.held_record < record {
            self.held_record = record;
            before
                .ids()
                .for_each(|broker| self.script.hold(broker, decision(record)));
        }
    }

    /// Holds back the response to a proposal, so that metadata can overtake it.
    fn hold_response<const PROCESSED: usize>(&mut self, step: &Step<PROCESSED>) {
        if matches!(
            step.action,
            Action::HandleAlterResponse(_) | Action::Start { .. }
        ) {
            for (_, fault) in self
                .held_responses
                .extract_if(.., |(leader, _)| Some(*leader) == step.action.broker())
            {
                self.script.end(fault);
            }
        }
        if let Some(leader) = proposer(step) {
            let partition = one_way_partition(Node::Controller, Node::Broker(leader.into()));
            self.held_responses
                .push((leader, self.script.begin(partition)));
        }
    }

    /// Adds one step to the script. `later` are the steps after it.
    fn take<const PROCESSED: usize>(&mut self, step: &Step<PROCESSED>, later: &[Step<PROCESSED>]) {
        match step.action {
            Action::Write { broker, .. } => self.script.write(broker),
            Action::HandleFetch(request) => self.fetch(request.from, later),
            Action::SendAlter { broker, removed } => {
                removed
                    .ids()
                    .for_each(|follower| self.script.time_out(broker, follower));
                let leader = &step.after.broker(broker).metadata;
                for follower in leader
                    .maximal_isr
                    .ids()
                    .filter(|&id| !leader.isr.contains(id))
                {
                    self.script.fault(Fault {
                        follower: Some(follower.into()),
                        ..broker_fault(FaultKind::LateFetch, broker)
                    });
                }
            }
            Action::StopWaiting { broker, follower } => self.script.time_out(broker, follower),
            Action::ReadMetadata { broker, record } => self.script.learn(broker, decision(record)),
            Action::ReadMinIsr { broker } => {
                let change =
                    step.before.min_isr_log[usize::from(step.before.broker(broker).min_isr_read)];
                self.script.learn(broker, decision(change.after) + 1);
            }
            Action::ChangeMinIsr { min_isr } => self.script.fault(Fault {
                kind: FaultKind::MinIsrChange,
                min_insync_replicas: Some(min_isr.into()),
                ..Fault::default()
            }),
            Action::Wipe { broker, .. } => self.stop(FaultKind::DiskLoss, broker),
            Action::Stop { broker, clean, .. } => self.stop(
                if clean {
                    FaultKind::Shutdown
                } else {
                    FaultKind::Crash
                },
                broker,
            ),
            Action::Fence { broker, .. }
                if self.absences.iter().all(|absence| absence.0 != broker) =>
            {
                self.absences.push((broker, self.script.cut_off(broker)));
                self.script.now += FENCING_MS;
            }
            Action::HandleRegistration { request, .. } => {
                // A starting broker needs the latest metadata before it is unfenced.
                self.script.learn(request.broker, usize::MAX);
                self.bring_back(request.broker);
            }
            Action::Unfence { broker, .. } => self.bring_back(broker),
            Action::Reassign {
                adding, removing, ..
            } => {
                let replicas = (step.before.partition().replicas | adding) - removing;
                self.script.fault(Fault {
                    kind: FaultKind::Reassignment,
                    replicas: Some(replicas.ids().map(i32::from).collect()),
                    ..Fault::default()
                });
            }
            _ => {}
        }
    }

    /// Lets a follower fetch. The response is lost unless a later step delivers it.
    fn fetch<const PROCESSED: usize>(&mut self, from: Id, later: &[Step<PROCESSED>]) {
        let follower_actions = later
            .iter()
            .map(|step| step.action)
            .filter(|action| action.broker() == Some(from));
        let mut follower_actions =
            follower_actions.take_while(|action| !matches!(action, Action::SendFetch { .. }));
        if follower_actions.any(|action| matches!(action, Action::HandleFetchResponse { .. })) {
            self.script.fetch(from);
        } else {
            self.script.report_offset(from);
        }
    }

    fn stop(&mut self, kind: FaultKind, broker: Id) {
        let fault = self.script.begin(broker_fault(kind, broker));
        self.absences.push((broker, fault));
        self.script.now += FENCING_MS;
    }

    /// Ends the faults that keep a broker from the controller, and waits until it is unfenced.
    fn bring_back(&mut self, broker: Id) {
        for (_, fault) in self.absences.extract_if(.., |absence| absence.0 == broker) {
            self.script.end(fault);
            self.script.now += UNFENCING_MS;
        }
    }
}
