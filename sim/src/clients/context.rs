//! The access of a client to the rest of the simulation, while it handles one message or timer.

use crate::engine::SimTime;
use crate::environment::Environment;
use crate::event::{Event, Observer};
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::monitor::{Monitor, Reporter};
use crate::view::View;
use isrlab_protocol::node::{Arena, Broker, Config, Context};

/// Lets a producer, mirror or share group read the cluster, schedule its next steps and emit events.
pub(crate) struct ClientContext<'a> {
    pub now: SimTime,
    pub config: &'a Config,
    pub brokers: &'a [Broker],
    /// The data that all nodes share, such as the records and the versions of the metadata.
    pub arena: &'a mut Arena,
    pub environment: &'a mut Environment,
    pub observer: &'a mut dyn Observer,
}

impl ClientContext<'_> {
    /// Calls a handler of a node that is not a broker.
    #[inline]
    pub(crate) fn call<T>(
        &mut self,
        node: NodeId,
        handler: impl FnOnce(&mut Context<'_>) -> T,
    ) -> T {
        let effects = self.environment.effects(node, self.config, self.observer);
        effects.call(self.arena, handler)
    }

    /// Returns read access to the true state of the brokers and the network.
    pub(super) fn view(&self) -> View<'_> {
        View {
            config: self.config,
            history: &self.arena.records.history,
            brokers: self.brokers,
            machines: &self.environment.machines,
            network: &self.environment.network,
            leaders: &self.environment.leaders,
        }
    }

    #[inline(always)]
    pub(super) fn schedule(&mut self, at: SimTime, event: Scheduled) {
        self.environment.scheduler.schedule(at, event);
    }

    #[inline(always)]
    pub(super) fn emit<'e>(&mut self, event: impl Into<Event<'e>>) {
        self.observer.emit(self.now, event);
    }

    /// Whether the observer wants the events that only a trace of messages needs.
    #[inline]
    pub(super) fn is_traced(&self) -> bool {
        self.environment.monitor.tracker().interest.messages
    }

    /// Emits an event that only a trace of messages needs.
    #[inline]
    pub(super) fn trace(&mut self, event: Event<'_>) {
        if self.is_traced() {
            self.emit(event);
        }
    }

    /// Reports something to the monitor. A client must not read from it.
    #[inline(always)]
    pub(crate) fn report(&mut self, report: impl FnOnce(&mut Monitor, &mut Reporter<'_>)) {
        let out = &mut Reporter {
            config: self.config,
            now: self.now,
            observer: self.observer,
        };
        report(&mut self.environment.monitor, out);
    }
}
