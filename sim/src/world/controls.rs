//! Lets the faults act on the cluster: pauses and kills processes, and holds back metadata.

use super::{Cluster, view};
use crate::clients::{MirrorClients, MirrorTask, ShareGroup};
use crate::engine::{SimDuration, Streams};
use crate::environment::Environment;
use crate::event::{self, BrokerChangeKind, Observer};
use crate::faults::{Faults, Injector, State, World};
use crate::hardware::network::{Envelope, MessageId, Peer};
use crate::hardware::scheduled::Scheduled;
use crate::spec::{FailoverCause, FaultSpec, Stop};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::broker::Disk;
use isrlab_protocol::node::{Broker, ConnectionId, Context, ControllerNode, NodeEvent};

// After a pause, a broker's threads wake up at different times (see `Controls::race_with_check`). These constants give
// the times in steps of up to `wake.time`. They are fitted to real runs; see `kafka/validation/races`.
/// The number of random steps before a resumed broker reads from a client's connection.
const CLIENT_WAKE_STEPS: u32 = 1;
/// The number of random steps before a resumed broker reads from a follower's connection.
const FOLLOWER_WAKE_STEPS: u32 = 2;
/// The time that a resumed broker needs to check the ISRs of all its partitions, as a multiple of `wake.time`.
const LATE_CHECK_STEPS: u64 = 2;

/// The cluster and its observer, lent to the faults for one event.
pub(super) struct Controls<'a> {
    cluster: &'a mut Cluster,
    observer: &'a mut dyn Observer,
}

impl Cluster {
    pub(super) fn injector<'a>(
        &'a mut self,
        observer: &'a mut dyn Observer,
    ) -> Injector<Controls<'a>> {
        let cluster = self;
        Injector::new(Controls { cluster, observer })
    }
}

impl World for Controls<'_> {
    fn state(&self) -> State<'_> {
        State {
            now: self.cluster.now(),
            is_settling: self.cluster.is_settling,
            spec: &self.cluster.spec,
            view: *view!(self.cluster),
            controller: &self.cluster.controller,
        }
    }

    fn parts(&mut self) -> (&mut Faults, &mut Environment) {
        (&mut self.cluster.faults, &mut self.cluster.environment)
    }

    fn observer(&mut self) -> &mut dyn Observer {
        self.observer
    }

    fn broker<T>(
        &mut self,
        index: BrokerIndex,
        handler: impl FnOnce(&mut Broker, &mut Context<'_>) -> T,
    ) -> T {
        self.cluster.broker(index, self.observer, handler)
    }

    fn controller<T>(
        &mut self,
        handler: impl FnOnce(&mut ControllerNode, &mut Context<'_>) -> T,
    ) -> T {
        self.cluster.controller(self.observer, handler)
    }

    fn mirror<T>(
        &mut self,
        task: usize,
        handler: impl FnOnce(&mut MirrorTask, &mut MirrorClients<'_>) -> T,
    ) -> T {
        self.cluster.mirror(task, self.observer, handler)
    }

    fn share_group(&mut self, index: usize) -> &mut ShareGroup {
        &mut self.cluster.share_groups[index]
    }

    fn pause(&mut self, fault: u32, broker: BrokerIndex) {
        self.cluster.may_defer = true;
        if self.cluster.environment.machines[broker].pause(fault) {
            self.emit_process_event(broker, BrokerChangeKind::Paused);
        }
    }

    fn resume(&mut self, fault: u32, broker: BrokerIndex) {
        if !self.cluster.environment.machines[broker].resume(fault) {
            return;
        }
        self.emit_process_event(broker, BrokerChangeKind::Resumed);

        // Merge the ISR checks (Kafka's `isr-expiration` task) that were missed during the pause into a single check.
        // It runs first if `wake.time` is 0, and otherwise races with the waiting requests.
        let check = Scheduled::IsrCheck(broker);
        let deferred = &mut self.cluster.environment.machines[broker].deferred;
        if deferred.contains(&check) {
            deferred.retain(|&event| event != check);
            if self.cluster.config.settings.wake_time.is_zero() {
                deferred.push_front(check);
            } else {
                self.race_with_check(broker);
            }
        }

        while let Some(event) = self.cluster.environment.machines[broker]
            .deferred
            .pop_front()
        {
            self.cluster.dispatch(&event, self.observer);
        }
        self.cluster.quorum(self.observer).resume_replica(broker);
    }

    fn crash(
        &mut self,
        broker: BrokerIndex,
        how: Stop,
        disk: Disk<'_>,
        restart_after: Option<SimDuration>,
    ) -> bool {
        let cluster = &mut *self.cluster;

        // A machine without power cannot close its connections, so its peers get the TCP resets only when it starts
        // again.
        let node = &cluster.brokers[broker];
        let loses_power =
            matches!(how, Stop::PowerLoss(_)) && (node.has_process() || node.may_be_unflushed());
        if loses_power {
            cluster.environment.machines[broker]
                .resets
                .get_or_insert_default();
        }
        let was_running = cluster.broker(broker, self.observer, |node, cx| {
            node.crash(disk, restart_after, cx)
        });
        let loses_disk = how == Stop::DiskLoss;
        if loses_disk {
            cluster.quorum(self.observer).replace_raft_disk(broker);
        }

        // Deliver the pending notifications of closed connections. They only free the simulator's state and are not
        // real network traffic, so hide them from the observer. It must still see what the voters do.
        if loses_power {
            if cluster.voters.exist() {
                cluster.quorum(self.observer).on_broker_stopped(broker);
            }
            cluster.deliver_notifications(&mut event::NoObserver);
        }
        was_running || loses_power || loses_disk
    }

    fn replace_disk(&mut self, broker: BrokerIndex) {
        self.broker(broker, Broker::replace_disk);
        self.cluster.quorum(self.observer).replace_raft_disk(broker);
    }

    fn stop_controller(&mut self, cause: FailoverCause, length: SimDuration) -> bool {
        self.cluster.stop_controller(cause, length, self.observer)
    }

    fn start_controller(&mut self) {
        self.cluster.start_controller(self.observer);
    }

    fn hold_metadata(&mut self, fault: u32, broker: BrokerIndex) {
        self.cluster.controller.hold_metadata(broker, fault);
    }

    fn release_metadata(&mut self, fault: u32, broker: BrokerIndex) {
        let cluster = &mut *self.cluster;
        let now = cluster.now();
        let other_delays = cluster.controller.release_metadata(broker, fault);

        // If several metadata delays of this broker end now, only the last delay delivers the metadata.
        let ends_now = |&other: &u32| cluster.faults.ends_at(other, broker, now);
        if other_delays.iter().any(ends_now) {
            return;
        }

        if view!(cluster).is_responsive(broker)
            && let Some(message) = cluster.controller.push_metadata(broker, &cluster.config)
        {
            let envelope = Envelope::response(ConnectionId::to_controller(broker), message);
            cluster.deliver_directly(envelope, self.observer);
        }

        cluster.controller(self.observer, |node, cx| node.run_tasks(cx));
    }

    fn refresh_producers(&mut self, broker: BrokerIndex) -> bool {
        let version = self.cluster.brokers[broker].metadata_version();
        for producer in &mut self.cluster.producers {
            producer.client.set_metadata(version);
        }
        !self.cluster.producers.is_empty()
    }

    fn apply_to_voters(&mut self, fault: &FaultSpec) -> bool {
        self.cluster.quorum(self.observer).apply_to_voters(fault)
    }

    fn check_quorum(&mut self) {
        self.cluster.check_quorum(self.observer);
    }

    fn retry_controller(&mut self) {
        if self.cluster.host.is_some() {
            self.cluster.retry_controller();
        }
    }

    fn arrive(&mut self, message: MessageId) {
        self.cluster
            .arrive(&Scheduled::Deliver(message), self.observer);
    }

    fn propagate(&mut self) {
        self.cluster.propagate(self.observer);
    }

    fn measure_lags(&mut self) {
        self.cluster.measure_lags();
    }

    fn check_invariants(&mut self) {
        self.cluster.check_invariants();
    }
}

impl Controls<'_> {
    /// Reports a change of a broker's process, as if the broker had emitted it.
    fn emit_process_event(&mut self, broker: BrokerIndex, kind: BrokerChangeKind) {
        self.broker(broker, |_, cx| {
            cx.effects.emit(NodeEvent::Process(broker, kind))
        });
        self.propagate();
    }

    /// Schedules the race between a resumed broker's overdue ISR check and the requests that wait on its connections.
    ///
    /// The delays are sums of random steps, each up to `wake.time` long. The ISR check begins after one step, at a
    /// random partition. The broker reads from each connection after [`CLIENT_WAKE_STEPS`] or [`FOLLOWER_WAKE_STEPS`]
    /// steps.
    fn race_with_check(&mut self, broker: BrokerIndex) {
        let now = self.cluster.now();
        let wake_time = self.cluster.config.settings.wake_time;
        let environment = &mut self.cluster.environment;
        let machine = &mut environment.machines[broker];
        let scheduler = &mut environment.scheduler;

        let count = self.cluster.brokers[broker].replicas().len() as u64;
        let start = now + machine.races.duration_up_to(wake_time);
        let first = machine.races.below(count.max(1));
        for rank in 0..count {
            let check = Scheduled::LateCheck(broker, ((first + rank) % count) as u32);
            scheduler.schedule(start + wake_time * LATE_CHECK_STEPS * rank / count, check);
        }

        // Each client has its own random stream, so adding a client does not change the delays of other clients.
        let streams = Streams::new(machine.races.next_u64());
        let links = environment.network.links();
        for (connection, link) in links.filter(|(_, link)| link.broker == broker) {
            let steps = match link.peer {
                Peer::Controller | Peer::Raft(..) | Peer::Voter(_) => continue,
                Peer::Fetcher(..) => FOLLOWER_WAKE_STEPS,
                _ => CLIENT_WAKE_STEPS,
            };
            let [client, _server] = &*link.ends;
            let mut stream = streams.stream(&client.to_string(), "wake time");
            let delay: SimDuration = (0..steps).map(|_| stream.duration_up_to(wake_time)).sum();
            // The link's messages wait in this queue until `Wake`.
            machine.asleep.entry(connection).or_default();
            scheduler.schedule(now + delay, Scheduled::Wake(broker, connection));
        }
    }
}
