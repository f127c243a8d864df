//! Finds the replica that ends each period in which any replica is out of sync.

use crate::engine::{SimDuration, SimTime};
use crate::event::{IsrChange, IsrChangeKind, PartitionIndex, PartitionStatus};
use std::collections::BTreeMap;
use std::ops::Range;

/// Beyond this number of periods, only the longest and the latest stay. That bounds the memory of a long run.
const LISTED_MAX: usize = 1_000;

/// The end of a period in which any replica was out of sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resync {
    /// The partition that was in sync last. If the period never ended, the one that has been out of sync longest.
    pub partition: PartitionIndex,
    /// The broker that joined its ISR last; `None` if the period did not end with a join.
    pub broker: Option<i32>,
    /// When that partition was out of sync.
    pub time: Range<SimTime>,
    /// The length of the whole period.
    pub period: SimDuration,
    /// Whether the period never ended.
    pub is_open: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Resyncs {
    /// Since when each partition has been out of sync.
    open: BTreeMap<PartitionIndex, SimTime>,
    period_since: SimTime,
    /// The time and the broker of each partition's latest join.
    joins: BTreeMap<PartitionIndex, (SimTime, i32)>,
    ended: Vec<Resync>,
}

impl Resyncs {
    pub(super) fn on_isr_change(&mut self, change: &IsrChange, now: SimTime) {
        if let (IsrChangeKind::Expand, Some(replica)) = (change.kind, change.replicas.last()) {
            self.joins.insert(change.partition, (now, replica.broker));
        }
    }

    pub(super) fn on_status(
        &mut self,
        partition: PartitionIndex,
        status: PartitionStatus,
        now: SimTime,
    ) {
        if status.is_out_of_sync() || status.is_offline {
            if self.open.is_empty() {
                // A period that begins when another ends continues that one.
                let previous = self.ended.pop_if(|last| last.time.end == now);
                self.period_since = now - previous.map_or(SimDuration::ZERO, |last| last.period);
            }
            self.open.entry(partition).or_insert(now);
        } else if let Some(since) = self.open.remove(&partition)
            && self.open.is_empty()
        {
            if self.ended.len() >= LISTED_MAX {
                let longest = self.ended.drain(..).max_by_key(|resync| resync.period);
                self.ended.extend(longest);
            }
            let join = self.joins.get(&partition).filter(|&&(at, _)| at == now);
            self.ended.push(Resync {
                partition,
                broker: join.map(|&(_, broker)| broker),
                time: since..now,
                period: now - self.period_since,
                is_open: false,
            });
        }
    }

    /// Returns the periods in order of time, as if the run ended at `end`.
    pub(super) fn finish(&self, end: SimTime) -> Vec<Resync> {
        let oldest = self.open.iter().min_by_key(|&(_, since)| since);
        let unfinished = oldest.map(|(&partition, &since)| Resync {
            partition,
            broker: None,
            time: since..end,
            period: end - self.period_since,
            is_open: true,
        });
        self.ended.iter().cloned().chain(unfinished).collect()
    }
}
