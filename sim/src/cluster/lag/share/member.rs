//! The members of a share group: they fetch, process and acknowledge records.
//!
//! A *poll* hands fetched records to the application, which acknowledges them together.
//!
//! A fetch that finds no records waits, as in Kafka's purgatory. Waiting fetches are served in the
//! order of their arrival, so idle members take turns. Only the first of them has a pending step.

use super::{ACCEPT, REJECT, RELEASE, ShareGroup, Step};
use crate::cluster::lag::is_every_nth;
use crate::cluster::observer::{Event, Observer};
use crate::engine::SimTime;
use crate::protocol::Offset;
use crate::protocol::records::Records;
use crate::protocol::share::{AcknowledgeBatch, AcquiredRange, MemberId, OffsetRange};

impl ShareGroup {
    /// A member fetches. Schedules its acknowledgements and its next fetch.
    pub(super) fn fetch(
        &mut self,
        member: MemberId,
        now: SimTime,
        records: &Records,
        observer: &mut dyn Observer,
    ) {
        self.has_started = true;
        if self.waiting.front() != Some(&member) {
            self.waiting.push_back(member);
            if self.waiting.len() > 1 {
                return;
            }
        }
        let acquired = self.acquire(member, now, records);
        if acquired.is_empty() {
            self.timers
                .add(now + self.spec.fetch_interval, Step::Fetch { member });
            return;
        }
        self.waiting.pop_front();
        if let Some(&member) = self.waiting.front() {
            self.timers.add(now, Step::Fetch { member });
        }
        let mut at = now;
        for poll in self.polls(acquired, records) {
            let count = poll.iter().map(|acquired| acquired.range.len()).sum();
            observer.emit(
                now,
                Event::SharePolled {
                    group: &self.spec.name,
                    records: count,
                },
            );
            at += self.spec.poll_time(member, count as u64);
            let ranges_per_request = if self.spec.settings.rules.merges_acknowledgements() {
                poll.len()
            } else {
                1
            };
            for ranges in poll.chunks(ranges_per_request) {
                let records = ranges.to_vec();
                self.timers.add(at, Step::Acknowledge { member, records });
            }
            at += self.spec.fetch_interval;
        }
        self.timers.add(at, Step::Fetch { member });
        self.schedule_lock_check();
    }

    /// The leader reads the log for a member, and acquires records.
    fn acquire(&mut self, member: MemberId, now: SimTime, records: &Records) -> Vec<AcquiredRange> {
        let (rules, log) = (self.spec.settings.rules, self.log);
        if !self.leader.can_acquire() {
            return Vec::new();
        }
        if rules.notices_deletion_by_fetch() && self.leader.next_fetch_offset() < self.log_start() {
            self.leader.log_start_moved(self.log_start());
        }
        // After an unclean election this can be above the log's end. The group then waits, and skips
        // the new records below it: `SharePartition.updateCacheAndOffsets` never lowers an offset.
        let from = self.leader.next_fetch_offset().max(self.log_start());
        let end = log.high_watermark;
        if from >= end {
            return Vec::new();
        }
        let batch_last = |offset| {
            if rules.fetches_whole_batches() {
                records.batch_end(log.term, offset, end) - 1
            } else {
                offset
            }
        };
        let last = if rules.fetches_whole_batches() {
            let (count, _) = records.fit(log.term, from..end, rules.fetch_max_bytes());
            batch_last(from + count.max(1) - 1)
        } else {
            end.min(self.fetch_end(from)) - 1
        };
        let max_records = if rules.fetch_has_record_limit() {
            self.spec.max_records
        } else {
            u32::MAX
        };
        let fetched = OffsetRange::new(from, last);
        self.leader
            .acquire_within(member, max_records, fetched, &batch_last, now.into())
    }

    /// Returns the exclusive end offset of a fetch that starts at `from` and covers
    /// `max.poll.records` available records.
    fn fetch_end(&self, from: Offset) -> Offset {
        let skipped = self
            .leader
            .runs()
            .filter(|(range, record)| range.last >= from && !record.is_available());
        skipped.fold(
            from + Offset::from(self.spec.max_records),
            |to, (range, _)| {
                if range.first < to {
                    to + range.last + 1 - range.first.max(from)
                } else {
                    to
                }
            },
        )
    }

    /// Divides the records of a fetch into polls. A poll ends with the batch in which it reaches
    /// `max.poll.records` (`ShareCompletedFetch.fetchRecords`).
    fn polls(&self, acquired: Vec<AcquiredRange>, records: &Records) -> Vec<Vec<AcquiredRange>> {
        let max = Offset::from(self.spec.max_records);
        let mut polls: Vec<Vec<AcquiredRange>> = Vec::new();
        // `wanted` is the number of records that the current poll still needs. `poll_end` is the
        // exclusive end offset of the batch that fills the poll.
        let (mut wanted, mut poll_end) = (0, 0);
        for acquired in acquired {
            let OffsetRange { mut first, last } = acquired.range;
            while first <= last {
                if wanted <= 0 && first >= poll_end {
                    polls.push(Vec::new());
                    wanted = max;
                }
                if (1..=last - first + 1).contains(&wanted) {
                    let (log, full_at) = (self.log, first + wanted - 1);
                    poll_end = records.batch_end(log.term, full_at, log.high_watermark);
                }
                let is_full = wanted <= last - first + 1;
                let range = OffsetRange::new(
                    first,
                    if is_full {
                        last.min(poll_end - 1)
                    } else {
                        last
                    },
                );
                let poll = polls.last_mut().expect("the first record starts a poll");
                poll.push(AcquiredRange { range, ..acquired });
                (first, wanted) = (range.last + 1, wanted - range.len());
            }
        }
        polls
    }

    /// A member acknowledges records in one request.
    pub(super) fn acknowledge(
        &mut self,
        member: MemberId,
        records: &[AcquiredRange],
        now: SimTime,
    ) {
        let spec = &self.spec;
        let mut batches: Vec<AcknowledgeBatch> = Vec::new();
        for acquired in records {
            let offsets = acquired.range.first..=acquired.range.last;
            for offset in offsets.filter(|&offset| !is_every_nth(spec.forget_every, offset)) {
                let ack_type = if is_every_nth(spec.reject_every, offset) {
                    REJECT
                } else if is_every_nth(spec.release_every, offset) && acquired.delivery_count == 1 {
                    RELEASE
                } else {
                    ACCEPT
                };
                match batches.last_mut() {
                    Some(batch)
                        if spec.settings.rules.merges_acknowledgements()
                            && batch.range.last + 1 == offset
                            && batch.types == [ack_type] =>
                    {
                        batch.range.last = offset;
                    }
                    _ => batches.push(AcknowledgeBatch::all(offset, offset, ack_type)),
                }
            }
        }
        // The acknowledgement fails if the lock has expired or the leader has changed.
        if let Ok(Some(write)) = self.leader.acknowledge(member, &batches) {
            let finished = batches.iter().filter(|batch| batch.types != [RELEASE]);
            self.counts.acknowledged += finished.map(|batch| batch.range.len() as u64).sum::<u64>();
            self.send(write, now);
        }
    }
}
