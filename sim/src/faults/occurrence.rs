//! Starts and ends each occurrence of a fault, finds its brokers, and records whether it had an effect.

use super::actions::Applied;
use super::effects::NOT_RUNNING;
use super::fault::{DormantOccurrence, Fault, Occurrence};
use super::{Injector, World};
use crate::event::{Change, Evidence};
use crate::hardware::scheduled::Scheduled;
use crate::spec::{BrokerFault, BrokerRef, FaultEffect, Target};
use isrlab_protocol::controller::BrokerIndex;

/// The reason why a fault with a random broker had no effect.
const NONE_RUNNING: &str = "no broker was running";

impl<W: World> Injector<W> {
    /// Starts an occurrence of a fault, and schedules its end and the next occurrence.
    #[cold]
    pub(crate) fn start_fault(&mut self, index: u32) {
        let now = self.now();
        let fault = index as usize;
        let (faults, environment) = self.world.parts();
        faults.all[fault].plan_repetition();
        faults.all[fault].schedule(index, &mut environment.scheduler);

        let mut spec = self.fault(fault).spec.clone();
        self.fault(fault)
            .first_end
            .get_or_insert(now + spec.effect.length());
        let end = now + spec.effect.active_time();
        let brokers = self.named_brokers(fault);
        self.fault(fault).active.push_back(Occurrence {
            brokers: brokers.clone(),
            end,
        });

        let ids: Vec<_> = brokers
            .iter()
            .map(|&broker| self.spec().brokers[broker].id)
            .collect();
        let names_one_broker = matches!(spec.effect.target(), Some(Target::One(_)));
        let broker = ids.first().copied().filter(|_| names_one_broker);
        let lacks_broker = names_one_broker && broker.is_none();
        if let FaultEffect::Links { links, .. } = &mut spec.effect {
            links.resolve(&ids);
        }
        let scope = self.state().scope(&spec.effect, ids);
        self.emit(Change::FaultStarted {
            fault,
            broker,
            scope,
        });

        self.environment().monitor.end_actions(now);
        let mut applied = Applied {
            fault,
            spec: &spec,
            brokers: &brokers,
            stopped: Vec::new(),
            has_truncated: false,
        };
        // After a deletion, the records that a reader had still to read are gone. So find those first.
        if matches!(spec.effect, FaultEffect::Partition(..)) {
            self.begin_actions(&applied);
            self.world.measure_lags();
        }

        let truncations = self.environment().monitor.tracker().truncations();
        let mut has_effect = self.apply(index, &spec, &brokers, &mut applied.stopped);
        self.supersede_restarts(fault, &applied.stopped);
        applied.has_truncated = self.environment().monitor.tracker().truncations() > truncations;
        // A link or a broker that the fault does not find now can appear while it lasts.
        let may_act = has_effect || matches!(spec.effect, FaultEffect::Links { .. });
        if has_effect && spec.effect.only_slows() && self.state().are_stopped(&brokers) {
            has_effect = false;
            self.fault(fault).obstacle.get_or_insert(NOT_RUNNING);
            self.fault(fault).dormant.push(DormantOccurrence {
                brokers: brokers.clone(),
                start: now,
                end: (end > now).then_some(end),
            });
        }
        has_effect |= self.world.apply_to_voters(&spec);
        if has_effect || may_act {
            self.begin_actions(&applied);
        }
        self.world.check_quorum();
        // A fault with several steps, such as a rolling restart, takes its first step now. It ends only with the
        // operator's last command.
        let may_end = if spec.effect.is_operation() {
            self.operate(index)
        } else {
            true
        };
        self.world.propagate();

        if has_effect {
            self.faults().last_fault = Some(now);
            self.fault(fault).applied += 1;
        } else if lacks_broker {
            self.fault(fault).obstacle.get_or_insert(NONE_RUNNING);
        } else {
            let obstacle = self.state().obstacle(&spec.effect, &brokers);
            self.fault(fault).obstacle.get_or_insert(obstacle);
        }
        self.emit(Evidence::FaultApplied { fault, has_effect });
        self.environment()
            .monitor
            .on_fault_started(index, &applied.stopped);
        self.world.check_invariants();
        self.end_killed_pauses(&applied.stopped);

        if end > now {
            self.environment()
                .scheduler
                .schedule(end, Scheduled::FaultEnds(index));
        } else if may_end {
            self.end_fault(index);
        }
    }

    /// Returns the broker that a reference, such as "the leader of this partition", means now for the fault with this
    /// `index`. Returns `None` if no broker matches.
    fn resolve(&mut self, index: usize, broker: BrokerRef) -> Option<BrokerIndex> {
        match broker {
            BrokerRef::Id(id) => Some(self.spec().broker_index(id)),
            BrokerRef::LeaderOf { topic, partition } => {
                let partition = self.spec().partition_index((topic, partition));
                let (leader, _) = self.state().view.latest_leader(partition);
                Some(leader.broker)
            }
            BrokerRef::Subject => self.fault(index).subject,
            BrokerRef::Random => self.pick_running_broker(index),
        }
    }

    /// Draws a broker for the fault with this `index`; `None` if no broker is running.
    fn pick_running_broker(&mut self, index: usize) -> Option<BrokerIndex> {
        let all = self.spec().brokers.iter();
        let all = all.map(|broker| self.spec().broker_index(broker.id));
        let running: Vec<_> = all
            .filter(|&broker| self.state().view.broker(broker).is_running())
            .collect();
        if running.is_empty() {
            return None;
        }

        let stream = self.fault(index).broker_stream.as_mut()?;
        Some(running[stream.below(running.len() as u64) as usize])
    }

    /// Tells the network to catch the next message that a [`FaultEffect::Hold`] fault wants to delay.
    #[cold]
    pub(crate) fn await_message(&mut self, index: u32) {
        let fault = index as usize;
        let FaultEffect::Hold {
            broker: named,
            message,
            ..
        } = self.fault(fault).spec.effect
        else {
            return;
        };

        // The network reads `None` as "any broker". So give up if the fault names a broker that cannot be resolved.
        let broker = named.and_then(|named| self.resolve(fault, named));
        if named.is_some() && broker.is_none() {
            self.fault(fault).obstacle = Some(NONE_RUNNING);
            return;
        }

        let (faults, environment) = self.world.parts();
        let fault = &mut faults.all[fault];
        let network = &mut environment.network;
        network.await_message(index, message, broker, fault.spec.schedule.until);
        fault.subject = broker.or(fault.subject);
    }

    /// Returns the brokers that the fault with this `index` targets if it starts now.
    fn named_brokers(&mut self, index: usize) -> Vec<BrokerIndex> {
        let fault = self.fault(index);
        match (fault.spec.effect.target(), &fault.spec.effect) {
            (None, _) => Vec::new(),
            (_, FaultEffect::Hold { .. }) => fault.subject.into_iter().collect(),
            (Some(Target::One(broker)), _) => self.resolve(index, broker).into_iter().collect(),
            (Some(Target::List(ids)), _) => {
                ids.iter().map(|&id| self.spec().broker_index(id)).collect()
            }
        }
    }

    /// Notes the end of each earlier stop whose restart the `latest` fault has cancelled for all its brokers.
    fn supersede_restarts(&mut self, latest: usize, stopped: &[BrokerIndex]) {
        if stopped.is_empty() {
            return;
        }

        let now = self.now();
        for (index, fault) in self.faults().all.iter_mut().enumerate() {
            let is_cancelled = fault.active.front().is_some_and(|occurrence| {
                occurrence
                    .brokers
                    .iter()
                    .all(|broker| stopped.contains(broker))
            });
            if is_cancelled && index != latest && fault.spec.effect.stop().is_some() {
                fault.first_end = fault.first_end.min(Some(now));
            }
        }
    }

    /// Ends each pause whose processes are all gone, after a fault or an operator has `stopped` some brokers.
    pub(super) fn end_killed_pauses(&mut self, stopped: &[BrokerIndex]) {
        if stopped.is_empty() {
            return;
        }

        let now = self.now();
        for index in 0..self.faults().all.len() as u32 {
            let (faults, environment) = self.world.parts();
            let fault = &mut faults.all[index as usize];
            let is_pause = matches!(
                fault.spec.effect,
                FaultEffect::Brokers(_, BrokerFault::Pause(_))
            );
            let mut brokers = fault
                .active
                .iter()
                .flat_map(|occurrence| &occurrence.brokers);
            let was_hit = is_pause && brokers.clone().any(|broker| stopped.contains(broker));
            if !was_hit || brokers.any(|&broker| environment.machines[broker].is_paused_by(index)) {
                continue;
            }

            let occurrences = fault.active.len();
            fault.first_end = fault.first_end.min(Some(now));
            fault.ended_early += occurrences;
            for _ in 0..occurrences {
                self.end_fault(index);
            }
        }
    }

    /// Handles the scheduled end of a fault's oldest occurrence, unless that has ended early.
    #[cold]
    pub(crate) fn on_scheduled_end(&mut self, index: u32) {
        let ended_early = &mut self.fault(index as usize).ended_early;
        if *ended_early > 0 {
            *ended_early -= 1;
        } else {
            self.end_fault(index);
        }
    }

    /// Ends the oldest active occurrence of a fault.
    pub(super) fn end_fault(&mut self, index: u32) {
        // A reader may have started during the fault, and waited without any event.
        self.environment().monitor.request_scan();
        self.world.measure_lags();

        self.environment().monitor.on_fault_ended(index);
        self.world.check_invariants();
        let fault = index as usize;
        self.emit(Change::FaultEnded { fault });

        let Fault { spec, active, .. } = self.fault(fault);
        let Occurrence { brokers, .. } = active.pop_front().expect("the fault has started");
        let spec = spec.clone();
        self.revert(index, &spec, &brokers);
        self.world.check_quorum();
    }
}
