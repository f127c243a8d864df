//! Applies the faults of a plan in real time, except those that the proxies apply.
//!
//! The driver is a loop. Each round updates the network, resumes or restarts the nodes that are due, and starts the
//! faults whose time has come. Times are milliseconds since the start. An `index` is that of a fault in the plan.
//!
//! Faults can overlap. As in the simulator, a fault has no effect on a broker without a process, and an operator's
//! request has none while the controller is down.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::{Duration, Instant};

use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::{
    BrokerFault, BrokerRef, FailoverCause, FaultEffect, FaultSpec, ManualElection, MirrorStop,
    OperatorCommand, PartitionRef, Restart, Stop, Target,
};

use crate::clients::Clients;
use crate::metadata::PartitionMetadata;
use crate::recording::{RecordedAction, Startup};
use crate::{Action, Phase, RealCluster, Result};

/// The sleep between two rounds. A shorter one makes faults more punctual, and uses more of the processor.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The record of what the driver did.
#[derive(Default)]
pub(crate) struct Applied {
    /// The start-up times of nodes that the driver assumed.
    pub startup: Startup,
    /// The operations on processes, in order of time.
    pub actions: Vec<RecordedAction>,
    /// The broker that each fault affected, by the index of the fault.
    pub brokers: BTreeMap<usize, i32>,
    /// The indices of the faults that had no effect.
    pub skipped: BTreeSet<usize>,
    /// The nodes whose process ended without a fault.
    pub exited: BTreeSet<i32>,
    /// The longest time between two polls. It bounds the delay of every action.
    pub longest_gap_ms: u64,
}

/// The state of a node's process. A pause does not change it.
#[derive(Clone, Copy, Default, PartialEq)]
enum State {
    #[default]
    Running,
    /// The process has received SIGTERM. `restart_after` counts from its exit.
    Stopping {
        restart_after: Option<u64>,
    },
    Stopped,
}

/// The state of a node, and the steps that are scheduled for it.
#[derive(Clone, Copy, Default)]
struct Node {
    state: State,
    paused_until: Option<u64>,
    starts_at: Option<u64>,
    /// Whether the node gets an empty disk before its next start.
    gets_empty_disk: bool,
}

struct Driver<'a, 'b> {
    cluster: &'a mut RealCluster<'b>,
    clients: &'a mut Clients,
    started: Instant,
    nodes: BTreeMap<i32, Node>,
    applied: Applied,
}

/// Applies each fault at its time after `started`. Returns when the scenario ends.
pub(crate) fn apply_faults(
    cluster: &mut RealCluster<'_>,
    clients: &mut Clients,
    started: Instant,
) -> Result<Applied> {
    let plan = cluster.plan;
    let monitor = cluster.kafka.monitor;
    let ids: Vec<_> = plan.nodes().chain(plan.mirror).collect();
    let mut driver = Driver {
        applied: Applied {
            startup: cluster.startup,
            ..Applied::default()
        },
        cluster,
        clients,
        started,
        nodes: ids.iter().map(|&id| (id, Node::default())).collect(),
    };

    let mut faults = plan.spec.faults.iter().enumerate().peekable();
    let mut now = 0;
    while now < plan.spec.duration.as_millis() {
        monitor.check()?;
        driver.cluster.update_network(SimTime::from_millis(now))?;
        ids.iter().try_for_each(|&id| driver.poll(id, now))?;
        while let Some((index, fault)) =
            faults.next_if(|(_, fault)| fault.schedule.at.as_millis() <= now)
        {
            driver.apply(index, fault)?;
        }

        sleep(POLL_INTERVAL);
        let before = now;
        now = driver.now();
        driver.applied.longest_gap_ms = driver.applied.longest_gap_ms.max(now - before);
        let is_new_second = now / 1_000 > before / 1_000;
        if before == 0 || is_new_second {
            (monitor.progress)(Phase::Running { elapsed_ms: now });
        }
    }

    // The scenario has ended before the remaining faults.
    driver
        .applied
        .skipped
        .extend(faults.map(|(index, _)| index));
    Ok(driver.applied)
}

impl Driver<'_, '_> {
    fn now(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn node(&mut self, id: i32) -> &mut Node {
        self.nodes
            .get_mut(&id)
            .expect("a plan names nodes that exist")
    }

    /// Records that a fault had no effect.
    fn skip(&mut self, index: usize) -> Result<()> {
        self.applied.skipped.insert(index);
        Ok(())
    }

    /// Records an operation on a node's process, and performs it.
    fn act(&mut self, action: Action, id: i32) -> Result<()> {
        self.applied.actions.push(RecordedAction {
            at_ms: self.now() as i64,
            action,
            target: self.cluster.plan.node_name(id),
            inactive_until_ms: None,
        });
        self.cluster.act(action, id)
    }

    /// Notices the exit of a node, and ends its pause or starts it if that is due.
    fn poll(&mut self, id: i32, now: u64) -> Result<()> {
        let mut node = self.nodes[&id];
        if node.state != State::Stopped && self.cluster.process(id).has_exited() {
            if let State::Stopping { restart_after } = node.state {
                node.starts_at = node.starts_at.or(restart_after.map(|after| now + after));
            } else {
                self.applied.exited.insert(id);
                // The exit is a result of the run, so later waits must not fail because of it.
                self.cluster.process(id).is_ending = true;
            }
            node.state = State::Stopped;
        }

        let is_stopped = node.state == State::Stopped;
        if node.paused_until.is_some_and(|end| end <= now) {
            node.paused_until = None;
            if !is_stopped {
                self.act(Action::Resume, id)?;
            }
        }

        let may_start = is_stopped && node.paused_until.is_none();
        if may_start && node.starts_at.is_some_and(|at| at <= now) {
            node.starts_at = None;
            node.state = State::Running;
            if node.gets_empty_disk {
                node.gets_empty_disk = false;
                self.act(Action::LoseDisk, id)?;
            }
            self.act(Action::Start, id)?;
        }
        *self.node(id) = node;
        Ok(())
    }

    /// Starts a fault, and schedules its end for [`Self::poll`].
    fn apply(&mut self, index: usize, fault: &FaultSpec) -> Result<()> {
        let plan = self.cluster.plan;
        let at = fault.schedule.at.as_millis();
        let end = at + fault.effect.active_time().as_millis();

        match fault.effect {
            FaultEffect::Admin(ref command) => self.administer(index, command),
            FaultEffect::Controller(how, _) => {
                // A new process should be ready when the outage ends.
                let starts_at = end.saturating_sub(self.cluster.startup.controller_ms);
                let id = plan.controller;
                if self.node(id).state == State::Stopped {
                    self.node(id).starts_at = self.node(id).starts_at.max(Some(starts_at));
                    Ok(())
                } else if how == FailoverCause::Pause {
                    self.pause(id, end)
                } else {
                    self.kill(id, Some(starts_at))
                }
            }
            FaultEffect::Mirror { how, .. } => {
                let id = plan.mirror.expect("the scenario has a mirror");
                match how {
                    _ if self.node(id).state == State::Stopped => self.skip(index),
                    MirrorStop::Crash => self.kill(id, Some(end)),
                    MirrorStop::Graceful => {
                        self.node(id).starts_at = Some(end);
                        self.terminate(id, None)
                    }
                }
            }
            FaultEffect::Brokers(
                Target::One(broker),
                ref how @ (BrokerFault::Pause(_) | BrokerFault::Stop(..)),
            ) => self.apply_to_broker(index, broker, how, end),
            FaultEffect::Restarts(Target::One(BrokerRef::Id(id)), how) => {
                self.replace(index, at, id, how)
            }
            // The proxies and the cards apply the others.
            _ => Ok(()),
        }
    }

    /// Pauses or stops a broker until `end`. A stop without a restart time is final.
    fn apply_to_broker(
        &mut self,
        index: usize,
        broker: BrokerRef,
        fault: &BrokerFault,
        end: u64,
    ) -> Result<()> {
        let id = match broker {
            BrokerRef::Id(id) => id,
            BrokerRef::LeaderOf { topic, partition } => {
                self.metadata((topic, partition))?.latest_leader().broker
            }
            BrokerRef::Subject | BrokerRef::Random => {
                unreachable!("the plan replaces or refuses these roles")
            }
        };
        let state = self.node(id).state;
        let loses_disk = matches!(fault, BrokerFault::Stop(Stop::DiskLoss, _));
        if state == State::Stopped && !loses_disk {
            return self.skip(index);
        }

        self.applied.brokers.insert(index, id);
        match fault {
            BrokerFault::Stop(Stop::DiskLoss, after) if state == State::Stopped => {
                self.node(id).starts_at = after.is_some().then_some(end);
                self.act(Action::LoseDisk, id)
            }
            BrokerFault::Pause(_) => self.pause(id, end),
            BrokerFault::Stop(Stop::Crash, after) => self.kill(id, after.is_some().then_some(end)),
            BrokerFault::Stop(Stop::DiskLoss, after) => {
                self.kill(id, after.is_some().then_some(end))?;
                self.act(Action::LoseDisk, id)
            }
            BrokerFault::Stop(Stop::Shutdown, after) if state == State::Running => {
                self.terminate(id, after.map(|after| after.as_millis()))
            }
            _ => self.skip(index),
        }
    }

    /// Stops a broker unless it is down, and starts it with an empty disk. The plan accepts no other restart.
    fn replace(&mut self, index: usize, at: u64, id: i32, how: Restart) -> Result<()> {
        self.applied.brokers.insert(index, id);
        let node = self.node(id);
        let after = how.after.as_millis();
        node.gets_empty_disk = true;
        match node.state {
            State::Stopped => node.starts_at = Some(at + after),
            _ if how.crashes => self.kill(id, Some(at + after))?,
            _ => self.terminate(id, Some(after))?,
        }
        Ok(())
    }

    /// Pauses a node until `end`, or prolongs its current pause.
    fn pause(&mut self, id: i32, end: u64) -> Result<()> {
        let earlier = self.node(id).paused_until;
        self.node(id).paused_until = earlier.max(Some(end));
        match earlier {
            Some(_) => Ok(()),
            None => self.act(Action::Pause, id),
        }
    }

    /// Sends SIGKILL. Without `starts_at`, the node stays down.
    fn kill(&mut self, id: i32, starts_at: Option<u64>) -> Result<()> {
        let node = self.node(id);
        node.state = State::Stopped;
        node.starts_at = starts_at;
        self.act(Action::Kill, id)
    }

    /// Sends SIGTERM. The node starts again at its `starts_at`, or else `restart_after` ms after its exit, or never.
    fn terminate(&mut self, id: i32, restart_after: Option<u64>) -> Result<()> {
        self.node(id).state = State::Stopping { restart_after };
        self.act(Action::Terminate, id)
    }

    /// Reads the current leader and replicas of a partition from the nodes' logs.
    fn metadata(&self, target: PartitionRef) -> Result<PartitionMetadata> {
        let plan = self.cluster.plan;
        let logs = self.cluster.read_logs()?;
        let partition = plan.partitions.iter().position(|other| *other == target);
        let partition = partition.expect("a fault names a partition that exists");

        // `plan.rs` rejects the faults that need this with ZooKeeper.
        let no_time_limit = i64::MAX;
        Ok(PartitionMetadata::from_kraft(
            plan,
            partition,
            &logs,
            no_time_limit,
        ))
    }

    /// Sends the commands of an admin action to `OperatorClients.java`.
    fn administer(&mut self, index: usize, request: &OperatorCommand) -> Result<()> {
        let plan = self.cluster.plan;
        let controller = self.nodes[&plan.controller];
        if controller.state == State::Stopped || controller.paused_until.is_some() {
            return self.skip(index);
        }

        let command = |action: &str, (topic, partition): PartitionRef, numbers: &[i32]| {
            let numbers: String = numbers.iter().map(|number| format!(" {number}")).collect();
            let topic = &plan.spec.topics[topic].name;
            format!("{index} {action} {topic} {partition}{numbers}")
        };

        let line = match *request {
            OperatorCommand::Reassign(ref moves) => {
                for (&partition, replicas) in &moves.targets {
                    self.clients
                        .command(&command("reassign", partition, replicas))?;
                }
                return Ok(());
            }
            OperatorCommand::CancelReassignment(partition) => command("cancel", partition, &[]),
            OperatorCommand::Elect(ref partitions, how) => {
                let action = match how {
                    ManualElection::Preferred => "elect-preferred",
                    ManualElection::Unclean => "elect-unclean",
                };
                for &partition in partitions {
                    self.clients.command(&command(action, partition, &[]))?;
                }
                return Ok(());
            }
            // Every command names a partition, but this one only uses its topic.
            OperatorCommand::SetMinIsr(topic, value) => {
                command("set-min-isr", (topic, 0), &[value as i32])
            }
            // Kafka elects only the preferred replica, so the operator first moves `leader` to the front.
            OperatorCommand::PreferLeader(partition, leader) => {
                let mut state = self.metadata(partition)?.state().clone();
                if state.removing.contains(&leader) {
                    return self.skip(index);
                }
                state.replicas.sort_by_key(|replica| *replica != leader);
                self.clients
                    .command(&command("reassign", partition, &state.replicas))?;
                command("elect-preferred", partition, &[])
            }
        };
        self.clients.command(&line)
    }
}
