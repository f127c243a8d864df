//! Counts the steps of producers.

use super::{RunSummary, WaitEnd};
use crate::engine::SimTime;
use crate::event::PartitionIndex;
use crate::protocol::ProduceError;

/// Bounds the memory of [`RunSummary::wait_ends`].
const WAIT_ENDS_MAX: usize = 100_000;

/// A step of a producer's batch that the summary counts.
#[derive(Clone, Copy)]
pub(crate) enum ProducerCount {
    Created,
    /// With its number of records.
    Acknowledged(u32),
    /// One attempt has failed.
    Error(ProduceError),
    Retried,
    Failed,
    /// With the setting that it exceeds.
    TooLarge(&'static str),
    /// With the index of its partition.
    WaitEnded(PartitionIndex, WaitEnd),
}

impl RunSummary {
    #[inline(always)]
    pub(crate) fn count(&mut self, count: ProducerCount, now: SimTime) {
        match count {
            ProducerCount::Created => self.requests += 1,
            ProducerCount::Acknowledged(records) => {
                self.requests_acked += 1;
                self.records_acked += u64::from(records);
            }
            ProducerCount::Error(error) => self.produce_errors.count(error),
            ProducerCount::Retried => self.request_retries += 1,
            ProducerCount::Failed => self.requests_failed += 1,
            ProducerCount::TooLarge(setting) => *self.too_large.entry(setting).or_default() += 1,
            ProducerCount::WaitEnded(partition, end) => {
                let entry = |at_ns| (partition, at_ns, end);
                let since_ns = now.as_nanos().saturating_sub(1_000_000_000);
                let mut recent = self.wait_ends.range(entry(since_ns)..entry(u64::MAX));
                if !recent.any(|it| it.2 == end) && self.wait_ends.len() < WAIT_ENDS_MAX {
                    self.wait_ends.insert(entry(now.as_nanos()));
                }
            }
        }
    }
}
