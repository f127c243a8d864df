//! The lags of followers and consumers, and the backlogs of mirrors and share groups.
//!
//! A *reader* is a consumer, a mirror or a share group. Its *backlog* is the true number of committed records that
//! it has not processed. A mirror or share group also *reports* a lag, which a *formula* computes and may get wrong.
//!
//! The true values come from the logs. An event that can change one *touches* its partition, which is then *stale*
//! until [`Monitor::measure_lags`] runs after the handler. So a backlog also grows for a reader that sends no
//! request, and no peak falls between two samples.

mod backlog;
mod consumer;
mod deliveries;
mod excuse;
mod extremes;
mod mirror;
mod mirror_excuses;
mod reports;
mod share;
mod share_excuses;
mod unprocessed;

use std::collections::BTreeSet;

use self::consumer::ConsumerRecord;
use self::extremes::Extremes;
use self::mirror::MirrorRecord;
use self::share::ShareRecord;
use super::{Judge, Monitor, Reporter, View};
use crate::engine::{SimDuration, SimTime};
use crate::event::reader::{
    Handback, MirrorEvent, MirrorView, ReaderPartition, SharePartitionEvent, ShareView,
};
use crate::event::{Event, LagSample, Observer};
use crate::spec::ClusterSpec;
use crate::summary::FormulaViolation;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_protocol::node::{Consumer, NodeEvent};
use isrlab_protocol::share::{MemberId, OffsetRange, SharePartition, ShareState, StateBatch};

/// Read access to the consumers and share groups.
pub(crate) struct Readers<'a, 'b> {
    pub consumers: &'a [Consumer],
    /// Returns the state of one partition of a share group.
    pub share: &'b dyn Fn(ReaderPartition) -> ShareView<'a>,
}

/// A client that reads a partition.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reader {
    /// The consumer with this index.
    Consumer(usize),
    Mirror(ReaderPartition),
    Share(ReaderPartition),
}

/// The state of one mirror or share group.
#[derive(Clone, Debug)]
struct Backlogs<R> {
    /// The monitor's state of each partition, indexed by [`ReaderPartition::index`].
    records: Vec<R>,
    extremes: Extremes,
}

impl<R> Backlogs<R> {
    fn new(records: impl Iterator<Item = R>, formulas: &[Formula]) -> Self {
        let records: Vec<_> = records.into_iter().collect();
        Backlogs {
            extremes: Extremes::new(records.len(), formulas.len()),
            records,
        }
    }
}

/// The monitor's state of all readers, and the partitions that it must measure again.
#[derive(Clone, Debug, Default)]
pub(super) struct Lags {
    /// The readers of each partition; empty if the cluster has no reader.
    pub readers: Vec<Vec<Reader>>,
    /// The backlog of each consumer, without those of mirrors.
    consumers: Vec<ConsumerRecord>,
    mirrors: Vec<Backlogs<MirrorRecord>>,
    share_groups: Vec<Backlogs<ShareRecord>>,
    /// The partitions in which the current event may have raised the lag of a follower.
    stale_followers: Vec<PartitionIndex>,
    /// The partitions in which the current event may have changed the lag of a reader.
    stale_readers: Vec<PartitionIndex>,
    /// When observers last got the lags of single partitions.
    emitted_at: SimTime,
    /// The least time between two samples of single partitions.
    partition_interval: SimDuration,
    /// The time of the last sample, which always includes the single partitions.
    last_sample: SimTime,
}

impl Lags {
    pub(super) fn new(spec: &ClusterSpec, partitions: usize) -> Self {
        let mut lags = Lags {
            partition_interval: spec.lag.partition_interval,
            last_sample: spec.lag.last_sample,
            ..Lags::default()
        };
        let mut add_reader = |partition: PartitionIndex, reader| {
            lags.readers.resize(partitions, Vec::new());
            lags.readers[partition].push(reader);
        };

        for (index, consumer) in spec.application_consumers().iter().enumerate() {
            let selected = spec.select_partitions(consumer.topic, consumer.partition);
            lags.consumers.push(ConsumerRecord::new(selected.clone()));
            for partition in selected {
                add_reader(PartitionIndex(partition), Reader::Consumer(index));
            }
        }

        let formulas = spec.lag.formulas(ReaderKind::Mirror);
        for (reader, mirror) in spec.lag.mirrors.iter().enumerate() {
            let client = spec.consumers[mirror.consumer as usize].client;
            let records = mirror
                .partitions
                .iter()
                .zip(0..)
                .map(|(&(source, _), index)| {
                    let reader = Reader::Mirror(ReaderPartition { reader, index });
                    let (topic, number) = source;
                    let first = if client.mirror_starts_at_end() {
                        spec.topics[topic].stored_records(number)
                    } else {
                        0
                    };
                    let partition = spec.partition_index(source);
                    add_reader(partition, reader);
                    MirrorRecord::new(mirror, partition, first, &formulas)
                });
            lags.mirrors.push(Backlogs::new(records, &formulas));
        }

        let formulas = spec.lag.formulas(ReaderKind::ShareGroup);
        for (reader, group) in spec.lag.share_groups.iter().enumerate() {
            let settings = group.settings.with_defects_of(&spec.profile);
            let read = spec.partitions_of(group.topic).map(PartitionIndex);
            let records = read.zip(0..).map(|(partition, index)| {
                let reader = Reader::Share(ReaderPartition { reader, index });
                add_reader(partition, reader);
                ShareRecord::new(group, settings, partition, &formulas)
            });
            lags.share_groups.push(Backlogs::new(records, &formulas));
        }

        // Followers and readers can be behind from the start.
        for partition in (0..partitions as u32).map(PartitionIndex) {
            lags.touch(partition);
        }
        lags
    }

    /// Marks the lags that a node's event can change.
    #[inline(always)]
    pub(super) fn on_event(&mut self, event: &NodeEvent<'_>) {
        match *event {
            NodeEvent::Appended { replica, .. } => self.stale_followers.push(replica.partition()),
            NodeEvent::HighWatermark { replica, .. } => self.touch_readers(replica.partition()),
            NodeEvent::ConsumerMoved { partition, .. } | NodeEvent::Expired(partition, _) => {
                self.touch_readers(partition)
            }
            NodeEvent::BecameLeader(replica)
            | NodeEvent::Truncated { replica, .. }
            | NodeEvent::Deleted { replica, .. } => self.touch(replica.partition()),
            NodeEvent::PartitionChanged { partition, .. } => self.touch(partition),
            _ => {}
        }
    }

    fn touch(&mut self, partition: PartitionIndex) {
        self.stale_followers.push(partition);
        self.touch_readers(partition);
    }

    #[inline]
    fn touch_readers(&mut self, partition: PartitionIndex) {
        if !self.readers.is_empty() && self.stale_readers.last() != Some(&partition) {
            self.stale_readers.push(partition);
        }
    }

    /// Returns the number of committed records of a partition that a reader still has to process.
    pub(super) fn backlog(
        &self,
        reader: Reader,
        partition: PartitionIndex,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) -> i64 {
        match reader {
            Reader::Consumer(index) => {
                readers.consumers[index].lag(partition, view.committed(partition), now)
            }
            Reader::Mirror(id) => self.mirrors[id.reader].records[id.index].backlog(view),
            Reader::Share(id) => {
                self.share_groups[id.reader].records[id.index].backlog(view, (readers.share)(id))
            }
        }
    }
}

impl Monitor {
    /// Returns the monitor's state of each partition of a mirror.
    pub(crate) fn mirror(&self, index: usize) -> &[MirrorRecord] {
        &self.lags.mirrors[index].records
    }

    /// Returns the monitor's state of each partition of a share group.
    pub(crate) fn share_group(&self, index: usize) -> &[ShareRecord] {
        &self.lags.share_groups[index].records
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
        let mirror = &mut self.lags.mirrors[id.reader];
        let changes_lag = matches!(
            event,
            MirrorEvent::Stopped | MirrorEvent::EndOffsetRead { .. }
        );
        let record = &mut mirror.records[id.index];
        let reported = &mut self.reported;
        let partition = record.source;
        let changes_backlog = !matches!(event, MirrorEvent::EndOffsetRead { .. });
        record.on_event(event, state, &mut out.judge(reported, partition));

        if changes_lag {
            mirror
                .extremes
                .set_reported(id.index, &record.reports, out.now);
        }
        if changes_backlog {
            self.lags.touch_readers(partition);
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
        let group = &mut self.lags.share_groups[id.reader];
        let record = &mut group.records[id.index];
        let reported = &mut self.reported;
        let partition = record.partition;
        let committed = self.partitions[partition].committed;
        record.on_event(event, state, committed, &mut out.judge(reported, partition));
        group
            .extremes
            .set_reported(id.index, &record.reports, out.now);
        self.lags.touch_readers(partition);
    }

    /// Handles a share group's leader that has just loaded the `saved` state.
    pub(crate) fn on_share_load(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        saved: &ShareState,
    ) {
        self.lags.share_groups[id.reader].records[id.index].on_load(leader, saved);
    }

    /// Handles the records that a share group's leader sends to a member.
    pub(crate) fn on_share_delivery(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        member: MemberId,
        records: OffsetRange,
        out: &mut Reporter<'_>,
    ) {
        let record = &mut self.lags.share_groups[id.reader].records[id.index];
        let mut judge = out.judge(&mut self.reported, record.partition);
        record.on_delivery(leader, member, records, &mut judge);
    }

    /// Handles the end of an acquisition, or a member's attempt to end one. `changed` has the records' new states.
    pub(crate) fn on_share_handback(
        &mut self,
        id: ReaderPartition,
        leader: &SharePartition,
        handback: Handback<'_>,
        changed: &[StateBatch],
        out: &mut Reporter<'_>,
    ) {
        let record = &mut self.lags.share_groups[id.reader].records[id.index];
        let mut judge = out.judge(&mut self.reported, record.partition);
        record.on_handback(leader, handback, changed, &mut judge);
    }

    /// Whether [`Self::measure_lags`] has work to do.
    #[inline(always)]
    pub(crate) fn has_stale_lags(&self) -> bool {
        !(self.lags.stale_followers.is_empty() && self.lags.stale_readers.is_empty())
            || self.exposure.is_stale()
    }

    /// Measures the lags that the last event may have changed, and finds the records that now meet a fault.
    #[inline]
    pub(crate) fn measure_lags(
        &mut self,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) {
        if self.exposure.is_stale() {
            self.update_exposure(view, readers, now);
        }

        let stats = &mut self.stats;
        while let Some(partition) = self.lags.stale_followers.pop() {
            let record = &self.partitions[partition];
            let leader = view.latest_log(partition);
            for slot in record.replicas.iter().filter(|&slot| slot != record.latest) {
                let lag = view.follower_lag(leader, view.replica(partition, slot));
                stats.lag_messages_max = stats.lag_messages_max.max(lag);
            }
        }

        while let Some(partition) = self.lags.stale_readers.pop() {
            for index in 0..self.lags.readers[partition].len() {
                let reader = self.lags.readers[partition][index];
                let lag = self.lags.backlog(reader, partition, view, readers, now);
                if lag > 0 {
                    self.on_unread(view, partition, index, now);
                }

                let lags = &mut self.lags;
                let stats = &mut self.stats;
                match reader {
                    Reader::Consumer(index) => {
                        let progress = readers.consumers[index].position(partition);
                        let high_watermark = view.committed(partition).end;
                        lags.consumers[index].on_change(progress, high_watermark, now);
                        stats.consumers.lag_max = stats.consumers.lag_max.max(lag)
                    }
                    Reader::Mirror(id) => lags.mirrors[id.reader]
                        .extremes
                        .set_backlog(id.index, lag, now),
                    Reader::Share(id) => lags.share_groups[id.reader]
                        .extremes
                        .set_backlog(id.index, lag, now),
                }
            }
        }
    }

    /// Adds a sample to the backlog of each consumer.
    pub(crate) fn sample_consumers(
        &mut self,
        spec: &ClusterSpec,
        view: &View<'_>,
        consumers: &[Consumer],
        now: SimTime,
    ) {
        for (index, record) in self.lags.consumers.iter_mut().enumerate() {
            let consumer_spec = &spec.consumers[index];
            if consumer_spec.start <= now {
                let cycle =
                    consumer_spec.client.consumer.fetch_max_wait + consumer_spec.record_time;
                record.sample(&consumers[index], view, cycle, now);
            }
        }
    }

    /// Stores how long the consumers of applications needed to catch up, and what they still have to process.
    pub(super) fn summarise_catch_up(&mut self, consumers: &[Consumer], now: SimTime) {
        let mut longest = SimDuration::ZERO;
        let mut have_all_caught_up = !consumers.is_empty();
        let mut backlog = 0;
        let mut is_behind = false;
        let mut is_falling_behind = false;
        let mut behind_max = SimDuration::ZERO;
        for (consumer, record) in consumers.iter().zip(&self.lags.consumers) {
            let time = record.catch_up_time(consumer, now);
            have_all_caught_up &= time.is_some();
            longest = longest.max(time.unwrap_or(now - consumer.start()));
            backlog += record.backlog.records;
            is_behind |= record.backlog.progress().is_behind();
            is_falling_behind |= record.backlog.growth_per_s() > 0.0;
            behind_max = behind_max.max(record.backlog.longest_time_behind());
        }

        let stats = &mut self.stats.consumers;
        stats.backlog = backlog;
        stats.is_behind = is_behind;
        stats.is_falling_behind = is_falling_behind;
        stats.behind_max_ns = behind_max.as_nanos();
        stats.caught_up_min_ns = longest.as_nanos();
        stats.caught_up_ns = have_all_caught_up.then_some(longest.as_nanos());
    }

    /// Names the first reader that is [falling behind](crate::summary::Backlog::is_falling_behind).
    pub(crate) fn reader_falling_behind(&self, spec: &ClusterSpec) -> Option<String> {
        if let Some(index) = self
            .lags
            .consumers
            .iter()
            .position(|record| record.backlog.is_falling_behind())
        {
            return Some(format!("consumer {}", spec.consumers[index].name));
        }

        let (name, reader) = self
            .stats
            .lag
            .readers
            .iter()
            .find(|(_, reader)| reader.backlog.is_falling_behind())?;
        Some(format!("{} {name}", reader.kind))
    }

    /// Names the first reader that has a backlog.
    pub(crate) fn reader_behind(
        &self,
        spec: &ClusterSpec,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        now: SimTime,
    ) -> Option<String> {
        // A reader that will begin at the end of the log has no backlog, but it has not caught up either.
        let lacks_position = |reader, partition| match reader {
            Reader::Consumer(index) => readers.consumers[index].lacks_position(partition, now),
            Reader::Share(id) => {
                spec.lag.share_groups[id.reader].start <= now && (readers.share)(id).starts_at_end
            }
            Reader::Mirror(_) => false,
        };

        let behind =
            view.partitions()
                .zip(&self.lags.readers)
                .find_map(|(partition, its_readers)| {
                    its_readers.iter().find(|&&reader| {
                        self.lags.backlog(reader, partition, view, readers, now) > 0
                            || (lacks_position(reader, partition)
                                && !view.committed(partition).is_empty())
                    })
                });

        Some(match *behind? {
            Reader::Consumer(index) => format!("consumer {}", spec.consumers[index].name),
            Reader::Mirror(id) => format!("mirror {}", spec.lag.mirrors[id.reader].name),
            Reader::Share(id) => format!("share group {}", spec.lag.share_groups[id.reader].name),
        })
    }

    /// Emits one formula's total for a reader, and its samples of single partitions if those are due.
    pub(crate) fn emit_lags(
        &mut self,
        at: SimTime,
        samples: &[LagSample<'_>],
        observer: &mut dyn Observer,
    ) {
        let lags = &mut self.lags;
        // If one formula or reader has emitted its partitions at this time, the others do so too.
        let is_due = at - lags.emitted_at >= lags.partition_interval
            || at == lags.emitted_at
            || at == lags.last_sample;
        // The sample of a single partition would only repeat the total.
        if samples.len() > 1 && is_due {
            lags.emitted_at = at;
            for sample in samples {
                observer.emit(at, Event::Lag(sample));
            }
        }
        observer.emit(at, Event::Lag(&LagSample::total(samples)));
    }

    /// Returns the first violation of each guarantee by each formula of the user.
    pub(crate) fn own_formula_violations(&self) -> Vec<FormulaViolation> {
        let mirrors = self.lags.mirrors.iter().flat_map(|mirror| &mirror.records);
        let groups = self
            .lags
            .share_groups
            .iter()
            .flat_map(|group| &group.records);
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

    /// Completes the summary of mirrors and share groups: their extremes, and the partitions
    /// that have records but no mirror, although another partition of their topic has one.
    pub(crate) fn summarise_lags(&mut self, spec: &ClusterSpec, view: &View<'_>) {
        let lags = &self.lags;
        let summary = &mut self.stats.lag;
        let mut store = |name: &str, extremes: &Extremes| {
            if let Some(reader) = summary.readers.get_mut(name) {
                extremes.copy_to(reader);
            }
        };
        for (mirror, backlogs) in spec.lag.mirrors.iter().zip(&lags.mirrors) {
            store(&mirror.name, &backlogs.extremes);
        }
        for (group, backlogs) in spec.lag.share_groups.iter().zip(&lags.share_groups) {
            store(&group.name, &backlogs.extremes);
        }

        let copies = spec
            .lag
            .mirrors
            .iter()
            .flat_map(|mirror| &mirror.partitions);
        let topics: BTreeSet<_> = copies.map(|&((topic, _), _)| topic).collect();
        for partition in topics
            .into_iter()
            .flat_map(|topic| spec.partitions_of(topic))
            .map(PartitionIndex)
        {
            let end = view.committed(partition).end;
            let is_mirror = |reader: &Reader| matches!(reader, Reader::Mirror(_));
            if end > 0 && !lags.readers[partition].iter().any(is_mirror) {
                summary.unread.insert(partition, end);
            }
        }
    }
}
