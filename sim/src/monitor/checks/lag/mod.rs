//! The guarantees of mirrors and share groups.
//!
//! Such a reader *reports* a lag, which a *formula* computes and may get wrong. The checks compare it with the
//! *backlog*: the true number of committed records that the reader has not processed.

mod deliveries;
mod excuse;
mod mirror;
mod mirror_excuses;
mod reports;
mod share;
mod share_excuses;
mod unprocessed;

use std::collections::BTreeSet;

use self::mirror::MirrorRecord;
use self::share::ShareRecord;
use crate::engine::SimTime;
use crate::event::reader::{
    Handback, MirrorEvent, MirrorSample, MirrorView, ReaderPartition, Renewals,
    SharePartitionEvent, ShareSample, ShareView,
};
use crate::event::{Evaluations, LagSample, LagSum};
use crate::monitor::report::{Judge, Reporter};
use crate::monitor::tracker::{MirrorProgress, Tracker};
use crate::spec::ClusterSpec;
use crate::summary::FormulaViolation;
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_protocol::share::{MemberId, OffsetRange, SharePartition, ShareState, StateBatch};

/// Completes the `total` of a reader's partitions with the times at which it read the inputs of a formula.
pub(crate) fn renew(total: &mut LagSum, formula: &Formula, renewals: Renewals) {
    match renewals {
        Renewals::Mirror { oldest_poll, check } => {
            mirror::renew(total, formula, oldest_poll, check)
        }
        Renewals::Share(oldest) => {
            total.end_read_at = oldest.map(|times| times.end_at);
            total.progress_read_at = oldest.map(|times| times.summary_at);
        }
    }
}

/// The state of each partition of each reader. A [`ReaderPartition`] has both indices.
#[derive(Clone, Debug)]
pub(crate) struct LagChecker {
    mirrors: Vec<Vec<MirrorRecord>>,
    share_groups: Vec<Vec<ShareRecord>>,
}

impl LagChecker {
    pub(crate) fn new(spec: &ClusterSpec, tracker: &Tracker) -> Self {
        let formulas = spec.lag.formulas(ReaderKind::Mirror);
        let mirrors = tracker.readers.mirrors.iter().map(|partitions| {
            let partitions = partitions.iter();
            partitions
                .map(|progress| MirrorRecord::new(progress, &formulas))
                .collect()
        });

        let formulas = spec.lag.formulas(ReaderKind::ShareGroup);
        let share_groups = spec.lag.share_groups.iter().map(|group| {
            let settings = group.settings.with_defects_of(&spec.profile);
            let read = spec.partitions_of(group.topic).map(PartitionIndex);
            read.map(|partition| ShareRecord::new(group, settings, partition, &formulas))
                .collect()
        });

        LagChecker {
            mirrors: mirrors.collect(),
            share_groups: share_groups.collect(),
        }
    }

    /// Handles a step of a mirror in one of its partitions. `progress` is from before that step.
    #[inline]
    pub(crate) fn on_mirror_event(
        &mut self,
        id: ReaderPartition,
        event: &MirrorEvent,
        progress: &MirrorProgress,
        state: MirrorView<'_>,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let judge = &mut out.judge(reported, progress.source);
        self.mirrors[id.reader][id.index].on_event(event, progress, state, judge);
    }

    /// Handles a step of a share group in one of its partitions. Returns that partition.
    pub(crate) fn on_share_event(
        &mut self,
        tracker: &Tracker,
        id: ReaderPartition,
        event: SharePartitionEvent,
        state: ShareView<'_>,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) -> PartitionIndex {
        let record = &mut self.share_groups[id.reader][id.index];
        let partition = record.partition;
        let committed = tracker.partitions[partition].committed;
        record.on_event(event, state, committed, &mut out.judge(reported, partition));
        partition
    }

    /// Handles a share group's leader that has just loaded the `saved` state.
    pub(crate) fn on_share_load(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        saved: &ShareState,
    ) {
        self.share_groups[id.reader][id.index].on_load(leader, saved);
    }

    /// Handles the records that a share group's leader sends to a member.
    pub(crate) fn on_share_delivery(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        member: MemberId,
        records: OffsetRange,
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let record = &mut self.share_groups[id.reader][id.index];
        let mut judge = out.judge(reported, record.partition);
        record.on_delivery(leader, member, records, &mut judge);
    }

    /// Handles the end of an acquisition, or a member's attempt to end one. `changed` has the records' new states.
    pub(crate) fn on_share_handback(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        handback: Handback<'_>,
        changed: &[StateBatch],
        reported: &mut Evaluations,
        out: &mut Reporter<'_>,
    ) {
        let record = &mut self.share_groups[id.reader][id.index];
        let mut judge = out.judge(reported, record.partition);
        record.on_handback(leader, handback, changed, &mut judge);
    }

    /// Returns the current lag of a mirror's partition by each formula; `None` where it is unknown.
    pub(crate) fn mirror_lags(&self, id: ReaderPartition) -> impl Iterator<Item = Option<i64>> {
        let record = &self.mirrors[id.reader][id.index];
        record.reports.iter().map(|reports| reports.lag)
    }

    /// Returns the same for a share group.
    pub(crate) fn share_lags(&self, id: ReaderPartition) -> impl Iterator<Item = Option<i64>> {
        let record = &self.share_groups[id.reader][id.index];
        record.reports.iter().map(|reports| reports.lag)
    }

    /// Samples a partition of the mirror with this name. `formula` has its index too.
    pub(crate) fn sample_mirror<'a>(
        &self,
        tracker: &Tracker,
        view: &View<'_>,
        (id, name): (ReaderPartition, &'a str),
        formula: (usize, &'a Formula),
        state: MirrorSample<'_>,
        at: SimTime,
    ) -> (LagSample<'a>, LagSum) {
        let progress = &tracker.readers.mirrors[id.reader][id.index];
        self.mirrors[id.reader][id.index].sample(progress, view, name, state, formula, at)
    }

    /// Samples a partition of the share group with this name. `formula` has its index too.
    pub(crate) fn sample_share_group<'a>(
        &self,
        view: &View<'_>,
        (id, name): (ReaderPartition, &'a str),
        formula: (usize, &'a Formula),
        state: ShareSample<'a>,
        at: SimTime,
    ) -> (LagSample<'a>, LagSum) {
        self.share_groups[id.reader][id.index].sample(view, name, state, formula, at)
    }

    /// Returns the first violation of each guarantee by each formula of the user.
    pub(crate) fn own_formula_violations(&self) -> Vec<FormulaViolation> {
        let mirrors = self.mirrors.iter().flatten();
        let groups = self.share_groups.iter().flatten();
        let all = mirrors
            .flat_map(|record| &record.reports)
            .chain(groups.flat_map(|record| &record.reports));
        let mut violations: Vec<_> = all
            .flat_map(|reports| &reports.violations)
            .cloned()
            .collect();

        violations.sort_by_key(|violation| violation.at);
        let mut seen = BTreeSet::new();
        violations.retain(|violation| {
            seen.insert((violation.property, violation.formula.name().to_owned()))
        });
        violations
    }
}
