//! Statistics of the lags of mirrors and share groups.
//!
//! A *reader* is a mirror or a share group. Its *backlog* is the true number of records that it has yet to process.
//! Its *lag* is the number that a [`Formula`] reports, which can be wrong or unknown. A run keeps both, to show how far
//! each formula is from the truth.

use std::collections::BTreeMap;

use super::Backlog;
use crate::engine::{SimDuration, SimTime};
use crate::event::{Drained, ExcessRises, LagParts, LagSample, LagSum, PartitionIndex};
use isrlab_protocol::formula::{Formula, LagInputs, ReaderKind};
use isrlab_protocol::properties::Property;
use isrlab_protocol::share::ShareOffset;

/// The lags that one formula reported, in records. Lags and errors are about the total of a mirror
/// or share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LagCounts {
    /// Checks of a partition in which the formula reported nothing.
    pub unknown: u64,
    /// The time in which the formula reported nothing for a partition with a backlog. Of several readers, the longest.
    pub unknown_time: SimDuration,
    /// The time of the last check.
    pub(crate) checked_at: SimTime,
    /// The last reported lag; `None` if it was unknown.
    pub last: Option<i64>,
    /// Whether `last` omits a partition that had a backlog, because its lag was unknown.
    pub(crate) is_partial: bool,
    /// The lowest reported lag, which can be negative; `None` if none was reported.
    pub min: Option<i64>,
    /// The highest reported lag; `None` if none was reported.
    pub max: Option<i64>,
    /// Like `max`, if a partition without a report counts with its backlog. It is 0 if no such partition had one.
    pub(crate) max_with_unreported: i64,
    /// The largest amount by which a report was too low, or 0.
    pub below_max: i64,
    /// The largest amount by which a report was too high, or 0.
    pub above_max: i64,
    /// The time in which the lag was [wrong](crate::spec::LagSpec::tolerance). Of several readers, the longest.
    pub wrong_time: SimDuration,
    /// Whether the lag was still wrong at the last check.
    pub is_wrong: bool,
    /// The rises of the lag beyond the new records, over all partitions.
    pub rises: ExcessRises,
    /// The lag that was reported after a backlog was gone, in the worst partition.
    pub drained: Drained,
}

/// The lags of a run. All values are as of the last check of the lags.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LagSummary {
    /// Each mirror and share group, by name.
    pub readers: BTreeMap<String, ReaderSummary>,
    /// The counters of all share groups together.
    pub groups: ShareCounts,
    /// The number of records in each partition that no mirror reads, although one reads its topic.
    pub unread: BTreeMap<PartitionIndex, i64>,
    /// The first violation of each guarantee by each formula of the user, also while the run settles.
    pub own_violations: Vec<FormulaViolation>,
    /// The name of the formula that metrics read; `None` for the recommended formula of each reader.
    pub(super) selected: Option<String>,
}

/// A report in which a formula of the user broke a guarantee, and did worse than the recommended one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormulaViolation {
    /// The user's formula; always a [`Formula::Own`].
    pub formula: Formula,
    /// One of the guarantees about lag.
    pub property: Property,
    /// When the lag was computed.
    pub at: SimTime,
    /// The reported lag in records; `None` if it was unknown.
    pub lag: Option<i64>,
    /// The values from which the lag was computed.
    pub inputs: LagInputs,
    /// The backlog below its end offset, in records.
    pub backlog: i64,
}

/// The backlog and the reported lags of one mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReaderSummary {
    /// The kind of reader, which decides the formulas that apply.
    pub kind: ReaderKind,
    /// The true backlog of all its partitions, whatever the formulas report.
    pub backlog: Backlog,
    /// The reader's partitions, in ascending order.
    pub partitions: Vec<PartitionLag>,
    /// The built-in formulas, and then those of the user.
    pub formulas: Vec<(Formula, LagCounts)>,
}

/// One partition of a mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionLag {
    /// The partition that is read. For a mirror, this is the source partition.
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
    /// How a share group has used its record locks.
    pub locks: LockUsage,
}

/// How a share group has used the record locks of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LockUsage {
    /// The time in which the limit on locks kept a waiting fetch from committed records.
    pub time_at_limit: SimDuration,
    /// The most records that one fetch has locked.
    pub largest_fetch: u64,
}

/// The result of one formula in one check of a reader's lags.
pub(crate) struct LagCheck<'a> {
    pub kind: ReaderKind,
    /// The name of the reader.
    pub actor: &'a str,
    pub formula: &'a Formula,
    /// The time that the reader needs for one poll and its records.
    pub cycle: SimDuration,
    /// The number of the reader's partitions.
    pub partitions: usize,
    /// The samples of the partitions that may have changed, each with its index among the reader's partitions.
    pub samples: &'a [(usize, LagSample<'a>)],
    /// The sum over all partitions.
    pub total: LagSum,
}

impl LagSummary {
    /// Adds a check at the time `at`.
    pub(crate) fn record(&mut self, at: SimTime, check: &LagCheck<'_>) {
        let reader = match self.readers.get_mut(check.actor) {
            Some(reader) => reader,
            None => self
                .readers
                .entry(check.actor.into())
                .or_insert(ReaderSummary::new(check.kind)),
        };

        let formulas = &mut reader.formulas;
        let known = formulas
            .iter()
            .position(|(formula, _)| *formula == *check.formula);
        let index = known.unwrap_or(formulas.len());
        if known.is_none() {
            formulas.push((check.formula.clone(), LagCounts::default()));
        }
        let (_, counts) = &mut formulas[index];
        counts.record(at, &check.total);

        // Every formula has samples at this time, but the backlog must be added only once.
        if check.formula.is_recommended() {
            reader.record(at, check);
        }
    }

    /// Returns the counts of a formula, such as `proposed-14112`, over all readers.
    pub fn formula(&self, name: &str) -> LagCounts {
        Self::sum(self.readers.values(), |formula| formula.name() == name)
    }

    /// Like [`Self::formula`], over the readers of one kind. A formula of the user can fit both kinds.
    pub fn formula_for(&self, kind: ReaderKind, name: &str) -> LagCounts {
        let readers = self.readers.values().filter(|reader| reader.kind == kind);
        Self::sum(readers, |formula| formula.name() == name)
    }

    /// Returns the counts of the formula that metrics read, over all readers.
    ///
    /// If a reader never reported a lag, only the unknown lags are counted. The others' lags must not pass a limit for it.
    pub(super) fn reported(&self) -> LagCounts {
        let is_read = |formula: &Formula| match &self.selected {
            Some(name) => formula.name() == name.as_str(),
            None => formula.is_recommended(),
        };
        let sum = Self::sum(self.readers.values(), is_read);

        let has_silent_reader = self
            .readers
            .values()
            .flat_map(|reader| &reader.formulas)
            .any(|(formula, counts)| is_read(formula) && counts.max.is_none());
        if has_silent_reader {
            return LagCounts {
                unknown: sum.unknown,
                unknown_time: sum.unknown_time,
                is_partial: sum.is_partial,
                ..LagCounts::default()
            };
        }
        sum
    }

    fn sum<'a>(
        readers: impl Iterator<Item = &'a ReaderSummary>,
        includes: impl Fn(&Formula) -> bool,
    ) -> LagCounts {
        let mut sum = LagCounts::default();
        let all = readers.flat_map(|reader| &reader.formulas);
        for (formula, counts) in all {
            if includes(formula) {
                sum.add(counts);
            }
        }
        sum
    }

    pub(crate) fn mirrors(&self) -> impl Iterator<Item = &ReaderSummary> {
        self.readers.values().filter(|reader| reader.is_mirror())
    }

    pub(crate) fn share_groups(&self) -> impl Iterator<Item = &ReaderSummary> {
        self.readers.values().filter(|reader| !reader.is_mirror())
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
        let found = self
            .formulas
            .iter()
            .find(|(formula, _)| formula.is_recommended());
        found.map(|&(_, counts)| counts).unwrap_or_default()
    }

    /// Adds a check by the recommended formula.
    fn record(&mut self, at: SimTime, check: &LagCheck<'_>) {
        self.partitions
            .resize_with(check.partitions, Default::default);
        for (index, sample) in check.samples {
            let partition = &mut self.partitions[*index];
            partition.index = sample.partition.unwrap_or_default();
            partition.reported = sample.reported;
            partition.backlog.catch_up(&self.backlog);
            partition.backlog.record(at, sample, check.cycle);

            match sample.parts {
                LagParts::Mirror { task, .. } => partition.task = task,
                LagParts::Share {
                    described,
                    unprocessed,
                    has_deleted,
                    ..
                } => {
                    partition.described = described;
                    partition.unprocessed = unprocessed;
                    partition.has_deleted = has_deleted;
                }
                LagParts::Sum => {}
            }
        }

        let parts = self
            .partitions
            .iter_mut()
            .map(|partition| &mut partition.backlog);
        self.backlog.record_sum(at, check.cycle, parts);
    }

    /// Gives each partition the checks that it has skipped.
    pub(crate) fn catch_up(&mut self) {
        for partition in &mut self.partitions {
            partition.backlog.catch_up(&self.backlog);
        }
    }

    /// Returns the records that a share group has passed and never processed.
    pub fn unprocessed(&self) -> i64 {
        self.partitions
            .iter()
            .map(|partition| partition.unprocessed)
            .sum()
    }

    /// Whether the reader is a mirror, and not a share group.
    pub fn is_mirror(&self) -> bool {
        self.kind == ReaderKind::Mirror
    }
}

/// Counters of share groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ShareCounts {
    /// Records that members have accepted or rejected.
    pub acknowledged: u64,
    /// Records whose acknowledgement the leader refused, because the member had lost a lock.
    pub refused: u64,
    /// Writes that leaders sent to the share coordinator.
    pub writes: u64,
    /// Writes that were lost, or whose response was lost, because of a fault.
    pub writes_failed: u64,
}

impl ShareCounts {
    pub(crate) fn add(&mut self, other: &ShareCounts) {
        self.acknowledged += other.acknowledged;
        self.refused += other.refused;
        self.writes += other.writes;
        self.writes_failed += other.writes_failed;
    }
}

impl LagCounts {
    /// Returns the rises beyond the new records; `None` unless a partition had two reports.
    pub(crate) fn tested_rises(self) -> Option<ExcessRises> {
        self.rises.is_tested.then_some(self.rises)
    }

    fn record(&mut self, at: SimTime, total: &LagSum) {
        if self.is_partial {
            self.unknown_time += at - self.checked_at;
        }
        self.checked_at = at;

        self.unknown += total.unknown;
        self.drained = total.drained;
        self.last = total.reported;
        self.rises = total.rises;
        self.is_partial = total.is_partial;
    }

    /// Adds the counts of another reader or formula. Unknown lags are left out.
    fn add(&mut self, other: &LagCounts) {
        self.last = match (self.last, other.last) {
            (Some(lag), Some(other_lag)) => Some(lag.saturating_add(other_lag)),
            (lag, other_lag) => lag.or(other_lag),
        };
        self.rises = self.rises.plus(other.rises);
        self.drained = self.drained.worse(other.drained);
        self.is_partial |= other.is_partial;
        self.unknown += other.unknown;
        self.unknown_time = self.unknown_time.max(other.unknown_time);
        self.min = self.min.into_iter().chain(other.min).min();
        self.max = self.max.max(other.max);
        self.max_with_unreported = self.max_with_unreported.max(other.max_with_unreported);
        self.below_max = self.below_max.max(other.below_max);
        self.above_max = self.above_max.max(other.above_max);
        self.wrong_time = self.wrong_time.max(other.wrong_time);
        self.is_wrong |= other.is_wrong;
    }
}
