//! Finds out which producers had a record that met a fault. The waits of the others say nothing about the faults.
//!
//! A record *meets* a fault if it is offered or waits while the fault is active.

use std::ops::Range;

use super::CheckerConfig;
use crate::engine::SimTime;
use crate::event::{PartitionIndex, Scope, Stream};
use crate::spec::Node;

/// The faults, and the producers that have not met any so far.
#[derive(Clone, Debug)]
pub(super) struct Exposure {
    /// The periods with an active fault for each partition, in order and without overlaps.
    /// The whole list is emptied once every producer has met a fault.
    periods: Vec<Vec<Range<SimTime>>>,
    /// For each producer, whether its records have missed all faults so far. False in a scenario without faults.
    pub misses: Vec<bool>,
}

impl Exposure {
    pub(super) fn new(config: &CheckerConfig) -> Self {
        let has_faults = !config.faults.is_empty();
        let partitions = if has_faults {
            config.partitions.len()
        } else {
            0
        };
        Exposure {
            periods: vec![Vec::new(); partitions],
            misses: vec![has_faults; config.producers.len()],
        }
    }

    /// Whether the scenario has faults, and no record has met any.
    pub(super) fn misses_faults(&self) -> bool {
        let is_watching_faults = !self.periods.is_empty();
        is_watching_faults && self.misses.iter().all(|&has_missed| has_missed)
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
        let end = fault.length.map_or(SimTime::MAX, |length| now + length);
        let is_of_brokers = matches!(scope, Scope::Brokers(_) | Scope::Links { .. });

        for (partition, periods) in PartitionIndex::enumerate(&mut self.periods) {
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
        if !self.misses[stream.producer as usize] {
            return;
        }

        let periods = &self.periods[stream.partition];
        let latest = periods.iter().rfind(|period| period.start <= wait.end);
        if latest.is_some_and(|period| wait.start < period.end) {
            self.misses[stream.producer as usize] = false;
            let have_all_met_one = !self.misses.contains(&true);
            if have_all_met_one {
                self.periods = Vec::new();
            }
        }
    }
}
