//! Collects the steps of a story during a run.

use std::collections::BTreeSet;

use isrlab_runner::layout::{Layout, PartitionName};
use isrlab_scenarios::file::{FaultKind, ScenarioFile};
use isrlab_sim::cluster::{
    BrokerChangeKind, Change, ClusterSpec, Event, Interest, IsrAuthor, Observer, Truncation,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{RecordEvent, Removal};
use itertools::Itertools;

use super::{Actor, SENTENCE_WINDOW, Step, StepKind, describe_fault};
use crate::human::listed;

pub struct Recorder<'a> {
    file: &'a ScenarioFile,
    /// The partition that the story follows.
    index: usize,
    name: PartitionName,
    first_replicas: Vec<i32>,
    leader: Option<i32>,
    /// The brokers whose replica has had records since it was created.
    holders: BTreeSet<i32>,
    fenced: BTreeSet<i32>,
    /// The brokers that have accepted records since another leader replaced them.
    stale_writers: BTreeSet<i32>,
    /// The index of the step of the latest fault.
    fault_position: usize,
    /// The number of steps after the last change of a broker. Its effects are among those.
    explained: usize,
    pub steps: Vec<Step>,
}

impl<'a> Recorder<'a> {
    /// Follows the partition with this name, or else the first one.
    pub fn new(file: &'a ScenarioFile, spec: &ClusterSpec, partition: Option<&str>) -> Self {
        let mut names = Layout::of(spec).partitions;
        let is_followed = |name: &PartitionName| Some(name.to_string().as_str()) == partition;
        let index = names.iter().position(is_followed).unwrap_or(0);
        let partitions = spec.topics.iter().flat_map(|topic| &topic.partitions);
        let first_replicas = partitions.collect_vec()[index].replicas.clone();
        Recorder {
            file,
            index,
            name: names.swap_remove(index),
            leader: first_replicas.first().copied(),
            first_replicas,
            holders: BTreeSet::new(),
            fenced: BTreeSet::new(),
            stale_writers: BTreeSet::new(),
            fault_position: 0,
            explained: 0,
            steps: Vec::new(),
        }
    }

    /// Describes the partition at the start of the run.
    pub fn opening(&self) -> String {
        match &self.first_replicas[..] {
            [only] => format!("Partition {} has one replica, on broker {only}.", self.name),
            all => format!(
                "Partition {} has replicas on brokers {}. Broker {} leads.",
                self.name,
                listed(all),
                all[0]
            ),
        }
    }

    fn push(&mut self, at: SimTime, kind: StepKind, actors: &[Actor], text: String) {
        self.steps.push(Step {
            at,
            kind,
            actors: actors.to_vec(),
            text,
        });
    }
}

impl Observer for Recorder<'_> {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            &Event::Change(Change::FaultStarted { fault, broker }) => {
                self.fault_position = self.steps.len();
                let text = describe_fault(&self.file.faults[fault], broker, &self.name);
                self.push(
                    at,
                    StepKind::Fault,
                    broker.map(Actor::Broker).as_slice(),
                    text,
                );
            }
            &Event::Change(Change::FaultEnded { fault }) => {
                let fault = &self.file.faults[fault];
                if fault.length.is_some() && fault.kind != FaultKind::Pause {
                    self.push(at, StepKind::Detail, &[], format!("{} ends", fault.name));
                }
            }
            Event::Record(
                record @ (RecordEvent::Appended { replica, .. }
                | RecordEvent::Replicated { replica, .. }),
            ) if replica.partition as usize == self.index => {
                let id = replica.broker;
                self.holders.insert(id);
                if matches!(record, RecordEvent::Appended { .. })
                    && self.leader != Some(id)
                    && self.stale_writers.insert(id)
                {
                    let text = format!("the replaced leader {id} still accepts records");
                    self.push(at, StepKind::Loss, &[Actor::Broker(id)], text);
                }
            }
            &Event::Change(Change::LogDeleted {
                partition,
                broker,
                reason: Removal::Reassignment | Removal::LastIsrMember,
            }) if partition == self.index && self.holders.remove(&broker) => {
                let text = format!("broker {broker} deletes its replica");
                self.push(at, StepKind::Other, &[Actor::Broker(broker)], text);
            }
            Event::Change(Change::Broker(change)) => {
                let (id, broker) = (change.broker, Actor::Broker(change.broker));
                let (kind, actor, verb) = match change.kind {
                    BrokerChangeKind::Fenced if self.fenced.insert(id) => {
                        (StepKind::Other, Actor::Controller, "is fenced")
                    }
                    BrokerChangeKind::Unfenced if self.fenced.remove(&id) => {
                        (StepKind::Other, Actor::Controller, "is unfenced")
                    }
                    BrokerChangeKind::Halted => (StepKind::Other, broker, "halts"),
                    BrokerChangeKind::Started => (StepKind::Detail, broker, "starts"),
                    BrokerChangeKind::Resumed => (StepKind::Detail, broker, "continues"),
                    _ => return,
                };
                if self.name.brokers.contains(&id) {
                    // The controller reports a fencing or unfencing after the changes that it causes.
                    let effects = self
                        .steps
                        .iter()
                        .skip(self.fault_position.max(self.explained))
                        .rev();
                    let effects = effects.take_while(|step| {
                        step.at == at && matches!(step.kind, StepKind::Isr | StepKind::Election)
                    });
                    let first = self.steps.len() - effects.count();
                    self.push(at, kind, &[actor], format!("broker {id} {verb}"));
                    self.steps[first..].rotate_right(1);
                    self.explained = self.steps.len();
                }
            }
            Event::Change(Change::Election(change)) => {
                if change.partition != self.index {
                    return;
                }
                self.leader = change.to;
                self.stale_writers.retain(|&id| Some(id) != change.to);
                let how = if change.unclean { " uncleanly" } else { "" };
                let text = match change.to {
                    Some(id) => format!("broker {id} is elected{how}"),
                    None => "the partition has no leader".to_owned(),
                };
                let actors = [Actor::Controller].into_iter();
                let actors = actors.chain(change.to.map(Actor::Broker)).collect_vec();
                self.push(at, StepKind::Election, &actors, text);
            }
            Event::Change(Change::Isr(change)) => {
                if change.partition != self.index {
                    return;
                }
                // One change that both adds and removes members is reported twice.
                if (self.steps.len() > self.fault_position)
                    && self.steps.last().is_some_and(|last| {
                        last.kind == StepKind::Isr && at - last.at < SENTENCE_WINDOW / 100
                    })
                {
                    self.steps.pop();
                }
                let members = change.new_isr.iter();
                let text = format!("the ISR becomes {{{}}}", members.sorted().join(","));
                let proposer = self.leader.filter(|_| change.by == IsrAuthor::Leader);
                let actors = proposer.map(Actor::Broker).into_iter();
                let actors = actors.chain([Actor::Controller]).collect_vec();
                self.push(at, StepKind::Isr, &actors, text);
            }
            &Event::Change(Change::IsrRefused {
                partition,
                broker: leader,
                error: _,
            }) => {
                let text = format!("the controller rejects an ISR from broker {leader}");
                let last = self.steps.iter().rfind(|step| step.kind != StepKind::Loss);
                if partition == self.index && last.is_none_or(|last| last.text != text) {
                    let actors = [Actor::Controller, Actor::Broker(leader)];
                    self.push(at, StepKind::Other, &actors, text);
                }
            }
            &Event::Change(Change::Truncation(Truncation {
                partition,
                broker,
                from: Some(from),
                to,
                ..
            })) if partition == self.index => {
                let text = format!("broker {broker} truncates its log from offset {from} to {to}");
                self.push(at, StepKind::Loss, &[Actor::Broker(broker)], text);
            }
            _ => {}
        }
    }
}
