//! The true backlog of a mirror's partition.
//!
//! A mirror's task copies records from a *source* to a *target*. A *flush* stores the offset after which a restarted
//! task resumes. The task then copies the later records again. That is a *setback*: the backlog rises without new
//! records.

use std::ops::Range;

use super::backlog::Backlog;
use crate::event::reader::MirrorEvent;
use crate::spec::Gaps;
use crate::view::View;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::properties::lag::ReaderProgress;

/// The records of one partition that a mirror has copied.
#[derive(Clone, Debug)]
pub(crate) struct MirrorProgress {
    pub source: PartitionIndex,
    /// The offset of the simulated log that is offset 0 of the source.
    base: Offset,
    pub backlog: Backlog,
    /// The times that copied records returned to the backlog.
    pub setbacks: u64,
    /// The number of records that the target has acknowledged, with repeated ones.
    pub acknowledged: u64,
    /// The last offset that the callbacks of the current batch have acknowledged in order.
    last_in_order: Option<Offset>,
    /// Whether the source has replaced any of its records.
    has_replaced: bool,
}

impl MirrorProgress {
    /// The mirror starts at the offset `first`, and never copies the records before it.
    pub(crate) fn new(source: PartitionIndex, gaps: Gaps, first: Offset) -> Self {
        let mut backlog = Backlog::new(gaps);
        if first > 0 {
            backlog.remove(0..first);
        }

        MirrorProgress {
            source,
            base: 0,
            backlog,
            setbacks: 0,
            acknowledged: 0,
            last_in_order: None,
            has_replaced: false,
        }
    }

    /// Returns the source offsets of the committed records.
    fn log(&self, view: &View<'_>) -> Range<Offset> {
        let log = view.committed(self.source);
        (log.start - self.base).max(0)..(log.end - self.base).max(0)
    }

    /// Returns the number of committed records that the task has to copy, or to copy again.
    pub(crate) fn backlog(&self, view: &View<'_>) -> i64 {
        self.backlog.backlog_in(self.log(view))
    }

    /// Handles a step of the task. It would resume after `flushed_offset`.
    #[inline]
    pub(crate) fn on_event(&mut self, event: &MirrorEvent, flushed_offset: Option<Offset>) {
        match *event {
            MirrorEvent::Stopped => {
                self.restore_from(flushed_offset.map_or(0, |flushed| flushed + 1))
            }
            MirrorEvent::Recreated(base) => self.base = base,
            MirrorEvent::Replaced(offset) => {
                self.restore_from(offset);
                self.has_replaced = true;
            }

            MirrorEvent::Skipped { ref offsets, .. } => self.backlog.remove(offsets.clone()),
            MirrorEvent::Acknowledged {
                offset,
                is_oldest,
                is_replaced,
            } => {
                self.acknowledged += 1;
                if !is_replaced {
                    self.backlog.remove(offset..offset + 1);
                    if is_oldest {
                        self.last_in_order = Some(offset);
                    }
                }
            }

            MirrorEvent::MayCommit => {
                // A new log can grow past the task's position unnoticed. The task will never copy those
                // records, so the history checker counts them as skipped.
                let last_in_order = self.last_in_order.take();
                if self.has_replaced
                    && let Some(offset) = last_in_order
                {
                    self.backlog.remove(0..offset + 1);
                }
            }
            MirrorEvent::Started | MirrorEvent::EndOffsetRead { .. } => {}
        }
    }

    /// Puts the records from `offset` on back into the backlog. That is a setback if any was already copied.
    fn restore_from(&mut self, offset: Offset) {
        if self.backlog.finished().any(|copied| copied.end > offset) {
            self.setbacks += 1;
        }
        self.backlog.restore_from(offset);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_returns_the_records_after_the_flushed_offset_to_the_backlog() {
        let mut progress = MirrorProgress::new(PartitionIndex(0), Gaps(None), 0);
        for offset in 0..5 {
            let acknowledged = MirrorEvent::Acknowledged {
                offset,
                is_oldest: true,
                is_replaced: false,
            };
            progress.on_event(&acknowledged, None);
        }

        progress.on_event(&MirrorEvent::Stopped, Some(4));
        assert_eq!(
            (progress.backlog.backlog_in(0..8), progress.setbacks),
            (3, 0)
        );
        progress.on_event(&MirrorEvent::Stopped, Some(1));
        assert_eq!(
            (progress.backlog.backlog_in(0..8), progress.setbacks),
            (6, 1)
        );
    }
}
