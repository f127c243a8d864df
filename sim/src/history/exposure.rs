//! Finds out which faults the records of each producer met. Their waits say nothing about the other faults.
//!
//! A record *meets* a fault if it is offered or waits while the fault is active.

use std::ops::Range;

use super::{CheckerConfig, ProducerFindings};
use crate::engine::SimTime;
use crate::event::{PartitionIndex, Scope, Stream};
use crate::spec::Node;

/// The periods of the faults, and the producers that have met them so far.
#[derive(Clone, Debug)]
pub(super) struct Exposure {
    /// For each fault and partition, the periods in which the fault was active there, in order and without overlaps.
    /// A fault has no partitions before it starts, and gets no more periods once every producer has met it.
    periods: Vec<Vec<Vec<Range<SimTime>>>>,
    /// For each producer, the faults that have started, and that its records have not met.
    awaited: Vec<Vec<usize>>,
    /// For each producer and fault, whether a record has met the fault.
    pub met_faults: Vec<Vec<bool>>,
}

impl Exposure {
    pub(super) fn new(config: &CheckerConfig) -> Self {
        let faults = config.faults.len();
        let producers = config.producers.len();
        Exposure {
            periods: vec![Vec::new(); faults],
            awaited: vec![Vec::new(); producers],
            met_faults: vec![vec![false; faults]; producers],
        }
    }

    /// Handles the start of the fault with this index in `config`.
    pub(super) fn on_fault(
        &mut self,
        now: SimTime,
        index: usize,
        scope: &Scope,
        config: &CheckerConfig,
    ) {
        let Some(fault) = config.faults.get(index) else {
            return;
        };

        for (awaited, met_faults) in self.awaited.iter_mut().zip(&self.met_faults) {
            if !met_faults[index] && !awaited.contains(&index) {
                awaited.push(index);
            }
        }
        let of_fault = &mut self.periods[index];
        if self.met_faults.iter().all(|met_faults| met_faults[index]) {
            of_fault.clear();
            return;
        }
        of_fault.resize(config.partitions.len(), Vec::new());

        let end = fault.length.map_or(SimTime::MAX, |length| now + length);
        let is_of_brokers = matches!(scope, Scope::Brokers(_) | Scope::Links { .. });

        for (partition, periods) in PartitionIndex::enumerate(of_fault) {
            // A fault of brokers or links counts only for the partitions that depend on them.
            let replicas = &config.partitions[partition].brokers;
            let is_bystander = |node: &Node| match node {
                Node::Broker(id) => !replicas.contains(id) && !fault.controllers.contains(id),
                _ => false,
            };
            if is_of_brokers && !scope.affects_partition(partition, is_bystander) {
                continue;
            }

            match periods.last_mut() {
                Some(last) if now <= last.end => last.end = last.end.max(end),
                _ => periods.push(now..end),
            }
        }
    }

    /// Handles a record of `stream` whose wait has ended.
    #[inline]
    pub(super) fn on_wait(&mut self, stream: Stream, wait: Range<SimTime>) {
        let producer = stream.producer as usize;
        self.awaited[producer].retain(|&fault| {
            let periods = &self.periods[fault][stream.partition];
            let latest = periods.iter().rfind(|period| period.start <= wait.end);
            let is_met = latest.is_some_and(|period| wait.start < period.end);
            self.met_faults[producer][fault] = is_met;
            !is_met
        });
    }
}

/// Returns for each of `count` faults whether a record of any of the `producers` met it.
pub(super) fn met_by_any<'a>(
    producers: impl Iterator<Item = &'a ProducerFindings> + Clone,
    count: usize,
) -> Vec<bool> {
    let is_met = |fault: usize| producers.clone().any(|producer| producer.met_faults[fault]);
    (0..count).map(is_met).collect()
}
