//! Passes end offsets to the formulas that compute a mirror's lag.
//!
//! A *meter* holds the state of one formula for one partition. It gets the end offset of the source from
//! a poll, or from a separate request. An *empty poll* returns no records of the partition. Of consecutive
//! empty polls, only the first is passed on immediately. The last waits until the meters are needed.

use super::MirrorPartition;
use crate::clients::mirror::MirrorClients;
use crate::engine::SimTime;
use crate::event::reader::MirrorEvent;
use crate::spec::Node;
use isrlab_protocol::Offset;
use isrlab_protocol::mirror::{MirrorFormula, OffsetReading};

/// Returns an end offset together with the time at which it was read.
pub(super) fn reading(offset: Offset, at: SimTime) -> OffsetReading {
    OffsetReading {
        offset,
        at: at.into(),
    }
}

impl MirrorPartition {
    /// Passes the offsets from the task's position up to `end` to the task, and the poll to every
    /// formula. `log_end` is the end offset in the response.
    pub(super) fn take_poll(
        &mut self,
        end: Offset,
        log_end: OffsetReading,
        clients: &mut MirrorClients<'_>,
    ) {
        let records = (self.task.position()..end).filter(|&offset| !self.gaps.contains(offset));
        let first_and_last = records.clone().next().zip(records.clone().next_back());
        self.task.polled(records, end);

        let was_used = self
            .meters
            .each_mut()
            .map(|meter| meter.polled(log_end, first_and_last));
        let event = MirrorEvent::EndOffsetRead {
            end: log_end.offset,
            is_poll: true,
            was_used,
        };
        self.emit(event, clients);
    }

    /// Stores the time of a poll without records. Returns whether it can change a lag.
    pub(crate) fn on_empty_poll(&mut self, read_at: SimTime) -> bool {
        self.empty_poll_at = Some(read_at);
        let was_idle = self.is_idle;
        self.is_idle = true;
        !was_idle
    }

    /// Applies `empty_poll_at`. Call it before the state of the formulas is read or changed.
    pub(crate) fn take_empty_poll(&mut self, clients: &mut MirrorClients<'_>) {
        if let Some(at) = self.empty_poll_at.take() {
            // The leader had no more records, so its end offset was the task's position.
            let end = self.task.position();
            self.take_poll(end, reading(end, at), clients);
        }
    }

    /// Requests the source's end offset; `None` if no leader responds. Without a `client`, the
    /// request comes from a monitoring tool, which no fault cuts off.
    pub(crate) fn read_end(
        &self,
        client: Option<&Node>,
        clients: &MirrorClients<'_>,
    ) -> Option<OffsetReading> {
        let view = clients.cx.view();
        let (leader, log) = view.latest_leader(self.source);
        let responds = view.serves_as_leader(leader)
            && client.is_none_or(|node| view.network.reaches(node.clone(), leader.broker));
        if !responds {
            return None;
        }

        // The offsets of a recreated source count from `source_base`.
        let source_end = (log.high_watermark - self.source_base).max(0);
        Some(reading(source_end, clients.cx.now))
    }

    /// Passes an end offset to the formula that requested it.
    pub(crate) fn on_sampled(
        &mut self,
        end: OffsetReading,
        formula: MirrorFormula,
        clients: &mut MirrorClients<'_>,
    ) {
        let now = clients.cx.now.into();
        let was_used = self.meters.each_mut().map(|meter| {
            if meter.formula() == formula {
                meter.sampled(end, now)
            } else {
                false
            }
        });

        let event = MirrorEvent::EndOffsetRead {
            end: end.offset,
            is_poll: false,
            was_used,
        };
        self.emit(event, clients);
    }

    /// Computes the lag by the formula `flushed`, and frees the timestamps of copied records.
    pub(crate) fn refresh(&mut self, clients: &mut MirrorClients<'_>) {
        if let Some(end) = self.read_end(None, clients) {
            self.on_sampled(end, MirrorFormula::Flushed, clients);
        }
        if let Some(timestamps) = clients.timestamps(self.stream) {
            timestamps.release(self.first_needed(), self.in_flight().start);
        }
    }
}
