//! Passes the steps of producers, mirrors and share groups to the parts of the monitor.

use super::Monitor;
use super::report::Reporter;
use crate::engine::SimDuration;
use crate::event::reader::{
    Handback, MirrorEvent, MirrorSample, MirrorView, ReaderPartition, SharePartitionEvent,
    ShareView,
};
use crate::event::{LagSample, Stream};
use crate::spec::ClusterSpec;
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
pub(crate) struct LagSources<S, M, C> {
    /// Returns the state of one partition of a share group.
    pub share: S,
    /// Returns the state of one partition of a mirror.
    pub mirror: M,
    /// Returns the time that the reader of this kind and index needs for one poll and its records.
    pub cycle: C,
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
            impl Fn(ReaderPartition) -> ShareView<'a>,
            impl Fn(ReaderPartition) -> MirrorSample<'a>,
            impl Fn(ReaderKind, usize) -> SimDuration,
        >,
        timer: LagTimer,
        out: &mut Reporter<'_>,
    ) {
        let share_formulas = spec.lag.formulas(ReaderKind::ShareGroup);
        let mirror_formulas = spec.lag.formulas(ReaderKind::Mirror);
        let mut samples = Vec::new();

        for (reader, group) in spec.lag.share_groups.iter().enumerate() {
            let cycle = (sources.cycle)(ReaderKind::ShareGroup, reader);
            let group = (reader, group.name.as_str());
            for formula in share_formulas.iter().enumerate() {
                let lags = &self.checks.lags;
                let state = |id| (sources.share)(id);
                samples.extend(lags.sample_share_group(view, group, formula, state, out.now));
                self.report_lags(&samples, cycle, timer, out);
                samples.clear();
            }
        }

        for (reader, mirror) in spec.lag.mirrors.iter().enumerate() {
            let cycle = (sources.cycle)(ReaderKind::Mirror, reader);
            let mirror = (reader, mirror.name.as_str());
            for formula in mirror_formulas.iter().enumerate() {
                let lags = &self.checks.lags;
                let state = &sources.mirror;
                samples.extend(lags.sample_mirror(
                    &self.tracker,
                    view,
                    mirror,
                    formula,
                    state,
                    out.now,
                ));
                self.report_lags(&samples, cycle, timer, out);
                samples.clear();
            }
        }

        if timer != LagTimer::Sample {
            self.stats
                .summarise_lags(spec, &self.tracker, view, out.now);
        }
    }

    /// Reports one formula's sample of each partition of a reader.
    fn report_lags(
        &mut self,
        samples: &[LagSample<'_>],
        cycle: SimDuration,
        timer: LagTimer,
        out: &mut Reporter<'_>,
    ) {
        if timer != LagTimer::Sample {
            self.stats.add_lags(samples, cycle, out.now);
        }
        if timer != LagTimer::Check {
            self.tracker.emit_lags(out.now, samples, out.observer);
        }
    }
}
