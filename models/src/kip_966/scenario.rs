//! A counterexample as a scenario: a simulated cluster takes the same steps.

use isrlab_sim::cluster::PropertyHistory;

use super::action::Action;
use super::message::{Fetch, Message};
use super::set::Id;
use super::state::State;
use super::{Kip966, Variant};
use isrlab_checker::retrace;
use crate::script::{ReplayError, Script, Stage, Taken, in_some_order};
use isrlab_checker::trace::Trace;

/// Time in which the controller notices a silent broker.
const NOTICED_MS: u64 = 11_000;
/// Time in which a broker that is back gets unfenced.
const SETTLED_MS: u64 = 3_000;

type Step<const DONE: usize> = Taken<State<DONE>, Action>;

pub(super) fn scenario<const DONE: usize>(model: &Kip966<DONE>, trace: &Trace) -> Result<String, ReplayError> {
    let claim = trace.violated.name;
    if !PropertyHistory::NAMES.contains(&claim) {
        return Err(ReplayError::NotObservable(claim));
    }
    if model.variant == Variant::NoPartitionEpoch {
        return Err(ReplayError::Unsupported("without the partition epoch, heartbeats must overtake an ISR change to do harm, but a simulated \
                    broker's messages reach the controller in order"));
    }
    let path = retrace(model, trace).ok_or(ReplayError::InvalidTrace)?;
    let last = &path[path.len() - 1].state;
    let alone = Stage { fixed_in: None, ..stage(model, last) };
    let stage = stage(model, last);
    let log_ends: Vec<u32> =
        stage.replicas.iter().map(|&id| u32::from(last.broker(id).log.end()) - 1).collect();
    in_some_order(model, &path, |steps| {
        let mut writer = Writer::default();
        (model.limits.isr..model.limits.replicas)
            .for_each(|index| writer.script.time_out(1, index as Id + 1));
        for (index, step) in steps.iter().enumerate() {
            writer.script.begin_step(step.number);
            writer.hold_metadata(step);
            if model.released.is_some() {
                writer.hold_answer(step);
            }
            writer.take(step, &steps[index + 1..])?;
        }
        let save = |stage| writer.script.confirmed(stage, trace, &log_ends);
        // KIP-966 does not prevent every loss of Kafka 3.5.
        save(&stage).or_else(|error| if stage.fixed_in.is_some() { save(&alone) } else { Err(error) })
    })
}

fn stage<const DONE: usize>(model: &Kip966<DONE>, last: &State<DONE>) -> Stage {
    let (profile, defect) = match model.variant {
        Variant::Elr | Variant::AsReleased => ("kafka-4.4", None),
        Variant::Kafka35 => ("kafka-3.5", None),
        Variant::NoBrokerEpoch => ("kafka-4.4", Some("KAFKA-14139")),
        mutant => ("kafka-4.4", Some(mutant.name())),
    };
    let limits = &model.limits;
    let is_promised = model.variant == Variant::Kafka35 && u32::from(last.wiped) < limits.min_isr;
    Stage {
        profile,
        defect,
        fixed_in: is_promised.then_some("kafka-4.4"),
        brokers: limits.brokers,
        replicas: (1..=limits.replicas as Id).collect(),
        min_isr: limits.min_isr,
    }
}

/// The leader that proposes an ISR in this step.
fn proposer<const DONE: usize>(step: &Step<DONE>) -> Option<Id> {
    let broker = step.action.broker()?;
    let proposal = step.after.broker(broker).pending_proposal()?;
    (Some(proposal) != step.before.broker(broker).pending_proposal()).then_some(broker)
}

#[derive(Default)]
struct Writer {
    script: Script,
    /// Faults that keep a broker from the controller.
    absences: Vec<(Id, usize)>,
    /// The latest record of the metadata log that is held back.
    held: u8,
    /// Faults that hold back the controller's answers to a leader.
    answers: Vec<(Id, usize)>,
}

impl Writer {
    /// Brokers learn of a change only when they read it. The simulated controller answers a proposal immediately.
    fn hold_metadata<const DONE: usize>(&mut self, step: &Step<DONE>) {
        let Taken { before, after, .. } = step;
        let record = before.metadata_len() + 1;
        if (proposer(step).is_some() || after.metadata_len() >= record) && self.held < record {
            self.held = record;
            before.ids().for_each(|broker| self.script.hold(broker, record.into()));
        }
    }

    /// Metadata can overtake the answer to a proposal.
    fn hold_answer<const DONE: usize>(&mut self, step: &Step<DONE>) {
        if matches!(step.action, Action::TakeAlterReply { .. } | Action::Start { .. }) {
            for (_, fault) in self.answers.extract_if(.., |answer| Some(answer.0) == step.action.broker()) {
                self.script.end(fault);
            }
        }
        if let Some(leader) = proposer(step) {
            let keys = format!("from = \"controller\"\nto = {leader}\n\"both.ways\" = false");
            self.answers.push((leader, self.script.begin("partition", keys, "for")));
        }
    }

    fn take<const DONE: usize>(&mut self, step: &Step<DONE>, later: &[Step<DONE>]) -> Result<(), ReplayError> {
        match step.action {
            Action::Write { broker, .. } => self.script.write(broker),
            Action::TakeFetch { message } => self.fetch(message, later),
            Action::SendAlter { broker, removed } => {
                removed.ids().for_each(|follower| self.script.time_out(broker, follower));
                let leader = &step.after.broker(broker).metadata;
                for follower in leader.maximal_isr.ids().filter(|&id| !leader.isr.has(id)) {
                    self.script.fault("late-fetch", format!("broker = {broker}\nfollower = {follower}"));
                }
            }
            Action::StopWaiting { broker, follower } => self.script.time_out(broker, follower),
            Action::ReadMetadata { broker, record } => self.script.learn(broker, record.into()),
            Action::Wipe { broker, .. } => self.stop("disk-loss", broker),
            Action::Stop { broker, clean, .. } => self.stop(if clean { "shutdown" } else { "crash" }, broker),
            Action::Fence { broker, .. } if self.absences.iter().all(|absence| absence.0 != broker) => {
                self.absences.push((broker, self.script.cut_off(broker)));
                self.script.now += NOTICED_MS;
            }
            Action::Register { .. } => {
                if let Some(broker) = step.action.broker() {
                    // A starting broker needs the latest metadata before it is unfenced.
                    self.script.learn(broker, usize::MAX);
                    self.bring_back(broker);
                }
            }
            Action::Unfence { broker, .. } => self.bring_back(broker),
            Action::Reassign { .. } => {
                return Err(ReplayError::Unsupported("counterexamples with reassignments cannot be saved"));
            }
            _ => {}
        }
        Ok(())
    }

    fn fetch<const DONE: usize>(&mut self, message: u64, later: &[Step<DONE>]) {
        let Message::Fetch(Fetch { from, .. }) = Message::of(message) else { return };
        let own = later.iter().map(|step| step.action).filter(|action| action.broker() == Some(from));
        let mut own = own.take_while(|action| !matches!(action, Action::SendFetch { .. }));
        if own.any(|action| matches!(action, Action::TakeFetchReply { .. })) {
            self.script.fetch(from);
        } else {
            self.script.report_offset(from);
        }
    }

    fn stop(&mut self, kind: &'static str, broker: Id) {
        let fault = self.script.begin(kind, format!("broker = {broker}"), "restart.after");
        self.absences.push((broker, fault));
        self.script.now += NOTICED_MS;
    }

    fn bring_back(&mut self, broker: Id) {
        for (_, fault) in self.absences.extract_if(.., |absence| absence.0 == broker) {
            self.script.end(fault);
            self.script.now += SETTLED_MS;
        }
    }
}
