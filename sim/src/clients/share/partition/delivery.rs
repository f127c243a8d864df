//! The leader acquires records for members, and applies their acknowledgements.
//!
//! To *acquire* a record is to lock it for one member. That member then accepts it, rejects it, or *releases* it
//! for another delivery. The scenario decides this by the record's offset; see [`acknowledgement_batches`].

use std::ops::Range;

use super::{ClientContext, Partition, TracedRecords};
use crate::engine::SimTime;
use crate::event::reader::{ACCEPT, Handback, REJECT, RELEASE, SharePartitionEvent};
use crate::spec::{ShareGroupSpec, is_every_nth};
use isrlab_protocol::Offset;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{ShareRecords, ShareResponse};
use isrlab_protocol::share::{AcknowledgeBatch, MemberId, OffsetRange};

impl Partition {
    /// Updates the leader and its start offset for a fetch at a broker. Returns the readable offsets, possibly none.
    /// `None` at the lock limit, if the leader waits for a deleted record,
    /// or if the broker is not the newest leader.
    pub(crate) fn prepare_read(
        &mut self,
        broker: BrokerIndex,
        cx: &mut ClientContext<'_>,
    ) -> Option<Range<Offset>> {
        if self.refresh_leader(cx) != Some(broker) {
            return None;
        }

        let can_acquire = self.leader.can_acquire();
        self.count_time_at_limit(cx.now);
        if !can_acquire {
            let has_records = self.leader.next_fetch_offset() < self.log.high_watermark;
            self.refused_at = has_records.then_some(cx.now);
            return None;
        }
        self.awaits_reset = false;

        // The leader notices deleted records only when it tries to read them
        // (`ShareFetchUtils.processFetchResponse`).
        if self.leader.next_fetch_offset() < self.log_start() {
            self.leader.log_start_moved(self.log_start());
        }

        // After an unclean election this can be above the log's end. The group then waits, and skips
        // the new records below it: `SharePartition.updateCacheAndOffsets` never lowers an offset.
        let from = self.leader.next_fetch_offset();
        (from >= self.log_start()).then_some(from..self.log.high_watermark)
    }

    /// Counts the time since the previous read, if the limit on locks refused that read.
    fn count_time_at_limit(&mut self, now: SimTime) {
        if let Some(refused_at) = self.refused_at.take() {
            // A fetch reads again by its deadline. A longer gap has another reason, such as a stopped leader.
            let longest_wait = self.spec.client.consumer.longest_wait();
            self.locks.time_at_limit += (now - refused_at).min(longest_wait);
        }
    }

    /// Returns the size of the records at these offsets in the leader's log.
    pub(crate) fn bytes(&self, offsets: Range<Offset>, cx: &ClientContext<'_>) -> u64 {
        let (_, bytes) = cx.arena.records.fit(self.log.stint, offsets, u64::MAX);
        bytes
    }

    /// Returns how many more records the leader may acquire for a response.
    #[inline]
    fn records_left(&self, response: &ShareResponse) -> u32 {
        if !self.spec.settings.rules.fetch_has_record_limit() {
            return u32::MAX;
        }
        let taken: Offset = response
            .acquired
            .iter()
            .map(|range| range.last + 1 - range.first)
            .sum();
        self.spec.max_records.saturating_sub(taken as u32)
    }

    /// Reads up to `max_bytes` at the offset `from`, and adds the acquired records to a response.
    /// Only the first batch of a response may be larger.
    pub(crate) fn acquire(
        &mut self,
        member: MemberId,
        from: Offset,
        max_bytes: u64,
        response: &mut ShareResponse,
        cx: &mut ClientContext<'_>,
    ) {
        let log = self.log;
        let records = &cx.arena.records;
        let end = log.high_watermark;
        let (count, _) = records.fit(log.stint, from..end, max_bytes);
        if count == 0 && response.bytes > 0 {
            return;
        }

        // The leader reads whole batches, and at least one.
        let batch_last = |offset| records.batch(log.stint, offset, end).end - 1;
        let last_read = batch_last(from + count.max(1) - 1);
        let fetched = OffsetRange::new(records.batch(log.stint, from, end).start, last_read);
        let max_records = self.records_left(response);
        let acquired =
            self.leader
                .acquire_within(member, max_records, fetched, &batch_last, cx.now.into());
        let Some(last) = acquired.last().map(|locked| locked.range.last) else {
            return;
        };

        let locked_records = acquired.iter().map(|locked| locked.range.len() as u64);
        self.locks.largest_fetch = self.locks.largest_fetch.max(locked_records.sum());

        // The response has whole batches, even if the member gets only a part of one.
        let sent = fetched.first..batch_last(last) + 1;
        let bytes = self.bytes(sent.clone(), cx);
        response.bytes += bytes;

        // The page cache holds only the latest records. A member that is further behind needs the disk.
        let bytes_per_record = bytes / (sent.end - sent.start) as u64;
        let bytes_behind = bytes_per_record.saturating_mul((end - from) as u64);
        if bytes_behind > cx.config.partitions[self.index].cached_bytes {
            response.uncached_bytes += bytes;
        }

        response
            .acquired
            .extend(acquired.iter().map(|locked| ShareRecords {
                partition: self.index,
                first: locked.range.first,
                last: locked.range.last,
                delivery_count: locked.delivery_count,
                stint: log.stint,
                high_watermark: end,
            }));

        for locked in &acquired {
            cx.report(|monitor, out| {
                monitor.on_share_delivery(self.id, &self.leader, member, locked.range, out)
            });
        }
        let traced = TracedRecords {
            member,
            first: from,
            last,
        };
        self.trace("fetch", Some(traced), cx);

        self.schedule_lock_check(cx.now);
        self.schedule_steps(cx);
    }

    /// Releases the records of a member whose connection to a broker has closed.
    pub(crate) fn release(
        &mut self,
        broker: BrokerIndex,
        member: MemberId,
        cx: &mut ClientContext<'_>,
    ) {
        if self.refresh_leader(cx) == Some(broker)
            && let Some(write) = self.leader.release_member(member)
        {
            self.report_handback(Handback::Disconnected(member), Some(&write), cx);
            self.send(write, cx);
            self.schedule_steps(cx);
        }
    }

    /// Applies the acknowledgements of one request. Returns when their write completes.
    pub(crate) fn acknowledge(
        &mut self,
        member: MemberId,
        records: &[ShareRecords],
        cx: &mut ClientContext<'_>,
    ) -> SimTime {
        let traced = TracedRecords {
            member,
            first: records[0].first,
            last: records[records.len() - 1].last,
        };
        self.trace("acknowledge", Some(traced), cx);
        let batches = acknowledgement_batches(&self.spec, records);

        // The acknowledgement fails if the lock has expired or the leader has changed.
        let write = self.leader.acknowledge(member, &batches).ok().flatten();
        self.report_handback(Handback::Acknowledged(member, &batches), write.as_ref(), cx);
        let Some(write) = write else {
            for batch in &batches {
                self.counts.refused += batch.range.len() as u64;
            }
            return cx.now;
        };

        for batch in batches.iter().filter(|batch| batch.types != [RELEASE]) {
            self.counts.acknowledged += batch.range.len() as u64;
            let offsets = batch.range.first..batch.range.last + 1;
            self.emit(SharePartitionEvent::Processed(offsets), cx);
        }

        self.send(write, cx);
        self.schedule_steps(cx);
        self.last_write_arrival + self.spec.write_latency
    }
}

/// Returns the application's decisions on these records. Consecutive offsets with the same decision share a batch.
#[inline]
fn acknowledgement_batches(
    spec: &ShareGroupSpec,
    records: &[ShareRecords],
) -> Vec<AcknowledgeBatch> {
    let mut batches: Vec<AcknowledgeBatch> = Vec::new();
    for acquired in records {
        let may_release = u32::from(acquired.delivery_count) <= spec.release_times;
        for offset in acquired.first..=acquired.last {
            if is_every_nth(spec.forget_every, offset) {
                continue;
            }

            let ack_type = if is_every_nth(spec.reject_every, offset) {
                REJECT
            } else if is_every_nth(spec.release_every, offset) && may_release {
                RELEASE
            } else {
                ACCEPT
            };

            match batches.last_mut() {
                Some(batch) if batch.range.last + 1 == offset && batch.types == [ack_type] => {
                    batch.range.last = offset;
                }
                _ => batches.push(AcknowledgeBatch::all(offset, offset, ack_type)),
            }
        }
    }
    batches
}
