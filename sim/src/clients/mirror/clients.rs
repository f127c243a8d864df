//! The consumer and the producer of a mirror's task.

use crate::clients::producer::{Producer, ProducerContext};
use crate::engine::SimTime;
use crate::event::{RecordEvent, Stream};
use crate::hardware::scheduled::NodeId;
use crate::protocol::node::{Broker, Config, Consumer};
use crate::timestamps::MirrorTimestamps;
use crate::view::View;

/// The clients that a mirror's handler drives, and the context that they need.
pub(crate) struct MirrorClients<'a> {
    pub consumer: &'a mut Consumer,
    pub producer: &'a mut Producer,
    pub brokers: &'a [Broker],
    pub config: &'a Config,
    pub cx: ProducerContext<'a>,
}

impl MirrorClients<'_> {
    pub(super) fn now(&self) -> SimTime {
        self.cx.environment.scheduler.now()
    }

    pub(super) fn view(&self) -> View<'_> {
        self.cx
            .environment
            .view(self.config, self.cx.arena, self.brokers)
    }

    /// Lets the consumer, whose index is `id`, fetch once.
    pub(super) fn poll(&mut self, id: u32) {
        let effects =
            self.cx
                .environment
                .effects(NodeId::Consumer(id), self.config, self.cx.observer);
        effects.call(self.cx.arena, |cx| self.consumer.poll(cx));
    }

    /// Returns the timestamps of a stream; `None` if they are not simulated.
    pub(super) fn timestamps(&mut self, stream: Stream) -> Option<&mut MirrorTimestamps> {
        self.cx.environment.timestamps.as_mut()?.of_mirror(stream)
    }

    pub(super) fn emit(&mut self, event: RecordEvent) {
        self.cx.observer.emit(self.now(), event);
    }
}
