//! The consumer and the producer of a mirror's task.

use std::ops::Range;

use crate::cluster::event::NodeId;
use crate::cluster::producer::{Producer, ProducerContext};
use crate::cluster::timestamps::MirrorTimestamps;
use crate::engine::SimTime;
use crate::history::{RecordEvent, Stream};
use crate::protocol::Offset;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::node::{Broker, Config, Consumer};

/// The clients that a mirror's handler drives, and the context that they need.
pub(in crate::cluster) struct MirrorClients<'a> {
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

    /// Returns the readable offsets of a partition's latest leader, and whether that is reachable.
    /// Only measurements use this. The task learns about the source from its consumer.
    pub(super) fn log_of(&self, partition: PartitionIndex) -> (Range<Offset>, bool) {
        let (environment, monitor) = (&self.cx.environment, &self.cx.environment.monitor);
        let view = &environment.view(self.config, self.cx.arena, self.brokers);
        let (leader, log) = monitor.latest_leader(view, partition);
        let offsets = view.replica_on(leader).log_start_offset()..log.high_watermark;
        (offsets, monitor.reachable_leader(view, partition).is_ok())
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
