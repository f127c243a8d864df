//! Passes the steps of producers, mirrors and share groups to the parts of the monitor.

use super::Monitor;
use super::checks::lag::renew;
use super::report::Reporter;
use crate::engine::SimDuration;
use crate::event::Stream;
use crate::event::reader::{
    Handback, MirrorEvent, MirrorSample, MirrorView, ReaderPartition, Renewals,
    SharePartitionEvent, ShareSample, ShareView,
};
use crate::spec::ClusterSpec;
use crate::summary::LagCheck;
use crate::view::View;
use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::share::{MemberId, OffsetRange, SharePartition, ShareState, StateBatch};

/// The timer that reads the reported lags. A check updates the run's summary, and a sample goes to the observer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LagTimer {
    Check,
    Sample,
    CheckAndSample,
}

/// The functions that read the state of mirrors and share groups.
pub(crate) struct LagSources<S, M, R> {
    /// Returns the state of one partition of a share group.
    pub share: S,
    /// Returns the state of one partition of a mirror.
    pub mirror: M,
    /// Returns the state of the reader of this kind and index.
    pub reader: R,
}

/// The state of a whole mirror or share group.
pub(crate) struct ReaderState {
    /// The time that it needs for one poll and its records.
    pub cycle: SimDuration,
    /// The indices of the partitions to sample, in ascending order. The others are as in their last sample.
    pub selected: Vec<usize>,
    pub renewals: Renewals,
}

impl Monitor {
    /// Handles records that an application or a mirror passes to its producer.
    #[inline(always)]
    pub(crate) fn on_offered(&mut self, stream: Stream, records: u32) {
        self.stats
            .exposure
            .on_offered(&self.tracker, stream, records);
    }

    /// Handles records whose producer reports their success or failure.
    #[inline(always)]
    pub(crate) fn on_completed(&mut self, stream: Stream, records: u32) {
        self.stats
            .exposure
            .on_completed(&self.tracker, stream, records);
    }

    /// Handles a step of a mirror in one of its partitions.
    #[inline]
    pub(crate) fn on_mirror_event(
        &mut self,
        id: ReaderPartition,
        event: MirrorEvent,
        state: MirrorView<'_>,
        out: &mut Reporter<'_>,
    ) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        let progress = &mut tracker.readers.mirrors[id.reader][id.index];
        checks
            .lags
            .on_mirror_event(id, &event, progress, state, &mut checks.reported, out);
        progress.on_event(&event, state.flushed_offset);

        let changes_lag = matches!(
            event,
            MirrorEvent::Stopped | MirrorEvent::EndOffsetRead { .. }
        );
        if changes_lag {
            stats
                .lags
                .on_mirror_report(id, checks.lags.mirror_lags(id), out.now);
        }
        let changes_backlog = !matches!(event, MirrorEvent::EndOffsetRead { .. });
        if changes_backlog {
            stats.lags.touch_readers(progress.source);
        }
    }

    /// Handles a step of a share group in one of its partitions.
    pub(crate) fn on_share_event(
        &mut self,
        id: ReaderPartition,
        event: SharePartitionEvent,
        state: ShareView<'_>,
        out: &mut Reporter<'_>,
    ) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        let partition =
            checks
                .lags
                .on_share_event(tracker, id, event, state, &mut checks.reported, out);
        stats
            .lags
            .on_share_report(id, checks.lags.share_lags(id), out.now);
        stats.lags.touch_readers(partition);
    }

    /// Handles a share group's leader that has just loaded the `saved` state.
    pub(crate) fn on_share_load(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        saved: &ShareState,
    ) {
        self.checks.lags.on_share_load(id, leader, saved);
    }

    /// Handles the records that a share group's leader sends to a member.
    #[inline(always)]
    pub(crate) fn on_share_delivery(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        member: MemberId,
        records: OffsetRange,
        out: &mut Reporter<'_>,
    ) {
        let checks = &mut self.checks;
        checks
            .lags
            .on_share_delivery(id, leader, member, records, &mut checks.reported, out);
    }

    /// Handles the end of an acquisition, or a member's attempt to end one. `changed` has the records' new states.
    #[inline(always)]
    pub(crate) fn on_share_handback(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        handback: Handback<'_>,
        changed: &[StateBatch],
        out: &mut Reporter<'_>,
    ) {
        let checks = &mut self.checks;
        checks
            .lags
            .on_share_handback(id, leader, handback, changed, &mut checks.reported, out);
    }

    /// Reads the lag that each formula of each mirror and share group reports.
    pub(crate) fn read_lags<'a>(
        &mut self,
        spec: &ClusterSpec,
        view: &View<'_>,
        sources: LagSources<
            impl Fn(ReaderPartition) -> ShareSample<'a>,
            impl Fn(ReaderPartition) -> MirrorSample<'a>,
            impl Fn(ReaderKind, usize) -> ReaderState,
        >,
        timer: LagTimer,
        out: &mut Reporter<'_>,
    ) {
        let now = out.now;
        let groups = spec
            .lag
            .share_groups
            .iter()
            .map(|group| (ReaderKind::ShareGroup, &group.name));
        let mirrors = spec
            .lag
            .mirrors
            .iter()
            .map(|mirror| (ReaderKind::Mirror, &mirror.name));

        for (reader, (kind, actor)) in groups.enumerate().chain(mirrors.enumerate()) {
            let state = (sources.reader)(kind, reader);
            let formulas = spec.lag.formulas(kind);
            let mut samples = Vec::with_capacity(state.selected.len());

            for numbered @ (number, formula) in formulas.iter().enumerate() {
                let lags = &self.checks.lags;
                let sums = self.stats.lags.sums(kind, reader, number);
                samples.clear();
                for &index in &state.selected {
                    let id = ReaderPartition { reader, index };
                    let (sample, values) = match kind {
                        ReaderKind::ShareGroup => lags.sample_share_group(
                            view,
                            (id, actor),
                            numbered,
                            (sources.share)(id),
                            now,
                        ),
                        ReaderKind::Mirror => lags.sample_mirror(
                            &self.tracker,
                            view,
                            (id, actor),
                            numbered,
                            (sources.mirror)(id),
                            now,
                        ),
                    };
                    sums.set(index, values);
                    samples.push((index, sample));
                }

                let mut total = sums.total();
                renew(&mut total, formula, state.renewals);
                let check = LagCheck {
                    kind,
                    actor,
                    formula,
                    cycle: state.cycle,
                    partitions: sums.partitions(),
                    samples: &samples,
                    total,
                };
                if timer != LagTimer::Sample {
                    self.stats.add_lags(&check, now);
                }
                if timer != LagTimer::Check {
                    self.tracker.emit_lags(now, &check, out.observer);
                }
            }
        }
    }
}
