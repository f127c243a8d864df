//! The model checker's properties that compare all replicas of a partition. A run checks them at each sample.

use crate::engine::SimTime;
use crate::monitor::tracker::Tracker;
use crate::summary::PropertyHistory;
use crate::view::View;
use isrlab_protocol::properties::partition::PartitionView;

#[derive(Clone, Debug, Default)]
pub(crate) struct LogChecker {
    /// The results of each partition; empty before the first sample.
    pub results: Vec<PropertyHistory>,
}

impl LogChecker {
    pub(crate) fn check(&mut self, tracker: &Tracker, view: &View<'_>, at: SimTime) {
        self.results
            .resize_with(tracker.partitions.len(), Default::default);
        for partition in view.partitions() {
            let record = &tracker.partitions[partition];
            let hosts = view.config.partitions[partition].hosts.iter();
            let state = PartitionView {
                history: view.history,
                replicas: hosts
                    .map(|host| view.brokers[host.broker.index()].view(host.replica))
                    .collect(),
                leader_epoch: record.leader_epoch,
                candidates: record.isr.union(record.elr),
            };
            self.results[partition].record(at, &state);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::fixture::{Fixture, PARTITION};
    use isrlab_protocol::properties::Property;

    #[test]
    fn a_record_that_was_readable_at_one_sample_must_exist_at_the_next() {
        let full = Fixture::with_records(10);
        let empty = Fixture::new();
        let after_loss = View {
            brokers: empty.view().brokers,
            ..full.view()
        };

        let at = SimTime::from_secs;
        let mut checker = LogChecker::default();
        checker.check(&full.tracker(), &full.view(), at(1));
        checker.check(&full.tracker(), &after_loss, at(2));

        let results = &checker.results[PARTITION];
        assert!(results.violated_at(at(1)).is_empty());
        let violated = [Property::ReadConsistent, Property::CandidatesComplete];
        assert_eq!(results.violated_at(at(2)), violated.map(Property::name));
    }
}
