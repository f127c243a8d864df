//! Finds the waits of a finished run that are worth explaining. They have no spans yet.

use super::{Wait, WaitKind};
use crate::engine::SimTime;
use crate::event::PartitionIndex;
use crate::history::{ConsumerGap, Findings, Outage, ProducerWaits, RecordWait, Resync, Timeline};
use crate::spec::ClusterSpec;
use crate::summary::{MetricId, ReadAt, RunSummary, Subset};
use isrlab_protocol::Acks;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// The most outages of a run that are explained, and the most gaps of consumers. This bounds the cost of a repetition.
const LISTED_MAX: usize = 64;

/// The most producers whose records one outage follows.
const PRODUCERS_MAX: usize = 8;

impl Wait {
    /// Returns the longest outages of a run, and then the longest gaps of its consumers and mirrors.
    pub fn longest(spec: &ClusterSpec, summary: &RunSummary) -> Vec<Wait> {
        let run = Run::new(spec, summary, None);
        let mut outages: Vec<_> = run.findings.outages.observed.iter().collect();
        outages.sort_by_key(|(_, outage)| Reverse(outage.length()));
        let outages = outages.into_iter().take(LISTED_MAX);

        let all = &run.findings.consumer_gaps;
        let mut gaps: Vec<_> = all.listed.iter().chain(&all.of_mirrors).collect();
        gaps.sort_by_key(|gap| Reverse(gap.length()));

        let outages = outages.map(|(partition, outage)| run.outage(partition, outage));
        outages
            .chain(gaps.into_iter().take(LISTED_MAX).map(|gap| run.gap(gap)))
            .collect()
    }

    /// Returns the wait that gave a metric its value, within a `subset` of the records.
    /// For a sum of outages, that is the longest. Returns `None` for a metric that no single wait explains.
    pub fn behind(
        metric: MetricId,
        subset: Option<&Subset>,
        spec: &ClusterSpec,
        summary: &RunSummary,
    ) -> Option<Wait> {
        use MetricId::*;
        let run = Run::new(spec, summary, subset);
        let under_load = &summary.at(ReadAt::EndOfLoad).history;

        match metric {
            UnavailableMsMax | UnavailableMs | ProduceStalledMs => run.longest_outage(),
            ProduceWaitMsMax | ProduceLatencyMaxMs => {
                let (producer, wait) = run
                    .records(|waits| waits.longest)
                    .max_by_key(|(_, wait)| wait.length())?;
                // An early acknowledgement ends the latency, but not the wait for the commit.
                let is_same = metric == ProduceWaitMsMax
                    || run.findings.producers[producer].acks == Some(Acks::All);
                is_same.then(|| run.record(WaitKind::Record, producer, wait))
            }
            RecordsFailed => {
                let (producer, wait) = run
                    .records(|waits| waits.first_failed)
                    .min_by_key(|(_, wait)| wait.until)?;
                Some(run.record(WaitKind::FailedRecord, producer, wait))
            }
            ConsumerGapMsMax => Some(run.gap(run.findings.consumer_gaps.worst.as_ref()?)),
            RecoveryMs => Some(run.resync(under_load.resyncs.last()?)),
            OutOfSyncMsMax => Some(
                run.resync(
                    under_load
                        .resyncs
                        .iter()
                        .max_by_key(|resync| resync.period)?,
                ),
            ),
            RecoveryAfterFaultsMs => {
                // The time during the faults does not count.
                let wait = run.last_before(under_load.healed_at)?;
                let from = wait
                    .from
                    .max(under_load.healed_at - under_load.recovery_time_min);
                (from < wait.until).then_some(Wait { from, ..wait })
            }
            _ => None,
        }
    }
}

/// A finished run, and the producers whose records count.
struct Run<'a> {
    spec: &'a ClusterSpec,
    findings: &'a Findings,
    subset: Option<&'a Subset>,
    end: SimTime,
}

impl<'a> Run<'a> {
    fn new(spec: &'a ClusterSpec, summary: &'a RunSummary, subset: Option<&'a Subset>) -> Self {
        Run {
            spec,
            findings: &summary.history,
            subset,
            end: SimTime::from_nanos(summary.duration_ns),
        }
    }

    /// Returns the waits of each producer that counts, with its index.
    fn producers(&self) -> impl Iterator<Item = (usize, &'a ProducerWaits)> {
        let all = self.findings.producers.iter().enumerate();
        let selected = all.filter(|(index, producer)| match self.subset {
            Some(Subset::Producers(indices)) => indices.contains(index),
            Some(Subset::Topic { partitions, .. }) => {
                partitions.contains(&producer.partitions.start)
            }
            Some(Subset::Formula(_)) | None => true,
        });
        selected.map(|(index, producer)| (index, &producer.waits))
    }

    fn records(
        &self,
        of: fn(&ProducerWaits) -> Option<RecordWait>,
    ) -> impl Iterator<Item = (usize, RecordWait)> {
        self.producers()
            .filter_map(move |(index, waits)| Some((index, of(waits)?)))
    }

    fn wait(
        &self,
        kind: WaitKind,
        partition: PartitionIndex,
        clients: Vec<String>,
        time: Range<SimTime>,
    ) -> Wait {
        Wait {
            kind,
            partition: self.spec.partition_name(partition),
            clients,
            replica: None,
            from: time.start,
            until: time.end,
            is_open: time.end >= self.end,
            spans: Vec::new(),
        }
    }

    fn longest_outage(&self) -> Option<Wait> {
        let mut candidates = Vec::new();
        if let Some(Subset::Producers(_)) = self.subset {
            // The outages of several producers can join into a longer one.
            let mut joined = BTreeMap::<_, Timeline>::new();
            for (partition, timeline) in self.producers().flat_map(|(_, waits)| &waits.by_partition)
            {
                joined.entry(*partition).or_default().add_all(timeline);
            }
            for (partition, timeline) in joined {
                candidates.extend(timeline.listed().iter().map(|&outage| (partition, outage)));
            }
        } else {
            let all = self.findings.outages.observed.iter();
            let own = all.filter(|(partition, _)| match self.subset {
                Some(Subset::Topic { partitions, .. }) => partitions.contains(&partition.0),
                _ => true,
            });
            candidates.extend(own.map(|(partition, &outage)| (partition, outage)));
        }

        let (partition, outage) = candidates
            .into_iter()
            .min_by_key(|(_, outage)| Reverse(outage.length()))?;
        Some(self.outage(partition, &outage))
    }

    /// Names an outage, with the producers that waited longest in it.
    fn outage(&self, partition: PartitionIndex, outage: &Outage) -> Wait {
        let shares = self.producers().filter_map(|(index, waits)| {
            let overlap = waits.in_partition(partition)?.overlap(outage);
            (!overlap.is_zero()).then_some((Reverse(overlap), index))
        });
        let mut shares: Vec<_> = shares.collect();
        shares.sort_unstable();

        let names = shares
            .iter()
            .take(PRODUCERS_MAX)
            .map(|&(_, index)| self.spec.producers[index].name.clone());
        let mut wait = self.wait(
            WaitKind::Outage,
            partition,
            names.collect(),
            outage.from..outage.until,
        );
        let last = self.findings.outages.observed.partitions[partition]
            .listed()
            .last();
        wait.is_open |= self.findings.open_outages.contains(&partition)
            && last.is_some_and(|last| last.until == outage.until);
        wait
    }

    fn record(&self, kind: WaitKind, producer: usize, wait: RecordWait) -> Wait {
        let name = self.spec.producers[producer].name.clone();
        self.wait(kind, wait.partition, vec![name], wait.from..wait.until)
    }

    fn gap(&self, gap: &ConsumerGap) -> Wait {
        let name = self.spec.consumers[gap.consumer as usize].name.clone();
        self.wait(
            WaitKind::Consumer,
            gap.partition,
            vec![name],
            gap.time.clone(),
        )
    }

    fn resync(&self, resync: &Resync) -> Wait {
        Wait {
            replica: resync.broker,
            is_open: resync.is_open,
            ..self.wait(
                WaitKind::Replica,
                resync.partition,
                Vec::new(),
                resync.time.clone(),
            )
        }
    }

    /// Returns the outage or the absence of a replica that was the last to end before the cluster had healed.
    fn last_before(&self, healed_at: SimTime) -> Option<Wait> {
        let mut resyncs = self.findings.resyncs.iter();
        let mut outages = self.findings.outages.observed.iter();
        let covers = |from: SimTime, until: SimTime| from < healed_at && healed_at <= until;

        if let Some(resync) = resyncs.find(|resync| covers(resync.time.start, resync.time.end)) {
            return Some(self.resync(resync));
        }
        let (partition, outage) = outages.find(|(_, outage)| covers(outage.from, outage.until))?;
        Some(self.outage(partition, outage))
    }
}
