//! The largest lag of a follower, and the backlogs of readers.
//!
//! The true values come from the logs. An event that can change one *touches* its partition, which is then *stale*
//! until [`Lags::measure`] runs after the handler. So a backlog also grows for a reader that sends no request, and no
//! peak falls between two samples.

use std::collections::BTreeSet;

use super::consumer::Consumers;
use super::exposure::Exposures;
use super::extremes::Extremes;
use super::lag_sums::LagSums;
use crate::engine::SimTime;
use crate::event::Span;
use crate::event::reader::ReaderPartition;
use crate::monitor::tracker::{Reader, Readers, Tracker, share_backlog};
use crate::spec::ClusterSpec;
use crate::summary::{LagSummary, RunSummary};
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::node::NodeEvent;

/// The statistics of all readers, and the partitions that must be measured again.
#[derive(Clone, Debug)]
pub(crate) struct Lags {
    has_readers: bool,
    pub(super) consumers: Consumers,
    mirrors: Vec<Extremes>,
    share_groups: Vec<Extremes>,
    /// For each reader, one for each formula.
    mirror_sums: Vec<Vec<LagSums>>,
    share_sums: Vec<Vec<LagSums>>,
    /// The partitions in which the current event may have raised the lag of a follower.
    stale_followers: Vec<PartitionIndex>,
    /// The partitions in which the current event may have changed the lag of a reader.
    stale_readers: Vec<PartitionIndex>,
}

impl Lags {
    pub(super) fn new(spec: &ClusterSpec, tracker: &Tracker) -> Self {
        let extremes = |partitions, kind| {
            Extremes::new(
                partitions,
                spec.lag.formulas(kind).len(),
                spec.lag.tolerance,
            )
        };
        let sums = |partitions, kind| vec![LagSums::new(partitions); spec.lag.formulas(kind).len()];

        // The number of partitions of each reader.
        let mirrors = spec
            .lag
            .mirrors
            .iter()
            .map(|mirror| mirror.partitions.len());
        let groups = spec
            .lag
            .share_groups
            .iter()
            .map(|group| spec.topics[group.topic].partitions.len());
        let mut lags = Lags {
            has_readers: !tracker.readers.by_partition.is_empty(),
            consumers: Consumers::new(spec),
            mirrors: mirrors
                .clone()
                .map(|count| extremes(count, ReaderKind::Mirror))
                .collect(),
            share_groups: groups
                .clone()
                .map(|count| extremes(count, ReaderKind::ShareGroup))
                .collect(),
            mirror_sums: mirrors
                .map(|count| sums(count, ReaderKind::Mirror))
                .collect(),
            share_sums: groups
                .map(|count| sums(count, ReaderKind::ShareGroup))
                .collect(),
            stale_followers: Vec::new(),
            stale_readers: Vec::new(),
        };

        // Followers and readers can be behind from the start.
        for partition in (0..tracker.partitions.len() as u32).map(PartitionIndex) {
            lags.touch(partition);
        }
        lags
    }

    /// Marks the lags that a node's event can change.
    #[inline(always)]
    pub(crate) fn on_event(&mut self, event: &NodeEvent<'_>) {
        match *event {
            NodeEvent::Appended { replica, .. } => self.stale_followers.push(replica.partition()),
            NodeEvent::HighWatermark { replica, .. } => self.touch_readers(replica.partition()),
            NodeEvent::ConsumerMoved { partition, .. } | NodeEvent::LogStartMoved(partition) => {
                self.touch_readers(partition)
            }
            NodeEvent::BecameLeader(replica)
            | NodeEvent::Truncated { replica, .. }
            | NodeEvent::Deleted { replica, .. } => self.touch(replica.partition()),
            NodeEvent::PartitionChanged { partition, .. } => self.touch(partition),
            _ => {}
        }
    }

    /// Handles records that a consumer has received. The delays of a mirror's consumers count as backlogs instead.
    #[inline]
    pub(crate) fn on_read(
        &mut self,
        consumer: u32,
        partition: PartitionIndex,
        span: Span,
        now: SimTime,
    ) {
        if let Some(record) = self.consumers.records.get_mut(consumer as usize) {
            record.on_read(partition, span.start..span.end, now);
            self.touch_readers(partition);
        }
    }

    fn touch(&mut self, partition: PartitionIndex) {
        self.stale_followers.push(partition);
        self.touch_readers(partition);
    }

    #[inline]
    pub(crate) fn touch_readers(&mut self, partition: PartitionIndex) {
        if self.has_readers && self.stale_readers.last() != Some(&partition) {
            self.stale_readers.push(partition);
        }
    }

    /// Returns the latest samples of a reader's partitions by the formula with this index.
    pub(crate) fn sums(&mut self, kind: ReaderKind, reader: usize, formula: usize) -> &mut LagSums {
        let readers = match kind {
            ReaderKind::Mirror => &mut self.mirror_sums,
            ReaderKind::ShareGroup => &mut self.share_sums,
        };
        &mut readers[reader][formula]
    }

    /// Stores the lag that each formula reports for a mirror's partition.
    pub(crate) fn on_mirror_report(
        &mut self,
        id: ReaderPartition,
        lags: impl Iterator<Item = Option<i64>>,
        now: SimTime,
    ) {
        self.mirrors[id.reader].set_reported(id.index, lags, now);
    }

    /// Stores the same for a share group.
    pub(crate) fn on_share_report(
        &mut self,
        id: ReaderPartition,
        lags: impl Iterator<Item = Option<i64>>,
        now: SimTime,
    ) {
        self.share_groups[id.reader].set_reported(id.index, lags, now);
    }

    /// Whether [`Self::measure`] has work to do.
    #[inline(always)]
    pub(super) fn is_stale(&self) -> bool {
        !(self.stale_followers.is_empty() && self.stale_readers.is_empty())
    }

    /// Measures the lags that the last event may have changed. `exposure` gets each reader that has a backlog.
    #[inline]
    pub(super) fn measure(
        &mut self,
        tracker: &Tracker,
        view: &View<'_>,
        readers: &Readers<'_, '_>,
        exposure: &mut Exposures,
        totals: &mut RunSummary,
        now: SimTime,
    ) {
        while let Some(partition) = self.stale_followers.pop() {
            let record = &tracker.partitions[partition];
            let leader = view.latest_log(partition);
            for slot in record.replicas.iter().filter(|&slot| slot != record.latest) {
                let lag = view.follower_lag(leader, view.replica(partition, slot));
                totals.lag_messages_max = totals.lag_messages_max.max(lag);
            }
        }

        while let Some(partition) = self.stale_readers.pop() {
            for (position, &reader) in tracker.readers.by_partition[partition].iter().enumerate() {
                let lag = match reader {
                    Reader::Consumer(index) => {
                        let consumer = &readers.consumers[index];
                        self.consumers.records[index].on_change(consumer, view, partition, now)
                    }
                    Reader::Mirror(id) => {
                        let lag = tracker.readers.mirrors[id.reader][id.index].backlog(view);
                        self.mirrors[id.reader].set_backlog(id.index, lag, now);
                        lag
                    }
                    Reader::Share(id) => {
                        let lag = share_backlog(view, partition, (readers.share)(id));
                        self.share_groups[id.reader].set_backlog(id.index, lag, now);
                        lag
                    }
                };
                if lag > 0 {
                    exposure.on_unread(tracker, view, partition, position, now);
                }
            }
        }
    }

    /// Completes the summary of mirrors and share groups: their extremes, and the partitions
    /// that have records but no mirror, although another partition of their topic has one.
    pub(super) fn summarise(
        &self,
        spec: &ClusterSpec,
        tracker: &Tracker,
        view: &View<'_>,
        summary: &mut LagSummary,
        now: SimTime,
    ) {
        let mut store = |name: &str, extremes: &Extremes| {
            if let Some(reader) = summary.readers.get_mut(name) {
                reader.catch_up();
                extremes.copy_to(reader, now);
            }
        };
        for (mirror, extremes) in spec.lag.mirrors.iter().zip(&self.mirrors) {
            store(&mirror.name, extremes);
        }
        for (group, extremes) in spec.lag.share_groups.iter().zip(&self.share_groups) {
            store(&group.name, extremes);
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
            if end > 0
                && !tracker.readers.by_partition[partition]
                    .iter()
                    .any(is_mirror)
            {
                summary.unread.insert(partition, end);
            }
        }
    }
}
