//! Advances the start offset of a share partition, past settled records or to a new log start.
//!
//! A record is *terminal* if it is Acknowledged or Archived, and *settled* if it also has no
//! pending write to the share coordinator.

use super::batch::Batch;
use super::partition::SharePartition;
use super::record::{Record, RecordState};
use crate::Offset;

impl SharePartition {
    /// Handles a new log start offset, after retention or DeleteRecords. Does nothing if it is not
    /// above the start offset.
    ///
    /// Available records below it are archived and not counted. Acquired ones stay until their
    /// member releases them. Nothing is written. The start offset passes
    /// terminal records only after the next write (`SharePartition.updateCacheAndOffsets`).
    pub fn log_start_moved(&mut self, log_start: Offset) {
        if log_start <= self.start_offset {
            return;
        }
        let lock_count = &mut self.lock_count;
        for (_, batch) in self.batches.range_mut(..log_start) {
            if batch.range.last >= log_start && batch.shared().is_some_and(Record::is_available) {
                batch.split(lock_count);
            }
            let deleted = batch.runs_mut().filter(|(run, _)| run.last < log_start);
            for (_, record) in deleted.filter(|(_, record)| record.state == RecordState::Available)
            {
                record.state = RecordState::Archived;
                // If its release is still being written, only a record with a lock returns to its
                // member when that write fails.
                if !self.settings.defects.keeps_expired_locks {
                    record.lock = None;
                }
            }
        }
        self.start_offset = log_start;
        self.end_offset = self.end_offset.max(log_start);
        self.gap_search = self.gap_search.filter(|_| log_start < self.end_offset);
    }

    /// Whether this new log start offset would stall a leader of Kafka 4.4, which is not simulated.
    /// If deleted offsets had no persisted state when that leader took over, it keeps fetching them.
    pub fn stalls_in_kafka(&self, log_start: Offset) -> bool {
        let mut deleted = self.batches.range(..log_start);
        log_start < self.end_offset && deleted.any(|(_, batch)| batch.is_gap())
    }

    /// Advances the start offset over terminal records, and drops the batches that are no longer
    /// needed.
    pub(super) fn advance_start(&mut self) {
        if self.settings.defects.start_offset_moves_back {
            self.search_start_from_oldest();
        } else if self.start_offset == self.end_offset {
            return self.drop_deleted_records();
        } else if !self.waits_for_deleted_records() {
            self.start_offset = self.end_of_settled(self.start_offset);
        }
        if self.start_offset >= self.end_offset {
            self.end_offset = self.start_offset;
        }
        let start = self.start_offset;
        let keep_all = self.settings.defects.start_offset_moves_back;
        self.batches.retain(|_, batch| {
            batch.range.last >= start
                || keep_all && !is_settled(batch)
                || batch.runs().any(|(_, record)| is_held(record))
        });
    }

    /// Drops the deleted records once all are settled, if no other record is in flight. The start
    /// offset moves back to their end, until the next fetch notices the log start again
    /// (`SharePartition.maybeUpdateCachedStateAndOffsets`). Kafka fails to do this if the last batch
    /// is split.
    fn drop_deleted_records(&mut self) {
        if let Some(last) = self.batches.values().next_back()
            && last.shared().is_some()
            && self.batches.values().all(is_settled)
        {
            self.start_offset = last.range.last + 1;
            self.end_offset = self.start_offset;
            self.batches.clear();
        }
    }

    /// Whether the start offset must stay because a member still holds deleted records
    /// (`SharePartition.findLastOffsetAcknowledgedAndMetadata`).
    fn waits_for_deleted_records(&self) -> bool {
        self.runs()
            .take_while(|(run, _)| run.first < self.start_offset)
            .any(|(_, record)| is_held(record))
    }

    /// Returns the first offset at or above `from` that is not settled, at most the end offset.
    /// A record is settled if it is terminal and has no pending write.
    fn end_of_settled(&self, from: Offset) -> Offset {
        let mut at = from;
        let first = self
            .batches
            .range(..=from)
            .next_back()
            .map_or(from, |(&key, _)| key);
        for (run, record) in self
            .batches
            .range(first..)
            .take_while(|(_, batch)| self.gap_search.is_none_or(|at| batch.range.last < at))
            .flat_map(|(_, batch)| batch.runs())
        {
            if run.last < at {
                continue;
            }
            // A gap at the start offset blocks it. A gap between records is skipped.
            if at == from && run.first > from {
                return from;
            }
            if !record.is_settled() {
                return run.first.max(at);
            }
            at = run.last + 1;
        }
        at
    }

    /// Implements the defect `start_offset_moves_back`. If the record at the start offset, or the
    /// batch before it, is terminal, the search begins at the oldest batch.
    fn search_start_from_oldest(&mut self) {
        let Some((_, batch)) = self.batches.range(..=self.start_offset).next_back() else {
            return;
        };
        let at_start = batch.record(self.start_offset.min(batch.range.last));
        if !at_start.is_settled() {
            return;
        }
        let oldest = *self.batches.keys().next().expect("a batch was just found");
        let new_start = self.end_of_settled(oldest);
        let last = self
            .batches
            .values()
            .next_back()
            .expect("a batch was just found")
            .range
            .last;
        if new_start == oldest {
            return;
        }
        self.start_offset = new_start;
        if new_start > last {
            self.end_offset = new_start;
            self.batches.clear();
        }
    }
}

fn is_settled(batch: &Batch) -> bool {
    batch.runs().all(|(_, record)| record.is_settled())
}

/// Whether a member holds the record, or a write of it is under way.
fn is_held(record: &Record) -> bool {
    record.state == RecordState::Acquired || record.pending.is_some()
}
