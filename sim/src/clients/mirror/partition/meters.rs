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

/// The number of equal readings after which a further one changes nothing but its time. The first computes the lags,
/// and the second shows that they have not risen.
const READINGS_UNTIL_REPEAT: u8 = 2;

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

    /// Handles a step of the task, which can change the result of the next readings.
    pub(super) fn on_step(&mut self) {
        self.quiet_polls = 0;
        self.on_log_changed();
    }

    /// Handles a change of the source's log or leader, which the next checks will read.
    pub(crate) fn on_log_changed(&mut self) {
        self.quiet_checks = 0;
    }

    /// Whether a further empty poll would only repeat the last one.
    pub(crate) fn repeats_polls(&self) -> bool {
        self.quiet_polls >= READINGS_UNTIL_REPEAT
    }

    /// Whether a further check of the lags would only repeat the last one.
    pub(crate) fn repeats_checks(&self) -> bool {
        self.quiet_checks >= READINGS_UNTIL_REPEAT
    }

    /// Handles a poll without records.
    pub(crate) fn on_empty_poll(&mut self, read_at: SimTime, clients: &mut MirrorClients<'_>) {
        self.empty_poll_at = Some(read_at);
        self.is_poll_pending = true;
        let was_idle = std::mem::replace(&mut self.is_idle, true);
        if !was_idle {
            self.take_empty_poll(clients);
        }
    }

    /// Stores the time of the last empty poll that the partition has skipped.
    pub(crate) fn catch_up_on_polls(&mut self, read_at: SimTime) {
        self.is_poll_pending |= self.empty_poll_at != Some(read_at);
        self.empty_poll_at = Some(read_at);
    }

    /// Stores the time of the last check, which the partition may have skipped.
    pub(crate) fn catch_up_on_checks(&mut self, checked_at: SimTime) {
        if let Some(end) = self.checked_end {
            let meter = &mut self.meters[MirrorFormula::Flushed as usize];
            meter.sampled(reading(end, checked_at), checked_at.into());
        }
    }

    /// Applies a pending empty poll. Call it before the state of the formulas is read or changed.
    pub(crate) fn take_empty_poll(&mut self, clients: &mut MirrorClients<'_>) {
        if std::mem::take(&mut self.is_poll_pending)
            && let Some(at) = self.empty_poll_at
        {
            self.quiet_polls = self.quiet_polls.saturating_add(1);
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
        let end = self.read_end(None, clients);
        self.checked_end = end.map(|end| end.offset);
        self.quiet_checks = self.quiet_checks.saturating_add(1);
        if let Some(end) = end {
            self.on_sampled(end, MirrorFormula::Flushed, clients);
        }
        if let Some(timestamps) = clients.timestamps(self.stream) {
            timestamps.release(self.first_needed(), self.in_flight().start);
        }
    }
}
