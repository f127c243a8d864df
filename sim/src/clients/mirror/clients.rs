//! The consumer and the producer of a mirror's task.

use crate::clients::ClientContext;
use crate::clients::producer::ProducerApplication;
use crate::event::Stream;
use crate::timestamps::MirrorTimestamps;
use isrlab_protocol::node::Consumer;

/// The clients that a mirror's handler drives, and the context that they need.
pub(crate) struct MirrorClients<'a> {
    /// Reads the source partitions.
    pub consumer: &'a mut Consumer,
    /// Writes the copies to the target partitions.
    pub producer: &'a mut ProducerApplication,
    pub cx: ClientContext<'a>,
}

impl MirrorClients<'_> {
    /// Returns the timestamps of a stream; `None` if they are not simulated.
    pub(super) fn timestamps(&mut self, stream: Stream) -> Option<&mut MirrorTimestamps> {
        self.cx.environment.timestamps.as_mut()?.of_mirror(stream)
    }
}
