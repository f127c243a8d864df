//! The operator, who sends commands and takes the steps of an [operation](crate::spec::FaultEffect::is_operation).
//!
//! Like a script around Kafka's tools, it polls the controller's metadata and the brokers'
//! processes, and runs commands. It knows none of Kafka's rules.
//!
//! An operation is either a rolling restart or a series of *moves*. A move is the reassignment of one partition.
//!
//! # Life cycle
//!
//! [`Injector::begin_operation`] creates an [`Operator`]. Each call of [`Injector::operate`] then takes the steps that
//! are due, and schedules the next call. The fault ends with the last command, but the operation can go on.
//!
//! For example, a rolling restart that waits for full ISRs stops broker 1, starts it, and polls until the ISRs are
//! full. Then it does the same for broker 2. The fault ends when broker 2 starts, and the operation when the ISRs
//! are full again.

use std::collections::VecDeque;

use super::supervisor::Starter;
use super::world::State;
use super::{Injector, World};
use crate::engine::SimDuration;
use crate::event::Evidence;
use crate::hardware::scheduled::Scheduled;
use crate::spec::{ManualElection, OperatorCommand, Reassignment, Restart, Wait};
use crate::summary::{OperationSummary, StepUnit};
use isrlab_protocol::controller::{BrokerIndex, Controller, ControllerOperation, PartitionIndex};
use isrlab_protocol::node::broker::Disk;
use isrlab_protocol::node::{Broker, IsrAuthor};

/// The time between two polls of the cluster. A shorter one starts the next step sooner, but costs more events.
const POLL_INTERVAL: SimDuration = SimDuration::from_millis(100);

/// An operation that has begun.
#[derive(Clone, Debug)]
pub(super) struct Operator {
    pub summary: OperationSummary,
    work: Work,
    /// The next command waits for the cluster. The history does not count that time as a fault.
    is_command_waiting: bool,
    /// A step is under way, so the operator will check the cluster again.
    pub has_next_poll: bool,
}

impl Operator {
    /// Whether a step is under way, or has not begun.
    pub(super) fn is_unfinished(&self) -> bool {
        self.has_next_poll || self.work.commands_left() > 0
    }

    /// Returns the moves that have not begun, with their new replicas.
    pub(super) fn pending_moves(&self) -> &[(PartitionIndex, Vec<BrokerIndex>)] {
        match &self.work {
            Work::Restarts(_) => &[],
            Work::Moves(work) => &work.pending,
        }
    }
}

/// The steps that remain of an operation.
#[derive(Clone, Debug)]
enum Work {
    Restarts(Restarts),
    Moves(Moves),
}

/// A rolling restart, which handles one broker at a time.
#[derive(Clone, Debug)]
struct Restarts {
    /// The index of the fault.
    fault: usize,
    spec: Restart,
    /// The current broker, followed by the later ones.
    brokers: VecDeque<BrokerIndex>,
    phase: Phase,
    /// The partition that was unhealthy at the last poll. The next poll checks it first.
    last_unhealthy: u32,
}

/// The state of the current broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Stopping,
    Down,
    Started,
}

/// A reassignment of several partitions.
#[derive(Clone, Debug)]
struct Moves {
    /// The most partitions that may move at the same time.
    concurrency: usize,
    /// The partitions that the controller has not accepted yet, with their new replicas.
    pending: Vec<(PartitionIndex, Vec<BrokerIndex>)>,
    /// The partitions whose moves are under way, with their new replicas.
    moving: Vec<(PartitionIndex, Vec<BrokerIndex>)>,
}

impl Work {
    /// Returns the number of brokers still to start, or of moves still to request.
    fn commands_left(&self) -> usize {
        match self {
            Work::Restarts(work) if work.phase == Phase::Started => work.brokers.len() - 1,
            Work::Restarts(work) => work.brokers.len(),
            Work::Moves(work) => work.pending.len(),
        }
    }

    /// Whether the next step waits for the cluster, not for a fixed time.
    fn waits_for_cluster(&self) -> bool {
        match self {
            Work::Restarts(work) => matches!(
                (work.phase, work.spec.wait),
                (Phase::Started, Wait::FullIsr)
            ),
            Work::Moves(_) => true,
        }
    }
}

impl<W: World> Injector<W> {
    /// Sends the command of the fault with this index. Returns whether it had an effect.
    pub(super) fn send_command(&mut self, index: u32, command: &OperatorCommand) -> bool {
        match *command {
            OperatorCommand::PreferLeader(target, id) => {
                let partition = self.spec().partition_index(target);
                let broker = self.spec().broker_index(id);
                self.administer(IsrAuthor::PREFERRED_ELECTION, |controller| {
                    controller.prefer_leader(partition, broker)
                })
            }
            OperatorCommand::Elect(ref targets, how) => {
                let partitions: Vec<PartitionIndex> = targets
                    .iter()
                    .map(|&target| self.spec().partition_index(target))
                    .collect();
                let author = match how {
                    ManualElection::Preferred => IsrAuthor::PREFERRED_ELECTION,
                    ManualElection::Unclean => IsrAuthor::UNCLEAN_ELECTION,
                };
                self.administer(author, |controller| {
                    let mut has_elected = false;
                    for partition in partitions {
                        has_elected |= controller.elect_leader(partition, how).is_ok();
                    }
                    has_elected
                })
            }
            OperatorCommand::Reassign(ref moves) => self.reassign(index, moves),
            OperatorCommand::CancelReassignment(target) => {
                let partition = self.spec().partition_index(target);
                self.administer(IsrAuthor::REASSIGNMENT, |controller| {
                    controller.cancel_reassignment(partition).is_ok()
                })
            }
            OperatorCommand::SetMinIsr(topic, value) => {
                let partitions = self.spec().partitions_of(topic);
                self.administer(
                    IsrAuthor::Controller(ControllerOperation::MinIsrChange),
                    |controller| {
                        for partition in partitions.map(PartitionIndex) {
                            controller.set_min_insync_replicas(partition, value);
                        }
                        true
                    },
                )
            }
        }
    }

    /// Runs an operator's command on the controller, as `author`. Returns whether it succeeded.
    fn administer(
        &mut self,
        author: IsrAuthor,
        command: impl FnOnce(&mut Controller) -> bool,
    ) -> bool {
        self.world
            .controller(|node, cx| node.administer(author, cx, command))
    }

    /// Lets an operator restart the `brokers` in order, for the fault with this index.
    pub(super) fn begin_restarts(&mut self, index: u32, spec: Restart, brokers: &[BrokerIndex]) {
        let work = Restarts {
            fault: index as usize,
            spec,
            brokers: brokers.iter().copied().collect(),
            phase: Phase::Stopping,
            last_unhealthy: 0,
        };
        let skipped = 0;
        self.begin_operation(index, Work::Restarts(work), skipped);
    }

    /// Requests the moves, or leaves them to an operator. Returns false if the controller refuses one, or if every
    /// partition already has its target.
    fn reassign(&mut self, index: u32, moves: &Reassignment) -> bool {
        let pending: Vec<(_, Vec<_>)> = moves
            .targets
            .iter()
            .map(|(&target, ids)| {
                let replicas = ids.iter().map(|&id| self.spec().broker_index(id));
                (self.spec().partition_index(target), replicas.collect())
            })
            .collect();

        let moves_nothing = self.state().moves_nothing(moves);

        // Without a limit, all moves begin now, and need no operator.
        let Some(concurrency) = moves.concurrency else {
            let is_accepted = pending.iter().all(|(partition, brokers)| {
                self.administer(IsrAuthor::REASSIGNMENT, |controller| {
                    controller.reassign(*partition, brokers).is_ok()
                })
            });
            return is_accepted && !moves_nothing;
        };

        let work = Moves {
            concurrency,
            pending,
            moving: Vec::new(),
        };
        self.begin_operation(index, Work::Moves(work), moves.skipped);
        !moves_nothing
    }

    /// Creates the operator of the fault with this index. `skipped` counts the partitions that it leaves out.
    fn begin_operation(&mut self, index: u32, work: Work, skipped: usize) {
        let unit = match work {
            Work::Restarts(_) => StepUnit::Broker,
            Work::Moves(_) => StepUnit::Partition,
        };
        let summary = OperationSummary {
            name: self.spec().faults[index as usize].name.clone(),
            unit,
            steps: work.commands_left(),
            steps_completed: 0,
            skipped,
            started: self.now(),
            finished: None,
        };

        self.faults().operators.insert(
            index,
            Operator {
                summary,
                work,
                is_command_waiting: false,
                has_next_poll: false,
            },
        );
    }

    /// Handles a poll of the operator of the fault with this index, and ends that fault after the last command.
    #[cold]
    pub(crate) fn on_operator_step(&mut self, index: u32) {
        let has_sent_last_command = self.operate(index);
        if has_sent_last_command {
            self.end_fault(index);
        }
    }

    /// Takes the steps that are due, and schedules the next poll. Returns true once: when the
    /// operator has run its last command, which ends the fault.
    pub(super) fn operate(&mut self, index: u32) -> bool {
        // The steps borrow the whole cluster, so the operator leaves it meanwhile.
        let mut operator = self
            .faults()
            .operators
            .remove(&index)
            .expect("the operation has begun");
        let Operator {
            summary,
            work,
            is_command_waiting,
            has_next_poll,
        } = &mut operator;

        let commands_before = work.commands_left();
        let completed = &mut summary.steps_completed;
        let delay = match work {
            Work::Restarts(work) => self.restart_brokers(work, completed),
            Work::Moves(work) => self.move_partitions(work, completed),
        };
        let commands_left = work.commands_left();
        let has_sent_command = commands_left < commands_before;
        if has_sent_command {
            self.environment().monitor.request_scan();
        }
        self.world.propagate();

        let now = self.now();
        *has_next_poll = delay.is_some();
        if let Some(delay) = delay {
            let scheduler = &mut self.environment().scheduler;
            scheduler.schedule(now + delay, Scheduled::OperatorStep(index));
        } else {
            self.environment()
                .monitor
                .on_operation_finished(index as usize);
        }
        summary.finished = (summary.steps_completed == summary.steps).then_some(now);

        // Waiting for the cluster is no disturbance. A command between two waits is one, for an instant.
        let will_wait = commands_left > 0 && work.waits_for_cluster();
        if *is_command_waiting && (!will_wait || has_sent_command) {
            *is_command_waiting = false;
            self.emit(Evidence::DisturbanceBegan);
        }
        if will_wait && !*is_command_waiting {
            *is_command_waiting = true;
            self.emit(Evidence::DisturbanceEnded);
        }

        self.faults().operators.insert(index, operator);
        commands_before > 0 && commands_left == 0
    }

    /// Continues a rolling restart until it has to wait, and counts the restarted brokers in `completed`.
    ///
    /// Returns the time until the next step; `None` if no other broker follows.
    fn restart_brokers(
        &mut self,
        work: &mut Restarts,
        completed: &mut usize,
    ) -> Option<SimDuration> {
        loop {
            let index = *work.brokers.front()?;
            match (work.phase, work.spec.wait) {
                (Phase::Stopping, _) => {
                    let is_down = self.stop_broker(index, work);
                    if !is_down {
                        return Some(POLL_INTERVAL);
                    }
                    work.phase = Phase::Down;
                    return Some(work.spec.after);
                }

                (Phase::Down, wait) => {
                    self.world.broker(index, Broker::start);
                    work.phase = Phase::Started;
                    let has_next_broker = work.brokers.len() > 1;
                    if has_next_broker && let Wait::Fixed(wait) = wait {
                        return Some(wait);
                    }
                }

                (Phase::Started, wait) => {
                    if matches!(wait, Wait::FullIsr) {
                        if !self.state().view.broker(index).is_serving() {
                            return Some(POLL_INTERVAL);
                        }
                        let unhealthy = self.state().find_unhealthy(work.last_unhealthy);
                        work.last_unhealthy = unhealthy.unwrap_or(0);
                        if unhealthy.is_some() {
                            return Some(POLL_INTERVAL);
                        }
                    }

                    work.brokers.pop_front();
                    work.phase = Phase::Stopping;
                    *completed += 1;
                    // No restart begins after the end of the load.
                    if self.state().is_settling {
                        return None;
                    }
                }
            }
        }
    }

    /// Tells a broker to stop, unless it is stopping already. Returns whether it has no process.
    fn stop_broker(&mut self, index: BrokerIndex, work: &Restarts) -> bool {
        let spec = &work.spec;
        let begins = self.world.broker(index, |broker, cx| {
            if spec.crashes {
                broker.crash(Disk::Kept, None, cx)
            } else {
                broker.shut_down(None, cx)
            }
        });

        if begins {
            self.faults().last_fault = Some(self.now());
            let broker = self.spec().brokers[index].id;
            self.emit(Evidence::StoppedByFault { broker });
            self.end_killed_pauses(&[index]);
            self.report_stop(index, Starter::Other);
        }

        let is_down = !self.state().view.broker(index).has_process();
        if is_down && spec.replaces_disk {
            self.world.replace_disk(index);
        }
        if begins || (is_down && spec.replaces_disk) {
            let action = self
                .state()
                .stop_action(work.fault, index, spec.replaces_disk);
            let now = self.now();
            self.environment().monitor.begin_action(action, now);
        }
        is_down
    }

    /// Counts the finished moves in `completed`, and requests as many new ones as the concurrency allows.
    ///
    /// Returns the time until the next poll; `None` if nothing is left to wait for. A move that the
    /// controller refuses is tried again. One that another fault cancels does not complete.
    fn move_partitions(&mut self, work: &mut Moves, completed: &mut usize) -> Option<SimDuration> {
        work.moving.retain(|(partition, target)| {
            let state = self.state().controller.state().partition(*partition);
            let Some(state) = state.filter(|state| !state.is_reassigning()) else {
                return true;
            };
            let has_target = state.replicas.len() == target.len()
                && target.iter().all(|broker| state.replicas.contains(broker));
            if has_target {
                *completed += 1;
            }
            false
        });

        // No move begins after the end of the load.
        if self.state().is_settling {
            return (!work.moving.is_empty()).then_some(POLL_INTERVAL);
        }

        let count = (work.concurrency - work.moving.len()).min(work.pending.len());
        if count > 0 {
            self.administer(IsrAuthor::REASSIGNMENT, |controller| {
                let accepted = work.pending.extract_if(..count, |(partition, target)| {
                    controller.reassign(*partition, target).is_ok()
                });
                work.moving.extend(accepted);
                true
            });
        }
        (work.pending.len() + work.moving.len() > 0).then_some(POLL_INTERVAL)
    }
}

impl State<'_> {
    /// Whether every partition already has its target, and is not being moved.
    pub(super) fn moves_nothing(&self, moves: &Reassignment) -> bool {
        moves.targets.iter().all(|(&partition, ids)| {
            let target = ids.iter().map(|&id| self.spec.broker_index(id));
            let state = self
                .controller
                .state()
                .partition(self.spec.partition_index(partition));
            state.is_some_and(|state| {
                !state.is_reassigning() && state.replicas.iter().copied().eq(target)
            })
        })
    }

    /// Returns a partition that is offline or under-replicated. The search begins at `start`, and wraps around.
    /// Replicas that a reassignment adds do not count.
    fn find_unhealthy(&self, start: u32) -> Option<u32> {
        let is_unhealthy = |&partition: &u32| {
            let state = self.controller.state().partition(PartitionIndex(partition));
            state.is_some_and(|state| {
                let is_missing =
                    |broker| !state.isr.contains(broker) && !state.adding.contains(broker);
                state.leader.is_none() || state.replicas.iter().any(is_missing)
            })
        };

        let count = self.view.config.partitions.len() as u32;
        (start..count).chain(0..start).find(is_unhealthy)
    }
}
