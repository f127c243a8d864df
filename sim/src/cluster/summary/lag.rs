//! Statistics of the lags of mirrors and share groups.

use std::collections::BTreeMap;

use super::Backlog;
use crate::cluster::observer::{Accuracy, LagParts, LagSample};
use crate::engine::{SimDuration, SimTime};
use crate::protocol::mirror::LagRule;
use crate::protocol::share::ShareOffset;

/// The lags that one rule reported, over all samples and all mirrors or share groups. Lags are in
/// records.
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
    /// The lowest reported lag, which can be negative; `None` if none was reported.
    pub min: Option<i64>,
    /// The highest reported lag; `None` if none was reported.
    pub max: Option<i64>,
    /// The largest amount by which a report was too low, or 0.
    pub below_max: i64,
    /// The largest amount by which a report was too high, or 0.
    pub above_max: i64,
}

/// The lags of a run. All values are as of the last lag sample.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LagSummary {
    /// By rule, in the order of [`LagRule::ALL`].
    pub(crate) mirror: [LagCounts; LagRule::ALL.len()],
    /// The lags that the group coordinator reported for share groups.
    pub share: LagCounts,
    /// Each mirror and share group, by name.
    pub readers: BTreeMap<String, ReaderSummary>,
    /// The counters of all share groups together.
    pub groups: ShareCounts,
    /// The records in all [unread](ReaderSummary::unread) partitions.
    pub(crate) records_unread: i64,
}

/// The backlog and the reported lags of one mirror or share group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ReaderSummary {
    is_mirror: bool,
    /// The true backlog, whatever the rules report.
    pub backlog: Backlog,
    /// The name and the counts of each of its lag rules.
    pub rules: Vec<(String, LagCounts)>,
    /// The group coordinator's last response for a share group.
    pub described: Option<ShareOffset>,
    /// The numbers of the partitions of its topic that have records, but no mirror or share group.
    pub unread: Vec<usize>,
}

impl LagSummary {
    /// Adds a sample. `cycle` is the time that its mirror or share group needs for one poll and its
    /// records.
    pub(crate) fn record(&mut self, at: SimTime, sample: &LagSample<'_>, cycle: SimDuration) {
        let reader = match self.readers.get_mut(sample.actor) {
            Some(reader) => reader,
            None => self.readers.entry(sample.actor.into()).or_default(),
        };
        reader.backlog.record(at, sample, cycle);
        let index = reader
            .rules
            .iter()
            .position(|(name, _)| name == sample.rule);
        let index = index.unwrap_or_else(|| {
            reader
                .rules
                .push((sample.rule.into(), LagCounts::default()));
            reader.rules.len() - 1
        });
        reader.rules[index].1.record(sample);
        match sample.parts {
            // A mirror reports its rules in the order of `LagRule::ALL`.
            LagParts::Mirror { .. } => {
                reader.is_mirror = true;
                self.mirror[index].record(sample);
            }
            LagParts::Share { described, .. } => {
                reader.described = described;
                self.share.record(sample);
            }
        }
    }

    /// Returns the backlogs of all mirrors, or of all share groups.
    pub(crate) fn backlogs(&self, of_mirrors: bool) -> impl Iterator<Item = &Backlog> {
        let readers = self.readers.values();
        readers
            .filter(move |reader| reader.is_mirror == of_mirrors)
            .map(|reader| &reader.backlog)
    }
}

/// Counters of share groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct ShareCounts {
    /// Records that its members have accepted or rejected.
    pub acknowledged: u64,
    /// Writes to the share coordinator that its leaders sent.
    pub writes: u64,
    /// Writes that were lost, or whose response was lost, because of a fault.
    pub writes_failed: u64,
    /// Writes that a fault delayed.
    pub writes_late: u64,
    /// Times the reported lag rose without new records or an altered offset.
    pub quiet_rises: u64,
    /// The largest such rise, in records.
    pub(crate) quiet_rise_max: i64,
}

impl ShareCounts {
    pub(crate) fn add(&mut self, other: &ShareCounts) {
        self.acknowledged += other.acknowledged;
        self.writes += other.writes;
        self.writes_failed += other.writes_failed;
        self.writes_late += other.writes_late;
        self.quiet_rises += other.quiet_rises;
        self.quiet_rise_max = self.quiet_rise_max.max(other.quiet_rise_max);
    }
}

impl LagCounts {
    fn record(&mut self, sample: &LagSample<'_>) {
        let (lag, accuracy) = (sample.reported, sample.accuracy());
        let error = lag.map_or(0, |lag| lag - sample.truth);
        let wrong_by = match accuracy {
            Accuracy::Wrong(records) => records,
            _ => 0,
        };
        self.last = lag;
        self.add(&LagCounts {
            samples: 1,
            unknown: (accuracy == Accuracy::Unknown).into(),
            stale: (accuracy == Accuracy::Stale).into(),
            wrong: (wrong_by > 0).into(),
            wrong_by_max: wrong_by,
            last: lag,
            min: lag,
            max: lag,
            below_max: -error,
            above_max: error,
        });
    }

    /// Adds the samples of another reader or run. `last` stays.
    pub fn add(&mut self, other: &LagCounts) {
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
