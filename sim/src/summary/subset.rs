//! The results of some producers, of one topic, or of one formula for the lag.
//!
//! [`RunSummary::select`] builds a smaller summary of them, from which metrics are read as usual.
//! It also fills in what the metrics' *premises* need: the conditions without which a metric tests nothing.

use std::collections::BTreeSet;
use std::ops::Range;

use super::metric::Component;
use super::{LagSummary, METRICS, Metric, MetricId, RunSummary};
use crate::event::PartitionIndex;
use crate::history::{Findings, LostRecords, PartitionViolation, ProducerFindings};

/// A part of a run's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subset {
    /// The records of the producers with these indices.
    Producers(Range<usize>),
    /// The records of one topic, including those that it had at time 0.
    ///
    /// Its producers must write to no other topic. Only those of a mirror can.
    Topic {
        /// The topic's index in the specification.
        index: usize,
        /// The cluster-wide indices of its partitions.
        partitions: Range<u32>,
    },
    /// The lags that the formula with this name reported.
    Formula(String),
}

impl Subset {
    /// The metrics that producers and topics have.
    pub const METRICS: &[MetricId] = &[
        MetricId::RecordsOffered,
        MetricId::RecordsAcked,
        MetricId::RecordsKept,
        MetricId::RecordsLost,
        MetricId::RecordsFailed,
        MetricId::RecordsFailedButWritten,
        MetricId::RecordsPending,
        MetricId::RecordsDuplicated,
        MetricId::RecordsReordered,
        MetricId::RecordsDelayed,
        MetricId::ProduceWaitMsMax,
        MetricId::ProduceStalledMs,
        MetricId::UnavailableMs,
        MetricId::UnavailableMsMax,
    ];

    /// Returns the metrics that a formula has.
    pub fn formula_metrics() -> impl Iterator<Item = &'static Metric> {
        METRICS
            .iter()
            .filter(|metric| metric.needs == Component::Formulas)
    }

    /// Whether the metric can be read from the result of [`RunSummary::select`].
    pub fn has(&self, metric: &Metric) -> bool {
        let is_about_records = Self::METRICS.contains(&metric.id);
        match self {
            Subset::Producers(_) => is_about_records,
            Subset::Topic { .. } => is_about_records || metric.needs == Component::Timestamps,
            Subset::Formula(_) => metric.needs == Component::Formulas,
        }
    }

    /// Whether the `subsets` together have all the records whose loss led to a violation.
    ///
    /// Losses are known by partition and `acks`, and by producer. So this compares their totals.
    pub fn own_loss(
        subsets: &[&Subset],
        violation: &PartitionViolation,
        findings: &Findings,
    ) -> bool {
        let mut indices = BTreeSet::new();
        for subset in subsets {
            match subset {
                Subset::Topic { partitions, .. } if partitions.contains(&violation.partition.0) => {
                    return true;
                }
                Subset::Topic { .. } | Subset::Formula(_) => {}
                Subset::Producers(range) => indices.extend(range.clone()),
            }
        }

        // The producers of the subsets that may have written those records.
        let has_acks = |producer: &ProducerFindings| {
            findings.losses.iter().any(|loss| {
                loss.partition == violation.partition
                    && loss.allowed_by == violation.allowed_by
                    && Some(loss.acks) == producer.acks
            })
        };
        let named = indices
            .into_iter()
            .filter_map(|index| findings.producers.get(index));
        let authors: Vec<_> = named
            .filter(|producer| {
                producer.partitions.contains(&violation.partition.0) && has_acks(producer)
            })
            .collect();

        // The expectation is then not tested, which says more than a violation would.
        if authors.iter().any(|producer| producer.has_unknown_losses) {
            return true;
        }

        let may_be_theirs = |loss: &&LostRecords| {
            authors.iter().any(|producer| {
                producer.partitions.contains(&loss.partition.0) && producer.acks == Some(loss.acks)
            })
        };
        let lost_by_anyone: u64 = findings
            .losses
            .iter()
            .filter(may_be_theirs)
            .map(|loss| loss.records)
            .sum();
        let lost_by_them: u64 = authors.iter().map(|producer| producer.records.lost).sum();
        !authors.is_empty() && lost_by_them >= lost_by_anyone
    }

    /// Returns the findings of the producers that write the subset's records.
    fn producers<'a>(&self, findings: &'a Findings) -> Vec<&'a ProducerFindings> {
        let all = findings.producers.iter();
        match self {
            Subset::Producers(indices) => all.take(indices.end).skip(indices.start).collect(),
            Subset::Topic { partitions, .. } => all
                .filter(|producer| partitions.contains(&producer.partitions.start))
                .collect(),
            Subset::Formula(_) => Vec::new(),
        }
    }
}

impl RunSummary {
    /// Returns a summary of the selected results. It has only the metrics that the subset
    /// [has](Subset::has), and their premises.
    pub fn select(&self, subset: &Subset) -> RunSummary {
        if let Subset::Formula(name) = subset {
            let end_of_load = self.end_of_load.as_ref();
            let end_of_load = end_of_load.map(|earlier| Box::new(earlier.select(subset)));
            let lag = LagSummary {
                selected: Some(name.clone()),
                ..self.lag.clone()
            };
            return RunSummary {
                lag,
                end_of_load,
                ..RunSummary::default()
            };
        }

        let producers = subset.producers(&self.history);
        let history = self.history.of_producers(&producers);
        let records_acked = producers.iter().map(|producer| producer.acknowledged).sum();
        let mut summary = RunSummary {
            duration_ns: self.duration_ns,
            events: self.events,
            // Premises only ask whether there was any request.
            requests: self.requests.min(history.records.offered),
            requests_acked: self.requests_acked.min(records_acked),
            records_acked,
            records_appended: producers.iter().map(|producer| producer.appended).sum(),
            history,
            ..RunSummary::default()
        };

        if let Subset::Topic { index, partitions } = subset {
            summary.timestamps = self
                .topic_timestamps
                .get(*index)
                .copied()
                .unwrap_or_default();
            let end_of_load = self.end_of_load.as_ref();
            summary.end_of_load = end_of_load.map(|earlier| Box::new(earlier.select(subset)));

            // The losses of a partition are always known, and include stored records.
            let stored = self
                .history
                .stored
                .range(PartitionIndex(partitions.start)..PartitionIndex(partitions.end));
            let topic_losses = self
                .history
                .losses
                .iter()
                .filter(|loss| partitions.contains(&loss.partition.0));

            let records = &mut summary.history.records;
            records.stored = stored.map(|(_, records)| records).sum();
            let written = records.stored + records.kept + records.lost;
            records.lost = topic_losses.map(|loss| loss.records).sum();
            records.kept = written.saturating_sub(records.lost);
            summary.history.has_unknown_losses = false;
        }
        summary
    }
}
