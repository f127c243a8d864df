//! Collects the steps of a story during a run.

use std::collections::BTreeSet;

use isrlab_runner::layout::{Layout, PartitionName};
use isrlab_scenarios::file::{FaultKind, ScenarioFile};
use isrlab_sim::cluster::{
    BrokerChange, BrokerChangeKind, ClusterSpec, IsrAuthor, IsrChange, LeaderChange, Observer,
    Truncation,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{HistoryEvent, Removal};
use isrlab_sim::protocol::controller::kraft::ControllerError;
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
    /// Where the fault that is beginning belongs. The simulator reports it after its effects.
    fault_position: usize,
    fault_broker: Option<i32>,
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
            fault_broker: None,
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
    fn fault_resolved(&mut self, _: usize, broker: i32) {
        self.fault_broker = Some(broker);
    }

    fn fault(&mut self, at: SimTime, index: usize, started: bool) {
        let fault = &self.file.faults[index];
        if started {
            let broker = self.fault_broker.take();
            let step = Step {
                at,
                kind: StepKind::Fault,
                actors: Vec::from_iter(broker.map(Actor::Broker)),
                text: describe_fault(fault, broker, &self.name),
            };
            self.steps.insert(self.fault_position, step);
        } else if fault.length.is_some() && fault.kind != FaultKind::Pause {
            self.push(at, StepKind::Detail, &[], format!("{} ends", fault.name));
        }
    }

    fn history(&mut self, at: SimTime, event: &HistoryEvent) {
        match *event {
            HistoryEvent::FaultStarted => self.fault_position = self.steps.len(),
            HistoryEvent::Appended { replica, .. } | HistoryEvent::Replicated { replica, .. }
                if replica.partition as usize == self.index =>
            {
                let id = replica.broker;
                self.holders.insert(id);
                if matches!(event, HistoryEvent::Appended { .. })
                    && self.leader != Some(id)
                    && self.stale_writers.insert(id)
                {
                    let text = format!("the replaced leader {id} still accepts records");
                    self.push(at, StepKind::Loss, &[Actor::Broker(id)], text);
                }
            }
            HistoryEvent::Truncated {
                replica,
                reason: Removal::Reassignment | Removal::LastIsrMember,
                ..
            } if replica.partition as usize == self.index
                && self.holders.remove(&replica.broker) =>
            {
                let text = format!("broker {} deletes its replica", replica.broker);
                self.push(at, StepKind::Other, &[Actor::Broker(replica.broker)], text);
            }
            _ => {}
        }
    }

    fn broker_changed(&mut self, change: &BrokerChange) {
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
                step.at == change.at && matches!(step.kind, StepKind::Isr | StepKind::Election)
            });
            let first = self.steps.len() - effects.count();
            self.push(change.at, kind, &[actor], format!("broker {id} {verb}"));
            self.steps[first..].rotate_right(1);
            self.explained = self.steps.len();
        }
    }

    fn leader_changed(&mut self, change: &LeaderChange) {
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
        self.push(change.at, StepKind::Election, &actors, text);
    }

    fn isr_changed(&mut self, change: &IsrChange) {
        if change.partition != self.index {
            return;
        }
        // One change that both adds and removes members is reported twice.
        if (self.steps.len() > self.fault_position)
            && self.steps.last().is_some_and(|last| {
                last.kind == StepKind::Isr && change.at - last.at < SENTENCE_WINDOW / 100
            })
        {
            self.steps.pop();
        }
        let members = change.new_isr.iter().map(|slot| self.name.brokers[slot]);
        let text = format!("the ISR becomes {{{}}}", members.sorted().join(","));
        let proposer = self.leader.filter(|_| change.by == IsrAuthor::Leader);
        let actors = proposer.map(Actor::Broker).into_iter();
        let actors = actors.chain([Actor::Controller]).collect_vec();
        self.push(change.at, StepKind::Isr, &actors, text);
    }

    fn isr_refused(&mut self, at: SimTime, partition: usize, leader: i32, _: ControllerError) {
        let text = format!("the controller rejects an ISR from broker {leader}");
        let last = self.steps.iter().rfind(|step| step.kind != StepKind::Loss);
        if partition == self.index && last.is_none_or(|last| last.text != text) {
            let actors = [Actor::Controller, Actor::Broker(leader)];
            self.push(at, StepKind::Other, &actors, text);
        }
    }

    fn truncated(&mut self, truncation: &Truncation) {
        let Truncation {
            at,
            partition,
            broker,
            from,
            to,
        } = *truncation;
        if partition == self.index {
            let text = format!("broker {broker} truncates its log from offset {from} to {to}");
            self.push(at, StepKind::Loss, &[Actor::Broker(broker)], text);
        }
    }

    fn wants_idle_steps(&self) -> bool {
        false
    }
}
