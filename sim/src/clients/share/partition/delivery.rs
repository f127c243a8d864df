//! The leader acquires records for members, and applies their acknowledgements.

use std::ops::Range;

use super::{ClientContext, Partition};
use crate::engine::SimTime;
use crate::event::reader::SharePartitionEvent;
use crate::protocol::Offset;
use crate::protocol::controller::BrokerIndex;
use crate::protocol::node::{ShareRecords, ShareResponse};
use crate::protocol::share::{AcknowledgeBatch, MemberId, OffsetRange};
use crate::spec::is_every_nth;

// Kafka's ids of the acknowledgement types (KIP-932).
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

impl Partition {
    /// Returns the offsets that a fetch can read at a broker; possibly an empty range.
    /// `None` at the lock limit, if the leader waits for a deleted record,
    /// or if the broker is not the newest leader.
    pub(crate) fn readable(
        &mut self,
        broker: BrokerIndex,
        cx: &mut ClientContext<'_>,
    ) -> Option<Range<Offset>> {
        if self.find_leader(cx) != Some(broker) || !self.leader.can_acquire() {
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

    pub(crate) fn bytes(&self, offsets: Range<Offset>, cx: &ClientContext<'_>) -> u64 {
        cx.arena.records.fit(self.log.term, offsets, u64::MAX).1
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
        let (rules, log, records) = (self.spec.settings.rules, self.log, &cx.arena.records);
        let taken = response.acquired.iter().map(|it| it.last + 1 - it.first);
        let max_records = if rules.fetch_has_record_limit() {
            self.spec
                .max_records
                .saturating_sub(taken.sum::<Offset>() as u32)
        } else {
            u32::MAX
        };
        let end = log.high_watermark;
        let (count, _) = records.fit(log.term, from..end, max_bytes);
        if count == 0 && response.bytes > 0 {
            return;
        }
        let batch_last = |offset| records.batch(log.term, offset, end).end - 1;
        let last = batch_last(from + count.max(1) - 1);
        let fetched = OffsetRange::new(records.batch(log.term, from, end).start, last);
        let acquired =
            self.leader
                .acquire_within(member, max_records, fetched, &batch_last, cx.now.into());
        let Some(last) = acquired.last().map(|it| it.range.last) else {
            return;
        };
        // The response has whole batches, even if the member gets only a part of one.
        let sent = fetched.first..batch_last(last) + 1;
        let bytes = self.bytes(sent.clone(), cx);
        response.bytes += bytes;
        let behind = (bytes / (sent.end - sent.start) as u64).saturating_mul((end - from) as u64);
        if behind > cx.config.partitions[self.index].cached_bytes {
            response.uncached_bytes += bytes;
        }
        response
            .acquired
            .extend(acquired.iter().map(|it| ShareRecords {
                partition: self.index,
                first: it.range.first,
                last: it.range.last,
                delivery_count: it.delivery_count,
                term: log.term,
                high_watermark: end,
            }));
        for records in &acquired {
            cx.report(|monitor, out| {
                monitor.on_share_delivery(self.id, &self.leader, records.range, out)
            });
        }
        self.trace("fetch", Some((member, (from, last))), cx);
        self.schedule_lock_check(cx.now);
        self.flush(cx);
    }

    /// Releases the records of a member whose connection to a broker has closed.
    pub(crate) fn release(
        &mut self,
        broker: BrokerIndex,
        member: MemberId,
        cx: &mut ClientContext<'_>,
    ) {
        if self.find_leader(cx) == Some(broker)
            && let Some(write) = self.leader.release_member(member)
        {
            self.send(write, cx);
            self.flush(cx);
        }
    }

    /// Applies the acknowledgements of one request. Returns when their write completes.
    pub(crate) fn acknowledge(
        &mut self,
        member: MemberId,
        records: &[ShareRecords],
        cx: &mut ClientContext<'_>,
    ) -> SimTime {
        let offsets = (records[0].first, records[records.len() - 1].last);
        self.trace("acknowledge", Some((member, offsets)), cx);
        let spec = &self.spec;
        let mut batches: Vec<AcknowledgeBatch> = Vec::new();
        for acquired in records {
            let offsets = acquired.first..=acquired.last;
            for offset in offsets.filter(|&offset| !is_every_nth(spec.forget_every, offset)) {
                let ack_type = if is_every_nth(spec.reject_every, offset) {
                    REJECT
                } else if is_every_nth(spec.release_every, offset)
                    && u32::from(acquired.delivery_count) <= spec.release_times
                {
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
        // The acknowledgement fails if the lock has expired or the leader has changed.
        let Ok(Some(write)) = self.leader.acknowledge(member, &batches) else {
            self.counts.refused += batches.iter().map(|it| it.range.len() as u64).sum::<u64>();
            return cx.now;
        };
        for batch in batches.iter().filter(|batch| batch.types != [RELEASE]) {
            self.counts.acknowledged += batch.range.len() as u64;
            let offsets = batch.range.first..batch.range.last + 1;
            self.emit(SharePartitionEvent::Processed(offsets), cx);
        }
        self.send(write, cx);
        self.flush(cx);
        self.last_arrival + self.spec.write_latency
    }
}
