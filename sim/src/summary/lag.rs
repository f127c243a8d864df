//! Statistics of the lags of mirrors and share groups.

use std::collections::BTreeMap;

use super::Backlog;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Drained, LagParts, LagSample, PartitionIndex, QuietRises};
use crate::properties::Property;
use crate::protocol::formula::{Formula, LagInputs, ReaderKind};
use crate::protocol::share::ShareOffset;

/// The lags that one formula reported, in records. Lags and errors are about the total of a mirror
/// or share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LagCounts {
    /// Checks of a partition in which the formula reported nothing.
    pub unknown: u64,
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
    /// The worst of all partitions.
    pub drained: Drained,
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
    /// The first violation of each guarantee by each formula of the user, also while the run settles.
    pub own_violations: Vec<FormulaViolation>,
}

/// A report in which a formula of the user broke a guarantee, and did worse than the recommended one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormulaViolation {
    /// Always a [`Formula::Own`].
    pub formula: Formula,
    /// One of the guarantees about lag.
    pub property: Property,
    /// When the lag was computed.
    pub at: SimTime,
    /// In records; `None` if it was unknown.
    pub lag: Option<i64>,
    /// The values from which it was computed.
    pub inputs: LagInputs,
    /// The backlog below its end offset, in records.
    pub backlog: i64,
}

/// The backlog and the reported lags of one mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReaderSummary {
    /// It decides which formulas apply.
    pub kind: ReaderKind,
    /// The true backlog of all its partitions, whatever the formulas report.
    pub backlog: Backlog,
    /// In ascending order.
    pub partitions: Vec<PartitionLag>,
    /// The built-in formulas, and then those of the user.
    pub formulas: Vec<(Formula, LagCounts)>,
}

/// One partition of a mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionLag {
    /// For a mirror, the source partition.
    pub index: PartitionIndex,
    /// The true backlog.
    pub backlog: Backlog,
    /// The last lag by the recommended formula; `None` if it was unknown.
    pub reported: Option<i64>,
    /// The group coordinator's last response for a share group.
    pub described: Option<ShareOffset>,
    /// The records that a share group has passed and never processed.
    pub unprocessed: i64,
    /// Whether records were deleted while they were waiting for a member.
    pub has_deleted: bool,
    /// The number of a mirror's task, from 0.
    pub task: u32,
}

impl LagSummary {
    /// Adds one formula's samples of all partitions of a reader. `cycle` is the time that
    /// the reader needs for one poll and its records.
    pub(crate) fn record(&mut self, at: SimTime, samples: &[LagSample<'_>], cycle: SimDuration) {
        let total = LagSample::total(samples);
        let reader = match self.readers.get_mut(total.actor) {
            Some(reader) => reader,
            None => {
                let kind = match samples[0].parts {
                    LagParts::Mirror { .. } => ReaderKind::Mirror,
                    _ => ReaderKind::ShareGroup,
                };
                self.readers
                    .entry(total.actor.into())
                    .or_insert(ReaderSummary::new(kind))
            }
        };
        let formulas = &mut reader.formulas;
        let index = formulas
            .iter()
            .take_while(|it| it.0 != *total.formula)
            .count();
        if index == formulas.len() {
            formulas.push((total.formula.clone(), LagCounts::default()));
        }
        formulas[index].1.record(samples, &total);
        if total.formula.is_recommended() {
            reader.record(at, samples, cycle);
        }
    }

    /// Returns the counts of a formula, such as `proposed-14112`, over all readers.
    pub fn formula(&self, name: &str) -> LagCounts {
        self.sum(|it| it.name() == name)
    }

    /// Returns the counts of all formulas of the user, over all readers.
    pub(crate) fn own_formulas(&self) -> LagCounts {
        self.sum(Formula::is_own)
    }

    fn sum(&self, includes: impl Fn(&Formula) -> bool) -> LagCounts {
        let mut sum = LagCounts::default();
        let all = self.readers.values().flat_map(|reader| &reader.formulas);
        all.filter(|it| includes(&it.0))
            .for_each(|it| sum.add(&it.1));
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
    pub(super) fn new(kind: ReaderKind) -> Self {
        ReaderSummary {
            kind,
            backlog: Backlog::default(),
            partitions: Vec::new(),
            formulas: Vec::new(),
        }
    }

    /// Returns the counts of the [recommended](Formula::recommended) formula.
    pub fn recommended(&self) -> LagCounts {
        let found = self.formulas.iter().find(|it| it.0.is_recommended());
        found.map(|it| it.1).unwrap_or_default()
    }

    fn record(&mut self, at: SimTime, samples: &[LagSample<'_>], cycle: SimDuration) {
        self.partitions.resize_with(samples.len(), Default::default);
        for (it, sample) in self.partitions.iter_mut().zip(samples) {
            it.index = sample.partition.unwrap_or_default();
            it.reported = sample.reported;
            it.backlog.record(at, sample, cycle);
            match sample.parts {
                LagParts::Mirror { task } => it.task = task.0,
                LagParts::Share {
                    described,
                    unprocessed,
                    has_deleted,
                    ..
                } => {
                    it.described = described;
                    it.unprocessed = unprocessed;
                    it.has_deleted = has_deleted;
                }
                LagParts::Sum => {}
            }
        }
        self.backlog
            .record_sum(at, self.partitions.iter().map(|it| &it.backlog));
    }

    /// Returns the records that a share group has passed and never processed.
    pub fn unprocessed(&self) -> i64 {
        self.partitions.iter().map(|it| it.unprocessed).sum()
    }

    /// False for a share group.
    pub fn is_mirror(&self) -> bool {
        self.kind == ReaderKind::Mirror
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
    /// Returns `None` unless two consecutive reports had the same end offset.
    pub(crate) fn tested_rises(self) -> Option<QuietRises> {
        (self.rises.compared > 0).then_some(self.rises)
    }

    fn record(&mut self, samples: &[LagSample<'_>], total: &LagSample<'_>) {
        self.unknown += samples.iter().filter(|it| it.reported.is_none()).count() as u64;
        self.drained = total.drained;
        self.last = total.reported;
        self.rises = total.rises;
        self.is_partial = samples
            .iter()
            .any(|it| it.reported.is_none() && it.backlog > 0);
    }

    fn add(&mut self, other: &LagCounts) {
        self.last = (self.last.into_iter().chain(other.last)).reduce(i64::saturating_add);
        self.rises = self.rises.plus(other.rises);
        self.drained = self.drained.worse(other.drained);
        self.is_partial |= other.is_partial;
        self.unknown += other.unknown;
        self.min = self.min.into_iter().chain(other.min).min();
        self.max = self.max.max(other.max);
        self.below_max = self.below_max.max(other.below_max);
        self.above_max = self.above_max.max(other.above_max);
    }
}
