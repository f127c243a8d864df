//! The periodic retention check (`LogManager.cleanupLogs`).
//!
//! Each check moves the log start offsets past the expired segments, which `node::retention` finds.
//!
//! If clocks can be wrong, a partition has two sets of segments. The *actual* ones decide what is deleted.
//! The *ideal* ones have correct timestamps, and say what is *due*. The difference shows which records
//! are deleted early or kept late.

use super::{Broker, BrokerTimer, Replica};
use crate::Offset;
use crate::log::Span;
use crate::node::{Context, LargestTimestamp, NodeEvent, ProduceBatch, clock_ms};
use crate::properties::retention::DatedBatch;
use crate::time::{SimDuration, SimTime};
use crate::timestamp::NO_TIMESTAMP;

/// The time from loading the logs to the first check (`log.initial.task.delay.ms`).
pub(super) const FIRST_CHECK_DELAY: SimDuration = SimDuration::from_secs(30);

/// The deletion that a leader reports.
#[derive(Clone, Copy)]
pub(super) enum Deletion {
    /// A retention check has chosen this log start offset.
    ByCheck { new_start: Offset },
    /// A new leader has deleted the records below its log start offset while it followed.
    AsFollower,
}

impl Broker {
    /// Schedules the next retention check, unless none of the broker's partitions has a retention limit.
    pub(super) fn schedule_cleanup(&self, at: SimTime, cx: &mut Context<'_>) {
        let has_limit = |replica: &Replica| cx.arena.segments.contains_key(&replica.partition);
        if self.replicas.iter().any(has_limit) {
            self.set_timer(at, BrokerTimer::Cleanup, cx);
        }
    }

    /// Deletes the expired segments of all replicas, and schedules the next check.
    pub(super) fn clean_up_logs(&mut self, cx: &mut Context<'_>) {
        for index in self.indices() {
            let replica = &self.replicas[index];
            let Some(segments) = cx.arena.segments.get(&replica.partition) else {
                continue;
            };

            let old_start = replica.log_start;
            let now = cx.clock();
            let records = &cx.arena.records;
            let clock = if cx.config.profile.has_time_index {
                cx.effects.wall_clock()
            } else {
                now
            };
            let start = segments
                .actual
                .start_after_check(replica, old_start, clock, now, records);

            // This comes first, because a leader's deletion drops the times of the records.
            replica.verify_recent_kept(start, clock, cx);
            if replica.state.is_leading() {
                replica.report_deletion(Deletion::ByCheck { new_start: start }, cx);
            }
            if start > old_start {
                self.activate_readers(index, cx);
                self.replicas[index].log_start = start;
                cx.emit(NodeEvent::LogStartMoved(self.replicas[index].partition));
                self.replicas[index].verify_retention(cx);
            }
        }

        self.schedule_cleanup(cx.now + cx.config.settings.log_retention_check_interval, cx);
    }
}

impl Replica {
    /// Moves a follower's log start offset to its leader's, but not past its own high watermark.
    #[inline]
    pub(super) fn follow_log_start(&mut self, start: Offset) {
        self.log_start = self.log_start.max(start.min(self.state.high_watermark()));
    }

    /// Adds the next batch of a leader to its segments. `largest_timestamp` is from `Effects::check_timestamps`.
    #[inline]
    pub(super) fn extend_segments(
        &self,
        batch: &ProduceBatch,
        largest_timestamp: Option<LargestTimestamp>,
        cx: &mut Context<'_>,
    ) {
        let Some(segments) = cx.arena.segments.get_mut(&self.partition) else {
            return;
        };

        let (stored, correct) = match largest_timestamp {
            _ if !cx.config.profile.has_time_index => (NO_TIMESTAMP, NO_TIMESTAMP),
            Some(largest_timestamp) => (largest_timestamp.stored, largest_timestamp.correct),
            // No clocks are simulated, so the timestamp is correct.
            None => (clock_ms(batch.created), clock_ms(batch.created)),
        };

        let now = clock_ms(cx.now);
        let records = &cx.arena.records;
        let begins_segment = segments.actual.append(self, batch, stored, now, records);
        if let Some(ideal) = &mut segments.ideal {
            ideal.append(self, batch, correct, now, records);
        }

        let start = self.state.log_end_offset();
        let end = start + Offset::from(batch.records);
        let dated = DatedBatch {
            span: Span {
                stint: self.stint,
                start,
                end,
            },
            time: if cx.config.profile.has_time_index {
                stored
            } else {
                now
            },
        };
        if begins_segment {
            segments.youngest.begin_segment(dated);
        } else {
            segments.youngest.extend_segment(dated);
        }
    }

    /// Drops the segments that a leader deletes, and reports their records.
    pub(super) fn report_deletion(&self, deletion: Deletion, cx: &mut Context<'_>) {
        let partition = self.partition;
        let now = cx.clock();
        let records = &cx.arena.records;
        let Some(segments) = cx.arena.segments.get_mut(&partition) else {
            return;
        };

        let is_check = matches!(deletion, Deletion::ByCheck { .. });
        let start = match deletion {
            Deletion::ByCheck { new_start } => new_start,
            Deletion::AsFollower => self.log_start,
        };
        // The records that DeleteRecords has removed do not count as expired.
        let requested_start = segments.requested_start.min(self.log_start);
        // A wrong timestamp can roll a segment sooner. If that then expires on time, it is not early.
        let first_recent = segments
            .actual
            .first_recent(self, requested_start..start, now, records);
        let deleted = segments
            .actual
            .delete(self, requested_start..start, records);

        if let Some(ideal) = &mut segments.ideal {
            let correct_clock = now;
            let mut ideal_start =
                ideal.start_after_check(self, requested_start, correct_clock, now, records);
            // Only a check can keep records late.
            if !is_check {
                ideal_start = ideal_start.min(start);
            }
            let due = ideal.delete(self, requested_start..ideal_start, records);

            // The records between the two starts are early if the actual start is ahead, and late if it is
            // behind. Those that an earlier call has counted are left out.
            let first_early = deleted.start.max(ideal_start).max(first_recent);
            let first_late = due.start.max(start);
            cx.effects.emit(NodeEvent::RetentionSkewed {
                partition,
                early: (start - first_early).max(0) as u64,
                late: (ideal_start - first_late).max(0) as u64,
                due: (due.end - due.start).max(0) as u64,
                has_checked: is_check && self.log_start < self.state.high_watermark(),
            });
        }

        if !deleted.is_empty() {
            for run in records.history.runs(self.stint, deleted.end) {
                segments.youngest.forget(run);
            }
            for span in records.history.spans(self.stint, deleted) {
                cx.emit(NodeEvent::Expired(partition, span));
            }
        }
    }
}
