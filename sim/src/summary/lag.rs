//! Statistics of the lags of mirrors and share groups.

use std::collections::BTreeMap;

use super::{Backlog, Outlook};
use crate::engine::{SimDuration, SimTime};
use crate::event::{Accuracy, LagParts, LagSample, PartitionIndex, QuietRises};
use crate::protocol::share::ShareOffset;

/// The name of the lag rule of share groups.
pub const SHARE_RULE: &str = "kip-1226";

/// The lags that one rule reported, in records. Accuracy is judged for each partition. The other
/// values are about the total of a mirror or share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LagCounts {
    /// All samples, including those without a report.
    pub samples: u64,
    /// Samples in which the rule reported nothing.
    pub unknown: u64,
    /// Samples that differed from the true lag only because their inputs were old.
    pub(crate) stale: u64,
    /// Samples that differed by more than that.
    pub(crate) wrong: u64,
    /// The largest difference that the age of the inputs does not explain.
    pub wrong_by_max: i64,
    /// The last reported lag; `None` if it was unknown.
    pub last: Option<i64>,
    /// Whether `last` omits a partition that had a backlog, because its lag was unknown.
    pub(crate) is_partial: bool,
    /// The lowest reported lag, which can be negative; `None` if none was reported.
    pub min: Option<i64>,
    /// The highest reported lag; `None` if none was reported.
    pub max: Option<i64>,
    /// The largest amount by which a report was too low, or 0.
    pub below_max: i64,
    /// The largest amount by which a report was too high, or 0.
    pub above_max: i64,
    /// Those of all partitions.
    pub rises: QuietRises,
}

/// The lags of a run. All values are as of the last check of the lags.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LagSummary {
    /// Each mirror and share group, by name.
    pub readers: BTreeMap<String, ReaderSummary>,
    /// The counters of all share groups together.
    pub groups: ShareCounts,
    /// By partition index: the records that no mirror reads, although one reads their topic.
    pub unread: BTreeMap<PartitionIndex, i64>,
    /// Whether a mirror flushed an offset that its version would have failed to flush (KAFKA-12226).
    pub has_failed_flush: bool,
}

/// The backlog and the reported lags of one mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ReaderSummary {
    /// The true backlog of all its partitions, whatever the rules report.
    pub backlog: Backlog,
    /// In ascending order.
    pub partitions: Vec<PartitionLag>,
    /// The name and the counts of each of its lag rules. The first is `proposed-14112` or [`SHARE_RULE`].
    pub rules: Vec<(&'static str, LagCounts)>,
}

/// One partition of a mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionLag {
    /// For a mirror, the source partition.
    pub index: PartitionIndex,
    /// The true backlog.
    pub backlog: Backlog,
    /// The last lag by the reader's first rule; `None` if it was unknown.
    pub reported: Option<i64>,
    /// The group coordinator's last response for a share group.
    pub described: Option<ShareOffset>,
    /// The number of a mirror's task, from 0.
    pub task: u32,
}

impl LagSummary {
    /// Adds one rule's samples of all partitions of a reader. `cycle` is the time that
    /// the reader needs for one poll and its records.
    pub(crate) fn record(&mut self, at: SimTime, samples: &[LagSample<'_>], cycle: SimDuration) {
        let total = LagSample::total(samples);
        let reader = match self.readers.get_mut(total.actor) {
            Some(reader) => reader,
            None => self.readers.entry(total.actor.into()).or_default(),
        };
        let rules = &mut reader.rules;
        let index = rules.iter().take_while(|it| it.0 != total.rule).count();
        if index == rules.len() {
            rules.push((total.rule, LagCounts::default()));
        }
        rules[index].1.record(samples, &total);
        if index == 0 {
            reader.record(at, samples, cycle);
        }
    }

    /// Returns the counts of a lag rule, such as `proposed-14112` or [`SHARE_RULE`], over all readers.
    pub fn rule(&self, name: &str) -> LagCounts {
        let mut sum = LagCounts::default();
        let all = self.readers.values().flat_map(|reader| &reader.rules);
        all.filter(|it| it.0 == name).for_each(|it| sum.add(&it.1));
        sum
    }

    pub(crate) fn mirrors(&self) -> impl Iterator<Item = &ReaderSummary> {
        self.readers.values().filter(|it| it.is_mirror())
    }

    pub(crate) fn share_groups(&self) -> impl Iterator<Item = &ReaderSummary> {
        self.readers.values().filter(|it| !it.is_mirror())
    }
}

impl ReaderSummary {
    fn record(&mut self, at: SimTime, samples: &[LagSample<'_>], cycle: SimDuration) {
        self.partitions.resize_with(samples.len(), Default::default);
        for (it, sample) in self.partitions.iter_mut().zip(samples) {
            it.index = sample.partition.unwrap_or_default();
            it.reported = sample.reported;
            it.backlog.record(at, sample, cycle);
            match sample.parts {
                LagParts::Mirror { task, .. } => it.task = task.0,
                LagParts::Share { described, .. } => it.described = described,
                LagParts::Sum => {}
            }
        }
        self.backlog
            .record_sum(at, self.partitions.iter().map(|it| &it.backlog));
    }

    /// Returns the records that a share group has passed and never processed; a lower bound.
    pub fn dropped(&self) -> i64 {
        self.partitions.iter().map(|it| it.backlog.dropped()).sum()
    }

    /// False for a share group.
    pub fn is_mirror(&self) -> bool {
        self.rules.iter().all(|it| it.0 != SHARE_RULE)
    }

    /// Predicts the future of the whole backlog. It keeps up only if each partition does.
    pub fn outlook(&self) -> Outlook {
        let mut outlook = self.backlog.outlook();
        for PartitionLag { backlog, .. } in &self.partitions {
            outlook = match (outlook.gone_at(), backlog.outlook()) {
                (None, _) => break,
                (_, Outlook::Stuck(_)) => Outlook::Steady,
                // The trend of a partition that often waits for the others says little.
                _ if backlog.takes_turns() => continue,
                (Some(total), Outlook::Shrinks(own)) => Outlook::Shrinks(own.max(total)),
                (_, own) if own.is_behind() => Outlook::Steady,
                _ => continue,
            };
        }
        outlook
    }
}

/// Counters of share groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ShareCounts {
    /// Records that its members have accepted or rejected.
    pub acknowledged: u64,
    /// Records whose acknowledgement the leader refused, because the member had lost a lock.
    pub refused: u64,
    /// Writes to the share coordinator that its leaders sent.
    pub writes: u64,
    /// Writes that were lost, or whose response was lost, because of a fault.
    pub writes_failed: u64,
    /// Writes that a fault delayed.
    pub writes_late: u64,
}

impl ShareCounts {
    pub(crate) fn add(&mut self, other: &ShareCounts) {
        self.acknowledged += other.acknowledged;
        self.refused += other.refused;
        self.writes += other.writes;
        self.writes_failed += other.writes_failed;
        self.writes_late += other.writes_late;
    }
}

impl LagCounts {
    fn record(&mut self, samples: &[LagSample<'_>], total: &LagSample<'_>) {
        for sample in samples {
            match sample.accuracy() {
                Accuracy::Exact => {}
                Accuracy::Stale => self.stale += 1,
                Accuracy::Unknown => self.unknown += 1,
                Accuracy::Wrong(records) => {
                    self.wrong += 1;
                    self.wrong_by_max = self.wrong_by_max.max(records);
                }
            }
        }
        self.last = total.reported;
        self.rises = total.rises;
        self.is_partial = samples
            .iter()
            .any(|it| it.reported.is_none() && it.truth > 0);
        self.samples += samples.len() as u64;
    }

    fn add(&mut self, other: &LagCounts) {
        self.last = (self.last.into_iter().chain(other.last)).reduce(i64::saturating_add);
        self.rises = self.rises.plus(other.rises);
        self.is_partial |= other.is_partial;
        self.samples += other.samples;
        self.unknown += other.unknown;
        self.stale += other.stale;
        self.wrong += other.wrong;
        self.wrong_by_max = self.wrong_by_max.max(other.wrong_by_max);
        self.min = self.min.into_iter().chain(other.min).min();
        self.max = self.max.max(other.max);
        self.below_max = self.below_max.max(other.below_max);
        self.above_max = self.above_max.max(other.above_max);
    }

    /// Returns the name of each [`Accuracy`], and its number of samples.
    pub fn by_accuracy(&self) -> [(&'static str, u64); 4] {
        let exact = self.samples - self.stale - self.wrong - self.unknown;
        [
            (Accuracy::Exact, exact),
            (Accuracy::Stale, self.stale),
            (Accuracy::Wrong(self.wrong_by_max), self.wrong),
            (Accuracy::Unknown, self.unknown),
        ]
        .map(|(accuracy, samples)| (accuracy.name(), samples))
    }
}
