//! The periodic retention check (`LogManager.cleanupLogs`).
//!
//! Only leaders delete. Followers take the log start offset from their fetch responses.

use super::{Broker, BrokerTimer, Replica};
use crate::Offset;
use crate::node::{Context, Event};
use crate::time::{SimDuration, SimTime};

/// The time from loading the logs to the first check (`log.initial.task.delay.ms`).
pub(super) const FIRST_CHECK_DELAY: SimDuration = SimDuration::from_secs(30);

impl Broker {
    /// Sets the timer, unless none of its partitions has a retention limit.
    pub(super) fn schedule_cleanup(&self, at: SimTime, cx: &mut Context<'_>) {
        let has_limit = |it: &Replica| cx.config.partitions[it.partition].retention.is_some();
        if self.replicas.iter().any(has_limit) {
            self.set_timer(at, BrokerTimer::Cleanup, cx);
        }
    }

    pub(super) fn clean_up_logs(&mut self, cx: &mut Context<'_>) {
        for index in self.indices() {
            let replica = &self.replicas[index];
            let retention = cx.config.partitions[replica.partition].retention;
            let Some(retention) = retention.filter(|_| replica.state.is_leading()) else {
                continue;
            };
            let expired =
                replica.log_start_offset()..retention.log_start(replica, cx.now, cx.arena);
            if expired.is_empty() {
                continue;
            }
            for span in (cx.arena.records.history).spans(replica.term, expired.clone()) {
                cx.emit(Event::Expired(replica.partition, span));
            }
            self.activate_readers(index, cx);
            self.replicas[index].expired_below = expired.end;
        }
        self.schedule_cleanup(cx.now + cx.config.settings.log_retention_check_interval, cx);
    }
}

impl Replica {
    /// Moves a follower's log start offset to its leader's, but not past its own high watermark.
    #[inline]
    pub(super) fn follow_log_start(&mut self, start: Offset, cx: &Context<'_>) {
        if start > self.expired_below && cx.config.partitions[self.partition].retention.is_some() {
            self.expired_below = (self.expired_below).max(start.min(self.state.high_watermark()));
        }
    }
}
